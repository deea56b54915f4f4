//! Diagnostics: what is wrong, where, why it matters and what to do.

mod code;
mod examples;
mod render;
mod repeats;

pub use code::Code;
pub use examples::Example;
pub use render::{Source, apply_fixes, render, render_all, render_brief, unified_diff};
pub(crate) use repeats::merged;
pub use repeats::without_repeats;

/// A range of bytes in a source text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Span {
    /// First byte.
    pub start: usize,
    /// One past the last byte.
    pub end: usize,
}

impl Span {
    /// The range from `start` to `end`.
    pub fn new(start: usize, end: usize) -> Self {
        Self { start, end }
    }

    /// The smallest range that covers both.
    pub fn to(self, other: Span) -> Span {
        Span::new(self.start.min(other.start), self.end.max(other.end))
    }
}

/// How much a finding weighs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Worth knowing; nothing is wrong.
    Note,
    /// It will load and probably hurt some day.
    Warning,
    /// It is refused (unless forced).
    Error,
}

impl Severity {
    /// The word that users read.
    pub fn as_str(self) -> &'static str {
        match self {
            Severity::Note => "note",
            Severity::Warning => "warning",
            Severity::Error => "error",
        }
    }
}

/// A replacement of text that would cure a finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fix {
    /// What is replaced (empty: an insertion).
    pub span: Span,
    /// What comes in its place.
    pub replacement: String,
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnostic {
    /// Which rule found it.
    pub code: Code,
    /// How much it weighs.
    pub severity: Severity,
    /// What is wrong, in one line.
    pub message: String,
    /// Where, when the text is known.
    pub span: Option<Span>,
    /// What the caret's line says.
    pub label: String,
    /// Other places that explain it.
    pub related: Vec<(Span, String)>,
    /// Why it matters.
    pub cause: Option<String>,
    /// What to do.
    pub help: Vec<String>,
    /// Replacements that cure it together.
    pub fixes: Vec<Fix>,
    /// The configuration object it is about.
    pub subject: Option<String>,
}

impl Diagnostic {
    /// A finding of the rule's own weight.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self {
            code,
            severity: code.severity(),
            message: crate::crm::mask_quoted(&message.into()),
            span: None,
            label: String::new(),
            related: Vec::new(),
            cause: None,
            help: Vec::new(),
            fixes: Vec::new(),
            subject: None,
        }
    }

    /// Points at a place.
    #[must_use]
    pub fn at(mut self, span: impl Into<Option<Span>>, label: impl Into<String>) -> Self {
        self.span = span.into();
        self.label = label.into();
        self
    }

    /// Points at a second place.
    #[must_use]
    pub fn also(mut self, span: impl Into<Option<Span>>, label: impl Into<String>) -> Self {
        if let Some(span) = span.into() {
            self.related.push((span, label.into()));
        }
        self
    }

    /// Says why it matters.
    #[must_use]
    pub fn because(mut self, cause: impl Into<String>) -> Self {
        self.cause = Some(cause.into());
        self
    }

    /// Says what to do.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help.push(help.into());
        self
    }

    /// Adds a replacement that cures it.
    #[must_use]
    pub fn fix(mut self, span: Span, replacement: impl Into<String>) -> Self {
        self.fixes.push(Fix {
            span,
            replacement: replacement.into(),
        });
        self
    }

    /// Names the object it is about.
    #[must_use]
    pub fn about(mut self, subject: impl Into<String>) -> Self {
        self.subject = Some(subject.into());
        self
    }

    /// Changes the weight.
    #[must_use]
    pub fn weighing(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }
}

/// Whether any finding refuses the load.
pub fn has_errors(diagnostics: &[Diagnostic]) -> bool {
    diagnostics.iter().any(|d| d.severity == Severity::Error)
}

/// The candidate most like `word`, when one is near enough to be what was meant.
pub fn nearest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let lower = word.to_lowercase();
    let limit = match lower.chars().count() {
        0..=2 => 0,
        3..=5 => 1,
        6..=9 => 2,
        _ => 3,
    };
    candidates
        .into_iter()
        .map(|candidate| (distance(&lower, &candidate.to_lowercase()), candidate))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, candidate)| candidate)
}

/// Looks for what was meant by names that nothing has, as long as that takes no longer than reading them: where
/// thousands are wrong, a guess for each is no help.
#[derive(Debug)]
pub struct Guesses {
    /// Comparisons that are left.
    left: usize,
}

impl Default for Guesses {
    fn default() -> Self {
        Self { left: 200_000 }
    }
}

impl Guesses {
    /// As [`nearest`], or nothing when enough was compared.
    pub fn nearest<'a>(
        &mut self,
        word: &str,
        candidates: impl IntoIterator<Item = &'a str>,
    ) -> Option<&'a str> {
        let left = &mut self.left;
        let compared = candidates.into_iter().take_while(|_| {
            let is_left = *left > 0;
            *left = left.saturating_sub(1);
            is_left
        });
        nearest(word, compared)
    }
}

/// Edits between two words, a swap of neighbours counting once.
fn distance(left: &str, right: &str) -> usize {
    let left: Vec<char> = left.chars().take(64).collect();
    let right: Vec<char> = right.chars().take(64).collect();
    let mut before: Vec<usize> = Vec::new();
    let mut previous: Vec<usize> = (0..=right.len()).collect();
    for (i, a) in left.iter().enumerate() {
        let mut current = vec![i + 1];
        for (j, b) in right.iter().enumerate() {
            let same = usize::from(a != b);
            let mut best = (previous[j] + same)
                .min(previous[j + 1] + 1)
                .min(current[j] + 1);
            if i > 0 && j > 0 && *a == right[j - 1] && left[i - 1] == *b {
                best = best.min(before[j - 1] + 1);
            }
            current.push(best);
        }
        before = std::mem::replace(&mut previous, current);
    }
    previous[right.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_what_was_meant() {
        assert_eq!(
            nearest("primtive", ["primitive", "property"]),
            Some("primitive")
        );
        assert_eq!(nearest("tiemout", ["timeout", "interval"]), Some("timeout"));
        assert_eq!(nearest("xyz", ["timeout", "interval"]), None);
    }

    #[test]
    fn guesses_have_an_end() {
        let mut guesses = Guesses::default();
        let names: Vec<String> = (0..1_000).map(|n| format!("name{n}")).collect();
        let mut compared = 0;
        for _ in 0..10_000 {
            let candidates = names.iter().map(String::as_str);
            let counted = candidates.inspect(|_| compared += 1);
            let _ = guesses.nearest("name7x", counted);
        }
        // The one that is refused is looked at, too.
        assert!(compared <= 200_000 + 10_000, "{compared} comparisons");
    }
}
