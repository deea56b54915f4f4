//! A cluster of real daemons on this machine's loopback addresses.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

/// Port of the daemons: others may run on this machine.
const PORT: u16 = 15_407;
/// A node that needs longer to start, or to be seen, does not.
const PATIENCE: Duration = Duration::from_secs(60);
/// `/proc/PID/stat` counts in these, whatever the kernel's own clock.
const TICKS_PER_S: f64 = 100.0;

/// The daemons are killed, and their directories removed, when this is dropped.
pub(super) struct Daemons {
    /// The first is the founder.
    pub nodes: Vec<Node>,
    place: Place,
    /// Holds their runtime directories.
    _tmpfs: Place,
}

impl Daemons {
    /// Starts `count` nodes and waits until all are online. All but the first join with these options.
    pub fn start(program: &Path, count: u8, join_options: &[&str]) -> Result<Self, String> {
        // A socket's path has to be short.
        let name = format!("quorate-members-{}", std::process::id());
        let place = Place(std::env::temp_dir().join(&name));
        // As `/run` is on a real host. On a disk, creating the many short-lived files there costs more the more of them there were.
        let tmpfs = Place(Path::new("/dev/shm").join(name));
        let mut nodes: Vec<Node> = Vec::new();
        for number in 0..count {
            let mut node = Node {
                program: program.to_owned(),
                directory: place.0.join(format!("n{number}")),
                runtime: tmpfs.0.join(format!("n{number}")),
                number,
                daemon: None,
            };
            match nodes.first() {
                None => node.say(&["init"], "")?,
                Some(founder) => {
                    let told = parse(&founder.ask(&["token", "create", "--json"], "")?)?;
                    let words = [&["join", "-"], join_options].concat();
                    node.say(&words, told["token"].as_str().unwrap_or(""))?
                }
            };
            node.start()?;
            nodes.push(node);
        }
        nodes[0].wait_for("all members", |status| {
            let nodes = status["nodes"].as_array().map_or(&[][..], Vec::as_slice);
            nodes.iter().filter(|it| it["is_online"] == true).count() == usize::from(count)
        })?;
        Ok(Self {
            nodes,
            place,
            _tmpfs: tmpfs,
        })
    }

    /// A directory for files that are needed as long as the cluster.
    pub fn directory(&self) -> &Path {
        &self.place.0
    }
}

/// Removed with all that is in it.
struct Place(PathBuf);

impl Drop for Place {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// A daemon with directories of its own.
pub(super) struct Node {
    program: PathBuf,
    directory: PathBuf,
    runtime: PathBuf,
    number: u8,
    daemon: Option<Child>,
}

impl Node {
    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(words);
        let variables = [
            ("CONFIG", self.directory.join("etc")),
            ("STATE", self.directory.join("var")),
            ("RUN", self.runtime.clone()),
            ("SOCKET", self.runtime.join("socket")),
        ];
        for (name, path) in variables {
            command.env(format!("QUORATE_{name}"), path);
        }
        command
    }

    /// `init` or `join` with this node's name and addresses.
    fn say(&self, words: &[&str], input: &str) -> Result<String, String> {
        let own = self.number + 1;
        let addresses = [1, 2].map(|network| format!("127.77.{network}.{own}:{PORT}"));
        let name = format!("n{}", self.number);
        let mut all = words.to_vec();
        all.extend([
            "--name",
            &name,
            "--address",
            &addresses[0],
            "--address",
            &addresses[1],
        ]);
        self.ask(&all, input)
    }

    pub fn ask(&self, words: &[&str], input: &str) -> Result<String, String> {
        let failed = |why: String| format!("`quorate {}` of node {}: {why}", words[0], self.number);
        let mut command = self.command(words);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().map_err(|error| failed(error.to_string()))?;
        let mut pipe = child.stdin.take().expect("it was asked for");
        // Who does not read it has ended already, and says why.
        let _ = writeln!(pipe, "{input}");
        drop(pipe);
        let output = child
            .wait_with_output()
            .map_err(|error| failed(error.to_string()))?;
        if !output.status.success() {
            return Err(failed(String::from_utf8_lossy(&output.stderr).into_owned()));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn start(&mut self) -> Result<(), String> {
        let mut command = self.command(&["run"]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let daemon = command
            .spawn()
            .map_err(|error| format!("the daemon cannot be run: {error}"))?;
        self.daemon = Some(daemon);
        self.wait_for("its daemon", |status| status["has_quorum"] == true)
    }

    fn wait_for(&self, what: &str, is_so: impl Fn(&Value) -> bool) -> Result<(), String> {
        let end = Instant::now() + PATIENCE;
        while Instant::now() < end {
            let said = self
                .ask(&["status", "--json"], "")
                .and_then(|text| parse(&text));
            if said.is_ok_and(|status| is_so(&status)) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Err(format!(
            "node {} waits for {what} for more than a minute",
            self.number
        ))
    }

    /// The CPU time of its daemon, without that of the agents.
    pub fn cpu_seconds(&self) -> Result<f64, String> {
        let id = self.daemon.as_ref().map_or(0, Child::id);
        let stat = std::fs::read_to_string(format!("/proc/{id}/stat"))
            .map_err(|error| format!("a daemon has ended: {error}"))?;
        let fields = stat.rsplit(')').next().unwrap_or("").split_whitespace();
        let used: Vec<f64> = fields
            .skip(11)
            .take(2)
            .filter_map(|field| field.parse().ok())
            .collect();
        Ok(used.iter().sum::<f64>() / TICKS_PER_S)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(mut daemon) = self.daemon.take() {
            // It has nothing to drain, and its directory goes with it.
            let _ = daemon.kill();
            let _ = daemon.wait();
        }
    }
}

fn parse(text: &str) -> Result<Value, String> {
    serde_json::from_str(text).map_err(|error| format!("no JSON: {error}"))
}
