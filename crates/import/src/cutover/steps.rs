//! The order of a cutover's steps, and what follows a failure. It has no I/O.
//!
//! Saving [`Phase::Opening`] decides. Before it, any failure makes the source writable again. After it, nothing does.

use quorate_status::import::Phase;

use crate::{Error, Result};

/// Each can be repeated, and can take effect although it fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Changes the record's phase. It fails if another server has changed the record.
    Save(Phase),
    /// Makes the source read-only, and applies its last transactions.
    StopWrites,
    /// Makes the source writable.
    Thaw,
    /// Lets the clients use the site, and removes the record.
    Admit,
}

/// The source and the site.
pub trait Sides {
    fn perform(&mut self, step: Step) -> Result;
    /// Reads the record again.
    fn stored_phase(&mut self) -> Result<Phase>;
}

/// Finishes or undoes a cutover that has stopped in this phase.
pub fn settle(sides: &mut impl Sides, phase: Phase) -> Result {
    let steps: &[Step] = match phase {
        Phase::Freezing | Phase::Thawing => &[
            Step::Save(Phase::Thawing),
            Step::Thaw,
            Step::Save(Phase::Following),
        ],
        Phase::Opening => &[Step::Save(Phase::Opening), Step::Admit],
        Phase::Copying | Phase::Following | Phase::Cancelling => &[],
    };
    steps.iter().try_for_each(|step| sides.perform(*step))
}

/// Moves the writes to the site.
pub fn cut_over(sides: &mut impl Sides) -> Result {
    sides.perform(Step::Save(Phase::Freezing))?;
    let stopped = sides.perform(Step::StopWrites);
    // Only this process can decide for the site. If it does not try, the source need not wait for the site's database.
    let is_thawed = stopped.is_err() && sides.perform(Step::Thaw).is_ok();
    let Err(error) = stopped.and_then(|()| settle(sides, Phase::Opening)) else {
        return Ok(());
    };
    let settled = sides
        .stored_phase()
        .and_then(|phase| settle(sides, phase).map(|()| phase));
    let outcome = match settled {
        Ok(Phase::Opening) => return Ok(()),
        Err(_) if !is_thawed => {
            "the site's writer will finish or undo the cutover; `quorate status` shows its state"
        }
        _ => "the source is writable again, and the site still follows it",
    };
    Err(Error::failed(format!("the cutover failed: {error}")).help(outcome))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The steps in `failing` fail, counted from 0. All steps from one on stand for a killed command.
    struct Model {
        phase: Option<Phase>,
        is_source_writable: bool,
        has_all_transactions: bool,
        is_site_writable: bool,
        count: usize,
        failing: std::ops::Range<usize>,
        /// The first step that fails has taken effect.
        is_answer_lost: bool,
    }

    impl Sides for Model {
        fn perform(&mut self, step: Step) -> Result {
            let fails = self.failing.contains(&self.count);
            if !fails || self.is_answer_lost && self.count == self.failing.start {
                match step {
                    Step::Save(phase) => self.phase = Some(phase),
                    Step::StopWrites => {
                        (self.is_source_writable, self.has_all_transactions) = (false, !fails);
                    }
                    Step::Thaw => {
                        (self.is_source_writable, self.has_all_transactions) = (true, false);
                    }
                    Step::Admit => (self.is_site_writable, self.phase) = (true, None),
                }
            }
            self.count += 1;
            assert!(
                !self.is_site_writable || self.has_all_transactions && !self.is_source_writable,
                "after {step:?}"
            );
            if fails {
                Err(Error::failed("injected"))
            } else {
                Ok(())
            }
        }

        fn stored_phase(&mut self) -> Result<Phase> {
            let readable = self.phase.filter(|_| !self.failing.contains(&self.count));
            readable.ok_or_else(|| Error::failed("no record"))
        }
    }

    #[test]
    fn interrupted_at_any_step_exactly_one_side_takes_the_writes_in_the_end() {
        let mut endings = std::collections::BTreeSet::new();
        for first in 0..6 {
            for (length, is_answer_lost) in [1, 2, 3, 99]
                .into_iter()
                .flat_map(|length| [(length, false), (length, true)])
            {
                let mut model = Model {
                    phase: Some(Phase::Following),
                    is_source_writable: true,
                    has_all_transactions: false,
                    is_site_writable: false,
                    count: 0,
                    failing: first..first + length,
                    is_answer_lost,
                };
                let result = cut_over(&mut model);
                assert!(result.is_err() || model.is_site_writable);
                if result.is_err_and(|error| error.help.starts_with("the source is writable")) {
                    assert!(model.is_source_writable);
                }
                // The site's writer takes over.
                model.failing = 0..0;
                if let Some(phase) = model.phase {
                    settle(&mut model, phase).unwrap();
                }
                assert_ne!(model.is_source_writable, model.is_site_writable);
                assert_eq!(
                    model.phase,
                    model.is_source_writable.then_some(Phase::Following)
                );
                endings.insert(model.is_site_writable);
            }
        }
        assert_eq!(endings.len(), 2);
    }
}
