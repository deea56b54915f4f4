//! `cargo xtask bench load`: what the address costs, failovers under load, and many clients that reconnect at once.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_lab::run::run;
use quorate_lab::{Host, IoContext, Lab, LabError, Link, VIRTUAL_ADDRESS};
use serde_json::{Value, json};

use super::{median, sysbench};
use crate::client::Client;
use crate::galera::{self, PASSWORD, Services, Site, USER};
use crate::program::{Profile, build};
use crate::saved::wait_healthy;
use crate::scenario::openstack::bench as cloud;
use crate::wait::{describe, failure};
use crate::{Workstation, packages};

/// A server with the site's options, apart from Galera.
const LONE: &str = "set -e; data=/var/tmp/lone; mariadb-install-db --no-defaults --user=mysql --datadir=$data --skip-test-db
    systemd-run -q -u lone mariadbd --datadir=$data --socket=$data/socket --pid-file=$data/pid --port=3310 --wsrep-on=OFF
    timeout 60 sh -c \"until mariadb -S $data/socket -e 'DO 1'; do sleep 1; done\"; mariadb -S $data/socket -e";
/// How often HAProxy's checks have failed.
const FAILED_CHECKS: &str = "echo 'show stat -1 4 -1' | socat - /run/haproxy-admin.sock | awk -F, '{ sum += $22 } END { print sum }'";

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Part {
    Database,
    Paths,
    Activity,
    Appliers,
    Connections,
    Queues,
    Planned,
    ColdStart,
}

/// A site under load.
#[derive(Debug, clap::Args)]
pub struct Load {
    /// How often each rate and each outage is measured, in turns.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    runs: u8,
    /// Only this part.
    #[arg(long, value_enum)]
    only: Option<Part>,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Also measure the cold start of a site that this program builds.
    #[arg(long, value_name = "FILE")]
    beside: Option<PathBuf>,
}

/// Makes the holder of the address the writer. Returns it, and the other server.
pub(crate) fn gather(lab: &Lab) -> Result<[&Host; 2], LabError> {
    wait_healthy(lab)?;
    let mut both = [&lab.hosts()[0], &lab.hosts()[1]];
    both.sort_by_key(|it| !it.has_address(VIRTUAL_ADDRESS));
    both[0].run(["quorate", "galera", "switchover", both[0].name()])?;
    Ok(both)
}

impl Load {
    /// Prints one line of JSON for each result.
    pub fn measure(&self) -> Result<(), String> {
        packages::check_machine()?;
        packages::ensure(&[packages::LAB, packages::SITE, &["sysbench"]].concat())?;
        let program = self
            .program
            .clone()
            .map_or_else(|| build(Profile::Release), Ok)?;
        let runs = |part| self.only.is_none_or(|it| it == part);
        if runs(Part::Database) {
            self.database(&program).map_err(describe)?;
        }
        if runs(Part::Paths) {
            super::paths::measure(&program, self.runs).map_err(describe)?;
        }
        if runs(Part::Activity) {
            super::activity::measure(&program).map_err(describe)?;
        }
        if runs(Part::Appliers) {
            super::appliers::measure(&program, self.runs).map_err(describe)?;
        }
        if runs(Part::Connections) {
            connections(&program).map_err(describe)?;
        }
        if runs(Part::Queues) {
            queues(&program).map_err(describe)?;
        }
        if runs(Part::Planned) {
            cloud::planned_work(&program).map_err(describe)?;
        }
        if runs(Part::ColdStart) {
            for program in [&program].into_iter().chain(&self.beside) {
                println!(
                    "{}",
                    json!({"program": program, "cold_start_s": cloud::cold_start(program, self.runs).map_err(describe)?})
                );
            }
        }
        Ok(())
    }

    fn database(&self, program: &Path) -> Result<(), LabError> {
        let lab = Site::restore(
            &Site::hosts("bench-load"),
            program,
            Services::Database,
            1000,
        )?;
        let site = Site::open(&lab, program)?;

        sysbench::provide_certificates(&site)?;
        let rate = self.rates(&site)?;
        for is_cord in [false, true] {
            let mut outages = [Vec::new(), Vec::new()];
            for _ in 0..self.runs {
                outages[0].push(outage(&site, is_cord, None)?);
                outages[1].push(outage(&site, is_cord, Some(0.7 * rate))?);
            }
            println!(
                "{}",
                json!({"fault": if is_cord { "power cord" } else { "switchover" }, "idle_s": outages[0], "loaded_s": outages[1]})
            );
        }
        Ok(())
    }

    /// Returns that through the address. The clients use the other server's network, because the firewall admits no one else directly.
    fn rates(&self, site: &Site<'_>) -> Result<f64, LabError> {
        let [writer, other] = gather(site.lab)?;
        writer.shell(&format!("{LONE} \"CREATE DATABASE {USER}; GRANT ALL ON {USER}.* TO {USER} IDENTIFIED BY '{PASSWORD}'\""))?;
        let (own, network) = (
            writer.address(Link::Service),
            other.init().unwrap_or_default().to_string(),
        );
        let places = [(VIRTUAL_ADDRESS, 3306), (&own, 3306), (&own, 3310)];
        let client = |place, verb| {
            run(site
                .workstation
                .command(["nsenter", "-n", "-t", &network])
                .args(sysbench::words(place, true, 8))
                .args(["--time=10", verb]))
        };
        client(places[1], "prepare").and(client(places[2], "prepare"))?;
        let mut rates = [(); 3].map(|()| Vec::new());
        for _ in 0..self.runs {
            for (place, rates) in places.into_iter().zip(&mut rates) {
                rates.push(sysbench::rate(&client(place, "run")?)?);
            }
        }
        writer.run(["systemctl", "stop", "lone"])?;
        let [address, direct, lone] = rates.clone().map(|it| median(it).unwrap_or_default());
        println!(
            "{}",
            json!({"address": address, "of_direct": address / direct, "of_lone": address / lone, "runs": rates})
        );
        Ok(address)
    }
}

/// A child that ends with this process at the latest.
fn bound(workstation: &Workstation) -> Command {
    workstation.command(["setpriv", "--pdeathsig=KILL"])
}

/// A client's longest wait. It fails if an acknowledged row is lost.
fn outage(site: &Site<'_>, is_cord: bool, rate: Option<f64>) -> Result<f64, LabError> {
    let [writer, _] = gather(site.lab)?;
    site.sql("TRUNCATE rows_written")?;
    let start = |rate| {
        bound(&site.workstation)
            .args(sysbench::words((VIRTUAL_ADDRESS, 3306), true, 8))
            .args([
                "--time=0",
                &format!("--rate={rate:.0}"),
                "--mysql-ignore-errors=all",
                "run",
            ])
            .stdout(Stdio::null())
            .spawn()
    };
    let (mut load, mut client) = (
        rate.map(start).transpose().io("cannot run", "sysbench")?,
        Client::start(&site.lab.namespace_file(), galera::target(site.lab)),
    );
    let steady = || {
        client
            .wait_steady(
                Duration::from_secs(4),
                Duration::from_secs(1),
                Duration::from_secs(120),
            )
            .then_some(())
            .ok_or_else(|| failure(client.last_error()))
    };
    steady()?;
    if load
        .as_mut()
        .is_some_and(|it| !matches!(it.try_wait(), Ok(None)))
    {
        return Err(failure("sysbench has ended before the fault"));
    }
    let began = Instant::now();
    if is_cord {
        crate::Fault::PullCord.inject(writer)?;
    } else {
        drop(writer.run(["quorate", "galera", "switchover"])?);
    }
    steady()?;
    client.stop();
    load.map(|mut it| it.kill().and_then(|()| it.wait()))
        .transpose()
        .io("cannot end", "sysbench")?;
    if let lost @ 1.. = client.lost_rows()?.len() {
        return Err(failure(format!("{lost} acknowledged rows are lost")));
    }
    if is_cord {
        writer.plug_cord()?;
    }
    Ok(client.longest_outage(began).length().as_secs_f64())
}

/// By host, the memory of its larger units.
pub(crate) fn memory(lab: &Lab) -> Value {
    const UNITS: &str = r#"ps -eo pid=,unit:50= | while read -r id unit; do echo ${unit%.*} $(grep -s ^Pss_Anon /proc/$id/smaps_rollup); done |
awk '{ mib[$1] += $3 / 1024 } END { for (it in mib) if (mib[it] > 20) printf "%s %d, ", it, mib[it] }'"#;
    lab.hosts()
        .iter()
        .map(|it| (it.name(), it.shell(UNITS).ok()))
        .collect()
}

fn with_brokers(program: &Path) -> Result<Lab, LabError> {
    Site::restore(
        &Site::hosts("bench-load"),
        program,
        Services::Keystone,
        3000,
    )
}

fn strain(lab: &Lab, program: &Path, verb: &str, count: u32) -> Result<Command, LabError> {
    let mut python = Workstation::open(lab, program)?.python(verb)?;
    python.args([
        "-uc",
        include_str!("../../assets/strain.py"),
        VIRTUAL_ADDRESS,
        verb,
        &count.to_string(),
    ]);
    Ok(python)
}

fn connections(program: &Path) -> Result<(), LabError> {
    let lab = with_brokers(program)?;
    println!("{}", json!({"idle_mib": memory(&lab)}));
    for count in [500, 5000] {
        let [_, other] = gather(&lab)?;
        let failed_checks = || {
            lab.hosts()[..2]
                .iter()
                .map(|it| Ok(it.shell(FAILED_CHECKS)?.trim().parse().unwrap_or(0)))
                .sum::<Result<u64, LabError>>()
        };
        let mut python = strain(&lab, program, "crowd", count)?;
        let mut child = python
            .stdout(Stdio::piped())
            .spawn()
            .io("cannot run", "strain.py")?;
        let mut lines = BufReader::new(child.stdout.take().expect("it is piped"))
            .lines()
            .map_while(Result::ok);
        lines.next();
        let (before, used) = (failed_checks()?, memory(&lab));
        other.shell(&format!(
            "quorate move address {} || [ $? = 6 ]",
            other.name()
        ))?;
        let mut result: Value = serde_json::from_str(&lines.next().unwrap_or_default())
            .map_err(|_| failure("the clients have failed"))?;
        result["failed_checks"] = (failed_checks()? - before).into();
        result["mib"] = used;
        println!("{result}");
        child.wait().io("cannot wait for", "strain.py")?;
    }
    Ok(())
}

/// The brokers restart in turn, with the queues of 100 compute hosts.
fn queues(program: &Path) -> Result<(), LabError> {
    let lab = with_brokers(program)?;
    run(&mut strain(&lab, program, "queues", 1500)?)?;
    let (used, judge) = (memory(&lab), crate::Judge::start(&lab, program)?);
    for host in lab.hosts() {
        host.shell(&format!(
            "quorate --yes restart rabbitmq-server --node {} || [ $? = 6 ]",
            host.name()
        ))?;
        wait_healthy(&lab)?;
    }
    println!(
        "{}",
        json!({"queues": 1500, "mib": used, "mib_after_restarts": memory(&lab), "longest_gap_s": judge.take_gaps()["messages"].as_secs_f64(), "breaches": judge.breaches()})
    );
    Ok(())
}
