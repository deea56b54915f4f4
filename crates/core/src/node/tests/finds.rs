//! What the simulator found, each shown again in a few steps.

use super::*;
use crate::api::message::NodeInventory;
use crate::base::seeded::{Bug, Careless};
use crate::state::Presence;

const CLONE: &str = "\
primitive web ocf:sim:Process op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive st3 stonith:external/ipmi params hostname=n3
clone web-clone web
location st2-not-on-n3 st2 -inf: n3
";

fn with_clone() -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], CLONE);
    cluster.run(3_000);
    cluster
}

/// The same, led by a node that must ask another one for the device against the second.
fn with_far_device() -> Cluster {
    let mut cluster = with_clone();
    cluster.elect_node("n3");
    cluster.run(1_000);
    cluster
}

pub(super) fn silent(cluster: &mut Cluster, node: &str) {
    let since = Millis(cluster.now);
    for other in cluster.alive().into_iter().filter(|other| other != node) {
        cluster.inject(&other, contact(node, ContactState::Lost { since }));
    }
}

pub(super) fn answers(cluster: &mut Cluster, node: &str) {
    let incarnation = cluster.incarnation(node);
    for other in cluster.alive().into_iter().filter(|other| other != node) {
        cluster.inject(&other, contact(node, ContactState::Back { incarnation }));
    }
}

/// Seeds 1001282, 1001387: a cleanup made the policy give an instance another number, and it was probed under that name
/// while its recurring monitor of the old name ran, which nobody ever cancelled.
#[test]
fn an_anonymous_instance_has_one_name_whatever_its_number() {
    let mut cluster = with_clone();
    for node in ["n1", "n2", "n3"] {
        assert_eq!(cluster.active_on(node), ["web"]);
        let names: Vec<&String> = cluster.state().nodes[&NodeName::from(node)]
            .resources
            .keys()
            .filter(|name| name.starts_with("web"))
            .collect();
        assert_eq!(names, ["web"]);
    }
    assert_eq!(cluster.state().holders_of("web").count(), 3);
    let who = String::new();
    let resource = Some("web-clone".to_owned());
    let node = Some(NodeName::from("n2"));
    cluster.ask(
        "n1",
        Request::Cleanup {
            resource,
            node,
            who,
        },
    );
    cluster.run(1_000);
    for line in &cluster.trace {
        assert!(!line.contains("web:"), "{line}");
    }
    let watched = cluster.hosts["n2"].node.as_ref().expect("it lives");
    assert_eq!(watched.executor.monitored_resources().count(), 1);
}

/// Seed 1010756, and 3364 before it: the message that asks for a device's run was lost, and 32 s later the next attempt
/// ended a node that had been back for all that time.
#[test]
fn a_lost_asking_for_a_device_is_repeated() {
    let mut cluster = with_far_device();
    cluster.lost_askings = 1;
    cluster.cut("n2");
    cluster.run(3_500);
    assert_eq!(cluster.lost_askings, 0, "it was asked for elsewhere");
    let status = &cluster.state().nodes[&NodeName::from("n2")];
    assert_eq!(status.presence, Presence::Fenced);
}

/// The same find: who answers again before a device has done anything is not fenced any more.
#[test]
fn who_answers_again_is_not_fenced_for_its_silence() {
    let mut cluster = with_far_device();
    cluster.lost_askings = 1_000;
    silent(&mut cluster, "n2");
    cluster.run(100);
    answers(&mut cluster, "n2");
    assert!(cluster.lost_askings < 1_000, "it was asked for elsewhere");
    cluster.lost_askings = 0;
    cluster.run(3_000);
    let leader = cluster.hosts["n3"].node.as_ref().expect("it lives");
    // Seed 1798141302810: nothing was decided before the time of a device had passed that nobody had asked.
    assert!(!leader.fencing.is_fencing(&"n2".into()), "it is over");
    cluster.run(120_000);
    let offs = cluster.trace.iter().filter(|line| line.contains(" off "));
    assert_eq!(offs.count(), 0);
    let status = &cluster.state().nodes[&NodeName::from("n2")];
    assert_eq!(status.presence, Presence::Online);
    assert!(cluster.hosts["n2"].is_powered);
}

/// Seed 1798009567769: what asked another node for the device was held back for six seconds, and switched off who had been back for
/// five of them. Whom the leader alone has lost it is to be asked for twice.
#[test]
fn who_answers_the_one_with_the_device_is_switched_off_only_when_that_is_meant() {
    let mut cluster = with_far_device();
    let since = Millis(cluster.now);
    cluster.inject("n3", contact("n2", ContactState::Lost { since }));
    cluster.run(3_000);
    assert_eq!(cluster.count("st2 off n1"), 1);
    assert!(!obeys_a_late_word(0, false));
}

/// Seed 1798239592325: it was held back for four seconds, and switched off a machine that the next leader had fenced and powered on.
#[test]
fn nobody_is_switched_off_for_an_older_leader() {
    assert!(obeys_a_late_word(0, true));
    assert!(!obeys_a_late_word(1, true));
}

/// Whether n1 switches off n2, which answers it, for who led so many terms ago.
fn obeys_a_late_word(terms_ago: u64, is_sure: bool) -> bool {
    let mut cluster = with_far_device();
    let call = AgentCall {
        resource: "st2".to_owned(),
        class: "stonith".to_owned(),
        agent: "external/ipmi".to_owned(),
        action: "off".to_owned(),
        target: Some("n2".to_owned()),
        timeout_ms: 20_000,
        ..AgentCall::default()
    };
    let late = Message::RunDevice {
        id: 99,
        term: Term(1),
        said_in: Some(Term(cluster.term - terms_ago)),
        call,
        is_sure,
        reboots: None,
        is_word: false,
    };
    let (from, bytes) = (NodeName::from("n3"), late.encode());
    cluster.inject("n1", EngineOutput::Message { from, bytes });
    cluster.run(1_000);
    cluster.count("st2 off n1") > 0
}

/// Seed 3523: a leader that had been cut off itself asked the first one that it reached again to power the second one off, a
/// few milliseconds before that one answered, too.
#[test]
fn who_was_away_itself_is_not_asked_at_once_to_fence_another_one() {
    for ms in (0..600).step_by(50) {
        let mut cluster = with_far_device();
        cluster.dead_bmcs.insert("st1".to_owned());
        cluster.lost_askings = 1_000;
        silent(&mut cluster, "n2");
        silent(&mut cluster, "n1");
        cluster.run(2_000 + ms);
        assert!(cluster.lost_askings < 1_000, "it was asked for elsewhere");
        cluster.lost_askings = 0;
        answers(&mut cluster, "n1");
        cluster.run(200);
        answers(&mut cluster, "n2");
        cluster.run(5_000);
        let offs = cluster.trace.iter().any(|line| line.contains("st2 off"));
        assert!(!offs, "{ms}");
    }
}

/// Seed 1021155: an inventory that straggled named an action whose end had been reported already; the leader waited for
/// that end for ever.
#[test]
fn a_late_inventory_names_what_has_ended() {
    let mut cluster = with_clone();
    cluster.elect_node("n2");
    cluster.run(1_000);
    let ended = cluster.state().nodes[&NodeName::from("n3")].recent.clone();
    assert!(!ended.is_empty());
    web_dies_while_n3_runs(&mut cluster, ended.into_iter().collect());
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ["web"]);
}

/// The leader n2 hears that n3 runs these orders, and then a service dies on n1.
fn web_dies_while_n3_runs(cluster: &mut Cluster, running: Vec<String>) {
    let inventory = NodeInventory {
        term: Term(cluster.term),
        incarnation: cluster.incarnation("n3"),
        watchdog_ms: None,
        running,
        reports: Vec::new(),
        is_draining: false,
        detection_ms: 0,
        cores: None,
    };
    let from = NodeName::from("n3");
    let bytes = Message::Inventory(inventory).encode();
    cluster.inject("n2", EngineOutput::Message { from, bytes });
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    let resource = "web".to_owned();
    cluster.step("n1", Event::ProcessExited { resource });
}

/// Seed 3213: an older leader's order waited for its resource longer than the lease lasted, and was dropped without a word;
/// the next leader waited for its end for ever.
#[test]
fn what_an_older_leader_ordered_may_end_without_a_word() {
    let mut cluster = with_clone();
    cluster.elect_node("n2");
    cluster.run(1_000);
    web_dies_while_n3_runs(&mut cluster, vec!["1.99.1".to_owned()]);
    cluster.run(2_000);
    assert_eq!(cluster.active_on("n1"), ["web"]);
}

/// Seed 1020126: as soon as one node of a cluster with watchdogs was given up, a node without quorum planned nothing,
/// and its watchdog reset it instead of its services being stopped.
#[test]
fn watchdogs_of_those_that_are_gone_do_not_matter() {
    let mut state = with_clone().state().clone();
    for status in state.nodes.values_mut() {
        status.watchdog_ms = Some(5_000);
    }
    let has = |state: &ClusterState| {
        let cib = crate::state::facts::cib(state, crate::state::facts::Quorum::Lost, 0);
        let mut pairs = cib.configuration.options.iter().flat_map(|set| &set.pairs);
        pairs.any(|pair| pair.name == "have-watchdog")
    };
    assert!(has(&state));
    let gone = state
        .nodes
        .get_mut(&NodeName::from("n1"))
        .expect("it is known");
    gone.watchdog_ms = None;
    gone.presence = Presence::Expired;
    assert!(has(&state));
    let there = state
        .nodes
        .get_mut(&NodeName::from("n1"))
        .expect("it is known");
    there.presence = Presence::Online;
    assert!(!has(&state));
}

/// Seed 1032448: a node whose lease was gone said "fed until now" in every step, which fed its watchdog for ever while a
/// stop had failed there; its disk was mounted on the other node beside it.
#[test]
fn a_watchdog_is_not_fed_without_a_lease() {
    let text = format!("{NO_DEVICES}\nprimitive db ocf:sim:Database op monitor interval=10s\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert!(cluster.fed_until["n1"] > cluster.now);
    cluster
        .scripted
        .insert("db stop n1".to_owned(), [1; 9].into());
    cluster.engine_of("n1").has_lease = false;
    let lost = cluster.now;
    for _ in 0..200 {
        cluster.run(20);
        cluster.step("n1", Event::Tick);
    }
    assert!(
        cluster.fed_until["n1"] <= lost + 20,
        "{}",
        cluster.fed_until["n1"] - lost
    );
}

/// A hole that a careless version has: what a leader began before it lost its quorum may still begin to run, so that its
/// successor waits for the fencing, and the one that lost it begins nothing more.
#[test]
fn a_leader_that_loses_quorum_with_a_start_under_way() {
    let text = "\
primitive fs ocf:sim:Mount op monitor interval=10s
primitive db ocf:sim:Database op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
group all fs db
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.slow.insert("fs start".to_owned(), 2_000);
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.run(500);
    assert!(cluster.active_on("n1").is_empty(), "its start is under way");
    cluster.term += 1;
    let (term, leader) = (Term(cluster.term), NodeName::from("n2"));
    cluster.leader = Some("n2".to_owned());
    cluster.engine_of("n1").has_lease = false;
    cluster.inject("n1", EngineOutput::NoLeader { term });
    silent(&mut cluster, "n1");
    cluster.inject("n2", EngineOutput::Leading { term });
    cluster.inject("n2", EngineOutput::DispatchReady { term });
    cluster.inject("w", EngineOutput::Following { leader, term });
    cluster.run(6_000);
    assert_eq!(cluster.count("fs start n1"), 1, "what was begun ends");
    assert_eq!(cluster.count("db start n1"), 0, "nothing more is begun");
    assert_eq!(cluster.count("fs start n2"), 0, "it is not fenced yet");
    cluster.dead_bmcs.clear();
    cluster.slow.clear();
    cluster.run(60_000);
    assert_eq!(cluster.active_on("n2"), ["db", "fs"]);
    assert!(cluster.position("power of n1 is gone") < cluster.position("fs start n2"));
}

#[test]
#[should_panic = "fs is active on"]
fn without_waiting_for_the_fencing_its_successor_starts_the_same() {
    let _bug = Careless::with(Bug::FencingNotAwaited);
    a_leader_that_loses_quorum_with_a_start_under_way();
}

pub(super) const GROUP: &str = "\
primitive fs ocf:sim:Mount op monitor interval=10s
primitive address ocf:sim:Address op monitor interval=10s
primitive db ocf:sim:Database op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive st3 stonith:external/ipmi params hostname=n3
group all fs address db
location all-on-n1 all 100: n1
";

/// The leader was frozen; this node lost its quorum, and stops what it runs.
pub(super) fn loses_quorum(cluster: &mut Cluster, node: &str) {
    cluster.engine_of(node).has_lease = false;
    let term = Term(cluster.term);
    cluster.inject(node, EngineOutput::NoLeader { term });
}

/// The leader goes on in the same term, and noticed no loss.
pub(super) fn finds_its_leader_again(cluster: &mut Cluster, node: &str) {
    cluster.engine_of(node).has_lease = true;
    let leader = cluster.leader.clone().map(NodeName).expect("a leader");
    let term = Term(cluster.term);
    cluster.inject(node, EngineOutput::Following { leader, term });
}

#[test]
fn the_survivor_of_a_pair_keeps_its_resources_after_a_slow_fencing() {
    let text = "primitive db ocf:heartbeat:mysql\nlocation home db inf: n1\nprimitive ipmi stonith:external/ipmi params hostname=n2\n";
    let mut cluster = Cluster::new(&["n1", "n2"], text);
    cluster.run(3_000);
    let (since, peer) = (Millis(cluster.now), NodeName::from("n2"));
    loses_quorum(&mut cluster, "n1");
    cluster.inject("n1", contact("n2", ContactState::Lost { since }));
    let fencing = crate::engine::Blocked::FencingPeer {
        peer: peer.clone(),
        failures: 0,
    };
    cluster.inject("n1", EngineOutput::Blocked(vec![fencing]));
    cluster.run(20 * DETECTION_MS);
    let request = EngineOutput::PairFence {
        request: PairRequest(1),
        target: peer,
        boot: Boot(1),
        episode: 1,
    };
    cluster.inject("n1", request);
    let has_verdict = (0..1_000).any(|_| {
        cluster.run(10);
        cluster.count("verdict true") == 1
    });
    assert!(has_verdict);
    cluster.inject("n1", EngineOutput::Blocked(Vec::new()));
    cluster.run(DETECTION_MS);
    assert_eq!(cluster.count("db stop n1"), 0);
    // The policy still applies if it never leads.
    cluster.run(10 * DETECTION_MS);
    assert_eq!(cluster.count("db stop n1"), 1);
}

/// An election that was disturbed takes a second one. Who can be fenced has no successor before that has happened, and keeps what it runs;
/// of anybody else the others count on an early stop.
#[test]
fn only_who_can_be_fenced_waits_for_a_second_election() {
    for (more, stops) in [("", 0), ("property stonith-enabled=false\n", 1)] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], &(GROUP.to_owned() + more));
        cluster.run(3_000);
        cluster.elect_node("n2");
        cluster.run(1_000);
        assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
        loses_quorum(&mut cluster, "n1");
        cluster.run(2 * DETECTION_MS + DETECTION_MS / 2);
        finds_its_leader_again(&mut cluster, "n1");
        cluster.run(5_000);
        assert_eq!(cluster.count("db stop n1"), stops);
        assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    }
}

/// Seed 1797985680017: the failures of a resource were cleaned up, and its node lost the quorum before it had looked at it anew. All that it
/// ran waited for that look, and went on: where nobody is fenced, others start it after a while.
#[test]
fn who_loses_its_quorum_after_a_cleanup_looks_and_stops() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.elect_node("n2");
    cluster.run(6_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    cluster.lost_orders.insert("db monitor n1".to_owned());
    let request = Request::Cleanup {
        resource: Some("db".to_owned()),
        node: None,
        who: String::new(),
    };
    cluster.ask("n2", request);
    loses_quorum(&mut cluster, "n1");
    cluster.run(20_000);
    assert!(cluster.active_on("n1").is_empty());
    assert!(cluster.position("db stop n1") < cluster.position("fs stop n1"));
}

/// Without fencing the others wait as long as that look and all stops may take.
#[test]
fn a_look_before_the_stops_counts_for_those_that_take_over() {
    let text = GROUP.to_owned() + "property stonith-enabled=false\n";
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.elect_node("n2");
    cluster.run(6_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    cluster.lost_orders.insert("db monitor n1".to_owned());
    let request = Request::Cleanup {
        resource: Some("db".to_owned()),
        node: None,
        who: String::new(),
    };
    cluster.ask("n2", request);
    for slow in ["db monitor", "db stop", "address stop", "fs stop"] {
        cluster.slow.insert(slow.to_owned(), 19_000);
    }
    loses_quorum(&mut cluster, "n1");
    silent(&mut cluster, "n1");
    // Two owners at once end the test.
    cluster.run(150_000);
    assert!(cluster.active_on("n1").is_empty());
}

/// Seed 1797529881397: a leader that had been frozen heard that the database had been stopped for want of a quorum, and
/// started it again while the address under it was being stopped.
#[test]
fn nothing_starts_on_top_of_what_a_node_still_stops_by_itself() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    cluster.slow.insert("address stop".to_owned(), 1_000);
    loses_quorum(&mut cluster, "n1");
    while cluster.hosts["n1"].active.contains("db") {
        cluster.run(10);
    }
    cluster.run(600);
    assert!(
        cluster.active_on("n1").contains(&"address"),
        "it still stops"
    );
    cluster.trace.clear();
    finds_its_leader_again(&mut cluster, "n1");
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    assert!(cluster.position("address stop n1") < cluster.position("address start n1"));
    assert!(cluster.position("address start n1") < cluster.position("db start n1"));
    assert_eq!(cluster.count("db start n1"), 1);
}

/// An order that was given before the node lost its quorum comes when it has stopped what lies under it by itself.
#[test]
fn an_older_order_begins_nothing_on_top_of_what_a_node_has_stopped_by_itself() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    cluster.lost_orders.insert("db start n1".to_owned());
    let host = cluster.hosts.get_mut("n1").expect("n1");
    host.active.remove("db");
    let resource = "db".to_owned();
    cluster.step("n1", Event::ProcessExited { resource });
    cluster.run(100);
    loses_quorum(&mut cluster, "n1");
    cluster.run(5_000);
    assert!(cluster.active_on("n1").is_empty());
    cluster.trace.clear();
    finds_its_leader_again(&mut cluster, "n1");
    cluster.lost_orders.clear();
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    assert!(cluster.position("address start n1") < cluster.position("db start n1"));
}

/// Results that a node finds in a snapshot are in the log: their entries never come.
#[test]
fn results_that_a_snapshot_holds_are_not_sent_again() {
    let mut cluster = with_clone();
    cluster.elect_node("n2");
    cluster.run(1_000);
    let host = cluster.hosts.get_mut("n1").expect("n1");
    let applied = std::mem::replace(&mut host.applied, usize::MAX);
    host.active.clear();
    let resource = "web".to_owned();
    cluster.step("n1", Event::ProcessExited { resource });
    cluster.run(2_000);
    assert!(cluster.log.len() > applied, "its results are in the log");
    let is_reported = |cluster: &Cluster| {
        let node = cluster.hosts["n1"].node.as_ref().expect("it lives");
        node.executor.is_reported()
    };
    assert!(!is_reported(&cluster));
    let (index, bytes) = (cluster.state().applied, cluster.state().encode());
    let state = Restored::State(bytes);
    cluster.inject("n1", EngineOutput::Restore { index, state });
    assert!(is_reported(&cluster));
}

/// Seed 18: a leader wrote down that it starts the database, and was gone before its order arrived. The next one waited for a
/// result that nobody owed it.
#[test]
fn what_a_former_leader_only_meant_to_start_is_started() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.elect_node("n2");
    cluster.lost_orders.insert("db start n1".to_owned());
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["address", "fs"]);
    cluster.elect_node("n3");
    cluster.lost_orders.clear();
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    assert_eq!(cluster.count("db start n1"), 1);
}

/// Seed 39: a cleanup forgot that the address was there, and before the look at it was over the disk under it was stopped.
#[test]
fn what_lies_under_a_forgotten_resource_waits_for_the_look_at_it() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.elect_node("n2");
    cluster.run(6_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    cluster.slow.insert("address monitor".to_owned(), 3_000);
    let who = || "ann".to_owned();
    let cleanup = Request::Cleanup {
        resource: Some("address".to_owned()),
        node: None,
        who: who(),
    };
    let standby = Request::Standby {
        node: NodeName::from("n1"),
        switch: crate::api::admin::Switch::On,
        lifetime: crate::api::admin::Lifetime::Forever,
        who: who(),
    };
    cluster.ask("n2", cleanup);
    cluster.ask("n2", standby);
    cluster.run(15_000);
    assert!(cluster.active_on("n1").is_empty());
    let stopped = ["db", "address", "fs"].map(|id| cluster.position(&format!("{id} stop n1")));
    assert!(stopped.is_sorted());
}
