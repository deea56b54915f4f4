//! Reads the cluster, its record of the site, and what the operator has stopped. It changes nothing.

use std::collections::BTreeMap;

use quorate_problem::Code;
use serde_json::Value;

use super::hosts::Facts;
use super::{Job, Record, generated_resources, members};
use crate::common::{galera, haproxy, keystone, memcached, rabbitmq, shared_disk};
use crate::file::Kind;
use crate::host::{cmd, locked};
use crate::plan::{Drained, Instance, Mark, Member, Observed};
use crate::steps::status::Status;
use crate::steps::{Run, guard, refuse_unless, side_by_side};
use crate::{Error, Result, secrets, services};

/// The hosts that have a member's data.
pub fn enrolled(facts: &[Facts]) -> Vec<&str> {
    let members = facts.iter().filter(|host| host.cluster.is_some());
    members.map(|host| host.name.as_str()).collect()
}

/// The first member that has quorum, and the status that it reports.
pub fn with_quorum<'f>(run: &Run<'_>, facts: &'f [Facts]) -> Option<(&'f str, Status)> {
    let mut answers = enrolled(facts)
        .into_iter()
        .filter(|host| {
            facts.iter().any(|own| {
                own.name == *host && own.node.as_deref().is_none_or(|node| node == *host)
            })
        })
        .filter_map(|host| Some((host, run.status(host).ok()?)));
    answers.find(|(_, status)| status.has_quorum)
}

/// `found` is the result of [`with_quorum`]. Returns what was seen, the record and the status.
pub fn cluster(
    job: &Job<'_>,
    run: &Run<'_>,
    facts: &[Facts],
    found: Option<(&str, Status)>,
) -> Result<(Observed, Record, Status)> {
    let (site, enrolled, first) = (
        run.site,
        enrolled(facts),
        members::first_server(run, facts)?,
    );
    let mut seen = Observed {
        absent: run.seen.absent.clone(),
        enrolled: enrolled.iter().map(|it| (*it).to_owned()).collect(),
        ..Observed::default()
    };
    let (mut record, status) = match found {
        Some((host, status)) => (read_record(run, host)?, status),
        None => Default::default(),
    };
    for node in &status.nodes {
        let member = Member {
            is_online: node.is_online,
            is_witness: node.is_witness,
        };
        seen.members.insert(node.name.clone(), member);
    }
    for host in enrolled.iter().filter(|_| !status.has_quorum) {
        let member = Member {
            is_online: false,
            is_witness: site.hosts[*host].role.is_witness(),
        };
        seen.members.insert((*host).to_owned(), member);
    }
    if let Some((_, error)) = job
        .unreachable
        .iter()
        .find(|it| seen.members.get(it.0).is_none_or(|it| it.is_online))
    {
        return Err(error.clone());
    }
    seen.copies = copies(run, facts, &status);
    seen.replicas = guard::replicas(&status, &services::replicated(site));
    if !record.settings.is_empty() {
        seen.implied_marks = implied_marks(&seen);
    }
    seen.writer = status.writer().map(str::to_owned);
    if site.kind().has_services() {
        note_stopped(run, &status, &mut seen)?;
    }
    let servers = enrolled
        .iter()
        .filter(|it| !site.hosts[**it].role.is_witness() && seen.is_member(it));
    let has_data = |host: &str| {
        seen.replicas
            .get(galera::RESOURCE)
            .is_some_and(|it| it.working.contains(host))
    };
    seen.lead = (*servers
        .rev()
        .max_by_key(|it| (seen.serves(it), has_data(it), seen.members[**it].is_online))
        .unwrap_or(&first))
    .to_owned();
    refuse_unless(
        seen.members.is_empty() || seen.members.contains_key(&seen.lead),
        "the site file has none of the cluster's servers",
        "keep one until the new ones have joined",
    )?;
    if let Some(Drained { reason, fix }) = seen.drained.get(&seen.lead) {
        return Err(Error::diagnosed(
            format!("{reason}, and no other server runs the services"),
            fix,
        ));
    }

    if record.salt.is_empty() {
        record.salt = data_encoding::HEXLOWER.encode(&secrets::random::<16>());
    }
    for (key, destination) in &record.settings {
        let former = key
            .strip_prefix("hosts.")
            .and_then(|it| it.strip_suffix(".ssh"))
            .filter(|it| !site.hosts.contains_key(*it));
        locked(&job.connected.destinations)
            .extend(former.map(|it| (it.to_owned(), destination.clone())));
    }
    let wanted = record.settings_of(site, run.secrets, job.own);
    (seen.difference, seen.undone) = (
        record.difference(&wanted),
        record.undone(&wanted, &job.options.by),
    );
    (seen.backups, seen.parts) = (record.backups.clone(), record.parts.clone());
    let all = run.all_hosts();
    for (host, units) in all.iter().zip(side_by_side(&all, |host| {
        run.sh(host, &cmd!["due_restarts"])
    })) {
        seen.due
            .extend(units?.lines().map(|unit| Instance::new(unit, host)));
    }
    let mut run = run.clone();
    run.seen = seen.clone().into();
    for service in services::of(site) {
        service.observe(&run, &mut seen)?;
    }
    Ok((seen, record, status))
}

/// See [`Observed::copies`]. The other members know of an old copy until they restart, and the host itself while its daemon runs.
fn copies(run: &Run<'_>, facts: &[Facts], status: &Status) -> BTreeMap<String, String> {
    const REFUSED: [Code; 3] = [
        Code::RejectedStaleDisk,
        Code::RejectedRemoved,
        Code::RejectedOtherName,
    ];
    let is_outdated = |host: &str| {
        let mut own = status
            .blocked
            .iter()
            .filter(|problem| problem.node.as_deref() == Some(host));
        let is_refused = |own: Status| {
            own.blocked
                .iter()
                .any(|problem| problem.is_one_of(&REFUSED))
        };
        status.node(host).is_some_and(|node| !node.is_online)
            && (own.any(|problem| problem.is_one_of(&[Code::NodeOutdated]))
                || run.status(host).is_ok_and(is_refused))
    };
    let members = facts
        .iter()
        .filter_map(|host| Some((host.name.clone(), host.node.clone()?)));
    members
        .filter(|(host, node)| host != node || is_outdated(host))
        .collect()
}

/// An instance that works in the cluster has the site's data. If its mark was deleted, that data would be moved aside as foreign.
fn implied_marks(seen: &Observed) -> Vec<Mark> {
    let mut marks = Vec::new();
    for (resource, name) in [
        (galera::RESOURCE, galera::PREPARED),
        (rabbitmq::UNIT, rabbitmq::PREPARED),
    ] {
        let working = seen
            .replicas
            .get(resource)
            .into_iter()
            .flat_map(|replicas| &replicas.working);
        let own = working.filter(|host| seen.enrolled.contains(*host));
        marks.extend(own.map(|host| Mark {
            host: host.clone(),
            name,
        }));
    }
    marks
}

/// An earlier version lacks the verb, and exits with 2.
fn read_record(run: &Run<'_>, host: &str) -> Result<Record> {
    let output = run.sh(host, &cmd!["quorate", "--json", "site"].allowing(2))?;
    let mut answer: Value = serde_json::from_str(&output).unwrap_or_default();
    Ok(serde_json::from_value(answer["site"].take()).unwrap_or_default())
}

/// Fails if the other steps need something that the operator has stopped.
fn note_stopped(run: &Run<'_>, status: &Status, seen: &mut Observed) -> Result<()> {
    let site = run.site;
    refuse_unless(
        !status.is_stopping_all,
        "all resources are stopped",
        "run `quorate property stop-all-resources=false`",
    )?;
    let in_maintenance = status.nodes.iter().find(|node| node.is_maintenance);
    seen.unmanaged = match status.is_maintenance {
        true => Some("the cluster".to_owned()),
        false => in_maintenance.map(|node| node.name.clone()),
    };
    for host in &seen.enrolled {
        let mut bans = status
            .moves
            .iter()
            .filter(|it| it.is_ban && it.node == *host)
            .map(|ban| &ban.resource);
        let (reason, fix) =
            match bans.rfind(|id| seen.replicas.contains_key(id.trim_start_matches("cl-"))) {
                Some(resource) => (
                    format!("{resource} is banned from {host}"),
                    format!("run `quorate clear {resource}`"),
                ),
                None if status.node(host).is_some_and(|node| node.is_standby) => (
                    format!("{host} is in standby"),
                    format!("run `quorate online {host}`"),
                ),
                None => continue,
            };
        seen.drained.insert(host.clone(), Drained { reason, fix });
    }
    let disabled = status
        .resources
        .iter()
        .filter(|resource| resource.is_disabled);
    seen.stopped = disabled.map(|resource| resource.id.clone()).collect();
    if seen.stopped.is_empty() {
        return Ok(());
    }
    let mut needed = vec![
        galera::RESOURCE,
        galera::WRITER,
        haproxy::UNIT,
        "galera-route",
        "address",
        quorate_model::ENTRANCE_RESOURCE,
        rabbitmq::UNIT,
        memcached::UNIT,
        shared_disk::DATABASE,
    ];
    needed.extend(
        (matches!(site.kind(), Kind::Galera) && site.runs(keystone::NAME))
            .then(|| keystone::unit(site)),
    );
    match generated_resources(run)
        .iter()
        .find(|it| seen.stopped.contains(&it.id) && needed.contains(&it.id.as_str()))
    {
        Some(it) => Err(Error::diagnosed(
            format!("{} was stopped by an operator, and `up` needs it", it.id),
            format!("run `quorate start {}`", it.id),
        )),
        None => Ok(()),
    }
}
