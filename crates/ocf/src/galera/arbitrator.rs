//! Runs `garbd` while the servers have a primary component.

use std::convert::Infallible;
use std::process::Command;
use std::time::Duration;

use quorate_galera::Phase;

use super::supervisor::Supervisor;
use crate::call::Outcome;

/// How long a process without data gets to leave the group.
pub const LEAVE_LIMIT: Duration = Duration::from_secs(3);

/// `garbd` cannot be told to empty its eviction list, so its entries expire. With its default keepalive
/// period, a change of members often takes a second longer. It has no directory for a saved view.
const OPTIONS: &str = "evs.view_forget_timeout=PT1S;evs.keepalive_period=PT0.1S;pc.recovery=false";
/// That timeout, and the period in which `garbd` checks it.
pub const FORGETS_WITHIN: Duration = Duration::from_secs(2);

fn command(supervisor: &Supervisor<'_>) -> Command {
    let (call, own) = (supervisor.call, &supervisor.own);
    let address = supervisor.cluster_address();
    let options = Vec::from_iter(
        [
            OPTIONS.to_owned(),
            super::member::RETRANSMIT.to_owned(),
            call.get("arbitrator_options"),
        ]
        .into_iter()
        .filter(|it| !it.is_empty()),
    );
    let user = call.get("arbitrator_user");
    let mut command = Command::new("setpriv");
    command.args([
        &format!("--reuid={user}"),
        &format!("--regid={user}"),
        "--clear-groups",
        &call.get("arbitrator_binary"),
    ]);
    command.args([
        "--name",
        &own.name,
        "--group",
        &call.get("arbitrator_group"),
        "--address",
        &address,
        "--options",
        &options.join(";"),
    ]);
    command
}

pub fn run(supervisor: &mut Supervisor<'_>) -> Outcome<Infallible> {
    let log = supervisor.call.path("log");
    let _ = log.parent().map(std::fs::create_dir_all);
    let (mut started_in, mut outdated) = (None, crate::outdated::Report::default());
    loop {
        let cluster = supervisor.own.cluster();
        let is_needed = cluster.needs_arbitrator(&supervisor.own.name, started_in);
        if !is_needed {
            let can_leave = !cluster.has_bad_network(&supervisor.own.name);
            supervisor.terminate(if can_leave {
                LEAVE_LIMIT
            } else {
                Duration::ZERO
            })?;
            started_in = None;
        }
        supervisor.own.record.phase = if is_needed {
            Phase::Arbitrating
        } else {
            Phase::Waiting
        };
        // The servers evict a member whose record says that it does not run.
        if supervisor.publish_idle().is_ok() && is_needed && started_in.is_none() {
            supervisor.spawn(command(supervisor))?;
            supervisor.begin_serving();
            started_in = Some(cluster.history().epoch);
        }
        if cluster.has_quorum {
            outdated.update(supervisor.call, supervisor.process());
        }
        supervisor.wait()?;
    }
}
