//! Applies the cluster configuration. Every host keeps each part as it was last applied, for the next merge.

use std::time::Duration;

use quorate_model::crm::{self, OnExisting};

use super::{Change, Run, Step, diff, items, poll, strings};
use crate::host::{Script, cmd};
use crate::merge::{Merged, merge};
use crate::plan::record::digest;
use crate::{Problem, Result};

/// The mark that `up` has put, or is about to put, the cluster in maintenance, and must end it.
pub const OWN_MAINTENANCE: &str = "maintenance";

/// A part of the configuration. Each is applied when what it needs is ready.
pub struct Part {
    /// `cluster`, or the name of an OpenStack service.
    pub name: String,
    /// Its statements.
    pub text: String,
}

impl Part {
    pub(crate) fn new(name: &str, text: String) -> Self {
        let name = name.to_owned();
        Self { name, text }
    }
}

/// Waits until the cluster has nothing left to do.
pub fn settle() -> Script {
    cmd![
        "quorate",
        "tool",
        "crm_resource",
        "--wait",
        "--timeout",
        "300s"
    ]
}

/// Prints the cluster's configuration.
pub fn show() -> Script {
    cmd!["quorate", "show", "--secrets"]
}

fn record(part: &str) -> String {
    format!("{part}.crm")
}

/// Each host's copy of a part.
fn copies(run: &Run<'_>, part: &str) -> Result<Vec<String>> {
    run.each(&run.all_hosts(), |host| {
        run.sh(host, &cmd!["read_state", record(part)])
    })
}

/// A part as it was last applied: the copy that the cluster's record names, or else the most common one. A new host has none.
pub fn recorded(run: &Run<'_>, part: &str) -> Result<String> {
    let all = copies(run, part)?;
    let rank = |text: &&String| {
        (
            !text.is_empty(),
            run.seen.parts.get(part) == Some(&digest(text)),
            all.iter().filter(|it| it == text).count(),
        )
    };
    Ok(all.iter().max_by_key(rank).cloned().unwrap_or_default())
}

/// Removes the resources of the parts that were applied earlier, and that the site no longer has.
pub fn remove_others(run: &Run<'_>, lead: &str, parts: &[Part]) -> Result<()> {
    let records = run
        .each(&run.all_hosts(), |host| {
            run.sh(host, &cmd!["list_states", "*.crm"])
        })?
        .concat();
    let names = records.lines().filter_map(|it| it.strip_suffix(".crm"));
    let mut others = std::collections::BTreeSet::from_iter(names)
        .into_iter()
        .filter(|name| parts.iter().all(|part| part.name != *name));
    others.try_for_each(|name| apply(run, lead, &Part::new(name, String::new())))
}

pub fn apply(run: &Run<'_>, lead: &str, part: &Part) -> Result<()> {
    let all = run.all_hosts();
    let _alone = (!run.is_plan).then(|| run.alone());
    let merged = || -> Result<(String, Merged)> {
        let live = run.sh(lead, &show())?;
        let merged = merge(&live, &recorded(run, &part.name)?, &part.text);
        Ok((live, merged))
    };
    let is_unfinished = || Ok(run.marked(&all, OWN_MAINTENANCE)?.is_some());
    let check = || {
        let (live, merged) = match merged() {
            Err(_) if run.is_plan && !run.holds(lead, &cmd!["is_member"])? => {
                (String::new(), merge("", "", &part.text))
            }
            other => other?,
        };
        if is_unfinished()? {
            return Ok(Some(Change::to("take over the running resources")));
        }
        if merged.text == live {
            let is_recorded = copies(run, &part.name)?
                .iter()
                .all(|text| *text == part.text);
            return Ok(Change::unless(is_recorded, "record it on all hosts"));
        }
        let question = (!merged.edited.is_empty()).then(|| {
            format!(
                "these statements were edited by hand and will be replaced: {}",
                merged.edited.join(", ")
            )
        });
        let (effects, mut questions) = if live.trim().is_empty() {
            Default::default()
        } else {
            effects(run, lead, &merged)
        };
        questions.extend(question);
        let question = (!questions.is_empty()).then(|| questions.join("; "));
        let (before, after) = crm::mask_both(&live, &merged.text);
        Ok(Some(Change {
            diff: diff("configuration", &before, &after) + &effects,
            ..Change::to("apply it").asking(question)
        }))
    };
    let step = Step::new(lead, format!("{} configuration", part.name))
        .hint("follow the advice above, or that of `quorate status`");
    run.ensure(&step, check, || {
        let (live, merged) = merged()?;
        if is_unfinished()? {
            apply_without_restarts(run, lead, &merged.text)?;
            run.execute_on(&all, &cmd!["unmark", OWN_MAINTENANCE])?;
        } else if merged.text != live {
            let apply = cmd!["quorate", "--yes", "apply", "--no-wait", "-"];
            run.execute(lead, &apply.with_input(&merged.text))?;
        }
        run.execute_on(&all, &cmd!["save_state", record(&part.name), part.text])
    })
}

/// What the change would do to running services, and the part of that which clients would notice.
fn effects(run: &Run<'_>, lead: &str, merged: &Merged) -> (String, Vec<String>) {
    let plan = cmd!["quorate", "--json", "plan", "-"].allowing(3);
    let impact = &run
        .json(lead, &plan.with_input(&merged.text))
        .unwrap_or_default()["impact"];
    let (mut all, mut noticed) = (String::new(), Vec::new());
    for effect in items(&impact["services"]) {
        let [name, what] = ["resource", "what"].map(|key| effect[key].as_str().unwrap_or_default());
        let is_helper = name.starts_with("quorate-") || name == "address-drain";
        let is_interrupted = strings(&impact["interrupted"])
            .chain(strings(&impact["stopped"]))
            .any(|it| it == name)
            || impact["objections"][name].is_string();
        all += &format!("{name} {what}\n");
        noticed.extend(
            (is_interrupted && !is_helper).then(|| format!("{name} {what}, which interrupts it")),
        );
    }
    (all, noticed)
}

/// The configuration with a cluster option, which is given as `name=value`.
pub fn with_option(text: &str, option: &str) -> Result<String> {
    let option = format!("property {option}");
    let edited = crm::parse(text).0.define(&option, OnExisting::Replace);
    edited
        .map(|edited| edited.text)
        .map_err(|error| Problem::failed(error.to_string(), ""))
}

/// Applies in maintenance mode and probes, so that the cluster finds the running resources. Maintenance ends only
/// if that interrupts nothing.
fn apply_without_restarts(run: &Run<'_>, lead: &str, text: &str) -> Result<()> {
    let apply = cmd!["quorate", "--yes", "apply", "--wait", "-"].allowing(6);
    let apply = apply.with_input(&with_option(text, "maintenance-mode=true")?);
    run.execute(
        lead,
        &apply
            .then(cmd!["quorate", "--yes", "reprobe"])
            .then(settle()),
    )?;
    let preview = cmd!["quorate", "--json", "plan", "-"]
        .with_input(&with_option(text, "maintenance-mode=false")?);
    let is_harmless = || {
        let plan = run.json(lead, &preview)?;
        let mut effects = items(&plan["impact"]["services"]).iter();
        let is_interruption = |code: &str| ["stop", "restart", "move", "demote"].contains(&code);
        match effects.find(|effect| effect["code"].as_str().is_some_and(is_interruption)) {
            None => Ok(()),
            Some(effect) => Err(Problem::failed(
                format!(
                    "taking over would interrupt a resource: {} {}",
                    effect["resource"], effect["what"]
                )
                .replace('"', ""),
                "correct the configuration, or migrate step by step to accept that (docs/guides/migrating.md)",
            )),
        }
    };
    poll(Duration::from_secs(20), is_harmless)?;
    run.execute(lead, &cmd!["quorate", "--yes", "maintenance", "off"])
}
