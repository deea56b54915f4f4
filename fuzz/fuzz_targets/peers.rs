#![no_main]
//! Members that have gone wrong: whatever their frames hold, a node goes on, or ends and says why.

use std::collections::{BTreeMap, VecDeque};

use libfuzzer_sys::fuzz_target;
use quorate_core::engine::consensus::saved::founding_batch;
use quorate_core::api::event::{AgentResult, Effect, Event, Link, Outcome};
use quorate_core::base::ids::{Incarnation, Lineage, Millis, NodeName, Now, RaftId};
use quorate_core::base::level::Level;
use quorate_core::node::Node;
use quorate_core::api::start::{Founder, Genesis, Identity, Inventory, Start, Timing};
use quorate_core::api::batch::Saved;
use quorate_core::engine::wire::{Body, Frame};

/// Frames of one input that are looked at.
const FRAMES_MAX: usize = 300;
/// The node may not want more than this for one frame: it would be busy for ever.
const EVENTS_MAX: usize = 2_000;
const CONFIGURATION: &str = "primitive db ocf:sim:Database op monitor interval=10s\n\
    primitive fence-n2 stonith:external/ipmi params hostname=n2\nproperty stonith-enabled=true\n";

fn identity() -> Identity {
    let founder = |number: u64| Founder {
        name: NodeName(format!("n{number}")),
        raft_id: RaftId(number),
        addresses: vec![format!("n{number}:7410")],
        fingerprint: String::new(),
        is_witness: false,
        is_remote: false,
    };
    Identity {
        cluster: "sim".to_owned(),
        lineage: Lineage(1),
        raft_id: RaftId(1),
        genesis: Some(Genesis {
            founders: (1..=3).map(founder).collect(),
            configuration: CONFIGURATION.to_owned(),
        }),
        contacts: Vec::new(),
    }
}

struct World {
    node: Node,
    now: Now,
    waiting: VecDeque<Event>,
    /// What each peer was asked last: an answer to anything else counts nothing.
    nonces: BTreeMap<NodeName, u64>,
    is_over: bool,
}

impl World {
    fn carry_out(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Persist(batch) => self.waiting.push_back(Event::Durable(batch.id)),
                Effect::RunAgent { run, .. } => {
                    let result = AgentResult {
                        outcome: Outcome::Exited(0),
                        exit_reason: String::new(),
                        output: String::new(),
                        took_ms: 1,
                        digests: None,
                    };
                    self.waiting.push_back(Event::AgentDone { run, result });
                }
                Effect::Send { to, bytes, .. } => {
                    let frame = Frame::decode(&bytes).expect("a node sends frames");
                    if let Body::Probe(probe) = frame.body {
                        self.nonces.insert(to, probe.nonce);
                    }
                }
                Effect::Halt { .. } => self.is_over = true,
                _ => {}
            }
        }
    }

    fn happens(&mut self, event: Event) {
        self.waiting.push_back(event);
        let mut count = 0;
        while let Some(event) = self.waiting.pop_front() {
            if self.is_over {
                return;
            }
            let effects = self.node.step(self.now, event);
            self.carry_out(effects);
            count += 1;
            assert!(count < EVENTS_MAX, "it does not come to rest");
        }
    }
}

fuzz_target!(|bytes: &[u8]| {
    let mut input = minicbor::Decoder::new(bytes);
    let Ok((incarnation, seed)) = input.decode::<(Incarnation, u64)>() else {
        return;
    };
    let (name, identity) = (NodeName("n1".to_owned()), identity());
    let mut saved = Saved::default();
    saved.apply(&founding_batch(&name, &identity));
    let now = Now {
        mono: Millis(1_000_000),
        wall_ms: 1_700_000_000_000,
    };
    let start = Start {
        name,
        incarnation,
        identity,
        seed,
        saved,
        inventory: Inventory::default(),
        timing: Timing::default(),
        speaks: Level::CURRENT,
    };
    let (node, effects) = Node::start(start, now);
    let mut world = World {
        node,
        now,
        waiting: VecDeque::new(),
        nonces: BTreeMap::new(),
        is_over: false,
    };
    world.carry_out(effects);
    world.happens(Event::Inventory(Vec::new()));
    for _ in 0..FRAMES_MAX {
        let Ok((pause_ms, sender)) = input.decode::<(u16, u8)>() else {
            return;
        };
        let Ok(mut frame) = input.decode::<Frame>() else {
            return;
        };
        let number = u64::from(sender % 2) + 2;
        let from = NodeName(format!("n{number}"));
        // A stranger's frames end at the door.
        (frame.raft_id, frame.lineage) = (number, Lineage(1));
        if let (Body::Answer(answer), Some(nonce)) = (&mut frame.body, world.nonces.get(&from)) {
            answer.nonce = *nonce;
        }
        world.now.mono = world.now.mono.plus(u64::from(pause_ms));
        world.now.wall_ms += i64::from(pause_ms);
        if world.node.deadline() <= world.now.mono {
            world.happens(Event::Tick);
        }
        world.happens(Event::Frame {
            from,
            link: Link(0),
            bytes: frame.encode(),
        });
        if world.is_over {
            return;
        }
    }
});
