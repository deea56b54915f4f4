//! Servers that are shut down one after the other: the last one serves on, and nobody goes on without it.

use super::*;
use crate::api::members::{MemberChange, MemberRole};
use crate::base::ids::{Boot, NodeName, Tag};
use crate::engine::tests::cluster::{Answer, names};
use crate::engine::{Blocked, EngineInput};

/// The vote of the last life that this leader has committed.
fn demote(cluster: &Cluster, leader: &NodeName, name: &NodeName) -> MemberChange {
    let (_, record) = cluster
        .engine(&leader.0)
        .roster
        .by_name(name)
        .expect("a member");
    let life = record.incarnation.expect("it has started");
    MemberChange::Demote {
        name: name.clone(),
        boot: life.boot,
        session: Some(life.session),
    }
}

/// Three voters of which one has been shut down; the leader, the other one and the one that is off.
fn two_of_three(seed: u64) -> (Cluster, NodeName, NodeName, NodeName) {
    let mut cluster = Cluster::started(3, seed);
    cluster.fence_ms = None;
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"all");
    cluster.converge();
    let mut others = names(3).into_iter().filter(|name| *name != leader);
    let (next, off) = (others.next().expect("three"), others.next().expect("three"));
    cluster.stop(&off);
    cluster.run(3_000);
    (cluster, leader, next, off)
}

#[test]
fn the_last_of_three_goes_on_alone_and_the_others_get_their_votes_back() {
    for seed in 0..20 {
        let (mut cluster, last, next, off) = two_of_three(seed);
        for gone in [&off, &next] {
            cluster.change(&demote(&cluster, &last, gone));
        }
        cluster.stop(&next);
        cluster.run(5_000);
        cluster.commit(&last, b"alone");
        cluster.stop(&last);
        cluster.power_on(&next);
        cluster.run(3_000);
        let waits = Blocked::WaitingForPeer { peer: last.clone() };
        assert_eq!(cluster.nodes[&next].blocked, [waits], "seed {seed}");
        cluster.stop(&next);
        cluster.power_on(&last);
        cluster.run_until("it leads alone", 5_000, |c| c.is_alone(&last));
        for name in [&off, &next] {
            cluster.power_on(name);
            let (on, of) = (last.0.clone(), name.0.clone());
            cluster.run_until("its vote", 10_000, move |c| {
                c.role(&on, &of) == Some(MemberRole::Voter)
            });
        }
        cluster.commit(&next, b"together");
        cluster.converge();
    }
}

/// Its device had only cut it off from its disks, or an operator had vouched for it: its daemon was started once more in the boot that counted
/// as over, and its vote was never taken back.
#[test]
fn a_fenced_boot_is_over_with_all_its_sessions() {
    let (mut cluster, last, next, fenced) = two_of_three(50);
    let boot = Boot(cluster.nodes[&fenced].boot);
    let before = demote(&cluster, &last, &fenced);
    cluster.start_daemon(&fenced);
    cluster.run(2_000);
    cluster.stop(&fenced);
    cluster.run(3_000);
    // Of who left in good order the later start tells that it is back.
    let (tag, change) = (Tag(u64::MAX), before);
    cluster.step(&last, EngineInput::ChangeMembers { tag, change });
    let refused = Some(&Answer::Dropped { maybe: false });
    assert_eq!(cluster.nodes[&last].answers.get(&tag.0), refused);
    cluster.change(&MemberChange::Demote {
        name: fenced,
        boot,
        session: None,
    });
    cluster.change(&demote(&cluster, &last, &next));
    cluster.stop(&next);
    cluster.run(5_000);
    cluster.commit(&last, b"alone");
}

/// Whoever is off has not heard that the votes went, and the other one may have died before it applied that.
#[test]
fn those_that_gave_their_votes_back_do_not_go_on_without_the_last_one() {
    for seed in 0..100_u64 {
        let (mut cluster, last, next, off) = two_of_three(1_000 + seed);
        cluster.disk_ms = 1 + seed % 9;
        for (gone, tag) in [(&off, Tag(u64::MAX)), (&next, Tag(u64::MAX - 1))] {
            let change = demote(&cluster, &last, gone);
            cluster.step(&last, EngineInput::ChangeMembers { tag, change });
            cluster.run(seed % 23);
        }
        cluster.stop(&next);
        cluster.isolate(&last);
        cluster.power_on(&next);
        cluster.power_on(&off);
        // The harness ends the test if two logs differ, or a term has two leaders.
        for n in 0..20_u8 {
            for name in names(3) {
                cluster.propose(&name, &[n, 1]);
            }
            cluster.run(300);
        }
        cluster.heal();
        cluster.run(5_000);
        let leader = cluster.wait_leader();
        cluster.commit(&leader, b"after");
        cluster.converge();
    }
}

/// Who wins with the entry that takes its own vote back commits that entry: it would lead without a lease for ever.
#[test]
fn a_leader_that_lost_its_vote_hands_over() {
    for seed in 0..40_u64 {
        let (mut cluster, last, next, off) = two_of_three(2_000 + seed);
        cluster.change(&demote(&cluster, &last, &off));
        let change = demote(&cluster, &last, &next);
        let tag = Tag(u64::MAX);
        cluster.step(&last, EngineInput::ChangeMembers { tag, change });
        cluster.run(1 + seed % 10);
        for name in [&last, &next] {
            cluster.stop(name);
        }
        for name in [&next, &last] {
            cluster.power_on(name);
        }
        cluster.run_until("a leader that may act", 20_000, |c| {
            let has_lease = |name: &&NodeName| c.engine(&name.0).leader_lease_until().is_some();
            [&last, &next].iter().any(has_lease)
        });
    }
}

/// The leader lives, and its links work: only its lease tells that it has lost its majority.
#[test]
fn who_has_no_vote_hears_that_its_leader_has_lost_its_majority() {
    let mut cluster = Cluster::started(2, 5);
    cluster.fence_ms = None;
    let leader = cluster.wait_leader();
    let remote = NodeName::from("n3");
    cluster.change(&MemberChange::AddLearner {
        name: remote.clone(),
        addresses: vec!["n3:1".into(), "n3:2".into()],
        promote: false,
    });
    let identity = cluster.joiner(3);
    cluster.add_disk(&remote, identity);
    cluster.power_on(&remote);
    let knows = |c: &Cluster| c.engine("n3").leader().is_some();
    cluster.run_until("the leader", 10_000, knows);
    cluster.run(2_000);
    assert!(knows(&cluster));
    let other = names(2).into_iter().find(|name| *name != leader);
    let other = other.expect("two voters");
    cluster.stop(&other);
    let took = cluster.run_until("no leader", 10_000, |c| !knows(c));
    assert!(took <= 3 * cluster.settings.detection_ms, "{took}");
    cluster.power_on(&other);
    cluster.run_until("a leader again", 10_000, knows);
}

#[test]
fn who_lost_its_vote_while_it_was_away_has_the_log_soon_after_its_return() {
    let mut cluster = Cluster::started(3, 11);
    let leader = cluster.wait_leader();
    let gone = names(3)
        .into_iter()
        .find(|name| *name != leader)
        .expect("another one");
    cluster.stop(&gone);
    // All of this is under way to it, and lost.
    for number in 0..60_u8 {
        cluster.propose(&leader, &[number]);
        cluster.run(10);
    }
    cluster.change(&demote(&cluster, &leader, &gone));
    cluster.commit(&leader, b"last");
    cluster.power_on(&gone);
    cluster.run_until("the whole log", 2_000, |cluster| {
        cluster.has_state(&gone, b"last")
    });
}

/// The others were about to remove the very node that is left: by its own log it would have removed itself, and with it the last disk.
#[test]
fn who_goes_on_alone_does_not_carry_out_its_own_removal() {
    let mut cluster = Cluster::started(3, 18);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"kept");
    cluster.run(2_000);
    let mut others = names(3);
    others.retain(|name| *name != leader);
    let (last, other) = (others[0].clone(), others[1].clone());
    let change = MemberChange::Remove {
        name: last.clone(),
        is_off: false,
    };
    let tag = Tag(901);
    cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
    let own = last.clone();
    cluster.run_until("the entry is there", 1_000, move |c| {
        c.engine(&own.0).consensus.has_configuration_above()
    });
    cluster.stop(&leader);
    cluster.stop(&other);
    cluster.run(3_000);
    let lineage = crate::base::ids::Lineage(8);
    let off = vec![leader, other];
    cluster.step(&last, EngineInput::Force { lineage, off });
    for _ in 0..2 {
        let own = last.clone();
        cluster.run_until("alone", 2_000, move |c| c.leader() == Some(own.clone()));
        cluster.stop(&last);
        cluster.power_on(&last);
    }
    assert!(cluster.has_state(&last, b"kept"));
}

/// Another server was being let in when all but one were lost: it was a member of the new lineage, of which it had never heard.
#[test]
fn who_goes_on_alone_does_not_let_in_whom_the_others_were_about_to() {
    let mut cluster = Cluster::started(3, 19);
    let leader = cluster.wait_leader();
    cluster.run(2_000);
    let mut off = names(3);
    off.retain(|name| *name != leader);
    let last = off.remove(0);
    let change = MemberChange::AddLearner {
        name: "n4".into(),
        addresses: vec!["n4:1".into()],
        promote: true,
    };
    let tag = Tag(902);
    cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
    let own = last.clone();
    cluster.run_until("the entry is there", 1_000, move |c| {
        c.engine(&own.0).consensus.has_configuration_above()
    });
    off.push(leader);
    for name in &off {
        cluster.stop(name);
    }
    cluster.run(3_000);
    let lineage = crate::base::ids::Lineage(8);
    cluster.step(&last, EngineInput::Force { lineage, off });
    cluster.run_until("alone", 2_000, |c| c.leader().as_ref() == Some(&last));
    cluster.commit(&last, b"alone");
    let members = cluster.engine(&last.0).members();
    let names: Vec<&NodeName> = members.iter().map(|member| &member.name).collect();
    assert_eq!(names, [&last]);
}

/// A majority is lost, and an operator has to choose between two: by the last entries, not by what is applied, nor by the lengths.
#[test]
fn the_last_entry_tells_which_survivor_has_what_was_acknowledged() {
    let mut cluster = Cluster::started(3, 20);
    let former = cluster.wait_leader();
    cluster.commit(&former, b"all");
    cluster.converge();
    cluster.isolate(&former);
    // Nobody else ever gets these.
    for number in 0..20_u8 {
        cluster.propose(&former, &[number]);
    }
    let others: Vec<NodeName> = names(3)
        .into_iter()
        .filter(|name| *name != former)
        .collect();
    cluster.run_until("another leader", 10_000, |c| {
        c.leader().is_some_and(|leader| others.contains(&leader))
    });
    let leader = cluster.leader().expect("just seen");
    cluster.commit(&leader, b"acknowledged");
    // It dies before the other one hears that this is committed.
    cluster.stop(&leader);
    let heir = others.iter().find(|name| **name != leader).expect("two");
    assert!(!cluster.has_state(heir, b"acknowledged"));
    let [ahead, behind] = [heir, &former].map(|name| cluster.engine(&name.0));
    assert!(
        ahead.last_entry().1 < behind.last_entry().1,
        "it is shorter"
    );
    assert!(ahead.last_entry() > behind.last_entry());
    let (lineage, off) = (crate::base::ids::Lineage(8), vec![former.clone(), leader]);
    cluster.stop(&former);
    cluster.run(3_000);
    cluster.step(heir, EngineInput::Force { lineage, off });
    cluster.run_until("its state", 2_000, |c| c.has_state(heir, b"acknowledged"));
}
