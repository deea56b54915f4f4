//! The agents' requests to the local daemon. Each has a time limit, so that a node without quorum can still stop its resources.

use std::time::{Duration, Instant};

use quorate_client::connection::{Client, unexpected};
use quorate_client::context::Context;
use quorate_core::api::admin::{Access, Lifetime, LocalView, Request, Response};
use quorate_core::api::service::Record;
use quorate_core::base::ids::LogIndex;
use quorate_core::state::ClusterState;
use quorate_status::sections::{BARRIER, Update};

use super::call::{Failure, Outcome};

const LIMIT: Duration = Duration::from_secs(3);
/// A follower applies an entry within milliseconds, which is sooner than a watch would report it.
const POLL_EVERY: Duration = Duration::from_millis(3);

pub type Snapshot = (ClusterState, LocalView);

fn ask(request: &Request) -> Outcome<Response> {
    let mut client = Client::connect(&Context::of_tool())?;
    client.timeout(Some(LIMIT));
    client.send(request)?;
    Ok(client.receive()?)
}

/// The state as far as this node has applied the log.
pub fn state() -> Outcome<Snapshot> {
    Ok(quorate_client::connection::decode(ask(&Request::State)?)?)
}

/// The first state for which `is_awaited` holds.
pub fn state_when(is_awaited: impl Fn(&Snapshot) -> bool) -> Outcome<Snapshot> {
    let began = Instant::now();
    loop {
        let snapshot = state()?;
        if is_awaited(&snapshot) {
            return Ok(snapshot);
        }
        if began.elapsed() > LIMIT {
            return Err(Failure::error(
                "this node has not caught up with the cluster's log",
            ));
        }
        std::thread::sleep(POLL_EVERY);
    }
}

/// Sets a node attribute, and returns its place in the log.
pub fn set(node: &str, name: &str, value: &str, lifetime: Lifetime) -> Outcome<LogIndex> {
    change(node, name, Access::Set(value.to_owned()), lifetime)
}

/// Sets or deletes a node attribute, and returns its place in the log.
pub fn change(node: &str, name: &str, access: Access, lifetime: Lifetime) -> Outcome<LogIndex> {
    let request = Request::Attribute {
        node: node.into(),
        name: name.to_owned(),
        access,
        lifetime,
        who: format!("agent@{node}"),
    };
    commit(&request)
}

fn commit(request: &Request) -> Outcome<LogIndex> {
    match ask(request)? {
        Response::Done { index, .. } => Ok(index),
        other => Err(unexpected(&other).into()),
    }
}

/// Publishes a section of this node, and returns its place in the log.
pub fn publish((state, local): &Snapshot, update: &Update) -> Outcome<LogIndex> {
    commit(&update.request(&local.name, state.level))
}

/// Adds an event to the history. The cluster must use protocol version 3.
pub fn announce(node: &str, code: &str, text: String) -> Outcome {
    let record = Record::Event {
        code: code.to_owned(),
        text,
    };
    ask(&Request::record(node.into(), record)).map(drop)
}

/// A state that includes everything that the cluster had committed before this call.
pub fn current_state() -> Outcome<Snapshot> {
    let unique = data_encoding::HEXLOWER.encode(&quorate_node::pki::random::<8>());
    let index = publish(&state()?, &BARRIER.set(Some(&unique)))?;
    state_when(|(state, _)| state.applied >= index)
}

/// A state that includes all that the running start of `resource` was ordered after.
pub fn state_at_start(resource: &str) -> Outcome<Snapshot> {
    let (state, local) = state()?;
    let mut holders = state
        .holders
        .iter()
        .filter(|(id, _)| id.split(':').next() == Some(resource));
    // The start's own entry is the cheapest proof.
    match holders.any(|(_, nodes)| {
        nodes
            .iter()
            .any(|(node, holder)| node.0 == local.name && holder.is_open)
    }) {
        true => Ok((state, local)),
        false => current_state(),
    }
}
