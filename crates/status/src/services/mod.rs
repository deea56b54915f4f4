//! The services that users know: whether each is served, where, and how many failures it can still take.

mod day;
mod entrances;
mod network;
mod problems;
pub(crate) mod replicas;
mod reports;
#[cfg(test)]
mod tests;

use quorate_core::api::service::{Fitness, HostReport, Redundancy, ServiceReport};
use quorate_core::state::ClusterState;
use quorate_core::state::services::as_clients;
use quorate_galera::Phase;
use quorate_model::services::replicas::Replicas;
use serde::Serialize;

pub use self::day::Day;
pub use self::entrances::is_entrance_open;
pub use self::network::Network;
pub(crate) use self::problems::{clock_offsets, problems};
pub use self::replicas::{replicas, spare_copies, votes};
pub use self::reports::{Reports, hosts_of};
use crate::backup::ARCHIVE_RESOURCE;
use crate::galera::Galera;
use crate::picture::{NodeState, Picture, ResourceLine};

named! {
    /// What a new client gets.
    pub enum Serving {
        /// Answers.
        Served = "served",
        /// No answer.
        NotServed = "not-served",
        /// No answer, because an operator has stopped the service.
        Stopped = "stopped",
        /// No current probe tells.
        Unknown = "unknown",
    }
}

/// One service.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ServiceLine {
    /// Its name.
    pub name: String,
    /// What a new client gets.
    pub state: Serving,
    /// The hosts on which it answers.
    pub nodes: Vec<String>,
    /// The hosts that have no current report.
    pub unknown_nodes: Vec<String>,
    /// The one host that gets the clients, if the others are replicas.
    pub writer: Option<String>,
    /// The hosts at whose own addresses clients are served, if the site has entrances.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entrances: Option<Vec<String>>,
    /// How many more hosts can fail. Absent unless it is served, and for the backups.
    pub spare_hosts: Option<usize>,
    /// Why it is not served, or a remark.
    pub note: String,
    /// Its last day, if it is probed.
    pub day: Option<Day>,
}

impl ServiceLine {
    /// The state, for people.
    pub fn state_text(&self) -> String {
        match self.state {
            Serving::NotServed => "NOT SERVED".to_owned(),
            other => other.to_string(),
        }
    }

    /// Such as `c1 (writer), c2 (unknown)`.
    pub fn places(&self) -> String {
        let known = self
            .nodes
            .iter()
            .map(|it| match self.writer.as_ref() == Some(it) {
                true => format!("{it} (writer)"),
                false => it.clone(),
            });
        let unknown = self
            .unknown_nodes
            .iter()
            .map(|it| format!("{it} (unknown)"));
        Vec::from_iter(known.chain(unknown)).join(", ")
    }

    /// How many failures it can take, or else its note.
    pub fn remark(&self) -> String {
        match self.spare_hosts {
            None => self.note.clone(),
            Some(0) => "NO REDUNDANCY".to_owned(),
            Some(1) => "can lose 1 host".to_owned(),
            Some(count) => format!("can lose {count} hosts"),
        }
    }
}

/// The first section of `status`.
pub(crate) fn summary(all: &[ServiceLine]) -> String {
    let rows = Vec::from_iter(
        all.iter()
            .map(|it| [it.name.clone(), it.state_text(), it.places(), it.remark()]),
    );
    let [first, second, third] =
        [0, 1, 2].map(|column| rows.iter().map(|it| it[column].len()).max().unwrap_or(0));
    let line = |[name, state, places, remark]: &[String; 4]| {
        format!("  {name:first$}  {state:second$}  {places:third$}  {remark}")
            .trim_end()
            .to_owned()
            + "\n"
    };
    // An entrance is listed if it serves everything that is served at all.
    let mut served = all
        .iter()
        .filter(|line| line.state == Serving::Served)
        .filter_map(|line| line.entrances.as_ref());
    let entrances = served.next().map(|first| {
        let hosts = first
            .iter()
            .filter(|host| served.clone().all(|others| others.contains(host)));
        match Vec::from_iter(hosts.cloned()).join(", ").as_str() {
            "" => "  Entrances: NONE\n".to_owned(),
            hosts => format!("  Entrances: {hosts}\n"),
        }
    });
    format!(
        "Services\n{}{}\n",
        String::from_iter(rows.iter().map(line)),
        entrances.unwrap_or_default()
    )
}

fn resource<'p>(picture: &'p Picture, id: &str) -> Option<&'p ResourceLine> {
    picture.resources.iter().find(|it| it.id == id)
}

/// One description of each configured service that any host has reported.
pub(crate) fn known<'s>(state: &'s ClusterState, picture: &Picture) -> Vec<&'s ServiceReport> {
    let mut all = Vec::<&ServiceReport>::new();
    for service in state
        .nodes
        .values()
        .flat_map(|it| &it.received)
        .flat_map(|it| &it.report.services)
    {
        if resource(picture, &service.resource).is_some()
            && all.iter().all(|it| it.name != service.name)
        {
            all.push(service);
        }
    }
    all
}

/// Empty unless hosts report.
pub(crate) fn lines(
    state: &ClusterState,
    reports: &Reports<'_>,
    picture: &Picture,
) -> Vec<ServiceLine> {
    let mut all = Vec::<ServiceLine>::new();
    for service in known(state, picture).into_iter().filter(|it| it.is_public) {
        let mut line = line(state, reports, picture, service);
        for needed in all.iter().filter(|it| service.needs.contains(&it.name)) {
            line.spare_hosts = line.spare_hosts.min(needed.spare_hosts.or(Some(0)));
        }
        all.push(line);
    }
    all.extend(backups(picture).filter(|_| !all.is_empty()));
    all
}

fn line(
    state: &ClusterState,
    reports: &Reports<'_>,
    picture: &Picture,
    service: &ServiceReport,
) -> ServiceLine {
    let findings = as_clients(reports.all.iter().map(|it| &it.1.report), &service.name);
    let galera = picture
        .galera
        .iter()
        .find(|it| it.resource == service.resource);
    let is_stopped = picture.controls.is_stopping_all
        || resource(picture, &service.resource).is_some_and(|it| it.is_disabled);
    // The probe commits nothing, so it cannot see all that stops commits.
    let obstacle = galera.and_then(|it| it.blocked.iter().find(|problem| problem.is_critical()));
    let entrances = entrances::open(state, reports, service).map(|open| {
        let working = open
            .into_iter()
            .filter(|entrance| entrance.failure.is_none());
        Vec::from_iter(working.map(|entrance| entrance.host.to_owned()))
    });
    let has_address = reports
        .all
        .iter()
        .any(|(_, received)| received.report.holds_address);
    let is_shut = !has_address && entrances.as_ref().is_some_and(Vec::is_empty);
    let (serving, note) = match (findings.first(), obstacle) {
        (_, None) if is_shut && findings.iter().any(|finding| finding.answers()) => (
            Serving::NotServed,
            "no entrance answers the other hosts".to_owned(),
        ),
        (_, None) if findings.iter().any(|it| it.answers()) => (Serving::Served, String::new()),
        _ if is_stopped => (Serving::Stopped, String::new()),
        (None, _) => (Serving::Unknown, "no host has a current result".to_owned()),
        (_, Some(obstacle)) => (Serving::NotServed, obstacle.why.clone()),
        (Some(finding), None) => (Serving::NotServed, finding.error.clone()),
    };
    let (hosts, answering) = (
        hosts_of(state, &service.name),
        reports.answering(&service.name),
    );
    let own_spare = match service.redundancy {
        // Each host that could take the address could take the service.
        Redundancy::Failover => usize::MAX,
        redundancy => spare_copies(
            state,
            &service.name,
            redundancy,
            reports.complete_copies(service),
        )
        .unwrap_or(0),
    };
    let spare = own_spare
        .min(common_spare(state, reports, picture))
        .min(
            entrances
                .as_ref()
                .map_or(usize::MAX, |hosts| hosts.len().saturating_sub(1)),
        )
        .min(galera.map_or(usize::MAX, |it| galera_spare(it, reports)));
    ServiceLine {
        name: service.name.clone(),
        state: serving,
        nodes: answering.into_iter().map(str::to_owned).collect(),
        unknown_nodes: hosts
            .into_iter()
            .filter(|it| reports.from(it).is_none())
            .map(str::to_owned)
            .collect(),
        writer: galera.and_then(|it| it.writer.clone()),
        entrances,
        spare_hosts: (serving == Serving::Served).then_some(spare),
        note,
        day: state
            .services
            .as_ref()
            .and_then(|it| it.availability.get(&service.name))
            .map(|it| Day::of(it, reports.now_ms)),
    }
}

fn galera_spare(galera: &Galera, reports: &Reports<'_>) -> usize {
    let linked = galera
        .members
        .iter()
        .filter(|it| reports.from(&it.node).is_some_and(HostReport::is_reachable));
    let voting =
        linked.filter(|member| member.state.is_serving() || member.state == Phase::Arbitrating);
    let mut votes = Replicas::new(
        galera.members.iter().map(|member| &member.node),
        voting.map(|member| &member.node),
    );
    // Whether a pair can fence is part of the cluster's own votes.
    votes.fenceable.clone_from(&votes.voters);
    let writers = galera.members.iter().filter(|it| it.can_write).count();
    (votes.spare_hosts().unwrap_or(0)).min(writers.saturating_sub(1))
}

/// Every service needs the cluster's quorum, and a host to which the cluster may move the address.
fn common_spare(state: &ClusterState, reports: &Reports<'_>, picture: &Picture) -> usize {
    let votes = votes(state, picture).spare_hosts().unwrap_or(0);
    let managed = picture
        .nodes
        .iter()
        .filter(|it| it.state == NodeState::Online && !picture.is_maintenance);
    let fit = managed.filter(|it| {
        reports
            .from(&it.name)
            .is_some_and(|it| it.fitness == Fitness::Fit)
    });
    votes.min(fit.count().saturating_sub(1))
}

fn backups(picture: &Picture) -> Option<ServiceLine> {
    let (backups, archiver) = (
        picture.backups.as_ref()?,
        resource(picture, ARCHIVE_RESOURCE)?,
    );
    let (state, note) = match (backups.blocked.first(), backups.archive.complete_ms) {
        (Some(problem), _) if problem.code == quorate_problem::Code::BackupLost => {
            (Serving::Served, "earlier points are lost".to_owned())
        }
        (Some(problem), _) => (Serving::NotServed, problem.why.clone()),
        (None, Some(at_ms)) => (
            Serving::Served,
            format!(
                "complete until {} ago",
                crate::when::ago(picture.at_ms, at_ms)
            ),
        ),
        (None, None) => (Serving::Unknown, String::new()),
    };
    Some(ServiceLine {
        name: "backups".to_owned(),
        state: if picture.has_quorum {
            state
        } else {
            Serving::Unknown
        },
        nodes: archiver
            .active
            .iter()
            .filter(|it| !it.is_uncertain)
            .map(|it| it.node.clone())
            .collect(),
        unknown_nodes: Vec::new(),
        writer: None,
        entrances: None,
        spare_hosts: None,
        note,
        day: None,
    })
}
