//! Restarts services whose files have changed, one host at a time.

use std::collections::BTreeSet;
use std::time::Duration;

use super::members::status;
use super::step::{Change, Run, STATE, Step, items, mark, poll, require};
use crate::Result;
use crate::render::{ADMIN_SOCKET, names, units_of};

/// How long clients get to finish with a server before it restarts. Connection pools never close their idle connections.
const DRAIN: Duration = Duration::from_secs(5);

fn is_running(unit: &str) -> String {
    match unit {
        names::GALERA => "pidof mariadbd mysqld >/dev/null".into(),
        // On a new host it is the package's own server, which `up` stops.
        names::DATABASE => {
            "[ -e /etc/quorate/node.toml ] && pidof mariadbd mysqld >/dev/null".into()
        }
        names::BROKER => "pidof beam.smp >/dev/null".into(),
        unit => format!("systemctl -q is-active {unit}"),
    }
}

/// Shell text that marks a service for a restart, if it runs.
pub fn request(unit: &str) -> String {
    format!(
        "if {}; then {}; fi\n",
        is_running(unit),
        mark(&format!("restart.{unit}"))
    )
}

/// With `--plan`, nothing is marked on the hosts.
pub fn note_planned(run: &Run<'_>, host: &str, units: BTreeSet<&String>) -> Result<()> {
    for unit in units {
        if run.holds(host, &is_running(unit))?
            && let Ok(mut planned) = run.planned_restarts.lock()
        {
            planned.push((host.to_owned(), unit.clone()));
        }
    }
    Ok(())
}

/// Has the cluster restart a service on one host, if it runs there.
fn by_cluster(run: &Run<'_>, lead: &str, unit: &str, host: &str) -> Result<()> {
    if !run.holds(host, &is_running(unit))? {
        return Ok(());
    }
    let report = "quorate --json galera report || [ $? = 6 ]";
    if unit == names::GALERA && run.json(lead, report)?["writer"] == host {
        run.execute(lead, "quorate galera switchover")?;
    }
    run.execute(lead, &format!("quorate --yes restart {unit} --node {host}"))
}

fn is_requested(run: &Run<'_>, host: &str, unit: &str) -> Result<bool> {
    let planned = run.planned_restarts.lock();
    let is_planned = planned.is_ok_and(|all| all.iter().any(|(h, u)| h == host && u == unit));
    Ok(is_planned || run.is_marked(host, &format!("restart.{unit}"))?)
}

/// Restarts a resource that runs on one server, if it is marked. Returns whether it was.
pub fn once(run: &Run<'_>, lead: &str, resource: &str) -> Result<bool> {
    let servers = run.site.servers();
    let is_needed = || {
        Ok(run
            .each(&servers, |host| is_requested(run, host, resource))?
            .contains(&true))
    };
    let was_needed = is_needed()?;
    let step = Step::new(lead, format!("restart {resource}"))
        .log(format!("quorate explain {resource}"))
        .hint("correct the setting in the site file");
    let question = "the database will restart, and clients are not served meanwhile";
    let check = || {
        Ok(Change::unless(!is_needed()?, "its files have changed")
            .map(|it| it.asking(question.to_owned())))
    };
    run.ensure(&step, check, || {
        run.execute(lead, &format!("quorate --yes restart {resource}"))?;
        run.each(&servers, |host| {
            run.execute(host, &format!("rm -f {STATE}/restart.{resource}"))
        })
        .map(drop)
    })?;
    Ok(was_needed)
}

/// Restarts a service on each host where it is marked, while HAProxy sends no clients there. `wait_ready` follows each restart.
pub fn in_turn(
    run: &Run<'_>,
    lead: &str,
    unit: &str,
    wait_ready: &dyn Fn(&str) -> Result<()>,
) -> Result<()> {
    let name = format!("restart.{unit}");
    let is_needed = |host: &str| is_requested(run, host, unit);
    let all = run.site.brokers();
    let needed = run.each(&all, is_needed)?;
    for (host, _) in all
        .into_iter()
        .zip(needed)
        .filter(|(_, is_needed)| *is_needed)
    {
        let verb = if unit == names::PROXY {
            "reload"
        } else {
            "restart"
        };
        let step = Step::new(host, format!("{verb} {unit}"))
            .log(format!("quorate explain {unit}"))
            .hint("correct the setting in the site file");
        let check = || Ok(Change::unless(!is_needed(host)?, "its files have changed"));
        run.ensure(&step, check, || {
            if unit == names::PROXY {
                run.execute(
                    host,
                    &format!("if {}; then systemctl reload {unit}; fi", is_running(unit)),
                )?;
            } else {
                drain(run, host, unit)?;
                let restarted = by_cluster(run, lead, unit, host).and_then(|()| wait_ready(host));
                undrain(run, host, unit)?;
                restarted?;
            }
            run.execute(host, &format!("rm {STATE}/{name}"))
        })?;
    }
    Ok(())
}

/// HAProxy's name for the servers of a unit, if it is an API.
fn backend(run: &Run<'_>, unit: &str) -> Option<&'static str> {
    let mut recipes = run.site.running_services().into_iter();
    recipes
        .find(|recipe| units_of(run.site, recipe)[0] == unit)
        .map(|recipe| recipe.api_unit)
}

/// Sends commands to every running HAProxy, and returns their answers.
fn tell_proxies(run: &Run<'_>, commands: &str) -> Result<Vec<String>> {
    let script = format!(
        "if {}; then echo '{commands}' | socat - {ADMIN_SOCKET}; fi",
        is_running(names::PROXY)
    );
    run.each(&run.site.controllers(), |host| run.sh(host, &script))
}

/// One column of a server's line in each answer to `show stat`.
fn statistics(answers: &[String], backend: &str, host: &str, column: usize) -> Vec<String> {
    let start = format!("{backend},{host},");
    let lines = answers
        .iter()
        .flat_map(|answer| answer.lines())
        .filter(|line| line.starts_with(&start));
    lines
        .filter_map(|line| line.split(',').nth(column))
        .map(str::to_owned)
        .collect()
}

const SESSIONS_COLUMN: usize = 4;
const STATUS_COLUMN: usize = 17;

/// Checks that every HAProxy sends clients to the host. `BACKEND` stands for any host.
pub fn is_served(run: &Run<'_>, backend: &str, host: &str) -> Result<()> {
    let states = statistics(
        &tell_proxies(run, "show stat")?,
        backend,
        host,
        STATUS_COLUMN,
    );
    let is_up = !states.is_empty() && states.iter().all(|state| state == "UP");
    require(
        is_up,
        format!(
            "HAProxy reports {backend} on {host} as {}",
            states.join(", ")
        ),
    )
}

fn drain(run: &Run<'_>, host: &str, unit: &str) -> Result<()> {
    let Some(backend) = backend(run, unit) else {
        return Ok(());
    };
    tell_proxies(run, &format!("set server {backend}/{host} state drain"))?;
    let is_idle = || {
        let sessions = statistics(
            &tell_proxies(run, "show stat")?,
            backend,
            host,
            SESSIONS_COLUMN,
        );
        require(sessions.iter().all(|count| count == "0"), "")
    };
    let _ = poll(DRAIN, is_idle);
    Ok(())
}

fn undrain(run: &Run<'_>, host: &str, unit: &str) -> Result<()> {
    let Some(backend) = backend(run, unit) else {
        return Ok(());
    };
    tell_proxies(run, &format!("set server {backend}/{host} state ready"))?;
    poll(Duration::from_secs(30), || is_served(run, backend, host))
}

/// Lets the cluster try again at once where a start of one of the site's services has failed, instead of after the failure timeout.
pub fn retry_failed(run: &Run<'_>, lead: &str) -> Result<()> {
    let services = run.site.running_services().into_iter();
    let mut own: Vec<String> = services
        .flat_map(|recipe| units_of(run.site, recipe))
        .collect();
    own.extend(names::ALL.map(String::from));
    let failed = || -> Result<Vec<(String, String)>> {
        let status = status(run, lead)?;
        let failed_start = |failure: &serde_json::Value| {
            let text = |key: &str| failure[key].as_str().unwrap_or_default().to_owned();
            let is_start = ["start", "promote"].contains(&text("operation").as_str());
            (is_start && own.contains(&text("resource"))).then(|| (text("resource"), text("node")))
        };
        Ok(items(&status["failures"])
            .iter()
            .filter_map(failed_start)
            .collect())
    };
    run.ensure(
        &Step::new(lead, "failed starts").log("quorate status"),
        || {
            let names = Vec::from_iter(
                failed()?
                    .iter()
                    .map(|(name, node)| format!("{name} on {node}")),
            );
            Ok(Change::unless(
                names.is_empty(),
                &format!("retry {}", names.join(", ")),
            ))
        },
        || {
            failed()?.iter().try_for_each(|(name, node)| {
                run.execute(
                    lead,
                    &format!(
                        "quorate cleanup {name} --node {}",
                        crate::quote::shell(node)
                    ),
                )
            })
        },
    )
}
