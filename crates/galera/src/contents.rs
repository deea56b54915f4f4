//! What Galera does not keep equal by itself: accounts, definitions, tables of other engines, and scheduled events.

use std::collections::{BTreeMap, BTreeSet};

use quorate_problem::{Code, Problem, Subject, fix};
use serde::{Deserialize, Serialize};

const NAMED_MAX: usize = 5;

/// One server's report. It is the JSON of protocol version 3: rename nothing. The skipped fields are replicated as typed data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Contents {
    /// The server's term. An earlier one may describe other data.
    pub term: u64,
    /// Its version. Another one prints definitions differently.
    pub version: String,
    /// A checksum of the accounts. It is absent for some seconds after a change, which may still be on its way to the others.
    pub accounts: Option<u64>,
    /// The same for the definitions, by database.
    pub schemas: Option<BTreeMap<String, u64>>,
    /// A checksum of the first rows of each table whose definition has changed lately.
    #[serde(skip)]
    pub samples: BTreeMap<String, u64>,
    /// How many tables it could open when the checksums were last made.
    pub tables: usize,
    /// Those that it could not.
    pub unreadable: Option<String>,
    /// Tables whose rows are not replicated.
    pub unreplicated: Option<String>,
    /// Those of them that have rows here.
    pub with_own_rows: Option<String>,
    /// Tables without a primary key.
    pub without_key: Option<String>,
    /// Events that the writer does not run, because it is not known whether they are enabled.
    pub idle_events: Option<String>,
    /// Definers that do not exist, each with what fails without it.
    #[serde(skip)]
    pub missing_definers: Option<String>,
    /// How many minutes of recent writes its gcache holds.
    pub gcache_minutes: Option<u64>,
}

/// The first few names, and how many more there are. `None` if there is none.
pub fn some_of(names: impl IntoIterator<Item = impl Into<String>>) -> Option<String> {
    let mut names = names.into_iter();
    let first = Vec::from_iter(
        names
            .by_ref()
            .take(NAMED_MAX)
            .map(|it| it.into().replace(char::is_control, " ")),
    )
    .join(", ");
    match names.count() {
        0 => Some(first).filter(|it| !it.is_empty()),
        more => Some(format!("{first} and {more} more")),
    }
}

impl Contents {
    /// Whether the two servers are known to have different accounts.
    #[must_use]
    pub fn has_other_accounts(&self, other: &Self) -> bool {
        self.version == other.version
            && self
                .accounts
                .zip(other.accounts)
                .is_some_and(|it| it.0 != it.1)
    }

    fn other_schemas(&self, other: &Self) -> Option<String> {
        let (own, theirs) = self
            .schemas
            .as_ref()
            .zip(other.schemas.as_ref())
            .filter(|_| self.version == other.version)?;
        some_of(
            BTreeSet::from_iter(own.keys().chain(theirs.keys()))
                .into_iter()
                .filter(|it| own.get(*it) != theirs.get(*it)),
        )
    }
}

/// Whether no server is known to have other accounts or definitions than the others, or a table that it cannot open.
#[must_use]
pub fn agree(all: &[(&str, Contents)]) -> bool {
    all.iter().all(|(_, own)| {
        let equals = |other| !own.has_other_accounts(other) && own.other_schemas(other).is_none();
        own.unreadable.is_none() && all.iter().all(|(_, other)| equals(other))
    })
}

/// The server from which a repair loses the least. After a failover, the writer may be the damaged one.
fn best_source<'a>(all: &[(&'a str, Contents)], writer: &str) -> Option<&'a str> {
    let intact = all.iter().filter(|it| it.1.unreadable.is_none());
    intact
        .max_by_key(|it| (it.1.tables, it.0 == writer))
        .map(|it| it.0)
}

/// Why another server could not take over with all that clients have now.
#[must_use]
pub fn problems(resource: &str, all: &[(&str, Contents)], writer: Option<&str>) -> Vec<Problem> {
    let Some((first, own)) = all.iter().find(|it| Some(it.0) == writer).or(all.first()) else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    let mut add = |code, node: &str, why: String, fix| {
        problems
            .push(Problem::new(code, Subject::Resource(resource.to_owned()), why, fix).on(node));
    };
    let repair = || match best_source(all, first) {
        Some(source) => {
            fix!("to give all servers the data of {source}, run {}", Repair "quorate database repair" on source)
        }
        None => fix!(
            "start a server that can open all tables, or restore the damaged ones from a backup"
        ),
    };
    for (name, other) in all {
        if let Some(tables) = &other.unreadable {
            add(
                Code::GaleraTablesUnreadable,
                name,
                format!("{name} cannot open {tables}, so clients cannot use them there"),
                repair(),
            );
        }
        if own.has_other_accounts(other) {
            add(
                Code::GaleraAccountsDiffer,
                name,
                format!(
                    "{name} has other accounts or privileges than {first}, so it may refuse clients after a failover"
                ),
                repair(),
            );
        }
        if let Some(databases) = own.other_schemas(other) {
            add(
                Code::GaleraSchemasDiffer,
                name,
                format!("{name} has other definitions than {first} in {databases}"),
                repair(),
            );
        }
    }
    if let Some(tables) = &own.unreplicated {
        let source = all
            .iter()
            .find(|it| it.1.with_own_rows.is_some() && own.with_own_rows.is_none())
            .map_or(*first, |it| it.0);
        add(
            Code::GaleraNotReplicated,
            source,
            format!(
                "Galera does not replicate the rows of {tables}, so a failover or a restore loses them"
            ),
            fix!("to convert the tables to InnoDB, run {}", Repair "quorate database repair" on source),
        );
    }
    if let Some(definers) = &own.missing_definers {
        add(
            Code::GaleraDefinersMissing,
            first,
            format!(
                "views, triggers, routines or events fail, because their definers do not exist: {definers}"
            ),
            fix!("to create the accounts, locked, run {}", Repair "quorate database repair-definers" on first),
        );
    }
    if let Some(events) = &own.idle_events {
        add(
            Code::GaleraEventsIdle,
            first,
            format!(
                "scheduled events do not run, because it is not known whether they are enabled: {events}"
            ),
            fix!(
                "run `ALTER EVENT` with ENABLE or DISABLE for each on {first}; name its DEFINER, or it runs as your account afterwards"
            ),
        );
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_writer_that_has_lost_a_table_is_not_the_source_of_the_repair() {
        let server = |sum, tables, unreadable: Option<&str>| Contents {
            schemas: Some([("d".to_owned(), sum)].into()),
            tables,
            unreadable: unreadable.map(str::to_owned),
            ..Contents::default()
        };
        let source = |a, b| {
            let fix = problems("db", &[("a", a), ("b", b)], Some("a"))
                .remove(0)
                .fix;
            fix.commands
                .into_iter()
                .next()
                .and_then(|repair| repair.host)
        };
        assert_eq!(source(server(1, 2, None), server(2, 2, None)).unwrap(), "a");
        assert_eq!(source(server(1, 1, None), server(2, 2, None)).unwrap(), "b");
        assert_eq!(
            source(server(1, 2, Some("t")), server(2, 2, None)).unwrap(),
            "b"
        );
        assert_eq!(
            source(server(1, 2, Some("t")), server(1, 2, Some("t"))),
            None
        );
    }

    #[test]
    fn only_settled_servers_of_one_version_are_compared() {
        let server = |sum: Option<u64>, version: &str| Contents {
            version: version.into(),
            accounts: sum,
            schemas: sum.map(|it| [(format!("d{it}"), 1)].into()),
            ..Contents::default()
        };
        let found = |other| {
            problems(
                "db",
                &[("a", other), ("b", server(Some(1), "10"))],
                Some("b"),
            )
        };
        for other in [
            server(Some(1), "10"),
            server(None, "10"),
            server(Some(2), "11"),
        ] {
            assert_eq!(found(other), []);
        }
        let [accounts, schemas] = found(server(Some(2), "10")).try_into().unwrap();
        assert_eq!(accounts.code, Code::GaleraAccountsDiffer);
        assert_eq!(schemas.why, "a has other definitions than b in d1, d2");
    }
}
