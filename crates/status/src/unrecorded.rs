//! What a node without quorum really runs. The log cannot record that it has stopped its resources, or that it has rebooted.

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::{Incarnation, NodeName};
use quorate_core::state::ClusterState;
use quorate_core::state::apply::record_history;

use super::activity::{self, Role};

/// The state with the answering node's own results. For display only: no decision of the cluster rests on it.
pub fn added(mut state: ClusterState, local: &LocalView) -> ClusterState {
    let name = NodeName::from(local.name.as_str());
    let Some(own) = state.nodes.get_mut(&name) else {
        return state;
    };
    let is_known = local.incarnation != Incarnation::default();
    let has_rebooted =
        !local.has_quorum && is_known && own.incarnation.boot != local.incarnation.boot;
    if has_rebooted {
        own.resources.clear();
        own.transient.clear();
    }
    for report in &local.unrecorded {
        // The log may have taken it in before the leader could say so.
        if report.session != own.report_session || report.number > own.last_report {
            record_history(own, report);
        }
    }
    let has_stopped = |id: &str| match own.resources.get(id) {
        Some(record) => {
            local.unrecorded.iter().any(|report| report.resource == id)
                && activity::of(record, false).role == Role::Stopped
        }
        None => has_rebooted,
    };
    state.holders.retain(|id, nodes| {
        if has_stopped(id) {
            nodes.remove(&name);
        }
        !nodes.is_empty()
    });
    state
}
