//! Who may do what through the web server.

use std::os::unix::process::CommandExt;
use std::process::Command;

use serde_json::{Value, json};

use super::{SECRET, cluster, curl, web, with_login};
use crate::cluster::console::can_run;
use crate::cluster::daemons::{Node, state_of};

const JSON: &str = "Content-Type: application/json";
const NOBODY: u32 = 65534;

pub(super) fn call(url: &str, body: &Value, options: &[&str]) -> (u16, Value) {
    let (status, text) = curl(
        &format!("{url}api"),
        &[&["-H", JSON, "-d", &body.to_string()], options].concat(),
    );
    assert!(!text.contains(SECRET), "{text}");
    (status, serde_json::from_str(&text).unwrap())
}

#[test]
fn the_web_server_checks_origin_user_and_role_and_keeps_secrets() {
    if !can_run(&["/usr/bin/curl"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = cluster(root.path(), &["n1"]).remove(0);
    assert_eq!(
        node.quorate(&["web", "--listen", "192.0.2.1:5408"])
            .status
            .code(),
        Some(2)
    );
    let (_server, url) = web(&node, &[]);
    refuses_strangers(&node, &url);
    edits_the_configuration(&node, &url);
    keeps_to_roles(&node);
}

fn standby() -> Value {
    json!({"action": "standby", "node": "n1", "is_on": true})
}

fn refuses_strangers(node: &Node, url: &str) {
    let perform = json!({"perform": standby()});
    for header in [
        "Origin: http://other.example",
        "Origin: null",
        "Sec-Fetch-Site: same-site",
        "Host: other.example",
    ] {
        assert_eq!(call(url, &perform, &["-H", header]).0, 403, "{header}");
    }
    assert_eq!(
        curl(&format!("{url}api"), &["-d", &perform.to_string()]).0,
        403
    );
    for (path, status) in [("session", "403"), ("events", "403"), ("metrics", "200")] {
        let mut client = Command::new("curl");
        client.args([
            "-s",
            "--noproxy",
            "*",
            "-o",
            "/dev/null",
            "-w",
            "%{http_code}",
            &format!("{url}{path}"),
        ]);
        let output = client.uid(NOBODY).gid(NOBODY).output().unwrap();
        assert_eq!(output.stdout, status.as_bytes(), "{path}");
    }
    assert_eq!(
        call(url, &json!({"preview": standby()}), &[]).1["interrupts"],
        true
    );
    assert_eq!(state_of(&node.status().unwrap(), "n1"), "online");
}

fn edits_the_configuration(node: &Node, url: &str) {
    let (_, mut draft) = call(url, &json!({"configuration": {}}), &[]);
    let text = draft["text"].as_str().unwrap().to_owned();
    draft["text"] = json!(format!("{text}location broken nothing 1: n1\n"));
    assert_eq!(
        call(url, &json!({"plan": draft}), &[]).1["can_apply"],
        false
    );
    assert_eq!(call(url, &json!({"apply": draft}), &[]).0, 409);
    draft["text"] = json!(text.replace("100: n1", "200: n1"));
    assert_eq!(
        call(url, &json!({"plan": draft}), &[]).1["interrupts"],
        false
    );
    assert_eq!(call(url, &json!({"apply": draft}), &[]).0, 200);
    let stored = node.good(&["show", "--secrets"]);
    assert!(stored.contains("200: n1") && stored.matches(SECRET).count() == 4);
    draft["text"] = json!(text);
    assert_eq!(
        call(url, &json!({"apply": draft}), &[]).0,
        409,
        "an outdated draft was applied"
    );
    for body in [
        json!({"explain": "mysql"}),
        json!({"operations": "mysql"}),
        json!({"details": {"resource": "database"}}),
        json!({"details": {"resource": "mysql"}}),
        json!({"details": {"node": "n1"}}),
        json!({"check": format!("{text}primitive x\n")}),
        json!({"faults": {}}),
    ] {
        assert_eq!(call(url, &body, &[]).0, 200);
    }
    let (_, events) = curl(&format!("{url}events"), &["-m", "3"]);
    assert!(
        events.starts_with("data: {\"overview\"") && !events.contains(SECRET),
        "{events}"
    );
}

fn keeps_to_roles(node: &Node) {
    let options = with_login(node);
    let (_server, url) = web(node, &options.each_ref().map(String::as_str));
    let perform = json!({"perform": standby()});
    let [reader, operator] = [
        ["-u", "read:it's a password"],
        ["-u", "operate:it's a password"],
    ];
    assert_eq!(curl(&format!("{url}metrics"), &[]).0, 401);
    assert_eq!(curl(&format!("{url}metrics"), &["-u", "read:wrong"]).0, 401);
    assert_eq!(curl(&format!("{url}metrics"), &reader).0, 200);
    assert_eq!(call(&url, &perform, &reader).0, 403);
    assert_eq!(
        call(
            &url,
            &json!({"plan": {"text": "", "revision": 0}}),
            &operator
        )
        .0,
        403
    );
    assert_eq!(call(&url, &perform, &operator).0, 200);
    node.until("standby", |status| state_of(status, "n1") == "standby");
    assert!(node.good(&["history"]).contains("operate (web)"));
    node.good(&["web", "remove-user", "operate", &options[2]]);
    assert_eq!(call(&url, &perform, &operator).0, 401);
}
