//! The metrics of the database's backups.

use super::Page;
use crate::backup::Backups;

pub fn write(page: &mut Page, backups: &Backups) {
    page.gauge(
        "quorate_backup_problem",
        "Something that is wrong with the database's backups.",
    );
    for problem in &backups.blocked {
        page.add(&[("code", problem.code.as_str())], 1);
    }
    let (backup, test) = (
        backups.contents.last_backup.as_ref(),
        backups.contents.last_test.as_ref(),
    );
    let time = |wall_ms: i64| (wall_ms / 1000) as f64;
    let seconds = |ms: u64| ms as f64 / 1000.0;
    for (name, help, value) in [
        (
            "quorate_backup_archive_timestamp_seconds",
            "The time up to which all transactions are archived.",
            backups.archive.complete_ms.map(time),
        ),
        (
            "quorate_backup_timestamp_seconds",
            "When the last base backup finished.",
            backup.map(|it| time(it.at_ms)),
        ),
        (
            "quorate_backup_duration_seconds",
            "Duration of the last base backup.",
            backup.map(|it| seconds(it.took_ms)),
        ),
        (
            "quorate_backup_size_bytes",
            "Size of the last base backup at the destination.",
            backup.map(|it| it.bytes as f64),
        ),
        (
            "quorate_backup_restore_timestamp_seconds",
            "When a restore test last succeeded.",
            test.map(|it| time(it.at_ms)),
        ),
        (
            "quorate_backup_restore_duration_seconds",
            "Duration of the restore in that test.",
            test.map(|it| seconds(it.restore_ms)),
        ),
    ] {
        if let Some(value) = value {
            page.gauge(name, help).add(&[], value);
        }
    }
}
