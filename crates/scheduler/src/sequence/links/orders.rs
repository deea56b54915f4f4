//! Order constraints: between single resources, of which several may be enough, and between clones.

use super::{Event, Links, atom, inverse};
use crate::resolve::{self, Need, NodeId, Order, OrderKind, Part, ScopeId};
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
        let needs_roles = matches!(verb, resolve::Verb::Promote | resolve::Verb::Demote);
        (!needs_roles || is_promotable()).then_some((scope, verb.into()))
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
        let Some(first) = firsts.first().copied().filter(|_| is_mandatory) else {
            return;
        };
        let is_symmetrical = order.symmetrical;
        // "Stop A, then stop B" is the reverse of "start B, then start A".
        let is_reversed = is_symmetrical && !first.1.rises() && !then.1.rises();
        if is_reversed && order.need != Need::Any {
            let (needed, dependent) = (inverse(then), inverse(first));
            match Need::of(catalog, needed.0) {
                Need::Instances(minimum) => {
                    self.instances(needed, minimum, dependent, true, relation);
                }
                _ => self.mandatory(index, needed, dependent, true),
            }
        }
        if order.need == Need::Any {
            firsts.iter().for_each(|it| self.count_instances(*it));
            self.quota(&firsts, 1, then, is_symmetrical, relation);
        } else if is_reversed {
            // B does not outlast a stop of A.
            self.require(first, then, relation);
            (self.rules).add(atom(first, Claim::Passes), atom(then, Claim::Due), relation);
        } else if let Need::Instances(minimum) = order.need {
            self.instances(first, minimum, then, is_symmetrical, relation);
        } else {
            self.mandatory(index, first, then, is_symmetrical);
        }
    }

    /// `then` needs at least `minimum` instances of a clone.
    fn instances(
        &mut self,
        (clone, phase): Event,
        minimum: u32,
        then: Event,
        is_symmetrical: bool,
        relation: Relation,
    ) {
        let instances = self.inputs.catalog.scope(clone).children.iter();
        let instances: Vec<_> = instances.map(|it| (*it, phase)).collect();
        self.quota(&instances, minimum as usize, then, is_symmetrical, relation);
    }

    /// With fewer than `clone-min` instances, a clone does not count as a whole.
    fn count_instances(&mut self, (clone, phase): Event) {
        let scope = self.inputs.catalog.scope(clone);
        let minimum = scope.copies().map_or(0, |it| it.min as usize);
        if minimum == 0 || !phase.rises() {
            return;
        }
        let too_many = (scope.children.len() + 1).saturating_sub(minimum);
        for claim in [Claim::Unconfirmed, Claim::Unmet] {
            let premises = scope.children.iter().map(|it| atom((*it, phase), claim));
            let whole = atom((clone, phase), claim);
            (self.rules).add_threshold(premises, too_many, whole, Relation::Within(clone));
        }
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
        let catalog = self.inputs.catalog;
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
        let due = atom(then, Claim::Due);
        self.rules
            .add(atom(first, Claim::Interrupted), due, relation);
        // A clone that is not interleaved depends on every instance, and anything else on the instance beside it.
        if dependent.is_some() {
            return self.rules.add(atom(first, Claim::Passes), due, relation);
        }
        let node = self.location(then.0, Phase::Stop);
        if let Some(beside) = node.and_then(|it| self.resident(first, it)) {
            self.rules
                .add(atom((beside, first.1), Claim::Passes), due, relation);
        }
        // The instances of an interleaved clone serve their own nodes, so what stays behind restarts when that one has left.
        let left = node.filter(|it| {
            self.location(then.0, Phase::Start) == Some(*it) && self.resident(first, *it).is_none()
        });
        if copies(first).is_some_and(|it| it.interleave)
            && first.1 == Phase::Start
            && let Some(beside) = left.and_then(|it| self.resident(inverse(first), it))
        {
            let leaving = (beside, Phase::Stop);
            self.rules.add(atom(leaving, Claim::Passes), due, relation);
            self.link(leaving, then, relation, false);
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
    pub(super) fn location(&self, instance: ScopeId, phase: Phase) -> Option<NodeId> {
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
