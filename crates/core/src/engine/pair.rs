//! Two voters with fencing: who may have the other one powered off for quorum, and what counts.
//!
//! The rules are R2 to R4 of `docs/internals/safety.md`; R5 is `Consensus::seize`. Eligibility is computed anew each time
//! from what is applied and known, so nothing of it survives a restart.

use crate::base::ids::{Boot, Millis, NodeName, PairRequest};
use crate::base::retries::Retries;
use crate::base::seeded::{self, Bug};
use crate::engine::{Blocked, EngineOutput, PairFencing, Settings};

/// What is known of the pair in this step.
#[derive(Debug)]
pub struct View<'a> {
    /// This node.
    pub own: &'a NodeName,
    /// The peer.
    pub peer: &'a NodeName,
    /// The boot of the peer that the pair record names.
    pub boot: Boot,
    /// Lost on every link.
    pub is_lost: bool,
    /// `None`: eligible (R2). Otherwise why not.
    pub ineligible: Option<String>,
}

/// The course of a loss episode.
#[derive(Debug, Default)]
pub struct Pair {
    episode: u64,
    requests: u64,
    failures: u32,
    phase: Phase,
    /// What an earlier episode asked for: the device goes on with it.
    earlier: Option<Earlier>,
    /// The peer was given more time in this episode, since it took part in the log.
    has_deferred: bool,
}

/// A request whose episode is over.
#[derive(Debug, Clone, Copy)]
struct Earlier {
    proof: Confirmed,
    /// The power was read back as off at this time, and nothing was heard of the peer since.
    off_at: Option<Millis>,
}

#[derive(Debug, Default, Clone, Copy, PartialEq)]
enum Phase {
    /// The peer is there.
    #[default]
    Together,
    /// The peer is lost; it is fenced at this time.
    Waiting { until: Millis },
    /// The peer is being fenced.
    Fencing { request: PairRequest, boot: Boot },
}

/// A confirmed power-off that stands in for the peer's vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Confirmed {
    /// The boot that ended.
    pub boot: Boot,
    /// Under which request.
    pub request: PairRequest,
    /// In which episode.
    pub episode: u64,
}

impl Pair {
    /// Goes on with the episode. Called in every step while this node is one of two voters. `Some`: the peer's vote
    /// may be replaced now, since its lost boot has ended already.
    pub fn step(
        &mut self,
        now: Millis,
        view: &View<'_>,
        settings: &Settings,
        outputs: &mut Vec<EngineOutput>,
    ) -> Option<Confirmed> {
        if !view.is_lost {
            self.reset(outputs);
            return None;
        }
        // The machine may be starting again: to power it off once more would help nobody.
        let ended = self.earlier.filter(|earlier| {
            earlier.off_at.is_some()
                && view.ineligible.is_none()
                && (earlier.proof.boot == view.boot || is_gone_for_ever())
        });
        if let Some(earlier) = ended {
            self.reset(outputs);
            self.earlier = None;
            return Some(earlier.proof);
        }
        match self.phase {
            Phase::Together => {
                self.episode += 1;
                self.failures = 0;
                self.has_deferred = false;
                self.phase = Phase::Waiting {
                    until: now.plus(own_delay_ms(view.own, view.peer, settings)),
                };
                return self.step(now, view, settings, outputs);
            }
            Phase::Waiting { until } => {
                // R3: only an eligible node that has lost its peer on every link may fence for quorum.
                let is_due = match settings.pair_fencing {
                    PairFencing::Allowed => now >= until,
                    PairFencing::Ordered => true,
                    PairFencing::NoDevice | PairFencing::Disabled | PairFencing::Maintenance => {
                        false
                    }
                };
                if !is_due || view.ineligible.is_some() {
                    return None;
                }
                if settings.pair_fencing == PairFencing::Ordered {
                    self.failures = 0;
                }
                self.requests += 1;
                let request = PairRequest(self.requests);
                self.phase = Phase::Fencing {
                    request,
                    boot: view.boot,
                };
                outputs.push(EngineOutput::PairFence {
                    request,
                    target: view.peer.clone(),
                    boot: view.boot,
                    episode: self.episode,
                });
            }
            // What it was asked for has lost its reason. A device that has acted already counts later (`earlier`).
            Phase::Fencing { .. } if view.ineligible.is_some() => self.reset(outputs),
            Phase::Fencing { .. } => {}
        }
        None
    }

    /// Ends the episode: contact came back (R4), or there is no pair any more.
    pub fn reset(&mut self, outputs: &mut Vec<EngineOutput>) {
        if let Phase::Fencing { request, boot } = self.phase {
            outputs.push(EngineOutput::PairFenceCancelled { request });
            let proof = Confirmed {
                boot,
                request,
                episode: self.episode,
            };
            self.earlier = Some(Earlier {
                proof,
                off_at: None,
            });
        }
        self.phase = Phase::Together;
    }

    /// The peer has answered a probe that was sent then, in this boot. One that speaks after its power was read back as
    /// off was not off, and a later one may take part again.
    pub fn answered(&mut self, boot: Boot, sent: Millis) {
        self.earlier = self.earlier.filter(|earlier| {
            let is_disproved = earlier.off_at.is_some_and(|at| sent >= at);
            earlier.proof.boot == boot && !is_disproved || is_gone_for_ever()
        });
    }

    /// The peer takes part in the log in this boot: a request against another one is void, and the next waits until then,
    /// so that contact can come first.
    pub fn heard(&mut self, boot: Boot, until: Millis, outputs: &mut Vec<EngineOutput>) {
        self.earlier = self
            .earlier
            .filter(|earlier| earlier.proof.boot == boot || is_gone_for_ever());
        match self.phase {
            Phase::Fencing {
                request,
                boot: asked,
            } if asked != boot && !is_gone_for_ever() => {
                outputs.push(EngineOutput::PairFenceCancelled { request });
                self.phase = Phase::Waiting { until };
            }
            // Once: where only its own words get through, contact never comes.
            Phase::Waiting { until: planned } if !self.has_deferred => {
                self.has_deferred = true;
                self.phase = Phase::Waiting {
                    until: planned.max(until),
                };
            }
            _ => {}
        }
    }

    /// This node did not run: the peer that was lost before may have been back for long, and has until then to answer.
    pub fn stood_still(&mut self, until: Millis) {
        if let Phase::Waiting { until: planned } = &mut self.phase {
            *planned = until.max(*planned);
        }
    }

    /// A verdict. `Some`: the peer's vote may be replaced now.
    ///
    /// R4: only this node's own request counts, and only confirmed. That of an earlier episode says that a boot has
    /// ended, and counts once that boot is lost again.
    pub fn verdict(
        &mut self,
        now: Millis,
        request: PairRequest,
        confirmed: bool,
        retries: Retries,
    ) -> Option<Confirmed> {
        if let Some(earlier) = &mut self.earlier
            && earlier.proof.request == request
        {
            earlier.off_at = confirmed.then_some(now);
            return None;
        }
        let Phase::Fencing { request: own, boot } = self.phase else {
            return None;
        };
        if own != request {
            return None;
        }
        if !confirmed {
            self.failures += 1;
            self.phase = Phase::Waiting {
                until: now.plus(retries.wait_ms(self.failures)),
            };
            return None;
        }
        self.phase = Phase::Together;
        Some(Confirmed {
            boot,
            request,
            episode: self.episode,
        })
    }

    /// When something is to be done.
    #[must_use]
    pub fn deadline(&self) -> Option<Millis> {
        match self.phase {
            Phase::Waiting { until } => Some(until),
            _ => None,
        }
    }

    /// For the status.
    #[must_use]
    pub fn blocked(&self, view: &View<'_>, retries: Retries) -> Option<Blocked> {
        if !view.is_lost {
            return None;
        }
        let (peer, failures) = (view.peer.clone(), self.failures);
        match (&self.phase, &view.ineligible) {
            (Phase::Fencing { .. }, _) => Some(Blocked::FencingPeer { peer, failures }),
            (_, Some(why)) => Some(Blocked::NotEligible {
                peer,
                why: why.clone(),
            }),
            _ if failures > 0 => Some(Blocked::FencingFailed {
                peer,
                failures,
                next: retries.told(failures),
            }),
            _ => Some(Blocked::FencingPeer { peer, failures }),
        }
    }
}

/// A power-off ends one boot, not the next; only a seeded bug believes more.
fn is_gone_for_ever() -> bool {
    seeded::has(Bug::EndedOnceIsGone)
}

/// How long a node that could not write for a while lets its peer act first, whose disk may be well. Where both could not, one of them
/// is first again.
pub fn others_turn_ms(own: &NodeName, peer: &NodeName, settings: &Settings) -> u64 {
    let turn = settings.fence_delay_ms.saturating_mul(2);
    turn.saturating_add(own_delay_ms(own, peer, settings))
}

/// Against mutual kills: the less important node waits, ties by name.
fn own_delay_ms(own: &NodeName, peer: &NodeName, settings: &Settings) -> u64 {
    let own = (settings.own_weight, std::cmp::Reverse(own));
    let peer = (settings.peer_weight, std::cmp::Reverse(peer));
    if own < peer {
        settings.fence_delay_ms
    } else {
        0
    }
}
