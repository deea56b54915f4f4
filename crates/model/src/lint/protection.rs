//! Fencing and quorum: what keeps data from two owners.

use super::Linter;
use super::fence_devices::Device;
use super::view::View;
use crate::cib::Constraint;
use crate::diag::{Code, Diagnostic, Severity, Span};
use crate::fence_agents::{Role, Targets};
use crate::truth::parse_bool;

/// Both names of the option that switches fencing.
impl Linter<'_> {
    pub(super) fn protection(&mut self) {
        self.unused_leases();
        let members = self.servers().len();
        let fencing = self.cluster_option("stonith-enabled");
        let runs_something = self
            .views
            .iter()
            .any(|view| !view.is_fence_device() && !view.is_template);
        // A fragment without nodes is judged by its statements alone.
        if members == 0 || !runs_something {
            return;
        }
        // The cluster does not ask a device that is stopped.
        let devices = || {
            self.views
                .iter()
                .filter(|view| view.is_fence_device() && !view.is_template)
        };
        let is_stopped = |view: &&View<'_>| view.is_stopped(self.configuration);
        let stopped: Vec<String> = devices()
            .filter(is_stopped)
            .map(|view| view.primitive.id.clone())
            .collect();
        let has_device = devices().count() > stopped.len();
        let has_third = self.facts.members.len() > 2;
        match &fencing {
            None => self.fencing_undecided(has_device),
            Some((value, id)) if parse_bool(value) == Some(false) => {
                let span = id.and_then(|id| self.spans.get(id, ""));
                self.fencing_off(span, members == 2 && !has_third);
            }
            Some(_) => {}
        }
        let is_off = fencing
            .as_ref()
            .is_some_and(|(value, _)| parse_bool(value) == Some(false));
        if !has_device && !is_off && self.unleased().is_empty() {
            self.lease_only();
        } else if !has_device && !is_off {
            let diagnostic = match stopped.first() {
                Some(first) => Diagnostic::new(Code::NoFenceDevice, format!("all fence devices are stopped: {}", stopped.join(", ")))
                    .at(self.spans.get(first, ""), "stopped devices are not used for fencing")
                    .help(format!("run `quorate start {first}`, or remove `target-role=Stopped` from the configuration")),
                None => Diagnostic::new(Code::NoFenceDevice, "no fence device is configured")
                    .help("add one, for example `primitive fence-a stonith:fence_ipmilan params ip=... username=... pcmk_host_list=NODE op monitor interval=60s`"),
            };
            let diagnostic = diagnostic
                .weighing(Severity::Warning)
                .because("fencing is enabled (the default), so the resources of a failed node stay blocked")
                .help("or accept the risk of split brain: `property stonith-enabled=false`");
            self.push(diagnostic);
        }
        if members == 2 && !is_off && !has_third {
            self.quorum_of_two(fencing.is_some());
            self.pair_can_confirm();
        }
        if let Some((value, id)) = self.cluster_option("no-quorum-policy")
            && value == "ignore"
        {
            let span = id.and_then(|id| self.spans.get(id, ""));
            let mut diagnostic = Diagnostic::new(Code::QuorumIgnored, "no-quorum-policy=ignore keeps resources running on both sides of a partition")
                    .at(span, "safe only while fencing works")
                    .help("remove it: in a two-node cluster, the survivor gains quorum by fencing the other node");
            if is_off {
                diagnostic = diagnostic.weighing(Severity::Error).because(
                    "with fencing disabled, both sides would start the same resources on the same data (split brain)",
                );
            }
            self.push(diagnostic);
        }
        if has_device {
            self.coverage();
        }
    }

    fn fencing_off(&mut self, span: Option<Span>, is_pair: bool) {
        let diagnostic = if is_pair {
            // Only the confirmed fencing of the other one would stand in for its vote.
            let policy = self.cluster_option("no-quorum-policy");
            let label = match policy.as_ref().map(|(value, _)| value.as_str()) {
                Some("freeze" | "ignore") => {
                    "if one node fails, the other has no quorum and cannot take over"
                }
                _ => "if one node fails, the other has no quorum and stops its own resources",
            };
            Diagnostic::new(
                Code::FencingOff,
                "fencing is disabled, so this two-node cluster cannot survive a node failure",
            )
            .at(span, label)
            .because(
                "one node of two has no majority, and cannot confirm that the other node is down",
            )
            .help("configure a fence device and set stonith-enabled=true")
            .help("or add a third voter that runs no resources: `quorate join --witness`")
        } else {
            Diagnostic::new(Code::FencingOff, "fencing is disabled")
                .at(
                    span,
                    "a lost node is not powered off before its resources start elsewhere",
                )
                .because("an unreachable node may continue to write to the same disk (split brain)")
                .help("configure a fence device and set stonith-enabled=true")
        };
        self.push(diagnostic);
    }

    fn fencing_undecided(&mut self, has_device: bool) {
        let mut diagnostic = Diagnostic::new(
            Code::FencingUndecided,
            "`stonith-enabled` is not set",
        )
        .because(
            "fencing is enabled by default, but tools differ and a reader cannot tell whether that is intended",
        );
        if has_device {
            let statement = self.addition("property stonith-enabled=true");
            let end = self.end_of_text();
            diagnostic = diagnostic
                .help("fence devices are configured, so add `property stonith-enabled=true`");
            if self.document.is_some() {
                diagnostic = diagnostic.fix(end, statement);
            }
        } else {
            diagnostic =
                diagnostic.help("configure a fence device and add `property stonith-enabled=true`");
        }
        self.push(diagnostic);
    }

    fn quorum_of_two(&mut self, fencing_is_said: bool) {
        if self.cluster_option("no-quorum-policy").is_some() || fencing_is_said {
            return;
        }
        let diagnostic = Diagnostic::new(
            Code::QuorumUndecided,
            "this two-node cluster does not specify how a surviving node gains quorum",
        )
        .because("one node of two has no majority")
        .help("let the survivor fence the other node and continue: `property stonith-enabled=true`")
        .help("or add a third voter that runs no resources: `quorate join --witness`");
        self.push(diagnostic);
    }

    /// Which nodes no device covers, devices that may run at home, single levels.
    fn coverage(&mut self) {
        let members: Vec<String> = self.servers().into_iter().map(str::to_owned).collect();
        let (stopped, devices): (Vec<_>, Vec<_>) = self
            .read_devices()
            .into_iter()
            .partition(|device| device.is_stopped);
        let mut single = Vec::new();
        for node in &members {
            let by: Vec<_> = devices
                .iter()
                .filter(|device| self.covers(device, node))
                .collect();
            if by.is_empty() {
                let diagnostic = Diagnostic::new(
                    Code::NodeWithoutFencing,
                    format!("node `{node}` has no fence device"),
                )
                .at(
                    self.spans.get(&format!("node:{node}"), ""),
                    "its resources stay blocked if it fails",
                )
                .about(node.clone());
                let diagnostic = match stopped.iter().find(|device| self.covers(device, node)) {
                    Some(Device { id: device, .. }) => diagnostic
                        .because(format!("its device `{device}` is stopped, and stopped devices are not used for fencing"))
                        .help(format!("run `quorate start {device}`, or remove `target-role=Stopped` from the configuration")),
                    None => diagnostic
                        .help(format!("add a device, or add `{node}` to the pcmk_host_list of an existing one (`hostname` for external/ipmi)")),
                };
                self.push(diagnostic);
            } else if matches!(by[..], [only] if !only.needs_sbd() && only.traits.role != Role::Fabric)
            {
                single.push(node.clone());
            }
            let has_one = |device: &&&Device<'_>| matches!(&device.targets, Targets::Listed(nodes) if nodes.len() == 1);
            for device in by.iter().filter(has_one) {
                self.device_at_home(device.id, node);
            }
        }
        let fallback = self
            .cluster_option("watchdog-fallback")
            .and_then(|it| parse_bool(&it.0));
        if !single.is_empty()
            && !self.unleased().is_empty()
            && (fallback != Some(true) || self.lacks_voters())
        {
            let diagnostic = Diagnostic::new(Code::SingleFencePath, format!("only one fence device for {}", single.join(", ")))
                .because("if a BMC loses power together with its server, fencing cannot be confirmed and recovery waits for an operator")
                .help("add a second level with fencing_topology, for example a switched PDU");
            self.push(diagnostic);
        }
    }

    fn device_at_home(&mut self, device: &str, node: &str) {
        let is_kept_off =
            self.configuration
                .constraints
                .iter()
                .any(|constraint| match constraint {
                    Constraint::Location(location) => {
                        location.resource.as_deref() == Some(device)
                            && (location.node.as_deref().is_some_and(|other| {
                                let is_away = location
                                    .score
                                    .as_deref()
                                    .is_some_and(|score| score.starts_with('-'));
                                other.eq_ignore_ascii_case(node) == is_away
                            }) || !location.rules.is_empty())
                    }
                    _ => false,
                });
        if is_kept_off {
            return;
        }
        let diagnostic = Diagnostic::new(
            Code::FenceDeviceAtHome,
            format!("`{device}` may run on `{node}`, the node that it fences"),
        )
        .weighing(Severity::Note)
        .at(
            self.spans.get(device, ""),
            "its monitor would test the connection from the wrong node",
        )
        .help(format!(
            "add `location {device}-not-home {device} -inf: {node}`"
        ))
        .about(device);
        self.push(diagnostic);
    }
}
