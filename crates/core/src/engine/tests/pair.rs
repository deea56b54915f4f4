use super::*;
use crate::api::members::{MemberChange, MemberRole};
use crate::base::ids::NodeName;
use crate::engine::tests::cluster::names;
use crate::engine::{Blocked, ContactState, EngineInput, PairFencing};

fn settled(seed: u64) -> (Cluster, NodeName, NodeName) {
    let mut cluster = Cluster::started(2, seed);
    let leader = cluster.wait_leader();
    cluster.commit(&leader, b"one");
    cluster.run(2_000);
    let other = names(2).into_iter().find(|name| *name != leader).unwrap();
    (cluster, leader, other)
}

#[test]
fn both_cold_start_meet_and_go_on() {
    for seed in 0..10 {
        let mut cluster = Cluster::started(2, seed);
        let took = cluster.run_until("a leader", 5_000, |c| c.leader().is_some());
        assert!(took < 2_500, "seed {seed}: {took}");
        cluster.run(1_000);
        let leader = cluster.leader().unwrap();
        assert!(
            cluster.nodes[&leader]
                .engine
                .as_ref()
                .unwrap()
                .roster
                .pair
                .is_some()
        );
    }
}

/// It had lost its peer, and froze before it was its turn to have that one powered off.
#[test]
fn who_stood_still_does_not_fence_for_a_loss_that_is_over() {
    for seed in 0..10 {
        let (mut cluster, _, _) = settled(900 + seed);
        // No device works, or the other one would end it; of equals the second one waits.
        cluster.fence_ms = None;
        let name = names(2).remove(1);
        cluster.isolate(&name);
        let waits = name.clone();
        cluster.run_until("the loss", 3_000, move |c| {
            let seen = c.nodes[&waits].contact.values().next();
            matches!(seen, Some(ContactState::Lost { .. }))
        });
        assert_eq!(cluster.nodes[&name].fence_requests, 0);
        cluster.nodes.get_mut(&name).expect("known").is_frozen = true;
        cluster.run(8_000);
        cluster.heal();
        cluster.run(500);
        cluster.thaw(&name, |_| {});
        cluster.run(3_000);
        assert_eq!(cluster.nodes[&name].fence_requests, 0, "seed {seed}");
    }
}

#[test]
fn the_survivor_goes_on_only_after_the_fencing_is_confirmed() {
    for seed in 0..20 {
        let (mut cluster, leader, other) = settled(200 + seed);
        let (dead, survivor) = if seed % 2 == 0 {
            (leader, other)
        } else {
            (other, leader)
        };
        cluster.stop(&dead);
        cluster.run_until("the request", 4_000, |c| {
            c.nodes[&survivor].fence_requests == 1
        });
        cluster.run(400);
        assert_ne!(
            cluster.leader(),
            Some(survivor.clone()),
            "seed {seed}: not before the verdict"
        );
        let name = survivor.clone();
        let took = cluster.run_until("the takeover", 1_000, move |c| {
            c.leader() == Some(name.clone())
        });
        assert!(took < 250, "seed {seed}: {took}");
        cluster.run_until("dispatch", 100, |c| {
            c.nodes[&survivor].dispatch_ready
                == c.nodes[&survivor]
                    .engine
                    .as_ref()
                    .unwrap()
                    .leads()
                    .map(|t| t.0)
        });
        cluster.commit(&survivor, b"alone");
        // The peer comes back by itself.
        cluster.power_on(&dead);
        let (on, of) = (survivor.0.clone(), dead.0.clone());
        cluster.run_until("the peer's vote", 10_000, move |c| {
            c.role(&on, &of) == Some(MemberRole::Voter)
        });
        cluster.converge();
        assert!(cluster.has_state(&dead, b"alone"));
        cluster.run(2_000);
        // And the pair works again, the other way round.
        cluster.stop(&survivor);
        let name = dead.clone();
        cluster.run_until("the other takeover", 8_000, move |c| {
            c.leader() == Some(name.clone())
        });
    }
}

#[test]
fn failed_fencing_never_gives_quorum() {
    let (mut cluster, leader, other) = settled(31);
    cluster.fence_ms = None;
    cluster.stop(&leader);
    cluster.run(30_000);
    assert!(cluster.leader().is_none());
    assert!(cluster.nodes[&other].fence_requests >= 3);
    assert!(
        cluster.nodes[&other].fence_requests < 10,
        "with growing waits"
    );
    cluster.fence_ms = Some(300);
    cluster.run_until("the takeover", 70_000, |c| {
        c.leader() == Some(other.clone())
    });
}

#[test]
fn contact_cancels_the_episode() {
    let (mut cluster, leader, other) = settled(32);
    // The device says off but nothing happens, and the link comes back meanwhile.
    cluster.fence_lies = true;
    cluster.fence_ms = Some(2_000);
    cluster.isolate(&leader);
    cluster.run_until("a request", 5_000, |c| {
        c.nodes[&leader].fence_requests + c.nodes[&other].fence_requests > 0
    });
    cluster.heal();
    cluster.run(5_000);
    assert_eq!(cluster.role("n1", "n2"), Some(MemberRole::Voter));
    assert_eq!(cluster.role("n2", "n1"), Some(MemberRole::Voter));
    let now_leads = cluster.wait_leader();
    cluster.commit(&now_leads, b"together");
    cluster.converge();
}

/// Seed 1807 of pairs: its last answers came after its power had been read as off, and its device was said to lie.
#[test]
fn what_a_fenced_peer_had_answered_before_disproves_nothing() {
    for seed in 0..10 {
        let (mut cluster, _, other) = settled(1_807 + seed);
        cluster.fence_ms = Some(100);
        cluster.held_back = Some(other);
        // Either may be the one that goes on.
        cluster.run_until("a takeover", 10_000, |c| {
            let mut roles = c.nodes.values().flat_map(|node| node.roles.values());
            roles.any(|role| *role == MemberRole::Returning)
        });
        cluster.let_go();
        cluster.run(2_000);
        let disproved: usize = cluster.nodes.values().map(|node| node.disproved).sum();
        assert_eq!(disproved, 0, "seed {seed}");
    }
}

#[test]
fn a_lying_device_is_noticed() {
    let (mut cluster, leader, other) = settled(33);
    // The host is paused, and its device says off without doing anything.
    cluster.fence_lies = true;
    cluster.nodes.get_mut(&other).unwrap().is_frozen = true;
    let name = leader.clone();
    cluster.run_until("a takeover", 10_000, move |c| {
        c.nodes[&name]
            .roles
            .values()
            .any(|role| *role == MemberRole::Returning)
    });
    cluster.nodes.get_mut(&other).unwrap().is_frozen = false;
    cluster.run(2_000);
    assert!(cluster.nodes[&leader].disproved > 0);
    assert_eq!(
        cluster.nodes[&leader].roles[&other],
        MemberRole::Returning,
        "a ghost does not come back"
    );
    assert!(
        cluster.nodes[&other]
            .engine
            .as_ref()
            .unwrap()
            .leads()
            .is_none()
    );
}

#[test]
fn a_cut_kills_one_of_the_two_only() {
    for seed in 0..20 {
        let (mut cluster, leader, other) = settled(400 + seed);
        cluster.isolate(&leader);
        cluster.run(8_000);
        let alive: Vec<_> = cluster
            .nodes
            .iter()
            .filter(|(_, node)| node.engine.is_some())
            .collect();
        assert_eq!(alive.len(), 1, "seed {seed}");
        assert_eq!(cluster.leader().as_ref(), Some(alive[0].0));
        // Equal weights: the greater name waited.
        assert_eq!(alive[0].0.0, "n1");
        let _ = &other;
    }
}

#[test]
fn the_node_with_more_weight_survives() {
    let (mut cluster, leader, other) = settled(34);
    for (name, own, peer) in [("n1", 0, 10), ("n2", 10, 0)] {
        let settings = crate::engine::Settings {
            own_weight: own,
            peer_weight: peer,
            ..cluster.settings
        };
        cluster.step(&name.into(), crate::engine::EngineInput::Settings(settings));
    }
    let _ = other;
    cluster.isolate(&leader);
    cluster.run(8_000);
    assert_eq!(cluster.leader(), Some("n2".into()));
}

#[test]
fn a_node_that_started_alone_waits() {
    let (mut cluster, leader, other) = settled(35);
    cluster.stop(&leader);
    cluster.stop(&other);
    cluster.power_on(&other);
    cluster.run(20_000);
    assert!(cluster.leader().is_none());
    assert_eq!(cluster.nodes[&other].fence_requests, 0);
    assert_eq!(
        cluster.nodes[&other].blocked,
        [Blocked::WaitingForPeer {
            peer: leader.clone()
        }]
    );
    cluster.power_on(&leader);
    cluster.run_until("a leader", 5_000, |c| c.leader().is_some());
    cluster.run(500);
    assert!(cluster.nodes[&other].blocked.is_empty());
}

#[test]
fn a_restarted_daemon_is_not_eligible_until_the_pair_is_agreed_again() {
    let (mut cluster, leader, other) = settled(36);
    // The daemon restarts; the peer dies before they have met.
    cluster.stop(&other);
    cluster.stop(&leader);
    cluster.start_daemon(&other);
    cluster.run(10_000);
    assert_eq!(cluster.nodes[&other].fence_requests, 0);
    cluster.power_on(&leader);
    cluster.run(5_000);
    cluster.stop(&leader);
    cluster.run_until("the takeover", 8_000, |c| c.leader() == Some(other.clone()));
}

#[test]
fn force_overrides_the_wait_and_the_old_lineage_is_refused() {
    let (mut cluster, leader, other) = settled(37);
    cluster.stop(&leader);
    cluster.stop(&other);
    cluster.power_on(&other);
    cluster.run(3_000);
    cluster.step(
        &other,
        crate::engine::EngineInput::Force {
            lineage: crate::base::ids::Lineage(99),
            off: vec![leader.clone()],
        },
    );
    cluster.run_until("alone", 3_000, |c| c.leader() == Some(other.clone()));
    cluster.power_on(&leader);
    cluster.run(5_000);
    for name in [&leader, &other] {
        assert!(
            cluster.nodes[name]
                .blocked
                .iter()
                .any(|b| matches!(b, Blocked::OtherLineage { .. })),
            "{}",
            cluster.describe()
        );
    }
}

#[test]
fn a_lone_survivor_restarts_and_leads_alone() {
    let (mut cluster, leader, other) = settled(38);
    cluster.stop(&leader);
    cluster.run_until("the takeover", 8_000, |c| c.leader() == Some(other.clone()));
    cluster.commit(&other, b"alone");
    cluster.stop(&other);
    cluster.start_daemon(&other);
    let took = cluster.run_until("alone again", 3_000, |c| c.leader() == Some(other.clone()));
    assert!(took < 100, "{took}");
    // After a boot it asks first whether others have gone on without it.
    cluster.stop(&other);
    cluster.power_on(&other);
    let took = cluster.run_until("alone again", 3_000, |c| c.leader() == Some(other.clone()));
    assert!(took < 600, "{took}");
    cluster.run(3_000);
    assert!(matches!(
        cluster.nodes[&other].contact[&leader],
        ContactState::Lost { .. }
    ));
}

#[test]
fn who_leaves_in_good_order_gives_its_vote_back_and_is_not_fenced() {
    for seed in 60..70 {
        let (mut cluster, leader, other) = settled(seed);
        let (_, record) = cluster
            .engine(&leader.0)
            .roster
            .by_name(&other)
            .expect("two");
        let life = record.incarnation.expect("it has started");
        cluster.change(&MemberChange::Demote {
            name: other.clone(),
            boot: life.boot,
            session: Some(life.session),
        });
        cluster.run(1_000);
        // Still there: it does not get its vote back before it was away.
        assert_eq!(
            cluster.role(&leader.0, &other.0),
            Some(MemberRole::Learner),
            "seed {seed}"
        );
        let fenced = cluster.nodes[&leader].fence_requests;
        cluster.stop(&other);
        cluster.commit(&leader, b"alone");
        cluster.run(10_000);
        assert_eq!(cluster.leader(), Some(leader.clone()), "seed {seed}");
        assert_eq!(cluster.nodes[&leader].fence_requests, fenced, "seed {seed}");
        cluster.power_on(&other);
        let (on, name) = (leader.0.clone(), other.0.clone());
        cluster.run_until("the vote", 10_000, move |c| {
            c.role(&on, &name) == Some(MemberRole::Voter)
        });
        cluster.commit(&leader, b"together");
        cluster.run(2_000);
        assert!(cluster.engine(&leader.0).roster.pair.is_some());
        cluster.converge();
    }
}

#[test]
fn power_cycles_at_bad_moments_never_make_two() {
    for seed in 0..60 {
        let (mut cluster, _, _) = settled(500 + seed);
        cluster.disk_ms = 30;
        cluster.loss = 20;
        for _ in 0..25 {
            let victim = names(2)[cluster.rng.below(2) as usize].clone();
            match cluster.rng.below(6) {
                0 if cluster.nodes[&victim].engine.is_some() => cluster.stop(&victim),
                0..=2 if cluster.nodes[&victim].engine.is_none() => cluster.power_on(&victim),
                3 => cluster.isolate(&victim),
                4 => cluster.heal(),
                _ => {}
            }
            let on = names(2)[cluster.rng.below(2) as usize].clone();
            if cluster.nodes[&on].engine.is_some() {
                cluster.propose(&on, b"p");
            }
            let wait = cluster.rng.below(2_500);
            cluster.run(wait);
            let leading = cluster
                .nodes
                .values()
                .filter_map(|node| node.engine.as_ref())
                .filter(|engine| {
                    engine
                        .leader_lease_until()
                        .is_some_and(|until| until > cluster.now)
                })
                .count();
            assert!(leading <= 1, "seed {seed}: two leaders with leases");
        }
        cluster.heal();
        cluster.loss = 0;
        // A fencing that was begun before may still power its target off.
        cluster.run(10_000);
        for name in names(2) {
            if cluster.nodes[&name].engine.is_none() {
                cluster.power_on(&name);
            }
        }
        cluster.run_until("both there again", 30_000, |c| {
            c.leader().is_some()
                && c.nodes
                    .values()
                    .all(|node| node.roles.values().all(|r| *r == MemberRole::Voter))
        });
        cluster.converge();
    }
}

/// Each change of the members has the two agree on each other anew, under the same leader, too.
#[test]
fn after_a_change_of_the_members_the_survivor_goes_on_still() {
    let (mut cluster, leader, other) = settled(39);
    cluster.change(&MemberChange::AddLearner {
        name: "n3".into(),
        addresses: vec!["n3:1".into(), "n3:2".into()],
        promote: false,
    });
    cluster.run(2_000);
    cluster.stop(&leader);
    cluster.run_until("the takeover", 8_000, |c| c.is_alone(&other));
}

/// Found by the simulator (seed 1755): the returning node held on to its peer alone, which did not lead any more.
#[test]
fn a_returning_node_follows_the_third_that_its_peer_took_in() {
    let (mut cluster, leader, dead) = settled(77);
    cluster.stop(&dead);
    let name = leader.clone();
    cluster.run_until("the survivor", 10_000, move |c| {
        let engine = c.nodes[&name].engine.as_ref().unwrap();
        c.leader() == Some(name.clone()) && engine.roster.voters().len() == 1
    });
    let third: NodeName = "n3".into();
    cluster.change(&MemberChange::AddLearner {
        name: third.clone(),
        addresses: vec!["n3:1".into(), "n3:2".into()],
        promote: true,
    });
    let identity = cluster.joiner(3);
    cluster.add_disk(&third, identity);
    cluster.power_on(&third);
    let on = leader.0.clone();
    cluster.run_until("the third's vote", 10_000, move |c| {
        c.role(&on, "n3") == Some(MemberRole::Voter)
    });
    cluster.run(2_000);
    cluster.step(
        &leader,
        EngineInput::TransferLeadership { to: third.clone() },
    );
    let name = third.clone();
    cluster.run_until("the hand-over", 5_000, move |c| {
        c.leader() == Some(name.clone())
    });
    cluster.commit(&third, b"of the third");
    // The peer comes back with the log of a pair, which does not know the third.
    cluster.power_on(&dead);
    let name = dead.clone();
    cluster.run_until("the entry", 5_000, move |c| {
        c.has_state(&name, b"of the third")
    });
    cluster.converge();
}

/// The first node has asked for the other's end, and hears of it again before the device has acted.
fn powered_off_too_late(seed: u64) -> (Cluster, NodeName, NodeName) {
    let (mut cluster, _, _) = settled(seed);
    let [survivor, victim] = [NodeName::from("n1"), NodeName::from("n2")];
    cluster.fence_ms = Some(1_500);
    cluster.isolate(&victim);
    cluster.run_until("the request", 4_000, |c| c.node("n1").fence_requests == 1);
    cluster.heal();
    cluster.run_until("the contact", 1_000, |c| {
        matches!(c.node("n1").contact[&victim], ContactState::Back { .. })
    });
    (cluster, survivor, victim)
}

fn is_alone(cluster: &Cluster, name: &str) -> bool {
    cluster.is_alone(&name.into())
}

/// Seed 1081: a node was fenced for a silence that was just over, and again while it booted.
#[test]
fn what_was_powered_off_for_a_silence_that_was_over_is_not_fenced_again() {
    for seed in 600..620 {
        let (mut cluster, survivor, victim) = powered_off_too_late(seed);
        cluster.run_until("the takeover", 4_000, |c| is_alone(c, "n1"));
        assert_eq!(cluster.nodes[&survivor].fence_requests, 1, "seed {seed}");
        cluster.power_on(&victim);
        cluster.run_until("the vote", 10_000, |c| {
            c.role("n1", "n2") == Some(MemberRole::Voter)
        });
        cluster.converge();
    }
}

#[test]
fn another_boot_is_not_taken_for_the_one_that_ended() {
    for seed in 620..640 {
        let (mut cluster, survivor, victim) = powered_off_too_late(seed);
        cluster.run_until("its end", 2_000, |c| c.node("n2").engine.is_none());
        cluster.power_on(&victim);
        cluster.commit(&survivor, b"together");
        cluster.run(3_000);
        assert!(!is_alone(&cluster, "n1"), "seed {seed}");
        cluster.stop(&victim);
        cluster.run_until("the takeover", 8_000, |c| is_alone(c, "n1"));
        assert_eq!(cluster.nodes[&survivor].fence_requests, 2, "seed {seed}");
    }
}

#[test]
fn what_speaks_after_its_end_is_not_taken_for_ended() {
    for seed in 640..660 {
        let (mut cluster, survivor, victim) = powered_off_too_late(seed);
        // The device says off, and powers nothing off.
        cluster.keep_power();
        cluster.run(3_000);
        assert!(cluster.nodes[&victim].engine.is_some());
        cluster.stop(&victim);
        cluster.run_until("the takeover", 8_000, |c| is_alone(c, "n1"));
        assert_eq!(cluster.nodes[&survivor].fence_requests, 2, "seed {seed}");
    }
}

fn allow(cluster: &mut Cluster, node: &NodeName, pair_fencing: PairFencing) {
    let settings = crate::engine::Settings {
        pair_fencing,
        ..cluster.settings
    };
    cluster.step(node, EngineInput::Settings(settings));
}

/// It may not any more while a device is at it. What that one confirms counts when it may again.
#[test]
fn who_loses_the_right_to_fence_takes_its_request_back() {
    let (mut cluster, leader, other) = settled(38);
    cluster.fence_ms = Some(2_000);
    cluster.stop(&leader);
    cluster.run_until("a request", 5_000, |c| c.nodes[&other].fence_requests == 1);
    allow(&mut cluster, &other, PairFencing::Maintenance);
    cluster.run(10_000);
    assert!(cluster.leader().is_none());
    allow(&mut cluster, &other, PairFencing::Allowed);
    cluster.run_until("the takeover", 1_000, |c| c.leader() == Some(other.clone()));
    assert_eq!(cluster.nodes[&other].fence_requests, 1);
}

/// In maintenance: the peer is left alone, and so is the quorum; an operator's order changes that at once.
#[test]
fn who_may_not_fence_does_not_go_on_alone() {
    let (mut cluster, leader, other) = settled(36);
    let allows = |cluster: &mut Cluster, is_allowed| allow(cluster, &other, is_allowed);
    allows(&mut cluster, PairFencing::Maintenance);
    cluster.stop(&leader);
    cluster.run(30_000);
    assert!(cluster.leader().is_none());
    assert_eq!(cluster.nodes[&other].fence_requests, 0);
    let blocked = &cluster.nodes[&other].blocked;
    assert!(
        matches!(&blocked[..], [Blocked::NotEligible { why, .. }] if why.contains("maintenance")),
        "{blocked:?}"
    );
    allows(&mut cluster, PairFencing::Allowed);
    assert_eq!(cluster.nodes[&other].fence_requests, 1);
    cluster.run_until("the takeover", 1_000, |c| c.leader() == Some(other.clone()));
}

/// A device that is dead for hours is not asked every minute; who has repaired it need not wait for the next attempt.
#[test]
fn attempts_become_rare_until_an_operator_asks() {
    let (mut cluster, leader, other) = settled(37);
    cluster.fence_ms = None;
    cluster.stop(&leader);
    cluster.run(600_000);
    assert_eq!(cluster.nodes[&other].fence_requests, 10);
    let blocked = &cluster.nodes[&other].blocked;
    assert!(
        matches!(&blocked[..], [Blocked::FencingFailed { failures: 10, next, .. }] if next.contains("15 min")),
        "{blocked:?}"
    );
    cluster.run(900_000);
    assert_eq!(cluster.nodes[&other].fence_requests, 11);
    cluster.fence_ms = Some(300);
    let settings = crate::engine::Settings {
        pair_fencing: PairFencing::Ordered,
        ..cluster.settings
    };
    cluster.step(&other, EngineInput::Settings(settings));
    cluster.run_until("the takeover", 1_000, |c| c.leader() == Some(other.clone()));
}

/// A device that times out is asked for most of the time, so the failures must not show only between two attempts.
#[test]
fn a_running_attempt_reports_the_failures_before_it() {
    let (mut cluster, leader, other) = settled(37);
    cluster.fence_ms = None;
    cluster.stop(&leader);
    for attempt in 1..=3 {
        cluster.run_until("an attempt", 60_000, |cluster| {
            cluster.nodes[&other].fence_requests == attempt
        });
        cluster.run(500);
        let running = Blocked::FencingPeer {
            peer: leader.clone(),
            failures: u32::try_from(attempt - 1).unwrap(),
        };
        assert_eq!(cluster.nodes[&other].blocked, [running]);
    }
}

/// One direction of all links is cut, and the peer has rebooted: it is heard, and never answers. Each request against its earlier boot is void
/// as soon as the new one speaks, but the device goes on with it, and then nobody speaks any more.
#[test]
fn a_rebooted_peer_that_only_speaks_is_fenced() {
    for seed in 0..20 {
        let (mut cluster, leader, other) = settled(700 + seed);
        let (speaks, survivor) = if seed % 2 == 0 {
            (leader, other)
        } else {
            (other, leader)
        };
        // Longer than it is silent.
        cluster.fence_ms = Some(3_000);
        cluster.cut.insert((survivor.clone(), speaks.clone()));
        cluster.stop(&speaks);
        cluster.power_on(&speaks);
        cluster.run_until("the takeover", 20_000, |c| c.is_alone(&survivor));
        assert!(
            cluster.nodes[&speaks].engine.is_none(),
            "seed {seed}: it is off"
        );
        cluster.commit(&survivor, b"alone");
        cluster.heal();
        cluster.power_on(&speaks);
        let (on, of) = (survivor.0.clone(), speaks.0.clone());
        cluster.run_until("the peer's vote", 10_000, move |c| {
            c.role(&on, &of) == Some(MemberRole::Voter)
        });
        cluster.converge();
    }
}
