//! Restarts services whose files have changed, one host at a time. A mark on the host records that a restart is due.

use super::{Change, ChangeKind, Run, Step, Steps, in_turn};
use crate::Result;
use crate::host::{Script, cmd};
use crate::plan::Instance;

/// A service as far as restarts are concerned.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unit {
    /// The name of its systemd unit or its resource. Where it has both, they are equal.
    pub name: String,
    /// The condition that it runs on a host.
    pub is_running: Script,
}

impl Unit {
    pub fn new(name: &str, is_running: Script) -> Self {
        let name = name.to_owned();
        Self { name, is_running }
    }

    pub fn systemd(name: &str) -> Self {
        Self::new(name, cmd!["systemctl", "-q", "is-active", name])
    }

    /// The mark of a host on which it runs with outdated files.
    pub fn mark(&self) -> String {
        format!("restart.{}", self.name)
    }

    /// Marks it for a restart, if it runs.
    pub fn request(&self) -> Script {
        self.is_running.clone().under(cmd!["mark_if", self.mark()])
    }

    pub fn step<'a>(&self, host: &'a str, verb: &str) -> Step<'a> {
        Step::new(host, format!("{verb} {}", self.name))
            .journal(&[&self.name])
            .log(cmd!["quorate", "explain", self.name])
            .hint("correct the setting in the site file")
    }

    /// Has systemd run it on a host, with its current files.
    pub fn keep_enabled<'a>(&self, run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
        let step = Step::new(host, &self.name).journal(&[&self.name]);
        let is_current = cmd!["is_unit_current", self.name, self.mark()];
        run.ensure_that(
            &step,
            &is_current,
            "start it",
            &cmd!["start_own_unit", self.name, self.mark()],
        )
    }

    /// Stops it on a host, if systemd has been running it there.
    pub fn keep_disabled<'a>(&self, run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
        let step = Step::new(host, &self.name).journal(&[&self.name]);
        let is_enabled = cmd!["systemctl", "-q", "is-enabled", self.name];
        let stop = cmd!["systemctl", "-q", "disable", "--now", self.name];
        let stop = run.ensure_that(&step, &cmd!["is_unit_off", self.name], "stop it", &stop);
        step.choose(move || Ok(stop.only_if(run.succeeds(host, &is_enabled)?)))
    }

    /// Has the cluster restart it on one host, if it runs there.
    pub fn restart_on(&self, run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
        if !run.succeeds(host, &self.is_running)? {
            return Ok(());
        }
        run.execute(
            lead,
            &cmd!["quorate", "--yes", "restart", self.name, "--node", host],
        )
    }

    /// Restarts a resource that runs on one server, if it is marked and the operator agrees.
    pub fn restart_once<'a>(&self, run: &'a Run<'a>, question: &str) -> Steps<'a> {
        let (lead, mark) = (run.lead(), self.mark());
        let change = outdated().asking(question.to_owned());
        let is_due = run.seen.due.iter().any(|due| due.unit == self.name);
        let (restart, unmark) = (
            cmd!["quorate", "--yes", "restart", self.name],
            cmd!["unmark", mark],
        );
        self.step(lead, "restart")
            .foreseen(is_due.then(|| change.clone()))
            .ensure(
                move || Ok(run.marked(&run.servers(), &mark)?.map(|_| change.clone())),
                move || {
                    run.execute(lead, &restart)
                        .and_then(|()| run.execute_on(&run.servers(), &unmark))
                },
            )
    }

    /// Calls `renew` for each host where it is marked. `renew` returns when the service is ready there. `verb` names the step.
    pub fn in_turn<'a>(
        &self,
        run: &'a Run<'a>,
        verb: &str,
        renew: impl Fn(&str) -> Result<()> + Clone + Send + 'a,
    ) -> Steps<'a> {
        in_turn(run.all_hosts().into_iter().map(|host| {
            let (mark, unmark, renew) = (self.mark(), cmd!["unmark", self.mark()], renew.clone());
            let is_due = run.seen.due.contains(&Instance::new(&self.name, host));
            self.step(host, verb)
                .foreseen(is_due.then(outdated))
                .ensure(
                    move || Ok(run.is_marked(host, &mark)?.then(outdated)),
                    move || renew(host).and_then(|()| run.execute(host, &unmark)),
                )
        }))
    }
}

/// Lets the cluster try again at once where a start of one of these resources has failed, instead of after the failure timeout.
pub fn retry_failed<'a>(run: &'a Run<'a>, resources: Vec<String>) -> Steps<'a> {
    let lead = run.lead();
    let failed_starts = move || {
        let mut failures = run.status(lead)?.failures;
        failures.retain(|failure| {
            ["start", "promote"].contains(&failure.operation.as_str())
                && resources.contains(&failure.resource)
        });
        Ok(failures)
    };
    let to_retry = failed_starts.clone();
    Step::new(lead, "failed starts")
        .log(cmd!["quorate", "status"])
        .usually("retry them")
        .ensure(
            move || {
                let names = Vec::from_iter(
                    failed_starts()?
                        .iter()
                        .map(|it| format!("{} on {}", it.resource, it.node)),
                );
                Ok(Change::unless(
                    names.is_empty(),
                    &format!("retry {}", names.join(", ")),
                ))
            },
            move || {
                to_retry()?.iter().try_for_each(|failure| {
                    run.execute(
                        lead,
                        &cmd![
                            "quorate",
                            "cleanup",
                            failure.resource,
                            "--node",
                            failure.node
                        ],
                    )
                })
            },
        )
}

/// The change of a restart.
pub fn outdated() -> Change {
    Change::to("its files have changed").of_kind(ChangeKind::Restart)
}
