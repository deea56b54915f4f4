//! What can go wrong with a lab.

use std::path::PathBuf;

/// Why a lab operation failed.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// The caller may not make namespaces and mounts.
    #[error(
        "the lab requires root to create namespaces, mounts and loop devices; run it with sudo"
    )]
    NotRoot,
    /// The machine does not let even root make what a lab needs.
    #[error("cannot run a lab on this machine: {what}")]
    NotPossible {
        /// What is refused.
        what: String,
    },
    /// A program is not installed.
    #[error("{program} is not installed; run `apt-get install {package}`")]
    ProgramMissing {
        /// The program.
        program: &'static str,
        /// Its Debian package.
        package: &'static str,
    },
    /// A name that cannot be a lab's or a host's.
    #[error(
        "{name:?} is not a valid name: use 1 to 24 letters, digits and hyphens, starting with a letter"
    )]
    BadName {
        /// The name.
        name: String,
    },
    /// Two hosts would have one name.
    #[error("duplicate host name {name:?}")]
    SameName {
        /// The name.
        name: String,
    },
    /// The number of hosts is outside what a lab can hold.
    #[error("a lab must have 1 to {max} hosts, found {count}")]
    BadHostCount {
        /// Asked for.
        count: usize,
        /// Allowed.
        max: usize,
    },
    /// The zones do not fit the lab.
    #[error("{what}")]
    BadZones {
        /// Why not.
        what: String,
    },
    /// A lab cannot be saved, or a saved one cannot be restored.
    #[error("{what}")]
    Saved {
        /// Why, and what to do.
        what: String,
    },
    /// There is no such lab.
    #[error("no lab named {name:?} in {} ({known}); create it with `quorate lab --name {name} up`", state.display())]
    NoLab {
        /// Those that are.
        known: String,
        /// Its name.
        name: String,
        /// Where it was looked for.
        state: PathBuf,
    },
    /// There is no such host.
    #[error("unknown host {host:?}; the lab has {known}")]
    NoHost {
        /// Its name.
        host: String,
        /// Those that exist.
        known: String,
    },
    /// The host is powered off, so nothing can run on it.
    #[error("host {host} is powered off; start it with `quorate lab power on {host}`")]
    PoweredOff {
        /// Its name.
        host: String,
    },
    /// A host did not get ready in time.
    #[error("host {host} was not ready within {seconds} s (state: {state:?}); see {}", console.display())]
    BootTimeout {
        /// Its name.
        host: String,
        /// How long was waited.
        seconds: u64,
        /// What systemd answered last.
        state: String,
        /// Its console log.
        console: PathBuf,
    },
    /// The kernel has no cgroup v2 hierarchy.
    #[error(
        "no cgroup v2 hierarchy is mounted under /sys/fs/cgroup; the lab requires one to freeze and kill hosts"
    )]
    NoCgroup2,
    /// A command failed.
    #[error("`{command}` failed ({status}): {output}")]
    Command {
        /// The command line.
        command: String,
        /// How it ended.
        status: String,
        /// What it said.
        output: String,
    },
    /// A command inside a host failed.
    #[error("`{command}` failed on {host} ({status}): {output}")]
    OnHost {
        /// The host.
        host: String,
        /// The command line.
        command: String,
        /// How it ended.
        status: String,
        /// What it said.
        output: String,
    },
    /// A file or directory could not be used.
    #[error("{what} {}", path.display())]
    Io {
        /// What was tried.
        what: &'static str,
        /// With what.
        path: PathBuf,
        /// Why it failed.
        source: std::io::Error,
    },
    /// The scenario or its client failed in a way that ends the measurement.
    #[error("{what}")]
    Client {
        /// What failed.
        what: String,
    },
}

impl LabError {
    /// Whether no lab can be made here at all, for tests that then have nothing to say.
    #[must_use]
    pub fn is_about_the_machine(&self) -> bool {
        matches!(
            self,
            Self::NotRoot
                | Self::NotPossible { .. }
                | Self::ProgramMissing { .. }
                | Self::NoCgroup2
        )
    }
}

/// Names the file in an I/O error.
pub trait IoContext<T> {
    /// Adds what was tried and with which path.
    fn io(self, what: &'static str, path: impl Into<PathBuf>) -> Result<T, LabError>;
}

impl<T> IoContext<T> for std::io::Result<T> {
    fn io(self, what: &'static str, path: impl Into<PathBuf>) -> Result<T, LabError> {
        self.map_err(|source| LabError::Io {
            what,
            path: path.into(),
            source,
        })
    }
}
