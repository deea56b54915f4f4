//! What every step does: check, change, verify. The modules are the steps that several services use.

pub mod configuration;
pub mod files;
pub mod restart;
#[cfg(test)]
mod tests;

use std::sync::Mutex;
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::Value;

use crate::file::Site;
use crate::host::{Hosts, Script, cmd};
use crate::secrets::Secrets;
use crate::{Problem, ProblemKind, Result};

/// The end of every failed step's advice.
pub const CONTINUES: &str = ", then run `quorate up` again; it continues where it stopped";

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The timeout of Galera's promote operation, which includes a state transfer.
const LONGEST_WAIT: Duration = Duration::from_secs(30 * 60);

/// A change that was made or, with `--plan`, would be.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Change {
    /// The host.
    pub host: String,
    /// The step's name.
    pub step: String,
    /// What changes.
    pub summary: String,
    /// The differences in files or configuration, without secrets.
    pub diff: String,
    /// What would be lost, if the operator must agree first.
    pub question: Option<String>,
    /// How long it took.
    pub seconds: f64,
}

impl Change {
    pub(crate) fn to(summary: impl Into<String>) -> Self {
        Self {
            summary: summary.into(),
            ..Self::default()
        }
    }

    pub(crate) fn unless(is_done: bool, summary: &str) -> Option<Self> {
        (!is_done).then(|| Self::to(summary))
    }

    pub(crate) fn asking(self, question: impl Into<Option<String>>) -> Self {
        Self {
            question: question.into(),
            ..self
        }
    }
}

/// The state of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Progress {
    /// Nothing had to be done.
    Ok,
    /// The change is being made.
    Changing,
    /// The change was made and verified.
    Changed,
    /// The change would be made.
    Planned,
    /// A service is not ready yet.
    Waiting,
}

/// Shows progress to the operator, and asks for confirmation.
pub trait Operator: Sync {
    /// Shows the state of a step.
    fn show(&self, progress: Progress, change: &Change);
    /// Shows something that does not stop the run.
    fn warn(&self, _text: &str) {}
    /// Asks whether something may be overwritten or stopped.
    fn agrees(&self, question: &str) -> bool;
}

/// One step on one host.
pub struct Step<'a> {
    pub host: &'a str,
    name: String,
    /// Commands that print the service's own log.
    log: Script,
    hint: String,
    patience: Duration,
    /// A condition under which a wait continues beyond its patience.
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

    /// Lets a wait continue while a condition holds, up to [`LONGEST_WAIT`].
    pub fn longer_while(mut self, condition: Script) -> Self {
        self.is_working = Some(condition);
        self
    }
}

/// One run of `up`.
pub struct Run<'a> {
    pub site: &'a Site,
    pub secrets: &'a Secrets,
    pub hosts: &'a dyn Hosts,
    /// Change nothing.
    pub is_plan: bool,
    /// The WWIDs of shared disks that may be erased.
    pub erasable: &'a [String],
    /// The point to which a new site's database is restored.
    pub restores: Option<&'a str>,
    operator: &'a dyn Operator,
    changes: Mutex<Vec<Change>>,
    /// With `--plan`: hosts and units that the planned file changes would restart.
    planned_restarts: Mutex<Vec<(String, String)>>,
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
            changes: Mutex::default(),
            planned_restarts: Mutex::default(),
        }
    }

    pub fn into_changes(self) -> Vec<Change> {
        self.changes.into_inner().unwrap_or_default()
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
        let text = self.sh(host, script)?;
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
        std::thread::scope(|scope| {
            let threads = Vec::from_iter(hosts.iter().map(|host| scope.spawn(|| work(host))));
            let results = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
            results
                .map(|result| result.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect()
        })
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
            Err(_) if self.is_plan && self.has_changes() => {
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
            let diff = self.secrets.mask(&needed.diff);
            if !self
                .operator
                .agrees(&format!("{diff}{}: {question}", step.host))
            {
                return Err(Problem {
                    kind: ProblemKind::NotConfirmed,
                    message: format!("not confirmed: {}: {question}", step.host),
                    help: "answer `yes`, or pass --yes; --plan shows every question first".into(),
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
        if is_ready().is_err() {
            self.report(step, Progress::Waiting, Change::default(), begun);
            let is_working = |condition| self.holds(step.host, condition).unwrap_or(false);
            while let Err(problem) = poll(step.patience, &is_ready) {
                if begun.elapsed() > LONGEST_WAIT
                    || !step.is_working.as_ref().is_some_and(is_working)
                {
                    return Err(self.explain(step, problem));
                }
            }
        }
        self.report(step, Progress::Ok, Change::default(), begun);
        Ok(())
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

    fn has_changes(&self) -> bool {
        self.changes.lock().is_ok_and(|changes| !changes.is_empty())
    }

    fn report(&self, step: &Step<'_>, progress: Progress, change: Change, begun: Instant) {
        let change = Change {
            host: step.host.to_owned(),
            step: step.name.clone(),
            diff: self.secrets.mask(&change.diff),
            seconds: begun.elapsed().as_secs_f64(),
            ..change
        };
        self.operator.show(progress, &change);
        if let (Progress::Changed | Progress::Planned, Ok(mut changes)) =
            (progress, self.changes.lock())
        {
            changes.push(change);
        }
    }

    /// Adds the host, the step, the service's log and what to try.
    pub fn explain(&self, step: &Step<'_>, problem: Problem) -> Problem {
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

/// Repeats an attempt until it succeeds or the time is over.
pub fn poll<T>(patience: Duration, attempt: impl Fn() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + patience;
    loop {
        match attempt() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(POLL_INTERVAL),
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
