//! HAProxy's runtime API.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use quorate_model::services::statistics;

const LIMIT: Duration = Duration::from_secs(3);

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
        quorate_probe::haproxy::ask(&self.socket, command, LIMIT)
    }

    /// Sends a command that answers only if it fails.
    fn tell(&self, command: &str) -> io::Result<()> {
        match self.ask(command)?.trim() {
            "" => Ok(()),
            error => Err(io::Error::other(format!("`{command}`: {error}"))),
        }
    }

    pub fn servers(&self) -> io::Result<Vec<Server>> {
        let mut rows = statistics::rows(&self.ask("show stat")?).unwrap_or_default();
        rows.retain(|it| it.section == self.name && it.is_server());
        let server = |row: statistics::Row| Server {
            name: row.name,
            sessions: row.sessions,
            is_closed: row.state == "MAINT",
            is_draining: row.state == "DRAIN",
            down: (row.state == "DOWN").then_some(row.check_code),
        };
        Ok(rows.into_iter().map(server).collect())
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
