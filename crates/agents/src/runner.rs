//! Runs what the core orders: each call journaled, supervised, killable, and found again after a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::api::reason::ExitReason;
use quorate_core::base::ids::RunId;
use rustix::process::{PidfdFlags, pidfd_open};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::{Notify, mpsc};

use crate::execute::{Ended, Finished, Invocation};
use crate::journal::{self, Entry, RESULTS_KEPT_MAX, RunDirectory};
use crate::metadata::{Description, Question};
use crate::outcome;
use crate::prepare::{Prepared, depends_on_agent};
use crate::processes::{self, ProcessId};
use crate::secrets;
use crate::supervisors::Supervisors;
use crate::surroundings::Surroundings;
use crate::systemd::{self, Systemd};
use crate::watch::Watcher;
use reading::Hanging;

mod found;
mod reading;

/// In the output of a stop that had to kill such processes first.
pub const KILLED_RESPAWNERS: &str = "processes that would have restarted the service";

/// Found runs are numbered from here, so that they meet none of the core's own.
const FOUND_RUNS_FROM: u64 = 1 << 63;

/// How often a process is looked at whose exit cannot be awaited.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// The runner could not begin its work.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The journal's directory cannot be made or written.
    #[error("cannot use the agent journal {path} (it must be a writable directory on a tmpfs)")]
    Journal {
        /// Where it should be.
        path: PathBuf,
        /// What the system said.
        #[source]
        source: io::Error,
    },
}

/// A run that is going on.
#[derive(Default)]
struct Active {
    control: Option<File>,
    killed: bool,
    notify: Arc<Notify>,
    /// A service or a node changes its state: others wait for it, and another run follows soon.
    is_awaited: bool,
}

struct Inner {
    supervisors: Arc<Supervisors>,
    surroundings: Surroundings,
    systemd: Systemd,
    watcher: Arc<Watcher>,
    looked_for: Mutex<BTreeSet<String>>,
    session: String,
    active: Mutex<BTreeMap<RunId, Active>>,
    found: Mutex<BTreeMap<RunId, Entry>>,
    kept: Mutex<Vec<RunDirectory>>,
    /// By instance and interval: what is left of recurring monitors that were given up.
    hanging: Mutex<BTreeMap<(String, u64), Hanging>>,
    /// By resource: processes of a start or promotion that has timed out, which no signal could end.
    unended: Mutex<BTreeMap<String, Vec<ProcessId>>>,
    /// The journal has no place for monitors, and the log says so.
    is_blind: AtomicBool,
}

/// Runs agents. Cheap to clone; all clones are the same runner.
#[derive(Clone)]
pub struct Runner {
    inner: Arc<Inner>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // The data are consistent after each statement, so another task's panic does not spoil them.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Runner {
    /// Opens the journal. What an earlier session left stands in `inventory`.
    pub fn open(surroundings: Surroundings) -> Result<Self, OpenError> {
        let path = surroundings.runs.clone();
        journal::prepare(&path).map_err(|source| OpenError::Journal {
            path: path.clone(),
            source,
        })?;
        // Sorts by time, and no two sessions of a boot share it.
        let started = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
        let session = format!("{:012x}{:08x}", started.tv_sec, started.tv_nsec);
        // Agents keep state here; the package's tmpfiles entry makes it, but not in every container.
        let _ = std::fs::create_dir_all("/run/resource-agents");
        let mut found = BTreeMap::new();
        for (number, entry) in journal::entries(&path).into_iter().enumerate() {
            found.insert(RunId(FOUND_RUNS_FROM + number as u64), entry);
        }
        Ok(Self {
            inner: Arc::new(Inner {
                systemd: Systemd::new(
                    surroundings.system_bus.clone(),
                    surroundings.unit_drop_ins.clone(),
                ),
                watcher: Watcher::new(surroundings.watched.clone()),
                looked_for: Mutex::default(),
                supervisors: Supervisors::new(surroundings.supervisor.clone()),
                surroundings,
                session,
                active: Mutex::default(),
                found: Mutex::new(found),
                kept: Mutex::default(),
                hanging: Mutex::default(),
                unended: Mutex::default(),
                is_blind: AtomicBool::default(),
            }),
        })
    }

    /// Names of resources one of whose processes has exited: their monitors are due now. To be taken once; what
    /// an earlier session watched is watched from then on.
    #[must_use]
    pub fn exits(&self) -> Option<mpsc::Receiver<String>> {
        let reports = self.inner.watcher.take_reports()?;
        self.inner.watcher.resume();
        Some(reports)
    }

    /// Runs the call to its end, when it is awaited. It can be killed from now on.
    pub fn run(
        &self,
        run: RunId,
        call: AgentCall,
    ) -> impl Future<Output = AgentResult> + Send + use<> {
        let active = Active {
            is_awaited: is_urgent(&call) || !call.name.is_empty(),
            ..Active::default()
        };
        lock(&self.inner.active).insert(run, active);
        let runner = self.clone();
        async move {
            let result = runner.run_known(run, call).await;
            lock(&runner.inner.active).remove(&run);
            result
        }
    }

    /// Journaled before it begins.
    async fn run_known(&self, run: RunId, call: AgentCall) -> AgentResult {
        let is_killed = |active: &Active| active.killed;
        if lock(&self.inner.active).get(&run).is_some_and(is_killed) {
            return outcome::of(&call, &ended(Ended::Cancelled));
        }
        if let Some(result) = self.hangs(&call) {
            return result;
        }
        if let Some(result) = self.may_start_yet(&call).await {
            return result;
        }
        let name = format!("{}-{:016x}", self.inner.session, run.0);
        let directory = match RunDirectory::begin(&self.inner.surroundings.runs, &name, &call) {
            Ok(directory) => directory,
            Err(error) => return self.not_journaled(&call, &error),
        };
        let is_urgent = is_urgent(&call);
        let mut killed = 0;
        if matches!(call.action.as_str(), "stop" | "demote" | "migrate_to") {
            // Its processes may go now.
            self.inner.watcher.forget(&call.resource);
        }
        if matches!(call.action.as_str(), "stop" | "demote") {
            killed = self.inner.watcher.kill_respawners(&call.resource);
        }
        // What a power state means depends on whether the agent switches power at all: a pair's quorum may rest on it.
        // So does whether `on` is safe.
        let needs_metadata = matches!(call.action.as_str(), "power-status" | "on");
        let mut asked = Some(match is_urgent && !needs_metadata {
            true => self.recall(&call),
            false => self.describe(&call),
        });
        let mut agent = None;
        if depends_on_agent(&call)
            && let Some(asked) = asked.take()
        {
            agent = asked.answer(Duration::from_secs(10)).await;
        }
        let (mut result, left) = self
            .carry_out_with_secrets(run, &directory, &call, agent.clone())
            .await;
        if call.interval_ms > 0
            && !matches!(result.outcome, Outcome::Lost | Outcome::NotRun)
            && self.inner.is_blind.swap(false, Ordering::Relaxed)
        {
            tracing::info!("Resource monitoring on this host has resumed.");
        }
        if call.class != "stonith" && result.outcome != Outcome::NotRun {
            if let Some(asked) = asked {
                agent = asked.answer(Duration::from_secs(1)).await;
            }
            outcome::complete(&mut result, &call, agent.as_deref());
        }
        if is_urgent {
            // For the next time; nobody awaits it.
            drop(self.describe(&call));
        }
        if killed > 0 {
            result
                .output
                .push_str(&format!("\n[first killed {killed} {KILLED_RESPAWNERS}]\n"));
        }
        result.exit_reason = outcome::bounded(&result.exit_reason);
        self.note_unended(&directory, &call, &result, &left);
        self.watch_after(&call, &result, left);
        self.keep(directory, &call, &result);
        result
    }

    /// Notes what is left of a start that has timed out, for `may_start_yet`.
    fn note_unended(
        &self,
        directory: &RunDirectory,
        call: &AgentCall,
        result: &AgentResult,
        left: &[ProcessId],
    ) {
        let begins = matches!(call.action.as_str(), "start" | "promote" | "migrate_from");
        if begins && result.outcome == Outcome::TimedOut && call.class != "systemd" {
            let left = left.iter().copied().chain(directory.supervisor());
            let mut unended = lock(&self.inner.unended);
            let known = unended.entry(call.resource.clone()).or_default();
            known.extend(left.filter(|process| !process.is_gone()));
        }
    }

    /// A stop or a probe waits for what is left of a start. A `mount` that waits in the kernel for its disk has mounted nothing yet: either would
    /// find nothing, and the file system would be mounted here when the disk is back, and elsewhere. Gives the call's result if that is
    /// not to be run.
    async fn may_start_yet(&self, call: &AgentCall) -> Option<AgentResult> {
        let is_probe = call.action == "monitor" && call.interval_ms == 0;
        if call.action != "stop" && !is_probe || call.class == "stonith" {
            return None;
        }
        let unended = lock(&self.inner.unended).get(&call.resource)?.clone();
        let ends = async {
            for process in unended {
                wait_for_exit(process).await;
            }
        };
        let limit = Duration::from_millis(call.timeout_ms / 2);
        if tokio::time::timeout(limit, ends).await.is_ok() {
            lock(&self.inner.unended).remove(&call.resource);
            return None;
        }
        let mut result = outcome::lost(
            ExitReason::StartBlocked {
                resource: call.resource.clone(),
            }
            .to_string(),
        );
        result.outcome = Outcome::TimedOut;
        Some(result)
    }

    /// A recurring monitor whose last run is there still: each further one would stay, too, until the host has no process left.
    fn hangs(&self, call: &AgentCall) -> Option<AgentResult> {
        let monitor = (call.instance.clone(), call.interval_ms);
        let mut hanging = lock(&self.inner.hanging);
        let left = hanging.get(&monitor)?;
        if left.is_gone() {
            hanging.remove(&monitor);
            return None;
        }
        let who = match left {
            Hanging::Supervisor(supervisor) => format!("process {}", supervisor.pid),
            Hanging::Reader(_) => "the thread that reads the agent file".to_owned(),
        };
        let mut result = outcome::lost(
            ExitReason::EarlierBlocked {
                what: format!("{} of {}", call.action, call.resource),
                who,
            }
            .to_string(),
        );
        result.outcome = Outcome::TimedOut;
        Some(result)
    }

    async fn carry_out_with_secrets(
        &self,
        run: RunId,
        directory: &RunDirectory,
        call: &AgentCall,
        agent: Option<Arc<Description>>,
    ) -> (AgentResult, Vec<ProcessId>) {
        if !secrets::are_used(call) {
            return self.carry_out(run, directory, call, agent).await;
        }
        let resolved = match self.resolve_secrets(call).await {
            Ok(resolved) => resolved,
            Err(result) => return (*result, Vec::new()),
        };
        let (mut result, left) = self.carry_out(run, directory, &resolved, agent).await;
        secrets::mask(&mut result, call, &resolved);
        (result, left)
    }

    async fn carry_out(
        &self,
        run: RunId,
        directory: &RunDirectory,
        call: &AgentCall,
        agent: Option<Arc<Description>>,
    ) -> (AgentResult, Vec<ProcessId>) {
        match self.prepared(run, call, agent).await {
            Prepared::Program(job) => match self.supervise(run, directory, &job).await {
                Ok(finished) => (outcome::of(call, &finished), finished.left),
                Err(error) => (self.not_journaled(call, &error), Vec::new()),
            },
            Prepared::Fence(plan) => (self.fence(run, directory, call, &plan).await, Vec::new()),
            Prepared::Unit(unit) => self.run_unit(run, call, &unit).await,
            Prepared::Done(result) => (result, Vec::new()),
        }
    }

    /// Asks an agent, supervised like any other call: one that hangs is killed with all it started.
    async fn ask(&self, question: Question) -> Option<Arc<Description>> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let job = question.job.clone()?;
        let name = format!("{}-metadata-{number:08x}", self.inner.session);
        // Unnamed: a later session forgets it.
        let call = AgentCall::default();
        let directory = RunDirectory::begin(&self.inner.surroundings.runs, &name, &call).ok()?;
        let finished = match directory.put_job(&job) {
            Ok(_control) => Some(self.supervise_put(&directory, job.timeout_ms, false).await),
            Err(_) => None,
        };
        forget(directory);
        question.understand(Some(finished?))
    }

    /// A unit's job; killed means that it is no longer waited for.
    async fn run_unit(
        &self,
        run: RunId,
        call: &AgentCall,
        unit: &str,
    ) -> (AgentResult, Vec<ProcessId>) {
        let result = tokio::select! {
            result = self.inner.systemd.run(call) => result,
            () = self.killed(run) => {
                let mut result = outcome::not_run("cancelled; the systemd job continues");
                result.outcome = Outcome::TimedOut;
                result
            }
        };
        let mut left = Vec::new();
        if call.action == "start" && result.outcome == Outcome::Exited(0) {
            left.extend(self.main_process(unit).await);
        }
        (result, left)
    }

    async fn main_process(&self, unit: &str) -> Option<ProcessId> {
        let state = self.inner.systemd.state(&systemd::unit_name(unit)).await;
        state.ok()?.main_process
    }

    /// Watches what the call left running.
    fn watch_after(&self, call: &AgentCall, result: &AgentResult, mut left: Vec<ProcessId>) {
        if call.action == "monitor" && result.outcome == Outcome::Exited(7) {
            self.inner.watcher.found_dead(&call.resource);
        }
        let is_running = matches!(result.outcome, Outcome::Exited(0 | 8));
        if !is_running || call.class == "stonith" {
            return;
        }
        let watcher = &self.inner.watcher;
        watcher.settle(&call.resource);
        match call.action.as_str() {
            "start" | "migrate_from" => watcher.watch(&call.resource, left),
            "promote" => {
                left.extend(watcher.living(&call.resource));
                watcher.watch(&call.resource, left);
            }
            // Started before our time, or by hand.
            "monitor" if call.class == "ocf" && !watcher.is_watched(&call.resource) => {
                self.look_for_processes(call);
            }
            _ => {}
        }
    }

    /// Looks once for a resource's processes by their environment, and watches them.
    fn look_for_processes(&self, call: &AgentCall) {
        if !lock(&self.inner.looked_for).insert(call.resource.clone()) {
            return;
        }
        let watcher = Arc::clone(&self.inner.watcher);
        let (resource, instance) = (call.resource.clone(), call.instance.clone());
        tokio::spawn(async move {
            let looking = tokio::task::spawn_blocking(move || {
                let all = processes::with_environment(&format!("OCF_RESOURCE_INSTANCE={instance}"));
                // An agent that runs just now is a child of its supervisor; what a start left is of nobody.
                let orphans = all.into_iter().filter(|stat| stat.parent == 1);
                orphans.map(|stat| stat.id).collect::<Vec<_>>()
            });
            let found = looking.await.unwrap_or_default();
            if !found.is_empty() && !watcher.is_watched(&resource) {
                watcher.watch(&resource, found);
            }
        });
    }

    /// Returns when the run is to be killed.
    pub(crate) async fn killed(&self, run: RunId) {
        let notify = match lock(&self.inner.active).get(&run) {
            Some(active) if !active.killed => Arc::clone(&active.notify),
            _ => return,
        };
        notify.notified().await;
    }

    /// Kills a run with all it has started; `run` then returns. A run that ended is left alone.
    pub fn kill(&self, run: RunId) {
        if let Some(active) = lock(&self.inner.active).get_mut(&run) {
            active.killed = true;
            // Kept for whoever begins to wait a moment later.
            active.notify.notify_one();
            if let Some(control) = &mut active.control {
                // Full or not, one byte is enough, and an earlier one does the same.
                let _ = control.write(b"k");
            }
        }
    }

    /// Runs one program under a supervisor of its own; an error says that the journal has no place for it, and that nothing
    /// was started.
    pub(crate) async fn supervise(
        &self,
        run: RunId,
        directory: &RunDirectory,
        job: &Invocation,
    ) -> io::Result<Finished> {
        let control = directory.put_job(job)?;
        let is_awaited = {
            let mut active = lock(&self.inner.active);
            let entry = active.entry(run).or_default();
            entry.control = Some(control);
            if entry.killed {
                return Ok(ended(Ended::Cancelled));
            }
            entry.is_awaited
        };
        Ok(self
            .supervise_put(directory, job.timeout_ms, is_awaited)
            .await)
    }

    /// The result of a run that the journal has no place for.
    fn not_journaled(&self, call: &AgentCall, error: &io::Error) -> AgentResult {
        let journal = self.inner.surroundings.runs.display();
        let why = ExitReason::NoJournal {
            journal: journal.to_string(),
            error: error.to_string(),
        }
        .to_string();
        if call.interval_ms == 0 {
            return outcome::unable(call, why);
        }
        // All services of this host would be taken for failed at once, and may be well.
        if !self.inner.is_blind.swap(true, Ordering::Relaxed) {
            tracing::error!(
                "Resource monitoring on this host has stopped: cannot write {journal} ({error}). Free space on that file system."
            );
        }
        outcome::lost(why)
    }

    /// Runs the job that was put into the directory.
    async fn supervise_put(
        &self,
        directory: &RunDirectory,
        timeout_ms: u64,
        is_awaited: bool,
    ) -> Finished {
        let supervised = async {
            let supervisors = &self.inner.supervisors;
            let mut child = supervisors.begin(directory.path(), is_awaited).await?;
            if is_awaited {
                supervisors.prepare();
            }
            // How it ended says nothing that the result file does not.
            let _ = child.wait().await;
            io::Result::Ok(())
        };
        match self.patiently(timeout_ms, supervised).await {
            Some(Ok(())) => end_of(directory).await,
            Some(Err(error)) => ended(Ended::Unable(
                ExitReason::NoSupervisor {
                    error: error.to_string(),
                }
                .to_string(),
            )),
            None => given_up(directory, timeout_ms),
        }
    }

    /// Waits for a supervisor for as long as one that lives would need. It hangs where the system does not come back from loading a
    /// program, from a disk that is dead.
    async fn patiently<T>(
        &self,
        timeout_ms: u64,
        supervised: impl Future<Output = T>,
    ) -> Option<T> {
        let mut supervised = pin!(supervised);
        let limits = [
            Duration::from_millis(timeout_ms),
            // Counted from now: the whole machine may have stood still until a moment ago.
            self.inner.surroundings.killed_within,
        ];
        for limit in limits {
            if let Ok(done) = tokio::time::timeout(limit, &mut supervised).await {
                return Some(done);
            }
        }
        None
    }

    /// Remembers a recurring monitor whose supervisor is there still.
    fn note_hanging(&self, directory: &RunDirectory, call: &AgentCall) {
        if call.interval_ms > 0
            && let Some(supervisor) = directory.supervisor().filter(|id| !id.is_gone())
        {
            let monitor = (call.instance.clone(), call.interval_ms);
            lock(&self.inner.hanging).insert(monitor, Hanging::Supervisor(supervisor));
        }
    }

    /// Keeps the result of a named run for the next session of the daemon; forgets any other.
    fn keep(&self, directory: RunDirectory, call: &AgentCall, result: &AgentResult) {
        self.note_hanging(&directory, call);
        if result.outcome == Outcome::Exited(0)
            && matches!(call.action.as_str(), "start" | "promote" | "migrate_from")
        {
            // What hangs has looked at the service as it was before: this one may be well. At most one more is left by each start.
            lock(&self.inner.hanging).retain(|(instance, _), _| *instance != call.instance);
        }
        if call.name.is_empty() || directory.put_result(result).is_err() {
            forget(directory);
            return;
        }
        let mut kept = lock(&self.inner.kept);
        kept.push(directory);
        // The next daemon has to know of what may take effect yet.
        if kept.len() > RESULTS_KEPT_MAX
            && let Some(oldest) = kept.iter().position(|run| !run.hangs())
        {
            forget(kept.remove(oldest));
        }
    }
}

/// Fencing does not wait for what an agent says of itself; there is time for that afterwards.
fn is_urgent(call: &AgentCall) -> bool {
    let is_power = matches!(
        call.action.as_str(),
        "off" | "on" | "power-status" | "status"
    );
    call.class == "stonith" && is_power
}

pub(crate) fn ended(ended: Ended) -> Finished {
    Finished {
        ended,
        stdout: String::new(),
        output: String::new(),
        exit_reason: None,
        took_ms: 0,
        left: Vec::new(),
        unkillable: 0,
    }
}

/// How the program of a run ended whose supervisor is gone. Where that one left no word somebody killed it: what the agent did
/// is unknown, and it does no more.
async fn end_of(directory: &RunDirectory) -> Finished {
    if let Some(finished) = directory.finished() {
        return finished;
    }
    let left = directory.clone();
    // Fails only while the daemon ends; the next session looks again.
    let _ = tokio::task::spawn_blocking(move || left.end_orphans()).await;
    ended(Ended::Lost)
}

/// How a run ended whose supervisor does not come to an end. Should it ever, it kills the agent, or finds no job any more.
fn given_up(directory: &RunDirectory, timeout_ms: u64) -> Finished {
    let _ = directory.cancel();
    // It may have told at the last moment.
    directory.finished().unwrap_or_else(|| Finished {
        took_ms: timeout_ms,
        unkillable: 1,
        ..ended(Ended::TimedOut)
    })
}

/// Forgets a run as soon as nothing of it is there any more. Until then the next session of the daemon finds it.
fn forget(directory: RunDirectory) {
    if !directory.is_supervised() {
        directory.remove();
        return;
    }
    tokio::spawn(async move {
        if let Some(supervisor) = directory.supervisor() {
            wait_for_exit(supervisor).await;
        }
        end_of(&directory).await;
        directory.remove();
    });
}

/// Waits until this process, which is not our child, has exited.
pub(crate) async fn wait_for_exit(process: ProcessId) {
    while !process.is_gone() {
        if exit_of(process).await.is_err() {
            // The kernel has no pidfd, or no descriptor is left to wait with.
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }
}

async fn exit_of(process: ProcessId) -> io::Result<()> {
    let pid = process.number().ok_or(io::ErrorKind::InvalidInput)?;
    let pidfd = pidfd_open(pid, PidfdFlags::empty())?;
    // Only now is it certain that the descriptor is of the one we mean.
    if process.is_gone() {
        return Ok(());
    }
    // SAFETY: `OwnedFd` keeps one and the same descriptor open for as long as it lives, and it lives in the
    // AsyncFd. JUSTIFICATION: waiting for a process that is no child of ours needs its pidfd in the reactor.
    let exited = unsafe { AsyncFd::register_with_interest(pidfd, Interest::READABLE) }?;
    exited.readable().await.map(drop)
}
