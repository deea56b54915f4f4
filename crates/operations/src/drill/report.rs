//! The result of a drill, as text and as JSON.

use std::fmt;

use serde_json::{Map, Value, json};

use super::budget::Phase;
use super::problem::Problem;
use super::watch::Seen;
use super::{Drill, Limit};

/// The result of a drill.
pub struct Report {
    pub(super) drill: Drill,
    pub(super) resource: String,
    pub(super) from: String,
    pub(super) limit: Limit,
    pub(super) seen: Seen,
    pub(super) recovered_s: Option<f64>,
}

impl Report {
    /// Whether it has found no problem.
    pub fn has_passed(&self) -> bool {
        self.seen.problems.is_empty()
    }

    /// As `--json` prints it.
    pub fn json(&self) -> Value {
        let (seen, allowed) = (&self.seen, self.limit.allowed());
        let phases = seen
            .phases
            .iter()
            .map(|(name, at)| (format!("{name}_s"), json!(at)));
        let budget_phases = match &self.limit {
            Limit::Phases(budget) => budget.0.iter().map(Phase::json).collect(),
            _ => Vec::new(),
        };
        json!({
            "drill": self.drill.name(), "resource": self.resource, "from": self.from, "to": seen.to,
            "failover_s": seen.failover.as_secs_f64(), "outage_s": seen.outage.as_secs_f64(),
            "budget_s": allowed.as_secs_f64(), "budget_phases": budget_phases, "in_budget": seen.failover <= allowed,
            "phases": Map::from_iter(phases), "fenced": seen.fenced, "whole_after_s": self.recovered_s, "good": self.has_passed(),
            "problems": Vec::from_iter(seen.problems.iter().map(Problem::to_string)),
            "problem_codes": Vec::from_iter(seen.problems.iter().map(Problem::code)),
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (resource, from, seen) = (&self.resource, &self.from, &self.seen);
        let (outage_s, failover_s) = (seen.outage.as_secs_f64(), seen.failover.as_secs_f64());
        writeln!(
            out,
            "{resource}: {from} -> {}, outage {outage_s:.2} s.\n  from the beginning of the outage until the agent confirmed the service: {failover_s:.2} s\n  budget: {}",
            seen.to,
            self.limit.describe()
        )?;
        for (name, at) in &seen.phases {
            writeln!(out, "  {name} {at:.2} s after the drill began")?;
        }
        if !seen.fenced.is_empty() {
            writeln!(out, "  fenced: {}", seen.fenced.join(", "))?;
        }
        if let Some(seconds) = self.recovered_s {
            writeln!(
                out,
                "  all nodes and resources were back {seconds:.1} s later"
            )?;
        }
        for problem in &seen.problems {
            writeln!(out, "PROBLEM: {problem}")?;
        }
        out.write_str(if self.has_passed() {
            "Passed."
        } else {
            "Failed."
        })
    }
}
