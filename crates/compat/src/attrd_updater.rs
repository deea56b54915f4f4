//! `attrd_updater`: attributes of nodes that live until the node leaves.

use quorate_client::connection::who;
use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_core::state::{dampening, document};

use super::attribute::access;
use super::cluster::{Cluster, Said, change, usage};
use super::options::{self, Given, Opt, flag, value};
use super::output::{self, Output};
use crate::xml::Element;

/// `CRM_EX_CONFIG`: what the tool ends with where there is no such attribute.
const NOT_SET: u8 = 78;

pub(super) const OPTIONS: &[Opt] = &[
    value('n', &["name"]).named("NAME").help("The attribute"),
    value('U', &["update"]).help("Set the value; NAME++ and NAME+=N add to it"),
    value('v', &["update-too"]).help("Same as --update"),
    value('B', &["update-both"]).help("Set the value and the delay (-d)"),
    flag('Y', &["update-delay"]).help("Set only the delay (-d)"),
    flag('Q', &["query"]).help("Print the latest value, even if it is still delayed"),
    flag('D', &["delete"]).help("Delete the attribute"),
    flag('R', &["refresh"]).help("Apply all delayed values now"),
    value('d', &["delay"])
        .named("TIME")
        .help("Delay this and later changes of the attribute (5, 5s, 500ms; 0 ends it)"),
    value('s', &["set"])
        .named("ID")
        .help("Accepted; a node has one set of transient attributes"),
    value('S', &["section"])
        .named("SECTION")
        .help("Accepted; the section is always status"),
    value('N', &["node"])
        .named("NODE")
        .help("The node (default: this one)"),
    flag('A', &["all"]).help("With --query: print the value of every node"),
    value('l', &["lifetime"])
        .named("LIFETIME")
        .help("Accepted; the value lasts until the node leaves"),
    flag('p', &["private"]).help("Hide the value from the scheduler"),
    flag('q', &["quiet"]).help("Accepted; has no effect"),
    flag('V', &["verbose"]).help("Accepted; has no effect"),
    output::FORMAT,
    output::DESTINATION,
];

/// The attribute on one node or on all that have it.
fn query(state: &ClusterState, name: &str, node: Option<&str>, output: &Output) -> String {
    state
        .nodes
        .iter()
        .filter(|(known, _)| node.is_none_or(|node| known.0.eq_ignore_ascii_case(node)))
        .filter_map(|(host, status)| {
            let private = status.private.get(name).map(String::as_str);
            Some((host, private.or_else(|| dampening::latest(status, name))?))
        })
        .map(|(host, value)| {
            let element = Element::new("attribute")
                .with("name", name)
                .with("value", value)
                .with("host", host);
            let line = format!("name=\"{name}\" host=\"{host}\" value=\"{value}\"\n");
            output.either(line, &element).out
        })
        .collect()
}

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    let output = Output::of(&given)?;
    output.finish("attrd_updater", arguments, answer(&given, &output, cluster))
}

fn answer(given: &Given, output: &Output, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let command = given.last_of(&[
        "query",
        "delete",
        "refresh",
        "update",
        "update-too",
        "update-both",
        "update-delay",
    ]);
    if command == Some("refresh") {
        return refresh(cluster);
    }
    let name = given
        .get("name")
        .ok_or_else(|| usage("-n NAME is required"))?;
    let Some(command) = command else {
        return Err(usage("one of -U VALUE, -B VALUE, -Y, -Q or -D is required"));
    };
    let delay = given.get("delay").filter(|delay| !delay.is_empty());
    let delay_ms = delay.map(delay_ms).transpose()?;
    if command == "update-delay" && delay_ms.is_none() {
        return Err(usage("-Y requires -d TIME"));
    }
    let lifetime = match given.has("private") {
        true => Lifetime::Private,
        false => Lifetime::Reboot,
    };
    let node = match given.get("node") {
        // The state may be large, and agents call this often.
        Some(node) if command != "query" && delay_ms.is_none() => NodeName::from(node),
        named => {
            let (state, local) = cluster.state()?;
            let node = NodeName(named.map_or(local.name, str::to_owned));
            if command == "query" {
                let node = (!given.has("all")).then_some(node.0.as_str());
                return match query(&state, name, node, output) {
                    lines if lines.is_empty() => {
                        Err(Said::failed(NOT_SET, format!("{name} is not set")))
                    }
                    lines => Ok(Said::out(lines)),
                };
            }
            if let (Some(delay_ms), Lifetime::Reboot) = (delay_ms, lifetime) {
                set_delay(cluster, &state, &node, name, delay_ms)?;
            }
            node
        }
    };
    let access = match command {
        "update-delay" => return Ok(Said::nothing()),
        "delete" => Access::Delete,
        _ => access(name, given.get(command).unwrap_or_default()),
    };
    write(cluster, &node, name, access, lifetime)
}

fn delay_ms(text: &str) -> Result<u64, Said> {
    document::milliseconds(text)
        .ok_or_else(|| usage(format!("invalid delay `{text}`: write 5, 5s or 500ms")))
}

/// An attribute has one delay in the cluster: it is set on this node, and on those that have another.
fn set_delay(
    cluster: &mut dyn Cluster,
    state: &ClusterState,
    node: &NodeName,
    name: &str,
    delay_ms: u64,
) -> Result<(), Said> {
    if !dampening::is_possible(state, name) {
        return Ok(());
    }
    let (key, delay) = (dampening::delay_attribute(name), delay_ms.to_string());
    for (other, status) in &state.nodes {
        let differs = match status.private.get(&key) {
            Some(known) => *known != delay,
            None => other.0.eq_ignore_ascii_case(&node.0),
        };
        if differs {
            let access = Access::Set(delay.clone());
            write(cluster, other, &key, access, Lifetime::Private)?;
        }
    }
    Ok(())
}

fn refresh(cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let (state, local) = cluster.state()?;
    if !dampening::is_possible(&state, dampening::REFRESH) {
        return Ok(Said::nothing());
    }
    let (node, stamp) = (NodeName(local.name), Access::Set(state.applied.to_string()));
    write(cluster, &node, dampening::REFRESH, stamp, Lifetime::Private)
}

fn write(
    cluster: &mut dyn Cluster,
    node: &NodeName,
    name: &str,
    access: Access,
    lifetime: Lifetime,
) -> Result<Said, Said> {
    let request = Request::Attribute {
        node: node.clone(),
        name: name.to_owned(),
        access,
        lifetime,
        who: who(),
    };
    change(cluster, &request)
}
