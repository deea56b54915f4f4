//! The generated configuration on top of the cluster's.
//!
//! `up` changes only the statements that it generates differently than last time, so the operator's own statements and edits stay.

use std::borrow::Cow;

use quorate_model::cib::Constraint;
use quorate_model::{crm, drbd};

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

/// The IDs of the constraints that DRBD's handler has placed.
fn barriers(text: &str) -> Vec<String> {
    let document = crm::parse(text).0;
    Vec::from_iter(drbd::barriers(document.configuration()).map(|it| it.id.clone()))
}

/// The IDs of the optional orders that name a resource which `wanted` no longer has. They may belong to a part that is applied later.
fn orphaned_orders(live: &str, before: &str, wanted: &str) -> Vec<String> {
    let [live, before, wanted] = [live, before, wanted].map(|text| crm::parse(text).0);
    let is_removed = |id: &String| before.find(id).is_some() && wanted.find(id).is_none();
    let orphan = |constraint: &Constraint| match constraint {
        Constraint::Order(order) if order.kind.as_deref() == Some("Optional") => {
            let members = order.sets.iter().flat_map(|set| &set.members);
            members
                .chain(&order.first)
                .chain(&order.then)
                .any(is_removed)
                .then(|| order.id.clone())
        }
        _ => None,
    };
    live.configuration()
        .constraints
        .iter()
        .filter_map(orphan)
        .collect()
}

/// Applies the differences between `before` and `wanted` to `live`, and restores wanted statements that `live` lacks.
pub fn merge(live: &str, before: &str, wanted: &str) -> Merged {
    let (placed, lifted) = (barriers(live), barriers(before));
    let orphans = orphaned_orders(live, before, wanted);
    let (mut replaced, mut edited) = (Vec::new(), Vec::new());
    let text = crm::merge([before, wanted, live], |versions| {
        let chosen = match (versions.id.map(str::to_owned), versions.theirs) {
            // Only DRBD's handler changes or removes its constraint. An imported one is applied once, and must not return.
            (Some(id), Some(_)) if placed.contains(&id) => versions.theirs,
            (Some(id), Some(_)) if versions.ours.is_none() && orphans.contains(&id) => None,
            (Some(id), None) => versions.ours.filter(|_| !lifted.contains(&id)),
            (Some(id), Some(_)) if versions.preferring_ours() != versions.theirs => {
                edited.extend(versions.is_conflict().then(|| id.clone()));
                replaced.push(id);
                versions.ours
            }
            _ => versions.preferring_ours(),
        };
        chosen.map(Cow::Borrowed)
    });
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
    fn an_optional_order_of_another_part_goes_with_its_resource() {
        let wanted = "primitive a Dummy\nprimitive b Dummy\n";
        let kept = "order kept Optional: a b\n";
        let live = format!("{BEFORE}order gone Optional: ( c:start a:start ) b:stop\n{kept}");
        assert_eq!(merge(&live, BEFORE, wanted).text, format!("{wanted}{kept}"));
    }

    #[test]
    fn an_edit_that_would_be_lost_is_named() {
        let live = "primitive a Dummy meta x=1\nprimitive b Dummy meta x=1\nprimitive c Dummy\nprimitive d Dummy meta x=1\n";
        let wanted =
            "primitive a Dummy params v=2\nprimitive c Dummy params v=2\nprimitive d Dummy\n";
        assert_eq!(merge(live, BEFORE, wanted).edited, ["a", "b", "d"]);
    }
}
