//! What the operator sees and answers.

use serde::Serialize;

use crate::plan::Instance;

/// A change that was made or, with `--plan`, would be.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Change {
    /// The host.
    pub host: String,
    /// The step's name.
    pub step: String,
    /// What changes.
    pub summary: String,
    /// The differences in files or configuration, without secrets.
    pub diff: String,
    /// What would be lost, if the operator must agree first.
    pub question: Option<String>,
    /// How long it took.
    pub seconds: f64,
    /// Its line in the summary of a plan.
    #[serde(skip)]
    pub(crate) kind: ChangeKind,
    /// The part of `diff` that changes what a running site has.
    #[serde(skip)]
    pub(crate) diff_of_existing: String,
    /// The running units that must restart afterwards.
    #[serde(skip)]
    pub(crate) outdates: Vec<Instance>,
}

/// What the summary of a plan counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ChangeKind {
    Packages(usize),
    Files(usize),
    Membership,
    Configuration,
    Restart,
    #[default]
    Other,
}

impl Change {
    pub(crate) fn to(summary: impl Into<String>) -> Self {
        Self {
            summary: summary.into(),
            ..Self::default()
        }
    }

    pub(crate) fn unless(is_done: bool, summary: &str) -> Option<Self> {
        (!is_done).then(|| Self::to(summary))
    }

    pub(crate) fn of_kind(self, kind: ChangeKind) -> Self {
        Self { kind, ..self }
    }

    pub(crate) fn asking(self, question: impl Into<Option<String>>) -> Self {
        Self {
            question: question.into(),
            ..self
        }
    }
}

/// The state of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Progress {
    /// Nothing had to be done.
    Ok,
    /// The change is being made.
    Changing,
    /// The change was made and verified.
    Changed,
    /// The change would be made.
    Planned,
    /// A service is not ready yet.
    Waiting,
}

/// Shows progress to the operator, and asks for confirmation.
pub trait Operator: Sync {
    /// Shows a part of the plan that is not a change.
    fn inform(&self, _text: &str) {}

    /// Shows all that `--plan` has found.
    fn show_plan(&self, _changes: &[Change]) {}

    /// Shows the state of a step.
    fn show(&self, progress: Progress, change: &Change);
    /// Shows something that does not stop the run.
    fn warn(&self, _text: &str) {}
    /// Whether something that the plan did not foresee may be overwritten or stopped. This does not ask.
    fn allows(&self, consequence: &str) -> bool;

    /// Asks the one question, before the first change.
    fn agrees(&self, question: &str) -> bool;
}
