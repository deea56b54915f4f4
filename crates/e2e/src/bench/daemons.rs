//! A cluster of real daemons on this machine's loopback addresses.

use std::path::{Path, PathBuf};
use std::process::Child;

use crate::daemons::{Node, online};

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
            let mut node = Node::new(&place.0, &format!("n{number}"));
            node.program = program.to_owned();
            node.runtime = tmpfs.0.join(&node.name);
            match nodes.first() {
                None => node.ask(&node.with_identity(&["init"]), "")?,
                Some(founder) => {
                    let token = founder.ask(&["token", "create"], "")?;
                    let join = [&["join", "-"], join_options].concat();
                    node.ask(&node.with_identity(&join), &token)?
                }
            };
            node.start();
            node.wait_for("a quorum", |status| status["has_quorum"] == true)?;
            nodes.push(node);
        }
        nodes[0].wait_for("all members", |status| online(status).len() == nodes.len())?;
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

/// The CPU time of a node's daemon, without that of the agents.
pub(super) fn daemon_cpu_seconds(node: &Node) -> Result<f64, String> {
    let id = node.daemon.as_ref().map_or(0, Child::id);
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
