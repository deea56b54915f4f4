//! Applies one fault and lets the cluster settle. No fault changes the configuration, so it is resolved only once.

use std::collections::BTreeSet;

use quorate_model::cib::Cib;

use super::survival::{Footprint, Recovery};
use super::{Fault, Outcome, ServiceOutcome, Surroundings, Survival};
use crate::Options;
use crate::budget::Timers;
use crate::converge::settle_with;
use crate::decision::Situation;
use crate::event::{Event, NodeChange, apply, count_votes, fail};
use crate::explain::Reader;
use crate::plan::ActionKind;
use crate::reasons::Reasons;
use crate::resolve::{Catalog, NoQuorum, NodeKind, Role};
use crate::rest::Rest;

/// A settled cluster on which faults are tried.
pub(super) struct Trial<'a> {
    catalog: &'a Catalog,
    base: Situation<'a>,
    rest: Option<Rest>,
    timers: Timers<'a>,
    options: &'a Options,
    surroundings: &'a Surroundings,
    services: &'a [String],
    /// By service.
    before: Vec<Footprint>,
}

impl<'a> Trial<'a> {
    pub fn new(
        catalog: &'a Catalog,
        base: &'a Cib,
        options: &'a Options,
        surroundings: &'a Surroundings,
        services: &'a [String],
    ) -> Self {
        let decision = Situation::new(catalog, base, options).decide();
        let rest = Rest::of(&decision, &decision.plan());
        let base = decision.situation;
        Trial {
            rest,
            timers: Timers::read(&base.cib.configuration),
            before: services.iter().map(|it| Footprint::of(&base, it)).collect(),
            catalog,
            base,
            options,
            surroundings,
            services,
        }
    }

    /// Where each service runs without a fault.
    pub fn before(&self) -> Vec<(String, Vec<String>)> {
        let nodes = self.before.iter().map(|it| it.nodes(&self.base.catalog));
        self.services.iter().cloned().zip(nodes).collect()
    }

    /// All single faults.
    pub fn faults(&self) -> Vec<Fault> {
        let (catalog, observed) = (&self.base.catalog, &self.base.observed);
        let name = |node| catalog.node(node).name.to_string();
        let members = catalog.node_ids().filter(|it| {
            catalog.node(*it).kind == NodeKind::Member && observed.node(*it).is_reachable()
        });
        let mut faults: Vec<Fault> = members.clone().map(name).map(Fault::Node).collect();
        faults.extend(
            members
                .clone()
                .map(name)
                .filter(|it| self.surroundings.dependent_on_bmc.contains(it))
                .map(Fault::Power),
        );
        faults.extend(
            self.surroundings
                .witnesses
                .iter()
                .cloned()
                .map(Fault::Witness),
        );
        let mut seen = BTreeSet::new();
        for (unit, state) in catalog.units.iter().zip(&observed.units) {
            let new = state
                .active
                .iter()
                .filter(|it| seen.insert((&unit.spec.id, it.0)));
            faults.extend(new.map(|it| Fault::Resource {
                resource: unit.spec.id.to_string(),
                node: name(it.0),
            }));
        }
        let hang = |fault: &Fault| match fault.clone() {
            Fault::Resource { resource, node } => Some(Fault::Hang {
                restarted_after_ms: *self.surroundings.restarted_after_ms.get(&resource)?,
                resource,
                node,
            }),
            _ => None,
        };
        faults.extend(Vec::from_iter(faults.iter().filter_map(hang)));
        for node in members.map(name) {
            faults.extend(
                self.surroundings
                    .service_link
                    .as_ref()
                    .map(|_| Fault::ServiceLink(node.clone())),
            );
            faults.extend(
                (1..=self.surroundings.links(&node)).map(|link| Fault::Link {
                    node: node.clone(),
                    link,
                }),
            );
        }
        faults
    }

    /// The services that run nowhere without any fault, although they are not stopped on purpose.
    pub fn idle(&self) -> Outcome {
        let catalog = self.catalog;
        let is_stopped = |service: &str| {
            let units = catalog
                .scope_named(service)
                .map_or(&[][..], |it| &catalog.scope(it).units);
            let mut roles = units.iter().map(|it| catalog.unit(*it).spec.target_role);
            !units.is_empty() && roles.all(|role| role == Some(Role::Stopped))
        };
        let idle = (self.before().into_iter()).filter(|it| it.1.is_empty() && !is_stopped(&it.0));
        let services = idle.map(|(service, nodes)| ServiceOutcome {
            service,
            survival: Survival::Lost,
            nodes,
        });
        let mut outcome = Outcome {
            faults: Vec::new(),
            services: services.collect(),
            fenced: Vec::new(),
            is_settled: true,
            blocked: Vec::new(),
        };
        outcome.blocked = self.why_lost(&outcome, self.base.cib);
        outcome
    }

    /// The cluster without a fault.
    pub fn base(&self) -> &Situation<'a> {
        &self.base
    }

    /// Applies the last of the faults to a cluster that has settled after those before it. `struck` must have the same
    /// configuration, and comes back with the state in which the cluster settles.
    pub fn run(&self, before: &Situation<'_>, mut struck: Cib, faults: &[Fault]) -> (Outcome, Cib) {
        struck.attributes.clone_from(&before.cib.attributes);
        struck.status.clone_from(&before.cib.status);
        self.strike(before, &mut struck, faults);
        let unfenced = &self.unfenced(faults);
        let settled = settle_with(
            (self.catalog, self.rest.as_ref()),
            struck,
            self.options,
            unfenced,
        );
        let end = Situation::new(self.catalog, &settled.cib, self.options);
        let recovery = Recovery::new(&self.base.catalog, &self.timers, faults, &settled.steps);
        let services = self
            .services
            .iter()
            .zip(&self.before)
            .map(|(service, before)| {
                let mut after = Footprint::of(&end, service);
                after.leave_out_unlinked(&end, faults);
                ServiceOutcome {
                    service: service.clone(),
                    survival: recovery.survival(before, &after),
                    nodes: after.nodes(&end.catalog),
                }
            });
        let actions = settled
            .steps
            .iter()
            .flat_map(|plan| &plan.actions)
            .chain(&settled.last.background);
        let fences = actions.filter(|action| action.kind == ActionKind::Fence);
        let fenced: BTreeSet<String> = fences.filter_map(|it| it.node.clone()).collect();
        let blocked = settled.last.blocked.iter();
        let mut outcome = Outcome {
            faults: faults.to_vec(),
            services: services.collect(),
            fenced: fenced.difference(unfenced).cloned().collect(),
            is_settled: settled.is_settled,
            blocked: blocked
                .map(|it| {
                    (
                        format!("{}: {}", it.what, it.reason.text),
                        it.way_out.text.clone(),
                    )
                })
                .collect(),
        };
        if let [fault] = faults
            && !outcome.lost().is_empty()
        {
            // The rest follows from a node that cannot be fenced, so that comes first.
            outcome.blocked.splice(..0, self.why_unfenced(fault));
            outcome
                .blocked
                .extend(self.why_lost(&outcome, &settled.cib));
        }
        drop(end);
        (outcome, settled.cib)
    }

    /// A resource that no longer runs cannot fail, and a node with another link is not affected.
    fn strike(&self, before: &Situation<'_>, cib: &mut Cib, faults: &[Fault]) {
        let (now, surroundings) = (self.options.now, self.surroundings);
        let links_lost = |name: &String| {
            let is_its = |it: &&Fault| matches!(it, Fault::Link { node, .. } if node == name);
            faults.iter().filter(is_its).count()
        };
        if let Some(Fault::Hang { resource, node, .. }) = faults.last()
            && surroundings.proxies.contains(resource)
        {
            let unfit = Event::Attribute {
                node: node.clone(),
                name: quorate_model::UNFIT_ATTRIBUTE.to_owned(),
                value: "1".to_owned(),
            };
            let _ = apply(cib, &unfit, now);
        }
        let lost = match faults.last() {
            Some(Fault::ServiceLink(node)) => {
                for (name, value) in surroundings
                    .service_link
                    .iter()
                    .flat_map(|it| it.attributes.clone())
                {
                    let _ = apply(
                        cib,
                        &Event::Attribute {
                            node: node.clone(),
                            name,
                            value,
                        },
                        now,
                    );
                }
                return;
            }
            Some(Fault::Resource { resource, node } | Fault::Hang { resource, node, .. }) => {
                let _ = fail(before, cib, resource, "monitor", Some(node));
                return;
            }
            Some(Fault::Link { node, .. }) if links_lost(node) < surroundings.links(node) => return,
            Some(Fault::Node(node) | Fault::Power(node) | Fault::Link { node, .. }) => Some(node),
            Some(Fault::Witness(_)) | None => None,
        };
        if let Some(node) = lost {
            let _ = apply(cib, &Event::Node(node.clone(), NodeChange::Down), now);
        }
        let witnesses = surroundings.witnesses.len();
        let down = faults
            .iter()
            .filter(|it| matches!(it, Fault::Witness(_)))
            .count();
        let can_fence = self.catalog.cluster.fencing
            && self.catalog.cluster.has_fence_device
            && !lost.is_some_and(|node| self.unfenced(faults).contains(node));
        count_votes(
            self.catalog,
            cib,
            now,
            (witnesses.saturating_sub(down), witnesses),
            can_fence,
        );
    }

    fn unfenced(&self, faults: &[Fault]) -> BTreeSet<String> {
        let unpowered = faults.iter().filter_map(|fault| match fault {
            Fault::Power(node) => Some(node),
            _ => None,
        });
        unpowered
            .chain(&self.surroundings.unfenced)
            .cloned()
            .collect()
    }

    fn why_unfenced(&self, fault: &Fault) -> Option<(String, String)> {
        if let Fault::Power(node) = fault {
            let why = format!(
                "only its BMC can fence {node}, so recovery waits for `quorate fence confirm {node}`"
            );
            return Some((
                why,
                "add a second fencing level, such as a PDU or SBD".to_owned(),
            ));
        }
        let (Fault::Node(node) | Fault::Link { node, .. }) = fault else {
            return None;
        };
        self.surroundings.unfenced.contains(node).then(|| {
            let why = format!(
                "no working fence device can fence {node}: its resources may still be running, so they are not started elsewhere"
            );
            let fix = "add a device, or start the one that is stopped (quorate start DEVICE)";
            (why, fix.to_owned())
        })
    }

    /// For each lost service, why no node takes its first missing primitive.
    fn why_lost(&self, outcome: &Outcome, cib: &Cib) -> Vec<(String, String)> {
        let lost = outcome.lost();
        if lost.is_empty() {
            return Vec::new();
        }
        let situation = Situation::new(self.catalog, cib, self.options);
        if !situation.observed.has_quorum && self.catalog.cluster.no_quorum != NoQuorum::Ignore {
            let why = "there is no quorum then: no majority of the voters is left, or one of two that cannot fence the other";
            let fix = "add a witness (quorate join --witness), or fence devices";
            return vec![(why.to_owned(), fix.to_owned())];
        }
        let decision = situation.decide_with_sheets();
        let (catalog, reasons) = (&decision.situation.catalog, Reasons::new(&decision));
        let first_missing = lost.into_iter().filter_map(|service| {
            let footprint = Footprint::of(&decision.situation, service);
            let mut units = catalog.scope(catalog.scope_named(service)?).units.iter();
            units.find(|unit| footprint.lacks(&catalog.unit(**unit).spec.id))
        });
        let mut lines = Vec::new();
        // One that has a node is blocked, and the plan has said why.
        for unit in first_missing.filter(|it| decision.desired.unit(**it).node.is_none()) {
            let verdict = Reader::new(&decision, &reasons, *unit).verdict();
            lines.extend(verdict.nodes.into_iter().map(|on| {
                let why = format!(
                    "{} not on {}: {}",
                    verdict.primitive, on.node, on.reason.text
                );
                (why, on.way_out.unwrap_or_default().text)
            }));
        }
        lines
    }
}
