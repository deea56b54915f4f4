//! Changes the list of Galera servers without an outage.
//!
//! The list is a parameter of the agent, so a change would restart all servers at once. Each server therefore keeps the list that it runs
//! with, by a rule in the configuration, until it is its turn to restart.

use super::step::{Run, STATE};
use super::{configuration, database, restart};
use crate::render::{Part, group_address, names};
use crate::{Result, quote};

/// The file in which a controller has the list that its server runs with.
const RECORD: &str = "galera.group";

/// Shell text that records the site's list.
pub fn record(run: &Run<'_>) -> String {
    let (list, file) = (group_address(run.site, ""), format!("{STATE}/{RECORD}"));
    format!(
        "install -d -m 700 {STATE}; printf %s {list} >{file}.new; sync {file}.new; mv {file}.new {file}"
    )
}

/// The host's list, if that is not the site's.
fn earlier_list(run: &Run<'_>, host: &str) -> Result<Option<String>> {
    let list = run.sh(host, &format!("cat {STATE}/{RECORD} 2>/dev/null || true"))?;
    Ok(Some(list).filter(|list| !list.is_empty() && *list != group_address(run.site, "")))
}

/// The configuration with a rule for each server that has an earlier list.
pub fn with_earlier_lists(run: &Run<'_>, part: &Part) -> Result<Part> {
    let rule = |host: &str| {
        let list = earlier_list(run, host)?.map(|list| quote::double(&list));
        Ok(list.map(|list| {
            format!("    params 1: rule #uname eq {host} wsrep_cluster_address={list} \\\n")
        }))
    };
    let rules: String = run
        .each(&run.site.controllers(), rule)?
        .into_iter()
        .flatten()
        .collect();
    let first_line = format!("primitive {} ocf:heartbeat:galera \\\n", names::GALERA);
    let text = part
        .text
        .replacen(&first_line, &format!("{first_line}{rules}"), 1);
    Ok(Part { text, ..*part })
}

/// Restarts each server whose files have changed. They contain the list too.
pub fn restart_in_turn(run: &Run<'_>, lead: &str, part: &Part) -> Result<()> {
    restart::in_turn_by(run, names::GALERA, &|host| {
        if earlier_list(run, host)?.is_some() {
            run.execute(host, &record(run))?;
            configuration::apply(run, lead, &with_earlier_lists(run, part)?)?;
            run.execute(lead, configuration::SETTLE)?;
        } else {
            restart::by_cluster(run, lead, names::GALERA, host)?;
        }
        database::wait_for_all(run)
    })
}
