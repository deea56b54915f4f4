//! The mandatory colocations that a dependent cannot follow when it chooses.
//!
//! In a circle of colocations, one dependent chooses before its primary. And an instance has its node before it is known to stay
//! unpromoted. These links are checked afterwards. Where one is broken, the node is closed to the dependent and all choose again.

use std::collections::BTreeMap;

use super::links::{Link, Links, Task};
use super::{Cause, Placer, Scores};
use crate::resolve::{Catalog, Influence, NodeId, Role, ScopeId};
use crate::score::INF;

/// After a link has been broken this often, its dependent gets no node at all.
const ATTEMPTS_MAX: usize = 8;

/// The nodes that the checks have closed so far.
#[derive(Default)]
pub(super) struct Closed {
    /// By entry of `Links::all`: the nodes, and how often the link was broken.
    by_link: BTreeMap<usize, (Scores, usize)>,
}

impl Closed {
    /// The terms for the choice of a node, or for that of a promotion, each with its item.
    pub fn terms<'a>(
        &'a self,
        links: &'a Links,
        of_promotion: bool,
    ) -> impl Iterator<Item = (ScopeId, Cause, &'a Scores)> {
        self.by_link.iter().filter_map(move |(index, (scores, _))| {
            let link = &links.all[*index];
            let cause = Cause::Primary {
                colocation: link.origin,
                scope: link.primary,
            };
            let is_promotion = link.dependent_role == Some(Role::Promoted);
            (is_promotion == of_promotion).then_some((link.dependent, cause, scores))
        })
    }

    /// Closes the nodes that the broken links forbid.
    pub fn extend(&mut self, broken: Vec<(usize, Scores)>) {
        for (index, forbidden) in broken {
            let (scores, attempts) = self.by_link.entry(index).or_default();
            *attempts += 1;
            scores.add(&if *attempts < ATTEMPTS_MAX {
                forbidden
            } else {
                Scores::all(-INF)
            });
        }
    }
}

/// The links that an agenda leaves to be checked.
fn unchecked<'a>(
    catalog: &'a Catalog,
    links: &'a Links,
    agenda: &[Task],
) -> impl Iterator<Item = (usize, &'a Link)> + use<'a> {
    let mut turns = vec![usize::MAX; catalog.scopes.len()];
    for (turn, task) in agenda.iter().enumerate() {
        if let Task::Decide(item) = task {
            turns[item.index()] = turn;
        }
    }
    links.all.iter().enumerate().filter(move |(_, link)| {
        let is_early = turns[link.dependent.index()] < turns[link.primary.index()];
        // A link without influence only stands in for one of a later member of the group.
        link.is_mandatory()
            && link.influence != Influence::Never
            && match link.dependent_role {
                None => is_early && link.is_about_node(catalog),
                Some(role) => (is_early || role == Role::Unpromoted) && link.is_about_role(catalog),
            }
    })
}

impl Placer<'_> {
    /// The links that the choices have broken on a node that is not closed yet, each with the nodes that it forbids.
    pub(super) fn broken(&self, agenda: &[Task]) -> Vec<(usize, Scores)> {
        let broken = unchecked(self.catalog, self.links, agenda).filter_map(|(index, link)| {
            let stranded = Scores::only(self.stranded(link).filter(|_| link.binds()));
            let beside = self.beside(link).zip(&stranded, Ord::max);
            let mut forbidden = beside.map(|it| if link.forbids(it >= 0) { -INF } else { 0 });
            let sites = self
                .possible_sites(link.dependent, link.dependent_role)
                .into_iter();
            let closed = self.closed.by_link.get(&index);
            let is_open = |node: NodeId| closed.is_none_or(|it| it.0.on(node) >= 0);
            let wrong: Vec<_> = sites
                .filter(|it| forbidden.on(it.0) < 0 && is_open(it.0))
                .map(|it| (it.0, -INF))
                .collect();
            if wrong.is_empty() {
                return None;
            }
            // On the other nodes, an instance may be promoted.
            if link.dependent_role == Some(Role::Unpromoted) {
                forbidden = Scores::of(wrong, 0);
            }
            Some((index, forbidden))
        });
        broken.collect()
    }
}
