//! MariaDB on LVM and multipath in virtual machines, built by `quorate up` from empty disks, then on DRBD.

mod adoption;
mod audit;
pub(super) mod backups;
mod by_hand;
mod drills;
pub(super) mod import;
mod plan;
mod site;

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::vm::{Array, LOCAL_IMAGE};
use quorate_lab::{Host, Lab, LabError};
use serde_json::{Map, Value, json};

use self::audit::{Turns, VOLUME};
use self::drills::{Before, PrimaryWatch};
use self::plan::Stage;
pub(crate) use self::plan::StoragePlan;
use self::site::Site;
use crate::client::{Client, Pace};
use crate::cluster::{Cluster, Quorate};
use crate::driver::{Aim, Expectation, Expected, Progress, Round, Scenario, Step, fenced, figures};
use crate::fault::Fault;
use crate::fault::services::DATABASE;
use crate::scenario::mysql::SERVERS;
use crate::wait::{self, failure};
use crate::workstation::Workstation;

/// How long anything may take on emulated processors.
const PATIENCE: Duration = Duration::from_secs(400);
/// As in the site file.
const DETECTION_MS: u64 = 5000;

const TABLE: &str = "CREATE TABLE nova.rows_written (n BIGINT UNSIGNED PRIMARY KEY) ENGINE=InnoDB";

/// Two servers and a witness in virtual machines, and a client.
struct StorageScenario<'a> {
    lab: &'a Lab,
    cluster: Quorate<'a>,
    site: Site<'a>,
    client: Client,
    stage: Stage,
    array: Array,
    turns: Turns,
    /// Seconds that the set-up took.
    up_s: f64,
    // These belong to the current fault.
    before: Before,
    primaries: Option<PrimaryWatch>,
}

impl<'a> StorageScenario<'a> {
    /// Builds the site on a new lab with `program`, and starts the client.
    fn start(lab: &'a Lab, program: &Path, say: &dyn Fn(&str)) -> Result<Self, LabError> {
        let begun = Instant::now();
        let array = lab
            .array()
            .ok_or_else(|| failure("the lab has no virtual machines"))?;
        let site = Site::write(lab, program)?;
        site.build(say)?;
        let stage = site.first_stage();
        let client = Client::at_pace(&lab.namespace_file(), site.target()?, Pace::EMULATED);
        let scenario = Self {
            lab,
            cluster: Quorate::attach(lab, &SERVERS, DETECTION_MS)?,
            site,
            client,
            stage,
            array,
            turns: Turns::default(),
            up_s: begun.elapsed().as_secs_f64(),
            before: Before::default(),
            primaries: None,
        };
        scenario.servers()?.0.run(["mysql", "-e", TABLE])?;
        Ok(scenario)
    }

    /// The server that runs the database, and the other one.
    fn servers(&self) -> Result<(&'a Host, &'a Host), LabError> {
        let [first, second] = [0, 1].map(|index| &self.lab.hosts()[index]);
        match [first, second].map(|host| host.process(DATABASE).is_some()) {
            [true, false] => Ok((first, second)),
            [false, true] => Ok((second, first)),
            found => Err(failure(format!(
                "not exactly one server runs the database: {found:?}"
            ))),
        }
    }

    /// The witness, or else a server.
    fn witness(&self) -> &'a Host {
        let hosts = self.lab.hosts();
        &hosts[hosts.len() - 1]
    }

    /// What the array has recorded until now.
    fn turns(&mut self) -> Result<Turns, LabError> {
        for write in self.array.new_writes()? {
            self.turns.follow(write);
        }
        Ok(self.turns)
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
        let outage = self.client.longest_outage(began);
        progress(&format!(
            "adopted in {:.0} s; {} rows were written meanwhile, with a longest wait of {:.1} s",
            began.elapsed().as_secs_f64(),
            self.acknowledged() - rows,
            outage.map_or(0.0, |it| it.length().as_secs_f64()),
        ));
        Ok(())
    }

    fn enter(&mut self, stage: Stage, progress: Progress<'_>) -> Result<(), LabError> {
        if stage == Stage::Drbd && self.stage < Stage::Appendix {
            self.enter(Stage::Appendix, progress)?;
        }
        if stage != self.stage {
            progress("changing the set-up");
            let (active, passive) = self.servers()?;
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
}

impl Scenario for StorageScenario<'_> {
    fn lab(&self) -> &Lab {
        self.lab
    }

    fn cluster(&self) -> &dyn Cluster {
        &self.cluster
    }

    fn workstation(&self) -> Option<&Workstation> {
        Some(&self.site.workstation)
    }

    fn acknowledged(&self) -> usize {
        self.client.acknowledged()
    }

    /// Waits until a row is acknowledged that was sent from now on.
    fn wait_served(&self) -> Result<(), LabError> {
        // The first acknowledgement may be of a row that was under way.
        for _ in 0..2 {
            if !self.client.wait_success(Instant::now(), PATIENCE) {
                return Err(failure(format!(
                    "the database does not serve: {}",
                    self.client.last_error()
                )));
            }
        }
        Ok(())
    }

    fn prepare(&mut self, step: Step, progress: Progress<'_>) -> Result<Aim, LabError> {
        let mut rows = plan::FAULTS.iter().chain(plan::PAIR_FAULTS);
        let row = rows.find(|row| row.0 == step.fault);
        let &(fault, stage, place) = row.ok_or_else(|| step.refusal())?;
        self.enter(stage, progress)?;
        let (active, passive) = self.servers()?;
        self.before = self.record(fault, active, passive)?;
        self.primaries = (stage == Stage::Drbd).then(|| PrimaryWatch::start([active, passive]));
        // `check_fencing` requires more than a number.
        Ok(Aim::new(active, passive, Expected::new(place, fenced::ANY)))
    }

    fn observe(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        self.await_effect(round)?;
        if round.expected.place == Expectation::Moves {
            self.follow_takeover(round)?;
        }
        self.wait_served()?;
        round.record_outage(self.client.longest_outage(round.mark.mono));
        if round.expected.place != Expectation::Stays {
            round.result.phases.serving_s = round.serving_s(Duration::ZERO);
        }
        round.say(&format!(
            "the database serves {:.0} s after the fault; repairing",
            round.mark.elapsed_s()
        ));
        if self.stage.has_reservations() {
            self.check_isolation(round)?;
        }
        Ok(())
    }

    fn recover(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        self.confirm_repair(round)
    }

    fn check(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        self.check_fencing(round);
        let had_two_primaries = self.primaries.take().is_some_and(PrimaryWatch::saw_two);
        round.require(!had_two_primaries, "both servers were primary at once");
        let (stage, place, now_active) = (self.stage, round.expected.place, self.servers()?.0);
        if round.result.active_after.is_empty() {
            now_active.name().clone_into(&mut round.result.active_after);
        }
        if place == Expectation::Stays {
            let is_same = round.active.process(DATABASE) == self.before.process;
            round.require(is_same, "the database was restarted or moved");
        }
        round.result.lost_rows = self.client.lost_rows()?.len();
        let (image, offset) = match stage {
            Stage::Drbd => (now_active.dir().join(LOCAL_IMAGE), 0),
            _ => (self.array.data_image(), VOLUME * 512),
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
        let (before, turns) = (self.before.turns, self.turns()?);
        let (done, changes) = (turns.done - before.done, turns.changes - before.changes);
        let takeovers = match place {
            Expectation::Stays => 0,
            Expectation::Moves => 1,
            // The other server may take over before it shuts down too.
            Expectation::Returns => 2,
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
        round.say(&evidence);
        round.result.remark = Some(evidence);
        Ok(())
    }

    /// Disks and watchdogs also fence, and a reset by the peer is the fault itself.
    fn fenced(&self, round: &Round<'_>) -> Vec<String> {
        if round.step.fault == Fault::SbdPairSplit {
            return vec![round.other.name().to_owned()];
        }
        let was_fenced = self.was_fenced(round);
        Vec::from_iter(was_fenced.then(|| round.active.name().to_owned()))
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
