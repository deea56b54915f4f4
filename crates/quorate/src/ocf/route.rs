//! `ocf:quorate:galera-route`: points the local HAProxy at the writer.
//!
//! It is cloned and ordered after the writer. So when the writer moves, every HAProxy closes the old sessions before the new writer starts.

use std::io;
use std::time::{Duration, Instant};

use super::call::{Agent, Call, Failure, Outcome, Parameter, remove_file, run_file, write_file};
use super::daemon;
use super::galera::log::Roster;
use super::haproxy::Section;

/// HAProxy does not report that a session has ended.
const POLL_EVERY: Duration = Duration::from_millis(2);

pub const AGENT: Agent = Agent {
    name: "galera-route",
    summary: "Sends the clients of the local HAProxy to a Galera cluster's writer",
    parameters: &[&[
        super::writer::GALERA,
        Parameter(
            "socket",
            Some("/run/haproxy/admin.sock"),
            "HAProxy's stats socket, with level admin.",
        ),
        Parameter(
            "section",
            Some("galera"),
            "The listen section. Its servers must be named like the nodes.",
        ),
        Parameter(
            "state_file",
            Some(""),
            "HAProxy's server-state-file, which keeps the route across a reload.",
        ),
        Parameter(
            "drain",
            Some("1s"),
            "How long sessions get to end before a planned change of the writer.",
        ),
    ]],
    reloadable: &[],
    timeout_s: 20,
    act: |call, action| match action {
        "start" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(monitor(call)),
        "validate-all" => Some(call.duration("drain").map(drop)),
        _ => None,
    },
};

fn section(call: &Call) -> Section {
    Section {
        socket: call.path("socket"),
        name: call.get("section"),
    }
}

fn failure(call: &Call) -> impl Fn(io::Error) -> Failure {
    move |error| {
        Failure::error(format!(
            "cannot control HAProxy through {}: {error}",
            call.get("socket")
        ))
    }
}

/// The node that this HAProxy must send its clients to.
fn target(call: &Call) -> Option<String> {
    std::fs::read_to_string(run_file(&call.resource, "target")).ok()
}

fn save_state(call: &Call, section: &Section) -> Outcome {
    match call.get("state_file").as_str() {
        "" => Ok(()),
        path => write_file(
            path.as_ref(),
            section.ask("show servers state").map_err(failure(call))?,
        ),
    }
}

/// Changes whatever differs from the route to `writer`.
fn apply(call: &Call, writer: &str) -> Outcome {
    let section = section(call);
    let servers = section.servers().map_err(failure(call))?;
    let Some(target) = servers.iter().find(|it| it.name == writer) else {
        return Err(Failure::error(format!(
            "HAProxy's section `{}` has no server named {writer}",
            section.name
        )));
    };
    let others = Vec::from_iter(
        servers
            .iter()
            .filter(|it| it.name != writer && !it.is_closed),
    );
    if others.is_empty() && !target.is_closed && !target.is_draining {
        return Ok(());
    }
    others
        .iter()
        .try_for_each(|it| section.close(&it.name))
        .map_err(failure(call))?;
    section.open(writer).map_err(failure(call))?;
    save_state(call, &section)
}

fn start(call: &Call) -> Outcome {
    call.duration("drain")?;
    let (state, _) = daemon::state_at_start(&call.resource)?;
    let roster = Roster::named(&state, &call.get("galera"))?;
    let none = || {
        Failure::error("no writer is running; order this resource after the galera-writer resource")
    };
    let writer = roster.writer(&state).ok_or_else(none)?;
    write_file(&run_file(&call.resource, "target"), &writer)?;
    apply(call, &writer)
}

/// Sessions can end by themselves only while their server works.
fn is_serving(call: &Call, node: &str) -> bool {
    daemon::state().is_ok_and(|(state, local)| {
        let cluster = Roster::named(&state, &call.get("galera"))
            .map(|it| it.cluster(&state, local.has_quorum));
        cluster.is_ok_and(|cluster| {
            cluster.member(node).is_some_and(|it| {
                it.phase().is_serving() && it.host == quorate_galera::Host::Online
            })
        })
    })
}

fn close(call: &Call, writer: &str) -> Outcome {
    let section = section(call);
    let has_sessions = || {
        section
            .servers()
            .map(|all| all.iter().any(|it| it.sessions > 0))
    };
    if is_serving(call, writer) {
        section.drain(writer).map_err(failure(call))?;
        let deadline = Instant::now() + call.duration("drain")?;
        while has_sessions().map_err(failure(call))? && Instant::now() < deadline {
            std::thread::sleep(POLL_EVERY);
        }
    }
    section.close(writer).map_err(failure(call))?;
    save_state(call, &section)
}

fn stop(call: &Call) -> Outcome {
    // A dead or hung HAProxy is no reason to fence: the former writer becomes read-only in any case.
    if let Some(Err(failure)) = target(call).map(|writer| close(call, &writer)) {
        eprintln!("{}", failure.reason);
        let _ = remove_file(&call.path("state_file"));
    }
    remove_file(&run_file(&call.resource, "target"))
}

/// Also restores the route after HAProxy was restarted by hand.
fn monitor(call: &Call) -> Outcome {
    apply(call, &target(call).ok_or_else(Failure::not_running)?)
}
