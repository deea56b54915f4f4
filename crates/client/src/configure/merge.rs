//! An edited configuration on top of the current one. Conflicts are marked in the text, for the operator to resolve.

use std::borrow::Cow;

use quorate_model::crm;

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

/// Brings `mine` onto `present`; both came out of `base`. `who` made the present one.
pub fn merge(base: &str, mine: &str, present: &str, who: &str) -> Merged {
    let mut conflicts = 0;
    let text = crm::merge([base, mine, present], |versions| {
        if !versions.is_conflict() {
            return versions.preferring_ours().map(Cow::Borrowed);
        }
        conflicts += 1;
        let (theirs, ours) = (format!("{MARK} current, by {who}"), format!("{MARK} yours"));
        let lines = [
            Some(&*theirs),
            versions.theirs,
            Some(&*ours),
            versions.ours,
            Some(MARK),
        ];
        Some(
            Vec::from_iter(lines.into_iter().flatten())
                .join("\n")
                .into(),
        )
    });
    Merged { text, conflicts }
}

/// The first line that still has a mark, counted from one.
pub fn first_mark(text: &str) -> Option<usize> {
    let at = text.lines().position(|line| line.starts_with(MARK))?;
    Some(at + 1)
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
