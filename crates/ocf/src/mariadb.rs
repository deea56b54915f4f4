//! `ocf:quorate:mariadb`: a standalone server, with the parameters of `ocf:heartbeat:mysql`.

use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;

use super::call::{Agent, Call, Code, Failure, Outcome, Parameter, remove_file};
use super::server::{self, ProcessEvent};
use super::sql::{Database, SqlError};

/// A server that was built without systemd's library does not report that it is ready, so it is also tried this often.
const TRY_EVERY: Duration = Duration::from_secs(1);

pub const AGENT: Agent = Agent {
    name: "mariadb",
    summary: "A standalone MariaDB server",
    parameters: &[
        server::PARAMETERS,
        &[
            Parameter(
                "enable_creation",
                Some("false"),
                "Create the system tables if the data directory has none.",
            ),
            Parameter(
                "test_table",
                Some("mysql.user"),
                "The table that a monitor with OCF_CHECK_LEVEL above 0 reads.",
            ),
            Parameter("test_user", Some("root"), "The user that reads test_table."),
            Parameter("test_passwd", Some(""), "The password of test_user."),
            Parameter(
                "client_binary",
                Some(""),
                "Accepted for compatibility. The agent runs no client program.",
            ),
        ],
    ],
    reloadable: &[],
    timeout_s: 120,
    act: |call, action| match action {
        "start" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(monitor(call)),
        "validate-all" => Some(server::validate(call)),
        _ => None,
    },
};

fn database(call: &Call) -> Outcome<Database> {
    let password = Some(call.get("test_passwd")).filter(|it| !it.is_empty());
    Ok(match (call.get("test_user").as_str(), password) {
        ("root", None) => Database::own(&call.get("socket")),
        (user, password) => Database::new(&call.get("socket"), user, password),
    }?)
}

fn create_if_missing(call: &Call) -> Outcome {
    let datadir = call.get("datadir");
    if call.path("datadir").join("mysql").is_dir() {
        return Ok(());
    }
    if quorate_model::truth::parse_bool(&call.get("enable_creation")) != Some(true) {
        let reason =
            format!("{datadir} contains no database; check that its file system is mounted");
        return Err(Failure::new(Code::NotInstalled, reason));
    }
    server::run(Command::new("mariadb-install-db").args([
        format!("--defaults-file={}", call.get("config")),
        format!("--user={}", call.get("user")),
        format!("--datadir={datadir}"),
    ]))
}

fn start(call: &Call) -> Outcome {
    if server::running(call).is_some() {
        return Ok(());
    }
    server::validate(call)?;
    server::prepare(call)?;
    create_if_missing(call)?;
    let (log, (sender, events)) = (call.path("log"), mpsc::channel());
    let log_start = server::log_length(&log);
    server::spawn(server::command(call, &[]), &log, &sender, |event| event)?;
    loop {
        match events.recv_timeout(TRY_EVERY) {
            Ok(ProcessEvent::Ready) => return Ok(()),
            Ok(ProcessEvent::Exited(status)) => {
                return Err(Failure::error(server::exit_reason(status, &log, log_start)));
            }
            Err(_) if server::running(call).is_none() => {}
            Err(_) => match database(call)?.query("DO 1", TRY_EVERY) {
                Err(SqlError::NoAnswer(_) | SqlError::Closed(_)) => {}
                _ => return Ok(()),
            },
        }
    }
}

fn stop(call: &Call) -> Outcome {
    if let Some(process) = server::running(call) {
        server::terminate(process, server::shutdown_patience(call))?;
    }
    // A stale file is harmless, and its file system may be read-only.
    let _ = remove_file(&call.path("pid"));
    Ok(())
}

fn monitor(call: &Call) -> Outcome {
    let process = server::running(call).ok_or_else(Failure::not_running)?;
    // The agent also works without the daemon.
    let _ = crate::outdated::publish(call, Some(process));
    let level = std::env::var("OCF_CHECK_LEVEL")
        .ok()
        .and_then(|text| text.parse::<u32>().ok());
    if level.is_some_and(|level| level > 0) {
        let quoted = |part: &str| format!("`{}`", part.trim_matches('`').replace('`', "``"));
        let table = Vec::from_iter(call.get("test_table").split('.').map(quoted)).join(".");
        database(call)?.query(&format!("SELECT 1 FROM {table} LIMIT 1"), call.remaining())?;
    }
    Ok(())
}
