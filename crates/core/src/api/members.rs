//! The members of the Raft group, and changes to them.

use crate::base::ids::{Boot, Incarnation, NodeName, RaftId, Session};
use crate::base::level::Level;

/// A member as all nodes know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its name.
    pub name: NodeName,
    /// Its number in the consensus library.
    pub raft_id: RaftId,
    /// Vote or none.
    pub role: MemberRole,
    /// `host:port` for each link.
    pub addresses: Vec<String>,
    /// The last life that is in the log.
    pub incarnation: Option<Incarnation>,
    /// The level that it spoke then.
    pub speaks: Level,
}

/// Whether a member votes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, minicbor::Encode, minicbor::Decode)]
#[cbor(index_only)]
pub enum MemberRole {
    /// It votes.
    #[n(0)]
    Voter,
    /// It receives the log only.
    #[n(1)]
    #[default]
    Learner,
    /// Removed by a confirmed power-off of a pair (R5); it comes back as a learner by itself once it is met again.
    #[n(2)]
    Returning,
}

/// A change of the members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberChange {
    /// A new node (or one with a wiped disk) joins: it gets a fresh raft id and receives the log, without a vote.
    /// An older member of the same name is removed first.
    AddLearner {
        /// Its name.
        name: NodeName,
        /// `host:port` for each link.
        addresses: Vec<String>,
        /// Whether it becomes a voter as soon as it has caught up.
        promote: bool,
    },
    /// A caught-up learner gets its vote.
    Promote {
        /// Its name.
        name: NodeName,
    },
    /// A voter that ended in good order, or is about to, keeps its place and its log without a vote, so that the others may go
    /// on without it. It gets its vote back after its next start, when it has caught up.
    Demote {
        /// Its name.
        name: NodeName,
        /// The boot that it has ended in: refused if it has begun another one.
        boot: Boot,
        /// The session that has ended; `None`: the boot was fenced, and all its sessions with it.
        session: Option<Session>,
    },
    /// The node leaves; its raft id is never used again.
    Remove {
        /// Its name.
        name: NodeName,
        /// It was confirmed to be off and was not seen since: nobody waits for its word (R2).
        is_off: bool,
    },
    /// The level that the cluster runs at is held, or let go.
    Level {
        /// Held here, at most one below the present one; `None`: it rises by itself again.
        hold: Option<Level>,
    },
}
