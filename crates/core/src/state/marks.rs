//! What the names and attributes of orders mean when their results are applied.

use crate::base::ids::Session;

const LOCAL: &str = "local.";

/// Attribute of an order, and of its result, that was given while a live migration could bring the resource yet; its value is the source.
/// The result may reach the log when the migration is over, and says nothing of its end.
pub(crate) const MAY_ARRIVE: &str = "may-arrive-from";

/// Names what a node orders itself without a quorum. A restarted daemon counts its local transitions anew.
#[must_use]
pub fn local_name(name: &str, session: Session) -> String {
    format!("{LOCAL}{name}.{session}")
}

/// Whether a node ordered that itself.
#[must_use]
pub fn is_local(name: &str) -> bool {
    name.starts_with(LOCAL)
}

/// The number of the transition that an action's name says.
#[must_use]
pub fn transition_of(name: &str) -> Option<u64> {
    name.split('.').nth(1)?.parse().ok()
}

/// Stands for a digest where nobody knows the parameters.
pub(crate) const OF_NOBODY: &str = "unknown";
