//! What is known to hurt: findings about a configuration that the language alone accepts.
//!
//! Architecture invariant: facts about agents and hosts come in as data; nothing here looks at a machine.

mod agents;
mod brokers;
mod consequence;
mod corosync;
mod dependencies;
mod effects;
mod facts;
mod fence_devices;
mod forecast;
mod galera;
mod habits;
mod host;
mod leases;
mod migration;
mod misplaced;
mod nodes;
mod operations;
mod orders;
mod patterns;
mod places;
mod protection;
mod settings;
mod storage;
mod structure;
mod values;
mod view;

pub use facts::{
    Account, AgentFact, AppArmorProfile, Facts, HostFacts, Member, PROGRAMS, Questions, questions,
};
pub use migration::{WatchdogUse, lost_in_adoption, watchdog_option};
pub(crate) use operations::default_timeout_ms;
pub use storage::{StorageFacts, filter_accepts};
pub(crate) use view::{View, views};
pub use view::{agent_name, is_promotable};

use crate::cib::{Cib, Configuration};
use crate::crm::{Document, Spans};
use crate::diag::{Code, Diagnostic, Severity, Span, apply_fixes, has_errors};
use crate::xml::import;
use crate::xml::places;
use crate::xml::read::ReadResult;
use std::collections::BTreeMap;

/// All findings about a configuration; with its document they have places.
pub fn lint(
    configuration: &Configuration,
    document: Option<&Document>,
    facts: &Facts,
) -> Vec<Diagnostic> {
    let empty = Spans::default();
    lint_at(
        configuration,
        document,
        document.map_or(&empty, Document::spans),
        facts,
    )
}

/// Reading XML and all findings in one; places are those of the XML.
///
/// # Errors
/// When the text is no information base.
pub fn check_xml(text: &str, facts: &Facts) -> ReadResult<(Cib, Vec<Diagnostic>)> {
    let (cib, mut found) = import(text)?;
    let spans = places(text);
    // References are resolved where statements are read: what it says of ours it says of the XML.
    let printed = crate::crm::print(&cib.configuration);
    let (document, diagnostics) = crate::crm::parse(&printed);
    let duplicates = crate::xml::duplicate_ids(text);
    let has_duplicates = !duplicates.is_empty();
    found.extend(duplicates);
    for mut diagnostic in diagnostics {
        let is_reported = has_duplicates
            && diagnostic.code == Code::DuplicateId
            && diagnostic.severity == Severity::Error;
        if diagnostic.severity < Severity::Warning || is_reported {
            continue;
        }
        diagnostic.span = diagnostic.span.and_then(|span| {
            let statement = document.statements().iter().find(|statement| {
                statement.span.start <= span.start && span.end <= statement.span.end
            })?;
            let word = printed.get(span.start..span.end).unwrap_or("");
            spans
                .get(&statement.id, &format!("ref:{word}"))
                .or_else(|| spans.get(&statement.id, ""))
        });
        diagnostic.related.clear();
        found.push(diagnostic);
    }
    found.extend(lint_at(&cib.configuration, None, &spans, facts));
    for diagnostic in &mut found {
        // They are replacements in the words of the language.
        diagnostic.fixes.clear();
    }
    found.sort_by_key(|d| {
        (
            d.span.map_or(usize::MAX, |span| span.start),
            std::cmp::Reverse(d.severity),
        )
    });
    Ok((cib, found))
}

fn lint_at(
    configuration: &Configuration,
    document: Option<&Document>,
    spans: &Spans,
    facts: &Facts,
) -> Vec<Diagnostic> {
    let mut linter = Linter::new(configuration, document, spans, facts);
    linter.nodes();
    linter.values();
    linter.options();
    linter.effects();
    linter.settings();
    linter.patterns();
    linter.protection();
    linter.fence_agents();
    linter.corosync();
    linter.operations();
    linter.agents();
    linter.structure();
    linter.misplaced_meta();
    linter.dependencies();
    linter.orders();
    linter.habits();
    linter.databases();
    linter.brokers();
    linter.forecast();
    linter.hosts();
    let is_elsewhere = linter.is_elsewhere();
    let mut found = linter.found;
    found.extend(crate::crm::paste_damage(linter.text));
    if is_elsewhere {
        // On a host that will not run any of it, what is missing there is worth knowing, no more.
        for diagnostic in &mut found {
            let is_local = matches!(
                diagnostic.code,
                Code::MissingAgent
                    | Code::MissingProgram
                    | Code::MissingSecret
                    | Code::OtherManager
                    | Code::StartedByInit
                    | Code::AppArmor
            );
            if is_local && diagnostic.severity == Severity::Error {
                diagnostic.severity = Severity::Warning;
            }
        }
    }
    found.sort_by_key(|d| {
        (
            d.span.map_or(usize::MAX, |span| span.start),
            std::cmp::Reverse(d.severity),
        )
    });
    found
}

/// Reading and all findings in one: what `check` shows.
pub fn check(text: &str, facts: &Facts) -> (Document, Vec<Diagnostic>) {
    let (document, mut diagnostics) = crate::crm::parse(text);
    diagnostics.extend(lint(document.configuration(), Some(&document), facts));
    crate::crm::keep_root_cause(&mut diagnostics);
    diagnostics.sort_by_key(|d| {
        let start = d.span.map_or(usize::MAX, |span| span.start);
        (
            d.severity < Severity::Warning && d.span.is_none(),
            start,
            std::cmp::Reverse(d.severity),
        )
    });
    (document, diagnostics)
}

/// Most rounds of corrections: each may bring to light what the one before made readable.
const ROUNDS_MAX: usize = 8;

/// The text with everything corrected that can be without knowledge of the site. Correcting it again changes nothing, and
/// what would be loaded still is.
pub fn corrected(text: &str, facts: &Facts) -> String {
    let mut text = text.to_owned();
    for _ in 0..ROUNDS_MAX {
        let next = corrected_once(&text, facts);
        if next == text {
            break;
        }
        text = next;
    }
    text
}

fn corrected_once(text: &str, facts: &Facts) -> String {
    let found = check(text, facts).1;
    let is_refused = |text: &str| has_errors(&check(text, facts).1);
    let next = apply_fixes(text, &found);
    if has_errors(&found) || !is_refused(&next) {
        return next;
    }
    // One of them does harm (a misspelt monitor that is a second one when it is read, for example).
    let alone =
        |finding: &&Diagnostic| !is_refused(&apply_fixes(text, std::slice::from_ref(*finding)));
    let harmless: Vec<Diagnostic> = found.iter().filter(alone).cloned().collect();
    let next = apply_fixes(text, &harmless);
    if is_refused(&next) {
        text.to_owned()
    } else {
        next
    }
}

struct Linter<'a> {
    configuration: &'a Configuration,
    document: Option<&'a Document>,
    spans: &'a Spans,
    text: &'a str,
    facts: &'a Facts,
    views: Vec<View<'a>>,
    /// Statements by name, the first of each.
    statements: BTreeMap<&'a str, Span>,
    found: Vec<Diagnostic>,
}

impl<'a> Linter<'a> {
    fn new(
        configuration: &'a Configuration,
        document: Option<&'a Document>,
        spans: &'a Spans,
        facts: &'a Facts,
    ) -> Self {
        Self {
            configuration,
            document,
            spans,
            text: document.map_or("", Document::print),
            facts,
            views: views(configuration),
            statements: document
                .into_iter()
                .flat_map(Document::statements)
                .map(|s| (s.id.as_str(), s.span))
                .rev()
                .collect(),
            found: Vec::new(),
        }
    }

    fn push(&mut self, diagnostic: Diagnostic) {
        self.found.push(diagnostic);
    }

    /// The asked host, whose agents and programs are judged, is no node of this configuration.
    fn is_elsewhere(&self) -> bool {
        let own = self.facts.hosts.first();
        own.is_some_and(|host| !self.is_node(&host.node))
    }

    /// The configuration names it, or names no nodes at all.
    fn is_node(&self, name: &str) -> bool {
        let nodes = &self.configuration.nodes;
        nodes.is_empty()
            || nodes
                .iter()
                .any(|node| node.uname.eq_ignore_ascii_case(name))
    }

    /// The end of the text, to add statements at.
    fn end_of_text(&self) -> Span {
        Span::new(self.text.len(), self.text.len())
    }

    /// A statement to add, on a line of its own.
    fn addition(&self, statement: &str) -> String {
        if self.text.is_empty() || self.text.ends_with('\n') {
            format!("{statement}\n")
        } else {
            format!("\n{statement}")
        }
    }

    /// The statement of that name.
    fn statement_span(&self, id: &str) -> Option<Span> {
        self.statements.get(id).copied()
    }

    /// A line to add to a statement, as a fix.
    fn with_line(&self, diagnostic: Diagnostic, id: &str, line: &str) -> Diagnostic {
        match self.statement_span(id) {
            Some(span) => {
                let indent = self.indent(span);
                diagnostic.fix(
                    Span::new(span.end, span.end),
                    format!(" \\\n{indent}{line}"),
                )
            }
            None => diagnostic,
        }
    }

    /// The white space that a statement's further lines begin with.
    fn indent(&self, statement: Span) -> String {
        let text = self.text.get(statement.start..statement.end).unwrap_or("");
        let second = text.split_once('\n').map_or("\t", |(_, rest)| rest);
        let blanks: String = second
            .chars()
            .take_while(|c| matches!(c, ' ' | '\t'))
            .collect();
        if blanks.is_empty() {
            "\t".to_owned()
        } else {
            blanks
        }
    }

    /// Nodes that may run resources.
    fn members(&self) -> Vec<&str> {
        let nodes = self.configuration.nodes.iter();
        nodes
            .filter(|node| matches!(node.kind.as_deref(), None | Some("member" | "normal")))
            .map(|node| node.uname.as_str())
            .collect()
    }

    /// The nodes that may run resources: those that the text names, and the running cluster's.
    fn servers(&self) -> Vec<&str> {
        let mut servers = self.members();
        for member in self
            .facts
            .members
            .iter()
            .filter(|member| !member.is_witness)
        {
            if !servers
                .iter()
                .any(|name| name.eq_ignore_ascii_case(&member.name))
            {
                servers.push(&member.name);
            }
        }
        servers
    }

    /// The value of a cluster option under any of its names, with the pair's id.
    fn cluster_option(&self, name: &str) -> Option<(String, Option<&'a str>)> {
        let said = self.configuration.option(name)?;
        Some((said.value.to_owned(), said.pair.id.as_deref()))
    }
}
