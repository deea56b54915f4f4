//! Tables with a `DATA DIRECTORY`. A file `TABLE.isl` links each to its place outside the data directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::server::Server;
use crate::{Result, cannot, log};

const LIMIT: Duration = Duration::from_secs(86_400);
/// A new table has its link a moment before its file.
const CREATION: Duration = Duration::from_secs(2);

/// The databases' files of one kind.
pub fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = |path: PathBuf| {
        std::fs::read_dir(path)
            .into_iter()
            .flatten()
            .flatten()
            .map(|it| it.path())
    };
    entries(directory.to_owned())
        .flat_map(entries)
        .filter(|it| it.extension().is_some_and(|it| it == extension))
        .collect()
}

/// Those that no table in InnoDB's dictionary uses.
fn unknown_files(server: &mut Server, directory: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut all = files(directory, extension);
    if !all.is_empty() {
        let condition = if extension == "isl" {
            "flag & 64"
        } else {
            "space <> 0"
        };
        let names = server
            .0
            .query(
                &format!("SELECT name FROM information_schema.innodb_sys_tables WHERE {condition}"),
                LIMIT,
            )?
            .concat();
        let key = |path: &Path| path.with_extension("").to_string_lossy().to_lowercase();
        let known = BTreeSet::from_iter(names.iter().map(|it| key(&directory.join(it))));
        all.retain(|it| !known.contains(&key(it)));
    }
    Ok(all)
}

/// Whether a line of `mariadb-backup` says that its redo log creates, renames or deletes such a file. Preparing that backup would do the same.
pub fn is_tracked(line: &str) -> bool {
    line.contains("DDL tracking") && !line.contains(": modify ") && line.contains("\"/")
}

/// Lets the next backup's redo log begin now. A server that cannot do this on request does it by itself later.
pub fn checkpoint(server: &mut Server) {
    let _ = server.0.query(
        "SET STATEMENT max_statement_time = 300 FOR SET GLOBAL innodb_log_checkpoint_now = 1",
        LIMIT,
    );
}

/// The server leaves a link behind when it drops a table that has moved to another database. `mariadb-backup` then fails.
pub fn remove_dead_links(server: &mut Server, directory: &Path) -> Result {
    let is_dead = |link: &&PathBuf| {
        std::fs::read_to_string(link).is_ok_and(|it| {
            Path::new(it.trim_end())
                .try_exists()
                .is_ok_and(|exists| !exists)
        })
    };
    for link in unknown_files(server, directory, "isl")?
        .iter()
        .filter(is_dead)
    {
        std::thread::sleep(CREATION);
        if is_dead(&link) && unknown_files(server, directory, "isl")?.contains(link) {
            std::fs::remove_file(link).map_err(cannot("remove", link))?;
            log(format!(
                "Removed {}, the link of a dropped table.",
                link.display()
            ));
        }
    }
    Ok(())
}

/// Makes them ordinary tables of a scratch server. InnoDB crashes when it alters one whose file has merely been moved.
pub fn adopt(server: &mut Server, directory: &Path) -> Result {
    // In a backup of version 1.0, `mariadb-backup --prepare` brings back the file of such a table that was dropped shortly before.
    for path in unknown_files(server, directory, "ibd")? {
        std::fs::remove_file(&path).map_err(cannot("remove", &path))?;
    }
    let names = [
        "SUBSTRING_INDEX(name, '/', 1)",
        "SUBSTRING_INDEX(SUBSTRING_INDEX(name, '/', -1), '#', 1)",
    ]
    .map(|it| format!("CONVERT(CONVERT(BINARY {it} USING filename) USING utf8mb3)"))
    .join(", ");
    let database = &mut server.0;
    for [schema, name] in database.rows(&format!("SELECT DISTINCT {names} FROM information_schema.innodb_sys_tables WHERE flag & 64 AND name NOT RLIKE '/(FTS_[0-9a-f]{{16}}_|#)'"), LIMIT)? {
let table = quorate_mariadb::statement::qualified(&schema, &name);
database.query(&format!("SET STATEMENT foreign_key_checks = 0, check_constraint_checks = 0, sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES' FOR ALTER TABLE {table} FORCE, ALGORITHM = COPY"), LIMIT)?;
}
    Ok(())
}
