//! The lists of nodes and resources, as XML.

use quorate_model::xml::Element;

use super::status::progress;
use super::view::View;
use crate::observe::{Pending, Presence};
use crate::resolve::{NodeKind, Part, Scope, ScopeId, ScopeKind, UnitId};
use crate::standing::bad_health;

fn with_flags<const N: usize>(element: Element, flags: [(&str, bool); N]) -> Element {
    flags.into_iter().fold(element, |all, (name, value)| {
        all.with(name, value.to_string())
    })
}

pub(super) fn nodes(view: View<'_>) -> Element {
    let loads = view.loads();
    let nodes = view.nodes().into_iter().map(|id| {
        let (node, state) = (view.catalog.node(id), view.observed.node(id));
        let element = Element::new("node")
            .with("name", node.name.as_str())
            .with("id", node.id.as_str());
        let health = bad_health(&view.catalog.cluster, &state.attributes).unwrap_or("green");
        let is_pending = state.presence == Presence::Pending;
        let mut element = with_flags(
            element,
            [
                ("online", View::is_online(state)),
                ("standby", state.standby || is_pending),
                ("standby_onfail", state.standby_on_fail.is_some()),
                (
                    "maintenance",
                    state.maintenance && (!view.is_guest(id) || state.host.is_some()),
                ),
                ("pending", is_pending),
                ("unclean", view.is_unclean(id)),
            ],
        )
        .with("health", health.to_ascii_lowercase());
        if View::is_online(state) && !node.kind.is_remote() {
            let features = state.attributes.get("#feature-set");
            element.set("feature_set", features.map_or("<3.15.1", |it| it.as_str()));
        }
        let flags = [
            ("shutdown", state.shutdown.is_some()),
            ("expected_up", state.expected_up),
            ("is_dc", view.observed.leader == Some(id)),
        ];
        let kind = match node.kind {
            NodeKind::Member => "member",
            NodeKind::Ping => "ping",
            _ => "remote",
        };
        let mut element = with_flags(element, flags)
            .with("resources_running", loads[id.index()].to_string())
            .with("type", kind);
        (node.container)
            .inspect(|it| element.set("id_as_resource", view.catalog.unit(*it).name.as_str()));
        element
    });
    Element::new("nodes").containing(nodes)
}

pub(super) fn resources(view: View<'_>) -> Element {
    Element::new("resources").containing(listed(view, &view.roots()))
}

fn listed(view: View<'_>, scopes: &[ScopeId]) -> Vec<Element> {
    let listed = scopes.iter().filter(|it| view.is_listed(**it));
    listed
        .map(|it| resource(view, view.catalog.scope(*it)))
        .collect()
}

fn resource(view: View<'_>, scope: &Scope) -> Element {
    let named = |name: &str| Element::new(name).with("id", scope.name.as_str());
    let states = || scope.units.iter().map(|it| view.observed.unit(*it));
    let managed = ("managed", view.is_managed(scope));
    let disabled = ("disabled", View::is_disabled(scope));
    // Only the failure of all instances is one of the whole.
    let failed = (
        "failed",
        !scope.units.is_empty() && states().all(|it| it.failed),
    );
    let element = match scope.displayed_kind() {
        ScopeKind::Unit(unit) => return primitive(view, *unit),
        ScopeKind::Replica => return replica(view, scope),
        ScopeKind::Group { .. } => {
            let element = named("group").with("number_resources", scope.children.len().to_string());
            with_flags(element, [managed, disabled])
        }
        ScopeKind::Clone(copies) => {
            let ignored = ("failure_ignored", states().any(|it| it.failure_ignored));
            let flags = [
                ("multi_state", copies.promotable),
                ("unique", copies.unique),
                managed,
                disabled,
                failed,
                ignored,
            ];
            let mut element = with_flags(named("clone"), flags);
            (scope.meta.get("target-role")).inspect(|it| element.set("target_role", it.as_str()));
            element
        }
        ScopeKind::Bundle { copies, image } => {
            let container = scope.children.first().and_then(|it| view.replica(*it));
            let technology = container.map_or("", |it| &view.catalog.unit(it.1).spec.agent.name);
            let element = named("bundle")
                .with("type", technology)
                .with("image", image.as_str());
            with_flags(element, [("unique", copies.unique), managed, failed])
        }
    };
    element.containing(listed(view, &scope.children))
}

fn replica(view: View<'_>, scope: &Scope) -> Element {
    let mut units = scope.units.clone();
    let number = units.first().and_then(|it| view.catalog.unit(*it).instance);
    units.sort_by_key(|it| match view.catalog.unit(*it).part {
        Some(Part::Address) => 0,
        Some(Part::Primitive) => 1,
        _ => 2,
    });
    let element = Element::new("replica").with("id", number.unwrap_or(0).to_string());
    element.containing(units.into_iter().map(|it| primitive(view, it)))
}

fn primitive(view: View<'_>, id: UnitId) -> Element {
    let (unit, state) = (view.catalog.unit(id), view.observed.unit(id));
    let role = state
        .pending
        .and_then(|it| progress(it.1))
        .unwrap_or(state.role.name());
    let mut element = Element::new("resource")
        .with("id", view.unit_name(id))
        .with("resource_agent", view.agent(id))
        .with("role", role);
    (unit.spec.meta.get("target-role")).inspect(|it| element.set("target_role", it.as_str()));
    let flags = [
        ("active", !state.active.is_empty()),
        ("orphaned", unit.is_orphan),
        ("blocked", state.blocked),
        ("managed", view.is_unit_managed(id)),
        ("failed", state.failed),
        ("failure_ignored", state.failure_ignored),
    ];
    let mut element =
        with_flags(element, flags).with("nodes_running_on", state.active.len().to_string());
    if state.pending.is_some_and(|it| it.1 == Pending::Monitor) {
        element.set("pending", "Monitoring");
    }
    let lock = state.lock.filter(|_| state.active.is_empty());
    lock.inspect(|it| element.set("locked_to", view.node_name(it.0)));
    element.containing(state.active.iter().map(|(id, _)| {
        let node = view.catalog.node(*id);
        let element = Element::new("node")
            .with("name", node.name.as_str())
            .with("id", node.id.as_str());
        with_flags(
            element,
            [("cached", View::is_online(view.observed.node(*id)))],
        )
    }))
}
