//! What the supervisors of a server and of the arbitrator share: their events, their child process and their log.

use std::io::Write;
use std::process::Command;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use quorate_agents::processes::ProcessId;
use quorate_core::api::admin::Request;

use super::log::{OwnRecord, Roster};
use super::{RunFiles, record_process};
use crate::cli::context::Context;
use crate::client::Client;
use crate::ocf::call::{Call, Failure, Outcome, remove_file};
use crate::ocf::daemon::Snapshot;
use crate::ocf::server::{self, ProcessEvent};

/// How often the server is queried when nothing happens.
const TICK: Duration = Duration::from_millis(250);

enum Event {
    /// The cluster's state has changed, or the daemon is unreachable.
    Cluster(Option<Box<Snapshot>>),
    Process(ProcessEvent),
}

pub struct Supervisor<'c> {
    pub call: &'c Call,
    pub own: OwnRecord,
    events: (Sender<Event>, Receiver<Event>),
    /// The process, and the length of the log when it started.
    child: Option<(ProcessId, u64)>,
}

/// Sends each state of the cluster, across restarts of the daemon.
fn watch(events: &Sender<Event>) {
    let follow = || -> crate::cli::error::Result<()> {
        let mut client = Client::connect(&Context::of_tool())?;
        client.send(&Request::Watch)?;
        while events
            .send(Event::Cluster(Some(Box::new(crate::view::decode(
                client.receive()?,
            )?))))
            .is_ok()
        {}
        Ok(())
    };
    while follow().is_err() && events.send(Event::Cluster(None)).is_ok() {
        std::thread::sleep(TICK);
    }
}

impl<'c> Supervisor<'c> {
    /// Waits until the cluster can be reached.
    pub fn connect(call: &'c Call) -> Self {
        let own = loop {
            match OwnRecord::load(Roster::of_call(call)) {
                Ok(own) => break own,
                Err(_) => std::thread::sleep(TICK),
            }
        };
        let events = mpsc::channel();
        let sender = events.0.clone();
        std::thread::spawn(move || watch(&sender));
        Self {
            call,
            own,
            events,
            child: None,
        }
    }

    /// It names the arbitrator too: writes pause until a joining member is connected to all others.
    pub fn cluster_address(&self) -> String {
        let (given, roster) = (self.call.get("cluster_address"), &self.own.roster);
        let members = Vec::from_iter(
            roster
                .servers
                .iter()
                .chain(&roster.arbitrator)
                .map(|name| format!("{name}:4567")),
        );
        if given.is_empty() {
            format!("gcomm://{}", members.join(","))
        } else {
            given
        }
    }

    /// Appends a line to the server's log.
    pub fn note(&self, text: &str) {
        if let Ok(mut log) = std::fs::OpenOptions::new()
            .append(true)
            .open(self.call.path("log"))
        {
            let _ = log
                .write_all(format!("{:.3} [Quorate] {text}\n", jiff::Timestamp::now()).as_bytes());
        }
    }

    /// Waits for an event or a tick. It fails if the process has exited.
    pub fn wait(&mut self) -> Outcome {
        let first = self.events.1.recv_timeout(TICK).ok();
        for event in first.into_iter().chain(self.events.1.try_iter()) {
            match (event, self.child) {
                (Event::Cluster(snapshot), _) => self.own.update(snapshot.map(|it| *it)),
                (Event::Process(ProcessEvent::Exited(status)), Some((process, log_start)))
                    if !process.is_alive() =>
                {
                    return Err(Failure::error(server::exit_reason(
                        status,
                        &self.call.path("log"),
                        log_start,
                    )));
                }
                (Event::Process(_), _) => {}
            }
        }
        Ok(())
    }

    pub fn spawn(&mut self, command: Command) -> Outcome {
        let log = self.call.path("log");
        let log_start = server::log_length(&log);
        let process = server::spawn(command, &log, &self.events.0, Event::Process)?;
        self.child = Some((process, log_start));
        record_process(&RunFiles::of(&self.call.resource).server, process)
    }

    /// Ends the process, if there is one.
    pub fn terminate(&mut self, patience: Duration) -> Outcome {
        if let Some((process, _)) = self.child.take() {
            server::terminate(process, patience)?;
            remove_file(&RunFiles::of(&self.call.resource).server)?;
        }
        Ok(())
    }
}
