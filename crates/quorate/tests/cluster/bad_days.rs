//! What goes wrong with disks, clocks, names, tokens and administrators. The index of all bad days is in
//! `docs/reference/failures.md`.

use std::fs;
use std::io::Write;
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;

use crate::cluster::daemons::{
    Node, join_by, one_resource, single, single_with_resource, start_after, state_of, three,
    where_is,
};

/// The service manager starts it again only after its end.
#[test]
fn a_daemon_that_fails_ends_also_where_nobody_reads_its_log() {
    let root = tempfile::tempdir().unwrap();
    let stranger = Node::new(root.path(), "n9");
    let (mut log, _reader) = UnixStream::pair().unwrap();
    log.set_nonblocking(true).unwrap();
    while log.write(&[b' '; 4096]).is_ok() {}
    log.set_nonblocking(false).unwrap();
    let mut daemon = stranger.command(&["run"]);
    let status = daemon.stderr(OwnedFd::from(log)).status().unwrap();
    assert_eq!(status.code(), Some(1));
}

#[test]
fn tokens_names_and_verbs_without_a_daemon_are_refused_in_words() {
    let root = tempfile::tempdir().unwrap();
    let stranger = Node::new(root.path(), "n9");
    let error = stranger.bad(&["status"]);
    assert!(
        error.contains("cannot connect to the local daemon")
            && error.contains("systemctl start quorate"),
        "{error}"
    );
    let error = stranger.bad(&["run"]);
    assert!(
        error.contains("quorate init") && error.contains("quorate join"),
        "{error}"
    );

    let mut first = Node::new(root.path(), "n1");
    first.init();
    assert_eq!(
        first.error_code(&["init", "--address", "127.0.0.1"]),
        "cannot-join"
    );
    first.start();
    first.until("itself leading", |s| s["leader"] == "n1");
    assert_eq!(first.error_code(&["run"]), "daemon-failed");
    assert_eq!(
        first.error_code(&["version", "--hold", "0"]),
        "version-too-low"
    );

    let token = first.good(&["token", "create"]);
    let mut twin = Node::new(root.path(), "twin");
    twin.name = "n1".into();
    let refused = twin.join(token.trim());
    assert!(!refused.status.success());
    let error = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(error.contains("already a member"), "{error}");

    let token = first.good(&["token", "create"]);
    let second = Node::new(root.path(), "n2");
    // No argument shows it to others on the host.
    let [one, two] = [0, 1].map(|link| second.addresses[link].as_str());
    let words = [
        "join",
        "-",
        "--name",
        "n2",
        "--address",
        one,
        "--address",
        two,
    ];
    let joined = second.quorate_reads(&words, &token);
    assert!(joined.status.success(), "{joined:?}");
    let third = Node::new(root.path(), "n3");
    let again = third.join(token.trim());
    assert!(!again.status.success(), "a token worked twice");
    let error = String::from_utf8_lossy(&again.stderr).into_owned();
    assert!(error.contains("token"), "{error}");
    assert!(third.bad(&["join", "quorate1-AAAA"]).contains("token"));
}

#[test]
fn the_leader_leaves_with_one_command() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    let status = nodes[0].until("a leader", |s| s["leader"].is_string());
    nodes.sort_by_key(|it| status["leader"] != it.name.as_str());
    nodes[0].ask(&["leave", "--yes"], "").unwrap();
    nodes[1].sees_online(2);
}

#[test]
fn a_damaged_store_is_refused_and_the_node_can_be_wiped_and_rejoined() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    nodes[2].kill();
    let store = nodes[2].root.join("var/store.redb");
    let mut bytes = fs::read(&store).unwrap();
    let middle = bytes.len() / 2;
    for byte in &mut bytes[64..middle] {
        *byte ^= 0x5a;
    }
    fs::write(&store, &bytes).unwrap();
    nodes[2].start();
    assert!(!nodes[2].end().success());
    let log = nodes[2].log();
    assert!(log.contains("wipe") || log.contains("damaged"), "{log}");

    nodes[0].until("n3 lost", |s| state_of(s, "n3") == "UNCLEAN (offline)");
    nodes[0].good(&["remove", "n3", "--yes"]);
    nodes[0].until("n3 removed", |s| state_of(s, "n3") != "online");
    nodes[2].good(&["leave", "--wipe", "--yes"]);
    join_by(&nodes[0], &nodes[2]);
    nodes[2].start();
    for node in &nodes {
        node.sees_online(3);
    }
}

#[test]
fn a_read_only_state_directory_is_refused_with_the_way_out() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::new(root.path(), "n1");
    node.init();
    if start_after(
        &mut node,
        "mount --bind var var; mount -o remount,bind,ro var",
    ) {
        assert!(!node.end().success());
        let log = node.log();
        assert!(
            log.contains("the file system is read-only") && log.contains("remount it"),
            "{log}"
        );
    }
}

#[test]
fn a_full_state_directory_stops_the_daemon_in_words_and_room_brings_it_back() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::new(root.path(), "n1");
    node.init();
    let fill = "mkdir -p small; mount -t tmpfs -o size=4m tmpfs small; cp -a var/. small/; mount --bind small var; \
                dd if=/dev/zero of=var/filler bs=4k 2>/dev/null || true";
    if start_after(&mut node, fill) {
        // It may begin while the file has free pages; sooner or later a change does not fit.
        for _ in 0..400 {
            let ended = node
                .daemon
                .as_mut()
                .expect("it was started")
                .try_wait()
                .unwrap();
            if ended.is_some() {
                break;
            }
            node.quorate(&["token", "create"]);
        }
        assert!(!node.end().success());
        let log = node.log();
        assert!(
            log.contains("No space left") || log.contains("full"),
            "{log}"
        );
        node.start();
        node.until("itself leading", |s| s["leader"] == "n1");
    }
}

/// The daemon ended at each order, was started again, and was given the same order again: none of the host's services could be stopped.
#[test]
fn whoever_fills_the_runtime_directory_keeps_no_service_from_being_stopped() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let mut node = Node::new(root.path(), "n1");
    node.init();
    if !start_after(
        &mut node,
        "mkdir -p run; mount -t tmpfs -o size=16m tmpfs run",
    ) {
        return;
    }
    // What the daemon has mounted for itself is seen by this way only.
    let process = node.daemon.as_ref().expect("it was started").id();
    let run = format!("/proc/{process}/root{}/run", node.root.display());
    let socket: &'static str = Box::leak(format!("{run}/socket").into_boxed_str());
    node.environment = vec![("QUORATE_SOCKET", socket)];
    node.until("itself leading", |s| s["leader"] == "n1");
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    node.until("d1 started", |s| where_is(s, "d1").is_some());
    let filler = format!("{run}/filler");
    let fill = || {
        let mut file = fs::File::options()
            .create(true)
            .append(true)
            .open(&filler)
            .unwrap();
        while file.write_all(&[0; 4096]).is_ok() {}
    };
    fill();
    node.good(&["stop", "d1", "--yes"]);
    node.until("d1 stopped", |_| !root.path().join("d1.state").exists());
    assert!(node.log().contains("is full"), "{}", node.log());

    // The reserve is gone.
    fill();
    node.quorate(&["start", "d1"]);
    node.until("a failed start", |status| {
        let mut failures = status["failures"].as_array().into_iter().flatten();
        failures.any(|it| it["resource"] == "d1")
    });
    fs::remove_file(&filler).unwrap();
    node.good(&["cleanup", "d1"]);
    node.until("d1 started", |s| where_is(s, "d1").is_some());
    let ended = node.daemon.as_mut().expect("it was started").try_wait();
    assert_eq!(ended.unwrap(), None, "{}", node.log());
}

#[test]
fn clocks_an_hour_apart_do_no_harm() {
    let library = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1";
    if !Path::new(library).exists() {
        eprintln!("SKIPPED: this test needs the package libfaketime");
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let first = single(root.path());
    let mut kept = Vec::new();
    for (name, offset) in [("n2", "+3601s"), ("n3", "-3601s")] {
        let mut node = Node::new(root.path(), name);
        node.environment = vec![("LD_PRELOAD", library), ("FAKETIME", offset)];
        join_by(&first, &node);
        node.start();
        kept.push(node);
    }
    let status = first.sees_online(3);
    let clock = |status: &serde_json::Value| status["at_ms"].as_i64().expect("its clock");
    for (node, offset_s) in kept.iter().zip([3601, -3601]) {
        let apart = clock(&node.status().expect("it answers")) - clock(&status);
        // What passes between the two questions counts as well.
        assert!(
            (apart / 1000 - offset_s).abs() < 600,
            "{}: {apart} ms",
            node.name
        );
    }
    // A change is dated by whom it was asked of; whoever applies it has another time.
    kept[0].good(&["apply", file.to_str().unwrap(), "--yes"]);
    // Whoever is asked next must have heard of it.
    kept[1].until("d1 started", |s| where_is(s, "d1").is_some());
    for home in ["n3", "n2", "n1"] {
        kept[1].good(&["move", "d1", home]);
        first.until("d1 moved", |s| where_is(s, "d1").as_deref() == Some(home));
    }
}

#[test]
fn a_truncated_store_is_refused_in_words() {
    let root = tempfile::tempdir().unwrap();
    // A restore onto a full disk leaves nothing at all.
    for (keep, name) in [(2, "n1"), (1000, "n2"), (u64::MAX, "n3")] {
        let mut node = Node::new(root.path(), name);
        node.init();
        let store = node.root.join("var/store.redb");
        let length = fs::metadata(&store).unwrap().len();
        let file = fs::File::options().write(true).open(&store).unwrap();
        file.set_len(length / keep).unwrap();
        node.start();
        assert!(!node.end().success());
        let log = node.log();
        assert!(
            log.contains("is damaged") && log.contains("wipe") && log.contains("join it"),
            "{name}: {log}"
        );
    }
}

/// The first has the configuration open in an editor while the second applies another one.
#[test]
fn of_two_administrators_the_second_gets_a_conflict_with_the_difference() {
    let root = tempfile::tempdir().unwrap();
    let Some((mut node, file)) = single_with_resource(root.path()) else {
        return;
    };

    let editor = root.path().join("editor");
    let other = root.path().join("other.crm");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&other, text.replace("interval=5s", "interval=7s")).unwrap();
    let script = format!(
        "#!/bin/sh\nset -e\n'{}' apply '{}' --yes\nsed -i s/timeout=20s/timeout=21s/ \"$1\"\n",
        env!("CARGO_BIN_EXE_quorate"),
        other.display()
    );
    fs::write(&editor, script).unwrap();
    fs::set_permissions(&editor, fs::Permissions::from_mode(0o755)).unwrap();
    let editor: &'static str = Box::leak(editor.to_str().unwrap().to_owned().into_boxed_str());
    node.environment = vec![("EDITOR", editor), ("VISUAL", editor)];
    let output = node.quorate(&["edit", "--yes"]);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(4), "{said}");
    assert!(
        said.contains("changed the configuration in the meantime")
            && said
                .lines()
                .any(|l| l.starts_with('-') && l.contains("interval=5s"))
            && said
                .lines()
                .any(|l| l.starts_with('+') && l.contains("interval=7s"))
            && said.contains("your edits are saved in"),
        "{said}"
    );
    let shown = node.good(&["show"]);
    assert!(
        shown.contains("interval=7s") && shown.contains("timeout=20s"),
        "{shown}"
    );

    // What he is told to do does not undo the first one's change: both changed the same statement, and he has to say what
    // is right.
    let kept = advised(&said);
    let output = node.quorate(&["apply", &kept, "--yes"]);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(4), "{said}");
    assert_eq!(node.good(&["show"]), shown);
    let both = fs::read_to_string(&kept).unwrap();
    assert!(
        both.contains("interval=7s") && both.contains("timeout=21s"),
        "{both}"
    );
    assert_eq!(
        node.error_code(&["apply", &kept, "--yes", "--force"]),
        "unresolved-conflict"
    );
    let right = shown.replace("timeout=20s", "timeout=21s");
    fs::write(&kept, &right).unwrap();
    node.good(&["apply", &kept, "--yes"]);
    assert_eq!(node.good(&["show"]), right);
    assert!(!Path::new(&kept).exists(), "it is in the cluster");

    // Where each changed something else, the same words bring both together.
    fs::write(&other, right.replace("interval=7s", "interval=8s")).unwrap();
    let script = fs::read_to_string(editor).unwrap();
    let added = "echo 'property batch-limit=9' >> \"$1\"";
    let script = script.replace("sed -i s/timeout=20s/timeout=21s/ \"$1\"", added);
    assert!(script.contains(added), "{script}");
    fs::write(editor, script).unwrap();
    let said = node.bad(&["edit", "--yes"]);
    let kept = advised(&said);
    let planned = node.good(&["plan", &kept]);
    assert!(
        planned.contains("batch-limit=9") && !planned.contains("interval=7s"),
        "{planned}"
    );
    node.good(&["apply", &kept, "--yes"]);
    let shown = node.good(&["show"]);
    assert!(
        shown.contains("interval=8s") && shown.contains("batch-limit=9"),
        "{shown}"
    );
}

/// The file that an operator is told to apply.
fn advised(said: &str) -> String {
    let rest = said
        .split("`quorate apply ")
        .nth(1)
        .unwrap_or_else(|| panic!("no advice: {said}"));
    rest.split('`').next().unwrap_or_default().to_owned()
}

#[test]
fn a_configuration_that_would_stop_everything_says_so_before_it_asks() {
    let root = tempfile::tempdir().unwrap();
    let Some((node, file)) = single_with_resource(root.path()) else {
        return;
    };
    let text = fs::read_to_string(&file).unwrap();
    fs::write(
        &file,
        text.replace(" op monitor", " meta target-role=Stopped op monitor"),
    )
    .unwrap();
    // Nobody answers: nothing is done, but it was said.
    let output = node.quorate(&["apply", file.to_str().unwrap()]);
    let said = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(7), "{said}");
    let warned = said.find("THIS STOPS EVERY RUNNING SERVICE");
    let asked = said.find("not confirmed");
    assert!(warned.is_some() && warned < asked, "{said}");
    assert!(where_is(&node.status().unwrap(), "d1").is_some());
}

#[test]
fn files_that_are_deleted_under_the_daemon_are_restored() {
    let root = tempfile::tempdir().unwrap();
    let Some((mut node, _)) = single_with_resource(root.path()) else {
        return;
    };
    let kept = |node: &Node| {
        (
            fs::read(node.root.join("run/boot")).unwrap(),
            node.good(&["show"]),
        )
    };
    let before = kept(&node);
    for directory in ["run", "var"] {
        fs::rename(node.root.join(directory), root.path().join(directory)).unwrap();
        assert!(!node.end().success());
        node.start();
        node.sees_online(1);
        assert_eq!(kept(&node), before, "{directory}");
    }
}
