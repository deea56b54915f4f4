//! Steps as values, the executor that performs them, and the preview that only checks them. `configuration`, `files`, `guard` and
//! `restart` have the steps that several services use.

pub mod configuration;
mod execute;
pub mod files;
pub mod guard;
mod preview;
mod progress;
pub mod restart;
pub mod status;
mod step;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use serde::de::DeserializeOwned;
use serde_json::Value;

pub use execute::poll;
pub use progress::{Change, ChangeKind, Operator, Progress};
pub use step::{Step, Steps, follow_up, in_turn, on_each};

use crate::file::{Role, Site};
use crate::host::{Hosts, Script, cmd, locked};
use crate::plan::Observed;
use crate::secrets::Secrets;
use crate::{Error, Result};

/// Exists on a host with a copied disk from its reset until its next boot.
pub const WAS_RESET: &str = "/run/quorate-site-reset";

/// One run of `up`.
#[derive(Clone)]
pub struct Run<'a> {
    pub site: &'a Site,
    pub secrets: &'a Secrets,
    pub hosts: &'a dyn Hosts,
    /// The command that continues this run after a failure.
    pub command: &'static str,
    /// The WWIDs of shared disks that may be erased.
    pub erasable: &'a [String],
    /// The point to which a new site's database is restored.
    pub restores: Option<&'a crate::Restore>,
    operator: &'a dyn Operator,
    /// Use inputs that fail their verification.
    pub is_forced: bool,
    /// The site before the first change.
    pub seen: Arc<Observed>,
    /// The planned changes that the operator has agreed to.
    pub agreed: Arc<Vec<Change>>,
    changes: Arc<Mutex<Vec<Change>>>,
    turn: Arc<Mutex<()>>,
    /// The administrator's token for the site's APIs, and when it was issued.
    pub token: Arc<Mutex<Option<(String, Instant)>>>,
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
            command: "quorate up",
            erasable: &[],
            restores: None,
            operator,
            is_forced: false,
            seen: Arc::default(),
            agreed: Arc::default(),
            changes: Arc::default(),
            turn: Arc::default(),
            token: Arc::default(),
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

    /// The member on which commands for the whole cluster run.
    pub fn lead(&self) -> &str {
        &self.seen.lead
    }

    /// Whether the cluster does not exist yet, so that no service can be asked.
    pub fn is_new_site(&self) -> bool {
        self.seen.members.is_empty()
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
    pub fn succeeds(&self, host: &str, condition: &Script) -> Result<bool> {
        let script = condition.clone().under(cmd!["holds"]);
        Ok(!self.sh(host, &script)?.is_empty())
    }

    /// The first of the hosts on which a command succeeds.
    pub fn first_where<'h>(
        &self,
        hosts: &[&'h str],
        condition: &Script,
    ) -> Result<Option<&'h str>> {
        let answers = self.each(hosts, |host| self.succeeds(host, condition))?;
        Ok(answers.iter().position(|it| *it).map(|index| hosts[index]))
    }

    pub fn json(&self, host: &str, script: &Script) -> Result<Value> {
        self.typed(host, script)
    }

    /// The JSON that a command prints.
    pub fn typed<T: DeserializeOwned>(&self, host: &str, script: &Script) -> Result<T> {
        let text = self.sh(host, script).map_err(|error| {
            // With --json, Quorate's errors are JSON too.
            let answer: Value = serde_json::from_str(&error.message).unwrap_or_default();
            Error {
                message: answer["error"]["reason"]
                    .as_str()
                    .map_or(error.message, str::to_owned),
                ..error
            }
        })?;
        serde_json::from_str(&text)
            .map_err(|error| Error::failed(format!("unexpected output ({error})")))
    }

    /// The output of `quorate status`, which exits with 6 when something needs attention.
    pub fn status(&self, host: &str) -> Result<status::Status> {
        self.typed(host, &cmd!["quorate", "--json", "status"].allowing(6))
    }

    pub fn is_marked(&self, host: &str, mark: &str) -> Result<bool> {
        let is_implied = self
            .seen
            .implied_marks
            .iter()
            .any(|it| it.host == host && it.name == mark);
        // The marks on a copied disk do not count. Those that this run sets after the host's reset do.
        if self.seen.copies.contains_key(host)
            && !self.succeeds(host, &cmd!["test", "-e", WAS_RESET])?
        {
            return Ok(false);
        }
        Ok(is_implied || self.succeeds(host, &cmd!["is_marked", mark])?)
    }

    /// The first of the hosts that has a mark.
    pub fn marked<'h>(&self, hosts: &[&'h str], mark: &str) -> Result<Option<&'h str>> {
        let marks = self.each(hosts, |host| self.is_marked(host, mark))?;
        Ok(marks.iter().position(|it| *it).map(|index| hosts[index]))
    }

    /// Works on all hosts at once. All finish, even if one fails.
    pub fn each<T: Send>(
        &self,
        hosts: &[&str],
        work: impl Fn(&str) -> Result<T> + Sync,
    ) -> Result<Vec<T>> {
        side_by_side(hosts, |host| work(host)).into_iter().collect()
    }

    pub fn warn(&self, text: &str) {
        self.operator.warn(text);
    }
}

/// Works on all items at once. All finish, even if one fails.
pub fn side_by_side<I: Send, T: Send>(
    items: impl IntoIterator<Item = I>,
    work: impl Fn(I) -> T + Sync,
) -> Vec<T> {
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(items.into_iter().map(|item| scope.spawn(|| work(item))));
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

/// Fails with `message` unless the condition holds.
pub fn require(condition: bool, message: impl Into<String>) -> Result<()> {
    condition
        .then_some(())
        .ok_or_else(|| Error::failed(message))
}

/// Fails unless the condition holds, for a cause that an operator must correct.
pub fn refuse_unless(condition: bool, message: impl Into<String>, help: &str) -> Result<()> {
    condition
        .then_some(())
        .ok_or_else(|| Error::diagnosed(message, help))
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
