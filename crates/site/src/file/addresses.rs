//! Checks of a site's addresses against each other.

use super::{Network, Site};

impl Site {
    /// A warning if the virtual address seems to be outside the hosts' network.
    ///
    /// The file does not give that network's size, unless heartbeats use it. Otherwise it is taken to be a /24 or a /64, or as large as the hosts'
    /// addresses require.
    pub fn address_warning(&self) -> Option<String> {
        // A cloud's agent routes an address from outside the hosts' network.
        let address = self
            .address
            .filter(|_| self.address_resource.follows_arp())?;
        let holders = self.hosts.values().filter(|host| !host.role.is_witness());
        let hosts = Vec::from_iter(holders.filter_map(|host| host.address));
        let first = *hosts.first()?;
        let single = |address| Network {
            address,
            prefix: None,
        };
        let has_all = |network: &Network| hosts.iter().all(|it| network.contains(single(*it)));
        let stated = self.heartbeat_networks.iter().copied();
        let usual = if first.is_ipv4() { 24 } else { 64 };
        let assumed = (1..=usual).rev().map(|prefix| {
            let (address, prefix) = (first, Some(prefix));
            Network { address, prefix }.base()
        });
        let network = stated
            .filter(|it| it.prefix.is_some())
            .chain(assumed)
            .find(has_all)?;
        (!network.contains(single(address))).then(|| {
            format!(
                "the virtual address {address} is outside the hosts' network, {network}; it cannot start unless each host has an interface on its network"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;

    #[test]
    fn a_virtual_address_outside_the_hosts_network_is_a_warning() {
        let warns = |edits: &[(&str, &str)]| {
            let edit = |text: String, (old, new): &(&str, &str)| text.replace(old, new);
            let site = Site::parse("site.toml", &edits.iter().fold(example(), edit));
            site.unwrap().address_warning().is_some()
        };
        let elsewhere = ("10.0.0.100", "10.0.1.100");
        assert!(!warns(&[]));
        assert!(warns(&[elsewhere]));
        assert!(!warns(&[elsewhere, ("\"10.0.0.2\"", "\"10.0.1.2\"")]));
        assert!(!warns(&[elsewhere, ("10.0.1.0/24", "10.0.0.0/16")]));
        assert!(warns(&[("10.0.1.0/24", "10.0.0.0/26")]));
    }
}
