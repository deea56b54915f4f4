//! What OpenStack's databases need beside their rows. `quorate up` does the rest.

use std::path::Path;

use quorate_backup::tool;
use quorate_mariadb::Database;
use quorate_mariadb::imports::{KEYSTONE_KEYS, OTHER_RELEASE, RELEASE_FIX, VERSION_TABLES};
use quorate_mariadb::statement::qualified;

use crate::finding::{Finding, Kind};
use crate::{Result, column};

/// The end of the names of [`VERSION_TABLES`].
pub const VERSIONS: &str = "_version";
const KEY_DIRECTORIES: [&str; 2] = ["fernet-keys", "credential-keys"];

pub fn missing_keys(directory: Option<&Path>, databases: &[String]) -> Option<Finding> {
    let what = match directory {
        Some(directory) => format!(
            "{} is missing",
            [
                directory.join(KEY_DIRECTORIES[0]).join("0"),
                directory.join(KEY_DIRECTORIES[1])
            ]
            .iter()
            .find(|it| !it.exists())?
            .display()
        ),
        None if databases.iter().any(|it| it == "keystone")
            && Path::new("/usr/bin/keystone-manage").exists() =>
        {
            "Keystone's tokens and stored credentials need its keys".to_owned()
        }
        None => return None,
    };
    Some(Kind::Obstacle.of(
        what,
        "copy the old controller's /etc/keystone to this host, and name the copy with --keystone; if the cloud has no credential keys, as with Kolla, create credential-keys as an empty directory",
    ))
}

/// Leaves them where `up` looks before it creates any.
pub fn keep_keys(directory: &Path) -> Result {
    quorate_backup::disk::remove_directory(KEYSTONE_KEYS.as_ref())?;
    tool::output(&mut tool::command(&[
        "install",
        "-d",
        "-m",
        "700",
        KEYSTONE_KEYS,
    ]))?;
    tool::output(
        tool::command(&["cp", "-rL", "-t", KEYSTONE_KEYS, "--"])
            .args(KEY_DIRECTORIES.map(|it| directory.join(it))),
    )?;
    tool::output(&mut tool::command(&["sync", "-f", KEYSTONE_KEYS])).map(drop)
}

/// `names` has each database's name on that server, and in the site.
pub fn other_releases<'n>(
    database: &mut Database,
    names: impl Iterator<Item = (&'n String, &'n String)>,
) -> Result<Vec<Finding>> {
    let mut all = Vec::new();
    for (there, name) in names {
        let versions = VERSION_TABLES.iter().find_map(|(table, field)| {
            column(
                database,
                &format!("SELECT {field} FROM {}", qualified(there, table)),
            )
            .ok()
        });
        let service = name.split('_').next().unwrap_or_default();
        let verdict = tool::output(
            tool::command(&["sh", "-c", OTHER_RELEASE, "sh", service])
                .args(versions.unwrap_or_default()),
        )?;
        all.extend((!verdict.is_empty()).then(|| {
            Kind::Obstacle.of(
                format!(
                    "the schema of {name} {}",
                    String::from_utf8_lossy(&verdict).trim()
                ),
                RELEASE_FIX,
            )
        }));
    }
    Ok(all)
}
