//! The log's records, newest last: failures with their timelines, transitions with reasons, fencing, operators' changes.
//! [`crate::incidents`] combines them by cause.

use jiff::tz::TimeZone;
use quorate_core::api::evidence::{Evidence, FenceOutcome};
use quorate_core::api::reason::{ChangeEvent, FenceCause, IncidentEvent, TransitionEnd, Trigger};
use quorate_core::state::facts::is_fencing_enabled;
use quorate_core::state::{
    ChangeRecord, ClusterState, FenceRecord, Incident, OpRecord, Presence, TransitionRecord,
};
use quorate_model::crm::mask_inline;
use serde::Serialize;

use super::when;
use crate::galera::notice::Notice;
use crate::operation::{self, Operation};

/// Lines of a failed call's output that are shown.
const LAST_WORDS_MAX: usize = 10;

named! {
    /// The kinds of [`Happening`].
    #[derive(Default)]
    pub enum Kind {
        /// An operator or an agent changed something.
        #[default]
        Change = "change",
        /// A failure, and the steps of its recovery.
        Incident = "incident",
        /// A fencing, or the wait for a watchdog.
        Fencing = "fencing",
        /// A plan that the leader carried out.
        Transition = "transition",
        /// A call of an agent.
        Operation = "operation",
    }
}

/// One thing that happened.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Happening {
    /// Unix milliseconds.
    pub at_ms: i64,
    /// Which record it comes from.
    pub kind: Kind,
    /// The stable code of what happened.
    pub code: &'static str,
    /// The stable code of what caused a fencing or a transition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<&'static str>,
    /// One sentence.
    pub text: String,
    /// More about it, one line each.
    pub details: Vec<String>,
    /// Node or resource names that it concerns.
    pub about: Vec<String>,
    /// How long it took, where one call of an agent or device stands behind it; it ended at `at_ms` then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub took_ms: Option<u64>,
    /// The key of an operation, such as `db_monitor_0`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The steps of an incident.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub milestones: Vec<Milestone>,
}

/// A step of an incident.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Milestone {
    /// `detected`, `fenced` and so on.
    pub name: String,
    /// Milliseconds since the incident began.
    pub after_ms: u64,
}

/// All that the replicated state remembers.
pub fn all(state: &ClusterState) -> Vec<Happening> {
    let mut list: Vec<Happening> = Vec::new();
    list.extend(state.changes.iter().filter_map(change));
    list.extend(state.incidents.iter().map(incident));
    list.extend(state.fencing.iter().map(fencing));
    list.extend(watchdogs(state));
    let last = state.ledger.back().map(|record| record.number);
    let transitions = state.ledger.iter();
    list.extend(transitions.map(|record| transition(record, Some(record.number) == last)));
    list.sort_by_key(|h| h.at_ms);
    list
}

pub(crate) fn change(record: &ChangeRecord) -> Option<Happening> {
    // Logs of earlier versions have the hosts' own notes among the changes.
    if record.what.starts_with('#') {
        return None;
    }
    let event = ChangeEvent::read(&record.what);
    let (code, text) = match (&record.code, Notice::read(&record.what, &record.who)) {
        (Some(code), _) => (crate::events::known_code(code), record.what.clone()),
        (None, Some(it)) => (it.notice.code(), it.notice.text(it.node, it.reason?)),
        (None, None) => (event.code(), format!("{event} ({})", record.who)),
    };
    Some(Happening {
        at_ms: record.wall_ms,
        kind: Kind::Change,
        code,
        // An earlier release may have stored an attribute's value without masks.
        text: mask_inline(&text),
        ..Happening::default()
    })
}

/// The waits for the watchdogs of nodes that are still away. No fence device acts for them, so there is no record of a fencing.
pub(crate) fn watchdogs(state: &ClusterState) -> impl Iterator<Item = Happening> {
    state.nodes.iter().filter_map(|(name, node)| {
        let (code, text) = match node.presence {
            Presence::Lost => {
                let wait_s = super::watchdog::wait_ms(state, name)?.div_ceil(1_000);
                let text = format!("waiting {wait_s} s for the watchdog of {name} to reset it");
                (quorate_problem::Code::WaitingForWatchdog.as_str(), text)
            }
            Presence::Expired if is_fencing_enabled(state) => (
                FenceOutcome::Confirmed(Evidence::Watchdog).code(),
                format!("{name} counts as fenced: its lease and watchdog timeout have expired"),
            ),
            _ => return None,
        };
        Some(Happening {
            at_ms: node.since_wall_ms,
            kind: Kind::Fencing,
            code,
            text,
            about: vec![name.0.clone()],
            ..Happening::default()
        })
    })
}

pub(crate) fn incident(incident: &Incident) -> Happening {
    let milestone = |(name, after_ms): &(String, u64)| Milestone {
        name: name.clone(),
        after_ms: *after_ms,
    };
    Happening {
        at_ms: incident.began_wall_ms,
        kind: Kind::Incident,
        code: IncidentEvent::read(&incident.what).code(),

        text: IncidentEvent::read(&incident.what).to_string(),
        details: incident
            .milestones
            .iter()
            .map(|(name, ms)| format!("{name} after {}.{:03} s", ms / 1000, ms % 1000))
            .collect(),
        about: vec![incident.node.0.clone()],
        milestones: incident.milestones.iter().map(milestone).collect(),
        ..Happening::default()
    }
}

/// A fencing in one line: what, whom, by whom, and how it ended.
pub(crate) fn fenced(record: &FenceRecord) -> String {
    let how = match &record.outcome {
        FenceOutcome::Confirmed(evidence) => {
            let how = match evidence {
                Evidence::PowerOff => "the device reported the power as off",
                Evidence::Device => "the device reported success",
                Evidence::Operator => "an operator declared the node off",
                Evidence::Watchdog => "the node's lease and watchdog timeout expired",
            };
            format!("confirmed ({how})")
        }
        FenceOutcome::Failed(words) => format!("FAILED: {words}"),
        FenceOutcome::Refuted => {
            "REFUTED: the node was still running after it was declared off".to_owned()
        }
    };
    let devices = match record.devices.as_slice() {
        [] => String::new(),
        devices => format!(" with {}", devices.join(", ")),
    };
    let (action, target, by) = (&record.action, &record.target, &record.by);
    format!("{action} {target} by {by}{devices}: {how}")
}

fn fencing(record: &FenceRecord) -> Happening {
    Happening {
        at_ms: record.wall_ms,
        kind: Kind::Fencing,
        code: record.outcome.code(),
        cause: Some(FenceCause::read(&record.reason).code()),
        text: fenced(record),
        details: vec![format!(
            "reason: {}; took {} ms",
            FenceCause::read(&record.reason),
            record.took_ms
        )],
        about: vec![record.target.0.clone()],
        took_ms: Some(record.took_ms),
        ..Happening::default()
    }
}

fn transition(record: &TransitionRecord, is_last: bool) -> Happening {
    let ending = TransitionEnd::read(&record.end);
    let end = match &ending {
        TransitionEnd::Open if is_last => "in progress".to_owned(),
        // Who ends one, or replaces it, writes that down.
        TransitionEnd::Open => "interrupted by a change of leader".to_owned(),
        // By what it was replaced is told by the next one.
        end => {
            let end = match end {
                TransitionEnd::Replaced { .. } => "replaced".to_owned(),
                end => end.to_string(),
            };
            format!("{end} after {} ms", record.end_wall_ms - record.wall_ms)
        }
    };
    let mut actions: Vec<&(String, String, String)> = record
        .actions
        .iter()
        .filter(|(key, _, _)| !key.contains("_monitor_"))
        .collect();
    actions.sort_by_key(|(key, _, _)| !is_end(key));
    let actions = actions.into_iter().map(|(key, node, reason)| {
        let place = if node.is_empty() {
            String::new()
        } else {
            format!(" on {node}")
        };
        // A notification goes along with what it is about, and has no reason of its own.
        let why = if reason.is_empty() { "" } else { ": " };
        format!("{key}{place}{why}{reason}")
    });
    let blocked = record
        .blocked
        .iter()
        .map(|(what, why, way_out)| format!("BLOCKED {what}: {why} -> {way_out}"));
    Happening {
        at_ms: record.wall_ms,
        kind: Kind::Transition,
        code: ending.code(),
        cause: Some(Trigger::read(&record.trigger).code()),
        text: format!(
            "transition {} by {} ({}): {end}",
            record.number,
            record.leader,
            Trigger::read(&record.trigger)
        ),
        details: actions.chain(blocked).collect(),
        about: record
            .actions
            .iter()
            .flat_map(|(key, node, _)| [key.clone(), node.clone()])
            .collect(),
        ..Happening::default()
    }
}

/// Whether an action takes something away: these come first.
fn is_end(key: &str) -> bool {
    ["stonith-", "_stop_", "_demote_", "_migrate_to_"]
        .iter()
        .any(|word| key.contains(word))
}

/// Whether a text has one of these names as a word, or in the key of an operation.
pub(crate) fn names_one_of(text: &str, names: &[String]) -> bool {
    let mut words = text.split(|c: char| !c.is_alphanumeric() && !"-_.".contains(c));
    words.any(|word| {
        let resource = Operation::of_key(word).map_or(word, |it| it.resource);
        names.iter().any(|name| name == word || name == resource)
    })
}

/// What concerns one of these names: of a transition only the lines that do.
pub fn about(list: Vec<Happening>, names: &[String]) -> Vec<Happening> {
    let is_meant = |text: &str| names_one_of(text, names);
    list.into_iter()
        .filter_map(|mut h| {
            let is_told = is_meant(&h.text);
            if h.kind == Kind::Transition {
                h.details.retain(|detail| is_meant(detail));
                return (is_told || !h.details.is_empty()).then_some(h);
            }
            (is_told || h.about.iter().any(|about| is_meant(about))).then_some(h)
        })
        .collect()
}

/// The last call of each kind that each node's agents made for each resource: when it ended, how long it took.
pub fn operations(state: &ClusterState) -> Vec<Happening> {
    let mut list: Vec<Happening> = Vec::new();
    for (node, status) in &state.nodes {
        for (resource, record) in &status.resources {
            list.extend(record.operations.values().map(|one| Happening {
                at_ms: one.changed_wall_ms,
                kind: Kind::Operation,
                code: if one.operation == "monitor" && one.interval_ms == 0 {
                    "probe"
                } else {
                    "operation"
                },

                text: format!(
                    "{} on {node}: {}, after {} ms",
                    Operation {
                        resource,
                        name: &one.operation,
                        interval_ms: one.interval_ms
                    },
                    operation::result(one.rc, one.status),
                    one.took_ms
                ),
                details: last_words(one),
                about: vec![resource.clone(), node.0.clone(), one.operation.clone()],
                took_ms: Some(one.took_ms),
                key: Some(one.key.clone()),
                ..Happening::default()
            }));
        }
    }
    list.sort_by_key(|h| h.at_ms);
    list
}

/// The end of what a failed call printed.
fn last_words(one: &OpRecord) -> Vec<String> {
    let lines: Vec<&str> = one.output.lines().filter(|_| one.rc != 0).collect();
    let last = lines.len().saturating_sub(LAST_WORDS_MAX);
    lines[last..].iter().map(|line| mask_inline(line)).collect()
}

impl Happening {
    /// Its text and details for people. Those of a transition have the keys of operations, which programs may rely on.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let lines = std::iter::once(&self.text).chain(&self.details);
        lines.map(|line| match self.kind {
            Kind::Transition => operation::in_words(line),
            _ => line.clone(),
        })
    }
}

/// As text.
pub fn text(list: &[Happening], zone: &TimeZone) -> String {
    let mut out = String::new();
    for h in list {
        let lines = Vec::from_iter(h.lines()).join("\n                       ");
        out.push_str(&format!("{}  {lines}\n", when::date(h.at_ms, zone)));
    }
    out
}
