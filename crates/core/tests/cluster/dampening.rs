//! Attributes whose changes are delayed.

use super::notifications::set;
use super::*;
use quorate_core::api::admin::{Access, Lifetime};
use quorate_core::state::dampening::{REFRESH, delay_attribute};

const NODES: [&str; 3] = ["n1", "n2", "n3"];

fn set_private(cluster: &mut Cluster, name: &str, value: &str) {
    let request = Request::Attribute {
        node: "n1".into(),
        name: name.to_owned(),
        access: Access::Set(value.to_owned()),
        lifetime: Lifetime::Private,
        who: String::new(),
    };
    cluster.ask("n1", request);
}

/// `db` runs on n1, and follows the best `pingd`, which is delayed by 5 s.
fn connected() -> Cluster {
    let text = "property stonith-enabled=false\nprimitive db ocf:test:db\nlocation l db rule pingd: defined pingd\n";
    let mut cluster = Cluster::new(&NODES, text);
    cluster.run(10_000);
    for node in NODES {
        set(&mut cluster, node, "pingd", "100");
        cluster.run(200);
    }
    set_private(&mut cluster, &delay_attribute("pingd"), "5000");
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster
}

#[test]
fn a_value_that_returns_in_time_moves_nothing_and_one_that_stays_does() {
    let mut cluster = connected();
    for value in ["0", "100", "0", "100", "0"] {
        set(&mut cluster, "n1", "pingd", value);
        cluster.run(4_000);
    }
    assert_eq!(cluster.count("db stop"), 0);
    cluster.run(2_000);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

#[test]
fn a_change_on_all_nodes_within_the_delay_moves_nothing() {
    let mut cluster = connected();
    for node in NODES {
        set(&mut cluster, node, "pingd", "0");
        cluster.run(2_000);
    }
    for status in cluster.state("n1").nodes.values() {
        assert_eq!(status.transient["pingd"], "0");
    }
    assert_eq!(cluster.count("db stop"), 0);
}

#[test]
fn a_refresh_or_the_end_of_the_delay_lets_the_value_take_effect() {
    for (name, value) in [(REFRESH.to_owned(), "1"), (delay_attribute("pingd"), "0")] {
        let mut cluster = connected();
        set(&mut cluster, "n1", "pingd", "0");
        cluster.run(500);
        set_private(&mut cluster, &name, value);
        cluster.run(500);
        assert_eq!(cluster.active_on("n2"), ["db"], "{name}");
    }
}

#[test]
fn a_pending_value_outlives_the_leader() {
    let mut cluster = connected();
    set(&mut cluster, "n1", "pingd", "0");
    cluster.run(1_000);
    let view = cluster.hosts["n1"].node.as_ref().unwrap().local_view();
    let leader = view.leader.unwrap().0;
    cluster.kill_daemon(&leader);
    cluster.start_daemon(&leader);
    cluster.run(15_000);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

#[test]
fn pending_values_take_effect_on_the_way_back_to_the_first_protocol_version() {
    let mut cluster = connected();
    set(&mut cluster, "n1", "pingd", "0");
    cluster.run(500);
    for level in [Level::THIRD, Level::SECOND, Level::FIRST] {
        let (hold, who) = (Some(level), String::new());
        cluster.ask("n1", Request::Level { hold, who });
        cluster.run(500);
    }
    let status = &cluster.state("n1").nodes["n1"];
    assert_eq!(status.transient["pingd"], "0");
    assert_eq!(status.private, BTreeMap::new());
    assert_eq!(cluster.active_on("n2"), ["db"]);
}
