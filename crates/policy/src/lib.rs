//! The scheduler: (configuration, status, now) -> plan.
//!
//! Architecture invariant: a pure function. No clock, no randomness, no I/O, no global state; equal input
//! gives an equal plan, whatever the order of elements whose order has no meaning.
#![forbid(unsafe_code)]
#![allow(missing_docs)] // Inner modules are private to the engine; what is public of them is documented.

mod action;
mod action_index;
mod actions;
pub mod budget;
mod by_hand;
pub mod configured;
pub mod converge;
mod digest;
pub mod duration;
mod emit;
pub mod event;
pub mod explain;
mod facts;
pub mod faults;
mod fencing;
mod graph;
mod graph_xml;
mod ledger;
mod notify;
pub mod nowhere;
mod nvset;
mod opconfig;
mod options;
mod ordering;
pub mod outage;
mod placement;
pub mod plan;
mod reasons;
mod relation;
mod rest;
mod rule;
pub mod score;
mod scores;
pub mod simulate;
mod sorting;
pub mod source;
pub mod standing;
pub mod text;
pub mod time;
mod unfencing;
mod unpaired;
mod world;

pub use by_hand::action_by_hand;
pub use digest::of as digest_of;
use quorate_model::cib::Cib;
pub use rule::{Facts as RuleFacts, holds as rule_holds};

/// When the decision is taken, and what the caller wants overridden.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// Unix seconds; rules and failure timeouts are judged at this time.
    pub now: i64,
    /// Notifications that instances have not heard yet.
    pub owed: Vec<Owed>,
    /// Rules beyond Pacemaker's, whose decisions the conformance cases record:
    /// - A promoted instance that is well keeps its role against one whose promotion score is higher by no more than
    ///   its stickiness. Pacemaker counts the stickiness of both for their places, so that it holds neither.
    /// - A stop waits until all members of a group or clone that needs the resource are known to be stopped. Pacemaker
    ///   waits for the probes of primitives only.
    /// - A promoted instance that is restarted because something before it is gets its role back in the same transition, and
    ///   what needs that is restarted with it. Pacemaker promotes in the next one, and leaves running what needs it.
    /// - A live migration that has arrived, and whose resource needs something that is restarted where it is, is given up on both
    ///   nodes. Pacemaker leaves the resource running on its target meanwhile.
    /// - What others are ordered after or colocated with is not moved to a node that is no better, only less loaded. Pacemaker moves it
    ///   unless something speaks for its place (a stickiness, say), and restarts the others.
    /// - What is ordered after a clone is restarted when all instances of that are stopped and others started. Pacemaker restarts it only
    ///   on nodes where one starts.
    /// - How far a restart goes does not depend on the order in which resources are written down.
    /// - An interleaved clone is not placed where what it is ordered after has no instance. Pacemaker places it there, and what is
    ///   colocated with it too, and then leaves out the instance alone.
    /// - What cannot start since it is colocated with something that cannot holds up what is ordered after it.
    /// - What cannot be stopped keeps all from being stopped that it needs, also through groups and other resources.
    /// - Nobody is notified of a stop that cannot be done.
    /// - Nothing starts on top of what has failed and is left alone. Pacemaker takes that for active.
    /// - What was found dead is restarted, also when its `failure-timeout` has passed before anybody could. Pacemaker takes it for active
    ///   until its monitor has failed once more.
    pub own_rules: bool,
    /// Where resources are probed although the configuration keeps the cluster from it.
    pub to_probe: Vec<ToProbe>,
}

/// What was known of a resource on a node counts no more.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ToProbe {
    /// The node.
    pub node: String,
    /// The instance, or the name that all instances of a clone share.
    pub resource: String,
    /// It may be running there: not only `enable-startup-probes` but `resource-discovery`, too, counts for nothing.
    pub may_run: bool,
    /// It is probed although its history there tells something: that has a failure, whose consequences are to last.
    pub is_outdated: bool,
}

/// Something that happened to an instance of a clone with notifications, and that not all others were told of: the
/// transition in which it happened ended too early, or it was no transition (its node was fenced meanwhile).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owed {
    /// `demote`, `stop`, `start` or `promote`.
    pub operation: String,
    /// The instance.
    pub resource: String,
    /// Where it happened.
    pub node: String,
    /// The nodes whose instances know it.
    pub heard: Vec<String>,
}

/// Decides what has to happen.
#[must_use]
pub fn schedule(cib: &Cib, options: &Options) -> plan::Plan {
    decide(cib, options)
}

/// Decides with the full pipeline.
#[must_use]
pub fn decide(cib: &Cib, options: &Options) -> plan::Plan {
    emit::plan(&settled(options, || {
        let mut facts = facts::gather_for(cib, options);
        facts.may_rest = true;
        facts
    }))
}

/// The same with every resource taken through every stage, as a check on what is left out otherwise.
#[must_use]
pub fn decide_thoroughly(cib: &Cib, options: &Options) -> plan::Plan {
    emit::plan(&run(cib, options, false))
}

/// The whole pipeline.
pub(crate) fn run<'c>(cib: &'c Cib, options: &Options, log_scores: bool) -> world::World<'c> {
    settled(options, || {
        let mut facts = facts::gather_for(cib, options);
        facts.numbers = log_scores.then(Vec::new);
        facts
    })
}

/// What follows from the facts, gathered once more where it turns out that a live migration can only be given up, or that an instance cannot
/// be where it was placed.
fn settled<'c>(options: &Options, gather: impl Fn() -> world::World<'c>) -> world::World<'c> {
    let (mut given_up, mut unpaired) = (Vec::new(), unpaired::Unpaired::new());
    loop {
        let mut world = gather();
        world.heed(options);
        world.given_up.clone_from(&given_up);
        world.unpaired.clone_from(&unpaired);
        through_stages(&mut world);
        let mut found = world.newly_unpaired(&unpaired);
        if !found.is_empty() {
            unpaired.append(&mut found);
            continue;
        }
        let more = world.hopeless_migrations();
        if more.is_empty() {
            return world;
        }
        given_up.extend(more);
    }
}

/// What follows from the facts.
pub(crate) fn decided<'c>(
    mut world: world::World<'c>,
    options: &Options,
    log_scores: bool,
) -> world::World<'c> {
    world.heed(options);
    if log_scores {
        world.numbers = Some(Vec::new());
    }
    through_stages(&mut world);
    world
}

/// The whole pipeline with the ledger open.
pub(crate) fn run_noting<'c>(cib: &'c Cib, options: &Options) -> world::World<'c> {
    settled(options, || {
        facts::gather_noting(cib, options, Some(Box::default()))
    })
}

fn through_stages(world: &mut world::World<'_>) {
    world.apply_health();
    world.unpack_constraints();
    world.apply_node_criteria();
    world.apply_shutdown_locks();
    world.internal_constraints();
    world.handle_config_changes();
    world.place();
    world.create_actions();
    world.order_remote_connections();
    world.schedule_fencing_and_shutdowns();
    world.apply_orderings();
    world.remember_roles();
    world.build_graph();
    #[cfg(debug_assertions)]
    world.check_graph();
}
