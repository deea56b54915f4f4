//! What all verbs share: global options, shell completion and progress.

pub mod completion;
pub mod global;

pub mod site;
pub mod verbs;
