//! A three-way merge of configuration texts, statement by statement. Statements are matched by kind and ID, and comments by their text.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::{Verb, parse};

/// One statement or other line in the three texts. It is `None` in a text that does not have it.
#[derive(Debug, Clone, Copy)]
pub struct Versions<'a> {
    /// The statement's ID. A comment, or a line that cannot be read, has none.
    pub id: Option<&'a str>,
    /// In the text from which the other two were made.
    pub base: Option<&'a str>,
    /// In the text whose changes are to be applied.
    pub ours: Option<&'a str>,
    /// In the current text.
    pub theirs: Option<&'a str>,
}

impl<'a> Versions<'a> {
    /// Whether both sides have changed it, and differently.
    pub fn is_conflict(&self) -> bool {
        self.ours != self.base && self.theirs != self.base && self.ours != self.theirs
    }

    /// Our version if we have changed it, and otherwise theirs.
    pub fn preferring_ours(&self) -> Option<&'a str> {
        match self.ours == self.base {
            true => self.theirs,
            false => self.ours,
        }
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Name<'a> {
    /// The empty piece before the first line.
    Start,
    Statement(Verb, String),
    Line(&'a str),
}

/// A name, and the number of earlier pieces that have it.
type Key<'a> = (Name<'a>, usize);

/// A text cut into pieces of whole lines.
struct Pieces<'a> {
    order: Vec<Key<'a>>,
    /// Each piece's text, and the line end and blank lines that follow it.
    parts: BTreeMap<Key<'a>, (&'a str, &'a str)>,
}

impl<'a> Pieces<'a> {
    fn of(text: &'a str) -> Self {
        let document = parse(text).0;
        let mut statements = document.statements().iter().peekable();
        let line_end = |at: usize| text[at..].find('\n').map_or(text.len(), |found| at + found);
        let (mut order, mut parts, mut counts) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
        let (mut name, mut start, mut end) = (Name::Start, 0, 0);
        loop {
            let rest = &text[end..];
            let blank = &rest[..rest.len() - rest.trim_start().len()];
            let next = match blank.len() == rest.len() {
                true => text.len(),
                false => end + blank.rfind('\n').map_or(0, |found| found + 1),
            };
            let count = counts.entry(name.clone()).or_insert(0);
            order.push((name.clone(), *count));
            parts.insert((name, *count), (&text[start..end], &text[end..next]));
            *count += 1;
            if next == text.len() {
                return Self { order, parts };
            }
            (start, end) = (next, line_end(next));
            let mut first = None;
            while let Some(statement) = statements.next_if(|it| it.span.start < end) {
                end = line_end(statement.span.end.max(end));
                first.get_or_insert(statement);
            }
            end = start + text[start..end].trim_end().len();
            name = first.map_or(Name::Line(&text[start..end]), |it| {
                Name::Statement(it.verb, it.id.clone())
            });
        }
    }

    fn has(&self, key: &Key<'a>) -> bool {
        self.parts.contains_key(key)
    }

    fn is_in_order_of(&self, other: &Self) -> bool {
        let shared = self.order.iter().filter(|key| other.has(key));
        shared.eq(other.order.iter().filter(|key| self.has(key)))
    }
}

/// All pieces in the order of `first`. One that only `second` has follows its predecessor, and whatever `first` has added there.
fn interleave<'k, 'a>(
    base: &Pieces<'a>,
    first: &'k Pieces<'a>,
    second: &'k Pieces<'a>,
) -> Vec<&'k Key<'a>> {
    let mut followers = BTreeMap::<_, Vec<_>>::new();
    let mut anchor = &second.order[0];
    for key in &second.order {
        match first.has(key) {
            true => anchor = key,
            false => followers.entry(anchor).or_default().push(key),
        }
    }
    let (mut all, mut waiting) = (Vec::new(), Vec::new());
    for key in &first.order {
        if base.has(key) || second.has(key) {
            all.append(&mut waiting);
        }
        all.push(key);
        waiting.extend(followers.remove(key).unwrap_or_default());
    }
    all.append(&mut waiting);
    all
}

/// Brings two texts that were made from `base` together. `choose` returns what stands in the result for each piece, if anything.
pub fn merge(
    [base, ours, theirs]: [&str; 3],
    mut choose: impl FnMut(Versions<'_>) -> Option<Cow<'_, str>>,
) -> String {
    let all = [base, ours, theirs].map(Pieces::of);
    let [base, ours, theirs] = &all;
    let keys = match ours.is_in_order_of(base) {
        true => interleave(base, theirs, ours),
        false => interleave(base, ours, theirs),
    };
    let mut merged = String::new();
    for key in keys {
        let id = match &key.0 {
            Name::Statement(_, id) => Some(id.as_str()),
            _ => None,
        };
        let parts = all.each_ref().map(|pieces| pieces.parts.get(key));
        let versions = |[base, ours, theirs]: [Option<_>; 3]| Versions {
            id,
            base,
            ours,
            theirs,
        };
        let text = match key.0 {
            Name::Start => Some(Cow::Borrowed("")),
            _ => choose(versions(parts.map(|part| Some(part?.0)))),
        };
        let Some(text) = text else { continue };
        if !merged.is_empty() && !merged.ends_with('\n') {
            merged.push('\n');
        }
        let spacing = versions(parts.map(|part| Some(part?.1)));
        let kept = spacing
            .preferring_ours()
            .or(spacing.ours)
            .or(spacing.theirs);
        merged += &text;
        merged += kept.unwrap_or_default();
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merged(texts: [&str; 3]) -> String {
        merge(texts, |versions| {
            assert!(!versions.is_conflict(), "{versions:?}");
            versions.preferring_ours().map(Cow::Borrowed)
        })
    }

    #[test]
    fn a_change_on_one_side_gives_that_side_exactly() {
        let texts = [
            "",
            "\n \n",
            "primitive a X\nprimitive b X\n",
            "\n# c\n#\n\n  primitive b X # é\n#\nprimitive a X \\\n  params p=1 \\\n\nproperty q=1",
            "property q=1\r\nprimitive a X\r\n\r\nproperty r=1  \n\n",
            "what\nprimitive \"a\nprimitive b\n======= yours\nprimitive b X\n",
        ];
        for (base, changed) in texts.iter().flat_map(|a| texts.map(|b| (*a, b))) {
            assert_eq!(merged([base, changed, base]), changed, "{base:?}");
            assert_eq!(merged([base, base, changed]), changed, "{base:?}");
            assert_eq!(merged([base, changed, changed]), changed, "{base:?}");
        }
    }

    #[test]
    fn a_moved_statement_gets_the_other_sides_change() {
        let base = "primitive a X\nprimitive b X\nprimitive c X\n";
        let moved = "primitive c X\nprimitive a X\nprimitive b X\n";
        let edit = |text: &str| text.replace("c X", "c Y\nprimitive d X");
        assert_eq!(merged([base, moved, &edit(base)]), edit(moved));
        assert_eq!(merged([base, &edit(base), moved]), edit(moved));
    }
}
