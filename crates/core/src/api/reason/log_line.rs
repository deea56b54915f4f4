//! Log lines that programs read back: the lab, the benchmarks, the simulator and tests. They are not stored, so their wording may change.

use super::NodeEvent;
use crate::base::ids::NodeName;

stored_reasons! {
    /// A line of a daemon's log. Log it with `to_string`, and recognise it with [`LogLine::read`].
    LogLine;
    Leading { term: u64 } = "leading", "This node is the leader in term {term}.";
    Stalled { late_ms: u64 } = "daemon-stalled", "This daemon was stalled for {late_ms} ms.";
    Completed { action: String, resource: String, took_ms: u64 } = "operation-completed", "{action} of {resource} completed in {took_ms} ms.";
    Failed { action: String, resource: String, took_ms: u64, why: String } = "operation-failed",
        "{action} of {resource} FAILED after {took_ms} ms: {why}.";
    Planned { trigger: String, steps: String } = "planned", "Planned ({trigger}): {steps}.";
    Blocked { what: String, code: String, why: String } = "blocked", "{what} is blocked [{code}]: {why}.";
    NoProgress { count: u64 } = "no-progress", "{count} consecutive transitions made no progress; delaying the next one.";
    RestartHeld { resource: String, node: NodeName, left_ms: u64 } = "restart-held",
        "Restarting {resource} on {node} in {left_ms} ms, after the other instances have detected its failure.";
    MembersUnchanged { why: String } = "members-unchanged", "The membership was not changed: {why}.";
    LinkUp { link: u64, node: NodeName } = "link-up", "Link {link} to {node} is up.";
    LinkDown { link: u64, node: NodeName, why: String } = "link-down", "Link {link} to {node} is down: {why}.";
    Fenced { node: NodeName, evidence: String, took_ms: u64 } = "node-fenced", "{node} was fenced ({evidence}) after {took_ms} ms.";
    FencingRefuted { node: NodeName } = "fencing-refuted",
        "{node} is responding although its power-off was confirmed: its fence device cannot be trusted. Its resources stay blocked until \
         another device fences it, or you power it off and run `quorate fence confirm {node}`.";
    PeerLost { node: NodeName, detail: String } = "node-lost", "{node} was lost: {detail}.";
}

impl LogLine {
    /// The line for a peer that stopped responding.
    #[must_use]
    pub fn peer_lost(node: &NodeName, event: &NodeEvent) -> Self {
        let detail = match event {
            NodeEvent::Silent { silent_ms, detail } => {
                format!("no response for {silent_ms} ms{detail}")
            }
            event => format!("it {event}"),
        };
        Self::PeerLost {
            node: node.clone(),
            detail,
        }
    }
}
