//! The one reader of the files that an operator gives to a command: size limit, decompression, encoding and format.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::Path;

use quorate_model::cib::Cib;
use quorate_model::diag::{Diagnostic, Span};
use quorate_model::input::{self, Encoding, Format, LineEnds};
use quorate_model::services::Kind;
use quorate_model::{crm, xml};

use crate::error::{Error, ErrorCode, Exit, Result};

/// Largest XML file in bytes, both before and after decompression.
const XML_BYTES_MAX: usize = xml::read::TEXT_BYTES_MAX;
/// The same for every other file.
const TEXT_BYTES_MAX: usize = crm::TEXT_BYTES_MAX;

/// Archives and compression formats that are not read: signature, name, and the command that unpacks them.
const UNSUPPORTED: [(&[u8], &str, &str); 3] = [
    (b"\xfd7zXZ\0", "xz", "xz -d"),
    (b"\x28\xb5\x2f\xfd", "zstd", "zstd -d"),
    (b"PK\x03\x04", "zip", "unzip"),
];

/// The text of a file or of standard input.
pub struct Source {
    /// The path as it was given.
    pub name: String,
    /// The text, with LF line ends and without a byte-order mark.
    pub text: String,
    /// What the text is.
    pub format: Format,
    /// The line ends of the file.
    pub line_ends: LineEnds,
    encoding: Encoding,
    is_compressed: bool,
}

impl Source {
    /// Reads a file, `-` being standard input.
    pub fn read(path: &Path) -> Result<Self> {
        let name = path.display().to_string();
        let unreadable = |error: io::Error| {
            let help = "give the path of a readable file, or `-` for standard input";
            Error::new(ErrorCode::Io, format!("cannot read {name}: {error}"), help)
                .exit(Exit::Usage)
        };
        let mut stream: Box<dyn Read> = match name.as_str() {
            "-" => Box::new(io::stdin()),
            _ => Box::new(File::open(path).map_err(unreadable)?),
        };
        let mut head = Vec::new();
        read_up_to(&mut stream, 6, &mut head).map_err(unreadable)?;
        if let Some((_, format, command)) = UNSUPPORTED.iter().find(|u| head.starts_with(u.0)) {
            let help = format!("unpack it with `{command}`; only bzip2 and gzip are read directly");
            return Err(refusal(&name, &format!("is a {format} file"), &help));
        }
        let raw = Cursor::new(head.clone()).chain(stream);
        let raw = raw.take(XML_BYTES_MAX as u64 + 1);
        let (mut stream, is_compressed): (Box<dyn Read>, bool) = match head[..] {
            [b'B', b'Z', b'h', b'1'..=b'9', ..] => {
                (Box::new(bzip2::read::MultiBzDecoder::new(raw)), true)
            }
            [0x1f, 0x8b, ..] => (Box::new(flate2::read::MultiGzDecoder::new(raw)), true),
            _ => (Box::new(raw), false),
        };
        let (bytes, limit) = read_bounded(&mut stream).map_err(|error| match is_compressed {
            true => {
                let problem = format!("cannot be decompressed: {error}");
                refusal(
                    &name,
                    &problem,
                    "the file is damaged or cut off; copy it again",
                )
            }
            false => unreadable(error),
        })?;
        if bytes.len() > limit {
            let when = if is_compressed {
                " after decompression"
            } else {
                ""
            };
            let problem = format!("is larger than {} MiB{when}", limit >> 20);
            return Err(refusal(&name, &problem, "check that it is the right file"));
        }
        if bytes.get(257..262) == Some(b"ustar") && bytes.contains(&0) {
            let help = "unpack it with `tar -xf`, and give one of its files";
            return Err(refusal(&name, "is a tar archive", help));
        }
        let decoded = input::decode(bytes).map_err(|error| {
            let help = "check that it is the right file, and save it as UTF-8";
            refusal(&name, &error.to_string(), help)
        })?;
        Ok(Self {
            name,
            format: Format::of(&decoded.text),
            text: decoded.text,
            line_ends: decoded.line_ends,
            encoding: decoded.encoding,
            is_compressed,
        })
    }

    /// Whether the file is uncompressed UTF-8 with LF or CRLF line ends.
    pub fn is_plain_utf8(&self) -> bool {
        let is_utf8 = matches!(self.encoding, Encoding::Utf8 | Encoding::Utf8WithMark);
        is_utf8 && !self.is_compressed && self.line_ends != LineEnds::Cr
    }

    /// The text, provided that no value in it depends on a guess about the encoding.
    pub fn exact_text(&self) -> Result<&str> {
        match self.encoding {
            Encoding::Latin1 {
                guessed_line: Some(line),
            } => Err(refusal(
                &self.name,
                &format!("is not valid UTF-8 in line {line}"),
                "convert it, for example with `iconv -f ISO-8859-1 -t UTF-8`",
            )),
            _ => Ok(&self.text),
        }
    }

    /// The text as commands for the crm shell.
    pub fn script(&self) -> Result<String> {
        let mut text = input::bridge_gaps(self.exact_text()?);
        input::fold_choices(&mut text);
        Ok(text)
    }

    /// The file as a cluster configuration: crm text or CIB XML. Every other format is refused.
    pub fn configuration(mut self) -> Result<Self> {
        let check = "give the cluster configuration, as crm text or CIB XML; `quorate check` checks this file";
        let (problem, help) = match self.format {
            Format::Xml => {
                self.exact_text()?;
                input::fold_choices(&mut self.text);
                return Ok(self);
            }
            Format::Crm | Format::Unknown => {
                self.text = self.script()?;
                return Ok(self);
            }
            Format::Empty => (
                match self.text.trim() {
                    "" => "is empty",
                    _ => "is empty except for comments",
                },
                "the export may have failed: repeat `crm configure show` or `cibadmin -Q`, and check its exit code\n\
                 to remove the whole configuration, run `quorate configure erase`",
            ),
            Format::Failure => (
                "contains an error message, not a configuration",
                "the export failed: read the message, then repeat `crm configure show` or `cibadmin -Q`",
            ),
            Format::Pcs => (
                "contains `pcs` commands or their output, which Quorate does not read",
                "export the configuration on the old cluster with `pcs cluster cib > cib.xml`, and give that file",
            ),
            Format::Status => (
                "is a status report, not a configuration",
                "export the configuration with `crm configure show`, `cibadmin -Q` or `pcs cluster cib`",
            ),
            Format::Corosync => (
                "is a corosync.conf; Quorate does not use Corosync",
                "set up nodes and links with `quorate init` and `quorate join`\n\
                 export the resources with `crm configure show` or `cibadmin -Q`, and give that file",
            ),
            Format::NodeSettings => ("contains the settings of one node (node.toml)", check),
            Format::Service(Kind::Haproxy) => ("is an HAProxy configuration", check),
            Format::Service(Kind::MyCnf) => ("is a MariaDB option file", check),
            Format::Service(_) => ("is the configuration file of a service", check),
        };
        Err(refusal(&self.name, problem, help))
    }

    /// Refuses a configuration that would be misread, for commands that do not run the linter.
    pub fn refuse_damage(&self) -> Result<()> {
        let mut found = match self.format {
            Format::Xml => xml::duplicate_ids(&self.text),
            _ => crm::paste_damage(&self.text),
        };
        crm::keep_root_cause(&mut found);
        found.first().map_or(Ok(()), |d| Err(self.as_error(d)))
    }

    /// The file as CIB XML.
    pub fn cib(self) -> Result<Cib> {
        let source = self.configuration()?;
        if source.format != Format::Xml {
            let help = "give the output of `cibadmin -Q`; for crm text, use `quorate check --faults` or `quorate explain --cib`";
            return Err(refusal(&source.name, "is not CIB XML", help));
        }
        let cib = xml::read::read(&source.text).map_err(|error| {
            let help = "check it with `xmllint --noout`";
            Error::new(
                ErrorCode::InvalidFile,
                format!("{}: {error}", source.name),
                help,
            )
            .exit(Exit::Configuration)
        })?;
        source.refuse_damage()?;
        Ok(cib)
    }

    /// The text and the kind of a service's file. `configured` is the kind that the cluster configuration gives its path.
    pub fn service(self, configured: Option<Kind>) -> (String, Option<Kind>) {
        let named = Kind::of(&self.name);
        let kind = configured.or(match self.format {
            Format::Service(kind @ (Kind::Haproxy | Kind::MyCnf)) => Some(kind),
            _ => named.or_else(|| Kind::of_text(&self.text)),
        });
        let program = match kind {
            Some(Kind::MyCnf) => "MariaDB",
            Some(Kind::Haproxy) => "HAProxy",
            _ => return (self.text, kind),
        };
        let flaw = match (self.encoding, self.line_ends) {
            (Encoding::Utf8WithMark, _) => "starts with a byte-order mark",
            (Encoding::Utf16, _) => "is UTF-16",
            (_, LineEnds::Cr) => "has CR line ends",
            _ if kind == Some(Kind::Haproxy) && !self.text.ends_with('\n') => {
                "has no line break at its end"
            }
            _ => return (self.text, kind),
        };
        // Not a finding: the settings are the same, and the installed copy may be saved differently.
        eprintln!(
            "note: {} {flaw}, which {program} does not accept; correct that before you install it",
            self.name
        );
        (self.text, kind)
    }

    fn as_error(&self, diagnostic: &Diagnostic) -> Error {
        let line = |span: Span| 1 + self.text[..span.start].matches('\n').count();
        let first = diagnostic.span.map_or(1, line);
        let mut reason = format!("{}:{first}: {}", self.name, diagnostic.message);
        for (span, label) in &diagnostic.related {
            reason += &format!("; {}:{}: {label}", self.name, line(*span));
        }
        Error::new(ErrorCode::InvalidFile, reason, diagnostic.help.join("\n"))
            .exit(Exit::Configuration)
    }
}

fn refusal(name: &str, problem: &str, help: &str) -> Error {
    let name = if name == "-" { "standard input" } else { name };
    Error::new(ErrorCode::InvalidFile, format!("{name} {problem}"), help).exit(Exit::Configuration)
}

/// Reads at most one byte more than the limit, and returns the limit that applies.
fn read_bounded(stream: &mut dyn Read) -> io::Result<(Vec<u8>, usize)> {
    let mut bytes = Vec::new();
    read_up_to(stream, TEXT_BYTES_MAX + 1, &mut bytes)?;
    let start = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
    if bytes.len() <= TEXT_BYTES_MAX || !start.trim_ascii_start().starts_with(b"<") {
        return Ok((bytes, TEXT_BYTES_MAX));
    }
    read_up_to(stream, XML_BYTES_MAX + 1, &mut bytes)?;
    Ok((bytes, XML_BYTES_MAX))
}

fn read_up_to(stream: &mut dyn Read, length: usize, bytes: &mut Vec<u8>) -> io::Result<()> {
    let missing = length - bytes.len();
    stream.take(missing as u64).read_to_end(bytes).map(drop)
}

/// A text without the byte order mark that some editors begin it with.
pub fn unmarked(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}
