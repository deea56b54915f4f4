//! The syntax of MariaDB's option files. The tests compare it with `my_print_defaults`.

use std::collections::BTreeSet;
use std::path::Path;

use crate::diag::Span;

/// Levels of `!include` that MariaDB follows.
const INCLUDE_DEPTH_MAX: usize = 10;

/// Each option has a copy of its group's name. No program reads a group with a longer one.
const GROUP_CHARACTERS_MAX: usize = 64;

/// One line that is neither blank nor a comment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry<'a> {
    /// `[name]`.
    Group(&'a str, Span),
    /// A group header without its closing bracket. MariaDB refuses the file.
    UnclosedGroup(Span),
    /// `name` or `name = value`.
    Setting(Setting<'a>),
    /// `!include FILE`.
    Include(&'a str),
    /// `!includedir DIRECTORY`.
    IncludeDirectory(&'a str),
}

/// An option.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting<'a> {
    /// Its group in lower case; `None` before the first group.
    pub group: Option<String>,
    /// Its name in lower case, with underscores and without `loose_`.
    pub name: String,
    /// Its value without quotes and escapes; empty if it has none.
    pub value: String,
    /// The value as it is written; `None` if there is no `=`.
    pub written: Option<&'a str>,
    /// The line without its comment. The written value is at its end.
    pub span: Span,
}

impl Setting<'_> {
    /// Whether the server reads it. An option before the first group is taken to be meant for the server.
    pub fn is_for_server(&self) -> bool {
        self.group.as_deref().is_none_or(is_server_group)
    }
}

/// Whether the server reads a group, given in lower case. A group for one version counts, whatever the version.
pub(super) fn is_server_group(group: &str) -> bool {
    let is_version = |text: &str| text.starts_with(|c: char| c.is_ascii_digit());
    let versioned = group.split_once('-').filter(|(_, rest)| is_version(rest));
    matches!(group, "server" | "galera" | "client-server")
        || matches!(
            versioned.map_or(group, |(program, _)| program),
            "mysqld" | "mariadb" | "mariadbd"
        )
}

/// The entries of one file.
pub fn entries(text: &str) -> Vec<Entry<'_>> {
    let mut entries = Vec::new();
    let mut group = None;
    let mut offset = 0;
    for raw in text.split_inclusive('\n') {
        let start = offset + raw.len() - raw.trim_ascii_start().len();
        offset += raw.len();
        let line = raw.trim_ascii();
        let span = Span::new(start, start + line.len());
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(directive) = line.strip_prefix('!') {
            let words = directive.trim_ascii().split_once([' ', '\t']);
            entries.extend(match words {
                Some(("include", path)) => Some(Entry::Include(path.trim_ascii())),
                Some(("includedir", path)) => Some(Entry::IncludeDirectory(path.trim_ascii())),
                _ => None,
            });
        } else if let Some(header) = line.strip_prefix('[') {
            // White space counts before the name, but not after it.
            let name = header
                .split_once(']')
                .map(|(name, _)| name.trim_ascii_end());
            let letters = name.unwrap_or("").chars().take(GROUP_CHARACTERS_MAX);
            group = Some(letters.map(|c| c.to_ascii_lowercase()).collect());
            entries.push(name.map_or(Entry::UnclosedGroup(span), |name| Entry::Group(name, span)));
        } else {
            let line = without_comment(line).trim_ascii_end();
            let (name, written) = match line.split_once('=') {
                Some((name, value)) => (name, Some(value.trim_ascii())),
                None => (line, None),
            };
            entries.push(Entry::Setting(Setting {
                group: group.clone(),
                name: option_name(name),
                value: unescaped(written.unwrap_or("")),
                written,
                span: Span::new(start, start + line.len()),
            }));
        }
    }
    entries
}

/// The options of one file.
pub fn settings(text: &str) -> Vec<Setting<'_>> {
    let setting = |entry| match entry {
        Entry::Setting(setting) => Some(setting),
        _ => None,
    };
    entries(text).into_iter().filter_map(setting).collect()
}

/// The options of several files (path, text) in the order in which MariaDB reads them, each with the index of its file.
///
/// There is one list for each file that no earlier file includes. A file is read once.
pub fn in_reading_order<'a>(files: &[(&str, &'a str)]) -> Vec<Vec<(usize, Setting<'a>)>> {
    let mut seen = BTreeSet::new();
    let read = |index| read_with_includes(files, index, 0, &mut seen);
    let lists = (0..files.len()).map(read);
    lists.filter(|list| !list.is_empty()).collect()
}

fn read_with_includes<'a>(
    files: &[(&str, &'a str)],
    index: usize,
    depth: usize,
    seen: &mut BTreeSet<usize>,
) -> Vec<(usize, Setting<'a>)> {
    let mut list = Vec::new();
    if depth > INCLUDE_DEPTH_MAX || !seen.insert(index) {
        return list;
    }
    for entry in entries(files[index].1) {
        if let Entry::Setting(setting) = entry {
            list.push((index, setting));
            continue;
        }
        let is_included = |other: &usize| {
            let path = Path::new(files[*other].0);
            match entry {
                Entry::Include(file) => path == Path::new(file),
                Entry::IncludeDirectory(directory) => path.parent() == Some(Path::new(directory)),
                _ => false,
            }
        };
        for other in (0..files.len()).filter(is_included) {
            list.extend(read_with_includes(files, other, depth + 1, seen));
        }
    }
    list
}

/// The spelling under which options are compared.
pub(super) fn option_name(written: &str) -> String {
    let name = written.trim_ascii().to_ascii_lowercase().replace('-', "_");
    name.strip_prefix("loose_").unwrap_or(&name).to_owned()
}

/// A numeric value, which may have a suffix such as `K`.
pub(super) fn number(value: &str) -> Option<u64> {
    let digits = value.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let suffix = value[digits.len()..].to_ascii_lowercase();
    let power = ["", "k", "m", "g"].iter().position(|s| *s == suffix)?;
    digits.parse::<u64>().ok()?.checked_mul(1 << (10 * power))
}

/// A `#` outside quotes starts a comment, also in the middle of a word.
fn without_comment(line: &str) -> &str {
    let (mut quote, mut is_escaped) = (None, false);
    for (at, c) in line.char_indices() {
        match (c, quote) {
            ('#', None) => return &line[..at],
            ('"' | '\'', None) => quote = Some(c),
            _ if quote == Some(c) && !is_escaped => quote = None,
            _ => {}
        }
        is_escaped = quote.is_some() && c == '\\' && !is_escaped;
    }
    line
}

/// Quotes are removed only if the same mark starts and ends the value. Escapes apply with and without quotes.
fn unescaped(written: &str) -> String {
    let inside = |quote| written.strip_prefix(quote)?.strip_suffix(quote);
    let inner = inside('"').or_else(|| inside('\'')).unwrap_or(written);
    let mut value = String::with_capacity(inner.len());
    let mut characters = inner.chars();
    while let Some(c) = characters.next() {
        if c != '\\' {
            value.push(c);
            continue;
        }
        match characters.next() {
            Some('n') => value.push('\n'),
            Some('t') => value.push('\t'),
            Some('r') => value.push('\r'),
            Some('b') => value.push('\u{8}'),
            Some('s') => value.push(' '),
            Some(c @ ('"' | '\'' | '\\')) => value.push(c),
            other => value.extend(['\\'].into_iter().chain(other)),
        }
    }
    value
}
