//! Steps as values. Building them touches no host: `preview` runs their checks, and `execute` performs them.

use std::time::Duration;

use super::{Change, Run};
use crate::Result;
use crate::host::{Script, cmd};

/// Reads the hosts, and returns the change that is needed, if any.
pub type Check<'a> = Box<dyn Fn() -> Result<Option<Change>> + Send + 'a>;
/// What is done once.
pub type Work<'a, T = ()> = Box<dyn FnOnce() -> Result<T> + Send + 'a>;

/// What `up` does, and in which order.
#[must_use = "steps do nothing until they are previewed or performed"]
pub enum Steps<'a> {
    /// Makes a change if the check finds it necessary, and repeats the check until it does not.
    Ensure {
        step: Step<'a>,
        check: Check<'a>,
        change: Work<'a>,
    },
    /// A test of an input. Only the plan runs it, so it fails before any change.
    Verify { step: Step<'a>, test: Work<'a> },
    /// Steps that depend on what the hosts have by then. Choosing them only reads.
    Choose {
        step: Step<'a>,
        choose: Work<'a, Steps<'a>>,
    },
    /// A wait, or work that only completes other steps. A plan does not list it.
    FollowUp(Work<'a>),
    /// Steps that a plan does not list, because they can only repeat or clean up after the listed ones.
    Unlisted(Box<Steps<'a>>),
    /// One after the other, until one fails.
    InTurn(Vec<Steps<'a>>),
    /// All at once. All finish, even if one fails.
    SideBySide(Vec<Steps<'a>>),
    /// Not beside other steps of this kind.
    Alone(Box<Steps<'a>>),
}

/// No steps.
impl Default for Steps<'_> {
    fn default() -> Self {
        Self::InTurn(Vec::new())
    }
}

impl Steps<'_> {
    /// These steps if the condition holds, and otherwise none.
    pub fn only_if(self, condition: bool) -> Self {
        if condition { self } else { Self::default() }
    }

    /// If the condition holds, a plan does not list these steps. They are performed in any case.
    pub fn unlisted_if(self, condition: bool) -> Self {
        if condition {
            Self::Unlisted(Box::new(self))
        } else {
            self
        }
    }

    pub fn alone(self) -> Self {
        Self::Alone(Box::new(self))
    }
}

pub fn in_turn<'a>(steps: impl IntoIterator<Item = Steps<'a>>) -> Steps<'a> {
    Steps::InTurn(steps.into_iter().collect())
}

/// The steps of each host, side by side.
pub fn on_each<'a>(hosts: Vec<&'a str>, steps: impl FnMut(&'a str) -> Steps<'a>) -> Steps<'a> {
    Steps::SideBySide(hosts.into_iter().map(steps).collect())
}

pub fn follow_up<'a>(work: impl FnOnce() -> Result<()> + Send + 'a) -> Steps<'a> {
    Steps::FollowUp(Box::new(work))
}

impl<'a> Run<'a> {
    /// A step whose check and change are both scripts. `done` succeeds if no change is needed.
    pub fn ensure_that(
        &'a self,
        step: &Step<'a>,
        done: &Script,
        summary: &str,
        script: &Script,
    ) -> Steps<'a> {
        let (host, done, summary, script) =
            (step.host, done.clone(), summary.to_owned(), script.clone());
        step.clone().usually(&summary).ensure(
            move || Ok(Change::unless(self.succeeds(host, &done)?, &summary)),
            move || self.execute(host, &script),
        )
    }
}

/// A step's host and name, and what the operator is told if it fails.
#[derive(Clone)]
pub struct Step<'a> {
    pub host: &'a str,
    pub(super) name: String,
    /// Commands that print the service's own log.
    pub(super) log: Script,
    pub(super) hint: String,
    pub(super) patience: Duration,
    /// While it succeeds, a wait continues beyond its patience. Its output changes as the work advances.
    pub(super) is_working: Option<Script>,
    /// What a plan shows if the check needs something that an earlier step provides.
    pub(super) usually: Option<String>,
    /// What a plan shows without a check.
    pub(super) foreseen: Option<Change>,
}

impl<'a> Step<'a> {
    pub fn new(host: &'a str, name: impl Into<String>) -> Self {
        Self {
            host,
            name: name.into(),
            log: Script::default(),
            hint: "correct the cause".to_owned(),
            patience: Duration::from_secs(30),
            is_working: None,
            usually: None,
            foreseen: None,
        }
    }

    /// See [`Steps::Ensure`].
    pub fn ensure(
        self,
        check: impl Fn() -> Result<Option<Change>> + Send + 'a,
        change: impl FnOnce() -> Result<()> + Send + 'a,
    ) -> Steps<'a> {
        Steps::Ensure {
            step: self,
            check: Box::new(check),
            change: Box::new(change),
        }
    }

    /// See [`Steps::Verify`].
    pub fn verify(self, test: impl FnOnce() -> Result<()> + Send + 'a) -> Steps<'a> {
        Steps::Verify {
            step: self,
            test: Box::new(test),
        }
    }

    /// See [`Steps::Choose`].
    pub fn choose(self, choose: impl FnOnce() -> Result<Steps<'a>> + Send + 'a) -> Steps<'a> {
        Steps::Choose {
            step: self,
            choose: Box::new(choose),
        }
    }

    pub fn log(mut self, command: Script) -> Self {
        self.log = self.log.then(command);
        self
    }

    pub fn journal(self, units: &[impl AsRef<str>]) -> Self {
        let units = Vec::from_iter(units.iter().map(|unit| ["-u", unit.as_ref()]));
        self.log(cmd![
            "journalctl",
            "--no-pager",
            "-q",
            "-o",
            "cat",
            "-n",
            "15",
            units
        ])
    }

    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = hint.into();
        self
    }

    /// How long the verification may take.
    pub fn patience_s(mut self, seconds: u64) -> Self {
        self.patience = Duration::from_secs(seconds);
        self
    }

    /// Lets a wait continue while a condition holds, and its output has changed within half an hour.
    pub fn longer_while(mut self, condition: Script) -> Self {
        self.is_working = Some(condition);
        self
    }

    /// What the step usually changes. A plan shows this if the check needs something that an earlier step provides.
    pub fn usually(mut self, summary: impl Into<String>) -> Self {
        self.usually = Some(summary.into());
        self
    }

    /// A change that the earlier steps will make necessary. A plan shows it without a check.
    pub fn foreseen(mut self, change: Option<Change>) -> Self {
        self.foreseen = change;
        self
    }
}
