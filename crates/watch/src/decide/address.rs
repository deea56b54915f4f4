//! Whether this host should leave the virtual address to another.

use quorate_core::api::service::{Finding, Fitness, HostReport};

use super::Lasting;

/// Longer than any probe's period and deadline together.
const UNREACHED_MS: u64 = 15_000;
/// For how long a host that could not be reached stays behind the others. The address does not return by itself afterwards.
const BLAMED_MS: u64 = 90_000;

#[derive(Debug, Default)]
pub struct Candidacy {
    is_worse: Lasting,
    is_unfit: bool,
    /// Another host has been answered since this one took the address.
    was_reached: bool,
    is_unreached: Lasting,
    blamed_until_ms: u64,
}

fn at_address(report: &HostReport) -> impl Iterator<Item = &Finding> {
    report
        .services
        .iter()
        .filter_map(|it| it.at_address.as_ref())
}

impl Candidacy {
    /// The host's fitness, after what the others get from it. That covers causes which it cannot see itself, such as a filter on its port.
    /// One other host is not enough, because either of the two could be the one that is cut off.
    pub fn fitness(&mut self, own: &HostReport, others: &[&HostReport], now_ms: u64) -> Fitness {
        let outside = || others.iter().flat_map(|it| at_address(it));
        self.was_reached =
            own.holds_address && (self.was_reached || outside().any(Finding::answers));
        let is_unreached = self.was_reached
            && others
                .iter()
                .filter(|it| at_address(it).next().is_some())
                .count()
                >= 2
            && outside().all(Finding::is_failure)
            && at_address(own).any(Finding::answers);
        if self
            .is_unreached
            .reaches(is_unreached, now_ms, UNREACHED_MS)
        {
            self.blamed_until_ms = now_ms + BLAMED_MS;
        }
        match now_ms < self.blamed_until_ms {
            true => own.fitness.min(Fitness::Unreachable),
            false => own.fitness,
        }
    }

    /// Whether another host has been better for long enough that a fault of all hosts would have shown there too.
    pub fn is_unfit(
        &mut self,
        own: Fitness,
        others: &[&HostReport],
        now_ms: u64,
        detection_ms: u64,
    ) -> bool {
        let least_ms = match own {
            _ if self.is_unfit => 0,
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

#[cfg(test)]
mod tests {
    use quorate_core::api::service::{ServiceReport, Verdict};

    use super::*;

    fn host(fitness: Fitness, verdict: Verdict) -> HostReport {
        let at_address = Some(Finding {
            verdict,
            ..Finding::default()
        });
        HostReport {
            fitness,
            holds_address: true,
            services: vec![ServiceReport {
                at_address,
                ..ServiceReport::default()
            }],
            ..HostReport::default()
        }
    }

    #[test]
    fn the_address_is_given_up_only_for_a_host_that_stays_better() {
        use Fitness::{Fit, NoLink, NoProxy, NoWriter};
        let gives_up = |own, others: [Fitness; 2]| {
            let mut candidacy = Candidacy::default();
            [0, 1].map(|it| {
                candidacy.is_unfit(
                    own,
                    &[&host(others[it], Verdict::Answers)],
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

    #[test]
    fn a_holder_is_blamed_if_two_hosts_stop_reaching_it() {
        let (served, unserved) = (
            host(Fitness::Fit, Verdict::Answers),
            host(Fitness::Fit, Verdict::Fails),
        );
        let fitness = |own, before, others: &[&HostReport]| {
            let mut candidacy = Candidacy::default();
            candidacy.fitness(own, &[before], 0);
            candidacy.fitness(own, others, 1);
            candidacy.fitness(own, others, 1 + UNREACHED_MS)
        };
        assert_eq!(
            fitness(&served, &served, &[&unserved, &unserved]),
            Fitness::Unreachable
        );
        assert_eq!(fitness(&served, &served, &[&unserved]), Fitness::Fit);
        assert_eq!(
            fitness(&served, &unserved, &[&unserved, &unserved]),
            Fitness::Fit
        );
        assert_eq!(
            fitness(&unserved, &served, &[&unserved, &unserved]),
            Fitness::Fit
        );
    }
}
