//! A resource whose agent refused it is probed again when its parameters or its agent change.
//!
//! Clearing the fail count is not enough: a failed probe or stop is the last entry of the history, and keeps the resource from starting
//! by itself. This is a `cleanup`, and as safe: a node that may run the resource holds it until a probe finds it stopped.

use std::collections::BTreeSet;

use quorate_scheduler::plan::{ActionKind, Plan};

use crate::base::ids::NodeName;
use crate::manager::outbox::{Outbox, Purpose};
use crate::manager::world::World;
use crate::state::entry::Entry;
use crate::state::failures::{corrected, refusals};

/// What was done under one revision of the configuration.
#[derive(Debug, Default)]
pub(super) struct Corrections {
    revision: u64,
    /// Failures that were compared with the configuration, by node and call.
    compared: BTreeSet<(NodeName, i64)>,
    /// Once is enough: a resource that may still run with its old parameters is probed with those, and would be probed for ever.
    probed: BTreeSet<(NodeName, String)>,
}

impl Corrections {
    /// Forgets the history of what was corrected, except on the nodes that this plan fences.
    pub(super) fn probe_again(&mut self, plan: &Plan, world: &World<'_>, out: &mut Outbox) {
        let revision = world.state.document.revision;
        if self.revision != revision {
            *self = Self {
                revision,
                ..Self::default()
            };
        }
        let fences = plan
            .actions
            .iter()
            .filter(|it| it.kind == ActionKind::Fence);
        let fenced: Vec<&str> = fences.filter_map(|it| it.node.as_deref()).collect();
        let mut new = refusals(world.state);
        new.retain(|it| {
            !fenced.contains(&it.node.0.as_str())
                && self.compared.insert((it.node.clone(), it.failure.call_id))
        });
        let wall_ms = world.now.wall_ms;
        let what: Vec<(NodeName, Option<String>)> = corrected(world.state, wall_ms, &new)
            .into_iter()
            .filter(|place| self.probed.insert(place.clone()))
            .map(|(node, id)| (node, Some(id)))
            .collect();
        if !what.is_empty() {
            let who = String::new();
            out.propose(Purpose::Record, Entry::Forget { what, who, wall_ms });
        }
    }
}
