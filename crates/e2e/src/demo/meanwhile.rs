//! What else happens while a first fault still heals: an operator's word at a bad moment, or another fault.

use std::time::{Duration, Instant};

use quorate_lab::{BmcMode, Host, LabError, Link};

use crate::demo::cluster::{Cluster, Quorate};
use crate::demo::fault::Fault;
use crate::demo::mishap::{Mishap, keep_apart};
use crate::demo::scenario::DATABASE;

/// The database's group.
const GROUP: &str = "fs-ip-mysql-g";
/// How long to wait for a process that can be killed.
const PROCESS_MAX: Duration = Duration::from_secs(20);
/// How long power, a board or a switch is away the second time. It comes back by itself, as after a storm.
const AWAY: Duration = Duration::from_secs(4);

/// What.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Meanwhile {
    /// An operator applies a changed configuration.
    Apply,
    /// An operator moves the database to the other server.
    Move,
    /// An operator empties the server that is left.
    Empty,
    /// An operator has the server in trouble fenced, as the cluster may be doing.
    Fence,
    /// A daemon is killed: the leader's, where one leads.
    DaemonKilled,
    /// The database's process is killed as soon as there is one.
    DatabaseKilled,
    /// The other server loses its power, too. Then power is back everywhere.
    OtherLost,
    /// The witness loses its power for a while.
    WitnessLost,
    /// The other server and the witness do not hear each other for a while.
    Apart,
    /// The other server loses a heartbeat link.
    LinkLost,
    /// The fence device of the server in trouble does not answer for a while.
    BmcSilent,
}

/// The second of two.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Second {
    /// What.
    pub what: Meanwhile,
    /// How long after the first fault.
    pub after: Duration,
}

/// Those that take a while to heal, and leave a majority. The others are over at once, or wait for an operator anyway.
const FIRST: [Fault; 7] = [
    Fault::PowerLoss,
    Fault::ProcessDeath,
    Fault::Standby,
    Fault::Reboot,
    Fault::AllLinksLost,
    Fault::StandbyLoss,
    Fault::FrozenHost,
];

impl Meanwhile {
    /// All of them.
    pub const ALL: [Self; 11] = [
        Self::Apply,
        Self::Move,
        Self::Empty,
        Self::Fence,
        Self::DaemonKilled,
        Self::DatabaseKilled,
        Self::OtherLost,
        Self::WitnessLost,
        Self::Apart,
        Self::LinkLost,
        Self::BmcSilent,
    ];

    /// Its name on the command line and in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Apply => "then-apply",
            Self::Move => "then-move",
            Self::Empty => "then-standby",
            Self::Fence => "then-fence",
            Self::DaemonKilled => "then-daemon-killed",
            Self::DatabaseKilled => "then-database-killed",
            Self::OtherLost => "then-power-loss",
            Self::WitnessLost => "then-witness-lost",
            Self::Apart => "then-apart",
            Self::LinkLost => "then-link-lost",
            Self::BmcSilent => "then-bmc-silent",
        }
    }

    /// What happens, for people.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Apply => "a configuration change is applied",
            Self::Move => "the database is moved",
            Self::Empty => "the other server is put in standby",
            Self::Fence => "the affected server is fenced manually",
            Self::DaemonKilled => "a daemon is killed",
            Self::DatabaseKilled => "mariadbd is killed",
            Self::OtherLost => "the other server also loses power",
            Self::WitnessLost => "the witness loses power temporarily",
            Self::Apart => "the other server and the witness are partitioned temporarily",
            Self::LinkLost => "the other server loses a heartbeat link",
            Self::BmcSilent => "the affected server's BMC is temporarily unresponsive",
        }
    }

    /// Two servers alone cannot have it.
    #[must_use]
    pub fn needs_witness(self) -> bool {
        matches!(self, Self::WitnessLost | Self::Apart)
    }

    /// So long after the first one it comes at the latest: a fencing begins after the detection time, and is over soon.
    #[must_use]
    pub fn latest(self) -> Duration {
        match self {
            Self::BmcSilent => Duration::from_millis(900),
            _ => Duration::from_secs(3),
        }
    }

    /// The faults that a cluster must live through together with this, by itself.
    #[must_use]
    pub fn firsts(self, has_witness: bool) -> Vec<Fault> {
        let is_bearable = |first: &Fault| match self {
            // These may take away the second server for good: the first one must come back without an operator.
            Self::Empty | Self::DatabaseKilled => {
                !matches!(first, Fault::Standby | Fault::AllLinksLost)
            }
            // Who starts alone, of two, waits for the other one.
            Self::OtherLost => {
                has_witness || !matches!(first, Fault::FrozenHost | Fault::AllLinksLost)
            }
            // Of two, who starts anew when the other one is gone already, and not fenced yet, waits for it (R7).
            Self::DaemonKilled => {
                let is_gone = matches!(
                    first,
                    Fault::PowerLoss | Fault::FrozenHost | Fault::StandbyLoss
                );
                has_witness || !is_gone
            }
            Self::BmcSilent => first.is_fenced(),
            _ => true,
        };
        FIRST.into_iter().filter(is_bearable).collect()
    }

    /// Whether exactly one host must be fenced together with that first fault, or none; `None`: whatever the cluster needs.
    pub(crate) fn fences(self, first: Mishap) -> Option<bool> {
        match self {
            Self::Fence => Some(true),
            Self::OtherLost | Self::Apart => None,
            _ => first.fences(),
        }
    }

    /// Does it, whatever is left of the cluster.
    pub(crate) fn act(
        self,
        cluster: &Quorate<'_>,
        first: Mishap,
        active: &Host,
        passive: &Host,
    ) -> Result<(), LabError> {
        let (hit, other) = match first {
            Mishap::Demo(Fault::StandbyLoss) => (passive, active),
            _ => (active, passive),
        };
        match self {
            Self::Apply => cluster.reconfigure(other),
            Self::Move => cluster.tell(&["quorate", "move", GROUP, passive.name()]),
            Self::Empty => cluster.standby(other),
            Self::Fence => cluster.tell(&["quorate", "--yes", "fence", hit.name()]),
            Self::DaemonKilled => {
                let leader = cluster.leader();
                let is_leader = |host: &&Host| Some(host.name()) == leader.as_deref();
                let host = cluster.live().find(is_leader).or(cluster.live().next());
                host.map_or(Ok(()), |host| cluster.kill_daemon(host))
            }
            Self::DatabaseKilled => kill_database(cluster),
            Self::OtherLost => {
                let all_on = || cluster.hosts().iter().try_for_each(Host::power_on);
                for_a_while(|| other.power_off(), all_on)
            }
            Self::WitnessLost => cluster.witness().map_or(Ok(()), |witness| {
                for_a_while(|| witness.power_off(), || witness.power_on())
            }),
            Self::Apart => cluster.witness().map_or(Ok(()), |witness| {
                for_a_while(|| keep_apart(other, witness), || reunite(other, witness))
            }),
            Self::LinkLost => other.cut(Link::Link1),
            Self::BmcSilent => for_a_while(
                || hit.set_bmc_mode(BmcMode::Unreachable),
                || hit.set_bmc_mode(BmcMode::Honest),
            ),
        }
    }

    /// Takes back what an operator would.
    pub(crate) fn undo(self, cluster: &Quorate<'_>, servers: &[&Host]) -> Result<(), LabError> {
        match self {
            Self::Move => cluster.tell(&["quorate", "clear", GROUP]),
            Self::Empty => servers.iter().try_for_each(|host| cluster.online(host)),
            // Killed in the middle of its start it counts as one that cannot start there.
            Self::DatabaseKilled => cluster.tell(&["quorate", "cleanup"]),
            _ => Ok(()),
        }
    }
}

/// Something goes, and is back when its time is over: the fault lasts that long, whatever the cluster makes of it.
fn for_a_while(
    goes: impl FnOnce() -> Result<(), LabError>,
    comes_back: impl FnOnce() -> Result<(), LabError>,
) -> Result<(), LabError> {
    goes()?;
    std::thread::sleep(AWAY);
    comes_back()
}

/// Ends `keep_apart`.
fn reunite(one: &Host, other: &Host) -> Result<(), LabError> {
    [Link::Link1, Link::Link2].into_iter().try_for_each(|link| {
        one.plug(link)?;
        other.plug(link)
    })
}

fn kill_database(cluster: &Quorate<'_>) -> Result<(), LabError> {
    let deadline = Instant::now() + PROCESS_MAX;
    while Instant::now() < deadline {
        for host in cluster.live().filter(|host| host.runs(DATABASE)) {
            // It may have ended by itself, or with its host.
            if host
                .run(["pkill", "-KILL", "-x", "mariadbd|mysqld"])
                .is_ok()
            {
                return Ok(());
            }
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Err(LabError::Client {
        what: format!(
            "found no database process to kill within {} s",
            PROCESS_MAX.as_secs()
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_fault_leaves_somebody_to_serve() {
        for second in Meanwhile::ALL {
            assert!(second.firsts(true).contains(&Fault::PowerLoss));
            assert!(!second.firsts(false).is_empty());
            // Both servers would be away, and nobody brings one back.
            let is_empty_handed = second == Meanwhile::Empty;
            assert!(!is_empty_handed || !second.firsts(true).contains(&Fault::Standby));
        }
    }
}
