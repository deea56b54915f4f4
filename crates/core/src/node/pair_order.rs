//! Two voters: whether the survivor may have the other one powered off for quorum, and an operator's order to do it.
//!
//! In maintenance, and with fencing switched off, nobody is fenced: the survivor of a pair stays without a quorum, and
//! what runs goes on. It cannot end the maintenance by itself, since that is an entry of the log. The way out is
//! `quorate fence PEER`: this one power-off is done for the operator, by the same rules as any other (R2 to R5). The same
//! command has a power-off that failed tried again at once.

use quorate_model::fence_agents::SBD_AGENT;

use crate::api::admin::{FenceAction, Response};
use crate::api::reason::{FenceCause, NodeEvent, Refusal};
use crate::base::ids::{Boot, NodeName, PairRequest};
use crate::engine::pair;
use crate::engine::{Blocked, EngineOutput, PairFencing, Settings};
use crate::manager::fencing::{FenceRequest, Waiter};
use crate::manager::outbox::Outbox;
use crate::state::devices;
use crate::state::facts;

use super::Node;

/// The default of `fence-delay` with SBD. The other node's message must be written and read before this node writes its own, or both reset.
const SBD_DELAY_MS: u64 = 10_000;

/// An operator has the other one of a pair powered off.
#[derive(Debug)]
pub(super) struct PairOrder {
    peer: NodeName,
    action: FenceAction,
    who: String,
    /// The request that waits for its answer; the fencing gives it once that has begun.
    request: Option<u64>,
}

impl Node {
    /// How long the less important node waits, so that the other one has the time for all devices that must act on it.
    pub(super) fn fence_delay_ms(&self, configured: Option<u64>) -> u64 {
        let levels = self
            .is_pair
            .then(|| devices::levels(&self.state, &self.name));
        let first = levels.into_iter().flatten().next().unwrap_or_default();
        let default = match first.iter().any(|device| device.agent == SBD_AGENT) {
            true => SBD_DELAY_MS,
            false => Settings::default().fence_delay_ms,
        };
        let turns = first.len().max(1) as u64;
        configured.unwrap_or(default).saturating_mul(turns)
    }

    /// Whether the peer may be powered off for quorum. What only cuts it off from its storage leaves it running (R4): both would lose
    /// that, and neither could go on.
    pub(super) fn pair_fencing(&self, peer: &NodeName) -> PairFencing {
        let order = self.pair_order.as_ref();
        let order = order.filter(|order| order.peer == *peer);
        if devices::switches(&self.state, peer).is_empty() {
            PairFencing::NoDevice
        } else if let Some(order) = order {
            match order.request {
                Some(_) => PairFencing::Ordered,
                None => PairFencing::Allowed,
            }
        } else if !facts::is_fencing_enabled(&self.state) {
            PairFencing::Disabled
        } else if facts::is_in_maintenance(&self.state) {
            PairFencing::Maintenance
        } else {
            PairFencing::Allowed
        }
    }

    /// Nobody is fenced by the cluster itself, though a device could do it.
    pub(super) fn is_fencing_held_back(&self) -> bool {
        matches!(
            self.settings.pair_fencing,
            PairFencing::Disabled | PairFencing::Maintenance
        )
    }

    /// Without quorum: an operator wants the lost peer powered off, which the cluster leaves alone by itself, or has tried.
    pub(super) fn order_pair_fencing(
        &mut self,
        request: u64,
        node: &NodeName,
        action: FenceAction,
        who: String,
    ) -> Result<(), Box<Response>> {
        let peer = facts::member_named(&self.state, &node.0).unwrap_or(node);
        let peer = peer.clone();
        let is_running = |blocked: &Blocked| matches!(blocked, Blocked::FencingPeer { peer: lost, .. } if *lost == peer);
        if self.blocked.iter().any(is_running) {
            return Err(Refusal::PeerBeingFenced { node: peer }.into());
        }
        let is_it = |blocked: &Blocked| match blocked {
            Blocked::NotEligible { peer: lost, .. } => *lost == peer && self.is_fencing_held_back(),
            Blocked::FencingFailed { peer: lost, .. } => *lost == peer,
            _ => false,
        };
        if !self.blocked.iter().any(is_it) {
            return Err(Refusal::NoLeader.into());
        }
        self.pair_order = Some(PairOrder {
            peer: peer.clone(),
            action,
            who,
            request: Some(request),
        });
        self.refresh_settings();
        let Some(why) = self.other_bar() else {
            return Ok(());
        };
        self.pair_order = None;
        self.refresh_settings();
        Err(Refusal::PeerNeeded { node: peer, why }.into())
    }

    /// What else keeps this node from fencing its peer, as the engine has just said.
    fn other_bar(&self) -> Option<String> {
        let blocked = self.inbox.iter().rev().find_map(|output| match output {
            EngineOutput::Blocked(blocked) => Some(blocked),
            _ => None,
        })?;
        blocked.iter().find_map(|blocked| match blocked {
            Blocked::NotEligible { why, .. } => Some(why.clone()),
            _ => None,
        })
    }

    /// The engine of a pair wants its peer powered off.
    pub(super) fn fence_for_quorum(
        &mut self,
        request: PairRequest,
        target: &NodeName,
        boot: Boot,
        out: &mut Outbox,
    ) {
        let order = self.pair_order.as_mut();
        let order = order.filter(|order| order.peer == *target);
        let is_ordered = order.is_some();
        let (action, reason, waits) = match order {
            Some(order) => {
                let reason = FenceCause::Requested {
                    who: order.who.clone(),
                }
                .stored();
                (order.action, reason, order.request.take())
            }
            None => {
                let contact = self.contacts.get(target);
                let loss = contact.map(|contact| contact.loss(self.now.mono));
                let reason = FenceCause::Lost {
                    event: loss.unwrap_or(NodeEvent::Lost),
                }
                .stored();
                // An operator may have just had it switched off, or want that of all that are fenced.
                let wanted = self.state.option("stonith-action");
                let stays_off = matches!(wanted, Some("off" | "poweroff"))
                    || self.unlogged.is_to_stay_off(target, boot);
                let action = match stays_off {
                    true => FenceAction::Off,
                    false => FenceAction::Reboot,
                };
                (action, reason, None)
            }
        };
        let waiters = [Some(Waiter::Pair(request)), waits.map(Waiter::Request)];
        for waiter in waiters.into_iter().flatten() {
            out.fences.push(FenceRequest {
                target: target.clone(),
                boot,
                action,
                reason: reason.clone(),
                waiter,
                yields_ms: pair::others_turn_ms(&self.name, target, &self.settings),
            });
        }
        if is_ordered {
            // It has begun: should it fail, the next one waits again.
            self.refresh_settings();
        }
    }

    /// A fencing for quorum has ended: if it was the one that was ordered, the next loss is left alone again.
    pub(super) fn pair_fencing_ended(&mut self) {
        let has_begun = |order: &mut PairOrder| order.request.is_none();
        if self.pair_order.take_if(has_begun).is_some() {
            self.refresh_settings();
        }
    }

    /// The peer is back before it was fenced.
    pub(super) fn spare_peer(&mut self, peer: &NodeName, out: &mut Outbox) {
        let Some(order) = self.pair_order.take_if(|order| order.peer == *peer) else {
            return;
        };
        self.refresh_settings();
        if let Some(request) = order.request {
            out.answers
                .push((request, Refusal::PeerReturned { node: peer.clone() }.into()));
        }
    }
}
