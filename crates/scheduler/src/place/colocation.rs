//! What a colocation adds to the sheets of its two ends.
//!
//! The dependent follows the primary once that is placed. Before that, the primary considers the preferences of its dependents,
//! "to maximize the chance that both resources can run".

use std::collections::{BTreeMap, BTreeSet};

use super::links::Link;
use super::tally::Tally;
use super::{Cause, Placer, Scores};
use crate::resolve::{NodeId, Part, Role, ScopeId, ScopeKind, UnitId};
use crate::score::{self, INF, Score};

/// A dependent counts once for each way that leads to it, until a primary has considered this many. After that it counts once.
const WAYS_MAX: usize = 4_096;

/// How far the preferences of dependents may lower a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// They may rule it out, as long as another is left.
    Exclude,
    /// They only rank the nodes. A clone does not give up a node or a promotion for what depends on it.
    Rank,
}

impl Placer<'_> {
    /// The node on which a unit counts for colocations: for the primitive of a bundle, the host of its container.
    pub(super) fn site(&self, unit: UnitId) -> Option<NodeId> {
        let node = self.chosen[unit.index()].node?;
        match self.catalog.unit(unit).part {
            Some(Part::Primitive) => self.chosen[self.catalog.node(node).container?.index()].node,
            _ => Some(node),
        }
    }

    /// Where an item will be active in a role, with the score that it has there, in the order of choosing.
    pub(super) fn sites(&self, item: ScopeId, role: Option<Role>) -> Vec<(NodeId, Score)> {
        let scope = self.catalog.scope(item);
        let role = role.filter(|_| scope.copies().is_some_and(|it| it.promotable));
        let site = |instance: &ScopeId| {
            let units = &self.catalog.scope(*instance).units;
            let lead = self.catalog.lead(*instance)?;
            // A replica is where its container is, whatever has happened inside.
            let is_blocked = |it: &UnitId| {
                self.observed.unit(*it).blocked
                    && self.catalog.unit(*it).part != Some(Part::Primitive)
            };
            let has_role = self.chosen[units.last()?.index()].role;
            let counts = role.is_none_or(|role| role == has_role)
                && (*instance == item || !units.iter().any(is_blocked));
            let site = self.site(lead).filter(|_| counts)?;
            let chosen = self.chosen[lead.index()];
            Some((chosen.turn, site, chosen.score))
        };
        let mut sites: Vec<_> = match scope.unit() {
            Some(_) => site(&item).into_iter().collect(),
            None => scope.children.iter().filter_map(site).collect(),
        };
        sites.sort_unstable();
        sites.into_iter().map(|it| (it.1, it.2)).collect()
    }

    /// Gives each node the best score among the usable nodes that a link regards as the same place.
    pub(super) fn spread(&self, link: &Link, scores: Scores) -> Scores {
        let Some(name) = &link.attribute else {
            return scores;
        };
        let value = |node| {
            let value = self.observed.node(node).attributes.get(name);
            value.map(|it| it.to_ascii_lowercase())
        };
        let mut best = BTreeMap::new();
        for node in self
            .catalog
            .node_ids()
            .filter(|it| self.room.is_usable(*it))
        {
            let entry = best.entry(value(node)).or_insert(-INF);
            *entry = scores.on(node).max(*entry);
        }
        let nodes = self.catalog.node_ids();
        let nodes = nodes.filter_map(|node| Some((node, *best.get(&value(node))?)));
        Scores::of(nodes, -INF)
    }

    /// 0 or more on the nodes that are the same place as the link's primary, `-INFINITY` on the others.
    pub(super) fn beside(&self, link: &Link) -> Scores {
        let sites = self.sites(link.primary, link.primary_role).into_iter();
        // Among several promoted instances, the dependent prefers the best placed.
        let inherits = link.primary_role.is_some() && link.attribute.is_none();
        let sites = sites.map(|(node, score)| (node, if inherits { score.max(0) } else { 0 }));
        self.spread(link, Scores::of(sites, -INF))
    }

    /// The nodes on which the primary has failed and is left alone.
    fn stranded(&self, link: &Link) -> impl Iterator<Item = NodeId> {
        let applies = self.own_rules && link.primary_role.is_none();
        let units = self.catalog.scope(link.primary).units.iter();
        let states = units.map(|it| self.observed.unit(*it));
        let stranded = states.filter(move |it| applies && it.failed && !it.managed);
        stranded.flat_map(|it| &it.active).map(|it| it.0)
    }

    /// Whether the dependent of a link runs on a node and has not failed.
    fn is_settled_on(&self, link: &Link, node: NodeId) -> bool {
        let units = self.catalog.scope(link.dependent).units.iter();
        let mut states = units.map(|it| self.observed.unit(*it));
        states.any(|it| !it.failed && it.role_on(node) != Role::Stopped)
    }

    /// Adds the term for a primary that has been placed.
    pub(super) fn follow(&self, tally: &mut Tally, link: &Link) {
        let primary = self.catalog.scope(link.primary);
        // A role that requires an instance of a clone draws all instances to that clone.
        let confines = link.is_about_role(self.catalog)
            && link.score >= INF
            && link.primary_role.is_none()
            && primary.copies().is_some();
        let lacks_roles = link.dependent_role.is_some() && !confines
            || link.primary_role.is_some() && primary.unit().is_some();
        if !self.is_decided[link.primary.index()] || lacks_roles {
            return;
        }
        let cause = Cause::Primary {
            colocation: link.origin,
            scope: link.primary,
        };
        let current = self.catalog.scope(link.dependent).unit();
        let current = current.and_then(|it| self.observed.unit(it).node());
        if let Some(relay) = self.relay(link) {
            let scope = self.catalog.unit(relay).scope;
            // The connection to the remote node chooses later if it is itself colocated with the bundle.
            return match (self.is_decided[scope.index()], current) {
                (true, _) => tally.add(cause, Scores::only(self.site(relay))),
                (false, Some(node)) => tally.add(cause, Scores::one(node, link.score)),
                (false, None) => {}
            };
        }
        // A preference is dropped if it would keep the dependent from running.
        let allows =
            |tally: &Tally, term: &Scores| self.room.is_open(&tally.total.zip(term, score::add));
        // A stranded primary may still be running. A positive colocation counts it only where the dependent already runs,
        // and a negative one only where it does not.
        let stranded = self.stranded(link);
        let stranded = stranded.filter(|it| self.is_settled_on(link, *it) == (link.score > 0));
        let stranded: Vec<_> = stranded.collect();
        let beside = (self.beside(link)).zip(&Scores::only(stranded.iter().copied()), Ord::max);
        if link.score >= INF {
            if link.is_strict(self.catalog) || allows(tally, &beside) {
                tally.add(cause, beside);
            }
            return;
        }
        let mut sites = self.sites(link.primary, link.primary_role);
        for node in stranded {
            if sites.iter().all(|it| it.0 != node) {
                sites.push((node, 0));
            }
        }
        let whole = beside.map(|it| if it >= 0 { link.score } else { 0 });
        if link.is_mandatory() || allows(tally, &whole) {
            tally.add(cause, whole);
        } else if link.primary_role.is_none() && link.attribute.is_none() {
            // It can still avoid some instances of a clone, but does not move from one to another.
            sites.sort_by_key(|it| self.own_rules && Some(it.0) == current);
            for (node, _) in sites.drain(..) {
                let term = Scores::one(node, link.score);
                if allows(tally, &term) {
                    tally.add(cause, term);
                }
            }
        }
        // Each instance that runs nowhere is a preference that no node meets.
        let absent = primary.children.len().max(1).saturating_sub(sites.len());
        let term = Scores::all(-link.score);
        for _ in (0..absent).filter(|_| link.score > 0 && link.primary_role.is_none()) {
            if !allows(tally, &term) {
                break;
            }
            tally.add(cause, term.clone());
        }
    }

    /// A connection cannot run on a remote node. If its container does, it runs beside the connection to that node.
    fn relay(&self, link: &Link) -> Option<UnitId> {
        let unit = |scope| {
            self.catalog
                .scope(scope)
                .unit()
                .filter(|_| link.origin.is_none())
        };
        self.catalog.unit(unit(link.dependent)?).connects?;
        self.catalog
            .node(self.site(unit(link.primary)?)?)
            .connection
    }

    /// Adds the preferences of the dependents that `first` leads to, and of their dependents, each weighted by the scores of the
    /// links on the way. One that would leave no node is dropped together with what depends on it.
    pub(super) fn consider<'l>(
        &'l self,
        tally: &mut Tally,
        item: ScopeId,
        first: impl DoubleEndedIterator<Item = &'l Link>,
        reach: Reach,
    ) {
        let mut open: Vec<_> = first.rev().map(|link| (link, link, 1.0, 1)).collect();
        let unit = self.catalog.scope(item).unit().filter(|_| self.own_rules);
        let current = unit.and_then(|it| self.observed.unit(it).node());
        // The preferences of a bundle do not move a running resource.
        let mut units = self.catalog.scope(item).units.iter();
        let is_running = self.own_rules && units.any(|it| self.observed.unit(*it).node().is_some());
        let is_bundle = |scope| matches!(self.catalog.scope(scope).kind, ScopeKind::Bundle { .. });
        let mut way = vec![item];
        let mut on_way = BTreeSet::from([item]);
        let (mut seen, mut steps) = (BTreeSet::new(), 0);
        // Negative on the nodes that a dependent cannot use. What depends on that one does not raise them again.
        let mut lowered = Scores::default();
        while let Some((link, outermost, weight, depth)) = open.pop() {
            for left in way.drain(depth..) {
                on_way.remove(&left);
            }
            steps += 1;
            if depth == 1 {
                lowered = Scores::default();
            }
            let is_new = seen.insert(link.dependent) || steps <= WAYS_MAX;
            if on_way.contains(&link.dependent)
                || !is_new
                || !link.has_influence(self.catalog, self.observed)
                || is_running && is_bundle(link.dependent)
            {
                continue;
            }
            let weight: f64 = weight * f64::from(link.score) / f64::from(INF);
            let mut wanted = self.tallies[link.dependent.index()].total.clone();
            // What must stay away draws the primary to the nodes that it cannot use only if it has no node to spare.
            if weight < 0.0 && wanted.allowed(self.catalog.nodes.len()) != 1 {
                wanted = wanted.map(|score| score.max(0));
            }
            let by = if link.attribute.is_some() {
                link
            } else {
                outermost
            };
            let wanted = self.spread(by, wanted);
            let mut term = (tally.total).zip(&wanted, |own, wanted| share(own, wanted, weight));
            // A preference that rounds to nothing breaks ties, but does not drive a running resource from its node.
            if let Some(node) =
                current.filter(|it| (weight * f64::from(wanted.on(*it))).abs() < 0.5)
            {
                term.add(&Scores::one(node, -term.on(node).min(0)));
            }
            if !term.is_zero() && !self.room.is_open(&tally.total.zip(&term, score::add)) {
                continue;
            }
            if reach == Reach::Rank {
                term = term.zip(
                    &lowered,
                    |share, lowered| if lowered < 0 { 0 } else { share },
                );
                let is_closing = |own, share| own >= 0 && score::add(own, share) < 0;
                lowered.add(&tally.total.zip(&term, |own, it| {
                    -Score::from(own > 0 && is_closing(own, it))
                }));
                term = tally
                    .total
                    .zip(&term, |own, share| match is_closing(own, share) {
                        true => own.min(1) - own.min(INF - 1),
                        false => share,
                    });
                tally.loosen(&term);
            }
            let cause = Cause::Dependent {
                colocation: link.origin,
                scope: link.dependent,
            };
            tally.add(cause, term);
            way.push(link.dependent);
            on_way.insert(link.dependent);
            let next = self.links.dependents(link.dependent).rev();
            open.extend(next.map(|link| (link, outermost, weight, depth + 1)));
        }
    }
}

/// What a dependent's score on a node adds to the primary's `own`.
pub(super) fn share(own: Score, wanted: Score, weight: f64) -> Score {
    if own <= -INF || wanted == 0 {
        return 0;
    }
    #[expect(clippy::cast_possible_truncation, reason = "at most INFINITY")]
    match (weight * f64::from(wanted)).round() as Score {
        // However weak the link, it breaks a tie in its own direction.
        0 if weight < 0.0 => -1,
        0 => 1,
        share => share,
    }
}
