//! Why a transition was planned or cancelled. As in `history.rs`, the stored form must never change.

use super::{FenceCause, NodeEvent};
use crate::base::ids::NodeName;

stored_reasons! {
    /// What made the leader plan again (`TransitionRecord::trigger`), and cancel the transition in progress.
    Trigger;
    Elected = "leader-elected", "a leader was elected";
    EntryDropped = "entry-dropped", "an entry was not accepted", "a log entry was not accepted";
    Configuration = "configuration-changed", "the configuration changed";
    Members = "members-changed", "the members changed", "the membership changed";
    FailuresCleared = "failures-cleared", "failures were cleared";
    Status = "status-changed", "the status changed";
    TimeReached = "time-reached", "a time in the configuration was reached", "a time-based rule or timeout took effect";
    Recheck = "recheck-interval", "time has passed (cluster-recheck-interval)", "cluster-recheck-interval elapsed";
    NotStarted = "action-not-started", "an action was not begun", "an action was not started";
    IntentRejected = "action-rejected", "an intent did not stand", "a planned action was no longer safe to start";
    FormerActionEnded = "former-action-ended", "an older leader's action ended", "an action of a former leader finished";
    UrgentDone = "urgent-actions-finished", "what had to come first is done", "the urgent actions finished";
    TransitionEnded = "transition-ended", "a transition ended";
    FenceTargetUnknown = "unknown-node", "a node that is no member cannot be fenced", "the node to be fenced is not a member";
    ActionNodeUnknown = "unknown-node", "an action names a node that is no member", "an action targets a node that is not a member";
    OtherLineage = "other-lineage", "it goes on in another lineage", "the node to be fenced belongs to another lineage";
    Node { node: NodeName, event: NodeEvent } = "node-changed", "{node} {event}";
    Fenced { node: NodeName, cause: FenceCause } = "node-fenced", "{node} {cause}", "{node} was fenced because {cause}";
    Restarted { node: NodeName } = "node-restarted", "{node} was started anew", "{node} restarted";
    ForeignAction { node: NodeName } = "former-action-running", "{node} does something that this leader did not order",
        "{node} is running an action that the current leader did not request";
    Failed { key: String, node: NodeName, result: String } = "unexpected-result", "{key} on {node} gave {result}",
        "{key} on {node} ended with {result}";
    Recovered { key: String, node: NodeName } = "monitor-recovered", "{key} on {node} is well again", "{key} on {node} succeeded again";
    NodeGone { key: String } = "action-node-offline", "{key} was under way on a node that is gone",
        "{key} was running on a node that went offline";
    Overdue { key: String } = "action-overdue", "{key} was not answered in time", "no result was received for {key} in time";
    FencingEnded { node: NodeName } = "fencing-ended", "the fencing of {node} ended", "fencing of {node} ended";
    ActionEnded { key: String } = "action-ended", "{key} ended";
}
