//! Which fencing levels the configuration has for a node.

use std::collections::BTreeMap;

use quorate_model::cib::{FencingLevel, Node, SetKind};
use quorate_model::fence_agents::{Role, SBD_AGENT};
use quorate_model::pattern::Pattern;

use super::Device;
use crate::base::ids::NodeName;
use crate::state::ClusterState;
use crate::state::document;

/// Why there are no levels for a node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoLevels {
    /// Nothing is configured that could fence it.
    #[error("no fence device is configured for it")]
    NoDevice,
    /// An operator has taken what could out of service.
    #[error("its fence device {0} is stopped (run `quorate start {0}`)")]
    Stopped(String),
    /// It may be meant by this pattern, which nobody can read.
    #[error(
        "the target pattern `{0}` in the fencing topology is invalid and may apply to this node"
    )]
    Pattern(String),
    /// What its topology says cannot be done.
    #[error(
        "none of its fencing levels is usable: each has only heuristics, or a device that is stopped, undefined or for other nodes"
    )]
    Devices,
    /// Only SBD could fence it.
    #[error(
        "it has not reported an sbd daemon that watches the disks of {0} (its log says why: `journalctl -u quorate -g SBD`)"
    )]
    NoSbdDaemon(String),
}

/// The levels for a node, in order. Without a topology that is for it each device that can fence it is a level of its own.
pub(super) fn levels(
    devices: &[Device],
    state: &ClusterState,
    target: &NodeName,
) -> Result<Vec<Vec<Device>>, NoLevels> {
    let is_server = state.members.get(target).is_none_or(|it| !it.is_witness);
    let sbd = devices
        .iter()
        .find(|it| is_server && it.agent == SBD_AGENT && !it.can_fence(target));
    usable_levels(devices, state, target).map_err(|why| match (why, sbd) {
        (NoLevels::NoDevice | NoLevels::Devices, Some(sbd)) => {
            NoLevels::NoSbdDaemon(sbd.id.clone())
        }
        (why, _) => why,
    })
}

fn usable_levels(
    devices: &[Device],
    state: &ClusterState,
    target: &NodeName,
) -> Result<Vec<Vec<Device>>, NoLevels> {
    let topology = topology(state, target)?;
    if topology.is_empty() {
        let general = for_all(state);
        let is_able = |id: &String| {
            devices
                .iter()
                .any(|it| it.id == *id && it.can_fence(target))
        };
        // One device alone is no more than what the node has anyway, which may be better.
        let has_several = general.iter().any(|level| level.devices.len() > 1);
        if has_several && general.iter().flat_map(|level| &level.devices).all(is_able) {
            return ready(general, devices, target);
        }
        let able = devices
            .iter()
            .filter(|device| device.can_fence(target) && !device.is_precondition())
            .cloned();
        let (stopped, ready): (Vec<Device>, Vec<Device>) =
            able.partition(|device| device.is_stopped);
        let without = match stopped.into_iter().next() {
            Some(device) => NoLevels::Stopped(device.id),
            None => NoLevels::NoDevice,
        };
        let each = ready.into_iter().map(|device| vec![device]);
        return some(each.collect(), without);
    }
    ready(topology, devices, target)
}

/// A topology that names no target is written out for the nodes that have a `node` line. It is meant for those that have joined without one,
/// too: each of their outlets alone would pass for a fencing otherwise.
fn for_all(state: &ClusterState) -> Vec<&FencingLevel> {
    let of_line = |line: &Node| -> Vec<&FencingLevel> {
        let all = state.configuration.fencing_levels.iter();
        all.filter(|level| level.target.as_ref() == Some(&line.uname))
            .collect()
    };
    let mut each = state.configuration.nodes.iter().map(of_line);
    let mut shared = each.next().unwrap_or_default();
    for other in each {
        // What a node has for itself comes after them.
        let pairs = shared.iter().zip(other);
        let alike = pairs.take_while(|(one, other)| one.devices == other.devices);
        shared.truncate(alike.count());
    }
    shared
}

/// Of a node's topology the levels that can be gone through.
fn ready(
    topology: Vec<&FencingLevel>,
    devices: &[Device],
    target: &NodeName,
) -> Result<Vec<Vec<Device>>, NoLevels> {
    // What is said in two places of one level is one level all the same.
    let mut levels: BTreeMap<u32, Vec<&str>> = BTreeMap::new();
    for level in topology {
        let place = level.index.parse().unwrap_or(u32::MAX);
        let members = levels.entry(place).or_default();
        members.extend(level.devices.iter().map(String::as_str));
    }
    // Without one of its devices a level proves nothing: the machine may live on its other power supply.
    let ready = |id: &str| {
        let mut ready = devices.iter().filter(|device| !device.is_stopped);
        // It would switch another machine off, and read that as off.
        ready
            .find(|device| device.id == id && !device.is_for_others(target))
            .cloned()
    };
    let members = |ids: Vec<&str>| ids.into_iter().map(&ready).collect::<Option<Vec<Device>>>();
    let mut levels: Vec<Vec<Device>> = levels.into_values().filter_map(members).collect();
    for members in &mut levels {
        preconditions_first(members);
    }
    levels.retain(|members| !members.iter().all(Device::is_precondition));
    some(levels, NoLevels::Devices)
}

/// A precondition that ran after the power device could prevent nothing.
fn preconditions_first(level: &mut [Device]) {
    let all: Vec<_> = level.iter().map(|device| device.traits).collect();
    for device in &mut *level {
        if device.traits.is_precondition(all.iter().copied()) {
            device.traits.role = Role::Heuristic;
        }
    }
    level.sort_by_key(|device| !device.is_precondition());
}

fn some(levels: Vec<Vec<Device>>, without: NoLevels) -> Result<Vec<Vec<Device>>, NoLevels> {
    if levels.is_empty() {
        return Err(without);
    }
    Ok(levels)
}

/// The levels that count for a node: those under its own name, or else those of the first pattern or attribute that means it.
/// A pattern that cannot be read may mean any node.
fn topology<'a>(
    state: &'a ClusterState,
    target: &NodeName,
) -> Result<Vec<&'a FencingLevel>, NoLevels> {
    let all = &state.configuration.fencing_levels;
    let is_its_own = |level: &&FencingLevel| {
        let name = level.target.as_deref();
        name.is_some_and(|name| name.eq_ignore_ascii_case(&target.0))
    };
    let own: Vec<&FencingLevel> = all.iter().filter(is_its_own).collect();
    if !own.is_empty() {
        return Ok(own);
    }
    for level in all.iter().filter(|level| level.target.is_none()) {
        if is_for(state, level, target)? {
            let of_one = |other: &&FencingLevel| other.whom() == level.whom();
            return Ok(all.iter().filter(of_one).collect());
        }
    }
    Ok(Vec::new())
}

fn is_for(state: &ClusterState, level: &FencingLevel, target: &NodeName) -> Result<bool, NoLevels> {
    if let Some(text) = &level.target_pattern {
        let pattern = Pattern::parse(text).ok_or_else(|| NoLevels::Pattern(text.clone()))?;
        return Ok(pattern.is_in(&target.0));
    }
    Ok(has_attribute(state, level, target))
}

fn has_attribute(state: &ClusterState, level: &FencingLevel, target: &NodeName) -> bool {
    let (Some(attribute), Some(value)) = (&level.target_attribute, &level.target_value) else {
        return false;
    };
    attribute_of(state, target, attribute) == Some(value)
}

/// What counts of an attribute: until the next boot what was set for that long, then what was set at run time, then the node's line.
#[must_use]
pub fn attribute_of<'a>(state: &'a ClusterState, node: &NodeName, name: &str) -> Option<&'a str> {
    let status = state.nodes.get(node);
    let set = status.and_then(|status| {
        let until_reboot = status.transient.get(name);
        until_reboot.or_else(|| status.permanent.get(name))
    });
    let mut lines = state.configuration.nodes.iter();
    let line = lines.find(|line| line.uname.eq_ignore_ascii_case(&node.0));
    let sets = line.into_iter().flat_map(|line| &line.sets);
    let sets = state.configuration.in_order(sets, SetKind::Instance);
    let mut sets = sets.into_iter().filter(|set| set.rule.is_none());
    set.map(String::as_str)
        .or_else(|| sets.find_map(|set| document::value(set, name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEVICES: &str = "\
node node1 attributes rack=1
primitive apc1 stonith:fence_apc params pcmk_host_list=node1
primitive apc2 stonith:fence_apc params pcmk_host_list=node1
";

    /// The devices of each level that node1 has.
    fn levels_with(more: &str) -> Result<Vec<Vec<String>>, NoLevels> {
        let state = ClusterState {
            configuration: document::derive(&format!("{DEVICES}{more}\n")),
            ..ClusterState::default()
        };
        let ids = |level: Vec<Device>| level.into_iter().map(|device| device.id).collect();
        let found = levels(&crate::state::devices::of(&state), &state, &"node1".into())?;
        Ok(found.into_iter().map(ids).collect())
    }

    /// A pattern that was not understood matched nobody: each outlet was a level of its own, and one that was off counted as
    /// a machine that was.
    #[test]
    fn a_pattern_is_an_extended_regular_expression() {
        for pattern in [
            "node[1-3]",
            "(node1|node2)",
            "node[0-9]+",
            "^node[[:digit:]]$",
            "ode",
        ] {
            let found = levels_with(&format!("fencing_topology pattern:{pattern} apc1,apc2"));
            assert_eq!(
                found,
                Ok(vec![vec!["apc1".into(), "apc2".into()]]),
                "{pattern}"
            );
        }
        let of_others = levels_with("fencing_topology pattern:!node apc1,apc2");
        assert_eq!(of_others.map(|levels| levels.len()), Ok(2));
        let named = "fencing_topology pattern:node[1-3 apc1,apc2 node1: apc1";
        assert_eq!(levels_with(named), Ok(vec![vec!["apc1".into()]]));
        let unread = levels_with("fencing_topology pattern:node[1-3 apc1,apc2");
        assert_eq!(unread, Err(NoLevels::Pattern("node[1-3".to_owned())));
    }

    /// Levels of several targets were put together: one outlet alone was enough, as the pattern says for others.
    #[test]
    fn one_topology_counts_for_a_node() {
        let both: Vec<String> = vec!["apc1".into(), "apc2".into()];
        let one = |id: &str| vec![id.to_owned()];
        for (topology, levels) in [
            ("node1: apc1,apc2 pattern:n.* apc1", vec![both.clone()]),
            ("pattern:n.* apc1 NODE1: apc1,apc2", vec![both.clone()]),
            (
                "pattern:x apc1 pattern:n apc1,apc2 pattern:1 apc1",
                vec![both.clone()],
            ),
            ("attr:rack=1 apc1,apc2 pattern:n apc1", vec![both]),
            (
                "pattern:n apc1 pattern:x apc2 pattern:n apc2",
                vec![one("apc1"), one("apc2")],
            ),
        ] {
            let found = levels_with(&format!("fencing_topology {topology}"));
            assert_eq!(found, Ok(levels), "{topology}");
        }
    }

    /// The line of the node said rack 1, and an operator had moved it to rack 2: the topology of rack 1 counted, whose one outlet is half of
    /// what feeds it there.
    #[test]
    fn a_topology_goes_by_the_value_that_counts() {
        let text = "fencing_topology attr:rack=1 apc1 attr:rack=2 apc1,apc2 attr:rack=3 apc2";
        let mut state = ClusterState {
            configuration: document::derive(&format!("{DEVICES}{text}\n")),
            ..ClusterState::default()
        };
        let levels = |state: &ClusterState| {
            let found =
                levels(&crate::state::devices::of(state), state, &"node1".into()).expect("a level");
            let ids = found.into_iter().flatten().map(|device| device.id);
            ids.collect::<Vec<_>>()
        };
        assert_eq!(levels(&state), ["apc1"]);
        let rack = |value: &str| ("rack".to_owned(), value.to_owned());
        let node = state.nodes.entry("node1".into()).or_default();
        node.permanent.extend([rack("2")]);
        assert_eq!(levels(&state), ["apc1", "apc2"]);
        let node = state.nodes.entry("node1".into()).or_default();
        node.transient.extend([rack("3")]);
        assert_eq!(levels(&state), ["apc2"]);
    }

    /// Two outlets, each in an element of its own.
    #[test]
    fn a_level_that_is_said_in_two_places_is_one() {
        let level = |id: &str, device: &str| FencingLevel {
            id: id.to_owned(),
            target: Some("node1".to_owned()),
            index: "1".to_owned(),
            devices: vec![device.to_owned()],
            ..FencingLevel::default()
        };
        let mut state = ClusterState {
            configuration: document::derive(DEVICES),
            ..ClusterState::default()
        };
        state.configuration.fencing_levels = vec![level("a", "apc1"), level("b", "apc2")];
        let found =
            levels(&crate::state::devices::of(&state), &state, &"node1".into()).expect("a level");
        assert_eq!(found.iter().map(Vec::len).collect::<Vec<_>>(), [2]);
    }
}
