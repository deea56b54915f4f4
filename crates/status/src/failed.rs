//! Failed calls in words: what failed alike in several places is said once.

use std::fmt;

use quorate_scheduler::pacemaker::{exit_word, status_word};
use serde::{Serialize, Serializer};

use super::picture::Failure;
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

/// The agent's own message comes first.
fn words(failure: &Failure) -> String {
    let result = operation::result(failure.rc, failure.status.0);
    match failure.exit_reason.as_str() {
        "" => result,
        reason if reason.contains(&result) => reason.to_owned(),
        reason => format!("{reason} ({result})"),
    }
}
