//! Log lines that the lab and the benchmarks read back from the journal. They are not stored, so their wording may change.

use super::NodeEvent;
use crate::ids::NodeName;

stored_reasons! {
    /// A line of a daemon's log. Log it with `to_string`, and recognise it with [`LogLine::read`].
    LogLine;
    Leading { term: u64 } = "leading", "This node is the leader in term {term}.";
    Stalled { late_ms: u64 } = "daemon-stalled", "This daemon was stalled for {late_ms} ms.";
    Completed { action: String, resource: String, took_ms: u64 } = "operation-completed", "{action} of {resource} completed in {took_ms} ms.";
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
