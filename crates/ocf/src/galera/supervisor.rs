//! What the supervisors of a server and of the arbitrator share: their events, their child process and their log.

use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};

use super::log;
use quorate_agents::processes::ProcessId;
use quorate_client::connection::Client;
use quorate_client::context::Context;
use quorate_core::api::admin::Request;
use quorate_galera::{Ending, Kind, Phase, Retries, Symptom};
use quorate_status::galera::notice::Notice;
use rustix::process::Signal;

use super::disk::DiskWatch;
use super::own::OwnRecord;
use super::worker::{Pending, Worker, millis};
use super::{RunFiles, record_process};
use crate::call::{Call, Failure, Outcome, remove_file, write_file};
use crate::daemon::Snapshot;
use crate::server::{self, ProcessEvent};

/// How much of the log is searched for the way in which the server has joined.
const JOIN_LOG_BYTES_MAX: u64 = 1 << 20;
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
    pub disk: DiskWatch,
    /// The failures of the supervisors before this one.
    retries: Retries,
    /// It appends to the log, which may be on a disk that hangs.
    log: Worker<PathBuf>,
    served_at: Option<Instant>,
    /// Someone else has killed the process, or has shut it down.
    was_ended: bool,
    events: (Sender<Event>, Receiver<Event>),
    /// The process, and the length of the log when it started.
    child: Option<(ProcessId, u64)>,
}

/// Sends each state of the cluster, across restarts of the daemon.
fn watch(events: &Sender<Event>) {
    let follow = || -> quorate_client::error::Result<()> {
        let mut client = Client::connect(&Context::of_tool())?;
        client.send(&Request::Watch)?;
        while events
            .send(Event::Cluster(Some(Box::new(
                quorate_client::connection::decode(client.receive()?)?,
            ))))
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
            match OwnRecord::load(log::roster_of(call)) {
                Ok(own) => break own,
                Err(_) => std::thread::sleep(TICK),
            }
        };
        let events = mpsc::channel();
        let sender = events.0.clone();
        std::thread::spawn(move || watch(&sender));
        let retries = std::fs::read(RunFiles::of(&call.resource).retries).unwrap_or_default();
        Self {
            call,
            own,
            disk: DiskWatch::new(call.path("datadir"), call.path("socket")),
            retries: serde_json::from_slice(&retries).unwrap_or_default(),
            log: Worker::new(call.path("log")),
            served_at: None,
            was_ended: false,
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
                .map(|name| format!("{}:4567", self.own.host_of(name))),
        );
        if given.is_empty() {
            format!("gcomm://{}", members.join(","))
        } else {
            given
        }
    }

    /// The server or the arbitrator, while it runs.
    pub fn process(&self) -> Option<ProcessId> {
        self.child.map(|(process, _)| process)
    }

    /// Appends a line to the server's log.
    pub fn note(&self, text: &str) -> Pending<()> {
        let line = format!("{:.3} [Quorate] {text}\n", jiff::Timestamp::now());
        self.log.submit(move |path| {
            if let Ok(mut log) = std::fs::OpenOptions::new().append(true).open(path) {
                let _ = log.write_all(line.as_bytes());
            }
        })
    }

    /// Tells the operator through the server's log and `quorate history`. Returns whether the history has it.
    pub fn announce(&self, notice: Notice, reason: &str) -> bool {
        let text = notice.text(&self.own.name, reason);
        self.note(&format!("{}{}.", text[..1].to_uppercase(), &text[1..]));
        log::announce(notice, &self.call.resource, &self.own.name, reason).is_ok()
    }

    /// Announces a full state transfer once, however many attempts it takes.
    pub fn announce_transfer(&self, reason: &str) {
        let announced = RunFiles::of(&self.call.resource).transfer;
        let reason = match self.retries.reason.as_str() {
            "" => reason.to_owned(),
            failure => format!("{reason}; its last failure: {failure}"),
        };
        if !announced.exists() && self.announce(Notice::DataReplaced, &reason) {
            let _ = write_file(&announced, "");
        }
    }

    /// Notes that the process has begun its work.
    pub fn begin_serving(&mut self) {
        self.served_at.get_or_insert_with(Instant::now);
        // Galera can choose a full transfer by itself.
        let start = self.child.map_or(u64::MAX, |(_, log_start)| log_start);
        let log = server::log_since(&self.call.path("log"), start, JOIN_LOG_BYTES_MAX);
        if (quorate_model::services::joins(&log).iter()).any(|join| join.is_whole) {
            self.announce_transfer(
                "no other server's write-set cache (gcache.size) still held the transactions that it lacked",
            );
        }
        let _ = remove_file(&RunFiles::of(&self.call.resource).transfer);
    }

    /// Whether a run has failed, and the start after it too.
    pub fn fails_to_start(&self) -> bool {
        self.retries.count >= 2
    }

    /// The symptom of a member that has failed, until it serves again.
    pub fn restarting(&self) -> Option<Symptom> {
        (self.retries.count > 0 && self.served_at.is_none())
            .then(|| Symptom::new(Kind::Restarting, &self.retries.reason))
    }

    /// Publishes the record and the health of a member whose server does not run.
    pub fn publish_idle(&mut self) -> Outcome {
        let is_server = self.own.roster.servers.contains(&self.own.name);
        let disk = is_server.then(|| self.disk.poll(false).symptom()).flatten();
        let symptoms = [self.own.withdrawal(), disk, self.restarting()]
            .into_iter()
            .flatten()
            .collect();
        let health = &mut self.own.health;
        (health.symptoms, health.inspection) = (symptoms, None);
        health.unsupervised.clear();
        self.own.publish()
    }

    /// Keeps publishing until `poll` gives a result.
    pub fn idle_until<R>(&mut self, mut poll: impl FnMut(&Self) -> Option<R>) -> Outcome<R> {
        loop {
            if self.own.cluster().has_quorum {
                let _ = self.publish_idle();
            }
            match poll(self) {
                Some(result) => return Ok(result),
                None => self.wait()?,
            }
        }
    }

    /// Waits longer after each failure in a row.
    pub fn pause_after_failures(&mut self) -> Outcome {
        let end = Instant::now() + Duration::from_millis(self.retries.pause_ms());
        (self.own.record.phase, self.own.health.recovered) = (Phase::Stopped, None);
        self.idle_until(|_| (Instant::now() >= end).then_some(()))
    }

    /// Kills the process, and tells the others, who then evict the member. It does not wait for the exit.
    pub fn kill(&mut self) {
        self.process().into_iter().for_each(server::kill);
        (self.own.record.phase, self.own.record.problem) = (Phase::Stopped, None);
        let _ = self.publish_idle();
    }

    /// Kills the process, reports the failure, and returns when the process has exited. With a disk that hangs, that can take for ever.
    pub fn fail(&mut self, reason: &str) -> Outcome {
        let ending = match self.served_at.take() {
            None => Ending::DuringStart,
            Some(_) if self.was_ended => Ending::FromOutside,
            Some(at) => Ending::After(millis(at.elapsed())),
        };
        self.retries = self.retries.after(ending, reason);
        self.kill();
        self.note(reason).wait(TICK);
        // This ends with the error by which `wait` reports the exit.
        let _ = self.idle_until(|it| it.child.is_none().then_some(()));
        let files = RunFiles::of(&self.call.resource);
        let retries = serde_json::to_vec(&self.retries).map_err(Failure::error)?;
        write_file(&files.retries, retries)?;
        remove_file(&files.server)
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
                    // Its helpers.
                    server::kill(process);
                    self.child = None;
                    self.was_ended =
                        status.success() || status.signal() == Some(Signal::KILL.as_raw());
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
        if let Some((process, _)) = self.child {
            server::terminate(process, patience)?;
            self.child = None;
            remove_file(&RunFiles::of(&self.call.resource).server)?;
        }
        Ok(())
    }
}
