//! What the controller asks the scheduler: the state as a CIB, and the options.

use quorate_model::cib::Cib;
use quorate_scheduler::Options;
use quorate_scheduler::plan::Plan;

use super::Controller;
use crate::api::event::LogLevel;
use crate::base::bounds::MANY_MEMBERS;
use crate::base::ids::{LogIndex, NodeName};
use crate::manager::outbox::Outbox;
use crate::manager::world::World;
use crate::state::ClusterState;
use crate::state::facts::{self, Histories};
use crate::state::probes;

/// The inputs from which a plan request for another thread was built.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Basis {
    applied: LogIndex,
    under_way: Vec<(NodeName, String)>,
    /// The moves that had expired. Nothing else in a CIB depends on the time.
    expired_moves: usize,
}

impl Basis {
    fn of(world: &World<'_>, under_way: &[(NodeName, String)]) -> Self {
        let ends = world.state.moves.values();
        let ends = ends.filter_map(|it| it.expires_wall_ms);
        Basis {
            applied: world.state.applied,
            under_way: under_way.to_vec(),
            expired_moves: ends.filter(|end| *end <= world.now.wall_ms).count(),
        }
    }
}

impl Controller {
    /// The plan for the present state, as if the actions `under_way` had not begun, and its options. `None` while it is being made.
    pub(super) fn ask(
        &mut self,
        under_way: &[(NodeName, String)],
        world: &World<'_>,
        out: &mut Outbox,
    ) -> Option<(Plan, Options)> {
        let basis = Basis::of(world, under_way);
        let options = |to_probe| Options {
            to_probe,
            ..Self::options(world)
        };
        let to_probe = || probes::to_probe(world.state, under_way);
        // In a large cluster, building the question again costs more than the plan.
        let asked = self.question.take().filter(|it| it.0 == basis);
        if let Some((question, plan)) = asked.and_then(|it| self.plans.answer_to(it.1)) {
            debug_assert!(
                question.is(
                    &fresh(world.state, under_way, world.now.wall_ms),
                    &options(to_probe())
                ),
                "the same basis gives the same question"
            );
            return Some((plan.clone(), options(question.options.to_probe.clone())));
        }
        let (cib, options) = (self.cib(under_way, world, out), options(to_probe()));
        let was_busy = self.plans.is_busy();
        let plan = self.plans.plan(&cib, &options, world.plans_are_long, out);
        self.histories.keep(world.state, cib.status.nodes);
        let number = self.plans.awaited().filter(|_| !was_busy);
        self.question = number.map(|it| (basis, it));
        Some((plan?, options))
    }

    /// The CIB, with the histories of the last one where they have not changed.
    fn cib(
        &mut self,
        under_way: &[(NodeName, String)],
        world: &World<'_>,
        out: &mut Outbox,
    ) -> Cib {
        let (state, wall_ms) = (world.state, world.now.wall_ms);
        let cib = facts::cib_for_plan(state, under_way, wall_ms, &mut self.histories);
        // The comparison costs more than a plan in a large cluster, so only the simulator and the tests make it there.
        if cfg!(debug_assertions) || state.members.len() < MANY_MEMBERS {
            let rebuilt = fresh(state, under_way, wall_ms);
            if cib != rebuilt {
                debug_assert!(false, "the cached histories equal rebuilt ones");
                // The rebuilt CIB is correct, so the daemon can continue.
                out.log(
                    LogLevel::Error,
                    "The scheduler's cached operation history was inconsistent and has been rebuilt. Please report this as a bug.",
                );
                return rebuilt;
            }
        }
        cib
    }
}

/// The CIB without any cached history.
pub(super) fn fresh(state: &ClusterState, under_way: &[(NodeName, String)], wall_ms: i64) -> Cib {
    facts::cib_for_plan(state, under_way, wall_ms, &mut Histories::default())
}
