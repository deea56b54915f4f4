//! `cargo xtask e2e` and `cargo xtask verify`: run cases and labels, and record their results.

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Instant;

use quorate_testing::cargo::{cargo, target};
use quorate_testing::results::{Outcome, directory};

use crate::install;
use crate::jobs::{BUILD, Durations, Job};
use crate::labels::{self, Label};
use crate::runner::{self, Runner, Test};
use crate::step::{exit, step, took};
use crate::tally::Tally;

/// Far above the usual time of a label or a site, which a missing saved site or a first build can double.
const HUNG_AFTER_MINUTES: u64 = 180;
const PROGRAM: &str = "QUORATE_LAB_PROGRAM";

/// Arguments of `cargo xtask e2e`.
#[derive(Debug, clap::Args)]
pub struct E2e {
    /// Labels, sites, or single cases as SITE/CASE [default: all, which takes hours].
    name: Vec<String>,
    /// Show them with their last result.
    #[arg(long)]
    list: bool,
    /// Run only the labels' tests whose names contain this, and record no result.
    #[arg(long, value_name = "FILTER", requires = "name")]
    only: Option<String>,
}

impl E2e {
    pub fn run(&self) -> ExitCode {
        counted(self.list, |tally| {
            let mut jobs = Job::all()?;
            if let Some(name) = self
                .name
                .iter()
                .find(|name| !jobs.iter().any(|job| job.is_named(name)))
            {
                return Err(format!(
                    "no label, site or case is named `{name}`; `cargo xtask e2e --list` shows them"
                ));
            }
            jobs.retain(|job| {
                self.name.is_empty() || self.name.iter().any(|name| job.is_named(name))
            });
            if self.list {
                list(&jobs);
                return Ok(());
            }
            run(&jobs, self.only.as_deref(), tally)
        })
    }
}

/// Arguments of `cargo xtask verify`.
#[derive(Debug, Default, clap::Args)]
pub struct Verify {
    /// Also the cases and labels outside the gate, among them the long campaigns.
    #[arg(long)]
    all: bool,
    /// Only the Ith of N parts, which take about equally long.
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    shard: Option<(usize, usize)>,
    /// Show what would run, and how long it takes.
    #[arg(long)]
    list: bool,
    /// Run nothing, but write the times of the last passes to crates/xtask/durations.tsv.
    #[arg(long, exclusive = true)]
    record: bool,
}

fn parse_shard(text: &str) -> Result<(usize, usize), &'static str> {
    let numbers = text
        .split_once('/')
        .and_then(|(number, count)| number.parse().ok().zip(count.parse().ok()));
    (numbers.filter(|(number, count)| (1..=*count).contains(number) && *count <= 100))
        .ok_or("expected I/N with 1 <= I <= N <= 100, such as 2/5")
}

impl Verify {
    /// Runs what has not passed with its present key.
    pub fn run(&self) -> ExitCode {
        counted(self.list || self.record, |tally| {
            let (mut jobs, durations) = (Job::all()?, Durations::read());
            if self.record {
                return durations.record(&jobs);
            }
            jobs.retain(|job| self.all || job.is_in_gate);
            if let Some((number, count)) = self.shard {
                jobs = durations.shard(&jobs, number, count);
            }
            if self.list {
                list(&jobs);
                return Ok(());
            }
            let (done, left): (Vec<_>, Vec<_>) = jobs.into_iter().partition(Job::has_passed);
            done.iter().for_each(|_| tally.count(true));
            if left.is_empty() {
                return Ok(());
            }
            let minutes = durations.total(&left).div_ceil(60);
            println!(
                "{} have passed on these sources. {} are left, which take about {minutes} minutes.",
                done.len(),
                left.len()
            );
            run(&left, None, tally)
        })
    }
}

fn counted(runs_nothing: bool, work: impl FnOnce(&mut Tally) -> Result<(), String>) -> ExitCode {
    let (began, mut tally) = (Instant::now(), Tally::default());
    let has_worked = work(&mut tally)
        .inspect_err(|problem| eprintln!("error: {problem}"))
        .is_ok();
    if runs_nothing {
        return exit(has_worked);
    }
    if !has_worked {
        tally.count(false);
    }
    took("everything", began);
    exit(tally.close())
}

fn list(jobs: &[Job]) {
    for job in jobs {
        let result = match Outcome::last(&job.name) {
            None => "never run",
            Some(last) if !last.has_passed => "FAILED",
            Some(last) if last.key != job.key => "outdated",
            Some(_) => "passed",
        };
        println!(
            "{:44} {:4} {result:9} {}",
            job.name,
            if job.is_in_gate { "gate" } else { "all" },
            job.about
        );
    }
    println!(
        "By the recorded durations, these {} take {} minutes.",
        jobs.len(),
        Durations::read().total(jobs).div_ceil(60)
    );
}

/// What all jobs of a run share.
struct Built {
    tests: Vec<Test>,
    /// The optimized program for lab hosts.
    program: OsString,
}

fn build(jobs: &[Job]) -> Result<Built, String> {
    let began = Instant::now();
    let patterns = Vec::from_iter(
        jobs.iter()
            .filter_map(|job| job.label)
            .flat_map(|label| label.patterns),
    );
    let tests = match patterns.iter().all(|it| it.contains('/')) {
        true if patterns.is_empty() => Ok(Vec::new()),
        true => runner::build(&["--test", "it"]),
        false => runner::build(&[]),
    };
    let tests = tests.map_err(|error| error.to_string())?;
    let is_needed = std::env::var_os(PROGRAM).is_none()
        && jobs
            .iter()
            .any(|job| job.label.is_none_or(Label::takes_any_program));
    if is_needed
        && !step(
            "the program for lab hosts",
            cargo(&["build", "--profile", "sim-quick", "--bin", "quorate"]),
        )
    {
        return Err("the program does not build".to_owned());
    }
    // The longest build is the first one.
    let seconds = began
        .elapsed()
        .as_secs()
        .max(Outcome::last(BUILD).map_or(0, |last| last.seconds));
    Outcome {
        has_passed: true,
        seconds,
        key: String::new(),
    }
    .record(BUILD)?;
    let program =
        std::env::var_os(PROGRAM).unwrap_or_else(|| target().join("sim-quick/quorate").into());
    Ok(Built { tests, program })
}

/// Builds once, and runs one label or site after the other. Each job counts as one in `tally`.
pub fn run(jobs: &[Job], only: Option<&str>, tally: &mut Tally) -> Result<(), String> {
    install::check_machine()?;
    let mut built = build(jobs)?;
    built
        .tests
        .retain(|test| only.is_none_or(|it| test.name.contains(it)));
    for group in jobs.chunk_by(|a, b| a.group() == b.group()) {
        let (name, began) = (group[0].group(), Instant::now());
        println!("== {name} (logs in {})", directory(name).display());
        let verdicts = match group[0].label {
            Some(label) => {
                let has_passed =
                    run_label(label, &built).inspect_err(|it| eprintln!("error: {it}")) == Ok(true);
                let outcome = Outcome {
                    has_passed,
                    seconds: began.elapsed().as_secs(),
                    key: group[0].key.clone(),
                };
                only.map_or_else(|| outcome.record(name), |_| Ok(()))?;
                vec![has_passed]
            }
            None => run_cases(group, &built)?,
        };
        took(name, began);
        for (job, has_passed) in group.iter().zip(verdicts) {
            match has_passed {
                true => tally.count(true),
                false => tally.fail(&job.name),
            }
        }
    }
    Ok(())
}

/// The runner records each result as it comes, so that a run that is stopped loses only one.
fn run_cases(cases: &[Job], built: &Built) -> Result<Vec<bool>, String> {
    let site = cases[0].group();
    let log = directory(site).join("output.log");
    let mut command = runner::guarded(&target().join("debug/quorate-e2e"), HUNG_AFTER_MINUTES);
    command
        .env(PROGRAM, &built.program)
        .args(["cases", site, "--run"]);
    for case in cases {
        // An earlier pass must not count for this run. It may be absent.
        let _ = std::fs::remove_file(directory(&case.name).join("result.json"));
        command.arg(format!("{}={}", &case.name[site.len() + 1..], case.key));
    }
    let file = std::fs::create_dir_all(directory(site)).and_then(|()| std::fs::File::create(&log));
    let status = file
        .and_then(|file| command.stderr(file).status())
        .map_err(|error| format!("cannot run the cases: {error}"))?;
    if !status.success() {
        let output = String::from_utf8_lossy(&std::fs::read(&log).unwrap_or_default()).into_owned();
        let is_finding = |line: &&str| {
            ["PROBLEM:", "FAILED:", "error:"]
                .iter()
                .any(|it| line.trim_start().starts_with(it))
        };
        output
            .lines()
            .filter(is_finding)
            .for_each(|line| println!("{line:.400}"));
    }
    Ok(cases.iter().map(Job::has_passed).collect())
}

fn run_label(label: &Label, built: &Built) -> Result<bool, String> {
    let (logs, program) = (
        directory(label.name),
        label
            .takes_any_program()
            .then(|| (PROGRAM, built.program.clone())),
    );
    if let Some(line) = label.task {
        // The programs that were built at the start, so that an edit during the run does not change what is recorded.
        let task = target().join(if label.takes_any_program() {
            "debug/quorate-e2e"
        } else {
            "debug/xtask"
        });
        let (mut command, log) = (
            runner::guarded(&task, HUNG_AFTER_MINUTES),
            logs.join("output.log"),
        );
        let (has_passed, output) =
            runner::logged(command.args(line.split(' ')).envs(program), &log);
        if !has_passed {
            runner::print_end(&output, &log);
        }
        return Ok(has_passed);
    }
    let is_own = |test: &&Test| labels::of(&test.name).is_some_and(|it| it.name == label.name);
    if !built.tests.iter().any(|test| is_own(&test)) {
        return Err(format!("no test of `{}` matches", label.name));
    }
    install::ensure(&label.packages.concat())?;
    (label.prepare)();
    let runner = Runner {
        jobs: 1,
        hung_after_minutes: HUNG_AFTER_MINUTES / 2,
        logs,
        variable: program,
    };
    let mut tally = Tally::default();
    runner.run(built.tests.iter().filter(is_own), &mut tally);
    tally.be_strict();
    Ok(tally.close())
}
