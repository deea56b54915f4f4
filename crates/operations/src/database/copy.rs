//! Takes data out of the backups without a restore of the site: into a dump, onto another server, or one table into the live database.

use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use quorate_backup::archive::Archive;
use quorate_backup::binlog::Transaction;
use quorate_backup::catalog::{Catalog, Log};
use quorate_backup::plan::{self, Target};
use quorate_backup::restore::Snapshot;
use quorate_backup::tool::{self, Tool};
use quorate_backup::{Error, Progress, Result, cannot};
use quorate_mariadb::statement::{after, literal, qualified, quoted, tokens};
use quorate_mariadb::{Database, Login, account};

const LIMIT: Duration = Duration::from_secs(3600);
const INTERNAL: &str = "'mysql', 'sys', 'information_schema', 'performance_schema', 'quorate_probe', 'lost+found', '#mysql50#lost+found'";

/// The databases of a snapshot that `wanted` names, or else all of the users'.
pub fn databases(snapshot: &mut Snapshot, wanted: &[String]) -> Result<Vec<String>> {
    let all = snapshot.database().query(&format!("SELECT schema_name FROM information_schema.schemata WHERE schema_name NOT IN ({INTERNAL}) ORDER BY 1"), LIMIT)?.concat();
    match wanted.iter().find(|name| !all.contains(name)) {
        Some(name) => Err(
            Error::failed(format!("this point has no database `{name}`"))
                .help(format!("it has: {}", all.join(", "))),
        ),
        None if all.is_empty() => Err(Error::failed("this point has no database")),
        None if wanted.is_empty() => Ok(all),
        None => Ok(wanted.to_vec()),
    }
}

fn dump(snapshot: &Snapshot, databases: &[String], options: &[&str]) -> Result<Tool> {
    snapshot.dump(&Vec::from_iter(
        ["--routines", "--events", "--databases"]
            .into_iter()
            .chain(options.iter().copied())
            .chain(["--"])
            .chain(databases.iter().map(String::as_str)),
    ))
}

/// Writes a dump, which is compressed if its name says so. Only a complete one gets that name.
pub fn write(snapshot: &Snapshot, databases: &[String], path: &Path) -> Result {
    let mut source = dump(snapshot, databases, &[])?;
    let filter = match path.extension().and_then(|extension| extension.to_str()) {
        Some("gz") => "gzip",
        Some("zst") => "zstd",
        _ => "cat",
    };
    let partial = PathBuf::from(format!("{}.partial", path.display()));
    let output = match path == Path::new("-") {
        true => Stdio::inherit(),
        false => std::fs::File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&partial)
            .map_err(cannot("create", &partial))?
            .into(),
    };
    let written = Tool::spawn(
        tool::command(&[filter])
            .stdin(source.stdout())
            .stdout(output),
    )
    .and_then(Tool::finish)
    .and_then(|_| source.finish());
    match written {
        Ok(_) if path == Path::new("-") => Ok(()),
        Ok(_) => std::fs::File::open(&partial)
            .and_then(|file| file.sync_all())
            .and_then(|()| std::fs::rename(&partial, path))
            .map_err(cannot("write", path)),
        Err(error) => {
            let _ = std::fs::remove_file(&partial);
            Err(error)
        }
    }
}

/// Those of the databases in which another server has tables. It fails if that server belongs to this site, whose own is `local`.
pub fn occupied(
    target: &mut Database,
    local: Option<&mut Database>,
    databases: &[String],
) -> Result<Vec<String>> {
    const IDENTITY: &str = "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'";
    const HOST: &str = "SELECT @@hostname, @@datadir";
    if let Some(local) = local {
        let is_same_cluster = local.pairs(IDENTITY, LIMIT).is_ok_and(|own| {
            own.values().any(|uuid| !uuid.is_empty())
                && target
                    .pairs(IDENTITY, LIMIT)
                    .is_ok_and(|other| other == own)
        });
        if is_same_cluster || local.query(HOST, LIMIT).ok() == Some(target.query(HOST, LIMIT)?) {
            return Err(Error::failed("that server belongs to this site").help(
                "name the staging server; `quorate database restore` changes the site itself",
            ));
        }
    }
    let used = target
        .query(
            "SELECT DISTINCT table_schema FROM information_schema.tables",
            LIMIT,
        )?
        .concat();
    Ok(databases
        .iter()
        .filter(|name| used.contains(name))
        .cloned()
        .collect())
}

fn load(mut source: Tool, options: &[String]) -> Result {
    let mut client = tool::command(&["mariadb"]);
    let loader = Tool::spawn(
        client
            .args(options)
            .args([
                "--binary-mode",
                "--max-allowed-packet=1G",
                "--skip-print-query-on-error",
            ])
            .stdin(source.stdout()),
    )?;
    drop(client);
    loader.finish().and_then(|_| source.finish()).map(drop)
}

/// Replaces these databases on another server.
pub fn send(snapshot: &Snapshot, databases: &[String], login: &Login) -> Result {
    let (file, trusted) = (
        snapshot.directory().join("scratch-target.cnf"),
        snapshot.directory().join("scratch-target.pem"),
    );
    let value = |text: &str| format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""));
    let tls = match &login.trusted {
        Some(_) => format!(
            "ssl-ca = {}\nssl-verify-server-cert",
            value(&trusted.to_string_lossy())
        ),
        None if login.is_plain => "skip-ssl".to_owned(),
        None => "skip-ssl-verify-server-cert".to_owned(),
    };
    let text = format!(
        "[client]\nprotocol = tcp\nhost = {}\nport = {}\nuser = {}\npassword = {}\n{tls}\n",
        value(&login.host),
        login.port,
        value(&login.user),
        value(&login.password)
    );
    std::fs::write(&trusted, login.trusted.as_deref().unwrap_or_default())
        .and_then(|()| std::fs::write(&file, text))
        .map_err(cannot("write", &file))?;
    load(
        dump(snapshot, databases, &["--add-drop-database"])?,
        &[format!("--defaults-file={}", file.display())],
    )
}

/// Whether a statement may have removed or emptied this table. It does not say its default database.
fn removes(statement: &str, database: &str, table: &str) -> bool {
    let names = |rest: &str| {
        Vec::from_iter(
            tokens(rest)
                .filter(|token| !token.starts_with("/*"))
                .collect::<String>()
                .split(',')
                .map(|name| name.trim().replace('`', "")),
        )
    };
    let rest = |starts: &[&str]| starts.iter().find_map(|start| after(statement, start));
    let tables = rest(&[
        "DROP TABLE IF EXISTS",
        "DROP TABLE",
        "TRUNCATE TABLE",
        "TRUNCATE",
    ])
    .map(names)
    .unwrap_or_default();
    let databases = rest(&[
        "DROP DATABASE IF EXISTS",
        "DROP DATABASE",
        "DROP SCHEMA IF EXISTS",
        "DROP SCHEMA",
    ])
    .map(names)
    .unwrap_or_default();
    tables
        .iter()
        .any(|name| name == table || *name == format!("{database}.{table}"))
        || databases.iter().any(|name| name == database)
}

/// The last statement that has dropped or emptied a table, and the point before it.
pub fn before_removal(
    archive: &Archive,
    catalog: &Catalog,
    (database, table): (&str, &str),
    progress: Progress<'_>,
) -> Result<(Transaction, Target)> {
    for (number, timeline) in catalog.timelines.iter().rev() {
        let mut last = plan::last_known(timeline);
        for base in timeline.bases.iter().rev() {
            progress(&format!(
                "searching the logs after {}",
                quorate_backup::utc(base.began_ms)
            ));
            let (mut before, mut found) = (base.last, None);
            archive.scan(
                *number,
                Log {
                    after: base.last,
                    last: std::mem::replace(&mut last, base.last),
                },
                |transaction| {
                    let before = std::mem::replace(&mut before, transaction.gtid.number);
                    if transaction.is_ddl && removes(&transaction.statement, database, table) {
                        found = Some((transaction, Target::Gtid(base.gtid(before))));
                    }
                    true
                },
            )?;
            if let Some(found) = found {
                return Ok(found);
            }
        }
    }
    Err(Error::failed(format!(
        "the archive has no statement that drops or empties {database}.{table}"
    ))
    .help("name the point with --to; a statement is archived within seconds"))
}

/// Fails unless `live` is the writer, and has no table of this name.
pub fn check_free(live: &mut Database, database: &str, table: &str) -> Result {
    if live.query("SELECT @@global.read_only + 0", LIMIT)?.concat() != ["0"] {
        return Err(Error::failed("this host's server is not the writer")
            .help("run it on the writer, which `quorate status` names, or with --site"));
    }
    let existing = format!(
        "SELECT 1 FROM information_schema.tables WHERE table_schema = {} AND BINARY table_name = {}",
        literal(database),
        literal(table)
    );
    match live.query(&existing, LIMIT)?.is_empty() {
        true => Ok(()),
        false => Err(Error::failed(format!(
            "the table {database}.{table} exists, and is never replaced"
        ))
        .help("restore it beside that one, with --as NAME")),
    }
}

/// Loads one table into the live database as `name`, and returns its number of rows. Clients see it only when it is complete.
pub fn restore_table(
    snapshot: &mut Snapshot,
    live: &mut Database,
    socket: &Path,
    (database, table): (&str, &str),
    name: &str,
) -> Result<u64> {
    let (loading, scratch) = (
        format!("_quorate_restoring_{}", std::process::id()),
        snapshot.database(),
    );
    let (original, partial) = (qualified(database, table), qualified(database, &loading));
    let rows = scratch
        .query(&format!("SELECT COUNT(*) FROM {original}"), LIMIT)
        .map_err(|error| {
            Error::failed(format!("at that point: {}", error.cause()))
                .help("choose another point with --to")
        })?;
    // Beside the original, its constraints' and triggers' names are taken.
    if name != table {
        let query = format!(
            "SELECT constraint_name FROM information_schema.referential_constraints WHERE constraint_schema = {} AND table_name = {}",
            literal(database),
            literal(table)
        );
        for constraint in scratch.query(&query, LIMIT)?.concat() {
            scratch.query(
                &format!(
                    "ALTER TABLE {original} DROP FOREIGN KEY {}",
                    quoted(&constraint)
                ),
                LIMIT,
            )?;
        }
    }
    scratch.query(&format!("RENAME TABLE {original} TO {partial}"), LIMIT)?;
    let creation = scratch
        .query(
            &format!("SHOW CREATE DATABASE IF NOT EXISTS {}", quoted(database)),
            LIMIT,
        )?
        .concat()
        .swap_remove(1);
    if live
        .query(&format!("USE {}", quoted(database)), LIMIT)
        .is_err()
    {
        live.query(&creation, LIMIT)?;
    }
    let source = snapshot.dump(&[
        if name == table {
            "--triggers"
        } else {
            "--skip-triggers"
        },
        "--",
        database,
        &loading,
    ])?;
    let options = [
        format!("--defaults-file={}", account::FILE),
        format!("--socket={}", socket.display()),
        format!("--database={database}"),
    ];
    let loaded = load(source, &options).and_then(|()| {
        Ok(live.query(
            &format!("RENAME TABLE {partial} TO {}", qualified(database, name)),
            LIMIT,
        )?)
    });
    if loaded.is_err() {
        let _ = live.query(&format!("DROP TABLE IF EXISTS {partial}"), LIMIT);
    }
    loaded.map(|_| rows.concat().concat().parse().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removal_is_known_in_each_spelling() {
        for statement in [
            "DROP TABLE `page` /* generated by server */",
            "drop table if exists a, `wiki`.`page`",
            "TRUNCATE wiki.page",
            "DROP DATABASE wiki",
        ] {
            assert!(removes(statement, "wiki", "page"), "{statement}");
        }
        for statement in [
            "DROP TABLE other.page",
            "DROP TABLE pages",
            "CREATE TABLE page (a INT)",
            "DROP DATABASE page",
        ] {
            assert!(!removes(statement, "wiki", "page"), "{statement}");
        }
    }
}
