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
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError};

use clients::Source;
pub use requests::{Counts, Requests};

use crate::Workstation;
use crate::applications::{self, Application, Deployment, Endpoint};
use crate::client::{Client, Target, Workload, first_number};
use crate::history::{History, Outage};
use crate::publisher::Publisher;
use crate::wait::{failure, until};

/// The SQL client that has the list of a site's entrances.
pub(crate) const LISTED: &str = "listed";

const UNTOLD_MAX: Duration = Duration::from_secs(20);
const REPAIR_MAX: Duration = Duration::from_secs(120);
/// Longer than any client's pause. `status` is asked only after such a gap.
const RHYTHM: Duration = Duration::from_secs(4);

/// One client, and what the judge has found of it.
struct Log {
    source: Source,
    history: History,
    pause: Duration,
    /// When its counts were last taken.
    counted_at: Instant,
    /// The messages that were taken from its queue.
    consumed: BTreeSet<u64>,
    lost: usize,
}

impl Drop for Log {
    fn drop(&mut self) {
        self.history.end();
    }
}

/// What the threads that follow `status` share. They end when this is dropped.
#[derive(Default)]
struct Silences {
    watched: BTreeMap<&'static str, History>,
    /// By client: a breach of the second rule.
    untold: BTreeMap<&'static str, String>,
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Watches a service until it is dropped.
pub struct Judge<'l> {
    lab: &'l Lab,
    workstation: Option<Arc<Workstation>>,
    logs: Mutex<BTreeMap<&'static str, Log>>,
    silences: Arc<Mutex<Silences>>,
    installed: Mutex<Vec<Deployment>>,
}

impl<'l> Judge<'l> {
    /// Starts a client for each service of a site that `quorate up` has built, and waits until all are served.
    pub fn start(lab: &'l Lab, program: &Path) -> Result<Self, LabError> {
        let workstation = Arc::new(Workstation::open(lab, program)?);
        if !workstation.path(Workstation::TRUSTED).exists() {
            workstation.render_clients()?;
        }
        let judge = Self {
            workstation: Some(workstation.clone()),
            ..Self::without_probes(lab)
        };
        let has = |secret| workstation.secret(secret).map(|value| !value.is_empty());
        if has("mariadb.root")? {
            judge.start_rows()?;
        }
        if has("rabbitmq.password")? {
            judge.start_python("messages", 1)?;
        }
        if has("keystone.admin")? {
            judge.start_python("tokens", 2)?;
        }
        if workstation.way_in().is_balancer {
            judge.start_listed(has("keystone.admin")?)?;
        }
        judge.begin_counting()?;
        for host in lab.hosts() {
            let (host, shared) = (host.clone(), Arc::downgrade(&judge.silences));
            std::thread::spawn(move || follow_status(&host, &shared));
        }
        Ok(judge)
    }

    /// A judge without clients, which does not ask `status`. It suits a cluster whose `status` does not probe the services.
    #[must_use]
    pub fn without_probes(lab: &'l Lab) -> Self {
        Self {
            lab,
            workstation: None,
            logs: Mutex::default(),
            silences: Arc::default(),
            installed: Mutex::default(),
        }
    }

    pub(crate) fn lab(&self) -> &'l Lab {
        self.lab
    }

    pub(crate) fn workstation(&self) -> Result<&Workstation, LabError> {
        (self.workstation.as_deref()).ok_or_else(|| failure("this site has no site file"))
    }

    /// Installs an application on the site and makes it a client, unless it is one.
    pub(crate) fn install(&self, application: Application) -> Result<(), LabError> {
        if lock(&self.logs).contains_key(application.name()) {
            return Ok(());
        }
        let workstation = self.workstation()?;
        let accounts = applications::declare(workstation, &[application])?;
        let deployments =
            applications::install(self.lab, &accounts, &Endpoint::of_site(workstation))?;
        self.watch(&deployments)?;
        lock(&self.installed).extend(deployments);
        Ok(())
    }

    /// Adds a client to which all rules apply.
    fn add(&self, name: &'static str, source: Source, history: History, pause: Duration) {
        lock(&self.silences).watched.insert(name, history.clone());
        self.open_log(name, source, history, pause);
    }

    fn open_log(&self, name: &'static str, source: Source, history: History, pause: Duration) {
        let log = Log {
            source,
            history,
            pause,
            counted_at: Instant::now(),
            consumed: BTreeSet::new(),
            lost: 0,
        };
        lock(&self.logs).insert(name, log);
    }

    fn begin_counting(&self) -> Result<(), LabError> {
        self.wait_served(REPAIR_MAX)?;
        self.take_counts();
        Ok(())
    }

    /// Adds an SQL client that measures outages. It gives up on a slow server, so the second rule does not apply to it.
    pub(crate) fn measure(&self, name: &'static str, target: Target, workload: Workload) {
        let (namespace, settings) = (self.lab.namespace_file(), Arc::new(move || target.clone()));
        let client = Client::with(&namespace, settings, workload, first_number());
        let history = History::clone(&client);
        self.open_log(name, Source::Sql(client), history, workload.pause);
    }

    /// Makes a publisher its client of messages, in place of an earlier one.
    pub(crate) fn follow_queue(&self, publisher: Publisher) {
        let history = publisher.history.clone();
        self.open_log(
            "messages",
            Source::Queue(publisher),
            history,
            Duration::ZERO,
        );
    }

    /// While this is set, no SQL client keeps a connection open.
    pub(crate) fn use_short_sessions(&self, is_set: bool) {
        for log in lock(&self.logs).values() {
            if let Source::Sql(client) = &log.source {
                client.use_short_sessions(is_set);
            }
        }
    }

    /// Adds a client of each application, and waits until all clients are served. The counts then begin again.
    pub fn watch(&self, deployments: &[Deployment]) -> Result<(), LabError> {
        for deployment in deployments {
            let name = deployment.account().application.name();
            if lock(&self.logs).contains_key(name) {
                return Err(failure(format!("{name} is already a client")));
            }
            self.start_visitor(deployment);
        }
        self.begin_counting()
    }

    /// If the site has Nova, adds a client of its API, its conductors and its schedulers.
    pub fn with_calls(self) -> Result<Self, LabError> {
        if let Some(workstation) = &self.workstation
            && !workstation.secret("keystone.nova")?.is_empty()
        {
            self.start_python("nova", 2)?;
            self.begin_counting()?;
        }
        Ok(self)
    }

    /// How many writes were acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        let histories = self.histories().into_values();
        histories.map(|history| history.acknowledged()).sum()
    }

    /// How many of them were found missing.
    #[must_use]
    pub fn lost(&self) -> usize {
        lock(&self.logs).values().map(|log| log.lost).sum()
    }

    /// Each client's requests.
    pub(crate) fn histories(&self) -> BTreeMap<&'static str, History> {
        let logs = lock(&self.logs);
        (logs.iter().map(|(name, log)| (*name, log.history.clone()))).collect()
    }

    /// When each client's outages began and ended, in seconds from then.
    #[must_use]
    pub fn outages_since(&self, since: Instant) -> BTreeMap<&'static str, Vec<[f64; 2]>> {
        let seconds = |gap: Outage| {
            [gap.last_success, gap.first_success].map(|at| (at - since).as_secs_f64())
        };
        let outages = |log: &Log| {
            let gaps = log.history.gaps_since(since).into_iter();
            let usual = RHYTHM.min(log.pause * 4);
            Vec::from_iter(gaps.filter(|gap| gap.length() > usual).map(seconds))
        };
        let logs = lock(&self.logs);
        (logs.iter().map(|(name, log)| (*name, outages(log)))).collect()
    }

    /// Waits until each client has been served after this call.
    pub fn wait_served(&self, patience: Duration) -> Result<(), LabError> {
        let began = Instant::now();
        let is_unserved = |(_, history): &(&str, History)| {
            !history.wait_success(began, patience.saturating_sub(began.elapsed()))
        };
        let unserved = self.histories().into_iter().filter(is_unserved);
        let describe =
            |(name, history): (&str, History)| format!("{name}: {}", history.last_error());
        match Vec::from_iter(unserved.map(describe)).join("; ").as_str() {
            "" => Ok(()),
            errors => Err(failure(format!(
                "timed out waiting until the judge's clients are served: {errors}"
            ))),
        }
    }

    /// Each client's requests since the counts were last taken. A client that is still unserved has waited until now.
    pub fn take_counts(&self) -> Counts {
        let take = |log: &mut Log| {
            let since = std::mem::replace(&mut log.counted_at, Instant::now());
            let gaps = log.history.gaps_since(since);
            let lengths = Vec::from_iter(gaps.into_iter().map(Outage::length));
            Requests::count(&lengths, &log.history.errors_since(since), log.pause)
        };
        let mut logs = lock(&self.logs);
        (logs.iter_mut().map(|(name, log)| (*name, take(log)))).collect()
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
        let unrepaired = self.wait_repaired().err().map(|error| error.to_string());
        (unrepaired.into_iter().chain(self.losses_and_silences())).collect()
    }

    /// The third rule.
    pub(crate) fn wait_repaired(&self) -> Result<(), LabError> {
        let began = Instant::now();
        let Some(workstation) = &self.workstation else {
            return self.wait_served(REPAIR_MAX);
        };
        // A lab can have spare and retired hosts.
        let site = workstation.read("site.toml").unwrap_or_default();
        let is_listed = |host: &&Host| {
            site.lines()
                .any(|it| it.trim_start_matches('"').split([' ', '.']).next() == Some(host.name()))
        };
        let hosts = Vec::from_iter(self.lab.hosts().iter().filter(is_listed));
        let is_well = || Ok(!hosts.is_empty() && hosts.iter().copied().all(says_all_is_well));
        let repaired = self.wait_served(REPAIR_MAX).and_then(|()| {
            let left = REPAIR_MAX.saturating_sub(began.elapsed());
            until("`status` exits with 0 on all hosts", left, 500, is_well)
        });
        repaired.map_err(|error| {
            let script = "timeout 5 quorate status | sed '/^Cluster/,$d'";
            let problems = hosts.iter().find_map(|host| host.shell(script).ok());
            failure(format!("{error}: {}", problems.unwrap_or_default()))
        })
    }

    /// Reads back what each client has written, and returns how many acknowledged writes each has lost.
    pub(crate) fn count_losses(&self) -> Result<BTreeMap<&'static str, usize>, LabError> {
        let mut losses = BTreeMap::new();
        for (name, log) in lock(&self.logs).iter_mut() {
            let acknowledged = log.history.numbers();
            let Some(&last) = acknowledged.last() else {
                continue;
            };
            let stored = (self.read_back(name, &log.source, last))
                .map_err(|error| failure(format!("{name}: cannot read what is stored: {error}")))?;
            let Some(mut stored) = stored else { continue };
            if *name == "messages" {
                log.consumed.append(&mut stored);
                stored.clone_from(&log.consumed);
            }
            log.lost = acknowledged.difference(&stored).count();
            losses.extend((log.lost > 0).then_some((*name, log.lost)));
        }
        Ok(losses)
    }

    /// The breaches of the second rule since the last call.
    pub(crate) fn take_silences(&self) -> Vec<String> {
        Vec::from_iter(std::mem::take(&mut lock(&self.silences).untold).into_values())
    }

    /// The breaches of the first two rules.
    #[must_use]
    pub fn losses_and_silences(&self) -> Vec<String> {
        let describe = |(name, lost)| format!("{name}: {lost} acknowledged writes are lost");
        let losses = match self.count_losses() {
            Ok(losses) => losses.into_iter().map(describe).collect(),
            Err(error) => vec![error.to_string()],
        };
        [losses, self.take_silences()].concat()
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

fn says_all_is_well(host: &Host) -> bool {
    host.frozen().is_ok_and(|it| !it)
        && host
            .output(["timeout", "5", "quorate", "status"])
            .is_ok_and(|it| it.status.success())
}

fn follow_status(host: &Host, shared: &Weak<Mutex<Silences>>) {
    let mut told_at = Instant::now();
    while let Some(watched) = shared.upgrade().map(|it| lock(&it).watched.clone()) {
        let asked_at = Instant::now();
        let has_gap = (watched.values()).any(|history| history.served_at().elapsed() > RHYTHM);
        if has_gap && !says_all_is_well(host) {
            told_at = Instant::now();
        }
        for (client, history) in watched {
            let served_at = history.served_at();
            if asked_at.saturating_duration_since(served_at.max(told_at)) >= UNTOLD_MAX
                && let Some(silences) = shared.upgrade()
            {
                let breach = format!(
                    "{client}: unserved for {} s, while `status` exits with 0 on {}: {}",
                    served_at.elapsed().as_secs(),
                    host.name(),
                    history.last_error()
                );
                lock(&silences).untold.insert(client, breach);
            }
        }
        std::thread::sleep(Duration::from_secs(2));
    }
}
