//! What an orderly stop may take, and what happens when it takes longer.

use super::Linter;
use super::view::View;
use crate::diag::{Code, Diagnostic};
use crate::times;
use crate::truth::parse_bool;
use std::collections::BTreeMap;

/// From here on an orderly move is worth a remark.
const LONG_MS: u64 = 300_000;
/// From here on the node of a resource that does not stop is lost for longer than most accept.
const PATIENT_MS: u64 = 120_000;

impl Linter<'_> {
    pub(super) fn forecast(&mut self) {
        if self.members().len() < 2 {
            return;
        }
        let default = self.default_timeout();
        self.long_stops(default);
        self.stops_that_fence(default);
    }

    /// Stop on one node, start on the other: the sum of the timers.
    fn long_stops(&mut self, default: u64) {
        let mut found = Vec::new();
        let mut services: Vec<(&str, Vec<&View<'_>>)> = Vec::new();
        let mut places: BTreeMap<&str, usize> = BTreeMap::new();
        for view in &self.views {
            if view.is_template || view.is_fence_device() || view.clone.is_some() {
                continue;
            }
            let id = view
                .group
                .map_or(view.primitive.id.as_str(), |group| group.id.as_str());
            let place = *places.entry(id).or_insert(services.len());
            match services.get_mut(place) {
                Some((_, parts)) => parts.push(view),
                None => services.push((id, vec![view])),
            }
        }
        for (id, parts) in services {
            let sum =
                |name: &str| -> u64 { parts.iter().map(|part| timer(part, name, default)).sum() };
            let (stop, start) = (sum("stop"), sum("start"));
            if stop + start < LONG_MS {
                continue;
            }
            let diagnostic = Diagnostic::new(
                Code::LongStop,
                format!(
                    "a planned move of `{id}` can take up to {} without timing out",
                    times::spell(stop + start)
                ),
            );
            found.push(
                diagnostic
                    .at(self.spans.get(id, ""), format!("stop {}, start {}", times::spell(stop), times::spell(start)))
                    .because("each operation may use its full timeout before the cluster reacts")
                    .help("measure the real durations with `quorate drill`, and set the timeouts to a few times those values")
                    .about(id),
            );
        }
        self.found.append(&mut found);
    }

    /// Which stops fence the node, and after how long.
    fn stops_that_fence(&mut self, default: u64) {
        let is_off = self
            .cluster_option("stonith-enabled")
            .is_some_and(|(value, _)| parse_bool(&value) == Some(false));
        // A device that is stopped is not asked, nor is a template.
        let has_device = self.views.iter().any(|view| {
            view.is_fence_device() && !view.is_template && !view.is_stopped(self.configuration)
        });
        if is_off || !has_device {
            return;
        }
        let fences = |view: &&View<'_>| {
            let policy = view
                .operations()
                .into_iter()
                .find(|operation| operation.name == "stop")
                .and_then(|stop| stop.extra.iter().find(|(name, _)| name == "on-fail"))
                .map(|(_, value)| value.to_ascii_lowercase());
            !view.is_template
                && !view.is_fence_device()
                && matches!(policy.as_deref(), None | Some("fence"))
        };
        let slow: Vec<String> = self
            .views
            .iter()
            .filter(fences)
            .filter(|view| timer(view, "stop", default) >= PATIENT_MS)
            .map(|view| {
                format!(
                    "{} after {}",
                    view.primitive.id,
                    times::spell(timer(view, "stop", default))
                )
            })
            .collect();
        if slow.is_empty() {
            return;
        }
        let diagnostic = Diagnostic::new(
            Code::StopFencesNode,
            format!("a stop that times out causes the node to be fenced: {}", slow.join(", ")),
        )
        .because("a resource that failed to stop cannot start elsewhere until its node is powered off")
        .help("this is correct for resources that write to shared data; use `op stop on-fail=block` to wait for an operator instead");
        self.push(diagnostic);
    }
}

/// The timeout of an operation.
fn timer(view: &View<'_>, name: &str, default: u64) -> u64 {
    view.operations()
        .into_iter()
        .find(|operation| operation.name == name)
        .and_then(|operation| operation.extra.iter().find(|(name, _)| name == "timeout"))
        .and_then(|(_, value)| times::milliseconds(value))
        .unwrap_or(default)
}
