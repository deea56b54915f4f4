//! `cargo xtask test`: the tests that every change must pass.

use std::process::ExitCode;
use std::time::Instant;

use crate::runner::{self, Runner};
use crate::step::{exit, took};
use crate::tally::Tally;
use crate::{checks, e2e, install, labels};

/// The only default test with lab hosts. It runs alone.
const SITE_TEST: &str = "e2e/galera_site::";
/// The searches of protocol models, the scheduler's longest random searches and the simulator's tests, which `--checks` adds.
const SEARCHES: [&str; 10] = [
    "core::engine::tests::model::search::",
    "core::engine::tests::sbd_model::",
    "core::api::promise::model::",
    "core::engine::tests::model::conformance::",
    "core::node::tests::conformance::",
    "scheduler/incremental::",
    "scheduler/interrupted::",
    "scheduler/settling::",
    "sim/",
    "sim::",
];

/// Arguments of `cargo xtask test`.
#[derive(Debug, Default, clap::Args)]
pub struct Test {
    /// Only the tests whose names contain one of these. A unit test is named `CRATE::PATH`, and an integration test `CRATE/PATH`.
    filter: Vec<String>,
    /// Fail a test that is skipped because it lacks a program or a privilege.
    #[arg(long)]
    strict: bool,
    /// Also run what --checks adds, and every case and label of `e2e`. That takes hours.
    #[arg(long, conflicts_with = "filter")]
    all: bool,
    /// Also run the format check, the lints, the simulator's seeds and the model searches.
    #[arg(long, conflicts_with = "filter")]
    checks: bool,
}

impl Test {
    /// Ends with what was skipped and why, and a last line that counts.
    pub fn run(&self) -> ExitCode {
        let (began, mut tally) = (Instant::now(), Tally::default());
        if let Err(problem) = self.run_into(&mut tally) {
            eprintln!("error: {problem}");
            tally.count(false);
        }
        if self.strict {
            tally.be_strict();
        }
        took("everything", began);
        exit(tally.close())
    }

    fn run_into(&self, tally: &mut Tally) -> Result<(), String> {
        let (began, machine) = (Instant::now(), install::check_machine());
        let lab_packages = [install::LAB, install::SITE].concat();
        let mut packages = install::TESTS.to_vec();
        match &machine {
            Ok(()) if self.filter.is_empty() => packages.extend(&lab_packages),
            Ok(()) => {}
            Err(why) => announce_omissions(why),
        }
        let all = std::thread::scope(|scope| {
            scope.spawn(|| install_if_root(&packages));
            runner::build(&[]).map_err(|error| error.to_string())
        })?;
        took("build", began);

        let (on_hosts, others): (Vec<_>, Vec<_>) = self
            .select(&all)?
            .into_iter()
            .partition(|it| it.name.starts_with(SITE_TEST));
        let runner = Runner::side_by_side();
        timed(&runner, "tests without a lab", &others, tally);
        match &machine {
            Ok(()) if !on_hosts.is_empty() => {
                install_if_root(&lab_packages);
                let alone = Runner {
                    jobs: 1,
                    hung_after_minutes: 30,
                    ..Runner::side_by_side()
                };
                timed(&alone, "a database site on lab hosts", &on_hosts, tally);
            }
            Ok(()) => {}
            Err(why) => on_hosts.iter().for_each(|test| tally.skip(&test.name, why)),
        }
        if self.checks || self.all {
            took("the default tests, with their build", began);
            labels::check_patterns(&all)?;
            checks::lints(tally);
            checks::decisions(tally);
            let searches = all
                .iter()
                .filter(|it| is_search(it) && labels::of(&it.name).is_none());
            timed(
                &runner,
                "searches and simulations",
                &Vec::from_iter(searches),
                tally,
            );
        }
        if self.all {
            let mut jobs = crate::jobs::Job::all()?;
            jobs.retain(|job| labels::CHECKS.iter().all(|check| check.name != job.name));
            e2e::run(&jobs, None, tally)?;
        }
        Ok(())
    }

    fn select<'a>(&self, all: &'a [runner::Test]) -> Result<Vec<&'a runner::Test>, String> {
        let is_wanted = |test: &&runner::Test| match self.filter.is_empty() {
            true => !is_search(test),
            false => self.filter.iter().any(|it| test.name.contains(it)),
        };
        let wanted = || all.iter().filter(is_wanted);
        let selected = Vec::from_iter(wanted().filter(|it| labels::of(&it.name).is_none()));
        if !selected.is_empty() {
            return Ok(selected);
        }
        Err(match wanted().find_map(|it| labels::of(&it.name)) {
            Some(label) => format!(
                "only slow tests match; run `cargo xtask e2e {}`",
                label.name
            ),
            None => format!("no test's name contains `{}`", self.filter.join("` or `")),
        })
    }
}

fn is_search(test: &runner::Test) -> bool {
    SEARCHES.iter().any(|it| test.name.starts_with(it))
}

fn timed(runner: &Runner, what: &str, tests: &[&runner::Test], tally: &mut Tally) {
    let began = Instant::now();
    println!("== {what} ({})", tests.len());
    runner.run(tests.iter().copied(), tally);
    took(what, began);
}

fn install_if_root(packages: &[&str]) {
    if install::is_root()
        && let Err(problem) = install::ensure(packages)
    {
        eprintln!("warning: the tests that need these packages are skipped: {problem}");
    }
}

fn announce_omissions(why: &str) {
    println!("These tests are left out on this machine. The summary names each one.");
    println!(
        "  - The database site, the web page, and the tests with mounts or loop devices: {why}."
    );
    if install::is_root() {
        return;
    }
    println!("  - Those that run resource agents or backups: they need root.");
    let missing = install::missing(install::TESTS).join(" ");
    if !missing.is_empty() {
        println!(
            "  - Those that need these Debian packages, which only root can install: {missing}."
        );
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use quorate_testing::cargo::workspace;

    #[test]
    fn each_crate_has_one_integration_executable_with_all_its_test_files() {
        for folder in fs::read_dir(workspace().join("crates")).unwrap() {
            let tests = folder.unwrap().path().join("tests");
            let paths = fs::read_dir(&tests)
                .into_iter()
                .flatten()
                .map(|it| it.unwrap().path());
            let modules = Vec::from_iter(paths.filter(|it| {
                it.extension().is_some_and(|end| end == "rs")
                    || ["mod.rs", "main.rs"]
                        .iter()
                        .any(|root| it.join(root).exists())
            }));
            let Ok(main) = fs::read_to_string(tests.join("main.rs")) else {
                assert!(modules.len() <= 1, "{modules:?} need a main.rs");
                continue;
            };
            for module in modules.iter().filter(|it| !it.ends_with("main.rs")) {
                let line = format!("mod {};", module.file_stem().unwrap().display());
                assert!(
                    main.contains(&line),
                    "{}/main.rs lacks `{line}`",
                    tests.display()
                );
            }
        }
    }
}
