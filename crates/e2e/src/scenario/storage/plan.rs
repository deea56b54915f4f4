//! The hosts and the set-up of the storage demo, its faults, and the configuration that each needs.

use std::path::Path;

use quorate_lab::{LabError, LabOptions};

use super::StorageScenario;
use crate::driver::Expectation::{self, Moves, Returns, Stays};
use crate::driver::{Context, Plan, Scenario, lab_options};
use crate::fault::Fault;
use crate::packages;
use crate::program::Profile;
use crate::scenario::mysql::{SERVERS, WITNESS};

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
    /// A pair that Pacemaker ran with SBD, and that Quorate has adopted.
    Adopted,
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

pub(super) const FAULTS: &[(Fault, Stage, Expectation)] = &[
    (Fault::BothRebooted, Stage::Bmc, Returns),
    (Fault::ServerRebooted, Stage::Bmc, Moves),
    (Fault::ResetByPeer, Stage::Bmc, Moves),
    (Fault::ResetInReturn, Stage::Bmc, Moves),
    (Fault::HeartbeatsLost, Stage::Bmc, Moves),
    (Fault::ServiceCable, Stage::Bmc, Moves),
    (Fault::PowerCord, Stage::Bmc, Moves),
    (Fault::OnePathLost, Stage::Bmc, Stays),
    (Fault::AllPathsLost, Stage::Bmc, Moves),
    (Fault::VolumeGrown, Stage::Bmc, Stays),
    (
        Fault::ReservationsAfterBmc,
        Stage::BmcThenReservations,
        Moves,
    ),
    (Fault::Reservations, Stage::Reservations, Moves),
    (Fault::Sbd, Stage::Sbd, Moves),
    (Fault::SbdWriteFails, Stage::Sbd, Moves),
    (Fault::SbdAfterBmc, Stage::BmcThenSbd, Moves),
    (Fault::FrozenDaemon, Stage::Watchdog, Moves),
    (Fault::OlderAgents, Stage::Appendix, Moves),
    (Fault::DrbdPowerLoss, Stage::Drbd, Moves),
    (Fault::DrbdStaleReplica, Stage::Drbd, Returns),
];

pub(super) const PAIR_FAULTS: &[(Fault, Stage, Expectation)] = &[
    (Fault::SbdPairSplit, Stage::Sbd, Stays),
    (Fault::SbdPairPowerLoss, Stage::Sbd, Moves),
    (Fault::SbdPairIsolated, Stage::Sbd, Moves),
    (Fault::AdoptedPairPowerLoss, Stage::Adopted, Moves),
];

/// Two servers in virtual machines.
pub(crate) struct StoragePlan {
    /// Without one, SBD is their only fence device.
    pub has_witness: bool,
}

impl Plan for StoragePlan {
    fn title(&self) -> &'static str {
        match self.has_witness {
            true => "two servers and a witness in virtual machines",
            false => "two servers with SBD in virtual machines",
        }
    }

    fn packages(&self) -> Vec<&'static str> {
        packages::VM.to_vec()
    }

    /// Without optimization, an emulated processor misses the agents' timeouts.
    fn profile(&self) -> Profile {
        Profile::Quick
    }

    fn lab(&self, name: &str, program: &Path) -> LabOptions {
        let mut hosts = SERVERS.to_vec();
        hosts.extend(self.has_witness.then_some(WITNESS));
        let mut options = lab_options(name, &hosts, program);
        options.is_vm = true;
        options
    }

    fn faults(&self) -> Vec<Fault> {
        let rows = if self.has_witness {
            FAULTS
        } else {
            PAIR_FAULTS
        };
        rows.iter().map(|row| row.0).collect()
    }

    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError> {
        (context.say)("quorate blueprint shared-disk-mysql, and quorate up site.toml");
        let mut scenario = StorageScenario::start(context.lab, context.program, context.say)?;
        (context.say)("the client writes four rows a second through the virtual address");
        then(&mut scenario);
        Ok(())
    }
}
