//! What every step does: check, change, verify. The modules are the steps that several services use.

pub mod configuration;
pub mod files;
pub mod guard;
mod progress;
pub mod restart;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use serde_json::Value;

pub use progress::{Change, Operator, Progress};

use crate::file::{Role, Site};
use crate::host::{Hosts, Script, cmd, locked};
use crate::plan::Observed;
use crate::secrets::Secrets;
use crate::{Problem, ProblemKind, Result};

/// The end of every failed step's advice.
pub const CONTINUES: &str = ", then run `quorate up` again; it continues where it stopped";

/// The pause between attempts grows, because a check takes processor time from the service that it waits for.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_millis(1500);
/// How long work that is in progress may stand still.
const LONGEST_WAIT: Duration = Duration::from_secs(30 * 60);

/// One step on one host.
pub struct Step<'a> {
    pub host: &'a str,
    name: String,
    /// Commands that print the service's own log.
    log: Script,
    hint: String,
    patience: Duration,
    /// While it succeeds, a wait continues beyond its patience. Its output changes as the work advances.
    is_working: Option<Script>,
}

impl<'a> Step<'a> {
    pub fn new(host: &'a str, name: impl Into<String>) -> Self {
        Self {
            host,
            name: name.into(),
            log: Script::default(),
            hint: "correct the cause".to_owned(),
            patience: Duration::from_secs(30),
            is_working: None,
        }
    }

    pub fn log(mut self, command: Script) -> Self {
        self.log = self.log.then(command);
        self
    }

    pub fn journal(self, units: &[impl AsRef<str>]) -> Self {
        let units = Vec::from_iter(units.iter().map(|unit| ["-u", unit.as_ref()]));
        self.log(cmd![
            "journalctl",
            "--no-pager",
            "-q",
            "-o",
            "cat",
            "-n",
            "15",
            units
        ])
    }

    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = hint.into();
        self
    }

    /// How long the verification may take.
    pub fn patience_s(mut self, seconds: u64) -> Self {
        self.patience = Duration::from_secs(seconds);
        self
    }

    /// Lets a wait continue while a condition holds, and its output has changed within [`LONGEST_WAIT`].
    pub fn longer_while(mut self, condition: Script) -> Self {
        self.is_working = Some(condition);
        self
    }
}

/// One run of `up`.
#[derive(Clone)]
pub struct Run<'a> {
    pub site: &'a Site,
    pub secrets: &'a Secrets,
    pub hosts: &'a dyn Hosts,
    /// Change nothing.
    pub is_plan: bool,
    /// The WWIDs of shared disks that may be erased.
    pub erasable: &'a [String],
    /// The point to which a new site's database is restored.
    pub restores: Option<&'a crate::Restore>,
    operator: &'a dyn Operator,
    /// Use inputs that fail their verification.
    pub insists: bool,
    /// In a plan: earlier steps will install what this one's checks may lack.
    pub is_provisional: bool,
    /// The site before the first change.
    pub seen: Arc<Observed>,
    /// The planned changes that the operator has agreed to.
    pub agreed: Arc<Vec<Change>>,
    changes: Arc<Mutex<Vec<Change>>>,
    turn: Arc<Mutex<()>>,
    /// The administrator's token for the site's APIs, and when it was issued.
    pub token: Arc<Mutex<Option<(String, Instant)>>>,
    /// In a plan: units and hosts that the planned file changes would restart.
    pub planned_restarts: Arc<Mutex<Vec<(String, String)>>>,
}

impl<'a> Run<'a> {
    pub fn new(
        site: &'a Site,
        secrets: &'a Secrets,
        hosts: &'a dyn Hosts,
        operator: &'a dyn Operator,
    ) -> Self {
        Self {
            site,
            secrets,
            hosts,
            is_plan: false,
            erasable: &[],
            restores: None,
            operator,
            insists: false,
            is_provisional: false,
            seen: Arc::default(),
            agreed: Arc::default(),
            changes: Arc::default(),
            turn: Arc::default(),
            token: Arc::default(),
            planned_restarts: Arc::default(),
        }
    }

    pub fn into_changes(self) -> Vec<Change> {
        std::mem::take(&mut locked(&self.changes))
    }

    /// The same run with its own list of changes.
    pub fn fork(&self) -> Self {
        Self {
            changes: Arc::default(),
            ..self.clone()
        }
    }

    /// For work that steps must not do side by side.
    pub fn alone(&self) -> MutexGuard<'_, ()> {
        locked(&self.turn)
    }

    /// The hosts of some roles, without those that are down.
    pub fn names(&self, is_wanted: impl Fn(Role) -> bool) -> Vec<&'a str> {
        let mut all = self.site.names(is_wanted);
        all.retain(|it| !self.seen.absent.contains(*it));
        all
    }

    pub fn all_hosts(&self) -> Vec<&'a str> {
        self.names(|_| true)
    }

    pub fn controllers(&self) -> Vec<&'a str> {
        self.names(|role| role == Role::Controller)
    }

    pub fn servers(&self) -> Vec<&'a str> {
        self.names(|role| role == Role::Server)
    }

    pub fn brokers(&self) -> Vec<&'a str> {
        self.names(|role| role.is_in_galera() && self.site.is_control_plane())
    }

    /// Those of the hosts on which the operator has not stopped the services.
    pub fn serving(&self, mut hosts: Vec<&'a str>) -> Vec<&'a str> {
        hosts.retain(|it| self.seen.serves(it));
        hosts
    }

    pub fn sh(&self, host: &str, script: &Script) -> Result<String> {
        self.hosts.run(host, script)
    }

    pub fn execute(&self, host: &str, script: &Script) -> Result<()> {
        self.sh(host, script).map(drop)
    }

    pub fn execute_on(&self, hosts: &[&str], script: &Script) -> Result<()> {
        self.each(hosts, |host| self.execute(host, script))
            .map(drop)
    }

    /// Whether a command succeeds.
    pub fn holds(&self, host: &str, condition: &Script) -> Result<bool> {
        let script = condition.clone().under(cmd!["holds"]);
        Ok(!self.sh(host, &script)?.is_empty())
    }

    /// The first of the hosts on which a command succeeds.
    pub fn first_where<'h>(
        &self,
        hosts: &[&'h str],
        condition: &Script,
    ) -> Result<Option<&'h str>> {
        let answers = self.each(hosts, |host| self.holds(host, condition))?;
        Ok(answers.iter().position(|it| *it).map(|index| hosts[index]))
    }

    pub fn json(&self, host: &str, script: &Script) -> Result<Value> {
        let text = self.sh(host, script).map_err(|problem| {
            // With --json, Quorate's errors are JSON too.
            let answer: Value = serde_json::from_str(&problem.message).unwrap_or_default();
            Problem {
                message: answer["error"]["reason"]
                    .as_str()
                    .map_or(problem.message, str::to_owned),
                ..problem
            }
        })?;
        serde_json::from_str(&text)
            .map_err(|error| Problem::failed(format!("unexpected output ({error})"), ""))
    }

    /// The output of `quorate status`, which exits with 6 when something needs attention.
    pub fn status(&self, host: &str) -> Result<Value> {
        self.json(host, &cmd!["quorate", "--json", "status"].allowing(6))
    }

    pub fn is_marked(&self, host: &str, mark: &str) -> Result<bool> {
        self.holds(host, &cmd!["is_marked", mark])
    }

    /// The first of the hosts that has a mark.
    pub fn marked<'h>(&self, hosts: &[&'h str], mark: &str) -> Result<Option<&'h str>> {
        self.first_where(hosts, &cmd!["is_marked", mark])
    }

    /// Works on all hosts at once. All finish, even if one fails.
    pub fn each<T: Send>(
        &self,
        hosts: &[&str],
        work: impl Fn(&str) -> Result<T> + Sync,
    ) -> Result<Vec<T>> {
        side_by_side(hosts, |host| work(host)).into_iter().collect()
    }

    /// `check` returns the change that is needed, if any. After `change`, it must return none within the step's patience.
    pub fn ensure(
        &self,
        step: &Step<'_>,
        check: impl Fn() -> Result<Option<Change>>,
        change: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let begun = Instant::now();
        let needed = match check() {
            Ok(needed) => needed,
            // What the check needs may be installed or started by an earlier step.
            Err(problem) if self.can_postpone(&problem) => {
                Some(Change::to("to be checked after the steps above"))
            }
            Err(problem) => return Err(self.explain(step, problem)),
        };
        let Some(needed) = needed else {
            self.report(step, Progress::Ok, Change::default(), begun);
            return Ok(());
        };
        if self.is_plan {
            self.report(step, Progress::Planned, needed, begun);
            return Ok(());
        }
        if let Some(question) = &needed.question {
            let is_it = |it: &Change| {
                it.step == step.name && (it.host == step.host || it.question == needed.question)
            };
            if !self.agreed.iter().any(is_it)
                && !self.operator.allows(&format!("{}: {question}", step.host))
            {
                return Err(Problem {
                    kind: ProblemKind::NotConfirmed,
                    message: format!(
                        "stopped before a change that the plan did not foresee: {}: {question}",
                        step.host
                    ),
                    help: "run `quorate up` again, which plans it and asks".into(),
                });
            }
        }
        self.report(step, Progress::Changing, needed.clone(), begun);
        let verify = || match check()? {
            None => Ok(()),
            Some(left) => Err(Problem::failed(
                format!("still to do: {}", left.summary),
                "",
            )),
        };
        change()
            .and_then(|()| poll(step.patience, verify))
            .map_err(|problem| self.explain(step, problem))?;
        self.report(step, Progress::Changed, needed, begun);
        Ok(())
    }

    /// A step whose check and change are both scripts.
    pub fn ensure_that(
        &self,
        step: &Step<'_>,
        done: &Script,
        summary: &str,
        script: &Script,
    ) -> Result<()> {
        self.ensure(
            step,
            || Ok(Change::unless(self.holds(step.host, done)?, summary)),
            || self.execute(step.host, script),
        )
    }

    /// Waits for something that the cluster does. `is_ready` fails with the reason why it is not.
    pub fn wait(&self, step: &Step<'_>, is_ready: impl Fn() -> Result<()>) -> Result<()> {
        if self.is_plan {
            return Ok(());
        }
        let begun = Instant::now();
        let Err(reason) = is_ready() else {
            self.report(step, Progress::Ok, Change::default(), begun);
            return Ok(());
        };
        self.waiting(step, reason.message.lines().last().unwrap_or_default());
        let (mut progress, mut advanced) = (None, begun);
        while let Err(problem) = poll(step.patience, &is_ready) {
            let now = step
                .is_working
                .as_ref()
                .and_then(|it| self.sh(step.host, it).ok());
            if now != progress {
                (progress, advanced) = (now, Instant::now());
            }
            if progress.is_none() || advanced.elapsed() > LONGEST_WAIT {
                return Err(self.explain(step, problem));
            }
            self.waiting(step, problem.message.lines().last().unwrap_or_default());
        }
        self.report(
            step,
            Progress::Ok,
            Change::to(format!("ready after {} s", begun.elapsed().as_secs())),
            begun,
        );
        Ok(())
    }

    /// Says what a step waits for.
    pub fn waiting(&self, step: &Step<'_>, reason: &str) {
        self.report(
            step,
            Progress::Waiting,
            Change::to(self.secrets.mask(reason)),
            Instant::now(),
        );
    }

    /// A change that the plan has decided on.
    pub fn change(
        &self,
        step: &Step<'_>,
        change: &Change,
        work: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let is_done = std::cell::Cell::new(false);
        self.ensure(
            step,
            || Ok((!is_done.replace(true)).then(|| change.clone())),
            work,
        )
    }

    /// A step that has no check, and is safe to repeat.
    pub fn once(&self, step: &Step<'_>, work: impl FnOnce() -> Result<()>) -> Result<()> {
        let begun = Instant::now();
        work().map_err(|problem| self.explain(step, problem))?;
        self.report(step, Progress::Ok, Change::default(), begun);
        Ok(())
    }

    /// Reports a finding of a step that changes nothing.
    pub fn note(&self, step: &Step<'_>, finding: Change) {
        self.report(step, Progress::Ok, finding, Instant::now());
    }

    pub fn warn(&self, text: &str) {
        self.operator.warn(text);
    }

    /// Whether a plan can leave a failed check for later. A problem with advice is a finding, and any other may be a service that starts.
    pub fn can_postpone(&self, problem: &Problem) -> bool {
        self.is_plan
            && problem.kind == ProblemKind::Failed
            && (self.is_provisional || problem.help.is_empty())
    }

    fn report(&self, step: &Step<'_>, progress: Progress, change: Change, begun: Instant) {
        let change = Change {
            host: step.host.to_owned(),
            step: step.name.clone(),
            diff: self.secrets.mask(&change.diff),
            seconds: begun.elapsed().as_secs_f64(),
            ..change
        };
        // A plan is shown when it is complete.
        if progress != Progress::Planned {
            self.operator.show(progress, &change);
        }
        if let (Progress::Changed | Progress::Planned, Ok(mut changes)) =
            (progress, self.changes.lock())
        {
            changes.push(change);
        }
    }

    /// Adds the host, the step, the service's log and what to try.
    pub fn explain(&self, step: &Step<'_>, problem: Problem) -> Problem {
        // An inner step knows better which host is at fault.
        if problem.help.ends_with(CONTINUES) {
            return problem;
        }
        let mut message = format!(
            "{}: step `{}` failed: {}",
            step.host, step.name, problem.message
        );
        if step.log != Script::default()
            && let Ok(log) = self.sh(step.host, &step.log.clone().under(cmd!["output_of"]))
            && !log.trim().is_empty()
        {
            message += &format!("\nfrom the log on {}:", step.host);
            for line in log.lines() {
                message += &format!("\n  | {}", String::from_iter(line.chars().take(300)));
            }
        }
        let hint = match problem.help.is_empty() {
            true => step.hint.clone(),
            false => problem.help,
        };
        Problem {
            kind: problem.kind,
            message: self.secrets.mask(&message),
            help: format!("{hint}{CONTINUES}"),
        }
    }
}

/// Works on all items at once. All finish, even if one fails.
pub fn side_by_side<I: Sync, T: Send>(items: &[I], work: impl Fn(&I) -> T + Sync) -> Vec<T> {
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(items.iter().map(|item| scope.spawn(|| work(item))));
        threads
            .into_iter()
            .map(|it| {
                it.join()
                    .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            })
            .collect()
    })
}

/// The strings of a JSON array.
pub fn strings(value: &Value) -> impl Iterator<Item = String> {
    items(value)
        .iter()
        .filter_map(|it| Some(it.as_str()?.to_owned()))
}

/// Repeats an attempt until it succeeds or the time is over.
pub fn poll<T>(patience: Duration, attempt: impl Fn() -> Result<T>) -> Result<T> {
    let (deadline, mut pause) = (Instant::now() + patience, FIRST_PAUSE);
    loop {
        match attempt() {
            Err(_) if Instant::now() < deadline => {
                std::thread::sleep(pause);
                pause = LONGEST_PAUSE.min(pause * 5 / 4);
            }
            result => return result,
        }
    }
}

/// Fails with `message` unless the condition holds.
pub fn require(holds: bool, message: impl Into<String>) -> Result<()> {
    insist(holds, message, "")
}

/// Fails with `message` and `help` unless the condition holds.
pub fn insist(holds: bool, message: impl Into<String>, help: &str) -> Result<()> {
    match holds {
        true => Ok(()),
        false => Err(Problem::failed(message, help)),
    }
}

/// Records a fact on a host, durably.
pub fn mark(name: &str) -> Script {
    cmd!["mark", name]
}

/// A unified diff.
pub fn diff(name: &str, before: &str, after: &str) -> String {
    let lines = similar::TextDiff::from_lines(before, after);
    lines
        .unified_diff()
        .context_radius(1)
        .header(name, name)
        .to_string()
}

/// The elements of a JSON array; none for anything else.
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
