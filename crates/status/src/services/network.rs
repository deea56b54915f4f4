//! Which host is to blame for a bad service network.

use quorate_core::api::network::{Path, PathState, Withdrawal};
use quorate_core::api::service::{Fitness, HostReport};
use quorate_problem::{Code, Problem, Subject, fix};

/// The measurements between the hosts that have a current report.
#[derive(Debug)]
pub struct Network<'a> {
    hosts: Vec<(&'a str, &'a HostReport)>,
}

impl<'a> Network<'a> {
    /// From each host's name and report.
    pub fn new(hosts: impl IntoIterator<Item = (&'a str, &'a HostReport)>) -> Self {
        Self {
            hosts: hosts.into_iter().collect(),
        }
    }

    /// Each path to one of these hosts, with the host that has measured it.
    pub fn paths(&self) -> impl Iterator<Item = (&'a str, &'a Path)> + Clone {
        self.measured()
            .filter(|(_, path)| self.hosts.iter().any(|(host, _)| *host == path.peer))
    }

    /// The same with the paths to hosts that have no report.
    fn measured(&self) -> impl Iterator<Item = (&'a str, &'a Path)> + Clone {
        self.hosts.iter().flat_map(|(host, report)| {
            let paths = report.network.iter().flat_map(|network| &network.paths);
            paths.map(move |path| (*host, path))
        })
    }

    /// Whether a host answers pings. It needs no report of its own.
    pub fn answers(&self, host: &str) -> bool {
        self.measured()
            .any(|(_, path)| path.peer == host && path.state == PathState::Good)
    }

    fn bad(&self) -> impl Iterator<Item = (&'a str, &'a Path)> + Clone {
        self.paths().filter(|(_, path)| path.state.is_bad())
    }

    /// The hosts to which either side finds the path bad, each with one such finding.
    fn bad_peers(&self, host: &str) -> std::collections::BTreeMap<&'a str, (&'a str, &'a Path)> {
        let own = self
            .bad()
            .filter_map(|(from, path)| match (from == host, path.peer == host) {
                (true, _) => Some((path.peer.as_str(), (from, path))),
                (_, true) => Some((from, (from, path))),
                _ => None,
            });
        own.collect()
    }

    /// Whether the host is part of every bad pair, there are at least two, and some other pair is good.
    pub fn is_to_blame(&self, host: &str) -> bool {
        let mut others = self
            .paths()
            .filter(|(from, path)| *from != host && path.peer != host);
        self.bad_peers(host).len() >= 2
            && others.clone().all(|(_, path)| !path.state.is_bad())
            && others.any(|(_, path)| path.state == PathState::Good)
    }

    /// Whether the path to every other host is bad.
    pub fn is_cut_off(&self, host: &str) -> bool {
        self.hosts.len() > 1 && self.bad_peers(host).len() == self.hosts.len() - 1
    }

    /// What is wrong between a host and the others.
    pub fn describe(&self, host: &str) -> String {
        let findings = self.bad_peers(host).into_values();
        Vec::from_iter(findings.map(|(from, path)| self.describe_path(from, path))).join("; ")
    }

    fn describe_path(&self, from: &str, path: &Path) -> String {
        let peer = &path.peer;
        let reverse = self
            .paths()
            .find(|(host, back)| host == peer && back.peer == from);
        let way = match (
            path.is_peer_unheard,
            reverse.map(|(_, back)| back.is_peer_unheard),
        ) {
            (true, Some(false)) => format!("from {peer} to {from}"),
            (false, Some(true)) => format!("from {from} to {peer}"),
            _ => format!("between {from} and {peer}"),
        };
        match path.state {
            PathState::DropsLarge => format!("full-sized packets {way} are lost"),
            PathState::Lossy => format!("{} % of the round trips {way} fail", path.loss_percent),
            PathState::Slow => format!("a round trip {way} takes {} ms", path.round_trip_us / 1000),
            PathState::Silent | PathState::Good | PathState::Unknown => {
                format!("all packets {way} are lost")
            }
        }
    }

    /// One for each host that is left out, and one for each other bad pair.
    pub(super) fn problems(&self) -> Vec<Problem> {
        let is_named = |host: &str| {
            let mut own = self.hosts.iter().filter(|(name, _)| *name == host);
            own.any(|(_, report)| !report.is_reachable()) || self.is_to_blame(host)
        };
        let mut all = Vec::new();
        for (host, report) in &self.hosts {
            // A link that is down has its own problem.
            if !is_named(host) || report.fitness == Fitness::NoLink {
                continue;
            }
            let why = match (self.describe(host).as_str(), report.withdrawal) {
                ("", _) => "its service network was bad, and it returns when that has stayed good"
                    .to_owned(),
                (findings, Some(Withdrawal::BadNetwork)) => {
                    format!("it is left out, because its service network is bad: {findings}")
                }
                (findings, _) => format!("its service network is bad: {findings}"),
            };
            let fix = fix!("check the cable, the switch port, the MTU and the firewall of {host}");
            all.push(Problem::new(
                Code::ServiceNetworkBad,
                Subject::Node((*host).to_owned()),
                why,
                fix,
            ));
        }
        for (host, _) in self.hosts.iter().filter(|(host, _)| !is_named(host)) {
            let later = self
                .bad_peers(host)
                .into_iter()
                .filter(|(peer, _)| peer > host && !is_named(peer));
            all.extend(later.map(|(peer, (from, path))| {
                let why = format!("on the service network, {}", self.describe_path(from, path));
                let fix =
                    fix!("check the switches, routers and firewalls between {host} and {peer}");
                Problem::new(Code::ServicePathBad, Subject::Cluster, why, fix)
            }));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::network::NetworkReport;

    use super::*;

    const HOSTS: [&str; 3] = ["a", "b", "c"];

    /// `lost` has the directions in which all packets are lost, such as `ab`. The pairs in `unmeasured` block ICMP.
    fn reports(lost: &str, unmeasured: &str) -> [HostReport; 3] {
        let has = |list: &str, from: &str, to: &str| list.contains(&format!("{from}{to}"));
        HOSTS.map(|host| {
            let paths = HOSTS.iter().filter(|peer| **peer != host).map(|peer| Path {
                peer: (*peer).to_owned(),
                state: match [unmeasured, lost]
                    .map(|list| has(list, host, peer) || has(list, peer, host))
                {
                    [true, _] => PathState::Unknown,
                    [_, true] => PathState::Silent,
                    _ => PathState::Good,
                },
                is_peer_unheard: has(lost, peer, host),
                ..Path::default()
            });
            let network = Some(NetworkReport {
                mtu: 1500,
                paths: paths.collect(),
            });
            HostReport {
                network,
                ..HostReport::default()
            }
        })
    }

    #[test]
    fn only_the_host_that_is_common_to_the_bad_pairs_is_blamed() {
        for (lost, unmeasured, blamed, problems) in [
            ("", "", "", 0),
            ("ab ac", "", "a", 1),
            ("ab cb", "", "b", 1),
            ("ab", "", "", 1),
            ("ab ac bc", "", "", 3),
            ("ab ac", "bc", "", 2),
            ("", "ab ac", "", 0),
        ] {
            let reports = reports(lost, unmeasured);
            let network = Network::new(HOSTS.into_iter().zip(&reports));
            let found =
                String::from_iter(HOSTS.into_iter().filter(|host| network.is_to_blame(host)));
            assert_eq!(
                (&*found, network.problems().len()),
                (blamed, problems),
                "{lost}"
            );
        }
    }

    #[test]
    fn a_host_without_a_report_can_still_answer() {
        for (lost, unmeasured, answers) in
            [("", "", true), ("ac bc", "", false), ("", "ac bc", false)]
        {
            let reports = reports(lost, unmeasured);
            let network = Network::new(HOSTS.into_iter().zip(&reports).take(2));
            assert_eq!(network.answers("c"), answers, "{lost}/{unmeasured}");
        }
    }

    #[test]
    fn the_direction_is_named_and_a_host_without_a_report_does_not_count() {
        let reports = reports("ba ac ca", "");
        let network = Network::new(HOSTS.into_iter().zip(&reports));
        assert_eq!(
            network.describe("a"),
            "all packets from b to a are lost; all packets between c and a are lost"
        );
        assert!(
            Network::new(HOSTS.into_iter().zip(&reports).skip(1))
                .problems()
                .is_empty()
        );
    }
}
