//! Runs Cargo from a program that Cargo has started.

use std::path::{Path, PathBuf};
use std::process::Command;

/// A Cargo command, without the variables that describe the calling package. The build script of `ring` watches those, so a build with them
/// and a build without them would each compile `ring` and everything above it again.
#[must_use]
pub fn cargo(words: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command.args(words);
    command
}

/// The workspace's directory.
#[must_use]
pub fn workspace() -> &'static Path {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    own.ancestors().nth(2).unwrap_or(own)
}

/// Where Cargo builds.
#[must_use]
pub fn target() -> PathBuf {
    workspace().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}
