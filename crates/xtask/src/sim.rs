//! `cargo xtask sim`: builds the simulator for speed and passes the arguments on.

use std::ffi::OsString;
use std::process::{Command, ExitCode};

use clap::Args;

/// Arguments of the simulator.
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub struct Sim {
    /// `--seeds A..B`, `--fresh N`, `--minutes N`, `--nodes N` or `A..B`, `--json`, `replay SEED [--trace] [--shrink]`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// The simulator, built with a profile. It is a small program of its own, so that building it needs few crates.
pub fn command(profile: &str) -> Command {
    let mut cargo = quorate_testing::cargo::cargo(&["run", "--profile", profile]);
    cargo.args([
        "--package",
        "quorate-sim",
        "--features",
        "seeded-bugs",
        "--",
    ]);
    cargo
}

impl Sim {
    /// Runs it.
    pub fn run(&self) -> ExitCode {
        let is_load = self.arguments.first().is_some_and(|it| it == "load");
        let profile = if is_load { "sim-load" } else { "sim" };
        let status = command(profile).args(&self.arguments).status();
        match status {
            Ok(status) if status.success() => ExitCode::SUCCESS,
            Ok(_) => ExitCode::FAILURE,
            Err(error) => {
                eprintln!("cargo cannot be run: {error}");
                ExitCode::FAILURE
            }
        }
    }
}
