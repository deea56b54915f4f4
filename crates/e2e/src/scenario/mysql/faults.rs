//! The faults that the database on a shared disk must survive, and what must come of each.

use std::time::Duration;

use crate::driver::Expectation::{self, Moves, Returns, Stays};
use crate::driver::fenced::{ANY, NONE, ONE};
use crate::driver::{Expected, Step};
use crate::fault::Fault;

/// The demo runs so many of them by default, from the first.
pub(super) const TOUR: usize = 10;

/// Where the database must be afterwards, and how many hosts must be fenced.
pub(super) const FAULTS: &[(Fault, Expectation, Option<usize>)] = &[
    (Fault::PowerLoss, Moves, ONE),
    (Fault::ProcessDeath, Returns, NONE),
    (Fault::Standby, Moves, NONE),
    (Fault::Reboot, Moves, NONE),
    (Fault::OneLinkLost, Stays, NONE),
    // Which of two equal servers goes on is the cluster's choice.
    (Fault::AllLinksLost, Returns, ONE),
    (Fault::StandbyLoss, Stays, ONE),
    (Fault::BothReset, Returns, ANY),
    (Fault::LeaderKilled, Stays, NONE),
    (Fault::FrozenHost, Moves, ONE),
    (Fault::BmcSilent, Moves, ONE),
    (Fault::BmcLies, Moves, ONE),
    (Fault::BmcLiesFully, Stays, ONE),
    (Fault::BmcSlow, Moves, ONE),
    (Fault::BmcRefuses, Moves, ANY),
    (Fault::BmcLate, Moves, ANY),
    (Fault::BmcOutOfReach, Moves, ONE),
    (Fault::ShortFreeze, Stays, NONE),
    (Fault::DeafHost, Returns, ONE),
    (Fault::MuteHost, Returns, ONE),
    (Fault::BadLinks, Stays, NONE),
    (Fault::SlowDisk, Stays, NONE),
    (Fault::StallingDisk, Returns, ANY),
    (Fault::HungDisk, Moves, ONE),
    // A daemon with a full disk goes on as long as its files need not grow.
    (Fault::FullDisk, Returns, ANY),
    (Fault::BrokenDisk, Moves, ONE),
    (Fault::BusyHost, Stays, NONE),
    (Fault::CrashLoop, Returns, ANY),
    (Fault::HangingAgents, Returns, NONE),
    (Fault::HangingMonitor, Returns, NONE),
    (Fault::LyingMonitor, Returns, NONE),
    (Fault::LyingStart, Returns, NONE),
    (Fault::FailedStart, Moves, NONE),
    (Fault::FailedStop, Moves, ONE),
    (Fault::HangingStop, Moves, ONE),
    // A witness runs nothing that others could take over, and has no fence device.
    (Fault::WitnessLost, Stays, NONE),
    (Fault::WitnessReplaced, Stays, NONE),
    (Fault::StandbyReplaced, Stays, NONE),
    (Fault::OldDisk, Stays, NONE),
    (Fault::ForeignDisk, Stays, NONE),
    (Fault::Upgrade, Stays, NONE),
    // If the witness leads. For another leader, see `expected`.
    (Fault::ServersApart, Stays, NONE),
    (Fault::WrongClock, Stays, NONE),
    (Fault::DriftingClock, Stays, NONE),
    (Fault::Blackout, Returns, ANY),
    (Fault::Disaster, Returns, NONE),
];

/// What the soak adds while the cluster recovers from one of those.
pub(crate) const SECONDS: &[Fault] = &[
    Fault::ThenApply,
    Fault::ThenMove,
    Fault::ThenStandby,
    Fault::ThenFence,
    Fault::ThenDaemonKilled,
    Fault::ThenDatabaseKilled,
    Fault::ThenPowerLoss,
    Fault::ThenWitnessLost,
    Fault::ThenApart,
    Fault::ThenLinkLost,
    Fault::ThenBmcSilent,
];

/// Those that take a while to heal, and leave a majority. The others are over at once, or wait for an operator anyway.
const FIRST: [Fault; 7] = [
    Fault::PowerLoss,
    Fault::ProcessDeath,
    Fault::Standby,
    Fault::Reboot,
    Fault::AllLinksLost,
    Fault::StandbyLoss,
    Fault::FrozenHost,
];

/// Which host leads when the fault begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Leader {
    Active,
    Passive,
    Neither,
}

/// `None` for another scenario's fault.
pub(super) fn expected(step: Step, leader: impl FnOnce() -> Leader) -> Option<Expected> {
    let &(_, place, fenced) = FAULTS.iter().find(|row| row.0 == step.fault)?;
    let (place, fenced) = match step.second {
        // Where two things happened, any server may have it.
        Some((Fault::ThenFence, _)) => (Returns, ONE),
        Some((Fault::ThenPowerLoss | Fault::ThenApart, _)) => (Returns, ANY),
        Some(_) => (Returns, fenced),
        // The leader fences the server that it cannot reach.
        None if step.fault == Fault::ServersApart => match leader() {
            Leader::Active => (Stays, ONE),
            Leader::Passive => (Moves, ONE),
            Leader::Neither => (place, fenced),
        },
        None => (place, fenced),
    };
    Some(Expected::new(place, fenced))
}

/// Two servers alone cannot have it.
pub(crate) fn needs_witness(fault: Fault) -> bool {
    matches!(
        fault,
        Fault::WitnessLost
            | Fault::WitnessReplaced
            | Fault::StandbyReplaced
            | Fault::OldDisk
            // Of two the vote itself rests on the device, and both may go on.
            | Fault::BmcLiesFully
            | Fault::BmcOutOfReach
            | Fault::ServersApart
            | Fault::Disaster
            | Fault::ThenWitnessLost
            | Fault::ThenApart
    )
}

/// It goes on as long as it is looked at, and the service with it.
pub(super) fn lasts(fault: Fault) -> bool {
    matches!(
        fault,
        Fault::BadLinks
            | Fault::SlowDisk
            | Fault::StallingDisk
            | Fault::FullDisk
            | Fault::BusyHost
            | Fault::CrashLoop
            | Fault::WrongClock
            | Fault::DriftingClock
    )
}

/// So long after the first fault a second one comes at the latest: a fencing begins after the detection time, and is over soon.
pub(crate) fn latest(second: Fault) -> Duration {
    match second {
        Fault::ThenBmcSilent => Duration::from_millis(900),
        _ => Duration::from_secs(3),
    }
}

/// The faults that a cluster must live through together with this second one, by itself.
pub(crate) fn firsts(second: Fault, has_witness: bool) -> Vec<Fault> {
    let is_bearable = |first: &Fault| match second {
        // These may take away the second server for good: the first one must come back without an operator.
        Fault::ThenStandby | Fault::ThenDatabaseKilled => {
            !matches!(first, Fault::Standby | Fault::AllLinksLost)
        }
        // Who starts alone, of two, waits for the other one.
        Fault::ThenPowerLoss => {
            has_witness || !matches!(first, Fault::FrozenHost | Fault::AllLinksLost)
        }
        // In a pair, a daemon that restarts while its peer is down and not yet fenced waits for that peer (R7).
        Fault::ThenDaemonKilled => {
            let is_gone = matches!(
                first,
                Fault::PowerLoss | Fault::FrozenHost | Fault::StandbyLoss
            );
            has_witness || !is_gone
        }
        Fault::ThenBmcSilent => FAULTS.iter().any(|row| row.0 == *first && row.2 == ONE),
        _ => true,
    };
    FIRST.into_iter().filter(is_bearable).collect()
}

#[cfg(test)]
mod tests {
    use quorate_lab::drill::Fault as Drill;

    use super::*;

    #[test]
    fn a_second_fault_leaves_somebody_to_serve() {
        for &second in SECONDS {
            assert!(second.is_second());
            assert!(firsts(second, true).contains(&Fault::PowerLoss));
            assert!(!firsts(second, false).is_empty());
        }
        // Both servers would be away, and nobody brings one back.
        assert!(!firsts(Fault::ThenStandby, true).contains(&Fault::Standby));
    }

    #[test]
    fn the_demo_runs_the_faults_of_quorate_drill_and_expects_the_same() {
        let tour = FAULTS[..TOUR].iter();
        let tour = tour.map(|&(fault, place, fenced)| (fault.name(), place, fenced == ONE));
        let drills = Drill::ALL.map(|drill| (drill.name(), drill.expectation(), drill.is_fenced()));
        assert_eq!(Vec::from_iter(tour), drills);
    }
}
