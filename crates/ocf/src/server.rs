//! Starts and stops a MariaDB server.

use std::io::{Read, Seek, SeekFrom};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::Sender;
use std::time::Duration;

use quorate_agents::processes::{self, ProcessId};
use rustix::process::{Signal, kill_process, kill_process_group};

use super::call::{Call, Code, Failure, Outcome, Parameter, cannot};

/// How long a killed process may take to exit.
const KILL_LIMIT: Duration = Duration::from_secs(5);
/// How much of the log is searched for the cause of a failure.
const LOG_TAIL_BYTES: u64 = 16_384;

/// The parameters of `ocf:heartbeat:mysql` that describe a server.
pub const PARAMETERS: &[Parameter] = &[
    Parameter(
        "binary",
        Some("/usr/sbin/mariadbd"),
        "The server. In place of mysqld_safe or mariadbd-safe, the default is used.",
    ),
    Parameter("config", Some("/etc/mysql/my.cnf"), "The option file."),
    Parameter("datadir", Some("/var/lib/mysql"), "The data directory."),
    Parameter("user", Some("mysql"), "The user that runs the server."),
    Parameter(
        "group",
        Some("mysql"),
        "The group of the directories that the agent creates.",
    ),
    Parameter("log", Some("/var/log/mysql/error.log"), "The error log."),
    Parameter("pid", Some("/run/mysqld/mysqld.pid"), "The PID file."),
    Parameter(
        "socket",
        Some("/run/mysqld/mysqld.sock"),
        "The Unix socket.",
    ),
    Parameter(
        "additional_parameters",
        Some(""),
        "Further options for the server, separated by spaces.",
    ),
];

/// What a started process reports.
#[derive(Debug)]
pub enum ProcessEvent {
    Ready,
    Exited(ExitStatus),
}

fn binary(call: &Call) -> String {
    let given = call.get("binary");
    if given.ends_with("safe") {
        PARAMETERS[0].1.unwrap_or_default().to_owned()
    } else {
        given
    }
}

pub fn validate(call: &Call) -> Outcome {
    let is_in_path = |name: &str| !name.contains('/');
    let missing = [binary(call), call.get("config")]
        .into_iter()
        .find(|path| !is_in_path(path) && !Path::new(path).exists());
    missing.map_or(Ok(()), |path| {
        Err(Failure::new(
            Code::NotInstalled,
            format!("{path} does not exist"),
        ))
    })
}

/// Creates the directories of the server's files, which may be on a tmpfs.
pub fn prepare(call: &Call) -> Outcome {
    let files = ["pid", "socket", "log"].map(|name| call.path(name));
    for directory in files
        .iter()
        .filter_map(|file| file.parent())
        .filter(|it| !it.exists())
    {
        let mut install = Command::new("install");
        install
            .args(["-d", "-o", &call.get("user"), "-g", &call.get("group")])
            .arg(directory);
        run(&mut install)?;
    }
    let log = call.path("log");
    if !log.exists() {
        run(Command::new("install")
            .args([
                "-m",
                "640",
                "-o",
                &call.get("user"),
                "-g",
                &call.get("group"),
                "/dev/null",
            ])
            .arg(log))?;
    }
    Ok(())
}

/// Runs a program to its end.
pub fn run(command: &mut Command) -> Outcome {
    let program = Path::new(command.get_program()).to_owned();
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(cannot("run", &program))?;
    let text = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(()),
        false => Err(Failure::error(format!(
            "{} failed: {}",
            program.display(),
            text.lines().last().unwrap_or_default()
        ))),
    }
}

/// The server's command line. The resource's own parameters override `defaults`.
pub fn command(call: &Call, defaults: &[&str]) -> Command {
    let mut command = Command::new(binary(call));
    for (option, name) in [
        ("defaults-file", "config"),
        ("datadir", "datadir"),
        ("user", "user"),
        ("pid-file", "pid"),
        ("socket", "socket"),
        ("log-error", "log"),
    ] {
        command.arg(format!("--{option}={}", call.get(name)));
    }
    command.args(defaults);
    command.args(call.get("additional_parameters").split_whitespace());
    command
}

/// Identifies a child that has not been waited for.
pub fn process_of(child: &Child) -> Outcome<ProcessId> {
    let stat = i32::try_from(child.id()).ok().and_then(processes::stat);
    stat.map(|stat| stat.id)
        .ok_or_else(|| Failure::error(format!("process {} has disappeared", child.id())))
}

/// Starts a process in a group of its own, with its output in `log`. `wrap` turns what it reports into the caller's events.
pub fn spawn<E: Send + 'static>(
    mut command: Command,
    log: &Path,
    events: &Sender<E>,
    wrap: fn(ProcessEvent) -> E,
) -> Outcome<ProcessId> {
    let program = Path::new(command.get_program()).to_owned();
    let name = format!(
        "quorate-{}",
        data_encoding::HEXLOWER.encode(&quorate_node::pki::random::<16>())
    );
    let notices = SocketAddr::from_abstract_name(&name)
        .and_then(|address| UnixDatagram::bind_addr(&address))
        .map_err(Failure::error)?;
    let open = || {
        std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(log)
            .map_err(cannot("open", log))
    };
    command
        .env("NOTIFY_SOCKET", format!("@{name}"))
        .current_dir("/")
        .process_group(0);
    let mut child = command
        .stdin(Stdio::null())
        .stdout(open()?)
        .stderr(open()?)
        .spawn()
        .map_err(cannot("run", &program))?;
    let process = process_of(&child)?;
    let (on_ready, on_exit) = (events.clone(), events.clone());
    let reader = notices.try_clone().map_err(Failure::error)?;
    std::thread::spawn(move || {
        let mut buffer = [0; 4096];
        // It reads to the end: the server would block on a full socket.
        while let Ok(length @ 1..) = reader.recv(&mut buffer) {
            if buffer[..length]
                .split(|byte| *byte == b'\n')
                .any(|line| line == b"READY=1")
            {
                let _ = on_ready.send(wrap(ProcessEvent::Ready));
            }
        }
    });
    std::thread::spawn(move || {
        let status = child.wait().unwrap_or_default();
        let _ = notices.shutdown(std::net::Shutdown::Both);
        let _ = on_exit.send(wrap(ProcessEvent::Exited(status)));
    });
    Ok(process)
}

/// The server that the PID file names. The file may be stale, and its number may have been reused.
pub fn running(call: &Call) -> Option<ProcessId> {
    let pid: i32 = std::fs::read_to_string(call.path("pid"))
        .ok()?
        .trim()
        .parse()
        .ok()?;
    let name = std::fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    let is_server = ["mariadbd", "mysqld"].contains(&name.trim())
        || binary(call).ends_with(&format!("/{}", name.trim()));
    Some(processes::stat(pid)?.id).filter(|process| is_server && process.is_alive())
}

/// Shuts a process down. It is killed after `patience`, and so are helpers that it leaves behind.
pub fn terminate(process: ProcessId, patience: Duration) -> Outcome {
    let Some(pid) = process.number() else {
        return Ok(());
    };
    if process.is_alive() && !patience.is_zero() {
        let _ = kill_process(pid, Signal::TERM);
        let _ = kill_process(pid, Signal::CONT);
        let _ = process.exits_within(patience);
    }
    kill(process);
    match process.exits_within(KILL_LIMIT) {
        true => Ok(()),
        false => Err(Failure::error(format!(
            "process {} cannot be killed",
            pid.as_raw_pid()
        ))),
    }
}

/// Kills a process and its helpers, without waiting. It runs no further code, but exits only when its pending disk writes have ended.
pub fn kill(process: ProcessId) {
    let Some(pid) = process.number() else {
        return;
    };
    // The number of a group is not reused while it has members.
    if processes::stat(pid.as_raw_pid()).is_none_or(|now| now.id == process) {
        let _ = kill_process_group(pid, Signal::KILL);
    }
    if process.is_alive() {
        let _ = kill_process(pid, Signal::KILL);
    }
}

/// How long a stop can wait for a clean shutdown, and still kill the server within its timeout.
pub fn shutdown_patience(call: &Call) -> Duration {
    call.remaining()
        .saturating_sub(2 * KILL_LIMIT)
        .max(call.remaining() / 2)
}

/// The length of the log, so that a later failure is explained by new lines only.
pub fn log_length(log: &Path) -> u64 {
    log.metadata().map_or(0, |it| it.len())
}

/// What was logged since `start`, at most the last `bytes_max` of it.
pub fn log_since(log: &Path, start: u64, bytes_max: u64) -> String {
    let mut bytes = Vec::new();
    let _ = std::fs::File::open(log).and_then(|mut file| {
        file.seek(SeekFrom::Start(
            start.max(log_length(log).saturating_sub(bytes_max)),
        ))?;
        file.read_to_end(&mut bytes)
    });
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Why a process has exited, with the first error near the end of what it has logged since `start`.
pub fn exit_reason(status: ExitStatus, log: &Path, start: u64) -> String {
    let text = log_since(log, start, LOG_TAIL_BYTES);
    let error = text.lines().find_map(|line| line.split_once("[ERROR]"));
    // A failed statement follows `Query:`, with its passwords.
    let detail = error
        .map(|(_, text)| format!(":{}", text.split(" Query:").next().unwrap_or(text)))
        .unwrap_or_default();
    format!(
        "the server exited ({status}){detail}; see {}",
        log.display()
    )
}
