//! Who may do what from elsewhere, what they see, and a new authority while everything runs.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::process::Command;

use quorate_node::clock;
use quorate_node::link::{Problem, Replaced};
use quorate_node::pki::authority::Authority;
use quorate_node::rotation::client::RotationError;
use quorate_node::rotation::server::Objection;
use serde_json::Value;

use crate::cluster::daemons::{
    Node, is_passing, join_by, one_resource, single, state_of, three, where_is,
};

/// A verb of an operator elsewhere: the local socket does not exist for him.
fn remote(node: &Node, credentials: &str, arguments: &[&str]) -> (bool, String) {
    let file = node.root.join(credentials);
    let mut all = vec![
        "--remote",
        node.addresses[0].as_str(),
        "--credentials",
        file.to_str().unwrap(),
        "--socket",
        "/nonexistent",
    ];
    all.extend(arguments);
    let mut tries = 0;
    loop {
        let output = node.quorate(&all);
        let said = format!(
            "{}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        // A status that wants attention is an answer, too.
        let is_answered = matches!(output.status.code(), Some(0 | 6));
        tries += 1;
        if is_answered || !is_passing(&said) || tries > 50 {
            return (is_answered, said);
        }
        std::thread::sleep(std::time::Duration::from_millis(200));
    }
}

fn add_client(node: &Node, name: &str, role: &str) -> String {
    let file = format!("{name}.pem");
    let path = node.root.join(&file);
    let _ = fs::remove_file(&path);
    let out = path.to_str().unwrap();
    node.good(&["client", "add", name, "--role", role, "--out", out]);
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
    file
}

const CONFIGURATION: &str = "\
# the fence device of the first server
primitive f stonith:fence_dummy params password=tiger op monitor interval=60s
property stonith-enabled=false
";

#[test]
fn remote_operators_do_what_their_role_says_and_see_no_secret() {
    let root = tempfile::tempdir().unwrap();
    let nodes = three(root.path());
    let node = &nodes[0];
    let file = root.path().join("c.crm");
    fs::write(&file, CONFIGURATION).unwrap();
    let diff = node.good(&[
        "apply",
        file.to_str().unwrap(),
        "--yes",
        "--no-host",
        "--force",
        "--no-wait",
    ]);
    assert!(!diff.contains("tiger"), "{diff}");
    assert!(!node.good(&["show"]).contains("tiger"));
    assert!(!node.good(&["show", "--xml", "f"]).contains("tiger"));
    assert!(node.good(&["show", "--secrets"]).contains("password=tiger"));
    // What was shown can be checked and applied as it is: its masks stand for what the cluster has.
    let shown = root.path().join("shown.crm");
    fs::write(&shown, node.good(&["show"])).unwrap();
    let said = node.quorate(&["check", shown.to_str().unwrap(), "--no-host"]);
    let said = String::from_utf8_lossy(&said.stdout).into_owned();
    assert!(
        said.contains("shown.crm: ") && !said.contains("masked-value"),
        "{said}"
    );

    let (read, operate, configure) = (
        add_client(node, "ann", "read"),
        add_client(node, "bob", "operate"),
        add_client(node, "eve", "configure"),
    );
    let (good, said) = remote(node, &read, &["status"]);
    assert!(good && said.contains("n2"), "{said}");
    let (good, said) = remote(node, &read, &["show", "--secrets"]);
    assert!(
        good && !said.contains("tiger") && said.contains("****"),
        "{said}"
    );
    let (good, said) = remote(node, &read, &["cleanup"]);
    assert!(
        !good && said.contains("`read`") && said.contains("`operate`"),
        "{said}"
    );
    let (good, said) = remote(node, &operate, &["cleanup"]);
    assert!(good, "{said}");
    let (good, said) = remote(node, &operate, &["property", "batch-limit=5", "--yes"]);
    assert!(!good && said.contains("`configure`"), "{said}");
    assert!(node.good(&["show", "--secrets"]).contains("password=tiger"));
    let (good, said) = remote(node, &configure, &["property", "batch-limit=5", "--yes"]);
    assert!(good, "{said}");
    assert!(node.good(&["show", "--secrets"]).contains("password=tiger"));
    // The ledger has the certificate's name, whatever the client says of itself.
    let history = node.good(&["history", "-n", "50"]);
    assert!(history.contains("eve (remote)"), "{history}");
    assert!(!history.contains("tiger") && !node.log().contains("tiger"));

    node.good(&["client", "revoke", "bob", "--yes"]);
    let bob = || remote(&nodes[1], &format!("../n1/{operate}"), &["status"]);
    let (good, said) = bob();
    assert!(!good && said.contains("revoked"), "{said}");
    // A text that knows nothing of him, and a former one, do not let him in again; only the word for it does.
    let words = ["--yes", "--no-host", "--force", "--no-wait"];
    node.good(&[&["apply", file.to_str().unwrap()], &words[..]].concat());
    let (good, said) = bob();
    assert!(!good && said.contains("revoked"), "{said}");
    node.good(&["restore", "--yes", "--force"]);
    let (good, said) = bob();
    assert!(!good && said.contains("revoked"), "{said}");
    let said = node.bad(&["client", "add", "bob", "--out", "/nonexistent/bob.pem"]);
    assert!(said.contains("client allow bob"), "{said}");
    node.good(&["client", "allow", "bob"]);
    let (good, said) = bob();
    assert!(good, "{said}");

    // A node's certificate is no operator's, and an operator's is no node's.
    let own = format!(
        "{}{}{}",
        fs::read_to_string(node.root.join("var/node.pem")).unwrap(),
        fs::read_to_string(node.root.join("var/node.key")).unwrap(),
        fs::read_to_string(node.root.join("var/ca.pem")).unwrap()
    );
    fs::write(node.root.join("node-as-client.pem"), own).unwrap();
    let (good, said) = remote(node, "node-as-client.pem", &["status"]);
    assert!(!good, "{said}");
}

/// What operators fear: whoever was missed or fenced, and all that was done to the service.
fn disturbances(node: &Node) -> Vec<String> {
    let said = node.good(&["history", "-n", "1000", "--json"]);
    let history: Value = serde_json::from_str(&said).unwrap();
    let mut found = Vec::new();
    for happening in history["history"].as_array().unwrap() {
        let details = happening["details"].as_array().unwrap().iter();
        let details = details.filter_map(Value::as_str);
        match happening["kind"].as_str().unwrap() {
            "incident" | "fencing" => found.push(happening["text"].to_string()),
            _ => found.extend(details.filter(|it| it.contains("d1_")).map(str::to_owned)),
        }
    }
    found
}

#[test]
fn the_authority_is_rotated_while_everything_runs() {
    let root = tempfile::tempdir().unwrap();
    let Some(service) = one_resource(root.path()) else {
        return;
    };
    let mut nodes = three(root.path());
    let before = fs::read_to_string(nodes[0].root.join("var/ca.pem")).unwrap();
    let old = add_client(&nodes[0], "ann", "read");
    nodes[0].sees_online(3);

    // One node down: it says so, and nothing is lost.
    nodes[2].kill();
    let said = nodes[0].bad(&["certificate", "rotate", "--yes"]);
    assert!(
        said.contains("n3") && said.contains("all nodes still trust each other"),
        "{said}"
    );
    nodes[2].start();
    // Its own word counts: the others may not have missed it yet.
    nodes[2].sees_online(3);
    nodes[0].sees_online(3);
    // From here on whoever is missed is fenced.
    let power = root.path().join("power");
    fs::write(&power, "on").unwrap();
    let device = format!(
        "primitive f stonith:fence_dummy params status_file=\"{}\" pcmk_host_list=\"n1 n2 n3\"\n",
        power.display()
    );
    let text = fs::read_to_string(&service).unwrap();
    let text = device + &text.replace("stonith-enabled=false", "stonith-enabled=true");
    fs::write(&service, text).unwrap();
    nodes[0].good(&["apply", service.to_str().unwrap(), "--yes", "--force"]);
    let status = nodes[0].until("both started", |s| {
        ["d1", "f"].iter().all(|it| where_is(s, it).is_some())
    });
    let home = where_is(&status, "d1");
    let begun = || {
        let state = fs::metadata(root.path().join("d1.state")).unwrap();
        state.modified().unwrap()
    };
    let (since, disturbed) = (begun(), disturbances(&nodes[0]));
    assert!(disturbed.iter().any(|it| it.contains("d1_start_0")));

    let said = nodes[0].good(&["certificate", "rotate", "--yes"]);
    assert!(said.contains("replaced"), "{said}");
    let after = fs::read_to_string(nodes[0].root.join("var/ca.pem")).unwrap();
    assert_ne!(before, after);
    for node in &nodes {
        assert_eq!(
            fs::read_to_string(node.root.join("var/ca.pem")).unwrap(),
            after
        );
        let mode = fs::metadata(node.root.join("var/ca.key"))
            .unwrap()
            .permissions()
            .mode();
        assert_eq!(mode & 0o777, 0o600);
        assert!(!node.root.join("var/ca.next.key").exists());
        let certificate = node.good(&["certificate", "--json"]);
        assert!(certificate.contains("\"authorities\":1"), "{certificate}");
    }
    // Nobody was turned away, and everybody is there.
    for node in &nodes {
        let (log, foreign) = (node.log(), [Problem::RemoteForeign, Problem::OwnForeign]);
        assert!(
            !foreign.iter().any(|it| log.contains(&it.to_string())),
            "{log}"
        );
        let status = node.sees_online(3);
        assert_eq!(where_is(&status, "d1"), home, "{status}");
    }
    // The service has noticed nothing.
    assert_eq!(disturbances(&nodes[0]), disturbed);
    assert_eq!(begun(), since, "it was restarted");
    assert_eq!(fs::read_to_string(&power).unwrap(), "on");

    // Every connection is made anew with the new certificates. A busy machine may take too long for it.
    nodes[0].good(&["property", "stonith-enabled=false", "--yes"]);
    for node in &mut nodes {
        node.kill();
        node.start();
        node.sees_online(3);
    }
    // What the old authority signed opens nothing; what the new one signs does, and lets nodes in.
    let (good, said) = remote(&nodes[0], &old, &["status"]);
    assert!(!good, "{said}");
    let new = add_client(&nodes[1], "ann", "read");
    let (good, said) = remote(&nodes[1], &new, &["status"]);
    assert!(good, "{said}");
    let mut fourth = Node::new(root.path(), "n4");
    join_by(&nodes[2], &fourth);
    fourth.start();
    fourth.sees_online(4);
}

/// It may be away for weeks, and somebody has the old key.
#[test]
fn the_authority_is_replaced_without_a_server_that_is_away() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    nodes[0].sees_online(3);
    let rotate = ["certificate", "rotate", "--yes", "--without", "n3"];
    assert_eq!(nodes[0].error_code(&rotate), "cannot-exclude");
    assert_eq!(
        nodes[0].error_code(&["certificate", "rotate", "--yes", "--without", "n7"]),
        "unknown-node"
    );

    nodes[2].kill();
    nodes[0].until("n3 lost", |s| state_of(s, "n3") == "UNCLEAN (offline)");
    let said = nodes[0].bad(&["certificate", "rotate", "--yes"]);
    assert!(said.contains("rotate --without n3"), "{said}");
    let mut tries = 0;
    let said = loop {
        let output = nodes[0].quorate(&rotate);
        if output.status.success() {
            break String::from_utf8(output.stdout).unwrap();
        }
        // One node misses it before the cluster gives it up.
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(
            said.contains(&RotationError::Up("n3".into()).to_string()),
            "{said}"
        );
        tries += 1;
        assert!(tries < 1_000, "{said}");
        nodes[0].until("n3 still lost", |s| {
            state_of(s, "n3") == "UNCLEAN (offline)"
        });
    };
    assert!(
        said.contains("replaced") && said.contains("quorate remove n3"),
        "{said}"
    );

    nodes[2].start();
    let is_told = |s: &Value| {
        let mut blocked = s["blocked"].as_array().into_iter().flatten();
        blocked.any(|it| {
            it["code"] == "old-ca" && it["way_out"].to_string().contains("quorate remove n3")
        })
    };
    nodes[2].until("what to do", is_told);
    let log = nodes[2].log();
    assert!(log.contains(&Replaced::Later.to_string()), "{log}");
    nodes[0].good(&["remove", "n3", "--yes"]);
    nodes[2].kill();
    nodes[2].good(&["leave", "--wipe", "--yes"]);
    join_by(&nodes[1], &nodes[2]);
    nodes[2].start();
    for node in &nodes {
        node.sees_online(3);
    }
}

/// A witness and a remote member do not have the authority's key.
#[test]
fn who_cannot_sign_has_a_server_renew_its_certificate() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    let node = &mut nodes[2];
    node.kill();
    let state = node.root.join("var");
    let read = |name: &str| fs::read_to_string(state.join(name)).unwrap();
    let authority = Authority::load(&read("ca.pem"), &read("ca.key")).unwrap();
    let (certificate, key) = authority.issue("n3", clock::wall_s(), 30).unwrap();
    fs::write(state.join("node.pem"), &certificate).unwrap();
    fs::write(state.join("node.key"), key).unwrap();
    fs::remove_file(state.join("ca.key")).unwrap();
    node.start();
    node.sees_online(3);
    let ends = |status: &Value| {
        status["blocked"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|it| it["code"] == "certificate")
    };
    node.until("a certificate that does not end soon", |s| !ends(s));
    assert_ne!(read("node.pem"), certificate);
    let said = node.good(&["certificate", "--json"]);
    let report: serde_json::Value = serde_json::from_str(&said).unwrap();
    let end: jiff::Timestamp = report["not_after"].as_str().unwrap().parse().unwrap();
    assert!(end.as_second() - clock::wall_s() > 700 * 86_400, "{said}");
    node.kill();
    node.start();
    node.sees_online(3);
}

/// A witness often stands in another room: whoever takes it must not get a cluster by it.
#[test]
fn a_witness_does_not_replace_the_authority() {
    let root = tempfile::tempdir().unwrap();
    let server = single(root.path());
    let mut witness = Node::new(root.path(), "w");
    let token = server.good(&["token", "create"]);
    let [first, second] = [&witness.addresses[0], &witness.addresses[1]];
    witness.good(&[
        "join",
        token.trim(),
        "--witness",
        "--name",
        "w",
        "--address",
        first,
        "--address",
        second,
    ]);
    witness.start();
    witness.sees_online(2);
    let own = Authority::create("cluster", clock::wall_s()).unwrap();
    fs::write(witness.root.join("var/ca.key"), own.key_pem()).unwrap();
    let said = witness.bad(&["certificate", "rotate", "--yes"]);
    assert!(said.contains(&Objection::NotServer.to_string()), "{said}");
    let trusted = server.good(&["certificate", "--json"]);
    assert!(trusted.contains("\"authorities\":1"), "{trusted}");
}

/// Also where the socket's own mode lets him in: the kernel says who asks.
#[test]
fn another_user_of_the_host_is_refused_at_the_socket() {
    const NOBODY: u32 = 65_534;
    if fs::metadata("/proc/self").unwrap().uid() != 0 {
        eprintln!("SKIPPED: only root can ask as another user");
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let socket = node.root.join("run/socket");
    // The build may lie where that user cannot get.
    let program = root.path().join("quorate");
    fs::copy(env!("CARGO_BIN_EXE_quorate"), &program).unwrap();
    for path in socket
        .ancestors()
        .take_while(|path| path.starts_with(root.path()))
    {
        fs::set_permissions(path, fs::Permissions::from_mode(0o777)).unwrap();
    }
    for (user, is_let_in) in [(0, true), (NOBODY, false)] {
        let mut status = Command::new(&program);
        status.arg("status").env("QUORATE_SOCKET", &socket);
        let output = status.uid(user).gid(user).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code() == Some(1), !is_let_in, "{said}");
        assert_eq!(output.stdout.is_empty(), !is_let_in, "{said}");
    }
}
