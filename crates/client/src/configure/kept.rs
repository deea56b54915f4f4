//! Texts that `edit` keeps: each with what it was made from beside it, so that what others changed since is not undone.

use std::path::{Path, PathBuf};

use super::merge::{self, Merged};
use super::{Current, write_new_private, write_private};
use crate::error::{Error, ErrorCode, Exit, Result};

/// Where the text is that another one was made from.
fn base(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".quorate-edit-base");
    name.into()
}

/// Lays a text down for the editor.
pub fn put(path: &Path, text: &str) -> std::io::Result<()> {
    write_new_private(&base(path), text)?;
    write_new_private(path, text)
}

/// Takes it away: it is in the cluster. A file that is no such text stays.
pub fn remove(path: &Path) {
    if base(path).exists() {
        // The base last: without it the text would count as made from the present one.
        let _ = std::fs::remove_file(path);
        let _ = std::fs::remove_file(base(path));
    }
}

/// A file's text on top of what the cluster has now.
///
/// # Errors
/// It still has both versions of a place.
pub fn on_top(path: &Path, text: String, current: &Current) -> Result<Merged> {
    if let Some(line) = merge::first_mark(&text) {
        return Err(Error::new(
            ErrorCode::UnresolvedConflict,
            format!("{}:{line}: unresolved conflict", path.display()),
            "keep the correct version, delete the lines that start with `=======`, and retry",
        )
        .exit(Exit::Configuration));
    }
    match made_from(path) {
        Some(base) if base != current.text => {
            let who = &current.state.document.who;
            Ok(merge::merge(&base, &text, &current.text, who))
        }
        _ => Ok(Merged { text, conflicts: 0 }),
    }
}

/// What the text was made from, if `edit` kept it. In a folder for everybody only a file of the same owner counts.
fn made_from(path: &Path) -> Option<String> {
    use std::os::unix::fs::MetadataExt;
    let base = base(path);
    let owner = |path: &Path| std::fs::symlink_metadata(path).ok().map(|file| file.uid());
    if owner(&base)? != owner(path)? {
        return None;
    }
    std::fs::read_to_string(base).ok()
}

/// Two changed the same place: the operator has to say what is right. His file gets both versions where `is_written`.
pub fn conflict(path: &Path, merged: &Merged, current: &Current, is_written: bool) -> Error {
    let file = path.display();
    let who = &current.state.document.who;
    let count = match merged.conflicts {
        1 => "1 statement".to_owned(),
        many => format!("{many} statements"),
    };
    // The text first: one without marks must never stand beside the newer base.
    let written = is_written.then(|| {
        write_private(path, &merged.text).and_then(|()| write_private(&base(path), &current.text))
    });
    let help = match written {
        Some(Ok(())) => format!(
            "{file} now contains both versions, between lines that start with `=======`; keep \
             the correct one, then run `quorate apply {file}`"
        ),
        Some(Err(e)) => format!("cannot write both versions to {file} ({e}); fix that and retry"),
        None => format!("`quorate apply {file}` writes both versions into the file"),
    };
    Error::new(
        ErrorCode::Conflict,
        format!("conflict: in the meantime {who} changed {count} that you also changed"),
        help,
    )
    .exit(Exit::Conflict)
}
