//! Settings that do not count, or not for all that they seem to.

use super::Linter;
use crate::cib::SetKind;
use crate::diag::{Code, Diagnostic, Severity, Span};
use crate::fence_agents::{Unfit, unfit};
use crate::options;
use crate::sets::{Setting, names_of};

/// Cluster options that count where no plan is made, too: between the two servers of a pair, on a node that has lost the others.
const OUTSIDE_PLANS: [&str; 10] = [
    "maintenance-mode",
    "no-quorum-policy",
    "detection-time",
    "fence-delay",
    "priority-fencing-delay",
    "fencing-action",
    "fencing-timeout",
    "fencing-max-attempts",
    "startup-fencing",
    "enable-startup-probes",
];

impl Linter<'_> {
    pub(super) fn settings(&mut self) {
        let configuration = self.configuration;
        for set in &configuration.options {
            for setting in configuration.settings(set) {
                match set.rule {
                    Some(_) => self.ruled_option(setting, &set.id),
                    None => self.overridden_option(setting, &set.id),
                }
            }
        }
        self.devices();
    }

    fn place_of(&self, setting: Setting<'_>) -> Option<Span> {
        self.spans.get(setting.pair.id.as_deref()?, "")
    }

    fn overridden_option(&mut self, setting: Setting<'_>, owner: &str) {
        let Setting { name, value, .. } = setting;
        let counts = self.configuration.option(name);
        let counts = counts.filter(|_| options::find(options::CLUSTER, name).is_some());
        let Some(counts) = counts.filter(|counts| setting.differs_from(*counts)) else {
            return;
        };
        let diagnostic = Diagnostic::new(
            Code::OverriddenOption,
            format!(
                "`{name}={value}` is overridden by `{}={}`",
                counts.name, counts.value
            ),
        )
        .at(self.place_of(setting), "overridden")
        .help("keep only one of them")
        .about(owner);
        self.push(diagnostic);
    }

    fn ruled_option(&mut self, setting: Setting<'_>, owner: &str) {
        let name = setting.name;
        let is = |option: &str| names_of(option).any(|known| known == name);
        let diagnostic = if is("fencing-enabled") {
            Diagnostic::new(
                Code::RuledSetting,
                format!("`{name}` cannot depend on a rule"),
            )
            .because("nodes that cannot reach each other must agree on whether fencing is enabled")
            .help("set it without a rule")
        } else if OUTSIDE_PLANS.into_iter().any(is) {
            let help = match name {
                "maintenance-mode" => {
                    "for maintenance on the servers, run `quorate maintenance on`"
                }
                _ => "set it without a rule",
            };
            Diagnostic::new(
                Code::RuledSetting,
                format!("only the scheduler applies a rule-based `{name}`"),
            )
            .weighing(Severity::Warning)
            .because(
                "two-node failover, isolated nodes and watchdogs ignore settings that have a rule",
            )
            .help(help)
        } else {
            return;
        };
        self.push(
            diagnostic
                .at(self.place_of(setting), "depends on a rule")
                .about(owner),
        );
    }

    fn devices(&mut self) {
        let configuration = self.configuration;
        let mut found = Vec::new();
        let devices = self.views.iter().filter(|view| view.is_fence_device());
        for view in devices.filter(|view| !view.is_template) {
            let id = &view.primitive.id;
            let of_template = view.template.into_iter().flat_map(|it| &it.sets);
            let sets =
                configuration.in_order(of_template.chain(&view.primitive.sets), SetKind::Instance);
            let said = |is_ruled: bool| {
                let sets = sets
                    .iter()
                    .filter(move |set| set.rule.is_some() == is_ruled);
                sets.flat_map(|set| configuration.settings(set))
            };
            found.extend(
                said(true)
                    .next()
                    .map(|setting| self.ruled_device(id, setting)),
            );
            let value = |name: &str| said(false).find(|it| it.name == name).map(|it| it.value);
            found.extend(unfit(view.agent_type(), value).map(|why| self.unfit_device(id, why)));
        }
        self.found.extend(found);
    }

    fn ruled_device(&self, id: &str, setting: Setting<'_>) -> Diagnostic {
        Diagnostic::new(
            Code::RuledSetting,
            format!("parameters of fence device `{id}` cannot depend on a rule"),
        )
        .at(self.place_of(setting), "depends on a rule")
        .because("they would apply to the monitor, but not to fencing")
        .help("define one device per node, or list the outlets in pcmk_host_map")
        .about(id)
    }

    fn unfit_device(&self, id: &str, unfit: Unfit) -> Diagnostic {
        let (severity, label) = match unfit.would_lie {
            true => (Severity::Error, "this device is never used"),
            false => (Severity::Warning, "cannot fence any node"),
        };
        Diagnostic::new(
            Code::UnfitDevice,
            format!("fence device `{id}` cannot fence reliably"),
        )
        .weighing(severity)
        .at(self.spans.get(id, ""), label)
        .because(unfit.why)
        .help(unfit.help)
        .about(id)
    }
}
