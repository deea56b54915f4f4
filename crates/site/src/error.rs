//! Why something could not be done.

/// The result of anything in this crate that can fail.
pub type Result<T> = std::result::Result<T, Error>;

/// Why something could not be done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// The kind of failure, for the exit code.
    pub kind: ErrorKind,
    /// What is wrong, and where.
    pub message: String,
    /// What to do about it.
    pub help: String,
    /// The command that continues the work. It is set once the message names the step that has failed.
    pub rerun: Option<&'static str>,
}

/// The kinds of [`Error`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// An input file is wrong. No host was touched.
    Input,
    /// A command has failed, or a service is not ready. That may pass by itself.
    Failed,
    /// The cause is known, and an operator must correct it.
    Diagnosed,
    /// The operator did not agree to a change.
    NotConfirmed,
}

impl Error {
    pub(crate) fn new(
        kind: ErrorKind,
        message: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        Self {
            kind,
            message: message.into(),
            help: help.into(),
            rerun: None,
        }
    }

    pub(crate) fn input(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::new(ErrorKind::Input, message, help)
    }

    /// A step that has failed.
    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Failed, message, "")
    }

    pub(crate) fn diagnosed(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::new(ErrorKind::Diagnosed, message, help)
    }

    /// What to do, and how to continue afterwards.
    pub fn advice(&self) -> String {
        match self.rerun {
            Some(command) => format!(
                "{}, then run `{command}` again; it continues where it stopped",
                self.help
            ),
            None => self.help.clone(),
        }
    }
}
