//! Takes the assignments out of a `SET` that a site must not follow.

use quorate_mariadb::statement::{after, tokens};

/// One part of a `SET`.
pub struct Assignment<'t> {
    text: &'t str,
    /// In lower case and without its scope. A user's variable keeps its `@`.
    pub variable: String,
    pub is_global: bool,
    /// In lower case.
    pub value: String,
}

impl<'t> Assignment<'t> {
    fn of(text: &'t str) -> Self {
        let lower = text.to_ascii_lowercase();
        let (left, value) = lower.split_once('=').unwrap_or((&lower, ""));
        let left = left.trim().trim_start_matches("@@").trim_end_matches(':');
        let (scope, name) = left
            .split_once(['.', ' ', '\t', '\n'])
            .filter(|(scope, _)| ["global", "session", "local"].contains(scope))
            .unwrap_or(("", left));
        Self {
            text,
            variable: name.trim().trim_matches('`').to_owned(),
            is_global: scope == "global",
            value: value.trim().to_owned(),
        }
    }

    pub fn chooses_engine(&self) -> bool {
        ["storage_engine", "default_storage_engine"].contains(&&*self.variable)
    }

    /// The site decides about replication, transactions and engines.
    fn is_allowed(&self) -> bool {
        !(self.is_global
            || self.chooses_engine()
            || ["sql_log_bin", "autocommit"].contains(&&*self.variable)
            || self.variable.starts_with("wsrep_"))
    }
}

pub struct Set<'t> {
    start: &'t str,
    pub assignments: Vec<Assignment<'t>>,
    /// The end of the executable comment that has the whole statement.
    end: &'t str,
}

impl<'t> Set<'t> {
    pub fn of(text: &'t str) -> Self {
        let mut rest = after(text, "SET").unwrap_or_default();
        let (start, mut end) = (&text[..text.len() - rest.len()], "");
        if let Some(inner) = rest.trim_end().strip_suffix("*/")
            && start.starts_with("/*")
        {
            (rest, end) = (inner, "*/");
        }
        let (mut assignments, mut depth, mut from, mut at) = (Vec::new(), 0, 0, 0);
        for token in tokens(rest) {
            match token {
                "(" => depth += 1,
                ")" => depth -= 1,
                "," if depth == 0 => {
                    assignments.push(Assignment::of(&rest[from..at]));
                    from = at + 1;
                }
                _ => {}
            }
            at += token.len();
        }
        assignments.push(Assignment::of(&rest[from..]));
        Self {
            start,
            assignments,
            end,
        }
    }

    /// The statement with the allowed assignments, if there are any.
    pub fn allowed(&self) -> Option<String> {
        let kept = self.assignments.iter().filter(|part| part.is_allowed());
        let kept = Vec::from_iter(kept.map(|part| part.text));
        (!kept.is_empty()).then(|| format!("{} {}{}", self.start, kept.join(","), self.end))
    }
}
