//! The cluster at one moment, worded for a live display.

mod attention;
mod database;
mod grid;
mod services;
#[cfg(test)]
mod tests;

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::{Boot, NodeName};
use quorate_core::state::{ClusterState, devices};
use quorate_status::history::{self, Happening};
use quorate_status::incidents::{self, Incident};
use quorate_status::picture::{Failure, NodeLine, Picture};
use quorate_status::site::Readings;
use quorate_status::{operation, text};
use serde::Serialize;

pub use self::attention::Attention;
pub use self::grid::Resource;
use crate::offers::{self, Offer};
use crate::panels::{self, Panel};

/// How many incidents and events are sent, and how many lines of each event. `quorate history` has all.
const EVENTS_MAX: usize = 60;
const DETAILS_MAX: usize = 40;

/// How urgent something is. Displays also say it in words or with a symbol, never by colour alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    Idle,
    Good,
    Warning,
    Bad,
}

#[derive(Debug, Clone, Serialize)]
pub struct Node {
    pub name: String,
    pub health: Health,
    pub state: String,
    pub remarks: String,
    pub is_online: bool,
    pub is_standby: bool,
    pub is_maintenance: bool,
    /// The number of resource instances on it.
    pub instances: usize,
    #[serde(skip)]
    pub is_unclean: bool,
    #[serde(skip)]
    pub is_witness: bool,
    #[serde(skip)]
    pub has_fence_device: bool,
    #[serde(skip)]
    pub has_power_switch: bool,
    #[serde(skip)]
    pub boot: Boot,
}

/// The transition that is running.
#[derive(Debug, Clone, Serialize)]
pub struct Transition {
    pub done: u64,
    pub total: u64,
    /// The keys of the running operations, with their nodes.
    pub running: Vec<String>,
    /// The same in words.
    pub steps: Vec<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Overview {
    pub cluster: String,
    pub at_ms: i64,
    pub seen_from: String,
    pub leader: Option<String>,
    pub has_quorum: bool,
    pub is_maintenance: bool,
    /// The configuration's revision.
    pub revision: u64,
    pub services: Vec<services::Service>,
    pub database: Option<database::Database>,
    pub attention: Vec<Attention>,
    pub transition: Option<Transition>,
    pub nodes: Vec<Node>,
    pub resources: Vec<Resource>,
    pub failures: Vec<Failure>,
    /// The actions on the whole cluster.
    pub offers: Vec<Offer>,
    /// The database, brokers, back ends and certificates.
    pub site: Vec<Panel>,
    /// Actions that run a command on this host are possible.
    #[serde(skip)]
    pub runs_jobs: bool,
    /// Newest first.
    pub incidents: Vec<Incident>,
    /// Newest first.
    pub failovers: Vec<Happening>,
    /// Newest first.
    pub events: Vec<Happening>,
}

impl Overview {
    pub fn new(
        state: &ClusterState,
        local: &LocalView,
        readings: &Readings,
        runs_jobs: bool,
    ) -> Self {
        let picture = Picture::new(state, local);
        let newest_first = history::all(state).into_iter().rev();
        let (failovers, mut events): (Vec<_>, Vec<_>) =
            newest_first.partition(|event| event.kind == history::Kind::Incident);
        events.truncate(EVENTS_MAX);
        events.iter_mut().for_each(shorten);
        let transition = local
            .transition
            .as_ref()
            .filter(|it| !it.running.is_empty() || it.done < it.total);
        let nodes = Vec::from_iter(picture.nodes.iter().map(|line| node(state, &picture, line)));
        let offers = picture
            .has_quorum
            .then(|| offers::maintenance(None, picture.is_maintenance));
        let incidents = incidents::all(state);
        Self {
            database: database::Database::of(
                state,
                &picture,
                &quorate_status::services::Reports::of(state, local),
                &incidents,
                runs_jobs,
            ),
            services: picture.services.iter().map(services::Service::of).collect(),
            attention: attention::all(&picture, &nodes, local, readings),
            transition: transition.map(|it| Transition {
                done: it.done,
                total: it.total,
                running: it.running.clone(),
                steps: Vec::from_iter(it.running.iter().map(|it| operation::in_words(it))),
            }),
            resources: grid::rows(state, &picture),
            nodes,
            offers: Vec::from_iter(offers),
            site: panels::site::all(state, &picture, local, readings, runs_jobs),
            runs_jobs,
            incidents: Vec::from_iter(incidents.into_iter().rev().take(EVENTS_MAX)),
            failovers,
            events,
            revision: state.document.revision,
            cluster: picture.cluster,
            at_ms: picture.at_ms,
            seen_from: picture.seen_from,
            leader: picture.leader,
            has_quorum: picture.has_quorum,
            is_maintenance: picture.is_maintenance,
            failures: picture.failures,
        }
    }
}

fn shorten(event: &mut Happening) {
    let mut lines = Vec::from_iter(event.lines().take(DETAILS_MAX + 1));
    if let Some(more @ 1..) = event.details.len().checked_sub(DETAILS_MAX) {
        lines.push(format!("{more} more; see `quorate history --operations`"));
    }
    (event.text, event.details, event.about) = (lines.remove(0), lines, Vec::new());
}

fn node(state: &ClusterState, picture: &Picture, line: &NodeLine) -> Node {
    let name = NodeName::from(line.name.as_str());
    let instances = picture
        .resources
        .iter()
        .flat_map(|resource| &resource.active);
    let is_limited =
        line.modes.is_standby || line.modes.is_maintenance || !line.links_down.is_empty();
    let devices = devices::levels(state, &name).concat();
    Node {
        name: line.name.clone(),
        health: match (line.is_online, is_limited) {
            (false, _) => Health::Bad,
            (true, true) => Health::Warning,
            (true, false) => Health::Good,
        },
        state: line.state.to_string(),
        // The reason for being offline is among the things that need attention.
        remarks: text::remarks(
            &NodeLine {
                reason: String::new(),
                since_ms: 0,
                ..line.clone()
            },
            picture,
        ),
        is_online: line.is_online,
        is_standby: line.modes.is_standby,
        is_maintenance: line.modes.is_maintenance,
        instances: instances.filter(|active| active.node == line.name).count(),
        is_unclean: line.is_unclean,
        is_witness: line.is_witness,
        has_fence_device: !devices.is_empty(),
        has_power_switch: devices.iter().any(devices::Device::switches_power),
        boot: state.boot(&name),
    }
}
