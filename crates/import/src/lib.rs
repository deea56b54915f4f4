//! Copies databases from a server or a dump into a site, follows the server, and cuts over.
//!
//! [`survey`] lists the obstacles, and [`copy`] does the work. The state of an import is a record in the site's database, so that
//! any server can continue or undo it with [`background`].
#![forbid(unsafe_code)]

mod accounts;
pub mod background;
mod cloud;
mod compare;
pub mod copy;
pub mod cutover;
pub mod definers;
mod differences;
mod dump;
pub mod finding;
mod follow;
mod load;
mod pipe;
mod record;
mod script;
pub mod source;
pub mod survey;
pub mod target;
mod trial;
mod usable;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

pub use accounts::AccountOptions;
use quorate_backup::{Error, Progress, Result};
use quorate_mariadb::Database;

/// For statements whose time does not depend on the amount of data, and for the others.
const SHORT: Duration = Duration::from_secs(60);
const LONG: Duration = Duration::from_secs(86_400);

/// Each database's name at the source, with its name in the site.
pub type Names = BTreeMap<String, String>;

/// When this is set, the work fails at its next step, and is undone.
pub static INTERRUPTED: AtomicBool = AtomicBool::new(false);

fn check_interrupt() -> Result {
    if INTERRUPTED.load(Ordering::Relaxed) {
        Err(Error::failed("interrupted"))
    } else {
        Ok(())
    }
}

/// The values of a query with one column.
fn column(database: &mut Database, query: &str) -> Result<Vec<String>> {
    Ok(database.query(query, SHORT)?.concat())
}

fn value(database: &mut Database, query: &str) -> Result<String> {
    Ok(column(database, query)?.concat())
}

fn run_all(database: &mut Database, statements: &[String]) -> Result {
    Ok(statements
        .iter()
        .try_for_each(|it| database.query(it, LONG).map(drop))?)
}

/// The SQL condition that a column has one of these names.
fn is_among<'n>(column: &str, names: impl IntoIterator<Item = &'n String>) -> String {
    let list = String::from_iter(
        names
            .into_iter()
            .map(|it| format!(", {}", quorate_mariadb::statement::literal(it))),
    );
    format!("CAST({column} AS BINARY) IN (''{list})")
}
