//! Matches Corosync's node list with the nodes of Pacemaker's configuration.

use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate_model::cib::{Configuration, Constraint, Node, Rule, RulePart};

use super::corosync::Setting;
use crate::{Error, Result};

/// The cluster's nodes.
pub struct Members {
    /// The addresses of each, by name.
    pub hosts: BTreeMap<String, Vec<String>>,
    /// Nodes that Pacemaker remembers, but that Corosync would not admit.
    pub retired: Vec<String>,
}

/// One `node` section.
struct Listed<'a> {
    name: Option<&'a str>,
    id: Option<&'a str>,
    links: Vec<String>,
}

/// `file` is the name of Corosync's file.
pub fn members(file: &str, settings: &[Setting], configuration: &Configuration) -> Result<Members> {
    let nodes = configuration.nodes.iter();
    let nodes = Vec::from_iter(nodes.filter(|node| node.kind.as_deref() != Some("remote")));
    let listed = listed(settings);
    if listed.is_empty() {
        let hosts = nodes.iter().map(|node| (node.uname.clone(), Vec::new()));
        return Ok(Members {
            hosts: hosts.collect(),
            retired: Vec::new(),
        });
    }
    let help = "add `name:` to each node in a copy of the file, as `crm_node --list` shows them";
    let mut hosts = BTreeMap::new();
    for node in listed {
        let Some(name) = node.name_among(&nodes) else {
            let what = format!(
                "{file}: the node at {} has no name, and no node of the configuration has its ID",
                node.links.join(", ")
            );
            return Err(Error::input(what, help));
        };
        if hosts.insert(name.clone(), node.links).is_some() {
            let what = format!("{file}: two nodes have the name `{name}`");
            return Err(Error::input(what, help));
        }
    }
    let is_listed = |node: &&Node| hosts.keys().any(|it| it.eq_ignore_ascii_case(&node.uname));
    let retired = nodes.iter().copied().filter(|node| !is_listed(node));
    let retired = Vec::from_iter(retired.map(|node| node.uname.clone()));
    let is_configured = |host: &&String| nodes.iter().any(|it| it.uname.eq_ignore_ascii_case(host));
    // These could be one machine under two names, and dropping the configuration's would drop its constraints.
    if let (Some(new), Some(old)) = (hosts.keys().find(|it| !is_configured(it)), retired.first()) {
        return Err(Error::input(
            format!("only {file} has the node `{new}`, and only the configuration has `{old}`"),
            format!(
                "if they are one machine, {help}; otherwise run `crm_node --force --remove {old}`"
            ),
        ));
    }
    Ok(Members { hosts, retired })
}

fn listed(settings: &[Setting]) -> Vec<Listed<'_>> {
    let mut sections: BTreeMap<usize, BTreeMap<&str, &str>> = BTreeMap::new();
    for setting in settings.iter().filter(|setting| !setting.value.is_empty()) {
        if let Some(key) = setting.path.strip_prefix("nodelist.node.") {
            let section = sections.entry(setting.section).or_default();
            section.insert(key, &setting.value);
        }
    }
    let nodes = sections.into_values().map(|node| {
        let links = node
            .iter()
            .filter(|(key, _)| ["ring0_addr", "ring1_addr"].contains(key));
        Listed {
            name: node.get("name").copied(),
            id: node.get("nodeid").copied(),
            links: links.map(|(_, link)| (*link).to_owned()).collect(),
        }
    });
    let is_node = |node: &Listed<'_>| node.name.is_some() || !node.links.is_empty();
    nodes.filter(is_node).collect()
}

impl Listed<'_> {
    /// Its own name, or that of the configuration's node with its ID or host name, or the host name of its first address.
    fn name_among(&self, nodes: &[&Node]) -> Option<String> {
        if let Some(name) = self.name {
            return Some(name.to_owned());
        }
        let link = self.links.first()?;
        let address = link.parse::<IpAddr>().ok();
        let ids = match (self.id, address) {
            (Some(id), _) => Vec::from_iter(id.parse::<u32>()),
            // Without `nodeid`, the ID is the address, with or without its highest bit (`clear_node_high_bit`).
            (None, Some(IpAddr::V4(own))) => vec![own.to_bits(), own.to_bits() & !(1 << 31)],
            (None, _) => Vec::new(),
        };
        let host = address.is_none().then_some(link);
        let short = |name: &str| name.split('.').next().map(str::to_ascii_lowercase);
        let with = |is_it: &dyn Fn(&Node) -> bool| {
            let found = nodes.iter().find(|node| is_it(node));
            found.map(|node| node.uname.clone())
        };
        with(&|node| host.is_some_and(|host| node.uname.eq_ignore_ascii_case(host)))
            .or_else(|| with(&|node| node.id.parse().is_ok_and(|id| ids.contains(&id))))
            .or_else(|| with(&|node| host.is_some_and(|host| short(host) == short(&node.uname))))
            .or_else(|| host.cloned())
    }
}

/// Removes a node, with the constraints and fencing levels that apply only to it.
pub fn forget(configuration: &mut Configuration, node: &str) {
    let is_it = |name: &String| name.eq_ignore_ascii_case(node);
    configuration.nodes.retain(|it| !is_it(&it.uname));
    let levels = &mut configuration.fencing_levels;
    levels.retain(|level| !level.target.as_ref().is_some_and(is_it));
    configuration.constraints.retain_mut(|constraint| {
        let Constraint::Location(location) = constraint else {
            return true;
        };
        let had_rules = !location.rules.is_empty();
        location
            .rules
            .retain_mut(|rule| can_hold_without(rule, node));
        !location.node.as_ref().is_some_and(is_it) && had_rules != location.rules.is_empty()
    });
}

/// Drops the comparisons with the node's name that do not affect the rule on other nodes. Returns whether the rule can still hold.
fn can_hold_without(rule: &mut Rule, node: &str) -> bool {
    let compares = |part: &RulePart, wanted: &str| {
        matches!(part, RulePart::Expression { attribute, operation, value: Some(value), .. }
            if attribute == "#uname" && operation == wanted && value.eq_ignore_ascii_case(node))
    };
    if rule.boolean.as_deref() == Some("or") {
        rule.parts.retain(|part| !compares(part, "eq"));
        return !rule.parts.is_empty();
    }
    // A rule must keep a part. One that is left has an error of its own.
    if !rule.parts.iter().all(|part| compares(part, "ne")) {
        rule.parts.retain(|part| !compares(part, "ne"));
    }
    !rule.parts.iter().any(|part| compares(part, "eq"))
}
