//! An operator has a machine powered on, while something else is done to it.

use super::attempts::fence;
use super::fencing::{presence, with};
use super::*;
use crate::api::admin::FenceAction;
use crate::state::Presence;

/// n1 has a board, and a gate that keeps all from the storage until it has let them in.
const GATED: &str = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive ipmi stonith:external/ipmi params hostname=n1
primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
location db-first db inf: n1
";

/// The gate fails to let n1 in, so often.
fn gated(failures: usize) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], GATED);
    let on = "san on n1".to_owned();
    cluster.scripted.insert(on, vec![1; failures].into());
    cluster
}

/// The board had powered it on, so it counted as let in: what needs the storage started without it.
#[test]
fn who_is_powered_on_is_not_let_in_by_that() {
    let mut cluster = gated(99);
    cluster.run(1_000);
    cluster.ask("n1", fence("n1", FenceAction::On));
    cluster.run(30_000);
    assert_eq!(cluster.count("ipmi on n2"), 1);
    assert_eq!(cluster.count("db start n1"), 0);
    cluster.scripted.clear();
    cluster.run(90_000);
    assert_eq!(cluster.count("db start n1"), 1);
    cluster.check_equal();
}

/// The one waited for the other, and took its end for its own.
#[test]
fn letting_in_and_powering_on_do_not_stand_in_for_each_other() {
    let mut cluster = gated(2);
    cluster.slow.insert("ipmi on".to_owned(), 4_000);
    cluster.run(1_000);
    assert_eq!(cluster.ask("n1", fence("n1", FenceAction::On)), None);
    cluster.run(10_000);
    assert!(cluster.count("san on n1") >= 2);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    let reply = cluster.replies.pop_back();
    let is_on = |text: &str| text == "n1 is powered on";
    assert!(
        matches!(&reply, Some(Response::Done { text, .. }) if is_on(text)),
        "{reply:?}"
    );

    let mut cluster = gated(1);
    cluster.slow.insert("san on".to_owned(), 4_000);
    cluster.run(1_000);
    let reply = cluster.ask("n1", fence("n1", FenceAction::On));
    let is_on = |text: &str| text == "n1 is powered on and is being unfenced";
    assert!(
        matches!(&reply, Some(Response::Done { text, .. }) if is_on(text)),
        "{reply:?}"
    );
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
}

/// It waited for the power-off, was told that the machine was fenced, and the machine stayed off.
#[test]
fn who_wants_a_machine_on_gets_that_though_it_is_being_powered_off() {
    let stays_off = "hostname=n2 pcmk_reboot_action=off";
    for (action, device, is_on) in [
        (FenceAction::On, "hostname=n2", true),
        (FenceAction::Reboot, "hostname=n2", true),
        // What a device leaves off after reboots, an operator may want on all the same.
        (FenceAction::On, stays_off, true),
        (FenceAction::Reboot, stays_off, false),
    ] {
        let text = super::attempts::DATABASE.replace("hostname=n2", device);
        let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
        cluster.comes_back = true;
        cluster.slow.insert("st2 off".to_owned(), 5_000);
        cluster.run(1_000);
        assert_eq!(cluster.ask("n1", fence("n2", FenceAction::Off)), None);
        cluster.run(1_000);
        let reply = cluster.ask("n1", fence("n2", action));
        let text = "n2 is being powered off, and will be powered on afterwards";
        let is_told = matches!(reply, Some(Response::Done { text: told, .. }) if told == text);
        assert_eq!(is_told, action == FenceAction::On);
        cluster.run(10_000);
        assert_eq!(cluster.count("st2 off n1"), 1);
        assert_eq!(cluster.count("st2 on n1"), usize::from(is_on));
        let is_online = presence(&cluster, "n2") == Presence::Online;
        assert_eq!(is_online, is_on);
    }
}

/// The configuration leaves off whom the cluster fences; whoever leads anew asks for the same again.
#[test]
fn no_plan_leaves_off_what_an_operator_wants_on() {
    let text = format!("{}property stonith-action=off\n", super::attempts::DATABASE);
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.comes_back = true;
    cluster.slow.insert("st2 off".to_owned(), 5_000);
    cluster.run(1_000);
    cluster.cut("n2");
    cluster.run(2_000);
    cluster.ask("n1", fence("n2", FenceAction::On));
    cluster.elect_node("n1");
    cluster.run(10_000);
    assert_eq!(cluster.count("st2 off n1"), 1);
    assert_eq!(presence(&cluster, "n2"), Presence::Online);
}

/// An outlet, and a board that switches the machine off where the outlet does not.
fn switched_off_by_its_board() -> Cluster {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive pdu stonith:fence_apc params pcmk_host_list=n1
primitive ipmi stonith:external/ipmi params hostname=n1
fencing_topology n1: pdu ipmi
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.comes_back = true;
    cluster.dead_bmcs.insert("pdu".to_owned());
    cluster.run(1_000);
    cluster.ask("n2", fence("n1", FenceAction::Off));
    cluster.run(5_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    cluster.replies.clear();
    cluster
}

/// The outlet had power all the time and said so; nobody asked the board, and the machine stayed off.
#[test]
fn whatever_can_power_a_machine_on_is_asked_to() {
    let mut cluster = switched_off_by_its_board();
    for node in ["n2", "w"] {
        for action in ["on", "power-status"] {
            let place = format!("pdu {action} {node}");
            cluster.scripted.insert(place, [0; 9].into());
        }
    }
    assert_eq!(cluster.ask("n2", fence("n1", FenceAction::On)), None);
    cluster.run(5_000);
    assert_eq!(cluster.count("ipmi on n2"), 1);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
    let reply = cluster.replies.pop_back();
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// One of them is enough, and one that is dead keeps nobody off.
#[test]
fn a_machine_is_on_when_one_of_its_devices_has_done_it() {
    let mut cluster = switched_off_by_its_board();
    assert_eq!(cluster.ask("n2", fence("n1", FenceAction::On)), None);
    cluster.run(5_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
    let reply = cluster.replies.pop_back();
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// Its board said that it was done, and the machine stayed off.
#[test]
fn a_machine_that_reads_off_is_not_powered_on() {
    let mut cluster = switched_off_by_its_board();
    cluster.comes_back = false;
    for node in ["n2", "w"] {
        let place = format!("ipmi power-status {node}");
        cluster.scripted.insert(place, [2; 999].into());
    }
    assert_eq!(cluster.ask("n2", fence("n1", FenceAction::On)), None);
    cluster.run(60_000);
    let reply = cluster.replies.pop_back();
    assert_eq!(
        reply.as_ref().and_then(Response::refusal),
        Some(RefusalCode::FencingFailed),
        "{reply:?}"
    );
}

/// Seed 1798224161933: its board refused for ten seconds, and all attempts were over by then. Unless an operator wants it off meanwhile.
#[test]
fn a_board_that_is_busy_for_a_while_powers_on_in_the_end() {
    for is_wanted_off in [false, true] {
        let mut cluster = with("");
        cluster.comes_back = true;
        cluster.slow.insert("ipmi on".to_owned(), 1_000);
        cluster.cut("n1");
        cluster.run(1_500);
        assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
        cluster.dead_bmcs.insert("ipmi".to_owned());
        cluster.run(20_000);
        cluster.dead_bmcs.clear();
        if is_wanted_off {
            cluster.ask("n2", fence("n1", FenceAction::Off));
        }
        cluster.run(60_000);
        assert_eq!(cluster.hosts["n1"].is_powered, !is_wanted_off);
    }
}

/// Seed 1798239630351: a second leader had had its outlets switched off, and died. Only the board was asked to power it on, which had no power.
#[test]
fn who_was_left_off_has_its_outlets_switched_on_too() {
    let text = "\
primitive ipmi stonith:external/ipmi params hostname=n1
primitive a stonith:fence_apc params pcmk_host_list=n1
primitive b stonith:fence_apc params pcmk_host_list=n1
fencing_topology n1: ipmi a,b
";
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], text);
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.run(1_000);
    cluster.ask("n2", fence("n1", FenceAction::Reboot));
    cluster.run(5_000);
    let switched_on = |cluster: &Cluster| {
        let of = |outlet| ["n2", "n3"].map(|by| cluster.count(&format!("{outlet} on {by}")));
        ["a", "b"].map(|outlet| of(outlet).iter().sum::<usize>())
    };
    assert_eq!(switched_on(&cluster), [0, 0]);
    cluster.elect_node("n3");
    cluster.run(5_000);
    assert_eq!(switched_on(&cluster), [1, 1]);
}

/// Seed 1798249076452: the board carried out a slow "on" after the operator's "off", and he was told that the machine was off.
#[test]
fn nobody_is_told_that_a_machine_is_off_while_it_is_being_switched_on() {
    let mut cluster = super::attempts::three("");
    cluster.slow.insert("st1 on".to_owned(), 4_000);
    cluster.cut("n1");
    cluster.run(2_000);
    assert_eq!(cluster.ask("n2", fence("n1", FenceAction::Off)), None);
    cluster.run(1_000);
    assert_eq!(cluster.replies.pop_back(), None);
    cluster.run(10_000);
    assert!(matches!(
        cluster.replies.pop_back(),
        Some(Response::Done { .. })
    ));
    assert!(!cluster.hosts["n1"].is_powered);
}

/// The board has no power any more when the outlets are off: asked once more, it made a failure of it.
#[test]
fn a_board_behind_its_outlets_is_not_asked_when_these_are_switched_off_once_more() {
    let text = "\
primitive ipmi stonith:external/ipmi params hostname=n1
primitive a stonith:fence_apc params pcmk_host_list=n1
primitive b stonith:fence_apc params pcmk_host_list=n1
fencing_topology n1: ipmi,a,b
";
    let mut cluster = Cluster::new(&["n2", "n3", "n1"], text);
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.run(1_000);
    cluster.slow.insert("a on".to_owned(), 8_000);
    cluster.ask("n2", fence("n1", FenceAction::Reboot));
    cluster.run(2_000);
    cluster.ask("n2", fence("n1", FenceAction::Off));
    cluster.run(20_000);
    let offs = |device| {
        ["n2", "n3"]
            .map(|by| cluster.count(&format!("{device} off {by}")))
            .iter()
            .sum::<usize>()
    };
    assert!(offs("ipmi") == 2 && offs("a") > 2);
    assert!(matches!(
        cluster.replies.back(),
        Some(Response::Done { .. })
    ));
}

/// Its first "on" had failed, and the second one did not look at what the next leader had been told meanwhile.
#[test]
fn a_former_leader_does_not_try_again_to_power_on_what_is_to_stay_off() {
    let mut cluster = super::attempts::three("");
    // The next leader's is quick, and ends first.
    cluster
        .scripted
        .insert("st1 on n2".to_owned(), [0, 1].into());
    cluster.slow.insert("st1 on".to_owned(), 6_000);
    cluster.cut("n1");
    cluster.run(2_000);
    cluster.slow.clear();
    cluster.elect_node("w");
    cluster.run(500);
    cluster.ask("w", fence("n1", FenceAction::Off));
    cluster.run(30_000);
    let ons = ["n2", "w"].map(|by| cluster.count(&format!("st1 on {by}")));
    assert_eq!(ons, [2, 0]);
}

/// Seed 1798252129065: an operator had powered it on by hand, and stopped its device, which was asked again and again.
#[test]
fn a_stopped_device_is_not_asked_again_to_power_on_what_runs() {
    let mut cluster = super::attempts::three("");
    for by in ["n2", "w"] {
        cluster
            .scripted
            .insert(format!("st1 on {by}"), [1; 9].into());
    }
    cluster.cut("n1");
    cluster.run(2_000);
    cluster.power_on("n1");
    let (resource, who) = ("st1".to_owned(), String::new());
    let switch = crate::api::admin::Switch::Off;
    cluster.ask(
        "n2",
        Request::Run {
            resource,
            switch,
            who,
        },
    );
    cluster.run(60_000);
    let ons = ["n2", "w"].map(|by| cluster.count(&format!("st1 on {by}")));
    assert_eq!(ons, [1, 0]);
}

/// Seed 1798253212672: a former leader's "off" ended during the next one's fencing, and counted for more than the "on" that was ordered later.
#[test]
fn an_order_to_power_on_counts_for_more_than_an_off_that_had_ended_before_it() {
    let mut cluster = super::attempts::three("");
    cluster.slow.insert("st1 off".to_owned(), 4_000);
    cluster.ask("n2", fence("n1", FenceAction::Off));
    cluster.run(2_000);
    cluster.elect_node("w");
    cluster.run(500);
    cluster.ask("w", fence("n1", FenceAction::Off));
    cluster.run(2_500);
    cluster.ask("w", fence("n1", FenceAction::On));
    cluster.run(10_000);
    let ons = ["n2", "w"].map(|by| cluster.count(&format!("st1 on {by}")));
    assert_ne!(ons, [0, 0]);
}

/// Seed 1798262568110: the next leader had fenced it anew and powered it on when the first leader's command took effect.
#[test]
fn what_a_slow_device_switches_off_after_another_fencing_is_powered_on() {
    let mut cluster = super::fencing::with("");
    // n2 runs the device for both leaders.
    cluster.elect_node("w");
    cluster.run(1_000);
    cluster.slow.insert("ipmi off".to_owned(), 30_000);
    cluster.cut("n1");
    cluster.run(3_000);
    cluster.slow.clear();
    cluster.elect_node("n2");
    // Else it would hear of the end of its own command.
    cluster.restart_daemon("w");
    cluster.run(60_000);
    let told = cluster.trace.join("\n");
    assert_eq!(told.matches("ipmi off").count(), 2);
    assert!(told.rfind("ipmi on") > told.rfind("ipmi off"));
}

/// A board that has just switched off may acknowledge an `on` and ignore it.
#[test]
fn a_power_on_is_repeated_until_the_machine_reads_on() {
    for (ignored, is_on) in [(1, true), (99, false)] {
        let mut cluster = super::attempts::three("");
        cluster.comes_back = true;
        for by in ["n2", "w"] {
            let answers = vec![0; ignored].into();
            cluster.scripted.insert(format!("st1 on {by}"), answers);
        }
        cluster.cut("n1");
        cluster.run(200_000);
        let told = cluster.trace.join("\n");
        assert_eq!(cluster.hosts["n1"].is_powered, is_on);
        let gives_up = told.matches("Could not power on n1 with st1.").count();
        assert_eq!(gives_up, usize::from(!is_on));
    }
}

#[test]
fn a_new_leader_sends_no_command_to_a_machine_that_reads_on() {
    let mut cluster = super::attempts::three("");
    cluster.cut("n1");
    cluster.run(5_000);
    cluster.trace.clear();
    cluster.elect_node("w");
    cluster.run(100_000);
    let told = cluster.trace.join("\n");
    assert_eq!(told.matches("st1 power-status").count(), 1);
    assert!(!told.contains("st1 on "));
}

/// Seed 103611: the board had reported a failure, and switched the machine off after it was on again.
#[test]
fn a_machine_is_read_again_after_an_off_that_failed() {
    let mut cluster = super::attempts::three("");
    cluster.scripted.insert("st1 off n2".to_owned(), [1].into());
    cluster.cut("n1");
    cluster.run(4_000);
    assert_eq!(cluster.count("st1 on n2"), 1);
    cluster.cut("n1");
    cluster.run(20_000);
    assert_eq!(cluster.count("st1 on n2"), 2);
}
