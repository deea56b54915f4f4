//! The status section: what is known of nodes, operation results, transient attributes and tickets.
//!
//! In a running cluster this is built from the replicated state; in `simulate` it is read from XML.
//! Field names follow the attributes of `node_state`, `lrm_resource` and `lrm_rsc_op`.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use crate::cib::{AttributeSet, Extra};
use crate::text::Text;

/// The `status` element.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Status {
    /// One entry a node that the cluster has state of.
    pub nodes: Vec<NodeState>,
    /// Tickets.
    pub tickets: Vec<TicketState>,
}

/// `node_state`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NodeState {
    /// Node id.
    pub id: String,
    /// Node name.
    pub uname: String,
    /// `in_ccm`: member of the cluster layer (`true`/`false`, or since when: epoch seconds, 0 = not).
    pub in_cluster: Option<String>,
    /// `crmd`: `online`/`offline`, or since when.
    pub crmd: Option<String>,
    /// `join`: `member`, `pending`, `down`, `banned`.
    pub join: Option<String>,
    /// `expected`: `member` or `down`.
    pub expected: Option<String>,
    /// `crm-debug-origin`, `node_fenced`, `remote_node`, `node_in_maintenance` ... as written.
    pub extra: Extra,
    /// `transient_attributes`: its sets.
    pub transient: Vec<AttributeSet>,
    /// `lrm`: whether the element is there, with its resources.
    pub resources: Vec<ResourceHistory>,
    /// There is an `lrm` element (it may be empty).
    pub has_history: bool,
}

/// Attribute of a resource's history on a node: who asked for it to be stopped and started again. Its stop or start
/// takes it away.
pub const RESTART_FOR: &str = "restart-for";

/// Attribute of the failure of a recurring operation: that was cancelled since. The failure counts still, and nothing recurs any more.
pub const CANCELLED: &str = "cancelled";

/// Attributes of the history that have no field of their own, in document order.
pub type HistoryExtra = Vec<(Text, Text)>;

/// `lrm_resource`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ResourceHistory {
    /// Resource id (of an instance: `name:0` where unique).
    pub id: Text,
    /// Class.
    pub class: Text,
    /// Provider.
    pub provider: Option<Text>,
    /// Agent.
    pub agent: Text,
    /// The guest's container.
    pub container: Option<Text>,
    /// Attributes without a field (`shutdown-lock` time under `shutdown-lock` ...).
    pub extra: HistoryExtra,
    /// Results, in document order.
    pub operations: Results,
}

/// The results of one resource on one node. Reads and changes as a `Vec`.
///
/// In a large cluster nearly all say that a probe did not find the resource. That is noted when they are put together,
/// so that whoever goes through all nodes' histories need not look at each result.
#[derive(Clone, Default)]
pub struct Results {
    /// Copies share it until one of them changes.
    list: Arc<Vec<OperationHistory>>,
    /// Unknown once somebody might have changed them.
    found_nothing: Option<bool>,
}

impl Results {
    /// Whether there is one result only: that of a probe which did not find the resource running.
    #[must_use]
    #[inline]
    pub fn found_nothing(&self) -> bool {
        self.found_nothing
            .unwrap_or_else(|| found_nothing(&self.list))
    }
}

fn found_nothing(list: &[OperationHistory]) -> bool {
    /// What an agent answers for a resource that does not run.
    const NOT_RUNNING: i32 = 7;
    matches!(list, [only] if (only.rc, only.status, only.interval_ms) == (NOT_RUNNING, 0, 0)
        && only.operation == "monitor"
        && !only.id.ends_with("_last_failure_0"))
}

impl From<Vec<OperationHistory>> for Results {
    fn from(list: Vec<OperationHistory>) -> Self {
        Results {
            found_nothing: Some(found_nothing(&list)),
            list: Arc::new(list),
        }
    }
}

impl Deref for Results {
    type Target = Vec<OperationHistory>;

    fn deref(&self) -> &Vec<OperationHistory> {
        &self.list
    }
}

impl DerefMut for Results {
    fn deref_mut(&mut self) -> &mut Vec<OperationHistory> {
        self.found_nothing = None;
        Arc::make_mut(&mut self.list)
    }
}

impl<'a> IntoIterator for &'a Results {
    type Item = &'a OperationHistory;
    type IntoIter = std::slice::Iter<'a, OperationHistory>;

    fn into_iter(self) -> Self::IntoIter {
        self.list.iter()
    }
}

impl PartialEq for Results {
    fn eq(&self, other: &Results) -> bool {
        Arc::ptr_eq(&self.list, &other.list) || self.list == other.list
    }
}

impl fmt::Debug for Results {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.list.fmt(f)
    }
}

/// `lrm_rsc_op`: the latest result of one operation.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OperationHistory {
    /// `rsc_start_0`, `rsc_last_failure_0` ...
    pub id: Text,
    /// `operation_key`.
    pub key: Option<Text>,
    /// `operation`: the task.
    pub operation: Text,
    /// `call-id`.
    pub call_id: i64,
    /// `rc-code`.
    pub rc: i32,
    /// `op-status` (0 done, 1 cancelled, 2 timeout, 4 error, -1 pending ...).
    pub status: i32,
    /// `interval`, milliseconds.
    pub interval_ms: u64,
    /// `transition-key`.
    pub transition_key: Option<Text>,
    /// `transition-magic`.
    pub transition_magic: Option<Text>,
    /// `exit-reason`.
    pub exit_reason: Option<Text>,
    /// `last-rc-change`, epoch seconds.
    pub last_rc_change: Option<i64>,
    /// `on_node`.
    pub on_node: Option<Text>,
    /// `op-digest`.
    pub digest: Option<Text>,
    /// `op-restart-digest`.
    pub restart_digest: Option<Text>,
    /// `op-secure-digest`.
    pub secure_digest: Option<Text>,
    /// `op-force-restart`: names of parameters (` a  b `).
    pub force_restart: Option<Text>,
    /// `op-secure-params`.
    pub secure_params: Option<Text>,
    /// Attributes without a field (`exec-time`, `migrate_source`, `migrate_target` ...).
    pub extra: HistoryExtra,
}

impl OperationHistory {
    /// Whether it is what is left of a recurring operation that has ended (see [`CANCELLED`]).
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.interval_ms > 0 && self.extra.iter().any(|(name, _)| name == CANCELLED)
    }
}

/// `ticket_state`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TicketState {
    /// Its id.
    pub id: String,
    /// `granted`.
    pub granted: Option<String>,
    /// `last-granted`, epoch seconds.
    pub last_granted: Option<String>,
    /// `standby`.
    pub standby: Option<String>,
    /// Attributes without a field.
    pub extra: Extra,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_noted_of_results_is_true_after_each_change() {
        let probe = OperationHistory {
            id: "db_last_0".into(),
            operation: "monitor".into(),
            rc: 7,
            ..OperationHistory::default()
        };
        let mut results = Results::from(vec![probe.clone()]);
        assert!(results.found_nothing());
        results[0].rc = 0;
        assert!(!results.found_nothing());
        results[0].rc = 7;
        assert!(results.found_nothing());
        results.push(probe.clone());
        assert!(!results.found_nothing());
        assert!(!Results::default().found_nothing());
        let changes: [fn(&mut OperationHistory); 4] = [
            |op| op.status = 4,
            |op| op.interval_ms = 10_000,
            |op| op.operation = "start".into(),
            |op| op.id = "db_last_failure_0".into(),
        ];
        for change in changes {
            let mut other = probe.clone();
            change(&mut other);
            assert!(!Results::from(vec![other]).found_nothing());
        }
    }
}
