//! Carries a plan out.

use super::round::{CONSEQUENCE, Round};
use super::{adopt, generated_resources, hosts, members};
use crate::Result;
use crate::file::Kind;
use crate::host::{Lock, cmd};
use crate::plan::{Action, Instance, Phase, Replication, Task};
use crate::services::{self, Event, Service, backup, rabbitmq};
use crate::steps::{
    Change, Run, Step, Steps, configuration, files, follow_up, guard, in_turn, on_each,
    refuse_unless, restart, side_by_side,
};

impl Round<'_> {
    /// Returns the changes.
    pub fn act(&self) -> Result<Vec<Change>> {
        let run = &self.run;
        let is_agreed = |it: &Change| {
            it.step != CONSEQUENCE
                || run
                    .agreed
                    .iter()
                    .any(|agreed| agreed.question == it.question)
        };
        refuse_unless(
            self.planned.iter().all(is_agreed),
            "the site has changed since the plan",
            "run `quorate up` again",
        )?;
        if self.planned.is_empty() && matches!(run.site.kind(), Kind::Galera) && self.is_settled() {
            return Ok(Vec::new());
        }
        let changes = self.or_back_to_pacemaker(|| {
            let changes = self.stages()?;
            if self.job.options.adopts {
                members::verify(run, self.lead(), members::DATA_PROBLEMS)?;
            }
            Ok(changes)
        })?;
        // A service may not have synchronized what it was just told: RabbitMQ's file for a new vhost is empty after a power cut.
        let flush = adopt::forget().then(cmd!["sync", "-f", "/var/lib"]);
        run.each(&run.all_hosts(), |host| {
            run.wait(&Step::new(host, "flush to disk"), || {
                run.execute(host, &flush)
            })
        })?;
        Ok(changes)
    }

    /// A service's tables are created in the background. Only that service and the restarts wait for them.
    fn stages(&self) -> Result<Vec<Change>> {
        std::thread::scope(|scope| {
            let (mut changes, mut background) = (Vec::new(), Vec::new());
            for stage in &self.plan.stages {
                let mut others = Vec::new();
                for action in stage {
                    if let Action::Task(Task::Service(Phase::Tables, index)) = action {
                        background.push((
                            *index,
                            scope.spawn(|| self.stage(std::slice::from_ref(action))),
                        ));
                    } else {
                        others.push(action.clone());
                    }
                }
                let is_needed = |index| {
                    others.iter().any(|it| {
                        matches!(
                            it,
                            Action::Restart { .. } | Action::Task(Task::Service(Phase::Finish, _))
                        ) || *it == Action::Task(Task::Service(Phase::Start, index))
                    })
                };
                for (_, thread) in background.extract_if(.., |it| is_needed(it.0)) {
                    changes.extend(
                        thread
                            .join()
                            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?,
                    );
                }
                changes.extend(self.stage(&others)?);
            }
            Ok(changes)
        })
    }

    fn stage(&self, actions: &[Action]) -> Result<Vec<Change>> {
        refuse_unless(
            self.job.locks.iter().any(Lock::is_held),
            "this run has lost its lock on all hosts",
            "run `quorate up` again",
        )?;
        // The last steps end what the earlier files need, such as their passwords.
        if actions == [Action::Task(Task::Service(Phase::Finish, 0))]
            && self.plan.deferred.is_empty()
        {
            self.run
                .execute_on(&self.run.all_hosts(), &files::forget_previous())?;
        }
        let watched = |action: &Action| {
            let run = self.run.fork();
            let result = self.perform(&run, action).map(|()| run.into_changes());
            self.keep_clients_served(action, result)
        };
        Ok(side_by_side(actions, watched)
            .into_iter()
            .collect::<Result<Vec<_>>>()?
            .concat())
    }

    fn perform(&self, run: &Run<'_>, action: &Action) -> Result<()> {
        let lead = self.lead();
        let (host, name, summary) = action.describe().unwrap_or_default();
        let step = Step::new(host.unwrap_or(lead), name);
        let change = |step: Step<'_>, work: &dyn Fn() -> Result<()>| {
            run.change(&step, &Change::to(&summary), work)
        };
        match action {
            Action::Task(task) => run.perform(self.steps(run, *task)),
            Action::CopyBackups { from, to, is_last } => change(step, &|| {
                backup::place::copy(run, self.job.connected, from, to, *is_last)?;
                let mut record = self.record.clone();
                record.backups = Some(to.clone());
                if *is_last {
                    self.store(&record)
                } else {
                    Ok(())
                }
            }),
            Action::ForceBoot => change(step, &|| rabbitmq::force_boot(run)),
            Action::Drain(host) => change(step, &|| {
                members::spare(run, lead, host).and_then(|()| members::drain(run, lead, host))
            }),
            Action::Forget(host) => change(step, &|| rabbitmq::forget(run, host)),
            Action::Remove(host) => change(
                step.hint(format!(
                    "if {host} is off, run `quorate fence confirm {host}`"
                )),
                &|| members::remove(run, lead, host),
            ),
            Action::Reset(host) => change(step, &|| members::reset(run, host)),
            Action::Join(host) => change(members::step(host, "member"), &|| {
                members::join(run, lead, self.facts_of(host))
            }),
            Action::Restart {
                service,
                unit,
                host,
            } => self.restart(run, &*self.services[*service], unit, host),
        }
    }

    fn facts_of(&self, host: &str) -> &hosts::Facts {
        self.facts
            .iter()
            .find(|it| it.name == host)
            .expect("a host that joins has been inspected")
    }

    /// The steps of a task. The plan previews them, and [`Self::act`] performs them.
    pub fn steps<'a>(&'a self, run: &'a Run<'a>, task: Task) -> Steps<'a> {
        let (lead, all, options) = (self.lead(), run.all_hosts(), self.job.options);
        match task {
            Task::Install => in_turn([
                members::restore_marks(run),
                on_each(all, |host| hosts::install(run, host, &options.program)),
            ]),
            Task::Files => in_turn([
                on_each(all, |host| hosts::files(run, host)),
                follow_up(|| self.check_configuration(run).map(drop)).only_if(!self.is_checked),
                adopt::release_resources(run, self.expected()).only_if(options.adopts),
            ]),
            Task::Form => members::form(run, self.facts_of(lead)),
            Task::ReloadDaemons => members::reload_daemons(run, lead),
            Task::Configure => in_turn([
                backup::remove(run),
                configuration::apply(run, self.parts[0].clone()),
            ]),
            Task::Retry => {
                let devices = all
                    .iter()
                    .filter_map(|host| crate::common::fencing::device_of(run.site, host));
                let generated = generated_resources(run)
                    .into_iter()
                    .map(|resource| resource.id);
                let retry = restart::retry_failed(run, generated.chain(devices).collect());
                retry
                    .unlisted_if(run.is_new_site())
                    .only_if(run.site.kind().has_services())
            }
            Task::RemoveOthers => {
                configuration::remove_others(run, &self.parts).unlisted_if(run.is_new_site())
            }
            Task::Service(phase, index) => {
                let service = &*self.services[index];
                let late_restarts = follow_up(move || self.late_restarts(run, service));
                in_turn([
                    late_restarts.only_if(phase == Phase::Complete),
                    service.steps(run, phase),
                ])
            }
        }
    }

    /// An instance can start or move between the plan and the writing of its files.
    fn late_restarts(&self, run: &Run<'_>, service: &dyn Service) -> Result<()> {
        if run.is_new_site() || service.restarts().is_empty() {
            return Ok(());
        }
        let _alone = run.alone();
        for host in run.all_hosts() {
            let due = run.sh(host, &cmd!["due_restarts"])?;
            let mut due = due
                .lines()
                .filter(|it| !self.plan.deferred.contains_key(&Instance::new(it, host)));
            due.try_for_each(|unit| self.restart(run, service, unit, host))?;
        }
        Ok(())
    }

    /// Restarts a unit of the service, if it is marked, once the others can do without it.
    fn restart(&self, run: &Run<'_>, service: &dyn Service, name: &str, host: &str) -> Result<()> {
        let Some((unit, replication)) = service.restarts().into_iter().find(|it| it.0.name == name)
        else {
            return Ok(());
        };
        if !run.is_marked(host, &unit.mark())? {
            return Ok(());
        }
        run.change(&unit.step(host, "restart"), &restart::outdated(), || {
            if run.succeeds(host, &unit.is_running)? {
                if matches!(replication, Replication::Copies | Replication::Majority) {
                    guard::wait_until_spare(run, self.lead(), &[name.to_owned()], host)?;
                    service.on(run, self.lead(), host, Event::Stopping)?;
                }
                services::restart(run, self.lead(), service, &unit, host)?;
                guard::wait_until_working(run, self.lead(), name, host)?;
            }
            run.execute(host, &cmd!["unmark", unit.mark()])
        })
    }
}
