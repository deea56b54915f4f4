//! What `e2e` and `verify` can run: the cases and the labels, each with its tier, its key and its recorded duration.

use std::collections::BTreeMap;
use std::process::Stdio;

use quorate_testing::cargo::{cargo, workspace};
use quorate_testing::results::{Listed, Outcome};

use crate::keys::Sources;
use crate::labels::{self, Label};

const DURATIONS: &str = "crates/xtask/durations.tsv";
/// What is assumed of a label that has no recorded duration. A case counts a tenth of it.
const UNKNOWN_S: u64 = 600;

/// The name of the duration of building the programs and the tests.
pub const BUILD: &str = "build";

/// A case or a label.
#[derive(Debug, Clone)]
pub struct Job {
    pub name: String,
    pub about: String,
    pub is_in_gate: bool,
    pub key: String,
    pub label: Option<&'static Label>,
}

impl Job {
    /// All of them, in the order in which they run.
    pub fn all() -> Result<Vec<Self>, String> {
        let sources = Sources::read()?;
        let mut list = cargo(&[
            "run",
            "--quiet",
            "--bin",
            "quorate-e2e",
            "--",
            "cases",
            "--json",
        ]);
        let output = list.stderr(Stdio::inherit()).output();
        let output = output
            .ok()
            .filter(|it| it.status.success())
            .ok_or("cannot list the cases")?;
        let cases = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        let cases: Vec<Listed> = cases
            .collect::<Result<_, _>>()
            .map_err(|error| error.to_string())?;
        let of_case = |case: Listed| Self {
            key: sources.key(&case.definition, |_| false),
            name: case.name,
            about: case.about,
            is_in_gate: case.is_in_gate,
            label: None,
        };
        let of_label = |label: &'static Label| Self {
            key: sources.key(&format!("{:?} {:?}", label.patterns, label.task), |part| {
                label.reads(part)
            }),
            name: label.name.to_owned(),
            about: label.about.to_owned(),
            is_in_gate: label.is_in_gate,
            label: Some(label),
        };
        let checks = labels::CHECKS.iter().map(of_label);
        Ok(checks
            .chain(cases.into_iter().map(of_case))
            .chain(labels::ALL.iter().map(of_label))
            .collect())
    }

    /// A case's site, or the label's name. The cases of a site share its hosts.
    pub fn group(&self) -> &str {
        self.name.split('/').next().unwrap_or_default()
    }

    /// Whether a name on the command line means it.
    pub fn is_named(&self, name: &str) -> bool {
        let site = labels::RETIRED
            .iter()
            .find(|(_, labels)| labels.contains(&name));
        self.name == name || self.group() == site.map_or(name, |(site, _)| site)
    }

    pub fn has_passed(&self) -> bool {
        Outcome::last(&self.name).is_some_and(|last| last.has_passed && last.key == self.key)
    }
}

/// Seconds by name, as committed.
#[derive(Debug, Default)]
pub struct Durations(BTreeMap<String, u64>);

impl Durations {
    pub fn read() -> Self {
        let text = std::fs::read_to_string(workspace().join(DURATIONS)).unwrap_or_default();
        let pairs = text.lines().filter_map(|line| line.split_once('\t'));
        Self(
            pairs
                .filter_map(|(name, seconds)| Some((name.to_owned(), seconds.parse().ok()?)))
                .collect(),
        )
    }

    /// Writes the times of the last passes over the recorded ones.
    pub fn record(mut self, all: &[Job]) -> Result<(), String> {
        let mut text = String::new();
        let names = all
            .iter()
            .flat_map(|job| [job.group(), &job.name])
            .chain([BUILD]);
        for name in std::collections::BTreeSet::from_iter(names) {
            let last = Outcome::last(name)
                .filter(|last| last.has_passed)
                .map(|last| last.seconds);
            text.extend(
                last.or(self.0.remove(name))
                    .map(|seconds| format!("{name}\t{seconds}\n")),
            );
        }
        std::fs::write(workspace().join(DURATIONS), text)
            .map_err(|error| format!("cannot write {DURATIONS}: {error}"))
    }

    /// The seconds of these jobs, with the build and the set-up of each site.
    pub fn total(&self, jobs: &[Job]) -> u64 {
        let of = |name: &str, unknown| self.0.get(name).copied().unwrap_or(unknown);
        let groups = jobs.chunk_by(|a, b| a.group() == b.group()).map(|group| {
            let cases = group.iter().filter(|job| job.label.is_none());
            of(group[0].group(), UNKNOWN_S)
                + cases
                    .map(|case| of(&case.name, UNKNOWN_S / 10))
                    .sum::<u64>()
        });
        of(BUILD, 0) + groups.sum::<u64>()
    }

    /// One of `count` parts of about equal duration, numbered from 1. A site is set up in one part only.
    pub fn shard(&self, jobs: &[Job], number: usize, count: usize) -> Vec<Job> {
        let mut groups = Vec::from_iter(jobs.chunk_by(|a, b| a.group() == b.group()));
        groups.sort_by_key(|group| std::cmp::Reverse(self.total(group)));
        let mut parts = vec![Vec::<Job>::new(); count];
        for group in groups {
            let shortest = parts.iter_mut().min_by_key(|part| self.total(part));
            shortest.expect("there is a part").extend_from_slice(group);
        }
        let is_own = |job: &&Job| parts[number - 1].iter().any(|own| own.name == job.name);
        jobs.iter().filter(is_own).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_have_each_job_once_keep_a_site_together_and_take_about_as_long() {
        let times = [
            ("a", 10),
            ("a/1", 20),
            ("a/2", 20),
            ("b", 10),
            ("b/1", 20),
            ("c", 5),
            ("c/1", 20),
        ];
        let durations = Durations(
            times
                .map(|(name, seconds)| (name.to_owned(), seconds))
                .into(),
        );
        let jobs = ["a/1", "a/2", "b/1", "c/1"].map(|name| Job {
            name: name.to_owned(),
            about: String::new(),
            is_in_gate: true,
            key: String::new(),
            label: None,
        });
        let shards = [1, 2].map(|number| durations.shard(&jobs, number, 2));
        let names = shards
            .each_ref()
            .map(|shard| Vec::from_iter(shard.iter().map(|job| &*job.name)));
        assert_eq!(names, [["a/1", "a/2"], ["b/1", "c/1"]]);
        assert_eq!(shards.map(|shard| durations.total(&shard)), [50, 55]);
    }
}
