//! Reads the figures of this host's HAProxy and RabbitMQ. Both queries are read-only, and have a time limit.

use std::time::Duration;

use quorate_probe::haproxy;
use quorate_probe::rabbitmq::Status;
use quorate_status::database::Graphs;
use quorate_status::site::{self, Alarm, Readings, Sources};

use crate::configure::Current;
use crate::context::Context;

/// Where `quorate watch` keeps the graphs of the database.
pub const GRAPHS_FILE: &str = "/var/lib/quorate-watch/graphs.json";
const LIMIT: Duration = Duration::from_secs(2);

/// What can be read from here. A remote client can read nothing.
pub fn sources(
    context: &Context,
    state: &quorate_core::state::ClusterState,
    node: &str,
) -> Sources {
    match context.remote {
        None => Sources::on(state, node),
        Some(_) => Sources::default(),
    }
}

/// Reads what runs on the node that `current` comes from.
pub fn take(context: &Context, current: &Current) -> Readings {
    of(&sources(context, &current.state, &current.local.name))
}

/// Reads these sources.
pub fn of(sources: &Sources) -> Readings {
    let back_ends = |socket: &String| {
        let answer = haproxy::ask(socket.as_ref(), "show stat", LIMIT)
            .map_err(|error| format!("{socket}: {error}"))?;
        site::back_ends(&answer)
    };
    Readings {
        back_ends: sources.haproxy.as_ref().map(back_ends),
        alarms: sources
            .has_broker
            .then(|| sources.alarms.clone().map_or_else(alarms, Ok)),
    }
}

/// Runs one of RabbitMQ's tools without the packages' wrapper. That changes the user, which the unit of the web page forbids.
pub const BROKER_TOOL_PREFIX: [&str; 3] = [
    "env",
    "HOME=/var/lib/rabbitmq",
    "PATH=/usr/lib/rabbitmq/bin:/usr/lib64/rabbitmq/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/bin",
];

/// For a cluster without `quorate watch`.
fn alarms() -> Result<Vec<Alarm>, String> {
    let status = Status::ask(&BROKER_TOOL_PREFIX.map(String::from), "cluster_status", 6)?;
    Ok(status
        .alarms()
        .map(|(node, kind)| Alarm {
            node: node.to_owned(),
            kind: kind.to_owned(),
        })
        .collect())
}

/// A session as the cluster stores it.
pub fn busy_session(
    session: quorate_mariadb::activity::Session,
) -> quorate_core::api::database::BusySession {
    let quorate_mariadb::activity::Session {
        id,
        user,
        client,
        database,
        seconds,
        state,
        statement,
        waits_for,
    } = session;
    quorate_core::api::database::BusySession {
        id,
        user,
        client,
        database,
        seconds,
        state,
        statement,
        waits_for,
    }
}

/// The graphs that the node with the daemon has kept. `None` if this process cannot read that node's files.
pub fn graphs(context: &Context, node: &str) -> Option<Graphs> {
    let bytes = match &context.remote {
        None => std::fs::read(GRAPHS_FILE).ok()?,
        Some(crate::context::Remote::Site(relay)) => {
            let words = relay.words(node, &["cat", GRAPHS_FILE]);
            std::process::Command::new(words.first()?)
                .args(&words[1..])
                .stdin(std::process::Stdio::null())
                .output()
                .ok()?
                .stdout
        }
        Some(crate::context::Remote::Network { .. }) => return None,
    };
    serde_json::from_slice(&bytes).ok()
}
