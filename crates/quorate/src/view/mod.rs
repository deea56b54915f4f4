//! What operators see of the cluster, derived from one `State` response without further questions.

pub mod activity;
pub mod cause;
pub mod console;
pub mod crm_mon;
pub mod crm_mon_parts;
pub mod crm_mon_xml;
pub mod explanation;
pub mod failed;
pub mod fence_events;
pub mod galera;
pub mod history;
pub mod instances;
pub mod lines;
pub mod links;
pub mod matrix;
pub mod metrics;
pub mod picture;
pub mod report;
pub mod resources;
pub mod text;
pub mod top;
pub mod treatment;
mod unrecorded;
mod watchdog;
pub mod web;
pub mod when;
pub mod xml;

use std::time::{Duration, Instant};

use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::base::ids::LogIndex;
use quorate_core::state::ClusterState;

use crate::cli::context::Context;
use crate::cli::error::{Error, ErrorCode, Exit, Result};
use crate::client::{Client, unexpected};

/// Asks the daemon of this host for the state.
pub fn fetch(context: &Context) -> Result<(ClusterState, LocalView)> {
    decode(Client::connect(context)?.ask(&Request::State)?)
}

/// How long a node may take to apply what is in the log.
const APPLIED_WITHIN: Duration = Duration::from_secs(30);
/// A socket's clock may be early by so much.
const SOCKET_CLOCK: Duration = Duration::from_millis(20);

/// The state as soon as the daemon of this host has applied that entry: it may lag behind the node that has answered.
pub fn fetch_applied(context: &Context, index: LogIndex) -> Result<(ClusterState, LocalView)> {
    let has_it = |state: &ClusterState, _: &LocalView| state.applied >= index;
    wait_for(context, APPLIED_WITHIN, &has_it)?.ok_or_else(|| {
        Error::new(
            ErrorCode::NotCaughtUp,
            format!(
                "this node did not catch up with the cluster within {} s",
                APPLIED_WITHIN.as_secs()
            ),
            "check `quorate status`, then retry",
        )
    })
}

/// The first state of which that is true; none where the time is over before.
pub fn wait_for(
    context: &Context,
    limit: Duration,
    is_it: &dyn Fn(&ClusterState, &LocalView) -> bool,
) -> Result<Option<(ClusterState, LocalView)>> {
    let end = Instant::now() + limit;
    let mut client = Client::connect(context)?;
    client.send(&Request::Watch)?;
    loop {
        let left = end.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(None);
        }
        client.timeout(Some(left + SOCKET_CLOCK));
        match client.receive() {
            Ok(response) => {
                let (state, local) = decode(response)?;
                if is_it(&state, &local) {
                    return Ok(Some((state, local)));
                }
            }
            // Nothing has changed meanwhile.
            Err(_) if Instant::now() >= end => return Ok(None),
            Err(error) => return Err(error),
        }
    }
}

/// Unpacks a `State` response. Without quorum, the state is completed with what the answering node knows about itself.
pub fn decode(response: Response) -> Result<(ClusterState, LocalView)> {
    match response {
        Response::State { state, local } => ClusterState::decode(&state)
            .map(|state| (unrecorded::added(state, &local), local))
            .map_err(|e| Error::new(ErrorCode::Protocol, e.to_string(), "").exit(Exit::Failed)),
        other => Err(unexpected(&other)),
    }
}

#[cfg(test)]
pub(crate) mod tests;
