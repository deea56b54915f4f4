//! Services that another cluster manager has started are taken over while they run.

use std::fs;

use crate::cluster::daemons::{single_with_resource, where_is};

/// As `docs/guides/migrating.md` has it: the configuration comes in maintenance, what runs is found, nothing is restarted.
#[test]
fn what_runs_already_is_found_in_maintenance_and_goes_on_after_it() {
    let root = tempfile::tempdir().unwrap();
    let Some((mut node, file)) = single_with_resource(root.path()) else {
        return;
    };
    // Now there is one that runs and of which the cluster knows nothing.
    let state = root.path().join("d2.state");
    fs::write(&state, "").unwrap();
    let begun = fs::metadata(&state).unwrap().modified().unwrap();
    node.good(&["maintenance", "on"]);
    let text = fs::read_to_string(&file).unwrap();
    let text = text.replace(
        "stonith-enabled=false",
        "stonith-enabled=false maintenance-mode=true",
    );
    let more = format!(
        "{text}primitive d2 ocf:heartbeat:Dummy params state=\"{}\" op monitor interval=5s \
         timeout=20s\nprimitive d3 ocf:heartbeat:Dummy params state=\"{}\" op monitor interval=5s timeout=20s\n",
        state.display(),
        root.path().join("d3.state").display()
    );
    fs::write(&file, more).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    let status = node.until("d2 found", |s| where_is(s, "d2").is_some());
    assert_eq!(
        where_is(&status, "d3"),
        None,
        "nothing starts in maintenance"
    );
    assert_eq!(status["is_maintenance"], true, "{status}");

    let said = node.good(&["maintenance", "off"]);
    assert!(said.contains("managed again"), "{said}");
    node.until("d3 started", |s| where_is(s, "d3").is_some());
    assert!(where_is(&node.status().unwrap(), "d2").is_some());
    assert_eq!(
        fs::metadata(&state).unwrap().modified().unwrap(),
        begun,
        "it was restarted"
    );
    assert!(node.good(&["show"]).contains("maintenance-mode=false"));

    // The way back: in maintenance the daemon leaves, and what runs stays.
    node.good(&["maintenance", "on"]);
    node.signal("-TERM");
    assert_eq!(node.end().code(), Some(0), "{}", node.log());
    assert_eq!(fs::metadata(&state).unwrap().modified().unwrap(), begun);
}
