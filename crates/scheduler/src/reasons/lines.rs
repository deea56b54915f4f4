//! Finds the line of the configuration that sets an attribute.

use std::collections::BTreeMap;

use quorate_model::cib::{AttributeSet, CloneChild, Configuration, Resource, SetKind};
use quorate_model::sets::names_of;

use crate::resolve::{Catalog, UnitId};
use crate::source::{Owner, Source, each_primitive};

/// The attribute sets of a configuration, by owner.
pub(super) struct Lines<'a> {
    configuration: &'a Configuration,
    resources: BTreeMap<&'a str, &'a [AttributeSet]>,
    templates: BTreeMap<&'a str, &'a str>,
    nodes: BTreeMap<&'a str, &'a [AttributeSet]>,
}

impl<'a> Lines<'a> {
    pub fn new(configuration: &'a Configuration) -> Self {
        let (mut resources, mut templates) = (BTreeMap::new(), BTreeMap::new());
        let mut add = |id: &'a str, sets: &'a [AttributeSet]| {
            resources.insert(id, sets);
        };
        each_primitive(configuration, &mut |primitive| {
            add(&primitive.id, &primitive.sets);
            templates.extend((primitive.template.as_deref()).map(|it| (primitive.id.as_str(), it)));
        });
        for resource in &configuration.resources {
            match resource {
                Resource::Group(group) => add(&group.id, &group.sets),
                Resource::Bundle(bundle) => add(&bundle.id, &bundle.sets),
                Resource::Clone(clone) => {
                    add(&clone.id, &clone.sets);
                    if let CloneChild::Group(group) = &clone.child {
                        add(&group.id, &group.sets);
                    }
                }
                Resource::Primitive(_) | Resource::Template(_) => {}
            }
        }
        let nodes = configuration.nodes.iter();
        Lines {
            configuration,
            resources,
            templates,
            nodes: nodes.map(|it| (it.uname.as_str(), &it.sets[..])).collect(),
        }
    }

    /// The innermost line that gives a unit the value that it has for a meta attribute.
    pub fn meta(&self, catalog: &Catalog, unit: UnitId, name: &str) -> Option<Source> {
        let unit = catalog.unit(unit);
        let value = unit.spec.meta.get(name)?;
        let gives = |sets: &[AttributeSet]| {
            let sets = sets.iter().filter(|set| set.kind == SetKind::Meta);
            let mut pairs = sets.flat_map(|set| &set.pairs);
            pairs.any(|pair| pair.name == name && pair.value.as_deref() == Some(value))
        };
        let scopes = catalog
            .lineage(unit.scope)
            .map(|it| &catalog.scope(it).name);
        let mut ids = scopes
            .map(|name| crate::source::configured_id(name))
            .flat_map(|id| [Some(id), self.templates.get(id).copied()])
            .flatten();
        let owner = match ids.find(|id| self.resources.get(id).is_some_and(|sets| gives(sets))) {
            Some(id) => Owner::Resource(id.to_owned()),
            None if gives(&self.configuration.resource_defaults) => Owner::ResourceDefaults,
            None => return None,
        };
        Some(Source::Attribute(owner, name.to_owned()))
    }

    /// The line that sets a cluster option, under any of its names.
    pub fn option(&self, name: &str) -> Option<Source> {
        let written = names_of(name).find(|name| has(&self.configuration.options, name))?;
        Some(Source::Attribute(Owner::Cluster, written.to_owned()))
    }

    /// The line that sets a permanent attribute of a node.
    pub fn node(&self, node: &str, name: &str) -> Option<Source> {
        let owner = Owner::Node(node.to_owned());
        has(self.nodes.get(node)?, name).then(|| Source::Attribute(owner, name.to_owned()))
    }
}

fn has(sets: &[AttributeSet], name: &str) -> bool {
    let mut pairs = sets.iter().flat_map(|set| &set.pairs);
    pairs.any(|pair| pair.name == name)
}
