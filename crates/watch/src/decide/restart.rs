//! When an instance that does not answer is restarted.

use quorate_core::api::service::{HostReport, ServiceReport, Verdict};

/// Time during which the instance works counts this many times less. So a busy one is spared, and one in an endless loop is not.
const BUSY_FACTOR: u64 = 30;
/// After this time without a restart, earlier ones no longer lengthen the wait.
const FORGOTTEN_MS: u64 = 3_600_000;
const DOUBLINGS_MAX: u32 = 5;

/// Whether the instance fails for a reason of its own.
pub fn is_at_fault(own: &HostReport, service: &ServiceReport) -> bool {
    service
        .instance
        .as_ref()
        .is_some_and(|it| it.verdict == Verdict::Fails)
        && !own.excuses(service)
}

/// A reason to restart an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    NoAnswer,
    SplitOff,
}

impl Fault {
    pub fn of(own: &HostReport, service: &ServiceReport, is_split_off: bool) -> Option<Self> {
        match is_split_off {
            true => Some(Self::SplitOff),
            false => is_at_fault(own, service).then_some(Self::NoAnswer),
        }
    }

    /// Work can explain a missing answer, but not a split.
    pub fn activity(self, is_busy: bool) -> Activity {
        match self {
            Self::NoAnswer if is_busy => Activity::Busy,
            _ => Activity::Silent,
        }
    }

    pub fn description(self) -> &'static str {
        match self {
            Self::NoAnswer => "does not answer",
            Self::SplitOff => "has not rejoined the others",
        }
    }
}

/// A time that doubles whenever a remedy is needed again soon.
#[derive(Debug, Default)]
pub struct Backoff {
    count: u32,
    at_ms: u64,
}

impl Backoff {
    fn doublings(&self, now_ms: u64) -> u32 {
        if now_ms - self.at_ms < FORGOTTEN_MS {
            self.count.min(DOUBLINGS_MAX)
        } else {
            0
        }
    }

    pub fn scale(&self, ms: u64, now_ms: u64) -> u64 {
        ms << self.doublings(now_ms)
    }

    pub fn note(&mut self, now_ms: u64) {
        (self.count, self.at_ms) = (self.doublings(now_ms) + 1, now_ms);
    }
}

/// What an instance is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity {
    /// It answers, or must not be restarted.
    Exempt,
    /// It does not answer, and none of its threads runs.
    Silent,
    /// It does not answer, and has work.
    Busy,
}

#[derive(Debug, Default)]
pub struct Patience {
    used_ms: u64,
    backoff: Backoff,
}

impl Patience {
    /// Notes one more step of time. Returns whether to restart the instance now.
    pub fn is_over(
        &mut self,
        activity: Activity,
        step_ms: u64,
        limit_ms: u64,
        now_ms: u64,
    ) -> bool {
        self.used_ms = match activity {
            Activity::Exempt => 0,
            Activity::Silent => self.used_ms + step_ms,
            Activity::Busy => self.used_ms + step_ms / BUSY_FACTOR,
        };
        let is_over = self.used_ms >= self.backoff.scale(limit_ms, now_ms);
        if is_over {
            self.used_ms = 0;
            self.backoff.note(now_ms);
        }
        is_over
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::service::Finding;

    use super::*;

    /// The seconds at which it is restarted, with a limit of 30 s.
    fn restarts(seconds: u64, activity: impl Fn(u64) -> Activity) -> Vec<u64> {
        let mut patience = Patience::default();
        Vec::from_iter(
            (1..=seconds).filter(|it| patience.is_over(activity(*it), 1000, 30_000, it * 1000)),
        )
    }

    #[test]
    fn restarts_become_rarer_and_spare_an_instance_that_is_busy_or_answers_sometimes() {
        assert_eq!(restarts(300, |_| Activity::Silent), [30, 90, 210]);
        assert_eq!(restarts(1000, |_| Activity::Busy), [910]);
        assert!(
            restarts(1000, |it| if it % 25 == 0 {
                Activity::Exempt
            } else {
                Activity::Silent
            })
            .is_empty()
        );
    }

    #[test]
    fn a_split_instance_is_restarted_although_it_answers_and_is_busy() {
        let service = ServiceReport {
            instance: Some(Finding::default()),
            ..ServiceReport::default()
        };
        let fault = |is_split_off| Fault::of(&HostReport::default(), &service, is_split_off);
        assert_eq!(fault(false), None);
        assert_eq!(restarts(60, |_| fault(true).unwrap().activity(true)), [30]);
        assert!(restarts(60, |_| Fault::NoAnswer.activity(true)).is_empty());
    }

    #[test]
    fn a_hung_cache_is_at_fault_and_the_api_that_waits_for_it_is_not() {
        let service = |name: &str, needs: Vec<String>| ServiceReport {
            name: name.into(),
            needs,
            instance: Some(Finding {
                verdict: Verdict::Fails,
                ..Finding::default()
            }),
            ..ServiceReport::default()
        };
        let own = HostReport {
            services: vec![
                service("cache", Vec::new()),
                service("api", vec!["cache".into()]),
            ],
            ..HostReport::default()
        };
        assert_eq!(
            [0, 1].map(|it| is_at_fault(&own, &own.services[it])),
            [true, false]
        );
    }
}
