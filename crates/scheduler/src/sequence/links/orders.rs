//! Order constraints: between single resources, of which several may be enough, and between clones.

use super::{Event, Links, atom, inverse};
use crate::resolve::{self, Need, NodeId, Order, OrderKind, Part, ScopeId, ScopeKind};
use crate::sequence::{Cause, Claim, Inputs, Phase, Relation};

impl Links<'_> {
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

    pub(super) fn order(&mut self, index: usize, order: &Order) {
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
        // A number of instances is required whatever the kind of the order.
        let is_required = is_mandatory || matches!(order.need, Need::Instances(_));
        let Some(first) = firsts.first().copied().filter(|_| is_required) else {
            return;
        };
        // An earlier order of the same events that stops nothing takes precedence.
        if is_mandatory && !order.symmetrical {
            self.one_way.entry(then).or_default().push(first);
        }
        let is_one_way = (self.one_way.get(&then)).is_some_and(|it| it.contains(&first));
        let is_symmetrical = is_mandatory && !is_one_way;
        let copies = catalog.scope(first.0).copies();
        if order.need == Need::Any {
            // A clone in such a set holds back what has not started yet, and stops nothing.
            let has_clone = (firsts.iter()).any(|it| catalog.scope(it.0).copies().is_some());
            self.quota(&firsts, 1, then, is_symmetrical && !has_clone, relation);
        } else if let Need::Instances(minimum) = order.need {
            // An instance of a cloned group counts with its first member.
            let counted = |instance: &ScopeId| match catalog.scope(*instance).kind {
                ScopeKind::Group { .. } => Some(*catalog.scope(*instance).children.first()?),
                _ => Some(*instance),
            };
            let instances = catalog.scope(first.0).children.iter().filter_map(counted);
            let instances: Vec<_> = instances.map(|it| (it, first.1)).collect();
            let minimum = minimum as usize;
            self.quota(&instances, minimum, then, is_symmetrical, relation);
        } else if is_symmetrical && !first.1.rises() && !then.1.rises() {
            // "Stop A, then stop B": B does not outlast A, but neither needs the other to start.
            self.require(first, then, relation);
            (self.rules).add(atom(first, Claim::Passes), atom(then, Claim::Due), relation);
        } else if copies.is_some() && !first.1.rises() && then.1.rises() && !self.can_pass(first) {
            // A clone without an instance in that role has no such action that could complete.
            (self.rules.axioms).push((atom(then, Claim::Blocked), Cause::NoInstance(index)));
        } else {
            self.mandatory(index, first, then, is_symmetrical);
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
        let is_paired = dependent.is_some() && copies(first).is_some_and(|it| it.interleave);
        if is_paired && first.1.rises() && !then.1.rises() {
            self.hold_back_unpaired(index, first, then.0);
        }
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

    /// An instance that could never stop, because the partner that has to start first is missing, is not started.
    fn hold_back_unpaired(&mut self, index: usize, first: Event, clone: ScopeId) {
        for instance in self.inputs.catalog.scope(clone).children.iter().copied() {
            let start = (instance, Phase::Start);
            let node = self.location(instance, Phase::Start);
            match node.and_then(|it| self.resident(first, it)) {
                Some(it) => self.require((it, first.1), start, Relation::Order(index)),
                None => {
                    let blocked = atom(start, Claim::Blocked);
                    self.rules.axioms.push((blocked, Cause::Unpaired(index)));
                }
            }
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
}
