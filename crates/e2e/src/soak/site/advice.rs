//! Follows the advice of `status`, as it is printed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_lab::{Host, LabError};
use serde_json::Value;

use super::action::Operator;
use crate::saved::is_healthy;
use crate::wait::failure;

/// Advice is followed once it has been shown for this long, and again after the same time.
const STEADY: Duration = Duration::from_secs(20);
/// The time for a recovery, without that of the commands.
const RECOVERY: Duration = Duration::from_secs(180);
/// With these, the operator states that a host is off or lost. After a repair, none is.
const CONFIRMING_LOSS: [&str; 5] = [
    "fence confirm",
    "--force",
    "recover",
    "bootstrap",
    "quorate remove",
];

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

/// A command is quoted, or ends a clause.
fn commands(advice: &str) -> Vec<&str> {
    let parts = advice
        .split('`')
        .enumerate()
        .flat_map(|(index, part)| match index % 2 {
            1 => vec![part],
            _ => part
                .split(';')
                .filter_map(|it| it.rsplit(": ").next())
                .collect(),
        });
    parts
        .map(str::trim)
        .filter(|it| {
            ["quorate ", "systemctl ", "cp "]
                .iter()
                .any(|name| it.starts_with(name))
                && !it.contains("--watch")
                && !CONFIRMING_LOSS.iter().any(|word| it.contains(word))
        })
        .collect()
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
        due.extend(sequel.clone().map(|it| (it, lead)));
        for (asked, status) in &all {
            let problems = status["blocked"]
                .as_array()
                .into_iter()
                .flatten()
                .chain([&status["error"]]);
            for advice in problems.filter_map(|it| it["way_out"].as_str().or(it["help"].as_str())) {
                let host = hosts
                    .iter()
                    .find(|it| advice.contains(&format!("on {}", it.name())))
                    .unwrap_or(asked);
                due.extend(commands(advice).into_iter().map(|it| (it.to_owned(), host)));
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

#[cfg(test)]
mod tests {
    #[test]
    fn commands_are_quoted_or_end_a_clause() {
        let advice = "run `quorate up`, or raise `workers`; to restart it now: quorate restart a --node b; if it is off: quorate fence confirm b";
        assert_eq!(
            super::commands(advice),
            ["quorate up", "quorate restart a --node b"]
        );
    }
}
