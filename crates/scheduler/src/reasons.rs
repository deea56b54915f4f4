//! Puts the causes that the stages recorded into words, and names the configuration lines behind them.
//!
//! Nothing is decided or derived here.

mod blocked;
mod code;
mod lines;
mod nodes;
mod steps;
mod terms;
mod warning;

use std::cell::OnceCell;

use quorate_problem::{Fix, Purpose};

pub use code::Code;
pub use warning::Warning;

use crate::decision::Decision;
use crate::observe::Observed;
use crate::plan::Reason;
use crate::resolve::{Catalog, NodeId, ScopeId, UnitId};
use crate::sequence::{Cause, FactId};
use crate::source::Source;

/// The reasons of one decision.
pub(crate) struct Reasons<'a> {
    decision: &'a Decision<'a>,
    catalog: &'a Catalog,
    observed: &'a Observed,
    /// Built when a line is first looked up.
    lines: OnceCell<lines::Lines<'a>>,
    /// By fact: the fact at the beginning of its chain of premises.
    origins: Vec<FactId>,
}

impl<'a> Reasons<'a> {
    pub fn new(decision: &'a Decision<'a>) -> Self {
        let mut origins = Vec::with_capacity(decision.schedule.facts.len());
        for (own, fact) in (0..).map(FactId).zip(&decision.schedule.facts) {
            origins.push(match fact.cause {
                Cause::Follows(premise, _) => *origins.get(premise.0 as usize).unwrap_or(&own),
                _ => own,
            });
        }
        Reasons {
            decision,
            catalog: &decision.situation.catalog,
            observed: &decision.situation.observed,
            lines: OnceCell::new(),
            origins,
        }
    }

    fn lines(&self) -> &lines::Lines<'a> {
        let configuration = &self.decision.situation.cib.configuration;
        self.lines.get_or_init(|| lines::Lines::new(configuration))
    }

    /// The line that gives a unit a meta attribute.
    fn meta_line(&self, unit: UnitId, name: &str) -> Option<Source> {
        self.lines().meta(self.catalog, unit, name)
    }

    fn node(&self, node: NodeId) -> &'a str {
        &self.catalog.node(node).name
    }

    fn unit(&self, unit: UnitId) -> &'a str {
        &self.catalog.unit(unit).name
    }

    fn scope(&self, scope: ScopeId) -> &'a str {
        &self.catalog.scope(scope).name
    }

    /// The name under which commands know a unit.
    fn primitive(&self, unit: UnitId) -> &'a str {
        &self.catalog.unit(unit).spec.id
    }
}

/// A reason that rests on these sources.
pub(crate) fn because(
    code: Code,
    text: impl Into<String>,
    sources: impl IntoIterator<Item = Source>,
) -> Reason {
    Reason {
        code,
        text: text.into(),
        because_of: sources.into_iter().collect(),
        effect_length: 0,
    }
}

/// A reason that rests on no line of the configuration.
pub(crate) fn plain(code: Code, text: impl Into<String>) -> Reason {
    because(code, text, None)
}

fn constraint(id: &str) -> Option<Source> {
    Some(Source::Constraint(id.to_owned()))
}

/// A reason, and what an operator can do about it.
pub(crate) struct Advice {
    pub reason: Reason,
    pub fix: Option<Fix>,
}

impl Reason {
    /// The advice is to run this command.
    fn with_command(self, line: impl Into<String>) -> Advice {
        self.with_fix(Fix::command(Purpose::Repair, line))
    }

    fn with_fix(self, fix: impl Into<Fix>) -> Advice {
        Advice {
            reason: self,
            fix: Some(fix.into()),
        }
    }

    /// This reason with some words before it.
    pub(crate) fn after(mut self, words: &str) -> Reason {
        self.text.insert_str(0, words);
        self.effect_length = words.len();
        self
    }

    /// This reason, continued by another that gives it its code.
    pub(crate) fn joined(mut self, joint: &str, next: Reason) -> Reason {
        self.code = next.code;
        self.text = format!("{}{joint}{}", self.text, next.text);
        for source in next.because_of {
            if !self.because_of.contains(&source) {
                self.because_of.push(source);
            }
        }
        self
    }
}

impl From<Reason> for Advice {
    fn from(reason: Reason) -> Self {
        Advice { reason, fix: None }
    }
}
