//! A brain that is no cluster at all, for tests of the world: one node decides, and knows nothing of faults.

use std::collections::BTreeMap;

use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::api::batch::{Batch, StoreOp};
use quorate_core::api::event::{AgentCall, Effect, Event};
use quorate_core::api::start::{Founder, Start};
use quorate_core::base::ids::{BatchId, LogIndex, Millis, NodeName, Now, RunId};
use quorate_core::state::{ClusterState, Holder, Member, MemberRole};

use crate::brain::{Brain, Maker};
use crate::truth::Host;

/// What the fake nodes do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fake {
    /// The first node starts everything in order; nobody else does anything.
    FirstStartsAll,
    /// The same, and the last node never gets a vote.
    LastHasNoVote,
    /// Every node starts everything: the checkers must bite.
    EveryoneStartsAll,
    /// Nobody starts anything: nothing ever runs.
    Idle,
}

struct FakeNode {
    name: NodeName,
    /// What it shows: the founders vote, and the first change is known.
    state: ClusterState,
    starts: bool,
    next: usize,
    tick: Millis,
    batches: u64,
}

const GROUP: [&str; 3] = ["disk", "address", "db"];

impl Maker for Fake {
    fn start(&self, start: Start, now: Now) -> (Box<dyn Brain>, Vec<Effect>) {
        let starts = match self {
            Self::FirstStartsAll | Self::LastHasNoVote => start.name.0 == "n1",
            Self::EveryoneStartsAll => true,
            Self::Idle => false,
        };
        let founders = start.identity.genesis.into_iter();
        let members = founders.flat_map(|genesis| genesis.founders);
        let votes = |founder: Founder| {
            let member = Member {
                role: match founder.name.0.as_str() {
                    "n3" if *self == Self::LastHasNoVote => MemberRole::Learner,
                    _ => MemberRole::Voter,
                },
                ..Member::default()
            };
            (founder.name, member)
        };
        let node = FakeNode {
            name: start.name,
            state: ClusterState {
                applied: LogIndex(1),
                members: members.map(votes).collect(),
                holders: GROUP.map(on_first).into(),
                ..ClusterState::default()
            },
            starts,
            next: 0,
            tick: now.mono.plus(200),
            batches: 0,
        };
        let effects = if starts {
            node.start_next()
        } else {
            Vec::new()
        };
        (Box::new(node), effects)
    }
}

fn on_first(resource: &str) -> (String, BTreeMap<NodeName, Holder>) {
    let holders = [("n1".into(), Holder::default())];
    (resource.to_owned(), holders.into())
}

impl FakeNode {
    fn start_next(&self) -> Vec<Effect> {
        let Some(resource) = GROUP.get(self.next) else {
            return Vec::new();
        };
        vec![Effect::RunAgent {
            run: RunId(self.next as u64 + 1),
            call: call(resource, "start"),
        }]
    }

    /// Looks at all that it has started, every other second.
    fn looks(&self) -> Vec<Effect> {
        if self.next < GROUP.len() || !self.batches.is_multiple_of(10) {
            return Vec::new();
        }
        let look = |(place, resource): (u64, &&str)| Effect::RunAgent {
            run: RunId(10 * self.batches + place),
            call: AgentCall {
                interval_ms: 2_000,
                ..call(resource, "monitor")
            },
        };
        (0..).zip(&GROUP).map(look).collect()
    }
}

fn call(resource: &str, action: &str) -> AgentCall {
    AgentCall {
        resource: resource.to_owned(),
        instance: resource.to_owned(),
        class: "ocf".to_owned(),
        provider: Some("sim".to_owned()),
        action: action.to_owned(),
        timeout_ms: 10_000,
        ..AgentCall::default()
    }
}

impl Brain for FakeNode {
    fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
        match event {
            Event::Tick => {
                self.tick = now.mono.plus(200);
                self.batches += 1;
                let to = if self.name.0 == "n1" { "n2" } else { "n1" };
                let beat = Effect::Send {
                    to: to.into(),
                    link: None,
                    bytes: vec![1, 2, 3],
                };
                let batch = Batch {
                    id: BatchId(self.batches),
                    operations: vec![StoreOp::Put {
                        key: "ticks".to_owned(),
                        value: self.batches.to_be_bytes().to_vec(),
                    }],
                };
                let mut effects = self.looks();
                effects.extend([beat, Effect::Persist(batch)]);
                effects
            }
            Event::AgentDone { .. } if self.starts => {
                self.next += 1;
                self.start_next()
            }
            Event::Client {
                id,
                request: Request::State,
            } => vec![Effect::Reply {
                client: id,
                response: Response::State {
                    state: self.state.encode(),
                    local: LocalView::default(),
                },
            }],
            Event::Client { id, .. } => vec![Effect::Reply {
                client: id,
                response: Response::Done {
                    text: "done".to_owned(),
                    index: LogIndex(1),
                },
            }],
            _ => Vec::new(),
        }
    }

    fn deadline(&self) -> Millis {
        self.tick
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::NetworkRates;
    use crate::scenario::{Scenario, Shapes};
    use crate::trace::Trace;
    use crate::world::{Outcome, run};

    fn calm() -> Scenario {
        Scenario {
            steps: Vec::new(),
            network: NetworkRates::default(),
            shape: crate::scenario::Shape {
                leased: false,
                workers: 0,
                promotable: false,
                ..Scenario::draw(1, Shapes::Machines(3)).shape
            },
            ..Scenario::draw(1, Shapes::Machines(3))
        }
    }

    fn checker(outcome: Outcome) -> Option<&'static str> {
        outcome.violation.map(|(violation, _)| violation.checker)
    }

    #[test]
    fn a_calm_world_around_one_that_decides_is_quiet() {
        let outcome = run(&calm(), &Fake::FirstStartsAll, Trace::default());
        assert_eq!(outcome.violation, None);
    }

    #[test]
    fn who_gets_no_vote_is_noticed() {
        let outcome = run(&calm(), &Fake::LastHasNoVote, Trace::default());
        let what = outcome.violation.map(|(violation, _)| violation.what);
        let lag = crate::checkers::lag::Lag::Voteless(Host(2), Host(0));
        assert!(what.is_some_and(|what| what.contains(&lag.to_string())));
    }

    #[test]
    fn a_second_owner_is_noticed() {
        let found = checker(run(&calm(), &Fake::EveryoneStartsAll, Trace::default()));
        assert!(matches!(found, Some("exclusive" | "holders")), "{found:?}");
    }

    #[test]
    fn what_never_starts_is_noticed() {
        let found = checker(run(&calm(), &Fake::Idle, Trace::default()));
        assert_eq!(found, Some("liveness"));
    }

    #[test]
    fn the_same_seed_gives_the_same_trace() {
        for seed in 0..10 {
            let scenario = Scenario::draw(seed, Shapes::Any);
            let one = run(&scenario, &Fake::FirstStartsAll, Trace::kept());
            let two = run(&scenario, &Fake::FirstStartsAll, Trace::kept());
            assert_eq!(one.trace.digest(), two.trace.digest(), "seed {seed}");
        }
    }
}
