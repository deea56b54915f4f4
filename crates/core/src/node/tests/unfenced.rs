//! Where no device ends a lost node, it has to make an end of what it runs by itself, and the others must know whether it does.

use super::finds::{GROUP, silent};
use super::*;
use crate::api::admin::Switch;
use crate::state::Presence;

const ALL: [&str; 3] = ["address", "db", "fs"];

/// Three nodes without fencing; n1 runs the group, n2 leads.
pub(super) fn with(more: &str) -> Cluster {
    let text = format!("{GROUP}property stonith-enabled=false {more}\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ALL);
    cluster
}

/// The others hear nothing of it, and it gets no lease.
pub(super) fn is_lost(cluster: &mut Cluster, node: &str) {
    silent(cluster, node);
    cluster.engine_of(node).has_lease = false;
    cluster.step(node, Event::Tick);
}

/// It is cut off, and the leader knows what it has heard. Without that it counts as having heard nothing since it booted.
pub(super) fn hears_no_more(cluster: &mut Cluster, node: &str) {
    let heard = cluster.state().applied;
    cluster.engine_of("n2").applied.insert(node.into(), heard);
    cluster.cut_off.insert(node.to_owned());
}

pub(super) fn maintenance(cluster: &mut Cluster, switch: Switch) {
    let request = Request::Maintenance {
        node: None,
        switch,
        who: "root".to_owned(),
    };
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// Its answers came too late, and the leader gave it up; it heard the leader all the time, stopped nothing, and had a second owner beside
/// it. Nor may a policy that counts on fencing keep it from stopping.
#[test]
pub(super) fn who_hears_a_leader_that_does_not_hear_it_stops_what_it_runs() {
    for policy in ["stop", "freeze", "ignore", "demote"] {
        let mut cluster = with(&format!("no-quorum-policy={policy}"));
        is_lost(&mut cluster, "n1");
        cluster.run(400_000);
        assert!(cluster.active_on("n1").is_empty(), "{policy}");
        assert_eq!(cluster.active_on("n2"), ALL, "{policy}");
    }
}

/// A switch is replaced in a maintenance, and the maintenance ends before the last cable is back.
fn cut_off_in_maintenance() -> Cluster {
    let mut cluster = with("");
    maintenance(&mut cluster, Switch::On);
    cluster.cut_off.insert("n1".to_owned());
    is_lost(&mut cluster, "n1");
    cluster.run(100_000);
    maintenance(&mut cluster, Switch::Off);
    cluster.run(400_000);
    cluster
}

#[test]
pub(super) fn what_was_cut_off_in_maintenance_starts_nowhere_else_until_somebody_vouches() {
    let mut cluster = cut_off_in_maintenance();
    assert_eq!(cluster.active_on("n1"), ALL);
    assert_eq!(cluster.count("fs start n2"), 0);
    let last = cluster.state().ledger.back().expect("a decision");
    let mut blocked = last.blocked.iter();
    assert!(
        blocked.any(|(_, _, way_out)| way_out.contains("quorate fence confirm n1")),
        "{last:?}"
    );
    cluster.cut("n1");
    let request = Request::confirm_fenced("n1".into(), "root".to_owned());
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n2"), ALL);
}

#[test]
fn what_was_cut_off_in_maintenance_is_looked_after_again_when_its_node_is_back() {
    let mut cluster = cut_off_in_maintenance();
    cluster.cut_off.clear();
    cluster.engine_of("n1").has_lease = true;
    cluster.catch_up("n1");
    super::finds::answers(&mut cluster, "n1");
    let looks = cluster.count("db monitor n1");
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ALL);
    assert_eq!(cluster.count("db start n1"), 1);
    assert!(cluster.count("db monitor n1") > looks);
    // From now on it is watched, and what dies there is started again.
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].presence,
        Presence::Online
    );
}

/// It was reset in the middle of the maintenance, since its lease had ended.
#[test]
pub(super) fn a_watchdog_resets_nobody_in_maintenance() {
    let text = format!("{NO_DEVICES}\nprimitive db ocf:sim:Database op monitor interval=10s\n");
    for is_resting in [true, false] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
        cluster.run(3_000);
        cluster.elect_node("n2");
        cluster.run(1_000);
        assert_eq!(cluster.active_on("n1"), ["db"]);
        if is_resting {
            maintenance(&mut cluster, Switch::On);
        }
        cluster.cut_off.insert("n1".to_owned());
        is_lost(&mut cluster, "n1");
        cluster.run(800);
        let is_fed = cluster.fed_until["n1"] >= cluster.now;
        assert_eq!(is_fed, is_resting);
        cluster.run(30_000);
        assert_eq!(cluster.active_on("n1") == ["db"], is_resting);
        // Nobody counts on a reset that does not come.
        assert_eq!(cluster.count("db start n2"), usize::from(!is_resting));
    }
}

/// Lowered while a node was away: that one goes by what it heard last.
#[test]
fn a_shorter_detection_time_holds_for_nobody_who_has_not_heard_of_it() {
    let mut cluster = with("detection-time=10s");
    for stop in ["db stop", "address stop", "fs stop"] {
        cluster.slow.insert(stop.to_owned(), 19_000);
    }
    cluster.cut_off.insert("n1".to_owned());
    is_lost(&mut cluster, "n1");
    cluster.run(12_000);
    let request = applying(
        format!("{GROUP}property stonith-enabled=false detection-time=1s\n"),
        "root",
    );
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n2"), ALL);
}

const TWO: &str = "\
primitive db ocf:sim:Database op monitor interval=10s
primitive fs ocf:sim:Mount op monitor interval=10s
location db-on-n1 db 100: n1
location fs-on-n1 fs 100: n1
";

/// No device in either: fencing is switched off, or watchdogs are counted on.
const UNFENCED: [&str; 2] = ["property stonith-enabled=false\n", "# no devices\n"];

pub(super) fn applies(cluster: &mut Cluster, text: &str) {
    let request = applying(text, "root");
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(100);
}

pub(super) fn confirms(cluster: &mut Cluster, node: &str) -> Option<Response> {
    let request = Request::confirm_fenced(node.into(), "root".to_owned());
    let reply = cluster.ask("n2", request);
    cluster.run(5_000);
    reply
}

/// n1 runs both, n2 leads.
fn with_two(text: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], text);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ["db", "fs"]);
    cluster
}

/// What runs on the two that were not cut off.
pub(super) fn elsewhere(cluster: &Cluster) -> Vec<&str> {
    let mut active = cluster.active_on("n2");
    active.extend(cluster.active_on("n3"));
    active.sort_unstable();
    active
}

/// An operator works on the database; its node is cut off, and he ends his work before it is back.
fn left_alone_beside_another(more: &str) -> Cluster {
    let text = format!("{TWO}{more}");
    let mut cluster = with_two(&text);
    let unmanaged = text.replace(
        "op monitor interval=10s\nprimitive fs",
        "meta is-managed=false op monitor interval=10s\nprimitive fs",
    );
    assert_ne!(text, unmanaged);
    applies(&mut cluster, &unmanaged);
    cluster.cut_off.insert("n1".to_owned());
    is_lost(&mut cluster, "n1");
    cluster.run(400_000);
    let told = cluster.trace.join("\n");
    assert_eq!(cluster.active_on("n1"), ["db"], "{more}{told}");
    assert_eq!(elsewhere(&cluster), ["fs"], "{more}{told}");
    applies(&mut cluster, &text);
    cluster.run(100_000);
    cluster
}

/// It was released with what the node had stopped, and started on a second one.
#[test]
pub(super) fn what_was_left_alone_on_a_lost_node_starts_nowhere_else_though_the_rest_does() {
    for more in UNFENCED {
        let mut cluster = left_alone_beside_another(more);
        assert_eq!(cluster.count("db start n2"), 0, "{more}");
        let last = cluster.state().ledger.back().expect("a decision");
        let mut blocked = last.blocked.iter();
        let is_told = blocked
            .any(|(what, _, way_out)| what == "db" && way_out.contains("quorate fence confirm n1"));
        assert!(is_told, "{last:?}");
        cluster.cut("n1");
        let reply = confirms(&mut cluster, "n1");
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        assert_eq!(elsewhere(&cluster), ["db", "fs"], "{more}");
    }
}

#[test]
fn what_was_left_alone_on_a_lost_node_is_looked_after_again_when_that_is_back() {
    for more in UNFENCED {
        for is_rebooted in [false, true] {
            let mut cluster = left_alone_beside_another(more);
            cluster.cut_off.clear();
            if is_rebooted {
                cluster.cut("n1");
                cluster.power_on("n1");
            } else {
                cluster.engine_of("n1").has_lease = true;
                cluster.catch_up("n1");
                super::finds::answers(&mut cluster, "n1");
            }
            cluster.run(20_000);
            let told = cluster.trace.join("\n");
            let starts = 1 + usize::from(is_rebooted);
            let starts_on = |node| cluster.count(&format!("db start {node}"));
            let all: usize = ["n1", "n2", "n3"].map(starts_on).iter().sum();
            assert_eq!(all, starts, "{more}{told}");
            assert_eq!(cluster.state().holders["db"].len(), 1, "{more}{told}");
        }
    }
}

pub(super) const PROMOTED: &str = "\
primitive web ocf:sim:Process
primitive fs ocf:sim:Mount op monitor interval=10s
clone web-clone web meta promotable=true
location fs-on-n1 fs 100: n1
location web-promoted-n1 web-clone role=Promoted 100: n1
location web-promoted-n2 web-clone role=Promoted 50: n2
property stonith-enabled=false
";

/// The history alone says that an instance is promoted there, and nobody can look.
#[test]
fn a_cleanup_while_a_node_is_away_promotes_nothing_beside_what_it_was_to_leave_alone() {
    let who = String::new;
    let cleanup = Request::Cleanup {
        resource: Some("web-clone".to_owned()),
        node: None,
        who: who(),
    };
    let reprobe = Request::Reprobe {
        node: None,
        who: who(),
    };
    for request in [cleanup, reprobe] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], PROMOTED);
        cluster.run(3_000);
        cluster.elect_node("n2");
        cluster.run(1_000);
        assert_eq!(cluster.count("web promote n1"), 1);
        let unmanaged = PROMOTED.replace("Process", "Process meta is-managed=false");
        applies(&mut cluster, &unmanaged);
        cluster.cut_off.insert("n1".to_owned());
        is_lost(&mut cluster, "n1");
        cluster.run(400_000);
        assert_eq!(cluster.active_on("n1"), ["web"]);
        // That it is said in so many words does not count more than that nobody can look.
        applies(
            &mut cluster,
            &unmanaged.replace("is-managed=false", "is-managed=true"),
        );
        let reply = cluster.ask("n2", request);
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        cluster.run(100_000);
        assert_eq!(cluster.count("web promote n2"), 0);
        cluster.cut("n1");
        let reply = confirms(&mut cluster, "n1");
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        assert_eq!(cluster.count("web promote n2"), 1);
    }
}

/// It was cut off already, and not missed yet, when its history was forgotten: nobody can tell any more that it is not promoted there.
#[test]
fn a_cleanup_just_before_a_node_is_missed_promotes_nothing_beside_what_it_leaves_alone() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], PROMOTED);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    let unmanaged = PROMOTED.replace("Process", "Process meta is-managed=false");
    applies(&mut cluster, &unmanaged);
    cluster.cut_off.insert("n1".to_owned());
    let (node, who) = (None, String::new());
    cluster.ask("n2", Request::Reprobe { node, who });
    is_lost(&mut cluster, "n1");
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), ["web"]);
    applies(&mut cluster, PROMOTED);
    cluster.run(100_000);
    assert_eq!(cluster.count("web promote n2"), 0);
    cluster.cut("n1");
    confirms(&mut cluster, "n1");
    assert_eq!(cluster.count("web promote n2"), 1);
}

/// The log has the intent only, and the history says that it was started.
#[test]
fn a_promotion_whose_result_never_came_counts_where_it_is_left_alone() {
    let stay = PROMOTED.replace("promotable=true", "promotable=true target-role=Unpromoted");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &stay);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    cluster.slow.insert("web promote".to_owned(), 5_000);
    applies(&mut cluster, PROMOTED);
    applies(
        &mut cluster,
        &PROMOTED.replace("Process", "Process meta is-managed=false"),
    );
    assert_eq!(cluster.count("web promote n1"), 0);
    cluster.cut_off.insert("n1".to_owned());
    is_lost(&mut cluster, "n1");
    cluster.run(400_000);
    assert_eq!(cluster.count("web promote n1"), 1);
    applies(&mut cluster, PROMOTED);
    cluster.run(100_000);
    assert_eq!(cluster.count("web promote n2"), 0);
}

/// The same configuration without the database.
fn without_db(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.contains("db"));
    lines.map(|line| format!("{line}\n")).collect()
}

/// Nobody looks for what is not configured: it ran on for ever, and its node could not leave.
#[test]
fn what_was_deleted_while_its_node_was_away_is_stopped_when_that_is_back() {
    for more in UNFENCED {
        let mut cluster = left_alone_beside_another(more);
        applies(&mut cluster, &without_db(&format!("{TWO}{more}")));
        cluster.cut_off.clear();
        cluster.engine_of("n1").has_lease = true;
        cluster.catch_up("n1");
        super::finds::answers(&mut cluster, "n1");
        cluster.run(20_000);
        let told = cluster.trace.join("\n");
        assert_eq!(cluster.count("db stop n1"), 1, "{more}{told}");
        assert!(!cluster.state().holders.contains_key("db"), "{more}{told}");
    }
}

#[test]
fn what_was_deleted_is_stopped_though_its_history_is_cleaned_up() {
    let text = format!("{TWO}property stonith-enabled=false\n");
    let deleted = without_db(&text);
    for has_failed in [true, false] {
        let mut cluster = with_two(&text);
        let who = String::new();
        let request = if has_failed {
            let fails = [1; 100].into();
            cluster.scripted.insert("db stop n1".to_owned(), fails);
            applies(&mut cluster, &deleted);
            Request::Cleanup {
                resource: None,
                node: None,
                who,
            }
        } else {
            let resting = format!("{deleted}property maintenance-mode=true\n");
            applies(&mut cluster, &resting);
            Request::Reprobe { node: None, who }
        };
        cluster.run(5_000);
        assert_eq!(cluster.active_on("n1"), ["db", "fs"]);
        cluster.scripted.clear();
        let reply = cluster.ask("n2", request);
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        cluster.run(5_000);
        if !has_failed {
            applies(&mut cluster, &deleted);
        }
        cluster.run(20_000);
        assert_eq!(cluster.active_on("n1"), ["fs"]);
        assert!(!cluster.state().holders.contains_key("db"));
    }
}

/// The operator ended his work while the node was silent already, and not yet lost: it had not heard of that.
#[test]
pub(super) fn whose_rest_ended_while_it_was_silent_leaves_alone_what_it_did_before() {
    let own = "primitive db ocf:sim:Database meta is-managed=false op monitor interval=10s\n";
    let of_template = "rsc_template rest ocf:sim:Database meta maintenance=true\nprimitive db @rest op monitor interval=10s\n";
    let managed = "primitive db ocf:sim:Database op monitor interval=10s\n";
    let of_node = "node n1 attributes maintenance=on\n";
    let quiet = [
        (own.to_owned(), ["fs"].as_slice()),
        (of_template.to_owned(), &["fs"]),
        (format!("{of_node}{managed}"), &[]),
    ];
    for more in UNFENCED {
        for (resting, recovered) in &quiet {
            let text = format!("{TWO}{more}");
            let mut cluster = with_two(&text);
            applies(&mut cluster, &text.replace(managed, resting));
            let heard = cluster.state().applied;
            cluster.cut_off.insert("n1".to_owned());
            cluster.engine_of("n2").applied.insert("n1".into(), heard);
            applies(&mut cluster, &text);
            is_lost(&mut cluster, "n1");
            cluster.run(400_000);
            let told = cluster.trace.join("\n");
            assert_eq!(elsewhere(&cluster), *recovered, "{resting}{more}{told}");
        }
    }
}

/// It was given up while the database was left alone, and is back after that has ended. Returns the last entry before its return.
fn back_after_a_rest(more: &str) -> (Cluster, LogIndex) {
    let text = format!("{TWO}{more}");
    let mut cluster = with_two(&text);
    applies(
        &mut cluster,
        &text.replace("sim:Database", "sim:Database meta is-managed=false"),
    );
    hears_no_more(&mut cluster, "n1");
    is_lost(&mut cluster, "n1");
    cluster.run(100);
    applies(&mut cluster, &text);
    cluster.cut_off.clear();
    cluster.catch_up("n1");
    let before = cluster.state().applied;
    (cluster, before)
}

/// Seed 1798316685487: it had applied the end of the rest and not its own return, so it went by what was said at its first loss.
#[test]
fn who_is_lost_again_before_it_hears_of_its_return_goes_by_what_it_did_before() {
    LEVEL.set(Level::FIRST);
    for more in UNFENCED {
        for has_heard in [false, true] {
            let (mut cluster, before) = back_after_a_rest(more);
            cluster.engine_of("n1").has_lease = true;
            super::finds::answers(&mut cluster, "n1");
            cluster.run(1_000);
            let node = NodeName::from("n1");
            assert_eq!(cluster.state().nodes[&node].presence, Presence::Online);
            let back = cluster.state().nodes[&node].back_at;
            assert_eq!(cluster.count(&format!("n1 keeps entry {back}.")), 1);
            let heard = if has_heard { back } else { before };
            cluster.engine_of("n2").applied.insert(node, heard);
            cluster.cut_off.insert("n1".to_owned());
            is_lost(&mut cluster, "n1");
            cluster.run(400_000);
            let told = cluster.trace.join("\n");
            assert_eq!(
                elsewhere(&cluster).contains(&"db"),
                has_heard,
                "{more}{told}"
            );
        }
    }
}

/// Lowered after a node was cut off and before it was lost: that one had heard of no other time than the longer one.
#[test]
pub(super) fn a_shorter_detection_time_holds_for_nobody_who_was_cut_off_before() {
    let own = |ms: &str| format!("{TWO}property stonith-enabled=false {ms}\n");
    // More changes than are kept, and fewer.
    for changes in [1, 20] {
        let mut cluster = with_two(&own("detection-time=30s"));
        let heard = cluster.state().applied;
        cluster.cut_off.insert("n1".to_owned());
        cluster.engine_of("n2").applied.insert("n1".into(), heard);
        for number in 1..=changes {
            applies(&mut cluster, &own(&format!("detection-time={number}s")));
        }
        applies(&mut cluster, &own("detection-time=1s"));
        is_lost(&mut cluster, "n1");
        cluster.run(400_000);
        assert_eq!(elsewhere(&cluster), ["db", "fs"]);
    }
}

/// While he looked for the plug the machine booted, served, and was lost once more.
#[test]
fn an_operator_vouches_for_the_boot_that_he_was_shown() {
    let mut cluster = with_two(&format!("{TWO}# no devices\n"));
    let confirm = |boot| Request::ConfirmFenced {
        node: "n1".into(),
        who: "root".to_owned(),
        boot: Some(Boot(boot)),
    };
    cluster.cut("n1");
    cluster.run(2_000);
    cluster.power_on("n1");
    cluster.run(2_000);
    cluster.cut("n1");
    cluster.run(2_000);
    for asked in ["n2", "n3"] {
        let reply = cluster.ask(asked, confirm(1));
        assert!(
            reply.as_ref().and_then(Response::refusal)
                == Some(crate::api::reason::RefusalCode::NodeRebooted),
            "{reply:?}"
        );
    }
    let reply = cluster.ask("n3", confirm(2));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// Where the configuration has none each node goes by its own, which only that one knows.
#[test]
pub(super) fn a_lost_node_may_go_by_its_own_detection_time() {
    let mut cluster = with_two(&format!("{TWO}property stonith-enabled=false\n"));
    let node = NodeName::from("n1");
    assert_eq!(cluster.state().nodes[&node].own_detection_ms, DETECTION_MS);
    let short = format!("{TWO}property stonith-enabled=false detection-time=100ms\n");
    let heard = cluster.state().applied;
    cluster.cut_off.insert("n1".to_owned());
    cluster.engine_of("n2").applied.insert(node.clone(), heard);
    applies(&mut cluster, &short);
    is_lost(&mut cluster, "n1");
    cluster.run(100);
    assert_eq!(cluster.state().nodes[&node].detection_ms, DETECTION_MS);
}

/// Where a device would end it nobody counts on what it has heard: that is not worth a write.
#[test]
pub(super) fn the_end_of_a_maintenance_is_kept_where_nobody_fences() {
    let fenced = Cluster::new(&["n1", "n2", "w"], super::attempts::DATABASE);
    for (mut cluster, is_kept) in [(with(""), true), (fenced, false)] {
        cluster.run(1_000);
        maintenance(&mut cluster, Switch::On);
        maintenance(&mut cluster, Switch::Off);
        let end = cluster.state().changes.back().expect("just made").index;
        let kept = cluster.count(&format!("n1 keeps entry {end}."));
        assert_eq!(kept, usize::from(is_kept));
    }
}
