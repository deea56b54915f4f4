//! What a colocation adds to the sheet of its dependent, which follows the primary once that is placed.

use std::collections::BTreeMap;

use super::links::Link;
use super::tally::Tally;
use super::{Cause, Placer, Scores};
use crate::resolve::{NodeId, Part, Role, ScopeId, UnitId};
use crate::score::{self, INF, Score};

impl Placer<'_> {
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

    /// The same, and for the unpromoted role also where a promotion is blocked. A constraint must hold whether or not it stays blocked.
    pub(super) fn possible_sites(&self, item: ScopeId, role: Option<Role>) -> Vec<(NodeId, Score)> {
        let mut sites = self.sites(item, role);
        let blocked = &self.observed.blocked_promotions;
        if role == Some(Role::Unpromoted) && !blocked.is_empty() {
            let promoted = self.sites(item, Some(Role::Promoted)).into_iter();
            sites.extend(promoted.filter(|(node, _)| blocked.contains(&(item, *node))));
        }
        sites
    }

    /// Drops the nodes on which a cloned group lacks a member: like any group, an instance is there once its last member is.
    fn keep_complete(&self, item: ScopeId, sites: &mut Vec<(NodeId, Score)>) {
        let instances = self
            .catalog
            .scope(item)
            .children
            .iter()
            .map(|it| self.catalog.scope(*it));
        let groups = instances.filter(|it| !it.members().is_empty());
        let mut last = groups.filter_map(|it| it.units.last()).peekable();
        if last.peek().is_some() {
            let complete = Scores::only(last.filter_map(|it| self.site(*it)));
            sites.retain(|it| complete.on(it.0) >= 0);
        }
    }

    /// Gives each node the best score among the usable nodes that a link regards as the same place.
    pub(super) fn spread(&self, link: &Link, scores: Scores) -> Scores {
        let Some(name) = &link.attribute else {
            return scores;
        };
        let value = |node| self.observed.place(node, name);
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
        let sites = if link.binds() {
            let mut sites = self.sites(link.primary, link.primary_role);
            self.keep_complete(link.primary, &mut sites);
            sites
        } else {
            self.possible_sites(link.primary, link.primary_role)
        };
        let sites = sites.into_iter();
        // Among several promoted instances, the dependent prefers the best placed.
        let inherits = link.primary_role.is_some() && link.attribute.is_none();
        let sites = sites.map(|(node, score)| (node, if inherits { score.max(0) } else { 0 }));
        self.spread(link, Scores::of(sites, -INF))
    }

    /// The nodes on which the primary has failed and is left alone.
    pub(super) fn stranded(&self, link: &Link) -> impl Iterator<Item = NodeId> {
        let applies = link.primary_role.is_none();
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
        if !self.is_decided[link.primary.index()] || !link.is_about_node(self.catalog) {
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
        let mut stranded: Vec<_> = stranded.collect();
        let healthy = self.beside(link);
        // One that can move to a healthy instance does.
        if link.binds() && current.is_some() && allows(tally, &healthy) {
            stranded.clear();
        }
        let beside = healthy.zip(&Scores::only(stranded.iter().copied()), Ord::max);
        if link.binds() {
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
            sites.sort_by_key(|it| Some(it.0) == current);
            for (node, _) in sites.drain(..) {
                let term = Scores::one(node, link.score);
                if allows(tally, &term) {
                    tally.add(cause, term);
                }
            }
        }
    }
}
