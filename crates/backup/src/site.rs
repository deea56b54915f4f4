//! What a lost site needs beside the database: keys, the cluster's configuration and the brokers' definitions.
//!
//! The archive has the files under their own paths, and the output of commands in `exports/`.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use crate::archive::Archive;
use crate::catalog::{Catalog, Name};
use crate::config::Config;
use crate::tool::{self, Tool};
use crate::{Error, Result, cannot, now_ms};

const EXPORTS: &str = "exports";

/// A command that runs for a limited time.
pub(crate) fn limited(seconds: u32, words: &[String]) -> std::process::Command {
    let mut command = tool::command(&["timeout", "--kill-after=10", &seconds.to_string()]);
    command.args(words).current_dir("/");
    command
}

/// The existing paths, relative to the root.
fn paths(config: &Config) -> Vec<PathBuf> {
    let existing = config.site.paths.iter().filter(|path| path.exists());
    Vec::from_iter(existing.map(|path| path.strip_prefix("/").unwrap_or(path).to_owned()))
}

/// A value that changes with the files.
pub(crate) fn version(config: &Config) -> Vec<u8> {
    let mut tar = tool::command(&["tar", "-c", "--sort=name", "--mtime=@0", "-C", "/"]);
    let bytes = tool::output(tar.args(paths(config))).unwrap_or_default();
    ring::digest::digest(&ring::digest::SHA256, &bytes)
        .as_ref()
        .to_vec()
}

/// Saves the files and the exports. An export that fails keeps its earlier content, and is returned with the reason.
pub fn save(config: &Config, archive: &Archive) -> Result<Vec<String>> {
    if config.site.paths.is_empty() && config.site.exports.is_empty() {
        return Ok(Vec::new());
    }
    let work = &config.work_directory;
    std::fs::create_dir_all(work).map_err(cannot("create", work))?;
    let mut private = tempfile::Builder::new();
    private.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    let work = private.tempdir_in(work).map_err(cannot("write to", work))?;
    let _ = unpack(archive, &archive.catalog()?, work.path());
    let (exports, mut failures) = (work.path().join(EXPORTS), Vec::new());
    std::fs::create_dir_all(&exports).map_err(cannot("create", &exports))?;
    for (name, words) in &config.site.exports {
        match tool::output(&mut limited(120, words)) {
            Ok(bytes) => {
                std::fs::write(exports.join(name), bytes).map_err(cannot("write to", &exports))?;
            }
            Err(error) => failures.push(format!(
                "cannot export {name}: {}",
                error.message.replacen("timeout", "the command", 1)
            )),
        }
    }
    let mut tar = tool::command(&["tar", "-c", "-C"]);
    let bytes = tool::output(
        tar.arg(work.path())
            .args([EXPORTS, "-C", "/"])
            .args(paths(config)),
    )?;
    archive.put(&Name::Site(now_ms()), |out| out.write_all(&bytes))?;
    Ok(failures)
}

/// Extracts the newest files into a directory. Returns whether the destination has any.
pub fn unpack(archive: &Archive, catalog: &Catalog, directory: &Path) -> Result<bool> {
    let Some(at) = catalog.site_files().pop() else {
        return Ok(false);
    };
    let bytes = archive.get_small(&Name::Site(at))?;
    tool::output(tool::command(&["install", "-d", "-m", "700"]).arg(directory))?;
    let mut tar = Tool::spawn(
        tool::command(&["tar", "-xp", "-C"])
            .arg(directory)
            .stdin(Stdio::piped()),
    )?;
    let written = tar.stdin().write_all(&bytes);
    tar.finish()?;
    written.map(|()| true).map_err(Error::failed)
}
