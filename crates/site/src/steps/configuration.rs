//! Applies the cluster configuration. Every host keeps each part as it was last applied, for the next merge.

use std::time::Duration;

use quorate_model::crm::{self, OnExisting};

use super::{Change, Run, Step, diff, items, poll};
use crate::host::{Script, cmd};
use crate::merge::{Merged, merge};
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

/// A part as it was last applied.
pub fn recorded(run: &Run<'_>, host: &str, part: &str) -> Result<String> {
    run.sh(host, &cmd!["read_state", record(part)])
}

/// Removes the resources of the parts that were applied earlier, and that the site no longer has.
pub fn remove_others(run: &Run<'_>, lead: &str, parts: &[Part]) -> Result<()> {
    let records = run.sh(lead, &cmd!["list_states", "*.crm"])?;
    let names = records.lines().filter_map(|it| it.strip_suffix(".crm"));
    let mut others = names.filter(|name| parts.iter().all(|part| part.name != *name));
    others.try_for_each(|name| apply(run, lead, &Part::new(name, String::new())))
}

pub fn apply(run: &Run<'_>, lead: &str, part: &Part) -> Result<()> {
    let all = run.site.all_hosts();
    let read = |host: &str| recorded(run, host, &part.name);
    let merged = || -> Result<(String, Merged)> {
        let live = run.sh(lead, &show())?;
        let merged = merge(&live, &read(lead)?, &part.text);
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
            let is_recorded = run.each(&all, read)?.iter().all(|text| *text == part.text);
            return Ok(Change::unless(is_recorded, "record it on all hosts"));
        }
        let question = (!merged.edited.is_empty()).then(|| {
            format!(
                "these statements were edited by hand and will be replaced: {}",
                merged.edited.join(", ")
            )
        });
        let (before, after) = crm::mask_both(&live, &merged.text);
        Ok(Some(Change {
            diff: diff("configuration", &before, &after) + &effects(run, lead, &merged),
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

/// With `--plan`: what the change would do to running services.
fn effects(run: &Run<'_>, lead: &str, merged: &Merged) -> String {
    if !run.is_plan || merged.replaced.is_empty() {
        return String::new();
    }
    let plan = cmd!["quorate", "--json", "plan", "-"].allowing(3);
    let plan = run
        .json(lead, &plan.with_input(&merged.text))
        .unwrap_or_default();
    let line = |effect: &serde_json::Value| {
        let text = |key: &str| effect[key].as_str().unwrap_or_default();
        format!("{} {}\n", text("resource"), text("what"))
    };
    items(&plan["impact"]["services"])
        .iter()
        .map(line)
        .collect()
}

fn with_maintenance(text: &str, is_on: bool) -> Result<String> {
    let option = format!("property maintenance-mode={is_on}");
    let edited = crm::parse(text).0.define(&option, OnExisting::Replace);
    edited
        .map(|edited| edited.text)
        .map_err(|error| Problem::failed(error.to_string(), ""))
}

/// Applies in maintenance mode and probes, so that the cluster finds the running resources. Maintenance ends only
/// if that interrupts nothing.
fn apply_without_restarts(run: &Run<'_>, lead: &str, text: &str) -> Result<()> {
    let apply = cmd!["quorate", "--yes", "apply", "--wait", "-"].allowing(6);
    let apply = apply.with_input(&with_maintenance(text, true)?);
    run.execute(
        lead,
        &apply
            .then(cmd!["quorate", "--yes", "reprobe"])
            .then(settle()),
    )?;
    let preview =
        cmd!["quorate", "--json", "plan", "-"].with_input(&with_maintenance(text, false)?);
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
