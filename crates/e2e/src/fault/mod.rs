//! Every fault: its name, its description, how it is injected and how it is repaired.
//!
//! What must come of a fault depends on the service, so each scenario has a table of the faults that it runs.

mod credentials;
pub(crate) mod data_disk;
mod drift;
mod machine;
mod manager;
mod noticed;
mod second;
pub(crate) mod services;
mod update;

use std::any::Any;
use std::cell::RefCell;
use std::time::Duration;

use quorate_lab::{BmcMode, Host, Lab, LabError, Link, Stalls, Wear};

use self::machine::{at_once, bmc_then, cut, keep_apart, reboot, wear_links};
pub(crate) use self::machine::{cut_heartbeats, protect_sbd_disk};
use self::manager::{ADDRESS_AGENT, trap};
use self::services::{kill, kill_database};
use crate::cluster::Cluster;
use crate::workstation::Workstation;

/// How long a fault that goes on all the time is observed.
pub(crate) const LASTING: Duration = Duration::from_secs(15);

/// What a fault acts on.
pub(crate) struct Scene<'a> {
    pub lab: &'a Lab,
    pub cluster: &'a dyn Cluster,
    /// The host that has the service.
    pub active: &'a Host,
    /// Another server, which the scenario chooses.
    pub other: &'a Host,
    /// The fault, or the first of two.
    pub first: Fault,
    /// Waits until the clients are served.
    pub wait_served: &'a dyn Fn() -> Done,
    /// Where the site file is, if `quorate up` built the cluster.
    pub workstation: Option<&'a Workstation>,
    /// What keeps the fault in force. It is dropped with the repair, and also when the run fails.
    pub held: &'a RefCell<Vec<Box<dyn Any>>>,
}

impl Scene<'_> {
    fn hold(&self, guard: impl Any) {
        self.held.borrow_mut().push(Box::new(guard));
    }

    fn host(&self, index: usize) -> &Host {
        &self.lab.hosts()[index]
    }

    fn all(&self) -> Vec<&Host> {
        self.lab.hosts().iter().collect()
    }

    fn witness(&self, act: impl FnOnce(&Host) -> Done) -> Done {
        self.cluster.witness().map_or(Ok(()), act)
    }

    /// A broken disk or clock shows only when the daemon has something to store.
    fn reconfigure(&self) -> Done {
        self.cluster.reconfigure(self.active)
    }
}

type Done = Result<(), LabError>;
type Action = fn(&Scene<'_>) -> Done;

/// A row is `Variant "name" "description": injection;` or `...: injection, repair action;`.
macro_rules! faults {
    ($($variant:ident $name:literal $title:literal: $inject:expr $(, repair $repair:expr)?;)*) => {
        /// What goes wrong. Two faults may have the same name if no scenario runs both.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Fault {
            $(#[doc = $title] $variant,)*
        }

        impl Fault {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its name on the command line and in JSON.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// What happens, for people.
            #[must_use]
            pub fn title(self) -> &'static str {
                match self {
                    $(Self::$variant => $title,)*
                }
            }

            pub(crate) fn inject(self, scene: &Scene<'_>) -> Done {
                let inject: Action = match self {
                    $(Self::$variant => $inject,)*
                };
                inject(scene)
            }

            /// Repairs what [`Lab::heal`] does not.
            pub(crate) fn repair(self, scene: &Scene<'_>) -> Done {
                let repair: Action = match self {
                    $($(Self::$variant => $repair,)?)*
                    _ => return Ok(()),
                };
                repair(scene)
            }
        }
    };
}

faults! {
    // Those of the first demo, which `quorate drill` also has.
    PowerLoss "power-loss" "crash of the active server":
        |on| on.active.power_off();
    ProcessDeath "process-death" "kill -9 of mariadbd":
        |on| kill_database(on.active);
    Standby "standby" "standby of the active server":
        manager::standby, repair manager::online;
    Reboot "reboot" "clean reboot of the active server":
        |on| on.active.run(["systemctl", "reboot", "--no-block"]).map(drop);
    OneLinkLost "one-link-lost" "loss of one heartbeat link":
        |on| on.active.cut(Link::Link1);
    AllLinksLost "all-links-lost" "loss of all heartbeat links of the active server":
        |on| cut_heartbeats(on.active);
    StandbyLoss "standby-loss" "crash of the standby":
        |on| on.other.power_off();
    BothReset "both-reset" "reset of both servers at once":
        |on| at_once(&[on.active, on.other], Host::power_reset);
    LeaderKilled "leader-killed" "kill -9 of the leader's daemon":
        manager::kill_leader;
    FrozenHost "frozen-host" "freeze of the active host":
        |on| on.active.freeze();

    // Fence devices, links, disks, agents and members.
    BmcSilent "bmc-silent" "power loss of the active server with an unresponsive BMC":
        |on| bmc_then(on.active, BmcMode::Unreachable, Host::power_off);
    BmcLies "bmc-lies" "freeze of the active host with a BMC that falsely reports success":
        |on| bmc_then(on.active, BmcMode::Stuck, Host::freeze);
    BmcLiesFully "bmc-lies-fully" "freeze of the standby with a BMC that falsely reports power off":
        |on| noticed::outlive_fencing(on.active, on.other);
    BmcSlow "bmc-slow" "crash of the active server with a slow BMC":
        |on| bmc_then(on.active, BmcMode::Slow, Host::power_off);
    BmcRefuses "bmc-refuses" "crash of the active server with a BMC that rejects commands":
        |on| bmc_then(on.active, BmcMode::Broken, Host::power_off);
    BmcLate "bmc-late" "freeze of the active host with a BMC that reports failure but acts later":
        |on| bmc_then(on.active, BmcMode::Late, Host::freeze);
    BmcOutOfReach "bmc-out-of-reach" "crash of the active server with its BMC unreachable from the other server":
        |on| machine::blackhole_bmc(on, "add").and_then(|()| on.active.power_off()), repair |on| machine::blackhole_bmc(on, "del");
    ShortFreeze "short-freeze" "brief freeze of the active host":
        machine::freeze_briefly;
    DeafHost "deaf-host" "loss of inbound cluster traffic on the active server":
        |on| wear_links(on.active, Wear::default(), Wear::DEAD);
    MuteHost "mute-host" "loss of outbound cluster traffic on the active server":
        |on| wear_links(on.active, Wear::DEAD, Wear::default());
    BadLinks "bad-links" "degraded heartbeat links":
        |on| wear_links(on.active, machine::WORN, machine::WORN);
    SlowDisk "slow-disk" "slow system disk on the active server":
        |on| on.active.slow_disk(Stalls::SHORT).and_then(|()| on.reconfigure());
    StallingDisk "stalling-disk" "multi-second stalls of the system disk on the active server":
        |on| on.active.slow_disk(Stalls::LONG).and_then(|()| on.reconfigure());
    HungDisk "hung-disk" "hung system disk on the active server":
        |on| noticed::hang_disk(on.cluster, on.active, on.other);
    FullDisk "full-disk" "full system disk on the active server":
        |on| on.active.fill_disk().and_then(|()| on.reconfigure());
    BrokenDisk "broken-disk" "failed system disk on the active server":
        |on| on.active.break_disk().and_then(|()| on.reconfigure());
    BusyHost "busy-host" "CPU overload on the active server":
        machine::overload;
    CrashLoop "crash-loop" "daemon crash loop on the active server":
        manager::crash_loop;
    HangingAgents "hanging-agents" "all agents on the active server hang temporarily":
        manager::hang_agents;
    HangingMonitor "hanging-monitor" "the virtual IP monitor hangs":
        |on| trap(on.active, ADDRESS_AGENT, "monitor", "sleep 600");
    LyingMonitor "lying-monitor" "the virtual IP monitor falsely reports a failure":
        |on| trap(on.active, ADDRESS_AGENT, "monitor", "exit 7");
    LyingStart "lying-start" "the database crashes, and its next start falsely reports success":
        |on| manager::break_start(on, "exit 0");
    FailedStart "failed-start" "the database crashes and fails to restart on that server":
        |on| manager::break_start(on, "exit 1"), repair |on| on.cluster.forget_failures();
    FailedStop "failed-stop" "standby of the active server, and the virtual IP fails to stop":
        |on| manager::break_stop(on, "exit 1"), repair manager::online;
    HangingStop "hanging-stop" "standby of the active server, and the stop of the virtual IP hangs":
        |on| manager::break_stop(on, "sleep 600"), repair manager::online;
    WitnessLost "witness-lost" "crash of the witness":
        |on| on.witness(Host::power_off);
    WitnessReplaced "witness-replaced" "the witness is removed and joins again":
        |on| on.witness(|witness| on.cluster.replace(witness));
    StandbyReplaced "standby-replaced" "the standby is removed and joins again":
        |on| on.cluster.replace(on.other);
    OldDisk "old-disk" "the witness is restored from an outdated disk":
        manager::restore_old_disk;
    ForeignDisk "foreign-disk" "the standby restarts with a copy of the active server's state":
        |on| noticed::foreign_disk(on.cluster, on.active, on.other);
    Upgrade "upgrade" "rolling upgrade":
        |on| on.cluster.upgrade();
    ServersApart "servers-apart" "partition between the servers while the witness reaches both":
        |on| keep_apart(on.active, on.other);
    WrongClock "wrong-clock" "daemon clock one hour ahead on the active server":
        manager::set_clock_ahead, repair manager::set_clock_right;
    DriftingClock "drifting-clock" "daemon clocks drift apart by 2%":
        |on| drift::begin(on.cluster, on.active).and_then(|()| on.reconfigure()), repair |on| drift::end(on.cluster);
    Blackout "blackout" "power loss of all hosts at once":
        machine::blackout;
    Disaster "disaster" "permanent loss of the witness and the standby, then `quorate recover`":
        |on| on.cluster.go_on_alone(on.active);

    // Galera. The active host is the one with the virtual IP.
    ServerKilled "server-killed" "kill -9 of mariadbd on the host with the virtual IP":
        |on| kill_database(on.active);
    OtherServerKilled "other-server-killed" "kill -9 of mariadbd on the other host":
        |on| kill_database(on.other);
    ProxyKilled "proxy-killed" "kill -9 of haproxy":
        |on| kill(on.active, "haproxy");
    HostKilled "host-killed" "crash of the host with the virtual IP":
        |on| on.active.power_off();
    PowerCord "power-cord" "power loss of the active host and its BMC":
        |on| on.active.pull_cord(), repair |on| on.active.plug_cord();
    OtherHostKilled "other-host-killed" "crash of the other host":
        |on| on.other.power_off();
    BothKilled "both-killed" "crash of both hosts at once":
        |on| at_once(&[on.active, on.other], Host::power_reset);
    NetworkCut "network-cut" "loss of all links of the host with the virtual IP":
        |on| cut(on.active, &Link::ALL);
    TiebreakerLost "tiebreaker-lost" "crash of the tiebreaker":
        |on| on.witness(Host::power_off);
    ControllerStandby "standby" "standby of the host with the virtual IP":
        manager::standby, repair manager::online;
    StopStart "stop-start" "clean stop and start of all resources":
        services::stop_and_start;
    FilesLost "files-lost" "loss of one database's files (full state transfer)":
        services::lose_files;
    Switchover "switchover" "planned switchover of the writer":
        |on| services::switch_over(on.active);
    ServerFrozen "server-frozen" "SIGSTOP of mariadbd on the host with the virtual IP":
        |on| services::freeze_database(on.active);
    HostFrozen "host-frozen" "freeze of the host with the virtual IP":
        |on| on.active.freeze();
    BothServersKilled "both-servers-killed" "kill -9 of both mariadbd at once":
        services::kill_both_databases;
    AllKilled "all-killed" "power loss of all three hosts at once":
        |on| machine::all_off(on).and_then(|()| on.lab.hosts().iter().try_for_each(Host::power_on));
    ArbitratorKilled "arbitrator-killed" "kill -9 of garbd":
        |on| on.witness(|witness| kill(witness, "garbd"));
    SupervisorKilled "supervisor-killed" "kill -9 of the agent's supervisor on the host with the virtual IP":
        services::kill_supervisor;
    GaleraSplit "galera-split" "partition of Galera's port on the host with the virtual IP":
        services::split_galera;
    DonorLost "donor-lost" "kill -9 of the donor in a full state transfer":
        services::kill_donor;

    // RabbitMQ. The active host is the one with the promoted broker.
    PromotedBrokerKilled "promoted-broker-killed" "kill -9 of the promoted broker":
        |on| kill(on.active, "beam.smp");
    OtherBrokerKilled "other-broker-killed" "kill -9 of another broker":
        |on| kill(on.other, "beam.smp");
    PromotedHostLost "promoted-host-lost" "crash of the promoted broker's host":
        |on| on.active.power_off();
    OtherHostLost "other-host-lost" "crash of another broker's host":
        |on| on.other.power_off();
    PromotedHostCutOff "promoted-host-cut-off" "loss of all links of the promoted broker's host":
        |on| cut(on.active, &Link::ALL);
    NetworkBetween "network-between" "80 s broker network outage on the promoted broker's host":
        |on| on.active.cut(Link::Service);
    AllReset "all-reset" "reset of all hosts at once":
        |on| at_once(&on.all(), Host::power_reset);

    // OpenStack. The active host is the one with the virtual IP; the other one is the database's writer.
    C1PowerLoss "c1-power-loss" "The first controller loses power":
        |on| on.host(0).pull_cord(), repair |on| on.host(0).plug_cord();
    C2PowerLoss "c2-power-loss" "The second controller loses power":
        |on| on.host(1).pull_cord(), repair |on| on.host(1).plug_cord();
    T1PowerLoss "t1-power-loss" "The tiebreaker loses power":
        |on| on.host(2).pull_cord(), repair |on| on.host(2).plug_cord();
    DatabaseKilled "database-killed" "The active database server is killed":
        services::kill_busiest_database;
    BrokerKilled "broker-killed" "A broker is killed":
        |on| kill(on.host(0), "beam.smp");
    Partition "partition" "The host with the address loses all networks":
        |on| cut(on.active, &Link::ALL);
    BrokersSplit "brokers-split" "One broker is cut off from the others":
        |on| services::split_brokers(on.host(0));
    BrokerStuck "broker-stuck" "A broker pauses and does not resume":
        |on| services::pause_broker(on.host(0));
    ReloadSwitchover "reload-switchover" "HAProxy is reloaded, and the writer moves":
        services::reload_then_switch_over;
    DataDiskFull "disk-full" "The writer's data disk is full":
        |on| data_disk::Trouble::fill(on.other).map(|trouble| on.hold(trouble));
    DataDiskHung "disk-hung" "The writer's data disk hangs":
        |on| data_disk::Trouble::hang(on.other).map(|trouble| on.hold(trouble));
    CertificatesRenewed "renewal" "Every certificate is renewed":
        credentials::renew;
    AuthorityRotated "ca-rotation" "The CA and the token keys are replaced":
        credentials::rotate;
    PackagesUpdated "update" "The packages are updated on all hosts":
        update::rebuild_and_install;
    PlannedReboot "reboot" "`quorate reboot` of the host with the address":
        manager::reboot_by_command;
    ControllerReboot "clean-reboot" "`systemctl reboot` of the host with the address":
        |on| machine::reboot(on.active);
    SiteReset "all-reset" "All hosts lose power at once":
        |on| machine::all_off(on).and_then(|()| on.lab.boot());

    // Shared disks and DRBD.
    BothRebooted "both-rebooted" "reboot of both servers at once":
        |on| at_once(&[on.active, on.other], reboot);
    ServerRebooted "reboot" "reboot of the active server":
        |on| reboot(on.active);
    ResetByPeer "reset-by-peer" "reset of the active server by its peer":
        machine::reset_by_peer;
    ResetInReturn "reset-in-return" "reset of that peer in return":
        machine::reset_by_peer;
    HeartbeatsLost "all-links-lost" "loss of both heartbeat links":
        |on| cut_heartbeats(on.active);
    ServiceCable "service-cable" "loss of the active server's link to its clients":
        |on| on.active.cut(Link::Service);
    OnePathLost "one-path-lost" "loss of one storage path during I/O":
        |on| on.active.cut(Link::Path1);
    AllPathsLost "all-paths-lost" "loss of both storage paths":
        |on| cut(on.active, &Link::PATHS);
    VolumeGrown "volume-grown" "online growth of the volume":
        services::grow_volume;
    ReservationsAfterBmc "reservations-after-bmc" "fencing by reservations after a dead BMC":
        |on| bmc_then(on.active, BmcMode::Unreachable, cut_heartbeats);
    Reservations "reservations" "fencing by reservations alone":
        |on| cut_heartbeats(on.active);
    Sbd "sbd" "fencing by SBD alone":
        |on| cut_heartbeats(on.active);
    SbdWriteFails "sbd-write-fails" "fencing by SBD while its disk takes no writes":
        |on| machine::protect_sbd_disk(on.other, "--setro").and_then(|()| cut_heartbeats(on.active));
    SbdAfterBmc "sbd-after-bmc" "fencing by SBD after a dead BMC":
        |on| bmc_then(on.active, BmcMode::Unreachable, cut_heartbeats);
    SbdPairSplit "sbd-pair-split" "two servers with SBD lose each other":
        |on| cut_heartbeats(on.active);
    SbdPairPowerLoss "sbd-pair-power-loss" "one of two servers with SBD loses power, and stays off":
        |on| on.active.pull_cord(), repair |on| on.active.plug_cord();
    SbdPairIsolated "sbd-pair-isolated" "one of two servers with SBD loses its peer and the disks":
        |on| cut(on.active, &Link::PATHS).and_then(|()| cut_heartbeats(on.active));
    AdoptedPairPowerLoss "adopted-pair-power-loss" "a Pacemaker pair with SBD is adopted, and one server loses power":
        |on| on.active.pull_cord(), repair |on| on.active.plug_cord();
    FrozenDaemon "frozen-daemon" "frozen daemon, with only a watchdog":
        manager::freeze_daemon;
    OlderAgents "older-agents" "crash with the older LVM and mysql agents":
        |on| on.active.power_off();
    DrbdPowerLoss "drbd-power-loss" "crash of DRBD's primary":
        |on| on.active.power_off();
    DrbdStaleReplica "drbd-stale-replica" "crash of DRBD's primary, with a stale replica":
        services::lose_the_only_current_replica;

    // What happens while the cluster recovers from a first fault.
    ThenApply "then-apply" "a configuration change is applied":
        |on| on.cluster.reconfigure(on.spared());
    ThenMove "then-move" "the database is moved":
        second::move_database, repair second::clear_move;
    ThenStandby "then-standby" "the other server is put in standby":
        |on| on.cluster.standby(on.spared()), repair second::all_online;
    ThenFence "then-fence" "the affected server is fenced manually":
        |on| on.cluster.tell(&["quorate", "--yes", "fence", on.hit().name()]);
    ThenDaemonKilled "then-daemon-killed" "a daemon is killed":
        second::kill_daemon;
    // A kill in the middle of a start counts as a failed start.
    ThenDatabaseKilled "then-database-killed" "mariadbd is killed":
        second::kill_next_database, repair |on| on.cluster.forget_failures();
    ThenPowerLoss "then-power-loss" "the other server also crashes":
        second::lose_other_server;
    ThenWitnessLost "then-witness-lost" "the witness crashes temporarily":
        second::lose_witness;
    ThenApart "then-apart" "the other server and the witness are partitioned temporarily":
        second::partition;
    ThenLinkLost "then-link-lost" "the other server loses a heartbeat link":
        |on| on.spared().cut(Link::Link1);
    ThenBmcSilent "then-bmc-silent" "the affected server's BMC is temporarily unresponsive":
        second::silence_bmc;
}

impl Fault {
    /// Whether it is injected only while the cluster recovers from another one.
    #[must_use]
    pub fn is_second(self) -> bool {
        self.name().starts_with("then-")
    }

    /// The names of the faults that `is_wanted` accepts, each once.
    pub(crate) fn names(is_wanted: fn(Self) -> bool) -> Vec<&'static str> {
        let mut names = Vec::new();
        for &fault in Self::ALL {
            if is_wanted(fault) && !names.contains(&fault.name()) {
                names.push(fault.name());
            }
        }
        names
    }
}

/// Those of `all` that were asked for by name, in the order of `all`; all of them if none was.
///
/// Another scenario's fault is an error: it would not be run, and that looks like a success.
pub(crate) fn chosen(wanted: &[String], all: &[Fault]) -> Result<Vec<Fault>, String> {
    let names: Vec<&str> = all.iter().map(|fault| fault.name()).collect();
    if let Some(unknown) = wanted.iter().find(|one| !names.contains(&one.as_str())) {
        return Err(format!(
            "there is no fault {unknown:?} here, but {}",
            names.join(", ")
        ));
    }
    let is_wanted = |fault: &Fault| wanted.is_empty() || wanted.iter().any(|it| it == fault.name());
    Ok(all.iter().copied().filter(is_wanted).collect())
}
