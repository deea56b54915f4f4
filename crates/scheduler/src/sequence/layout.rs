//! Puts the phases that can run into a graph, and orders them within units, within scopes and along links.

use super::facts::Facts;
use super::graph::{Firmness, Graph, Vertex};
use super::links::{Event, Link};
use super::{Cause, Claim, Inputs, Phase, Relation, Task, Work};
use crate::diff::Migration;
use crate::resolve::{NodeId, Role, ScopeId, UnitId};

/// Where a phase of a scope begins and ends in the graph.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub begin: Vertex,
    pub end: Vertex,
}

/// The graph, and where to find the phases in it.
pub(super) struct Layout<'a> {
    pub inputs: Inputs<'a>,
    pub facts: &'a Facts<'a>,
    pub graph: Graph,
    /// By clone or bundle: a barrier after its last notification.
    pub notified: Vec<Option<Vertex>>,
    /// By scope: a barrier after all probes in it.
    pub probed: Vec<Option<Vertex>>,
    /// By scope and phase.
    spans: Vec<[Option<Span>; 4]>,
    /// By scope: the live migrations in it, from `migrate_to` to `migrate_from`.
    transfers: Vec<Vec<(Migration, Span)>>,
}

impl<'a> Layout<'a> {
    pub fn new(inputs: Inputs<'a>, facts: &'a Facts<'a>, links: &[Link]) -> Self {
        let catalog = inputs.catalog;
        let mut layout = Layout {
            inputs,
            facts,
            graph: Graph::default(),
            notified: vec![None; catalog.scopes.len()],
            probed: vec![None; catalog.scopes.len()],
            spans: vec![[None; 4]; catalog.scopes.len()],
            transfers: vec![Vec::new(); catalog.scopes.len()],
        };
        let expected = inputs.steps.chores.len() + 16 * catalog.scopes.len();
        layout.graph.reserve(expected);
        for unit in catalog.unit_ids() {
            layout.add_unit(unit);
        }
        // Children follow their parents in the catalog.
        for scope in (0..catalog.scopes.len()).rev().map(ScopeId::at) {
            layout.enclose(scope);
            layout.chain_phases(scope);
            layout.chain_members(scope);
        }
        for link in links {
            let firmness = match link.relation {
                Relation::Colocation(_) => Firmness::Advisory,
                _ if link.is_mandatory => Firmness::Firm,
                _ => Firmness::Advisory,
            };
            layout.order(firmness, link.first, link.then, link.relation);
        }
        layout
    }

    pub fn span(&self, (scope, phase): Event) -> Option<Span> {
        self.spans[scope.index()][phase as usize]
    }

    pub fn span_of(&self, unit: UnitId, phase: Phase) -> Option<Span> {
        self.span((self.inputs.catalog.unit(unit).scope, phase))
    }

    /// The first step of a unit's start: the start itself, or the beginning of its migration.
    pub fn departure(&self, unit: UnitId) -> Option<Vertex> {
        let transfer = self.transfers[self.inputs.catalog.unit(unit).scope.index()].first();
        let span = transfer.map(|it| it.1).or(self.span_of(unit, Phase::Start));
        span.map(|it| it.begin)
    }

    /// Makes the start of a scope wait for a vertex, including the migrations that stand for it.
    pub fn delay_start(
        &mut self,
        firmness: Firmness,
        from: Vertex,
        scope: ScopeId,
        relation: Relation,
    ) {
        let transfers = self.transfers[scope.index()].iter().map(|it| it.1);
        for span in transfers.chain(self.spans[scope.index()][Phase::Start as usize]) {
            self.graph.edge_as(firmness, from, span.begin, relation);
        }
    }

    /// Makes the migrations in a scope wait for a probe.
    pub fn delay_transfers(&mut self, probe: Vertex, scope: ScopeId) {
        for (_, span) in &self.transfers[scope.index()] {
            (self.graph).edge_as(Firmness::Precaution, probe, span.begin, Relation::Probe);
        }
    }

    fn add_unit(&mut self, unit: UnitId) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let (course, scope) = (steps.course(unit), catalog.unit(unit).scope);
        let migration = self.facts.migration(unit);
        for phase in Phase::ALL
            .into_iter()
            .filter(|it| self.facts.runs(unit, *it))
        {
            let cause = self
                .facts
                .cause(unit, phase, Claim::Due)
                .unwrap_or(Cause::Placement);
            let nodes = course.from.iter().filter(|it| match phase {
                Phase::Demote => it.1 == Role::Promoted,
                _ => migration.is_none_or(|migration| migration.source == it.0),
            });
            let nodes: Vec<NodeId> = match phase.rises() {
                true => course.target().into_iter().collect(),
                false => nodes.map(|it| it.0).collect(),
            };
            let vertices = nodes.into_iter().map(|node| {
                let is_kept = course.keeps_running
                    && cause == Cause::MultiplyActive
                    && course.target() == Some(node)
                    && course.is_on(node);
                let is_implied = match phase {
                    Phase::Demote | Phase::Stop => steps.node(node).fence.is_some(),
                    Phase::Start => migration.is_some(),
                    Phase::Promote => false,
                };
                let keeps_role = course.has(Phase::Demote) == course.has(Phase::Promote);
                let is_kept =
                    is_kept && (keeps_role || matches!(phase, Phase::Stop | Phase::Start));
                let work = match (is_kept, is_implied) {
                    (true, _) => Work::Barrier,
                    (_, true) => Work::Implied(unit, node, phase),
                    _ => Work::Task(unit, node, Task::Change(phase)),
                };
                let vertex = self.graph.add(work, cause);
                Span {
                    begin: vertex,
                    end: vertex,
                }
            });
            let parts: Vec<_> = vertices.collect();
            self.spans[scope.index()][phase as usize] = self.join(&parts, Relation::Lifecycle);
        }
        if let (Some(migration), Some(target), Some(stop)) =
            (migration, course.target(), self.span((scope, Phase::Stop)))
        {
            let cause = self.graph.steps[stop.begin].cause;
            let arrive = Work::Task(unit, target, Task::MigrateFrom(migration.source));
            let end = self.graph.add(arrive, cause);
            let begin = match migration.is_resumed {
                true => end,
                false => (self.graph).add(
                    Work::Task(unit, migration.source, Task::MigrateTo(target)),
                    cause,
                ),
            };
            self.graph.edge(begin, end, Relation::Lifecycle);
            self.graph.edge(end, stop.begin, Relation::Lifecycle);
            for around in catalog.lineage(scope) {
                self.transfers[around.index()].push((migration, Span { begin, end }));
            }
        }
    }

    /// A span that contains others.
    fn join(&mut self, parts: &[Span], relation: Relation) -> Option<Span> {
        match parts {
            [] => None,
            [only] if relation == Relation::Lifecycle => Some(*only),
            _ => {
                let (begin, end) = (self.graph.barrier(), self.graph.barrier());
                for part in parts {
                    self.graph.edge(begin, part.begin, relation);
                    self.graph.edge(part.end, end, relation);
                }
                Some(Span { begin, end })
            }
        }
    }

    fn enclose(&mut self, scope: ScopeId) {
        let children = &self.inputs.catalog.scope(scope).children;
        for phase in Phase::ALL.into_iter().filter(|_| !children.is_empty()) {
            let parts: Vec<_> = children
                .iter()
                .filter_map(|it| self.span((*it, phase)))
                .collect();
            self.spans[scope.index()][phase as usize] = self.join(&parts, Relation::Within(scope));
        }
    }

    /// A scope completes each phase in all its parts before it begins the next.
    fn chain_phases(&mut self, scope: ScopeId) {
        let (firmness, relation) = match self.inputs.catalog.scope(scope).unit() {
            Some(_) => (Firmness::Firm, Relation::Lifecycle),
            None => (Firmness::Advisory, Relation::Within(scope)),
        };
        let spans = self.spans[scope.index()];
        let mut spans = spans.into_iter().flatten().peekable();
        while let (Some(earlier), Some(later)) = (spans.next(), spans.peek()) {
            self.graph
                .edge_as(firmness, earlier.end, later.begin, relation);
        }
        // Whatever else gives way, a role is given up before another instance takes it.
        if let (Some(demote), Some(promote)) = (
            self.span((scope, Phase::Demote)),
            self.span((scope, Phase::Promote)),
        ) {
            self.graph.edge(demote.end, promote.begin, relation);
        }
    }

    /// The members of a group and the instances of an ordered clone rise in order, and fall in reverse.
    fn chain_members(&mut self, id: ScopeId) {
        let members = self.inputs.catalog.in_sequence(id);
        for phase in Phase::ALL.into_iter().filter(|_| !members.is_empty()) {
            let mut previous = None;
            for member in members.iter().map(|it| (*it, phase)) {
                if self.span(member).is_none() {
                    continue;
                }
                if let Some(previous) = previous.replace(member) {
                    let (first, then) = if phase.rises() {
                        (previous, member)
                    } else {
                        (member, previous)
                    };
                    self.order(Firmness::Firm, first, then, Relation::Within(id));
                }
            }
        }
    }

    /// Makes one event wait for another, if both happen.
    fn order(&mut self, firmness: Firmness, first: Event, then: Event, relation: Relation) {
        let (Some(earlier), Some(later)) = (self.span(first), self.span(then)) else {
            return;
        };
        let is_moving = |event: Event| matches!(event.1, Phase::Stop | Phase::Start);
        let transfers = |event: Event| match is_moving(event) {
            true => self.transfers[event.0.index()].clone(),
            false => Vec::new(),
        };
        let (ahead, behind) = (transfers(first), transfers(then));
        // A migration ends with a stop, which cannot precede a restart that the migration waits for.
        let firmness =
            match !ahead.is_empty() && first.1 == Phase::Stop && firmness < Firmness::Firm {
                true => Firmness::Precaution,
                false => firmness,
            };
        self.graph
            .edge_as(firmness, earlier.end, later.begin, relation);
        if behind.is_empty() {
            return;
        }
        // A migration begins once what it follows is in place. Of another migration, that is the arrival.
        let mut ready = vec![earlier.end];
        if !ahead.is_empty() {
            let units = self.inputs.catalog.scope(first.0).units.iter().copied();
            let others = units.filter(|it| self.facts.migration(*it).is_none());
            ready = others
                .filter_map(|it| Some(self.span_of(it, first.1)?.end))
                .collect();
            let is_arrival_needed = first.1 == Phase::Start || then.1 == Phase::Start;
            ready.extend(
                ahead
                    .iter()
                    .filter(|_| is_arrival_needed)
                    .map(|it| it.1.end),
            );
        }
        for (_, transfer) in behind.into_iter().filter(|it| !it.0.is_resumed) {
            for from in ready.iter().copied() {
                self.graph.edge_as(firmness, from, transfer.begin, relation);
            }
        }
    }
}
