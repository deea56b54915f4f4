//! `quorate import`: a site file for a cluster that Corosync and Pacemaker run.

mod corosync;
mod members;
mod sbd;

pub use sbd::FILES as SBD_FILES;

use quorate_model::cib::Configuration;
use quorate_model::crm;
use quorate_model::truth::parse_bool;
use serde::Serialize;

use crate::template::template;
use crate::{Error, Result};
use corosync::Setting;

/// Where a node has Corosync's configuration.
pub const COROSYNC_FILE: &str = "/etc/corosync/corosync.conf";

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
        "two servers need no setting, but they need power fencing or SBD; see docs/guides/two-nodes.md",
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
    /// The text of its configuration file.
    pub configuration: String,
    /// What was not carried over.
    pub omissions: Vec<Omission>,
    /// What the old cluster could do because of Corosync's settings, and the new one cannot.
    pub losses: Vec<Omission>,
}

/// The names of the nodes that a Corosync file admits.
pub(crate) fn member_names(corosync: &str, configuration: &Configuration) -> Result<Vec<String>> {
    let settings = corosync::parse(COROSYNC_FILE, corosync)?;
    let members = members::members(COROSYNC_FILE, &settings, configuration)?;
    Ok(members.hosts.into_keys().collect())
}

/// Converts the text of the Corosync file `name`, and Pacemaker's configuration as crm text. That will be in the file `configuration`.
/// `sbd` has the settings of the `sbd` daemon, if they are known.
pub fn site(
    name: &str,
    text: &str,
    pacemaker: &str,
    sbd: &str,
    configuration: &str,
) -> Result<Imported> {
    let settings = corosync::parse(name, text)?;
    let document = crm::parse(pacemaker).0;
    let members::Members { hosts, retired } =
        members::members(name, &settings, document.configuration())?;
    let find = |path: &str| {
        settings
            .iter()
            .rfind(|s| s.path == path && !s.value.is_empty())
    };
    let number = |path: &str, default: u64| match find(path) {
        None => Ok(default),
        Some(setting) => setting.value.parse::<u32>().map(u64::from).map_err(|_| {
            Error::input(
                format!("{name}:{}: `{path}` is not a number", setting.line),
                "give milliseconds",
            )
        }),
    };
    let extra_ms = number("totem.token_coefficient", TOKEN_PER_NODE_MS)?
        * hosts.len().saturating_sub(2) as u64;
    let detection_ms = (number("totem.token", TOKEN_MS)? + extra_ms).clamp(100, 60_000);
    let networks = settings
        .iter()
        .filter(|s| s.path == "totem.interface.bindnetaddr" && !s.value.is_empty());
    let networks: Vec<String> = networks.take(2).map(|s| s.value.clone()).collect();
    if hosts.is_empty() {
        let help =
            "give a configuration with `node` statements, or a Corosync file with a `nodelist`";
        return Err(Error::input("neither file names a node", help));
    }
    let witness = find("quorum.device.net.host").map(|setting| &setting.value);
    let mut kept = document.configuration().clone();
    let sbd = sbd::carry_over(&mut kept, sbd, hosts.len() + usize::from(witness.is_some()));
    let site = template!(Toml, "site.toml", {
        "name": find("totem.cluster_name").map_or("cluster", |s| &s.value),
        "configuration": configuration,
        "detection_ms": detection_ms,
        "networks": networks,
        "servers": Vec::from_iter(&hosts),
        "witness": witness,
        "has_sbd": sbd.has_disk,
        "watchdog": sbd.watchdog,
    });
    let mut omissions = omissions(&settings);
    omissions.extend(sbd.omissions);
    for node in &retired {
        members::forget(&mut kept, node);
        omissions.push(Omission {
            settings: vec![format!("node {node}")],
            reason: "left out, with its constraints and fencing levels: Corosync's node list does not have it".into(),
        });
    }
    let is_pair = hosts.len() == 2 && witness.is_none();
    Ok(Imported {
        site,
        configuration: match kept == *document.configuration() {
            true => pacemaker.to_owned(),
            false => document
                .rewritten(&kept)
                .unwrap_or_else(|_| crm::print(&kept)),
        },
        omissions,
        losses: Vec::from_iter(lost_quorum(&settings, &kept).filter(|_| is_pair)),
    })
}

/// Corosync can let one node of two continue without fencing the other.
fn lost_quorum(settings: &[Setting], configuration: &Configuration) -> Option<Omission> {
    let fencing = configuration.option("stonith-enabled")?;
    let is_shortcut = |setting: &&Setting| {
        ["quorum.two_node", "quorum.auto_tie_breaker"].contains(&setting.path.as_str())
            && setting.value == "1"
    };
    let setting = settings.iter().find(is_shortcut)?;
    (parse_bool(fencing.value) == Some(false)).then(|| Omission {
        settings: vec![setting.path.clone()],
        reason: "error: fencing is disabled, so one node could no longer take over from the other; add a power fence device, SBD, or a host with role = \"witness\"".into(),
    })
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
    use crate::file::{Role, Site};

    fn import(text: &str, nodes: &[&str]) -> (Site, Vec<String>) {
        let nodes = nodes
            .iter()
            .fold(String::new(), |all, node| all + "node " + node + "\n");
        let imported = site("corosync.conf", text, &nodes, "", "cluster.crm").unwrap();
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

    fn listing(nodes: [&str; 2]) -> String {
        let [first, second] = nodes;
        format!(
            "totem {{ version: 2 }}\nnodelist {{\nnode {{\n{first}\n}}\nnode {{\n{second}\n}}\n}}"
        )
    }

    #[test]
    fn a_node_without_a_name_gets_that_of_the_configuration() {
        for (listed, nodes) in [
            (
                [
                    "nodeid: 2\nring0_addr: 10.0.0.1",
                    "nodeid: 1\nring0_addr: fd00::2",
                ],
                ["1: b", "2: a"],
            ),
            (
                [
                    "nodeid: 1\nring0_addr: a-ring0",
                    "nodeid: 2\nring0_addr: b-ring0",
                ],
                ["1: a", "2: b"],
            ),
            (
                ["ring0_addr: 192.0.2.1", "ring0_addr: 192.0.2.2"],
                ["3221225985: a", "1073742338: b"],
            ),
            (
                ["ring0_addr: a.example.org", "name: b\nring0_addr: 10.0.0.2"],
                ["a", "b"],
            ),
        ] {
            let (site, omitted) = import(&listing(listed), &nodes);
            assert_eq!((site.all_hosts(), omitted.len()), (vec!["a", "b"], 0));
            assert!(listed[0].ends_with(&site.hosts["a"].heartbeat[0]));
        }
        for listed in [
            ["ring0_addr: 10.0.0.1", "name: b"],
            ["ring0_addr: a-ring0", "name: b"],
        ] {
            site("c", &listing(listed), "node a\nnode b\n", "", "cluster.crm").unwrap_err();
        }
    }

    #[test]
    fn a_retired_node_is_left_out_with_what_applies_only_to_it() {
        let kept = "node a\nnode b\nprimitive app Dummy\nlocation stays app 5: a\n";
        let text = format!(
            "{kept}node old\nlocation plain app -inf: old\nlocation ruled app rule 1: #uname eq old\n\
             location both app rule -inf: #uname ne a and #uname ne old\n"
        );
        let imported = site(
            "c",
            &listing(["name: a", "name: b"]),
            &text,
            "",
            "cluster.crm",
        )
        .unwrap();
        let wanted = format!("{kept}location both app rule -inf: #uname ne a\n");
        let [got, wanted] = [&imported.configuration, &wanted].map(|it| crm::parse(it).0);
        assert!(
            crm::differences(got.configuration(), wanted.configuration()).is_empty(),
            "{imported:?}"
        );
        assert_eq!(imported.omissions[0].settings, ["node old"]);
        assert!(!imported.site.contains("old"));
    }

    #[test]
    fn a_damaged_file_is_refused_at_its_line() {
        for text in [
            "totem {\n token 3000\n}",
            "totem {\n token: soon\n}",
            "totem { token: 1 }\n}",
        ] {
            let error = site("c", text, "node a", "", "cluster.crm").unwrap_err();
            assert!(error.message.starts_with("c:2:"), "{error:?}");
        }
    }
}
