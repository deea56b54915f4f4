//! What has not happened although the faults are over.

use std::fmt;

use crate::truth::Host;

/// A finding of the `liveness` checker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Lag {
    /// The log accepts no change.
    NoChanges,
    /// A host does not learn of changes.
    Behind(Host),
    /// The first host has no vote, according to the second.
    Voteless(Host, Host),
    /// A fenced host stays off.
    LeftOff(Host),
    /// A resource, the number of its copies, and the number that it should have.
    Copies(String, usize, usize),
}

impl fmt::Display for Lag {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoChanges => write!(out, "the log accepts no change"),
            Self::Behind(host) => write!(out, "{host} does not learn of changes"),
            Self::Voteless(host, other) => write!(out, "{host} has no vote, according to {other}"),
            Self::LeftOff(host) => write!(out, "{host} was fenced, and is not powered on again"),
            Self::Copies(name, running, wanted) => {
                write!(out, "{name} runs on {running} machines, not on {wanted}")
            }
        }
    }
}
