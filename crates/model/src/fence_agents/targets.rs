//! Which nodes a fence device can fence, according to its parameters.

use super::Traits;

const SEPARATORS: [char; 5] = [',', ';', ' ', '\t', '\n'];

/// The nodes that a device can fence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Targets {
    /// These nodes and no other.
    Listed(Vec<String>),
    /// One machine, under a name that may be the device's own (an outlet number). A fencing level may assign it to any node.
    Outlet(String),
    /// Nothing limits them.
    Any,
}

impl Targets {
    /// Reads the parameters that `value` returns.
    pub fn of<'p>(agent: &str, traits: Traits, value: impl Fn(&str) -> Option<&'p str>) -> Self {
        let map = value("pcmk_host_map");
        let mapped = pairs(map.unwrap_or_default()).map(|(node, _)| node);
        if let Some(list) = value("pcmk_host_list") {
            return Self::Listed(mapped.chain(names(list).map(str::to_owned)).collect());
        }
        let of_plugin = |name: &str| value(name).filter(|_| traits.is_plugin);
        let list = value("hostlist").or_else(|| of_plugin("HOSTLIST"));
        // With `AUTO`, `external/rackpdu` reads the names from the device.
        if let Some(list) = list.filter(|list| !(traits.is_plugin && *list == "AUTO")) {
            // `external/libvirt` and `external/vcenter` take the name of the guest after the node's.
            let ends_name = |c: char| c == ':' || (traits.is_plugin && c == '=');
            let nodes = names(list).filter_map(|name| name.split(ends_name).next());
            return Self::Listed(mapped.chain(nodes.map(str::to_owned)).collect());
        }
        if map.is_some() {
            return Self::Listed(mapped.collect());
        }
        if let Some(name) = value("hostname").or_else(|| of_plugin("nodename")) {
            return match traits.is_plugin || agent == "external/ipmi" {
                true => Self::Listed(vec![name.trim().to_owned()]),
                false => Self::Outlet(name.trim().to_owned()),
            };
        }
        let port = value("port").filter(|_| traits.port_is_outlet);
        match port.or_else(|| value("plug").filter(|_| !traits.is_plugin)) {
            Some(outlet) => Self::Outlet(outlet.trim().to_owned()),
            None => Self::Any,
        }
    }

    /// Whether the device is used for this node without a fencing level that says so.
    #[must_use]
    pub fn include(&self, node: &str) -> bool {
        match self {
            Self::Listed(nodes) => nodes.iter().any(|name| name.eq_ignore_ascii_case(node)),
            Self::Outlet(name) => name.eq_ignore_ascii_case(node),
            Self::Any => true,
        }
    }

    /// Whether the device must not be used for this node even if a fencing level says so.
    #[must_use]
    pub fn exclude(&self, node: &str) -> bool {
        matches!(self, Self::Listed(_)) && !self.include(node)
    }
}

/// The names in a host list, or in the output of a plugin's `gethosts`.
pub fn names(list: &str) -> impl Iterator<Item = &str> {
    let names = list.split(SEPARATORS).map(str::trim);
    names.filter(|name| !name.is_empty())
}

/// What a parameter says of each node, as `a:1;b:2,3 c=4`; a backslash takes the next character as it is. A comma is part of
/// a value: `b` has two power supplies, and is off when both are.
pub fn pairs(text: &str) -> impl Iterator<Item = (String, String)> {
    let mut found = Vec::new();
    let (mut name, mut value, mut in_value) = (String::new(), String::new(), false);
    let mut chars = text.chars();
    loop {
        let char = chars.next();
        match char {
            None | Some(';' | ' ' | '\t' | '\n') => {
                if in_value && !name.is_empty() {
                    found.push((std::mem::take(&mut name), std::mem::take(&mut value)));
                }
                name.clear();
                value.clear();
                in_value = false;
                if char.is_none() {
                    break;
                }
            }
            Some(':' | '=') if !in_value => in_value = true,
            Some(other) => {
                let taken = if other == '\\' {
                    chars.next()
                } else {
                    Some(other)
                };
                if in_value {
                    value.extend(taken);
                } else {
                    name.extend(taken);
                }
            }
        }
    }
    found.into_iter()
}
