//! HAProxy's runtime API.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(3);

/// Columns of `show stat`.
const SESSIONS: usize = 4;
const STATUS: usize = 17;
const CHECK_STATUS: usize = 36;

/// One `listen` section of a running HAProxy.
pub struct Section {
    pub socket: PathBuf,
    pub name: String,
}

/// What `show stat` reports about one of its servers.
#[derive(Debug)]
pub struct Server {
    pub name: String,
    pub sessions: u64,
    /// It is in maintenance.
    pub is_closed: bool,
    /// It gets no new sessions.
    pub is_draining: bool,
    /// The result of its last check, if HAProxy takes it for dead.
    pub down: Option<String>,
}

impl Section {
    /// Sends a command and returns the answer.
    pub fn ask(&self, command: &str) -> io::Result<String> {
        let mut stream = UnixStream::connect(&self.socket)?;
        stream.set_read_timeout(Some(LIMIT))?;
        stream.write_all(format!("{command}\n").as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    }

    /// Sends a command that answers only if it fails.
    fn tell(&self, command: &str) -> io::Result<()> {
        match self.ask(command)?.trim() {
            "" => Ok(()),
            error => Err(io::Error::other(format!("`{command}`: {error}"))),
        }
    }

    pub fn servers(&self) -> io::Result<Vec<Server>> {
        let server = |line: &str| {
            let columns: Vec<&str> = line.split(',').collect();
            let status = columns.get(STATUS)?;
            (columns[0] == self.name && !["FRONTEND", "BACKEND"].contains(&columns[1])).then(|| {
                Server {
                    name: columns[1].to_owned(),
                    sessions: columns[SESSIONS].parse().unwrap_or(0),
                    is_closed: status.starts_with("MAINT"),
                    is_draining: status.starts_with("DRAIN"),
                    // A check that is under way is marked with `* `.
                    down: status.starts_with("DOWN").then(|| {
                        let check = columns.get(CHECK_STATUS).unwrap_or(status);
                        check.trim_start_matches("* ").to_owned()
                    }),
                }
            })
        };
        Ok(self.ask("show stat")?.lines().filter_map(server).collect())
    }

    pub fn drain(&self, server: &str) -> io::Result<()> {
        self.tell(&format!("set server {}/{server} state drain", self.name))
    }

    pub fn open(&self, server: &str) -> io::Result<()> {
        self.tell(&format!("set server {}/{server} state ready", self.name))
    }

    pub fn close(&self, server: &str) -> io::Result<()> {
        self.tell(&format!("set server {}/{server} state maint", self.name))?;
        self.tell(&format!("shutdown sessions server {}/{server}", self.name))
    }
}
