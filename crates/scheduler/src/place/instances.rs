//! Places the instances of a clone or the replicas of a bundle.
//!
//! The question is which nodes get an instance. An active instance stays unless the better nodes have room for all instances that
//! are still to be placed; the others then take the best places that are left.

use std::cmp::Reverse;

use super::influence::Reach;
use super::links::Link;
use super::promotion_scores::PromotionScores;
use super::tally::Tally;
use super::{Cause, Placer, Scores, Term, Tie, veto};
use crate::resolve::{Copies, NodeId, ScopeId, UnitId};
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

/// What all instances of a clone have in common.
struct Common {
    /// The clone's own terms, and the promotion scores in `vacant`.
    start: Tally,
    /// The terms that close the nodes on which the clone's own sheet is negative.
    gate: Tally,
    /// Both, with all colocations.
    all: Tally,
    /// Both, with the colocations that cannot be dropped.
    firm: Tally,
    /// The clone's own terms and those for its primaries.
    followed: Scores,
    /// The promotion scores of the nodes without an active instance.
    vacant: Scores,
    /// The promotion scores of the other nodes.
    taken: Scores,
    /// How many nodes are open to the clone.
    nodes: u32,
}

/// The instances that have a node.
struct Census {
    by_node: Vec<u32>,
    total: u32,
}

impl Census {
    /// `-INFINITY` for the nodes that have all the instances that they may.
    fn full(&self, copies: &Copies) -> Scores {
        let full = self
            .by_node
            .iter()
            .enumerate()
            .filter(|it| *it.1 >= copies.node_max);
        Scores::of(full.map(|it| (NodeId::at(it.0), -INF)), 0)
    }

    fn count(&mut self, node: Option<NodeId>) {
        if let Some(node) = node {
            self.by_node[node.index()] += 1;
            self.total += 1;
        }
    }
}

impl Placer<'_> {
    /// Returns the instances, the one with the best claim to its node first.
    pub(super) fn place_instances(&mut self, root: ScopeId, copies: &Copies) -> Vec<ScopeId> {
        let common = self.common(root, copies);
        let mut candidates = self.candidates(root);
        self.sort_by_claim(root, &common, &mut candidates);
        let ranked = candidates.iter().map(|it| it.scope).collect();
        self.sort_by_turn(&common, &mut candidates);
        let mut census = Census {
            by_node: vec![0; self.catalog.nodes.len()],
            total: 0,
        };
        let (mut waiting, mut stranded) = (Vec::new(), Vec::new());
        for mut candidate in candidates {
            let state = self.observed.unit(candidate.lead);
            // An active instance is not drawn to the promotion score of a node that has an instance already.
            candidate.promotion = match state.node() {
                _ if copies.unique => {
                    PromotionScores::new(self).by_node(root, Some(candidate.scope))
                }
                Some(node) => Scores::one(node, common.taken.on(node)),
                None => common.taken.clone(),
            };
            (candidate.own).add(Cause::PromotionScore, candidate.promotion.clone());
            if !state.managed {
                match state.failed {
                    true => stranded.push(state.node()),
                    false => census.count(state.node()),
                }
                self.decide(candidate.lead, Tally::default(), false);
                self.pass_on_bans(root, &candidate);
            } else if let Some(node) = self.staying(&candidate, &common, copies, &census) {
                census.count(Some(node));
                self.keep(&candidate, node, &common);
            } else {
                waiting.push(candidate);
                continue;
            }
            self.complete(candidate.scope, candidate.lead);
        }
        // An instance that has failed and is left alone keeps new ones from its place, but displaces none that runs.
        stranded.into_iter().for_each(|node| census.count(node));
        for candidate in waiting {
            let mut limits = Tally::default();
            limits.add(Cause::NodeLimit, census.full(copies));
            if census.total >= copies.max {
                limits.forbid(Cause::Limit);
            }
            let tally = self.sheet_of(root, &candidate, &common, &limits);
            let share = copies.max.div_ceil(common.nodes.max(1));
            let current = self.observed.unit(candidate.lead).node();
            let is_surplus = current.is_some_and(|it| census.by_node[it.index()] >= share);
            census.count(self.decide(candidate.lead, tally, is_surplus));
            self.complete(candidate.scope, candidate.lead);
        }
        if self.explains {
            self.show_siblings(root, &census.full(copies));
        }
        ranked
    }

    /// The other members of an instance follow the first. If that is unmanaged, they must respect the clone's failures themselves.
    fn pass_on_bans(&mut self, root: ScopeId, candidate: &Candidate) {
        let terms = self.tallies[root.index()].terms.iter();
        let bans = terms.filter(|it| matches!(it.cause, Cause::Failure(_)));
        for ban in bans.cloned().collect::<Vec<_>>() {
            for member in self.catalog.scope(candidate.scope).children.iter().skip(1) {
                self.tallies[member.index()].add(ban.cause, ban.scores.clone());
            }
        }
    }

    fn common(&mut self, root: ScopeId, copies: &Copies) -> Common {
        let of_clone = self.tallies[root.index()].clone();
        let mut followed = of_clone.clone();
        self.follow_all(&mut followed, root);
        let (vacant, taken) = PromotionScores::new(self).vacant_and_taken(root, copies);
        let mut start = of_clone.clone();
        start.add(Cause::PromotionScore, vacant.clone());
        let gate = self.gate(root, of_clone);
        let all = self.with_colocations(root, start.clone(), &gate);
        let mut firm = start.clone();
        for link in self
            .links
            .primaries(root)
            .filter(|it| it.is_strict(self.catalog))
        {
            self.follow(&mut firm, link);
        }
        firm.extend(&gate);
        let possible = all.total.zip(&firm.total, Ord::max);
        let nodes = u32::try_from(self.room.open(&possible).count()).unwrap_or(u32::MAX);
        Common {
            start,
            gate,
            all,
            firm,
            followed: followed.total,
            vacant,
            taken,
            nodes,
        }
    }

    /// The node of an instance, if that is usable and the clone is not banned from it.
    fn tenable(&self, candidate: &Candidate, common: &Common) -> Option<NodeId> {
        let node = self.observed.unit(candidate.lead).node();
        node.filter(|node| self.room.is_usable(*node) && common.start.total.on(*node) > -INF)
    }

    /// Healthy instances on well-liked nodes come first.
    fn sort_by_claim(&self, root: ScopeId, common: &Common, candidates: &mut [Candidate]) {
        candidates.sort_by_cached_key(|it| {
            let state = self.observed.unit(it.lead);
            let claim = self.tenable(it, common).map(|node| {
                let units = &self.catalog.scope(it.scope).units;
                (
                    state.active.len() == 1,
                    self.tallies[root.index()].total.on(node),
                    units.iter().all(|unit| !self.observed.unit(*unit).failed),
                    score::add(common.followed.on(node), it.own.total.on(node)),
                )
            });
            (state.managed, Reverse(claim))
        });
    }

    /// The instance with the highest promotion score in reach has the first choice. One that is banned from its node has the
    /// last, so that it is stopped if there are not places for all.
    fn sort_by_turn(&self, common: &Common, candidates: &mut [Candidate]) {
        let reachable = self
            .room
            .open(&common.vacant)
            .map(|it| it.1)
            .max()
            .unwrap_or(0);
        candidates.sort_by_cached_key(|it| {
            let state = self.observed.unit(it.lead);
            let is_banned = (state.node()).is_some_and(|node| common.start.total.on(node) <= -INF);
            let node = self.tenable(it, common).filter(|_| state.active.len() == 1);
            let score = node.map(|node| common.taken.on(node).max(reachable));
            (
                state.managed,
                is_banned,
                state.active.is_empty(),
                Reverse(score),
            )
        });
    }

    /// Leaves an instance on its node, without the preferences that would have closed it.
    fn keep(&mut self, candidate: &Candidate, node: NodeId, common: &Common) {
        let sum = |a: &Tally, b: &Tally| score::add(a.total.on(node), b.total.on(node));
        let (shared, mut own) = match sum(&common.all, &candidate.own) >= 0 {
            true => (&common.all, candidate.own.clone()),
            false => (&common.firm, self.firm_terms(candidate)),
        };
        let score = sum(shared, &own);
        let terms = shared.terms.iter().filter(|_| self.explains).cloned();
        own.terms.splice(..0, terms);
        self.record(candidate.lead, Some(node), score, own, Some(Tie::Current));
    }

    /// All terms of an instance that looks for a node.
    fn sheet_of(
        &self,
        root: ScopeId,
        candidate: &Candidate,
        common: &Common,
        limits: &Tally,
    ) -> Tally {
        let mut tally = common.all.clone();
        tally.extend(&candidate.own);
        tally.extend(limits);
        if self.room.is_open(&tally.total) || !self.room.is_open(&limits.total) {
            return tally;
        }
        // A preference that the other instances could afford must not keep this one from the nodes that are left.
        let mut tally = common.start.clone();
        tally.extend(&self.firm_terms(candidate));
        tally.extend(limits);
        let mut tally = self.with_colocations(root, tally, &common.gate);
        let item = self.catalog.unit(candidate.lead).scope;
        let members = self.links.dependents(item);
        self.consider(&mut tally, item, members, Reach::Exclude);
        tally
    }

    /// Adds to the sheet of each placed instance the nodes that the others have filled, also those that they chose later.
    fn show_siblings(&mut self, root: ScopeId, full: &Scores) {
        for instance in &self.catalog.scope(root).children {
            let Some((lead, node)) = self
                .catalog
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

    fn candidates(&self, root: ScopeId) -> Vec<Candidate> {
        let instances = self.catalog.scope(root).children.iter();
        let candidates = instances.filter_map(|scope| {
            let lead = self.catalog.lead(*scope)?;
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

    /// The node of an active instance, if it stays there.
    fn staying(
        &self,
        candidate: &Candidate,
        common: &Common,
        copies: &Copies,
        census: &Census,
    ) -> Option<NodeId> {
        let (shared, firm, nodes) = (&common.all, &common.firm, common.nodes);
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
            || veto(self.catalog, candidate.lead).is_some()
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
        // An instance does not leave its partner for the preferences of what depends on it.
        let ranking = match self.is_paired(unit.root, copies) {
            true => &firm.total,
            false => &shared.total,
        };
        let rank_on = |node| score::add(ranking.on(node), candidate.own.total.on(node));
        let better = better
            .filter(|other| score_on(*other) > score_on(node) && rank_on(*other) > rank_on(node));
        let places = better.map(|it| copies.node_max.saturating_sub(census.by_node[it.index()]));
        (places.fold(census.total, u32::saturating_add) < copies.max).then_some(node)
    }

    /// Whether each instance must run beside one instance of another clone.
    fn is_paired(&self, root: ScopeId, copies: &Copies) -> bool {
        let pairs =
            |link: &Link| link.shares_node() && self.catalog.scope(link.primary).copies().is_some();
        copies.interleave && self.links.primaries(root).any(pairs)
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
            self.consult(entry.scope, |link| link.is_mandatory());
            self.place_unit(*unit);
        }
    }
}
