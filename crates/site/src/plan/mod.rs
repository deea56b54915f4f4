//! What `up` will do, in which order, and what the operator must agree to. This has no I/O.

mod action;
mod membership;
mod observed;
pub mod record;
mod refusals;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use quorate_model::services::replicas::{Objection, Replicas};

pub use action::{Action, Phase, Task};
pub use observed::{Drained, Instance, Mark, Member, Names, Observed, Outline, Replication};
pub use refusals::stale_files;

use crate::Result;
use crate::file::Site;
use record::Place;

/// The steps of one run.
#[derive(Debug, Default)]
pub struct Plan {
    /// One after the other. The actions of a stage run side by side.
    pub stages: Vec<Vec<Action>>,
    /// What is interrupted, removed or left behind, apart from what the tasks have found.
    pub consequences: Vec<String>,
    /// Restarts that must wait for a later run, with the reason.
    pub deferred: BTreeMap<Instance, Objection>,
    /// Clients will fail between two steps.
    pub interrupts: bool,
}

impl Plan {
    /// `backups` is where the site file puts them. An error means that nothing may be changed.
    pub fn new(
        site: &Site,
        services: &[Outline],
        backups: Option<&Place>,
        seen: &Observed,
    ) -> Result<Self> {
        let mut plan = Self::default();
        plan.consequences.extend(
            seen.undone
                .iter()
                .filter(|it| it.is_known)
                .map(|it| format!("a change is undone: {}", it.line)),
        );
        for key in seen
            .changed()
            .filter(|it| refusals::interrupts(site, it, seen))
        {
            plan.consequences.push(format!(
                "clients that depend on `{key}` are not served until they have the new value"
            ));
            plan.interrupts = true;
        }
        let moved = plan.backups(backups, seen);
        let copy = |is_last| {
            moved
                .clone()
                .map(|(from, to)| vec![Action::CopyBackups { from, to, is_last }])
        };
        let all = |phase| (0..services.len()).map(move |it| Task::Service(phase, it));

        plan.in_turn([Task::Install]);
        plan.stages.extend(copy(false));
        plan.depart(site, seen)?;
        plan.stages.extend(copy(true));
        plan.in_turn(
            all(Phase::BeforeFiles)
                .chain([Task::Files])
                .chain(all(Phase::Prepare))
                .chain([Task::Form]),
        );
        plan.join(site, seen);
        plan.in_turn([Task::ReloadDaemons].into_iter().chain(all(Phase::Joined)));
        plan.in_turn(
            [Task::Configure]
                .into_iter()
                .chain(all(Phase::Refresh))
                .chain([Task::Retry]),
        );
        // From here on, each service's members are the site's hosts.
        plan.together(all(Phase::Settle));
        let numbered = Vec::from_iter(services.iter().enumerate());
        for (number, tier) in numbered
            .chunk_by(|_, next| next.1.starts_with_previous)
            .enumerate()
        {
            let own = |phase| tier.iter().map(move |it| Task::Service(phase, it.0));
            // The first tier has the database.
            plan.together(own(Phase::Start).chain(all(Phase::Tables).filter(|_| number == 1)));
            for (index, service) in tier {
                service
                    .units
                    .iter()
                    .for_each(|unit| plan.restart(site, seen, *index, unit));
            }
            plan.together(own(Phase::Complete));
        }
        plan.in_turn(all(Phase::Finish).chain([Task::RemoveOthers]));
        refusals::check(site, seen, &plan)?;
        Ok(plan)
    }

    pub fn actions(&self) -> impl Iterator<Item = &Action> {
        self.stages.iter().flatten()
    }

    fn then(&mut self, action: Action) {
        self.stages.push(vec![action]);
    }

    fn in_turn(&mut self, tasks: impl IntoIterator<Item = Task>) {
        tasks.into_iter().for_each(|it| self.then(Action::Task(it)));
    }

    fn together(&mut self, tasks: impl Iterator<Item = Task>) {
        self.stages.push(tasks.map(Action::Task).collect());
    }

    fn restart(
        &mut self,
        site: &Site,
        seen: &Observed,
        service: usize,
        (unit, replication): &(String, Replication),
    ) {
        let (voters, hosts) = match replication {
            Replication::Copies => (Vec::new(), site.controllers()),
            Replication::Majority => (site.brokers(), site.brokers()),
            Replication::Single | Replication::Background => Default::default(),
        };
        let replicas = Replicas::new(voters, hosts.into_iter().filter(|host| seen.serves(host)));
        let mut due = Vec::from_iter(
            seen.due
                .iter()
                .filter(|due| due.unit == *unit)
                .map(|due| &due.host),
        );
        // A broken instance comes first, and the writer moves only once.
        due.sort_by_key(|host| {
            (
                seen.replicas
                    .get(unit)
                    .is_some_and(|it| it.working.contains(*host)),
                seen.writer.as_ref() == Some(host),
            )
        });
        for host in due {
            if let Some(why) = replicas.objection(&[host]) {
                self.deferred.insert(Instance::new(unit, host), why);
                continue;
            }
            if *replication == Replication::Single {
                self.consequences.push(format!(
                    "{unit} has one instance, and is not available while it restarts on {host}"
                ));
            }
            self.then(Action::Restart {
                service,
                unit: unit.clone(),
                host: host.clone(),
            });
        }
    }
}
