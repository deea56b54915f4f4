//! The configuration keeps the cluster from looking what runs where; what the cluster itself has come to doubt is looked at all the same.

use super::finds::{GROUP, loses_quorum};
use super::*;
use crate::api::admin::{Lifetime, Switch};

const NO_PROBES: &str = "property enable-startup-probes=false\n";

/// A former leader wrote down that it starts the database on n2, which takes nothing any more. Nobody looked there, and it
/// started nowhere.
#[test]
fn what_was_only_meant_to_start_starts_elsewhere() {
    let everywhere = format!("location db-first db 100: n2\n{NO_PROBES}");
    let not_there = "location db-first db resource-discovery=never 100: n2\n".to_owned();
    for more in [everywhere, not_there] {
        let text = format!(
            "primitive db ocf:heartbeat:mysql op monitor interval=10s\n\
             primitive st2 stonith:external/ipmi params hostname=n2\n{more}"
        );
        let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
        let standby = |cluster: &mut Cluster, switch| {
            let request = Request::Standby {
                node: "n2".into(),
                switch,
                lifetime: Lifetime::Forever,
                who: "ann".to_owned(),
            };
            cluster.ask("w", request);
            cluster.run(1_000);
        };
        standby(&mut cluster, Switch::On);
        assert_eq!(cluster.active_on("n1"), ["db"]);
        cluster.lost_orders.insert("db start n2".to_owned());
        standby(&mut cluster, Switch::Off);
        standby(&mut cluster, Switch::On);
        cluster.elect_node("w");
        cluster.run(5_000);
        let told = cluster.trace.join("\n");
        assert_eq!(cluster.active_on("n1"), ["db"], "{more}{told}");
    }
}

/// It ran on without a quorum.
#[test]
fn what_was_cleaned_up_is_stopped_without_a_quorum() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &format!("{GROUP}{NO_PROBES}"));
    cluster.elect_node("n2");
    cluster.run(6_000);
    assert_eq!(cluster.active_on("n1"), ["address", "db", "fs"]);
    let lost = ["db monitor n1", "db start n1"].map(str::to_owned);
    cluster.lost_orders.extend(lost);
    let request = Request::Cleanup {
        resource: Some("db".to_owned()),
        node: None,
        who: "ann".to_owned(),
    };
    cluster.ask("n2", request);
    loses_quorum(&mut cluster, "n1");
    cluster.run(20_000);
    assert!(cluster.active_on("n1").is_empty());
}

/// Seed 1798254656480: a plan that only looks had taken over the start of a fence device, and the next one came when that had timed out.
#[test]
fn what_waits_for_a_look_does_not_wait_for_what_was_begun_before() {
    let text = format!(
        "primitive db ocf:heartbeat:mysql op monitor interval=10s\n\
         primitive slow ocf:sim:Process op start timeout=60s\n{NO_DEVICES}\n"
    );
    let stopped = text.replace("Process", "Process meta target-role=Stopped");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &stopped);
    cluster.run(2_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster.slow.insert("slow start".to_owned(), 50_000);
    super::unfenced::applies(&mut cluster, &text);
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    let request = Request::Cleanup {
        resource: Some("db".to_owned()),
        node: None,
        who: "ann".to_owned(),
    };
    cluster.ask("n2", request);
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
}
