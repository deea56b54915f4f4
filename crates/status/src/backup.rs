//! The state of the database's backups, for `status` and the metrics. Of several nodes' reports, the newest counts.

pub mod memory;

use std::collections::BTreeMap;

pub use quorate_core::api::database::{Restorable, RestorableSpan};
use quorate_core::state::ClusterState;
use quorate_problem::{Code, Problem, Subject, fix};
use serde::{Deserialize, Serialize};

use crate::{duration, sections, when};

/// The resource and systemd unit that archives the binary log.
pub const ARCHIVE_RESOURCE: &str = "quorate-backup-archive";
/// The resource and systemd unit that runs the scheduled jobs.
pub const JOBS_RESOURCE: &str = "quorate-backup-jobs";

/// An archive that is this far behind is a problem. An idle one on a remote of rclone is confirmed once a minute.
const BEHIND_MS: i64 = 120_000;
/// A job is overdue after twice its period and this time.
const GRACE_MS: i64 = 600_000;

/// What the archiver reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ArchiveReport {
    /// When it reported.
    pub at_ms: i64,
    /// The timeline that it writes.
    pub timeline: Option<u32>,
    /// Why the timeline before it ended.
    pub reason: Option<String>,
    /// The last archived transaction.
    pub gtid: Option<String>,
    /// Every transaction that was committed before this time is archived.
    pub complete_ms: Option<i64>,
    /// Why it cannot archive.
    pub error: Option<String>,
}

/// A base backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Backup {
    /// When it finished.
    pub at_ms: i64,
    /// Its timeline.
    pub timeline: u32,
    /// Its last transaction.
    pub gtid: String,
    /// Where it was taken.
    pub node: String,
    /// Its size at the destination.
    pub bytes: u64,
    /// How long it took.
    pub took_ms: u64,
}

/// A restore test that succeeded. The destination stores it too.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Test {
    /// When it finished.
    pub at_ms: i64,
    /// The timeline of its base backup.
    pub timeline: u32,
    /// When that backup began.
    pub base_ms: i64,
    /// The transaction at which the data was compared.
    pub gtid: String,
    /// How long the restore took, without the comparison.
    pub restore_ms: u64,
    /// How many tables were compared.
    pub tables: usize,
}

/// What the destination held when it was last read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Contents {
    /// The newest base backup.
    pub last_backup: Option<Backup>,
    /// The beginning of the newest span that can be restored.
    pub restorable_from_ms: Option<i64>,
    /// The last restore test that succeeded.
    pub last_test: Option<Test>,
    /// Why a test has failed since.
    pub test_failure: Option<String>,
    /// A file that is missing or damaged.
    pub damage: Option<String>,
}

/// A scheduled job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Job {
    /// Reading the destination.
    Read,
    /// A base backup.
    Backup,
    /// Saving the site's files.
    Site,
    /// A restore test.
    Test,
    /// Removing what has expired.
    Retention,
    /// The site's housekeeping.
    Housekeeping,
}

impl Job {
    /// What its failure means.
    pub fn failure(self) -> &'static str {
        match self {
            Self::Read => "the backups cannot be read",
            Self::Backup => "the base backup failed",
            Self::Site => "the site's files were not saved completely",
            Self::Test => "the restore test failed",
            Self::Retention => "expired backups were not removed",
            Self::Housekeeping => "the housekeeping failed",
        }
    }

    fn code(self) -> Code {
        match self {
            Self::Read => Code::BackupDestination,
            Self::Backup | Self::Site => Code::BackupFailed,
            Self::Test => Code::BackupTestFailed,
            Self::Retention | Self::Housekeeping => Code::BackupHousekeepingFailed,
        }
    }
}

/// What the service of the scheduled jobs reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobsReport {
    /// When it reported.
    pub at_ms: i64,
    /// The period of base backups.
    pub every_s: u32,
    /// The period of restore tests; 0 for none.
    pub test_every_s: u32,
    /// `None` until this service has read the destination.
    pub contents: Option<Contents>,
    /// The jobs whose last attempt failed.
    pub errors: BTreeMap<Job, String>,
}

/// Whether a base backup in a timeline after `ended` is stored, or the last attempt has failed. `None` if neither is reported.
pub fn backup_outcome(state: &ClusterState, ended: u32) -> Option<bool> {
    let reports = state.nodes.values().filter_map(|it| sections::JOBS.on(it));
    let newest = reports.max_by_key(|it| it.at_ms)?;
    let has_failed = [Job::Read, Job::Backup]
        .iter()
        .any(|it| newest.errors.contains_key(it));
    match newest.contents.and_then(|it| it.last_backup) {
        Some(backup) if backup.timeline > ended => Some(true),
        _ => has_failed.then_some(false),
    }
}

/// The backups of a cluster's database.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Backups {
    /// The archive of the binary log.
    pub archive: ArchiveReport,
    /// What the destination holds.
    #[serde(flatten)]
    pub contents: Contents,
    /// What needs an operator. None of it stops the database.
    pub blocked: Vec<Problem>,
}

impl Backups {
    /// `None` if the cluster makes no backups.
    pub(crate) fn of(state: &ClusterState, now_ms: i64) -> Option<Self> {
        let mut is_configured = false;
        quorate_scheduler::source::each_primitive(&state.configuration, &mut |primitive| {
            is_configured |= primitive.id == ARCHIVE_RESOURCE;
        });
        let nodes = || state.nodes.values();
        let archive = nodes().filter_map(|it| {
            let mut report = sections::ARCHIVE.on(it)?;
            // What a lost host has archived still counts, but its last error is not today's cause.
            report
                .error
                .take_if(|_| it.presence != quorate_core::state::Presence::Online);
            Some(report)
        });
        let jobs = nodes().filter_map(|it| sections::JOBS.on(it));
        let mut backups =
            is_configured.then(|| Self::new(archive.collect(), jobs.collect(), now_ms))?;
        let losses = memory::Memory::of(state).losses;
        backups.blocked.extend(losses.first().map(|first| {
            let why = match losses.len() - 1 {
                0 => first.what.clone(),
                more => format!("{} (and {more} more)", first.what),
            };
            let fix = fix!("{} shows what can be restored; if files are missing, put them back from a copy; otherwise accept the loss with {}",
                Inspect "quorate database list", Repair "quorate database acknowledge");
            Problem::new(Code::BackupLost, Subject::Resource(JOBS_RESOURCE.to_owned()), why, fix)
        }));
        Some(backups)
    }

    fn new(archive: Vec<ArchiveReport>, mut jobs: Vec<JobsReport>, now_ms: i64) -> Self {
        jobs.sort_by_key(|it| it.at_ms);
        let complete_ms = archive.iter().filter_map(|it| it.complete_ms).max();
        let newest = archive
            .into_iter()
            .max_by_key(|it| it.at_ms)
            .unwrap_or_default();
        let mut backups = Self {
            archive: ArchiveReport {
                complete_ms,
                ..newest
            },
            contents: (jobs.iter().rev().find_map(|it| it.contents.clone())).unwrap_or_default(),
            blocked: Vec::new(),
        };
        backups.blocked = backups.problems(&jobs.pop().unwrap_or_default(), now_ms);
        backups
    }

    fn problems(&self, jobs: &JobsReport, now_ms: i64) -> Vec<Problem> {
        let (archive, contents, mut all) = (&self.archive, &self.contents, Vec::<Problem>::new());
        let mut add = |code, what: &str, why: String| {
            let fix = match code {
                Code::BackupDamaged => {
                    fix!("{} on a database server names every damaged file", Inspect "quorate database verify")
                }
                Code::BackupMissing => {
                    fix!("the cluster takes one by itself; {} on a database server takes one now", Repair "quorate database backup")
                }
                _ => {
                    fix!("{} on its host has the log; once the cause is gone, {} tries again at once", Inspect "journalctl -u {what}", Repair "quorate restart {what}")
                }
            };
            if all.iter().all(|known| known.code != code) {
                all.push(Problem::new(
                    code,
                    Subject::Resource(what.to_owned()),
                    why,
                    fix,
                ));
            }
        };
        let behind = match (&archive.error, archive.complete_ms) {
            (Some(error), _) => Some(error.clone()),
            (None, None) => Some("no server reports that it archives".to_owned()),
            (None, Some(at)) => (now_ms - at > BEHIND_MS)
                .then(|| format!("the archive ends {} ago", when::ago(now_ms, at))),
        };
        if let Some(cause) = behind {
            add(
                Code::BackupArchiveBehind,
                ARCHIVE_RESOURCE,
                format!("new transactions are not backed up: {cause}"),
            );
        }
        for (job, error) in &jobs.errors {
            add(
                job.code(),
                JOBS_RESOURCE,
                format!("{}: {error}", job.failure()),
            );
        }
        if let Some(error) = &contents.test_failure {
            add(
                Job::Test.code(),
                JOBS_RESOURCE,
                format!("{}: {error}", Job::Test.failure()),
            );
        }
        if let Some(damage) = &contents.damage {
            add(Code::BackupDamaged, JOBS_RESOURCE, damage.clone());
        }
        let is_overdue = |at_ms: i64, every_s: u32| {
            every_s > 0 && now_ms - at_ms > 2000 * i64::from(every_s) + GRACE_MS
        };
        match &contents.last_backup {
            None => add(
                Code::BackupMissing,
                JOBS_RESOURCE,
                "no base backup is known, so nothing can be restored".into(),
            ),
            Some(last) if archive.timeline > Some(last.timeline) => {
                let reason = archive.reason.as_deref().unwrap_or("it has a gap");
                let why = format!(
                    "new transactions cannot be restored before the next base backup, because the archive began again: {reason}"
                );
                add(Code::BackupMissing, JOBS_RESOURCE, why);
            }
            Some(last) if is_overdue(last.at_ms, jobs.every_s) => {
                add(
                    Code::BackupOverdue,
                    JOBS_RESOURCE,
                    format!(
                        "the last base backup is {} old",
                        when::ago(now_ms, last.at_ms)
                    ),
                );
            }
            Some(_) => {}
        }
        let tested_ms = contents.last_test.as_ref().map(|it| it.at_ms);
        if let Some(at) = tested_ms
            .or(contents.restorable_from_ms)
            .filter(|at| is_overdue(*at, jobs.test_every_s))
        {
            add(
                Code::BackupTestOverdue,
                JOBS_RESOURCE,
                format!(
                    "no restore test has succeeded for {}",
                    when::ago(now_ms, at)
                ),
            );
        }
        all
    }

    /// A label and a text for the archive, the last base backup and the last proven restore.
    pub fn lines(&self, now_ms: i64) -> [(&'static str, String); 3] {
        let ago = |at_ms| when::ago(now_ms, at_ms);
        let archive = self.archive.complete_ms.map(|at| match &self.archive.gtid {
            Some(gtid) => format!("confirmed {} ago, at {gtid}", ago(at)),
            None => format!("confirmed {} ago", ago(at)),
        });
        let backup = (self.contents.last_backup.as_ref()).map(|it| {
            format!(
                "{} ago on {}, took {}",
                ago(it.at_ms),
                it.node,
                duration::show(it.took_ms)
            )
        });
        let test = (self.contents.last_test.as_ref()).map(|it| {
            format!(
                "{} ago, took {}",
                ago(it.at_ms),
                duration::show(it.restore_ms)
            )
        });
        [
            (
                "log archive",
                archive.unwrap_or_else(|| "unknown".to_owned()),
            ),
            (
                "last base backup",
                backup.unwrap_or_else(|| "none".to_owned()),
            ),
            (
                "last proven restore",
                test.unwrap_or_else(|| "none".to_owned()),
            ),
        ]
    }

    /// The section of `status`.
    pub fn summary(&self, now_ms: i64) -> String {
        let lines = self
            .lines(now_ms)
            .map(|(label, text)| format!("  {label:19}  {text}\n"));
        format!("Backups\n{}", lines.concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400_000;

    fn healthy() -> (ArchiveReport, JobsReport) {
        let contents = Contents {
            last_backup: Some(Backup {
                at_ms: DAY - 7_200_000,
                timeline: 1,
                node: "c2".into(),
                took_ms: 61_000,
                ..Backup::default()
            }),
            last_test: Some(Test {
                at_ms: DAY - 3_600_000,
                restore_ms: 95_000,
                ..Test::default()
            }),
            ..Contents::default()
        };
        (
            ArchiveReport {
                at_ms: DAY,
                timeline: Some(1),
                gtid: Some("1-1-7".into()),
                complete_ms: Some(DAY - 3000),
                ..ArchiveReport::default()
            },
            JobsReport {
                at_ms: 1,
                every_s: 86_400,
                test_every_s: 86_400,
                contents: Some(contents),
                errors: BTreeMap::new(),
            },
        )
    }

    fn codes(archive: &[ArchiveReport], jobs: &[JobsReport], now_ms: i64) -> Vec<&'static str> {
        let blocked = Backups::new(archive.to_vec(), jobs.to_vec(), now_ms).blocked;
        Vec::from_iter(blocked.iter().map(|it| it.code.as_str()))
    }

    #[test]
    fn services_that_stop_reporting_become_problems() {
        let (archive, jobs) = healthy();
        let (archive, jobs) = ([archive], [jobs]);
        assert_eq!(codes(&archive, &jobs, DAY), [""; 0]);
        assert_eq!(codes(&archive, &jobs, 2 * DAY), ["backup-archive-behind"]);
        assert_eq!(
            codes(&archive, &jobs, 4 * DAY),
            [
                "backup-archive-behind",
                "backup-overdue",
                "backup-test-overdue"
            ]
        );
        assert_eq!(
            codes(&[], &[], DAY),
            ["backup-archive-behind", "backup-missing"]
        );
    }

    #[test]
    fn a_gap_is_a_problem_until_the_next_base_backup() {
        let (archive, jobs) = healthy();
        let next = ArchiveReport {
            at_ms: DAY + 1,
            timeline: Some(2),
            ..archive.clone()
        };
        assert_eq!(codes(&[next, archive], &[jobs], DAY), ["backup-missing"]);
    }

    #[test]
    fn the_last_backup_stays_known_while_the_destination_is_unreachable() {
        let (archive, jobs) = healthy();
        let errors = [(Job::Read, "timed out".to_owned())].into();
        let moved = JobsReport {
            at_ms: 2,
            contents: None,
            errors,
            ..jobs.clone()
        };
        let backups = Backups::new(vec![archive], vec![moved, jobs], DAY);
        assert_eq!(
            Vec::from_iter(backups.blocked.iter().map(|it| it.code.as_str())),
            ["backup-destination"]
        );
        insta::assert_snapshot!(backups.summary(DAY), @r"
        Backups
          log archive          confirmed 3 s ago, at 1-1-7
          last base backup     2 h ago on c2, took 1 min 1 s
          last proven restore  1 h ago, took 1 min 35 s
        ");
    }
}
