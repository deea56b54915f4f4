//! Backups of a MariaDB server or Galera cluster, and restores to any second.
//!
//! A destination holds timelines. A timeline is an unbroken run of transactions: base backups, and the binary logs between and after
//! them. `docs/reference/backup-format.md` describes the files.
//!
//! [`plan`] has the decisions, without I/O. [`archiver`], [`jobs`], [`guard`] and [`store::serve`] are the services.
#![forbid(unsafe_code)]

pub mod archive;
pub mod archiver;
pub mod base;
pub mod binlog;
pub mod catalog;
pub mod channel;
pub mod cluster;
pub mod compare;
pub mod config;
pub mod disk;
pub mod guard;
pub mod history;
pub mod jobs;
mod keyless;
mod outside;
mod pause;
pub mod plan;
mod replay;
pub mod restore;
mod scratch;
pub mod server;
mod settings;
pub mod site;
mod source;
mod state;
pub mod store;
pub mod tool;
pub mod verify;

use std::fmt::{self, Display};
use std::path::Path;

/// Why something could not be done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// The kind of failure.
    pub kind: ErrorKind,
    /// What is wrong, and where.
    pub message: String,
    /// What to do about it; may be empty.
    pub help: String,
    /// The number of the transaction that cannot be applied, if that is the failure.
    pub transaction: Option<u64>,
}

/// The kinds of [`Error`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// A file of the backup is missing, truncated or altered, or does not restore the data.
    Damaged,
    /// No key decrypts a file.
    WrongKey,
    /// The backups do not cover the requested point.
    NotCovered,
    /// Anything else. It says nothing about the backups.
    Failed,
}

impl Error {
    fn new(kind: ErrorKind, message: impl Display) -> Self {
        Self {
            kind,
            message: message.to_string(),
            help: String::new(),
            transaction: None,
        }
    }

    /// A failure that says nothing about the backups.
    pub fn failed(message: impl Display) -> Self {
        Self::new(ErrorKind::Failed, message)
    }

    fn damaged(message: impl Display) -> Self {
        let help = "copy the file from another copy of the destination, or choose another point or --base from `quorate database list`";
        Self::new(ErrorKind::Damaged, message).help(help)
    }

    /// The same with advice.
    #[must_use]
    pub fn help(self, help: impl Into<String>) -> Self {
        let help = help.into();
        Self { help, ..self }
    }
}

impl From<quorate_mariadb::SqlError> for Error {
    fn from(error: quorate_mariadb::SqlError) -> Self {
        Self::failed(error)
    }
}

impl Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message)
    }
}

/// The result of anything in this crate that can fail.
pub type Result<T = ()> = std::result::Result<T, Error>;

/// Receives the current stage of a long step.
pub type Progress<'a> = &'a (dyn Fn(&str) + Sync);

/// For `map_err`: names what could not be done with a file.
pub fn cannot<'a>(verb: &'a str, path: &'a Path) -> impl Fn(std::io::Error) -> Error + 'a {
    move |error| Error::failed(format!("cannot {verb} {}: {error}", path.display()))
}

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}

/// A time as messages have it. `--to` accepts this form.
pub fn utc(wall_ms: i64) -> String {
    quorate_status::when::formatted(wall_ms, &jiff::tz::TimeZone::UTC, "%Y-%m-%dT%H:%M:%SZ")
}

/// A size as messages have it.
pub fn size(bytes: u64) -> String {
    match bytes as f64 {
        it if it >= 1e9 => format!("{:.1} GB", it / 1e9),
        it if it >= 1e6 => format!("{:.1} MB", it / 1e6),
        it => format!("{:.0} kB", (it / 1e3).ceil()),
    }
}

/// 32 random hexadecimal digits.
pub fn random_word() -> String {
    let random = ring::rand::generate::<[u8; 16]>(&ring::rand::SystemRandom::new());
    data_encoding::HEXLOWER.encode(&random.expect("the kernel has random numbers").expose())
}

/// Writes a line to a service's journal.
pub fn log(text: impl Display) {
    use std::io::Write;
    let _ = writeln!(std::io::stderr(), "{text}");
}
