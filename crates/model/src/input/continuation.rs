//! Blank lines and comments inside a continued statement.

use crate::crm::Verb;
use crate::diag::nearest;

/// Starts of the node attributes whose names begin with `#`.
const BUILT_IN_ATTRIBUTES: [&str; 12] = [
    "#uname",
    "#id",
    "#kind",
    "#is_dc",
    "#cluster-name",
    "#site-name",
    "#role",
    "#ra-version",
    "#health",
    "#node-",
    "#digests",
    "#feature-set",
];

/// Rewrites the lines after a backslash so that the parser continues the statement across blank lines and comments.
///
/// A blank line becomes a lone backslash, and `#word` becomes `# word`. Line numbers do not change. A blank line
/// still ends the statement when another statement follows it.
pub fn bridge_gaps(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut lines = text.split_inclusive('\n').peekable();
    let mut quote = None;
    while let Some(line) = lines.next() {
        result.push_str(line);
        let continued = line.trim_end().strip_suffix('\\');
        let Some(body) = continued.filter(|_| quote.is_some() || !is_comment(line)) else {
            quote = None;
            continue;
        };
        quote = open_quote(body, quote);
        let is_gap = |next: &&str| next.trim().is_empty() || quote.is_none() && is_comment(next);
        let gap: Vec<&str> = std::iter::from_fn(|| lines.next_if(is_gap)).collect();
        let has_blank = gap.iter().any(|line| line.trim().is_empty());
        let goes_on = lines.peek().is_some_and(|next| {
            // `monitor` is both a statement and the name of an operation.
            let awaits_name = body.split_whitespace().next_back() == Some("op");
            quote.is_some() || awaits_name || !starts_statement(next)
        });
        for line in gap {
            let mut after_mark = line.trim_start().chars().skip(1);
            match after_mark.next() {
                _ if has_blank && !goes_on => result.push_str(line),
                _ if line.trim().is_empty() => result.push_str("\\\n"),
                Some(c) if !c.is_whitespace() && c != '#' => {
                    result.push_str(&line.replacen('#', "# ", 1));
                }
                _ => result.push_str(line),
            }
        }
    }
    result
}

/// Whether a line is a comment, and not a part of a rule such as `#uname eq n1`.
fn is_comment(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let Some(first) = words.next().filter(|word| word.starts_with('#')) else {
        return false;
    };
    let operator = words.next().and_then(|word| word.rsplit(':').next());
    let is_compared = matches!(operator, Some("eq" | "ne" | "lt" | "gt" | "lte" | "gte"));
    let is_built_in = BUILT_IN_ATTRIBUTES.iter().any(|s| first.starts_with(s));
    first == "#" || !(is_compared || is_built_in)
}

fn starts_statement(line: &str) -> bool {
    let first = line.split_whitespace().next().unwrap_or("").to_lowercase();
    let is_misspelt = || nearest(&first, Verb::WORDS.iter().map(|(word, _)| *word)).is_some();
    let is_indented = line.starts_with(char::is_whitespace);
    let is_section = first == "rule" || first.contains('=');
    Verb::from_word(&first).is_some() || !is_indented && !is_section && is_misspelt()
}

/// The quotation mark that is open at the end of `text`.
fn open_quote(text: &str, mut open: Option<char>) -> Option<char> {
    let mut characters = text.chars();
    while let Some(c) = characters.next() {
        match (c, open) {
            ('\\', None | Some('"')) => drop(characters.next()),
            ('"' | '\'', None) => open = Some(c),
            _ if open == Some(c) => open = None,
            _ => {}
        }
    }
    open
}
