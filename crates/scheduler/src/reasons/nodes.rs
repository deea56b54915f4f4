//! Why a node takes no resources, and why it is fenced.

use super::{Advice, Code, Reasons, because, plain};
use crate::observe::{Presence, Unclean};
use crate::plan::Reason;
use crate::resolve::NodeId;

impl Reasons<'_> {
    /// Why nothing is placed on a node. `subject` is its name, or `the node` where nodes in the same state share a line.
    pub(super) fn unavailable(&self, node: NodeId, subject: &str) -> Advice {
        let (state, name) = (self.observed.node(node), self.node(node));
        let line = |attribute| self.lines().node(name, attribute);
        if state.unclean.is_some() {
            plain(
                Code::NodeUnclean,
                format!("{subject} is unclean: resources may still be running on it"),
            )
            .into()
        } else if let Some(unit) = state.standby_on_fail {
            let text = format!(
                "{subject} is in standby because {} failed there (on-fail=standby)",
                self.unit(unit)
            );
            plain(Code::NodeStandbyOnFail, text)
                .with_command(format!("quorate cleanup {}", self.primitive(unit)))
        } else if state.standby {
            because(
                Code::NodeStandby,
                format!("{subject} is in standby"),
                line("standby"),
            )
            .with_command(format!("quorate online {name}"))
        } else if state.maintenance {
            because(
                Code::NodeMaintenance,
                format!("{subject} is in maintenance"),
                line("maintenance"),
            )
            .with_command(format!("quorate maintenance off {name}"))
        } else if state.shutdown.is_some() {
            plain(
                Code::NodeShuttingDown,
                format!("{subject} is shutting down"),
            )
            .into()
        } else if state.presence == Presence::Pending {
            plain(
                Code::NodeJoining,
                format!("{subject} is still joining the cluster"),
            )
            .into()
        } else if self.catalog.node(node).kind.is_remote() {
            plain(
                Code::NodeConnectionDown,
                format!("{subject}'s connection or container cannot run"),
            )
            .into()
        } else {
            plain(Code::NodeOffline, format!("{subject} is offline")).into()
        }
    }

    /// Why a node must be fenced.
    pub(super) fn unclean(&self, node: NodeId) -> Reason {
        let name = self.node(node);
        let (code, text) = match self.observed.node(node).unclean {
            Some(Unclean::NoState | Unclean::NeverSeen) => (
                Code::NodeNeverJoined,
                format!("{name} has not joined since the cluster started"),
            ),
            Some(Unclean::Lost) => (
                Code::NodeLost,
                format!("{name} left the cluster without shutting down"),
            ),
            Some(Unclean::DaemonLost) => (
                Code::NodeDaemonExited,
                format!("the cluster daemon on {name} has exited"),
            ),
            Some(Unclean::Refused) => (
                Code::NodeRefused,
                format!("{name} was refused when it tried to join"),
            ),
            Some(Unclean::PendingTooLong) => (
                Code::NodeJoinTimeout,
                format!("{name} did not join within node-pending-timeout"),
            ),
            Some(Unclean::Requested) => (
                Code::FencingRequested,
                format!("fencing of {name} was requested"),
            ),
            Some(Unclean::NoQuorum) => (
                Code::NodeWithoutQuorum,
                format!("{name} has no quorum (no-quorum-policy=fence)"),
            ),
            Some(Unclean::Failed(unit)) => return self.failure(unit, Some(node)),
            Some(Unclean::StillActive(unit)) => (
                Code::ActiveOnOfflineNode,
                format!(
                    "{name} is offline, and {} may still run there",
                    self.unit(unit)
                ),
            ),
            Some(Unclean::TicketLost(unit)) => (
                Code::TicketLost,
                format!(
                    "{} runs on {name} and has lost its ticket (loss-policy=fence)",
                    self.unit(unit)
                ),
            ),
            Some(Unclean::GuestFailed) => {
                (Code::GuestFailed, format!("the guest {name} has failed"))
            }
            Some(Unclean::ConnectionFailed) | None => (
                Code::ConnectionLost,
                format!("the connection to {name} is lost"),
            ),
        };
        plain(code, text)
    }
}
