//! Changes to one resource that have no textual edit of their own: named attribute sets and operations.

use quorate_model::cib::{
    AttributeSet, CloneChild, Configuration, Pair, Primitive, Resource, SetKind,
};
use quorate_model::crm::{self, Document};

/// The text in which the statement of resource `id` is printed again from `wanted`. All other statements stay as they
/// are written. `None`: replacing that one statement does not produce `wanted`.
pub fn restated(document: &Document, id: &str, wanted: &Configuration) -> Option<String> {
    if wanted == document.configuration() {
        return Some(document.print().to_owned());
    }
    let printed = crm::from_cib(wanted);
    let (old, new) = (document.find(id)?.span, printed.find(id)?.span);
    let mut text = document.print().to_owned();
    text.replace_range(old.start..old.end, &printed.print()[new.start..new.end]);
    let left = crm::differences(wanted, crm::parse(&text).0.configuration());
    (left.added.is_empty() && left.removed.is_empty() && left.changed.is_empty()).then_some(text)
}

/// The primitive with this ID.
pub fn primitive_mut<'c>(
    configuration: &'c mut Configuration,
    id: &str,
) -> Option<&'c mut Primitive> {
    let inside = |resource: &'c mut Resource| match resource {
        Resource::Primitive(one) | Resource::Template(one) => std::slice::from_mut(one),
        Resource::Group(group) => &mut group.members[..],
        Resource::Clone(clone) => match &mut clone.child {
            CloneChild::Primitive(one) => std::slice::from_mut(one),
            CloneChild::Group(group) => &mut group.members[..],
        },
        Resource::Bundle(bundle) => bundle.primitive.as_mut_slice(),
    };
    let mut all = configuration.resources.iter_mut().flat_map(inside);
    all.find(|primitive| primitive.id == id)
}

/// The attribute sets of the resource with this ID.
pub fn sets_mut<'c>(
    configuration: &'c mut Configuration,
    id: &str,
) -> Option<&'c mut Vec<AttributeSet>> {
    if configuration
        .primitives()
        .any(|primitive| primitive.id == id)
    {
        return primitive_mut(configuration, id).map(|primitive| &mut primitive.sets);
    }
    let mut resources = configuration.resources.iter_mut();
    resources.find_map(|resource| match resource {
        Resource::Group(group) => (group.id == id).then_some(&mut group.sets),
        Resource::Bundle(bundle) => (bundle.id == id).then_some(&mut bundle.sets),
        Resource::Clone(clone) => match &mut clone.child {
            CloneChild::Group(group) if group.id == id => Some(&mut group.sets),
            _ => (clone.id == id).then_some(&mut clone.sets),
        },
        Resource::Primitive(_) | Resource::Template(_) => None,
    })
}

/// Which pair is meant, beyond its name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Place<'a> {
    /// The ID of its set.
    pub set: Option<&'a str>,
    /// Its own ID.
    pub pair: Option<&'a str>,
}

/// Sets a pair in the sets of `owner`, or deletes it (`None`). A missing set is created, an emptied one removed.
pub fn put(
    sets: &mut Vec<AttributeSet>,
    (owner, kind): (&str, SetKind),
    place: Place<'_>,
    name: &str,
    value: Option<&str>,
) {
    let is_set = |set: &AttributeSet| set.kind == kind && place.set.is_none_or(|id| set.id == id);
    let is_pair = |pair: &Pair| {
        pair.name == name && place.pair.is_none_or(|id| pair.id.as_deref() == Some(id))
    };
    let Some(value) = value else {
        sets.retain_mut(|set| {
            if !is_set(set) || !set.pairs.iter().any(is_pair) {
                return true;
            }
            set.pairs.retain(|pair| !is_pair(pair));
            !set.pairs.is_empty()
        });
        return;
    };
    let candidates = sets.iter_mut().filter(|set| is_set(set));
    if let Some(pair) = candidates
        .flat_map(|set| &mut set.pairs)
        .find(|pair| is_pair(pair))
    {
        pair.value = Some(value.to_owned());
        return;
    }
    let takes_it = |set: &AttributeSet| {
        is_set(set) && set.id_ref.is_none() && (place.set.is_some() || set.rule.is_none())
    };
    let at = sets.iter().position(takes_it).unwrap_or_else(|| {
        let element = match kind {
            SetKind::Meta => "meta_attributes",
            SetKind::Utilization => "utilization",
            SetKind::Instance | SetKind::Cluster => "instance_attributes",
        };
        sets.push(AttributeSet {
            kind,
            id: place
                .set
                .map_or_else(|| format!("{owner}-{element}"), str::to_owned),
            id_ref: None,
            score: None,
            rule: None,
            pairs: Vec::new(),
            extra: Vec::new(),
        });
        sets.len() - 1
    });
    let set = &mut sets[at];
    set.pairs.push(Pair {
        id: Some(
            place
                .pair
                .map_or_else(|| format!("{}-{name}", set.id), str::to_owned),
        ),
        id_ref: None,
        name: name.to_owned(),
        value: Some(value.to_owned()),
    });
}
