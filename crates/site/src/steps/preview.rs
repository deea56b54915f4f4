//! The changes that steps would make. This runs their checks, and none of their work.

use super::{Change, Run, Step, Steps, side_by_side};
use crate::{Error, ErrorKind, Result};

impl Run<'_> {
    /// `is_provisional` means that earlier steps will install what these checks may lack.
    pub fn preview(&self, steps: Steps<'_>, is_provisional: bool) -> Result<Vec<Change>> {
        let preview = |steps| self.preview(steps, is_provisional);
        let postponed = |step: &Step<'_>, error: Error| match error.kind {
            ErrorKind::Failed => Ok(self.postponed(step)),
            ErrorKind::Diagnosed if is_provisional => Ok(self.postponed(step)),
            _ => Err(self.explain(step, error)),
        };
        let joined = |all: Vec<Result<Vec<Change>>>| Ok(Result::<Vec<_>>::from_iter(all)?.concat());
        match steps {
            Steps::Ensure { step, check, .. } => match step
                .foreseen
                .clone()
                .map_or_else(check, |change| Ok(Some(change)))
            {
                Ok(needed) => Ok(Vec::from_iter(
                    needed.map(|change| self.named(&step, change)),
                )),
                Err(error) => postponed(&step, error),
            },
            Steps::Verify { step, test } => match test() {
                Err(error) if error.kind != ErrorKind::Failed => Err(self.explain(&step, error)),
                _ => Ok(Vec::new()),
            },
            Steps::Choose { step, choose } => {
                choose().map_or_else(|error| postponed(&step, error), preview)
            }
            Steps::FollowUp(_) | Steps::Unlisted(_) => Ok(Vec::new()),
            Steps::InTurn(all) => joined(all.into_iter().map(preview).collect()),
            Steps::SideBySide(all) => joined(side_by_side(all, preview)),
            Steps::Alone(steps) => preview(*steps),
        }
    }

    /// What a plan shows for a step whose check needs something that is not installed or started yet.
    fn postponed(&self, step: &Step<'_>) -> Vec<Change> {
        let summary = match &step.usually {
            Some(summary) => format!("{summary}, if needed"),
            None => "to be checked after the steps above".to_owned(),
        };
        vec![self.named(step, Change::to(summary))]
    }
}
