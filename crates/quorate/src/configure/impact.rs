//! What a change would do to the running services, by the policy that the cluster runs.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::base::ids::{NodeName, base};
use quorate_core::state::ClusterState;
use quorate_core::state::apply::without_failures;
use quorate_core::state::facts::{Quorum, cib, member_named};
use quorate_core::state::failures::{corrected, refusals};
use quorate_model::cib::{Configuration, Primitive, SetKind};
use quorate_model::times;
use quorate_scheduler::budget::{Fault, budget};
use quorate_scheduler::outage::away_ms;
use quorate_scheduler::plan::{ActionKind, Plan};
use serde::Serialize;
use serde_json::{Value, json};

use super::Current;

/// What a change does to one resource, and where.
enum Effect<'a> {
    Restart(&'a str),
    Move { from: &'a str, to: &'a str },
    Stop(Vec<&'a str>),
    Start(&'a str),
    Reload(&'a str),
    Promote(&'a str),
    Demote(&'a str),
}

impl Effect<'_> {
    /// Its name in JSON, and its description.
    fn code_and_text(&self) -> (&'static str, String) {
        match self {
            Self::Restart(node) => ("restart", format!("restarts on {node}")),
            Self::Move { from, to } => ("move", format!("moves from {from} to {to}")),
            Self::Stop(nodes) => ("stop", format!("stops on {}", nodes.join(", "))),
            Self::Start(node) => ("start", format!("starts on {node}")),
            Self::Reload(node) => ("reload", format!("reloads on {node}")),
            Self::Promote(node) => ("promote", format!("is promoted on {node}")),
            Self::Demote(node) => ("demote", format!("is demoted on {node}")),
        }
    }
}

/// One line of the report.
#[derive(Serialize)]
struct Affected {
    resource: String,
    code: &'static str,
    what: String,
    away_ms_max: Option<u64>,
}

/// What a change would do to the running services.
pub struct Impact {
    plan: Plan,
    /// The same with what happens anyway: its actions wait for each other by number.
    whole: Plan,
    configuration: Configuration,
    /// Services that run now and would run nowhere; of a clone, no instance is left.
    pub stopped: Vec<String>,
    /// Services that were to go on somewhere, and are to run nowhere now; of a clone, no instance is left.
    pub ended: Vec<String>,
    /// Resources that run now, are configured no longer, and that no planned action stops.
    pub abandoned: Vec<String>,
    /// Resources that run with parameters other than the configured ones until something restarts them.
    pub stale: Vec<String>,
    running: BTreeSet<String>,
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
    pub fn after(current: &Current, mut state: ClusterState) -> Self {
        let quorum = if current.local.has_quorum {
            Quorum::Has
        } else {
            Quorum::Lost
        };
        let now_ms = current.local.wall_ms;
        let decided = |state: &ClusterState| {
            let options = quorate_scheduler::Options {
                now: now_ms / 1000,
                own_rules: true,
                ..Default::default()
            };
            quorate_scheduler::schedule(&cib(state, quorum, now_ms), &options)
        };
        let before = decided(&current.state);
        // What an agent refused is probed again once it is corrected.
        let corrected = corrected(&state, now_ms, &refusals(&state));
        for (node, resource) in &corrected {
            without_failures(&mut state, node, resource);
            if let Some(status) = state.nodes.get_mut(node) {
                status.resources.remove(resource);
            }
        }
        let mut plan = decided(&state);
        // Corrected parameters take failures back, and what had failed starts by the next plan.
        let forgiven: Vec<(String, String)> = plan
            .actions
            .iter()
            .filter(|action| action.kind == ActionKind::ClearFailcount)
            .filter_map(|action| Some((action.node.clone()?, action.resource.as_ref()?.id.clone())))
            .collect();
        for (node, resource) in &forgiven {
            if let Some(node) = member_named(&state, node).cloned() {
                without_failures(&mut state, &node, resource);
            }
        }
        if !forgiven.is_empty() {
            plan = decided(&state);
        }
        let running: BTreeSet<&String> = before
            .placements
            .iter()
            .filter(|p| !p.now.is_empty())
            .map(|p| &p.resource)
            .collect();
        let wanted = |plan: &Plan| -> BTreeSet<String> {
            let placed = plan.placements.iter().filter(|p| p.next.is_some());
            placed.map(|p| base(&p.resource).to_owned()).collect()
        };
        let devices = fence_devices(&current.state.configuration);
        let services = running.iter().map(|resource| base(resource));
        let services: BTreeSet<String> = services
            .filter(|name| !devices.contains(name))
            .map(str::to_owned)
            .collect();
        let stopped = services.difference(&wanted(&plan)).cloned().collect();
        let ended = wanted(&before)
            .difference(&wanted(&plan))
            .cloned()
            .collect();
        let touched = |name: &str| {
            plan.actions.iter().any(|action| {
                let is_it = action
                    .resource
                    .as_ref()
                    .is_some_and(|resource| base(&resource.id) == name);
                is_it
                    && matches!(
                        action.kind,
                        ActionKind::Stop | ActionKind::Reload | ActionKind::MigrateTo
                    )
            })
        };
        let (old, new) = (
            parameters(&current.state.configuration),
            parameters(&state.configuration),
        );
        let (mut abandoned, mut stale) = (Vec::new(), Vec::new());
        for name in running
            .iter()
            .map(|resource| base(resource))
            .filter(|name| !touched(name))
        {
            match (old.get(name), new.get(name)) {
                (_, None) => abandoned.push(name.to_owned()),
                (Some(before), Some(after)) if before != after => stale.push(name.to_owned()),
                _ => {}
            }
        }
        stale.retain(|name| corrected.iter().all(|(_, id)| base(id) != name));
        let running: BTreeSet<String> = running.into_iter().cloned().collect();
        // What happens anyway is not this change's doing.
        let whole = plan.clone();
        let place = |a: &quorate_scheduler::plan::Action| (a.kind, a.key.clone(), a.node.clone());
        let already: BTreeSet<_> = before.actions.iter().map(place).collect();
        plan.actions
            .retain(|action| !already.contains(&place(action)));
        Self {
            running,
            services,
            stopped,
            ended,
            abandoned,
            stale,
            configuration: state.configuration,
            whole,
            plan,
        }
    }

    /// What happens to each service: name, what, and the longest it may be away.
    fn services(&self) -> Vec<Affected> {
        let mut by_resource: BTreeMap<&str, Vec<(ActionKind, &str, &str)>> = BTreeMap::new();
        for action in &self.plan.actions {
            if let (Some(resource), Some(node)) = (&action.resource, &action.node) {
                by_resource.entry(&resource.id).or_default().push((
                    action.kind,
                    node,
                    action.reason.cause(),
                ));
            }
        }
        let mut services = Vec::new();
        for (resource, actions) in by_resource {
            let on = |kind: ActionKind| actions.iter().find(|(other, _, _)| *other == kind);
            // A stop of what does not run is no event for anybody.
            let is_running = |name: &String| name == resource || base(name) == resource;
            let stop = on(ActionKind::Stop).filter(|_| self.running.iter().any(is_running));
            let (effect, is_away) = match (stop, on(ActionKind::Start)) {
                (Some((_, from, _)), Some((_, to, _))) if from == to => (Effect::Restart(to), true),
                (Some((_, from, _)), Some((_, to, _))) => (Effect::Move { from, to }, true),
                (Some(_), None) => {
                    // Copies that are alike go by one name.
                    let stops = actions
                        .iter()
                        .filter(|(kind, _, _)| *kind == ActionKind::Stop);
                    let nodes: Vec<&str> = stops.map(|(_, node, _)| *node).collect();
                    (Effect::Stop(nodes), false)
                }
                (None, Some((_, to, _))) => (Effect::Start(to), false),
                (None, None) => match (
                    on(ActionKind::Reload),
                    on(ActionKind::Promote),
                    on(ActionKind::Demote),
                ) {
                    (Some((_, node, _)), _, _) => (Effect::Reload(node), false),
                    // While no instance is promoted the service is away, whatever else runs.
                    (_, Some((_, node, _)), _) => {
                        (Effect::Promote(node), self.is_demoted(resource))
                    }
                    (_, _, Some((_, node, _))) => (Effect::Demote(node), false),
                    _ => continue,
                },
            };
            let deciding = [
                ActionKind::Stop,
                ActionKind::Start,
                ActionKind::Reload,
                ActionKind::Promote,
                ActionKind::Demote,
            ];
            let reason = deciding
                .into_iter()
                .filter(|kind| *kind != ActionKind::Stop || stop.is_some())
                .filter_map(on)
                .map(|(_, _, reason)| *reason)
                .find(|reason| !reason.is_empty());
            let (code, what) = effect.code_and_text();
            let what = match reason {
                Some(reason) => format!("{what} ({reason})"),
                None => what,
            };
            let primitive = base(resource);
            services.push(Affected {
                resource: resource.to_owned(),
                code,
                what,
                away_ms_max: is_away.then(|| self.away_ms(primitive)).flatten(),
            });
        }
        services
    }

    /// Whether something that runs now is stopped, moved or demoted by it.
    pub fn interrupts(&self) -> bool {
        let running: BTreeSet<&str> = self.running.iter().map(|name| base(name)).collect();
        self.plan.actions.iter().any(|action| {
            let resource = action.resource.as_ref().map(|other| base(&other.id));
            matches!(action.kind, ActionKind::Stop | ActionKind::Demote)
                && resource.is_some_and(|resource| running.contains(resource))
        })
    }

    /// Whether the instance of that resource on that node is stopped, by this change or anyway.
    pub fn stops(&self, node: &NodeName, resource: &str) -> bool {
        self.whole.actions.iter().any(|action| {
            let other = action.resource.as_ref().map(|other| base(&other.id));
            action.kind == ActionKind::Stop
                && action.node.as_deref() == Some(node.0.as_str())
                && other == Some(base(resource))
        })
    }

    /// Whether an instance of the same resource gives up the promoted role.
    fn is_demoted(&self, resource: &str) -> bool {
        self.whole.actions.iter().any(|action| {
            let other = action.resource.as_ref().map(|other| base(&other.id));
            action.kind == ActionKind::Demote && other == Some(base(resource))
        })
    }

    /// From the beginning of its stop to the end of its start in this very plan, all timers run out.
    fn away_ms(&self, primitive: &str) -> Option<u64> {
        let fencing = budget(&self.configuration, primitive, &Fault::NodeLost)?.fencing_ms;
        away_ms(&self.whole, fencing, primitive)
    }

    /// As lines for the operator.
    pub fn text(&self) -> String {
        let services = self.services();
        let mut remarks = String::new();
        for name in &self.abandoned {
            remarks.push_str(&format!(
                "{name} would be removed while running, and the cluster would no longer stop it. `quorate apply` refuses this: stop it first.\n"
            ));
        }
        for name in &self.stale {
            remarks.push_str(&format!("{name} keeps running with its current parameters. The new ones take effect at its next start.\n"));
        }
        if services.is_empty() {
            return format!("No running service is affected.\n{remarks}");
        }
        let mut text = String::from("Effect on services:\n");
        for Affected {
            resource,
            what,
            away_ms_max,
            ..
        } in services
        {
            let away = away_ms_max
                .map(|ms| format!("; down for at most {}", times::spell(ms)))
                .unwrap_or_default();
            text.push_str(&format!("  {resource} {what}{away}\n"));
        }
        if self.stops_everything() {
            text.push_str("WARNING: THIS STOPS EVERY RUNNING SERVICE.\n");
        }
        text.push_str(&remarks);
        text
    }

    /// No service that runs now would run afterwards.
    pub fn stops_everything(&self) -> bool {
        !self.services.is_empty() && self.stopped.len() == self.services.len()
    }

    /// As JSON.
    pub fn json(&self) -> Value {
        json!({"services": self.services(), "stops_everything": self.stops_everything(), "stopped": self.stopped, "abandoned": self.abandoned, "stale": self.stale})
    }
}

fn fence_devices(configuration: &Configuration) -> BTreeSet<&str> {
    let is_device = |primitive: &&Primitive| primitive.class.as_deref() == Some("stonith");
    let devices = configuration.primitives().filter(is_device);
    devices.map(|device| device.id.as_str()).collect()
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::tests::{cluster, started};

    /// The fence device would have run on, and a clone counted as often as it runs.
    #[test]
    fn a_change_that_stops_every_service_says_so() {
        let (mut state, local) = cluster();
        let device = "primitive power stonith:external/ipmi params hostname=n1\n";
        state.document.text.push_str(device);
        let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
        n2.resources
            .insert("power".into(), started("stonith").into());
        let state = ClusterState::decode(&state.encode()).unwrap();
        let text = state.document.text.clone();
        let current = Current {
            state,
            local,
            text: text.clone(),
        };
        let off = "meta target-role=Stopped";
        let stopped = |names: &[&str]| {
            let lines = text.lines().map(|line| {
                let is_it = names.iter().any(|name| line.contains(&format!(" {name} ")));
                format!(
                    "{line}{}\n",
                    if is_it {
                        format!(" {off}")
                    } else {
                        String::new()
                    }
                )
            });
            Impact::of(&current, &lines.collect::<String>())
        };
        let database = stopped(&["db-g"]);
        assert_eq!(database.stopped, ["db-fs-p", "db-ip-p", "db-mysql-p"]);
        assert!(!database.stops_everything(), "{}", database.text());
        let all = stopped(&["db-g", "ping-c"]);
        assert!(all.stops_everything(), "{}", all.text());
    }
}
