//! Takes running resources away from Pacemaker without stopping them, and gives them back if the adoption fails.

mod compare;
mod undo;

pub use compare::Expected;
pub use undo::put_back;

use super::hosts::Facts;
use crate::Result;
use crate::host::{Script, cmd, sh};
use crate::steps::configuration::OWN_MAINTENANCE;
use crate::steps::{Change, Run, Step, Steps, in_turn, mark, on_each};

const SCRIPTS: &str = include_str!("scripts.sh");

/// In the order in which they are stopped. Pacemaker leaves everywhere before Corosync does anywhere, so that it never sees a node as
/// lost. At boot, the quorum device's unit would start Corosync.
const UNITS: [&str; 3] = ["pacemaker", "corosync-qdevice", "corosync"];

/// The file in which a host records its state before the adoption, one fact a line.
const BEFORE: &str = "before-adoption";

/// Waits until Pacemaker has nothing left to do.
fn settle() -> Script {
    cmd!["crm_resource", "--wait", "--timeout", "300s"]
}

fn query() -> Script {
    cmd!["cibadmin", "--query"]
}

/// The first host on which Pacemaker runs.
fn active_host<'a>(run: &Run<'a>) -> Result<Option<&'a str>> {
    let is_active = cmd!["systemctl", "-q", "is-active", "pacemaker"];
    run.first_where(&run.all_hosts(), &is_active)
}

/// Whether an adoption is about to begin, or was interrupted.
pub fn is_under_way(run: &Run<'_>) -> Result<bool> {
    Ok(active_host(run)?.is_some() || run.marked(&run.all_hosts(), OWN_MAINTENANCE)?.is_some())
}

/// Fails unless Pacemaker's configuration is the one that was imported.
pub fn inspect(run: &Run<'_>, lead: &str, facts: &[Facts], expected: &Expected<'_>) -> Result<()> {
    let (host, query) = match active_host(run)? {
        Some(host) => (host, query()),
        None if facts.iter().all(|host| host.cluster.is_none()) || is_under_way(run)? => (
            lead,
            cmd!["read_if_present", "/var/lib/pacemaker/cib/cib.xml"],
        ),
        None => return Ok(()),
    };
    run.once(&Step::new(host, "Pacemaker's configuration"), || {
        compare::compare(run, host, &query, expected)
    })
}

/// Puts Pacemaker in maintenance mode, then stops and disables it on every host.
pub fn release_resources<'a>(run: &'a Run<'a>, expected: Expected<'a>) -> Steps<'a> {
    let maintenance = Step::new(run.lead(), "Pacemaker's maintenance mode").choose(move || {
        let host = active_host(run)?;
        Ok(host.map_or_else(Steps::default, |host| {
            begin_maintenance(run, host, expected)
        }))
    });
    let stops = UNITS.map(|unit| {
        let (is_done, stop) = (
            sh!(is_stopped_and_disabled, unit),
            sh!(stop_pacemaker_unit, unit),
        );
        on_each(run.all_hosts(), |host| {
            run.ensure_that(
                &Step::new(host, unit).journal(&[unit]),
                &is_done,
                "stop and disable it",
                &stop,
            )
        })
    });
    in_turn([maintenance, in_turn(stops)])
}

fn begin_maintenance<'a>(run: &'a Run<'a>, host: &'a str, expected: Expected<'a>) -> Steps<'a> {
    let is_in_maintenance = move || run.succeeds(host, &sh!(is_pacemaker_in_maintenance));
    let check = move || {
        // Also after the change: until then, operators and agents could change the configuration.
        compare::compare(run, host, &query(), &expected)?;
        let is_done =
            is_in_maintenance()? && run.marked(&run.all_hosts(), OWN_MAINTENANCE)?.is_some();
        let question = "Pacemaker will be put in maintenance mode and disabled on all hosts; \
                        resources keep running, but are not recovered until Quorate has taken them over";
        Ok(Change::unless(is_done, "turn it on").map(|change| change.asking(question.to_owned())))
    };
    let step = Step::new(host, "Pacemaker's maintenance mode").journal(&["pacemaker"]);
    step.patience_s(0).ensure(check, move || {
        // The records of an interrupted run are from before it changed anything.
        let record = sh!(record_before_adoption, BEFORE, is_in_maintenance()?, UNITS);
        run.execute_on(&run.all_hosts(), &record)?;
        let turn_on = sh!(pacemaker_maintenance, "--update", "true");
        run.execute(host, &turn_on.then(settle()).then(mark(OWN_MAINTENANCE)))
    })
}

/// After this, Pacemaker is no longer put back.
pub fn forget() -> Script {
    cmd!["unmark", BEFORE]
}
