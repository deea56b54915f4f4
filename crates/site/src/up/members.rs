//! Forms the cluster, and keeps its members equal to the site's hosts.

use std::time::Duration;

use quorate_problem::Code;

use super::SCRIPTS;
use super::hosts::{Facts, daemon};
use crate::host::{Script, cmd, sh};
use crate::services::{self, Event};
use crate::steps::status::{self, Serving};
use crate::steps::{
    Run, Step, Steps, configuration, follow_up, guard, in_turn, mark, on_each, poll, require,
};
use crate::{Error, Result};

/// The daemon's own default for a drain.
const DRAIN_S: u64 = 120;

pub fn step<'a>(host: &'a str, name: &str) -> Step<'a> {
    let hint = "check that TCP port 5407 is open between all hosts on each heartbeat network";
    Step::new(host, name).journal(&["quorate"]).hint(hint)
}

fn start() -> Script {
    cmd!["systemctl", "-q", "enable", "--now", "quorate"]
}

/// Gives a drain the longest stop timeout in addition, unless the operator has set `drain_s`.
fn lengthen_drain(run: &Run<'_>) -> Script {
    let all = super::generated_resources(run);
    let stops = all
        .iter()
        .flat_map(|it| &it.operations.list)
        .filter(|it| it.name == "stop");
    let longest_ms = stops
        .filter_map(|it| {
            quorate_model::times::milliseconds(&it.extra.iter().find(|it| it.0 == "timeout")?.1)
        })
        .max();
    Script::from_iter(longest_ms.map(|ms| sh!(set_drain_time, DRAIN_S, DRAIN_S + ms / 1000)))
}

/// The first server that is a member, or the first of a new site.
pub fn first_server<'a>(run: &Run<'_>, facts: &'a [Facts]) -> Result<&'a str> {
    let site = run.site;
    for host in facts {
        if let Some(other) = host.cluster.as_ref().filter(|name| **name != site.name) {
            return Err(Error::diagnosed(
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
        Error::diagnosed(
            "the only node that is left of the cluster is not a server",
            "save its configuration with `quorate backup`, and run `quorate leave --wipe` on it",
        )
    })
}

/// Records the marks that were deleted from hosts whose services work.
pub fn restore_marks<'a>(run: &'a Run<'a>) -> Steps<'a> {
    in_turn(run.seen.implied_marks.iter().map(|implied| {
        let step = Step::new(&implied.host, format!("record of the {}", implied.name));
        run.ensure_that(
            &step,
            &cmd!["is_marked", implied.name],
            "restore it",
            &mark(implied.name),
        )
    }))
}

fn identity(host: &Facts) -> Vec<String> {
    let addresses = host
        .links
        .iter()
        .flat_map(|it| ["--address".to_owned(), it.to_string()]);
    ["--name".to_owned(), host.name.clone()]
        .into_iter()
        .chain(addresses)
        .collect()
}

pub fn form<'a>(run: &'a Run<'a>, lead: &'a Facts) -> Steps<'a> {
    let (site, lengthen) = (run.site, lengthen_drain(run));
    let init = cmd![
        "quorate",
        "init",
        identity(lead),
        "--cluster",
        site.name,
        "--detection-ms",
        site.detection_ms
    ];
    let create = run.ensure_that(
        &step(&lead.name, "cluster"),
        &cmd!["is_member"],
        "create it",
        &init.then(lengthen.clone()),
    );
    let mut members = run.all_hosts();
    members.retain(|it| *it == lead.name || run.seen.is_member(it));
    let has_resources = lengthen != Script::default();
    let script = daemon().request().then(lengthen);
    let lengthen = on_each(members.clone(), |host| {
        let (step, is_done) = (step(host, "drain time"), sh!(has_other_drain_time, DRAIN_S));
        run.ensure_that(&step, &is_done, "let the database finish its stop", &script)
    });
    in_turn([
        create,
        lengthen.only_if(has_resources),
        start_daemons(run, &lead.name, members),
    ])
}

pub fn start_daemons<'a>(run: &'a Run<'a>, lead: &'a str, members: Vec<&'a str>) -> Steps<'a> {
    let is_started = cmd!["is_enabled_and_active", "quorate"];
    let has_quorum = move || require(run.status(lead)?.has_quorum, "the cluster has no quorum");
    in_turn([
        on_each(members, |host| {
            run.ensure_that(&step(host, "daemon"), &is_started, "start it", &start())
        }),
        follow_up(move || run.wait(&step(lead, "quorum"), has_quorum)),
    ])
}

pub fn join(run: &Run<'_>, lead: &str, host: &Facts) -> Result<()> {
    let name = host.name.as_str();
    let token = run.json(
        lead,
        &cmd!["quorate", "--json", "token", "create", "--expires", "10"],
    )?;
    let token = format!("{}\n", token["token"].as_str().unwrap_or_default());
    let witness = run.site.hosts[name]
        .role
        .is_witness()
        .then_some("--witness");
    let join = cmd!["quorate", "join", "-", identity(host), witness].with_input(&token);
    // One script: a member that has joined but does not run would be fenced.
    run.execute(
        name,
        &join.quietly().then(lengthen_drain(run)).then(start()),
    )?;
    poll(Duration::from_secs(30), || {
        require(run.status(lead)?.is_online(name), "it is not online")
    })
}

/// Waits until every service can do without a host.
pub fn spare(run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
    guard::wait_until_spare(run, lead, &services::replicated(run.site), host)?;
    services::of(run.site)
        .iter()
        .try_for_each(|service| service.on(run, lead, host, Event::Stopping))
}

/// Puts a host in standby, and waits until nothing runs there.
pub fn drain(run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
    run.execute(lead, &cmd!["quorate", "--yes", "standby", host].quietly())?;
    let step = Step::new(lead, format!("{host} drained")).log(cmd!["quorate", "status"]);
    run.wait(&step.patience_s(900), || {
        let status = run.status(lead)?;
        let left = status.instances().find(|instance| instance.node == host);
        let left = left.map(|instance| instance.id.as_str());
        require(
            left.is_none(),
            format!("{} is still active", left.unwrap_or_default()),
        )?;
        run.execute(lead, &configuration::settle())
    })
}

pub fn remove(run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
    // The fencing of a host that has just died may be in progress.
    poll(Duration::from_secs(60), || {
        if run.status(lead)?.node(host).is_some() {
            run.execute(lead, &cmd!["quorate", "--yes", "remove", host])?;
        }
        require(
            run.status(lead)?.node(host).is_none(),
            "it is still a member",
        )
    })?;
    let has_left = run.seen.members[host].is_online && !run.site.hosts.contains_key(host);
    if has_left
        && run
            .execute(host, &sh!(retire_host, host, run.site.name))
            .is_err()
    {
        run.warn(&format!("{host} was removed, but cannot be reached; run `systemctl disable --now quorate quorate-watch` there"));
    }
    Ok(())
}

/// Makes a former member ready to join.
pub fn reset(run: &Run<'_>, host: &str) -> Result<()> {
    if run.seen.copies.contains_key(host) {
        // Its services' data is then moved aside, as on a host that was never set up.
        let marks = [
            crate::common::galera::PREPARED,
            crate::common::rabbitmq::PREPARED,
        ];
        let forget = crate::host::Script::from_iter(marks.map(|name| cmd!["unmark", name]));
        run.execute(host, &forget.then(cmd!["touch", crate::steps::WAS_RESET]))?;
    }
    run.execute(
        host,
        &cmd!["systemctl", "-q", "disable", "--now", "quorate"]
            .then(cmd!["quorate", "--yes", "leave", "--wipe"].quietly()),
    )
}

/// Restarts each daemon whose executable `up` has replaced. Resources keep running.
pub fn reload_daemons<'a>(run: &'a Run<'a>, lead: &'a str) -> Steps<'a> {
    daemon().in_turn(run, "reload", move |host| {
        run.execute(host, &sh!(reload_daemon))?;
        let step = Step::new(host, "daemon ready").journal(&["quorate"]);
        run.wait(&step.patience_s(60), || {
            let is_online = run.status(lead)?.is_online(host);
            let has_quorum = run.status(host)?.has_quorum;
            require(is_online && has_quorum, "the node has not rejoined")
        })
    })
}

/// For a site that is known to lack redundancy: waits until clients are served.
pub fn verify_served(run: &Run<'_>, lead: &str) -> Result<()> {
    run.wait(
        &Step::new(lead, "status")
            .log(cmd!["quorate", "status"])
            .hint("follow the advice of `quorate status`")
            .patience_s(60),
        || {
            let mut services = run.status(lead)?.services.into_iter();
            let unserved = services
                .find(|it| it.state == Serving::NotServed && it.name != "backups")
                .map(|service| service.name);
            require(
                unserved.is_none(),
                format!("{} is not served", unserved.unwrap_or_default()),
            )
        },
    )
}

/// Problems with the database's content or its past. They last until an operator decides.
pub const DATA_PROBLEMS: &[Code] = &[
    Code::BackupLost,
    Code::ImportStopped,
    Code::OtherSiteUnreachable,
    Code::StandbyMissing,
    Code::StandbyStopped,
    Code::StandbyBehind,
    Code::StandbyDiffers,
    Code::StandbyUnproven,
    Code::TransactionsSaved,
    Code::GaleraAccountsDiffer,
    Code::GaleraSchemasDiffer,
    Code::GaleraTablesUnreadable,
    Code::GaleraNotReplicated,
    Code::GaleraEventsIdle,
    Code::GaleraDefinersMissing,
];

/// Waits until nothing needs attention. Problems with a `tolerated` code are only warnings.
pub fn verify(run: &Run<'_>, lead: &str, tolerated: &[Code]) -> Result<()> {
    let step = Step::new(lead, "status")
        .log(cmd!["quorate", "status"])
        .hint("follow the advice of `quorate status`")
        .patience_s(60);
    run.wait(&step, || {
        if run.succeeds(lead, &cmd!["quorate", "status"])? {
            return Ok(());
        }
        let status = run.status(lead)?;
        let text = |it: &status::Problem| format!("{}: {}", it.what, it.why);
        let (lasting, others): (Vec<_>, Vec<_>) = status
            .blocked
            .iter()
            .partition(|it| it.is_one_of(tolerated));
        require(
            others.is_empty() && !lasting.is_empty() && status.has_quorum,
            format!(
                "the cluster needs attention: {}",
                others.first().map(|it| text(it)).unwrap_or_default()
            ),
        )?;
        lasting
            .iter()
            .for_each(|it| run.warn(&format!("{}; see `quorate status`", text(it))));
        Ok(())
    })
}
