//! `quorate web`, `top`, `metrics` and `completions`, against real daemons.

mod http;
mod previews;
mod slow;
mod truth;

use std::fmt::Debug;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::cluster::daemons::{LIMIT, Node, form, start_after, where_is};
use crate::cluster::monitoring::is_installed;

const SECRET: &str = "tiger-9-lily";
/// What the agent says when it fails. It would steer a browser or a terminal that did not keep it as text.
const MARKUP: &str = "<img src=x onerror=alert(1)>";

/// Runs while a file for its node exists, and fails once if there is a file `NAME.fail`.
const AGENT: &str = r#"#!/bin/sh
base=$OCF_RESKEY_directory/$OCF_RESOURCE_INSTANCE; state=$base.$OCF_RESKEY_CRM_meta_on_node
case $1 in
meta-data) echo '<resource-agent name="Service"><parameters><parameter name="directory"/><parameter name="password"/></parameters>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/></actions></resource-agent>' ;;
start) [ $OCF_RESOURCE_INSTANCE != mysql ] || sleep 2; touch "$state" ;;
stop) rm -f "$state" "$state.promoted" ;;
promote) touch "$state.promoted" ;;
demote) rm -f "$state.promoted" ;;
monitor) [ -e "$state" ] || exit 7
    [ ! -e "$state.promoted" ] || exit 8
    if rm "$base.fail" 2>/dev/null; then printf 'ocf-exit-reason:%s\n\033[2Jlogin %s\n' 'MARKUP' "$OCF_RESKEY_password$OCF_RESKEY_options" >&2; exit 1; fi ;;
esac
"#;

/// A process that ends with the test.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts `quorate web` on a free port, and returns its URL.
fn web(node: &Node, options: &[&str]) -> (Process, String) {
    let mut command = node.command(&["web", "--json", "--listen", "127.0.0.1:0"]);
    let mut process = Process(
        command
            .args(options)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap(),
    );
    let line = BufReader::new(process.0.stdout.take().unwrap())
        .lines()
        .next();
    let announced: Value = serde_json::from_str(&line.unwrap().unwrap()).unwrap();
    (process, announced["url"].as_str().unwrap().to_owned())
}

/// Adds users whose names are their roles, and returns the options for TLS.
fn with_login(node: &Node) -> [String; 3] {
    let identity = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    fs::write(node.root.join("certificate"), identity.cert.pem()).unwrap();
    fs::write(node.root.join("key"), identity.signing_key.serialize_pem()).unwrap();
    let options = ["certificate", "key", "users"]
        .map(|name| format!("--{name}={}", node.root.join(name).display()));
    for role in ["read", "operate"] {
        let added = node.quorate_reads(
            &["web", "add-user", role, "--role", role, &options[2]],
            "it's a password\r\n",
        );
        assert!(added.status.success(), "{added:?}");
    }
    options
}

/// Whether this machine has the programs, and can give the daemons their own agents.
fn can_run(programs: &[&str]) -> bool {
    quorate_testing::can_mount()
        && is_installed(programs)
        && is_installed(&["/usr/sbin/fence_dummy"])
}

/// Starts the daemons with the test's agent, and a group on n1.
fn cluster(root: &Path, names: &[&str]) -> Vec<Node> {
    let agents = root.join("ocf/resource.d/example");
    fs::create_dir_all(&agents).unwrap();
    fs::write(agents.join("Service"), AGENT.replace("MARKUP", MARKUP)).unwrap();
    assert!(
        Command::new("chmod")
            .arg("+x")
            .arg(agents.join("Service"))
            .status()
            .unwrap()
            .success()
    );
    let mut nodes = Vec::from_iter(names.iter().map(|name| Node::new(root, name)));
    let mount = "mount --bind ../ocf/resource.d /usr/lib/ocf/resource.d";
    form(&mut nodes, |node| assert!(start_after(node, mount)));
    let directory = root.display();
    let service = |name| {
        format!(
            "primitive {name} ocf:example:Service params directory={directory} password={SECRET} op monitor interval=1s\n"
        )
    };
    let text = ["filesystem", "mysql", "address", "backups"]
        .map(service)
        .concat()
        + &format!(
            "group database filesystem mysql address\nlocation prefer-n1 database 100: n1\n\
             primitive power stonith:fence_dummy params status_file={directory}/power pcmk_host_list=\"{}\"\n",
            names.join(" ")
        );
    fs::write(root.join("power"), "on").unwrap();
    fs::write(root.join("cluster.crm"), text).unwrap();
    nodes[0].good(&[
        "apply",
        root.join("cluster.crm").to_str().unwrap(),
        "--yes",
        "--wait",
        "--no-host",
    ]);
    nodes[0].until("the group on n1", |status| {
        where_is(status, "address").as_deref() == Some("n1")
    });
    nodes
}

/// Adds statements to the configuration. `SERVICE` stands for the test's agent and its directory.
fn add(root: &Path, node: &Node, statements: &str) {
    let agent = format!("ocf:example:Service params directory={}", root.display());
    let file = root.join("more.crm");
    fs::write(&file, statements.replace("SERVICE", &agent)).unwrap();
    let file = file.to_str().unwrap();
    node.good(&["apply", "--update", file, "--yes", "--wait", "--no-host"]);
}

/// A promotable clone that is promoted on n3, and otherwise on n1.
const REPLICAS: &str = "primitive replica SERVICE\nclone replicas replica meta promotable=true\n\
    location first replicas rule role=Promoted 200: #uname eq n3\n\
    location second replicas rule role=Promoted 100: #uname eq n1\n";

/// Waits until `look` returns something that `is_wanted`.
#[track_caller]
fn eventually<T: Debug>(mut look: impl FnMut() -> T, is_wanted: impl Fn(&T) -> bool) -> T {
    let begun = Instant::now();
    loop {
        let seen = look();
        if is_wanted(&seen) {
            return seen;
        }
        assert!(begun.elapsed() < LIMIT, "{seen:#?}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// The HTTP status and the body.
fn curl(url: &str, options: &[&str]) -> (u16, String) {
    let mut command = Command::new("curl");
    command.args(["-sk", "--noproxy", "*", "-w", "%{http_code}", url]);
    let mut text = String::from_utf8(command.args(options).output().unwrap().stdout).unwrap();
    (text.split_off(text.len() - 3).parse().unwrap(), text)
}
