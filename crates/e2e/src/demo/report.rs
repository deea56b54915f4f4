//! The demo's results as JSON and as a page that needs nothing else.

use std::fmt::Write;

use quorate_model::xml::escape;

use crate::driver::{FaultResult, Played};

/// `{"faults": [...]}`, and the scenario's own keys.
pub fn json(played: &Played) -> serde_json::Value {
    let mut report = played.figures.clone();
    report.insert("faults".to_owned(), serde_json::json!(played.results));
    report.into()
}

/// All results as a table.
pub fn table(played: &Played) -> String {
    let mut text = format!("{:<28} {:>9} {:>12}\n", "case", "outage s", "writes lost");
    for result in &played.results {
        let verdict = if result.problems.is_empty() {
            ""
        } else {
            "  PROBLEM"
        };
        let _ = writeln!(
            text,
            "{:<28} {:>9.2} {:>12}{verdict}",
            result.name, result.outage_s, result.lost_rows
        );
    }
    format!("{text}{} writes acknowledged", played.acknowledged)
}

/// A self-contained page with a picture of each timeline.
pub fn html(title: &str, results: &[FaultResult], rows: usize) -> String {
    let scale = results
        .iter()
        .flat_map(|result| [result.phases.serving_s.unwrap_or(0.0), result.outage_s])
        .fold(1.0_f64, f64::max)
        * 1.08;
    let lost: usize = results.iter().map(|result| result.lost_rows).sum();
    let survived = results
        .iter()
        .filter(|result| result.problems.is_empty())
        .count();
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>{title}</title>\n<style>{STYLE}</style></head>\n\
         <body><h1>{title}</h1>\n<p class=\"sum\"><b>{survived}</b> of {total} cases passed · <b>{lost}</b> of {rows} \
         acknowledged writes lost</p>\n<p class=\"key\">Cluster: {cluster}</p>\n<p class=\"key\">Client: {client}</p>\n",
        title = escape(title),
        total = results.len(),
        cluster = key(&[
            (DETECTED, "until detected"),
            (FENCED, "until fenced"),
            (STARTED, "until started"),
            (SERVING, "until serving"),
        ]),
        client = key(&[(SERVED, "served"), (AWAY, "no response")]),
    );
    for result in results {
        let joined = result.joined.iter().map(|how| format!("joined: {how}"));
        let remarks: Vec<String> = joined.chain(result.remark.clone()).collect();
        section(&mut page, result, scale, &remarks);
    }
    page += "</body></html>\n";
    page
}

const DETECTED: &str = "#e8a33d";
const FENCED: &str = "#c8553d";
const STARTED: &str = "#4a7fb5";
const SERVING: &str = "#8b6bb0";
pub const SERVED: &str = "#5a9e6f";
const AWAY: &str = "#c9ced6";

pub const STYLE: &str = "body{font:16px/1.45 system-ui,sans-serif;max-width:860px;margin:2em auto;padding:0 1em;color:#1c2430;\
background:#fff}h1{font-size:1.5em}h2{font-size:1.05em;margin:1.6em 0 .2em}svg{width:100%;height:auto;display:block}\
p{margin:.2em 0;color:#4a5566}.sum{font-size:1.1em;color:#1c2430}.bad{color:#b3261e;font-weight:600}.key i{display:inline-block;\
width:.9em;height:.9em;border-radius:2px;margin:0 .3em 0 .8em;vertical-align:-.1em}text{fill:#667}\
@media(prefers-color-scheme:dark){body{background:#14181f;color:#e6e9ee}p{color:#a9b3c1}.sum{color:#e6e9ee}text{fill:#a9b3c1}}";

/// What the colours mean.
fn key(colours: &[(&str, &str)]) -> String {
    let one = |(colour, meaning): &(&str, &str)| {
        format!("<i style=\"background:{colour}\"></i>{meaning} ")
    };
    colours.iter().map(one).collect()
}

fn section(page: &mut String, result: &FaultResult, scale: f64, remarks: &[String]) {
    let place = if result.active_before == result.active_after {
        format!("stayed on {}", result.active_after)
    } else {
        format!("{} → {}", result.active_before, result.active_after)
    };
    let fenced = match result.fenced.as_slice() {
        [] => "no node fenced".to_owned(),
        names => format!("fenced: {}", names.join(", ")),
    };
    let outage = match result.phases.serving_s {
        Some(_) => format!("outage {:.2} s", result.outage_s),
        None => format!("longest gap {:.2} s", result.outage_s),
    };
    // Writing to a string cannot fail.
    let _ = write!(
        page,
        "<section id=\"{}\"><h2>{}</h2>\n<p>{outage} · {} writes lost · {} · {}</p>\n{}",
        escape(&result.name),
        escape(&result.title),
        result.lost_rows,
        escape(&place),
        escape(&fenced),
        timeline(result, scale),
    );
    for remark in remarks {
        let _ = writeln!(page, "<p>{}</p>", escape(remark));
    }
    for problem in &result.problems {
        let _ = writeln!(page, "<p class=\"bad\">{}</p>", escape(problem));
    }
    *page += "</section>\n";
}

/// The picture: what the cluster did from the fault to the first answer, and below it what its client saw.
fn timeline(result: &FaultResult, scale: f64) -> String {
    const WIDTH: f64 = 800.0;
    let x = |seconds: f64| 10.0 + (WIDTH - 20.0) * (seconds / scale).clamp(0.0, 1.0);
    let bar = |(from, until): (f64, f64), (top, height): (u32, u32), colour: &str, says: &str| {
        format!(
            "<rect x=\"{:.1}\" y=\"{top}\" width=\"{:.1}\" height=\"{height}\" rx=\"2\" fill=\"{colour}\"><title>{says}</title></rect>\n",
            x(from),
            (x(until) - x(from)).max(1.5),
        )
    };
    let mut svg = format!(
        "<svg viewBox=\"0 0 {WIDTH} 64\" role=\"img\" aria-label=\"timeline of {}\">\n\
         <line x1=\"10\" y1=\"43\" x2=\"{:.1}\" y2=\"43\" stroke=\"#9aa4b2\"/>\n",
        escape(&result.name),
        WIDTH - 10.0
    );
    let second = if scale > 20.0 { 5.0 } else { 1.0 };
    let mut at = 0.0;
    while at <= scale {
        let _ = writeln!(
            svg,
            "<line x1=\"{0:.1}\" y1=\"40\" x2=\"{0:.1}\" y2=\"46\" stroke=\"#9aa4b2\"/><text x=\"{0:.1}\" y=\"59\" \
             font-size=\"11\" text-anchor=\"middle\">{at} s</text>",
            x(at)
        );
        at += second;
    }
    let phases = [
        ("detected", result.phases.detected_s, DETECTED),
        ("fenced", result.phases.fenced_s, FENCED),
        ("started", result.phases.started_s, STARTED),
        ("serving", result.phases.serving_s, SERVING),
    ];
    let mut from = 0.0;
    for (name, until, colour) in phases {
        if let Some(until) = until.filter(|until| *until > from) {
            svg += &bar(
                (from, until),
                (6, 16),
                colour,
                &format!("{name} after {until:.2} s"),
            );
            from = until;
        }
    }
    svg += &bar((0.0, scale), (27, 7), SERVED, "served");
    if let Some(back) = result.phases.serving_s {
        let says = format!("no response for {:.2} s", result.outage_s);
        svg += &bar(
            ((back - result.outage_s).max(0.0), back),
            (27, 7),
            AWAY,
            &says,
        );
    }
    svg + "</svg>\n"
}
