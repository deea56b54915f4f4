//! The hosts that a step names, and what their `status` says.

use std::collections::BTreeMap;

use quorate_lab::{Host, LabError};
use serde_json::Value;

use super::{Round, Scenario};
use crate::wait::failure;

/// Those that name one host. A command gets them as variables.
const SINGLE: [&str; 7] = [
    "active", "other", "witness", "writer", "leader", "hit", "spared",
];

/// The JSON of `status`, whatever its exit code. `Null` if the host gives none.
pub(super) fn status(host: &Host) -> Value {
    let output = host.output(["timeout", "30", "quorate", "--json", "status"]);
    output.map_or(Value::Null, |it| {
        serde_json::from_slice(&it.stdout).unwrap_or_default()
    })
}

/// Follows keys through a document. A list's element is chosen by its number or its name.
pub(super) fn at<'v>(document: &'v Value, keys: &[String]) -> Option<&'v Value> {
    keys.iter()
        .try_fold(document, |value, key| match (value, key.parse::<usize>()) {
            (Value::Array(list), Ok(index)) => list.get(index),
            (Value::Array(list), _) => list.iter().find(|element| element["name"] == **key),
            _ => value.get(key),
        })
}

impl Round<'_> {
    /// The name of the host that has a role. Any other word stands for itself.
    pub(super) fn name(&mut self, scenario: &dyn Scenario, word: &str) -> Result<String, LabError> {
        if let Some(name) = self.variables.get(word).filter(|_| SINGLE.contains(&word)) {
            return Ok(name.clone());
        }
        let (cluster, [active, other]) = (
            scenario.cluster(),
            [&self.active, &self.other].map(Host::name),
        );
        let found = match (word, self.case.hits_other()) {
            ("active", _) | ("hit", false) | ("spared", true) => return Ok(active.to_owned()),
            ("other" | "hit" | "spared", _) => return Ok(other.to_owned()),
            ("witness", _) => cluster.witness().map(|host| host.name().to_owned()),
            ("leader", _) => cluster.leader(),
            ("writer", _) => (cluster.live().into_iter())
                .find_map(|host| Some(status(host)["galera"][0]["writer"].as_str()?.to_owned())),
            _ => return Ok(word.to_owned()),
        };
        let name = found.ok_or_else(|| failure(format!("no host is the {word}")))?;
        self.variables.insert(word.to_owned(), name.clone());
        Ok(name)
    }

    /// The hosts of a list of roles and names.
    pub(super) fn hosts(
        &mut self,
        scenario: &dyn Scenario,
        list: &str,
    ) -> Result<Vec<Host>, LabError> {
        let (lab, mut hosts) = (scenario.lab(), Vec::new());
        for word in list.split(',') {
            match word {
                "all" => hosts.extend(lab.hosts()),
                "any" => hosts.extend(scenario.cluster().live()),
                "servers" => hosts.extend(scenario.cluster().servers()),
                _ => hosts.push(lab.host(&self.name(scenario, word)?)?),
            }
        }
        Ok(hosts.into_iter().cloned().collect())
    }

    /// What a command finds in its environment.
    pub(super) fn environment(
        &mut self,
        scenario: &dyn Scenario,
        line: &str,
    ) -> Result<BTreeMap<String, String>, LabError> {
        let mut all = self.variables.clone();
        for role in SINGLE
            .into_iter()
            .filter(|role| line.contains(&format!("${role}")))
        {
            all.insert(role.to_owned(), self.name(scenario, role)?);
        }
        all.insert("began".to_owned(), format!("{:.3}", self.mark.wall_s));
        all.insert("bmc_of_active".to_owned(), self.active.ipmitool().join(" "));
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_element_is_found_by_its_number_or_its_name() {
        let document =
            serde_json::json!({"nodes": [{"name": "a", "up": 1}, {"name": "b", "up": 2}]});
        let up =
            |node: &str| super::at(&document, &["nodes", node, "up"].map(str::to_owned))?.as_u64();
        assert_eq!(["0", "b", "c"].map(up), [Some(1), Some(2), None]);
    }
}
