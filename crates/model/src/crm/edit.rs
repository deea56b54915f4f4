//! Edits of a document: single statements change, everything else stays as the operator wrote it.

use super::Document;
use super::assemble::name_space;
use super::document::read_statements;
use super::print::pair_text;
use super::statement::{Body, Statement, Verb};
use crate::cib::{AttributeSet, Constraint, ResourceSet};
use crate::diag::{Fix, Severity, Span, nearest};

/// A changed text, and what changed along with what was asked for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Edited {
    /// The new text.
    pub text: String,
    /// Sentences about consequences.
    pub notes: Vec<String>,
}

/// What to do with a statement whose name is taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnExisting {
    /// Refuse it.
    Refuse,
    /// Put the new one in its place.
    Replace,
}

/// A change of a group's members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupChange<'a> {
    /// Put the resource at the end.
    Append(&'a str),
    /// Put the first behind the second.
    After(&'a str, &'a str),
    /// Put the first before the second.
    Before(&'a str, &'a str),
    /// Take the resource out.
    Remove(&'a str),
}

/// Why an edit was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// The statement cannot be read.
    #[error("{0}")]
    Statement(String),
    /// Nothing has that name.
    #[error("unknown object `{name}`{}", .near.as_ref().map(|near| format!("; did you mean `{near}`?")).unwrap_or_default())]
    Unknown {
        /// What was asked for.
        name: String,
        /// What is there.
        near: Option<String>,
    },
    /// The name is taken.
    #[error("`{0}` already exists; delete it first, or use `edit`")]
    Exists(String),
    /// Something else depends on it.
    #[error("cannot remove `{name}`: {why}")]
    Needed {
        /// What was asked for.
        name: String,
        /// Who needs it.
        why: String,
    },
}

impl Document {
    /// The text with statements added; option sets are merged, others go to the end or replace their namesake.
    pub fn define(&self, statements: &str, existing: OnExisting) -> Result<Edited, EditError> {
        let (added, diagnostics) = read_statements(statements);
        if let Some(error) = diagnostics.iter().find(|d| d.severity == Severity::Error) {
            return Err(EditError::Statement(error.message.clone()));
        }
        let mut edited = Edited {
            text: self.print().to_owned(),
            notes: Vec::new(),
        };
        for statement in &added {
            let text = &statements[statement.span.start..statement.span.end];
            let (document, _) = super::parse(&edited.text);
            edited.text = document.define_one(statement, text, existing, &mut edited.notes)?;
            let set = options(statement).filter(|set| set.rule.is_none());
            if let Some(set) = set.filter(|_| statement.verb == Verb::Property) {
                let (after, _) = super::parse(&edited.text);
                edited.notes.extend(after.hidden_by_others(set));
            }
        }
        Ok(edited)
    }

    fn define_one(
        &self,
        new: &Statement,
        text: &str,
        existing: OnExisting,
        notes: &mut Vec<String>,
    ) -> Result<String, EditError> {
        if let Some(set) = options(new) {
            let is_same = |statement: &&Statement| {
                statement.verb == new.verb && statement.id == new.id && !has_rule(statement)
            };
            let same: Vec<&Statement> = self.statements().iter().filter(is_same).collect();
            if !same.is_empty() && set.rule.is_none() && set.id_ref.is_none() {
                return Ok(self.merged(&same, set));
            }
        }
        let named = |statement: &&Statement| {
            !new.id.is_empty() && statement.id == new.id && shares_names(statement, new)
        };
        let replaced = match new.verb {
            Verb::FencingTopology => self
                .statements()
                .iter()
                .find(|statement| statement.verb == Verb::FencingTopology),
            Verb::Property | Verb::ResourceDefaults | Verb::OperationDefaults | Verb::Monitor => {
                None
            }
            _ => self.statements().iter().find(named),
        };
        if let Some(old) = replaced {
            if old.body == new.body {
                return Ok(self.print().to_owned());
            }
            if existing == OnExisting::Refuse && new.verb != Verb::FencingTopology {
                return Err(EditError::Exists(new.id.clone()));
            }
            return Ok(self.with_fixes(vec![Fix {
                span: old.span,
                replacement: text.to_owned(),
            }]));
        }
        let mut fixes = Vec::new();
        if existing == OnExisting::Refuse {
            self.lift_constraints(new, &mut fixes, notes);
        }
        let end = self.print().len();
        let newline = if self.print().is_empty() || self.print().ends_with('\n') {
            ""
        } else {
            "\n"
        };
        fixes.push(Fix {
            span: Span::new(end, end),
            replacement: format!("{newline}{text}\n"),
        });
        Ok(self.with_fixes(fixes))
    }

    /// Those of these options for which another value counts here.
    fn hidden_by_others(&self, set: &AttributeSet) -> Vec<String> {
        let configuration = self.configuration();
        let hidden = configuration.settings(set).filter_map(|said| {
            let counts = configuration.option(said.name)?;
            let (name, other) = (said.name, counts.name);
            said.differs_from(counts).then(|| {
                format!("{name} has no effect: it is overridden by a different value of {other} elsewhere")
            })
        });
        hidden.collect()
    }

    /// An option set with further pairs, in the statements that make it up. Of several values the last one counts: that one is changed.
    fn merged(&self, statements: &[&Statement], set: &AttributeSet) -> String {
        let Some(statement) = statements.first() else {
            return self.print().to_owned();
        };
        let mut fixes = Vec::new();
        let mut appended = String::new();
        let source = &self.print()[statement.span.start..statement.span.end];
        let separator = match source.split_once('\n') {
            Some((_, rest)) => {
                let blanks: String = rest
                    .chars()
                    .take_while(|c| matches!(c, ' ' | '\t'))
                    .collect();
                format!(" \\\n{blanks}")
            }
            None => " ".to_owned(),
        };
        for pair in &set.pairs {
            let text = pair_text(&pair.name, pair.value.as_deref());
            let known = statements.iter().filter_map(|known| options(known));
            let place = known
                .flat_map(|known| &known.pairs)
                .rfind(|other| other.name == pair.name)
                .and_then(|other| other.id.as_deref());
            match place.and_then(|id| self.spans().get(id, "")) {
                Some(span) => fixes.push(Fix {
                    span,
                    replacement: text,
                }),
                None => appended.push_str(&format!("{separator}{text}")),
            }
        }
        let end = statement.span.end;
        fixes.push(Fix {
            span: Span::new(end, end),
            replacement: appended,
        });
        self.with_fixes(fixes)
    }

    /// Constraints of a resource that goes into a group or clone name the whole from now on.
    fn lift_constraints(&self, new: &Statement, fixes: &mut Vec<Fix>, notes: &mut Vec<String>) {
        let members: Vec<&str> = match &new.body {
            Body::Group(_, members) => members.iter().map(|member| member.name.as_str()).collect(),
            Body::Clone(_, child) => vec![child.name.as_str()],
            _ => return,
        };
        for statement in self.statements() {
            let Body::Constraint(constraint) = &statement.body else {
                continue;
            };
            let named: Vec<&str> = names(constraint)
                .into_iter()
                .filter(|name| members.contains(name))
                .collect();
            // Two members in one constraint mean the members themselves.
            if let [name] = named.as_slice()
                && let Some(span) = self.spans().get(&statement.id, &format!("ref:{name}"))
            {
                notes.push(format!(
                    "{} {} now refers to {} instead of {name}",
                    statement.verb.word(),
                    statement.id,
                    new.id
                ));
                fixes.push(Fix {
                    span,
                    replacement: new.id.clone(),
                });
            }
        }
    }

    /// The statement of that name: where a resource shares it with a user, a role, an alert or a node, the resource's.
    pub fn find(&self, name: &str) -> Option<&Statement> {
        let statements = self.statements().iter();
        let named = statements.filter(|statement| statement.id == name);
        named.min_by_key(|statement| (!is_resource(statement), statement.verb == Verb::Node))
    }

    /// The text with another name for an object, everywhere.
    pub fn rename(&self, old: &str, new: &str) -> Result<Edited, EditError> {
        let Some(statement) = self.find(old) else {
            let near = nearest(
                old,
                self.statements()
                    .iter()
                    .map(|statement| statement.id.as_str()),
            );
            return Err(EditError::Unknown {
                name: old.to_owned(),
                near: near.map(str::to_owned),
            });
        };
        let is_taken = |other: &Statement| other.id == new && shares_names(other, statement);
        if self.statements().iter().any(is_taken) {
            return Err(EditError::Exists(new.to_owned()));
        }
        if statement.verb == Verb::Xml {
            return Err(EditError::Needed {
                name: old.to_owned(),
                why: "it is defined in XML; use `edit` to rename it".to_owned(),
            });
        }
        if !super::parser::is_id(new) && statement.verb != Verb::Node {
            return Err(EditError::Statement(format!("`{new}` is not a valid name")));
        }
        let mut fixes = vec![Fix {
            span: statement.id_span,
            replacement: new.to_owned(),
        }];
        let mut notes = Vec::new();
        let owners = self.statements().iter();
        for owner in owners.filter(|owner| refers(owner, statement)) {
            let name = match owner.verb {
                Verb::FencingTopology => "fencing_topology",
                _ => owner.id.as_str(),
            };
            let detail = if statement.verb == Verb::Node {
                "node".to_owned()
            } else {
                format!("ref:{old}")
            };
            // Who shares the owner's name may have the same reference.
            let is_own = |span: &Span| owner.span.start <= span.start && span.end <= owner.span.end;
            let Some(span) = self.spans().get(name, &detail).filter(is_own) else {
                continue;
            };
            let source = &self.print()[span.start..span.end];
            if !source.contains(old) || (statement.verb == Verb::Node && source != old) {
                continue;
            }
            notes.push(format!("{name} now refers to {new} instead of {old}"));
            fixes.push(Fix {
                span,
                replacement: source.replacen(old, new, 1),
            });
        }
        Ok(Edited {
            text: self.with_fixes(fixes),
            notes,
        })
    }

    /// The text with other members in a group.
    pub fn change_group(&self, group: &str, change: GroupChange<'_>) -> Result<String, EditError> {
        let unknown = |name: &str| EditError::Unknown {
            name: name.to_owned(),
            near: None,
        };
        let statement = self.find(group).ok_or_else(|| unknown(group))?;
        let Body::Group(_, members) = &statement.body else {
            return Err(EditError::Statement(format!("`{group}` is not a group")));
        };
        let place = |name: &str| {
            members
                .iter()
                .find(|member| member.name == name)
                .map(|member| member.span)
        };
        let member = |name: &str| {
            place(name)
                .ok_or_else(|| EditError::Statement(format!("{name} is not a member of {group}")))
        };
        let fix = match change {
            GroupChange::Remove(name) if members.len() == 1 => {
                return Err(EditError::Needed {
                    name: name.to_owned(),
                    why: format!("group `{group}` would be empty; delete the group instead"),
                });
            }
            GroupChange::Remove(name) => self.word_removal(member(name)?),
            GroupChange::Append(name)
            | GroupChange::After(name, _)
            | GroupChange::Before(name, _) => {
                if place(name).is_some() {
                    return Err(EditError::Statement(format!(
                        "{name} is already a member of {group}"
                    )));
                }
                match self.find(name).map(|statement| &statement.body) {
                    Some(Body::Primitive(_)) => {}
                    Some(_) => {
                        return Err(EditError::Statement(format!(
                            "a group may contain only primitives, and {name} is not a primitive"
                        )));
                    }
                    None => return Err(unknown(name)),
                }
                match change {
                    GroupChange::Before(_, other) => {
                        let at = member(other)?.start;
                        Fix {
                            span: Span::new(at, at),
                            replacement: format!("{name} "),
                        }
                    }
                    _ => {
                        let last = members
                            .last()
                            .map(|member| member.name.as_str())
                            .unwrap_or_default();
                        let other = if let GroupChange::After(_, other) = change {
                            other
                        } else {
                            last
                        };
                        let at = member(other)?.end;
                        Fix {
                            span: Span::new(at, at),
                            replacement: format!(" {name}"),
                        }
                    }
                }
            }
        };
        Ok(self.with_fixes(vec![fix]))
    }

    /// A statement and its line end.
    pub(super) fn removal(&self, statement: &Statement) -> Fix {
        let text = self.print();
        let start = text[..statement.span.start]
            .rfind('\n')
            .map_or(0, |at| at + 1);
        let end = text[statement.span.end..]
            .find('\n')
            .map_or(text.len(), |at| statement.span.end + at + 1);
        Fix {
            span: Span::new(start, end),
            replacement: String::new(),
        }
    }

    /// A word and one blank before it.
    pub(super) fn word_removal(&self, span: Span) -> Fix {
        let has_blank = self.print()[..span.start].ends_with(' ');
        Fix {
            span: Span::new(span.start - usize::from(has_blank), span.end),
            replacement: String::new(),
        }
    }

    pub(super) fn with_fixes(&self, mut fixes: Vec<Fix>) -> String {
        fixes.sort_by_key(|fix| (fix.span.start, fix.span.end));
        let mut text = String::with_capacity(self.print().len());
        let mut at = 0;
        for fix in fixes {
            if fix.span.start < at {
                continue;
            }
            text.push_str(&self.print()[at..fix.span.start]);
            text.push_str(&fix.replacement);
            at = fix.span.end;
        }
        text.push_str(&self.print()[at..]);
        text
    }
}

/// Resources, their templates, constraints and tags: what constraints, tags and groups may name.
pub(super) fn is_resource(statement: &Statement) -> bool {
    // An element has a name where it is a resource or a constraint.
    statement.verb == Verb::Xml || name_space(statement.verb) == Some("")
}

/// Whether two objects cannot have the same name.
fn shares_names(one: &Statement, other: &Statement) -> bool {
    match (is_resource(one), is_resource(other)) {
        (false, false) => name_space(one.verb) == name_space(other.verb),
        (one, other) => one && other,
    }
}

/// Whether an object may name another: users name roles, constraints name nodes and resources.
fn refers(owner: &Statement, named: &Statement) -> bool {
    let is_user = matches!(owner.verb, Verb::User | Verb::AclTarget | Verb::AclGroup);
    match named.verb {
        Verb::Role => is_user,
        Verb::Node => true,
        _ => is_resource(named) && !is_user,
    }
}

/// The set of cluster options or defaults that a statement has.
fn options(statement: &Statement) -> Option<&AttributeSet> {
    match &statement.body {
        Body::Options(set) | Body::ResourceDefaults(set) | Body::OperationDefaults(set) => {
            Some(set)
        }
        _ => None,
    }
}

fn has_rule(statement: &Statement) -> bool {
    options(statement).is_some_and(|set| set.rule.is_some())
}

/// Every resource that a constraint names.
pub(super) fn names(constraint: &Constraint) -> Vec<&str> {
    let (simple, sets): ([Option<&String>; 2], &[ResourceSet]) = match constraint {
        Constraint::Location(c) => ([c.resource.as_ref(), None], &c.sets),
        Constraint::Colocation(c) => ([c.resource.as_ref(), c.with.as_ref()], &c.sets),
        Constraint::Order(c) => ([c.first.as_ref(), c.then.as_ref()], &c.sets),
        Constraint::Ticket(c) => ([c.resource.as_ref(), None], &c.sets),
    };
    let mut names: Vec<&str> = simple.into_iter().flatten().map(String::as_str).collect();
    names.extend(sets.iter().flat_map(|set| &set.members).map(String::as_str));
    names
}
