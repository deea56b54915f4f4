//! What the cluster had before each change that was made on this host.
//!
//! Revisions count from one in every cluster: each has a folder of its own, by its lineage, so that none displaces
//! another's.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_core::api::admin::Switch;
use quorate_core::state::ClusterState;
use quorate_core::state::running::in_maintenance;
use quorate_node::files;

use super::{Current, read_backup, write_private};
use crate::error::{Error, ErrorCode, Result};

/// Backups that are kept of each cluster.
const BACKUPS_MAX: usize = 100;

/// Where those of all clusters are.
fn root() -> PathBuf {
    let state = std::env::var_os("QUORATE_STATE")
        .map_or_else(|| PathBuf::from("/var/lib/quorate"), PathBuf::from);
    state.join("backups")
}

fn folder(state: &ClusterState) -> PathBuf {
    root().join(format!("{:016x}", state.lineage.0))
}

/// The file of a revision, whether it is there or not.
pub fn of_revision(state: &ClusterState, revision: u64) -> PathBuf {
    folder(state).join(format!("{revision:08}.crm"))
}

/// Keeps what the cluster has now; its oldest backups go.
pub fn keep(current: &Current) -> std::result::Result<(), String> {
    // A change to a CIB file is not a change of any cluster.
    if crate::cib_file::is_selected() {
        return Ok(());
    }
    let document = &current.state.document;
    let path = of_revision(&current.state, document.revision);
    files::make_private_dir(&folder(&current.state)).map_err(|e| e.to_string())?;
    write_private(&path, &document.text).map_err(|e| format!("{}: {e}", path.display()))?;
    let mut there = of(&current.state);
    while there.len() > BACKUPS_MAX {
        // What cannot be removed today goes another day.
        let _ = std::fs::remove_file(there.remove(0));
    }
    Ok(())
}

/// The backups of a cluster in order of revision.
pub fn of(state: &ClusterState) -> Vec<PathBuf> {
    let mut paths = texts(&folder(state));
    paths.sort();
    paths
}

/// The newest that is not what the cluster has: after a change that was refused, its own backup is. That a maintenance was begun or ended is no
/// other configuration.
///
/// # Errors
/// The cluster had others after it, whose backups are elsewhere: to go back that far would undo more than the last change.
pub fn last_other(current: &Current) -> Result<Option<(PathBuf, String)>> {
    let resting = |text: &str| in_maintenance(text, Switch::On).unwrap_or_else(|_| text.to_owned());
    let present = resting(&current.text);
    let mut next = current.state.document.revision;
    for path in of(&current.state).into_iter().rev() {
        let revision = revision_of(&path).unwrap_or(0);
        let text = read_backup(&path)?;
        if resting(&text) != present {
            if revision + 1 < next {
                return Err(Error::new(
                    ErrorCode::BackupTooOld,
                    format!(
                        "this host has no backup of revision {}; restoring revision {revision}, \
                         the newest backup that differs, would undo more than the last change",
                        next - 1
                    ),
                    format!(
                        "to restore it anyway, run `quorate restore {revision}`\n\
                         a backup is stored on the server where the next change was made\n\
                         changes by compatibility tools, agents and remote operators may have no \
                         backup; `quorate history` lists them"
                    ),
                ));
            }
            return Ok(Some((path, text)));
        }
        next = next.min(revision);
    }
    Ok(None)
}

fn revision_of(path: &Path) -> Option<u64> {
    path.file_stem()?.to_str()?.parse().ok()
}

/// All that are on this host, also of clusters that it has left: with the time when each was replaced, in its order.
pub fn all() -> Vec<(SystemTime, PathBuf)> {
    let folders = entries(&root()).filter(|path| path.is_dir());
    let of_clusters = folders.flat_map(|folder| texts(&folder));
    let replaced = |path: &Path| std::fs::metadata(path).and_then(|m| m.modified()).ok();
    // Earlier versions kept them without folders.
    let paths = texts(&root()).into_iter().chain(of_clusters);
    let mut all: Vec<_> = paths
        .map(|path| (replaced(&path).unwrap_or(SystemTime::UNIX_EPOCH), path))
        .collect();
    all.sort();
    all
}

fn texts(folder: &Path) -> Vec<PathBuf> {
    let is_text = |path: &PathBuf| path.extension().is_some_and(|end| end == "crm");
    entries(folder).filter(is_text).collect()
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.path())
}
