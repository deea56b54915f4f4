//! Chooses the instances to promote.

use std::cmp::Reverse;

use super::influence::Reach;
use super::own::score_at;
use super::promotion_scores::PromotionScores;
use super::tally::Tally;
use super::{Cause, Placer, Scores, Term};
use crate::observe::Observed;
use crate::resolve::{Catalog, Copies, NoQuorum, NodeId, Requires, Role, ScopeId, UnitId};
use crate::score::{self, INF, Score};

/// An instance that has a node.
struct Contender {
    /// Its units that have a role.
    units: Vec<UnitId>,
    node: NodeId,
    /// Where it counts for colocations.
    site: NodeId,
    /// The terms on `node`. It can be promoted only if they add up to 0 or more.
    merit: Tally,
    /// Their sum before preferences were added, which decides between two that are both preferred infinitely.
    own: Score,
    /// Something that depends on the promoted role cannot run on `site`.
    is_refused: bool,
}

impl Placer<'_> {
    pub(super) fn promote(&mut self, root: ScopeId, copies: &Copies, instances: &[ScopeId]) {
        let mut contenders = self.contenders(root, instances);
        self.add_preferences(root, &mut contenders);
        contenders.sort_by_cached_key(|it| {
            let state = self.observed.unit(it.units[0]);
            let is_promoted = state.role_on(it.node) == Role::Promoted;
            let is_healthy = (it.units.iter()).all(|unit| !self.observed.unit(*unit).failed);
            let mut rank = it.merit.total.on(it.node);
            // A promoted instance is not demoted for a gain that is no more than its stickiness.
            if is_healthy && is_promoted && !it.is_refused {
                let stickiness = self.catalog.unit(it.units[0]).spec.stickiness;
                rank = score::add(rank, stickiness.max(0));
            }
            let keeps_role = is_promoted && !state.managed;
            Reverse((keeps_role, rank, state.role, it.own))
        });
        let mut by_node = vec![0; self.catalog.nodes.len()];
        // A promoted instance that has failed and is left alone still has the role. No other is promoted in its place, but
        // none is demoted for it.
        let stranded = instances
            .iter()
            .filter_map(|it| self.catalog.promotable_units(*it).next());
        let stranded = stranded.filter(|it| {
            let state = self.observed.unit(*it);
            !state.managed && state.role == Role::Promoted && self.site(*it).is_none()
        });
        let stranded = u32::try_from(stranded.count()).unwrap_or(u32::MAX);
        let mut total = 0_u32;
        for mut it in contenders {
            let state = self.observed.unit(it.units[0]);
            let on_node = &mut by_node[it.node.index()];
            let reserved = if state.role == Role::Promoted {
                0
            } else {
                stranded
            };
            if *on_node >= copies.promoted_node_max {
                it.merit.forbid(Cause::NodeLimit);
            } else if total.saturating_add(reserved) >= copies.promoted_max {
                it.merit.forbid(Cause::Limit);
            }
            let is_promoted = match state.managed {
                true => it.merit.total.on(it.node) >= 0,
                false => state.role == Role::Promoted,
            };
            *on_node += u32::from(is_promoted);
            total += u32::from(is_promoted);
            let cause = it.merit.closed_by(|sum| sum.on(it.node) >= 0);
            for unit in &it.units {
                let chosen = &mut self.chosen[unit.index()];
                if is_promoted && chosen.node.is_some() {
                    chosen.role = Role::Promoted;
                } else if state.role == Role::Promoted {
                    chosen.cause = chosen.cause.or(cause);
                }
                if let Some(sheets) = self.sheets.get_mut(unit.index()) {
                    sheets.promotion = Some(it.merit.clone().into_sheet());
                }
            }
        }
    }

    fn contenders(&self, root: ScopeId, instances: &[ScopeId]) -> Vec<Contender> {
        let catalog = self.catalog;
        let locations = self.promoted_locations.get(&root);
        let links = self.links.primaries(root);
        let links: Vec<_> = links
            .filter(|link| {
                link.is_about_role(self.catalog) && self.is_decided[link.primary.index()]
            })
            .map(|link| (link, self.beside(link)))
            .collect();
        let tickets = catalog.tickets.iter().enumerate();
        let mut tickets =
            tickets.filter(|it| it.1.scope == root && it.1.role == Some(Role::Promoted));
        let missing = tickets.find(|(_, it)| {
            !(self.observed.tickets.get(&it.ticket)).is_some_and(|it| it.is_usable())
        });
        let contender = |instance: &ScopeId| {
            let units: Vec<_> = self.catalog.promotable_units(*instance).collect();
            let first = *units.first()?;
            let (node, site) = (self.chosen[first.index()].node?, self.site(first)?);
            let mut merit = Tally::default();
            // An instance without a promotion score is promoted only if a constraint asks for it.
            let own = PromotionScores::new(self).of_instance(*instance, node);
            let own = own.unwrap_or(-1);
            merit.add(Cause::PromotionScore, Scores::one(node, own));
            for index in locations.into_iter().flatten() {
                let score = score_at(catalog, self.observed, &catalog.locations[*index], node);
                merit.add(
                    Cause::Location(*index),
                    Scores::one(node, score.unwrap_or(0)),
                );
            }
            for (link, beside) in &links {
                let score = link.on_promotion(beside.on(site) >= 0);
                let cause = Cause::Primary {
                    colocation: link.origin,
                    scope: link.primary,
                };
                merit.add(cause, Scores::one(node, score));
            }
            for (_, cause, scores) in self
                .closed
                .terms(self.links, true)
                .filter(|it| it.0 == root)
            {
                merit.add(cause, Scores::one(node, scores.on(site)));
            }
            // A group is promoted as a whole or not at all.
            let absent = units
                .iter()
                .find(|it| self.chosen[it.index()].node.is_none());
            let absent = absent.map(|it| self.chosen[it.index()].cause.unwrap_or(Cause::Unmanaged));
            let obstacle = missing.map(|it| Cause::Ticket(it.0)).or(absent);
            if let Some(cause) = obstacle.or_else(|| {
                units
                    .iter()
                    .find_map(|it| self::obstacle(catalog, self.observed, *it))
            }) {
                merit.forbid(cause);
            }
            Some(Contender {
                units,
                node,
                site,
                own: merit.total.on(node),
                is_refused: false,
                merit,
            })
        };
        instances.iter().filter_map(contender).collect()
    }

    /// Ranks the instances that can be promoted: adds the clone's preferences for their nodes, and those of what depends on
    /// the promoted role.
    fn add_preferences(&self, root: ScopeId, contenders: &mut [Contender]) {
        let is_eligible = |it: &&mut Contender| it.merit.total.on(it.node) >= 0;
        let is_bundle = self.catalog.scope(root).has_containers();
        let of_clone = self.tallies[root.index()]
            .terms
            .iter()
            .filter(|_| !is_bundle);
        for it in contenders.iter_mut().filter(is_eligible) {
            for term in of_clone.clone() {
                (it.merit).add(term.cause, Scores::one(it.node, term.scores.on(it.site)));
            }
        }
        let merits = contenders
            .iter()
            .map(|it| (it.site, it.merit.total.on(it.node)));
        let merits = Scores::of(merits, -INF);
        let others = &self.tallies[root.index()].total;
        let mut ranking = Tally::default();
        let start = merits.zip(others, |merit, other| if merit < 0 { other } else { merit });
        ranking.total.clone_from(&start);
        ranking.terms.push(Term {
            cause: Cause::PromotionScore,
            scores: start,
        });
        let links = self.links.dependents(root);
        let links = links.filter(|link| link.primary_role == Some(Role::Promoted));

        self.consider(&mut ranking, root, links, Reach::Rank);
        for it in contenders.iter_mut().filter(is_eligible) {
            for term in &ranking.terms[1..] {
                let mut score = term.scores.on(it.site);
                let own = it.merit.total.on(it.node);
                // An instance that shares its node with a better one must not drop below 0 either.
                if own < INF {
                    score = score.max(-own);
                }
                let scores = Scores::one(it.node, score);
                if ranking.total.on(it.site) < INF {
                    it.merit.loosen(&scores);
                }
                it.merit.add(term.cause, scores);
                // A vote that would close the node leaves it at 0.
                it.is_refused |= score < 0 && it.merit.total.on(it.node) <= 0;
            }
        }
    }
}

/// What keeps a unit from being promoted, whatever its scores.
fn obstacle(catalog: &Catalog, observed: &Observed, unit: UnitId) -> Option<Cause> {
    let state = observed.unit(unit);
    let policy = catalog.cluster.no_quorum;
    if matches!(
        catalog.unit(unit).spec.target_role,
        Some(Role::Unpromoted | Role::Stopped)
    ) {
        Some(Cause::TargetRole)
    } else if state.must_not_promote {
        Some(Cause::Failure(unit))
    } else if !observed.has_quorum
        && policy == NoQuorum::Demote
        && catalog.unit(unit).spec.requires >= Requires::Quorum
    {
        Some(Cause::Quorum)
    } else {
        None
    }
}
