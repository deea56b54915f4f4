//! Errors that the first release did not report. A cluster that already runs with one must stay usable, so there it is a warning.

use quorate_model::diag::{Code, Diagnostic, Severity};

/// Whether this is an error that the first release accepted.
pub fn may_be_inherited(finding: &Diagnostic) -> bool {
    finding.severity == Severity::Error
        && matches!(
            finding.code,
            Code::LostContinuation
                | Code::MissingSecret
                | Code::NeedsCorosync
                | Code::PairWithoutPowerFencing
                | Code::SbdUnsupported
                | Code::TypographicQuote
        )
}

/// Turns such an error into a warning if `running`, the findings of the configuration in force, has it for the same object.
pub fn excuse(found: &mut [Diagnostic], running: &[Diagnostic]) {
    for finding in found.iter_mut().filter(|d| may_be_inherited(d)) {
        // Without a subject, only the message identifies the object.
        let is_same = |old: &Diagnostic| {
            old.code == finding.code
                && old.subject == finding.subject
                && (old.subject.is_some() || old.message == finding.message)
        };
        if running.iter().any(is_same) {
            finding.severity = Severity::Warning;
            let note = "this is a warning only because the cluster already runs with it";
            finding.help.push(note.to_owned());
        }
    }
}
