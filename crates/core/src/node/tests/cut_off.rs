//! Who hears nobody may be cut off itself.

use super::finds::{answers, silent};
use super::*;

const BOARDS: &str = "\
primitive st1 stonith:external/ipmi params hostname=r1
primitive st2 stonith:external/ipmi params hostname=r2
";

/// The only voter, and two remote members of which it loses these one after the other. Nobody else answers from then on, or all do.
fn loses(nodes: &[&str], hears_others: bool) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "r1", "r2"], BOARDS);
    cluster.run(2_000);
    if !hears_others {
        let last = Millis(cluster.now - DETECTION_MS);
        cluster.engine_of("n1").heard = Some(last);
    }
    for node in nodes {
        silent(&mut cluster, node);
        cluster.run(300);
    }
    cluster
}

fn fencings(cluster: &Cluster) -> usize {
    cluster.count("st1 off n1") + cluster.count("st2 off n1")
}

/// The cable of the only voter was out for a moment, and it had all the others fenced for that.
#[test]
fn who_loses_all_others_at_once_waits_for_them() {
    for (silent_ms, count) in [(2_000, 0), (5_000, 2)] {
        let mut cluster = loses(&["r1", "r2"], false);
        cluster.run(silent_ms);
        cluster.engine_of("n1").heard = None;
        if count == 0 {
            answers(&mut cluster, "r1");
            answers(&mut cluster, "r2");
        }
        cluster.run(10_000);
        assert_eq!(fencings(&cluster), count);
    }
}

#[test]
fn who_loses_one_and_hears_another_fences_it_at_once() {
    let mut cluster = loses(&["r1"], true);
    assert_eq!(fencings(&cluster), 1);
    // Then nobody is left but the other one.
    cluster.run(5_000);
    let last = Millis(cluster.now - DETECTION_MS);
    cluster.engine_of("n1").heard = Some(last);
    silent(&mut cluster, "r2");
    cluster.run(300);
    assert_eq!(fencings(&cluster), 2);
}

/// Seed 1798134442149: a leader froze while a plan was made that had n1 fenced. It woke with that plan, long after n1 was back and others
/// had elected another leader.
#[test]
fn who_wakes_with_an_old_plan_fences_nobody_without_a_lease() {
    let text = "primitive st1 stonith:external/ipmi params hostname=n1\n";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.elect_node("n2");
    cluster.run(3_000);
    let leader = cluster.hosts.get_mut("n2").and_then(|n2| n2.node.as_mut());
    leader.expect("it lives").timing.plans_aside_from = 1;
    silent(&mut cluster, "n1");
    cluster.now += 26_000;
    cluster.engine_of("n2").has_lease = false;
    let plans = std::mem::take(&mut cluster.plans);
    assert!(!plans.is_empty());
    for request in plans {
        let (id, plan) = (request.id, request.make());
        cluster.step("n2", Event::Planned { id, plan });
    }
    let told = cluster.trace.join("\n");
    assert!(!told.contains("Fencing n1"));
    // Nobody else was elected after all.
    cluster.engine_of("n2").has_lease = true;
    let leader = cluster.hosts.get_mut("n2").and_then(|n2| n2.node.as_mut());
    leader.expect("it lives").timing.plans_aside_from = 100;
    cluster.run(1_000);
    let told = cluster.trace.join("\n");
    assert!(told.contains("st1 off"));
}

/// Seed 1798240847434: a start that cannot be done without a quorum was taken for a demotion that cannot, and blocked a stop.
#[test]
fn what_a_promotion_would_need_is_stopped_without_a_quorum() {
    let text = "\
primitive base ocf:sim:Process
primitive web ocf:sim:Process
primitive store ocf:sim:Process op monitor interval=3s
clone webs web
clone stores store meta promotable=true clone-max=1 target-role=Unpromoted
location here base inf: n1
location there stores inf: n1
order o1 Mandatory: base webs
order o2 Mandatory: webs:start stores:promote
colocation c inf: stores:Promoted webs
property stonith-enabled=false
";
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], text);
    cluster.run(3_000);
    cluster.elect_node("n2");
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ["base", "store", "web"]);
    cluster.cut_off.insert("n1".to_owned());
    super::unfenced::is_lost(&mut cluster, "n1");
    cluster.run(10_000);
    assert!(cluster.position("web stop n1") < cluster.position("base stop n1"));
}
