//! What must hold, case by case.

use super::*;
use crate::api::admin::{Access, Lifetime, OnErrors, Switch};
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::state::Presence;

const WIKI: &str = "\
primitive fs ocf:heartbeat:Filesystem op monitor interval=10s
primitive ip ocf:heartbeat:IPaddr2 op monitor interval=10s
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
group all fs ip db
";

fn three() -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], WIKI);
    cluster.run(500);
    cluster
}

fn all_on(cluster: &Cluster, node: &str) {
    let active = cluster.active_on(node);
    assert_eq!(active, ["db", "fs", "ip"]);
}

#[test]
fn a_group_starts_in_order_within_milliseconds() {
    let cluster = three();
    all_on(&cluster, "n1");
    assert!(cluster.position("fs start n1") < cluster.position("ip start n1"));
    assert!(cluster.position("ip start n1") < cluster.position("db start n1"));
    cluster.check_equal();
    assert_eq!(cluster.state().holders_of("db").count(), 1);
    assert_eq!(
        cluster.state().ledger.back().expect("a transition").end,
        "complete"
    );
    // Nothing but agents' own time (10 ms each) lies between two steps.
    let at = |what: &str| -> u64 {
        let line = &cluster.trace[cluster.position(what)];
        line.trim()
            .split(' ')
            .next()
            .and_then(|t| t.parse().ok())
            .expect("a time")
    };
    assert!(at("db start n1") - at("fs start n1") <= 40);
}

#[test]
fn power_loss_is_fenced_first_and_recovered() {
    let mut cluster = three();
    cluster.elect_node("w");
    cluster.run(100);
    cluster.cut("n1");
    cluster.run(900);
    assert!(cluster.active_on("n2").is_empty());
    cluster.run(1_000);
    all_on(&cluster, "n2");
    assert!(cluster.position("st1 off n2") < cluster.position("fs start n2"));
    assert!(cluster.position("st1 power-status n2") < cluster.position("fs start n2"));
    let record = cluster.state().fencing.back().expect("a record");
    assert_eq!(record.outcome, FenceOutcome::Confirmed(Evidence::PowerOff));
    let incident = cluster.state().incidents.back().expect("a timeline");
    let names: Vec<&str> = incident.milestones.iter().map(|m| m.0.as_str()).collect();
    assert_eq!(names, ["detected", "fenced", "started"]);
    cluster.check_equal();
}

#[test]
fn a_node_that_asks_for_its_own_removal_is_answered() {
    let mut cluster = three();
    cluster.elect_node("n1");
    let node = NodeName::from("n2");
    let who = "root".to_owned();
    let request = Request::remove(node, who);
    let id = ClientId(77);
    cluster.step("n2", Event::Client { id, request });
    assert!(cluster.replies.is_empty());
    // The leader's answer is lost with the membership.
    cluster.inject("n2", EngineOutput::Removed);
    let reply = cluster.replies.pop_back();
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// Seed 1797570806795: one of three had lost its disk, a second was removed, and the third was left without a quorum.
#[test]
fn the_last_quorum_is_not_removed() {
    let mut cluster = three();
    cluster.elect_node("n2");
    cluster.cut("n1");
    cluster.run(10_000);
    let remove = |node: &str| Request::remove(node.into(), "root".to_owned());
    let voters: Vec<NodeName> = cluster.state().members.keys().cloned().collect();
    let other = voters
        .iter()
        .find(|name| !["n1", "n2"].contains(&name.0.as_str()));
    let reply = cluster.ask("n2", remove(&other.expect("a third").0));
    assert_eq!(
        reply.as_ref().and_then(Response::refusal),
        Some(RefusalCode::RemovalLosesQuorum),
        "{reply:?}"
    );
    let reply = cluster.ask("n2", remove("n1"));
    assert!(
        !matches!(reply, Some(Response::Refused { .. })),
        "{reply:?}"
    );
}

/// The daemon of n1 is gone, and its host says so for so many milliseconds.
fn nobody_listens(cluster: &mut Cluster, ms: u64) {
    for _ in 0..ms / 500 {
        cluster.step("n2", Event::NobodyListens(NodeName::from("n1")));
        cluster.run(500);
    }
}

#[test]
fn whoever_is_fenced_for_a_daemon_that_stays_away_learns_it() {
    let mut cluster = three();
    cluster.elect_node("n2");
    cluster.kill_daemon("n1");
    nobody_listens(&mut cluster, 5_000);
    let record = cluster.state().fencing.back().expect("a record");
    let cause = FenceCause::read(&record.reason);
    assert!(
        matches!(
            cause,
            FenceCause::Lost {
                event: NodeEvent::Silent {
                    detail: LossDetail::Daemon,
                    ..
                }
            }
        ),
        "{record:?}"
    );
}

#[test]
fn a_host_whose_daemon_takes_a_moment_to_come_back_is_not_fenced() {
    let mut cluster = three();
    cluster.elect_node("n2");
    cluster.kill_daemon("n1");
    nobody_listens(&mut cluster, 2_000);
    cluster.restart_daemon("n1");
    cluster.run(5_000);
    all_on(&cluster, "n1");
    assert_eq!(cluster.count("st1 off n2"), 0);
    assert_eq!(cluster.count("db start n1"), 1);
    // One that is silent after a refusal has lost its power since.
    cluster.cut("n1");
    nobody_listens(&mut cluster, 500);
    cluster.run(2_000);
    assert_eq!(cluster.count("st1 off n2"), 1);
}

#[test]
fn a_lost_leader_is_fenced_by_the_next() {
    let mut cluster = three();
    cluster.comes_back = true;
    cluster.cut("n1");
    cluster.run(3_000);
    all_on(&cluster, "n2");
    assert!(cluster.position("st1 off n2") < cluster.position("fs start n2"));
    cluster.run(3_000);
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].presence,
        Presence::Online
    );
    assert_eq!(cluster.count("st1 off n2"), 1);
    all_on(&cluster, "n2");
}

/// An operator tells n2 that the node is off.
fn is_vouched_for(cluster: &mut Cluster, node: &str) {
    let request = Request::confirm_fenced(node.into(), "root".to_owned());
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(1_000);
}

#[test]
fn failed_fencing_blocks_until_an_operator_vouches() {
    let mut cluster = three();
    cluster.elect_node("n2");
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.cut("n1");
    cluster.run(60_000);
    assert!(cluster.active_on("n2").is_empty());
    let failures = cluster.state().nodes[&NodeName::from("n1")].fence_failures;
    assert!((2..10).contains(&failures), "{failures} attempts");
    is_vouched_for(&mut cluster, "n1");
    all_on(&cluster, "n2");
}

#[test]
fn who_vouches_for_a_node_waits_for_no_device() {
    let mut cluster = three();
    cluster.elect_node("n2");
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.slow.insert("st1 off".to_owned(), 50_000);
    cluster.cut("n1");
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n2"), Vec::<&str>::new());
    let tries = |cluster: &Cluster| cluster.count("st1 off n2") + cluster.count("st1 off w");
    assert_eq!(tries(&cluster), 0);
    is_vouched_for(&mut cluster, "n1");
    all_on(&cluster, "n2");
    // The device's run is ended, and none tries again: the machine may be on its way back.
    assert_eq!(tries(&cluster), 1);
    cluster.run(120_000);
    assert_eq!(tries(&cluster), 1);
    all_on(&cluster, "n2");
    assert_eq!(cluster.count("db start n2"), 1);
}

#[test]
fn a_failed_monitor_is_recovered_in_place() {
    let mut cluster = three();
    cluster.hosts.get_mut("n1").expect("n1").active.remove("db");
    cluster.step(
        "n1",
        Event::ProcessExited {
            resource: "db".to_owned(),
        },
    );
    cluster.run(200);
    all_on(&cluster, "n1");
    assert_eq!(cluster.count("db start n1"), 2);
    assert_eq!(cluster.count("fs start n1"), 1);
    let node = &cluster.state().nodes[&NodeName::from("n1")];
    assert_eq!(node.transient["fail-count-db#monitor_10000"], "1");
}

#[test]
fn a_start_whose_failure_is_taken_back_is_tried_again() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], WIKI);
    // "Not installed": the scheduler does not try that twice on a node, as it does not after a correction of the
    // parameters, when it takes back the counts by itself.
    for node in ["n1", "n2"] {
        let start = format!("db start {node}");
        cluster.scripted.insert(start, [5].into());
    }
    cluster.run(2_000);
    let is_running = |cluster: &Cluster| {
        let nodes = ["n1", "n2"].into_iter();
        nodes
            .flat_map(|node| cluster.active_on(node))
            .any(|id| id == "db")
    };
    assert!(!is_running(&cluster));
    for node in ["n1", "n2"] {
        let request = Request::Attribute {
            node: NodeName::from(node),
            name: "fail-count-db#start_0".to_owned(),
            access: Access::Delete,
            lifetime: Lifetime::Reboot,
            who: String::new(),
        };
        cluster.ask("n1", request);
    }
    cluster.run(1_000);
    assert!(is_running(&cluster));
    cluster.check_equal();
}

#[test]
fn a_failed_stop_is_fenced() {
    let mut cluster = three();
    cluster.elect_node("n2");
    cluster.run(100);
    cluster.scripted.insert("ip stop n1".to_owned(), [1].into());
    let node = NodeName::from("n1");
    let (switch, lifetime, who) = (Switch::On, Lifetime::Forever, String::new());
    cluster.ask(
        "n2",
        Request::Standby {
            node,
            switch,
            lifetime,
            who,
        },
    );
    cluster.run(3_000);
    assert!(cluster.position("ip stop n1") < cluster.position("st1 off n2"));
    all_on(&cluster, "n2");
}

#[test]
fn standby_moves_and_online_lets_it_come_back() {
    let mut cluster = three();
    let node = NodeName::from("n1");
    let (lifetime, who) = (Lifetime::Forever, "root".to_owned());
    let switch = Switch::On;
    let reply = cluster.ask(
        "n2",
        Request::Standby {
            node,
            switch,
            lifetime,
            who,
        },
    );
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(500);
    all_on(&cluster, "n2");
    assert!(cluster.active_on("n1").is_empty());
    assert!(cluster.position("fs stop n1") < cluster.position("fs start n2"));
}

#[test]
fn a_restarted_daemon_restarts_nothing() {
    let mut cluster = three();
    let starts = |cluster: &Cluster| {
        cluster
            .trace
            .iter()
            .filter(|line| line.contains(" start "))
            .count()
    };
    let before = starts(&cluster);
    cluster.restart_daemon("n1");
    cluster.run(30_000);
    all_on(&cluster, "n1");
    assert_eq!(starts(&cluster), before);
    assert_eq!(
        cluster
            .trace
            .iter()
            .filter(|line| line.contains(" stop "))
            .count(),
        0
    );
    // Its monitors go on.
    cluster.hosts.get_mut("n1").expect("n1").active.remove("db");
    cluster.run(11_000);
    all_on(&cluster, "n1");
}

#[test]
fn a_start_that_outlives_its_daemon_is_awaited() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], WIKI);
    cluster.slow.insert("db start".to_owned(), 2_000);
    cluster.run(500);
    cluster.restart_daemon("n1");
    cluster.run(5_000);
    all_on(&cluster, "n1");
    assert_eq!(cluster.count("db start n1"), 1);
    assert_eq!(cluster.count("db start n2"), 0);
}

#[test]
fn a_new_leader_goes_on_in_the_middle() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], WIKI);
    cluster.slow.insert("ip start".to_owned(), 300);
    cluster.run(200);
    cluster.elect_node("n2");
    cluster.run(1_500);
    all_on(&cluster, "n1");
    for resource in ["fs", "ip", "db"] {
        let starts = cluster.count(&format!("{resource} start n1"));
        assert_eq!(starts, 1, "{resource}");
    }
}

#[test]
fn repeated_orders_run_once() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], WIKI);
    // The leader sends an order again every 300 ms until it is answered.
    cluster.slow.insert("fs start".to_owned(), 2_000);
    cluster.run(4_000);
    all_on(&cluster, "n1");
    assert_eq!(cluster.count("fs start n1"), 1);
}

#[test]
fn a_drained_node_leaves_without_being_fenced() {
    let mut cluster = three();
    cluster.step("n1", Event::Shutdown);
    cluster.run(5_000);
    all_on(&cluster, "n2");
    assert!(cluster.hosts["n1"].node.is_none());
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].presence,
        Presence::Left
    );
    assert!(cluster.state().fencing.is_empty());
    // And comes back.
    cluster.hosts.get_mut("n1").expect("n1").session += 1;
    cluster.start_daemon("n1");
    cluster.run(1_000);
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].presence,
        Presence::Online
    );
    all_on(&cluster, "n2");
}

/// Each plan let it go once more until it had left, and that took a second: twenty decisions about nothing.
#[test]
fn an_empty_cluster_is_left_at_once() {
    let mut cluster = Cluster::new(&["n1"], "property stonith-enabled=false\n");
    cluster.run(1_000);
    cluster.step("n1", Event::Shutdown);
    cluster.run(500);
    assert!(cluster.hosts["n1"].node.is_none());
    assert!(
        !cluster
            .logged()
            .any(|line| matches!(line, LogLine::NoProgress { .. }))
    );
}

#[test]
fn two_administrators_at_once_give_a_conflict() {
    let mut cluster = three();
    let apply = |text: &str| Request::Apply {
        text: text.to_owned(),
        based_on: Some(1),
        errors: OnErrors::Refuse,
        who: "root".to_owned(),
    };
    let first = cluster.ask("n1", apply(&format!("{WIKI}# one\n")));
    assert!(matches!(first, Some(Response::Done { .. })), "{first:?}");
    let second = cluster.ask("n2", apply(&format!("{WIKI}# two\n")));
    let Some(Response::Conflict { revision, text, .. }) = second else {
        panic!("{second:?}");
    };
    assert_eq!(revision, 2);
    assert!(text.ends_with("# one\n"));
    let wrong = cluster.ask("n2", applying("primitive", ""));
    assert!(matches!(wrong, Some(Response::Refused { .. })), "{wrong:?}");
    cluster.check_equal();
}

#[test]
fn no_configuration_gives_a_revoked_operator_his_rights_back() {
    let mut cluster = three();
    let rights = |switch| Request::Rights {
        operator: "bob".to_owned(),
        switch,
        who: "root".to_owned(),
    };
    let early = cluster.ask("n1", rights(Switch::On));
    assert!(matches!(early, Some(Response::Refused { .. })), "{early:?}");
    cluster.ask("n1", rights(Switch::Off));
    assert!(cluster.state().revoked.contains("bob"));
    let apply = applying(format!("{WIKI}# a former text\n"), "root");
    let applied = cluster.ask("n2", apply);
    assert!(
        matches!(applied, Some(Response::Done { .. })),
        "{applied:?}"
    );
    assert!(cluster.state().revoked.contains("bob"));
    let again = ClusterState::decode(&cluster.state().encode()).expect("decodes");
    assert!(again.revoked.contains("bob"));
    cluster.check_equal();
    cluster.ask("n2", rights(Switch::On));
    assert!(cluster.state().revoked.is_empty());
}

#[test]
fn attributes_are_read_back_everywhere() {
    let mut cluster = three();
    let access = |access| Request::Attribute {
        node: NodeName::from("n2"),
        name: "master-db".to_owned(),
        access,
        lifetime: Lifetime::Reboot,
        who: String::new(),
    };
    cluster.ask("n1", access(Access::Set("10".to_owned())));
    cluster.ask("w", access(Access::Add(5)));
    let value = cluster.ask("n2", access(Access::Get));
    assert_eq!(value, Some(Response::Value(Some("15".to_owned()))));
    cluster.ask("n2", access(Access::Delete));
    assert_eq!(
        cluster.ask("n1", access(Access::Get)),
        Some(Response::Value(None))
    );
}

#[test]
fn the_state_survives_its_encoding() {
    let cluster = three();
    let state = cluster.state();
    let again = ClusterState::decode(&state.encode()).expect("decodes");
    assert_eq!(*state, again);
    assert!(ClusterState::decode(&[9, 1]).is_err());
    assert!(ClusterState::decode(&state.encode()[..40]).is_err());
}

/// n1 hangs: nobody hears of it, and its device says that it is off. (Its services are gone by luck.)
fn lied_about() -> Cluster {
    let text = format!("{WIKI}primitive st1b stonith:fence_ipmilan params pcmk_host_list=n1\n");
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.run(1_500);
    cluster.elect_node("n2");
    cluster.run(100);
    cluster.lying_bmcs.insert("st1".to_owned());
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    let since = Millis(cluster.now);
    for other in ["n2", "w"] {
        cluster.inject(other, contact("n1", ContactState::Lost { since }));
    }
    cluster.run(100);
    cluster
}

#[test]
fn a_device_that_lied_is_not_asked_again() {
    let mut cluster = lied_about();
    assert_eq!(cluster.count("st1 off n2"), 1);
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].presence,
        Presence::Fenced
    );
    // It speaks again.
    let incarnation = cluster.incarnation("n1");
    let (target, boot) = (NodeName::from("n1"), incarnation.boot);
    cluster.inject("n2", contact("n1", ContactState::Back { incarnation }));
    cluster.inject("n2", EngineOutput::FencingDisproved { target, boot });
    cluster.run(1_000);
    assert_eq!(cluster.count("st1 off n2"), 1);
    assert_eq!(cluster.count("st1b off n2"), 1);
}

/// Whoever has the entry of its fencing from a snapshot only is to find out, too, that a machine lives whose device has called it off; also
/// where somebody has found that out before.
#[test]
fn a_snapshot_tells_whose_boot_has_ended() {
    for is_refuted in [false, true] {
        let mut cluster = lied_about();
        let incarnation = cluster.incarnation("n1");
        if is_refuted {
            let (target, boot) = (NodeName::from("n1"), incarnation.boot);
            // Else the other device would end it.
            cluster.dead_bmcs.insert("st1b".to_owned());
            let back = contact("n1", ContactState::Back { incarnation });
            cluster.inject("n2", back);
            cluster.inject("n2", EngineOutput::FencingDisproved { target, boot });
            cluster.run(20);
        }
        let n1 = &cluster.state().nodes[&NodeName::from("n1")];
        assert_eq!(n1.certificate.is_none(), is_refuted);
        let (index, bytes) = (cluster.state().applied, cluster.state().encode());
        let state = Restored::State(bytes);
        cluster.inject("w", EngineOutput::Restore { index, state });
        let told = cluster.trace.join("\n");
        let line = format!(
            "the engine of w hears that boot {} of n1 has ended",
            incarnation.boot.0
        );
        assert!(told.contains(&line));
    }
}

/// Seed 1798122170477: whoever led was never heard by itself. Nobody was told that its device lies, and it ran nothing for good.
#[test]
fn a_leader_that_counts_as_off_says_that_its_device_lied() {
    let mut cluster = lied_about();
    let n1 = &cluster.state().nodes[&NodeName::from("n1")];
    assert_eq!(n1.presence, Presence::Fenced);
    let incarnation = cluster.incarnation("n1");
    for other in ["n2", "w"] {
        cluster.inject(other, contact("n1", ContactState::Back { incarnation }));
    }
    cluster.elect_node("n1");
    cluster.run(100);
    assert!(
        cluster
            .logged()
            .any(|line| matches!(line, LogLine::FencingRefuted { .. }))
    );
    // Another device ends it.
    let ended = cluster.count("st1b off n2") + cluster.count("st1b off w");
    assert!(ended >= 1);
}

#[test]
fn powering_on_again_is_tried_more_than_once() {
    let mut cluster = three();
    cluster.elect_node("w");
    cluster.comes_back = true;
    for server in ["n2", "w"] {
        let on = format!("st1 on {server}");
        cluster.scripted.insert(on, [1].into());
    }
    cluster.cut("n1");
    cluster.run(10_000);
    let tries = [cluster.count("st1 on n2"), cluster.count("st1 on w")];
    assert_eq!(tries, [2, 1]);
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].presence,
        Presence::Online
    );
    all_on(&cluster, "n2");
}

/// What `status` lists as failed: resource, node and exit code.
fn failures(cluster: &Cluster) -> Vec<(String, String, i32)> {
    let nodes = cluster.state().nodes.iter();
    let records = nodes.flat_map(|(name, node)| node.resources.iter().map(move |r| (name, r)));
    let failed = records.filter_map(|(name, (id, record))| {
        let failure = record.operations.get(&format!("{id}_last_failure_0"))?;
        Some((id.clone(), name.to_string(), failure.rc))
    });
    failed.collect()
}

#[test]
fn what_fails_in_maintenance_is_recovered_after_it() {
    let mut cluster = three();
    let maintenance = |switch| Request::Maintenance {
        node: Some("n1".into()),
        switch,
        who: "root".to_owned(),
    };
    let reply = cluster.ask("n2", maintenance(Switch::On));
    assert!(
        matches!(&reply, Some(Response::Done { text, .. }) if text.contains("quorate maintenance off")),
        "{reply:?}"
    );
    cluster.hosts.get_mut("n1").expect("n1").active.remove("db");
    let resource = "db".to_owned();
    cluster.step("n1", Event::ProcessExited { resource });
    cluster.run(30_000);
    assert_eq!(cluster.active_on("n1"), ["fs", "ip"]);
    assert!(cluster.active_on("n2").is_empty());
    // Nobody looks, so there is no failure to be shown; that nobody looks is.
    assert_eq!(failures(&cluster), []);
    let attributes = &cluster.state().nodes[&NodeName::from("n1")].permanent;
    assert_eq!(attributes["maintenance"], "true");
    cluster.ask("n2", maintenance(Switch::Off));
    cluster.run(2_000);
    all_on(&cluster, "n1");
}

/// Nobody is fenced and nothing moves for it; but the next fencing may need the device, so it must be seen.
#[test]
fn a_fence_device_whose_monitor_fails_is_shown_and_stops_nothing() {
    let text = format!(
        "{WIKI}primitive st1b stonith:external/ipmi params hostname=n1 op monitor interval=10s\n\
         location st1b-on-n2 st1b inf: n2\n"
    );
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.run(2_000);
    all_on(&cluster, "n1");
    assert_eq!(failures(&cluster), []);
    cluster.dead_bmcs.insert("st1b".to_owned());
    cluster.run(30_000);
    // It was tried on the other one, too.
    let failed = |node: &str| ("st1b".to_owned(), node.to_owned(), 1);
    assert_eq!(failures(&cluster), [failed("n1"), failed("n2")]);
    all_on(&cluster, "n1");
    assert_eq!(cluster.count("db start n1"), 1);
    assert!(cluster.state().fencing.is_empty());
}
