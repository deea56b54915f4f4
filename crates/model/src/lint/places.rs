//! Where instances can be: nodes that a resource is not forbidden to.

use super::Linter;
use crate::cib::{Constraint, Location, Rule, RulePart};

impl Linter<'_> {
    /// The nodes that may run what has one of these names (of a clone, or of what is in it), as far as the text tells: those of the
    /// text and of the running cluster, without those that a location forbids.
    pub(super) fn places(&self, names: &[&str]) -> Vec<&str> {
        let mut places = self.servers();
        let constraints = self.configuration.constraints.iter();
        let locations = constraints.filter_map(|constraint| match constraint {
            Constraint::Location(location) => Some(location),
            _ => None,
        });
        let concerns = |location: &&Location| {
            let resource = location.resource.as_deref();
            location.role.is_none() && resource.is_some_and(|name| names.contains(&name))
        };
        // A witness runs what a constraint ties to it.
        for witness in self.facts.members.iter().filter(|it| it.is_witness) {
            let is_tied = locations
                .clone()
                .filter(concerns)
                .any(|it| it.node.as_ref() == Some(&witness.name));
            if is_tied && !places.contains(&witness.name.as_str()) {
                places.push(&witness.name);
            }
        }
        for location in locations.filter(concerns) {
            places.retain(|node| !is_forbidden(location, node));
        }
        places
    }

    /// How many servers the addresses of a database name, where there is one.
    pub(super) fn database_servers(&self) -> usize {
        let databases = self
            .views
            .iter()
            .filter(|view| view.agent_type() == "galera");
        databases
            .filter_map(|view| view.parameter("wsrep_cluster_address")?.value.as_deref())
            .map(|address| super::galera::servers(address).len())
            .max()
            .unwrap_or(0)
    }
}

fn is_forbidden(location: &Location, node: &str) -> bool {
    let never = |score: Option<&str>| score == Some("-INFINITY");
    let is_it = |name: Option<&str>| name.is_some_and(|name| name.eq_ignore_ascii_case(node));
    let is_by_rule = |rule: &Rule| {
        let [
            RulePart::Expression {
                attribute,
                operation,
                value,
                ..
            },
        ] = rule.parts.as_slice()
        else {
            return false;
        };
        let value = value.as_deref();
        attribute == "#uname"
            && never(rule.score.as_deref())
            && match operation.as_str() {
                "eq" => is_it(value),
                "ne" => value.is_some() && !is_it(value),
                _ => false,
            }
    };
    is_it(location.node.as_deref()) && never(location.score.as_deref())
        || location.rules.iter().any(is_by_rule)
}

#[cfg(test)]
mod tests {
    use crate::diag::Code;
    use crate::lint::{Facts, check};

    fn found(clone: &str, location: &str) -> Vec<Code> {
        let text = format!(
            "node c1\nnode c2\nnode tiebreaker\nprimitive mq ocf:heartbeat:rabbitmq-server-ha\n\
             ms ms-mq mq meta notify=true {clone}\n{location}\n"
        );
        let found = check(&text, &Facts::default()).1;
        found.iter().map(|d| d.code).collect()
    }

    #[test]
    fn a_node_that_is_forbidden_runs_no_broker() {
        assert!(!found("", "").contains(&Code::TwoBrokers));
        for location in [
            "location l ms-mq -inf: tiebreaker",
            "location l mq -inf: tiebreaker",
            "location l ms-mq rule -inf: #uname eq tiebreaker",
        ] {
            assert!(
                found("", location).contains(&Code::TwoBrokers),
                "{location}"
            );
            let more = found("clone-max=3", location);
            assert!(more.contains(&Code::CloneBeyondNodes), "{more:?}");
        }
        assert!(!found("", "location l ms-mq -100: tiebreaker").contains(&Code::TwoBrokers));
    }
}
