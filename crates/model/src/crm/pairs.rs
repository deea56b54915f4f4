//! Single attributes of a resource or node: read, set, taken out.

use super::print::pair_text;
use super::statement::{Statement, Verb};
use super::{Document, EditError, OnExisting};
use crate::cib::{Pair, SetKind};
use crate::diag::{Fix, Span, nearest};

impl Document {
    /// The value of a resource's attribute, whatever rules may say.
    pub fn pair(&self, id: &str, kind: SetKind, name: &str) -> Option<&str> {
        pair_of(self.find(id)?, kind, name)
    }

    /// The value of a node's attribute or capacity, whatever rules may say.
    pub fn node_pair(&self, node: &str, kind: SetKind, name: &str) -> Option<&str> {
        pair_of(self.node(node)?, kind, name)
    }

    /// The text with one meta attribute or parameter of a resource set (`None`: taken out).
    ///
    /// # Errors
    /// Nothing has that name, or it has no attributes that could be changed by themselves.
    pub fn set_pair(
        &self,
        id: &str,
        kind: SetKind,
        name: &str,
        value: Option<&str>,
    ) -> Result<String, EditError> {
        let Some(statement) = self.find(id) else {
            let ids = self.statements().iter().map(|known| known.id.as_str());
            return Err(EditError::Unknown {
                name: id.to_owned(),
                near: nearest(id, ids).map(str::to_owned),
            });
        };
        self.with_pair(statement, kind, name, value)
    }

    /// The same of a node; one that no statement names gets a statement.
    ///
    /// # Errors
    /// The statement cannot be written.
    pub fn set_node_pair(
        &self,
        node: &str,
        kind: SetKind,
        name: &str,
        value: Option<&str>,
    ) -> Result<String, EditError> {
        if let Some(statement) = self.node(node) {
            return self.with_pair(statement, kind, name, value);
        }
        if value.is_none() {
            return Ok(self.print().to_owned());
        }
        let word = section_word(kind, Verb::Node);
        let new = format!("node {node} {word} {}", pair_text(name, value));
        Ok(self.define(&new, OnExisting::Refuse)?.text)
    }

    /// Names of nodes differ in case at most.
    fn node(&self, name: &str) -> Option<&Statement> {
        let mut nodes = self.statements().iter().filter(|s| s.verb == Verb::Node);
        nodes.find(|statement| statement.id.eq_ignore_ascii_case(name))
    }

    fn with_pair(
        &self,
        statement: &Statement,
        kind: SetKind,
        name: &str,
        value: Option<&str>,
    ) -> Result<String, EditError> {
        let bad = |why: &str| EditError::Statement(format!("`{}` {why}", statement.id));
        if statement.verb == Verb::Xml {
            return Err(bad("is defined in XML; use `edit` to change it"));
        }
        let sets = statement.body.sets();
        let sets = sets.ok_or_else(|| bad("cannot have attributes"))?;
        let of_kind = || {
            sets.iter()
                .filter(|set| set.kind == kind && set.rule.is_none())
        };
        let is_it = |pair: &Pair| pair.name == name;
        let home = of_kind().find(|set| set.pairs.iter().any(is_it));
        let place = home
            .and_then(|set| set.pairs.iter().find(|pair| is_it(pair)))
            .and_then(|pair| self.spans().get(pair.id.as_deref()?, ""));
        let is_alone = home.is_some_and(|set| set.pairs.len() == 1);
        let fix = match (place, value) {
            (Some(span), Some(_)) => Fix {
                span,
                replacement: pair_text(name, value),
            },
            (Some(span), None) if is_alone => self.section_removal(span),
            (Some(span), None) => self.word_removal(span),
            (None, None) => return Ok(self.print().to_owned()),
            (None, Some(_)) => {
                let last = of_kind()
                    .flat_map(|set| &set.pairs)
                    .filter_map(|pair| self.spans().get(pair.id.as_deref()?, ""))
                    .map(|span| span.end)
                    .max();
                match last {
                    Some(end) => Fix {
                        span: Span::new(end, end),
                        replacement: format!(" {}", pair_text(name, value)),
                    },
                    None => {
                        let word = section_word(kind, statement.verb);
                        let end = statement.span.end;
                        Fix {
                            span: Span::new(end, end),
                            replacement: format!(" \\\n\t{word} {}", pair_text(name, value)),
                        }
                    }
                }
            }
        };
        Ok(self.with_fixes(vec![fix]))
    }

    /// The only pair of a section, with the section's word: what `set_pair` put there leaves no trace.
    fn section_removal(&self, pair: Span) -> Fix {
        let text = self.print();
        let head = &text[..end_before_blanks(&text[..pair.start])];
        let start = head.rfind(char::is_whitespace).map_or(0, |at| at + 1);
        if !["meta", "params", "utilization", "attributes"].contains(&&head[start..]) {
            return self.word_removal(pair);
        }
        Fix {
            span: Span::new(end_before_blanks(&head[..start]), pair.end),
            replacement: String::new(),
        }
    }
}

fn pair_of<'a>(statement: &'a Statement, kind: SetKind, name: &str) -> Option<&'a str> {
    let sets = statement.body.sets()?.iter();
    let mut pairs = sets
        .filter(|set| set.kind == kind && set.rule.is_none())
        .flat_map(|set| &set.pairs);
    pairs.find(|pair| pair.name == name)?.value.as_deref()
}

/// The word before a set of a statement's attributes.
fn section_word(kind: SetKind, verb: Verb) -> &'static str {
    match (kind, verb) {
        (SetKind::Meta, _) => "meta",
        (SetKind::Utilization, _) => "utilization",
        (_, Verb::Node) => "attributes",
        _ => "params",
    }
}

/// Where a text ends without the blanks and continued line ends behind it.
fn end_before_blanks(text: &str) -> usize {
    let mut rest = text.trim_end_matches([' ', '\t']);
    while let Some(line) = rest
        .strip_suffix('\n')
        .and_then(|line| line.trim_end_matches('\r').strip_suffix('\\'))
    {
        rest = line.trim_end_matches([' ', '\t']);
    }
    rest.len()
}
