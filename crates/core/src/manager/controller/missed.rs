//! An equal that died comes back when the others have missed it.
//!
//! Servers that replicate among equals (a clone with several promoted instances) find out by themselves that one has
//! died, and take no writes until then. One that is started again within that time asks to be let in by servers that
//! still count its former life, and all stand still a second time. Decision 0055.

use quorate_model::services;
use quorate_scheduler::plan::{Action, ActionKind};

use crate::api::event::NOT_RUNNING;
use crate::base::ids::Millis;
use crate::manager::orders;
use crate::manager::orders::meta_of;
use crate::manager::world::World;
use crate::state::facts;

/// Nobody is held back for longer, whatever is configured.
const SUSPECT_MS_MAX: u64 = 30_000;
/// And so long the others need to agree on it and to go on. Clients wait for that, and a server that starts takes processor time from it.
const AGREED_MS: u64 = 2_000;

/// A start that is held back.
pub(super) struct Hold {
    /// Until then.
    pub until: Millis,
    /// When the instance was found dead, Unix milliseconds.
    pub death_wall_ms: i64,
    /// For the log.
    pub text: String,
}

/// Whether a start is held back: the instance died a moment ago, and an equal of it serves.
pub(super) fn hold(action: &Action, world: &World<'_>) -> Option<Hold> {
    if action.kind != ActionKind::Start || !has_serving_equal(action) {
        return None;
    }
    let node = orders::node_of(world.state, action)?;
    let id = &action.resource.as_ref()?.id;
    let record = world.state.record(node, id)?;
    let death = record.operations.get(&format!("{id}_last_failure_0"))?;
    if death.interval_ms == 0 || death.rc != NOT_RUNNING {
        return None;
    }
    let suspect_ms = suspect_ms(world);
    // A clock that was set back must not hold it for longer.
    let passed = u64::try_from(world.now.wall_ms - death.changed_wall_ms).unwrap_or(0);
    let left = (suspect_ms + AGREED_MS).saturating_sub(passed);
    (left > 0).then(|| Hold {
        until: world.now.mono.plus(left),
        death_wall_ms: death.changed_wall_ms,
        text: crate::api::reason::LogLine::RestartHeld {
            resource: id.clone(),
            node: node.clone(),
            left_ms: left,
        }
        .to_string(),
    })
}

/// The configuration's word, and those of the hosts' option files. The most patient server decides when all agree.
fn suspect_ms(world: &World<'_>) -> u64 {
    let configuration = &world.state.configuration;
    if let Some(own) = services::suspect_timeout_of_servers_ms(configuration) {
        return own.min(SUSPECT_MS_MAX);
    }
    let nodes = world.state.nodes.values();
    let told =
        nodes.filter_map(|status| status.transient.get(facts::MISSED_AFTER_MS)?.parse().ok());
    told.chain(services::suspect_timeout_of_arbitrator_ms(configuration))
        .max()
        .unwrap_or(services::SUSPECT_TIMEOUT_MS)
        .min(SUSPECT_MS_MAX)
}

fn has_serving_equal(action: &Action) -> bool {
    let promoted_max = meta_of(action, "promoted_max").and_then(|most| most.parse::<u32>().ok());
    let promoted = meta_of(action, "notify_promoted_uname").unwrap_or("");
    promoted_max.is_some_and(|most| most > 1)
        && promoted
            .split_whitespace()
            .any(|node| Some(node) != action.node.as_deref())
}
