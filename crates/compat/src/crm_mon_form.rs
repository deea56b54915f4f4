//! How `crm_mon` writes the status: in which form, with which parts.

use std::time::Duration;

use quorate_core::api::admin::LocalView;
use quorate_core::state::ClusterState;
use quorate_status::report::{Report, Selection};

use super::output;
use crate::{crm_mon_text, crm_mon_xml, xml};

/// Form of the status.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Format {
    /// As at the terminal.
    #[default]
    Text,
    /// A page that loads itself again.
    Html,
    /// Pacemaker's XML.
    Xml,
    /// The same inside `<crm_mon>`, as `-X` prints it.
    LegacyXml,
    /// The one line of `-s`.
    Simple,
    /// Only the exit code.
    Nothing,
}

/// What is written, and how.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Form {
    /// As what.
    pub format: Format,
    /// What is reported.
    pub selection: Selection,
    /// The command line, for the XML's root element.
    pub request: String,
}

impl Form {
    /// Writes the status; a page loads itself again after `interval`.
    pub fn write(&self, state: &ClusterState, local: &LocalView, interval: Duration) -> String {
        let report = Report::new(state, local, &self.selection);
        match self.format {
            Format::Text => crm_mon_text::draw(&report),
            Format::Html => html(&crm_mon_text::draw(&report), interval),
            Format::Xml => output::envelope(&self.request, &crm_mon_xml::draw(&report), 0, ""),
            Format::LegacyXml => xml::root(
                "crm_mon",
                &[("version", output::PACEMAKER_VERSION)],
                &crm_mon_xml::draw(&report),
            ),
            Format::Simple => crm_mon_text::simple(&report),
            Format::Nothing => String::new(),
        }
    }
}

fn html(text: &str, interval: Duration) -> String {
    let text = xml::escape(text);
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><meta http-equiv=\"refresh\" content=\"{}\">\
         <title>Cluster status</title></head><body><pre>\n{text}</pre></body></html>\n",
        interval.as_secs().max(1)
    )
}
