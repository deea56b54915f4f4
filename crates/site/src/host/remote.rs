//! Runs shell scripts on hosts. A script travels on standard input, so nothing in it appears in a process list.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use quorate_shell::Transport;

use crate::{Problem, Result};

/// Runs one script at a time on a host, also across runs: a script that outlives an interrupted run finishes before the next begins.
const LOCKED_SHELL: [&str; 6] = ["flock", "-o", "-w", "1800", "/run/quorate-site.lock", "sh"];

/// The exit code with which ssh reports its own failures.
const SSH_FAILED: i32 = 255;

/// How to reach hosts.
#[derive(Debug, Clone, Default)]
pub struct Access {
    /// A command prefix in place of ssh; `{node}` is replaced with the host's name.
    pub via: Option<String>,
    /// A configuration file for ssh.
    pub ssh_config: Option<PathBuf>,
    /// Run the scripts with sudo.
    pub uses_sudo: bool,
}

/// Connections to hosts. ssh keeps one open for each host.
#[derive(Debug)]
pub struct Remote {
    access: Access,
    sockets: tempfile::TempDir,
}

impl Remote {
    /// Prepares for connections; none is made yet.
    pub fn new(access: Access) -> Result<Self> {
        if access.via.as_ref().is_some_and(|via| via.trim().is_empty()) {
            let help = "give a command such as 'ssh root@{node}'";
            return Err(Problem::input("--via is empty", help));
        }
        // Directly under /tmp, because the path of a socket must be short.
        let sockets = tempfile::Builder::new()
            .prefix("quorate-")
            .tempdir_in("/tmp");
        let sockets = sockets
            .map_err(|e| Problem::failed(format!("cannot create a directory in /tmp: {e}"), ""))?;
        Ok(Self { access, sockets })
    }

    /// Runs a script that stops at its first failing command, and returns its output.
    pub fn run(&self, host: &str, destination: &str, script: &str) -> Result<String> {
        // The braces keep a script that arrives in part from running, and its commands from reading the rest of it.
        let script = format!(
            "{{\nset -eu\ntrap '' HUP\nexport LC_ALL=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\n\
             cd /\n{script}\n}} </dev/null\n"
        );
        self.send(host, destination, &LOCKED_SHELL, script.as_bytes())
    }

    /// Writes bytes to a file.
    pub fn upload(&self, host: &str, destination: &str, path: &str, bytes: &[u8]) -> Result<()> {
        let words = ["dd", &format!("of={path}"), "bs=1M", "status=none"];
        self.send(host, destination, &words, bytes).map(drop)
    }

    fn transport(&self) -> Transport {
        if let Some(via) = &self.access.via {
            return Transport::Prefix(via.clone());
        }
        let options = [
            "BatchMode=yes",
            "ConnectTimeout=10",
            "ServerAliveInterval=10",
            "ControlMaster=auto",
            "ControlPersist=10",
            &format!("ControlPath={}/%C", self.sockets.path().display()),
        ];
        Transport::Ssh {
            config: self.access.ssh_config.clone(),
            options: options.map(str::to_owned).into(),
        }
    }

    fn send(&self, host: &str, destination: &str, words: &[&str], input: &[u8]) -> Result<String> {
        let sudo: &[&str] = if self.access.uses_sudo {
            &["sudo", "-n"]
        } else {
            &[]
        };
        let words = self
            .transport()
            .words(host, destination, &[sudo, words].concat());
        let mut command = Command::new(&words[0]);
        let output = communicate(command.args(&words[1..]), input).map_err(|error| {
            let program = command.get_program().display();
            let help = "install the OpenSSH client, or name another command with --via";
            Problem::failed(format!("cannot run `{program}`: {error}"), help)
        })?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() {
            return Ok(text(&output.stdout));
        }
        let all = text(&output.stdout) + &text(&output.stderr);
        let lines: Vec<&str> = all.lines().filter(|line| !line.trim().is_empty()).collect();
        let message = match lines[lines.len().saturating_sub(15)..].join("\n") {
            nothing if nothing.is_empty() => format!("the command failed ({})", output.status),
            last => last,
        };
        let help = match (output.status.code(), &self.access.via) {
            (Some(SSH_FAILED), None) => {
                format!("check that `ssh {destination} true` works without a prompt")
            }
            _ => String::new(),
        };
        Err(Problem::failed(message, help))
    }
}

fn communicate(command: &mut Command, input: &[u8]) -> std::io::Result<Output> {
    command.stdin(Stdio::piped());
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let stdin = child.stdin.take();
    std::thread::scope(|scope| {
        // A command that stops reading early reports that by its exit code.
        scope.spawn(move || stdin.map(|mut stdin| stdin.write_all(input)));
        child.wait_with_output()
    })
}
