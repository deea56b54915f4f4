//! A model of the cluster's constraints, and of the ways in which a procedure is interrupted.

use std::collections::BTreeSet;

use quorate_client::error::{Error, ErrorCode, Result};

use super::steps::{Goal, Hold, Stage, Step, carry_out};

/// More than any procedure under test has.
const STEPS_MAX: usize = 18;

#[derive(Debug, Clone, Default)]
pub struct Model {
    pub placed: BTreeSet<Hold>,
    /// What is known to have stopped.
    pub stopped: BTreeSet<Hold>,
}

impl Model {
    /// Returns the procedure's own work. A change of the configuration takes effect even if its step does not complete.
    pub fn perform<'w, W>(&mut self, step: &'w Step<W>, is_complete: bool) -> Option<&'w W> {
        match step {
            Step::Place(hold) => _ = self.placed.insert(*hold),
            Step::Release(holds) => {
                self.placed.retain(|hold| !holds.contains(hold));
                self.stopped.retain(|hold| !holds.contains(hold));
            }
            Step::Await(Goal::Stopped(hold)) if is_complete => {
                // The archiver stops with the last server.
                let is_held = self.placed.contains(hold)
                    || *hold == Hold::Archiver && self.stopped.contains(&Hold::Own);
                assert!(is_held, "it would wait for ever for {hold:?}");
                self.stopped.insert(*hold);
            }
            Step::Await(_) => {}
            Step::Work(work) => return Some(work),
        }
        None
    }
}

pub fn failure() -> Error {
    Error::new(ErrorCode::Refused, "injected", "")
}

/// What happens at the step with this position.
#[derive(Debug, Clone, Copy)]
pub enum Fault {
    None,
    /// It fails half way, and later steps work.
    Fails(usize),
    KilledDuring(usize),
    KilledBefore(usize),
}

impl Fault {
    pub fn all() -> impl Iterator<Item = Self> {
        (0..STEPS_MAX).flat_map(|at| {
            [
                Self::Fails(at),
                Self::KilledDuring(at),
                Self::KilledBefore(at),
            ]
        })
    }

    /// Returns whether the procedure has succeeded. `perform` is told whether its step completes.
    pub fn run<W>(
        self,
        stages: &[Stage<W>],
        mut perform: impl FnMut(&Step<W>, bool) -> Result<()>,
    ) -> bool {
        let mut positions = 0..STEPS_MAX;
        let result = carry_out(stages, |step| match (self, positions.next().unwrap()) {
            (Self::Fails(at) | Self::KilledDuring(at), now) if now == at => {
                perform(step, false).and(Err(failure()))
            }
            (Self::KilledDuring(at) | Self::KilledBefore(at), now) if now >= at => Err(failure()),
            _ => perform(step, true),
        });
        result.is_ok()
    }
}
