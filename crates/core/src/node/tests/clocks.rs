//! Wall clocks that differ.

use super::*;

/// Each failure had expired when the leader heard of it: the start was tried there for ever, and no other node got its turn.
#[test]
fn a_failure_counts_although_its_nodes_clock_is_behind() {
    let text = format!(
        "primitive db ocf:sim:Database meta failure-timeout=60s op monitor interval=10s\n\
         location l db 100: n1\n{NO_DEVICES}\n"
    );
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.ahead_ms.insert("n2".to_owned(), 600_000);
    cluster.elect_node("n2");
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster
        .scripted
        .insert("db start n1".to_owned(), [1; 1_000].into());
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    cluster.run(20_000);
    assert_eq!(unfenced::elsewhere(&cluster), ["db"]);
}
