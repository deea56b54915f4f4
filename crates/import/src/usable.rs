//! Checks the imported views, triggers, routines and events with the accounts that stay.

use std::collections::BTreeMap;

use quorate_mariadb::definers::{self, Kind, Object};
use quorate_mariadb::statement::{literal, qualified};
use quorate_mariadb::{Database, SqlError};

use crate::{Result, SHORT, check_interrupt, column};

/// The privilege without which the server refuses to run an object, if its definer lacks it.
fn lacking(administrator: &mut Database, object: &Object) -> Result<Option<&'static str>> {
    let (table, name) = (literal(&object.table), literal(&object.name));
    let (privilege, on_object) = match object.kind {
        Kind::Trigger => (
            "TRIGGER",
            format!(
                "tables_priv WHERE Table_name = {table} AND FIND_IN_SET('Trigger', Table_priv)"
            ),
        ),
        Kind::Routine => (
            "EXECUTE",
            format!("procs_priv WHERE Routine_name = {name} AND FIND_IN_SET('Execute', Proc_priv)"),
        ),
        Kind::Event => ("EVENT", "db WHERE FALSE".to_owned()),
        Kind::View => return Ok(None),
    };
    // A role can have it through other roles.
    if object.definer.host.is_empty() {
        return Ok(None);
    }
    let (database, holder) = (literal(&object.database), object.definer.condition());
    let grants = format!(
        "SELECT 1 FROM mysql.db WHERE {privilege}_priv = 'Y' AND {database} LIKE Db AND {holder} \
        UNION SELECT 1 FROM mysql.{on_object} AND Db = {database} AND {holder}"
    );
    Ok(column(administrator, &grants)?
        .is_empty()
        .then_some(privilege))
}

/// The objects that would fail for a client, each with the cause.
///
/// A view can run a routine with its reader's privileges. So `reader` has privileges only on these databases.
pub fn failures(
    administrator: &mut Database,
    reader: &mut Database,
    databases: &[String],
) -> Result<BTreeMap<String, String>> {
    let mut all = BTreeMap::new();
    for object in definers::objects(administrator)? {
        check_interrupt()?;
        if !databases.contains(&object.database) {
            continue;
        }
        let definer = &object.definer;
        let cause = if object.runs_as_definer && !definer.exists(administrator)? {
            Some(format!("its definer {definer} does not exist"))
        } else if object.kind == Kind::View {
            view_failure(reader, &object)?
        } else if object.runs_as_definer {
            lacking(administrator, &object)?
                .map(|privilege| format!("its definer {definer} lacks the privilege {privilege}"))
        } else {
            None
        };
        all.extend(cause.map(|cause| (object.to_string(), cause)));
    }
    Ok(all)
}

/// Why a view cannot be read.
pub fn view_failure(reader: &mut Database, view: &Object) -> Result<Option<String>> {
    let query = format!(
        "SELECT * FROM {} LIMIT 0",
        qualified(&view.database, &view.name)
    );
    match reader.query(&query, SHORT) {
        Err(SqlError::Refused(refusal)) => Ok(Some(refusal.message)),
        answer => Ok(answer.map(|_| None)?),
    }
}
