//! What the host's log is told of services: one sentence a decision, one a call that changed or found something.

use quorate_scheduler::plan::{Action, ActionKind};

use crate::api::event::{AgentResult, LogLevel, Outcome};
use crate::api::message::Order;
use crate::api::reason::{LogLine, Trigger};
use crate::state::apply::rc_and_status;

/// Resources that one sentence names at most for each verb and node.
const NAMED_MAX: usize = 20;

/// What a leader is about to do, and why; nothing where it only looks.
pub(crate) fn decision(trigger: &str, actions: &[Action]) -> Option<String> {
    let mut deeds: Vec<(usize, &str, Vec<&str>)> = Vec::new();
    for action in actions {
        let Some(verb) = VERBS.iter().position(|(kind, _)| *kind == action.kind) else {
            continue;
        };
        let node = action.node.as_deref().unwrap_or_default();
        let resource = action
            .resource
            .as_ref()
            .map(|resource| resource.id.as_str());
        match deeds.iter_mut().find(|(v, n, _)| (*v, *n) == (verb, node)) {
            Some((_, _, resources)) => resources.extend(resource),
            None => deeds.push((verb, node, resource.into_iter().collect())),
        }
    }
    deeds.sort_by_key(|(verb, _, _)| *verb);
    let deeds: Vec<String> = deeds
        .iter()
        .map(|(verb, node, resources)| deed(VERBS[*verb].1, resources, node))
        .collect();
    let (trigger, steps) = (Trigger::read(trigger).to_string(), deeds.join("; "));
    (!deeds.is_empty()).then(|| LogLine::Planned { trigger, steps }.to_string())
}

/// One step of a plan.
pub(crate) fn deed(verb: &str, resources: &[&str], node: &str) -> String {
    if resources.is_empty() {
        return format!("{verb} {node}");
    }
    let more = match resources.len().saturating_sub(NAMED_MAX) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let named = &resources[..resources.len().min(NAMED_MAX)];
    format!("{verb} {}{more} on {node}", named.join(", "))
}

/// What is worth a word, in the order in which it usually happens.
const VERBS: [(ActionKind, &str); 7] = [
    (ActionKind::Fence, "fence"),
    (ActionKind::Demote, "demote"),
    (ActionKind::Stop, "stop"),
    (ActionKind::MigrateTo, "migrate away"),
    (ActionKind::Reload, "reload"),
    (ActionKind::Start, "start"),
    (ActionKind::Promote, "promote"),
];

/// What an agent answers to an action that it does not have.
const NOT_IMPLEMENTED: i32 = 3;

/// What an agent's call came to; nothing where it found what was expected.
pub(crate) fn call(order: &Order, result: &AgentResult) -> Option<(LogLevel, String)> {
    let (action, resource) = (&order.call.action, &order.call.resource);
    let (rc, status) = rc_and_status(result.outcome);
    let is_look = action == "monitor";
    if status == 0 && rc == order.expected_rc {
        let text = LogLine::Completed {
            action: action.clone(),
            resource: resource.clone(),
            took_ms: result.took_ms,
        }
        .to_string();
        return (!is_look).then_some((LogLevel::Info, text));
    }
    if crate::state::failures::is_found_running(action, order.call.interval_ms, (rc, status)) {
        return Some((
            LogLevel::Info,
            format!("A probe found {resource} running on this node."),
        ));
    }
    // Debian's galera agent knows no such action, and its clone has `notify` all the same.
    if action == "notify" && status == 0 && rc == NOT_IMPLEMENTED {
        return None;
    }
    let reason = match result.outcome {
        _ if !result.exit_reason.is_empty() => result.exit_reason.clone(),
        Outcome::Exited(rc) => format!("exit code {rc}"),
        Outcome::TimedOut => "timed out".to_owned(),
        Outcome::NotRun => "the agent could not be run".to_owned(),
        Outcome::Lost => "the result is unknown".to_owned(),
    };
    let line = LogLine::Failed {
        action: action.clone(),
        resource: resource.clone(),
        took_ms: result.took_ms,
        why: reason,
    };
    Some((LogLevel::Warn, line.to_string()))
}

#[cfg(test)]
mod tests {
    use quorate_scheduler::plan::{Reason, ResourceRef};

    use super::*;
    use crate::api::event::AgentCall;
    use crate::api::message::OrderKind;
    use crate::api::report::FailureWeight;
    use crate::base::ids::{Boot, Term};

    fn order(action: &str, interval_ms: u64, expected_rc: i32) -> Order {
        Order {
            name: "1.1.1".to_owned(),
            term: Term(1),
            boot: Boot(1),
            kind: OrderKind::Leave,
            call: AgentCall {
                resource: "db".to_owned(),
                action: action.to_owned(),
                interval_ms,
                ..AgentCall::default()
            },
            key: String::new(),
            transition_key: String::new(),
            expected_rc,
            failure: FailureWeight::None,
            migration: Vec::new(),
        }
    }

    fn said(order: &Order, outcome: Outcome, exit_reason: &str) -> Option<(LogLevel, String)> {
        let result = AgentResult {
            outcome,
            exit_reason: exit_reason.to_owned(),
            output: String::new(),
            took_ms: 40,
            digests: None,
        };
        call(order, &result)
    }

    #[test]
    fn a_call_that_changed_or_found_something_is_one_sentence() {
        let good = Outcome::Exited(0);
        assert_eq!(
            said(&order("start", 0, 0), good, ""),
            Some((LogLevel::Info, "start of db completed in 40 ms.".to_owned()))
        );
        assert_eq!(said(&order("monitor", 10_000, 0), good, ""), None);
        assert_eq!(said(&order("monitor", 0, 7), Outcome::Exited(7), ""), None);
        assert_eq!(
            said(&order("monitor", 0, 7), good, ""),
            Some((
                LogLevel::Info,
                "A probe found db running on this node.".to_owned()
            ))
        );
        assert_eq!(
            said(
                &order("monitor", 10_000, 0),
                Outcome::Exited(7),
                "no such process"
            ),
            Some((
                LogLevel::Warn,
                "monitor of db FAILED after 40 ms: no such process.".to_owned()
            ))
        );
        let unknown = Outcome::Exited(NOT_IMPLEMENTED);
        assert_eq!(said(&order("notify", 0, 0), unknown, "usage"), None);
        assert!(said(&order("promote", 0, 0), unknown, "").is_some());
        let (_, text) = said(&order("stop", 0, 0), Outcome::TimedOut, "").unwrap();
        assert!(text.contains("timed out"), "{text}");
    }

    #[test]
    fn a_decision_is_one_sentence_in_the_order_of_its_steps() {
        let action = |kind, id: &str, node: &str| Action {
            kind,
            key: String::new(),
            resource: (!id.is_empty()).then(|| ResourceRef {
                id: id.to_owned(),
                instance: id.to_owned(),
                class: "ocf".to_owned(),
                provider: None,
                agent: "Dummy".to_owned(),
            }),
            node: Some(node.to_owned()),
            router: None,
            inputs: Vec::new(),
            parameters: Vec::new(),
            meta: Vec::new(),
            timeout_ms: 0,
            interval_ms: 0,
            expected_rc: 0,
            failure_is_harmless: false,
            priority: 0,
            reason: Reason::default(),
        };
        let actions = [
            action(ActionKind::Start, "fs", "b"),
            action(ActionKind::Monitor, "fs", "b"),
            action(ActionKind::Start, "db", "b"),
            action(ActionKind::Fence, "", "a"),
        ];
        assert_eq!(
            decision("a was lost", &actions).as_deref(),
            Some("Planned (a was lost): fence a; start fs, db on b.")
        );
        assert_eq!(decision("a look", &actions[1..2]), None);
    }
}
