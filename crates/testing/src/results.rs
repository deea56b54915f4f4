//! The last result of each case and label, in `target/e2e`.

use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::cargo::target;

/// A case, as `quorate-e2e cases --json` lists it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Listed {
    /// `SITE/CASE`.
    pub name: String,
    /// What happens.
    pub about: String,
    /// Whether `cargo xtask verify` runs it.
    pub is_in_gate: bool,
    /// Everything of it that can change its result.
    pub definition: String,
}

/// What came of a case or a label. Under a site's name, only the time of its set-up counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The verdict.
    pub has_passed: bool,
    /// How long it took.
    pub seconds: u64,
    /// The digest of all that can change the verdict.
    pub key: String,
}

/// Where the result and the logs of that name are.
#[must_use]
pub fn directory(name: &str) -> PathBuf {
    target().join("e2e").join(name)
}

impl Outcome {
    /// The last one of that name.
    #[must_use]
    pub fn last(name: &str) -> Option<Self> {
        serde_json::from_slice(&fs::read(directory(name).join("result.json")).ok()?).ok()
    }

    /// Makes it the last one.
    pub fn record(&self, name: &str) -> Result<(), String> {
        let directory = directory(name);
        fs::create_dir_all(&directory)
            .and_then(|()| {
                fs::write(
                    directory.join("result.json"),
                    serde_json::json!(self).to_string(),
                )
            })
            .map_err(|error| format!("cannot write to {}: {error}", directory.display()))
    }
}
