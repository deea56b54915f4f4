//! A checksum of a table's first rows, which is cheap enough to read again and again.

use std::time::Duration;

use crate::inventory::checksum;
use crate::statement::quoted;
use crate::{Database, Result};

const ROWS: usize = 20;
const LIMIT: Duration = Duration::from_secs(3600);
/// One value of these types can have hundreds of megabytes.
const LARGE_TYPES: [&str; 4] = ["mediumblob", "mediumtext", "longblob", "longtext"];

/// The table needs a primary key: without one, equal servers can store its rows in different orders.
pub fn of(database: &mut Database, table: &str) -> Result<u64> {
    let stored = format!("SHOW COLUMNS FROM {table} WHERE Extra NOT LIKE '%VIRTUAL%'");
    let columns = database.rows(&stored, LIMIT)?;
    let small = columns.iter().filter_map(|[name, kind, _, _, _, _]| {
        let is_large = LARGE_TYPES.iter().any(|large| kind.starts_with(large));
        (!is_large).then(|| format!(", {}", quoted(name)))
    });
    // Without an index, the rows come in the order of the primary key.
    let query = format!(
        "SELECT 1{} FROM {table} USE INDEX () LIMIT {ROWS}",
        String::from_iter(small)
    );
    Ok(checksum(&format!("{:?}", database.query(&query, LIMIT)?)))
}
