//! `crmadmin`: the leader, the members, and whether a node's daemon responds.

use quorate_client::clock;
use quorate_core::api::admin::LocalView;
use quorate_core::state::facts::member_named;
use quorate_core::state::{ClusterState, Presence};
use quorate_status::links;

use super::cluster::{Cluster, Said, usage};
use super::options::{self, Given, Opt, flag, maybe, value};
use super::output::{self, Output};
use crate::xml::Element;

/// `CRM_EX_TIMEOUT`: what scripts expect when the node that they ask about does not respond.
pub(super) const TIMEOUT: u8 = 124;

pub(super) const OPTIONS: &[Opt] = &[
    value('S', &["status"])
        .named("NODE")
        .help("Show the state of a node's daemon; exit 124 if it does not respond"),
    flag('D', &["dc_lookup"]).help("Show the leader"),
    maybe('N', &["nodes"])
        .named("TYPES")
        .help("List the members: all (default), cluster, remote"),
    flag('P', &["pacemakerd"]).help("Show whether the local daemon runs"),
    flag('B', &["bash-export"]).help("With -N: print `export NAME=ID` lines"),
    value('t', &["timeout"])
        .named("DURATION")
        .help("Accepted; the local daemon answers without waiting for other nodes"),
    value('i', &["ipc-name"])
        .named("NAME")
        .help("Accepted; no effect"),
    flag('q', &["quiet"]).help("Print only the value"),
    flag('V', &["verbose"]).help("Accepted; no effect"),
    flag('h', &["help"]).help("Print this help"),
    output::FORMAT,
    output::DESTINATION,
];

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    let output = Output::of(&given)?;
    output.finish("crmadmin", arguments, answer(&given, &output, cluster))
}

fn answer(given: &Given, output: &Output, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    if let Some(word) = given.rest.first() {
        return Err(usage(format!("unexpected argument `{word}`")));
    }
    if let Some(time) = given.get("timeout")
        && quorate_model::times::milliseconds(time).is_none()
    {
        return Err(usage(format!("--timeout: `{time}` is not a duration")));
    }
    let command = given
        .last_of(&["status", "dc_lookup", "nodes", "pacemakerd"])
        .ok_or_else(|| usage("specify one of -S NODE, -D, -N, -P (or run: quorate status)"))?;
    let argument = given.get(command).unwrap_or_default();
    let (state, local) = cluster.state()?;
    let (short, long, element) = match command {
        "status" => {
            let (node, word) = controller(&state, &local, argument)?;
            let element = Element::new("crmd")
                .with("node_name", node)
                .with("state", word)
                .with("result", "ok");
            let long = format!("Controller on {node} in state {word}: ok");
            (word, long, element)
        }
        "dc_lookup" => {
            let leader = local.leader.as_ref().ok_or_else(|| {
                Said::failed(TIMEOUT, "the cluster has no leader; see: quorate status")
            })?;
            let element = Element::new("dc").with("node_name", leader);
            let long = format!("Designated Controller is: {leader}");
            (leader.0.as_str(), long, element)
        }
        "pacemakerd" => {
            let at = clock::iso(local.wall_ms);
            let long = format!("Status of pacemakerd: 'Quorate is running' (last updated {at})");
            let element = Element::new("pacemakerd")
                .with("sys_from", "quorate")
                .with("state", "running")
                .with("last_updated", at);
            ("running", long, element)
        }
        _ => return nodes(&state, argument, given, output),
    };
    let line = if given.has("quiet") { short } else { &long };
    Ok(output.either(format!("{line}\n"), &element))
}

/// The member's name and the controller state that corresponds to it, if it is in contact with this node.
fn controller<'a>(
    state: &'a ClusterState,
    local: &LocalView,
    node: &str,
) -> Result<(&'a str, &'static str), Said> {
    let name = member_named(state, node)
        .ok_or_else(|| Said::failed(TIMEOUT, format!("unknown node `{node}`")))?;
    if !links::is_reachable(state, local, name) {
        return Err(Said::failed(
            TIMEOUT,
            format!("node {name} does not respond; see: quorate status"),
        ));
    }
    let has_joined = state
        .node(name)
        .is_some_and(|node| node.presence == Presence::Online);
    let is_busy = state.ledger.back().is_some_and(|last| last.end.is_empty());
    let word = match &local.leader {
        None => "S_ELECTION",
        Some(_) if !has_joined => "S_PENDING",
        Some(leader) if leader != name => "S_NOT_DC",
        Some(_) if is_busy => "S_TRANSITION_ENGINE",
        Some(_) => "S_IDLE",
    };
    Ok((&name.0, word))
}

fn nodes(state: &ClusterState, types: &str, given: &Given, output: &Output) -> Result<Said, Said> {
    let types: Vec<&str> = types.split(',').filter(|kind| !kind.is_empty()).collect();
    let known = ["all", "cluster", "guest", "remote"];
    if let Some(other) = types.iter().find(|kind| !known.contains(kind)) {
        return Err(usage(format!(
            "unknown node type `{other}`; use {}",
            known.join(", ")
        )));
    }
    let mut text = String::new();
    let mut list = Element::new("nodes");
    for (name, member) in &state.members {
        // The schema has other words than the text.
        let (kind, in_schema) = match member.is_remote {
            true => ("remote", "remote"),
            false => ("cluster", "member"),
        };
        if !(types.is_empty() || types.contains(&"all") || types.contains(&kind)) {
            continue;
        }
        let id = member.raft_id;
        text += &match (given.has("quiet"), given.has("bash-export")) {
            (true, _) => format!("{name}\n"),
            (_, true) => format!("export {name}={id}\n"),
            _ => format!("{kind} node: {name} ({id})\n"),
        };
        let node = Element::new("node").with("type", in_schema);
        list = list.with_child(node.with("name", name).with("id", id));
    }
    if text.is_empty() && !given.has("quiet") {
        text.push_str("No nodes configured\n");
    }
    Ok(output.either(text, &list))
}
