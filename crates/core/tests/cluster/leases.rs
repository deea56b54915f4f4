//! A node loses power together with its BMC.

use quorate_core::api::admin::{Lifetime, Request, Response, Switch};
use quorate_core::api::reason::RefusalCode;
use quorate_core::api::start::Timing;

use crate::Cluster;

const THREE: [&str; 3] = ["n1", "n2", "n3"];
const RESOURCES: &str = "
primitive ip Dummy meta requires=lease lease-address=192.0.2.1 op monitor interval=1s
primitive disk Dummy
location ip-first ip 200: n2
location ip-second ip 100: n1
location disk-first disk 200: n2
location disk-second disk 100: n1
";

fn device(name: &&str) -> String {
    format!("primitive st-{name} stonith:fence_ipmilan params ip={name} pcmk_host_list={name}\n")
}

fn after_pulled_cord(nodes: &[&str], more: &str, lost: &str) -> Cluster {
    let text = String::from_iter(nodes.iter().map(device)) + RESOURCES + more;
    let timing = Timing {
        watchdog_ms: Some(15_000),
        ..Timing::default()
    };
    let mut cluster = Cluster::with_timing(nodes, &text, timing);
    cluster.run(6_000);
    assert_eq!(cluster.active_on("n2"), ["disk", "ip"]);
    cluster.dead_bmcs.insert(format!("st-{lost}"));
    cluster.cut(lost);
    cluster.run(4_000);
    cluster
}

#[test]
fn only_the_leased_resource_moves_and_not_before_its_guard_has_expired() {
    let mut cluster = after_pulled_cord(&THREE, "", "n2");
    assert_eq!(cluster.active_on("n1"), ["ip"]);
    for name in ["n1", "n2"] {
        assert_eq!(
            cluster.hosts[name].guard.held,
            [[192, 0, 2, 1].into()].into()
        );
    }
    assert!(cluster.hosts["n2"].guard.until.0 < 1_000_000 + cluster.at("ip start n1"));
    cluster.run(25_000);
    assert_eq!(cluster.count("disk start"), 1);
    assert!(cluster.count("st-n2 off") > 1, "fencing is not repeated");
}

#[test]
fn a_lost_node_has_closed_its_listeners_before_a_leased_resource_moves() {
    let proxy = "primitive proxy Dummy meta requires=lease lease-listeners=\"8080 127.0.0.2\"
clone proxies proxy
location not-on-n3 proxies -inf: n3
";
    let text = String::from_iter(THREE.iter().map(device)) + RESOURCES + proxy;
    let mut cluster = Cluster::with_timing(&THREE, &text, Timing::default());
    cluster.run(6_000);
    let ports = |cluster: &Cluster, name: &str| {
        let guard = &cluster.hosts[name].guard;
        [&guard.ports, &guard.held_ports].map(|ports| ports.contains(&8080))
    };
    assert_eq!(
        THREE.map(|name| ports(&cluster, name)),
        [[true, true], [true, true], [true, false]]
    );
    assert!(
        cluster.hosts["n1"]
            .guard
            .held
            .contains(&[127, 0, 0, 2].into())
    );
    cluster.dead_bmcs.insert("st-n2".to_owned());
    cluster.cut("n2");
    cluster.run(4_000);
    let moved_at = 1_000_000 + cluster.at("ip start n1");
    assert!(cluster.hosts["n2"].guard.until.0 < moved_at);
    assert!(cluster.hosts["n1"].guard.until.0 > moved_at);
}

#[test]
fn a_pair_waits_for_fencing() {
    assert_eq!(
        after_pulled_cord(&THREE[..2], "", "n2").count("ip start"),
        1
    );
}

#[test]
fn a_leased_resource_waits_for_what_it_is_ordered_after() {
    let cluster = after_pulled_cord(&THREE, "order o Mandatory: disk ip", "n2");
    assert_eq!(cluster.count("ip start"), 1);
}

#[test]
fn the_survivors_restart_and_move_leased_resources() {
    let mut cluster = after_pulled_cord(&THREE, "", "n3");
    cluster.hosts.get_mut("n2").unwrap().active.remove("ip");
    cluster.run(3_000);
    assert_eq!(cluster.count("ip start n2"), 2);
    let standby = Request::Standby {
        node: "n2".into(),
        switch: Switch::On,
        lifetime: Lifetime::Forever,
        who: String::new(),
    };
    cluster.ask("n1", standby);
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["ip"]);
}

#[test]
fn a_leased_resource_is_not_stopped_while_its_successor_cannot_start() {
    let mut cluster = after_pulled_cord(&THREE, "", "n3");
    let text = cluster.state("n1").document.text.clone();
    // The lease of n3 has not covered this resource, so it waits for fencing.
    let waits = "primitive new Dummy\nlocation new-home new inf: n1\norder o Optional: new ip\n";
    cluster.ask(
        "n1",
        crate::applying(text.replace("ip 100: n1", "ip 900: n1") + waits, ""),
    );
    cluster.run(3_000);
    assert!(cluster.state("n1").document.text.contains("new-home"));
    assert_eq!(cluster.count("new start"), 0);
    assert_eq!(cluster.count("ip start") - cluster.count("ip stop"), 1);
}

#[test]
fn the_watchdog_counts_after_the_devices_have_failed() {
    let mut cluster = after_pulled_cord(&THREE, "property watchdog-fallback=true", "n2");
    cluster.run(25_000);
    assert!(cluster.at("disk start n1") > cluster.at("power of n2 is gone") + 15_000);
}

#[test]
fn a_node_that_has_lost_its_lease_does_not_leave_with_running_resources() {
    let proxies = "primitive proxy Dummy meta requires=lease op monitor interval=1s
clone proxies proxy
";
    let text = String::from_iter(THREE.iter().map(device)) + proxies;
    let mut cluster = Cluster::with_timing(&THREE, &text, Timing::default());
    cluster.run(6_000);
    let leader = cluster.hosts["n1"]
        .node
        .as_ref()
        .unwrap()
        .local_view()
        .leader;
    let name = if leader == Some("n3".into()) {
        "n2"
    } else {
        "n3"
    };
    cluster.dead_bmcs.insert(format!("st-{name}"));
    let frozen = cluster.hosts.get_mut(name).unwrap().node.take();
    cluster.run(4_000);
    assert!(cluster.state("n1").nodes[name].is_released());

    cluster.hosts.get_mut(name).unwrap().node = frozen;
    let reply = cluster.ask(name, Request::remove(name.into(), String::new()));
    assert_eq!(
        reply.as_ref().and_then(Response::refusal),
        Some(RefusalCode::HasResources),
        "{reply:?}"
    );
    assert!(cluster.state("n1").members.contains_key(name));
}
