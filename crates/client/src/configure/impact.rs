//! What a change would do to the running services and to quorum, by the policy that the cluster runs.

mod effects;
mod outcome;
#[cfg(test)]
mod tests;
mod votes;

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::base::ids::{NodeName, base};
use quorate_core::state::facts::member_named;
use quorate_core::state::{ClusterState, devices};
use quorate_model::cib::{Configuration, Primitive, SetKind};
use quorate_model::times;
use quorate_scheduler::plan::{Action, ActionKind, Plan};
use quorate_status::activity::Role;
use quorate_status::services::{Reports, replicas};
use serde_json::{Value, json};

use self::effects::{Affected, Step};
use self::outcome::Outcome;
use self::votes::Votes;
use super::Current;

/// What a change would do to the running services and to quorum.
pub struct Impact {
    /// What follows from the change, without what happens anyway.
    steps: Vec<Step>,
    outcome: Outcome,
    /// The votes before the change.
    votes: Votes,
    /// Services that run now and would run nowhere; of a clone, no instance is left.
    pub stopped: Vec<String>,
    /// Services that were to go on somewhere, and are to run nowhere now; of a clone, no instance is left.
    pub ended: Vec<String>,
    /// Resources that run now, are configured no longer, and that no planned action stops.
    pub abandoned: Vec<String>,
    /// Resources that run with parameters other than the configured ones until something restarts them.
    pub stale: Vec<String>,
    /// Why clients of a replicated service would not be served, by its resource.
    pub objections: BTreeMap<String, quorate_model::services::replicas::Objection>,
    /// Services of which no instance keeps running.
    interrupted: Vec<String>,
    /// Resources that run now, with the nodes on which they are promoted.
    running: BTreeMap<String, Vec<String>>,
    /// Services that run now; fence devices are none.
    services: BTreeSet<String>,
}

impl Impact {
    /// Plans a configuration against the present state.
    pub fn of(current: &Current, text: &str) -> Self {
        let mut state = current.state.clone();
        state.configuration = quorate_core::state::document::derive(text);
        Self::after(current, state)
    }

    /// Compares what follows from another state to what follows from the present one.
    pub fn after(current: &Current, state: ClusterState) -> Self {
        Self::new(current, state, Vec::new())
    }

    /// What follows when a node is powered off.
    pub fn of_fencing(current: &Current, node: &NodeName) -> Self {
        Self::new(current, current.state.clone(), vec![node.clone()])
    }

    /// What follows when a node is no longer a member, as lines for the operator.
    pub fn removal_text(current: &Current, node: &NodeName) -> String {
        let held = Vec::from_iter(current.state.held_by(node)).join(", ");
        if !held.is_empty() {
            return format!("This is expected to be refused: {node} may be running {held}.\n");
        }
        let mut state = current.state.clone();
        state.nodes.remove(node);
        state.members.remove(node);
        Self::after(current, state).text()
    }

    fn new(current: &Current, state: ClusterState, mut fenced: Vec<NodeName>) -> Self {
        let (local, votes) = (&current.local, Votes::now(current));
        let before = outcome::plan(&current.state, votes.quorum(), local.wall_ms);
        let place = |it: &Action| (it.kind, it.key.clone(), it.node.clone());
        let mut anyway: BTreeSet<_> = before.actions.iter().map(place).collect();
        // What is planned for a lost node waits for its fencing.
        if fenced.iter().any(|node| !votes::is_online(current, node)) {
            anyway.clear();
        }
        let mut outcome = Outcome::new(current, state.clone(), &fenced);
        // The change itself may have nodes fenced, for example by `loss-policy=fence`.
        let planned = outcome.actions().filter(|it| it.kind == ActionKind::Fence);
        let planned = planned.filter(|it| !anyway.contains(&place(it)));
        let targets = planned.filter_map(|it| member_named(&state, it.node.as_ref()?).cloned());
        let targets: Vec<NodeName> = targets.filter(|it| votes::is_online(current, it)).collect();
        if !targets.is_empty() {
            fenced.extend(targets);
            outcome = Outcome::new(current, state, &fenced);
        }
        let mut running: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for placement in before.placements.iter().filter(|it| !it.now.is_empty()) {
            let promoted = placement
                .now
                .iter()
                .filter(|_| Role::named(placement.role_now) == Role::Promoted);
            let name = base(&placement.resource).to_owned();
            running.entry(name).or_default().extend(promoted.cloned());
        }
        let mut steps = effects::ended_by_fencing(&before, &current.state, &fenced);
        let own = outcome.actions().filter(|it| !anyway.contains(&place(it)));
        steps.extend(own.filter_map(Step::of));
        // A stop of what does not run is no event for anybody.
        steps.retain(|it| it.kind != ActionKind::Stop || running.contains_key(base(&it.resource)));
        let devices = devices::all(&current.state.configuration);
        let is_service = |name: &&String| devices.iter().all(|device| device.id != **name);
        let services: BTreeSet<String> = running.keys().filter(is_service).cloned().collect();
        let left = outcome.running_afterwards();
        let is_blocked = |name: &str| before.blocked.iter().any(|it| base(&it.what) == name);
        let mut ended = Vec::from_iter(placed(&before).difference(&left).cloned());
        ended.retain(|name| running.contains_key(name) || !is_blocked(name));
        let stopped_on = |id: &str| {
            let stops = steps.iter().filter(|it| {
                it.kind == ActionKind::Stop && !it.is_live && base(&it.resource) == id
            });
            Vec::from_iter(stops.map(|it| it.node.as_str()))
        };
        let is_interrupted = |id: &&String| {
            let (own, stopped) = (
                before
                    .placements
                    .iter()
                    .filter(|it| base(&it.resource) == *id),
                stopped_on(id),
            );
            own.flat_map(|it| &it.now)
                .all(|it| stopped.contains(&it.as_str()))
        };
        let replicas = replicas(&current.state, &Reports::of(&current.state, local));
        let mut impact = Self {
            objections: replicas
                .iter()
                .filter_map(|(id, it)| Some((id.clone(), it.objection(&stopped_on(id))?)))
                .collect(),
            interrupted: services.iter().filter(is_interrupted).cloned().collect(),
            stopped: services.difference(&left).cloned().collect(),
            ended,
            abandoned: Vec::new(),
            stale: Vec::new(),
            steps,
            outcome,
            votes,
            running,
            services,
        };
        impact.note_untouched(&current.state.configuration);
        impact
    }

    /// Finds the resources that keep running although their definition is removed or changed.
    fn note_untouched(&mut self, configuration: &Configuration) {
        let ends = |kind| matches!(kind, ActionKind::Stop | ActionKind::Reload);
        let steps = self.outcome.actions().filter_map(Step::of);
        let steps = steps.chain(self.steps.iter().cloned());
        let touched: BTreeSet<String> = steps
            .filter(|step| ends(step.kind))
            .map(|step| base(&step.resource).to_owned())
            .collect();
        let (old, new) = (
            parameters(configuration),
            parameters(&self.outcome.state.configuration),
        );
        for name in self.running.keys().filter(|name| !touched.contains(*name)) {
            let is_corrected = self.outcome.corrected.contains(name);
            match (old.get(name), new.get(name)) {
                (_, None) => self.abandoned.push(name.clone()),
                (Some(old), Some(new)) if old != new && !is_corrected => {
                    self.stale.push(name.clone());
                }
                _ => {}
            }
        }
    }

    /// Whether something that runs now is stopped, moved or demoted by it.
    pub fn interrupts(&self) -> bool {
        self.steps.iter().any(|step| {
            matches!(step.kind, ActionKind::Stop | ActionKind::Demote)
                && !step.is_live
                && self.running.contains_key(base(&step.resource))
        })
    }

    /// Whether the instance of that resource on that node is stopped, by this change or anyway.
    pub fn stops(&self, node: &NodeName, resource: &str) -> bool {
        self.outcome.actions().any(|action| {
            let other = action.resource.as_ref().map(|other| base(&other.id));
            action.kind == ActionKind::Stop
                && action.node.as_deref() == Some(node.0.as_str())
                && other == Some(base(resource))
        })
    }

    /// As lines for the operator.
    pub fn text(&self) -> String {
        let (services, down) = (self.services(), self.down());
        let mut text = String::from(match services.is_empty() {
            true => "No running service is affected.\n",
            false => "Effect on services:\n",
        });
        for Affected {
            resource,
            what,
            away_ms_max,
            ..
        } in services.into_iter().chain(down)
        {
            let away = away_ms_max
                .map(|ms| format!("; down for at most {}", times::spell(ms)))
                .unwrap_or_default();
            text.push_str(&format!("  {resource} {what}{away}\n"));
        }
        if self.stops_everything() && self.interrupts() {
            text.push_str("WARNING: THIS STOPS EVERY RUNNING SERVICE.\n");
        }
        for (name, why) in &self.objections {
            text.push_str(&format!(
                "WARNING: clients will not be served: {name} {why}.\n"
            ));
        }
        for name in &self.abandoned {
            text.push_str(&format!(
                "{name} would be removed while running, and the cluster would no longer stop it. `quorate apply` refuses this: stop it first.\n"
            ));
        }
        for name in &self.stale {
            text.push_str(&format!("{name} keeps running with its current parameters. The new ones take effect at its next start.\n"));
        }
        text + &self.outcome.votes.text(self.votes)
    }

    /// No service that runs now would run afterwards.
    pub fn stops_everything(&self) -> bool {
        !self.services.is_empty() && self.stopped.len() == self.services.len()
    }

    /// As JSON.
    pub fn json(&self) -> Value {
        json!({
            "services": self.services(),
            "stays_down": self.down(),
            "stops_everything": self.stops_everything(),
            "stopped": self.stopped,
            "abandoned": self.abandoned,
            "stale": self.stale,
            "interrupted": self.interrupted,
            "objections": BTreeMap::from_iter(self.objections.iter().map(|(id, why)| (id, why.to_string()))),
            "quorum": self.outcome.votes,
        })
    }

    /// The services that do not run now, should run, and have no node after the change either.
    fn down(&self) -> Vec<Affected> {
        let down = self.outcome.nowhere.iter();
        down.filter(|(name, _)| !self.running.contains_key(*name))
            .map(|(name, why)| Affected {
                resource: name.clone(),
                code: "stays-down",
                what: format!("stays down ({why})"),
                away_ms_max: None,
            })
            .collect()
    }
}

/// The resources for which a plan has chosen a node.
fn placed(plan: &Plan) -> BTreeSet<String> {
    let placed = plan.placements.iter().filter(|it| it.next.is_some());
    placed.map(|it| base(&it.resource).to_owned()).collect()
}

/// The parameters of every primitive by name.
fn parameters(configuration: &Configuration) -> BTreeMap<String, Vec<(String, Option<String>)>> {
    let of = |primitive: &Primitive| {
        let instance = primitive
            .sets
            .iter()
            .filter(|set| set.kind == SetKind::Instance);
        let pairs = instance
            .flat_map(|set| &set.pairs)
            .map(|pair| (pair.name.clone(), pair.value.clone()));
        (primitive.id.clone(), pairs.collect())
    };
    configuration.primitives().map(of).collect()
}
