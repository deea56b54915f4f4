//! Finds the scripts of an archive or a directory, and their order. If that is not evident, the operator must name them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_shell::word;

use super::{Folder, Script, Scripts, shown};
use crate::dump::outline::Outline;
use crate::finding::Kind;
use crate::{Error, Result};

const ENDINGS: [&str; 5] = [".sql", ".sql.gz", ".sql.zst", ".sql.xz", ".sql.bz2"];
const LISTED_MAX: usize = 20;

/// macOS adds a hidden file beside each one that it packs.
fn is_script(path: &Path) -> bool {
    let name = path.to_string_lossy().to_lowercase();
    ENDINGS.iter().any(|ending| name.ends_with(ending))
        && !name.split('/').any(|part| part.starts_with('.'))
}

fn some_of(mut names: Vec<String>) -> String {
    if names.len() > LISTED_MAX {
        let more = names.split_off(LISTED_MAX).len();
        names.push(format!("and {more} more"));
    }
    names.join(", ")
}

/// The names of the scripts among these files, or of all if there is none.
pub(super) fn listing(files: &[PathBuf]) -> String {
    let has_script = files.iter().any(|file| is_script(file));
    let listed = files.iter().filter(|file| is_script(file) || !has_script);
    some_of(listed.map(|file| shown(file)).collect())
}

/// The number at the beginning of a file's name.
fn number(script: &Script) -> Option<u64> {
    let name = script.relative.file_name()?.to_str()?;
    name.split(|character: char| !character.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

/// Tables come first, then rows, then views, triggers and the like. `None` for a script that adds nothing.
fn rank(outline: &Outline) -> Option<usize> {
    [
        !outline.tables.is_empty(),
        outline.has_rows,
        outline.has_objects,
    ]
    .iter()
    .position(|has| *has)
}

/// `None` if two scripts may be alternatives, or one may not be meant to run.
fn ordered(mut all: Vec<(Script, Outline)>) -> Option<Vec<Script>> {
    let sourced = BTreeSet::from_iter(all.iter().flat_map(|(script, outline)| {
        let found = outline.sources.iter();
        found.filter_map(move |name| Some(script.sourced(name, script)?.relative))
    }));
    all.retain(|(script, _)| !sourced.contains(&script.relative));
    let mut tables = BTreeSet::new();
    let is_distinct = all
        .iter()
        .flat_map(|(_, outline)| &outline.tables)
        .all(|table| tables.insert(table));
    if all.is_empty() || !is_distinct {
        return None;
    } else if all.iter().all(|(script, _)| number(script).is_some()) {
        all.sort_by_key(|(script, _)| number(script));
    } else if all.len() == 1 || all.iter().all(|(_, outline)| rank(outline).is_some()) {
        all.sort_by_key(|(_, outline)| rank(outline));
    } else {
        return None;
    }
    Some(all.into_iter().map(|(script, _)| script).collect())
}

pub(super) fn find(
    folder: &Arc<Folder>,
    given: &Path,
    statement_bytes_max: usize,
) -> Result<Scripts> {
    let (files, given) = (folder.files()?, shown(given));
    let candidates = files
        .iter()
        .filter(|file| is_script(file) || files.len() == 1);
    let mut all = Vec::from_iter(candidates.filter_map(|file| folder.script(file)));
    let undecided = |problem: &str| {
        Error::failed(format!("{given} {problem}: {}", listing(&files))).help(format!(
            "name those to run, in their order: quorate database import {} --script FIRST,SECOND",
            word(&given)
        ))
    };
    if files.is_empty() {
        return Err(Error::failed(format!("{given} has no file")).help("check the path"));
    } else if all.is_empty() {
        return Err(undecided("has no file that ends with .sql"));
    } else if all.len() > 1 {
        // A file that cannot be read has an empty outline, so it is not chosen by its content.
        let outlined = |script: Script| {
            let outline = Outline::of(&script, statement_bytes_max).unwrap_or_default();
            (script, outline)
        };
        let outlines = all.into_iter().map(outlined).collect();
        crate::check_interrupt()?;
        all = ordered(outlines).ok_or_else(|| undecided("has several scripts"))?;
    }
    let kind = if all.len() > 1 {
        Kind::Change
    } else {
        Kind::Note
    };
    let names = some_of(all.iter().map(|script| script.name.clone()).collect());
    Ok(Scripts {
        findings: vec![kind.of(
            format!("from {given}, the import runs {names}"),
            if all.len() > 1 {
                "for other scripts or another order, pass --script FIRST,SECOND"
            } else {
                ""
            },
        )],
        all,
    })
}
