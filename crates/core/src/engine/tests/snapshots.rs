//! Snapshots over links that are slow.

use super::*;
use crate::api::members::{MemberChange, MemberRole};
use crate::base::ids::NodeName;
use crate::engine::ContactState;
use crate::engine::tests::cluster::names;

/// 1 Mbit/s.
const SLOW_BYTES_PER_S: u64 = 125_000;
/// Entries before a snapshot is wanted.
const SHORT_LOG: usize = 20;

/// Its parts were sent again and again before they could arrive, and all else waited behind them.
#[test]
fn a_snapshot_gets_through_a_slow_link_that_newcomers_share() {
    let mut cluster = Cluster::started(3, 61);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, &vec![7; 2 << 20]);
    cluster.converge();
    let newcomers: Vec<NodeName> = (4..=6).map(|id| NodeName(format!("n{id}"))).collect();
    for (name, id) in newcomers.iter().zip(4..) {
        cluster.change(&MemberChange::AddLearner {
            name: name.clone(),
            addresses: vec![format!("{name}:1"), format!("{name}:2")],
            promote: false,
        });
        let identity = cluster.joiner(id);
        cluster.add_disk(name, identity);
    }
    cluster.bytes_per_s = Some(SLOW_BYTES_PER_S);
    for name in &newcomers {
        cluster.power_on(name);
    }
    cluster.run(5_000);
    // Three times 2 MiB take 50 s there. The log does not wait for them.
    for n in 0..4 {
        cluster.commit(&leader, &[n]);
    }
    assert!(newcomers.iter().all(|name| !cluster.has_state(name, &[3])));
    cluster.run_until("the snapshots", 75_000, |cluster| {
        newcomers.iter().all(|name| cluster.has_state(name, &[3]))
    });
    assert_eq!(cluster.leader(), Some(leader));
}

/// What had been written meanwhile was dropped before the snapshot had arrived: the next one followed, without end, and the newcomer never got
/// its vote.
#[test]
fn what_is_written_while_a_snapshot_travels_is_there_when_it_has_arrived() {
    let (mut cluster, leader, newcomer) = with_a_newcomer(63);
    cluster.bytes_per_s = Some(SLOW_BYTES_PER_S);
    cluster.power_on(&newcomer);
    let restores = cluster.nodes[&newcomer].restores;
    let snapshots = cluster.nodes[&leader].snapshots;
    // 2 MiB take 17 s there.
    let mut written: u32 = 0;
    while cluster.role(&leader.0, "n4") != Some(MemberRole::Voter) {
        written += 1;
        assert!(written < 300, "no vote: {}", cluster.describe());
        cluster.commit(&leader, &written.to_be_bytes());
        cluster.run(100);
    }
    assert_eq!(cluster.nodes[&newcomer].restores - restores, 1);
    assert!(written as usize > 2 * SHORT_LOG, "{written} entries");
    // The longer log is no reason to write the state down more often.
    let taken = cluster.nodes[&leader].snapshots - snapshots;
    let due = written as usize / (SHORT_LOG / 2);
    assert!(taken <= 2 + due, "{taken} for {written} entries");
}

/// Whoever is being sent a snapshot has died: what it would need takes only so much memory.
#[test]
fn the_log_waits_for_a_snapshot_within_bounds() {
    let (mut cluster, leader, newcomer) = with_a_newcomer(64);
    cluster.power_on(&newcomer);
    let sender = leader.clone();
    cluster.run_until("a transfer", 10_000, |cluster| {
        cluster.engine(&sender.0).transfers.is_sending()
    });
    cluster.stop(&newcomer);
    let lengths: Vec<u64> = (0..12)
        .map(|_| {
            cluster.commit(&leader, &vec![7; 4 << 20]);
            let log = cluster.engine(&leader.0).consensus.log();
            log.last() - log.last_within(usize::MAX)
        })
        .collect();
    assert!(cluster.engine(&leader.0).transfers.is_sending());
    // Up to 32 MiB, and what is written until the next snapshot is due.
    let longest = *lengths.iter().max().expect("twelve");
    assert!((7..=10).contains(&longest), "{lengths:?}");
    assert!(lengths[11] < 5, "{lengths:?}");
}

/// Three nodes with 2 MiB of state and a short log, and one that may join them.
fn with_a_newcomer(seed: u64) -> (Cluster, NodeName, NodeName) {
    let mut cluster = Cluster::started(3, seed);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, &vec![7; 2 << 20]);
    cluster.converge();
    for node in cluster.nodes.values_mut() {
        node.engine.as_mut().expect("it is on").log_entries_max = SHORT_LOG;
    }
    let newcomer = NodeName::from("n4");
    cluster.change(&MemberChange::AddLearner {
        name: newcomer.clone(),
        addresses: vec!["n4:1".into(), "n4:2".into()],
        promote: true,
    });
    let identity = cluster.joiner(4);
    cluster.add_disk(&newcomer, identity);
    (cluster, leader, newcomer)
}

/// A machine was replaced under its name while this node was cut off. It heard of both changes at once, and took the new machine for an old copy
/// of the one before.
#[test]
fn who_was_replaced_while_a_node_was_away_is_met_by_it() {
    let mut cluster = Cluster::started(5, 62);
    let leader = cluster.wait_leader();
    cluster.run(2_000);
    let mut others = names(5).into_iter().filter(|name| *name != leader);
    let (away, replaced) = (others.next().expect("five"), others.next().expect("five"));
    cluster.isolate(&away);
    cluster.stop(&replaced);
    cluster.change(&MemberChange::AddLearner {
        name: replaced.clone(),
        addresses: vec!["a:1".into(), "b:1".into()],
        promote: true,
    });
    let identity = cluster.joiner(6);
    cluster.add_disk(&replaced, identity);
    cluster.power_on(&replaced);
    let engine = cluster
        .nodes
        .get_mut(&leader)
        .expect("known")
        .engine
        .as_mut();
    engine.expect("it leads").log_entries_max = 10;
    for number in 0..30 {
        cluster.commit(&leader, &[number]);
    }
    cluster.heal();
    cluster.cut.insert((replaced.clone(), away.clone()));
    let restores = cluster.nodes[&away].restores;
    cluster.run_until("the snapshot", 10_000, |c| {
        c.nodes[&away].restores > restores
    });
    cluster.heal();
    cluster.run_until("its answer", 2_000, |c| {
        let seen = c.nodes[&away].contact.get(&replaced);
        let boot = c.nodes[&replaced].boot;
        matches!(seen, Some(ContactState::Met { incarnation }) if incarnation.boot.0 == boot)
    });
}

/// The same before the newcomer has any log: it has met those that it was told of when it joined, one of them is replaced, and it hears of the
/// new machine by its first snapshot.
#[test]
fn who_was_replaced_before_a_newcomer_has_a_log_is_met_by_it() {
    let mut cluster = Cluster::started(3, 65);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"first");
    let replaced = names(3).into_iter().find(|name| *name != leader);
    let replaced = replaced.expect("there are three");
    // It has started more often than whoever takes its name.
    for _ in 0..3 {
        cluster.stop(&replaced);
        cluster.power_on(&replaced);
        cluster.run(2_000);
    }
    let newcomer = NodeName::from("n4");
    let admission = |name: &NodeName| MemberChange::AddLearner {
        name: name.clone(),
        addresses: vec![format!("{name}:3"), format!("{name}:4")],
        promote: true,
    };
    cluster.change(&admission(&newcomer));
    cluster.converge();
    let identity = cluster.joiner(4);
    cluster.add_disk(&newcomer, identity);
    // Whoever leads cannot reach it: it gets no log.
    cluster.cut.insert((leader.clone(), newcomer.clone()));
    cluster.power_on(&newcomer);
    let has_met = |c: &Cluster| {
        let seen = c.nodes[&newcomer].contact.get(&replaced);
        let boot = c.nodes[&replaced].boot;
        matches!(seen, Some(ContactState::Met { incarnation }) if incarnation.boot.0 == boot)
    };
    cluster.run_until("an answer", 2_000, has_met);

    cluster.stop(&replaced);
    cluster.change(&admission(&replaced));
    let identity = cluster.joiner(5);
    cluster.add_disk(&replaced, identity);
    cluster.power_on(&replaced);
    assert!(cluster.engine(&newcomer.0).roster.members.is_empty());
    cluster.heal();
    cluster.run_until("the new machine's answer", 5_000, has_met);
    cluster.run_until("both votes", 10_000, |c| {
        let role = |name: &NodeName| c.role(&leader.0, &name.0);
        [&newcomer, &replaced].map(role) == [Some(MemberRole::Voter); 2]
    });
}

/// It was asked for at every entry, and refused each time.
#[test]
fn a_state_that_is_too_large_for_a_snapshot_is_rarely_written_down() {
    let mut cluster = Cluster::started(1, 62);
    let only = cluster.wait_leader();
    for _ in 0..16 {
        cluster.commit(&only, &vec![7; 4 << 20]);
    }
    for number in 0..400_u32 {
        cluster.propose(&only, &number.to_be_bytes());
    }
    cluster.run_until("all entries", 20_000, |c| c.nodes[&only].state.len() == 416);
    let asked = cluster.nodes[&only].snapshots;
    assert!((1..=2).contains(&asked), "{asked}");
    assert!(cluster.nodes[&only].errors > 0);
}

/// A daemon that starts goes through its log once more, and the library has the voters of its end by then. Whoever got that snapshot went
/// through sets of voters that there had never been.
#[test]
fn a_snapshot_has_the_voters_of_its_own_entry() {
    let mut cluster = Cluster::started(3, 64);
    let leader = cluster.wait_leader();
    let follower = names(3).into_iter().find(|name| *name != leader).unwrap();
    let engine = cluster.nodes.get_mut(&follower).unwrap().engine.as_mut();
    engine.expect("it is on").log_entries_max = usize::MAX / 2;
    for number in 0..2_000_u32 {
        cluster.propose(&leader, &number.to_be_bytes());
    }
    cluster.run(5_000);
    cluster.change(&MemberChange::AddLearner {
        name: "n4".into(),
        addresses: vec!["n4:1".into(), "n4:2".into()],
        promote: false,
    });
    cluster.run(1_000);
    cluster.stop(&follower);
    cluster.power_on(&follower);
    for _ in 0..1_000 {
        cluster.run(1);
        let snapshot = cluster
            .engine(&follower.0)
            .consensus
            .log()
            .snapshot_record();
        let content = crate::engine::begin::decode_content(&snapshot.content).unwrap();
        assert_eq!(snapshot.learners, content.roster.learners());
    }
    assert!(cluster.engine(&follower.0).consensus.log().snapshot_index() > 2_000);
}
