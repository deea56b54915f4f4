//! What the page asks for, and the role that each call needs.

use quorate_client::action::Action;
use quorate_client::configure::{self, Change, Current, Impact};
use quorate_client::connection::{Client, unexpected};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::{explain, inputs};
use quorate_core::api::admin::{Request, Response};
use quorate_model::crm;
use quorate_model::diag::{Severity, without_repeats};
use quorate_node::remote::role::Role;
use quorate_scheduler::faults::{Depth, matrix_with_progress};
use quorate_status::matrix;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum Call {
    Explain(String),
    Operations(String),
    Faults {},
    Configuration {},
    Preview(Action),
    Perform(Action),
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
            Self::Explain(_) | Self::Operations(_) | Self::Faults {} | Self::Configuration {} => {
                Role::Read
            }
            Self::Preview(action) | Self::Perform(action) => action.role(),
            // A plan runs agents, and shows whether a guessed secret is the configured one.
            Self::Plan(_) | Self::Apply(_) => Role::Configure,
        }
    }

    pub fn answer(self, context: &Context, who: &str) -> Result<Value> {
        let current = Current::fetch_or_time_out(context)?;
        Ok(match self {
            Self::Explain(resource) => json!({"text": explain::live_text(context, &resource)?}),
            Self::Operations(name) => {
                json!({"operations": crate::operations(&current.state, &name)})
            }
            Self::Faults {} => {
                let inputs = inputs::live(context)?;
                matrix::json(&matrix_with_progress(
                    &inputs.cib,
                    &inputs.options,
                    &inputs.surroundings,
                    Depth::Single,
                    &mut |_, _| {},
                ))
            }
            Self::Configuration {} => {
                json!({"text": crm::mask(&current.text), "revision": current.state.document.revision})
            }
            Self::Preview(action) => json!(action.preview(&current)?),
            Self::Perform(action) => json!({"done": action.perform(context, who)?}),
            Self::Plan(draft) => plan(&current, &draft.change(&current)?),
            Self::Apply(draft) => {
                json!({"done": apply(context, &current, &draft.change(&current)?, who)?})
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
}

fn plan(current: &Current, change: &Change) -> Value {
    let found = configure::new_findings(current, change);
    let impact = Impact::of(current, &change.text);
    let secrets = [
        crm::secret_values(&current.text),
        crm::secret_values(&change.text),
    ]
    .concat();
    let masked = |text: &str| crm::mask_values(&crm::mask_quoted(text), secrets.clone());
    let findings = Vec::from_iter(without_repeats(&found).iter().filter(|it| it.severity > Severity::Note).map(|finding| {
        let line = finding.span.map(|span| 1 + change.text.bytes().take(span.start).filter(|byte| *byte == b'\n').count());
        json!({"severity": finding.severity.as_str(), "line": line, "message": masked(&finding.message), "help": masked(&finding.help.join("; "))})
    }));
    let has_errors = found
        .iter()
        .any(|finding| finding.severity == Severity::Error);
    json!({
        "diff": configure::masked_diff(&current.text, &change.text),
        "effect": change.notes.iter().fold(impact.text(), |text, note| text + note + "\n"),
        "interrupts": impact.interrupts(),
        "findings": findings,
        "can_apply": !has_errors && impact.abandoned.is_empty() && change.text != current.text,
    })
}

fn apply(context: &Context, current: &Current, change: &Change, who: &str) -> Result<String> {
    if plan(current, change)["can_apply"] != true {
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
