//! Which resources fail over when a lost node's lease has ended, without waiting for its fencing (`requires=lease`).

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crate::cib::{AttributeSet, Configuration, Primitive, Resource, SetKind};
use crate::truth::parse_bool;

/// A lease is granted by a majority, and the others must be a majority without its holder.
pub const VOTERS_MIN: usize = 3;

/// The attribute of a `node_state` element that lists the primitives under the node's lease. A lost node has it once the lease has ended.
pub const NODE_ATTRIBUTE: &str = "leased";

/// The agents that add an address to an interface, and the parameter that has it.
const ADDRESS_AGENTS: [(&str, &str); 3] = [
    ("IPaddr2", "ip"),
    ("IPaddr", "ip"),
    ("IPv6addr", "ipv6addr"),
];

/// Why a primitive with `requires=lease` still waits for fencing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unfit {
    /// It has this meta attribute, which makes the other instances depend on its true state.
    Uses(&'static str),
    /// Its address is not one literal IP address.
    Address,
    /// Its `lease-listeners` are under a rule, or have a word that is neither a port nor a loopback address.
    Listeners,
}

/// Where every node that runs a resource takes clients. Unlike an address that moves, each node has its own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listeners {
    /// TCP ports, at all addresses of the node.
    pub ports: BTreeSet<u16>,
    /// Loopback addresses.
    pub addresses: BTreeSet<IpAddr>,
}

/// The primitives with `requires=lease`, each with the address that its holder may use only under the lease.
#[must_use]
pub fn requested(configuration: &Configuration) -> BTreeMap<&str, Result<Option<IpAddr>, Unfit>> {
    let address = |member: &Member<'_>| member.listeners().and_then(|_| member.address());
    members(configuration)
        .iter()
        .map(|member| (member.primitive.id.as_str(), address(member)))
        .collect()
}

/// The listeners of the covered primitives that have any.
#[must_use]
pub fn listeners(configuration: &Configuration) -> BTreeMap<&str, Listeners> {
    let covered = members(configuration)
        .into_iter()
        .filter(|member| member.address().is_ok());
    covered
        .filter_map(|member| Some((member.primitive.id.as_str(), member.listeners().ok()?)))
        .filter(|(_, listeners)| *listeners != Listeners::default())
        .collect()
}

fn members(configuration: &Configuration) -> Vec<Member<'_>> {
    let templates = configuration.resources.iter().filter_map(|it| match it {
        Resource::Template(template) => Some((template.id.as_str(), template)),
        _ => None,
    });
    let templates = BTreeMap::from_iter(templates);
    let mut found = Vec::new();
    for resource in &configuration.resources {
        for primitive in resource.primitives() {
            let template = primitive
                .template
                .as_deref()
                .and_then(|id| templates.get(id))
                .copied();
            let member = Member {
                configuration,
                resource,
                primitive,
                template,
            };
            if member.asks_for_lease() {
                found.push(member);
            }
        }
    }
    found
}

/// Those of them that a lease can cover.
#[must_use]
pub fn covered(configuration: &Configuration) -> BTreeMap<&str, Option<IpAddr>> {
    let all = requested(configuration).into_iter();
    all.filter_map(|(id, address)| Some((id, address.ok()?)))
        .collect()
}

struct Member<'c> {
    configuration: &'c Configuration,
    resource: &'c Resource,
    primitive: &'c Primitive,
    template: Option<&'c Primitive>,
}

impl<'c> Member<'c> {
    /// The values that a setting can have: those under rules, and the first that has no rule.
    fn values(&self, kind: SetKind, name: &str) -> Vec<(&'c str, &'c AttributeSet)> {
        let configuration = self.configuration;
        let own = self
            .template
            .into_iter()
            .flat_map(|it| &it.sets)
            .chain(&self.primitive.sets);
        let mut sets = configuration.in_order(own, kind);
        let outer = self.resource.containers().rev().map(|(_, sets)| sets);
        for outer in outer.chain([configuration.resource_defaults.as_slice()]) {
            sets.extend(configuration.in_order(outer, kind));
        }
        let mut values = Vec::new();
        for set in sets {
            if let Some(setting) = configuration.settings(set).find(|it| it.name == name) {
                values.push((setting.value, set));
                if set.rule.is_none() {
                    break;
                }
            }
        }
        values
    }

    /// A setting's value, if no rule can change it.
    fn fixed(&self, kind: SetKind, name: &str) -> Option<&'c str> {
        let (value, set) = *self.values(kind, name).first()?;
        set.rule.is_none().then_some(value)
    }

    fn asks_for_lease(&self) -> bool {
        let is_device = self.template.unwrap_or(self.primitive).class.as_deref() == Some("stonith");
        !is_device
            && self
                .fixed(SetKind::Meta, "requires")
                .is_some_and(|it| it.eq_ignore_ascii_case("lease"))
    }

    fn listeners(&self) -> Result<Listeners, Unfit> {
        const NAME: &str = "lease-listeners";
        let mut all = Listeners::default();
        if self.values(SetKind::Meta, NAME).is_empty() {
            return Ok(all);
        }
        for word in self
            .fixed(SetKind::Meta, NAME)
            .ok_or(Unfit::Listeners)?
            .split_whitespace()
        {
            match (word.parse(), word.parse::<IpAddr>()) {
                (Ok(port @ 1..), _) => all.ports.insert(port),
                (_, Ok(address)) if address.is_loopback() => all.addresses.insert(address),
                _ => return Err(Unfit::Listeners),
            };
        }
        Ok(all)
    }

    fn address(&self) -> Result<Option<IpAddr>, Unfit> {
        if matches!(self.resource, Resource::Clone(clone) if clone.is_master_element) {
            return Err(Unfit::Uses("promotable"));
        }
        for name in ["promotable", "notify", "allow-migrate", "globally-unique"] {
            if self
                .values(SetKind::Meta, name)
                .iter()
                .any(|it| parse_bool(it.0) == Some(true))
            {
                return Err(Unfit::Uses(name));
            }
        }
        let agent = self.template.unwrap_or(self.primitive).agent.as_deref();
        let text = match ADDRESS_AGENTS.iter().find(|it| Some(it.0) == agent) {
            Some((_, parameter)) => self.fixed(SetKind::Instance, parameter),
            None if self.values(SetKind::Meta, "lease-address").is_empty() => return Ok(None),
            None => self.fixed(SetKind::Meta, "lease-address"),
        };
        let address = text.and_then(|it| it.parse().ok());
        address
            .filter(|_| !matches!(self.resource, Resource::Clone(_)))
            .map(Some)
            .ok_or(Unfit::Address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_covers_only_what_is_certain() {
        let text = r#"
primitive plain ocf:heartbeat:Dummy
primitive member ocf:heartbeat:Dummy
clone members member meta requires=lease
primitive ip ocf:heartbeat:IPaddr2 params ip=192.0.2.1 meta requires=lease
primitive named ocf:heartbeat:IPaddr2 params ip=db.example.org meta requires=lease
primitive ruled ocf:heartbeat:IPaddr2 params 2: rule #uname eq a ip=192.0.2.2 params 1: ip=192.0.2.3 meta requires=lease
primitive routed ocf:local:route meta requires=lease lease-address=192.0.2.4
primitive drbd ocf:linbit:drbd meta requires=lease
clone disks drbd meta promotable=true
primitive proxy systemd:proxy meta requires=lease lease-listeners="80 127.0.0.2"
clone proxies proxy
primitive public systemd:public meta requires=lease lease-listeners=192.0.2.5
primitive bmc stonith:fence_ipmilan meta requires=lease
"#;
        let document = crate::crm::parse(text).0;
        let address = |last| Ok(Some(IpAddr::from([192, 0, 2, last])));
        let expected = BTreeMap::from([
            ("member", Ok(None)),
            ("ip", address(1)),
            ("named", Err(Unfit::Address)),
            ("ruled", Err(Unfit::Address)),
            ("routed", address(4)),
            ("proxy", Ok(None)),
            ("public", Err(Unfit::Listeners)),
            ("drbd", Err(Unfit::Uses("promotable"))),
        ]);
        assert_eq!(requested(document.configuration()), expected);
        let own = Listeners {
            ports: [80].into(),
            addresses: [[127, 0, 0, 2].into()].into(),
        };
        assert_eq!(listeners(document.configuration()), [("proxy", own)].into());
    }
}
