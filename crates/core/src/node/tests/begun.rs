//! Who dies while it has another machine switched off.

use super::attempts::{DATABASE, fence, pair_fence};
use super::fencing::presence;
use super::finds::{answers, loses_quorum, silent};
use super::*;
use crate::api::admin::FenceAction;
use crate::api::admin::Switch;
use crate::state::Presence;

/// n1 has lost n2, and has it switched off in the place of its vote.
fn fences_for_quorum(cluster: &mut Cluster) {
    let since = Millis(cluster.now);
    cluster.inject("n1", contact("n2", ContactState::Lost { since }));
    loses_quorum(cluster, "n1");
    cluster.leader = None;
    cluster.inject("n1", pair_fence(1));
}

/// n1 has n2 switched off for quorum, and loses its power before it knows that this was done.
fn left_off() -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.comes_back = true;
    cluster.slow.insert("st2 power-status".to_owned(), 3_000);
    fences_for_quorum(&mut cluster);
    cluster.run(1_000);
    assert!(!cluster.hosts["n2"].is_powered);
    cluster.cut("n1");
    cluster.slow.clear();
    cluster
}

/// It waited for the other one, which it had left off, until somebody came and switched that on.
#[test]
fn a_pair_that_died_one_by_the_other_is_powered_on_by_the_one_that_is_back() {
    let mut cluster = left_off();
    cluster.run(60_000);
    cluster.power_on("n1");
    loses_quorum(&mut cluster, "n1");
    cluster.run(4_000);
    assert_eq!(cluster.count("st2 on n1"), 0, "it may be on its way");
    cluster.run(2_000);
    assert_eq!(cluster.count("st2 on n1"), 1);
    assert!(cluster.hosts["n2"].is_powered);
    cluster.run(120_000);
    assert_eq!(cluster.count("st2 on n1"), 1);
    // The disk knows of nothing any more.
    cluster.restart_daemon("n1");
    cluster.run(60_000);
    assert_eq!(cluster.count("st2 on n1"), 1);
}

/// Seed 1798060111805: alone it cannot tell how much of its log counts, and took the other one's boot for an unknown one.
#[test]
fn it_is_powered_on_also_where_the_log_knows_less_than_before() {
    let mut cluster = left_off();
    cluster.log.clear();
    cluster.power_on("n1");
    loses_quorum(&mut cluster, "n1");
    cluster.run(6_000);
    assert_eq!(cluster.count("st2 on n1"), 1);
}

/// Its disk stands still, and n2 is to be switched off for quorum.
fn waits_for_its_disk(text: &str) -> (Cluster, EngineOutput) {
    let mut cluster = Cluster::new(&["n1", "n2"], text);
    cluster.run(1_000);
    cluster.stuck_disks.insert("n1".to_owned(), Vec::new());
    fences_for_quorum(&mut cluster);
    cluster.run(5_000);
    assert_eq!(cluster.count("st2 off n1"), 0);
    let mut late = cluster.stuck_disks.remove("n1").expect("just put there");
    let late = late.pop().expect("it was to be noted");
    (cluster, EngineOutput::Noted(late))
}

/// Seed 1798059048803: it had the other one powered off all the same, and was powered off by it. The same where that one is to stay off, and nothing has to be known of it later.
#[test]
fn of_a_pair_the_one_whose_disk_takes_nothing_lets_the_other_one_act_first() {
    for text in ["", "property stonith-action=off\n"] {
        let (mut cluster, noted) = waits_for_its_disk(&format!("{DATABASE}{text}"));
        cluster.inject("n1", noted);
        cluster.run(1_000);
        assert_eq!(cluster.count("st2 off n1"), 0);
        cluster.run(2_000);
        assert_eq!(cluster.count("st2 off n1"), 1);
        assert_eq!(cluster.count("verdict true"), 1);
    }
}

/// The other one had it fenced meanwhile, by a device that lied, and serves.
#[test]
fn what_the_engine_has_no_use_for_any_more_is_not_done_when_the_disk_is_back() {
    let (mut cluster, noted) = waits_for_its_disk(DATABASE);
    let request = crate::base::ids::PairRequest(1);
    cluster.inject("n1", EngineOutput::PairFenceCancelled { request });
    cluster.inject("n1", noted);
    cluster.run(20_000);
    assert_eq!(cluster.count("st2 off n1"), 0);
}

/// Seed 4715: the device took so long that it ended the next boot, and who had asked for it had lost its power.
#[test]
fn it_is_powered_on_also_where_a_slow_device_has_ended_its_next_boot() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.slow.insert("st2 off".to_owned(), 15_000);
    fences_for_quorum(&mut cluster);
    cluster.run(500);
    // The agent is killed when n2 is back. The device has the command, and carries it out below.
    cluster.dead_bmcs.insert("st2".to_owned());
    cluster.cut("n2");
    cluster.power_on("n2");
    cluster.elect_node("n1");
    cluster.run(2_000);
    cluster.dead_bmcs.clear();
    assert_eq!(presence(&cluster, "n2"), Presence::Online);
    let before = cluster.count("st2 on n1");
    cluster.cut("n1");
    cluster.cut("n2");
    cluster.leader = None;
    cluster.power_on("n1");
    loses_quorum(&mut cluster, "n1");
    cluster.run(6_000);
    assert_eq!(cluster.count("st2 on n1"), before + 1);
}

#[test]
fn an_agent_that_still_waits_for_its_device_does_not_end_the_next_boot() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.dead_bmcs.insert("st2".to_owned());
    cluster.slow.insert("st2 off".to_owned(), 15_000);
    fences_for_quorum(&mut cluster);
    cluster.run(500);
    cluster.cut("n2");
    cluster.power_on("n2");
    cluster.elect_node("n1");
    cluster.run(2_000);
    cluster.dead_bmcs.clear();
    let boot = cluster.hosts["n2"].boot;
    cluster.run(30_000);
    assert!(cluster.hosts["n2"].is_powered && cluster.hosts["n2"].boot == boot);
}

/// Whoever found it off may be at work on it.
#[test]
fn after_a_quarter_of_an_hour_it_stays_off() {
    let mut cluster = left_off();
    cluster.run(900_000);
    cluster.power_on("n1");
    loses_quorum(&mut cluster, "n1");
    cluster.run(60_000);
    assert_eq!(cluster.count("st2 on n1"), 0);
}

/// A leader whose disk cannot be unmounted has the other one switch it off. That one did not get the lead, and waited for it.
#[test]
fn who_was_asked_to_switch_its_leader_off_powers_it_on_where_nobody_leads() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.comes_back = true;
    let call = AgentCall {
        resource: "st1".to_owned(),
        class: "stonith".to_owned(),
        agent: "external/ipmi".to_owned(),
        action: "off".to_owned(),
        target: Some("n1".to_owned()),
        timeout_ms: 20_000,
        ..AgentCall::default()
    };
    let asked = Message::RunDevice {
        said_in: None,
        id: 1,
        term: Term(1),
        call,
        is_sure: true,
        reboots: Some(Boot(1)),
        is_word: false,
    };
    let (from, bytes) = (NodeName::from("n1"), asked.encode());
    cluster.leader = None;
    cluster.inject("n2", EngineOutput::Message { from, bytes });
    loses_quorum(&mut cluster, "n2");
    cluster.run(20_000);
    assert!(!cluster.hosts["n1"].is_powered);
    cluster.run(20_000);
    assert_eq!(cluster.count("st1 on n2"), 1);
    assert!(cluster.hosts["n1"].is_powered);
}

/// The device says no, and has switched it off all the same.
#[test]
fn what_a_device_did_not_own_up_to_is_powered_on_too() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.comes_back = true;
    cluster.dead_bmcs.insert("st2".to_owned());
    fences_for_quorum(&mut cluster);
    cluster.run(5_000);
    assert_eq!(cluster.count("verdict false"), 1);
    cluster.cut("n2");
    cluster.cut("n1");
    cluster.dead_bmcs.clear();
    cluster.power_on("n1");
    loses_quorum(&mut cluster, "n1");
    cluster.run(6_000);
    assert_eq!(cluster.count("st2 on n1"), 1);
}

/// Two outlets feed n1. The first one is off, and n1 runs on the other.
fn half_off(cluster: &mut Cluster) {
    cluster.lying_bmcs.insert("left".to_owned());
    cluster.slow.insert("right off".to_owned(), 60_000);
}

/// It answered the next leader, which had never lost it, and ran on one outlet from then on.
#[test]
fn who_was_lost_to_an_earlier_leader_gets_all_its_outlets_back() {
    let mut cluster = super::fencing::with("fencing_topology n1: left,right\n");
    half_off(&mut cluster);
    silent(&mut cluster, "n1");
    cluster.run(2_000);
    assert_eq!(cluster.count("left off n2"), 1);
    cluster.cut("n2");
    answers(&mut cluster, "n1");
    cluster.run(5_000);
    assert_eq!(cluster.count("left on w"), 1);
    assert_eq!(cluster.count("right power-status w"), 1);
    assert_eq!(cluster.count("right on w"), 0, "it reads on");
}

/// Seed 1798126209383: those that had begun to switch it off were destroyed, and an operator had it go on alone.
#[test]
fn who_goes_on_by_an_operators_word_gets_all_its_outlets_back() {
    for more in ["", "property maintenance-mode=true\n"] {
        let text = "\
primitive left stonith:fence_apc params pcmk_host_list=n1
primitive right stonith:fence_apc params pcmk_host_list=n1
fencing_topology n1: left,right
";
        let mut cluster = Cluster::new(&["n1", "n2"], &format!("{text}{more}"));
        cluster.run(1_000);
        cluster.cut("n2");
        for outlet in ["left", "right"] {
            cluster
                .switches
                .insert((outlet.to_owned(), "n1".to_owned()), false);
        }
        cluster.run(2_000);
        loses_quorum(&mut cluster, "n1");
        let request = Request::Recover {
            lost: vec!["n2".into()],
            who: "ann".to_owned(),
        };
        assert_eq!(cluster.ask("n1", request), None);
        cluster.engine_of("n1").has_lease = true;
        cluster.elect_node("n1");
        cluster.run(5_000);
        if !more.is_empty() {
            assert_eq!(cluster.count("left on n1"), 0);
            let over = Request::Maintenance {
                node: None,
                switch: Switch::Off,
                who: "ann".to_owned(),
            };
            let done = cluster.ask("n1", over);
            assert!(matches!(done, Some(Response::Done { .. })), "{done:?}");
        }
        // Once, and not whenever it leads anew.
        for _ in 0..2 {
            cluster.elect_node("n1");
            cluster.run(5_000);
            assert_eq!(cluster.count("left on n1"), 1);
            assert_eq!(cluster.count("right on n1"), 1);
            assert_eq!(cluster.count("right power-status n1"), 2);
        }
    }
}

/// Its own disk was full: it had an outlet switched off, and its daemon ended before the disk knew of it.
#[test]
fn one_of_two_outlets_is_not_touched_before_the_disk_knows_of_it() {
    let mut cluster = super::fencing::with("fencing_topology n1: left,right\n");
    half_off(&mut cluster);
    cluster.stuck_disks.insert("n2".to_owned(), Vec::new());
    silent(&mut cluster, "n1");
    cluster.run(200);
    assert_eq!(cluster.count("left off n2"), 0);
    // A disk that only takes long keeps nobody from fencing.
    cluster.run(1_000);
    assert_eq!(cluster.count("left off n2"), 1);
}

/// Seed 1798057957640: who was asked to switch an outlet off did so, and its daemon ended before it could tell.
#[test]
fn an_outlet_is_switched_on_again_whose_device_never_answered() {
    let text = "fencing_topology n1: left,right\nlocation left-elsewhere left -inf: n2\n";
    let mut cluster = super::fencing::with(text);
    cluster.slow.insert("left off".to_owned(), 3_000);
    // It runs on the other outlet.
    cluster.lying_bmcs.insert("left".to_owned());
    silent(&mut cluster, "n1");
    cluster.run(2_000);
    cluster.kill_daemon("w");
    cluster.run(3_000);
    answers(&mut cluster, "n1");
    cluster.run(70_000);
    let told = cluster.trace.join("\n");
    assert!(told.contains("left on "));
    assert!(cluster.hosts["n1"].is_powered);
}

/// Nobody had lost it: an operator wanted it rebooted, and only who had begun with that knew.
#[test]
fn who_had_begun_to_reboot_a_healthy_machine_ends_that_when_it_is_back() {
    let mut cluster = super::fencing::with("fencing_topology n1: left,right\n");
    half_off(&mut cluster);
    cluster.ask("n2", fence("n1", FenceAction::Reboot));
    cluster.run(1_000);
    assert_eq!(cluster.count("left off n2"), 1);
    cluster.cut("n2");
    cluster.run(10_000);
    assert_eq!(cluster.count("left on w"), 0);
    cluster.power_on("n2");
    cluster.run(6_000);
    assert_eq!(cluster.count("left on n2"), 1);
}

/// The record that it was to stay off could not get into the log without the machine's own vote: the power-off for quorum came after it, and
/// ended in a power-on.
#[test]
fn whom_an_operator_has_switched_off_stays_off_when_the_other_one_goes_on_alone() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.comes_back = true;
    cluster.refuses = Some(0);
    cluster.ask("n1", fence("n2", FenceAction::Off));
    cluster.run(500);
    assert!(!cluster.hosts["n2"].is_powered);
    loses_quorum(&mut cluster, "n1");
    cluster.leader = None;
    cluster.inject("n1", pair_fence(1));
    cluster.run(5_000);
    assert_eq!(cluster.count("verdict true"), 1);
    assert_eq!(cluster.count("st2 on n1"), 0);
}

/// The daemon woke every millisecond until the maintenance was over.
#[test]
fn in_maintenance_it_waits() {
    let mut cluster = left_off();
    cluster.genesis.configuration += "property maintenance-mode=true\n";
    cluster.power_on("n1");
    loses_quorum(&mut cluster, "n1");
    cluster.run(20_000);
    assert_eq!(cluster.count("st2 on n1"), 0);
    let node = cluster.hosts["n1"].node.as_ref().expect("it runs");
    assert!(node.deadline().0 > cluster.now);
}

/// With three voters it was heeded, and of two nobody asked.
#[test]
fn where_all_that_are_fenced_stay_off_the_other_one_of_a_pair_does_too() {
    let text = format!("{DATABASE}property stonith-action=off\n");
    let mut cluster = Cluster::new(&["n1", "n2"], &text);
    cluster.run(1_000);
    cluster.comes_back = true;
    fences_for_quorum(&mut cluster);
    cluster.run(5_000);
    assert_eq!(cluster.count("verdict true"), 1);
    assert_eq!(cluster.count("st2 on n1"), 0);
}

/// Seeds 1798066877135 and 1798073922535: each had had the other one switched off by devices that took longer than that loss. They had met again,
/// and whoever was switched on then waited for the other.
#[test]
fn a_device_may_act_after_both_have_met_again() {
    let mut cluster = Cluster::new(&["n1", "n2"], DATABASE);
    cluster.run(1_000);
    cluster.slow.insert("st2 off".to_owned(), 15_000);
    fences_for_quorum(&mut cluster);
    cluster.run(500);
    cluster.restart_daemon("n1");
    answers(&mut cluster, "n2");
    cluster.elect_node("n1");
    cluster.run(10_000);
    cluster.leader = None;
    cluster.cut("n1");
    cluster.cut("n2");
    cluster.run(30_000);
    cluster.power_on("n1");
    loses_quorum(&mut cluster, "n1");
    cluster.run(10_000);
    assert_eq!(cluster.count("st2 on n1"), 1);
}

/// Seed 1798074848888: its next boot had to be let in first, which took the place of its fencing, and the slow device ended that boot.
#[test]
fn who_is_let_in_while_a_slow_device_is_still_at_it_is_powered_on_after_that() {
    let gate = "primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing\n";
    let mut cluster = Cluster::new(&["n1", "n2"], &format!("{DATABASE}{gate}"));
    cluster.run(1_000);
    cluster.comes_back = true;
    cluster.slow.insert("st2 off".to_owned(), 5_000);
    cluster.slow.insert("san on".to_owned(), 5_000);
    fences_for_quorum(&mut cluster);
    cluster.run(500);
    cluster.cut("n2");
    cluster.power_on("n2");
    cluster.elect_node("n1");
    cluster.run(30_000);
    let told = cluster.trace.join("\n");
    assert!(told.contains("Unfencing n2"));
    assert!(cluster.count("st2 on n1") > 0);
    assert_eq!(presence(&cluster, "n2"), Presence::Online);
}

#[test]
#[should_panic = "assertion"]
fn who_does_not_follow_the_next_boot_leaves_it_off() {
    let _bug = crate::base::seeded::Careless::with(crate::base::seeded::Bug::NextBootLeftOff);
    it_is_powered_on_also_where_a_slow_device_has_ended_its_next_boot();
}
