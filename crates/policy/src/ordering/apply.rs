//! From constraints to relations between actions.

use crate::action::{Action, Task, flag};
use crate::relation::{OrderCon, Side, rel};
use crate::score::INF;
use crate::world::{ActIx, Role, RscIx, World};

impl World<'_> {
    pub fn apply_orderings(&mut self) {
        let mut orders = std::mem::take(&mut self.orders);
        orders.retain(|con| !self.order_at_rest(con));
        for con in &orders {
            self.apply_order(con);
        }
        orders.append(&mut self.orders);
        self.orders = orders;
        for a in (0..self.actions.len()).rev() {
            self.block_dependents(a);
        }
        self.order_probes();
        self.update_all();
        if self.own_rules {
            self.update_until_settled();
            self.block_behind_demotions();
            self.block_behind_failures();
        }
        if self.have_remote {
            self.disable_invalid();
        }
    }

    fn update_all(&mut self) {
        for a in (0..self.actions.len()).rev() {
            if !self.actions[a].rsc.is_some_and(|r| self.at_rest(r)) {
                self.update_action(a);
            }
        }
    }

    /// What a group or clone does follows from what its parts do, and is found out only when somebody asks. So a part's action that becomes
    /// due late does not reach those that have asked before, and how far a restart goes would depend on the order of the configuration.
    fn update_until_settled(&mut self) {
        let verdicts = |world: &Self| -> Vec<u32> {
            let all = 0..world.actions.len();
            all.map(|a| world.actions[a].flags & (flag::OPTIONAL | flag::RUNNABLE))
                .collect()
        };
        // Each pass gets past one more of a chain of them, and back.
        let is_collective = |r: &&RscIx| !self.is_primitive(**r) && !self.at_rest(**r);
        for _ in 0..2 * self.top.iter().filter(is_collective).count() {
            let before = verdicts(self);
            self.update_all();
            if verdicts(self) == before {
                return;
            }
        }
    }

    /// Nothing starts, or is promoted, on top of what has failed and is not recovered, since it is left alone: it counts as active, and may be anything.
    fn block_behind_failures(&mut self) {
        for a in 0..self.actions.len() {
            let action = &self.actions[a];
            let begins = matches!(action.task, Task::Start | Task::Promote);
            if !begins || !action.is(flag::RUNNABLE) || action.is(flag::OPTIONAL) {
                continue;
            }
            let needs = action
                .before
                .iter()
                .filter(|(_, flags)| flags & rel::UNRUNNABLE_BLOCKS != 0);
            // What comes after a group waits for the point at which all its members run.
            let members = |first: &Action| match (first.task, first.rsc) {
                (Task::Start, Some(r)) => vec![r],
                (Task::Started, Some(r)) if self.is_group(r) => self.rscs[r].children.clone(),
                _ => Vec::new(),
            };
            let mut needed = needs.flat_map(|(first, _)| members(&self.actions[*first]));
            let is_broken = |r: &RscIx| {
                let rsc = &self.rscs[*r];
                self.is_primitive(*r) && rsc.failed && !rsc.managed && Some(*r) != action.rsc
            };
            if let Some(broken) = needed.find(is_broken) {
                let reason = format!("{} has failed, and is left alone", self.rscs[broken].id);
                let (task, whole) = (action.task, action.rsc.filter(|r| !self.is_primitive(*r)));
                self.block(a, &reason);
                // A clone's instances and a group's members do not wait for a point that cannot be reached.
                for own in 0..whole.map_or(0, |_| self.actions.len()) {
                    let action = &self.actions[own];
                    let is_due = action.is(flag::RUNNABLE) && !action.is(flag::OPTIONAL);
                    let is_part = |(whole, part)| self.contains(whole, part);
                    if is_due && action.task == task && whole.zip(action.rsc).is_some_and(is_part) {
                        self.block(own, &reason);
                    }
                }
            }
        }
    }

    /// An instance that cannot be demoted is not stopped either, and no other one is promoted.
    fn block_behind_demotions(&mut self) {
        let mut demotions: Vec<ActIx> = (0..self.actions.len()).collect();
        demotions.retain(|&a| self.actions[a].task == Task::Demote);
        // What is blocked behind one may block another one that was passed.
        let next = |world: &Self, open: &[ActIx]| {
            let mut open = open.iter().enumerate();
            open.find_map(|(at, &a)| Some((at, world.cannot_demote(a)?)))
        };
        while let Some((at, own)) = next(self, &demotions) {
            demotions.remove(at);
            let reason = format!("{} cannot be demoted", self.rscs[own].id);
            for a in 0..self.actions.len() {
                let action = &self.actions[a];
                let follows = action.rsc.is_some_and(|r| match action.task {
                    Task::Stop => r == own,
                    task => task == Task::Promote && self.uber(r) == self.uber(own),
                });
                if follows && action.is(flag::RUNNABLE) && !action.is(flag::OPTIONAL) {
                    self.block(a, &reason);
                }
            }
        }
    }

    /// The instance, if this is a demotion that is due on a node that is there, and cannot be done.
    pub(super) fn cannot_demote(&self, a: ActIx) -> Option<RscIx> {
        let action = &self.actions[a];
        if action.task != Task::Demote || action.is(flag::OPTIONAL) || action.is(flag::RUNNABLE) {
            return None;
        }
        let (r, node) = (action.rsc?, &self.nodes[action.node?]);
        let is_due = self.is_primitive(r) && self.rscs[r].managed;
        (is_due && node.online && !node.unclean).then_some(r)
    }

    /// The next action of a resource that one side of a constraint means, the latest made first: the last one before
    /// `end` in its index, which is moved there.
    fn side_action(
        &self,
        r: RscIx,
        task: Task,
        interval_ms: i64,
        end: &mut usize,
    ) -> Option<ActIx> {
        let told = matches!(task, Task::Notify | Task::Notified);
        let index = &self.rscs[r].index[..*end];
        *end = index.iter().rposition(|e| {
            e.task == task
                && e.interval_ms == interval_ms
                && !(told && self.actions[e.a].key.contains("_notify_"))
        })?;
        Some(index[*end].a)
    }

    fn apply_order(&mut self, con: &OrderCon) {
        match (&con.first, &con.then) {
            (Side::Action(a, _), Side::Action(b, _)) => {
                self.order(*a, *b, con.flags);
            }
            (Side::Action(a, _), Side::Rsc(r, task, interval)) => {
                self.order_before_tasks(*a, *r, *task, *interval, con);
            }
            (Side::Rsc(r, task, interval), then) => {
                let mut end = self.rscs[*r].index.len();
                let mut next = self.side_action(*r, *task, *interval, &mut end);
                if next.is_none() {
                    let same = matches!(then, Side::Rsc(t, ..) if t == r)
                        || matches!(then, Side::Action(_, Some(t)) if t == r);
                    if same {
                        return;
                    }
                    let role = self.state(*r, true);
                    if (*task == Task::Stop && role == Role::Stopped)
                        || (*task == Task::Demote && role == Role::Unpromoted)
                    {
                        return;
                    }
                    next = Some(self.action(*r, *task, *interval, None, true));
                    end = 0;
                }
                while let Some(first) = next {
                    match then {
                        Side::Action(b, _) => {
                            self.order(first, *b, con.flags);
                        }
                        Side::Rsc(t, task, interval) => {
                            self.order_before_tasks(first, *t, *task, *interval, con);
                        }
                    }
                    next = self.side_action(*r, *task, *interval, &mut end);
                }
            }
        }
    }

    fn order_before_tasks(
        &mut self,
        first: ActIx,
        r: RscIx,
        task: Task,
        interval_ms: i64,
        con: &OrderCon,
    ) {
        let mut flags = con.flags;
        let action = &self.actions[first];
        if flags & rel::IF_UNMIGRATABLE != 0 && action.is(flag::MIGRATABLE) {
            return;
        }
        if action.rsc == Some(r) && action.is(flag::MIGRATION_ABORT) {
            flags &= !rel::FIRST_IMPLIES_THEN;
        }
        let mut end = self.rscs[r].index.len();
        while let Some(then) = self.side_action(r, task, interval_ms, &mut end) {
            self.order(first, then, flags);
        }
    }

    /// What must be where something is that cannot get there cannot get there either.
    pub(super) fn block_dependents(&mut self, a: ActIx) {
        if !self.have_colocations {
            return;
        }
        let action = &self.actions[a];
        if action.is(flag::RUNNABLE) {
            return;
        }
        let start = action.task == Task::Start;
        if !start && action.task != Task::Promote {
            return;
        }
        let Some(own) = action.rsc else { return };
        let task = action.task;
        let mut r = self.uber(own);
        if let Some(p) = self.rscs[r].parent {
            r = p;
        }
        for &c in &self.rscs[r].children {
            match self.find_action(c, task, None) {
                Some(b) if !self.actions[b].is(flag::RUNNABLE) => {}
                _ => return,
            }
        }
        for c in self.colocations_with(r) {
            let con = &self.colocations[c];
            if con.score < INF || (!start && con.primary_role != Role::Promoted) {
                continue;
            }
            let task = if con.dependent_role == Role::Promoted {
                Task::Promote
            } else {
                Task::Start
            };
            let dependent = con.dependent;
            self.mark_blocked(dependent, task, own);
        }
    }

    fn mark_blocked(&mut self, r: RscIx, task: Task, why: RscIx) {
        let reason = format!("colocation with {}", self.rscs[why].id);
        for a in self.rscs[r].actions.clone().into_iter().rev() {
            if self.actions[a].task == task && self.actions[a].is(flag::RUNNABLE) {
                self.block(a, &reason);
            }
        }
        for c in self.rscs[r].children.clone() {
            self.mark_blocked(c, task, why);
        }
    }

    fn block(&mut self, a: ActIx, reason: &str) {
        self.actions[a].flags &= !flag::RUNNABLE;
        self.set_reason(a, Some(reason), false);
        self.block_dependents(a);
        self.update_action(a);
        if self.own_rules {
            // What is ordered after it may have been judged already.
            for at in 0..self.actions[a].after.len() {
                self.update_action(self.actions[a].after[at]);
            }
        }
    }

    /// Orders that cannot be meant: something inside a guest against the guest's own container.
    fn disable_invalid(&mut self) {
        for a in 0..self.actions.len() {
            let Some(then_rsc) = self.actions[a].rsc else {
                continue;
            };
            for at in 0..self.actions[a].before.len() {
                let (first, flags) = self.actions[a].before[at];
                if flags & rel::GUEST_ALLOWED != 0 {
                    continue;
                }
                let f = &self.actions[first];
                let (Some(first_rsc), Some(n)) = (f.rsc, f.node) else {
                    continue;
                };
                if !self.is_guest(n) || !matches!(f.task, Task::Stop | Task::Demote | Task::Start) {
                    continue;
                }
                let container = self.nodes[n]
                    .remote_rsc
                    .and_then(|c| self.rscs[c].container);
                let carries =
                    container == Some(then_rsc) || self.nodes[n].remote_rsc == Some(then_rsc);
                if carries && f.task == Task::Start && self.actions[a].task == Task::Start {
                    // What makes the guest cannot wait for what runs in it.
                    self.actions[a].before[at].1 = rel::NONE;
                    continue;
                }
                let bundled = self.bundled(then_rsc) && self.bundled(first_rsc);
                if container == Some(then_rsc)
                    && self.actions[a].task == Task::Stop
                    && !bundled
                    && f.is(flag::PSEUDO)
                {
                    self.actions[a].before[at].1 = rel::NONE;
                }
            }
        }
    }
}
