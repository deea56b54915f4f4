//! Contact with peers: probes with a nonce over every link, and what their answers prove.
//!
//! *Contact* is an answer to a nonce that is younger than the detection time; *lost* is none on any link for the
//! detection time. An open connection proves nothing, nor does a frame that was not asked for.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use crate::api::event::{Link, Peer};
use crate::base::bounds::push_bounded;
use crate::base::ids::{Incarnation, Millis, NodeName};
use crate::base::level::Level;
use crate::base::rng::Rng;
use crate::base::seeded::{self, Bug};
use crate::base::timing::Timing;
use crate::engine::{ContactState, EngineOutput};

/// Links to a peer, at most.
pub const LINKS_MAX: usize = 2;
/// Between two probes of a remote member, in tenths of the time between two of a voter: three within the detection time in
/// place of five. There may be a thousand of them, and no election waits for one.
const REMOTE_TENTHS: u64 = 16;
/// Unanswered probes that are remembered for each link.
const OUTSTANDING_MAX: usize = 16;

/// A life of a node's daemon, with the number of the start of its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Life {
    /// Boot and session.
    pub incarnation: Incarnation,
    /// The start's number: greater means later.
    pub start: u64,
    /// The level that it speaks.
    pub speaks: Level,
}

/// All peers.
#[derive(Debug, Default)]
pub struct Contacts {
    peers: BTreeMap<NodeName, PeerContact>,
    /// For voters, and where one of the two is a remote member.
    next_probe: [Millis; 2],
    /// Whether there are any of these.
    has_kind: [bool; 2],
    /// Peers whose disk was at a write when they answered last, and for how many milliseconds.
    writing: BTreeMap<NodeName, u64>,
    /// When any of them last answered.
    heard: Millis,
    /// No last answer that keeps a peer or a link up is older than this: until it is overdue nobody is looked at.
    oldest_answer: Option<Millis>,
}

#[derive(Debug, Default)]
struct PeerContact {
    links: Vec<LinkContact>,
    life: Option<Life>,
    is_lost: bool,
    /// It or this node never votes.
    is_remote: bool,
    last_answer: Millis,
    /// The link whose turn is next.
    turn: usize,
    /// The last entry that it said to have applied.
    applied: u64,
    /// The term under which the peer last said that it follows this node, and when that probe was sent.
    support: Option<(u64, Millis)>,
}

#[derive(Debug, Default)]
struct LinkContact {
    outstanding: VecDeque<(u64, Millis)>,
    /// The last probe has not been answered.
    owes: bool,
    last_answer: Option<Millis>,
    is_up: bool,
    round_trips: Timing,
}

impl PeerContact {
    /// The links to be probed now. They take turns, which halves the daemon's work at rest; as soon as one is down or
    /// owes an answer, each is asked every time.
    fn next_links(&mut self) -> Range<usize> {
        let all = 0..self.links.len();
        if self.links.iter().any(|link| link.owes || !link.is_up) {
            return all;
        }
        let turn = self.turn % self.links.len();
        self.turn = turn + 1;
        turn..turn + 1
    }

    /// The oldest answer of those whose age decides whether the peer is lost or a link to it down.
    fn oldest_answer(&self) -> Option<Millis> {
        let links = self.links.iter().filter(|link| link.is_up);
        let peer = (!self.is_lost).then_some(self.last_answer);
        links.filter_map(|link| link.last_answer).chain(peer).min()
    }
}

/// A probe to send.
#[derive(Debug)]
pub struct Due {
    /// To whom.
    pub peer: NodeName,
    /// Over which link.
    pub link: Link,
    /// With this nonce.
    pub nonce: u64,
}

impl Contacts {
    /// The peers that are to be probed from now on, and which of them less often.
    pub fn set_peers(
        &mut self,
        peers: &[Peer],
        is_remote: impl Fn(&NodeName) -> bool,
        now: Millis,
    ) {
        let names: BTreeSet<&NodeName> = peers.iter().map(|peer| &peer.name).collect();
        self.peers.retain(|name, _| names.contains(name));
        self.writing.retain(|name, _| names.contains(name));
        self.oldest_answer.get_or_insert(now);
        for peer in peers {
            let count = peer.addresses.len().clamp(1, LINKS_MAX);
            let contact = self
                .peers
                .entry(peer.name.clone())
                .or_insert_with(|| PeerContact {
                    last_answer: now,
                    ..PeerContact::default()
                });
            contact.links.resize_with(count, LinkContact::default);
            contact.is_remote = is_remote(&peer.name);
        }
        let has = |kind| self.peers.values().any(|contact| contact.is_remote == kind);
        self.has_kind = [has(false), has(true)];
    }

    /// Who had this name is gone: whoever has it next is met anew.
    pub fn forget(&mut self, peer: &NodeName) {
        self.peers.remove(peer);
    }

    /// How many links lead to it.
    #[must_use]
    pub fn links(&self, peer: &NodeName) -> u8 {
        let count = self
            .peers
            .get(peer)
            .map_or(0, |contact| contact.links.len());
        u8::try_from(count).unwrap_or(u8::MAX)
    }

    /// Probes that are due within `slack_ms`; the next ones are due an interval later.
    pub fn probes(
        &mut self,
        now: Millis,
        interval_ms: u64,
        slack_ms: u64,
        rng: &mut Rng,
    ) -> Vec<Due> {
        let is_due =
            [0, 1].map(|kind| self.has_kind[kind] && now.plus(slack_ms) >= self.next_probe[kind]);
        if is_due == [false, false] {
            return Vec::new();
        }
        let intervals = [interval_ms, interval_ms * REMOTE_TENTHS / 10];
        for (kind, interval_ms) in intervals.into_iter().enumerate() {
            if is_due[kind] {
                self.next_probe[kind] = now.plus(interval_ms);
            }
        }
        let mut due = Vec::new();
        let peers = self.peers.iter_mut();
        for (name, contact) in peers.filter(|(_, contact)| is_due[usize::from(contact.is_remote)]) {
            for number in contact.next_links() {
                let link = &mut contact.links[number];
                let nonce = rng.draw();
                link.owes = true;
                push_bounded(&mut link.outstanding, OUTSTANDING_MAX, (nonce, now));
                due.push(Due {
                    peer: name.clone(),
                    link: Link(u8::try_from(number).unwrap_or(0)),
                    nonce,
                });
            }
        }
        self.find_oldest_answer();
        due
    }

    /// The peer probed this node over that link: this node's next probe takes the same one, and goes out with the answer.
    /// Only one of two may follow the other, or they would never change.
    pub fn follow_turn(&mut self, peer: &NodeName, link: Link) {
        if let Some(contact) = self.peers.get_mut(peer) {
            contact.turn = usize::from(link.0);
        }
    }

    /// When the next probe is due.
    #[must_use]
    pub fn next_probe(&self) -> Millis {
        let due = |kind: usize| match self.has_kind[kind] {
            true => self.next_probe[kind],
            false => Millis(u64::MAX),
        };
        due(0).min(due(1))
    }

    /// Whether this nonce was sent to the peer lately and not answered yet: only then is an answer contact, and
    /// not something that was on its way for long. Gives the link's number and the send time.
    pub fn take_nonce(
        &mut self,
        now: Millis,
        detection_ms: u64,
        peer: &NodeName,
        nonce: u64,
    ) -> Option<(usize, Millis)> {
        let contact = self.peers.get_mut(peer)?;
        let (number, sent) = contact
            .links
            .iter_mut()
            .enumerate()
            .find_map(|(number, link)| {
                let at = link
                    .outstanding
                    .iter()
                    .position(|(drawn, _)| *drawn == nonce)?;
                link.owes = false;
                link.outstanding.remove(at).map(|(_, sent)| (number, sent))
            })?;
        if seeded::has(Bug::LateAnswerCounts) {
            return Some((number, now));
        }
        (now.since(sent) < detection_ms).then_some((number, sent))
    }

    /// An answer came. Gives the time at which its probe was sent, if it counts.
    pub fn answered(
        &mut self,
        now: Millis,
        detection_ms: u64,
        peer: &NodeName,
        nonce: u64,
        life: Life,
        outputs: &mut Vec<EngineOutput>,
    ) -> Option<Millis> {
        let (number, sent) = self.take_nonce(now, detection_ms, peer, nonce)?;
        let contact = self.peers.get_mut(peer)?;
        let link = &mut contact.links[number];
        link.last_answer = Some(now);
        link.round_trips.add(now.since(sent));
        if !link.is_up {
            link.is_up = true;
            outputs.push(EngineOutput::LinkState {
                peer: peer.clone(),
                link: Link(u8::try_from(number).unwrap_or(0)),
                up: true,
            });
        }
        contact.last_answer = now;
        self.heard = now;
        self.oldest_answer.get_or_insert(now);
        let state = if contact.life.map(|known| known.incarnation) == Some(life.incarnation) {
            contact.is_lost.then_some(ContactState::Back {
                incarnation: life.incarnation,
            })
        } else {
            contact.support = None;
            Some(ContactState::Met {
                incarnation: life.incarnation,
            })
        };
        contact.life = Some(life);
        contact.is_lost = false;
        if let Some(state) = state {
            outputs.push(EngineOutput::Contact {
                peer: peer.clone(),
                state,
            });
        }
        Some(sent)
    }

    /// The round trips to each peer, by link.
    #[must_use]
    pub fn round_trips(&self) -> Vec<(NodeName, Vec<Timing>)> {
        let of =
            |contact: &PeerContact| contact.links.iter().map(|link| link.round_trips).collect();
        self.peers
            .iter()
            .map(|(name, contact)| (name.clone(), of(contact)))
            .collect()
    }

    /// The peer had applied the log up to there, and its disk had been at one write for so long, said an answer.
    pub fn has_told(&mut self, peer: &NodeName, applied: u64, writing_ms: u64) {
        if let Some(contact) = self.peers.get_mut(peer) {
            contact.applied = applied;
            if writing_ms > 0 {
                self.writing.insert(peer.clone(), writing_ms);
            } else {
                self.writing.remove(peer);
            }
        }
    }

    /// When any peer last answered.
    #[must_use]
    pub fn heard(&self) -> Millis {
        self.heard
    }

    /// What it said last of its disk.
    #[must_use]
    pub fn writing_ms(&self, peer: &NodeName) -> u64 {
        self.writing.get(peer).copied().unwrap_or(0)
    }

    /// Peers that answer and say that their disk has been at one write for so long.
    pub fn writing_for(&self, ms: u64) -> impl Iterator<Item = &NodeName> {
        let writing = self.writing.iter().filter(move |(_, took)| **took >= ms);
        writing
            .map(|(name, _)| name)
            .filter(|name| self.is_met(name))
    }

    /// What it said last of that.
    #[must_use]
    pub fn applied_by(&self, peer: &NodeName) -> Option<u64> {
        let contact = self.peers.get(peer)?;
        contact.life.map(|_| contact.applied)
    }

    /// The peer follows this node in this term, said an answer to the probe that was sent then.
    pub fn supports(&mut self, peer: &NodeName, term: u64, sent: Millis) {
        if let Some(contact) = self.peers.get_mut(peer) {
            contact.support = match contact.support {
                Some((known, at)) if known == term => Some((term, at.max(sent))),
                Some((known, at)) if known > term => Some((known, at)),
                _ => Some((term, sent)),
            };
        }
    }

    /// Since when (by send time) the peer is known to follow this node in this term.
    #[must_use]
    pub fn support(&self, peer: &NodeName, term: u64) -> Option<Millis> {
        let (known, sent) = self.peers.get(peer)?.support?;
        (known == term).then_some(sent)
    }

    /// Finds out who is lost and which links are down.
    pub fn check(&mut self, now: Millis, detection_ms: u64, outputs: &mut Vec<EngineOutput>) {
        if self.next_loss(detection_ms).is_none_or(|due| now < due) {
            return;
        }
        for (name, contact) in &mut self.peers {
            for (number, link) in (0..).zip(&mut contact.links) {
                let is_silent = link
                    .last_answer
                    .is_none_or(|last| now.since(last) >= detection_ms);
                if link.is_up && is_silent {
                    link.is_up = false;
                    outputs.push(EngineOutput::LinkState {
                        peer: name.clone(),
                        link: Link(number),
                        up: false,
                    });
                }
            }
            if !contact.is_lost && now.since(contact.last_answer) >= detection_ms {
                contact.is_lost = true;
                outputs.push(EngineOutput::Contact {
                    peer: name.clone(),
                    state: ContactState::Lost {
                        since: contact.last_answer,
                    },
                });
            }
        }
        self.find_oldest_answer();
    }

    fn find_oldest_answer(&mut self) {
        let contacts = self.peers.values();
        self.oldest_answer = contacts.filter_map(PeerContact::oldest_answer).min();
    }

    /// No peer is lost, and no link to one down, before this time.
    #[must_use]
    pub fn next_loss(&self, detection_ms: u64) -> Option<Millis> {
        Some(self.oldest_answer?.plus(detection_ms))
    }

    /// This process did not run for so long: its silence is no peer's.
    pub fn forgive(&mut self, stall_ms: u64, now: Millis) {
        self.heard = self.heard.plus(stall_ms).min(now);
        for contact in self.peers.values_mut() {
            contact.last_answer = contact.last_answer.plus(stall_ms).min(now);
            for link in &mut contact.links {
                link.last_answer = link.last_answer.map(|last| last.plus(stall_ms).min(now));
            }
        }
    }

    /// The next probes are due then, whatever was planned.
    pub fn probe_at(&mut self, at: Millis) {
        self.next_probe = [at; 2];
    }

    /// The life that the peer was last met in.
    #[must_use]
    pub fn life(&self, peer: &NodeName) -> Option<Life> {
        self.peers.get(peer)?.life
    }

    /// Whether the peer was met and is not lost.
    #[must_use]
    pub fn is_met(&self, peer: &NodeName) -> bool {
        self.peers
            .get(peer)
            .is_some_and(|contact| contact.life.is_some() && !contact.is_lost)
    }

    /// Whether the peer has not answered for so long. It may be lost in a moment.
    #[must_use]
    pub fn is_late(&self, peer: &NodeName, now: Millis, after_ms: u64) -> bool {
        self.peers
            .get(peer)
            .is_some_and(|contact| now.since(contact.last_answer) >= after_ms)
    }

    /// Whether the peer is lost on every link.
    #[must_use]
    pub fn is_lost(&self, peer: &NodeName) -> bool {
        self.peers.get(peer).is_some_and(|contact| contact.is_lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL_MS: u64 = 200;

    const LIFE: Life = Life {
        incarnation: Incarnation {
            boot: crate::base::ids::Boot(1),
            session: crate::base::ids::Session(1),
        },
        start: 1,
        speaks: Level::CURRENT,
    };

    fn peer(name: &str) -> Peer {
        Peer {
            name: NodeName::from(name),
            addresses: vec!["a:1".to_owned(), "b:1".to_owned()],
            fingerprint: String::new(),
            admitted_wall_ms: 0,
            part: crate::api::event::Part::default(),
        }
    }

    /// The links over which the next probes go; those over `deaf` are not answered.
    fn round(contacts: &mut Contacts, now: &mut Millis, deaf: Option<u8>) -> Vec<u8> {
        *now = now.plus(INTERVAL_MS);
        let due = contacts.probes(*now, INTERVAL_MS, 0, &mut Rng::new(now.0));
        for probe in &due {
            if deaf != Some(probe.link.0) {
                contacts.answered(*now, 1_000, &probe.peer, probe.nonce, LIFE, &mut Vec::new());
            }
        }
        due.iter().map(|probe| probe.link.0).collect()
    }

    #[test]
    fn who_falls_silent_is_missed_on_time_whatever_the_others_say() {
        let mut contacts = Contacts::default();
        contacts.set_peers(&[peer("n2"), peer("n3")], |_| false, Millis(1_000));
        let (mut last_answer, mut lost) = (Millis(0), Vec::new());
        for now in (1_000..8_000).map(Millis) {
            for probe in contacts.probes(now, INTERVAL_MS, 0, &mut Rng::new(now.0)) {
                let is_silent = probe.peer.0 == "n3" && now.0 > 3_000;
                if !is_silent {
                    contacts.answered(now, 1_000, &probe.peer, probe.nonce, LIFE, &mut Vec::new());
                    last_answer = if probe.peer.0 == "n3" {
                        now
                    } else {
                        last_answer
                    };
                }
            }
            let mut outputs = Vec::new();
            contacts.check(now, 1_000, &mut outputs);
            let is_loss = |output: &EngineOutput| matches!(output, EngineOutput::Contact { .. });
            lost.extend(outputs.iter().filter(|output| is_loss(output)).map(|_| now));
        }
        assert_eq!(lost, [last_answer.plus(1_000)]);
    }

    /// Many remote members are most of a leader's work at rest.
    #[test]
    fn remote_members_are_asked_three_times_within_the_detection_time() {
        let mut contacts = Contacts::default();
        contacts.set_peers(&[peer("n2"), peer("r1")], |name| name.0 == "r1", Millis(0));
        let mut asked = BTreeMap::new();
        for now in (0..9_999).map(Millis) {
            assert!(contacts.next_probe() >= now);
            for probe in contacts.probes(now, INTERVAL_MS, 0, &mut Rng::new(now.0)) {
                contacts.answered(now, 1_000, &probe.peer, probe.nonce, LIFE, &mut Vec::new());
                *asked.entry(probe.peer.0).or_insert(0) += 1;
            }
        }
        // Both links the first time.
        assert_eq!((asked["n2"], asked["r1"]), (51, 33));
    }

    #[test]
    fn healthy_links_take_turns_and_a_silent_one_has_all_asked() {
        let mut now = Millis(1_000);
        let mut contacts = Contacts::default();
        contacts.set_peers(&[peer("n2")], |_| false, now);
        let mut next = |deaf| round(&mut contacts, &mut now, deaf);
        assert_eq!(next(None), [0, 1], "both are unknown at first");
        assert_eq!([next(None), next(None), next(None)], [[0], [1], [0]]);
        assert_eq!([next(Some(0)), next(Some(0))], [[1], [0]]);
        assert_eq!([next(Some(0)), next(Some(0))], [[0, 1], [0, 1]]);
        assert_eq!(next(None), [0, 1]);
        assert_eq!(next(None), [1]);
    }
}
