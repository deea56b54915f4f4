//! A live migration is the one action that changes another node than the one that runs it: nothing that its target says counts before its
//! source is done, or off. The harness fails on a second owner.

use super::finds::{answers, silent};
use super::unfenced::{applies, confirms, elsewhere, hears_no_more, is_lost};
use super::*;
use crate::base::seeded::{Bug, Careless};

/// No device can fence: a lost node stays lost until a test vouches for it.
fn placed(node: &str) -> String {
    format!(
        "primitive vm ocf:sim:Machine meta allow-migrate=true op monitor interval=10s\n\
         location l vm 100: {node}\n{NO_DEVICES}\n"
    )
}

/// It runs on n3, and takes 8 s to migrate; n2 leads.
fn at_home() -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &placed("n3"));
    cluster.elect_node("n2");
    cluster.run(2_000);
    cluster.slow.insert("vm migrate_to".to_owned(), 8_000);
    cluster
}

/// It is on its way to n1, and n3 is not heard.
fn with_silent_source() -> Cluster {
    let mut cluster = at_home();
    applies(&mut cluster, &placed("n1"));
    silent(&mut cluster, "n3");
    cluster.run(1_000);
    cluster
}

fn arrives(cluster: &mut Cluster) {
    for (name, host) in &mut cluster.hosts {
        host.active.remove("vm");
        host.active.extend((name == "n1").then(|| "vm".to_owned()));
    }
}

/// Its source dies before it has told of the arrival, and a plan would rather start it on n2 than on n1.
#[track_caller]
fn is_found_when_its_source_is_off(cluster: &mut Cluster) {
    arrives(cluster);
    cluster.cut("n3");
    silent(cluster, "n3");
    applies(cluster, &placed("n2").replace("true", "false"));
    confirms(cluster, "n3");
    cluster.run(20_000);
    assert_eq!(elsewhere(cluster), ["vm"]);
    assert!(cluster.position("vm stop n1") < cluster.position("vm start n2"));
}

/// Seed 1798230994134: the target was looked at as soon as the source was back, and held nothing from then on.
#[test]
fn a_source_that_is_back_may_be_sending_still() {
    let mut cluster = with_silent_source();
    // Else the next plan sends it once more, and has the target hold it anew.
    applies(&mut cluster, &placed("n3"));
    answers(&mut cluster, "n3");
    cluster.run(3_000);
    is_found_when_its_source_is_off(&mut cluster);
}

#[test]
#[should_panic = "is active on"]
fn a_look_that_does_not_wait_for_the_source_makes_a_second_owner() {
    let _bug = Careless::with(Bug::SenderNotAwaited);
    a_source_that_is_back_may_be_sending_still();
}

/// Nothing is stopped or started for it.
#[test]
fn what_a_source_that_is_back_has_sent_runs_on() {
    let mut cluster = with_silent_source();
    answers(&mut cluster, "n3");
    while cluster.count("vm migrate_to n3") == 0 {
        cluster.run(10);
    }
    arrives(&mut cluster);
    cluster.run(20_000);
    let holders: Vec<_> = cluster.state().holders_of("vm").collect();
    assert!(
        matches!(holders[..], [(node, holder)] if node.0 == "n1" && !holder.is_open),
        "{holders:?}"
    );
    let restarts = cluster.count("vm stop n1") + cluster.count("vm start n1");
    assert_eq!(restarts, 0);
}

/// The look was ordered by an operator, and what it saw before the arrival is told when the source is off.
#[test]
fn a_look_that_was_ordered_too_early_does_not_count_however_late_it_is_told() {
    let mut cluster = with_silent_source();
    cluster.slow.insert("vm monitor".to_owned(), 3_000);
    let sees_nothing = [7].into();
    cluster
        .scripted
        .insert("vm monitor n1".to_owned(), sees_nothing);
    let (node, who) = (Some("n1".into()), String::new());
    cluster.ask("n2", Request::Reprobe { node, who });
    cluster.run(500);
    let looks = |run: &Pending| run.host == "n1" && run.call.action == "monitor";
    assert!(cluster.pending.iter().any(looks));
    is_found_when_its_source_is_off(&mut cluster);
}

/// A stop follows it, which finds nothing to stop yet.
#[test]
fn nor_does_one_that_has_failed() {
    let mut cluster = with_silent_source();
    cluster
        .scripted
        .insert("vm monitor n1".to_owned(), [1].into());
    let (node, who) = (Some("n1".into()), String::new());
    cluster.ask("n2", Request::Reprobe { node, who });
    cluster.run(2_000);
    assert_eq!(cluster.count("vm stop n1"), 1);
    let mut holders = cluster.state().holders_of("vm");
    assert!(holders.any(|(node, _)| node.0 == "n1"));
}

/// The look at the source waits for `migrate_to`, and that for a target that is dead.
#[test]
fn a_fencing_does_not_wait_for_the_look_at_the_source() {
    // The target's device fails, so the fencing is still due when the source is back.
    let mut cluster = at_home();
    let device = "primitive st stonith:external/ipmi params hostname=n1\n";
    let text = |node| placed(node).replace(NO_DEVICES, device);
    applies(&mut cluster, &text("n3"));
    cluster.run(2_000);
    for by in ["n2", "n3"] {
        (cluster.scripted).insert(format!("st off {by}"), [1; 99].into());
    }
    applies(&mut cluster, &text("n1"));
    silent(&mut cluster, "n3");
    cluster.run(1_000);
    cluster.cut("n1");
    silent(&mut cluster, "n1");
    cluster.run(200);
    answers(&mut cluster, "n3");
    cluster.run(200);
    let attempts = |cluster: &Cluster| cluster.trace.join("\n").matches("Fencing n1:").count();
    let before = attempts(&cluster);
    cluster.run(5_000);
    assert_eq!(cluster.count("vm migrate_to n3"), 0);
    assert!(attempts(&cluster) > before);
}

/// No result of that order will ever come: a look at the source ends the doubt.
#[test]
fn a_migration_that_was_never_begun_is_not_awaited() {
    let mut cluster = at_home();
    cluster.lost_orders.insert("vm migrate_to n3".to_owned());
    applies(&mut cluster, &placed("n1"));
    cluster.elect_node("n1");
    cluster.lost_orders.clear();
    cluster.run(20_000);
    assert_eq!(cluster.count("vm migrate_to n3"), 1);
    assert_eq!(cluster.active_on("n1"), ["vm"]);
}

/// Without fencing: its own stop waits for `migrate_to`.
#[test]
fn a_lost_source_has_the_time_to_end_its_migration() {
    let text = |node| {
        let slow = placed(node).replace("op monitor", "op migrate_to timeout=600s op monitor");
        slow + "property stonith-enabled=false\n"
    };
    let mut cluster = at_home();
    applies(&mut cluster, &text("n3"));
    cluster.slow.insert("vm migrate_to".to_owned(), 300_000);
    applies(&mut cluster, &text("n1"));
    hears_no_more(&mut cluster, "n3");
    is_lost(&mut cluster, "n3");
    cluster.run(800_000);
    assert_eq!(cluster.active_on("n1"), ["vm"]);
}

/// A start of what runs already says that all is well, and the history would have the parameters of the start.
#[test]
fn what_may_have_arrived_is_looked_for_before_it_is_started() {
    let mut cluster = at_home();
    let devices = "primitive st stonith:external/ipmi params hostname=n3\n";
    let text = |node| placed(node).replace(NO_DEVICES, devices);
    applies(&mut cluster, &text("n3"));
    applies(&mut cluster, &text("n1"));
    arrives(&mut cluster);
    cluster.cut("n3");
    silent(&mut cluster, "n3");
    cluster.run(20_000);
    assert_eq!(cluster.count("vm start n1"), 0);
    assert!(cluster.state().holders_of("vm").all(|(_, it)| !it.is_open));
}

/// The source had ended its monitor for the migration, and the history had it still.
#[test]
fn what_stays_after_a_migration_that_was_given_up_is_monitored_again() {
    let mut cluster = with_silent_source();
    cluster
        .scripted
        .insert("vm migrate_to n3".to_owned(), [1].into());
    applies(&mut cluster, &placed("n3"));
    answers(&mut cluster, "n3");
    cluster.run(20_000);
    assert_eq!(cluster.active_on("n3"), ["vm"]);
    cluster.hosts.get_mut("n3").expect("n3").active.clear();
    cluster.run(20_000);
    assert_eq!(cluster.active_on("n3"), ["vm"]);
}

/// An agent that is told of another guest finds none, and stops none.
#[test]
fn a_target_knows_what_arrives_whatever_is_configured_by_then() {
    let text =
        |node, guest| placed(node).replace("Machine", &format!("Machine params config={guest}"));
    let mut cluster = at_home();
    applies(&mut cluster, &text("n3", "old"));
    applies(&mut cluster, &text("n1", "old"));
    applies(&mut cluster, &text("n1", "new"));
    let is_there = |run: &&Pending| run.host == "n1" && run.call.resource == "vm";
    let first = (0..2_000).find_map(|_| {
        cluster.run(10);
        Some(cluster.pending.iter().find(is_there)?.call.clone())
    });
    let parameters = first.expect("something is done there").parameters;
    assert!(parameters.contains(&("config".to_owned(), "old".to_owned())));
}

/// Seed 1798272947176: until the clocks had reached the time of that failure, each start was taken for a second copy and stopped again.
#[test]
fn a_migration_that_failed_by_a_clock_that_was_ahead_is_recovered_from_once() {
    let mut cluster = at_home();
    cluster.slow.clear();
    cluster.ahead_ms.insert("n3".to_owned(), 1_800_000);
    cluster
        .scripted
        .insert("vm migrate_to n3".to_owned(), [1].into());
    applies(&mut cluster, &placed("n1"));
    cluster.run(10_000);
    cluster.ahead_ms.clear();
    applies(&mut cluster, &placed("n3"));
    cluster.run(20_000);
    assert_eq!(cluster.active_on("n3"), ["vm"]);
    assert_eq!(cluster.count("vm start n3"), 1);
}

/// Its target was fenced, and never stopped anything. When that was back its look seemed older than the failure.
#[test]
fn so_is_one_whose_target_comes_back_with_a_clock_that_is_behind() {
    let mut cluster = at_home();
    for node in ["n2", "n3"] {
        cluster.ahead_ms.insert(node.to_owned(), 1_800_000);
    }
    cluster
        .scripted
        .insert("vm migrate_to n3".to_owned(), [1].into());
    applies(&mut cluster, &placed("n1"));
    cluster.cut("n1");
    cluster.run(10_000);
    applies(&mut cluster, &placed("n3"));
    confirms(&mut cluster, "n1");
    cluster.run(10_000);
    let stops = cluster.count("vm stop n3");
    cluster.power_on("n1");
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n3"), ["vm"]);
    assert_eq!(cluster.count("vm stop n3"), stops);
}
