//! Applies the guard of planned stops to the running site, just before each stop.

use std::collections::BTreeMap;

use quorate_model::services::replicas::Replicas;
use serde_json::Value;

use super::{Run, Step, items, require, strings};
use crate::Result;
use crate::host::cmd;

/// The hosts of these resources, from `quorate status`. Without a probe, an instance that has started counts as working.
pub fn replicas(status: &Value, resources: &[String]) -> BTreeMap<String, Replicas> {
    let of = |id: &String| {
        let reported = &status["replicas"][id];
        let lines = items(&status["resources"])
            .iter()
            .filter(|it| it["id"] == *id);
        let active = lines.flat_map(|it| items(&it["active"])).filter(|it| {
            it["pending"].is_null() && it["is_failed"] != true && it["is_uncertain"] != true
        });
        let started = active.filter_map(|it| it["node"].as_str().map(str::to_owned));
        let working = started.filter(|host| {
            reported.is_null() || strings(&reported["working"]).any(|it| it == *host)
        });
        (
            id.clone(),
            Replicas {
                voters: strings(&reported["voters"]).collect(),
                working: working.collect(),
            },
        )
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
