//! Watches a site from outside: whether two servers are writable at once, and who answers for the virtual address.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Weak};
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use quorate_lab::{Host, IoContext, Lab, LabError, Link, VIRTUAL_ADDRESS};

use crate::case::{Case, Place};
use crate::client::runtime;
use crate::workstation::PYTHON;

const PERIOD: Duration = Duration::from_millis(20);
const PROBE_MAX: Duration = Duration::from_millis(300);

#[derive(Default)]
struct Writers {
    /// How often two servers were writable at once.
    overlaps: AtomicUsize,
    has_logged_in: AtomicBool,
}

/// They run until this is dropped.
pub(super) struct Observers {
    writers: Arc<Writers>,
    capture: Child,
    /// A time and the hosts that answer, whenever those change.
    answers: Receiver<String>,
}

async fn is_writable(server: &Host, kept: &mut Option<Conn>) -> bool {
    let ask = async {
        let mut connection = match kept.take() {
            Some(connection) => connection,
            None => {
                // The firewall admits only the controllers to a server's own address.
                let socket = server.socket("/run/mysqld/mysqld.sock").ok()?;
                let login = OptsBuilder::default()
                    .user(Some("root"))
                    .socket(socket.to_str());
                Conn::new(login).await.ok()?
            }
        };
        let is_writable: bool = connection
            .query_first("SELECT @@global.read_only = 0")
            .await
            .ok()??;
        *kept = Some(connection);
        Some(is_writable)
    };
    tokio::time::timeout(PROBE_MAX, ask).await == Ok(Some(true))
}

async fn count_writers(servers: &[Host], shared: &Weak<Writers>) {
    let mut connections = Vec::from_iter(servers.iter().map(|_| None));
    while let Some(writers) = shared.upgrade() {
        let mut writable = Vec::new();
        for (index, server) in servers.iter().enumerate() {
            writable.extend(
                is_writable(server, &mut connections[index])
                    .await
                    .then_some(index),
            );
        }
        // The first one is asked again, so that a switchover between two questions is no overlap.
        if let [first, _, ..] = writable[..]
            && is_writable(&servers[first], &mut connections[first]).await
        {
            writers.overlaps.fetch_add(1, Ordering::Relaxed);
        }
        writers
            .has_logged_in
            .fetch_or(connections[0].is_some(), Ordering::Relaxed);
        tokio::time::sleep(PERIOD).await;
    }
}

impl Observers {
    pub fn start(lab: &Lab, servers: &[&Host]) -> Result<Self, LabError> {
        let (writers, counted) = (
            Arc::default(),
            Vec::from_iter(servers.iter().copied().cloned()),
        );
        let shared = Arc::downgrade(&writers);
        std::thread::spawn(move || runtime().block_on(count_writers(&counted, &shared)));
        let mut capture = Command::new("nsenter")
            .arg(format!("--net={}", lab.namespace_file().display()))
            .args([PYTHON, "-c", include_str!("../../../assets/capture.py")])
            .args([Link::Service.name(), VIRTUAL_ADDRESS])
            .stdout(Stdio::piped())
            .spawn()
            .io("cannot run", PYTHON)?;
        let mut lines = BufReader::new(capture.stdout.take().expect("it is piped"))
            .lines()
            .map_while(Result::ok);
        // The first line names the present holder.
        if servers
            .iter()
            .any(|server| server.has_address(VIRTUAL_ADDRESS))
        {
            lines.next();
        }
        let (sender, answers) = channel();
        std::thread::spawn(move || lines.try_for_each(|line| sender.send(line)));
        Ok(Self {
            writers,
            capture,
            answers,
        })
    }

    /// What was wrong since the last call. Without a case, no fault was in force.
    pub fn take_problems(&mut self, case: Option<&Case>) -> Vec<String> {
        let must_stay = case.is_some_and(|case| case.place == Place::Stays);
        // Only its own daemon makes a former writer read-only.
        let may_overlap = case.is_some_and(|case| case.outlives_lease);
        let changes = Vec::from_iter(self.answers.try_iter());
        let overlaps = self.writers.overlaps.swap(0, Ordering::Relaxed);
        let is_working = self.writers.has_logged_in.load(Ordering::Relaxed)
            && matches!(self.capture.try_wait(), Ok(None));
        let problems = [
            (!is_working).then(|| "an observer does not work".to_owned()),
            (overlaps > 0 && !may_overlap)
                .then(|| format!("two servers were writable in {overlaps} samples")),
            (changes.iter().any(|line| line.split(' ').count() > 2))
                .then(|| format!("two hosts answered for the address: {changes:?}")),
            (must_stay && !changes.is_empty())
                .then(|| format!("the address was interrupted: {changes:?}")),
        ];
        problems.into_iter().flatten().collect()
    }
}

impl Drop for Observers {
    fn drop(&mut self) {
        let _ = self.capture.kill();
        let _ = self.capture.wait();
    }
}
