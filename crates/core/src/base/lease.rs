//! Leases: until when a leader may dispatch, and until when an executor may begin.
//!
//! All times are of the node's own clock. A leader's lease ends `lease_ms` after the *send* time of the probe
//! that completes a majority of answers "I follow you in this term"; an executor's extends from the send time of its own probe and
//! never outlasts the leader's. See `docs/internals/safety.md#leases` for why no two leaders' leases overlap.

use std::collections::BTreeMap;

use crate::base::ids::Millis;

/// How much two clocks may differ in speed, in thousandths.
pub const DRIFT_PERMILLE: u64 = 20;

/// Detection times after its lease in which a node that can be fenced keeps what it runs, though it hears of no leader: an election that
/// was disturbed takes a second one. Who takes over from it without a fencing has to wait for that, too.
pub const PATIENCE: u64 = 3;

/// Detection times that a watchdog has to wait for a feeding. It is not fed between two leaders, when nobody has a lease, and must not reset
/// healthy hosts then.
pub const WATCHDOG_WAITS: u64 = 3;

/// How long after what the core allowed a watchdog has surely reset its host, for its own time: it may be fed twice more
/// (decision 0053).
#[must_use]
pub fn watchdog_promise_ms(timeout_ms: u64) -> u64 {
    3 * timeout_ms + 1000
}

/// How long a lease lasts for a detection time.
#[must_use]
pub fn lease_ms(detection_ms: u64) -> u64 {
    detection_ms
}

/// The end of a leader's lease: `supports` has the send time for each *other* voter that follows it, `voters` is
/// their number with itself.
#[must_use]
pub fn leader_lease_until(
    now: Millis,
    lease_ms: u64,
    voters: usize,
    supports: &mut Vec<Millis>,
) -> Option<Millis> {
    supports.push(now);
    supports.sort_unstable_by(|a, b| b.cmp(a));
    let majority = voters / 2 + 1;
    supports.get(majority - 1).map(|sent| sent.plus(lease_ms))
}

/// What an executor knows of its lease.
#[derive(Debug, Default)]
pub struct ExecutorLease {
    term: u64,
    /// When this node heard of that term, or last stood still: it could not hear of a lease before.
    entered: Millis,
    until: Option<Millis>,
}

impl ExecutorLease {
    /// The leader of this term answered the probe sent then, while its own lease still lasted `remaining_ms`.
    pub fn extend(&mut self, term: u64, sent: Millis, remaining_ms: u64, lease_ms: u64) {
        let until = sent.plus(remaining_ms.min(lease_ms));
        if term > self.term {
            self.term = term;
            self.until = Some(until);
        } else if term == self.term {
            self.until = self.until.max(Some(until));
        }
    }

    /// A newer term is known: leases of older ones are void.
    pub fn enter(&mut self, now: Millis, term: u64) {
        if term > self.term {
            self.term = term;
            self.entered = now;
            self.until = None;
        }
    }

    /// This process did not run until now: that it heard of no lease means nothing.
    pub fn stood_still(&mut self, now: Millis) {
        self.entered = now;
    }

    /// It ends now at the latest.
    pub fn give_up(&mut self, now: Millis) {
        self.until = self.until.map(|until| until.min(now));
    }

    /// There has been none for so long.
    #[must_use]
    pub fn is_missed(&self, now: Millis, ms: u64) -> bool {
        let last = self
            .until
            .map_or(self.entered, |until| until.max(self.entered));
        now.since(last) >= ms
    }

    /// Its end.
    #[must_use]
    pub fn until(&self) -> Option<Millis> {
        self.until
    }
}

/// How long a new leader waits for the leases of earlier ones.
#[derive(Debug)]
pub struct Succession {
    /// When this node last supported an earlier leader, or led itself; at first the start of the engine, for
    /// what it did before was earlier.
    supported_at: Millis,
    /// The same of the voters that voted for this node, by number, for one term.
    votes: BTreeMap<u64, Millis>,
    votes_term: u64,
    /// Set while leading.
    reign: Option<Reign>,
}

#[derive(Debug, Clone, Copy)]
struct Reign {
    term: u64,
    /// The last support of an earlier leader by one of the voters that elected this one.
    earlier_support: Millis,
    /// The longest lease that was in force since the election.
    lease_ms_max: u64,
}

impl Succession {
    /// At the start of an engine.
    #[must_use]
    pub fn new(now: Millis) -> Self {
        Self {
            supported_at: now,
            votes: BTreeMap::new(),
            votes_term: 0,
            reign: None,
        }
    }

    /// This node says to a leader that it follows it, or leads itself.
    pub fn supporting(&mut self, now: Millis) {
        self.supported_at = self.supported_at.max(now);
    }

    /// Milliseconds since then, for a granted vote.
    #[must_use]
    pub fn quiet_ms(&self, now: Millis) -> u64 {
        now.since(self.supported_at)
    }

    /// A vote for this node came in.
    pub fn voted(&mut self, now: Millis, term: u64, voter: u64, quiet_ms: Option<u64>) {
        if term < self.votes_term {
            // A second copy, over the slower link: it says nothing of the votes of this term.
            return;
        }
        if term > self.votes_term {
            self.votes.clear();
            self.votes_term = term;
        }
        let at = Millis(now.0.saturating_sub(quiet_ms.unwrap_or(0)));
        self.votes.insert(voter, at);
    }

    /// Follows what the consensus says: `Some(term)` while this node leads.
    pub fn observe(&mut self, now: Millis, leads: Option<u64>, lease_ms: u64) {
        match (leads, &mut self.reign) {
            (Some(term), Some(reign)) if reign.term == term => {
                reign.lease_ms_max = reign.lease_ms_max.max(lease_ms);
            }
            (Some(term), _) => {
                let votes = if self.votes_term == term {
                    self.votes.values().copied().max()
                } else {
                    None
                };
                self.reign = Some(Reign {
                    term,
                    earlier_support: votes
                        .map_or(self.supported_at, |at| at.max(self.supported_at)),
                    lease_ms_max: lease_ms,
                });
            }
            (None, _) => self.reign = None,
        }
        if leads.is_some() {
            self.supported_at = now;
        }
    }

    /// When every lease of an earlier leader has run out.
    #[must_use]
    pub fn dispatch_from(&self, watchdog_ms: u64) -> Option<Millis> {
        let reign = self.reign?;
        let wait = reign.lease_ms_max + reign.lease_ms_max * DRIFT_PERMILLE / 1000 + 1;
        Some(reign.earlier_support.plus(wait).plus(watchdog_ms))
    }
}

/// So long it takes until this time has passed on the slowest clock, milliseconds.
#[must_use]
pub fn on_any_clock(ms: u64) -> u64 {
    ms.saturating_add(ms.saturating_mul(DRIFT_PERMILLE) / 1_000 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It took the vote away that told of the lease in force, and the new leader dispatched too early.
    #[test]
    fn a_late_vote_of_an_earlier_term_counts_for_nothing() {
        let now = Millis(20_000);
        let mut succession = Succession::new(Millis(0));
        succession.voted(now, 3, 2, Some(0));
        succession.voted(now, 2, 4, Some(9_000));
        succession.voted(now, 3, 3, Some(10_000));
        succession.observe(now, Some(3), 1_000);
        assert!(succession.dispatch_from(0) > Some(now.plus(1_000)));
    }
}
