//! A generated file that is changed or lost does no harm until its service restarts, which may be during a failover.

use std::fs;
use std::path::Path;

use data_encoding::HEXLOWER;
use quorate_core::api::service::{Condition, ConditionKind};
use quorate_node::config::NodeConfig;
use quorate_node::files::Paths;
use ring::digest::{SHA256, digest};

use crate::board::condition;

/// `up` keeps the checksums of each file here, under its percent-encoded path.
pub const RECORDS: &str = "/var/lib/quorate-site/files";

fn difference(record: &Path) -> Option<(String, &'static str)> {
    let path = percent_encoding::percent_decode_str(record.file_name()?.to_str()?)
        .decode_utf8()
        .ok()?
        .into_owned();
    match fs::read(&path) {
        Ok(bytes) => (!fs::read_to_string(record)
            .ok()?
            .contains(&HEXLOWER.encode(digest(&SHA256, &bytes).as_ref())))
        .then_some((path, "changed")),
        Err(_) => Some((path, "removed")),
    }
}

pub fn changed(records: &Path) -> Vec<Condition> {
    let mut all = match fs::read_dir(records) {
        Ok(entries) => Vec::from_iter(entries.filter_map(|it| difference(&it.ok()?.path()))),
        // Files from `quorate render` have no records.
        Err(_) if !records.parent().is_some_and(Path::exists) => Vec::new(),
        Err(_) => vec![(records.display().to_string(), "removed")],
    };
    all.sort();
    all.iter()
        .take(5)
        .map(|(path, how)| condition(ConditionKind::FileChanged, path, how))
        .collect()
}

/// The resources whose link into their data directory is broken.
pub fn missing_data(links: &Path) -> Vec<Condition> {
    let missing = |entry: fs::DirEntry| {
        let target = fs::read_link(entry.path()).ok().filter(|it| !it.exists())?;
        Some(condition(
            ConditionKind::DataMissing,
            entry.file_name().to_str()?,
            target.parent()?.to_str()?,
        ))
    };
    let entries = fs::read_dir(links).into_iter().flatten().flatten();
    entries.filter_map(missing).collect()
}

/// The operator may edit the daemon's settings, so they only have to be valid.
pub fn invalid_settings(paths: &Paths) -> Option<Condition> {
    let [own, in_use] = [paths.node_config(), paths.config_in_use()];
    (NodeConfig::read(&own).is_err() && NodeConfig::read(&in_use).is_ok()).then(|| {
        condition(
            ConditionKind::SettingsInvalid,
            &own.to_string_lossy(),
            &in_use.to_string_lossy(),
        )
    })
}
