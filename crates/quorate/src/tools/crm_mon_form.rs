//! How `crm_mon` writes the status: in which form, with which parts.

use std::time::Duration;

use quorate_core::admin::LocalView;
use quorate_core::state::ClusterState;

use crate::view::crm_mon::{Shape, draw};
use crate::view::crm_mon_parts::{self, Part};
use crate::view::{crm_mon_xml, picture::Picture};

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
}

/// What is written, and how.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Form {
    /// As what.
    pub format: Format,
    /// How nodes and resources are drawn.
    pub shape: Shape,
    /// What follows them.
    pub parts: Vec<Part>,
}

impl Form {
    /// Writes the status; a page loads itself again after `interval`.
    pub fn write(&self, state: &ClusterState, local: &LocalView, interval: Duration) -> String {
        let picture = Picture::new(state, local);
        if self.format == Format::Xml {
            let part = |part| crm_mon_parts::draw_xml(state, local.wall_ms, part);
            let parts: String = self.parts.iter().filter_map(part).collect();
            return crm_mon_xml::draw(&picture, &parts);
        }
        let mut text = draw(&picture, self.shape);
        for part in &self.parts {
            text += &crm_mon_parts::draw(state, local.wall_ms, part);
        }
        match self.format {
            Format::Html => html(&text, interval),
            _ => text,
        }
    }
}

fn html(text: &str, interval: Duration) -> String {
    let text = crate::view::xml::escape(text);
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><meta http-equiv=\"refresh\" content=\"{}\">\
         <title>Cluster status</title></head><body><pre>\n{text}</pre></body></html>\n",
        interval.as_secs().max(1)
    )
}
