//! An operator has one node go on alone, and those that he took for gone come back.

use super::finds::{GROUP, loses_quorum};
use super::*;
use crate::engine::Blocked;

fn hears_another_lineage(cluster: &mut Cluster, node: &str, peer: &str) {
    let blocked = vec![Blocked::OtherLineage { peer: peer.into() }];
    cluster.inject(node, EngineOutput::Blocked(blocked));
}

#[track_caller]
fn is_refused(cluster: &mut Cluster, node: &str, lost: &[&str], why: &str) {
    let lost = lost.iter().map(|name| NodeName::from(*name)).collect();
    let who = String::new();
    let reply = cluster.ask(node, Request::Recover { lost, who });
    let says_why = matches!(&reply, Some(Response::Refused { reason, .. }) if reason.contains(why));
    assert!(says_why, "{reply:?}");
}

/// Their room had power again. They had the survivor rebooted and started all; when that was back it started all, too.
#[test]
fn a_majority_that_was_given_up_does_not_fence_the_survivor() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.elect_node("n2");
    cluster.run(3_000);
    hears_another_lineage(&mut cluster, "n2", "n1");
    cluster.cut("n1");
    cluster.run(120_000);
    let told = cluster.trace.join("\n");
    assert!(!told.contains("st1 off"));
    assert!(cluster.active_on("n2").is_empty());
}

#[test]
fn who_answers_from_another_lineage_is_not_off() {
    let mut cluster = Cluster::new(&["n1", "n2"], NO_DEVICES);
    cluster.cut("n2");
    cluster.run(2_000);
    loses_quorum(&mut cluster, "n1");
    hears_another_lineage(&mut cluster, "n1", "n2");
    is_refused(&mut cluster, "n1", &["n2"], "another lineage");
}

/// It has no key to sign for a new server with.
#[test]
fn a_witness_does_not_go_on_alone() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], NO_DEVICES);
    cluster.cut("n1");
    cluster.cut("n2");
    cluster.run(2_000);
    loses_quorum(&mut cluster, "w");
    is_refused(&mut cluster, "w", &["n1", "n2"], "it is not a server");
}

const SURVIVOR: &str = "\
primitive db ocf:sim:Database op monitor interval=10s
primitive st2 stonith:external/ipmi params hostname=n2
";

/// n1 has given n2 up, and boots. n2 is powered on, and is not a member.
fn survivor_reboots(text: &str, is_bmc_dead: bool) -> Cluster {
    let mut cluster = Cluster::new(&["n1"], text);
    cluster.run(3_000);
    cluster.cut("n1");
    cluster.leader = None;
    cluster.hosts.insert("n2".to_owned(), Host::powered());
    cluster
        .dead_bmcs
        .extend(is_bmc_dead.then(|| "st2".to_owned()));
    cluster.power_on("n1");
    leads_with_former_member(&mut cluster);
    cluster
}

fn leads_with_former_member(cluster: &mut Cluster) {
    cluster.engine_of("n1").given_up = vec!["n2".into()];
    cluster.elect();
}

#[test]
fn after_a_reboot_a_former_member_is_powered_off_before_anything_starts() {
    let mut cluster = survivor_reboots(SURVIVOR, false);
    let returned = cluster.hosts.get_mut("n2").expect("known host");
    returned.active.insert("db".to_owned());
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert!(!cluster.hosts["n2"].is_powered);

    cluster.kill_daemon("n1");
    cluster.leader = None;
    cluster.restart_daemon("n1");
    leads_with_former_member(&mut cluster);
    cluster.run(10_000);
    assert_eq!(cluster.count("st2 off n1"), 1, "once in each boot");
    assert_eq!(cluster.count("st2 on n1"), 0);
}

#[test]
fn a_former_member_that_cannot_be_fenced_blocks_until_an_operator_confirms() {
    let mut cluster = survivor_reboots(SURVIVOR, true);
    cluster.run(60_000);
    assert!(cluster.active_on("n1").is_empty());
    let attempts = cluster.state().fencing.len();
    assert!((2..=6).contains(&attempts), "{attempts}");
    let node = cluster.hosts["n1"].node.as_ref().expect("it runs");
    assert_eq!(node.local_view().wait_codes, ["former-member-not-fenced"]);
    let confirm = Request::confirm_fenced("n2".into(), "root".to_owned());
    let reply = cluster.ask("n1", confirm);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
}

#[test]
fn a_former_member_without_a_fence_device_blocks_nothing() {
    let mut cluster = survivor_reboots(&SURVIVOR.replace("hostname=n2", "hostname=n1"), false);
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert!(cluster.hosts["n2"].is_powered);
}

/// Seed 1798550841662: the stopped device counted as none, and the database ran on both machines.
#[test]
fn a_former_member_whose_device_is_stopped_blocks_until_that_is_started() {
    let text = SURVIVOR.replace("hostname=n2", "hostname=n2 meta target-role=Stopped");
    let mut cluster = survivor_reboots(&text, false);
    let returned = cluster.hosts.get_mut("n2").expect("known host");
    returned.active.insert("db".to_owned());
    cluster.run(10_000);
    assert!(cluster.active_on("n1").is_empty());
    let (resource, who) = ("st2".to_owned(), String::new());
    let switch = crate::api::admin::Switch::On;
    cluster.ask(
        "n1",
        Request::Run {
            resource,
            switch,
            who,
        },
    );
    cluster.run(120_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert!(!cluster.hosts["n2"].is_powered);
}

/// Seed 1798550844099: the machine was wiped and admitted again while its power-off was delayed, and was then switched off for good.
#[test]
fn a_former_member_that_joins_again_is_no_longer_powered_off() {
    let text = SURVIVOR.replace("hostname=n2", "hostname=n2 pcmk_delay_base=5s");
    let mut cluster = survivor_reboots(&text, false);
    cluster.run(1_000);
    cluster.engine_of("n1").given_up.clear();
    cluster.step("n1", Event::Tick);
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert!(cluster.hosts["n2"].is_powered);
}

/// Seed 1126: the command was ended and acted all the same. The machine stayed off, and the history had no record of it.
#[test]
fn a_power_off_that_has_begun_ends_as_a_recorded_reboot() {
    let mut cluster = survivor_reboots(SURVIVOR, false);
    cluster.engine_of("n1").given_up.clear();
    cluster.step("n1", Event::Tick);
    cluster.run(10_000);
    assert_eq!(cluster.count("st2 on n1"), 1);
    let last = cluster.state().fencing.back().expect("a record");
    assert_eq!(last.action, "reboot");
}
