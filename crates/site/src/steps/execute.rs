//! The executor: the only code that performs steps.

use std::time::{Duration, Instant};

use super::{Change, Progress, Run, Step, Steps, side_by_side};
use crate::host::{Script, cmd, locked};
use crate::{Error, ErrorKind, Result};

/// The pause between attempts grows, because a check takes processor time from the service that it waits for.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_millis(1500);
/// How long work that is in progress may stand still.
const LONGEST_WAIT: Duration = Duration::from_secs(30 * 60);

impl Run<'_> {
    pub fn perform(&self, steps: Steps<'_>) -> Result<()> {
        match steps {
            Steps::Ensure {
                step,
                check,
                change,
            } => self.ensure(&step, check, change),
            Steps::Verify { .. } => Ok(()),
            Steps::Choose { step, choose } => {
                self.perform(choose().map_err(|error| self.explain(&step, error))?)
            }
            Steps::FollowUp(work) => work(),
            Steps::Unlisted(steps) => self.perform(*steps),
            Steps::InTurn(all) => all.into_iter().try_for_each(|steps| self.perform(steps)),
            Steps::SideBySide(all) => side_by_side(all, |steps| self.perform(steps))
                .into_iter()
                .collect(),
            Steps::Alone(steps) => {
                let _alone = self.alone();
                self.perform(*steps)
            }
        }
    }

    /// `check` returns the change that is needed, if any. After `change`, it must return none within the step's patience.
    fn ensure(
        &self,
        step: &Step<'_>,
        check: impl Fn() -> Result<Option<Change>>,
        change: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let begun = Instant::now();
        let needed = check().map_err(|error| self.explain(step, error))?;
        let Some(needed) = needed else {
            self.report(step, Progress::Ok, Change::default(), begun);
            return Ok(());
        };
        if let Some(question) = &needed.question {
            let is_it = |it: &Change| {
                it.step == step.name && (it.host == step.host || it.question == needed.question)
            };
            if !self.agreed.iter().any(is_it)
                && !self.operator.allows(&format!("{}: {question}", step.host))
            {
                let message = format!(
                    "stopped before a change that the plan did not foresee: {}: {question}",
                    step.host
                );
                let help = "run `quorate up` again, which plans it and asks";
                return Err(Error::new(ErrorKind::NotConfirmed, message, help));
            }
        }
        self.report(step, Progress::Changing, needed.clone(), begun);
        let verify = || match check()? {
            None => Ok(()),
            Some(left) => Err(Error::failed(format!("still to do: {}", left.summary))),
        };
        change()
            .and_then(|()| poll(step.patience, verify))
            .map_err(|error| self.explain(step, error))?;
        self.report(step, Progress::Changed, needed, begun);
        Ok(())
    }

    /// Waits for something that the cluster does. `is_ready` fails with the reason why it is not.
    pub fn wait(&self, step: &Step<'_>, is_ready: impl Fn() -> Result<()>) -> Result<()> {
        let begun = Instant::now();
        let Err(reason) = is_ready() else {
            self.report(step, Progress::Ok, Change::default(), begun);
            return Ok(());
        };
        self.waiting(step, reason.message.lines().last().unwrap_or_default());
        let (mut progress, mut advanced) = (None, begun);
        while let Err(error) = poll(step.patience, &is_ready) {
            let now = step
                .is_working
                .as_ref()
                .and_then(|it| self.sh(step.host, it).ok());
            if now != progress {
                (progress, advanced) = (now, Instant::now());
            }
            if progress.is_none() || advanced.elapsed() > LONGEST_WAIT {
                return Err(self.explain(step, error));
            }
            self.waiting(step, error.message.lines().last().unwrap_or_default());
        }
        self.report(
            step,
            Progress::Ok,
            Change::to(format!("ready after {} s", begun.elapsed().as_secs())),
            begun,
        );
        Ok(())
    }

    /// Says what a step waits for.
    pub fn waiting(&self, step: &Step<'_>, reason: &str) {
        self.report(
            step,
            Progress::Waiting,
            Change::to(self.secrets.mask(reason)),
            Instant::now(),
        );
    }

    /// A change that the plan has decided on.
    pub fn change(
        &self,
        step: &Step<'_>,
        change: &Change,
        work: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let is_done = std::cell::Cell::new(false);
        self.ensure(
            step,
            || Ok((!is_done.replace(true)).then(|| change.clone())),
            work,
        )
    }

    /// A step that has no check, and is safe to repeat.
    pub fn once(&self, step: &Step<'_>, work: impl FnOnce() -> Result<()>) -> Result<()> {
        let begun = Instant::now();
        work().map_err(|error| self.explain(step, error))?;
        self.report(step, Progress::Ok, Change::default(), begun);
        Ok(())
    }

    /// Reports a finding of a step that changes nothing.
    pub fn note(&self, step: &Step<'_>, finding: Change) {
        self.report(step, Progress::Ok, finding, Instant::now());
    }

    fn report(&self, step: &Step<'_>, progress: Progress, change: Change, begun: Instant) {
        let change = Change {
            seconds: begun.elapsed().as_secs_f64(),
            ..self.named(step, change)
        };
        self.operator.show(progress, &change);
        if progress == Progress::Changed {
            locked(&self.changes).push(change);
        }
    }

    /// The change with its step's host and name, and without secrets.
    pub(super) fn named(&self, step: &Step<'_>, change: Change) -> Change {
        Change {
            host: step.host.to_owned(),
            step: step.name.clone(),
            diff: self.secrets.mask(&change.diff),
            diff_of_existing: self.secrets.mask(&change.diff_of_existing),
            ..change
        }
    }

    /// Adds the host, the step, the service's log and what to try.
    pub fn explain(&self, step: &Step<'_>, error: Error) -> Error {
        // An inner step knows better which host is at fault.
        if error.rerun.is_some() {
            return error;
        }
        let mut message = format!(
            "{}: step `{}` failed: {}",
            step.host, step.name, error.message
        );
        if step.log != Script::default()
            && let Ok(log) = self.sh(step.host, &step.log.clone().under(cmd!["output_of"]))
            && !log.trim().is_empty()
        {
            message += &format!("\nfrom the log on {}:", step.host);
            for line in log.lines() {
                message += &format!("\n  | {}", String::from_iter(line.chars().take(300)));
            }
        }
        let (kind, help) = match error.kind {
            ErrorKind::Failed => (ErrorKind::Diagnosed, step.hint.clone()),
            kind => (kind, error.help),
        };
        Error {
            rerun: Some(self.command),
            ..Error::new(kind, self.secrets.mask(&message), help)
        }
    }
}

/// Repeats an attempt until it succeeds or the time is over.
pub fn poll<T>(patience: Duration, attempt: impl Fn() -> Result<T>) -> Result<T> {
    let (deadline, mut pause) = (Instant::now() + patience, FIRST_PAUSE);
    loop {
        match attempt() {
            Err(_) if Instant::now() < deadline => {
                std::thread::sleep(pause);
                pause = LONGEST_PAUSE.min(pause * 5 / 4);
            }
            result => return result,
        }
    }
}
