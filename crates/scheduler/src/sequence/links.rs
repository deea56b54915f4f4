//! Turns constraints, groups and hosting into rules between facts and links between phases.

mod colocations;
mod hosting;
mod orders;

use std::collections::BTreeMap;

use super::facts::{Atom, Rules};
use super::{Claim, Inputs, Phase, Relation};
use crate::resolve::{NodeId, ScopeId};

/// A phase of a scope.
pub(super) type Event = (ScopeId, Phase);

/// If both events happen, `first` completes before `then` begins.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    pub first: Event,
    pub then: Event,
    pub relation: Relation,
    /// `then` depends on `first`, as opposed to merely following it.
    pub is_mandatory: bool,
}

/// Everything that relates one scope to another.
pub(super) struct Links<'a> {
    inputs: Inputs<'a>,
    /// For the clones that were asked for: their instances by node.
    residents: BTreeMap<Event, BTreeMap<NodeId, ScopeId>>,
    pub links: Vec<Link>,
    pub rules: Rules,
}

fn atom((scope, phase): Event, claim: Claim) -> Atom {
    Atom::new(scope, phase, claim)
}

fn inverse((scope, phase): Event) -> Event {
    (scope, phase.inverse())
}

impl<'a> Links<'a> {
    pub fn new(inputs: Inputs<'a>) -> Self {
        let catalog = inputs.catalog;
        let mut links = Links {
            inputs,
            residents: BTreeMap::new(),

            links: Vec::new(),
            rules: Rules::default(),
        };
        for (index, order) in catalog.orders.iter().enumerate() {
            links.order(index, order);
        }
        for (index, colocation) in catalog.colocations.iter().enumerate() {
            links.colocation(index, colocation);
        }
        for scope in (0..catalog.scopes.len()).map(ScopeId::at) {
            links.members(scope);
        }
        for unit in catalog.unit_ids() {
            links.host(unit);
        }
        for rename in &inputs.steps.renames {
            let old = (catalog.unit(rename.old).scope, Phase::Stop);
            let new = (catalog.unit(rename.new).scope, Phase::Start);
            links.link(old, new, Relation::Rename, false);
            if rename.is_identical {
                links.require(old, new, Relation::Rename);
            }
        }
        links.rules.seal();
        links
    }

    fn link(&mut self, first: Event, then: Event, relation: Relation, is_mandatory: bool) {
        self.links.push(Link {
            first,
            then,
            relation,
            is_mandatory,
        });
    }

    /// `then` cannot begin unless the state that `first` leads to is certain.
    fn require(&mut self, first: Event, then: Event, relation: Relation) {
        (self.rules).add(
            atom(first, Claim::Unconfirmed),
            atom(then, Claim::Blocked),
            relation,
        );
    }

    /// `then` requires `first`, and is undone and repeated whenever `first` is.
    fn sustain(&mut self, first: Event, then: Event, relation: Relation) {
        self.require(first, then, relation);
        if then.1.rises() {
            (self.rules).add(
                atom(first, Claim::Interrupted),
                atom(then, Claim::Due),
                relation,
            );
        }
    }

    /// What `first` leads to cannot be undone while `then` is stuck on top of it.
    fn pin(&mut self, first: Event, then: Event, relation: Relation) {
        let stuck = atom(inverse(then), Claim::Unmet);
        (self.rules).add(stuck, atom(inverse(first), Claim::Blocked), relation);
    }

    /// A live migration of `then` needs `first` on both nodes, which a restart of `first` does not provide.
    fn limit_migration(&mut self, first: Event, then: ScopeId, relation: Relation) {
        let Inputs { catalog, steps, .. } = self.inputs;
        for unit in catalog.scope(then).units.iter().copied() {
            let Some(migration) = steps.course(unit).migration else {
                continue;
            };
            let cold = Atom::new(catalog.unit(unit).scope, Phase::Start, Claim::Cold);
            // One that has arrived is only concerned if nothing of `first` stays.
            let up = if migration.is_resumed {
                Claim::Interrupted
            } else {
                Claim::Passes
            };
            let premises = [atom(inverse(first), Claim::Passes), atom(first, up)];
            self.rules.add_threshold(premises, 2, cold, relation);
        }
    }

    /// The whole of a mandatory, symmetrical order.
    fn depend(&mut self, first: Event, then: Event, relation: Relation) {
        self.link(first, then, relation, true);
        self.link(inverse(then), inverse(first), relation, true);
        self.sustain(first, then, relation);
        self.pin(first, then, relation);
        self.limit_migration(first, then.0, relation);
    }

    /// The members of a group depend on each other in order, as a replica's container depends on its address.
    fn members(&mut self, id: ScopeId) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let (scope, relation) = (catalog.scope(id), Relation::Within(id));
        if let Some((address, container)) = catalog.address_and_container(id) {
            let start = |unit| (catalog.unit(unit).scope, Phase::Start);
            self.depend(start(address), start(container), relation);
        }
        if !scope.builds_up() {
            return;
        }
        let is_promotable = scope
            .units
            .first()
            .is_some_and(|it| catalog.is_promotable(*it));
        for phase in [Phase::Start, Phase::Promote]
            .into_iter()
            .take(1 + usize::from(is_promotable))
        {
            for pair in scope.children.windows(2) {
                self.sustain((pair[0], phase), (pair[1], phase), relation);
                self.limit_migration((pair[0], phase), pair[1], relation);
            }
            // An unmanaged member in between does not lift the order.
            let mut below = None;
            for unit in scope.units.iter().copied() {
                let member = (catalog.unit(unit).scope, phase);
                if steps.course(unit).managed
                    && let Some(below) = below.replace(member)
                {
                    self.require(below, member, relation);
                }
            }
            // A member cannot stop or start below a later one that stays, even if that one is merely unmanaged.
            let mut above = None;
            for unit in scope.units.iter().rev().copied() {
                let member = catalog.unit(unit).scope;
                let is_active = steps.course(unit).has(phase.inverse());
                let own = if is_active { phase.inverse() } else { phase };
                if let Some(above) = above {
                    self.require(above, (member, own), relation);
                }
                if is_active {
                    above = Some((member, own));
                }
            }
        }
    }
}
