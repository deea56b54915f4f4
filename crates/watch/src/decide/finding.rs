//! What follows from one more attempt of a probe.

use quorate_core::api::service::{Finding, Verdict};
use quorate_probe::Failure;

/// An instance gets this long after its start for its first answer.
const START_MS: i64 = 120_000;
/// Half of an API's deadline. The other probes have failed by then.
const SLOW_MS: u64 = 5_000;
const TEXT_CHARS_MAX: usize = 200;

pub struct Attempt {
    pub result: Result<(), Failure>,
    pub began_wall_ms: i64,
    pub took_ms: i64,
    /// It waited for longer than a service that works lets it.
    pub is_late: bool,
    /// When the instance was started. `None` at the virtual address.
    pub started_wall_ms: Option<i64>,
}

/// A service's own words, made fit for a report and a terminal.
pub fn one_line(text: &str) -> String {
    String::from_iter(text.trim().chars().take(TEXT_CHARS_MAX)).replace(char::is_control, " ")
}

pub fn after(before: Option<&Finding>, attempt: &Attempt) -> Finding {
    let (began_ms, now_ms) = (
        attempt.began_wall_ms,
        attempt.began_wall_ms + attempt.took_ms,
    );
    let is_starting = before.is_none_or(|it| it.verdict == Verdict::Starting)
        && attempt
            .started_wall_ms
            .is_some_and(|it| (0..START_MS).contains(&(now_ms - it)));
    let mut next = before.cloned().unwrap_or(Finding {
        since_wall_ms: began_ms,
        ..Finding::default()
    });
    let failed_ms = next.is_failure().then_some(next.since_wall_ms);
    let was_answering = next.answers();
    next.verdict = match &attempt.result {
        Ok(()) => Verdict::Answers,
        Err(Failure::Fails(_)) if is_starting => Verdict::Starting,
        Err(Failure::Fails(_)) => Verdict::Fails,
        Err(Failure::Blocked(_)) => Verdict::Blocked,
        Err(Failure::Rejected(_)) => Verdict::Rejected,
    };
    match (&attempt.result, failed_ms) {
        (Ok(()), Some(from_ms)) => {
            (next.gap, next.since_wall_ms) = (Some((from_ms, now_ms)), now_ms);
        }
        (Ok(()), None) if attempt.is_late => {
            (next.gap, next.since_wall_ms) = (Some((began_ms, now_ms)), now_ms);
            next.error = format!("the answer took {} ms", attempt.took_ms);
        }
        (Ok(()), None) => {}
        (Err(failure), _) => {
            next.error = one_line(failure.text());
            if was_answering || failed_ms.is_some() != next.is_failure() {
                next.since_wall_ms = began_ms;
            }
        }
    }
    next.slow_ms =
        Some(attempt.took_ms.unsigned_abs()).filter(|it| attempt.result.is_ok() && *it > SLOW_MS);
    // The clock may have been set back.
    next.since_wall_ms = next.since_wall_ms.min(now_ms);
    next
}

/// What a client gets that can use any of several entrances. Its latest gap is what theirs have in common.
pub fn of_any<'a>(all: impl Iterator<Item = &'a Finding> + Clone) -> Option<Finding> {
    let working = all.clone().filter(|finding| !finding.is_failure());
    let Some(best) = working.min_by_key(|finding| (!finding.answers(), finding.since_wall_ms))
    else {
        return all
            .max_by_key(|finding| finding.since_wall_ms)
            .map(|last| Finding {
                gap: None,
                ..last.clone()
            });
    };
    let gap = all
        .clone()
        .try_fold((i64::MIN, i64::MAX), |(from_ms, to_ms), finding| {
            let open = finding
                .is_failure()
                .then_some((finding.since_wall_ms, i64::MAX));
            let (own_from_ms, own_to_ms) = open.or(finding.gap)?;
            Some((from_ms.max(own_from_ms), to_ms.min(own_to_ms)))
        });
    Some(Finding {
        gap: gap.filter(|(from_ms, to_ms)| from_ms < to_ms),
        ..best.clone()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_of_several_entrances_wait_only_while_all_fail() {
        let back = |from_ms, to_ms| Finding {
            since_wall_ms: to_ms,
            gap: Some((from_ms, to_ms)),
            ..Finding::default()
        };
        let failing = |since_wall_ms| Finding {
            verdict: Verdict::Fails,
            since_wall_ms,
            ..Finding::default()
        };
        let of = |all: &[Finding]| {
            of_any(all.iter()).map(|any| (any.answers(), any.since_wall_ms, any.gap))
        };
        assert_eq!(of(&[]), None);
        assert_eq!(
            of(&[failing(10), Finding::default()]),
            Some((true, 0, None))
        );
        assert_eq!(of(&[failing(10), failing(12)]), Some((false, 12, None)));
        assert_eq!(
            of(&[failing(10), back(12, 20), back(11, 25)]),
            Some((true, 20, Some((12, 20))))
        );
        assert_eq!(of(&[failing(30), back(12, 20)]), Some((true, 20, None)));
    }

    #[test]
    fn a_slow_answer_is_noted_until_the_next_one() {
        let answer = |took_ms| Attempt {
            result: Ok(()),
            began_wall_ms: 0,
            took_ms,
            is_late: false,
            started_wall_ms: None,
        };
        let slow = after(None, &answer(8000));
        assert_eq!((slow.verdict, slow.slow_ms), (Verdict::Answers, Some(8000)));
        assert_eq!(after(Some(&slow), &answer(100)).slow_ms, None);
    }

    /// Each attempt has its beginning, and whether it succeeds. The instance has started at 0.
    fn play(attempts: &[(i64, bool)]) -> Finding {
        let step = |before: Option<Finding>, &(began_wall_ms, succeeds): &(i64, bool)| {
            let result = if succeeds {
                Ok(())
            } else {
                Err(Failure::Fails("no\n\x1b".into()))
            };
            let attempt = Attempt {
                result,
                began_wall_ms,
                took_ms: 1,
                is_late: false,
                started_wall_ms: Some(0),
            };
            Some(after(before.as_ref(), &attempt))
        };
        attempts.iter().fold(None, step).unwrap()
    }

    #[test]
    fn a_gap_lasts_from_the_first_failed_attempt_to_the_next_answer() {
        let finding = play(&[(0, true), (10, false), (20, false), (30, true), (40, true)]);
        assert_eq!(
            (finding.gap, finding.since_wall_ms, finding.error.trim()),
            (Some((10, 31)), 31, "no")
        );
    }

    #[test]
    fn an_instance_is_starting_until_its_first_answer_but_not_for_ever() {
        assert_eq!(
            play(&[(0, false), (9000, false)]).verdict,
            Verdict::Starting
        );
        assert_eq!(play(&[(0, true), (9000, false)]).verdict, Verdict::Fails);
        assert_eq!(
            play(&[(0, false), (START_MS, false)]).verdict,
            Verdict::Fails
        );
    }
}
