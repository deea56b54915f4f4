//! Where a cluster settles: plan, carry the plan out on paper, and plan again until nothing is left to do.

use std::collections::BTreeSet;

use quorate_model::cib::{Cib, Constraint, Resource};

use crate::Options;
use crate::decision::Situation;
use crate::event::state_of;
use crate::plan::{Action, ActionKind, Plan};
use crate::play::{Fate, play};
use crate::resolve::{Catalog, resolve};
use crate::rest::Rest;

/// The most plans that are made in a row. A cluster needs two or three.
pub const STEPS_MAX: usize = 12;

/// Where a series of plans has led.
#[derive(Debug, Clone)]
pub struct Settled {
    /// Configuration and status at the end.
    pub cib: Cib,
    /// The plans that did something, in order.
    pub steps: Vec<Plan>,
    /// The plan for the final state.
    pub last: Plan,
    /// The last plan has nothing left to do, except what is blocked.
    pub is_settled: bool,
}

/// Whether a plan executes nothing.
#[must_use]
pub fn is_empty(plan: &Plan) -> bool {
    (plan.actions.iter()).all(|action| action.kind == ActionKind::Pseudo)
}

/// Plans once and carries the plan out on paper.
#[must_use]
pub fn advance(cib: &Cib, options: &Options) -> (Plan, Cib) {
    let plan = crate::schedule(cib, options);
    let mut after = cib.clone();
    carry_out(&plan, &mut after, options, &BTreeSet::new());
    (plan, after)
}

/// Carries plans out until nothing is left to do.
#[must_use]
pub fn settle(cib: &Cib, options: &Options) -> Settled {
    let catalog = resolve(&cib.configuration, options.now);
    settle_with((&catalog, None), cib.clone(), options, &BTreeSet::new())
}

/// The same for a resolved configuration, and what is known to be at rest. Fencing of the `unfenced` nodes fails, so whatever waits for it is not carried out.
pub(crate) fn settle_with(
    (catalog, rest): (&Catalog, Option<&Rest>),
    mut cib: Cib,
    options: &Options,
    unfenced: &BTreeSet<String>,
) -> Settled {
    let mut steps = Vec::new();
    loop {
        let partial = rest.and_then(|rest| rest.plan(catalog, &cib, options));
        let plan =
            partial.unwrap_or_else(|| Situation::new(catalog, &cib, options).decide().plan());
        let may_go_on = steps.len() < STEPS_MAX;
        if is_empty(&plan) || !may_go_on || !carry_out(&plan, &mut cib, options, unfenced) {
            return Settled {
                cib,
                steps,
                is_settled: may_go_on || is_empty(&plan),
                last: plan,
            };
        }
        steps.push(plan);
    }
}

/// Records the results of a plan. Returns whether any action was executed.
pub(crate) fn carry_out(
    plan: &Plan,
    cib: &mut Cib,
    options: &Options,
    unfenced: &BTreeSet<String>,
) -> bool {
    let mut fate = |action: &Action| match (action.kind, &action.node) {
        (ActionKind::Fence, Some(node)) if unfenced.contains(node) => Fate::Hangs,
        _ => Fate::Succeeds,
    };
    let executed = play(plan, cib, options.now, &mut fate);
    executed
        .iter()
        .any(|id| plan.actions[id.0 as usize].kind != ActionKind::Pseudo)
}

/// A configuration alone as a cluster whose nodes are all up, with everything still to be found out.
#[must_use]
pub fn all_up(mut cib: Cib) -> Cib {
    cib.status = quorate_model::status::Status::default();
    cib.attributes.retain(|(name, _)| name != "have-quorum");
    cib.attributes
        .push(("have-quorum".to_owned(), "1".to_owned()));
    name_nodes(&mut cib);
    let nodes: Vec<(String, String)> = cib
        .configuration
        .nodes
        .iter()
        .filter(|n| n.kind.as_deref() != Some("remote"))
        .map(|n| (n.id.clone(), n.uname.clone()))
        .collect();
    for (id, name) in nodes {
        state_of(&mut cib, &id, &name).has_history = true;
    }
    // Tickets are held: what is asked is what faults do.
    let tickets: std::collections::BTreeSet<String> = cib
        .configuration
        .constraints
        .iter()
        .filter_map(|c| match c {
            Constraint::Ticket(ticket) => Some(ticket.ticket.clone()),
            _ => None,
        })
        .collect();
    cib.status.tickets = tickets
        .into_iter()
        .map(|id| quorate_model::status::TicketState {
            id,
            granted: Some("true".to_owned()),
            ..Default::default()
        })
        .collect();
    cib
}

/// Nodes that were written without an id get their name as one.
fn name_nodes(cib: &mut Cib) {
    for node in &mut cib.configuration.nodes {
        if node.id.is_empty() {
            node.id.clone_from(&node.uname);
        }
        if node.uname.is_empty() {
            node.uname.clone_from(&node.id);
        }
    }
}

/// Ids of the resources at the top of a configuration that are services: no fence devices, no templates.
#[must_use]
pub fn services(cib: &Cib) -> Vec<String> {
    let is_device = |p: &quorate_model::cib::Primitive| p.class.as_deref() == Some("stonith");
    cib.configuration
        .resources
        .iter()
        .filter_map(|resource| match resource {
            Resource::Primitive(p) => (!is_device(p)).then(|| p.id.clone()),
            Resource::Template(_) => None,
            Resource::Group(g) => (!g.members.iter().all(is_device)).then(|| g.id.clone()),
            Resource::Clone(c) => match &c.child {
                quorate_model::cib::CloneChild::Primitive(p) if is_device(p) => None,
                _ => Some(c.id.clone()),
            },
            Resource::Bundle(b) => Some(b.id.clone()),
        })
        .collect()
}
