//! Takes running resources away from Pacemaker without stopping them, and gives them back if the adoption fails.

mod compare;
mod undo;

pub use compare::Expected;
pub use undo::put_back;

use super::configuration::OWN_MAINTENANCE;
use super::hosts::Facts;
use super::step::{Change, Run, STATE, Step, mark};
use crate::Result;

/// In the order in which they are stopped. Pacemaker leaves everywhere before Corosync does anywhere, so that it never sees a node as
/// lost. At boot, the quorum device's unit would start Corosync.
const UNITS: [&str; 3] = ["pacemaker", "corosync-qdevice", "corosync"];

/// The file in which a host records its state before the adoption, one fact a line.
const BEFORE: &str = "before-adoption";

const IS_ACTIVE: &str = "systemctl -q is-active pacemaker";
const MAINTENANCE: &str = "crm_attribute --type crm_config --name maintenance-mode";

fn is_in_maintenance() -> String {
    format!("[ \"$({MAINTENANCE} --query --quiet)\" = true ]")
}

/// The first host on which Pacemaker runs.
fn active_host<'a>(run: &Run<'a>) -> Result<Option<&'a str>> {
    let all = run.site.all_hosts();
    let active = run.each(&all, |host| run.holds(host, IS_ACTIVE))?;
    Ok(active
        .iter()
        .position(|is_active| *is_active)
        .map(|index| all[index]))
}

/// Whether an adoption is about to begin, or was interrupted.
pub fn is_under_way(run: &Run<'_>) -> Result<bool> {
    Ok(active_host(run)?.is_some()
        || run
            .marked(&run.site.all_hosts(), OWN_MAINTENANCE)?
            .is_some())
}

/// Fails unless Pacemaker's configuration is the one that was imported.
pub fn inspect(run: &Run<'_>, lead: &str, facts: &[Facts], expected: &Expected<'_>) -> Result<()> {
    let (host, query) = match active_host(run)? {
        Some(host) => (host, "cibadmin --query"),
        None if facts.iter().all(|host| host.cluster.is_none()) || is_under_way(run)? => (
            lead,
            "cat /var/lib/pacemaker/cib/cib.xml 2>/dev/null || true",
        ),
        None => return Ok(()),
    };
    let check = || compare::compare(run, host, query, expected).map(|()| None);
    run.ensure(&Step::new(host, "Pacemaker's configuration"), check, || {
        Ok(())
    })
}

/// Puts Pacemaker in maintenance mode, then stops and disables it on every host.
pub fn release_resources(run: &Run<'_>, expected: &Expected<'_>) -> Result<()> {
    let all = run.site.all_hosts();
    if let Some(host) = active_host(run)? {
        let step = Step::new(host, "Pacemaker's maintenance mode").journal("pacemaker");
        let check = || {
            // Also after the change: until then, operators and agents could change the configuration.
            compare::compare(run, host, "cibadmin --query", expected)?;
            let is_done = run.holds(host, &is_in_maintenance())?
                && run.marked(&all, OWN_MAINTENANCE)?.is_some();
            let question = "Pacemaker will be put in maintenance mode and disabled on all hosts; \
                            resources keep running, but are not recovered until Quorate has taken them over";
            Ok(Change::unless(is_done, "turn it on")
                .map(|change| change.asking(question.to_owned())))
        };
        run.ensure(&step.patience_s(0), check, || {
            // The records of an interrupted run are from before it changed anything.
            let is_resumed = run.holds(host, &is_in_maintenance())?;
            run.each(&all, |host| run.execute(host, &record(is_resumed)))?;
            let script = format!(
                "{MAINTENANCE} --update true\ncrm_resource --wait --timeout 300s\n{}",
                mark(OWN_MAINTENANCE)
            );
            run.execute(host, &script)
        })?;
    }
    for unit in UNITS {
        run.each(&all, |host| {
            run.ensure_that(
                &Step::new(host, unit).journal(unit),
                &format!("! systemctl -q is-active {unit} && ! systemctl -q is-enabled {unit}"),
                "stop and disable it",
                &format!(
                    "if {IS_ACTIVE}; then {}; fi\nsystemctl -q disable --now {unit}",
                    is_in_maintenance()
                ),
            )
        })?;
    }
    Ok(())
}

/// Shell text that writes [`BEFORE`].
fn record(keeps_existing: bool) -> String {
    let (file, units) = (format!("{STATE}/{BEFORE}"), UNITS.join(" "));
    format!(
        r#"if {keeps_existing} && [ -e {file} ]; then exit; fi
install -d -m 700 {STATE}
{{
    for unit in {units}; do
        if systemctl -q is-active $unit; then echo active $unit; fi
        if systemctl -q is-enabled $unit 2>/dev/null; then echo enabled $unit; fi
    done
    if {IS_ACTIVE}; then echo "maintenance $({MAINTENANCE} --query --quiet 2>/dev/null || true)"; fi
    if [ -e /etc/quorate/node.toml ]; then echo member; fi
}} >{file}.new
sync {file}.new; mv {file}.new {file}; sync {STATE}"#
    )
}

/// Shell text after which Pacemaker is no longer put back.
pub fn forget() -> String {
    format!("rm -f {STATE}/{BEFORE}")
}
