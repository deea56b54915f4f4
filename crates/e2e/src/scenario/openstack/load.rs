//! Real OpenStack clients, and what they observed.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quorate_lab::{IoContext, Lab, LabError, Link, VIRTUAL_ADDRESS};

use crate::Workstation;

const PROGRAM: &str = include_str!("../../../assets/openstack_client.py");
/// The clients are modules of the distribution's own Python.
const PYTHON: &str = "/usr/bin/python3";
const SETTINGS: &str = "[oslo_messaging_rabbit]\nrabbit_quorum_queue = true\namqp_durable_queues = true\n\
                        heartbeat_timeout_threshold = 15\nkombu_reconnect_delay = 0.5\nrabbit_interval_max = 2\n";

/// What the clients do.
pub const PROBES: [&str; 4] = ["tokens", "keypairs", "conductor", "messages"];

#[derive(Debug, Default)]
struct Record {
    successes: BTreeMap<String, Vec<Instant>>,
    last_errors: BTreeMap<String, String>,
}

/// Clients that run until this is dropped.
#[derive(Debug)]
pub struct Load {
    child: Child,
    record: Arc<Mutex<Record>>,
    audits: Receiver<usize>,
}

impl Load {
    /// Starts the clients on the workstation.
    pub fn start(lab: &Lab, workstation: &Workstation) -> Result<Self, LabError> {
        workstation.write("client.conf", SETTINGS)?;
        let mut child = workstation
            .command([PYTHON, "-c", PROGRAM, VIRTUAL_ADDRESS])
            .args(lab.hosts().iter().map(|host| host.address(Link::Service)))
            .env("OS_PASSWORD", workstation.secret("keystone.admin")?)
            .env("BROKER_PASSWORD", workstation.secret("rabbitmq.password")?)
            .env("PUBLIC_KEY", workstation.read("key.pub")?.trim())
            .env("no_proxy", "*")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .io("cannot run", PYTHON)?;
        let (record, (sender, audits)) = (Arc::<Mutex<Record>>::default(), channel());
        let (shared, output) = (Arc::clone(&record), child.stdout.take().map(BufReader::new));
        std::thread::spawn(move || {
            for line in output
                .into_iter()
                .flat_map(BufRead::lines)
                .map_while(Result::ok)
            {
                let mut record = shared.lock().unwrap_or_else(PoisonError::into_inner);
                match Vec::from_iter(line.splitn(3, ' '))[..] {
                    ["ok", probe] => record
                        .successes
                        .entry(probe.into())
                        .or_default()
                        .push(Instant::now()),
                    ["error", probe, error] => {
                        record.last_errors.insert(probe.into(), error.into());
                    }
                    ["audit", keypairs, messages] => {
                        let count =
                            |text: &str| text.parse::<usize>().expect("the client prints a number");
                        let _ = sender.send(count(keypairs) + count(messages));
                    }
                    _ => {}
                }
            }
        });
        Ok(Self {
            child,
            record,
            audits,
        })
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many attempts of a probe have succeeded.
    #[must_use]
    pub fn successes(&self, probe: &str) -> usize {
        self.record().successes.get(probe).map_or(0, Vec::len)
    }

    /// Fails unless every probe has succeeded several times since then.
    pub fn served_since(&self, since: Instant) -> Result<(), String> {
        let record = self.record();
        let count = |probe: &str| {
            record
                .successes
                .get(probe)
                .into_iter()
                .flatten()
                .filter(|at| **at > since)
                .count()
        };
        match PROBES.into_iter().find(|probe| count(probe) < 5) {
            None => Ok(()),
            Some(probe) => Err(format!("no {probe}; last errors: {:?}", record.last_errors)),
        }
    }

    /// The longest gap between two successes that ends after `since`: its length and its end, in seconds.
    #[must_use]
    pub fn longest_gap(&self, probe: &str, since: Instant) -> (f64, f64) {
        let record = self.record();
        let pairs = record
            .successes
            .get(probe)
            .into_iter()
            .flat_map(|all| all.windows(2));
        let gaps = pairs
            .filter(|pair| pair[1] > since)
            .map(|pair| (pair[1] - pair[0], pair[1] - since));
        let (length, end) = gaps.max().unwrap_or_default();
        (length.as_secs_f64(), end.as_secs_f64())
    }

    /// How many acknowledged keypairs and confirmed messages are missing, since the start.
    pub fn missing(&self) -> Result<usize, LabError> {
        if let Some(mut input) = self.child.stdin.as_ref() {
            writeln!(input).io("cannot write to", PYTHON)?;
        }
        self.audits
            .recv_timeout(Duration::from_secs(180))
            .map_err(|_| LabError::Client {
                what: format!(
                    "cannot read the keypairs and messages back: {:?}",
                    self.record().last_errors
                ),
            })
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
