//! A result of `crm_resource` or `crm_attribute` in both output formats.

use super::cluster::Said;
use super::options::{Given, Opt, flag};
use super::output::Output;
use crate::xml::Element;

/// `--text-fancy`.
pub const FANCY: Opt =
    flag(' ', &["text-fancy"]).unsupported("there is one text layout", "quorate status");

/// What a command reports.
#[derive(Debug, Clone, Default)]
pub struct Report {
    /// For `--output-as=text`.
    pub text: String,
    /// For `--output-as=xml`: the elements before `<status>`.
    pub xml: Vec<Element>,
    /// For standard error.
    pub warning: String,
    /// Exit code.
    pub code: u8,
}

impl Report {
    /// A successful query.
    pub fn new(text: String, xml: Element) -> Self {
        Self {
            text,
            xml: vec![xml],
            ..Self::default()
        }
    }

    /// Success with a warning and no output.
    pub fn warning(warning: String) -> Self {
        Self {
            warning,
            ..Self::default()
        }
    }

    /// Puts the XML elements so far into `parent`.
    #[must_use]
    pub fn inside(mut self, parent: Element) -> Self {
        self.xml = vec![parent.containing(std::mem::take(&mut self.xml))];
        self
    }
}

impl From<Said> for Report {
    fn from(said: Said) -> Self {
        Self {
            text: said.out,
            xml: Vec::new(),
            warning: said.err,
            code: said.code,
        }
    }
}

/// An element with these attributes.
pub fn element(name: &'static str, attributes: &[(&'static str, &str)]) -> Element {
    let add = |element: Element, (name, value): &(&'static str, &str)| element.with(name, value);
    attributes.iter().fold(Element::new(name), add)
}

/// Runs `command` and formats its result as `--output-as` and `--output-to` specify.
pub fn deliver(
    tool: &str,
    arguments: &[String],
    given: &Given,
    command: impl FnOnce() -> Result<Report, Said>,
) -> Result<Said, Said> {
    let output = Output::of(given)?;
    let said = command().map(|report| Said {
        out: match output.is_xml() {
            true => report.xml.iter().map(|it| it.text_at(1)).collect(),
            false => report.text,
        },
        err: report.warning,
        code: report.code,
    });
    output.finish(tool, arguments, said)
}
