//! What a cluster could do under Pacemaker, and could no longer do after Quorate has adopted it.

use super::Linter;
use super::fence_devices::Device;
use crate::cib::Pair;
use crate::crm::Document;
use crate::diag::{Code, Diagnostic, Severity};
use crate::fence_agents::Role;
use crate::truth::parse_bool;

/// Errors for each node that could no longer be fenced, and each resource that could no longer start. `facts` has the future members.
///
/// These are not among the findings of [`super::check`], because a cluster that is set up by hand can have what an adopted one lacks.
pub fn lost_in_adoption(document: &Document, facts: &super::Facts) -> Vec<Diagnostic> {
    let mut linter = Linter::new(
        document.configuration(),
        Some(document),
        document.spans(),
        facts,
    );
    linter.unsupported_agents();
    let fencing = linter.cluster_option("stonith-enabled");
    if fencing.is_none_or(|(value, _)| parse_bool(&value) != Some(false)) {
        linter.lost_fencing();
    }
    let found = linter.found.into_iter();
    found.map(|it| it.weighing(Severity::Error)).collect()
}

impl<'a> Linter<'a> {
    fn unsupported_agents(&mut self) {
        let mut found = Vec::new();
        for view in self.views.iter().filter(|view| !view.is_template) {
            let (what, help) = match (view.class(), view.agent_type()) {
                (class @ ("upstart" | "nagios" | "heartbeat"), _) => (
                    format!("Quorate does not run agents of the class `{class}`"),
                    "use an OCF agent, a systemd unit or an LSB script",
                ),
                ("ocf", "booth-site") => (
                    "Quorate does not support Booth".to_owned(),
                    "remove it, and grant tickets with `quorate ticket`",
                ),
                _ => continue,
            };
            let id = &view.primitive.id;
            let diagnostic =
                Diagnostic::new(Code::MissingAgent, format!("`{id}` cannot start: {what}"))
                    .at(self.spans.near(id, "class"), "not supported")
                    .help(help);
            found.push(diagnostic.about(id));
        }
        self.found.append(&mut found);
    }

    fn lost_fencing(&mut self) {
        let devices = self.read_devices();
        let active = || devices.iter().filter(|device| !device.is_stopped);
        for device in active().filter(|it| it.traits.role == Role::Fabric) {
            if let Some(unfit) = device.unfit {
                let message = format!(
                    "`{}` cannot unfence any node, so no resource would start",
                    device.id
                );
                let diagnostic = Diagnostic::new(Code::UnfitDevice, message)
                    .at(self.spans.get(device.id, ""), "requires unfencing")
                    .because(unfit.why)
                    .help(unfit.help);
                self.push(diagnostic.about(device.id));
            }
        }
        let watchdog = self.watchdog_option(devices.is_empty());
        for node in self.facts.members.iter().filter(|it| !it.is_witness) {
            let node = &node.name;
            let works = |device: &&Device<'_>| device.unfit.is_none() && !device.needs_sbd;
            let levels = self.levels_of(&devices, node);
            if levels.iter().any(|level| level.iter().all(works)) {
                continue;
            }
            let diagnostic = Diagnostic::new(
                Code::NodeWithoutFencing,
                format!("Pacemaker can fence `{node}`, but Quorate could not"),
            );
            // Pacemaker asks a device for its nodes unless a parameter lists them.
            let former = || {
                active().filter(|it| it.traits.role != Role::Heuristic && !it.targets.exclude(node))
            };
            let blamed = former().find(|it| !works(it)).or_else(|| former().next());
            let diagnostic = match (blamed, watchdog) {
                (Some(device), _) => self.blaming(diagnostic, device, node),
                (None, Some(option)) => diagnostic
                    .at(option.id.as_deref().and_then(|id| self.spans.get(id, "")), "SBD without a disk")
                    .because("the sbd daemon ends with Corosync, and `up --adopt` does not arm a watchdog")
                    .help("add a fence device")
                    .help("or migrate step by step, and set `watchdog` in node.toml: see docs/guides/migrating.md and docs/guides/watchdog.md"),
                (None, None) => continue,
            };
            self.push(diagnostic.about(node));
        }
    }

    /// The option that shows that Pacemaker relies on SBD's watchdog.
    fn watchdog_option(&self, has_no_device: bool) -> Option<&'a Pair> {
        let timeout = self.configuration.option("stonith-watchdog-timeout");
        let timeout = timeout.filter(|it| crate::times::milliseconds(it.value) != Some(0));
        let detected = self.configuration.option("have-watchdog");
        let detected = detected.filter(|it| has_no_device && parse_bool(it.value) == Some(true));
        timeout.or(detected).map(|it| it.pair)
    }

    fn blaming(&self, diagnostic: Diagnostic, device: &Device<'_>, node: &str) -> Diagnostic {
        let id = device.id;
        let diagnostic = diagnostic.at(self.spans.get(id, ""), "cannot fence it");
        match device.unfit {
            Some(unfit) => diagnostic
                .because(format!("`{id}`: {}", unfit.why))
                .help(unfit.help),
            None if device.needs_sbd => diagnostic
                .because(format!("`{id}` needs the sbd daemon, which ends with Corosync; `up --adopt` does not start quorate-sbd.service"))
                .help("add a power fence device")
                .help("or migrate step by step, and enable that unit for `fence_sbd`: see docs/guides/migrating.md and docs/guides/storage-fencing.md"),
            None => diagnostic
                .because(format!("Quorate does not query `{id}` for the nodes that it controls, and uses only a node's own fencing levels"))
                .help(format!("name `{node}` in its pcmk_host_list or pcmk_host_map, and check fencing_topology")),
        }
    }
}
