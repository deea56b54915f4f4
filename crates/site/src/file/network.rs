//! Networks and addresses of both IP versions.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::Deserialize;

/// A network, such as `10.0.1.0/24` or `fd00:1::/64`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Network {
    pub(crate) address: IpAddr,
    pub(super) prefix: Option<u32>,
}

/// The bits of an address, and how many it has.
fn bits(address: IpAddr) -> (u128, u32) {
    match address {
        IpAddr::V4(it) => (it.to_bits().into(), 32),
        IpAddr::V6(it) => (it.to_bits(), 128),
    }
}

/// An address as it is written before a port.
pub fn in_url(address: IpAddr) -> String {
    match address {
        IpAddr::V4(it) => it.to_string(),
        IpAddr::V6(it) => format!("[{it}]"),
    }
}

impl TryFrom<String> for Network {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let invalid = || format!("`{text}` is not a network such as 10.0.1.0/24 or fd00:1::/64");
        let mut parts = text.splitn(2, '/');
        let address = parts.next().and_then(|it| it.parse().ok());
        let address = address.ok_or_else(invalid)?;
        let length = |text: &str| {
            let is_valid = |length: &u32| (1..=bits(address).1).contains(length);
            text.parse().ok().filter(is_valid).ok_or_else(invalid)
        };
        let prefix = parts.next().map(length).transpose()?;
        Ok(Self { address, prefix })
    }
}

impl From<IpAddr> for Network {
    fn from(address: IpAddr) -> Self {
        let prefix = None;
        Self { address, prefix }
    }
}

impl std::fmt::Display for Network {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.prefix {
            Some(prefix) => write!(formatter, "{}/{prefix}", self.address),
            None => self.address.fmt(formatter),
        }
    }
}

impl Network {
    /// Whether an interface is on this network. Without a prefix length, the interface's own applies, as for Corosync's `bindnetaddr`.
    pub(crate) fn contains(self, interface: Self) -> bool {
        let prefix = self.prefix.or(interface.prefix);
        let base = |address| Self { address, prefix }.base().address;
        self.address.is_ipv4() == interface.address.is_ipv4()
            && base(self.address) == base(interface.address)
    }

    /// Whether they have an address in common.
    pub(crate) fn overlaps(self, other: Self) -> bool {
        let has = |network: Self, address| network.contains(Self::from(address));
        has(self, other.address) || has(other, self.address)
    }

    /// The same network, named by its first address. Without a prefix length it is one address.
    pub(crate) fn base(self) -> Self {
        let (value, width) = bits(self.address);
        let host_bits = width - self.prefix.unwrap_or(width);
        let value = value >> host_bits << host_bits;
        let address = match self.address {
            IpAddr::V4(_) => Ipv4Addr::from_bits(value as u32).into(),
            IpAddr::V6(_) => Ipv6Addr::from_bits(value).into(),
        };
        Self { address, ..self }
    }

    /// As the host of a MariaDB account. MariaDB has no masks for IPv6, so only the firewall limits such a network.
    pub(crate) fn with_mask(self) -> String {
        match (self.base().address, self.prefix) {
            (IpAddr::V4(base), prefix) => {
                let mask = Ipv4Addr::from(u32::MAX << (32 - prefix.unwrap_or(32)));
                format!("{base}/{mask}")
            }
            (address, None | Some(128)) => address.to_string(),
            _ => "%".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(text: &str) -> Network {
        Network::try_from(text.to_owned()).unwrap()
    }

    #[test]
    fn a_network_without_a_prefix_takes_that_of_the_interface() {
        assert!(network("10.1.0.0").contains(network("10.1.2.3/16")));
        assert!(!network("10.1.0.0").contains(network("10.1.2.3/24")));
        assert!(!network("10.1.0.0/24").contains(network("10.1.2.3/16")));
    }

    #[test]
    fn the_two_versions_have_their_own_lengths_and_never_match() {
        assert!(network("fd00:1::/64").contains(network("fd00:1::7/64")));
        assert!(!network("fd00:1::/64").contains(network("fd00:2::7/64")));
        assert!(!network("10.1.0.0").contains(network("::a01:0/120")));
        assert_eq!(network("fd00:1::7/32").base().to_string(), "fd00:1::/32");
        assert!(Network::try_from("10.0.0.0/64".to_owned()).is_err());
    }
}
