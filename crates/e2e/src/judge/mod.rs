//! The outside judge: clients of its own, which share no code with the product's probes, and three rules.
//!
//! 1. Nothing that was acknowledged is lost.
//! 2. No client goes unserved for 20 s while `status` exits with 0 on any host.
//! 3. Two minutes after a repair, all clients are served, and `status` exits with 0 on every host.
//!
//! It also counts each client's failed requests, and its longest wait. Real [applications](crate::applications) can be clients too.

mod clients;
mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Child;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError};

use clients::Client;
pub use requests::{Counts, Requests};

use crate::Workstation;
use crate::applications::Deployment;
use crate::wait::{failure, until};

const UNTOLD_MAX: Duration = Duration::from_secs(20);
const REPAIR_MAX: Duration = Duration::from_secs(120);
/// Longer than any client's pause. `status` is asked only after such a gap.
const RHYTHM: Duration = Duration::from_secs(4);

/// What one client has got.
struct Log {
    client: Client,
    served_at: Instant,
    /// Since the counts were last taken.
    requests: Requests,
    /// Its gaps that were longer than its own pauses.
    outages: Vec<[Instant; 2]>,
    lost: usize,
    error: String,
    acknowledged: BTreeSet<u64>,
}

#[derive(Default)]
struct Notes {
    logs: BTreeMap<&'static str, Log>,
    /// By client: a breach of the second rule.
    untold: BTreeMap<&'static str, String>,
    consumed: BTreeSet<u64>,
}

/// The threads end when the judge is dropped.
type Shared = Weak<Mutex<Notes>>;

fn lock(notes: &Mutex<Notes>) -> MutexGuard<'_, Notes> {
    notes.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Records one request. `None` if the judge is gone.
fn note(shared: &Shared, client: &str, result: Result<u64, String>) -> Option<()> {
    let notes = shared.upgrade()?;
    let mut notes = lock(&notes);
    let log = notes.logs.get_mut(client)?;
    match result {
        Ok(number) => {
            log.requests.count_success(log.served_at.elapsed());
            if log.served_at.elapsed() > if client == "rows" { RHYTHM / 4 } else { RHYTHM } {
                log.outages.push([log.served_at, Instant::now()]);
            }
            log.served_at = Instant::now();
            log.acknowledged.insert(number);
        }
        Err(error) => {
            log.requests.count_failure(&error);
            log.error = error;
        }
    }
    Some(())
}

/// Watches a site that `quorate up` has built, until it is dropped.
pub struct Judge<'l> {
    lab: &'l Lab,
    workstation: Arc<Workstation>,
    notes: Arc<Mutex<Notes>>,
    children: Vec<Child>,
}

impl<'l> Judge<'l> {
    /// Starts a client for each service of the site, and waits until all are served.
    pub fn start(lab: &'l Lab, program: &Path) -> Result<Self, LabError> {
        let workstation = Arc::new(Workstation::open(lab, program)?);
        if !workstation.path(Workstation::TRUSTED).exists() {
            workstation.render_clients()?;
        }
        let mut judge = Self {
            lab,
            workstation,
            notes: Arc::default(),
            children: Vec::new(),
        };
        for (client, secret) in [
            (Client::Rows, "mariadb.root"),
            (Client::Messages, "rabbitmq.password"),
            (Client::Tokens, "keystone.admin"),
        ] {
            if !judge.workstation.secret(secret)?.is_empty() {
                judge.add_client(&client)?;
            }
        }
        judge.wait_served(REPAIR_MAX)?;
        judge.take_gaps();
        for host in lab.hosts() {
            let (host, shared) = (host.clone(), Arc::downgrade(&judge.notes));
            std::thread::spawn(move || follow_status(&host, &shared));
        }
        Ok(judge)
    }

    fn add_client(&mut self, client: &Client) -> Result<(), LabError> {
        self.open_log(client.clone());
        self.start_client(client)
    }

    fn open_log(&self, client: Client) {
        let log = Log {
            served_at: Instant::now(),
            requests: Requests::none(client.pause()),
            outages: Vec::new(),
            lost: 0,
            error: String::new(),
            acknowledged: BTreeSet::new(),
            client,
        };
        lock(&self.notes).logs.insert(log.client.name(), log);
    }

    /// Adds a client of each application, and waits until all clients are served. The counts then begin again.
    pub fn watch(&self, deployments: &[Deployment]) -> Result<(), LabError> {
        for deployment in deployments {
            let client = Client::Application(deployment.account().clone());
            if lock(&self.notes).logs.contains_key(client.name()) {
                return Err(failure(format!("{} is already a client", client.name())));
            }
            self.open_log(client);
            self.start_visitor(deployment);
        }
        self.wait_served(REPAIR_MAX)?;
        self.take_counts();
        Ok(())
    }

    /// If the site has Nova, adds a client of its API, its conductors and its schedulers.
    pub fn with_calls(mut self) -> Result<Self, LabError> {
        if !self.workstation.secret("keystone.nova")?.is_empty() {
            self.add_client(&Client::Nova)?;
            self.wait_served(REPAIR_MAX)?;
            self.take_gaps();
        }
        Ok(self)
    }

    /// How many acknowledged writes were found missing.
    #[must_use]
    pub fn lost(&self) -> usize {
        lock(&self.notes).logs.values().map(|it| it.lost).sum()
    }

    /// When each client's outages began and ended, in seconds from then.
    #[must_use]
    pub fn outages_since(&self, since: Instant) -> BTreeMap<&'static str, Vec<[f64; 2]>> {
        let of = |log: &Log| {
            let present =
                (log.served_at.elapsed() > RHYTHM).then(|| [log.served_at, Instant::now()]);
            log.outages
                .iter()
                .chain(&present)
                .filter(|it| it[1] > since)
                .map(|it| it.map(|at| at.duration_since(since).as_secs_f64()))
                .collect()
        };
        lock(&self.notes)
            .logs
            .iter()
            .map(|(client, it)| (*client, of(it)))
            .collect()
    }

    /// Waits until each client has been served after this call.
    pub fn wait_served(&self, patience: Duration) -> Result<(), LabError> {
        let began = Instant::now();
        let unserved = || {
            let notes = lock(&self.notes);
            let unserved = notes.logs.iter().filter(|(_, it)| it.served_at <= began);
            Vec::from_iter(unserved.map(|(client, it)| format!("{client}: {}", it.error)))
        };
        until("the judge's clients are served", patience, 100, || {
            Ok(unserved().is_empty())
        })
        .map_err(|error| failure(format!("{error}: {}", unserved().join("; "))))
    }

    /// Each client's requests since the counts were last taken. A client that is still unserved has waited until now.
    pub fn take_counts(&self) -> Counts {
        let take = |log: &mut Log| {
            let empty = Requests::none(log.client.pause());
            let mut requests = std::mem::replace(&mut log.requests, empty);
            requests.longest_gap = requests.longest_gap.max(log.served_at.elapsed());
            requests
        };
        lock(&self.notes)
            .logs
            .iter_mut()
            .map(|(client, log)| (*client, take(log)))
            .collect()
    }

    /// Takes the counts, and returns each client's longest time without an answer.
    pub fn take_gaps(&self) -> BTreeMap<&'static str, Duration> {
        self.take_counts()
            .into_iter()
            .map(|(client, requests)| (client, requests.longest_gap))
            .collect()
    }

    /// Call this after a repair. Returns the breaches of the rules since the last call.
    #[must_use]
    pub fn breaches(&self) -> Vec<String> {
        let (began, mut all) = (Instant::now(), Vec::new());
        // A lab can have spare and retired hosts.
        let site = self.workstation.read("site.toml").unwrap_or_default();
        let is_listed = |host: &&Host| {
            site.lines()
                .any(|it| it.trim_start_matches('"').split([' ', '.']).next() == Some(host.name()))
        };
        let hosts = Vec::from_iter(self.lab.hosts().iter().filter(is_listed));
        let is_well = || Ok(!hosts.is_empty() && hosts.iter().copied().all(says_all_is_well));
        let repaired = self.wait_served(REPAIR_MAX).and_then(|()| {
            until(
                "`status` exits with 0 on all hosts",
                REPAIR_MAX.saturating_sub(began.elapsed()),
                500,
                is_well,
            )
        });
        let problems = || {
            hosts
                .iter()
                .find_map(|it| {
                    it.shell("timeout 5 quorate status | sed '/^Cluster/,$d'")
                        .ok()
                })
                .unwrap_or_default()
        };
        all.extend(
            repaired
                .err()
                .map(|error| format!("{error}: {}", problems())),
        );
        all.extend(self.losses_and_silences());
        all
    }

    /// The breaches of the first two rules.
    #[must_use]
    pub fn losses_and_silences(&self) -> Vec<String> {
        let mut all = Vec::new();
        let logs = Vec::from_iter(
            lock(&self.notes)
                .logs
                .values()
                .map(|log| (log.client.clone(), log.acknowledged.clone())),
        );
        for (client, acknowledged) in logs {
            let name = client.name();
            let Some(stored) = self.stored(&client) else {
                continue;
            };
            match stored.map(|stored| acknowledged.difference(&stored).count()) {
                Ok(0) => {}
                Ok(lost) => {
                    lock(&self.notes)
                        .logs
                        .entry(name)
                        .and_modify(|it| it.lost = lost);
                    all.push(format!(
                        "{name}: {lost} of {} acknowledged writes are lost",
                        acknowledged.len()
                    ));
                }
                Err(error) => all.push(format!("{name}: cannot read what is stored: {error}")),
            }
        }
        all.extend(std::mem::take(&mut lock(&self.notes).untold).into_values());
        all
    }

    /// Prints and returns the counts of a case. Panics if a rule was broken.
    pub fn approve(&self, case: &str) -> Counts {
        let breaches = self.breaches();
        let counts = self.take_counts();
        for (client, requests) in &counts {
            eprintln!("judge: {case}: {client}: {requests}");
        }
        assert!(breaches.is_empty(), "{case}: {breaches:#?}");
        counts
    }
}

impl Drop for Judge<'_> {
    fn drop(&mut self) {
        for child in &mut self.children {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

fn says_all_is_well(host: &Host) -> bool {
    host.frozen().is_ok_and(|it| !it)
        && host
            .output(["timeout", "5", "quorate", "status"])
            .is_ok_and(|it| it.status.success())
}

fn follow_status(host: &Host, shared: &Shared) {
    let mut told_at = Instant::now();
    while let Some(has_gap) = shared.upgrade().map(|it| {
        lock(&it)
            .logs
            .values()
            .any(|it| it.served_at.elapsed() > RHYTHM)
    }) {
        let asked_at = Instant::now();
        if has_gap && !says_all_is_well(host) {
            told_at = Instant::now();
        }
        if let Some(notes) = shared.upgrade() {
            let Notes { logs, untold, .. } = &mut *lock(&notes);
            for (client, log) in logs.iter().filter(|(_, it)| {
                asked_at.saturating_duration_since(it.served_at.max(told_at)) >= UNTOLD_MAX
            }) {
                let seconds = log.served_at.elapsed().as_secs();
                untold.insert(
                    client,
                    format!(
                        "{client}: unserved for {seconds} s, while `status` exits with 0 on {}: {}",
                        host.name(),
                        log.error
                    ),
                );
            }
        }
        std::thread::sleep(Duration::from_secs(2));
    }
}
