//! Takes running resources away from Pacemaker without stopping them.

use std::collections::BTreeSet;

use quorate_model::cib::Configuration;
use quorate_model::{crm, xml};

use super::configuration::OWN_MAINTENANCE;
use super::step::{Change, Run, Step, mark, require};
use crate::{Problem, Result};

const IS_ACTIVE: &str = "systemctl -q is-active pacemaker";
const IS_IN_MAINTENANCE: &str =
    "[ \"$(crm_attribute --type crm_config --name maintenance-mode --query --quiet)\" = true ]";

/// Puts Pacemaker in maintenance mode, then stops and disables it on every host.
pub fn release_resources(run: &Run<'_>, wanted: &str) -> Result<()> {
    let all = run.site.all_hosts();
    let active = run.each(&all, |host| run.holds(host, IS_ACTIVE))?;
    if let Some(index) = active.iter().position(|is_active| *is_active) {
        let host = all[index];
        let step = Step::new(host, "Pacemaker's maintenance mode").journal("pacemaker");
        let check = || {
            compare(run, host, wanted)?;
            let is_done =
                run.holds(host, IS_IN_MAINTENANCE)? && run.is_marked(host, OWN_MAINTENANCE)?;
            let question = "Pacemaker will be put in maintenance mode and disabled on all hosts; \
                            resources keep running, but are not recovered until Quorate has taken them over";
            Ok(Change::unless(is_done, "turn it on")
                .map(|change| change.asking(question.to_owned())))
        };
        run.ensure(&step, check, || {
            let script = format!(
                "crm_attribute --type crm_config --name maintenance-mode --update true\ncrm_resource --wait --timeout 300s\n{}",
                mark(OWN_MAINTENANCE)
            );
            run.execute(host, &script)
        })?;
    }
    // Pacemaker leaves everywhere before Corosync does anywhere, so that it never sees a node as lost.
    for unit in ["pacemaker", "corosync"] {
        run.each(&all, |host| {
            run.ensure_that(
                &Step::new(host, unit).journal(unit),
                &format!("! systemctl -q is-active {unit} && ! systemctl -q is-enabled {unit}"),
                "stop and disable it",
                &format!("if {IS_ACTIVE}; then {IS_IN_MAINTENANCE}; fi\nsystemctl -q disable --now {unit}"),
            )
        })?;
    }
    Ok(())
}

/// A node or resource that Quorate does not know would keep running unmanaged, and could then be started a second time.
fn compare(run: &Run<'_>, host: &str, wanted: &str) -> Result<()> {
    let text = run.sh(host, "cibadmin --query")?;
    let (cib, _) = xml::import(&text).map_err(|error| Problem::failed(error.to_string(), ""))?;
    let ids = |configuration: &Configuration| -> BTreeSet<String> {
        configuration.primitives().map(|p| p.id.clone()).collect()
    };
    let known = ids(crm::parse(wanted).0.configuration());
    let is_service = |id: &&String| {
        let mut primitives = cib.configuration.primitives();
        primitives.any(|p| p.id == **id && p.class.as_deref() != Some("stonith"))
    };
    let running = ids(&cib.configuration);
    let mut unknown: Vec<&str> = running
        .difference(&known)
        .filter(is_service)
        .map(|id| &**id)
        .collect();
    let nodes = cib
        .configuration
        .nodes
        .iter()
        .map(|node| node.uname.as_str());
    unknown.extend(nodes.filter(|name| !run.site.hosts.contains_key(*name)));
    let message = format!(
        "Pacemaker has nodes or resources that the site lacks: {}",
        unknown.join(", ")
    );
    require(unknown.is_empty(), message).map_err(|problem| {
        Problem::failed(
            problem.message,
            "repeat `quorate import`, or remove them from Pacemaker",
        )
    })
}
