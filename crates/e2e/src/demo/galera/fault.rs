//! What goes wrong in the Galera demo.

use quorate_lab::{Host, LabError, Link};

use crate::demo::cluster::Cluster;

/// What goes wrong. "Active" is the host that has the clients' address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum GaleraFault {
    /// The database of the active host is killed.
    ServerKilled,
    /// The database of the other host is killed.
    OtherServerKilled,
    /// The load balancer is killed.
    ProxyKilled,
    /// The active host loses its power.
    HostKilled,
    /// The other host loses its power.
    OtherHostKilled,
    /// Both hosts lose their power at once and come back.
    BothKilled,
    /// All cables of the active host are pulled.
    NetworkCut,
    /// The tiebreaker loses its power.
    TiebreakerLost,
    /// An operator empties the active host.
    Standby,
    /// An operator stops everything and starts it again.
    StopStart,
    /// The leader's daemon is killed.
    LeaderKilled,
    /// A database has lost its files: everything is transferred.
    FilesLost,
    /// An operator moves the writer.
    Switchover,
    /// The database of the active host hangs.
    ServerFrozen,
    /// The active host hangs.
    HostFrozen,
    /// Both databases are killed.
    BothServersKilled,
    /// All hosts lose their power and come back.
    AllKilled,
    /// The arbitrator is killed.
    ArbitratorKilled,
    /// The galera agent's supervisor is killed, and its server is not.
    SupervisorKilled,
    /// Galera is partitioned, and the cluster is not.
    GaleraSplit,
    /// The only database with data is killed while it sends them.
    DonorLost,
}

impl GaleraFault {
    /// All of them, in the demo's order.
    pub const ALL: [Self; 12] = [
        Self::ServerKilled,
        Self::OtherServerKilled,
        Self::ProxyKilled,
        Self::HostKilled,
        Self::OtherHostKilled,
        Self::BothKilled,
        Self::NetworkCut,
        Self::TiebreakerLost,
        Self::Standby,
        Self::StopStart,
        Self::LeaderKilled,
        Self::FilesLost,
    ];

    /// Further faults for Quorate's own agents.
    pub const NATIVE: [Self; 9] = [
        Self::Switchover,
        Self::ServerFrozen,
        Self::HostFrozen,
        Self::BothServersKilled,
        Self::AllKilled,
        Self::ArbitratorKilled,
        Self::SupervisorKilled,
        Self::GaleraSplit,
        Self::DonorLost,
    ];

    /// Its name on the command line and in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ServerKilled => "server-killed",
            Self::OtherServerKilled => "other-server-killed",
            Self::ProxyKilled => "proxy-killed",
            Self::HostKilled => "host-killed",
            Self::OtherHostKilled => "other-host-killed",
            Self::BothKilled => "both-killed",
            Self::NetworkCut => "network-cut",
            Self::TiebreakerLost => "tiebreaker-lost",
            Self::Standby => "standby",
            Self::StopStart => "stop-start",
            Self::LeaderKilled => "leader-killed",
            Self::FilesLost => "files-lost",
            Self::Switchover => "switchover",
            Self::ServerFrozen => "server-frozen",
            Self::HostFrozen => "host-frozen",
            Self::BothServersKilled => "both-servers-killed",
            Self::AllKilled => "all-killed",
            Self::ArbitratorKilled => "arbitrator-killed",
            Self::SupervisorKilled => "supervisor-killed",
            Self::GaleraSplit => "galera-split",
            Self::DonorLost => "donor-lost",
        }
    }

    /// The fault of that name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .chain(Self::NATIVE)
            .find(|fault| fault.name() == name)
    }

    /// What happens, for people.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::ServerKilled => "kill -9 of mariadbd on the host with the virtual IP",
            Self::OtherServerKilled => "kill -9 of mariadbd on the other host",
            Self::ProxyKilled => "kill -9 of haproxy",
            Self::HostKilled => "power loss of the host with the virtual IP",
            Self::OtherHostKilled => "power loss of the other host",
            Self::BothKilled => "power loss of both hosts at once",
            Self::NetworkCut => "loss of all links of the host with the virtual IP",
            Self::TiebreakerLost => "power loss of the tiebreaker",
            Self::Standby => "standby of the host with the virtual IP",
            Self::StopStart => "clean stop and start of all resources",
            Self::LeaderKilled => "kill -9 of the leader's daemon",
            Self::FilesLost => "loss of one database's files (full state transfer)",
            Self::Switchover => "planned switchover of the writer",
            Self::ServerFrozen => "SIGSTOP of mariadbd on the host with the virtual IP",
            Self::HostFrozen => "freeze of the host with the virtual IP",
            Self::BothServersKilled => "kill -9 of both mariadbd at once",
            Self::AllKilled => "power loss of all three hosts at once",
            Self::ArbitratorKilled => "kill -9 of garbd",
            Self::SupervisorKilled => {
                "kill -9 of the agent's supervisor on the host with the virtual IP"
            }
            Self::GaleraSplit => "partition of Galera's port on the host with the virtual IP",
            Self::DonorLost => "kill -9 of the donor in a full state transfer",
        }
    }

    /// Whether the address must be on the other host afterwards.
    pub(crate) fn moves(self) -> Option<bool> {
        match self {
            Self::HostKilled | Self::HostFrozen | Self::NetworkCut | Self::Standby => Some(true),
            Self::OtherServerKilled
            | Self::OtherHostKilled
            | Self::TiebreakerLost
            | Self::LeaderKilled
            | Self::ProxyKilled => Some(false),
            _ => None,
        }
    }

    /// Whether the database that was lost must get everything when it joins again, or only what it had missed; none where
    /// either is right.
    pub(crate) fn needs_everything(self) -> Option<bool> {
        match self {
            Self::FilesLost | Self::DonorLost => Some(true),
            Self::ServerKilled
            | Self::OtherServerKilled
            | Self::HostKilled
            | Self::OtherHostKilled
            | Self::ServerFrozen
            | Self::HostFrozen
            | Self::NetworkCut => Some(false),
            _ => None,
        }
    }

    /// How many hosts must be fenced; none where it does not matter.
    pub(crate) fn fences(self) -> Option<usize> {
        match self {
            Self::HostKilled
            | Self::HostFrozen
            | Self::OtherHostKilled
            | Self::NetworkCut
            | Self::TiebreakerLost => Some(1),
            Self::BothKilled | Self::AllKilled => None,
            _ => Some(0),
        }
    }

    /// Does it.
    pub(crate) fn inject(
        self,
        cluster: &dyn Cluster,
        active: &Host,
        other: &Host,
    ) -> Result<(), LabError> {
        match self {
            Self::ServerKilled => kill_database(active),
            Self::OtherServerKilled => kill_database(other),
            Self::ProxyKilled => active.run(["pkill", "-KILL", "-x", "haproxy"]).map(drop),
            Self::HostKilled => active.power_off(),
            Self::OtherHostKilled => other.power_off(),
            Self::BothKilled => std::thread::scope(|scope| {
                let second = scope.spawn(|| other.power_reset());
                active.power_reset()?;
                second
                    .join()
                    .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            }),
            Self::NetworkCut => Link::ALL.into_iter().try_for_each(|link| active.cut(link)),
            Self::TiebreakerLost => cluster.witness().map_or(Ok(()), Host::power_off),
            Self::Standby => cluster.standby(active),
            Self::StopStart => cluster.stop_all(),
            Self::LeaderKilled => {
                let leader = cluster.leader().unwrap_or_else(|| active.name().to_owned());
                let host = cluster
                    .hosts()
                    .iter()
                    .find(|host| host.name() == leader)
                    .unwrap_or(active);
                cluster.kill_daemon(host)
            }
            Self::FilesLost => {
                let script =
                    "pkill -KILL -x 'mysqld_safe|mariadbd-safe'; pkill -KILL -x 'mariadbd|mysqld'";
                other
                    .shell(&format!("{script}; rm -rf /var/lib/mysql/*"))
                    .map(drop)
            }
            Self::Switchover => active.run(["quorate", "galera", "switchover"]).map(drop),
            Self::ServerFrozen => active.run(["pkill", "-STOP", "-x", "mariadbd"]).map(drop),
            Self::HostFrozen => active.freeze(),
            Self::BothServersKilled => {
                let pair = [active, other];
                pair.iter().try_for_each(|host| {
                    host.run(["pkill", "-STOP", "-x", "mariadbd"]).map(drop)
                })?;
                pair.into_iter().try_for_each(kill_database)
            }
            Self::AllKilled => {
                cluster.hosts().iter().try_for_each(Host::power_off)?;
                cluster.hosts().iter().try_for_each(Host::power_on)
            }
            Self::ArbitratorKilled => cluster.witness().map_or(Ok(()), |host| {
                host.run(["pkill", "-KILL", "-x", "garbd"]).map(drop)
            }),
            Self::SupervisorKilled => active
                .run(["pkill", "-KILL", "-f", "ocf-agent galera supervise"])
                .map(drop),
            Self::GaleraSplit => active.shell(GALERA_SPLIT).map(drop),
            Self::DonorLost => {
                Self::FilesLost.inject(cluster, active, other)?;
                active.shell(KILL_DONOR).map(drop)
            }
        }
    }
}

/// Drops Galera's packets for longer than its suspect timeout.
const GALERA_SPLIT: &str = "set -e
    rules() { for side in --sport --dport; do iptables $1 INPUT -i service -p tcp $side 4567 -j DROP; done; }
    rules -I; sleep 9; rules -D";

/// Kills the server as soon as it has started a state transfer.
const KILL_DONOR: &str = "timeout 60 sh -c 'until pgrep -f \"wsrep_sst_.*--role.[d]onor\"; do sleep 0.02; done' && pkill -KILL -x mariadbd";

/// The server; the script that started it may start it again before anybody else does.
fn kill_database(host: &Host) -> Result<(), LabError> {
    host.run(["pkill", "-KILL", "-x", "mariadbd|mysqld"])
        .map(drop)
}
