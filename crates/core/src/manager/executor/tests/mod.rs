//! An executor by itself: orders go in, effects come out.

mod monitors;
mod orders;
mod parameters;
mod restarts;

use super::*;
use crate::api::event::{Digests, FoundRun};
use crate::api::report::FailureWeight;
use crate::base::ids::{Boot, Session};
use crate::base::seeded::{Bug, Careless};

const NOW: Now = Now {
    mono: Millis(1_000),
    wall_ms: 5_000,
};

fn order(name: &str, action: &str) -> Order {
    Order {
        name: name.to_owned(),
        term: Term(3),
        boot: Boot(7),
        kind: OrderKind::End,
        call: call("", action),
        key: format!("db_{action}_0"),
        transition_key: String::new(),
        expected_rc: 0,
        failure: FailureWeight::Infinite,
        migration: Vec::new(),
    }
}

fn call(name: &str, action: &str) -> AgentCall {
    AgentCall {
        resource: "db".to_owned(),
        action: action.to_owned(),
        name: name.to_owned(),
        ..AgentCall::default()
    }
}

fn result(outcome: Outcome) -> AgentResult {
    AgentResult {
        outcome,
        exit_reason: String::new(),
        output: String::new(),
        took_ms: 1,
        digests: None,
    }
}

fn found(run: u64, name: &str, action: &str, outcome: Option<Outcome>) -> FoundRun {
    FoundRun {
        run: RunId(run),
        call: call(name, action),
        result: outcome.map(result),
    }
}

/// An executor of a later session, which remembers these orders as not in the log yet.
fn restarted(orders: &[Order]) -> Executor {
    let remembered = orders
        .iter()
        .zip(1..)
        .map(|(order, run)| (format!("order/{}/{run}", order.name), cbor::encode(order)));
    restarted_with(remembered.collect())
}

/// An executor of a later session, which remembers just this.
fn restarted_with(remembered: BTreeMap<String, Vec<u8>>) -> Executor {
    let inventory = Inventory {
        remembered,
        running: Vec::new(),
    };
    let incarnation = Incarnation {
        boot: Boot(7),
        session: Session(2),
    };
    Executor::start(incarnation, None, &inventory, NOW)
}

fn runs(out: &Outbox) -> Vec<(RunId, String)> {
    out.effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::RunAgent { run, call } => Some((*run, call.action.clone())),
            _ => None,
        })
        .collect()
}

/// The order with a parameter, as an agent that needs one has it.
fn at(place: &str, mut order: Order) -> Order {
    order.call.class = "ocf".to_owned();
    order.call.parameters = vec![("state".to_owned(), place.to_owned())];
    order
}

/// Orders it, and ends the run that it leads to; gives the run's call and what is remembered from now on.
fn ended(
    executor: &mut Executor,
    order: Order,
    rc: i32,
    remembered: &mut BTreeMap<String, Vec<u8>>,
) -> AgentCall {
    ended_with(executor, order, &[rc], remembered)
}

/// The same where its runs end with these exit codes, all further ones with the last.
fn ended_with(
    executor: &mut Executor,
    order: Order,
    codes: &[i32],
    remembered: &mut BTreeMap<String, Vec<u8>>,
) -> AgentCall {
    let mut codes = codes.iter().copied();
    let mut rc = 0;
    let mut out = Outbox::default();
    executor.order(order, Lease::Valid, NOW, &mut out);
    let mut last = None;
    for place in 0.. {
        let Some(effect) = out.effects.get(place).cloned() else {
            break;
        };
        match effect {
            Effect::RunAgent { run, call } => {
                last = Some(call);
                rc = codes.next().unwrap_or(rc);
                executor.done(run, result(Outcome::Exited(rc)), NOW, &mut out);
            }
            Effect::Remember { key, value } => {
                match value {
                    Some(value) => remembered.insert(key, value),
                    None => remembered.remove(&key),
                };
            }
            _ => {}
        }
    }
    last.expect("a run")
}

/// What is remembered after these effects.
fn remember(out: &Outbox, remembered: &mut BTreeMap<String, Vec<u8>>) {
    for effect in &out.effects {
        match effect {
            Effect::Remember {
                key,
                value: Some(value),
            } => {
                remembered.insert(key.clone(), value.clone());
            }
            Effect::Remember { key, value: None } => {
                remembered.remove(key);
            }
            _ => {}
        }
    }
}

fn place_of(call: &AgentCall) -> &str {
    call.parameters.first().map_or("", |(_, value)| value)
}
