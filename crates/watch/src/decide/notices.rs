//! Which messages the site's owner gets. Every host decides, and waits for those before it, so no host has to be elected.

use std::collections::BTreeMap;

use quorate_core::api::notice::{Notice, Notices};
use quorate_status::causes::{CLUSTER, Cause, Intent};

/// How long a cause lasts before it is told. Most failovers are over by then.
const WARNING_MS: i64 = 30_000;
const CRITICAL_MS: i64 = 10_000;
/// How long it is gone before its end is told.
const END_MS: i64 = 20_000;
/// A cause that returns within this time keeps coming back. After a few returns, its end is told ever later.
const RETURN_MS: i64 = 3_600_000;
const RETURNS_FREE: u32 = 4;
/// Planned work may leave a warning behind for this long.
const PLANNED_MS: i64 = 900_000;
/// A host waits this long for each one before it. That covers a message's time limit.
const TURN_MS: i64 = 20_000;
/// A message that no host could deliver is given up after a day.
const KEEP_MS: i64 = 86_400_000;

/// What a message says about a cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    Began,
    /// It has become critical.
    Worsened,
    Ended,
}

/// Something to tell.
#[derive(Debug, Clone)]
pub struct Item {
    pub event: Event,
    /// As it was last seen. Of an end, only the notice is known.
    pub cause: Cause,
    /// What to record once it is delivered.
    pub notice: Notice,
    /// How long the cause has lasted.
    pub lasted_ms: i64,
}

#[derive(Debug)]
struct Episode {
    cause: Cause,
    began_ms: i64,
    seen_ms: i64,
    critical_since_ms: Option<i64>,
    doubtful_since_ms: Option<i64>,
    excused_until_ms: i64,
    /// Since when it should have been told.
    due_ms: Option<i64>,
    /// The number of each channel's last message before it began, unless that left it open.
    told_before: BTreeMap<String, u64>,
}

/// What one host has seen.
#[derive(Debug, Default)]
pub struct Tracker {
    episodes: BTreeMap<String, Episode>,
    /// When each key was last seen, also as a consequence.
    seen_ms: BTreeMap<String, i64>,
    /// Since when this host has seen all problems. `None` without quorum.
    watches_since_ms: Option<i64>,
}

/// The key of a notice.
pub fn key(channel: &str, cause: &str) -> String {
    format!("{channel}: {cause}")
}

impl Tracker {
    /// `told` is what this host knows of all messages.
    pub fn observe(&mut self, causes: Vec<Cause>, has_quorum: bool, told: &Notices, now_ms: i64) {
        self.watches_since_ms = has_quorum.then(|| self.watches_since_ms.unwrap_or(now_ms));
        // A host that was cut off must not report that later: the others have.
        self.episodes
            .retain(|key, episode| match now_ms - episode.seen_ms {
                _ if key == CLUSTER && causes.iter().all(|cause| cause.key != CLUSTER) => false,
                gone_ms => {
                    gone_ms
                        < if episode.due_ms.is_some() {
                            KEEP_MS
                        } else {
                            END_MS
                        }
                }
            });
        self.seen_ms.retain(|_, at_ms| now_ms - *at_ms < KEEP_MS);
        for cause in causes
            .into_iter()
            .filter(|cause| has_quorum || cause.key == CLUSTER)
        {
            self.seen_ms.extend(
                cause
                    .consequence_keys
                    .iter()
                    .chain([&cause.key])
                    .map(|key| (key.clone(), now_ms)),
            );
            if self
                .episodes
                .get(&cause.key)
                .is_none_or(|episode| now_ms - episode.seen_ms >= END_MS)
            {
                let own = told.0.iter().filter(|(key, _)| {
                    key.split_once(": ")
                        .is_some_and(|(_, key)| key == cause.key)
                });
                let told_before = own
                    .map(|(key, notice)| (key.clone(), notice.number - u64::from(notice.is_open)))
                    .collect();
                let excused_until_ms = if matches!(cause.intent, Intent::Passing | Intent::Doubtful)
                {
                    now_ms + PLANNED_MS
                } else {
                    0
                };
                let episode = Episode {
                    cause: cause.clone(),
                    began_ms: now_ms,
                    seen_ms: now_ms,
                    critical_since_ms: None,
                    doubtful_since_ms: None,
                    excused_until_ms,
                    due_ms: None,
                    told_before,
                };
                self.episodes.insert(cause.key.clone(), episode);
            }
            let Some(episode) = self.episodes.get_mut(&cause.key) else {
                continue;
            };
            if cause.intent == Intent::Lasting {
                episode.excused_until_ms = now_ms + PLANNED_MS;
            }
            episode.critical_since_ms = (cause.is_critical && cause.intent == Intent::None)
                .then(|| episode.critical_since_ms.unwrap_or(now_ms));
            episode.doubtful_since_ms = (cause.intent == Intent::Doubtful)
                .then(|| episode.doubtful_since_ms.unwrap_or(now_ms));
            let has_lasted = |since_ms: Option<i64>, limit_ms| {
                since_ms.is_some_and(|since| now_ms - since >= limit_ms)
            };
            let is_due = has_lasted(episode.critical_since_ms, CRITICAL_MS)
                || has_lasted(episode.doubtful_since_ms, WARNING_MS)
                || now_ms >= episode.excused_until_ms.max(episode.began_ms + WARNING_MS);
            episode.due_ms = episode.due_ms.or(is_due.then_some(now_ms));
            (episode.cause, episode.seen_ms) = (cause, now_ms);
        }
    }

    /// What the host `own` should send now on a channel, if `rank` hosts come before it.
    pub fn due(
        &self,
        channel: &str,
        told: &Notices,
        own: &str,
        rank: u32,
        now_ms: i64,
    ) -> Vec<Item> {
        let waits_ms = |is_local: bool| {
            if is_local {
                0
            } else {
                TURN_MS * i64::from(rank)
            }
        };
        let mut items = Vec::new();
        for (name, episode) in &self.episodes {
            let (key, cause) = (key(channel, name), &episode.cause);
            let last = told.0.get(&key).cloned().unwrap_or_default();
            let is_told = last.is_open
                || last.number > episode.told_before.get(&key).copied().unwrap_or(0)
                    && now_ms - episode.seen_ms >= END_MS;
            let has_lasted = |since_ms: Option<i64>, limit_ms| {
                since_ms.is_some_and(|since| now_ms - since >= limit_ms + waits_ms(cause.is_local))
            };
            let (event, began_ms, returns) = match is_told {
                false if has_lasted(episode.due_ms, 0) => (
                    Event::Began,
                    episode.began_ms,
                    if now_ms - last.sent_ms < RETURN_MS {
                        last.returns + 1
                    } else {
                        0
                    },
                ),
                true if last.is_open
                    && !last.is_critical
                    && episode.seen_ms == now_ms
                    && has_lasted(episode.critical_since_ms, CRITICAL_MS) =>
                {
                    (Event::Worsened, last.began_ms, last.returns)
                }
                _ => continue,
            };
            let notice = Notice {
                number: last.number + 1,
                sent_ms: now_ms,
                began_ms,
                is_open: true,
                is_critical: cause.is_critical,
                code: cause.code.clone(),
                what: cause.what.clone(),
                seen_only_by: cause.is_local.then(|| own.to_owned()),
                returns,
            };
            items.push(Item {
                event,
                cause: cause.clone(),
                notice,
                lasted_ms: episode.seen_ms - began_ms,
            });
        }
        let prefix = key(channel, "");
        for (name, last) in told
            .0
            .iter()
            .filter_map(|(key, notice)| Some((key.strip_prefix(&prefix)?, notice)))
        {
            let Some(since_ms) = self.watches_since_ms.filter(|_| {
                last.is_open && last.seen_only_by.as_deref().is_none_or(|host| host == own)
            }) else {
                continue;
            };
            let gone_ms = self
                .seen_ms
                .get(name)
                .map_or(since_ms, |seen_ms| since_ms.max(*seen_ms));
            if now_ms - gone_ms
                >= (END_MS << last.returns.saturating_sub(RETURNS_FREE).min(7))
                    + waits_ms(last.seen_only_by.is_some())
            {
                let cause = Cause {
                    key: name.to_owned(),
                    code: last.code.clone(),
                    what: last.what.clone(),
                    is_critical: last.is_critical,
                    ..Cause::default()
                };
                let notice = Notice {
                    number: last.number + 1,
                    sent_ms: now_ms,
                    is_open: false,
                    ..last.clone()
                };
                items.push(Item {
                    event: Event::Ended,
                    cause,
                    notice,
                    lasted_ms: (gone_ms - last.began_ms).max(0),
                });
            }
        }
        items
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START_S: i64 = 1_000_000;

    fn cause(intent: Intent) -> Cause {
        Cause {
            key: "node a".to_owned(),
            intent,
            ..Cause::default()
        }
    }

    /// Three hosts for two hours. `causes` has those of each second, and `delivers` says which host's messages arrive then.
    fn play(
        causes: impl Fn(i64) -> Option<Cause>,
        delivers: impl Fn(u32, i64) -> bool,
    ) -> Vec<(i64, Event)> {
        let (mut hosts, mut told, mut sent) =
            (<[Tracker; 3]>::default(), Notices::default(), Vec::new());
        for second in (0..7200).step_by(5) {
            let now_ms = 1000 * (START_S + second);
            for (rank, tracker) in (0..).zip(&mut hosts) {
                tracker.observe(Vec::from_iter(causes(second)), true, &told, now_ms);
                for item in tracker
                    .due("mail", &told, "own", rank, now_ms)
                    .into_iter()
                    .filter(|_| delivers(rank, second))
                {
                    sent.push((second, item.event));
                    told.merge(&Notices(
                        [(key("mail", &item.cause.key), item.notice)].into(),
                    ));
                }
            }
        }
        sent
    }

    #[test]
    fn a_cause_that_lasts_gives_one_pair_whichever_host_can_send() {
        let lasts = |seconds| move |second| (second < seconds).then(|| cause(Intent::None));
        assert_eq!(play(lasts(25), |_, _| true), []);
        assert_eq!(
            play(lasts(60), |_, _| true),
            [(30, Event::Began), (75, Event::Ended)]
        );
        assert_eq!(
            play(lasts(300), |rank, _| rank == 2),
            [(70, Event::Began), (355, Event::Ended)]
        );
        assert_eq!(
            play(lasts(60), |_, second| second >= 600),
            [(600, Event::Began), (600, Event::Ended)]
        );
    }

    #[test]
    fn planned_work_is_told_only_if_it_leaves_a_problem_behind() {
        let standby = |until| {
            move |second| {
                (second < until).then(|| {
                    cause(if second < 3000 {
                        Intent::Lasting
                    } else {
                        Intent::None
                    })
                })
            }
        };
        assert_eq!(play(standby(3300), |_, _| true), []);
        assert_eq!(play(standby(7200), |_, _| true), [(3895, Event::Began)]);
        assert_eq!(
            play(
                |second| (second < 300).then(|| cause(Intent::Passing)),
                |_, _| true
            ),
            []
        );
    }

    #[test]
    fn a_stopped_daemon_is_told_only_if_its_host_keeps_running() {
        let stopped = |second| (second < 100).then(|| cause(Intent::Doubtful));
        assert_eq!(
            play(stopped, |_, _| true),
            [(30, Event::Began), (115, Event::Ended)]
        );
        let rebooted = |second| match second {
            0..20 | 300..320 => Some(cause(Intent::Doubtful)),
            20..300 => Some(cause(Intent::Passing)),
            _ => None,
        };
        assert_eq!(play(rebooted, |_, _| true), []);
    }

    #[test]
    fn a_cause_that_becomes_critical_is_told_once_more() {
        let sent = play(
            |second| {
                Some(Cause {
                    is_critical: second >= 100,
                    ..cause(Intent::None)
                })
            },
            |_, _| true,
        );
        assert_eq!(sent, [(30, Event::Began), (110, Event::Worsened)]);
    }

    #[test]
    fn a_cause_that_keeps_coming_back_does_not_flood() {
        let sent = play(
            |second| (second % 120 < 60).then(|| cause(Intent::None)),
            |_, _| true,
        );
        assert!(
            sent.len() <= 14 && sent.chunks(2).all(|pair| pair[0].1 == Event::Began),
            "{sent:?}"
        );
    }

    #[test]
    fn without_quorum_only_that_is_told_and_nothing_ends() {
        let (mut tracker, mut told) = (Tracker::default(), Notices::default());
        told.0.insert(
            key("mail", "node b"),
            Notice {
                number: 1,
                is_open: true,
                ..Notice::default()
            },
        );
        for now_ms in (0..=60_000).step_by(5000) {
            tracker.observe(
                vec![
                    cause(Intent::None),
                    Cause {
                        key: CLUSTER.to_owned(),
                        ..Cause::default()
                    },
                ],
                false,
                &told,
                now_ms,
            );
        }
        assert_eq!(
            Vec::from_iter(
                tracker
                    .due("mail", &told, "own", 0, 60_000)
                    .into_iter()
                    .map(|item| item.cause.key)
            ),
            [CLUSTER]
        );
    }
}
