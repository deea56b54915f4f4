//! Calls the real decisions as the supervisors do. Those are not optimized in a test build, so each answer is kept.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex};

use quorate_galera::{
    Cluster, Host, Launch, Limits, Member, Observation, Phase, Record, RecordKeeper, Step,
};

use crate::world::{ARBITRATOR, Answer, Log, Memory, NAMES, Nodes, position};

const LIMITS: Limits = Limits {
    transfer_ms: 300_000,
    commit_ms: 15_000,
    flow_control_ms: 15_000,
    permits_lag: true,
};

/// A deliberate departure from the rules, with which a search must find a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mistake {
    /// As in version 1.1: a server sets `pc.bootstrap` if its last polled view has two members, and the other one is fenced.
    SurvivorTrustsPolledView,
    /// As in version 1.1: a server evicts every dead member of its last polled view.
    EvictsEveryDeadMember,
    /// As in version 1.1: a server gives a bound to each absent server that its last polled view lacks.
    BoundsTrustPolledView,
    /// As in version 1.1: a server whose lease has ended keeps its record up to date, and can become the writer.
    OwnLeaseIgnored,
    /// An operator answers each blocked election with `--accept-loss`.
    LossAccepted,
}

/// What a supervisor has at one turn of its loop.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Turn {
    pub node: usize,
    pub log: Log,
    pub memory: Arc<Memory>,
    pub answer: Answer,
    /// A read with `wsrep_sync_wait` would succeed, and give that answer.
    pub is_current: bool,
    pub evicts: Nodes,
    /// Every timeout has passed.
    pub is_overdue: bool,
}

#[derive(Clone)]
pub struct Decision {
    pub step: Step,
    /// The memory after the queries, for a supervisor that is paused before it acts.
    pub observed: Arc<Memory>,
    pub memory: Arc<Memory>,
    pub record: Arc<Record>,
}

struct Cache<K, V>(Mutex<HashMap<K, V>>);

impl<K, V> Default for Cache<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash, V: Clone> Cache<K, V> {
    fn get(&self, key: K, compute: impl FnOnce(&K) -> V) -> V {
        let mut known = self.0.lock().unwrap();
        known.entry(key).or_insert_with_key(compute).clone()
    }
}

#[derive(Default)]
pub struct Decisions {
    mistakes: &'static [Mistake],
    turns: Cache<Turn, Decision>,
    launches: Cache<(usize, Log), Option<(Launch, RecordKeeper)>>,
    arbitrations: Cache<(Log, Option<u64>), Option<u64>>,
}

impl Decisions {
    pub fn with(mistakes: &'static [Mistake]) -> Self {
        Self {
            mistakes,
            ..Self::default()
        }
    }

    pub fn has(&self, mistake: Mistake) -> bool {
        self.mistakes.contains(&mistake)
    }

    /// How a waiting server starts, if it does. The supervisor decides again after it has published its new phase, so `log` is current.
    pub fn launch(&self, node: usize, log: &Log) -> Option<(Launch, RecordKeeper)> {
        self.launches.get((node, log.clone()), |_| {
            let (mut cluster, name) = (log.cluster(), NAMES[node]);
            if self.has(Mistake::LossAccepted) {
                cluster.servers[node].forced_in = Some(cluster.history().epoch);
            }
            let launch = cluster.launch(name)?;
            let position = log.entry(node).record.position.as_ref()?;
            let keeper = RecordKeeper::new(&cluster, name, &launch, position);
            Some((launch, keeper))
        })
    }

    /// The epoch in which the arbitrator runs, if it does.
    pub fn arbitration(&self, log: &Log, started_in: Option<u64>) -> Option<u64> {
        self.arbitrations.get((log.clone(), started_in), |_| {
            let cluster = log.cluster();
            (cluster.needs_arbitrator(NAMES[ARBITRATOR], started_in))
                .then(|| started_in.unwrap_or(cluster.history().epoch))
        })
    }

    pub fn turn(&self, turn: Turn) -> Decision {
        self.turns.get(turn, |turn| self.decide(turn))
    }

    fn decide(&self, turn: &Turn) -> Decision {
        let (mut cluster, name) = (turn.log.cluster(), NAMES[turn.node]);
        let mut memory = Memory::clone(&turn.memory);
        let mut seqno = None;
        match turn.answer {
            Answer::Nothing => {}
            Answer::NonPrimary => memory.phase = Phase::NonPrimary,
            Answer::Synced { view, seqno: last } => {
                let before = Observation {
                    view: with_uuids(memory.view),
                    unsupervised: memory.unsupervised,
                    ..Observation::default()
                };
                memory.unsupervised = cluster.unsupervised(&with_uuids(view), &before);
                (memory.phase, memory.view, seqno) = (Phase::Synced, view, Some(last));
            }
        }
        let waited_ms = if turn.is_overdue { u64::MAX } else { 0 };
        let mut server = Observation {
            phase: memory.phase,
            phase_ms: waited_ms,
            idle_ms: waited_ms,
            view: with_uuids(memory.view),
            unsupervised: memory.unsupervised.clone(),
            evicted: turn.evicts.names().collect(),
            confirmed: memory.confirmed.clone(),
            position: seqno.map(|seqno| position(Some(seqno))),
            ..Observation::default()
        };
        let mistaken = self.mistakes.iter().find_map(|mistake| match mistake {
            Mistake::SurvivorTrustsPolledView => declaration_of_1_1(&cluster, name, &server),
            Mistake::EvictsEveryDeadMember => eviction_of_1_1(&cluster, name, &server),
            _ => None,
        });
        let step = mistaken.unwrap_or_else(|| cluster.step(name, &server, LIMITS));
        let polled = cluster.absences_to_confirm(&server).and_then(|absences| {
            absences.confirmed_by(memory.view.names().collect(), seqno?.into())
        });
        if polled.is_some() && turn.is_current {
            memory.confirmed.clone_from(&polled);
        }
        if polled.is_some() && (turn.is_current || self.has(Mistake::BoundsTrustPolledView)) {
            server.confirmed = polled;
        }
        if self.has(Mistake::OwnLeaseIgnored) {
            cluster.servers[turn.node].host = Host::Online;
        }
        let observed = Arc::new(memory.clone());
        let record = (memory.keeper).next(&turn.log.entry(turn.node).record, &cluster, &server);
        Decision {
            step,
            observed,
            memory: Arc::new(memory),
            record: Arc::new(record),
        }
    }
}

/// A member's name is also its UUID.
fn with_uuids(view: Nodes) -> Vec<(String, String)> {
    view.names().map(|name| (name.clone(), name)).collect()
}

fn declaration_of_1_1(cluster: &Cluster, name: &str, server: &Observation) -> Option<Step> {
    let mut others = cluster.servers.iter().filter(|other| other.name != name);
    let is_fenced = |other: &str| cluster.member(other).is_some_and(Member::is_fenced);
    let is_survivor = server.phase == Phase::NonPrimary
        && !others.any(|other| other.phase().is_running())
        && matches!(&server.view[..], [(first, _), (second, _)]
            if (first == name && is_fenced(second)) || (second == name && is_fenced(first)));
    is_survivor.then_some(Step::BecomePrimary)
}

fn eviction_of_1_1(cluster: &Cluster, name: &str, server: &Observation) -> Option<Step> {
    let is_dead = |other: &str| {
        cluster
            .member(other)
            .is_some_and(|it| !it.phase().is_running())
    };
    let (_, uuid) = (server.view.iter())
        .find(|(other, uuid)| other != name && is_dead(other) && !server.evicted.contains(uuid))?;
    (server.phase.is_serving() && !server.unsupervised.contains(uuid))
        .then(|| Step::Evict(uuid.clone()))
}
