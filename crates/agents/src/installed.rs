//! Finds agents and plugins on distributions that install them under `/usr/lib64` or `/usr/libexec`.

use std::path::{Path, PathBuf};

/// Where Debian installs agents and plugins.
const USUAL: [&str; 2] = ["/usr/lib/", "/usr/sbin/"];
/// Where other distributions install them, in the order of the search.
const OTHER: [&str; 2] = ["/usr/lib64/", "/usr/libexec/"];

/// The path itself, then its counterparts: `/usr/lib/ocf`, `/usr/lib64/ocf`, `/usr/libexec/ocf`.
#[must_use]
pub fn candidates(usual: &Path) -> Vec<PathBuf> {
    let text = usual.to_str().unwrap_or_default();
    let parts = USUAL.iter().find_map(|prefix| text.rsplit_once(prefix));
    let others = parts
        .into_iter()
        .flat_map(|(root, rest)| OTHER.map(|other| PathBuf::from(format!("{root}{other}{rest}"))));
    std::iter::once(usual.to_owned()).chain(others).collect()
}

/// The first candidate that exists. If none does, the usual path, which the error message then names.
#[must_use]
pub fn locate(usual: PathBuf) -> PathBuf {
    let found = candidates(&usual).into_iter().find(|path| path.exists());
    found.unwrap_or(usual)
}
