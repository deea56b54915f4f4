//! Meta attributes that a clone or group has under `params`, where they have no effect.

use super::Linter;
use super::view::{View, pairs};
use crate::cib::{AttributeSet, Pair, SetKind};
use crate::diag::{Code, Diagnostic, Span};
use crate::options;
use std::collections::BTreeMap;

impl Linter<'_> {
    pub(super) fn misplaced_meta(&mut self) {
        let mut parents: BTreeMap<&str, (&[AttributeSet], Vec<&View<'_>>)> = BTreeMap::new();
        for view in &self.views {
            let group = view.group.map(|group| (&group.id, &group.sets));
            let clone = view.clone.map(|clone| (&clone.id, &clone.sets));
            for (id, sets) in group.into_iter().chain(clone) {
                parents.entry(id).or_insert((sets, Vec::new())).1.push(view);
            }
        }
        let mut found = Vec::new();
        for (id, (sets, members)) in parents {
            // Members inherit the parameters, and an agent may have one with the name of a meta attribute.
            let is_parameter = |name: &str| {
                let mut agents = members.iter().filter_map(|view| self.metadata(view));
                agents.any(|agent| agent.parameter(name).is_some())
            };
            let is_misplaced = |pair: &&Pair| {
                options::find(options::META, &meta_name(pair)).is_some()
                    && !is_parameter(&pair.name)
            };
            for set in sets.iter().filter(|set| set.kind == SetKind::Instance) {
                let misplaced: Vec<&Pair> = set.pairs.iter().filter(is_misplaced).collect();
                if !misplaced.is_empty() {
                    found.push(self.misplaced(id, sets, set, &misplaced));
                }
            }
        }
        self.found.append(&mut found);
    }

    fn misplaced(
        &self,
        id: &str,
        sets: &[AttributeSet],
        set: &AttributeSet,
        misplaced: &[&Pair],
    ) -> Diagnostic {
        let names: Vec<String> = misplaced.iter().map(|p| format!("`{}`", p.name)).collect();
        let mut diagnostic = Diagnostic::new(
            Code::MetaUnderParams,
            format!(
                "`{id}` has meta attributes under `params`: {}",
                names.join(", ")
            ),
        )
        .at(self.pair_span(misplaced[0]), "has no effect here")
        .because("`params` are passed to the agent; the cluster reads these only from `meta`")
        .help("move them under `meta` (in XML: into <meta_attributes>)")
        .about(id);
        let fixes = self.moves_to_meta(id, sets, set, misplaced);
        for (span, replacement) in fixes.unwrap_or_default() {
            diagnostic = diagnostic.fix(span, replacement);
        }
        diagnostic
    }

    fn pair_span(&self, pair: &Pair) -> Option<Span> {
        self.spans.get(pair.id.as_deref()?, "")
    }

    /// The replacements that move the pairs. There are none for a set with a rule, a score or a written id.
    fn moves_to_meta(
        &self,
        id: &str,
        sets: &[AttributeSet],
        set: &AttributeSet,
        misplaced: &[&Pair],
    ) -> Option<Vec<(Span, String)>> {
        let statement = self.statement_span(id)?;
        let is_plain = |set: &AttributeSet| set.rule.is_none() && set.score.is_none();
        if !is_plain(set) || self.text[statement.start..statement.end].contains("$id") {
            return None;
        }
        let mut fixes = Vec::new();
        let mut moved = String::new();
        for pair in misplaced {
            let span = self.pair_span(pair)?;
            fixes.push((self.with_space_before(span), String::new()));
            // A value that is under `meta` already is the one in effect.
            let name = meta_name(pair);
            if !pairs(sets, SetKind::Meta).any(|known| known.name == name) {
                let written = &self.text[span.start..span.end];
                moved += &format!(" {}", written.replacen(&pair.name, &name, 1));
            }
        }
        if misplaced.len() == set.pairs.len() {
            let end = fixes.iter().map(|(span, _)| span.start).min()?;
            let start = end.saturating_sub("params".len());
            if self.text.get(start..end)?.eq_ignore_ascii_case("params") {
                fixes.push((self.with_space_before(Span::new(start, end)), String::new()));
            }
        }
        let meta = sets.iter().find(|s| s.kind == SetKind::Meta && is_plain(s));
        match meta.and_then(|meta| self.pair_span(meta.pairs.last()?)) {
            _ if moved.is_empty() => {}
            Some(last) => fixes.push((Span::new(last.end, last.end), moved)),
            None => {
                let end = Span::new(statement.end, statement.end);
                fixes.push((end, format!(" meta{moved}")));
            }
        }
        Some(fixes)
    }

    /// A word together with the white space and the continuation that separate it from the previous word.
    fn with_space_before(&self, word: Span) -> Span {
        let before = self.text[..word.start].trim_end_matches([' ', '\t']);
        let start = before.strip_suffix("\\\n").map_or(before, str::trim_end);
        Span::new(start.len(), word.end)
    }
}

fn meta_name(pair: &Pair) -> String {
    pair.name.replace('_', "-")
}
