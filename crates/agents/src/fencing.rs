//! Carries out a fence action: waits its delay, runs its programs, tries again within its time.

use std::time::{Duration, Instant};

use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::api::reason::ExitReason;
use quorate_core::base::ids::RunId;
use quorate_model::crm::mask_said;
use quorate_model::fence_agents::{SBD_AGENT, names};

use crate::execute::{Ended, Finished};
use crate::fence_device::Device;
use crate::journal::RunDirectory;
use crate::runner::{Runner, ended};
use crate::stonith::{FencePlan, Reading, Step};
use crate::{outcome, sbd};

/// Pause before a failed step is tried again.
const PAUSE_BEFORE_RETRY: Duration = Duration::from_millis(500);

/// What a step's end means: the code for the core, or why it is a failure.
fn read(call: &AgentCall, step: &Step, finished: &Finished) -> Option<i32> {
    match (step.reading, &finished.ended) {
        (
            Reading::Success | Reading::FenceStatus | Reading::PathStatus | Reading::AnyStatus,
            Ended::Exited(0),
        ) => Some(0),
        (Reading::FenceStatus | Reading::PathStatus, Ended::Exited(2)) => Some(2),
        (Reading::ListsTarget, Ended::Exited(0)) => {
            let plug = Device::new(&call.parameters).plug(call.target.as_deref()?);
            let mut listed = names(&finished.stdout);
            listed
                .any(|name| name.eq_ignore_ascii_case(&plug))
                .then_some(0)
        }
        (Reading::Ipmitool, Ended::Exited(0)) => {
            let said = finished.stdout.to_ascii_lowercase();
            // Nothing but these words will do: a power state that is not certain is unknown.
            match said.trim() {
                "chassis power is on" => Some(0),
                "chassis power is off" => Some(2),
                _ => None,
            }
        }
        _ => None,
    }
}

/// A number between 0 and `below`, different from run to run and node to node.
fn random(below: u64) -> u64 {
    use std::hash::{BuildHasher, Hasher};
    let seeded = std::collections::hash_map::RandomState::new();
    seeded.build_hasher().finish() % below.max(1)
}

fn left_ms(deadline: Instant) -> u64 {
    let left = deadline.saturating_duration_since(Instant::now());
    u64::try_from(left.as_millis()).unwrap_or(u64::MAX)
}

impl Runner {
    /// Carries out the plan. A message of SBD counts only from when it is seen on the disks.
    pub(crate) async fn fence(
        &self,
        run: RunId,
        directory: &RunDirectory,
        call: &AgentCall,
        plan: &FencePlan,
    ) -> AgentResult {
        if call.agent != SBD_AGENT || plan.steps.is_empty() {
            return self.run_plan(run, directory, call, plan).await;
        }
        let disks = match sbd::Disks::open(call).await {
            Ok(disks) => disks,
            Err(why) => return outcome::exited(1, why, 0),
        };
        let plan = disks.restrict(plan);
        let mut agent = std::pin::pin!(self.run_plan(run, directory, call, &plan));
        let Some(slot) = sbd::slot(&plan) else {
            return agent.await;
        };
        tokio::select! {
            stopped_at = disks.await_message(slot) => tokio::join!(agent, tokio::time::sleep_until(stopped_at.into())).0,
            result = &mut agent => match result.outcome {
                Outcome::Exited(0) => outcome::exited(1, format!("{SBD_AGENT} reported success, but the message to {slot} did not reach the disks"), result.took_ms),
                _ => result,
            },
        }
    }

    async fn run_plan(
        &self,
        run: RunId,
        directory: &RunDirectory,
        call: &AgentCall,
        plan: &FencePlan,
    ) -> AgentResult {
        let began = Instant::now();
        let (least, most) = plan.delay_ms;
        if most > 0 {
            let delay = Duration::from_millis(least + random(most - least + 1));
            let is_killed = tokio::select! {
                () = tokio::time::sleep(delay) => false,
                () = self.killed(run) => true,
            };
            if is_killed {
                let mut result =
                    outcome::not_run("cancelled during the fencing delay; the agent was not run");
                result.took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
                return result;
            }
        }
        let deadline = Instant::now() + Duration::from_millis(plan.timeout_ms);
        let mut result = outcome::exited(0, "", 0);
        for step in &plan.steps {
            let (code, finished) = self
                .try_step(run, directory, call, step, plan.attempts, deadline)
                .await;
            result = describe(call, step, code, &finished);
            if code.is_none() {
                break;
            }
        }
        result.took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        result
    }

    async fn try_step(
        &self,
        run: RunId,
        directory: &RunDirectory,
        call: &AgentCall,
        step: &Step,
        attempts: u32,
        deadline: Instant,
    ) -> (Option<i32>, Finished) {
        let mut last = ended(Ended::TimedOut);
        for attempt in 1..=attempts {
            let mut job = step.job.clone();
            job.timeout_ms = left_ms(deadline);
            if job.timeout_ms == 0 {
                break;
            }
            directory.clear_finished();
            let finished = self
                .supervise(run, directory, &job)
                .await
                .unwrap_or_else(|error| {
                    ended(Ended::Unable(format!(
                        "cannot write the agent journal: {error}; the agent was not run"
                    )))
                });
            let code = read(call, step, &finished);
            let may_help = matches!(finished.ended, Ended::Exited(_) | Ended::Signaled(_));
            if code.is_some() || !may_help {
                return (code, finished);
            }
            last = finished;
            if attempt < attempts {
                let pause = PAUSE_BEFORE_RETRY.min(Duration::from_millis(left_ms(deadline)));
                tokio::time::sleep(pause).await;
            }
        }
        (None, last)
    }
}

fn describe(call: &AgentCall, step: &Step, code: Option<i32>, finished: &Finished) -> AgentResult {
    if step.reading == Reading::PathStatus && code == Some(2) {
        let target = call.target.as_deref().unwrap_or("the node");
        return outcome::not_run(format!(
            "{} has isolated {target} but cannot confirm a power-off: {} does not control power",
            call.resource, call.agent
        ));
    }
    if step.reading == Reading::ListsTarget && code.is_none() && finished.ended == Ended::Exited(0)
    {
        let listed: Vec<&str> = names(&finished.stdout).collect();
        let reason = ExitReason::FenceUnlisted {
            device: call.resource.clone(),
            node: call.target.clone().unwrap_or_default(),
            listed: if listed.is_empty() {
                "(none)".to_owned()
            } else {
                listed.join(", ")
            },
        };
        return outcome::exited(1, reason.to_string(), finished.took_ms);
    }
    if let Some(code) = code {
        let mut result = outcome::exited(code, "", finished.took_ms);
        result.output = match call.action.as_str() {
            // What it lists, without what it said besides.
            "list" | "getconfignames" => finished.stdout.clone(),
            _ => mask_said(&finished.output, &call.parameters),
        };
        return result;
    }
    let mut result = outcome::of(call, finished);
    let has_run = matches!(finished.ended, Ended::Exited(_) | Ended::Signaled(_));
    if let Outcome::Exited(code) = result.outcome
        && has_run
    {
        result.outcome = Outcome::Exited(1);
        let node = call
            .target
            .as_deref()
            .map(|node| format!(" {node}"))
            .unwrap_or_default();
        let said = finished
            .output
            .lines()
            .map(str::trim)
            .rfind(|line| !line.is_empty());
        let said = said.map_or_else(
            || "no output".to_owned(),
            |line| format!("last output: {}", mask_said(line, &call.parameters)),
        );
        let (device, code, output) = (call.resource.clone(), code.to_string(), said);
        let reason = match step.reading {
            Reading::Success => ExitReason::FenceFailed {
                what: format!("{}{node}", call.action),
                device,
                code,
                output,
            },
            Reading::ListsTarget => ExitReason::FenceListFailed {
                device,
                code,
                output,
            },
            _ => ExitReason::PowerUnknown {
                device,
                node: call.target.as_deref().unwrap_or("the node").to_owned(),
                code,
                output,
            },
        };
        result.exit_reason = reason.to_string();
    }
    result
}
