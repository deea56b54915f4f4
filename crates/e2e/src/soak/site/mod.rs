//! `cargo xtask soak --site`: drawn faults and operators' actions on a saved site, under the outside judge.

mod action;
mod advice;
mod fault;
mod life;
mod report;
mod told;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fmt, fs};

use quorate_lab::{IoContext, Lab, LabError};
use serde::{Deserialize, Serialize};

use self::action::{Action, Operator};
use self::fault::Drawn;
use self::report::Report;
use super::Soak;
use crate::dice::Dice;
use crate::wait::failure;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Event {
    action: Option<Action>,
    fault: Option<Drawn>,
    /// From the action's start to the fault.
    #[serde(default)]
    delay_ms: u64,
}

impl fmt::Display for Event {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self
            .action
            .iter()
            .map(Action::to_string)
            .chain(self.fault.iter().map(Drawn::to_string));
        out.write_str(&Vec::from_iter(parts).join(&format!("; after {} ms, ", self.delay_ms)))
    }
}

impl Event {
    fn draw(dice: &mut Dice, operator: Operator<'_>) -> Result<Self, LabError> {
        let share = dice.below(100);
        let action = (share >= 60)
            .then(|| Action::draw(dice, operator))
            .transpose()?;
        let mut event = Self {
            delay_ms: action.as_ref().map_or(0, |_| dice.below(6000) as u64),
            action,
            fault: (share < 75)
                .then(|| Drawn::draw(dice, operator.lab))
                .transpose()?,
        };
        // Some faults last long enough for the owner to be told.
        if let (None, Some(fault), 0) = (&event.action, &mut event.fault, dice.below(5)) {
            fault.seconds += 70;
        }
        Ok(event)
    }
}

/// Removes runs of events, the longest first, for as long as the rest still fails.
fn shorten<T: Clone, E>(
    mut events: Vec<T>,
    mut fails: impl FnMut(&[T]) -> Result<bool, E>,
) -> Result<Vec<T>, E> {
    let mut length = events.len().saturating_sub(1);
    while length > 0 {
        let mut at = 0;
        while at + length <= events.len() && length < events.len() {
            let rest = [&events[..at], &events[at + length..]].concat();
            if fails(&rest)? {
                events = rest;
            } else {
                at += length;
            }
        }
        length /= 2;
    }
    Ok(events)
}

pub struct Run<'a> {
    pub options: &'a Soak,
    pub program: &'a Path,
    pub seed: u64,
}

impl Run<'_> {
    fn restore(&self) -> Result<Lab, LabError> {
        let (site, plan) = (self.options.site, self.options.site.plan());
        plan.restore(
            &plan.lab(&self.options.name, self.program),
            self.program,
            site.detection_ms(),
        )
    }

    fn save(&self, name: &str, text: &str) -> Result<PathBuf, LabError> {
        let directory = quorate_testing::cargo::target().join(format!("soak/{}", self.seed));
        let path = directory.join(name);
        fs::create_dir_all(&directory)
            .and_then(|()| fs::write(&path, text))
            .io("cannot write", &path)?;
        Ok(path)
    }

    fn show(&self, name: &str, events: &[Event]) -> Result<(), LabError> {
        let path = self.save(
            &format!("{name}.jsonl"),
            &String::from_iter(
                events
                    .iter()
                    .map(|it| format!("{}\n", serde_json::json!(it))),
            ),
        )?;
        eprintln!(
            "     seed {}: repeat these {} events with --replay {}, and add --shorten to find the fewest",
            self.seed,
            events.len(),
            path.display()
        );
        Ok(())
    }

    /// Whether there was a violation.
    fn live(
        &self,
        report: &mut Report,
        next: &mut dyn FnMut(Operator<'_>) -> Result<Option<Event>, LabError>,
    ) -> Result<bool, LabError> {
        let lab = self.restore()?;
        let Some(events) = life::live(&lab, self.program, report, next)? else {
            return Ok(false);
        };
        let name = report.events.len().to_string();
        for host in lab.hosts() {
            let logs = "exec 2>&1; timeout 5 quorate status; timeout 20 journalctl -n 3000; tail -n 200 /var/log/mysql/*.log /var/log/rabbitmq/rabbit*.log; true";
            self.save(
                &format!("{name}.{}.log", host.name()),
                &host.shell(logs).unwrap_or_default(),
            )?;
        }
        self.show(&name, &events).map(|()| true)
    }

    fn replay(&self, file: &Path, report: &mut Report) -> Result<(), LabError> {
        let text = fs::read_to_string(file).io("cannot read", file)?;
        let events: Vec<Event> = serde_json::Deserializer::from_str(&text)
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(|it| failure(format!("{}: {it}", file.display())))?;
        if !self.options.shorten {
            let mut left = events.into_iter();
            while self.live(report, &mut |_| Ok(left.next()))? && left.len() > 0 {}
            return Ok(());
        }
        let fewest = shorten(events, |events| {
            let mut left = events.iter().cloned();
            self.live(report, &mut |_| Ok(left.next()))
        })?;
        fewest.iter().for_each(|it| eprintln!("needed: {it}"));
        self.show("shortest", &fewest)
    }

    /// After a violation it continues on a restored site, so that one finding does not cause the next.
    fn draw(&self, report: &mut Report) -> Result<(), LabError> {
        let (mut numbers, end) = (
            0..self.options.faults.unwrap_or(usize::MAX),
            std::cell::OnceCell::new(),
        );
        let has_time = || {
            Instant::now()
                < *end
                    .get_or_init(|| Instant::now() + Duration::from_secs(60 * self.options.minutes))
        };
        // Each event has its own dice, because the hosts' lists differ from run to run.
        while self.live(report, &mut |operator| {
            numbers
                .next()
                .filter(|_| has_time())
                .map(|it| Event::draw(&mut Dice::new(self.seed << 20 ^ it as u64), operator))
                .transpose()
        })? && has_time()
            && !numbers.is_empty()
        {}
        Ok(())
    }

    /// Whether it was clean.
    pub fn run(&self) -> Result<bool, LabError> {
        let mut report = Report::default();
        let ended = match &self.options.replay {
            Some(file) => self.replay(file, &mut report),
            None => self.draw(&mut report),
        };
        self.options.say(&format!(
            "{}; see {}",
            report.summary(self.seed),
            self.save("report.html", &report.page(self.seed))?.display()
        ));
        if self.options.json {
            println!("{}", report.json(self.seed));
        }
        ended.map(|()| report.violations().is_empty())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_events_that_a_violation_needs_are_left() {
        let fails = |events: &[u8]| Ok::<_, ()>(events.contains(&3) && events.contains(&8));
        assert_eq!(super::shorten((0..9).collect(), fails), Ok(vec![3, 8]));
    }
}
