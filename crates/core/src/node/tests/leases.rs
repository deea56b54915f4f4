//! What a leader has begun to fence, and what becomes of it when another one may have followed it meanwhile.

use super::fencing::{offs, presence, with};
use super::finds::{answers, silent};
use super::*;
use crate::state::Presence;

const OUTLETS: &str = "fencing_topology n1: left,right\n";

/// It waited for its disk before it had the first of two outlets switched off. The disk was done, or waited for long enough, when the
/// leader woke: n1 had been back for seconds, and was powered off.
#[test]
fn who_stood_still_while_it_wrote_looks_again_before_it_fences() {
    for (has_lease, is_written, is_back) in [
        (false, false, true),
        (false, true, true),
        (true, false, true),
        (true, true, true),
        (false, false, false),
        (false, true, false),
    ] {
        let mut cluster = with(OUTLETS);
        cluster.run(1_000);
        cluster.stuck_disks.insert("n2".to_owned(), Vec::new());
        silent(&mut cluster, "n1");
        cluster.run(100);
        let told = cluster.trace.join("\n");
        assert!(told.contains("Fencing n1"));
        assert_eq!(offs(&cluster, "left"), 0);
        cluster.now += 9_000;
        cluster.engine_of("n2").has_lease = has_lease;
        if is_written {
            let notes = cluster.stuck_disks.remove("n2").expect("just put there");
            let last = notes.last().expect("it waits for one");
            cluster.inject("n2", EngineOutput::Noted(*last));
        }
        cluster.step("n2", Event::Tick);
        if is_back {
            answers(&mut cluster, "n1");
        }
        cluster.run(3_000);
        cluster.engine_of("n2").has_lease = true;
        cluster.run(5_000);

        let case = format!("{has_lease} {is_written} {is_back}");
        assert_eq!(offs(&cluster, "left") == 0, is_back, "{case}");
    }
}

/// Nothing was heard of a first attempt, which another node was to make. The leader woke when its time was long over, and had the second
/// one made at once.
#[test]
fn who_stood_still_during_an_attempt_looks_again_before_the_next_one() {
    for is_back in [true, false] {
        let mut cluster = with("location elsewhere ipmi -inf: n2\nfencing_topology n1: ipmi\n");
        cluster.run(1_000);
        cluster.lost_askings = usize::MAX;
        silent(&mut cluster, "n1");
        cluster.run(1_000);
        assert!(cluster.lost_askings < usize::MAX);
        cluster.lost_askings = 0;
        cluster.now += 90_000;
        cluster.engine_of("n2").has_lease = false;
        cluster.step("n2", Event::Tick);
        if is_back {
            answers(&mut cluster, "n1");
        }
        cluster.run(3_000);
        assert_eq!(offs(&cluster, "ipmi"), 0);
        cluster.engine_of("n2").has_lease = true;
        cluster.run(5_000);
        assert_eq!(offs(&cluster, "ipmi") == 0, is_back);
    }
}

/// It was cut off while a device was at the first outlet. The machine had answered the next leader for seconds when the second one was
/// switched off, too.
#[test]
fn who_does_not_lead_any_more_switches_off_no_second_outlet() {
    for knows in [true, false] {
        let mut cluster = with(OUTLETS);
        cluster.lying_bmcs.insert("left".to_owned());
        cluster.slow.insert("left off".to_owned(), 5_000);
        cluster.run(1_000);
        silent(&mut cluster, "n1");
        cluster.run(2_000);
        cluster.cut_off.insert("n2".to_owned());
        cluster.engine_of("n2").has_lease = false;
        let term = Term(cluster.term);
        if knows {
            cluster.inject("n2", EngineOutput::NoLeader { term });
        }
        let incarnation = cluster.incarnation("n1");
        cluster.inject("w", contact("n1", ContactState::Back { incarnation }));
        cluster.elect_node("w");
        cluster.run(5_000);
        cluster.inject("n2", EngineOutput::NoLeader { term });
        cluster.run(5_000);
        assert_eq!(cluster.count("left off n2"), 1);
        assert_eq!(cluster.count("left on n2"), 1);
        assert_eq!(offs(&cluster, "right"), 0);
        assert_eq!(presence(&cluster, "n1"), Presence::Online);
    }
}

/// Its question for a device had been lost when it lost the lead, and got through when the next leader was to decide.
#[test]
fn who_does_not_lead_any_more_has_no_device_begin() {
    let mut cluster = with("location elsewhere ipmi -inf: n2\nfencing_topology n1: ipmi\n");
    cluster.run(1_000);
    cluster.lost_askings = usize::MAX;
    silent(&mut cluster, "n1");
    cluster.run(1_000);
    assert!(cluster.lost_askings < usize::MAX, "it was asked for");
    cluster.lost_askings = 0;
    let term = Term(cluster.term);
    cluster.engine_of("n2").has_lease = false;
    cluster.inject("n2", EngineOutput::NoLeader { term });
    cluster.run(90_000);
    assert_eq!(offs(&cluster, "ipmi"), 0);
    cluster.elect_node("w");
    cluster.run(5_000);
    assert_eq!(offs(&cluster, "ipmi"), 1);
}

/// The daemon that had a device switch off the first of two outlets was started anew meanwhile, and knows nothing of it when the machine
/// answers again: that outlet would stay off.
#[test]
fn an_outlet_whose_runner_has_forgotten_it_is_switched_on_again() {
    for answers_the_runner in [true, false] {
        let mut cluster =
            with("location elsewhere left -inf: n2\nfencing_topology n1: left,right\n");
        cluster.slow.insert("left off".to_owned(), 2_000);
        cluster.run(1_000);
        silent(&mut cluster, "n1");
        cluster.run(1_000);
        cluster.lost_askings = usize::MAX;
        cluster.restart_daemon("w");
        cluster.run(3_000);
        assert_eq!(offs(&cluster, "left"), 1);
        let incarnation = cluster.incarnation("n1");
        for node in ["n2", "w"] {
            if node == "n2" || answers_the_runner {
                cluster.inject(node, contact("n1", ContactState::Back { incarnation }));
            }
        }
        cluster.lost_askings = 0;
        cluster.run(5_000);
        let told = cluster.trace.join("\n");
        assert_eq!(offs(&cluster, "right"), 0);
        assert!(told.contains("left on "));
    }
}

/// The first input after a pause may be an agent's result, of which the engine sees nothing.
#[test]
fn a_leader_that_wakes_to_a_result_orders_nothing_by_its_old_lease() {
    let text = super::finds::GROUP;
    let mut cluster = super::unfenced::with("");
    cluster.elect_node("n1");
    cluster.run(1_000);
    cluster.slow.insert("db stop".to_owned(), 1_000);
    let away = format!("{text}location away all -inf: n1\nproperty stonith-enabled=false\n");
    super::unfenced::applies(&mut cluster, &away);
    let stop = cluster.pending.iter().find(|run| run.call.action == "stop");
    cluster.now = stop.expect("the database is being stopped").due;
    cluster.engine_of("n1").was_paused = true;
    cluster.end_runs();
    assert_eq!(cluster.count("db stop n1"), 1);
    assert!(cluster.pending.iter().all(|run| run.call.action != "stop"));
}
