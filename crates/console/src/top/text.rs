//! Panels and problems as the text of a dialog.

use quorate_client::clock;
use quorate_status::incidents;

use crate::overview::Attention;
use crate::panels::{Details, Panel};

pub fn attention(items: &[Attention]) -> String {
    let item = |it: &Attention| format!("{it}\n");
    match items {
        [] => "Nothing.\n".to_owned(),
        items => items.iter().map(item).collect(),
    }
}

pub fn panels(panels: &[Panel]) -> String {
    Vec::from_iter(panels.iter().map(panel)).join("\n")
}

fn panel(panel: &Panel) -> String {
    let mut text = match &panel.summary {
        Some(summary) => format!("{}: {}\n", panel.title, summary.text),
        None => format!("{}\n", panel.title),
    };
    let header = Some(panel.columns.clone()).filter(|it| !it.is_empty() && !panel.rows.is_empty());
    let body = panel
        .rows
        .iter()
        .map(|row| Vec::from_iter(row.iter().map(|it| it.text.as_str())));
    let rows = Vec::from_iter(header.into_iter().chain(body));
    let width = |column: usize| {
        rows.iter()
            .filter_map(|row| row.get(column))
            .map(|it| it.chars().count())
            .max()
    };
    for row in &rows {
        let cells = row.iter().enumerate().map(|(column, cell)| {
            let width = width(column)
                .filter(|_| column + 1 < row.len())
                .unwrap_or(0);
            format!("  {:width$}", cell.replace('\n', "\n    "))
        });
        text += String::from_iter(cells).trim_end();
        text.push('\n');
    }
    if !panel.note.is_empty() {
        text += &format!("  {}\n", panel.note);
    }
    text
}

pub fn details(details: &Details) -> String {
    let incidents = match incidents::text(&details.incidents, &clock::zone()) {
        none if none.is_empty() => none,
        text => format!("\nRecent incidents\n{text}"),
    };
    format!(
        "{}  {}\n\n{}{incidents}",
        details.summary.text,
        details.remarks,
        panels(&details.panels)
    )
}
