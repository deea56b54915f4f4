//! A resource with the group, clone or bundle around it, and the attribute values that it inherits from them.

use quorate_core::state::document::is_true;
use quorate_model::cib::{
    AttributeSet, CloneChild, CloneResource, Configuration, Group, Primitive, Resource, Rule,
    SetKind,
};

/// A primitive, group, clone or bundle, wherever it is in the configuration.
#[derive(Debug, Clone, Copy)]
pub enum Item<'c> {
    /// One agent instance.
    Primitive(&'c Primitive),
    /// A group.
    Group(&'c Group),
    /// A clone or a bundle.
    Multiple(&'c Resource),
}

impl<'c> Item<'c> {
    /// A top-level resource; `None` for a template.
    pub fn of(resource: &'c Resource) -> Option<Self> {
        match resource {
            Resource::Primitive(primitive) => Some(Self::Primitive(primitive)),
            Resource::Group(group) => Some(Self::Group(group)),
            Resource::Clone(_) | Resource::Bundle(_) => Some(Self::Multiple(resource)),
            Resource::Template(_) => None,
        }
    }

    /// Its ID.
    pub fn id(self) -> &'c str {
        self.id_and_sets().0
    }

    /// Its own attribute sets.
    pub fn sets(self) -> &'c [AttributeSet] {
        self.id_and_sets().1
    }

    fn id_and_sets(self) -> (&'c str, &'c [AttributeSet]) {
        match self {
            Self::Primitive(it)
            | Self::Multiple(Resource::Primitive(it) | Resource::Template(it)) => {
                (&it.id, &it.sets)
            }
            Self::Group(it) | Self::Multiple(Resource::Group(it)) => (&it.id, &it.sets),
            Self::Multiple(Resource::Clone(it)) => (&it.id, &it.sets),
            Self::Multiple(Resource::Bundle(it)) => (&it.id, &it.sets),
        }
    }

    /// The resources directly inside it.
    pub fn children(self) -> Vec<Self> {
        match self {
            Self::Primitive(_) => Vec::new(),
            Self::Group(group) => group.members.iter().map(Self::Primitive).collect(),
            Self::Multiple(Resource::Clone(clone)) => vec![match &clone.child {
                CloneChild::Primitive(primitive) => Self::Primitive(primitive),
                CloneChild::Group(group) => Self::Group(group),
            }],
            Self::Multiple(other) => other.primitives().iter().map(Self::Primitive).collect(),
        }
    }

    /// The resources inside it at any depth, each before its own children.
    pub fn descendants(self) -> Vec<Self> {
        let with_own = |child: Self| [child].into_iter().chain(child.descendants());
        self.children().into_iter().flat_map(with_own).collect()
    }

    /// The name of its XML element.
    pub fn element(self) -> &'static str {
        match self {
            Self::Primitive(_) => "primitive",
            Self::Group(_) => "group",
            Self::Multiple(Resource::Clone(_)) => "clone",
            Self::Multiple(_) => "bundle",
        }
    }

    /// The path from the resource `id` outwards to this one.
    fn path_from(self, id: &str) -> Option<Vec<Self>> {
        if self.id() == id {
            return Some(vec![self]);
        }
        let mut children = self.children().into_iter();
        let mut path = children.find_map(|child| child.path_from(id))?;
        path.push(self);
        Some(path)
    }
}

/// A resource and everything that contains it.
#[derive(Debug, Clone)]
pub struct Lineage<'c> {
    configuration: &'c Configuration,
    /// The resource itself first, the outermost container last.
    path: Vec<Item<'c>>,
}

impl<'c> Lineage<'c> {
    /// Finds the resource with this ID.
    pub fn of(configuration: &'c Configuration, id: &str) -> Option<Self> {
        let mut items = configuration.resources.iter().filter_map(Item::of);
        let path = items.find_map(|item| item.path_from(id))?;
        Some(Self {
            configuration,
            path,
        })
    }

    /// The resource itself.
    pub fn item(&self) -> Item<'c> {
        self.path[0]
    }

    /// What directly contains it.
    pub fn parent(&self) -> Option<Item<'c>> {
        self.path.get(1).copied()
    }

    /// The top-level resource that it is, or is part of.
    pub fn outermost(&self) -> Item<'c> {
        self.path[self.path.len() - 1]
    }

    /// The clone that it is, or is part of.
    pub fn clone_around(&self) -> Option<&'c CloneResource> {
        match self.outermost() {
            Item::Multiple(Resource::Clone(clone)) => Some(clone),
            _ => None,
        }
    }

    /// Whether it is a promotable clone or part of one.
    pub fn is_promotable(&self) -> bool {
        let promotable = self.value(SetKind::Meta, "promotable", &|_| false);
        self.clone_around()
            .is_some_and(|clone| clone.is_master_element || promotable.is_some_and(is_true))
    }

    /// Class, provider and type of a primitive.
    pub fn agent(&self) -> Option<(&'c str, Option<&'c str>, &'c str)> {
        let Item::Primitive(primitive) = self.item() else {
            return None;
        };
        let source = self.template().unwrap_or(primitive);
        Some((
            source.class.as_deref()?,
            source.provider.as_deref(),
            source.agent.as_deref()?,
        ))
    }

    /// The template of a primitive.
    pub fn template(&self) -> Option<&'c Primitive> {
        let Item::Primitive(primitive) = self.item() else {
            return None;
        };
        let id = primitive.template.as_deref()?;
        let mut resources = self.configuration.resources.iter();
        resources.find_map(|resource| match resource {
            Resource::Template(template) if template.id == id => Some(template),
            _ => None,
        })
    }

    /// The effective value of an attribute: the resource's own, its template's, its containers', then the default.
    /// Utilization is not inherited from containers. A set with a rule counts if `holds` accepts the rule.
    pub fn value(
        &self,
        kind: SetKind,
        name: &str,
        holds: &dyn Fn(&Rule) -> bool,
    ) -> Option<&'c str> {
        let configuration = self.configuration;
        let template = self.template().into_iter().flat_map(|it| &it.sets);
        let mut sets = configuration.in_order(template.chain(self.item().sets()), kind);
        if kind != SetKind::Utilization {
            for container in &self.path[1..] {
                sets.extend(configuration.in_order(container.sets(), kind));
            }
            sets.extend(configuration.in_order(&configuration.resource_defaults, kind));
        }
        sets.into_iter()
            .filter(|set| set.rule.as_ref().is_none_or(holds))
            .flat_map(|set| configuration.settings(set))
            .find(|setting| setting.name == name)
            .map(|setting| setting.value)
    }
}
