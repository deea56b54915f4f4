//! Reads the statements of several scripts in order, and follows their `source` lines.

use std::collections::{BTreeSet, VecDeque};
use std::io::BufRead;

use super::split::{Item, Splitter, Syntax};
use crate::finding::{Finding, Kind};
use crate::script::{FILES_MAX, Script};
use crate::{Error, Result, check_interrupt};

/// How deeply `source` may be nested.
const DEPTH_MAX: usize = 16;

struct Open {
    splitter: Splitter,
    /// `None` for the output of a dump tool.
    script: Option<Script>,
    was_utf16: bool,
}

/// A statement as it is written.
pub struct Raw {
    pub bytes: Vec<u8>,
    /// Its line and file.
    pub place: String,
    /// The name of its file.
    pub file: Option<String>,
    /// Its file ends without a delimiter. This is the error if that is no ordinary end.
    pub truncation: Option<Error>,
    pub was_utf16: bool,
}

pub struct Reader {
    waiting: VecDeque<Script>,
    /// Each has a `source` line that names the next one.
    open: Vec<Open>,
    opened: usize,
    bytes_max: usize,
    /// The size of the files that have ended.
    ended_bytes: u64,
    pub syntax: Syntax,
    pub findings: BTreeSet<Finding>,
}

impl Reader {
    pub fn of_scripts(scripts: &[Script], bytes_max: usize) -> Self {
        Self {
            waiting: scripts.iter().cloned().collect(),
            open: Vec::new(),
            opened: 0,
            bytes_max,
            ended_bytes: 0,
            syntax: Syntax::default(),
            findings: BTreeSet::new(),
        }
    }

    /// For the output of a dump tool.
    pub fn of_output(output: impl BufRead + Send + 'static, bytes_max: usize) -> Self {
        let mut reader = Self::of_scripts(&[], bytes_max);
        reader.open.push(Open {
            splitter: Splitter::new(Box::new(output), None, bytes_max),
            script: None,
            was_utf16: false,
        });
        reader
    }

    /// How much has been read.
    pub fn bytes(&self) -> u64 {
        self.ended_bytes
            + self
                .open
                .iter()
                .map(|file| file.splitter.bytes)
                .sum::<u64>()
    }

    fn begin(&mut self, script: Script) -> Result {
        self.opened += 1;
        if self.open.len() > DEPTH_MAX || self.opened > FILES_MAX {
            return Err(Error::failed(format!(
                "`source` reaches {} at a depth of more than {DEPTH_MAX}, or after more than {FILES_MAX} files",
                script.name
            ))
            .help("check that no script reads itself"));
        }
        let text = script.open()?;
        self.findings.extend(text.was_utf16.then(|| {
            Kind::Note.of(
                format!("{} is UTF-16; if PowerShell's `>` has written it, binary values and text outside ASCII may be damaged", script.name),
                "check such values, or write the dump again with --result-file",
            )
        }));
        self.open.push(Open {
            splitter: Splitter::new(text.input, Some(script.name.clone()), self.bytes_max),
            script: Some(script),
            was_utf16: text.was_utf16,
        });
        Ok(())
    }

    fn sourced(&self, name: &str, place: &str) -> Result<Script> {
        let scripts = || self.open.iter().filter_map(|file| file.script.as_ref());
        let Some((first, last)) = scripts().next().zip(scripts().next_back()) else {
            return Err(Error::failed(format!("{place} reads a file")));
        };
        last.sourced(name, first).ok_or_else(|| {
            Error::failed(format!(
                "{place} reads {name:?}, which is no file in {}",
                last.folder()
            ))
            .help("correct the path, or give a directory that has all the files: quorate database import DIRECTORY --script FIRST")
        })
    }

    /// `None` after the last script.
    pub fn next(&mut self) -> Result<Option<Raw>> {
        loop {
            check_interrupt()?;
            let Some(file) = self.open.last_mut() else {
                let Some(script) = self.waiting.pop_front() else {
                    return Ok(None);
                };
                self.syntax.delimiter = Syntax::default().delimiter;
                self.begin(script)?;
                continue;
            };
            let item = file.splitter.next(&mut self.syntax)?;
            let place = file.splitter.place();
            let (bytes, truncation) = match item {
                Some(Item::Statement(bytes)) => (bytes, None),
                Some(Item::Unterminated(bytes)) => (bytes, Some(file.splitter.truncated())),
                Some(Item::Source(name)) => {
                    self.begin(self.sourced(&name, &place)?)?;
                    continue;
                }
                Some(Item::Shell) => {
                    self.findings.insert(
                        Kind::Change.of(format!("the shell command at {place} is not run"), ""),
                    );
                    continue;
                }
                // In the client too, `quit` ends only its own file.
                Some(Item::Quit) | None => {
                    self.ended_bytes += file.splitter.bytes;
                    self.open.pop();
                    continue;
                }
            };
            return Ok(Some(Raw {
                bytes,
                place,
                file: file.script.as_ref().map(|script| script.name.clone()),
                truncation,
                was_utf16: file.was_utf16,
            }));
        }
    }
}
