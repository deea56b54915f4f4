//! Follows the advice of `status`, as it is printed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_lab::{Host, LabError};
use quorate_problem::{Code, Purpose};
use serde_json::{Value, json};

use super::action::Operator;
use crate::saved::is_healthy;
use crate::soak_script;
use crate::wait::{describe, failure};

/// Advice is followed once it has been shown for this long, and again after the same time.
const STEADY: Duration = Duration::from_secs(20);
/// The time for a recovery, without that of the commands.
const RECOVERY: Duration = Duration::from_secs(180);

/// `null` if the host does not answer.
pub fn status(host: &Host) -> Value {
    let output = host
        .frozen()
        .is_ok_and(|it| !it)
        .then(|| {
            host.output(["timeout", "5", "quorate", "--json", "status"])
                .ok()
        })
        .flatten();
    output
        .and_then(|it| serde_json::from_slice(&it.stdout).ok())
        .unwrap_or_default()
}

/// The commands that `status` prints for the causes, each with its host if it names one. A last resort states that a host is off or
/// lost, and after a repair none is.
fn commands(status: &Value) -> Vec<(&str, Option<&str>)> {
    if status["error"]["code"] == "daemon-unreachable" {
        return vec![("systemctl start quorate", None)];
    }
    let problems = status["blocked"].as_array().into_iter().flatten();
    problems
        .filter(|problem| problem["caused_by"].is_null())
        .flat_map(|problem| problem["commands"].as_array().into_iter().flatten())
        .filter(|command| command["purpose"] != json!(Purpose::LastResort))
        .filter_map(|command| Some((command["line"].as_str()?, command["host"].as_str())))
        .collect()
}

/// Whether `status` asks if a scheduled event should run. That advice has no command, because only an operator knows.
fn asks_about_events(status: &Value) -> bool {
    let mut problems = status["blocked"].as_array().into_iter().flatten();
    problems.any(|problem| problem["code"] == Code::GaleraEventsIdle.as_str())
}

/// Waits until the site is whole on all hosts. `sequel` is repeated until it succeeds.
pub fn recover(operator: Operator<'_>, mut sequel: Option<String>) -> Result<(), LabError> {
    let (hosts, mut deadline, mut shown) = (
        operator.lab.hosts(),
        Instant::now() + RECOVERY,
        BTreeMap::new(),
    );
    let (mut runs, mut is_first) = (BTreeMap::<String, u8>::new(), true);
    loop {
        let all = Vec::from_iter(hosts.iter().map(|it| (it, status(it))));
        let is_whole = all.iter().all(|it| is_healthy(&it.1));
        let (mut due, lead) = (
            BTreeMap::new(),
            all.iter()
                .rfind(|it| it.1["has_quorum"] == true)
                .map_or(&hosts[0], |it| it.0),
        );
        if let Some(line) = sequel
            .clone()
            .filter(|_| is_whole || std::mem::take(&mut is_first))
        {
            let began = Instant::now();
            if operator.run(lead, &line, None)? || is_whole && !line.starts_with("quorate up") {
                sequel = None;
            } else if is_whole {
                return Err(failure(format!(
                    "`{line}` fails, although `status` shows no problem"
                )));
            }
            deadline += began.elapsed();
            continue;
        }
        if is_whole {
            return Ok(());
        }
        if all.iter().any(|it| asks_about_events(&it.1))
            && let Ok(writer) = operator.writer()
        {
            let answered = soak_script(writer, "disable_idle_events").map_err(describe);
            eprintln!(
                "       {}: disabled its idle events: {answered:?}",
                writer.name()
            );
        }
        due.extend(sequel.clone().map(|it| (it, lead)));
        for (asked, status) in &all {
            for (line, name) in commands(status) {
                let host = hosts.iter().find(|host| Some(host.name()) == name);
                due.insert(line.to_owned(), host.unwrap_or(asked));
            }
        }
        shown.retain(|line, _| due.contains_key(line));
        for (line, host) in due {
            let (began, count) = (Instant::now(), runs.entry(line.clone()).or_default());
            if shown.entry(line.clone()).or_insert(began).elapsed() >= STEADY && *count < 2 {
                *count += 1;
                for problem in status(lead)["blocked"].as_array().into_iter().flatten() {
                    eprintln!("       {}: {}", problem["code"], problem["why"]);
                }
                if operator.run(host, &line, None)? {
                    sequel.take_if(|it| *it == line);
                }
                shown.remove(&line);
                deadline += began.elapsed();
                break;
            }
        }
        if Instant::now() > deadline {
            let unwell = all.iter().filter(|it| !is_healthy(&it.1)).map(|it| {
                format!(
                    "{}: {}",
                    it.0.name(),
                    it.0.shell("timeout 5 quorate status 2>&1 | sed '/^Cluster/,$d'")
                        .unwrap_or_default()
                )
            });
            return Err(failure(format!(
                "the site does not recover with the advice of `status`\n{}",
                String::from_iter(unwell)
            )));
        }
        std::thread::sleep(Duration::from_secs(2));
    }
}
