//! One plan, from the observations to the record of its result. The move of a running site to TLS, or away from its entrances, takes two.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use super::hosts::{self, Facts};
use super::{Job, Mode, Record, adopt, members, observe, preflight};
use crate::Result;
use crate::host::{Remembered, cmd};
use crate::plan::record::digest;
use crate::plan::{self, Action, Instance, Plan, Task};
use crate::render::{self, Part};
use crate::services::{self, Service, backup, security};
use crate::steps::status::Status;
use crate::steps::{Change, ChangeKind, Run, Step, side_by_side};

/// The step of a planned change that is only something to agree to.
pub const CONSEQUENCE: &str = "consequence";

pub struct Round<'a> {
    pub(super) job: &'a Job<'a>,
    pub run: Run<'a>,
    pub services: Vec<Box<dyn Service + 'a>>,
    pub facts: Vec<Facts>,
    pub parts: Vec<Part>,
    pub record: Record,
    /// The output of `quorate status` before the first change.
    pub status: Status,
    /// The configuration has been checked with all packages in place.
    pub is_checked: bool,
    pub plan: Plan,
    /// The changes that the plan's actions are expected to make.
    pub planned: Vec<Change>,
}

impl<'a> Round<'a> {
    /// Observes the hosts, and plans.
    pub(super) fn plan(job: &'a Job<'a>, run: &Run<'a>) -> Result<Self> {
        let facts = run.each(&run.all_hosts(), |host| {
            hosts::inspect(run, host, job.options.adopts)
        })?;
        let (mut found, enrolled) = (observe::with_quorum(run, &facts), observe::enrolled(&facts));
        if let Some(error) = job.unreachable.values().next().filter(|_| found.is_none()) {
            return Err(error.clone());
        }
        // The only step before the plan: without its daemons, a cluster cannot be observed.
        if found.is_none() && !enrolled.is_empty() && job.options.mode == Mode::Apply {
            run.perform(members::start_daemons(
                run,
                members::first_server(run, &facts)?,
                enrolled,
            ))?;
            found = observe::with_quorum(run, &facts);
        }
        let (seen, record, status) = observe::cluster(job, run, &facts, found)?;
        if !job.options.is_forced {
            plan::stale_files(&seen)?;
        }
        let (site, mut run) = (run.site, run.fork());
        let (outlines, backups) = (services::outlines(site), backup::place::wanted(site));
        // This names the tasks. What they find decides about the restarts.
        let plan = Plan::new(site, &outlines, backups.as_ref(), &seen)?;
        run.seen = Arc::new(seen);
        let parts = render::parts(site, run.secrets, job.own);
        let mut round = Self {
            job,
            run,
            services: services::of(site),
            facts,
            parts,
            record,
            status,
            is_checked: false,
            plan,
            planned: Vec::new(),
        };
        round.inspect()?;
        let mut findings = round.survey()?;
        round.plan = Plan::new(site, &outlines, backups.as_ref(), &round.run.seen)?;
        let lead = round.run.seen.lead.clone();
        for action in round.plan.actions() {
            if let Action::Task(task) = action {
                round
                    .planned
                    .extend(findings.remove(task).unwrap_or_default());
            }
            round
                .planned
                .extend(action.describe().map(|(host, step, summary)| Change {
                    host: host.unwrap_or(&lead).to_owned(),
                    step,
                    kind: match action {
                        Action::Restart { .. } => ChangeKind::Restart,
                        Action::Join(_) | Action::Remove(_) => ChangeKind::Membership,
                        _ => ChangeKind::Other,
                    },
                    ..Change::to(summary)
                }));
        }
        let consequences = round.plan.consequences.iter().map(|it| Change {
            host: lead.clone(),
            step: CONSEQUENCE.to_owned(),
            ..Change::to("confirm it").asking(it.clone())
        });
        round.planned.extend(consequences);
        Ok(round)
    }

    pub fn lead(&self) -> &str {
        &self.run.seen.lead
    }

    pub fn expected(&self) -> adopt::Expected<'_> {
        adopt::Expected {
            wanted: &self.parts[0].text,
            imported: self.job.options.imported.as_deref(),
        }
    }

    pub fn check_configuration(&self, run: &Run<'_>) -> Result<bool> {
        let subject = preflight::Subject {
            parts: &self.parts,
            own: self.job.own,
            program: &self.job.options.program,
        };
        preflight::check(run, self.lead(), &self.facts, &subject)
    }

    /// Finds what would make a later step fail.
    fn inspect(&mut self) -> Result<()> {
        let (run, lead) = (&self.run, self.lead());
        let inspect = || {
            security::inspect_removal(run)?;
            run.each(&run.all_hosts(), |host| super::packages::inspect(run, host))?;
            side_by_side(&self.services, |service| service.inspect(run, lead))
                .into_iter()
                .collect::<Result<()>>()?;
            if self.job.options.adopts {
                adopt::inspect(run, lead, &self.facts, &self.expected())?;
            }
            self.check_configuration(run)
        };
        self.is_checked = self.or_back_to_pacemaker(inspect)?;
        Ok(())
    }

    /// If an adoption fails, Pacemaker gets its resources back.
    pub fn or_back_to_pacemaker<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let can_undo = self.job.options.adopts
            && self.job.options.mode == Mode::Apply
            && adopt::is_under_way(&self.run)?;
        work().map_err(|error| {
            if can_undo {
                adopt::put_back(&self.run, &self.expected(), error)
            } else {
                error
            }
        })
    }

    /// Previews the steps of all tasks, side by side, and notes the restarts that their changes need.
    fn survey(&mut self) -> Result<BTreeMap<Task, Vec<Change>>> {
        let hosts = Remembered::new(self.run.hosts);
        let mut run = self.run.clone();
        (run.hosts, run.token) = (&hosts, Arc::default());
        let tasks = self.plan.actions().filter_map(|action| match action {
            Action::Task(task) => Some(*task),
            _ => None,
        });
        // What these two find decides how the others are checked.
        let (first, rest): (Vec<_>, Vec<_>) =
            tasks.partition(|task| matches!(task, Task::Install | Task::Files));
        let mut findings = BTreeMap::<Task, Vec<Change>>::new();
        for tasks in [first, rest] {
            let is_provisional = findings.values().any(|changes| !changes.is_empty());
            let preview =
                |task: Task| Ok((task, run.preview(self.steps(&run, task), is_provisional)?));
            findings.extend(Result::<Vec<_>>::from_iter(side_by_side(tasks, preview))?);
            let outdated = findings
                .values()
                .flatten()
                .flat_map(|change| change.outdates.clone());
            Arc::make_mut(&mut run.seen).due.extend(outdated);
        }
        self.run.seen = run.seen;
        Ok(findings)
    }

    /// What the operator should know, and need not agree to.
    pub fn warnings(&self) -> Vec<String> {
        let seen = &self.run.seen;
        let mut all = Vec::from_iter(self.facts.iter().flat_map(|it| it.warnings.clone()));
        all.extend(seen.drained.values().map(|host| {
            format!(
                "{}: it gets its files, and its services are not waited for",
                host.reason
            )
        }));
        let site = self.run.site;
        let needs_advice =
            matches!(site.kind(), crate::file::Kind::Galera) && site.defaults.is_none();
        all.extend(needs_advice.then(|| crate::file::tables::defaults::ADVICE.to_owned()));
        all
    }

    /// Stores a record. A cluster below protocol version 3 has none.
    pub fn store(&self, record: &Record) -> Result<()> {
        let store = cmd!["quorate", "site", "--store"]
            .allowing(2)
            .with_input(&serde_json::json!(record).to_string());
        self.run
            .wait(&Step::new(self.lead(), "record of the site"), || {
                self.run.execute(self.lead(), &store)
            })
    }

    /// Records what was applied, and says what is left for a later run.
    pub fn finish(&self) -> Result<()> {
        let (run, mut record) = (&self.run, self.record.clone());
        let at_ms = UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_secs()
            .cast_signed()
            * 1000;
        record.add(
            record.settings_of(run.site, run.secrets, self.job.own),
            &self.job.options.by,
            at_ms,
        );
        record.backups = backup::place::wanted(run.site);
        record.parts = self
            .parts
            .iter()
            .map(|it| (it.name.clone(), digest(&it.text)))
            .collect();
        if record != self.record {
            self.store(&record)?;
        }
        for host in &run.seen.absent {
            run.warn(&format!(
                "{host} is down, and was not changed; run `quorate up` again when it is back"
            ));
        }
        for (Instance { unit, host }, why) in &self.plan.deferred {
            run.warn(&format!("{unit} on {host} still runs with its earlier files, because it {why}; run `quorate up` again when all hosts are online"));
        }
        let is_complete = run.seen.absent.is_empty()
            && run.seen.drained.is_empty()
            && run.seen.stopped.is_empty();
        if is_complete {
            members::verify(run, self.lead(), members::DATA_PROBLEMS)
        } else {
            members::verify_served(run, self.lead())
        }
    }
}
