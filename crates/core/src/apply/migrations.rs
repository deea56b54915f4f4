//! What a live migration brings runs on with what it was started with, whatever is configured by then. Only its source's history tells that,
//! and may be gone when it arrives: so its holder on the target keeps it from the intent on.

use super::results::undegraded;
use crate::entry::{Intent, Report};
use crate::event::{Digests, Outcome};
use crate::executor::OF_NOBODY;
use crate::ids::NodeName;
use crate::state::ClusterState;

/// The digests of what an intent is about to bring.
pub(super) fn brings(state: &ClusterState, intent: &Intent) -> Option<Box<Digests>> {
    let source = intent.source.as_ref()?;
    // The intent to take it up follows the one to send it away.
    let earlier = || kept(state, &intent.node, &intent.resource);
    let digests = started_with(state, source, &intent.resource).or_else(earlier);
    digests.cloned().map(Box::new)
}

fn started_with<'s>(state: &'s ClusterState, node: &NodeName, id: &str) -> Option<&'s Digests> {
    let known = state.node(node)?.resources.get(id)?;
    // A probe that has found it stands for its start.
    let begun = known.operations.values().filter(|known| {
        let is_probe = known.operation == "monitor" && known.interval_ms == 0;
        let has_begun = matches!(known.operation.as_str(), "start" | "migrate_from");
        undegraded(known.rc) == 0 && known.status == 0 && (is_probe || has_begun)
    });
    begun.max_by_key(|known| known.call_id)?.digests.as_ref()
}

fn kept<'s>(state: &'s ClusterState, node: &NodeName, id: &str) -> Option<&'s Digests> {
    state.holders.get(id)?.get(node)?.brought.as_deref()
}

/// A result that stands for its start says what it has brought, not what the agent was called with; until a reload has worked.
pub(super) fn correct(state: &mut ClusterState, node: &NodeName, report: &mut Report) {
    let is_well = matches!(report.result.outcome, Outcome::Exited(rc) if undegraded(rc) == 0);
    let nodes = state.holders.get_mut(&report.resource).filter(|_| is_well);
    let Some(holder) = nodes.and_then(|nodes| nodes.get_mut(node)) else {
        return;
    };
    // A reload has failed since.
    let digests = report.result.digests.as_ref();
    let is_doubted = digests.is_some_and(|digests| digests.all == OF_NOBODY);
    match (report.operation.as_str(), report.interval_ms) {
        ("reload" | "reload-agent", _) => holder.brought = None,
        ("migrate_from" | "monitor", 0) if !is_doubted => {
            if let Some(brought) = holder.brought.as_deref()
                && report.result.digests.as_ref() != Some(brought)
                && !crate::seeded::has(crate::seeded::Bug::BroughtForgotten)
            {
                report.result.digests = Some(brought.clone());
            }
        }
        _ => {}
    }
}
