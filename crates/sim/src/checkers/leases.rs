//! Invariant 4: leases do not overlap. Once anything was started for a newer leader, nothing is started for an older one
//! anywhere. And no machine starts anything whose questions nobody has answered for longer than a lease lasts: not one that was
//! cut off, be it one way, nor one that slept with an order in its buffers.

use super::Checker;
use super::terms::term_of;
use crate::time::{MS, SECOND, Time};
use crate::truth::{Fact, Host, Truth};

/// The longest that a lease lasts after what it rests on was sent: the usual detection time, on a clock that runs slowly.
const LEASE: Time = on_slow_clock(SECOND);

const fn on_slow_clock(time: Time) -> Time {
    time + time * 2 / 100
}

/// Whoever starts has caught up and votes after so long.
const VOTING_TIME: Time = 10 * SECOND;

/// But not if they were in touch for less than this.
const CATCHING_UP: Time = SECOND;

/// One of two goes on alone when the other one is off, and so does the last one that is left where members go: all the others have begun
/// anew since they answered it last, or have no vote: never had one, or were removed.
fn may_be_alone(truth: &Truth, host: Host) -> bool {
    let is_majority_needed = truth.machines.len() > 2 && truth.keeps_members();
    let supported_by = &truth.machines[host.0].supported_by;
    let mut others = truth.hosts().filter(|other| *other != host);
    !is_majority_needed
        && others.all(|other| {
            let machine = &truth.machines[other.0];
            let is_new = truth.now.saturating_sub(machine.began) < VOTING_TIME;
            let supported = supported_by.get(&other).copied().unwrap_or(0);
            let votes =
                machine.daemon && !machine.is_remote && !machine.has_left && !machine.awaits_vote;
            let in_touch = truth.machines[host.0].in_touch.get(&other);
            let has_hardly_met = machine.began + CATCHING_UP > supported
                || in_touch.is_some_and(|time| *time < CATCHING_UP);
            !votes || is_new || has_hardly_met
        })
}

/// Follows the newest term for which anything was started.
#[derive(Debug, Default)]
pub struct Leases {
    newest: Option<(u64, Host)>,
}

impl Checker for Leases {
    fn name(&self) -> &'static str {
        "leases"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        if *fact == Fact::Recovered {
            // A new lineage counts on from the term that its first member knew.
            self.newest = None;
        }
        let Fact::RunBegins {
            host,
            resource,
            action,
            name,
            ..
        } = fact
        else {
            return Ok(());
        };
        // No lease can bear that a clock stands still, and nobody can notice it by himself: then only a confirmed power-off
        // keeps a resource from having two owners, and the checkers of those judge that.
        if truth.now < truth.astray_until {
            return Ok(());
        }
        // Stops need no lease: they harm nobody.
        let Some(term) = term_of(name).filter(|_| matches!(action.as_str(), "start" | "promote"))
        else {
            return Ok(());
        };
        let machine = &truth.machines[host.0];
        let silence = truth.now.saturating_sub(machine.supported);
        let lease = LEASE.max(on_slow_clock(truth.detection_max));
        if silence > lease && !may_be_alone(truth, *host) {
            return Err(format!(
                "{host} began {action} of {resource} although nobody has answered what it asked in the last {} ms",
                silence / MS
            ));
        }
        match self.newest {
            Some((newer, other)) if newer > term => Err(format!(
                "{host} began {action} of {resource} for the leader of term {term} after {other} had begun one in term {newer}"
            )),
            _ => {
                self.newest = Some((term, *host));
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{begins, world};
    use super::*;

    #[test]
    fn bites_on_a_start_without_a_lease() {
        let mut truth = world();
        truth.all_vote_since = Some(0);
        let mut leases = Leases::default();
        let start = begins(0, "db", "start", "4.1.1");
        truth.now = LEASE;
        assert_eq!(leases.observe(&truth, &start), Ok(()));
        truth.now += 1;
        assert!(leases.observe(&truth, &start).is_err());
        truth.machines[0].supported = MS;
        assert_eq!(leases.observe(&truth, &start), Ok(()));
    }

    #[test]
    fn one_of_two_goes_on_alone_only_when_the_other_one_has_ended() {
        let mut truth = world();
        truth.machines.pop();
        truth.now = 100 * SECOND;
        let start = begins(0, "db", "start", "4.1.1");
        truth.machines[0].supported_by = [(Host(1), CATCHING_UP)].into();
        assert!(Leases::default().observe(&truth, &start).is_err());
        truth.machines[1].daemon = false;
        assert_eq!(Leases::default().observe(&truth, &start), Ok(()));
    }

    /// Seed 1798134442328: one was fenced and cut off, and the other one, which had answered since, was shut down in good order.
    #[test]
    fn who_has_begun_anew_since_it_answered_does_not_count() {
        let start = begins(0, "db", "start", "4.1.1");
        for (answered, is_wrong) in [(10, false), (30, true)] {
            let mut truth = world();
            truth.now = 60 * SECOND;
            truth.machines[0].supported = 55 * SECOND;
            let by = [(Host(1), answered * SECOND), (Host(2), 55 * SECOND)];
            truth.machines[0].supported_by = by.into();
            truth.machines[1].began = 20 * SECOND;
            truth.machines[2].daemon = false;
            let verdict = Leases::default().observe(&truth, &start);
            assert_eq!(verdict.is_err(), is_wrong);
        }
    }

    /// Seed 1798135080002: of two, one was removed while the other one was off, and its daemon is there still.
    #[test]
    fn who_was_removed_does_not_count() {
        let start = begins(0, "db", "start", "4.1.1");
        for has_left in [false, true] {
            let mut truth = world();
            truth.machines.pop();
            truth.now = 60 * SECOND;
            truth.machines[0].supported = 10 * SECOND;
            truth.machines[0].supported_by = [(Host(1), 10 * SECOND)].into();
            truth.machines[1].has_left = has_left;
            let verdict = Leases::default().observe(&truth, &start);
            assert_eq!(verdict.is_err(), !has_left);
        }
    }

    #[test]
    fn bites_on_a_start_for_an_older_leader_on_any_machine() {
        let truth = world();
        let mut leases = Leases::default();
        for (host, action, name, fine) in [
            (0, "start", "4.1.1", true),
            (1, "start", "5.1.1", true),
            (2, "stop", "4.1.2", true),
            (2, "start", "4.1.3", false),
        ] {
            let fact = begins(host, "db", action, name);
            assert_eq!(leases.observe(&truth, &fact).is_ok(), fine, "{name}");
        }
    }
}
