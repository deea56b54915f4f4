//! What a cluster could do under Pacemaker, and could no longer do after Quorate has adopted it.

use super::Linter;
use super::fence_devices::Device;
use crate::cib::{Configuration, Pair, Primitive};
use crate::crm::Document;
use crate::diag::{Code, Diagnostic, Severity};
use crate::fence_agents::{KDUMP_AGENT, Role, SBD_AGENT};
use crate::truth::parse_bool;

/// What the adoption does with each server's watchdog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchdogUse {
    /// Nothing.
    None,
    /// It starts `quorate-sbd.service`.
    Sbd,
    /// Quorate's daemon feeds it.
    Own,
}

/// Errors for each node that could no longer be fenced, and each resource that could no longer start. `facts` has the future members.
///
/// These are not among the findings of [`super::check`], because a cluster that is set up by hand can have what an adopted one lacks.
pub fn lost_in_adoption(
    document: &Document,
    facts: &super::Facts,
    watchdog: WatchdogUse,
) -> Vec<Diagnostic> {
    let mut linter = Linter::new(
        document.configuration(),
        Some(document),
        document.spans(),
        facts,
    );
    linter.unsupported_agents();
    let fencing = linter.cluster_option("stonith-enabled");
    if fencing.is_none_or(|(value, _)| parse_bool(&value) != Some(false)) {
        linter.lost_fencing(watchdog);
    }
    let found = linter.found.into_iter();
    found.map(|it| it.weighing(Severity::Error)).collect()
}

/// The option that shows that Pacemaker relies on SBD's watchdog without a disk.
pub fn watchdog_option(configuration: &Configuration) -> Option<&Pair> {
    let is_device = |it: &Primitive| it.class.as_deref() == Some("stonith");
    let has_no_device = !configuration.primitives().any(is_device);
    let timeout = configuration.option("stonith-watchdog-timeout");
    let timeout = timeout.filter(|it| crate::times::milliseconds(it.value) != Some(0));
    let detected = configuration.option("have-watchdog");
    let detected = detected.filter(|it| has_no_device && parse_bool(it.value) == Some(true));
    timeout.or(detected).map(|it| it.pair)
}

impl Linter<'_> {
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

    fn lost_fencing(&mut self, used: WatchdogUse) {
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
        let watchdog = watchdog_option(self.configuration);
        let has_third = self.facts.members.len() > 2;
        for node in self.facts.members.iter().filter(|it| !it.is_witness) {
            let node = &node.name;
            let works = |device: &&Device<'_>| match device.agent.as_str() {
                SBD_AGENT => device.unfit.is_none() && used == WatchdogUse::Sbd,
                KDUMP_AGENT => false,
                _ => device.unfit.is_none() && !device.needs_sbd(),
            };
            let levels = self.levels_of(&devices, node);
            let resets_itself = levels.is_empty() && has_third && used == WatchdogUse::Own;
            if resets_itself || levels.iter().any(|level| level.iter().all(works)) {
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
                    .because("a watchdog replaces a fence device only with three voters, and if the site file names it")
                    .help(match has_third {
                        true => "add watchdog = \"/dev/watchdog\" to the site file",
                        false => "add a witness and watchdog = \"/dev/watchdog\" to the site file",
                    })
                    .help("or add a fence device"),
                (None, None) => continue,
            };
            self.push(diagnostic.about(node));
        }
    }

    fn blaming(&self, diagnostic: Diagnostic, device: &Device<'_>, node: &str) -> Diagnostic {
        let id = device.id;
        let diagnostic = diagnostic.at(self.spans.get(id, ""), "cannot fence it");
        match device.unfit {
            Some(unfit) => diagnostic
                .because(format!("`{id}`: {}", unfit.why))
                .help(unfit.help),
            None if device.agent == KDUMP_AGENT => diagnostic
                .because(format!("`{id}` confirms only a kernel crash"))
                .help("add a power fence device as the next level"),
            None if device.needs_sbd() => diagnostic
                .because(format!("`{id}` needs the sbd daemon, which ends with Corosync"))
                .help("use `stonith:fence_sbd params devices=DISK`, and add sbd = true to the site file, which starts quorate-sbd.service")
                .help("or import again with `--sbd FILE`, a copy of a node's /etc/sysconfig/sbd or /etc/default/sbd"),
            None => diagnostic
                .because(format!("Quorate does not query `{id}` for the nodes that it controls, and uses only a node's own fencing levels"))
                .help(format!("name `{node}` in its pcmk_host_list or pcmk_host_map, and check fencing_topology")),
        }
    }
}
