//! What is known of particular fence agents (fence-agents 4.12, cluster-glue 1.0), from what they do with `off` and `status`.

mod targets;
mod traits;

pub use targets::{Targets, names, pairs};
pub use traits::{Role, Traits, takes_target};

use crate::truth::parse_bool;

/// SBD's cluster-glue plugin, which is never used.
pub const SBD_PLUGIN: &str = "external/sbd";

/// SBD's fence agent. It reports success whether or not the target reads the message, so it is used only against a node that has reported a
/// running `sbd` daemon. Its `status` reads the message back, not the power state.
pub const SBD_AGENT: &str = "fence_sbd";

/// It waits for a message from the target's crash kernel, and does nothing to a node that has failed in another way.
pub const KDUMP_AGENT: &str = "fence_kdump";

/// The parameter by which an operator accepts a device's success in place of a power state.
pub const TRUST: &str = "pcmk_trust_success";

/// Whether a successful `off` alone proves that the target's boot has ended. `trust` is the value of [`TRUST`].
#[must_use]
pub fn is_success_proof(agent: &str, traits: Traits, trust: Option<&str>) -> bool {
    let is_trusted = trust.and_then(parse_bool) == Some(true);
    let is_candidate = traits.role == Role::Power && !traits.reads_power;
    is_candidate && (is_trusted || [SBD_AGENT, KDUMP_AGENT].contains(&agent))
}

/// Whether the value of `pcmk_reboot_action`, or of the deprecated `action`, leaves a fenced machine off.
#[must_use]
pub fn is_off_action(action: &str) -> bool {
    let names = ["off", "poweroff"];
    names.iter().any(|name| name.eq_ignore_ascii_case(action))
}

/// The parameters that say which nodes a device can fence. One that has none of them counts as everybody's.
pub const TARGETS: [&str; 6] = [
    "pcmk_host_list",
    "pcmk_host_map",
    "hostlist",
    "hostname",
    "port",
    "plug",
];

/// Why a device cannot do its work as it is configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unfit {
    /// What would happen.
    pub why: &'static str,
    /// What to do instead.
    pub help: &'static str,
    /// It would call a machine off that runs: it is never asked.
    pub would_lie: bool,
}

/// What is wrong with a device of this agent (`fence_sbd`, `external/ssh`) whose parameters `value` tells.
pub fn unfit<'p>(agent: &str, value: impl Fn(&str) -> Option<&'p str>) -> Option<Unfit> {
    let has_any = |names: &[&str]| names.iter().any(|name| value(name).is_some());
    let missing_is_off = value("missing_as_off")
        .and_then(parse_bool)
        .unwrap_or(agent == "fence_zvmip");
    let (why, help, would_lie) = match agent {
        SBD_AGENT if value("method").is_some_and(|it| !it.eq_ignore_ascii_case("cycle")) => (
            "with this `method` it reports success as soon as the message is on the disk, but the node may run until its watchdog expires",
            "remove `method`",
            true,
        ),
        _ if missing_is_off && !has_any(&TARGETS) => (
            "with `missing_as_off` it reports any unknown machine as off, and Quorate does not query its host list first",
            "list its nodes in `pcmk_host_list` or `pcmk_host_map`",
            true,
        ),
        "fence_scsi" if !has_any(&["key", "corosync_cmap_path"]) => (
            "without `key` it requests a key from Corosync, which is not running, so it cannot fence or unfence any node",
            "define one device per node, each with its own `key` and `pcmk_host_list`",
            false,
        ),
        "external/ssh" | "external/hetzner" if !has_any(&["pcmk_off_action"]) => (
            "it can only reset a machine, but fencing starts with `off`, so every attempt would fail",
            "use a power fence device, or accept a reset instead: pcmk_off_action=reboot pcmk_reboot_action=off",
            false,
        ),
        _ => return None,
    };
    Some(Unfit {
        why,
        help,
        would_lie,
    })
}

/// The start of the names of agents that control the one machine at their address. Others, such as those for hypervisors and
/// power distribution units, select the machine by the node's name.
const BMC_AGENTS: [&str; 11] = [
    "fence_alom",
    "fence_amt",
    "fence_drac",
    "fence_idrac",
    "fence_ilo",
    "fence_imm",
    "fence_ipmi",
    "fence_irmc",
    "fence_redfish",
    "fence_rsa",
    "fence_rsb",
];

/// Agents for blade enclosures whose names start like those.
const ENCLOSURE_AGENTS: [&str; 2] = ["fence_drac5", "fence_ilo_moonshot"];

/// Whether the agent talks to a server's own management controller, which loses power together with the server.
#[must_use]
pub fn is_for_bmcs(agent: &str) -> bool {
    BMC_AGENTS.iter().any(|start| agent.starts_with(start)) && !ENCLOSURE_AGENTS.contains(&agent)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `None`: nothing is wrong with it; else whether it would lie.
    fn verdict(agent: &str, given: &[&str]) -> Option<bool> {
        let value = |name: &str| given.contains(&name).then_some("1");
        unfit(agent, value).map(|unfit| unfit.would_lie)
    }

    #[test]
    fn a_device_is_unfit_unless_its_parameters_make_up_for_it() {
        for (agent, would_lie, remedy) in [
            ("fence_zvmip", true, "pcmk_host_map"),
            ("fence_scsi", false, "key"),
            ("external/ssh", false, "pcmk_off_action"),
        ] {
            assert_eq!(verdict(agent, &[]), Some(would_lie), "{agent}");
            assert_eq!(verdict(agent, &[remedy]), None, "{agent}");
        }
        assert_eq!(verdict("fence_sbd", &["pcmk_host_list"]), None);
        assert_eq!(verdict("fence_sbd", &["method"]), Some(true));
        assert_eq!(verdict("fence_ipmilan", &[]), None);
        assert_eq!(verdict("fence_ipmilan", &["missing_as_off"]), Some(true));
    }
}
