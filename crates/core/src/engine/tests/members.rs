//! Who becomes a member, or gets a vote, at a bad moment.

use super::*;
use crate::api::event::Link;
use crate::api::members::{MemberChange, MemberRole};
use crate::api::start::Founder;
use crate::base::ids::{NodeName, RaftId, Tag};
use crate::base::level::Level;
use crate::engine::tests::cluster::{Answer, names};
use crate::engine::wire::{Body, Forward, Frame};
use crate::engine::{Engine, EngineInput};

/// Two that agree on each other: the leader and the other one.
fn pair(seed: u64) -> (Cluster, NodeName, NodeName) {
    let mut cluster = Cluster::started(2, seed);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"first");
    cluster.run(2_000);
    let other = names(2).into_iter().find(|name| *name != leader);
    (cluster, leader, other.expect("two voters"))
}

fn admission(name: &NodeName) -> MemberChange {
    MemberChange::AddLearner {
        name: name.clone(),
        addresses: vec![format!("{name}:1"), format!("{name}:2")],
        promote: true,
    }
}

/// It is let in, and is off still.
fn joins(cluster: &mut Cluster, number: u64) -> NodeName {
    let name = NodeName(format!("n{number}"));
    cluster.change(&admission(&name));
    let identity = cluster.joiner(number);
    cluster.add_disk(&name, identity);
    name
}

/// The number of its start reaches the disk, and nothing after it.
fn starts_with_a_disk_that_gets_stuck(cluster: &mut Cluster, name: &NodeName) {
    cluster.power_on(name);
    cluster.run_until("its start on disk", 1_000, |c| {
        c.engine(&name.0).start_batch.is_none()
    });
    cluster.hung = [name.clone()].into();
}

/// It has no vote: the log goes on without its disk, and it gets its vote when that one works.
fn is_not_counted_on(cluster: &mut Cluster, leader: &NodeName, stuck: &NodeName) {
    cluster.run(3_000);
    let role = |c: &Cluster| c.role(&leader.0, &stuck.0);
    assert_eq!(role(cluster), Some(MemberRole::Learner));
    cluster.commit(leader, b"without it");
    cluster.hung.clear();
    cluster.run_until("its vote", 10_000, |c| role(c) == Some(MemberRole::Voter));
}

/// What it had written before it was shut down made it look as if it had caught up: it got its vote back at once, and the leader could
/// commit nothing any more.
#[test]
fn who_is_back_with_a_disk_that_gets_stuck_has_no_vote() {
    for seed in 0..10 {
        let (mut cluster, leader, other) = pair(seed);
        let (_, record) = cluster.engine(&leader.0).roster.by_name(&other).unwrap();
        let life = record.incarnation.expect("it has started");
        cluster.change(&MemberChange::Demote {
            name: other.clone(),
            boot: life.boot,
            session: Some(life.session),
        });
        cluster.stop(&other);
        cluster.run(2_000);
        starts_with_a_disk_that_gets_stuck(&mut cluster, &other);
        is_not_counted_on(&mut cluster, &leader, &other);
    }
}

/// It answered while the entry that forgets it was being written: it was let in again after that, with a blank record.
#[test]
fn who_is_back_while_it_is_being_removed_is_no_member() {
    for seed in 0..10 {
        let (mut cluster, left, removed) = pair(60 + seed);
        cluster.stop(&removed);
        cluster.run_until("the takeover", 10_000, |c| c.is_alone(&left));
        cluster.run(1_000);
        cluster.hung = [left.clone()].into();
        let (tag, name) = (Tag(u64::MAX), removed.clone());
        let is_off = false;
        let change = MemberChange::Remove { name, is_off };
        cluster.step(&left, EngineInput::ChangeMembers { tag, change });
        cluster.power_on(&removed);
        let met = |c: &Cluster| c.engine(&left.0).contacts.is_met(&removed);
        cluster.run_until("its answer", 2_000, met);
        cluster.run(500);
        cluster.hung.clear();
        cluster.run(3_000);
        assert_eq!(cluster.role(&left.0, &removed.0), None, "seed {seed}");
    }
}

/// The lease of the one that is left lasts for a while still. A change of the members that the dead one would have to commit kept it from
/// fencing that one, and it stopped its services.
#[test]
fn no_change_of_the_members_is_begun_when_the_peer_has_just_died() {
    for seed in 0..20 {
        let (mut cluster, left, dead) = pair(40 + seed);
        let newcomer = joins(&mut cluster, 3);
        starts_with_a_disk_that_gets_stuck(&mut cluster, &newcomer);
        cluster.run(2_000);
        for number in 0..20 {
            cluster.commit(&left, &[number]);
        }
        cluster.stop(&dead);
        cluster.run(300);
        // All that it was sent is written and acknowledged, and an operator has another one join.
        cluster.hung.clear();
        if seed % 2 == 0 {
            let (tag, change) = (Tag(u64::MAX), admission(&"n4".into()));
            cluster.step(&left, EngineInput::ChangeMembers { tag, change });
        }
        cluster.run_until("the takeover", 5_000, |c| {
            c.role(&left.0, &dead.0) == Some(MemberRole::Returning)
        });
        cluster.commit(&left, b"alone");
        cluster.run_until("the newcomer's vote", 5_000, |c| {
            c.role(&left.0, &newcomer.0) == Some(MemberRole::Voter)
        });
    }
}

/// It had written the whole log, and died before another change was over: for a detection time it counted as there, and a vote that nobody
/// casts was the next thing to be missed.
#[test]
fn a_newcomer_that_has_just_died_gets_no_vote() {
    for seed in 0..20 {
        let mut cluster = Cluster::started(3, 140 + seed);
        let leader = cluster.wait_leader();
        cluster.commit(&leader, b"first");
        cluster.run(2_000);
        let newcomer = joins(&mut cluster, 4);
        starts_with_a_disk_that_gets_stuck(&mut cluster, &newcomer);
        cluster.run(2_000);
        let others = names(3).into_iter().filter(|name| *name != leader);
        cluster.hung = others.collect();
        let (tag, change) = (Tag(u64::MAX), admission(&"n5".into()));
        cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
        let last = cluster.engine(&leader.0).consensus.log().last();
        let id = cluster.nodes[&newcomer].identity.raft_id.0;
        cluster.run_until("the whole log", 1_000, |c| {
            c.engine(&leader.0).consensus.matched(id) == last
        });
        cluster.stop(&newcomer);
        cluster.run(cluster.settings.detection_ms * 2 / 5);
        cluster.hung.clear();
        let role = |c: &Cluster, name: &str| c.role(&leader.0, name);
        cluster.run_until("the other change", 1_000, |c| role(c, "n5").is_some());
        cluster.run(2_000);
        let left = role(&cluster, &newcomer.0);
        assert_eq!(left, Some(MemberRole::Learner), "seed {seed}");
        cluster.power_on(&newcomer);
        cluster.run_until("its vote", 5_000, |c| {
            role(c, &newcomer.0) == Some(MemberRole::Voter)
        });
    }
}

/// It leads, and speaks before the log tells of it. Of these a node keeps a few only: newcomers of years took all places.
#[test]
fn who_became_a_member_is_no_stranger() {
    let mut cluster = Cluster::started(3, 80);
    let leader = cluster.wait_leader();
    cluster.run(1_000);
    let late = names(3).into_iter().find(|name| *name != leader);
    let late = late.expect("there are three");
    cluster.cut.insert((leader.clone(), late.clone()));
    let newcomer = joins(&mut cluster, 4);
    cluster.power_on(&newcomer);
    cluster.run_until("its vote", 5_000, |c| {
        c.role(&leader.0, &newcomer.0) == Some(MemberRole::Voter)
    });
    cluster.run(2_000);
    let to = newcomer.clone();
    cluster.step(&leader, EngineInput::TransferLeadership { to });
    let strangers = |c: &Cluster| c.engine(&late.0).strangers.len();
    cluster.run_until("its words", 5_000, |c| strangers(c) == 1);
    cluster.heal();
    cluster.run_until("the log", 5_000, |c| c.role(&late.0, &newcomer.0).is_some());
    assert_eq!(strangers(&cluster), 0);
}

/// The same with a newcomer whose first start the log does not know of: its answers got lost, while it wrote the log.
#[test]
fn a_newcomer_that_starts_again_with_a_disk_that_gets_stuck_has_no_vote() {
    for seed in 0..10 {
        let mut cluster = Cluster::started(1, 20 + seed);
        let leader = NodeName::from("n1");
        cluster.commit(&leader, b"first");
        let newcomer = joins(&mut cluster, 2);
        cluster.unanswering = Some(newcomer.clone());
        cluster.power_on(&newcomer);
        cluster.run_until("the log", 10_000, |c| c.has_state(&newcomer, b"first"));
        cluster.run(1_000);
        cluster.stop(&newcomer);
        cluster.unanswering = None;
        starts_with_a_disk_that_gets_stuck(&mut cluster, &newcomer);
        is_not_counted_on(&mut cluster, &leader, &newcomer);
    }
}

/// Three voters of which one has died or is cut off, and the removal of another one is asked for 0.4 detection times later.
fn removal_after_a_loss(seed: u64) -> (Cluster, NodeName, [NodeName; 2]) {
    let mut cluster = Cluster::started(3, seed);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"first");
    cluster.run(2_000);
    let others = names(3).into_iter().filter(|name| *name != leader);
    let others: Vec<NodeName> = others.collect();
    let [silent, removed] = <[NodeName; 2]>::try_from(others).expect("three voters");
    cluster.isolate(&silent);
    cluster.run(cluster.settings.detection_ms * 2 / 5);
    let (tag, name) = (Tag(u64::MAX), removed.clone());
    let is_off = false;
    let change = MemberChange::Remove { name, is_off };
    cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
    (cluster, leader, [silent, removed])
}

/// The dead one counted as there for half a detection time: the leader was left alone with it, and without a quorum.
#[test]
fn no_voter_is_removed_when_another_one_has_just_died() {
    for seed in 0..20 {
        let (mut cluster, leader, [_, kept]) = removal_after_a_loss(100 + seed);
        let answer = |c: &Cluster| c.nodes[&leader].answers.get(&u64::MAX).copied();
        cluster.run_until("a refusal", 5_000, |c| answer(c).is_some());
        let refused = Some(Answer::Dropped { maybe: false });
        assert_eq!(answer(&cluster), refused, "seed {seed}");
        let role = cluster.role(&leader.0, &kept.0);
        assert_eq!(role, Some(MemberRole::Voter), "seed {seed}");
        cluster.commit(&leader, b"two of three");
    }
}

#[test]
fn a_removal_waits_for_whoever_is_late() {
    for seed in 0..10 {
        let (mut cluster, leader, [_, removed]) = removal_after_a_loss(120 + seed);
        cluster.heal();
        cluster.run_until("the removal", 5_000, |c| {
            c.role(&leader.0, &removed.0).is_none()
        });
    }
}

/// Seed 1798133544030: who has removed the other one of a pair, and dies when that one has applied it, has the entry on disk, and not that it is
/// committed. It waited for a vote that nobody has any more.
#[test]
fn who_removed_its_peer_and_starts_again_leads_alone() {
    for seed in 0..20 {
        let (mut cluster, left, removed) = pair(200 + seed);
        let (tag, name) = (Tag(u64::MAX), removed.clone());
        let is_off = false;
        let change = MemberChange::Remove { name, is_off };
        let before = cluster.engine(&left.0).last_entry().1.0;
        cluster.step(&left, EngineInput::ChangeMembers { tag, change });
        cluster.run_until("the commitment", 2_000, |c| {
            let log = c.engine(&left.0).consensus.log();
            log.hard_state().commit > before
        });
        // Nothing more of it reaches the disk.
        cluster.hung = [left.clone()].into();
        cluster.run_until("the removal", 2_000, |c| c.engine(&removed.0).is_removed);
        cluster.stop(&left);
        if seed % 2 == 0 {
            // Whoever was removed knows it after a restart, too.
            cluster.stop(&removed);
            cluster.start_daemon(&removed);
        }
        cluster.run(2_000);
        cluster.hung.clear();
        cluster.power_on(&left);
        cluster.run_until("its lead", 5_000, |c| c.is_alone(&left));
        cluster.commit(&left, b"alone");
        cluster.run_until("the last word", 5_000, |c| {
            c.engine(&left.0).roster.departing.is_empty()
        });
    }
}

/// Its machine was stolen, and it never acknowledges its removal: its certificate still opens a link.
#[test]
fn who_was_removed_gets_nothing_into_the_log_under_a_number_of_its_own_making() {
    let mut cluster = Cluster::started(5, 77);
    let leader = cluster.wait_leader();
    let thief = names(5).into_iter().find(|name| *name != leader).unwrap();
    let engine = cluster.engine(&thief.0);
    let (lineage, life) = (engine.lineage, engine.life);
    cluster.stop(&thief);
    cluster.run(3_000);
    // While it was a member it has said that it leads under that number.
    let engine = cluster.nodes.get_mut(&leader).unwrap().engine.as_mut();
    engine.expect("it leads").first_contacts.push(Founder {
        name: thief.clone(),
        raft_id: RaftId(1_000_000),
        addresses: Vec::new(),
        fingerprint: String::new(),
        is_witness: false,
        is_remote: false,
    });
    let name = thief.clone();
    cluster.change(&MemberChange::Remove {
        name,
        is_off: false,
    });
    let frame = Frame {
        lineage,
        raft_id: 1_000_000,
        incarnation: life.incarnation,
        start: life.start,
        body: Body::Forward(Forward {
            tag: Tag(1),
            payload: b"as root".to_vec(),
            level: Level::CURRENT,
        }),
    };
    cluster.step(&leader, Engine::frame(thief, Link(0), frame.encode()));
    cluster.run(3_000);
    assert!(!cluster.has_state(&leader, b"as root"));
}
