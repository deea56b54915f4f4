//! `cargo xtask bench standby`: two sites that are 30 ms apart.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_lab::run::run;
use quorate_lab::{Host, Lab, LabError, Link};
use serde_json::json;

use super::{median, sysbench};
use crate::connector::Connector;
use crate::galera::pair::{self, Side};
use crate::galera::{self, Site, USER};
use crate::program::{Profile, build};
use crate::wait::{describe, failure, until};
use crate::{Client, packages};

const LOAD_S: u32 = 20;
const THREADS: u16 = 8;
const REPLICA_PORT: u16 = 3316;
const HEARTBEAT_S: f64 = 0.05;

/// A primary site and its standby.
#[derive(Debug, clap::Args)]
pub struct Standby {
    /// How often each rate and each switch is measured.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Only this part. Each part has new sites.
    #[arg(long, value_enum)]
    only: Option<Part>,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Part {
    /// The lag and the highest rate, beside MariaDB's own replication.
    Following,
    /// The pause of a switch at 0.1 and 1 GB.
    Sizes,
    /// The memory for a large transaction.
    Memory,
}

impl Standby {
    /// Prints one line of JSON for each result.
    pub fn measure(&self) -> Result<(), String> {
        packages::check_machine()?;
        packages::ensure(&[packages::LAB, packages::SITE, &["sysbench"]].concat())?;
        let program = self
            .program
            .clone()
            .map_or_else(|| build(Profile::Release), Ok)?;
        [Part::Following, Part::Sizes, Part::Memory]
            .into_iter()
            .filter(|part| self.only.is_none_or(|only| only == *part))
            .try_for_each(|part| self.measure_part(part, &program))
            .map_err(describe)
    }

    fn measure_part(&self, part: Part, program: &Path) -> Result<(), LabError> {
        let lab = pair::restore("bench-standby", program)?;
        let site = Site::open(&lab, program)?;
        let [primary, standby] = pair::wait_paired(&lab)?.map(Side::writer);
        let writers = Writers {
            site: &site,
            primary: primary?,
            standby: standby?,
        };
        let result = match part {
            Part::Following => writers.following(self.runs),
            Part::Sizes => writers.sizes(&lab, self.runs),
            Part::Memory => memory(&lab),
        };
        result.inspect_err(|_| eprintln!("{}", quorate_lab::diagnosis::of(&lab)))
    }
}

struct Writers<'a> {
    site: &'a Site<'a>,
    primary: &'a Host,
    standby: &'a Host,
}

/// Runs one statement, which may be a compound one.
fn sql(host: &Host, statement: &str) -> Result<String, LabError> {
    host.run(["mariadb", "--delimiter=//", "-NBe", statement, USER])
}

impl Writers<'_> {
    fn sysbench(&self, options: &[&str]) -> Result<String, LabError> {
        let workstation = &self.site.workstation;
        let mut words = sysbench::words((&workstation.virtual_address(), 3306), true, THREADS);
        words[1] = "oltp_write_only".to_owned();
        // The workstation is between the sites, and its round trips would limit the rate.
        let neighbour = self.site.lab.host(galera::TIEBREAKER)?;
        let init = neighbour
            .init()
            .ok_or_else(|| failure("the tiebreaker is off"))?;
        let mut command = workstation.command(["nsenter", "--net", "--target", &init.to_string()]);
        run(command.args(words).args(options))
    }

    /// Returns the rate that was reached. A limit of 0 is none.
    fn load(&self, limit: f64) -> Result<f64, LabError> {
        let options = [format!("--time={LOAD_S}"), format!("--rate={limit:.0}")];
        sysbench::rate(&self.sysbench(&[&options[0], &options[1], "run"])?)
    }

    /// Waits until the standby has all that the primary has now.
    fn wait_applied(&self) -> Result<(), LabError> {
        let number = sql(
            self.primary,
            "INSERT INTO rows_written (n) VALUES (UUID_SHORT()) RETURNING n",
        )?;
        let wait = format!(
            "WHILE NOT EXISTS (SELECT 1 FROM rows_written WHERE n = {}) DO DO SLEEP(0.02); END WHILE",
            number.trim()
        );
        let limited = [
            "timeout",
            "300",
            "mariadb",
            "--delimiter=//",
            "-e",
            &wait,
            USER,
        ];
        self.standby.run(limited).map(drop)
    }

    fn following(&self, runs: usize) -> Result<(), LabError> {
        sysbench::provide_certificates(self.site)?;
        self.sysbench(&["prepare"])?;
        sql(
            self.primary,
            "CREATE TABLE heartbeat (id INT PRIMARY KEY, at DATETIME(6)) SELECT 1 AS id, NOW(6) AS at",
        )?;
        self.wait_applied()?;
        let service = [
            "systemctl stop quorate-watch",
            "systemctl start quorate-watch",
        ];
        let highest = self.catch_up("quorate", service, runs)?;
        self.lag("quorate", highest / 2.0, runs)?;

        self.standby.shell(service[0])?;
        self.replicate_with_mariadb()?;
        let replica = ["mariadb -e 'STOP SLAVE'", "mariadb -e 'START SLAVE'"];
        self.catch_up("mariadb", replica, runs)?;
        self.lag("mariadb", highest / 2.0, runs)
    }

    /// The primary writes at its highest rate while the follower is stopped. Returns the median of that rate.
    fn catch_up(
        &self,
        follower: &str,
        [stop, start]: [&str; 2],
        runs: usize,
    ) -> Result<f64, LabError> {
        let (mut written, mut applied) = (Vec::new(), Vec::new());
        for _ in 0..runs {
            self.standby.shell(stop)?;
            let rate = self.load(0.0)?;
            let began = Instant::now();
            self.standby.shell(start)?;
            self.wait_applied()?;
            applied.push((rate * f64::from(LOAD_S) / began.elapsed().as_secs_f64()).round());
            written.push(rate.round());
        }
        println!(
            "{}",
            json!({"follower": follower, "written_per_s": written, "applied_per_s": applied})
        );
        median(written).ok_or_else(|| failure("--runs must be at least 1"))
    }

    /// The lag is the age of a heartbeat on the standby. All hosts have one clock.
    fn lag(&self, follower: &str, rate: f64, runs: usize) -> Result<(), LabError> {
        let repeat = |seconds: u32, statement: &str| {
            format!(
                "BEGIN NOT ATOMIC DECLARE ends DATETIME(6) DEFAULT NOW(6) + INTERVAL {seconds} SECOND; \
                 WHILE NOW(6) < ends DO {statement}; DO SLEEP({HEARTBEAT_S}); END WHILE; END"
            )
        };
        let beat = repeat(LOAD_S + 5, "UPDATE heartbeat SET at = NOW(6)");
        let sample = repeat(
            LOAD_S - 1,
            "SELECT TIMESTAMPDIFF(MICROSECOND, at, NOW(6)) DIV 1000 FROM heartbeat",
        );
        for _ in 0..runs {
            let (reached, samples) = std::thread::scope(|scope| {
                let beating = scope.spawn(|| sql(self.primary, &beat));
                // The heartbeat of the previous run is old.
                self.wait_applied()?;
                let sampling = scope.spawn(|| sql(self.standby, &sample));
                let reached = self.load(rate)?;
                beating.join().expect("it does not panic")?;
                Ok::<_, LabError>((reached, sampling.join().expect("it does not panic")?))
            })?;
            let lags_ms = Vec::from_iter(samples.lines().filter_map(|line| line.parse().ok()));
            let longest_ms = lags_ms.iter().copied().reduce(f64::max);
            println!(
                "{}",
                json!({"follower": follower, "written_per_s": reached.round(), "median_lag_ms": median(lags_ms), "longest_lag_ms": longest_ms})
            );
            self.wait_applied()?;
        }
        Ok(())
    }

    /// An ordinary replica with TLS, from the primary's present position. The pair cannot be used afterwards.
    fn replicate_with_mariadb(&self) -> Result<(), LabError> {
        let [source, replica] =
            [self.primary, self.standby].map(|host| host.address(Link::Service));
        // The site undoes a change of its firewall, but admits what is redirected to the database.
        self.primary.shell(&format!(
            "nft 'add table ip replica; add chain ip replica redirection {{ type nat hook prerouting priority dstnat; }}; \
             add rule ip replica redirection ip saddr {replica} tcp dport {REPLICA_PORT} dnat to {source}:3306'"
        ))?;
        sql(
            self.primary,
            "GRANT REPLICATION SLAVE ON *.* TO replica IDENTIFIED BY 'replica'",
        )?;
        let status = sql(self.primary, "SHOW MASTER STATUS")?;
        let [file, position, ..] = Vec::from_iter(status.split_whitespace())[..] else {
            return Err(failure("the primary has no binary log"));
        };
        sql(
            self.standby,
            &format!(
                "SET GLOBAL wsrep_gtid_mode = OFF // SET GLOBAL server_id = 2, GLOBAL replicate_wild_do_table = '{USER}.%' // CHANGE MASTER TO MASTER_HOST = '{source}', MASTER_PORT = {REPLICA_PORT}, MASTER_USER = 'replica', MASTER_PASSWORD = 'replica', \
             MASTER_SSL = 1, MASTER_SSL_VERIFY_SERVER_CERT = 0, MASTER_LOG_FILE = '{file}', MASTER_LOG_POS = {position} // START SLAVE"
            ),
        )?;
        self.wait_applied()
    }

    fn sizes(&self, lab: &Lab, runs: usize) -> Result<(), LabError> {
        let _connector = Connector::for_judge(&self.site.workstation, &[USER])?;
        // A row takes 1 kB in the table. The logs omit its padding, so that the hosts' disks hold them.
        sql(
            self.primary,
            "CREATE TABLE filler (id SERIAL PRIMARY KEY, a CHAR(240), b CHAR(240), c CHAR(240), d CHAR(240)) CHARSET latin1",
        )?;
        let fill = |host, thousands: u32| {
            let batch =
                "INSERT INTO filler (a, b, c, d) SELECT seq, '', '', '' FROM seq_1_to_10000";
            (0..thousands / 10).try_for_each(|_| sql(host, batch).map(drop))
        };
        for thousands in [100, 900] {
            fill(pair::wait_paired(lab)?[0].writer()?, thousands)?;
            switches(lab, runs)?;
        }
        Ok(())
    }
}

/// The highest resident memory of `quorate-watch` on each site, after larger and larger transactions.
fn memory(lab: &Lab) -> Result<(), LabError> {
    let [primary, standby] = pair::wait_paired(lab)?;
    sql(
        primary.writer()?,
        "CREATE TABLE large (id SERIAL PRIMARY KEY, text TEXT)",
    )?;
    for megabytes in [4, 40, 400] {
        sql(
            primary.writer()?,
            &format!(
                "INSERT INTO large (text) SELECT REPEAT(SHA1(seq), 25) FROM seq_1_to_{megabytes}000 // INSERT INTO rows_written (n) VALUES ({megabytes})"
            ),
        )?;
        let marker = format!("SELECT COUNT(*) FROM rows_written WHERE n = {megabytes}");
        // On slow disks, such a commit makes a site move its writer.
        until(
            "the standby has the transaction",
            Duration::from_secs(300),
            1000,
            || Ok(sql(standby.writer()?, &marker).is_ok_and(|count| count.trim() == "1")),
        )?;
        let [sender, follower] = [primary, standby].map(peak_mib);
        println!(
            "{}",
            json!({"transaction_mb": megabytes, "sender_peak_mib": sender?, "follower_peak_mib": follower?})
        );
    }
    let standby = pair::wait_paired(lab)?[1].writer()?;
    eprint!("{}", standby.shell("quorate database compare")?);
    Ok(())
}

fn peak_mib(side: Side<'_>) -> Result<Option<u32>, LabError> {
    let peak = "awk '/^VmHWM/ {print int($2 / 1024)}' /proc/$(systemctl show --value -p MainPID quorate-watch)/status";
    side.0.iter().try_fold(None, |highest, host| {
        Ok(host.shell(peak)?.trim().parse().ok().max(highest))
    })
}

/// Switches there and back, while a client writes through the connector.
fn switches(lab: &Lab, runs: usize) -> Result<(), LabError> {
    let client = Client::start(&lab.namespace_file(), galera::target(lab));
    let wait_served = || match client.wait_success(Instant::now(), Duration::from_secs(60)) {
        true => Ok(()),
        false => Err(failure(client.last_error())),
    };
    let mut pauses_s = Vec::new();
    for _ in 0..2 * runs {
        let writer = pair::wait_paired(lab)?[0].writer()?;
        wait_served()?;
        let began = Instant::now();
        writer.run(["quorate", "--yes", "database", "switch"])?;
        wait_served()?;
        pauses_s.push(client.longest_outage(began).length().as_millis() as f64 / 1000.0);
    }
    let size = pair::wait_paired(lab)?[0]
        .writer()?
        .shell("du -sm /var/lib/mysql/demo | cut -f1")?;
    println!(
        "{}",
        json!({"data_mib": size.trim().parse::<u32>().ok(), "pauses_s": pauses_s, "lost_rows": client.lost_rows()?.len()})
    );
    Ok(())
}
