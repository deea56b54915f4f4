//! What the tests on lab hosts share.

use std::path::PathBuf;

/// The program that is put onto the hosts; none where it was not built (`cargo build -p quorate`).
pub fn program() -> Option<PathBuf> {
    built("debug/quorate")
}

/// What lies there in the target directory, if it does.
pub fn built(path: &str) -> Option<PathBuf> {
    let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(
        || PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../../target")),
        PathBuf::from,
    );
    let path = target.join(path);
    path.exists().then_some(path)
}
