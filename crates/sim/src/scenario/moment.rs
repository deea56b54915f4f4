//! What the world can see and a fault can wait for: a second misfortune hurts most within milliseconds of something
//! that had just begun.

use super::{Fault, Operation};
use crate::time::Time;
use crate::truth::{Fact, Host, PowerCause};

/// Something that the world sees happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// A node asks a BMC to switch a machine off.
    FenceAsked,
    /// A node reads back whether a machine is off.
    PowerRead,
    /// A node has read that a machine is off.
    OffConfirmed,
    /// A machine was switched off by its BMC.
    Fenced,
    /// A machine has booted.
    Booted,
    /// A resource's start begins.
    StartBegins,
    /// A start has ended.
    StartEnds,
    /// A stop begins.
    StopBegins,
    /// A node asks others for their votes.
    VoteAsked,
    /// A machine writes to its disk.
    Writes,
    /// A client was told that its change is in the log.
    Acknowledged,
    /// Another fault begins.
    FaultBegins,
    /// Another fault heals.
    FaultHeals,
}

impl Moment {
    /// All.
    pub const ALL: [Self; 13] = [
        Self::FenceAsked,
        Self::PowerRead,
        Self::OffConfirmed,
        Self::Fenced,
        Self::Booted,
        Self::StartBegins,
        Self::StartEnds,
        Self::StopBegins,
        Self::VoteAsked,
        Self::Writes,
        Self::Acknowledged,
        Self::FaultBegins,
        Self::FaultHeals,
    ];

    /// For the coverage.
    #[must_use]
    pub fn situation(self) -> &'static str {
        match self {
            Self::FenceAsked => "a fault followed a request for fencing",
            Self::PowerRead => "a fault followed the reading of a power state",
            Self::OffConfirmed => "a fault followed a confirmed power-off",
            Self::Fenced => "a fault followed a fencing",
            Self::Booted => "a fault followed a boot",
            Self::StartBegins => "a fault hit a start under way",
            Self::StartEnds => "a fault followed a start",
            Self::StopBegins => "a fault hit a stop under way",
            Self::VoteAsked => "a fault hit an election",
            Self::Writes => "a fault hit a write under way",
            Self::Acknowledged => "a fault followed an acknowledged change",
            Self::FaultBegins | Self::FaultHeals => "a fault followed another",
        }
    }

    /// What a fact is a moment of, and whom it concerns: who acted, and upon whom.
    #[must_use]
    pub fn of(fact: &Fact) -> Option<(Self, Host, Option<Host>)> {
        match fact {
            Fact::FenceAsked {
                by, target, action, ..
            } => match action.as_str() {
                "off" | "reboot" => Some((Self::FenceAsked, *by, Some(*target))),
                "power-status" => Some((Self::PowerRead, *by, Some(*target))),
                _ => None,
            },
            Fact::PowerOff {
                host,
                cause: PowerCause::Fenced,
            } => Some((Self::Fenced, *host, None)),
            Fact::Booted { host, .. } => Some((Self::Booted, *host, None)),
            Fact::RunBegins { host, action, .. } if action == "start" => {
                Some((Self::StartBegins, *host, None))
            }
            Fact::RunBegins { host, action, .. } if action == "stop" => {
                Some((Self::StopBegins, *host, None))
            }
            Fact::RunEnds { host, action, .. } if action == "start" => {
                Some((Self::StartEnds, *host, None))
            }
            _ => None,
        }
    }
}

/// Whom a triggered fault hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Whom {
    /// Whom it names.
    Named,
    /// Who acted in the moment.
    Actor,
    /// Upon whom it was acted, or another machine.
    Other,
}

/// What a fault waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trigger {
    /// This.
    pub moment: Moment,
    /// It begins so long after it.
    pub delay: Time,
    /// Whom it hits.
    pub whom: Whom,
}

impl Fault {
    /// Makes this machine the one that is hit.
    pub fn aim(&mut self, at: Host) {
        match self {
            Self::PowerLoss { host, .. }
            | Self::DaemonKill(host)
            | Self::CrashLoop(host)
            | Self::Pause(host)
            | Self::Standstill(host)
            | Self::Hiccup(host)
            | Self::Load(host)
            | Self::Lag(host)
            | Self::Isolate { host, .. }
            | Self::DiskSlow(host)
            | Self::DiskStalls(host)
            | Self::DiskHangs(host)
            | Self::DiskFull(host)
            | Self::SyncFails(host)
            | Self::DiskWorn(host, _)
            | Self::StorageStuck(host)
            | Self::NotInstalled(host, _)
            | Self::Bmc { host, .. }
            | Self::WallClock(host, _) => *host = at,
            Self::Cut { one, other, .. } if *other == at => std::mem::swap(one, other),
            Self::Cut { one, .. } => *one = at,
            Self::Operate(
                Operation::Fence(host)
                | Operation::SwitchOff(host)
                | Operation::SwitchOn(host)
                | Operation::Confirm(host)
                | Operation::Transfer(host)
                | Operation::Shutdown(host)
                | Operation::Replace(host),
            ) => *host = at,
            // Servers only, as drawn.
            Self::Operate(_)
            | Self::Blackout
            | Self::ProcessDies(_)
            | Self::Agent { .. }
            | Self::FeedFails(_)
            | Self::GateRefuses => {}
        }
    }
}
