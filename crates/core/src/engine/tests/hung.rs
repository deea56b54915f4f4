//! Disks that take a write and never end it.

use super::*;
use crate::api::members::MemberChange;
use crate::base::ids::{Lineage, NodeName};
use crate::engine::tests::cluster::names;
use crate::engine::{Blocked, EngineInput, Standing};

fn started(count: usize, seed: u64) -> (Cluster, NodeName) {
    let mut cluster = Cluster::new(count, seed);
    cluster.settings.is_replaceable = true;
    for name in names(count) {
        cluster.power_on(&name);
    }
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"first");
    cluster.run(2_000);
    (cluster, leader)
}

fn other(cluster: &Cluster, name: &NodeName) -> NodeName {
    let mut names = cluster.nodes.keys();
    names.find(|other| *other != name).expect("two").clone()
}

fn is_on(cluster: &Cluster, name: &NodeName) -> bool {
    cluster.nodes[name].engine.is_some()
}

/// Its followers had all that it decided, and it applied nothing of that: no failure anywhere was ever recovered from.
#[test]
fn a_leader_whose_disk_hangs_has_another_one_lead() {
    for seed in 0..50 {
        let (mut cluster, leader) = started(3, seed);
        cluster.hung.insert(leader.clone());
        cluster.propose(&leader, b"lost with it");
        let former = leader.clone();
        cluster.run_until("another leader", 5_000, move |c| {
            c.leader().is_some_and(|leader| leader != former)
        });
        let next = cluster.leader().expect("just seen");
        cluster.commit(&next, b"next");
        assert!(cluster.has_state(&next, b"lost with it"), "seed {seed}");
        cluster.run(1_000);
        let hangs = Blocked::DiskHangs {
            node: leader.clone(),
        };
        for name in names(3) {
            assert_eq!(cluster.nodes[&name].blocked, std::slice::from_ref(&hangs));
        }
        // It ended in the end: nothing is left of it.
        cluster.hung.clear();
        cluster.converge();
        cluster.run(1_000);
        assert!(cluster.nodes.values().all(|node| node.blocked.is_empty()));
        assert_eq!(cluster.leader(), Some(next));
    }
}

/// Of two neither decides anything without the other one's disk, whoever leads.
#[test]
fn of_a_pair_who_cannot_write_leaves_the_field_to_the_other() {
    for seed in 0..10 {
        let (mut cluster, leader) = started(2, seed);
        let standby = other(&cluster, &leader);
        let (hung, left) = match seed % 2 {
            0 => (leader.clone(), standby),
            _ => (standby, leader.clone()),
        };
        cluster.hung.insert(hung.clone());
        cluster.propose(&leader, b"lost with it");
        cluster.run(55_000);
        assert!(is_on(&cluster, &hung), "seed {seed}: it may end yet");
        assert_eq!(cluster.nodes[&left].fence_requests, 0, "seed {seed}");
        cluster.run_until("the takeover", 10_000, |c| c.is_alone(&left));
        assert_eq!(
            cluster.nodes[&hung].halted,
            Some(crate::api::reason::HaltCode::DiskHung)
        );
        cluster.commit(&left, b"alone");
    }
}

/// It asks no voter but the leader whether it is there, and never saw a majority.
#[test]
fn a_remote_member_that_cannot_write_leaves_the_field_too() {
    let (mut cluster, leader) = started(3, 4);
    let remote = NodeName::from("n4");
    cluster.change(&MemberChange::AddLearner {
        name: remote.clone(),
        addresses: vec!["n4:1".into(), "n4:2".into()],
        promote: false,
    });
    let identity = cluster.joiner(4);
    cluster.add_disk(&remote, identity);
    cluster.power_on(&remote);
    cluster.run_until("the log", 10_000, |c| c.has_state(&remote, b"first"));
    cluster.run(2_000);
    cluster.hung.insert(remote.clone());
    cluster.commit(&leader, b"without it");
    cluster.run(55_000);
    assert!(is_on(&cluster, &remote), "it may end yet");
    // Without a majority nobody would start elsewhere what runs there.
    let others: Vec<NodeName> = names(3)
        .into_iter()
        .filter(|name| *name != leader)
        .collect();
    for other in &others {
        cluster.stop(other);
    }
    cluster.run(30_000);
    assert!(is_on(&cluster, &remote), "nobody has a quorum");
    for other in &others {
        cluster.power_on(other);
    }
    cluster.run_until("its end", 10_000, |c| !is_on(c, &remote));
    assert_eq!(
        cluster.nodes[&remote].halted,
        Some(crate::api::reason::HaltCode::DiskHung)
    );
}

#[test]
fn nobody_leaves_where_no_other_can_go_on() {
    // Whoever cannot be fenced would go on beside its successor.
    let (mut cluster, leader) = started(2, 1);
    let settings = crate::engine::Settings {
        is_replaceable: false,
        ..cluster.settings
    };
    cluster.step(&leader, EngineInput::Settings(settings));
    cluster.hung.insert(leader.clone());
    cluster.propose(&leader, b"late");
    cluster.run(200_000);
    assert_eq!(cluster.leader(), Some(leader));
    // All have their disks from one storage.
    for count in 2..=3 {
        let (mut cluster, leader) = started(count, 2);
        cluster.hung.extend(names(count));
        for name in names(count) {
            cluster.propose(&name, b"late");
        }
        cluster.run(200_000);
        assert!(names(count).iter().all(|name| is_on(&cluster, name)));
        assert_eq!(cluster.leader(), Some(leader.clone()));
        cluster.hung.clear();
        cluster.run_until("the write", 5_000, |c| c.has_state(&leader, b"late"));
    }
}

/// Seed 1798126209645: it never asked for votes, and took the dead one for its leader. An operator who wanted it to go on alone was told that
/// the cluster had a quorum.
#[test]
fn who_cannot_write_knows_that_its_leader_is_gone() {
    let (mut cluster, leader) = started(2, 5);
    let left = other(&cluster, &leader);
    cluster.fence_ms = None;
    cluster.hung.insert(left.clone());
    cluster.propose(&leader, b"on its way");
    cluster.run(1_000);
    cluster.stop(&leader);
    cluster.run(10_000);
    let standing = &cluster.engine(&left.0).reported.standing;
    assert!(matches!(standing, Standing::NoLeader(_)), "{standing:?}");
    let lineage = Lineage(99);
    let off = vec![leader];
    cluster.step(&left, EngineInput::Force { lineage, off });
    cluster.hung.clear();
    cluster.run_until("its lead", 5_000, |c| c.is_alone(&left));
    assert!(cluster.has_state(&left, b"on its way"));
}

/// The end of the write is among what piled up meanwhile, and the first that it knows of is the time.
#[test]
fn a_host_that_stood_still_does_not_blame_its_disk() {
    let (mut cluster, leader) = started(2, 3);
    let frozen = other(&cluster, &leader);
    cluster.fence_ms = None;
    cluster.hung.insert(frozen.clone());
    cluster.propose(&leader, b"late");
    cluster.run(1_000);
    cluster.nodes.get_mut(&frozen).unwrap().is_frozen = true;
    cluster.run(100_000);
    cluster.thaw(&frozen, |_| {});
    cluster.step(&frozen, EngineInput::Tick);
    cluster.run(1_000);
    assert!(is_on(&cluster, &frozen), "{}", cluster.describe());
    cluster.hung.clear();
    cluster.run_until("the write", 5_000, |c| c.has_state(&frozen, b"late"));
}
