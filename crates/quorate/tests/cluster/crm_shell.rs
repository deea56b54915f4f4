//! `crm` and `crm_resource` against real daemons: scripts, levels, and the commands of runbooks.

use std::fs;
use std::path::Path;

use crate::cluster::daemons::{
    Node, can_verify, single_with_resource, three_with_resource, where_is,
};

fn words(line: &str) -> Vec<&str> {
    ["tool"].into_iter().chain(line.split(' ')).collect()
}

fn good(node: &Node, line: &str) -> String {
    node.good(&words(line))
}

/// Runs a script; returns whether it succeeded, and its standard error.
fn script(node: &Node, line: &str, text: &str) -> (bool, String) {
    let output = node.quorate_reads(&words(line), text);
    (
        output.status.success(),
        String::from_utf8_lossy(&output.stderr).into_owned(),
    )
}

fn revision(node: &Node) -> u64 {
    let shown: serde_json::Value = serde_json::from_str(&node.good(&["show", "--json"])).unwrap();
    shown["revision"].as_u64().unwrap()
}

fn dummy(root: &Path, id: &str) -> String {
    format!(
        "primitive {id} Dummy \\\n  params state={}\n",
        root.join(id).display()
    )
}

#[test]
fn scripts_apply_their_configuration_as_one_change() {
    if !can_verify() {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let Some((mut node, _)) = single_with_resource(root.path()) else {
        return;
    };
    let (a, b, c) = (
        dummy(root.path(), "a"),
        dummy(root.path(), "b"),
        dummy(root.path(), "c"),
    );
    let before = revision(&node);
    let file = root.path().join("script");
    let text = format!(
        "# levels\nconfigure\ngroup g a b\n{a}{b}verify\ncommit\nup\nnode\nattribute n1 set rack 7\ncd ..\nquit\nbogus\n"
    );
    fs::write(&file, text).unwrap();
    good(&node, &format!("crm -w -f {}", file.display()));
    assert_eq!(revision(&node), before + 1);
    assert_eq!(good(&node, "crm node show n1"), "n1(1): member\n\track=7\n");
    node.until("b started", |s| where_is(s, "b").is_some());

    for (line, text) in [
        ("crm", format!("configure\n{c}bogus 1\ncommit\n")),
        ("crm configure", format!("{c}group h c missing\nverify\n")),
        ("crm -f -", format!("resource stop nosuch\nconfigure {c}")),
    ] {
        let (is_done, error) = script(&node, line, &text);
        assert!(
            !is_done && error.contains("the script stopped at"),
            "{text}: {error}"
        );
    }
    assert!(script(&node, "crm configure", &format!("{c}refresh\ncommit\n")).0);
    assert_eq!(revision(&node), before + 1);

    let (is_done, error) = script(
        &node,
        "crm",
        &format!("conf {c}configure tag both c d1\nres\nstop both\n"),
    );
    assert!(is_done, "{error}");
    assert_eq!(
        good(&node, "crm resource meta d1 show target-role"),
        "Stopped\n"
    );

    node.environment
        .push(("VISUAL", "sed -i s/Stopped/Started/"));
    good(&node, "crm configure edit d1");
    assert_eq!(
        good(&node, "crm resource meta d1 show target-role"),
        "Started\n"
    );
    assert_eq!(
        good(&node, "crm resource meta c show target-role"),
        "Stopped\n"
    );
    node.good(&["tool", "crm", "configure", "filter", "sed /^tag/d"]);
    let shown = good(&node, "crm configure show");
    assert!(!shown.contains("tag both") && shown.contains(&a), "{shown}");
}

#[test]
fn runbook_commands_have_their_effect() {
    let root = tempfile::tempdir().unwrap();
    let Some((nodes, home)) = three_with_resource(root.path()) else {
        return;
    };
    let node = nodes.iter().find(|node| node.name == home).unwrap();
    let other = nodes.iter().find(|node| node.name != home).unwrap();
    node.until("d1 started", |s| where_is(s, "d1").is_some());
    other.until("d1 started", |s| where_is(s, "d1").is_some());
    assert!(good(node, "crm_resource --force-check -r d1").contains("returned 0"));
    assert!(
        other
            .bad(&words("crm_resource --force-start -r d1"))
            .contains("not safe")
    );

    let traces = root.path().join("traces");
    good(
        node,
        &format!("crm -w resource trace d1 stop {}", traces.display()),
    );
    good(node, "crm_resource --restart -r d1");
    let mut files = fs::read_dir(traces.join("Dummy")).unwrap().flatten();
    assert!(files.any(|file| file.file_name().to_string_lossy().starts_with("d1.stop")));
    good(node, "crm resource untrace d1");
    assert!(!good(node, "crm configure show d1").contains("op stop"));

    good(node, "crm -w resource meta d1 set migration-threshold 1");
    good(node, &format!("crm_resource --fail -r d1 -N {home}"));
    node.until("d1 elsewhere", |s| {
        where_is(s, "d1").is_some_and(|now| now != home)
    });
    let count = format!("crm resource failcount d1 show {home}");
    assert_eq!(
        good(node, &count),
        "scope=status  name=fail-count-d1 value=1\n"
    );
    good(node, &format!("crm resource failcount d1 delete {home}"));
    assert!(good(node, &count).ends_with("value=0\n"));

    good(node, "crm node standby --all reboot");
    node.until("d1 stopped", |s| where_is(s, "d1").is_none());
    assert_eq!(good(node, "crm_standby -G -q -l reboot"), "on\n");
    good(node, &format!("crm node online {home}"));
    node.until("d1 back", |s| where_is(s, "d1").as_ref() == Some(&home));

    // Without a name it is this node, not the cluster.
    good(node, "crm node maintenance");
    assert_eq!(
        good(node, &format!("crm_attribute -N {home} -n maintenance -q")),
        "true\n"
    );
    assert_eq!(
        good(node, "crm configure get_property maintenance-mode"),
        "false\n"
    );
    assert!(
        node.bad(&words(&format!("crm node delete {}", other.name)))
            .contains("is online")
    );
}

#[test]
fn agents_are_described_without_a_daemon() {
    let root = tempfile::tempdir().unwrap();
    if crate::cluster::daemons::one_resource(root.path()).is_none() {
        return;
    }
    let node = Node::new(root.path(), "n1");
    for (line, expected) in [
        ("crm ra classes", " heartbeat"),
        ("crm ra list ocf heartbeat", "IPaddr2"),
        ("crm ra providers IPaddr2", "heartbeat\n"),
        ("crm ra info IPaddr2", "\nip* (string): "),
        (
            "crm ra info ocf:heartbeat:Dummy",
            "    start         timeout=20s\n",
        ),
        (
            "crm_resource --show-metadata ocf:heartbeat:Dummy",
            "<resource-agent name=\"Dummy\"",
        ),
        ("crm --help", "--file"),
        ("crm resource help", "failcount"),
    ] {
        let out = good(&node, line);
        assert!(out.contains(expected), "{line}: {out}");
    }
    for (line, expected) in [
        ("crm ra info Nosuch", "not installed"),
        ("crm ra list ocf nosuch", "no provider"),
        ("crm resource secret db show x", "quorate configure set"),
        ("crm resource strat db", "did you mean `start`"),
        (
            "crm node maintenance n1 n2",
            "usage: crm node maintenance [NODE]",
        ),
        ("crm status nonsense", "nonsense"),
        ("crm -c shadow status", "quorate plan"),
    ] {
        let error = node.bad(&words(line));
        assert!(error.contains(expected), "{line}: {error}");
    }
}
