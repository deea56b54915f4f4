//! Third stage: which node and role each unit should have.
//!
//! Every choice is made from a score sheet. The sheets begin with the terms that an item has on its own. An agenda, which depends
//! only on the colocations and priorities, then says when an item chooses and when its dependents learn the result. A choice is
//! never revised: where the result breaks a mandatory constraint, nodes are closed and all items choose again.

mod capacity;
mod colocation;
mod desired;
mod enforce;
mod hosting;
mod influence;
mod instances;
mod links;
mod own;
mod pairing;
mod promotion_scores;
mod roles;
mod room;
mod scores;
mod tally;

use std::collections::{BTreeMap, BTreeSet};

pub use desired::{Cause, Desired, Sheet, Sheets, Target, Term, Tie};
pub use scores::Scores;

use crate::observe::Observed;
use crate::resolve::{Catalog, NodeId, Role, ScopeId, UnitId};
use crate::score::Score;
use enforce::Closed;
use influence::Reach;
use links::{Link, Links, Task};

use room::Room;
use tally::Tally;

/// Chooses a node and a role for every unit.
#[must_use]
pub fn place(catalog: &Catalog, observed: &Observed) -> Desired {
    run(catalog, observed, false)
}

/// The same choices as [`place`], with their score sheets.
#[must_use]
pub fn place_with_sheets(catalog: &Catalog, observed: &Observed) -> Desired {
    run(catalog, observed, true)
}

fn run(catalog: &Catalog, observed: &Observed, explains: bool) -> Desired {
    let links = Links::new(catalog, observed);
    let mut unpaired = pairing::Unpaired::new();
    let mut futile = BTreeSet::new();
    let mut closed = Closed::default();
    let mut is_sensitive = vec![false; catalog.units.len()];
    // Each round closes at least one more node to an item or gives up on an order, and nearly always the first is the last.
    loop {
        let mut own = own::Own::new(catalog, observed, &unpaired);
        for (item, cause, scores) in closed.terms(&links, false) {
            own.tallies[item.index()].add(cause, scores.clone());
        }
        let mut placer = Placer {
            catalog,
            observed,
            links: &links,
            closed: &closed,
            explains,
            turn: 0,
            promoted_locations: own.promoted_locations,
            room: Room::new(catalog, observed),
            tallies: own.tallies,
            is_decided: vec![false; catalog.scopes.len()],
            is_sensitive: &mut is_sensitive,
            turns: Vec::new(),
            chosen: vec![Choice::default(); catalog.units.len()],
            sheets: vec![Sheets::default(); if explains { catalog.units.len() } else { 0 }],
        };
        let agenda = links.agenda(catalog, &placer.order_of_roots());
        for task in agenda.iter().copied() {
            match task {
                Task::Follow(link) => placer.inform(&links.all[link]),
                Task::Consider(item) => placer.consult(item, |link| link.is_mandatory()),
                Task::Decide(item) => placer.place_item(item),
            }
        }
        let units: Vec<_> = catalog.unit_ids().map(|it| placer.target(it)).collect();
        let broken = placer.broken(&agenda);
        if broken.is_empty()
            && !pairing::close_unpaired(catalog, &units, &mut unpaired, &mut futile)
        {
            return Desired {
                units,
                discovery: own.discovery,
                sheets: placer.sheets,
                turns: placer.turns,
                is_sensitive,
            };
        }
        // Its load differs from round to round.
        let dependents = broken.iter().map(|it| links.all[it.0].dependent);
        for item in dependents.chain(unpaired.keys().map(|it| catalog.orders[*it].then)) {
            for unit in &catalog.scope(item).units {
                is_sensitive[unit.index()] = true;
            }
        }
        closed.extend(broken);
    }
}

/// Where a unit went, as its dependents see it.
#[derive(Debug, Clone, Copy, Default)]
struct Choice {
    node: Option<NodeId>,
    role: Role,
    /// Its score on that node.
    score: Score,
    /// How many units chose before it.
    turn: usize,
    cause: Option<Cause>,
}

/// One run of placement.
struct Placer<'a> {
    catalog: &'a Catalog,
    observed: &'a Observed,
    links: &'a Links,
    closed: &'a Closed,

    explains: bool,
    /// How many units have chosen.
    turn: usize,
    /// The entries of `Catalog::locations` for the promoted role, by clone.
    promoted_locations: BTreeMap<ScopeId, Vec<usize>>,
    room: Room,
    /// By item: its own terms, and those for the primaries that it has followed.
    tallies: Vec<Tally>,
    /// By item.
    is_decided: Vec<bool>,
    /// As in [`Desired`].
    is_sensitive: &'a mut [bool],
    turns: Vec<(ScopeId, Option<NodeId>)>,
    /// By unit.
    chosen: Vec<Choice>,
    /// By unit, if they were requested.
    sheets: Vec<Sheets>,
}

impl Placer<'_> {
    fn place_item(&mut self, item: ScopeId) {
        let outside = self.observed.taken_before.get(item.index());
        for node in outside.into_iter().flatten() {
            self.room.take(*node, &[]);
        }
        self.room.taken.clear();
        let scope = self.catalog.scope(item);
        if let Some(unit) = scope.unit() {
            self.place_unit(unit);
        } else if let Some(copies) = scope.copies() {
            let instances = self.place_instances(item, copies);
            if copies.promotable {
                self.promote(item, copies, &instances);
            }
        }
        self.is_decided[item.index()] = true;
        let nodes = std::iter::once(None).chain(self.room.taken.iter().copied().map(Some));
        self.turns.extend(nodes.map(|node| (item, node)));
    }

    /// Tells the dependent of a link where its primary went.
    fn inform(&mut self, link: &Link) {
        let mut tally = std::mem::take(&mut self.tallies[link.dependent.index()]);
        self.follow(&mut tally, link);
        self.tallies[link.dependent.index()] = tally;
    }

    /// Adds the preferences of some of a unit's dependents to its sheet.
    fn consult(&mut self, item: ScopeId, counts: impl Fn(&Link) -> bool) {
        let mut links = self
            .links
            .dependents(item)
            .filter(|it| counts(it))
            .peekable();
        // They cannot close the last node, so they matter only if there is a choice.
        if links.peek().is_some() && !self.room.is_forced(&self.tallies[item.index()].total) {
            let mut tally = std::mem::take(&mut self.tallies[item.index()]);
            self.consider(&mut tally, item, links, Reach::Exclude);
            self.tallies[item.index()] = tally;
        }
    }

    fn place_unit(&mut self, unit: UnitId) {
        let item = self.catalog.unit(unit).scope;
        self.consult(item, |link| !link.is_mandatory());
        self.decide(unit, self.tallies[item.index()].clone(), false);
    }

    /// Gives a unit the best node of its sheet. An instance on a node that has its share already wins no tie for that node.
    fn decide(&mut self, unit: UnitId, mut tally: Tally, is_surplus: bool) -> Option<NodeId> {
        let state = self.observed.unit(unit);
        let current = state.node();
        if !state.managed {
            // Nothing is placed beside what has failed and will not be recovered.
            let node = current.filter(|_| !state.failed);
            let mut tally = Tally::default();
            tally.add(Cause::Unmanaged, Scores::only(current));
            self.record(unit, node, 0, tally, None);
            // It still occupies its node. A broken connection occupies nothing.
            let is_connection = self.catalog.unit(unit).connects.is_some();
            if let Some(current) = current.filter(|_| state.failed && !is_connection) {
                self.room.take(current, self.need(unit));
            }
            return current;
        }
        if let Some(cause) = veto(self.catalog, unit) {
            tally.forbid(cause);
        }
        let largest = self.fit(&mut tally, unit).map(|node| (node, Tie::Capacity));
        // Moving it would disturb others.
        let is_needed = self.links.is_needed(self.catalog.unit(unit).scope);
        let held = current.filter(|_| !is_surplus);
        let stays = held.filter(|_| largest.is_some() || is_needed);
        let favorites = [stays.map(|node| (node, Tie::Current)), largest];
        let best = self.room.best(&tally.total, held, favorites);
        let node = best.as_ref().map(|it| it.node);
        self.is_sensitive[unit.index()] |= best.as_ref().is_some_and(|it| it.is_by_load);
        let cause = match (current, node) {
            (_, None) => Some(self.closing_cause(unit, &tally, current)),
            (Some(from), Some(to)) if from != to => Some(match self.room.is_usable(from) {
                true => tally.drawn_by(from, to).unwrap_or(Cause::Balance),
                false => Cause::Unavailable,
            }),
            _ => None,
        };
        let score = node.map_or(0, |node| tally.total.on(node));
        self.record(unit, node, score, tally, best.and_then(|it| it.tie));
        self.chosen[unit.index()].cause = cause;
        node
    }

    /// Why a unit has no node.
    fn closing_cause(&self, unit: UnitId, tally: &Tally, current: Option<NodeId>) -> Cause {
        let is_veto = |term: &&Term| matches!(term.cause, Cause::TargetRole | Cause::StopAll);
        let veto = tally.terms.last().filter(is_veto).map(|term| term.cause);
        let here = current.filter(|node| self.room.is_usable(*node));
        let root = self.catalog.scope(self.catalog.unit(unit).root);
        veto.or_else(|| match here {
            Some(node) => tally.closed_by(|sum| sum.on(node) >= 0),
            // An instance of a clone stops because its node is unavailable. That the other nodes have their own instances is normal.
            None if current.is_some() && root.copies().is_some() => None,
            None if self.room.is_open(&Scores::default()) => {
                tally.closed_by(|sum| self.room.is_open(sum))
            }
            None => None,
        })
        .unwrap_or(Cause::Unavailable)
    }

    fn record(
        &mut self,
        id: UnitId,
        node: Option<NodeId>,
        score: Score,
        mut tally: Tally,
        tie: Option<Tie>,
    ) {
        let unit = self.catalog.unit(id);
        let role = match node {
            None => Role::Stopped,
            Some(_) if self.catalog.is_promotable(id) => Role::Unpromoted,
            Some(_) => Role::Started,
        };
        self.chosen[id.index()] = Choice {
            node,
            role,
            score,
            turn: self.turn,
            cause: None,
        };
        self.turn += 1;
        self.is_decided[unit.scope.index()] = true;
        if let Some(node) = node {
            self.room.take(node, self.need(id));
        }
        if self.explains {
            if self.observed.unit(id).managed {
                tally.add(Cause::Unavailable, self.room.unusable.clone());
            }
            self.sheets[id.index()].node = Sheet {
                tie,
                ..tally.into_sheet()
            };
        }
        if let Some(remote) = unit.connects {
            self.connect(remote, node.is_some());
        }
    }

    fn target(&self, unit: UnitId) -> Target {
        let (state, chosen) = (self.observed.unit(unit), self.chosen[unit.index()]);
        match (state.managed, state.node()) {
            (true, _) => Target {
                node: chosen.node,
                role: chosen.role,
                cause: chosen.cause,
            },
            (false, node) => Target {
                node,
                role: node.map_or(Role::Stopped, |_| state.role.max(Role::Started)),
                cause: node.is_none().then_some(Cause::Unmanaged),
            },
        }
    }
}

/// A setting that keeps a unit from running. It is not among its own terms, so its primaries still make room for it.
fn veto(catalog: &Catalog, unit: UnitId) -> Option<Cause> {
    if catalog.unit(unit).spec.target_role == Some(Role::Stopped) {
        Some(Cause::TargetRole)
    } else {
        catalog.cluster.stop_all.then_some(Cause::StopAll)
    }
}
