//! Passes `ALTER PROCEDURE` and `ALTER FUNCTION` on to the other servers, because Galera does not replicate them.
//!
//! These statements change only three characteristics. The server that has run one records the result in a replicated table, from which
//! the other servers and a restore take it. Recreating the routine instead could overwrite a client's newer definition.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::inventory::OF_USERS;
use crate::statement::{literal, qualified};
use crate::{Cause, Database, Result, SqlError};

const LIMIT: Duration = Duration::from_secs(3600);
const TABLE: &str = "CREATE TABLE IF NOT EXISTS mysql.quorate_routines (db VARBINARY(192), name VARBINARY(192), type VARBINARY(20), \
    checksum VARBINARY(20) NOT NULL, modified BIGINT NOT NULL, security_type ENUM('INVOKER', 'DEFINER') NOT NULL, \
    sql_data_access ENUM('CONTAINS_SQL', 'NO_SQL', 'READS_SQL_DATA', 'MODIFIES_SQL_DATA') NOT NULL, \
    comment TEXT CHARACTER SET utf8mb3 NOT NULL, PRIMARY KEY (db, name, type)) ENGINE = InnoDB";

/// What `ALTER` leaves unchanged.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Identity {
    database: String,
    name: String,
    /// `PROCEDURE` or `FUNCTION`.
    kind: String,
    /// Of the definer, the parameters and the body.
    checksum: String,
}

/// What `ALTER` changes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Characteristics {
    modified_s: i64,
    security: String,
    data_access: String,
    comment: String,
}

/// A routine on this server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Routine {
    identity: Identity,
    created_s: i64,
    own: Characteristics,
    recorded: Option<Characteristics>,
}

#[derive(Debug, PartialEq, Eq)]
enum Step<'r> {
    Record,
    Apply(&'r Characteristics),
}

fn number(database: &mut Database, expression: &str) -> Result<i64> {
    let rows = database.query(&format!("SELECT {expression}"), LIMIT)?;
    Ok(rows.concat().concat().parse().unwrap_or(0))
}

fn row(columns: [String; 8]) -> (Identity, Characteristics) {
    let [
        database,
        name,
        kind,
        checksum,
        modified,
        security,
        data_access,
        comment,
    ] = columns;
    let identity = Identity {
        database,
        name,
        kind,
        checksum,
    };
    let modified_s = modified.parse().unwrap_or(0);
    (
        identity,
        Characteristics {
            modified_s,
            security,
            data_access,
            comment,
        },
    )
}

fn list(database: &mut Database) -> Result<Vec<Routine>> {
    let records: BTreeMap<_, _> = match database.rows("SELECT * FROM mysql.quorate_routines", LIMIT)
    {
        Err(error) if error.is_any(&[Cause::NoSuchTable]) => BTreeMap::new(),
        rows => rows?.into_iter().map(row).collect(),
    };
    let query = format!(
        "SELECT UNIX_TIMESTAMP(created), db, name, type, CRC32(CONCAT_WS(',', HEX(definer), param_list, body)), \
         UNIX_TIMESTAMP(modified), security_type, sql_data_access, comment FROM mysql.proc \
         WHERE type IN ('PROCEDURE', 'FUNCTION') AND db {OF_USERS}"
    );
    let routine = |[created, columns @ ..]: [String; 9]| {
        let (identity, own) = row(columns);
        Routine {
            recorded: records.get(&identity).cloned(),
            identity,
            created_s: created.parse().unwrap_or(0),
            own,
        }
    };
    Ok(database
        .rows(&query, LIMIT)?
        .into_iter()
        .map(routine)
        .collect())
}

/// The routines that have a record. The result changes when a server records or applies a change.
pub fn recorded(database: &mut Database) -> Result<Vec<Routine>> {
    let mut routines = list(database)?;
    routines.retain(|routine| routine.recorded.is_some());
    Ok(routines)
}

/// Gives a restored server the recorded changes.
pub fn apply_recorded(database: &mut Database) -> Result {
    for routine in recorded(database)? {
        if let Some(recorded) = routine.newer_record() {
            routine.apply(database, recorded)?;
        }
    }
    Ok(())
}

impl Routine {
    /// A record is made only after its second has passed, so it is the last version of that second.
    fn newer_record(&self) -> Option<&Characteristics> {
        (self.recorded.as_ref())
            .filter(|recorded| recorded.modified_s >= self.own.modified_s && **recorded != self.own)
    }

    fn record(&self, database: &mut Database) -> Result {
        let (identity, own) = (&self.identity, &self.own);
        let values = [
            &identity.database,
            &identity.name,
            &identity.kind,
            &identity.checksum,
            &own.modified_s.to_string(),
            &own.security,
            &own.data_access,
            &own.comment,
        ];
        let values = values.map(|value| literal(value)).join(", ");
        let replace = format!("REPLACE INTO mysql.quorate_routines VALUES ({values})");
        database.query("SET lock_wait_timeout = 2", LIMIT)?;
        if let Err(SqlError::Refused(_)) = database.query(&replace, LIMIT) {
            database.query(TABLE, LIMIT)?;
            database.query(&replace, LIMIT)?;
        }
        Ok(())
    }

    /// Alters it on this server alone.
    fn apply(&self, database: &mut Database, wanted: &Characteristics) -> Result {
        let mut statement = format!(
            "SET STATEMENT timestamp = {} FOR ALTER {} {} SQL SECURITY {} COMMENT '{}'",
            wanted.modified_s,
            self.identity.kind,
            qualified(&self.identity.database, &self.identity.name),
            wanted.security,
            // The syntax has no hexadecimal form here. Quorate's sessions have backslash escapes.
            wanted.comment.replace('\\', "\\\\").replace('\'', "''"),
        );
        // With a binary log, the server may refuse this clause for a function that already has it.
        if wanted.data_access != self.own.data_access {
            statement = format!("{statement} {}", wanted.data_access.replace('_', " "));
        }
        database.locally(&[statement], LIMIT)
    }
}

/// Records this server's changes, and applies those of the others.
///
/// A routine that is altered in the second of its creation looks unaltered. So if a client has altered any routine here since the
/// previous round, all that are new since then count as altered.
#[derive(Debug, Default)]
pub struct Follower {
    /// From the previous round: how many routines the clients had altered, and all routines.
    previous: Option<(i64, BTreeSet<(Identity, i64)>)>,
    /// The routines that count as altered, with the times of their creation.
    altered: BTreeSet<(Identity, i64)>,
}

impl Follower {
    /// One round. Call it with the same session each time.
    pub fn follow(&mut self, database: &mut Database) -> Result {
        let count = |scope| {
            format!(
                "(SELECT SUM(variable_value) FROM information_schema.{scope}_status \
                 WHERE variable_name IN ('COM_ALTER_PROCEDURE', 'COM_ALTER_FUNCTION'))"
            )
        };
        let now_s = number(database, "UNIX_TIMESTAMP()")?;
        let of_others = format!("{} - {}", count("global"), count("session"));
        let alterations = number(database, &of_others)?;
        let routines = list(database)?;
        for (routine, step) in self.steps(now_s, alterations, &routines) {
            match step {
                // This session may have applied a change; see `Database::locally`.
                Step::Record => database.in_new_session(|session| routine.record(session))?,
                Step::Apply(recorded) => routine.apply(database, recorded)?,
            }
        }
        Ok(())
    }

    /// `now_s` and `alterations` must have been read before the routines.
    fn steps<'r>(
        &mut self,
        now_s: i64,
        alterations: i64,
        routines: &'r [Routine],
    ) -> Vec<(&'r Routine, Step<'r>)> {
        let key = |routine: &Routine| (routine.identity.clone(), routine.created_s);
        let present = BTreeSet::from_iter(routines.iter().map(key));
        // A routine of this second can still be altered in it, so it is new in the next round too.
        let settled = (present.iter().filter(|(_, created_s)| *created_s < now_s)).cloned();
        if let Some((before, known)) = self.previous.replace((alterations, settled.collect()))
            && alterations > before
        {
            self.altered.extend(present.difference(&known).cloned());
        }
        self.altered.retain(|altered| present.contains(altered));
        let step = |routine: &'r Routine| {
            if let Some(recorded) = routine.newer_record() {
                return Some((routine, Step::Apply(recorded)));
            }
            let own = &routine.own;
            let is_altered =
                own.modified_s > routine.created_s || self.altered.contains(&key(routine));
            let is_due = own.modified_s < now_s && routine.recorded.as_ref() != Some(own);
            (is_altered && is_due).then_some((routine, Step::Record))
        };
        routines.iter().filter_map(step).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(modified_s: i64, comment: &str) -> Characteristics {
        Characteristics {
            modified_s,
            security: "DEFINER".to_owned(),
            data_access: "NO_SQL".to_owned(),
            comment: comment.to_owned(),
        }
    }

    fn routine(
        created_s: i64,
        own: Characteristics,
        recorded: Option<Characteristics>,
    ) -> [Routine; 1] {
        let identity = Identity {
            database: "d".to_owned(),
            name: "p".to_owned(),
            kind: "PROCEDURE".to_owned(),
            checksum: "1".to_owned(),
        };
        [Routine {
            identity,
            created_s,
            own,
            recorded,
        }]
    }

    fn step<'r>(
        follower: &mut Follower,
        now_s: i64,
        alterations: i64,
        routines: &'r [Routine],
    ) -> Option<Step<'r>> {
        Some(follower.steps(now_s, alterations, routines).pop()?.1)
    }

    #[test]
    fn a_later_change_is_recorded_once_its_second_has_passed() {
        let (altered, follower) = (
            routine(10, version(20, "new"), None),
            &mut Follower::default(),
        );
        assert_eq!(step(follower, 20, 1, &altered), None);
        assert_eq!(step(follower, 21, 1, &altered), Some(Step::Record));
        let recorded = routine(10, version(20, "new"), Some(version(20, "new")));
        assert_eq!(step(follower, 23, 1, &recorded), None);
    }

    #[test]
    fn a_change_in_the_second_of_creation_is_recorded_only_where_it_ran() {
        let (created, altered) = (
            routine(10, version(10, ""), None),
            routine(10, version(10, "new"), None),
        );
        let (writer, other) = (&mut Follower::default(), &mut Follower::default());
        for follower in [&mut *writer, &mut *other] {
            assert_eq!(step(follower, 8, 3, &[]), None);
            assert_eq!(step(follower, 10, 3, &created), None);
        }
        assert_eq!(step(writer, 12, 4, &altered), Some(Step::Record));
        assert_eq!(step(other, 12, 3, &created), None);
        let record = version(10, "new");
        let behind = routine(10, version(10, ""), Some(record.clone()));
        assert_eq!(step(other, 14, 3, &behind), Some(Step::Apply(&record)));
    }

    #[test]
    fn a_recreated_routine_does_not_get_an_earlier_change() {
        let recreated = routine(30, version(30, ""), Some(version(20, "new")));
        assert_eq!(step(&mut Follower::default(), 40, 1, &recreated), None);
    }
}
