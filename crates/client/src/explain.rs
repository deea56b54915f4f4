//! Explains a resource: why here, why not there, why restarted, why stopped, and what if.

use quorate_core::state::view::{leaves, resource_ids};
use quorate_model::cib::Configuration;
use quorate_scheduler::event::{self, Event, judge_quorum};
use quorate_scheduler::explain::{Explanation, explain_only, without_each};
use quorate_status::explanation::{Report, Scene};
use quorate_status::history;
use quorate_status::inputs::Inputs;
use quorate_status::lines::Lines;
use quorate_status::picture::Picture;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::{clock, inputs};

/// What is to be explained.
pub struct Question {
    /// A primitive, group or clone.
    pub resource: String,
    /// Events that are assumed to happen first, as an operator writes them.
    pub events: Vec<String>,
    /// Skips the analysis of which configuration lines decide the placement.
    pub quick: bool,
}

/// The explanation for a resource of the running cluster, without the slow analysis of configuration lines.
pub fn live_text(context: &Context, resource: &str) -> Result<String> {
    let question = Question {
        resource: resource.to_owned(),
        events: Vec::new(),
        quick: true,
    };
    Ok(report(&question, &inputs::live(context)?, &|_| {})?.text(&clock::zone()))
}

/// The primitives of a resource; at least one.
pub fn primitives(configuration: &Configuration, resource: &str) -> Result<Vec<String>> {
    let parts = leaves(configuration, resource);
    if !parts.is_empty() {
        return Ok(parts);
    }
    let known = resource_ids(configuration);
    let near = quorate_model::diag::nearest(resource, known.iter().map(String::as_str));
    let help = match near {
        Some(near) => format!(
            "did you mean `{near}`? The resources are: {}",
            known.join(", ")
        ),
        None => format!("the resources are: {}", known.join(", ")),
    };
    Err(Error::new(
        ErrorCode::UnknownResource,
        format!("unknown resource `{resource}`"),
        help,
    ))
}

/// Answers a question. `stage` is told what is being computed.
pub fn report(question: &Question, inputs: &Inputs, stage: &dyn Fn(&str)) -> Result<Report> {
    let parts = &primitives(&inputs.cib.configuration, &question.resource)?;
    stage("collecting the reasons for each placement");
    let lines = Lines::new(&inputs.name, &inputs.text, &inputs.cib);
    let explained = explain_only(&inputs.cib, &inputs.options, parts);
    let scene = Scene {
        resource: &question.resource,
        parts,
        cib: &inputs.cib,
        options: &inputs.options,
        lines: &lines,
    };
    if !question.events.is_empty() {
        let (changed, events) = happened(question, inputs)?;
        let then = explain_only(&changed, &inputs.options, parts);
        let scene = Scene {
            cib: &changed,
            ..scene
        };
        let mut report = Report::new(&scene, &then);
        report.decisive(
            &lines,
            &decisive(question, &changed, inputs, parts, &then, stage),
        );
        stage("simulating the events");
        report.what_if(&scene, &explained, &then, events);
        return Ok(report);
    }
    let mut report = Report::new(&scene, &explained);
    report.decisive(
        &lines,
        &decisive(question, &inputs.cib, inputs, parts, &explained, stage),
    );
    if let Some((state, local)) = &inputs.live {
        report.live(
            &Picture::new(state, local),
            history::all(state),
            parts,
            &question.resource,
        );
    }
    Ok(report)
}

fn decisive(
    question: &Question,
    cib: &quorate_model::cib::Cib,
    inputs: &Inputs,
    parts: &[String],
    explained: &Explanation,
    stage: &dyn Fn(&str),
) -> Vec<quorate_scheduler::explain::WithoutLine> {
    if question.quick {
        return Vec::new();
    }
    let lines = explained.lines(parts);
    if lines.is_empty() {
        return Vec::new();
    }
    stage("testing which configuration lines decide the placement (--quick skips this)");
    without_each(cib, &inputs.options, parts, &lines)
}

/// The inputs with the events applied.
fn happened(
    question: &Question,
    inputs: &Inputs,
) -> Result<(quorate_model::cib::Cib, Vec<String>)> {
    let told =
        |e: event::EventError| Error::new(ErrorCode::Usage, e.what, e.help).exit(Exit::Usage);
    let mut cib = inputs.cib.clone();
    let mut judged = false;
    for text in &question.events {
        let event = Event::parse(text).map_err(told)?;
        event::apply(&mut cib, &event, inputs.options.now).map_err(told)?;
        judged |= matches!(event, Event::Quorum(_));
        if matches!(event, Event::Node(..)) && !judged {
            let witnesses = inputs.surroundings.witnesses.len();
            judge_quorum(&mut cib, inputs.options.now, witnesses, witnesses);
        }
    }
    Ok((cib, question.events.clone()))
}
