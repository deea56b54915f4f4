//! `node.toml`: what is said of this node only. Everything about the cluster is in the replicated log.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::files::{self, FileError, Paths};

/// Port where none is given.
pub const PORT: u16 = 5407;
/// Most links of a node.
pub const LINKS_MAX: usize = 2;

/// This node's own settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// The name in the cluster.
    pub name: String,
    /// The cluster's name.
    pub cluster: String,
    /// This node's address on each link, `address:port`.
    pub links: Vec<String>,
    /// Votes, runs no resource unless a constraint names it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub witness: bool,
    /// Timers. They must be the same on every node.
    #[serde(default)]
    pub timing: Timing,
    /// Program that is run for every alert, with the event in its environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alert: Option<String>,
    /// Hardware watchdog to arm (`/dev/watchdog`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watchdog: Option<String>,
    /// Seconds without feeding after which it shall reset this host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watchdog_s: Option<u32>,
    /// Whether others may recover from this node on the strength of its watchdog, without a fence device; where nothing is
    /// said: with a hardware watchdog on real hardware.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watchdog_counts: Option<bool>,
    /// Seconds that a stop of the daemon may take to drain the node.
    #[serde(default = "drain_seconds")]
    pub drain_s: u64,
}

fn drain_seconds() -> u64 {
    120
}

/// What `timing.detection_ms` may be.
const DETECTION_MS: RangeInclusive<u64> = 100..=60_000;

/// The timers of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Timing {
    /// Milliseconds without an answer on any link after which a node counts as lost.
    pub detection_ms: u64,
}

impl Timing {
    /// By the cluster's detection time, as near as a node's own settings come to it: the option overrules them anyway.
    #[must_use]
    pub fn near(detection_ms: u64) -> Self {
        Self {
            detection_ms: detection_ms.clamp(*DETECTION_MS.start(), *DETECTION_MS.end()),
        }
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self { detection_ms: 1000 }
    }
}

/// The settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// There are none: the node is in no cluster.
    #[error(
        "{path} does not exist: this host is not in a cluster; create one with `quorate init`, or \
         join one with `echo TOKEN | quorate join -`"
    )]
    Missing {
        /// Where they were expected.
        path: String,
    },
    /// The file.
    #[error(transparent)]
    File(#[from] FileError),
    /// The text.
    #[error("invalid {path}: {problem}")]
    Syntax {
        /// Where.
        path: String,
        /// What the parser says, or which line has a value that cannot work.
        problem: String,
    },
    /// A value.
    #[error("{field}: {problem}")]
    Value {
        /// Which field.
        field: &'static str,
        /// What is wrong, and what is accepted.
        problem: String,
    },
}

impl NodeConfig {
    /// Reads and checks.
    pub fn load(paths: &Paths) -> Result<Self, ConfigError> {
        Self::read(&paths.node_config())
    }

    /// Reads and checks the file there.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let display = path.display().to_string();
        let text = files::read(path)?.ok_or(ConfigError::Missing {
            path: display.clone(),
        })?;
        Self::parse(&text, &display)
    }

    /// Parses and checks the text of the file called `name`.
    pub fn parse(text: &str, name: &str) -> Result<Self, ConfigError> {
        let text = without_table(text.trim_start_matches('\u{feff}'));
        let unfit = |problem: String| ConfigError::Syntax {
            path: name.to_owned(),
            problem,
        };
        let config: Self = toml::from_str(&text).map_err(|e| unfit(e.to_string()))?;
        config.check().map_err(|error| match error {
            ConfigError::Value { field, problem } => {
                let line = text
                    .lines()
                    .position(|line| line.trim_start().starts_with(field));
                let line = line.map_or_else(String::new, |line| format!("line {}: ", line + 1));
                unfit(format!("{line}{field}: {problem}"))
            }
            other => other,
        })?;
        Ok(config)
    }

    /// Whether a daemon that runs with these settings may end and be started with those of the file: one that could not
    /// begin, or that the others do not find, would be fenced.
    ///
    /// # Errors
    /// What stands against it; the daemon has to go on as it is.
    pub fn may_become(&self, next: &Self) -> Result<(), ConfigError> {
        let refused = |field, problem: &str| {
            let problem = problem.to_owned();
            Err(ConfigError::Value { field, problem })
        };
        if (&next.name, &next.cluster) != (&self.name, &self.cluster) {
            return refused(
                "name, cluster",
                "these are bound to the node's certificate and Raft log; to change them, run \
                 `quorate leave --wipe` and join the node again",
            );
        }
        if !next.links.iter().any(|link| self.links.contains(link)) {
            return refused(
                "links",
                "changing all addresses at once would disconnect this node. Change one, reload, \
                 wait until `quorate status` shows all links up, then change the other. Or run \
                 `systemctl restart quorate`, which drains the node first",
            );
        }
        if self.watchdog.is_some() && self.watchdog != next.watchdog {
            return refused(
                "watchdog",
                "cannot be changed while the watchdog is armed; run `systemctl restart quorate`, which drains the node and disarms the watchdog",
            );
        }
        Ok(())
    }

    /// Writes.
    pub fn save(&self, path: &Path) -> Result<(), ConfigError> {
        let text = toml::to_string(self).expect("strings and numbers have a TOML form");
        let text = without_table(&text);
        let text = format!(
            "# Settings of this node. All other settings are in the cluster configuration (`quorate show`).\n# The timing must be the same on every node. After a change, run: quorate check {}\n# Then run: systemctl reload quorate (resources are not affected).\n\n{text}",
            path.display()
        );
        files::write(path, text.as_bytes(), 0o644)?;
        Ok(())
    }

    /// Seconds that a drain may take where nothing else is said.
    #[must_use]
    pub fn drain_s_default() -> u64 {
        drain_seconds()
    }

    /// Refuses what cannot work.
    pub fn check(&self) -> Result<(), ConfigError> {
        check_name("name", &self.name)?;
        check_name("cluster", &self.cluster)?;
        if self.links.is_empty() || self.links.len() > LINKS_MAX {
            return Err(ConfigError::Value {
                field: "links",
                problem: format!("expected one or two addresses, found {}", self.links.len()),
            });
        }
        for link in &self.links {
            let address = link.parse::<SocketAddr>().map_err(|_| ConfigError::Value {
                field: "links",
                problem: format!("expected IP_ADDRESS:PORT, found `{link}`"),
            })?;
            if address.ip().is_unspecified() || address.ip().is_multicast() {
                return Err(ConfigError::Value {
                    field: "links",
                    problem: format!(
                        "`{link}` is not reachable from other nodes; use a specific address of this host"
                    ),
                });
            }
        }
        if !DETECTION_MS.contains(&self.timing.detection_ms) {
            return Err(ConfigError::Value {
                field: "timing.detection_ms",
                problem: format!(
                    "must be between 100 and 60000, found {}",
                    self.timing.detection_ms
                ),
            });
        }
        Ok(())
    }

    /// The addresses.
    #[must_use]
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.links.iter().filter_map(|l| l.parse().ok()).collect()
    }
}

/// The text with the timers as keys of the file itself, line by line the same: after a table, whatever is appended to the
/// file belongs to the table and is refused there. Earlier versions wrote one.
fn without_table(text: &str) -> String {
    let mut is_inside = false;
    let mut lines = String::new();
    for line in text.lines() {
        let bare = line.split('#').next().unwrap_or_default().trim();
        if bare == "[timing]" {
            is_inside = true;
        } else if is_inside && bare.starts_with("detection_ms") {
            lines += "timing.";
            lines += line.trim_start();
        } else {
            lines += line;
        }
        lines.push('\n');
    }
    lines
}

/// Completes an address that an administrator typed: the port where it is missing.
pub fn complete_address(text: &str) -> Result<String, ConfigError> {
    if text.parse::<SocketAddr>().is_ok() {
        return Ok(text.to_owned());
    }
    let bare = text.trim_start_matches('[').trim_end_matches(']');
    let address = bare
        .parse::<std::net::IpAddr>()
        .map_err(|_| ConfigError::Value {
            field: "address",
            problem: format!(
                "`{text}` is not an IP address; use this host's address on that network, such as \
             10.0.0.1 or 10.0.0.1:{PORT} (host names are not accepted, because name resolution \
             may fail during an outage)"
            ),
        })?;
    Ok(SocketAddr::new(address, PORT).to_string())
}

/// A name that agents, constraints, certificates and file names can all bear.
pub fn check_name(field: &'static str, name: &str) -> Result<(), ConfigError> {
    let good = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if name.is_empty() || name.len() > 64 || !name.chars().all(good) || name.starts_with(['-', '.'])
    {
        return Err(ConfigError::Value {
            field,
            problem: format!(
                "`{name}` is not a valid name: use 1 to 64 letters, digits, `-`, `_` or `.`, starting with a letter or digit"
            ),
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> NodeConfig {
        NodeConfig {
            name: "n1".into(),
            cluster: "wiki".into(),
            links: vec!["10.0.0.1:5407".into(), "[fd00::1]:5407".into()],
            witness: false,
            timing: Timing::default(),
            alert: None,
            watchdog: None,
            watchdog_s: None,
            watchdog_counts: None,
            drain_s: 120,
        }
    }

    #[test]
    fn what_is_saved_is_loaded() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            config: dir.path().into(),
            ..Paths::default()
        };
        config().save(&paths.node_config()).unwrap();
        assert_eq!(NodeConfig::load(&paths).unwrap(), config());
    }

    /// Appended to the file as earlier versions wrote it, and as this one does.
    #[test]
    fn an_appended_line_counts_for_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        config().save(&path).unwrap();
        let written = std::fs::read_to_string(&path).unwrap();
        let before = "name = \"n1\"\ncluster = \"wiki\"\nlinks = [\"10.0.0.1:5407\", \"[fd00::1]:5407\"]\n\
                      drain_s = 120\n\n[timing]\ndetection_ms = 1000\n";
        for text in [written.as_str(), before] {
            std::fs::write(&path, format!("{text}watchdog = \"/dev/watchdog\"\n")).unwrap();
            let found = NodeConfig::read(&path).unwrap();
            let wanted = NodeConfig {
                watchdog: Some("/dev/watchdog".into()),
                ..config()
            };
            assert_eq!(found, wanted, "{text}");
        }
    }

    #[test]
    fn a_value_that_cannot_work_is_refused_with_its_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        let timing = Timing { detection_ms: 5 };
        NodeConfig { timing, ..config() }.save(&path).unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        let line = text.lines().position(|l| l.contains("= 5")).unwrap() + 1;
        let error = NodeConfig::read(&path).unwrap_err().to_string();
        assert!(
            error.contains("node.toml")
                && error.contains(&format!("line {line}: timing.detection_ms")),
            "{error}"
        );
    }

    #[test]
    fn a_running_daemon_keeps_its_name_and_one_address() {
        let running = config();
        let with = |links: &[&str]| NodeConfig {
            links: links.iter().map(|link| (*link).to_owned()).collect(),
            ..config()
        };
        assert!(running.may_become(&config()).is_ok());
        assert!(
            running
                .may_become(&with(&["10.0.9.1:5407", "[fd00::1]:5407"]))
                .is_ok()
        );
        assert!(
            running
                .may_become(&with(&["10.0.9.1:5407", "[fd09::1]:5407"]))
                .is_err()
        );
        let name = "n2".to_owned();
        assert!(
            running
                .may_become(&NodeConfig { name, ..config() })
                .is_err()
        );
    }

    #[test]
    fn a_typing_error_is_refused_with_its_line() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            config: dir.path().into(),
            ..Paths::default()
        };
        config().save(&paths.node_config()).unwrap();
        let text = std::fs::read_to_string(paths.node_config())
            .unwrap()
            .replace("links", "lnks");
        std::fs::write(paths.node_config(), text).unwrap();
        let error = NodeConfig::load(&paths).unwrap_err().to_string();
        assert!(error.contains("lnks"), "{error}");
    }

    #[test]
    fn a_host_outside_any_cluster_is_told_how_to_enter_one() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            config: dir.path().into(),
            ..Paths::default()
        };
        let error = NodeConfig::load(&paths).unwrap_err().to_string();
        assert!(
            error.contains("quorate init") && error.contains("quorate join"),
            "{error}"
        );
    }

    #[test]
    fn addresses_get_the_port() {
        assert_eq!(complete_address("10.0.0.1").unwrap(), "10.0.0.1:5407");
        assert_eq!(complete_address("10.0.0.1:99").unwrap(), "10.0.0.1:99");
        assert_eq!(complete_address("fd00::1").unwrap(), "[fd00::1]:5407");
        assert!(complete_address("server1").is_err());
    }

    #[test]
    fn names_are_checked() {
        for name in ["", "a b", "../x", "-x", "ä", &"x".repeat(65)] {
            assert!(check_name("name", name).is_err(), "{name}");
        }
        assert!(check_name("name", "SERVER1.example_a").is_ok());
    }
}
