//! Diagnostics as text: file, line, caret, cause, help.

use super::{Diagnostic, Fix, Severity, Span};
use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};
use std::collections::BTreeMap;
use std::ops::Range;

/// A named text that diagnostics point into.
#[derive(Debug, Clone, Copy)]
pub struct Source<'a> {
    /// What the user calls it.
    pub name: &'a str,
    /// The text.
    pub text: &'a str,
}

/// Lines between two marked places that are shown as one piece of the text.
const GAP_LINES_MAX: usize = 100;

/// Where the lines of a text begin.
struct Lines<'a> {
    source: Source<'a>,
    starts: Vec<usize>,
}

impl<'a> Lines<'a> {
    fn of(source: Source<'a>) -> Self {
        let breaks = source.text.match_indices('\n').map(|(at, _)| at + 1);
        Self {
            source,
            starts: std::iter::once(0).chain(breaks).collect(),
        }
    }

    /// The line that a byte is in, from 0.
    fn line(&self, at: usize) -> usize {
        self.starts.partition_point(|start| *start <= at) - 1
    }

    /// The text from one line to another, both included, with a line more at either end.
    fn around(&self, first: usize, last: usize) -> Excerpt<'a> {
        let first = first.saturating_sub(1);
        let text = self.source.text;
        let end = self.starts.get(last + 2).copied().unwrap_or(text.len());
        Excerpt {
            text: &text[self.starts[first]..end],
            start: self.starts[first],
            line: first + 1,
        }
    }

    /// The place as the text has it, when it is one.
    fn range(&self, span: Span) -> Option<Range<usize>> {
        let text = self.source.text;
        let end = span.end.min(text.len());
        let start = span.start.min(end);
        (text.is_char_boundary(start) && text.is_char_boundary(end)).then_some(start..end)
    }
}

/// A part of a text: the renderer reads all that it is given, for each finding anew.
struct Excerpt<'a> {
    text: &'a str,
    /// Its first byte's place in the whole.
    start: usize,
    /// The number of its first line, from 1.
    line: usize,
}

/// Marked places with their labels, in the part of the text that holds them.
struct Marked<'a> {
    excerpt: Excerpt<'a>,
    marks: Vec<(AnnotationKind, Range<usize>, &'a str)>,
}

/// One finding as the lines a user reads.
pub fn render(diagnostic: &Diagnostic, source: Source<'_>, colors: bool) -> String {
    render_in(diagnostic, &Lines::of(source), colors)
}

fn render_in(diagnostic: &Diagnostic, lines: &Lines<'_>, colors: bool) -> String {
    let level = match diagnostic.severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
        Severity::Note => Level::NOTE,
    };
    let title = level
        .primary_title(diagnostic.message.as_str())
        .id(diagnostic.code.as_str());
    let mut group = Group::with_title(title);
    for marked in excerpts(diagnostic, lines) {
        let Excerpt { text, start, line } = marked.excerpt;
        let snippet = Snippet::source(text)
            .path(lines.source.name)
            .line_start(line);
        let marks = marked.marks.into_iter().map(|(kind, range, label)| {
            kind.span(range.start - start..range.end - start)
                .label(label)
        });
        group = group.element(snippet.annotations(marks));
    }
    if let Some(cause) = &diagnostic.cause {
        group = group.element(Level::NOTE.message(cause.as_str()));
    }
    for help in &diagnostic.help {
        group = group.element(Level::HELP.message(help.as_str()));
    }
    let renderer = if colors {
        Renderer::styled()
    } else {
        Renderer::plain()
    };
    format!("{}\n", renderer.render(&[group]))
}

/// The marked lines of the source: one part, and one more for each related place that is far away.
fn excerpts<'a>(diagnostic: &'a Diagnostic, lines: &Lines<'a>) -> Vec<Marked<'a>> {
    let Some(primary) = diagnostic.span.and_then(|span| lines.range(span)) else {
        return Vec::new();
    };
    let lines_of = |range: &Range<usize>| (lines.line(range.start), lines.line(range.end));
    let (mut first, mut last) = lines_of(&primary);
    let mut near = vec![(AnnotationKind::Primary, primary, diagnostic.label.as_str())];
    let mut far = Vec::new();
    for (span, label) in &diagnostic.related {
        let Some(range) = lines.range(*span) else {
            continue;
        };
        let (from, to) = lines_of(&range);
        let mark = (AnnotationKind::Context, range, label.as_str());
        if from <= last + GAP_LINES_MAX && first <= to + GAP_LINES_MAX {
            (first, last) = (first.min(from), last.max(to));
            near.push(mark);
        } else {
            far.push(Marked {
                excerpt: lines.around(from, to),
                marks: vec![mark],
            });
        }
    }
    let near = Marked {
        excerpt: lines.around(first, last),
        marks: near,
    };
    std::iter::once(near).chain(far).collect()
}

/// All findings, with a last line that counts them.
pub fn render_all(diagnostics: &[Diagnostic], source: Source<'_>, colors: bool) -> String {
    render_with_count(diagnostics, diagnostics, source, colors)
}

/// As [`render_all`], but a finding that repeats is shown once.
pub fn render_brief(diagnostics: &[Diagnostic], source: Source<'_>, colors: bool) -> String {
    let shown = super::without_repeats(diagnostics);
    render_with_count(&shown, diagnostics, source, colors)
}

fn render_with_count(
    shown: &[Diagnostic],
    diagnostics: &[Diagnostic],
    source: Source<'_>,
    colors: bool,
) -> String {
    let mut text = String::new();
    let lines = Lines::of(source);
    for diagnostic in shown {
        text.push_str(&render_in(diagnostic, &lines, colors));
        text.push('\n');
    }
    let count = |severity| {
        diagnostics
            .iter()
            .filter(|d| d.severity == severity)
            .count()
    };
    let (errors, warnings, notes) = (
        count(Severity::Error),
        count(Severity::Warning),
        count(Severity::Note),
    );
    let plural = |n: usize, word: &str| format!("{n} {word}{}", if n == 1 { "" } else { "s" });
    text.push_str(&format!(
        "{}: {}, {}, {}\n",
        source.name,
        plural(errors, "error"),
        plural(warnings, "warning"),
        plural(notes, "note")
    ));
    text
}

/// The text with every fix applied whose place no earlier fix has taken.
pub fn apply_fixes(text: &str, diagnostics: &[Diagnostic]) -> String {
    let mut taken = Taken::default();
    for diagnostic in diagnostics {
        let free = diagnostic
            .fixes
            .iter()
            .all(|fix| fix.span.end <= text.len() && taken.leaves_room(fix));
        if free {
            diagnostic.fixes.iter().for_each(|fix| taken.add(fix));
        }
    }
    let mut result = String::with_capacity(text.len());
    let mut at = 0;
    for fix in taken.0.into_values().flatten() {
        if fix.span.start < at {
            continue;
        }
        result.push_str(&text[at..fix.span.start]);
        result.push_str(&fix.replacement);
        at = fix.span.end;
    }
    result.push_str(&text[at..]);
    result
}

/// Fixes that will be applied, by their places.
#[derive(Default)]
struct Taken<'a>(BTreeMap<Span, Vec<&'a Fix>>);

impl<'a> Taken<'a> {
    /// Whether a fix overlaps none of them; one that is there already is welcome.
    fn leaves_room(&self, fix: &Fix) -> bool {
        // They do not overlap each other: only the last that begins before this one's end can reach into it.
        let before = Span::new(fix.span.end, 0);
        let neighbours = self.0.range(..before).next_back();
        neighbours.is_none_or(|(span, fixes)| span.end <= fix.span.start || fixes.contains(&fix))
    }

    fn add(&mut self, fix: &'a Fix) {
        let there = self.0.entry(fix.span).or_default();
        if !there.contains(&fix) {
            there.push(fix);
        }
    }
}

/// The difference of two texts as `diff -u` prints it.
pub fn unified_diff(before: &str, after: &str, name: &str) -> String {
    similar::TextDiff::from_lines(before, after)
        .unified_diff()
        .context_radius(3)
        .header(
            &format!("a/{}", name.trim_start_matches('/')),
            &format!("b/{}", name.trim_start_matches('/')),
        )
        .to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diag::Code;

    /// A thousand lines, each with a finding that points back to the first.
    fn crowded() -> (String, Vec<Diagnostic>) {
        let line = "primitive p ocf:heartbeat:Dummy\n";
        let text = line.repeat(1_000);
        let found = (0..1_000).map(|at| {
            let start = at * line.len();
            Diagnostic::new(Code::UnknownStatement, "no")
                .at(Span::new(start, start + 9), "here")
                .also(Span::new(0, 9), "first")
                .fix(Span::new(start, start + 9), "group")
        });
        let found = found.collect();
        (text, found)
    }

    #[test]
    fn what_is_read_for_a_finding_does_not_grow_with_the_text() {
        let (text, found) = crowded();
        let lines = Lines::of(Source {
            name: "f",
            text: &text,
        });
        let line = text.len() / 1_000;
        for diagnostic in &found {
            let read: usize = excerpts(diagnostic, &lines)
                .iter()
                .map(|marked| marked.excerpt.text.len())
                .sum();
            assert!(read <= (GAP_LINES_MAX + 6) * line, "{read} bytes");
        }
    }

    #[test]
    fn a_place_far_away_is_shown_with_its_line() {
        let (text, found) = crowded();
        let shown = render(
            &found[900],
            Source {
                name: "f",
                text: &text,
            },
            false,
        );
        assert!(
            shown.contains("f:901:1") && shown.contains("f:1:1"),
            "{shown}"
        );
    }

    #[test]
    fn fixes_that_overlap_are_not_applied_twice() {
        let (text, mut found) = crowded();
        let over = Diagnostic::new(Code::UnknownStatement, "no").fix(Span::new(3, 40), "x");
        found.push(over);
        found.push(found[7].clone());
        assert_eq!(
            apply_fixes(&text, &found),
            text.replace("primitive", "group")
        );
    }
}
