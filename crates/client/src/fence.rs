//! What precedes a fencing that an operator asks for: its effect, and the handover of the lead.

use std::time::{Duration, Instant};

use quorate_core::api::admin::{LocalView, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, MemberRole, devices};

use crate::configure::{Current, Impact};
use crate::connection::{self, Client};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};

/// How long another node may take to lead.
pub const HANDOVER: Duration = Duration::from_secs(60);

/// The lead is not handed over where the next one lags behind, or an election comes between: it is asked for again.
const ASKED_AGAIN: Duration = Duration::from_secs(10);

/// What fencing a node would do, as lines for the operator.
pub fn effect(current: &Current, node: &NodeName) -> String {
    let effect = Impact::of_fencing(current, node).text();
    if !devices::levels(&current.state, node).is_empty() {
        return effect;
    }
    let why = devices::why_none(&current.state, node);
    format!("This is expected to fail: {why}. If {node} were powered off:\n{effect}")
}

/// The leader does not fence itself: another voter leads before its turn comes.
pub fn hand_over_lead(context: &Context, node: &str, own: &str, patience: Duration) -> Result<()> {
    let (state, local) = connection::fetch(context)?;
    let leads = |local: &LocalView| local.leader.as_ref().is_some_and(|leader| leader.0 == node);
    if !leads(&local) {
        return Ok(());
    }
    let is_there = |name: &NodeName| {
        name.0 == own
            || local
                .peers
                .iter()
                .any(|peer| peer.name == *name && peer.has_contact)
    };
    let mut others: Vec<&NodeName> = state
        .members
        .iter()
        .filter(|(name, member)| {
            name.0 != node && member.role == MemberRole::Voter && is_there(name)
        })
        .map(|(name, _)| name)
        .collect();
    // This node first: it is not reset before the end.
    others.sort_by_key(|name| name.0 != own);
    let Some(next) = others.first() else {
        return Err(Error::new(
            ErrorCode::NotFenced,
            format!(
                "cannot fence the leader `{node}`: no other voting node is available to take over"
            ),
            "`quorate status` shows the nodes",
        ));
    };
    let end = Instant::now() + patience;
    let is_handed_over =
        |_: &ClusterState, local: &LocalView| local.leader.is_some() && !leads(local);
    loop {
        Client::connect(context)?.ask(&Request::Transfer {
            node: (*next).clone(),
        })?;
        let left = end.saturating_duration_since(Instant::now());
        if connection::wait_for(context, left.min(ASKED_AGAIN), &is_handed_over)?.is_some() {
            return Ok(());
        }
        if Instant::now() >= end {
            return Err(Error::new(
                ErrorCode::NotFenced,
                format!("nothing was fenced: {node} is still the leader"),
                format!("check `quorate status` for why {next} cannot take over, then retry"),
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::admin::Response;
    use quorate_fixtures::{FakeDaemon, cluster, shows};

    use super::*;
    use crate::error::Exit;

    /// It went on telling of its changes, and the command waited for ever; without any it was said not to answer.
    #[test]
    fn a_leader_that_keeps_the_lead_is_not_fenced_and_that_is_said() {
        for changes in [1, 1_000] {
            let (state, local) = cluster();
            let daemon = FakeDaemon::start(move |request| match request {
                Request::Watch => vec![shows(&state, &local); changes],
                Request::State => vec![shows(&state, &local)],
                _ => vec![Response::Done {
                    text: String::new(),
                    index: Default::default(),
                }],
            });
            let patience = Duration::from_millis(50);
            let context = Context {
                socket: daemon.socket.clone(),
                yes: true,
                ..Context::of_tool()
            };
            let error = hand_over_lead(&context, "n1", "n2", patience).unwrap_err();
            assert_eq!(error.reason, "nothing was fenced: n1 is still the leader");
            assert_eq!(error.exit, Exit::Failed);
        }
    }
}
