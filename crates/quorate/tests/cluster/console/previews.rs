//! What the page and the command line say before they ask.

use serde_json::json;

use super::http::call;
use super::{REPLICAS, add, can_run, cluster, eventually, web};
use crate::cluster::daemons::{state_of, where_is};

#[track_caller]
fn assert_lines(text: &str, wanted: &[&str]) {
    for line in wanted {
        assert!(text.contains(line), "no `{line}` in\n{text}");
    }
}

#[test]
fn a_preview_lists_what_stops_moves_and_is_promoted_and_what_becomes_of_quorum() {
    if !can_run(&["/usr/bin/curl"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = cluster(root.path(), &["n1", "n2", "n3"]);
    let pinned = "primitive db SERVICE\nlocation db-only db rule -inf: #uname ne n3\n";
    add(root.path(), &nodes[0], &format!("{pinned}{REPLICAS}"));
    let (_server, url) = web(&nodes[0], &[]);
    let on_page = |action| {
        let (_, preview) = call(&url, &json!({ "preview": action }), &[]);
        preview["effect"].as_str().unwrap_or_default().to_owned()
    };
    let fence = |node| on_page(json!({"action": "fence", "node": node}));
    let without_n3 = [
        "db stops on n3 and cannot run elsewhere",
        "replica stops on n3",
        "replica is promoted on n1",
    ];
    for text in [fence("n3"), nodes[0].bad(&["fence", "n3"])] {
        assert_lines(&text, &without_n3);
        assert_lines(&text, &["Quorum is kept: 2 of 3"]);
    }
    assert_lines(&fence("n1"), &["mysql moves from n1 to n"]);
    let standby = on_page(json!({"action": "standby", "node": "n3", "is_on": true}));
    assert_lines(&standby, &without_n3);
    assert_lines(
        &standby,
        &[
            "replica stops on n3 (n3 is in standby)",
            "Quorum is not affected",
        ],
    );

    // Nothing is recovered in maintenance.
    nodes[0].good(&["maintenance", "on"]);
    let unmanaged = eventually(|| fence("n1"), |text| !text.contains("moves"));
    assert_lines(&unmanaged, &["mysql stops on n1 and cannot run elsewhere"]);
    nodes[0].good(&["maintenance", "off"]);

    nodes[0].good(&["standby", "n3"]);
    nodes[0].until("db stopped", |status| where_is(status, "db").is_none());
    let cleanup = on_page(json!({"action": "cleanup", "resource": "db"}));
    assert_lines(&cleanup, &["db stays down"]);
    nodes[0].good(&["online", "n3"]);
    nodes[0].until("db started", |status| where_is(status, "db").is_some());

    nodes[1].kill();
    nodes[0].until("n2 fenced", |status| state_of(status, "n2") == "OFFLINE");
    for text in [fence("n3"), nodes[0].bad(&["fence", "n3"])] {
        assert_lines(
            &text,
            &["QUORUM IS LOST", "db stops on n3", "mysql stops on n1"],
        );
        assert!(
            !text.contains("starts on") && !text.contains("is promoted on"),
            "{text}"
        );
    }
    add(root.path(), &nodes[0], "property no-quorum-policy=freeze\n");
    let frozen = fence("n3");
    assert!(
        frozen.contains("QUORUM IS LOST") && !frozen.contains("mysql"),
        "{frozen}"
    );
}
