//! The quiet phase finds out what a cluster lacks though everything may run: nodes that something is kept from, one thing each.

use quorate_core::api::admin::{Access, Request};
use quorate_core::api::event::{Effect, Event};
use quorate_core::api::start::Start;
use quorate_core::base::ids::{Millis, Now};
use quorate_core::engine::wire::raft_message::Kind;
use quorate_core::engine::wire::{Body, Frame};
use quorate_sim::brain::{Brain, Maker, Production};
use quorate_sim::checkers::lag::Lag;
use quorate_sim::network::NetworkRates;
use quorate_sim::scenario::{BmcManner, Fault, Operation, Scenario, Shape, Shapes, Step};
use quorate_sim::time::SECOND;
use quorate_sim::trace::Trace;
use quorate_sim::truth::Host;
use quorate_sim::world::run;

/// What is kept from the nodes.
#[derive(Clone, Copy, PartialEq)]
enum Lack {
    Nothing,
    /// Whatever clients want to change.
    Changes,
    /// What others write into the log, from the third node.
    Entries,
    /// That a device switches a machine on.
    PowerOn,
    /// That an operator reads alerts.
    Alerts,
}

struct Node {
    brain: Box<dyn Brain>,
    is_third: bool,
    lack: Lack,
}

impl Maker for Lack {
    fn start(&self, start: Start, now: Now) -> (Box<dyn Brain>, Vec<Effect>) {
        let is_third = start.name.0 == "n3";
        let (brain, effects) = Production.start(start, now);
        let node = Node {
            brain,
            is_third,
            lack: *self,
        };
        (Box::new(node), effects)
    }
}

fn has_entries(bytes: &[u8]) -> bool {
    let frame = Frame::decode(bytes).map(|frame| frame.body);
    matches!(frame, Ok(Body::Raft(message)) if message.kind == Kind::Append && !message.entries.is_empty())
}

impl Brain for Node {
    fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
        let is_lost = match &event {
            Event::Client {
                request:
                    Request::Attribute {
                        access: Access::Set(_),
                        ..
                    },
                ..
            } => self.lack == Lack::Changes,
            Event::Frame { bytes, .. } => {
                self.lack == Lack::Entries && self.is_third && has_entries(bytes)
            }
            _ => false,
        };
        if is_lost {
            return Vec::new();
        }
        let mut effects = self.brain.step(now, event);
        effects.retain(|effect| match effect {
            Effect::RunAgent { call, .. } => {
                self.lack != Lack::PowerOn || call.class != "stonith" || call.action != "on"
            }
            Effect::Alert(_) => self.lack != Lack::Alerts,
            _ => true,
        });
        effects
    }

    fn deadline(&self) -> Millis {
        self.brain.deadline()
    }
}

/// What is violated in a cluster of two servers and a witness with BMCs.
fn violated(lack: Lack, faults: &[(u64, u64, Fault)]) -> Option<String> {
    let drawn = Scenario::draw(1, Shapes::Machines(3));
    let steps = faults.iter().map(|(at, during, fault)| Step {
        at: at * SECOND,
        trigger: None,
        during: during * SECOND,
        fault: fault.clone(),
    });
    let scenario = Scenario {
        shape: Shape {
            leased: false,
            servers: 2,
            witness: true,
            fencing: true,
            watchdog: false,
            unfenced: false,
            // A snapshot would tell a node what it does not hear.
            short_log: 0,
            level: quorate_core::base::level::Level::CURRENT,
            ..drawn.shape.clone()
        },
        steps: steps.collect(),
        network: NetworkRates::default(),
        faults_until: 60 * SECOND,
        ..drawn
    };
    let outcome = run(&scenario, &lack, Trace::default());
    outcome.violation.map(|(violation, _)| violation.what)
}

#[track_caller]
fn finds(lack: Lack, faults: &[(u64, u64, Fault)], lag: &Lag) {
    assert_eq!(violated(Lack::Nothing, faults), None);
    let found = violated(lack, faults).unwrap_or_default();
    assert!(found.contains(&lag.to_string()), "{found:?}");
}

#[test]
fn a_log_that_takes_nothing_any_more() {
    finds(Lack::Changes, &[], &Lag::NoChanges);
}

#[test]
fn a_witness_that_hears_of_nothing() {
    finds(Lack::Entries, &[], &Lag::Behind(Host(2)));
}

/// What an operator has done beside does not make it his to switch the machine on.
#[test]
fn a_fenced_machine_that_nobody_powers_on() {
    let faults = [
        (15, 1, Fault::Operate(Operation::Cleanup(None))),
        (20, 20, Fault::Pause(Host(1))),
        (40, 1, Fault::DaemonKill(Host(2))),
    ];
    finds(Lack::PowerOn, &faults, &Lag::LeftOff(Host(1)));
}

/// Its BMC says that it is off. An operator reboots it because the cluster tells him.
#[test]
fn a_machine_that_should_be_off_and_is_not_told_of() {
    // The missing alert matters on the server that the scheduler chose for the worker.
    let found = [Host(0), Host(1)].map(|host| {
        let manner = BmcManner::LiesFully;
        let faults = [
            (10, 45, Fault::Bmc { host, manner }),
            (20, 15, Fault::Pause(host)),
        ];
        assert_eq!(violated(Lack::Nothing, &faults), None);
        violated(Lack::Alerts, &faults).unwrap_or_default()
    });
    assert!(
        found
            .iter()
            .any(|it| it.contains(&Lag::Copies(String::new(), 0, 1).to_string())),
        "{found:?}"
    );
}
