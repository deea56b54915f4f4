//! What can be done to a unit.

use quorate_model::text::Text;

use crate::resolve::{NodeId, Role, Verb};

/// Something that is done to a unit on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    /// Find out whether it is active. The role is the expected result.
    Probe(Role),
    /// Start, stop, promote or demote it.
    Change(Phase),
    /// Begin a live migration to that node.
    MigrateTo(NodeId),
    /// Complete a live migration from that node.
    MigrateFrom(NodeId),
    /// Apply changed parameters without a restart.
    Reload,
    /// Begin a recurring operation. The role is the expected result.
    Monitor(Recurring, Role),
    /// End a recurring operation.
    Cancel(Recurring),
    /// Announce a phase of the unit's clone.
    Notify(Moment, Phase),
    /// Announce the operations of a phase in [`crate::Options::owed`] that the unit has missed.
    NotifyOwed(Phase),
    /// Delete its history.
    Forget,
    /// Clear its fail count.
    ClearFailures,
    /// End its shutdown lock.
    DropLock,
}

/// Identifies a recurring operation of a unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recurring {
    /// Usually `monitor`.
    pub name: Text,
    /// The interval.
    pub interval_ms: u64,
}

/// The four changes of role, in the order in which a restart passes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// From promoted to unpromoted.
    Demote,
    /// From active to stopped.
    Stop,
    /// From stopped to active.
    Start,
    /// From unpromoted to promoted.
    Promote,
}

impl Phase {
    /// All phases, in order.
    pub const ALL: [Phase; 4] = [Phase::Demote, Phase::Stop, Phase::Start, Phase::Promote];

    /// The name of the agent's action.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Phase::Demote => "demote",
            Phase::Stop => "stop",
            Phase::Start => "start",
            Phase::Promote => "promote",
        }
    }

    /// The phase that undoes this one.
    #[must_use]
    pub fn inverse(self) -> Phase {
        Phase::ALL[3 - self as usize]
    }

    /// Whether it leads to a higher role.
    #[must_use]
    pub fn rises(self) -> bool {
        self >= Phase::Start
    }
}

/// When a notification is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// Before the phase.
    Pre,
    /// After it.
    Post,
}

impl From<Verb> for Phase {
    fn from(verb: Verb) -> Self {
        match verb {
            Verb::Start => Self::Start,
            Verb::Stop => Self::Stop,
            Verb::Promote => Self::Promote,
            Verb::Demote => Self::Demote,
        }
    }
}
