//! What resources on very many members cost their leader: whole production nodes, with managers and plans.
//!
//! The network is perfect, disks take no time, and agents do what they are asked. Three members vote, the others only execute. Each runs one
//! instance of every clone and watches it. What those others do for the leader is production code (`hand`).

mod hand;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::fmt::Write;
use std::time::Duration;

use quorate_core::api::batch::Saved;
use quorate_core::api::event::{AgentCall, AgentResult, Effect, Event, Link, Outcome};
use quorate_core::api::plan::PlanRequest;
use quorate_core::api::reason::LogLine;
use quorate_core::api::start::{Founder, Genesis, Identity, Inventory, Start, Timing};
use quorate_core::base::ids::{
    Boot, Incarnation, Lineage, Millis, NodeName, Now, RaftId, RunId, Session,
};
use quorate_core::base::level::Level;
use quorate_core::engine::consensus::saved::founding_batch;
use quorate_core::node::Node;

use hand::{Hand, Learnt};

/// Members that vote.
const VOTERS: usize = 3;
/// One way through the network.
const ONE_WAY_MS: u64 = 5;
/// How long an agent takes.
const AGENT_MS: u64 = 50;
/// Time in which the load is counted.
const MEASURED_MS: u64 = 10_000;
/// Between two processes that die, under load.
const DEATH_EVERY_MS: u64 = 1_000;
/// Everything must have started after so long.
const PATIENCE_MS: u64 = 600_000;
/// The wall clock at the start.
const EPOCH_MS: i64 = 1_790_000_000_000;

/// What was measured with so many members.
#[derive(Debug, Clone, Default)]
pub struct Figures {
    /// Members, the three voters among them.
    pub members: usize,
    /// Resources that each runs.
    pub resources: usize,
    /// Until everything ran, milliseconds.
    pub started_ms: u64,
    /// Processor time of the leader until then.
    pub started_took: Duration,
    /// Its longest single step: while it lasts, nobody hears from it.
    pub longest: Duration,
    /// The longest plan that was made beside its steps.
    pub longest_plan: Duration,
    /// Share of one core that the leader needs when nothing happens.
    pub at_rest: f64,
    /// The same while a process dies every second, and is started again.
    pub with_deaths: f64,
    /// Of those that died, so many ran again at the end.
    pub recovered: usize,
    /// So many had died.
    pub deaths: usize,
    /// Members that had not applied the leader's whole log at the end.
    pub behind: usize,
}

enum Item {
    Event(usize, Event),
    Wake(usize),
}

/// A member's daemon, and when it is to be woken.
struct Member {
    mind: Mind,
    planned: Millis,
}

enum Mind {
    /// One that may lead.
    Whole(Box<Node>),
    /// One that only executes.
    Hand(Box<Hand>),
}

struct World<'c> {
    now: Millis,
    nodes: Vec<Member>,
    numbers: BTreeMap<NodeName, usize>,
    queue: BinaryHeap<Reverse<(Millis, u64)>>,
    items: BTreeMap<u64, Item>,
    sequence: u64,
    running: BTreeSet<(usize, String)>,
    leader: Option<usize>,
    leader_took: Duration,
    longest: Duration,
    longest_plan: Duration,
    clock: &'c dyn Fn() -> Duration,
}

/// Measures a cluster of so many members. `clock` tells the processor time that was really used.
#[must_use]
pub fn measure(members: usize, resources: usize, clock: &dyn Fn() -> Duration) -> Figures {
    let members = members.max(VOTERS);
    let mut world = World::new(members, resources, clock);
    let mut figures = Figures {
        members,
        resources,
        ..Figures::default()
    };
    let begun = world.now;
    let all = members * resources;
    while world.running.len() < all && world.now.since(begun) < PATIENCE_MS {
        world.run(100);
    }
    figures.started_ms = world.now.since(begun);
    figures.started_took = world.leader_took;
    world.run(3 * MEASURED_MS);
    let load = |took: Duration| took.as_secs_f64() * 1_000.0 / MEASURED_MS as f64;
    world.leader_took = Duration::ZERO;
    world.run(MEASURED_MS);
    figures.at_rest = load(world.leader_took);
    world.leader_took = Duration::ZERO;
    for number in 0..MEASURED_MS / DEATH_EVERY_MS {
        figures.deaths += usize::from(world.dies(number as usize));
        world.run(DEATH_EVERY_MS);
    }
    figures.with_deaths = load(world.leader_took);
    world.run(MEASURED_MS);
    figures.longest = world.longest;
    figures.longest_plan = world.longest_plan;
    figures.recovered = figures.deaths - (all - world.running.len()).min(figures.deaths);
    let applied = world.nodes.iter().map(|member| match &member.mind {
        Mind::Whole(node) => node.state().applied,
        Mind::Hand(hand) => hand.applied(),
    });
    let last = applied.clone().max();
    figures.behind = applied.filter(|index| Some(*index) != last).count();
    figures
}

fn configuration(members: usize, resources: usize) -> String {
    let mut text = "property stonith-enabled=false\n".to_owned();
    for number in 0..resources {
        let _ = write!(
            text,
            "primitive s{number} ocf:heartbeat:anything op monitor interval=10s\n\
             clone c{number} s{number} meta clone-max={members}\n"
        );
    }
    text
}

impl<'c> World<'c> {
    fn new(members: usize, resources: usize, clock: &'c dyn Fn() -> Duration) -> Self {
        let founders: Vec<Founder> = (0..members)
            .map(|number| Founder {
                name: NodeName(format!("n{number}")),
                raft_id: RaftId(number as u64 + 1),
                addresses: vec![format!("n{number}-0:1"), format!("n{number}-1:1")],
                fingerprint: String::new(),
                is_witness: false,
                is_remote: number >= VOTERS,
            })
            .collect();
        let names = (0..).zip(&founders);
        let mut world = Self {
            now: Millis(1_000),
            nodes: Vec::new(),
            numbers: names
                .map(|(number, founder)| (founder.name.clone(), number))
                .collect(),
            queue: BinaryHeap::new(),
            items: BTreeMap::new(),
            sequence: 0,
            running: BTreeSet::new(),
            leader: None,
            leader_took: Duration::ZERO,
            longest: Duration::ZERO,
            longest_plan: Duration::ZERO,
            clock,
        };
        let genesis = Genesis {
            founders: founders.clone(),
            configuration: configuration(members, resources),
        };
        let learnt = Learnt::default();
        for (number, founder) in founders.iter().enumerate() {
            let identity = Identity {
                cluster: "load".to_owned(),
                lineage: Lineage(1),
                raft_id: founder.raft_id,
                genesis: Some(genesis.clone()),
                contacts: Vec::new(),
            };
            let mut saved = Saved::default();
            saved.apply(&founding_batch(&founder.name, &identity));
            let life = number as u64 + 1;
            let start = Start {
                name: founder.name.clone(),
                incarnation: Incarnation {
                    boot: Boot(life),
                    session: Session(life),
                },
                identity,
                seed: crate::rng::mix(life),
                saved,
                inventory: Inventory::default(),
                timing: Timing::default(),
                speaks: Level::CURRENT,
            };
            let now = world.clock_of();
            let (mind, effects) = if founder.is_remote {
                let (hand, effects) = Hand::start(start, now, learnt.clone());
                (Mind::Hand(Box::new(hand)), effects)
            } else {
                let (node, effects) = Node::start(start, now);
                (Mind::Whole(Box::new(node)), effects)
            };
            let planned = Millis(u64::MAX);
            world.nodes.push(Member { mind, planned });
            world.carry_out(number, effects);
            world.step(number, Event::Inventory(Vec::new()));
        }
        world
    }

    fn clock_of(&self) -> Now {
        Now {
            mono: self.now,
            wall_ms: EPOCH_MS + i64::try_from(self.now.0).unwrap_or(0),
        }
    }

    fn plan(&mut self, after_ms: u64, item: Item) {
        self.sequence += 1;
        let at = self.now.plus(after_ms);
        self.queue.push(Reverse((at, self.sequence)));
        self.items.insert(self.sequence, item);
    }

    fn step(&mut self, number: usize, event: Event) {
        let now = self.clock_of();
        let begun = (self.clock)();
        let effects = match &mut self.nodes[number].mind {
            Mind::Whole(node) => node.step(now, event),
            Mind::Hand(hand) => hand.step(now, event),
        };
        let took = (self.clock)().saturating_sub(begun);
        if self.leader == Some(number) {
            self.leader_took += took;
            self.longest = self.longest.max(took);
        }
        self.carry_out(number, effects);
    }

    fn carry_out(&mut self, number: usize, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Send { to, link, bytes } => {
                    if let Some(to) = self.numbers.get(&to).copied() {
                        let from = NodeName(format!("n{number}"));
                        let link = link.unwrap_or(Link(0));
                        let frame = Event::Frame { from, link, bytes };
                        self.plan(ONE_WAY_MS, Item::Event(to, frame));
                    }
                }
                Effect::Persist(batch) => {
                    self.plan(0, Item::Event(number, Event::Durable(batch.id)));
                }
                Effect::RunAgent { run, call } => self.run_agent(number, run, &call),
                Effect::Plan(request) => self.make_plan(number, &request),
                Effect::Log { text, .. }
                    if matches!(LogLine::read(&text), LogLine::Leading { .. }) =>
                {
                    self.leader = Some(number);
                }
                _ => {}
            }
        }
        let member = &mut self.nodes[number];
        let due = match &member.mind {
            Mind::Whole(node) => node.deadline(),
            Mind::Hand(hand) => hand.deadline(),
        };
        let due = due.max(self.now.plus(1));
        if due < member.planned {
            member.planned = due;
            let after = due.since(self.now);
            self.plan(after, Item::Wake(number));
        }
    }

    /// It is the leader's load, and is there after the time that it takes.
    fn make_plan(&mut self, number: usize, request: &PlanRequest) {
        let begun = (self.clock)();
        let plan = request.make();
        let took = (self.clock)().saturating_sub(begun);
        self.leader_took += took;
        self.longest_plan = self.longest_plan.max(took);
        let id = request.id;
        let after_ms = u64::try_from(took.as_millis()).unwrap_or(0) + 1;
        self.plan(after_ms, Item::Event(number, Event::Planned { id, plan }));
    }

    /// Agents do at once what they are asked, and tell it later.
    fn run_agent(&mut self, number: usize, run: RunId, call: &AgentCall) {
        let place = (number, call.resource.clone());
        let exit = match call.action.as_str() {
            "start" => {
                self.running.insert(place);
                0
            }
            "stop" => {
                self.running.remove(&place);
                0
            }
            "monitor" if !self.running.contains(&place) => 7,
            _ => 0,
        };
        let result = AgentResult {
            outcome: Outcome::Exited(exit),
            exit_reason: String::new(),
            output: String::new(),
            took_ms: AGENT_MS,
            digests: None,
        };
        self.plan(
            AGENT_MS,
            Item::Event(number, Event::AgentDone { run, result }),
        );
    }

    /// A process dies, and its daemon sees it at once.
    fn dies(&mut self, turn: usize) -> bool {
        let number = turn * 7 % self.nodes.len();
        let Some(place) = self
            .running
            .iter()
            .find(|(host, _)| *host == number)
            .cloned()
        else {
            return false;
        };
        self.running.remove(&place);
        let resource = place.1;
        self.step(number, Event::ProcessExited { resource });
        true
    }

    fn run(&mut self, ms: u64) {
        let end = self.now.plus(ms);
        while let Some(Reverse((at, sequence))) = self.queue.peek().copied() {
            if at > end {
                break;
            }
            self.queue.pop();
            self.now = self.now.max(at);
            match self.items.remove(&sequence) {
                Some(Item::Event(number, event)) => self.step(number, event),
                Some(Item::Wake(number)) if self.nodes[number].planned == at => {
                    self.nodes[number].planned = Millis(u64::MAX);
                    self.step(number, Event::Tick);
                }
                _ => {}
            }
        }
        self.now = end;
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::base::bounds::MANY_MEMBERS;

    use super::*;

    #[test]
    fn whatever_dies_on_any_member_is_started_again() {
        let figures = measure(8, 3, &|| Duration::ZERO);
        assert!(figures.started_ms < 60_000, "{figures:?}");
        assert_eq!(figures.deaths, 10, "{figures:?}");
        assert_eq!(figures.recovered, figures.deaths, "{figures:?}");
    }

    #[test]
    fn many_remote_members_learn_of_every_commit() {
        let figures = measure(MANY_MEMBERS, 1, &|| Duration::ZERO);
        assert_eq!((figures.recovered, figures.behind), (10, 0), "{figures:?}");
    }
}
