//! The table in which a site with a second site keeps its role, as far as the writer's agent and the probes need it.

use std::time::Duration;

use crate::statement::literal;
use crate::{Cause, Database, Result};

/// Its row 1 has the site's record, and its row 2 an operator's request.
pub const TABLE: &str = "mysql.quorate_pair";
/// Returns 1 if the site takes writes, and no row if it has no second site.
pub const IS_OPEN: &str = "SELECT is_open FROM mysql.quorate_pair WHERE id = 1";

/// Makes this server the only one that may change the record, and returns whether the site takes writes.
///
/// A former writer changes the record only at the revision that it has read, so whatever it still does comes before this, or fails.
pub fn claim(database: &mut Database, token: &str, limit: Duration) -> Result<bool> {
    let update = format!(
        "UPDATE {TABLE} SET writer = {}, revision = revision + 1 WHERE id = 1",
        literal(token)
    );
    match database.query(IS_OPEN, limit) {
        Err(error) if error.is_any(&[Cause::NoSuchTable]) => return Ok(true),
        answer => drop(answer?),
    }
    database.write(&update, limit)?;
    Ok(database.query(IS_OPEN, limit)?.concat() != ["0"])
}
