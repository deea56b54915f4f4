//! `ocf:quorate:galera-writer`: makes one Galera server writable, unless its site is a standby. All servers start read-only.

use std::path::PathBuf;
use std::time::Duration;

use quorate_galera::{Role, SET_READ_ONLY, Session, is_on};
use quorate_status::galera::roster::{WRITER_AGENT, WriterMark};

use super::call::{Agent, Call, Failure, Outcome, Parameter, remove_file, run_file, write_file};
use super::galera::log::{roster_named, set_writer_mark};
use super::galera::{RunFiles, recorded_process};
use super::sql::{Access, Database, SqlError};
use super::{daemon, handover, sessions};

/// How long running statements get to finish before their sessions are closed.
const STATEMENT_LIMIT: Duration = Duration::from_secs(1);
/// How long the server then gets to become read-only. After that its supervisor waits for it, and the role moves meanwhile.
const READ_ONLY_LIMIT: Duration = Duration::from_secs(2);
/// How long a monitor waits for an answer.
const MONITOR_LIMIT: Duration = Duration::from_secs(2);
/// The content of the started file while `read_only` is being changed.
const CHANGING: &str = "changing";

pub const GALERA: Parameter = Parameter(
    "galera",
    None,
    "The name of the ocf:quorate:galera primitive.",
);

pub const AGENT: Agent = Agent {
    name: WRITER_AGENT,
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
pub fn database(call: &Call) -> Option<Outcome<Database>> {
    let files = RunFiles::of(&call.get("galera"));
    recorded_process(&files.server).filter(|process| process.is_alive())?;
    let access: Access = serde_json::from_slice(&std::fs::read(&files.access).ok()?).ok()?;
    Some(access.open())
}

/// Exists from just before the server becomes writable until its sessions are closed.
fn started_file(resource: &str) -> PathBuf {
    run_file(resource, "started")
}

/// Exists while the writer is meant to be read-only.
fn closed_file(resource: &str) -> PathBuf {
    run_file(resource, "closed")
}

/// What the resource has claimed its site's record with, while it runs on this host.
pub fn token(resource: &str) -> Option<String> {
    std::fs::read_to_string(started_file(resource))
        .ok()
        .filter(|text| text != CHANGING)
}

/// Makes a running writer take writes, or refuse them. Its clients get `patience` to leave. Does nothing if it is so already.
pub fn set_open(
    resource: &str,
    database: &mut Database,
    is_open: bool,
    patience: Duration,
) -> Result<(), String> {
    let change = |database: &mut Database| -> Outcome {
        let (marker, token_before) = (closed_file(resource), token(resource));
        if is_open && marker.exists() {
            database.query("SET GLOBAL read_only = OFF", READ_ONLY_LIMIT)?;
            if token_before.is_none() || token(resource) != token_before {
                database.query(SET_READ_ONLY, READ_ONLY_LIMIT)?;
                return Err(Failure::error("the writer has moved"));
            }
            move_events(database, true);
            remove_file(&marker)?;
        } else if !is_open && !(marker.exists() && is_read_only(database)?) {
            handover::dismiss_connectors(database, patience)?;
            write_file(&marker, "")?;
            demote(database)?;
        }
        Ok(())
    };
    change(database).map_err(|failure| failure.reason)
}

fn is_read_only(database: &mut Database) -> Result<bool, SqlError> {
    let rows = database.query("SELECT @@global.read_only", MONITOR_LIMIT)?;
    Ok(rows.concat().iter().any(|value| is_on(value)))
}

/// Whether the `galera-writer` resource of this name runs on this host.
pub fn role(resource: &str) -> Role {
    match std::fs::read_to_string(started_file(resource)) {
        Ok(text) if text != CHANGING && closed_file(resource).exists() => Role::ClosedWriter,
        Ok(text) if text != CHANGING => Role::Writer,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Role::Reader,
        _ => Role::Undecided,
    }
}

/// Returns when the server has applied all that the former writer has committed, which may include a long schema change.
fn catch_up(call: &Call, database: &mut Database) -> Outcome {
    database.log_in(call.remaining())?;
    database.query("SET wsrep_sync_wait = 1", call.remaining())?;
    loop {
        let limit = call.remaining().saturating_sub(STATEMENT_LIMIT);
        match database.query("SELECT 1 FROM mysql.wsrep_cluster LIMIT 1", limit) {
            Ok(_) => return Ok(()),
            // Galera gives up after its `repl.causal_read_timeout`.
            Err(error) if error.is_any(&[quorate_mariadb::Cause::LockWaitTimeout]) => {}
            Err(SqlError::NoAnswer(_)) if call.remaining() <= STATEMENT_LIMIT => {
                return Err(Failure::error(
                    "the server has not applied the former writer's transactions in time; see `quorate galera report`",
                ));
            }
            Err(error) => return Err(error.into()),
        }
    }
}

fn start(call: &Call) -> Outcome {
    let mut database =
        database(call).ok_or_else(|| Failure::error("no Galera server runs on this node"))??;
    let snapshot = daemon::state_at_start(&call.resource)?;
    let roster = roster_named(&snapshot.0, &call.get("galera"))?;
    if roster.member(&snapshot.0, &snapshot.1.name).is_fenced() {
        return Err(Failure::error(
            "this node's lease has ended, and its Galera server has not been restarted since",
        ));
    }
    remove_file(&RunFiles::of(&roster.id).last_write)?;
    set_writer_mark(
        &roster,
        &snapshot,
        &WriterMark {
            since: snapshot.0.applied.0,
            stopped_at: None,
        },
    )?;
    catch_up(call, &mut database)?;
    write_file(&started_file(&call.resource), CHANGING)?;
    let token = format!("{} {}", snapshot.1.name, snapshot.0.applied.0);
    if quorate_mariadb::pair::claim(&mut database, &token, call.remaining())? {
        remove_file(&closed_file(&call.resource))?;
        database.query("SET GLOBAL read_only = OFF", call.remaining())?;
        move_events(&mut database, true);
    } else {
        write_file(&closed_file(&call.resource), "")?;
        database.query(SET_READ_ONLY, call.remaining())?;
    }
    write_file(&started_file(&call.resource), &token)
}

/// A failure must not hold up the role. On a site, `quorate watch` tries again.
fn move_events(database: &mut Database, is_writer: bool) {
    if let Err(error) = quorate_mariadb::events::follow(database, is_writer, READ_ONLY_LIMIT) {
        eprintln!("The scheduled events have not moved: {error}");
    }
}

/// Closes the sessions that came through the network. HAProxy cannot do that: after a reload its former process keeps its sessions,
/// and takes no commands.
fn close_remote(database: &mut Database, is_meant: fn(&Session) -> bool) -> Result<(), SqlError> {
    let all = sessions::list(database, STATEMENT_LIMIT)?;
    let meant = all.iter().filter(|it| it.is_remote() && is_meant(it));
    sessions::close(database, meant.map(|it| it.id), STATEMENT_LIMIT)
}

/// Makes the server read-only, and closes its clients' sessions. Returns the last transaction.
fn demote(database: &mut Database) -> Result<Option<i64>, SqlError> {
    // These first: a pool reconnects after a lost connection, but passes the error of a read-only server on.
    close_remote(database, |it| it.statement.is_empty())?;
    let is_read_only = database.query(SET_READ_ONLY, STATEMENT_LIMIT).is_ok();
    // A schema change that is interrupted on one server only makes that server inconsistent.
    close_remote(database, |it| !it.changes_schema())?;
    if !is_read_only {
        database.query(SET_READ_ONLY, READ_ONLY_LIMIT)?;
    }
    move_events(database, false);
    let last = "SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'";
    let status = database.pairs(last, STATEMENT_LIMIT)?;
    let seqno = status.values().next().and_then(|text| text.parse().ok());
    Ok(seqno.filter(|seqno| *seqno >= 0))
}

/// Never kills the server, and succeeds although a lock may keep it writable for a while. It has no clients left, and Galera
/// certifies a late write like any other.
fn stop(call: &Call) -> Outcome {
    let (started, files) = (
        started_file(&call.resource),
        RunFiles::of(&call.get("galera")),
    );
    if !started.exists() {
        return Ok(());
    }
    let _ = write_file(&started, CHANGING);
    match database(call).map(|database| Ok::<_, Failure>(demote(&mut database?)?)) {
        None | Some(Ok(None)) => {}
        // It only spares an operator a decision after a later outage.
        Some(Ok(Some(seqno))) => drop(write_file(&files.last_write, seqno.to_string())),
        Some(Err(failure)) => eprintln!("The server is not read-only yet: {}", failure.reason),
    }
    if let Ok(filter) = std::fs::read_to_string(&files.socket_filter) {
        sessions::reset_connections(&filter);
    }
    remove_file(&started)
}

/// A refused login or a late answer is no failure. The supervisor decides whether the server can commit.
fn monitor(call: &Call) -> Outcome {
    let server = database(call).filter(|_| started_file(&call.resource).exists());
    let mut database = server.ok_or_else(Failure::not_running)??;
    // The site can be opened or closed during the query.
    let is_open = || !closed_file(&call.resource).exists();
    let was_open = is_open();
    match is_read_only(&mut database) {
        Ok(true) if was_open && is_open() => Err(Failure::not_running()),
        _ => Ok(()),
    }
}
