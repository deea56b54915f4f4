//! Reads the cluster, its record of the site, and what the operator has stopped.

use serde_json::Value;

use super::hosts::Facts;
use super::{Job, Record, generated_resources, members};
use crate::file::Kind;
use crate::host::{cmd, locked};
use crate::plan::{Member, Observed};
use crate::services::{self, galera, haproxy, keystone, memcached, rabbitmq, shared_disk};
use crate::steps::{Run, guard, insist, items, side_by_side};
use crate::{Problem, Result, secrets};

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// The status as a member with quorum sees it, and that member.
fn status_of(run: &Run<'_>, facts: &[Facts]) -> Option<(String, Value)> {
    let enrolled = facts.iter().filter(|it| it.cluster.is_some());
    enrolled
        .filter_map(|it| Some((it.name.clone(), run.status(&it.name).ok()?)))
        .find(|it| it.1["has_quorum"] == true)
}

/// Returns what was seen, the record and the output of `quorate status`. Only a cluster without quorum is changed: its daemons are started.
pub fn cluster(job: &Job<'_>, run: &Run<'_>, facts: &[Facts]) -> Result<(Observed, Record, Value)> {
    let (site, mut found) = (run.site, status_of(run, facts));
    let enrolled = Vec::from_iter(
        facts
            .iter()
            .filter(|it| it.cluster.is_some())
            .map(|it| it.name.as_str()),
    );
    if let Some(problem) = job.unreachable.values().next().filter(|_| found.is_none()) {
        return Err(problem.clone());
    }
    let first = members::first_server(run, facts)?;
    if found.is_none() && !enrolled.is_empty() && !job.options.is_plan {
        members::start_daemons(run, first, &enrolled)?;
        found = status_of(run, facts);
    }
    let mut seen = Observed {
        absent: run.seen.absent.clone(),
        enrolled: enrolled.iter().map(|it| (*it).to_owned()).collect(),
        ..Observed::default()
    };
    let mut record = found
        .as_ref()
        .map(|it| read_record(run, &it.0))
        .transpose()?
        .unwrap_or_default();
    let status = found.unwrap_or_default().1;
    let member = |it: &Value| {
        (
            text(&it["name"]),
            Member {
                is_online: it["is_online"] == true,
                is_witness: it["is_witness"] == true,
            },
        )
    };
    seen.members = items(&status["nodes"]).iter().map(member).collect();
    if status.is_null() {
        seen.members = seen
            .enrolled
            .iter()
            .map(|it| {
                (
                    it.clone(),
                    Member {
                        is_online: false,
                        is_witness: site.hosts[it].role.is_witness(),
                    },
                )
            })
            .collect();
    }
    if let Some((_, problem)) = job
        .unreachable
        .iter()
        .find(|it| seen.members.get(it.0).is_none_or(|it| it.is_online))
    {
        return Err(problem.clone());
    }
    seen.replicas = guard::replicas(&status, &services::replicated(site));
    if !record.settings.is_empty() && !job.options.is_plan {
        restore_marks(run, &seen)?;
    }
    seen.writer = status["galera"][0]["writer"].as_str().map(str::to_owned);
    if site.kind().has_services() {
        note_stopped(run, &status, &mut seen)?;
    }
    let servers = enrolled
        .iter()
        .filter(|it| !site.hosts[**it].role.is_witness() && seen.members.contains_key(**it));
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
    insist(
        seen.members.is_empty() || seen.members.contains_key(&seen.lead),
        "the site file has none of the cluster's servers",
        "keep one until the new ones have joined",
    )?;
    if let Some((why, help)) = seen.resting.get(&seen.lead) {
        return Err(Problem::failed(
            format!("{why}, and no other server runs the services"),
            help,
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
        seen.due.extend(
            units?
                .lines()
                .map(|unit| (unit.to_owned(), (*host).to_owned())),
        );
    }
    services::of(site)
        .iter()
        .try_for_each(|it| it.observe(run, &mut seen))?;
    Ok((seen, record, status))
}

/// An instance that works in the cluster has the site's data. If its mark was deleted, that data would be moved aside as foreign.
fn restore_marks(run: &Run<'_>, seen: &Observed) -> Result<()> {
    for (resource, name) in [
        (galera::RESOURCE, galera::PREPARED),
        (rabbitmq::UNIT, rabbitmq::PREPARED),
    ] {
        let mut hosts = run.all_hosts();
        hosts.retain(|host| {
            seen.enrolled.contains(*host)
                && seen
                    .replicas
                    .get(resource)
                    .is_some_and(|it| it.working.contains(*host))
        });
        run.execute_on(&hosts, &cmd!["restore_mark", name])?;
    }
    Ok(())
}

/// An earlier version lacks the verb, and exits with 2.
fn read_record(run: &Run<'_>, host: &str) -> Result<Record> {
    let output = run.sh(host, &cmd!["quorate", "--json", "site"].allowing(2))?;
    let mut answer: Value = serde_json::from_str(&output).unwrap_or_default();
    Ok(serde_json::from_value(answer["site"].take()).unwrap_or_default())
}

/// Fails if the other steps need something that the operator has stopped.
fn note_stopped(run: &Run<'_>, status: &Value, seen: &mut Observed) -> Result<()> {
    let site = run.site;
    insist(
        status["is_stopping_all"] != true,
        "all resources are stopped",
        "run `quorate property stop-all-resources=false`",
    )?;
    seen.unmanaged = (status["is_maintenance"] == true).then(|| "the cluster".to_owned());
    for node in items(&status["nodes"]) {
        let name = text(&node["name"]);
        if node["is_maintenance"] == true {
            seen.unmanaged.get_or_insert_with(|| name.clone());
        }
        if node["is_standby"] == true && seen.enrolled.contains(&name) {
            seen.resting.insert(
                name.clone(),
                (
                    format!("{name} is in standby"),
                    format!("run `quorate online {name}`"),
                ),
            );
        }
    }
    for ban in items(&status["moves"])
        .iter()
        .filter(|it| it["is_ban"] == true)
    {
        let (resource, host) = (text(&ban["resource"]), text(&ban["node"]));
        if seen
            .replicas
            .contains_key(resource.trim_start_matches("cl-"))
            && seen.enrolled.contains(&host)
        {
            seen.resting.insert(
                host.clone(),
                (
                    format!("{resource} is banned from {host}"),
                    format!("run `quorate clear {resource}`"),
                ),
            );
        }
    }
    let disabled = items(&status["resources"])
        .iter()
        .filter(|it| it["is_disabled"] == true);
    seen.stopped = disabled.map(|it| text(&it["id"])).collect();
    if seen.stopped.is_empty() {
        return Ok(());
    }
    let mut needed = vec![
        galera::RESOURCE,
        galera::WRITER,
        haproxy::UNIT,
        "galera-route",
        "address",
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
        Some(it) => Err(Problem::failed(
            format!("{} was stopped by an operator, and `up` needs it", it.id),
            format!("run `quorate start {}`", it.id),
        )),
        None => Ok(()),
    }
}
