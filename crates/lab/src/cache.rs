//! What labs build once and keep: root file systems, disk images and packages.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Instant;

use crate::error::{IoContext, LabError};
use crate::run::command;

const DEFAULT: &str = "/var/cache/quorate-lab";

/// The cache, locked until this is dropped.
pub(crate) struct Cache {
    pub directory: PathBuf,
    _lock: File,
}

impl Cache {
    pub fn lock() -> Result<Self, LabError> {
        let directory = std::env::var_os("QUORATE_LAB_CACHE").unwrap_or_else(|| DEFAULT.into());
        fs::create_dir_all(&directory).io("cannot create", &directory)?;
        let directory = fs::canonicalize(&directory).io("cannot find", &directory)?;
        let lock = File::open(&directory).io("cannot open", &directory)?;
        lock.lock().io("cannot lock", &directory)?;
        Ok(Self {
            directory,
            _lock: lock,
        })
    }

    /// The entry with this name. If it is missing, `build` fills an empty directory first.
    pub fn entry(
        &self,
        name: &str,
        what: &str,
        build: impl FnOnce(&Path) -> Result<(), LabError>,
    ) -> Result<PathBuf, LabError> {
        let (entry, partial) = (self.directory.join(name), self.directory.join("partial"));
        if !entry.exists() {
            report!(
                "Building {what} in {}. This happens once and takes a few minutes.",
                entry.display()
            );
            if partial.exists() {
                fs::remove_dir_all(&partial).io("cannot remove", &partial)?;
            }
            fs::create_dir(&partial).io("cannot create", &partial)?;
            build(&partial)?;
            fs::rename(&partial, &entry).io("cannot rename", &partial)?;
        }
        Ok(entry)
    }
}

/// The part of an entry's name that changes with its recipe.
pub(crate) fn version(recipe: &str) -> String {
    format!("{:08x}", crc32fast::hash(recipe.as_bytes()))
}

/// Runs a recipe. Its lines that begin with `I: ` go to standard error.
pub(crate) fn follow<S: AsRef<OsStr>>(
    recipe: &str,
    arguments: impl IntoIterator<Item = S>,
) -> Result<(), LabError> {
    // With namespaces of its own, an interrupted build leaves no mount and no process behind.
    let mut child = command(["unshare", "--mount-proc", "--pid", "--kill-child"])
        .args(["sh", "-c", &format!("exec 2>&1\n{recipe}"), "recipe"])
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .io("cannot run", "unshare")?;
    let (begun, mut lines) = (Instant::now(), Vec::new());
    let output = child.stdout.take().map(BufReader::new);
    for line in output.into_iter().flat_map(BufRead::lines) {
        let Ok(line) = line else { break };
        if let Some(stage) = line.strip_prefix("I: ").filter(|it| !it.contains("-hook")) {
            let seconds = begun.elapsed().as_secs();
            report!("{:2}:{:02}  {stage}", seconds / 60, seconds % 60);
        }
        lines.push(line);
    }
    let status = child.wait().io("cannot wait for", "unshare")?;
    if status.success() {
        return Ok(());
    }
    Err(LabError::Command {
        command: "the build".to_owned(),
        status: status.to_string(),
        output: lines[lines.len().saturating_sub(15)..].join("\n"),
    })
}
