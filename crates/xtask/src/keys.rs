//! The key of a result: a digest of the program, the harness, and the case or label itself.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::process::Command;

use quorate_testing::cargo::workspace;

/// Prints the digest and the path of each source. A program that replaces the built one is a source too.
const LIST: &str = r#"find . \( -name target -o -name .git -o -name __pycache__ \) -prune -o -type f -printf '%P\0' | LC_ALL=C sort -z |
    xargs -0 sha256sum ${QUORATE_LAB_PROGRAM:+"$QUORATE_LAB_PROGRAM"}"#;

/// What a file belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part<'a> {
    Program,
    Harness,
    /// The integration tests of this crate.
    Tests(&'a str),
    Manual,
    /// Only the default tests read all of it. A case and a label have their own text in their key.
    Other,
    /// It changes no result.
    Durations,
}

fn part(path: &str) -> Part<'_> {
    match Vec::from_iter(path.split('/'))[..] {
        ["crates", "xtask", "durations.tsv"] => Part::Durations,
        ["crates", name, "tests", ..] => Part::Tests(name),
        ["crates", "e2e", "cases", ..] | ["crates", "xtask", ..] | ["fuzz" | ".ci", ..] => {
            Part::Other
        }
        ["crates", "e2e" | "testing" | "fixtures", ..] => Part::Harness,
        // The compatibility tools have this page built in.
        ["docs", "reference", "agent-tools.md"] => Part::Program,
        ["docs", ..] => Part::Manual,
        [file] if file.ends_with(".md") => Part::Manual,
        _ => Part::Program,
    }
}

/// The working tree, committed or not.
#[derive(Debug)]
pub struct Sources(String);

impl Sources {
    pub fn read() -> Result<Self, String> {
        match Command::new("sh")
            .args(["-c", LIST])
            .current_dir(workspace())
            .output()
        {
            Ok(output) if output.status.success() => {
                Ok(Self(String::from_utf8_lossy(&output.stdout).into_owned()))
            }
            other => Err(format!("cannot read the sources: {other:?}")),
        }
    }

    /// The key of what has that definition, and depends on the program, the harness and the parts that `also_reads` accepts.
    pub fn key(&self, definition: &str, also_reads: impl Fn(Part<'_>) -> bool) -> String {
        let counts = |line: &&str| match part(line.split_once("  ").unwrap_or_default().1) {
            Part::Program | Part::Harness => true,
            Part::Durations => false,
            other => also_reads(other),
        };
        let mut hasher = DefaultHasher::new();
        (definition, Vec::from_iter(self.0.lines().filter(counts))).hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_changes_only_with_what_can_change_the_result() {
        let changes = |path: &str, also_reads: fn(Part<'_>) -> bool| {
            let [old, new] =
                ["1", "2"].map(|digest| Sources(format!("{digest}  {path}")).key("", also_reads));
            old != new
        };
        for (path, [case, guide]) in [
            ("crates/core/src/lib.rs", [true, true]),
            ("Cargo.lock", [true, true]),
            ("crates/e2e/assets/faults.sh", [true, true]),
            ("docs/guides/quick-start.md", [false, true]),
            ("README.md", [false, true]),
            ("crates/e2e/cases/vm.toml", [false, false]),
            ("crates/core/tests/main.rs", [false, false]),
        ] {
            assert_eq!(
                [
                    changes(path, |_| false),
                    changes(path, |part| part == Part::Manual)
                ],
                [case, guide],
                "{path}"
            );
        }
        assert!(!changes("crates/xtask/durations.tsv", |_| true));
        let sources = Sources(String::new());
        assert_ne!(
            sources.key("one", |_| false),
            sources.key("other", |_| false)
        );
    }
}
