//! What the resources of this node run with.
//!
//! The configuration may have changed since a resource was started, or have it no more. Whoever stops it must name the
//! mount point, the address, the unit of then: an agent that is told another stops nothing and says that all is well.
//! So the node remembers agent and parameters of each until it has stopped, through restarts of the daemon, and goes by
//! them whatever the order says.

use std::collections::BTreeMap;

use crate::api::event::{AgentCall, AgentResult, Effect, NOT_RUNNING, Outcome};
use crate::api::message::{Order, OrderKind};
use crate::base::cbor;
use crate::manager::outbox::Outbox;
use crate::state::failures::is_refusal;
use crate::state::marks::OF_NOBODY;

/// Where it is remembered, by resource.
const PREFIX: &str = "runs-with/";

/// The parameters with which the OCF shell library traces an agent.
const TRACING: [&str; 3] = ["trace_ra", "trace_dir", "trace_file"];

/// Agent and parameters by resource instance; with the reload that failed since, if one did.
#[derive(Debug, Default)]
pub(super) struct Running {
    calls: BTreeMap<String, AgentCall>,
    /// What a look said without the agent that had started the resource, while the one that is configured looks, too.
    blind: BTreeMap<String, AgentResult>,
    /// Records to be kept or forgotten with the next effects.
    changes: Vec<Effect>,
}

impl Running {
    /// Takes a record of an earlier session back; whether it was one of these.
    pub(super) fn adopt(&mut self, key: &str, value: &[u8]) -> bool {
        let Some(resource) = key.strip_prefix(PREFIX) else {
            return false;
        };
        if let Ok(call) = minicbor::decode(value) {
            let resource = resource.to_owned();
            self.calls
                .insert(resource.clone(), AgentCall { resource, ..call });
        }
        true
    }

    /// An order is about to run: the call that it comes to.
    pub(super) fn call_for(&mut self, order: &mut Order) -> AgentCall {
        if matches!(order.call.action.as_str(), "stop" | "demote") {
            // Tracing identifies nothing, so it follows the current configuration.
            let is_tracing = |(name, _): &(String, String)| TRACING.contains(&name.as_str());
            let mut tracing = order.call.parameters.clone();
            tracing.retain(is_tracing);
            self.fit(&mut order.call);
            order.call.parameters.retain(|pair| !is_tracing(pair));
            order.call.parameters.extend(tracing);
        }
        let mut call = order.call.clone();
        call.name.clone_from(&order.name);
        if order.kind == OrderKind::Look {
            self.fit(&mut call);
        }
        if matches!(call.action.as_str(), "start" | "migrate_from") && call.class != "stonith" {
            // Even if it fails half-way: what it has done until then is to be undone.
            self.remember(&call);
        }
        call
    }

    /// Agent and parameters of each.
    pub(super) fn calls(&self) -> impl Iterator<Item = &AgentCall> {
        self.calls.values()
    }

    /// A live migration is to bring it. What is ordered when it has arrived may be of another configuration.
    pub(super) fn expects(&mut self, call: &AgentCall) {
        if !self.calls.contains_key(&call.resource) {
            self.remember(call);
        }
    }

    /// Whether a look found nothing where the resource was started, or could not look, while the configuration now names another place or
    /// agent: it is looked for there, too.
    pub(super) fn is_elsewhere(&mut self, order: &Order, result: &AgentResult) -> bool {
        let Some(known) = self.calls.get(&order.call.resource) else {
            return false;
        };
        let configured = essence(&order.call);
        let resource = &order.call.resource;
        match result.outcome {
            _ if order.kind != OrderKind::Look => false,
            Outcome::Exited(NOT_RUNNING) if *known != configured => {
                self.forget(resource);
                true
            }
            // With the same agent nobody would see more.
            outcome if is_blind(outcome) && !has_agent_of(known, &configured) => {
                self.blind.insert(resource.clone(), result.clone());
                true
            }
            _ => false,
        }
    }

    /// What a second look says. Where the first one was blind only what is found counts: another agent need not know the processes of the
    /// one that is missing.
    pub(super) fn looked_again(&mut self, order: &mut Order, result: AgentResult) -> AgentResult {
        let Some(blind) = self.blind.remove(&order.call.resource) else {
            return result;
        };
        if matches!(result.outcome, Outcome::Exited(rc) if FOUND.contains(&rc)) {
            self.forget(&order.call.resource);
            return result;
        }
        self.found(order);
        blind
    }

    /// A look has ended: it was looked for as it was started.
    pub(super) fn found(&self, order: &mut Order) {
        if order.kind == OrderKind::Look {
            self.fit(&mut order.call);
        }
    }

    /// An order has ended.
    pub(super) fn ended(&mut self, order: &Order, result: &AgentResult) {
        let call = &order.call;
        if call.class == "stonith" {
            return;
        }
        let is_well = result.outcome == Outcome::Exited(0);
        let is_refused = matches!(result.outcome, Outcome::Exited(rc) if is_refusal(rc));
        let is_doubted = matches!(&result.digests, Some(digests) if digests.all == OF_NOBODY);
        match call.action.as_str() {
            "stop" if is_well => self.forget(&call.resource),
            // No agent: nothing was begun.
            "start" if is_blind(result.outcome) => self.forget(&call.resource),
            // Nor with parameters that the agent refuses. It would refuse every stop and probe with them, also after their correction.
            "start" if is_refused => self.forget(&call.resource),
            "reload" | "reload-agent" if is_well && !is_doubted => self.remember(call),
            "reload" | "reload-agent" if !is_blind(result.outcome) => self.doubt(call),
            "monitor" if call.interval_ms > 0 => {}
            "monitor" if result.outcome == Outcome::Exited(NOT_RUNNING) => {
                self.forget(&call.resource);
            }
            // It may be running as before.
            "monitor" if is_blind(result.outcome) => {}
            // Nor is it taken to run where it never did, as in the log.
            "monitor" if is_refused => {}
            "monitor" if !self.calls.contains_key(&call.resource) => self.remember(call),
            _ => {}
        }
    }

    /// After a reload that failed nobody knows with which parameters a look finds it running: they get a digest that no others have, so that
    /// it is reloaded once more, whatever is configured by then.
    pub(super) fn judge(&self, order: &Order, result: &mut AgentResult) {
        let known = self.calls.get(&order.call.resource);
        let is_doubted = known.is_some_and(|known| !known.action.is_empty());
        if is_doubted && order.kind == OrderKind::Look {
            doubt_digests(result);
        }
    }

    /// Gives a call the agent and the parameters that its resource runs with, as far as they are known.
    pub(super) fn fit(&self, call: &mut AgentCall) {
        if self.blind.contains_key(&call.resource) {
            return;
        }
        if let Some(known) = self.calls.get(&call.resource) {
            call.class.clone_from(&known.class);
            call.provider.clone_from(&known.provider);
            call.agent.clone_from(&known.agent);
            call.parameters.clone_from(&known.parameters);
        }
    }

    fn remember(&mut self, call: &AgentCall) {
        self.note(&call.resource, essence(call));
    }

    /// It was to take over other parameters, and may have done so half-way. What it is to be stopped with no reload changes.
    fn doubt(&mut self, reload: &AgentCall) {
        let known = self.calls.get(&reload.resource).cloned();
        let doubted = AgentCall {
            action: reload.action.clone(),
            ..known.unwrap_or_else(|| essence(reload))
        };
        self.note(&reload.resource, doubted);
    }

    fn note(&mut self, resource: &str, known: AgentCall) {
        if self.calls.get(resource) == Some(&known) {
            return;
        }
        let value = cbor::encode(&known);
        self.changes.push(Effect::Remember {
            key: format!("{PREFIX}{resource}"),
            value: Some(value),
        });
        self.calls.insert(resource.to_owned(), known);
    }

    fn forget(&mut self, resource: &str) {
        if self.calls.remove(resource).is_some() {
            self.changes.push(Effect::Remember {
                key: format!("{PREFIX}{resource}"),
                value: None,
            });
        }
    }

    /// Has the changes written down. A result whose change was not is still there for the next session to find.
    pub(super) fn save(&mut self, out: &mut Outbox) {
        out.effects.append(&mut self.changes);
    }
}

/// What of a call is the resource's.
fn essence(call: &AgentCall) -> AgentCall {
    AgentCall {
        resource: call.resource.clone(),
        class: call.class.clone(),
        provider: call.provider.clone(),
        agent: call.agent.clone(),
        parameters: call.parameters.clone(),
        ..AgentCall::default()
    }
}

/// The result says no more which parameters the resource runs with.
pub(super) fn doubt_digests(result: &mut AgentResult) {
    if let Some(digests) = &mut result.digests {
        OF_NOBODY.clone_into(&mut digests.all);
        (digests.secure, digests.secure_params) = (None, None);
    }
}

/// What it says of one that is there, in whichever role and state.
const FOUND: [i32; 5] = [0, 8, 9, 190, 191];

/// Without its agent, or what that needs, nothing is begun, and nothing that runs is found.
fn is_blind(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::NotRun | Outcome::Exited(5))
}

fn has_agent_of(one: &AgentCall, other: &AgentCall) -> bool {
    (&one.class, &one.provider, &one.agent) == (&other.class, &other.provider, &other.agent)
}
