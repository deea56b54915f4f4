//! A graph of steps under construction: finds and breaks cycles, sorts it, and drops needless barriers.

use std::ops::Range;

use super::{Cause, Relation, Step, StepId, Work};

/// A position in [`Graph::steps`].
pub(super) type Vertex = usize;

/// What may be given up to break a cycle, cheapest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Firmness {
    /// The edge avoids needless work.
    Precaution,
    /// The edge keeps resources apart or in sequence, but neither depends on the other.
    Advisory,
    /// The edge is never given up.
    Firm,
}

#[derive(Debug, Clone, Copy)]
struct Edge {
    from: Vertex,
    to: Vertex,
    relation: Relation,
    firmness: Firmness,
}

/// A list for each vertex, all in one vector.
#[derive(Debug)]
struct Adjacency {
    /// By vertex: where its list begins. One more entry ends the last list.
    starts: Vec<usize>,
    edges: Vec<usize>,
}

impl std::ops::Index<Vertex> for Adjacency {
    type Output = [usize];

    fn index(&self, vertex: Vertex) -> &[usize] {
        &self.edges[self.starts[vertex]..self.starts[vertex + 1]]
    }
}

#[derive(Debug, Default)]
pub(super) struct Graph {
    /// Their `after` lists stay empty until [`Graph::into_steps`].
    pub steps: Vec<Step>,
    edges: Vec<Edge>,
    /// The incoming edges and the order, if [`Graph::break_cycles`] found nothing to break.
    acyclic: Option<(Adjacency, Vec<Vertex>)>,
}

impl Graph {
    pub fn add(&mut self, work: Work, cause: Cause) -> Vertex {
        self.steps.push(Step {
            work,
            cause,
            after: Vec::new(),
            router: None,
            notice: None,
        });
        self.steps.len() - 1
    }

    /// Makes room for about this many steps and their edges.
    pub fn reserve(&mut self, steps: usize) {
        self.steps.reserve(steps);
        self.edges.reserve(4 * steps);
    }

    pub fn barrier(&mut self) -> Vertex {
        self.add(Work::Barrier, Cause::Configured)
    }

    /// Makes `to` wait for `from`.
    pub fn edge(&mut self, from: Vertex, to: Vertex, relation: Relation) {
        self.edge_as(Firmness::Firm, from, to, relation);
    }

    pub fn edge_as(&mut self, firmness: Firmness, from: Vertex, to: Vertex, relation: Relation) {
        if from != to {
            self.edges.push(Edge {
                from,
                to,
                relation,
                firmness,
            });
        }
    }

    /// The work that waits for a vertex, directly or through others.
    pub fn work_after(&self, first: Vertex) -> impl Iterator<Item = &Work> {
        let outgoing = self.adjacency(|it| it.from);
        let mut waits = vec![false; self.steps.len()];
        let mut open = vec![first];
        while let Some(vertex) = open.pop() {
            let next = outgoing[vertex].iter().map(|it| self.edges[*it].to);
            open.extend(next.filter(|it| !std::mem::replace(&mut waits[*it], true)));
        }
        self.steps
            .iter()
            .zip(waits)
            .filter(|it| it.1)
            .map(|it| &it.0.work)
    }

    /// Drops the edges on cycles that are not firm, the least firm first. Returns the work that is still on a cycle. Nothing
    /// may be added afterwards.
    pub fn break_cycles(&mut self) -> Vec<Work> {
        let (incoming, sorted) = self.order();
        if self.leads_forward(&sorted) {
            self.acyclic = Some((incoming, sorted));
            return Vec::new();
        }
        let mut is_cyclic = vec![false; self.steps.len()];
        for limit in [Firmness::Precaution, Firmness::Advisory, Firmness::Firm] {
            let component = self.components();
            let is_on_cycle = |edge: &Edge| component[edge.from] == component[edge.to];
            if !self.edges.iter().any(is_on_cycle) {
                break;
            }
            if limit == Firmness::Firm {
                (self.edges.iter().filter(|it| is_on_cycle(it)))
                    .for_each(|it| is_cyclic[it.to] = true);
            } else {
                self.thin_out(&component, limit);
            }
        }
        let cyclic = self.steps.iter().zip(is_cyclic).filter(|it| it.1);
        cyclic.map(|it| it.0.work.clone()).collect()
    }

    /// The incoming edges of each vertex, and the sorted vertices.
    fn order(&self) -> (Adjacency, Vec<Vertex>) {
        let incoming = self.adjacency(|it| it.to);
        let sorted = self.sorted(&incoming);
        (incoming, sorted)
    }

    /// Whether all edges lead forward in an order.
    fn leads_forward(&self, sorted: &[Vertex]) -> bool {
        let mut position = vec![0; self.steps.len()];
        for (at, vertex) in sorted.iter().copied().enumerate() {
            position[vertex] = at;
        }
        (self.edges.iter()).all(|it| position[it.from] < position[it.to])
    }

    /// Drops edges of some firmness, the latest first, as long as they are on a cycle.
    fn thin_out(&mut self, component: &[Vertex], limit: Firmness) {
        /// After this many steps of searching, the remaining candidates are dropped without a search.
        const SEARCH_STEPS_MAX: usize = 1_000_000;
        let outgoing = self.adjacency(|it| it.from);
        let mut is_dropped = vec![false; self.edges.len()];
        let mut seen_for = vec![usize::MAX; self.steps.len()];
        let mut budget = SEARCH_STEPS_MAX;
        for (position, edge) in self.edges.iter().enumerate().rev() {
            if edge.firmness > limit || component[edge.from] != component[edge.to] {
                continue;
            }
            let mut open = vec![edge.to];
            while let Some(vertex) = open.pop() {
                if vertex == edge.from || budget == 0 {
                    is_dropped[position] = true;
                    break;
                }
                if component[vertex] == component[edge.to]
                    && std::mem::replace(&mut seen_for[vertex], position) != position
                {
                    budget = budget.saturating_sub(outgoing[vertex].len());
                    let onward = outgoing[vertex].iter().filter(|it| !is_dropped[**it]);
                    open.extend(onward.map(|it| self.edges[*it].to));
                }
            }
        }
        let mut is_dropped = is_dropped.into_iter();
        self.edges.retain(|_| is_dropped.next() == Some(false));
    }

    /// By vertex: the positions of the edges that `end` assigns to it.
    fn adjacency(&self, end: impl Fn(&Edge) -> Vertex) -> Adjacency {
        let mut starts = vec![0; self.steps.len() + 1];
        self.edges.iter().for_each(|edge| starts[end(edge)] += 1);
        for vertex in 1..starts.len() {
            starts[vertex] += starts[vertex - 1];
        }
        let mut edges = vec![0; self.edges.len()];
        for (position, edge) in self.edges.iter().enumerate().rev() {
            starts[end(edge)] -= 1;
            edges[starts[end(edge)]] = position;
        }
        Adjacency { starts, edges }
    }

    /// The vertices, each after those that it waits for unless they form a cycle.
    fn sorted(&self, incoming: &Adjacency) -> Vec<Vertex> {
        let mut sorted = Vec::with_capacity(self.steps.len());
        let mut is_seen = vec![false; self.steps.len()];
        let mut path = Vec::new();
        for root in 0..self.steps.len() {
            if std::mem::replace(&mut is_seen[root], true) {
                continue;
            }
            match &incoming[root] {
                [] => sorted.push(root),
                edges => path.push((root, edges.iter())),
            }
            while let Some((vertex, rest)) = path.last_mut() {
                match rest.next().map(|it| self.edges[*it].from) {
                    Some(next) if is_seen[next] => {}
                    Some(next) => {
                        is_seen[next] = true;
                        path.push((next, incoming[next].iter()));
                    }
                    None => {
                        sorted.push(*vertex);
                        path.pop();
                    }
                }
            }
        }
        sorted
    }

    /// By vertex: a representative of its strongly connected component (Kosaraju's algorithm).
    fn components(&self) -> Vec<Vertex> {
        let outgoing = self.adjacency(|it| it.from);
        let mut component = vec![Vertex::MAX; self.steps.len()];
        let mut open = Vec::new();
        for root in self.order().1.into_iter().rev() {
            open.push(root);
            while let Some(vertex) = open.pop() {
                if component[vertex] == Vertex::MAX {
                    component[vertex] = root;
                    open.extend(outgoing[vertex].iter().map(|it| self.edges[*it].to));
                }
            }
        }
        component
    }

    /// The steps in an order in which they can run. What is on a cycle or waits for one is left out. A barrier stays only if it
    /// has several steps on both sides.
    pub fn into_steps(mut self) -> Vec<Step> {
        let (incoming, sorted) = self.acyclic.take().unwrap_or_else(|| self.order());
        let mut users = vec![0_usize; self.steps.len()];
        for vertex in sorted.iter().rev().copied() {
            if self.steps[vertex].work != Work::Barrier || users[vertex] > 0 {
                incoming[vertex]
                    .iter()
                    .for_each(|it| users[self.edges[*it].from] += 1);
            }
        }
        // By vertex: the part of `listed` with the steps that stand for it.
        let mut stand_ins: Vec<Option<Range<usize>>> = vec![None; self.steps.len()];
        let mut listed: Vec<(StepId, Relation)> = Vec::with_capacity(4 * self.steps.len());
        // By vertex: its position in the result.
        let mut positions = vec![usize::MAX; self.steps.len()];
        let mut count = 0;
        let mut after = Vec::new();
        for vertex in sorted {
            let edges = incoming[vertex].iter().map(|it| self.edges[*it]);
            if edges.clone().any(|it| stand_ins[it.from].is_none()) {
                continue;
            }
            let step = &mut self.steps[vertex];
            let is_barrier = step.work == Work::Barrier;
            after.clear();
            for edge in edges.filter(|_| !is_barrier || users[vertex] > 0) {
                let earlier = listed[stand_ins[edge.from].clone().unwrap_or_default()].iter();
                after.extend(earlier.map(|(id, relation)| match relation {
                    Relation::Within(_) | Relation::Lifecycle => {
                        (*id, telling(*relation, edge.relation))
                    }
                    _ => (*id, *relation),
                }));
            }
            after.sort_by_key(|it| it.0);
            after.dedup_by_key(|it| it.0);
            let from = listed.len();
            if is_barrier && (after.len() <= 1 || users[vertex] <= 1) {
                listed.extend_from_slice(&after);
            } else {
                listed.push((StepId(count as u32), Relation::Lifecycle));
                step.after.clone_from(&after);
                positions[vertex] = count;
                count += 1;
            }
            stand_ins[vertex] = Some(from..listed.len());
        }
        // Sorting in place halves the memory of a plan.
        for vertex in 0..positions.len() {
            while let Some(to) = Some(positions[vertex]).filter(|to| *to < count && *to != vertex) {
                self.steps.swap(vertex, to);
                positions.swap(vertex, to);
            }
        }
        self.steps.truncate(count);
        self.steps
    }
}

/// Of two relations on a path, the one that explains more.
fn telling(earlier: Relation, later: Relation) -> Relation {
    if later == Relation::Lifecycle {
        earlier
    } else {
        later
    }
}
