//! Real OpenStack clients, and what they observed.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quorate_lab::{Host, IoContext, LabError, VIRTUAL_ADDRESS};

use crate::workstation::{PYTHON, Workstation};

const PROGRAM: &str = include_str!("../../../assets/openstack_client.py");
/// The clients use the brokers as the site's own services do.
const SETTINGS: &str = "/etc/nova/nova.conf.d/50-quorate.conf";

/// What the clients outside the cluster do.
const PROBES: [&str; 6] = [
    "tokens",
    "reads",
    "keypairs",
    "conductor",
    "queries",
    "messages",
];
/// Calls to the conductor from a controller.
const INSIDE: &str = "inside";
/// These create and delete servers. Their attempts take too long to show an outage.
const SERVERS: [&str; 2] = ["servers", "builds"];

/// One attempt of one client.
#[derive(Debug)]
struct Attempt {
    at: Instant,
    /// For a success, how long the client has waited, failed attempts included.
    seconds: f64,
    error: Option<String>,
}

#[derive(Debug, Default)]
struct Record {
    /// By probe and client.
    attempts: BTreeMap<(String, String), Vec<Attempt>>,
    /// How many servers were created, and how many had each outcome.
    servers: BTreeMap<String, usize>,
    has_ended: bool,
}

/// What the clients of one probe have seen of a fault.
#[derive(Debug, Default, Clone)]
pub struct Seen {
    /// The longest wait of any client for a success.
    pub outage_s: f64,
    /// When that wait ended, in seconds after the fault.
    pub serving_s: f64,
    /// The longest wait for an error.
    pub error_after_s: f64,
    /// One message for each failed attempt.
    pub errors: Vec<String>,
}

/// A process that ends when this is dropped.
#[derive(Debug)]
pub struct Process(pub Child);

impl Drop for Process {
    fn drop(&mut self) {
        // A client in a lab host is not the child itself, and ends with its input.
        drop(self.0.stdin.take());
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Clients that run until this is dropped, or until their host goes down.
#[derive(Debug)]
pub struct Load {
    process: Process,
    probes: Vec<&'static str>,
    record: Arc<Mutex<Record>>,
    audits: Receiver<usize>,
}

impl Record {
    /// Takes a line of the clients' output. Returns the result of an audit.
    fn add(&mut self, line: &str) -> Option<usize> {
        match Vec::from_iter(line.splitn(5, ' '))[..] {
            ["ok" | "error", probe, client, seconds, ref error @ ..] => {
                let attempts = self.attempts.entry((probe.into(), client.into()));
                attempts.or_default().push(Attempt {
                    at: Instant::now(),
                    seconds: seconds.parse().ok()?,
                    error: error.first().map(|it| (*it).to_owned()),
                });
            }
            ["server", outcome] => *self.servers.entry(outcome.into()).or_default() += 1,
            ["audit", missing] => return missing.parse().ok(),
            _ => {}
        }
        None
    }

    fn clients(&self, probe: &str) -> impl Iterator<Item = &[Attempt]> {
        let own = self.attempts.iter().filter(move |(key, _)| key.0 == probe);
        own.map(|(_, attempts)| &attempts[..])
    }

    fn last_errors(&self) -> BTreeMap<&str, &str> {
        let clients = self.attempts.iter();
        BTreeMap::from_iter(clients.filter_map(|((probe, _), all)| {
            let error = all.iter().rev().find_map(|it| it.error.as_deref())?;
            Some((probe.as_str(), error))
        }))
    }
}

impl Load {
    /// Starts clients on the workstation, with a controller's settings.
    pub fn outside(
        workstation: &Workstation,
        controller: &Host,
        has_compute: bool,
    ) -> Result<Self, LabError> {
        Self::with_probes(
            workstation,
            controller,
            PROBES
                .into_iter()
                .chain(has_compute.then_some(SERVERS[0]))
                .collect(),
        )
    }

    /// The same with some of the clients.
    pub fn with_probes(
        workstation: &Workstation,
        controller: &Host,
        probes: Vec<&'static str>,
    ) -> Result<Self, LabError> {
        let settings = controller.run(["cat", SETTINGS])?;
        workstation.write("client.conf", &workstation.with_own_ca(&settings))?;
        let mut command = workstation.python("load")?;
        command
            .args(["-c", PROGRAM, "client.conf"])
            .env("OS_PASSWORD", workstation.secret("keystone.admin")?)
            .env("DATABASE_PASSWORD", workstation.secret("mariadb.nova")?)
            .env("PUBLIC_KEY", workstation.read("key.pub")?.trim());
        Self::start(command, probes)
    }

    /// Starts callers of the conductor on a controller.
    pub fn inside(controller: &Host) -> Result<Self, LabError> {
        let command = controller.command([
            "env",
            "OSLO_LOCK_PATH=/run",
            PYTHON,
            "-c",
            PROGRAM,
            SETTINGS,
        ])?;
        Self::start(command, vec![INSIDE])
    }

    fn start(mut command: Command, probes: Vec<&'static str>) -> Result<Self, LabError> {
        command.arg(VIRTUAL_ADDRESS).args(&probes);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().io("cannot run", PYTHON)?;
        let (record, (sender, audits)) = (Arc::<Mutex<Record>>::default(), channel());
        let (shared, output) = (Arc::clone(&record), child.stdout.take().map(BufReader::new));
        std::thread::spawn(move || {
            let record = || shared.lock().unwrap_or_else(PoisonError::into_inner);
            let lines = output.into_iter().flat_map(BufRead::lines);
            for line in lines.map_while(Result::ok) {
                if let Some(missing) = record().add(&line) {
                    let _ = sender.send(missing);
                }
            }
            record().has_ended = true;
        });
        Ok(Self {
            process: Process(child),
            probes,
            record,
            audits,
        })
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn has_ended(&self) -> bool {
        self.record().has_ended
    }

    /// How many attempts of a probe have succeeded.
    pub fn successes(&self, probe: &str) -> usize {
        let record = self.record();
        let attempts = record.clients(probe).flatten();
        attempts.filter(|it| it.error.is_none()).count()
    }

    /// How many servers were `created`, and how many were `deleted`, in `error`, `stuck` or `lost`.
    pub fn servers(&self) -> BTreeMap<String, usize> {
        self.record().servers.clone()
    }

    /// Why clients could not begin, and why servers have ended in ERROR.
    pub fn setup_errors(&self) -> Vec<String> {
        let record = self.record();
        let attempts = record.clients("setup").flatten();
        attempts.filter_map(|it| it.error.clone()).collect()
    }

    /// Fails unless every client has succeeded since then: several times, or once for servers.
    pub fn served_since(&self, since: Instant) -> Result<(), String> {
        let record = self.record();
        let is_served = |probe: &&&str| {
            let needed = if SERVERS.contains(probe) { 1 } else { 3 };
            let count = |all: &[Attempt]| {
                let recent = all.iter().rev().take_while(|it| it.at > since);
                recent.filter(|it| it.error.is_none()).count()
            };
            record.clients(probe).map(count).min() >= Some(needed)
        };
        match self.probes.iter().find(|probe| !is_served(probe)) {
            None => Ok(()),
            Some(probe) => Err(format!(
                "no {probe}; last errors: {:?}",
                record.last_errors()
            )),
        }
    }

    /// Adds what each probe has seen since then.
    pub fn add_seen(&self, since: Instant, all: &mut BTreeMap<&'static str, Seen>) {
        let record = self.record();
        for &probe in &self.probes {
            let seen = all.entry(probe).or_default();
            for attempt in record.clients(probe).flatten().filter(|it| it.at > since) {
                if let Some(error) = &attempt.error {
                    seen.errors.push(error.clone());
                    seen.error_after_s = seen.error_after_s.max(attempt.seconds);
                } else if attempt.seconds > seen.outage_s && !SERVERS.contains(&probe) {
                    seen.outage_s = attempt.seconds;
                    seen.serving_s = (attempt.at - since).as_secs_f64();
                }
            }
        }
    }

    /// How many acknowledged keypairs, messages and servers are missing, since the start.
    pub fn missing(&self) -> Result<usize, LabError> {
        if let Some(mut input) = self.process.0.stdin.as_ref() {
            writeln!(input).io("cannot write to", PYTHON)?;
        }
        let missing = self.audits.recv_timeout(Duration::from_secs(180));
        let missing = missing.map_err(|_| LabError::Client {
            what: format!(
                "cannot read the keypairs and messages back: {:?}",
                self.record().last_errors()
            ),
        })?;
        Ok(missing + self.servers().get("lost").unwrap_or(&0))
    }
}
