//! `cargo xtask demo --web`: the web page of the lab's cluster, on this machine's loopback.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use quorate_lab::{Host, Lab};

/// A `quorate web` that runs until this is dropped.
pub struct WebPage {
    /// Where it listens.
    pub url: String,
    server: Child,
    _running: Sender<()>,
}

impl WebPage {
    /// Serves the view of the last host that has power: the witness, which few faults hit.
    pub fn start(lab: &Lab, program: &Path) -> Result<Self, String> {
        let link = lab.dir().join("web.socket");
        let mut command = Command::new(program);
        command
            .args(["web", "--json", "--listen", "127.0.0.1:0", "--socket"])
            .arg(&link);
        // The backups of a lab's configuration go with the lab.
        command.env("QUORATE_STATE", lab.dir());
        let server = command.stdout(Stdio::piped()).spawn();
        let mut server = server.map_err(|error| format!("cannot run `quorate web`: {error}"))?;
        let line = server
            .stdout
            .take()
            .and_then(|output| BufReader::new(output).lines().next()?.ok());
        let announced: serde_json::Value =
            serde_json::from_str(&line.unwrap_or_default()).unwrap_or_default();
        let url = announced["url"]
            .as_str()
            .ok_or_else(|| format!("`quorate web` did not start: {announced}"))?;
        let (hosts, (running, end)) = (lab.hosts().to_vec(), channel());
        std::thread::spawn(move || {
            while end.recv_timeout(Duration::from_millis(250)) == Err(RecvTimeoutError::Timeout) {
                if let Some(init) = hosts.iter().rev().find_map(Host::init) {
                    let new = link.with_extension("new");
                    let socket = format!("/proc/{init}/root/run/quorate/socket");
                    let _ = symlink(socket, &new).and_then(|()| std::fs::rename(&new, &link));
                }
            }
        });
        Ok(Self {
            url: url.to_owned(),
            server,
            _running: running,
        })
    }
}

impl Drop for WebPage {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}
