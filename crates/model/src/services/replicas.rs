//! The guard of every planned stop: a replicated service keeps its majority and a whole copy.

use std::collections::BTreeSet;

/// The hosts of a replicated service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Replicas {
    /// The hosts of which it needs a majority, by its own list. Empty if a clean stop costs no vote, as in Galera.
    pub voters: BTreeSet<String>,
    /// The hosts with a whole copy that works.
    pub working: BTreeSet<String>,
}

impl Replicas {
    /// Why the instances on these hosts must not stop together, as a clause after the service's name.
    #[must_use]
    pub fn objection(&self, stopped: &[&str]) -> Option<String> {
        let (lost, left): (Vec<&str>, Vec<&str>) = self
            .working
            .iter()
            .map(String::as_str)
            .partition(|it| stopped.contains(it));
        if lost.is_empty() {
            return None;
        }
        if left.is_empty() {
            return Some(format!(
                "has no working copy besides {}",
                lost.join(" and ")
            ));
        }
        let votes = left.iter().filter(|it| self.voters.contains(**it)).count();
        (!self.voters.is_empty() && votes <= self.voters.len() / 2).then(|| {
            let voters = Vec::from_iter(self.voters.iter().map(String::as_str));
            format!(
                "would lose its majority: of its members {}, only {} would run",
                voters.join(", "),
                left.join(" and ")
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_departed_member_still_counts_and_a_broken_instance_may_stop() {
        let names = |text: &str| text.chars().map(String::from).collect();
        for (voters, working, may_stop) in [
            ("abc", "abc", true),
            ("abcd", "abc", false),
            ("abc", "abd", false),
            ("abc", "bc", true),
            ("", "ab", true),
            ("", "a", false),
        ] {
            let replicas = Replicas {
                voters: names(voters),
                working: names(working),
            };
            assert_eq!(
                replicas.objection(&["a"]).is_none(),
                may_stop,
                "{replicas:?}"
            );
        }
    }
}
