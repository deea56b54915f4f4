//! Runs a dump's statements with privileges on its own databases only.
//!
//! The statements run as the import's owner, an account that is locked afterwards, and stays as the definer of whatever names no other.
//! It cannot name a definer. A second, temporary account can, and runs only single definitions whose definer the import has created.

use data_encoding::HEXLOWER;
use quorate_mariadb::account::hash;
use quorate_mariadb::statement::{literal, quoted};
use quorate_mariadb::{Database, SqlError, definers};

use crate::accounts::{Identity, everything_on};
use crate::dump::{Part, Statement};
use crate::script::conversion;
use crate::{Error, LONG, Result, SHORT, run_all};

/// The temporary account.
pub const ACCOUNT: &str = "quorate_loader";
/// The account as which version 1.1 ran all statements. It may be the definer of that version's imports.
pub const FORMER_ACCOUNT: &str = "quorate_import";
/// Galera holds a whole transaction in memory, and the others' commits wait for it.
const TRANSACTION_BYTES: usize = 1 << 19;
/// An enumeration's empty value, an outdated syntax, binary text, and a generated column's value.
const HARMLESS: [&str; 4] = ["1265", "1287", "1300", "1906"];
/// The settings that a definition keeps from its session.
const KEPT_SETTINGS: [&str; 4] = [
    "time_zone",
    "character_set_client",
    "collation_connection",
    "sql_mode",
];
/// A dump that names only a character set means that set's traditional collation.
const SESSION: &str = "SET sql_mode = DEFAULT /*M!110201 , character_set_collations = '' */";

/// A name for the owner that no object of the site has as its definer.
pub fn owner_for(site: &mut Database, databases: &[String]) -> Result<Identity> {
    let is_plain = |character: &char| character.is_ascii_alphanumeric() || *character == '_';
    let first = databases.first().map_or("", String::as_str);
    let name = format!(
        "quorate_owner_{}",
        String::from_iter(first.chars().filter(is_plain).take(40))
    );
    let (objects, mut user, mut number) = (definers::objects(site)?, name.clone(), 1);
    while objects.iter().any(|object| object.definer.user == user) {
        number += 1;
        user = format!("{name}_{number}");
    }
    Ok(Identity {
        user,
        host: "%".to_owned(),
    })
}

/// The accounts for one load.
pub struct Logins {
    pub owner: Identity,
    /// That of the owner and of the temporary account.
    pub password: String,
    definers: Vec<Identity>,
}

impl Logins {
    /// Creates the databases and the accounts. Until the load ends, the definers have all privileges on the databases.
    pub fn create(
        administrator: &mut Database,
        databases: &[String],
        owner: &Identity,
        definers: &[Identity],
    ) -> Result<Self> {
        let password = quorate_backup::random_word();
        let mut all = Vec::from_iter(
            databases
                .iter()
                .map(|it| format!("CREATE DATABASE IF NOT EXISTS {}", quoted(it))),
        );
        let logins = [owner.sql(), ACCOUNT.to_owned()];
        for account in &logins {
            all.push(format!(
                "CREATE OR REPLACE USER {account} IDENTIFIED BY PASSWORD '{}'",
                hash(&password)
            ));
            // The load continues after a switchover.
            all.push(format!("GRANT READ_ONLY ADMIN ON *.* TO {account}"));
        }
        all.push(format!("GRANT SET USER ON *.* TO {ACCOUNT}"));
        all.extend(
            definers
                .iter()
                .map(|it| format!("CREATE USER IF NOT EXISTS {} ACCOUNT LOCK", it.sql())),
        );
        for account in definers.iter().map(Identity::sql).chain(logins) {
            all.extend(
                databases
                    .iter()
                    .map(|it| format!("GRANT {} TO {account}", everything_on(it))),
            );
        }
        run_all(administrator, &all)?;
        Ok(Self {
            owner: owner.clone(),
            password,
            definers: definers.to_vec(),
        })
    }

    pub fn as_owner(&self, socket: &str) -> Result<Database> {
        let mut session = Database::new(socket, &self.owner.user, Some(self.password.clone()))?;
        session.query(SESSION, SHORT)?;
        Ok(session)
    }

    /// Drops the temporary account, and locks the owner. Returns the owner's last session.
    pub fn close(&self, administrator: &mut Database, socket: &str) -> Result<Database> {
        let (session, owner) = (self.as_owner(socket)?, self.owner.sql());
        let unknown = hash(&quorate_backup::random_word());
        run_all(
            administrator,
            &[
                format!("DROP USER {ACCOUNT}"),
                format!("ALTER USER {owner} IDENTIFIED BY PASSWORD '{unknown}' ACCOUNT LOCK"),
                format!("REVOKE READ_ONLY ADMIN ON *.* FROM {owner}"),
            ],
        )?;
        Ok(session)
    }
}

/// Who decides where a transaction ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Transactions {
    /// The loader, by their size.
    Batched,
    /// The script, because it rolls some back.
    AsWritten,
}

pub struct Loader<'l> {
    logins: &'l Logins,
    owner: Database,
    temporary: Database,
    transactions: Transactions,
    uncommitted: usize,
}

fn failure(statement: &Statement, cause: &str) -> Error {
    let Statement { subject, place, .. } = statement;
    let Some(file) = &statement.file else {
        return Error::failed(format!("cannot load {subject}: {cause}")).help(
            "change or drop it at the source, or also import the databases that it refers to",
        );
    };
    let what = match subject == place {
        true => place.clone(),
        false => format!("{subject} at {place}"),
    };
    let help = if str::from_utf8(&statement.text).is_err() {
        let filter = "iconv -f WINDOWS-1252 -t UTF-8";
        format!(
            "if the file is not in the character set that it declares, {}",
            conversion(filter, file)
        )
    } else if cause.contains("oreign key") {
        "if only the order is wrong, turn the check off: echo 'SET foreign_key_checks = 0;' >first.sql, and name that file before the others".to_owned()
    } else {
        "correct the statement, or the order of the files; it has privileges only on the databases that are imported with it".to_owned()
    };
    Error::failed(format!("cannot load {what}: {cause}")).help(help)
}

impl<'l> Loader<'l> {
    pub fn connect(socket: &str, logins: &'l Logins, transactions: Transactions) -> Result<Self> {
        Ok(Self {
            logins,
            owner: logins.as_owner(socket)?,
            temporary: Database::new(socket, ACCOUNT, Some(logins.password.clone()))?,
            transactions,
            uncommitted: 0,
        })
    }

    pub fn run(&mut self, statement: &Statement) -> Result {
        if self.transactions == Transactions::Batched {
            if statement.part == Part::Transaction {
                return Ok(());
            }
            if statement.part != Part::Rows || self.uncommitted >= TRANSACTION_BYTES {
                self.commit()?;
            }
            if statement.part == Part::Rows {
                if self.uncommitted == 0 {
                    self.owner.query("START TRANSACTION", SHORT)?;
                }
                self.uncommitted += statement.text.len();
            }
        }
        let failed = |error: SqlError| failure(statement, &error.cause());
        if let Some((definer, text)) = &statement.with_definer
            && self.logins.definers.contains(definer)
            && self.define(text).map_err(failed)?
        {
            return Ok(());
        }
        let effect = self.owner.execute(&statement.text, LONG).map_err(failed)?;
        if statement.part == Part::Rows
            && !statement.is_lenient
            && effect.warnings > 0
            && let Some([_, _, text]) = self
                .owner
                .rows("SHOW WARNINGS", SHORT)?
                .into_iter()
                .find(|it| it[0] != "Note" && !HARMLESS.contains(&&*it[1]))
        {
            return Err(failure(statement, &text).help(
                "the row would not be stored as it is written; correct it, or accept that with INSERT IGNORE",
            ));
        }
        Ok(())
    }

    /// Runs a definition as the temporary account, with the settings of the owner's session. Returns false unless it is one valid statement.
    fn define(&mut self, text: &[u8]) -> quorate_mariadb::Result<bool> {
        // A definition ends the transaction of its session.
        self.owner.query("COMMIT", LONG)?;
        let query = format!(
            "SELECT HEX(DATABASE()), @@{} LIMIT 1",
            KEPT_SETTINGS.join(", @@")
        );
        let values = self.owner.query(&query, SHORT)?.concat();
        let Some((current, values)) = values.split_first() else {
            return Ok(false);
        };
        self.temporary.query("SET NAMES utf8mb4", SHORT)?;
        self.temporary.query(SESSION, SHORT)?;
        let current = HEXLOWER.decode(current.to_lowercase().as_bytes());
        if let Some(name) = current.ok().filter(|name| !name.is_empty()) {
            let name = quoted(&String::from_utf8_lossy(&name));
            self.temporary.query(&format!("USE {name}"), SHORT)?;
        }
        let settings = KEPT_SETTINGS.iter().zip(values);
        let settings =
            Vec::from_iter(settings.map(|(name, value)| format!("{name} = {}", literal(value))));
        self.temporary
            .query(&format!("SET {}", settings.join(", ")), SHORT)?;
        // With another delimiter, one piece of a script can have several statements. `PREPARE` refuses that.
        let check = format!("PREPARE one_statement FROM x'{}'", HEXLOWER.encode(text));
        match self.temporary.query(&check, SHORT) {
            Err(SqlError::Refused(_)) => return Ok(false),
            answer => answer?,
        };
        self.temporary.execute(text, LONG).map(|_| true)
    }

    pub fn commit(&mut self) -> Result {
        if std::mem::take(&mut self.uncommitted) > 0 {
            self.owner.query("COMMIT", LONG)?;
        }
        Ok(())
    }
}
