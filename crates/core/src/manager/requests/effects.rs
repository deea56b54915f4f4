//! What a request will really change: the facts behind an answer that promises nothing else.

use std::collections::BTreeSet;

use quorate_model::cib::Resource;

use crate::base::ids::{NodeName, base};
use crate::state::ClusterState;
use crate::state::facts::{self, Rules};
use crate::state::view;

/// The nodes on which a resource, or a part of it, may be running.
pub(super) fn active_on<'s>(state: &'s ClusterState, resource: &str) -> BTreeSet<&'s NodeName> {
    let leaves = view::leaves(&state.configuration, resource);
    let holders = state.holders.iter();
    let own = holders.filter(|(id, _)| leaves.iter().any(|leaf| leaf == base(id)));
    own.flat_map(|(_, nodes)| nodes.keys()).collect()
}

/// All members of the group, clone or bundle that these primitives belong to.
pub(super) fn members_with<'s>(state: &'s ClusterState, leaves: &[String]) -> BTreeSet<&'s str> {
    let mut wholes = state
        .configuration
        .resources
        .iter()
        .map(Resource::primitives);
    let members = wholes.find(|members| members.iter().any(|it| leaves.contains(&it.id)));
    let members = members.into_iter().flatten();
    members.map(|member| member.id.as_str()).collect()
}

/// Why the cluster does not act on a resource, or on a part of it, if so. With `node` only its instances there count.
pub(super) fn why_unmanaged(
    state: &ClusterState,
    resource: &str,
    node: Option<&NodeName>,
) -> Option<String> {
    if facts::is_in_maintenance(state) {
        return Some("the cluster is in maintenance".to_owned());
    }
    let unmanaged = facts::left_alone_where(&state.configuration, Rules::DoNotHold);
    let leaves = view::leaves(&state.configuration, resource);
    if let Some(leaf) = leaves.iter().find(|it| unmanaged.contains(it.as_str())) {
        let setting = facts::why_left_alone(&state.configuration, leaf)?;
        return Some(format!("{leaf} is unmanaged ({setting})"));
    }
    let mut nodes = active_on(state, resource).into_iter();
    let resting =
        nodes.find(|it| node.is_none_or(|node| node == *it) && facts::is_resting(state, it))?;
    Some(format!("{resting} is in maintenance"))
}

/// A list of names for a sentence; a long one is cut.
pub(super) fn listed(names: impl IntoIterator<Item = impl ToString>) -> String {
    const NAMED_MAX: usize = 10;
    let names: BTreeSet<String> = names.into_iter().map(|it| it.to_string()).collect();
    let named: Vec<&str> = names.iter().take(NAMED_MAX).map(String::as_str).collect();
    match names.len() - named.len() {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}
