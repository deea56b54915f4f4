//! `ocf:quorate:galera-route`: points the local HAProxy at the writer.
//!
//! It is cloned and ordered after the writer. So when the writer moves, every HAProxy closes the old sessions before the new writer starts.

use std::io;
use std::time::{Duration, Instant};

use quorate_status::galera::roster::{is_managed_on, standing};
use quorate_status::sections::ROUTE;
use quorate_status::services::Reports;

use super::call::{Agent, Call, Failure, Outcome, Parameter, remove_file, run_file, write_file};
use super::connections::shortcut;
use super::galera::log::roster_named;
use super::haproxy::{Section, Server};
use super::{daemon, handover};

use super::writer::database;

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
            "How long pooled sessions get to end before a planned change of the writer. New ones get twice as long.",
        ),
        Parameter(
            "shortcut",
            Some(""),
            "A file for nft. The writer's host loads it, so that new connections go past HAProxy.",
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

/// `None` if HAProxy hangs, and this host's probes report that. It is then HAProxy's failure, and a later monitor sets the route.
fn servers(call: &Call) -> Outcome<Option<Vec<Server>>> {
    let is_watched =
        |(state, local): daemon::Snapshot| Reports::of(&state, &local).from(&local.name).is_some();
    match section(call).servers() {
        Err(error)
            if error.kind() == io::ErrorKind::TimedOut && daemon::state().is_ok_and(is_watched) =>
        {
            Ok(None)
        }
        servers => servers.map(Some).map_err(failure(call)),
    }
}

/// Changes whatever differs from the route to `writer`, if `may_change` permits it.
fn apply(call: &Call, writer: &str, servers: &[Server], may_change: impl Fn() -> bool) -> Outcome {
    let section = section(call);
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
    if others.is_empty() && !target.is_closed && !target.is_draining || !may_change() {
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
    let (state, local) = daemon::state_at_start(&call.resource)?;
    let roster = roster_named(&state, &call.get("galera"))?;
    let none = || {
        Failure::error("no writer is running; order this resource after the galera-writer resource")
    };
    let writer = roster.writer(&state).ok_or_else(none)?;
    write_file(&run_file(&call.resource, "target"), &writer)?;
    servers(call)?.map_or(Ok(()), |servers| apply(call, &writer, &servers, || true))?;
    set_shortcut(call, local.name == writer);
    Ok(())
}

/// Without it, HAProxy serves the clients, so its failure is not the route's.
fn set_shortcut(call: &Call, is_wanted: bool) {
    let result = match call.get("shortcut").as_str() {
        file if is_wanted && !file.is_empty() => shortcut::open(&call.resource, file.as_ref()),
        _ => shortcut::close(&call.resource),
    };
    if let Err(failure) = result {
        eprintln!(
            "Cannot change the shortcut past HAProxy: {}",
            failure.reason
        );
    }
}

/// Sessions can end by themselves only while their server works.
pub fn is_serving(call: &Call, node: &str) -> bool {
    daemon::state().is_ok_and(|(state, _)| {
        let roster = roster_named(&state, &call.get("galera"));
        roster.is_ok_and(|roster| roster.member(&state, node).is_serving())
    })
}

/// Keeps the cluster informed of whether HAProxy's own check has closed the writer. Only a change causes a request.
fn report(call: &Call, down: Option<&str>) -> Outcome {
    let reported = run_file(&call.resource, "reported");
    let snapshot = match (down, reported.exists()) {
        (None, false) => return Ok(()),
        _ => daemon::state()?,
    };
    let update = ROUTE
        .of(&call.get("galera"))
        .set(down.map(str::to_owned).as_ref());
    write_file(&reported, "")?;
    daemon::publish(&snapshot, &update)?;
    down.map_or_else(|| remove_file(&reported), |_| Ok(()))
}

fn close(call: &Call, writer: &str) -> Outcome {
    let section = section(call);
    let has_sessions = || {
        section
            .servers()
            .map(|all| all.iter().any(|it| it.sessions > 0))
    };
    if is_serving(call, writer) {
        let patience = call.duration("drain")?;
        // A pool never closes its connections, so the writer's own host does that. HAProxy may still wait for clients that have lost the address.
        let is_writer = daemon::state().is_ok_and(|(_, local)| local.name == writer);
        let mut server = database(call).and_then(Result::ok).filter(|_| is_writer);
        server.take_if(|server| handover::dismiss_connectors(server, patience).is_err());
        section.drain(writer).map_err(failure(call))?;
        let deadline = Instant::now() + quorate_galera::drain::limit(patience);
        let is_drained = server.is_some_and(|mut server| {
            handover::drain(&call.get("galera"), &mut server, patience, |_| ()).is_ok()
        });
        while !is_drained && Instant::now() < deadline && has_sessions().map_err(failure(call))? {
            std::thread::sleep(POLL_EVERY);
        }
    }
    section.close(writer).map_err(failure(call))?;
    save_state(call, &section)
}

fn stop(call: &Call) -> Outcome {
    set_shortcut(call, false);
    // A dead or hung HAProxy is no reason to fence: the former writer becomes read-only in any case.
    if let Some(Err(failure)) = target(call).map(|writer| close(call, &writer)) {
        eprintln!("{}", failure.reason);
        let _ = remove_file(&call.path("state_file"));
    }
    let _ = report(call, None);
    handover::forget_marks(&call.get("galera"));
    remove_file(&run_file(&call.resource, "target"))
}

/// Also restores the route after HAProxy was restarted by hand, unless the resource is unmanaged.
fn monitor(call: &Call) -> Outcome {
    let writer = target(call).ok_or_else(Failure::not_running)?;
    let snapshot = daemon::state().ok();
    let is_managed = || {
        snapshot.as_ref().is_none_or(|(state, local)| {
            is_managed_on(&standing(state, local), &call.resource, &local.name)
        })
    };
    let is_writer = snapshot
        .as_ref()
        .is_some_and(|(_, local)| local.name == writer);
    if is_writer && let Some(Ok(mut server)) = database(call) {
        handover::mark(&call.get("galera"), &mut server);
    }
    let Some(servers) = servers(call)? else {
        return Ok(());
    };
    apply(call, &writer, &servers, is_managed)?;
    let target = servers.iter().find(|it| it.name == writer);
    let down = target.and_then(|it| it.down.as_deref());
    if is_writer && is_managed() {
        set_shortcut(call, down.is_none());
    }
    let _ = report(call, down);
    Ok(())
}
