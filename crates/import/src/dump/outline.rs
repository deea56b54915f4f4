//! What one script does, without the files that it reads.

use std::collections::BTreeSet;

use super::head::{self, Subject};
use super::split::{Item, Splitter, Syntax};
use crate::script::Script;
use crate::{Result, check_interrupt};

#[derive(Default)]
pub struct Outline {
    /// The arguments of its `source` lines.
    pub sources: Vec<String>,
    /// The tables that it creates, each after its database, which may be empty.
    pub tables: BTreeSet<[String; 2]>,
    /// It inserts rows.
    pub has_rows: bool,
    /// It creates something else than tables.
    pub has_objects: bool,
}

impl Outline {
    pub fn of(script: &Script, statement_bytes_max: usize) -> Result<Self> {
        let name = Some(script.name.clone());
        let mut splitter = Splitter::new(script.open()?.input, name, statement_bytes_max);
        let (mut outline, mut syntax, mut current) =
            (Self::default(), Syntax::default(), String::new());
        while let Some(item) = splitter.next(&mut syntax)? {
            check_interrupt()?;
            let text = match item {
                Item::Statement(bytes) | Item::Unterminated(bytes) => head::of(&bytes),
                Item::Source(name) => {
                    outline.sources.push(name);
                    continue;
                }
                Item::Shell => continue,
                Item::Quit => break,
            };
            let keywords = head::keywords(&text);
            match Vec::from_iter(keywords.iter().map(String::as_str))[..] {
                ["USE", ..] => current = head::used(&text),
                ["INSERT" | "REPLACE", ..] => outline.has_rows = true,
                ["CREATE", "TABLE" | "DATABASE" | "SCHEMA", ..] => {
                    // A script that creates only a database must run as early as one with tables.
                    let subject = Subject::of(&text).unwrap_or_default();
                    outline.tables.extend(match keywords[1].as_str() {
                        "TABLE" => {
                            Some([subject.database.unwrap_or(current.clone()), subject.name])
                        }
                        _ => Some([subject.name, script.name.clone()]),
                    });
                }
                ["CREATE", ..] => outline.has_objects = true,
                _ => {}
            }
        }
        Ok(outline)
    }
}
