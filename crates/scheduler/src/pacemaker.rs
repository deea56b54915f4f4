//! Renders decisions in the formats of Pacemaker's tools. Nothing else in this crate depends on it.

mod details;
mod graph;
mod inject;
mod numbers;
mod outline;
mod simulate;
mod status;
mod status_xml;
mod summary;
mod view;

pub use details::{Section, exit_word, section, section_xml, status_word};
pub use inject::{Changed, Injection, Outcome, inject};
pub use simulate::{DotDetail, Format, Request, Simulation, decision_time, simulate};
