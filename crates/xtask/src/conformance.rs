//! `cargo xtask conformance`: the scheduler against recorded decisions; the table goes to `docs/reference/scheduler.md`.

use std::path::Path;
use std::process::{Command, ExitCode};

/// Where the recorded cases are.
pub const DATA: &str = "../shared/conformance";
/// Cases; all pass.
const CASES: usize = 511;

/// Whether they are there.
pub fn has_cases() -> bool {
    Path::new(DATA).join("score.py").exists()
}

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Conformance {
    /// Only judge: write no page.
    #[arg(long)]
    check: bool,
    /// Print what is wrong in each failing case.
    #[arg(short, long)]
    verbose: bool,
}

impl Conformance {
    /// Runs the scorer; it is an error when a case does not pass.
    pub fn run(self) -> ExitCode {
        let data = Path::new(DATA);
        if !has_cases() {
            println!("SKIPPED: the recorded cases are not there ({DATA})");
            return ExitCode::SUCCESS;
        }
        let built = Command::new(env!("CARGO"))
            .args(["build", "-q", "--example", "simulate"])
            .status();
        if !built.is_ok_and(|s| s.success()) {
            eprintln!("error: the example `simulate` does not build");
            return ExitCode::FAILURE;
        }
        let target = std::env::var("CARGO_TARGET_DIR").unwrap_or_else(|_| "target".to_owned());
        let command =
            format!("{target}/debug/examples/simulate --cib {{xml}} {{args}} --graph {{graph}}");
        let scores = format!("{target}/debug/examples/simulate --cib {{xml}} {{args}} --scores");
        let mut scorer = Command::new("python3");
        scorer
            .arg(data.join("score.py"))
            .args(["--cmd", &command, "--by-family"]);
        // No case passes or fails by its scores, and they take as long again.
        if !self.check {
            scorer.args(["--scores-cmd", &scores]);
        }
        if self.verbose {
            scorer.args(["-v", "--diff", "10"]);
        }
        let Ok(output) = scorer.output() else {
            eprintln!("error: python3 is missing: apt-get install python3");
            return ExitCode::FAILURE;
        };
        let text = String::from_utf8_lossy(&output.stdout);
        print!("{text}");
        let passed = passed(&text).unwrap_or(0);
        if passed < CASES {
            eprintln!(
                "error: {passed} of {CASES} recorded decisions are made as they were; `cargo xtask conformance --verbose` \
                 shows what differs"
            );
            return ExitCode::FAILURE;
        }
        if self.verbose || self.check {
            return ExitCode::SUCCESS;
        }
        let before = std::fs::read_to_string("docs/reference/scheduler.md").unwrap_or_default();
        match std::fs::write("docs/reference/scheduler.md", page(&text, &before)) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                eprintln!("error: cannot write docs/reference/scheduler.md: {error}");
                ExitCode::FAILURE
            }
        }
    }
}

/// Cases that passed, by the scorer's table.
fn passed(table: &str) -> Option<usize> {
    let line = table
        .lines()
        .find_map(|line| line.trim().strip_prefix("CASES PASSED"))?;
    line.split_whitespace().next()?.parse().ok()
}

/// The page with a new table; what is written below it (which case differs, and why) stays.
fn page(table: &str, before: &str) -> String {
    let lines: Vec<&str> = table
        .lines()
        .map(str::trim_end)
        .filter(|line| !line.is_empty() && !line.starts_with("conformance:"))
        .collect();
    let below = before
        .split_once("```\n")
        .and_then(|(_, rest)| rest.split_once("\n```\n"))
        .map_or("", |(_, below)| below);
    format!(
        "# Scheduler compatibility\n\n\
         {CASES} recorded decisions of Pacemaker's scheduler (its public regression suite, not part of this\n\
         repository), compared by `cargo xtask conformance`. A case passes when the text is equal byte for byte,\n\
         the graph has the same actions, and each action waits for the same others.\n\n\
         ```\n{}\n```\n{below}",
        lines.join("\n"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documented_table_has_every_case_passed() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let page = std::fs::read_to_string(root.join("docs/reference/scheduler.md")).unwrap();
        assert_eq!(passed(&page), Some(CASES));
        assert_eq!(passed("  CASES PASSED    509  511   99.6"), Some(509));
        assert_eq!(passed("Traceback (most recent call last):"), None);
    }
}
