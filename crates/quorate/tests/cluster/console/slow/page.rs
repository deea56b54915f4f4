//! The web page in Chromium, by keyboard alone.

use std::fs;

use serde_json::{Value, json};

use super::browser::{Browser, CHROMIUM};
use crate::console::can_run;
use crate::console::{MARKUP, SECRET, cluster, eventually, web, with_login};
use crate::daemons::{alone, where_is};

const FITS: &str = "document.documentElement.scrollWidth <= visualViewport.width";

#[test]
fn the_page_follows_a_failover_and_never_shows_stale_data_as_live() {
    if !can_run(&[CHROMIUM]) {
        return;
    }
    let _alone = alone();
    let root = tempfile::tempdir().unwrap();
    let mut nodes = cluster(root.path(), &["n1", "n2", "n3"]);
    let (server, url) = web(&nodes[2], &[]);
    let mut browser = Browser::start(&root.path().join("profile"));
    browser.display(1100, 760, "light");
    browser.send("Page.navigate", &json!({ "url": url }));
    browser.sees("#resources", "Started on n1");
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

    nodes[0].kill();
    browser.sees("#transition", "mysql_start_0");
    browser.sees("#resources", "Starting on n");
    browser.screenshot("failover");
    browser.activate("[href='#history']");
    browser.sees("#failovers .failover:first-child .legend .good", "");
    browser.sees("#failovers .failover:first-child .legend .bad", "");
    browser.display(1100, 420, "dark");
    browser.screenshot("history");
    browser.display(390, 760, "dark");
    for view in ["configuration", "faults", "history", "overview"] {
        browser.activate(&format!("[href='#{view}']"));
        browser.sees(&format!("#view-{view}"), "");
        assert_eq!(browser.evaluate(FITS), true, "{view}");
    }
    browser.screenshot("phone");

    browser.display(1100, 720, "light");
    fs::write(root.path().join("backups.fail"), "").unwrap();
    browser.sees("#attention", MARKUP);
    browser.activate("[data-key=backups]");
    browser.sees("#dialog-body", "login ");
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
    browser.activate("[data-key='cleanup undefined']");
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

#[test]
fn a_reader_logs_in_and_filters_a_thousand_resources() {
    if !can_run(&[CHROMIUM]) {
        return;
    }
    let _alone = alone();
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
    node.good(&["web", "remove-user", "read", &options[2]]);
    browser.sees("#login", "");
    assert_eq!(browser.problems, Vec::<Value>::new());
}
