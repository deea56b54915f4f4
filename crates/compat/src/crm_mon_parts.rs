//! The sections of `crm_mon`'s text that follow the nodes and resources.

use quorate_client::clock;
use quorate_core::state::OpRecord;
use quorate_scheduler::pacemaker;
use quorate_status::picture::{Failure, MoveLine};
use quorate_status::report::{History, Report, Section};
use quorate_status::treatment::{Ban, Ticket};

use super::fence_events::{self, Status};

/// Draws the selected ones.
pub fn draw(report: &Report<'_>) -> String {
    let picture = &report.picture;
    let mut out = String::new();
    if report.has(Section::Attributes) {
        out += &pacemaker::section(
            &report.cib(),
            picture.at_ms / 1000,
            pacemaker::Section::Attributes,
        );
    }
    if report.has(Section::Operations) {
        out += &histories(report, "Operations", |history| operations(report, history));
    }
    if report.has(Section::FailCounts) {
        out += &histories(report, "Migration Summary", fail_count);
    }
    if report.has(Section::Failures) {
        out += &list(
            "Failed Resource Actions",
            picture.failures.iter().map(failure),
        );
    }
    out += &fencing(report);
    if report.has(Section::Tickets) {
        out += &list("Tickets", picture.controls.tickets.iter().map(ticket));
    }
    if report.has(Section::Bans) {
        out += &list(
            "Negative Location Constraints",
            picture.controls.bans.iter().map(ban),
        );
    }
    if report.has(Section::Resources) {
        let moves = picture
            .moves
            .iter()
            .map(|one: &MoveLine| one.line(picture.at_ms));
        let bans = picture.bans_by_tools().map(Ban::line);
        out += &list("Moves and Bans", moves.chain(bans));
    }
    out
}

/// A title with its items; nothing without items.
fn list(title: &str, items: impl Iterator<Item = String>) -> String {
    let items: String = items.map(|item| format!("  * {item}\n")).collect();
    match items.is_empty() {
        true => items,
        false => format!("\n{title}:\n{items}"),
    }
}

fn histories(report: &Report<'_>, title: &str, lines: impl Fn(&History<'_>) -> String) -> String {
    let mut out = format!("\n{title}:\n");
    for (node, histories) in report.histories() {
        let lines: String = histories.iter().map(&lines).collect();
        if !lines.is_empty() {
            out += &format!("  * Node: {node}:\n{lines}");
        }
    }
    out
}

fn operations(report: &Report<'_>, history: &History<'_>) -> String {
    let lines = history.operations.iter();
    let lines = lines.map(|op| format!("      * {}\n", operation(op, report.selection.is_timed)));
    format!("    * {}:\n{}", history.id, lines.collect::<String>())
}

fn operation(op: &OpRecord, is_timed: bool) -> String {
    let mut line = format!("({}) {}:", op.call_id, op.operation);
    if op.interval_ms > 0 {
        line += &format!(" interval=\"{}ms\"", op.interval_ms);
    }
    if is_timed {
        line += &format!(
            " last-rc-change=\"{}\" exec-time=\"{}ms\"",
            clock::date(op.changed_wall_ms),
            op.took_ms
        );
    }
    let word = match op.status {
        0 => pacemaker::exit_word(op.rc),
        other => pacemaker::status_word(other),
    };
    line + &format!(" rc={} ({word})", op.rc)
}

fn fail_count(history: &History<'_>) -> String {
    let Some(count) = history.fail_count else {
        return String::new();
    };
    let last = match count.last {
        0 => String::new(),
        at => format!(" last-failure='{}'", clock::ctime(at.saturating_mul(1000))),
    };
    format!(
        "    * {}: migration-threshold={} fail-count={}{last}\n",
        history.id, history.threshold, count.count
    )
}

fn failure(f: &Failure) -> String {
    format!(
        "{} on {} '{}' ({}): call={}, status='{}', exitreason='{}', last-rc-change='{}', queued=0ms, exec={}ms",
        f.key,
        f.node,
        f.result,
        f.rc,
        f.call_id,
        f.status,
        f.exit_reason,
        clock::date(f.at_ms),
        f.took_ms
    )
}

/// The history cannot be cleared, so a failure is listed as such only while its node still waits. Monitoring alerts on that title.
fn fencing(report: &Report<'_>) -> String {
    let (mut failed, mut pending, mut past) = (Vec::new(), Vec::new(), Vec::new());
    for event in fence_events::selected(report) {
        let line = event.line("completed");
        if event.is_open_failure(report.state) {
            failed.push(line);
        } else if event.status == Status::Pending {
            pending.push(line);
        } else if report.has(Section::FencingSucceeded) {
            past.push(line);
        }
    }
    list("Failed Fencing Actions", failed.into_iter())
        + &list("Pending Fencing Actions", pending.into_iter())
        + &list("Fencing History", past.into_iter())
}

fn ticket(ticket: &Ticket) -> String {
    let standby = if ticket.is_standby { " [standby]" } else { "" };
    let last = ticket
        .last_granted_ms
        .map(|at| format!(" last-granted='{}'", clock::date(at)));
    format!(
        "{}\t{}{standby}{}",
        ticket.id,
        ticket.status(),
        last.unwrap_or_default()
    )
}

fn ban(ban: &Ban) -> String {
    let role = if ban.is_promoted_only {
        " in Promoted role"
    } else {
        ""
    };
    format!(
        "{}\tprevents {} from running{role} on {}",
        ban.id, ban.resource, ban.node
    )
}
