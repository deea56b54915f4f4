//! Scheduled events.
//!
//! A server that receives an event through replication marks it as a replica's, whether it is enabled or not. So the server that knows
//! the real state records it in a replicated table, from which a later writer or a restore takes it.

use std::time::Duration;

use crate::statement::{literal, qualified, quoted, words};
use crate::{Database, Result, SqlError};

/// The state of an event that runs.
pub const ENABLED: &str = "ENABLED";
const DISABLED: &str = "DISABLED";
/// The state of an event that came through replication.
pub const OF_REPLICA: &str = "SLAVESIDE_DISABLED";
const TABLE: &str = "CREATE TABLE IF NOT EXISTS mysql.quorate_events (db VARBINARY(192), name VARBINARY(192), \
    modified BIGINT NOT NULL, status VARBINARY(20) NOT NULL, PRIMARY KEY (db, name)) ENGINE = InnoDB";
/// The columns that `ALTER EVENT` takes from the session.
const KEPT: [&str; 7] = [
    "sql_mode",
    "created",
    "modified",
    "time_zone",
    "character_set_client",
    "collation_connection",
    "db_collation",
];

/// One version of an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    database: String,
    name: String,
    modified: String,
    definer: String,
    /// Its state on this server.
    pub state: String,
}

/// All events.
pub fn list(database: &mut Database, limit: Duration) -> Result<Vec<Event>> {
    let rows = database.rows(
        "SELECT db, name, IFNULL(UNIX_TIMESTAMP(modified), 0), definer, status FROM mysql.event",
        limit,
    )?;
    Ok(rows
        .into_iter()
        .map(|[database, name, modified, definer, state]| Event {
            database,
            name,
            modified,
            definer,
            state,
        })
        .collect())
}

impl Event {
    fn condition(&self) -> String {
        format!(
            "WHERE db = {} AND name = {}",
            literal(&self.database),
            literal(&self.name)
        )
    }

    /// The state that is recorded for this version.
    pub fn recorded(&self, database: &mut Database, limit: Duration) -> Result<Option<String>> {
        match database.query(
            &format!(
                "SELECT status FROM mysql.quorate_events {} AND modified = {}",
                self.condition(),
                self.modified
            ),
            limit,
        ) {
            Err(error) if error.is_any(&[crate::Cause::NoSuchTable]) => Ok(None),
            answer => Ok(answer?.concat().pop()),
        }
    }

    fn record(&self, database: &mut Database, limit: Duration) -> Result {
        let values = [&self.database, &self.name, &self.modified, &self.state]
            .map(|it| literal(it))
            .join(", ");
        database.query("SET lock_wait_timeout = 2", limit)?;
        let replace = format!("REPLACE INTO mysql.quorate_events VALUES ({values})");
        if let Err(SqlError::Refused(_)) = database.query(&replace, limit) {
            database.query(TABLE, limit)?;
            database.query(&replace, limit)?;
        }
        Ok(())
    }

    /// Sets the state on a server whose scheduler does not run.
    pub fn store(&self, database: &mut Database, state: &str, limit: Duration) -> Result {
        database
            .query(
                &format!(
                    "UPDATE mysql.event SET created = created, status = {} {}",
                    literal(state),
                    self.condition()
                ),
                limit,
            )
            .map(drop)
    }

    /// Sets the state on this server alone. Only `ALTER EVENT` reaches the scheduler.
    fn switch(&self, database: &mut Database, state: &str, limit: Duration) -> Result {
        let clause = match state {
            ENABLED => "ENABLE",
            DISABLED => "DISABLE",
            _ => "DISABLE ON SLAVE",
        };
        let definer = match self.definer.rsplit_once('@').unwrap_or_default() {
            (role, "") => quoted(role),
            (user, host) => format!("{}@{}", quoted(user), quoted(host)),
        };
        let statements = [
            format!(
                "SELECT {} INTO @{} FROM mysql.event {}",
                KEPT.join(", "),
                KEPT.join(", @"),
                self.condition()
            ),
            "SET sql_mode = @sql_mode".to_owned(),
            format!(
                "ALTER DEFINER = {definer} EVENT {} {clause}",
                qualified(&self.database, &self.name)
            ),
            format!(
                "UPDATE mysql.event SET {} {}",
                KEPT.map(|it| format!("{it} = @{it}")).join(", "),
                self.condition()
            ),
        ];
        database.locally(&statements, limit)
    }
}

/// Lets a Galera server run the enabled events if it is the writer, and none otherwise. Returns the writer's events of unknown state.
pub fn follow(database: &mut Database, is_writer: bool, limit: Duration) -> Result<Vec<String>> {
    let mut unknown = Vec::new();
    for event in list(database, limit)? {
        if event.state != OF_REPLICA {
            if event.recorded(database, limit)?.as_ref() != Some(&event.state) {
                // This session may have run `switch`; see `Database::locally`.
                database.in_new_session(|it| event.record(it, limit))?;
            }
            if !is_writer {
                event.switch(database, OF_REPLICA, limit)?;
            }
        } else if is_writer {
            match event.recorded(database, limit)? {
                Some(state) => event.switch(database, &state, limit)?,
                None => unknown.push(qualified(&event.database, &event.name)),
            }
        }
    }
    Ok(unknown)
}

/// What `CREATE EVENT` or `ALTER EVENT` does to the event's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It sets this one.
    Sets(&'static str),
    /// It leaves it.
    Keeps,
}

/// `None` for other statements.
#[must_use]
pub fn effect(statement: &str) -> Option<Effect> {
    // `CREATE OR REPLACE DEFINER = name EVENT`
    let kind = words(statement).take(6).position(|it| it == "EVENT")?;
    let head = Vec::from_iter(words(statement).take_while(|it| it != "DO"));
    let clause = head
        .iter()
        .rposition(|it| it == "ENABLE" || it == "DISABLE")
        .filter(|at| *at > kind);
    Some(
        match (head.first()?.as_str(), clause.map(|at| &head[at..])) {
            ("CREATE" | "ALTER", Some([_, on, ..])) if on == "ON" => Effect::Sets(OF_REPLICA),
            ("CREATE" | "ALTER", Some([word, ..])) if word == "DISABLE" => Effect::Sets(DISABLED),
            ("ALTER", None) => Effect::Keeps,
            ("CREATE" | "ALTER", _) => Effect::Sets(ENABLED),
            _ => return None,
        },
    )
}
