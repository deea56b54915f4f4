//! Findings that repeat, shown once.

use std::collections::BTreeMap;

use super::{Diagnostic, Severity};

/// Places that are shown of a repeated finding.
const PLACES_MAX: usize = 3;

/// The findings with each repeated note or warning once, at the position of its first occurrence.
///
/// Errors are all kept, and so are warnings that repeat no more than `PLACES_MAX` times.
pub fn without_repeats(found: &[Diagnostic]) -> Vec<Diagnostic> {
    let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for (index, d) in found.iter().enumerate() {
        let help: Vec<String> = d.help.iter().map(|help| generic(d, help)).collect();
        let key = (d.code, d.severity, &d.cause, generic(d, &d.message), help);
        groups.entry(key).or_default().push(index);
    }
    let mut shown = BTreeMap::new();
    for indices in groups.into_values() {
        let group: Vec<Diagnostic> = indices.iter().map(|&index| found[index].clone()).collect();
        match group[0].severity {
            Severity::Note => drop(shown.insert(indices[0], merged(&group))),
            Severity::Warning if group.len() > PLACES_MAX => {
                shown.insert(indices[0], merged(&group));
            }
            _ => shown.extend(indices.into_iter().zip(group)),
        }
    }
    shown.into_values().collect()
}

/// A text of a finding without the names that differ between its occurrences.
fn generic(diagnostic: &Diagnostic, text: &str) -> String {
    let parts = text.split(['`', '\'']).enumerate();
    let is_name = |index: usize, part: &str| match &diagnostic.subject {
        _ if index.is_multiple_of(2) => false,
        Some(subject) if diagnostic.severity > Severity::Note => subject == part,
        _ => diagnostic.severity == Severity::Note,
    };
    let kept = parts.map(|(index, part)| if is_name(index, part) { "`" } else { part });
    kept.collect()
}

/// The first of one or more findings, with their count, the first few places and all fixes.
pub(crate) fn merged(group: &[Diagnostic]) -> Diagnostic {
    let mut first = group[0].clone();
    if group.len() == 1 {
        return first;
    }
    for other in group[1..].iter().take(PLACES_MAX - 1) {
        first = first.also(other.span, "also here");
    }
    first.message += &match group.len() {
        count if count > PLACES_MAX => format!(" ({count} times; showing the first {PLACES_MAX})"),
        count => format!(" ({count} times)"),
    };
    first.fixes = group.iter().flat_map(|d| d.fixes.clone()).collect();
    first
}
