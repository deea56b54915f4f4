//! Keystone's keys. Each server of a standby keeps a copy where `quorate up` takes it from when it starts Keystone.

use std::collections::BTreeMap;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use quorate_backup::cannot;
use quorate_mariadb::imports::KEYSTONE_KEYS;
use tempfile::NamedTempFile;

use crate::link::{self, Question, Reply};
use crate::site::Site;
use crate::{Error, Result};

/// For each of the settings' directories, in their order: the keys by their numbers. So the other site chooses no path.
pub type Keys = Vec<BTreeMap<u32, String>>;

/// A directory that does not exist has none.
fn read_directory(directory: &Path) -> Result<BTreeMap<u32, String>> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let numbered =
        entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())));
    numbered
        .map(|(number, path)| {
            Ok((
                number,
                std::fs::read_to_string(&path).map_err(cannot("read", &path))?,
            ))
        })
        .collect()
}

pub fn read(directories: &[PathBuf]) -> Result<Keys> {
    directories
        .iter()
        .map(|directory| read_directory(directory))
        .collect()
}

fn replace(directory: &Path, keys: &BTreeMap<u32, String>) -> Result {
    let present = read_directory(directory)?;
    let write = || -> std::io::Result<()> {
        std::fs::DirBuilder::new()
            .mode(0o700)
            .recursive(true)
            .create(directory)?;
        for (number, key) in keys
            .iter()
            .filter(|(number, key)| present.get(number) != Some(key))
        {
            let mut file = NamedTempFile::new_in(directory)?;
            file.write_all(key.as_bytes())?;
            file.persist(directory.join(number.to_string()))?
                .sync_all()?;
        }
        let mut removed = present.keys().filter(|number| !keys.contains_key(number));
        removed.try_for_each(|number| std::fs::remove_file(directory.join(number.to_string())))
    };
    write().map_err(cannot("write to", directory))
}

impl Site {
    /// Copies the primary's keys, if the other site is the primary and has any.
    pub fn copy_keys(&self) -> Result {
        let state = self.state();
        let writer = state.writer().filter(|_| {
            state
                .heard
                .as_ref()
                .is_some_and(|heard| heard.report.record.role.is_source())
        });
        drop(state);
        if writer.is_none() {
            return Ok(());
        }
        let Reply::Keys(all) = self.call(writer, &Question::Keys)?.reply()? else {
            return Err(link::unexpected());
        };
        if all.iter().any(BTreeMap::is_empty) {
            return Ok(());
        }
        for (directory, keys) in self.settings.key_directories.iter().zip(&all) {
            let name = directory
                .file_name()
                .ok_or_else(|| Error::failed("a directory of keys has no name"))?;
            replace(&Path::new(KEYSTONE_KEYS).join(name), keys)?;
        }
        Ok(())
    }
}
