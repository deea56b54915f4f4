//! Why a drill fails: each problem with its stable code and its message.

use std::fmt;
use std::time::Duration;

/// A reason for which a drill does not pass.
#[derive(Debug)]
pub(super) enum Problem {
    /// The service stayed available, but the expected reaction never came.
    NoEffect,
    /// The service was still down when the drill stopped waiting.
    ServiceDown,
    UnexpectedMove {
        to: String,
    },
    UnexpectedRestart,
    NotMoved,
    /// The killed process was not restarted.
    FailureNotDetected,
    UnexpectedFencing {
        fenced: Vec<String>,
    },
    /// Exactly one node had to be fenced.
    WrongFencingCount {
        fenced: Vec<String>,
    },
    WrongNodeFenced {
        fenced: Vec<String>,
        expected: String,
    },
    /// The command that injects the fault failed.
    StepFailed {
        error: String,
    },
    /// The command that reverts the fault failed.
    UndoFailed {
        command: String,
        error: String,
    },
    OverBudget {
        took: Duration,
        budget: Duration,
    },
    /// The cluster did not return to full health afterwards.
    NotRecovered {
        state: String,
    },
}

impl Problem {
    /// Its name in JSON.
    pub fn code(&self) -> &'static str {
        match self {
            Self::NoEffect => "no-effect",
            Self::ServiceDown => "service-down",
            Self::UnexpectedMove { .. } => "unexpected-move",
            Self::UnexpectedRestart => "unexpected-restart",
            Self::NotMoved => "not-moved",
            Self::FailureNotDetected => "failure-not-detected",
            Self::UnexpectedFencing { .. } => "unexpected-fencing",
            Self::WrongFencingCount { .. } => "wrong-fencing-count",
            Self::WrongNodeFenced { .. } => "wrong-node-fenced",
            Self::StepFailed { .. } => "step-failed",
            Self::UndoFailed { .. } => "undo-failed",
            Self::OverBudget { .. } => "over-budget",
            Self::NotRecovered { .. } => "not-recovered",
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fencing = |expected: &str, fenced: &[String]| {
            let fenced = match fenced {
                [] => "no node".to_owned(),
                names => names.join(" and "),
            };
            write!(f, "expected {expected}, but the cluster fenced {fenced}")
        };
        match self {
            Self::UnexpectedFencing { fenced } => fencing("no fencing", fenced),
            Self::WrongFencingCount { fenced } => fencing("one node to be fenced", fenced),
            Self::WrongNodeFenced { fenced, expected } => {
                fencing(&format!("{expected} to be fenced"), fenced)
            }
            Self::NoEffect => {
                f.write_str("timed out waiting for the cluster to react to the fault")
            }
            Self::ServiceDown => f.write_str("timed out waiting for the service to recover"),
            Self::UnexpectedMove { to } => write!(f, "the service unexpectedly moved to {to}"),
            Self::UnexpectedRestart => f.write_str("the service was unexpectedly restarted"),
            Self::NotMoved => f.write_str("the service did not move"),
            Self::FailureNotDetected => {
                f.write_str("the cluster did not detect the killed process")
            }
            Self::StepFailed { error } => f.write_str(error),
            Self::UndoFailed { command, error } => {
                write!(f, "cannot undo the drill; run `quorate {command}`: {error}")
            }
            Self::OverBudget { took, budget } => write!(
                f,
                "the failover took {:.2} s, more than its budget of {:.2} s; `quorate history` shows each step, and \
                 `--budget` sets another limit",
                took.as_secs_f64(),
                budget.as_secs_f64()
            ),
            Self::NotRecovered { state } => write!(f, "the cluster did not fully recover: {state}"),
        }
    }
}
