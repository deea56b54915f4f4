//! From how a program ended to what the core is told, in words an operator understands.

use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::api::reason::ExitReason;
use quorate_model::crm::{mask_said, mask_values};

use crate::digest;
use crate::execute::{Ended, Finished};
use crate::metadata::Description;
use crate::{lsb, ocf};

/// Length of an exit reason.
const REASON_CHARS_MAX: usize = 500;

/// A result for a run that did not take place: what was to be run is not there, or cannot be called like that. Of a
/// service that says that it is not running here either.
#[must_use]
pub fn not_run(reason: impl Into<String>) -> AgentResult {
    AgentResult {
        outcome: Outcome::NotRun,
        exit_reason: bounded(&reason.into()),
        output: String::new(),
        took_ms: 0,
        digests: None,
    }
}

/// A result for a run of which nobody knows what it did, or whether it took place.
#[must_use]
pub fn lost(reason: impl Into<String>) -> AgentResult {
    AgentResult {
        outcome: Outcome::Lost,
        ..not_run(reason)
    }
}

/// A result for a run that this machine could not carry out, though what was to be run may be there. The service may run
/// as well as not: this must not pass for "not installed". A fence device that was not called has done nothing, whatever
/// kept it from being called; what it would have said of a power state is unknown.
#[must_use]
pub fn unable(call: &AgentCall, reason: impl Into<String>) -> AgentResult {
    match call.class.as_str() {
        "stonith" if !reads_power(call) => not_run(reason),
        _ => exited(1, reason, 0),
    }
}

/// "Not run" is an answer there: the device has no power state to read, and what it says of itself has to do. Whoever could not ask it
/// must not say so.
fn reads_power(call: &AgentCall) -> bool {
    call.class == "stonith" && call.action == "power-status"
}

/// A result with this exit code and reason, without a program behind it.
#[must_use]
pub fn exited(code: i32, reason: impl Into<String>, took_ms: u64) -> AgentResult {
    AgentResult {
        outcome: Outcome::Exited(code),
        exit_reason: bounded(&reason.into()),
        output: String::new(),
        took_ms,
        digests: None,
    }
}

/// At most so many characters, on one line.
#[must_use]
pub fn bounded(text: &str) -> String {
    let line = text.trim().replace(['\n', '\r', '\0'], " ");
    match line.char_indices().nth(REASON_CHARS_MAX) {
        Some((at, _)) => format!("{}...", &line[..at]),
        None => line,
    }
}

/// The last line of output that says anything.
fn last_words(output: &str) -> Option<&str> {
    output.lines().map(str::trim).rfind(|line| !line.is_empty())
}

/// The end of a reason that quotes the agent.
fn quoted(finished: &Finished) -> String {
    last_words(&finished.output).map_or_else(String::new, |words| format!("; last output: {words}"))
}

fn with_last_words(sentence: String, finished: &Finished) -> String {
    sentence + &quoted(finished)
}

/// What an exit code means for an agent's class and action.
fn code_and_reason(call: &AgentCall, code: i32, finished: &Finished) -> (i32, String) {
    if matches!(call.class.as_str(), "lsb" | "service") {
        let (mapped, meaning) = lsb::to_ocf(&call.action, code);
        let reason = match mapped {
            0 | 7 => String::new(),
            _ => ExitReason::InitScript {
                code: code.to_string(),
                meaning: meaning.to_owned(),
                output: quoted(finished),
            }
            .to_string(),
        };
        return (mapped, reason);
    }
    let said = finished
        .exit_reason
        .clone()
        .filter(|reason| !reason.is_empty());
    let reason = match (code, said, ocf::meaning(code)) {
        (0, ..) => String::new(),
        (_, Some(said), Some(_)) => said,
        (_, said, None) => with_last_words(
            format!(
                "the agent exited with code {code}, which is not an OCF exit code and counts as a failure{}",
                said.map(|said| format!(" ({said})")).unwrap_or_default()
            ),
            finished,
        ),
        // Not running is no failure in itself, and what an agent said about it is kept in the output.
        (7 | 8, None, _) => String::new(),
        (_, None, Some(meaning)) => with_last_words(format!("{meaning} ({code})"), finished),
    };
    (code, reason)
}

/// What the core is told of a finished program.
#[must_use]
pub fn of(call: &AgentCall, finished: &Finished) -> AgentResult {
    let what = format!("{} of {}", call.action, call.resource);
    let (after, output) = (seconds(finished.took_ms), quoted(finished));
    let (outcome, reason) = match &finished.ended {
        Ended::Exited(code) => {
            let (code, reason) = code_and_reason(call, *code, finished);
            (Outcome::Exited(code), reason)
        }
        Ended::Signaled(signal) => (
            Outcome::Exited(1),
            ExitReason::Signaled {
                what,
                signal: signal.to_string(),
                output,
            }
            .to_string(),
        ),
        Ended::TimedOut if finished.unkillable > 0 => (
            Outcome::TimedOut,
            ExitReason::Unkillable {
                what,
                after,
                count: finished.unkillable.to_string(),
            }
            .to_string(),
        ),
        Ended::TimedOut => (
            Outcome::TimedOut,
            ExitReason::TimedOut {
                what,
                after,
                output,
            }
            .to_string(),
        ),
        Ended::Cancelled => (
            Outcome::TimedOut,
            ExitReason::Cancelled { what, after }.to_string(),
        ),
        Ended::NotRun(why) if !reads_power(call) => (Outcome::NotRun, why.clone()),
        Ended::NotRun(why) | Ended::Unable(why) => (unable(call, "").outcome, why.clone()),
        Ended::Lost => (
            Outcome::Lost,
            ExitReason::SupervisorKilled { what }.to_string(),
        ),
    };
    // A fence device's answer to `list` is read by the core: a password that is a node's name, too, must not be missed there.
    let is_answer = call.action == "list" && outcome == Outcome::Exited(0);
    let output = match is_answer {
        true => finished.output.clone(),
        false => mask_said(&finished.output, &call.parameters),
    };
    AgentResult {
        outcome,
        exit_reason: bounded(&mask_said(&reason, &call.parameters)),
        output,
        took_ms: finished.took_ms,
        digests: None,
    }
}

/// Completes a result by what the agent says of itself: its digests, and that some parameters are `private`, whatever their names.
pub(crate) fn complete(result: &mut AgentResult, call: &AgentCall, agent: Option<&Description>) {
    let Some(agent) = agent else { return };
    result.digests = Some(digest::of_call(call, agent));
    let is_private = |name: &str| agent.parameter(name).is_some_and(|one| one.is_private);
    let private = call.parameters.iter().filter(|(name, _)| is_private(name));
    let values: Vec<&str> = private.map(|(_, value)| value.as_str()).collect();
    for said in [&mut result.exit_reason, &mut result.output] {
        *said = mask_values(said, values.clone());
    }
}

fn seconds(ms: u64) -> String {
    format!("{}.{} s", ms / 1000, ms % 1000 / 100)
}
