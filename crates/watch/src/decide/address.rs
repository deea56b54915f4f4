//! Whether this host should leave the clients to another, and whether it has lost the virtual address.

use quorate_core::api::service::{Fitness, HostReport};

use super::Lasting;

#[derive(Debug, Default)]
pub struct Candidacy {
    is_worse: Lasting,
    is_unfit: bool,
}

impl Candidacy {
    /// Whether another host has been better for long enough that a fault of all hosts would have shown there too.
    pub fn is_unfit(
        &mut self,
        own: Fitness,
        has_withdrawn: bool,
        others: &[&HostReport],
        now_ms: u64,
        detection_ms: u64,
    ) -> bool {
        let least_ms = match own {
            // A withdrawal has waited already.
            _ if self.is_unfit || has_withdrawn => 0,
            Fitness::NoLink => detection_ms,
            Fitness::NoWriter => detection_ms + 1000,
            // The probe has waited already.
            _ => 500,
        };
        let is_worse = others
            .iter()
            .any(|it| it.fitness > own.max(Fitness::NoProxy));
        self.is_unfit = self.is_worse.reaches(is_worse, now_ms, least_ms);
        self.is_unfit
    }
}

/// A stop removes the address just before the cluster's state shows that.
const GONE_MS: u64 = 500;

/// Some agents put the address on no interface, so only one that was there can be gone.
#[derive(Debug, Default)]
pub struct Presence {
    /// The start after which it was seen.
    seen_after: Option<i64>,
    is_missing: Lasting,
}

impl Presence {
    /// True once for each loss.
    pub fn is_gone(&mut self, started_wall_ms: Option<i64>, is_present: bool, now_ms: u64) -> bool {
        if is_present {
            self.seen_after = started_wall_ms;
        }
        let is_missing =
            !is_present && started_wall_ms.is_some() && self.seen_after == started_wall_ms;
        self.is_missing.reaches(is_missing, now_ms, GONE_MS) && self.seen_after.take().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_that_was_there_since_its_start_can_be_gone() {
        let losses = |steps: &[(Option<i64>, bool)]| {
            let mut presence = Presence::default();
            let steps = (0..).step_by(500).zip(steps);
            steps
                .filter(|(now_ms, (started, is_present))| {
                    presence.is_gone(*started, *is_present, *now_ms)
                })
                .count()
        };
        let (there, missing) = ((Some(1), true), (Some(1), false));
        assert_eq!(losses(&[there, missing, missing, missing, missing]), 1);
        assert_eq!(losses(&[missing, missing, missing]), 0);
        assert_eq!(losses(&[there, missing, (None, false), (None, false)]), 0);
        assert_eq!(losses(&[there, (Some(2), false), (Some(2), false)]), 0);
    }

    #[test]
    fn the_address_is_given_up_only_for_a_host_that_stays_better() {
        use Fitness::{Fit, NoLink, NoProxy, NoWriter};
        let gives_up = |own, others: [Fitness; 2]| {
            let mut candidacy = Candidacy::default();
            [0, 1].map(|it| {
                candidacy.is_unfit(
                    own,
                    false,
                    &[&HostReport {
                        fitness: others[it],
                        ..HostReport::default()
                    }],
                    2000 * it as u64,
                    1000,
                )
            })
        };
        assert_eq!(gives_up(NoLink, [Fit, NoWriter]), [false, true]);
        assert_eq!(gives_up(NoWriter, [Fit, Fit]), [false, true]);
        assert_eq!(gives_up(NoWriter, [Fit, NoWriter]), [false, false]);
        assert_eq!(gives_up(NoLink, [NoProxy, NoProxy]), [false, false]);
    }
}
