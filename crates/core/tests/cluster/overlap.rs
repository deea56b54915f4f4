//! News while an action runs that takes long: what has nothing to do with it goes on at once, what has waits.

use super::*;
use quorate_core::api::admin::{Lifetime, Switch};

const FENCING: &str = "\
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive st3 stonith:external/ipmi params hostname=n3
";

/// `arbiter` takes 20 s to start.
fn cluster(configuration: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &format!("{configuration}{FENCING}"));
    cluster.slow.insert("arbiter start", 20_000);
    cluster
}

fn standby(cluster: &mut Cluster, name: &str) {
    let request = Request::Standby {
        node: NodeName::from(name),
        switch: Switch::On,
        lifetime: Lifetime::Forever,
        who: "root".to_owned(),
    };
    cluster.ask("n1", request);
}

#[test]
fn a_slow_start_does_not_hold_up_others() {
    let mut cluster = cluster(
        "primitive arbiter ocf:test:arbiter\nprimitive db ocf:test:db\n\
         location a arbiter inf: n3\nlocation b db 50: n1\nlocation c db -inf: n3\n",
    );
    cluster.run(8_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    standby(&mut cluster, "n1");
    cluster.run(2_000);
    assert!(cluster.active_on("n2").contains(&"db"));
    assert_eq!(cluster.count("arbiter start n3"), 0);
    cluster.run(30_000);
    assert_eq!(cluster.count("arbiter start n3"), 1);
    assert_eq!(cluster.count("arbiter stop"), 0);
}

/// A replicated database and its arbitrator after the loss of everything: who is promoted is known when all instances have
/// told how far they got, and until one is promoted the arbitrator finds nothing to join.
#[test]
fn a_promotion_does_not_wait_for_an_optional_successor() {
    let mut cluster = cluster(
        "primitive arbiter ocf:test:arbiter\nprimitive mq ocf:test:mq\n\
         ms ms-mq mq meta clone-max=2 notify=true\n\
         location a arbiter inf: n3\nlocation b ms-mq -inf: n3\n\
         order o Optional: ms-mq:promote arbiter\n",
    );
    cluster.run(60_000);
    let promoted = ["n1", "n2"].map(|name| cluster.count(&format!("mq promote {name}")));
    assert_eq!(promoted.iter().sum::<usize>(), 1);
    let home = if promoted[0] == 1 { "n1" } else { "n2" };
    let (promotion, arbiter) = (
        cluster.at(&format!("mq promote {home}")),
        cluster.at("arbiter start n3"),
    );
    assert!(promotion + 10_000 < arbiter);
    assert_eq!(cluster.count("arbiter start n3"), 1);
    assert_eq!(cluster.count("arbiter stop"), 0);
}

/// What the slow one needs may not be stopped under it.
#[test]
fn what_a_starting_resource_needs_is_stopped_after_it() {
    let mut cluster = cluster(
        "primitive arbiter ocf:test:arbiter\nprimitive db ocf:test:db\n\
         location a arbiter inf: n3\nlocation b db 50: n1\nlocation c db -inf: n3\n\
         order o Mandatory: db arbiter\n",
    );
    cluster.run(8_000);
    assert!(cluster.active_on("n1").contains(&"db"));
    standby(&mut cluster, "n1");
    cluster.run(60_000);
    let (started, stopped) = (cluster.at("arbiter start n3"), cluster.at("db stop n1"));
    assert!(started < stopped);
    assert!(cluster.at("arbiter stop n3") < stopped);
    assert!(cluster.active_on("n2").contains(&"db"));
    assert!(cluster.active_on("n3").contains(&"arbiter"));
}

/// Instances that are told of each other: what they heard before the slow start is not said again, what follows it is.
#[test]
fn a_slow_clone_does_not_hold_up_others() {
    let mut cluster = cluster(
        "primitive mq ocf:test:mq\nprimitive db ocf:test:db op monitor interval=1s\n\
         ms ms-mq mq meta notify=true interleave=false\nlocation b db 50: n1\n",
    );
    cluster.slow.insert("mq start", 20_000);
    cluster.run(8_000);
    let host = cluster.hosts.get_mut("n1").expect("known host");
    assert!(host.active.remove("db"), "it runs");
    // What agents say meanwhile makes no other plan.
    let before = cluster.state("n1").next_transition;
    for score in ["1", "2", "3"] {
        notifications::set(&mut cluster, "n2", "master-mq", score);
        cluster.run(500);
    }
    let after = cluster.state("n1").next_transition;
    assert!(after <= before + 3, "{before} {after}");
    cluster.run(3_000);
    assert_eq!(cluster.count("db start n1"), 2);
    assert_eq!(cluster.count("mq start"), 0);
    cluster.run(40_000);
    for name in ["n1", "n2", "n3"] {
        let started = format!("mq start {name}");
        assert_eq!(cluster.count(&started), 1);
        let heard = format!("{name} heard post-start of ");
        assert_eq!(cluster.count(&heard), 1);
    }
    assert_eq!(cluster.count("mq promote"), 1);
}

/// The same when the arbitrator is on its way up again while the promoted instance dies.
#[test]
fn a_recovery_does_not_wait_for_an_optional_successor() {
    let mut cluster = cluster(
        "primitive arbiter ocf:test:arbiter op monitor interval=1s\n\
         primitive mq ocf:test:mq op monitor interval=1s op monitor interval=2s role=Master\n\
         ms ms-mq mq meta clone-max=2 notify=true\n\
         location a arbiter inf: n3\nlocation b ms-mq -inf: n3\n\
         order o Optional: ms-mq:promote arbiter\n",
    );
    cluster.run(60_000);
    let forget = |cluster: &mut Cluster, name: &str, what: &str| {
        let host = cluster.hosts.get_mut(name).expect("known host");
        assert!(host.active.remove(what), "{what} runs on {name}");
        host.promoted.remove(what);
    };
    let promoted = |cluster: &Cluster| cluster.count("mq promote ");
    let before = promoted(&cluster);
    forget(&mut cluster, "n3", "arbiter");
    cluster.run(4_000);
    let is_home = |name: &&str| !cluster.hosts[*name].promoted.is_empty();
    let home = ["n1", "n2"]
        .into_iter()
        .find(is_home)
        .expect("one is promoted");
    forget(&mut cluster, home, "mq");
    cluster.run(8_000);
    assert!(promoted(&cluster) > before);
    assert_eq!(cluster.count("arbiter start n3"), 1);
    cluster.run(30_000);
    assert_eq!(cluster.count("arbiter start n3"), 2);
}

/// `vm` is to go from n3 to n2, and one part of that takes a minute; n1 runs `db`.
fn migrates(slow: &'static str) -> Cluster {
    let mut cluster = cluster(
        "primitive vm ocf:test:vm meta allow-migrate=true \\\n\
         \top migrate_to timeout=100s op migrate_from timeout=100s\n\
         primitive db ocf:test:db\n\
         location a vm 100: n3\nlocation b vm 50: n2\nlocation c db 100: n1\n",
    );
    cluster.slow.insert(slow, 60_000);
    cluster.run(8_000);
    assert_eq!(cluster.active_on("n3"), ["vm"]);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    let node = cluster.hosts["n3"].node.as_ref().expect("it lives");
    assert_ne!(node.local_view().leader, Some("n1".into()));
    standby(&mut cluster, "n3");
    cluster.run(1_000);
    cluster
}

/// The machine was a minute on its way, and so long nothing of a dead host was started.
#[test]
fn a_live_migration_does_not_hold_up_a_recovery() {
    for slow in ["vm migrate_to", "vm migrate_from"] {
        let mut cluster = migrates(slow);
        cluster.cut("n1");
        cluster.run(5_000);
        let told = cluster.text();
        assert_eq!(cluster.count("db start n2"), 1, "{told}");
        assert_eq!(cluster.count(slow), 0, "{told}");
        cluster.run(100_000);
        let told = cluster.text();
        assert!(cluster.active_on("n2").contains(&"vm"), "{told}");
        assert!(cluster.active_on("n3").is_empty(), "{told}");
        for once in ["vm start", "vm migrate_to", "vm migrate_from"] {
            assert_eq!(cluster.count(once), 1, "{once}\n{told}");
        }
    }
}

/// Seed 1798122171148: its source fell silent on the way, nothing was found at the target yet, and it arrived there before the source was
/// off. It was started a second time then.
#[test]
fn a_machine_that_a_lost_host_sends_off_is_looked_for_when_that_one_is_off() {
    let mut cluster = migrates("vm migrate_to");
    let devices = ["st1", "st2", "st3"].map(str::to_owned);
    cluster.dead_bmcs.extend(devices);
    cluster.hosts.get_mut("n3").expect("a host").is_cut_off = true;
    cluster.run(70_000);
    assert_eq!(cluster.active_on("n2"), ["vm"]);
    // Wherever it is wanted now, it is on n2.
    standby(&mut cluster, "n2");
    cluster.dead_bmcs.clear();
    cluster.run(200_000);
    assert!(cluster.active_on("n1").contains(&"vm"));
    assert!(cluster.active_on("n2").is_empty());
}

/// Where it is to go is another host now: what is under way leads to the first one, and was taken for the way to the second.
#[test]
fn a_migration_to_another_host_is_another_one() {
    let mut cluster = migrates("vm migrate_to");
    standby(&mut cluster, "n2");
    cluster.run(100_000);
    let told = cluster.text();
    assert!(cluster.active_on("n1").contains(&"vm"), "{told}");
    assert_eq!(cluster.count("vm migrate_from"), 0, "{told}");
    // It is found on the first one, and starts anew: once.
    assert_eq!(cluster.count("vm start n1"), 1, "{told}");
}

/// Seed 1798153249800: the only instance of a clone is banned from its node while what needs it is starting.
#[test]
fn an_instance_that_a_starting_resource_needs_is_stopped_after_it() {
    let mut cluster = cluster(
        "primitive arbiter ocf:test:arbiter\nprimitive db ocf:test:db\nclone db-clone db meta clone-max=1\n\
         location a arbiter inf: n1\nlocation b db-clone 50: n1\nlocation c db-clone -inf: n3\n\
         order o Mandatory: db-clone arbiter\n",
    );
    cluster.run(8_000);
    let request = Request::Ban {
        resource: "db".to_owned(),
        node: Some(NodeName::from("n1")),
        expires_ms: None,
        who: "root".to_owned(),
    };
    cluster.ask("n1", request);
    cluster.run(60_000);
    let (started, stopped) = (cluster.at("arbiter start n1"), cluster.at("db stop n1"));
    assert!(started < stopped);
}
