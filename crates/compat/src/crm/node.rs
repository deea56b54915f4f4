//! `crm node`.

use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_model::cib::SetKind;
use quorate_model::crm::mask_parameter;

use super::table::{Command, change, query};
use super::{Settings, each};
use crate::attribute::{Scope, member, node_attributes};
use crate::lineage::Lineage;

const ATTRIBUTE: &str = "NODE set NAME VALUE | NODE delete NAME | NODE show NAME";

pub const COMMANDS: &[Command] = &[
    query(&["show", "list"], "[NODE]", |s, words| {
        (words.len() < 2).then(|| show(s, words))
    }),
    query(&["status"], "", |s, _| Some(s.verb(&["status"]))),
    query(&["server"], "[NODE...]", |s, words| Some(server(s, words))),
    change(&["standby"], "[--all | NODE...] [reboot|forever]", standby),
    change(&["online"], "[--all | NODE...]", |s, words| {
        Some(for_nodes(s, &["online"], words))
    }),
    change(&["maintenance"], "[NODE]", |s, words| {
        maintenance(s, "on", words)
    }),
    change(&["ready"], "[NODE]", |s, words| {
        maintenance(s, "off", words)
    }),
    change(&["attribute"], ATTRIBUTE, |s, words| {
        attribute(s, &["-t", "nodes"], words)
    }),
    change(&["status-attr"], ATTRIBUTE, |s, words| {
        attribute(s, &["-t", "status"], words)
    }),
    change(&["utilization"], ATTRIBUTE, |s, words| {
        attribute(s, &["-z"], words)
    }),
    change(&["fence"], "NODE", |s, words| {
        (words.len() == 1).then(|| s.verb(&["fence", words[0]]))
    }),
    change(&["clearstate"], "NODE", |s, words| {
        (words.len() == 1).then(|| confirm_off(s, words[0]))
    }),
    change(&["delete"], "NODE", |s, words| {
        (words.len() == 1).then(|| delete(s, words[0]))
    }),
];

/// The named members, or all.
fn members(state: &ClusterState, names: &[&str]) -> Result<Vec<NodeName>> {
    if names.is_empty() {
        return Ok(state.members.keys().cloned().collect());
    }
    let found = names.iter().map(|name| member(state, name));
    found
        .map(|node| node.map_err(|said| Error::new(ErrorCode::ProgramFailed, said.err, "")))
        .collect()
}

fn show(settings: &Settings, names: &[&str]) -> Result {
    let (state, _) = connection::fetch(&settings.context)?;
    for node in members(&state, names)? {
        let member = &state.members[&node];
        let kind = if member.is_remote { "remote" } else { "member" };
        println!("{node}({}): {kind}", member.raft_id);
        let attributes = node_attributes(&state, &node, Scope::Nodes);
        for (name, value) in attributes.iter().filter(|(name, _)| !name.starts_with('#')) {
            println!("\t{name}={}", mask_parameter(name, value));
        }
    }
    Ok(Exit::Done)
}

/// A remote node's connection resource has its name, and may have its address.
fn server(settings: &Settings, names: &[&str]) -> Result {
    let (state, _) = connection::fetch(&settings.context)?;
    for node in members(&state, names)? {
        let connection = Lineage::of(&state.configuration, &node.0);
        let address = connection.and_then(|it| it.value(SetKind::Instance, "server", &|_| false));
        println!("{}", address.unwrap_or(&node.0));
    }
    Ok(Exit::Done)
}

fn standby(settings: &Settings, words: &[&str]) -> Option<Result> {
    let is_until_reboot = |word: &&str| matches!(*word, "reboot" | "--until-reboot");
    let (lifetimes, nodes): (Vec<&str>, Vec<&str>) = words
        .iter()
        .partition(|word| is_until_reboot(word) || **word == "forever");
    let verb: &[&str] = match lifetimes[..] {
        [] | ["forever"] => &["standby"],
        [_] => &["standby", "--until-reboot"],
        _ => return None,
    };
    Some(for_nodes(settings, verb, &nodes))
}

/// Runs a verb for this node, the named ones, or all servers. A mistyped name changes no node.
fn for_nodes(settings: &Settings, verb: &[&str], words: &[&str]) -> Result {
    let (state, local) = connection::fetch(&settings.context)?;
    let nodes = match words {
        [] => vec![NodeName(local.name)],
        ["--all"] => {
            let servers = state
                .members
                .iter()
                .filter(|(_, member)| !member.is_witness);
            servers.map(|(name, _)| name.clone()).collect()
        }
        names => members(&state, names)?,
    };
    let names: Vec<String> = nodes.into_iter().map(|node| node.0).collect();
    each(&names, |node| settings.verb(&[verb, &[node]].concat()))
}

/// Without a name the native verb means the whole cluster; crmsh means this node.
fn maintenance(settings: &Settings, switch: &str, words: &[&str]) -> Option<Result> {
    (words.len() < 2).then(|| {
        let node = connection::node_or_own(
            &settings.context,
            words.first().map(|&name| name.to_owned()),
        )?;
        settings.verb(&["maintenance", switch, &node.0])
    })
}

fn attribute(settings: &Settings, section: &[&str], words: &[&str]) -> Option<Result> {
    let command = match *words {
        [node, "set", name, value] => vec!["-N", node, "-n", name, "-v", value],
        [node, "delete", name] => vec!["-N", node, "-n", name, "-D"],
        [node, "show", name] => vec!["-N", node, "-n", name, "-G"],
        _ => return None,
    };
    Some(settings.tool("crm_attribute", &[section, &command].concat()))
}

/// A wrong confirmation runs resources twice, so this asks, as crmsh does, unless `--force` is given.
fn confirm_off(settings: &Settings, node: &str) -> Result {
    let asking = Context {
        yes: settings.is_forced,
        ..settings.context.clone()
    };
    settings
        .verb_in(&asking, &["fence", "confirm", node])
        .map_err(|error| match error.exit {
            Exit::NotConfirmed => Error {
                help: format!("if {node} is powered off, run: crm --force node clearstate {node}"),
                ..error
            },
            _ => error,
        })
}

fn delete(settings: &Settings, node: &str) -> Result {
    let words = ["--remove", node, "--force"];
    settings.tool("crm_node", &words[..2 + usize::from(settings.is_forced)])
}
