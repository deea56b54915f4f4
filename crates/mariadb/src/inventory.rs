//! A server's definitions and accounts, in a form that is equal on all servers that have applied the same statements.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::statement::{qualified, quoted};
use crate::{Database, Result, SqlError};

/// Raise it when equal definitions get another checksum. Servers with different revisions are not compared.
pub const REVISION: u32 = 2;
/// The group of the accounts. The other groups are quoted names of databases.
pub const ACCOUNTS: &str = "the accounts";
const LIMIT: Duration = Duration::from_secs(3600);
/// The SQL condition that a database is not the server's own.
pub const OF_USERS: &str = "NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema', '#mysql50#lost+found', '#mysql50#.sst')";
/// Each server repairs these accounts for itself.
pub const OF_QUORATE: &str =
    "Host = 'localhost' AND User IN ('quorate_admin', 'mysql', 'clustercheck')";
/// Each kind with its table, and its columns: the database, the name, and the definition.
const OBJECTS: [(&str, &str, &str); 5] = [
    (
        "database",
        "information_schema.schemata",
        "schema_name, '', default_collation_name, schema_comment",
    ),
    (
        "view",
        "information_schema.views",
        "table_schema, table_name, view_definition, check_option, definer, security_type, algorithm",
    ),
    (
        "trigger",
        "information_schema.triggers",
        "trigger_schema, trigger_name, event_object_table, event_manipulation, action_timing, action_order, action_statement, sql_mode, definer",
    ),
    (
        "routine",
        "mysql.proc",
        "db, name, type, param_list, returns, body, sql_mode, definer, security_type, is_deterministic, sql_data_access, comment",
    ),
    (
        "event",
        "mysql.event",
        "db, name, body, definer, execute_at, interval_value, interval_field, starts, ends, on_completion, sql_mode, comment",
    ),
];
/// The tables of accounts, with their columns apart from times and grantors.
pub const GRANTS: [(&str, &str); 7] = [
    (
        "global_priv",
        "JSON_REMOVE(Priv, '$.password_last_changed', '$.version_id')",
    ),
    ("db", "db.*"),
    ("tables_priv", "Db, Table_name, Table_priv, Column_priv"),
    ("columns_priv", "Db, Table_name, Column_name, Column_priv"),
    ("procs_priv", "Db, Routine_name, Routine_type, Proc_priv"),
    ("proxies_priv", "Proxied_user, Proxied_host, With_grant"),
    ("roles_mapping", "Role, Admin_option"),
];

/// A table with rows of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// Its qualified name.
    pub name: String,
    /// Its storage engine, in upper case.
    pub engine: String,
    /// It has a primary key.
    pub has_key: bool,
    /// A checksum of its definition.
    pub definition: u64,
}

/// What a server has.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    /// By group and description: a checksum of each object.
    pub groups: BTreeMap<String, BTreeMap<String, u64>>,
    /// The tables.
    pub tables: Vec<Table>,
    /// The tables that the server lists, but cannot open.
    pub unreadable: Vec<String>,
}

pub(crate) fn checksum(text: &str) -> u64 {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    digest.as_ref()[..6]
        .iter()
        .fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}

/// A table's definition without its counter, which differs between servers, and its directories, which a restore does not use.
pub(crate) fn comparable(definition: &str) -> String {
    let mut text = definition.replace(" DIRECTORY = '", " DIRECTORY='");
    // After `CREATE TABLE … SELECT`, only the other servers show this for a column that an outer join has made nullable.
    text = text.replace(" DEFAULT NULL", "");
    for (start, end) in [
        ("AUTO_INCREMENT=", ' '),
        (" DATA DIRECTORY='", '\''),
        (" INDEX DIRECTORY='", '\''),
    ] {
        while let Some((before, rest)) = text.split_once(start) {
            text = format!("{before}{}", rest.split_once(end).unwrap_or_default().1);
        }
    }
    text
}

/// A value that changes with the definitions and the accounts, and is cheap to read.
pub fn version(database: &mut Database) -> Result<u64> {
    let counters = database.query("SHOW GLOBAL STATUS WHERE Variable_name RLIKE '^Com_(create|alter|drop|rename|grant|revoke|flush)' AND Variable_name NOT LIKE '%temporary%'", LIMIT)?;
    let tables = database.query(
        &format!(
            "CHECKSUM TABLE mysql.proc, mysql.{}",
            GRANTS.map(|it| it.0).join(", mysql.")
        ),
        LIMIT,
    )?;
    Ok(checksum(&format!(
        "{counters:?}{tables:?}{:?}",
        database.query("SELECT CONNECTION_ID()", LIMIT)?
    )))
}

impl Inventory {
    /// Reads it.
    pub fn read(database: &mut Database) -> Result<Self> {
        let mut all = Self::default();
        database.query("SET time_zone = '+00:00', sql_quote_show_create = 1", LIMIT)?;
        for (kind, table, columns) in OBJECTS {
            let schema = columns.split(',').next().unwrap_or_default();
            for row in database.query(
                &format!("SELECT {columns} FROM {table} WHERE {schema} {OF_USERS}"),
                LIMIT,
            )? {
                let name = if row[1].is_empty() {
                    quoted(&row[0])
                } else {
                    qualified(&row[0], &row[1])
                };
                all.add(
                    quoted(&row[0]),
                    format!("the {kind} {name}"),
                    &row.join("\0"),
                );
            }
        }
        for (table, columns) in GRANTS {
            for row in database.query(
                &format!(
                    "SELECT User, Host, {columns} FROM mysql.{table} WHERE NOT ({OF_QUORATE})"
                ),
                LIMIT,
            )? {
                all.add(
                    ACCOUNTS.to_owned(),
                    format!("the account {}@{}", quoted(&row[0]), quoted(&row[1])),
                    &row.join("\0"),
                );
            }
        }
        let tables = format!(
            "SELECT table_schema, table_name, table_type FROM information_schema.tables WHERE table_schema {OF_USERS} AND table_type <> 'VIEW' ORDER BY 1, 2"
        );
        for [schema, name, kind] in database.rows(&tables, LIMIT)? {
            let name = qualified(&schema, &name);
            let definition = match database.query(&format!("SHOW CREATE TABLE {name}"), LIMIT) {
                // It is damaged, or was dropped meanwhile.
                Err(error @ SqlError::Refused(_))
                    if !error.is_any(&[crate::Cause::LockWaitTimeout]) =>
                {
                    all.unreadable.push(name.clone());
                    String::new()
                }
                answer => answer?.concat().concat(),
            };
            all.add(
                quoted(&schema),
                format!("the definition of {name}"),
                &comparable(&definition),
            );
            let engine = definition
                .split_once("\n) ENGINE=")
                .and_then(|it| it.1.split_whitespace().next())
                .unwrap_or_default()
                .to_uppercase();
            if kind != "SEQUENCE"
                && (engine == "INNODB" || crate::engines::OTHER_ENGINES.contains(&engine.as_str()))
            {
                all.tables.push(Table {
                    name,
                    engine,
                    has_key: definition.contains("\n  PRIMARY KEY ("),
                    definition: checksum(&comparable(&definition)),
                });
            }
        }
        Ok(all)
    }

    /// The order of an object's parts does not matter.
    fn add(&mut self, group: String, object: String, part: &str) {
        *self
            .groups
            .entry(group)
            .or_default()
            .entry(object)
            .or_default() ^= checksum(part);
    }

    /// The tables whose rows this Galera server does not replicate.
    pub fn unreplicated(&self, database: &mut Database) -> Result<Vec<&Table>> {
        let mode = database
            .query("SELECT @@wsrep_mode", LIMIT)?
            .concat()
            .concat();
        Ok(self
            .tables
            .iter()
            .filter(|it| {
                it.engine != "INNODB" && !mode.contains(&format!("REPLICATE_{}", it.engine))
            })
            .collect())
    }
}
