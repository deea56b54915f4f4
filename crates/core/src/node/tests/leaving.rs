//! A node goes while something runs there, also what an operator has moved there by hand. The harness fails on a second owner.

use super::finds::{GROUP, silent};
use super::handiwork::{moves_by_hand, running};
use super::unfenced::{applies, elsewhere, hears_no_more, is_lost, maintenance, with};
use super::*;
use crate::api::admin::Switch;
use crate::state::Presence;

fn removal(node: &str) -> Request {
    Request::Remove {
        node: node.into(),
        who: String::new(),
        admitted_wall_ms: None,
    }
}

fn led_by_n2() -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.removals = Some(BTreeMap::new());
    cluster.elect_node("n2");
    cluster.run(3_000);
    cluster
}

#[test]
fn what_was_moved_by_hand_in_a_maintenance_is_found_before_its_node_leaves() {
    let mut cluster = led_by_n2();
    maintenance(&mut cluster, Switch::On);
    moves_by_hand(&mut cluster);
    let reply = cluster.ask("n2", removal("n3"));
    assert!(matches!(reply, Some(Response::Refused { .. })), "{reply:?}");
    cluster.step("n3", Event::Shutdown);
    cluster.run(10_000);
    assert_eq!(super::fencing::presence(&cluster, "n3"), Presence::Left);
    maintenance(&mut cluster, Switch::Off);
    cluster.run(10_000);
    assert!(cluster.active_on("n1").is_empty());
}

/// Without fencing: its daemon gave up, and nothing stopped the address and the file system.
#[test]
fn what_a_drain_has_left_running_is_not_taken_to_stop() {
    let mut cluster = with("");
    cluster.lost_orders.insert("db stop n1".to_owned());
    cluster.step("n1", Event::Shutdown);
    cluster.run(5_000);
    cluster.kill_daemon("n1");
    silent(&mut cluster, "n1");
    cluster.run(400_000);
    assert!(elsewhere(&cluster).is_empty());
}

/// The leader waited for the end of that probe, and recovered nothing any more.
#[test]
fn nobody_waits_for_an_older_leaders_action_on_a_removed_node() {
    let mut cluster = led_by_n2();
    cluster.slow.insert("db monitor".to_owned(), 15_000);
    let (node, who) = (Some("n3".into()), String::new());
    cluster.ask("n2", Request::Reprobe { node, who });
    cluster.run(100);
    cluster.slow.clear();
    cluster.elect_node("n1");
    cluster.ask("n1", removal("n3"));
    cluster.run(1_000);
    assert_eq!(cluster.state().members.len(), 2);
    cluster.cut("n3");
    cluster.hosts.get_mut("n1").expect("n1").active.remove("db");
    cluster.run(30_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
}

#[test]
fn so_is_what_was_moved_by_hand_while_it_alone_was_not_managed() {
    let unique = "clone dbs db meta globally-unique=true clone-max=1\n";
    let no_probes = "property enable-startup-probes=false\n";
    for more in ["", unique, no_probes, &format!("{unique}{no_probes}")] {
        let text = format!(
            "primitive db ocf:sim:Database op monitor interval=10s\n{more}{NO_DEVICES}\nproperty stonith-enabled=false\n"
        );
        let mut cluster = running(&text);
        let alone = text.replace("op monitor", "meta is-managed=false op monitor");
        applies(&mut cluster, &alone);
        assert_eq!(cluster.active_on("n1").len(), 1, "{more}");
        moves_by_hand(&mut cluster);
        let reply = cluster.ask("n2", removal("n3"));
        assert!(matches!(reply, Some(Response::Refused { .. })), "{reply:?}");
        cluster.step("n3", Event::Shutdown);
        cluster.run(10_000);
        assert_eq!(super::fencing::presence(&cluster, "n3"), Presence::Left);
        applies(&mut cluster, &text);
        cluster.run(30_000);
        assert!(cluster.active_on("n1").is_empty(), "{more}");
    }
}

/// Without fencing: its second address came up late, and long afterwards it lost its power. Its daemon was taken to be gone under a host that lives.
#[test]
fn a_connection_that_was_refused_long_ago_says_nothing_of_a_loss() {
    let mut cluster = with("");
    cluster.step("n2", Event::NobodyListens("n1".into()));
    cluster.run(60_000);
    hears_no_more(&mut cluster, "n1");
    is_lost(&mut cluster, "n1");
    cluster.run(400_000);
    assert!(!elsewhere(&cluster).is_empty());
}
