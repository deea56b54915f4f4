//! First stage: what the configuration means at one time.
//!
//! Defaults, templates, references, dates, sets and tags are expanded once. Groups, clones and bundles become units in a tree of
//! scopes. What depends on a node's attributes is kept as a [`Condition`], because transient attributes belong to the status.

mod bundle;
mod catalog;
mod cluster;
mod constraints;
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
pub use relations::{
    Colocation, Discovery, Location, LossPolicy, Order, OrderKind, Selection, TicketDependency,
    Verb, Weight,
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
