//! Versions side by side: the cluster runs at its lowest member's level, up and down.

use super::*;
use crate::api::members::MemberChange;
use crate::base::ids::{NodeName, Tag};
use crate::base::level::Level;
use crate::engine::EngineInput;
use crate::engine::tests::cluster::{Answer, names};

/// Another version takes a node over.
fn install(cluster: &mut Cluster, name: &NodeName, speaks: Level) {
    cluster.stop(name);
    let node = cluster.nodes.get_mut(name).expect("known node");
    node.speaks = speaks;
    node.halted = None;
    cluster.start_daemon(name);
}

fn all_at(cluster: &Cluster, level: Level) -> bool {
    cluster.nodes.values().all(|node| node.level() == level)
}

/// Three nodes at the shipped level. A new cluster begins at the first one.
fn at_current_level(seed: u64) -> Cluster {
    let mut cluster = Cluster::started(3, seed);
    cluster.run_until("the shipped level", 10_000, |c| all_at(c, Level::CURRENT));
    cluster
}

/// Three nodes after a rolling upgrade.
fn upgraded(seed: u64) -> Cluster {
    let mut cluster = at_current_level(seed);
    for name in names(3) {
        assert!(all_at(&cluster, Level::CURRENT), "one is still older");
        install(&mut cluster, &name, Level::REHEARSED);
        cluster.commit(&name, b"meanwhile");
    }
    cluster.run_until("the next level", 10_000, |c| all_at(c, Level::REHEARSED));
    // Everybody has met the one that was restarted last.
    cluster.run(2_000);
    cluster
}

fn hold(cluster: &mut Cluster, hold: Option<Level>) -> Answer {
    let leader = cluster.wait_leader();
    let tag = Tag(1_000_000 + cluster.rng.below(1_000_000));
    let change = MemberChange::Level { hold };
    cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
    cluster.run_until("an answer", 20_000, |c| {
        c.nodes[&leader].answers.contains_key(&tag.0)
    });
    cluster.nodes[&leader].answers[&tag.0]
}

#[test]
fn the_level_rises_when_the_last_member_is_upgraded() {
    for seed in 0..5 {
        upgraded(seed);
    }
}

#[test]
fn a_member_that_is_off_keeps_the_level_down() {
    let mut cluster = at_current_level(7);
    cluster.stop(&"n3".into());
    for name in ["n1", "n2"] {
        install(&mut cluster, &name.into(), Level::REHEARSED);
    }
    cluster.run(10_000);
    assert_eq!(cluster.node("n1").level(), Level::CURRENT);
    // It can come back with what it has.
    cluster.power_on(&"n3".into());
    cluster.commit(&"n3".into(), b"x");
}

#[test]
fn a_node_that_goes_back_alone_says_so_and_stops() {
    let mut cluster = upgraded(8);
    install(&mut cluster, &"n2".into(), Level::CURRENT);
    cluster.run_until("it stops", 20_000, |c| c.node("n2").halted.is_some());
    assert_eq!(
        cluster.node("n2").halted,
        Some(crate::api::reason::HaltCode::VersionTooOld)
    );
    // The others go on, and it comes back with the version that they have.
    cluster.commit(&"n1".into(), b"x");
    install(&mut cluster, &"n2".into(), Level::REHEARSED);
    cluster.converge();
}

/// It was off when the level rose, and got an older version meanwhile: it went on without a word but in its log, and understood
/// nothing of what the leader said.
#[test]
fn who_cannot_read_the_leaders_snapshot_says_so_and_stops() {
    let mut cluster = at_current_level(9);
    let late: NodeName = "n3".into();
    for name in ["n1", "n2"] {
        install(&mut cluster, &name.into(), Level::REHEARSED);
        cluster.run(2_000);
    }
    install(&mut cluster, &late, Level::REHEARSED);
    cluster.run_until("the record", 5_000, |c| {
        let leader = c.leader();
        leader.is_some_and(|leader| c.engine(&leader.0).roster.all_speak(Level::REHEARSED))
    });
    cluster.stop(&late);
    assert_eq!(cluster.node("n3").level(), Level::FIRST, "it has missed it");
    for _ in 0..40 {
        for _ in 0..60 {
            cluster.propose(&"n1".into(), &[0; 10]);
        }
        cluster.commit(&"n1".into(), b"x");
    }
    install(&mut cluster, &late, Level::CURRENT);
    cluster.run_until("it stops", 20_000, |c| c.node("n3").halted.is_some());
    assert_eq!(
        cluster.node("n3").halted,
        Some(crate::api::reason::HaltCode::VersionTooOld)
    );
}

#[test]
fn taken_back_first_every_node_can_have_the_older_version() {
    for seed in 10..15 {
        let mut cluster = upgraded(seed);
        cluster.commit(&"n1".into(), b"of the next level");
        assert_eq!(hold(&mut cluster, Some(Level::CURRENT)), Answer::Committed);
        cluster.run_until("the level before", 10_000, |c| all_at(c, Level::CURRENT));
        cluster.run(200);
        for name in names(3) {
            install(&mut cluster, &name, Level::CURRENT);
            cluster.commit(&name, b"of the level before");
        }
        cluster.converge();
        assert!(cluster.nodes.values().all(|node| node.halted.is_none()));
    }
}

#[test]
fn it_is_not_taken_back_while_somebody_is_away() {
    let mut cluster = upgraded(20);
    cluster.wait_leader();
    let away = names(3)
        .into_iter()
        .find(|name| cluster.leader().as_ref() != Some(name))
        .expect("two follow");
    cluster.stop(&away);
    cluster.run(3_000);
    let answer = hold(&mut cluster, Some(Level::CURRENT));
    assert_eq!(answer, Answer::Dropped { maybe: false });
}

#[test]
fn a_held_level_rises_only_when_it_is_let_go() {
    let mut cluster = upgraded(21);
    assert_eq!(hold(&mut cluster, Some(Level::CURRENT)), Answer::Committed);
    cluster.run(5_000);
    assert!(all_at(&cluster, Level::CURRENT));
    assert_eq!(hold(&mut cluster, None), Answer::Committed);
    cluster.run_until("it rises", 10_000, |c| all_at(c, Level::REHEARSED));
}

#[test]
fn there_is_nothing_below_the_first_level() {
    let mut cluster = at_current_level(23);
    // Until the leader has heard from everyone.
    cluster.run(2_000);
    for level in [Level::THIRD, Level::SECOND, Level::FIRST] {
        assert_eq!(hold(&mut cluster, Some(level)), Answer::Committed);
        cluster.run(2_000);
    }
    let below = Level(Level::FIRST.0 - 1);
    let answer = hold(&mut cluster, Some(below));
    assert_eq!(answer, Answer::Dropped { maybe: false });
    assert!(all_at(&cluster, Level::FIRST));
}

/// What was written at the higher level and reached the log after the way back is void on every node, whether it
/// could read it or not.
#[test]
fn what_is_under_way_when_the_level_sinks_is_void_everywhere() {
    let mut cluster = upgraded(22);
    let leader = cluster.wait_leader();
    let follower = names(3)
        .into_iter()
        .find(|name| *name != leader)
        .expect("two follow");
    assert_eq!(hold(&mut cluster, Some(Level::CURRENT)), Answer::Committed);
    let tag = Tag(77);
    cluster.step(
        &follower,
        EngineInput::Propose {
            tag,
            payload: b"late".to_vec(),
            level: Level::REHEARSED,
        },
    );
    cluster.run_until("an answer", 20_000, |c| {
        c.nodes[&follower].answers.contains_key(&tag.0)
    });
    let answer = cluster.nodes[&follower].answers[&tag.0];
    assert_eq!(answer, Answer::Dropped { maybe: false });
    cluster.converge();
    let is_late = |node: &cluster::TestNode| node.state.iter().any(|entry| entry == b"late");
    assert!(!cluster.nodes.values().any(is_late));
}

/// Seed 102039: a restarted node applied the change of the level and later changes of the members in one step, and so at another index.
#[test]
fn every_node_is_told_of_a_level_at_the_same_index() {
    let mut cluster = upgraded(1);
    let name = NodeName::from("n1");
    let node = cluster.nodes.get_mut(&name).expect("known node");
    let before = std::mem::take(&mut node.levels_since);
    install(&mut cluster, &name, Level::REHEARSED);
    cluster.run(2_000);
    assert_eq!(cluster.node("n1").levels_since, before);
}
