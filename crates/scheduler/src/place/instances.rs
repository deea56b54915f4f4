//! Places the instances of a clone or the replicas of a bundle.
//!
//! The question is which nodes get an instance. An active instance stays unless the better nodes have room for all instances that
//! are still to be placed; the others then take the best places that are left.

use std::cmp::Reverse;

use super::colocation::Reach;
use super::links::Link;
use super::tally::Tally;
use super::{Cause, Placer, Scores, Term};
use crate::resolve::{Copies, NodeId, Part, ScopeId, UnitId};
use crate::score::{self, INF};

/// One instance that waits for a node.
struct Candidate {
    scope: ScopeId,
    lead: UnitId,
    /// The terms that it does not share with the other instances.
    own: Tally,
    /// The promotion scores among them.
    promotion: Scores,
}

/// The instances that have a node.
struct Census {
    by_node: Vec<u32>,
    total: u32,
}

impl Census {
    fn count(&mut self, node: Option<NodeId>) {
        if let Some(node) = node {
            self.by_node[node.index()] += 1;
            self.total += 1;
        }
    }
}

impl Placer<'_> {
    /// The unit of an instance that chooses the node for the others.
    pub(super) fn lead(&self, instance: ScopeId) -> Option<UnitId> {
        let first = self.catalog.scope(instance).units.first().copied();
        self.catalog.part_of(instance, Part::Container).or(first)
    }

    /// Returns the instances, the one with the best claim to its node first.
    pub(super) fn place_instances(&mut self, root: ScopeId, copies: &Copies) -> Vec<ScopeId> {
        let of_clone = self.tallies[root.index()].clone();
        let mut followed = of_clone.clone();
        self.follow_all(&mut followed, root);
        let (vacant, taken) = self.promotion_terms(root, copies);
        let mut start = of_clone.clone();
        start.add(Cause::PromotionScore, vacant.clone());
        let gate = self.gate(root, of_clone);
        let shared = self.with_colocations(root, start.clone(), &gate);
        let mut firm = start.clone();
        for link in self
            .links
            .primaries(root)
            .filter(|it| self.is_strict(it))
        {
            self.follow(&mut firm, link);
        }
        firm.extend(&gate);
        let mut candidates = self.candidates(root);
        let is_welcome = |node| self.room.is_usable(node) && start.total.on(node) > -INF;
        candidates.sort_by_cached_key(|it| {
            let state = self.observed.unit(it.lead);
            let node = state.node().filter(|node| is_welcome(*node));
            let on = |scores: &Scores| node.map(|node| scores.on(node));
            let units = &self.catalog.scope(it.scope).units;
            let has_failed =
                node.is_some() && units.iter().any(|unit| self.observed.unit(*unit).failed);
            let sum = on(&followed.total).zip(on(&it.own.total));
            (
                state.managed,
                node.is_none(),
                state.active.len() > 1,
                Reverse(on(&self.tallies[root.index()].total)),
                has_failed,
                Reverse(sum.map(|(shared, own)| score::add(shared, own))),
            )
        });
        let mut census = Census {
            by_node: vec![0; self.catalog.nodes.len()],
            total: 0,
        };
        let possible = shared.total.zip(&firm.total, Ord::max);
        let nodes = u32::try_from(self.room.open(&possible).count()).unwrap_or(u32::MAX);
        let ranked = candidates.iter().map(|it| it.scope).collect();
        // The instance with the highest promotion score in reach has the first choice.
        let reachable = self.room.open(&vacant).map(|it| it.1).max().unwrap_or(0);
        candidates.sort_by_key(|it| {
            let state = self.observed.unit(it.lead);
            let score = state.node().map(|node| taken.on(node).max(reachable));
            // One that is banned from its node is the last, so that it is stopped if there are not places for all.
            let is_banned = state
                .node()
                .is_some_and(|node| start.total.on(node) <= -INF);
            let is_settled = matches!(state.active[..], [(node, _)] if is_welcome(node));
            (
                state.managed,
                is_banned,
                state.active.is_empty(),
                !is_settled,
                Reverse(score.filter(|_| is_settled)),
            )
        });
        let mut waiting = Vec::new();
        for mut candidate in candidates {
            // An active instance is not drawn to the promotion score of a node that has an instance already.
            let promotion = match self.observed.unit(candidate.lead).node() {
                _ if copies.unique => self.promotion_scores(root, Some(candidate.scope)),
                Some(node) => Scores::one(node, taken.on(node)),
                None => taken.clone(),
            };
            candidate.own.add(Cause::PromotionScore, promotion.clone());
            candidate.promotion = promotion;
            if !self.observed.unit(candidate.lead).managed {
                census.count(self.decide(candidate.lead, Tally::default()));
            } else if let Some(node) =
                self.staying(&candidate, [&shared, &firm], copies, &census, nodes)
            {
                let sum = |common: &Tally, own: &Tally| {
                    score::add(common.total.on(node), own.total.on(node))
                };
                let mut common = &shared;
                if sum(common, &candidate.own) < 0 {
                    common = &firm;
                    candidate.own = self.firm_terms(&candidate);
                }
                let score = sum(common, &candidate.own);
                let terms = common.terms.iter().filter(|_| self.explains).cloned();
                candidate.own.terms.splice(..0, terms);
                self.keep(candidate.lead, node, score, candidate.own);
                census.count(Some(node));
            } else {
                waiting.push(candidate);
                continue;
            }
            self.complete(candidate.scope, candidate.lead);
        }
        for candidate in waiting {
            let nodes = self.catalog.node_ids();
            let full = nodes.filter(|node| census.by_node[node.index()] >= copies.node_max);
            let mut limits = Tally::default();
            limits.add(Cause::NodeLimit, Scores::of(full.map(|it| (it, -INF)), 0));
            if census.total >= copies.max {
                limits.forbid(Cause::Limit);
            }
            let mut tally = shared.clone();
            tally.extend(&candidate.own);
            tally.extend(&limits);
            // A preference that the other instances could afford must not keep this one from the nodes that are left.
            if !self.room.is_open(&tally.total) && self.room.is_open(&limits.total) {
                let item = self.catalog.unit(candidate.lead).scope;
                tally = start.clone();
                tally.extend(&self.firm_terms(&candidate));
                tally.extend(&limits);
                tally = self.with_colocations(root, tally, &gate);
                self.consider(
                    &mut tally,
                    item,
                    self.links.dependents(item),
                    Reach::Exclude,
                );
            }
            census.count(self.decide(candidate.lead, tally));
            self.complete(candidate.scope, candidate.lead);
        }
        if self.explains {
            self.show_siblings(root, copies, &census);
        }
        ranked
    }

    /// Adds to the sheet of each placed instance the nodes that the others have filled, also those that they chose later.
    fn show_siblings(&mut self, root: ScopeId, copies: &Copies, census: &Census) {
        let full = self
            .catalog
            .node_ids()
            .filter(|node| census.by_node[node.index()] >= copies.node_max);
        let full = Scores::of(full.map(|node| (node, -INF)), 0);
        for instance in &self.catalog.scope(root).children {
            let Some((lead, node)) = self
                .lead(*instance)
                .and_then(|it| Some((it, self.chosen[it.index()].node?)))
            else {
                continue;
            };
            let scores = full.zip(&Scores::only([node]), Ord::max);
            let terms = &mut self.sheets[lead.index()].node.terms;
            terms.retain(|term| term.cause != Cause::NodeLimit);
            terms.extend((!scores.is_zero()).then_some(Term {
                cause: Cause::NodeLimit,
                scores,
            }));
        }
    }

    fn follow_all(&self, tally: &mut Tally, root: ScopeId) {
        let links = self.links.primaries(root);
        let mandatory = links.clone().filter(|it| it.is_mandatory());
        for link in mandatory.chain(links.filter(|it| !it.is_mandatory())) {
            self.follow(tally, link);
        }
    }

    fn with_colocations(&self, root: ScopeId, mut tally: Tally, gate: &Tally) -> Tally {
        self.follow_all(&mut tally, root);
        self.consider(
            &mut tally,
            root,
            self.links.dependents(root),
            Reach::Exclude,
        );
        tally.extend(gate);
        tally
    }

    /// Adds the preferences of its dependents to the sheet of a clone. A node on which that is negative gets no instance, whatever
    /// stickiness and promotion scores add: the result has the terms that close it.
    fn gate(&mut self, root: ScopeId, mut of_clone: Tally) -> Tally {
        self.consider(
            &mut of_clone,
            root,
            self.links.dependents(root),
            Reach::Rank,
        );
        let mut gate = Tally::default();
        let mut closed = (of_clone.total).map(|it| if it < 0 && it > -INF { -INF } else { 0 });
        for term in &of_clone.terms {
            let due = closed.zip(&term.scores, |closed, it| if it < 0 { closed } else { 0 });
            closed = closed.zip(&due, |closed, due| closed - due);
            gate.add(term.cause, due);
        }
        self.tallies[root.index()] = of_clone;
        gate
    }

    /// The promotion scores of an anonymous clone: on the nodes without an active instance, and on those with one.
    fn promotion_terms(&self, root: ScopeId, copies: &Copies) -> (Scores, Scores) {
        if copies.unique || !copies.promotable {
            return Default::default();
        }
        let all = self.promotion_scores(root, None);
        let units = self.catalog.scope(root).units.iter();
        let taken = units.filter_map(|unit| self.observed.unit(*unit).node());
        let taken = Scores::of(taken.map(|node| (node, all.on(node))), 0);
        (all.zip(&taken, |all, taken| all - taken), taken)
    }

    fn candidates(&self, root: ScopeId) -> Vec<Candidate> {
        let instances = self.catalog.scope(root).children.iter();
        let candidates = instances.filter_map(|scope| {
            let lead = self.lead(*scope)?;
            let item = self.catalog.unit(lead).scope;
            let mut own = self.tallies[item.index()].clone();

            self.consider(&mut own, item, self.links.dependents(item), Reach::Exclude);
            let scope = *scope;
            Some(Candidate {
                scope,
                lead,
                own,
                promotion: Scores::default(),
            })
        });
        candidates.collect()
    }

    /// The terms of an instance without the preferences of what follows it.
    fn firm_terms(&self, candidate: &Candidate) -> Tally {
        let mut own = self.tallies[self.catalog.unit(candidate.lead).scope.index()].clone();
        own.add(Cause::PromotionScore, candidate.promotion.clone());
        own
    }

    /// The node of an active instance, if it stays there. `nodes` is the number of nodes that are open to the clone.
    fn staying(
        &self,
        candidate: &Candidate,
        [shared, firm]: [&Tally; 2],
        copies: &Copies,
        census: &Census,
        nodes: u32,
    ) -> Option<NodeId> {
        let unit = self.catalog.unit(candidate.lead);
        let state = self.observed.unit(candidate.lead);
        let node = state.node().filter(|node| self.room.is_usable(*node))?;
        let score_on = |node| score::add(shared.total.on(node), candidate.own.total.on(node));
        // Instances beyond a node's even share compete with the inactive ones, with only their stickiness as an advantage.
        let share = (copies.max / nodes.max(1)).max(1).min(copies.node_max);
        let mut fitted = Tally::default();
        self.fit(&mut fitted, candidate.lead);
        let is_allowed = score_on(node) >= 0
            || score::add(
                firm.total.on(node),
                self.firm_terms(candidate).total.on(node),
            ) >= 0;
        if !is_allowed
            || fitted.total.on(node) <= -INF
            || state.failed
            || self.veto(candidate.lead).is_some()
            || unit.is_orphan
            || census.total >= copies.max
            || census.by_node[node.index()] >= share
        {
            return None;
        }
        if copies.max >= nodes.saturating_mul(copies.node_max) {
            return Some(node);
        }
        fitted.total.add(&shared.total);
        let better = self.room.open(&fitted.total).map(|it| it.0);
        let better = better.filter(|other| score_on(*other) > score_on(node));
        let places = better.map(|it| copies.node_max.saturating_sub(census.by_node[it.index()]));
        (places.fold(census.total, u32::saturating_add) < copies.max).then_some(node)
    }

    /// Places the other units of an instance.
    fn complete(&mut self, instance: ScopeId, lead: UnitId) {
        let (catalog, links) = (self.catalog, self.links);
        for unit in catalog
            .scope(instance)
            .units
            .iter()
            .filter(|it| **it != lead)
        {
            let entry = catalog.unit(*unit);
            for link in links
                .primaries(entry.scope)
                .filter(|it| it.origin.is_none())
            {
                self.inform(link);
            }
            // The members of an instance share a node even if the group is not colocated.
            if entry.part.is_none() && links.primaries(entry.scope).next().is_none() {
                let site = self.chosen[lead.index()].node;
                let cause = Cause::Primary {
                    colocation: None,
                    scope: catalog.unit(lead).scope,
                };
                self.tallies[entry.scope.index()].add(cause, Scores::only(site));
            }
            self.consult(entry.scope, Link::is_mandatory);
            self.place_unit(*unit);
        }
    }
}
