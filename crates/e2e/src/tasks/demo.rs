//! `cargo xtask demo`: a database that survives its machine, broken in ten ways.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use clap::Args;
use quorate_lab::{Host, Lab, LabError, LabOptions, down_on_interrupt, state_dir};

use crate::database;
use crate::demo::{
    self, BrokerFault, BrokerResult, Cluster, Fault, FaultResult, Fencing, GaleraFault, Mishap,
    Peer, Quorate, SERVERS, Scenario, StorageFault, WITNESS,
};
use crate::galera::{Entry, Setup, Sst, Timers};
use crate::openstack;
use crate::packages as install;
use crate::rabbitmq::Agent;
use crate::tasks::demo_galera::GaleraDemo;
use crate::tasks::demo_openstack::{Extras, OpenStackDemo};
use crate::tasks::demo_rabbitmq::RabbitmqDemo;
use crate::tasks::demo_web::WebPage;
use crate::tasks::diagnosis;

/// A database that survives its machine: ten faults, one after the other.
#[derive(Debug, Args)]
pub struct Demo {
    /// Two servers without a witness.
    #[arg(long)]
    two_node: bool,
    /// Print the results as JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// Where to write the page with the timelines.
    #[arg(long, value_name = "FILE", default_value = "target/demo.html")]
    report: PathBuf,
    /// Galera on two controllers with a tiebreaker, behind HAProxy.
    #[arg(long, conflicts_with = "two_node")]
    galera: bool,
    /// RabbitMQ on three controllers under a publisher with confirms.
    #[arg(long, conflicts_with_all = ["two_node", "galera"])]
    rabbitmq: bool,
    /// Keystone and Nova on hosts that `quorate up` sets up, under real OpenStack clients.
    #[arg(long, conflicts_with_all = ["two_node", "galera", "rabbitmq", "peer"])]
    openstack: bool,
    /// MariaDB on LVM, multipath and DRBD in virtual machines, with fencing through the disks. It takes most of an hour.
    #[arg(long, conflicts_with_all = ["two_node", "galera", "rabbitmq", "openstack", "peer", "web", "detection_ms"])]
    storage: bool,
    /// Use the RabbitMQ installed under this prefix, which must be below /usr or /var/lib.
    #[arg(long, requires = "openstack", value_name = "DIRECTORY")]
    rabbitmq_in: Option<String>,
    /// The brokers under `ocf:heartbeat:rabbitmq-cluster` in place of `rabbitmq-server-ha`.
    #[arg(long, requires = "rabbitmq")]
    cluster_agent: bool,
    /// With `cluster_partition_handling = pause_minority`: a broker that is alone stops.
    #[arg(long, requires = "rabbitmq")]
    pause_minority: bool,
    /// State transfer by mariabackup in place of rsync.
    #[arg(long, requires = "galera")]
    mariabackup: bool,
    /// Clients reach the database on the address's host without a load balancer.
    #[arg(long, requires = "galera")]
    direct: bool,
    /// Galera's own timers lowered alike everywhere: a member counts as lost after 1 s instead of 5.
    #[arg(long, requires = "galera")]
    short_timers: bool,
    /// Only these faults.
    #[arg(long = "fault", value_name = "NAME", value_parser = fault_names())]
    faults: Vec<String>,
    /// Milliseconds without an answer after which a node counts as lost; 3000 with --openstack, whose hosts are busy.
    #[arg(
        long,
        default_value_t = 1000,
        default_value_if("openstack", "true", "3000")
    )]
    detection_ms: u64,
    /// Run the peer (Pacemaker) instead, with its own idea of the same faults.
    #[arg(long, hide = true)]
    peer: bool,
    /// Serve the cluster's web page on this machine's loopback, and print its address.
    #[arg(long, conflicts_with_all = ["peer", "rabbitmq"])]
    web: bool,
    /// Leave the lab up afterwards, to look at it.
    #[arg(long)]
    keep: bool,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "demo")]
    name: String,
    /// Put this program onto the hosts instead of building it.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Demo {
    /// Runs it.
    pub fn run(&self) -> ExitCode {
        let played = self.refuse_others().and_then(|()| {
            if self.rabbitmq {
                self.play_rabbitmq()
            } else {
                self.play()
            }
        });
        match played {
            Ok(results) if results.iter().all(|result| result.problems.is_empty()) => {
                ExitCode::SUCCESS
            }
            Ok(_) => ExitCode::FAILURE,
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        }
    }

    /// Each demo has faults of its own: one of another's would not be run, and that looks like a success.
    fn refuse_others(&self) -> Result<(), String> {
        if self.rabbitmq {
            chosen(&self.faults, &BrokerFault::ALL, BrokerFault::name).map(|_| ())
        } else if self.storage {
            self.storage_faults().map(|_| ())
        } else if self.openstack {
            self.openstack_faults().map(|_| ())
        } else if self.galera {
            chosen(&self.faults, &GaleraFault::ALL, GaleraFault::name).map(|_| ())
        } else {
            let is_possible = |fault: &Mishap| self.has_witness() || !fault.needs_witness();
            let all: Vec<Mishap> = Mishap::all().filter(is_possible).collect();
            chosen(&self.faults, &all, Mishap::name).map(|_| ())
        }
    }

    fn openstack_faults(&self) -> Result<Vec<openstack::Fault>, String> {
        chosen(&self.faults, &openstack::Fault::ALL, openstack::Fault::name)
    }

    fn storage_faults(&self) -> Result<Vec<StorageFault>, String> {
        chosen(&self.faults, &StorageFault::ALL, StorageFault::name)
    }

    fn has_witness(&self) -> bool {
        !self.two_node && !self.peer
    }

    fn say(&self, text: &str) {
        if self.json {
            eprintln!("{text}");
        } else {
            println!("{text}");
        }
    }

    fn play(&self) -> Result<Vec<FaultResult>, String> {
        let mut packages = match self.storage {
            true => install::VM_PACKAGES.to_vec(),
            false => install::PACKAGES.to_vec(),
        };
        if self.galera || self.openstack {
            packages.extend(install::GALERA_PACKAGES);
        }
        if self.openstack {
            packages.extend(install::SITE_PACKAGES);
            packages.extend(install::OPENSTACK_PACKAGES);
        }
        if self.peer {
            packages.extend(install::PEER_PACKAGES);
        }
        install::ensure_root(&packages)?;
        install::ensure(&packages)?;
        let has_upgrade = self
            .faults
            .iter()
            .any(|fault| fault == Mishap::Upgrade.name());
        let (program, next) = match &self.program {
            Some(program) => (program.clone(), None),
            None if has_upgrade => {
                build_both(Profile::Dev).map(|(this, next)| (this, Some(next)))?
            }
            // Without optimization, an emulated processor misses the agents' timeouts.
            None if self.storage => (build(Profile::Quick)?, None),
            None => (build(Profile::Dev)?, None),
        };
        self.say("booting the hosts");
        down_on_interrupt(state_dir(), self.name.clone());
        let lab = self.lab(&program, next).map_err(describe)?;
        let web = self
            .web
            .then(|| WebPage::start(&lab, &program))
            .transpose()?;
        if let Some(web) = &web {
            self.say(&format!("watch the cluster at {}", web.url));
        }
        let mut extras = Extras::default();
        let result = if self.openstack {
            let demo = OpenStackDemo {
                faults: self.openstack_faults()?,
                detection_ms: self.detection_ms,
                rabbitmq_in: self.rabbitmq_in.as_deref(),
                say: &|text| self.say(text),
            };
            demo.on_lab(&lab, &program).map(|(played, measured)| {
                extras = measured;
                played
            })
        } else if self.storage {
            let say = |text: &str| self.say(text);
            crate::tasks::demo_storage::on_lab(&lab, &program, &self.storage_faults()?, &say).map(
                |(played, measured)| {
                    extras = measured;
                    played
                },
            )
        } else if self.galera {
            self.galera().on_lab(&lab)
        } else {
            self.on_lab(&lab)
        };
        let result = result.map_err(describe);
        drop(web);
        if self.keep {
            self.say(&format!(
                "the lab stays up: `quorate lab --name {0} status` shows it, `quorate lab --name {0} down` ends it",
                lab.name()
            ));
            lab.keep().map_err(describe)?;
        } else {
            drop(lab);
        }
        let Played {
            results,
            rows,
            stuck,
        } = result?;
        let title = if self.peer { "Pacemaker" } else { "Quorate" };
        let hosts = match (self.galera, self.two_node || self.peer) {
            _ if self.openstack => "OpenStack on two controllers with a tiebreaker",
            _ if self.storage => "two servers and a witness in virtual machines",
            (true, _) => "Galera on two controllers with a tiebreaker",
            (_, true) => "two servers",
            (_, false) => "two servers and a witness",
        };
        let count = results.len();
        let noun = if self.openstack {
            "keypairs and messages"
        } else {
            "rows"
        };
        let title = format!("{title}: {hosts}, {count} faults");
        let page = demo::html_of(&title, &results, rows, noun, &extras.remarks);
        if let Some(directory) = self.report.parent() {
            std::fs::create_dir_all(directory)
                .map_err(|error| format!("cannot create {}: {error}", directory.display()))?;
        }
        std::fs::write(&self.report, page)
            .map_err(|error| format!("cannot write {}: {error}", self.report.display()))?;
        if self.json {
            let mut report = demo::json(&results);
            extras.extend(&mut report);
            println!("{report}");
        } else {
            summary(&results, rows);
        }
        self.say(&format!("report: {}", self.report.display()));
        stuck.map_or(Ok(results), |error| Err(describe(error)))
    }

    fn play_rabbitmq(&self) -> Result<Vec<FaultResult>, String> {
        let mut packages = install::PACKAGES.to_vec();
        if self.peer {
            packages.extend(install::PEER_PACKAGES);
        }
        install::ensure_root(&packages)?;
        install::ensure(&packages)?;
        let program = match &self.program {
            Some(program) => program.clone(),
            None => build(Profile::Dev)?,
        };
        self.say("booting the hosts");
        down_on_interrupt(state_dir(), self.name.clone());
        let lab = RabbitmqDemo::lab(&self.name, &program).map_err(describe)?;
        let say = |text: &str| self.say(text);
        let demo = RabbitmqDemo {
            faults: &self.faults,
            detection_ms: self.detection_ms,
            is_peer: self.peer,
            agent: if self.cluster_agent {
                Agent::Cluster
            } else {
                Agent::ServerHa
            },
            pauses_minority: self.pause_minority,
            end: None,
            say: &say,
        };
        let outcome = demo.on_lab(&lab, &mut |_| {}).map_err(describe);
        if self.keep {
            self.say("the lab stays up");
            lab.keep().map_err(describe)?;
        } else {
            drop(lab);
        }
        let outcome = outcome?;
        let results: Vec<FaultResult> = outcome.results.iter().map(|r| r.base.clone()).collect();
        let who = if self.peer { "Pacemaker" } else { "Quorate" };
        let title = format!(
            "{who}: RabbitMQ on three controllers, {} faults",
            results.len()
        );
        let remarks: Vec<String> = outcome.results.iter().map(remark).collect();
        let page = demo::html_of(&title, &results, outcome.confirmed, "messages", &remarks);
        if let Some(directory) = self.report.parent() {
            std::fs::create_dir_all(directory)
                .map_err(|error| format!("cannot create {}: {error}", directory.display()))?;
        }
        std::fs::write(&self.report, page)
            .map_err(|error| format!("cannot write {}: {error}", self.report.display()))?;
        if self.json {
            let faults = serde_json::json!({
                "faults": outcome.results,
                "assembled_s": outcome.assembled_s,
                "confirmed": outcome.confirmed,
            });
            println!("{faults}");
        } else {
            println!(
                "\n{:<52} {:>9} {:>9} {:>9} {:>6}",
                "fault", "outage s", "promoted", "whole", "lost"
            );
            for result in &outcome.results {
                let seconds = |at: Option<f64>| at.map_or("-".to_owned(), |at| format!("{at:.1}"));
                let verdict = if result.base.problems.is_empty() {
                    ""
                } else {
                    "  PROBLEM"
                };
                println!(
                    "{:<52} {:>9.2} {:>9} {:>9} {:>6}{verdict}",
                    result.base.title,
                    result.base.outage_s,
                    seconds(result.promoted_s),
                    seconds(result.whole_s),
                    result.base.lost_rows
                );
            }
            println!("{} messages confirmed", outcome.confirmed);
        }
        self.say(&format!("report: {}", self.report.display()));
        let stuck = outcome.stuck;
        stuck.map_or(Ok(results), |error| Err(describe(error)))
    }

    fn galera(&self) -> GaleraDemo<'_> {
        GaleraDemo {
            faults: &self.faults,
            detection_ms: self.detection_ms,
            is_peer: self.peer,
            setup: Setup {
                agents: crate::agents::Agents::Stock,
                sst: if self.mariabackup {
                    Sst::Mariabackup
                } else {
                    Sst::Rsync
                },
                entry: if self.direct {
                    Entry::Direct
                } else {
                    Entry::Proxy
                },
                timers: if self.short_timers {
                    Timers::Short
                } else {
                    Timers::Default
                },
            },
            say: if self.json {
                &|text| eprintln!("{text}")
            } else {
                &|text| println!("{text}")
            },
        }
    }

    fn lab(&self, program: &Path, next: Option<PathBuf>) -> Result<Lab, LabError> {
        if self.openstack {
            return Lab::up(&LabOptions::new(&self.name, &openstack::HOSTS));
        }
        if self.galera {
            return GaleraDemo::lab(&self.name, program);
        }
        let mut hosts = SERVERS.to_vec();
        if self.has_witness() {
            hosts.push(WITNESS);
        }
        let mut options = LabOptions::new(&self.name, &hosts);
        options.is_vm = self.storage;
        options.install = vec![("/usr/sbin/quorate".into(), program.to_owned())];
        let next = next.map(|next| (demo::NEXT_VERSION.into(), next));
        options.install.extend(next);
        Lab::up(&options)
    }

    fn on_lab(&self, lab: &Lab) -> Result<Played, LabError> {
        let servers: Vec<&Host> = SERVERS
            .iter()
            .map(|name| lab.host(name))
            .collect::<Result<_, _>>()?;
        self.say("making the database on the shared disk");
        database::prepare(&servers)?;
        let configuration = demo::configuration(&servers, Fencing::ExternalIpmi);
        self.say("forming the cluster");
        if self.peer {
            let peer = Peer::form(lab, &SERVERS, self.detection_ms, &configuration)?;
            self.faults(lab, &peer)
        } else {
            let quorate = Quorate::form(lab, &SERVERS, self.detection_ms, &configuration)?;
            self.faults(lab, &quorate)
        }
    }

    fn faults(&self, lab: &Lab, cluster: &dyn Cluster) -> Result<Played, LabError> {
        let scenario = Scenario::start(lab, cluster)?;
        self.say("the client writes a row every 20 ms through the virtual address");
        let named: Vec<Mishap> = self
            .faults
            .iter()
            .filter_map(|name| Mishap::parse(name))
            .collect();
        let faults = match named.is_empty() {
            true => Fault::ALL.map(Mishap::Demo).to_vec(),
            false => named,
        };
        let run = |fault, progress: &mut dyn FnMut(&str)| scenario.run(fault, progress);
        let mut played = play_all(lab, &faults, Mishap::title, &|text| self.say(text), run);
        played.rows = scenario.acknowledged();
        Ok(played)
    }
}

/// What a demo came to, as far as it came.
pub struct Played {
    /// By fault.
    pub results: Vec<FaultResult>,
    /// Rows acknowledged in all.
    pub rows: usize,
    /// Why it ended early.
    pub stuck: Option<LabError>,
}

/// Plays faults one after the other and tells of each; ends with the first that does not come to an end. A failed one is followed by the
/// state of the hosts.
pub fn play_all<K: Copy>(
    lab: &Lab,
    faults: &[K],
    title: fn(K) -> &'static str,
    say: &dyn Fn(&str),
    run: impl Fn(K, &mut dyn FnMut(&str)) -> Result<FaultResult, LabError>,
) -> Played {
    let mut played = Played {
        results: Vec::new(),
        rows: 0,
        stuck: None,
    };
    for fault in faults {
        say(&format!(
            "\n[{}] {}",
            played.results.len() + 1,
            title(*fault)
        ));
        let result = match run(*fault, &mut |text| say(&format!("    {text}"))) {
            Ok(result) => result,
            Err(error) => {
                say(&format!("    FAILED: {error}{}", diagnosis::of(lab)));
                played.stuck = Some(error);
                break;
            }
        };
        say(&format!("    {}", line(&result)));
        for problem in &result.problems {
            say(&format!("    PROBLEM: {problem}"));
        }
        if !result.problems.is_empty() {
            say(&diagnosis::of(lab));
        }
        played.results.push(result);
    }
    played
}

/// What the page says of the brokers beside their publisher.
fn remark(result: &BrokerResult) -> String {
    let promoted = result
        .promoted_s
        .map(|at| format!("a broker promoted after {at:.1} s"));
    let whole = result
        .whole_s
        .map(|at| format!("all brokers one cluster after {at:.1} s"));
    let said: Vec<String> = promoted.into_iter().chain(whole).collect();
    said.join(" · ")
}

/// The faults of all demos; a demo refuses those that it does not have.
pub fn fault_names() -> Vec<&'static str> {
    let mut names: Vec<&str> = Mishap::all().map(Mishap::name).collect();
    let more = GaleraFault::ALL
        .into_iter()
        .chain(GaleraFault::NATIVE)
        .map(GaleraFault::name);
    names.extend(more.filter(|name| Mishap::parse(name).is_none()));
    names.extend(BrokerFault::ALL.map(BrokerFault::name));
    let more = openstack::Fault::ALL
        .map(openstack::Fault::name)
        .into_iter();
    for name in more.chain(StorageFault::ALL.map(StorageFault::name)) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Those of a demo's faults that were asked for by name; all where none was.
pub fn chosen<K: Copy>(
    wanted: &[String],
    all: &[K],
    name: fn(K) -> &'static str,
) -> Result<Vec<K>, String> {
    if wanted.is_empty() {
        return Ok(all.to_vec());
    }
    let names: Vec<&str> = all.iter().map(|kind| name(*kind)).collect();
    if let Some(unknown) = wanted.iter().find(|one| !names.contains(&one.as_str())) {
        return Err(format!(
            "there is no fault {unknown:?} here, but {}",
            names.join(", ")
        ));
    }
    let is_wanted = |kind: &K| wanted.iter().any(|one| one == name(*kind));
    Ok(all.iter().copied().filter(is_wanted).collect())
}

/// How the binary is built.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// Fast to build.
    Dev,
    /// Lightly optimized.
    Quick,
    /// Fast to run.
    Release,
}

/// Builds the program that goes onto the hosts.
pub fn build(profile: Profile) -> Result<PathBuf, String> {
    build_with(profile, &[])
}

fn build_with(profile: Profile, more: &[&str]) -> Result<PathBuf, String> {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(["build", "--bin", "quorate"]);
    command.args(more);
    let directory = match profile {
        // Like the `xtask` alias, without --package: the crates that were built for this program are used again.
        Profile::Dev => "debug",
        Profile::Quick => {
            command.args(["--profile", "sim-quick", "--package", "quorate"]);
            "sim-quick"
        }
        Profile::Release => {
            command.args(["--release", "--package", "quorate"]);
            "release"
        }
    };
    eprintln!("building quorate");
    let status = command.stdin(Stdio::null()).status();
    if !status.is_ok_and(|status| status.success()) {
        return Err("the program does not build".to_owned());
    }
    let target =
        std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| "target".into(), PathBuf::from);
    Ok(target.join(directory).join("quorate"))
}

/// The same, and the version after it, to be installed on hosts that have this one.
pub fn build_both(profile: Profile) -> Result<(PathBuf, PathBuf), String> {
    let program = build(profile)?;
    build_with(profile, &["--features", "next-version"])?;
    let next = program.with_extension("next");
    let copied = std::fs::copy(&program, &next);
    // Both have one name, and others look for this version there.
    build(profile)?;
    copied.map_err(|error| format!("{} cannot be written: {error}", next.display()))?;
    Ok((program, next))
}

/// An error with everything that caused it.
#[allow(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub fn describe(error: LabError) -> String {
    let error: &dyn std::error::Error = &error;
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text += &format!(": {cause}");
        source = cause.source();
    }
    text
}

/// One fault's result in one line.
pub fn line(result: &FaultResult) -> String {
    let phase =
        |name: &str, at: Option<f64>| at.map(|at| format!(", {name} {at:.2}")).unwrap_or_default();
    format!(
        "outage {:.2} s, {} rows lost{}{}{}{} ({} -> {})",
        result.outage_s,
        result.lost_rows,
        phase("detected", result.phases.detected_s),
        phase("fenced", result.phases.fenced_s),
        phase("started", result.phases.started_s),
        phase("serving", result.phases.serving_s),
        result.active_before,
        result.active_after,
    )
}

fn summary(results: &[FaultResult], rows: usize) {
    println!("\n{:<50} {:>9} {:>10}", "fault", "outage s", "rows lost");
    for result in results {
        let verdict = if result.problems.is_empty() {
            ""
        } else {
            "  PROBLEM"
        };
        println!(
            "{:<50} {:>9.2} {:>10}{verdict}",
            result.title, result.outage_s, result.lost_rows
        );
    }
    println!("{rows} rows acknowledged");
}
