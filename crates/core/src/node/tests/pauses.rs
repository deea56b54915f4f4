//! Nodes never answer each other, or themselves, without a pause for ever.

use super::*;

const RETRIED: &str = "\
primitive db ocf:sim:Database op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
location db-on-n1 db inf: n1
property start-failure-is-fatal=false
";

/// While a log hands over the lead it takes nothing, and a plan's own entries were proposed again in the same step,
/// thousands of times.
#[test]
fn what_the_log_does_not_take_is_proposed_again_after_a_pause() {
    let mut cluster = Cluster::new(&["n1", "n2"], RETRIED);
    cluster.run(3_000);
    let moved = Request::Move {
        resource: "db".to_owned(),
        node: Some(NodeName::from("n1")),
        expires_ms: Some(2_000),
        who: String::new(),
    };
    cluster.ask("n1", moved);
    assert_eq!(cluster.state().moves.len(), 1);
    cluster.refuses = Some(0);
    cluster.run(3_000);
    assert!(cluster.refuses > Some(0), "the end of the move is an entry");
    cluster.refuses = None;
    cluster.run(1_000);
    assert!(cluster.state().moves.is_empty());
}

#[test]
fn a_start_that_fails_at_once_is_not_tried_again_without_end() {
    let mut cluster = Cluster::new(&["n1", "n2"], RETRIED);
    cluster
        .scripted
        .insert("db start n1".to_owned(), [1; 10_000].into());
    cluster.run(60_000);
    let tries = cluster.count("db start n1");
    assert!((20..100).contains(&tries), "{tries} tries in a minute");
    cluster.scripted.clear();
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
}

/// Seed 1798238846782: the log took nothing while the lead was being handed over, in vain. The next plan did not know of the last stop, and
/// started what needs a file system without it.
#[test]
fn nothing_is_planned_without_a_result_that_the_log_has_refused() {
    let mut cluster = super::unfenced::with("");
    cluster.slow.insert("fs stop".to_owned(), 1_000);
    let (resource, node, who) = ("fs".to_owned(), None, String::new());
    let restart = Request::Restart {
        resource,
        node,
        who,
    };
    cluster.ask("n2", restart);
    cluster.run(500);
    cluster.refuses = Some(0);
    while cluster.count("fs stop n1") == 0 {
        cluster.run(10);
    }
    cluster.refuses = None;
    // What it tells again takes a while.
    cluster.cut_off.insert("n1".to_owned());
    cluster.run(600);
    let plans_stop = |line| matches!(line, LogLine::Planned { steps, .. } if steps.split("; ").next() == Some(&crate::manager::told::deed("stop", &["fs"], "n1")));
    assert!(!cluster.logged().any(plans_stop));
    cluster.cut_off.clear();
    cluster.catch_up("n1");
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
}

/// Above the limit slow is dead, and the history says how slow.
#[test]
fn who_is_fenced_for_being_slow_is_told_for_how_long_and_whether_by_its_disk() {
    for writing_ms in [0, 7_000] {
        let mut cluster = super::attempts::three("");
        cluster.engine_of("n2").writing_ms = writing_ms;
        let since = Millis(cluster.now - 1_250);
        cluster.cut_off.insert("n1".to_owned());
        cluster.inject("n2", contact("n1", ContactState::Lost { since }));
        cluster.run(1_000);
        let reason = &cluster.state().fencing.back().expect("a record").reason;
        let FenceCause::Lost {
            event: NodeEvent::Silent { silent_ms, detail },
        } = FenceCause::read(reason)
        else {
            panic!("{reason}")
        };
        assert!((1_250..=2_250).contains(&silent_ms), "{reason}");
        assert_eq!(
            detail == LossDetail::Disk { seconds: 7 },
            writing_ms > 0,
            "{reason}"
        );
    }
}
