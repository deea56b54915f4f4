//! Indented XML, written as it is produced.

use std::fmt::{Display, Write};

use super::{escape, escape_attribute};

/// Writes elements without building a tree. Each start tag is on one line, because agents grep them.
#[derive(Debug, Default)]
pub struct Writer {
    text: String,
    depth: usize,
    /// The last start tag still takes attributes.
    is_in_tag: bool,
}

impl Writer {
    /// A writer for elements inside this many others.
    #[must_use]
    pub fn at_depth(depth: usize) -> Self {
        Self {
            depth,
            ..Self::default()
        }
    }

    /// Writes an element. `fill` writes its attributes first, and then its children.
    pub fn element(&mut self, name: &str, fill: impl FnOnce(&mut Self)) {
        self.begin(name);
        fill(self);
        self.depth -= 1;
        if std::mem::take(&mut self.is_in_tag) {
            return self.text.push_str("/>\n");
        }
        self.indent();
        self.end(name);
    }

    /// Writes an element that contains only text. `attributes` writes its attributes.
    pub fn element_with_text(
        &mut self,
        name: &str,
        attributes: impl FnOnce(&mut Self),
        text: &str,
    ) {
        self.begin(name);
        attributes(self);
        self.depth -= 1;
        self.is_in_tag = false;
        self.text.push('>');
        self.text.push_str(&escape(text));
        self.end(name);
    }

    /// Adds an attribute to the current element, which must not have one of that name.
    pub fn attribute(&mut self, name: &str, value: &str) {
        self.prefixed_attribute("", name, value);
    }

    /// The same for a name in two parts.
    pub fn prefixed_attribute(&mut self, prefix: &str, name: &str, value: &str) {
        self.attribute_name(prefix, name);
        self.text.push_str(&escape_attribute(value));
        self.text.push('"');
    }

    /// The same for a number.
    pub fn number(&mut self, name: &str, value: impl Display + TryInto<i64> + Copy) {
        self.attribute_name("", name);
        let _ = write!(self.text, "{value}\"");
    }

    /// All that was written.
    #[must_use]
    pub fn finish(self) -> String {
        self.text
    }

    #[inline]
    fn attribute_name(&mut self, prefix: &str, name: &str) {
        debug_assert!(self.is_in_tag, "attributes come before children");
        self.text.push(' ');
        self.text.push_str(prefix);
        self.text.push_str(name);
        self.text.push_str("=\"");
    }

    fn begin(&mut self, name: &str) {
        if std::mem::replace(&mut self.is_in_tag, true) {
            self.text.push_str(">\n");
        }
        self.indent();
        self.depth += 1;
        self.text.push('<');
        self.text.push_str(name);
    }

    fn end(&mut self, name: &str) {
        self.text.push_str("</");
        self.text.push_str(name);
        self.text.push_str(">\n");
    }

    fn indent(&mut self) {
        for _ in 0..self.depth {
            self.text.push_str("  ");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_are_nested_and_values_escaped() {
        let mut out = Writer::at_depth(1);
        out.element("a", |out| {
            out.number("n", 7);
            out.element("b", |out| out.prefixed_attribute("x_", "y", "<\n\"é"));
            out.element_with_text("c", |out| out.attribute("z", ""), "&");
        });
        let expected =
            "  <a n=\"7\">\n    <b x_y=\"&lt;&#10;&quot;é\"/>\n    <c z=\"\">&amp;</c>\n  </a>\n";
        assert_eq!(out.finish(), expected);
    }
}
