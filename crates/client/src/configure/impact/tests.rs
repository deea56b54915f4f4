//! What previews say about services and quorum.

use quorate_fixtures::{cluster, started};

use super::*;

/// The fence device would have run on, and a clone counted as often as it runs.
#[test]
fn a_change_that_stops_every_service_says_so() {
    let (mut state, local) = cluster();
    let device = "primitive power stonith:external/ipmi params hostname=n1\n";
    state.document.text.push_str(device);
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    n2.resources
        .insert("power".into(), started("stonith").into());
    let state = ClusterState::decode(&state.encode()).unwrap();
    let text = state.document.text.clone();
    let current = Current {
        state,
        local,
        text: text.clone(),
    };
    let off = "meta target-role=Stopped";
    let stopped = |names: &[&str]| {
        let lines = text.lines().map(|line| {
            let is_it = names.iter().any(|name| line.contains(&format!(" {name} ")));
            format!(
                "{line}{}\n",
                if is_it {
                    format!(" {off}")
                } else {
                    String::new()
                }
            )
        });
        Impact::of(&current, &lines.collect::<String>())
    };
    let database = stopped(&["db-g"]);
    assert_eq!(database.stopped, ["db-fs-p", "db-ip-p", "db-mysql-p"]);
    assert!(!database.stops_everything(), "{}", database.text());
    let all = stopped(&["db-g", "ping-c"]);
    assert!(all.stops_everything(), "{}", all.text());
}

/// `quorate up` relies on this option to preview a change from fence devices to watchdogs.
#[test]
fn the_last_fence_device_is_stopped_only_if_watchdogs_replace_it() {
    let (mut state, local) = cluster();
    let text = "primitive power stonith:fence_sbd params devices=/dev/a\n".to_owned();
    state.document.text.clone_from(&text);
    for node in state.nodes.values_mut() {
        node.resources.clear();
        node.watchdog_ms = None;
    }
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    n2.resources
        .insert("power".into(), started("stonith").into());
    let state = ClusterState::decode(&state.encode()).unwrap();
    let current = Current { state, local, text };
    assert_eq!(Impact::of(&current, "").abandoned, ["power"]);
    let replaced = Impact::of(&current, "property have-watchdog=true\n");
    assert!(replaced.abandoned.is_empty(), "{}", replaced.text());
}
