//! What the tests on lab hosts share.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_lab::{Lab, LabError};

/// The program that is put onto the hosts; none where it was not built (`cargo build -p quorate`).
/// `QUORATE_LAB_PROGRAM` names another one.
pub fn program() -> Option<PathBuf> {
    std::env::var_os("QUORATE_LAB_PROGRAM")
        .map(PathBuf::from)
        .or_else(|| built("debug/quorate"))
}

/// What lies there in the target directory, if it does.
pub fn built(path: &str) -> Option<PathBuf> {
    let path = quorate_testing::cargo::target().join(path);
    path.exists().then_some(path)
}

/// The lab, or `None` and a skipped test if this machine cannot run one.
pub fn or_skip(lab: Result<Lab, LabError>) -> Option<Lab> {
    match lab {
        Err(error) if error.is_about_the_machine() => {
            quorate_testing::skip(error);
            None
        }
        other => Some(other.unwrap_or_else(|error| panic!("{error}"))),
    }
}

/// Builds the Debian package of a program.
pub fn package(program: &Path, version: &str) -> PathBuf {
    let mut xtask = Command::new(built("debug/xtask").expect("it runs the tests"));
    xtask
        .args(["package", "--deb-only", "--version", version, "--program"])
        .arg(program)
        .env("DPKG_DEB_COMPRESSOR_TYPE", "gzip")
        .env("DPKG_DEB_COMPRESSOR_LEVEL", "1");
    let printed = quorate_lab::run::run(&mut xtask).unwrap();
    let file = printed.lines().find(|line| line.contains("/quorate_"));
    quorate_testing::cargo::workspace().join(file.expect("it names the packages"))
}
