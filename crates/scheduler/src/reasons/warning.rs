//! Problems in the configuration or the status that do not stop a decision.

use std::fmt;

/// A problem that a decision found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Warning {
    /// A location constraint is ignored because its `rsc-pattern` cannot be parsed.
    InvalidPattern {
        /// The id of the constraint.
        constraint: String,
        /// Its pattern.
        pattern: String,
    },
    /// A resource is active on several nodes.
    MultiplyActive {
        /// The instance.
        resource: String,
        /// Where it is active.
        nodes: Vec<String>,
    },
}

impl Warning {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::InvalidPattern { .. } => "invalid-pattern",
            Self::MultiplyActive { .. } => super::Code::MultiplyActive.as_str(),
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvalidPattern {
                constraint,
                pattern,
            } => write!(
                out,
                "Constraint {constraint} is ignored: `{pattern}` is not a valid pattern."
            ),
            Self::MultiplyActive { resource, nodes } => {
                let nodes = nodes.join(", ");
                write!(out, "{resource} is active on several nodes: {nodes}.")
            }
        }
    }
}
