//! The inputs of a plan.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::services::replicas::Replicas;

use super::record::{Difference, Place, Undone};

pub type Names = BTreeSet<String>;

/// What a stop of one instance of a unit means for clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replication {
    /// It runs on each controller, and one is enough.
    Copies,
    /// It runs on each broker's host, and needs a majority.
    Majority,
    /// It has one instance.
    Single,
    /// Clients do not use it.
    Background,
}

/// What the plan needs to know about a service.
#[derive(Debug, Clone)]
pub struct Outline {
    /// It does not need the service before it, so both start side by side.
    pub starts_with_previous: bool,
    /// The units that restart when their files change, in order.
    pub units: Vec<(String, Replication)>,
}

/// A member of the cluster.
#[derive(Debug, Clone, Copy)]
pub struct Member {
    pub is_online: bool,
    pub is_witness: bool,
}

/// A unit on one host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instance {
    pub unit: String,
    pub host: String,
}

impl Instance {
    pub fn new(unit: &str, host: &str) -> Self {
        Self {
            unit: unit.to_owned(),
            host: host.to_owned(),
        }
    }
}

/// A fact that a host records.
#[derive(Debug, Clone)]
pub struct Mark {
    pub host: String,
    pub name: &'static str,
}

/// Why a host runs no services.
#[derive(Debug, Clone, Default)]
pub struct Drained {
    pub reason: String,
    /// How the operator ends that.
    pub fix: String,
}

/// The site as it is.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// The server on which commands for the whole cluster run.
    pub lead: String,
    pub members: BTreeMap<String, Member>,
    /// The site's hosts that have a member's data.
    pub enrolled: Names,
    /// Its hosts that are down.
    pub absent: Names,
    /// Its hosts on which the operator has stopped services.
    pub drained: BTreeMap<String, Drained>,
    /// The resources that the operator has stopped.
    pub stopped: Names,
    /// What is in maintenance.
    pub unmanaged: Option<String>,
    /// By resource.
    pub replicas: BTreeMap<String, Replicas>,
    /// The site's hosts whose brokers have none of its data.
    pub empty_brokers: Names,
    /// The hosts whose disks are old copies, or copies of another member's. Each has the member whose disk it was.
    pub copies: BTreeMap<String, String>,
    pub writer: Option<String>,
    /// Instances that run with outdated files, or will once the files are written.
    pub due: BTreeSet<Instance>,
    /// Marks that count as present, because the host's service works in the cluster.
    pub implied_marks: Vec<Mark>,
    pub backups: Option<Place>,
    /// The recorded place of the backups has none, or cannot be read.
    pub lacks_backups: bool,
    /// Between the site's files and its record, if it has one.
    pub difference: Option<Difference>,
    pub undone: Vec<Undone>,
    /// The recorded digests of the configuration's parts.
    pub parts: BTreeMap<String, String>,
}

impl Observed {
    /// Whether a host of the site is expected to run its services.
    pub fn serves(&self, host: &str) -> bool {
        !self.absent.contains(host) && !self.drained.contains_key(host)
    }

    /// Whether a host is a member, and has that member's state. Any other host of the site must join before its daemon can run.
    pub fn is_member(&self, host: &str) -> bool {
        self.enrolled.contains(host)
            && self.members.contains_key(host)
            && !self.copies.contains_key(host)
    }

    /// The changed keys.
    pub fn changed(&self) -> impl Iterator<Item = &str> {
        self.difference
            .iter()
            .flat_map(Difference::keys)
            .map(String::as_str)
    }
}
