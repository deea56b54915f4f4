//! Orders that do not do what they say: actions that never happen, and places that are chosen the other way round.

use std::collections::{BTreeMap, BTreeSet};

use super::Linter;
use super::dependencies::{is_mandatory, pair_of, parts, sign};
use super::view::is_promotable;
use crate::cib::{Constraint, Order, Resource};
use crate::diag::{Code, Diagnostic, Span};

impl Linter<'_> {
    pub(super) fn orders(&mut self) {
        self.actions_that_never_happen();
        self.places_against_orders();
    }

    /// Only instances of a promotable clone are promoted and demoted: an order of that action of anything else does not do what it says.
    fn actions_that_never_happen(&mut self) {
        let plain = self.never_promoted();
        let mut found = Vec::new();
        for order in self.orders_of_two() {
            let first = (order.first.as_deref(), order.first_action.as_deref());
            let then = (order.then.as_deref(), order.then_action.as_deref());
            for (name, written, action, cause) in [
                (
                    first.0,
                    first.1,
                    first.1,
                    "only promotable clones are promoted and demoted, so the dependent resource may never start",
                ),
                (
                    then.0,
                    then.1,
                    then.1.or(first.1),
                    "only promotable clones are promoted and demoted, so the constraint is ignored and both resources start at the same time",
                ),
            ] {
                let (Some(name), Some(action)) = (name.filter(|name| plain.contains(name)), action)
                else {
                    continue;
                };
                let meant = match action {
                    "promote" => "start",
                    "demote" => "stop",
                    _ => continue,
                };
                let mut diagnostic = Diagnostic::new(
                    Code::OrderWithoutAction,
                    format!(
                        "`{}` orders an action that does not apply to `{name}`: {action}",
                        order.id
                    ),
                )
                .because(cause)
                .help(format!("write `{name}:{meant}`"))
                .about(order.id.clone());
                if written.is_none() {
                    diagnostic = diagnostic
                        .help("the action of the second resource defaults to that of the first");
                }
                let span = self.spans.get(&order.id, &format!("ref:{name}"));
                if let Some(span) = span.filter(|_| self.document.is_some()) {
                    let behind = written.map_or(0, |written| 1 + written.len());
                    let place = Span::new(span.end, span.end + behind);
                    diagnostic = diagnostic.fix(place, format!(":{meant}"));
                }
                let span = span.or_else(|| self.spans.get(&order.id, ""));
                found
                    .push(diagnostic.at(span, format!("{action} does not apply to this resource")));
            }
        }
        self.found.append(&mut found);
    }

    /// What starts second is placed first: it goes where the first may not run, and then neither starts.
    fn places_against_orders(&mut self) {
        // What runs once, by the names of the whole and of what is inside.
        let mut wholes: BTreeMap<&str, &str> = BTreeMap::new();
        for resource in &self.configuration.resources {
            if matches!(resource, Resource::Primitive(_) | Resource::Group(_)) {
                let (id, inside) = parts(resource);
                wholes.extend(inside.into_iter().chain([id]).map(|name| (name, id)));
            }
        }
        let whole = |name: &str| wholes.get(name).copied();
        let is_start =
            |action: &Option<String>| action.as_deref().is_none_or(|action| action == "start");
        let mut orders: BTreeMap<(&str, &str), &str> = BTreeMap::new();
        for order in self.orders_of_two() {
            let is_plain = is_mandatory(order)
                && is_start(&order.first_action)
                && is_start(&order.then_action);
            if let (true, Some(first), Some(then)) = (is_plain, &order.first, &order.then)
                && let (Some(first), Some(then)) = (whole(first), whole(then))
                && first != then
            {
                orders.insert((first, then), &order.id);
            }
        }
        let mut found = Vec::new();
        for colocation in self.colocations() {
            let Some((name, with)) = pair_of(colocation) else {
                continue;
            };
            let (Some(dependent), Some(leading)) = (whole(name), whole(with)) else {
                continue;
            };
            let Some(order) = orders.get(&(dependent, leading)) else {
                continue;
            };
            if sign(colocation.score.as_deref()) != Some(true) {
                continue;
            }
            found.push(
                Diagnostic::new(
                    Code::ColocationAgainstOrder,
                    format!(
                        "`{name}` starts before `{with}`, but follows the placement of `{with}`"
                    ),
                )
                .at(
                    self.spans.get(&colocation.id, ""),
                    format!("`{with}` selects the node"),
                )
                .also(self.spans.get(order, ""), format!("`{name}` starts first"))
                .because(format!(
                    "`{with}` may select a node where `{name}` cannot run, and then neither starts"
                ))
                .help(format!(
                    "if `{with}` depends on `{name}`, write `colocation {} inf: {with} {name}`",
                    colocation.id
                ))
                .about(colocation.id.clone()),
            );
        }
        self.found.append(&mut found);
    }

    /// Tags and bundles are left out: what they hold may be promoted.
    fn never_promoted(&self) -> BTreeSet<&str> {
        let resources = self.configuration.resources.iter();
        let plain = resources.filter(|resource| match resource {
            Resource::Primitive(_) | Resource::Group(_) => true,
            // What it refers to may say that it is.
            Resource::Clone(clone) => {
                !is_promotable(clone) && clone.sets.iter().all(|set| set.id_ref.is_none())
            }
            Resource::Template(_) | Resource::Bundle(_) => false,
        });
        let names = plain.map(parts);
        names
            .flat_map(|(id, inside)| inside.into_iter().chain([id]))
            .collect()
    }

    /// Orders of two resources, without sets.
    fn orders_of_two(&self) -> impl Iterator<Item = &Order> {
        let constraints = self.configuration.constraints.iter();
        constraints.filter_map(|constraint| match constraint {
            Constraint::Order(order) if order.sets.is_empty() => Some(order),
            _ => None,
        })
    }
}
