//! Without quorum: what this node does by itself (`no-quorum-policy`), once its lease is gone and no fencing
//! of its peer is under way that would bring the quorum back.

use std::collections::{BTreeMap, BTreeSet};

use quorate_scheduler::plan::ActionKind;

use crate::api::event::{AgentCall, Effect, LogLevel};
use crate::base::cbor;
use crate::base::ids::Millis;
use crate::base::seeded::{self, Bug};
use crate::engine::Blocked;
use crate::manager::executor::Lease;
use crate::manager::orders::{self};
use crate::manager::outbox::Outbox;
use crate::manager::runner::{Runner, Step, is_free, runs_on};
use crate::state::apply::{is_failure, rc_and_status, record_history};
use crate::state::cut_off;
use crate::state::facts::{self, Quorum};
use crate::state::marks::{is_local, local_name};
use crate::state::{ClusterState, NodeStatus, OpRecord};

use super::Node;

/// Between two looks.
const LOOK_MS: u64 = 500;
/// Under this name a wait is remembered on this boot.
const WAIT: &str = "without-lease";

/// How long a node has done without a lease. The others count on its end: it does not begin anew with each start of the daemon.
#[derive(Clone, Copy, PartialEq, Eq, minicbor::Encode, minicbor::Decode)]
struct Wait {
    /// On the clock of this boot, which all its daemons share.
    #[n(0)]
    since_ms: u64,
    /// It has found a leader again since its lease ended: that one had the time to give it another.
    #[n(1)]
    is_renewed: bool,
}

/// A local stop under way.
#[derive(Default)]
pub(super) struct LocalStop {
    wait: Option<Wait>,
    /// What outlives this daemon of it.
    remembered: Option<Wait>,
    /// It hears of a leader.
    has_leader: bool,
    runner: Option<Runner>,
    /// Its plan stops everything. What the promise allows to stay is skipped.
    is_forced: bool,
    look_at: Option<Millis>,
    number: u64,
    has_told: bool,
}

impl LocalStop {
    /// With what an earlier daemon of this boot has left.
    pub(super) fn left(remembered: &BTreeMap<String, Vec<u8>>, now: Millis) -> Self {
        let bytes = remembered.get(WAIT);
        Self {
            // Not before the shell has told what runs still.
            look_at: bytes.map(|_| now.plus(1)),
            remembered: bytes.and_then(|bytes| minicbor::decode(bytes).ok()),
            ..Self::default()
        }
    }

    fn remember(&mut self, wait: Option<Wait>, out: &mut Outbox) {
        if std::mem::replace(&mut self.remembered, wait) == wait {
            return;
        }
        let encode = |wait| cbor::encode(wait);
        out.effect(Effect::Remember {
            key: WAIT.to_owned(),
            value: wait.map(encode),
        });
    }

    /// The other voter's boot has ended. However long that took, this node now has its full time to become the leader.
    pub(super) fn peer_is_off(&mut self, now: Millis) {
        if let Some(wait) = &mut self.wait {
            wait.since_ms = now.0;
        }
    }

    /// When it needs the next tick.
    pub(super) fn deadline(&self) -> Millis {
        self.look_at.unwrap_or(Millis(u64::MAX))
    }
}

impl Node {
    /// Stops what must not run without quorum.
    pub(super) fn stop_locally(&mut self, out: &mut Outbox) {
        let now = self.now.mono;
        // Not whether it hears of a leader: one that does not hear this node gives it no lease, and has others start what it runs.
        if self.lease() == Lease::Valid && !self.is_cast_out() || self.held_here().is_empty() {
            self.local.remember(None, out);
            self.local = LocalStop {
                number: self.local.number,
                ..LocalStop::default()
            };
            return;
        }
        let since = self.waits_since(out);
        if self.local.look_at.is_some_and(|at| at > now) {
            return;
        }
        self.local.look_at = Some(now.plus(LOOK_MS));
        if self.must_hold(since) {
            return;
        }
        if self.leaves_all_alone(&self.state_to_end_by()) && self.promised_to_end().is_empty() {
            // When it is back it hears of the maintenance's end before it has a lease.
            if let Some(wait) = &mut self.local.wait {
                wait.since_ms = now.0;
            }
            if self.local.has_told {
                return;
            }
        }
        if !self.local.has_told {
            self.local.has_told = true;
            let policy = match self.is_succeeded_unfenced() {
                true => "stop",
                false => self.state.option("no-quorum-policy").unwrap_or("stop"),
            };
            let leader = self.leader.as_ref().filter(|leader| **leader != self.name);
            let text = match leader {
                _ if self.is_cast_out() => {
                    "This node was fenced but is still powered on. It is stopping its resources and will start none until it is rebooted.".to_owned()
                }
                _ if facts::is_in_maintenance(&self.state_to_end_by()) && self.promised_to_end().is_empty() => {
                    "No quorum, but the cluster is in maintenance: resources keep running.".to_owned()
                }
                Some(leader) => format!(
                    "The leader {leader} receives no messages from this node and considers it lost: applying no-quorum-policy={policy}."
                ),
                None => format!("Quorum was not regained in time: applying no-quorum-policy={policy}."),
            };
            out.log(LogLevel::Warn, text);
        }
        if self
            .local
            .runner
            .as_ref()
            .is_none_or(|runner| runner.is_over(now))
        {
            self.plan_locally();
        }
        self.drive_locally(out);
    }

    /// The log has this boot as fenced by a device that reads no power state: one that cuts it off from its storage, or that has not worked.
    /// The others start what it runs, order nothing here, and give it leases still.
    fn is_cast_out(&self) -> bool {
        let own = self.state.node(&self.name);
        let certificate = own.and_then(|own| own.certificate.as_ref());
        certificate.is_some_and(|it| it.boot == self.incarnation.boot && !it.evidence.is_off())
    }

    /// It holds nothing but what the operator wants left alone.
    pub(super) fn leaves_all_alone(&self, state: &ClusterState) -> bool {
        let held = self.held_here();
        held.iter()
            .all(|id| facts::is_left_alone(state, &self.name, id))
    }

    /// Since when this node has done without a lease.
    fn waits_since(&mut self, out: &mut Outbox) -> Millis {
        let now = self.now.mono;
        // A member without a vote notices later that there is no leader: what counts is the end of its lease.
        let lease = self.engine.as_ref().and_then(super::Engine::lease_until);
        let earliest = Millis(now.0.saturating_sub(self.settings.detection_ms));
        // Who hears its leader all the same has slept perhaps, and is about to get a lease again.
        let began = match lease {
            Some(until) if self.leader.is_none() => until.clamp(earliest, now),
            _ => now,
        };
        let is_forgotten = |_: &Wait| seeded::has(Bug::WaitsAnew);
        let earlier = || self.local.remembered.filter(|wait| !is_forgotten(wait));
        let known = self.local.wait.or_else(earlier);
        let has_leader = self.leader.is_some();
        let had_leader = std::mem::replace(&mut self.local.has_leader, has_leader);
        let wait = match known {
            Some(wait) if wait.is_renewed || had_leader || !has_leader => wait,
            Some(_) => Wait {
                since_ms: now.0,
                is_renewed: true,
            },
            None => Wait {
                since_ms: began.0,
                is_renewed: false,
            },
        };
        self.local.wait = Some(wait);
        // Where nobody counts on its end, a daemon that was started anew has all its time to find the others.
        if self.is_succeeded_unfenced() && self.state.members.len() > 1 {
            self.local.remember(Some(wait), out);
        }
        Millis(wait.since_ms)
    }

    /// What this boot may be running: what the log says, and what was begun or stopped here since.
    pub(super) fn held_here(&self) -> BTreeSet<String> {
        let boot = self.incarnation.boot;
        let mut held: BTreeSet<String> = self
            .state
            .holders
            .iter()
            .filter(|(_, nodes)| {
                nodes
                    .get(&self.name)
                    .is_some_and(|holder| holder.boot == boot)
            })
            .map(|(resource, _)| resource.clone())
            .collect();
        held.extend(self.executor.monitored_resources());
        held.extend(
            self.service_lease()
                .into_iter()
                .flat_map(|it| it.revoked.keys().cloned()),
        );
        for report in self.executor.unrecorded() {
            let (rc, status) = rc_and_status(report.result.outcome);
            let is_probe = report.operation == "monitor" && report.interval_ms == 0;
            let is_over =
                status == 0 && (report.operation == "stop" && rc == 0 || is_probe && rc == 7);
            if is_over {
                held.remove(&report.resource);
            } else if matches!(
                report.operation.as_str(),
                "start" | "promote" | "migrate_from"
            ) {
                held.insert(report.resource.clone());
            }
        }
        held.extend(self.unlogged_runs().map(|call| call.resource.clone()));
        held
    }

    /// What was begun or found here and has no history: its result is not there yet; the log has forgotten all of this boot; or an earlier
    /// session had applied more of the log than this one has yet, while others count on the stops.
    fn unlogged_runs(&self) -> impl Iterator<Item = &AgentCall> {
        let is_cast_out = self.is_cast_out();
        let own = self.state.node(&self.name);
        let may_be_behind = own.is_some_and(|own| own.incarnation != self.incarnation)
            && self.is_counted_on(&self.state)
            && !self.is_one_of_two();
        let is_held = |id: &str| self.state.holder(&self.name, id).is_some();
        let forgotten = self
            .executor
            .runs_with()
            .filter(move |call| is_cast_out || may_be_behind && !is_held(&call.resource));
        self.executor.begun().chain(forgotten)
    }

    /// A pair whose other half is being fenced, or was left alone without fencing, goes on: losing the
    /// standby must not stop the service. The policy applies once the fencing has failed.
    fn must_hold(&self, since: Millis) -> bool {
        let now = self.now.mono;
        if now.since(since) < self.patience_ms() && !seeded::has(Bug::ElectionNotAwaited) {
            return true;
        }
        let is_within_limit = |blocked: &Blocked| match blocked {
            Blocked::FencingPeer { peer, .. } => {
                now.since(since) < crate::state::devices::longest_off_ms(&self.state, peer)
            }
            _ => false,
        };
        self.blocked.iter().any(is_within_limit)
    }

    /// How long a node without a quorum goes on before the policy applies. Whoever can be fenced is not succeeded before that has
    /// happened: it can wait for a second election, if the first one was disturbed.
    fn patience_ms(&self) -> u64 {
        let can_be_fenced = facts::is_fencing_enabled(&self.state)
            && !crate::state::devices::levels(&self.state, &self.name).is_empty();
        // The others then count on the end of its lease, and not on its stops.
        let is_leased = self.service_lease().is_some() && !self.promise.obeyed().is_binding();
        let patience = if can_be_fenced || is_leased {
            crate::base::lease::PATIENCE
        } else {
            1
        };
        let promised_ms = self.promise.obeyed().detection_ms;
        self.settings.detection_ms.min(promised_ms) * patience
    }

    /// Nobody fences it, and others may start what it runs when it has had the time to stop it: then no other policy than that
    /// would leave it one owner. Of a pair neither goes on without the other one.
    fn is_succeeded_unfenced(&self) -> bool {
        self.promise.obeyed().stops
            || !(facts::is_fencing_enabled(&self.state) || self.is_one_of_two())
    }

    /// This node is one of exactly two voters.
    pub(super) fn is_one_of_two(&self) -> bool {
        self.is_pair && self.state.is_voter(&self.name)
    }

    fn plan_locally(&mut self) {
        let wall_ms = self.now.wall_ms;
        let alone = self.state_alone();
        let mut cib = facts::cib(&alone, Quorum::Lost, wall_ms);
        if self.is_succeeded_unfenced() || self.is_cast_out() {
            cut_off::has_to_stop(&mut cib);
        }
        let mut plan = cut_off::plan(&alone, &cib, wall_ms, false, self.scheduler);
        // The promise comes first: since it was made, the log may have brought a reason to leave more running.
        let planned = cut_off::subjects(&plan, &[ActionKind::Stop, ActionKind::Probe]);
        // With only a watchdog, `no-quorum-policy` decides whether a stop comes before the reset. A later maintenance does not.
        let is_owed = |id: &String| {
            let is_due =
                self.promise.obeyed().stops || facts::is_left_alone(&self.state, &self.name, id);
            is_due && !planned.contains(id.as_str())
        };
        self.local.is_forced =
            self.promised_to_end().iter().any(is_owed) && !seeded::has(Bug::PromiseBroken);
        if self.local.is_forced {
            facts::set_option(&mut cib.configuration, "stop-all-resources", "true");
            plan = cut_off::plan(&alone, &cib, wall_ms, true, self.scheduler);
        }
        if plan.actions.iter().any(|action| !action.inputs.is_empty())
            && seeded::has(Bug::LocalStopUnordered)
        {
            plan.actions
                .iter_mut()
                .for_each(|action| action.inputs.clear());
        }
        self.local.number += 1;
        let number = self.local.number;
        self.local.runner = Some(Runner::new(number, self.term, plan, "no quorum".to_owned()));
    }

    fn drive_locally(&mut self, out: &mut Outbox) {
        let Some(mut runner) = self.local.runner.take() else {
            return;
        };
        for id in runner.running().collect::<Vec<_>>() {
            if let Some(is_expected) = self
                .executor
                .kept_result(&local_name(&runner.name(id), self.incarnation.session))
            {
                runner.end(id, is_expected);
            }
        }
        let held = self.held_here();
        for _ in 0..1_000 {
            let ready = runner.ready(self.now.mono);
            if ready.is_empty() {
                break;
            }
            for id in ready {
                let action = runner.action(id).clone();
                let is_here = runs_on(&action) == Some(self.name.0.as_str());
                // What an operator has cleaned up is not known to run, and has to be stopped if it does: looking harms nobody.
                let ends = matches!(
                    action.kind,
                    ActionKind::Stop
                        | ActionKind::Demote
                        | ActionKind::Cancel
                        | ActionKind::Notify
                        | ActionKind::Probe
                );
                // Of what this boot does not hold nothing can be found, and what it does hold must not wait for that: without fencing
                // others start it after a while.
                let is_idle_look = action.kind == ActionKind::Probe
                    && action
                        .resource
                        .as_ref()
                        .is_none_or(|resource| !held.contains(&resource.id));
                let forced = action.resource.as_ref().filter(|_| self.local.is_forced);
                let is_kept = forced.is_some_and(|it| self.promise.obeyed().may_keep(&it.id));
                if is_free(action.kind) || !is_here || is_idle_look || is_kept {
                    runner.set(id, Step::Done);
                    continue;
                }
                if !ends || forced.is_some_and(|it| self.has_failed_to_stop(&it.id)) {
                    // Nothing begins without quorum, and no stop is repeated without end.
                    runner.set(id, Step::Failed);
                    continue;
                }
                let name = local_name(&runner.name(id), self.incarnation.session);
                let transition = (runner.term, runner.number, id.0);
                let order = orders::order(&self.state, &action, name, transition);
                let Some((_, mut order)) = order else {
                    runner.set(id, Step::Failed);
                    continue;
                };
                order.term = self.executor.term();
                runner.sent(id, self.now.mono, Millis(u64::MAX));
                self.executor.order(order, Lease::Expired, self.now, out);
            }
        }
        self.local.runner = Some(runner);
    }

    fn has_failed_to_stop(&self, resource: &str) -> bool {
        self.executor.unrecorded().into_iter().any(|report| {
            let is_it = report.resource == resource && report.operation == "stop";
            is_it && is_local(&report.action) && is_failure(report.result.outcome, 0)
        })
    }

    /// The state as this node must act on it alone, with what was begun here, whether the log has it yet or not.
    fn state_alone(&self) -> ClusterState {
        let mut alone = cut_off::state_of(&self.state_to_end_by(), &self.name);
        let Some(node) = alone.nodes.get_mut(&self.name) else {
            return alone;
        };
        if seeded::has(Bug::LocalStopForgets) || seeded::has(Bug::UnrecordedForgotten) {
            return alone;
        }
        for resource in self.executor.monitored_resources() {
            node.has_begun(&resource);
        }
        for report in self.executor.unrecorded() {
            record_history(node, report);
            let has_failed = is_failure(report.result.outcome, report.expected_rc);
            // It may block (`on-fail=block`), and the others cannot know. What fails on the way down cannot be helped.
            if has_failed && !is_local(&report.action) && self.is_succeeded_unfenced() {
                forget_failures(node, &report.resource);
            }
        }
        for call in self.unlogged_runs() {
            begins(node, call);
        }
        alone
    }
}

/// It counts as running, and well.
fn forget_failures(node: &mut NodeStatus, resource: &str) {
    let Some(record) = node.resources.get_mut(resource) else {
        return;
    };
    let failure = record.operations.get(&format!("{resource}_last_failure_0"));
    // A probe that finds it running has not failed, whatever was expected of it.
    let has_found = |known: &OpRecord| {
        known.operation == "monitor" && known.status == 0 && matches!(known.rc, 0 | 8)
    };
    if let Some(call_id) = failure.filter(|it| !has_found(it)).map(|it| it.call_id) {
        let operations = &mut record.operations;
        operations.retain(|_, operation| operation.call_id != call_id);
        node.has_begun(resource);
    }
}

/// A call that was begun here, with what runs it.
fn begins(node: &mut NodeStatus, call: &AgentCall) {
    let record = node.resources.entry(call.resource.clone()).or_default();
    record.class.clone_from(&call.class);
    record.provider.clone_from(&call.provider);
    record.agent.clone_from(&call.agent);
    node.has_begun(&call.resource);
}
