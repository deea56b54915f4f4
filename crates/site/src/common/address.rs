//! The resource of the virtual address.

use std::collections::BTreeMap;

use crate::Result;
pub use crate::file::tables::address::Settings;
use crate::file::{Site, Source, setting_text};
use crate::template::template;

const DEFAULT_AGENT: &str = "ocf:heartbeat:IPaddr2";
/// In a parameter's value, it stands for the virtual address.
const ADDRESS: &str = "{address}";

impl Settings {
    fn agent(&self) -> &str {
        self.agent.as_deref().unwrap_or(DEFAULT_AGENT)
    }

    /// Whether the address is simply added to an interface.
    pub fn is_default(&self) -> bool {
        self.agent() == DEFAULT_AGENT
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
            self.timeout_s.is_none_or(|it| (1..=3600).contains(&it)),
            &at("timeout_s"),
            "`timeout_s` must be between 1 and 3600",
            "give the seconds that the agent may take to move the address",
        )?;
        source.check_settings(&at("parameters"), &self.parameters)
    }
}

/// Its statement, up to its meta attributes. `local_s` is the timeout and the monitor's period for an address on an interface.
pub fn primitive(site: &Site, id: &str, local_s: [u32; 2]) -> String {
    let (settings, address) = (&site.address_resource, site.virtual_address().to_string());
    let mut parameters = BTreeMap::new();
    if settings.is_default() && site.is_ipv6() {
        // The address must work at once, and must not become the source of the host's own connections.
        parameters.extend([
            ("nodad", "true".to_owned()),
            ("preferred_lft", "0".to_owned()),
        ]);
    }
    let own = settings.parameters.iter();
    parameters.extend(own.map(|(name, it)| (name.as_str(), setting_text(it).unwrap_or_default())));
    if !parameters.values().any(|it| it.contains(ADDRESS)) {
        parameters.entry("ip").or_insert_with(|| address.clone());
    }
    let filled = parameters
        .iter()
        .map(|(name, it)| (name, it.replace(ADDRESS, &address)));
    // A cloud's API is slow, and limits the rate of requests.
    let [timeout_s, interval_s] = if settings.is_default() {
        local_s
    } else {
        [180, 60]
    };
    template!(Crm, "address.crm", {
        "id": id,
        "agent": settings.agent(),
        "parameters": Vec::from_iter(filled),
        "timeout_s": settings.timeout_s.unwrap_or(timeout_s),
        "interval_s": interval_s,
    })
}

/// The meta attributes that put the address of a replicated site under the lease. What another agent does on a lost host is not
/// known, so it waits for fencing if the site has any.
pub fn lease(site: &Site) -> String {
    match site.address_resource.is_default() {
        true => " requires=lease".to_owned(),
        false if site.may_have_fence_devices() => String::new(),
        false => format!(" requires=lease lease-address={}", site.virtual_address()),
    }
}
