//! Checksums of all rows, definitions and accounts at one transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_mariadb::inventory::Inventory;
use quorate_mariadb::statement::quoted;

use crate::server::Server;
use crate::{Error, Progress, Result};

/// How long reading one table may take.
const TABLE_LIMIT: Duration = Duration::from_secs(12 * 3600);

/// The live data at one place in the binary log.
pub struct Snapshot {
    /// The definitions and the accounts.
    pub inventory: Inventory,
    /// For each table, its number of rows and a sum over them.
    pub rows: BTreeMap<String, Vec<String>>,
    /// The file and the offset.
    pub place: [String; 2],
}

/// The query for a table's number of rows and a sum over them, up to the table's name.
pub fn checksum_query(database: &mut quorate_mariadb::Database, table: &str) -> Result<String> {
    let columns = database.query(
        &format!("SHOW COLUMNS FROM {table} WHERE Extra NOT LIKE '%GENERATED%'"),
        crate::server::QUERY_LIMIT,
    )?;
    let values = String::from_iter(
        columns
            .iter()
            .map(|it| format!(", IFNULL(CRC32({}), 'null')", quoted(&it[0]))),
    );
    Ok(format!(
        "SELECT COUNT(*), SUM(CRC32(CONCAT_WS(',', ''{values}))) FROM"
    ))
}

fn sum(server: &mut Server, table: &str, progress: Progress<'_>) -> Result<Vec<String>> {
    progress(&format!("reading {table}"));
    let query = checksum_query(&mut server.0, table)?;
    Ok(server
        .0
        .query(&format!("{query} {table}"), TABLE_LIMIT)?
        .concat())
}

impl Snapshot {
    /// Begins a transaction, and reads the definitions. The second session checks that they are those of that transaction.
    pub fn open(server: &mut Server, second: &mut Server) -> Result<Self> {
        server.query("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")?;
        let inventory = Inventory::read(&mut server.0)?;
        server.query("START TRANSACTION WITH CONSISTENT SNAPSHOT")?;
        let [_, file] = server.row("SHOW STATUS LIKE 'binlog_snapshot_file'")?;
        let [_, offset] = server.row("SHOW STATUS LIKE 'binlog_snapshot_position'")?;
        server.query("SAVEPOINT start")?;
        if Inventory::read(&mut second.0)? != inventory {
            return Err(
                Error::failed("definitions or accounts changed while they were read")
                    .help("try again"),
            );
        }
        Ok(Self {
            inventory,
            rows: BTreeMap::new(),
            place: [file, offset],
        })
    }

    /// Reads the rows in that transaction, and ends it. Writes continue meanwhile.
    pub fn read_rows(
        &mut self,
        server: &mut Server,
        is_galera: bool,
        progress: Progress<'_>,
    ) -> Result {
        let Self {
            inventory,
            rows,
            place,
        } = self;
        for table in inventory.tables.iter().filter(|it| it.engine == "INNODB") {
            rows.insert(table.name.clone(), sum(server, &table.name, progress)?);
            // It releases the table's lock, which would hold up a schema change.
            server.query("ROLLBACK TO SAVEPOINT start")?;
        }
        // A commit would write the savepoint to the binary log.
        server.query("ROLLBACK")?;
        // Other engines have no snapshots, so they count only while nothing is written. Galera's are a problem of their own.
        for table in inventory
            .tables
            .iter()
            .filter(|it| !is_galera && ["MYISAM", "ARIA"].contains(&&*it.engine))
        {
            let sum = sum(server, &table.name, progress)?;
            if server.row("SHOW MASTER STATUS")? != *place {
                break;
            }
            rows.insert(table.name.clone(), sum);
        }
        Ok(())
    }

    /// What a restored server has differently.
    pub fn differences(&self, server: &mut Server, progress: Progress<'_>) -> Result<Vec<String>> {
        let inventory = Inventory::read(&mut server.0)?;
        let [live, restored] = [&self.inventory, &inventory]
            .map(|it| BTreeSet::from_iter(it.groups.values().flatten()));
        let mut all = Vec::from_iter(live.symmetric_difference(&restored).map(|it| it.0.clone()));
        all.dedup();
        for table in inventory
            .tables
            .iter()
            .filter(|it| self.rows.contains_key(&it.name))
        {
            if sum(server, &table.name, progress)? != self.rows[&table.name] {
                all.push(format!("the rows of {}", table.name));
            }
        }
        Ok(all)
    }
}
