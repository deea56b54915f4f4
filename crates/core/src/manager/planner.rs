//! Where plans are made.
//!
//! A plan follows from the information base alone. For a few hosts it takes a millisecond, and is made in the step that wants it. For a
//! thousand it takes longer than the detection time: a leader that planned in its own step would be silent meanwhile, lose the
//! lead, and its successor after it. There the shell makes the plan on another thread (`Effect::Plan`), and the steps go on. When it is
//! back, it counts only if nothing in the question has changed. Decision 0062.

use std::sync::Arc;

use quorate_model::cib::Cib;
use quorate_scheduler::{Memory, Options};

use crate::api::event::Effect;
use crate::api::plan::{Plan, PlanId, PlanRequest, Question, Scheduler, Use};
use crate::base::ids::Term;
use crate::manager::outbox::Outbox;

/// So many plans in a row may be of no use when they are back. Where news never stops the next one is made in the step: a late heartbeat
/// is better than never to decide.
const WASTED_MAX: u32 = 5;

/// An answer that is older helps nobody, seconds.
const RECENT_S: i64 = 10;

/// Makes the plans of a leader for one use.
pub struct Planner {
    what_for: Use,
    term: Term,
    scheduler: Scheduler,
    memory: Arc<Memory>,
    last: u64,
    /// On its way.
    wanted: Option<(u64, Arc<Question>)>,
    /// Back, and not used up: two at most.
    made: Vec<(u64, Arc<Question>, Plan)>,
    wasted: u32,
}

impl Default for Planner {
    fn default() -> Self {
        Self::new(Use::Transition, Term(0), Memory::schedule)
    }
}

impl Planner {
    /// For a leader that begins.
    #[must_use]
    pub fn new(what_for: Use, term: Term, scheduler: Scheduler) -> Self {
        Self {
            what_for,
            term,
            scheduler,
            memory: Arc::default(),
            last: 0,
            wanted: None,
            made: Vec::new(),
            wasted: 0,
        }
    }

    /// A plan is being made: there is no use in asking now.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        self.wanted.is_some()
    }

    /// The number of the question that is being answered.
    #[must_use]
    pub fn awaited(&self) -> Option<u64> {
        self.wanted.as_ref().map(|it| it.0)
    }

    /// The question of a number and its plan, if that is back and not used up.
    pub(crate) fn answer_to(&self, number: u64) -> Option<(&Question, &Plan)> {
        let made = self.made.iter().find(|it| it.0 == number)?;
        Some((&made.1, &made.2))
    }

    /// The plan for this; `None`: it is being made, and the same has to be asked again when it is there.
    pub fn plan(
        &mut self,
        cib: &Cib,
        options: &Options,
        is_aside: bool,
        out: &mut Outbox,
    ) -> Option<Plan> {
        if let Some((.., plan)) = self.made.iter().find(|(_, of, _)| of.is(cib, options)) {
            return Some(plan.clone());
        }
        if !is_aside || self.wasted >= WASTED_MAX {
            return Some((self.scheduler)(&self.memory, cib, options));
        }
        self.want(cib, options, out);
        None
    }

    /// The last plan that was made, though the cluster may have gone on since: for those who look themselves whether what it says still
    /// holds. Not one that was made under other options of the cluster: a maintenance may have begun. Each is given once; `None`: it is being made.
    pub fn recent(
        &mut self,
        cib: &Cib,
        options: &Options,
        is_aside: bool,
        out: &mut Outbox,
    ) -> Option<Plan> {
        if !is_aside {
            return Some((self.scheduler)(&self.memory, cib, options));
        }
        let is_recent = |asked: &Question| {
            (options.now - asked.options.now).abs() <= RECENT_S
                && asked.cib.configuration.options == cib.configuration.options
        };
        let made = self.made.pop().filter(|(_, asked, _)| is_recent(asked));
        let made = made.map(|(.., plan)| plan);
        if made.is_none() {
            self.want(cib, options, out);
        }
        made
    }

    fn want(&mut self, cib: &Cib, options: &Options, out: &mut Outbox) {
        if self.is_busy() {
            return;
        }
        // What was asked before has another answer now; one that belongs to this one may stay.
        if self.made.len() > 1 {
            self.made.remove(0);
        }
        self.last += 1;
        let question = Arc::new(Question {
            cib: cib.clone(),
            options: options.clone(),
        });
        self.wanted = Some((self.last, Arc::clone(&question)));
        out.effect(Effect::Plan(PlanRequest {
            id: PlanId {
                term: self.term,
                what_for: self.what_for,
                number: self.last,
            },
            scheduler: self.scheduler,
            memory: Arc::clone(&self.memory),
            question,
        }));
    }

    /// A plan is back.
    pub fn made(&mut self, id: PlanId, plan: Plan) {
        let is_it = |(number, _): &mut (u64, _)| *number == id.number;
        if id.term == self.term
            && let Some((_, question)) = self.wanted.take_if(is_it)
        {
            self.made.push((id.number, question, plan));
            self.wasted += 1;
        }
    }

    /// The plans that are back have been used.
    pub fn used(&mut self) {
        self.made.clear();
        self.wasted = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::plan::{Plan, PlanRequest, Use};

    fn scheduler(_: &Memory, _: &Cib, options: &Options) -> Plan {
        Plan {
            recheck_at: Some(options.now),
            ..Plan::default()
        }
    }

    fn request(out: &mut Outbox) -> PlanRequest {
        match out.effects.pop() {
            Some(Effect::Plan(request)) => request,
            other => panic!("{other:?}"),
        }
    }

    fn at(now: i64) -> Options {
        Options {
            now,
            ..Options::default()
        }
    }

    fn cib(node: &str) -> Cib {
        let text = format!("node {node}\n");
        Cib {
            configuration: quorate_model::crm::parse(&text).0.into_configuration(),
            ..Cib::default()
        }
    }

    #[test]
    fn a_plan_counts_only_for_the_question_that_it_was_made_for() {
        let mut planner = Planner::new(Use::Transition, Term(3), scheduler);
        let out = &mut Outbox::default();
        assert_eq!(planner.plan(&cib("a"), &at(1), true, out), None);
        let first = request(out);
        assert_eq!(planner.plan(&cib("a"), &at(2), true, out), None);
        assert!(out.effects.is_empty(), "it is being made already");

        planner.made(first.id, first.make());
        let plan = planner.plan(&cib("a"), &at(3), true, out);
        assert_eq!(plan.and_then(|plan| plan.recheck_at), Some(1));
        assert_eq!(planner.plan(&cib("b"), &at(3), true, out), None);
        let second = request(out);
        planner.made(first.id, first.make());
        assert!(planner.is_busy(), "that was another one");
        planner.made(second.id, second.make());
        assert!(planner.plan(&cib("b"), &at(3), true, out).is_some());
    }

    #[test]
    fn where_news_never_stops_the_plan_is_made_at_once() {
        let mut planner = Planner::new(Use::Transition, Term(3), scheduler);
        let out = &mut Outbox::default();
        let mut asked = 0;
        while planner
            .plan(&cib(&format!("n{asked}")), &at(1), true, out)
            .is_none()
        {
            let request = request(out);
            planner.made(request.id, request.make());
            asked += 1;
        }
        assert_eq!(asked, WASTED_MAX);
    }

    /// Seed 1798252328310: a node was fenced by a plan from before the maintenance.
    #[test]
    fn a_plan_from_before_a_maintenance_is_not_recent() {
        let mut planner = Planner::new(Use::Fencing, Term(3), scheduler);
        let out = &mut Outbox::default();
        assert_eq!(planner.recent(&cib("a"), &at(1), true, out), None);
        let asked = request(out);
        planner.made(asked.id, asked.make());
        let resting = cib("a\nproperty maintenance-mode=true");
        assert_eq!(planner.recent(&resting, &at(2), true, out), None);
        assert_eq!(request(out).id.number, 2);
    }

    #[test]
    fn a_recent_plan_is_given_once_whatever_else_has_changed() {
        let mut planner = Planner::new(Use::Fencing, Term(3), scheduler);
        let out = &mut Outbox::default();
        assert_eq!(planner.recent(&cib("a"), &at(1), true, out), None);
        let asked = request(out);
        planner.made(asked.id, asked.make());
        let plan = planner.recent(&cib("b"), &at(5), true, out);
        assert_eq!(plan.and_then(|plan| plan.recheck_at), Some(1));
        assert_eq!(planner.recent(&cib("b"), &at(5), true, out), None);
        let asked = request(out);
        assert_eq!(asked.id.number, 2);
        planner.made(asked.id, asked.make());
        assert_eq!(planner.recent(&cib("b"), &at(60), true, out), None);
    }
}
