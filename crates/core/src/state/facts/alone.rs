//! What the operator has the cluster leave alone, what goes on for that on a node that was lost, and what nobody can look at any more.

use std::collections::BTreeSet;

use quorate_model::cib::{AttributeSet, Configuration, Node, Primitive};

use crate::base::ids::{NodeName, base};
use crate::state::{ClusterState, NodeStatus, OpRecord, Presence, ResourceRecord};
use crate::state::{document, view};

use super::{is_fencing_enabled, set_meta};

/// Whether the operator wants a resource left alone: it stays when its node leaves, or loses the others.
#[must_use]
pub fn is_left_alone(state: &ClusterState, node: &NodeName, id: &str) -> bool {
    is_resting(state, node) || why_left_alone(&state.configuration, base(id)).is_some()
}

/// The primitives that are in a maintenance of their own: their monitors are ended.
#[must_use]
pub fn unwatched(configuration: &Configuration) -> BTreeSet<&str> {
    let primitives = view::all_meta_sets(configuration);
    let resting =
        primitives.filter(|(_, own)| say_so(configuration, own, Rules::Hold) == Some(MAINTENANCE));
    resting
        .map(|(primitive, _)| primitive.id.as_str())
        .collect()
}

const MAINTENANCE: &str = "maintenance=true";

/// Whether the node is in maintenance, by itself or with the whole cluster.
#[must_use]
pub fn is_resting(state: &ClusterState, node: &NodeName) -> bool {
    let set_at_run_time = state
        .node(node)
        .and_then(|status| status.permanent.get("maintenance"));
    let mut configured = state.configuration.nodes.iter();
    let configured = configured.find(|known| known.uname.eq_ignore_ascii_case(&node.0));
    let rests = match set_at_run_time {
        Some(value) => document::is_true(value),
        None => configured.is_some_and(rests),
    };
    rests || super::is_in_maintenance(state)
}

/// Whether a node's statement has it in maintenance.
fn rests(node: &Node) -> bool {
    let said = node
        .sets
        .iter()
        .find_map(|set| document::value(set, "maintenance"));
    said.is_some_and(document::is_true)
}

/// The nodes that are in maintenance by their statements.
pub fn resting_nodes(configuration: &Configuration) -> BTreeSet<&str> {
    let nodes = configuration.nodes.iter().filter(|node| rests(node));
    nodes.map(|node| node.uname.as_str()).collect()
}

/// What is assumed of defaults with a rule, which only the scheduler can judge, where they have something left alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rules {
    /// Then nothing is recovered that may be running, and no watchdog resets a host in a maintenance window.
    Hold,
    /// What is left alone then is so at all times.
    DoNotHold,
}

/// What of these meta attributes, or else of the defaults, has a primitive left alone.
fn say_so(
    configuration: &Configuration,
    own: &[&AttributeSet],
    rules: Rules,
) -> Option<&'static str> {
    let defaults = view::all_defaults(configuration);
    let says = |name, truth| {
        let said = own.iter().chain(&defaults).find_map(|set| {
            let is_so = document::is_true(document::value(set, name)?) == truth;
            // At other times than those of a rule that says the opposite, weaker sets count.
            (set.rule.is_none() || is_so && rules == Rules::Hold).then_some(is_so)
        });
        said == Some(true)
    };
    if says("maintenance", true) {
        return Some(MAINTENANCE);
    }
    says("is-managed", false).then_some("is-managed=false")
}

/// What a primitive's own settings, or the defaults, say against its management.
#[must_use]
pub fn why_left_alone(configuration: &Configuration, id: &str) -> Option<&'static str> {
    say_so(
        configuration,
        &view::meta_sets(configuration, id),
        Rules::Hold,
    )
}

/// The primitives that are left alone by their own settings or by the defaults, at least at times.
#[must_use]
pub fn left_alone(configuration: &Configuration) -> BTreeSet<&str> {
    left_alone_where(configuration, Rules::Hold)
}

/// The primitives that are left alone under this assumption.
#[must_use]
pub fn left_alone_where(configuration: &Configuration, rules: Rules) -> BTreeSet<&str> {
    let primitives = view::all_meta_sets(configuration);
    let alone = primitives.filter(|(_, own)| say_so(configuration, own, rules).is_some());
    alone.map(|(primitive, _)| primitive.id.as_str()).collect()
}

/// Whether what a lost node held may go on there for ever, and no device is to end it: it was cut off in maintenance, or counts on a
/// fencing that was switched off since. Nobody but an operator can tell when it is over.
#[must_use]
pub fn runs_on(state: &ClusterState, status: &NodeStatus) -> bool {
    let goes_on = status.runs_on || status.awaits_fencing;
    status.presence == Presence::Lost && goes_on && !is_fencing_enabled(state)
}

/// What a probe answers where the agent, or the program that it is for, is missing.
const NOT_INSTALLED: i32 = 5;
/// What it answers where the agent refuses its parameters on that node.
const INVALID: i32 = 2;

/// Whether a probe's answer says that the resource cannot be run there, nor looked for. The scheduler takes that for stopped, which holds
/// only where it never ran.
#[must_use]
pub fn cannot_look(rc: i32) -> bool {
    matches!(rc, NOT_INSTALLED | INVALID)
}

/// Whether the last that was done with a resource was such a probe.
#[must_use]
pub fn is_blind(record: &ResourceRecord) -> bool {
    record.operations.iter().any(|(key, last)| {
        cannot_look(last.rc) && last.operation == "monitor" && key.ends_with("_last_0")
    })
}

/// What ran on nodes where it is not installed any more, or its agent refuses the parameters. Agents look for the program first, so this does not tell whether it has stopped: a
/// database goes on when its package is removed.
fn out_of_sight(state: &ClusterState) -> impl Iterator<Item = (&NodeName, &str)> {
    let mut found = Vec::new();
    for (node, status) in &state.nodes {
        for (id, _) in status.resources.iter().filter(|(_, it)| is_blind(it)) {
            let holder = state.holder(node, id);
            if status.presence == Presence::Online && holder.is_some_and(|it| !it.is_open) {
                found.push((node, id.as_str()));
            }
        }
    }
    found.sort_unstable_by_key(|(node, id)| (*id, *node));
    found.into_iter()
}

/// What may be running where nobody can tell: on such a lost node, on one that left it alone when it was shut down or ran out of its time,
/// or where it is not installed any more. Of a clone only what is promoted there: another copy does no harm.
#[must_use]
pub fn left_running(state: &ClusterState) -> Vec<(&NodeName, &str)> {
    let is_away = |status: &NodeStatus| {
        matches!(status.presence, Presence::Left | Presence::Expired) || runs_on(state, status)
    };
    let away = state.nodes.iter().filter(|(_, status)| is_away(status));
    let mut held: Vec<(&NodeName, &str)> = away
        .flat_map(|(node, _)| state.held_by(node).map(move |id| (node, id)))
        .chain(out_of_sight(state))
        .collect();
    if !held.is_empty() {
        let anonymous = crate::state::instances::anonymous(&state.configuration);
        held.retain(|(node, id)| {
            !anonymous.contains(base(id))
                || is_promoted(state, node, id)
                || state.holders[*id][*node].may_be_promoted
        });
    }
    held
}

/// Whether the history says that an instance is promoted there: the last entry that tells its role counts.
#[must_use]
pub fn is_promoted(state: &ClusterState, node: &NodeName, id: &str) -> bool {
    let record = state.record(node, id);
    let known = record
        .into_iter()
        .flat_map(|record| record.operations.values());
    let told = known.filter_map(|entry| Some((entry.call_id, tells_promoted(entry)?)));
    told.max().is_some_and(|(_, is_promoted)| is_promoted)
}

/// Whether an instance was promoted by then; `None`: it does not say.
#[must_use]
pub fn tells_promoted(entry: &OpRecord) -> Option<bool> {
    match (entry.operation.as_str(), entry.rc) {
        // It may be as promoted as before.
        ("demote", rc) if rc != 0 || entry.status != 0 => Some(true),
        _ if entry.status != 0 => None,
        ("promote", 0) | ("monitor", 8 | 9 | 191) => Some(true),
        ("start" | "stop" | "demote", 0) | ("monitor", 0 | 7 | 190) => Some(false),
        _ => None,
    }
}

/// The same for the operator: what, why it starts nowhere, the way out.
pub fn what_is_left_running(
    state: &ClusterState,
) -> impl Iterator<Item = (String, String, String)> + use<> {
    let told = left_running(state).into_iter().map(|(node, id)| {
        let status = state.node(node);
        if status.is_some_and(|status| status.presence == Presence::Online) {
            let known = status.and_then(|status| status.resources.get(id));
            let agent = known.filter(|known| !known.agent.is_empty());
            let agent = agent.map_or_else(String::new, |known| {
                format!(" (it was started by {})", known.agent)
            });
            let why = format!(
                "it may still be running on {node} and cannot be probed: it is no longer installed there, or its agent rejects the \
                 parameters{agent}"
            );
            let way_out = format!(
                "reinstall it or fix the parameters, then run `quorate reprobe {node}`; or reboot the node with `quorate fence {node}`"
            );
            return (id.to_owned(), why, way_out);
        }
        let why = if status.is_some_and(|status| status.awaits_fencing) {
            format!(
                "it may still be running on {node}, which may have been lost before it received stonith-enabled=false"
            )
        } else {
            format!(
                "it may still be running on {node}, which was not required or not able to stop it when it went offline"
            )
        };
        let way_out = format!(
            "bring {node} back online, or verify that it is powered off and run `quorate fence confirm {node}`"
        );
        (id.to_owned(), why, way_out)
    });
    told.collect::<Vec<_>>().into_iter()
}

/// What may be running where nobody can tell is left alone everywhere, until somebody can, or an operator says that the node is off.
pub(super) fn leave(configuration: &mut Configuration, state: &ClusterState) {
    let held: Vec<&str> = left_running(state)
        .into_iter()
        .map(|(_, id)| base(id))
        .collect();
    if !held.is_empty() {
        let is_held = |own: &Primitive| held.contains(&own.id.as_str());
        set_meta(configuration, ("is-managed", "false"), is_held);
    }
}
