//! Edits a document so that it means a given configuration, and rewrites only the statements that must change.
//!
//! Each changed unit is printed in its plainest form. The result is then parsed again, and a unit that does not come
//! back as wanted moves to a fuller form, until all do.

#[cfg(test)]
mod tests;
mod units;

use std::collections::{BTreeMap, BTreeSet};

use super::statement::{Body, Statement};
use super::{Document, EditError, print, strip};
use crate::cib::{AttributeSet, Configuration};
use crate::diag::{Fix, Span};
use crate::xml::Element;
use units::{Key, Kind, Units};

/// A unit has four forms, and rewriting one can change the generated ids of another.
const PASSES_MAX: usize = 24;

/// How a rewritten unit is printed, from the plainest to the fullest.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Form {
    Plain,
    /// With the ids that would be generated differently.
    SomeIds(BTreeSet<String>),
    AllIds(BTreeSet<String>),
    Xml,
}

impl Document {
    /// The text, edited to mean `wanted`. Comments and the statements that need no change stay as they are.
    ///
    /// # Errors
    /// No text means that configuration, for example because it refers to an object that it lacks.
    pub fn rewritten(&self, wanted: &Configuration) -> Result<String, EditError> {
        let mut rewrite = Rewrite {
            document: self,
            keys: self.statements().iter().map(units::keys).collect(),
            configuration: wanted,
            wanted: Units::of(wanted),
            referred: strip::referred_ids(wanted),
            forms: BTreeMap::new(),
        };
        let mut result = self.clone();
        let mut errors = Vec::new();
        for _ in 0..PASSES_MAX {
            let got = Units::of(result.configuration());
            let differing = rewrite.differing(&got);
            if differing.is_empty() {
                return Ok(reordered(&result, &got, &rewrite.wanted));
            }
            if !rewrite.escalate(&differing, &got) {
                break;
            }
            (result, errors) = super::parse(&rewrite.text());
        }
        let differing = rewrite.differing(&Units::of(result.configuration()));
        let name = differing.first().map_or("", |(_, id)| id);
        let about = errors.iter().find(|d| d.subject.as_deref() == Some(name));
        Err(EditError::Statement(about.map_or_else(
            || format!("`{name}` cannot be stored in the configuration"),
            |error| format!("`{name}`: {}", error.message),
        )))
    }
}

struct Rewrite<'a> {
    document: &'a Document,
    /// The units of each statement.
    keys: Vec<Vec<Key>>,
    configuration: &'a Configuration,
    wanted: Units,
    referred: BTreeSet<String>,
    /// The units that are rewritten or removed.
    forms: BTreeMap<Key, Form>,
}

impl Rewrite<'_> {
    fn differing(&self, got: &Units) -> Vec<Key> {
        let keys: BTreeSet<&Key> = self.wanted.order.iter().chain(&got.order).collect();
        let differs =
            |key: &&Key| !units::is_same(key.0, self.wanted.by_key.get(*key), got.by_key.get(*key));
        keys.into_iter().filter(differs).cloned().collect()
    }

    /// Moves these units to their next form. Returns false if none has one.
    fn escalate(&mut self, differing: &[Key], got: &Units) -> bool {
        let before = self.forms.clone();
        // A unit often differs only because of a resource that it names, so resources are corrected first.
        let is_open = |key: &&Key| {
            self.wanted.by_key.contains_key(*key)
                && before.get(*key).is_some_and(|form| *form != Form::Xml)
        };
        let open: Vec<&Key> = differing.iter().filter(is_open).collect();
        let rank = |key: &Key| {
            let unit = &self.wanted.by_key[key];
            (key.0 != Kind::Resource, unit.outermost.is_none())
        };
        let first = open.iter().map(|key| rank(key)).min();
        for key in open.iter().filter(|key| Some(rank(key)) == first) {
            let ids = |units: &Units| ids_of(units, key);
            let next = match &before[*key] {
                Form::Plain => Form::SomeIds(&ids(&self.wanted) - &ids(got)),
                Form::SomeIds(_) => Form::AllIds(ids(&self.wanted)),
                Form::AllIds(_) | Form::Xml => Form::Xml,
            };
            self.forms.insert((*key).clone(), next);
        }
        if open.is_empty() {
            for key in differing {
                self.forms.entry(key.clone()).or_insert(Form::Plain);
            }
        }
        self.spread();
        self.forms != before
    }

    /// Includes the units that share a statement with a rewritten one, or will.
    fn spread(&mut self) {
        for keys in &self.keys {
            if keys.iter().any(|key| self.forms.contains_key(key)) {
                for key in keys {
                    self.forms.entry(key.clone()).or_insert(Form::Plain);
                }
            }
        }
        // The XML of a container holds its members. A member in XML can still be named by a statement.
        let is_xml_container = |(key, unit): &(&Key, &units::Unit)| {
            let mut resources = unit.alone.resources.iter();
            self.forms.get(*key) == Some(&Form::Xml)
                && resources.any(|one| !matches!(one, crate::cib::Resource::Primitive(_)))
        };
        let containers = self.wanted.by_key.iter().filter(is_xml_container);
        let outermost: BTreeSet<&Key> = containers
            .map(|(key, unit)| unit.outermost.as_ref().unwrap_or(key))
            .collect();
        for (key, unit) in &self.wanted.by_key {
            if outermost.contains(unit.outermost.as_ref().unwrap_or(key)) {
                self.forms.insert(key.clone(), Form::Xml);
            }
        }
    }

    /// The document with every rewritten unit in place of its first statement, or at the end.
    fn text(&self) -> String {
        let document = self.document;
        let mut statements: BTreeMap<&Key, Vec<&Statement>> = BTreeMap::new();
        for (statement, keys) in document.statements().iter().zip(&self.keys) {
            for key in keys.iter().filter(|key| self.forms.contains_key(*key)) {
                statements.entry(key).or_default().push(statement);
            }
        }
        let all = statements.values().flatten();
        let mut replaced: BTreeMap<Span, (&Statement, Vec<String>)> =
            all.map(|one| (one.span, (*one, Vec::new()))).collect();
        let mut appended = String::new();
        for key in &self.wanted.order {
            let Some(form) = self.forms.get(key) else {
                continue;
            };
            let own = statements.get(key).map(Vec::as_slice).unwrap_or_default();
            let texts = self
                .shared_set(key, form, own)
                .unwrap_or_else(|| vec![self.print(key, form)]);
            for (at, text) in texts.into_iter().enumerate() {
                match (
                    text,
                    own.get(at).and_then(|one| replaced.get_mut(&one.span)),
                ) {
                    (None, _) => {}
                    (Some(text), Some((_, texts))) => texts.push(text),
                    (Some(text), None) => appended += &format!("{text}\n"),
                }
            }
        }
        let fix = |(statement, texts): (&Statement, Vec<String>)| match texts.is_empty() {
            true => document.removal(statement),
            false => Fix {
                span: statement.span,
                replacement: texts.join("\n"),
            },
        };
        let mut text = document.with_fixes(replaced.into_values().map(fix).collect());
        if !appended.is_empty() && !text.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        text + &appended
    }

    /// The statement of a unit; none for a member that is inside its container's XML.
    fn print(&self, key: &Key, form: &Form) -> Option<String> {
        let unit = &self.wanted.by_key[key];
        let outermost = unit.outermost.as_ref();
        if outermost.is_some_and(|outer| self.forms.get(outer) == Some(&Form::Xml)) {
            return None;
        }
        let mut resources = self.configuration.resources.iter();
        let is_top_xml = *form == Form::Xml && key.0 == Kind::Resource && outermost.is_none();
        if is_top_xml && let Some(whole) = resources.find(|one| strip::resource_id(one) == key.1) {
            let alone = Configuration {
                resources: vec![whole.clone()],
                ..Configuration::default()
            };
            return Some(self.statement(&alone, form));
        }
        Some(self.statement(&unit.alone, form))
    }

    fn statement(&self, alone: &Configuration, form: &Form) -> String {
        match form {
            Form::Plain => print::last_statement(alone, self.referred.clone()),
            Form::SomeIds(ids) | Form::AllIds(ids) => {
                print::last_statement(alone, ids | &self.referred)
            }
            Form::Xml => print::xml_statement(&units::element(alone).text()),
        }
    }

    /// The new texts of several statements that make up one option set: each keeps its own options.
    fn shared_set(
        &self,
        key: &Key,
        form: &Form,
        own: &[&Statement],
    ) -> Option<Vec<Option<String>>> {
        let parts: Vec<&AttributeSet> = own.iter().filter_map(|one| plain_set(one)).collect();
        let mut alone = self.wanted.by_key[key].alone.clone();
        let wanted = units::sets_of(&mut alone, key.0).pop()?;
        if parts.len() < 2 || parts.len() < own.len() || wanted.rule.is_some() {
            return None;
        }
        // The fuller forms are for sets that cannot be split this way.
        if !matches!(form, Form::Plain | Form::SomeIds(_)) || wanted.pairs.is_empty() {
            return None;
        }
        let has = |part: &AttributeSet, name: &str| part.pairs.iter().any(|pair| pair.name == name);
        let text = |(at, part): (usize, &&AttributeSet)| {
            let mut set = wanted.clone();
            set.pairs.retain(|pair| {
                let owner = parts.iter().position(|part| has(part, &pair.name));
                owner.unwrap_or(parts.len() - 1) == at
            });
            let Span { start, end } = own[at].span;
            if set == **part {
                return Some(self.document.print()[start..end].to_owned());
            }
            let mut alone = Configuration::default();
            let has_pairs = !set.pairs.is_empty();
            units::sets_of(&mut alone, key.0).push(set);
            has_pairs.then(|| self.statement(&alone, form))
        };
        Some(parts.iter().enumerate().map(text).collect())
    }
}

/// The option set of a statement, unless it has a rule.
fn plain_set(statement: &Statement) -> Option<&AttributeSet> {
    match &statement.body {
        Body::Options(set) | Body::ResourceDefaults(set) | Body::OperationDefaults(set) => {
            Some(set).filter(|set| set.rule.is_none())
        }
        _ => None,
    }
}

/// All ids in a unit.
fn ids_of(units: &Units, key: &Key) -> BTreeSet<String> {
    let element = units
        .by_key
        .get(key)
        .map(|unit| units::element(&unit.alone));
    let all = element.iter().flat_map(Element::descendants);
    all.filter_map(Element::id).map(str::to_owned).collect()
}

/// The text with its statements moved into the wanted order, each with the comment above it.
fn reordered(document: &Document, got: &Units, wanted: &Units) -> String {
    let mut first: BTreeMap<Key, &Statement> = BTreeMap::new();
    for statement in document.statements() {
        if !matches!(statement.body, Body::Monitor(..)) {
            for key in units::keys(statement) {
                first.entry(key).or_insert(statement);
            }
        }
    }
    let lines = |statement: &Statement| {
        let own = document.removal(statement).span;
        let start = statement.comment.map_or(own.start, |above| above.start);
        Span::new(start.min(own.start), own.end)
    };
    let mut fixes = Vec::new();
    let kinds: BTreeSet<Kind> = wanted.order.iter().map(|key| key.0).collect();
    // Nodes have no order, and the cluster lists its members by name.
    for kind in kinds.into_iter().filter(|kind| *kind != Kind::Node) {
        let spans = |units: &Units| {
            let mut seen = BTreeSet::new();
            let keys = units.top_level(kind).into_iter();
            let spans = keys.filter_map(|key| first.get(key).map(|one| lines(one)));
            spans.filter(|span| seen.insert(*span)).collect::<Vec<_>>()
        };
        let mut moved = BTreeSet::new();
        let mut present = spans(got).into_iter().peekable();
        for next in spans(wanted) {
            while present.next_if(|span| moved.contains(span)).is_some() {}
            if present.next_if_eq(&next).is_some() {
                continue;
            }
            let Some(head) = present.peek() else { break };
            let text = document.print()[next.start..next.end].trim_end_matches('\n');
            fixes.push(Fix {
                span: Span::new(head.start, head.start),
                replacement: format!("{text}\n"),
            });
            fixes.push(Fix {
                span: next,
                replacement: String::new(),
            });
            moved.insert(next);
        }
    }
    if fixes.is_empty() {
        return document.print().to_owned();
    }
    // Generated ids can depend on the order: keep the content exact, even at the cost of the order.
    let text = document.with_fixes(fixes);
    let after = Units::of(super::parse(&text).0.configuration());
    let is_kept = |key: &Key| units::is_same(key.0, got.by_key.get(key), after.by_key.get(key));
    match got.order.iter().all(is_kept) {
        true => text,
        false => document.print().to_owned(),
    }
}
