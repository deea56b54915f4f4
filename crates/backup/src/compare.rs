//! Checksums of all tables at one transaction.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::server::Server;
use crate::{Error, Progress, Result};

/// How long reading one table may take.
const TABLE_LIMIT: Duration = Duration::from_secs(12 * 3600);

/// Only InnoDB has snapshots. The server changes some of its own tables without logging that.
const COLUMNS: &str = "SELECT table_schema, table_name, column_name FROM information_schema.columns \
    WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') AND is_generated = 'NEVER' \
    ORDER BY ordinal_position";
const TABLES: &str = "SELECT table_schema, table_name FROM information_schema.tables \
    WHERE engine = 'InnoDB' AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')";

/// For each table, its columns, its number of rows and a sum over the rows.
pub type Checksums = BTreeMap<String, (Vec<String>, Vec<String>)>;

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn tables(server: &mut Server) -> Result<BTreeMap<String, Vec<String>>> {
    let table = |row: &[String]| Vec::from_iter(row.iter().take(2).map(|it| quoted(it))).join(".");
    let wanted = Vec::from_iter(
        server
            .query_within(TABLES, TABLE_LIMIT)?
            .iter()
            .map(|row| table(row)),
    );
    let mut tables = BTreeMap::<String, Vec<String>>::new();
    for row in server.query_within(COLUMNS, TABLE_LIMIT)? {
        tables
            .entry(table(&row))
            .or_default()
            .extend(row.get(2).map(|it| quoted(it)));
    }
    Ok(wanted
        .iter()
        .filter_map(|name| tables.remove_entry(name))
        .collect())
}

/// The checksums in one snapshot, and its place in the binary log if the server has one. Writes continue meanwhile.
pub fn checksums(server: &mut Server, progress: Progress<'_>) -> Result<(Checksums, [String; 2])> {
    server.query("SET time_zone = '+00:00', sql_mode = ''")?;
    server.query("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")?;
    let before = tables(server)?;
    server.query("START TRANSACTION WITH CONSISTENT SNAPSHOT")?;
    let [_, file] = server.row("SHOW STATUS LIKE 'binlog_snapshot_file'")?;
    let [_, offset] = server.row("SHOW STATUS LIKE 'binlog_snapshot_position'")?;
    server.query("SAVEPOINT start")?;
    if tables(server)? != before {
        return Err(
            Error::failed("the schema changed while the tables were listed").help("try again"),
        );
    }
    let mut sums = Checksums::new();
    for (table, columns) in before {
        progress(&format!("reading {table}"));
        let values = Vec::from_iter(
            columns
                .iter()
                .map(|it| format!("IFNULL(CRC32({it}), 'null')")),
        )
        .join(", ");
        let sum = format!("SELECT COUNT(*), SUM(CRC32(CONCAT_WS(',', {values}))) FROM {table}");
        sums.insert(
            table,
            (columns, server.query_within(&sum, TABLE_LIMIT)?.concat()),
        );
        // It releases the table's lock, which would hold up a schema change.
        server.query("ROLLBACK TO SAVEPOINT start")?;
    }
    // A commit would write the savepoint to the binary log.
    server.query("ROLLBACK")?;
    Ok((sums, [file, offset]))
}

/// The tables that differ, or that only one side has.
pub fn differences<'a>(one: &'a Checksums, other: &'a Checksums) -> Vec<&'a str> {
    let changed = one.keys().filter(|name| one.get(*name) != other.get(*name));
    let added = other.keys().filter(|name| !one.contains_key(*name));
    Vec::from_iter(changed.chain(added).map(String::as_str))
}
