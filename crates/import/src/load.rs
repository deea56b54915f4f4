//! Runs a dump's statements with a temporary account, which has no privileges on other databases.

use quorate_mariadb::Database;
use quorate_mariadb::account::hash;
use quorate_mariadb::statement::quoted;

use crate::accounts::{Identity, everything_on};
use crate::dump::{Part, Statement};
use crate::{Error, LONG, Result, SHORT, run_all};

pub const ACCOUNT: &str = "quorate_import";
/// Galera holds a whole transaction in memory, and the others' commits wait for it.
const TRANSACTION_BYTES: usize = 1 << 19;
/// An enumeration's empty value, an outdated syntax, binary text, and a generated column's value.
const HARMLESS: [&str; 4] = ["1265", "1287", "1300", "1906"];

/// Creates the databases, the account, and the definers that views need. Returns the account's password.
pub fn prepare(
    administrator: &mut Database,
    databases: &[String],
    definers: &[Identity],
) -> Result<String> {
    let password = quorate_backup::random_word();
    let mut all = Vec::from_iter(
        databases
            .iter()
            .map(|it| format!("CREATE DATABASE IF NOT EXISTS {}", quoted(it))),
    );
    all.push(format!(
        "CREATE OR REPLACE USER {ACCOUNT} IDENTIFIED BY PASSWORD '{}'",
        hash(&password)
    ));
    all.push(format!(
        "GRANT SET USER, READ_ONLY ADMIN ON *.* TO {ACCOUNT}"
    ));
    all.extend(
        definers
            .iter()
            .map(|it| format!("CREATE USER IF NOT EXISTS {} ACCOUNT LOCK", it.sql())),
    );
    for account in definers
        .iter()
        .map(Identity::sql)
        .chain([ACCOUNT.to_owned()])
    {
        all.extend(
            databases
                .iter()
                .map(|it| format!("GRANT {} TO {account}", everything_on(it))),
        );
    }
    run_all(administrator, &all)?;
    Ok(password)
}

pub struct Loader {
    database: Database,
    uncommitted: usize,
}

impl Loader {
    pub fn connect(socket: &str, password: &str) -> Result<Self> {
        let mut database = Database::new(socket, ACCOUNT, Some(password.to_owned()))?;
        // A dump that names only a character set means that set's traditional collation.
        database.query("SET autocommit = 0, foreign_key_checks = 0, sql_mode = 'NO_AUTO_VALUE_ON_ZERO', time_zone = '+00:00' /*M!110201 , character_set_collations = '' */", SHORT)?;
        Ok(Self {
            database,
            uncommitted: 0,
        })
    }

    pub fn run(&mut self, statement: &Statement) -> Result {
        let failed =
            |cause: String| Error::failed(format!("cannot load {}: {cause}", statement.subject));
        if statement.part != Part::Rows || self.uncommitted >= TRANSACTION_BYTES {
            self.commit()?;
        }
        let effect = self
            .database
            .execute(&statement.text, LONG)
            .map_err(|it| failed(it.cause()))?;
        if statement.part == Part::Rows {
            self.uncommitted += statement.text.len();
            if effect.warnings > 0
                && let Some([_, _, text]) = self
                    .database
                    .rows("SHOW WARNINGS", SHORT)?
                    .into_iter()
                    .find(|it| it[0] != "Note" && !HARMLESS.contains(&&*it[1]))
            {
                return Err(failed(text));
            }
        }
        Ok(())
    }

    pub fn commit(&mut self) -> Result {
        if std::mem::take(&mut self.uncommitted) > 0 {
            self.database.query("COMMIT", LONG)?;
        }
        Ok(())
    }
}
