//! The limit on operations that run on a node at once.

use quorate_core::api::reason::Trigger;

use std::fmt::Write as _;

use super::*;

/// So many primitives with these operations.
pub fn many(count: usize, operations: &str, options: &str) -> String {
    let mut text = format!("property stonith-enabled=false {options}\n");
    for number in 0..count {
        writeln!(text, "primitive r{number} ocf:test:any {operations}").unwrap();
    }
    text
}

/// The operations that run on a host now.
fn running(cluster: &Cluster, host: &str) -> usize {
    let is_run = |(to, _, what): &&(String, u64, Arrival)| {
        to == host && matches!(what, Arrival::AgentDone(..))
    };
    cluster.queue.values().filter(is_run).count()
}

/// Lets time pass; returns the most operations that ran on a host at once.
fn peak(cluster: &mut Cluster, ms: u64) -> usize {
    let hosts: Vec<String> = cluster.hosts.keys().cloned().collect();
    let mut peak = 0;
    for _ in 0..ms / 50 {
        cluster.run(50);
        let counts = hosts.iter().map(|host| running(cluster, host));
        peak = counts.fold(peak, usize::max);
    }
    peak
}

fn apply(cluster: &mut Cluster, text: String) {
    let request = applying(text, "");
    let answer = cluster.ask("n1", request);
    assert!(matches!(answer, Some(Response::Done { .. })), "{answer:?}");
}

#[test]
fn no_node_runs_more_than_its_limit() {
    let default = 2 * Timing::default().cores as usize;
    for (options, load, limit) in [
        ("", 0, default),
        ("node-action-limit=1", 0, 1),
        ("node-action-limit=3", 0, 3),
        ("", 90, default / 2),
        ("load-threshold=95%", 90, default),
    ] {
        let text = many(24, "op monitor interval=2s", options);
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
        cluster.slow.extend([("start", 200), ("monitor", 100)]);
        for host in ["n1", "n2", "n3"] {
            cluster.step(host, Event::Load(load));
        }
        assert_eq!(peak(&mut cluster, 15_000), limit, "{options} {load}");
        assert_eq!(cluster.count(" start "), 24);
    }
}

/// The start waits far longer than its timeout and the leader's grace together.
#[test]
fn time_in_the_queue_counts_against_no_timeout() {
    let watched = "primitive slow ocf:test:any op monitor interval=1s timeout=300s\n";
    let text = many(0, "", "node-action-limit=1") + watched;
    let mut cluster = Cluster::new(&["n1"], &text);
    cluster.run(5_000);
    cluster.slow.insert("slow monitor", 100_000);
    cluster.run(2_000);
    cluster.slow.clear();
    apply(
        &mut cluster,
        text + "primitive late ocf:test:any op monitor interval=0 timeout=1s\n",
    );
    assert_eq!(peak(&mut cluster, 105_000), 1);
    assert_eq!(cluster.active_on("n1"), ["late", "slow"]);
    assert_eq!(cluster.count("late monitor"), 1);
    let state = cluster.state("n1");
    let mut triggers = state
        .ledger
        .iter()
        .map(|record| Trigger::read(&record.trigger));
    assert!(!triggers.any(|trigger| matches!(trigger, Trigger::Overdue { .. })));
}

#[test]
fn a_recovery_goes_before_the_probes_of_other_resources() {
    let db = "primitive db ocf:test:any op monitor interval=1s\n";
    let mut cluster = Cluster::new(&["n1"], &(many(0, "", "node-action-limit=2") + db));
    cluster.run(5_000);
    cluster
        .slow
        .extend([("monitor", 1_000), ("db monitor", 10)]);
    apply(&mut cluster, many(60, "", "node-action-limit=2") + db);
    cluster.hosts.get_mut("n1").unwrap().active.clear();
    assert_eq!(peak(&mut cluster, 12_000), 2);
    assert_eq!(cluster.count("db start"), 2);
    assert!(cluster.count(" monitor n1") < 30, "probes are left");
    cluster.run(40_000);
    assert_eq!(cluster.active_on("n1").len(), 61);
}

#[test]
fn long_starts_do_not_end_the_monitoring() {
    let db = "primitive db ocf:test:any op monitor interval=1s\n";
    let mut cluster = Cluster::new(&["n1"], &(many(0, "", "node-action-limit=1") + db));
    cluster.run(5_000);
    cluster.slow.insert("r0 start", 100_000);
    apply(
        &mut cluster,
        many(1, "op start timeout=200s", "node-action-limit=1") + db,
    );
    cluster.run(1_000);
    cluster.hosts.get_mut("n1").unwrap().active.clear();
    cluster.run(30_000);
    let is_db = |line| matches!(line, LogLine::Failed { action, resource, .. } if action == "monitor" && resource == "db");
    assert!(cluster.logged().any(is_db));
}

#[test]
fn operations_that_only_wait_do_not_stall_a_loaded_node() {
    let mut cluster = Cluster::new(&["n1"], &many(8, "op start timeout=200s", ""));
    cluster.slow.insert("start", 100_000);
    cluster.step("n1", Event::Load(5_000));
    cluster.run(40_000);
    assert_eq!(running(&cluster, "n1"), 8);
}

#[test]
fn every_node_shows_the_operations_in_progress() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &many(1, "", ""));
    cluster.run(10_000);
    let shown = |cluster: &Cluster| -> Vec<Option<Vec<String>>> {
        let nodes = cluster.hosts.values().filter_map(|it| it.node.as_ref());
        let views = nodes.map(|node| node.local_view().transition);
        views.map(|it| Some(it?.running)).collect()
    };
    cluster.slow.insert("stop", 15_000);
    apply(&mut cluster, many(1, "meta target-role=Stopped", ""));
    for wait_ms in [500, 10_000] {
        cluster.run(wait_ms);
        assert_eq!(
            shown(&cluster),
            vec![Some(vec!["r0_stop_0 on n1".to_owned()]); 3]
        );
    }
    cluster.run(5_000);
    assert_eq!(shown(&cluster), [None, None, None]);
}

/// Each change of the configuration replaces the transition while every node's window is full.
#[test]
fn a_replaced_transition_starts_nothing_twice() {
    const COUNT: usize = 48;
    for (stickiness, pause_ms) in [(0, 30), (1, 170)] {
        let text = |round: u64| {
            let options = format!("node-action-limit=4 cluster-delay={}s", 60 + round);
            many(COUNT, "op monitor interval=1h", &options)
                + &format!("rsc_defaults resource-stickiness={stickiness}\n")
        };
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], &many(0, "", ""));
        cluster.run(5_000);
        let slow = [("start", 190), ("monitor", 20), ("r1 start", 900)];
        cluster.slow.extend(slow);
        for round in 0..8 {
            apply(&mut cluster, text(round));
            cluster.run(pause_ms);
        }
        let early = cluster.count(" start ");
        assert!(early > 0, "no transition with starts was replaced");
        cluster.run(10_000);
        let counts = (cluster.count(" start "), cluster.count(" stop "));
        assert_eq!(counts, (COUNT, 0), "{stickiness} {pause_ms}");
    }
}
