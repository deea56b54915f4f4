//! The rates that a seed draws, by the names that people read.

use super::{Scenario, hands, rebuilds, slow};
use crate::rng::Rate;
use crate::{misfortunes, repairs, undertakings};

/// Kinds of faults, each with a rate that the seed draws.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// A machine loses its power.
    PowerLoss,
    /// All lose it at once.
    Blackout,
    /// A daemon is killed.
    DaemonKill,
    /// A daemon dies again and again.
    CrashLoop,
    /// A machine stands still for a while.
    Pause,
    /// Its clocks do, too.
    Standstill,
    /// A machine is stopped for less than anybody may notice.
    Hiccup,
    /// A machine is busy with other things.
    Load,
    /// What a machine sends is late.
    Lag,
    /// Wires between two machines are cut.
    Cut,
    /// The same in one direction only.
    OneWayCut,
    /// All wires of a machine are cut.
    Isolate,
    /// Those to the BMCs, too.
    IsolateFromBmcs,
    /// Syncing takes long, but less than the detection time.
    DiskSlow,
    /// Syncing takes seconds.
    DiskStalls,
    /// It never ends.
    DiskHangs,
    /// A disk cannot grow.
    DiskFull,
    /// A sync fails.
    SyncFails,
    /// A process dies.
    ProcessDies,
    /// An agent fails and does nothing.
    AgentFails,
    /// It fails after it did its work.
    AgentFailsLate,
    /// It hangs.
    AgentHangs,
    /// It takes long.
    AgentSlow,
    /// It says yes to a start and does nothing.
    AgentLies,
    /// A recurring monitor says the opposite of what is.
    MonitorLies,
    /// All agents of a machine hang.
    StorageStuck,
    /// A BMC does not answer.
    BmcSilent,
    /// It answers late.
    BmcSlow,
    /// It says yes and does nothing.
    BmcLiesYes,
    /// It says no and does it later.
    BmcLiesNo,
    /// It says yes, and that the power is off, and does nothing.
    BmcLiesFully,
    /// A wall clock is wrong.
    WallClock,
    /// An operator does something.
    Operator,
    /// An operator has a resource restarted.
    Restart,
}

/// All kinds with their names. New ones come last: each draws after those before it.
pub const KINDS: [(FaultKind, &str); 34] = [
    (FaultKind::PowerLoss, "power-loss"),
    (FaultKind::Blackout, "blackout"),
    (FaultKind::DaemonKill, "daemon-kill"),
    (FaultKind::Pause, "pause"),
    (FaultKind::Hiccup, "hiccup"),
    (FaultKind::Lag, "lag"),
    (FaultKind::Cut, "cut"),
    (FaultKind::OneWayCut, "one-way-cut"),
    (FaultKind::Isolate, "isolate"),
    (FaultKind::IsolateFromBmcs, "isolate-from-bmcs"),
    (FaultKind::DiskSlow, "disk-slow"),
    (FaultKind::DiskFull, "disk-full"),
    (FaultKind::SyncFails, "sync-fails"),
    (FaultKind::ProcessDies, "process-dies"),
    (FaultKind::AgentFails, "agent-fails"),
    (FaultKind::AgentFailsLate, "agent-fails-late"),
    (FaultKind::AgentHangs, "agent-hangs"),
    (FaultKind::AgentSlow, "agent-slow"),
    (FaultKind::StorageStuck, "storage-stuck"),
    (FaultKind::BmcSilent, "bmc-silent"),
    (FaultKind::BmcSlow, "bmc-slow"),
    (FaultKind::BmcLiesYes, "bmc-lies-yes"),
    (FaultKind::BmcLiesNo, "bmc-lies-no"),
    (FaultKind::WallClock, "wall-clock"),
    (FaultKind::Operator, "operator"),
    (FaultKind::Standstill, "standstill"),
    (FaultKind::AgentLies, "agent-lies"),
    (FaultKind::BmcLiesFully, "bmc-lies-fully"),
    (FaultKind::MonitorLies, "monitor-lies"),
    (FaultKind::Restart, "restart"),
    (FaultKind::Load, "load"),
    (FaultKind::DiskStalls, "disk-stalls"),
    (FaultKind::DiskHangs, "disk-hangs"),
    (FaultKind::CrashLoop, "crash-loop"),
];

/// Where a scenario has a rate.
type Place = fn(&Scenario) -> Rate;

/// What goes wrong all the time, a little.
const ALWAYS: [(&str, Place); 6] = [
    ("message-loss", |scenario| scenario.network.loss),
    ("message-twice", |scenario| scenario.network.duplicate),
    ("message-late", |scenario| scenario.network.straggle),
    ("write-loss", |scenario| scenario.disk.lost),
    ("torn-write", |scenario| scenario.disk.torn),
    ("clock-drift", |scenario| scenario.clock_drift),
];

/// The names of all rates.
pub fn rate_names() -> impl Iterator<Item = &'static str> {
    let always = ALWAYS.into_iter().map(|(name, _)| name);
    always.chain(KINDS.into_iter().map(|(_, name)| name))
}

/// What takes several steps or an operator's hand, and the share of the seeds that have it, of those whose cluster can.
pub fn shares() -> impl Iterator<Item = (&'static str, Rate)> {
    let single = [
        ("dead-board-or-worn-disk", repairs::SOME),
        ("rebuilt", rebuilds::SOME),
        ("only-slow", slow::SOME),
    ];
    let listed = [hands::SHARES, misfortunes::SHARES].concat();
    undertakings::shares().chain(listed).chain(single)
}

impl Scenario {
    /// The rates of this seed that are not 0, by name. Those of faults say which share of the faults is of that kind.
    #[must_use]
    pub fn named_rates(&self) -> Vec<(&'static str, Rate)> {
        let always = ALWAYS.into_iter().map(|(name, rate)| (name, rate(self)));
        let kinds = KINDS.into_iter().filter_map(|(kind, name)| {
            let drawn = self.rates.0.iter().find(|(known, _)| *known == kind);
            drawn.map(|(_, rate)| (name, *rate))
        });
        let all = always.chain(kinds);
        all.filter(|(_, rate)| *rate != Rate::NEVER).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rate_is_documented() {
        let text = include_str!("../../../../docs/internals/simulation.md");
        for name in rate_names() {
            assert!(text.contains(&format!("`{name}`")), "{name}");
        }
    }
}
