//! What the agents add to the [`Roster`]: finding it for a call, and writing to the replicated log.

use quorate_core::api::admin::{Access, Lifetime};
use quorate_core::base::level::Level;
use quorate_core::state::ClusterState;
use quorate_status::galera::notice::Notice;
use quorate_status::galera::roster::{Roster, WriterMark};

use crate::call::{Call, Failure, Outcome};
use crate::daemon;

/// The roster in the parameters of a member's call.
pub fn roster_of(call: &Call) -> Roster {
    Roster::new(
        &call.resource,
        &call.get("servers"),
        &call.get("arbitrator"),
    )
}

/// The roster of a configured resource.
pub fn roster_named(state: &ClusterState, id: &str) -> Outcome<Roster> {
    Roster::named(state, id)
        .ok_or_else(|| Failure::error(format!("`{id}` is not a primitive of ocf:quorate:galera")))
}

pub fn set_writer_mark(roster: &Roster, snapshot: &daemon::Snapshot, mark: &WriterMark) -> Outcome {
    daemon::publish(
        snapshot,
        &quorate_status::sections::WRITER
            .of(&roster.id)
            .set(Some(mark)),
    )
    .map(drop)
}

pub fn announce(notice: Notice, resource: &str, node: &str, reason: &str) -> Outcome {
    if daemon::state()?.0.level >= Level::THIRD {
        return daemon::announce(node, notice.code(), notice.text(node, reason));
    }
    let name = notice.attribute(resource);
    daemon::set(node, &name, reason, Lifetime::Forever)?;
    daemon::change(node, &name, Access::Delete, Lifetime::Forever).map(drop)
}
