//! A pair of sites: the primary takes writes, and the standby applies its transactions.
//!
//! Each site has a [`record`] of its role in its own database. The writers exchange their records over the link, and each changes only its
//! own, as `decide` says. That has no I/O. An operator's command only stores a request, so any server can finish what another has begun.

#![forbid(unsafe_code)]

mod accounts;
mod apply;
mod compare;
mod decide;
mod driver;
mod extras;
mod follower;
mod keys;
mod link;
mod meaning;
pub mod record;
pub mod rehearsal;
mod seed;
mod serve;
mod site;
mod spool;
pub mod store;

use std::time::Duration;

use quorate_backup::{Error, Result};
use quorate_mariadb::Database;

pub use site::Site;

/// For statements whose time does not depend on the amount of data, and for the others.
const SHORT: Duration = Duration::from_secs(60);
const LONG: Duration = Duration::from_secs(86_400);

/// The cluster of this host.
pub trait Host: Send + Sync {
    /// What the writer's agent has claimed the record with, while this host's server is the writer.
    fn writer_token(&self) -> Option<String>;
    /// Makes the writer take writes, or refuse them. Its clients get `patience` to leave.
    fn set_open(&self, database: &mut Database, is_open: bool, patience: Duration) -> Result;
    /// Asks for the address that both sites share, or gives it up. Returns whether that has happened. Without such an address, it has.
    fn hold_address(&self, is_held: bool) -> bool;
    /// Writes to the history.
    fn announce(&self, text: &str);
}

/// Runs `work` while no scheduled event starts. It may create events that are enabled, and they are disabled afterwards.
fn without_events<T>(socket: &str, work: impl FnOnce(&mut Database) -> Result<T>) -> Result<T> {
    let mut database = Database::own(socket)?;
    let has_scheduler = database.query("SELECT @@event_scheduler", SHORT)?.concat() == ["ON"];
    if has_scheduler {
        database.query("SET GLOBAL event_scheduler = OFF", SHORT)?;
    }
    let result = work(&mut database);
    let disabled = quorate_mariadb::events::follow(&mut database, false, SHORT);
    if has_scheduler {
        database.query("SET GLOBAL event_scheduler = ON", SHORT)?;
    }
    disabled.map_err(Error::from).and(result)
}

/// The databases that are not the server's own.
fn databases(database: &mut Database) -> Result<Vec<String>> {
    let query = format!(
        "SELECT schema_name FROM information_schema.schemata WHERE schema_name {}",
        quorate_mariadb::inventory::OF_USERS
    );
    Ok(database.query(&query, SHORT)?.concat())
}

/// The server's series, such as `[10, 11]`.
fn series(database: &mut Database) -> Result<[u32; 2]> {
    let version = database.query("SELECT @@version", SHORT)?.concat().concat();
    let mut numbers = version.split('.').map(|number| number.parse().unwrap_or(0));
    Ok([(); 2].map(|()| numbers.next().unwrap_or(0)))
}
