//! Telling the manager where this node stands, when that changes.

use super::{Blocked, Engine, EngineOutput, PairFencing, Standing};
use crate::api::reason::Wait;
use crate::base::ids::{NodeName, Term};
use crate::engine::roster::{Departing, Record, Role};
use crate::engine::wire::Refusal;

/// Detection times after which a refusal that was not repeated is forgotten.
const REFUSAL_LASTS: u64 = 5;
/// Detection times in which a voter that was removed and lives has said that it has stopped.
const DEPARTURE_LASTS: u64 = 5;

impl Engine {
    pub(super) fn report(&mut self) {
        self.tell_membership();
        self.report_standing();
        self.report_dispatch();
        self.report_blocked();
    }

    fn report_standing(&mut self) {
        let role = self.consensus.role();
        let standing = if self.is_removed {
            Standing::NoLeader(role.term)
        } else if role.leads {
            if self.consensus.leads_and_knows() {
                Standing::Leads(role.term)
            } else {
                Standing::NoLeader(role.term)
            }
        } else {
            match self.name_of(role.leader) {
                Some(leader) if role.leader != self.id && self.hears(&leader) => {
                    Standing::Follows(leader, role.term)
                }
                _ => Standing::NoLeader(role.term),
            }
        };
        if standing == self.reported.standing {
            return;
        }
        // Becoming known as leader of one's own term loses no proposals.
        let keeps = matches!(
            (&self.reported.standing, &standing),
            (Standing::NoLeader(before), Standing::Leads(after)) if before == after
        );
        if !keeps {
            self.forget_proposals();
        }
        self.reported.standing = standing.clone();
        if self.roster.members.values().any(Record::is_remote) {
            self.choose_probed(&self.roster.peers(&self.name));
        }
        self.outputs.push(match standing {
            Standing::Leads(term) => EngineOutput::Leading { term: Term(term) },
            Standing::Follows(leader, term) => EngineOutput::Following {
                leader,
                term: Term(term),
            },
            Standing::NoLeader(term) => EngineOutput::NoLeader { term: Term(term) },
            Standing::Nothing => return,
        });
        if matches!(self.reported.standing, Standing::Leads(_)) {
            // Its duties begin at once: the log must know who started.
            self.lead();
            self.settle();
        }
    }

    /// A voter that misses its leader asks for votes, and knows no leader from then on. One whose disk hangs does not ask. Who has no vote
    /// would wait for ever for one that is dead, or that lives and has lost its majority: it gives no lease then.
    fn hears(&self, leader: &NodeName) -> bool {
        let own = self.roster.members.get(&self.id);
        let is_lost = self.contacts.is_lost(leader);
        if own.is_none_or(|own| own.role == Role::Voter) {
            return !(is_lost && self.is_hung());
        }
        !is_lost && !self.lease.is_missed(self.now, self.settings.detection_ms)
    }

    fn report_dispatch(&mut self) {
        let Some(Term(term)) = self.leads() else {
            self.reported.dispatch = None;
            return;
        };
        if self.reported.dispatch == Some(term) {
            return;
        }
        if self.dispatch_from().is_some_and(|from| from <= self.now) {
            self.reported.dispatch = Some(term);
            self.outputs
                .push(EngineOutput::DispatchReady { term: Term(term) });
        }
    }

    /// This node gave its vote back when it was shut down, and the last one that has a vote is not there.
    fn without_the_last(&self) -> Option<Blocked> {
        let own = self.roster.members.get(&self.id)?;
        let [last] = *self.voters.as_slice() else {
            return None;
        };
        let is_waiting = own.role == Role::Learner && !own.is_remote();
        let peer = self
            .name_of(last)
            .filter(|last| !self.contacts.is_met(last));
        peer.filter(|_| is_waiting)
            .map(|peer| Blocked::WaitingForPeer { peer })
    }

    /// R2: what keeps both of a pair from going on alone while nothing has happened yet. It must be said before the day on
    /// which one of them is needed.
    fn overdue_departures(&mut self) -> Vec<Blocked> {
        let departing = &self.roster.departing;
        let may_never = matches!(
            self.settings.pair_fencing,
            PairFencing::NoDevice | PairFencing::Disabled
        );
        if departing.is_empty() || self.pair_peer().is_none() || may_never {
            self.departing_since = None;
            return Vec::new();
        }
        let since = *self.departing_since.get_or_insert(self.now);
        if self.now.since(since) < self.settings.detection_ms * DEPARTURE_LASTS {
            return Vec::new();
        }
        let blocked = |departing: &Departing| Blocked::Departing {
            peer: departing.name.clone(),
        };
        departing.values().map(blocked).collect()
    }

    fn report_blocked(&mut self) {
        let lasts = self.settings.detection_ms * REFUSAL_LASTS;
        let now = self.now;
        self.refusals.retain(|_, (refusal, at)| {
            matches!(refusal, Refusal::Removed | Refusal::Ghost) || now.since(*at) < lasts
        });
        let overdue = self.overdue_departures();
        let mut blocked: Vec<Blocked> = self.pair_blocked().into_iter().collect();
        if blocked.is_empty() {
            blocked = overdue;
            blocked.extend(self.behind());
            blocked.extend(self.without_the_last());
        }
        let hangs = |node| Blocked::DiskHangs { node };
        blocked.extend(self.hung_disks().into_iter().map(hangs));
        if self.is_removed && self.refusals.is_empty() {
            blocked.push(Blocked::Refused {
                why: Wait::Removed {
                    by: self.name.clone(),
                },
            });
        }
        for (by, (refusal, _)) in &self.refusals {
            let by = by.clone();
            let refused = |why| Blocked::Refused { why };
            blocked.push(match refusal {
                Refusal::OtherLineage => Blocked::OtherLineage { peer: by },
                Refusal::Removed => refused(Wait::Removed { by }),
                Refusal::Stale => refused(Wait::StaleDisk { by }),
                Refusal::Ghost => refused(Wait::FencedButRunning { by }),
                Refusal::OtherName => refused(Wait::OtherName { by }),
            });
        }
        if blocked != self.reported.blocked {
            self.reported.blocked.clone_from(&blocked);
            self.outputs.push(EngineOutput::Blocked(blocked));
        }
    }
}
