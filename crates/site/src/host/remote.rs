//! Runs shell scripts on hosts. A script travels on standard input, so nothing in it appears in a process list.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Condvar, Mutex, PoisonError};

use quorate_shell::Transport;

use super::locked;
use super::session::{Answer, Session};
use crate::{Error, Result};

/// Each script shares this lock, so that the next run can wait for one that has outlived an interrupted run.
pub(super) const SCRIPTS_LOCK: &str = "/run/quorate-site.lock";
const LOCKED_SHELL: [&str; 7] = ["flock", "-s", "-o", "-w", "1800", SCRIPTS_LOCK, "sh"];
/// It encloses a script's output, because a login shell or a bastion may print too.
pub(super) const MARKER: &str = "::quorate-output::";
/// sshd allows ten sessions on one connection by default.
const SESSIONS_MAX: usize = 6;
/// The exit code with which ssh reports its own failures.
const SSH_FAILED: i32 = 255;

/// How to reach hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Access {
    /// A command prefix in place of ssh; `{node}` is replaced with the host's name.
    pub via: Option<String>,
    /// A configuration file for ssh.
    pub ssh_config: Option<PathBuf>,
    /// Run the scripts with sudo. Over ssh, every user other than root does so anyway.
    pub uses_sudo: bool,
}

/// Connections to hosts. ssh keeps one open for each host.
#[derive(Debug)]
pub struct Remote {
    access: Access,
    sockets: tempfile::TempDir,
    /// The shells that wait for a script, by host.
    idle: Mutex<BTreeMap<String, Vec<Session>>>,
    /// The number of scripts that run, by host.
    sessions: Mutex<BTreeMap<String, usize>>,
    closed: Condvar,
}

impl Remote {
    /// Prepares for connections; none is made yet.
    pub fn new(access: Access) -> Result<Self> {
        if access.via.as_ref().is_some_and(|via| via.trim().is_empty()) {
            let help = "give a command such as 'ssh root@{node}'";
            return Err(Error::input("--via is empty", help));
        }
        // Directly under /tmp, because the path of a socket must be short.
        let sockets = tempfile::Builder::new()
            .prefix("quorate-")
            .tempdir_in("/tmp");
        let sockets = sockets
            .map_err(|e| Error::failed(format!("cannot create a directory in /tmp: {e}")))?;
        Ok(Self {
            access,
            sockets,
            sessions: Mutex::default(),
            idle: Mutex::default(),
            closed: Condvar::new(),
        })
    }

    /// Runs a script that stops at its first failing command, and returns its output.
    pub fn run(&self, host: &str, destination: &str, script: &str) -> Result<String> {
        let script = enclosed(script);
        self.in_turn(host, || match self.access.via {
            None => self.in_session(host, destination, &script),
            Some(_) => self.send(host, destination, &LOCKED_SHELL, script.as_bytes()),
        })
    }

    /// Gives the output of a script to a program. Each end is a host with its destination.
    pub(super) fn pipe(
        &self,
        from: (&str, &str),
        script: &str,
        to: (&str, &str),
        words: &[&str],
    ) -> Result<()> {
        let mut source = spawn(&mut self.command(from.0, from.1, &LOCKED_SHELL))?;
        let _ = source
            .stdin
            .take()
            .map(|mut it| it.write_all(enclosed(script).as_bytes()));
        let mut output = BufReader::new(source.stdout.take().expect("it is piped"));
        let _ = (&mut output)
            .split(b'\n')
            .map_while(io::Result::ok)
            .any(|it| it.ends_with(MARKER.as_bytes()));
        let received = self.send(to.0, to.1, words, &mut output);
        if received.is_ok() {
            let _ = io::copy(&mut output, &mut io::sink());
        }
        drop(output);
        received.and(self.finish(from.1, source)).map(drop)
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

    /// The local command that runs `words` as root on a host.
    pub fn words(&self, host: &str, destination: &str, words: &[&str]) -> Vec<String> {
        let sudo: &[&str] = match self.access {
            Access {
                uses_sudo: true, ..
            } => &["sudo", "-n"],
            Access { via: None, .. } => &[
                "sh",
                "-c",
                r#"[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@""#,
                "sh",
            ],
            _ => &[],
        };
        self.transport()
            .words(host, destination, &[sudo, words].concat())
    }

    pub(super) fn command(&self, host: &str, destination: &str, words: &[&str]) -> Command {
        let words = self.words(host, destination, words);
        let mut command = Command::new(&words[0]);
        command
            .args(&words[1..])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Does work that needs a session, once the host has room for one.
    fn in_turn<T>(&self, host: &str, work: impl FnOnce() -> T) -> T {
        let busy = self.closed.wait_while(locked(&self.sessions), |it| {
            it.get(host) >= Some(&SESSIONS_MAX)
        });
        *busy
            .unwrap_or_else(PoisonError::into_inner)
            .entry(host.to_owned())
            .or_default() += 1;
        let result = work();
        *locked(&self.sessions).entry(host.to_owned()).or_default() -= 1;
        self.closed.notify_all();
        result
    }

    fn in_session(&self, host: &str, destination: &str, script: &str) -> Result<String> {
        let idle = locked(&self.idle).get_mut(host).and_then(Vec::pop);
        let mut session = match idle.and_then(|mut it| it.is_open().then_some(it)) {
            Some(session) => session,
            None => Session::new(spawn(&mut self.command(host, destination, &["sh"]))?),
        };
        let Some(answer) = session.run(&LOCKED_SHELL, script) else {
            return self
                .finish(destination, session.into_child())
                .and(Err(Error::failed("the connection has ended")));
        };
        locked(&self.idle)
            .entry(host.to_owned())
            .or_default()
            .push(session);
        self.judge(destination, &answer)
    }

    fn send(
        &self,
        host: &str,
        destination: &str,
        words: &[&str],
        mut input: impl Read + Send,
    ) -> Result<String> {
        let mut child = spawn(&mut self.command(host, destination, words))?;
        let stdin = child.stdin.take();
        std::thread::scope(|scope| {
            // A command that stops reading early reports that by its exit code.
            scope.spawn(move || stdin.map(|mut stdin| io::copy(&mut input, &mut stdin)));
            self.finish(destination, child)
        })
    }

    fn finish(&self, destination: &str, child: Child) -> Result<String> {
        let ended = child
            .wait_with_output()
            .map_err(|error| Error::failed(error.to_string()))?;
        let [output, errors] =
            [ended.stdout, ended.stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
        self.judge(
            destination,
            &Answer {
                output,
                errors,
                code: ended.status.code(),
            },
        )
    }

    fn judge(&self, destination: &str, answer: &Answer) -> Result<String> {
        let output = own_output(&answer.output).to_owned();
        if answer.code == Some(0) {
            return Ok(output);
        }
        let all = output + &answer.errors;
        let lines: Vec<&str> = all.lines().filter(|line| !line.trim().is_empty()).collect();
        let message = match lines[lines.len().saturating_sub(15)..].join("\n") {
            nothing if nothing.is_empty() => answer
                .code
                .map_or("the command was killed".to_owned(), |code| {
                    format!("the command failed with exit code {code}")
                }),
            last => last,
        };
        Err(match (answer.code, &self.access.via) {
            (Some(SSH_FAILED), None) => Error::diagnosed(
                message,
                format!("check that `ssh {destination} true` works without a prompt"),
            ),
            _ => Error::failed(message),
        })
    }
}

pub(super) fn spawn(command: &mut Command) -> Result<Child> {
    command.spawn().map_err(|error| {
        let program = command.get_program().display();
        let help = "install the OpenSSH client, or name another command with --via";
        Error::diagnosed(format!("cannot run `{program}`: {error}"), help)
    })
}

/// The braces keep a script that arrives in part from running, and its commands from reading the rest of it.
fn enclosed(script: &str) -> String {
    format!(
        "{{\nset -eu\ntrap '' HUP\numask 022\nexport LC_ALL=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\n\
         cd /\necho {MARKER}\n{script}\ncode=$?\necho {MARKER}\nexit $code\n}} </dev/null\n"
    )
}

fn own_output(text: &str) -> &str {
    let marker = format!("{MARKER}\n");
    let rest = text.split_once(&marker).map_or(text, |it| it.1);
    rest.rsplit_once(&marker).map_or(rest, |it| it.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_that_prints_and_has_a_strict_umask_changes_no_result() {
        let run = |script| {
            let login = "printf welcome; umask 077; sh -c \"$0\" && echo bye";
            let output = Command::new("sh")
                .args(["-c", login, &enclosed(script)])
                .output()
                .unwrap();
            output
                .status
                .success()
                .then(|| own_output(str::from_utf8(&output.stdout).unwrap()).to_owned())
        };
        assert_eq!(run("true").unwrap(), "");
        assert_eq!(run("umask; printf end").unwrap(), "0022\nend");
        assert_eq!(run("false && true"), None);
    }
}
