//! The site's server on this host.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;

use quorate_backup::cannot;
use quorate_mariadb::Database;
use quorate_mariadb::statement::{literal, quoted};

use crate::finding::{Finding, Kind};
use crate::{Error, Result, SHORT, column, is_among, value};

/// What decides how a dump is converted.
pub(crate) struct Traits {
    pub is_galera: bool,
    pub has_mysql_collations: bool,
    pub packet_bytes: usize,
    /// The names of the site's accounts and roles.
    pub users: BTreeSet<String>,
}

/// A connection as Quorate's administrator.
pub struct Target {
    pub(crate) socket: String,
    pub(crate) database: Database,
}

impl Target {
    /// Does not connect yet.
    pub fn new(socket: &str) -> Result<Self> {
        Ok(Self {
            socket: socket.to_owned(),
            database: Database::own(socket)?,
        })
    }

    /// Whether it takes the clients' writes.
    pub fn is_writer(&mut self) -> Result<bool> {
        Ok(["0", "OFF"].contains(&&*value(&mut self.database, "SELECT @@global.read_only")?))
    }

    /// A process locks this file while it works on an import.
    pub(crate) fn lock_file(&self) -> Result<File> {
        let directory = Path::new(&self.socket).parent().unwrap_or(Path::new("/"));
        File::open(directory).map_err(cannot("open", directory))
    }

    /// Waits for the end of a round of `quorate watch`.
    pub(crate) fn lock(&self) -> Result<File> {
        let (file, began) = (self.lock_file()?, std::time::Instant::now());
        while file.try_lock().is_err() {
            crate::check_interrupt()?;
            if began.elapsed() > SHORT {
                return Err(
                    Error::failed("another process on this host is working on an import")
                        .help("try again when it has finished"),
                );
            }
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        Ok(file)
    }

    pub(crate) fn traits(&mut self) -> Result<Traits> {
        let users = column(&mut self.database, "SELECT User FROM mysql.global_priv")?;
        let mut ask = |query| value(&mut self.database, query);
        Ok(Traits {
            users: users.into_iter().collect(),
            is_galera: ask("SELECT @@global.wsrep_on")? == "1",
            has_mysql_collations: ask("SELECT _utf8mb4'' COLLATE utf8mb4_0900_ai_ci").is_ok(),
            packet_bytes: ask("SELECT @@global.max_allowed_packet")?
                .parse()
                .map_err(Error::failed)?,
        })
    }

    pub(crate) fn names_in_use(&mut self, names: &[String]) -> Result<Option<Finding>> {
        let all = "SELECT table_schema COLLATE utf8mb3_bin AS db FROM information_schema.tables UNION SELECT db FROM mysql.proc UNION SELECT db FROM mysql.event";
        let used = column(
            &mut self.database,
            &format!(
                "SELECT db FROM ({all}) used WHERE {}",
                is_among("db", names)
            ),
        )?;
        Ok(Kind::Obstacle.listing("these databases are not empty in the site", &used, "drop them there, or choose with --database NAME or --database NAME=NEW; build a site for a cloud with `quorate up --before-import`"))
    }

    /// The statements that bring an empty or absent database back.
    pub(crate) fn restoration(&mut self, name: &str) -> Result<Vec<String>> {
        let collation = column(
            &mut self.database,
            &format!(
                "SELECT default_collation_name FROM information_schema.schemata WHERE BINARY schema_name = {}",
                literal(name)
            ),
        )?;
        let name = quoted(name);
        Ok([format!(
            "SET STATEMENT foreign_key_checks = 0 FOR DROP DATABASE IF EXISTS {name}"
        )]
        .into_iter()
        .chain(
            collation
                .iter()
                .map(|it| format!("CREATE DATABASE IF NOT EXISTS {name} COLLATE {it}")),
        )
        .collect())
    }
}

/// Ends the sessions that meet a condition. Returns how many there were.
pub(crate) fn end_sessions(
    database: &mut Database,
    condition: &str,
    limit: std::time::Duration,
) -> Result<usize> {
    let all = database.query(&format!("SELECT id FROM information_schema.processlist WHERE id <> CONNECTION_ID() AND user <> 'system user' AND {condition}"), limit)?.concat();
    for id in &all {
        match database.query(&format!("KILL {id}"), limit) {
            // It has ended meanwhile.
            Ok(_) | Err(quorate_mariadb::SqlError::Refused(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(all.len())
}
