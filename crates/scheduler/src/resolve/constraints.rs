//! Expands constraints: sets, tags, templates and patterns become relations between scopes.

use std::collections::BTreeMap;

use quorate_model::cib::{self, CloneChild, Constraint, Resource, ResourceSet, Rule};
use quorate_model::pattern::Names;
use quorate_model::text::Text;

use super::spec::flag;
use super::values::Reader;
use super::{
    Attributes, Catalog, Colocation, Discovery, Influence, Location, LossPolicy, Need, Order,
    OrderKind, Role, ScopeId, Selection, Subject, TicketDependency, Verb, Weight,
};
use crate::score::{self, parse_bool};

/// Adds the constraints of a configuration to a catalog that has its resources. Unknown names are skipped; `check` reports them.
pub(super) fn expand(catalog: &mut Catalog, reader: &Reader<'_>) {
    let expansion = Expansion::new(catalog, reader);
    let (mut locations, mut colocations) = (Vec::new(), Vec::new());
    let (mut orders, mut tickets) = (Vec::new(), Vec::new());
    for constraint in &reader.configuration.constraints {
        match constraint {
            Constraint::Location(it) if expansion.is_alive(it.lifetime.as_ref()) => {
                expansion.location(it, &mut locations);
            }
            Constraint::Colocation(it) if expansion.is_alive(it.lifetime.as_ref()) => {
                expansion.colocation(it, &mut colocations);
            }
            Constraint::Order(it) if expansion.is_alive(it.lifetime.as_ref()) => {
                expansion.order(it, &mut orders);
            }
            Constraint::Ticket(it) => expansion.ticket(it, &mut tickets),
            _ => {}
        }
    }
    (catalog.locations, catalog.colocations) = (locations, colocations);
    (catalog.orders, catalog.tickets) = (orders, tickets);
}

/// One side of a constraint, or a resource set.
struct Side<'c> {
    members: Vec<ScopeId>,
    sequential: bool,
    role: Option<Role>,
    set: Option<&'c ResourceSet>,
}

impl Side<'_> {
    fn extra(&self, name: &str) -> Option<&str> {
        let found = self.set?.extra.iter().find(|it| it.0 == name);
        found.map(|it| it.1.as_str())
    }

    /// The members that stand for the whole at its beginning: the first of a sequence, else all.
    fn head(&self) -> &[ScopeId] {
        match self.members.first().filter(|_| self.sequential) {
            Some(first) => std::slice::from_ref(first),
            None => &self.members,
        }
    }

    /// The same at its end.
    fn tail(&self) -> &[ScopeId] {
        match self.members.last().filter(|_| self.sequential) {
            Some(last) => std::slice::from_ref(last),
            None => &self.members,
        }
    }
}

fn role(text: Option<&String>) -> Option<Role> {
    Role::parse(text?).filter(|role| *role >= Role::Unpromoted)
}

fn truth(text: Option<&String>) -> Option<bool> {
    parse_bool(text?)
}

fn verb(text: Option<&String>) -> Option<Verb> {
    match text?.to_ascii_lowercase().as_str() {
        "start" => Some(Verb::Start),
        "stop" => Some(Verb::Stop),
        "promote" => Some(Verb::Promote),
        "demote" => Some(Verb::Demote),
        _ => None,
    }
}

fn order_kind(kind: Option<&str>, score: Option<&String>) -> Option<OrderKind> {
    Some(match kind.map(str::to_ascii_lowercase).as_deref() {
        Some("optional") => OrderKind::Optional,
        Some("serialize") => OrderKind::Serialize,
        Some(_) => OrderKind::Mandatory,
        None if score::parse(score?) == 0 => OrderKind::Optional,
        None => OrderKind::Mandatory,
    })
}

struct Expansion<'c> {
    catalog: &'c Catalog,
    reader: &'c Reader<'c>,
    /// What tags and templates stand for.
    aliases: BTreeMap<&'c str, Vec<&'c str>>,
    /// The clone or bundle around each primitive and group that is in one.
    owners: BTreeMap<&'c str, &'c str>,
    sets: BTreeMap<&'c str, &'c ResourceSet>,
}

impl<'c> Expansion<'c> {
    fn new(catalog: &'c Catalog, reader: &'c Reader<'c>) -> Self {
        let configuration = reader.configuration;
        let mut aliases: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for primitive in configuration.primitives() {
            if let Some(template) = &primitive.template {
                aliases.entry(template).or_default().push(&primitive.id);
            }
        }
        for tag in &configuration.tags {
            let references = tag.references.iter().map(String::as_str);
            aliases.entry(&tag.id).or_default().extend(references);
        }
        let mut owners = BTreeMap::new();
        for resource in &configuration.resources {
            let owner = match resource {
                Resource::Clone(clone) => {
                    if let CloneChild::Group(group) = &clone.child {
                        owners.insert(group.id.as_str(), clone.id.as_str());
                    }
                    clone.id.as_str()
                }
                Resource::Bundle(bundle) => bundle.id.as_str(),
                _ => continue,
            };
            let inner = resource.primitives().iter();
            owners.extend(inner.map(|it| (it.id.as_str(), owner)));
        }
        let sets = configuration.constraints.iter().flat_map(|it| match it {
            Constraint::Location(it) => &it.sets,
            Constraint::Colocation(it) => &it.sets,
            Constraint::Order(it) => &it.sets,
            Constraint::Ticket(it) => &it.sets,
        });
        let sets = sets.filter(|set| set.id_ref.is_none());
        Expansion {
            catalog,
            reader,
            aliases,
            owners,
            sets: sets.map(|set| (set.id.as_str(), set)).collect(),
        }
    }

    fn is_alive(&self, lifetime: Option<&Rule>) -> bool {
        let condition = self.reader.condition(lifetime, &Subject::default());
        condition.holds(&Attributes::new())
    }

    /// The scope of a resource. What is cloned stands for its clone.
    fn resource(&self, name: &str) -> Option<ScopeId> {
        (self.catalog).scope_named(self.owners.get(name).unwrap_or(&name))
    }

    fn named(&self, name: &str) -> Vec<ScopeId> {
        if let Some(scope) = self.resource(name) {
            return vec![scope];
        }
        let meant = self.aliases.get(name).into_iter().flatten();
        let mut scopes: Vec<_> = meant.filter_map(|it| self.resource(it)).collect();
        scopes.dedup();
        scopes
    }

    fn side(&self, name: Option<&String>, written_role: Option<&String>) -> Side<'c> {
        Side {
            members: name.map_or_else(Vec::new, |name| self.named(name)),
            sequential: false,
            role: role(written_role),
            set: None,
        }
    }

    fn sides(&self, sets: &'c [ResourceSet]) -> Vec<Side<'c>> {
        let sets = sets.iter().filter_map(|set| match &set.id_ref {
            Some(id) => self.sets.get(id.as_str()).copied(),
            None => Some(set),
        });
        sets.map(|set| Side {
            members: set.members.iter().flat_map(|it| self.named(it)).collect(),
            sequential: truth(set.sequential.as_ref()) != Some(false),
            role: role(set.role.as_ref()),
            set: Some(set),
        })
        .collect()
    }

    fn location(&self, written: &'c cib::Location, into: &mut Vec<Location>) {
        let own_role = role(written.role.as_ref());
        let mut sides = self.sides(&written.sets);
        sides.push(self.side(written.resource.as_ref(), None));
        for side in &sides {
            for scope in &side.members {
                self.locate(written, *scope, side.role.or(own_role), &[], into);
            }
        }
        if let Some(names) = written.pattern.as_deref().and_then(Names::parse) {
            for root in &self.catalog.roots {
                if let Some(captures) = names.find(&self.catalog.scope(*root).name) {
                    self.locate(written, *root, own_role, &captures, into);
                }
            }
        }
    }

    fn locate(
        &self,
        written: &cib::Location,
        scope: ScopeId,
        outer_role: Option<Role>,
        captures: &[String],
        into: &mut Vec<Location>,
    ) {
        let fixed = |text: &str| Weight::Fixed(self.catalog.cluster.colors.score(text));
        let location = |rule, role, nodes, weight| Location {
            id: (&written.id).into(),
            rule,
            scope,
            role,
            nodes,
            weight,
            discovery: match written.discovery.as_deref() {
                Some("never") => Discovery::Never,
                Some("exclusive") => Discovery::Exclusive,
                _ => Discovery::Always,
            },
        };
        if let (Some(node), Some(score)) = (&written.node, &written.score) {
            let node = self.catalog.node_named(node).map(Selection::Node);
            into.extend(node.map(|node| location(None, outer_role, node, fixed(score))));
            return;
        }
        let entry = self.catalog.scope(scope);
        let spec = entry.unit().map(|unit| &self.catalog.unit(unit).spec);
        let subject = Subject {
            parameters: spec.map(|spec| &spec.parameters),
            meta: Some(&entry.meta),
            captures,
            ..Subject::default()
        };
        for rule in written.rules.iter().map(|rule| self.reader.meant(rule)) {
            let weight = match (&rule.score, &rule.score_attribute) {
                (Some(score), _) => fixed(score),
                (None, Some(name)) => Weight::Attribute(subject.expand(name)),
                (None, None) => continue,
            };
            let nodes = Selection::Matching(self.reader.condition(Some(rule), &subject));
            let role = role(rule.role.as_ref()).or(outer_role);
            into.push(location(Some((&rule.id).into()), role, nodes, weight));
        }
    }

    fn colocation(&self, written: &'c cib::Colocation, into: &mut Vec<Colocation>) {
        let score = written.score.as_deref().map_or(0, score::parse);
        let attribute = written.node_attribute.as_ref().filter(|it| *it != "#uname");
        let mut add = |dependent: (ScopeId, &Side<'_>), primary: (ScopeId, &Side<'_>), score| {
            let critical = flag(&self.catalog.scope(dependent.0).meta, "critical");
            let influence = truth(written.influence.as_ref()).or(critical);
            into.extend(
                (score != 0 && dependent.0 != primary.0).then(|| Colocation {
                    id: (&written.id).into(),
                    dependent: dependent.0,
                    primary: primary.0,
                    dependent_role: dependent.1.role,
                    primary_role: primary.1.role,
                    score,
                    attribute: attribute.map(Text::from),
                    influence: Influence::of(influence.unwrap_or(true)),
                }),
            );
        };
        let mut sides = self.sides(&written.sets);
        if sides.is_empty() {
            // Only one side of a colocation may be a template or a tag.
            let mut names = [&written.resource, &written.with].into_iter().flatten();
            if names.all(|name| self.resource(name).is_none()) {
                return;
            }
            sides.push(self.side(written.resource.as_ref(), written.role.as_ref()));
            sides.push(self.side(written.with.as_ref(), written.with_role.as_ref()));
        }
        for (index, side) in sides.iter().enumerate() {
            let own = side.set.and_then(|set| set.score.as_deref());
            let own = own.map_or(score, score::parse);
            let is_reversed = side.extra("ordering").is_some_and(|it| it != "group");
            for (at, member) in side.members.iter().enumerate().filter(|_| side.sequential) {
                // Being together is transitive, being apart is not.
                let from = if own > 0 { at.saturating_sub(1) } else { 0 };
                for earlier in &side.members[from..at] {
                    if is_reversed && own > 0 {
                        add((*earlier, side), (*member, side), own);
                    } else {
                        add((*member, side), (*earlier, side), own);
                    }
                }
            }
            let Some(next) = sides.get(index + 1) else {
                continue;
            };
            for dependent in side.head() {
                for primary in next.tail() {
                    add((*dependent, side), (*primary, next), score);
                }
            }
        }
    }

    fn order(&self, written: &'c cib::Order, into: &mut Vec<Order>) {
        let kind = order_kind(written.kind.as_deref(), written.score.as_ref());
        let kind = kind.unwrap_or(OrderKind::Mandatory);
        let symmetrical = truth(written.symmetrical.as_ref()) != Some(false);
        let first_action = verb(written.first_action.as_ref()).unwrap_or(Verb::Start);
        let mut sides = self.sides(&written.sets);
        let action = |side: &Side<'_>| verb(side.set?.action.as_ref());
        let mut actions: Vec<_> = (sides.iter())
            .map(|side| action(side).unwrap_or(first_action))
            .collect();
        if sides.is_empty() {
            sides.push(self.side(written.first.as_ref(), None));
            sides.push(self.side(written.then.as_ref(), None));
            let then_action = verb(written.then_action.as_ref());
            actions = vec![first_action, then_action.unwrap_or(first_action)];
        }
        let need = |first: ScopeId| {
            let copies = self.catalog.scope(first).copies();
            match (truth(written.require_all.as_ref()), copies) {
                (Some(false), Some(_)) => Need::Instances(1),
                (Some(false), None) => Need::Any,

                _ => Need::of(self.catalog, first),
            }
        };
        let order = |first: &[ScopeId], then, (first_action, then_action), kind| Order {
            id: (&written.id).into(),
            first: first.to_vec(),
            first_action,
            then,
            then_action,
            kind,
            symmetrical: symmetrical && kind != OrderKind::Serialize,
            need: need(first[0]),
        };
        for (index, side) in sides.iter().enumerate() {
            let own = order_kind(
                side.extra("kind"),
                side.set.and_then(|it| it.score.as_ref()),
            );
            let own = own.unwrap_or(kind);
            let both = (actions[index], actions[index]);
            for (at, member) in side.members.iter().enumerate() {
                // Members that take turns must do so even if one between them has nothing to do.
                let from = match own {
                    OrderKind::Serialize if side.set.is_some() => 0,
                    _ if side.sequential => at.saturating_sub(1),
                    _ => at,
                };
                let earlier = side.members[from..at].iter();
                into.extend(earlier.map(|first| order(&[*first], *member, both, own)));
            }
            let Some(next) = sides.get(index + 1) else {
                continue;
            };
            let both = (actions[index], actions[index + 1]);
            let require_all = side.set.and_then(|set| truth(set.require_all.as_ref()));
            let require_all = truth(written.require_all.as_ref()).or(require_all);
            if side.set.is_some() && require_all == Some(false) && !side.members.is_empty() {
                into.extend(next.members.iter().map(|then| Order {
                    need: Need::Any,
                    ..order(&side.members, *then, both, kind)
                }));
                continue;
            }
            // A set stands for its ends only if `sequential` is written out.
            let is_chain = |side: &Side<'_>| side.set.is_some_and(|set| set.sequential.is_some());
            for first in if is_chain(side) {
                side.tail()
            } else {
                &side.members
            } {
                let later = if is_chain(next) {
                    next.head()
                } else {
                    &next.members
                }
                .iter();
                into.extend(later.map(|then| order(&[*first], *then, both, kind)));
            }
        }
    }

    fn ticket(&self, written: &'c cib::TicketConstraint, into: &mut Vec<TicketDependency>) {
        let mut sides = self.sides(&written.sets);
        sides.push(self.side(written.resource.as_ref(), written.role.as_ref()));
        for side in &sides {
            let loss = match written.loss_policy.as_deref() {
                Some("fence") if self.catalog.cluster.fencing => LossPolicy::Fence,
                Some("freeze") => LossPolicy::Freeze,
                Some("demote") => LossPolicy::Demote,
                None if side.role == Some(Role::Promoted) => LossPolicy::Demote,
                _ => LossPolicy::Stop,
            };
            into.extend(side.members.iter().map(|scope| TicketDependency {
                id: (&written.id).into(),
                ticket: (&written.ticket).into(),
                scope: *scope,
                role: side.role,
                loss,
            }));
        }
    }
}
