//! Topologies, devices that belong together, unfencing: what counts as a fencing, and what must be undone after one.

use super::attempts::fence;
use super::*;
use crate::api::admin::FenceAction;
use crate::api::evidence::FenceOutcome;
use crate::engine::Blocked;
use crate::state::{FenceRecord, Presence};

const DATABASE: &str = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive ipmi stonith:external/ipmi params hostname=n1
primitive left stonith:fence_apc params pcmk_host_list=n1
primitive right stonith:fence_apc params pcmk_host_list=n1
primitive st2 stonith:external/ipmi params hostname=n2
location db-first db 100: n1
";

pub(super) fn with(more: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &format!("{DATABASE}{more}"));
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.run(100);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster
}

pub(super) fn presence(cluster: &Cluster, node: &str) -> Presence {
    cluster.state().nodes[&NodeName::from(node)].presence
}

#[test]
fn all_devices_of_a_level_must_confirm_before_anything_starts() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    cluster.dead_bmcs.insert("right".to_owned());
    cluster.cut("n1");
    cluster.run(20_000);
    assert!(cluster.count("left off n2") >= 1);
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
    assert!(cluster.active_on("n2").is_empty());
    cluster.dead_bmcs.clear();
    cluster.run(70_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

#[test]
fn the_next_level_follows_and_what_the_first_switched_off_is_switched_on() {
    let mut cluster = with("fencing_topology n1: left,right ipmi\n");
    cluster.comes_back = true;
    cluster.dead_bmcs.insert("right".to_owned());
    cluster.cut("n1");
    cluster.run(10_000);
    assert!(cluster.position("left off n2") < cluster.position("ipmi off n2"));
    assert!(cluster.position("ipmi off n2") < cluster.position("db start n2"));
    assert!(cluster.count("left on n2") >= 1);
    assert!(cluster.count("ipmi on n2") >= 1);
}

/// Of two outlets one was off when the node answered again: it ran on the other one alone from then on, and nothing said so.
#[test]
fn what_was_switched_off_for_a_silence_that_is_over_is_switched_on() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    cluster.lying_bmcs.insert("left".to_owned());
    cluster.slow.insert("right off".to_owned(), 1_000);
    cluster.dead_bmcs.insert("right".to_owned());
    cluster.run(1_000);
    super::finds::silent(&mut cluster, "n1");
    cluster.run(500);
    assert!(cluster.count("left off n2") > 0);
    super::finds::answers(&mut cluster, "n1");
    cluster.run(5_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
    assert!(cluster.count("left on n2") > 0);
}

/// It was back on the first one before its leader had died, and ran on that one alone from then on.
#[test]
fn the_next_leader_switches_on_the_second_outlet_too() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    cluster.comes_back = true;
    cluster.slow.insert("right on".to_owned(), 1_000);
    cluster.cut("n1");
    cluster.run(1_500);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
    cluster.cut("n2");
    cluster.run(3_000);
    assert_eq!(cluster.count("right on w"), 1);
}

/// One of two power supplies proves nothing.
#[test]
fn a_level_with_an_unknown_device_is_no_level() {
    let mut cluster = with("fencing_topology n1: left,rihgt\n");
    cluster.cut("n1");
    cluster.run(20_000);
    assert_eq!(cluster.count("left off n2"), 0);
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
    assert!(cluster.active_on("n2").is_empty());
}

#[test]
fn a_node_is_let_in_once_by_every_device_that_must_before_anything_starts() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive ipmi stonith:external/ipmi params hostname=n1
primitive san1 stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
primitive san2 stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
location db-first db 100: n1
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.run(5_000);
    let trace = cluster.trace.join("\n");
    assert_eq!(cluster.active_on("n1"), ["db"], "{trace}");
    // Each on the node that is let in, once, and not by what has nothing to do with it.
    for device in ["san1", "san2"] {
        assert_eq!(cluster.count(&format!("{device} on n1")), 1, "{trace}");
        assert!(cluster.position(&format!("{device} on n1")) < cluster.position("db start n1"));
    }
    assert_eq!(
        cluster.count("ipmi on n1") + cluster.count("ipmi on n2"),
        0,
        "{trace}"
    );
    cluster.run(30_000);
    assert_eq!(cluster.count("san1 on n1"), 1);
}

/// How often the device was told to switch n1 off, by whomever.
pub(super) fn offs(cluster: &Cluster, device: &str) -> usize {
    let by = |node| cluster.count(&format!("{device} off {node}"));
    by("n2") + by("w")
}

/// n1 was silent for a second, and is to be powered off when its device's delay is over.
pub(super) fn waits_for_delay() -> Cluster {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive ipmi stonith:external/ipmi params hostname=n1 pcmk_delay_base=4s
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.elect_node("n2");
    cluster.run(1_000);
    super::finds::silent(&mut cluster, "n1");
    cluster.run(1_000);
    cluster
}

/// Seed 1797999212603: a leader froze while it waited for a device's delay. When it woke, the delay was over, and it had a node powered off
/// that had been back for seconds.
#[test]
fn who_stood_still_looks_again_before_it_fences() {
    let mut cluster = waits_for_delay();
    let told = cluster.trace.join("\n");
    assert!(told.contains("Fencing n1"));
    cluster.now += 9_000;
    cluster.step("n2", Event::Tick);
    super::finds::answers(&mut cluster, "n1");
    cluster.run(10_000);
    assert_eq!(offs(&cluster, "ipmi"), 0);
}

/// Seed 1798059047769: a node was back within a second, and was powered off for that silence when the leader had lost it once more.
#[test]
fn who_answers_during_the_delay_is_spared_at_once() {
    let mut cluster = waits_for_delay();
    super::finds::answers(&mut cluster, "n1");
    cluster.run(1_000);
    super::finds::silent(&mut cluster, "n1");
    cluster.run(3_000);
    assert_eq!(offs(&cluster, "ipmi"), 0);
    cluster.run(2_000);
    assert_eq!(offs(&cluster, "ipmi"), 1);
}

/// A leader waits for a device's delay, and loses the lead: the next one sees to it.
#[test]
fn what_waits_for_a_delay_ends_with_the_lead() {
    let mut cluster = waits_for_delay();
    cluster.elect_node("w");
    cluster.run(20_000);
    assert_eq!(offs(&cluster, "ipmi"), 1);
}

/// Seed 101755: a machine boots as fast as its two outlets are switched off. It answered each time when the second one was at it, which
/// ended that boot, too.
#[test]
fn who_boots_as_fast_as_it_is_fenced_is_given_the_time() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    cluster.comes_back = true;
    cluster.lying_bmcs.insert("left".to_owned());
    cluster.slow.insert("right off".to_owned(), 3_000);
    cluster.cut("n1");
    cluster.run(2_500);
    cluster.power_on("n1");
    cluster.run(500);
    // The second outlet has ended this boot.
    cluster.cut("n1");
    cluster.run(4_000);
    assert_eq!(offs(&cluster, "left"), 1);
    cluster.run(10_000);
    assert!(offs(&cluster, "left") >= 2);
}

/// A machine that died while it was let in was asked to do that itself, and half a minute later it was fenced: until then
/// nothing else was started. Found by seed 1797985682333.
#[test]
fn who_dies_while_it_is_let_in_is_fenced_at_once() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive ipmi stonith:external/ipmi params hostname=n2
primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
location db-first db 100: n2
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.run(1_000);
    cluster.slow.insert("san on".to_owned(), 25_000);
    cluster.comes_back = true;
    cluster.cut("n2");
    cluster.run(6_000);
    assert_eq!(cluster.count("ipmi off n1"), 1);
    assert_eq!(presence(&cluster, "n2"), Presence::Online, "it is back");
    cluster.cut("n2");
    cluster.run(5_000);
    assert_eq!(cluster.count("ipmi off n1"), 2);
}

#[test]
fn a_fixed_and_a_random_delay_hold_back_the_first_device_only() {
    let mut cluster = with(
        "primitive slow stonith:fence_apc params pcmk_host_list=w pcmk_delay_base=3s pcmk_delay_max=5s\n",
    );
    let begun = cluster.now;
    cluster.ask("n2", fence("w", FenceAction::Reboot));
    cluster.run(2_800);
    assert_eq!(cluster.count("slow off n2"), 0);
    cluster.run(2_500);
    assert_eq!(
        cluster.count("slow off n2"),
        1,
        "{} ms",
        cluster.now - begun
    );
}

/// An end is an end: each attempt stops after its tries, and the next ones come ever more rarely.
#[test]
fn attempts_end_and_come_ever_more_rarely() {
    let mut cluster = with("fencing_topology n1: ipmi\n");
    cluster.dead_bmcs.insert("ipmi".to_owned());
    cluster.cut("n1");
    cluster.run(600_000);
    let attempts = cluster.count("ipmi off n2") + cluster.count("ipmi off w");
    assert!((10..30).contains(&attempts), "{attempts} in ten minutes");
    let failed = |record: &&crate::state::FenceRecord| record.outcome.is_failed();
    assert!(cluster.state().fencing.iter().filter(failed).count() >= 5);
}

/// Who has no vote may run something all the same, also where this node's log does not know of it.
#[test]
fn nobody_goes_on_alone_while_a_remote_member_may_run_something() {
    let text = "primitive db ocf:heartbeat:mysql\nlocation there db inf: n2\n\
                primitive st stonith:external/ipmi params hostname=n2\n";
    let mut cluster = Cluster::new(&["n1", "n2", "r1"], text);
    cluster.run(1_000);
    assert!(cluster.active_on("r1").is_empty());
    let since = Millis(cluster.now);
    for other in ["n2", "r1"] {
        cluster.inject("n1", contact(other, ContactState::Lost { since }));
    }
    let term = Term(cluster.term);
    cluster.inject("n1", EngineOutput::NoLeader { term });
    let request = Request::Recover {
        lost: vec!["n2".into()],
        who: "root".to_owned(),
    };
    let reply = cluster.ask("n1", request);
    assert!(
        matches!(&reply, Some(Response::Refused { reason, .. }) if reason.contains("r1")),
        "{reply:?}"
    );
}

/// A server that does not lead hears nothing of a remote member, and took the operator's word against that member's own.
#[test]
fn who_answers_the_leader_is_not_off() {
    let text = "primitive db ocf:heartbeat:mysql\nlocation there db inf: r1\n";
    let mut cluster = Cluster::new(&["n1", "n2", "w", "r1"], text);
    cluster.run(1_000);
    let since = Millis(cluster.now);
    for node in ["n1", "n2"] {
        cluster.inject(node, contact("r1", ContactState::Lost { since }));
    }
    cluster.run(5_000);
    assert_eq!(presence(&cluster, "r1"), Presence::Lost);
    let incarnation = cluster.incarnation("r1");
    // That it is back is not in the log yet.
    cluster.held_from = Some(cluster.log.len());
    cluster.inject("n1", contact("r1", ContactState::Back { incarnation }));
    let request = Request::confirm_fenced("r1".into(), "root".to_owned());
    let reply = cluster.ask("n2", request);
    let is_refused = reply.as_ref().and_then(Response::refusal)
        == Some(crate::api::reason::RefusalCode::NodeResponds);
    assert!(is_refused, "{reply:?}");
}

/// Seed 1797570342291: it was told that this node goes on alone; the disk failed a moment later, and it did not.
#[test]
fn who_has_a_node_go_on_alone_hears_of_it_when_it_does() {
    let mut cluster = Cluster::new(&["n1", "n2"], "primitive db ocf:heartbeat:mysql\n");
    cluster.run(1_000);
    let since = Millis(cluster.now);
    cluster.inject("n1", contact("n2", ContactState::Lost { since }));
    let term = Term(cluster.term);
    cluster.inject("n1", EngineOutput::NoLeader { term });
    let request = Request::Recover {
        lost: vec!["n2".into()],
        who: "root".to_owned(),
    };
    assert_eq!(cluster.ask("n1", request), None);
    let term = Term(cluster.term + 1);
    cluster.inject("n1", EngineOutput::Leading { term });
    let reply = cluster.replies.pop_back();
    assert!(matches!(&reply, Some(Response::Done { .. })), "{reply:?}");
}

/// That would be a recovery by force: `recover` reads the power state first, and says what could be lost.
#[test]
fn an_operators_confirmation_brings_no_quorum_back() {
    let mut cluster = Cluster::new(&["n1", "n2"], "primitive db ocf:heartbeat:mysql\n");
    cluster.run(1_000);
    let since = Millis(cluster.now);
    cluster.inject("n1", contact("n2", ContactState::Lost { since }));
    let term = Term(cluster.term);
    cluster.inject("n1", EngineOutput::NoLeader { term });
    let request = Request::confirm_fenced("n2".into(), "root".to_owned());
    let reply = cluster.ask("n1", request);
    assert!(
        matches!(&reply, Some(Response::Refused { help, .. }) if help.contains("quorate recover --lost n2")),
        "{reply:?}"
    );
    assert_eq!(cluster.engine_of("n1").lineage(), Lineage(7));
}

/// What the engine of a pair hears when it has its peer powered off by these devices.
fn verdict_of(devices: &str) -> String {
    fenced_for_quorum(devices, "").1
}

/// The same where one of them cannot be reached.
fn fenced_for_quorum(devices: &str, dead: &str) -> (Cluster, String) {
    fenced_for_quorum_with(devices, |cluster| {
        cluster.dead_bmcs.insert(dead.to_owned());
    })
}

fn fenced_for_quorum_with(devices: &str, prepare: impl Fn(&mut Cluster)) -> (Cluster, String) {
    let text = format!("primitive db ocf:heartbeat:mysql\n{devices}");
    let mut cluster = Cluster::new(&["n1", "n2"], &text);
    prepare(&mut cluster);
    cluster.run(1_000);
    let since = Millis(cluster.now);
    cluster.inject("n1", contact("n2", ContactState::Lost { since }));
    let request = EngineOutput::PairFence {
        request: crate::base::ids::PairRequest(1),
        target: "n2".into(),
        boot: Boot(1),
        episode: 1,
    };
    cluster.inject("n1", request);
    cluster.run(60_000);
    let said = |line: &&String| line.contains(" verdict ");
    let verdicts: Vec<&String> = cluster.trace.iter().filter(said).collect();
    assert_eq!(verdicts.len(), 1);
    let (_, verdict) = verdicts[0].split_once("verdict ").expect("it says which");
    // When both speak again, what is on record decides whether anything starts beside what runs there.
    let record = cluster.state().fencing.back().expect("a record");
    let is_confirmed = record.outcome.is_confirmed();
    assert_eq!(is_confirmed, verdict == "true", "{record:?}");
    let verdict = verdict.to_owned();
    (cluster, verdict)
}

/// Who cannot reach the storage any more runs all the same: it may hold an address, and it may go on alone, too.
#[test]
fn a_node_that_was_cut_off_from_its_storage_is_not_off() {
    let ipmi = "primitive ipmi stonith:external/ipmi params hostname=n2\n";
    let san = "primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing\n";
    assert_eq!(verdict_of(ipmi), "true");
    assert_eq!(verdict_of(san), "false");
    let both = format!("{ipmi}{san}fencing_topology n2: ");
    assert_eq!(verdict_of(&format!("{both}ipmi,san\n")), "true");
    assert_eq!(verdict_of(&format!("{both}san,ipmi\n")), "true");
    // Where its power cannot be switched off, the other one keeps its storage: it may be the healthy one.
    for levels in ["ipmi san", "san ipmi", "ipmi,san", "san,ipmi"] {
        let devices = format!("{both}{levels}\n");
        let (cluster, verdict) = fenced_for_quorum(&devices, "ipmi");
        assert_eq!(verdict, "false");
        assert!(cluster.count("ipmi off n1") > 0);
        assert_eq!(cluster.count("san off n1"), 0, "{levels}");
    }
}

#[test]
fn success_replaces_a_vote_only_where_it_is_a_proof() {
    let verdict = |devices: &str, dead: &str, unreadable: &str| {
        let (cluster, verdict) = fenced_for_quorum_with(devices, |cluster| {
            cluster.dead_bmcs.insert(dead.to_owned());
            let status = format!("{unreadable} power-status n1");
            cluster.scripted.insert(status, [CANNOT_RUN; 99].into());
        });
        (verdict == "true", cluster)
    };
    let cloud = "primitive cloud stonith:external/ec2 params pcmk_host_list=n2";
    let trusted = format!("{cloud} pcmk_trust_success=true\n");
    assert!(!verdict(cloud, "", "cloud").0);
    assert!(verdict(&trusted, "", "cloud").0);
    assert!(!verdict(&trusted, "cloud", "cloud").0);

    // A device that cannot restore quorum does not keep one that can from its turn.
    let ipmi = "primitive ipmi stonith:external/ipmi params hostname=n2\n";
    assert!(verdict(&format!("{cloud}\n{ipmi}"), "", "cloud").0);

    let dump =
        format!("primitive dump stonith:fence_kdump\n{ipmi}fencing_topology n2: dump ipmi\n");
    for (dead, switched) in [("", 0), ("dump", 1)] {
        let (is_proven, cluster) = verdict(&dump, dead, "dump");
        let calls = ["dump off n1", "dump on n1", "ipmi off n1"].map(|it| cluster.count(it));
        assert_eq!((is_proven, calls), (true, [1, 0, switched]));
    }
}

/// Seed 86 of those with two outlets a machine: the first was switched on again while the second did not answer; the machine ran on,
/// and its disk was mounted elsewhere.
#[test]
fn the_devices_of_a_level_must_be_off_at_the_same_time() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    let reads = [2, 0].into();
    cluster
        .scripted
        .insert("left power-status n2".to_owned(), reads);
    cluster.cut("n1");
    cluster.run(10_000);
    let count =
        |what: &str| cluster.count(&format!("{what} n2")) + cluster.count(&format!("{what} w"));
    assert_eq!(count("left off"), 2);
    let reads =
        ["n2", "w"].map(|by| cluster.count_until_fenced(&format!("left power-status {by}")));
    assert_eq!(reads, [2, 2]);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

/// A management board that was off once needs no second word when the outlet behind it, and with it its own power, is off.
#[test]
fn a_board_that_lost_its_own_power_is_not_asked_for_more() {
    let mut cluster = with("fencing_topology n1: ipmi,left\n");
    cluster
        .scripted
        .insert("ipmi power-status n2".to_owned(), [2, 1].into());
    cluster.cut("n1");
    cluster.run(10_000);
    assert_eq!(cluster.count_until_fenced("ipmi power-status n2"), 2);
    assert_eq!(cluster.count("ipmi off n2"), 1);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

/// Of two outlets each must say that it is off; that it could not be asked again says nothing.
#[test]
fn an_outlet_that_could_not_be_asked_again_is_switched_again() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    let reads = [2, CANNOT_RUN].into();
    cluster
        .scripted
        .insert("left power-status n2".to_owned(), reads);
    cluster.cut("n1");
    cluster.run(10_000);
    let count =
        |what: &str| cluster.count(&format!("{what} n2")) + cluster.count(&format!("{what} w"));
    assert_eq!(count("left off"), 2);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

/// Seed 197 of those with delays: it answered the new leader all the time, and was powered off since another one was lost.
#[test]
fn who_answers_is_not_fenced_along_with_another_one() {
    let mut text = "primitive db ocf:heartbeat:mysql\n".to_owned();
    for name in ["n3", "n5"] {
        text += &format!(
            "primitive st-{name} stonith:external/ipmi params hostname={name} pcmk_delay_base=2s\n"
        );
    }
    let mut cluster = Cluster::new(&["n1", "n2", "n3", "n4", "n5"], &text);
    cluster.run(3_000);
    let since = Millis(cluster.now);
    cluster.inject("n2", contact("n5", ContactState::Lost { since }));
    for name in ["n3", "n5"] {
        cluster.inject("n1", contact(name, ContactState::Lost { since }));
    }
    assert_eq!(presence(&cluster, "n3"), Presence::Lost);
    // What it had begun goes on without it, unless it hears the node again.
    cluster.hosts.get_mut("n1").expect("known host").node = None;
    cluster.elect_node("n2");
    cluster.run(6_000);
    let told = cluster.trace.join("\n");
    assert!(told.contains("st-n5 off"));
    assert!(!told.contains("st-n3 off"));
    assert_eq!(presence(&cluster, "n3"), Presence::Online);
}

/// One that leads alone, and whose only companion was fenced before both lost their power.
fn alone_after_a_restart() -> Cluster {
    alone_after(&[])
}

/// The same after an operator's orders against the companion.
fn alone_after(orders: &[FenceAction]) -> Cluster {
    let text =
        "primitive db ocf:heartbeat:mysql\nprimitive st stonith:external/ipmi params hostname=r1\n";
    let mut cluster = Cluster::new(&["n1", "r1"], text);
    cluster.run(1_000);
    for action in orders {
        cluster.ask("n1", fence("r1", *action));
        cluster.run(5_000);
    }
    cluster.cut("r1");
    cluster.run(5_000);
    assert_eq!(presence(&cluster, "r1"), Presence::Fenced);
    cluster.cut("n1");
    cluster.trace.clear();
    cluster.power_on("n1");
    cluster.elect_node("n1");
    cluster
}

/// R6: what the log says of the other one may be out of date. It is powered off once more, and then the service starts: it waited
/// for ever.
#[test]
fn a_survivor_that_starts_again_makes_sure_once_and_serves() {
    let mut cluster = alone_after_a_restart();
    cluster.run(10_000);
    assert_eq!(cluster.count("db start n1"), 0, "the other one may serve");
    cluster.run(110_000);
    let trace = cluster.trace.join("\n");
    assert_eq!(cluster.active_on("n1"), ["db"], "{trace}");
    assert_eq!(cluster.count("st off n1"), 1, "{trace}");
}

/// An hour after an operator had had it switched off, and opened it, the survivor was rebooted: that gave the machine power.
#[test]
fn who_makes_sure_that_a_machine_is_off_leaves_it_as_an_operator_wants_it() {
    use FenceAction::{Off, Reboot};
    for (orders, is_on) in [
        (&[][..], true),
        (&[Off], false),
        (&[Reboot, Off], false),
        (&[Off, Reboot], true),
    ] {
        let mut cluster = alone_after(orders);
        cluster.run(120_000);
        assert_eq!(cluster.active_on("n1"), ["db"]);
        assert_eq!(cluster.count("st off n1"), 1);
        assert_eq!(cluster.count("st on n1"), usize::from(is_on), "{orders:?}");
    }
}

/// An operator had the other one go on alone meanwhile, under a lineage of its own: nobody else may decide who is right.
#[test]
fn a_survivor_does_not_fence_who_goes_on_in_another_lineage() {
    let mut cluster = alone_after_a_restart();
    let blocked = Blocked::OtherLineage { peer: "r1".into() };
    cluster.inject("n1", EngineOutput::Blocked(vec![blocked]));
    cluster.run(120_000);
    let trace = cluster.trace.join("\n");
    assert_eq!(cluster.count("st off n1"), 0, "{trace}");
    assert_eq!(cluster.count("db start n1"), 0, "{trace}");
}

/// Its leader had read the power back as off, and its daemon ended before any log knew: the machine was powered off once more.
#[test]
fn a_fencing_outlives_the_daemon_that_had_it_done() {
    let mut cluster = with("");
    cluster.slow.insert("ipmi off".to_owned(), 1_000);
    cluster.cut("n1");
    cluster.run(1_500);
    cluster.leader = None;
    cluster.run(1_500);
    assert_eq!(cluster.count("ipmi power-status n2"), 1);
    cluster.trace.clear();
    cluster.restart_daemon("n2");
    cluster.elect_node("n2");
    cluster.run(5_000);
    let told = cluster.trace.join("\n");
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    assert!(!told.contains("Fencing n1"));
    assert_eq!(cluster.active_on("n2"), ["db"]);
    let left = cluster.hosts["n2"].tmpfs.keys();
    assert_eq!(left.filter(|key| key.starts_with("fenced/")).count(), 0);
}

/// A record that a daemon had kept came minutes late: the machine had been back, and an operator had switched it off to work on it.
#[test]
fn a_late_record_powers_on_nothing_that_was_switched_off_since() {
    let mut cluster = with("");
    let boot = cluster.incarnation("n1").boot;
    let reboot = FenceRecord {
        target: NodeName::from("n1"),
        boot,
        action: "reboot".to_owned(),
        devices: vec!["ipmi".to_owned()],
        by: NodeName::from("w"),
        reason: "it was lost".to_owned(),
        outcome: FenceOutcome::Confirmed(crate::api::evidence::Evidence::PowerOff),
        wall_ms: cluster.clock("n1").wall_ms,
        took_ms: 10,
        is_ordered: false,
    };
    cluster.cut("n1");
    cluster.run(5_000);
    cluster.power_on("n1");
    cluster.run(2_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
    cluster.ask("n2", fence("n1", FenceAction::Off));
    cluster.run(3_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    cluster.trace.clear();
    let late = Entry::Fencing(reboot).encode();
    cluster.log.push((Term(cluster.term), late, None));
    cluster.commit();
    // Who has not powered it on itself looks what is off still.
    cluster.elect_node("w");
    cluster.run(5_000);
    let told = cluster.trace.join("\n");
    assert!(!told.contains("ipmi on"));
}
