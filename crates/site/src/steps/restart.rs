//! Restarts services whose files have changed, one host at a time. A mark on the host records that a restart is due.

use super::{Change, Run, Step, items};
use crate::Result;
use crate::host::{Script, cmd};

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

    /// In a plan, nothing is marked on the hosts.
    pub(super) fn note_planned(&self, run: &Run<'_>, host: &str) -> Result<()> {
        if run.holds(host, &self.is_running)?
            && let Ok(mut planned) = run.planned_restarts.lock()
        {
            planned.push((self.name.clone(), host.to_owned()));
        }
        Ok(())
    }

    fn is_requested(&self, run: &Run<'_>, host: &str) -> Result<bool> {
        let planned = run.planned_restarts.lock();
        let is_planned =
            planned.is_ok_and(|all| all.iter().any(|(u, h)| h == host && *u == self.name));
        Ok(is_planned || run.is_marked(host, &self.mark())?)
    }

    pub fn step<'a>(&self, host: &'a str, verb: &str) -> Step<'a> {
        Step::new(host, format!("{verb} {}", self.name))
            .journal(&[&self.name])
            .log(cmd!["quorate", "explain", self.name])
            .hint("correct the setting in the site file")
    }

    /// Has systemd run it on a host, with its current files.
    pub fn keep_enabled(&self, run: &Run<'_>, host: &str) -> Result<()> {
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
    pub fn keep_disabled(&self, run: &Run<'_>, host: &str) -> Result<()> {
        if !run.holds(host, &cmd!["systemctl", "-q", "is-enabled", self.name])? {
            return Ok(());
        }
        let step = Step::new(host, &self.name).journal(&[&self.name]);
        let stop = cmd!["systemctl", "-q", "disable", "--now", self.name];
        run.ensure_that(&step, &cmd!["is_unit_off", self.name], "stop it", &stop)
    }

    /// Has the cluster restart it on one host, if it runs there.
    pub fn restart_on(&self, run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
        if !run.holds(host, &self.is_running)? {
            return Ok(());
        }
        run.execute(
            lead,
            &cmd!["quorate", "--yes", "restart", self.name, "--node", host],
        )
    }

    /// Restarts a resource that runs on one server, if it is marked and the operator agrees. Returns whether it was marked.
    pub fn restart_once(&self, run: &Run<'_>, lead: &str, question: &str) -> Result<bool> {
        let servers = run.servers();
        let is_needed = || {
            let marks = run.each(&servers, |host| self.is_requested(run, host))?;
            Ok(marks.contains(&true))
        };
        let was_needed = is_needed()?;
        let check = || {
            let change = Change::unless(!is_needed()?, "its files have changed");
            Ok(change.map(|it| it.asking(question.to_owned())))
        };
        run.ensure(&self.step(lead, "restart"), check, || {
            run.execute(lead, &cmd!["quorate", "--yes", "restart", self.name])?;
            run.execute_on(&servers, &cmd!["unmark", self.mark()])
        })?;
        Ok(was_needed)
    }

    /// Calls `renew` for each host where it is marked. `renew` returns when the service is ready there. `verb` names the step.
    pub fn in_turn(
        &self,
        run: &Run<'_>,
        verb: &str,
        renew: impl Fn(&str) -> Result<()>,
    ) -> Result<()> {
        let is_needed = |host: &str| self.is_requested(run, host);
        let all = run.all_hosts();
        let needed = run.each(&all, is_needed)?;
        for (host, _) in all
            .into_iter()
            .zip(needed)
            .filter(|(_, is_needed)| *is_needed)
        {
            let check = || Ok(Change::unless(!is_needed(host)?, "its files have changed"));
            run.ensure(&self.step(host, verb), check, || {
                renew(host)?;
                run.execute(host, &cmd!["unmark", self.mark()])
            })?;
        }
        Ok(())
    }
}

/// Lets the cluster try again at once where a start of one of these resources has failed, instead of after the failure timeout.
pub fn retry_failed(run: &Run<'_>, lead: &str, own: &[String]) -> Result<()> {
    let failed = || -> Result<Vec<(String, String)>> {
        let status = run.status(lead)?;
        let failed_start = |failure: &serde_json::Value| {
            let text = |key: &str| failure[key].as_str().unwrap_or_default().to_owned();
            let is_start = ["start", "promote"].contains(&text("operation").as_str());
            (is_start && own.contains(&text("resource"))).then(|| (text("resource"), text("node")))
        };
        let failures = items(&status["failures"]).iter();
        Ok(failures.filter_map(failed_start).collect())
    };
    run.ensure(
        &Step::new(lead, "failed starts").log(cmd!["quorate", "status"]),
        || {
            let failed = failed()?.into_iter();
            let names = Vec::from_iter(failed.map(|(name, node)| format!("{name} on {node}")));
            let summary = format!("retry {}", names.join(", "));
            Ok(Change::unless(names.is_empty(), &summary))
        },
        || {
            failed()?.iter().try_for_each(|(name, node)| {
                run.execute(lead, &cmd!["quorate", "cleanup", name, "--node", node])
            })
        },
    )
}
