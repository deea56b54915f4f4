//! Keeps the constraints of DRBD's fence-peer handler when a file replaces the configuration.
//!
//! Such a constraint records that a replica is stale. A file that was written earlier cannot know that.

use quorate_model::cib::{Configuration, Constraint, Location, Primitive};
use quorate_model::crm::{self, Body, Document, OnExisting};
use quorate_model::drbd;

use super::Change;
use crate::error::{Error, ErrorCode, Exit, Result};

/// Gives the change each such constraint of the text `current`, with a note where that alters it.
pub fn keep(current: &str, change: &mut Change) -> Result<()> {
    let before = crm::parse(current).0;
    for barrier in drbd::barriers(before.configuration()) {
        let (id, after) = (&barrier.id, crm::parse(&change.text).0);
        let remove = format!("`quorate configure delete {id}`");
        let refuse = |why: String| {
            let what = format!(
                "nothing was loaded: DRBD's handler has barred a stale replica with `{id}`, {why}"
            );
            let help = format!(
                "wait until the resync has ended; if no replica is stale, run {remove} first"
            );
            Error::new(ErrorCode::InvalidConfiguration, what, help).exit(Exit::Configuration)
        };
        if let Some(resource) = &barrier.resource {
            let mut remaining = drbd::primitives_in(after.configuration(), resource);
            if remaining.next().is_none() {
                if survives(before.configuration(), resource, after.configuration()) {
                    return Err(refuse(format!("and this change renames `{resource}`")));
                }
                continue;
            }
        }
        let mut constraints = after.configuration().constraints.iter();
        if constraints.any(|it| matches!(it, Constraint::Location(same) if same == barrier)) {
            continue;
        }
        change.text = after
            .define(&statement(&before, barrier), OnExisting::Replace)
            .map_err(|why| refuse(format!("which cannot be kept: {why}")))?
            .text;
        change.notes.push(format!(
            "Keeping `{id}`: DRBD's handler placed it to bar a stale replica, and removes it after the resync. To remove it now, run {remove}."
        ));
    }
    Ok(())
}

/// Takes the named constraints out of a text, so that [`keep`] does not restore them from it.
pub(crate) fn release(text: &mut String, names: &[&str]) {
    let document = crm::parse(text).0;
    let ids = drbd::barriers(document.configuration()).map(|barrier| barrier.id.as_str());
    let named = Vec::from_iter(ids.filter(|id| names.contains(id)));
    if let Ok(edited) = document.remove(&named) {
        *text = edited.text;
    }
}

/// Whether a part of `resource`, or its DRBD resource, is still configured afterwards.
fn survives(before: &Configuration, resource: &str, after: &Configuration) -> bool {
    drbd::primitives_in(before, resource).any(|old| {
        let disk = drbd::replicated_by(old);
        let is_same = |new: &Primitive| {
            new.id == old.id || disk.is_some() && drbd::replicated_by(new) == disk
        };
        after.primitives().any(is_same)
    })
}

/// The constraint as it is written. The handler finds its rule by an ID that printing could drop.
fn statement(document: &Document, barrier: &Location) -> String {
    let mut statements = document.statements().iter();
    match statements.find(|it| it.id == barrier.id && matches!(it.body, Body::Constraint(_))) {
        Some(found) => document.print()[found.span.start..found.span.end].to_owned(),
        None => crm::print(&Configuration {
            constraints: vec![Constraint::Location(barrier.clone())],
            ..Configuration::default()
        }),
    }
}
