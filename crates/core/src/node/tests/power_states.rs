//! What is read of a power state, and by whom.

use super::fencing::{presence, with};
use super::finds::silent;
use super::*;
use crate::state::Presence;

/// It said off and did nothing, its power was read as on, and then the reading could not be begun: that counted as off.
#[test]
fn a_device_that_has_told_its_power_state_has_one() {
    let mut cluster = with("fencing_topology n1: ipmi\n");
    for node in ["n2", "w"] {
        let off = format!("ipmi off {node}");
        cluster.scripted.insert(off, [0; 99].into());
        let mut reads = VecDeque::from([CANNOT_RUN; 99]);
        reads.push_front(0);
        let status = format!("ipmi power-status {node}");
        cluster.scripted.insert(status, reads);
    }
    silent(&mut cluster, "n1");
    // The harness ends the test where a resource is active twice.
    cluster.run(25_000);
    assert!(cluster.count("ipmi power-status n2") > 2);
    assert!(cluster.active_on("n2").is_empty());
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
}

/// The second outlet took two attempts, and the first one was then read by a witness, which has no agents.
#[test]
fn whoever_had_a_device_act_reads_its_power_state() {
    let mut cluster = with("fencing_topology n1: left,right\n");
    let fails_once = "right off n2".to_owned();
    cluster.scripted.insert(fails_once, [1].into());
    let is_on = "right power-status n2".to_owned();
    cluster.scripted.insert(is_on, [0].into());
    cluster.cut("n1");
    cluster.run(10_000);
    assert_eq!(cluster.count("right off w"), 1);
    assert_eq!(cluster.count_until_fenced("left power-status n2"), 2);
    assert_eq!(cluster.count("left power-status w"), 0);
    assert_eq!(cluster.active_on("n2"), ["db"]);
}
