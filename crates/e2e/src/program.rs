//! Builds the `quorate` that goes onto the hosts, unless `QUORATE_LAB_PROGRAM` names one.

use std::path::PathBuf;
use std::process::Stdio;

use quorate_testing::cargo::{cargo, target};

/// How the binary is built.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// Fast to build.
    Dev,
    /// Lightly optimized.
    Quick,
    /// Fast to run.
    Release,
}

/// Builds the program that goes onto the hosts.
pub fn build(profile: Profile) -> Result<PathBuf, String> {
    std::env::var_os("QUORATE_LAB_PROGRAM")
        .map_or_else(|| build_with(profile, &[]), |it| Ok(it.into()))
}

fn build_with(profile: Profile, more: &[&str]) -> Result<PathBuf, String> {
    let mut command = cargo(&["build", "--bin", "quorate"]);
    command.args(more);
    let directory = match profile {
        // Like the `xtask` alias, without --package: the crates that were built for this program are used again.
        Profile::Dev => "debug",
        Profile::Quick => {
            command.args(["--profile", "sim-quick"]);
            "sim-quick"
        }
        Profile::Release => {
            command.args(["--release", "--package", "quorate"]);
            "release"
        }
    };
    eprintln!("building quorate");
    let status = command.stdin(Stdio::null()).status();
    if !status.is_ok_and(|status| status.success()) {
        return Err("the program does not build".to_owned());
    }
    Ok(target().join(directory).join("quorate"))
}

/// A build of this version and one of the version after it, to be installed on hosts that have this one.
pub fn build_both() -> Result<(PathBuf, PathBuf), String> {
    let built = build_with(Profile::Dev, &["--features", "next-version"])?;
    let next = built.with_extension("next");
    let copied = std::fs::copy(&built, &next);
    // Both have one name, and others look for this version there.
    build_with(Profile::Dev, &[])?;
    copied.map_err(|error| format!("{} cannot be written: {error}", next.display()))?;
    Ok((build(Profile::Dev)?, next))
}
