//! The watchdogs of a site without services.

use super::Service;
use crate::Result;
use crate::common::watchdog::{self, SCRIPTS};
use crate::file::Role;
use crate::host::sh;
use crate::plan::Phase;
use crate::steps::{Run, Steps, refuse_unless};

/// The watchdogs of a site without services, such as an adopted one. SBD keeps the settings that the hosts have.
pub struct Watchdog;

impl Service for Watchdog {
    fn name(&self) -> &str {
        "watchdog"
    }

    fn is_on(&self, role: Role) -> bool {
        !role.is_witness()
    }

    /// The cluster would find this out only after Pacemaker has been stopped.
    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        let check = |host: &str| {
            refuse_unless(
                run.site.watchdog_counts.is_some()
                    || !run.succeeds(host, &sh!(watchdog_can_pause))?,
                format!(
                    "{host} is a virtual machine or has a software watchdog, which stops when the machine is paused or hangs"
                ),
                "to rely on it anyway, add watchdog_counts = true to the site file",
            )
        };
        run.each(&run.servers(), check).map(drop)
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        watchdog::set_up(run, run.site.sbd).only_if(phase == Phase::Joined)
    }
}
