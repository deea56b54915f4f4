//! `cargo xtask conformance`: the scheduler against Pacemaker's recorded decisions.
//!
//! A case passes when the same steps are planned, the same state results, every recorded ordering holds and the longest chain of
//! steps is no longer. The cases that do not pass must be exactly those that the reference lists.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, ExitCode};

use quorate_testing::Data;

/// The page that lists the differing cases.
const REFERENCE: &str = "docs/reference/scheduler.md";
/// The heading of that list.
const HEADING: &str = "## Recorded cases that differ";

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Conformance {
    /// Print what differs in each case.
    #[arg(short, long)]
    verbose: bool,
}

impl Conformance {
    /// Runs the scorer.
    pub fn run(self) -> ExitCode {
        let Some(data) = Data::Conformance.or_skip() else {
            return ExitCode::SUCCESS;
        };
        match self.judge(&data) {
            Ok(()) => ExitCode::SUCCESS,
            Err(problem) => {
                eprintln!("error: {problem}");
                ExitCode::FAILURE
            }
        }
    }

    fn judge(&self, data: &Path) -> Result<(), String> {
        let report = score(data)?;
        let is_total = |line: &&str| !line.starts_with("FAIL ") && !line.starts_with(' ');
        for line in report.lines().filter(|line| self.verbose || is_total(line)) {
            println!("{line}");
        }
        let failed = failed(&report).ok_or("the scorer did not finish")?;
        let page = std::fs::read_to_string(REFERENCE)
            .map_err(|error| format!("cannot read {REFERENCE}: {error}"))?;
        let listed = listed(&page);
        let unlisted: Vec<_> = failed.difference(&listed).collect();
        if !unlisted.is_empty() {
            return Err(format!(
                "these cases differ and are not listed in {REFERENCE}: {unlisted:?}; see `cargo xtask conformance --verbose`"
            ));
        }
        let stale: Vec<_> = listed.difference(&failed).collect();
        if !stale.is_empty() {
            return Err(format!(
                "these cases pass; remove them from {REFERENCE}: {stale:?}"
            ));
        }
        Ok(())
    }
}

/// The scorer's report on all cases.
fn score(data: &Path) -> Result<String, String> {
    let built = quorate_testing::cargo::cargo(&["build", "-q", "--example", "simulate"]).status();
    if !built.is_ok_and(|status| status.success()) {
        return Err("the example `simulate` does not build".to_owned());
    }
    let target = std::env::var("CARGO_TARGET_DIR").unwrap_or_else(|_| "target".to_owned());
    let command =
        format!("{target}/debug/examples/simulate --cib {{xml}} {{args}} --graph {{graph}}");
    let output = Command::new("python3")
        .arg(data.join("decisions.py"))
        .args(["--verbose", "--cmd", &command])
        .output()
        .map_err(|error| format!("cannot run python3: {error}"))?;
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The failing cases of a report, if it is complete.
fn failed(report: &str) -> Option<BTreeSet<&str>> {
    report.lines().last()?.strip_prefix("decisions: ")?;
    let names = report.lines().filter_map(|line| line.strip_prefix("FAIL "));
    Some(names.collect())
}

/// The names in backticks in the first column of the table under [`HEADING`].
fn listed(page: &str) -> BTreeSet<&str> {
    let section = page.lines().skip_while(|line| *line != HEADING).skip(1);
    let rows = section.take_while(|line| !line.starts_with("## "));
    let cells = rows.filter_map(|row| row.strip_prefix('|')?.split('|').next());
    let names = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    names.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_report_is_no_result() {
        let report = "FAIL a\n    plan  - x\nplan 1 of 2\ndecisions: 1 passed, 1 failed\n";
        assert_eq!(failed(report), Some(BTreeSet::from(["a"])));
        assert_eq!(failed("FAIL a\n"), None);
        assert_eq!(failed(""), None);
    }

    #[test]
    fn only_the_first_column_of_the_one_table_names_cases() {
        let page =
            format!("| `x` |\n{HEADING}\n| Case | Why |\n| `a`, `b` | `c` |\n## Next\n| `d` |\n");
        assert_eq!(listed(&page), BTreeSet::from(["a", "b"]));
    }
}
