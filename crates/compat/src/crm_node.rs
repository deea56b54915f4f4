//! `crm_node`: who is there.

use quorate_client::connection::who;
use quorate_core::api::admin::{LocalView, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, Presence};

use super::attribute::member;
use super::cluster::{Cluster, NO_SUCH, Said, change, usage};
use super::options::{self, Opt, flag, value};

pub(super) const OPTIONS: &[Opt] = &[
    flag('i', &["cluster-id"]).help("Print this node's ID"),
    flag('l', &["list"]).help("List all nodes with their ID and state"),
    flag('n', &["name"]).help("Print this node's name"),
    flag('p', &["partition"]).help("List the nodes that are online"),
    flag('q', &["quorum"]).help("Print 1 if this node has quorum, else 0"),
    value('N', &["name-for-id"])
        .named("ID")
        .help("Print the name of the node with this ID"),
    value('R', &["remove"])
        .named("NODE")
        .help("Remove a node, given by name or ID"),
    flag('f', &["force"]).help("With -R: also if the node is online"),
    flag('V', &["verbose"]).help("Accepted; there is no debug output"),
    flag('Q', &["quiet"]).help("Accepted; only values are printed in any case"),
    flag('C', &["corosync"]).help("Accepted; there is only one cluster stack"),
];

/// Members of this node's partition.
fn is_present(state: &ClusterState, local: &LocalView, name: &NodeName) -> bool {
    name.0 == local.name
        || state
            .nodes
            .get(name)
            .is_some_and(|node| node.presence == Presence::Online)
}

/// The tool. Of several commands the last one counts.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    if let Some(extra) = given.rest.first() {
        return Err(usage(format!("unexpected argument `{extra}`")));
    }
    let commands = [
        "cluster-id",
        "list",
        "name",
        "partition",
        "quorum",
        "name-for-id",
        "remove",
    ];
    let command = given
        .last_of(&commands)
        .ok_or_else(|| usage("one of -i, -l, -n, -p, -q, -N ID or -R NAME is required"))?;
    if command == "remove" {
        let (state, local) = cluster.state()?;
        let named = given.get("remove").unwrap_or_default();
        let mut members = state.members.iter();
        let by_id = members.find(|(_, member)| member.raft_id.to_string() == named);
        let node = member(&state, named)
            .or_else(|unknown| by_id.map(|(name, _)| name.clone()).ok_or(unknown))?;
        if is_present(&state, &local, &node) && !given.has("force") {
            return Err(usage(format!(
                "{node} is online; stop it first, add --force, or run: quorate remove {node}"
            )));
        }
        return change(cluster, &Request::remove(node, who()));
    }
    // An agent was told where it runs: its call needs no daemon, which may just be starting.
    let told = std::env::var("OCF_RESKEY_CRM_meta_on_node").ok();
    if let Some(name) = told.filter(|name| command == "name" && !name.is_empty()) {
        return Ok(Said::out(format!("{name}\n")));
    }
    let (state, local) = cluster.state()?;
    let id_of = |name: &NodeName| state.members.get(name).map(|member| member.raft_id);
    let text = match command {
        "name" => format!("{}\n", local.name),
        "quorum" => format!("{}\n", u8::from(local.has_quorum)),
        "cluster-id" => match id_of(&NodeName(local.name.clone())) {
            Some(id) => format!("{id}\n"),
            None => return Err(Said::failed(NO_SUCH, "this node is not a member yet")),
        },
        "partition" => {
            let names = state
                .members
                .keys()
                .filter(|name| is_present(&state, &local, name));
            // A blank after each name, the last one too: callers cut it so.
            names.map(|name| format!("{name} ")).collect::<String>() + "\n"
        }
        "list" => state
            .members
            .iter()
            .map(|(name, member)| {
                let word = if is_present(&state, &local, name) {
                    "member"
                } else {
                    "lost"
                };
                format!("{} {name} {word}\n", member.raft_id)
            })
            .collect(),
        _ => {
            let wanted = given.get("name-for-id").unwrap_or_default();
            let found = state
                .members
                .iter()
                .find(|(_, member)| member.raft_id.to_string() == wanted);
            match found {
                Some((name, _)) => format!("{name}\n"),
                None => {
                    return Err(Said::failed(
                        NO_SUCH,
                        format!("no node has the id {wanted}"),
                    ));
                }
            }
        }
    };
    Ok(Said::out(text))
}
