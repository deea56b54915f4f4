//! The crm configure language: text to typed configuration and back, losing neither comments nor order.
//!
//! `parse` keeps the operator's text; `Document::configuration` is what it means. Edits replace single
//! statements. The grammar is the one that crmsh 4 documents.

mod acl_paths;
mod assemble;
mod document;
mod edit;
#[cfg(test)]
mod edit_tests;
mod ids;
mod lexer;
mod merge;
mod pairs;
mod parser;
mod pasted;
mod print;
mod references;
mod remove;
mod rewrite;
mod secrets;
mod set_path;
mod spans;
mod statement;
mod strip;

pub use document::Document;
pub use edit::{EditError, Edited, GroupChange, OnExisting};
pub(crate) use lexer::lex;
pub use lexer::{STATEMENTS_MAX, TEXT_BYTES_MAX, WORDS_MAX, words};
pub use merge::{Versions, merge};
pub(crate) use pasted::without_prefix;
pub use pasted::{keep_root_cause, paste_damage};
pub use print::{Detail, print, print_with};
pub use secrets::{
    MASK, MaskError, inline_passwords, is_masked, is_secret, is_secret_note, mask, mask_attribute,
    mask_both, mask_in_place, mask_inline, mask_parameter, mask_quoted, mask_said, mask_values,
    secret_values, unmask,
};
pub(crate) use secrets::{is_in_secret, is_path};
pub use spans::Spans;
pub use statement::{Body, LevelSpec, Reference, Statement, Verb};

use crate::cib::Configuration;
use crate::diag::Diagnostic;

/// Reads a text; what could not be read is reported and left out.
pub fn parse(text: &str) -> (Document, Vec<Diagnostic>) {
    Document::read(text)
}

/// A document that means the configuration, where no text of an operator exists.
pub fn from_cib(configuration: &Configuration) -> Document {
    Document::read(&print(configuration)).0
}

/// The configuration that a document means.
pub fn to_cib(document: &Document) -> Configuration {
    document.configuration().clone()
}

/// What differs between two configurations by kind and name, ids that nothing refers to aside: (only in the
/// first, only in the second, changed).
pub fn differences(first: &Configuration, second: &Configuration) -> Differences {
    strip::differences(first, second)
}

pub(crate) use strip::each_set;
pub use strip::{Differences, constraint_id};

/// `KIND NAME` of every object of a configuration.
pub fn object_keys(configuration: &Configuration) -> Vec<String> {
    strip::objects(configuration).into_keys().collect()
}
