//! An explanation as it is read.

use std::fmt::Write;

use jiff::tz::TimeZone;
use quorate_model::times;
use quorate_scheduler::explain::Standing;
use quorate_scheduler::score::{self, INF};

use super::{Because, Deciding, OnNode, Part, Report, WhatIf, Why};
use crate::activity::Role;
use crate::operation::in_words;
use crate::{failed, when};

impl Report {
    /// In words.
    pub fn text(&self, zone: &TimeZone) -> String {
        let mut out = String::new();
        if let Some(what_if) = &self.what_if {
            what_if_text(&mut out, what_if);
        }
        for b in &self.blocked {
            let _ = writeln!(out, "BLOCKED {}: {}", b.what, b.why.text);
            rests(&mut out, "  ", &b.why.because_of);
            if !b.way_out.is_empty() {
                let _ = writeln!(out, "  -> {}", b.way_out);
            }
        }
        self.parts.iter().for_each(|p| part_text(&mut out, p));
        self.lines_text(&mut out);
        self.live_text(&mut out);
        if !self.next.is_empty() {
            let _ = writeln!(out, "Pending actions:");
            for step in &self.next {
                let node = step
                    .node
                    .as_deref()
                    .map(|n| format!(" on {n}"))
                    .unwrap_or_default();
                let _ = writeln!(
                    out,
                    "  {}: {}",
                    in_words(&format!("{}{node}", step.action)),
                    step.why.text
                );
                rests(&mut out, "      ", &step.why.because_of);
                for after in &step.after {
                    let _ = writeln!(
                        out,
                        "      after {}: {}",
                        in_words(&after.action),
                        after.why.text
                    );
                    rests(&mut out, "          ", &after.why.because_of);
                }
            }
            if let Some(ms) = self.back_ms_max {
                let _ = writeln!(
                    out,
                    "  running within {}, based on the configured timeouts",
                    times::spell(ms)
                );
            }
        }
        if !self.history.is_empty() {
            let _ = writeln!(out, "Recent events:");
            for h in &self.history {
                let lines = Vec::from_iter(h.lines()).join("\n    ");
                let _ = writeln!(out, "  {}  {lines}", when::date(h.at_ms, zone));
            }
        }
        out
    }

    fn lines_text(&self, out: &mut String) {
        let deciding: Vec<&Deciding> = self
            .lines
            .iter()
            .filter(|l| l.otherwise.is_some())
            .collect();
        if deciding.is_empty() {
            return;
        }
        let _ = writeln!(out, "Configuration lines that decide the placement:");
        for d in deciding {
            let what = d
                .line
                .as_ref()
                .map_or_else(|| d.what.clone(), ToString::to_string);
            let _ = writeln!(
                out,
                "  {what}\n      without it: {}",
                d.otherwise.as_deref().unwrap_or("no change")
            );
        }
    }

    fn live_text(&self, out: &mut String) {
        for m in &self.moves {
            let what = if m.is_ban {
                "is banned from"
            } else {
                "prefers"
            };
            let end = match m.expires_ms {
                Some(end) => format!("for {}", when::ago(end, self.at_ms)),
                None => format!("until `quorate clear {}`", m.resource),
            };
            let _ = writeln!(out, "{} {what} {} {end} ({})", m.resource, m.node, m.who);
        }
        for line in failed::lines(&self.failures, self.at_ms) {
            let _ = writeln!(out, "failed: {line}");
        }
    }
}

fn what_if_text(out: &mut String, w: &WhatIf) {
    let _ = writeln!(out, "If {}:", w.events.join(", and "));
    for node in &w.fenced {
        let _ = writeln!(out, "  {node} is fenced");
    }
    if w.before == w.after {
        let same = if w.away_ms_max.is_some() {
            "restarts in place"
        } else {
            "no change"
        };
        let _ = writeln!(out, "  {same}: {}", w.after.join(", "));
    } else {
        for (before, after) in w.before.iter().zip(&w.after).filter(|(b, a)| b != a) {
            let _ = writeln!(out, "  now {before}; then {after}");
        }
    }
    if let Some(ms) = w.away_ms_max {
        let _ = writeln!(
            out,
            "  running again within {}, based on the configured timeouts",
            times::spell(ms)
        );
    }
    if !w.is_settled {
        let _ = writeln!(out, "  the cluster would not settle without intervention");
    }
}

/// The lines that something rests on.
fn rests(out: &mut String, indent: &str, because_of: &[Because]) {
    for b in because_of {
        if let Some(line) = &b.line {
            let _ = writeln!(out, "{indent}{line}");
        }
    }
}

fn part_text(out: &mut String, p: &Part) {
    let now = if p.now.is_empty() {
        "Stopped".to_owned()
    } else {
        format!("{} on {}", p.role_now, p.now.join(", "))
    };
    let _ = writeln!(out, "{} ({}): {now}", p.id, p.spec);
    let differs_by_node = p.nodes.windows(2).any(|it| it[0].why != it[1].why);
    if p.chosen.is_none() && differs_by_node {
        let _ = writeln!(out, "  not placed on any node: no node may run it");
    } else if p.chosen.is_none() {
        let _ = writeln!(out, "  not placed on any node: {}", p.why.text);
        rests(out, "      ", &p.why.because_of);
    }
    // What is said of several nodes alike is said once.
    let mut told: Vec<(Vec<&str>, &OnNode)> = Vec::new();
    for v in &p.nodes {
        let is_same = |other: &OnNode| {
            (
                other.standing,
                &other.why,
                &other.components,
                &other.way_out,
            ) == (v.standing, &v.why, &v.components, &v.way_out)
        };
        match told.iter_mut().find(|(_, other)| is_same(other)) {
            Some((names, _)) => names.push(&v.node),
            None => told.push((vec![&v.node], v)),
        }
    }
    for (names, v) in told {
        let head = if v.standing == Standing::Chosen {
            let role = if p.role_chosen == Role::Promoted {
                " promoted"
            } else {
                ""
            };
            let verb = if p.now.contains(&v.node) {
                "runs"
            } else {
                "will run"
            };
            format!("{verb}{role} on {}", v.node)
        } else {
            format!("not on {}", names.join(", "))
        };
        let _ = writeln!(out, "  {head}: {}", v.why.text);
        rests(out, "      ", &v.why.because_of);
        v.components
            .iter()
            .filter(|component| says_more(v, component))
            .for_each(|component| component_text(out, component));
        if let Some(way_out) = &v.way_out {
            let _ = writeln!(out, "      -> {way_out}");
        }
    }
    if let Some(promotion) = &p.promotion {
        let what = if promotion.is_promoted {
            "promoted"
        } else {
            "not promoted"
        };
        let _ = writeln!(out, "  {what}: {}", promotion.why.text);
        rests(out, "      ", &promotion.why.because_of);
        promotion
            .components
            .iter()
            .for_each(|component| component_text(out, component));
    }
}

fn component_text(out: &mut String, component: &Why) {
    let place = component.because_of.iter().find_map(|b| b.line.as_ref());
    let place = place
        .map(|l| format!("  ({}:{}: {})", l.file, l.line, l.text))
        .unwrap_or_default();
    let _ = writeln!(out, "      {}{place}", component.text);
}

/// Whether a part of the score tells something that the sentence on the node has not said.
fn says_more(on: &OnNode, component: &Why) -> bool {
    let (added, what) = component.text.split_once(' ').unwrap_or_default();
    let forbids = score::parse(added) == -INF;
    match on.standing {
        // Nothing outweighs what forbids it; each reason that does must go before it may run there.
        Standing::Forbidden if on.score == Some(-INF) => {
            forbids && !on.why.text.split(". ").any(|it| it.ends_with(what))
        }
        Standing::Forbidden => on.components.len() > 1,
        // It will be asked again when the node is back: by then only what the operator wrote stands.
        Standing::Unavailable => forbids && component.because_of.iter().any(|b| b.line.is_some()),
        _ => true,
    }
}
