//! What goes wrong.

use super::Operation;
use crate::truth::Host;

/// Something bad.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// The power of a machine goes, and of its BMC where they share it.
    PowerLoss {
        /// Which.
        host: Host,
        /// The BMC is without power, too.
        bmc_too: bool,
    },
    /// All machines lose their power at once.
    Blackout,
    /// The daemon is killed; the resources go on. It is back when the fault heals.
    DaemonKill(Host),
    /// The daemon dies again and again within a second of its start, and is started anew at once.
    CrashLoop(Host),
    /// Nothing runs on the machine for a while; its clocks run on.
    Pause(Host),
    /// The machine is stopped as a virtual machine is: its clocks stand still, and it cannot know that it stood.
    Standstill(Host),
    /// The same, for so short a time that nobody may take it for lost.
    Hiccup(Host),
    /// The machine is busy with other things: again and again its daemon waits for its turn.
    Load(Host),
    /// What a machine sends is held back, and arrives all at once.
    Lag(Host),
    /// Wires between two machines are cut.
    Cut {
        /// One.
        one: Host,
        /// The other.
        other: Host,
        /// Which links: bits.
        links: u8,
        /// Only what `one` sends is lost.
        one_way: bool,
    },
    /// A machine's links are cut, to its BMCs' network too where `from_bmcs`.
    Isolate {
        /// Which.
        host: Host,
        /// Which links: bits.
        links: u8,
        /// It reaches no BMC either.
        from_bmcs: bool,
    },
    /// Syncing takes long, but less than the detection time.
    DiskSlow(Host),
    /// Syncing takes seconds.
    DiskStalls(Host),
    /// The disk ends no write any more, until the machine boots; it does not say that anything failed.
    DiskHangs(Host),
    /// The disk cannot grow, or takes no write at all.
    DiskFull(Host),
    /// The next sync fails.
    SyncFails(Host),
    /// A machine loses its power, and its disk a bit somewhere after so many bytes.
    DiskWorn(Host, u64),
    /// A process dies by itself, wherever it runs.
    ProcessDies(String),
    /// An agent's action is in trouble.
    Agent {
        /// Of which resource.
        resource: String,
        /// `start`, `stop`, `monitor` ...
        action: &'static str,
        /// How.
        manner: Manner,
    },
    /// A machine's storage does not answer: whatever agent begins there hangs.
    StorageStuck(Host),
    /// What a resource's agent needs is not installed on a machine.
    NotInstalled(Host, String),
    /// A BMC is in trouble.
    Bmc {
        /// Whose.
        host: Host,
        /// How.
        manner: BmcManner,
    },
    /// One of the two feeds that all machines have is without power, with the outlets on it.
    FeedFails(usize),
    /// The gate to the shared disk refuses all orders.
    GateRefuses,
    /// A wall clock is set wrong by so many milliseconds.
    WallClock(Host, i64),
    /// An operator does something.
    Operate(Operation),
}

impl Fault {
    /// Whoever it befalls runs nothing any more, or can still stop what it runs: where nobody is fenced, others count on that.
    #[must_use]
    pub fn leaves_time_to_stop(&self) -> bool {
        let is_safe = |operation: &Operation| {
            matches!(
                operation,
                Operation::Apply(_)
                    | Operation::Change(_)
                    | Operation::Maintenance(_)
                    | Operation::Standby(_)
                    | Operation::Online(_)
                    | Operation::Move(..)
                    | Operation::MoveFor(..)
                    | Operation::MoveAway(_)
                    | Operation::Ban(..)
                    | Operation::Clear(_)
                    | Operation::StandbyUntilBoot(_)
                    | Operation::RevokeTicket
                    | Operation::Transfer(_)
                    | Operation::Cleanup(_)
                    | Operation::CleanupOn(_)
                    | Operation::RestartOn(..)
                    | Operation::ReprobeOn(_)
                    | Operation::Stop(_)
                    | Operation::Restart(_)
                    | Operation::Reprobe
            )
        };
        match self {
            Self::Operate(operation) => is_safe(operation),
            Self::PowerLoss { .. }
            | Self::Blackout
            | Self::CrashLoop(_)
            | Self::Hiccup(_)
            | Self::Load(_)
            | Self::Lag(_)
            | Self::Cut { .. }
            | Self::Isolate { .. }
            | Self::DiskSlow(_)
            | Self::ProcessDies(_)
            | Self::WallClock(..) => true,
            _ => false,
        }
    }

    /// No agent fails by it, nor is the end of one lost: what it leaves down needs no cleanup to be up again.
    #[must_use]
    pub fn spares_agents(&self) -> bool {
        match self {
            Self::PowerLoss { .. }
            | Self::Blackout
            | Self::Lag(_)
            | Self::Cut { .. }
            | Self::Isolate { .. }
            | Self::DiskSlow(_)
            | Self::DiskStalls(_)
            | Self::ProcessDies(_)
            | Self::Bmc { .. }
            | Self::FeedFails(_)
            | Self::WallClock(..) => true,
            // Others restart daemons, some in order to change a machine.
            Self::Operate(operation) => matches!(
                operation,
                Operation::Apply(_)
                    | Operation::Change(_)
                    | Operation::Maintenance(_)
                    | Operation::Standby(_)
                    | Operation::Online(_)
                    | Operation::Move(..)
                    | Operation::MoveFor(..)
                    | Operation::MoveAway(_)
                    | Operation::Ban(..)
                    | Operation::Clear(_)
                    | Operation::StandbyUntilBoot(_)
                    | Operation::RevokeTicket
                    | Operation::RestartOn(..)
                    | Operation::ReprobeOn(_)
                    | Operation::Fence(_)
                    | Operation::SwitchOff(_)
                    | Operation::SwitchOn(_)
                    | Operation::Transfer(_)
                    | Operation::Stop(_)
                    | Operation::Restart(_)
                    | Operation::Reprobe
            ),
            _ => false,
        }
    }

    /// It stays below every limit: for that nobody may be taken for lost, and nothing be moved.
    #[must_use]
    pub fn is_bearable(&self) -> bool {
        matches!(
            self,
            Self::Hiccup(_) | Self::Load(_) | Self::DiskSlow(_) | Self::WallClock(..)
        )
    }
}

/// What becomes of a run of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Manner {
    /// It fails and changes nothing.
    Fails,
    /// It fails after it did its work.
    FailsLate,
    /// It never ends by itself.
    Hangs,
    /// It takes several seconds.
    Slow,
    /// It says that it did its work, and did nothing; a monitor says the opposite of what is.
    Lies,
    /// It finds nothing that it could do its work with, or is not there itself.
    Missing,
}

/// What is wrong with a BMC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BmcManner {
    /// It does not answer.
    Silent,
    /// It answers late.
    Slow,
    /// It says yes to `off` and leaves the power on; reading the power back tells the truth.
    LiesYes,
    /// It says no, and powers off a little later.
    LiesNo,
    /// It says yes, and that the power is off, and leaves it on: no rule can see it before the node talks.
    LiesFully,
}
