//! Titled tables, of which the views of the site, a node and a resource consist. The page and `top` draw the same ones.

pub mod database;
pub mod node;
pub mod resource;
pub mod site;

use quorate_client::configure::Current;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_client::host::job;
use quorate_status::incidents::{self, Incident};
use quorate_status::site::Readings;
use serde::{Deserialize, Serialize};

use crate::offers::{self, Offer};
use crate::overview::{Health, Overview};

/// How many incidents the view of a node or resource has.
const INCIDENTS_MAX: usize = 5;

#[derive(Debug, Clone, Default, Serialize)]
pub struct Panel {
    pub title: String,
    /// Its state in a few words.
    pub summary: Option<Value>,
    /// Empty for a list of names and values.
    pub columns: Vec<&'static str>,
    pub rows: Vec<Vec<Value>>,
    /// A sentence below the table, or in place of an empty one.
    pub note: String,
    pub offers: Vec<Offer>,
}

/// A cell.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Value {
    pub text: String,
    /// For a state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health: Option<Health>,
    /// For the name of a node or resource: its view.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<Subject>,
    /// It is configuration or a program's output.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_code: bool,
}

fn plain(text: impl Into<String>) -> Value {
    Value {
        text: text.into(),
        ..Value::default()
    }
}

fn code(text: impl Into<String>) -> Value {
    Value {
        is_code: true,
        ..plain(text)
    }
}

fn state(health: Health, text: impl Into<String>) -> Value {
    Value {
        health: Some(health),
        ..plain(text)
    }
}

fn link(subject: Subject) -> Value {
    let name = plain(subject.name());
    Value {
        link: Some(subject),
        ..name
    }
}

impl Panel {
    fn new(
        title: impl Into<String>,
        columns: &[&'static str],
        rows: impl IntoIterator<Item = Vec<Value>>,
    ) -> Self {
        Self {
            title: title.into(),
            columns: columns.to_vec(),
            rows: rows.into_iter().collect(),
            ..Self::default()
        }
    }

    /// With a note in case it has no rows.
    fn or(mut self, note: impl Into<String>) -> Self {
        if self.rows.is_empty() {
            self.note = note.into();
        }
        self
    }
}

/// What has a view of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Subject {
    Node(String),
    Resource(String),
}

/// The view of a node or a resource.
#[derive(Debug, Serialize)]
pub struct Details {
    pub summary: Value,
    pub remarks: String,
    pub offers: Vec<Offer>,
    pub panels: Vec<Panel>,
    /// Newest first.
    pub incidents: Vec<Incident>,
}

impl Subject {
    pub fn name(&self) -> &str {
        let (Self::Node(name) | Self::Resource(name)) = self;
        name
    }

    pub fn details(&self, context: &Context, current: &Current) -> Result<Details> {
        let overview = Overview::new(
            &current.state,
            &current.local,
            &Readings::default(),
            job::is_possible(context),
        );
        let name = self.name();
        let mut names = quorate_core::state::view::leaves(&current.state.configuration, name);
        names.push(name.to_owned());
        let incidents = incidents::about(incidents::all(&current.state), &names);
        let incidents = Vec::from_iter(incidents.into_iter().rev().take(INCIDENTS_MAX));
        let unknown = |code, kind| {
            Error::new(
                code,
                format!("unknown {kind} `{name}`"),
                "it may have been removed",
            )
        };
        Ok(match self {
            Self::Node(_) => {
                let node = overview.nodes.iter().find(|it| it.name == name);
                let node = node.ok_or_else(|| unknown(ErrorCode::UnknownNode, "node"))?;
                Details {
                    summary: state(node.health, &node.state),
                    remarks: node.remarks.clone(),
                    offers: offers::for_node(&overview, node),
                    panels: node::all(current, &overview, name),
                    incidents,
                }
            }
            Self::Resource(_) => {
                let row = overview.resources.iter().find(|it| it.id == name);
                let row = row.ok_or_else(|| unknown(ErrorCode::UnknownResource, "resource"))?;
                Details {
                    summary: state(row.health, &row.summary),
                    remarks: [&*row.kind, &row.remarks]
                        .join(", ")
                        .trim_end_matches(", ")
                        .to_owned(),
                    offers: offers::for_resource(&overview, row),
                    panels: resource::all(current, &overview, &names),
                    incidents,
                }
            }
        })
    }
}
