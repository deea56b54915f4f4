//! What a colocation means. The later stages ask these questions, and do not interpret its score or roles themselves.
//!
//! | score | the dependent, in its role |
//! |---|---|
//! | `INFINITY` | runs only where the primary runs in its role |
//! | `-INFINITY` | runs only where the primary does not |
//! | other | prefers or avoids those nodes, as long as it can run somewhere |

use std::cmp::Reverse;

use quorate_model::text::Text;

use super::{Catalog, Role, ScopeId, ScopeKind, Verb};
use crate::score::{self, INF, Score};

/// One resource is placed relative to another.
#[derive(Debug, Clone)]
pub struct Colocation {
    /// The constraint.
    pub id: Text,
    /// The resource that follows.
    pub dependent: ScopeId,
    /// The resource that is placed first.
    pub primary: ScopeId,
    /// The role of the dependent that it is limited to: [`Role::Promoted`] or [`Role::Unpromoted`].
    pub dependent_role: Option<Role>,
    /// The same for the primary.
    pub primary_role: Option<Role>,
    /// Positive for together, negative for apart; never 0.
    pub score: Score,
    /// Nodes count as the same place if this attribute is equal. `None` compares the nodes themselves.
    pub attribute: Option<Text>,
    /// When the dependent's preferences count for the primary.
    pub influence: Influence,
}

/// When the preferences of a dependent count for its primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Influence {
    /// `influence=true`.
    Always,
    /// `influence=false`: they choose where the primary starts, and never move it.
    OnStart,
    /// Only while one of the two has to be started or recovered anyway.
    OnRecovery,
    /// They reach the primary through another colocation.
    Never,
}

impl Influence {
    /// The meaning of `influence`, or of the dependent's `critical`, which is its default.
    #[must_use]
    pub fn of(setting: bool) -> Self {
        if setting { Self::Always } else { Self::OnStart }
    }
}

/// Each action with the role before it and after it.
const MOVES: [(Verb, Role, Role); 4] = [
    (Verb::Start, Role::Stopped, Role::Unpromoted),
    (Verb::Promote, Role::Unpromoted, Role::Promoted),
    (Verb::Demote, Role::Promoted, Role::Unpromoted),
    (Verb::Stop, Role::Unpromoted, Role::Stopped),
];

/// Whether a resource in `role` is meant by a side of a colocation. A side without a role means every active one.
pub(crate) fn holds_role(side: Option<Role>, role: Role) -> bool {
    side.map_or(role != Role::Stopped, |it| it == role)
}

/// The actions after which a resource is meant by a side, and was not before. Their opposites end that.
fn entries(side: Option<Role>) -> impl Iterator<Item = Verb> + Clone {
    let moves = MOVES.into_iter();
    moves
        .filter(move |it| !holds_role(side, it.1) && holds_role(side, it.2))
        .map(|it| it.0)
}

impl Colocation {
    /// Whether the dependent can run only where the primary does.
    #[must_use]
    pub fn binds(&self) -> bool {
        self.score >= INF
    }

    /// Whether the dependent can run only where the primary does not.
    #[must_use]
    pub fn separates(&self) -> bool {
        self.score <= -INF
    }

    /// Whether it holds even if the dependent cannot run then.
    #[must_use]
    pub fn is_mandatory(&self) -> bool {
        self.binds() || self.separates()
    }

    /// Whether it is broken by a dependent that is beside the primary, or by one that is not.
    pub(crate) fn forbids(&self, is_beside: bool) -> bool {
        if is_beside {
            self.separates()
        } else {
            self.binds()
        }
    }

    /// Whether every instance of the dependent needs the primary on its own node.
    pub(crate) fn shares_node(&self) -> bool {
        self.binds() && self.attribute.is_none() && self.dependent_role.is_none()
    }

    /// Whether it decides the role of its dependent, not its node.
    pub(crate) fn is_about_role(&self, catalog: &Catalog) -> bool {
        let copies = catalog.scope(self.dependent).copies();
        self.dependent_role.is_some() && copies.is_some_and(|it| it.promotable)
    }

    /// Whether it adds a term to the choice of the dependent's node. A role that requires an instance of a clone draws all
    /// instances to that clone. A primitive has no role in which it could be followed.
    pub(crate) fn is_about_node(&self, catalog: &Catalog) -> bool {
        let primary = catalog.scope(self.primary);
        match (self.dependent_role, self.primary_role) {
            (None, None) => true,
            (None, Some(_)) => primary.unit().is_none(),
            (Some(_), None) => {
                self.is_about_role(catalog) && self.binds() && primary.copies().is_some()
            }
            (Some(_), Some(_)) => false,
        }
    }

    /// Whether it decides the nodes of its dependent even if that leaves none. One for a role does so only if the instances
    /// are paired with those of the primary.
    pub(crate) fn is_strict(&self, catalog: &Catalog) -> bool {
        let copies = catalog.scope(self.dependent).copies();
        let is_paired = self.attribute.is_none() && copies.is_some_and(|it| it.interleave);
        self.is_mandatory() && (self.dependent_role.is_none() || is_paired)
    }

    /// What it adds to the promotion of an instance of its dependent.
    pub(crate) fn on_promotion(&self, is_beside: bool) -> Score {
        match (self.dependent_role, is_beside) {
            (Some(Role::Promoted), true) => self.score,
            (Some(Role::Promoted), false) if self.binds() => -INF,
            (_, true) => -self.score,
            (_, false) => 0,
        }
    }

    /// The actions with which the dependent and the primary take their roles from below.
    pub(crate) fn rises(&self) -> [Verb; 2] {
        [self.dependent_role, self.primary_role]
            .map(|side| entries(side).next().unwrap_or(Verb::Start))
    }

    /// The pairs of actions of which the first must end before the second begins, so that the two are never in one place.
    pub(crate) fn handovers(&self) -> impl Iterator<Item = [(ScopeId, Verb); 2]> + use<> {
        let sides = [
            (self.dependent, self.dependent_role),
            (self.primary, self.primary_role),
        ];
        let turns = [(sides[0], sides[1]), (sides[1], sides[0])];
        turns.into_iter().flat_map(|(old, new)| {
            entries(old.1).flat_map(move |entry| {
                entries(new.1).map(move |it| [(old.0, entry.opposite()), (new.0, it)])
            })
        })
    }
}

/// The meta attribute `priority`.
pub(crate) fn priority(catalog: &Catalog, scope: ScopeId) -> Score {
    let written = catalog.scope(scope).meta.get("priority");
    written.map_or(0, |it| score::parse(it))
}

/// Sorts the resources at the other ends of one resource's colocations: if not all can be honored, the earlier ones are.
///
/// Among equal priorities, a resource gets points for each thing that makes it harder to place. Names decide the rest, so the
/// order of the statements does not matter.
pub(crate) fn precedence(catalog: &Catalog, id: ScopeId) -> impl Ord {
    let scope = catalog.scope(id);
    let points = [
        (1, scope.unit().is_none()),
        (1, scope.copies().is_some()),
        (1, scope.copies().is_some_and(|it| it.promotable)),
        (2, matches!(scope.kind, ScopeKind::Bundle { .. })),
    ];
    let points: u8 = points.iter().filter(|it| it.1).map(|it| it.0).sum();
    (
        Reverse((priority(catalog, id), points)),
        scope.name.as_str(),
    )
}
