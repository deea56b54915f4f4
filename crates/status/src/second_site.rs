//! This site and its second site: their roles, the standby's lag, and what the loss of the primary would cost.

use quorate_core::api::pair::{PairReport, PairRole};
use quorate_problem::{Code, Fix, Problem, Subject, fix};
use serde::Serialize;

use crate::duration::{brief, show};
use crate::services::Reports;
use crate::when;

/// A failover of the other site takes less.
const SILENCE_MAX_MS: u64 = 15_000;
/// A switch takes less.
const SWITCH_MAX_MS: u64 = 10_000;
const LAG_MAX_MS: u64 = 60_000;

/// What a site does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// It takes writes.
    Primary,
    /// It has stopped its writes for a switch.
    Switching,
    /// It is becoming a standby.
    Seeding,
    /// It applies the primary's transactions.
    Standby,
}

impl From<PairRole> for Role {
    fn from(role: PairRole) -> Self {
        match role {
            PairRole::Primary => Self::Primary,
            PairRole::Switching => Self::Switching,
            PairRole::Seeding => Self::Seeding,
            PairRole::Standby => Self::Standby,
        }
    }
}

/// The pair, as this site's writer has last reported it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SecondSite {
    /// The other site's name.
    pub other: String,
    /// This site's role.
    pub role: Role,
    /// `None` while the other site does not answer.
    pub other_role: Option<Role>,
    /// By how much the standby's data is behind.
    pub lag_ms: Option<u64>,
    /// The time whose writes the standby has not received.
    pub loss_ms: Option<u64>,
    /// The standby has received all that the primary committed before this time.
    pub received_ms: Option<i64>,
    /// The same for what it has applied.
    pub applied_ms: Option<i64>,
    /// For how long the standby holds each transaction back.
    pub delay_s: u32,
    /// When the sites were last compared.
    pub compared_ms: Option<i64>,
    /// How many tables that has covered.
    pub compared_tables: u32,
    /// The first few objects that differed.
    pub differences: Vec<String>,
    /// What needs an operator.
    #[serde(skip)]
    pub problems: Vec<Problem>,
}

impl SecondSite {
    /// `None` if no writer has reported one.
    pub fn of(reports: &Reports<'_>) -> Option<Self> {
        let all = reports
            .all
            .iter()
            .filter_map(|(_, received)| Some((received, received.report.pair.as_deref()?)));
        let (received, report) = all.max_by_key(|(received, _)| received.wall_ms)?;
        Some(Self::at(
            report,
            reports.now_ms.saturating_add(received.offset_ms()),
        ))
    }

    /// `now_ms` is on the writer's clock.
    fn at(report: &PairReport, now_ms: i64) -> Self {
        // Without the link the times stand still. With it, they have moved on since the report.
        let until_ms = if report.other_role.is_some() {
            report.measured_ms
        } else {
            now_ms
        };
        let behind = |at_ms: i64| u64::try_from(until_ms.saturating_sub(at_ms)).unwrap_or(0);
        let (progress, comparison) = (
            report.progress,
            report.comparison.clone().unwrap_or_default(),
        );
        let mut pair = Self {
            other: report.other.clone(),
            role: report.role.into(),
            other_role: report.other_role.map(Role::from),
            lag_ms: progress.map(|progress| behind(progress.applied_ms)),
            loss_ms: progress.map(|progress| behind(progress.received_ms)),
            received_ms: progress.map(|progress| progress.received_ms),
            applied_ms: progress.map(|progress| progress.applied_ms),
            delay_s: progress.map_or(0, |progress| progress.delay_s),
            compared_ms: report
                .comparison
                .as_ref()
                .map(|comparison| comparison.at_ms),
            compared_tables: comparison.tables,
            differences: comparison.differences,
            problems: Vec::new(),
        };
        pair.problems = pair.problems_in(report, now_ms);
        pair
    }

    fn is_standby(&self) -> bool {
        matches!(self.role, Role::Seeding | Role::Standby)
    }

    fn problems_in(&self, report: &PairReport, now_ms: i64) -> Vec<Problem> {
        let problem =
            |code, why: String, fix: Fix| Problem::new(code, Subject::SecondSite, why, fix);
        let age_ms = |at_ms: i64| u64::try_from(now_ms.saturating_sub(at_ms)).unwrap_or(0);
        let (other, roles) = (&self.other, [Some(self.role), self.other_role]);
        let standby = if self.is_standby() {
            "this site"
        } else {
            other
        };
        let mut all = Vec::new();

        let lacks_primary = self.role == Role::Switching
            || self.is_standby()
                && self
                    .other_role
                    .is_some_and(|role| matches!(role, Role::Seeding | Role::Standby));
        if lacks_primary && age_ms(report.since_ms) >= SWITCH_MAX_MS {
            all.push(match self.role {
                Role::Switching => problem(
                    Code::NoPrimarySite,
                    format!("this site has stopped its writes for a switch, and has not heard whether {other} has taken over"),
                    fix!("the switch is finished or undone when {other} answers; if you know that {other} takes no writes and will not return soon, run {}", LastResort "quorate database promote"),
                ),
                _ => problem(
                    Code::NoPrimarySite,
                    format!("neither this site nor {other} is the primary"),
                    fix!("run {} on the site with the later data", LastResort "quorate database promote"),
                ),
            }.critical_if(true));
        }
        if self.other_role.is_none() && age_ms(report.heard_ms) >= SILENCE_MAX_MS {
            let cause = report
                .link_error
                .clone()
                .unwrap_or_else(|| "its database has no writer".to_owned());
            let fix = match self.role {
                Role::Standby => {
                    fix!("check {other} and the link; if {other} is lost, run {}", LastResort "quorate database promote")
                }
                _ => fix!(
                    "check {other} and the link; if {other} is not built yet, run `quorate up` with its site file"
                ),
            };
            all.push(problem(
                Code::OtherSiteUnreachable,
                format!(
                    "{other} has not answered for {}: {cause}",
                    show(age_ms(report.heard_ms))
                ),
                fix,
            ));
        } else if report.is_other_database {
            let fix = fix!(
                "run `quorate database reseed` on the standby; if both sites are primaries, build one again with follow = true"
            );
            all.push(problem(Code::StandbyMissing, format!("the database of {other} is no copy of this site's, so the sites ignore each other"), fix));
        } else if let Some(trouble) = &report.trouble {
            let fix = Some(trouble.help.clone()).filter(|help| !help.is_empty());
            let fix = fix.unwrap_or_else(|| format!("it continues when the cause is gone; see `journalctl -u quorate-watch` on the writer of {}", trouble.site));
            all.push(problem(
                Code::StandbyStopped,
                format!("on {}: {}", trouble.site, trouble.message),
                fix.into(),
            ));
        } else if roles.contains(&Some(Role::Seeding)) && age_ms(report.since_ms) >= SWITCH_MAX_MS {
            all.push(problem(
                Code::StandbyMissing,
                format!("{standby} is getting a copy of the data, and cannot take over yet"),
                fix!("wait"),
            ));
        } else if let Some(lag_ms) = self
            .lag_ms
            .filter(|lag_ms| *lag_ms > u64::from(self.delay_s) * 1000 + LAG_MAX_MS)
        {
            let fix = fix!(
                "it catches up when the primary writes less than the standby can apply; compare their disks and processors"
            );
            all.push(problem(
                Code::StandbyBehind,
                format!("{standby} is {} behind", show(lag_ms)),
                fix,
            ));
        }

        let allowed_ms = (2 * u64::from(report.compare_every_s) + u64::from(self.delay_s)) * 1000;
        if !self.differences.is_empty() {
            let fix = fix!(
                "run `quorate database reseed` on the standby, or correct it and run `quorate database compare` there"
            );
            all.push(problem(
                Code::StandbyDiffers,
                format!("the sites differ in {}", self.differences.join(", ")),
                fix,
            ));
        } else if all.is_empty()
            && report.compare_every_s > 0
            && age_ms(self.compared_ms.unwrap_or(report.since_ms)) > allowed_ms
        {
            let fix = fix!(
                "run `quorate database compare` on the standby; `journalctl -u quorate-watch` on its writer says why comparisons fail"
            );
            all.push(problem(
                Code::StandbyUnproven,
                "the sites have not been compared for more than two periods".to_owned(),
                fix,
            ));
        }
        all
    }

    /// The roles, in one sentence.
    pub fn headline(&self) -> String {
        let other = &self.other;
        let lag = self
            .lag_ms
            .map(|lag_ms| format!(", {} behind", brief(lag_ms)))
            .unwrap_or_default();
        let delay = if self.delay_s == 0 {
            String::new()
        } else {
            format!(" (delay {})", show(u64::from(self.delay_s) * 1000))
        };
        match (self.role, self.other_role) {
            (Role::Standby, Some(_)) => {
                format!("This site is CLOSED TO WRITES. It is the standby of {other}{lag}{delay}.")
            }
            (Role::Standby, None) => format!(
                "This site is CLOSED TO WRITES. It is the standby of {other}, which does not answer."
            ),
            (Role::Seeding, _) => format!(
                "This site is CLOSED TO WRITES. It is becoming the standby of {other}, and its data may be incomplete."
            ),
            (Role::Switching, _) => {
                format!("This site is CLOSED TO WRITES. It is switching to {other}.")
            }
            (Role::Primary, Some(Role::Standby)) => {
                format!("This site is the primary. Its standby is {other}{lag}{delay}.")
            }
            (Role::Primary, Some(_)) => {
                format!("This site is the primary. Its second site, {other}, does not follow it.")
            }
            (Role::Primary, None) => {
                format!("This site is the primary. Its second site, {other}, does not answer.")
            }
        }
    }

    /// For `quorate status`.
    pub(crate) fn summary(&self, now_ms: i64) -> String {
        let primary = if self.is_standby() {
            &self.other
        } else {
            "this site"
        };
        let loss = self
            .loss_ms
            .map_or("an unknown amount".to_owned(), |loss_ms| {
                format!("the writes of up to {}", brief(loss_ms))
            });
        let comparison = match self.compared_ms {
            None => "not yet".to_owned(),
            Some(at_ms) if self.differences.is_empty() => format!(
                "{} ago, {} tables equal",
                when::ago(now_ms, at_ms),
                self.compared_tables
            ),
            Some(at_ms) => format!("{} ago, and the data differs", when::ago(now_ms, at_ms)),
        };
        format!(
            "{}\n  Lost if {primary} failed now: {loss}\n  Compared: {comparison}\n\n",
            self.headline()
        )
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::pair::{PairComparison, PairProgress};

    use super::*;

    const NOW_MS: i64 = 1_000_000;

    fn following() -> PairReport {
        PairReport {
            other: "west".to_owned(),
            other_role: Some(PairRole::Standby),
            measured_ms: NOW_MS,
            heard_ms: NOW_MS,
            progress: Some(PairProgress {
                applied_ms: NOW_MS - 300_400,
                received_ms: NOW_MS - 400,
                delay_s: 300,
            }),
            comparison: Some(PairComparison {
                at_ms: NOW_MS - 60_000,
                tables: 12,
                differences: Vec::new(),
            }),
            compare_every_s: 600,
            ..PairReport::default()
        }
    }

    fn codes(report: &PairReport, later_ms: i64) -> Vec<Code> {
        SecondSite::at(report, NOW_MS + later_ms)
            .problems
            .iter()
            .map(|problem| problem.code)
            .collect()
    }

    #[test]
    fn a_delay_is_neither_a_loss_nor_a_problem() {
        let pair = SecondSite::at(&following(), NOW_MS + 9000);
        assert_eq!(
            (pair.lag_ms, pair.loss_ms, pair.problems),
            (Some(300_400), Some(400), Vec::new())
        );
    }

    #[test]
    fn without_the_link_the_loss_grows_and_becomes_a_problem() {
        let report = PairReport {
            other_role: None,
            ..following()
        };
        assert_eq!(SecondSite::at(&report, NOW_MS + 9000).loss_ms, Some(9400));
        assert_eq!(
            (codes(&report, 9000), codes(&report, 20_000)),
            (Vec::new(), vec![Code::OtherSiteUnreachable])
        );
    }

    #[test]
    fn a_switch_that_hangs_is_critical_and_an_old_comparison_proves_nothing() {
        let switching = PairReport {
            role: PairRole::Switching,
            since_ms: NOW_MS,
            ..following()
        };
        assert_eq!(codes(&switching, 2000), []);
        assert!(SecondSite::at(&switching, NOW_MS + 11_000).problems[0].is_critical());
        assert_eq!(codes(&following(), 1_500_000), [Code::StandbyUnproven]);
    }
}
