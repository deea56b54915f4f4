//! The hosts and the set-ups of the virtual machines.

use std::path::Path;

use quorate_lab::{Lab, LabError, LabOptions};

use super::StorageScenario;
use super::site::Site;
use crate::case::SiteKind;
use crate::driver::{Context, Plan, Scenario, lab_options};
use crate::program::Profile;
use crate::scenario::mysql::{SERVERS, WITNESS};
use crate::{packages, saved};

/// How the cluster is configured. The step `setup` names one; the last three cannot be left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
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

/// Two servers in virtual machines.
pub(crate) struct StoragePlan {
    /// Without one, SBD is their only fence device.
    pub has_witness: bool,
}

impl Plan for StoragePlan {
    fn site(&self) -> SiteKind {
        match self.has_witness {
            true => SiteKind::Vm,
            false => SiteKind::VmPair,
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

    fn restore(
        &self,
        options: &LabOptions,
        program: &Path,
        detection_ms: u64,
    ) -> Result<Lab, LabError> {
        saved::restore(
            &self.site().to_string(),
            options,
            program,
            detection_ms,
            |lab| Site::write(lab, program)?.build(&|text| eprintln!("{text}")),
        )
    }

    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError> {
        let mut scenario = StorageScenario::start(context.lab, context.program, context.say)?;
        (context.say)("the client writes four rows a second through the virtual address");
        then(&mut scenario);
        Ok(())
    }
}
