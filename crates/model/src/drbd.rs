//! The constraints by which DRBD's fence-peer handlers (`crm-fence-peer.sh`, `crm-fence-peer.9.sh`) bar a stale replica from promotion.

use crate::cib::{Configuration, Constraint, Location, Primitive, Rule, RulePart, SetKind};
use crate::score;

/// The handlers' default for `--id-prefix`.
const DEFAULT_PREFIX: &str = "drbd-fence-by-handler";

/// The constraints that a handler has placed.
pub fn barriers(configuration: &Configuration) -> impl Iterator<Item = &Location> {
    let constraints = configuration.constraints.iter();
    constraints.filter_map(move |constraint| match constraint {
        Constraint::Location(location) if is_barrier(configuration, location) => Some(location),
        _ => None,
    })
}

/// A handler names its constraint `PREFIX-DRBD_RESOURCE-RESOURCE`, and its rule `PREFIX-DRBD_RESOURCE-rule-RESOURCE`. The prefix, the
/// role and the node attribute are options. A printed configuration may have lost the rule's name.
fn is_barrier(configuration: &Configuration, location: &Location) -> bool {
    if location.id.starts_with(DEFAULT_PREFIX) {
        return true;
    }
    let (Some(resource), [rule]) = (&location.resource, &location.rules[..]) else {
        return false;
    };
    let Some(prefix) = location.id.strip_suffix(&format!("-{resource}")) else {
        return false;
    };
    let is_named_after = |primitive: &Primitive| {
        replicated_by(primitive).is_some_and(|name| prefix.ends_with(&format!("-{name}")))
    };
    bans_all_but_some(rule)
        && (rule.id == format!("{prefix}-rule-{resource}")
            || primitives_in(configuration, resource).any(is_named_after))
}

fn bans_all_but_some(rule: &Rule) -> bool {
    let is_exception = |part: &RulePart| matches!(part, RulePart::Expression { operation, .. } if operation == "ne");
    rule.score.as_deref().map(score::parse) == Some(-score::INF)
        && rule.parts.iter().all(is_exception)
}

/// The primitives of the top-level resource that has or contains this ID.
pub fn primitives_in<'c>(
    configuration: &'c Configuration,
    id: &'c str,
) -> impl Iterator<Item = &'c Primitive> {
    let resources = configuration.resources.iter();
    resources
        .filter(move |resource| resource.ids().any(|own| own == id))
        .flat_map(crate::cib::Resource::primitives)
}

/// The DRBD resource that a primitive manages.
#[must_use]
pub fn replicated_by(primitive: &Primitive) -> Option<&str> {
    let sets = primitive.sets.iter();
    let mut pairs = sets
        .filter(|set| set.kind == SetKind::Instance)
        .flat_map(|set| &set.pairs);
    pairs
        .find(|pair| pair.name == "drbd_resource")?
        .value
        .as_deref()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handlers_constraint_is_recognized_whatever_its_options_and_an_operators_is_not() {
        let is_found = |location: &str| {
            let text = format!(
                "primitive d ocf:linbit:drbd params drbd_resource=r0\nms ms d\nlocation {location}\n"
            );
            let (document, findings) = crate::crm::parse(&text);
            assert!(!crate::diag::has_errors(&findings), "{findings:?}");
            barriers(document.configuration()).count() == 1
        };
        for location in [
            "drbd-fence-by-handler-r0-ms ms rule $role=Master -inf: #uname ne a",
            "drbd-fence-by-handler-ms ms rule $role=Promoted -inf: #uname ne a and #uname ne b",
            "stale-r0-ms ms rule $role=Master -inf: site ne east",
            "stale-r9-ms ms rule $id=stale-r9-rule-ms $role=Started -inf: #uname ne a",
        ] {
            assert!(is_found(location), "{location}");
        }
        for location in [
            "only-a ms rule $role=Master -inf: #uname ne a",
            "pin-ms ms rule $role=Master -inf: #uname ne a",
            "prefer-r0-ms ms rule $role=Master 100: #uname ne a",
            "avoid-r0-ms ms rule -inf: #uname eq a",
        ] {
            assert!(!is_found(location), "{location}");
        }
    }
}
