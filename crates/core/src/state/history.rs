//! The records that `quorate history` shows: fencings, transitions, incidents and operators' changes.

use minicbor::{Decode, Encode};

use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::reason::FenceCause;
use crate::base::ids::{Boot, LogIndex, NodeName};

/// One fencing.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct FenceRecord {
    /// Whom.
    #[n(0)]
    pub target: NodeName,
    /// Which boot; zero if unknown.
    #[n(1)]
    pub boot: Boot,
    /// `off`, `reboot`, `on`.
    #[n(2)]
    pub action: String,
    /// The devices used, or what was tried.
    #[n(3)]
    pub devices: Vec<String>,
    /// Who ran them.
    #[n(4)]
    pub by: NodeName,
    /// Why.
    #[n(5)]
    pub reason: String,
    /// How it ended.
    #[n(6)]
    pub outcome: FenceOutcome,
    /// When it ended, Unix milliseconds.
    #[n(7)]
    pub wall_ms: i64,
    /// Milliseconds it took.
    #[n(8)]
    pub took_ms: u64,
    /// An operator asked for it.
    #[n(9)]
    #[cbor(default)]
    pub is_ordered: bool,
}

impl FenceRecord {
    /// An operator, `who`, has confirmed to the node `by` that this boot is off.
    pub(crate) fn confirmed_by_operator(
        target: &NodeName,
        boot: Boot,
        who: &str,
        by: &NodeName,
        wall_ms: i64,
    ) -> Self {
        Self {
            target: target.clone(),
            boot,
            action: "off".to_owned(),
            devices: vec![format!("confirmation by {who}")],
            by: by.clone(),
            reason: FenceCause::Confirmed.stored(),
            outcome: FenceOutcome::Confirmed(Evidence::Operator),
            wall_ms,
            took_ms: 0,
            is_ordered: true,
        }
    }

    /// Whether it is about this boot of this node.
    pub(crate) fn is_of(&self, target: &NodeName, boot: Boot) -> bool {
        self.target == *target && self.boot == boot
    }

    /// It was to let the node in again, or to power it on.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.action == "on"
    }

    /// When it began, Unix milliseconds.
    #[must_use]
    pub fn began_wall_ms(&self) -> i64 {
        let took_ms = i64::try_from(self.took_ms).unwrap_or(i64::MAX);
        self.wall_ms.saturating_sub(took_ms)
    }
}

/// One transition in the ledger: what was done and why.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct TransitionRecord {
    /// Its number.
    #[n(0)]
    pub number: u64,
    /// The leader.
    #[n(1)]
    pub leader: NodeName,
    /// What made it necessary.
    #[n(2)]
    pub trigger: String,
    /// When it began, Unix milliseconds.
    #[n(3)]
    pub wall_ms: i64,
    /// Its actions: key, node, reason.
    #[n(4)]
    pub actions: Vec<(String, String, String)>,
    /// What it could not do: what, why, the way out.
    #[n(5)]
    pub blocked: Vec<(String, String, String)>,
    /// How it ended: empty while it runs.
    #[n(6)]
    pub end: String,
    /// When it ended.
    #[n(7)]
    pub end_wall_ms: i64,
}

/// The timeline of one incident. Times are milliseconds after `began_wall_ms`, measured on one node.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct Incident {
    /// What happened (`n1 was lost`, `db failed on n1`).
    #[n(0)]
    pub what: String,
    /// The node concerned.
    #[n(1)]
    pub node: NodeName,
    /// Unix milliseconds of its begin: the last sign of life, as far as it is known.
    #[n(2)]
    pub began_wall_ms: i64,
    /// Milestones: `detected`, `fenced`, `started`, with milliseconds since the begin.
    #[n(3)]
    pub milestones: Vec<(String, u64)>,
}

/// What an operator changed.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct ChangeRecord {
    /// Who.
    #[n(0)]
    pub who: String,
    /// What, one sentence.
    #[n(1)]
    pub what: String,
    /// When, Unix milliseconds.
    #[n(2)]
    pub wall_ms: i64,
    /// Where in the log.
    #[n(3)]
    pub index: LogIndex,
    /// The code of a host's event. Since protocol version 3.
    #[n(4)]
    pub code: Option<String>,
}
