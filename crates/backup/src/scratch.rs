//! A server on restored files. It has no network, no replication and no scheduled events, and reads none of the host's option files.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::Duration;

use crate::catalog::Base;
use crate::server::Server;
use crate::{Error, Result, cannot, tool};

/// The system user of the database.
pub(crate) const USER: &str = "mysql";
/// Its own files in the directory.
pub(crate) const FILES: [&str; 3] = [SOCKET, LOG, "scratch.pid"];
const SOCKET: &str = "scratch.sock";
const LOG: &str = "scratch.log";
/// The server listens before it has recovered its tables, and answers afterwards.
const START_LIMIT: Duration = Duration::from_secs(3600);
/// The longest path of a socket.
const SOCKET_BYTES_MAX: usize = 107;

/// A running server. Dropping it kills it.
pub struct Scratch {
    child: Option<Child>,
    directory: PathBuf,
}

/// The socket of the server in a directory.
pub fn socket(directory: &Path) -> Result<PathBuf> {
    let socket = directory.join(SOCKET);
    match socket.as_os_str().len() <= SOCKET_BYTES_MAX {
        true => Ok(socket),
        false => Err(
            Error::failed(format!("{} is too long for a socket", socket.display()))
                .help("choose a shorter path"),
        ),
    }
}

impl Scratch {
    /// Leaves it running, and returns its socket.
    pub fn detach(mut self) -> Result<PathBuf> {
        self.child = None;
        socket(&self.directory)
    }

    /// Starts a server. One that is not lasting ends with the calling thread, also if this process is killed.
    pub(crate) fn start(directory: &Path, base: &Base, is_lasting: bool) -> Result<Self> {
        let signal = if is_lasting { "clear" } else { "KILL" };
        let program = Some("/usr/sbin/mariadbd").filter(|it| Path::new(it).exists());
        let mut command =
            tool::command(&["setpriv", "--reuid", USER, "--regid", USER, "--init-groups"]);
        command.args(["--pdeathsig", signal, program.unwrap_or("mariadbd")]);
        let [socket, log, pid] = FILES;
        for (option, name) in [
            ("defaults-file", "backup-my.cnf"),
            ("datadir", ""),
            ("innodb-undo-directory", ""),
            // A server that starts removes the temporary tables in this directory, also those of another server.
            ("tmpdir", ""),
            ("socket", socket),
            ("pid-file", pid),
        ] {
            command.arg(format!("--{option}={}", directory.join(name).display()));
        }
        command.args(
            base.options
                .iter()
                .map(|(name, value)| format!("--{name}={value}")),
        );
        command.args([
            "--skip-networking",
            "--skip-slave-start",
            "--event-scheduler=OFF",
            "--max-allowed-packet=1G",
            "--innodb-log-file-size=96M",
            "--innodb-buffer-pool-size=256M",
            // The files count only after a clean shutdown.
            "--innodb-flush-log-at-trx-commit=0",
        ]);
        let log = directory.join(log);
        let log = std::fs::File::create(&log).map_err(cannot("create", &log))?;
        let child = command
            .stderr(log)
            .current_dir("/")
            .process_group(0)
            .spawn();
        let mut scratch = Self {
            child: Some(child.map_err(cannot("run", Path::new("setpriv")))?),
            directory: directory.to_owned(),
        };
        loop {
            let is_listening =
                std::os::unix::net::UnixStream::connect(directory.join(socket)).is_ok();
            if is_listening {
                return scratch.connect().map(|_| scratch);
            }
            if !matches!(scratch.child.as_mut().map(Child::try_wait), Some(Ok(None))) {
                return Err(scratch.failure("start").help(format!(
                    "the user `{USER}` must be able to enter {}",
                    directory.display()
                )));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn failure(&self, verb: &str) -> Error {
        let log = std::fs::read(self.directory.join(LOG)).unwrap_or_default();
        let cause = tool::cause(&String::from_utf8_lossy(&log));
        Error::failed(format!("the scratch server did not {verb}: {cause}"))
    }

    pub(crate) fn connect(&self) -> Result<Server> {
        Server::connect_within(&socket(&self.directory)?, START_LIMIT)
    }

    /// Shuts it down cleanly.
    pub(crate) fn stop(mut self) -> Result {
        let stopped = self.child.take().map(|mut child| {
            rustix::process::kill_process(
                rustix::process::Pid::from_child(&child),
                rustix::process::Signal::TERM,
            )?;
            child.wait()
        });
        match stopped {
            Some(Ok(status)) if status.success() => Ok(()),
            _ => Err(self.failure("shut down cleanly")),
        }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
