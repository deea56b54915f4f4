//! Cases: a kind of site, steps, and what must come of them. They are read from `crates/e2e/cases`.

mod command;
mod site;
mod step;

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use quorate_testing::cargo::workspace;
use serde::Deserialize;

pub use self::command::Cases;
pub use self::site::SiteKind;
pub(crate) use self::step::{Line, Script, Step};
use crate::dice::Dice;
use crate::fault::Fault;

/// Which runs include a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Tier {
    /// `cargo xtask verify`.
    Gate,
    /// `cargo xtask verify --all`.
    All,
}

/// Where the service must be afterwards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Place {
    Moves,
    Stays,
    #[default]
    Any,
}

/// Who must be fenced. The kinds with a means are for virtual machines, whose old server must be gone before the other takes over.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fenced {
    #[default]
    None,
    One,
    Any,
    ByBmc,
    ByDisk,
    ByWatchdog,
    ByAnyMeans,
}

/// How a Galera server must get its data back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Transfer {
    /// Only what it has missed.
    Ist,
    /// Everything.
    Sst,
}

/// One case. CONTRIBUTING describes its keys.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    /// It is unique on each of its sites.
    pub name: String,
    /// What happens.
    pub about: String,
    pub(crate) sites: BTreeMap<SiteKind, Tier>,
    #[serde(default)]
    pub(crate) after: Vec<String>,
    #[serde(default = "three_seconds")]
    pub(crate) within_ms: usize,
    #[serde(default)]
    pub(crate) given: Script,
    pub(crate) steps: Script,
    #[serde(default)]
    pub(crate) then: Script,
    #[serde(default)]
    pub(crate) place: Place,
    pub(crate) fenced: Option<Fenced>,
    pub(crate) predicted: Option<String>,
    pub(crate) rejoins_by: Option<Transfer>,
    #[serde(default)]
    pub(crate) may_lose_data: bool,
    #[serde(default)]
    pub(crate) outlives_lease: bool,
    #[serde(default)]
    pub(crate) max_failures: BTreeMap<String, usize>,
}

fn three_seconds() -> usize {
    3000
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    case: Vec<Case>,
}

impl Case {
    /// The cases of a site, in the order in which they run.
    pub fn of(site: SiteKind) -> Result<Vec<Self>, String> {
        let directory = workspace().join("crates/e2e/cases");
        let unreadable = |error| format!("cannot read {}: {error}", directory.display());
        let entries = fs::read_dir(&directory).map_err(unreadable)?.flatten();
        let mut files = Vec::from_iter(entries.map(|entry| entry.path()));
        files.retain(|file| file.extension().is_some_and(|end| end == "toml"));
        files.sort();
        let mut cases = Vec::<Self>::new();
        for file in files {
            let in_file = |error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
            let text = fs::read_to_string(&file).map_err(|error| in_file(&error))?;
            let parsed: File = toml::from_str(&text).map_err(|error| in_file(&error))?;
            for case in parsed.case {
                if case.sites.contains_key(&site) {
                    if cases.iter().any(|other| other.name == case.name) {
                        return Err(in_file(&format!("{site} already has a case {}", case.name)));
                    }
                    cases.push(case);
                }
            }
        }
        Ok(cases)
    }

    /// A case by its name. One that follows another gets the first of those, half way through the allowed time.
    pub fn find(site: SiteKind, name: &str) -> Result<Self, String> {
        let case = Self::as_written(site, name)?;
        match case.after.first() {
            Some(first) => Ok(case.following(&Self::find(site, first)?, case.within_ms / 2)),
            None => Ok(case),
        }
    }

    /// The same with a drawn first case and delay.
    pub(crate) fn draw(site: SiteKind, name: &str, dice: &mut Dice) -> Result<Self, String> {
        let case = Self::as_written(site, name)?;
        if case.after.is_empty() {
            return Ok(case);
        }
        let first = Self::find(site, dice.pick::<String>(&case.after))?;
        Ok(case.following(&first, dice.below(case.within_ms)))
    }

    fn as_written(site: SiteKind, name: &str) -> Result<Self, String> {
        let all = Self::of(site)?;
        let found = all.iter().find(|case| case.name == name);
        found.cloned().ok_or_else(|| {
            let names = Vec::from_iter(all.iter().map(|case| case.name.as_str()));
            format!("{site} has no case `{name}`, but: {}", names.join(", "))
        })
    }

    /// Its steps begin while the site recovers from the first step of `first`.
    fn following(&self, first: &Self, delay_ms: usize) -> Self {
        let delay = Line {
            text: format!("wait until {delay_ms} ms have passed"),
            step: Step::WaitUntil(Duration::from_millis(delay_ms as u64)),
        };
        let start = first.steps.0.iter().take(1).cloned().chain([delay]);
        Self {
            about: format!("{}. {}", first.about, self.about),
            steps: Script(start.chain(self.steps.0.clone()).collect()),
            then: Script([&self.then.0[..], &first.then.0].concat()),
            fenced: self.fenced.or(first.fenced),
            ..self.clone()
        }
    }

    pub(crate) fn fenced(&self) -> Fenced {
        self.fenced.unwrap_or_default()
    }

    pub(crate) fn has_step(&self, is_it: impl Fn(&Step) -> bool) -> bool {
        let scripts = [&self.given, &self.steps, &self.then].into_iter();
        (scripts.flat_map(|script| &script.0)).any(|line| is_it(&line.step))
    }

    /// Its faults, each with its hosts.
    pub(crate) fn faults(&self) -> impl Iterator<Item = (&str, &Fault)> {
        self.steps.0.iter().filter_map(|line| match &line.step {
            Step::Inject(hosts, fault) => Some((hosts.as_str(), fault)),
            _ => None,
        })
    }

    /// Whether its first step affects the server that does not have the service.
    pub(crate) fn hits_other(&self) -> bool {
        let first = self.steps.0.first().map(|line| &line.step);
        matches!(first, Some(Step::Inject(hosts, _)) if hosts == "other")
    }
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum;
    use quorate_lab::drill::{Expectation, Fault as Drill};

    use super::*;
    use crate::fault::first_word;

    fn gate(site: SiteKind) -> Vec<Case> {
        let mut cases = Case::of(site).unwrap();
        cases.retain(|case| case.sites[&site] == Tier::Gate);
        cases
    }

    #[test]
    fn the_gate_has_every_kind_of_site_and_of_fault() {
        let sites = SiteKind::value_variants().iter().copied();
        let cases = sites.flat_map(|site| {
            // It is the blueprint of `vm` with other fencing, and would take as long again to build.
            assert!(site == SiteKind::VmPair || !gate(site).is_empty(), "{site}");
            gate(site)
        });
        let cases = Vec::from_iter(cases);
        for (usage, _) in Fault::KINDS {
            let mut faults = cases.iter().flat_map(Case::faults);
            assert!(
                faults.any(|(_, fault)| fault.name() == first_word(usage)),
                "{usage}"
            );
        }
    }

    #[test]
    fn each_case_follows_only_cases_of_its_site_and_sends_no_signal_itself() {
        let sends_signal = |step: &Step| match step {
            Step::Command { line, .. } | Step::Until(_, line) => line.contains("kill "),
            _ => false,
        };
        for &site in SiteKind::value_variants() {
            for case in Case::of(site).unwrap() {
                assert!(!case.has_step(sends_signal), "{}", case.name);
                for first in &case.after {
                    assert!(Case::find(site, first).unwrap().after.is_empty());
                }
            }
        }
    }

    #[test]
    fn a_second_fault_takes_the_fencing_and_the_clean_up_of_the_first() {
        let [first, second] = ["standby", "then-apply"]
            .map(|name| Case::as_written(SiteKind::SharedDisk, name).unwrap());
        let both = second.following(&first, 7);
        assert_eq!(both.steps.0[0], first.steps.0[0]);
        assert_eq!(both.steps.0[2..], second.steps.0);
        assert_eq!(both.then.0, first.then.0);
        let crash = Case::find(SiteKind::SharedDisk, "power-loss").unwrap();
        assert_eq!(second.following(&crash, 7).fenced(), Fenced::One);
    }

    #[test]
    fn each_fault_of_quorate_drill_has_a_case_that_expects_the_same() {
        for drill in Drill::ALL {
            let case = Case::find(SiteKind::SharedDisk, drill.name()).unwrap();
            let place = match drill.expectation() {
                Expectation::Moves => Place::Moves,
                Expectation::Stays => Place::Stays,
                Expectation::Returns => Place::Any,
            };
            assert_eq!(
                (case.place, case.fenced() == Fenced::One),
                (place, drill.is_fenced())
            );
        }
    }
}
