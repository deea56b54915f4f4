//! Two texts that were made from a third, brought together statement by statement.

use std::ops::Range;

use similar::{Algorithm, DiffTag, capture_diff_slices};

/// Begins the lines around two versions of a place. No statement begins so: a text that still has one is in error.
const MARK: &str = "=======";

/// Both texts in one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merged {
    /// The text. Where both changed the same place it has both versions, between marks.
    pub text: String,
    /// Such places.
    pub conflicts: usize,
}

/// What one text did to a part of the common base.
struct Change {
    base: Range<usize>,
    own: Range<usize>,
}

/// One of the two.
struct Side<'a> {
    statements: Vec<&'a str>,
    changes: Vec<Change>,
}

impl<'a> Side<'a> {
    fn new(base: &[&str], text: &'a str) -> Self {
        let statements = statements(text);
        let mut changes: Vec<Change> = Vec::new();
        for operation in capture_diff_slices(Algorithm::Myers, base, &statements) {
            let (tag, base, own) = operation.as_tag_tuple();
            match changes.last_mut() {
                _ if tag == DiffTag::Equal => {}
                Some(last) if last.base.end == base.start && last.own.end == own.start => {
                    last.base.end = base.end;
                    last.own.end = own.end;
                }
                _ => changes.push(Change { base, own }),
            }
        }
        Self {
            statements,
            changes,
        }
    }

    /// What this side has in the place of a part of the base that none of its changes crosses the ends of.
    fn version(&self, base: &[&'a str], changes: &[Change], place: &Range<usize>) -> Vec<&'a str> {
        let mut version = Vec::new();
        let mut at = place.start;
        for change in changes {
            version.extend(&base[at..change.base.start]);
            version.extend(&self.statements[change.own.clone()]);
            at = change.base.end;
        }
        version.extend(&base[at..place.end]);
        version
    }
}

/// Brings `mine` onto `present`; both came out of `base`. `who` made the present one.
pub fn merge(base: &str, mine: &str, present: &str, who: &str) -> Merged {
    let is_ended = [mine, present].iter().any(|text| text.ends_with('\n'));
    let base = statements(base);
    let (mine, present) = (Side::new(&base, mine), Side::new(&base, present));
    let mut merged: Vec<&str> = Vec::new();
    let mut conflicts = 0;
    let their_mark = format!("{MARK} current, by {who}");
    let own_mark = format!("{MARK} yours");
    let (mut own, mut theirs, mut at) = (&mine.changes[..], &present.changes[..], 0);
    while let Some(start) = first(own).into_iter().chain(first(theirs)).min() {
        merged.extend(&base[at..start]);
        // Everything that touches this place, and what touches that.
        let mut end = start;
        let (mut of_own, mut of_theirs) = (0, 0);
        loop {
            let before = (of_own, of_theirs);
            of_own = touching(own, of_own, start, &mut end);
            of_theirs = touching(theirs, of_theirs, start, &mut end);
            if (of_own, of_theirs) == before {
                break;
            }
        }
        let place = start..end;
        let (here, there) = (&own[..of_own], &theirs[..of_theirs]);
        (own, theirs, at) = (&own[of_own..], &theirs[of_theirs..], end);
        let ours = mine.version(&base, here, &place);
        let others = present.version(&base, there, &place);
        if here.is_empty() || ours == others {
            merged.extend(others);
        } else if there.is_empty() {
            merged.extend(ours);
        } else if let Some(added) = only_adds(here, start) {
            merged.extend(others);
            merged.extend(&mine.statements[added]);
        } else if let Some(added) = only_adds(there, start) {
            merged.extend(&present.statements[added]);
            merged.extend(ours);
        } else {
            conflicts += 1;
            merged.push(&their_mark);
            merged.extend(others);
            merged.push(&own_mark);
            merged.extend(ours);
            merged.push(MARK);
        }
    }
    merged.extend(&base[at..]);
    let mut text = merged.join("\n");
    if !text.is_empty() && is_ended {
        text.push('\n');
    }
    Merged { text, conflicts }
}

/// The first line that still has a mark, counted from one.
pub fn first_mark(text: &str) -> Option<usize> {
    let at = text.lines().position(|line| line.starts_with(MARK))?;
    Some(at + 1)
}

fn first(changes: &[Change]) -> Option<usize> {
    changes.first().map(|change| change.base.start)
}

/// How many of the changes touch the place that begins at `start`; it grows with them.
fn touching(changes: &[Change], mut count: usize, start: usize, end: &mut usize) -> usize {
    while let Some(change) = changes.get(count)
        && (change.base.start == start || change.base.start < *end)
    {
        *end = change.base.end.max(*end);
        count += 1;
    }
    count
}

/// What was put before the place where these changes are, if they do nothing else.
fn only_adds(changes: &[Change], start: usize) -> Option<Range<usize>> {
    match changes {
        [only] if only.base == (start..start) => Some(only.own.clone()),
        _ => None,
    }
}

/// The text's lines; those that go on in the next one are one with it.
fn statements(text: &str) -> Vec<&str> {
    let mut statements = Vec::new();
    let mut begin = 0;
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        at += line.len();
        let content = line.trim_end_matches(['\n', '\r']);
        if content.ends_with('\\') && at < text.len() {
            continue;
        }
        // Of one end of line only: a blank line may be what ends a statement.
        let statement = &text[begin..at];
        let statement = statement.strip_suffix('\n').unwrap_or(statement);
        statements.push(statement.strip_suffix('\r').unwrap_or(statement));
        begin = at;
    }
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: &str = "# all\nprimitive a X \\\n  params p=1\nprimitive b X\nproperty q=1\n";

    #[test]
    fn a_blank_line_after_a_backslash_still_ends_the_statement() {
        let text = "primitive a X \\\n  params p=1 \\\n\nproperty q=1\n";
        let merged = merge(text, text, &text.replace("q=1", "q=2"), "ann@n1");
        assert_eq!(merged.text, text.replace("q=1", "q=2"));
    }

    fn merged(mine: &str, present: &str) -> Merged {
        merge(BASE, mine, present, "ann@n1")
    }

    fn clean(mine: &str, present: &str) -> String {
        let merged = merged(mine, present);
        assert_eq!(merged.conflicts, 0, "{}", merged.text);
        assert_eq!(first_mark(&merged.text), None);
        merged.text
    }

    #[test]
    fn what_each_changed_elsewhere_is_in_it() {
        let mine = BASE.replace("p=1", "p=2");
        let present = BASE.replace("q=1", "q=2");
        let both = present.replace("p=1", "p=2");
        assert_eq!(clean(&mine, &present), both);
        assert_eq!(clean(&present, &mine), both);
        // Removed by one, changed next to it by the other.
        let present = BASE.replace("primitive b X\n", "");
        assert_eq!(clean(&mine, &present), present.replace("p=1", "p=2"));
        assert_eq!(clean(&mine, BASE), mine);
        assert_eq!(clean(BASE, &mine), mine);
        assert_eq!(clean(&mine, &mine), mine);
    }

    #[test]
    fn what_both_added_at_one_place_is_there_twice() {
        let mine = format!("{BASE}primitive c X\n");
        let present = format!("{BASE}primitive d X\n");
        let both = format!("{BASE}primitive d X\nprimitive c X\n");
        assert_eq!(clean(&mine, &present), both);
        // Also next to what the other one changed.
        let present = BASE.replace("q=1", "q=2");
        let both = format!("{present}primitive c X\n");
        assert_eq!(clean(&mine, &present), both);
        assert_eq!(clean(&present, &mine), both);
        let before = format!("# one more\n{BASE}");
        let present = BASE.replace("# all", "# everything");
        let both = before.replace("# all", "# everything");
        assert_eq!(clean(&present, &before), both);
    }

    #[test]
    fn what_both_changed_differently_is_left_to_the_operator() {
        let mine = BASE.replace("p=1", "p=2");
        for present in [
            BASE.replace("p=1", "p=3"),
            BASE.replace("primitive a X \\\n  params p=1\n", ""),
        ] {
            let merged = merged(&mine, &present);
            assert_eq!(merged.conflicts, 1, "{}", merged.text);
            assert_eq!(first_mark(&merged.text), Some(2), "{}", merged.text);
            assert!(
                merged.text.contains(
                    "======= yours\nprimitive a X \\\n  params p=2\n=======\nprimitive b"
                )
            );
            // Whatever the language makes of such lines, it is no configuration.
            let found = quorate_model::crm::parse(&merged.text).1;
            assert!(quorate_model::diag::has_errors(&found), "{found:?}");
        }
    }
}
