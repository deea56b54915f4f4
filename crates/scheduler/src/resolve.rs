//! First stage: what the configuration means at one time.
//!
//! Defaults, templates, references, dates, sets and tags are expanded once. Groups, clones and bundles become units in a tree of
//! scopes. What depends on a node's attributes is kept as a [`Condition`], because transient attributes belong to the status.

mod bundle;
mod catalog;
mod cluster;
mod colocation;
mod constraints;
mod excerpt;
mod lower;
mod nodes;
mod relations;
mod rule;
mod spec;
mod values;

use std::sync::Arc;

use quorate_model::cib::Configuration;

pub use catalog::{Catalog, Node, NodeId, NodeKind, Part, Scope, ScopeId, ScopeKind, Unit, UnitId};
pub use cluster::{Cluster, Health, NoQuorum, Strategy};
pub use colocation::{Colocation, Influence};
pub(crate) use colocation::{holds_role, precedence, priority};
pub use excerpt::{Excerpt, failed_resource};
pub use relations::{
    Discovery, Location, LossPolicy, Need, Order, OrderKind, Selection, TicketDependency, Verb,
    Weight,
};
pub use rule::{Clock, Condition, Subject, Test};
pub use spec::{Agent, Copies, MultipleActive, OnFail, Operation, Requires, Role, Spec};
pub use values::{Attributes, Values};

/// Expands a configuration at `now`, in Unix seconds.
#[must_use]
pub fn resolve(configuration: &Configuration, now: i64) -> Catalog {
    let reader = values::Reader::new(configuration, now);
    let defaults = Arc::new(spec::Defaults::read(&reader, now));
    let mut catalog = Catalog {
        cluster: Cluster::read(configuration, &reader),
        defaults: defaults.clone(),
        rules_read_failures: reader.reads_failures,
        ..Catalog::default()
    };
    for node in &configuration.nodes {
        nodes::configure(&mut catalog, node, &reader);
    }
    let context = spec::Context {
        reader: &reader,
        defaults: &defaults,
    };
    lower::Lowering::new(&mut catalog, context).run();
    constraints::expand(&mut catalog, &reader);
    for node in &mut catalog.nodes {
        node.capacity.resize(catalog.capacities.len(), 0);
    }
    catalog.recheck_at = reader.clock.next_boundary();
    catalog.valid_until = reader.clock.next_change();
    catalog
}

/// Milliseconds of a time as written.
fn ms(text: &str) -> Option<u64> {
    u64::try_from(crate::score::parse_ms(text)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn catalog(text: &str, now: i64) -> Catalog {
        let (document, problems) = quorate_model::crm::parse(text);
        assert!(problems.is_empty(), "{problems:?}");
        resolve(&document.into_configuration(), now)
    }

    #[test]
    fn a_catalog_is_valid_until_a_date_in_a_rule() {
        let text = "node a\nprimitive p ocf:x:D\nlocation l p rule 5: date lt 1970-01-02\n";
        let holds = |catalog: &Catalog| match &catalog.locations[0].nodes {
            Selection::Matching(condition) => condition.holds(&Attributes::new()),
            Selection::Node(_) => panic!("a rule"),
        };
        let (before, after) = (catalog(text, 86_399), catalog(text, 86_400));
        assert_eq!((holds(&before), before.valid_until), (true, Some(86_400)));
        assert_eq!((holds(&after), after.valid_until), (false, None));
    }

    #[test]
    fn a_member_inherits_from_its_group_and_clone_before_the_defaults() {
        let text = "node a\nnode b\nprimitive p ocf:x:D meta priority=1\nprimitive q ocf:x:D\ngroup g p q meta priority=2\n\
                    clone c g meta priority=3 migration-threshold=4\nrsc_defaults migration-threshold=9 critical=false\n";
        let catalog = catalog(text, 0);
        let settings = |unit: &Unit| {
            let spec = &unit.spec;
            (
                unit.name.to_string(),
                spec.priority,
                spec.migration_threshold,
                spec.critical,
                spec.stickiness,
            )
        };
        let expected = [("p:0", 1), ("q:0", 2), ("p:1", 1), ("q:1", 2)];
        let expected = expected.map(|(name, priority)| (name.to_owned(), priority, 4, false, 1));
        assert_eq!(
            catalog.units.iter().map(settings).collect::<Vec<_>>(),
            expected
        );
    }

    #[test]
    fn an_unbounded_clone_has_a_bounded_number_of_units() {
        let text = "node a\nprimitive p ocf:x:D\nclone c p meta clone-max=INFINITY clone-node-max=INFINITY\n";
        assert!(catalog(text, 0).units.len() <= 2_000);
    }
}
