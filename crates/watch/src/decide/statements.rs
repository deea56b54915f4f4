//! Adds up samples of the running statements.

use std::collections::{BTreeMap, VecDeque};

use quorate_core::api::database::CostlyStatement;

const MINUTES: usize = 60;
const FORMS_IN_MINUTE_MAX: usize = 200;

#[derive(Debug, Clone, Copy, Default)]
struct Cost {
    total_ms: u64,
    longest_s: u64,
}

#[derive(Debug, Default)]
struct Minute {
    sampled_ms: u64,
    /// By database and statement.
    costs: BTreeMap<(String, String), Cost>,
}

/// The last hour.
#[derive(Debug, Default)]
pub struct Profile {
    minutes: VecDeque<Minute>,
}

impl Profile {
    /// Each of the statements is taken to have run since the sample before. It comes with its database and its seconds so far.
    pub fn add<'a>(
        &mut self,
        interval_ms: u64,
        running: impl Iterator<Item = (&'a str, &'a str, u64)>,
    ) {
        if self
            .minutes
            .back()
            .is_none_or(|minute| minute.sampled_ms >= 60_000)
        {
            self.minutes
                .drain(..self.minutes.len().saturating_sub(MINUTES - 1));
            self.minutes.push_back(Minute::default());
        }
        let Some(minute) = self.minutes.back_mut() else {
            return;
        };
        minute.sampled_ms += interval_ms;
        for (database, statement, seconds) in running {
            let key = (database.to_owned(), statement.to_owned());
            let key = if minute.costs.len() < FORMS_IN_MINUTE_MAX || minute.costs.contains_key(&key)
            {
                key
            } else {
                (String::new(), "other statements".to_owned())
            };
            let cost = minute.costs.entry(key).or_default();
            *cost = Cost {
                total_ms: cost.total_ms + interval_ms,
                longest_s: cost.longest_s.max(seconds),
            };
        }
    }

    pub fn sampled_s(&self) -> u32 {
        (self
            .minutes
            .iter()
            .map(|minute| minute.sampled_ms)
            .sum::<u64>()
            / 1000)
            .try_into()
            .unwrap_or(u32::MAX)
    }

    /// The most costly first.
    pub fn top(&self, count: usize) -> Vec<CostlyStatement> {
        let mut sums = BTreeMap::<_, Cost>::new();
        for (key, cost) in self.minutes.iter().flat_map(|minute| &minute.costs) {
            let sum = sums.entry(key).or_default();
            *sum = Cost {
                total_ms: sum.total_ms + cost.total_ms,
                longest_s: sum.longest_s.max(cost.longest_s),
            };
        }
        let mut all = Vec::from_iter(sums);
        all.sort_by_key(|(_, cost)| std::cmp::Reverse(cost.total_ms));
        let costly = |((database, statement), cost): (&(String, String), Cost)| CostlyStatement {
            statement: statement.clone(),
            database: database.clone(),
            total_ms: cost.total_ms,
            longest_s: cost.longest_s,
        };
        all.into_iter().take(count).map(costly).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_short_statements_can_outweigh_a_long_one_and_an_hour_is_kept() {
        let mut profile = Profile::default();
        profile.add(500, [("shop", "old", 9)].into_iter());
        for sample in 0..7400 {
            let long = (sample >= 7380).then_some(("shop", "long", 10));
            profile.add(
                500,
                (sample % 10 == 0)
                    .then_some(("shop", "short", 0))
                    .into_iter()
                    .chain(long),
            );
        }
        assert_eq!(
            Vec::from_iter(profile.top(5).into_iter().map(|costly| costly.statement)),
            ["short", "long"]
        );
        assert!((3540..=3600).contains(&profile.sampled_s()));
    }
}
