//! Follows the recovery from a fault from outside.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_lab::vm::DATA_DISK;
use quorate_lab::{Host, LabError, Link};

use super::audit::{PARTITION, Turns, drbd_role};
use super::plan::Stage;
use super::{StorageScenario, wait_until};
use crate::driver::{Round, Scenario};
use crate::fault::services::{DATABASE, has_drbd_constraint};
use crate::fault::{Fault, cut_heartbeats, protect_sbd_disk};

/// Long enough for the cluster to do something wrong.
const OBSERVATION: Duration = Duration::from_secs(15);

/// The state just before a fault.
#[derive(Debug, Default)]
pub(super) struct Before {
    /// The database's process.
    pub process: Option<String>,
    pub turns: Turns,
    /// The length of each host's power log.
    logged: Vec<usize>,
    /// The size of the file system, if it is to grow.
    blocks: u64,
    /// How often DRBD has promoted the passive server, if its replica is to become stale.
    promotions: usize,
}

impl StorageScenario<'_> {
    pub(super) fn record(
        &mut self,
        fault: Fault,
        active: &Host,
        passive: &Host,
    ) -> Result<Before, LabError> {
        let mut before = Before::default();
        match fault {
            Fault::VolumeGrown => before.blocks = blocks(active)?,
            Fault::DrbdStaleReplica => before.promotions = drbd_role(passive).0,
            _ => {}
        }
        before.process = active.process(DATABASE);
        before.turns = self.turns()?;
        let hosts = self.lab.hosts().iter();
        before.logged = hosts.map(|host| host.power_log().len()).collect();
        Ok(before)
    }

    /// Whether a server's power supply has logged such a line during the drill.
    fn has_logged(&self, host: &Host, start: &str) -> bool {
        let before = self.before.logged[host.index() - 1];
        host.power_log()[before..]
            .iter()
            .any(|(_, line)| line.starts_with(start))
    }

    fn has_ended(&self, host: &Host) -> bool {
        self.has_logged(host, "boot") || !host.powered().unwrap_or(true)
    }

    /// Waits for the effect of a fault that needs no takeover.
    pub(super) fn await_effect(&self, round: &mut Round<'_>) -> Result<(), LabError> {
        match round.step.fault {
            Fault::BothRebooted => wait_until("both have rebooted", 500, || {
                Ok(self.has_ended(&round.active) && self.has_ended(&round.other))
            })?,
            Fault::OnePathLost => {
                wait_until("multipath has failed the path", 1000, || {
                    Ok(usable_paths(&round.active)? == 1)
                })?;
                std::thread::sleep(OBSERVATION);
            }
            Fault::SbdPairSplit => {
                wait_until("the passive server is reset", 500, || {
                    Ok(self.has_ended(&round.other))
                })?;
                // It boots while it is still cut off, and must then wait.
                round.other.wait_ready()?;
                wait_until("the active server has quorum", 2000, || {
                    let quorum = round
                        .active
                        .output(["quorate", "tool", "crm_node", "--quorum"])?;
                    Ok(quorum.stdout.starts_with(b"1"))
                })?;
                std::thread::sleep(OBSERVATION);
                round.require(!self.has_ended(&round.active), "both servers were reset");
            }
            Fault::SbdWriteFails => {
                wait_until("the fencing has failed", 2000, || {
                    let status = round.other.shell("quorate status; true")?;
                    Ok(status.contains("did not reach the disks")
                        || round.other.process(DATABASE).is_some())
                })?;
                round.require(
                    round.other.process(DATABASE).is_none(),
                    "a failed write counted as a fencing",
                );
                protect_sbd_disk(&round.other, "--setrw")?;
            }
            Fault::VolumeGrown => {
                let has_grown = blocks(&round.active)? > self.before.blocks;
                round.require(has_grown, "the file system did not grow");
            }
            // Only the return of the former primary may end the outage.
            Fault::DrbdStaleReplica => {
                self.wait_served()?;
                let promotions = drbd_role(&round.other).0;
                round.require(
                    promotions == self.before.promotions,
                    "the stale replica was promoted",
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Waits until the other server has taken the volume. A lost server must have been reset by then, unless it is cut off from the disk.
    pub(super) fn follow_takeover(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let (stage, successor) = (self.stage, &round.other);
        wait_until("the other server takes over", 200, || {
            // In this order, so that a reset between the two looks does not count as an earlier one.
            if round.result.phases.fenced_s.is_none() && self.has_ended(&round.active) {
                round.result.phases.fenced_s = Some(round.mark.elapsed_s());
                // A reboot can be faster than the cluster's wait for the watchdog. If the server rejoined, the wait would end untested,
                // and the database could start on that server again.
                if round.step.fault == Fault::FrozenDaemon {
                    cut_heartbeats(&round.active)?;
                }
            }
            Ok(match stage {
                Stage::Drbd => drbd_role(successor).1,
                _ => self.turns()?.writer == Some(successor.index()),
            })
        })?;
        round.result.phases.started_s = Some(round.mark.elapsed_s());
        successor.name().clone_into(&mut round.result.active_after);
        let may_live = stage.has_reservations()
            || matches!(
                round.step.fault,
                Fault::ServerRebooted | Fault::AllPathsLost | Fault::ServiceCable
            );
        let was_reset = round.result.phases.fenced_s.is_some();
        round.require(
            was_reset || may_live,
            "the other server took over before this one was reset",
        );
        Ok(())
    }

    /// The fenced server runs on. Its writes must fail, also when it can reach the cluster again, until it has rebooted.
    pub(super) fn check_isolation(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let mut is_refused = |host: &Host| {
            let before = self.turns()?.refused;
            if can_write(host)? {
                return Ok(false);
            }
            wait_until("the array records the refusal", 200, || {
                Ok(self.turns()?.refused > before)
            })
            .map(|()| true)
        };
        round.require(
            is_refused(&round.active)?,
            "the fenced server can still write",
        );
        round
            .active
            .plug(Link::Link1)
            .and_then(|()| round.active.plug(Link::Link2))?;
        std::thread::sleep(OBSERVATION);
        round.require(
            is_refused(&round.active)?,
            "the fenced server can write again without a reboot",
        );
        round.require(
            !self.has_ended(&round.active),
            "the fenced server was reset",
        );
        round.active.power_reset()
    }

    pub(super) fn confirm_repair(&self, round: &mut Round<'_>) -> Result<(), LabError> {
        if round.step.fault == Fault::ServerRebooted {
            wait_until("the server has rebooted", 500, || {
                Ok(self.has_ended(&round.active))
            })?;
        }
        self.wait_whole()?;
        if self.stage == Stage::Drbd {
            return wait_until("the replicas are equal again", 2000, || {
                let states = round.active.run(["drbdadm", "dstate", "r0"])?;
                Ok(states.trim() == "UpToDate/UpToDate" && !has_drbd_constraint(self.witness())?)
            });
        }
        wait_until("both paths work", 1000, || {
            Ok(usable_paths(&round.active)? == 2)
        })?;
        if self.stage.has_reservations() {
            round.require(
                can_write(&round.active)?,
                "the server was not unfenced after its reboot",
            );
        }
        Ok(())
    }

    /// The power logs show who acted.
    pub(super) fn check_fencing(&self, round: &mut Round<'_>) {
        let fault = round.step.fault;
        let by_bmc = self.has_logged(&round.active, "set power 0 (bmc");
        let by_watchdog = self.has_logged(&round.active, "watchdog");
        match fault {
            Fault::HeartbeatsLost => round.require(by_bmc, "the BMC was not used"),
            _ if is_fenced_by_disk(fault) => round.require(
                !by_bmc && !by_watchdog,
                "the server was not fenced through the disk",
            ),
            Fault::FrozenDaemon => {
                round.require(by_watchdog, "the watchdog did not reset the server");
            }
            Fault::ServerRebooted | Fault::OnePathLost | Fault::VolumeGrown => {
                round.require(!by_bmc, "the server was fenced");
            }
            _ => {}
        }
        let is_spared = matches!(fault, Fault::BothRebooted | Fault::SbdPairSplit)
            || !self.has_ended(&round.other);
        round.require(is_spared, "the other server was reset");
    }

    pub(super) fn was_fenced(&self, round: &Round<'_>) -> bool {
        let fault = round.step.fault;
        // A server that had lost its power is only switched on again.
        self.has_logged(&round.active, "set power 0 (bmc")
            || self.has_logged(&round.active, "set power 1 (bmc")
            || is_fenced_by_disk(fault)
            || matches!(
                fault,
                Fault::HeartbeatsLost | Fault::FrozenDaemon | Fault::SbdPairIsolated
            )
    }
}

fn is_fenced_by_disk(fault: Fault) -> bool {
    matches!(
        fault,
        Fault::ReservationsAfterBmc
            | Fault::Reservations
            | Fault::Sbd
            | Fault::SbdWriteFails
            | Fault::SbdAfterBmc
            | Fault::SbdPairSplit
            | Fault::SbdPairPowerLoss
            | Fault::AdoptedPairPowerLoss
    )
}

/// Watches DRBD's roles until it is asked or dropped.
pub(super) struct PrimaryWatch {
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<bool>>,
}

impl PrimaryWatch {
    pub fn start(servers: [&Host; 2]) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let (servers, flag) = (servers.map(Host::clone), Arc::clone(&is_over));
        let thread = std::thread::spawn(move || sees_two_primaries(servers.each_ref(), &flag));
        Self {
            is_over,
            thread: Some(thread),
        }
    }

    /// Whether both servers were primary at once.
    pub fn saw_two(mut self) -> bool {
        self.is_over.store(true, Ordering::Relaxed);
        self.thread
            .take()
            .is_none_or(|thread| thread.join().unwrap_or(true))
    }
}

impl Drop for PrimaryWatch {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
    }
}

fn sees_two_primaries(servers: [&Host; 2], is_over: &AtomicBool) -> bool {
    while !is_over.load(Ordering::Relaxed) {
        // The first one twice: it may have been demoted while the second was read.
        if [0, 1, 0].iter().all(|index| drbd_role(servers[*index]).1) {
            return true;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    false
}

fn blocks(host: &Host) -> Result<u64, LabError> {
    let text = host.run(["stat", "-f", "-c", "%b", "/dbmnt"])?;
    Ok(text.trim().parse().unwrap_or(0))
}

fn usable_paths(host: &Host) -> Result<usize, LabError> {
    let paths = host.run(["multipathd", "show", "paths", "raw", "format", "%w %t"])?;
    let usable = format!("{DATA_DISK} active");
    Ok(paths.lines().filter(|line| line.trim() == usable).count())
}

/// Writes to an unused sector before the partition.
fn can_write(host: &Host) -> Result<bool, LabError> {
    let disk = format!("of=/dev/disk/by-id/dm-uuid-mpath-{DATA_DISK}");
    let sector = format!("seek={}", PARTITION / 2);
    let written = host.output([
        "dd",
        "if=/dev/zero",
        &disk,
        &sector,
        "count=1",
        "oflag=direct",
        "conv=nocreat",
    ])?;
    Ok(written.status.success())
}
