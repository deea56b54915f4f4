//! The thread of the core: events in, effects out, woken by the core's own deadline. It never waits for
//! anything else.

use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use quorate_core::api::event::{Effect, Event};
use quorate_core::base::ids::{Millis, Now};
use quorate_core::node::Node;

use crate::clock;

/// Longest sleep, so that a suspended host's clock is looked at soon after it wakes.
const SLEEP_MS_MAX: u64 = 5000;
/// Most events between two looks at the clock.
const EVENTS_AT_ONCE_MAX: usize = 64;
/// A wake-up that comes later than this is a stall of the host.
const STALL_MS_MIN: u64 = 100;
/// Stalls are told of at most once in this time.
const STALL_TOLD_MS: u64 = 10_000;

/// How the daemon ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ending {
    /// Why.
    pub reason: String,
    /// After a drain.
    pub is_clean: bool,
}

/// Where events come from.
pub trait Inbox {
    /// The next event, waiting so long at most.
    fn receive(&self, wait: Duration) -> Result<Event, RecvTimeoutError>;
}

impl Inbox for Receiver<Event> {
    fn receive(&self, wait: Duration) -> Result<Event, RecvTimeoutError> {
        self.recv_timeout(wait)
    }
}

/// Carries out effects; `Some` ends the daemon.
pub trait World {
    /// Carries out one effect at once, without waiting.
    fn carry_out(&mut self, effect: Effect) -> Option<Ending>;

    /// Nothing more is to be done for now: what was gathered goes out. `Some` ends the daemon.
    fn flush(&mut self) -> Option<Ending> {
        None
    }
}

/// Watches for stalls of this host: nobody else can tell them from a slow network. What also stops the clock (a hypervisor that
/// holds a virtual machine) cannot be seen from within.
#[derive(Debug, Default)]
struct StallWatch {
    told: Option<Millis>,
    unsaid: u32,
}

impl StallWatch {
    /// A timer that was due at `due` and waited for since `slept` fires at `now`. Gives what is to be said about it.
    fn woke(
        &mut self,
        due: Millis,
        slept: Millis,
        now: Millis,
        detection_ms: u64,
    ) -> Option<String> {
        let late_ms = now.since(due.max(slept));
        if late_ms < STALL_MS_MIN.max(detection_ms / 4) {
            return None;
        }
        self.unsaid += 1;
        let is_new = self.told.is_none_or(|told| now.since(told) > STALL_TOLD_MS);
        is_new.then(|| {
            self.told = Some(now);
            format!(
                "This host stalled: a daemon timer fired {late_ms} ms late (stalls since the last \
                 message: {}). Other nodes consider this node lost after {detection_ms} ms.",
                std::mem::take(&mut self.unsaid)
            )
        })
    }
}

/// Runs the core until an effect ends the daemon.
pub fn run(
    mut node: Node,
    first: Vec<Effect>,
    events: &impl Inbox,
    detection_ms: u64,
    world: &mut impl World,
) -> Ending {
    let mut stalls = StallWatch::default();
    if let Some(ending) = carry_out(world, first) {
        return ending;
    }
    loop {
        if let Some(ending) = world.flush() {
            return ending;
        }
        let due = node.deadline();
        let now = clock::mono();
        let wait_ms = due.since(now).min(SLEEP_MS_MAX);
        let mut next = match events.receive(Duration::from_millis(wait_ms)) {
            Ok(event) => Some(event),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => {
                return Ending {
                    reason: "all event sources have closed".into(),
                    is_clean: false,
                };
            }
        };
        let woken = clock::now();
        if due <= woken.mono {
            if let Some(text) = stalls.woke(due, now, woken.mono, detection_ms) {
                tracing::warn!("{text}");
            }
            if let Some(ending) = step(&mut node, woken, Event::Tick, world) {
                return ending;
            }
            // A deadline that did not move must not make this loop spin.
            if next.is_none() && node.deadline() <= woken.mono {
                next = events.receive(Duration::from_millis(1)).ok();
            }
        }
        for _ in 0..EVENTS_AT_ONCE_MAX {
            let Some(event) = next.take() else { break };
            if let Some(ending) = step(&mut node, clock::now(), event, world) {
                return ending;
            }
            next = events.receive(Duration::ZERO).ok();
        }
        if let Some(event) = next
            && let Some(ending) = step(&mut node, clock::now(), event, world)
        {
            return ending;
        }
    }
}

fn step(node: &mut Node, now: Now, event: Event, world: &mut impl World) -> Option<Ending> {
    let effects = node.step(now, event);
    carry_out(world, effects)
}

fn carry_out(world: &mut impl World, effects: Vec<Effect>) -> Option<Ending> {
    effects
        .into_iter()
        .find_map(|effect| world.carry_out(effect))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_is_told_once_in_a_while_and_a_punctual_timer_never() {
        let mut stalls = StallWatch::default();
        let mut woke = |due: u64, slept: u64, now: u64| {
            stalls.woke(Millis(due), Millis(slept), Millis(now), 1_000)
        };
        assert_eq!(woke(1_000, 900, 1_020), None);
        // It was due before the daemon began to wait: the step before took long, not the sleep.
        assert_eq!(woke(1_000, 1_500, 1_510), None);
        let told = woke(2_000, 1_900, 2_700).expect("700 ms are a stall");
        assert!(
            told.contains("700 ms late (stalls since the last message: 1)"),
            "{told}"
        );
        assert_eq!(woke(3_000, 2_900, 3_600), None, "it was told just now");
        let told = woke(13_000, 12_900, 13_400).expect("it is time to tell it");
        assert!(
            told.contains("400 ms late (stalls since the last message: 2)"),
            "{told}"
        );
    }
}
