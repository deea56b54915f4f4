//! An OpenStack control plane that `quorate up` has built, under real clients.

pub mod bench;
mod closed;
pub mod compute;
mod load;
mod plan;
mod site;

pub use site::add_services;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError, Link, VIRTUAL_ADDRESS};
use serde_json::{Map, Value, json};

use self::load::{Load, Process, Seen};
pub(crate) use self::plan::OpenStackPlan;
pub use self::site::restore;
use crate::cluster::{Cluster, Quorate};
use crate::driver::{Aim, Expectation, Expected, Progress, Round, Scenario, Step, fenced, figures};
use crate::fault::Fault;
use crate::wait::failure;
use crate::workstation::Workstation;

/// Two controllers and the tiebreaker.
pub const HOSTS: [&str; 3] = ["c1", "c2", "t1"];

/// The controller whose database has a disk of its own.
const WITH_DATA_DISK: usize = 1;

/// The public APIs.
const API_PORTS: [&str; 5] = ["5000", "8774", "8778", "9292", "9696"];

/// How long the site may take to recover fully.
const RECOVERY: Duration = Duration::from_secs(420);

/// A site under load.
struct OpenStackScenario<'a> {
    lab: &'a Lab,
    cluster: Quorate<'a>,
    workstation: Workstation,
    load: Load,
    /// Callers on the controllers, by host. They end with their host.
    inside: BTreeMap<&'static str, Load>,
    _compute: Option<Process>,
    servers_before: BTreeMap<String, usize>,
    /// Keypairs and messages that earlier faults have lost.
    missing_before: usize,
    up_figures: Map<String, Value>,
    /// There must be none.
    second_up_changes: Vec<Value>,
    /// Present if the site requires TLS.
    capture: Option<closed::Capture>,
}

impl Scenario for OpenStackScenario<'_> {
    fn lab(&self) -> &Lab {
        self.lab
    }

    fn cluster(&self) -> &dyn Cluster {
        &self.cluster
    }

    fn workstation(&self) -> Option<&Workstation> {
        Some(&self.workstation)
    }

    fn terms(&self) -> (&'static str, &'static str) {
        ("the virtual IP", "keypairs, messages or servers")
    }

    fn acknowledged(&self) -> usize {
        self.load.successes("keypairs")
            + self.load.successes("messages")
            + self.load.servers().get("created").unwrap_or(&0)
    }

    fn wait_served(&self) -> Result<(), LabError> {
        // An answer that was on its way during the fault does not count.
        let since = Instant::now() + Duration::from_secs(1);
        self.wait("the clients", || {
            self.loads().try_for_each(|load| load.served_since(since))
        })
    }

    fn prepare(&mut self, step: Step, _: Progress<'_>) -> Result<Aim, LabError> {
        if !plan::FAULTS.contains(&step.fault) {
            return Err(step.refusal());
        }
        for name in &HOSTS[..2] {
            if self.inside.get(name).is_none_or(Load::has_ended) {
                (self.inside).insert(name, Load::inside(self.lab.host(name)?)?);
            }
        }
        self.wait_served()?;
        if self.inside.values().any(Load::has_ended) {
            return Err(failure(
                "the callers on a controller have exited before the fault",
            ));
        }
        let active = self.active()?;
        let other = match step.fault {
            Fault::DataDiskFull | Fault::DataDiskHung => {
                let with_disk = &self.lab.hosts()[WITH_DATA_DISK];
                with_disk.run(["quorate", "galera", "switchover", with_disk.name()])?;
                self.wait_served()?;
                with_disk
            }
            Fault::ReloadSwitchover => {
                let database = self.database()?;
                self.lab
                    .host(database["writer"].as_str().unwrap_or_default())?
            }
            _ => self.cluster.other_server(active),
        };
        let is_planned = matches!(
            step.fault,
            Fault::ControllerStandby | Fault::PlannedReboot | Fault::ControllerReboot
        );
        let expected = match is_planned {
            true => Expected::new(Expectation::Moves, fenced::NONE),
            false if changes_credentials(step.fault) => {
                Expected::new(Expectation::Stays, fenced::NONE)
            }
            false if step.fault == Fault::PackagesUpdated => {
                Expected::new(Expectation::Returns, fenced::NONE)
            }
            false => Expected::new(Expectation::Returns, fenced::ANY),
        };
        Ok(Aim::new(active, other, expected))
    }

    fn observe(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        match round.step.fault {
            Fault::DataDiskFull => self.expect_takeover(&round.other, "galera-disk-full")?,
            Fault::DataDiskHung => self.expect_takeover(&round.other, "galera-disk-hung")?,
            Fault::FilesLost => self.wait("the state transfer", || {
                let has_data = round.other.run([
                    "mariadb",
                    "-e",
                    "DO (SELECT COUNT(*) FROM nova_api.key_pairs)",
                ]);
                has_data.map(drop).map_err(|error| error.to_string())
            })?,
            Fault::ReloadSwitchover => expect_no_sessions(&round.other)?,
            Fault::ControllerStandby => {
                let settle = [
                    "quorate",
                    "tool",
                    "crm_resource",
                    "--wait",
                    "--timeout",
                    "300s",
                ];
                round.other.run(settle)?;
            }
            Fault::ControllerReboot => self.wait("the reboot", || {
                let log = round.active.power_log();
                let mut boots = log
                    .iter()
                    .filter(|(at, what)| *at > round.mark.wall_s && what == "boot");
                boots
                    .next()
                    .map(drop)
                    .ok_or_else(|| "the host is still shutting down".to_owned())
            })?,
            _ => {}
        }
        self.wait_served()?;
        round.say("all clients are served again");
        Ok(())
    }

    fn recover(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        self.wait("the site to recover", || self.is_whole())?;
        round.say(&format!(
            "fully recovered after {:.0} s",
            round.mark.elapsed_s()
        ));
        self.wait_served()
    }

    fn check(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let missing = self.load.missing()?;
        let result = &mut round.result;
        result.lost_rows = missing.saturating_sub(self.missing_before);
        self.missing_before = missing;
        let mut seen = BTreeMap::new();
        (self.loads()).for_each(|load| load.add_seen(round.mark.mono, &mut seen));
        if let Some(worst) = seen
            .values()
            .max_by(|a, b| a.outage_s.total_cmp(&b.outage_s))
        {
            (result.outage_s, result.phases.serving_s) = (worst.outage_s, Some(worst.serving_s));
        }
        [result.phases.detected_s, _, result.phases.fenced_s] = round.mark.recorded(&self.cluster);
        result.active_after = self.active()?.name().to_owned();
        let before = std::mem::replace(&mut self.servers_before, self.load.servers());
        let added = |(outcome, count): (&String, &usize)| {
            (outcome.clone(), count - before.get(outcome).unwrap_or(&0))
        };
        let servers = BTreeMap::from_iter(self.servers_before.iter().map(added));
        let each = |value: fn(&Seen) -> Value| {
            Value::from_iter(seen.iter().map(|(probe, it)| (*probe, value(it))))
        };
        result.figures = figures([
            ("outages_s", each(|it| json!(it.outage_s))),
            ("failed", each(|it| json!(it.errors.len()))),
            ("errors_after_s", each(|it| json!(it.error_after_s))),
            ("servers", json!(servers)),
        ]);
        let has_failed = seen.values().any(|it| !it.errors.is_empty());
        round.require(
            !(has_failed && changes_credentials(round.step.fault)),
            "a request failed",
        );
        // These two hold a bare connection, which ends when its server moves. OpenStack's libraries connect again.
        let mut requests = seen
            .iter()
            .filter(|it| !["queries", "messages"].contains(it.0));
        let has_failed = requests.any(|(_, it)| !it.errors.is_empty());
        round.require(
            !(has_failed && round.step.fault == Fault::PackagesUpdated),
            "a request failed",
        );
        let mut lines = describe(&seen);
        if !servers.is_empty() {
            let count = |outcome: &str| servers.get(outcome).unwrap_or(&0);
            let (created, error, stuck, lost) = (
                count("created"),
                count("error"),
                count("stuck"),
                count("lost"),
            );
            lines.insert(
                1,
                format!("servers: {created} created, {error} in ERROR, {stuck} stuck, {lost} lost"),
            );
        }
        lines.iter().for_each(|line| round.say(line));
        round.result.remark = Some(lines.join("; "));
        Ok(())
    }

    fn figures(&self) -> Map<String, Value> {
        let mut all = self.up_figures.clone();
        all.insert("acknowledged".to_owned(), json!(self.acknowledged()));
        all.insert("servers".to_owned(), json!(self.load.servers()));
        all
    }

    fn conclude(&self) -> Result<(), LabError> {
        let servers = self.load.servers();
        let [created, built] = ["created", "deleted"].map(|it| *servers.get(it).unwrap_or(&0));
        // A fault may spoil the server that is being built, but not most of them.
        if 2 * built < created {
            return Err(failure(format!(
                "only {built} of {created} servers were built"
            )));
        }
        if let Some(capture) = &self.capture {
            capture.check(self.lab, &self.workstation)?;
            let refused = closed::expect_stranger_refused(self.lab, &self.workstation, &API_PORTS)?;
            closed::expect_credentials_needed(self.lab, &self.workstation)?;
            closed::expect_revocation(self.lab)?;
            eprintln!(
                "no secret, token or row crossed the networks in clear text, and {refused} ports refused a stranger"
            );
        }
        match self.second_up_changes.as_slice() {
            [] => Ok(()),
            changes => Err(failure(format!(
                "the second `quorate up` made changes: {changes:?}"
            ))),
        }
    }
}

fn changes_credentials(fault: Fault) -> bool {
    matches!(fault, Fault::CertificatesRenewed | Fault::AuthorityRotated)
}

/// The longest waits in one line, and a line for each probe with failed attempts.
fn describe(seen: &BTreeMap<&str, Seen>) -> Vec<String> {
    let waited = seen.iter().filter(|(_, it)| it.outage_s > 0.0);
    let waits = Vec::from_iter(waited.map(|(probe, it)| format!("{probe} {:.1} s", it.outage_s)));
    let failed = seen.iter().filter_map(|(probe, it)| {
        let first = String::from_iter(it.errors.first()?.chars().take(160));
        let (count, seconds) = (it.errors.len(), it.error_after_s);
        Some(format!(
            "{probe}: {count} failed, after at most {seconds:.1} s; the first with {first}"
        ))
    });
    let first = format!("longest waits: {}", waits.join(", "));
    Vec::from_iter([first].into_iter().chain(failed))
}

impl OpenStackScenario<'_> {
    fn loads(&self) -> impl Iterator<Item = &Load> {
        let inside = self.inside.values().filter(|load| !load.has_ended());
        [&self.load].into_iter().chain(inside)
    }

    fn active(&self) -> Result<&Host, LabError> {
        let holders = self
            .lab
            .hosts()
            .iter()
            .filter(|host| host.has_address(VIRTUAL_ADDRESS));
        match Vec::from_iter(holders)[..] {
            [host] => Ok(host),
            ref others => Err(LabError::Client {
                what: format!("{} hosts have the virtual address", others.len()),
            }),
        }
    }

    /// The database's part of `quorate status`.
    fn database(&self) -> Result<Value, LabError> {
        let output = self.lab.hosts()[2].output(["quorate", "--json", "status"])?;
        let mut status: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        Ok(status["galera"][0].take())
    }

    /// Waits until another server is the writer, and `status` names the cause.
    fn expect_takeover(&self, from: &Host, code: &str) -> Result<(), LabError> {
        self.wait(&format!("another writer, and {code} in the status"), || {
            let database = self.database().map_err(|error| error.to_string())?;
            let mut problems = database["blocked"].as_array().into_iter().flatten();
            let has_moved = database["writer"]
                .as_str()
                .is_some_and(|it| it != from.name());
            match has_moved && problems.any(|it| it["code"] == code) {
                true => Ok(()),
                false => Err(database.to_string()),
            }
        })
    }

    /// Every service runs and listens on every host that should have it.
    fn is_whole(&self) -> Result<(), String> {
        let hosts = self.lab.hosts();
        let text = hosts[0]
            .run(["quorate", "--json", "status"])
            .map_err(|_| "`quorate status` reports a problem")?;
        let status: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let mut instances = list(&status["resources"])
            .into_iter()
            .flat_map(|line| list(&line["active"]));
        if instances.any(|instance| !instance["pending"].is_null())
            || list(&status["galera"])
                .iter()
                .any(|it| it["writer"].is_null())
            || list(&status["nodes"])
                .iter()
                .any(|n| n["is_online"] != true)
        {
            return Err(
                "a node or the database writer is missing, or an operation is running".to_owned(),
            );
        }
        for host in hosts {
            let own = host.address(Link::Service);
            let check = match host.name() == HOSTS[2] {
                true => "pidof garbd".to_owned(),
                false => format!(
                    "pgrep -f bin/nova-conducto[r]; curl -fsS -m 5 http://{own}:8000/; \
                     for port in $(sed -n 's/.*server .* {own}:\\([0-9]*\\) check inter 2000 fast.*/\\1/p' /etc/haproxy/haproxy.cfg); do \
                     curl -fsS -m 5 http://{own}:$port/; done"
                ),
            };
            let script =
                format!("set -e; ss -Hltn 'src {own}:5671 or src {own}:5672' | grep -q .; {check}");
            host.shell(&script).map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    fn wait(&self, what: &str, is_ready: impl Fn() -> Result<(), String>) -> Result<(), LabError> {
        let deadline = Instant::now() + RECOVERY;
        while let Err(why) = is_ready() {
            if Instant::now() > deadline {
                let mut reports = self
                    .lab
                    .hosts()
                    .iter()
                    .filter_map(|host| host.output(["quorate", "status"]).ok());
                let status = reports
                    .next()
                    .map(|output| output.stdout)
                    .unwrap_or_default();
                let what = format!(
                    "timed out waiting for {what}: {why}\n{}",
                    String::from_utf8_lossy(&status)
                );
                return Err(LabError::Client { what });
            }
            // The checks share the processors with the hosts.
            std::thread::sleep(Duration::from_secs(2));
        }
        Ok(())
    }
}

fn expect_no_sessions(former: &Host) -> Result<(), LabError> {
    let own = former.address(Link::Service);
    let sessions = former.shell(&format!("ss -Htn state established src {own}:3306"))?;
    match sessions.trim() {
        "" => Ok(()),
        sessions => Err(LabError::Client {
            what: format!("sessions stay on the former writer:\n{sessions}"),
        }),
    }
}
