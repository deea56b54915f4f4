//! Hands off: nobody is fenced and nothing is stopped, whoever falls silent.

use super::attempts::fence;
use super::fencing::{offs, waits_for_delay};
use super::finds::loses_quorum;
use super::*;
use crate::api::admin::{Access, FenceAction, Lifetime, Switch};
use crate::engine::{Blocked, PairFencing};

/// What an agent answers whose program is not there.
const NOT_INSTALLED: i32 = 5;
/// What one answers that refuses its parameters there.
const INVALID: i32 = 2;

const GROUP: &str = "\
# the shop's database
primitive fs ocf:heartbeat:Filesystem op monitor interval=10s
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
group all fs db
";

/// Says it, and gives what the operator is told.
fn maintenance(cluster: &mut Cluster, switch: Switch, node: Option<&str>) -> String {
    let request = Request::Maintenance {
        node: node.map(NodeName::from),
        switch,
        who: "root".to_owned(),
    };
    let reply = cluster.ask("n2", request);
    let Some(Response::Done { text, .. }) = reply else {
        panic!("{reply:?}");
    };
    text
}

fn fencings(cluster: &Cluster) -> usize {
    let is_off = |line: &&String| line.contains(" off n") || line.contains(" off w");
    cluster.trace.iter().filter(is_off).count()
}

fn pair_fencing(cluster: &Cluster, node: &str) -> PairFencing {
    let node = cluster.hosts[node].node.as_ref().expect("it lives");
    node.settings.pair_fencing
}

fn is_replaceable(cluster: &Cluster, node: &str) -> bool {
    let node = cluster.hosts[node].node.as_ref().expect("it lives");
    node.settings.is_replaceable
}

/// The verb set an attribute of each node, and a group around its primitives counted as managed all the same.
#[test]
fn with_three_voters_nobody_is_fenced_before_the_maintenance_ends() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], GROUP);
    cluster.run(1_000);
    cluster.elect_node("n2");
    maintenance(&mut cluster, Switch::On, None);
    cluster.run(1_000);
    cluster.cut("n1");
    cluster.run(120_000);
    assert_eq!(fencings(&cluster), 0);
    assert!(cluster.active_on("n2").is_empty());
    maintenance(&mut cluster, Switch::Off, None);
    cluster.run(10_000);
    assert!(cluster.position("st1 off n2") < cluster.position("fs start n2"));
    assert_eq!(cluster.active_on("n2"), ["db", "fs"]);
}

/// Seed 1798135080561: its fence device was to wait for some seconds, in which a maintenance began.
#[test]
fn a_fencing_that_was_decided_before_does_not_begin() {
    let mut cluster = waits_for_delay();
    maintenance(&mut cluster, Switch::On, None);
    cluster.run(20_000);
    assert_eq!(offs(&cluster, "ipmi"), 0);
    maintenance(&mut cluster, Switch::Off, None);
    cluster.run(10_000);
    assert_eq!(offs(&cluster, "ipmi"), 1);
}

/// Whose disk hangs ends for the sake of the others: only where they go on with what it runs.
#[test]
fn nobody_counts_on_others_that_must_leave_it_alone() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], GROUP);
    cluster.run(1_000);
    cluster.elect_node("n2");
    assert!(is_replaceable(&cluster, "n1"));
    assert!(!is_replaceable(&cluster, "w"), "no device is for it");
    maintenance(&mut cluster, Switch::On, None);
    cluster.run(1_000);
    assert!(!is_replaceable(&cluster, "n1"));
}

/// Who is only kept from its storage runs on: that never counts for the quorum of a pair.
#[test]
fn of_a_pair_nobody_counts_on_a_device_that_leaves_the_power_on() {
    let san = "primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing\n";
    let board = "primitive st1 stonith:external/ipmi params hostname=n1\n";
    let mut cluster = Cluster::new(&["n1", "n2"], &format!("{san}{board}"));
    cluster.run(1_000);
    assert_eq!(pair_fencing(&cluster, "n1"), PairFencing::NoDevice);
    assert_eq!(pair_fencing(&cluster, "n2"), PairFencing::Allowed);
    assert!(is_replaceable(&cluster, "n1"));
    assert!(!is_replaceable(&cluster, "n2"));
    let mut three = Cluster::new(&["n1", "n2", "w"], san);
    three.run(1_000);
    assert!(is_replaceable(&three, "n2"), "a majority goes on");
}

#[test]
fn it_stands_in_the_configuration_and_its_end_says_what_still_rests() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], GROUP);
    cluster.run(1_000);
    let revision = cluster.state().document.revision;
    maintenance(&mut cluster, Switch::On, None);
    let document = &cluster.state().document;
    assert_eq!(document.revision, revision + 1);
    assert!(document.text.starts_with(GROUP), "{}", document.text);
    assert!(
        document.text.contains("maintenance-mode=true"),
        "{}",
        document.text
    );
    let told = maintenance(&mut cluster, Switch::On, None);
    assert!(told.starts_with("nothing changed"), "{told}");

    maintenance(&mut cluster, Switch::On, Some("n1"));
    let told = maintenance(&mut cluster, Switch::Off, Some("n1"));
    assert!(told.contains("the whole cluster is still"), "{told}");
    maintenance(&mut cluster, Switch::On, Some("n1"));
    let told = maintenance(&mut cluster, Switch::Off, None);
    assert!(told.contains("quorate maintenance off n1"), "{told}");
    assert_eq!(cluster.state().option("maintenance-mode"), Some("false"));
    let told = maintenance(&mut cluster, Switch::Off, Some("n1"));
    assert!(told.ends_with("managed again"), "{told}");
}

/// A server that had just been started took its old state for the present one, and confirmed a maintenance that was over.
#[test]
fn who_is_behind_does_not_say_that_it_is_so_already() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], GROUP);
    cluster.run(1_000);
    maintenance(&mut cluster, Switch::On, None);
    cluster.cut_off.insert("n2".to_owned());
    let request = Request::Maintenance {
        node: None,
        switch: Switch::Off,
        who: "root".to_owned(),
    };
    cluster.ask("n1", request);
    assert_eq!(cluster.state().option("maintenance-mode"), Some("false"));
    cluster.cut_off.clear();
    let told = maintenance(&mut cluster, Switch::On, None);
    assert!(told.starts_with("the cluster is in maintenance"), "{told}");
    assert_eq!(cluster.state().option("maintenance-mode"), Some("true"));
}

/// An imported configuration has it in the node's statement: the end took back an attribute that was not there.
#[test]
fn the_maintenance_that_a_nodes_statement_has_is_ended_as_well() {
    let text = format!("node n1 attributes maintenance=on\n{GROUP}location here all 100: n1\n");
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.run(1_000);
    assert!(cluster.active_on("n1").is_empty());
    let delete = |name: &str| Request::Attribute {
        node: "n1".into(),
        name: name.to_owned(),
        access: Access::Delete,
        lifetime: Lifetime::Forever,
        who: "root".to_owned(),
    };
    let reply = cluster.ask("n2", delete("maintenance"));
    let is_refused =
        matches!(&reply, Some(Response::Refused { help, .. }) if help.contains("quorate edit"));
    assert!(is_refused, "{reply:?}");
    maintenance(&mut cluster, Switch::Off, Some("n1"));
    cluster.run(10_000);
    assert_eq!(cluster.active_on("n1"), ["db", "fs"]);
    let rest = maintenance(&mut cluster, Switch::Off, None);
    assert!(
        rest.ends_with("the cluster is not in maintenance"),
        "{rest}"
    );
}

/// Only plans went by it: the watchdog reset a host that was left alone.
#[test]
fn no_maintenance_is_taken_that_ends_with_a_boot() {
    let mut cluster = super::handiwork::running(GROUP);
    let request = Request::Attribute {
        node: "n1".into(),
        name: "maintenance".to_owned(),
        access: Access::Set("true".to_owned()),
        lifetime: Lifetime::Reboot,
        who: "root".to_owned(),
    };
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Refused { .. })), "{reply:?}");
}

/// The switch that carries the heartbeats is rebooted; one of the two had the other one powered off.
#[test]
fn in_a_pair_nobody_is_fenced_and_what_runs_goes_on() {
    let mut cluster = Cluster::new(&["n1", "n2"], GROUP);
    cluster.run(1_000);
    assert_eq!(pair_fencing(&cluster, "n1"), PairFencing::Allowed);
    maintenance(&mut cluster, Switch::On, None);
    for node in ["n1", "n2"] {
        assert_eq!(pair_fencing(&cluster, node), PairFencing::Maintenance);
    }
    let since = Millis(cluster.now);
    cluster.inject("n1", contact("n2", ContactState::Lost { since }));
    loses_quorum(&mut cluster, "n1");
    cluster.run(120_000);
    assert_eq!(cluster.active_on("n1"), ["db", "fs"]);
    assert_eq!(fencings(&cluster), 0);
}

/// Without a quorum the maintenance cannot be ended; the operator's order is the way out, for this one loss.
#[test]
fn an_operator_has_the_lost_one_of_a_pair_powered_off_in_maintenance() {
    for action in [FenceAction::Reboot, FenceAction::Off] {
        powers_off_in_maintenance(action);
    }
}

fn powers_off_in_maintenance(action: FenceAction) {
    let mut cluster = Cluster::new(&["n1", "n2"], GROUP);
    cluster.run(1_000);
    maintenance(&mut cluster, Switch::On, None);
    cluster.cut("n2");
    cluster.run(2_000);
    loses_quorum(&mut cluster, "n1");
    let request = fence("n2", action);
    // An election is under way, nothing more.
    let reply = cluster.ask("n1", request.clone());
    assert!(matches!(reply, Some(Response::Refused { .. })), "{reply:?}");
    let why = "the cluster is in maintenance".to_owned();
    let peer = NodeName::from("n2");
    let blocked = vec![Blocked::NotEligible { peer, why }];
    cluster.inject("n1", EngineOutput::Blocked(blocked));
    assert_eq!(cluster.ask("n1", request), None);
    assert_eq!(pair_fencing(&cluster, "n1"), PairFencing::Ordered);
    let request = EngineOutput::PairFence {
        request: crate::base::ids::PairRequest(1),
        target: "n2".into(),
        boot: Boot(1),
        episode: 1,
    };
    cluster.inject("n1", request);
    cluster.run(5_000);
    let told = cluster.trace.join("\n");
    assert_eq!(cluster.count("verdict true"), 1);
    let cause = crate::api::reason::FenceCause::Requested { who: "ann".into() };
    assert!(told.contains(&cause.to_string()));
    let reply = cluster.replies.pop_back();
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    assert_eq!(pair_fencing(&cluster, "n1"), PairFencing::Maintenance);
}

#[test]
fn a_pair_whose_fencing_is_switched_off_fences_nobody() {
    let mut cluster = Cluster::new(&["n1", "n2"], GROUP);
    cluster.run(1_000);
    let request = applying(format!("{GROUP}property stonith-enabled=false\n"), "root");
    let reply = cluster.ask("n1", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    assert_eq!(pair_fencing(&cluster, "n1"), PairFencing::Disabled);
}

/// Its package was removed in maintenance. Agents look for the program first: that it is gone is no proof that no process of it runs.
#[test]
fn what_is_not_installed_any_more_where_it_ran_starts_elsewhere_when_that_is_settled() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
";
    for is_fenced in [false, true] {
        let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
        cluster.run(1_000);
        cluster.elect_node("n2");
        maintenance(&mut cluster, Switch::On, None);
        let looks = VecDeque::from(vec![NOT_INSTALLED; 100]);
        cluster.scripted.insert("db monitor n1".to_owned(), looks);
        maintenance(&mut cluster, Switch::Off, None);
        cluster.run(5_000);
        let number = cluster.state().next_transition;
        cluster.run(60_000);
        // The harness ends the test if the database is active twice.
        assert_eq!(cluster.active_on("n1"), ["db"]);
        assert_eq!(
            cluster.state().next_transition,
            number,
            "it goes on in vain"
        );
        let last = cluster.state().ledger.back().expect("a decision");
        let mut blocked = last.blocked.iter();
        let way_out = |way_out: &str| {
            way_out.contains("quorate reprobe n1") && way_out.contains("quorate fence n1")
        };
        assert!(
            blocked.any(|(what, _, out)| what == "db" && way_out(out)),
            "{last:?}"
        );

        if is_fenced {
            cluster.ask("n2", super::attempts::fence("n1", FenceAction::Reboot));
        } else {
            cluster.scripted.clear();
            cluster.hosts.get_mut("n1").expect("n1").active.clear();
            let (node, who) = (Some("n1".into()), String::new());
            cluster.ask("n2", Request::Reprobe { node, who });
        }
        cluster.run(10_000);
        let places = ["n1", "n2"].map(|node| cluster.active_on(node));
        let expected: [&[&str]; 2] = match is_fenced {
            true => [&[], &["db"]],
            false => [&["db"], &[]],
        };
        assert_eq!(places, expected);
    }
}

/// Seed 1798223210661: its failure passed for a monitor that runs. That was cancelled again and again, until the leader paused.
#[test]
fn a_monitor_that_has_failed_is_cancelled_once_and_begun_again() {
    let text = "primitive db ocf:sim:Database op monitor interval=10s on-fail=ignore\n\
                location here db inf: n1\nproperty stonith-enabled=false\n";
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], text);
    cluster.run(1_000);
    let fails = [1; 2].into();
    cluster.scripted.insert("db monitor n1".to_owned(), fails);
    cluster.run(10_000);
    let before = cluster.state().next_transition;
    for (switch, monitors) in [(Switch::On, 0), (Switch::Off, 1)] {
        let request = Request::Maintenance {
            node: Some("n1".into()),
            switch,
            who: "root".to_owned(),
        };
        cluster.ask("n1", request);
        cluster.run(1_000);
        let remembered = cluster.hosts["n1"].tmpfs.keys();
        let running = remembered.filter(|key| key.starts_with("monitor/"));
        assert_eq!(running.count(), monitors);
    }
    assert!(cluster.state().next_transition < before + 8);
}

/// A probe that says "invalid parameters" where nothing ever ran: a file of the service lies on a disk that is not mounted there.
#[test]
fn who_cannot_look_for_what_it_never_ran_keeps_nobody_from_starting_it() {
    for answer in [NOT_INSTALLED, INVALID] {
        let text = "primitive db ocf:heartbeat:mysql\nproperty stonith-enabled=false\n";
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], "property stonith-enabled=false\n");
        cluster.run(1_000);
        cluster
            .scripted
            .insert("db monitor n2".to_owned(), [answer; 9].into());
        super::unfenced::applies(&mut cluster, text);
        cluster.run(5_000);
        assert_eq!(cluster.active_on("n1"), ["db"], "{answer}");
    }
}

/// No node is lost, so that no fencing helps.
#[test]
fn nothing_is_promoted_beside_a_promoted_instance_that_nobody_can_look_at() {
    for answer in [NOT_INSTALLED, INVALID] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], super::unfenced::PROMOTED);
        cluster.run(3_000);
        cluster.elect_node("n2");
        maintenance(&mut cluster, Switch::On, None);
        cluster
            .scripted
            .insert("web monitor n1".to_owned(), [answer; 99].into());
        maintenance(&mut cluster, Switch::Off, None);
        cluster.run(60_000);
        let promotions = ["n1", "n2"].map(|node| cluster.count(&format!("web promote {node}")));
        assert_eq!(promotions, [1, 0], "{answer}");
    }
}

/// The node stops nothing that it cannot look at, whatever an operator has had forgotten before it was missed.
#[test]
fn what_is_not_installed_is_not_taken_to_stop_when_its_node_is_cut_off() {
    for has_heard in [false, true] {
        is_cut_off_with_what_is_not_installed(has_heard);
    }
}

fn is_cut_off_with_what_is_not_installed(has_heard: bool) {
    let text = "primitive db ocf:heartbeat:mysql op monitor interval=10s\nproperty stonith-enabled=false\n";
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], text);
    cluster.run(1_000);
    cluster.elect_node("n2");
    maintenance(&mut cluster, Switch::On, None);
    for action in ["monitor", "stop"] {
        cluster
            .scripted
            .insert(format!("db {action} n1"), [NOT_INSTALLED; 999].into());
    }
    maintenance(&mut cluster, Switch::Off, None);
    cluster.run(5_000);
    if !has_heard {
        super::unfenced::hears_no_more(&mut cluster, "n1");
    }
    cluster.lost_orders.insert("db monitor n1".to_owned());
    let (node, who) = (Some("n1".into()), String::new());
    cluster.ask("n2", Request::Reprobe { node, who });
    if has_heard {
        super::unfenced::hears_no_more(&mut cluster, "n1");
    }
    super::unfenced::is_lost(&mut cluster, "n1");
    // The harness ends the test if the database is active twice.
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    assert_eq!(
        cluster.count("db start n2") + cluster.count("db start n3"),
        0
    );
}
