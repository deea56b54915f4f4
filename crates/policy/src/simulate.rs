//! What would happen: a plan carried out on paper, and the words that `crm_simulate -S` says about it.

mod answer;
mod element;
pub(crate) mod execute;
mod inject;
mod number;
mod told;

pub use crate::graph_xml::DotDetail;
pub(crate) use element::Element;
pub use inject::{Changed, Injection, Outcome, inject};
pub(crate) use number::Number;
pub use told::Told;

use crate::world::World;
use crate::{Options, decided, facts, time};
use answer::Answer;
use quorate_model::cib::Cib;
use std::collections::BTreeSet;

/// How the answer is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Format {
    /// Lines for people.
    #[default]
    Text,
    /// The elements inside the peer's `pacemaker-result`.
    Xml,
}

/// What the caller wants to see.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// When the decision is taken.
    pub options: Options,
    /// How the answer is written.
    pub format: Format,
    /// The time as the caller wrote it, repeated at the head.
    pub time_text: Option<String>,
    /// Show the status (and what happened to it), decide nothing.
    pub status_only: bool,
    /// Stop before carrying it out.
    pub plan_only: bool,
    /// Show the attributes of nodes with each status.
    pub attributes: bool,
    /// Show fail counts and failed actions with each status.
    pub failures: bool,
    /// Collect scores.
    pub scores: bool,
    /// Write the action graph as XML.
    pub graph: bool,
    /// Write the action graph for Graphviz.
    pub dot: Option<DotDetail>,
    /// Capacities before and after.
    pub utilization: bool,
    /// What happened to the information base before the decision.
    pub changed: Option<Changed>,
    /// Operations that fail when the plan is carried out, and end that.
    pub failing: Vec<Outcome>,
}

impl Request {
    fn wants_numbers(&self) -> bool {
        self.scores || self.utilization
    }

    fn wants(&self, number: &Number) -> bool {
        match number {
            Number::Placement { .. } | Number::Promotion { .. } => self.scores,
            Number::Capacity { .. } | Number::Use { .. } => self.utilization,
        }
    }
}

/// The answer.
#[derive(Debug, Clone, Default)]
pub struct Simulation {
    /// What is told, in the format that was asked for.
    pub text: String,
    /// The action graph as XML.
    pub graph: String,
    /// The scores and capacities that were asked for, a line each.
    pub numbers: Vec<String>,
    /// The graph for Graphviz.
    pub dot: String,
    /// The information base once the plan has been carried out.
    pub after: Option<Cib>,
}

/// Time of the decision: what the caller says, else what the information base says, else the given clock.
#[must_use]
pub fn decision_time(cib: &Cib, asked: Option<&str>, clock: i64) -> Option<i64> {
    match asked {
        Some(text) => time::parse(text),
        None => Some(execution_date(cib).unwrap_or(clock)),
    }
}

fn execution_date(cib: &Cib) -> Option<i64> {
    cib.attributes
        .iter()
        .find(|(n, _)| n == "execution-date")
        .and_then(|(_, v)| v.parse().ok())
}

/// Runs it.
#[must_use]
pub fn simulate(cib: &Cib, request: &Request) -> Simulation {
    let mut answer = Answer::new(cib, request);
    let now: World<'_> = facts::gather_for(cib, &request.options);
    answer.status_now(&now);
    // What was gathered for the status is what the decision begins with, unless something happens in between.
    let (cib, now) = match &request.changed {
        Some(changed) => {
            drop(now);
            answer.modifications(&changed.told);
            (
                &changed.cib,
                facts::gather_for(&changed.cib, &request.options),
            )
        }
        None => (cib, now),
    };
    let mut out = Simulation::default();
    if request.status_only {
        out.text = answer.text;
        return out;
    }
    let before = request.utilization.then(|| capacities(&now, "Original"));
    let world = decided(now, &request.options, request.wants_numbers());
    if request.graph {
        out.graph = world.graph_xml();
    }
    if let Some(detail) = request.dot {
        out.dot = world.dot(detail);
    }
    let mut numbers = before.unwrap_or_default();
    let noted = world.numbers.iter().flatten();
    numbers.extend(noted.filter(|n| request.wants(n)).cloned());
    if request.utilization {
        numbers.extend(capacities(&world, "Remaining"));
    }
    answer.numbers(&numbers);
    out.numbers = numbers.iter().map(Number::text).collect();
    answer.plan(&world);
    if !request.plan_only {
        let mut after = cib.clone();
        let steps = execute::execute(&world, &mut after, &request.failing, &BTreeSet::new());
        answer.steps(&steps);
        let mut revised = facts::gather_for(&after, &request.options);
        // What was under way is not shown of a status that the plan has been carried out on.
        for rsc in &mut revised.rscs {
            rsc.pending_action = None;
        }
        answer.status_revised(&revised);
        drop(revised);
        execute::forget_cancelled(&world, cib, &mut after);
        out.after = Some(after);
    }
    out.text = answer.text;
    out
}

fn capacities(world: &World<'_>, when: &'static str) -> Vec<Number> {
    let each = world.nodes.iter().map(|node| Number::Capacity {
        when,
        node: node.name.clone(),
        amounts: node.utilization.clone(),
    });
    each.collect()
}
