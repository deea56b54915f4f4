//! Tells when the devices of two hosts would power off the same machine.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use super::Settings;
use crate::Result;
use crate::file::{Site, Source};

/// The parameters that select one of several machines behind an address.
const SELECTORS: [&str; 3] = ["plug", "port", "systems_uri"];

impl Settings {
    fn is_for_bmcs(&self) -> bool {
        quorate_model::fence_agents::is_for_bmcs(&self.agent)
    }

    /// Whether two devices with one address would power off the same machine.
    fn has_one_machine_per_address(&self) -> bool {
        self.is_for_bmcs() || SELECTORS.iter().any(|it| self.parameters.contains_key(*it))
    }
}

/// Checks that each host's device can act, and on that host alone.
pub fn validate(site: &Site, settings: &Settings, source: &Source<'_>) -> Result<()> {
    let mut machines = BTreeMap::new();
    for name in super::fenced_hosts(site) {
        let (host, at) = (&site.hosts[name], |key| ["hosts", name, key]);
        source.check_settings(&at("fence"), &host.fence)?;
        let parameters = settings.parameters_of(host);
        let address = parameters.get("ip").or(host.bmc.as_ref());
        source.require(
            address.map_or(!settings.is_for_bmcs(), |it| !it.is_empty()),
            &at("bmc"),
            &format!("host `{name}` has no BMC address, so it could not be fenced"),
            "set bmc = \"…\" to the address or name of its management controller",
        )?;
        source.check_text(&at("bmc"), host.bmc.as_deref().unwrap_or("-"))?;
        let selection = SELECTORS.map(|it| parameters.get(it).cloned());
        // Without either, the agent selects the machine by the host's name.
        if !settings.is_for_bmcs() && selection.iter().all(Option::is_none) {
            continue;
        }
        let other = machines.insert((address.map(|it| bmc_endpoint(it)), selection), name);
        let (key, what, help) = match host.bmc.is_some() && host.fence.is_empty() {
            true => (
                "bmc",
                "BMC",
                "give each host the address of its own BMC; in `quorate blueprint --bmc`, write {node} for the host's name",
            ),
            false => (
                "fence",
                "`plug`",
                "give each host its own, as in fence = { plug = \"…\" }",
            ),
        };
        let message = format!(
            "`{}` and `{name}` have the same {what}, so fencing one host would power off the other",
            other.unwrap_or_default()
        );
        source.require(other.is_none(), &at(key), &message, help)?;
    }
    Ok(())
}

/// A BMC's host and port, in one spelling. The port is `None` if it is a default.
fn bmc_endpoint(text: &str) -> (String, Option<u16>) {
    let text = text.trim().to_ascii_lowercase();
    let text = text.split_once("://").map_or(&*text, |(_, rest)| rest);
    let text = text.split('/').next().unwrap_or_default();
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if host.ends_with(']') || !host.contains(':') => {
            (host, port.parse().ok())
        }
        _ => (text, None),
    };
    let host = host.trim_matches(['[', ']']).trim_end_matches('.');
    let address = host
        .parse::<IpAddr>()
        .ok()
        .or_else(|| ipv4(host).map(IpAddr::V4));
    (
        address.map_or_else(|| host.to_owned(), |it| it.to_canonical().to_string()),
        port.filter(|port| ![22, 443, 623].contains(port)),
    )
}

/// The other spellings of an IPv4 address: padded with zeros, hexadecimal, or with a last part that fills several bytes.
fn ipv4(text: &str) -> Option<Ipv4Addr> {
    if text == "localhost" {
        return Some(Ipv4Addr::LOCALHOST);
    }
    let number = |part: &str| match part.strip_prefix("0x") {
        Some(digits) => u32::from_str_radix(digits, 16).ok(),
        None => part.parse().ok(),
    };
    let parts: Vec<u32> = text.split('.').map(number).collect::<Option<_>>()?;
    let (last, leading) = parts.split_last().filter(|_| parts.len() <= 4)?;
    let mut octets = last.to_be_bytes();
    for (octet, part) in octets.iter_mut().zip(leading) {
        *octet = u8::try_from(*part).ok().filter(|_| *octet == 0)?;
    }
    Some(octets.into())
}

/// Each host with its BMC's host and port, if no two hosts may share one.
pub fn exclusive(site: &Site) -> Vec<(&str, (String, Option<u16>))> {
    if !site
        .fencing
        .as_ref()
        .is_some_and(Settings::has_one_machine_per_address)
    {
        return Vec::new();
    }
    let hosts = site.hosts.iter().filter(|(_, host)| host.fence.is_empty());
    hosts
        .filter_map(|(name, host)| Some((name.as_str(), bmc_endpoint(host.bmc.as_ref()?))))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;

    #[test]
    fn one_bmc_for_two_hosts_is_refused_however_it_is_written() {
        let site = |agent: &str, first: &str, second: &str| {
            let text = example()
                .replace("10.0.9.1", "FIRST")
                .replace("10.0.9.2", second);
            let text = text.replace("FIRST", first).replace("fence_ipmilan", agent);
            Site::parse("site.toml", &text)
        };
        for (first, second) in [
            ("10.0.9.1", "10.0.9.1"),
            ("10.0.9.1", " 010.000.009.001"),
            ("10.0.9.1", "10.0.9.1:623"),
            ("10.0.9.1", "10.2305"),
            ("10.0.9.1", "0xa.0.9.1"),
            ("10.0.9.1", "::ffff:10.0.9.1"),
            ("fd00::1", "[FD00:0:0::0001]:623"),
            ("bmc.example.org", "https://BMC.example.org./"),
        ] {
            let error = site("fence_ipmilan", first, second).unwrap_err();
            assert!(error.message.contains("`c1` and `c2`"), "{error:?}");
        }
        site("fence_ipmilan", "10.0.9.1", "10.0.9.10").unwrap();
        site("fence_ipmilan", "10.0.9.1:6231", "10.0.9.1:6232").unwrap();
        site("fence_ipmilan", "fd00::1", "fd00::2").unwrap();
        site("fence_vmware_rest", "vcenter", "vcenter").unwrap();
    }

    #[test]
    fn one_virtual_machine_for_two_hosts_is_refused() {
        let good = crate::blueprint::tests::fenced_by("aws");
        Site::parse("site.toml", &good).unwrap();
        let error = Site::parse("site.toml", &good.replace("of-c2", "of-c1")).unwrap_err();
        assert!(error.message.contains("`c1` and `c2`"), "{error:?}");
    }
}
