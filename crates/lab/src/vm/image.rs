//! The image that all virtual machines start from. It is built once, and kept until its recipe changes.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Instant;

use crate::error::{IoContext, LabError};
use crate::run::command;

const RECIPE: &str = include_str!("../../assets/vm/image.sh");
const CACHE_DEFAULT: &str = "/var/cache/quorate-lab";

/// The directory of the image, which is built first if necessary. Progress goes to standard error.
pub(super) fn ensure() -> Result<PathBuf, LabError> {
    let cache = std::env::var_os("QUORATE_LAB_CACHE").unwrap_or_else(|| CACHE_DEFAULT.into());
    fs::create_dir_all(&cache).io("cannot create", &cache)?;
    let cache = fs::canonicalize(&cache).io("cannot find", &cache)?;
    let lock = File::open(&cache).io("cannot open", &cache)?;
    lock.lock().io("cannot lock", &cache)?;
    let image = cache.join(format!("{:08x}", crc32fast::hash(RECIPE.as_bytes())));
    if !image.exists() {
        report!(
            "Building the image of the virtual machines in {}. This happens once and takes a few minutes.",
            image.display()
        );
        let partial = cache.join("partial");
        build(&partial)?;
        fs::rename(&partial, &image).io("cannot rename", &partial)?;
    }
    Ok(image)
}

fn build(directory: &Path) -> Result<(), LabError> {
    if directory.exists() {
        fs::remove_dir_all(directory).io("cannot remove", directory)?;
    }
    fs::create_dir(directory).io("cannot create", directory)?;
    // With namespaces of its own, an interrupted build leaves no mount and no process behind.
    let mut child = command(["unshare", "--mount-proc", "--pid", "--kill-child"])
        .args(["sh", "-c", &format!("exec 2>&1\n{RECIPE}"), "image.sh"])
        .arg(directory)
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
        command: "mmdebstrap".to_owned(),
        status: status.to_string(),
        output: lines[lines.len().saturating_sub(15)..].join("\n"),
    })
}
