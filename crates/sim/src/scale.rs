//! How the consensus grows with its members: elections, commits, messages, the leader's load.
//!
//! Production engines with their codec, without managers, over a perfect network and disks that take no time: what is
//! left is what the protocol costs. The caller's clock tells how long the leader's steps really took.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::Duration;

use quorate_core::api::batch::Saved;
use quorate_core::api::event::{Effect, Link};
use quorate_core::api::start::{Founder, Genesis, Identity};
use quorate_core::base::ids::{Boot, Incarnation, Lineage, Millis, NodeName, RaftId, Session, Tag};
use quorate_core::base::level::Level;
use quorate_core::engine::consensus::saved::founding_batch;
use quorate_core::engine::wire::{Body, Frame};
use quorate_core::engine::{Engine, EngineInput, EngineOutput, EngineStart, Settings};

/// One way through the network.
const ONE_WAY_MS: u64 = 5;
/// A round trip.
pub const ROUND_TRIP_MS: u64 = 2 * ONE_WAY_MS;
/// Time in which messages and load are counted.
const MEASURED_MS: u64 = 10_000;
/// Between two entries under load: ten a second, as of ten thousand resources that each change every quarter of an hour.
const ENTRY_EVERY_MS: u64 = 100;
/// Nothing takes longer.
const PATIENCE_MS: u64 = 60_000;

/// What was measured with so many members.
#[derive(Debug, Clone, Default)]
pub struct Figures {
    /// Voters.
    pub voters: usize,
    /// Members without a vote.
    pub remotes: usize,
    /// From the loss of the leader to the next one, milliseconds.
    pub election_ms: u64,
    /// From a proposal to its commit at the leader, milliseconds: the median and the slowest.
    pub commit_ms: (u64, u64),
    /// Frames a second of the whole cluster at rest.
    pub frames: u64,
    /// Frames a second that the leader sends and gets: at rest, and with ten entries a second.
    pub leader_frames: (u64, u64),
    /// Of those at rest, the ones that only ask or tell whether a node is there, in hundredths.
    pub probes_percent: u64,
    /// Share of one core that the leader's engine needs: at rest, and with ten entries a second.
    pub leader_load: (f64, f64),
}

struct Node {
    name: NodeName,
    engine: Option<Engine>,
    planned: Millis,
}

enum Item {
    Frame {
        from: usize,
        to: usize,
        link: Link,
        bytes: Vec<u8>,
    },
    Wake(usize),
}

struct World<'c> {
    now: Millis,
    nodes: Vec<Node>,
    numbers: BTreeMap<NodeName, usize>,
    queue: BinaryHeap<Reverse<(Millis, u64)>>,
    items: BTreeMap<u64, Item>,
    sequence: u64,
    leader: Option<usize>,
    committed: BTreeMap<u64, Millis>,
    frames: u64,
    leader_frames: u64,
    leader_probes: u64,
    leader_took: Duration,
    clock: &'c dyn Fn() -> Duration,
}

/// Measures a cluster of so many members. `clock` tells the time that really passes.
#[must_use]
pub fn measure(voters: usize, remotes: usize, clock: &dyn Fn() -> Duration) -> Figures {
    let mut world = World::new(voters, remotes, clock);
    world.run_until(|world| world.leader.is_some());
    world.run(3_000);
    let mut figures = Figures {
        voters,
        remotes,
        ..Figures::default()
    };
    world.count_anew();
    world.run(MEASURED_MS);
    let seconds = MEASURED_MS / 1_000;
    let load = |took: Duration| took.as_secs_f64() * 1_000.0 / MEASURED_MS as f64;
    figures.frames = world.frames / seconds;
    figures.leader_frames.0 = world.leader_frames / seconds;
    figures.leader_load.0 = load(world.leader_took);
    figures.probes_percent = world.leader_probes * 100 / world.leader_frames.max(1);
    world.count_anew();
    let mut took = Vec::new();
    for tag in 1..=MEASURED_MS / ENTRY_EVERY_MS {
        let begun = world.now;
        world.propose(tag);
        world.run(ENTRY_EVERY_MS);
        if let Some(at) = world.committed.get(&tag) {
            took.push(at.since(begun));
        }
    }
    took.sort_unstable();
    figures.commit_ms = (
        took.get(took.len() / 2).copied().unwrap_or(PATIENCE_MS),
        took.last().copied().unwrap_or(PATIENCE_MS),
    );
    figures.leader_frames.1 = world.leader_frames / seconds;
    figures.leader_load.1 = load(world.leader_took);
    if voters > 2 {
        let begun = world.now;
        let lost = world.leader.take();
        if let Some(lost) = lost {
            world.nodes[lost].engine = None;
        }
        world.run_until(|world| world.leader.is_some());
        figures.election_ms = world.now.since(begun);
    }
    figures
}

impl<'c> World<'c> {
    fn new(voters: usize, remotes: usize, clock: &'c dyn Fn() -> Duration) -> Self {
        let founders: Vec<Founder> = (0..voters + remotes)
            .map(|number| Founder {
                name: NodeName(format!("n{number}")),
                raft_id: RaftId(number as u64 + 1),
                addresses: vec![format!("n{number}-0:1"), format!("n{number}-1:1")],
                fingerprint: String::new(),
                is_witness: false,
                is_remote: number >= voters,
            })
            .collect();
        let mut world = Self {
            now: Millis(1_000),
            nodes: Vec::new(),
            numbers: (0..)
                .zip(&founders)
                .map(|(number, founder)| (founder.name.clone(), number))
                .collect(),
            queue: BinaryHeap::new(),
            items: BTreeMap::new(),
            sequence: 0,
            leader: None,
            committed: BTreeMap::new(),
            frames: 0,
            leader_frames: 0,
            leader_probes: 0,
            leader_took: Duration::ZERO,
            clock,
        };
        let genesis = Genesis {
            founders: founders.clone(),
            configuration: String::new(),
        };
        for (number, founder) in (0..).zip(&founders) {
            let identity = Identity {
                cluster: "scale".to_owned(),
                lineage: Lineage(1),
                raft_id: founder.raft_id,
                genesis: Some(genesis.clone()),
                contacts: Vec::new(),
            };
            let mut saved = Saved::default();
            saved.apply(&founding_batch(&founder.name, &identity));
            let start = EngineStart {
                name: founder.name.clone(),
                identity,
                incarnation: Incarnation {
                    boot: Boot(number + 1),
                    session: Session(number + 1),
                },
                seed: crate::rng::mix(number + 1),
                saved,
                settings: Settings::default(),
                speaks: Level::CURRENT,
                log_entries_max: quorate_core::base::bounds::LOG_ENTRIES_MAX,
                state_bytes_max: quorate_core::base::bounds::DECODED_BYTES_MAX,
            };
            let (engine, outputs) =
                Engine::start(start, world.now).expect("the founding state is whole");
            world.nodes.push(Node {
                name: founder.name.clone(),
                engine: Some(engine),
                planned: Millis(u64::MAX),
            });
            world.take(number as usize, outputs);
        }
        world
    }

    fn count_anew(&mut self) {
        self.frames = 0;
        self.leader_frames = 0;
        self.leader_probes = 0;
        self.leader_took = Duration::ZERO;
    }

    fn propose(&mut self, tag: u64) {
        if let Some(leader) = self.leader {
            let input = EngineInput::Propose {
                tag: Tag(tag),
                payload: vec![7; 300],
                level: Level::FIRST,
            };
            self.step(leader, input);
        }
    }

    fn plan(&mut self, at: Millis, item: Item) {
        self.sequence += 1;
        self.queue.push(Reverse((at, self.sequence)));
        self.items.insert(self.sequence, item);
    }

    fn step(&mut self, number: usize, input: EngineInput) {
        let now = self.now;
        let begun = (self.clock)();
        let Some(engine) = &mut self.nodes[number].engine else {
            return;
        };
        let outputs = engine.step(now, input);
        if self.leader == Some(number) {
            self.leader_took += (self.clock)().saturating_sub(begun);
        }
        self.take(number, outputs);
    }

    fn take(&mut self, number: usize, outputs: Vec<EngineOutput>) {
        for output in outputs {
            match output {
                EngineOutput::Effect(Effect::Send { to, link, bytes }) => {
                    self.send(number, &to, link, bytes);
                }
                EngineOutput::Effect(Effect::Persist(batch)) => {
                    self.step(number, EngineInput::Durable(batch.id));
                }
                EngineOutput::WantSnapshot { index } => {
                    let bytes = vec![0; 100];
                    self.step(number, EngineInput::SnapshotState { index, bytes });
                }
                EngineOutput::Leading { .. } => self.leader = Some(number),
                EngineOutput::Committed { tag: Some(tag), .. } => {
                    self.committed.insert(tag.0, self.now);
                }
                _ => {}
            }
        }
        let node = &mut self.nodes[number];
        let Some(engine) = &node.engine else { return };
        let due = engine.deadline();
        if due < node.planned {
            node.planned = due;
            self.plan(due, Item::Wake(number));
        }
    }

    fn send(&mut self, from: usize, to: &NodeName, link: Option<Link>, bytes: Vec<u8>) {
        let Some(to) = self.numbers.get(to).copied() else {
            return;
        };
        self.frames += 1;
        if self.leader == Some(from) || self.leader == Some(to) {
            self.leader_frames += 1;
            let is_probe = matches!(
                Frame::decode(&bytes),
                Ok(Frame {
                    body: Body::Probe(_) | Body::Answer(_),
                    ..
                })
            );
            self.leader_probes += u64::from(is_probe);
        }
        let link = link.unwrap_or(Link(0));
        let at = self.now.plus(ONE_WAY_MS);
        self.plan(
            at,
            Item::Frame {
                from,
                to,
                link,
                bytes,
            },
        );
    }

    fn run(&mut self, ms: u64) {
        let end = self.now.plus(ms);
        self.go_on(end, |_| false);
        self.now = end;
    }

    fn run_until(&mut self, is_reached: impl Fn(&Self) -> bool) {
        let end = self.now.plus(PATIENCE_MS);
        self.go_on(end, is_reached);
    }

    fn go_on(&mut self, end: Millis, is_reached: impl Fn(&Self) -> bool) {
        while !is_reached(self) {
            let Some(Reverse((at, sequence))) = self.queue.peek().copied() else {
                return;
            };
            if at > end {
                return;
            }
            self.queue.pop();
            self.now = self.now.max(at);
            match self.items.remove(&sequence) {
                Some(Item::Frame {
                    from,
                    to,
                    link,
                    bytes,
                }) => {
                    let from = self.nodes[from].name.clone();
                    self.step(to, EngineInput::Frame { from, link, bytes });
                }
                Some(Item::Wake(number)) if self.nodes[number].planned == at => {
                    self.nodes[number].planned = Millis(u64::MAX);
                    self.step(number, EngineInput::Tick);
                }
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_takes_one_round_trip_and_remote_members_do_not_slow_it() {
        for (voters, remotes) in [(3, 0), (5, 20), (32, 0)] {
            let figures = measure(voters, remotes, &|| Duration::ZERO);
            let (median, slowest) = figures.commit_ms;
            assert!(median <= ROUND_TRIP_MS + 1, "{figures:?}");
            assert!(slowest < 3 * ROUND_TRIP_MS, "{figures:?}");
            assert!(figures.election_ms < 3_000, "{figures:?}");
        }
    }
}
