//! `quorate up --upgrade`: updates the packages on one drained host after the other.

pub(super) mod client;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::{hosts, members};
use crate::common::shared_disk;
use crate::file::Kind;
use crate::host::{cmd, sh};
use crate::services::{self, Event};
use crate::steps::status::Status;
use crate::steps::{Change, ChangeKind, Run, Step, Steps, in_turn, mark, refuse_unless};
use crate::{Error, Result};

const SCRIPTS: &str = include_str!("scripts.sh");

/// The mark of a host whose update has begun. It is in standby, or has not proved its services since.
const UNFINISHED: &str = "upgrade";

/// Packages whose version, up to this many parts, names a release. A change of that needs more than a rolling update.
const SERIES: [(&str, usize); 7] = [
    ("base-files", 1),
    ("mariadb", 2),
    ("mariadb-server", 2),
    ("mariadb-server-core", 2),
    ("python3-keystone", 1),
    ("python3-nova", 1),
    ("rabbitmq-server", 2),
];

/// The name, the installed version and the new version of a package.
type Update = [String; 3];

fn changes_series([name, old, new]: &Update) -> bool {
    let series = |version: &str, parts| {
        let version = version.split_once(':').map_or(version, |(_, rest)| rest);
        let numbers = version.split(|it: char| !it.is_ascii_digit());
        Vec::from_iter(numbers.take(parts).map(str::to_owned))
    };
    let mut all = SERIES.into_iter();
    all.any(|(package, parts)| package == name && series(old, parts) != series(new, parts))
}

fn updates(run: &Run<'_>, host: &str) -> Result<Vec<Update>> {
    let text = run.sh(host, &cmd!["list_updates"])?;
    let words = |line: &str| {
        Vec::from_iter(line.split(' ').map(str::to_owned))
            .try_into()
            .ok()
    };
    let all: Vec<Update> = text.lines().filter_map(words).collect();
    match all.iter().find(|it| changes_series(it)) {
        None => Ok(all),
        Some([name, old, new]) => Err(Error::diagnosed(
            format!("{name} would change from {old} to {new}, which is another release"),
            "correct the host's package sources; docs/guides/upgrades.md describes the move to another release",
        )),
    }
}

/// What a host needs, if anything.
fn needed(run: &Run<'_>, host: &str) -> Result<Option<Change>> {
    let all = updates(run, host)?;
    let stale = run.sh(host, &sh!(outdated_servers))?;
    let summary = match (all.len(), stale.trim()) {
        (0, "") => {
            return Ok(Change::unless(
                !run.is_marked(host, UNFINISHED)?,
                "finish it",
            ));
        }
        (0, stale) => format!(
            "restart {}, which is older than its package",
            stale.replace('\n', ", ")
        ),
        (1, _) => format!("update {}", all[0][0]),
        (count, _) => format!("update {count} packages"),
    };
    let lines = all
        .iter()
        .map(|[name, old, new]| format!("{name} {old} -> {new}\n"));
    Ok(Some(Change {
        kind: ChangeKind::Packages(all.len()),
        diff_of_existing: lines.clone().collect(),
        diff: lines.collect(),
        ..Change::to(summary)
    }))
}

pub fn refuse_if_unfinished(run: &Run<'_>, upgrades: bool) -> Result<()> {
    let host = run.marked(&run.all_hosts(), UNFINISHED)?;
    refuse_unless(
        host.is_none() || upgrades,
        format!(
            "the update of {} has not finished",
            host.unwrap_or_default()
        ),
        "continue it with `quorate up --upgrade`",
    )
}

/// Finishes the host at which an earlier run has stopped.
pub fn resume(run: &Run<'_>) -> Result<()> {
    match run.marked(&run.all_hosts(), UNFINISHED)? {
        Some(host) => run.perform(one(run, host)),
        None => Ok(()),
    }
}

/// The changes that [`steps`] would make.
pub fn plan(run: &Run<'_>) -> Result<Vec<Change>> {
    let missing = run
        .site
        .all_hosts()
        .into_iter()
        .find(|it| !run.seen.serves(it));
    if let Some(host) = missing
        && run.marked(&run.all_hosts(), UNFINISHED)?.is_none()
    {
        return Err(Error::diagnosed(
            format!("{host} is down or in standby, so the site cannot spare another host"),
            "`quorate status` shows how to bring it back",
        ));
    }
    run.preview(steps(run)?, false)
}

/// Refreshes the hosts' package lists, and returns the steps of their updates.
pub fn steps<'a>(run: &'a Run<'a>) -> Result<Steps<'a>> {
    let hosts = run.all_hosts();
    let is_due = run.each(&hosts, |host| {
        let step = Step::new(host, "package lists").hint("check the host's package sources");
        hosts::manage_packages(run, host, &cmd!["refresh_package_lists"])
            .and_then(|()| Ok(needed(run, host)?.is_some()))
            .map_err(|error| run.explain(&step, error))
    })?;
    let mut due = Vec::from_iter(hosts.iter().zip(is_due).filter(|it| it.1).map(|it| *it.0));
    if due.is_empty() {
        return Ok(Steps::default());
    }
    let servers = run.names(|role| !role.is_witness());
    let status = run.status(servers[0]).unwrap_or_default();
    let active = active_server(run, &status);
    // The host that clients need least shows a bad package first, and the database moves as seldom as it can.
    due.sort_by_key(|host| (servers.contains(host), Some(*host) == active));
    let backup = back_up(run, &servers, active, &due);
    let updates = in_turn(due.into_iter().map(|host| one(run, host)));
    Ok(in_turn([
        backup,
        updates,
        crate::steps::follow_up(|| warn_of_kernels(run)),
    ]))
}

fn warn_of_kernels(run: &Run<'_>) -> Result<()> {
    let hosts = run.all_hosts();
    for (host, kernel) in hosts
        .iter()
        .zip(run.each(&hosts, |it| run.sh(it, &sh!(waiting_kernel)))?)
    {
        if !kernel.is_empty() {
            run.warn(&format!(
                "{host} has not booted {}; run `quorate reboot {host}`",
                kernel.trim()
            ));
        }
    }
    Ok(())
}

/// The writer, or the server that has the shared disks.
fn active_server<'a>(run: &Run<'_>, status: &'a Status) -> Option<&'a str> {
    match run.site.kind() {
        Kind::Galera => status.writer(),
        _ => Some(&status.instances_of(shared_disk::DATABASE).first()?.node),
    }
}

/// Asks once for the whole update, and takes a backup.
fn back_up<'a>(
    run: &'a Run<'a>,
    servers: &[&'a str],
    active: Option<&str>,
    due: &[&str],
) -> Steps<'a> {
    let is_galera = matches!(run.site.kind(), Kind::Galera);
    let has_spare_data = |host: &&&str| (Some(**host) == active) != is_galera;
    let host = *servers.iter().find(has_spare_data).unwrap_or(&servers[0]);
    let mut question = format!("{} will be drained and updated", due.join(", then "));
    if !is_galera {
        question += "; clients are not served while the database moves";
    }
    let summary = match run.site.backup {
        Some(_) => "take one",
        None => {
            question += "; the site has no [backup], so none is taken first";
            "none, because the site has no [backup]"
        }
    };
    let is_done = Arc::new(AtomicBool::new(false));
    let was_done = is_done.clone();
    Step::new(host, "backup")
        .hint("`quorate database list` shows the state of the backups")
        .ensure(
            move || {
                Ok(Change::unless(was_done.load(Ordering::Relaxed), summary)
                    .map(|it| it.asking(question.clone())))
            },
            move || {
                is_done.store(true, Ordering::Relaxed);
                let backup = cmd!["quorate", "database", "backup"].quietly();
                (run.site.backup.as_ref()).map_or(Ok(()), |_| run.execute(host, &backup))
            },
        )
}

fn one<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let servers = run.names(|role| !role.is_witness());
    let lead = *servers.iter().find(|it| **it != host).unwrap_or(&host);
    let step = Step::new(host, "update")
        .log(cmd!["quorate", "status"])
        .hint("the other hosts were left as they are; correct the cause");
    let change = move || {
        let watch = client::Watch::start(run, lead)?;
        let updated = update(run, lead, host, &watch);
        watch.finish(host, updated)?;
        run.execute(host, &cmd!["unmark", UNFINISHED])
    };
    step.ensure(move || needed(run, host), change)
}

fn update(run: &Run<'_>, lead: &str, host: &str, watch: &client::Watch<'_>) -> Result<()> {
    // Only a whole site can spare a host.
    if !run.is_marked(host, UNFINISHED)? {
        members::verify(run, lead, &[])?;
    }
    members::spare(run, lead, host)?;
    run.execute(host, &mark(UNFINISHED))?;
    members::drain(run, lead, host)?;
    if let Err(error) = watch.check() {
        // The others do not serve without this host, which has not been changed yet.
        run.execute(lead, &cmd!["quorate", "online", host])?;
        return Err(error);
    }
    hosts::manage_packages(run, host, &cmd!["install_updates"])?;
    run.perform(hosts::autostart(run, host))?;
    run.execute(
        host,
        &sh!(runs_outdated_daemon).under(cmd!["mark_if", hosts::daemon().mark()]),
    )?;
    run.perform(members::reload_daemons(run, lead))?;
    (services::on(run.site, host).iter())
        .try_for_each(|it| it.on(run, lead, host, Event::Updated))?;
    watch.check()?;
    run.execute(lead, &cmd!["quorate", "online", host])?;
    (services::of(run.site).iter()).try_for_each(|it| it.on(run, lead, host, Event::Returned))?;
    members::verify(run, lead, &[])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    const STATUS: &str = r#"{"has_quorum": true, "is_maintenance": false, "blocked": [], "nodes": [], "resources": [], "failures": [],
        "moves": [], "running": [], "galera": [{"writer": "c1"}]}"#;

    fn all(run: &Run<'_>) -> Result<()> {
        run.perform(steps(run)?)
    }

    #[test]
    fn a_failed_installation_leaves_its_host_in_standby_and_the_others_untouched() {
        let hosts = Scripted::default()
            .on("list_updates", "haproxy 3.0.11-1 3.0.11-2\n")
            .on("--json status", STATUS)
            .on("holds quorate status", "yes")
            .on("client_report", "0 ok\n")
            .failing("t1: quietly install_updates", "dpkg failed");
        let error = all(&hosts.run(&inputs(&example()))).unwrap_err();
        assert!(error.message.starts_with("t1: "), "{error:?}");
        hosts.assert_order(&[
            "c2: quietly quorate database backup",
            "t1: mark upgrade",
            "standby t1",
            "install_updates",
            "stop_client",
        ]);
        assert_eq!(hosts.calls("standby").len(), 1);
        assert!(
            hosts.calls("quorate online").is_empty() && hosts.calls("unmark upgrade").is_empty()
        );
    }

    #[test]
    fn a_host_that_clients_cannot_do_without_returns_unchanged() {
        let hosts = Scripted::default()
            .on("list_updates", "haproxy 3.0.11-1 3.0.11-2\n")
            .on("--json status", STATUS)
            .on("holds quorate status", "yes")
            .on("client_report", "0 ok\n")
            .after("standby t1")
            .on("client_report", "99000 ok\n");
        all(&hosts.run(&inputs(&example()))).unwrap_err();
        hosts.assert_order(&["standby t1", "quorate online t1"]);
        assert!(hosts.calls("install_updates").is_empty());
    }

    #[test]
    fn tables_are_upgraded_without_the_drained_hosts_database() {
        let hosts = Scripted::default()
            .on("c2: with_input", "mysql://nova@{hostname}/nova_cell0")
            .failing("c1: with_input", "the server is stopped");
        let inputs = inputs(&example());
        let run = hosts.run(&inputs);
        for service in services::on(run.site, "c1") {
            service.on(&run, "c2", "c1", Event::Updated).unwrap();
        }
        hosts.assert_order(&[
            "c2: with_input",
            "c1: quietly as_user nova nova-manage db sync",
        ]);
    }

    #[test]
    fn another_release_is_refused_before_any_change() {
        for (update, is_refused) in [
            ("base-files 12.4+deb12u11 13.8+deb13u1", true),
            ("base-files 13.8 13.8+deb13u1", false),
            ("mariadb-server 1:10.11.14-0+deb12u2 1:11.8.3-0", true),
            ("mariadb-server 1:11.8.9+ds-0 1:11.8.10+ds-0", false),
            ("rabbitmq-server 4.0.5-6 4.1.0-1", true),
            ("libssl3 3.0.1 4.0.0", false),
        ] {
            let hosts = Scripted::default().on("list_updates", update);
            let found = updates(&hosts.run(&inputs(&example())), "c1");
            assert_eq!(found.is_err(), is_refused, "{update}");
        }
    }
}
