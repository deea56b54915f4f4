//! Carries a plan out on paper: records in a status section what the nodes would report.

use std::collections::BTreeMap;

use quorate_model::cib::Cib;
use quorate_model::status::{CANCELLED, NodeState, OperationHistory, RESTART_FOR, ResourceHistory};

use crate::event::set_transient;
use crate::observe::{exit, status};
use crate::plan::{Action, ActionId, ActionKind, Plan, ResourceRef};
use crate::{definition, score};

const FENCED: &str = "node_fenced";
const LOCK: &str = "shutdown-lock";

/// What becomes of an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It has the expected result.
    Succeeds,
    /// The agent returns this exit code. Whatever waits for it is left out.
    Fails(i32),
    /// It succeeds, and leaves no record.
    Passes,
    /// It never ends. Whatever waits for it is left out.
    Hangs,
}

/// Records the results of a plan at the time `now`, and returns the actions that were executed, in order.
pub fn play(
    plan: &Plan,
    cib: &mut Cib,
    now: i64,
    fate: &mut dyn FnMut(&Action) -> Fate,
) -> Vec<ActionId> {
    let mut recorder = Recorder::new(cib, now);
    let mut is_done = vec![false; plan.actions.len()];
    let mut executed = Vec::new();
    for (id, action) in (0..).map(ActionId).zip(&plan.actions) {
        let has_input = |input: &ActionId| is_done.get(input.0 as usize) == Some(&true);
        if !action.inputs.iter().all(has_input) {
            continue;
        }
        is_done[id.0 as usize] = match fate(action) {
            Fate::Hangs => continue,
            Fate::Passes => true,
            Fate::Succeeds => {
                recorder.succeed(action);
                true
            }
            Fate::Fails(rc) => {
                recorder.report(action, rc, Some("User-injected result"));
                action.failure_is_harmless
            }
        };
        executed.push(id);
    }
    recorder.drop_deleted();
    executed
}

/// The operation that an action runs.
#[must_use]
pub fn operation_of(action: &Action) -> &str {
    let id = action.resource.as_ref().map_or("", |it| it.id.as_str());
    let rest = action.key.strip_prefix(id).unwrap_or_default();
    let name = rest.strip_prefix('_').and_then(|it| it.rsplit_once('_'));
    match action.kind {
        ActionKind::Notify => "notify",
        _ => name.map_or(&action.key, |it| it.0),
    }
}

/// A `CRM_meta_` variable of an action.
pub(crate) fn variable<'a>(action: &'a Action, name: &str) -> Option<&'a str> {
    let found = action.meta.iter().find(|it| it.0 == name);
    found.map(|it| it.1.as_str())
}

/// Writes results into a status section.
pub(crate) struct Recorder<'c> {
    cib: &'c mut Cib,
    now: i64,
    /// The positions of the nodes' entries, by id and by name.
    nodes: BTreeMap<String, usize>,
    /// For each entry that has been written to: the positions of its histories.
    histories: BTreeMap<usize, BTreeMap<String, usize>>,
}

impl<'c> Recorder<'c> {
    pub fn new(cib: &'c mut Cib, now: i64) -> Self {
        let states = cib.status.nodes.iter().enumerate().rev();
        let (ids, names) = (
            states.clone().map(|(at, it)| (it.id.clone(), at)),
            states.map(|(at, it)| (it.uname.clone(), at)),
        );
        Recorder {
            nodes: ids.chain(names).collect(),
            histories: BTreeMap::new(),
            cib,
            now,
        }
    }

    /// The position of the entry of an action's node. One is added for a node that has none.
    fn node(&mut self, action: &Action) -> Option<usize> {
        let name = variable(action, "on_node").or(action.node.as_deref())?;
        let id = variable(action, "on_node_uuid").unwrap_or(name);
        let states = &mut self.cib.status.nodes;
        let unnamed = self
            .nodes
            .get(id)
            .filter(|at| states[**at].uname.is_empty());
        let at = self
            .nodes
            .get(name)
            .or(unnamed)
            .copied()
            .unwrap_or(states.len());
        if at == states.len() {
            let is_remote = action.router.as_deref() != Some(name);
            states.push(NodeState {
                id: id.to_owned(),
                uname: name.to_owned(),
                extra: Vec::from_iter(
                    is_remote.then(|| ("remote_node".to_owned(), "true".to_owned())),
                ),
                ..NodeState::default()
            });
            self.nodes.insert(name.to_owned(), at);
        }
        Some(at)
    }

    fn history(&mut self, node: usize, resource: &ResourceRef) -> &mut ResourceHistory {
        let state = &mut self.cib.status.nodes[node];
        state.has_history = true;
        let positions = self.histories.entry(node).or_insert_with(|| {
            let histories = state.resources.iter().enumerate();
            histories.map(|(at, it)| (it.id.to_string(), at)).collect()
        });
        let known = positions
            .get(&resource.id)
            .or(positions.get(&resource.instance));
        let at = known.copied().unwrap_or_else(|| {
            positions.insert(resource.instance.clone(), state.resources.len());
            state.resources.push(ResourceHistory {
                id: (&resource.instance).into(),
                ..ResourceHistory::default()
            });
            state.resources.len() - 1
        });
        &mut state.resources[at]
    }

    fn succeed(&mut self, action: &Action) {
        let fences_guest =
            action.kind == ActionKind::Pseudo && variable(action, "stonith_action").is_some();
        if matches!(
            action.kind,
            ActionKind::Pseudo | ActionKind::Notify | ActionKind::Shutdown
        ) && !fences_guest
        {
            return;
        }
        let Some(node) = self.node(action) else {
            return;
        };
        match (action.kind, &action.resource) {
            (ActionKind::Fence | ActionKind::Pseudo, _) => self.fence(node),
            (ActionKind::Unfence, _) => {
                self.unset(node, |name| name.starts_with("#digests-"));
                self.set(node, "#node-unfenced", &self.now.to_string());
            }
            (ActionKind::Delete, Some(resource)) => {
                // It keeps its place until the end, so that the positions of the others stay valid.
                let id = std::mem::take(self.history(node, resource)).id;
                self.histories.entry(node).or_default().remove(id.as_str());
            }
            (ActionKind::DropLock, Some(resource)) => {
                self.history(node, resource).extra.retain(|it| it.0 != LOCK);
            }
            (ActionKind::ClearFailcount, Some(resource)) => self.clear_failures(node, resource),
            (ActionKind::Cancel, Some(resource)) => cancel(self.history(node, resource), action),
            _ => self.report(action, action.expected_rc, None),
        }
    }

    fn drop_deleted(self) {
        for node in self.histories.into_keys() {
            self.cib.status.nodes[node]
                .resources
                .retain(|it| !it.id.is_empty());
        }
    }

    /// A fenced node is down, and runs nothing.
    fn fence(&mut self, node: usize) {
        let state = &mut self.cib.status.nodes[node];
        let is_member = (self.cib.configuration.nodes.iter())
            .any(|it| it.id == state.id && it.kind.as_deref() != Some("remote"));
        state.extra.retain(|it| it.0 != FENCED);
        if is_member {
            set_down(state);
        } else {
            (state.extra).push((FENCED.to_owned(), self.now.to_string()));
            erase(state);
        }
        self.histories.remove(&node);
    }

    fn clear_failures(&mut self, node: usize, resource: &ResourceRef) {
        let is_its = |name: &str| {
            let rest = name
                .strip_prefix("fail-count-")
                .or(name.strip_prefix("last-failure-"));
            let id = rest.and_then(|it| it.split('#').next()).unwrap_or_default();
            id == resource.instance
                || id
                    .rsplit_once(':')
                    .is_some_and(|it| it.0 == resource.instance)
        };
        self.unset(node, is_its);
        // The failure of a connection stands for its wait, which begins when its node is fenced.
        let remote = self
            .nodes
            .get(&resource.id)
            .map(|at| &self.cib.status.nodes[*at]);
        if remote.is_some_and(|it| {
            it.extra
                .contains(&(FENCED.to_owned(), self.now.to_string()))
        }) {
            return;
        }
        let histories = self.cib.status.nodes[node].resources.iter_mut();
        // A failure that is the last word on the resource stays, or it would look healthy.
        for history in histories.filter(|it| it.id == resource.id || it.id == resource.instance) {
            let latest = history.operations.iter().map(|it| it.call_id).max();
            let failure = format!("{}_last_failure_0", history.id);
            (history.operations).retain(|it| it.id != failure || Some(it.call_id) == latest);
        }
    }

    fn set(&mut self, node: usize, name: &str, value: &str) {
        let state = &self.cib.status.nodes[node];
        let (id, uname) = (state.id.clone(), state.uname.clone());
        set_transient(self.cib, &id, &uname, name, value);
    }

    fn unset(&mut self, node: usize, is_meant: impl Fn(&str) -> bool) {
        for set in &mut self.cib.status.nodes[node].transient {
            set.pairs.retain(|pair| !is_meant(&pair.name));
        }
    }

    /// Records that the agent of an action returned `rc`. An unexpected code is counted as a failure.
    pub fn report(&mut self, action: &Action, rc: i32, reason: Option<&str>) {
        let (Some(node), Some(resource)) = (self.node(action), &action.resource) else {
            return;
        };
        let now = self.now;
        let history = self.history(node, resource);
        history.class = (&resource.class).into();
        history.provider = resource.provider.as_ref().map(Into::into);
        history.agent = (&resource.agent).into();
        history.container = variable(action, "container").map(Into::into);
        let mut result = result(history, action, rc, now);
        result.exit_reason = reason.map(Into::into);
        if !is_failure(action, rc) {
            return record_success(history, action, result);
        }
        if action.interval_ms == 0 {
            put(history, result.clone());
        }
        result.id = format!("{}_last_failure_0", history.id).into();
        put(history, result);
        let [count, last] = failure_attributes(action);
        let pairs = self.cib.status.nodes[node]
            .transient
            .iter()
            .flat_map(|it| &it.pairs);
        let before = pairs
            .filter(|it| it.name == count)
            .find_map(|it| it.value.as_deref());
        let sum = score::add(before.map_or(0, score::parse), 1);
        self.set(node, &count, &score::text(sum));
        self.set(node, &last, &now.to_string());
    }
}

/// Whether an exit code counts as a failure of an action. A probe may find any state.
pub(crate) fn is_failure(action: &Action, rc: i32) -> bool {
    let is_state = matches!(rc, exit::OK | exit::NOT_RUNNING | exit::PROMOTED);
    rc != action.expected_rc && !(action.kind == ActionKind::Probe && is_state)
}

/// The names of the attributes that count the failures of an action, and that hold the time of the last one.
pub(crate) fn failure_attributes(action: &Action) -> [String; 2] {
    let id = action
        .resource
        .as_ref()
        .map_or("", |it| it.instance.as_str());
    let (operation, interval_ms) = (operation_of(action), action.interval_ms);
    ["fail-count", "last-failure"].map(|it| format!("{it}-{id}#{operation}_{interval_ms}"))
}

/// Makes the entry of a member that of one that is down in good order.
pub(crate) fn set_down(state: &mut NodeState) {
    state.in_cluster = Some("false".to_owned());
    state.crmd = Some("offline".to_owned());
    state.join = Some("down".to_owned());
    state.expected = Some("down".to_owned());
    erase(state);
}

fn erase(state: &mut NodeState) {
    state.transient.clear();
    state.resources.clear();
    state.has_history = false;
}

/// The entry that an action leaves in a history.
fn result(history: &ResourceHistory, action: &Action, rc: i32, now: i64) -> OperationHistory {
    let (id, operation, interval_ms) = (&history.id, operation_of(action), action.interval_ms);
    let key = format!("{id}_{operation}_{interval_ms}");
    let is_migration = matches!(action.kind, ActionKind::MigrateTo | ActionKind::MigrateFrom);
    let route = ["migrate_source", "migrate_target"].into_iter();
    let route = route.filter_map(|name| Some((name.into(), variable(action, name)?.into())));
    let latest = history.operations.iter().map(|it| it.call_id).max();
    let transition = format!(
        "0:-1:{}:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx",
        action.expected_rc
    );
    OperationHistory {
        id: match interval_ms > 0 || is_migration {
            true => (&key).into(),
            false => format!("{id}_last_0").into(),
        },
        key: Some(key.into()),
        operation: operation.into(),
        call_id: latest.unwrap_or(0).max(0).saturating_add(1),
        rc,
        status: status::DONE,
        interval_ms,
        transition_magic: Some(format!("0:{rc};{transition}").into()),
        transition_key: Some(transition.into()),
        last_rc_change: Some(now),
        digest: Some(definition::of_action(action).into()),
        extra: route.collect(),
        ..OperationHistory::default()
    }
}

fn put(history: &mut ResourceHistory, result: OperationHistory) {
    let is_begun = |it: &OperationHistory| {
        it.status == status::PENDING
            && (&it.operation, it.interval_ms) == (&result.operation, result.interval_ms)
    };
    history
        .operations
        .retain(|it| it.id != result.id && !is_begun(it));
    history.operations.push(result);
}

fn record_success(history: &mut ResourceHistory, action: &Action, mut result: OperationHistory) {
    let is_good = |it: &OperationHistory| {
        it.status == status::DONE
            && matches!(it.rc, exit::OK | exit::PROMOTED)
            && !it.id.ends_with("_last_failure_0")
    };
    match action.kind {
        ActionKind::Stop | ActionKind::Start => {
            (history.operations).retain(|it| !is_good(it) && it.status != status::PENDING);
            history
                .extra
                .retain(|it| it.0 != RESTART_FOR && it.0 != LOCK);
            (history.extra).extend(variable(action, LOCK).map(|it| (LOCK.into(), it.into())));
        }
        // The start stays, because it shows the parameters that the resource runs with.
        ActionKind::Promote | ActionKind::Demote => {
            let mut starts = history
                .operations
                .iter_mut()
                .filter(|it| it.operation == "start" && is_good(it));
            if let Some(start) = starts.find(|it| it.id == result.id) {
                start.id = format!("{}_start_0", history.id).into();
            }
        }
        // It stands for the start or promotion that it saves.
        ActionKind::Reload => {
            let last = history
                .operations
                .iter()
                .filter(|it| it.interval_ms == 0)
                .max_by_key(|it| it.call_id);
            let is_promoted =
                last.is_some_and(|it| it.operation == "promote" || it.rc == exit::PROMOTED);
            result.operation = if is_promoted { "promote" } else { "start" }.into();
            result.key = Some(format!("{}_{}_0", history.id, result.operation).into());
            (history.operations).retain(|it| !is_good(it) || it.interval_ms > 0);
        }
        _ => {}
    }
    put(history, result);
}

/// Ends a recurring operation. If it has failed, its entries stay: the failure still counts, and so does a later success.
fn cancel(history: &mut ResourceHistory, action: &Action) {
    let is_meant = |it: &OperationHistory| {
        it.interval_ms == action.interval_ms && it.operation == operation_of(action)
    };
    (history.operations).retain(|it| !is_meant(it) || it.status != status::PENDING);
    let has_failed = |it: &OperationHistory| {
        it.status != status::DONE || it.rc != crate::observe::expected_exit(it)
    };
    if !history
        .operations
        .iter()
        .any(|it| is_meant(it) && has_failed(it))
    {
        history.operations.retain(|it| !is_meant(it));
    }
    for result in history
        .operations
        .iter_mut()
        .filter(|it| is_meant(it) && !it.is_cancelled())
    {
        result.extra.push((CANCELLED.into(), "true".into()));
    }
}
