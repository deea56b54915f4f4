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

use quorate_lab::{Lab, LabError, Link};
use serde_json::{Map, Value, json};

use self::load::{Load, Process, Seen};
pub(crate) use self::plan::OpenStackPlan;
pub use self::site::restore;
use crate::Judge;
use crate::cluster::{Cluster, Quorate};
use crate::driver::{Done, Pace, Round, Scenario, figures};
use crate::wait::{failure, insist};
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
    judge: Judge<'a>,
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
    fn cluster(&self) -> &dyn Cluster {
        &self.cluster
    }

    fn judge(&self) -> &Judge<'_> {
        &self.judge
    }

    /// The checks share the processors with the hosts.
    fn pace(&self) -> Pace {
        Pace {
            patience: RECOVERY,
            quiet: Duration::ZERO,
            gap_max: Duration::ZERO,
            pause_ms: 2000,
        }
    }

    fn settle(&self) -> Done {
        self.wait("the site to recover", || self.is_whole())?;
        self.judge.wait_repaired()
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

    fn prepare(&mut self, _: &mut Round<'_>) -> Done {
        for name in &HOSTS[..2] {
            if self.inside.get(name).is_none_or(Load::has_ended) {
                (self.inside).insert(name, Load::inside(self.lab.host(name)?)?);
                self.wait_served()?;
            }
        }
        if self.inside.values().any(Load::has_ended) {
            return Err(failure(
                "the callers on a controller have exited before the fault",
            ));
        }
        Ok(())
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
        // A site without a compute host builds no servers.
        result.errors = [("servers".to_owned(), Vec::new())].into();
        result.errors.extend(
            seen.iter()
                .map(|(probe, it)| ((*probe).to_owned(), it.errors.clone())),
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
        let ready = insist(RECOVERY, 1000, || is_ready().map_err(failure));
        ready.map_err(|why| failure(format!("timed out waiting for {what}: {why}")))
    }
}
