//! How important what runs on a node is: of two that cut each other off, the one with more of it survives.

use quorate_model::cib::{
    AttributeSet, CloneChild, Configuration, Group, Primitive, Resource, SetKind,
};

use crate::document;
use crate::ids::{NodeName, base};
use crate::state::ClusterState;

/// What `INFINITY` counts.
const INFINITY: u64 = 1_000_000;

/// The priorities of all that a node may be running, and one for each of them: without priorities their number decides.
#[must_use]
pub fn of_node(state: &ClusterState, node: &NodeName) -> u64 {
    let priority = |held: &str| priority(&state.configuration, held);
    state
        .held_by(node)
        .map(|held| 1 + priority(held) * 1_000)
        .sum()
}

fn priority(configuration: &Configuration, held: &str) -> u64 {
    let id = base(held);
    let sets = configuration
        .resources
        .iter()
        .find_map(|resource| match resource {
            Resource::Primitive(primitive) => own(primitive, id),
            Resource::Group(group) => in_group(group, id),
            Resource::Clone(clone) => {
                let mut sets = match &clone.child {
                    CloneChild::Primitive(primitive) => own(primitive, id),
                    CloneChild::Group(group) => in_group(group, id),
                }?;
                sets.push(&clone.sets);
                Some(sets)
            }
            Resource::Template(_) | Resource::Bundle(_) => None,
        });
    sets.into_iter()
        .flatten()
        .flatten()
        .filter(|set| set.kind == SetKind::Meta && set.rule.is_none())
        .find_map(|set| document::value(set, "priority"))
        .map_or(0, number)
}

/// The sets that speak of it, the closest first.
fn own<'a>(primitive: &'a Primitive, id: &str) -> Option<Vec<&'a Vec<AttributeSet>>> {
    (primitive.id == id).then(|| vec![&primitive.sets])
}

fn in_group<'a>(group: &'a Group, id: &str) -> Option<Vec<&'a Vec<AttributeSet>>> {
    let mut sets = group.members.iter().find_map(|member| own(member, id))?;
    sets.push(&group.sets);
    Some(sets)
}

fn number(text: &str) -> u64 {
    match text.trim_start_matches('+').to_ascii_lowercase().as_str() {
        "inf" | "infinity" => INFINITY,
        digits => digits.parse().unwrap_or(0).min(INFINITY),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_priority_counts_more_than_many_without_one() {
        let text = "primitive db ocf:heartbeat:mysql\nprimitive ip ocf:heartbeat:IPaddr2\n\
                    primitive a ocf:heartbeat:Dummy\nprimitive b ocf:heartbeat:Dummy\nprimitive c ocf:heartbeat:Dummy\n\
                    group service ip db meta priority=10\n";
        let configuration = document::derive(text);
        assert_eq!(priority(&configuration, "db"), 10);
        assert_eq!(priority(&configuration, "a"), 0);
        assert_eq!(priority(&configuration, "gone"), 0);
    }
}
