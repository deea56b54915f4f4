//! What the page asks for, and the role that each call needs.

use quorate_client::action::Action;
use quorate_client::configure::{self, Change, Current, Impact};
use quorate_client::connection::{Client, unexpected};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::{explain, inputs};
use quorate_core::api::admin::{Request, Response};
use quorate_model::crm;
use quorate_model::diag::{Diagnostic, Severity, without_repeats};
use quorate_node::remote::role::Role;
use quorate_scheduler::faults::Depth;
use quorate_status::forecast::Forecast;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::panels::Subject;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum Call {
    Explain(String),
    Operations(String),
    Details(Subject),
    Faults {},
    Graphs {},
    Configuration {},
    Preview(Action),
    Perform(Action),
    /// The findings about an edited configuration, without running agents.
    Check(String),
    Plan(Draft),
    Apply(Draft),
}

/// An edited configuration, and the revision that the edit began with.
#[derive(Debug, Deserialize)]
pub struct Draft {
    text: String,
    revision: u64,
}

impl Call {
    pub fn needed_role(&self) -> Role {
        match self {
            Self::Explain(_)
            | Self::Operations(_)
            | Self::Details(_)
            | Self::Faults {}
            | Self::Graphs {}
            | Self::Configuration {} => Role::Read,
            Self::Preview(action) | Self::Perform(action) => action.role(),
            // A plan runs agents, and shows whether a guessed secret is the configured one.
            Self::Check(_) | Self::Plan(_) | Self::Apply(_) => Role::Configure,
        }
    }

    pub fn answer(self, context: &Context, who: &str) -> Result<Value> {
        let current = Current::fetch_or_time_out(context)?;
        Ok(match self {
            Self::Explain(resource) => json!({"text": explain::live_text(context, &resource)?}),
            Self::Operations(name) => {
                json!({"operations": crate::operations(&current.state, &name)})
            }
            Self::Details(subject) => json!(subject.details(context, &current)?),
            Self::Faults {} => {
                Forecast::new(&inputs::live(context)?, Depth::Single, &mut |_, _| {}).json()
            }
            Self::Graphs {} => {
                json!({"graphs": quorate_client::readings::graphs(context, &current.local.name)})
            }
            Self::Configuration {} => {
                json!({"text": crm::mask(&current.text), "revision": current.state.document.revision})
            }
            Self::Preview(action) => json!(action.preview(&current)?),
            Self::Perform(action) => json!({"done": action.perform(context, who)?}),
            Self::Check(text) => {
                let revision = current.state.document.revision;
                let draft = Draft { text, revision };
                let change = Change {
                    no_host: true,
                    ..draft.change(&current)?
                };
                json!({"findings": draft.findings(&current, &change).0})
            }
            Self::Plan(draft) => plan(&current, &draft, &draft.change(&current)?),
            Self::Apply(draft) => {
                json!({"done": apply(context, &current, &draft, who)?})
            }
        })
    }
}

fn conflict() -> Error {
    let help = "copy your edit, reload the configuration, and edit it again";
    Error::new(
        ErrorCode::Conflict,
        "somebody else has changed the configuration in the meantime",
        help,
    )
    .exit(Exit::Conflict)
}

impl Draft {
    fn change(&self, current: &Current) -> Result<Change> {
        if self.revision != current.state.document.revision {
            return Err(conflict());
        }
        let text = configure::to_crm("the configuration", &self.text)?;
        let mut change = Change::new(configure::unmasked(&text, current)?, "configuration");
        configure::barriers::keep(&current.text, &mut change)?;
        Ok(change)
    }

    /// The new warnings and errors without secrets, and whether there is an error.
    fn findings(&self, current: &Current, change: &Change) -> (Vec<Value>, bool) {
        let found = configure::new_findings(current, change);
        let secrets = [
            crm::secret_values(&current.text),
            crm::secret_values(&change.text),
        ]
        .concat();
        let masked = |text: &str| crm::mask_values(&crm::mask_quoted(text), secrets.clone());
        let shown = |finding: &Diagnostic| {
            let place = finding
                .span
                .and_then(|span| self.place(&change.text, span.start, span.end));
            json!({
                "severity": finding.severity.as_str(),
                "line": place.map(|(line, _)| line),
                "columns": place.and_then(|(_, columns)| columns),
                "message": masked(&finding.message),
                "help": masked(&finding.help.join("; ")),
            })
        };
        let distinct = without_repeats(&found);
        let findings = distinct
            .iter()
            .filter(|it| it.severity > Severity::Note)
            .map(shown);
        (
            findings.collect(),
            found.iter().any(|it| it.severity == Severity::Error),
        )
    }

    /// The line of a part of the unmasked text, and its columns in the editor, which counts UTF-16 units. A mask shifts the columns.
    fn place(&self, text: &str, start: usize, end: usize) -> Option<(usize, Option<[usize; 2]>)> {
        let (earlier, part) = (text.get(..start)?, text.get(start..end)?);
        let (index, before) = earlier.split('\n').enumerate().last()?;
        let part = part.split('\n').next()?;
        let is_same = self
            .text
            .split('\n')
            .nth(index)
            .is_some_and(|line| line.starts_with(&format!("{before}{part}")));
        let from = before.encode_utf16().count();
        Some((
            index + 1,
            (is_same && !part.is_empty()).then(|| [from, from + part.encode_utf16().count()]),
        ))
    }
}

fn plan(current: &Current, draft: &Draft, change: &Change) -> Value {
    let (findings, has_errors) = draft.findings(current, change);
    let impact = Impact::of(current, &change.text);
    json!({
        "diff": configure::masked_diff(&current.text, &change.text),
        "effect": change.notes.iter().fold(impact.text(), |text, note| text + note + "\n"),
        "interrupts": impact.interrupts(),
        "findings": findings,
        "can_apply": !has_errors && impact.abandoned.is_empty() && change.text != current.text,
    })
}

fn apply(context: &Context, current: &Current, draft: &Draft, who: &str) -> Result<String> {
    let change = &draft.change(current)?;
    if plan(current, draft, change)["can_apply"] != true {
        return Err(Error::new(
            ErrorCode::InvalidConfiguration,
            "nothing was loaded: the plan has errors or no changes",
            "review the plan",
        ));
    }
    let backup = configure::backups::keep(current);
    let mut request = configure::request(current, change);
    if let Request::Apply { who: author, .. } = &mut request {
        who.clone_into(author);
    }
    match (Client::connect(context)?.ask(&request)?, backup) {
        (Response::Done { text, .. }, Ok(())) => Ok(text),
        (Response::Done { text, .. }, Err(reason)) => {
            Ok(format!("{text} (cannot back up the earlier one: {reason})"))
        }
        (Response::Conflict { .. }, _) => Err(conflict()),
        (other, _) => Err(unexpected(&other)),
    }
}
