//! What the simulator found first, each shown again in a few steps; where a seeded bug brings it back, the same test without the
//! rule must fail. That a node has nobody fenced for its own silence (seed 273) is in `finds.rs`, that who answers is not fenced at an
//! election (seeds 20 and 59) in `fencing.rs`.

use super::finds::{GROUP, answers, finds_its_leader_again, loses_quorum, silent};
use super::*;
use crate::base::seeded::{Bug, Careless};
use crate::state::Presence;

/// Seeds 20 and 59: a node without a quorum stopped an address under a database whose start its log did not have yet.
#[test]
fn what_has_just_started_is_stopped_before_what_lies_under_it() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.elect_node("n2");
    while cluster.count("fs start n1") == 0 {
        cluster.run(10);
    }
    // It gets orders, and no entries.
    cluster.hosts.get_mut("n1").expect("n1").applied = usize::MAX;
    cluster.run(2_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    loses_quorum(&mut cluster, "n1");
    cluster.run(20_000);
    assert!(cluster.active_on("n1").is_empty(), "something runs on");
    let position = |what| cluster.position(what);
    assert!(position("db stop n1") < position("address stop n1"));
}

/// The same of what has just come from another node, which its log still names: it was left running, and without fencing started
/// elsewhere, too.
#[test]
fn what_has_just_arrived_is_stopped() {
    for (migrates, arrives) in [(true, "vm migrate_from n1"), (false, "vm start n1")] {
        let text = format!(
            "primitive vm ocf:sim:Machine meta allow-migrate={migrates}\n\
             location vm-first vm 100: n2\nproperty stonith-enabled=false\n"
        );
        let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
        cluster.elect_node("w");
        cluster.run(2_000);
        assert_eq!(cluster.active_on("n2"), ["vm"]);
        // It gets orders, and no entries.
        cluster.hosts.get_mut("n1").expect("n1").applied = usize::MAX;
        let standby = Request::Standby {
            node: "n2".into(),
            switch: crate::api::admin::Switch::On,
            lifetime: crate::api::admin::Lifetime::Forever,
            who: "ann".to_owned(),
        };
        cluster.ask("w", standby);
        cluster.run(2_000);
        assert_eq!(cluster.count(arrives), 1);
        assert_eq!(cluster.active_on("n1"), ["vm"]);
        loses_quorum(&mut cluster, "n1");
        cluster.run(20_000);
        assert!(cluster.active_on("n1").is_empty());
    }
}

#[test]
#[should_panic = "something runs on"]
fn who_forgets_what_its_log_lacks_stops_too_little() {
    let _bug = Careless::with(Bug::UnrecordedForgotten);
    what_has_just_started_is_stopped_before_what_lies_under_it();
}

/// Seeds 20 and 59: a machine was back while its fencing went on, and its new life was ended.
#[test]
fn a_machine_that_is_back_is_not_fenced_for_its_earlier_life() {
    let text = "\
primitive db ocf:sim:Database
primitive st1 stonith:external/ipmi params hostname=n1 pcmk_delay_base=3s
primitive st2 stonith:external/ipmi params hostname=n2
";
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], text);
    cluster.elect_node("n2");
    cluster.run(1_000);
    cluster.cut("n1");
    cluster.run(2_000);
    let told = cluster.trace.join("\n");
    assert!(told.contains("Fencing n1"));
    cluster.power_on("n1");
    cluster.run(1_700);
    // It is lost for a moment when the devices' delay for its earlier life is over.
    silent(&mut cluster, "n1");
    cluster.run(500);
    answers(&mut cluster, "n1");
    cluster.run(10_000);
    let told = cluster.trace.join("\n");
    assert!(!told.contains("st1 off"));
    let status = &cluster.state().nodes[&NodeName::from("n1")];
    assert_eq!(status.presence, Presence::Online);
}

#[test]
#[should_panic = "st1 off"]
fn who_does_not_ask_which_life_it_was_ends_the_next_one() {
    let _bug = Careless::with(Bug::NextBootFenced);
    a_machine_that_is_back_is_not_fenced_for_its_earlier_life();
}

/// Seed 1380: a daemon was started anew and gave its first stop without a quorum the name of an earlier one, which counted as done.
#[test]
fn a_restarted_daemon_stops_what_it_runs_a_second_time() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.elect_node("n2");
    cluster.run(3_000);
    cluster.slow.insert("db stop".to_owned(), 500);
    for _ in 0..2 {
        assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
        loses_quorum(&mut cluster, "n1");
        cluster.run(DETECTION_MS);
        for _ in 0..1_000 {
            if !cluster.pending.iter().any(is_stop) {
                cluster.run(10);
            }
        }
        let stop = cluster.pending.iter().find(|run| is_stop(run));
        let (run, call) = stop
            .map(|stop| (stop.run, stop.call.clone()))
            .expect("it stops");
        cluster.run(20_000);
        assert!(cluster.active_on("n1").is_empty());
        let position = |what| cluster.position(what);
        assert!(position("db stop n1") < position("address stop n1"));
        finds_its_leader_again(&mut cluster, "n1");
        cluster.run(5_000);
        // The journal of this boot tells the next daemon of it.
        let found = FoundRun {
            run,
            call,
            result: Some(AgentResult {
                outcome: Outcome::Exited(0),
                exit_reason: String::new(),
                output: String::new(),
                took_ms: 10,
                digests: None,
            }),
        };
        cluster.missed.insert("n1".to_owned(), vec![found]);
        cluster.restart_daemon("n1");
        cluster.run(5_000);
        cluster.trace.clear();
    }
}

fn is_stop(run: &Pending) -> bool {
    run.call.resource == "db" && run.call.action == "stop"
}
