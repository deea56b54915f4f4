//! Plans only the components that an event concerns.
//!
//! A component is *at rest* if a full plan found nothing to do for it, it has no failure, and none of its choices depended on
//! the load of the nodes. It stays at rest while its histories and the nodes do not change. The other components are planned
//! as an excerpt of the catalog, with the load that those at rest put on the nodes. The plan equals the full one.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_model::cib::Cib;
use quorate_model::status::{ResourceHistory, Status};

use crate::Options;
use crate::decision::{Decision, Situation};
use crate::observe::{NodeState, Observed, Presence, Recovery, owner_named};
use crate::plan::{Placement, Plan};
use crate::resolve::{Catalog, Excerpt, NodeId, ScopeId, UnitId, failed_resource};
use crate::sequence::Work;

/// What a full plan has shown to be at rest.
#[derive(Debug)]
pub(crate) struct Rest {
    options: Options,
    status: Status,
    /// Without the units.
    observed: Observed,
    /// By scope: its component.
    components: Vec<ScopeId>,
    /// By component.
    is_restless: Vec<bool>,
    turns: Vec<(ScopeId, Option<NodeId>)>,
    placements: Vec<Arc<Placement>>,
}

impl Rest {
    /// `None` if too little is at rest, or if something concerns a whole node.
    pub fn of(decision: &Decision<'_>, plan: &Plan) -> Option<Self> {
        let Situation {
            cib,
            options,
            catalog,
            observed,
        } = &decision.situation;
        if !is_calm(&decision.situation) {
            return None;
        }
        let components = catalog.components()?;
        let mut is_restless = vec![false; components.len()];
        let mut disturb = |unit: UnitId| {
            is_restless[components[catalog.unit(unit).scope.index()].index()] = true;
        };
        for step in &decision.schedule.steps {
            match step.work {
                Work::Task(unit, ..) | Work::Implied(unit, ..) => disturb(unit),
                Work::Barrier => {}
                _ => return None,
            }
        }
        (decision.schedule.changes.iter()).for_each(|it| disturb(it.unit));
        (catalog.unit_ids())
            .filter(|it| decision.desired.is_sensitive[it.index()] || !is_plain(observed, *it))
            .for_each(disturb);
        is_worthwhile(&components, &is_restless).then(|| Rest {
            options: (*options).clone(),
            status: cib.status.clone(),
            observed: observed.of_cluster(),
            components,
            is_restless,
            turns: decision.desired.turns.clone(),
            placements: plan.placements.clone(),
        })
    }

    /// The plan for the same configuration, whose catalog this is. `None` if a full plan is needed.
    pub fn plan(&self, catalog: &Catalog, cib: &Cib, options: &Options) -> Option<Plan> {
        if options.manages_all != self.options.manages_all || options.now < self.options.now {
            return None;
        }
        let is_restless = self.restless(catalog, &cib.status)?;
        if !is_worthwhile(&self.components, &is_restless) {
            return None;
        }
        let excerpt = catalog.excerpt(|scope| is_restless[self.components[scope.index()].index()]);
        let mut situation = Situation::new(&excerpt.catalog, cib, options);
        if !is_calm(&situation) || !is_same_cluster(&self.observed, &situation.observed) {
            return None;
        }
        situation.observed.taken_before = self.taken_before(&excerpt);
        let mut plan = situation.decide().plan();
        let planned = std::mem::replace(&mut plan.placements, self.placements.clone());
        for (unit, placement) in excerpt.units.iter().zip(planned) {
            plan.placements[unit.index()] = placement;
        }
        Some(plan)
    }

    /// By component: it was not at rest, or has changed since. `None` if a change belongs to no component.
    fn restless(&self, catalog: &Catalog, status: &Status) -> Option<Vec<bool>> {
        if status.nodes.len() != self.status.nodes.len() {
            return None;
        }
        let mut is_restless = self.is_restless.clone();
        let mut disturb = |name: &str| {
            let scope = catalog.unit(owner_named(catalog, name)?).scope;
            is_restless[self.components[scope.index()].index()] = true;
            Some(())
        };
        for (old, new) in self.status.nodes.iter().zip(&status.nodes) {
            if (&old.id, &old.uname) != (&new.id, &new.uname) {
                return None;
            }
            changed(&old.resources, &new.resources).try_for_each(&mut disturb)?;
            let pairs = new.transient.iter().flat_map(|set| &set.pairs);
            // The fail count of a resource that is not configured means nothing.
            for name in pairs.filter_map(|it| failed_resource(&it.name)) {
                disturb(name);
            }
        }
        Some(is_restless)
    }

    fn taken_before(&self, excerpt: &Excerpt) -> Vec<Vec<NodeId>> {
        let mut before = vec![Vec::new(); excerpt.catalog.scopes.len()];
        let mut taken = Vec::new();
        for (item, node) in &self.turns {
            match excerpt.scopes[item.index()] {
                Some(inside) => before[inside.index()].append(&mut taken),
                None => taken.extend(*node),
            }
        }
        before
    }
}

/// Whether at least half of the scopes are at rest. Otherwise a full plan costs little more, and shows what is at rest now.
fn is_worthwhile(components: &[ScopeId], is_restless: &[bool]) -> bool {
    let restless = components.iter().filter(|it| is_restless[it.index()]);
    2 * restless.count() <= components.len()
}

/// No node is fenced or shuts down, nothing has been removed, and the caller adds nothing.
fn is_calm(situation: &Situation<'_>) -> bool {
    let is_calm = |node: &NodeState| {
        node.unclean.is_none() && (node.shutdown.is_none() || node.presence == Presence::Offline)
    };
    matches!(situation.catalog, Cow::Borrowed(_))
        && situation.options.owed.is_empty()
        && situation.options.to_probe.is_empty()
        && situation.observed.nodes.iter().all(is_calm)
}

/// Whether a unit is simply active or stopped, so that time alone changes nothing for it.
fn is_plain(observed: &Observed, unit: UnitId) -> bool {
    let state = observed.unit(unit);
    // The instances of a clone share their records.
    let has_failures = observed.owner(unit) == unit
        && observed
            .records(unit)
            .iter()
            .any(|it| !it.failures.is_empty() || it.fail_count > 0 || it.last_failure.is_some());
    !(has_failures || state.failed || state.blocked || state.is_multiple)
        && state.recovery == Recovery::None
        && state.pending.is_none()
        && state.migration.is_none()
}

/// Whether quorum, tickets and nodes are the same, apart from fail counts.
fn is_same_cluster(old: &Observed, new: &Observed) -> bool {
    let is_same = |(old, new): (&NodeState, &NodeState)| {
        let general = |node: &NodeState| {
            let mut node = node.clone();
            (node.attributes).retain(|name, _| failed_resource(name).is_none());
            node
        };
        old == new || general(old) == general(new)
    };
    (old.has_quorum, old.leader, &old.tickets) == (new.has_quorum, new.leader, &new.tickets)
        && old.nodes.iter().zip(&new.nodes).all(is_same)
}

/// The ids of the histories of one node that were added, removed, moved or changed.
fn changed<'a>(
    mut old: &'a [ResourceHistory],
    mut new: &'a [ResourceHistory],
) -> impl Iterator<Item = &'a str> {
    let mut remaining: Option<BTreeSet<&str>> = None;
    std::iter::from_fn(move || {
        loop {
            let takes_old = match (old.first(), new.first()) {
                (Some(a), Some(b)) if a.id == b.id => {
                    (old, new) = (&old[1..], &new[1..]);
                    if a == b {
                        continue;
                    }
                    return Some(a.id.as_str());
                }
                (Some(a), Some(_)) => {
                    let ids = || new.iter().map(|it| it.id.as_str()).collect();
                    !remaining.get_or_insert_with(ids).contains(a.id.as_str())
                }
                (first, _) => first.is_some(),
            };
            let list = if takes_old { &mut old } else { &mut new };
            return list.split_off_first().map(|it| it.id.as_str());
        }
    })
}
