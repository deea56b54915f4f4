//! The one answer to "may this host stop?": a replicated service keeps a working copy and its majority. The cluster's quorum is such a service.
//!
//! The answer can be outdated when the stop happens, because another host can fail meanwhile. Callers therefore ask just before each stop.

use std::collections::BTreeSet;
use std::fmt;

/// RabbitMQ's own check, for queues that lack a replica on some broker. It fails while a queue needs this broker for its majority.
pub const QUEUES_CAN_SPARE_BROKER: [&str; 3] =
    ["rabbitmq-queues", "-q", "check_if_node_is_quorum_critical"];

/// The hosts of a replicated service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Replicas {
    /// The hosts of which it needs a majority, by its own list. Empty if a clean stop costs no vote, as in Galera.
    pub voters: BTreeSet<String>,
    /// The hosts with a whole copy that works.
    pub working: BTreeSet<String>,
    /// The hosts that can be fenced. Of two voters, one continues alone once it has fenced the other.
    pub fenceable: BTreeSet<String>,
}

/// Why hosts must not stop. It is displayed as a clause after the service's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Objection {
    /// No other host has a working copy.
    LastCopy {
        /// The hosts that have one.
        hosts: Vec<String>,
    },
    /// The other hosts are too few.
    Majority {
        /// All members.
        voters: Vec<String>,
        /// The hosts that would still work.
        left: Vec<String>,
    },
}

impl Replicas {
    /// Without `voters`, any one copy is enough.
    pub fn new<T: Into<String>>(
        voters: impl IntoIterator<Item = T>,
        working: impl IntoIterator<Item = T>,
    ) -> Self {
        Self {
            voters: voters.into_iter().map(T::into).collect(),
            working: working.into_iter().map(T::into).collect(),
            fenceable: BTreeSet::new(),
        }
    }

    /// How many more hosts can fail, whichever they are. `None` if too few work already.
    #[must_use]
    pub fn spare_hosts(&self) -> Option<usize> {
        let votes = self.working.intersection(&self.voters).count();
        match self.voters.len() {
            0 => self.working.len().checked_sub(1),
            2 if votes > 0
                && self
                    .voters
                    .difference(&self.working)
                    .all(|host| self.fenceable.contains(host)) =>
            {
                Some(usize::from(
                    votes == 2 && self.voters.is_subset(&self.fenceable),
                ))
            }
            voters => votes.checked_sub(voters / 2 + 1),
        }
    }

    /// Why the instances on these hosts must not stop together. One that does not work may always stop.
    #[must_use]
    pub fn objection(&self, stopped: &[&str]) -> Option<Objection> {
        let mut rest = self.clone();
        rest.working
            .retain(|host| !stopped.contains(&host.as_str()));
        if rest == *self || rest.spare_hosts().is_some() {
            return None;
        }
        Some(match rest.working.is_empty() {
            true => Objection::LastCopy {
                hosts: Vec::from_iter(self.working.clone()),
            },
            false => Objection::Majority {
                voters: Vec::from_iter(rest.voters),
                left: Vec::from_iter(rest.working),
            },
        })
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LastCopy { hosts } => {
                write!(out, "has no working copy besides {}", hosts.join(" and "))
            }
            Self::Majority { voters, left } => {
                let (voters, left) = (voters.join(", "), left.join(" and "));
                write!(
                    out,
                    "would lose its majority: of its members {voters}, only {left} would run"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_departed_member_still_counts_and_a_broken_instance_may_stop() {
        for (voters, working, may_stop) in [
            ("abc", "abc", true),
            ("abcd", "abc", false),
            ("abc", "abd", false),
            ("abc", "bc", true),
            ("", "ab", true),
            ("", "a", false),
        ] {
            let replicas = Replicas::new(voters.chars(), working.chars());
            assert_eq!(
                replicas.objection(&["a"]).is_none(),
                may_stop,
                "{replicas:?}"
            );
        }
    }

    #[test]
    fn a_host_is_spare_exactly_if_each_working_one_may_stop() {
        let subsets = || {
            (0..16).map(|bits| {
                String::from_iter(
                    "abcd"
                        .chars()
                        .enumerate()
                        .filter(move |(bit, _)| bits >> bit & 1 == 1)
                        .map(|(_, host)| host),
                )
            })
        };
        for (voters, working) in subsets().flat_map(|voters| {
            subsets()
                .skip(1)
                .map(move |working| (voters.clone(), working))
        }) {
            for fenceable in subsets() {
                let mut replicas = Replicas::new(voters.chars(), working.chars());
                replicas
                    .fenceable
                    .extend(fenceable.chars().map(String::from));
                let may_each_stop = replicas
                    .working
                    .iter()
                    .all(|host| replicas.objection(&[host]).is_none());
                assert_eq!(
                    replicas.spare_hosts() > Some(0),
                    may_each_stop,
                    "{replicas:?}"
                );
            }
        }
    }
}
