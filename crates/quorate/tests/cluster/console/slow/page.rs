//! The web page in Chromium, by keyboard alone.

use std::fs;

use serde_json::{Value, json};

use super::browser::{Browser, CHROMIUM};
use crate::cluster::console::can_run;
use crate::cluster::console::{MARKUP, SECRET, cluster, eventually, web, with_login};
use crate::cluster::daemons::{Node, where_is};

pub const FITS: &str = "document.documentElement.scrollWidth <= visualViewport.width";

#[test]
fn the_page_follows_a_failover_and_never_shows_stale_data_as_live() {
    if !can_run(&[CHROMIUM]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = cluster(root.path(), &["n1", "n2", "n3"]);
    let (server, url) = web(&nodes[2], &[]);
    let mut browser = Browser::start(&root.path().join("profile"));
    browser.display(1100, 760, "light");
    browser.send("Page.navigate", &json!({ "url": url }));
    browser.sees("#resources [title='mysql on n1: Started']", "");
    browser.sees("#liveness.good", "n3");
    browser.activate("[href='#faults']");
    browser.sees("#matrix table", "n1");
    browser.screenshot("faults");

    browser.activate("[href='#configuration']");
    eventually(
        || browser.evaluate("editor.value"),
        |text| text.as_str().is_some_and(|text| text.contains("prefer-n1")),
    );
    assert!(
        !browser
            .evaluate("editor.value")
            .to_string()
            .contains(SECRET)
    );
    browser.evaluate("editor.setSelectionRange(0, 0)");
    browser.type_into("#editor", "# größe\nlocation nowhere nothing 1: n1\n");
    browser.sees("#findings", "Line 2");
    browser.sees("#marks .bad u", "nothing");
    browser.screenshot("editor");
    browser.evaluate("editor.setSelectionRange(0, editor.value.indexOf(': n1') + 5)");
    browser.type_into("#editor", "rsc_defaults resource-stickiness=50\n");
    browser.activate("#plan");
    browser.sees("#dialog-body", "+rsc_defaults");
    browser.screenshot("plan");
    browser.activate("#confirm");
    eventually(
        || nodes[2].good(&["show"]),
        |text| text.contains("resource-stickiness=50"),
    );

    browser.activate("[href='#overview']");
    stops_starts_restarts_and_bans(&mut browser, &nodes[2]);
    browser.activate("#nodes [data-key='node n1']");
    browser.sees("#details-panels", "fence_dummy");
    browser.activate("[data-key='standby n1']");
    browser.sees("#dialog-body", "mysql moves from n1");
    browser.screenshot("preview");
    browser.activate("#close");
    browser.activate("[data-key='fence n1']");
    browser.sees("#dialog-body", "mysql moves from n1");
    nodes[2].good(&["maintenance", "on"]);
    browser.activate("#confirm");
    browser.sees("#dialog-body", "the effect has changed");
    browser.sees("#dialog-body", "mysql stops on n1");
    browser.activate("#close");
    nodes[2].good(&["maintenance", "off"]);
    assert_eq!(
        where_is(&nodes[2].status().unwrap(), "mysql").unwrap(),
        "n1"
    );

    browser.activate("[href='#overview']");
    nodes[0].kill();
    browser.sees("#transition", "the start of mysql");
    browser.sees("#resources", "Starting");
    browser.screenshot("starting");
    browser.activate("[href='#history']");
    browser.sees("#incidents .failure .legend .good", "");
    browser.sees("#incidents .failure .legend .bad", "");
    browser.sees("#incidents .failure", "mysql moved from n1");
    browser.screenshot("incidents");
    browser.display(390, 760, "dark");
    for view in ["configuration", "site", "faults", "history", "overview"] {
        browser.activate(&format!("[href='#{view}']"));
        browser.sees(&format!("#view-{view}"), "");
        assert_eq!(browser.evaluate(FITS), true, "{view}");
    }
    browser.screenshot("phone");

    browser.display(1100, 720, "light");
    fs::write(root.path().join("backups.fail"), "").unwrap();
    browser.sees("#attention", MARKUP);
    browser.activate("[data-key='resource backups']");
    browser.sees("#details-panels", "login ");
    browser.sees("#details-panels", "password");
    browser.sees("#explanation", "runs on");
    assert_eq!(
        browser.evaluate("document.querySelectorAll('img').length"),
        1
    );
    assert!(
        !browser
            .evaluate("document.body.textContent")
            .to_string()
            .contains(SECRET)
    );
    browser.screenshot("explain");
    browser.activate("[href='#overview']");
    browser.activate("#attention [data-key=cleanup]");
    browser.activate("#confirm");
    eventually(
        || nodes[2].status().unwrap()["failures"].clone(),
        |failures| *failures == json!([]),
    );

    nodes[2].signal("-STOP");
    browser.sees(".lost #alarm", "");
    browser.screenshot("lost");
    nodes[2].signal("-CONT");
    browser.sees("#liveness.good", "");
    nodes[1].kill();
    browser.sees(".stale:not(.lost) #alarm", "");
    browser.screenshot("no-quorum");
    drop(server);
    browser.sees(".lost #alarm", "");
    assert_eq!(browser.problems, Vec::<Value>::new());
}

fn stops_starts_restarts_and_bans(browser: &mut Browser, node: &Node) {
    browser.activate("[data-key='fold database']");
    assert_eq!(browser.evaluate("resources.children.length"), 3);
    browser.activate("[data-key='fold database']");
    browser.activate("[data-key='resource address']");
    browser.sees("#details-panels", "prefer-n1");
    for (keys, effect, result) in [
        (&["stop"][..], "address stops", "address stopped on n1"),
        (&["start"], "address starts", "address started on n1"),
        (&["restart"], "address restarts", "address restarted on n1"),
        (
            &["Ban", "ban n2"],
            "No running service",
            "banned address from n2",
        ),
        (&["clear"], "No running service", "cleared the ban"),
    ] {
        for key in keys {
            browser.activate(&format!("#details-actions [data-key='{key}']"));
        }
        browser.sees("#dialog-body", effect);
        browser.activate("#confirm");
        browser.sees("#details-incidents > :first-child", result);
    }
    assert_eq!(where_is(&node.status().unwrap(), "address").unwrap(), "n1");
    browser.activate("[href='#overview']");
}

#[test]
fn a_reader_logs_in_and_filters_a_thousand_resources() {
    if !can_run(&[CHROMIUM]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = cluster(root.path(), &["n1"]).remove(0);
    let line = |number| {
        format!(
            "primitive app{number:03} ocf:example:Service params directory={}\n",
            root.path().display()
        )
    };
    let file = root.path().join("many.crm");
    fs::write(&file, String::from_iter((0..1000).map(line))).unwrap();
    node.good(&[
        "apply",
        "--update",
        file.to_str().unwrap(),
        "--yes",
        "--no-host",
    ]);
    let options = with_login(&node);
    let (_server, url) = web(&node, &options.each_ref().map(String::as_str));
    let mut browser = Browser::start(&root.path().join("profile"));
    browser.display(1100, 720, "dark");
    browser.send("Page.navigate", &json!({ "url": url }));
    browser.type_into("[name=user]", "read");
    browser.type_into("[name=password]", "it's a password");
    browser.screenshot("login");
    browser.activate("#login button");
    browser.sees("#resources", "app999");
    browser.screenshot("thousand");
    assert_eq!(
        browser.evaluate(
            "[...document.querySelectorAll('.operate')].some((it) => it.checkVisibility())"
        ),
        false
    );
    browser.type_into("#filter", "APP12");
    assert_eq!(browser.evaluate("resources.children.length"), 10);
    // A group keeps its members, and a member its group.
    for (text, rows) in [("database", 4), ("filesystem", 2)] {
        browser.evaluate("filter.select()");
        browser.type_into("#filter", text);
        assert_eq!(browser.evaluate("resources.children.length"), rows);
    }
    node.good(&["web", "remove-user", "read", &options[2]]);
    browser.sees("#login", "");
    assert_eq!(browser.problems, Vec::<Value>::new());
}
