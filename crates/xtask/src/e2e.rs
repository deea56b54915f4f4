//! `cargo xtask e2e` and `cargo xtask verify`: run labels, and record their results.

use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

use quorate_testing::cargo::target;

use crate::install;
use crate::labels::{self, Label};
use crate::results::Results;
use crate::runner::{self, Runner, Test};
use crate::step::{exit, took};
use crate::tally::Tally;

/// Far above a label's usual time, which a missing saved site or a first build can double.
fn hung_after_minutes(label: &Label) -> u64 {
    match label.has_virtual_machines() {
        true => 150,
        false => 60,
    }
}

/// Arguments of `cargo xtask e2e`.
#[derive(Debug, clap::Args)]
pub struct E2e {
    /// The labels to run [default: all, which takes hours].
    #[arg(value_parser = Vec::from_iter(labels::ALL.iter().map(|it| it.name)), hide_possible_values = true)]
    label: Vec<String>,
    /// Show the labels with their last result.
    #[arg(long)]
    list: bool,
    /// Run only the labels' tests whose names contain this, and record no result.
    #[arg(long, value_name = "FILTER", requires = "label")]
    only: Option<String>,
}

impl E2e {
    pub fn run(&self) -> ExitCode {
        let named = |name: &String| labels::ALL.iter().find(|it| it.name == name);
        let chosen = match self.label.is_empty() {
            true => Vec::from_iter(labels::ALL),
            false => Vec::from_iter(self.label.iter().filter_map(named)),
        };
        if self.list {
            return exit(
                list(&chosen)
                    .inspect_err(|it| eprintln!("error: {it}"))
                    .is_ok(),
            );
        }
        counted(|tally| run(&chosen, self.only.as_deref(), tally))
    }
}

/// Runs the checks and labels that have not passed on these sources.
pub fn verify() -> ExitCode {
    counted(|tally| {
        let results = Results::of_working_tree()?;
        let all = labels::CHECKS.iter().chain(labels::ALL);
        let (done, missing): (Vec<_>, Vec<_>) = all.partition(|it| results.has_passed(it.name));
        println!(
            "{} have passed on these sources, and {} are left to run.",
            done.len(),
            missing.len()
        );
        done.iter().for_each(|_| tally.count(true));
        run(&missing, None, tally)
    })
}

fn counted(work: impl FnOnce(&mut Tally) -> Result<(), String>) -> ExitCode {
    let mut tally = Tally::default();
    if let Err(problem) = work(&mut tally) {
        eprintln!("error: {problem}");
        tally.count(false);
    }
    exit(tally.close())
}

fn list(chosen: &[&Label]) -> Result<(), String> {
    let results = Results::of_working_tree()?;
    for label in chosen {
        let last = results.last(label.name);
        println!(
            "{:22} {:55} {}",
            label.name,
            label.about,
            last.as_deref().unwrap_or("never run")
        );
    }
    Ok(())
}

/// Builds once, and runs one label after the other. Each counts as one in `tally`.
pub fn run(chosen: &[&Label], only: Option<&str>, tally: &mut Tally) -> Result<(), String> {
    install::check_machine()?;
    let results = Results::of_working_tree()?;
    let mut patterns = chosen.iter().flat_map(|it| it.patterns);
    let targets: &[&str] = match patterns.all(|it| it.contains('/')) {
        true => &["--test", "it"],
        false => &[],
    };
    let mut tests = runner::build(targets).map_err(|error| error.to_string())?;
    tests.retain(|test| only.is_none_or(|it| test.name.contains(it)));
    for label in chosen {
        let logs = results.directory(label.name);
        println!(
            "== {}: {} (logs in {})",
            label.name,
            label.about,
            logs.display()
        );
        let began = Instant::now();
        let outcome = match label.task {
            Some(line) => Ok(run_task(label, line, &logs)),
            None => run_tests(label, &tests, &logs),
        };
        let has_passed = outcome.inspect_err(|it| eprintln!("error: {it}")) == Ok(true);
        took(label.name, began);
        match has_passed {
            true => tally.count(true),
            false => tally.fail(label.name),
        }
        if only.is_none() {
            let recorded = results.record(label.name, has_passed, began.elapsed());
            recorded.map_err(|error| format!("cannot write to {}: {error}", logs.display()))?;
        }
    }
    Ok(())
}

fn run_tests(label: &Label, all: &[Test], logs: &Path) -> Result<bool, String> {
    let is_own = |test: &&Test| labels::of(&test.name).is_some_and(|it| it.name == label.name);
    if !all.iter().any(|test| is_own(&test)) {
        return Err(format!("no test of `{}` matches", label.name));
    }
    install::ensure(&label.packages.concat())?;
    (label.prepare)();
    let runner = Runner {
        jobs: 1,
        hung_after_minutes: hung_after_minutes(label),
        logs: logs.to_owned(),
    };
    let mut tally = Tally::default();
    runner.run(all.iter().filter(is_own), &mut tally);
    tally.be_strict();
    Ok(tally.close())
}

/// A demo gets the programs that were built at the start, so that an edit during the run does not change what is recorded.
fn run_task(label: &Label, line: &str, logs: &Path) -> bool {
    let (built, is_demo) = (target().join("debug"), line.starts_with("demo"));
    let program = built.join(if is_demo { "quorate-e2e" } else { "xtask" });
    let mut command = runner::guarded(&program, hung_after_minutes(label));
    command.args(line.split(' '));
    if is_demo {
        command
            .args(["--name", "e2e", "--report"])
            .arg(logs.join("report.html"));
        // Emulated processors need an optimized build, which the demo makes.
        let default = (!label.has_virtual_machines()).then(|| built.join("quorate").into());
        if let Some(program) = std::env::var_os("QUORATE_LAB_PROGRAM").or(default) {
            command.arg("--program").arg(program);
        }
    }
    let log = logs.join("output.log");
    let (has_passed, output) = runner::logged(&mut command, &log);
    if !has_passed {
        runner::print_end(&output, &log);
    }
    has_passed
}
