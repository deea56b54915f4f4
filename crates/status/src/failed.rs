//! Failed calls in words: what failed alike in several places is said once.

use std::collections::BTreeSet;
use std::fmt;

use quorate_core::base::ids::base;
use quorate_scheduler::pacemaker::{exit_word, status_word};
use serde::{Serialize, Serializer};

use super::picture::{Blocked, Failure};
use crate::operation::{self, Operation};
use crate::when;

/// An agent's exit code. It is shown in Pacemaker's words, such as `not running`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExitCode(pub i32);

/// How a call of an agent ended. It is shown in Pacemaker's words, such as `Timed Out`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallStatus(pub i32);

impl Failure {
    /// What failed.
    pub fn operation(&self) -> Operation<'_> {
        Operation {
            resource: &self.resource,
            name: &self.operation,
            interval_ms: self.interval_ms,
        }
    }
}

impl fmt::Display for ExitCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(exit_word(self.0))
    }
}

impl Serialize for ExitCode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl fmt::Display for CallStatus {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(status_word(self.0))
    }
}

impl Serialize for CallStatus {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// One sentence for each kind of failure, in the order in which they began.
pub fn lines(failures: &[Failure], now_ms: i64) -> Vec<String> {
    struct Group<'a> {
        key: String,
        words: String,
        nodes: Vec<&'a str>,
        at_ms: i64,
    }
    let mut groups: Vec<Group<'_>> = Vec::new();
    for failure in failures {
        let (key, words) = (failure.operation().to_string(), words(failure));
        let known = groups.iter_mut().find(|g| g.key == key && g.words == words);
        let Some(group) = known else {
            groups.push(Group {
                key,
                words,
                nodes: vec![&failure.node],
                at_ms: failure.at_ms,
            });
            continue;
        };
        group.at_ms = group.at_ms.max(failure.at_ms);
        if !group.nodes.contains(&failure.node.as_str()) {
            group.nodes.push(&failure.node);
        }
    }
    groups
        .iter()
        .map(|group| {
            format!(
                "{} on {}, {} ago: {}",
                group.key,
                group.nodes.join(", "),
                when::ago(now_ms, group.at_ms),
                group.words
            )
        })
        .collect()
}

/// Begins the reason of each blocked resource with the exit reason of its latest failure that has one. `failures` are sorted by time.
pub(crate) fn add_exit_reasons(blocked: &mut [Blocked], failures: &[Failure]) {
    for blocked in blocked {
        // The leader lists what its plan blocks under its own name, as `RESOURCE: reason`.
        let first = blocked.why.split_once(": ").map(|(first, _)| base(first));
        let latest = failures.iter().rev().find(|failure| {
            let resource = base(&failure.resource);
            let is_its = resource == base(&blocked.what) || Some(resource) == first;
            is_its && !failure.exit_reason.is_empty()
        });
        if let Some(failure) = latest.filter(|it| !blocked.why.contains(&it.exit_reason)) {
            let reason = &failure.exit_reason;
            let alike = failures
                .iter()
                .filter(|it| it.key == failure.key && it.exit_reason == *reason);
            let nodes = BTreeSet::from_iter(alike.map(|it| it.node.as_str()));
            let (operation, nodes) = (failure.operation(), Vec::from_iter(nodes).join(", "));
            blocked.why = format!("{reason} (from {operation} on {nodes}); {}", blocked.why);
        }
    }
}

/// The agent's own message comes first.
fn words(failure: &Failure) -> String {
    let result = operation::result(failure.rc, failure.status.0);
    match failure.exit_reason.as_str() {
        "" => result,
        reason if reason.contains(&result) => reason.to_owned(),
        reason => format!("{reason} ({result})"),
    }
}
