//! What the beginning of a statement says: its verb, and the object that it is about.

use std::ops::Range;

use quorate_mariadb::statement::{after, tokens, words};

use super::{narrowed, widened};

const HEAD_BYTES: usize = 1000;
const KINDS: [&str; 12] = [
    "TABLE",
    "TABLES",
    "VIEW",
    "TRIGGER",
    "EVENT",
    "FUNCTION",
    "PROCEDURE",
    "PACKAGE",
    "SEQUENCE",
    "DATABASE",
    "SCHEMA",
    "INDEX",
];
/// They can stand between a verb and its table.
const MODIFIERS: [&str; 8] = [
    "LOW_PRIORITY",
    "HIGH_PRIORITY",
    "DELAYED",
    "QUICK",
    "IGNORE",
    "INTO",
    "FROM",
    "TABLE",
];

pub fn of(statement: &[u8]) -> String {
    widened(&statement[..statement.len().min(HEAD_BYTES)])
}

/// The first few words, without `OR REPLACE`.
pub fn keywords(text: &str) -> Vec<String> {
    let mut first = Vec::from_iter(words(text).take(6));
    if first.len() > 2 && first[1] == "OR" {
        first.drain(1..3);
    }
    first.truncate(4);
    first
}

fn as_utf8(text: &str) -> String {
    String::from_utf8_lossy(&narrowed(text)).into_owned()
}

/// The first name in a text, as UTF-8 without its quotes, and where it is.
pub fn name_at(text: &str) -> (String, Range<usize>) {
    let is_name = |it: &&str| {
        it.starts_with(|it: char| it.is_alphanumeric() || "`\"'_$".contains(it))
            && it.parse::<u32>().is_err()
            && !["IF", "NOT", "EXISTS"].contains(&&*it.to_uppercase())
    };
    let start = tokens(text)
        .take_while(|it| !is_name(it))
        .map(str::len)
        .sum();
    let rest = &text[start..];
    let (name, length) = match rest.chars().next().filter(|it| "`\"'".contains(*it)) {
        Some(quote) => {
            let parts = Vec::from_iter(tokens(rest).take_while(|it| it.starts_with(quote)));
            (
                Vec::from_iter(parts.iter().map(|it| it.trim_matches(quote)))
                    .join(&quote.to_string()),
                parts.concat().len(),
            )
        }
        None => {
            let word = tokens(rest)
                .next()
                .and_then(|it| it.split('.').next())
                .unwrap_or_default();
            (word.to_owned(), word.len())
        }
    };
    (as_utf8(&name), start..start + length)
}

/// The same, with the text after the name.
pub fn name_in(text: &str) -> (String, &str) {
    let (name, range) = name_at(text);
    (name, &text[range.end..])
}

/// The database of `USE`. The client accepts any name without quotes.
pub fn used(text: &str) -> String {
    let rest = after(text, "USE").unwrap_or_default().trim_ascii_start();
    if rest.starts_with(['`', '"', '\'', '/']) {
        return name_in(rest).0;
    }
    let is_end = |character: char| character.is_ascii_whitespace() || character == ';';
    as_utf8(rest.split(is_end).next().unwrap_or_default())
}

/// The object that a statement creates, changes or calls.
#[derive(Default)]
pub struct Subject {
    /// The keyword for its kind, such as `TABLE`, in a definition.
    pub kind: String,
    /// The database before its name, if there is one.
    pub database: Option<String>,
    pub name: String,
    /// Where the first of the two is.
    pub range: Range<usize>,
}

impl Subject {
    pub fn of(text: &str) -> Option<Self> {
        let mut end = 0;
        let mut code = tokens(text)
            .take(80)
            .map(|token| {
                end += token.len();
                (token.to_uppercase(), end)
            })
            .filter(|(token, _)| {
                token.starts_with(|first: char| first.is_alphabetic() || first == '`')
            });
        let (verb, after_verb) = code.next()?;
        let (kind, start) = match verb.as_str() {
            "INSERT" | "REPLACE" | "UPDATE" | "DELETE" | "TRUNCATE" | "CALL" => {
                let modifiers = code.take_while(|(word, _)| MODIFIERS.contains(&&**word));
                (
                    String::new(),
                    modifiers.last().map_or(after_verb, |(_, end)| end),
                )
            }
            "CREATE" | "ALTER" | "DROP" | "RENAME" | "ANALYZE" | "OPTIMIZE" => {
                match code.find(|(word, _)| KINDS.contains(&&**word))? {
                    (kind, _) if kind == "INDEX" => (kind, code.find(|(word, _)| word == "ON")?.1),
                    found => found,
                }
            }
            _ => return None,
        };
        Some(Self {
            kind,
            ..Self::after(text, start)
        })
    }

    /// The first name from this position on.
    pub fn after(text: &str, start: usize) -> Self {
        let (first, range) = name_at(&text[start..]);
        let range = start + range.start..start + range.end;
        let (database, name) = match text[range.end..].trim_start().strip_prefix('.') {
            Some(rest) => (Some(first), name_in(rest).0),
            None => (None, first),
        };
        Self {
            kind: String::new(),
            database,
            name,
            range,
        }
    }
}
