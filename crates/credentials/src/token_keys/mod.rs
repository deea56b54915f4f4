//! Keystone's Fernet keys. Each period's key is derived from a seed, so every controller computes the same keys without asking the others.
//!
//! Keystone accepts the keys of all files in its directory, and signs with that of the highest number.

#[cfg(test)]
mod tests;

use std::num::NonZeroU32;

use ring::hmac;
use serde::{Deserialize, Serialize};

/// A controller accepts the keys of this many coming periods, so it may be that late.
const PERIODS_AHEAD: i64 = 2;
/// Without this file, `keystone-manage fernet_setup` would replace the keys.
const STAGED: u64 = 0;

/// Which key applies when. It has no `Debug`, so that it cannot be logged.
#[derive(Clone, Serialize, Deserialize)]
pub struct Schedule {
    /// The secret from which the keys are derived.
    pub seed: String,
    /// How long one key signs.
    pub period_s: NonZeroU32,
    /// How long a key is accepted afterwards.
    pub retention_s: u32,
}

/// A file in Keystone's directory.
#[derive(Debug, Clone)]
pub struct Stored {
    /// Its name.
    pub number: u64,
    /// Its content.
    pub key: String,
    /// When it was last written, in Unix time.
    pub written_s: i64,
}

/// A change of one file.
#[derive(Debug, PartialEq, Eq)]
pub enum Edit {
    /// Creates or replaces it, atomically.
    Write(u64, String),
    /// Deletes it.
    Remove(u64),
}

/// How far to go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Goal {
    /// Accept the schedule's keys, and keep signing as before. All controllers do this before any follows a new schedule.
    Accept,
    /// Also sign with the current key, and drop expired ones.
    Follow,
}

impl Schedule {
    fn period(&self, at_s: i64) -> i64 {
        at_s.div_euclid(self.period_s.get().into())
    }

    fn start_s(&self, period: i64) -> i64 {
        period * i64::from(self.period_s.get())
    }

    /// Running sites depend on this derivation. It must not change.
    fn key(&self, period: i64) -> String {
        let seed = hmac::Key::new(hmac::HMAC_SHA256, self.seed.as_bytes());
        let label = format!("fernet {} {period}", self.period_s);
        data_encoding::BASE64URL.encode(hmac::sign(&seed, label.as_bytes()).as_ref())
    }

    /// When a controller that followed the schedule at `now_s` must do so again.
    pub fn next_s(&self, now_s: i64) -> i64 {
        self.start_s(self.period(now_s) + 1)
    }

    /// When the others sign with a key that it does not have.
    pub fn ends_s(&self, now_s: i64) -> i64 {
        self.start_s(self.period(now_s) + 1 + PERIODS_AHEAD)
    }

    /// The changes, in an order in which no token becomes invalid and no untried key signs.
    pub fn edits(&self, stored: &[Stored], now_s: i64, goal: Goal) -> Vec<Edit> {
        let (now, retention_s) = (self.period(now_s), i64::from(self.retention_s));
        let periods = self.period(now_s - retention_s)..=now + PERIODS_AHEAD;
        let wanted = Vec::from_iter(periods.map(|period| self.key(period)));
        let highest = stored.iter().max_by_key(|it| it.number);
        let signing = match (goal, highest) {
            (Goal::Follow, _) => self.key(now),
            (Goal::Accept, Some(highest)) => highest.key.clone(),
            (Goal::Accept, None) => return Vec::new(),
        };
        let (staged, kept): (Vec<_>, Vec<_>) = stored.iter().partition(|it| it.number == STAGED);
        let mut missing = Vec::from_iter(wanted.iter().chain(staged.iter().map(|it| &it.key)));
        missing.retain(|key| **key != signing && kept.iter().all(|it| it.key != **key));

        let mut edits = Vec::new();
        // Keys of another origin stay for the whole retention after the last of them has signed.
        let ends_other = highest.is_some_and(|it| !wanted.contains(&it.key));
        if ends_other && goal == Goal::Follow {
            edits.extend(kept.iter().map(|it| Edit::Write(it.number, it.key.clone())));
        }
        if !missing.is_empty() || highest.is_none_or(|it| it.key != signing) {
            let first = highest.map_or(STAGED, |it| it.number) + 1;
            let top = first + missing.len() as u64;
            edits.push(Edit::Write(top, signing));
            edits.extend(
                (first..)
                    .zip(missing)
                    .map(|(number, key)| Edit::Write(number, key.clone())),
            );
        }
        if goal == Goal::Accept {
            return edits;
        }
        let next = self.key(now + 1);
        if staged.iter().all(|it| it.key != next) {
            edits.push(Edit::Write(STAGED, next));
        }
        let is_spare = |file: &&&Stored| {
            let is_copy = |it: &&Stored| it.key == file.key && it.number > file.number;
            let is_needed = wanted.contains(&file.key) && !kept.iter().any(is_copy);
            !ends_other && !is_needed && file.written_s < now_s - retention_s
        };
        edits.extend(
            kept.iter()
                .filter(is_spare)
                .map(|it| Edit::Remove(it.number)),
        );
        edits
    }
}
