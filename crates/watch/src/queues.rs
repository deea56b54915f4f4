//! A quorum queue can lose its leader or a replica while all brokers answer, and the probes use only their own queues. So one host checks every queue,
//! and that all brokers share one list of queues.

use quorate_core::api::service::{Condition, ConditionKind, Redundancy};
use quorate_node::clock;
use quorate_probe::settings::Broker;
use quorate_status::services::spare_copies;

use crate::board::{Board, Found, condition};
use crate::broker::{is_managed, tool};
use crate::decide::Lasting;

/// The tool takes a second of processor time.
const EVERY_MS: u64 = 60_000;
/// After a broker has left or returned, and after a finding.
const SOON_MS: u64 = 5_000;
/// A replica that has not started within this time is copied from the others.
const COPY_AFTER_MS: u64 = 20_000;
const ASK: &str = include_str!("queues.erl");

/// One line of [`ASK`]. A broker that does not answer the probes is left to them.
fn finding(line: &str, service: &str, brokers: &[String]) -> Option<Condition> {
    let (kind, rest) = line.split_once(' ')?;
    let (count, subject) = rest.split_once(' ')?;
    if kind == "leader" {
        return Some(condition(ConditionKind::QueuesStalled, subject, count));
    }
    let host = brokers
        .iter()
        .find(|it| it.split('.').next() == subject.strip_prefix("rabbit@"))?;
    Some(match kind {
        "split" => condition(ConditionKind::SplitOff, host, service),
        _ => condition(ConditionKind::ReplicasStopped, host, count),
    })
}

/// What has lasted since the answering brokers last changed.
#[derive(Default)]
struct Timers {
    failure: Lasting,
    finding: Lasting,
}

#[derive(Default)]
pub struct Queues {
    brokers: Vec<String>,
    due_ms: u64,
    timers: Timers,
    found: Vec<Condition>,
}

impl Queues {
    pub fn check(&mut self, board: &Board, broker: &Broker) -> Found {
        let (Some(view), now_ms) = (board.view(), clock::mono().0) else {
            return Ok(Vec::new());
        };
        let brokers = view.reports().answering(&broker.service);
        if brokers != self.brokers {
            self.brokers = brokers.iter().map(|it| (*it).to_owned()).collect();
            (self.due_ms, self.timers) = (now_ms + SOON_MS, Timers::default());
        }
        let is_majority = spare_copies(
            &view.state,
            &broker.service,
            Redundancy::Majority,
            brokers.iter().copied(),
        )
        .is_some();
        if self.brokers.first() != Some(&view.local.name) || !is_majority {
            self.found.clear();
        } else if now_ms >= self.due_ms {
            let may_repair = brokers
                .iter()
                .all(|it| is_managed(&view, &broker.service, it));
            self.ask(broker, may_repair, now_ms)?;
            self.due_ms = clock::mono().0
                + if self.found.is_empty() {
                    EVERY_MS
                } else {
                    SOON_MS
                };
        }
        Ok(self.found.clone())
    }

    /// Updates the findings.
    fn ask(&mut self, broker: &Broker, may_repair: bool, now_ms: u64) -> Result<(), String> {
        let may_copy = self.timers.finding.reaches(
            may_repair && !self.found.is_empty(),
            now_ms,
            COPY_AFTER_MS,
        );
        let program = format!("MayRepair = {may_repair}, MayCopy = {may_copy}, {ASK}");
        let answer = tool(broker, &["rabbitmqctl", "-q", "eval", &program]);
        // One failure may come from a broker that is just stopping.
        let keeps_failing = self
            .timers
            .failure
            .reaches(answer.is_err(), now_ms, EVERY_MS);
        let answer = match answer {
            Err(error) if !keeps_failing => {
                eprintln!("Cannot ask the queues: {error}.");
                return Ok(());
            }
            other => other?,
        };
        let read = |line| finding(line, &broker.service, &self.brokers);
        let found = Vec::from_iter(answer.lines().filter_map(read));
        for Condition {
            kind,
            subject,
            detail,
        } in found.iter().filter(|it| !self.found.contains(it))
        {
            match kind {
                ConditionKind::QueuesStalled => {
                    eprintln!("Queues without a leader: {detail}, such as {subject}.");
                }
                ConditionKind::SplitOff => eprintln!("The broker on {subject} is split off."),
                _ => eprintln!("Queues without a working replica on {subject}: {detail}."),
            }
        }
        self.found = found;
        Ok(())
    }
}
