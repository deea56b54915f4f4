//! Forms the cluster, and keeps its members equal to the site's hosts.

use serde_json::Value;

use super::SCRIPTS;
use super::hosts::{Facts, daemon};
use crate::host::{Script, cmd, sh};
use crate::steps::{Change, Run, Step, items, require};
use crate::{Problem, Result};

fn start() -> Script {
    cmd!["systemctl", "-q", "enable", "--now", "quorate"]
}

fn remove(name: &str) -> Script {
    cmd!["quorate", "--yes", "remove", name]
}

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

fn node(run: &Run<'_>, lead: &str, name: &str) -> Result<Option<Value>> {
    let status = run.status(lead)?;
    Ok(items(&status["nodes"])
        .iter()
        .find(|node| node["name"] == name)
        .cloned())
}

pub fn form(run: &Run<'_>, lead: &str, facts: &[Facts]) -> Result<()> {
    let site = run.site;
    let step = |host, name| {
        let hint = "check that TCP port 5407 is open between all hosts on each heartbeat network";
        Step::new(host, name).journal(&["quorate"]).hint(hint)
    };
    let identity = |host: &Facts| {
        let mut options = vec!["--name".to_owned(), host.name.clone()];
        for link in &host.links {
            options.extend(["--address".to_owned(), link.to_string()]);
        }
        options
    };
    let is_configured = &cmd!["is_member"];
    let is_started = &cmd!["is_enabled_and_active", "quorate"];
    for host in facts.iter().filter(|host| host.name == lead) {
        let init = cmd![
            "quorate",
            "init",
            identity(host),
            "--cluster",
            site.name,
            "--detection-ms",
            site.detection_ms
        ];
        run.ensure_that(&step(lead, "cluster"), is_configured, "create it", &init)?;
    }
    for host in facts
        .iter()
        .filter(|host| host.cluster.is_some() || host.name == lead)
    {
        run.ensure_that(
            &step(&host.name, "daemon"),
            is_started,
            "start it",
            &start(),
        )?;
    }
    run.wait(&step(lead, "quorum"), || {
        require(
            run.status(lead)?["has_quorum"] == true,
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
                run.execute(lead, &remove(name))?;
            }
            let create = cmd!["quorate", "--json", "token", "create", "--expires", "10"];
            let token = run.json(lead, &create)?;
            let token = format!("{}\n", token["token"].as_str().unwrap_or_default());
            let witness = site.hosts[name].role.is_witness().then_some("--witness");
            let join = cmd!["quorate", "join", "-", identity(host), witness].with_input(&token);
            // One script: a member that has joined but does not run would be fenced.
            run.execute(name, &join.quietly().then(start()))
        })?;
    }
    Ok(())
}

/// Restarts each daemon whose executable `up` has replaced. Resources keep running.
pub fn reload_daemons(run: &Run<'_>, lead: &str) -> Result<()> {
    daemon().in_turn(run, "reload", |host| {
        run.execute(host, &sh!(reload_daemon))?;
        let step = Step::new(host, "daemon ready").journal(&["quorate"]);
        run.wait(&step.patience_s(60), || {
            let is_online = node(run, lead, host)?.is_some_and(|it| it["is_online"] == true);
            let has_quorum = run.status(host)?["has_quorum"] == true;
            require(is_online && has_quorum, "the node has not rejoined")
        })
    })
}

/// Removes the members that the site no longer lists.
fn remove_departed(run: &Run<'_>, lead: &str) -> Result<()> {
    let departed = || -> Result<Vec<String>> {
        let status = run.status(lead)?;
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
        || departed()?.iter().try_for_each(|name| run.execute(lead, &remove(name))),
    )
}

/// Waits until nothing needs attention.
pub fn verify(run: &Run<'_>, lead: &str) -> Result<()> {
    let step = Step::new(lead, "status")
        .log(cmd!["quorate", "status"])
        .hint("follow the advice of `quorate status`")
        .patience_s(60);
    run.wait(&step, || {
        let is_well = run.holds(lead, &cmd!["quorate", "status"])?;
        require(is_well, "the cluster needs attention")
    })
}
