//! The certificates and token keys of a site's services, as each host reports them.

use std::collections::BTreeMap;

use quorate_core::state::ClusterState;
use quorate_problem::{Code, Problem, Subject, fix};
use serde::{Deserialize, Serialize};

use crate::picture::NodeLine;
use crate::when;

/// What one node reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// By the credential's name, such as `database` or `token-keys`.
    pub expiries: BTreeMap<String, Expiry>,
    /// Why the last renewal failed.
    pub errors: Vec<String>,
}

/// When a credential stops working, in Unix time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Expiry {
    /// From then on it is a problem that it has not been replaced.
    pub overdue_s: i64,
    /// Its end.
    pub ends_s: i64,
}

impl Expiry {
    /// Such as "expires in 12 days".
    pub fn text(self, now_ms: i64) -> String {
        let ends_ms = self.ends_s.saturating_mul(1000);
        match ends_ms.saturating_sub(now_ms) / 3_600_000 {
            _ if ends_ms <= now_ms => format!("expired {} ago", when::ago(now_ms, ends_ms)),
            hours @ ..48 => format!("expires in {hours} h"),
            hours => format!("expires in {} days", hours / 24),
        }
    }

    /// Whether it should have been replaced.
    pub fn is_overdue(self, now_ms: i64) -> bool {
        now_ms / 1000 >= self.overdue_s
    }
}

/// The credentials of all members.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Credentials {
    /// By node. An offline node is left out: it renews its credentials when it boots.
    pub nodes: BTreeMap<String, Report>,
    /// What needs an operator.
    pub blocked: Vec<Problem>,
}

impl Credentials {
    /// `None` if no node reports any.
    pub(crate) fn of(state: &ClusterState, nodes: &[NodeLine], now_ms: i64) -> Option<Self> {
        let is_online = |name: &str| nodes.iter().any(|it| it.name == name && it.is_online);
        let online = state.nodes.iter().filter(|(name, _)| is_online(&name.0));
        let reports = BTreeMap::from_iter(online.filter_map(|(name, node)| {
            let report = crate::sections::CREDENTIALS.on(node)?;
            Some((name.0.clone(), report))
        }));
        (!reports.is_empty()).then(|| Self::new(reports, now_ms))
    }

    fn new(nodes: BTreeMap<String, Report>, now_ms: i64) -> Self {
        let mut blocked = Vec::new();
        for (node, report) in &nodes {
            let mut add = |code, why: String, fix| {
                blocked.push(Problem::new(
                    code,
                    Subject::Credentials(node.clone()),
                    why,
                    fix,
                ));
            };
            let retry = fix!("run {}, and check {}", Repair "quorate renew" on node, Inspect "systemctl status quorate-watch" on node);
            if !report.errors.is_empty() {
                let why = format!("the renewal failed: {}", report.errors.join("; "));
                add(Code::RenewalFailed, why, retry.clone());
            }
            let expiries = report.expiries.iter();
            for (name, expiry) in expiries.filter(|(_, it)| it.is_overdue(now_ms)) {
                let fix = match name.as_str() {
                    "public-api" => {
                        fix!("replace the file that `api_certificate` names, and run {}", Repair "quorate up")
                    }
                    "ca" => {
                        fix!("delete the first `tls.ca` line of the secrets file, and run {}", Repair "quorate up")
                    }
                    _ => retry.clone(),
                };
                let why = format!("`{name}` has not been renewed, and {}", expiry.text(now_ms));
                add(Code::RenewalOverdue, why, fix);
            }
        }
        Self { nodes, blocked }
    }

    /// For each credential, the node on which it ends first.
    pub fn earliest(&self) -> BTreeMap<&str, (&str, Expiry)> {
        let mut all = BTreeMap::<&str, (&str, Expiry)>::new();
        for (node, report) in &self.nodes {
            for (name, expiry) in &report.expiries {
                let known = all.entry(name).or_insert((node, *expiry));
                if expiry.ends_s < known.1.ends_s {
                    *known = (node, *expiry);
                }
            }
        }
        all
    }

    /// The section of `status`.
    pub fn summary(&self, now_ms: i64) -> String {
        let line = |(name, (node, expiry)): (&str, (&str, Expiry))| {
            format!("  {name:10}  {} on {node}\n", expiry.text(now_ms))
        };
        let lines = String::from_iter(self.earliest().into_iter().map(line));
        format!("Certificates and keys, first to expire\n{lines}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_S: i64 = 86_400;

    fn on_day(day: i64, errors: &[&str]) -> Credentials {
        let report = |days: i64, errors: &[&str]| {
            let expiry = Expiry {
                overdue_s: (days - 20) * DAY_S,
                ends_s: days * DAY_S,
            };
            Report {
                expiries: [("database".to_owned(), expiry)].into(),
                errors: Vec::from_iter(errors.iter().map(|it| (*it).to_owned())),
            }
        };
        let nodes = [
            ("c1".into(), report(120, errors)),
            ("c2".into(), report(90, &[])),
        ];
        Credentials::new(nodes.into(), day * DAY_S * 1000)
    }

    #[test]
    fn a_host_that_stops_renewing_or_fails_to_is_a_problem() {
        assert_eq!(on_day(69, &[]).blocked, []);
        let late = on_day(70, &[]);
        let [problem] = &late.blocked[..] else {
            panic!("{late:?}")
        };
        assert_eq!(
            (problem.code, &*problem.subject.to_string()),
            (Code::RenewalOverdue, "credentials of c2")
        );
        assert_eq!(
            late.summary(70 * DAY_S * 1000),
            "Certificates and keys, first to expire\n  database    expires in 20 days on c2\n"
        );
        assert_eq!(
            on_day(0, &["broker: no"]).blocked[0].code,
            Code::RenewalFailed
        );
    }
}
