//! A node of a pair comes back with a disk that is not its last one.

use super::*;
use crate::api::batch::Saved;
use crate::api::members::MemberRole;
use crate::base::ids::{Boot, Incarnation, Lineage, LogIndex, NodeName, Session};
use crate::base::level::Level;
use crate::engine::store::StoreError;
use crate::engine::tests::cluster::names;
use crate::engine::{Blocked, Engine, EngineInput, EngineStart};

/// Two that agree on each other: the leader and the other one.
fn pair(seed: u64) -> (Cluster, NodeName, NodeName) {
    let mut cluster = Cluster::started(2, seed);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"first");
    cluster.run(2_000);
    let other = names(2).into_iter().find(|name| *name != leader).unwrap();
    (cluster, leader, other)
}

fn votes(cluster: &Cluster, on: &NodeName, of: &NodeName) -> bool {
    cluster.role(&on.0, &of.0) == Some(MemberRole::Voter)
}

fn is_refused(cluster: &Cluster, name: &NodeName) -> bool {
    let refused = |blocked: &Blocked| matches!(blocked, Blocked::Refused { .. });
    cluster.nodes[name].blocked.iter().any(refused)
}

fn leads(cluster: &Cluster, name: &NodeName) -> bool {
    let engine = cluster.nodes[name].engine.as_ref();
    engine.is_some_and(|engine| engine.leads().is_some())
}

/// One dies, the other goes on alone and writes something.
fn goes_on_without(cluster: &mut Cluster, dead: &NodeName, left: &NodeName, writes: &[u8]) {
    cluster.stop(dead);
    cluster.run_until("the takeover", 10_000, |c| c.is_alone(left));
    cluster.commit(left, writes);
    cluster.run(500);
}

fn comes_back_with(cluster: &mut Cluster, name: &NodeName, disk: &Saved) {
    cluster.nodes.get_mut(name).unwrap().disk = disk.clone();
    cluster.power_on(name);
}

#[test]
fn an_empty_disk_of_a_pair_takes_part_in_nothing() {
    let (mut cluster, left, wiped) = pair(900);
    goes_on_without(&mut cluster, &wiped, &left, b"alone");
    let identity = identity_of(&cluster, &wiped);
    cluster.add_disk(&wiped, identity);
    cluster.power_on(&wiped);
    cluster.run(5_000);
    assert!(is_refused(&cluster, &wiped), "{}", cluster.describe());
    assert!(cluster.is_alone(&left) && !cluster.has_state(&wiped, b"first"));
    // Nor when both start anew and wait for each other.
    let (mut cluster, left, wiped) = pair(901);
    cluster.stop(&left);
    cluster.stop(&wiped);
    let identity = identity_of(&cluster, &wiped);
    cluster.add_disk(&wiped, identity);
    cluster.power_on(&wiped);
    cluster.power_on(&left);
    cluster.run(10_000);
    assert!(is_refused(&cluster, &wiped), "{}", cluster.describe());
    assert_eq!(cluster.leader(), None);
    assert_eq!(cluster.nodes[&left].fence_requests, 0);
    is_told_to_go_on(&mut cluster, &left, &wiped);
    assert!(cluster.has_state(&left, b"first"));
}

/// An operator has seen which disk is the right one.
fn is_told_to_go_on(cluster: &mut Cluster, name: &NodeName, off: &NodeName) {
    let force = EngineInput::Force {
        lineage: Lineage(99),
        off: vec![off.clone()],
    };
    cluster.step(name, force);
    cluster.run_until("its lead", 2_000, |c| c.is_alone(name));
}

fn identity_of(cluster: &Cluster, name: &NodeName) -> crate::api::start::Identity {
    cluster.nodes[name].identity.clone()
}

#[test]
fn another_nodes_disk_is_not_started_from() {
    let (cluster, one, other) = pair(902);
    let start = EngineStart {
        name: other.clone(),
        identity: identity_of(&cluster, &other),
        incarnation: Incarnation {
            boot: Boot(1),
            session: Session(1),
        },
        seed: 1,
        saved: cluster.nodes[&one].disk.clone(),
        settings: cluster.settings,
        speaks: Level::CURRENT,
        log_entries_max: crate::base::bounds::LOG_ENTRIES_MAX,
        state_bytes_max: crate::base::bounds::DECODED_BYTES_MAX,
    };
    let refused = Engine::start(start, cluster.now).expect_err("it is not its own");
    assert!(
        matches!(&refused, StoreError::WrongNode { found, expected } if *found == one && *expected == other),
        "{refused}"
    );
}

/// What both had acknowledged is on the other disk.
#[test]
fn an_old_disk_of_a_pair_loses_nothing() {
    for seed in 910..920 {
        let (mut cluster, left, back) = pair(seed);
        let old = cluster.nodes[&back].disk.clone();
        cluster.commit(&left, b"both have it");
        cluster.run(500);
        if seed % 2 == 0 {
            goes_on_without(&mut cluster, &back, &left, b"alone");
        } else {
            cluster.stop(&left);
            cluster.stop(&back);
            cluster.power_on(&left);
        }
        comes_back_with(&mut cluster, &back, &old);
        cluster.run_until("both votes", 10_000, |c| {
            c.leader().is_some() && votes(c, &left, &back) && votes(c, &back, &left)
        });
        cluster.converge();
        assert!(cluster.has_state(&back, b"both have it"), "seed {seed}");
    }
}

/// The others fence a node that they refuse, so it soon starts again.
#[test]
fn an_old_disk_is_still_named_after_its_next_boot() {
    let mut cluster = Cluster::started(3, 905);
    let leader = cluster.wait_leader();
    let reverted = names(3).into_iter().find(|name| *name != leader).unwrap();
    let reboot = |cluster: &mut Cluster| {
        cluster.stop(&reverted);
        cluster.power_on(&reverted);
        cluster.run(3_000);
    };
    let image = cluster.nodes[&reverted].disk.clone();
    reboot(&mut cluster);
    assert!(!cluster.engine(&leader.0).is_stale(&reverted));

    cluster.stop(&reverted);
    comes_back_with(&mut cluster, &reverted, &image);
    cluster.run(3_000);
    assert!(cluster.engine(&leader.0).is_stale(&reverted));
    reboot(&mut cluster);
    assert!(cluster.engine(&leader.0).is_stale(&reverted));
}

/// Both vote, and there is an image of the first one's disk from the time when it was the only voter.
fn once_alone(seed: u64) -> (Cluster, NodeName, NodeName, Saved) {
    let (mut cluster, first, second) = pair(seed);
    goes_on_without(&mut cluster, &second, &first, b"alone");
    let image = cluster.nodes[&first].disk.clone();
    cluster.power_on(&second);
    cluster.run_until("the vote", 10_000, |c| votes(c, &first, &second));
    for n in 0..10_u8 {
        cluster.commit(&first, &[n]);
    }
    cluster.run(2_000);
    (cluster, first, second, image)
}

/// The worst case: by its own disk it may lead without asking anybody, beside the one that does.
#[test]
fn an_old_disk_that_was_the_only_voter_does_not_lead_beside_the_other() {
    for seed in 920..930 {
        let (mut cluster, first, second, image) = once_alone(seed);
        let is_known = seed % 2 == 0;
        if is_known {
            // It has started once more since, so that its next start tells the other one that the disk is old.
            cluster.stop(&first);
            cluster.power_on(&first);
            cluster.run(3_000);
        }
        goes_on_without(&mut cluster, &first, &second, b"later");
        comes_back_with(&mut cluster, &first, &image);
        for _ in 0..500 {
            cluster.run(10);
            assert!(
                !leads(&cluster, &first),
                "seed {seed}: {}",
                cluster.describe()
            );
            assert!(
                leads(&cluster, &second),
                "seed {seed}: {}",
                cluster.describe()
            );
        }
        if is_known {
            assert!(is_refused(&cluster, &first), "seed {seed}");
            assert!(cluster.is_alone(&second), "seed {seed}");
        } else {
            cluster.run_until("the vote", 10_000, |c| votes(c, &second, &first));
            cluster.converge();
            assert!(cluster.has_state(&first, b"later"), "seed {seed}");
        }
    }
}

/// The other one has not gone on alone: it waits for a vote, and has all that both acknowledged.
#[test]
fn an_old_disk_that_was_the_only_voter_gives_its_vote_to_who_knows_more() {
    for seed in 930..940 {
        let (mut cluster, first, second, image) = once_alone(seed);
        cluster.stop(&first);
        cluster.stop(&second);
        cluster.power_on(&second);
        comes_back_with(&mut cluster, &first, &image);
        let name = second.clone();
        cluster.run_until("the leader", 10_000, move |c| leads(c, &name));
        cluster.converge();
        assert!(cluster.has_state(&first, &[9]), "seed {seed}");
    }
}

/// Nobody answered when it started. As soon as one does that knows more, it ends.
#[test]
fn an_old_disk_that_leads_already_ends_when_it_hears_of_a_newer_one() {
    for written in [0, 50] {
        an_old_disk_ends_after(written);
    }
}

fn an_old_disk_ends_after(written: u8) {
    let (mut cluster, first, second, image) = once_alone(940);
    cluster.stop(&first);
    cluster.stop(&second);
    comes_back_with(&mut cluster, &first, &image);
    cluster.run_until("its lead", 2_000, |c| c.is_alone(&first));
    // Two histories, of which nobody can know yet.
    let applied = cluster.nodes[&first].applied;
    cluster.committed.retain(|(_, index), _| *index <= applied);
    for n in 0..written {
        cluster.commit(&first, &[n, n]);
    }
    cluster.committed.retain(|(_, index), _| *index <= applied);
    cluster.power_on(&second);
    cluster.run_until("its end", 1_000, |c| !leads(c, &first));
    cluster.run(5_000);
    assert!(is_refused(&cluster, &first), "{}", cluster.describe());
    assert_eq!(cluster.leader(), None);
    is_told_to_go_on(&mut cluster, &second, &first);
    assert!(cluster.has_state(&second, &[9]));
}

/// The library was stopped for it with a snapshot that was not in force yet, and could not go on.
#[test]
fn nobody_is_forced_to_go_on_while_a_snapshot_is_being_written() {
    let mut cluster = Cluster::started(3, 950);
    let leader = cluster.wait_leader();
    let behind = names(3).into_iter().find(|name| *name != leader).unwrap();
    cluster.stop(&behind);
    for number in 0..3_000_u32 {
        cluster.propose(&leader, &number.to_be_bytes());
    }
    cluster.run_until("all entries", 20_000, |c| {
        c.nodes[&leader].state.len() == 3_000
    });
    cluster.power_on(&behind);
    let name = behind.clone();
    cluster.run_until("the snapshot", 20_000, move |c| {
        c.nodes[&name]
            .engine
            .as_ref()
            .is_some_and(|engine| engine.consensus.is_installing())
    });
    cluster.hung.insert(behind.clone());
    let off: Vec<NodeName> = names(3).into_iter().filter(|n| *n != behind).collect();
    for name in &off {
        cluster.stop(name);
    }
    cluster.run(2_000);
    let mut force = |lineage| {
        let (lineage, off) = (Lineage(lineage), off.clone());
        cluster.step(&behind, EngineInput::Force { lineage, off });
        cluster.run(1_000);
        cluster.hung.clear();
        cluster.run(1_000);
        cluster.is_alone(&behind)
    };
    assert!(!force(98));
    assert!(force(99));
    assert!(cluster.has_state(&behind, &1_000_u32.to_be_bytes()));
}

/// The commit index waited for the next write: a daemon that started anew, cut off, went by a maintenance whose end it had told of.
#[test]
fn what_is_to_be_kept_is_told_of_only_when_a_next_start_applies_it() {
    let mut cluster = Cluster::started(3, 930);
    let leader = cluster.wait_leader();
    let other = names(3).into_iter().find(|name| *name != leader).unwrap();
    cluster.commit(&leader, b"the end of a maintenance");
    cluster.converge();
    let index = LogIndex(cluster.nodes[&other].applied);
    let has_told = |cluster: &Cluster| cluster.engine(&leader.0).applied_by(&other) >= Some(index);
    cluster.hung.insert(other.clone());
    cluster.step(&other, EngineInput::KeepApplied(index));
    cluster.run(1_000);
    assert!(!has_told(&cluster));
    cluster.hung.clear();
    cluster.run_until("its word", 5_000, has_told);
    cluster.isolate(&other);
    cluster.stop(&other);
    cluster.start_daemon(&other);
    cluster.run(1_000);
    assert!(cluster.has_state(&other, b"the end of a maintenance"));
}
