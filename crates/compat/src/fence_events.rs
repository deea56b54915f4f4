//! The fencing history as `crm_mon` and `stonith_admin` report it.

use quorate_client::clock;
use quorate_core::api::evidence::{Evidence, FenceOutcome};
use quorate_core::state::{ClusterState, FenceRecord, Presence};
use quorate_status::report::{Report, Section};

use super::xml::Element;

/// How a fencing stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Status {
    /// The running transition waits for it.
    Pending,
    /// It was confirmed, and the node did not contradict that.
    Success,
    /// It failed, for this reason.
    Failed(String),
}

/// One fencing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceEvent {
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// The node that is fenced.
    pub target: String,
    /// How it stands.
    pub status: Status,
    /// Unix milliseconds of its end, or of its start while it is pending.
    pub at_ms: i64,
    /// The node that recorded it.
    origin: String,
    /// `operator` or `scheduler`.
    client: &'static str,
    /// What carried it out: a node, or an operator's confirmation.
    delegate: Option<String>,
}

/// All events, newest first.
pub fn all(state: &ClusterState) -> Vec<FenceEvent> {
    let records = state.fencing.iter().enumerate().rev();
    let finished = records.filter_map(|(at, record)| {
        let status = match &record.outcome {
            // The refutation is no event of its own: it turns the confirmation before it into a failure.
            FenceOutcome::Refuted => return None,
            FenceOutcome::Failed(reason) => Status::Failed(reason.clone()),
            FenceOutcome::Confirmed(_) if is_refuted(state, at) => {
                Status::Failed("the node was still running afterwards".to_owned())
            }
            FenceOutcome::Confirmed(_) => Status::Success,
        };
        Some(finished(record, status))
    });
    pending(state).into_iter().chain(finished).collect()
}

/// The selected fencing events, newest first.
pub fn selected(report: &Report<'_>) -> Vec<FenceEvent> {
    let mut events = all(report.state);
    events.retain(|event| {
        let section = match event.status {
            Status::Pending => Section::FencingPending,
            Status::Success => Section::FencingSucceeded,
            Status::Failed(_) => Section::FencingFailed,
        };
        report.has(section) && report.shows_node(&event.target)
    });
    events
}

/// Whether the next record about the same boot says that it kept running.
fn is_refuted(state: &ClusterState, at: usize) -> bool {
    let record = &state.fencing[at];
    let mut later = state.fencing.range(at + 1..).filter(|later| !later.is_on());
    let next = later.find(|later| later.target == record.target && later.boot == record.boot);
    !record.is_on() && next.is_some_and(|next| next.outcome == FenceOutcome::Refuted)
}

fn finished(record: &FenceRecord, status: Status) -> FenceEvent {
    let is_confirmation = record.outcome == FenceOutcome::Confirmed(Evidence::Operator);
    FenceEvent {
        action: record.action.clone(),
        target: record.target.0.clone(),
        status,
        at_ms: record.wall_ms,
        origin: record.by.0.clone(),
        client: match record.is_ordered || is_confirmation {
            true => "operator",
            false => "scheduler",
        },
        delegate: match is_confirmation {
            true => Some("a human".to_owned()),
            false => (!record.devices.is_empty()).then(|| record.by.0.clone()),
        },
    }
}

/// The fencing actions of the running transition that have no result yet.
fn pending(state: &ClusterState) -> Vec<FenceEvent> {
    let Some(transition) = state.ledger.back().filter(|last| last.end.is_empty()) else {
        return Vec::new();
    };
    let events = transition.actions.iter().filter_map(|(key, _, _)| {
        let (target, action) = key.strip_prefix("stonith-")?.rsplit_once('-')?;
        let mut since = state
            .fencing
            .iter()
            .filter(|record| record.wall_ms >= transition.wall_ms);
        let is_pending = ["reboot", "off", "on"].contains(&action)
            && !since.any(|record| record.target.0 == target && record.is_on() == (action == "on"));
        is_pending.then(|| FenceEvent {
            action: action.to_owned(),
            target: target.to_owned(),
            status: Status::Pending,
            at_ms: transition.wall_ms,
            origin: transition.leader.0.clone(),
            client: "scheduler",
            delegate: None,
        })
    });
    events.collect()
}

impl FenceEvent {
    /// Whether it took the node down.
    pub fn has_fenced(&self) -> bool {
        self.status == Status::Success && self.action != "on"
    }

    /// Whether it failed and the node is still waiting to be fenced or unfenced.
    pub fn is_open_failure(&self, state: &ClusterState) -> bool {
        let node = state.nodes.get(self.target.as_str());
        let is_waiting = node.is_some_and(|node| {
            let waits = match self.action.as_str() {
                "on" => node.unfence_failures > 0,
                _ => node.presence == Presence::Lost,
            };
            waits && self.at_ms >= node.since_wall_ms
        });
        matches!(self.status, Status::Failed(_)) && is_waiting
    }

    /// As one line. `time_label` names the time of an event that has ended.
    pub fn line(&self, time_label: &str) -> String {
        let action = match self.action.as_str() {
            "on" => "unfencing",
            "off" => "turning off",
            other => other,
        };
        let status = match &self.status {
            Status::Pending => "pending".to_owned(),
            Status::Success => "successful".to_owned(),
            Status::Failed(reason) => format!("failed ({})", reason.replace('\n', " ")),
        };
        let mut details: Vec<String> = self
            .delegate
            .iter()
            .map(|by| format!("delegate={by}"))
            .collect();
        details.push(format!("client={}, origin={}", self.client, self.origin));
        details.extend(self.completed().map(|at| format!("{time_label}='{at}'")));
        format!(
            "{action} of {} {status}: {}",
            self.target,
            details.join(", ")
        )
    }

    /// As `<fence_event>`.
    pub fn element(&self) -> Element {
        let (status, reason) = match &self.status {
            Status::Pending => ("pending", None),
            Status::Success => ("success", None),
            Status::Failed(reason) => ("failed", Some(reason)),
        };
        Element::new("fence_event")
            .with("action", &self.action)
            .with("target", &self.target)
            .with("client", self.client)
            .with("origin", &self.origin)
            .with("status", status)
            // The controld agent greps for this.
            .maybe(
                "extended-status",
                (self.status == Status::Pending).then_some(status),
            )
            .maybe("exit-reason", reason)
            .maybe("delegate", self.delegate.as_ref())
            .maybe("completed", self.completed())
    }

    fn completed(&self) -> Option<String> {
        (self.status != Status::Pending).then(|| clock::iso(self.at_ms))
    }
}
