//! What an operator must know before an import.

use serde::Serialize;

/// What a finding means for the import.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// It cannot begin.
    Obstacle,
    /// The copy will differ from the source, if the operator agrees.
    Change,
    /// Advice.
    Note,
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    /// What it means.
    pub kind: Kind,
    /// What was found.
    pub what: String,
    /// What to do; may be empty.
    pub fix: String,
}

impl Kind {
    pub(crate) fn of(self, what: impl Into<String>, fix: impl Into<String>) -> Finding {
        Finding {
            kind: self,
            what: what.into().replace(char::is_control, " "),
            fix: fix.into().replace(char::is_control, " "),
        }
    }

    /// One finding for all the names, if there are any.
    pub(crate) fn listing(self, what: &str, names: &[String], fix: &str) -> Option<Finding> {
        (!names.is_empty()).then(|| self.of(format!("{what}: {}", names.join(", ")), fix))
    }
}
