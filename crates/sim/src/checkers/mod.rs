//! One checker for each invariant of the design's section 8. Each sees every fact right after it happened and
//! judges the world's truth; none reads a node's memory.

mod accounted;
mod address;
mod exclusive;
mod fencing;
mod gate;
mod history;
mod holders;
pub mod lag;
mod leases;
pub mod liveness;
mod log;
mod monitored;
mod once;
mod order;
mod promoted;
mod promotion;
mod rows;
mod steady;
mod survivor;
mod terms;
mod told;
mod wishes;

use crate::truth::{Fact, Truth};

/// A broken invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The checker that found it.
    pub checker: &'static str,
    /// What happened, for people.
    pub what: String,
}

/// What can be made good: a service was late, stopped for nothing or not looked at, or somebody was told something wrong. All else is two
/// owners, two histories, a daemon that ends by itself, or an acknowledged change lost.
const MENDABLE: [&str; 13] = [
    "fencing",
    "founding",
    "gate",
    "history",
    "joining",
    "liveness",
    "monitored",
    "notified",
    "order",
    "steady",
    "storm",
    "told",
    "wishes",
];

impl Violation {
    /// Whether data may be lost by it.
    #[must_use]
    pub fn is_grave(&self) -> bool {
        !MENDABLE.contains(&self.checker)
    }
}

/// Watches one invariant.
pub trait Checker {
    /// Its name.
    fn name(&self) -> &'static str;

    /// Something happened; the truth is that after it.
    ///
    /// # Errors
    /// The invariant is broken: a sentence.
    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String>;
}

/// All checkers, fresh.
#[must_use]
pub fn all() -> Vec<Box<dyn Checker>> {
    vec![
        Box::<exclusive::Exclusive>::default(),
        Box::<address::OneAddress>::default(),
        Box::<promoted::Promoted>::default(),
        Box::<promotion::Undecided>::default(),
        Box::<promotion::Notified>::default(),
        Box::<holders::Holders>::default(),
        Box::<accounted::Accounted>::default(),
        Box::<log::Log>::default(),
        Box::<terms::Terms>::default(),
        Box::<leases::Leases>::default(),
        Box::<once::Once>::default(),
        Box::<order::Order>::default(),
        Box::<fencing::Fencing>::default(),
        Box::<history::History>::default(),
        Box::<liveness::Liveness>::default(),
        Box::<monitored::Monitored>::default(),
        Box::<rows::Rows>::default(),
        Box::<gate::LetIn>::default(),
        Box::<told::Told>::default(),
        Box::<survivor::Survivor>::default(),
        Box::<steady::Steady>::default(),
        Box::<wishes::Wishes>::default(),
    ]
}

#[cfg(test)]
pub(crate) mod bad_worlds {
    //! Hand-made worlds for the checkers' own tests.

    use super::*;
    use crate::truth::{Constraint, Demand, Host, Kind, Machine, Part, Resource, Stage};
    use quorate_core::api::event::Outcome;

    /// Three machines, a group of disk, address and database.
    pub fn world() -> Truth {
        let mut truth = Truth::default();
        for _ in 0..3 {
            truth.machines.push(Machine {
                powered: true,
                booted: true,
                daemon: true,
                ..Machine::default()
            });
        }
        let group = [
            ("disk", Kind::Mount),
            ("address", Kind::Address),
            ("db", Kind::Database),
        ];
        for (name, kind) in group {
            truth.resources.insert(
                name.into(),
                Resource {
                    name: name.into(),
                    kind,
                    copies_max: 1,
                    is_clone: false,
                    promoted_max: 0,
                    notifies: false,
                },
            );
        }
        for (first, then) in [("disk", "address"), ("address", "db")] {
            demand(&mut truth, first, then, Demand::AfterThere);
        }
        truth
    }

    /// The configuration has one more constraint.
    pub fn demand(truth: &mut Truth, first: &str, then: &str, demand: Demand) {
        truth.constraints.push(Constraint {
            first: Part::of(first),
            then: Part::of(then),
            demand,
        });
    }

    pub fn set(truth: &mut Truth, host: usize, resource: &str, stage: Stage) {
        truth.machines[host].stages.insert(resource.into(), stage);
    }

    pub fn begins(host: usize, resource: &str, action: &str, name: &str) -> Fact {
        Fact::RunBegins {
            host: Host(host),
            resource: resource.into(),
            action: action.into(),
            name: name.into(),
            recurring: false,
        }
    }

    pub fn ends(host: usize, resource: &str, action: &str, rc: i32) -> Fact {
        Fact::RunEnds {
            host: Host(host),
            resource: resource.into(),
            action: action.into(),
            outcome: Outcome::Exited(rc),
            recurring: false,
        }
    }
}
