//! What all verbs share: global options, input files, errors and exit codes, output and progress.

#[macro_use]
pub mod output;

pub mod completion;
pub mod context;
pub mod error;
pub mod progress;
pub mod reader;
pub mod ticker;
