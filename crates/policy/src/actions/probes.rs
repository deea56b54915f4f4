//! Probes: finding out where resources run that have no history on a node.

use crate::action::{Task, flag};
use crate::relation::{Side, rel};
use crate::world::{Discover, Kind, NodeIx, Role, RscIx, World};

impl World<'_> {
    pub(super) fn schedule_probes(&mut self) {
        if !self.opts.startup_probes && self.to_probe.is_empty() {
            return;
        }
        let top = self.top.clone();
        for n in 0..self.nodes.len() {
            let node = &self.nodes[n];
            if !node.online {
                if self.opts.startup_probes
                    && self.is_bare_remote(n)
                    && node.remote_rsc.is_some_and(|r| self.rscs[r].failed)
                {
                    self.fence_node(n, "the connection is unrecoverable", false);
                }
                continue;
            }
            if node.unclean || !self.probes_usually(n) && !self.to_probe.contains_key(&n) {
                continue;
            }
            for &r in &top {
                self.probe(r, n);
            }
        }
    }

    /// Whether all that is not known of a node is looked for there.
    fn probes_usually(&self, n: NodeIx) -> bool {
        self.opts.startup_probes && self.nodes[n].probes_allowed
    }

    /// Whether the caller wants it probed there whatever the configuration says, and whether it may be running there.
    fn to_probe(&self, r: RscIx, n: NodeIx) -> Option<bool> {
        let names = self.to_probe.get(&n)?;
        let id = self.rscs[r].id.as_str();
        let found = names.get(id);
        found
            .or_else(|| names.get(crate::facts::failcount_base(id)))
            .map(|wanted| wanted.may_run)
    }

    /// Whether the caller does not trust what its history says of it there.
    fn is_outdated(&self, r: RscIx, n: NodeIx) -> bool {
        let rsc = &self.rscs[r];
        // The result has to end up in the history that is meant, or it would be asked for again and again.
        let name = match rsc.unique {
            true => rsc.id.as_str(),
            false => crate::facts::failcount_base(&rsc.id),
        };
        let wanted = self.to_probe.get(&n).and_then(|names| names.get(name));
        wanted.is_some_and(|wanted| wanted.is_outdated)
    }

    /// Whether a part of it may be running there, and has to be looked for wherever it is allowed.
    fn may_run(&self, r: RscIx, n: NodeIx) -> bool {
        let mut parts = Vec::new();
        if self.to_probe.contains_key(&n) {
            self.leaves(r, &mut parts);
        }
        parts
            .into_iter()
            .any(|part| self.to_probe(part, n) == Some(true))
    }

    pub(crate) fn probe(&mut self, r: RscIx, n: NodeIx) -> bool {
        match self.rscs[r].kind {
            Kind::Primitive => self.probe_primitive(r, n),
            Kind::Group(_) => {
                let mut any = false;
                for at in 0..self.rscs[r].children.len() {
                    any |= self.probe(self.rscs[r].children[at], n);
                }
                any
            }
            Kind::Clone(_) => self.probe_clone(r, n),
            Kind::Bundle(_) => self.probe_bundle(r, n),
        }
    }

    fn probe_all(&mut self, list: &[RscIx], n: NodeIx) -> bool {
        let mut any = false;
        for &r in list {
            any |= self.probe(r, n);
        }
        any
    }

    fn probe_clone(&mut self, r: RscIx, n: NodeIx) -> bool {
        if self.rscs[r].exclusive_discovery {
            let cell = self.rscs[r].allowed[n];
            if !cell.allowed || cell.discover != Discover::Exclusive {
                self.rscs[r].allowed[n].allowed = false;
                if !self.may_run(r, n) {
                    return false;
                }
            }
        }
        if !self.given.contains_key(&r) {
            let mut instances = self.rscs[r].children.clone();
            instances.sort_by_key(|&i| self.rscs[i].instance);
            let mut given = vec![None; self.nodes.len()];
            for &i in &instances {
                if let Some(n) = self.assigned_node(i) {
                    given[n].get_or_insert(i);
                }
            }
            self.rscs[r].children = instances;
            self.given.insert(r, given);
        }
        if self.rscs[r].unique {
            return self.probe_all(&self.rscs[r].children.clone(), n);
        }
        let here = self.given.get(&r).and_then(|given| given[n]);
        match here.or(self.rscs[r].children.first().copied()) {
            Some(i) => self.probe(i, n),
            None => false,
        }
    }

    /// Whether a resource is to go from the node where it is.
    fn leaves_its_node(&self, r: RscIx) -> bool {
        let (current, assigned) = (self.current_node(r), self.rscs[r].assigned);
        current.is_some() && assigned.is_some() && current != assigned
    }

    /// A guest that a resource carries, if it carries one.
    fn carries_guest(&self, r: RscIx) -> bool {
        self.rscs[r]
            .fillers
            .iter()
            .any(|&f| self.rscs[f].remote_connection)
    }

    fn probe_wanted(&mut self, r: RscIx, n: NodeIx) -> bool {
        let rsc = &self.rscs[r];
        if self.is_remote(n)
            && (rsc.fence_device
                || rsc.remote_connection
                || self.carries_guest(r) && self.is_guest(n))
        {
            return false;
        }
        if rsc.container.is_some() && !rsc.remote_connection {
            return false;
        }
        let is_known = self.is_known(r, n) || self.known_by_peer(r, n);
        if rsc.removed || is_known && !self.is_outdated(r, n) {
            return false;
        }
        let to_probe = self.to_probe(r, n);
        if to_probe.is_none() && !self.probes_usually(n) {
            return false;
        }
        let cell = rsc.allowed[n];
        let exclusive = rsc.exclusive_discovery || self.rscs[self.uber(r)].exclusive_discovery;
        let elsewhere = exclusive && (!cell.allowed || cell.discover != Discover::Exclusive);
        if to_probe != Some(true) && (elsewhere || cell.discover == Discover::Never) {
            return false;
        }
        if self.is_guest(n) {
            let guest = self.nodes[n]
                .remote_rsc
                .and_then(|c| self.rscs[c].container);
            if let Some(guest) = guest {
                let stopped = self.rscs[guest].role == Role::Stopped;
                if stopped && (self.rscs[guest].failed || self.rscs[guest].assigned.is_none()) {
                    return false;
                }
                // What is to start waits until the guest is known to be down: for its stop, or the probes of its machine.
                if stopped || self.rscs[guest].next_role == Role::Stopped {
                    let top = self.uber(r);
                    self.order_tasks((guest, Task::Stop), (top, Task::Start), rel::ORDERED);
                    return false;
                }
                // A container that fails or goes elsewhere starts empty: nothing to find in it.
                if self.rscs[guest].failed || self.leaves_its_node(guest) {
                    let (host, _, _) = self.active_node(guest);
                    if self.rscs[guest].failed || !self.can_migrate(guest, host) {
                        let top = self.uber(r);
                        self.order_tasks((guest, Task::Stop), (top, Task::Start), rel::ORDERED);
                    }
                    return false;
                }
            }
        }
        true
    }

    /// Of interchangeable instances, what is known of one is known of all.
    fn known_by_peer(&self, r: RscIx, n: NodeIx) -> bool {
        let top = self.uber(r);
        if self.rscs[r].unique || !self.is_known(top, n) {
            return false;
        }
        let base = crate::facts::failcount_base(&self.rscs[r].id);
        let mut leaves = Vec::new();
        self.leaves(top, &mut leaves);
        leaves
            .into_iter()
            .any(|p| self.is_known(p, n) && crate::facts::failcount_base(&self.rscs[p].id) == base)
    }

    fn ordering_top(&self, r: RscIx) -> RscIx {
        let top = self.uber(r);
        if self.is_clone(top) { top } else { r }
    }

    fn probe_primitive(&mut self, r: RscIx, n: NodeIx) -> bool {
        if !self.probe_wanted(r, n) {
            return false;
        }
        let probe = self.action(r, Task::Monitor, 0, Some(n), false);
        self.actions[probe].flags &= !flag::OPTIONAL;
        self.order_vs_unfence(r, n, probe, rel::ORDERED);
        let here = self.rscs[r].running.contains(&n);
        let expected = if !here {
            Some(7)
        } else if self.rscs[r].role == Role::Promoted {
            Some(8)
        } else {
            None
        };
        if expected.is_some() {
            self.actions[probe].target_rc = expected;
        }
        let top = self.ordering_top(r);
        let mut flags = rel::ORDERED;
        if !self.actions[probe].is(flag::RUNNABLE) && self.rscs[top].running.is_empty() {
            flags |= rel::UNRUNNABLE_BLOCKS;
        }
        self.order_sides(
            Side::Action(probe, Some(r)),
            Side::Rsc(top, Task::Start, 0),
            flags,
        );
        self.order_sides(
            Side::Action(probe, Some(r)),
            Side::Rsc(top, Task::Reload, 0),
            rel::ORDERED,
        );
        true
    }
}
