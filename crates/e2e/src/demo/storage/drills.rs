//! Injects one fault, follows the recovery from outside, and repairs what the fault broke.

use std::time::{Duration, Instant};

use quorate_lab::vm::DATA_DISK;
use quorate_lab::{BmcMode, Host, LabError, Link};

use super::audit::{PARTITION, drbd_role};
use super::fault::{Event, Stage, StorageFault};
use super::scenario::StorageScenario;
use super::wait_until;
use crate::demo::{Expectation, FaultResult};

/// Long enough for the cluster to do something wrong.
const OBSERVATION: Duration = Duration::from_secs(15);

/// One run of a fault.
pub struct Drill<'a> {
    fault: StorageFault,
    active: &'a Host,
    passive: &'a Host,
    begun: Instant,
    /// The length of each server's power log at that time.
    logged: [usize; 2],
    pub result: FaultResult,
}

impl<'a> Drill<'a> {
    pub fn new(fault: StorageFault, active: &'a Host, passive: &'a Host) -> Self {
        Self {
            fault,
            active,
            passive,
            begun: Instant::now(),
            logged: [active, passive].map(|host| host.power_log().len()),
            result: FaultResult {
                name: fault.name().to_owned(),
                title: fault.title().to_owned(),
                active_before: active.name().to_owned(),
                ..FaultResult::default()
            },
        }
    }

    fn require(&mut self, holds: bool, problem: &str) {
        self.result
            .problems
            .extend((!holds).then(|| problem.to_owned()));
    }

    /// Whether a server's power supply has logged such a line during the drill.
    fn has_logged(&self, host: &Host, start: &str) -> bool {
        let before = self.logged[usize::from(host.index() != self.active.index())];
        host.power_log()[before..]
            .iter()
            .any(|(_, line)| line.starts_with(start))
    }

    fn has_ended(&self, host: &Host) -> bool {
        self.has_logged(host, "boot") || !host.powered().unwrap_or(true)
    }

    fn seconds(&self) -> f64 {
        self.begun.elapsed().as_secs_f64()
    }

    pub fn play(
        &mut self,
        scenario: &mut StorageScenario<'_>,
        progress: &mut dyn FnMut(&str),
    ) -> Result<(), LabError> {
        let stage = self.fault.stage;
        if matches!(stage, Stage::BmcThenReservations | Stage::BmcThenSbd) {
            self.active.set_bmc_mode(BmcMode::Unreachable)?;
        }
        self.inject(scenario)?;
        if self.fault.expectation() == Expectation::Moves {
            self.follow_takeover(scenario)?;
        }
        scenario.wait_served()?;
        if let Some(outage) = scenario.client.longest_outage(self.begun) {
            self.result.outage_s = outage.length().as_secs_f64();
            let is_interrupted = self.fault.expectation() != Expectation::Stays;
            self.result.phases.serving_s =
                is_interrupted.then(|| (outage.first_success - self.begun).as_secs_f64());
        }
        progress(&format!(
            "the database serves {:.0} s after the fault; repairing",
            self.seconds()
        ));
        if stage.has_reservations() {
            self.check_isolation(scenario)?;
        }
        scenario.lab.heal()?;
        if self.fault.event == Event::Reboot {
            wait_until("the server has rebooted", 500, || {
                Ok(self.has_ended(self.active))
            })?;
        }
        self.confirm_repair(scenario)?;
        self.check_fencing();
        Ok(())
    }

    fn inject(&mut self, scenario: &StorageScenario<'_>) -> Result<(), LabError> {
        let (active, passive) = (self.active, self.passive);
        // The connection may end before the command does.
        let reboot = |host: &Host| host.output(["systemctl", "reboot"]).map(drop);
        match self.fault.event {
            Event::RebootOfBoth => {
                std::thread::scope(|scope| {
                    let other = scope.spawn(|| reboot(passive));
                    reboot(active).and(other.join().unwrap_or(Ok(())))
                })?;
                wait_until("both have rebooted", 500, || {
                    Ok(self.has_ended(active) && self.has_ended(passive))
                })
            }
            Event::Reboot => reboot(active),
            Event::ResetByPeer => {
                let mut reset = active.ipmitool();
                reset.extend(["power".to_owned(), "reset".to_owned()]);
                passive.run(reset).map(drop)
            }
            Event::HeartbeatsCut => cut_heartbeats(active),
            Event::PathPulled => {
                active.cut(Link::Path1)?;
                wait_until("multipath has failed the path", 1000, || {
                    Ok(usable_paths(active)? == 1)
                })?;
                std::thread::sleep(OBSERVATION);
                Ok(())
            }
            Event::PathsPulled => Link::PATHS
                .into_iter()
                .try_for_each(|path| active.cut(path)),
            Event::Growth => {
                let blocks = || {
                    Ok(active
                        .run(["stat", "-f", "-c", "%b", "/dbmnt"])?
                        .trim()
                        .parse::<u64>()
                        .unwrap_or(0))
                };
                let before: u64 = blocks()?;
                scenario.site.grow()?;
                self.require(blocks()? > before, "the file system did not grow");
                Ok(())
            }
            Event::DaemonFrozen => active
                .shell("systemctl kill --kill-whom=main --signal=STOP quorate")
                .map(drop),
            Event::PowerLoss => active.power_off(),
            Event::PowerLossAfterDisconnect => self.lose_the_only_current_replica(scenario),
        }
    }

    /// Waits until the other server has taken the volume. A lost server must have been reset by then, unless it is cut off from the disk.
    fn follow_takeover(&mut self, scenario: &mut StorageScenario<'_>) -> Result<(), LabError> {
        let (stage, successor) = (self.fault.stage, self.passive);
        wait_until("the other server takes over", 200, || {
            // In this order, so that a reset between the two looks does not count as an earlier one.
            if self.result.phases.fenced_s.is_none() && self.has_ended(self.active) {
                self.result.phases.fenced_s = Some(self.seconds());
                // A reboot can be faster than the cluster's wait for the watchdog. If the server rejoined, the wait would end untested,
                // and the database could start on that server again.
                if self.fault.event == Event::DaemonFrozen {
                    cut_heartbeats(self.active)?;
                }
            }
            Ok(match stage {
                Stage::Drbd => drbd_role(successor).1,
                _ => scenario.turns()?.writer == Some(successor.index()),
            })
        })?;
        self.result.phases.started_s = Some(self.seconds());
        successor.name().clone_into(&mut self.result.active_after);
        let may_live = stage.has_reservations()
            || matches!(self.fault.event, Event::Reboot | Event::PathsPulled);
        let was_reset = self.result.phases.fenced_s.is_some();
        self.require(
            was_reset || may_live,
            "the other server took over before this one was reset",
        );
        Ok(())
    }

    /// The fenced server runs on. Its writes must fail, also when it can reach the cluster again, until it has rebooted.
    fn check_isolation(&mut self, scenario: &mut StorageScenario<'_>) -> Result<(), LabError> {
        let mut is_refused = |host: &Host| {
            let before = scenario.turns()?.refused;
            if can_write(host)? {
                return Ok(false);
            }
            wait_until("the array records the refusal", 200, || {
                Ok(scenario.turns()?.refused > before)
            })
            .map(|()| true)
        };
        self.require(
            is_refused(self.active)?,
            "the fenced server can still write",
        );
        self.active
            .plug(Link::Link1)
            .and_then(|()| self.active.plug(Link::Link2))?;
        std::thread::sleep(OBSERVATION);
        self.require(
            is_refused(self.active)?,
            "the fenced server can write again without a reboot",
        );
        self.require(!self.has_ended(self.active), "the fenced server was reset");
        self.active.power_reset()
    }

    /// The primary writes while replication is down, and then loses its power. Only its own return may end the outage.
    fn lose_the_only_current_replica(
        &mut self,
        scenario: &StorageScenario<'_>,
    ) -> Result<(), LabError> {
        let promotions = drbd_role(self.passive).0;
        self.active.cut(Link::Link2)?;
        wait_until("DRBD's handler has added its constraint", 1000, || {
            has_drbd_constraint(scenario)
        })?;
        scenario.wait_served()?;
        self.active.power_off()?;
        scenario.wait_served()?;
        self.require(
            drbd_role(self.passive).0 == promotions,
            "the stale replica was promoted",
        );
        Ok(())
    }

    fn confirm_repair(&mut self, scenario: &StorageScenario<'_>) -> Result<(), LabError> {
        scenario.wait_whole()?;
        if self.fault.stage == Stage::Drbd {
            return wait_until("the replicas are equal again", 2000, || {
                let states = self.active.run(["drbdadm", "dstate", "r0"])?;
                Ok(states.trim() == "UpToDate/UpToDate" && !has_drbd_constraint(scenario)?)
            });
        }
        wait_until("both paths work", 1000, || {
            Ok(usable_paths(self.active)? == 2)
        })?;
        if self.fault.stage.has_reservations() {
            self.require(
                can_write(self.active)?,
                "the server was not unfenced after its reboot",
            );
        }
        Ok(())
    }

    /// The power logs show who acted.
    fn check_fencing(&mut self) {
        let (stage, event, active) = (self.fault.stage, self.fault.event, self.active);
        let by_bmc = self.has_logged(active, "set power 0 (bmc");
        let by_watchdog = self.has_logged(active, "watchdog");
        match event {
            Event::HeartbeatsCut if stage == Stage::Bmc => {
                self.require(by_bmc, "the BMC was not used");
            }
            Event::HeartbeatsCut => self.require(
                !by_bmc && !by_watchdog,
                "the server was not fenced through the disk",
            ),
            Event::DaemonFrozen => {
                self.require(by_watchdog, "the watchdog did not reset the server");
            }
            Event::Reboot | Event::PathPulled | Event::Growth => {
                self.require(!by_bmc, "the server was fenced");
            }
            _ => {}
        }
        let is_spared = event == Event::RebootOfBoth || !self.has_ended(self.passive);
        self.require(is_spared, "the other server was reset");
        // A server that had lost its power is only switched on again.
        let was_restarted = self.has_logged(active, "set power 1 (bmc");
        if by_bmc || was_restarted || matches!(event, Event::HeartbeatsCut | Event::DaemonFrozen) {
            self.result.fenced.push(active.name().to_owned());
        }
    }
}

fn cut_heartbeats(host: &Host) -> Result<(), LabError> {
    host.cut(Link::Link1).and_then(|()| host.cut(Link::Link2))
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

fn has_drbd_constraint(scenario: &StorageScenario<'_>) -> Result<bool, LabError> {
    Ok(scenario
        .witness()
        .run(["quorate", "show"])?
        .contains("drbd-fence-by-handler"))
}
