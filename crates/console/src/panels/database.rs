//! How to connect to the database, and what its sessions do.

use quorate_core::state::ClusterState;
use quorate_status::database::{self, SESSION_COLUMNS, STATEMENT_COLUMNS};
use quorate_status::services::Reports;

use super::{Panel, Value, code, plain, state};
use crate::overview::Health;

const STATEMENTS_MAX: usize = 8;

pub fn connect(cluster: &ClusterState) -> Panel {
    let reports = cluster
        .nodes
        .values()
        .filter_map(|node| node.received.as_deref());
    let newest = reports
        .filter(|received| received.report.database.is_some())
        .max_by_key(|received| received.wall_ms);
    let rows = newest
        .and_then(|received| received.report.database.as_ref())
        .into_iter()
        .flat_map(|report| {
            let lists = [
                ("Address", &report.access.addresses),
                ("For reads", &report.access.read_addresses),
            ];
            let addresses = lists
                .into_iter()
                .filter(|(_, list)| !list.is_empty())
                .map(|(label, list)| vec![plain(label), code(list.join("\n"))]);
            addresses.chain([vec![
                plain("TLS"),
                plain(if report.access.has_tls {
                    "yes, with the site's ca.pem"
                } else {
                    "no"
                }),
            ]])
        });
    let note = "`quorate render site.toml client --client` writes each account's password and settings, for six languages.";
    Panel {
        note: note.to_owned(),
        ..Panel::new("Connect", &[], rows)
    }
}

/// The last cell is SQL.
fn row<const N: usize>(cells: [String; N]) -> Vec<Value> {
    let cell = |(column, text): (usize, String)| match text {
        text if column == N - 1 => code(text),
        text if text.starts_with("BLOCKS ") && column == N - 2 => {
            state(Health::Warning, text.to_lowercase())
        }
        text => plain(text),
    };
    cells.into_iter().enumerate().map(cell).collect()
}

/// None before a server has reported.
pub fn activity(reports: &Reports<'_>) -> Vec<Panel> {
    let all = Vec::from_iter(database::reports(reports));
    let sessions = all.iter().flat_map(|(host, report)| {
        report
            .sessions
            .iter()
            .map(|session| row(database::session_cells(host, session, &report.sessions)))
    });
    let statements = database::statements(&all)
        .into_iter()
        .take(STATEMENTS_MAX)
        .map(|(host, costly)| row(database::statement_cells(host, costly)));
    let panels = [
        Panel {
            note: "The longest, as of up to 15 s ago.".to_owned(),
            ..Panel::new("Running statements", &SESSION_COLUMNS, sessions)
        }
        .or("None ran when the servers last reported."),
        Panel {
            note: "Estimated from two samples a second. Values are left out.".to_owned(),
            ..Panel::new(
                format!("Most time in {}", database::sampled(&all)),
                &STATEMENT_COLUMNS,
                statements,
            )
        }
        .or("No sample has found a running statement."),
    ];
    panels.into_iter().filter(|_| !all.is_empty()).collect()
}
