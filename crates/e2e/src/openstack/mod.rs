//! Faults for an OpenStack control plane that `quorate up` has built.

mod data_disk;
mod load;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use quorate_lab::{Host, Lab, LabError, Link, VIRTUAL_ADDRESS};
use serde_json::Value;

use self::data_disk::Trouble;
use crate::demo::{FaultResult, Phases};
pub use data_disk::attach as attach_data_disk;
pub use load::{Load, PROBES};

/// Two controllers and the tiebreaker.
pub const HOSTS: [&str; 3] = ["c1", "c2", "t1"];

/// The controller whose database has a disk of its own.
pub const WITH_DATA_DISK: usize = 1;

/// How long the site may take to recover fully.
const RECOVERY: Duration = Duration::from_secs(420);
/// Longer than the brokers need to notice a partition.
const BROKER_PARTITION: Duration = Duration::from_secs(25);

/// Stops the broker's application and leaves its process running. The tools are those next to the running broker.
const PAUSE_BROKER: &str = "setpriv --reuid rabbitmq --regid rabbitmq --init-groups sh -ec '\
    export HOME=/var/lib/rabbitmq $(tr \"\\0\" \"\\n\" </proc/$(pidof beam.smp)/environ | grep ^PATH=); cd; \
    rabbitmqctl -q -n rabbit@$(hostname -s) stop_app'";

/// What can go wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// A host loses power.
    PowerLoss(usize),
    /// The database server that has the clients is killed.
    DatabaseKilled,
    /// A broker is killed.
    BrokerKilled,
    /// The host with the address loses all networks.
    Partition,
    /// One broker cannot reach the others, while the cluster is unaffected.
    BrokersSplit,
    /// A broker pauses and does not resume, as RabbitMQ 3.10 sometimes does after a partition.
    BrokerStuck,
    /// HAProxy is reloaded, and the writer is then moved.
    ReloadThenSwitchover,
    /// The writer's data disk fills up.
    DiskFull,
    /// The writer's data disk finishes no write.
    DiskHung,
    /// All hosts lose power at once.
    AllReset,
}

impl Fault {
    /// In the order of the demo.
    pub const ALL: [Self; 12] = [
        Self::PowerLoss(0),
        Self::PowerLoss(1),
        Self::PowerLoss(2),
        Self::DatabaseKilled,
        Self::BrokerKilled,
        Self::Partition,
        Self::BrokersSplit,
        Self::BrokerStuck,
        Self::ReloadThenSwitchover,
        Self::DiskFull,
        Self::DiskHung,
        Self::AllReset,
    ];

    fn name_and_title(self) -> (&'static str, &'static str) {
        match self {
            Self::PowerLoss(0) => ("c1-power-loss", "The first controller loses power"),
            Self::PowerLoss(1) => ("c2-power-loss", "The second controller loses power"),
            Self::PowerLoss(_) => ("t1-power-loss", "The tiebreaker loses power"),
            Self::DatabaseKilled => ("database-killed", "The active database server is killed"),
            Self::BrokerKilled => ("broker-killed", "A broker is killed"),
            Self::Partition => ("partition", "The host with the address loses all networks"),
            Self::BrokersSplit => ("brokers-split", "One broker is cut off from the others"),
            Self::BrokerStuck => ("broker-stuck", "A broker pauses and does not resume"),
            Self::ReloadThenSwitchover => (
                "reload-switchover",
                "HAProxy is reloaded, and the writer moves",
            ),
            Self::DiskFull => ("disk-full", "The writer's data disk is full"),
            Self::DiskHung => ("disk-hung", "The writer's data disk hangs"),
            Self::AllReset => ("all-reset", "All hosts lose power at once"),
        }
    }

    /// Its name on the command line and in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name_and_title().0
    }

    /// Its description.
    #[must_use]
    pub fn title(self) -> &'static str {
        self.name_and_title().1
    }
}

/// A site under load.
#[derive(Debug)]
pub struct Scenario<'a> {
    lab: &'a Lab,
    /// The clients.
    pub load: Load,
    missing_before: Cell<usize>,
}

impl<'a> Scenario<'a> {
    /// Waits until the clients are served.
    pub fn start(lab: &'a Lab, load: Load) -> Result<Self, LabError> {
        let scenario = Self {
            lab,
            load,
            missing_before: Cell::new(0),
        };
        scenario.wait_served()?;
        Ok(scenario)
    }

    /// Injects a fault and waits for the full recovery. Also returns each probe's outage in seconds.
    pub fn run(
        &self,
        fault: Fault,
        progress: &mut dyn FnMut(&str),
    ) -> Result<(FaultResult, BTreeMap<&'static str, f64>), LabError> {
        let (active, with_disk) = (self.active()?, &self.lab.hosts()[WITH_DATA_DISK]);
        if matches!(fault, Fault::DiskFull | Fault::DiskHung) {
            with_disk.run(["quorate", "galera", "switchover", with_disk.name()])?;
            self.wait_served()?;
        }
        let begun_s = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_secs_f64();
        let begun = Instant::now();
        let trouble = self.inject(fault, active)?;
        self.wait_served()?;
        progress("all clients are served again");
        drop(trouble);
        self.lab.heal()?;
        self.wait("the site to recover", || self.is_whole())?;
        progress(&format!(
            "fully recovered after {:.0} s",
            begun.elapsed().as_secs_f64()
        ));
        self.wait_served()?;
        let missing = self.load.missing()?;
        let lost_rows = missing.saturating_sub(self.missing_before.replace(missing));
        let gaps = PROBES.map(|probe| (probe, self.load.longest_gap(probe, begun)));
        let worst = gaps
            .iter()
            .map(|(_, gap)| *gap)
            .max_by(|a, b| a.0.total_cmp(&b.0));
        let (outage_s, serving_s) = worst.unwrap_or_default();
        let was_fenced = |host: &&Host| {
            let mut log = host.power_log().into_iter();
            log.any(|(at, what)| at > begun_s && what.starts_with("set") && what.contains("(bmc"))
        };
        let result = FaultResult {
            name: fault.name().to_owned(),
            title: fault.title().to_owned(),
            outage_s,
            lost_rows,
            phases: Phases {
                serving_s: Some(serving_s),
                ..Phases::default()
            },
            active_before: active.name().to_owned(),
            active_after: self.active()?.name().to_owned(),
            fenced: self
                .lab
                .hosts()
                .iter()
                .filter(was_fenced)
                .map(|h| h.name().to_owned())
                .collect(),
            problems: Vec::from_iter(
                (lost_rows > 0).then(|| format!("{lost_rows} keypairs or messages are lost")),
            ),
            ..FaultResult::default()
        };
        Ok((result, gaps.map(|(probe, gap)| (probe, gap.0)).into()))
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

    fn reload_then_switch_over(&self) -> Result<(), LabError> {
        let (hosts, database) = (self.lab.hosts(), self.database()?);
        let former = self
            .lab
            .host(database["writer"].as_str().unwrap_or_default())?;
        for host in &hosts[..2] {
            host.run(["systemctl", "reload", "haproxy"])?;
        }
        self.wait_served()?;
        former.run(["quorate", "galera", "switchover"])?;
        let own = former.address(Link::Service);
        let sessions = former.shell(&format!("ss -Htn state established src {own}:3306"))?;
        match sessions.trim() {
            "" => Ok(()),
            sessions => Err(LabError::Client {
                what: format!("sessions stay on the former writer:\n{sessions}"),
            }),
        }
    }

    /// Returns the trouble with a disk, which lasts until it is dropped.
    fn inject(&self, fault: Fault, active: &Host) -> Result<Option<Trouble<'a>>, LabError> {
        let hosts = self.lab.hosts();
        let with_disk = &hosts[WITH_DATA_DISK];
        let lasting = |trouble, code| {
            self.expect_takeover(with_disk, code)
                .map(|()| Some(trouble))
        };
        let injected = match fault {
            Fault::DiskFull => return lasting(Trouble::fill(with_disk)?, "galera-disk-full"),
            Fault::DiskHung => return lasting(Trouble::hang(with_disk)?, "galera-disk-hung"),
            Fault::ReloadThenSwitchover => self.reload_then_switch_over(),
            Fault::PowerLoss(index) => hosts[index].power_off(),
            Fault::DatabaseKilled => {
                let clients = |host: &&Host| {
                    let count = host.shell("ss -Htn state established 'sport = :3306' | wc -l");
                    count.ok().and_then(|text| text.trim().parse::<u32>().ok())
                };
                let writer = hosts.iter().max_by_key(clients).unwrap_or(active);
                writer
                    .shell("kill -KILL $(pidof mariadbd mysqld)")
                    .map(drop)
            }
            Fault::BrokerKilled => hosts[0].shell("kill -KILL $(pidof beam.smp)").map(drop),
            Fault::Partition => Link::ALL.into_iter().try_for_each(|link| active.cut(link)),
            Fault::BrokersSplit => {
                let rules = |verb: &str| {
                    hosts[0].shell(&format!(
                        "set -e; for side in --sport --dport; do iptables {verb} INPUT -i service -p tcp $side 25672 -j DROP; done"
                    ))
                };
                rules("-I")?;
                std::thread::sleep(BROKER_PARTITION);
                rules("-D").map(drop)
            }
            Fault::BrokerStuck => hosts[0].shell(PAUSE_BROKER).map(drop),
            Fault::AllReset => {
                hosts.iter().try_for_each(Host::power_off)?;
                self.lab.boot()
            }
        };
        injected.map(|()| None)
    }

    fn wait_served(&self) -> Result<(), LabError> {
        // An answer that was on its way during the fault does not count.
        let since = Instant::now() + Duration::from_secs(1);
        self.wait("the clients", || self.load.served_since(since))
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
