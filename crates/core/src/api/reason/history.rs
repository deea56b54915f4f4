//! Events that the replicated state and messages between nodes hold as text.
//!
//! **The stored form (the first text of a row) is a data format: never change it.** Every version must derive the same state from the
//! same log, must read what an earlier version stored, and compares some of these texts. To reword an event, change the second text.

use crate::api::evidence::{Evidence, FenceOutcome};
use crate::base::ids::NodeName;

stored_reasons! {
    /// Why a node that is not fenced is in its current state (`NodeStatus::reason`). The text follows the node's name.
    NodeEvent;
    Joined = "node-joined", "joined";
    NotStarted = "node-not-started", "has not started yet";
    ShutDown = "node-shut-down", "was shut down";
    Silent { silent_ms: u64, detail: LossDetail } = "node-lost", "was lost: no answer for {silent_ms} ms{detail}",
        "was lost: no response for {silent_ms} ms{detail}";
    Lost = "node-lost", "was lost";
    Unseen = "node-unseen", "was not seen since this leader began", "has not responded since the current leader was elected";
    Refuted = "fencing-refuted", "spoke after its fencing was confirmed", "responded after its fencing was confirmed";
}

stored_reasons! {
    /// What else is known about a node that stopped responding.
    LossDetail;
    Nothing = "none", "";
    Disk { seconds: u64 } = "disk-hung", "; its disk had not ended a write for {seconds} s",
        "; a write to its disk had been pending for {seconds} s";
    Daemon = "daemon-down", "; its host lives, but its daemon is gone and stays away (`journalctl -u quorate` there says why)",
        "; the host is up, but its daemon is not running (see `journalctl -u quorate` on that host)";
    DiskAndDaemon { seconds: u64 } = "disk-hung-daemon-down",
        "; its disk had not ended a write for {seconds} s; its host lives, but its daemon is gone and stays away (`journalctl -u quorate` \
         there says why)",
        "; a write to its disk had been pending for {seconds} s; the host is up, but its daemon is not running (see \
         `journalctl -u quorate` on that host)";
}

stored_reasons! {
    /// Why a node was fenced (`FenceRecord::reason`, and `NodeStatus::reason` of a fenced node). The scheduler's reasons are `Other`.
    FenceCause;
    Refuted = "fencing-refuted", "it spoke after its fencing was confirmed", "the node responded after its fencing was confirmed";
    Lost { event: NodeEvent } = "node-lost", "it {event}", "the node {event}";
    Requested { who: String } = "fencing-requested", "{who} asked for it", "{who} requested it";
    Confirmed = "confirmed-by-operator", "an operator confirmed that it is off", "an operator confirmed that the node is powered off";
    FormerMember = "former-member", "the node was given up with `quorate recover` and may have returned";
    Leader = "leader-fenced-itself", "it led, and had itself fenced", "the node was the leader and requested its own fencing";
}

stored_reasons! {
    /// Why a node did not run a fence device for another node (`AgentResult::exit_reason`).
    DeviceRefusal;
    // The request may have been delayed until the target was back, or only the requesting node has lost the target.
    TargetResponds = "target-responds", "it answers this node", "the target still responds to the node that was to run the device";
    // The answer to a query about a run that this node has not started, and never will.
    NotStarted = "not-started", "it was not begun here", "the fence agent was not started";
    NewerLeader = "newer-leader", "a newer leader is known here", "the request came from a former leader";
}

stored_reasons! {
    /// A change that an operator made (`ChangeRecord::what`).
    ChangeEvent;
    Attribute { name: String, value: String, node: NodeName } = "attribute-changed", "{name}={value} on {node}";
    Configured { revision: u64 } = "configuration-changed", "configuration, revision {revision}",
        "changed the configuration to revision {revision}";
    BanCleared { resource: String, node: NodeName } = "ban-cleared", "taken back: {resource} may not run on {node}",
        "cleared the ban of {resource} from {node}";
    MoveCleared { resource: String, node: NodeName } = "move-cleared", "taken back: {resource} is to run on {node}",
        "cleared the move of {resource} to {node}";
    Banned { resource: String, node: NodeName } = "resource-banned", "{resource} may not run on {node}", "banned {resource} from {node}";
    Moved { resource: String, node: NodeName } = "resource-moved", "{resource} is to run on {node}",
        "requested a move of {resource} to {node}";
    TicketGranted { ticket: String } = "ticket-granted", "ticket {ticket} granted";
    TicketRevoked { ticket: String } = "ticket-revoked", "ticket {ticket} revoked";
    Revoked { operator: String } = "operator-revoked", "rights of the operator {operator} revoked",
        "revoked the access of operator {operator}";
    Restored { operator: String } = "operator-allowed", "rights of the operator {operator} given back",
        "restored the access of operator {operator}";
    StandbyOn { node: NodeName } = "standby-on", "{node} standby on", "put {node} in standby";
    StandbyOff { node: NodeName } = "standby-off", "{node} standby off", "took {node} out of standby";
    MaintenanceOn { node: NodeName } = "maintenance-on", "maintenance on: {node}", "put {node} in maintenance";
    MaintenanceOff { node: NodeName } = "maintenance-off", "maintenance off: {node}", "took {node} out of maintenance";
    Shutdown { node: NodeName } = "shutdown-requested", "{node} shuts down", "requested the shutdown of {node}";
    Restart { places: String } = "restart-requested", "restart {places}", "requested a restart of {places}";
    Cleanup { places: String } = "cleaned-up", "clean up {places}", "cleaned up {places}";
}

stored_reasons! {
    /// What began an incident (`Incident::what`).
    IncidentEvent;
    NodeLost { node: NodeName } = "node-lost", "{node} was lost";
    ResourceFailed { resource: String, node: NodeName } = "resource-failed", "{resource} failed on {node}";
}

stored_reasons! {
    /// How a transition ended (`TransitionRecord::end`). `trigger` is the stored form of a [`super::Trigger`].
    TransitionEnd;
    Open = "transition-open", "";
    Complete = "transition-complete", "complete";
    Incomplete = "transition-incomplete", "incomplete";
    Replaced { trigger: String } = "transition-replaced", "replaced: {trigger}";
}

impl FenceOutcome {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Confirmed(Evidence::PowerOff) => "fencing-confirmed-power-off",
            Self::Confirmed(Evidence::Device) => "fencing-confirmed-device",
            Self::Confirmed(Evidence::Operator) => "fencing-confirmed-operator",
            Self::Confirmed(Evidence::Watchdog) => "fencing-confirmed-watchdog",
            Self::Failed(_) => "fencing-failed",
            Self::Refuted => "fencing-refuted",
        }
    }
}
