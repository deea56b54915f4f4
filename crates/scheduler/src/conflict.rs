//! Finds constraints that keep a cluster from settling.
//!
//! An agent sets a promotion score only while its instance runs. A placement that depends on the promoted role can therefore
//! stop the instance, lose the score, and be undone by the next plan.

use std::collections::BTreeSet;

use quorate_model::cib::{Cib, Configuration, Constraint};

use crate::Options;
use crate::converge::{STEPS_MAX, all_up, carry_out, is_empty};
use crate::decision::Situation;
use crate::event::{set_property, set_transient, state_of};
use crate::plan::{ActionKind, Plan};
use crate::resolve::{Catalog, ScopeId, resolve};
use crate::source::{configured_id, constraint_id};

/// The most constraints that are tried one by one.
const TRIED_MAX: usize = 64;

/// A configuration under which the cluster never settles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    /// The primitives that are stopped or demoted again and again.
    pub resources: Vec<String>,
    /// The constraints involved. If removing a single one lets the cluster settle, exactly those for which that is true.
    pub constraints: Vec<String>,
}

/// Starts a configuration on paper, with all nodes up, and reports if that never ends.
#[must_use]
pub fn find(configuration: &Configuration, options: &Options) -> Option<Conflict> {
    let relates = |it: &Constraint| match it {
        Constraint::Location(location) => !location.rules.is_empty(),
        Constraint::Colocation(_) | Constraint::Order(_) => true,
        Constraint::Ticket(_) => false,
    };
    if !configuration.constraints.iter().any(relates) {
        return None;
    }
    let mut start = all_up(Cib {
        configuration: configuration.clone(),
        ..Cib::default()
    });
    // Nothing runs yet, so probes would only cost time.
    set_property(&mut start, "enable-startup-probes", "false");
    let resources = restless(start.clone(), options)?;
    let involved = constraints_on(&resolve(configuration, options.now), &resources);
    let settles_without = |id: &&String| {
        let mut cib = start.clone();
        cib.configuration
            .constraints
            .retain(|it| constraint_id(it) != *id);
        restless(cib, options).is_none()
    };
    let decisive: Vec<String> = involved
        .iter()
        .take(TRIED_MAX)
        .filter(settles_without)
        .cloned()
        .collect();
    Some(Conflict {
        resources: resources.into_iter().collect(),
        constraints: if decisive.is_empty() {
            involved
        } else {
            decisive
        },
    })
}

/// The primitives that are still being taken down long after the start, if there are any.
fn restless(mut cib: Cib, options: &Options) -> Option<BTreeSet<String>> {
    let catalog = resolve(&cib.configuration, options.now);
    let mut resources = BTreeSet::new();
    for round in 0..2 * STEPS_MAX {
        let plan = Situation::new(&catalog, &cib, options).decide().plan();
        if is_empty(&plan) {
            return None;
        }
        let late = plan.actions.iter().filter(|action| {
            round >= STEPS_MAX && matches!(action.kind, ActionKind::Stop | ActionKind::Demote)
        });
        resources.extend(
            late.filter_map(|it| Some(configured_id(&it.resource.as_ref()?.id).to_owned())),
        );
        carry_out(&plan, &mut cib, options, &BTreeSet::new());
        set_promotion_scores(&plan, &catalog, &mut cib);
    }
    (!resources.is_empty()).then_some(resources)
}

/// Does what the agents of promotable resources do: a running instance has a score, a promoted one a higher score.
fn set_promotion_scores(plan: &Plan, catalog: &Catalog, cib: &mut Cib) {
    for action in &plan.actions {
        let node = action.node.as_deref().and_then(|it| catalog.node_named(it));
        let (Some(resource), Some(node)) = (&action.resource, node.map(|it| catalog.node(it)))
        else {
            continue;
        };
        if !action.meta.iter().any(|it| it.0 == "promoted_max") {
            continue;
        }
        let name = format!("master-{}", resource.instance);
        match action.kind {
            ActionKind::Start | ActionKind::Demote => {
                set_transient(cib, &node.id, &node.name, &name, "5");
            }
            ActionKind::Promote => set_transient(cib, &node.id, &node.name, &name, "10"),
            ActionKind::Stop => {
                let sets = state_of(cib, &node.id, &node.name).transient.iter_mut();
                sets.for_each(|set| set.pairs.retain(|pair| pair.name != name));
            }
            _ => {}
        }
    }
}

/// The ids of the constraints that name one of these primitives, or something around it.
fn constraints_on(catalog: &Catalog, primitives: &BTreeSet<String>) -> Vec<String> {
    let units = catalog.units.iter();
    let units = units.filter(|unit| primitives.contains(unit.spec.id.as_str()));
    let roots: BTreeSet<ScopeId> = units.map(|unit| unit.root).collect();
    let is_named = |scope: &ScopeId| roots.contains(&catalog.root_of(*scope));
    let colocations =
        (catalog.colocations.iter()).filter(|it| [it.dependent, it.primary].iter().any(is_named));
    let orders =
        (catalog.orders.iter()).filter(|it| it.first.iter().chain([&it.then]).any(is_named));
    let locations = catalog.locations.iter().filter(|it| is_named(&it.scope));
    let ids = (colocations.map(|it| &it.id))
        .chain(orders.map(|it| &it.id))
        .chain(locations.map(|it| &it.id));
    let mut seen = BTreeSet::new();
    ids.filter(|id| seen.insert(*id))
        .map(ToString::to_string)
        .collect()
}
