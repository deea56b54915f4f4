//! What a verb may end with: exit codes and errors that name the reason and the next step.

mod code;

use std::process::ExitCode;

use quorate_core::api::reason::Refusal;

use crate::context::Context;
pub use code::ErrorCode;

/// The exit codes, for the help text.
pub const EXIT_CODES: &str = "Exit codes:\n  0  success\n  1  failed or refused\n  2  incorrect usage\n  3  the configuration \
 has errors\n  4  the configuration was changed concurrently\n  5  the daemon is unreachable\n  \
 6  something is blocked or needs attention\n  7  not confirmed by the operator";

/// Exit codes of every verb (compatibility names have those of the tools that they stand for).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Done.
    Done = 0,
    /// Failed or refused.
    Failed = 1,
    /// Wrong usage.
    Usage = 2,
    /// The configuration has errors.
    Configuration = 3,
    /// Somebody else changed the configuration meanwhile.
    Conflict = 4,
    /// The daemon does not answer.
    NoDaemon = 5,
    /// Something is blocked or needs attention.
    Attention = 6,
    /// The operator did not confirm.
    NotConfirmed = 7,
}

/// Why a verb failed.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct Error {
    /// What failed and why, one sentence without the final point.
    pub reason: String,
    /// What to do next; empty where there is nothing to say.
    pub help: String,
    /// With which code the process ends.
    pub exit: Exit,
    /// An [`ErrorCode`], or the code with which the cluster refused a request.
    pub code: String,
}

impl Error {
    /// A failure with a reason and a next step.
    pub fn new(code: ErrorCode, reason: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            help: help.into(),
            exit: Exit::Failed,
            code: code.as_str().to_owned(),
        }
    }

    /// The same with another exit code.
    #[must_use]
    pub fn exit(mut self, exit: Exit) -> Self {
        self.exit = exit;
        self
    }

    /// Prints it (as JSON where that was asked for) and gives the exit code.
    pub fn report(&self, context: &Context) -> ExitCode {
        if context.json {
            println!(
                "{}",
                serde_json::json!({"error": {"reason": self.reason, "help": self.help, "exit": self.exit as u8, "code": self.code}})
            );
        } else {
            eprint!("{}", self.lines());
        }
        ExitCode::from(self.exit as u8)
    }

    /// As it is printed for people.
    pub fn lines(&self) -> String {
        let mut lines = format!("error: {}\n", self.reason);
        if !self.help.is_empty() {
            let help = self.help.replace('\n', "\n        ");
            lines.push_str(&format!("  help: {help}\n"));
        }
        lines
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self {
            code: refusal.code().as_str().to_owned(),
            ..Self::new(ErrorCode::Refused, refusal.to_string(), refusal.help())
        }
    }
}

/// What a verb returns.
pub type Result<T = Exit> = std::result::Result<T, Error>;
