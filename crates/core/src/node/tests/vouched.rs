//! An operator confirms that a machine is off while a device is at work on it. The command is ended; the device may carry it out all
//! the same, after the one that switches on.

use super::fencing::{presence, with};
use super::*;
use crate::api::admin::{FenceAction, Switch};
use crate::state::Presence;

const OUTLETS: &str = "fencing_topology n1: left,right\n";

/// n2 leads and has n1 switched off by a slow device when an operator confirms that it is off.
fn vouched(topology: &str, slow: &str) -> Cluster {
    let mut cluster = with(topology);
    cluster.slow.insert(slow.to_owned(), 50_000);
    cluster.cut("n1");
    cluster.run(3_000);
    let request = Request::confirm_fenced("n1".into(), "ann".to_owned());
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(1_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    cluster
}

/// Seed 1798137419678, of one outlet.
#[test]
fn what_an_ended_command_has_switched_off_all_the_same_is_switched_on_again() {
    let mut cluster = vouched("fencing_topology n1: ipmi\n", "ipmi off");
    assert_eq!(cluster.count("ipmi on n2"), 1, "at once");
    // It was off again before it had started.
    cluster.cut("n1");
    cluster.comes_back = true;
    cluster.run(70_000);
    assert_eq!(cluster.count("ipmi on n2"), 2);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
}

/// Seed 1798137419678: it ran on one outlet from then on, and nobody was told.
#[test]
fn who_is_back_since_gets_all_its_outlets_whoever_leads() {
    let mut cluster = vouched(OUTLETS, "right off");
    cluster.elect_node("w");
    cluster.kill_daemon("n2");
    cluster.run(5_000);
    let by_w = |cluster: &Cluster| ["left on w", "right on w"].map(|what| cluster.count(what));
    assert_eq!(by_w(&cluster), [0, 0], "somebody may be at work on it");
    cluster.power_on("n1");
    cluster.run(5_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
    assert_eq!(by_w(&cluster), [0, 0], "both read on");
    // The ended command acts after all.
    cluster
        .switches
        .insert(("right".to_owned(), "n1".to_owned()), false);
    cluster.run(60_000);
    assert_eq!(by_w(&cluster), [0, 1]);
}

/// Whoever led before goes by what the log says since.
#[test]
fn whom_an_operator_has_switched_off_since_stays_off() {
    let mut cluster = vouched("fencing_topology n1: ipmi\n", "ipmi off");
    cluster.slow.clear();
    cluster.comes_back = true;
    cluster.power_on("n1");
    cluster.run(2_000);
    cluster.elect_node("w");
    cluster.run(1_000);
    let before = cluster.count("ipmi on n2") + cluster.count("ipmi on w");
    cluster.ask("w", super::attempts::fence("n1", FenceAction::Off));
    cluster.run(90_000);
    let after = cluster.count("ipmi on n2") + cluster.count("ipmi on w");
    assert_eq!(after, before);
    assert!(!cluster.hosts["n1"].is_powered);
}

/// The next leader looked while one of two outlets was stopped, and never looked at that one again.
#[test]
fn an_outlet_that_was_stopped_is_switched_on_when_it_can() {
    let mut cluster = with(OUTLETS);
    cluster.comes_back = true;
    for outlet in ["left on", "right on"] {
        cluster.slow.insert(outlet.to_owned(), 2_000);
    }
    cluster.cut("n1");
    cluster.run(1_500);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    let right = |cluster: &mut Cluster, switch| {
        let leader = cluster.leader.clone().expect("it has one");
        let request = Request::Run {
            resource: "right".to_owned(),
            switch,
            who: "ann".to_owned(),
        };
        let done = cluster.ask(&leader, request);
        assert!(matches!(done, Some(Response::Done { .. })), "{done:?}");
    };
    right(&mut cluster, Switch::Off);
    cluster.cut("n2");
    cluster.run(10_000);
    // Whoever may run the device does.
    let asked = |cluster: &Cluster| {
        ["left on", "right on"].map(|what| {
            let by = |node| cluster.count(&format!("{what} {node}"));
            by("n1") + by("n2") + by("w")
        })
    };
    assert_eq!(asked(&cluster), [1, 0]);
    right(&mut cluster, Switch::On);
    cluster.run(10_000);
    assert_eq!(asked(&cluster), [1, 1]);
}
