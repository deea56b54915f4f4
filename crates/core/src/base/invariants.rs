//! Conditions that must hold between two steps.

/// An invariant that does not hold, by its description.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("internal invariant does not hold: {0}")]
pub struct Broken(pub &'static str);

/// The result of a `check_invariants`.
pub type Checked = Result<(), Broken>;

/// Fails with the description unless the condition holds.
pub(crate) fn require(holds: bool, description: &'static str) -> Checked {
    holds.then_some(()).ok_or(Broken(description))
}
