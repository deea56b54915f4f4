//! What the database does: its sessions, its statements and its graphs.

use std::collections::VecDeque;

use quorate_core::api::database::{BusySession, CostlyStatement, DatabaseReport};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::duration;
use crate::services::Reports;

const HOUR_MS: i64 = 3_600_000;

/// Each server's current report.
pub fn reports<'r>(
    reports: &'r Reports<'_>,
) -> impl Iterator<Item = (&'r str, &'r DatabaseReport)> {
    reports
        .all
        .iter()
        .filter_map(|(host, received)| Some((*host, received.report.database.as_deref()?)))
}

/// The figures of all servers at one time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Point {
    /// Unix milliseconds.
    pub at_ms: i64,
    /// Their sum.
    pub queries_per_s: u64,
    /// The writer's.
    pub commit_us: Option<u64>,
    /// Their sum.
    pub connections: u64,
    /// The longest.
    pub queue: u64,
    /// Of the fullest disk, in thousandths.
    pub disk_permille: u64,
}

impl Point {
    /// `None` if no server has reported its figures.
    pub fn of(all: &Reports<'_>, at_ms: i64) -> Option<Self> {
        let loads = Vec::from_iter(reports(all).filter_map(|(_, report)| report.load));
        Some(Self {
            at_ms,
            queue: loads.iter().map(|load| load.queue).max()?,
            queries_per_s: loads.iter().map(|load| load.queries_per_s).sum(),
            commit_us: loads.iter().filter_map(|load| load.commit_us).max(),
            connections: loads.iter().map(|load| load.connections).sum(),
            disk_permille: loads
                .iter()
                .filter_map(|load| {
                    load.disk_used_bytes
                        .saturating_mul(1000)
                        .checked_div(load.disk_bytes)
                })
                .max()
                .unwrap_or(0),
        })
    }
}

/// The last hour, and the last day. Oldest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Graphs {
    /// A point for each step.
    pub hour: VecDeque<Point>,
    /// A point for five minutes. It has the mean of the queries, and the highest of the other figures, so that no peak is lost.
    pub day: VecDeque<Point>,
}

impl Graphs {
    /// The time between two points of the hour.
    pub const STEP_MS: i64 = 10_000;
    /// That of the day.
    pub const DAY_STEP_MS: i64 = 300_000;

    /// Adds the newest point. After the clock was set back, later ones are dropped.
    pub fn add(&mut self, point: Point) {
        let (now_ms, slot_ms) = (
            point.at_ms,
            point.at_ms - point.at_ms.rem_euclid(Self::DAY_STEP_MS),
        );
        self.hour
            .retain(|earlier| (now_ms - HOUR_MS..now_ms).contains(&earlier.at_ms));
        self.hour.push_back(point);
        let slot = || self.hour.iter().filter(|point| point.at_ms >= slot_ms);
        let highest = |figure: fn(&Point) -> u64| slot().map(figure).max().unwrap_or(0);
        let merged = Point {
            at_ms: slot_ms,
            queries_per_s: slot().map(|point| point.queries_per_s).sum::<u64>()
                / slot().count() as u64,
            commit_us: slot().filter_map(|point| point.commit_us).max(),
            connections: highest(|point| point.connections),
            queue: highest(|point| point.queue),
            disk_permille: highest(|point| point.disk_permille),
        };
        self.day
            .retain(|earlier| (now_ms - 24 * HOUR_MS..slot_ms).contains(&earlier.at_ms));
        self.day.push_back(merged);
    }
}

/// The headings of [`session_cells`].
pub const SESSION_COLUMNS: [&str; 7] = [
    "Server",
    "Session",
    "Account",
    "Client",
    "Time",
    "State",
    "Statement",
];
/// The headings of [`statement_cells`].
pub const STATEMENT_COLUMNS: [&str; 5] = ["Server", "Total", "Longest", "Database", "Statement"];

fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}

/// A session's row. `all` are the sessions of the same server.
pub fn session_cells(host: &str, session: &BusySession, all: &[BusySession]) -> [String; 7] {
    let blocked = all
        .iter()
        .filter(|other| other.waits_for.contains(&session.id))
        .count();
    let state = match (&session.waits_for[..], blocked) {
        ([], 0) => session.state.clone(),
        ([], count) => format!("BLOCKS {count}"),
        (holders, _) => format!(
            "waits for {}",
            Vec::from_iter(holders.iter().map(u64::to_string)).join(", ")
        ),
    };
    let statement = if session.statement.is_empty() {
        "(idle, with locks)"
    } else {
        &session.statement
    };
    [
        host,
        &session.id.to_string(),
        &session.user,
        &session.client,
        &format!("{} s", session.seconds),
        &state,
        statement,
    ]
    .map(printable)
}

/// A statement's row.
pub fn statement_cells(host: &str, costly: &CostlyStatement) -> [String; 5] {
    let longest = if costly.longest_s == 0 {
        "< 1 s".to_owned()
    } else {
        format!("{} s", costly.longest_s)
    };
    [
        host,
        &duration::brief(costly.total_ms),
        &longest,
        &costly.database,
        &costly.statement,
    ]
    .map(printable)
}

/// The statements of all servers, the most costly first.
pub fn statements<'r>(
    all: &[(&'r str, &'r DatabaseReport)],
) -> Vec<(&'r str, &'r CostlyStatement)> {
    let mut found =
        Vec::from_iter(all.iter().flat_map(|(host, report)| {
            report.statements.iter().map(move |costly| (*host, costly))
        }));
    found.sort_by_key(|(_, costly)| std::cmp::Reverse(costly.total_ms));
    found
}

/// Such as `the last 12 min`.
pub fn sampled(all: &[(&str, &DatabaseReport)]) -> String {
    match all
        .iter()
        .map(|(_, report)| report.sampled_s)
        .max()
        .unwrap_or(0)
    {
        seconds @ ..120 => format!("the last {seconds} s"),
        seconds => format!("the last {} min", seconds.div_ceil(60)),
    }
}

fn table<const N: usize>(columns: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows = Vec::from_iter([columns.map(str::to_owned)].into_iter().chain(rows));
    let widths: [usize; N] = std::array::from_fn(|column| {
        rows.iter()
            .map(|row| row[column].chars().count())
            .max()
            .unwrap_or(0)
    });
    let line = |row: &[String; N]| {
        String::from_iter(
            row.iter()
                .zip(widths)
                .map(|(cell, width)| format!("  {cell:width$}")),
        )
        .trim_end()
        .to_owned()
            + "\n"
    };
    if rows.len() == 1 {
        "  none\n".to_owned()
    } else {
        rows.iter().map(line).collect()
    }
}

/// For `quorate database activity`.
pub fn text(all: &[(&str, &DatabaseReport)]) -> String {
    let sessions = all.iter().flat_map(|(host, report)| {
        report
            .sessions
            .iter()
            .map(|session| session_cells(host, session, &report.sessions))
    });
    let costly = statements(all)
        .into_iter()
        .map(|(host, costly)| statement_cells(host, costly));
    format!(
        "Running now\n{}\nMost time in {}, by sampling\n{}",
        table(SESSION_COLUMNS, sessions),
        sampled(all),
        table(STATEMENT_COLUMNS, costly)
    )
}

/// The same as JSON.
pub fn json(all: &[(&str, &DatabaseReport)]) -> Value {
    let server = |(host, report): &(&str, &DatabaseReport)| {
        let session = |own: &BusySession| json!({"id": own.id, "user": own.user, "client": own.client, "database": own.database, "seconds": own.seconds, "state": own.state, "statement": own.statement, "waits_for": own.waits_for});
        let statement = |own: &CostlyStatement| json!({"statement": own.statement, "database": own.database, "total_ms": own.total_ms, "longest_s": own.longest_s});
        json!({"node": host, "sessions": Vec::from_iter(report.sessions.iter().map(session)), "statements": Vec::from_iter(report.statements.iter().map(statement)), "sampled_s": report.sampled_s})
    };
    json!({"servers": Vec::from_iter(all.iter().map(server))})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_day_keeps_a_peak_that_the_hour_has_dropped() {
        let mut graphs = Graphs::default();
        for step in 0..10_000 {
            graphs.add(Point {
                at_ms: step * Graphs::STEP_MS,
                queue: u64::from(step == 5000),
                queries_per_s: 20 * (step % 2).unsigned_abs(),
                ..Point::default()
            });
        }
        assert_eq!((graphs.hour.len(), graphs.day.len()), (361, 288));
        assert_eq!(
            (
                graphs.day.iter().map(|point| point.queue).sum::<u64>(),
                graphs.day[0].queries_per_s
            ),
            (1, 10)
        );
        graphs.add(Point::default());
        assert_eq!((graphs.hour.len(), graphs.day.len()), (1, 1));
    }
}
