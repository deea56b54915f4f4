//! The report as the XML of `crm_mon`. Agents read it line by line: one resource a line, its attributes in the order
//! `id`, `role`, `active`, `orphaned`, `failed`.

use quorate_client::clock;
use quorate_core::state::{OpRecord, Presence};
use quorate_scheduler::pacemaker::{self, Section as Attributes};
use quorate_status::activity::Role;
use quorate_status::instances::{self, Item};
use quorate_status::picture::{Failure, NodeLine, NodeState, Picture};
use quorate_status::report::{History, Report, Section};
use quorate_status::resources::Kind;
use quorate_status::treatment::{Ban, Ticket};

use super::fence_events::{self, FenceEvent};
use super::xml::Element;

/// The elements inside the root element.
pub fn draw(report: &Report<'_>) -> String {
    let picture = &report.picture;
    let items = instances::all(picture);
    let list = |section, name, children: Vec<Element>| {
        let element = Element::new(name).containing(children).unless_empty();
        element.filter(|_| report.has(section))
    };
    let head = [
        summary(report),
        report.has(Section::Nodes).then(|| nodes(report, &items)),
        report
            .has(Section::Resources)
            .then(|| resources(report, &items)),
    ];
    let events = fence_events::selected(report);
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
            .containing(events.iter().map(FenceEvent::element))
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
    let mut out: String = head.iter().flatten().map(|it| it.text_at(1)).collect();
    if report.has(Section::Attributes) {
        out += &pacemaker::section_xml(&report.cib(), picture.at_ms / 1000, Attributes::Attributes);
    }
    out.extend(tail.iter().flatten().map(|it| it.text_at(1)));
    out
}

fn summary(report: &Report<'_>) -> Option<Element> {
    let (picture, counts) = (&report.picture, report.counts);
    let settings = &picture.standing.settings;
    let mut leader = Element::new("current_dc").with("present", picture.leader.is_some());
    if let Some(name) = &picture.leader {
        leader = leader
            .with("version", env!("CARGO_PKG_VERSION"))
            .with("name", name)
            .with("id", node_id(picture, name))
            .with("with_quorum", picture.has_quorum);
    }
    let (changed_ms, user, host) = report.last_change();
    let last_change = Element::new("last_change")
        .with("time", clock::ctime(changed_ms))
        .with("user", user)
        .with("client", "quorate")
        .with("origin", host);
    let resources = Element::new("resources_configured")
        .with("number", counts.instances)
        .with("disabled", counts.disabled)
        .with("blocked", counts.blocked);
    let options = Element::new("cluster_options")
        .with("stonith-enabled", !picture.is_unprotected)
        .with("symmetric-cluster", settings.is_symmetric)
        .with("no-quorum-policy", settings.no_quorum_policy)
        .with("maintenance-mode", picture.is_maintenance)
        .with("stop-all-resources", settings.stops_all)
        .with("stonith-timeout-ms", settings.fencing_timeout_ms)
        .with("priority-fencing-delay-ms", settings.priority_delay_ms);
    let parts = [
        (
            Section::Stack,
            Element::new("stack").with("type", "quorate"),
        ),
        (Section::Leader, leader),
        (
            Section::Times,
            Element::new("last_update").with("time", clock::ctime(picture.at_ms)),
        ),
        (Section::Times, last_change),
        (
            Section::Counts,
            Element::new("nodes_configured").with("number", counts.nodes),
        ),
        (Section::Counts, resources),
        (Section::Options, options),
    ];
    let selected = parts
        .into_iter()
        .filter(|(section, _)| report.has(*section));
    Element::new("summary")
        .containing(selected.map(|(_, element)| element))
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
            true => element.containing(here.map(|item| primitive(&report.picture, item))),
            false => element,
        }
    });
    Element::new("nodes").containing(nodes)
}

fn node(report: &Report<'_>, line: &NodeLine, running: usize) -> Element {
    let (picture, modes) = (&report.picture, &line.modes);
    let status = report.state.nodes.get(line.name.as_str());
    let is_expected =
        status.is_some_and(|node| matches!(node.presence, Presence::Online | Presence::Lost));
    Element::new("node")
        .with("name", &line.name)
        .with("id", node_id(picture, &line.name))
        .with("online", line.is_online)
        .with("standby", modes.is_standby)
        .with("standby_onfail", modes.is_standby_on_fail)
        .with("maintenance", modes.is_maintenance)
        .with("pending", line.state == NodeState::Pending)
        .with("unclean", line.is_unclean)
        .with("health", modes.health)
        .with("shutdown", modes.is_shutting_down)
        .with("expected_up", is_expected)
        .with("is_dc", picture.leader.as_ref() == Some(&line.name))
        .with("resources_running", running)
        .with("type", if line.is_remote { "remote" } else { "member" })
}

/// The element `<resources>`.
pub fn resources(report: &Report<'_>, items: &[Item<'_>]) -> Element {
    // By node, the active ones are inside their nodes already.
    let is_listed = |item: &&Item<'_>| {
        !report.selection.by_node || item.primitives().iter().any(|one| one.active.is_empty())
    };
    let listed = items.iter().filter(is_listed);
    Element::new("resources").containing(listed.filter_map(|item| resource(report, item)))
}

/// The element of one resource, if the report includes it.
pub fn resource(report: &Report<'_>, item: &Item<'_>) -> Option<Element> {
    let line = item.line;
    let management = item.management();
    let collective = |name| Element::new(name).with("id", &item.id);
    let element = match line.kind {
        Kind::Primitive => {
            let is_shown = item.active.is_empty()
                || item
                    .active
                    .iter()
                    .any(|active| report.shows_node(&active.node));
            return is_shown.then(|| primitive(&report.picture, item));
        }
        Kind::Group => collective("group")
            .with("number_resources", item.children.len())
            .with("managed", management.is_managed)
            .with("disabled", item.is_held_back()),
        Kind::Clone => collective("clone")
            .with("multi_state", line.is_promotable)
            .with("unique", line.is_unique)
            .with("managed", management.is_managed)
            .with("disabled", item.is_held_back())
            .with("failed", item.is_failed())
            .with("failure_ignored", management.is_failure_ignored)
            .maybe("target_role", line.restrictions.target_role),
        _ => collective("bundle")
            .with("type", "podman")
            .with("image", "")
            .with("unique", false)
            .with("managed", management.is_managed)
            .with("failed", false),
    };
    let element = element.containing(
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
        .filter(|role| *role != Role::Promoted);
    let nodes = item.active.iter().map(|active| {
        Element::new("node")
            .with("name", &active.node)
            .with("id", node_id(picture, &active.node))
            .with("cached", !active.is_uncertain)
    });
    Element::new("resource")
        .with("id", &item.id)
        .with("resource_agent", &line.spec)
        .with("role", first.map_or(Role::Stopped, |active| active.role))
        .maybe("target_role", target_role)
        .with("active", first.is_some())
        .with("orphaned", item.is_orphan)
        .with("blocked", management.is_blocked)
        .with("managed", management.is_managed)
        .with("failed", item.is_failed())
        .with("failure_ignored", management.is_failure_ignored)
        .with("nodes_running_on", item.active.len())
        .maybe("pending", first.and_then(|active| active.pending))
        .maybe("locked_to", line.restrictions.locked_to.as_ref())
        .containing(nodes)
}

fn node_history(report: &Report<'_>) -> Element {
    let nodes = report.histories().into_iter().map(|(name, histories)| {
        Element::new("node")
            .with("name", name)
            .containing(histories.iter().map(resource_history))
    });
    Element::new("node_history").containing(nodes)
}

fn resource_history(history: &History<'_>) -> Element {
    let last_failure = history
        .fail_count
        .map(|count| count.last)
        .filter(|last| *last > 0);
    Element::new("resource_history")
        .with("id", history.id)
        .with("orphan", history.is_orphan)
        .with("migration-threshold", history.threshold.max(0))
        .maybe("fail-count", history.fail_count.map(|count| count.count))
        .maybe(
            "last-failure",
            last_failure.map(|at| clock::ctime(at.saturating_mul(1000))),
        )
        .containing(history.operations.iter().copied().map(operation))
}

fn operation(op: &OpRecord) -> Element {
    let is_probe = op.operation == "monitor" && op.interval_ms == 0;
    Element::new("operation_history")
        .with("call", op.call_id)
        .with("task", if is_probe { "probe" } else { &op.operation })
        .with("rc", op.rc)
        .with("rc_text", pacemaker::exit_word(op.rc))
        .maybe(
            "interval",
            (op.interval_ms > 0).then(|| format!("{}ms", op.interval_ms)),
        )
        .with("last-rc-change", clock::ctime(op.changed_wall_ms))
        .with("exec-time", format!("{}ms", op.took_ms))
}

fn failure(failure: &Failure) -> Element {
    Element::new("failure")
        .with("op_key", &failure.key)
        .with("node", &failure.node)
        .with("exitstatus", failure.result)
        .with("exitreason", &failure.exit_reason)
        .with("exitcode", failure.rc.max(0))
        .with("call", failure.call_id)
        .with("status", failure.status)
        .with("last-rc-change", clock::iso(failure.at_ms))
        .with("queued", 0)
        .with("exec", failure.took_ms)
        .with("interval", failure.interval_ms)
        .with("task", &failure.operation)
}

fn ticket(ticket: &Ticket) -> Element {
    Element::new("ticket")
        .with("id", &ticket.id)
        .with("status", ticket.status())
        .with("standby", ticket.is_standby)
        .maybe("last-granted", ticket.last_granted_ms.map(clock::ctime))
}

fn ban(ban: &Ban) -> Element {
    Element::new("ban")
        .with("id", &ban.id)
        .with("resource", &ban.resource)
        .with("node", &ban.node)
        .with("weight", ban.score)
        .with("promoted-only", ban.is_promoted_only)
        .with("master_only", ban.is_promoted_only)
}
