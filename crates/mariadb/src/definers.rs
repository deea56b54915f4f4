//! The accounts as which views, triggers, routines and events run. An object fails if its definer does not exist.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use crate::imports::{CLOSED, TABLE};
use crate::statement::{literal, quoted};
use crate::{Cause, Database, Result};

const LIMIT: Duration = Duration::from_secs(3600);
/// Each kind with its table, and its columns: the database, the name, the trigger's table, the definer, and the security type.
const SOURCES: [(Kind, &str, &str); 4] = [
    (
        Kind::View,
        "information_schema.views",
        "table_schema, table_name, '', definer, security_type",
    ),
    (
        Kind::Trigger,
        "information_schema.triggers",
        "trigger_schema, trigger_name, event_object_table, definer, 'DEFINER'",
    ),
    (
        Kind::Routine,
        "mysql.proc",
        "db, name, '', definer, security_type",
    ),
    (
        Kind::Event,
        "mysql.event",
        "db, name, '', definer, 'DEFINER'",
    ),
];

/// What has a definer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A view.
    View,
    /// A trigger.
    Trigger,
    /// A function, a procedure or a package.
    Routine,
    /// A scheduled event.
    Event,
}

/// An account or a role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Definer {
    /// Its name.
    pub user: String,
    /// It is empty for a role.
    pub host: String,
}

/// It is valid SQL.
impl fmt::Display for Definer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.as_str() {
            "" => quoted(&self.user).fmt(out),
            host => write!(out, "{}@{}", quoted(&self.user), quoted(host)),
        }
    }
}

impl Definer {
    /// The SQL condition that a row of a grant table applies to it. As for a login, the row's host may be a pattern or a network.
    #[must_use]
    pub fn condition(&self) -> String {
        let (user, host) = (literal(&self.user), literal(&self.host.to_lowercase()));
        if self.host.is_empty() {
            return format!("User = {user} AND Host = ''");
        }
        format!(
            "User = {user} AND ({host} LIKE Host OR Host = {host} OR Host LIKE '%/%' \
            AND INET_ATON({host}) & INET_ATON(SUBSTRING_INDEX(Host, '/', -1)) = INET_ATON(SUBSTRING_INDEX(Host, '/', 1)))"
        )
    }

    /// Whether the server has an account for it.
    pub fn exists(&self, database: &mut Database) -> Result<bool> {
        let query = format!("SELECT 1 FROM mysql.global_priv WHERE {}", self.condition());
        Ok(!database.query(&query, LIMIT)?.is_empty())
    }
}

/// Something that has a definer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Object {
    /// Its kind.
    pub kind: Kind,
    /// Its database.
    pub database: String,
    /// Its name.
    pub name: String,
    /// The table of a trigger.
    pub table: String,
    /// Its definer.
    pub definer: Definer,
    /// Otherwise it has `SQL SECURITY INVOKER`, and works without its definer.
    pub runs_as_definer: bool,
}

impl fmt::Display for Object {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::View => "view",
            Kind::Trigger => "trigger",
            Kind::Routine => "routine",
            Kind::Event => "event",
        };
        let name = format!("{}.{}", self.database, self.name);
        write!(out, "the {kind} {}", name.replace(char::is_control, " "))
    }
}

/// Those outside the server's own databases.
pub fn objects(database: &mut Database) -> Result<Vec<Object>> {
    let mut all = Vec::new();
    for (kind, table, columns) in SOURCES {
        let schema = columns.split(',').next().unwrap_or_default();
        let query = format!(
            "SELECT {columns} FROM {table} WHERE {schema} NOT IN ('mysql', 'sys') ORDER BY 1, 2"
        );
        for [database, name, table, definer, security] in database.rows(&query, LIMIT)? {
            let (user, host) = definer.rsplit_once('@').unwrap_or((&definer, ""));
            all.push(Object {
                kind,
                database,
                name,
                table,
                definer: Definer {
                    user: user.to_owned(),
                    host: host.to_owned(),
                },
                runs_as_definer: security == "DEFINER" && !user.is_empty(),
            });
        }
    }
    Ok(all)
}

/// Each definer that does not exist, with the objects that fail without it. An import that is in progress looks after its own.
pub fn missing(database: &mut Database) -> Result<BTreeMap<Definer, Vec<Object>>> {
    let closed = format!("SELECT value FROM {TABLE} WHERE name = '{CLOSED}'");
    let closed = match database.query(&closed, LIMIT) {
        // The first import creates the table.
        Err(error) if error.is_any(&[Cause::NoSuchTable]) => String::new(),
        rows => rows?.concat().concat(),
    };
    let closed = BTreeSet::from_iter(closed.split('/'));
    let mut needed = BTreeMap::<_, Vec<_>>::new();
    for object in objects(database)? {
        if object.runs_as_definer && !closed.contains(object.database.as_str()) {
            needed
                .entry(object.definer.clone())
                .or_default()
                .push(object);
        }
    }
    let mut missing = BTreeMap::new();
    for (definer, objects) in needed {
        if !definer.exists(database)? {
            missing.insert(definer, objects);
        }
    }
    Ok(missing)
}

/// One short text for each of [`missing`].
pub fn descriptions(missing: &BTreeMap<Definer, Vec<Object>>) -> impl Iterator<Item = String> {
    missing.iter().map(|(definer, objects)| match &objects[..] {
        [] => definer.to_string(),
        [only] => format!("{definer} ({only})"),
        [first, others @ ..] => format!("{definer} ({first} and {} more)", others.len()),
    })
}
