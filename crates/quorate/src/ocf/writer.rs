//! `ocf:quorate:galera-writer`: makes one Galera server writable. All servers start read-only.

use std::path::PathBuf;
use std::time::Duration;

use super::call::{Agent, Call, Failure, Outcome, Parameter, remove_file, run_file, write_file};
use super::galera::log::{Roster, WriterMark};
use super::galera::{RunFiles, recorded_process};
use super::sql::{Access, Database, SqlError};
use super::{daemon, server};

/// How long running statements get to finish before their sessions are closed.
const STATEMENT_LIMIT: Duration = Duration::from_secs(1);
/// How long the server then gets to become read-only before it is killed. It exceeds Galera's default suspect timeout.
const READ_ONLY_LIMIT: Duration = Duration::from_secs(8);

pub const GALERA: Parameter = Parameter(
    "galera",
    None,
    "The name of the ocf:quorate:galera primitive.",
);

pub const AGENT: Agent = Agent {
    name: "galera-writer",
    summary: "The one writable server of a Galera cluster",
    parameters: &[&[GALERA]],
    reloadable: &[],
    timeout_s: 60,
    act: |call, action| match action {
        "start" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(monitor(call)),
        "validate-all" => Some(Ok(())),
        _ => None,
    },
};

/// The local server, if it runs.
fn database(call: &Call) -> Option<Outcome<Database>> {
    let files = RunFiles::of(&call.get("galera"));
    recorded_process(&files.server).filter(|process| process.is_alive())?;
    let access: Access = serde_json::from_slice(&std::fs::read(&files.access).ok()?).ok()?;
    Some(access.open())
}

/// Exists from just before the server becomes writable until it no longer is.
fn started_file(call: &Call) -> PathBuf {
    run_file(&call.resource, "started")
}

fn start(call: &Call) -> Outcome {
    let mut database =
        database(call).ok_or_else(|| Failure::error("no Galera server runs on this node"))??;
    let (state, local) = daemon::state_at_start(&call.resource)?;
    let roster = Roster::named(&state, &call.get("galera"))?;
    remove_file(&RunFiles::of(&roster.id).last_write)?;
    roster.set_writer_mark(
        &local.name,
        &WriterMark {
            since: state.applied.0,
            stopped_at: None,
        },
    )?;
    // This returns when the server has applied all that the former writer has committed.
    database.query("SET wsrep_sync_wait = 1", call.remaining())?;
    database.query(
        "SELECT 1 FROM mysql.wsrep_cluster LIMIT 1",
        call.remaining(),
    )?;
    write_file(&started_file(call), "")?;
    database.query("SET GLOBAL read_only = OFF", call.remaining())?;
    Ok(())
}

/// Returns the last transaction.
fn make_read_only(database: &mut Database) -> Result<Option<i64>, SqlError> {
    const READ_ONLY: &str = "SET GLOBAL read_only = ON";
    if database.query(READ_ONLY, STATEMENT_LIMIT).is_err() {
        let sessions = "SELECT id FROM information_schema.processlist WHERE user <> 'system user' AND host LIKE '%:%'";
        for id in database.query(sessions, READ_ONLY_LIMIT)?.concat() {
            let _ = database.query(&format!("KILL {id}"), STATEMENT_LIMIT);
        }
        database.query(READ_ONLY, READ_ONLY_LIMIT)?;
    }
    let status = database
        .pairs(
            "SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'",
            STATEMENT_LIMIT,
        )
        .unwrap_or_default();
    Ok(status
        .values()
        .next()
        .and_then(|text| text.parse().ok())
        .filter(|seqno| *seqno >= 0))
}

fn stop(call: &Call) -> Outcome {
    let started = started_file(call);
    if let Some(database) = database(call).filter(|_| started.exists()) {
        match database.and_then(|mut database| Ok(make_read_only(&mut database)?)) {
            Ok(None) => {}
            // It only spares an operator a decision after a later outage.
            Ok(Some(seqno)) => drop(write_file(
                &RunFiles::of(&call.get("galera")).last_write,
                seqno.to_string(),
            )),
            Err(failure) => {
                eprintln!(
                    "Killing the server, because it cannot be made read-only: {}",
                    failure.reason
                );
                if let Some(process) = recorded_process(&RunFiles::of(&call.get("galera")).server) {
                    server::terminate(process, Duration::ZERO)?;
                }
            }
        }
    }
    remove_file(&started)
}

fn monitor(call: &Call) -> Outcome {
    let server = database(call).filter(|_| started_file(call).exists());
    let answer = server
        .ok_or_else(Failure::not_running)??
        .query("SELECT @@global.read_only = 0", call.remaining() / 2)?;
    match answer.concat() == ["1"] {
        true => Ok(()),
        false => Err(Failure::not_running()),
    }
}
