//! Turns constraints, groups and hosting into rules between facts and links between phases.

use std::collections::BTreeMap;

use super::facts::{Atom, Rules};
use super::{Cause, Claim, Inputs, Phase, Relation};
use crate::resolve::{self, NodeId, Order, OrderKind, Part, Role, ScopeId, ScopeKind, UnitId};
use crate::score::INF;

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
        let Inputs {
            catalog, options, ..
        } = self.inputs;
        // Pacemaker applies this only between primitives.
        if !options.own_rules
            && [first, then]
                .iter()
                .any(|it| catalog.scope(it.0).unit().is_none())
        {
            return;
        }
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

    fn event(&self, scope: ScopeId, verb: resolve::Verb) -> Option<Event> {
        let catalog = self.inputs.catalog;
        let is_promotable = || {
            catalog
                .scope(catalog.root_of(scope))
                .copies()
                .is_some_and(|it| it.promotable)
        };
        match verb {
            resolve::Verb::Start => Some((scope, Phase::Start)),
            resolve::Verb::Stop => Some((scope, Phase::Stop)),
            resolve::Verb::Promote => is_promotable().then_some((scope, Phase::Promote)),
            resolve::Verb::Demote => is_promotable().then_some((scope, Phase::Demote)),
        }
    }

    fn order(&mut self, index: usize, order: &Order) {
        let catalog = self.inputs.catalog;
        let relation = Relation::Order(index);
        let firsts = order
            .first
            .iter()
            .filter_map(|it| self.event(*it, order.first_action));
        let firsts: Vec<_> = firsts.collect();
        let Some(then) = self.event(order.then, order.then_action) else {
            return;
        };
        let is_mandatory = order.kind == OrderKind::Mandatory;
        for first in firsts.iter().copied() {
            self.link(first, then, relation, is_mandatory);
            if order.symmetrical {
                self.link(inverse(then), inverse(first), relation, is_mandatory);
            }
        }
        let Some(first) = firsts.first().copied().filter(|_| is_mandatory) else {
            return;
        };
        let copies = catalog.scope(first.0).copies();
        let minimum = match order.require_all {
            Some(false) => 1,
            _ => copies.map_or(0, |it| it.min as usize),
        };
        if firsts.len() > 1 || minimum > 0 && copies.is_none() {
            self.quota(&firsts, 1, then, order.symmetrical, relation);
        } else if minimum > 0 {
            let instances = catalog.scope(first.0).children.iter();
            let instances: Vec<_> = instances.map(|it| (*it, first.1)).collect();
            self.quota(&instances, minimum, then, order.symmetrical, relation);
        } else if order.symmetrical && !first.1.rises() && !then.1.rises() {
            // "Stop A, then stop B": B does not outlast A, but neither needs the other to start.
            self.require(first, then, relation);
            (self.rules).add(atom(first, Claim::Passes), atom(then, Claim::Due), relation);
        } else if copies.is_some() && !first.1.rises() && then.1.rises() && !self.can_pass(first) {
            // A clone without an instance in that role has no such action that could complete.
            (self.rules.axioms).push((atom(then, Claim::Blocked), Cause::NoInstance(index)));
        } else {
            self.mandatory(index, first, then, order.symmetrical);
        }
    }

    fn can_pass(&self, (scope, phase): Event) -> bool {
        let mut units = self.inputs.catalog.scope(scope).units.iter();
        units.any(|it| self.inputs.steps.course(*it).has(phase))
    }

    /// `then` needs at least `minimum` of `firsts`. It is not restarted with any of them.
    fn quota(
        &mut self,
        firsts: &[Event],
        minimum: usize,
        then: Event,
        is_symmetrical: bool,
        relation: Relation,
    ) {
        let too_many = (firsts.len() + 1).saturating_sub(minimum);
        let premises = |claim| firsts.iter().map(move |it| atom(*it, claim));
        let (blocked, due) = (atom(then, Claim::Blocked), atom(then, Claim::Due));
        (self.rules).add_threshold(premises(Claim::Unconfirmed), too_many, blocked, relation);
        if is_symmetrical && then.1.rises() {
            (self.rules).add_threshold(premises(Claim::Unmet), too_many, due, relation);
        }
    }

    fn mandatory(&mut self, index: usize, first: Event, then: Event, is_symmetrical: bool) {
        let relation = Relation::Order(index);
        let Inputs {
            catalog, options, ..
        } = self.inputs;
        let copies = |event: Event| catalog.scope(event.0).copies();
        let dependent = copies(then).filter(|_| copies(first).is_some());
        if dependent.is_some_and(|it| it.interleave) {
            return self.interleave(index, first, then, is_symmetrical);
        }
        if !is_symmetrical {
            return self.require(first, then, relation);
        }
        self.pin(first, then, relation);
        self.limit_migration(first, then.0, relation);
        if copies(first).is_none() || !then.1.rises() || !first.1.rises() {
            return self.sustain(first, then, relation);
        }
        self.require(first, then, relation);
        // Pacemaker lets a resource run on while all instances on other nodes restart.
        let gone = if options.own_rules {
            Claim::Interrupted
        } else {
            Claim::Unmet
        };
        let due = atom(then, Claim::Due);
        self.rules.add(atom(first, gone), due, relation);
        // A clone that is not interleaved depends on every instance, and anything else on the instance beside it.
        if dependent.is_some() {
            return self.rules.add(atom(first, Claim::Passes), due, relation);
        }
        let node = self.location(then.0, Phase::Stop);
        if let Some(beside) = node.and_then(|it| self.resident(first, it)) {
            self.rules
                .add(atom((beside, first.1), Claim::Passes), due, relation);
        }
    }

    /// The instance of a clone that would pass a phase on a node.
    fn resident(&mut self, event: Event, node: NodeId) -> Option<ScopeId> {
        if !self.residents.contains_key(&event) {
            let instances = self.inputs.catalog.scope(event.0).children.iter().rev();
            let by_node = instances
                .filter_map(|it| Some((self.location(*it, event.1)?, *it)))
                .collect();
            self.residents.insert(event, by_node);
        }
        self.residents[&event].get(&node).copied()
    }

    /// Each instance depends only on the instance of the other clone that is on its node.
    fn interleave(&mut self, index: usize, first: Event, then: Event, is_symmetrical: bool) {
        let (catalog, relation) = (self.inputs.catalog, Relation::Order(index));
        for instance in catalog.scope(then.0).children.iter().copied() {
            let own = (instance, then.1);
            if let Some(node) = self.location(instance, then.1) {
                match self.resident(first, node) {
                    Some(it) if is_symmetrical => self.sustain((it, first.1), own, relation),
                    Some(it) => self.require((it, first.1), own, relation),
                    None if first.1.rises() && then.1.rises() => {
                        let claims = [Claim::Blocked]
                            .into_iter()
                            .chain(is_symmetrical.then_some(Claim::Due));
                        let unpaired = claims.map(|it| (atom(own, it), Cause::Unpaired(index)));
                        self.rules.axioms.extend(unpaired);
                    }
                    None => {}
                }
            }
            let partner = self
                .location(instance, then.1.inverse())
                .and_then(|it| self.resident(inverse(first), it));
            if let Some(partner) = partner.filter(|_| is_symmetrical) {
                self.pin((partner, first.1), own, relation);
            }
        }
    }

    /// The node on which an instance would pass a phase. A replica is where its container is.
    fn location(&self, instance: ScopeId, phase: Phase) -> Option<NodeId> {
        let Inputs { catalog, steps, .. } = self.inputs;
        let units = catalog.scope(instance).units.iter().copied();
        let mut units =
            units.filter(|it| matches!(catalog.unit(*it).part, None | Some(Part::Container)));
        units.find_map(|it| match phase.rises() {
            true => steps.course(it).target(),
            false => steps.course(it).source(),
        })
    }

    fn colocation(&mut self, index: usize, colocation: &resolve::Colocation) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let relation = Relation::Colocation(index);
        let entering = |scope, role| match role {
            Some(Role::Promoted) => (scope, Phase::Promote),
            _ => (scope, Phase::Start),
        };
        let dependent = entering(colocation.dependent, colocation.dependent_role);
        let primary = entering(colocation.primary, colocation.primary_role);
        if colocation.score <= -INF {
            // Each leaves its role before the other takes its own. An instance is also unpromoted after a demotion.
            let sides = [
                (dependent, colocation.dependent_role),
                (primary, colocation.primary_role),
            ];
            for ((one, one_role), (other, other_role)) in
                [(sides[0], sides[1]), (sides[1], sides[0])]
            {
                let also = |role, event| (role == Some(Role::Unpromoted)).then_some(event);
                let leaving = [Some(inverse(one)), also(one_role, (one.0, Phase::Promote))];
                let taking = [Some(other), also(other_role, (other.0, Phase::Demote))];
                for first in leaving.into_iter().flatten() {
                    for then in taking.into_iter().flatten() {
                        self.link(first, then, relation, false);
                    }
                }
            }
        } else if colocation.binds() {
            // Placement has dealt with a primary that has no node. This is about one that has a node and cannot start there.
            let units = catalog.scope(primary.0).units.iter();
            let placed = units
                .filter(|it| steps.course(**it).managed && steps.course(**it).has(Phase::Start));
            let premises =
                placed.map(|it| Atom::new(catalog.unit(*it).scope, Phase::Start, Claim::Unmet));
            let count = premises.clone().count();
            for claim in [Claim::Blocked, Claim::Due]
                .into_iter()
                .filter(|_| count > 0)
            {
                (self.rules).add_threshold(
                    premises.clone(),
                    count,
                    atom(dependent, claim),
                    relation,
                );
            }
        }
    }

    /// The members of a group depend on each other in order, as a replica's container depends on its address.
    fn members(&mut self, id: ScopeId) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let (scope, relation) = (catalog.scope(id), Relation::Within(id));
        if matches!(scope.kind, ScopeKind::Replica) {
            let start = |part| Some((catalog.unit(catalog.part_of(id, part)?).scope, Phase::Start));
            if let (Some(address), Some(container)) = (start(Part::Address), start(Part::Container))
            {
                self.depend(address, container, relation);
            }
        }
        if !matches!(scope.kind, ScopeKind::Group { ordered: true, .. }) {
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

    /// A unit depends on the container that it runs in, and on the connection to its node.
    fn host(&mut self, unit: UnitId) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let (entry, course) = (catalog.unit(unit), steps.course(unit));
        let start = |unit| (catalog.unit(unit).scope, Phase::Start);
        if let Some(container) = entry.container {
            self.depend(start(container), start(unit), Relation::Host);
            let cold = atom(start(unit), Claim::Cold);
            (self.rules).add(
                atom(start(container), Claim::Interrupted),
                cold,
                Relation::Host,
            );
        }
        if let Some(node) = course.target().map(|it| catalog.node(it)) {
            if let Some(container) = node.container {
                self.sustain(start(container), start(unit), Relation::Host);
            }
            if let Some(connection) = node.connection {
                let gone = atom(start(connection), Claim::Unmet);
                for claim in [Claim::Blocked, Claim::Due] {
                    self.rules
                        .add(gone, atom(start(unit), claim), Relation::Host);
                }
            }
        }
        for (node, _) in course.from.iter().copied() {
            let Some(connection) = catalog.node(node).connection else {
                continue;
            };
            let (stop, own) = (inverse(start(unit)), steps.node(node));
            match (own.fence, catalog.node(node).container) {
                (Some(_), Some(container)) => {
                    self.require(inverse(start(container)), stop, Relation::Host)
                }
                (Some(_), None) => {}
                (None, _) if own.reachable => {
                    self.pin(start(connection), start(unit), Relation::Host)
                }
                (None, _) => {
                    self.require(start(connection), stop, Relation::Host);
                    self.require(
                        start(connection),
                        (entry.scope, Phase::Demote),
                        Relation::Host,
                    );
                }
            }
        }
    }
}
