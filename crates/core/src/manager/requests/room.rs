//! Bounds on what requests add to the replicated state. Every node keeps it, and it must fit a snapshot: an agent that notes
//! something under another name each time must not end the cluster.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::cib::{Configuration, Constraint};

use crate::api::admin::Response;
use crate::api::reason::Refusal;
use crate::base::bounds::DETECTION_MS_MAX;
use crate::base::ids::NodeName;
use crate::base::lease::{WATCHDOG_WAITS, watchdog_promise_ms};
use crate::manager::world::World;
use crate::state::{ClusterState, Member, NodeStatus, Presence};
use crate::state::{devices, document};

/// An attribute or a ticket: bytes of name and value.
const ITEM_BYTES_MAX: usize = 16 << 10;
/// Bytes of all attributes of a node.
const ATTRIBUTES_BYTES_MAX: usize = 256 << 10;
/// Bytes of all attributes of all nodes: with many members each has a share of them.
const ALL_ATTRIBUTES_BYTES_MAX: usize = 24 << 20;
/// What is known of a resource on a node takes so many bytes at least, once somebody has looked whether it runs there.
const HISTORY_BYTES: usize = 150;
/// Bytes of all that.
const HISTORIES_BYTES_MAX: usize = 32 << 20;
/// What each of them counts beside its name and value: short ones take room, too.
const ATTRIBUTE_BYTES: usize = 64;
/// Tickets.
const TICKETS_MAX: usize = 1_000;

fn item(what: &'static str, bytes: usize) -> Result<(), Box<Response>> {
    if bytes <= ITEM_BYTES_MAX {
        return Ok(());
    }
    Err(Refusal::TooLarge {
        what,
        bytes,
        most: ITEM_BYTES_MAX,
    }
    .into())
}

/// Room for an attribute of a node.
pub(super) fn for_attribute(
    state: &ClusterState,
    node: &NodeName,
    name: &str,
    value: &str,
) -> Result<(), Box<Response>> {
    item("attribute", name.len() + value.len())?;
    let status = state.node(node);
    let others: usize = status
        .into_iter()
        .flat_map(|status| [&status.transient, &status.private, &status.permanent])
        .flatten()
        .filter(|(other, _)| *other != name)
        .map(|(name, value)| ATTRIBUTE_BYTES + name.len() + value.len())
        .sum();
    let share = ALL_ATTRIBUTES_BYTES_MAX / state.members.len().max(1);
    let most = share.min(ATTRIBUTES_BYTES_MAX);
    if others + ATTRIBUTE_BYTES + name.len() + value.len() <= most {
        return Ok(());
    }
    Err(Refusal::AttributesFull {
        node: node.clone(),
        used: others,
        most,
    }
    .into())
}

/// Room for a ticket.
pub(super) fn for_ticket(state: &ClusterState, ticket: &str) -> Result<(), Box<Response>> {
    item("ticket name", ticket.len())?;
    if state.tickets.len() < TICKETS_MAX || state.tickets.contains_key(ticket) {
        return Ok(());
    }
    Err(Refusal::TooManyTickets { most: TICKETS_MAX }.into())
}

/// Room for what will be known of each resource on each node. More than a snapshot may have would keep the log from ever being
/// shortened.
pub(super) fn for_histories(state: &ClusterState, text: &str) -> Result<(), Box<Response>> {
    let most = HISTORIES_BYTES_MAX / HISTORY_BYTES;
    let Some(wanted) = histories(&document::derive(text), &state.members) else {
        return Ok(());
    };
    let before = histories(&state.configuration, &state.members);
    if wanted <= most || before.is_none_or(|before| wanted <= before) {
        return Ok(());
    }
    Err(Refusal::TooManyHistories {
        nodes: state.members.len(),
        wanted,
        most,
    }
    .into())
}

/// On how many nodes in all something will be known of a resource, as each is looked for where it may run. `None`: a pattern, a tag or a rule says
/// where, which is not followed here.
fn histories(configuration: &Configuration, members: &BTreeMap<NodeName, Member>) -> Option<usize> {
    let mut only: BTreeMap<String, usize> = BTreeMap::new();
    let mut never: BTreeMap<String, usize> = BTreeMap::new();
    let leaves: BTreeSet<&str> = configuration.primitives().map(|p| p.id.as_str()).collect();
    for constraint in &configuration.constraints {
        let Constraint::Location(location) = constraint else {
            continue;
        };
        let places = match location.discovery.as_deref() {
            Some("exclusive") => &mut only,
            Some("never") => &mut never,
            _ => continue,
        };
        if location.pattern.is_some() || !location.rules.is_empty() {
            return None;
        }
        let sets = location.sets.iter().flat_map(|set| &set.members);
        for id in location.resource.iter().chain(sets) {
            let inner = match leaves.contains(id.as_str()) {
                true => vec![id.clone()],
                false => crate::state::view::leaves(configuration, id),
            };
            if inner.is_empty() {
                return None;
            }
            for leaf in inner {
                *places.entry(leaf).or_default() += 1;
            }
        }
    }
    let nodes = members.len();
    let of_one = |id: &&str| match only.get(*id) {
        Some(places) => (*places).min(nodes),
        None => nodes.saturating_sub(never.get(*id).copied().unwrap_or(0)),
    };
    Some(leaves.iter().map(of_one).sum())
}

/// Whom its watchdog could reset while a leader is elected, as it was promised, where that long nobody counts as lost.
fn short_watchdogs(state: &ClusterState, detection_ms: u64) -> Vec<&NodeName> {
    let needed_ms = watchdog_promise_ms(WATCHDOG_WAITS * detection_ms);
    let is_short = |(name, status): &(&NodeName, &NodeStatus)| {
        let promised = status.watchdog_ms;
        // Who has left promises anew when it is back.
        status.presence != Presence::Left
            && promised.is_some_and(|promised| promised < needed_ms)
            && devices::levels(state, name).is_empty()
    };
    let short = state.nodes.iter().filter(is_short);
    short.map(|(name, _)| name).collect()
}

/// Time for elections: neither a longer `detection-time` nor fewer fence devices may make watchdogs reset healthy hosts. What they
/// promised they keep.
pub(super) fn for_elections(world: &World<'_>, text: &str) -> Result<(), Box<Response>> {
    if world
        .state
        .nodes
        .values()
        .all(|status| status.watchdog_ms.is_none())
    {
        return Ok(());
    }
    let mut wanted = world.state.clone();
    wanted.configuration = document::derive(text);
    let detection = wanted.option("detection-time");
    let detection_ms = detection.and_then(document::milliseconds);
    let detection_ms = detection_ms
        .unwrap_or(world.usual_detection_ms)
        .min(DETECTION_MS_MAX);
    let needed_ms = WATCHDOG_WAITS * detection_ms;
    let before = short_watchdogs(world.state, world.detection_ms);
    let after = short_watchdogs(&wanted, detection_ms);
    let is_longer = detection_ms > world.detection_ms;
    let is_news = |node: &&NodeName| is_longer || !before.contains(node);
    let Some(node) = after.into_iter().find(is_news) else {
        return Ok(());
    };
    Err(Refusal::WatchdogTooShort {
        node: node.clone(),
        detection_ms,
        needed_s: needed_ms.div_ceil(1000),
    }
    .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_noted_under_ever_new_names_has_an_end() {
        let mut state = ClusterState::default();
        let node = NodeName("n1".to_owned());
        let value = "x".repeat(1_000);
        let mut note = |number: usize| {
            let name = format!("seen-{number}");
            for_attribute(&state, &node, &name, &value)?;
            let status = state.nodes.entry(node.clone()).or_default();
            status.transient.insert(name, value.clone());
            Ok::<_, Box<Response>>(())
        };
        let full = (0..1_000).find(|number| note(*number).is_err());
        let full = full.expect("it has an end");
        assert!(note(full - 1).is_ok(), "what is there can be changed");
        assert!(for_attribute(&state, &node, "a", &"x".repeat(20_000)).is_err());
        let other = NodeName("n2".to_owned());
        assert!(for_attribute(&state, &other, "a", "1").is_ok());
    }

    fn with_members(count: usize) -> ClusterState {
        let names = (0..count).map(|number| NodeName(format!("n{number}")));
        ClusterState {
            members: names.map(|name| (name, Member::default())).collect(),
            ..ClusterState::default()
        }
    }

    /// Each had its own bound, and a thousand of them four times the length of a snapshot.
    #[test]
    fn what_all_nodes_note_fits_a_snapshot() {
        let mut state = with_members(1_000);
        let names: Vec<NodeName> = state.members.keys().cloned().collect();
        let value = "x".repeat(4_000);
        for node in &names {
            for number in 0..100 {
                let name = format!("seen-{number}");
                if for_attribute(&state, node, &name, &value).is_err() {
                    break;
                }
                let status = state.nodes.entry(node.clone()).or_default();
                status.transient.insert(name, value.clone());
            }
        }
        let bytes = state.encode().len();
        assert!((16 << 20..32 << 20).contains(&bytes), "{bytes}");
    }

    #[test]
    fn more_resources_than_the_nodes_can_know_are_refused() {
        let text = |count: usize, pinned: usize| -> String {
            let one = |number| format!("primitive r{number} ocf:heartbeat:Dummy\n");
            let pin = |number| {
                let home = number % 1_000;
                format!("location l{number} r{number} resource-discovery=exclusive 0: n{home}\n")
            };
            let pins = (0..pinned).map(pin);
            (0..count).map(one).chain(pins).collect()
        };
        let mut state = with_members(1_000);
        assert!(for_histories(&state, &text(200, 0)).is_ok());
        let Err(refused) = for_histories(&state, &text(300, 1)) else {
            panic!("they are too many");
        };
        let told = format!("{refused:?}");
        assert_eq!(
            refused.refusal(),
            Some(crate::api::reason::RefusalCode::TooManyHistories)
        );
        assert!(
            told.contains("299001") && told.contains("resource-discovery=exclusive"),
            "{told}"
        );
        // Ten on each node, and each is at home there.
        assert!(for_histories(&state, &text(10_000, 10_000)).is_ok());
        // Whoever has them already may change them.
        state.configuration = document::derive(&text(300, 0));
        assert!(for_histories(&state, &text(299, 0)).is_ok());
    }
}
