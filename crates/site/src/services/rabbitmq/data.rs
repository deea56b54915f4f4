//! The brokers' data directories.
//!
//! A member that starts without its data forms a cluster of its own, or votes in queues whose messages it has lost. So a link
//! outside the directory points to it, and the unit does not start while that link is broken.

use quorate_probe::settings::DATA_LINKS;

use super::members::{REPLICATED, node};
use super::steps::step;
use super::{DATA_DIRECTORY, HOME, SCRIPTS, unit};
use crate::Result;
use crate::common::rabbitmq::{PREPARED, UNIT};
use crate::host::{Script, cmd, sh};
use crate::steps::{Change, Run, Steps, mark, on_each};

pub fn link() -> String {
    format!("{DATA_LINKS}/{UNIT}")
}

/// Whether the host's data directory was set up for this site, and has not been lost since.
pub fn is_prepared(run: &Run<'_>, host: &str) -> Result<bool> {
    Ok(run.is_marked(host, PREPARED)? && !run.succeeds(host, &sh!(is_broken_link, link()))?)
}

/// A broker can keep running on deleted files.
pub fn stop_if_lost() -> Script {
    sh!(stop_broker_without_data, link(), UNIT)
}

/// A broker joins the others only with an empty data directory.
pub fn prepare<'a>(run: &'a Run<'a>) -> Steps<'a> {
    on_each(run.brokers(), |host| {
        let has_data = cmd!["has_content", DATA_DIRECTORY];
        let check = move || {
            let is_forgotten = run
                .seen
                .replicas
                .get(UNIT)
                .is_some_and(|it| it.voters.len() > 1 && !it.voters.contains(host))
                && !run.site.rabbitmq.is_mirrored()
                && run.succeeds(host, &has_data)?
                && !run.succeeds(host, &unit().is_running)?;
            if is_prepared(run, host)? && !is_forgotten {
                return Ok(None);
            }
            let question = run.succeeds(host, &has_data)?.then(|| {
                format!("{DATA_DIRECTORY} contains the data of a broker that is not a member; it will be moved to {DATA_DIRECTORY}.before-quorate.*")
            });
            Ok(Some(Change::to("prepare an empty broker").asking(question)))
        };
        step(host, "broker files").ensure(check, move || {
            let owner = ["-o", "rabbitmq", "-g", "rabbitmq", "-m", "750"];
            let script = stop_if_lost()
                .then(cmd!["set_aside", DATA_DIRECTORY])
                .then(cmd!["install", "-d", owner, HOME, "/var/log/rabbitmq"])
                .then(sh!(unlink_broker_data, link(), REPLICATED))
                .then(mark(PREPARED));
            run.execute(host, &script)
        })
    })
}

/// Creates the links, once the brokers have joined. The agent for mirrored queues empties its brokers on purpose.
pub fn protect<'a>(run: &'a Run<'a>) -> Steps<'a> {
    on_each(run.serving(run.brokers()), |host| {
        run.ensure_that(
            &step(host, "broker data"),
            &cmd!["test", "-L", link()],
            "require it at each start",
            &sh!(link_broker_data, link(), DATA_DIRECTORY, node(host)),
        )
    })
    .only_if(!run.site.rabbitmq.is_mirrored())
}
