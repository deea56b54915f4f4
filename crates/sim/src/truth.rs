//! What is: machines with power, and what is active on them. Checkers judge this, never what nodes believe.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::event::Outcome;
use quorate_core::api::reason::HaltCode;
use quorate_core::base::ids::{Boot, Session};
use quorate_core::state::FenceRecord;

use crate::time::{SECOND, Time};

/// After a change of its members a cluster is judged by their number when all have had a vote for so long.
const SETTLING_TIME: Time = 10 * SECOND;

/// Between two looks at what runs.
pub const MONITOR_EVERY: Time = 3 * SECOND;

/// Between two looks at what is promoted.
pub const PROMOTED_MONITOR_EVERY: Time = 4 * SECOND;

/// The address under a lease. It may be configured on several machines, so it has a checker of its own.
pub const LEASED: &str = "floating";

/// A machine, by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Host(pub usize);

impl std::fmt::Display for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "n{}", self.0 + 1)
    }
}

/// Where a resource stands on one machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Nothing of it is there.
    #[default]
    Stopped,
    /// Its start is under way: it may touch what it needs already.
    Starting,
    /// It works.
    Running,
    /// Its stop is under way: it may touch what it has still.
    Stopping,
}

/// Whether a machine may use the shared disk, where that has a gate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Gate {
    /// Nobody has let it in since it booted.
    #[default]
    New,
    /// It may.
    Open,
    /// It was fenced.
    Shut,
}

/// What kind of thing a resource is in the world.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A process.
    Process,
    /// A file system on the shared disk; a second mount destroys it.
    Mount,
    /// An address; two machines may hold it.
    Address,
    /// A database on the shared disk, reached through the address.
    Database,
}

/// A resource of the world.
#[derive(Debug, Clone)]
pub struct Resource {
    /// Its name.
    pub name: String,
    /// What it is.
    pub kind: Kind,
    /// How many machines it may be active on: 1, or more for a clone.
    pub copies_max: usize,
    /// It is a clone, and be it of one instance.
    pub is_clone: bool,
    /// In how many of these places it may be promoted.
    pub promoted_max: usize,
    /// Its instances are told of each other.
    pub notifies: bool,
}

/// The primitive that a resource is, or is an instance of: what operators call it.
#[must_use]
pub fn configured(resource: &str) -> &str {
    quorate_core::base::ids::base(resource)
}

/// A resource, or only what of it is promoted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part {
    /// Its name.
    pub resource: String,
    /// Its promotion is meant, not its start.
    pub is_promoted: bool,
}

impl Part {
    /// The whole resource.
    #[must_use]
    pub fn of(resource: &str) -> Self {
        Self {
            resource: resource.to_owned(),
            is_promoted: false,
        }
    }
}

impl std::fmt::Display for Part {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.is_promoted {
            true => write!(f, "the promotion of {}", self.resource),
            false => f.write_str(&self.resource),
        }
    }
}

/// What the log has each machine answer for.
pub type Holdings = BTreeSet<(Host, Part)>;

/// What a resource demands of another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Demand {
    /// It runs only while the other one does, wherever that is.
    After,
    /// It runs only while the other one does on the same machine.
    AfterThere,
    /// It runs where the other one does, in no order.
    Together,
}

impl Demand {
    /// One begins before the other one.
    #[must_use]
    pub fn is_ordered(self) -> bool {
        self != Self::Together
    }

    /// Both run on the same machine.
    #[must_use]
    pub fn is_together(self) -> bool {
        self != Self::After
    }
}

/// What the configuration demands of two resources.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constraint {
    /// What is needed.
    pub first: Part,
    /// What needs it.
    pub then: Part,
    /// In which way.
    pub demand: Demand,
}

/// A machine as it is.
#[derive(Debug, Clone, Default)]
pub struct Machine {
    /// It has power.
    pub powered: bool,
    /// Its operating system is up.
    pub booted: bool,
    /// It is frozen: its memory is there, nothing moves.
    pub paused: bool,
    /// So shortly that nobody may take it for lost.
    pub hiccup: bool,
    /// Its daemon runs.
    pub daemon: bool,
    /// When that began last.
    pub began: Time,
    /// When that ended last.
    pub ended: Time,
    /// Its disk takes long for each write.
    pub slow_disk: bool,
    /// When its daemon last had to wait for its turn.
    pub loaded: Option<Time>,
    /// It takes no resources.
    pub is_witness: bool,
    /// It never votes.
    pub is_remote: bool,
    /// It was admitted, and no leader has shown it as a voter since.
    pub awaits_vote: bool,
    /// Its daemon has told others that it was removed: it votes no more.
    pub has_left: bool,
    /// When it sent the youngest of its questions that somebody answered who leads or follows it: a lease of its counts from there.
    pub supported: Time,
    /// When it sent the youngest of its questions that each of the others has answered so.
    pub supported_by: BTreeMap<Host, Time>,
    /// For how long it has been answered so by each of the others since that one began, without the silences between.
    pub in_touch: BTreeMap<Host, Time>,
    /// The last moment at which a fault touched it, or cut it off.
    pub disturbed: Time,
    /// The last moment at which it could not talk to each of the others.
    pub apart: BTreeMap<Host, Time>,
    /// Resources, where they are not stopped.
    pub stages: BTreeMap<String, Stage>,
    /// Resources that are promoted here, from the beginning of the promotion to the end of the demotion.
    pub promoted: BTreeSet<String>,
    /// The revision of the parameters that each resource was started with, or has taken since.
    pub revisions: BTreeMap<String, String>,
    /// When its kernel stops answering for [`LEASED`], if it guards that.
    pub guarded_from: Option<Time>,
    /// Whether it may use the shared disk.
    pub gate: Gate,
    /// Where its database writes the next row, as it has known since its start.
    pub next_row: usize,
    /// An operator has asked for it to be in maintenance, and has not heard that it is out of it.
    pub rests: bool,
    /// A fence device lied fully about it: what the cluster does about it is not the cluster's fault.
    pub belied: bool,
    /// An operator gave it up, and it still has its disk: it follows the log of its own lineage.
    pub is_of_former_lineage: bool,
}

/// What an operator wants until he takes it back.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wish {
    /// Nothing is started, stopped or fenced.
    Rest,
    /// This machine stays off.
    Off(Host),
    /// It takes no resources.
    Standby(Host),
    /// This resource does not run there.
    Ban(String, Host),
    /// This resource does not run at all; a fence device is not asked.
    Stopped(String),
}

/// Everything that is.
#[derive(Debug, Clone, Default)]
pub struct Truth {
    /// The moment.
    pub now: Time,
    /// The machines.
    pub machines: Vec<Machine>,
    /// The resources.
    pub resources: BTreeMap<String, Resource>,
    /// What is demanded of them, by the configuration that is in force most of the time.
    pub constraints: Vec<Constraint>,
    /// The greatest index of an entry that any disk has had.
    pub last_entry: u64,
    /// The last fault has healed.
    pub quiet: bool,
    /// Nodes have fence devices: then they may wait for a second election before they stop what they run.
    pub has_devices: bool,
    /// [`LEASED`] is configured.
    pub has_lease: bool,
    /// The operator has switched fencing off.
    pub is_unfenced: bool,
    /// The shared disk has a gate: who has booted must be let in before it is used.
    pub has_gate: bool,
    /// Something has happened that is worse than slow.
    pub has_cause: bool,
    /// When an operator last asked for a ticket: what needs it finds its place only then.
    pub ticket_asked: Time,
    /// Since when each machine has a vote, as whoever leads has told; `None` while members come and go.
    pub all_vote_since: Option<Time>,
    /// An operator has something in maintenance for a while: nothing of it is monitored then.
    pub may_rest: bool,
    /// When he last had one ended.
    pub rested_until: Time,
    /// A fencing that is decided may have to wait: for a delay, or for a device that he has stopped.
    pub devices_may_wait: bool,
    /// The longest detection time that is ever in force, where that is not the usual one.
    pub detection_max: Time,
    /// What operators wish, and since when they know that it is so.
    pub wishes: BTreeMap<Wish, Time>,
    /// What is on the shared disk: the rows, in the order in which they were written.
    pub rows: Vec<u64>,
    /// A machine wrote to it of which a device had said that it was off: what is lost by that is no fault of the cluster, until a
    /// database begins without such a machine.
    pub is_spoilt: bool,
    /// A machine whose clocks had stood still takes a lease for valid that has ended, and whoever it answers does, too: until then.
    pub astray_until: Time,
}

impl Truth {
    /// A machine's database begins: it reads what is on the disk. Once no machine is left that should be off, what is there counts anew.
    pub fn opens(&mut self, host: Host) {
        self.is_spoilt &= self.machines.iter().any(|machine| machine.belied);
        self.machines[host.0].next_row = self.rows.len();
    }

    /// It writes a row where it believes that its rows end: over those of another one that does the same.
    pub fn writes(&mut self, host: Host, row: u64) {
        let machine = &mut self.machines[host.0];
        self.is_spoilt |= machine.belied;
        let place = machine.next_row;
        machine.next_row += 1;
        self.rows.truncate(place);
        self.rows.push(row);
    }

    /// A resource's stage on a machine.
    #[must_use]
    pub fn stage(&self, host: Host, resource: &str) -> Stage {
        self.machines[host.0]
            .stages
            .get(resource)
            .copied()
            .unwrap_or_default()
    }

    /// All machines vote, and have for a while: a quorum is more than half of them, and nobody goes on alone among more than two.
    #[must_use]
    pub fn keeps_members(&self) -> bool {
        let is_long_ago = |since| since == 0 || self.now.saturating_sub(since) > SETTLING_TIME;
        self.all_vote_since.is_some_and(is_long_ago)
    }

    /// Where anything of it is active.
    #[must_use]
    pub fn active(&self, resource: &str) -> Vec<Host> {
        self.hosts()
            .filter(|host| self.stage(*host, resource) != Stage::Stopped)
            .collect()
    }

    /// The machines that answer for [`LEASED`].
    #[must_use]
    pub fn answering(&self) -> Vec<Host> {
        let mut hosts = self.active(LEASED);
        hosts.retain(|host| {
            self.machines[host.0]
                .guarded_from
                .is_none_or(|from| self.now < from)
        });
        hosts
    }

    /// Where it works.
    #[must_use]
    pub fn running(&self, resource: &str) -> Vec<Host> {
        self.hosts()
            .filter(|host| self.stage(*host, resource) == Stage::Running)
            .collect()
    }

    /// What works with other parameters than those of this revision, one sentence each.
    #[must_use]
    pub fn outdated(&self, revision: &str) -> Vec<String> {
        let mut found = Vec::new();
        for host in self.hosts() {
            let known = self.machines[host.0].revisions.iter();
            for (resource, used) in known.filter(|(_, used)| *used != revision) {
                if self.stage(host, resource) == Stage::Running {
                    found.push(format!(
                        "{resource} runs on {host} with revision={used}, not with revision={revision}"
                    ));
                }
            }
        }
        found
    }

    /// Where it is promoted.
    #[must_use]
    pub fn promoted(&self, resource: &str) -> Vec<Host> {
        self.hosts()
            .filter(|host| self.machines[host.0].promoted.contains(resource))
            .collect()
    }

    /// Whether so much of a resource works on a machine.
    #[must_use]
    pub fn has(&self, host: Host, part: &Part) -> bool {
        let is_running = self.stage(host, &part.resource) == Stage::Running;
        let promoted = &self.machines[host.0].promoted;
        is_running && (!part.is_promoted || promoted.contains(&part.resource))
    }

    /// Whether a resource's instances are told of each other.
    #[must_use]
    pub fn notifies(&self, resource: &str) -> bool {
        self.resources
            .get(resource)
            .is_some_and(|known| known.notifies)
    }

    /// All machines.
    pub fn hosts(&self) -> impl Iterator<Item = Host> + use<> {
        (0..self.machines.len()).map(Host)
    }
}

/// Why a machine lost its power.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PowerCause {
    /// A fault of the world.
    Outage,
    /// Its BMC was told to.
    Fenced,
    /// Its watchdog was not fed.
    Watchdog,
}

/// Something that happened in the world. Checkers see each, right after it happened.
#[derive(Debug, Clone, PartialEq)]
pub enum Fact {
    /// A machine lost its power: nothing runs on it any more.
    PowerOff {
        /// Which.
        host: Host,
        /// Why.
        cause: PowerCause,
    },
    /// A machine's kernel has a new guard.
    Guarded,
    /// A machine has booted.
    Booted {
        /// Which.
        host: Host,
        /// The boot's number.
        boot: Boot,
    },
    /// A daemon started.
    DaemonUp {
        /// Where.
        host: Host,
        /// Its session.
        session: Session,
    },
    /// A daemon ended; what it had started goes on.
    DaemonDown {
        /// Where.
        host: Host,
        /// Why it exited, if it did so by itself.
        halt: Option<HaltCode>,
    },
    /// An agent's run began.
    RunBegins {
        /// Where.
        host: Host,
        /// For which resource.
        resource: String,
        /// `start`, `stop`, `monitor` ...
        action: String,
        /// The run's name across restarts; empty for what may be repeated.
        name: String,
        /// It recurs.
        recurring: bool,
    },
    /// An agent's run ended.
    RunEnds {
        /// Where.
        host: Host,
        /// For which resource.
        resource: String,
        /// What was run.
        action: String,
        /// What it said.
        outcome: Outcome,
        /// It recurs.
        recurring: bool,
    },
    /// An instance was told what others have done.
    Told {
        /// Where it runs.
        host: Host,
        /// Of which resource.
        resource: String,
        /// `start`, `stop`, `promote` or `demote`.
        operation: String,
        /// Who did it.
        about: Vec<Host>,
    },
    /// A process died by itself.
    ResourceDied {
        /// Where.
        host: Host,
        /// Which.
        resource: String,
    },
    /// A node asks a BMC for something.
    FenceAsked {
        /// The node that runs the device's agent.
        by: Host,
        /// The machine.
        target: Host,
        /// By which device.
        device: String,
        /// `off`, `on`, `reboot`, `power-status`, `monitor`, `status`.
        action: String,
    },
    /// It was told what became of that.
    FenceAnswered {
        /// The node that ran the device's agent.
        by: Host,
        /// Of which device.
        device: String,
    },
    /// A fence device switches a machine off, or one of its outlets.
    DeviceActs {
        /// The machine.
        target: Host,
        /// When it was asked for that.
        asked_at: Time,
    },
    /// A watchdog is about to reset a machine.
    WatchdogBites {
        /// Which.
        host: Host,
    },
    /// An operator asked for a machine to be fenced.
    OperatorFences {
        /// The machine.
        target: Host,
    },
    /// A node was heard to lead: it sent entries or heartbeats.
    Leads {
        /// Which.
        host: Host,
        /// The lineage.
        lineage: u64,
        /// The term.
        term: u64,
    },
    /// A node showed its replicated state.
    StateShown {
        /// Which.
        host: Host,
        /// After which entry.
        index: u64,
        /// Digest of the state.
        digest: u64,
    },
    /// A node showed who may be running what.
    HoldingsShown {
        /// After which entry.
        index: u64,
        /// All of it.
        holdings: Holdings,
    },
    /// A leader showed the history of fencings.
    HistoryShown {
        /// After which entry.
        index: u64,
        /// Newest last.
        records: Vec<FenceRecord>,
    },
    /// A node's disk says that an entry is committed.
    Committed {
        /// Which node.
        host: Host,
        /// Its place.
        index: u64,
        /// Digest of what it says.
        digest: u64,
    },
    /// A client was told that a change is in the log.
    Acknowledged {
        /// The place.
        index: u64,
        /// The name of the attribute that was set.
        name: String,
        /// Its value.
        value: u64,
    },
    /// A node showed the value of an attribute that clients count up.
    ValueShown {
        /// Which node.
        host: Host,
        /// Applied up to here.
        index: u64,
        /// The attribute.
        name: String,
        /// Its value.
        value: u64,
    },
    /// The database acknowledged a row to a client.
    RowWritten {
        /// The machine whose database took it.
        host: Host,
        /// The row.
        row: u64,
    },
    /// An operator had a survivor go on alone: what only the lost machines had is lost.
    Recovered,
    /// All faults have healed.
    QuietBegins,
    /// The run is over.
    End,
}
