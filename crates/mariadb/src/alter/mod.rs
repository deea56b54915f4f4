//! A change of a large table while clients write: its record in the database, and what is left to do.
//!
//! `pt-online-schema-change` fills a new table, and its triggers keep that current. Quorate compares the two and swaps them itself, so that
//! whichever server is the writer can go on after an interruption.

mod tables;

use std::time::Duration;

use crate::statement::{after, literal, qualified, tokens};
use crate::{Cause, Database, Result, SqlError};
pub use tables::{ACCOUNT, Found};

const LIMIT: Duration = Duration::from_secs(3600);
const TABLE: &str = "mysql.quorate_alter";

/// An `ALTER TABLE`, in its parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The table's database.
    pub database: String,
    /// The table.
    pub table: String,
    /// What follows the table's name.
    pub clauses: String,
}

impl Change {
    /// Reads a statement. The error says what is wrong with it.
    pub fn parse(
        statement: &str,
        default_database: Option<&str>,
    ) -> std::result::Result<Self, &'static str> {
        let rest = after(statement, "ALTER TABLE")
            .ok_or("the statement does not begin with ALTER TABLE")?
            .trim_start();
        let name = crate::statement::first_name(rest);
        let (database, table) = split_name(&name, default_database)?;
        let clauses = rest
            .strip_prefix(&name)
            .unwrap_or_default()
            .trim()
            .trim_end_matches(';')
            .trim_end();
        match clauses {
            "" => Err("the statement changes nothing"),
            _ if tokens(clauses).any(|token| token == ";") => {
                Err("there is more than one statement")
            }
            _ if tokens(clauses).any(|token| {
                token.starts_with("/*") || token.starts_with('#') || token.starts_with("-- ")
            }) =>
            {
                Err("the statement has a comment")
            }
            _ => Ok(Self {
                database,
                table,
                clauses: without_method(clauses),
            }),
        }
    }

    /// The table as an identifier.
    pub fn name(&self) -> String {
        qualified(&self.database, &self.table)
    }

    /// Whether it only removes indexes or constraints, which takes no time but is not called instant.
    pub fn only_drops_indexes(&self) -> bool {
        clauses(&self.clauses).iter().all(|clause| {
            ["DROP INDEX", "DROP KEY", "DROP FOREIGN KEY"]
                .iter()
                .any(|start| after(clause, start).is_some())
        })
    }
}

/// The database and the table of a name as SQL writes it.
pub fn split_name(
    name: &str,
    default_database: Option<&str>,
) -> std::result::Result<(String, String), &'static str> {
    let parts = tokens(name).flat_map(|token| {
        match token
            .strip_prefix('`')
            .and_then(|rest| rest.strip_suffix('`'))
        {
            Some(inner) => vec![inner],
            None => token.split('.').filter(|part| !part.is_empty()).collect(),
        }
    });
    match (&Vec::from_iter(parts)[..], default_database) {
        _ if name.contains("``") || name.contains('"') => {
            Err("the table's name has a quotation mark")
        }
        (&[database, table], _) | (&[table], Some(database)) => {
            Ok((database.to_owned(), table.to_owned()))
        }
        _ => Err("the table must be named with its database, as in shop.orders"),
    }
}

/// Splits at the commas outside parentheses.
fn clauses(text: &str) -> Vec<String> {
    let (mut all, mut depth) = (vec![String::new()], 0);
    for token in tokens(text) {
        depth += i32::from(token == "(") - i32::from(token == ")");
        match all.last_mut().filter(|_| token != "," || depth > 0) {
            Some(last) => *last += token,
            None => all.push(String::new()),
        }
    }
    all
}

/// Quorate chooses the algorithm and the lock.
fn without_method(text: &str) -> String {
    let mut all = clauses(text);
    all.retain(|clause| {
        after(clause, "ALGORITHM")
            .or(after(clause, "LOCK"))
            .is_none()
    });
    if all.is_empty() {
        "FORCE".to_owned()
    } else {
        all.join(",").trim().to_owned()
    }
}

/// How far a change is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The new table is filled and compared.
    Copying,
    /// It is complete, so the change is finished whatever happens.
    Swapping,
    /// It is removed. The record says why.
    Undoing,
    /// The table has its new definition.
    Done,
    /// The table is as it was.
    Undone,
}

const STAGES: [(Stage, &str); 5] = [
    (Stage::Copying, "copying"),
    (Stage::Swapping, "swapping"),
    (Stage::Undoing, "undoing"),
    (Stage::Done, "done"),
    (Stage::Undone, "undone"),
];

impl Stage {
    /// As it is stored.
    pub fn name(self) -> &'static str {
        STAGES
            .iter()
            .find(|(stage, _)| *stage == self)
            .map_or("", |(_, name)| name)
    }

    /// Whether nothing is left to do.
    pub fn is_over(self) -> bool {
        matches!(self, Self::Done | Self::Undone)
    }
}

/// The latest change. There is one at a time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// It rises with each change.
    pub id: u64,
    /// What is done.
    pub change: Change,
    /// How far it is.
    pub stage: Stage,
    /// How often the copy has begun.
    pub attempts: u32,
    /// Of the rows.
    pub percent: u32,
    /// Why it was undone.
    pub reason: String,
}

/// What the writer does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Clients' writes fail if the triggers outlast the new table.
    DropTriggers,
    /// Removes the new table.
    DropNew,
    /// Runs the tool, compares the tables, and records the result.
    Copy,
    /// Renames both tables at once.
    Swap,
    /// Foreign keys follow a renamed table, so they are pointed at the new one.
    MoveReferences,
    /// Removes the former table with its triggers.
    DropOld,
    /// Removes the tool's account, and records this stage.
    End(Stage),
}

/// The next step, from the record and from what the database has.
pub fn next(stage: Stage, found: &Found) -> Option<Step> {
    Some(match stage {
        Stage::Done | Stage::Undone => return None,
        Stage::Swapping if found.has_new => Step::Swap,
        Stage::Swapping if found.has_references_to_old => Step::MoveReferences,
        Stage::Swapping if found.has_old => Step::DropOld,
        Stage::Swapping => Step::End(Stage::Done),
        _ if found.has_triggers => Step::DropTriggers,
        _ if found.has_new => Step::DropNew,
        Stage::Copying => Step::Copy,
        Stage::Undoing => Step::End(Stage::Undone),
    })
}

impl Job {
    /// Reads the record.
    pub fn read(database: &mut Database) -> Result<Option<Self>> {
        let rows = match database.rows(&format!("SELECT id, db, name, clauses, stage, attempts, percent, reason FROM {TABLE} ORDER BY id DESC LIMIT 1"), LIMIT) {
            Err(error) if error.is_any(&[Cause::NoSuchTable]) => return Ok(None),
            rows => rows?,
        };
        let job = |[
            id,
            database,
            table,
            clauses,
            stage,
            attempts,
            percent,
            reason,
        ]: [String; 8]| {
            let (stage, _) = STAGES.into_iter().find(|(_, name)| *name == stage)?;
            Some(Self {
                id: id.parse().ok()?,
                change: Change {
                    database,
                    table,
                    clauses,
                },
                stage,
                attempts: attempts.parse().ok()?,
                percent: percent.parse().ok()?,
                reason,
            })
        };
        Ok(rows.into_iter().find_map(job))
    }

    /// Records a new change. Of two at once, one fails.
    pub fn submit(database: &mut Database, change: &Change) -> Result<u64> {
        let last = Self::read(database)?;
        if let Some(last) = last.as_ref().filter(|last| !last.stage.is_over()) {
            return Err(SqlError::declined(format!(
                "{} is still being changed",
                last.change.name()
            )));
        }
        if last.is_none() {
            let columns = "id INT PRIMARY KEY, db VARBINARY(256), name VARBINARY(256), clauses BLOB, stage VARBINARY(16), attempts INT, percent INT, reason BLOB";
            database.change_schema(
                &format!("CREATE TABLE IF NOT EXISTS {TABLE} ({columns}) ENGINE = InnoDB"),
                LIMIT,
            )?;
        }
        let (id, texts) = (
            last.map_or(1, |last| last.id + 1),
            [&change.database, &change.table, &change.clauses]
                .map(|text| binary(text))
                .join(", "),
        );
        database
            .query(
                &format!("INSERT INTO {TABLE} VALUES ({id}, {texts}, 'copying', 0, 0, '')"),
                LIMIT,
            )
            .map(|_| id)
    }

    /// Replaces the record, if its stage and attempt are still those of `self`. Returns whether they were.
    pub fn replace(&mut self, database: &mut Database, new: Self) -> Result<bool> {
        let statement = format!(
            "UPDATE {TABLE} SET stage = '{}', attempts = {}, percent = {}, reason = {} WHERE id = {} AND stage = '{}' AND attempts = {} AND NOT @@global.read_only",
            new.stage.name(),
            new.attempts,
            new.percent,
            binary(&new.reason),
            self.id,
            self.stage.name(),
            self.attempts
        );
        let is_replaced = database.execute(statement.as_bytes(), LIMIT)?.rows == 1;
        if is_replaced {
            *self = new;
        }
        Ok(is_replaced)
    }

    /// Gives the change up, unless the tables are already being swapped.
    pub fn undo(&mut self, database: &mut Database, reason: &str) -> Result<bool> {
        Ok(self.stage == Stage::Copying
            && self.replace(
                database,
                Self {
                    stage: Stage::Undoing,
                    reason: reason.to_owned(),
                    ..self.clone()
                },
            )?)
    }
}

fn binary(text: &str) -> String {
    literal(text).replacen("_utf8mb3 ", "", 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_is_read_as_people_write_it() {
        let parsed =
            |text| Change::parse(text, Some("shop")).map(|change| (change.name(), change.clauses));
        assert_eq!(
            parsed("alter table orders ADD INDEX (a, b), ALGORITHM=INPLACE, lock = none;\n"),
            Ok(("`shop`.`orders`".to_owned(), "ADD INDEX (a, b)".to_owned()))
        );
        assert_eq!(
            parsed("ALTER TABLE `a.b`.c COMMENT ';'"),
            Ok(("`a.b`.`c`".to_owned(), "COMMENT ';'".to_owned()))
        );
        for wrong in [
            "DROP TABLE t",
            "ALTER TABLE t",
            "ALTER TABLE t FORCE; DROP TABLE t",
            "ALTER TABLE t FORCE -- x",
            "ALTER TABLE a.b.c FORCE",
        ] {
            assert!(parsed(wrong).is_err(), "{wrong}");
        }
        assert!(Change::parse("ALTER TABLE t FORCE", None).is_err());
    }

    /// Whatever an interrupted step has left, the triggers never lack their table, and only a complete table is swapped in.
    #[test]
    fn every_interruption_ends_with_one_table() {
        for (stage, bits) in [Stage::Copying, Stage::Undoing, Stage::Swapping]
            .into_iter()
            .flat_map(|stage| (0..4).map(move |bits| (stage, bits)))
        {
            let (first, second) = (bits & 1 != 0, bits & 2 != 0);
            let mut found = match stage {
                Stage::Swapping if first => Found {
                    has_new: true,
                    has_triggers: true,
                    ..Found::default()
                },
                Stage::Swapping => Found {
                    has_old: second,
                    has_references_to_old: second,
                    ..Found::default()
                },
                _ => Found {
                    has_new: first,
                    has_triggers: first && second,
                    ..Found::default()
                },
            };
            let (mut now, mut is_complete, mut steps) = (stage, stage == Stage::Swapping, 0);
            while let Some(step) = next(now, &found) {
                match step {
                    Step::DropTriggers => found.has_triggers = false,
                    Step::DropNew => found.has_new = false,
                    Step::Copy => {
                        assert_eq!(found, Found::default());
                        (found.has_new, found.has_triggers, is_complete, now) =
                            (true, true, true, Stage::Swapping);
                    }
                    Step::Swap => {
                        assert!(is_complete && found.has_triggers);
                        found = Found {
                            has_old: true,
                            has_references_to_old: true,
                            ..Found::default()
                        };
                    }
                    Step::MoveReferences => found.has_references_to_old = false,
                    Step::DropOld => found.has_old = false,
                    Step::End(last) => now = last,
                }
                steps += 1;
                assert!(
                    steps < 10
                        && (found.has_new || !found.has_triggers)
                        && (found.has_old || !found.has_references_to_old)
                );
            }
            assert_eq!(
                (found, now == Stage::Done),
                (Found::default(), stage != Stage::Undoing)
            );
        }
    }
}
