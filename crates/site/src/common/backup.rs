//! What backups need of the database's set-up: server options, and the restore of a lost site.

use crate::Result;
use crate::file::tables::backup::Settings;
use crate::file::{Kind, Site};
use crate::host::{Script, cmd};
use crate::steps::{Run, mark};

/// The mark of the server that `up --restore` has filled, until the brokers have their definitions too.
pub const REBUILDING: &str = "backup.rebuilding";

/// Server options that a site may override.
const DEFAULTS: [(&str, &str); 3] = [
    ("binlog_expire_logs_seconds", "259200"),
    // Otherwise only an administrator could create a trigger, as Keystone's migrations do. Rows are logged, so it is safe.
    ("log_bin_trust_function_creators", "1"),
    ("max_binlog_size", "64M"),
];

/// Server options that restores depend on.
pub fn fixed_options(site: &Site) -> Vec<(&'static str, &'static str)> {
    let common = [
        ("log_bin", "binlog"),
        ("server_id", "1"),
        ("sync_binlog", "1"),
    ];
    let own: &[_] = match site.kind() {
        Kind::Galera => &[
            ("log_slave_updates", "ON"),
            ("wsrep_gtid_mode", "ON"),
            // The default. A joining server takes its donor's value, so another one would not apply on a running site.
            ("wsrep_gtid_domain_id", "0"),
            // For writes that Galera does not replicate.
            ("gtid_domain_id", "1"),
        ],
        _ => &[("binlog_format", "ROW"), ("gtid_domain_id", "0")],
    };
    [&common[..], own].concat()
}

/// The server options that `[backup]` adds.
pub fn server_options(site: &Site) -> Vec<(&'static str, &'static str)> {
    let options = site
        .backup
        .as_ref()
        .map(|_| [&DEFAULTS[..], &fixed_options(site)].concat());
    options.unwrap_or_default()
}

/// Where the site's files are unpacked.
pub fn saved_files(settings: &Settings) -> String {
    format!("{}/restored-site", settings.work_directory)
}

/// Fills the data directory of a host that is in no cluster yet, if this run restores.
pub fn restore_script(run: &Run<'_>) -> Option<Script> {
    let (restore, files) = (run.restores?, saved_files(run.site.backup.as_ref()?));
    let options = Vec::from_iter(
        restore
            .from
            .iter()
            .map(|it| format!("--from={it}"))
            .chain(restore.skipped.iter().map(|it| format!("--skip={it}"))),
    );
    Some(
        cmd![
            "quorate",
            "database",
            "restore",
            "--to",
            restore.to,
            options,
            "--new-site",
            files
        ]
        .quietly()
        .then(mark(REBUILDING)),
    )
}

/// Whether `up --restore` has filled this host's data directory, and has not finished yet.
pub fn is_rebuilding(run: &Run<'_>, host: &str) -> Result<bool> {
    run.is_marked(host, REBUILDING)
}
