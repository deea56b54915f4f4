//! The outside judge: clients of its own, which share no code with the product's probes, and three rules.
//!
//! 1. Nothing that was acknowledged is lost.
//! 2. No client goes unserved for 20 s while `status` exits with 0 on any host.
//! 3. Two minutes after a repair, all clients are served, and `status` exits with 0 on every host.

mod clients;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Child;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError};

use crate::Workstation;
use crate::wait::{failure, until};

const UNTOLD_MAX: Duration = Duration::from_secs(20);
const REPAIR_MAX: Duration = Duration::from_secs(120);
/// Longer than any client's pause. `status` is asked only after such a gap.
const RHYTHM: Duration = Duration::from_secs(4);

/// What one client has got.
struct Log {
    served_at: Instant,
    longest_gap: Duration,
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
            log.longest_gap = log.longest_gap.max(log.served_at.elapsed());
            if log.served_at.elapsed() > if client == "rows" { RHYTHM / 4 } else { RHYTHM } {
                log.outages.push([log.served_at, Instant::now()]);
            }
            log.served_at = Instant::now();
            log.acknowledged.insert(number);
        }
        Err(error) => log.error = error,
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
            ("rows", "mariadb.root"),
            ("messages", "rabbitmq.password"),
            ("tokens", "keystone.admin"),
        ] {
            if !judge.workstation.secret(secret)?.is_empty() {
                judge.add_client(client)?;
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

    fn add_client(&mut self, client: &'static str) -> Result<(), LabError> {
        let log = Log {
            served_at: Instant::now(),
            longest_gap: Duration::ZERO,
            outages: Vec::new(),
            lost: 0,
            error: String::new(),
            acknowledged: BTreeSet::new(),
        };
        lock(&self.notes).logs.insert(client, log);
        self.start_client(client)
    }

    /// If the site has Nova, adds a client of its API, its conductors and its schedulers.
    pub fn with_calls(mut self) -> Result<Self, LabError> {
        if !self.workstation.secret("keystone.nova")?.is_empty() {
            self.add_client("nova")?;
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

    /// Each client's longest time without an answer since the last call.
    pub fn take_gaps(&self) -> BTreeMap<&'static str, Duration> {
        let mut notes = lock(&self.notes);
        notes
            .logs
            .iter_mut()
            .map(|(client, it)| {
                (
                    *client,
                    std::mem::take(&mut it.longest_gap).max(it.served_at.elapsed()),
                )
            })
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
        for client in ["rows", "messages"] {
            let Some(acknowledged) = lock(&self.notes)
                .logs
                .get(client)
                .map(|it| it.acknowledged.clone())
            else {
                continue;
            };
            match self
                .stored(client)
                .map(|stored| acknowledged.difference(&stored).count())
            {
                Ok(0) => {}
                Ok(lost) => {
                    lock(&self.notes)
                        .logs
                        .entry(client)
                        .and_modify(|it| it.lost = lost);
                    all.push(format!(
                        "{lost} of {} acknowledged {client} are lost",
                        acknowledged.len()
                    ));
                }
                Err(error) => all.push(format!("cannot read the {client}: {error}")),
            }
        }
        all.extend(std::mem::take(&mut lock(&self.notes).untold).into_values());
        all
    }

    /// Prints the clients' gaps, and panics if a rule was broken.
    pub fn approve(&self, case: &str) {
        let breaches = self.breaches();
        eprintln!("judge: {case}: longest gaps {:.1?}", self.take_gaps());
        assert!(breaches.is_empty(), "{case}: {breaches:#?}");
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
                        "no {client} for {seconds} s, while `status` exits with 0 on {}: {}",
                        host.name(),
                        log.error
                    ),
                );
            }
        }
        std::thread::sleep(Duration::from_secs(2));
    }
}
