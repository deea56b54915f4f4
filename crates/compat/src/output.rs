//! `--output-as` and `--output-to`, and the `<pacemaker-result>` element around every XML answer.

use std::path::PathBuf;

use super::cluster::{self, Said, usage};
use super::options::{Given, Opt, value};
use crate::xml::{self, Element};

/// The version of Pacemaker's result schema that the output follows.
const API_VERSION: &str = "2.25";
/// The Pacemaker release whose output the tools follow.
pub(super) const PACEMAKER_VERSION: &str = "2.1.5";
/// `CRM_EX_CANTCREAT`.
const CANNOT_CREATE: u8 = 73;

/// `--output-as`.
pub const FORMAT: Opt = value(' ', &["output-as"])
    .named("FORMAT")
    .help("text (default), xml or none");
/// `--output-to`.
pub const DESTINATION: Opt = value(' ', &["output-to"])
    .named("FILE")
    .help("Write the output to a file");

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Format {
    #[default]
    Text,
    Xml,
    Nothing,
}

/// The format and destination of a tool's answer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Output {
    format: Format,
    file: Option<PathBuf>,
}

impl Output {
    /// Reads the options `output-as` and `output-to`.
    pub fn of(given: &Given) -> Result<Self, Said> {
        let format = match given.get("output-as") {
            None | Some("text") => Format::Text,
            Some("xml") => Format::Xml,
            Some("none") => Format::Nothing,
            Some(other) => {
                return Err(usage(format!(
                    "unknown output format `{other}`; use text, xml or none"
                )));
            }
        };
        let file = given.get("output-to").filter(|path| *path != "-");
        Ok(Self {
            format,
            file: file.map(PathBuf::from),
        })
    }

    /// Whether the tool must put XML elements into `Said::out`.
    pub fn is_xml(&self) -> bool {
        self.format == Format::Xml
    }

    /// A successful answer in the requested format.
    pub fn either(&self, text: impl Into<String>, element: &Element) -> Said {
        match self.format {
            Format::Xml => Said::out(element.text_at(1)),
            _ => Said::out(text),
        }
    }

    /// Adds the root element and the status to an XML answer, and writes the answer to its file if it has one.
    pub fn finish(
        &self,
        tool: &str,
        arguments: &[String],
        result: Result<Said, Said>,
    ) -> Result<Said, Said> {
        let mut said = result.unwrap_or_else(|said| said);
        match self.format {
            Format::Text => {}
            Format::Nothing => said.out.clear(),
            Format::Xml => said = as_xml(tool, arguments, said),
        }
        if let Some(path) = &self.file {
            std::fs::write(path, std::mem::take(&mut said.out)).map_err(|e| {
                Said::failed(
                    CANNOT_CREATE,
                    format!("cannot write {}: {e}", path.display()),
                )
            })?;
        }
        if said.code == 0 { Ok(said) } else { Err(said) }
    }
}

/// Whether a command line asks for XML, even one that cannot be parsed.
fn asks_for_xml(arguments: &[String]) -> bool {
    arguments.iter().any(|word| word == "--output-as=xml")
        || arguments
            .windows(2)
            .any(|pair| pair == ["--output-as", "xml"])
}

/// Makes a document of a failure that occurred before the tool had read `--output-as`.
pub(super) fn early_failure(tool: &str, arguments: &[String], said: Said) -> Said {
    let is_bare = said.code != 0 && said.out.is_empty() && !said.err.is_empty();
    match is_bare && asks_for_xml(arguments) {
        true => as_xml(tool, arguments, said),
        false => said,
    }
}

/// The answer to `--version`.
pub(super) fn version(tool: &str, arguments: &[String]) -> String {
    if !asks_for_xml(arguments) {
        return format!("{}\n", cluster::version());
    }
    let version = Element::new("version")
        .with("program", "Quorate")
        .with("version", PACEMAKER_VERSION)
        .with("author", "The Quorate project")
        .with("build", env!("CARGO_PKG_VERSION"))
        .with("features", "");
    envelope(&request(tool, arguments), &version.text_at(1), 0, "")
}

/// The answer as a document. The errors of a failure move into it; warnings stay on standard error.
fn as_xml(tool: &str, arguments: &[String], mut said: Said) -> Said {
    let errors = match said.code {
        0 => String::new(),
        _ => std::mem::take(&mut said.err),
    };
    said.out = envelope(&request(tool, arguments), &said.out, said.code, &errors);
    said
}

/// The command line, for the root element.
pub fn request(tool: &str, arguments: &[String]) -> String {
    [&[tool.to_owned()], arguments].concat().join(" ")
}

/// `<pacemaker-result>` around `body`, with the exit code and one `<error>` for each line of `errors`.
pub fn envelope(request: &str, body: &str, code: u8, errors: &str) -> String {
    let errors = errors
        .lines()
        .map(|line| Element::new("error").with_content(line));
    let status = Element::new("status")
        .with("code", code)
        .with("message", message(code))
        .containing(Element::new("errors").containing(errors).unless_empty());
    xml::root(
        "pacemaker-result",
        &[("api-version", API_VERSION), ("request", request)],
        &format!("{body}{}", status.text_at(1)),
    )
}

/// The `message` that Pacemaker's tools report with an exit code.
fn message(code: u8) -> &'static str {
    match code {
        0 => "OK",
        2 => "Invalid parameter",
        3 => "Unimplemented",
        4 => "Insufficient privileges",
        5 => "Not installed",
        6 => "Not configured",
        7 => "Not running",
        64 => "Incorrect usage",
        65 => "Invalid data given",
        66 => "Input file not available",
        69 => "Necessary service unavailable",
        CANNOT_CREATE => "Cannot create output file",
        78 => "Invalid configuration",
        102 => "Not connected",
        105 => "No such object",
        107 => "Operation not safe",
        108 => "Requested item already exists",
        109 => "Multiple items match request",
        124 => "Timeout occurred",
        _ => "Error occurred",
    }
}
