//! Holes that a careless version has, each shown to be closed, and to be open without the rule that closes it.

use super::*;
use crate::api::members::{MemberChange, MemberRole};
use crate::base::ids::{Lineage, NodeName, Tag};
use crate::base::seeded::{Bug, Careless};
use crate::engine::tests::cluster::{Answer, names};
use crate::engine::{Blocked, EngineInput, Settings};

/// The two that are not this one.
fn others(of: &NodeName) -> (NodeName, NodeName) {
    let mut rest = names(3).into_iter().filter(|name| name != of);
    let mut next = || rest.next().expect("three nodes");
    (next(), next())
}

/// One voter has just proposed the vote of a second one, which weighs more, so that it would be the first to fence.
fn second_voter_proposed(seed: u64) -> (Cluster, NodeName, NodeName) {
    let (first, second): (NodeName, NodeName) = ("n1".into(), "n2".into());
    let mut cluster = Cluster::started(1, seed);
    cluster.wait_leader();
    cluster.disk_ms = 8;
    cluster.change(&MemberChange::AddLearner {
        name: second.clone(),
        addresses: vec!["n2:1".into(), "n2:2".into()],
        promote: true,
    });
    let identity = cluster.joiner(2);
    cluster.add_disk(&second, identity);
    cluster.power_on(&second);
    for (name, own_weight, peer_weight) in [(&first, 0, 10), (&second, 10, 0)] {
        let settings = Settings {
            own_weight,
            peer_weight,
            ..cluster.settings
        };
        cluster.step(name, EngineInput::Settings(settings));
    }
    cluster.run_until("the learner", 10_000, |c| {
        c.role("n1", "n2") == Some(MemberRole::Learner)
    });
    cluster.run_until("the vote on its way", 10_000, |c| {
        c.engine("n1").consensus.has_configuration_above()
    });
    (cluster, first, second)
}

/// A change of voters takes effect when it is applied: the entry behind it may be committed by the old voters alone. The
/// new one, which has heard of its vote and not of that entry, must not go on.
#[test]
fn a_voter_added_and_the_next_entry_committed_by_the_old_set_alone() {
    let mut reached = 0;
    for seed in 0..40 {
        let (mut cluster, first, second) = second_voter_proposed(740 + seed);
        let vote = cluster.engine("n1").consensus.log().last();
        let commit = |c: &Cluster, name| c.engine(name).consensus.log().hard_state().commit;
        let last = |c: &Cluster, name| c.engine(name).consensus.log().last();
        cluster.run_until("its vote there", 1_000, |c| last(c, "n2") >= vote);
        if commit(&cluster, "n1") >= vote {
            // The next entry would need both.
            continue;
        }
        cluster.cut.insert((first.clone(), second.clone()));
        cluster.commit(&first, b"next");
        cluster.run(20);
        cluster.heal();
        cluster.run_until("it knows", 1_000, |c| commit(c, "n2") >= vote);
        cluster.isolate(&second);
        if last(&cluster, "n2") > vote {
            // It has that entry as well.
            continue;
        }
        reached += 1;
        cluster.run(12_000);
        let goes_on = cluster.is_alone(&second);
        assert!(!goes_on, "seed {seed}: it goes on without that entry");
        cluster.heal();
        cluster.run_until("the entry", 10_000, |c| c.has_state(&second, b"next"));
    }
    assert!(reached > 3, "reached {reached} times");
}

#[test]
#[should_panic = "it goes on without that entry"]
fn without_r2_the_new_voter_goes_on_without_that_entry() {
    let _bug = Careless::with(Bug::AlwaysEligible);
    a_voter_added_and_the_next_entry_committed_by_the_old_set_alone();
}

/// The second voter is cut off after so many milliseconds. Gives the cluster and the entries that were acknowledged.
fn second_voter_cut_off_after(ms: u64) -> (Cluster, Vec<Vec<u8>>) {
    let (mut cluster, first, second) = second_voter_proposed(700 + ms);
    let mut tags = Vec::new();
    for number in 0..ms + 40 {
        if number == ms {
            cluster.isolate(&second);
        }
        if number % 8 == 0 {
            let payload = number.to_be_bytes().to_vec();
            tags.push((cluster.propose(&first, &payload), payload));
        }
        cluster.run(1);
    }
    cluster.run(12_000);
    let answers = &cluster.nodes[&first].answers;
    let is_committed = |tag: &u64| answers.get(tag) == Some(&Answer::Committed);
    let acknowledged = tags.into_iter().filter(|(tag, _)| is_committed(tag));
    let acknowledged = acknowledged.map(|(_, payload)| payload).collect();
    (cluster, acknowledged)
}

#[test]
fn a_new_voter_that_is_cut_off_at_any_moment_loses_nothing() {
    let (mut first_alone, mut second_went_on) = (0, 0);
    for ms in (0..300).step_by(5) {
        let (cluster, acknowledged) = second_voter_cut_off_after(ms);
        match cluster.leader() {
            Some(leader) if leader.0 == "n2" => second_went_on += 1,
            _ => first_alone += 1,
        }
        if let Some(leader) = cluster.leader() {
            for payload in &acknowledged {
                assert!(
                    cluster.has_state(&leader, payload),
                    "{ms} ms: {leader} goes on without an acknowledged entry"
                );
            }
        }
    }
    // Both sides of the race were there.
    assert!(
        first_alone > 0 && second_went_on > 0,
        "{first_alone} and {second_went_on}"
    );
}

/// The two that are left are a pair by their configuration, but a third may still vote by its own.
#[test]
fn a_removal_committed_but_not_applied_on_the_removed() {
    for seed in 0..10 {
        let mut cluster = Cluster::started(3, 800 + seed);
        let leader = cluster.wait_leader();
        cluster.run(1_000);
        let (removed, left) = others(&leader);
        cluster.isolate(&removed);
        cluster.change(&MemberChange::Remove {
            name: removed.clone(),
            is_off: false,
        });
        cluster.run(500);
        assert_eq!(cluster.role(&left.0, &removed.0), None, "seed {seed}");
        cluster.stop(&leader);
        cluster.heal();
        cluster.run(15_000);
        assert_eq!(cluster.leader(), None, "seed {seed}: one goes on");
        assert_eq!(cluster.nodes[&left].fence_requests, 0, "seed {seed}");
        assert_eq!(cluster.nodes[&removed].fence_requests, 0, "seed {seed}");
        cluster.power_on(&leader);
        let name = left.clone();
        cluster.run_until("a pair", 10_000, move |c| {
            let roster = &c.engine(&name.0).roster;
            roster.departing.is_empty() && roster.pair.is_some()
        });
        assert!(
            cluster.nodes[&removed]
                .engine
                .as_ref()
                .is_none_or(|e| e.leads().is_none())
        );
    }
}

#[test]
#[should_panic = "one goes on"]
fn without_r2_one_goes_on_beside_the_removed() {
    let _bug = Careless::with(Bug::AlwaysEligible);
    a_removal_committed_but_not_applied_on_the_removed();
}

/// The leader believes in a pair, of which the other half has never heard.
#[test]
fn a_witness_removed_while_one_node_lacks_the_entry() {
    for seed in 0..10 {
        let mut cluster = Cluster::started(3, 820 + seed);
        let leader = cluster.wait_leader();
        cluster.run(1_000);
        let (witness, lacks) = others(&leader);
        cluster.isolate(&lacks);
        cluster.change(&MemberChange::Remove {
            name: witness.clone(),
            is_off: false,
        });
        assert_eq!(
            cluster.role(&lacks.0, &witness.0),
            Some(MemberRole::Voter),
            "seed {seed}"
        );
        let before = cluster.nodes[&leader].fence_requests;
        cluster.heal();
        cluster.isolate(&leader);
        cluster.run(10_000);
        let requests = cluster.nodes[&leader].fence_requests;
        assert_eq!(requests, before, "seed {seed}: it fences the other half");
        cluster.heal();
        cluster.run_until("a leader", 10_000, |c| c.leader().is_some());
        let now_leads = cluster.wait_leader();
        cluster.commit(&now_leads, b"after");
        cluster.run(3_000);
        for name in [&leader, &lacks] {
            assert!(cluster.has_state(name, b"after"), "seed {seed}: {name}");
            assert_eq!(cluster.role(&name.0, &witness.0), None, "seed {seed}");
        }
    }
}

#[test]
#[should_panic = "it fences the other half"]
fn without_r2_it_fences_who_may_lead_with_the_witness() {
    let _bug = Careless::with(Bug::AlwaysEligible);
    a_witness_removed_while_one_node_lacks_the_entry();
}

/// Seed 201874: a server had died a moment ago, and was not lost yet. With the witness removed nobody was left to have a quorum with.
#[test]
fn who_died_a_moment_ago_is_not_counted_on() {
    let mut cluster = Cluster::started(3, 831);
    let leader = cluster.wait_leader();
    let mut others = names(3);
    others.retain(|name| *name != leader);
    cluster.run(2_000);
    cluster.stop(&others[0]);
    cluster.run(cluster.settings.detection_ms * 7 / 10);
    let change = MemberChange::Remove {
        name: others[1].clone(),
        is_off: false,
    };
    let tag = Tag(901);
    cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
    cluster.run(3_000);
    let role = cluster.role(&leader.0, &others[1].0);
    assert_eq!(role, Some(MemberRole::Voter));
    cluster.commit(&leader, b"after");
}

/// Two removals asked for at once: each would have left a quorum by itself.
#[test]
fn the_second_of_two_removals_does_not_take_the_quorum() {
    let mut cluster = Cluster::started(4, 830);
    let leader = cluster.wait_leader();
    let others: Vec<NodeName> = names(4)
        .into_iter()
        .filter(|name| *name != leader)
        .collect();
    cluster.stop(&others[0]);
    cluster.run(5_000);
    for (tag, name) in (901..).zip(&others[1..]) {
        let change = MemberChange::Remove {
            name: name.clone(),
            is_off: false,
        };
        let tag = Tag(tag);
        cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
    }
    cluster.run(10_000);
    assert_eq!(cluster.role(&leader.0, &others[1].0), None);
    assert_eq!(
        cluster.role(&leader.0, &others[2].0),
        Some(MemberRole::Voter)
    );
    cluster.commit(&leader, b"after");
}

/// The operator's word against the disk of the one that went on: two lineages, which never become one.
#[test]
fn force_on_one_side_while_the_disk_of_the_other_leads_alone() {
    force_beside_a_survivor(Lineage(99));
}

/// R7: under the old name of the log both would lead in it.
#[test]
#[should_panic = "two leaders in term"]
fn without_a_new_lineage_both_lead_in_one_log() {
    force_beside_a_survivor(Lineage(7));
}

fn force_beside_a_survivor(lineage: Lineage) {
    let mut cluster = Cluster::started(2, 840);
    let survivor = cluster.wait_leader();
    cluster.commit(&survivor, b"both");
    cluster.run(2_000);
    let dead = names(2)
        .into_iter()
        .find(|name| *name != survivor)
        .expect("two nodes");
    cluster.stop(&dead);
    let name = survivor.clone();
    cluster.run_until("the survivor", 10_000, move |c| {
        c.engine(&name.0).roster.voters().len() == 1 && c.leader() == Some(name.clone())
    });
    cluster.commit(&survivor, b"alone");
    cluster.stop(&survivor);
    // The other comes back, and the operator believes that the survivor is gone for good.
    cluster.power_on(&dead);
    cluster.run(3_000);
    let force = EngineInput::Force {
        lineage,
        off: vec![survivor.clone()],
    };
    cluster.step(&dead, force);
    let name = dead.clone();
    cluster.run_until("alone", 3_000, move |c| c.leader() == Some(name.clone()));
    cluster.commit(&dead, b"forced");
    // It was not: its disk leads alone, too.
    cluster.power_on(&survivor);
    cluster.run(10_000);
    for (name, own, foreign) in [
        (&survivor, b"alone".as_slice(), b"forced".as_slice()),
        (&dead, b"forced", b"alone"),
    ] {
        let node = &cluster.nodes[name];
        let is_refused = |blocked: &Blocked| matches!(blocked, Blocked::OtherLineage { .. });
        assert!(
            node.blocked.iter().any(is_refused),
            "{}",
            cluster.describe()
        );
        assert!(cluster.has_state(name, own) && !cluster.has_state(name, foreign));
        assert_eq!(cluster.engine(&name.0).roster.voters().len(), 1);
    }
    assert_ne!(
        cluster.engine("n1").lineage(),
        cluster.engine("n2").lineage()
    );
}

/// Answers and heartbeats that are seconds old give nobody a lease.
#[test]
fn a_frozen_host_that_wakes_with_heartbeats_in_its_buffers() {
    for seed in 0..10 {
        for is_leader in [false, true] {
            let mut cluster = Cluster::started(3, 860 + seed);
            let leader = cluster.wait_leader();
            cluster.run(2_000);
            let frozen = if is_leader {
                leader.clone()
            } else {
                others(&leader).0
            };
            // It has just asked the others whether they are there: their answers wait for it, too.
            let name = frozen.clone();
            let asked = cluster.engine(&name.0).contacts.next_probe();
            cluster.run_until("a question", 1_000, move |c| {
                c.engine(&name.0).contacts.next_probe() != asked
            });
            cluster.nodes.get_mut(&frozen).expect("known").is_frozen = true;
            cluster.run(5_000);
            let name = frozen.clone();
            cluster.thaw(&frozen, move |c| {
                let engine = c.engine(&name.0);
                let until = engine.lease_until().unwrap_or_default();
                assert!(
                    until <= c.now,
                    "seed {seed}, leader {is_leader}: a lease until {until} at {}",
                    c.now
                );
            });
            cluster.run(3_000);
            let now_leads = cluster.wait_leader();
            cluster.commit(&now_leads, b"after");
            cluster.converge();
        }
    }
}

/// By its clock the lease lasts still; a hypervisor may have made up only a part of the time.
#[test]
fn who_notices_a_long_pause_distrusts_its_lease() {
    for (pause_ms, is_trusted) in [(300, true), (700, false)] {
        for is_leader in [false, true] {
            let mut cluster = Cluster::started(3, 870);
            let leader = cluster.wait_leader();
            cluster.run(2_000);
            let frozen = if is_leader {
                leader.clone()
            } else {
                others(&leader).0
            };
            let name = frozen.clone();
            cluster.run_until("a fresh lease", 1_000, move |c| {
                c.engine(&name.0).lease_until() > Some(c.now.plus(750))
            });
            cluster.nodes.get_mut(&frozen).expect("known").is_frozen = true;
            cluster.run(pause_ms);
            let has_lease = |c: &Cluster| c.engine(&frozen.0).lease_until() > Some(c.now);
            // An agent's result may be the first thing that it takes in.
            let now = cluster.now;
            let host = cluster.nodes.get_mut(&frozen).expect("known");
            host.engine.as_mut().expect("running").notice_pause(now);
            assert_eq!(has_lease(&cluster), is_trusted, "{pause_ms}, {is_leader}");
            cluster.thaw(&frozen, |_| {});
            assert_eq!(has_lease(&cluster), is_trusted, "{pause_ms}, {is_leader}");
            cluster.run(1_000);
            assert!(has_lease(&cluster), "{pause_ms}, {is_leader}");
        }
    }
}

#[test]
#[should_panic = "a lease until"]
fn without_their_age_old_answers_give_it_a_lease() {
    let _bug = Careless::with(Bug::LateAnswerCounts);
    a_frozen_host_that_wakes_with_heartbeats_in_its_buffers();
}

/// The number of its start was too low once, and then no more: it was let in again with a log that lacked what had been acknowledged.
#[test]
fn an_earlier_state_of_a_disk_is_refused_for_good() {
    let mut cluster = Cluster::started(3, 41);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"before");
    cluster.converge();
    let others = names(3).into_iter().filter(|name| *name != leader);
    let [away, restored] =
        <[NodeName; 2]>::try_from(others.collect::<Vec<_>>()).expect("two follow");
    let kept = cluster.nodes[&restored].disk.clone();
    for _ in 0..2 {
        cluster.stop(&restored);
        cluster.power_on(&restored);
        cluster.run(3_000);
    }
    cluster.converge();
    cluster.stop(&away);
    cluster.commit(&leader, b"acknowledged");
    cluster.converge();
    cluster.stop(&leader);
    cluster.stop(&restored);
    cluster.nodes.get_mut(&restored).expect("known node").disk = kept;
    cluster.power_on(&away);
    for _ in 0..4 {
        cluster.power_on(&restored);
        cluster.run(10_000);
        assert_eq!(cluster.leader(), None);
        cluster.stop(&restored);
    }
}

/// A copy of its disk ran in its place for a moment, and took an entry for it: the original has never promised that one, and may not vote
/// beside whoever lacks it, too, however often it is started.
#[test]
fn who_was_represented_by_a_copy_is_refused_for_good() {
    let mut cluster = Cluster::started(3, 42);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"before");
    cluster.converge();
    let others = names(3).into_iter().filter(|name| *name != leader);
    let [away, copied] = <[NodeName; 2]>::try_from(others.collect::<Vec<_>>()).expect("two follow");
    cluster.stop(&copied);
    let original = cluster.nodes[&copied].disk.clone();
    cluster.power_on(&copied);
    cluster.run(3_000);
    cluster.converge();
    cluster.stop(&away);
    cluster.commit(&leader, b"acknowledged");
    cluster.stop(&leader);
    cluster.stop(&copied);
    cluster.nodes.get_mut(&copied).expect("known node").disk = original;
    cluster.power_on(&away);
    for _ in 0..4 {
        cluster.power_on(&copied);
        cluster.run(10_000);
        assert_eq!(cluster.leader(), None);
        cluster.stop(&copied);
    }
}

/// A disk that was put back to an earlier state has forgotten what it promised since.
#[test]
fn an_earlier_state_of_a_disk_takes_part_in_nothing_any_more() {
    let mut cluster = Cluster::started(3, 40);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"before");
    cluster.converge();
    let name = names(3)
        .into_iter()
        .find(|name| *name != leader)
        .expect("two follow");
    let kept = cluster.nodes[&name].disk.clone();
    for n in 0..5_u8 {
        cluster.commit(&leader, &[n]);
    }
    cluster.converge();
    cluster.stop(&name);
    cluster.nodes.get_mut(&name).expect("known node").disk = kept;
    for _ in 0..2 {
        cluster.power_on(&name);
        cluster.run_until("its refusal", 10_000, |c| {
            !c.nodes[&name].blocked.is_empty()
        });
        cluster.commit(&leader, b"without it");
        assert!(!cluster.has_state(&name, b"without it"));
        cluster.stop(&name);
    }
}
