//! Configuration changed in every way that there is, on a real daemon: statements, editor, file; comments and order
//! of what the operator wrote survive, and the services follow.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::Value;

use crate::cluster::daemons::{
    Node, can_verify, one_resource, single, single_with_resource, where_is,
};

#[test]
fn a_configuration_is_changed_in_every_way_and_keeps_its_comments() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let mut node = single(root.path());
    let text = fs::read_to_string(&file).unwrap();
    let commented = format!("# first of all\n{text}# the last word\n");
    fs::write(&file, &commented).unwrap();

    // A file, watched until it is in effect.
    let said = node.good(&["apply", file.to_str().unwrap(), "--yes", "--wait"]);
    assert!(said.contains("Settled after"), "{said}");
    assert!(where_is(&node.status().unwrap(), "d1").is_some());
    assert_eq!(node.good(&["show"]), commented);

    // Statements.
    node.good(&[
        "configure",
        "--yes",
        "primitive",
        "d2",
        "ocf:heartbeat:Dummy",
        "op",
        "monitor",
        "interval=10s",
    ]);
    node.good(&["configure", "--yes", "property", "batch-limit=7"]);
    node.good(&["configure", "--yes", "location", "l1", "d2", "50:", "n1"]);
    node.until("d2 started", |s| where_is(s, "d2").is_some());
    let shown = node.good(&["show"]);
    assert!(
        shown.starts_with("# first of all\n") && shown.contains("# the last word"),
        "{shown}"
    );
    assert!(shown.contains("batch-limit=7"), "{shown}");
    let shown = node.good(&["show", "d2"]);
    assert!(
        shown.contains("ocf:heartbeat:Dummy") && !shown.contains("d1"),
        "{shown}"
    );
    let shown = node.good(&["show", "--xml", "l1"]);
    assert!(
        shown.contains("<rsc_location") && shown.contains("rsc=\"d2\""),
        "{shown}"
    );

    // What explains it names the line.
    let said = node.good(&["explain", "d2"]);
    assert!(said.contains("location l1 d2 50: n1"), "{said}");
    let said = node.good(&["explain", "d2", "--if", "monitor of d2 fails"]);
    assert!(said.contains("restarts in place"), "{said}");
    assert_eq!(
        node.error_code(&["explain", "d2", "--if", "the moon falls"]),
        "usage"
    );

    // Another name goes through all that refers to it.
    node.good(&["configure", "--yes", "rename", "l1", "l2"]);
    assert!(node.good(&["show"]).contains("location l2 d2"));

    // A plan changes nothing and says for how long a service is away.
    let changed = root.path().join("changed.crm");
    fs::write(
        &changed,
        node.good(&["show"])
            .replace("interval=5s", "interval=6s")
            .replace("d1.state", "other.state"),
    )
    .unwrap();
    let before = node.good(&["show"]);
    let said = node.good(&["plan", changed.to_str().unwrap()]);
    assert!(said.contains("interval=6s"), "{said}");
    assert!(said.contains("down for at most"), "{said}");
    assert_eq!(node.good(&["show"]), before);

    // Copies that are alike go by one name; that they stop is said all the same.
    let clone =
        "primitive d3 ocf:heartbeat:Dummy op monitor interval=9s timeout=20s\nclone d3-c d3\n";
    fs::write(&changed, clone).unwrap();
    node.good(&["apply", "--update", changed.to_str().unwrap(), "--yes"]);
    node.until("d3 started", |s| where_is(s, "d3").is_some());
    fs::write(&changed, "clone d3-c d3 meta target-role=Stopped\n").unwrap();
    assert!(planned(&node, &changed).contains(&"stop d3".to_owned()));
    // What could not start with its old parameters is tried with the corrected ones, and the plan says so.
    let failing = "primitive d5 ocf:heartbeat:Dummy params state=/proc/none/d5 op monitor interval=9s timeout=20s\n";
    fs::write(&changed, failing).unwrap();
    node.good(&["apply", "--update", changed.to_str().unwrap(), "--yes"]);
    node.until("d5 failed", |s| s["failures"].to_string().contains("d5"));
    let state = root.path().join("d5.state");
    let corrected = failing.replace("/proc/none/d5", state.to_str().unwrap());
    fs::write(&changed, corrected).unwrap();
    assert!(planned(&node, &changed).contains(&"start d5".to_owned()));
    node.good(&["apply", "--update", changed.to_str().unwrap(), "--yes"]);
    node.until("d5 started, its failure forgotten", |s| {
        where_is(s, "d5").is_some() && !s["failures"].to_string().contains("d5")
    });
    // A name alone is a question, and options may stand behind a statement.
    let said = node.good(&["configure", "property", "cluster-delay"]);
    assert!(said.starts_with("cluster-delay=60s (default"), "{said}");
    // What is wrong is pointed at in the operator's own file.
    fs::write(
        &changed,
        "\nprimitive d4 ocf:heartbeat:Dummy params\n  oops oops=1 op monitor interval=x\n",
    )
    .unwrap();
    let said = node.bad(&["apply", "--update", changed.to_str().unwrap(), "--yes"]);
    assert!(said.contains("changed.crm:"), "{said}");

    // The editor.
    let editor = root.path().join("editor");
    fs::write(
        &editor,
        "#!/bin/sh\nsed -i 's/batch-limit=7/batch-limit=9/' \"$1\"\n",
    )
    .unwrap();
    fs::set_permissions(&editor, fs::Permissions::from_mode(0o755)).unwrap();
    let editor: &'static str = Box::leak(editor.to_str().unwrap().to_owned().into_boxed_str());
    node.environment = vec![("EDITOR", editor), ("VISUAL", editor)];
    node.good(&["edit", "--yes"]);
    let shown = node.good(&["show"]);
    assert!(
        shown.contains("batch-limit=9") && shown.starts_with("# first of all\n"),
        "{shown}"
    );

    // An editor that leaves an error behind: nothing changes, and the operator's text is not lost.
    let slip = root.path().join("slip");
    fs::write(&slip, "#!/bin/sh\necho 'primtive oops Dummy' >> \"$1\"\n").unwrap();
    fs::set_permissions(&slip, fs::Permissions::from_mode(0o755)).unwrap();
    let slip: &'static str = Box::leak(slip.to_str().unwrap().to_owned().into_boxed_str());
    node.environment = vec![("EDITOR", slip), ("VISUAL", slip)];
    let said = node.bad(&["edit", "--yes"]);
    assert!(said.contains("did you mean `primitive`"), "{said}");
    let kept = said
        .split("quorate apply ")
        .nth(1)
        .and_then(|rest| rest.split('`').next())
        .unwrap_or_else(|| panic!("no word of the text: {said}"));
    let text = fs::read_to_string(kept).unwrap();
    assert!(
        text.contains("primtive oops Dummy") && text.contains("batch-limit=9"),
        "{text}"
    );
    fs::remove_file(kept).unwrap();
    fs::remove_file(format!("{kept}.quorate-edit-base")).unwrap();
    assert_eq!(node.good(&["show"]), shown);

    // Gone: first it is stopped, then it may be removed.
    let output = node.quorate(&["configure", "--yes", "delete", "l2", "d2"]);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    if !output.status.success() {
        assert!(
            said.contains("while running: the cluster would no longer stop it"),
            "{said}"
        );
        node.good(&["tool", "crm", "--force", "resource", "stop", "d2"]);
        node.until("d2 stopped", |s| where_is(s, "d2").is_none());
        node.good(&["configure", "--yes", "delete", "l2", "d2"]);
    }
    let shown = node.good(&["show"]);
    assert!(
        !shown.contains(" d2") && shown.starts_with("# first of all\n"),
        "{shown}"
    );
    assert!(where_is(&node.status().unwrap(), "d1").is_some());
}

/// Under the name that the 2011 document uses: what is wrong refuses the whole load, unless it is forced.
#[test]
fn crm_configure_load_update_refuses_errors_and_forced_loads_the_rest() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let node = single(root.path());
    let good = fs::read_to_string(&file).unwrap();
    let bad = format!("{good}group g1 d1 glance-ip-p meta target-role=Started\n");
    fs::write(&file, &bad).unwrap();
    let load = ["tool", "crm", "configure", "load", "update"];
    let words = [&load[..], &[file.to_str().unwrap()]].concat();

    let output = node.quorate(&words);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(
        said.contains("error[undefined-member]: `glance-ip-p` is not defined"),
        "{said}"
    );
    assert!(said.contains("one.crm:3:13"), "{said}");
    assert!(said.contains("nothing was loaded"), "{said}");
    assert!(!node.good(&["show"]).contains("d1"), "something was loaded");

    node.good(&[&["tool", "crm", "-F"], &words[2..]].concat());
    node.until("d1 started", |s| where_is(s, "d1").is_some());
    let shown = node.good(&["tool", "crm", "configure", "show"]);
    assert!(shown.contains("group g1 d1"), "{shown}");
    assert!(
        node.good(&["tool", "crm_mon", "-n", "-1"]).contains("d1"),
        "not shown"
    );
}

/// The agent is told what it was started with, not what is configured now: it would stop nothing, and say that all is well.
#[test]
fn what_runs_is_stopped_as_it_was_started() {
    let root = tempfile::tempdir().unwrap();
    let Some((node, file)) = single_with_resource(root.path()) else {
        return;
    };
    let [first, second] = ["d1.state", "other.state"].map(|name| root.path().join(name));
    assert!(first.exists());
    let changed = fs::read_to_string(&file)
        .unwrap()
        .replace("d1.state", "other.state");
    fs::write(&file, changed).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    node.until("d1 with its new parameter", |s| {
        where_is(s, "d1").is_some() && second.exists()
    });
    assert!(!first.exists(), "the old one runs on: {}", node.log());
    node.good(&["configure", "--yes", "delete", "d1"]);
    node.until("d1 stopped", |_| !second.exists());
}

/// The text of a configuration that runs nothing.
fn limited(to: u32) -> String {
    format!("property stonith-enabled=false batch-limit={to}\n")
}

fn apply(node: &Node, file: &Path, text: &str) {
    fs::write(file, text).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    assert_eq!(node.good(&["show"]), text);
}

fn backups(node: &Node) -> Vec<String> {
    let list = node.good(&["backup", "--list", "--json"]);
    let list: Value = serde_json::from_str(&list).unwrap();
    let paths = list["backups"].as_array().unwrap().iter();
    paths
        .map(|path| path.as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn a_backup_is_made_before_every_change_and_none_displaces_another_clusters() {
    let root = tempfile::tempdir().unwrap();
    let mut node = single(root.path());
    let file = root.path().join("c.crm");
    apply(&node, &file, &limited(3));
    apply(&node, &file, &limited(4));
    node.good(&["restore", "--yes"]);
    assert_eq!(node.good(&["show"]), limited(3));
    // And the way back.
    node.good(&["restore", "--yes"]);
    assert_eq!(node.good(&["show"]), limited(4));
    // A change that is refused has made its backup: that of what still runs is not what is wanted.
    let newest = Path::new(&backups(&node).pop().unwrap()).to_owned();
    let refused = newest.with_file_name("00000099.crm");
    fs::write(&refused, limited(4)).unwrap();
    node.good(&["restore", "--yes"]);
    assert_eq!(node.good(&["show"]), limited(3));
    fs::remove_file(refused).unwrap();

    // A maintenance is no change that is taken back, and goes on.
    apply(&node, &file, &limited(7));
    node.good(&["maintenance", "on"]);
    let said = node.good(&["restore", "--yes"]);
    assert!(said.contains("Maintenance mode stays on"), "{said}");
    let resting = format!("{} maintenance-mode=true\n", limited(3).trim_end());
    assert_eq!(node.good(&["show"]), resting);
    node.good(&["maintenance", "off"]);
    // What was changed elsewhere has its backups there.
    apply(&node, &file, &limited(8));
    let kept = backups(&node);
    apply(&node, &file, &limited(9));
    for path in backups(&node) {
        if !kept.contains(&path) {
            fs::remove_file(path).unwrap();
        }
    }
    assert_eq!(node.error_code(&["restore", "--yes"]), "backup-too-old");
    assert_eq!(node.good(&["show"]), limited(9));

    // Another cluster on this host counts its revisions from one again.
    let earlier = backups(&node);
    let texts: Vec<String> = earlier
        .iter()
        .map(|path| fs::read_to_string(path).unwrap())
        .collect();
    assert!(
        texts.contains(&limited(3)) && texts.contains(&limited(4)),
        "{texts:?}"
    );
    node.kill();
    node.good(&["leave", "--wipe", "--yes"]);
    node.init();
    node.start();
    node.until("itself leading", |s| s["leader"] == "n1");
    apply(&node, &file, &limited(5));
    apply(&node, &file, &limited(6));
    node.good(&["restore", "--yes"]);
    assert_eq!(node.good(&["show"]), limited(5));
    let all = backups(&node);
    for (path, text) in earlier.iter().zip(&texts) {
        assert!(all.contains(path), "{path} is gone from {all:?}");
        assert_eq!(fs::read_to_string(path).unwrap(), *text);
    }
    let old = earlier
        .iter()
        .zip(&texts)
        .find(|(_, text)| **text == limited(4));
    node.good(&["restore", old.unwrap().0, "--yes"]);
    assert_eq!(node.good(&["show"]), limited(4));
}

#[test]
fn passwords_are_read_from_standard_input_and_written_for_their_owner_alone() {
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let said = node.quorate_reads(
        &["configure", "--yes", "--force", "-"],
        "primitive f stonith:fence_dummy params \\\n  password=tiger\n",
    );
    assert!(said.status.success(), "{said:?}");
    let file = root.path().join("backup.crm");
    let path = file.to_str().unwrap();
    for words in [&["backup", path][..], &["configure", "save", path]] {
        fs::write(&file, "earlier").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
        node.good(words);
        assert!(
            fs::read_to_string(&file)
                .unwrap()
                .contains("password=tiger")
        );
        let mode = fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{words:?}");
    }
}

/// What is asked for `--json` is an object, whatever the verb and however it ends.
#[test]
fn json_is_an_object_everywhere() {
    if !can_verify() {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let file = root.path().join("c.crm");
    fs::write(&file, "primitive d systemd:cron op monitor interval=9s\n").unwrap();
    let cib = root.path().join("cib.xml");
    fs::write(&cib, node.good(&["tool", "cibadmin", "-Q"])).unwrap();
    let cnf = root.path().join("my.cnf");
    fs::write(&cnf, "[client]\nuser=nobody\nsocket=/nonexistent\n").unwrap();
    let labs = root.path().join("labs");
    let [file, cib, cnf, labs] = [&file, &cib, &cnf, &labs].map(|p| p.to_str().unwrap());
    for (words, key) in [
        (&["backup"][..], "text"),
        (&["configure", "show"], "text"),
        (&["configure", "save", "-"], "text"),
        (&["configure", "verify"], "done"),
        (&["configure", "property", "fence-delay"], "fence-delay"),
        (&["agent", "d", "monitor", "--show", "--file", file], "call"),
        (&["simulate", "--cib", cib], "answer"),
        (&["clustercheck", "--once", "--conf", cnf], "serves"),
        (&["lab", "--state", labs, "heal"], "error"),
    ] {
        let said = node.quorate(&[&["--json"], words].concat());
        let text = String::from_utf8_lossy(&said.stdout).into_owned();
        let object: Value =
            serde_json::from_str(&text).unwrap_or_else(|e| panic!("{words:?}: {e}: {text}"));
        assert!(!object[key].is_null(), "{words:?}: {object}");
    }
}

/// The code and the resource of each effect that an update would have.
fn planned(node: &Node, file: &std::path::Path) -> Vec<String> {
    let plan = node.good(&["--json", "plan", "--update", file.to_str().unwrap()]);
    let plan: serde_json::Value = serde_json::from_str(&plan).unwrap();
    let effects = plan["impact"]["services"].as_array().unwrap().iter();
    effects
        .map(|it| {
            format!(
                "{} {}",
                it["code"].as_str().unwrap(),
                it["resource"].as_str().unwrap()
            )
        })
        .collect()
}
