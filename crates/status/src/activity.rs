//! What a node's operation history says of a resource: active or not, in which role, failed or not.

use quorate_core::state::{OpRecord, ResourceRecord};
use quorate_scheduler::resolve;

named! {
    /// Role of an instance on a node.
    pub enum Role {
        /// Not active.
        Stopped = "Stopped",
        /// Active.
        Started = "Started",
        /// Active, the lesser role.
        Unpromoted = "Unpromoted",
        /// Active, the greater role.
        Promoted = "Promoted",
    }
}

impl Role {
    /// The role that the scheduler reports under this name.
    pub fn named(name: &str) -> Self {
        match resolve::Role::parse(name).unwrap_or_default() {
            resolve::Role::Stopped => Self::Stopped,
            resolve::Role::Started => Self::Started,
            resolve::Role::Unpromoted => Self::Unpromoted,
            resolve::Role::Promoted => Self::Promoted,
        }
    }
}

named! {
    /// An action that has begun on an instance and has no result yet.
    pub enum Pending {
        /// A start.
        Starting = "Starting",
        /// A stop.
        Stopping = "Stopping",
        /// A promotion.
        Promoting = "Promoting",
        /// A demotion.
        Demoting = "Demoting",
        /// Either half of a live migration.
        Migrating = "Migrating",
    }
}

/// An instance on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Activity {
    /// What it is.
    pub role: Role,
    /// Its last action failed.
    pub is_failed: bool,
    /// What it is being made.
    pub pending: Option<Pending>,
}

/// Reads the history.
pub fn of(record: &ResourceRecord, is_promotable: bool) -> Activity {
    let mut operations: Vec<_> = record.operations.iter().collect();
    // A failure is kept beside the latest result of its operation; among equals the latest result counts.
    operations.sort_by_key(|(id, op)| (op.call_id, !id.contains("_last_failure_")));
    let mut activity = Activity {
        role: Role::Stopped,
        is_failed: false,
        pending: None,
    };
    for (_, op) in operations {
        advance(&mut activity, op, is_promotable);
    }
    activity
}

fn advance(activity: &mut Activity, op: &OpRecord, is_promotable: bool) {
    let active = if is_promotable {
        Role::Unpromoted
    } else {
        Role::Started
    };
    if op.status == -1 {
        activity.pending = match op.operation.as_str() {
            "start" => Some(Pending::Starting),
            "stop" => Some(Pending::Stopping),
            "promote" => Some(Pending::Promoting),
            "demote" => Some(Pending::Demoting),
            "migrate_to" | "migrate_from" => Some(Pending::Migrating),
            _ => None,
        };
        return;
    }
    activity.pending = None;
    let is_success = op.status == 0 && op.rc == 0;
    match (op.operation.as_str(), is_success) {
        ("start" | "demote" | "migrate_from", true) => set(activity, active),
        ("promote", true) => set(activity, Role::Promoted),
        ("stop" | "migrate_to", true) => set(activity, Role::Stopped),
        ("monitor", _) => monitored(activity, op, active),
        ("start" | "promote" | "demote" | "stop" | "migrate_to" | "migrate_from", false) => {
            activity.is_failed = true;
            if activity.role == Role::Stopped {
                activity.role = active;
            }
        }
        _ => {}
    }
}

fn set(activity: &mut Activity, role: Role) {
    activity.role = role;
    activity.is_failed = false;
}

fn monitored(activity: &mut Activity, op: &OpRecord, active: Role) {
    match (op.status, op.rc) {
        // Degraded, and running.
        (0, 190) => set(activity, active),
        (0, 191) => set(activity, Role::Promoted),
        (0, 0) if activity.role != Role::Promoted || op.interval_ms == 0 => set(activity, active),
        (0, 0) => activity.is_failed = false,
        (0, 8) => set(activity, Role::Promoted),
        // A probe that finds nothing is what one expects; a recurring monitor that does is a failure.
        (0, 7) if op.interval_ms == 0 => set(activity, Role::Stopped),
        // "Invalid parameter", "not installed" and "not configured" of a probe: it cannot be active there.
        (_, 2 | 5 | 6) if op.interval_ms == 0 => set(activity, Role::Stopped),
        _ => {
            activity.is_failed = true;
            if activity.role == Role::Stopped && op.interval_ms == 0 {
                activity.role = active;
            }
        }
    }
}
