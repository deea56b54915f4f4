//! What must hold of whole nodes.

use super::*;
use quorate_core::api::admin::{Lifetime, Switch};
use quorate_core::state::Presence;

const WIKI: &str = "\
primitive fs ocf:heartbeat:Filesystem op monitor interval=10s
primitive ip ocf:heartbeat:IPaddr2 op monitor interval=10s
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
group all fs ip db
";

const ALL: [&str; 3] = ["db", "fs", "ip"];

fn home(cluster: &Cluster) -> String {
    ["n1", "n2"]
        .into_iter()
        .find(|name| cluster.active_on(name) == ALL)
        .unwrap_or_else(|| panic!("it runs nowhere"))
        .to_owned()
}

fn other(name: &str) -> &'static str {
    if name == "n1" { "n2" } else { "n1" }
}

fn three() -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], WIKI);
    cluster.run(5_000);
    cluster
}

#[test]
fn three_nodes_start_the_group() {
    let cluster = three();
    let home = home(&cluster);
    let (first, last) = (format!("fs start {home}"), format!("db start {home}"));
    assert!(cluster.at(&last) - cluster.at(&first) <= 60);
}

#[test]
fn power_loss_of_the_active_server() {
    let mut cluster = three();
    let home = home(&cluster);
    let next = other(&home);
    cluster.cut(&home);
    let cut = cluster.at(&format!("power of {home} is gone"));
    cluster.run(4_000);
    assert_eq!(cluster.active_on(next), ALL);
    let serving = cluster.at(&format!("db start {next}"));
    assert!(
        serving - cut < 1_500,
        "{} ms\n{}",
        serving - cut,
        cluster.text()
    );
}

#[test]
fn a_server_that_comes_back_stays_second() {
    let mut cluster = three();
    let home = home(&cluster);
    cluster.cut(&home);
    cluster.run(10_000);
    assert_eq!(cluster.active_on(other(&home)), ALL);
    let name = NodeName(home);
    let presence = cluster.state("w").nodes[&name].presence;
    assert_eq!(presence, Presence::Online);
}

#[test]
fn a_killed_daemon_that_comes_back_moves_nothing() {
    let mut cluster = three();
    let home = home(&cluster);
    let starts = cluster.count(" start ");
    cluster.kill_daemon(&home);
    cluster.run(200);
    cluster.start_daemon(&home);
    cluster.run(10_000);
    assert_eq!(cluster.active_on(&home), ALL);
    assert_eq!(cluster.count(" start "), starts);
}

#[test]
fn a_cut_off_server_is_fenced() {
    let mut cluster = three();
    let home = home(&cluster);
    cluster.cut_off(&home);
    cluster.run(5_000);
    assert_eq!(cluster.active_on(other(&home)), ALL);
}

/// A fresh seed's find: what a certificate said of an earlier boot made a leader plan on a loss that was over.
#[test]
fn who_was_fenced_once_is_as_soon_forgiven_as_others() {
    let devices = WIKI.replace("hostname=n1", "hostname=n1 pcmk_delay_base=5s");
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &devices);
    cluster.run(5_000);
    cluster.cut("n1");
    cluster.run(15_000);
    assert_eq!(cluster.count("st1 off"), 1);
    let losses = |cluster: &Cluster| {
        let is_n1 =
            |line: &LogLine| matches!(line, LogLine::PeerLost { node, .. } if node.0 == "n1");
        cluster.logged().filter(is_n1).count()
    };
    let before = losses(&cluster);
    // It speaks again before its loss is in the log.
    cluster.disk_ms = 300;
    cluster.cut_off("n1");
    while losses(&cluster) == before {
        cluster.run(1);
    }
    cluster.hosts.get_mut("n1").expect("known host").is_cut_off = false;
    cluster.run(10_000);
    assert_eq!(cluster.count("st1 off"), 1);
}

#[test]
fn a_pair_goes_on_after_a_confirmed_power_off() {
    let mut cluster = Cluster::new(&["n1", "n2"], WIKI);
    cluster.run(5_000);
    let home = home(&cluster);
    let next = other(&home);
    cluster.cut(&home);
    cluster.run(8_000);
    assert_eq!(cluster.active_on(next), ALL);
    cluster.run(20_000);
    let presence = cluster.state(next).nodes[&NodeName(home)].presence;
    assert_eq!(presence, Presence::Online);
    assert_eq!(cluster.active_on(next), ALL);
}

#[test]
fn losing_the_standby_of_a_pair_moves_nothing() {
    let mut cluster = Cluster::new(&["n1", "n2"], WIKI);
    cluster.run(5_000);
    let home = home(&cluster);
    let starts = cluster.count(" start ");
    cluster.cut(other(&home));
    cluster.run(20_000);
    assert_eq!(cluster.active_on(&home), ALL);
    assert_eq!(cluster.count(" start "), starts);
}

#[test]
fn an_orderly_shutdown_fences_nobody() {
    let mut cluster = three();
    let home = home(&cluster);
    cluster.step(&home, Event::Shutdown);
    cluster.run(10_000);
    assert_eq!(cluster.active_on(other(&home)), ALL);
    assert_eq!(cluster.count(" off "), 0);
    assert_eq!(cluster.count(&format!("{home} halts (true)")), 1);
}

#[test]
fn everything_off_and_on_again() {
    let mut cluster = three();
    for name in ["n1", "n2", "w"] {
        cluster.cut(name);
    }
    cluster.run(1_000);
    for name in ["n1", "n2", "w"] {
        cluster.power_on(name);
    }
    cluster.run(8_000);
    home(&cluster);
}

#[test]
fn standby_is_asked_of_a_follower() {
    let mut cluster = three();
    let home = home(&cluster);
    let reply = cluster.ask(
        "w",
        Request::Standby {
            node: NodeName::from(home.as_str()),
            switch: Switch::On,
            lifetime: Lifetime::Forever,
            who: "root".to_owned(),
        },
    );
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(2_000);
    assert_eq!(cluster.active_on(other(&home)), ALL);
}

#[test]
fn failed_fencing_blocks() {
    let mut cluster = three();
    let home = home(&cluster);
    cluster
        .dead_bmcs
        .extend(["st1".to_owned(), "st2".to_owned()]);
    cluster.cut(&home);
    cluster.run(30_000);
    assert!(cluster.active_on(other(&home)).is_empty());
}

#[test]
fn an_orderly_shutdown_of_a_pair() {
    let mut cluster = Cluster::new(&["n1", "n2"], WIKI);
    cluster.run(5_000);
    let home = home(&cluster);
    cluster.step(&home, Event::Shutdown);
    cluster.run(20_000);
    assert_eq!(cluster.active_on(other(&home)), ALL);
    // It gave its vote back before it ended: the other need not fence it to go on.
    assert_eq!(cluster.count(" off "), 0);
}

/// A package upgrade of the one that is left: the other one may be open on a technician's table.
#[test]
fn who_was_shut_down_in_good_order_is_left_alone_by_a_restarted_daemon() {
    let mut cluster = Cluster::new(&["n1", "n2"], WIKI);
    cluster.run(5_000);
    cluster.step("n2", Event::Shutdown);
    cluster.run(10_000);
    cluster.cut("n2");
    for _ in 0..2 {
        cluster.kill_daemon("n1");
        cluster.start_daemon("n1");
        cluster.run(60_000);
        assert_eq!(cluster.active_on("n1"), ALL);
        assert_eq!(cluster.count("st2 o"), 0);
    }
}

/// In maintenance the operator has moved a service by hand, and says nothing of it.
#[test]
fn what_was_moved_by_hand_is_found_when_the_maintenance_ends() {
    for more in ["", "property enable-startup-probes=false\n"] {
        moves_by_hand(more);
    }
}

fn moves_by_hand(more: &str) {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &format!("{WIKI}{more}"));
    cluster.run(5_000);
    let home = home(&cluster);
    let next = other(&home);
    let maintenance = |cluster: &mut Cluster, switch| {
        let who = "ann".to_owned();
        let node = None;
        let reply = cluster.ask("w", Request::Maintenance { node, switch, who });
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    };
    maintenance(&mut cluster, Switch::On);
    let moved = std::mem::take(&mut cluster.hosts.get_mut(&home).expect("known host").active);
    cluster.hosts.get_mut(next).expect("known host").active = moved;
    let starts = cluster.count(" start ");
    maintenance(&mut cluster, Switch::Off);
    cluster.run(5_000);
    assert_eq!(cluster.active_on(next), ALL);
    assert_eq!(cluster.count(" start "), starts);
    assert_eq!(cluster.count(" off "), 0);
}

/// Who asked is gone, and so may be any node: the cluster has the whole of it in its log.
#[test]
fn a_restart_is_finished_whoever_dies_in_the_middle_of_it() {
    for victim in ["n1", "n2", "w"] {
        let mut cluster = three();
        let starts = cluster.count("ip start");
        cluster.slow.insert("stop", 300);
        let request = Request::Restart {
            resource: "ip".to_owned(),
            node: None,
            who: "ann".to_owned(),
        };
        let reply = cluster.ask("w", request);
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        // What depends on it stops first.
        cluster.run(300);
        assert_eq!(cluster.count("db stop"), 1);
        cluster.kill_daemon(victim);
        cluster.run(200);
        cluster.start_daemon(victim);
        cluster.run(20_000);
        home(&cluster);
        assert!(cluster.count("ip stop") > 0);
        assert!(cluster.count("ip start") > starts);
        assert_eq!(cluster.count("fs stop"), 0);
        let (stops, starts) = (cluster.count("ip stop"), cluster.count("ip start"));
        cluster.run(20_000);
        let now = (cluster.count("ip stop"), cluster.count("ip start"));
        assert_eq!(now, (stops, starts), "once is enough");
    }
}

#[test]
fn what_is_stopped_by_hand_stays_so_until_it_is_started() {
    let mut cluster = three();
    let place = home(&cluster);
    let run = |switch| Request::Run {
        resource: "db".to_owned(),
        switch,
        who: "ann".to_owned(),
    };
    cluster.ask("w", run(Switch::Off));
    cluster.run(2_000);
    assert_eq!(cluster.active_on(&place), ["fs", "ip"]);
    cluster.cut(&place);
    cluster.run(10_000);
    assert_eq!(cluster.active_on(other(&place)), ["fs", "ip"]);
    cluster.ask("w", run(Switch::On));
    cluster.run(2_000);
    home(&cluster);
    assert_eq!(cluster.state("w").document.text, WIKI);
}
