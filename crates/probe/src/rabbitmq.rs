//! What a broker says about itself, through `rabbitmqctl`. Each call takes a second of processor time.

use std::process::{Command, Stdio};

use serde::Deserialize;

/// The answer to `cluster_status`. That to `status` has only the broker's own alarms.
#[derive(Debug, Deserialize)]
pub struct Status {
    alarms: Vec<Alarm>,
    #[serde(default)]
    disk_nodes: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Alarm {
    node: Option<String>,
    resource: Option<String>,
}

fn host(node: &str) -> Option<&str> {
    Some(node.split_once('@')?.1)
}

impl Status {
    /// Runs a command on this host. `prefix` comes before the tool's name.
    pub fn ask(prefix: &[String], command: &str, limit_s: u32) -> Result<Self, String> {
        let mut tool = Command::new("timeout");
        tool.args(["-k", "2", &limit_s.to_string()])
            .args(prefix)
            .args(["rabbitmqctl", "-q", "--formatter", "json", command]);
        let output = tool
            .env_remove("NOTIFY_SOCKET")
            .stdin(Stdio::null())
            .output()
            .map_err(|error| format!("cannot ask the broker: {error}"))?;
        serde_json::from_slice(&output.stdout).map_err(|_| {
            let errors = String::from_utf8_lossy(&output.stderr);
            format!(
                "the broker did not answer: {}",
                errors.trim().lines().next().unwrap_or("timed out")
            )
        })
    }

    /// The host and the kind of each resource alarm.
    pub fn alarms(&self) -> impl Iterator<Item = (&str, &str)> {
        self.alarms
            .iter()
            .filter_map(|it| Some((host(it.node.as_ref()?)?, it.resource.as_deref()?)))
    }

    /// The short names of the hosts that the broker counts as members.
    pub fn members(&self) -> impl Iterator<Item = &str> {
        self.disk_nodes.iter().filter_map(|it| host(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_does_not_mean_no_alarms() {
        let read = serde_json::from_str::<Status>;
        let status = read(r#"{"alarms": [{"type": "resource_limit", "resource": "disk", "node": "rabbit@c-1"}, {"type": "file_descriptor_limit"}]}"#).unwrap();
        assert_eq!(Vec::from_iter(status.alarms()), [("c-1", "disk")]);
        assert!(read(r#"{"result": "error"}"#).is_err());
    }
}
