//! Nodes that left in good order: what becomes of what ran there, while they are away and when they are back.

use super::*;
use crate::api::admin::{Lifetime, Switch};
use crate::state::Presence;

const SERVICES: &str = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive web ocf:heartbeat:apache op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
rsc_defaults resource-stickiness=1000
location db-first db 100: n1
location web-first web 100: n1
";

fn with(more: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &format!("{SERVICES}{more}"));
    cluster.elect_node("w");
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ["db", "web"]);
    cluster
}

fn leaves(cluster: &mut Cluster, node: &str) {
    cluster.step(node, Event::Shutdown);
    cluster.run(5_000);
    let presence = cluster.state().nodes[&NodeName::from(node)].presence;
    assert_eq!(presence, Presence::Left);
    assert!(cluster.hosts[node].node.is_none());
}

#[test]
fn what_was_started_by_hand_meanwhile_is_found() {
    let mut cluster = with("");
    leaves(&mut cluster, "n1");
    assert_eq!(cluster.active_on("n2"), ["db", "web"]);
    let host = cluster.hosts.get_mut("n1").expect("n1");
    host.active.insert(CLONED.to_owned());
    host.session += 1;
    cluster.start_daemon("n1");
    cluster.run(2_000);
    let places = ["n1", "n2"].map(|node| cluster.active_on(node).contains(&CLONED));
    assert_eq!(places.iter().filter(|is_there| **is_there).count(), 1);
    // What was not touched goes on.
    assert_eq!(cluster.count("db start n2"), 1);
    assert_eq!(cluster.count("db stop n2"), 0);
}

#[test]
fn a_lock_outlives_the_reboot_that_it_is_for() {
    let mut cluster = with("property shutdown-lock=true\n");
    // To the node that it does not prefer.
    for switch in [Switch::On, Switch::Off] {
        let request = Request::Standby {
            node: NodeName::from("n1"),
            switch,
            lifetime: Lifetime::Forever,
            who: String::new(),
        };
        cluster.ask("w", request);
        cluster.run(2_000);
    }
    assert_eq!(cluster.active_on("n2"), ["db", "web"]);
    leaves(&mut cluster, "n2");
    assert!(cluster.active_on("n1").is_empty(), "they wait for n2");
    cluster.power_on("n2");
    cluster.run(2_000);
    assert_eq!(cluster.active_on("n2"), ["db", "web"]);
}

/// Its board is dead with it, so no device can say that it is off; it could not be removed either.
#[test]
fn an_operator_vouches_for_a_node_that_left_something_running() {
    let mut cluster = with("");
    let maintenance = Request::Maintenance {
        node: Some(NodeName::from("n1")),
        switch: Switch::On,
        who: String::new(),
    };
    cluster.ask("w", maintenance);
    cluster.run(1_000);
    leaves(&mut cluster, "n1");
    assert_eq!(cluster.active_on("n1"), ["db", "web"]);
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.cut("n1");
    cluster.run(10_000);
    assert!(cluster.active_on("n2").is_empty());
    let confirm = || Request::confirm_fenced(NodeName::from("n1"), "root".to_owned());
    let reply = cluster.ask("w", confirm());
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(2_000);
    assert_eq!(cluster.active_on("n2"), ["db", "web"]);
    let reply = cluster.ask("w", confirm());
    assert!(
        matches!(reply, Some(Response::Refused { .. })),
        "once is enough: {reply:?}"
    );
}

/// "Fence far": nobody can, so that nothing was ever begun.
#[test]
fn the_connection_to_a_remote_node_of_pacemaker_stops_nobody_else() {
    let far = "primitive far ocf:pacemaker:remote params server=10.0.0.9\norder far-first far db\n";
    let mut cluster = with(far);
    cluster.cut("n1");
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n2"), ["db", "web"]);
    assert_eq!(cluster.count("far start n2"), 0);
}

/// Seed 22171 of three machines and more: the leader stood still while a machine lost its power and booted, and had it go on with the start that was
/// under way before: a database without its disk.
#[test]
fn what_was_under_way_in_an_earlier_boot_is_not_ordered_from_the_next_one() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], super::finds::GROUP);
    cluster.elect_node("n2");
    cluster.slow.insert("db start".to_owned(), 60_000);
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["address", "fs"]);
    cluster.engine_of("n2").has_lease = false;
    cluster.cut("n1");
    cluster.slow.clear();
    cluster.power_on("n1");
    cluster.run(200);
    cluster.engine_of("n2").has_lease = true;
    cluster.run(5_000);
    let told = cluster.trace.join("\n");
    let (_, since) = told
        .split_once("power of n1 is gone")
        .expect("it lost its power");
    let first = since.lines().find(|line| line.contains(" start n"));
    assert!(first.is_some_and(|line| line.contains(" fs start ")));
}

/// n1 leads and fails to stop its database. Gives the boots of which the history tells when it has booted again, one way or another, and
/// whether it calls them fenced.
fn told_of_a_leader(has_dead_device: bool) -> Vec<(Boot, bool)> {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], super::finds::GROUP);
    cluster.run(3_000);
    if has_dead_device {
        cluster.dead_bmcs.insert("st1".to_owned());
        // The leader is gone before it hears of the failure.
        cluster.slow.insert("st1 off".to_owned(), 300);
    }
    cluster.scripted.insert("db stop n1".to_owned(), [1].into());
    let (resource, node, who) = ("db".to_owned(), None, String::new());
    cluster.ask(
        "n1",
        Request::Restart {
            resource,
            node,
            who,
        },
    );
    cluster.run(200);
    assert_eq!(cluster.hosts["n1"].is_powered, has_dead_device);
    if has_dead_device {
        cluster.cut("n1");
        cluster.run(300);
    }
    cluster.lost.clear();
    cluster.leader = None;
    cluster.power_on("n1");
    cluster.elect_node("n2");
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    let history = cluster.state().fencing.iter();
    let of_n1 = history.filter(|it| it.target.0 == "n1" && it.reason.contains("itself"));
    let is_confirmed =
        |outcome: &_| matches!(outcome, crate::api::evidence::FenceOutcome::Confirmed(_));
    of_n1
        .map(|it| (it.boot, is_confirmed(&it.outcome)))
        .collect()
}

/// Seed 7998: it was back before anybody had missed it, and the history did not say why it had booted.
#[test]
fn that_a_leader_had_itself_fenced_is_told_by_who_did_it() {
    assert_eq!(told_of_a_leader(false), [(Boot(1), true)]);
}

/// The attempt is told: a device may act when it has said no (seeds 1798238843440, 1798238864914).
#[test]
fn a_later_boot_is_not_put_down_to_a_device_that_had_failed() {
    assert_eq!(told_of_a_leader(true), [(Boot(1), false)]);
}

/// Seed 1798241175004: the second fencing took the place of what was to follow the first one's slow command, which ended the third boot
/// before that had joined.
#[test]
fn a_slow_command_is_made_good_although_another_fencing_came_between() {
    let mut cluster = with("");
    cluster.slow.insert("st1 off".to_owned(), 15_000);
    cluster.cut("n1");
    cluster.run(2_000);
    cluster.slow.clear();
    cluster.power_on("n1");
    cluster.run(2_000);
    cluster.cut("n1");
    cluster.run(40_000);
    let told = cluster.trace.join("\n");
    let last = |action| {
        let is_it =
            |line: &String| !line.contains('[') && line.contains(&format!(" st1 {action} "));
        cluster.trace.iter().rposition(is_it)
    };
    assert_eq!(told.matches(" st1 off ").count(), 2);
    assert!(last("on") > last("off"));
}
