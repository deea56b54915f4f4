//! `ocf:quorate:galera`: a member of a Galera cluster. `start` launches a supervisor process and returns: the supervisor waits for its
//! turn, starts the server, and keeps the member's record in the cluster's log.

mod arbitrator;
mod confirmer;
mod damage;
mod disk;
mod files;
pub mod log;
mod member;
mod observer;
mod own;
mod running;
mod supervisor;
mod worker;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_agents::processes::ProcessId;
use quorate_galera::{Health, Phase, Session};
use quorate_status::galera::roster;

use super::call::{
    Agent, Call, Code, Failure, Outcome, Parameter, remove_file, run_file, write_file,
};
use super::sql::Access;
use super::{server, sessions};

pub const AGENT: Agent = Agent {
    name: roster::MEMBER_AGENT,
    summary: "A member of a MariaDB Galera cluster. Run it as a clone, with galera-writer and galera-route",
    parameters: &[
        &[
            Parameter(
                "servers",
                None,
                "The nodes with a database, separated by spaces. A change restarts no server.",
            ),
            Parameter(
                "arbitrator",
                Some(""),
                "The node that runs garbd. A change restarts no server.",
            ),
            Parameter(
                "client_file",
                Some(""),
                "An option file whose client group has an administrator's user and password. Without it, Quorate's own account connects, or else root through the socket.",
            ),
            Parameter(
                "transfer_timeout",
                Some("300s"),
                "How long a starting server may leave its files unchanged.",
            ),
            Parameter(
                "commit_timeout",
                Some(roster::TIMEOUT_DEFAULT),
                "How long the writer may be unable to commit before another server takes over. 0 waits for ever.",
            ),
            Parameter(
                "flow_control_timeout",
                Some(roster::TIMEOUT_DEFAULT),
                "How long a server may stop all writes through flow control. The sessions that hold locks on it are then closed, and if that does not help, it is restarted. 0 waits for ever.",
            ),
            Parameter(
                "flow_control",
                Some("galera"),
                "With `lag`, the agent sets gcs.fc_limit: a long transaction then delays only the server that applies it, and writes are slowed down only while a server cannot keep up. It needs gcs.fc_single_primary=yes.",
            ),
            Parameter(
                "scan_mib_per_s",
                Some("4"),
                "How fast the tables' files are read, at most once a day, to find damaged pages. 0 turns that off.",
            ),
            Parameter(
                "arbitrator_binary",
                Some("garbd"),
                "The arbitrator's program.",
            ),
            Parameter(
                "arbitrator_user",
                Some("65534"),
                "The user and group that the arbitrator runs as.",
            ),
            Parameter(
                "arbitrator_group",
                Some("galera"),
                "The servers' wsrep_cluster_name.",
            ),
            Parameter(
                "cluster_address",
                Some(""),
                "The gcomm:// address of all members. By default, port 4567 of each server and of the arbitrator, at the cluster's service-addresses or else at their names.",
            ),
            Parameter(
                "arbitrator_options",
                Some(""),
                "Provider options for garbd. Its timeouts must equal the servers'.",
            ),
        ],
        server::PARAMETERS,
    ],
    // The supervisor reads them from the cluster's configuration.
    reloadable: &[
        "servers",
        "arbitrator",
        "commit_timeout",
        "flow_control_timeout",
        "flow_control",
    ],
    timeout_s: 120,
    act: |call, action| match action {
        "start" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(monitor(call)),
        "validate-all" | "reload" => Some(validate(call)),
        "supervise" => Some(member::supervise(call)),
        _ => None,
    },
};

/// The files of a member that last until a reboot.
pub struct RunFiles {
    supervisor: PathBuf,
    /// The server's or the arbitrator's process. The server writes its own PID file only after a state transfer.
    pub server: PathBuf,
    /// Why the supervisor has exited.
    reason: PathBuf,
    /// For `galera-writer`.
    pub access: PathBuf,
    /// From `galera-writer`: the last transaction before the server became read-only.
    pub last_write: PathBuf,
    /// For `galera-writer`: the filter for `ss` that matches the clients' connections.
    pub socket_filter: PathBuf,
    /// The failures in a row. It outlasts the stop that follows a failure.
    retries: PathBuf,
    /// Exists from the announcement of a full state transfer until the server serves.
    transfer: PathBuf,
}

impl RunFiles {
    pub fn of(resource: &str) -> Self {
        let file = |kind| run_file(resource, kind);
        Self {
            supervisor: file("supervisor"),
            server: file("server"),
            reason: file("reason"),
            access: file("access"),
            last_write: file("last-write"),
            socket_filter: file("socket-filter"),
            retries: file("retries"),
            transfer: file("transfer"),
        }
    }
}

/// The process that a run file names, alive or not.
pub fn recorded_process(file: &std::path::Path) -> Option<ProcessId> {
    minicbor::decode(&std::fs::read(file).ok()?).ok()
}

fn record_process(file: &std::path::Path, process: ProcessId) -> Outcome {
    write_file(file, minicbor::to_vec(process).map_err(Failure::error)?)
}

fn is_alive(file: &std::path::Path) -> bool {
    recorded_process(file).is_some_and(ProcessId::is_alive)
}

fn access(call: &Call) -> Access {
    Access {
        socket: call.get("socket"),
        client_file: Some(call.path("client_file")).filter(|it| !it.as_os_str().is_empty()),
    }
}

fn scan_mib_per_s(call: &Call) -> Outcome<u32> {
    let text = call.get("scan_mib_per_s");
    let reason = format!("scan_mib_per_s must be a whole number, found `{text}`");
    text.parse()
        .map_err(|_| Failure::new(Code::NotConfigured, reason))
}

fn validate(call: &Call) -> Outcome {
    call.duration("transfer_timeout")?;
    scan_mib_per_s(call)?;
    let roster = log::roster_of(call);
    if let Some(both) = roster
        .arbitrator
        .as_ref()
        .filter(|it| roster.servers.contains(it))
    {
        return Err(Failure::new(
            Code::NotConfigured,
            format!("{both} cannot be both a server and the arbitrator"),
        ));
    }
    // Only the daemon knows this node's name.
    match super::daemon::state().map(|(_, local)| local.name) {
        Ok(name) if roster.servers.contains(&name) => server::validate(call),
        Ok(name) if roster.arbitrator.as_ref() != Some(&name) => Err(Failure::new(
            Code::NotInstalled,
            format!("{name} is named neither in `servers` nor as `arbitrator`"),
        )),
        _ => Ok(()),
    }
}

fn start(call: &Call) -> Outcome {
    match monitor(call) {
        Err(failure) if failure.code == Code::NotRunning => {}
        running => return running,
    }
    validate(call)?;
    let files = RunFiles::of(&call.resource);
    remove_file(&files.reason)?;
    write_file(
        &files.access,
        serde_json::to_vec(&access(call)).map_err(Failure::error)?,
    )?;
    let mut command = Command::new(std::env::current_exe().map_err(Failure::error)?);
    command
        .args(["ocf-agent", AGENT.name, "supervise"])
        .current_dir("/")
        .process_group(0);
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(Failure::error)?;
    record_process(&files.supervisor, server::process_of(&child)?)
}

/// Prepares a clean shutdown, as far as the server answers. A schema change gets `patience` to finish: interrupted on one server
/// only, it makes that server inconsistent. Clients that hold locks are closed, because a shutdown first waits for the appliers.
fn clear_for_shutdown(call: &Call, patience: Duration) {
    const LIMIT: Duration = Duration::from_secs(1);
    let (began, mut database) = (Instant::now(), access(call).open().ok());
    while let Some(database) = &mut database
        && let Ok(mut all) = sessions::list(database, LIMIT)
    {
        sessions::add_locks(database, &mut all, LIMIT);
        let is_holder = |it: &&Session| it.is_client() && !it.locks.is_empty();
        let holders = all
            .iter()
            .filter(is_holder)
            .filter(|it| !it.changes_schema());
        let _ = sessions::close(database, holders.map(|it| it.id), LIMIT);
        if began.elapsed() >= patience || !all.iter().any(Session::changes_schema) {
            return;
        }
        std::thread::sleep(LIMIT / 4);
    }
}

fn stop(call: &Call) -> Outcome {
    let files = RunFiles::of(&call.resource);
    let (supervisor, has_failed) = (recorded_process(&files.supervisor), files.reason.exists());
    clear_for_shutdown(call, call.remaining() * 2 / 3);
    if let Some(supervisor) = supervisor {
        server::terminate(supervisor, Duration::ZERO)?;
    }
    // A server without a PID file is still receiving its data, and has nothing to save.
    if let Some(process) = server::running(call) {
        server::terminate(process, server::shutdown_patience(call))?;
    }
    if let Some(process) = recorded_process(&files.server) {
        server::terminate(process, arbitrator::LEAVE_LIMIT)?;
    }
    // Without quorum this fails. The record is then corrected by the next start, or overruled by a fencing.
    if let (Some(_), Ok(mut own)) = (supervisor, own::OwnRecord::load(log::roster_of(call))) {
        own.record.phase = Phase::Stopped;
        own.record.problem = None;
        if !has_failed {
            own.health = Health::default();
        }
        own.record.position = own
            .record
            .position
            .take()
            .or_else(|| files::saved_position(call));
        let _ = own.publish();
        let last_write = std::fs::read_to_string(&files.last_write)
            .ok()
            .and_then(|text| text.parse().ok());
        let _ = last_write.map(|seqno| own.end_writing(seqno));
    }
    if !has_failed {
        remove_file(&files.retries)?;
    }
    [
        &files.server,
        &files.reason,
        &files.access,
        &files.last_write,
        &files.supervisor,
    ]
    .into_iter()
    .try_for_each(|file| remove_file(file))
}

fn monitor(call: &Call) -> Outcome {
    let files = RunFiles::of(&call.resource);
    let reason = std::fs::read_to_string(&files.reason).ok();
    if is_alive(&files.supervisor) && reason.is_none() {
        Ok(())
    } else if is_alive(&files.server) || server::running(call).is_some() {
        Err(Failure::error(reason.unwrap_or_else(|| {
            "a server runs without its supervisor".to_owned()
        })))
    } else {
        Err(Failure::new(Code::NotRunning, reason.unwrap_or_default()))
    }
}
