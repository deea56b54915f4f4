//! Orders probes before the steps that their results may make wrong or needless.

use super::graph::{Firmness, Vertex};
use super::layout::Layout;
use super::links::Link;
use super::{Inputs, Phase, Relation};
use crate::diff::Chore;
use crate::resolve::{Catalog, NodeId, Part, ScopeId, UnitId};

/// The probes in the graph.
pub(super) struct Probes {
    /// Each list is sorted by node.
    by_unit: Vec<Vec<(NodeId, Vertex)>>,
}

impl Probes {
    pub fn new(catalog: &Catalog) -> Self {
        let by_unit = vec![Vec::new(); catalog.units.len()];
        Probes { by_unit }
    }

    pub fn find(&self, unit: UnitId, node: NodeId) -> Option<Vertex> {
        let all = &self.by_unit[unit.index()];
        Some(all[all.binary_search_by_key(&node, |it| it.0).ok()?].1)
    }

    pub fn add(&mut self, layout: &mut Layout<'_>, chore: &Chore, probe: Vertex) {
        let catalog = layout.inputs.catalog;
        let entry = catalog.unit(chore.unit);
        self.by_unit[chore.unit.index()].push((chore.node, probe));
        let container = entry
            .container
            .filter(|_| entry.part == Some(Part::Connection));
        if let Some(start) = container.and_then(|it| layout.span_of(it, Phase::Start)) {
            layout.graph.edge(start.end, probe, Relation::Host);
        }
        // The probes inside a replica follow the start of its container, so the bundle cannot wait for them.
        let is_inside = matches!(entry.part, Some(Part::Connection | Part::Primitive));
        let mut inner = probe;
        for scope in catalog
            .lineage(entry.scope)
            .take(if is_inside { 1 } else { usize::MAX })
        {
            let known = layout.probed[scope.index()];
            let done = known.unwrap_or_else(|| layout.graph.barrier());
            layout.graph.edge(inner, done, Relation::Probe);
            if known.is_some() {
                break;
            }
            (layout.probed[scope.index()], inner) = (Some(done), done);
        }
    }

    /// Nothing starts before it is known to be stopped everywhere. A clone waits for the probes of all its instances.
    pub fn precede_starts(&self, layout: &mut Layout<'_>) {
        let Inputs { catalog, steps, .. } = layout.inputs;
        for (index, scope) in catalog.scopes.iter().enumerate() {
            if let Some(done) =
                layout.probed[index].filter(|_| scope.unit().is_some() || scope.copies().is_some())
            {
                layout.delay_start(Firmness::Firm, done, ScopeId::at(index), Relation::Probe);
            }
        }
        // Nothing runs in a guest that was found stopped, or has been stopped.
        for (unit, course) in catalog.units.iter().zip(&steps.courses) {
            for container in course
                .unknown_on
                .iter()
                .filter_map(|it| catalog.node(*it).container)
            {
                let probed = layout.probed[catalog.unit(container).scope.index()];
                let stop = layout.span_of(container, Phase::Stop);
                let stopped = stop
                    .filter(|_| layout.facts.migration(container).is_none())
                    .map(|it| it.end);
                for from in probed.into_iter().chain(stopped) {
                    layout.delay_start(Firmness::Advisory, from, unit.scope, Relation::Probe);
                }
            }
        }
        // Under its new name, a resource would be found active until it has stopped under the old one.
        for rename in steps.renames.iter().filter(|it| it.is_identical) {
            let Some(stop) = layout.span_of(rename.old, Phase::Stop) else {
                continue;
            };
            for probe in steps
                .course(rename.old)
                .from
                .iter()
                .filter_map(|it| self.find(rename.new, it.0))
            {
                (layout.graph).edge_as(Firmness::Advisory, stop.end, probe, Relation::Rename);
            }
        }
    }
}

fn wait(layout: &mut Layout<'_>, from: Vertex, to: Vertex) {
    (layout.graph).edge_as(Firmness::Precaution, from, to, Relation::Probe);
}

/// A stop waits for the probes that may change the plan: those of what would have to stop first, and those of what the unit
/// needs to start again.
pub(super) fn precede_stops(layout: &mut Layout<'_>, links: &[Link]) {
    let Inputs { catalog, steps, .. } = layout.inputs;
    if layout.probed.iter().all(Option::is_none) {
        return;
    }
    let mut needs = Needs(vec![None; catalog.scopes.len()]);
    for link in links.iter().copied().chain(within_groups(catalog)) {
        match (link.first.1, link.then.1) {
            (Phase::Stop, _) => dependent_first(layout, &mut needs, link),
            (Phase::Start | Phase::Promote, Phase::Start) if link.is_mandatory => {
                needs.inherit(layout, link);
            }
            _ => {}
        }
    }
    for root in catalog.roots.iter().map(|it| catalog.scope(*it)) {
        if root.direct_copies().is_some_and(|it| it.ordered) {
            in_reverse(layout, &root.children);
        }
    }
    for (unit, course) in catalog.units.iter().zip(&steps.courses) {
        let Some(stop) = layout.span((unit.scope, Phase::Stop)) else {
            continue;
        };
        for from in catalog
            .lineage(unit.scope)
            .filter_map(|it| needs.0[it.index()])
        {
            wait(layout, from, stop.begin);
        }
        // A connection stops after everything behind it, wherever else that may be found.
        for (node, _) in course
            .from
            .iter()
            .filter(|it| steps.node(it.0).fence.is_none())
        {
            let stop = catalog
                .node(*node)
                .connection
                .and_then(|it| layout.span_of(it, Phase::Stop));
            if let (Some(probed), Some(stop)) = (layout.probed[unit.scope.index()], stop) {
                wait(layout, probed, stop.begin);
            }
        }
    }
}

/// The instances of an ordered clone stop in reverse order, including those that are yet to be found.
fn in_reverse(layout: &mut Layout<'_>, instances: &[ScopeId]) {
    let mut later = None;
    for instance in instances.iter().rev() {
        if let (Some(later), Some(stop)) = (later, layout.span((*instance, Phase::Stop))) {
            wait(layout, later, stop.begin);
        }
        if let Some(probed) = layout.probed[instance.index()] {
            let all = layout.graph.barrier();
            for from in later.replace(all).into_iter().chain([probed]) {
                wait(layout, from, all);
            }
        }
    }
}

/// The links between neighbours in ordered groups.
fn within_groups(catalog: &Catalog) -> impl Iterator<Item = Link> {
    let scopes = catalog.scopes.iter().enumerate();
    let groups = scopes.filter(|it| it.1.builds_up());
    groups.flat_map(|(index, group)| {
        let link = move |first, then, phase| Link {
            first: (first, phase),
            then: (then, phase),
            relation: Relation::Within(ScopeId::at(index)),
            is_mandatory: true,
        };
        let pairs = group.children.windows(2);
        pairs.flat_map(move |it| {
            [
                link(it[1], it[0], Phase::Stop),
                link(it[0], it[1], Phase::Start),
            ]
        })
    })
}

/// What follows a stop also follows the probes that may make that stop necessary.
fn dependent_first(layout: &mut Layout<'_>, needs: &mut Needs, link: Link) {
    let catalog = layout.inputs.catalog;
    let (Some(probed), Some(then)) = (layout.probed[link.first.0.index()], layout.span(link.then))
    else {
        return;
    };
    let unit = catalog.scope(link.first.0).unit();
    if link.then.1 == Phase::Stop {
        layout.delay_transfers(probed, link.then.0);
    }
    // Stopping a container also ends any connection into it.
    if link.relation == Relation::Host && unit.is_some_and(|it| catalog.unit(it).connects.is_some())
    {
        return;
    }
    wait(layout, probed, then.begin);
    if link.then.1 == Phase::Stop {
        let needed = needs.of(layout, link.then.0);
        wait(layout, probed, needed);
    }
}

/// By scope: a barrier after the probes on which its start depends, directly or not.
struct Needs(Vec<Option<Vertex>>);

impl Needs {
    fn of(&mut self, layout: &mut Layout<'_>, scope: ScopeId) -> Vertex {
        *self.0[scope.index()].get_or_insert_with(|| layout.graph.barrier())
    }

    fn inherit(&mut self, layout: &mut Layout<'_>, link: Link) {
        let scope = |event: (ScopeId, Phase)| layout.inputs.catalog.scope(event.0);
        // One instance that is found changes nothing for a clone that is running, unless it is paired with another.
        let is_paired = scope(link.then).copies().is_some_and(|it| it.interleave);
        let is_decisive = match scope(link.first).copies() {
            Some(_) => is_paired || layout.span(link.first).is_some(),
            None => scope(link.first).unit().is_some(),
        };
        let probed = layout.probed[link.first.0.index()].filter(|_| is_decisive);
        let (first, then) = (self.of(layout, link.first.0), self.of(layout, link.then.0));
        for from in probed.into_iter().chain([first]) {
            wait(layout, from, then);
        }
    }
}
