//! The parameters that tell the cluster how to use a fence device (`pcmk_*`), as Pacemaker understands them.

use quorate_model::fence_agents::{is_off_action, pairs};
use quorate_model::times::milliseconds;

use crate::metadata::Description;

/// A device's parameters.
#[derive(Debug, Clone, Copy)]
pub struct Device<'a> {
    parameters: &'a [(String, String)],
}

impl<'a> Device<'a> {
    /// Of these parameters.
    #[must_use]
    pub fn new(parameters: &'a [(String, String)]) -> Self {
        Self { parameters }
    }

    fn value(&self, name: &str) -> Option<&'a str> {
        let found = self.parameters.iter().find(|(known, _)| known == name);
        found
            .map(|(_, value)| value.as_str())
            .filter(|value| !value.is_empty())
    }

    fn of_action(&self, action: &str, what: &str) -> Option<&'a str> {
        self.value(&format!("pcmk_{action}_{what}"))
    }

    /// What the agent shall be told in place of this action (`pcmk_reboot_action=off`).
    #[must_use]
    pub fn action(&self, action: &str) -> String {
        let deprecated = self
            .value("action")
            .filter(|it| action == "reboot" && is_off_action(it));
        self.of_action(action, "action")
            .or(deprecated.map(|_| "off"))
            .unwrap_or(action)
            .to_owned()
    }

    /// The configuration gives this action a name of its own.
    #[must_use]
    pub fn has_own_action(&self, action: &str) -> bool {
        self.of_action(action, "action").is_some()
    }

    /// Milliseconds for this action (`pcmk_off_timeout`), or the given ones.
    #[must_use]
    pub fn timeout_ms(&self, action: &str, otherwise: u64) -> u64 {
        let action = if action == "power-status" {
            "status"
        } else {
            action
        };
        self.of_action(action, "timeout")
            .and_then(milliseconds)
            .unwrap_or(otherwise)
    }

    /// How often this action is tried (`pcmk_off_retries`). Once if nothing is given: whoever coordinates a
    /// fencing counts the attempts over all devices.
    #[must_use]
    pub fn attempts(&self, action: &str) -> u32 {
        let given = self
            .of_action(action, "retries")
            .and_then(|text| text.trim().parse().ok());
        given.unwrap_or(1).clamp(1, 100)
    }

    /// Milliseconds to wait before this target is fenced, at least and at most (`pcmk_delay_base`, which may be
    /// given by node, and `pcmk_delay_max`).
    #[must_use]
    pub fn delay_ms(&self, target: &str) -> (u64, u64) {
        let base = self.value("pcmk_delay_base").map_or(0, |text| {
            if text.contains([':', '=']) {
                let found = pairs(text).find(|(node, _)| node.eq_ignore_ascii_case(target));
                found
                    .and_then(|(_, delay)| milliseconds(&delay))
                    .unwrap_or(0)
            } else {
                milliseconds(text).unwrap_or(0)
            }
        });
        let max = self
            .value("pcmk_delay_max")
            .and_then(milliseconds)
            .unwrap_or(0);
        (base, max.max(base))
    }

    /// The plugin's own list decides which nodes it may act on.
    #[must_use]
    pub fn checks_its_list(&self) -> bool {
        self.value("pcmk_host_check") == Some("dynamic-list")
    }

    /// Whether the call says how targets are named. A node of protocol level 1 may send a mapped name as `port` instead.
    #[must_use]
    pub fn names_targets(&self) -> bool {
        let mut names = self.parameters.iter();
        names.any(|(name, _)| name.starts_with("pcmk_host_"))
    }

    /// What the device calls this node (`pcmk_host_map`).
    #[must_use]
    pub fn plug(&self, target: &str) -> String {
        let map = self.value("pcmk_host_map").unwrap_or_default();
        let found = pairs(map).find(|(node, _)| node.eq_ignore_ascii_case(target));
        found.map_or_else(|| target.to_owned(), |(_, plug)| plug)
    }

    /// The agent's parameters that name the node (`pcmk_host_argument`; else `plug` or `port`, as it has one).
    /// Both where nothing is known of the agent: one that does not know a parameter says so and goes on.
    #[must_use]
    pub fn plug_arguments(&self, agent: Option<&Description>) -> Vec<String> {
        match (self.value("pcmk_host_argument"), agent) {
            (Some("none"), _) => Vec::new(),
            (Some(name), _) => vec![name.to_owned()],
            (None, Some(agent)) => ["plug", "port"]
                .into_iter()
                .filter(|name| *name != "port" || agent.fencing.port_is_outlet)
                .find(|name| agent.parameter(name).is_some())
                .map(str::to_owned)
                .into_iter()
                .collect(),
            (None, None) => vec!["plug".to_owned(), "port".to_owned()],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn parameters(all: &[(&str, &str)]) -> Vec<(String, String)> {
        all.iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    }

    /// The `options` tests of `quorate-core` verify the rest of the table.
    #[test]
    fn the_parameters_of_monitors_do_what_the_table_of_options_says() {
        use quorate_model::options::{Effect, FENCING_PARAMETERS};
        let plan = |given: &[(&str, &str)]| {
            let call = quorate_core::api::event::AgentCall {
                agent: "fence_apc".to_owned(),
                action: "monitor".to_owned(),
                parameters: parameters(given),
                ..Default::default()
            };
            crate::stonith::plan(&crate::Surroundings::default(), &call, None)
        };
        for option in FENCING_PARAMETERS
            .iter()
            .filter(|it| it.name.starts_with("pcmk_monitor_"))
        {
            let has_effect = plan(&[(option.name, "7")]) != plan(&[]);
            assert_eq!(
                has_effect,
                option.effect == Effect::Applied,
                "{}",
                option.name
            );
        }
    }

    #[test]
    fn map_and_list() {
        let given = parameters(&[
            ("pcmk_host_map", "n1:1;n2:2,3 n3=x\\ y"),
            ("pcmk_host_list", "n1 n4"),
        ]);
        let device = Device::new(&given);
        assert_eq!(device.plug("n2"), "2,3");
        assert_eq!(device.plug("N1"), "1");
        assert_eq!(device.plug("n3"), "x y");
        assert_eq!(device.plug("n9"), "n9");
    }

    #[test]
    fn delays() {
        let given = parameters(&[("pcmk_delay_base", "n1:5;n2:10s"), ("pcmk_delay_max", "7")]);
        let device = Device::new(&given);
        assert_eq!(device.delay_ms("n1"), (5000, 7000));
        assert_eq!(device.delay_ms("n2"), (10_000, 10_000));
        assert_eq!(device.delay_ms("n3"), (0, 7000));
    }

    #[test]
    fn actions_timeouts_attempts() {
        let given = parameters(&[
            ("pcmk_reboot_action", "off"),
            ("pcmk_off_timeout", "90s"),
            ("pcmk_status_retries", "5"),
        ]);
        let device = Device::new(&given);
        assert_eq!(device.action("reboot"), "off");
        assert_eq!(device.timeout_ms("off", 1), 90_000);
        assert_eq!(device.timeout_ms("on", 1), 1);
        assert_eq!((device.attempts("status"), device.attempts("off")), (5, 1));
    }

    proptest! {
        #[test]
        fn a_map_of_any_text_is_survived(text in ".{0,200}", target in "[a-z0-9]{1,8}") {
            let given = parameters(&[("pcmk_host_map", &text), ("pcmk_delay_base", &text)]);
            let device = Device::new(&given);
            let _ = (device.plug(&target), device.delay_ms(&target));
        }
    }
}
