//! Creates the definers that a site lacks.
//!
//! The objects stay as they are. The statements are ordinary replicated ones, so the backups continue.

use std::collections::{BTreeMap, BTreeSet};

use quorate_mariadb::account::hash;
use quorate_mariadb::definers::{self, Definer, Kind, Object};

use crate::accounts::everything_on;
use crate::target::Target;
use crate::{Result, run_all, usable};

/// Each definer with the objects that fail without it.
pub type Missing = BTreeMap<Definer, Vec<Object>>;

/// Finds them.
pub fn missing(target: &mut Target) -> Result<Missing> {
    Ok(definers::missing(&mut target.database)?)
}

/// The databases on which a definer gets all privileges.
#[must_use]
pub fn databases_of(objects: &[Object]) -> BTreeSet<&str> {
    objects.iter().map(|object| &*object.database).collect()
}

fn creation(definer: &Definer, objects: &[Object]) -> String {
    let mut statements = Vec::from_iter(
        databases_of(objects)
            .into_iter()
            .map(|database| format!("GRANT {} TO {definer}", everything_on(database))),
    );
    if definer.host.is_empty() {
        statements.insert(0, format!("CREATE ROLE IF NOT EXISTS {definer}"));
    } else {
        let unknown = hash(&quorate_backup::random_word());
        statements.insert(
            0,
            format!("CREATE USER IF NOT EXISTS {definer} IDENTIFIED BY PASSWORD '{unknown}' ACCOUNT LOCK"),
        );
    }
    // The server finishes one request, also if this process ends. So no definer is left without its privileges.
    statements.join("; ")
}

/// Creates each, locked. Returns the views that still fail, each with the cause.
pub fn create(target: &mut Target, missing: &Missing) -> Result<Vec<String>> {
    let (_lock, mut failures) = (target.lock()?, Vec::new());
    for (definer, objects) in missing {
        run_all(&mut target.database, &[creation(definer, objects)])?;
    }
    // These views run as their definers, so nothing in them has this session's privileges.
    let objects = missing.values().flatten();
    for view in objects.filter(|object| object.kind == Kind::View) {
        let cause = usable::view_failure(&mut target.database, view)?;
        failures.extend(cause.map(|cause| format!("{view} still fails: {cause}")));
    }
    Ok(failures)
}
