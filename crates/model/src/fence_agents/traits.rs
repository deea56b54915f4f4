//! What kind of device a fence agent controls, derived from the agent's metadata.

use std::fmt;

use crate::metadata::{AgentMetadata, Parameter};

/// What a device's `off` does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Powers the target off.
    #[default]
    Power,
    /// Tests a condition and changes nothing. The rest of its level runs only if it succeeds.
    Heuristic,
    /// Cuts the target off from storage or a network. The target keeps running, so `on` must wait for its next boot.
    Fabric,
}

/// The properties of an agent that decide how the cluster uses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "independent facts from the metadata"
)]
pub struct Traits {
    /// What `off` does.
    pub role: Role,
    /// `on` unfences the host that runs it, whatever target it is given.
    pub unfences_locally: bool,
    /// The power state of a target can be read back.
    pub reads_power: bool,
    /// The `port` parameter selects the target. In some agents it is a network port.
    pub port_is_outlet: bool,
    /// It has no `status` and takes no target. Next to a power device in a level, it is a precondition.
    pub may_be_heuristic: bool,
    /// It is a cluster-glue plugin, which lists its own targets.
    pub is_plugin: bool,
}

impl Default for Traits {
    /// An ordinary power switch from fence-agents.
    fn default() -> Self {
        Self {
            role: Role::Power,
            unfences_locally: false,
            reads_power: true,
            port_is_outlet: true,
            may_be_heuristic: false,
            is_plugin: false,
        }
    }
}

const RESERVATIONS: [&str; 2] = ["fence_mpath", "fence_scsi"];
const FABRIC_SWITCHES: [&str; 5] = [
    "fence_brocade",
    "fence_cisco_mds",
    "fence_compute",
    "fence_ifmib",
    "fence_sanbox2",
];
const WITHOUT_STATUS: [&str; 5] = [
    super::SBD_AGENT,
    super::KDUMP_AGENT,
    "fence_ovh",
    "fence_rcd_serial",
    "fence_watchdog",
];

impl Traits {
    /// What applies until the metadata has been read. A test compares this with the metadata of every installed agent.
    #[must_use]
    pub fn assumed(agent: &str) -> Self {
        let is_plugin = !agent.starts_with("fence_");
        let unfences_locally = RESERVATIONS.contains(&agent);
        let role = if agent.starts_with("fence_heuristics_") {
            Role::Heuristic
        } else if unfences_locally || FABRIC_SWITCHES.contains(&agent) {
            Role::Fabric
        } else {
            Role::Power
        };
        let reads_power = match is_plugin {
            // A plugin's `status` describes the device. For this one, `ipmitool` reads the power state.
            true => agent == "external/ipmi",
            false => role == Role::Power && !WITHOUT_STATUS.contains(&agent),
        };
        Self {
            role,
            unfences_locally,
            reads_power,
            port_is_outlet: !is_plugin,
            may_be_heuristic: false,
            is_plugin,
        }
    }

    /// What the agent's metadata says.
    #[must_use]
    pub fn of(agent: &str, metadata: &AgentMetadata) -> Self {
        let assumed = Self::assumed(agent);
        // Plugins describe their parameters only, and receive the target as an argument.
        if assumed.is_plugin || assumed.role == Role::Heuristic || metadata.actions.is_empty() {
            return assumed;
        }
        let has = |action: &str| metadata.advice(action, None).is_some();
        let on = metadata.advice("on", None);
        let is_fabric = on.is_some_and(|on| !has("reboot") || on.is_automatic || on.is_on_target);
        Self {
            role: if is_fabric { Role::Fabric } else { Role::Power },
            unfences_locally: on.is_some_and(|on| on.is_on_target),
            reads_power: !is_fabric && has("reboot") && has("status") && agent != super::SBD_AGENT,
            port_is_outlet: !metadata.parameter("port").is_some_and(is_network_port),
            may_be_heuristic: !is_fabric && has("off") && !has("status") && !takes_target(metadata),
            is_plugin: false,
        }
    }

    /// Reads what `to_string` wrote. Unknown words are skipped: a newer version may have added them.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        let has = |word: &str| text.split(' ').any(|other| other == word);
        let role = match (has("fabric"), has("heuristic")) {
            (true, _) => Role::Fabric,
            (false, true) => Role::Heuristic,
            (false, false) => Role::Power,
        };
        Self {
            role,
            unfences_locally: has("on-target"),
            reads_power: has("reads-power"),
            port_is_outlet: has("port-is-outlet"),
            may_be_heuristic: has("may-be-heuristic"),
            is_plugin: has("plugin"),
        }
    }

    /// Whether this device is only a precondition in a level whose devices have these traits.
    pub fn is_precondition(self, mut level: impl Iterator<Item = Self>) -> bool {
        let confirms = |other: Self| other.role == Role::Power && !other.may_be_heuristic;
        self.role == Role::Heuristic || (self.may_be_heuristic && level.any(confirms))
    }
}

impl fmt::Display for Traits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.role {
            Role::Power => "power",
            Role::Heuristic => "heuristic",
            Role::Fabric => "fabric",
        })?;
        let words = [
            (self.unfences_locally, "on-target"),
            (self.reads_power, "reads-power"),
            (self.port_is_outlet, "port-is-outlet"),
            (self.may_be_heuristic, "may-be-heuristic"),
            (self.is_plugin, "plugin"),
        ];
        let mut words = words.into_iter().filter(|(applies, _)| *applies);
        words.try_for_each(|(_, word)| write!(f, " {word}"))
    }
}

/// Whether a fence agent has a parameter that selects the target. A BMC agent has none: its `plug` is another name for its address.
#[must_use]
pub fn takes_target(metadata: &AgentMetadata) -> bool {
    let has = |name: &str| metadata.parameter(name).is_some();
    let port = metadata.parameter("port");
    let has_outlet = has("plug") || port.is_some_and(|port| !is_network_port(port));
    has("nodename") || (has_outlet && !has("port_as_ip"))
}

/// `port` is the outlet by convention. Mistaking an outlet for a network port would use the device for every node, so that takes evidence.
fn is_network_port(port: &Parameter) -> bool {
    let mentions = |text: &str, words: &[&str]| {
        let mut all = text.split(|c: char| !c.is_ascii_alphanumeric());
        all.any(|word| words.iter().any(|known| known.eq_ignore_ascii_case(word)))
    };
    let option = port.option.as_deref().unwrap_or_default();
    if mentions(option, &["n", "plug"]) || mentions(&port.short, &["plug", "outlet"]) {
        return false;
    }
    let default = port.default.as_deref();
    default.is_some_and(|default| default.parse::<u16>().is_ok_and(|number| number > 1))
        || mentions(&port.short, &["tcp", "udp", "snmp", "ssh", "http", "https"])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn traits(parameters: &str, actions: &str) -> Traits {
        let actions = actions.split(',').map(|it| format!("<action name={it}/>"));
        let text = format!(
            "<resource-agent><parameters>{parameters}</parameters><actions>{}</actions></resource-agent>",
            actions.collect::<String>()
        );
        let traits = Traits::of("fence_site", &crate::metadata::parse(&text).unwrap());
        assert_eq!(Traits::parse(&traits.to_string()), traits);
        traits
    }

    #[test]
    fn the_actions_decide_the_role() {
        for (actions, expected) in [
            ("'on','off','reboot','status'", "power reads-power"),
            ("'on','off','status'", "fabric"),
            ("'on' automatic='1','off','reboot','status'", "fabric"),
            ("'on' on_target='1','off','status'", "fabric on-target"),
            ("'off','status'", "power"),
            ("'on','off','reboot'", "power may-be-heuristic"),
        ] {
            let found = traits("", actions).to_string();
            assert_eq!(found.replace(" port-is-outlet", ""), expected, "{actions}");
        }
    }

    #[test]
    fn port_is_the_outlet_unless_the_metadata_describes_a_network_port() {
        for (description, is_outlet) in [
            ("<content type='integer'/>", true),
            (
                "<getopt mixed='-n, --plug=[id]'/><shortdesc>SNMP index</shortdesc>",
                true,
            ),
            ("<shortdesc>Outlet of the SNMP switch</shortdesc>", true),
            ("<content type='integer' default='161'/>", false),
            ("<shortdesc>TCP/UDP port</shortdesc>", false),
        ] {
            let port = format!("<parameter name='port'>{description}</parameter>");
            let found = traits(&port, "'reboot'").port_is_outlet;
            assert_eq!(found, is_outlet, "{description}");
        }
    }
}
