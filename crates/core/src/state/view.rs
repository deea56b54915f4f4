//! What status and explain need, derived from the replicated state: the same on every node and in clients.

use std::collections::BTreeMap;

use quorate_model::cib::{
    AttributeSet, CloneResource, Configuration, Primitive, Resource, SetKind,
};

/// Ids of all resources: primitives, groups, clones, bundles.
#[must_use]
pub fn resource_ids(configuration: &Configuration) -> Vec<String> {
    let ids = configuration.resources.iter().flat_map(Resource::ids);
    ids.map(str::to_owned).collect()
}

/// The clone that multiplies this primitive or group.
#[must_use]
pub fn clone_of<'c>(configuration: &'c Configuration, id: &str) -> Option<&'c CloneResource> {
    configuration.resources.iter().find_map(|it| match it {
        Resource::Clone(clone) if it.ids().skip(1).any(|own| own == id) => Some(clone),
        _ => None,
    })
}

/// Whether these are one resource, or parts of the same group, clone or bundle: where one of them is, the other one has to be.
#[must_use]
pub fn go_together(configuration: &Configuration, one: &str, other: &str) -> bool {
    let whole = |id: &str| {
        let leaf = leaves(configuration, id).into_iter().next()?;
        let mut resources = configuration.resources.iter();
        resources.position(|it| it.primitives().iter().any(|member| member.id == leaf))
    };
    whole(one).is_some_and(|it| Some(it) == whole(other))
}

/// The primitives of a resource (itself, the members of a group, what a clone multiplies).
#[must_use]
pub fn leaves(configuration: &Configuration, id: &str) -> Vec<String> {
    for resource in &configuration.resources {
        let members = resource.primitives().iter().map(|member| &member.id);
        if resource.containers().any(|(own, _)| own == id) {
            return members.cloned().collect();
        }
        if resource.ids().any(|own| own == id) {
            return vec![id.to_owned()];
        }
    }
    Vec::new()
}

/// The meta attribute sets that count for a primitive: its own, its template's, then those of what contains it.
#[must_use]
pub fn meta_sets<'a>(configuration: &'a Configuration, id: &str) -> Vec<&'a AttributeSet> {
    let templates = templates(configuration);
    let mut resources = configuration.resources.iter();
    let found = resources.find_map(|resource| {
        let mut members = resource.primitives().iter();
        Some((resource, members.find(|member| member.id == id)?))
    });
    found.map_or_else(Vec::new, |(resource, member)| {
        sets_of(configuration, resource, member, &templates)
    })
}

/// The same for every primitive, in one walk.
pub fn all_meta_sets(
    configuration: &Configuration,
) -> impl Iterator<Item = (&Primitive, Vec<&AttributeSet>)> {
    let templates = templates(configuration);
    configuration.resources.iter().flat_map(move |resource| {
        let members = resource.primitives().iter();
        let with_sets =
            members.map(|member| (member, sets_of(configuration, resource, member, &templates)));
        with_sets.collect::<Vec<_>>()
    })
}

/// The defaults of resources that count whatever the time, the node and the agent. Of those with a rule only the scheduler knows.
pub(crate) fn defaults(configuration: &Configuration) -> impl Iterator<Item = &AttributeSet> {
    let sets = all_defaults(configuration).into_iter();
    sets.filter(|set| set.rule.is_none())
}

/// The meta attribute sets among those of one element, in the order in which the scheduler asks them.
pub(crate) fn meta_in_order<'c>(
    configuration: &'c Configuration,
    sets: impl IntoIterator<Item = &'c AttributeSet>,
) -> Vec<&'c AttributeSet> {
    configuration.in_order(sets, SetKind::Meta)
}

/// The defaults of resources, with or without a rule, in that order.
pub(crate) fn all_defaults(configuration: &Configuration) -> Vec<&AttributeSet> {
    meta_in_order(configuration, &configuration.resource_defaults)
}

/// The template that a primitive is made of, if any.
pub(crate) fn template<'c>(
    configuration: &'c Configuration,
    id: Option<&str>,
) -> Option<&'c Primitive> {
    let id = id?;
    templates(configuration).get(id).copied()
}

fn templates(configuration: &Configuration) -> BTreeMap<&str, &Primitive> {
    let resources = configuration.resources.iter();
    let templates = resources.filter_map(|resource| match resource {
        Resource::Template(template) => Some((template.id.as_str(), template)),
        _ => None,
    });
    templates.collect()
}

/// Every meta attribute set that counts for some primitive only while its rule holds.
pub(crate) fn ruled_meta_sets(configuration: &Configuration) -> Vec<&AttributeSet> {
    let templates = templates(configuration);
    let mut sets = Vec::new();
    for resource in &configuration.resources {
        let members = resource.primitives().iter();
        sets.extend(
            members.flat_map(|member| any_sets_of(configuration, resource, member, &templates)),
        );
    }
    sets.retain(|set| set.rule.is_some());
    sets
}

fn sets_of<'a>(
    configuration: &'a Configuration,
    resource: &'a Resource,
    member: &'a Primitive,
    templates: &BTreeMap<&str, &'a Primitive>,
) -> Vec<&'a AttributeSet> {
    let mut sets = any_sets_of(configuration, resource, member, templates);
    sets.retain(|set| set.rule.is_none());
    sets
}

fn any_sets_of<'a>(
    configuration: &'a Configuration,
    resource: &'a Resource,
    member: &'a Primitive,
    templates: &BTreeMap<&str, &'a Primitive>,
) -> Vec<&'a AttributeSet> {
    let template = member.template.as_deref().and_then(|id| templates.get(id));
    let of_template = template.into_iter().flat_map(|template| &template.sets);
    let mut sets = meta_in_order(configuration, of_template.chain(&member.sets));
    for (_, outer) in resource.containers().rev() {
        sets.extend(meta_in_order(configuration, outer));
    }
    sets
}
