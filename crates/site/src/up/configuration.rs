//! Applies the cluster configuration. Every host keeps each part as it was last applied, for the next merge.

use std::time::Duration;

use quorate_model::crm::{self, OnExisting};

use super::step::{Change, Run, STATE, Step, diff, items, poll};
use crate::catalog::RECIPES;
use crate::merge::{Merged, merge};
use crate::render::Part;
use crate::{Problem, Result, quote};

/// The mark that `up` has put, or is about to put, the cluster in maintenance, and must end it.
pub const OWN_MAINTENANCE: &str = "maintenance";

/// Waits until the cluster has nothing left to do.
pub const SETTLE: &str = "quorate tool crm_resource --wait --timeout 300s";

fn record(part: &str) -> String {
    format!("{STATE}/{part}.crm")
}

/// A part as it was last applied.
pub fn recorded(run: &Run<'_>, host: &str, part: &str) -> Result<String> {
    run.sh(host, &format!("cat {} 2>/dev/null || true", record(part)))
}

/// Removes the resources of services that the site no longer runs.
pub fn remove_unused(run: &Run<'_>, lead: &str, parts: &[Part]) -> Result<()> {
    for recipe in RECIPES
        .iter()
        .filter(|r| parts.iter().all(|part| part.name != r.name))
    {
        if run.holds(lead, &format!("[ -s {} ]", record(recipe.name)))? {
            let (name, text) = (recipe.name, String::new());
            apply(run, lead, &Part { name, text })?;
        }
    }
    Ok(())
}

pub fn apply(run: &Run<'_>, lead: &str, part: &Part) -> Result<()> {
    let (all, record) = (run.site.all_hosts(), record(part.name));
    let read = |host: &str| recorded(run, host, part.name);
    let merged = || -> Result<(String, Merged)> {
        let live = run.sh(lead, "quorate show --secrets")?;
        let merged = merge(&live, &read(lead)?, &part.text);
        Ok((live, merged))
    };
    let is_unfinished = || Ok(run.marked(&all, OWN_MAINTENANCE)?.is_some());
    let check = || {
        let (live, merged) = match merged() {
            Err(_) if run.is_plan && !run.holds(lead, "[ -e /etc/quorate/node.toml ]")? => {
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
            run.each(&all, |host| run.execute(host, &format!("rm -f {STATE}/{OWN_MAINTENANCE}")))?;
        } else if merged.text != live {
            run.execute(lead, &piped(&merged.text, "quorate --yes apply --no-wait -"))?;
        }
        let text = quote::shell(&part.text);
        let write = format!(
            "install -d -m 700 {STATE}; printf %s {text} >{record}.new; sync {record}.new; mv {record}.new {record}"
        );
        run.each(&all, |host| run.execute(host, &write)).map(drop)
    })
}

pub fn piped(text: &str, command: &str) -> String {
    format!("printf %s {} | {command}", quote::shell(text))
}

/// With `--plan`: what the change would do to running services.
fn effects(run: &Run<'_>, lead: &str, merged: &Merged) -> String {
    if !run.is_plan || merged.replaced.is_empty() {
        return String::new();
    }
    let plan = run.json(
        lead,
        &piped(&merged.text, "quorate --json plan - || [ $? = 3 ]"),
    );
    let plan = plan.unwrap_or_default();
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
    let apply = piped(
        &with_maintenance(text, true)?,
        "quorate --yes apply --wait -",
    );
    run.execute(
        lead,
        &format!("{apply} || [ $? = 6 ]\nquorate --yes reprobe\n{SETTLE}"),
    )?;
    let preview = piped(&with_maintenance(text, false)?, "quorate --json plan -");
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
    run.execute(lead, "quorate --yes maintenance off")
}
