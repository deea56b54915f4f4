//! What the README's commands call: `cargo xtask demo`, `cargo xtask test`, ...

mod agent_tools;
mod book;
mod checks;
mod conformance;
mod e2e;
mod fuzz;
mod install;
mod jobs;
mod keys;
mod labels;
#[cfg(test)]
mod layers;
mod package;
mod runner;
mod sim;
mod step;
mod tally;
mod test;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::ExitCode;

use clap::Parser;
use quorate_testing::cargo::cargo;

/// The project's own tasks.
#[derive(Debug, Parser)]
#[command(name = "xtask", bin_name = "cargo xtask")]
enum Task {
    /// A database site with WordPress: a switchover, a crash, a pulled power cord, and a restored table.
    Demo(Passed),
    /// Random faults and an operator's actions, for as long as it is told.
    Soak(Passed),
    /// Lists the cases, the faults and the steps.
    Cases(Passed),
    /// Measurements; no tests.
    Bench(Passed),
    /// Compare the scheduler with recorded decisions of Pacemaker.
    Conformance(conformance::Conformance),
    /// The scheduler against the installed peer, on random clusters.
    Compare(Passed),
    /// Check that nothing moves when a released program is replaced by this one.
    Upgrade(Passed),
    /// Which agent calls which tool with which options; writes docs/reference/agent-tools.md.
    AgentTools,
    /// The tests for every change; installs what they need first (as root).
    Test(test::Test),
    /// Cases and labels by name: what needs lab hosts, or is slow.
    E2e(e2e::E2e),
    /// The gate: what has not passed on these sources yet. It can be stopped and resumed.
    Verify(e2e::Verify),
    /// The API documentation, the dependencies' licences and the fuzz targets.
    ReleaseChecks,
    /// Installs what the demo and the tests need: Debian packages, and a client from PyPI.
    Install {
        /// Also those of the comparison with the peer.
        #[arg(long)]
        peer: bool,
    },
    /// Builds Debian packages, an RPM and a tarball.
    Package(package::Package),
    /// Builds the manual as a web site, with mdBook.
    Book,
    /// Whole clusters under deterministic simulation.
    Sim(sim::Sim),
    /// Decoders of what comes from outside against inputs that nobody thought of; takes a C++ compiler.
    Fuzz(fuzz::Fuzz),
}

/// The arguments of a task that the program `quorate-e2e` runs.
#[derive(Debug, clap::Args)]
#[command(disable_help_flag = true)]
struct Passed {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl Passed {
    fn run(&self, task: &str) -> ExitCode {
        let error = cargo(&["run", "--bin", "quorate-e2e", "--", task])
            .args(&self.arguments)
            .exec();
        eprintln!("error: cannot run cargo: {error}");
        ExitCode::FAILURE
    }

    /// Checks the machine before anything is built or installed.
    fn run_on_hosts(&self, task: &str) -> ExitCode {
        let wants_help = self.arguments.iter().any(|it| it == "--help" || it == "-h");
        match install::check_machine() {
            Err(why) if !wants_help => {
                eprintln!("error: cannot run the {task} here: {why}");
                eprintln!(
                    "Run it as root on a machine, a virtual machine or a privileged container. `cargo xtask test` works here."
                );
                ExitCode::FAILURE
            }
            _ => self.run(task),
        }
    }
}

fn main() -> ExitCode {
    // Wherever in the workspace it was called from.
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    if let Err(error) = std::env::set_current_dir(root) {
        eprintln!("error: cannot enter {root}: {error}");
        return ExitCode::FAILURE;
    }
    match Task::parse() {
        Task::Conformance(c) => c.run(),
        Task::Compare(compare) => compare.run("compare"),
        Task::Upgrade(upgrade) => upgrade.run("upgrade"),
        Task::Demo(demo) => demo.run_on_hosts("demo"),
        Task::Soak(soak) => soak.run_on_hosts("soak"),
        Task::Bench(bench) => bench.run("bench"),
        Task::AgentTools => agent_tools::run(),
        Task::Test(test) => test.run(),
        Task::E2e(e2e) => e2e.run(),
        Task::Verify(verify) => verify.run(),
        Task::Cases(cases) => cases.run("cases"),
        Task::ReleaseChecks => {
            let mut tally = tally::Tally::default();
            checks::release(&mut tally);
            step::exit(tally.close())
        }
        Task::Install { peer } => install(peer),
        Task::Package(package) => package.run(),
        Task::Book => book::run(),
        Task::Sim(sim) => sim.run(),
        Task::Fuzz(fuzz) => fuzz.run(),
    }
}

fn install(peer: bool) -> ExitCode {
    use install::{GALERA, LAB, MYSQL, RABBITMQ, SITE, TESTS, UP};
    let mut packages = [
        TESTS,
        LAB,
        SITE,
        MYSQL,
        GALERA,
        RABBITMQ,
        UP,
        &["python3-pip"],
    ]
    .concat();
    if peer {
        packages.extend(install::PEER);
    }
    match install::ensure(&packages) {
        Ok(()) => {
            install::ensure_token_client();
            install::ensure_virtual_machines();
            ExitCode::SUCCESS
        }
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}
