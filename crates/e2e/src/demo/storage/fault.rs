//! The storage demo's faults, and the set-up that each needs.

use crate::demo::Expectation;

/// How the cluster is configured. The demo goes through these in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Bmc,
    BmcThenReservations,
    Reservations,
    Sbd,
    BmcThenSbd,
    Watchdog,
    /// A hand-written configuration with the older `LVM` and `mysql` agents.
    Appendix,
    Drbd,
}

/// What happens to the active server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    RebootOfBoth,
    Reboot,
    ResetByPeer,
    HeartbeatsCut,
    PathPulled,
    PathsPulled,
    Growth,
    DaemonFrozen,
    PowerLoss,
    PowerLossAfterDisconnect,
}

/// One drill.
#[derive(Debug, Clone, Copy)]
pub struct StorageFault {
    name: &'static str,
    title: &'static str,
    pub(super) stage: Stage,
    pub(super) event: Event,
}

const fn fault(
    name: &'static str,
    title: &'static str,
    stage: Stage,
    event: Event,
) -> StorageFault {
    StorageFault {
        name,
        title,
        stage,
        event,
    }
}

impl StorageFault {
    /// All of them, in the demo's order.
    #[rustfmt::skip]
    pub const ALL: [Self; 16] = [
        fault("both-rebooted", "reboot of both servers at once", Stage::Bmc, Event::RebootOfBoth),
        fault("reboot", "reboot of the active server", Stage::Bmc, Event::Reboot),
        fault("reset-by-peer", "reset of the active server by its peer", Stage::Bmc, Event::ResetByPeer),
        fault("reset-in-return", "reset of that peer in return", Stage::Bmc, Event::ResetByPeer),
        fault("all-links-lost", "loss of both heartbeat links", Stage::Bmc, Event::HeartbeatsCut),
        fault("one-path-lost", "loss of one storage path during I/O", Stage::Bmc, Event::PathPulled),
        fault("all-paths-lost", "loss of both storage paths", Stage::Bmc, Event::PathsPulled),
        fault("volume-grown", "online growth of the volume", Stage::Bmc, Event::Growth),
        fault("reservations-after-bmc", "fencing by reservations after a dead BMC", Stage::BmcThenReservations, Event::HeartbeatsCut),
        fault("reservations", "fencing by reservations alone", Stage::Reservations, Event::HeartbeatsCut),
        fault("sbd", "fencing by SBD alone", Stage::Sbd, Event::HeartbeatsCut),
        fault("sbd-after-bmc", "fencing by SBD after a dead BMC", Stage::BmcThenSbd, Event::HeartbeatsCut),
        fault("frozen-daemon", "frozen daemon, with only a watchdog", Stage::Watchdog, Event::DaemonFrozen),
        fault("older-agents", "power loss with the older LVM and mysql agents", Stage::Appendix, Event::PowerLoss),
        fault("drbd-power-loss", "power loss of DRBD's primary", Stage::Drbd, Event::PowerLoss),
        fault("drbd-stale-replica", "power loss of DRBD's primary, with a stale replica", Stage::Drbd, Event::PowerLossAfterDisconnect),
    ];

    /// Its name on the command line and in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name
    }

    /// What happens, for people.
    #[must_use]
    pub fn title(self) -> &'static str {
        self.title
    }

    pub(super) fn expectation(self) -> Expectation {
        match self.event {
            Event::PathPulled | Event::Growth => Expectation::Stays,
            Event::RebootOfBoth | Event::PowerLossAfterDisconnect => Expectation::Returns,
            _ => Expectation::Moves,
        }
    }
}

impl Stage {
    pub fn has_bmc(self) -> bool {
        !matches!(self, Self::Reservations | Self::Sbd | Self::Watchdog)
    }

    pub fn has_reservations(self) -> bool {
        matches!(self, Self::BmcThenReservations | Self::Reservations)
    }

    pub fn has_sbd(self) -> bool {
        matches!(self, Self::Sbd | Self::BmcThenSbd)
    }
}
