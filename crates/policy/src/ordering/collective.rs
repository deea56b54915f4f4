//! Relations of groups, clones and bundles: what their parts do decides.

use super::update::{Changed, Push, Trail};
use crate::action::{Task, flag};
use crate::relation::rel;
use crate::score::is_true;
use crate::world::{ActIx, Kind, NodeIx, Role, RscIx, World};

impl World<'_> {
    /// Flags of an action as its resource's kind sees them.
    pub(crate) fn action_flags(&mut self, a: ActIx, node: Option<NodeIx>) -> u32 {
        let Some(r) = self.actions[a].rsc else {
            return self.actions[a].flags;
        };
        match self.rscs[r].kind {
            Kind::Primitive => self.actions[a].flags,
            Kind::Group(_) => self.group_flags(r, a, node),
            Kind::Clone(_) => {
                // With a thousand instances it is asked a thousand times, mostly without any change in between.
                let known = self.clone_flags.get(&a).filter(|_| node.is_none());
                if let Some((_, flags)) = known.filter(|(at, _)| *at == self.actions.changes()) {
                    return *flags;
                }
                let instances = self.rscs[r].children.clone();
                let flags = self.instance_flags(a, &instances, node);
                if node.is_none() {
                    self.clone_flags.insert(a, (self.actions.changes(), flags));
                }
                flags
            }
            Kind::Bundle(_) => self.bundle_flags(r, a, node),
        }
    }

    /// Clears a flag; one that is clear already is no change.
    fn clear(&mut self, a: ActIx, flag: u32) {
        if self.actions[a].is(flag) {
            self.actions[a].flags &= !flag;
        }
    }

    fn group_flags(&mut self, r: RscIx, a: ActIx, node: Option<NodeIx>) -> u32 {
        let mut flags = flag::OPTIONAL | flag::RUNNABLE | flag::PSEUDO;
        let own = self.actions[a].task;
        let task = own.begun();
        for at in 0..self.rscs[r].children.len() {
            let m = self.rscs[r].children[at];
            match self.find_action(m, task, node) {
                Some(ma) => {
                    let mf = self.action_flags(ma, node);
                    if flags & flag::OPTIONAL != 0 && mf & flag::OPTIONAL == 0 {
                        flags &= !flag::OPTIONAL;
                        self.clear(a, flag::OPTIONAL);
                    }
                    if task != own && flags & flag::RUNNABLE != 0 && mf & flag::RUNNABLE == 0 {
                        flags &= !flag::RUNNABLE;
                        self.clear(a, flag::RUNNABLE);
                    }
                }
                None => {
                    if !matches!(task, Task::Stop | Task::Demote) {
                        flags &= !flag::RUNNABLE;
                    }
                }
            }
        }
        flags
    }

    /// What an action of a collective resource is about; of a notification, what it tells. A point at which
    /// all is done stands for what primitives did; instances that are groups have such a point themselves.
    fn told_task(&self, a: ActIx, instances: &[RscIx]) -> Task {
        let action = &self.actions[a];
        let mut task = action.task;
        if matches!(task, Task::Notify | Task::Notified)
            && let Some((_, rest)) = action.key.rsplit_once("_notify_")
        {
            task = Task::parse(rest.split('_').next().unwrap_or_default());
        }
        if instances.first().is_some_and(|&i| self.is_primitive(i)) {
            task.begun()
        } else {
            task
        }
    }

    pub(crate) fn instance_flags(
        &mut self,
        a: ActIx,
        instances: &[RscIx],
        node: Option<NodeIx>,
    ) -> u32 {
        let mut flags = flag::OPTIONAL | flag::RUNNABLE | flag::PSEUDO;
        let mut any_runnable = false;
        let task = self.told_task(a, instances);
        let are_primitives = instances.iter().all(|&i| self.is_primitive(i));
        let clone = self.actions[a].rsc.filter(|&r| self.is_clone(r));
        let found = match (clone, node) {
            (Some(clone), Some(n)) if are_primitives => self.find_actions_on(clone, task, n),
            _ => {
                let found = instances.iter().map(|&i| {
                    let place = node.filter(|_| self.is_primitive(i));
                    self.find_action(i, task, place)
                });
                found.flatten().collect()
            }
        };
        for ia in found {
            let f = self.action_flags(ia, node);
            if flags & flag::OPTIONAL != 0 && f & flag::OPTIONAL == 0 {
                flags &= !flag::OPTIONAL;
                self.clear(a, flag::OPTIONAL);
            }
            any_runnable |= f & flag::RUNNABLE != 0;
        }
        if !any_runnable {
            flags &= !flag::RUNNABLE;
            if node.is_none() {
                self.clear(a, flag::RUNNABLE);
            }
        }
        flags
    }

    fn bundle_flags(&mut self, r: RscIx, a: ActIx, node: Option<NodeIx>) -> u32 {
        let task = self.actions[a].task.begun();
        let by_child = matches!(task, Task::Promote | Task::Demote | Task::Notify);
        if by_child && let Some(child) = self.bundle(r).child {
            let instances = self.rscs[child].children.clone();
            let flags = self.instance_flags(a, &instances, node);
            return flags;
        }
        let containers = self.instances(r);
        self.instance_flags(a, &containers, node)
    }

    pub(super) fn update_collective(&mut self, push: Push, trail: &mut Trail) -> Changed {
        let Push {
            first, then, node, ..
        } = push;
        let Some(r) = self.actions[then].rsc else {
            return Changed::default();
        };
        if self.can_interleave(first, then) {
            self.pairs_only(first, then, push.kind);
            return self.update_interleaved(r, push, trail);
        }
        let mut changed = self.update_single(push, trail);
        let task = self.actions[then].task;
        for i in self.instances(r) {
            let Some(then) = self.find_action(i, task, node) else {
                continue;
            };
            if self.action_flags(then, node) & flag::RUNNABLE == 0 {
                continue;
            }
            let one = self.update_ordered(Push { then, ..push }, trail);
            changed.merge(one);
            if one.then {
                for after in self.actions[then].after.clone().into_iter().rev() {
                    self.update_deep(after, trail);
                }
            }
        }
        changed
    }

    /// Where replicas pair up, an optional order after the request of a bundle that notifies (it has no
    /// confirmation of its own) is about the pairs: the bundles as a whole do not wait.
    fn pairs_only(&mut self, first: ActIx, then: ActIx, kind: u32) {
        let notifying = self.actions[first]
            .rsc
            .is_some_and(|f| self.is_bundle(f) && self.rscs[f].notify);
        if notifying && kind == rel::ORDERED {
            let before = &mut self.actions[then].before;
            for input in before.iter_mut().filter(|i| **i == (first, rel::ORDERED)) {
                input.1 = rel::NONE;
            }
        }
    }

    /// The first is the start of a clone of which all instances are stopped before that, and none for a failure: it counts for what follows
    /// on any node, not only where an instance starts.
    pub(super) fn is_interrupted(&mut self, first: ActIx, then: ActIx) -> bool {
        let clone = self.actions[first].rsc.filter(|&r| self.is_clone(r));
        let Some(clone) = clone.filter(|_| self.own_rules) else {
            return false;
        };
        let is_own = self.actions[then].rsc.is_none_or(|r| self.uber(r) == clone);
        let task = self.told_task(first, &self.rscs[clone].children);
        if is_own || task.begun() != Task::Start || self.can_interleave(first, then) {
            return false;
        }
        let mut is_active = false;
        for at in 0..self.rscs[clone].children.len() {
            let instance = self.rscs[clone].children[at];
            if self.rscs[instance].running.is_empty() {
                continue;
            }
            // The stop of a restart becomes due only when its start is judged.
            let is_starting = self.rscs[instance].start_pending;
            let stops = [Task::Stop, Task::Start].into_iter().any(|task| {
                let action = self.find_action(instance, task, None);
                let action = action.filter(|_| task == Task::Stop || !is_starting);
                action.is_some_and(|a| self.action_flags(a, None) & flag::OPTIONAL == 0)
            });
            if !stops || self.rscs[instance].failed {
                return false;
            }
            is_active = true;
        }
        is_active
    }

    fn can_interleave(&self, first: ActIx, then: ActIx) -> bool {
        let (Some(f), Some(t)) = (self.actions[first].rsc, self.actions[then].rsc) else {
            return false;
        };
        if f == t || !self.is_cloned(f) || !self.is_cloned(t) {
            return false;
        }
        let down = matches!(self.actions[then].task, Task::Stop | Task::Demote);
        let who = if down { f } else { t };
        is_true(self.meta(who, "interleave"))
    }

    fn update_interleaved(&mut self, r: RscIx, push: Push, trail: &mut Trail) -> Changed {
        let Push {
            first,
            then,
            node,
            kind,
            ..
        } = push;
        let mut changed = Changed::default();
        let Some(first_clone) = self.actions[first].rsc else {
            return changed;
        };
        // What comes down goes with the instance where it is now; a notification stands for what it tells of.
        let key = &self.actions[first].key;
        let current = key.ends_with("_stopped_0") || key.ends_with("_demoted_0");
        let first_task = self.told_task(first, &self.instances(first_clone));
        let then_task = self.actions[then].task;
        for i in self.instances(r) {
            let Some(other) = self.compatible_instance(i, first_clone, Role::Unknown, current)
            else {
                if !current
                    && kind & (rel::UNRUNNABLE_BLOCKS | rel::FIRST_IMPLIES_THEN) != 0
                    && self.assigned_node(i).is_some()
                {
                    self.note_unpaired(r, i, first_clone);
                    self.give(i, None, true, crate::placement::IfNone::Stop);
                    changed.then = true;
                }
                continue;
            };
            let Some(fa) = self.instance_action(other, first_task, node, true) else {
                continue;
            };
            let Some(ta) = self.instance_action(i, then_task, node, false) else {
                continue;
            };
            if self.order(fa, ta, kind) {
                changed.merge(Changed {
                    first: true,
                    then: true,
                });
            }
            let pair = Push {
                first: fa,
                then: ta,
                given: self.action_flags(fa, node),
                ..push
            };
            changed.merge(self.update_ordered(pair, trail));
        }
        changed
    }

    /// The action of an instance that an interleaved order means; of a bundle's replica, what runs inside.
    fn instance_action(
        &self,
        i: RscIx,
        task: Task,
        node: Option<NodeIx>,
        for_first: bool,
    ) -> Option<ActIx> {
        let inside = if for_first {
            !matches!(task, Task::Stop | Task::Stopped)
        } else {
            matches!(
                task,
                Task::Promote | Task::Promoted | Task::Demote | Task::Demoted
            )
        };
        if inside && let Some(inner) = self.inside(i) {
            return self.find_action(inner, task, None);
        }
        self.find_action(i, task, node)
    }
}
