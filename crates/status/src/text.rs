//! The picture as `quorate status` prints it.

use std::fmt::Write as _;

use jiff::tz::TimeZone;

use super::failed;
use super::picture::{Active, NodeLine, NodeState, Picture, ResourceLine};
use super::resources::Kind;
use super::treatment::{Management, in_parentheses};
use crate::when;

/// Draws it.
pub fn status(picture: &Picture, zone: &TimeZone) -> String {
    let mut out = String::new();
    if !picture.services.is_empty() {
        out += &crate::services::summary(&picture.services);
    }
    out.extend(
        picture
            .second_site
            .as_ref()
            .map(|pair| pair.summary(picture.at_ms)),
    );
    out.extend(picture.import.as_ref().map(crate::import::Import::summary));
    blocked(&mut out, picture);
    if !picture.refused_logins.is_empty() {
        let has_galera = !picture.galera.is_empty();
        out += &crate::logins::summary(&picture.refused_logins, picture.at_ms, has_galera);
    }
    head(&mut out, picture, zone);
    nodes(&mut out, picture);
    resources(&mut out, picture);
    for galera in &picture.galera {
        out += &format!("\n{}", galera.summary());
        if !picture.has_quorum {
            out += "  Without quorum, the other nodes' lines are their last known state.\n";
        }
    }
    if let Some(backups) = &picture.backups {
        out += &format!("\n{}", backups.summary(picture.at_ms));
    }
    if let Some(credentials) = &picture.credentials {
        out += &format!("\n{}", credentials.summary(picture.at_ms));
    }
    if !picture.outdated.is_empty() {
        out += &format!("\n{}", crate::outdated::summary(&picture.outdated));
    }
    failures(&mut out, picture);
    moves(&mut out, picture);
    tickets(&mut out, picture);
    out
}

/// Writing to a string cannot fail.
macro_rules! put {
    ($out:expr, $($arg:tt)*) => {
        writeln!($out, $($arg)*).expect("writing to a string cannot fail")
    };
}

fn head(out: &mut String, picture: &Picture, zone: &TimeZone) {
    let quorum = if picture.has_quorum {
        "quorum"
    } else {
        "NO QUORUM"
    };
    let leader = picture
        .leader
        .as_deref()
        .map_or_else(|| "no leader".to_owned(), |l| format!("leader {l}"));
    let online = picture.nodes.iter().filter(|n| n.is_online).count();
    put!(
        out,
        "Cluster {}: {quorum}, {leader}, {online} of {} nodes online ({}, reported by {})",
        picture.cluster,
        picture.nodes.len(),
        when::date(picture.at_ms, zone),
        picture.seen_from
    );
    if picture.is_maintenance {
        put!(
            out,
            "MAINTENANCE: nothing is started, stopped, recovered or fenced (to end it: quorate maintenance off)"
        );
    }
    let resting = picture
        .nodes
        .iter()
        .filter(|n| n.state == NodeState::Maintenance);
    let resting: Vec<&str> = resting.map(|n| n.name.as_str()).collect();
    if !resting.is_empty() {
        put!(
            out,
            "MAINTENANCE: nothing is started, stopped or recovered on {} (to end it: quorate maintenance off {})",
            resting.join(", "),
            if let [one] = resting[..] { one } else { "NODE" }
        );
    }
    if picture.controls.is_stopping_all {
        put!(
            out,
            "STOPPED: stop-all-resources=true keeps all resources stopped (to end it: quorate property stop-all-resources=false)"
        );
    }
    if picture.is_unprotected {
        put!(
            out,
            "NOT PROTECTED: fencing is disabled (stonith-enabled=false); if a node becomes \
             unreachable, its services can be active on two nodes"
        );
    }
    if !picture.running.is_empty() {
        let running = crate::operation::in_words(&picture.running.join(", "));
        put!(out, "In progress: {running}");
    }
}

fn blocked(out: &mut String, picture: &Picture) {
    if picture.blocked.is_empty() {
        return;
    }
    put!(out, "BLOCKED");
    for problem in quorate_problem::fold(&picture.blocked) {
        put!(out, "  {}", problem.to_string().replace('\n', "\n  "));
    }
    put!(out, "");
}

fn nodes(out: &mut String, picture: &Picture) {
    put!(out, "\nNodes");
    let width = picture
        .nodes
        .iter()
        .map(|n| n.name.len())
        .max()
        .unwrap_or(0);
    for node in &picture.nodes {
        let line = format!(
            "  {:width$}  {:18} {}",
            node.name,
            node.state,
            remarks(node, picture)
        );
        put!(out, "{}", line.trim_end());
    }
}

/// What there is to say about a node besides its state.
pub fn remarks(node: &NodeLine, picture: &Picture) -> String {
    let mut remarks = node.mode_remarks();
    if picture.leader.as_ref() == Some(&node.name) {
        remarks.push("leader".to_owned());
    }
    if node.is_witness {
        // A site with Galera has the role `tiebreaker` in its file, and any other the role `witness`.
        let has_galera = !picture.galera.is_empty();
        remarks.push(if has_galera { "tiebreaker" } else { "witness" }.to_owned());
    }
    if node.is_remote {
        remarks.push("remote, non-voting".to_owned());
    }
    if node.is_learner {
        remarks.push("catching up, not voting yet".to_owned());
    }
    for link in &node.links_down {
        remarks.push(format!(
            "LINK {} DOWN",
            quorate_core::api::event::Link(*link)
        ));
    }
    if !node.is_online {
        if !node.reason.is_empty() {
            remarks.push(node.reason.clone());
        }
        if node.since_ms > 0 {
            remarks.push(format!("for {}", when::ago(picture.at_ms, node.since_ms)));
        }
    }
    remarks.join(", ")
}

fn resources(out: &mut String, picture: &Picture) {
    put!(out, "\nResources");
    let all = || picture.resources.iter().chain(&picture.orphans);
    if all().next().is_none() {
        put!(out, "  none configured (to add some: quorate apply FILE)");
        return;
    }
    let width = |f: fn(&ResourceLine) -> usize| all().map(f).max().unwrap_or(0);
    let (id_width, spec_width) = (width(|r| r.id.len() + 2 * r.depth), width(|r| r.spec.len()));
    for (position, resource) in all().enumerate() {
        let id = format!("{}{}", "  ".repeat(resource.depth), resource.id);
        if resource.kind != Kind::Primitive {
            let words = [
                vec![resource.kind.to_string()],
                words(resource, resource.management),
            ]
            .concat();
            put!(out, "  {id}{}", in_parentheses(&words));
            continue;
        }
        let is_orphan = position >= picture.resources.len();
        let notes = |management| {
            let mut words = words(resource, management);
            words.extend(is_orphan.then(|| "no longer configured".to_owned()));
            in_parentheses(&words)
        };
        let mut states: Vec<String> = resource
            .active
            .iter()
            .map(|active| instance(active) + &notes(active.management))
            .collect();
        if states.is_empty() {
            states.push(format!("Stopped{}", notes(resource.management)));
        }
        for (n, state) in states.iter().enumerate() {
            let (id, spec) = if n == 0 {
                (id.as_str(), resource.spec.as_str())
            } else {
                ("", "")
            };
            put!(out, "  {id:id_width$}  {spec:spec_width$}  {state}");
        }
    }
}

/// How the cluster treats a resource, where that is not the usual way.
pub fn words(resource: &ResourceLine, management: Management) -> Vec<String> {
    let flags = resource.flags(management).into_iter().map(str::to_owned);
    flags.chain(resource.remarks(management)).collect()
}

fn instance(active: &Active) -> String {
    let role = active.doing();
    let mut text = format!("{role:10} {}", active.node);
    if active.shows_as_failed() {
        text.push_str("  FAILED");
    }
    if active.is_uncertain {
        text.push_str("  (node is unclean: may still be running)");
    } else if active.is_stale {
        text.push_str("  (last known state: no quorum)");
    }
    text
}

fn failures(out: &mut String, picture: &Picture) {
    if picture.failures.is_empty() {
        return;
    }
    put!(out, "\nFailed actions (to clear: quorate cleanup)");
    for line in failed::lines(&picture.failures, picture.at_ms) {
        put!(out, "  {line}");
    }
}

fn moves(out: &mut String, picture: &Picture) {
    if !picture.moves.is_empty() {
        put!(out, "\nMoves and bans (to remove: quorate clear RESOURCE)");
    }
    for one in &picture.moves {
        put!(out, "  {}", one.line(picture.at_ms));
    }
    let mut bans = picture.bans_by_tools().peekable();
    if bans.peek().is_some() {
        put!(
            out,
            "\nBans that tools added to the configuration (to remove: quorate edit)"
        );
    }
    for ban in bans {
        put!(out, "  {}", ban.line());
    }
}

fn tickets(out: &mut String, picture: &Picture) {
    let tickets = &picture.controls.tickets;
    if !tickets.is_empty() {
        put!(out, "\nTickets");
    }
    let width = tickets
        .iter()
        .map(|ticket| ticket.id.len())
        .max()
        .unwrap_or(0);
    for ticket in tickets {
        let standby = if ticket.is_standby { " (standby)" } else { "" };
        put!(out, "  {:width$}  {}{standby}", ticket.id, ticket.status());
    }
}
