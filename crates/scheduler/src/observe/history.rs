//! Reads the results of one resource on one node, oldest first, into its state there.

use quorate_model::status::{OperationHistory, ResourceHistory};

use super::counts::Count;
use super::on_fail;
use super::verdict::{self, Call, Reach, Response, Verdict, exit, status};
use super::{BanCause, Pending, Recurring};
use crate::resolve::{Catalog, Role, UnitId};

/// What one history says.
#[derive(Debug, Default)]
pub(super) struct Reading<'c> {
    /// `Started` stands for `Unpromoted` too.
    pub role: Role,
    /// A completed operation has shown the state.
    pub is_known: bool,
    /// The failures that have not been dealt with.
    open: Vec<(&'c OperationHistory, Response)>,
    pub failure_ignored: bool,
    /// Each with whether it holds on all nodes.
    pub bans: Vec<(BanCause, bool)>,
    pub pending: Option<Pending>,

    pub unusable: Option<i32>,
    pub activations: Vec<&'c OperationHistory>,
    pub recurring: Vec<Recurring>,
    pub failures: Vec<&'c OperationHistory>,
    /// The last `migrate_to`, with whether it succeeded, unless the resource was started or probed here since.
    pub departure: Option<(&'c OperationHistory, bool)>,
}

/// What reading a history depends on.
pub(super) struct Reader<'a> {
    pub catalog: &'a Catalog,
    pub unit: UnitId,
    pub is_managed: bool,
    /// Failures up to this time have expired.
    pub expired_until: Option<i64>,
}

/// The results in the order in which they happened. One that has no call number yet is placed by its time, or by the number of
/// its transition. A recurring operation keeps its number, so its time tells whether the failure or the success came
/// last. If two entries of any other call disagree, the failure counts.
pub(super) fn in_order(history: &ResourceHistory) -> Vec<&OperationHistory> {
    let has_number = |it: &&OperationHistory| it.call_id >= 0;
    let (mut results, unnumbered): (Vec<_>, Vec<_>) =
        history.operations.iter().partition(has_number);
    results.sort_by_key(|it| {
        let has_failed = it.interval_ms == 0 && it.rc != verdict::expected(it);
        (
            it.call_id,
            it.last_rc_change,
            has_failed,
            is_last_failure(it),
        )
    });
    let transition = |it: &OperationHistory| {
        it.transition_key
            .as_deref()?
            .split(':')
            .nth(1)?
            .parse::<i64>()
            .ok()
    };
    for result in unnumbered {
        let is_later =
            |other: &&OperationHistory| match other.last_rc_change.zip(result.last_rc_change) {
                // A monitor is not started in the second in which its resource is stopped.
                Some((theirs, ours)) if result.interval_ms > 0 && Call::of(other) == Call::Stop => {
                    theirs >= ours
                }
                Some((theirs, ours)) => theirs > ours,
                None => transition(other)
                    .zip(transition(result))
                    .is_some_and(|(theirs, ours)| theirs > ours),
            };
        let at = results.iter().position(is_later).unwrap_or(results.len());
        results.insert(at, result);
    }
    results
}

/// Whether it is the entry in which a node keeps the last failure of a resource.
pub(super) fn is_last_failure(result: &OperationHistory) -> bool {
    result.id.ends_with("_last_failure_0")
}

fn is_same_operation(a: &OperationHistory, b: &OperationHistory) -> bool {
    a.interval_ms == b.interval_ms && a.operation == b.operation
}

impl Reader<'_> {
    /// Whether a failure holds the history for an operator: nothing in it expires then.
    pub fn is_held(&self, history: &ResourceHistory) -> bool {
        history.operations.iter().any(|result| {
            matches!(verdict::verdict(result, true), Verdict::Failed(_))
                && on_fail::is_manual(self.catalog, self.unit, result)
        })
    }

    pub fn read<'c>(&self, history: &'c ResourceHistory, count: Count) -> Reading<'c> {
        let mut reading = Reading::default();
        let results = in_order(history);
        for (at, result) in results.iter().enumerate() {
            // All failures expire together, with the latest one.
            let has_expired = count.sum == 0
                && (result.last_rc_change).is_some_and(|it| Some(it) <= self.expired_until);
            match verdict::verdict(result, self.is_managed) {
                Verdict::Void => {}
                Verdict::Pending => reading.begin(result),
                Verdict::Good(rc) => {
                    let is_degraded = matches!(result.rc, exit::DEGRADED | exit::DEGRADED_PROMOTED);
                    reading
                        .failures
                        .extend((is_degraded && !has_expired).then_some(*result));
                    self.succeed(&mut reading, result, rc);
                }
                Verdict::Unusable(_) | Verdict::Failed(_) if has_expired => {
                    self.expire(&mut reading, result, &results[at + 1..]);
                }
                Verdict::Unusable(rc) => {
                    self.succeed(&mut reading, result, exit::NOT_RUNNING);
                    reading.unusable = Some(rc);
                    reading.bans.push((BanCause::Error(rc), false));
                }
                Verdict::Failed(reach) => self.fail(&mut reading, result, reach),
            }
        }
        if reading.role == Role::Stopped {
            reading.activations.clear();
            reading.pending.take_if(|it| *it == Pending::Monitor);
        }
        reading
    }

    fn succeed<'c>(&self, reading: &mut Reading<'c>, result: &'c OperationHistory, rc: i32) {
        let call = Call::of(result);
        let waits = self.catalog.unit(self.unit).spec.reconnect_interval_ms > 0;
        // A stop, a start, a promotion, or a success of the operation that failed, completes a recovery. What a failure did to the node or to the
        // resource's future lasts until the failure is cleared, or a probe finds the resource stopped.
        reading.open.retain(|(failure, response)| {
            let is_over = matches!(
                call,
                Call::Stop | Call::Start | Call::Promote | Call::MigrateFrom
            ) || is_same_operation(failure, result);
            match response {
                _ if rc == exit::NOT_RUNNING && verdict::expected(result) == rc => false,
                Response::Standby | Response::Stop | Response::Fence => true,
                Response::Reconnect if waits => true,
                Response::Demote if call == Call::Demote => false,
                _ => !is_over && rc != exit::NOT_RUNNING,
            }
        });
        reading.role = verdict::role_after_success(reading.role, call, rc);
        reading.note(result, true);
    }

    fn fail<'c>(&self, reading: &mut Reading<'c>, result: &'c OperationHistory, reach: Reach) {
        let call = Call::of(result);
        let response = on_fail::response(self.catalog, self.unit, result);
        if reading
            .failures
            .last()
            .is_none_or(|it| it.call_id != result.call_id)
        {
            reading.failures.push(result);
        }
        if response == Response::Ignore {
            reading.failure_ignored = true;
            return self.succeed(reading, result, verdict::expected(result));
        }
        reading.role = verdict::role_after_failure(reading.role, call, result.rc, response);
        reading.open.push((result, response));
        reading.note(result, false);
        // Restarting the container is what stops the resource then, whatever the error was.
        if (call, response) == (Call::Stop, Response::RestartContainer) {
            reading.failure_ignored = true;
            return;
        }
        if reach != Reach::Nowhere {
            (reading.bans).push((BanCause::Error(result.rc), reach == Reach::Cluster));
        }
        let waits = self.catalog.unit(self.unit).spec.reconnect_interval_ms > 0;
        match response {
            Response::Stop => reading.bans.push((BanCause::OnFailStop, true)),
            Response::Reconnect if waits => reading.bans.push((BanCause::Reconnect, true)),
            _ => {}
        }
        if call == Call::Stop {
            reading.bans.push((BanCause::StopFailed, false));
        }
    }

    /// An expired failure counts as not having happened. A monitor reports only changes, so it is started again: otherwise a
    /// resource that is still broken would pass for healthy.
    fn expire<'c>(
        &self,
        reading: &mut Reading<'c>,
        result: &'c OperationHistory,
        later: &[&OperationHistory],
    ) {
        match Call::of(result) {
            Call::Recurring => {}
            // Where it has replaced the start in the history, the recurring operations before it have ended.
            Call::Stop if !reading.has_start() => return reading.recurring.clear(),
            _ => return,
        }
        let is_answer = |it: &&OperationHistory| {
            Call::of(it) == Call::Stop
                || is_same_operation(it, result) && it.call_id > result.call_id
        };
        // It still calls for a restart if nothing has happened since.
        if result.rc == exit::NOT_RUNNING
            && reading.role != Role::Stopped
            && !later.iter().any(is_answer)
            && on_fail::response(self.catalog, self.unit, result) != Response::Ignore
        {
            reading.open.push((result, Response::Restart));
        }
        reading.recur(result, true);
    }
}

impl<'c> Reading<'c> {
    /// The strongest response that is still due.
    pub fn response(&self) -> Option<Response> {
        self.open.iter().map(|it| it.1).max()
    }

    /// Whether a promotion has failed and the resource has not been recovered.
    pub fn has_failed_promotion(&self) -> bool {
        self.open.iter().any(|it| Call::of(it.0) == Call::Promote)
    }

    /// Whether an operation failed because the node's executor could not be reached.
    pub fn was_cut_off(&self) -> bool {
        self.open
            .iter()
            .any(|it| it.0.status == status::NOT_CONNECTED)
    }

    /// Whether the history still has the start that made the resource active.
    fn has_start(&self) -> bool {
        let mut activations = self.activations.iter();
        activations.any(|it| matches!(Call::of(it), Call::Start | Call::MigrateFrom))
    }

    /// An operation in progress counts as the higher of the roles that it lies between.
    fn begin(&mut self, result: &'c OperationHistory) {
        let (pending, role) = match Call::of(result) {
            Call::Start => {
                // The resource will run with the parameters of this start.
                self.activations
                    .extend(result.digest.as_ref().map(|_| result));
                (Pending::Start, Role::Started)
            }
            Call::Promote => (Pending::Promote, Role::Promoted),
            Call::Stop => (Pending::Stop, self.role),
            Call::Demote => (Pending::Demote, self.role),
            Call::MigrateTo => {
                self.departure = Some((result, false));
                (Pending::Migrate, self.role)
            }
            Call::MigrateFrom => (Pending::Migrate, self.role),
            Call::Recurring => {
                self.recur(result, true);
                (Pending::Monitor, self.role)
            }
            Call::Probe | Call::Notify | Call::Other => return,
        };
        self.role = self.role.max(role);
        self.is_known |= matches!(pending, Pending::Start | Pending::Promote);
        if pending != Pending::Monitor || self.pending.is_none() {
            self.pending = Some(pending);
        }
    }

    /// Files a completed operation.
    fn note(&mut self, result: &'c OperationHistory, is_good: bool) {
        self.is_known = true;
        self.pending = None;
        let call = Call::of(result);
        match call {
            Call::Recurring => self.recur(result, false),
            Call::Stop => {
                self.recurring.clear();
                self.activations.clear();
            }
            Call::Start | Call::MigrateFrom => {
                self.recurring.clear();
                self.activations = vec![result];
                self.departure = None;
            }
            Call::Probe => {
                self.activations.push(result);
                self.departure = None;
            }
            // Where it has replaced the start in the history, the recurring operations before it may predate that start.
            Call::Promote | Call::Demote => {
                if !self.has_start() {
                    self.recurring.clear();
                }
                self.activations
                    .extend((call == Call::Promote).then_some(result));
            }
            Call::MigrateTo => self.departure = Some((result, is_good)),
            Call::Notify | Call::Other => {}
        }
    }

    fn recur(&mut self, result: &OperationHistory, must_renew: bool) {
        let earlier = self
            .recurring
            .iter()
            .position(|it| is_same_operation(&it.result, result));
        let earlier = earlier.map(|at| self.recurring.remove(at));
        if result.is_cancelled() {
            return;
        }
        // The entry of a failure may lack the digests that the operation's own entry has.
        let own = earlier
            .filter(|_| is_last_failure(result))
            .map(|it| it.result);
        self.recurring.push(Recurring {
            result: own.unwrap_or_else(|| result.clone()),
            must_renew,
        });
    }
}
