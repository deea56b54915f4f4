//! What a failed operation leads to in this configuration.

use super::Linter;
use super::view::View;
use crate::cib::{AttributeSet, Operation};
use crate::truth::parse_bool;

impl Linter<'_> {
    /// The consequence of a timeout of the operation `name`, which has the entry `operation` if it is configured.
    pub(super) fn timeout_consequence(
        &self,
        view: &View<'_>,
        name: &str,
        operation: Option<&Operation>,
    ) -> String {
        let on_fail = operation
            .and_then(|operation| {
                let own = operation.extra.iter().find(|(key, _)| key == "on-fail");
                let own = own.map(|(_, value)| value.as_str());
                own.or_else(|| plain_value(&operation.sets, "on-fail"))
            })
            .or_else(|| plain_value(&self.configuration.operation_defaults, "on-fail"))
            .map(str::to_ascii_lowercase);
        let is_managed = view
            .meta("is-managed")
            .or_else(|| plain_value(&self.configuration.resource_defaults, "is-managed"));
        let fencing = self.cluster_option("stonith-enabled");
        let is_enabled = fencing.is_none_or(|(value, _)| parse_bool(&value) != Some(false));
        let has_device = || {
            let mut devices = self.views.iter().filter(|view| view.is_fence_device());
            devices.any(|view| !view.is_template && !view.is_stopped(self.configuration))
        };
        let effect = match (name, on_fail.as_deref()) {
            _ if is_managed.and_then(parse_bool) == Some(false) => "is treated as a failure",
            (_, Some("ignore")) => "is killed, and the failure is ignored",
            (_, Some("block")) => "blocks the resource until it is cleaned up",
            ("stop", None | Some("stop" | "standby" | "demote")) | (_, Some("fence"))
                if is_enabled && has_device() =>
            {
                "causes the node to be fenced"
            }
            ("stop", None | Some("stop" | "standby" | "demote")) => {
                "blocks the resource until it is cleaned up"
            }
            (_, Some("standby")) => "moves all resources off the node",
            (_, Some("stop")) => "stops the resource",
            ("monitor", None | Some("restart")) => "restarts a healthy service",
            ("start", None | Some("restart")) if self.start_failure_moves(view) => {
                "is treated as a failure and moves the service"
            }
            _ => "is treated as a failure",
        };
        format!("a slow {name} {effect}")
    }

    fn start_failure_moves(&self, view: &View<'_>) -> bool {
        let fatal = self.cluster_option("start-failure-is-fatal");
        let is_fatal = fatal.is_none_or(|(value, _)| parse_bool(&value) != Some(false));
        is_fatal && view.clone.is_none() && self.servers().len() != 1
    }
}

/// The value of a name in the sets that have no rule.
fn plain_value<'a>(sets: &'a [AttributeSet], name: &str) -> Option<&'a str> {
    let plain = sets.iter().filter(|set| set.rule.is_none());
    let pair = plain.flat_map(|set| &set.pairs).find(|p| p.name == name)?;
    pair.value.as_deref()
}
