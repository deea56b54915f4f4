//! What this node sees by itself, beside the log: contact with its peers.

use std::collections::BTreeMap;

use crate::api::reason::{LossDetail, NodeEvent};
use crate::base::ids::{Incarnation, LogIndex, Millis, NodeName, Now, Term};
use crate::base::lease::PATIENCE;
use crate::engine::Blocked;
use crate::state::ClusterState;

/// A daemon that died has so many detection times to come back, as long as its host lives.
const RETURN: u64 = 3;

/// A write that had taken so long may be why a peer was lost.
const TOLD_WRITING_MS: u64 = 2_000;

/// Contact with a peer.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Contact {
    /// The life that answered last; `None`: never met in this session.
    pub incarnation: Option<Incarnation>,
    /// It answers.
    pub is_up: bool,
    /// Since when it answers without a loss.
    pub up_since: Millis,
    /// When it was lost: the send time of the last answered probe.
    pub lost_since: Millis,
    /// What it had applied of the log then, as far as it had said.
    pub applied: Option<LogIndex>,
    /// For so many milliseconds its disk had been at one write then.
    pub writing_ms: u64,
    /// When the loss was noticed.
    pub noticed: Millis,
    /// When its host last refused a connection, since it last answered.
    pub refused: Option<Millis>,
    /// Which links answer.
    pub links: BTreeMap<u8, bool>,
    /// It speaks for another lineage of this cluster: an operator must say which one goes on.
    pub is_foreign: bool,
}

impl Contact {
    /// Its host lives and only its daemon is gone: what runs there goes on, and the daemon is about to be started anew. To end
    /// the host for that would interrupt what nothing has interrupted yet.
    #[must_use]
    pub fn may_return(&self, now: Millis, detection_ms: u64) -> bool {
        let lives = |at: Millis| now.since(at) <= detection_ms;
        self.refused.is_some_and(lives) && now.since(self.lost_since) < RETURN * detection_ms
    }

    /// Why the peer counts as lost, for people.
    #[must_use]
    pub fn loss(&self, now: Millis) -> NodeEvent {
        let seconds = self.writing_ms / 1000;
        let detail = match (self.writing_ms >= TOLD_WRITING_MS, self.refused.is_some()) {
            (false, false) => LossDetail::Nothing,
            (true, false) => LossDetail::Disk { seconds },
            (false, true) => LossDetail::Daemon,
            (true, true) => LossDetail::DiskAndDaemon { seconds },
        };
        NodeEvent::Silent {
            silent_ms: now.since(self.lost_since),
            detail,
        }
    }
}

/// What the parts of the manager may look at.
#[derive(Clone, Copy)]
pub struct World<'a> {
    /// This node.
    pub name: &'a NodeName,
    /// Its life.
    pub incarnation: Incarnation,
    /// The replicated state.
    pub state: &'a ClusterState,
    /// Contacts with peers.
    pub contacts: &'a BTreeMap<NodeName, Contact>,
    /// Now.
    pub now: Now,
    /// Proposals of this node that would change the state are not applied yet.
    pub is_outstanding: bool,
    /// Since the members were looked at, a moment ago, nothing has happened that concerns them.
    pub is_calm: bool,
    /// The cluster is so large that plans are made beside the steps.
    pub plans_are_long: bool,
    /// When any peer last answered.
    pub heard: Millis,
    /// This leader may dispatch before this time.
    pub lease_until: Option<Millis>,
    /// No answer for so long: lost.
    pub detection_ms: u64,
    /// The same where the configuration says nothing of it.
    pub usual_detection_ms: u64,
    /// The term that this node leads in.
    pub leads: Option<Term>,
    /// What keeps its engine from taking part.
    pub blocked: &'a [Blocked],
    /// Machines that `quorate recover` gave up, and that must be off before this leader plans.
    pub former_members: &'a [NodeName],
    /// A change of the members is under way.
    pub is_changing_members: bool,
}

impl World<'_> {
    /// The life of a node that answers now (this one included).
    #[must_use]
    pub fn answers(&self, node: &NodeName) -> Option<Incarnation> {
        if node == self.name {
            return Some(self.incarnation);
        }
        self.contacts
            .get(node)
            .filter(|contact| contact.is_up)
            .and_then(|contact| contact.incarnation)
    }

    /// This node has had a majority around it for the detection time. One that was cut off itself and is back
    /// first hears from some, then from others: the silence of those was its own.
    #[must_use]
    pub fn may_judge(&self) -> bool {
        let voters = self.state.voters().count();
        // Of two voters each has the other fenced by the rules of the pair, and is alone then: one that leads before that
        // has the other's vote, and is about to hear from it.
        if voters < 2 {
            return !self.may_be_cut_off();
        }
        let mut since: Vec<Millis> = self
            .contacts
            .iter()
            .filter(|(name, contact)| contact.is_up && self.state.is_voter(name))
            .map(|(_, contact)| contact.up_since)
            .collect();
        since.sort_unstable();
        // This node is one of the majority.
        let last = since.get(voters / 2 - 1);
        last.is_some_and(|last| self.now.mono.since(*last) >= self.detection_ms)
    }

    /// The only voter hears nobody, and had two members or more around it until then: its own cable is the likely reason. Nobody is
    /// fenced for that as long as they keep what they run without it.
    fn may_be_cut_off(&self) -> bool {
        let silent = self.now.mono.since(self.heard);
        let was_there = |name: &&NodeName| {
            let contact = self.contacts.get(*name);
            *name != self.name
                && contact.is_some_and(|contact| contact.incarnation.is_some())
                && self.state.is_online(name)
        };
        // Who is there answers twice in that time.
        silent >= self.detection_ms / 2
            && silent < (1 + PATIENCE) * self.detection_ms
            && self.state.members.keys().filter(was_there).nth(1).is_some()
    }

    /// Voters that do not answer and would keep the others from a majority if this one were gone, too.
    #[must_use]
    pub fn missed_without(&self, gone: &NodeName) -> Vec<&NodeName> {
        let voters = self.state.voters();
        let left: Vec<&NodeName> = voters
            .map(|(name, _)| name)
            .filter(|name| *name != gone)
            .collect();
        let (there, silent): (Vec<_>, Vec<_>) =
            left.iter().partition(|name| self.answers(name).is_some());
        if there.len() > silent.len() {
            Vec::new()
        } else {
            silent
        }
    }

    /// A voter of this name that was removed or given up, and is not known to have stopped.
    #[must_use]
    pub fn departing(&self, name: &NodeName) -> Option<&NodeName> {
        let is_it = |peer: &&NodeName| peer.0.eq_ignore_ascii_case(&name.0);
        self.blocked
            .iter()
            .filter_map(Blocked::departing)
            .chain(self.former_members)
            .find(is_it)
    }

    /// This leader's lease holds.
    #[must_use]
    pub fn may_dispatch(&self) -> bool {
        self.lease_until.is_some_and(|until| self.now.mono < until)
    }
}
