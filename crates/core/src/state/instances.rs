//! How the instances of clones are named and counted.

use std::collections::BTreeSet;

use quorate_model::cib::{CloneChild, CloneResource, Configuration, Primitive, Resource};
use quorate_scheduler::plan::{Action, Plan};

use crate::state::ClusterState;
use crate::state::{document, view};

/// Resources of which several nodes may run an instance under the same name. The only instance of a clone is none of them.
#[must_use]
pub fn anonymous(configuration: &Configuration) -> BTreeSet<String> {
    let is_anonymous = |resource: &&Resource| match resource {
        Resource::Clone(it) => !is_unique(configuration, it) && !is_single(configuration, it),
        other => matches!(other, Resource::Bundle(_)),
    };
    let resources = configuration.resources.iter().filter(is_anonymous);
    let primitives = resources.flat_map(Resource::primitives);
    primitives.map(|it| it.id.clone()).collect()
}

/// Lowers the `clone-max` of anonymous clones for a plan with a single node, where all instances but one stay stopped anyway. It is
/// lowered to 2, because a clone of one instance is not anonymous.
pub(super) fn limit_anonymous(configuration: &mut Configuration) {
    for index in 0..configuration.resources.len() {
        let resource = &configuration.resources[index];
        if matches!(resource, Resource::Clone(clone) if !is_unique(configuration, clone))
            && let Resource::Clone(clone) = &mut configuration.resources[index]
        {
            let pairs = clone.sets.iter_mut().flat_map(|set| &mut set.pairs);
            let limits = pairs.filter(|pair| pair.name == "clone-max");
            for limit in limits.filter_map(|pair| pair.value.as_mut()) {
                if quorate_scheduler::score::parse(limit) > 2 {
                    *limit = "2".to_owned();
                }
            }
        }
    }
}

/// As the scheduler has it ([`quorate_scheduler::resolve::Copies::unique`]).
fn is_unique(configuration: &Configuration, clone: &CloneResource) -> bool {
    // Init scripts cannot tell instances apart.
    let is_script = |own: &Primitive| own.class.as_deref() == Some("lsb");
    let has_script = match &clone.child {
        CloneChild::Primitive(primitive) => is_script(primitive),
        CloneChild::Group(group) => group.members.iter().any(is_script),
    };
    // More than one instance a node makes sense only where they can be told apart.
    let are_several =
        || number(configuration, clone, "clone-node-max").is_some_and(|most| most > 1);
    !has_script
        && meta(configuration, clone, "globally-unique").map_or_else(are_several, document::is_true)
}

/// It has one instance at most, whichever of its rules hold.
fn is_single(configuration: &Configuration, clone: &CloneResource) -> bool {
    let own = view::meta_in_order(configuration, &clone.sets);
    for set in own.into_iter().chain(view::all_defaults(configuration)) {
        match document::value(set, "clone-max").map(quorate_scheduler::score::parse) {
            Some(1) if set.rule.is_none() => return true,
            Some(1) | None => {}
            Some(_) => return false,
        }
    }
    false
}

fn meta<'c>(
    configuration: &'c Configuration,
    clone: &'c CloneResource,
    name: &str,
) -> Option<&'c str> {
    let own = view::meta_in_order(configuration, &clone.sets);
    let mut sets = own.into_iter().chain(view::defaults(configuration));
    sets.find_map(|set| document::value(set, name))
}

fn number(configuration: &Configuration, clone: &CloneResource, name: &str) -> Option<usize> {
    meta(configuration, clone, name)?.parse().ok()
}

/// The clone that gives each instance of this primitive a number of its own.
#[must_use]
pub fn numbering<'c>(configuration: &'c Configuration, id: &str) -> Option<&'c CloneResource> {
    view::clone_of(configuration, id).filter(|clone| is_unique(configuration, clone))
}

/// Whether this is an instance beyond its clone's `clone-max`. No plan looks for it, as for all that is configured no more.
#[must_use]
pub fn is_surplus(state: &ClusterState, instance: &str) -> bool {
    let surplus = || {
        let (id, place) = instance.split_once(':')?;
        let clone = numbering(&state.configuration, id)?;
        let by_default = || {
            let nodes = state.members.keys();
            let nodes = nodes.filter(|name| crate::state::facts::takes_part(state, name));
            nodes
                .count()
                .saturating_mul(number(&state.configuration, clone, "clone-node-max").unwrap_or(1))
        };
        let most = number(&state.configuration, clone, "clone-max").unwrap_or_else(by_default);
        Some(place.parse::<usize>().ok()? >= most)
    };
    surplus() == Some(true)
}

/// The plan with anonymous instances under the names that executors, histories and holders know them by: without a
/// number. A node runs one of them at most, and which number the policy gives it changes from plan to plan; an executor
/// that went by the number would take `web:0` and `web:1` for two things, and begin one while the other runs.
#[must_use]
pub fn without_numbers(mut plan: Plan) -> Plan {
    plan.actions.iter_mut().for_each(forget_number);
    plan
}

pub(crate) fn forget_number(action: &mut Action) {
    let Some(resource) = &mut action.resource else {
        return;
    };
    let is_numbered = resource
        .id
        .strip_prefix(resource.instance.as_str())
        .is_some_and(|rest| rest.starts_with(':'));
    if !is_numbered {
        return;
    }
    if let Some(rest) = action.key.strip_prefix(resource.id.as_str()) {
        action.key = format!("{}{rest}", resource.instance);
    }
    resource.id.clone_from(&resource.instance);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_anonymous_clones_are_limited_and_they_stay_anonymous() {
        let clones = |[large, single, unique]: [u32; 3]| {
            document::derive(&format!(
                "primitive a ocf:t:a\nclone large a meta clone-max={large}\n\
             primitive b ocf:t:b\nclone single b meta clone-max={single}\n\
             primitive c ocf:t:c\nclone unique c meta clone-max={unique} globally-unique=true\n"
            ))
        };
        let mut configuration = clones([500, 1, 500]);
        limit_anonymous(&mut configuration);
        assert_eq!(configuration, clones([2, 1, 500]));
        assert_eq!(anonymous(&configuration), ["a".to_owned()].into());
    }
}
