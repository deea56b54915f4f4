//! What a node can carry, as Debian's own agent finds it out and tells it.

use std::path::Path;

use crate::cluster::daemons::{single, where_is};

/// The node's name is not the host's: the agent must not tell it of somebody else.
#[test]
fn a_resource_starts_where_an_agent_found_room() {
    if !Path::new("/usr/lib/ocf/resource.d/heartbeat/NodeUtilization").exists() {
        eprintln!("SKIPPED: this test needs the package resource-agents");
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let file = root.path().join("room.crm");
    let text = format!(
        "# what runs\nprimitive guest ocf:heartbeat:Dummy params state=\"{}\" utilization host_memory=1 \
         op monitor interval=60s timeout=60s\n\
         primitive room ocf:heartbeat:NodeUtilization op monitor interval=60s timeout=60s\n\
         property stonith-enabled=false placement-strategy=utilization\n",
        root.path().join("guest.state").display()
    );
    std::fs::write(&file, &text).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    node.until("the guest started", |s| where_is(s, "guest").is_some());
    let shown = node.good(&["show"]);
    let told = shown.strip_prefix(text.as_str());
    assert!(
        told.is_some_and(|told| told.starts_with("node n1 utilization cpu=")),
        "{shown}"
    );
    let query = "tool crm_attribute --quiet -t nodes --node n1 -z -n host_memory";
    let room = node.good(&query.split(' ').collect::<Vec<_>>());
    assert!(
        room.trim().parse::<u64>().is_ok_and(|room| room > 1),
        "{room}"
    );
}
