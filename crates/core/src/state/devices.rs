//! Which fence devices can fence a node, in which levels, and from where.

mod coverage;
pub mod reported;
mod topology;

pub use coverage::{can_prove, gap, gaps};
pub use topology::attribute_of;

use std::collections::BTreeMap;

use quorate_model::cib::{AttributeSet, Configuration, Constraint, Primitive, Resource, SetKind};
use quorate_model::fence_agents::{
    KDUMP_AGENT, Role, SBD_AGENT, SBD_PLUGIN, TARGETS, TRUST, Targets, Traits, is_off_action,
    is_success_proof, pairs, unfit,
};

use crate::api::event::AgentCall;
use crate::base::ids::NodeName;
use crate::base::level::Level;
use crate::base::retries::Retries;
use crate::state::document;
use crate::state::facts;
use crate::state::running::{is_stopped, role_in};
use crate::state::view;
use crate::state::{ClusterState, Presence};
use reported::Reports;

/// The name in [`AgentCall::meta`] that marks an `on` which is meant to restore power. It must not reach a fabric device.
pub const POWER_ONLY: &str = "power_only";

/// Milliseconds for one call of a device where nothing is configured (`stonith-timeout`).
const TIMEOUT_MS: u64 = 60_000;

/// A fence device as configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// Its resource id.
    pub id: String,
    /// Agent (`external/ipmi`, `fence_ipmilan`).
    pub agent: String,
    /// Parameters without those of the manager (`pcmk_*`).
    pub parameters: Vec<(String, String)>,
    /// Parameters of the manager.
    pub own: Vec<(String, String)>,
    /// It cuts a node off, and must unfence it before resources start there: the configuration or the agent's metadata says so.
    pub unfences: bool,
    /// The configuration has `provides=unfencing`.
    pub declares_unfencing: bool,
    /// What kind of agent it has.
    pub traits: Traits,
    /// The nodes that it can fence.
    pub targets: Targets,
    /// An operator has taken it out of service (`target-role=Stopped`): it is not asked.
    pub is_stopped: bool,
    /// For SBD: the slot that each node reports that it watches. It overrides the configuration.
    slots: BTreeMap<String, String>,
    /// An action gets at least this long, whatever is configured.
    timeout_ms_min: u64,
}

impl Device {
    fn own(&self, name: &str) -> Option<&str> {
        find(&self.own, name)
    }

    /// What the configuration says of an action (`pcmk_off_timeout`). A reboot is an `off` here, and an `on` after it: what is
    /// said of reboots holds for `off`, unless that has a word of its own.
    fn of_action(&self, action: &str, what: &str) -> Option<&str> {
        let names: &[&str] = match action {
            "off" => &["off", "reboot"],
            "power-status" => &["status"],
            other => &[other],
        };
        let said = |name: &&str| self.own(&format!("pcmk_{name}_{what}"));
        names.iter().find_map(said)
    }

    /// The operator wants a machine that was to be rebooted to stay off (`pcmk_reboot_action=off`, or the deprecated `action=off`).
    #[must_use]
    pub fn stays_off(&self) -> bool {
        let action = self.own("pcmk_reboot_action");
        let action = action.or_else(|| find(&self.parameters, "action"));
        action.is_some_and(is_off_action)
    }

    /// It only tests whether the rest of its level may run.
    #[must_use]
    pub fn is_precondition(&self) -> bool {
        self.traits.role == Role::Heuristic
    }

    /// Its `off` powers the target off.
    #[must_use]
    pub fn switches_power(&self) -> bool {
        !self.unfences && !self.is_precondition()
    }

    /// A successful `off` proves that the target's boot has ended. No power state is read.
    #[must_use]
    pub fn is_success_proof(&self) -> bool {
        !self.unfences && is_success_proof(&self.agent, self.traits, self.own(TRUST))
    }

    /// It is a plugin whose own list decides which nodes it can fence.
    #[must_use]
    pub fn lists_its_targets(&self) -> bool {
        let lists = ["pcmk_host_list", "pcmk_host_map"];
        self.traits.is_plugin && lists.iter().all(|name| self.own(name).is_none())
    }

    /// It switches the power, and after a reboot that is to be on again.
    #[must_use]
    pub fn is_switched_back(&self) -> bool {
        // After these a machine boots by itself.
        let only_resets = [SBD_AGENT, KDUMP_AGENT].contains(&self.agent.as_str());
        self.switches_power() && !self.stays_off() && !only_resets
    }

    /// It lets in the machine on which it runs, whatever target it is given: the agents that say `on_target` of themselves.
    #[must_use]
    pub fn registers_its_runner(&self) -> bool {
        self.traits.unfences_locally
    }

    /// The call of an action on a target.
    #[must_use]
    pub fn call(&self, target: &NodeName, action: &str, default_ms: u64) -> AgentCall {
        let mut parameters = self.parameters.clone();
        let outlet = match self.traits.port_is_outlet {
            true => "port",
            false if self.traits.is_plugin => "none",
            false => "plug",
        };
        let argument = self.own("pcmk_host_argument").unwrap_or(outlet);
        if let Some(port) = self.mapped(target)
            && argument != "none"
            && find(&parameters, argument).is_none()
        {
            parameters.push((argument.to_owned(), port));
        }
        if let Some(slot) = self.slots.get(&target.0) {
            parameters.retain(|(name, _)| name != "plug" && name != "port");
            parameters.push(("plug".to_owned(), slot.clone()));
        }
        // The node that runs the agent needs these to name the target, and to check a plugin's own list.
        let naming = ["pcmk_host_argument", "pcmk_host_list", "pcmk_host_map"];
        let own = self.own.iter();
        parameters.extend(
            own.filter(|(name, _)| naming.contains(&name.as_str()))
                .cloned(),
        );
        if self.lists_its_targets() {
            parameters.push(("pcmk_host_check".to_owned(), "dynamic-list".to_owned()));
        }
        let own_action = self
            .own(&format!("pcmk_{action}_action"))
            .unwrap_or(action)
            .to_owned();
        let timeout_ms = self
            .of_action(action, "timeout")
            .and_then(document::milliseconds)
            .unwrap_or(default_ms)
            .max(self.timeout_ms_min);
        AgentCall {
            resource: self.id.clone(),
            instance: self.id.clone(),
            class: "stonith".to_owned(),
            agent: self.agent.clone(),
            action: own_action,
            parameters,
            target: Some(target.0.clone()),
            timeout_ms,
            ..AgentCall::default()
        }
    }

    /// The call that restores a target's power. The node that runs it checks the agent's metadata first.
    #[must_use]
    pub fn power_on_call(&self, target: &NodeName, default_ms: u64) -> AgentCall {
        AgentCall {
            meta: vec![(POWER_ONLY.to_owned(), "true".to_owned())],
            ..self.call(target, "on", default_ms)
        }
    }

    /// The target's name as the device knows it, where a map gives one.
    fn mapped(&self, target: &NodeName) -> Option<String> {
        of_node(self.own("pcmk_host_map")?, target)
    }

    /// Whether it can fence this node.
    #[must_use]
    pub fn can_fence(&self, target: &NodeName) -> bool {
        self.targets.include(&target.0)
    }

    /// Whether its configuration names the nodes that it can fence, and not this one. A topology may vouch for one that names an outlet only.
    #[must_use]
    pub fn is_for_others(&self, target: &NodeName) -> bool {
        self.targets.exclude(&target.0)
    }

    /// Whether both do the same when they are asked for this node.
    #[must_use]
    pub fn acts_like(&self, other: &Self, target: &NodeName) -> bool {
        (&self.id, &self.agent, &self.parameters) == (&other.id, &other.agent, &other.parameters)
            && self.mapped(target) == other.mapped(target)
    }

    /// Milliseconds to wait before it acts on this node: the fixed part, which may be given by node (`n1:5s;n2:0`), and the
    /// bound of the random part.
    #[must_use]
    pub fn delay(&self, target: &NodeName) -> (u64, u64) {
        let get = |name| {
            let text = self.own(name)?;
            let of_node = of_node(text, target);
            document::milliseconds(of_node.as_deref().unwrap_or(text))
        };
        let base = get("pcmk_delay_base").unwrap_or(0);
        let most = get("pcmk_delay_max").unwrap_or(0);
        (base, most.saturating_sub(base))
    }

    /// How often one action is tried.
    #[must_use]
    pub fn tries(&self, action: &str) -> u32 {
        self.of_action(action, "retries")
            .and_then(|text| text.parse().ok())
            // A node that has not sent the message of its crash kernel will not send it later.
            .unwrap_or(if self.agent == KDUMP_AGENT { 1 } else { 2 })
            .clamp(1, 10)
    }
}

/// The node's own value in `n1:1;n2:2`.
fn of_node(map: &str, node: &NodeName) -> Option<String> {
    pairs(map)
        .find(|(name, _)| name.eq_ignore_ascii_case(&node.0))
        .map(|(_, value)| value)
}

fn find<'a>(pairs: &'a [(String, String)], name: &str) -> Option<&'a str> {
    pairs
        .iter()
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.as_str())
}

/// All fence devices, in the order of the configuration, without what nodes have reported about their agents.
#[must_use]
pub fn all(configuration: &Configuration) -> Vec<Device> {
    read(configuration, Some(&Reports::default()))
}

/// All fence devices of a cluster, in the order of the configuration.
#[must_use]
pub fn of(state: &ClusterState) -> Vec<Device> {
    let reports = Reports::of(state).with_absent_nodes(state);
    read(&state.configuration, Some(&reports))
}

/// The devices as a log entry's effect depends on them. At protocol level 1 that effect must be the same as on nodes that read no metadata.
pub(crate) fn for_log(state: &ClusterState) -> Vec<Device> {
    match state.level {
        Level::FIRST => read(&state.configuration, None),
        _ => read(&state.configuration, Some(&Reports::of(state))),
    }
}

/// Without `reports`, every agent counts as an ordinary power switch.
fn read(configuration: &Configuration, reports: Option<&Reports<'_>>) -> Vec<Device> {
    let mut devices = Vec::new();
    for resource in &configuration.resources {
        if matches!(resource, Resource::Bundle(_)) {
            continue;
        }
        let wholes = Vec::from_iter(resource.containers().rev().map(|(_, sets)| sets));
        let members = resource.primitives().iter();
        devices
            .extend(members.filter_map(|member| device(configuration, member, &wholes, reports)));
    }
    devices
}

fn device(
    configuration: &Configuration,
    primitive: &Primitive,
    wholes: &[&[AttributeSet]],
    reports: Option<&Reports<'_>>,
) -> Option<Device> {
    let template = view::template(configuration, primitive.template.as_deref());
    let class = primitive
        .class
        .as_deref()
        .or_else(|| template.and_then(|template| template.class.as_deref()))?;
    if class != "stonith" {
        return None;
    }
    let agent = primitive
        .agent
        .clone()
        .or_else(|| template.and_then(|template| template.agent.clone()))?;
    let said = |kind| {
        let of_template = template.into_iter().flat_map(|template| &template.sets);
        configuration.in_order(of_template.chain(&primitive.sets), kind)
    };
    let (plain, ruled): (Vec<_>, Vec<_>) = said(SetKind::Instance)
        .into_iter()
        .partition(|set| set.rule.is_none());
    let (mut own, parameters): (Vec<_>, Vec<_>) = first_values(configuration, &plain)
        .into_iter()
        .partition(|(name, _)| name.starts_with("pcmk_"));
    let value = |name: &str| find(&own, name).or_else(|| find(&parameters, name));
    let by_rule = first_values(configuration, &ruled);
    // Without the rule's word on whose it is, it would count as everybody's.
    let is_unknown_whose = TARGETS.iter().any(|name| find(&by_rule, name).is_some())
        && TARGETS.iter().all(|name| value(name).is_none());
    // Both are refused by `check` and `apply`, but for those who insist.
    let is_sbd = reports.is_some() && agent == SBD_PLUGIN;
    if is_unknown_whose || is_sbd || unfit(&agent, value).is_some_and(|it| it.would_lie) {
        own = vec![("pcmk_host_list".to_owned(), String::new())];
    }
    let traits = reports.map_or_else(Traits::default, |reports| reports.traits(&agent));
    let value = |name: &str| find(&own, name).or_else(|| find(&parameters, name));
    let targets = Targets::of(&agent, traits, value);
    let meta = first_values(configuration, &said(SetKind::Meta));
    // What is said closest to it counts.
    let of_template = template.map(|template| template.sets.as_slice());
    let mut sets = std::iter::once(primitive.sets.as_slice())
        .chain(of_template)
        .chain(wholes.iter().copied())
        .chain([configuration.resource_defaults.as_slice()]);
    let declares_unfencing = find(&meta, "provides") == Some("unfencing");
    let mut device = Device {
        id: primitive.id.clone(),
        agent,
        parameters,
        own,
        unfences: declares_unfencing || traits.role == Role::Fabric,
        declares_unfencing,
        slots: BTreeMap::new(),
        timeout_ms_min: 0,
        traits,
        targets,
        is_stopped: is_stopped(sets.find_map(role_in)),
    };
    if let Some(nodes) = reports.and_then(|reports| reports.targets(&device)) {
        device.targets = Targets::Listed(nodes);
    }
    if device.agent == SBD_AGENT {
        let disks = find(&device.parameters, "devices").unwrap_or_default();
        let watching = reports
            .into_iter()
            .flat_map(|reports| reports.watching(disks));
        let nodes = watching.filter(|node| device.targets.include(node));
        device.targets = Targets::Listed(nodes.map(str::to_owned).collect());
        let (slots, msgwait_ms) = reports.map(Reports::slots).unwrap_or_default();
        (device.slots, device.timeout_ms_min) = (slots, 2 * msgwait_ms);
    }
    Some(device)
}

/// Each name with the first value that these sets have for it.
fn first_values(configuration: &Configuration, sets: &[&AttributeSet]) -> Vec<(String, String)> {
    let mut all: Vec<(String, String)> = Vec::new();
    for said in sets.iter().flat_map(|set| configuration.settings(set)) {
        if find(&all, said.name).is_none() {
            all.push((said.name.to_owned(), said.value.to_owned()));
        }
    }
    all
}

/// The levels to be tried for a target, in order: all devices of one level must succeed. Without a
/// topology each device that can fence it is a level of its own.
#[must_use]
pub fn levels(state: &ClusterState, target: &NodeName) -> Vec<Vec<Device>> {
    levels_among(&of(state), state, target)
}

/// The same for devices that were read before.
pub(crate) fn levels_among(
    devices: &[Device],
    state: &ClusterState,
    target: &NodeName,
) -> Vec<Vec<Device>> {
    let mut levels = topology::levels(devices, state, target).unwrap_or_default();
    if let Some(node) = state.nodes.get(target) {
        // A device that lied about this boot is not asked about it again.
        levels.retain(|level| {
            !level
                .iter()
                .any(|device| !device.is_precondition() && node.distrusted.contains(&device.id))
        });
    }
    levels
}

/// Whether the target would have a level if no device were stopped.
pub(crate) fn is_covered(state: &ClusterState, target: &NodeName) -> bool {
    let mut devices = of(state);
    for device in &mut devices {
        device.is_stopped = false;
    }
    !levels_among(&devices, state, target).is_empty()
}

/// Why a node has no levels, in words for an operator.
#[must_use]
pub fn why_none(state: &ClusterState, target: &NodeName) -> String {
    match topology::levels(&of(state), state, target) {
        Err(why) => why.to_string(),
        Ok(_) => "every device that could fence it has reported a false power-off".to_owned(),
    }
}

/// The same without what lets a node in on that node alone: the devices that can power it on.
#[must_use]
pub fn switches(state: &ClusterState, target: &NodeName) -> Vec<Vec<Device>> {
    let mut levels = levels(state, target);
    for level in &mut levels {
        level.retain(Device::switches_power);
    }
    levels.retain(|level| !level.is_empty());
    levels
}

/// Those of these devices that a reboot switches on again: what keeps a node from its storage is none of them, nor what the
/// operator wants to stay off. A stopped device is among them, because it finishes what it has begun.
#[must_use]
pub fn rebooting(state: &ClusterState, target: &NodeName, ids: &[String]) -> Vec<Device> {
    let mut devices = of(state);
    devices.retain(|device| ids.contains(&device.id) && device.is_switched_back());
    // Some agents are heuristics only by their place in a level.
    let placed = levels(state, target).concat();
    devices.retain(|device| {
        let mut uses = placed.iter().filter(|it| it.id == device.id).peekable();
        uses.peek().is_none() || uses.any(|it| !it.is_precondition())
    });
    devices
}

/// An operator has stopped it.
#[must_use]
pub fn is_out_of_service(state: &ClusterState, id: &str) -> bool {
    let devices = all(&state.configuration);
    let device = devices.iter().find(|device| device.id == id);
    device.is_some_and(|device| device.is_stopped)
}

/// The devices that let a node in again, all of them at once; none where nothing is to be unfenced. Where one of them is stopped
/// nobody is let in.
#[must_use]
pub fn unfencing(state: &ClusterState, target: &NodeName) -> Vec<Device> {
    unfencing_among(&of(state), target)
}

/// The same for devices that were read before. A stopped device blocks unfencing only if the configuration has `provides=unfencing`.
pub(crate) fn unfencing_among(devices: &[Device], target: &NodeName) -> Vec<Device> {
    let is_needed = |device: &&Device| {
        let unfences = device.declares_unfencing || (device.unfences && !device.is_stopped);
        unfences && device.can_fence(target)
    };
    devices.iter().filter(is_needed).cloned().collect()
}

/// Milliseconds for one call.
#[must_use]
pub fn timeout_ms(state: &ClusterState) -> u64 {
    state
        .option("stonith-timeout")
        .and_then(document::milliseconds)
        .unwrap_or(TIMEOUT_MS)
}

/// The longest timeout of an `off` against this node, and at least `stonith-timeout`.
#[must_use]
pub fn longest_off_ms(state: &ClusterState, target: &NodeName) -> u64 {
    let default_ms = timeout_ms(state);
    let devices = levels(state, target).into_iter().flatten();
    let timeouts = devices.map(|device| device.call(target, "off", default_ms).timeout_ms);
    timeouts.fold(default_ms, u64::max)
}

/// How often a power-off that failed is tried again (`stonith-max-attempts`; what is no number above zero does not count).
#[must_use]
pub fn retries(state: &ClusterState) -> Retries {
    let attempts = state
        .option("stonith-max-attempts")
        .map(|text| text.trim().trim_start_matches('+'))
        .and_then(|text| match text.eq_ignore_ascii_case("infinity") {
            true => Some(u32::MAX),
            false => text.parse().ok().filter(|attempts| *attempts > 0),
        });
    Retries {
        attempts: attempts.unwrap_or(Retries::default().attempts),
        pause_ms: facts::recheck_ms(state),
    }
}

/// The nodes that may run a device against a target, best first: where the device is registered, then this
/// node, then the others. Never the target, never where a constraint forbids the device.
#[must_use]
pub fn runners(
    state: &ClusterState,
    device: &str,
    target: &NodeName,
    own: &NodeName,
    is_reachable: &dyn Fn(&NodeName) -> bool,
) -> Vec<NodeName> {
    let mut nodes: Vec<(u8, NodeName)> = state
        .nodes
        .iter()
        .filter(|(name, node)| {
            *name != target
                && (*name == own || (node.presence == Presence::Online && is_reachable(name)))
                && !is_banned(state, device, name)
        })
        .map(|(name, node)| {
            let is_registered = node.resources.get(device).is_some_and(|record| {
                record
                    .operations
                    .values()
                    .any(|op| op.operation == "start" && op.rc == 0)
            });
            let rank = match (is_registered, name == own) {
                (true, true) => 0,
                (true, false) => 1,
                (false, true) => 2,
                (false, false) => 3,
            };
            // A witness may have no agents.
            let is_witness = state.is_witness(name);
            (rank + if is_witness { 4 } else { 0 }, name.clone())
        })
        .collect();
    nodes.sort();
    nodes.into_iter().map(|(_, name)| name).collect()
}

/// Whether a constraint forbids the device on this node.
#[must_use]
pub fn is_banned(state: &ClusterState, device: &str, node: &NodeName) -> bool {
    let in_configuration = state.configuration.constraints.iter().any(|constraint| {
        matches!(constraint, Constraint::Location(location)
            if location.resource.as_deref() == Some(device)
                && location.node.as_deref().is_some_and(|name| {
                    facts::member_named(state, name) == Some(node)
                })
                && location.score.as_deref().is_some_and(is_minus_infinity))
    });
    in_configuration
        || state.moves.values().any(|record| {
            record.resource == device && record.node == *node && is_minus_infinity(&record.score)
        })
}

fn is_minus_infinity(score: &str) -> bool {
    let score = score.to_ascii_lowercase();
    score == "-inf"
        || score == "-infinity"
        || score
            .parse::<i64>()
            .is_ok_and(|number| number <= -1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(parameters: &str) -> Device {
        let text = format!("primitive st stonith:fence_apc params {parameters}\n");
        all(&document::derive(&text)).remove(0)
    }

    /// Of two outlets only the first was switched off, and read as off: the machine lived on the other one.
    #[test]
    fn a_machine_has_all_its_outlets_and_a_delay_of_its_own() {
        let device = device(
            "pcmk_host_map=\"n1:1;n2:2,3\" pcmk_delay_base=\"n1:5s;n2:0s\" pcmk_delay_max=7s",
        );
        let call = device.call(&"n2".into(), "off", 1);
        assert_eq!(find(&call.parameters, "port"), Some("2,3"));
        assert_eq!(device.delay(&"n1".into()), (5_000, 2_000));
        assert_eq!(device.delay(&"n2".into()), (0, 7_000));
    }

    /// Its monitor had all parameters. A fencing had none, and took n1's board for everybody's.
    #[test]
    fn parameters_count_as_they_do_for_its_monitor() {
        let shared =
            "primitive other stonith:fence_apc params $id=common $own:pcmk_host_list=n1 ip=a\n";
        for (parameters, can_fence) in [
            ("$id-ref=common", [true, false]),
            ("@own", [true, false]),
            ("missing_as_off=1", [false, false]),
            ("missing_as_off=1 pcmk_host_list=n1", [true, false]),
            ("hostlist=\"n1:vm1,n3:n2\"", [true, false]),
            (
                "1: pcmk_host_list=n2 params 9: pcmk_host_list=n1",
                [true, false],
            ),
            ("rule date gt 2001-01-01 pcmk_host_list=n1", [false, false]),
        ] {
            let device = device(&format!("{parameters}\n{shared}"));
            let found = ["n1", "n2"].map(|node| device.can_fence(&node.into()));
            assert_eq!(found, can_fence, "{parameters}");
        }
    }

    #[test]
    fn a_heuristic_by_its_place_is_not_switched_on_after_a_reboot() {
        let text = "primitive ping stonith:fence_probe\nprimitive pdu stonith:fence_pdu\nfencing_topology n1: ping,pdu n2: ping pdu\n";
        let mut state = ClusterState {
            configuration: document::derive(text),
            ..ClusterState::default()
        };
        let status = state.nodes.entry("n3".into()).or_default();
        status.transient.insert(
            reported::traits_attribute("fence_probe"),
            "power may-be-heuristic".into(),
        );
        let switched = |node: &str| {
            Vec::from_iter(
                rebooting(&state, &node.into(), &["ping".into(), "pdu".into()])
                    .into_iter()
                    .map(|it| it.id),
            )
        };
        assert_eq!(switched("n1"), ["pdu"]);
        assert_eq!(switched("n2").len(), 2);
    }

    #[test]
    fn sbd_fences_only_a_node_that_watches_the_same_disks() {
        let text = "primitive st stonith:fence_sbd params devices=\"/dev/a, /dev/b\" pcmk_host_list=\"n1 n2 n3\"\n";
        let mut state = ClusterState {
            configuration: document::derive(text),
            ..ClusterState::default()
        };
        for (node, disks) in [
            ("n1", "/dev/b;/dev/a"),
            ("n2", "/dev/a"),
            ("n4", "/dev/a;/dev/b"),
        ] {
            let status = state.nodes.entry(node.into()).or_default();
            status
                .transient
                .insert(reported::SBD_DISKS.into(), disks.into());
        }
        let fenceable = |state: &ClusterState| {
            ["n1", "n2", "n3", "n4"].map(|node| !levels(state, &node.into()).is_empty())
        };
        // A node of level 1 would take the agent's `status` for a power state.
        assert_eq!(fenceable(&state), [false; 4]);
        state.level = Level::SECOND;
        assert_eq!(fenceable(&state), [true, false, false, false]);
        assert!(!of(&state)[0].is_switched_back());

        // n3's report has ended with its boot. The only voter must fence it again after a boot of its own (R6).
        state.nodes.entry("n3".into()).or_default().ended_at.0 = 7;
        let voter = crate::state::Member {
            role: crate::state::MemberRole::Voter,
            ..Default::default()
        };
        state.members.insert("n1".into(), voter.clone());
        assert_eq!(fenceable(&state), [true, false, true, false]);
        state.members.insert("n2".into(), voter);
        assert_eq!(fenceable(&state), [true, false, false, false]);
    }

    #[test]
    fn what_is_said_of_reboots_holds_for_the_off_in_them() {
        let device = device(
            "pcmk_reboot_timeout=90s pcmk_reboot_retries=4 pcmk_status_timeout=9s pcmk_reboot_action=off",
        );
        let timeout_ms = |action| device.call(&"n1".into(), action, 1).timeout_ms;
        assert_eq!(timeout_ms("off"), 90_000);
        assert_eq!(timeout_ms("power-status"), 9_000);
        assert_eq!(timeout_ms("on"), 1);
        assert_eq!(device.tries("off"), 4);
        assert!(device.stays_off());
    }

    #[test]
    fn a_device_may_take_longer_than_the_clusters_timeout() {
        let text =
            "primitive st stonith:fence_apc params pcmk_host_list=n1 pcmk_reboot_timeout=120s\n";
        let state = ClusterState {
            configuration: document::derive(text),
            ..ClusterState::default()
        };
        let limits = ["n1", "n2"].map(|node| longest_off_ms(&state, &node.into()));
        assert_eq!(limits, [120_000, TIMEOUT_MS]);
    }

    #[test]
    fn a_device_is_stopped_with_what_it_is_part_of() {
        let stopped = |text: &str| {
            let text = text.replace("primitive st ", "primitive st stonith:fence_apc ");
            all(&document::derive(&text)).remove(0).is_stopped
        };
        for text in [
            "primitive st meta target-role=stopped\n",
            "primitive st \nprimitive x Dummy\ngroup g st x meta target-role=Stopped\n",
            "primitive st \nclone c st meta target-role=Stopped\n",
            "primitive st \ngroup g st\nclone c g meta target-role=Stopped\n",
            "rsc_template t stonith:fence_apc meta target-role=Stopped\nprimitive  st @t\n",
            "primitive st \nrsc_defaults target-role=Stopped\n",
        ] {
            assert!(stopped(text), "{text}");
        }
        for text in [
            "primitive st \n",
            "primitive st meta target-role=Started\nrsc_defaults target-role=Stopped\n",
        ] {
            assert!(!stopped(text), "{text}");
        }
    }
}
