//! Applies the cluster configuration. Every host keeps each part as it was last applied, for the next merge.

use std::time::Duration;

use quorate_model::crm::{self, OnExisting};
use quorate_probe::settings::ADDRESS_TICKET;

use super::{Change, ChangeKind, Run, Step, Steps, diff, in_turn, items, poll, strings};
use crate::host::{Script, cmd};
use crate::merge::{Merged, merge};
use crate::plan::record::digest;
use crate::{Error, Result};

/// The mark that `up` has put, or is about to put, the cluster in maintenance, and must end it.
pub const OWN_MAINTENANCE: &str = "maintenance";

/// A part of the configuration. Each is applied when what it needs is ready.
#[derive(Clone)]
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
pub fn remove_others<'a>(run: &'a Run<'a>, parts: &'a [Part]) -> Steps<'a> {
    Step::new(run.lead(), "former services").choose(move || {
        let list = |host: &str| run.sh(host, &cmd!["list_states", "*.crm"]);
        let records = run.each(&run.all_hosts(), list)?.concat();
        let names = records.lines().filter_map(|line| line.strip_suffix(".crm"));
        let mut others = std::collections::BTreeSet::from_iter(names);
        others.retain(|name| parts.iter().all(|part| part.name != *name));
        Ok(in_turn(
            others
                .iter()
                .map(|name| apply(run, Part::new(name, String::new()))),
        ))
    })
}

pub fn apply<'a>(run: &'a Run<'a>, part: Part) -> Steps<'a> {
    let (lead, own) = (run.lead(), part.clone());
    let first = run
        .is_new_site()
        .then(|| describe(run, "", &merge("", "", &part.text)));
    let step = Step::new(lead, format!("{} configuration", part.name))
        .hint("follow the advice above, or that of `quorate status`")
        .usually("apply it")
        .foreseen(first);
    let merged = move |part: &Part| -> Result<(String, Merged)> {
        let live = run.sh(lead, &show())?;
        let merged = merge(&live, &recorded(run, &part.name)?, &part.text);
        Ok((live, merged))
    };
    let is_unfinished = move || Ok(run.marked(&run.all_hosts(), OWN_MAINTENANCE)?.is_some());
    let check = move || {
        let (live, merged) = merged(&own)?;
        if is_unfinished()? {
            return Ok(Some(Change::to("take over the running resources")));
        }
        if merged.text != live {
            return Ok(Some(describe(run, &live, &merged)));
        }
        let is_recorded = copies(run, &own.name)?.iter().all(|text| *text == own.text);
        Ok(Change::unless(is_recorded, "record it on all hosts"))
    };
    let change = move || {
        let ((live, merged), all) = (merged(&part)?, run.all_hosts());
        if is_unfinished()? {
            apply_without_restarts(run, lead, &merged.text)?;
            run.execute_on(&all, &cmd!["unmark", OWN_MAINTENANCE])?;
        } else if merged.text != live {
            let apply = cmd!["quorate", "--yes", "apply", "--no-wait", "-"];
            run.execute(lead, &apply.with_input(&merged.text))?;
        }
        run.execute_on(&all, &cmd!["save_state", record(&part.name), part.text])
    };
    step.ensure(check, change).alone()
}

/// The change from the live configuration. Only if that is not empty, the cluster is asked for the effects.
fn describe(run: &Run<'_>, live: &str, merged: &Merged) -> Change {
    let is_first = live.trim().is_empty();
    let (effects, mut questions) = match is_first {
        true => Default::default(),
        false => effects(run, run.lead(), merged),
    };
    if !merged.edited.is_empty() {
        let edited = merged.edited.join(", ");
        questions.push(format!(
            "these statements were edited by hand and will be replaced: {edited}"
        ));
    }
    let (before, after) = crm::mask_both(live, &merged.text);
    let diff = diff("configuration", &before, &after) + &effects;
    Change {
        kind: ChangeKind::Configuration,
        diff_of_existing: if is_first {
            String::new()
        } else {
            diff.clone()
        },
        diff,
        ..Change::to("apply it").asking((!questions.is_empty()).then(|| questions.join("; ")))
    }
}

/// What the change would do to running services, and the part of that which clients would notice.
fn effects(run: &Run<'_>, lead: &str, merged: &Merged) -> (String, Vec<String>) {
    let plan = cmd!["quorate", "--json", "plan", "-"].allowing(3);
    // The primary gets the ticket of a shared address before the change, but after this preview.
    let is_granted = |line: &&str| {
        line.starts_with("rsc_ticket ") && line.contains(ADDRESS_TICKET) && !run.site.is_standby()
    };
    let lines = merged.text.split_inclusive('\n');
    let text = String::from_iter(lines.filter(|line| !is_granted(line)));
    let impact = &run.json(lead, &plan.with_input(&text)).unwrap_or_default()["impact"];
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
        .map_err(|error| Error::failed(error.to_string()))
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
            Some(effect) => Err(Error::diagnosed(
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
