//! Tries every fault on paper: which services survive it, where they go, and how long they are down.

mod survival;
mod trial;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use quorate_model::cib::Cib;

use crate::Options;
use crate::converge::{services, settle_with};
use crate::decision::Situation;
use crate::resolve::resolve;
use trial::Trial;

/// Runs of the engine for one matrix at most.
pub const RUNS_MAX: usize = 20_000;

/// One thing that breaks.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// A node is lost without a word.
    Node(String),
    /// A node loses power together with the BMC that would fence it.
    Power(String),
    /// A voter that runs nothing is lost.
    Witness(String),
    /// A resource's monitor fails on a node.
    Resource {
        /// The primitive.
        resource: String,
        /// Where it ran.
        node: String,
    },
    /// One of a node's links is lost.
    Link {
        /// The node.
        node: String,
        /// Number of the link, from 1.
        link: usize,
    },
    /// A node loses the link to its clients, and keeps its heartbeat links.
    ServiceLink(String),
    /// A probed resource stops answering on a node, while its monitor succeeds.
    Hang {
        /// The primitive.
        resource: String,
        /// Where it runs.
        node: String,
        /// After this time it is restarted.
        restarted_after_ms: u64,
    },
}

impl std::fmt::Display for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Fault::Node(node) | Fault::Witness(node) => write!(f, "node {node} lost"),
            Fault::Power(node) => write!(f, "node {node} loses power with its BMC"),
            Fault::Resource { resource, node } => write!(f, "{resource} fails on {node}"),
            Fault::Link { node, link } => write!(f, "link {link} of {node} lost"),
            Fault::ServiceLink(node) => write!(f, "service link of {node} lost"),
            Fault::Hang { resource, node, .. } => write!(f, "{resource} hangs on {node}"),
        }
    }
}

/// What the configuration does not say.
#[derive(Debug, Clone, Default)]
pub struct Surroundings {
    /// Voters that run nothing.
    pub witnesses: Vec<String>,
    /// Links of each node; a node without an entry has `links`.
    pub links_of: BTreeMap<String, usize>,
    /// Links of every other node.
    pub links: usize,
    /// Nodes for which no fence device works, where fencing is wanted: once lost they stay unclean.
    pub unfenced: BTreeSet<String>,
    /// Nodes that nothing can fence once their BMC has lost power.
    pub dependent_on_bmc: BTreeSet<String>,
    /// Present if the nodes are known to have a link for clients.
    pub service_link: Option<ServiceLink>,
    /// The primitives that are restarted if they hang, and after how long.
    pub restarted_after_ms: BTreeMap<String, u64>,
    /// The primitives without whose answers a node gives up the virtual address.
    pub proxies: BTreeSet<String>,
}

/// What a node does when it loses the link to its clients.
#[derive(Debug, Clone)]
pub struct ServiceLink {
    /// The attributes that it sets, with their values.
    pub attributes: Vec<(String, String)>,
}

impl Surroundings {
    fn links(&self, node: &str) -> usize {
        self.links_of.get(node).copied().unwrap_or(self.links)
    }
}

/// What a fault does to a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Survival {
    /// It did not run before.
    NotRunning,
    /// Nobody notices.
    Untouched,
    /// It goes on with fewer instances than before, of as many as it had.
    Fewer {
        /// How many run on.
        left: usize,
        /// How many there were.
        of: usize,
        /// Milliseconds during which none served, at most.
        away_ms: u64,
    },
    /// It comes back.
    Away {
        /// After so many milliseconds at most.
        away_ms: u64,
    },
    /// It does not come back.
    Lost,
}

/// A service after a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceOutcome {
    /// The resource at the top of the configuration.
    pub service: String,
    /// What became of it.
    pub survival: Survival,
    /// Where it runs then.
    pub nodes: Vec<String>,
}

/// A fault (or two, one after the other) and what it does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// What broke, in order.
    pub faults: Vec<Fault>,
    /// The services, in the configuration's order.
    pub services: Vec<ServiceOutcome>,
    /// Nodes that are fenced.
    pub fenced: Vec<String>,
    /// Whether the cluster comes to rest.
    pub is_settled: bool,
    /// What is blocked then, with the way out.
    pub blocked: Vec<(String, String)>,
}

/// All outcomes.
#[derive(Debug, Clone, PartialEq)]
pub struct Matrix {
    /// The services.
    pub services: Vec<String>,
    /// Where each runs before.
    pub before: Vec<(String, Vec<String>)>,
    /// What should run and does not, although nothing is broken: the services.
    pub idle: Vec<String>,
    /// Why, with the way out.
    pub idle_for: Vec<(String, String)>,
    /// Outcomes of single faults.
    pub single: Vec<Outcome>,
    /// Outcomes of pairs, where they were asked for.
    pub pairs: Vec<Outcome>,
    /// Pairs that were left out because there are too many.
    pub pairs_left_out: usize,
}

impl Matrix {
    /// Faults after which some service is lost, with those services.
    #[must_use]
    pub fn single_points(&self) -> Vec<(&Fault, Vec<&str>)> {
        self.single
            .iter()
            .filter_map(|outcome| {
                let lost = outcome.lost();
                (!lost.is_empty()).then(|| (&outcome.faults[0], lost))
            })
            .collect()
    }
}

impl Outcome {
    /// Services that do not come back.
    #[must_use]
    pub fn lost(&self) -> Vec<&str> {
        self.services
            .iter()
            .filter(|s| s.survival == Survival::Lost)
            .map(|s| s.service.as_str())
            .collect()
    }
}

/// Whether pairs are tried, too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    /// Single faults.
    Single,
    /// And every pair of them, the second after the cluster has settled from the first.
    Pairs,
}

/// Runs every fault. `cib` is the cluster before; it settles first.
#[must_use]
pub fn matrix(cib: &Cib, options: &Options, surroundings: &Surroundings, depth: Depth) -> Matrix {
    matrix_with_progress(cib, options, surroundings, depth, &mut |_, _| {})
}

/// As [`matrix`]. Before each case, `progress` gets the number of cases that are done and of all cases.
#[must_use]
pub fn matrix_with_progress(
    cib: &Cib,
    options: &Options,
    surroundings: &Surroundings,
    depth: Depth,
    progress: &mut dyn FnMut(usize, usize),
) -> Matrix {
    let catalog = resolve(&cib.configuration, options.now);
    let base = settle_with((&catalog, None), cib.clone(), options, &BTreeSet::new()).cib;
    let names = services(&base);
    let trial = Trial::new(&catalog, &base, options, surroundings, &names);
    let (faults, idle) = (trial.faults(), trial.idle());
    let mut matrix = Matrix {
        before: trial.before(),
        idle: idle.lost().into_iter().map(str::to_owned).collect(),
        idle_for: idle.blocked,
        services: names.clone(),
        single: Vec::new(),
        pairs: Vec::new(),
        pairs_left_out: 0,
    };
    let pairs = match depth {
        Depth::Single => 0,
        Depth::Pairs => faults.len() * faults.len().saturating_sub(1) / 2,
    };
    matrix.pairs_left_out = pairs.saturating_sub(RUNS_MAX);
    let pairs = pairs.min(RUNS_MAX);
    let cases = faults.len() + pairs;
    // No fault changes the configuration, so these two copies serve all cases.
    let (mut after_one, mut after_two) = (base.clone(), base.clone());
    for (at, first) in faults.iter().enumerate() {
        progress(at + matrix.pairs.len(), cases);
        let outcome;
        (outcome, after_one) = trial.run(trial.base(), after_one, std::slice::from_ref(first));
        matrix.single.push(outcome);
        let before = LazyCell::new(|| Situation::new(&catalog, &after_one, options));
        for second in faults[at + 1..].iter().take(pairs - matrix.pairs.len()) {
            progress(at + 1 + matrix.pairs.len(), cases);
            let outcome;
            (outcome, after_two) = trial.run(&before, after_two, &[first.clone(), second.clone()]);
            matrix.pairs.push(outcome);
        }
    }
    matrix
}
