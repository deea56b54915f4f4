//! The executor of every node: runs what the leader orders, at most once, and the recurring monitors.
//!
//! It obeys the newest term it has heard of and orders for its own boot only. Results are kept and sent until
//! the log has them; a repeated order is answered with the kept result.

mod adopt;
mod alone;
mod monitors;
mod results;
mod running;
mod slots;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::api::event::{AgentCall, AgentResult, Effect, LogLevel, NOT_RUNNING, Outcome};
use crate::api::message::{Message, NodeInventory, Order, OrderKind};
use crate::api::report::Report;
use crate::api::start::Inventory;
use crate::base::bounds::push_bounded;
use crate::base::cbor;
use crate::base::ids::{Incarnation, Millis, NodeName, Now, RunId, Term};
use crate::base::invariants::{Checked, require};
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::{Outbox, To};

/// Results that are sent again until the log has them: every so often.
const RESEND_MS: u64 = 500;
/// Results kept for repeated orders.
const KEPT_MAX: usize = 512;
/// Results of fence devices kept for repeated askings.
const DEVICES_DONE_MAX: usize = 64;
/// How long an order waits for the lease.
const LEASE_WAIT_MS: u64 = 250;
/// Orders that wait for one resource.
const QUEUE_MAX: usize = 64;

/// Whether this node may begin something.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Lease {
    /// It may.
    Valid,
    /// It may not.
    #[default]
    Expired,
}

/// What a run is for.
#[derive(Debug, Clone, PartialEq)]
enum Purpose {
    /// An order.
    Order(Box<Order>),
    /// A recurring monitor.
    Recurring(String),
    /// A fence device, for a coordinator.
    Device {
        id: u64,
        term: Term,
        by: Coordinator,
    },
    /// A look at what an earlier session's run led to.
    Verify(Box<Order>),
    /// Killed and of no interest any more.
    Discarded,
}

/// For whom a fence device runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Coordinator {
    /// This node's own coordinator.
    Own,
    /// Another node's.
    Node(NodeName),
}

/// A run of this session.
#[derive(Debug, Clone)]
struct Run {
    purpose: Purpose,
    /// The resource that it keeps busy.
    resource: String,
    /// The node that a fence device is to end with it.
    ends: Option<NodeName>,
    /// An earlier session began it, or did not get to it.
    is_left: bool,
    /// It only looks.
    is_look: bool,
}

/// The node that a fence device is to end by this call.
fn ends(call: &AgentCall) -> Option<NodeName> {
    let is_end = matches!(call.action.as_str(), "off" | "reboot");
    call.target
        .as_deref()
        .filter(|_| is_end)
        .map(NodeName::from)
}

/// Whether a call changes nothing.
fn is_look(call: &AgentCall) -> bool {
    matches!(call.action.as_str(), "monitor" | "power-status")
}

/// A recurring monitor.
#[derive(Debug, Clone)]
struct Recurring {
    order: Order,
    /// When it runs next.
    next: Millis,
    /// What it said last: exit code and status.
    last: Option<(i32, i32)>,
    /// The same once it has failed, also in an earlier session.
    failed: Option<(i32, i32)>,
    /// It runs now.
    run: Option<RunId>,
    /// Something has happened to the resource since its last run began: it is due at once, or when that has ended.
    again: bool,
}

/// A fence device's run has ended.
#[derive(Debug, Clone)]
pub struct DeviceResult {
    /// Names the run for its coordinator.
    pub id: u64,
    /// The coordinator's term.
    pub term: Term,
    /// How.
    pub result: AgentResult,
}

/// The executor.
#[derive(Debug, Default)]
pub struct Executor {
    incarnation: Incarnation,
    watchdog_ms: Option<u64>,
    /// This node's own detection time, where the configuration has none.
    pub detection_ms: u64,
    /// A leader was told of it, and goes by that until this session ends.
    has_told: bool,
    /// The newest term heard of.
    term: Term,
    next_run: u64,
    next_report: u64,
    runs: BTreeMap<RunId, Run>,
    busy: BTreeMap<String, RunId>,
    queues: BTreeMap<String, VecDeque<Order>>,
    recurring: BTreeMap<String, Recurring>,
    /// Not in the log yet, in order.
    pending: VecDeque<Report>,
    /// Number of the last of them that was sent.
    sent_upto: u64,
    /// Results by action, for repeated orders.
    kept: BTreeMap<String, Report>,
    kept_order: VecDeque<String>,
    resend_at: Millis,
    is_draining: bool,
    /// As of this step.
    lease: Lease,
    /// Orders that wait for the lease, each until a time.
    without_lease: Vec<(Millis, Order)>,
    /// By resource, the last transition that started, stopped, promoted or demoted it, with its term.
    changed: BTreeMap<String, (Term, u64)>,
    /// The same of the last one that had this node look at it.
    looked: BTreeMap<String, (Term, u64)>,
    /// The last one of those that it has forgotten.
    looked_before: (Term, u64),
    /// What it did without a leader.
    alone: alone::Alone,
    /// Orders of an earlier session whose runs the shell has not told of.
    left_orders: BTreeMap<String, Order>,
    /// Where orders are remembered, by action.
    order_keys: BTreeMap<String, String>,
    /// Fence devices that were started here.
    registered: BTreeSet<String>,
    /// What the resources here were started with.
    running: running::Running,
    /// The limit on operations that run at once.
    slots: slots::Slots,
    /// What fence devices said that ran for other nodes' coordinators, for repeated askings: the oldest first.
    devices_done: VecDeque<(Coordinator, Term, u64, AgentResult)>,
    /// Results of fence devices for this node's own coordinator.
    pub device_results: Vec<DeviceResult>,
    /// The leader said that this node may leave.
    pub may_leave: bool,
}

impl Executor {
    /// Starts with what an earlier session of this boot left behind.
    #[must_use]
    pub fn start(
        incarnation: Incarnation,
        watchdog_ms: Option<u64>,
        inventory: &Inventory,
        now: Now,
    ) -> Self {
        let mut executor = Self {
            incarnation,
            watchdog_ms,
            next_run: 1,
            next_report: 1,
            ..Self::default()
        };
        executor.adopt(inventory, now);
        executor
    }

    /// Checks what must hold between two steps.
    ///
    /// # Errors
    /// The first invariant that does not hold.
    pub fn check_invariants(&self) -> Checked {
        let is_running = |(resource, run): (&String, &RunId)| {
            self.runs
                .get(run)
                .is_some_and(|it| it.resource == *resource)
        };
        require(
            self.busy.iter().all(is_running),
            "a busy resource has a running call",
        )?;
        let mut monitors = self.recurring.values().filter_map(|monitor| monitor.run);
        require(
            monitors.all(|run| self.runs.contains_key(&run)),
            "a monitor waits only for a running call",
        )?;
        let last = self.pending.back().map_or(0, |report| report.number);
        require(
            last.max(self.sent_upto) < self.next_report,
            "no report number is used twice",
        )?;
        require(
            self.kept.len() <= KEPT_MAX && self.devices_done.len() <= DEVICES_DONE_MAX,
            "the kept results are within their limits",
        )
    }

    /// The newest term it has heard of.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// A newer leader is there.
    pub fn heard_of(&mut self, term: Term) {
        self.term = self.term.max(term);
    }

    /// This node wants to leave: the next inventory says so.
    pub fn drain(&mut self) {
        self.is_draining = true;
    }

    /// What is promised to the others of the watchdog from now on. What a leader was told is kept, also that it was nothing: the log says
    /// so, and nobody asks again.
    pub fn promise(&mut self, watchdog_ms: Option<u64>) {
        if !self.has_told {
            self.watchdog_ms = watchdog_ms;
        }
    }

    /// Whether a leader has heard of a promise.
    #[must_use]
    pub fn has_promised(&self) -> bool {
        self.has_told && self.watchdog_ms.is_some()
    }

    /// Whether this session's first word to a leader is out.
    #[must_use]
    pub fn has_told(&self) -> bool {
        self.has_told
    }

    /// What it tells a leader.
    #[must_use]
    pub fn inventory(&mut self, term: Term) -> NodeInventory {
        self.has_told = true;
        let reports = self.first_results();
        // A leader plans nothing while something runs that it did not order; what an earlier session left will have a result, too. Nothing
        // rests on a fence device's start but its monitor, and the device of a dead machine often does not answer: the recovery must not
        // wait for that.
        let orders = self.ordered().chain(self.left_orders.values());
        let awaited = orders.filter(|order| order.call.class != "stonith");
        let mut running: Vec<String> = awaited.map(|order| order.name.clone()).collect();
        if reports.len() < self.pending.len() {
            // A leader plans nothing while something runs that it did not order, and asks again.
            running.push(format!("results.{}", self.incarnation.session));
        }
        NodeInventory {
            term,
            incarnation: self.incarnation,
            watchdog_ms: self.watchdog_ms,
            running,
            reports,
            is_draining: self.is_draining,
            detection_ms: self.detection_ms,
            cores: self.slots.reported_cores(),
        }
    }

    /// An order of the leader.
    pub fn order(&mut self, order: Order, lease: Lease, now: Now, out: &mut Outbox) {
        let is_older = order.term < self.term && !seeded::has(Bug::OlderTermObeyed);
        let is_for_another =
            order.boot != self.incarnation.boot && !seeded::has(Bug::OtherBootObeyed);
        if is_older || is_for_another {
            out.log(
                LogLevel::Debug,
                format!(
                    "Rejected action {}: it is from an older term or for another boot.",
                    order.name
                ),
            );
            return;
        }
        self.term = order.term;
        if order.kind == OrderKind::Expect {
            self.running.expects(&order.call);
            return self.running.save(out);
        }
        if self.is_known(&order.name) && !seeded::has(Bug::RunsTwice) {
            self.report_queued(&order.name, now, out);
            self.answer_again(&order.name, now, out);
            return;
        }
        self.lease = lease;
        if self.is_overtaken(&order, now, out) || self.waits_for_lease(&order, now) {
            return;
        }
        if self.is_outdated(&order) {
            return;
        }
        if self.is_late(&order) {
            let since = "a later transition probed or changed the resource";
            self.does_not_begin(&order, since, now, out);
            return;
        }
        match order.kind {
            OrderKind::Leave => {
                self.may_leave = true;
            }
            // Taken above: it needs no lease.
            OrderKind::Expect => {}
            OrderKind::Cancel => self.end_monitor(&order, now, out),
            OrderKind::Recurring => self.begin_recurring(order, now, out),
            OrderKind::Begin | OrderKind::End | OrderKind::Look => {
                self.changes(&order);
                self.enqueue(order, now, out);
            }
        }
    }

    /// An order that needs the lease waits where there is none: it comes within a probe's time, if at all; later the
    /// leader asks again.
    fn waits_for_lease(&mut self, order: &Order, now: Now) -> bool {
        let needs_lease = matches!(order.kind, OrderKind::Begin | OrderKind::Recurring);
        if !needs_lease || self.lease == Lease::Valid || seeded::has(Bug::LeaseIgnored) {
            return false;
        }
        let until = now.mono.plus(LEASE_WAIT_MS);
        self.without_lease
            .retain(|(_, waiting)| waiting.name != order.name);
        if self.without_lease.len() < QUEUE_MAX {
            self.without_lease.push((until, order.clone()));
        }
        true
    }

    /// What was started or found here and has not stopped, each with its agent and parameters.
    pub fn runs_with(&self) -> impl Iterator<Item = &AgentCall> {
        self.running.calls()
    }

    /// Whether this node may begin something in this step.
    pub fn set_lease(&mut self, lease: Lease) {
        self.lease = lease;
    }

    /// Orders that came before the lease begin as soon as it is there.
    pub fn with_lease(&mut self, lease: Lease, now: Now, out: &mut Outbox) {
        self.lease = lease;
        if self.without_lease.is_empty() {
            return;
        }
        let waiting = std::mem::take(&mut self.without_lease);
        for (until, order) in waiting {
            if lease == Lease::Valid && now.mono <= until {
                self.order(order, lease, now, out);
            } else if now.mono <= until {
                self.without_lease.push((until, order));
            }
        }
    }

    /// What runs or waits to run.
    fn ordered(&self) -> impl Iterator<Item = &Order> {
        let running = self.runs.values().filter_map(|run| match &run.purpose {
            Purpose::Order(order) | Purpose::Verify(order) => Some(&**order),
            _ => None,
        });
        running.chain(self.queues.values().flatten())
    }

    fn is_known(&self, name: &str) -> bool {
        self.kept.contains_key(name)
            || self.left_orders.contains_key(name)
            || self.ordered().any(|order| order.name == name)
            || self
                .recurring
                .values()
                .any(|monitor| monitor.order.name == name)
    }

    fn enqueue(&mut self, order: Order, now: Now, out: &mut Outbox) {
        let resource = order.call.resource.clone();
        self.interrupt_monitors_for(&order, out);
        if matches!(order.call.action.as_str(), "stop" | "migrate_to") {
            self.end_left_look(&resource, out);
        }
        let queue = self.queues.entry(resource.clone()).or_default();
        if queue.len() >= QUEUE_MAX {
            out.log(
                LogLevel::Warn,
                format!(
                    "Rejected action {}: too many actions are queued for {resource}.",
                    order.name
                ),
            );
            return;
        }
        queue.push_back(order);
        self.next_of(&resource, now, out);
    }

    /// Begins the next order for a resource that is not busy, or lets it wait for a slot.
    fn next_of(&mut self, resource: &str, now: Now, out: &mut Outbox) {
        let slot = self.slot_needed(resource);
        let is_busy = self.busy.contains_key(resource);
        if !is_busy && slot.is_some_and(|slot| self.slots.free_at(slot) > now.mono) {
            return self.slots.wait(resource);
        }
        self.slots.stop_waiting(resource);
        if is_busy {
            return;
        }
        let Some(queue) = self.queues.get_mut(resource) else {
            return;
        };
        let Some(mut order) = queue.pop_front() else {
            self.queues.remove(resource);
            return;
        };
        // It may have waited longer for another run than the lease lasted.
        if self.waits_for_lease(&order, now) {
            self.next_of(resource, now, out);
            return;
        }
        let mut call = self.running.call_for(&mut order);
        self.running.save(out);
        if let Some(rc) = self.registration(&order, out) {
            self.end_monitors_for(&order, out);
            self.report_now(&order, exited(rc), now, out);
            self.next_of(resource, now, out);
            return;
        }
        if call.class == "stonith" && call.action == "start" {
            call.action = "monitor".to_owned();
        }
        // What this run will be called is remembered before it begins.
        let key = format!("order/{}/{}", order.name, self.next_run);
        let before = self.order_keys.insert(order.name.clone(), key.clone());
        out.remember(key, cbor::encode(&order));
        if let Some(key) = before {
            // It runs a second time.
            out.forget(key);
        }
        // No sooner: until a next session would know of the order it may never begin, and the log counts on them.
        self.end_monitors_for(&order, out);
        let run = self.run(call, Purpose::Order(Box::new(order)), out);
        self.slots.take(run, slot, now);
    }

    /// A fence device has no process: it is registered here (after a successful `monitor`) or it is not.
    fn registration(&mut self, order: &Order, out: &mut Outbox) -> Option<i32> {
        if order.call.class != "stonith" {
            return None;
        }
        match order.call.action.as_str() {
            "stop" => {
                self.registered.remove(&order.call.resource);
                out.forget(format!("device/{}", order.call.resource));
                Some(0)
            }
            "monitor" if self.registered.contains(&order.call.resource) => Some(0),
            "monitor" => Some(7),
            _ => None,
        }
    }

    fn run(&mut self, call: AgentCall, purpose: Purpose, out: &mut Outbox) -> RunId {
        let run = RunId(self.next_run);
        self.next_run += 1;
        let resource = call.resource.clone();
        if !matches!(purpose, Purpose::Device { .. }) {
            self.busy.insert(resource.clone(), run);
        }
        let known = Run {
            purpose,
            resource,
            ends: ends(&call),
            is_left: false,
            is_look: is_look(&call),
        };
        self.runs.insert(run, known);
        out.effect(Effect::RunAgent { run, call });
        run
    }

    fn runs_device(&self, id: u64, term: Term, by: &Coordinator) -> bool {
        self.runs.values().any(|run| {
            matches!(&run.purpose, Purpose::Device { id: known, term: of, by: whom }
                if *known == id && *of == term && whom == by)
        })
    }

    /// Whether an earlier session's run of the same device goes on. A monitor may hang as long as its device does not answer, and holds nobody up.
    fn is_left_running(&self, resource: &str) -> bool {
        self.runs.values().any(|run| {
            run.purpose == Purpose::Discarded && run.resource == resource && !run.is_look
        })
    }

    /// Whether a run of a device that this node has asked for, by its id and term, goes on or has worked.
    pub fn may_have_switched(&self, (id, term): (u64, Term), by: &NodeName) -> bool {
        let by = Coordinator::Node(by.clone());
        let result = self.device_result(id, term, &by);
        self.runs_device(id, term, &by) || result.is_some_and(|it| it.outcome == Outcome::Exited(0))
    }

    /// What such a run has said, where it has failed.
    #[must_use]
    pub fn failure_of(&self, (id, term): (u64, Term), by: &NodeName) -> Option<&str> {
        let result = self.device_result(id, term, &Coordinator::Node(by.clone()))?;
        (result.outcome != Outcome::Exited(0)).then_some(&result.exit_reason)
    }

    /// The kept result of a device's run.
    fn device_result(&self, id: u64, term: Term, by: &Coordinator) -> Option<&AgentResult> {
        let mut done = self.devices_done.iter();
        let found = done.find(|(whom, of, known, _)| (whom, *of, *known) == (by, term, id));
        found.map(|(.., result)| result)
    }

    fn has_done(&mut self, by: Coordinator, term: Term, id: u64, result: AgentResult) {
        push_bounded(
            &mut self.devices_done,
            DEVICES_DONE_MAX,
            (by, term, id, result),
        );
    }

    /// A run that has not begun here never will, whatever of its coordinator's words is on its way still: that is its result. Returns false
    /// where it has begun, or ended, or an earlier session's run may be the same.
    pub fn refuse_device(
        &mut self,
        id: u64,
        term: Term,
        by: &Coordinator,
        call: &AgentCall,
        why: &str,
    ) -> bool {
        let has_begun =
            self.runs_device(id, term, by) || self.device_result(id, term, by).is_some();
        if has_begun || self.is_left_running(&call.resource) {
            return false;
        }
        let result = AgentResult {
            exit_reason: why.to_owned(),
            ..exited(1)
        };
        self.has_done(by.clone(), term, id, result);
        true
    }

    /// Runs a fence device for a coordinator.
    pub fn run_device(
        &mut self,
        id: u64,
        term: Term,
        by: Coordinator,
        mut call: AgentCall,
        out: &mut Outbox,
    ) {
        if self.runs_device(id, term, &by) {
            return;
        }
        if let (Coordinator::Node(node), Some(result)) = (&by, self.device_result(id, term, &by)) {
            let (to, result) = (To::Node(node.clone()), result.clone());
            return out.send(to, Message::DeviceDone { id, term, result });
        }
        // What an earlier session of this daemon left running ends first: who asks will ask again.
        if by != Coordinator::Own && self.is_left_running(&call.resource) {
            return;
        }
        call.name = String::new();
        self.run(call, Purpose::Device { id, term, by }, out);
    }

    /// Whether a fence device is switching that node off here, for whomever.
    #[must_use]
    pub fn is_ending(&self, node: &NodeName) -> bool {
        self.runs
            .values()
            .any(|run| run.ends.as_ref() == Some(node))
    }

    /// Ends what fence devices are doing to a node here. Their coordinators hear that it failed.
    pub fn spare(&self, node: &NodeName, out: &mut Outbox) {
        for (run, known) in &self.runs {
            if known.ends.as_ref() == Some(node) {
                out.effect(Effect::KillAgent(*run));
            }
        }
    }

    /// A run has ended.
    pub fn done(&mut self, run: RunId, result: AgentResult, now: Now, out: &mut Outbox) {
        let Some(known) = self.runs.remove(&run) else {
            return;
        };
        let freed = self.slots.release(run);
        if self.busy.get(&known.resource) == Some(&run) {
            self.busy.remove(&known.resource);
        }
        match known.purpose {
            Purpose::Order(order) if result.outcome == Outcome::Lost => {
                if known.is_left {
                    self.verify_left(order, now, out);
                } else {
                    self.verify(order, now, out);
                }
            }
            Purpose::Order(order) if self.running.is_elsewhere(&order, &result) => {
                // It is not there as it was started, or nobody can tell: it may be as it is configured now.
                self.verify(order, now, out);
            }
            Purpose::Order(mut order) => {
                self.running.found(&mut order);
                if order.kind == OrderKind::Look && result.outcome == Outcome::Exited(NOT_RUNNING) {
                    // No stop will end them, and they would report the death of what was moved away by hand.
                    self.cancel_all(&known.resource, out, |monitor| {
                        monitor.expected_rc != NOT_RUNNING
                    });
                }
                if order.call.action == "notify" {
                    self.let_notifications_pass(&known.resource, now);
                }
                if order.call.class == "stonith"
                    && order.call.action == "start"
                    && result.outcome == Outcome::Exited(0)
                {
                    self.registered.insert(order.call.resource.clone());
                    out.remember(format!("device/{}", order.call.resource), Vec::new());
                }
                told(&order, &result, out);
                self.report_now(&order, result, now, out);
            }
            Purpose::Verify(mut order) => {
                let result = self.running.looked_again(&mut order, result);
                let verdict = adopt::verdict(&order, result);
                told(&order, &verdict, out);
                self.report_now(&order, verdict, now, out);
            }
            Purpose::Recurring(id) => self.monitored(&id, result, now, out),
            Purpose::Device { id, term, by } => match by {
                Coordinator::Own => self.device_results.push(DeviceResult { id, term, result }),
                Coordinator::Node(node) => {
                    self.has_done(Coordinator::Node(node.clone()), term, id, result.clone());
                    out.send(To::Node(node), Message::DeviceDone { id, term, result });
                }
            },
            Purpose::Discarded => {}
        }
        self.slots.wait(&known.resource);
        self.fill_slots(freed, now, out);
    }

    /// Time passed.
    pub fn tick(&mut self, now: Now, out: &mut Outbox) {
        self.fill_slots(None, now, out);
        if !self.pending.is_empty() && self.resend_at <= now.mono {
            self.send_pending(now, out);
        }
    }

    /// When it needs the next tick.
    #[must_use]
    pub fn deadline(&self) -> Millis {
        let resend = (!self.pending.is_empty()).then_some(self.resend_at);
        self.next_begin().min(resend.unwrap_or(Millis(u64::MAX)))
    }

    /// The keys of the ordered operations that run or wait here.
    pub fn operations(&self) -> impl Iterator<Item = &str> {
        self.ordered().map(|order| order.key.as_str())
    }

    /// Calls that run, wait to run or were left by an earlier session, and make a resource run.
    pub fn begun(&self) -> impl Iterator<Item = &AgentCall> {
        self.ordered()
            .chain(self.left_orders.values())
            .map(|order| &order.call)
            .filter(|call| {
                let begins = matches!(call.action.as_str(), "start" | "promote" | "migrate_from");
                begins && call.class != "stonith"
            })
    }

    /// Nothing that was ordered runs or waits here.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.ordered().next().is_none()
    }
}

/// Tells this host's log.
fn told(order: &Order, result: &AgentResult, out: &mut Outbox) {
    if let Some((level, text)) = crate::manager::told::call(order, result) {
        out.log(level, text);
    }
}

pub(crate) fn exited(rc: i32) -> AgentResult {
    AgentResult {
        outcome: Outcome::Exited(rc),
        exit_reason: String::new(),
        output: String::new(),
        took_ms: 0,
        digests: None,
    }
}
