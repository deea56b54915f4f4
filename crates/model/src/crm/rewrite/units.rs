//! A configuration split into units: the parts that one statement each defines.

use std::collections::BTreeMap;

use super::super::statement::{Body, Statement};
use super::super::strip::{self, Strength};
use crate::cib::{
    AttributeSet, CloneChild, Configuration, FencingLevel, Group, Primitive, Resource,
};
use crate::xml::{self, Element};

/// The kind of a unit. Names are unique within one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Node,
    Resource,
    Constraint,
    Fencing,
    Tag,
    Options,
    ResourceDefaults,
    OperationDefaults,
    Alert,
    Role,
    Target,
    AclGroup,
}

pub(super) type Key = (Kind, String);

/// One unit.
#[derive(Debug, Clone)]
pub(super) struct Unit {
    /// A configuration that holds only this unit. Members of a group, clone or bundle have only their ids.
    pub alone: Configuration,
    /// The top-level resource around it, if there is one.
    pub outermost: Option<Key>,
}

/// The units of a configuration.
#[derive(Debug, Default)]
pub(super) struct Units {
    pub by_key: BTreeMap<Key, Unit>,
    /// In document order; members come before their container.
    pub order: Vec<Key>,
}

impl Units {
    pub fn of(configuration: &Configuration) -> Self {
        let mut units = Self::default();
        for node in &configuration.nodes {
            units.add(Kind::Node, &node.uname, |c| c.nodes.push(node.clone()));
        }
        for resource in &configuration.resources {
            let first = units.order.len();
            units.resource(resource);
            let outermost = (Kind::Resource, strip::resource_id(resource).to_owned());
            for key in units.order[first..].iter().filter(|key| **key != outermost) {
                if let Some(unit) = units.by_key.get_mut(key) {
                    unit.outermost = Some(outermost.clone());
                }
            }
        }
        for constraint in &configuration.constraints {
            let id = strip::constraint_id(constraint);
            units.add(Kind::Constraint, id, |c| {
                c.constraints.push(constraint.clone());
            });
        }
        let levels: &[FencingLevel] = &configuration.fencing_levels;
        if !levels.is_empty() {
            units.add(Kind::Fencing, "", |c| c.fencing_levels = levels.to_vec());
        }
        for tag in &configuration.tags {
            units.add(Kind::Tag, &tag.id, |c| c.tags.push(tag.clone()));
        }
        for (kind, sets) in [
            (Kind::Options, &configuration.options),
            (Kind::ResourceDefaults, &configuration.resource_defaults),
            (Kind::OperationDefaults, &configuration.operation_defaults),
        ] {
            for set in sets {
                units.add(kind, strip::set_id(set), |c| {
                    sets_of(c, kind).push(set.clone());
                });
            }
        }
        for alert in &configuration.alerts {
            units.add(Kind::Alert, &alert.id, |c| c.alerts.push(alert.clone()));
        }
        let acls = &configuration.acls;
        for role in &acls.roles {
            units.add(Kind::Role, &role.id, |c| c.acls.roles.push(role.clone()));
        }
        for user in &acls.targets {
            units.add(Kind::Target, &user.id, |c| {
                c.acls.targets.push(user.clone());
            });
        }
        for group in &acls.groups {
            units.add(Kind::AclGroup, &group.id, |c| {
                c.acls.groups.push(group.clone());
            });
        }
        units
    }

    /// The units of one kind that are not inside another, in order.
    pub fn top_level(&self, kind: Kind) -> Vec<&Key> {
        let is_top = |key: &&Key| key.0 == kind && self.by_key[*key].outermost.is_none();
        self.order.iter().filter(is_top).collect()
    }

    fn add(&mut self, kind: Kind, id: &str, fill: impl FnOnce(&mut Configuration)) {
        let key = (kind, id.to_owned());
        let unit = self.by_key.entry(key.clone()).or_insert_with(|| {
            self.order.push(key);
            Unit {
                alone: Configuration::default(),
                outermost: None,
            }
        });
        fill(&mut unit.alone);
        drop_empty_sets(&mut unit.alone);
    }

    fn resource(&mut self, resource: &Resource) {
        let mut shallow = resource.clone();
        match &mut shallow {
            Resource::Primitive(_) | Resource::Template(_) => {}
            Resource::Group(group) => group.members.iter_mut().for_each(|one| self.member(one)),
            Resource::Bundle(bundle) => {
                bundle.primitive.iter_mut().for_each(|one| self.member(one));
            }
            Resource::Clone(clone) => match &mut clone.child {
                CloneChild::Primitive(one) => self.member(one),
                CloneChild::Group(group) => {
                    let stub = Group {
                        id: group.id.clone(),
                        ..Group::default()
                    };
                    self.resource(&Resource::Group(std::mem::replace(group, stub)));
                }
            },
        }
        let id = strip::resource_id(resource);
        self.add(Kind::Resource, id, |c| c.resources.push(shallow));
    }

    /// Makes a member a unit of its own, and leaves only its id.
    fn member(&mut self, member: &mut Primitive) {
        let stub = Primitive {
            id: member.id.clone(),
            ..Primitive::default()
        };
        self.resource(&Resource::Primitive(std::mem::replace(member, stub)));
    }
}

/// A resource or node statement cannot have an empty set. It has no effect, so it is dropped.
fn drop_empty_sets(alone: &mut Configuration) {
    let of_resources = alone.resources.iter_mut().map(|resource| match resource {
        Resource::Primitive(one) | Resource::Template(one) => &mut one.sets,
        Resource::Group(group) => &mut group.sets,
        Resource::Clone(clone) => &mut clone.sets,
        Resource::Bundle(bundle) => &mut bundle.sets,
    });
    for sets in of_resources.chain(alone.nodes.iter_mut().map(|node| &mut node.sets)) {
        sets.retain(|set| !set.pairs.is_empty() || set.id_ref.is_some());
    }
}

/// The option sets of this kind.
pub(super) fn sets_of(configuration: &mut Configuration, kind: Kind) -> &mut Vec<AttributeSet> {
    match kind {
        Kind::ResourceDefaults => &mut configuration.resource_defaults,
        Kind::OperationDefaults => &mut configuration.operation_defaults,
        _ => &mut configuration.options,
    }
}

/// The element that stands for a configuration of one object, in the form that an `xml` statement takes.
pub(super) fn element(alone: &Configuration) -> Element {
    let whole = Element::parse(&xml::write::configuration(alone)).unwrap_or_default();
    let mut sections = whole.children.into_iter().flat_map(|part| part.children);
    let mut section = sections
        .find(|section| !section.children.is_empty())
        .unwrap_or_default();
    let needs_section = ["rsc_defaults", "op_defaults", "fencing-topology"];
    match section.children.len() {
        1 if !needs_section.contains(&section.name.as_str()) => section.children.remove(0),
        _ => section,
    }
}

/// Whether two versions of a unit are the same, ids included.
///
/// The exception is the ids of rule expressions in resources and nodes. Only an `xml` statement could keep them, and
/// commands such as `stop` cannot edit one.
pub(super) fn is_same(kind: Kind, one: Option<&Unit>, other: Option<&Unit>) -> bool {
    let (Some(Unit { alone: one, .. }), Some(Unit { alone: other, .. })) = (one, other) else {
        return one.is_none() && other.is_none();
    };
    if one == other {
        return true;
    }
    if !matches!(kind, Kind::Resource | Kind::Node) {
        return element(one).is_equivalent(&element(other));
    }
    let (one, other) = (strip::objects(one), strip::objects(other));
    let mut pairs = one.values().zip(other.values());
    pairs.all(|(one, other)| one.equals(other, Strength::Inexpressible))
}

/// The units that a statement defines or adds to.
pub(super) fn keys(statement: &Statement) -> Vec<Key> {
    let (kind, id) = match &statement.body {
        Body::Node(node) => (Kind::Node, node.uname.as_str()),
        Body::Primitive(_)
        | Body::Template(_)
        | Body::Group(..)
        | Body::Clone(..)
        | Body::Bundle(..) => (Kind::Resource, statement.id.as_str()),
        Body::Monitor(target, _) => (Kind::Resource, target.name.as_str()),
        Body::Constraint(constraint) => (Kind::Constraint, strip::constraint_id(constraint)),
        Body::Fencing(_) => (Kind::Fencing, ""),
        Body::Options(set) => (Kind::Options, strip::set_id(set)),
        Body::ResourceDefaults(set) => (Kind::ResourceDefaults, strip::set_id(set)),
        Body::OperationDefaults(set) => (Kind::OperationDefaults, strip::set_id(set)),
        Body::Tag(tag) => (Kind::Tag, tag.id.as_str()),
        Body::Alert(alert) => (Kind::Alert, alert.id.as_str()),
        Body::Role(role) => (Kind::Role, role.id.as_str()),
        Body::Target(user) => (Kind::Target, user.id.as_str()),
        Body::AclGroup(group) => (Kind::AclGroup, group.id.as_str()),
        Body::Xml(configuration) => return Units::of(configuration).order,
        Body::Invalid => return Vec::new(),
    };
    vec![(kind, id.to_owned())]
}
