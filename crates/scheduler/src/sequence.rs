//! Last stage: which steps can run, and in which order.
//!
//! 1. `links` turns constraints, groups and hosting into rules between facts, and into links between phases.
//! 2. `facts` derives the least set of facts that satisfies the rules: what must restart, and what cannot run.
//! 3. `layout` and its neighbours make a graph of the steps that can run. Notifications are added last.
//! 4. `graph` sorts it. If it has a cycle, the units in the cycle give up migrating or are blocked, and 2 is repeated.

mod changes;
mod chores;
mod facts;
mod graph;
mod hosting;
mod layout;
mod links;
mod nodes;
mod notify;
mod probes;
mod schedule;

pub use crate::diff::{Cause, FactId, Moment, Phase, Recurring, Relation, Task};
pub use schedule::{Change, Claim, Fact, Notice, Schedule, Step, StepId, Verb, Work};

use crate::Options;
use crate::diff::Steps;
use crate::resolve::Catalog;
use facts::{Atom, Facts};
use layout::Layout;
use links::Links;

/// Derives what follows from the relations between units, and orders the steps that can run.
#[must_use]
pub fn sequence(catalog: &Catalog, steps: &Steps, options: &Options) -> Schedule {
    let inputs = Inputs {
        catalog,
        steps,
        options,
    };
    let links = Links::new(inputs);
    // Each round adds to these, so the loop ends.
    let mut concessions = Vec::new();
    loop {
        let facts = Facts::derive(inputs, &links.rules, &concessions);
        let mut layout = Layout::new(inputs, &facts, &links.links);
        let fences = nodes::fence(&mut layout);
        let chores = chores::add(&mut layout, &links.links);
        let notices = notify::add(&mut layout, &fences);
        nodes::order(&mut layout, &fences);
        nodes::keep_leased(&mut layout, &fences);
        chores::order_monitors(&mut layout, &chores);
        let cycles = layout.graph.break_cycles();
        let more = concede(inputs, &facts, &cycles);
        if more.is_empty() {
            return Schedule {
                steps: layout.graph.into_steps(),
                changes: changes::list(inputs, &facts),
                facts: facts.into_list(),
                notices,
            };
        }
        concessions.extend(more);
    }
}

#[derive(Clone, Copy)]
struct Inputs<'a> {
    catalog: &'a Catalog,
    steps: &'a Steps,
    options: &'a Options,
}

/// The facts that dissolve cycles: a stop and start instead of each live migration in them, or else none of their phases.
fn concede(inputs: Inputs<'_>, facts: &Facts<'_>, cycles: &[Work]) -> Vec<Atom> {
    let phases = cycles.iter().filter_map(|work| match *work {
        Work::Task(unit, _, Task::Change(phase)) | Work::Implied(unit, _, phase) => {
            Some((unit, phase))
        }
        Work::Task(unit, _, Task::MigrateTo(_) | Task::MigrateFrom(_)) => {
            Some((unit, Phase::Start))
        }
        _ => None,
    });
    let atom = |unit, phase, claim| Atom::new(inputs.catalog.unit(unit).scope, phase, claim);
    let migrating = phases.clone().filter(|it| facts.migration(it.0).is_some());
    let cold: Vec<_> = migrating
        .map(|it| atom(it.0, Phase::Start, Claim::Cold))
        .collect();
    if !cold.is_empty() {
        return cold;
    }
    let blocked = phases.map(|(unit, phase)| atom(unit, phase, Claim::Blocked));
    blocked.filter(|it| facts.find(*it).is_none()).collect()
}
