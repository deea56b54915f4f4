//! Votes of those that shut down in good order.
//!
//! As long as the others have a majority everybody keeps his own: any majority can start the cluster after a power cut then.
//! Before the one leaves that they would miss, votes are taken back, first of those that are off, so that whoever stays
//! serves on. Each is an ordinary change that a majority commits (R6).

use crate::api::members::MemberChange;
use crate::base::ids::NodeName;
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::Outbox;
use crate::manager::world::World;
use crate::state::Presence;

use super::{Controller, RETRY_MS};

/// Whose vote has to go next, so that those that stay have a majority without it.
#[must_use]
pub fn next_to_give_up<'w>(world: &World<'w>) -> Option<&'w NodeName> {
    let (mut staying, mut serving, mut leaving, mut ended, mut lost) =
        (0, 0, Vec::new(), Vec::new(), 0);
    for (name, member) in world.state.voters() {
        let presence = world.state.presence(name);
        match (world.answers(name), presence) {
            (Some(_), _) if has_left(world, name) => leaving.push(name),
            (Some(_), _) => {
                staying += 1;
                serving += usize::from(!member.is_witness && !is_about_to_leave(world, name));
            }
            (None, Some(Presence::Left | Presence::Fenced)) => ended.push(name),
            (None, _) => lost += 1,
        }
    }
    // Whoever left first may be gone already, though its silence is not noticed yet; the last one waits.
    leaving.sort_by_key(|name| world.state.node(name).map(|node| node.ended_at));
    let all = staying + leaving.len() + ended.len() + lost;
    let is_majority = |count: usize, of: usize| count * 2 > of;
    let is_missed = !is_majority(staying, all);
    let helps = is_majority(staying, staying + lost) && is_majority(staying + leaving.len(), all);
    // Of two both are needed to start as they are. Of more none gives its vote up for those that run nothing, or leave as well.
    let is_worth_it = staying > 0 && (all == 2 || serving > 0);
    let next = ended.first().or(leaving.first()).copied();
    next.filter(|_| is_missed && helps && is_worth_it)
        .filter(|_| !seeded::has(Bug::VotesKept))
}

/// It was asked to leave, too, and has nothing left to stop: for that it would need a quorum.
fn is_about_to_leave(world: &World<'_>, name: &NodeName) -> bool {
    let node = world.state.node(name);
    let asked = node.and_then(|node| node.transient.get("shutdown"));
    asked.is_some_and(|value| value != "0") && world.state.held_by(name).next().is_none()
}

/// The log says that it left, and its daemon has not been started anew since.
fn has_left(world: &World<'_>, name: &NodeName) -> bool {
    let answers = world.answers(name);
    world.state.node(name).is_some_and(|node| {
        node.presence == Presence::Left && answers.is_none_or(|life| life == node.incarnation)
    })
}

impl Controller {
    /// Takes votes back before somebody leaves who would be missed. A leader that leaves itself hands over first: its
    /// successor does it.
    pub(super) fn take_votes_back(&mut self, world: &World<'_>, out: &mut Outbox) {
        let next = next_to_give_up(world).filter(|_| !has_left(world, world.name));
        let Some((name, status)) = next.and_then(|name| Some((name, world.state.node(name)?)))
        else {
            return;
        };
        let now = world.now.mono;
        let is_recent = self.took_vote.is_some_and(|at| now.since(at) < RETRY_MS);
        if !world.is_changing_members && !is_recent {
            self.took_vote = Some(now);
            let life = status.incarnation;
            let change = MemberChange::Demote {
                name: name.clone(),
                boot: life.boot,
                // Whoever was fenced and starts its daemon once more is not taken in again: the log of the members alone knows of it.
                session: (status.presence != Presence::Fenced).then_some(life.session),
            };
            out.members.push((None, change));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::base::ids::{Boot, Incarnation, LogIndex, Millis, Now, Session};
    use crate::manager::world::Contact;
    use crate::state::MemberRole;
    use crate::state::{ClusterState, Member, NodeStatus};

    const LIFE: Incarnation = Incarnation {
        boot: Boot(1),
        session: Session(1),
    };

    /// Whose vote goes next, as `me` sees it. Each member's name is followed by what became of it: `+` it runs, `>` it is asked to
    /// leave and runs nothing, `|` it has left and still answers, `-` it has left, `x` it was fenced, `?` it is lost. Those that come first
    /// left first. `w` is a witness.
    fn next(me: &str, members: &str) -> Option<String> {
        let mut state = ClusterState::default();
        let mut contacts = BTreeMap::new();
        for (place, word) in (1..).zip(members.split(' ')) {
            let (name, what) = word.split_at(word.len() - 1);
            let member = Member {
                role: MemberRole::Voter,
                is_witness: name == "w",
                ..Member::default()
            };
            let mut status = NodeStatus {
                incarnation: LIFE,
                presence: match what {
                    "+" | ">" => Presence::Online,
                    "|" | "-" => Presence::Left,
                    "x" => Presence::Fenced,
                    _ => Presence::Lost,
                },
                ended_at: LogIndex(place),
                ..NodeStatus::default()
            };
            if what == ">" {
                status.transient.insert("shutdown".into(), "1".into());
            }
            let contact = Contact {
                is_up: "+>|".contains(what),
                incarnation: Some(LIFE),
                ..Contact::default()
            };
            state.members.insert(name.into(), member);
            state.nodes.insert(name.into(), status);
            contacts.insert(name.into(), contact);
        }
        let world = World {
            name: &me.into(),
            incarnation: LIFE,
            state: &state,
            contacts: &contacts,
            now: Now {
                mono: Millis(1),
                wall_ms: 1,
            },
            is_outstanding: false,
            is_calm: false,
            plans_are_long: false,
            heard: Millis(1),
            lease_until: None,
            detection_ms: 1_000,
            usual_detection_ms: 1_000,
            leads: None,
            blocked: &[],
            former_members: &[],
            is_changing_members: false,
        };
        next_to_give_up(&world).map(ToString::to_string)
    }

    fn is(name: &str) -> Option<String> {
        Some(name.to_owned())
    }

    #[test]
    fn a_vote_goes_only_when_the_others_would_miss_it() {
        assert_eq!(next("a", "a+ b+ c+"), None);
        assert_eq!(next("a", "a+ b+ c|"), None, "two of three are a majority");
        assert_eq!(next("a", "a+ b+ c-"), None);
        assert_eq!(next("a", "a+ b| c-"), is("c"), "who is off goes first");
        assert_eq!(
            next("b", "a+ b| c-"),
            is("c"),
            "the one that leaves waits for it"
        );
        assert_eq!(next("a", "a+ b| cx"), is("c"));
        assert_eq!(
            next("a", "a+ c| b|"),
            is("c"),
            "it may be gone, and nobody has noticed"
        );
        assert_eq!(next("a", "a+ b|"), is("b"));
        assert_eq!(next("a", "a+ b+ c| d- e-"), is("d"), "two of five are none");
        assert_eq!(next("a", "a+ b+ c| d-"), is("d"));
    }

    #[test]
    fn nobody_gives_a_vote_up_for_those_that_cannot_use_it() {
        assert_eq!(next("a", "a+ b| c?"), None, "c may live, and vote");
        assert_eq!(next("w", "a- b| w+"), None, "a witness alone serves nobody");
        assert_eq!(next("a", "a> b| c-"), None, "all are shut down");
        assert_eq!(next("a", "a> b|"), is("b"), "of two each needs the other");
        assert_eq!(next("a", "a+ b- c-"), None, "too late");
    }
}
