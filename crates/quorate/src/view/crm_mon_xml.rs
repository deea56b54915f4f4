//! The report as the XML of `crm_mon`. Agents read it line by line: one resource a line, its attributes in the order
//! `id`, `role`, `active`, `orphaned`, `failed`.

use quorate_core::state::{OpRecord, Presence};
use quorate_scheduler::pacemaker::{self, Section as Attributes};

use super::fence_events::FenceEvent;
use super::instances::{self, Item};
use super::picture::{Failure, NodeLine, Picture};
use super::report::{History, Report, Section};
use super::treatment::{Ban, Ticket};
use super::when;
use super::xml::Element;

/// The elements inside the root element.
pub fn draw(report: &Report<'_>) -> String {
    let picture = &report.picture;
    let items = instances::all(picture);
    let list = |section, name, children: Vec<Element>| {
        let element = Element::new(name).children(children).unless_empty();
        element.filter(|_| report.has(section))
    };
    let head = [
        summary(report),
        report.has(Section::Nodes).then(|| nodes(report, &items)),
        report
            .has(Section::Resources)
            .then(|| resources(report, &items)),
    ];
    let events = report.fencing();
    let controls = &picture.controls;
    let tail = [
        (report.has(Section::Operations) || report.has(Section::FailCounts))
            .then(|| node_history(report)),
        list(
            Section::Failures,
            "failures",
            picture.failures.iter().map(failure).collect(),
        ),
        Element::new("fence_history")
            .children(events.iter().map(FenceEvent::element))
            .unless_empty(),
        list(
            Section::Tickets,
            "tickets",
            controls.tickets.iter().map(ticket).collect(),
        ),
        list(
            Section::Bans,
            "bans",
            controls.bans.iter().map(ban).collect(),
        ),
    ];
    let mut out: String = head.iter().flatten().map(Element::document).collect();
    if report.has(Section::Attributes) {
        out += &pacemaker::section_xml(&report.cib(), picture.at_ms / 1000, Attributes::Attributes);
    }
    out.extend(tail.iter().flatten().map(Element::document));
    out
}

fn summary(report: &Report<'_>) -> Option<Element> {
    let (picture, counts) = (&report.picture, report.counts);
    let settings = &picture.standing.settings;
    let mut leader = Element::new("current_dc").attr("present", picture.leader.is_some());
    if let Some(name) = &picture.leader {
        leader = leader
            .attr("version", env!("CARGO_PKG_VERSION"))
            .attr("name", name)
            .attr("id", node_id(picture, name))
            .attr("with_quorum", picture.has_quorum);
    }
    let (changed_ms, user, host) = report.last_change();
    let last_change = Element::new("last_change")
        .attr("time", when::ctime(changed_ms))
        .attr("user", user)
        .attr("client", "quorate")
        .attr("origin", host);
    let resources = Element::new("resources_configured")
        .attr("number", counts.instances)
        .attr("disabled", counts.disabled)
        .attr("blocked", counts.blocked);
    let options = Element::new("cluster_options")
        .attr("stonith-enabled", !picture.is_unprotected)
        .attr("symmetric-cluster", settings.is_symmetric)
        .attr("no-quorum-policy", settings.no_quorum_policy)
        .attr("maintenance-mode", picture.is_maintenance)
        .attr("stop-all-resources", settings.stops_all)
        .attr("stonith-timeout-ms", settings.fencing_timeout_ms)
        .attr("priority-fencing-delay-ms", settings.priority_delay_ms);
    let parts = [
        (
            Section::Stack,
            Element::new("stack").attr("type", "quorate"),
        ),
        (Section::Leader, leader),
        (
            Section::Times,
            Element::new("last_update").attr("time", when::ctime(picture.at_ms)),
        ),
        (Section::Times, last_change),
        (
            Section::Counts,
            Element::new("nodes_configured").attr("number", counts.nodes),
        ),
        (Section::Counts, resources),
        (Section::Options, options),
    ];
    let selected = parts
        .into_iter()
        .filter(|(section, _)| report.has(*section));
    Element::new("summary")
        .children(selected.map(|(_, element)| element))
        .unless_empty()
}

/// The node's id in the CIB.
fn node_id<'a>(picture: &'a Picture, name: &'a str) -> &'a str {
    picture
        .standing
        .nodes
        .get(name)
        .map_or(name, |node| &node.id)
}

fn nodes(report: &Report<'_>, items: &[Item<'_>]) -> Element {
    let primitives: Vec<&Item<'_>> = items.iter().flat_map(Item::primitives).collect();
    let nodes = report.picture.nodes.iter().map(|line| {
        let is_here = |item: &&&Item<'_>| item.active.iter().any(|active| active.node == line.name);
        let here = primitives.iter().filter(is_here);
        let element = node(report, line, here.clone().count());
        match report.selection.by_node {
            true => element.children(here.map(|item| primitive(&report.picture, item))),
            false => element,
        }
    });
    Element::new("nodes").children(nodes)
}

fn node(report: &Report<'_>, line: &NodeLine, running: usize) -> Element {
    let (picture, modes) = (&report.picture, &line.modes);
    let status = report.state.nodes.get(line.name.as_str());
    let is_expected =
        status.is_some_and(|node| matches!(node.presence, Presence::Online | Presence::Lost));
    Element::new("node")
        .attr("name", &line.name)
        .attr("id", node_id(picture, &line.name))
        .attr("online", line.is_online)
        .attr("standby", modes.is_standby)
        .attr("standby_onfail", modes.is_standby_on_fail)
        .attr("maintenance", modes.is_maintenance)
        .attr("pending", line.state == "pending")
        .attr("unclean", line.is_unclean)
        .attr("health", modes.health)
        .attr("shutdown", modes.is_shutting_down)
        .attr("expected_up", is_expected)
        .attr("is_dc", picture.leader.as_ref() == Some(&line.name))
        .attr("resources_running", running)
        .attr("type", if line.is_remote { "remote" } else { "member" })
}

/// The element `<resources>`.
pub fn resources(report: &Report<'_>, items: &[Item<'_>]) -> Element {
    // By node, the active ones are inside their nodes already.
    let is_listed = |item: &&Item<'_>| {
        !report.selection.by_node || item.primitives().iter().any(|one| one.active.is_empty())
    };
    let listed = items.iter().filter(is_listed);
    Element::new("resources").children(listed.filter_map(|item| resource(report, item)))
}

/// The element of one resource, if the report includes it.
pub fn resource(report: &Report<'_>, item: &Item<'_>) -> Option<Element> {
    let line = item.line;
    let management = item.management();
    let collective = |name| Element::new(name).attr("id", &item.id);
    let element = match line.kind {
        "primitive" => {
            let is_shown = item.active.is_empty()
                || item
                    .active
                    .iter()
                    .any(|active| report.shows_node(&active.node));
            return is_shown.then(|| primitive(&report.picture, item));
        }
        "group" => collective("group")
            .attr("number_resources", item.children.len())
            .attr("managed", management.is_managed)
            .attr("disabled", item.is_held_back()),
        "clone" => collective("clone")
            .attr("multi_state", line.is_promotable)
            .attr("unique", line.is_unique)
            .attr("managed", management.is_managed)
            .attr("disabled", item.is_held_back())
            .attr("failed", item.is_failed())
            .attr("failure_ignored", management.is_failure_ignored)
            .maybe("target_role", line.restrictions.target_role),
        _ => collective("bundle")
            .attr("type", "podman")
            .attr("image", "")
            .attr("unique", false)
            .attr("managed", management.is_managed)
            .attr("failed", false),
    };
    let element = element.children(
        item.children
            .iter()
            .filter_map(|child| resource(report, child)),
    );
    match item.children.is_empty() {
        true => Some(element),
        false => element.unless_empty(),
    }
}

fn primitive(picture: &Picture, item: &Item<'_>) -> Element {
    let (line, management) = (item.line, item.management());
    let first = item.active.first();
    // The galera and redis agents grep for `role="Promoted"`, and would take this target role for a promoted instance.
    let target_role = line
        .restrictions
        .target_role
        .filter(|role| *role != "Promoted");
    let nodes = item.active.iter().map(|active| {
        Element::new("node")
            .attr("name", &active.node)
            .attr("id", node_id(picture, &active.node))
            .attr("cached", !active.is_uncertain)
    });
    Element::new("resource")
        .attr("id", &item.id)
        .attr("resource_agent", &line.spec)
        .attr("role", first.map_or("Stopped", |active| &active.role))
        .maybe("target_role", target_role)
        .attr("active", first.is_some())
        .attr("orphaned", item.is_orphan)
        .attr("blocked", management.is_blocked)
        .attr("managed", management.is_managed)
        .attr("failed", item.is_failed())
        .attr("failure_ignored", management.is_failure_ignored)
        .attr("nodes_running_on", item.active.len())
        .maybe("pending", first.and_then(|active| active.pending.as_ref()))
        .maybe("locked_to", line.restrictions.locked_to.as_ref())
        .children(nodes)
}

fn node_history(report: &Report<'_>) -> Element {
    let nodes = report.histories().into_iter().map(|(name, histories)| {
        Element::new("node")
            .attr("name", name)
            .children(histories.iter().map(resource_history))
    });
    Element::new("node_history").children(nodes)
}

fn resource_history(history: &History<'_>) -> Element {
    let last_failure = history
        .fail_count
        .map(|count| count.last)
        .filter(|last| *last > 0);
    Element::new("resource_history")
        .attr("id", history.id)
        .attr("orphan", history.is_orphan)
        .attr("migration-threshold", history.threshold.max(0))
        .maybe("fail-count", history.fail_count.map(|count| count.count))
        .maybe(
            "last-failure",
            last_failure.map(|at| when::ctime(at.saturating_mul(1000))),
        )
        .children(history.operations.iter().copied().map(operation))
}

fn operation(op: &OpRecord) -> Element {
    let is_probe = op.operation == "monitor" && op.interval_ms == 0;
    Element::new("operation_history")
        .attr("call", op.call_id)
        .attr("task", if is_probe { "probe" } else { &op.operation })
        .attr("rc", op.rc)
        .attr("rc_text", pacemaker::exit_word(op.rc))
        .maybe(
            "interval",
            (op.interval_ms > 0).then(|| format!("{}ms", op.interval_ms)),
        )
        .attr("last-rc-change", when::ctime(op.changed_wall_ms))
        .attr("exec-time", format!("{}ms", op.took_ms))
}

fn failure(failure: &Failure) -> Element {
    Element::new("failure")
        .attr("op_key", &failure.key)
        .attr("node", &failure.node)
        .attr("exitstatus", &failure.result)
        .attr("exitreason", &failure.exit_reason)
        .attr("exitcode", failure.rc.max(0))
        .attr("call", failure.call_id)
        .attr("status", &failure.status)
        .attr("last-rc-change", when::iso(failure.at_ms))
        .attr("queued", 0)
        .attr("exec", failure.took_ms)
        .attr("interval", failure.interval_ms)
        .attr("task", &failure.operation)
}

fn ticket(ticket: &Ticket) -> Element {
    Element::new("ticket")
        .attr("id", &ticket.id)
        .attr("status", ticket.status())
        .attr("standby", ticket.is_standby)
        .maybe("last-granted", ticket.last_granted_ms.map(when::ctime))
}

fn ban(ban: &Ban) -> Element {
    Element::new("ban")
        .attr("id", &ban.id)
        .attr("resource", &ban.resource)
        .attr("node", &ban.node)
        .attr("weight", ban.score)
        .attr("promoted-only", ban.is_promoted_only)
        .attr("master_only", ban.is_promoted_only)
}
