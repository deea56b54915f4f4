//! The history of fencings says nothing that is not so, forgets nothing, and has what a cluster has done.

use std::collections::BTreeMap;

use quorate_core::api::evidence::{Evidence, FenceOutcome};
use quorate_core::base::ids::Boot;
use quorate_core::state::{FENCING_HISTORY_MAX, FenceRecord};

use super::Checker;
use crate::time::{Time, show};
use crate::truth::{Fact, Host, PowerCause, Truth};

/// Compares what leaders show of it with what devices have done.
#[derive(Debug, Default)]
pub struct History {
    /// The boot that runs on each machine.
    boots: BTreeMap<Host, Boot>,
    /// The latest history that was shown, and after which entry.
    shown: (u64, Vec<FenceRecord>),
    /// When the last record of the fencing of each machine was new.
    told_at: BTreeMap<String, Time>,
    /// When a device was asked for what it has just done to a machine.
    asked_at: BTreeMap<Host, Time>,
    /// Machines that a device has switched off without a record since it was asked, and when that was.
    untold: BTreeMap<Host, Time>,
    /// When each daemon ended last.
    ended_at: BTreeMap<Host, Time>,
}

impl Checker for History {
    fn name(&self) -> &'static str {
        "history"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::Booted { host, boot } => {
                self.boots.insert(*host, *boot);
            }
            Fact::DeviceActs { target, asked_at } => {
                self.asked_at.insert(*target, *asked_at);
            }
            Fact::PowerOff { host, cause } => {
                self.boots.remove(host);
                self.ends(truth, *host);
                if *cause == PowerCause::Fenced {
                    self.is_fenced(*host);
                }
            }
            Fact::DaemonDown { host, .. } => self.ends(truth, *host),
            Fact::HistoryShown { index, records } => return self.is_shown(truth, *index, records),
            Fact::Recovered => {
                self.shown = (0, Vec::new());
                self.untold.clear();
            }
            Fact::End => {
                if let Some((host, at)) = self.untold.first_key_value() {
                    return Err(format!(
                        "{host} was switched off by a device (asked for at {}), and the history does not say so",
                        show(*at).trim()
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl History {
    /// Whoever has a machine fenced tells the log when the device has answered, and the world cannot see who that is: where any other daemon
    /// ends before that, nobody may be left who knows.
    fn ends(&mut self, truth: &Truth, host: Host) {
        self.ended_at.insert(host, truth.now);
        self.untold.retain(|target, _| *target == host);
    }

    fn is_fenced(&mut self, host: Host) {
        let Some(asked_at) = self.asked_at.remove(&host) else {
            return;
        };
        // A device may act when it has said no, or when nobody waits for it any more.
        let is_told = self.told_at.get(&host.to_string()) >= Some(&asked_at);
        let mut others = self.ended_at.iter().filter(|(other, _)| **other != host);
        if !is_told && others.all(|(_, ended_at)| *ended_at < asked_at) {
            self.untold.insert(host, asked_at);
        }
    }

    fn is_shown(&mut self, truth: &Truth, index: u64, all: &[FenceRecord]) -> Result<(), String> {
        // A leader that was cut off shows what it knew.
        if index <= self.shown.0 {
            return Ok(());
        }
        let (_, before) = std::mem::replace(&mut self.shown, (index, all.to_vec()));
        let is_full = all.len() >= FENCING_HISTORY_MAX;
        if !is_full && let Some(lost) = before.iter().find(|record| !all.contains(record)) {
            return Err(format!("the history has lost a record: {lost:?}"));
        }
        let news = all.iter().filter(|record| !before.contains(record));
        for record in news.filter(|record| !record.is_on()) {
            let is_it = |host: &Host| host.to_string() == record.target.0;
            self.told_at.insert(record.target.0.clone(), truth.now);
            self.untold.retain(|host, _| !is_it(host));
            let runs = |host: &Host| {
                self.boots.get(host) == Some(&record.boot) && !truth.machines[host.0].belied
            };
            let says_off = record.outcome == FenceOutcome::Confirmed(Evidence::PowerOff);
            if says_off && let Some(host) = truth.hosts().filter(is_it).find(runs) {
                return Err(format!(
                    "the history says that {host} was powered off, and that boot of it runs on"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::world;
    use super::*;

    const TARGET: Host = Host(1);

    fn record() -> FenceRecord {
        FenceRecord {
            target: "n2".into(),
            boot: Boot(7),
            action: "reboot".to_owned(),
            devices: Vec::new(),
            by: "n1".into(),
            reason: String::new(),
            outcome: FenceOutcome::Confirmed(Evidence::PowerOff),
            wall_ms: 0,
            took_ms: 0,
            is_ordered: false,
        }
    }

    fn shown(index: u64, records: &[FenceRecord]) -> Fact {
        let records = records.to_vec();
        Fact::HistoryShown { index, records }
    }

    fn off(host: Host, cause: PowerCause) -> Fact {
        Fact::PowerOff { host, cause }
    }

    /// What the checker says of these facts, after the target has booted and a device has acted on it.
    fn verdict(facts: &[Fact]) -> Result<(), String> {
        let (host, boot) = (TARGET, Boot(7));
        let acts = Fact::DeviceActs {
            target: TARGET,
            asked_at: 1,
        };
        let mut truth = world();
        truth.now = 2;
        let mut history = History::default();
        let before = [Fact::Booted { host, boot }, acts];
        let mut all = before.iter().chain(facts);
        all.try_for_each(|fact| history.observe(&truth, fact))
    }

    #[test]
    fn bites_on_a_power_off_that_did_not_happen() {
        assert!(verdict(&[shown(5, &[record()])]).is_err());
        let fenced = off(TARGET, PowerCause::Fenced);
        assert_eq!(verdict(&[fenced, shown(5, &[record()]), Fact::End]), Ok(()));
    }

    #[test]
    fn bites_on_a_record_that_is_gone() {
        for (later, is_wrong) in [(6, true), (4, false)] {
            let fenced = off(TARGET, PowerCause::Fenced);
            let facts = [fenced, shown(5, &[record()]), shown(later, &[])];
            assert_eq!(verdict(&facts).is_err(), is_wrong);
        }
    }

    #[test]
    fn bites_on_a_fencing_without_a_record_unless_whoever_knew_of_it_may_have_died() {
        let fenced = || off(TARGET, PowerCause::Fenced);
        assert!(verdict(&[fenced(), shown(5, &[]), Fact::End]).is_err());
        let outage = off(Host(0), PowerCause::Outage);
        assert_eq!(verdict(&[fenced(), outage, Fact::End]), Ok(()));
    }
}
