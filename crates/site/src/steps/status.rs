//! What `up` reads of `quorate --json status`. A key has a default if an earlier release, or a cluster without a site, lacks it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_problem::Code;
use serde::Deserialize;
use serde::de::IgnoredAny;

#[derive(Debug, Clone, Default, Deserialize)]
pub struct Status {
    pub has_quorum: bool,
    pub is_maintenance: bool,
    #[serde(default)]
    pub is_stopping_all: bool,
    pub blocked: Vec<Problem>,
    pub nodes: Vec<Node>,
    pub resources: Vec<Resource>,
    pub failures: Vec<Failure>,
    pub moves: Vec<Move>,
    /// The keys of the operations in progress.
    pub running: Vec<String>,
    #[serde(default)]
    pub services: Vec<Service>,
    #[serde(default)]
    pub replicas: BTreeMap<String, Hosts>,
    #[serde(default)]
    galera: Vec<Galera>,
    pub backups: Option<IgnoredAny>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Hosts {
    pub voters: BTreeSet<String>,
    pub working: BTreeSet<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Problem {
    #[serde(default)]
    code: String,
    pub what: String,
    pub why: String,
    pub node: Option<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Node {
    pub name: String,
    pub is_online: bool,
    pub is_witness: bool,
    #[serde(default)]
    pub is_standby: bool,
    #[serde(default)]
    pub is_maintenance: bool,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Resource {
    pub id: String,
    pub is_disabled: bool,
    pub active: Vec<Instance>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Instance {
    pub id: String,
    pub node: String,
    pub pending: Option<IgnoredAny>,
    pub is_failed: bool,
    pub is_uncertain: bool,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Failure {
    pub resource: String,
    pub node: String,
    pub operation: String,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Move {
    pub resource: String,
    pub node: String,
    pub is_ban: bool,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Service {
    pub name: String,
    pub state: Serving,
    pub spare_hosts: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Serving {
    Served,
    NotServed,
    #[serde(other)]
    Other,
}

#[derive(Debug, Clone, Deserialize)]
struct Galera {
    writer: Option<String>,
}

impl Status {
    pub fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.name == name)
    }

    pub fn is_online(&self, name: &str) -> bool {
        self.node(name).is_some_and(|node| node.is_online)
    }

    /// The active instances of all resources.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> {
        self.resources.iter().flat_map(|resource| &resource.active)
    }

    pub fn instances_of(&self, id: &str) -> &[Instance] {
        let resource = self.resources.iter().find(|resource| resource.id == id);
        resource.map_or(&[], |resource| &resource.active)
    }

    pub fn writer(&self) -> Option<&str> {
        self.galera.first()?.writer.as_deref()
    }
}

impl Problem {
    pub fn is_one_of(&self, codes: &[Code]) -> bool {
        codes.iter().any(|code| code.as_str() == self.code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_reads_what_the_command_prints() {
        let (mut state, local) = quorate_fixtures::bad_day();
        let other = state.nodes.get_mut("n2").unwrap();
        other.permanent.insert("standby".into(), "on".into());
        let picture = quorate_status::picture::Picture::new(&state, &local);
        let status: Status = serde_json::from_value(serde_json::json!(picture)).unwrap();
        assert!(!status.is_online("n1") && status.node("n2").unwrap().is_standby);
        assert!(status.blocked[0].is_one_of(&[picture.blocked[0].code]));
        assert!(status.instances().any(|instance| instance.is_uncertain));
        assert!(serde_json::from_str::<Status>("{}").is_err());
    }
}
