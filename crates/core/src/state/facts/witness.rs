//! Witnesses: voters that run nothing but what the operator ties to them.

use quorate_model::cib::{Configuration, Constraint, Location, Resource, RulePart};
use quorate_model::pattern::Names;

use crate::base::ids::NodeName;
use crate::state::ClusterState;

/// A witness takes part in decisions only where a constraint names it, or where it may still be running what one named it for.
#[must_use]
pub fn takes_part(state: &ClusterState, name: &NodeName) -> bool {
    let is_witness = state.is_witness(name);
    !is_witness || is_named(state, name) || state.held_by(name).next().is_some()
}

fn is_named(state: &ClusterState, name: &NodeName) -> bool {
    state
        .configuration
        .constraints
        .iter()
        .any(|constraint| names_node(constraint, name))
}

fn names_node(constraint: &Constraint, name: &NodeName) -> bool {
    let Constraint::Location(location) = constraint else {
        return false;
    };
    let is_it = |text: &str| text.eq_ignore_ascii_case(&name.0);
    location.node.as_deref().is_some_and(is_it)
        || location
            .rules
            .iter()
            .flat_map(|rule| &rule.parts)
            .any(|part| {
                matches!(part, RulePart::Expression { attribute, value: Some(value), .. }
                if attribute == "#uname" && is_it(value))
            })
}

/// Resources that no constraint ties to a witness must not run there.
pub(super) fn bans(state: &ClusterState) -> Vec<Constraint> {
    let configuration = &state.configuration;
    let mut bans = Vec::new();
    let witnesses = state
        .members
        .iter()
        .filter(|(name, member)| member.is_witness && takes_part(state, name));
    for (witness, _) in witnesses {
        for resource in &configuration.resources {
            let names = Vec::from_iter(resource.ids());
            let Some(id) = names.first() else { continue };
            let is_tied = configuration.constraints.iter().any(|constraint| {
                matches!(constraint, Constraint::Location(location)
                    if is_about(location, resource, &names, configuration))
                    && names_node(constraint, witness)
            });
            if !is_tied {
                bans.push(Constraint::Location(Location {
                    id: format!("witness-{witness}-not-{id}"),
                    resource: Some((*id).to_owned()),
                    node: Some(witness.0.clone()),
                    score: Some("-INFINITY".to_owned()),
                    ..Location::default()
                }));
            }
        }
    }
    bans
}

/// Whether a constraint speaks of a resource or of something in it: under its own name, that of a tag or template, in a
/// set, or by a pattern.
fn is_about(
    location: &Location,
    resource: &Resource,
    names: &[&str],
    configuration: &Configuration,
) -> bool {
    let is_one = |name: &str| {
        let primitives = resource.primitives().iter();
        names.contains(&name)
            || primitives
                .filter_map(|primitive| primitive.template.as_deref())
                .any(|template| template == name)
    };
    let means = |name: &String| {
        let tag = configuration.tags.iter().find(|tag| tag.id == *name);
        is_one(name) || tag.is_some_and(|tag| tag.references.iter().any(|name| is_one(name)))
    };
    let pattern = location.pattern.as_deref();
    let mut members = location.sets.iter().flat_map(|set| &set.members);
    location.resource.as_ref().is_some_and(means)
        || members.any(means)
        || pattern
            .and_then(Names::parse)
            .is_some_and(|chosen| chosen.find(names[0]).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Member;

    #[test]
    fn whatever_name_ties_a_resource_to_a_witness_counts() {
        const RESOURCES: &str = "\
node w
rsc_template box ocf:heartbeat:Dummy
primitive a ocf:heartbeat:Dummy
primitive b ocf:heartbeat:Dummy
primitive c ocf:heartbeat:Dummy
primitive d @box
primitive e ocf:heartbeat:Dummy
group g a b
clone cs c
tag t e
";
        let free = |location: &str| -> Vec<String> {
            let mut state = ClusterState {
                configuration: crate::state::document::derive(&format!(
                    "{RESOURCES}location l {location}\n"
                )),
                ..ClusterState::default()
            };
            let witness = Member {
                is_witness: true,
                ..Member::default()
            };
            state.members.insert(NodeName::from("w"), witness);
            let bans: Vec<String> = bans(&state)
                .into_iter()
                .filter_map(|ban| match ban {
                    Constraint::Location(ban) => ban.resource,
                    _ => None,
                })
                .collect();
            let all = ["g", "cs", "d", "e"].map(str::to_owned);
            all.into_iter().filter(|id| !bans.contains(id)).collect()
        };
        assert_eq!(free("g 100: w"), ["g"]);
        assert_eq!(free("b 100: w"), ["g"], "a member");
        assert_eq!(free("c 100: w"), ["cs"], "what is cloned");
        assert_eq!(free("box 100: w"), ["d"], "a template");
        assert_eq!(free("t 100: w"), ["e"], "a tag");
        assert_eq!(free("{ d e } 100: w"), ["d", "e"], "a set");
        assert_eq!(free("/^[ce]/ 100: w"), ["cs", "e"], "a pattern");
        assert_eq!(free("g rule 100: #uname eq w"), ["g"], "a rule");
    }
}
