//! The resources of the virtual address: the address itself, and what tells a provider where it is.

use std::collections::BTreeMap;

use crate::Result;
pub use crate::file::tables::address::Settings;
use crate::file::{Site, Source, setting_text};
use crate::template::template;

const DEFAULT_AGENT: &str = "ocf:heartbeat:IPaddr2";
/// In a parameter's value, it stands for the virtual address.
const ADDRESS: &str = "{address}";
/// The timeout and the monitor's period of an agent that asks a provider, whose API is slow and limits the rate of requests.
const PROVIDER_S: [u32; 2] = [180, 60];

impl Settings {
    pub fn agent(&self) -> &str {
        self.agent.as_deref().unwrap_or(DEFAULT_AGENT)
    }

    /// Whether IPaddr2 adds the address to an interface.
    pub fn is_default(&self) -> bool {
        self.agent() == DEFAULT_AGENT
    }

    /// Whether that is all, so that the network must find the address by itself.
    pub fn follows_arp(&self) -> bool {
        self.is_default() && self.hook.is_none() && self.probe_port.is_none()
    }

    pub fn validate(&self, source: &Source<'_>) -> Result<()> {
        let at = |key| ["address_resource", key];
        source.check_name(&at("agent"), self.agent(), "-_.:")?;
        source.require(
            self.agent().starts_with("ocf:") && self.agent().split(':').count() == 3,
            &at("agent"),
            &format!("`{}` is not an OCF agent", self.agent()),
            "write it as ocf:PROVIDER:NAME, such as ocf:heartbeat:aws-vpc-move-ip",
        )?;
        source.require(
            self.timeout_s
                .is_none_or(|seconds| (1..=3600).contains(&seconds)),
            &at("timeout_s"),
            "`timeout_s` must be between 1 and 3600",
            "give the seconds that the agent may take to move the address",
        )?;
        self.packages
            .iter()
            .try_for_each(|package| source.check_name(&at("packages"), package, "-_.+"))?;
        let is_path = |path: &str| {
            path.starts_with('/')
                && path
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "/-_.".contains(c))
        };
        source.require(
            self.hook.as_deref().is_none_or(is_path),
            &at("hook"),
            "`hook` must be the absolute path of a program on the servers, without arguments",
            "write it as \"/usr/local/sbin/move-address\"",
        )?;
        source.require(
            self.hook.is_none() || self.probe_port.is_none(),
            &at("probe_port"),
            "`hook` and `probe_port` are two ways to tell the provider",
            "remove one of them",
        )?;
        source.check_settings(&at("parameters"), &self.parameters)
    }
}

/// An OCF agent with its parameters.
pub struct Agent {
    /// As `ocf:PROVIDER:NAME`.
    pub name: String,
    pub parameters: BTreeMap<String, String>,
}

impl Agent {
    pub fn path(&self) -> String {
        format!(
            "/usr/lib/ocf/resource.d/{}",
            self.name.trim_start_matches("ocf:").replace(':', "/")
        )
    }
}

/// Whether Quorate's own agent takes the place of IPaddr2, because the address moves with the writer.
pub fn is_native(site: &Site) -> bool {
    let settings = &site.address_resource;
    site.address.is_some()
        && site.may_have_shortcut()
        && !site.is_ipv6()
        && settings.follows_arp()
        && settings.agent.is_none()
        && settings.parameters.is_empty()
}

/// The agent that gives a host the address.
pub fn agent(site: &Site) -> Agent {
    let (settings, address) = (&site.address_resource, site.virtual_address().to_string());
    let mut parameters = BTreeMap::new();
    let mut set = |name: &str, value: &str| parameters.insert(name.to_owned(), value.to_owned());
    if settings.is_default() && site.is_ipv6() {
        // The address must work at once, and must not become the source of the host's own connections.
        set("nodad", "true");
        set("preferred_lft", "0");
    }
    // A provider routes an address that is on none of the host's networks.
    if settings.is_default() && !settings.follows_arp() && !settings.parameters.contains_key("nic")
    {
        set("nic", "lo");
        set("cidr_netmask", if site.is_ipv6() { "128" } else { "32" });
    }
    for (name, value) in &settings.parameters {
        set(name, &setting_text(value).unwrap_or_default());
    }
    if !parameters.values().any(|value| value.contains(ADDRESS)) {
        parameters
            .entry("ip".to_owned())
            .or_insert_with(|| address.clone());
    }
    let filled = parameters
        .into_iter()
        .map(|(name, value)| (name, value.replace(ADDRESS, &address)));
    Agent {
        name: if is_native(site) {
            "ocf:quorate:address"
        } else {
            settings.agent()
        }
        .to_owned(),
        parameters: filled.collect(),
    }
}

/// The agent that then tells the provider, if that is a separate one.
pub fn provider_agent(site: &Site) -> Option<Agent> {
    let settings = &site.address_resource;
    let (name, parameters) = match (&settings.hook, settings.probe_port) {
        (Some(hook), _) => (
            "ocf:quorate:address-hook",
            vec![
                ("ip", site.virtual_address().to_string()),
                ("program", hook.clone()),
            ],
        ),
        // Debian 13's `azure-lb` has Bash syntax, runs under `sh`, and cannot start.
        (None, Some(port)) => (
            "ocf:quorate:address-probe",
            vec![("port", port.to_string())],
        ),
        (None, None) => return None,
    };
    Some(Agent {
        name: name.to_owned(),
        parameters: parameters
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect(),
    })
}

/// How long the address may take to arrive at a host. `local_s` is for one that follows ARP.
pub fn timeout_s(site: &Site, local_s: u32) -> u32 {
    let settings = &site.address_resource;
    settings.timeout_s.unwrap_or(if settings.follows_arp() {
        local_s
    } else {
        PROVIDER_S[0]
    })
}

fn statement(
    id: &str,
    agent: &Agent,
    [timeout_s, interval_s]: [u32; 2],
    announces: bool,
) -> String {
    template!(Crm, "address.crm", {
        "id": id,
        "agent": agent.name,
        "parameters": Vec::from_iter(&agent.parameters),
        "timeout_s": timeout_s,
        "interval_s": interval_s,
        "announces": announces,
    })
}

/// Its statement, up to its meta attributes. `local_s` is the timeout and the monitor's period for an address on an interface.
pub fn primitive(site: &Site, id: &str, local_s: [u32; 2]) -> String {
    let (settings, agent) = (&site.address_resource, agent(site));
    let interval_s = if settings.is_default() {
        local_s[1]
    } else {
        PROVIDER_S[1]
    };
    // A router that has missed the move learns of it from the next monitor. As an attribute of the monitor, this restarts nothing.
    let announces = settings.follows_arp()
        && !is_native(site)
        && !site.is_ipv6()
        && !agent.parameters.contains_key("arp_count_refresh");
    statement(
        id,
        &agent,
        [timeout_s(site, local_s[0]), interval_s],
        announces,
    )
}

/// The same for the agent that tells the provider.
pub fn provider_primitive(site: &Site, id: &str) -> Option<String> {
    let interval_s = if site.address_resource.hook.is_some() {
        PROVIDER_S[1]
    } else {
        10
    };
    provider_agent(site).map(|agent| statement(id, &agent, [timeout_s(site, 0), interval_s], false))
}

/// The meta attributes that put the address of a replicated site under the lease. What an unknown agent does on a lost host is not
/// known, so by default it waits for fencing if the site has any.
pub fn lease(site: &Site) -> String {
    let settings = &site.address_resource;
    match settings
        .lease
        .unwrap_or(settings.is_default() || !site.may_have_fence_devices())
    {
        false => String::new(),
        true if settings.is_default() && !is_native(site) => " requires=lease".to_owned(),
        true => format!(" requires=lease lease-address={}", site.virtual_address()),
    }
}
