//! Compares where a service runs before and after a fault.

use std::collections::{BTreeMap, BTreeSet};

use super::{Fault, Survival};
use crate::budget::{Fault as Timed, Timers};
use crate::decision::Situation;
use crate::outage::back_ms;
use crate::plan::{ActionKind, Plan};
use crate::resolve::{Catalog, NodeId, Role};
use crate::source::configured_id;
use quorate_model::text::Text;

/// The role of a primitive on each working node on which it is active.
type Roles = BTreeMap<NodeId, Role>;

/// Where the primitives of one service run.
#[derive(Default)]
pub(super) struct Footprint {
    primitives: BTreeMap<Text, Roles>,
}

impl Footprint {
    /// What stays on a node without its service link serves no client.
    pub fn leave_out_unlinked(&mut self, situation: &Situation<'_>, faults: &[Fault]) {
        let is_unlinked = |id: NodeId| {
            faults.iter().any(|it| matches!(it, Fault::ServiceLink(node) if situation.catalog.node(id).name.as_str() == node))
        };
        for roles in self.primitives.values_mut() {
            roles.retain(|id, _| !is_unlinked(*id));
        }
    }

    pub fn of(situation: &Situation<'_>, service: &str) -> Self {
        let (catalog, observed) = (&situation.catalog, &situation.observed);
        let mut footprint = Footprint::default();
        let scope = catalog.scope_named(service).map(|it| catalog.scope(it));
        for &unit in scope.iter().flat_map(|it| &it.units) {
            let active = observed.unit(unit).active.iter().copied();
            let roles = footprint
                .primitives
                .entry(catalog.unit(unit).spec.id.clone());
            (roles.or_default()).extend(active.filter(|it| observed.node(it.0).is_reachable()));
        }
        footprint
    }

    /// The names of the nodes, with `*` where an instance is promoted.
    pub fn nodes(&self, catalog: &Catalog) -> Vec<String> {
        let names = self.primitives.values().flatten().map(|(node, role)| {
            let mark = if *role == Role::Promoted { "*" } else { "" };
            format!("{}{mark}", catalog.node(*node).name)
        });
        names.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Whether a primitive of this service runs nowhere.
    pub fn lacks(&self, primitive: &str) -> bool {
        self.primitives.get(primitive).is_some_and(Roles::is_empty)
    }
}

/// A fault, and the plans that followed it.
pub(super) struct Recovery<'a> {
    catalog: &'a Catalog,
    settings: &'a Timers<'a>,
    faults: &'a [Fault],
    steps: &'a [Plan],
    /// The nodes that were lost or fenced.
    down: BTreeSet<&'a str>,
    /// The primitives that failed, or were stopped, demoted or migrated, each with the node.
    interrupted: BTreeSet<(&'a str, &'a str)>,
    /// Milliseconds until the fault is detected, and for fencing.
    timers: std::cell::OnceCell<(u64, u64)>,
}

impl<'a> Recovery<'a> {
    /// `steps` followed the last of the faults.
    pub fn new(
        catalog: &'a Catalog,
        settings: &'a Timers<'a>,
        faults: &'a [Fault],
        steps: &'a [Plan],
    ) -> Self {
        let (mut down, mut interrupted) = (BTreeSet::new(), BTreeSet::new());
        match faults.last() {
            Some(Fault::Node(node) | Fault::Power(node) | Fault::ServiceLink(node)) => {
                down.extend([node.as_str()]);
            }
            Some(Fault::Resource { resource, node } | Fault::Hang { resource, node, .. }) => {
                interrupted.extend([(resource.as_str(), node.as_str())]);
            }
            _ => {}
        }
        for action in steps.iter().flat_map(|plan| &plan.actions) {
            let node = action.node.as_deref();
            match action.kind {
                ActionKind::Fence => down.extend(node),
                ActionKind::Stop | ActionKind::Demote | ActionKind::MigrateTo => {
                    let primitive = action.resource.as_ref().map(|it| configured_id(&it.id));
                    interrupted.extend(primitive.zip(node));
                }
                _ => {}
            }
        }
        Recovery {
            catalog,
            settings,
            faults,
            steps,
            down,
            interrupted,
            timers: std::cell::OnceCell::new(),
        }
    }

    /// What became of a service. Times are given for single faults only.
    pub fn survival(&self, before: &Footprint, after: &Footprint) -> Survival {
        let mut ran = before
            .primitives
            .iter()
            .filter(|it| !it.1.is_empty())
            .peekable();
        if ran.peek().is_none() {
            return Survival::NotRunning;
        }
        let is_single = self.faults.len() == 1;
        let (mut left, mut of, mut away_ms, mut is_touched) = (0, 0, 0, false);
        for (primitive, was) in ran {
            // Of a promotable clone, the promoted instances are the service.
            let is_served = |is: &&Roles| is.values().max() >= was.values().max();
            let Some(is) = after.primitives.get(primitive).filter(is_served) else {
                return Survival::Lost;
            };
            if was.len().saturating_sub(is.len()) > of - left {
                (left, of) = (is.len(), was.len());
            }
            let is_interrupted = |node: &NodeId| {
                let node = self.catalog.node(*node).name.as_str();
                self.down.contains(node) || self.interrupted.contains(&(primitive.as_str(), node))
            };
            let (was_on, is_on) = (serving(was), serving(is));
            is_touched |= was_on != is_on || was_on.iter().any(is_interrupted);
            if is_single && was_on.intersection(&is_on).all(is_interrupted) {
                away_ms = away_ms.max(self.away_ms(primitive));
            }
        }
        if of > left {
            Survival::Fewer { left, of, away_ms }
        } else if is_touched && (away_ms > 0 || !is_single) {
            Survival::Away { away_ms }
        } else {
            Survival::Untouched
        }
    }

    fn away_ms(&self, primitive: &str) -> u64 {
        let &(detection_ms, fencing_ms) = self.timers.get_or_init(|| {
            let timed = |id, fault| self.settings.budget(id, &fault).unwrap_or_default();
            let lost = timed(primitive, Timed::NodeLost);
            let detection_ms = match self.faults.last() {
                Some(Fault::Resource { resource, .. }) => {
                    timed(resource, Timed::ProcessDied { watched: false }).detection_ms
                }
                Some(Fault::Hang {
                    restarted_after_ms, ..
                }) => *restarted_after_ms,
                _ => lost.detection_ms,
            };
            (detection_ms, lost.fencing_ms)
        });
        detection_ms.saturating_add(back_ms(self.steps, fencing_ms, primitive).unwrap_or(0))
    }
}

/// The nodes with the highest role.
fn serving(roles: &Roles) -> BTreeSet<NodeId> {
    let best = roles.values().max();
    let nodes = roles.iter().filter(|it| Some(it.1) == best);
    nodes.map(|it| *it.0).collect()
}
