//! `corosync-quorumtool` and `corosync-cfgtool`: quorum, members and links in the layout that monitoring parses.

use quorate_client::clock;
use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, Member, MemberRole};
use quorate_status::links;

use super::cluster::{Cluster, FAILED, Said, usage};
use super::options::{self, Given, Opt, flag, value};

/// The exit code of `corosync-quorumtool -s` without quorum.
const NOT_QUORATE: u8 = 2;

const ONE_VOTE: &str = "each voting member has one vote";

pub(super) const QUORUMTOOL_OPTIONS: &[Opt] = &[
    flag('s', &["status"])
        .help("Show the quorum and the members in contact (the default); exit 2 without quorum"),
    flag('l', &["list"]).help("Show only the members in contact"),
    flag('p', &["parsable"]).help("Add the Qdevice column"),
    flag('i', &["addresses"]).help("Show addresses in place of names"),
    flag('a', &["all-addresses"]).help("With -i: show the address of every link"),
    flag('H', &["hexadecimal"]).help("Show node ids in hexadecimal"),
    value('o', &["order"])
        .named("a|n|i")
        .help("Sort by address (default), name or id"),
    flag('h', &["help"]).help("Print this help"),
    flag('V', &["version"]).help("Print the version"),
    flag('m', &["monitor"]).unsupported("this tool reports once", "quorate status --watch"),
    value('e', &["expected-votes"]).unsupported(
        "lowering the quorum can cause split brain",
        "quorate recover --lost NODE",
    ),
    value('v', &["votes"]).unsupported(ONE_VOTE, "quorate join --witness"),
    value('n', &["node-id"]).unsupported(ONE_VOTE, "quorate join --witness"),
    flag('f', &["unregister-qdevice"]).unsupported(
        "a witness takes the place of a quorum device",
        "quorate remove NODE",
    ),
];

pub(super) const CFGTOOL_OPTIONS: &[Opt] = &[
    flag('s', &["status"])
        .help("Show each link and the members that it reaches; links are numbered from 0"),
    flag('b', &["brief"]).help(
        "With -s: one character for each member (n: this node, 3: connected, 1: not connected)",
    ),
    value('i', &["interface"])
        .named("LINK")
        .help("With -s: only the link with this number or local address"),
    flag('n', &["nodes"]).help("Show each reachable member and its links"),
    value('a', &["addresses"])
        .named("ID")
        .help("Show the addresses of a member"),
    flag('h', &["help"]).help("Print this help"),
    flag('R', &["reload"]).unsupported("there is no corosync.conf", "systemctl reload quorate"),
    flag('L', &["reopen-logs"])
        .unsupported("the daemon logs to the journal", "journalctl -u quorate"),
    value('k', &["kill"])
        .named("ID")
        .unsupported("a node is evicted by fencing", "quorate fence NODE"),
    flag('H', &["halt"]).unsupported(
        "the service manager stops the daemon",
        "systemctl stop quorate",
    ),
];

/// The state, and the members that Corosync would know: all but the remote ones.
struct Ring {
    state: ClusterState,
    local: LocalView,
}

impl Ring {
    fn read(given: &Given, cluster: &mut dyn Cluster) -> Result<Self, Said> {
        if let Some(word) = given.rest.first() {
            return Err(usage(format!("unexpected argument `{word}`")));
        }
        // Corosync's tools have no exit code of their own for a daemon that does not answer.
        let (state, local) = cluster.state().map_err(|error| Said {
            code: FAILED,
            ..error.into()
        })?;
        Ok(Self { state, local })
    }

    /// In the order of their ids.
    fn members(&self) -> Vec<(&NodeName, &Member)> {
        let members = self.state.members.iter();
        let mut members: Vec<_> = members
            .filter(|(name, member)| !member.is_remote || self.is_local(name))
            .collect();
        members.sort_by_key(|(_, member)| member.raft_id);
        members
    }

    fn reachable(&self) -> Vec<(&NodeName, &Member)> {
        let mut members = self.members();
        members.retain(|(name, _)| links::is_reachable(&self.state, &self.local, name));
        members
    }

    fn is_local(&self, name: &NodeName) -> bool {
        name.0 == self.local.name
    }

    fn own(&self) -> Result<&Member, Said> {
        let own = self.state.members.get(self.local.name.as_str());
        own.ok_or_else(|| {
            Said::failed(FAILED, "this node is not a member yet; see: quorate status")
        })
    }
}

/// The host of a member's address on a link.
fn host(member: &Member, link: usize) -> Option<&str> {
    let address = member.addresses.get(link)?;
    let host = address
        .rsplit_once(':')
        .map_or(address.as_str(), |(host, _)| host);
    Some(host.trim_matches(['[', ']']))
}

fn hosts(member: &Member) -> Vec<&str> {
    (0..member.addresses.len())
        .filter_map(|link| host(member, link))
        .collect()
}

fn votes(member: &Member) -> usize {
    usize::from(member.role == MemberRole::Voter)
}

/// `corosync-quorumtool`.
pub fn quorumtool(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, QUORUMTOOL_OPTIONS).map_err(usage)?;
    let ring = Ring::read(&given, cluster)?;
    let id = |member: &Member| match given.has("hexadecimal") {
        true => format!("0x{:08x}", member.raft_id.0),
        false => member.raft_id.to_string(),
    };
    let members = membership(&ring, &given, &id)?;
    if given.last_of(&["status", "list"]) == Some("list") {
        return Ok(Said::out(members));
    }
    let mut said = Said::out(quorum(&ring, &id(ring.own()?)) + &members);
    if !ring.local.has_quorum {
        said.code = NOT_QUORATE;
    }
    Ok(said)
}

fn quorum(ring: &Ring, own_id: &str) -> String {
    let local = &ring.local;
    let (members, reachable) = (ring.members(), ring.reachable());
    let sum = |members: &[(&NodeName, &Member)]| -> usize {
        members.iter().map(|(_, member)| votes(member)).sum()
    };
    // The fenced node of a pair has lost its vote until it returns. Monitoring must still see that a vote is missing.
    let returning = members
        .iter()
        .filter(|(_, member)| member.role == MemberRole::Returning);
    let expected = sum(&members) + returning.count();
    let leader = local
        .leader
        .as_ref()
        .and_then(|name| ring.state.members.get(name));
    let (quorate, blocked, flag) = match local.has_quorum {
        true => ("Yes", " ", "Quorate "),
        false => ("No", "Activity blocked", ""),
    };
    format!(
        "Quorum information\n\
         ------------------\n\
         Date:             {date}\n\
         Quorum provider:  quorate\n\
         Nodes:            {nodes}\n\
         Node ID:          {own_id}\n\
         Ring ID:          {leader_id:x}.{term:x}\n\
         Quorate:          {quorate}\n\n\
         Votequorum information\n\
         ----------------------\n\
         Expected votes:   {expected}\n\
         Highest expected: {expected}\n\
         Total votes:      {total}\n\
         Quorum:           {needed} {blocked}\n\
         Flags:            {pair}{flag}\n",
        date = clock::ctime(local.wall_ms),
        nodes = reachable.len(),
        leader_id = leader.map_or(0, |leader| leader.raft_id.0),
        term = local.term.0,
        total = sum(&reachable),
        needed = sum(&members) / 2 + 1,
        pair = if expected == 2 { "2Node " } else { "" },
    )
}

fn membership(ring: &Ring, given: &Given, id: &dyn Fn(&Member) -> String) -> Result<String, Said> {
    let mut members = ring.reachable();
    match given.get("order").unwrap_or("a") {
        "a" => members.sort_by_key(|(_, member)| {
            host(member, 0).and_then(|host| host.parse::<std::net::IpAddr>().ok())
        }),
        "n" => members.sort_by_key(|(name, _)| *name),
        "i" => {}
        other => return Err(usage(format!("-o must be a, n or i, found `{other}`"))),
    }
    let row = |id: &str, votes: &str, qdevice: &str, name: &str| match given.has("parsable") {
        true => format!("{id:>10} {votes:>10} {qdevice:>10} {name}\n"),
        false => format!("{id:>10} {votes:>10} {name}\n"),
    };
    let mut out = "\nMembership information\n----------------------\n".to_owned();
    out += &row("Nodeid", "Votes", "Qdevice", "Name");
    for (name, member) in members {
        let mut label = match (given.has("addresses"), given.has("all-addresses")) {
            (true, true) => hosts(member).join(","),
            (true, false) => host(member, 0).unwrap_or_default().to_owned(),
            (false, _) => name.0.clone(),
        };
        if ring.is_local(name) {
            label += " (local)";
        }
        out += &row(&id(member), &votes(member).to_string(), "NR", &label);
    }
    Ok(out)
}

/// `corosync-cfgtool`.
pub fn cfgtool(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, CFGTOOL_OPTIONS).map_err(usage)?;
    let command = given
        .last_of(&["status", "nodes", "addresses"])
        .ok_or_else(|| usage("specify one of -s, -n, -a ID"))?;
    let ring = Ring::read(&given, cluster)?;
    let own = ring.own()?;
    let title = format!("Local node ID {}, transport quorate\n", own.raft_id);
    match command {
        "status" => Ok(Said::out(title + &link_status(&ring, own, &given)?)),
        "nodes" => Ok(Said::out(title + &node_status(&ring, own))),
        _ => {
            let wanted = given.get("addresses").unwrap_or_default();
            let mut members = ring.state.members.values();
            let member = members.find(|member| member.raft_id.to_string() == wanted);
            let member = member
                .ok_or_else(|| Said::failed(FAILED, format!("no node has the id {wanted}")))?;
            Ok(Said::out(format!("{}\n", hosts(member).join(" "))))
        }
    }
}

fn link_status(ring: &Ring, own: &Member, given: &Given) -> Result<String, Said> {
    let wanted = given.get("interface");
    let mut out = String::new();
    for (link, address) in hosts(own).into_iter().enumerate() {
        if wanted.is_some_and(|wanted| wanted != address && wanted != link.to_string()) {
            continue;
        }
        let states = ring.members().into_iter().map(|(name, member)| {
            let (letter, word) = match links::is_connected(&ring.local, name, link) {
                _ if ring.is_local(name) => ('n', "localhost"),
                true => ('3', "connected"),
                false => ('1', "disconnected"),
            };
            (
                letter,
                format!("\t\tnodeid: {:>10}:\t{word}\n", member.raft_id.0),
            )
        });
        let (letters, lines): (String, String) = states.unzip();
        out += &format!("LINK ID {link} tcp\n\taddr\t= {address}\n");
        out += &match given.has("brief") {
            true => format!("\tstatus\t= {letters}\n"),
            false => format!("\tstatus:\n{lines}"),
        };
    }
    match wanted {
        Some(wanted) if out.is_empty() => Err(Said::failed(
            FAILED,
            format!("this node has no link `{wanted}`"),
        )),
        _ => Ok(out),
    }
}

fn node_status(ring: &Ring, own: &Member) -> String {
    let mut out = String::new();
    for (name, member) in ring.reachable() {
        if ring.is_local(name) {
            continue;
        }
        out += &format!("nodeid: {} reachable\n", member.raft_id);
        for (link, (from, to)) in hosts(own).into_iter().zip(hosts(member)).enumerate() {
            let connected = if links::is_connected(&ring.local, name, link) {
                " connected"
            } else {
                ""
            };
            out += &format!("   LINK: {link} tcp ({from}->{to}) enabled{connected}\n");
        }
    }
    out
}
