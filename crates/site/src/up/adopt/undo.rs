//! Gives the resources back to Pacemaker after a failed adoption.
//!
//! Safety before availability: Pacemaker leaves maintenance only after Quorate has stopped on every host.

use std::time::Duration;

use quorate_model::truth::is_true;
use quorate_model::{crm, drbd};

use super::{BEFORE, Expected, SCRIPTS, UNITS, forget, settle};
use crate::host::{STATE, cmd, sh};
use crate::steps::configuration::OWN_MAINTENANCE;
use crate::steps::{Change, Run, Step, poll, require};
use crate::{Error, Result};

/// How long the operations that Quorate has begun may take.
const OPERATIONS_TIMEOUT: Duration = Duration::from_secs(300);

const GUIDE: &str = "see \"If the adoption fails\" in docs/guides/migrating.md";

/// What a host recorded before the adoption.
struct Before<'a> {
    host: &'a str,
    lines: String,
}

impl Before<'_> {
    fn has(&self, fact: &str) -> bool {
        self.lines.lines().any(|line| line == fact)
    }

    fn ran_pacemaker(&self) -> bool {
        self.has("active pacemaker")
    }
}

/// Undoes the adoption as far as that is safe, and adds the outcome to the problem that ended it.
pub fn put_back(run: &Run<'_>, expected: &Expected<'_>, error: Error) -> Error {
    let read = cmd!["read_state", BEFORE];
    let (mut reached, mut unreachable) = (Vec::new(), Vec::new());
    for host in run.all_hosts() {
        match run.sh(host, &read) {
            Ok(lines) => reached.push(Before { host, lines }),
            Err(_) => unreachable.push(host),
        }
    }
    if !reached.iter().any(Before::ran_pacemaker) {
        return error;
    }
    let remedy = &error.help;
    let (outcome, help) = match restore(run, expected, &reached, &unreachable) {
        Ok(()) => (
            "The adoption was undone: Pacemaker is back as it was.".to_owned(),
            format!("{remedy}, then run `quorate up --adopt` again"),
        ),
        Err(failure) => (
            format!(
                "The adoption could not be undone completely, so failed resources may not be recovered: {}",
                failure.message
            ),
            format!(
                "{remedy}, then run `quorate up --adopt` again to complete it; to go back by hand, {GUIDE}"
            ),
        ),
    };
    Error {
        kind: error.kind,
        message: format!("{}\n{outcome}", error.message),
        help,
        rerun: None,
    }
}

fn restore(
    run: &Run<'_>,
    expected: &Expected<'_>,
    reached: &[Before<'_>],
    unreachable: &[&str],
) -> Result<()> {
    let hosts = Vec::from_iter(reached.iter().map(|it| it.host));
    let of = |host: &str| reached.iter().find(|it| it.host == host);
    let had = |host: &str, fact: &str| of(host).is_some_and(|it| it.has(fact));
    let missing = format!("cannot reach {}", unreachable.join(", "));
    let new_barrier = freeze_quorate(run, expected, &hosts, || {
        require(
            unreachable.is_empty(),
            format!("{missing}; Quorate keeps managing the resources"),
        )
    })?;
    run.each(&hosts, |host| {
        run.perform(run.ensure_that(
            &Step::new(host, "undo: quorate").journal(&["quorate"]),
            &sh!(has_quorate_stopped),
            "stop and disable it",
            &cmd!["systemctl", "-q", "disable", "--now", "quorate"],
        ))
    })?;
    if run.site.sbd {
        // Pacemaker's own SBD needs the watchdog.
        run.execute_on(&hosts, &sh!(stop_own_sbd))?;
    }
    for unit in UNITS.iter().rev() {
        run.each(&hosts, |host| {
            let wanted = [("enabled", "enable"), ("active", "start")].into_iter();
            let wanted =
                Vec::from_iter(wanted.filter(|(state, _)| had(host, &format!("{state} {unit}"))));
            if wanted.is_empty() {
                return Ok(());
            }
            let (states, verbs): (Vec<_>, Vec<_>) = wanted.into_iter().unzip();
            let commands = verbs.iter().map(|verb| cmd!["systemctl", "-q", verb, unit]);
            run.perform(run.ensure_that(
                &Step::new(host, format!("undo: {unit}")).journal(&[unit]),
                &sh!(has_states, unit, states),
                "start it again",
                &commands.collect(),
            ))
        })?;
    }
    let stays = "Pacemaker runs, but stays in maintenance mode";
    require(
        unreachable.is_empty(),
        format!("{missing}, where Quorate may be running. {stays}"),
    )?;
    if let Some(id) = new_barrier {
        let message = format!("DRBD's handler has placed `{id}`, which Pacemaker lacks. {stays}");
        return Err(Error::failed(message));
    }
    // Before Pacemaker takes over: a later `up` must not find a cluster with the same resources.
    run.each(&hosts, |host| match had(host, "member") {
        true => Ok(()),
        false => run.execute(host, &sh!(wipe_membership)),
    })?;
    end_maintenance(run, reached)
        .map_err(|it| Error::failed(format!("{}\n{stays}", it.message)))?;
    let clean = cmd!["unmark", OWN_MAINTENANCE].then(forget());
    run.execute_on(&hosts, &clean.then(cmd!["sync", STATE]))
}

/// Puts Quorate in maintenance if it manages resources and `may_change` agrees, so that stopping it stops none of them.
///
/// Returns a constraint that DRBD's handler has placed since the import.
fn freeze_quorate(
    run: &Run<'_>,
    expected: &Expected<'_>,
    hosts: &[&str],
    may_change: impl Fn() -> Result<()> + Sync,
) -> Result<Option<String>> {
    let wanted = crm::parse(expected.wanted).0.into_configuration();
    let mut new_barrier = None;
    for host in hosts {
        if !run.succeeds(host, &cmd!["systemctl", "-q", "is-active", "quorate"])? {
            continue;
        }
        let show = || {
            Ok(crm::parse(&run.sh(host, &cmd!["quorate", "show"])?)
                .0
                .into_configuration())
        };
        let check = || {
            let live: quorate_model::cib::Configuration = show()?;
            let is_frozen = live
                .option("maintenance-mode")
                .is_some_and(|it| is_true(it.value));
            Ok(Change::unless(
                is_frozen || live.resources.is_empty(),
                "turn it on",
            ))
        };
        let step = Step::new(host, "undo: Quorate's maintenance").journal(&["quorate"]);
        run.perform(step.ensure(check, || {
            may_change()?;
            run.execute(host, &cmd!["quorate", "--yes", "maintenance", "on"])?;
            run.each(hosts, |host| {
                poll(OPERATIONS_TIMEOUT, || is_quiet(run, host))
            })
            .map(drop)
        }))?;
        let live = show()?;
        let mut new =
            drbd::barriers(&live).filter(|it| drbd::barriers(&wanted).all(|known| known != *it));
        new_barrier = new_barrier.or(new.next().map(|it| it.id.clone()));
    }
    Ok(new_barrier)
}

/// Fails while the host's daemon reports an operation that changes a resource.
///
/// `crm_resource --wait` would also wait for a first monitor that the maintenance has held back.
fn is_quiet(run: &Run<'_>, host: &str) -> Result<()> {
    if !run.succeeds(host, &cmd!["systemctl", "-q", "is-active", "quorate"])? {
        return Ok(());
    }
    let status = run.status(host)?;
    require(
        status.is_maintenance
            && status
                .instances()
                .all(|instance| instance.pending.is_none())
            && status.running.iter().all(|key| key.contains("_monitor_")),
        "a resource is still being started or stopped",
    )
}

/// Pacemaker would fence a node that has not rejoined by then.
fn end_maintenance(run: &Run<'_>, all: &[Before<'_>]) -> Result<()> {
    let members = Vec::from_iter(all.iter().filter(|it| it.ran_pacemaker()));
    let has_joined = sh!(has_pacemaker_joined, members.len());
    run.each(&Vec::from_iter(members.iter().map(|it| it.host)), |host| {
        let step = Step::new(host, "undo: Pacemaker rejoined").journal(&["pacemaker"]);
        run.wait(&step.patience_s(300), || {
            require(
                run.succeeds(host, &has_joined)?,
                "it has not joined a partition with quorum",
            )
        })
    })?;
    let first = members[0];
    let mut lines = first.lines.lines();
    let former = lines
        .find_map(|line| line.strip_prefix("maintenance "))
        .unwrap_or_default();
    let is_server = |it: &&Before<'_>| !run.site.hosts[it.host].role.is_witness();
    let absent = all.iter().filter(is_server).find(|it| !it.ran_pacemaker());
    if let Some(absent) = absent.filter(|_| !is_true(former)) {
        let message = format!(
            "Pacemaker is stopped on {}, and would fence that node",
            absent.host
        );
        return Err(Error::failed(message));
    }
    let restore = match former {
        "" => sh!(pacemaker_maintenance, "--delete"),
        _ => sh!(pacemaker_maintenance, "--update", former),
    };
    run.perform(run.ensure_that(
        &Step::new(first.host, "undo: Pacemaker's maintenance").journal(&["pacemaker"]),
        &sh!(has_maintenance_value, former),
        "end it",
        &settle().then(restore),
    ))
}
