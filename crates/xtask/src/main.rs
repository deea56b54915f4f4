//! What the README's commands call: `cargo xtask demo`, `cargo xtask test`, ...

mod agent_tools;
mod book;
mod compare;
mod conformance;
mod fuzz;
mod install;
mod package;
mod runner;
mod sim;
mod verify;

use std::process::ExitCode;

use clap::Parser;
use quorate_e2e::{Bench, Demo, Soak, dice};

/// The project's own tasks.
#[derive(Debug, Parser)]
#[command(name = "xtask", bin_name = "cargo xtask")]
enum Task {
    /// A database that survives its machine: ten faults, one after the other.
    Demo(Demo),
    /// Random faults from the demo's list, for as long as it is told.
    Soak(Soak),
    /// Measurements; no tests.
    Bench(Bench),
    /// Compare the scheduler with recorded decisions of Pacemaker.
    Conformance(conformance::Conformance),
    /// The scheduler against the installed peer, on random clusters.
    Compare(compare::Compare),
    /// Check that nothing moves when a released program is replaced by this one.
    Upgrade(compare::Upgrade),
    /// Which agent calls which tool with which options; writes docs/reference/agent-tools.md.
    AgentTools,
    /// Format, lints and tests; installs what they need first (as root).
    Test(verify::Test),
    /// `test --all`, and also the API documentation, the dependencies' licences and the fuzz targets.
    Verify,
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

fn main() -> ExitCode {
    // Wherever in the workspace it was called from.
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    if let Err(error) = std::env::set_current_dir(root) {
        eprintln!("error: cannot enter {root}: {error}");
        return ExitCode::FAILURE;
    }
    match Task::parse() {
        Task::Conformance(c) => c.run(),
        Task::Compare(compare) => compare.run(),
        Task::Upgrade(upgrade) => upgrade.run(),
        Task::Demo(demo) => demo.run(),
        Task::Soak(soak) => soak.run(),
        Task::Bench(bench) => bench.run(),
        Task::AgentTools => agent_tools::run(),
        Task::Test(test) => verify::test(&test),
        Task::Verify => verify::verify(),
        Task::Install { peer } => install(peer),
        Task::Package(package) => package.run(),
        Task::Book => book::run(),
        Task::Sim(sim) => sim.run(),
        Task::Fuzz(fuzz) => fuzz.run(),
    }
}

fn install(peer: bool) -> ExitCode {
    let mut packages = install::PACKAGES.to_vec();
    packages.extend(install::GALERA_PACKAGES);
    if peer {
        packages.extend(install::PEER_PACKAGES);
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
