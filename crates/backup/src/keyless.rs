//! A temporary index for a table without a key.
//!
//! A replica searches such a table for each changed row, at best by an index that may have few values, so one large `DELETE` would take hours to replay.

use quorate_mariadb::statement::{literal, qualified, quoted};

use crate::Result;
use crate::server::Server;

const INDEX: &str = "quorate_replay";
/// Together they keep a key below InnoDB's 3,072 bytes.
const COLUMNS_MAX: usize = 12;
const PREFIX_CHARACTERS: usize = 48;

/// An InnoDB table without a unique key. It has no foreign key either, whose own index the server would replace with ours.
pub struct Keyless {
    name: String,
    /// The parts of an index for it.
    columns: Vec<String>,
}

/// Those that are open on a server.
pub fn in_use(server: &mut Server) -> Result<Vec<Keyless>> {
    let mut all = Vec::new();
    for row in server.query("SHOW OPEN TABLES WHERE In_use > 0")? {
        let (database, table) = (&row[0], &row[1]);
        let own = format!(
            "WHERE table_schema = {} AND table_name = {}",
            literal(database),
            literal(table)
        );
        let columns = server.query(&format!(
            "SELECT column_name, IF(data_type RLIKE 'char|text|blob|binary', CONCAT('(', LEAST(character_maximum_length, {PREFIX_CHARACTERS}), ')'), '') \
             FROM information_schema.columns {own} AND is_generated = 'NEVER' AND IFNULL(character_maximum_length, 1) > 0 \
             AND data_type NOT RLIKE 'geometry|point|linestring|polygon|vector' AND column_type NOT LIKE '%COMPRESSED%' \
             AND EXISTS (SELECT 1 FROM information_schema.tables {own} AND engine = 'InnoDB') \
             AND NOT EXISTS (SELECT 1 FROM information_schema.table_constraints {own} AND constraint_type <> 'CHECK') ORDER BY ordinal_position LIMIT {COLUMNS_MAX}"
        ))?;
        let columns = Vec::from_iter(columns.iter().map(|row| quoted(&row[0]) + &row[1]));
        let name = qualified(database, table);
        all.extend((!columns.is_empty()).then_some(Keyless { name, columns }));
    }
    Ok(all)
}

impl Keyless {
    /// Returns whether the server has accepted it.
    pub fn add_index(&self, server: &mut Server) -> bool {
        let (name, columns) = (&self.name, self.columns.join(", "));
        let add = format!("ALTER TABLE {name} ADD INDEX {INDEX} ({columns}), ALGORITHM = NOCOPY");
        server.query(&add).is_ok()
    }

    pub fn drop_index(&self, server: &mut Server) -> Result {
        let name = &self.name;
        let statement = format!("ALTER TABLE {name} DROP INDEX {INDEX}, ALGORITHM = NOCOPY");
        server.query(&statement).map(drop)
    }
}
