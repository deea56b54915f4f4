//! The picture in the shape that `crm_mon -1` and `crm_mon -n -1` have, for eyes and scripts used to it.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_client::clock;
use quorate_status::picture::{Active, NodeLine, NodeState, Picture, ResourceLine};
use quorate_status::report::{Report, Section};
use quorate_status::resources::Kind;
use quorate_status::treatment::{Management, in_parentheses};

use super::crm_mon_parts;

macro_rules! put {
    ($out:expr, $($arg:tt)*) => {
        writeln!($out, $($arg)*).expect("writing to a string cannot fail")
    };
}

/// Draws it.
pub fn draw(report: &Report<'_>) -> String {
    let (picture, selection) = (&report.picture, report.selection);
    let mut out = String::new();
    summary(&mut out, report);
    if report.has(Section::Maintenance) {
        banners(&mut out, picture);
    }
    // Not a heading: nothing is more urgent.
    for b in picture
        .blocked
        .iter()
        .filter(|_| report.has(Section::Resources))
    {
        put!(out, "\nBLOCKED: {b}\n  -> {}", b.fix);
    }
    match (report.has(Section::Nodes), selection.by_node) {
        (true, true) => by_node(&mut out, report),
        (true, false) => node_list(&mut out, picture),
        (false, _) => {}
    }
    match (report.has(Section::Resources), selection.by_node) {
        (true, true) if selection.inactive => inactive_list(&mut out, picture),
        (true, false) => resource_list(&mut out, report),
        _ => {}
    }
    out + &crm_mon_parts::draw(report)
}

/// The one line of `crm_mon -s`.
pub fn simple(report: &Report<'_>) -> String {
    let picture = &report.picture;
    let offline = picture.nodes.iter().filter(|node| !node.is_online);
    let no_leader = picture.leader.is_none().then(|| "No DC".to_owned());
    let warnings: Vec<String> = no_leader
        .into_iter()
        .chain(offline.map(|node| format!("offline node: {}", node.name)))
        .collect();
    if !warnings.is_empty() {
        return format!("CLUSTER WARN: {}\n", warnings.join(" "));
    }
    let count = |state: NodeState| {
        picture
            .nodes
            .iter()
            .filter(|node| node.state == state)
            .count()
    };
    let (standby, maintenance) = (count(NodeState::Standby), count(NodeState::Maintenance));
    let plural =
        |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let parts = [
        Some(plural(picture.nodes.len() - standby - maintenance, "node") + " online"),
        (standby > 0).then(|| plural(standby, "standby node")),
        (maintenance > 0).then(|| plural(maintenance, "maintenance node")),
        Some(plural(report.counts.instances, "resource instance") + " configured"),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    format!("CLUSTER OK: {}\n", parts.join(", "))
}

fn summary(out: &mut String, report: &Report<'_>) {
    let (picture, counts) = (&report.picture, report.counts);
    let settings = &picture.standing.settings;
    let leader = picture.leader.as_deref().unwrap_or("NONE");
    let version = env!("CARGO_PKG_VERSION");
    let quorum = if picture.has_quorum {
        "with"
    } else {
        "WITHOUT"
    };
    let (changed_ms, user, host) = report.last_change();
    let mut changed = clock::date(changed_ms);
    if !host.is_empty() {
        changed += &format!(" by {user} via quorate on {host}");
    }
    let held = [(counts.disabled, "DISABLED"), (counts.blocked, "BLOCKED")];
    let held = held.iter().filter(|(count, _)| *count > 0);
    let held: Vec<String> = held
        .map(|(count, word)| format!("{count} {word}"))
        .collect();
    let fencing = if picture.is_unprotected {
        "disabled"
    } else {
        "enabled"
    };
    let symmetry = if settings.is_symmetric {
        "symmetric"
    } else {
        "asymmetric"
    };
    // Disabled fencing is shown without being asked for.
    let fencing_section = match picture.is_unprotected && !report.has(Section::Options) {
        true => Section::Stack,
        false => Section::Options,
    };
    let lines = [
        (Section::Stack, "Stack: quorate".to_owned()),
        (
            Section::Leader,
            format!("Current DC: {leader} (version {version}) - partition {quorum} quorum"),
        ),
        (
            Section::Times,
            format!("Last updated: {}", clock::date(picture.at_ms)),
        ),
        (Section::Times, format!("Last change:  {changed}")),
        (
            Section::Counts,
            format!("{} nodes configured", counts.nodes),
        ),
        (
            Section::Counts,
            format!(
                "{} resource instances configured{}",
                counts.instances,
                in_parentheses(&held)
            ),
        ),
        (
            fencing_section,
            format!("STONITH of failed nodes {fencing}"),
        ),
        (Section::Options, format!("Cluster is {symmetry}")),
        (
            Section::Options,
            format!("No quorum policy: {}", settings.no_quorum_policy),
        ),
    ];
    let mut lines = lines
        .iter()
        .filter(|(section, _)| report.has(*section))
        .peekable();
    if lines.peek().is_some() {
        put!(out, "Cluster Summary:");
    }
    for (_, line) in lines {
        put!(out, "  * {line}");
    }
}

fn banners(out: &mut String, picture: &Picture) {
    if picture.is_maintenance || picture.controls.is_stopping_all {
        put!(
            out,
            "\n              *** Resource management is DISABLED ***"
        );
    }
    if picture.is_maintenance {
        put!(
            out,
            "  maintenance-mode=true: nothing is started, stopped or recovered"
        );
    } else if picture.controls.is_stopping_all {
        put!(
            out,
            "  stop-all-resources=true: the cluster keeps all resources stopped"
        );
    }
}

/// The configured resources, then the orphans, which say so before their role.
fn lines(picture: &Picture) -> impl Iterator<Item = (&ResourceLine, &'static str)> {
    let configured = picture.resources.iter().map(|line| (line, ""));
    configured.chain(picture.orphans.iter().map(|line| (line, "ORPHANED ")))
}

/// Pacemaker's own words in one pair of parentheses, so that patterns for them match, and further remarks in another.
fn notes(resource: &ResourceLine, management: Management) -> String {
    in_parentheses(&resource.flags(management)) + &in_parentheses(&resource.remarks(management))
}

fn node_state(node: &NodeLine) -> String {
    node.state.to_string() + &in_parentheses(&node.mode_remarks())
}

/// Whether this state is all there is to say about a node.
fn is_only(node: &NodeLine, state: NodeState) -> bool {
    node.state == state && node.mode_remarks().is_empty()
}

fn stopped(resource: &ResourceLine) -> String {
    let notes = notes(resource, resource.management);
    format!("{}\t({}):\t Stopped{notes}", resource.id, resource.spec)
}

fn inactive_list(out: &mut String, picture: &Picture) {
    put!(out, "\nInactive Resources:");
    let primitives = picture
        .resources
        .iter()
        .filter(|r| r.kind == Kind::Primitive);
    for resource in primitives.filter(|r| r.active.is_empty()) {
        put!(out, "  * {}", stopped(resource));
    }
}

fn by_node(out: &mut String, report: &Report<'_>) {
    let picture = &report.picture;
    put!(out, "\nNode List:");
    for node in &picture.nodes {
        put!(out, "  * Node {}: {}:", node.name, node_state(node));
        let here: Vec<_> = lines(picture)
            .flat_map(|(r, prefix)| r.active.iter().map(move |a| (r, prefix, a)))
            .filter(|(_, _, a)| a.node == node.name)
            .collect();
        if here.is_empty() {
            continue;
        }
        put!(out, "    * Resources:");
        if report.selection.brief {
            let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
            for (resource, _, _) in here {
                *counts.entry(&resource.spec).or_default() += 1;
            }
            for (spec, count) in counts {
                put!(out, "      * {count}\t({spec}):\t Active");
            }
            continue;
        }
        for (resource, prefix, active) in here {
            put!(
                out,
                "      * {}\t({}):\t {prefix}{}{}",
                active.id,
                resource.spec,
                role(active),
                notes(resource, active.management)
            );
        }
    }
}

fn role(active: &Active) -> String {
    let mut text = String::new();
    if active.shows_as_failed() {
        text.push_str("FAILED ");
    }
    text.push_str(&active.role.to_string());
    if active.is_uncertain {
        text.push_str(" (UNCLEAN)");
    }
    if let Some(pending) = &active.pending {
        text.push_str(&format!(" ({pending})"));
    }
    text
}

fn node_list(out: &mut String, picture: &Picture) {
    let pick = |f: fn(&NodeLine) -> bool| -> Vec<&str> {
        picture
            .nodes
            .iter()
            .filter(|n| f(n))
            .map(|n| n.name.as_str())
            .collect()
    };
    put!(out, "\nNode List:");
    for node in picture
        .nodes
        .iter()
        .filter(|n| !is_only(n, NodeState::Online) && !is_only(n, NodeState::Offline))
    {
        put!(out, "  * Node {}: {}", node.name, node_state(node));
    }
    for (word, names) in [
        ("Online", pick(|n| is_only(n, NodeState::Online))),
        ("OFFLINE", pick(|n| is_only(n, NodeState::Offline))),
    ] {
        if !names.is_empty() {
            put!(out, "  * {word}: [ {} ]", names.join(" "));
        }
    }
}

/// The section that lists the resources.
pub fn resource_list(out: &mut String, report: &Report<'_>) {
    let selection = report.selection;
    let title = if selection.inactive {
        "Full List of Resources"
    } else {
        "Active Resources"
    };
    put!(out, "\n{title}:");
    if selection.brief {
        brief_list(out, report);
        return;
    }
    for (resource, prefix) in lines(&report.picture) {
        let indent = "  ".repeat(resource.depth + 1);
        match resource.kind {
            Kind::Primitive if resource.active.is_empty() => {
                if selection.inactive {
                    put!(out, "{indent}* {}", stopped(resource));
                }
            }
            Kind::Primitive => {
                for active in resource
                    .active
                    .iter()
                    .filter(|active| report.shows_node(&active.node))
                {
                    put!(
                        out,
                        "{indent}* {}\t({}):\t {prefix}{} {}{}",
                        active.id,
                        resource.spec,
                        role(active),
                        active.node,
                        notes(resource, active.management)
                    );
                }
            }
            _ => put!(out, "{indent}* {}", header(resource)),
        }
    }
}

fn header(resource: &ResourceLine) -> String {
    let kind = match resource.kind {
        Kind::Group => "Resource Group",
        Kind::Clone => "Clone Set",
        _ => "Container bundle",
    };
    format!(
        "{kind}: {}{}:",
        resource.id,
        notes(resource, resource.management)
    )
}

/// Each group and clone with the numbers of what is in it, then what stands alone.
fn brief_list(out: &mut String, report: &Report<'_>) {
    let (picture, shape) = (&report.picture, report.selection);
    let is_primitive = |line: &ResourceLine| line.kind == Kind::Primitive;
    let (alone, inside): (Vec<&ResourceLine>, Vec<&ResourceLine>) = picture
        .resources
        .iter()
        .partition(|line| line.depth == 0 && is_primitive(line));
    let lists = inside.chunk_by(|a, b| is_primitive(a) && is_primitive(b) && a.depth == b.depth);
    for list in lists.chain([alone.as_slice()]) {
        let Some(first) = list.first() else { continue };
        let indent = "  ".repeat(first.depth + 1);
        if !is_primitive(first) {
            put!(out, "{indent}* {}", header(first));
            continue;
        }
        // By agent: how many there are, and how many are active on which node.
        let mut counts: BTreeMap<&str, (usize, BTreeMap<&str, usize>)> = BTreeMap::new();
        for line in list {
            let (all, active) = counts.entry(&line.spec).or_default();
            *all += line.active.len().max(1);
            for one in line
                .active
                .iter()
                .filter(|one| report.shows_node(&one.node))
            {
                *active.entry(&one.node).or_default() += 1;
            }
        }
        for (spec, (all, active)) in counts {
            let of = match shape.inactive {
                true => format!("/{all}"),
                false => String::new(),
            };
            if active.is_empty() && shape.inactive {
                put!(out, "{indent}* 0{of}\t({spec}):\t Stopped");
            }
            for (node, count) in active {
                put!(out, "{indent}* {count}{of}\t({spec}):\t Active {node}");
            }
        }
    }
}
