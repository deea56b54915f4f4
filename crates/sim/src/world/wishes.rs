//! What operators have asked for, and were told is so: from then on, and until they ask for something else, the cluster is held to it.

use quorate_core::api::admin::{FenceAction, Lifetime, Request, Switch};
use quorate_core::base::ids::NodeName;

use super::last_change::LastChange;
use super::{Happening, World};
use crate::time::{SECOND, Time};
use crate::truth::{Host, Wish};

/// What nobody waits for any more may arrive all the same, for so long after it was asked for.
const ON_ITS_WAY: Time = 15 * SECOND;

/// A machine has power so long after an operator was told so, after the last device that was asked about it has answered, and after
/// the last fault that befell another machine.
const POWER_TIME: Time = 8 * SECOND;
/// So long a leader waits for a node that it has never met, before it has that rebooted (`dc-deadtime`).
const DEAD_TIME: Time = 20 * SECOND;

impl World<'_> {
    /// Somebody asks for something. What it may take back does not count from now on: nobody knows when it is done.
    pub(super) fn may_take_back(&mut self, request: &Request) {
        if matches!(request, Request::State | Request::Attribute { .. }) {
            return;
        }
        if let Request::Maintenance {
            node: None, switch, ..
        } = request
        {
            self.clients.rests |= *switch == Switch::On;
        }
        if let Request::Maintenance {
            node: Some(node),
            switch: Switch::On,
            ..
        } = request
            && let Some(host) = self.host(node)
        {
            self.truth.machines[host.0].rests = true;
        }
        let now = self.now();
        let wishes = std::mem::take(&mut self.truth.wishes);
        let kept = |(wish, _): &(Wish, Time)| !self.takes_back(request, wish);
        self.truth.wishes = wishes.into_iter().filter(kept).collect();
        let orders = &mut self.clients.orders;
        orders.retain(|(at, _)| now - at < ON_ITS_WAY);
        orders.push((now, request.clone()));
    }

    /// An operator was told that what he had asked for is done.
    pub(super) fn is_granted(&mut self, request: &Request) {
        let now = self.now();
        if matches!(request, Request::Apply { .. }) {
            // What runs is to have the parameters of this one.
            self.last_change = LastChange::default();
        }
        if let Request::Maintenance {
            node: None, switch, ..
        } = request
        {
            self.clients.rests = *switch == Switch::On;
        }
        if let Request::Maintenance {
            node: Some(node),
            switch: Switch::Off,
            ..
        } = request
            && let Some(host) = self.host(node)
        {
            self.truth.machines[host.0].rests = false;
        }
        if let Request::Maintenance {
            switch: Switch::Off,
            ..
        } = request
        {
            self.truth.rested_until = now;
        }
        if let Request::Fence { node, action, .. } = request
            && *action == FenceAction::On
            && let Some(host) = self.host(node)
        {
            self.situation("an operator had a machine switched on");
            let powers = self.racks[host.0].powers;
            self.queue
                .push(now + POWER_TIME, Happening::HasPower { host, powers });
        }
        let Some(wish) = self.wish(request) else {
            return;
        };
        let mut orders = self.clients.orders.iter();
        if !orders.any(|(_, other)| self.takes_back(other, &wish)) {
            self.truth.wishes.entry(wish).or_insert(now);
        }
    }

    /// An operator was told some time ago that a machine has power.
    pub(super) fn has_power(&mut self, host: Host, powers: u64) {
        self.refresh_disturbed();
        let others = self.truth.hosts().filter(|other| *other != host);
        // Who loses its power while it has a device switch this one on leaves that to the others, or to its own return.
        let disturbed: Vec<Time> = others
            .map(|other| self.truth.machines[other.0].disturbed)
            .collect();
        let rack = &self.racks[host.0];
        // "Is being powered off, and is powered on after that": with a slow device that takes longer.
        let mut due = disturbed
            .iter()
            .copied()
            .fold(rack.devices_until, Time::max)
            + POWER_TIME;
        // Seed 1798299893497: it may be that no daemon is left that has met it.
        if rack
            .fenced
            .is_some_and(|off| disturbed.iter().all(|at| *at > off))
        {
            due += DEAD_TIME;
        }
        if due > self.now() {
            return self.queue.push(due, Happening::HasPower { host, powers });
        }
        // Whoever asked for something else after that has his way.
        let last = self
            .clients
            .orders
            .iter()
            .rev()
            .find_map(|(_, order)| match order {
                Request::Fence { node, action, .. } if self.host(node) == Some(host) => {
                    Some(*action)
                }
                _ => None,
            });
        let is_excused = rack.powers != powers
            || rack.fenced.is_none()
            || rack.joins
            || rack.stays_down
            || !rack.bmc.is_empty()
            || last.is_some_and(|last| last != FenceAction::On);
        if !self.truth.machines[host.0].powered && !is_excused {
            let what = format!("an operator was told that {host} is on, and it is off");
            self.violate("wishes", what);
        }
    }

    fn host(&self, name: &NodeName) -> Option<Host> {
        self.names.get(name).copied()
    }

    /// What lasts of a request.
    fn wish(&self, request: &Request) -> Option<Wish> {
        Some(match request {
            Request::Maintenance {
                node: None,
                switch: Switch::On,
                ..
            } => Wish::Rest,
            Request::Fence {
                node,
                action: FenceAction::Off,
                ..
            } => Wish::Off(self.host(node)?),
            Request::Standby {
                node,
                switch: Switch::On,
                lifetime: Lifetime::Forever,
                ..
            } => Wish::Standby(self.host(node)?),
            Request::Ban {
                resource,
                node: Some(node),
                expires_ms: None,
                ..
            } => Wish::Ban(resource.clone(), self.host(node)?),
            Request::Run {
                resource,
                switch: Switch::Off,
                ..
            } => Wish::Stopped(resource.clone()),
            Request::Ticket {
                switch: Switch::Off,
                ..
            } => Wish::Stopped("worker1".to_owned()),
            _ => return None,
        })
    }

    /// After this nobody can hold the cluster to that any more.
    fn takes_back(&self, request: &Request, wish: &Wish) -> bool {
        let is_of = |host: &Host| match request {
            Request::Remove { node, .. } => self.host(node) == Some(*host),
            Request::Admit { node, .. } => self.host(&node.name) == Some(*host),
            _ => false,
        };
        match (request, wish) {
            // What only the lost ones knew is lost.
            (Request::Recover { .. }, _)
            // The configuration has both.
            | (Request::Apply { .. }, Wish::Rest | Wish::Stopped(_)) => true,
            (Request::Maintenance { node: None, switch, .. }, Wish::Rest) => *switch == Switch::Off,
            (Request::Fence { node, action, .. }, Wish::Off(host)) => {
                *action != FenceAction::Off && self.host(node) == Some(*host)
            }
            (Request::Standby { node, switch, .. }, Wish::Standby(host)) => {
                *switch == Switch::Off && self.host(node) == Some(*host)
            }
            (
                Request::Clear { resource, .. } | Request::Move { resource, .. },
                Wish::Ban(banned, _),
            ) => resource == banned,
            (Request::Ticket { switch, .. }, Wish::Stopped(_)) => *switch == Switch::On,
            (Request::Run { resource, switch, .. }, Wish::Stopped(stopped)) => {
                *switch == Switch::On && resource == stopped
            }
            (_, Wish::Off(host) | Wish::Standby(host) | Wish::Ban(_, host)) => is_of(host),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use crate::scenario::{Scenario, Shapes};
    use crate::trace::Trace;

    /// The first machine was fenced, and is off; the others are well.
    fn without_the_first(scenario: &Scenario) -> World<'_> {
        let mut world = World::new(scenario, &Fake::Idle, Trace::default());
        world.net.heal_all();
        world.racks[0].fenced = Some(0);
        for (number, machine) in world.truth.machines.iter_mut().enumerate() {
            (machine.powered, machine.daemon) = (number > 0, number > 0);
        }
        world.truth.now = 30 * SECOND;
        world
    }

    /// Seeds 1798122169667 and 1798122171666: he was told that it is on after its power-off, and a slow device was still at that.
    #[test]
    fn who_waits_for_a_slow_device_is_told_nothing_wrong() {
        let scenario = Scenario::draw(1, Shapes::Machines(3));
        let mut world = without_the_first(&scenario);
        let (host, powers) = (Host(0), world.racks[0].powers);
        world.racks[0].devices_until = 40 * SECOND;
        world.has_power(host, powers);
        assert!(world.violation.is_none());
        world.truth.now = 40 * SECOND + POWER_TIME;
        world.has_power(host, powers);
        assert!(world.violation.is_some());
    }

    /// Seed 1798128805263: the only server that reaches its device lost its power while it had it switched on.
    #[test]
    fn who_could_power_it_on_has_time_for_that_after_a_fault() {
        let scenario = Scenario::draw(1, Shapes::Machines(3));
        let mut world = without_the_first(&scenario);
        let (host, powers) = (Host(0), world.racks[0].powers);
        world.truth.machines[1].disturbed = 25 * SECOND;
        world.has_power(host, powers);
        assert!(world.violation.is_none());
        world.truth.now = 25 * SECOND + POWER_TIME;
        world.has_power(host, powers);
        assert!(world.violation.is_some());
    }
}
