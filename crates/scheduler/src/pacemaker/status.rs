//! The lists of nodes and resources, as text.

use std::collections::{BTreeMap, BTreeSet};

use super::outline::{Item, remarks};
use super::view::View;
use crate::observe::{Pending, Presence, UnitState, exit};
use crate::resolve::{Copies, NodeId, NodeKind, Part, Role, Scope, ScopeId, ScopeKind, UnitId};
use crate::standing::bad_health;

/// Nodes with something to remark get a line each; the others are listed by state.
pub(super) fn nodes(view: View<'_>) -> Item {
    const LABELS: [&str; 5] = [
        "Online: ",
        "OFFLINE: ",
        "RemoteOnline: ",
        "RemoteOFFLINE: ",
        "GuestOnline: ",
    ];
    let loads = view.loads();
    let mut lines = Vec::new();
    let mut lists: [Vec<NodeId>; 5] = Default::default();
    for node in view.nodes() {
        let (title, list) = match view.catalog.node(node).kind {
            NodeKind::Member | NodeKind::Ping => ("Node", 0),
            NodeKind::Remote => ("RemoteNode", 2),
            NodeKind::Guest | NodeKind::Bundle => ("GuestNode", 4),
        };
        let is_offline = !View::is_online(view.observed.node(node));
        match node_state(view, node, loads[node.index()] > 0) {
            Some(state) => lines.push(Item::line(format!(
                "{title} {}: {state}",
                view.node_name(node)
            ))),
            None => lists
                .get_mut(list + usize::from(is_offline))
                .into_iter()
                .for_each(|it| it.push(node)),
        }
    }
    let lists = LABELS.into_iter().zip(lists).filter(|it| !it.1.is_empty());
    lines.extend(lists.map(|(label, nodes)| Item::labelled(label, view.names(nodes))));
    Item::list("Node List", lines)
}

fn node_state(view: View<'_>, node: NodeId, has_resources: bool) -> Option<String> {
    let state = view.observed.node(node);
    let is_online = View::is_online(state);
    let word = match () {
        () if view.is_unclean(node) && is_online => "UNCLEAN (online)",
        () if view.is_unclean(node) => "UNCLEAN (offline)",
        () if state.presence == Presence::Pending => "pending",
        () if state.standby_on_fail.is_some() && is_online => "standby (on-fail)",
        () if state.standby && !is_online && !state.is_listed => "OFFLINE",
        () if state.standby && !is_online => "OFFLINE (standby)",
        () if state.standby && has_resources => "standby (with active resources)",
        () if state.standby => "standby",
        () if state.maintenance && is_online => "maintenance",
        () if state.maintenance && view.is_guest(node) && state.host.is_none() => return None,
        () if state.maintenance => "OFFLINE (maintenance)",
        () if is_online => "online",
        () => "OFFLINE",
    };
    match bad_health(&view.catalog.cluster, &state.attributes) {
        Some(color) => Some(format!("{word} (health is {color})")),
        None => (!matches!(word, "online" | "OFFLINE")).then(|| word.to_owned()),
    }
}

pub(super) fn resources(view: View<'_>) -> Item {
    let roots = view.roots().into_iter().filter(|it| view.is_listed(*it));
    let mut items: Vec<Item> = roots.map(|it| resource(view, it)).collect();
    if items.is_empty() {
        items.push(Item::line("No resources"));
    }
    Item::list("Full List of Resources", items)
}

fn resource(view: View<'_>, id: ScopeId) -> Item {
    let scope = view.catalog.scope(id);
    let management = [
        (view.is_in_maintenance(scope), "maintenance"),
        (
            !view.is_in_maintenance(scope) && !view.is_managed(scope),
            "unmanaged",
        ),
    ];
    let disabled = (View::is_disabled(scope), "disabled");
    let children = scope.children.iter().copied();
    let (title, items) = match scope.displayed_kind() {
        ScopeKind::Unit(unit) => {
            let node = view.observed.unit(*unit).node();
            return Item::line(line(view, *unit, view.unit_name(*unit), node));
        }
        ScopeKind::Group { .. } | ScopeKind::Replica => {
            let remarks = remarks([disabled].into_iter().chain(management));
            let members = children.map(|it| resource(view, it));
            (
                format!("Resource Group: {}{remarks}", scope.name),
                members.collect(),
            )
        }
        ScopeKind::Clone(copies) => {
            let kinds = [
                (copies.promotable, "promotable"),
                (copies.unique, "unique"),
                disabled,
            ];
            let remarks = remarks(kinds.into_iter().chain(management));
            let title = format!("Clone Set: {} [{}]{remarks}", scope.name, copies.child_id());
            (title, instances(view, scope, copies))
        }
        ScopeKind::Bundle { copies, image } => {
            let set = if copies.max > 1 { " set" } else { "" };
            let remarks = remarks([(copies.unique, "unique")]) + &remarks(management);
            let title = format!("Container bundle{set}: {} [{image}]{remarks}", scope.name);
            (title, children.filter_map(|it| replica(view, it)).collect())
        }
    };
    Item::list(&title, items)
}

/// Anonymous instances with nothing to remark are listed by role; any other gets lines of its own.
fn instances(view: View<'_>, clone: &Scope, copies: &Copies) -> Vec<Item> {
    let mut items = Vec::new();
    let mut by_role = BTreeMap::<Role, Vec<NodeId>>::new();
    for id in clone
        .children
        .iter()
        .copied()
        .filter(|it| view.is_listed(*it))
    {
        let units = &view.catalog.scope(id).units;
        let states = || units.iter().map(|it| view.observed.unit(*it));
        let is_special = copies.unique || states().any(|it| it.failed || it.pending.is_some());
        let is_managed = units.iter().all(|it| view.is_unit_managed(*it));
        let first = states().next().and_then(UnitState::node);
        let is_plain = first.is_some_and(|node| {
            View::is_online(view.observed.node(node))
                && !view.is_orphan(id)
                && is_managed
                && states().all(|it| it.node().is_some())
        });
        // An instance on a guest that is down is shown neither as active nor as stopped.
        let is_gone = first
            .is_some_and(|it| !View::is_online(view.observed.node(it)) && !view.is_unclean(it))
            && is_managed;
        match first.filter(|_| is_plain && !is_special) {
            _ if is_gone && !copies.unique => {}
            Some(node) => {
                let role = states().map(|it| it.role).max().unwrap_or_default();
                by_role.entry(role).or_default().push(node);
            }
            None if is_special || view.is_active(id) => items.push(resource(view, id)),
            None => {}
        }
    }
    let listed: usize = by_role.values().map(Vec::len).sum();
    for (role, nodes) in by_role.into_iter().rev() {
        let limit = clone.meta.get("target-role").and_then(|it| Role::parse(it));
        let remark = remarks([(
            role == Role::Unpromoted && limit == Some(role),
            "target-role",
        )]);
        items.push(Item::line(format!(
            "{}{remark}: {}",
            role.name(),
            view.names(view.sorted(nodes))
        )));
    }
    if !copies.unique && listed < copies.max as usize {
        items.extend(stopped(view, clone));
    }
    items
}

/// The nodes on which an anonymous clone could have an instance and has none.
fn stopped(view: View<'_>, clone: &Scope) -> Vec<Item> {
    let active = clone
        .units
        .iter()
        .flat_map(|it| &view.observed.unit(*it).active);
    let active: BTreeSet<NodeId> = active.map(|it| it.0).collect();
    let members = clone
        .children
        .first()
        .map_or(&[][..], |it| &view.catalog.scope(*it).units);
    let is_stopped = |it: &UnitId| view.catalog.unit(*it).spec.target_role == Some(Role::Stopped);
    let is_disabled =
        View::is_disabled(clone) || !members.is_empty() && members.iter().all(is_stopped);
    let mut lists = BTreeMap::<String, Vec<NodeId>>::new();
    for node in view.nodes().into_iter().filter(|it| !active.contains(it)) {
        let is_known = members.iter().any(|it| view.observed.is_known(*it, node));
        let is_bundle = view.catalog.node(node).kind == NodeKind::Bundle;
        if is_bundle || !view.catalog.cluster.symmetric && !is_known {
            continue;
        }
        let unusable = members
            .iter()
            .find_map(|it| view.observed.record(*it, node)?.unusable);
        let remark = match unusable {
            Some(exit::NOT_INSTALLED) => " (Not installed)".to_owned(),
            Some(rc) => format!(" ({})", super::exit_word(rc)),
            None => remarks([(is_disabled, "disabled")]),
        };
        lists
            .entry(format!("Stopped{remark}"))
            .or_default()
            .push(node);
    }
    let lists = lists.into_iter();
    lists
        .map(|(label, nodes)| Item::line(format!("{label}: {}", view.names(nodes))))
        .collect()
}

/// A replica shows the state of its primitive, and the node of its container.
fn replica(view: View<'_>, id: ScopeId) -> Option<Item> {
    let (shown, container) = view.replica(id)?;
    let catalog = view.catalog;
    let named = catalog.part_of(id, Part::Connection).unwrap_or(container);
    let mut name = catalog.unit(named).name.to_string();
    let address = catalog.part_of(id, Part::Address);
    if let Some(address) = address.and_then(|it| catalog.unit(it).spec.parameters.get("ip")) {
        name += &format!(" ({address})");
    }
    Some(Item::line(line(
        view,
        shown,
        &name,
        view.observed.unit(container).node(),
    )))
}

fn line(view: View<'_>, id: UnitId, name: &str, node: Option<NodeId>) -> String {
    let (unit, state) = (view.catalog.unit(id), view.observed.unit(id));
    let mut words = Vec::from_iter(unit.is_orphan.then_some("ORPHANED"));
    words.extend(state.failed.then_some("FAILED"));
    match state.pending.and_then(|it| progress(it.1)) {
        _ if state.failed => words.extend((state.role == Role::Promoted).then_some("Promoted")),
        Some(word) => words.push(word),
        None => words.push(state.role.name()),
    }
    let is_locked = state.lock.is_some() && state.active.is_empty();
    let node = node
        .or(state.lock.map(|it| it.0))
        .filter(|_| state.active.len() < 2);
    words.extend(node.map(|it| view.node_name(it)));
    let mut text = format!("{name}\t({}):\t {}", view.agent(id), words.join(" "));
    let unusable = view.observed.records(id).iter().find_map(|it| it.unusable);
    if let Some(rc) = unusable.filter(|_| state.active.is_empty()) {
        text += if rc == exit::NOT_INSTALLED {
            " (Not installed) "
        } else {
            ""
        };
    }
    let is_lost =
        |node: NodeId| view.is_unclean(node) && !View::is_online(view.observed.node(node));
    let limit = unit.spec.target_role;
    text += &remarks([
        (node.is_some_and(is_lost), "UNCLEAN"),
        (is_locked, "LOCKED"),
        (
            state.pending.is_some_and(|it| it.1 == Pending::Monitor),
            "Monitoring",
        ),
        (limit == Some(Role::Stopped), "disabled"),
        (
            limit == Some(Role::Unpromoted) && view.catalog.is_promotable(id),
            "target-role:Unpromoted",
        ),
        (state.blocked, "blocked"),
        (!state.blocked && state.maintenance, "maintenance"),
        (
            !state.blocked && !state.maintenance && !unit.spec.managed,
            "unmanaged",
        ),
        (state.failure_ignored, "failure ignored"),
    ]);
    if state.active.len() > 1 {
        text += &format!(" {}", view.names(state.active.iter().map(|it| it.0)));
    }
    text
}

/// The word that stands in place of the role while an operation is in progress.
pub(super) fn progress(pending: Pending) -> Option<&'static str> {
    Some(match pending {
        Pending::Start => "Starting",
        Pending::Stop => "Stopping",
        Pending::Promote => "Promoting",
        Pending::Demote => "Demoting",
        Pending::Migrate => "Migrating",
        Pending::Monitor => return None,
    })
}

/// The lines above the status: maintenance mode, and how many instances are disabled or blocked.
pub(super) fn banners(view: View<'_>) -> String {
    let mut text = String::new();
    if view.catalog.cluster.maintenance {
        text += "\n              *** Resource management is DISABLED ***\n";
        text += "  The cluster will not attempt to start, stop or recover services\n\n";
    }
    let units = view.catalog.units.iter().zip(&view.observed.units);
    let units = units.filter(|(unit, state)| !unit.is_orphan || !state.active.is_empty());
    let disabled = units
        .clone()
        .filter(|it| it.0.spec.target_role == Some(Role::Stopped))
        .count();
    let blocked = units.clone().filter(|it| it.1.blocked).count();
    if disabled + blocked > 0 {
        let all = units.count();
        text += &format!(
            "{disabled} of {all} resource instances DISABLED and {blocked} BLOCKED from further action due to failure\n\n"
        );
    }
    text
}
