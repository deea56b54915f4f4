//! A three-way merge of cluster configurations, statement by statement.
//!
//! `up` changes only the statements that it generates differently than last time, so the operator's own statements and edits stay.

use std::collections::BTreeMap;

use quorate_model::crm::{self, Document, Verb};
use quorate_model::drbd;

/// The configuration to apply.
#[derive(Debug, PartialEq, Eq)]
pub struct Merged {
    /// The whole text.
    pub text: String,
    /// IDs of the existing statements that are replaced or removed.
    pub replaced: Vec<String>,
    /// Those of them that were edited by hand.
    pub edited: Vec<String>,
}

type Key<'a> = (Verb, &'a str);

fn statements(document: &Document) -> BTreeMap<Key<'_>, &str> {
    let text = document.print();
    let all = document.statements().iter();
    all.map(|s| ((s.verb, s.id.as_str()), &text[s.span.start..s.span.end]))
        .collect()
}

/// Applies the differences between `before` and `wanted` to `live`, and restores wanted statements that `live` lacks.
pub fn merge(live: &str, before: &str, wanted: &str) -> Merged {
    let documents = [live, before, wanted].map(|text| crm::parse(text).0);
    let [present, old, new] = documents.each_ref().map(statements);
    let (mut text, mut replaced, mut edited) = (String::new(), Vec::new(), Vec::new());
    let placed = Vec::from_iter(drbd::barriers(documents[0].configuration()).map(|it| &it.id));
    let mut copied = 0;
    for statement in documents[0].statements() {
        let key = (statement.verb, statement.id.as_str());
        let (current, old, new) = (present.get(&key), old.get(&key), new.get(&key));
        // Only DRBD's handler changes or removes its constraint.
        if old == new || current == new || placed.contains(&&statement.id) {
            continue;
        }
        replaced.push(statement.id.clone());
        if current != old {
            edited.push(statement.id.clone());
        }
        text += &live[copied..statement.span.start];
        text += new.unwrap_or(&"");
        copied = statement.span.end;
        if new.is_none() && live[copied..].starts_with('\n') {
            copied += 1;
        }
    }
    text += &live[copied..];
    // An imported constraint of DRBD's handler is applied once. When the handler has removed it, it must not return.
    let lifted = Vec::from_iter(drbd::barriers(documents[1].configuration()).map(|it| &it.id));
    for statement in documents[2].statements() {
        if present.contains_key(&(statement.verb, statement.id.as_str()))
            || lifted.contains(&&statement.id)
        {
            continue;
        }
        if !text.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        let start = statement.comment.unwrap_or(statement.span).start;
        text += &wanted[start..statement.span.end];
        text.push('\n');
    }
    Merged {
        text,
        replaced,
        edited,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEFORE: &str = "primitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\n";

    #[test]
    fn the_operators_statements_and_edits_stay() {
        let live = "primitive a Dummy meta x=1\nprimitive b Dummy\n# mine\nprimitive own Dummy\nprimitive c Dummy\n";
        let wanted = "primitive a Dummy\nprimitive b Dummy params v=2\n# new\nprimitive d Dummy\n";
        let merged = merge(live, BEFORE, wanted);
        assert_eq!(
            merged.text,
            "primitive a Dummy meta x=1\nprimitive b Dummy params v=2\n# mine\nprimitive own Dummy\n# new\nprimitive d Dummy\n"
        );
        assert!(merged.edited.is_empty());
        // A run that was interrupted before it recorded `wanted` finds nothing to do.
        assert_eq!(merge(&merged.text, BEFORE, wanted).text, merged.text);
    }

    #[test]
    fn an_imported_constraint_of_drbds_handler_stays_the_handlers() {
        let barring = |node: &str| {
            format!("{BEFORE}location drbd-fence-by-handler-r0-a a rule -inf: #uname ne {node}\n")
        };
        let imported = barring("n1");
        assert_eq!(merge("", "", &imported).text, imported);
        assert_eq!(merge(BEFORE, &imported, &imported).text, BEFORE);
        assert_eq!(merge(&barring("n2"), &imported, BEFORE).text, barring("n2"));
    }

    #[test]
    fn an_edit_that_would_be_lost_is_named() {
        let live = "primitive a Dummy meta x=1\nprimitive b Dummy meta x=1\nprimitive c Dummy\nprimitive d Dummy meta x=1\n";
        let wanted =
            "primitive a Dummy params v=2\nprimitive c Dummy params v=2\nprimitive d Dummy\n";
        assert_eq!(merge(live, BEFORE, wanted).edited, ["a", "b", "d"]);
    }
}
