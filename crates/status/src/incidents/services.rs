//! Follows each service through the steps: where it went, and for how long it was down.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::service::IncidentEffect;
use quorate_core::base::ids::base;
use quorate_core::state::ClusterState;
use serde::Serialize;

use super::causes::Cause;
use super::steps::{Fate, Step};
use crate::{duration, resources};

/// What one incident did to one resource.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Service {
    /// The resource.
    pub resource: String,
    /// What happened to it: `moved from n1 to n2`.
    pub what: String,
    /// For how long it was down. Of a promotable clone: for how long no instance was promoted. Of another clone there is no such time.
    pub down_ms: Option<u64>,
    /// The operations' own times are no longer recorded, so `down_ms` is an upper limit.
    pub is_upper_limit: bool,
    /// It was stopped, and this incident did not start it again.
    pub is_left_down: bool,
    #[serde(skip)]
    moves: Moves,
}

/// The nodes on which each thing was done.
#[derive(Debug, Clone, Default, PartialEq)]
struct Moves {
    is_cloned: bool,
    stopped: BTreeSet<String>,
    started: BTreeSet<String>,
    failed: BTreeSet<String>,
    demoted: BTreeSet<String>,
    promoted: BTreeSet<String>,
    reloaded: BTreeSet<String>,
    migrated: BTreeSet<String>,
}

impl Service {
    pub(super) fn into_stored(self) -> IncidentEffect {
        IncidentEffect {
            resource: self.resource,
            what: self.what,
            down_ms: self.down_ms,
            is_upper_limit: self.is_upper_limit,
            is_left_down: self.is_left_down,
            is_cloned: self.moves.is_cloned,
        }
    }

    pub(super) fn from_stored(stored: IncidentEffect) -> Self {
        Self {
            resource: stored.resource,
            what: stored.what,
            down_ms: stored.down_ms,
            is_upper_limit: stored.is_upper_limit,
            is_left_down: stored.is_left_down,
            moves: Moves {
                is_cloned: stored.is_cloned,
                ..Moves::default()
            },
        }
    }

    /// What follows its name in a sentence.
    pub fn words(&self) -> String {
        let Some(down) = self.down_ms.map(duration::brief) else {
            return self.what.clone();
        };
        let state = if self.moves.is_cloned {
            "no promoted instance"
        } else {
            "down"
        };
        let limit = if self.is_upper_limit { "up to " } else { "" };
        format!("{}; {state} for {limit}{down}", self.what)
    }

    /// Whether something happened to it on one of these nodes.
    pub(super) fn is_on(&self, nodes: &[String]) -> bool {
        crate::history::names_one_of(&self.what, nodes)
    }
}

impl Moves {
    fn words(&self) -> String {
        let list =
            |nodes: Vec<&String>| Vec::from_iter(nodes.into_iter().map(String::as_str)).join(", ");
        let all = |nodes: &BTreeSet<String>| list(nodes.iter().collect());
        let left = list(self.stopped.difference(&self.started).collect());
        let mut arrived = list(self.started.difference(&self.stopped).collect());
        let mut phrases = Vec::new();
        let mut add = |words: &str, nodes: String| {
            phrases.extend((!nodes.is_empty()).then(|| format!("{words} {nodes}")));
        };
        add("failed to start on", all(&self.failed));
        add(
            "demoted on",
            list(self.demoted.difference(&self.stopped).collect()),
        );
        if left.is_empty() || arrived.is_empty() {
            add("stopped on", left);
        } else {
            add(
                &format!("moved from {left} to"),
                std::mem::take(&mut arrived),
            );
        }
        add(
            "restarted on",
            list(self.started.intersection(&self.stopped).collect()),
        );
        add("started on", arrived);
        add("migrated live to", all(&self.migrated));
        add("reloaded on", all(&self.reloaded));
        add("promoted on", all(&self.promoted));
        phrases.join(", ")
    }
}

/// Since when a service is down, and whether that time is exact.
type Outage = (i64, bool);

#[derive(Default)]
struct Follower<'s> {
    cloned: BTreeSet<String>,
    /// By cause.
    services: Vec<Vec<Service>>,
    /// Where each resource was started last, or each promotable clone promoted.
    places: BTreeMap<&'s str, &'s str>,
    outages: BTreeMap<&'s str, Outage>,
}

/// For each cause, the services that it affected. Fence devices are not services.
pub(super) fn follow(
    state: &ClusterState,
    causes: &[Cause],
    steps: &[Step<'_>],
) -> Vec<Vec<Service>> {
    let lines = resources::lines(&state.configuration);
    let ids = |is: fn(&&resources::Line) -> bool| {
        BTreeSet::from_iter(lines.iter().filter(is).map(|it| it.id.clone()))
    };
    let devices = ids(|it| it.is_fence_device);
    let mut follower = Follower {
        cloned: ids(|it| it.is_cloned),
        services: vec![Vec::new(); causes.len()],
        ..Follower::default()
    };
    let losses = causes
        .iter()
        .enumerate()
        .filter(|(_, it)| it.fenced_ms.is_some());
    let mut losses = losses.peekable();
    for step in steps.iter().filter(|it| !devices.contains(it.resource)) {
        while let Some((index, loss)) =
            losses.next_if(|(_, it)| it.fenced_ms <= Some(step.ended_ms))
        {
            follower.lose(index, loss);
        }
        follower.take(step, &causes[step.cause]);
        // The stored incident knows better than what is left of its records.
        let mut effects = causes[step.cause]
            .closed(state)
            .into_iter()
            .flat_map(|it| &it.effects);
        if effects
            .any(|it| it.resource == step.resource && it.down_ms.is_some() && !it.is_left_down)
        {
            follower.outages.remove(step.resource);
        }
    }
    losses.for_each(|(index, loss)| follower.lose(index, loss));
    for services in &mut follower.services {
        for service in services.iter_mut() {
            service.what = service.moves.words();
        }
        services.retain(|it| !it.what.is_empty());
        services.sort_by_key(|it| (it.down_ms.is_none() && !it.is_left_down, it.moves.is_cloned));
    }
    follower.services
}

impl<'s> Follower<'s> {
    fn service(&mut self, cause: usize, resource: &str) -> &mut Service {
        let services = &mut self.services[cause];
        let index = services
            .iter()
            .position(|it| it.resource == resource)
            .unwrap_or_else(|| {
                services.push(Service {
                    resource: resource.to_owned(),
                    ..Service::default()
                });
                services.len() - 1
            });
        services[index].moves.is_cloned = self.cloned.contains(base(resource));
        &mut services[index]
    }

    /// The stops on a fenced node are implied, so no plan lists them.
    fn lose(&mut self, index: usize, loss: &Cause) {
        let node = loss.node.as_ref().map_or("", |it| &it.0);
        let places = self.places.iter().filter(|(_, place)| **place == node);
        for resource in Vec::from_iter(places.map(|(resource, _)| *resource)) {
            self.end(index, resource, node, (loss.at_ms, true));
        }
    }

    fn end(&mut self, cause: usize, resource: &'s str, node: &str, outage: Outage) {
        self.places.remove(resource);
        self.outages.entry(resource).or_insert(outage);
        let service = self.service(cause, resource);
        service.is_left_down = true;
        service.moves.started.remove(node);
        service.moves.stopped.insert(node.to_owned());
    }

    fn take(&mut self, step: &Step<'s>, cause: &Cause) {
        let (resource, node) = (step.resource, step.node);
        let is_cloned = self.cloned.contains(base(resource));
        let outage = match &cause.failed {
            Some((failed, at)) if base(failed) == base(resource) && at.0 == node => {
                (cause.at_ms, true)
            }
            _ => (step.began_ms, step.is_exact),
        };
        let moves = &mut self.service(step.cause, resource).moves;
        let nodes = match (step.fate, step.operation) {
            (Fate::Failed, "start") => &mut moves.failed,
            // It only cleans up after the failed start.
            (Fate::Done, "stop")
                if moves.failed.contains(node) && !moves.started.contains(node) =>
            {
                return;
            }
            (Fate::Done, "stop") if !is_cloned && moves.migrated.is_empty() => {
                return self.end(step.cause, resource, node, outage);
            }
            (Fate::Done, "stop") if is_cloned => &mut moves.stopped,
            (Fate::Done, "start") => &mut moves.started,
            (Fate::Done, "demote") => &mut moves.demoted,
            (Fate::Done, "promote") => &mut moves.promoted,
            (Fate::Done, "migrate_from") => &mut moves.migrated,
            (Fate::Done, "reload" | "reload-agent") => &mut moves.reloaded,
            _ => return,
        };
        nodes.insert(node.to_owned());
        match (step.fate, step.operation) {
            (Fate::Failed, _) => self.service(step.cause, resource).is_left_down = !is_cloned,
            (_, "demote") => {
                self.places.remove(resource);
                self.outages.entry(resource).or_insert(outage);
            }
            (_, "migrate_from") => drop(self.places.insert(resource, node)),
            (_, "start") if !is_cloned => self.resume(step, cause),
            (_, "promote") => self.resume(step, cause),
            _ => {}
        }
    }

    fn resume(&mut self, step: &Step<'s>, cause: &Cause) {
        let resource = step.resource;
        // The ledger may no longer have the start on the lost node.
        if let Some(lost) = &cause.node
            && !self.outages.contains_key(resource)
        {
            self.end(step.cause, resource, &lost.0, (cause.at_ms, true));
        }
        self.places.insert(resource, step.node);
        let outage = self.outages.remove(resource);
        let service = self.service(step.cause, resource);
        service.is_left_down = false;
        if let Some((since_ms, is_exact)) = outage {
            let down_ms = u64::try_from(step.ended_ms - since_ms).unwrap_or(0);
            service.down_ms = Some(service.down_ms.unwrap_or(0) + down_ms);
            service.is_upper_limit |= !(is_exact && step.is_exact);
        }
    }
}
