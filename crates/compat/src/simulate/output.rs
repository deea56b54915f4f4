//! Where the answer goes, and the peer's frame around it where it is XML.

use std::path::PathBuf;

use quorate_client::context::Context;
use quorate_client::error::{Error, Result};
use quorate_scheduler::pacemaker::Format;
use serde_json::json;

use super::write;
use crate::output::envelope;

/// Form and place of the answer.
#[derive(Debug, Clone, clap::Args)]
pub struct Output {
    /// Output format.
    #[arg(long = "output-as", value_name = "FORMAT", value_parser = ["text", "xml"], default_value = "text")]
    format: String,
    /// Write the output to this file (`-` for standard output).
    #[arg(long = "output-to", value_name = "FILE")]
    to: Option<PathBuf>,
}

impl Output {
    pub fn format(&self) -> Format {
        match self.format.as_str() {
            "xml" => Format::Xml,
            _ => Format::Text,
        }
    }

    /// Writes an answer; `--json` wraps it as it is.
    pub fn say(&self, answer: &str, context: &Context) -> Result<()> {
        let framed = match self.format() {
            Format::Text => answer.to_owned(),
            Format::Xml => frame(answer, 0, ""),
        };
        if context.json {
            return self.put(&format!("{}\n", json!({ "answer": framed })));
        }
        self.put(&framed)
    }

    fn put(&self, answer: &str) -> Result<()> {
        match self.to.as_deref().filter(|path| path.as_os_str() != "-") {
            Some(path) => write(path, answer),
            None => {
                print!("{answer}");
                Ok(())
            }
        }
    }

    /// A failure, for programs that read the answer and not what is said on standard error.
    pub fn fail(&self, error: &Error) {
        if self.format() == Format::Xml {
            // Standard error has the reason; that there is no room for it here either adds nothing.
            let _ = self.put(&frame("", 1, &error.reason));
        }
    }
}

fn frame(inside: &str, code: u8, errors: &str) -> String {
    let words: Vec<String> = std::env::args().collect();
    envelope(&words.join(" "), inside, code, errors)
}
