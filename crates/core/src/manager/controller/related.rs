//! Which resources a decision about one resource can affect, according to the configuration.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::cib::{AttributeSet, Configuration, Constraint, Resource, ResourceSet, SetKind};

use crate::manager::runner::Components;
use crate::state::ClusterState;

/// A top-level resource (primitive, group, clone or bundle), by its position in the configuration.
pub(super) type Top = usize;

/// The top-level resources and the constraints between them.
pub(super) struct Related<'c> {
    /// By the id of a resource, tag or template: the top-level resources that it stands for.
    tops: BTreeMap<&'c str, Vec<Top>>,
    /// The resources that each order constraint names.
    orders: Vec<Vec<Top>>,
    /// The same for colocations. Resources that compete for node capacity count as one colocation.
    colocations: Vec<Vec<Top>>,
}

impl<'c> Related<'c> {
    pub(super) fn new(state: &'c ClusterState) -> Self {
        let configuration = &state.configuration;
        let mut related = Self {
            tops: tops(configuration),
            orders: Vec::new(),
            colocations: Vec::new(),
        };
        let all_sets = configuration.constraints.iter().flat_map(sets);
        let sets_by_id: BTreeMap<&str, &ResourceSet> = all_sets
            .filter(|set| set.id_ref.is_none())
            .map(|set| (set.id.as_str(), set))
            .collect();
        for constraint in &configuration.constraints {
            let (one, other, list) = match constraint {
                Constraint::Order(it) => (&it.first, &it.then, &mut related.orders),
                Constraint::Colocation(it) => (&it.resource, &it.with, &mut related.colocations),
                Constraint::Location(_) | Constraint::Ticket(_) => continue,
            };
            let members = sets(constraint).iter().flat_map(|set| {
                let referenced = set.id_ref.as_deref().and_then(|id| sets_by_id.get(id));
                &referenced.copied().unwrap_or(set).members
            });
            let ids = one.iter().chain(other).chain(members);
            let tops = ids.filter_map(|id| related.tops.get(id.as_str()));
            list.push(tops.flatten().copied().collect());
        }
        let strategy = state.option("placement-strategy");
        if strategy.is_some_and(|strategy| strategy != "default") {
            related.colocations.push(using_capacity(configuration));
        }
        related
    }

    /// The top-level resource that contains a primitive; `None` if that is not configured.
    pub(super) fn top_of(&self, primitive: &str) -> Option<Top> {
        self.tops.get(primitive)?.first().copied()
    }

    /// These resources, and all that a chain of orders and colocations connects to them.
    pub(super) fn connected(&self, mut found: BTreeSet<Top>) -> BTreeSet<Top> {
        let mut constraints: Vec<&[Top]> = Vec::new();
        let mut naming: BTreeMap<Top, Vec<usize>> = BTreeMap::new();
        for named in self.orders.iter().chain(&self.colocations) {
            for top in named {
                naming.entry(*top).or_default().push(constraints.len());
            }
            constraints.push(named);
        }
        let mut work: Vec<Top> = found.iter().copied().collect();
        while let Some(top) = work.pop() {
            for constraint in naming.remove(&top).unwrap_or_default() {
                let named = std::mem::take(&mut constraints[constraint]);
                work.extend(named.iter().filter(|top| found.insert(**top)));
            }
        }
        found
    }

    /// All connected sets at once.
    pub(super) fn components(&self) -> Components<'c> {
        // A union-find forest; a root has no entry.
        let mut parents: BTreeMap<Top, Top> = BTreeMap::new();
        let root = |parents: &BTreeMap<Top, Top>, mut top| {
            while let Some(parent) = parents.get(&top) {
                top = *parent;
            }
            top
        };
        for named in self.orders.iter().chain(&self.colocations) {
            let roots: BTreeSet<Top> = named.iter().map(|top| root(&parents, *top)).collect();
            if let Some(first) = roots.first() {
                parents.extend(roots.iter().skip(1).map(|other| (*other, *first)));
            }
        }
        let ids = self.tops.iter();
        ids.filter_map(|(id, tops)| Some((*id, root(&parents, *tops.first()?))))
            .collect()
    }

    /// A resource, and those that share an order constraint with it.
    pub(super) fn ordered_with(&self, top: Top) -> BTreeSet<Top> {
        let orders = self.orders.iter().filter(|named| named.contains(&top));
        orders.flatten().copied().chain([top]).collect()
    }
}

fn sets(constraint: &Constraint) -> &[ResourceSet] {
    match constraint {
        Constraint::Order(order) => &order.sets,
        Constraint::Colocation(colocation) => &colocation.sets,
        Constraint::Location(_) | Constraint::Ticket(_) => &[],
    }
}

fn tops(configuration: &Configuration) -> BTreeMap<&str, Vec<Top>> {
    let mut tops: BTreeMap<&str, Vec<Top>> = BTreeMap::new();
    for (top, resource) in configuration.resources.iter().enumerate() {
        let members = resource.primitives().iter();
        let templates = members.filter_map(|member| member.template.as_deref());
        for id in resource.ids().chain(templates) {
            tops.entry(id).or_default().push(top);
        }
    }
    for tag in &configuration.tags {
        let tagged = tag.references.iter().filter_map(|id| tops.get(id.as_str()));
        let tagged = tagged.flatten().copied().collect();
        tops.entry(&tag.id).or_insert(tagged);
    }
    tops
}

/// Resources that have a utilization, or may inherit one from a template.
fn using_capacity(configuration: &Configuration) -> Vec<Top> {
    let has = |sets: &[AttributeSet]| sets.iter().any(|set| set.kind == SetKind::Utilization);
    let uses = |resource: &Resource| {
        let mut members = resource.primitives().iter();
        members.any(|member| has(&member.sets) || member.template.is_some())
            || matches!(resource, Resource::Group(group) if has(&group.sets))
            || matches!(resource, Resource::Clone(clone) if has(&clone.sets))
    };
    let all = configuration.resources.iter().enumerate();
    all.filter_map(|(top, resource)| uses(resource).then_some(top))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which of the primitives are connected to `db`, with these further statements.
    fn connected(statements: &str) -> Vec<&'static str> {
        let text = format!(
            "primitive db ocf:t:db utilization cpu=1\nclone c db meta promotable=true\n\
             rsc_template t ocf:t:web\nprimitive web @t\n\
             primitive ip ocf:t:ip\nprimitive app ocf:t:app\ngroup g ip app\n\
             primitive vm ocf:t:vm utilization cpu=2\n{statements}\n"
        );
        let (document, problems) = quorate_model::crm::parse(&text);
        assert!(problems.is_empty(), "{problems:?}");
        let state = ClusterState {
            configuration: document.into_configuration(),
            ..ClusterState::default()
        };
        let related = Related::new(&state);
        let found = related.connected(related.top_of("db").into_iter().collect());
        let is_found = |id: &&str| related.top_of(id).is_some_and(|top| found.contains(&top));
        let all = ["web", "ip", "app", "vm"];
        let components = related.components();
        for id in all {
            assert_eq!(components[id] == components["db"], is_found(&id), "{id}");
        }
        all.into_iter().filter(is_found).collect()
    }

    #[test]
    fn constraints_connect_resources_in_every_form() {
        let cases: [(&str, &[&str]); 7] = [
            ("location l vm 5: n1", &[]),
            ("colocation x inf: ip c:Promoted", &["ip", "app"]),
            ("order o Mandatory: vm c", &["vm"]),
            ("order o Mandatory: c:promote ( vm web )", &["web", "vm"]),
            (
                "tag all g\norder o Mandatory: c all\ncolocation x -inf: vm app",
                &["ip", "app", "vm"],
            ),
            ("order o Mandatory: c t", &["web"]),
            ("property placement-strategy=balanced", &["web", "vm"]),
        ];
        for (statements, expected) in cases {
            assert_eq!(connected(statements), expected, "{statements}");
        }
    }
}
