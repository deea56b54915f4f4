//! The leader's part in the limit on a node's operations.

use crate::api::message::NodeInventory;
use crate::base::ids::NodeName;
use crate::base::level::Level;
use crate::manager::runner::{Runner, Step};
use crate::manager::window::Window;
use crate::manager::world::World;
use crate::state::facts;
use crate::state::limits::Limits;

use super::Controller;
use super::progress::answer_within_ms;

/// Assumed for a node that has not reported its cores. Its own limit holds in any case.
const UNREPORTED_CORES: u32 = 8;

impl Controller {
    /// Limits what a new transition sends to each node at once.
    pub(super) fn limit(&self, runner: &mut Runner, world: &World<'_>) {
        let limits = Limits::of(world.state);
        runner.window = Some(Window::new(&runner.plan, |node| {
            let member = facts::member_named(world.state, node);
            let cores = member.and_then(|member| self.cores.get(member));
            limits.actions(cores.copied().unwrap_or(UNREPORTED_CORES))
        }));
    }

    /// Whether a node could report its cores and has not: it joined under the previous protocol version.
    pub(super) fn lacks_cores(&self, node: &NodeName, world: &World<'_>) -> bool {
        world.state.level >= Level::SECOND && !self.cores.contains_key(node)
    }

    /// Notes a node's cores, and restarts the wait for the actions that it lists: time in its queue does not count.
    pub(super) fn note_capacity(
        &mut self,
        node: &NodeName,
        inventory: &NodeInventory,
        world: &World<'_>,
    ) {
        self.cores
            .extend(inventory.cores.map(|cores| (node.clone(), cores)));
        let Some(runner) = &mut self.runner else {
            return;
        };
        for name in &inventory.running {
            if let Some(id) = runner.find(name)
                && let Step::Dispatched { sent, .. } = runner.step(id)
            {
                let overdue = world.now.mono.plus(answer_within_ms(runner.action(id)));
                runner.set(id, Step::Dispatched { sent, overdue });
            }
        }
    }
}
