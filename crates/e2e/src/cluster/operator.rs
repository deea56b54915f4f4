//! The operator's hand on a cluster of ours: what he asks for while machines die under him, and whether he got it.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use quorate_lab::{Host, LabError};

use crate::cluster::{Cluster, Quorate};
use crate::wait::{failure, insist};

/// How long he tries to get a word in. A pair decides nothing for a minute when a disk hangs.
const PATIENCE: Duration = Duration::from_secs(120);
/// Seconds after which he asks another machine.
const ANSWER_MAX_S: &str = "15";
/// What he changes where nothing shall move, as the demo's configuration has it.
const STICKINESS: &str = "resource-stickiness=\"100\"";
/// How long members may need to catch up with each other.
const CATCH_UP_MAX: Duration = Duration::from_secs(20);

/// What was applied.
#[derive(Debug)]
pub(super) struct Operator {
    configuration: String,
    changes: Mutex<Changes>,
}

#[derive(Debug, Default)]
struct Changes {
    count: u32,
    /// The last one, where the cluster said that it has it.
    acknowledged: Option<String>,
}

impl Operator {
    pub(super) fn new(configuration: &str) -> Self {
        Self {
            configuration: configuration.to_owned(),
            changes: Mutex::default(),
        }
    }
}

impl Quorate<'_> {
    /// Says it to one machine after the other, this one first, until one has done it: he does not give up because one is off.
    pub(super) fn tell_by(&self, first: &Host, words: &[&str]) -> Result<(), LabError> {
        insist(PATIENCE, 200, || {
            let mut live: Vec<&Host> = self.live();
            live.sort_by_key(|host| host.name() != first.name());
            let none = Err(failure(format!(
                "no host is available to run `{}`",
                words.join(" ")
            )));
            let run = |host: &Host| {
                host.run([&["timeout", ANSWER_MAX_S], words].concat())
                    .map(drop)
            };
            live.into_iter()
                .fold(none, |done, host| done.or_else(|_| run(host)))
        })
    }

    /// The same, from the first host.
    pub(super) fn tell(&self, words: &[&str]) -> Result<(), LabError> {
        self.tell_by(&self.lab.hosts()[0], words)
    }

    /// Applies the configuration with another stickiness than before.
    pub(crate) fn reconfigure(&self, by: &Host) -> Result<(), LabError> {
        if !self.operator.configuration.contains(STICKINESS) {
            return Err(failure("only the sites with a shared disk have this step"));
        }
        let changed = {
            let mut changes = self.changes();
            changes.count += 1;
            changes.acknowledged = None;
            format!("resource-stickiness=\"{}\"", 100 + changes.count)
        };
        let text = self.operator.configuration.replace(STICKINESS, &changed);
        // In a file it would be on one machine only.
        let script = "printf %s \"$1\" | quorate --yes apply -";
        self.tell_by(by, &["sh", "-c", script, "apply", &text])?;
        self.changes().acknowledged = Some(changed);
        Ok(())
    }

    /// Whether every member has the same configuration and the same idea of what runs where.
    pub(crate) fn all_tell_the_same(&self) -> Result<(), LabError> {
        insist(CATCH_UP_MAX, 200, || self.compare().map_err(failure))
    }

    fn compare(&self) -> Result<(), String> {
        if let Some(reason) = self.reasons().first() {
            return Err(format!(
                "the cluster is still waiting for an operator: {reason}"
            ));
        }
        let mut first: Option<(&Host, String)> = None;
        for host in self.lab.hosts() {
            let script = "quorate --json show && quorate tool cibadmin --query --scope status";
            let told = host.shell(script).map_err(|error| error.to_string())?;
            if let Some(change) = &self.changes().acknowledged
                && !told.contains(&change.replace('"', "\\\""))
            {
                return Err(format!(
                    "{} is missing the acknowledged change {change}",
                    host.name()
                ));
            }
            match &first {
                None => first = Some((host, told)),
                Some((other, expected)) if *expected != told => {
                    return Err(difference((other.name(), expected), (host.name(), &told)));
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    fn changes(&self) -> std::sync::MutexGuard<'_, Changes> {
        self.operator
            .changes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// The first line in which two members differ.
fn difference(one: (&str, &str), other: (&str, &str)) -> String {
    let mut others = other.1.lines();
    let line = one.1.lines().find_map(|line| {
        let theirs = others.next().unwrap_or("end of output");
        (line != theirs).then_some((line.trim(), theirs.trim()))
    });
    let (ours, theirs) = line.unwrap_or(("end of output", others.next().unwrap_or_default()));
    format!(
        "{} and {} report different states: `{ours}`, `{theirs}`",
        one.0, other.0
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_difference_is_told() {
        let told = |other| difference(("a", "1\n 2\n3"), ("b", other));
        assert!(told("1\n 4\n3").ends_with(": `2`, `4`"));
        assert!(told("1\n 2").ends_with(": `3`, `end of output`"));
        assert!(told("1\n 2\n3\n5").ends_with(": `end of output`, `5`"));
    }
}
