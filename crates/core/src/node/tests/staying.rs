//! Without fencing the others start what a lost node has had the time to stop. So it must stop that, whatever befalls it meanwhile, and what
//! it cannot or may not stop must start nowhere else. The harness fails on a second owner.

use super::finds::{GROUP, answers};
use super::unfenced::{applies, confirms, elsewhere, hears_no_more, is_lost, with};
use super::*;
use crate::api::admin::Switch;
use crate::base::seeded::{Bug, Careless};

pub(super) const UNFENCED: &str = "property stonith-enabled=false\n";
pub(super) const DB: &str = "primitive db ocf:sim:Database op monitor interval=10s\n";

/// n1 runs a file system, an address and a database, each by itself; n2 leads.
pub(super) fn apart(db: &str, more: &str) -> (Cluster, String) {
    let group = "group all fs address db\nlocation all-on-n1 all 100: n1\n";
    let places = "location fs-on-n1 fs 100: n1\nlocation address-on-n1 address 100: n1\nlocation db-on-n1 db 100: n1\n";
    let text = GROUP.replace(group, places).replace(DB, db) + more + UNFENCED;
    let mut cluster = with("");
    applies(&mut cluster, &text);
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    (cluster, text)
}

pub(super) fn is_cut_off(cluster: &mut Cluster) {
    cluster.cut_off.insert("n1".to_owned());
    is_lost(cluster, "n1");
}

/// What stays on n1 starts elsewhere when an operator has vouched for that, and the status says so until then.
#[track_caller]
fn stays_until_vouched(cluster: &mut Cluster, staying: &[&str]) {
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), staying);
    let last = cluster.state().ledger.back().expect("a decision");
    for id in ["address", "db", "fs"] {
        let stays = staying.contains(&id);
        assert_eq!(elsewhere(cluster).contains(&id), !stays, "{id}");
        let mut blocked = last.blocked.iter();
        let is_told = blocked.any(|(what, _, out)| what == id && out.contains("fence confirm n1"));
        assert_eq!(is_told, stays, "{id}: {last:?}");
    }
    cluster.cut("n1");
    confirms(cluster, "n1");
    assert!(elsewhere(cluster).contains(&"fs"));
}

/// The harness begins on 2023-11-14 at 22:30:00 UTC. What the rule had left alone started elsewhere in the moment in which it ended, and in
/// which the lost node began to stop it.
#[test]
pub(super) fn what_a_rule_leaves_alone_stays() {
    let windows = [
        "date lt \"2023-11-14 22:34:00Z\"",
        // It begins while the database is still being stopped.
        "date gt \"2023-11-14 22:30:10Z\"",
    ];
    for window in windows {
        let ruled = format!("meta rule {window} is-managed=false op monitor");
        let fs = "primitive fs ocf:sim:Mount op monitor";
        let (mut cluster, text) = apart(DB, "order fs-first Mandatory: fs db\n");
        let text = text.replace(fs, &fs.replace("op monitor", &ruled));
        applies(&mut cluster, &text);
        cluster.slow.insert("db stop".to_owned(), 15_000);
        cluster.slow.insert("fs stop".to_owned(), 15_000);
        is_cut_off(&mut cluster);
        cluster.run(400_000);
        assert!(!elsewhere(&cluster).contains(&"fs"), "{window}");
        assert!(cluster.state().holders.contains_key("fs"), "{window}");
    }
}

/// The node goes by the rule still.
#[test]
pub(super) fn what_a_rule_left_alone_stays_although_the_rule_is_taken_back_unheard() {
    let (mut cluster, text) = apart(DB, "");
    let ruled = "Mount meta rule date lt \"2030-01-01\" is-managed=false op";
    applies(&mut cluster, &text.replace("Mount op", ruled));
    hears_no_more(&mut cluster, "n1");
    applies(&mut cluster, &text);
    is_lost(&mut cluster, "n1");
    cluster.run(400_000);
    assert_eq!(cluster.active_on("n1"), ["fs"]);
    assert!(!elsewhere(&cluster).contains(&"fs"));
}

/// n1 is lost with a database that it has failed to stop, on top of its file system.
fn lost_after_a_failed_stop() -> (Cluster, String) {
    let (mut cluster, text) = apart(DB, "order fs-first Mandatory: fs db\n");
    let fails = [1; 100].into();
    cluster.scripted.insert("db stop n1".to_owned(), fails);
    applies(&mut cluster, &format!("{text}location away db -inf: n1\n"));
    cluster.run(5_000);
    is_cut_off(&mut cluster);
    (cluster, text)
}

/// The file system cannot be stopped under it. Both were started on a second node.
#[test]
pub(super) fn what_has_failed_to_stop_stays() {
    let (mut cluster, _) = lost_after_a_failed_stop();
    stays_until_vouched(&mut cluster, &["db", "fs"]);
}

/// Nobody else can know of that failure: it is no reason to leave the database running.
#[test]
fn what_fails_when_its_node_is_cut_off_is_stopped_although_it_is_to_be_blocked() {
    let blocks = DB.replace("interval=10s", "interval=100ms on-fail=block");
    let (mut cluster, _) = apart(&blocks, "");
    is_cut_off(&mut cluster);
    let fails = [1; 100].into();
    cluster.scripted.insert("db monitor n1".to_owned(), fails);
    stays_until_vouched(&mut cluster, &[]);
}

/// Each start of it waited anew for a leader.
#[test]
fn a_daemon_that_dies_again_and_again_stops_what_it_runs_in_time() {
    let mut cluster = with("");
    let known = cluster.hosts["n1"].applied;
    is_cut_off(&mut cluster);
    for _ in 0..400 {
        cluster.run(600);
        cluster.restart_cut_off("n1", known);
    }
    assert_eq!(elsewhere(&cluster), ["address", "db", "fs"]);
}

/// The entry that tells of the find was applied by the session before, and the disk did not know yet that it is committed.
#[test]
fn a_restarted_daemon_stops_what_it_had_found_running() {
    for without in [UNFENCED, NO_DEVICES] {
        let text = format!("primitive db ocf:sim:Database meta resource-stickiness=1\n{without}");
        let mut cluster = super::handiwork::running(without);
        let n1 = cluster.hosts.get_mut("n1").expect("n1");
        n1.active.insert("db".to_owned());
        let known = n1.applied + 1;
        applies(&mut cluster, &text);
        cluster.run(1_000);
        assert_eq!(cluster.state().held_by(&"n1".into()).count(), 1);
        is_cut_off(&mut cluster);
        cluster.restart_cut_off("n1", known);
        cluster.run(400_000);
        assert_eq!(elsewhere(&cluster), ["db"], "{without}");
    }
}

/// A standby's probe misses a file that lies on the shared disk. That would have had its watchdog reset it.
#[test]
fn a_restarted_daemon_does_not_hold_what_it_could_not_look_for() {
    let mut cluster = super::handiwork::running(NO_DEVICES);
    cluster
        .scripted
        .insert("db monitor n1".to_owned(), [2; 9].into());
    applies(&mut cluster, &format!("{DB}{NO_DEVICES}"));
    cluster.run(1_000);
    let known = cluster.hosts["n1"].applied;
    is_cut_off(&mut cluster);
    cluster.restart_cut_off("n1", known);
    let n1 = cluster.hosts["n1"].node.as_ref().expect("it lives");
    assert_eq!(n1.held_here(), BTreeSet::new());
}

/// What it had waited in an earlier silence does not count: it is about to get a lease.
#[test]
fn a_restarted_daemon_that_had_a_lease_waits_for_the_next_one() {
    let mut cluster = with("");
    cluster.engine_of("n1").has_lease = false;
    cluster.step("n1", Event::Tick);
    cluster.run(500);
    cluster.engine_of("n1").has_lease = true;
    cluster.run(60_000);
    let known = cluster.hosts["n1"].applied;
    cluster.restart_cut_off("n1", known);
    cluster.run(900);
    assert_eq!(cluster.count("db stop n1"), 0);
}

/// Nobody succeeds it: each of its daemons has all its time to elect itself.
#[test]
fn a_lone_member_waits_anew() {
    let mut cluster = Cluster::new(&["n1"], &format!("{DB}{UNFENCED}"));
    cluster.run(3_000);
    let known = cluster.hosts["n1"].applied;
    for _ in 0..5 {
        cluster.restart_cut_off("n1", known);
        cluster.run(600);
    }
    assert_eq!(cluster.active_on("n1"), ["db"]);
}

/// n1 is cut off while a machine is on its way there from n3, and has stopped what it knew of when that arrives.
fn arrives_too_late(more: &str) -> Cluster {
    let text = format!("primitive vm ocf:sim:Machine meta allow-migrate=true\n{more}");
    let mut cluster = Cluster::new(
        &["n1", "n2", "n3"],
        &format!("{text}location l vm 100: n3\n"),
    );
    cluster.elect_node("n2");
    cluster.run(2_000);
    cluster.slow.insert("vm migrate_to".to_owned(), 8_000);
    applies(&mut cluster, &format!("{text}location l vm 100: n1\n"));
    is_cut_off(&mut cluster);
    cluster.run(7_000);
    assert_eq!(cluster.count("vm migrate_to n3"), 0);
    cluster.run(1_000);
    assert_eq!(cluster.count("vm migrate_to n3"), 1);
    let host = cluster.hosts.get_mut("n1").expect("known host");
    host.active.insert("vm".to_owned());
    cluster
}

/// Seed 1798223203083: the node's word that it had stopped the machine counted, and that was started a second time.
#[test]
fn what_may_have_arrived_after_its_stop_is_looked_for() {
    for more in [UNFENCED, NO_DEVICES] {
        for away_ms in [1_000, 400_000] {
            let mut cluster = arrives_too_late(&format!("{more}\n"));
            cluster.run(away_ms);
            assert!(elsewhere(&cluster).is_empty(), "{more}");
            cluster.cut_off.clear();
            cluster.engine_of("n1").has_lease = true;
            cluster.catch_up("n1");
            answers(&mut cluster, "n1");
            cluster.run(20_000);
            let told = cluster.trace.join("\n");
            assert_eq!(cluster.active_on("n1"), ["vm"], "{more}{told}");
        }
    }
}

#[test]
#[should_panic = "is active on"]
fn who_waits_anew_at_each_start_has_a_second_owner() {
    let _bug = Careless::with(Bug::WaitsAnew);
    a_daemon_that_dies_again_and_again_stops_what_it_runs_in_time();
}

#[test]
#[should_panic = "is active on"]
fn so_has_what_is_released_although_it_stays() {
    let _bug = Careless::with(Bug::StayingReleased);
    what_has_failed_to_stop_stays();
}

/// n1 runs what this configures, and n2 leads; nobody is fenced.
fn running(text: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &format!("{text}{UNFENCED}"));
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    cluster
}

fn asks(cluster: &mut Cluster, request: Request) {
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// The node has not heard of any of it.
#[test]
fn what_an_operator_does_after_the_loss_releases_nothing() {
    let (mut cluster, text) = lost_after_a_failed_stop();
    cluster.run(5_000);
    let (resource, node, who) = (None, None, String::new());
    asks(
        &mut cluster,
        Request::Cleanup {
            resource,
            node,
            who,
        },
    );
    applies(
        &mut cluster,
        &text.replace("order fs-first Mandatory: fs db\n", ""),
    );
    stays_until_vouched(&mut cluster, &["db", "fs"]);
}

/// Nor has it heard of what was done in the moments before its loss was noticed.
#[test]
pub(super) fn what_an_operator_does_before_the_loss_is_noticed_releases_nothing() {
    for is_cleaned in [true, false] {
        let order = "order fs-first Mandatory: fs db\n";
        let (mut cluster, text) = apart(DB, order);
        let fails = [1; 100].into();
        cluster.scripted.insert("db stop n1".to_owned(), fails);
        let text = format!("{text}location away db -inf: n1\n");
        applies(&mut cluster, &text);
        cluster.run(5_000);
        hears_no_more(&mut cluster, "n1");
        if is_cleaned {
            let (resource, node, who) = (None, None, String::new());
            asks(
                &mut cluster,
                Request::Cleanup {
                    resource,
                    node,
                    who,
                },
            );
        } else {
            applies(&mut cluster, &text.replace(order, ""));
        }
        is_lost(&mut cluster, "n1");
        cluster.run(400_000);
        assert_eq!(cluster.active_on("n1"), ["db", "fs"]);
        // Level 1 cannot tell what the node would have stopped.
        let recovered = ["address"]
            .into_iter()
            .filter(|_| LEVEL.get() > Level::FIRST);
        assert_eq!(elsewhere(&cluster), Vec::from_iter(recovered));
    }
}

/// Nor does it keep anything there.
#[test]
pub(super) fn a_maintenance_after_the_loss_needs_nobody_to_vouch() {
    let mut cluster = with("");
    cluster.cut("n1");
    cluster.run(5_000);
    for switch in [Switch::On, Switch::Off] {
        let (node, who) = (None, String::new());
        asks(&mut cluster, Request::Maintenance { node, switch, who });
        cluster.run(400_000);
    }
    assert_eq!(elsewhere(&cluster), ["address", "db", "fs"]);
}

#[test]
fn of_instances_that_differ_only_the_one_stays_that_has_failed_to_stop() {
    let text = "primitive ip ocf:sim:Address\nclone ips ip meta globally-unique=true clone-max=2 clone-node-max=2\n";
    let mut cluster = running(&format!("{text}location here ips inf: n1\n"));
    assert_eq!(cluster.active_on("n1"), ["ip:0", "ip:1"]);
    let fails = [1; 100].into();
    cluster.scripted.insert("ip:0 stop n1".to_owned(), fails);
    let (resource, node, who) = ("ip".to_owned(), None, String::new());
    asks(
        &mut cluster,
        Request::Restart {
            resource,
            node,
            who,
        },
    );
    cluster.run(5_000);
    is_cut_off(&mut cluster);
    cluster.run(400_000);
    let held: Vec<&String> = cluster.state().holders.keys().collect();
    assert_eq!(cluster.active_on("n1"), ["ip:0"]);
    assert_eq!(held, ["ip:0"]);
}

/// Whatever shape it has, and whatever it says that it needs.
#[test]
fn what_is_well_does_not_stay() {
    let db = "primitive db ocf:sim:Database op monitor interval=10s\nlocation here db 100: n1\n";
    let web = "primitive web ocf:sim:Process\n";
    let all = [
        db.replace("op monitor", "meta requires=nothing op monitor"),
        format!("{db}rsc_defaults requires=nothing\n"),
        format!(
            "rsc_template base ocf:sim:Database\n{}",
            db.replace("ocf:sim:Database", "@base")
        ),
        format!(
            "{db}{web}clone webs web meta promotable=true notify=true\nlocation top webs role=Promoted 100: n1\n"
        ),
        format!(
            "{db}{web}group both web\nclone webs both meta interleave=true\norder o Mandatory: webs db\n"
        ),
    ];
    for text in all {
        let mut cluster = running(&text);
        assert!(cluster.active_on("n1").contains(&"db"), "{text}");
        is_cut_off(&mut cluster);
        cluster.run(400_000);
        let n1 = NodeName::from("n1");
        assert_eq!(cluster.state().held_by(&n1).count(), 0, "{text}");
        assert!(elsewhere(&cluster).contains(&"db"), "{text}");
    }
}

/// Nothing more can arrive then, and the node knows what it has.
#[test]
pub(super) fn what_was_being_taken_up_is_recovered() {
    let text = "primitive vm ocf:sim:Machine meta allow-migrate=true\n";
    let mut cluster = running(&format!("{text}location l vm 100: n3\n"));
    cluster.slow.insert("vm migrate_from".to_owned(), 8_000);
    applies(
        &mut cluster,
        &format!("{text}location l vm 100: n1\n{UNFENCED}"),
    );
    assert_eq!(cluster.count("vm migrate_to n3"), 1);
    let heard = cluster.state().applied;
    cluster.engine_of("n2").applied.insert("n1".into(), heard);
    cluster.cut("n1");
    cluster.run(400_000);
    assert_eq!(elsewhere(&cluster), ["vm"]);
}

/// What its source remembered of that was taken for the end of the present one.
#[test]
fn an_earlier_migration_that_failed_says_nothing_of_the_next_one() {
    let text = format!("primitive vm ocf:sim:Machine meta allow-migrate=true\n{UNFENCED}");
    let on = |node: &str| format!("{text}location l vm inf: {node}\n");
    let mut cluster =
        running("primitive vm ocf:sim:Machine meta allow-migrate=true\nlocation l vm inf: n3\n");
    let fails = [1].into();
    cluster
        .scripted
        .insert("vm migrate_to n3".to_owned(), fails);
    for node in ["n2", "n3"] {
        applies(&mut cluster, &on(node));
        cluster.run(5_000);
        assert_eq!(cluster.active_on(node), ["vm"]);
    }
    cluster.slow.insert("vm migrate_to".to_owned(), 8_000);
    applies(&mut cluster, &on("n1"));
    let heard = cluster.state().applied;
    cluster.engine_of("n2").applied.insert("n1".into(), heard);
    is_cut_off(&mut cluster);
    assert!(
        cluster.state().nodes[&NodeName::from("n1")]
            .left_alone
            .contains("vm")
    );
}
