//! Without fencing a lost node and the leader may go by different configurations. The harness fails on a second owner.

use super::finds::GROUP;
use super::unfenced::{applies, confirms, elsewhere, hears_no_more, is_lost, maintenance, with};
use super::*;
use crate::api::admin::Switch;

const UNFENCED: &str = "property stonith-enabled=false\n";
const ALL: [&str; 3] = ["address", "db", "fs"];

#[track_caller]
fn stays_until_vouched(cluster: &mut Cluster) {
    cluster.run(400_000);
    assert!(!cluster.active_on("n1").is_empty());
    cluster.cut("n1");
    confirms(cluster, "n1");
    assert_eq!(elsewhere(cluster), ALL);
}

/// The node counts on being fenced, and stops nothing that needs no quorum.
#[test]
pub(super) fn who_was_lost_while_fencing_was_on_is_not_taken_to_stop() {
    let text = format!("{GROUP}rsc_defaults requires=nothing\n");
    for is_missed_first in [true, false] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
        cluster.dead_bmcs.insert("st1".to_owned());
        cluster.run(3_000);
        cluster.elect_node("n2");
        cluster.run(1_000);
        hears_no_more(&mut cluster, "n1");
        if is_missed_first {
            is_lost(&mut cluster, "n1");
            cluster.run(1_500);
        }
        applies(&mut cluster, &format!("{text}{UNFENCED}"));
        is_lost(&mut cluster, "n1");
        stays_until_vouched(&mut cluster);
    }
}

/// Its answers come too late, and it hears all that the leader says. The others count on what it was to do when it was lost.
#[test]
pub(super) fn a_maintenance_after_its_loss_keeps_no_node_from_stopping() {
    let mut cluster = with("");
    cluster.slow.insert("db stop".to_owned(), 10_000);
    is_lost(&mut cluster, "n1");
    cluster.run(5_000);
    maintenance(&mut cluster, Switch::On);
    cluster.run(400_000);
    cluster.cut_off.insert("n1".to_owned());
    maintenance(&mut cluster, Switch::Off);
    cluster.run(10_000);
    assert_eq!(elsewhere(&cluster), ALL);
}

/// n1 receives the leader's state as a snapshot. When the maintenance has ended, its resources run elsewhere.
#[track_caller]
fn fails_over_after_a_snapshot(cluster: &mut Cluster) {
    let (index, bytes) = (cluster.state().applied, cluster.state().encode());
    let state = Restored::State(bytes);
    cluster.inject("n1", EngineOutput::Restore { index, state });
    cluster.run(400_000);
    maintenance(cluster, Switch::Off);
    cluster.run(10_000);
    assert_eq!(elsewhere(cluster), ALL);
}

/// It was far behind, and left running what the others took for stopped.
#[test]
pub(super) fn nor_does_one_of_which_the_same_snapshot_tells_as_of_the_loss() {
    let mut cluster = with("");
    cluster.slow.insert("db stop".to_owned(), 10_000);
    hears_no_more(&mut cluster, "n1");
    is_lost(&mut cluster, "n1");
    cluster.run(5_000);
    maintenance(&mut cluster, Switch::On);
    fails_over_after_a_snapshot(&mut cluster);
}

/// The daemon has nothing but a snapshot with its loss and the later maintenance.
#[test]
pub(super) fn a_daemon_that_restarts_from_such_a_snapshot_still_stops_its_resources() {
    let mut cluster = with("");
    hears_no_more(&mut cluster, "n1");
    cluster.kill_daemon("n1");
    cluster.run(5_000);
    maintenance(&mut cluster, Switch::On);
    cluster.hosts.get_mut("n1").expect("known host").session += 1;
    cluster.starts_from_genesis("n1", false);
    fails_over_after_a_snapshot(&mut cluster);
}

#[test]
pub(super) fn what_a_lost_ticket_has_frozen_stays_although_that_ends_unheard() {
    let free = format!("{GROUP}{UNFENCED}");
    let bound = format!("{free}rsc_ticket needs site: db loss-policy=freeze\n");
    for is_granted_again in [true, false] {
        let mut cluster = with("");
        let ticket = |cluster: &mut Cluster, switch| {
            let (ticket, who) = ("site".to_owned(), String::new());
            cluster.ask(
                "n2",
                Request::Ticket {
                    ticket,
                    switch,
                    who,
                },
            );
            cluster.run(100);
        };
        ticket(&mut cluster, Switch::On);
        applies(&mut cluster, &bound);
        ticket(&mut cluster, Switch::Off);
        hears_no_more(&mut cluster, "n1");
        match is_granted_again {
            true => ticket(&mut cluster, Switch::On),
            false => applies(&mut cluster, &free),
        }
        is_lost(&mut cluster, "n1");
        stays_until_vouched(&mut cluster);
    }
}

/// The node takes the time that it knows of.
#[test]
pub(super) fn a_shorter_timeout_holds_for_nobody_who_has_not_heard_of_it() {
    let text = |seconds| format!("{GROUP}{UNFENCED}op_defaults timeout={seconds}s\n");
    for is_missed_first in [true, false] {
        let mut cluster = with("");
        applies(&mut cluster, &text(600));
        cluster.slow.insert("db stop".to_owned(), 300_000);
        hears_no_more(&mut cluster, "n1");
        if is_missed_first {
            is_lost(&mut cluster, "n1");
            cluster.run(2_000);
        }
        applies(&mut cluster, &text(20));
        match is_missed_first {
            true => cluster.elect_node("n3"),
            false => is_lost(&mut cluster, "n1"),
        }
        cluster.run(400_000);
        assert!(elsewhere(&cluster).is_empty());
        cluster.run(4_000_000);
        assert_eq!(elsewhere(&cluster), ALL);
    }
}

#[test]
pub(super) fn nor_does_it_feed_its_watchdog() {
    let text = format!("{NO_DEVICES}\nprimitive db ocf:sim:Database op monitor interval=10s\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    is_lost(&mut cluster, "n1");
    maintenance(&mut cluster, Switch::On);
    cluster.run(800);
    assert!(cluster.fed_until["n1"] < cluster.now);
    cluster.run(30_000);
    assert!(cluster.active_on("n1").is_empty());
}
