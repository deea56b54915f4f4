//! A promotion in a scratch server, which is restored from the standby's own backups. Neither site is changed.

use quorate_backup::Progress;
use quorate_backup::config::Config;
use quorate_mariadb::inventory::Inventory;
use quorate_mariadb::{definers, events};

use crate::record::{Role, Term};
use crate::store::Stored;
use crate::{Error, Result, SHORT, seed};

/// What a promoted standby would be like.
#[derive(Debug, serde::Serialize)]
pub struct Rehearsal {
    /// The copy has all that the primary committed before this time.
    pub applied_ms: i64,
    /// How many tables it has.
    pub tables: usize,
    /// How many scheduled events would begin to run.
    pub events: usize,
    /// What would not work.
    pub problems: Vec<String>,
}

/// `name` is the site's.
pub fn run(config: &Config, name: &str, progress: Progress<'_>) -> Result<Rehearsal> {
    let (point, mut snapshot, _lock) = seed::restore_latest(config, progress)?;
    let database = snapshot.database();
    let mut stored = Stored::read(database)?
        .filter(|stored| stored.record.role == Role::Standby)
        .ok_or_else(|| {
            Error::failed("the latest point of this site's backups is not that of a standby")
                .help("try again when `quorate status` shows that the site follows")
        })?;
    progress("promoting the copy");
    let term = Term {
        number: stored.record.term.number + 2,
        primary: name.to_owned(),
    };
    stored.save(database, stored.record.promoted(term, point.last))?;
    let is_open = quorate_mariadb::pair::claim(database, "rehearsal", SHORT)?;

    progress("opening the tables");
    let inventory = Inventory::read(database)?;
    let mut problems =
        Vec::from_iter((!is_open).then(|| "the site would stay closed to writes".to_owned()));
    problems.extend(
        inventory
            .unreadable
            .iter()
            .map(|table| format!("the table {table} cannot be opened")),
    );
    problems.extend(
        definers::descriptions(&definers::missing(database)?)
            .map(|definer| format!("the definer {definer} does not exist")),
    );
    let enabled = events::list(database, SHORT)?
        .into_iter()
        .filter(|event| event.state == events::ENABLED);
    Ok(Rehearsal {
        applied_ms: stored.record.applied_ms,
        tables: inventory.tables.len(),
        events: enabled.count(),
        problems,
    })
}
