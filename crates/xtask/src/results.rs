//! The labels' results and logs, in `target/e2e/COMMIT/LABEL/`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use quorate_testing::cargo::{target, workspace};

const RESULT: &str = "result";

/// Prints the commit. Uncommitted changes add their digest, and a tree without git has only a digest.
const VERSION: &str = r#"
if ! commit=$(git rev-parse --short=8 HEAD); then
    find crates docs packaging Cargo.* -type f -exec sha256sum {} + | sort | sha256sum | cut -c-12
elif [ -z "$(git status --porcelain)" ]; then
    echo "$commit"
else
    echo "$commit+$({ git diff --binary HEAD; git ls-files -zo --exclude-standard | xargs -0r sha256sum; } | sha256sum | cut -c-6)"
fi"#;

/// The results of one version of the sources.
#[derive(Debug)]
pub struct Results {
    root: PathBuf,
    version: String,
}

impl Results {
    pub fn of_working_tree() -> Result<Self, String> {
        let output = Command::new("sh")
            .args(["-c", VERSION])
            .current_dir(workspace())
            .output();
        let output = output.map_err(|error| format!("cannot run a shell: {error}"))?;
        Ok(Self {
            root: target().join("e2e"),
            version: String::from_utf8_lossy(&output.stdout).trim().to_owned(),
        })
    }

    pub fn directory(&self, label: &str) -> PathBuf {
        self.root.join(&self.version).join(label)
    }

    pub fn record(&self, label: &str, has_passed: bool, took: Duration) -> io::Result<()> {
        let verdict = if has_passed { "passed" } else { "FAILED" };
        let (minutes, seconds) = (took.as_secs() / 60, took.as_secs() % 60);
        let line = format!(
            "{verdict} in {minutes:2}:{seconds:02} at {}\n",
            self.version
        );
        fs::create_dir_all(self.directory(label))?;
        fs::write(self.directory(label).join(RESULT), line)
    }

    pub fn has_passed(&self, label: &str) -> bool {
        read(&self.directory(label).join(RESULT)).is_some_and(|it| it.starts_with("passed"))
    }

    /// The label's newest result, of any version.
    pub fn last(&self, label: &str) -> Option<String> {
        let files = fs::read_dir(&self.root)
            .ok()?
            .flatten()
            .map(|it| it.path().join(label).join(RESULT));
        let dated = files.filter_map(|file| Some((file.metadata().ok()?.modified().ok()?, file)));
        read(&dated.max()?.1)
    }
}

fn read(file: &Path) -> Option<String> {
    Some(fs::read_to_string(file).ok()?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pass_of_the_same_version_spares_a_run() {
        let root = std::env::temp_dir().join(format!("quorate-results-{}", std::process::id()));
        let [old, new] = ["old", "new"].map(|it| Results {
            root: root.clone(),
            version: it.to_owned(),
        });
        assert_eq!(new.last("lab"), None);
        old.record("lab", true, Duration::from_secs(61)).unwrap();
        assert!(old.has_passed("lab") && !new.has_passed("lab") && !old.has_passed("mysql"));
        assert_eq!(new.last("lab").unwrap(), "passed in  1:01 at old");
        old.record("lab", false, Duration::ZERO).unwrap();
        assert!(!old.has_passed("lab"));
        fs::remove_dir_all(root).unwrap();
    }
}
