//! The tables that say what a failure calls for: one for each value of `on-fail`, and one for its default.

use quorate_model::status::OperationHistory;

use super::verdict::Response::{
    self, Block, Demote, Fence, Ignore, Reconnect, Restart, RestartContainer, Standby, Stop,
};
use super::verdict::{Call, status};
use crate::resolve::{Catalog, NodeKind, OnFail, Requires, Role, UnitId};

/// The columns of both tables: the operation that failed.
#[derive(Clone, Copy)]
enum Column {
    Stop,
    /// A promotion, or the monitor of the promoted role.
    Promoted,
    Other,
}

/// `None` where the value is not valid, so that the default applies. A failed stop cannot be answered by another stop.
#[rustfmt::skip]
fn chosen(on_fail: OnFail, fencing: bool) -> [Option<Response>; 3] {
    match (on_fail, fencing) {
        (OnFail::Ignore, _)           => [Some(Ignore),  Some(Ignore),  Some(Ignore)],
        (OnFail::Block, _)            => [Some(Block),   Some(Block),   Some(Block)],
        (OnFail::Restart, _)          => [Some(Restart), Some(Restart), Some(Restart)],
        (OnFail::Demote, _)           => [None,          Some(Demote),  None],
        (OnFail::Stop, _)             => [None,          Some(Stop),    Some(Stop)],
        (OnFail::Standby, _)          => [None,          Some(Standby), Some(Standby)],
        (OnFail::Fence, true)         => [Some(Fence),   Some(Fence),   Some(Fence)],
        (OnFail::Fence, false)        => [Some(Block),   Some(Stop),    Some(Stop)],
        (OnFail::RestartContainer, _) => [None,          None,          None],
    }
}

/// What else is in doubt when a resource has failed.
#[derive(Clone, Copy)]
enum Stake {
    Nothing,
    /// The container that it runs in.
    Container,
    /// The remote node that it has connected, on which resources may be active.
    RemoteNode,
}

#[rustfmt::skip]
fn default(stake: Stake, fencing: bool) -> [Response; 3] {
    match (stake, fencing) {
        (Stake::Nothing, true)  => [Fence, Restart, Restart],
        (Stake::Nothing, false) => [Block, Restart, Restart],
        (Stake::Container, _)   => [RestartContainer; 3],
        (Stake::RemoteNode, _)  => [Reconnect; 3],
    }
}

fn stake(catalog: &Catalog, unit: UnitId, call: Call) -> Stake {
    let unit = catalog.unit(unit);
    let is_remote = |node| catalog.node(node).kind == NodeKind::Remote;
    let has_connected =
        unit.connects.is_some_and(is_remote) && !matches!(call, Call::Probe | Call::Start);
    let can_recover =
        unit.spec.managed && (catalog.cluster.fencing || unit.spec.reconnect_interval_ms > 0);
    match (unit.container, has_connected && can_recover) {
        (Some(_), _) => Stake::Container,
        (None, true) => Stake::RemoteNode,
        (None, false) => Stake::Nothing,
    }
}

/// The column of a result, and the `on-fail` that the configuration has for it.
fn setting(catalog: &Catalog, unit: UnitId, result: &OperationHistory) -> (Column, Option<OnFail>) {
    let operations = &catalog.unit(unit).spec.operations;
    let mut monitors = operations.iter().filter(|it| it.interval_ms > 0);
    let own = catalog.operation(unit, &result.operation, result.interval_ms);
    match Call::of(result) {
        Call::Stop => (Column::Stop, own.on_fail),
        Call::Promote => (Column::Promoted, own.on_fail),
        Call::Recurring => {
            // A monitor that has been disabled since is judged by the settings with which it ran.
            let paused = monitors.find(|it| {
                own.id.is_none()
                    && it.interval_ms == result.interval_ms
                    && it.name == result.operation
            });
            let monitor = paused.unwrap_or(&own);
            match monitor.role {
                Some(Role::Promoted) => (Column::Promoted, monitor.on_fail),
                _ => (Column::Other, monitor.on_fail),
            }
        }
        // Its default is the setting of the monitor for the role that it ends.
        Call::Demote => {
            let promoted = monitors.filter(|it| it.enabled && it.role == Some(Role::Promoted));
            let inherited = promoted
                .filter_map(|it| it.on_fail)
                .rfind(|it| *it != OnFail::Demote);
            (Column::Other, own.on_fail.or(inherited))
        }
        _ => (Column::Other, own.on_fail),
    }
}

/// Whether the configuration leaves the failure of an operation to an operator.
pub(super) fn is_manual(catalog: &Catalog, unit: UnitId, result: &OperationHistory) -> bool {
    setting(catalog, unit, result).1 == Some(OnFail::Block)
}

/// What a failure of an operation calls for.
pub(super) fn response(catalog: &Catalog, unit: UnitId, result: &OperationHistory) -> Response {
    let is_unfenced =
        catalog.cluster.lacks_fence_device() && catalog.unit(unit).spec.requires == Requires::Lease;
    let fencing = catalog.cluster.fencing && !is_unfenced;
    let (column, on_fail) = setting(catalog, unit, result);
    // A missing agent is not ignored: the resource cannot be managed on that node any more.
    let on_fail =
        on_fail.filter(|it| (*it, result.status) != (OnFail::Ignore, status::NOT_INSTALLED));
    let chosen = on_fail.and_then(|it| chosen(it, fencing)[column as usize]);
    chosen.unwrap_or_else(|| {
        default(stake(catalog, unit, Call::of(result)), fencing)[column as usize]
    })
}
