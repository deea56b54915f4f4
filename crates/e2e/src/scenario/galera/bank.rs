//! A second workload for Galera: transfers between accounts, each on a connection of its own. Beside it, an observer asks each server
//! directly whether it is writable.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use quorate_lab::{Host, LabError, inside};

use crate::client::{Target, connect, runtime};

const ACCOUNTS: u64 = 10;
const PERIOD: Duration = Duration::from_millis(10);
/// Long enough for a connection that HAProxy holds during a switchover.
const TRANSFER_LIMIT: Duration = Duration::from_secs(2);
const PROBE_LIMIT: Duration = Duration::from_millis(300);

/// Creates the tables. All balances start at 0.
pub(crate) const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS demo.accounts (id INT PRIMARY KEY, balance BIGINT NOT NULL); \
    INSERT IGNORE INTO demo.accounts SELECT seq, 0 FROM demo.seq_0_to_9; \
    CREATE TABLE IF NOT EXISTS demo.transfers (n BIGINT PRIMARY KEY, source INT, target INT, amount INT)";

/// The accounts whose balance differs from the sum of their transfers, then the numbers of all transfers.
const AUDIT: &str = "SELECT count(*) FROM demo.accounts WHERE balance <> \
    (SELECT coalesce(sum(amount * ((target = id) - (source = id))), 0) FROM demo.transfers); SELECT n FROM demo.transfers";

#[derive(Default)]
struct Record {
    acknowledged: Vec<(u64, Instant)>,
    failures: Vec<(Instant, String)>,
    /// How often two servers were writable at once.
    overlaps: usize,
    /// Whether the observer has had an answer.
    is_observed: bool,
}

#[derive(Default)]
struct Shared {
    stop: AtomicBool,
    record: Mutex<Record>,
}

impl Shared {
    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The running workload.
pub struct Bank {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

async fn transfer(target: &Target, number: u64) -> Result<(), String> {
    let mut connection = connect(target, TRANSFER_LIMIT).await?;
    let (from, to, amount) = (number % ACCOUNTS, number / 3 % ACCOUNTS, number % 97 + 1);
    for statement in [
        "BEGIN".to_owned(),
        format!("UPDATE accounts SET balance = balance - {amount} WHERE id = {from}"),
        format!("UPDATE accounts SET balance = balance + {amount} WHERE id = {to}"),
        format!("INSERT INTO transfers VALUES ({number}, {from}, {to}, {amount})"),
        "COMMIT".to_owned(),
    ] {
        connection
            .query_drop(statement)
            .await
            .map_err(|error| error.to_string())?;
    }
    let _ = connection.disconnect().await;
    Ok(())
}

async fn transfers(target: &Target, shared: &Shared) {
    for number in (1..).take_while(|_| !shared.stop.load(Ordering::Relaxed)) {
        let result = tokio::time::timeout(TRANSFER_LIMIT, transfer(target, number)).await;
        match result.unwrap_or_else(|_| Err("the transfer timed out".to_owned())) {
            Ok(()) => shared.record().acknowledged.push((number, Instant::now())),
            Err(error) => shared.record().failures.push((Instant::now(), error)),
        }
        tokio::time::sleep(PERIOD).await;
    }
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
    tokio::time::timeout(PROBE_LIMIT, ask).await == Ok(Some(true))
}

async fn observe([first, second]: &[Host; 2], shared: &Shared) {
    let (mut to_first, mut to_second) = (None, None);
    while !shared.stop.load(Ordering::Relaxed) {
        // The first one is asked before and after, so that a switchover between two questions is no overlap.
        if is_writable(first, &mut to_first).await
            && is_writable(second, &mut to_second).await
            && is_writable(first, &mut to_first).await
        {
            shared.record().overlaps += 1;
        }
        shared.record().is_observed |= to_first.is_some();
        tokio::time::sleep(2 * PERIOD).await;
    }
}

impl Bank {
    /// Starts it in a network namespace.
    pub(crate) fn start(namespace: &Path, target: Target, servers: [Host; 2]) -> Self {
        let shared = Arc::new(Shared::default());
        let (namespace, own) = (namespace.to_owned(), Arc::clone(&shared));
        let thread = std::thread::spawn(move || {
            let work = move || {
                runtime().block_on(async {
                    tokio::join!(transfers(&target, &own), observe(&servers, &own))
                })
            };
            let _ = inside(&namespace, work);
        });
        Self {
            shared,
            thread: Some(thread),
        }
    }

    /// The number of acknowledged transfers.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        self.shared.record().acknowledged.len()
    }

    /// The longest time without an acknowledged transfer since then, and the errors in that period.
    pub(crate) fn since(&self, start: Instant) -> (Duration, Vec<String>) {
        let record = self.shared.record();
        let times = Vec::from_iter(
            record
                .acknowledged
                .iter()
                .map(|it| it.1)
                .chain([Instant::now()]),
        );
        let gaps = times
            .windows(2)
            .filter(|pair| pair[1] > start)
            .map(|pair| pair[1] - pair[0]);
        let errors = record
            .failures
            .iter()
            .filter(|it| it.0 > start)
            .map(|it| it.1.clone());
        (gaps.max().unwrap_or(Duration::MAX), errors.collect())
    }

    /// What is wrong with one server's copy, and any overlap of writers since the last audit.
    pub(crate) fn audit(&self, server: &Host) -> Result<Vec<String>, LabError> {
        let acknowledged = Vec::from_iter(self.shared.record().acknowledged.iter().map(|it| it.0));
        let answer = super::query(server, &format!("SET wsrep_sync_wait = 1; {AUDIT}"))?;
        let mut numbers = answer.lines().filter_map(|line| line.parse::<u64>().ok());
        let unbalanced = numbers.next();
        let stored: std::collections::BTreeSet<u64> = numbers.collect();
        let lost = acknowledged
            .iter()
            .filter(|number| !stored.contains(number))
            .count();
        let overlaps = std::mem::take(&mut self.shared.record().overlaps);
        let name = server.name();
        let problems = [
            (
                !self.shared.record().is_observed,
                "the check for two writers cannot log in".to_owned(),
            ),
            (
                acknowledged.is_empty(),
                "no transfer was acknowledged".to_owned(),
            ),
            (
                unbalanced != Some(0),
                format!("the balances on {name} differ from its transfers"),
            ),
            (
                lost > 0,
                format!("{name} lacks {lost} acknowledged transfers"),
            ),
            (
                overlaps > 0,
                format!("both servers were writable in {overlaps} samples"),
            ),
        ];
        Ok(problems
            .into_iter()
            .filter(|it| it.0)
            .map(|it| it.1)
            .collect())
    }
}

impl Drop for Bank {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
