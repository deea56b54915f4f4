//! `quorate import`: a site file for a cluster that Corosync and Pacemaker run.

mod corosync;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::Serialize;

use crate::blueprint::{key, list};
use crate::{Problem, Result, quote};
use corosync::Setting;

/// Corosync 3's token timeout, and what it adds for each node after the second.
const TOKEN_MS: u64 = 3000;
const TOKEN_PER_NODE_MS: u64 = 650;

/// Why settings have no equivalent, by the start of their path. The first match counts.
const EXPLANATIONS: [(&str, &str); 14] = [
    (
        "quorum.device.net.host",
        "Quorate needs no quorum device; this host becomes a witness, and must be on the heartbeat networks",
    ),
    ("quorum.device", "a witness replaces the quorum device"),
    (
        "quorum.two_node",
        "two servers need no setting, but they need power fencing; see docs/guides/two-nodes.md",
    ),
    ("quorum", "each voter has one vote, and a majority decides"),
    (
        "nodelist.node.quorum_votes",
        "each voter has one vote, and a majority decides",
    ),
    (
        "nodelist.node.ring",
        "Quorate uses at most two heartbeat links",
    ),
    ("totem.crypto", "links always use mutual TLS"),
    ("totem.secauth", "links always use mutual TLS"),
    ("totem.key", "links always use mutual TLS"),
    (
        "totem.interface",
        "heartbeats are unicast on TCP port 5407, over both links at once",
    ),
    (
        "totem.transport",
        "heartbeats are unicast on TCP port 5407, over both links at once",
    ),
    (
        "totem.rrp_mode",
        "heartbeats are unicast on TCP port 5407, over both links at once",
    ),
    (
        "totem",
        "Raft replaces the Totem protocol; `detection_ms` is its only timer",
    ),
    ("logging", "the daemon logs to the journal"),
];

/// Settings that are carried over or carry no information.
const UNDERSTOOD: [&str; 13] = [
    "totem.version",
    "totem.cluster_name",
    "totem.token",
    "totem.token_coefficient",
    "totem.interface.bindnetaddr",
    "totem.interface.ringnumber",
    "totem.interface.linknumber",
    "nodelist.node.name",
    "nodelist.node.nodeid",
    "nodelist.node.ring0_addr",
    "nodelist.node.ring1_addr",
    "quorum.provider",
    "quorum.device.model",
];

/// Settings without an equivalent, and why.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Omission {
    /// The settings' names.
    pub settings: Vec<String>,
    /// What Quorate does instead.
    pub reason: String,
}

/// The result of an import.
#[derive(Debug)]
pub struct Imported {
    /// The text of the site file.
    pub site: String,
    /// What was not carried over.
    pub omissions: Vec<Omission>,
}

/// Converts the text of the Corosync file `name`. `nodes` are the names in the cluster configuration, which is in the file `configuration`.
pub fn site(name: &str, text: &str, nodes: &[&str], configuration: &str) -> Result<Imported> {
    let settings = corosync::parse(name, text)?;
    let find = |path: &str| {
        settings
            .iter()
            .rfind(|s| s.path == path && !s.value.is_empty())
    };
    let number = |path: &str, default: u64| match find(path) {
        None => Ok(default),
        Some(setting) => setting.value.parse::<u32>().map(u64::from).map_err(|_| {
            Problem::input(
                format!("{name}:{}: `{path}` is not a number", setting.line),
                "give milliseconds",
            )
        }),
    };
    let mut hosts = listed_hosts(&settings);
    let extra_ms = number("totem.token_coefficient", TOKEN_PER_NODE_MS)?
        * hosts.len().saturating_sub(2) as u64;
    let detection_ms = (number("totem.token", TOKEN_MS)? + extra_ms).clamp(100, 60_000);
    let networks = settings
        .iter()
        .filter(|s| s.path == "totem.interface.bindnetaddr" && !s.value.is_empty());
    let networks: Vec<String> = networks.take(2).map(|s| s.value.clone()).collect();
    for node in nodes {
        if !hosts.keys().any(|host| host.eq_ignore_ascii_case(node)) {
            hosts.insert((*node).to_owned(), Vec::new());
        }
    }
    // A node that is listed only by its address has its host name in the configuration, and only the operator can match the two.
    if let Some(address) = hosts
        .keys()
        .find(|host| host.parse::<std::net::IpAddr>().is_ok())
    {
        return Err(Problem::input(
            format!("{name}: the node at {address} has no name"),
            "add `name:` to each node in a copy of the file, as `crm_node --list` shows them",
        ));
    }
    if hosts.is_empty() {
        let help =
            "give a configuration with `node` statements, or a Corosync file with a `nodelist`";
        return Err(Problem::input("neither file names a node", help));
    }
    let mut site = format!(
        "# Imported from Corosync and Pacemaker. `quorate up --adopt FILE` takes the running cluster over.\n\
         name = {}\nconfiguration = {}\n# Corosync's token timeout.\ndetection_ms = {detection_ms}\nheartbeat_networks = {}\n\n[hosts]\n",
        quote::toml(find("totem.cluster_name").map_or("cluster", |s| &s.value)),
        quote::toml(configuration),
        list(&networks),
    );
    let witness = find("quorum.device.net.host").map(|setting| &setting.value);
    let servers = hosts
        .iter()
        .map(|(host, links)| (host.clone(), "server", links.clone()));
    let witness_line = witness.map(|host| ("witness".to_owned(), "witness", vec![host.clone()]));
    for (host, role, mut links) in servers.chain(witness_line) {
        if links.is_empty() && networks.is_empty() {
            links.push(host.clone());
        }
        let _ = write!(site, "{} = {{ role = \"{role}\"", key(&host));
        if !links.is_empty() {
            let _ = write!(site, ", heartbeat = {}", list(&links));
        }
        if let Some(destination) = witness.filter(|_| role == "witness") {
            let _ = write!(site, ", ssh = {}", quote::toml(destination));
        }
        site += " }\n";
    }
    Ok(Imported {
        site,
        omissions: omissions(&settings),
    })
}

/// The nodes of the `nodelist`, each with its addresses.
fn listed_hosts(settings: &[Setting]) -> BTreeMap<String, Vec<String>> {
    let mut sections: BTreeMap<usize, BTreeMap<&str, &String>> = BTreeMap::new();
    for setting in settings.iter().filter(|setting| !setting.value.is_empty()) {
        if let Some(key) = setting.path.strip_prefix("nodelist.node.") {
            sections
                .entry(setting.section)
                .or_default()
                .insert(key, &setting.value);
        }
    }
    let host = |node: BTreeMap<&str, &String>| {
        let links = ["ring0_addr", "ring1_addr"]
            .iter()
            .filter_map(|key| node.get(key));
        let links: Vec<String> = links.map(|link| (*link).clone()).collect();
        Some((node.get("name").copied().or(links.first())?.clone(), links))
    };
    sections.into_values().filter_map(host).collect()
}

fn omissions(settings: &[Setting]) -> Vec<Omission> {
    let mut omissions: Vec<Omission> = Vec::new();
    for setting in settings
        .iter()
        .filter(|s| !UNDERSTOOD.contains(&s.path.as_str()))
    {
        let explanation = EXPLANATIONS
            .iter()
            .find(|(start, _)| setting.path.starts_with(start));
        let reason =
            explanation.map_or("these concern only Corosync's own process", |(_, why)| why);
        match omissions
            .iter_mut()
            .find(|omission| omission.reason == reason)
        {
            Some(omission) if omission.settings.contains(&setting.path) => {}
            Some(omission) => omission.settings.push(setting.path.clone()),
            None => omissions.push(Omission {
                settings: vec![setting.path.clone()],
                reason: reason.to_owned(),
            }),
        }
    }
    omissions
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::{Role, Site};

    fn import(text: &str, nodes: &[&str]) -> (Site, Vec<String>) {
        let imported = site("corosync.conf", text, nodes, "cluster.crm").unwrap();
        let omitted = imported.omissions.into_iter().flat_map(|o| o.settings);
        (
            Site::parse("site.toml", &imported.site).unwrap(),
            omitted.collect(),
        )
    }

    #[test]
    fn two_rings_and_a_quorum_device_become_links_and_a_witness() {
        let (site, omitted) = import(
            "totem {\n version: 2\n cluster_name: db\n transport: knet\n token: 5000 # slow\n}\n\
             nodelist {\n node {\n ring0_addr: 10.0.1.1\n ring1_addr: a-link2\n name: a\n }\n node { ring0_addr: b }\n}\n\
             quorum {\n provider: corosync_votequorum\n two_node: 1\n device {\n model: net\n net {\n host: 10.0.1.9\n }\n }\n}\n",
            &["a", "b"],
        );
        assert_eq!((site.name.as_str(), site.detection_ms), ("db", 5000));
        assert_eq!(site.hosts["a"].heartbeat, ["10.0.1.1", "a-link2"]);
        assert_eq!(site.hosts["b"].heartbeat, ["b"]);
        assert_eq!(site.hosts["witness"].role, Role::Witness);
        assert_eq!(
            omitted,
            [
                "totem.transport",
                "quorum.two_node",
                "quorum.device.net.host"
            ]
        );
    }

    #[test]
    fn corosync_1_has_networks_and_no_node_list_and_may_be_pasted_without_closing_braces() {
        let (site, omitted) = import(
            "totem {\n token: 3000\n interface {\n ringnumber: 0\n bindnetaddr: 10.0.1.0\n mcastport: 5405\n\namf {\n mode: disabled\n",
            &["server1", "server2"],
        );
        assert_eq!(site.heartbeat_networks[0].to_string(), "10.0.1.0");
        assert_eq!(site.all_hosts(), ["server1", "server2"]);
        assert_eq!(omitted, ["totem.interface.mcastport", "amf.mode"]);
    }

    #[test]
    fn a_damaged_file_is_refused_at_its_line() {
        for text in [
            "totem {\n token 3000\n}",
            "totem {\n token: soon\n}",
            "totem { token: 1 }\n}",
        ] {
            let problem = site("c", text, &["a"], "cluster.crm").unwrap_err();
            assert!(problem.message.starts_with("c:2:"), "{problem:?}");
        }
    }
}
