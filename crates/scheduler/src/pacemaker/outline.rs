//! Nested lists, as Pacemaker's tools print them.

/// One entry of a list, with those below it.
#[derive(Debug, Clone, Default)]
pub(super) struct Item {
    /// The part of the line that the plain form leaves out.
    label: String,
    text: String,
    /// It is no entry of the list, and stands at the margin.
    is_note: bool,
    pub children: Vec<Item>,
}

impl Item {
    /// A line that both forms show.
    pub fn line(text: impl Into<String>) -> Self {
        Item::labelled("", text)
    }

    /// A line that the plain form shows without its label.
    pub fn labelled(label: &str, text: impl Into<String>) -> Self {
        Item {
            label: label.to_owned(),
            text: text.into(),
            ..Item::default()
        }
    }

    /// A line between the entries of a list.
    pub fn note(text: String) -> Self {
        Item {
            is_note: true,
            ..Item::line(text)
        }
    }

    /// A heading, which the plain form leaves out.
    pub fn list(title: &str, children: Vec<Item>) -> Self {
        Item {
            label: format!("{title}:"),
            children,
            ..Item::default()
        }
    }

    /// Appends it with bullets, indented by `depth` levels. The outermost level has no bullet.
    pub fn write(&self, depth: usize, out: &mut String) {
        let depth = if self.is_note { 0 } else { depth };
        let bullet = if depth > 0 { "* " } else { "" };
        out.extend(std::iter::repeat_n("  ", depth));
        out.extend([bullet, &self.label, &self.text, "\n"]);
        for child in &self.children {
            child.write(depth + 1, out);
        }
    }

    /// Appends it without headings, bullets and indentation.
    pub fn write_plain(&self, out: &mut String) {
        if !self.text.is_empty() {
            out.extend([&self.text, "\n"]);
        }
        for child in &self.children {
            child.write_plain(out);
        }
    }
}

/// ` (a, b)` of the words that apply, or nothing.
pub(super) fn remarks<'w>(words: impl IntoIterator<Item = (bool, &'w str)>) -> String {
    let words: Vec<&str> = words.into_iter().filter(|it| it.0).map(|it| it.1).collect();
    match words.is_empty() {
        true => String::new(),
        false => format!(" ({})", words.join(", ")),
    }
}

/// An element as it stands inside `pacemaker-result`.
pub(super) fn indented(element: &quorate_model::xml::Element) -> String {
    element
        .text()
        .lines()
        .flat_map(|line| ["  ", line, "\n"])
        .collect()
}
