//! Watches the site's probes after each change, and takes back a step that has stopped clients or a service.

use std::collections::BTreeSet;

use quorate_probe::settings::DATABASE_READS;

use super::round::Round;
use crate::file::Role;
use crate::host::{Script, cmd};
use crate::plan::{Action, Phase, Task};
use crate::services::{self, Event, Service};
use crate::steps::status::Serving;
use crate::steps::{Change, Step, files, guard, items, require};
use crate::{Error, Result};

impl Round<'_> {
    /// Whether every service ran on all its hosts and was served, when the site was observed.
    pub fn is_settled(&self) -> bool {
        let (all, controllers) = (&self.status.services, self.run.controllers());
        !all.is_empty()
            && all
                .iter()
                .all(|it| it.state == Serving::Served && it.spare_hosts != Some(0))
            && self.status.blocked.is_empty()
            && self
                .run
                .seen
                .replicas
                .values()
                .all(|it| controllers.iter().all(|host| it.working.contains(*host)))
    }

    /// Waits until a new client gets each service that was served before the run.
    fn wait_served(&self) -> Result<()> {
        let (run, seen) = (&self.run, &self.run.seen);
        // The probes learn of a new port before HAProxy opens it. The end of the run checks that one.
        let reads_move = seen.changed().any(|key| key == "galera.read_port");
        let served = self
            .status
            .services
            .iter()
            .filter(|service| service.state == Serving::Served)
            .filter(|service| !(reads_move && service.name == DATABASE_READS));
        let served = Vec::from_iter(served.map(|service| service.name.as_str()));
        // The probes use TLS before the services do.
        let begins_tls = seen
            .changed()
            .any(|it| ["security", "security.tls"].contains(&it));
        let hosts = run
            .names(|role| role != Role::Witness)
            .into_iter()
            .filter(|it| seen.is_member(it));
        let (tiebreakers, servers): (Vec<_>, Vec<_>) =
            hosts.partition(|host| run.site.hosts[*host].role.is_witness());
        let Some(first) = servers
            .first()
            .filter(|_| !served.is_empty() && !self.plan.interrupts && !begins_tls)
        else {
            return Ok(());
        };
        // The probes learn of a new way in before it is open.
        let is_new = |way: &str| {
            seen.difference
                .iter()
                .any(|all| all.get(way) == Some(&None))
        };
        let is_served_at = |host: &str| {
            let answer = run.json(
                host,
                &cmd!["quorate", "--json", "watch", "--once"].allowing(6),
            )?;
            // The probes get a new password before their accounts do.
            let failed = items(&answer["probes"]).iter().filter(|probe| {
                served.iter().any(|name| probe["service"] == *name)
                    && probe["is_rejected"] != true
                    && !is_new(if probe["entrance"].is_null() {
                        "address"
                    } else {
                        "entrances"
                    })
            });
            let errors = failed.filter_map(|probe| {
                Some(format!(
                    "{}: {}",
                    probe["service"].as_str()?,
                    probe["error"].as_str()?
                ))
            });
            let errors = Vec::from_iter(errors);
            require(errors.is_empty(), errors.join("; "))
        };
        // The requests of a tiebreaker cross the network, but it need not have a way to the clients' address.
        run.wait(
            &Step::new(first, "clients still served").hint("correct the site's files"),
            || match tiebreakers.first().map(|host| is_served_at(host)) {
                Some(Ok(())) => Ok(()),
                _ => run.each(&servers, is_served_at).map(drop),
            },
        )
    }

    /// Passes the result of an action on, unless clients are no longer served.
    pub fn keep_clients_served(
        &self,
        action: &Action,
        result: Result<Vec<Change>>,
    ) -> Result<Vec<Change>> {
        let error = match (&result, action) {
            (_, Action::Task(Task::Install) | Action::CopyBackups { .. }) => return result,
            (Ok(changes), _) if changes.is_empty() => return result,
            (Err(error), Action::Restart { .. }) => error.clone(),
            _ => match self.wait_served() {
                Ok(()) => return result,
                Err(unserved) => result.err().unwrap_or(unserved),
            },
        };
        let index = match action {
            Action::Restart { service, .. }
            | Action::Task(Task::Service(
                Phase::Prepare | Phase::Refresh | Phase::Start,
                service,
            )) => *service,
            _ => return Err(error),
        };
        let service = &*self.services[index];
        // Only the database accepts two passwords, so these services' earlier files would no longer work.
        let is_rotated = self
            .run
            .seen
            .difference
            .iter()
            .flatten()
            .any(|(key, before)| {
                before.is_some()
                    && ["secret.rabbitmq.password", "secret.keystone."]
                        .iter()
                        .any(|it| key.starts_with(it))
            });
        if service.name() == services::backup::PART || is_rotated && service.own_part().is_some() {
            return Err(error);
        }
        let outcome = match self.take_back(action, service) {
            Ok(paths) if paths.is_empty() => return Err(error),
            Ok(paths) => format!(
                "the earlier {} is in use again",
                Vec::from_iter(paths).join(", ")
            ),
            Err(other) => format!(
                "putting the earlier files back did not help: {}",
                other.message
            ),
        };
        Err(Error {
            message: format!("{}\n{outcome}", error.message),
            ..error
        })
    }

    /// Restores the service's files, and has the instances that have read the new ones read those. Returns the paths.
    fn take_back(&self, action: &Action, service: &dyn Service) -> Result<BTreeSet<String>> {
        let (run, lead) = (&self.run.fork(), self.lead());
        let (mut paths, mut outdated) = (BTreeSet::new(), BTreeSet::new());
        // A new host has only its packages' versions.
        for host in run
            .names(|role| service.is_on(role))
            .into_iter()
            .filter(|it| run.seen.enrolled.contains(*it))
        {
            for file in files::put_back(run, host, service.files(run.site, run.secrets, host))? {
                paths.insert(file.path);
                outdated.extend(file.restarts.into_iter().map(|unit| (host, unit)));
            }
        }
        if paths.is_empty() {
            return Ok(paths);
        }
        run.warn(&format!(
            "putting the earlier files of {} back",
            service.name()
        ));
        run.perform(self.steps(run, Task::Retry))?;
        if let Action::Restart {
            unit: name,
            host: failed,
            ..
        } = action
        {
            let mut outdated = Vec::from_iter(outdated);
            // An instance may fail only after its own step. The working ones cannot be spared until it is restored.
            let replicas = guard::replicas(&run.status(lead)?, std::slice::from_ref(name));
            let works = |host: &str| replicas[name].working.contains(host);
            outdated.sort_by_key(|it| (works(it.0), it.0 != failed, it.1.name != *name));
            for (host, unit) in outdated {
                if host == failed && unit.name == *name
                    || !run.is_marked(host, &unit.mark())?
                        && run.succeeds(host, &unit.is_running)?
                {
                    let guarded = Vec::from_iter(
                        services::replicated(run.site)
                            .into_iter()
                            .filter(|it| *it == unit.name),
                    );
                    guard::wait_until_spare(run, lead, &guarded, host)?;
                    service.on(run, lead, host, Event::Stopping)?;
                    // A failing instance may be between two attempts.
                    run.wait(&unit.step(host, "restore").patience_s(60), || {
                        services::restart(run, lead, service, &unit, host)
                    })?;
                }
                run.execute(host, &cmd!["unmark", unit.mark()])?;
            }
        } else if let Action::Task(task) = action {
            run.each(&run.all_hosts(), |host| {
                run.execute(
                    host,
                    &Script::from_iter(
                        outdated
                            .iter()
                            .filter(|it| it.0 == host)
                            .map(|it| it.1.request()),
                    ),
                )
            })?;
            run.perform(self.steps(run, *task))?;
        }
        self.wait_served().map(|()| paths)
    }
}
