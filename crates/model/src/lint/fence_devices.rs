//! Fence devices against their agents' metadata: which nodes they cover, and what their levels can confirm.

use super::Linter;
use super::view::View;
use crate::cib::{FencingLevel, SetKind};
use crate::diag::{Code, Diagnostic, Span};
use crate::fence_agents::{
    KDUMP_AGENT, Role, SBD_AGENT, SBD_PLUGIN, TRUST, Targets, Traits, Unfit, is_off_action,
    is_success_proof, takes_target, unfit,
};
use crate::pattern::Pattern;
use crate::sets::Setting;

/// A fence device as the cluster uses it.
pub(super) struct Device<'a> {
    pub id: &'a str,
    pub targets: Targets,
    pub is_stopped: bool,
    pub traits: Traits,
    pub unfit: Option<Unfit>,
    pub agent: String,
    is_success_proof: bool,
    /// The cluster refuses to use it. That has its own finding.
    is_refused: bool,
}

impl Device<'_> {
    fn is_usable(&self) -> bool {
        !self.is_stopped && !self.is_refused
    }

    /// It works only while the target runs an `sbd` daemon.
    pub fn needs_sbd(&self) -> bool {
        [SBD_AGENT, SBD_PLUGIN, "fence_watchdog"].contains(&self.agent.as_str())
    }

    /// It can end any boot of its target, and prove that.
    fn can_confirm(&self) -> bool {
        self.traits.reads_power || self.is_success_proof && self.agent != KDUMP_AGENT
    }
}

/// The devices of a level without its preconditions.
fn acting<'d>(level: &[&'d Device<'d>]) -> Vec<&'d Device<'d>> {
    let all = || level.iter().map(|device| device.traits);
    let acts = |device: &&Device<'_>| !device.traits.is_precondition(all());
    level.iter().copied().filter(acts).collect()
}

impl<'a> Linter<'a> {
    fn device_views(&self) -> impl Iterator<Item = &View<'a>> {
        let views = self.views.iter();
        views.filter(|view| view.is_fence_device() && !view.is_template)
    }

    /// A device's setting, read as the cluster reads it.
    fn device_setting(&self, view: &View<'a>, kind: SetKind, name: &str) -> Option<Setting<'a>> {
        let configuration = self.configuration;
        let inherited = view.template.into_iter().flat_map(|it| &it.sets);
        let sets = configuration.in_order(inherited.chain(&view.primitive.sets), kind);
        let mut settings = sets.into_iter().flat_map(|set| configuration.settings(set));
        settings.find(|setting| setting.name == name)
    }

    fn device(&self, view: &View<'a>) -> Device<'a> {
        let agent = view.agent_type();
        let mut traits = match self.metadata(view) {
            Some(metadata) => Traits::of(agent, metadata),
            None => Traits::assumed(agent),
        };
        let provides = self.device_setting(view, SetKind::Meta, "provides");
        if provides.is_some_and(|it| it.value == "unfencing") {
            traits.role = Role::Fabric;
        }
        let value = |name: &str| Some(self.device_setting(view, SetKind::Instance, name)?.value);
        let unfit = unfit(agent, value);
        Device {
            id: &view.primitive.id,
            targets: Targets::of(agent, traits, value),
            is_stopped: view.is_stopped(self.configuration),
            traits,
            unfit,
            agent: agent.to_owned(),
            is_success_proof: is_success_proof(agent, traits, value(TRUST)),
            is_refused: agent == SBD_PLUGIN || unfit.is_some_and(|it| it.would_lie),
        }
    }

    pub(super) fn read_devices(&self) -> Vec<Device<'a>> {
        self.device_views().map(|view| self.device(view)).collect()
    }

    /// The levels of the topology that applies to a node: its own, or those of the first pattern or attribute that matches it.
    fn topology_of(&self, node: &str) -> Vec<&'a FencingLevel> {
        let all = &self.configuration.fencing_levels;
        let is_node = |name: &String| name.eq_ignore_ascii_case(node);
        let has_attribute = |level: &FencingLevel| {
            let lines = self.configuration.nodes.iter();
            let sets = lines
                .filter(|it| is_node(&it.uname))
                .flat_map(|it| &it.sets);
            sets.flat_map(|set| &set.pairs).any(|pair| {
                Some(&pair.name) == level.target_attribute.as_ref()
                    && pair.value == level.target_value
            })
        };
        let matches = |level: &&FencingLevel| match &level.target_pattern {
            Some(pattern) => Pattern::parse(pattern).is_some_and(|it| it.is_in(node)),
            None => has_attribute(level),
        };
        let is_own = |level: &&FencingLevel| level.target.as_ref().is_some_and(is_node);
        let first = all.iter().find(is_own).or_else(|| all.iter().find(matches));
        let applies = |level: &&FencingLevel| first.is_some_and(|it| it.whom() == level.whom());
        all.iter().filter(applies).collect()
    }

    /// Whether a device fences the node, on its own or in one of the node's levels.
    pub(super) fn covers(&self, device: &Device<'_>, node: &str) -> bool {
        let is_in_level = || {
            let mut levels = self.topology_of(node).into_iter();
            levels.any(|level| level.devices.iter().any(|id| id == device.id))
        };
        let is_assigned = || !device.targets.exclude(node) && is_in_level();
        device.traits.role != Role::Heuristic
            && device.agent != KDUMP_AGENT
            && (device.targets.include(node) || is_assigned())
    }

    /// The usable levels of a node, without preconditions. Without a topology each device is a level.
    pub(super) fn levels_of<'d>(
        &self,
        devices: &'d [Device<'d>],
        node: &str,
    ) -> Vec<Vec<&'d Device<'d>>> {
        let topology = self.topology_of(node);
        let usable = || devices.iter().filter(|device| device.is_usable());
        let find = |id: &String| usable().find(|it| it.id == id && !it.targets.exclude(node));
        let members = |level: &&FencingLevel| {
            let parts = topology.iter().filter(|it| it.index == level.index);
            let ids = parts.flat_map(|it| &it.devices);
            ids.map(find).collect::<Option<Vec<_>>>()
        };
        let levels: Vec<Vec<&Device<'_>>> = match topology.is_empty() {
            true => usable()
                .filter(|device| device.targets.include(node))
                .map(|device| vec![device])
                .collect(),
            false => topology.iter().filter_map(members).collect(),
        };
        let levels = levels.iter().map(|level| acting(level));
        levels.filter(|level| !level.is_empty()).collect()
    }

    /// One of two servers gets quorum only from a proof that its peer's boot has ended.
    pub(super) fn pair_can_confirm(&mut self) {
        let devices = self.read_devices();
        let mut nodes = Vec::new();
        let mut blamed: Option<&Device<'_>> = None;
        for node in self.servers() {
            let levels = self.levels_of(&devices, node);
            let obstacles = levels.iter().map(|level| {
                let is_power = |device: &&&Device<'_>| device.traits.role == Role::Power;
                match level.iter().any(|device| is_power(&device)) {
                    true => level.iter().filter(is_power).find(|it| !it.can_confirm()),
                    false => level.first(),
                }
            });
            let obstacles: Option<Vec<_>> = obstacles.collect();
            if let Some(&&device) = obstacles.unwrap_or_default().first() {
                nodes.push(format!("`{node}`"));
                blamed.get_or_insert(device);
            }
        }
        let Some(device) = blamed else { return };
        let label = match device.traits.role {
            _ if device.agent == KDUMP_AGENT => "confirms only a kernel crash",
            Role::Fabric => "isolates a node but does not power it off",
            Role::Power | Role::Heuristic => "cannot report the power state",
        };
        let message = format!(
            "this two-node cluster cannot survive the loss of {}: no fence device can confirm a power-off",
            nodes.join(" or ")
        );
        let mut diagnostic = Diagnostic::new(Code::PairWithoutPowerFencing, message)
            .at(self.spans.get(device.id, ""), label)
            .because("the surviving node gains quorum only after the other node is confirmed to be powered off")
            .help(
                "add a power device that has a `status` action, such as fence_ipmilan or fence_apc",
            )
            .help("or add a third voter first: `quorate join --witness`");
        if device.traits.role == Role::Power && !device.is_success_proof {
            diagnostic = diagnostic.help(format!(
                "or add `{TRUST}=true` to `{}`, if its agent succeeds only after the machine is off",
                device.id
            ));
        }
        self.push(diagnostic.about(device.id));
    }

    pub(super) fn fence_agents(&mut self) {
        let devices = self.read_devices();
        let mut found = Vec::new();
        for (view, device) in self.device_views().zip(&devices) {
            found.extend(self.sbd(view));
            found.extend(self.trust(view, device));
            found.extend(self.deprecated_action(view));
            found.extend(self.ignored_target(view, device));
            found.extend(self.idle_heuristic(device, &devices));
        }
        self.found.extend(found);
    }

    fn sbd(&self, view: &View<'a>) -> Option<Diagnostic> {
        let id = &view.primitive.id;
        (view.agent_type() == SBD_PLUGIN).then(|| {
            Diagnostic::new(Code::SbdUnsupported, format!("`{id}` uses the external/sbd plugin, which Quorate does not support"))
                .at(self.spans.near(id, "class"), "this device is never used")
                .because("the plugin relies on an sbd daemon that runs with Corosync and Pacemaker")
                .help("use `stonith:fence_sbd params devices=DISK`, and on every server: systemctl enable --now quorate-sbd")
                .about(id)
        })
    }

    fn trust(&self, view: &View<'a>, device: &Device<'_>) -> Option<Diagnostic> {
        let setting = self.device_setting(view, SetKind::Instance, TRUST)?;
        let (id, pair) = (device.id, setting.pair.id.as_deref());
        let span = pair.and_then(|pair| self.spans.get(pair, ""));
        if crate::truth::parse_bool(setting.value) != Some(true) {
            return None;
        }
        let diagnostic = if device.is_success_proof
            == is_success_proof(&device.agent, device.traits, None)
        {
            Diagnostic::new(Code::NoEffect, format!("`{TRUST}` has no effect on `{id}`"))
                .at(
                    span,
                    "it is for power devices that cannot confirm a power-off",
                )
                .help("remove the parameter")
        } else {
            Diagnostic::new(Code::TrustedDevice, format!("a node counts as powered off as soon as `{id}` reports success"))
                .at(span, "the power state is not read back")
                .because("this assumes that the agent succeeds only after the right machine has stopped; otherwise a resource can run on two nodes")
                .help("test that with `quorate fence check --reset`")
        };
        Some(diagnostic.about(id))
    }

    fn deprecated_action(&self, view: &View<'a>) -> Option<Diagnostic> {
        let id = &view.primitive.id;
        let setting = |name| self.device_setting(view, SetKind::Instance, name);
        let action = setting("action")?;
        let span = action
            .pair
            .id
            .as_deref()
            .and_then(|id| self.spans.get(id, ""));
        let message = format!("the `action` parameter of `{id}` is deprecated");
        let diagnostic = Diagnostic::new(Code::DeprecatedFenceAction, message).about(id);
        if !is_off_action(action.value) || setting("pcmk_reboot_action").is_some() {
            let diagnostic = diagnostic.at(span, "ignored: the cluster selects the action");
            return Some(diagnostic.help("remove the parameter"));
        }
        let diagnostic = diagnostic
            .at(
                span,
                "treated as `pcmk_reboot_action=off`: a fenced node stays off",
            )
            .help("write `pcmk_reboot_action=off`");
        let is_plain = |span: &Span| {
            let text = self.text.get(span.start..span.end);
            text.is_some_and(|text| text.starts_with("action="))
        };
        Some(match span.filter(is_plain) {
            Some(span) => diagnostic.fix(span, "pcmk_reboot_action=off"),
            None => diagnostic,
        })
    }

    /// A BMC agent powers off the machine at its address, whichever node is to be fenced.
    fn ignored_target(&self, view: &View<'a>, device: &Device<'_>) -> Option<Diagnostic> {
        let has = |name| self.device_setting(view, SetKind::Instance, name).is_some();
        let is_switch = !device.traits.is_plugin && device.traits.role == Role::Power;
        let is_fixed = !takes_target(self.metadata(view)?)
            && !device.traits.may_be_heuristic
            && !has("port_as_ip")
            && !has("pcmk_host_argument");
        if !is_switch || !is_fixed {
            return None;
        }
        let devices = self.read_devices();
        let mut nodes = self.servers();
        nodes.retain(|node| {
            let mut members = self.levels_of(&devices, node).into_iter().flatten();
            members.any(|member| member.id == device.id)
        });
        (nodes.len() > 1).then(|| {
            let id = device.id;
            let message = format!(
                "`{id}` controls one machine, but is used for {}",
                nodes.join(", ")
            );
            Diagnostic::new(Code::FenceTargetIgnored, message)
                .at(
                    self.spans.get(id, ""),
                    "its agent has no parameter that selects the target",
                )
                .because(
                    "fencing another node would power off this machine and be reported as successful",
                )
                .help("define one device per node, each with `pcmk_host_list=NODE`")
                .about(id)
        })
    }

    fn idle_heuristic(&self, device: &Device<'_>, all: &[Device<'_>]) -> Option<Diagnostic> {
        if device.traits.role != Role::Heuristic {
            return None;
        }
        let levels = &self.configuration.fencing_levels;
        let has_partner = |level: &FencingLevel| {
            let is_same = |it: &&FencingLevel| it.whom() == level.whom() && it.index == level.index;
            let mut ids = levels.iter().filter(is_same).flat_map(|it| &it.devices);
            ids.any(|id| {
                !all.iter()
                    .any(|it| it.id == id && it.traits.role == Role::Heuristic)
            })
        };
        let has_it = |level: &&FencingLevel| level.devices.iter().any(|id| id == device.id);
        let mut own = levels.iter().filter(has_it).peekable();
        if own.peek().is_some() && own.all(has_partner) {
            return None;
        }
        let id = device.id;
        let message =
            format!("heuristic `{id}` is not in a fencing level with a real fence device");
        let diagnostic = Diagnostic::new(Code::HeuristicAlone, message)
            .at(
                self.spans.get(id, ""),
                "only tests a condition, and is never used alone",
            )
            .help(format!(
                "put it in one level with a power device: `fencing_topology {id},DEVICE`"
            ));
        Some(diagnostic.about(id))
    }
}
