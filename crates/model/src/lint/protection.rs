//! Fencing and quorum: what keeps data from two owners.

use super::Linter;
use super::fence_devices::Device;
use super::view::View;
use crate::cib::Constraint;
use crate::diag::{Code, Diagnostic, Severity, Span};
use crate::fence_agents::Targets;
use crate::metadata::is_true;

/// Both names of the option that switches fencing.
impl Linter<'_> {
    pub(super) fn protection(&mut self) {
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
            Some((value, id)) if is_true(value) == Some(false) => {
                let span = id.and_then(|id| self.spans.get(id, ""));
                self.fencing_off(span, members == 2 && !has_third);
            }
            Some(_) => {}
        }
        let is_off = fencing
            .as_ref()
            .is_some_and(|(value, _)| is_true(value) == Some(false));
        if !has_device && !is_off {
            let diagnostic = match stopped.first() {
                Some(first) => Diagnostic::new(Code::NoFenceDevice, format!("every fence device is stopped: {}", stopped.join(", ")))
                    .at(self.spans.get(first, ""), "a stopped device is not asked, and so fences nobody")
                    .help(format!("let it work again: `quorate start {first}`, or without `target-role=Stopped` in the text")),
                None => Diagnostic::new(Code::NoFenceDevice, "no fence device is configured")
                    .help("add one, for example `primitive fence-a stonith:fence_ipmilan params ip=... username=... pcmk_host_list=NODE op monitor interval=60s`"),
            };
            let diagnostic = diagnostic
                .weighing(Severity::Warning)
                .because("fencing is required (the default), so after a failure the resources of a lost node stay blocked")
                .help("or accept the risk in writing: `property stonith-enabled=false`");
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
            let mut diagnostic = Diagnostic::new(Code::QuorumIgnored, "no-quorum-policy=ignore: both sides of a partition go on")
                    .at(span, "safe only while fencing works")
                    .help("leave it out: the survivor of a pair gets its quorum from the confirmed fencing of its peer");
            if is_off {
                diagnostic = diagnostic.weighing(Severity::Error).because(
                    "with fencing off both sides would start the same resources on the same data",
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
                    "when one is lost, the other has no quorum to take over with"
                }
                _ => "when one is lost, the other has no quorum and stops its own services, too",
            };
            Diagnostic::new(
                Code::FencingOff,
                "fencing is switched off, and of two servers neither goes on without the other",
            )
            .at(span, label)
            .because("one of two is no majority, and cannot know whether the other still runs")
            .help("configure a fence device and set stonith-enabled=true")
            .help("or add a third voter that runs no resource: `quorate join --witness`")
        } else {
            Diagnostic::new(Code::FencingOff, "fencing is switched off")
                .at(
                    span,
                    "a lost node is not powered off before its resources start elsewhere",
                )
                .because("a node that is only unreachable may go on writing to the same disk")
                .help("configure a fence device and set stonith-enabled=true")
        };
        self.push(diagnostic);
    }

    fn fencing_undecided(&mut self, has_device: bool) {
        let mut diagnostic = Diagnostic::new(
            Code::FencingUndecided,
            "nothing says whether failed nodes are fenced (stonith-enabled)",
        )
        .because(
            "the default is yes; a reader cannot tell whether that was meant, and tools differ",
        );
        if has_device {
            let statement = self.addition("property stonith-enabled=true");
            let end = self.end_of_text();
            diagnostic =
                diagnostic.help("devices are configured: say `property stonith-enabled=true`");
            if self.document.is_some() {
                diagnostic = diagnostic.fix(end, statement);
            }
        } else {
            diagnostic =
                diagnostic.help("configure a fence device and say `property stonith-enabled=true`");
        }
        self.push(diagnostic);
    }

    fn quorum_of_two(&mut self, fencing_is_said: bool) {
        if self.cluster_option("no-quorum-policy").is_some() || fencing_is_said {
            return;
        }
        let diagnostic = Diagnostic::new(
            Code::QuorumUndecided,
            "two nodes, and nothing decides what the survivor of a lost contact may do",
        )
        .because("neither of two is a majority")
        .help("fence the peer first and go on then: `property stonith-enabled=true`")
        .help("or add a third voter that runs no resource: `quorate join --witness`");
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
                    format!("no fence device covers the node `{node}`"),
                )
                .at(
                    self.spans.get(&format!("node:{node}"), ""),
                    "when it fails its resources stay blocked",
                )
                .about(node.clone());
                let diagnostic = match stopped.iter().find(|device| self.covers(device, node)) {
                    Some(Device { id: device, .. }) => diagnostic
                        .because(format!("`{device}`, which covers it, is stopped, and a stopped device is not asked"))
                        .help(format!("let it work again: `quorate start {device}`, or without `target-role=Stopped` in the text")),
                    None => diagnostic
                        .help(format!("add a device for it, or name it in a device's pcmk_host_list (hostname of external/ipmi): `{node}`")),
                };
                self.push(diagnostic);
            } else if by.len() == 1 {
                single.push(node.clone());
            }
            let has_one = |device: &&&Device<'_>| matches!(&device.targets, Targets::Listed(nodes) if nodes.len() == 1);
            for device in by.iter().filter(has_one) {
                self.device_at_home(device.id, node);
            }
        }
        if !single.is_empty() {
            let diagnostic = Diagnostic::new(Code::SingleFencePath, format!("one fence device only for {}", single.join(", ")))
                .because("a management board that loses power together with its server can confirm nothing: recovery waits for an administrator")
                .help("add a second level, for example a switched power outlet, with fencing_topology");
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
            format!("`{device}` may run on `{node}`, the node it powers off"),
        )
        .weighing(Severity::Note)
        .at(
            self.spans.get(device, ""),
            "its monitor then tests the way from the wrong machine",
        )
        .help(format!(
            "add `location {device}-not-home {device} -inf: {node}`"
        ))
        .about(device);
        self.push(diagnostic);
    }
}
