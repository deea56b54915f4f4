//! The steps of the procedures that replace a database's data, and what follows when one fails. It has no I/O.

use quorate_client::error::{Error, Result};

/// A location constraint that keeps a resource stopped. It outlasts an interrupted command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hold {
    Writer,
    /// The servers of the other hosts.
    Others,
    /// The server of this host.
    Own,
    BackupJobs,
    Archiver,
}

/// A state of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Goal {
    /// What this constraint holds has stopped.
    Stopped(Hold),
    WriterChosen,
    AllSynced,
}

/// `W` is the procedure's own work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step<W> {
    Place(Hold),
    Release(&'static [Hold]),
    Await(Goal),
    Work(W),
}

/// Steps that have the same remedy if one fails.
#[derive(Debug)]
pub struct Stage<W> {
    pub steps: Vec<Step<W>>,
    pub on_failure: Vec<Step<W>>,
}

/// The first error.
#[derive(Debug)]
pub struct Failure {
    pub error: Error,
    /// The position of its stage.
    pub stage: usize,
    /// That stage has steps for a failure, and they have succeeded.
    pub is_cleaned_up: bool,
}

/// Places a constraint, and waits for its effect.
pub fn stop<W>(hold: Hold) -> [Step<W>; 2] {
    [Step::Place(hold), Step::Await(Goal::Stopped(hold))]
}

pub fn carry_out<W>(
    stages: &[Stage<W>],
    mut perform: impl FnMut(&Step<W>) -> Result<()>,
) -> std::result::Result<(), Failure> {
    for (position, stage) in stages.iter().enumerate() {
        if let Err(error) = stage.steps.iter().try_for_each(&mut perform) {
            // Each is tried, even if an earlier one fails.
            let remedies = Vec::from_iter(stage.on_failure.iter().map(&mut perform));
            let is_cleaned_up = !remedies.is_empty() && remedies.iter().all(Result::is_ok);
            return Err(Failure {
                error,
                stage: position,
                is_cleaned_up,
            });
        }
    }
    Ok(())
}
