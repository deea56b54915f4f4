//! What follows from the pings to one peer. Each round has a small and a full-sized one.
//!
//! Rounds are counted, and not time: while this process stands still, nothing is lost.

use std::collections::VecDeque;

use quorate_core::api::network::{Path, PathState};

pub const ROUND_MS: u64 = 100;
const ROUNDS_A_SECOND: usize = 10;
/// The latest rounds may still be under way.
const PENDING_MIN: usize = 2;
const PENDING_MAX: usize = 20;
/// A path is lossy if, in all but one of these seconds, it has lost at least [`LOST_A_SECOND`] of its 20 pings. One short gap is no loss.
const SECONDS: usize = 4;
const LOST_A_SECOND: usize = 3;
/// A path is slow above ten times its best round trip, and this.
const SLOW_US: u32 = 100_000;

#[derive(Debug, Clone, Copy)]
pub enum Size {
    Small,
    Full,
}

#[derive(Debug, Default)]
pub struct Measurement {
    /// The round trip of each size, newest first.
    rounds: VecDeque<[Option<u32>; 2]>,
    /// The shortest round trip of each size. A size that was never answered says nothing: a firewall may not admit it.
    best_us: [Option<u32>; 2],
    rounds_unheard: usize,
}

impl Measurement {
    /// Begins a round.
    pub fn advance(&mut self, detection_ms: u64) {
        self.rounds.push_front([None; 2]);
        self.rounds
            .truncate(PENDING_MAX + rounds_in(detection_ms).max(SECONDS * ROUNDS_A_SECOND));
        self.rounds_unheard += 1;
    }

    /// Takes the answer to the ping of so many rounds ago.
    pub fn answered(&mut self, rounds_ago: usize, size: Size, round_trip_us: u32) {
        if let Some(round) = self.rounds.get_mut(rounds_ago) {
            round[size as usize].get_or_insert(round_trip_us);
            let best = self.best_us[size as usize].get_or_insert(round_trip_us);
            *best = round_trip_us.min(*best);
        }
    }

    /// The full size has changed, and the new one may never have worked.
    pub fn forget_full_size(&mut self) {
        self.best_us[Size::Full as usize] = None;
        // Answers to the former size may still arrive.
        self.rounds.clear();
    }

    /// The peer's own full-sized request has arrived.
    pub fn heard(&mut self) {
        self.rounds_unheard = 0;
    }

    pub fn path(&self, peer: &str, detection_ms: u64) -> Path {
        let latest_us = self.rounds.iter().flatten().flatten().next().copied();
        let pending =
            (PENDING_MIN + rounds_in(u64::from(latest_us.unwrap_or(0)) / 1000)).min(PENDING_MAX);
        let settled = Vec::from_iter(
            self.rounds
                .iter()
                .skip(pending)
                .take(SECONDS * ROUNDS_A_SECOND),
        );
        let known = Vec::from_iter((0..2).filter(|size| self.best_us[*size].is_some()));
        let lost_in = |rounds: &[&[Option<u32>; 2]]| {
            let pings = rounds
                .iter()
                .flat_map(|round| known.iter().map(|size| round[*size]));
            pings.filter(Option::is_none).count()
        };
        let silent_rounds = rounds_in(detection_ms)
            .max(ROUNDS_A_SECOND)
            .max(pending + ROUNDS_A_SECOND / 2);
        let is_silent = |size: usize| {
            self.rounds.len() >= silent_rounds
                && self
                    .rounds
                    .iter()
                    .take(silent_rounds)
                    .all(|round| round[size].is_none())
        };
        let lossy_seconds = settled
            .chunks(ROUNDS_A_SECOND)
            .filter(|second| lost_in(second) >= LOST_A_SECOND);
        // A path that has just been silent is not lossy on top of that.
        let lossy_seconds = lossy_seconds.filter(|second| {
            second
                .iter()
                .any(|round| round[Size::Full as usize].is_some())
        });
        let loss_percent = (100 * lost_in(&settled)).checked_div(settled.len() * known.len());
        let round_trip_us = settled.iter().copied().flatten().flatten().min().copied();
        let best_us = self.best_us.iter().flatten().min();
        let is_slow = round_trip_us
            .zip(best_us)
            .is_some_and(|(now, best)| now > best.saturating_mul(10).saturating_add(SLOW_US));
        let state = match loss_percent {
            None => PathState::Unknown,
            _ if known.iter().all(|size| is_silent(*size)) => PathState::Silent,
            _ if known.len() == 2
                && is_silent(Size::Full as usize)
                && self.has_small_answers(silent_rounds) =>
            {
                PathState::DropsLarge
            }
            _ if lossy_seconds.count() >= SECONDS - 1 => PathState::Lossy,
            _ if is_slow => PathState::Slow,
            Some(..5) => PathState::Good,
            Some(_) => PathState::Unknown,
        };
        Path {
            peer: peer.to_owned(),
            state,
            is_peer_unheard: state.is_bad() && self.rounds_unheard >= silent_rounds / 2,
            loss_percent: loss_percent
                .and_then(|percent| percent.try_into().ok())
                .unwrap_or(0),
            round_trip_us: round_trip_us.unwrap_or(0),
        }
    }

    fn has_small_answers(&self, rounds: usize) -> bool {
        let answered = self
            .rounds
            .iter()
            .take(rounds)
            .filter(|round| round[Size::Small as usize].is_some());
        answered.count() >= 3
    }
}

fn rounds_in(ms: u64) -> usize {
    usize::try_from(ms / ROUND_MS).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The states after each of 100 rounds, without repetitions. `answer` gives the round trips of a round in milliseconds.
    fn states(has_worked: bool, answer: impl Fn(usize) -> [Option<u32>; 2]) -> Vec<PathState> {
        let (mut measurement, mut states) = (Measurement::default(), Vec::new());
        let answer = |round: usize| match round.checked_sub(100) {
            Some(round) => answer(round),
            None => [has_worked.then_some(1); 2],
        };
        for now in 0..200 {
            measurement.advance(1000);
            for (round, size) in
                (0..=now).flat_map(|round| [(round, Size::Small), (round, Size::Full)])
            {
                if let Some(ms) =
                    answer(round)[size as usize].filter(|ms| round + *ms as usize / 100 == now)
                {
                    measurement.answered(now - round, size, ms * 1000);
                }
            }
            states.extend((now >= 100).then(|| measurement.path("peer", 1000).state));
        }
        states.dedup();
        states
    }

    #[test]
    fn each_kind_of_fault_is_told_apart() {
        use PathState::{DropsLarge, Good, Lossy, Silent, Slow, Unknown};
        assert_eq!(states(true, |_| [Some(1); 2]), [Good]);
        assert_eq!(states(true, |_| [None; 2]), [Good, Unknown, Silent]);
        assert_eq!(
            states(true, |_| [Some(1), None]),
            [Good, Unknown, DropsLarge]
        );
        assert_eq!(
            states(true, |round| [(round % 4 != 0).then_some(1); 2]),
            [Good, Unknown, Lossy]
        );
        assert_eq!(states(true, |_| [Some(300); 2]).last(), Some(&Slow));
    }

    #[test]
    fn a_short_gap_a_rare_loss_and_a_firewall_without_icmp_are_no_fault() {
        let is_ever_bad = |states: Vec<PathState>| states.iter().any(|state| state.is_bad());
        assert!(!is_ever_bad(states(
            true,
            |round| [(!(20..28).contains(&round)).then_some(1); 2]
        )));
        assert!(!is_ever_bad(states(true, |round| [
            Some(1),
            (round % 10 != 0).then_some(1)
        ])));
        assert!(!is_ever_bad(states(false, |_| [None; 2])));
        assert!(!is_ever_bad(states(false, |_| [Some(1), None])));
    }
}
