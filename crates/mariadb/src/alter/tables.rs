//! The statements behind each step of a change.

use super::{Change, Job, LIMIT, Stage, Step};
use crate::statement::{literal, qualified, quoted};
use crate::{Database, Result, SqlError};

/// The tool logs in as this. It cannot write to a read-only server, so a former writer's tool does no harm.
pub const ACCOUNT: &str = "quorate_alter";
/// A foreign key has this suffix while it moves.
const MOVING: &str = "_quorate";

/// What a change has left in the database.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it")]
pub struct Found {
    pub has_new: bool,
    pub has_old: bool,
    pub has_triggers: bool,
    pub has_references_to_old: bool,
}

impl Change {
    fn is(&self, schema: &str, table: &str, name: &str) -> String {
        format!(
            "{schema} = {} AND BINARY {table} = {}",
            literal(&self.database),
            literal(name)
        )
    }

    /// The table's triggers, by whether they are the tool's.
    pub fn triggers(&self, database: &mut Database, are_tools: bool) -> Result<Vec<String>> {
        let condition = self.is("event_object_schema", "event_object_table", &self.table);
        let names = database
            .query(
                &format!("SELECT trigger_name FROM information_schema.triggers WHERE {condition}"),
                LIMIT,
            )?
            .concat();
        Ok(names
            .into_iter()
            .filter(|name| name.starts_with("pt_osc_") == are_tools)
            .collect())
    }

    /// The foreign keys that refer to a table of this database: their schema, table, name and definition.
    pub fn references(&self, database: &mut Database, table: &str) -> Result<Vec<[String; 4]>> {
        let list = |column: &str| {
            format!(
                "GROUP_CONCAT('`', REPLACE({column}, '`', '``'), '`' ORDER BY ordinal_position)"
            )
        };
        let query = format!(
            "SELECT constraint_schema, table_name, constraint_name, CONCAT('FOREIGN KEY (', {}, ') REFERENCES ', {}, ' (', {}, ') ON DELETE ', delete_rule, ' ON UPDATE ', update_rule) \
             FROM information_schema.referential_constraints JOIN information_schema.key_column_usage USING (constraint_schema, constraint_name, table_name, referenced_table_name) \
             WHERE {} GROUP BY 1, 2, 3, delete_rule, update_rule",
            list("column_name"),
            literal(&self.name()),
            list("referenced_column_name"),
            self.is("unique_constraint_schema", "referenced_table_name", table)
        );
        database.rows(&query, LIMIT)
    }

    /// The columns of the primary key.
    pub fn key(&self, database: &mut Database) -> Result<Vec<String>> {
        let query = format!(
            "SELECT column_name FROM information_schema.statistics WHERE {} AND index_name = 'PRIMARY'",
            self.is("table_schema", "table_name", &self.table)
        );
        Ok(database.query(&query, LIMIT)?.concat())
    }

    /// The table's `CREATE TABLE`, without its next id.
    pub fn definition(&self, database: &mut Database) -> Result<String> {
        let text = database
            .query(&format!("SHOW CREATE TABLE {}", self.name()), LIMIT)?
            .concat()
            .swap_remove(1);
        Ok(Vec::from_iter(
            text.split(' ')
                .filter(|word| !word.starts_with("AUTO_INCREMENT=")),
        )
        .join(" "))
    }
}

impl Job {
    /// The name of the table that is filled.
    pub fn new_table(&self) -> String {
        format!("_quorate_new_{}", self.id)
    }

    fn old_table(&self) -> String {
        format!("_quorate_old_{}", self.id)
    }

    fn beside(&self, table: &str) -> String {
        qualified(&self.change.database, table)
    }

    /// Looks at the database.
    pub fn find(&self, database: &mut Database) -> Result<Found> {
        let mut exists = |table: String| {
            database
                .query(
                    &format!(
                        "SELECT 1 FROM information_schema.tables WHERE {}",
                        self.change.is("table_schema", "table_name", &table)
                    ),
                    LIMIT,
                )
                .map(|rows| !rows.is_empty())
        };
        let (has_new, has_old) = (exists(self.new_table())?, exists(self.old_table())?);
        let has_references_to_old = has_old
            && self
                .change
                .references(database, &self.old_table())?
                .iter()
                .any(|[_, table, ..]| *table != self.old_table());
        Ok(Found {
            has_new,
            has_old,
            has_triggers: !self.change.triggers(database, true)?.is_empty(),
            has_references_to_old,
        })
    }

    /// Gives the tool's account a new password.
    pub fn admit_tool(database: &mut Database, password: &str) -> Result {
        let hash = crate::account::hash(password);
        database.query(
            &format!("GRANT ALL ON *.* TO {ACCOUNT}@localhost IDENTIFIED BY PASSWORD '{hash}'"),
            LIMIT,
        )?;
        database
            .query(
                &format!("REVOKE READ_ONLY ADMIN ON *.* FROM {ACCOUNT}@localhost"),
                LIMIT,
            )
            .map(drop)
    }

    /// Says how the new table differs from the present one, if it does. The tool drops or cuts what does not fit.
    pub fn difference(&self, database: &mut Database) -> Result<Option<String>> {
        let (change, old, new) = (
            &self.change,
            self.change.name(),
            self.beside(&self.new_table()),
        );
        let columns = |table: &str| {
            format!(
                "(SELECT column_name, column_type, is_nullable, collation_name FROM information_schema.columns WHERE {} AND is_generated = 'NEVER')",
                change.is("table_schema", "table_name", table)
            )
        };
        let query = format!(
            "SELECT column_name, n.collation_name IS NOT NULL AND o.collation_name IS NOT NULL FROM {} o JOIN {} n USING (column_name) \
             WHERE NOT (o.column_type, o.is_nullable, o.collation_name) <=> (n.column_type, n.is_nullable, n.collation_name)",
            columns(&change.table),
            columns(&self.new_table())
        );
        let (changed, key): (Vec<[String; 2]>, _) =
            (database.rows(&query, LIMIT)?, change.key(database)?);
        let is_equal = |[name, is_text]: &[String; 2]| match (quoted(name), is_text == "1") {
            (name, true) => format!(
                "CONVERT(o.{name} USING utf8mb4) <=> CONVERT(n.{name} USING utf8mb4) COLLATE utf8mb4_bin"
            ),
            (name, false) => format!("o.{name} <=> n.{name}"),
        };
        // One statement reads both tables at one moment.
        if database
            .query(
                &format!("SELECT (SELECT COUNT(*) FROM {old}) = (SELECT COUNT(*) FROM {new})"),
                LIMIT,
            )?
            .concat()
            != ["1"]
        {
            return Ok(Some("some rows do not fit the new definition".to_owned()));
        }
        if changed.is_empty() {
            return Ok(None);
        }
        let (same_key, list) = (
            Vec::from_iter(
                key.iter()
                    .map(|name| format!("n.{0} = o.{0}", quoted(name))),
            )
            .join(" AND "),
            Vec::from_iter(changed.iter().map(is_equal)).join(" AND "),
        );
        let differing = database.query(
            &format!(
                "SELECT 1 FROM {old} o LEFT JOIN {new} n ON {same_key} WHERE NOT ({list}) LIMIT 1"
            ),
            LIMIT,
        )?;
        Ok((!differing.is_empty()).then(|| {
            format!(
                "a value of {} does not fit its new type",
                Vec::from_iter(changed.iter().map(|[name, _]| quoted(name))).join(" or ")
            )
        }))
    }

    /// Performs any step but [`Step::Copy`].
    pub fn perform(&mut self, database: &mut Database, step: Step) -> Result {
        let (old, new) = (
            self.beside(&self.old_table()),
            self.beside(&self.new_table()),
        );
        let statements = match step {
            Step::Copy => Vec::new(),
            Step::DropTriggers => self
                .change
                .triggers(database, true)?
                .iter()
                .map(|name| format!("DROP TRIGGER {}", self.beside(name)))
                .collect(),
            Step::DropNew => vec![format!("DROP TABLE {new}")],
            Step::Swap if self.change.triggers(database, true)?.len() < 3 => {
                let undoing = Self {
                    stage: Stage::Undoing,
                    reason: "its triggers were removed".to_owned(),
                    ..self.clone()
                };
                return self.replace(database, undoing).map(drop);
            }
            Step::Swap => vec![format!(
                "RENAME TABLE {0} TO {old}, {new} TO {0}",
                self.change.name()
            )],
            // A constraint cannot be dropped and added under one name at once, and a table must not be without it.
            Step::MoveReferences => {
                let others = self
                    .change
                    .references(database, &self.old_table())?
                    .into_iter()
                    .filter(|[_, table, ..]| *table != self.old_table());
                let moves = Vec::from_iter(others.map(|[schema, table, name, definition]| {
                    let moving = String::from_iter(name.chars().take(64 - MOVING.len())) + MOVING;
                    [(&name, &moving), (&moving, &name)].map(|(from, to)| format!("ALTER TABLE {} DROP FOREIGN KEY {}, ADD CONSTRAINT {} {definition}, ALGORITHM = INPLACE", qualified(&schema, &table), quoted(from), quoted(to)))
                }));
                [0, 1]
                    .into_iter()
                    .flat_map(|pass| moves.iter().map(move |both| both[pass].clone()))
                    .collect()
            }
            Step::DropOld => vec![format!("DROP TABLE {old}")],
            Step::End(_) => vec![format!("DROP USER IF EXISTS {ACCOUNT}@localhost")],
        };
        database.query("SET foreign_key_checks = 0", LIMIT)?;
        for statement in statements {
            if database
                .query("SELECT @@global.read_only + 0", LIMIT)?
                .concat()
                != ["0"]
            {
                return Err(SqlError::Closed(
                    "the server is no longer the writer".to_owned(),
                ));
            }
            database.query(&statement, LIMIT)?;
        }
        match step {
            Step::End(stage) => self
                .replace(
                    database,
                    Self {
                        stage,
                        ..self.clone()
                    },
                )
                .map(drop),
            _ => Ok(()),
        }
    }
}
