//! Checks the whole configuration against the hosts and the running cluster, before anything is changed.
//!
//! The hosts' own `quorate check` judges it, because it is the program that will apply it.

use std::collections::BTreeSet;

use quorate_model::crm;
use quorate_model::diag::Code;
use serde_json::Value;

use super::SCRIPTS;
use super::hosts::{self, Facts, PROGRAM};
use crate::host::{cmd, sh};
use crate::merge::merge;
use crate::steps::configuration::{Part, recorded, show, with_option};
use crate::steps::{Run, Step, items};
use crate::{Error, Result};

/// Where a host without a current Quorate has this executable during the check. /tmp and /run may forbid execution.
const BORROWED: &str = "/var/lib/quorate-check";

/// Findings about what is installed on a host. `up` itself provides that for the resources that it generates.
const ABOUT_HOSTS: [Code; 5] = [
    Code::MissingAgent,
    Code::MissingProgram,
    Code::StartedByInit,
    Code::UidDiffers,
    Code::AppArmor,
];

/// What is checked.
pub struct Subject<'a> {
    pub parts: &'a [Part],
    /// The text of the site's `configuration` file.
    pub own: Option<&'a str>,
    /// The running executable.
    pub program: &'a std::path::Path,
}

/// Fails if the cluster would refuse the configuration. Returns false if packages are missing, so that the check must be repeated once
/// they are installed.
pub fn check(run: &Run<'_>, lead: &str, facts: &[Facts], subject: &Subject<'_>) -> Result<bool> {
    let step = Step::new(lead, "check the configuration");
    let is_complete = std::cell::Cell::new(true);
    let check = || {
        let is_formed = facts.iter().any(|host| host.cluster.is_some());
        let (live, wanted) = texts(run, lead, is_formed, subject.parts)?;
        if live == wanted {
            return Ok(());
        }
        // The generated resources need nothing of the other hosts that `up` does not provide.
        let mut servers = run.names(|role| !role.is_witness());
        servers.retain(|host| *host == lead || subject.own.is_some());
        let missing = run.each(&servers, |host| hosts::missing_packages(run, host))?;
        let has_packages = missing.iter().all(Vec::is_empty);
        let needs_agents = subject.own.is_some_and(|own| own.contains("ocf:quorate:"));
        let is_current = run.succeeds(lead, &hosts::is_new_enough(run.site, lead))?;
        is_complete.set(has_packages && (is_current || !needs_agents));
        let errors = run
            .each(&servers, |host| lend_program(run, host, subject))
            .and_then(|_| new_errors(run, lead, &servers, &live, &wanted));
        run.execute_on(&servers, &cmd!["rm", "-rf", BORROWED])?;
        let own = crm::parse(subject.own.unwrap_or_default()).0;
        let counts = |error: &Value| {
            let code = Code::from_name(error["code"].as_str().unwrap_or_default());
            let is_own = own
                .find(error["subject"].as_str().unwrap_or_default())
                .is_some();
            // `inspect` has dealt with Pacemaker. A Quorate that is too old is about to be replaced, with its agents.
            code != Some(Code::OtherManager)
                && (code != Some(Code::UnknownParameter) || is_current || is_own)
                && (code.is_none_or(|code| !ABOUT_HOSTS.contains(&code))
                    || is_own && is_complete.get())
        };
        let mut reasons = Vec::from_iter(errors?.iter().filter(|it| counts(it)).map(describe));
        if is_formed {
            reasons.extend(abandoned(run, lead, &wanted));
        }
        if reasons.is_empty() {
            return Ok(());
        }
        Err(Error::input(
            format!("the cluster would refuse it:\n  {}", reasons.join("\n  ")),
            "correct the site's files or the hosts",
        ))
    };
    run.once(&step, check)?;
    Ok(is_complete.get())
}

/// The configuration now, and after all parts have been applied.
fn texts(run: &Run<'_>, lead: &str, is_formed: bool, parts: &[Part]) -> Result<(String, String)> {
    let records = parts.iter().map(|part| recorded(run, &part.name));
    let records: Vec<String> = records.collect::<Result<_>>()?;
    let live = match is_formed {
        // A later step starts a daemon that is not running.
        true => run.sh(lead, &show()).unwrap_or_else(|_| records.concat()),
        false => String::new(),
    };
    let apply =
        |text: String, (part, record): (&Part, &String)| merge(&text, record, &part.text).text;
    let wanted = parts.iter().zip(&records).fold(live.clone(), apply);
    Ok((live, wanted))
}

fn lend_program(run: &Run<'_>, host: &str, subject: &Subject<'_>) -> Result<()> {
    let link = sh!(link_program, PROGRAM, BORROWED);
    if !run.sh(host, &link)?.is_empty()
        && run.succeeds(host, &hosts::is_new_enough(run.site, host))?
    {
        return Ok(());
    }
    let path = format!("{BORROWED}/quorate");
    run.execute(host, &cmd!["rm", "-f", path])?;
    hosts::upload_program(run, host, subject.program, &path)?;
    run.execute(host, &cmd!["chmod", "700", path])
}

/// The errors of `wanted` that `live` does not have, as `check --json` prints them.
fn new_errors(
    run: &Run<'_>,
    lead: &str,
    servers: &[&str],
    live: &str,
    wanted: &str,
) -> Result<Vec<Value>> {
    let check = [&format!("{BORROWED}/quorate"), "--json", "check", "-"];
    let peers = Vec::from_iter(servers.iter().copied().filter(|host| *host != lead));
    let ask = cmd![check, "--host-facts"].with_input(wanted);
    let mut options = Vec::new();
    for (peer, facts) in peers
        .iter()
        .zip(run.each(&peers, |host| run.sh(host, &ask))?)
    {
        let file = format!("{BORROWED}/{peer}.json");
        run.execute(lead, &sh!(write_text, file, "600", facts))?;
        options.extend(["--facts".to_owned(), file]);
    }
    let errors = |text: &str| -> Result<Vec<Value>> {
        let command = cmd![check, options].allowing(3);
        let report = run.json(lead, &command.with_input(&with_nodes(run, text)))?;
        let Some(findings) = report["files"][0]["diagnostics"].as_array() else {
            return Err(Error::failed(format!("unexpected output: {report}")));
        };
        let errors = findings.iter().filter(|it| it["severity"] == "error");
        Ok(errors.cloned().collect())
    };
    let mut found = errors(wanted)?;
    if !found.is_empty() && !live.trim().is_empty() {
        let known = errors(live)?;
        found.retain(|new| known.iter().all(|old| old["message"] != new["message"]));
    }
    Ok(found)
}

/// A text without nodes would be checked as a fragment, and hosts that have not joined yet would be unknown.
fn with_nodes(run: &Run<'_>, text: &str) -> String {
    let document = crm::parse(text).0;
    let nodes = document.configuration().nodes.iter();
    let named = BTreeSet::from_iter(nodes.map(|node| node.uname.to_ascii_lowercase()));
    let hosts = run.site.hosts.keys();
    let missing = hosts.filter(|host| !named.contains(&host.to_ascii_lowercase()));
    missing.fold(format!("{text}\n\n"), |text, host| {
        text + "node " + host + "\n"
    })
}

fn describe(error: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let help = items(&error["help"]).iter();
    help.fold(
        format!(
            "error[{}]: {}",
            text(&error["code"]),
            text(&error["message"])
        ),
        |all, help| all + "\n    help: " + &text(help),
    )
}

/// Running resources that would be removed without being stopped.
fn abandoned(run: &Run<'_>, lead: &str, wanted: &str) -> Vec<String> {
    // A cluster with neither a fence device nor watchdogs stops nothing. The watchdogs are armed before the configuration is applied.
    let has_watchdogs = run.site.watchdog.is_some() && run.site.watchdog_counts != Some(false);
    let armed = has_watchdogs.then(|| with_option(wanted, "have-watchdog=true"));
    let armed = armed.and_then(Result::ok);
    let wanted = armed.as_deref().unwrap_or(wanted);
    let plan = cmd!["quorate", "--json", "plan", "--no-host", "-"].allowing(3);
    let plan = run.json(lead, &plan.with_input(wanted)).unwrap_or_default();
    let names = items(&plan["impact"]["abandoned"])
        .iter()
        .filter_map(Value::as_str);
    names
        .map(|name| format!("`{name}` would be removed while running; stop it first"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::shared_disk_example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn a_watchdog_that_is_not_armed_yet_can_replace_the_last_fence_device() {
        let is_refused = |watchdog: Option<&str>, counts| {
            let mut inputs = inputs(&shared_disk_example());
            (inputs.0.watchdog, inputs.0.watchdog_counts) = (watchdog.map(str::to_owned), counts);
            let hosts = Scripted::default()
                .on("plan", r#"{"impact": {"abandoned": ["fence-sbd"]}}"#)
                .on("have-watchdog=true", r#"{"impact": {"abandoned": []}}"#);
            !abandoned(&hosts.run(&inputs), "s1", "primitive db Dummy\n").is_empty()
        };
        assert!(!is_refused(Some("/dev/watchdog"), None));
        assert!(is_refused(Some("/dev/watchdog"), Some(false)));
        assert!(is_refused(None, None));
    }
}
