//! The standby's part of the loop: it applies transactions, and compares the sites.

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use quorate_backup::{log, now_ms};
use quorate_mariadb::Database;

use super::{Driver, IDLE, Other};
use crate::Result;
use crate::compare::Comparing;
use crate::follower::{Bounds, Follower};
use crate::record::{Record, Role};
use crate::store::Stored;

const COMPARE_AGAIN: Duration = Duration::from_secs(30);

impl Driver {
    fn follower(&mut self, record: &Record) -> Result<&mut Follower> {
        let running = self.follower.take().filter(|follower| {
            !follower.spool().is_closed() && follower.spool().received().term == record.applied.term
        });
        Ok(self
            .follower
            .insert(running.map_or_else(|| Follower::start(self.site, record), Ok)?))
    }

    fn has_other_series(&self, other: &Other) -> bool {
        other
            .report
            .as_ref()
            .is_none_or(|report| report.series != self.series)
    }

    pub(super) fn apply_the_rest(&mut self, stored: &mut Stored, other: &Other) -> Result {
        let has_other_series = self.has_other_series(other);
        let follower = self.follower(&stored.record)?;
        follower.stop_receiving();
        while follower.apply(stored, Bounds::default(), has_other_series)? {}
        Ok(())
    }

    pub(super) fn follow(
        &mut self,
        database: &mut Database,
        stored: &mut Stored,
        other: &Other,
    ) -> Result<Duration> {
        let role = other
            .report
            .as_ref()
            .map(|report| report.record.role)
            .filter(|_| other.is_heard);
        let is_switching = role.is_some_and(Role::is_switching);
        self.compare(database, stored, role == Some(Role::Primary))?;
        let bounds = Bounds {
            delay_s: if is_switching {
                0
            } else {
                self.site.settings.delay_s
            },
            pause_at: self.comparing.as_ref().and_then(Comparing::pause_at),
        };
        let has_other_series = self.has_other_series(other);
        let has_applied = self
            .follower(&stored.record)?
            .apply(stored, bounds, has_other_series)?;
        Ok(if has_applied { Duration::ZERO } else { IDLE })
    }

    /// Begins, continues or ends a comparison. One that fails is repeated, and `status` shows if none succeeds.
    fn compare(&mut self, database: &mut Database, stored: &mut Stored, may_begin: bool) -> Result {
        let period_ms = i64::from(self.site.settings.compare_every_s) * 1000;
        let is_old = period_ms > 0
            && stored
                .record
                .comparison
                .as_ref()
                .is_none_or(|last| now_ms() - last.at_ms >= period_ms);
        let is_due =
            may_begin && (is_old || self.is_comparison_asked) && Instant::now() >= self.compare_at;
        let Some(comparing) = self
            .comparing
            .take()
            .map(Ok)
            .or_else(|| is_due.then(|| Comparing::begin(self.site)))
        else {
            return Ok(());
        };
        let accounts = self
            .follower
            .as_ref()
            .and_then(|follower| follower.accounts.as_ref());
        match comparing.and_then(|comparing| {
            comparing.advance(self.site, stored.record.applied.number, accounts)
        }) {
            Ok(ControlFlow::Continue(comparing)) => self.comparing = Some(comparing),
            Ok(ControlFlow::Break(comparison)) => {
                self.is_comparison_asked = false;
                let record = Record {
                    comparison: Some(comparison),
                    ..stored.record.clone()
                };
                self.save(database, stored, record)?;
            }
            Err(error) => {
                log(format!(
                    "Second site: the comparison has failed, and will be repeated: {error}."
                ));
                self.compare_at = Instant::now() + COMPARE_AGAIN;
            }
        }
        Ok(())
    }
}
