//! What tests and tasks need from their machine: packages, Cargo and outside data; and how a test reports that it was skipped.
//!
//! The data is third-party work, so it is kept in a directory `shared` next to the workspace, or next to the workspace's parent.
#![forbid(unsafe_code)]

pub mod cargo;
pub mod packages;
pub mod results;

use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};

/// The start of the line by which a test reports that it was skipped. `cargo xtask test` does not count such a test as passed.
pub const SKIPPED: &str = "SKIPPED: ";

/// Reports the running test as skipped. The caller then returns.
pub fn skip(reason: impl Display) {
    eprintln!("{SKIPPED}{reason}");
}

/// Whether this process can create mount namespaces, which root in a container often cannot. If not, the running test is reported as skipped.
#[must_use]
pub fn can_mount() -> bool {
    let output = std::process::Command::new("unshare")
        .args(["--mount", "true"])
        .output();
    let has_worked = output.is_ok_and(|it| it.status.success());
    if !has_worked {
        skip("this test needs root and mount namespaces");
    }
    has_worked
}

/// A set of data outside the repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Data {
    /// Published descriptions of Pacemaker clusters.
    Documents,
    /// Recorded decisions of Pacemaker's scheduler, and their scorer.
    Conformance,
}

impl Data {
    /// Its directory's name in `shared`.
    fn name(self) -> &'static str {
        match self {
            Self::Documents => "seeds",
            Self::Conformance => "conformance",
        }
    }

    /// Its directory, if it exists.
    #[must_use]
    pub fn find(self) -> Option<PathBuf> {
        let parents = cargo::workspace().ancestors().skip(1).take(2);
        parents
            .map(|parent| parent.join("shared").join(self.name()))
            .find(|directory| directory.is_dir())
    }

    /// Why what needs it is skipped.
    #[must_use]
    pub fn absence(self) -> String {
        format!("the data in ../shared/{} is missing", self.name())
    }

    /// Its directory. Without it, the running test is reported as skipped.
    #[must_use]
    pub fn or_skip(self) -> Option<PathBuf> {
        let found = self.find();
        if found.is_none() {
            skip(self.absence());
        }
        found
    }
}

/// The text of the seed document that contains the string `mark`. If there is none, the running test is reported as skipped.
#[must_use]
pub fn document(mark: &str) -> Option<String> {
    let found = files(&Data::Documents.or_skip()?)
        .into_iter()
        .filter_map(|path| fs::read_to_string(path).ok())
        .find(|text| text.contains(mark));
    if found.is_none() {
        skip(Data::Documents.absence());
    }
    found
}

/// The files with the recorded CIBs, sorted by name. Without them, the running test is reported as skipped.
#[must_use]
pub fn recorded_cibs() -> Option<Vec<PathBuf>> {
    let mut found = files(&Data::Conformance.or_skip()?.join("cases/xml"));
    found.retain(|path| path.extension().is_some_and(|it| it == "xml"));
    if found.is_empty() {
        skip(Data::Conformance.absence());
        return None;
    }
    Some(found)
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.sort();
    paths
}
