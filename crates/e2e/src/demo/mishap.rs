//! What the soak does to the demo's hosts: the demo's ten faults, and those that nobody wants to rehearse on a real cluster.

use std::time::Duration;

use quorate_lab::{BmcMode, Host, LabError, Link, Stalls, Wear};

use crate::demo::cluster::{Cluster, wait_settled};
use crate::demo::fault::{Expectation, Fault, at_once, inject};
use crate::demo::scenario::QUIET_LONG;
use crate::demo::{drift, noticed};

/// What goes wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mishap {
    /// One of the demo's.
    Demo(Fault),
    /// The active server loses its power, and its BMC with it.
    BmcSilent,
    /// The active server stands still, and its BMC says that it was switched off, but leaves it alone.
    BmcLies,
    /// The passive server stands still, and its BMC says that it was switched off, reads back "off", and leaves it alone.
    BmcLiesFully,
    /// The active server loses its power, and its BMC takes its time.
    BmcSlow,
    /// The active server loses its power, and its BMC answers every command with an error.
    BmcRefuses,
    /// The active server stands still, and its BMC says no to every command, and carries it out later.
    BmcLate,
    /// The active server loses its power, and the other one does not reach its BMC.
    BmcOutOfReach,
    /// The active server stands still for less than the detection time.
    ShortFreeze,
    /// The active server hears nobody on the heartbeat links.
    DeafHost,
    /// Nobody hears the active server on the heartbeat links.
    MuteHost,
    /// Both heartbeat links of the active server lose, double and delay packets.
    BadLinks,
    /// The disk of the active server's daemon is slow.
    SlowDisk,
    /// The disk of the active server's daemon stands still again and again, for longer than the detection time.
    StallingDisk,
    /// The disk of the active server's daemon ends no write any more, until the next boot.
    HungDisk,
    /// The disk of the active server's daemon is full.
    FullDisk,
    /// The disk of the active server's daemon takes no writes any more, until the next boot.
    BrokenDisk,
    /// The active server's processors have more to do than they can.
    BusyHost,
    /// The active server's daemon dies again and again, within a second of each start.
    CrashLoop,
    /// All agents on the active server hang, and go on later.
    HangingAgents,
    /// An agent hangs in its monitor.
    HangingMonitor,
    /// An agent's monitor says that its resource is gone, and it is not.
    LyingMonitor,
    /// The database dies, and the agent's next start says that it worked and did nothing.
    LyingStart,
    /// The database dies, and cannot be started again where it was.
    FailedStart,
    /// The active server is emptied, and an agent's stop fails.
    FailedStop,
    /// The active server is emptied, and an agent's stop hangs until its timeout.
    HangingStop,
    /// The witness loses its power.
    WitnessLost,
    /// The witness is removed, and joins as a new one.
    WitnessReplaced,
    /// The passive server is removed, and joins as a new one.
    StandbyReplaced,
    /// The witness comes back with an earlier state of its disk, and is replaced.
    OldDisk,
    /// The passive server comes back with a copy of the active one's state, and is replaced.
    ForeignDisk,
    /// One host after the other gets another version of the program, as from its package.
    Upgrade,
    /// The servers do not hear each other, the witness hears both.
    ServersApart(Missed),
    /// The clock of the active server's daemon is an hour ahead, for a while.
    WrongClock,
    /// The clock of the active server's daemon runs fast and the others' slow, and the other way round, for a while.
    DriftingClock,
    /// All hosts lose their power at once, for a while.
    Blackout,
    /// The witness and the passive server are lost for good, and an operator has the active one go on alone.
    Disaster,
}

/// Whom the leader does not hear any more when the servers do not hear each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Missed {
    /// The witness leads, and misses nobody.
    Nobody,
    /// The active server leads.
    Passive,
    /// The passive one leads.
    Active,
}

/// The agents of the demo's address and of its database.
const ADDRESS: &str = "IPaddr2";
const DATABASE: &str = "mysql";

/// Seconds for which all agents hang: a monitor times out, and the stop that follows does not.
const STORAGE_AWAY_S: u32 = 45;

/// How long the power is away everywhere.
const DARK: Duration = Duration::from_secs(3);

/// The hosts share the machine's clock; a library tells one process another time.
const WRONG_CLOCK: &str = "\
    library=/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1; dir=/run/systemd/system/quorate.service.d
    [ -e $library ] && mkdir -p $dir || exit
    printf '[Service]\\nEnvironment=LD_PRELOAD=%s FAKETIME=+3601s\\n' $library >$dir/clock.conf
    systemctl daemon-reload && systemctl reload quorate || exit
    until grep -qs FAKETIME /proc/$(systemctl show -P MainPID quorate)/environ; do sleep 0.1; done";
/// Ends that.
const RIGHT_CLOCK: &str = "\
    rm /run/systemd/system/quorate.service.d/clock.conf
    systemctl daemon-reload && systemctl reload quorate || exit
    while grep -qs FAKETIME /proc/$(systemctl show -P MainPID quorate)/environ; do sleep 0.1; done";
/// Seconds for either.
const CLOCK_MAX_S: &str = "30";

/// Twelve deaths in some eight seconds, at uneven distances. It ends by itself, or with the host.
const CRASH_LOOP: &str = "\
    for tenths in 9 4 7 5 8 6 9 4 7 5 8 6; do
        systemctl kill --kill-whom=main --signal=KILL quorate; sleep 0.$tenths
    done >/dev/null 2>&1 &";

/// A backup of the member's state, taken while its daemon is down.
const KEEP_DISK: &str = "\
    systemctl stop quorate && cp -a /var/lib/quorate /root/earlier && systemctl start quorate";
/// It is put back later, and the daemon must say that the others refuse it for that.
const EARLIER_DISK: &str = "\
    systemctl stop quorate && rm -rf /var/lib/quorate && mv /root/earlier /var/lib/quorate || exit
    systemctl start quorate
    until quorate --json status | grep -q rejected-stale-disk; do sleep 0.1; done";
/// Seconds for that.
const REFUSAL_MAX_S: &str = "30";

/// Less than what makes a node lost: TCP repeats what was lost, on two links at a time.
const WORN: Wear = Wear {
    loss_percent: 5,
    double_percent: 5,
    delay_ms_max: 40,
};

impl From<Fault> for Mishap {
    fn from(fault: Fault) -> Self {
        Self::Demo(fault)
    }
}

impl Mishap {
    /// Those that are not among the demo's.
    const OWN: [Self; 36] = [
        Self::BmcSilent,
        Self::BmcLies,
        Self::BmcLiesFully,
        Self::BmcSlow,
        Self::BmcRefuses,
        Self::BmcLate,
        Self::BmcOutOfReach,
        Self::ShortFreeze,
        Self::DeafHost,
        Self::MuteHost,
        Self::BadLinks,
        Self::SlowDisk,
        Self::StallingDisk,
        Self::HungDisk,
        Self::FullDisk,
        Self::BrokenDisk,
        Self::BusyHost,
        Self::CrashLoop,
        Self::HangingAgents,
        Self::HangingMonitor,
        Self::LyingMonitor,
        Self::LyingStart,
        Self::FailedStart,
        Self::FailedStop,
        Self::HangingStop,
        Self::WitnessLost,
        Self::WitnessReplaced,
        Self::StandbyReplaced,
        Self::OldDisk,
        Self::ForeignDisk,
        Self::Upgrade,
        // Who leads is known when it comes: `where_led`.
        Self::ServersApart(Missed::Nobody),
        Self::WrongClock,
        Self::DriftingClock,
        Self::Blackout,
        Self::Disaster,
    ];

    /// All of them, the demo's first.
    pub fn all() -> impl Iterator<Item = Self> {
        Fault::ALL.into_iter().map(Self::Demo).chain(Self::OWN)
    }

    /// Its name on the command line and in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Demo(fault) => fault.name(),
            Self::BmcSilent => "bmc-silent",
            Self::BmcLies => "bmc-lies",
            Self::BmcLiesFully => "bmc-lies-fully",
            Self::BmcSlow => "bmc-slow",
            Self::BmcRefuses => "bmc-refuses",
            Self::BmcLate => "bmc-late",
            Self::BmcOutOfReach => "bmc-out-of-reach",
            Self::ShortFreeze => "short-freeze",
            Self::DeafHost => "deaf-host",
            Self::MuteHost => "mute-host",
            Self::BadLinks => "bad-links",
            Self::SlowDisk => "slow-disk",
            Self::StallingDisk => "stalling-disk",
            Self::HungDisk => "hung-disk",
            Self::FullDisk => "full-disk",
            Self::BrokenDisk => "broken-disk",
            Self::BusyHost => "busy-host",
            Self::CrashLoop => "crash-loop",
            Self::HangingAgents => "hanging-agents",
            Self::HangingMonitor => "hanging-monitor",
            Self::LyingMonitor => "lying-monitor",
            Self::LyingStart => "lying-start",
            Self::FailedStart => "failed-start",
            Self::FailedStop => "failed-stop",
            Self::HangingStop => "hanging-stop",
            Self::WitnessLost => "witness-lost",
            Self::WitnessReplaced => "witness-replaced",
            Self::StandbyReplaced => "standby-replaced",
            Self::OldDisk => "old-disk",
            Self::ForeignDisk => "foreign-disk",
            Self::Upgrade => "upgrade",
            Self::ServersApart(_) => "servers-apart",
            Self::WrongClock => "wrong-clock",
            Self::DriftingClock => "drifting-clock",
            Self::Blackout => "blackout",
            Self::Disaster => "disaster",
        }
    }

    /// The one of that name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::all().find(|mishap| mishap.name() == name)
    }

    /// What happens, for people.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::Demo(fault) => fault.title(),
            Self::BmcSilent => "power loss of the active server with an unresponsive BMC",
            Self::BmcLies => "freeze of the active host with a BMC that falsely reports success",
            Self::BmcLiesFully => "freeze of the standby with a BMC that falsely reports power off",
            Self::BmcSlow => "power loss of the active server with a slow BMC",
            Self::BmcRefuses => "power loss of the active server with a BMC that rejects commands",
            Self::BmcLate => {
                "freeze of the active host with a BMC that reports failure but acts later"
            }
            Self::BmcOutOfReach => {
                "power loss of the active server with its BMC unreachable from the other server"
            }
            Self::ShortFreeze => "brief freeze of the active host",
            Self::DeafHost => "loss of inbound cluster traffic on the active server",
            Self::MuteHost => "loss of outbound cluster traffic on the active server",
            Self::BadLinks => "degraded heartbeat links",
            Self::SlowDisk => "slow system disk on the active server",
            Self::StallingDisk => "multi-second stalls of the system disk on the active server",
            Self::HungDisk => "hung system disk on the active server",
            Self::FullDisk => "full system disk on the active server",
            Self::BrokenDisk => "failed system disk on the active server",
            Self::BusyHost => "CPU overload on the active server",
            Self::CrashLoop => "daemon crash loop on the active server",
            Self::HangingAgents => "all agents on the active server hang temporarily",
            Self::HangingMonitor => "the virtual IP monitor hangs",
            Self::LyingMonitor => "the virtual IP monitor falsely reports a failure",
            Self::LyingStart => "the database crashes, and its next start falsely reports success",
            Self::FailedStart => "the database crashes and fails to restart on that server",
            Self::FailedStop => "standby of the active server, and the virtual IP fails to stop",
            Self::HangingStop => {
                "standby of the active server, and the stop of the virtual IP hangs"
            }
            Self::WitnessLost => "power loss of the witness",
            Self::WitnessReplaced => "the witness is removed and joins again",
            Self::StandbyReplaced => "the standby is removed and joins again",
            Self::OldDisk => "the witness is restored from an outdated disk",
            Self::ForeignDisk => "the standby restarts with a copy of the active server's state",
            Self::Upgrade => "rolling upgrade",
            Self::ServersApart(_) => "partition between the servers while the witness reaches both",
            Self::WrongClock => "daemon clock one hour ahead on the active server",
            Self::DriftingClock => "daemon clocks drift apart by 2%",
            Self::Blackout => "power loss of all hosts at once",
            Self::Disaster => {
                "permanent loss of the witness and the standby, then `quorate recover`"
            }
        }
    }

    /// The same with what only the moment tells: who leads then.
    pub(crate) fn where_led(self, cluster: &dyn Cluster, active: &Host, passive: &Host) -> Self {
        match self {
            Self::ServersApart(_) => Self::ServersApart(match cluster.leader() {
                Some(leader) if leader == active.name() => Missed::Passive,
                Some(leader) if leader == passive.name() => Missed::Active,
                _ => Missed::Nobody,
            }),
            other => other,
        }
    }

    /// What must come of it.
    #[must_use]
    pub fn expectation(self) -> Expectation {
        match self {
            Self::Demo(fault) => fault.expectation(),
            Self::BmcSilent
            | Self::BmcLies
            | Self::BmcSlow
            | Self::BmcRefuses
            | Self::BmcLate
            | Self::BmcOutOfReach
            | Self::HungDisk
            | Self::BrokenDisk
            | Self::FailedStart
            | Self::FailedStop
            | Self::HangingStop
            | Self::ServersApart(Missed::Active) => Expectation::Moves,
            Self::ShortFreeze
            | Self::BadLinks
            | Self::SlowDisk
            | Self::BusyHost
            | Self::WitnessLost
            | Self::WitnessReplaced
            | Self::StandbyReplaced
            | Self::OldDisk
            | Self::Upgrade
            | Self::WrongClock
            | Self::DriftingClock
            | Self::ForeignDisk
            | Self::BmcLiesFully
            | Self::ServersApart(Missed::Nobody | Missed::Passive) => Expectation::Stays,
            // A daemon with a full disk goes on as long as its files need not grow.
            Self::DeafHost
            | Self::MuteHost
            | Self::HangingAgents
            | Self::HangingMonitor
            | Self::LyingMonitor
            | Self::LyingStart
            | Self::StallingDisk
            | Self::FullDisk
            | Self::CrashLoop
            | Self::Blackout
            | Self::Disaster => Expectation::Returns,
        }
    }

    /// The server cannot be known to be off: the cluster must start nothing and say why, until the BMC is repaired.
    pub(crate) fn is_held(self) -> bool {
        matches!(self, Self::BmcSilent | Self::BmcLies)
    }

    /// Whether exactly one host must be fenced, or none; `None`: whatever the cluster needs.
    pub(crate) fn fences(self) -> Option<bool> {
        match self {
            Self::Demo(Fault::BothReset)
            | Self::StallingDisk
            | Self::FullDisk
            | Self::CrashLoop
            | Self::BmcRefuses
            | Self::BmcLate
            | Self::Blackout => None,
            Self::Demo(fault) => Some(fault.is_fenced()),
            // A witness runs nothing that others could take over, and has no fence device.
            Self::ShortFreeze
            | Self::BadLinks
            | Self::SlowDisk
            | Self::BusyHost
            | Self::HangingAgents
            | Self::HangingMonitor
            | Self::LyingMonitor
            | Self::LyingStart
            | Self::FailedStart
            | Self::WitnessLost
            | Self::WitnessReplaced
            | Self::StandbyReplaced
            | Self::OldDisk
            | Self::Upgrade
            | Self::WrongClock
            | Self::DriftingClock
            | Self::ForeignDisk
            | Self::Disaster => Some(false),
            Self::BmcSilent
            | Self::BmcLies
            | Self::BmcSlow
            | Self::BmcOutOfReach
            | Self::DeafHost
            | Self::MuteHost
            | Self::BmcLiesFully
            | Self::HungDisk
            | Self::BrokenDisk
            | Self::FailedStop
            | Self::HangingStop => Some(true),
            Self::ServersApart(missed) => Some(missed != Missed::Nobody),
        }
    }

    /// Two servers alone cannot have it.
    #[must_use]
    pub fn needs_witness(self) -> bool {
        matches!(
            self,
            Self::WitnessLost
                | Self::WitnessReplaced
                | Self::StandbyReplaced
                | Self::OldDisk
                // Of two the vote itself rests on the device, and both may go on.
                | Self::BmcLiesFully
                | Self::BmcOutOfReach
                | Self::ServersApart(_)
                | Self::Disaster
        )
    }

    /// It goes on as long as it is looked at, and the service with it.
    pub(crate) fn lasts(self) -> bool {
        matches!(
            self,
            Self::BadLinks
                | Self::SlowDisk
                | Self::StallingDisk
                | Self::FullDisk
                | Self::BusyHost
                | Self::CrashLoop
                | Self::WrongClock
                | Self::DriftingClock
        )
    }

    /// The active server runs on without the others: its service is away only when they have taken it.
    pub(crate) fn is_partition(self) -> bool {
        matches!(
            self,
            Self::Demo(Fault::AllLinksLost) | Self::DeafHost | Self::MuteHost
        )
    }

    /// Sets right what only somebody's hand can, when its effect was seen.
    pub(crate) fn end(
        self,
        cluster: &dyn Cluster,
        active: &Host,
        passive: &Host,
    ) -> Result<(), LabError> {
        match self {
            Self::Demo(Fault::Standby) | Self::FailedStop | Self::HangingStop => {
                cluster.online(active)
            }
            // The server that it hit runs the database only when its failure is forgotten.
            Self::FailedStart => cluster.forget_failures(),
            Self::BmcOutOfReach => {
                let repaired = format!("ip route del {}", no_way_to(active));
                passive.shell(&repaired).map(drop)
            }
            Self::WrongClock => {
                let right = ["timeout", CLOCK_MAX_S, "sh", "-c", RIGHT_CLOCK];
                active.run(right).map(drop)
            }
            Self::DriftingClock => drift::end(cluster),
            _ => Ok(()),
        }
    }

    /// Does it.
    pub(crate) fn inject(
        self,
        cluster: &dyn Cluster,
        active: &Host,
        passive: &Host,
    ) -> Result<(), LabError> {
        match self {
            Self::Demo(fault) => inject(fault, cluster, active, passive),
            Self::BmcSilent => {
                active.set_bmc_mode(BmcMode::Unreachable)?;
                active.power_off()
            }
            Self::BmcLies => {
                active.set_bmc_mode(BmcMode::Stuck)?;
                active.freeze()
            }
            Self::BmcLiesFully => noticed::outlive_fencing(active, passive),
            Self::BmcSlow => {
                active.set_bmc_mode(BmcMode::Slow)?;
                active.power_off()
            }
            Self::BmcRefuses => {
                active.set_bmc_mode(BmcMode::Broken)?;
                active.power_off()
            }
            Self::BmcLate => {
                active.set_bmc_mode(BmcMode::Late)?;
                active.freeze()
            }
            Self::BmcOutOfReach => {
                passive.shell(&format!("ip route add {}", no_way_to(active)))?;
                active.power_off()
            }
            Self::ShortFreeze => {
                active.freeze()?;
                std::thread::sleep(cluster.detection() * 2 / 5);
                active.thaw()
            }
            Self::WitnessLost => cluster.witness().map_or(Ok(()), Host::power_off),
            Self::WitnessReplaced => {
                let witness = cluster.witness();
                witness.map_or(Ok(()), |witness| cluster.replace(witness))
            }
            Self::ServersApart(_) => keep_apart(active, passive),
            Self::DeafHost => wear_links(active, Wear::default(), Wear::DEAD),
            Self::MuteHost => wear_links(active, Wear::DEAD, Wear::default()),
            Self::BadLinks => wear_links(active, WORN, WORN),
            // A disk is noticed by who writes: both have something to keep.
            Self::SlowDisk => {
                active.slow_disk(Stalls::SHORT)?;
                cluster.reconfigure(active)
            }
            Self::StallingDisk => {
                active.slow_disk(Stalls::LONG)?;
                cluster.reconfigure(active)
            }
            Self::HungDisk => noticed::hang_disk(cluster, active, passive),
            Self::FullDisk => {
                active.fill_disk()?;
                cluster.reconfigure(active)
            }
            Self::BrokenDisk => {
                active.break_disk()?;
                cluster.reconfigure(active)
            }
            Self::WrongClock => {
                active.run(["timeout", CLOCK_MAX_S, "sh", "-c", WRONG_CLOCK])?;
                cluster.reconfigure(active)
            }
            Self::DriftingClock => {
                drift::begin(cluster, active)?;
                cluster.reconfigure(active)
            }
            Self::Blackout => {
                let all: Vec<&Host> = cluster.hosts().iter().collect();
                at_once(&all, Host::power_off)?;
                std::thread::sleep(DARK);
                at_once(&all, Host::power_on)
            }
            Self::Disaster => cluster.go_on_alone(active),
            Self::StandbyReplaced => cluster.replace(passive),
            Self::OldDisk => {
                let Some(witness) = cluster.witness() else {
                    return Ok(());
                };
                witness.shell(KEEP_DISK)?;
                wait_settled(cluster, QUIET_LONG)?;
                cluster.reconfigure(active)?;
                witness.run(["timeout", REFUSAL_MAX_S, "sh", "-c", EARLIER_DISK])?;
                cluster.replace(witness)
            }
            Self::ForeignDisk => noticed::foreign_disk(cluster, active, passive),
            Self::Upgrade => cluster.upgrade(),
            // It ends by itself when it was looked at for long enough.
            Self::BusyHost => active
                .shell(&format!(
                    "for n in $(seq $((4 * $(nproc)))); do \
                     timeout {} sh -c 'while :; do :; done' >/dev/null 2>&1 & done",
                    QUIET_LONG.as_secs()
                ))
                .map(drop),
            Self::CrashLoop => active.shell(CRASH_LOOP).map(drop),
            Self::HangingAgents => active.shell(&hang_agents()).map(drop),
            Self::HangingMonitor => trap(active, ADDRESS, "monitor", "sleep 600"),
            Self::LyingMonitor => trap(active, ADDRESS, "monitor", "exit 7"),
            Self::LyingStart => {
                trap(active, DATABASE, "start", "exit 0")?;
                inject(Fault::ProcessDeath, cluster, active, passive)
            }
            Self::FailedStart => {
                trap(active, DATABASE, "start", "exit 1")?;
                inject(Fault::ProcessDeath, cluster, active, passive)
            }
            Self::FailedStop => {
                trap(active, ADDRESS, "stop", "exit 1")?;
                cluster.standby(active)
            }
            Self::HangingStop => {
                trap(active, ADDRESS, "stop", "sleep 600")?;
                cluster.standby(active)
            }
        }
    }
}

/// The route that loses what is sent to a host's BMC.
fn no_way_to(host: &Host) -> String {
    format!("blackhole {}/32", host.bmc_address())
}

/// Two hosts do not hear each other on the heartbeat links. All others hear them.
pub(super) fn keep_apart(one: &Host, other: &Host) -> Result<(), LabError> {
    [Link::Link1, Link::Link2].into_iter().try_for_each(|link| {
        one.keep_apart(link)?;
        other.keep_apart(link)
    })
}

/// All calls of the service's agents wait, as for a storage that answers no more, until it answers again. A boot forgets it.
fn hang_agents() -> String {
    let mark = "/run/agents-hang";
    let agents = "/usr/lib/ocf/resource.d/heartbeat";
    // Synced, as in `trap`.
    format!(
        "for agent in Filesystem {ADDRESS} {DATABASE}; do\n\
         grep -q {mark} {agents}/$agent || sed -i '1a while [ -e {mark} ]; do sleep 0.2; done' {agents}/$agent\n\
         done\n\
         sync; touch {mark}\n\
         (sleep {STORAGE_AWAY_S}; rm -f {mark}) >/dev/null 2>&1 &"
    )
}

/// The next time that an agent is called with this action on the host, it does that instead. A boot forgets it.
fn trap(host: &Host, agent: &str, action: &str, instead: &str) -> Result<(), LabError> {
    // The call takes the mark away. Synced: after a power cut the changed agent would be an empty file, and an empty script
    // succeeds in everything.
    let agent = format!("/usr/lib/ocf/resource.d/heartbeat/{agent}");
    let mark = format!("/run/trapped-{action}-{}", instead.replace(' ', "-"));
    host.shell(&format!(
        "grep -q {mark} {agent} || \
         sed -i '1a [ \"$1\" != {action} ] || ! rm {mark} 2>/dev/null || {instead}' {agent}\n\
         sync; touch {mark}"
    ))
    .map(drop)
}

fn wear_links(host: &Host, sent: Wear, received: Wear) -> Result<(), LabError> {
    host.wear(Link::Link1, sent, received)?;
    host.wear(Link::Link2, sent, received)
}
