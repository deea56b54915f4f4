//! `crm_resource --wait`: until the cluster has nothing left to do, on whichever node it is run.

use std::time::{Duration, Instant};

use quorate_core::api::admin::LocalView;
use quorate_core::manager::runner::is_free;
use quorate_core::state::ClusterState;
use quorate_core::state::facts::{Quorum, cib};

use super::cluster::{Cluster, Said};

/// `CRM_EX_TIMEOUT`.
const TIMED_OUT: u8 = 124;
const DEFAULT_TIMEOUT_MS: u64 = 3_600_000;
const EVERY: Duration = Duration::from_millis(250);

/// Waits until the cluster is idle twice in a row: a change made on another node a moment ago may not have arrived the first time.
pub fn until_idle(cluster: &mut dyn Cluster, timeout_ms: Option<u64>) -> Result<Said, Said> {
    if let Some(file) = quorate_client::cib_file::selected()? {
        return Err(file.needs_cluster().into());
    }
    let began = Instant::now();
    let limit = Duration::from_millis(timeout_ms.unwrap_or(DEFAULT_TIMEOUT_MS));
    let mut was_idle = false;
    loop {
        let (state, local) = cluster.state()?;
        match pending(&state, &local) {
            None if was_idle => return Ok(Said::nothing()),
            Some(what) if began.elapsed() > limit => {
                return Err(Said::failed(
                    TIMED_OUT,
                    format!("timed out while waiting for {what}"),
                ));
            }
            pending => was_idle = pending.is_none(),
        }
        std::thread::sleep(EVERY);
    }
}

/// An operation that runs, or that the leader has yet to begin.
fn pending(state: &ClusterState, local: &LocalView) -> Option<String> {
    if local.leader.is_none() {
        return Some("quorum".to_owned());
    }
    if let Some(transition) = &local.transition {
        let first = transition.running.first().cloned();
        return first.or_else(|| Some(format!("transition {}", transition.number)));
    }
    let options = quorate_status::inputs::options(local.wall_ms / 1_000);
    let plan = quorate_scheduler::schedule(&cib(state, Quorum::Has, local.wall_ms), &options);
    let action = plan.actions.iter().find(|action| !is_free(action.kind))?;
    let node = action.node.as_deref().unwrap_or("-");
    Some(format!("{} on {node}", action.key))
}
