//! Forms the cluster, and keeps its members equal to the site's hosts.

use serde_json::Value;

use super::hosts::Facts;
use super::step::{Change, Run, Step, items, quietly, require};
use crate::{Problem, Result, quote};

const START: &str = "systemctl -q enable --now quorate";
const IS_STARTED: &str = "systemctl -q is-enabled quorate && systemctl -q is-active quorate";

/// The server on which commands for the whole cluster run: a member, if there is one.
pub fn lead<'a>(run: &Run<'_>, facts: &'a [Facts]) -> Result<&'a str> {
    let site = run.site;
    for host in facts {
        if let Some(other) = host.cluster.as_ref().filter(|name| **name != site.name) {
            return Err(Problem::failed(
                format!(
                    "{} belongs to the cluster `{other}`, not to `{}`",
                    host.name, site.name
                ),
                "correct `name` in the site file, or run `quorate leave` on that host",
            ));
        }
    }
    let servers = || {
        facts
            .iter()
            .filter(|host| !site.hosts[&host.name].role.is_witness())
    };
    let member = servers().find(|host| host.cluster.is_some());
    let is_new = facts.iter().all(|host| host.cluster.is_none());
    let lead = member.or(servers().next().filter(|_| is_new));
    lead.map(|host| host.name.as_str()).ok_or_else(|| {
        Problem::failed(
            "only a witness is left of the cluster",
            "save its configuration with `quorate backup`, and run `quorate leave --wipe` on it",
        )
    })
}

/// The output of `quorate status`, which exits with 6 when something needs attention.
pub fn status(run: &Run<'_>, host: &str) -> Result<Value> {
    run.json(host, "quorate --json status || [ $? = 6 ]")
}

fn node(run: &Run<'_>, lead: &str, name: &str) -> Result<Option<Value>> {
    let status = status(run, lead)?;
    Ok(items(&status["nodes"])
        .iter()
        .find(|node| node["name"] == name)
        .cloned())
}

pub fn form(run: &Run<'_>, lead: &str, facts: &[Facts]) -> Result<()> {
    let site = run.site;
    let step = |host, name| {
        let hint = "check that TCP port 5407 is open between all hosts on each heartbeat network";
        Step::new(host, name).journal("quorate").hint(hint)
    };
    let identity = |host: &Facts| {
        let links: String = host
            .links
            .iter()
            .map(|link| format!(" --address {link}"))
            .collect();
        format!("--name {}{links}", host.name)
    };
    let is_configured = "[ -e /etc/quorate/node.toml ]";
    for host in facts.iter().filter(|host| host.name == lead) {
        let init = format!(
            "quorate init {} --cluster {} --detection-ms {}",
            identity(host),
            site.name,
            site.detection_ms
        );
        run.ensure_that(&step(lead, "cluster"), is_configured, "create it", &init)?;
    }
    for host in facts
        .iter()
        .filter(|host| host.cluster.is_some() || host.name == lead)
    {
        run.ensure_that(&step(&host.name, "daemon"), IS_STARTED, "start it", START)?;
    }
    run.wait(&step(lead, "quorum"), || {
        require(
            status(run, lead)?["has_quorum"] == true,
            "the cluster has no quorum",
        )
    })?;
    remove_departed(run, lead)?;
    for host in facts
        .iter()
        .filter(|host| host.cluster.is_none() && host.name != lead)
    {
        let name = host.name.as_str();
        let check = || {
            let Some(node) = node(run, lead, name)? else {
                return Ok(Some(Change::to("join the cluster")));
            };
            if run.holds(name, is_configured)? {
                return Ok(Change::unless(
                    node["is_online"] == true,
                    "start the daemon",
                ));
            }
            let question = "a member of this name exists, but this host does not have its state; it will be removed and join again";
            Ok(Some(
                Change::to("replace the member").asking(question.to_owned()),
            ))
        };
        run.ensure(&step(name, "member"), check, || {
            if node(run, lead, name)?.is_some() {
                run.execute(lead, &format!("quorate --yes remove {name}"))?;
            }
            let token = run.json(lead, "quorate --json token create --expires 10")?;
            let token = quote::shell(token["token"].as_str().unwrap_or_default());
            let witness = if site.hosts[name].role.is_witness() {
                " --witness"
            } else {
                ""
            };
            // One script: a member that has joined but does not run would be fenced.
            let join = format!("echo {token} | quorate join - {}{witness}", identity(host));
            run.execute(name, &format!("{}\n{START}", quietly(&join)))
        })?;
    }
    Ok(())
}

/// Removes the members that the site no longer lists.
fn remove_departed(run: &Run<'_>, lead: &str) -> Result<()> {
    let departed = || -> Result<Vec<String>> {
        let status = status(run, lead)?;
        let names = items(&status["nodes"])
            .iter()
            .filter_map(|node| node["name"].as_str());
        let unlisted = names.filter(|name| !run.site.hosts.contains_key(*name));
        Ok(unlisted.map(str::to_owned).collect())
    };
    let hint =
        "put a running node in standby; confirm a dead one with `quorate fence confirm NODE`";
    run.ensure(
        &Step::new(lead, "former members").hint(hint),
        || {
            let names = departed()?.join(", ");
            let question = format!("these members are not in the site file and will be removed from the cluster: {names}");
            Ok(Change::unless(names.is_empty(), &format!("remove {names}")).map(|c| c.asking(question)))
        },
        || {
            let remove = |name: &String| run.execute(lead, &format!("quorate --yes remove {}", quote::shell(name)));
            departed()?.iter().try_for_each(remove)
        },
    )
}

/// Waits until nothing needs attention.
pub fn verify(run: &Run<'_>, lead: &str) -> Result<()> {
    let step = Step::new(lead, "status")
        .log("quorate status")
        .hint("follow the advice of `quorate status`")
        .patience_s(60);
    run.wait(&step, || {
        let is_well = run.holds(lead, "quorate status")?;
        require(is_well, "the cluster needs attention")
    })
}
