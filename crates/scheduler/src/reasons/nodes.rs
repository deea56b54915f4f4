//! Why a node takes no resources, and why it is fenced.

use super::{Advice, Reasons, because, plain};
use crate::observe::{Presence, Unclean};
use crate::plan::Reason;
use crate::resolve::NodeId;

impl Reasons<'_> {
    /// Why nothing is placed on a node. The text does not name it, so that nodes in the same state can share a line.
    pub(super) fn unavailable(&self, node: NodeId) -> Advice {
        let (state, name) = (self.observed.node(node), self.node(node));
        let line = |attribute| self.lines().node(name, attribute);
        if state.unclean.is_some() {
            plain("the node is unclean: resources may still be running on it").into()
        } else if let Some(unit) = state.standby_on_fail {
            let text = format!(
                "the node is in standby because {} failed there (on-fail=standby)",
                self.unit(unit)
            );
            plain(text).with_fix(format!("quorate cleanup {}", self.primitive(unit)))
        } else if state.standby {
            because("the node is in standby", line("standby"))
                .with_fix(format!("quorate online {name}"))
        } else if state.maintenance {
            because("the node is in maintenance", line("maintenance"))
                .with_fix(format!("quorate maintenance off {name}"))
        } else if state.shutdown.is_some() {
            plain("the node is shutting down").into()
        } else if state.presence == Presence::Pending {
            plain("the node is still joining the cluster").into()
        } else if self.catalog.node(node).kind.is_remote() {
            plain("the node's connection or container cannot run").into()
        } else {
            plain("the node is offline").into()
        }
    }

    /// Why a node must be fenced.
    pub(super) fn unclean(&self, node: NodeId) -> Reason {
        let name = self.node(node);
        plain(match self.observed.node(node).unclean {
            Some(Unclean::NoState | Unclean::NeverSeen) => {
                format!("{name} has not joined since the cluster started")
            }
            Some(Unclean::Lost) => format!("{name} left the cluster without shutting down"),
            Some(Unclean::DaemonLost) => format!("the cluster daemon on {name} has exited"),
            Some(Unclean::Refused) => format!("{name} was refused when it tried to join"),
            Some(Unclean::PendingTooLong) => {
                format!("{name} did not join within node-pending-timeout")
            }
            Some(Unclean::Requested) => format!("fencing of {name} was requested"),
            Some(Unclean::NoQuorum) => format!("{name} has no quorum (no-quorum-policy=fence)"),
            Some(Unclean::Failed(unit)) => return self.failure(unit, Some(node)),
            Some(Unclean::StillActive(unit)) => {
                format!(
                    "{name} is offline, and {} may still run there",
                    self.unit(unit)
                )
            }
            Some(Unclean::TicketLost(unit)) => format!(
                "{} runs on {name} and has lost its ticket (loss-policy=fence)",
                self.unit(unit)
            ),
            Some(Unclean::GuestFailed) => format!("the guest {name} has failed"),
            Some(Unclean::ConnectionFailed) | None => format!("the connection to {name} is lost"),
        })
    }
}
