//! An owned, editable XML tree, for tools that work on elements and not on their meaning.

use std::fmt::Display;

use super::Writer;
use super::pull::{Pull, Step};
use super::read::{ReadError, ReadResult, TEXT_BYTES_MAX};

/// An element with its attributes and child elements. Reading keeps neither comments nor text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Element {
    /// Its name.
    pub name: String,
    /// Its attributes in order.
    pub attributes: Vec<(String, String)>,
    /// What it contains.
    pub children: Vec<Element>,
    /// Text that is written in place of the children.
    pub content: Option<String>,
}

impl Element {
    /// An empty element.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            ..Self::default()
        }
    }

    /// Reads a document with any root element.
    ///
    /// # Errors
    /// The text is not well-formed, or exceeds the limits of [`read`](super::read::read).
    pub fn parse(text: &str) -> ReadResult<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(ReadError::TooLong { bytes: text.len() });
        }
        let mut pull = Pull::new(text);
        let mut open: Vec<Element> = Vec::new();
        let mut root = Element::default();
        loop {
            match pull.step()? {
                Step::Start(name) => {
                    let attributes = pull.attributes();
                    let attributes = attributes.map(|a| (a.name.to_owned(), a.value.to_string()));
                    open.push(Element {
                        attributes: attributes.collect(),
                        ..Element::new(name)
                    });
                }
                Step::End => {
                    let closed = open.pop().unwrap_or_default();
                    match open.last_mut() {
                        Some(parent) => parent.children.push(closed),
                        None => root = closed,
                    }
                }
                Step::Over => return Ok(root),
            }
        }
    }

    /// The element with this attribute set.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Display) -> Self {
        self.set(name, value);
        self
    }

    /// The element with these children added.
    #[must_use]
    pub fn containing(mut self, children: impl IntoIterator<Item = Element>) -> Self {
        self.children.extend(children);
        self
    }

    /// The element with this attribute set, if it has a value.
    #[must_use]
    pub fn maybe(self, name: &str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// The element with this child added.
    #[must_use]
    pub fn with_child(self, child: Element) -> Self {
        self.containing([child])
    }

    /// The element with this text in it.
    #[must_use]
    pub fn with_content(mut self, text: impl Into<String>) -> Self {
        self.content = Some(text.into());
        self
    }

    /// The element, unless it has no children.
    pub fn unless_empty(self) -> Option<Self> {
        (!self.children.is_empty()).then_some(self)
    }

    /// A copy without the children.
    #[must_use]
    pub fn childless(&self) -> Self {
        Self {
            attributes: self.attributes.clone(),
            ..Self::new(&self.name)
        }
    }

    /// The value of an attribute.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        let found = self.attributes.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// The `id` attribute.
    pub fn id(&self) -> Option<&str> {
        self.attribute("id")
    }

    /// What tells it from its siblings: its name and id.
    pub fn key(&self) -> (&str, Option<&str>) {
        (&self.name, self.id())
    }

    /// Sets an attribute; an existing one keeps its position.
    pub fn set(&mut self, name: &str, value: impl Display) {
        match self.attributes.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => *old = value.to_string(),
            None => self.attributes.push((name.to_owned(), value.to_string())),
        }
    }

    /// Removes an attribute.
    pub fn unset(&mut self, name: &str) {
        self.attributes.retain(|(known, _)| known != name);
    }

    /// The first child of this name.
    pub fn child(&self, name: &str) -> Option<&Element> {
        self.children.iter().find(|child| child.name == name)
    }

    /// The first child that matches; `new` is appended if there is none.
    pub fn child_or(&mut self, matches: impl Fn(&Element) -> bool, new: Element) -> &mut Element {
        let at = self.children.iter().position(matches).unwrap_or_else(|| {
            self.children.push(new);
            self.children.len() - 1
        });
        &mut self.children[at]
    }

    /// The first child of this name, which is created if it is missing.
    pub fn section(&mut self, name: &str) -> &mut Element {
        self.child_or(|child| child.name == name, Element::new(name))
    }

    /// This element and all below it, in document order.
    pub fn descendants(&self) -> impl Iterator<Item = &Element> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let next = pending.pop()?;
            pending.extend(next.children.iter().rev());
            Some(next)
        })
    }

    /// Equal, apart from the order of attributes.
    pub fn is_equivalent(&self, other: &Element) -> bool {
        let is_shared = |(name, value): &(String, String)| other.attribute(name) == Some(value);
        let mut children = self.children.iter().zip(&other.children);
        self.name == other.name
            && self.attributes.len() == other.attributes.len()
            && self.children.len() == other.children.len()
            && self.attributes.iter().all(is_shared)
            && children.all(|(own, other)| own.is_equivalent(other))
    }

    /// As indented text. Each start tag is on one line, because agents grep them.
    pub fn text(&self) -> String {
        self.text_at(0)
    }

    /// The same for an element inside this many others.
    pub fn text_at(&self, depth: usize) -> String {
        let mut out = Writer::at_depth(depth);
        self.write(&mut out);
        out.finish()
    }

    fn write(&self, out: &mut Writer) {
        let attributes = |out: &mut Writer| {
            for (name, value) in &self.attributes {
                out.attribute(name, value);
            }
        };
        match &self.content {
            Some(content) => out.element_with_text(&self.name, attributes, content),
            None => out.element(&self.name, |out| {
                attributes(out);
                self.children.iter().for_each(|child| child.write(out));
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips() {
        let text = "<a x=\"1 &lt; 2 &amp; &quot;3&quot;&#10;\">\n  <b id=\"b\"/>\n</a>\n";
        let element = Element::parse(text).unwrap();
        assert_eq!(element.attribute("x"), Some("1 < 2 & \"3\"\n"));
        assert_eq!(element.text(), text);
    }

    #[test]
    fn malformed_and_deep_documents_are_refused() {
        let deep = "<a>".repeat(100_000);
        for text in ["", "x", "<a", "<a><b></a>", "<a/><b/>", &deep] {
            assert!(Element::parse(text).is_err(), "{text:.20}");
        }
    }
}
