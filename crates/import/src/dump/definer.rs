//! Finds the `DEFINER` clauses of a statement.

use std::ops::Range;

use quorate_mariadb::statement::tokens;

use super::head::name_at;
use crate::accounts::Identity;

/// The words that can stand before a `DEFINER` clause in its statement.
const BEFORE: [&str; 9] = [
    "CREATE",
    "ALTER",
    "OR",
    "REPLACE",
    "ALGORITHM",
    "=",
    "UNDEFINED",
    "MERGE",
    "TEMPTABLE",
];
/// MariaDB skips a comment for this version of MySQL, or for a later one.
const FOREIGN_VERSIONS: Range<u32> = 50700..100_000;

pub struct Clause {
    /// It has no host if it is a role, or `CURRENT_USER`.
    pub definer: Identity,
    /// Where the account is.
    pub range: Range<usize>,
    /// If the statement begins with this clause's verb: its words before the clause, and whether a comment is open after them.
    start: Option<(String, bool)>,
}

/// The length of a user's or a host's name at the beginning of a text, and that name.
fn part_at(text: &str) -> (usize, String) {
    if text.starts_with(['`', '\'', '"']) {
        let (name, range) = name_at(text);
        return (range.end, name);
    }
    let is_end = |character: char| {
        character.is_ascii() && !character.is_ascii_alphanumeric() && !"_$.".contains(character)
    };
    let length = text.find(is_end).unwrap_or(text.len());
    let name = String::from_utf8_lossy(&super::narrowed(&text[..length])).into_owned();
    (length, name)
}

fn account_at(text: &str, start: usize) -> (Identity, Range<usize>) {
    let (length, user) = part_at(&text[start..]);
    let (mut end, mut host) = (start + length, String::new());
    let rest = text[end..].trim_ascii_start();
    if let Some(rest) = rest.strip_prefix('@').map(str::trim_ascii_start) {
        let length;
        (length, host) = part_at(rest);
        end = text.len() - rest.len() + length;
    } else if let Some(rest) = rest.strip_prefix("()") {
        end = text.len() - rest.len();
    }
    host.make_ascii_lowercase();
    (Identity { user, host }, start..end)
}

pub fn clauses(text: &str) -> Vec<Clause> {
    let (mut all, mut end) = (Vec::new(), 0);
    // The latest words, as long as they can be the beginning of a definition.
    let mut words = Vec::new();
    let (mut is_first, mut is_in_comment) = (true, false);
    for token in tokens(text) {
        end += token.len();
        let upper = token.to_ascii_uppercase();
        match upper.as_str() {
            "/*!" | "/*M!" => is_in_comment = true,
            "*" | "/" if is_in_comment => is_in_comment = token == "*",
            _ if token.trim().is_empty() || token.starts_with(['#']) => {}
            _ if token.starts_with("/*") || token.starts_with("-- ") => {}
            _ if is_in_comment && token.parse::<u32>().is_ok() => {
                is_first &= !token
                    .parse()
                    .is_ok_and(|version| FOREIGN_VERSIONS.contains(&version));
            }
            word if BEFORE.contains(&word) => words.push(upper),
            word => {
                let has_verb = words
                    .first()
                    .is_some_and(|verb| verb == "CREATE" || verb == "ALTER");
                let rest = text[end..].trim_ascii_start().strip_prefix('=');
                if let Some(rest) = rest.filter(|_| word == "DEFINER" && has_verb) {
                    let (definer, range) =
                        account_at(text, text.len() - rest.trim_ascii_start().len());
                    all.push(Clause {
                        definer,
                        range,
                        start: is_first.then(|| (words.join(" "), is_in_comment)),
                    });
                }
                words.clear();
                is_first = false;
            }
        }
    }
    all
}

impl Clause {
    /// Whether it names an account, and not the session's.
    pub fn is_explicit(&self) -> bool {
        !self.definer.host.is_empty()
            || !["CURRENT_USER", "CURRENT_ROLE"].contains(&&*self.definer.user.to_uppercase())
    }

    /// The statement, with a beginning that is written here. So it has this definer, whatever comments or quotes the script has.
    pub fn statement(&self, text: &str) -> Option<Vec<u8>> {
        let (words, is_in_comment) = self.start.as_ref()?;
        let comment = if *is_in_comment { "/*! " } else { "" };
        let start = format!("{words} DEFINER={} {comment}", self.definer.sql());
        Some([start.into_bytes(), super::narrowed(&text[self.range.end..])].concat())
    }
}

/// The statement with the session's account as each definer.
pub fn without_accounts(text: &str, clauses: &[Clause]) -> String {
    let (mut result, mut at) = (String::new(), 0);
    for clause in clauses {
        if let Some(before) = text.get(at..clause.range.start) {
            result += before;
            result += "CURRENT_USER ";
            at = clause.range.end;
        }
    }
    result + &text[at..]
}
