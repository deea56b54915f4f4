//! Applies the guard of planned stops to the running site, just before each stop.

use std::collections::BTreeMap;

use quorate_model::services::replicas::Replicas;

use super::status::Status;
use super::{Run, Step, require};
use crate::Result;
use crate::host::cmd;

/// The hosts of these resources, from `quorate status`. Without a probe, an instance that has started counts as working.
pub fn replicas(status: &Status, resources: &[String]) -> BTreeMap<String, Replicas> {
    let of = |id: &String| {
        let reported = status.replicas.get(id);
        let started = status
            .instances_of(id)
            .iter()
            .filter(|it| it.pending.is_none() && !it.is_failed && !it.is_uncertain);
        let working = started
            .map(|instance| instance.node.clone())
            .filter(|host| reported.is_none_or(|it| it.working.contains(host)));
        let voters = reported
            .map(|hosts| hosts.voters.clone())
            .unwrap_or_default();
        (id.clone(), Replicas::new(voters, working))
    };
    resources.iter().map(of).collect()
}

/// Waits until these replicated resources can do without a host.
pub fn wait_until_spare(run: &Run<'_>, lead: &str, resources: &[String], host: &str) -> Result<()> {
    let step = Step::new(lead, format!("can spare {host}"))
        .log(cmd!["quorate", "status"])
        .hint("follow the advice of `quorate status`");
    run.wait(&step.patience_s(180), || {
        let all = replicas(&run.status(lead)?, resources);
        let objection = all
            .iter()
            .find_map(|(name, it)| Some(format!("{name} {}", it.objection(&[host])?)));
        require(objection.is_none(), objection.unwrap_or_default())
    })
}

/// Waits until an instance that worked before the run answers its probe again.
pub fn wait_until_working(run: &Run<'_>, lead: &str, resource: &str, host: &str) -> Result<()> {
    let works = |all: &BTreeMap<String, Replicas>| {
        all.get(resource)
            .is_some_and(|it| it.working.contains(host))
    };
    if !works(&run.seen.replicas) {
        return Ok(());
    }
    let step = Step::new(host, format!("{resource} answers"))
        .journal(&["quorate-watch"])
        .hint("correct the setting in the site file");
    run.wait(&step.patience_s(60), || {
        require(
            works(&replicas(&run.status(lead)?, &[resource.to_owned()])),
            "it does not answer its probe",
        )
    })
}
