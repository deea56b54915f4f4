//! Copies of a server's accounts and settings.
//!
//! The log is not enough for them: a `GRANT` or `REVOKE` that fails for one of several users applies to the others, and is not logged.
//! Nor are `SET GLOBAL` and `INSTALL PLUGIN`.

use std::collections::BTreeMap;

use quorate_mariadb::inventory::GRANTS;
use quorate_mariadb::statement::{literal, quoted};
use serde::{Deserialize, Serialize};

use crate::server::Server;
use crate::{Result, now_ms, settings};

const READ: &str = "SET STATEMENT lock_wait_timeout = 1, time_zone = '+00:00' FOR";

/// A stored format: add fields only with a default, and rename nothing.
#[derive(Serialize, Deserialize)]
pub struct State {
    pub at_ms: i64,
    options: BTreeMap<String, String>,
    tables: BTreeMap<String, Vec<Vec<String>>>,
}

/// The tables' checksums, and the settings.
pub type Version = (Vec<Vec<String>>, BTreeMap<String, String>);

fn version(server: &mut Server) -> Result<Version> {
    let checksums = server.query(&format!(
        "{READ} CHECKSUM TABLE mysql.{}",
        GRANTS.map(|it| it.0).join(", mysql.")
    ))?;
    Ok((checksums, settings::read(server)?))
}

impl State {
    /// The state and the number of the last transaction before it, unless it is `known` or is changing now.
    pub fn read_if_changed(
        server: &mut Server,
        domain: u32,
        known: &mut Version,
    ) -> Option<(u64, Self)> {
        let before = version(server).ok().filter(|it| it != known)?;
        let (number, at_ms) = (server.last_number(domain).ok()?, now_ms());
        let tables = GRANTS
            .iter()
            .map(|(name, _)| {
                Some((
                    (*name).to_owned(),
                    server
                        .query(&format!("{READ} SELECT * FROM mysql.{name}"))
                        .ok()?,
                ))
            })
            .collect::<Option<_>>()?;
        *known = version(server).ok().filter(|it| *it == before)?;
        Some((
            number,
            Self {
                at_ms,
                options: before.1,
                tables,
            },
        ))
    }

    /// Gives it to a scratch server.
    pub fn install(&self, server: &mut Server) -> Result {
        settings::change(server, &self.options)?;
        server.query("SET time_zone = '+00:00'")?;
        for (name, rows) in &self.tables {
            server.query(&format!("DELETE FROM mysql.{}", quoted(name)))?;
            for part in rows.chunks(500) {
                let values = Vec::from_iter(
                    part.iter()
                        .map(|row| Vec::from_iter(row.iter().map(|it| literal(it))).join(",")),
                );
                server.query(&format!(
                    "INSERT INTO mysql.{} VALUES ({})",
                    quoted(name),
                    values.join("),(")
                ))?;
            }
        }
        server.query("FLUSH PRIVILEGES").map(drop)
    }
}
