//! Agents and what they do to the world, and what BMCs answer.

use std::collections::BTreeMap;

use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::api::event::{AgentCall, AgentResult, Digests, Event, Outcome};
use quorate_core::base::ids::{NodeName, RunId};

use super::operator::Waits;
use super::{Happening, World};
use crate::machine::{Held, Run};
use crate::rng::Rate;
use crate::scenario::{Devices, Fault, Manner, Moment};
use crate::time::{MS, SECOND, Time};
use crate::truth::{Fact, Gate, Host, Kind, Stage, configured};

/// The resource in the world: instances of an anonymous clone differ in nothing, shards do.
pub(super) fn base(resource: &str) -> &str {
    match configured(resource) {
        "shard" => resource,
        primitive => primitive,
    }
}

/// What a run was made with: where the configuration says something else by now, the resource is started anew.
fn digests(call: &AgentCall) -> Digests {
    let mut parameters: BTreeMap<String, String> = call.parameters.iter().cloned().collect();
    let timeout = call.meta.iter().find(|(name, _)| name == "timeout");
    if let Some((_, timeout)) = timeout.filter(|_| call.interval_ms > 0) {
        parameters.insert("CRM_meta_timeout".to_owned(), timeout.clone());
    }
    let mut digests = Digests {
        all: quorate_scheduler::digest_of(&parameters),
        ..Digests::default()
    };
    if call.interval_ms == 0 && parameters.contains_key("data") {
        parameters.retain(|name, _| name == "data");
        digests.restart = Some(quorate_scheduler::digest_of(&parameters));
        digests.force_restart = Some(" data ".to_owned());
    }
    digests
}

fn revision(call: &AgentCall) -> Option<String> {
    let mut parameters = call.parameters.iter();
    let found = parameters.find(|(name, _)| name == "revision");
    found.map(|(_, value)| value.clone())
}

/// How a run will go.
pub(super) struct Course {
    pub(super) takes: Time,
    pub(super) outcome: Outcome,
    pub(super) works: bool,
}

impl World<'_> {
    /// The daemon runs an agent.
    pub(crate) fn run_agent(&mut self, host: Host, run: RunId, call: AgentCall) {
        let recurring = call.interval_ms > 0;
        if !recurring {
            self.say(host, || {
                let target = call
                    .target
                    .as_deref()
                    .map(|t| format!(" of {t}"))
                    .unwrap_or_default();
                format!(
                    "runs {} {}{target} ({})",
                    call.resource, call.action, call.name
                )
            });
        }
        let is_troubled = self.trouble(host, &call).is_some();
        let course = if call.class == "stonith" {
            self.fence_course(host, &call)
        } else {
            self.agent_course(host, &call)
        };
        let limit = call.timeout_ms.max(1) * MS;
        let (takes, outcome, works) = if course.takes > limit {
            let works = course.works && self.agent_chance.chance(Rate::percent(50));
            (limit, Outcome::TimedOut, works)
        } else {
            (course.takes, course.outcome, course.works)
        };
        if call.target.is_some()
            && let Some(target) = self.target_of(&call)
        {
            let until = &mut self.racks[target.0].devices_until;
            *until = (*until).max(self.truth.now + takes);
        }
        self.racks[host.0].journal_begins(&call);
        self.begin_stage(host, &call);
        if call.class != "stonith" {
            let fact = Fact::RunBegins {
                host,
                resource: base(&call.resource).to_owned(),
                action: call.action.clone(),
                name: call.name.clone(),
                recurring,
            };
            self.runs += 1;
            self.fact(&fact);
            // What an agent makes of it, one that hangs included, is its own affair.
            if call.action == "notify" {
                self.is_told(host, &call);
            }
        } else {
            self.runs += 1;
        }
        let number = self.runs;
        let rack = &mut self.racks[host.0];
        rack.runs.insert(
            number,
            Run {
                run,
                call,
                began: self.truth.now,
                outcome,
                works,
                is_troubled,
                born_in: rack.lives,
                awaited_by: rack.lives,
            },
        );
        let powers = rack.powers;
        let at = self.truth.now + takes;
        self.queue.push(
            at,
            Happening::RunEnds {
                host,
                powers,
                run: number,
            },
        );
    }

    fn trouble(&self, host: Host, call: &AgentCall) -> Option<Manner> {
        self.ongoing
            .iter()
            .find_map(|number| match &self.scenario.steps[*number].fault {
                Fault::Agent {
                    resource,
                    action,
                    manner,
                } if *resource == base(&call.resource) && *action == call.action => Some(*manner),
                Fault::StorageStuck(stuck) if *stuck == host && call.class != "stonith" => {
                    Some(Manner::Hangs)
                }
                Fault::NotInstalled(at, resource)
                    if *at == host && *resource == base(&call.resource) =>
                {
                    Some(Manner::Missing)
                }
                _ => None,
            })
    }

    fn agent_course(&mut self, host: Host, call: &AgentCall) -> Course {
        let takes = match call.action.as_str() {
            "start" => self.agent_chance.between(50, 800) * MS,
            "stop" | "promote" | "demote" => self.agent_chance.between(30, 500) * MS,
            "migrate_to" => self.agent_chance.between(100, 4_000) * MS,
            _ => self.agent_chance.between(3, 30) * MS,
        };
        let mut course = Course {
            takes,
            outcome: Outcome::Exited(0),
            works: true,
        };
        let resource = base(&call.resource);
        let is_possible = match call.action.as_str() {
            "start" => self.has_what_it_needs(host, resource),
            "promote" | "migrate_to" | "migrate_from" | "reload-agent" => {
                self.truth.stage(host, resource) == Stage::Running
            }
            _ => true,
        };
        if !is_possible {
            course.outcome = Outcome::Exited(1);
            course.works = false;
        }
        // A lying probe would make every manager wrong.
        let is_probe = call.action == "monitor" && call.interval_ms == 0;
        let probes_fail = self.scenario.probes_fail;
        let befalls_probes = |manner: &Manner| match manner {
            Manner::Slow | Manner::Missing => true,
            Manner::Lies => false,
            Manner::Fails | Manner::FailsLate | Manner::Hangs => probes_fail,
        };
        let trouble = self.trouble(host, call);
        match trouble.filter(|manner| !is_probe || befalls_probes(manner)) {
            Some(Manner::Fails) => {
                course.outcome = Outcome::Exited(1);
                course.works = false;
            }
            // A stop that works and says no is a stop that must be believed to have failed.
            Some(Manner::FailsLate) => course.outcome = Outcome::Exited(1),
            Some(Manner::Missing) => {
                self.situation("an agent was not installed");
                course.outcome = *self
                    .agent_chance
                    .pick(&[Outcome::Exited(5), Outcome::NotRun]);
                course.works = false;
            }
            Some(Manner::Hangs) => course.takes = 100_000 * SECOND,
            Some(Manner::Slow) => course.takes += self.agent_chance.between(1_000, 9_000) * MS,
            Some(Manner::Lies) => {
                course.works = false;
                if call.action == "monitor" {
                    self.situation("a monitor lied");
                } else if is_possible && call.action == "start" {
                    self.situation("a start was said to have worked and had not");
                }
            }
            None => {}
        }
        course
    }

    fn has_what_it_needs(&self, host: Host, resource: &str) -> bool {
        let has_gate = self.scenario.shape.devices.devices == Devices::BmcAndGate;
        match self.truth.resources.get(resource).map(|known| known.kind) {
            Some(Kind::Database) => self.truth.stage(host, "disk") == Stage::Running,
            Some(Kind::Mount) if has_gate => self.truth.machines[host.0].gate == Gate::Open,
            _ => true,
        }
    }

    fn begin_stage(&mut self, host: Host, call: &AgentCall) {
        if call.class == "stonith" {
            return;
        }
        let machine = &mut self.truth.machines[host.0];
        let stages = &mut machine.stages;
        let resource = base(&call.resource);
        let stage = stages.get(resource).copied().unwrap_or_default();
        match (call.action.as_str(), stage) {
            ("start", Stage::Stopped) => {
                stages.insert(resource.to_owned(), Stage::Starting);
                if resource == "db" {
                    self.truth.opens(host);
                }
            }
            ("stop", Stage::Running | Stage::Starting) => {
                stages.insert(resource.to_owned(), Stage::Stopping);
            }
            ("promote", Stage::Running) => {
                machine.promoted.insert(resource.to_owned());
            }
            _ => {}
        }
    }

    /// A run ends by itself or is killed.
    pub(crate) fn run_ends(&mut self, host: Host, powers: u64, number: u64) {
        if self.racks[host.0].powers != powers {
            return;
        }
        if self.truth.machines[host.0].paused {
            self.racks[host.0].held.push(Held::RunEnds(number));
            return;
        }
        let Some(run) = self.racks[host.0].runs.remove(&number) else {
            return;
        };
        let outcome = self.end_stage(host, &run);
        self.scores(host, &run);
        if run.call.action == "stop" && outcome != Outcome::Exited(0) {
            self.stop_failed_at.get_or_insert(self.truth.now);
        }
        if run.call.class != "stonith" {
            self.fact(&Fact::RunEnds {
                host,
                resource: base(&run.call.resource).to_owned(),
                action: run.call.action.clone(),
                outcome,
                recurring: run.call.interval_ms > 0,
            });
        } else if run.call.target.is_some() {
            self.fact(&Fact::FenceAnswered {
                by: host,
                device: run.call.resource.clone(),
            });
        }
        if run.call.interval_ms == 0 {
            self.say(host, || {
                format!(
                    "{} {} ended: {outcome:?}",
                    run.call.resource, run.call.action
                )
            });
        }
        if run.call.action == "power-status" && outcome == Outcome::Exited(2) {
            let target = self.target_of(&run.call);
            self.moment(Moment::OffConfirmed, host, target);
        }
        if run.is_troubled && outcome != Outcome::Exited(0) {
            self.fails_late();
        }
        self.report(host, &run, outcome);
    }

    /// The agents of instances with a role tell their node whenever they look how well this one could be promoted. That ends with the
    /// boot, and when it is stopped.
    fn scores(&mut self, host: Host, run: &Run) {
        let resource = base(&run.call.resource);
        let shape = &self.scenario.shape;
        let has_role = matches!(resource, "store" | "galera");
        if !has_role || !shape.scored_by_agents || !self.truth.machines[host.0].daemon {
            return;
        }
        let access = match self.truth.stage(host, resource) {
            Stage::Running => Access::Set(shape.promotion_score(host).to_string()),
            Stage::Stopped if run.call.action == "stop" => Access::Delete,
            _ => return,
        };
        let request = Request::Attribute {
            node: NodeName(host.to_string()),
            name: format!("master-{resource}"),
            access,
            lifetime: Lifetime::Reboot,
            who: "agent".to_owned(),
        };
        self.ask(host, request, Waits::Nothing);
    }

    /// An instance was told what others have done.
    fn is_told(&mut self, host: Host, call: &AgentCall) {
        let meta = |name: &str| {
            let found = call.meta.iter().find(|(known, _)| known == name);
            found.map_or("", |(_, value)| value.as_str())
        };
        if meta("notify_type") != "post" {
            return;
        }
        let operation = meta("notify_operation").to_owned();
        let nodes = meta(&format!("notify_{operation}_uname"));
        let about = nodes
            .split_whitespace()
            .filter_map(|name| self.names.get(&NodeName(name.to_owned())).copied())
            .collect();
        self.fact(&Fact::Told {
            host,
            resource: base(&call.resource).to_owned(),
            operation,
            about,
        });
    }

    fn report(&mut self, host: Host, run: &Run, outcome: Outcome) {
        // Who watches a run of an earlier life of the daemon often does not learn its exit code.
        let is_adopted = run.born_in != self.racks[host.0].lives;
        let outcome = if is_adopted && self.agent_chance.chance(Rate::percent(50)) {
            self.situation("a run's result was lost");
            Outcome::Lost
        } else {
            outcome
        };
        let reason = if outcome == Outcome::Exited(0) {
            ""
        } else {
            "as the world wants it"
        };
        let result = AgentResult {
            outcome,
            exit_reason: reason.to_owned(),
            output: String::new(),
            took_ms: (self.truth.now - run.began) / MS,
            digests: Some(digests(&run.call)),
        };
        let rack = &mut self.racks[host.0];
        rack.journal_ends(&run.call, &result);
        if rack.lives == run.awaited_by {
            let life = rack.lives;
            self.deliver(
                host,
                life,
                Event::AgentDone {
                    run: run.run,
                    result,
                },
            );
        }
    }

    fn end_stage(&mut self, host: Host, run: &Run) -> Outcome {
        let resource = base(&run.call.resource);
        if run.call.class == "stonith" {
            return run.outcome;
        }
        if run.call.action == "migrate_to" {
            return self.is_moved(host, run);
        }
        let stage = self.truth.stage(host, resource);
        let machine = &mut self.truth.machines[host.0];
        let stages = &mut machine.stages;
        // A start of what runs already changes nothing.
        let starts = run.call.action == "start" && stage == Stage::Starting;
        let is_taken = run.works && (starts || run.call.action == "reload-agent");
        if is_taken && let Some(revision) = revision(&run.call) {
            machine.revisions.insert(resource.to_owned(), revision);
        }
        match run.call.action.as_str() {
            "start" if stage == Stage::Starting => {
                let becomes = if run.works {
                    Stage::Running
                } else {
                    Stage::Stopped
                };
                stages.insert(resource.to_owned(), becomes);
                run.outcome
            }
            "stop" => {
                if run.works {
                    stages.remove(resource);
                    machine.promoted.remove(resource);
                } else if stage == Stage::Stopping {
                    stages.insert(resource.to_owned(), Stage::Running);
                }
                run.outcome
            }
            // Who fails to promote is what it was before; who fails to demote, too.
            "promote" | "demote" => {
                if run.works == (run.call.action == "demote") {
                    machine.promoted.remove(resource);
                }
                run.outcome
            }
            "monitor" if run.outcome == Outcome::Exited(0) && !run.works => {
                let is_there = matches!(stage, Stage::Running | Stage::Stopping);
                let is_asked =
                    |(name, value): &(String, String)| name == "role" && value == "Promoted";
                Outcome::Exited(match run.call.meta.iter().any(is_asked) {
                    _ if is_there => 7,
                    true => 8,
                    false => 0,
                })
            }
            "monitor" | "status" if run.outcome == Outcome::Exited(0) => match stage {
                Stage::Running | Stage::Stopping if machine.promoted.contains(resource) => {
                    Outcome::Exited(8)
                }
                Stage::Running | Stage::Stopping => Outcome::Exited(0),
                Stage::Starting => Outcome::Exited(1),
                Stage::Stopped => Outcome::Exited(7),
            },
            _ => run.outcome,
        }
    }

    /// A process goes on elsewhere, where that machine is there to take it.
    fn is_moved(&mut self, host: Host, run: &Run) -> Outcome {
        let mut meta = run.call.meta.iter();
        let target = meta.find(|(name, _)| name == "migrate_target");
        let target = target.and_then(|(_, name)| self.names.get(&NodeName(name.clone())));
        let Some(target) = target.copied().filter(|_| run.works) else {
            return run.outcome;
        };
        // Its connection does not outlive the boot that it was made with.
        let is_there = self.truth.machines[target.0].booted
            && self.racks[target.0].booted_at <= run.began
            && self.net.is_connected(host, target);
        let resource = base(&run.call.resource);
        if !is_there || self.truth.stage(host, resource) != Stage::Running {
            return Outcome::Exited(1);
        }
        self.situation("a process was moved while it ran");
        let source = &mut self.truth.machines[host.0];
        source.stages.remove(resource);
        let revision = source.revisions.remove(resource);
        let target = &mut self.truth.machines[target.0];
        target.stages.insert(resource.to_owned(), Stage::Running);
        let moved = revision.map(|revision| (resource.to_owned(), revision));
        target.revisions.extend(moved);
        run.outcome
    }

    /// The daemon kills a run.
    pub(crate) fn kill_agent(&mut self, host: Host, run: RunId) {
        let found = self.racks[host.0]
            .runs
            .iter_mut()
            .find(|(_, candidate)| candidate.run == run);
        let Some((number, candidate)) = found else {
            return;
        };
        let number = *number;
        candidate.outcome = Outcome::TimedOut;
        candidate.works = candidate.works && self.agent_chance.chance(Rate::percent(50));
        let powers = self.racks[host.0].powers;
        self.say(host, || format!("kills run {run}"));
        self.queue.push(
            self.truth.now + MS,
            Happening::RunEnds {
                host,
                powers,
                run: number,
            },
        );
    }
}
