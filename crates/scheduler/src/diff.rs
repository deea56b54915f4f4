//! Fourth stage: what leads from the observed state to the desired one.
//!
//! Each unit and node is considered alone. What follows from their relations is derived by [`crate::sequence`].

mod cause;
mod course;
mod hosting;
mod housekeeping;
mod nodes;
mod probes;
mod recurring;
mod steps;
mod task;

pub use cause::{Cause, FactId, Relation};
pub use steps::{Chore, Course, Fencing, Migration, NodeCourse, Rename, Steps};
pub use task::{Moment, Phase, Recurring, Task};

use quorate_model::status::OperationHistory;

use crate::Options;
use crate::definition::{self, Drift};
use crate::observe::Observed;
use crate::place::Desired;
use crate::resolve::{Catalog, NodeId, UnitId};

/// Lists what each unit and node must go through.
#[must_use]
pub fn diff(catalog: &Catalog, observed: &Observed, desired: &Desired, options: &Options) -> Steps {
    let inputs = Inputs {
        catalog,
        observed,
        desired,
        options,
    };
    let mut courses: Vec<_> = catalog
        .unit_ids()
        .map(|it| course::of(inputs, it))
        .collect();
    let mut nodes = nodes::courses(inputs, &courses);
    course::restrict(inputs, &nodes, &mut courses);
    let mut chores = probes::needed(inputs, &nodes, &mut courses);
    nodes::unfence(inputs, &chores, &mut nodes, &mut courses);
    for unit in catalog.unit_ids() {
        recurring::adjust(inputs, unit, &courses[unit.index()], &nodes, &mut chores);
    }
    housekeeping::add(inputs, &courses, &nodes, &mut chores);
    housekeeping::forget_stopped(inputs, &courses, &nodes, &mut chores);
    Steps {
        renames: housekeeping::renames(inputs, &courses),
        places: nodes::places(inputs),
        courses,
        nodes,
        chores,
    }
}

#[derive(Clone, Copy)]
struct Inputs<'a> {
    catalog: &'a Catalog,
    observed: &'a Observed,
    desired: &'a Desired,
    options: &'a Options,
}

impl Inputs<'_> {
    /// How the parameters of a recorded operation differ from the configured ones.
    fn drift(self, unit: UnitId, node: NodeId, result: &OperationHistory) -> Drift {
        // A bundle's connection is addressed by the host of its container, which may be a remote node.
        let entry = self.catalog.unit(unit);
        let container = entry.container.filter(|_| entry.part.is_some());
        let host = container.and_then(|it| self.observed.unit(it).node());
        let attributes = &self.observed.node(host.unwrap_or(node)).attributes;
        definition::compare(self.catalog, unit, attributes, result)
    }
}
