//! Failed calls in words: what failed alike in several places is said once.

use std::fmt;

use quorate_core::base::ids::base;
use quorate_scheduler::pacemaker::{exit_word, status_word};
use serde::{Serialize, Serializer};

use super::picture::{Blocked, Failure};
use crate::when;

/// An agent's exit code. It is shown in Pacemaker's words, such as `not running`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExitCode(pub i32);

/// How a call of an agent ended. It is shown in Pacemaker's words, such as `Timed Out`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallStatus(pub i32);

impl CallStatus {
    /// The agent exited by itself.
    const COMPLETE: Self = Self(0);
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
        key: &'a str,
        words: String,
        nodes: Vec<&'a str>,
        at_ms: i64,
    }
    let mut groups: Vec<Group<'_>> = Vec::new();
    for failure in failures {
        let (key, words) = (failure.key.as_str(), words(failure));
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

/// Adds to each blocked resource the exit reason of its latest failure that has one. `failures` are sorted by time.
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
            let (key, node, reason) = (&failure.key, &failure.node, &failure.exit_reason);
            blocked.why += &format!("; {key} on {node} reported: {reason}");
        }
    }
}

fn words(failure: &Failure) -> String {
    let is_complete = failure.status == CallStatus::COMPLETE;
    let code = format!("({})", failure.rc);
    if failure.exit_reason.contains(&code) {
        return failure.exit_reason.clone();
    }
    let mut words = format!("{} {code}", failure.result);
    if !is_complete {
        words.push_str(&format!(", {}", failure.status.to_string().to_lowercase()));
    }
    if !failure.exit_reason.is_empty() {
        words.push_str(&format!(": {}", failure.exit_reason));
    }
    words
}
