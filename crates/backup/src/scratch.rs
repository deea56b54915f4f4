//! A server on restored files. It has no network and no scheduled events, keeps all tables in its directory, and reads none of the host's option files.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::Duration;

use quorate_mariadb::Database;

use crate::catalog::Base;
use crate::server::Server;
use crate::{Error, Result, cannot, settings, tool};

/// The system user of the database.
pub(crate) const USER: &str = "mysql";
const SOCKET: &str = "scratch.sock";
const LOG: &str = "scratch.log";
const INIT: &str = "scratch.sql";
/// It exists from the start until the first login. That session outlasts it, so nothing depends on the restored accounts.
const ACCOUNT: &str = "quorate_scratch";
/// The first relay log.
pub(crate) const RELAY_LOG: &str = "scratch-relay.000001";
const OPTIONS: [&str; 19] = [
    "--skip-networking",
    "--skip-slave-start",
    "--event-scheduler=OFF",
    "--max-allowed-packet=1G",
    "--wait-timeout=31536000",
    "--innodb-log-file-size=96M",
    "--innodb-buffer-pool-size=256M",
    // The files count only after a clean shutdown.
    "--innodb-flush-log-at-trx-commit=0",
    "--skip-innodb-doublewrite",
    // A table's `DATA DIRECTORY` belongs to the live server.
    "--skip-symbolic-links",
    "--innodb-buffer-pool-filename=ib_buffer_pool",
    // What the origin has accepted, perhaps through a session's setting, must not be refused.
    "--innodb-strict-mode=OFF",
    "--system-versioning-alter-history=KEEP",
    "--strict-password-validation=OFF",
    // A replica skips the events that have its own ID.
    "--server-id=4294967294",
    "--relay-log=scratch-relay",
    "--relay-log-purge=OFF",
    "--master-info-file=scratch-master.info",
    "--relay-log-info-file=scratch-relay.info",
];

/// Whether a file in the directory is the scratch server's own.
pub(crate) fn is_own_file(name: &str) -> bool {
    name.trim_start_matches("multi-").starts_with("scratch")
}

/// What a server is started for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It ends with the calling thread, also if this process is killed.
    Replay,
    /// It stays for the operator.
    Serve,
    /// The same without checking logins. Only root and the database's user can enter the directory.
    ServeAnyone,
}
/// The server listens before it has recovered its tables, and answers afterwards.
const START_LIMIT: Duration = Duration::from_secs(3600);
/// The longest path of a socket.
const SOCKET_BYTES_MAX: usize = 107;

/// A running server. Dropping it kills it.
pub struct Scratch {
    child: Option<Child>,
    pub(crate) directory: PathBuf,
    /// The only session with all privileges.
    pub(crate) server: Server,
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

    pub(crate) fn start(directory: &Path, base: &Base, purpose: Purpose) -> Result<Self> {
        let signal = if purpose == Purpose::Replay {
            "KILL"
        } else {
            "clear"
        };
        let program = Some("/usr/sbin/mariadbd").filter(|it| Path::new(it).exists());
        let mut command =
            tool::command(&["setpriv", "--reuid", USER, "--regid", USER, "--init-groups"]);
        command.args(["--pdeathsig", signal, program.unwrap_or("mariadbd")]);

        for (option, name) in [
            ("defaults-file", "backup-my.cnf"),
            ("datadir", ""),
            ("innodb-undo-directory", ""),
            // A server that starts removes the temporary tables in this directory, also those of another server.
            ("tmpdir", ""),
            ("secure-file-priv", ""),
            ("init-file", INIT),
            ("socket", SOCKET),
            ("pid-file", "scratch.pid"),
        ] {
            command.arg(format!("--{option}={}", directory.join(name).display()));
        }
        command.args(
            base.options
                .iter()
                .map(|(name, value)| format!("--{name}={value}")),
        );
        command.args(OPTIONS).arg(settings::open_files_option());
        let (password, init) = (crate::random_word(), directory.join(INIT));
        let (grant, first) = match purpose {
            Purpose::ServeAnyone => {
                command.arg("--skip-grant-tables");
                (String::new(), "DO 1".to_owned())
            }
            _ => (
                format!(
                    "GRANT ALL ON *.* TO {ACCOUNT}@localhost IDENTIFIED BY PASSWORD '{}' WITH GRANT OPTION;\n",
                    quorate_mariadb::account::hash(&password)
                ),
                format!("DROP USER {ACCOUNT}@localhost"),
            ),
        };
        std::fs::write(&init, grant).map_err(cannot("write", &init))?;
        tool::output(tool::command(&["chown", USER]).arg(init))?;
        let log = directory.join(LOG);
        let log = std::fs::File::create(&log).map_err(cannot("create", &log))?;
        let child = command
            .stderr(log)
            .current_dir("/")
            .process_group(0)
            .spawn();
        let mut scratch = Self {
            child: Some(child.map_err(cannot("run", Path::new("setpriv")))?),
            directory: directory.to_owned(),
            server: Server(Database::new(
                &socket(directory)?.to_string_lossy(),
                ACCOUNT,
                Some(password),
            )?),
        };
        loop {
            let is_listening =
                std::os::unix::net::UnixStream::connect(directory.join(SOCKET)).is_ok();
            if is_listening {
                scratch
                    .server
                    .0
                    .query(&first, START_LIMIT)
                    .map_err(|error| scratch.failure(&format!("start ({error})")))?;
                return Ok(scratch);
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

    /// Whether `mariadb --socket` works without a password.
    pub(crate) fn admits_root(&self) -> bool {
        Database::new(&self.directory.join(SOCKET).to_string_lossy(), "root", None)
            .and_then(|mut it| it.test_login(START_LIMIT))
            .is_ok()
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
