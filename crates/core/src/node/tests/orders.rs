//! Operators who give orders, or change what fences whom, while something is being fenced.

use super::attempts::fence;
use super::fencing::{presence, with};
use super::finds::{answers, silent};
use super::*;
use crate::api::admin::{FenceAction, Switch};
use crate::api::evidence::FenceOutcome;
use crate::state::Presence;

fn apply(cluster: &mut Cluster, text: &str) {
    let request = applying(text, "ann");
    let reply = cluster.ask("n2", request);
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// It took the place of what was under way, and whatever waited for that waited for ever: nothing was decided any more.
#[test]
fn an_order_that_no_device_can_carry_out_ends_nothing_that_is_under_way() {
    let with_gate = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st2 stonith:external/ipmi params hostname=n2
primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
location db-first db 100: n1
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], with_gate);
    cluster.slow.insert("san on".to_owned(), 5_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    let without = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st2 stonith:external/ipmi params hostname=n2
location db-first db 100: n1
";
    apply(&mut cluster, without);
    let reply = cluster.ask("n2", fence("n1", FenceAction::Reboot));
    assert!(matches!(reply, Some(Response::Refused { .. })), "{reply:?}");
    cluster.run(30_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
}

/// It answered on the second outlet while the first one was being switched off, and was switched off all the same.
#[test]
fn who_answers_between_two_outlets_keeps_the_second() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    cluster.lying_bmcs.insert("left".to_owned());
    cluster.slow.insert("left off".to_owned(), 2_000);
    silent(&mut cluster, "n1");
    cluster.run(1_000);
    answers(&mut cluster, "n1");
    cluster.run(10_000);
    assert_eq!(cluster.count("right off n2"), 0);
    assert_eq!(cluster.count("left on n2"), 1);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
}

/// A former leader was still at it to reboot the machine, and switched it on when that was done.
#[test]
fn who_was_switched_off_by_order_stays_off_whatever_else_was_begun() {
    let mut cluster = with("");
    cluster.comes_back = true;
    cluster.slow.insert("ipmi off".to_owned(), 4_000);
    cluster.cut("n1");
    cluster.run(1_500);
    cluster.slow.clear();
    cluster.elect_node("w");
    cluster.ask("w", fence("n1", FenceAction::Off));
    cluster.run(20_000);
    let count = |what: &str| ["n2", "w"].map(|by| cluster.count(&format!("ipmi {what} {by}")));
    assert_eq!(count("off").iter().sum::<usize>(), 2);
    let on = count("on").iter().sum::<usize>();
    assert_eq!(on, 0);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
}

/// The one that had it fenced died in a maintenance, and nobody looked again when that was over.
#[test]
fn what_was_left_off_in_a_maintenance_is_powered_on_after_it() {
    let mut cluster = with("");
    cluster.comes_back = true;
    cluster.slow.insert("ipmi on".to_owned(), 4_000);
    cluster.cut("n1");
    cluster.run(1_500);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    let maintenance = |switch| Request::Maintenance {
        node: None,
        switch,
        who: "ann".to_owned(),
    };
    cluster.ask("n2", maintenance(Switch::On));
    cluster.cut("n2");
    cluster.elect_node("w");
    cluster.run(3_000);
    assert_eq!(cluster.count("ipmi on w"), 0);
    cluster.ask("w", maintenance(Switch::Off));
    cluster.run(10_000);
    assert_eq!(cluster.count("ipmi on w"), 1);
}

/// It counted on being fenced, and went on without a quorum; then fencing was switched off, and the others did not wait for it.
#[test]
fn who_goes_on_until_it_is_fenced_has_no_second_owner_when_fencing_is_switched_off() {
    for (policy, is_noticed_late) in [("ignore", false), ("freeze", false), ("freeze", true)] {
        let text = "primitive db ocf:heartbeat:mysql op monitor interval=10s\n\
                    primitive ipmi stonith:external/ipmi params hostname=n1\n\
                    location db-first db 100: n1\n";
        let freezes = format!("{text}property no-quorum-policy={policy}\n");
        let mut cluster = Cluster::new(&["n1", "n2", "w"], &freezes);
        cluster.elect_node("n2");
        cluster.run(1_000);
        cluster.dead_bmcs.insert("ipmi".to_owned());
        cluster.cut_off.insert("n1".to_owned());
        let unfenced = format!("{freezes}property stonith-enabled=false\n");
        // What it has heard counts, not what the others know when they notice its loss.
        if is_noticed_late {
            apply(&mut cluster, &unfenced);
        }
        silent(&mut cluster, "n1");
        cluster.engine_of("n1").has_lease = false;
        cluster.run(10_000);
        if !is_noticed_late {
            apply(&mut cluster, &unfenced);
        }
        cluster.run(400_000);
        assert_eq!(cluster.active_on("n1"), ["db"], "{policy}");
        assert!(cluster.active_on("n2").is_empty(), "{policy}");
        // An operator has looked, and pulls its plug.
        cluster.cut("n1");
        let node = "n1".into();
        let who = "ann".to_owned();
        cluster.ask("n2", Request::confirm_fenced(node, who));
        cluster.run(5_000);
        assert_eq!(cluster.active_on("n2"), ["db"], "{policy}");
    }
}

/// What a new leader remembered of it was from the last time that it had led: it had a healthy node powered off.
#[test]
fn a_new_leader_listens_to_remote_members_before_it_judges_them() {
    let text = "primitive db ocf:heartbeat:mysql op monitor interval=10s\n\
                primitive far stonith:external/ipmi params hostname=r1\n";
    for is_dead in [false, true] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3", "r1"], text);
        cluster.run(1_000);
        let since = Millis(cluster.now);
        cluster.inject("n2", contact("r1", ContactState::Lost { since }));
        cluster.run(60_000);
        cluster.elect_node("n2");
        cluster.run(500);
        if is_dead {
            cluster.cut("r1");
        } else {
            answers(&mut cluster, "r1");
        }
        cluster.run(20_000);
        let fenced = ["n1", "n2", "n3"].map(|by| cluster.count(&format!("far off {by}")));
        let is_fenced = fenced.iter().sum::<usize>() > 0;
        assert_eq!(is_fenced, is_dead);
        let failed = |outcome: &FenceOutcome| outcome.is_failed();
        assert!(
            !cluster
                .state()
                .fencing
                .iter()
                .any(|record| failed(&record.outcome))
        );
    }
}

/// It was kept from the disk before the next device failed, and answered: nobody let it in again.
#[test]
fn who_was_kept_from_its_disk_in_vain_is_let_in_again() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive ipmi stonith:external/ipmi params hostname=n1
primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
fencing_topology n1: san,ipmi
location db-first db 100: n1
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.run(1_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    assert_eq!(cluster.count("san on n1"), 1);
    cluster.lying_bmcs.insert("san".to_owned());
    cluster.dead_bmcs.insert("ipmi".to_owned());
    cluster.slow.insert("ipmi off".to_owned(), 2_000);
    silent(&mut cluster, "n1");
    cluster.run(1_000);
    answers(&mut cluster, "n1");
    cluster.run(60_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
    assert_eq!(cluster.count("san on n1"), 2);
}
