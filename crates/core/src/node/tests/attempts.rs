//! Fencings that fail, that are asked for twice, or whose leader changes: what is tried, what ends, what is remembered.

use super::finds::{loses_quorum, silent};
use super::*;
use crate::api::admin::{FenceAction, Lifetime, Switch};
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::reason::RefusalCode;
use crate::base::seeded::{Bug, Careless};
use crate::engine::{Blocked, PairFencing};
use crate::state::{FenceRecord, Presence};

pub(super) const DATABASE: &str = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive stw stonith:external/ipmi params hostname=w
location db-first db 100: n1
";

pub(super) fn three(more: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &format!("{DATABASE}{more}"));
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.run(100);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster
}

pub(super) fn fence(node: &str, action: FenceAction) -> Request {
    Request::fence(node.into(), action, "ann".to_owned())
}

/// On whichever node it ran.
fn runs(cluster: &Cluster, what: &str) -> usize {
    let places = ["n1", "n2", "w"].into_iter();
    places
        .map(|place| cluster.count(&format!("{what} {place}")))
        .sum()
}

/// n1 is lost, its device dead, and all attempts that the operator allows are spent.
fn given_up() -> Cluster {
    let mut cluster = three("property stonith-max-attempts=3 cluster-recheck-interval=10min\n");
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.cut("n1");
    cluster.run(60_000);
    assert_eq!(failures(&cluster), 3);
    cluster
}

fn failures(cluster: &Cluster) -> u32 {
    cluster.state().nodes[&NodeName::from("n1")].fence_failures
}

#[test]
fn after_its_attempts_a_dead_device_is_hardly_asked_any_more() {
    let mut cluster = given_up();
    let told = cluster.trace.join("\n");
    let said = "Fencing n1 has failed 3 times; it is now retried only every 10 min. To retry now, run `quorate fence n1`.";
    assert!(told.contains(said));
    cluster.run(500_000);
    assert_eq!(failures(&cluster), 3);
    cluster.run(60_000);
    assert_eq!(failures(&cluster), 4);
    assert!(cluster.active_on("n2").is_empty());
    // The board's switch is back, and nobody is there.
    cluster.dead_bmcs.clear();
    cluster.run(610_000);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

/// The device answers one node alone, and each attempt asked the same two others.
#[test]
fn whoever_has_access_to_the_device_is_asked_at_last() {
    for only in ["n2", "n3", "n4", "n5"] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3", "n4", "n5"], DATABASE);
        cluster.run(500);
        cluster.elect_node("n2");
        cluster.comes_back = true;
        for node in ["n2", "n3", "n4", "n5"] {
            for action in ["off", "power-status", "on"] {
                let failures = if node == only { 0 } else { 99 };
                let place = format!("st1 {action} {node}");
                cluster.scripted.insert(place, vec![1; failures].into());
            }
        }
        cluster.cut("n1");
        cluster.run(30_000);
        assert_eq!(cluster.count(&format!("st1 off {only}")), 1);
        assert_eq!(cluster.count(&format!("st1 on {only}")), 1);
        assert_eq!(cluster.count("db start n2"), 1);
    }
}

/// Each order counted as the first attempt, so that the third and fourth of them were asked each time.
#[test]
fn whoever_asks_again_reaches_the_fifth_of_them_too() {
    let text = format!("{DATABASE}property stonith-max-attempts=1 cluster-recheck-interval=0\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3", "n4", "n5", "n6"], &text);
    cluster.run(500);
    cluster.elect_node("n2");
    for node in ["n2", "n3", "n4", "n5"] {
        for action in ["off", "power-status"] {
            let place = format!("st1 {action} {node}");
            cluster.scripted.insert(place, vec![1; 99].into());
        }
    }
    cluster.cut("n1");
    cluster.run(10_000);
    for _ in 0..2 {
        assert_eq!(cluster.count("st1 off n6"), 0);
        cluster.ask("n2", fence("n1", FenceAction::Reboot));
        cluster.run(5_000);
    }
    assert_eq!(cluster.count("st1 off n6"), 1);
    assert_eq!(cluster.count("db start n2"), 1);
}

#[test]
fn without_a_regular_look_the_attempts_end() {
    let mut cluster = three("property stonith-max-attempts=3 cluster-recheck-interval=0\n");
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.cut("n1");
    cluster.run(1_200_000);
    assert_eq!(failures(&cluster), 3);
    cluster.dead_bmcs.clear();
    cluster.ask("n2", fence("n1", FenceAction::Reboot));
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

#[test]
fn whoever_sees_to_the_device_has_all_attempts_again() {
    let who = || "ann".to_owned();
    let apply = |text: &str| applying(text, &who());
    let mut cluster = given_up();
    let text = cluster.state().document.text.clone();
    let corrected = text.replace("hostname=n1", "hostname=n1 userid=admin");
    let cleanup = Request::Cleanup {
        resource: Some("st1".to_owned()),
        node: None,
        who: who(),
    };
    let requests = [
        (apply(&format!("{text}# the board is dead\n")), 0),
        (apply(&corrected), 3),
        (cleanup, 3),
        (fence("n1", FenceAction::Reboot), 3),
    ];
    for (request, more) in requests {
        let before = runs(&cluster, "st1 off");
        cluster.ask("n2", request.clone());
        cluster.run(60_000);
        let tried = runs(&cluster, "st1 off") - before;
        // Each attempt asks the device twice.
        assert_eq!(tried, 2 * more, "{request:?}");
        assert_eq!(failures(&cluster), 3);
    }
    cluster.power_on("n1");
    cluster.run(5_000);
    assert_eq!(failures(&cluster), 0);
    let before = runs(&cluster, "st1 off");
    cluster.cut("n1");
    cluster.run(2_000);
    assert!(
        runs(&cluster, "st1 off") > before,
        "another loss is another fencing"
    );
}

#[test]
fn the_survivor_of_a_pair_tries_at_once_when_an_operator_asks() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.cut("n2");
    cluster.run(2_000);
    loses_quorum(&mut cluster, "n1");
    let failed = Blocked::FencingFailed {
        peer: "n2".into(),
        failures: 10,
        next: String::new(),
    };
    cluster.inject("n1", EngineOutput::Blocked(vec![failed]));
    assert_eq!(cluster.ask("n1", fence("n2", FenceAction::Reboot)), None);
    let pair_fencing = |cluster: &Cluster| {
        let node = cluster.hosts["n1"].node.as_ref().expect("it lives");
        node.settings.pair_fencing
    };
    assert_eq!(pair_fencing(&cluster), PairFencing::Ordered);
    cluster.inject("n1", pair_fence(1));
    assert_eq!(pair_fencing(&cluster), PairFencing::Allowed, "once");
    cluster.run(5_000);
    let reply = cluster.replies.pop_back();
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

#[test]
fn the_survivor_of_a_pair_reports_failed_fencing_while_it_tries_again() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    loses_quorum(&mut cluster, "n1");
    for (failures, code) in [(0, "fencing-peer"), (2, "fencing-peer-failed")] {
        let peer = "n2".into();
        let running = Blocked::FencingPeer { peer, failures };
        cluster.inject("n1", EngineOutput::Blocked(vec![running]));
        let node = cluster.hosts["n1"].node.as_ref().expect("it lives");
        assert_eq!(node.local_view().wait_codes, [code]);
    }
}

#[test]
fn an_order_during_a_running_attempt_is_refused_with_that_reason() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.cut("n2");
    cluster.run(2_000);
    loses_quorum(&mut cluster, "n1");
    let running = Blocked::FencingPeer {
        peer: "n2".into(),
        failures: 1,
    };
    cluster.inject("n1", EngineOutput::Blocked(vec![running]));
    let reply = cluster.ask("n1", fence("n2", FenceAction::Reboot));
    let code = reply.as_ref().and_then(Response::refusal);
    assert_eq!(code, Some(RefusalCode::PeerBeingFenced), "{reply:?}");
    assert!(RefusalCode::PeerBeingFenced.is_transient());
}

/// The engine of n1 wants its peer powered off.
pub(super) fn pair_fence(number: u64) -> EngineOutput {
    EngineOutput::PairFence {
        request: crate::base::ids::PairRequest(number),
        target: "n2".into(),
        boot: Boot(1),
        episode: 1,
    }
}

/// The survivor goes on alone once its peer is off. It took the end of a power-on that an operator had asked for as that.
#[test]
fn a_power_on_under_way_is_no_power_off() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.slow.insert("st2 on".to_owned(), 5_000);
    assert_eq!(cluster.ask("n1", fence("n2", FenceAction::On)), None);
    let since = Millis(cluster.now);
    cluster.inject("n1", contact("n2", ContactState::Lost { since }));
    loses_quorum(&mut cluster, "n1");
    cluster.inject("n1", pair_fence(1));
    cluster.run(10_000);
    assert_eq!(cluster.count("verdict true"), 1);
    assert!(cluster.position("st2 off n1") < cluster.position("verdict true"));
}

#[test]
fn who_wants_a_machine_to_stay_off_gets_that_though_it_is_being_fenced() {
    let mut cluster = three("");
    cluster.slow.insert("st1 off".to_owned(), 3_000);
    cluster.cut("n1");
    cluster.run(2_000);
    assert_eq!(cluster.ask("n2", fence("n1", FenceAction::Off)), None);
    cluster.run(10_000);
    assert_eq!(runs(&cluster, "st1 off"), 1);
    assert_eq!(runs(&cluster, "st1 on"), 0);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

/// The next leader knew nothing of it, and had the machine powered off once more while it booted.
#[test]
fn what_a_former_leader_has_fenced_is_known_to_the_next() {
    let mut cluster = three("");
    cluster.comes_back = true;
    cluster.slow.insert("stw off".to_owned(), 2_000);
    assert_eq!(cluster.ask("n2", fence("w", FenceAction::Off)), None);
    cluster.elect_node("n1");
    cluster.run(20_000);
    assert_eq!(runs(&cluster, "stw off"), 1);
    let record = cluster.state().fencing.back().expect("a record");
    assert_eq!(record.reason, "ann asked for it");
    assert_eq!(record.outcome, FenceOutcome::Confirmed(Evidence::PowerOff));
    cluster.check_equal();
}

/// It was to be powered on by the leader that had it fenced, and by nobody else: when that one died first it stayed off.
#[test]
fn what_a_dead_leader_has_left_off_the_next_one_powers_on() {
    for (bug, times, after) in [
        (None, 1, Presence::Online),
        (Some(Bug::LeftOff), 0, Presence::Fenced),
    ] {
        let _careless = bug.map(Careless::with);
        let mut cluster = three("");
        cluster.comes_back = true;
        cluster.slow.insert("st1 on".to_owned(), 2_000);
        cluster.cut("n1");
        cluster.run(1_500);
        let presence = |cluster: &Cluster| cluster.state().nodes[&NodeName::from("n1")].presence;
        assert_eq!(presence(&cluster), Presence::Fenced);
        cluster.cut("n2");
        cluster.run(10_000);
        assert_eq!(cluster.count("st1 on w"), times);
        assert_eq!(presence(&cluster), after);
        cluster.check_equal();
    }
}

/// Its device was stopped when the next leader looked, and nobody looked again.
#[test]
fn who_was_left_off_is_powered_on_as_soon_as_a_device_can() {
    let mut cluster = three("");
    cluster.comes_back = true;
    cluster.slow.insert("st1 on".to_owned(), 2_000);
    cluster.cut("n1");
    cluster.run(1_500);
    let device = |cluster: &mut Cluster, switch| {
        let leader = cluster.leader.clone().expect("it has one");
        let request = Request::Run {
            resource: "st1".to_owned(),
            switch,
            who: "ann".to_owned(),
        };
        let done = cluster.ask(&leader, request);
        assert!(matches!(done, Some(Response::Done { .. })), "{done:?}");
    };
    device(&mut cluster, Switch::Off);
    cluster.cut("n2");
    cluster.run(10_000);
    assert_eq!(cluster.count("st1 on w"), 0);
    device(&mut cluster, Switch::On);
    cluster.run(10_000);
    assert_eq!(cluster.count("st1 on w"), 1);
}

/// Whoever has switched it off, or has found it off for minutes, may be at work on it.
#[test]
fn a_machine_that_is_to_be_off_or_was_left_for_long_stays_off() {
    for (action, more) in [(FenceAction::Off, 0), (FenceAction::Reboot, 1)] {
        let mut cluster = three("");
        cluster.ask("n2", fence("n1", action));
        cluster.run(5_000);
        assert_eq!(runs(&cluster, "st1 on"), more, "by the one that fenced it");
        // Each new leader reads the power state once, because the previous one may have fenced the machine again and crashed.
        for leader in ["w", "w", "n2", "w"] {
            cluster.cut("n1");
            cluster.elect_node(leader);
            cluster.run(5_000);
        }
        assert_eq!(runs(&cluster, "st1 on"), 5 * more);
        cluster.cut("n1");
        cluster.run(300_000);
        cluster.restart_daemon("w");
        cluster.elect_node("w");
        cluster.run(5_000);
        assert_eq!(runs(&cluster, "st1 on"), 5 * more);
    }
}

/// An hour with a dead device, and the fencing that worked at last was forgotten: the machine was powered off once more.
#[test]
fn after_many_failures_without_a_log_the_success_is_remembered() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.dead_bmcs.insert("st2".to_owned());
    cluster.cut("n2");
    cluster.run(1_500);
    loses_quorum(&mut cluster, "n1");
    for number in 1..=80 {
        if number == 80 {
            cluster.dead_bmcs.clear();
        }
        cluster.inject("n1", pair_fence(number));
        cluster.run(500);
    }
    assert_eq!(cluster.count("verdict true"), 1);
    let tried = cluster.count("st2 off n1");
    cluster.elect_node("n1");
    cluster.run(5_000);
    assert_eq!(cluster.count("st2 off n1"), tried);
    let is_off = |record: &&FenceRecord| record.outcome.is_confirmed();
    let confirmed = cluster.state().fencing.iter().filter(is_off).count();
    assert_eq!(confirmed, 1);
}

/// A device that lets nobody in was asked dozens of times a minute, with an alert for each.
#[test]
fn a_node_that_cannot_be_let_in_is_tried_ever_more_rarely() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
location db-first db 100: n1
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    for node in ["n1", "n2"] {
        let on = format!("san on {node}");
        cluster.scripted.insert(on, [1; 10].into());
    }
    cluster.run(30_000);
    assert!(cluster.active_on("n1").is_empty());
    let tried = cluster.count("san on n1");
    assert!((4..10).contains(&tried), "{tried} in half a minute");
    cluster.run(60_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
}

/// `fence_scsi on` registers the machine on which it runs: a peer that lets the fenced one in loses its own registration.
#[test]
fn nobody_but_the_node_itself_lets_it_in_again() {
    let text = format!(
        "{DATABASE}primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing\n\
         fencing_topology n1: st1,san\n"
    );
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.run(2_000);
    cluster.elect_node("n2");
    cluster.comes_back = true;
    cluster.cut("n1");
    cluster.run(20_000);
    cluster.comes_back = false;
    cluster.ask("n2", fence("n1", FenceAction::On));
    cluster.run(2_000);
    assert!(cluster.position("san off n2") < cluster.position("db start n2"));
    // Its own, once.
    assert_eq!(cluster.count("san on n2"), 1);
    assert_eq!(cluster.count("san on w"), 0);
    assert!(cluster.count("san on n1") >= 2);
}

/// A lost node with a fence device feeds its watchdog whatever becomes of its lease. To delete the device that does not work
/// made the others count on that watchdog: its disk was mounted beside it.
#[test]
fn nobody_counts_on_a_watchdog_because_the_device_was_deleted() {
    let text = format!("{NO_DEVICES} but this one\n{DATABASE}");
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.dead_bmcs.insert("st1".to_owned());
    let stop = "db stop n1".to_owned();
    cluster.scripted.insert(stop, [1; 99].into());
    cluster.engine_of("n1").has_lease = false;
    let term = Term(cluster.term);
    silent(&mut cluster, "n1");
    cluster.inject("n1", EngineOutput::NoLeader { term });
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert!(cluster.fed_until["n1"] > cluster.now, "it is not reset");
    let line = "primitive st1 stonith:external/ipmi params hostname=n1\n";
    let request = applying(text.replace(line, ""), "ann");
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    // The harness ends the test where a resource is active twice.
    cluster.run(60_000);
    assert!(cluster.active_on("n2").is_empty());
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].presence,
        Presence::Lost
    );
}

/// Who is lost does not hear that fencing was switched off: it waits for its own, and stops late, if at all.
#[test]
fn fencing_switched_off_after_a_loss_needs_an_operator_to_vouch() {
    let mut cluster = three("");
    cluster.dead_bmcs.insert("st1".to_owned());
    // All the time that it has.
    cluster.slow.insert("db stop".to_owned(), 19_990);
    loses_quorum(&mut cluster, "n1");
    silent(&mut cluster, "n1");
    let request = applying(format!("{DATABASE}property stonith-enabled=false\n"), "ann");
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    // The harness ends the test where a resource is active twice.
    cluster.run(120_000);
    assert!(cluster.active_on("n2").is_empty());
    cluster.cut("n1");
    super::unfenced::confirms(&mut cluster, "n1");
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

/// After a cleanup everything is looked at before anything else is done, and a start that took minutes held all of it up.
#[test]
fn a_slow_start_holds_up_nobody_else() {
    let text = "\
primitive slow ocf:heartbeat:mysql op start timeout=300s
primitive quick ocf:heartbeat:IPaddr2 op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.slow.insert("slow start".to_owned(), 120_000);
    cluster.run(3_000);
    let runs_quick = |cluster: &Cluster| {
        let places = ["n1", "n2"].map(|node| cluster.active_on(node).contains(&"quick"));
        places.iter().any(|is_there| *is_there)
    };
    assert!(runs_quick(&cluster));
    for node in ["n1", "n2"] {
        let host = cluster.hosts.get_mut(node).expect("known host");
        host.active.remove("quick");
    }
    let request = Request::Cleanup {
        resource: Some("quick".to_owned()),
        node: None,
        who: "root".to_owned(),
    };
    cluster.ask("n1", request);
    cluster.run(10_000);
    assert!(runs_quick(&cluster), "it waits for the other's start");
}

/// Its board takes its time, and after a cleanup the device was to be looked at elsewhere first: for so long a promotion was told to
/// nobody (seed 1798010779010).
#[test]
fn a_slow_fence_device_holds_up_nobody() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], DATABASE);
    cluster.run(3_000);
    assert!(cluster.active_on("n1").contains(&"db"));
    let is_there = |device: &&str| {
        let on_n2 = cluster
            .trace
            .iter()
            .filter_map(|line| line.split_once("[n2] "));
        on_n2.map(|(_, text)| LogLine::read(text)).any(|line| matches!(line, LogLine::Completed { action, resource, .. } if action == "start" && resource == *device))
    };
    let device = ["st1", "st2", "stw"].into_iter().find(is_there);
    let device = device.expect("n2 has one");
    cluster.slow.insert(format!("{device} monitor"), 18_000);
    let standby = Request::Standby {
        node: "n2".into(),
        switch: Switch::On,
        lifetime: Lifetime::Forever,
        who: "root".to_owned(),
    };
    cluster.ask("n1", standby);
    cluster.run(300);
    let cleanup = Request::Cleanup {
        resource: Some(device.to_owned()),
        node: None,
        who: "root".to_owned(),
    };
    cluster.ask("n1", cleanup);
    let host = cluster.hosts.get_mut("n1").expect("known host");
    host.active.remove("db");
    let resource = "db".to_owned();
    cluster.step("n1", Event::ProcessExited { resource });
    cluster.run(5_000);
    assert_eq!(cluster.count("db start n1"), 2);
}

/// Soak seed 148731: its board was busy when the device was started anew, and it stayed stopped for good.
#[test]
fn a_fence_device_whose_board_was_busy_is_started_again() {
    for (meta, starts) in [("", 2), (" meta failure-timeout=0", 1)] {
        let text = DATABASE.replace("hostname=n1", &format!("hostname=n1{meta}"));
        let more = "location away st1 -inf: n1\n";
        let mut cluster = Cluster::new(&["n1", "n2", "w"], &format!("{text}{more}"));
        cluster.dead_bmcs.insert("st1".to_owned());
        cluster.run(60_000);
        assert_eq!(cluster.count("st1 monitor n2"), 1);
        cluster.dead_bmcs.clear();
        cluster.run(1_000_000);
        assert_eq!(cluster.count("st1 monitor n2"), starts);
    }
}

/// One that works elsewhere stays there: it would be moved to and fro for ever.
#[test]
fn a_fence_device_that_works_elsewhere_is_left_there() {
    let text = format!("{DATABASE}location likes st1 100: n2\n");
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.run(10);
    cluster.dead_bmcs.clear();
    cluster.run(4_000_000);
    assert_eq!(cluster.count("st1 monitor n2"), 1);
    assert_eq!(cluster.count("st1 monitor n1"), 1);
}
