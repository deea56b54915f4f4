//! Daemons for tests and benchmarks: each with directories and addresses of its own, on loopback.
//!
//! What does not return a `Result` is for tests, and panics on a failure.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::{Duration, Instant};

use quorate_core::api::reason::RefusalCode;
use quorate_testing::skip;
use serde_json::Value;

/// Wide: what is awaited is awaited by its event, and machines that test are busy.
pub const LIMIT: Duration = Duration::from_secs(90);
/// Detection time of the daemons under test, for the same reason.
const DETECTION_MS: &str = "3000";

/// Whether `configure verify` can succeed here. It reports a Pacemaker that is enabled on this machine as an error.
#[must_use]
pub fn can_verify() -> bool {
    let is_enabled = |unit: &str| {
        Path::new("/etc/systemd/system/multi-user.target.wants")
            .join(unit)
            .exists()
    };
    let has_peer = ["corosync.service", "pacemaker.service"]
        .into_iter()
        .any(is_enabled);
    if has_peer {
        eprintln!("SKIPPED: Pacemaker or Corosync is enabled on this machine");
    }
    !has_peer
}

static PORTS: std::sync::atomic::AtomicU16 = std::sync::atomic::AtomicU16::new(21_001);

/// A node. Its daemon is killed when this is dropped.
#[derive(Debug)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Holds its configuration, its state and its log.
    pub root: PathBuf,
    /// Its runtime directory, with the socket.
    pub runtime: PathBuf,
    /// Its two heartbeat addresses.
    pub addresses: Vec<String>,
    /// Its daemon, while that runs.
    pub daemon: Option<Child>,
    /// More variables for its daemon and its commands.
    pub environment: Vec<(&'static str, &'static str)>,
    /// The build of `quorate` that is installed on it.
    pub program: PathBuf,
}

/// The `quorate` that cargo built with the running test, which is somewhere below it.
fn built_program() -> PathBuf {
    let test = std::env::current_exe().unwrap_or_default();
    let mut candidates = test.ancestors().map(|directory| directory.join("quorate"));
    candidates
        .find(|program| program.is_file())
        .expect("cargo builds the program with its tests")
}

impl Node {
    /// A node in the directory `name` of `cluster`, which is no member yet.
    pub fn new(cluster: &Path, name: &str) -> Self {
        let root = cluster.join(name);
        fs::create_dir_all(&root).unwrap();
        // A loopback address of this process alone, and ports below those that the kernel hands out.
        let pid = std::process::id();
        let host = format!(
            "127.{}.{}.{}",
            64 + (pid >> 16 & 63),
            pid >> 8 & 255,
            pid & 255
        );
        let first = PORTS.fetch_add(2, std::sync::atomic::Ordering::Relaxed);
        let addresses = (first..first + 2)
            .map(|port| format!("{host}:{port}"))
            .collect();
        Self {
            name: name.into(),
            runtime: root.join("run"),
            root,
            addresses,
            daemon: None,
            environment: Vec::new(),
            program: built_program(),
        }
    }

    /// Runs a verb, whatever its exit code.
    pub fn quorate(&self, arguments: &[&str]) -> Output {
        self.command(arguments)
            .stdin(Stdio::null())
            .output()
            .unwrap()
    }

    /// The same with something on standard input.
    pub fn quorate_reads(&self, arguments: &[&str], input: &str) -> Output {
        self.output(arguments, input).unwrap()
    }

    fn output(&self, arguments: &[&str], input: &str) -> std::io::Result<Output> {
        let mut verb = self
            .command(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        // A verb that ends without reading has its reason, which the caller sees.
        let _ = verb.stdin.take().unwrap().write_all(input.as_bytes());
        verb.wait_with_output()
    }

    /// Runs a verb once, and returns its output or its error.
    pub fn ask(&self, arguments: &[&str], input: &str) -> Result<String, String> {
        let failed = |why: &str| format!("`quorate {}` on {}: {why}", arguments[0], self.name);
        let output = self.output(arguments, input);
        let output = output.map_err(|error| failed(&error.to_string()))?;
        match output.status.success() {
            true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            false => Err(failed(&String::from_utf8_lossy(&output.stderr))),
        }
    }

    /// `quorate` on this node.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.on_node(Command::new(&self.program));
        command.args(arguments);
        command
    }

    fn on_node(&self, mut command: Command) -> Command {
        command
            .env("QUORATE_CONFIG", self.root.join("etc"))
            .env("QUORATE_STATE", self.root.join("var"))
            .env("QUORATE_RUN", &self.runtime)
            .env("QUORATE_SOCKET", self.runtime.join("socket"))
            .envs(self.environment.iter().copied());
        command
    }

    /// Runs a verb that must succeed; gives what it printed. A cluster on a busy machine may be without a quorum
    /// for a moment: it then says to try again, and this does.
    pub fn good(&self, arguments: &[&str]) -> String {
        let begun = Instant::now();
        loop {
            let output = self.quorate(arguments);
            if output.status.success() {
                return String::from_utf8(output.stdout).unwrap();
            }
            let error = String::from_utf8_lossy(&output.stderr).into_owned();
            assert!(
                (is_passing(&error) || output.status.code() == Some(NO_ANSWER))
                    && begun.elapsed() < LIMIT,
                "{} {arguments:?}: {error}\n{}",
                self.name,
                self.log()
            );
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Runs a verb that must fail; gives what it said.
    pub fn bad(&self, arguments: &[&str]) -> String {
        let output = self.quorate(arguments);
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(
            !output.status.success(),
            "{} {arguments:?} worked",
            self.name
        );
        error
    }

    /// Runs a command that must fail, and returns the code of its error.
    pub fn error_code(&self, arguments: &[&str]) -> String {
        let output = self.quorate(&[&["--json"], arguments].concat());
        assert!(!output.status.success(), "{arguments:?} succeeded");
        let answer: Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|error| panic!("{error}: {output:?}"));
        answer["error"]["code"]
            .as_str()
            .unwrap_or_else(|| panic!("{answer}"))
            .to_owned()
    }

    /// The arguments of `init` or `join`, followed by this node's name and addresses.
    pub fn with_identity<'a>(&'a self, arguments: &[&'a str]) -> Vec<&'a str> {
        let [first, second] = [&self.addresses[0], &self.addresses[1]];
        let identity = [
            "--name",
            &self.name,
            "--address",
            first,
            "--address",
            second,
        ];
        [arguments, &identity].concat()
    }

    /// Founds a cluster.
    pub fn init(&self) {
        self.good(&self.with_identity(&["init", "--detection-ms", DETECTION_MS]));
    }

    /// Tries once to join.
    pub fn join(&self, token: &str) -> Output {
        self.quorate(&self.with_identity(&["join", token]))
    }

    /// Starts its daemon.
    pub fn start(&mut self) {
        self.spawn(self.command(&["run"]));
    }

    fn spawn(&mut self, mut daemon: Command) {
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(self.root.join("log"))
            .unwrap();
        daemon
            .env("QUORATE_LOG_STDERR", "1")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        self.daemon = Some(daemon.spawn().unwrap());
    }

    /// Kills its daemon.
    pub fn kill(&mut self) {
        let mut daemon = self.daemon.take().expect("it runs");
        daemon.kill().unwrap();
        daemon.wait().unwrap();
    }

    /// Sends its daemon a signal, such as `-STOP`.
    pub fn signal(&self, signal: &str) {
        let pid = self.daemon.as_ref().expect("it runs").id().to_string();
        assert!(
            Command::new("kill")
                .args([signal, &pid])
                .status()
                .unwrap()
                .success()
        );
    }

    /// Waits for the daemon's own end.
    pub fn end(&mut self) -> ExitStatus {
        let begun = Instant::now();
        let daemon = self.daemon.as_mut().expect("it runs");
        loop {
            if let Some(status) = daemon.try_wait().unwrap() {
                self.daemon = None;
                return status;
            }
            assert!(
                begun.elapsed() < LIMIT,
                "{} does not end: {}",
                self.name,
                self.log()
            );
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// What its daemons have logged.
    pub fn log(&self) -> String {
        fs::read_to_string(self.root.join("log")).unwrap_or_default()
    }

    /// `quorate status` as JSON.
    pub fn status(&self) -> Option<Value> {
        serde_json::from_slice(&self.quorate(&["status", "--json"]).stdout).ok()
    }

    /// Waits until its status is as wanted.
    pub fn until(&self, what: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        self.wait_for(what, wanted)
            .unwrap_or_else(|error| panic!("{error}"))
    }

    /// The same, with an error after [`LIMIT`].
    pub fn wait_for(&self, what: &str, wanted: impl Fn(&Value) -> bool) -> Result<Value, String> {
        let begun = Instant::now();
        loop {
            match self.status() {
                Some(status) if wanted(&status) => return Ok(status),
                status if begun.elapsed() > LIMIT => {
                    let (name, log) = (&self.name, self.log());
                    return Err(format!("{name} never saw {what}: {status:?}\n{log}"));
                }
                _ => std::thread::sleep(Duration::from_millis(50)),
            }
        }
    }

    /// Waits until it has quorum, and this many nodes are online.
    pub fn sees_online(&self, count: usize) -> Value {
        self.until(&format!("{count} nodes online"), |s| {
            s["has_quorum"] == true && online(s).len() == count
        })
    }
}

/// The exit code when the daemon does not answer.
const NO_ANSWER: i32 = 5;

/// A refusal that says to try again.
pub fn is_passing(error: &str) -> bool {
    use RefusalCode::*;
    let codes = [
        NoLeader,
        QuorumSilent,
        LeaderChanged,
        TimedOut,
        NotForwarded,
        NotLeader,
        HandedOver,
        Busy,
        LogUnavailable,
        Stale,
        NameTaken,
    ];
    codes.iter().any(|code| is_refusal(error, *code))
}

/// Whether a command's error output shows the refusal with this code.
fn is_refusal(error: &str, code: RefusalCode) -> bool {
    let mut literals = code.template().split(['{', '}']).step_by(2);
    literals.all(|literal| error.contains(literal))
}

/// Joins with a new token each time until the cluster lets it in.
pub fn join_by(member: &Node, newcomer: &Node) {
    let begun = Instant::now();
    loop {
        let token = member.good(&["token", "create"]);
        let joined = newcomer.join(token.trim());
        if joined.status.success() {
            return;
        }
        let error = String::from_utf8_lossy(&joined.stderr).into_owned();
        assert!(
            is_passing(&error) && begun.elapsed() < LIMIT,
            "{}: {error}\n{}",
            newcomer.name,
            member.log()
        );
        if is_refusal(&error, RefusalCode::NameTaken) {
            // It was let in after all, too late for its answer; or its removal is not over yet.
            member.quorate(&["remove", &newcomer.name, "--yes"]);
            member.until("the name free again", |s| {
                state_of(s, &newcomer.name) == "absent"
            });
        }
        member.until("a quorum", |s| s["has_quorum"] == true);
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(daemon) = &mut self.daemon {
            let _ = daemon.kill();
            let _ = daemon.wait();
        }
    }
}

/// The nodes that are online.
pub fn online(status: &Value) -> Vec<&str> {
    let nodes = status["nodes"]
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default();
    nodes
        .iter()
        .filter(|n| n["state"] == "online")
        .filter_map(|n| n["name"].as_str())
        .collect()
}

/// Servers that vote; one that has just joined catches up first.
fn voters(status: &Value) -> usize {
    let nodes = status["nodes"].as_array().into_iter().flatten();
    nodes.filter(|n| n["is_learner"] == false).count()
}

/// A node's state, or `absent`.
pub fn state_of<'a>(status: &'a Value, name: &str) -> &'a str {
    let nodes = status["nodes"]
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default();
    nodes
        .iter()
        .find(|n| n["name"] == name)
        .and_then(|n| n["state"].as_str())
        .unwrap_or("absent")
}

/// A running cluster of one.
pub fn single(root: &Path) -> Node {
    let mut node = Node::new(root, "n1");
    node.init();
    node.start();
    node.until("itself leading", |s| s["leader"] == "n1");
    node
}

/// The same where `d1` runs, with its configuration's file; nothing where the agent is not installed.
pub fn single_with_resource(root: &Path) -> Option<(Node, PathBuf)> {
    let file = one_resource(root)?;
    let node = single(root);
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    node.until("d1 started", |s| where_is(s, "d1").is_some());
    Some((node, file))
}

/// Three where `d1` runs, and its node's name.
pub fn three_with_resource(root: &Path) -> Option<(Vec<Node>, String)> {
    let file = one_resource(root)?;
    let nodes = three(root);
    nodes[0].good(&["apply", file.to_str().unwrap(), "--yes"]);
    let status = nodes[0].until("d1 started", |s| where_is(s, "d1").is_some());
    let home = where_is(&status, "d1").unwrap();
    Some((nodes, home))
}

/// Makes a running cluster of the nodes. The first is n1.
pub fn form(nodes: &mut [Node], start: impl Fn(&mut Node)) {
    nodes[0].init();
    start(&mut nodes[0]);
    nodes[0].until("itself leading", |s| s["leader"] == "n1");
    for n in 1..nodes.len() {
        join_by(&nodes[0], &nodes[n]);
        start(&mut nodes[n]);
        nodes[0].sees_online(n + 1);
    }
    for node in &*nodes {
        node.sees_online(nodes.len());
        // Before that one of them is no majority with another.
        node.until("all votes", |s| voters(s) == nodes.len());
    }
}

/// A running cluster of three.
pub fn three(root: &Path) -> Vec<Node> {
    let mut nodes: Vec<Node> = ["n1", "n2", "n3"]
        .iter()
        .map(|n| Node::new(root, n))
        .collect();
    form(&mut nodes, Node::start);
    nodes
}

/// A daemon in a mount namespace of its own, where `script` changes what its state directory is.
pub fn start_after(node: &mut Node, script: &str) -> bool {
    if !quorate_testing::can_mount() {
        return false;
    }
    let script = format!(
        "set -e; cd '{}'; {script}; exec \"$0\" run",
        node.root.display()
    );
    let mut daemon = node.on_node(Command::new("unshare"));
    daemon
        .args(["--mount", "sh", "-c", &script])
        .arg(&node.program);
    node.spawn(daemon);
    true
}

/// A configuration of one resource that every host can run, or nothing where the agent is not installed.
pub fn one_resource(root: &Path) -> Option<PathBuf> {
    if !Path::new("/usr/lib/ocf/resource.d/heartbeat/Dummy").exists() {
        skip("this test needs the package resource-agents");
        return None;
    }
    let state = root.join("d1.state");
    let text = format!(
        "primitive d1 ocf:heartbeat:Dummy params state=\"{}\" op monitor interval=5s timeout=20s\n\
         property stonith-enabled=false\n",
        state.display()
    );
    let file = root.join("one.crm");
    fs::write(&file, text).unwrap();
    Some(file)
}

/// The node of a resource that is started on exactly one.
pub fn where_is(status: &Value, resource: &str) -> Option<String> {
    let resources = status["resources"].as_array()?;
    let active = resources.iter().find(|r| r["id"] == resource)?["active"].as_array()?;
    match active.as_slice() {
        [one] if one["role"] == "Started" && one["pending"].is_null() => {
            one["node"].as_str().map(str::to_owned)
        }
        _ => None,
    }
}
