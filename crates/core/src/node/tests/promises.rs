//! A node keeps its promise whatever it hears, and the leader relies on nothing else. The harness fails on a second owner.

use super::finds::{GROUP, answers};
use super::staying::{DB, UNFENCED, apart, is_cut_off};
use super::unfenced::{applies, confirms, elsewhere, is_lost, maintenance, with};
use super::*;
use crate::api::admin::Switch;
use crate::api::promise::Promise;
use crate::base::seeded::{Bug, Careless};

const ALL: [&str; 3] = ["address", "db", "fs"];
const ORDER: &str = "order fs-first Mandatory: fs db\n";

fn promise(cluster: &Cluster) -> &Promise {
    cluster.state().nodes[&NodeName::from("n1")].promise()
}

fn changes_level(cluster: &mut Cluster, level: Level) {
    cluster.levels.insert(cluster.log.len(), level);
    cluster.log.push((Term(cluster.term), Vec::new(), None));
    cluster.commit();
    cluster.run(100);
}

/// The log has a failure that blocks the database on n1, and so its file system.
fn blocked_by_a_failure(loses_offers: bool) -> Cluster {
    let blocks = DB.replace("interval=10s", "interval=1s on-fail=block");
    let (mut cluster, _) = apart(&blocks, ORDER);
    cluster.loses_offers = loses_offers;
    let fails = [1; 1_000].into();
    cluster.scripted.insert("db monitor n1".to_owned(), fails);
    cluster.run(5_000);
    cluster
}

#[test]
fn a_cluster_with_fence_devices_logs_no_promise() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.run(3_000);
    maintenance(&mut cluster, Switch::On);
    maintenance(&mut cluster, Switch::Off);
    cluster.run(3_000);
    let is_promise = |entry: &Logged| matches!(Entry::decode(&entry.1), Ok(Entry::Promise { .. }));
    assert!(!cluster.log.iter().any(is_promise));
    applies(&mut cluster, &format!("{GROUP}{UNFENCED}"));
    assert_eq!(cluster.log.iter().filter(|it| is_promise(it)).count(), 3);
}

#[test]
fn a_committed_promise_keeps_a_blocked_resource_and_what_it_needs() {
    let mut cluster = blocked_by_a_failure(false);
    assert_eq!(Vec::from_iter(&promise(&cluster).keeps), ["db", "fs"]);
    is_cut_off(&mut cluster);
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), ["db", "fs"]);
    assert_eq!(elsewhere(&cluster), ["address"]);
}

#[test]
fn without_that_commit_the_node_stops_them_in_order() {
    let mut cluster = blocked_by_a_failure(true);
    is_cut_off(&mut cluster);
    cluster.run(400_000);
    assert!(cluster.position("db stop n1") < cluster.position("fs stop n1"));
    assert_eq!(elsewhere(&cluster), ALL);
}

#[test]
#[should_panic = "is active on"]
fn a_broken_promise_gives_a_second_owner() {
    let _bug = Careless::with(Bug::PromiseBroken);
    let mut cluster = blocked_by_a_failure(true);
    is_cut_off(&mut cluster);
    cluster.run(400_000);
}

#[test]
fn a_forced_stop_that_fails_is_not_repeated_and_leaves_the_file_system_mounted() {
    let mut cluster = blocked_by_a_failure(true);
    let fails = [1; 100].into();
    cluster.scripted.insert("db stop n1".to_owned(), fails);
    is_cut_off(&mut cluster);
    cluster.run(20_000);
    assert_eq!(cluster.count("db stop n1"), 1);
    assert_eq!(cluster.active_on("n1"), ["db", "fs"]);
}

#[test]
fn a_forced_stop_spares_an_unmanaged_resource() {
    let (mut cluster, text) = apart(DB, "");
    let text = text.replace("sim:Address", "sim:Address meta is-managed=false");
    applies(&mut cluster, &text);
    is_lost(&mut cluster, "n1");
    maintenance(&mut cluster, Switch::On);
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), ["address"]);
}

/// An operator may cut the network as soon as the command has returned.
#[test]
fn a_maintenance_needs_no_offer() {
    let mut cluster = with("");
    cluster.loses_offers = true;
    maintenance(&mut cluster, Switch::On);
    is_cut_off(&mut cluster);
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), ALL);
}

#[test]
fn a_lost_offer_is_repeated() {
    let mut cluster = with("");
    maintenance(&mut cluster, Switch::On);
    cluster.loses_offers = true;
    maintenance(&mut cluster, Switch::Off);
    cluster.run(5_000);
    assert!(promise(&cluster).keeps_all);
    cluster.loses_offers = false;
    cluster.run(1_100);
    assert!(!promise(&cluster).keeps_all);
}

#[test]
fn an_offer_waits_until_the_settings_are_on_disk() {
    let mut cluster = with("");
    maintenance(&mut cluster, Switch::On);
    cluster.engine_of("n1").kept = cluster.state().applied;
    maintenance(&mut cluster, Switch::Off);
    cluster.run(5_000);
    assert!(promise(&cluster).keeps_all);
    cluster.engine_of("n1").kept = cluster.state().applied;
    cluster.run(100);
    assert!(!promise(&cluster).keeps_all);
}

/// Its disk has the start of the maintenance, and neither the end nor the promise after it.
#[test]
fn a_daemon_that_restarts_with_an_older_log_keeps_the_promise() {
    let mut cluster = with("");
    maintenance(&mut cluster, Switch::On);
    let known = cluster.hosts["n1"].applied;
    maintenance(&mut cluster, Switch::Off);
    cluster.run(1_000);
    is_cut_off(&mut cluster);
    cluster.restart_cut_off("n1", known);
    cluster.run(400_000);
    assert_eq!(elsewhere(&cluster), ALL);
}

/// The harness begins at 22:30:00. No entry marks the time at which the rule takes effect.
#[test]
fn a_promise_is_renewed_before_a_rule_takes_effect() {
    let ruled = "meta rule date gt \"2023-11-14 22:35:00Z\" is-managed=false op monitor";
    let (mut cluster, _) = apart(&DB.replace("op monitor", ruled), ORDER);
    assert!(!promise(&cluster).may_keep("db"));
    cluster.run(280_000);
    assert!(promise(&cluster).may_keep("db"));
}

#[test]
fn the_leader_waits_for_longer_timeouts_that_a_lost_node_receives() {
    let mut cluster = with("");
    cluster.slow.insert("db stop".to_owned(), 300_000);
    is_lost(&mut cluster, "n1");
    let longer = format!("{GROUP}{UNFENCED}op_defaults timeout=600s\n");
    applies(&mut cluster, &longer);
    cluster.run(2_000_000);
    assert_eq!(elsewhere(&cluster), ALL);
}

#[test]
fn a_node_that_was_lost_before_the_level_rose_still_stops_its_resources() {
    LEVEL.set(Level::FIRST);
    let mut cluster = with("");
    is_lost(&mut cluster, "n1");
    changes_level(&mut cluster, Level::SECOND);
    maintenance(&mut cluster, Switch::On);
    cluster.run(400_000);
    maintenance(&mut cluster, Switch::Off);
    cluster.run(10_000);
    assert_eq!(elsewhere(&cluster), ALL);
}

#[test]
fn a_node_that_was_cut_off_before_its_first_promise_is_not_relied_on() {
    LEVEL.set(Level::FIRST);
    let mut cluster = with("");
    cluster.cut("n1");
    changes_level(&mut cluster, Level::SECOND);
    cluster.run(400_000);
    assert!(elsewhere(&cluster).is_empty());
    confirms(&mut cluster, "n1");
    assert_eq!(elsewhere(&cluster), ALL);
}

#[test]
fn a_promise_ends_at_level_1_when_its_node_is_online_again() {
    let mut cluster = with("");
    is_lost(&mut cluster, "n1");
    changes_level(&mut cluster, Level::FIRST);
    assert!(cluster.hosts["n1"].tmpfs.contains_key("promised"));
    cluster.engine_of("n1").has_lease = true;
    answers(&mut cluster, "n1");
    cluster.run(5_000);
    maintenance(&mut cluster, Switch::On);
    is_cut_off(&mut cluster);
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), ALL);
}
