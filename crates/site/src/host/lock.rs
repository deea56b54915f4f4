//! One run at a time. A connection to each host holds a lock there, so the lock needs no cluster, and ends with a run that is killed.

use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use super::Connected;
use super::remote::{MARKER, SCRIPTS_LOCK, spawn};
use crate::{Error, Result};

const RENEW_EVERY: Duration = Duration::from_secs(10);

/// The lock of one host, until this is dropped.
pub struct Lock {
    _running: Sender<()>,
    renewal: JoinHandle<()>,
}

impl Lock {
    /// `on_wait` is called if a script of an interrupted run must finish first.
    pub fn take(hosts: &Connected, host: &str, holder: &str, on_wait: impl Fn()) -> Result<Self> {
        let mut child = spawn(
            hosts
                .remote
                .command(host, &hosts.destination(host), &["sh"])
                .stderr(Stdio::null()),
        )?;
        let (mut input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .expect("both are piped");
        let call = quorate_shell::join(["hold_lock", MARKER, holder, SCRIPTS_LOCK]);
        let _ = writeln!(input, "{}{call}", include_str!("lock.sh"));
        let lines = BufReader::new(output)
            .split(b'\n')
            .map_while(std::io::Result::ok);
        let mut answers = lines.filter_map(|it| {
            Some(
                String::from_utf8_lossy(&it)
                    .split_once(MARKER)?
                    .1
                    .trim()
                    .to_owned(),
            )
        });
        let mut answer = answers.next().unwrap_or_default();
        if answer == "busy" {
            on_wait();
            answer = answers.next().unwrap_or_default();
        }
        let (running, end) = channel();
        let renewal = std::thread::spawn(move || {
            while end.recv_timeout(RENEW_EVERY) == Err(RecvTimeoutError::Timeout)
                && input.write_all(b".").is_ok()
            {}
            drop((input, answers));
            let _ = child.wait();
        });
        match answer.strip_prefix("held ") {
            Some(other) => Err(Error::diagnosed(
                format!("another `quorate up` is running: {other}"),
                "wait until it has ended, and get its site file first",
            )),
            None if answer == "locked" => Ok(Self {
                _running: running,
                renewal,
            }),
            None => Err(Error::diagnosed(
                format!("{host}: cannot take the lock in /run"),
                super::ROOT_HELP,
            )),
        }
    }

    /// Whether its connection is still open.
    pub fn is_held(&self) -> bool {
        !self.renewal.is_finished()
    }
}
