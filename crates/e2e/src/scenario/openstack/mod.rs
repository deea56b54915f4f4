//! An OpenStack control plane that `quorate up` has built, under real clients.

mod load;
mod plan;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError, Link, VIRTUAL_ADDRESS};
use serde_json::{Map, Value, json};

pub use self::load::{Load, PROBES};
pub(crate) use self::plan::OpenStackPlan;
use crate::cluster::{Cluster, Quorate};
use crate::driver::{Aim, Expectation, Expected, Progress, Round, Scenario, Step, fenced, figures};
use crate::fault::Fault;
use crate::wait::failure;
use crate::workstation::Workstation;

/// Two controllers and the tiebreaker.
pub const HOSTS: [&str; 3] = ["c1", "c2", "t1"];

/// The controller whose database has a disk of its own.
const WITH_DATA_DISK: usize = 1;

/// How long the site may take to recover fully.
const RECOVERY: Duration = Duration::from_secs(420);

/// A site under load.
struct OpenStackScenario<'a> {
    lab: &'a Lab,
    cluster: Quorate<'a>,
    workstation: Workstation,
    load: Load,
    /// Keypairs and messages that earlier faults have lost.
    missing_before: usize,
    up_figures: Map<String, Value>,
    /// There must be none.
    second_up_changes: Vec<Value>,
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
        ("the virtual IP", "keypairs or messages")
    }

    fn acknowledged(&self) -> usize {
        self.load.successes("keypairs") + self.load.successes("messages")
    }

    fn wait_served(&self) -> Result<(), LabError> {
        // An answer that was on its way during the fault does not count.
        let since = Instant::now() + Duration::from_secs(1);
        self.wait("the clients", || self.load.served_since(since))
    }

    fn prepare(&mut self, step: Step, _: Progress<'_>) -> Result<Aim, LabError> {
        if !plan::FAULTS.contains(&step.fault) {
            return Err(step.refusal());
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
        let expected = Expected::new(Expectation::Returns, fenced::ANY);
        Ok(Aim::new(active, other, expected))
    }

    fn observe(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        match round.step.fault {
            Fault::DataDiskFull => self.expect_takeover(&round.other, "galera-disk-full")?,
            Fault::DataDiskHung => self.expect_takeover(&round.other, "galera-disk-hung")?,
            Fault::ReloadSwitchover => expect_no_sessions(&round.other)?,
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
        let gaps = PROBES.map(|probe| (probe, self.load.longest_gap(probe, round.mark.mono)));
        let worst = gaps
            .iter()
            .map(|(_, gap)| *gap)
            .max_by(|a, b| a.0.total_cmp(&b.0));
        let (outage_s, serving_s) = worst.unwrap_or_default();
        (result.outage_s, result.phases.serving_s) = (outage_s, Some(serving_s));
        result.active_after = self.active()?.name().to_owned();
        let outages = BTreeMap::from(gaps.map(|(probe, gap)| (probe, gap.0)));
        result.figures = figures([("outages_s", json!(outages))]);
        let parts = outages
            .iter()
            .map(|(probe, seconds)| format!("{probe} {seconds:.1} s"));
        let remark = format!("longest gaps: {}", Vec::from_iter(parts).join(", "));
        round.say(&remark);
        round.result.remark = Some(remark);
        Ok(())
    }

    fn figures(&self) -> Map<String, Value> {
        let mut all = self.up_figures.clone();
        all.insert("acknowledged".to_owned(), json!(self.acknowledged()));
        all
    }

    fn conclude(&self) -> Result<(), LabError> {
        match self.second_up_changes.as_slice() {
            [] => Ok(()),
            changes => Err(failure(format!(
                "the second `quorate up` made changes: {changes:?}"
            ))),
        }
    }
}

impl OpenStackScenario<'_> {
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
                    "pgrep -f bin/nova-conducto[r]; for port in 8000 5000 8774; do curl -fsS -m 5 http://{own}:$port/; done"
                ),
            };
            let script = format!("set -e; ss -Hltn 'sport = :5672' | grep -q .; {check}");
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
            std::thread::sleep(Duration::from_secs(1));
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
