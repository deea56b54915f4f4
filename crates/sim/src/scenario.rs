//! What a run is made of, drawn from its seed: the cluster's shape, rates, and faults with their times.
//!
//! A scenario is plain data, so that a failing one can be shrunk by taking things out.

mod constraints;
mod devices;
mod draw;
mod fault;
mod hands;
mod leases;
mod moment;
mod operation;
mod rates;
mod rebuilds;
mod slow;

pub use devices::{Device, Devices, Fencing, SBD_DISK};
pub use draw::FaultRates;
pub use fault::{BmcManner, Fault, Manner};
pub use moment::{Moment, Trigger, Whom};
pub use operation::{Operation, Variant};
pub use rates::{FaultKind, KINDS, rate_names, shares};
pub use rebuilds::Rebuild;

use quorate_core::base::level::Level;

use crate::disk::DiskRates;
use crate::network::NetworkRates;
use crate::rng::Rate;
use crate::time::{MS, SECOND, Time};
use crate::truth::{
    Constraint, Host, Kind, LEASED, MONITOR_EVERY, PROMOTED_MONITOR_EVERY, Part, Resource,
};

/// The cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    /// Machines that run resources: 1 to 9.
    pub servers: usize,
    /// One more voter that runs none.
    pub witness: bool,
    /// Each machine has fence devices that every other may use, but for those at the end without any.
    pub fencing: bool,
    /// The last so many machines have none all the same: recovery from their loss rests on their watchdogs.
    pub without_device: usize,
    /// Which devices these are, and how long they wait.
    pub devices: Fencing,
    /// Each machine has armed a watchdog, but for those at the beginning without one; without BMCs, recovery rests on it.
    pub watchdog: bool,
    /// The first so many machines have none all the same: they have fence devices.
    pub without_watchdog: usize,
    /// The operator has switched fencing off: a lost machine has to make an end of what it runs by itself.
    pub unfenced: bool,
    /// A process that runs on every server, or on `copies` of them.
    pub clone: bool,
    /// So many copies of it at most; 0: as many as there are servers.
    pub copies: usize,
    /// A replicated store that runs on every server and is promoted on one of them.
    pub promotable: bool,
    /// A cluster of databases that runs on every server and is promoted on so many of them; each is told of the others. 0: there
    /// is none.
    pub writers: usize,
    /// A `globally-unique` clone: each of its instances is a thing of its own, and a server may run them all.
    pub shards: bool,
    /// Single processes beside the database's group.
    pub workers: usize,
    /// Which of them need which, beside the members of the group.
    pub constraints: Vec<Constraint>,
    /// The last so many servers are no founders: they join later.
    pub late: usize,
    /// They are remote members: they never vote.
    pub remote: bool,
    /// Plans take up to a second and a half, as for a thousand members, and are made beside the leader's steps.
    pub slow_plans: bool,
    /// Workers are looked at only a while after their start, and their failures are forgotten.
    pub forgetful: bool,
    /// Agents take another `revision` without a restart; another `data` they do not.
    pub reloads: bool,
    /// Where instances are promoted first, their agents say, and not the configuration.
    pub scored_by_agents: bool,
    /// The first worker runs only while the cluster has a ticket.
    pub ticket: bool,
    /// One more address, which fails over on a lease.
    pub leased: bool,
    /// The first worker is moved while it runs.
    pub migrates: bool,
    /// After so many entries a snapshot takes the place of the log, and who lags behind gets that; 0: as in production, which no
    /// run is long enough for.
    pub short_log: usize,
    /// The protocol level that all machines speak at first.
    pub level: Level,
    /// `no-quorum-policy`.
    pub policy: &'static str,
}

impl Shape {
    /// How many shards there are.
    const SHARDS: usize = 3;

    /// All machines.
    #[must_use]
    pub fn machines(&self) -> usize {
        self.servers + usize::from(self.witness)
    }

    /// This machine is there from the beginning.
    #[must_use]
    pub fn is_founder(&self, host: Host) -> bool {
        !(self.servers - self.late.min(self.servers - 1)..self.servers).contains(&host.0)
    }

    /// This machine never votes.
    #[must_use]
    pub fn is_remote(&self, host: Host) -> bool {
        self.remote && !self.is_founder(host)
    }

    /// Somebody can power this machine off.
    #[must_use]
    pub fn has_device(&self, host: Host) -> bool {
        self.fencing && host.0 < self.machines().saturating_sub(self.without_device)
    }

    /// Each machine can be powered off by others.
    #[must_use]
    pub fn all_have_devices(&self) -> bool {
        self.fencing && self.without_device == 0
    }

    /// This machine has armed a watchdog; whoever has no fence device has.
    #[must_use]
    pub fn has_watchdog(&self, host: Host) -> bool {
        self.watchdog && (host.0 >= self.without_watchdog || !self.has_device(host))
    }

    /// This machine takes no resources.
    #[must_use]
    pub fn is_witness(&self, host: Host) -> bool {
        self.witness && host.0 == self.servers
    }

    /// The resources of the world.
    #[must_use]
    pub fn resources(&self) -> Vec<Resource> {
        let one = |name: &str, kind| Resource {
            name: name.to_owned(),
            kind,
            copies_max: 1,
            is_clone: false,
            promoted_max: 0,
            notifies: false,
        };
        let mut all = vec![
            one("disk", Kind::Mount),
            one("address", Kind::Address),
            one("db", Kind::Database),
        ];
        for number in 1..=self.workers {
            all.push(one(&format!("worker{number}"), Kind::Process));
        }
        if self.clone {
            all.push(Resource {
                copies_max: self.copies_max(),
                is_clone: true,
                ..one("web", Kind::Process)
            });
        }
        if self.promotable {
            all.push(Resource {
                copies_max: self.servers,
                is_clone: true,
                promoted_max: 1,
                ..one("store", Kind::Process)
            });
        }
        if self.writers > 0 {
            all.push(Resource {
                copies_max: self.servers,
                is_clone: true,
                promoted_max: self.writers.min(self.servers),
                notifies: true,
                ..one("galera", Kind::Process)
            });
        }
        let shards = (0..Self::SHARDS).filter(|_| self.shards);
        all.extend(shards.map(|number| one(&format!("shard:{number}"), Kind::Process)));
        all
    }

    /// The configuration in crm syntax; `revision` changes it a little.
    #[must_use]
    pub fn configuration(&self, revision: u64) -> String {
        let mut text = String::new();
        let agents = [
            ("disk", "Mount"),
            ("address", "Address"),
            ("db", "Database"),
        ];
        for (name, agent) in agents {
            text += &self.primitive(name, agent, revision);
        }
        text += "group service disk address db\n";
        for number in 1..=self.workers {
            let mut worker = self.primitive(&format!("worker{number}"), "Process", revision);
            let mut meta = String::new();
            if self.forgetful {
                let monitor = format!("interval={}s timeout=5s", MONITOR_EVERY / SECOND);
                worker = worker.replace(&monitor, &format!("{monitor} start-delay=4s"));
                meta += " failure-timeout=8s";
            }
            if self.migrates && number == 1 {
                meta += " allow-migrate=true";
            }
            if !meta.is_empty() {
                worker = format!("{} \\\n\tmeta{meta}\n", worker.trim_end());
            }
            text += &worker;
        }
        if self.leased {
            text += self.primitive(LEASED, "Process", revision).trim_end();
            text += " \\\n\tmeta requires=lease lease-address=192.0.2.1\n";
            text += &format!("location {LEASED}-first {LEASED} 10: {}\n", Host(0));
        }
        if self.ticket {
            text += "rsc_ticket worker-ticket site: worker1 loss-policy=stop\n";
        }
        if self.clone {
            text += &self.primitive("web", "Process", revision);
            text += &format!("clone web-clone web meta clone-max={}\n", self.copies_max());
        }
        if self.promotable {
            text += &self.primitive("store", "Store", revision);
            text += "clone store-clone store meta promotable=true promoted-max=1\n";
            text += &self.promotions("store");
        }
        if self.writers > 0 {
            let most = self.writers.min(self.servers);
            text += &self.primitive("galera", "Store", revision);
            text += &format!(
                "clone galera-clone galera meta promotable=true promoted-max={most} notify=true\n"
            );
            text += &self.promotions("galera");
        }
        if self.shards {
            let all = Self::SHARDS;
            text += &self.primitive("shard", "Process", revision);
            text += &format!(
                "clone shard-clone shard meta globally-unique=true clone-max={all} clone-node-max={all}\n"
            );
        }
        text += &self.constraint_statements();
        if self.fencing {
            let machines = (0..self.machines()).map(Host);
            let machines: Vec<Host> = machines.filter(|host| self.has_device(*host)).collect();
            text += &self.devices.configuration(&machines);
        }
        text += &format!(
            "property cib-bootstrap-options: \\\n\tstonith-enabled={} \\\n\tno-quorum-policy={} \\\n\tstonith-timeout=30s{}\n",
            self.fencing || self.watchdog,
            self.policy,
            self.devices.options()
        );
        text
    }

    fn copies_max(&self) -> usize {
        match self.copies {
            0 => self.servers,
            copies => copies.min(self.servers),
        }
    }

    /// The configuration as an operator has changed it for a while.
    #[must_use]
    pub fn changed(&self, variant: &Variant) -> String {
        let text = self.configuration(1);
        match variant {
            Variant::Unmanaged(worker) => {
                let begin = format!("primitive {worker} ocf:sim:Process");
                text.replace(&begin, &format!("{begin} \\\n\tmeta is-managed=false"))
            }
            Variant::Ruled(worker) => {
                let begin = format!("primitive {worker} ocf:sim:Process");
                let rests = "meta 100: rule date lt 2100-01-01 is-managed=false";
                text.replace(&begin, &format!("{begin} \\\n\t{rests}"))
            }
            Variant::Detection(ms) => {
                format!("{text}property detection-time={ms}ms\n")
            }
            Variant::Without(worker) => {
                let begin = format!("primitive {worker} ");
                let mut statements: Vec<&str> = text.split_inclusive('\n').collect();
                // A statement goes on while its lines end with a backslash.
                if let Some(at) = statements.iter().position(|line| line.starts_with(&begin)) {
                    let lines = statements[at..]
                        .iter()
                        .take_while(|line| line.ends_with("\\\n"));
                    let last = at + lines.count();
                    statements.drain(at..=last);
                }
                // Nor does anything speak of it any more.
                let names_it = |line: &&str| {
                    let mut words = line.split([' ', ':', '\n']);
                    words.any(|word| word == worker)
                };
                statements.retain(|line| !names_it(line));
                statements.concat()
            }
            Variant::Away(host) => format!("{text}location away service -inf: {host}\n"),
            Variant::With => text + &self.primitive("extra", "Process", 1),
            Variant::NoBoard(host) => {
                text.replace(&format!("hostname={host} "), "hostname=nobody ")
            }
            Variant::OneCopy if self.clone => {
                let usual = format!("web meta clone-max={}", self.copies_max());
                text.replace(&usual, "web meta clone-max=1")
            }
            Variant::OneCopy => text,
            Variant::Rebuilt(rebuild) => rebuild.configuration(self),
            Variant::Resting(host) => text + &format!("node {host} attributes maintenance=on\n"),
        }
    }

    /// One resource.
    fn primitive(&self, name: &str, agent: &str, revision: u64) -> String {
        let promoted = match agent {
            // One that hangs must have ended when all has to be well again.
            "Store" => format!(
                " \\\n\top monitor interval={}s timeout=5s role=Promoted \\\n\top notify timeout=3s interval=0",
                PROMOTED_MONITOR_EVERY / SECOND
            ),
            _ => String::new(),
        };
        // Every third change is one that no agent takes without a restart.
        let data = match self.reloads {
            true => format!(" data={}", u64::from(revision.is_multiple_of(3))),
            false => String::new(),
        };
        format!(
            "primitive {name} ocf:sim:{agent} \\\n\tparams revision={revision}{data} \\\n\top start timeout=10s interval=0 \\\n\top stop timeout=10s interval=0 \\\n\top monitor interval={}s timeout=5s{promoted}\n",
            MONITOR_EVERY / SECOND
        )
    }

    /// How much a server is preferred for promotions.
    #[must_use]
    pub fn promotion_score(&self, host: Host) -> usize {
        10 * self.servers.saturating_sub(host.0)
    }

    /// Where instances are promoted first.
    fn promotions(&self, name: &str) -> String {
        let servers = match self.scored_by_agents {
            true => 0,
            false => self.servers,
        };
        (0..servers)
            .map(Host)
            .map(|host| {
                format!(
                    "location {name}-promoted-{host} {name}-clone role=Promoted {}: {host}\n",
                    self.promotion_score(host)
                )
            })
            .collect()
    }
}

/// A fault with its time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// When it begins; with a trigger: from when on that is waited for.
    pub at: Time,
    /// What it waits for.
    pub trigger: Option<Trigger>,
    /// How long it lasts, where it lasts.
    pub during: Time,
    /// What.
    pub fault: Fault,
}

/// A whole run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scenario {
    /// Where everything else is drawn from.
    pub seed: u64,
    /// The cluster.
    pub shape: Shape,
    /// What the network does all the time.
    pub network: NetworkRates,
    /// What disks make of writes that were not synced when the power goes.
    pub disk: DiskRates,
    /// How often which fault happens.
    pub rates: FaultRates,
    /// Every disk takes up to so long for a sync, all the time.
    pub sync_max: Time,
    /// The most that a clock runs fast or slow.
    pub clock_drift: Rate,
    /// Clock drift of each machine.
    pub drift_ppm: Vec<i64>,
    /// What befalls agents befalls those too that look for the first time what is there.
    pub probes_fail: bool,
    /// Faults, by time.
    pub steps: Vec<Step>,
    /// When all faults are healed.
    pub faults_until: Time,
    /// How long everything may take to run again.
    pub quiet_max: Time,
}

/// Which shapes are drawn.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Shapes {
    /// All.
    #[default]
    Any,
    /// So many machines; a third one of two servers is a witness.
    Machines(usize),
}

impl Scenario {
    /// All machines are voters, from the beginning to the end: a quorum is more than half of them.
    #[must_use]
    pub fn keeps_members(&self) -> bool {
        let changes = |step: &Step| {
            matches!(
                step.fault,
                Fault::Operate(
                    Operation::Replace(_)
                        | Operation::Retire(_)
                        | Operation::Remove(_)
                        | Operation::Join(_)
                        | Operation::Shutdown(_)
                        | Operation::GetDisk { .. }
                        | Operation::EmptyDisk(_)
                        | Operation::Disaster { .. }
                        | Operation::GiveUp(_)
                ) | Fault::DiskWorn(..)
            )
        };
        self.shape.late == 0 && !self.steps.iter().any(changes)
    }

    /// Something is in maintenance for a while.
    #[must_use]
    pub fn may_rest(&self) -> bool {
        let rests = |step: &Step| {
            matches!(
                step.fault,
                Fault::Operate(
                    Operation::Maintenance(_)
                        | Operation::Change(
                            Variant::Resting(_) | Variant::Unmanaged(_) | Variant::Ruled(_)
                        )
                )
            )
        };
        self.steps.iter().any(rests)
    }

    /// Fence devices have delays, or one is stopped for a while.
    #[must_use]
    pub fn devices_may_wait(&self) -> bool {
        let devices = &self.shape.devices;
        devices.fixed_s + devices.random_s + devices.priority_s > 0
            || (0..self.shape.machines()).any(|host| {
                let stops = Fault::Operate(Operation::Stop(devices.one_of(Host(host))));
                let is_gone = Fault::Operate(Operation::Change(Variant::NoBoard(Host(host))));
                self.steps
                    .iter()
                    .any(|step| step.fault == stops || step.fault == is_gone)
            })
    }

    /// The longest detection time that is ever in force.
    #[must_use]
    pub fn detection_max(&self) -> Time {
        let configured = self.steps.iter().filter_map(|step| match step.fault {
            Fault::Operate(Operation::Change(Variant::Detection(ms))) => Some(ms * MS),
            _ => None,
        });
        configured.max().unwrap_or(0).max(SECOND)
    }

    /// What must hold between the resources of the world all the time: nobody speaks of what an operator deletes, and no order holds for
    /// what he has left alone.
    #[must_use]
    pub fn demands(&self) -> Vec<Constraint> {
        let is_exempt = |part: &Part| {
            self.steps.iter().any(|step| match &step.fault {
                Fault::Operate(Operation::Change(
                    Variant::Without(it) | Variant::Unmanaged(it) | Variant::Ruled(it),
                )) => *it == part.resource,
                Fault::Operate(Operation::Change(Variant::Rebuilt(Rebuild::Deleted(it)))) => {
                    *it == part.resource
                }
                _ => false,
            })
        };
        let mut demands = self.shape.demands();
        demands.retain(|one| !is_exempt(&one.first) && !is_exempt(&one.then));
        // Without fencing, a promoted instance that may run on where a change was not heard has its whole clone left alone.
        let changes = |step: &Step| matches!(step.fault, Fault::Operate(Operation::Change(_)));
        if self.shape.unfenced && self.steps.iter().any(changes) {
            demands.retain(|one| !matches!(one.then.resource.as_str(), "store" | "galera"));
        }
        demands
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::state::document;
    use quorate_core::state::facts::left_alone;

    use super::*;

    #[test]
    fn what_an_operator_changes_for_a_while_is_in_the_configuration() {
        let mut shape = Scenario::draw(1, Shapes::Machines(3)).shape;
        shape.workers = 2;
        for is_forgetful in [false, true] {
            shape.forgetful = is_forgetful;
            let changed = |variant| document::derive(&shape.changed(&variant));
            let unmanaged = changed(Variant::Unmanaged("worker1".to_owned()));
            assert_eq!(left_alone(&unmanaged), ["worker1"].into());
            let ruled = changed(Variant::Ruled("worker1".to_owned()));
            let mut sets = ruled.primitives().flat_map(|primitive| &primitive.sets);
            assert!(sets.any(|set| set.rule.is_some()));
            let slow = changed(Variant::Detection(7_000));
            assert_eq!(document::option(&slow, "detection-time"), Some("7000ms"));
            assert!(left_alone(&slow).is_empty());
        }
    }

    #[test]
    fn a_seed_is_a_scenario() {
        for seed in 0..50 {
            let one = Scenario::draw(seed, Shapes::Any);
            assert_eq!(one, Scenario::draw(seed, Shapes::Any));
            assert!(one.steps.iter().all(|step| step.at <= one.faults_until));
        }
    }
}
