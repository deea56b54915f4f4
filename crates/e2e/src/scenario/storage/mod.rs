//! MariaDB on LVM and multipath in virtual machines, built by `quorate up` from empty disks, then on DRBD.

mod adoption;
mod audit;
pub(super) mod backups;
mod by_hand;
pub(super) mod import;
mod plan;
mod site;
mod watch;

use std::path::Path;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use quorate_lab::vm::{DATA_DISK, LOCAL_IMAGE};
use quorate_lab::{Host, Lab, LabError, Link};
use serde_json::{Map, Value, json};

use self::audit::{PARTITION, Turns, VOLUME, drbd_role};
use self::plan::Stage;
pub(crate) use self::plan::StoragePlan;
use self::site::Site;
use self::watch::{Record, Watch};
use super::DATABASE;
use crate::case::{Fenced, Place};
use crate::client::Workload;
use crate::cluster::{Cluster, Quorate};
use crate::driver::{Done, Pace, Progress, Round, SESSION, Scenario, figures};
use crate::scenario::mysql::SERVERS;
use crate::wait::{self, failure};
use crate::{Fault, Judge, Workstation};

/// How long anything may take on emulated processors.
const PATIENCE: Duration = Duration::from_secs(400);
/// As in the site file.
const DETECTION_MS: u64 = 5000;

/// Long enough for the cluster to do something wrong.
const OBSERVATION: Duration = Duration::from_secs(15);

const TABLE: &str =
    "CREATE TABLE IF NOT EXISTS nova.rows_written (n BIGINT UNSIGNED PRIMARY KEY) ENGINE=InnoDB";

/// Two servers and a witness in virtual machines, and a client.
struct StorageScenario<'a> {
    lab: &'a Lab,
    cluster: Quorate<'a>,
    site: Site<'a>,
    judge: Judge<'a>,
    stage: Stage,
    record: Record,
    /// Seconds that the set-up took.
    up_s: f64,
    // These belong to the current case.
    before: Before,
    watch: Option<Watch>,
}

/// The state just before a case's steps.
#[derive(Debug, Default)]
struct Before {
    process: Option<String>,
    turns: Turns,
    /// How often DRBD has promoted the other server.
    promotions: usize,
}

impl<'a> StorageScenario<'a> {
    /// Builds the site with `program` unless it was restored, and starts the client.
    fn start(lab: &'a Lab, program: &Path, say: &dyn Fn(&str)) -> Result<Self, LabError> {
        let begun = Instant::now();
        let site = Site::open(lab, program, say)?;
        let scenario = Self {
            lab,
            cluster: Quorate::attach(lab, &SERVERS)?,
            judge: Judge::without_probes(lab),
            stage: site.first_stage(),
            site,
            record: Record::of(lab)?,
            up_s: begun.elapsed().as_secs_f64(),
            before: Before::default(),
            watch: None,
        };
        wait::insist(PATIENCE, 2000, || {
            scenario.active()?.run(["mysql", "-e", TABLE])
        })?;
        scenario
            .judge
            .measure(SESSION, scenario.site.target()?, Workload::EMULATED);
        Ok(scenario)
    }

    /// The witness, or else a server.
    fn witness(&self) -> &'a Host {
        let hosts = self.lab.hosts();
        &hosts[hosts.len() - 1]
    }

    /// Waits until every node is back and nothing needs attention. Clears the failures that the drill has left, as an operator would.
    fn wait_whole(&self) -> Result<(), LabError> {
        self.lab.hosts().iter().try_for_each(Host::wait_ready)?;
        let mut report = String::new();
        wait_until("the cluster is whole", 2000, || {
            let output = self.witness().output(["quorate", "--json", "status"])?;
            report = String::from_utf8_lossy(&output.stdout).into_owned();
            let status: serde_json::Value = serde_json::from_str(&report).unwrap_or_default();
            let nodes = status["nodes"].as_array();
            if !nodes.is_some_and(|nodes| nodes.iter().all(|node| node["is_online"] == true)) {
                return Ok(false);
            }
            if status["failures"]
                .as_array()
                .is_some_and(|failures| !failures.is_empty())
            {
                self.witness().output(["quorate", "--yes", "cleanup"])?;
            }
            let settled = "quorate tool crm_resource --wait --timeout 120s && quorate status";
            Ok(self.witness().shell(settled).is_ok())
        })
        .map_err(|error| failure(format!("{error}: {report}")))?;
        self.wait_served()
    }

    /// Takes the running database away from Pacemaker.
    fn adopt(&self, progress: Progress<'_>) -> Result<(), LabError> {
        self.wait_served()?;
        progress("Pacemaker runs the database; quorate import, and quorate up --adopt");
        let processes = || Vec::from_iter(self.lab.hosts().iter().map(|it| it.process(DATABASE)));
        let (began, before, rows) = (Instant::now(), processes(), self.acknowledged());
        self.site.adopt()?;
        self.wait_served()?;
        if processes() != before {
            return Err(failure("the adoption restarted or moved the database"));
        }
        let outage = self.judge.histories()[SESSION].longest_outage(began);
        progress(&format!(
            "adopted in {:.0} s; {} rows were written meanwhile, with a longest wait of {:.1} s",
            began.elapsed().as_secs_f64(),
            self.acknowledged() - rows,
            outage.length().as_secs_f64(),
        ));
        Ok(())
    }

    fn change(&mut self, stage: Stage, progress: Progress<'_>) -> Result<(), LabError> {
        if stage == Stage::Drbd && self.stage < Stage::Appendix {
            self.change(Stage::Appendix, progress)?;
        }
        if stage != self.stage {
            progress("changing the set-up");
            let active = self.active()?;
            let passive = self.cluster.other_server(active);
            match stage {
                Stage::Appendix => by_hand::use_appendix(active, passive)?,
                Stage::Drbd => by_hand::use_drbd(active, passive)?,
                Stage::Adopted => {
                    adoption::start_pacemaker(active, passive)?;
                    self.adopt(progress)?;
                }
                _ => self.site.change(self.stage, stage)?,
            }
            self.stage = stage;
            self.wait_whole()?;
        }
        self.wait_served()
    }

    /// The fenced server runs on. Its writes must fail, also when it can reach the cluster again, until it has rebooted.
    fn check_isolation(&self, round: &mut Round<'_>) -> Done {
        let is_refused = |host: &Host| {
            let before = self.record.turns()?.refused;
            if can_write(host)? {
                return Ok(false);
            }
            wait_until("the array records the refusal", 200, || {
                Ok(self.record.turns()?.refused > before)
            })
            .map(|()| true)
        };
        round.require(
            is_refused(&round.active)?,
            "the fenced server can still write",
        );
        Fault::Cut(vec![Link::Link1, Link::Link2]).repair(&round.active)?;
        std::thread::sleep(OBSERVATION);
        round.require(
            is_refused(&round.active)?,
            "the fenced server can write again without a reboot",
        );
        round.require(
            !round.mark.has_ended(&round.active),
            "the fenced server was reset",
        );
        Fault::Reset.inject(&round.active)
    }
}

/// The power logs show who acted.
fn check_fencing(round: &mut Round<'_>) {
    let [by_bmc, by_watchdog] =
        ["set power 0 (bmc", "watchdog"].map(|line| round.mark.has_logged(&round.active, line));
    match round.case.fenced() {
        Fenced::ByBmc => round.require(by_bmc, "the BMC was not used"),
        Fenced::ByDisk => round.require(
            !by_bmc && !by_watchdog,
            "the server was not fenced through the disk",
        ),
        Fenced::ByWatchdog => round.require(by_watchdog, "the watchdog did not reset the server"),
        Fenced::Any => return,
        _ => {}
    }
    round.require(
        !round.mark.has_ended(&round.other),
        "the other server was reset",
    );
}

/// Writes to an unused sector before the partition.
fn can_write(host: &Host) -> Result<bool, LabError> {
    let script = format!(
        "dd if=/dev/zero of=/dev/disk/by-id/dm-uuid-mpath-{DATA_DISK} seek={} count=1 oflag=direct conv=nocreat",
        PARTITION / 2
    );
    Ok(host.output(["sh", "-c", &script])?.status.success())
}

impl Scenario for StorageScenario<'_> {
    fn cluster(&self) -> &dyn Cluster {
        &self.cluster
    }

    fn judge(&self) -> &Judge<'_> {
        &self.judge
    }

    fn pace(&self) -> Pace {
        Pace {
            patience: PATIENCE,
            quiet: Duration::ZERO,
            gap_max: Duration::from_secs(3),
            pause_ms: 1000,
        }
    }

    fn workstation(&self) -> Result<&Workstation, LabError> {
        Ok(&self.site.workstation)
    }

    fn is_active(&self, server: &Host) -> bool {
        server.process(DATABASE).is_some()
    }

    fn enter(&mut self, setup: &str, progress: Progress<'_>) -> Done {
        self.change(Stage::from_str(setup, false).map_err(failure)?, progress)
    }

    fn settle(&self) -> Done {
        self.wait_whole()?;
        let script = match self.stage {
            Stage::Drbd => "[ $(drbdadm dstate r0) = UpToDate/UpToDate ] && ! quorate show | grep drbd-fence-by-handler".to_owned(),
            _ => format!("[ $(multipathd show paths raw format '%w %t' | grep -c '{DATA_DISK} active') = 2 ]"),
        };
        (self.cluster.servers().iter())
            .try_for_each(|host| wait::insist(PATIENCE, 2000, || host.shell(&script).map(drop)))
    }

    fn prepare(&mut self, round: &mut Round<'_>) -> Done {
        self.before = Before {
            process: round.active.process(DATABASE),
            turns: self.record.turns()?,
            promotions: drbd_role(&round.other).0,
        };
        self.watch = Some(Watch::start(round, &self.record, self.stage == Stage::Drbd));
        Ok(())
    }

    /// A server that must be fenced is reset before the other takes the volume, unless it is cut off from the disk.
    fn follow(&mut self, round: &mut Round<'_>) -> Done {
        if round.case.place != Place::Moves {
            self.wait_served()?;
            round.require(
                drbd_role(&round.other).0 == self.before.promotions,
                "the stale replica was promoted",
            );
            return Ok(());
        }
        let watch = self.watch.as_ref().expect("`prepare` has started it");
        wait_until("the other server takes over", 200, || {
            Ok(watch.seen()?.taken_over.is_some())
        })?;
        let may_live = self.stage.has_reservations()
            || matches!(round.case.fenced(), Fenced::None | Fenced::Any);
        round.require(
            may_live || watch.seen()?.reset.is_some(),
            "the other server took over before this one was reset",
        );
        self.wait_served()?;
        match self.stage.has_reservations() {
            true => self.check_isolation(round),
            false => Ok(()),
        }
    }

    fn check(&mut self, round: &mut Round<'_>) -> Done {
        check_fencing(round);
        let seen = self
            .watch
            .take()
            .expect("`prepare` has started it")
            .seen()?;
        let had_two_primaries = seen.has_two_primaries;
        round.require(!had_two_primaries, "both servers were primary at once");
        let (stage, place, now_active) = (self.stage, round.case.place, self.active()?);
        [round.result.phases.fenced_s, round.result.phases.started_s] =
            [seen.reset, seen.taken_over].map(|at| at.map(|at| round.mark.until_s(at)));
        match place {
            Place::Stays => round.require(
                round.active.process(DATABASE) == self.before.process,
                "the database was restarted or moved",
            ),
            // `follow` has seen it move. A configuration without stickiness may move it back.
            Place::Moves => round
                .other
                .name()
                .clone_into(&mut round.result.active_after),
            Place::Any => {}
        }
        if stage.has_reservations() {
            round.require(
                can_write(&round.active)?,
                "the server was not unfenced after its reboot",
            );
        }
        let (image, offset) = match stage {
            Stage::Drbd => (now_active.dir().join(LOCAL_IMAGE), 0),
            _ => (self.record.data_image(), VOLUME * 512),
        };
        let complaint = audit::check_file_system(now_active, &image, offset)?;
        let checked = if complaint.is_some() {
            "not clean"
        } else {
            "clean"
        };
        round
            .result
            .problems
            .extend(complaint.map(|text| format!("e2fsck: {text}")));
        let (before, turns) = (self.before.turns, self.record.turns()?);
        let (done, changes) = (turns.done - before.done, turns.changes - before.changes);
        let takeovers = match place {
            Place::Stays => 0,
            Place::Moves => 1,
            // The other server may take over before it shuts down too.
            Place::Any => 2,
        };
        round.require(
            changes <= takeovers,
            "both servers wrote to the disk by turns",
        );
        round.require(
            stage == Stage::Drbd || done > 0,
            "the array recorded no write",
        );
        let record = match stage {
            Stage::Drbd if had_two_primaries => "two primaries at once".to_owned(),
            Stage::Drbd => "never two primaries".to_owned(),
            _ => format!(
                "writes: {done} · refused: {} · changes of writer: {changes}",
                turns.refused - before.refused
            ),
        };
        let evidence = format!("e2fsck: {checked} · {record}");
        round.result.remark = Some(evidence);
        Ok(())
    }

    fn figures(&self) -> Map<String, Value> {
        figures([("up_s", json!(self.up_s))])
    }
}

/// Looks every `pause_ms` until `is_so`.
fn wait_until(
    what: &str,
    pause_ms: u64,
    is_so: impl FnMut() -> Result<bool, LabError>,
) -> Result<(), LabError> {
    wait::until(what, PATIENCE, pause_ms, is_so)
}
