//! The cluster under a client's load, and what is checked after every drill.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use quorate_lab::vm::{Array, LOCAL_IMAGE};
use quorate_lab::{Host, Lab, LabError};

use super::audit::{self, Turns, VOLUME};
use super::drills::Drill;
use super::fault::{Stage, StorageFault};
use super::site::Site;
use super::{PATIENCE, by_hand, failure, wait_until};
use crate::client::{Client, Pace};
use crate::demo::{Expectation, FaultResult};

const TABLE: &str = "CREATE TABLE nova.rows_written (n BIGINT UNSIGNED PRIMARY KEY) ENGINE=InnoDB";

/// Two servers and a witness in virtual machines, and a client.
pub struct StorageScenario<'a> {
    pub(super) lab: &'a Lab,
    pub(super) site: Site<'a>,
    pub(super) client: Client,
    stage: Stage,
    array: Array,
    turns: Turns,
}

impl<'a> StorageScenario<'a> {
    /// Builds the site on a new lab with `program`, and starts the client.
    pub fn start(lab: &'a Lab, program: &Path, say: &dyn Fn(&str)) -> Result<Self, LabError> {
        let array = lab
            .array()
            .ok_or_else(|| failure("the lab has no virtual machines"))?;
        let site = Site::write(lab, program)?;
        site.build(say)?;
        let client = Client::at_pace(&lab.namespace_file(), site.target()?, Pace::EMULATED);
        let (stage, turns) = (Stage::Bmc, Turns::default());
        let scenario = Self {
            lab,
            site,
            client,
            stage,
            array,
            turns,
        };
        scenario.servers()?.0.run(["mysql", "-e", TABLE])?;
        Ok(scenario)
    }

    /// How many rows were acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        self.client.acknowledged()
    }

    /// The server that runs the database, and the other one.
    fn servers(&self) -> Result<(&'a Host, &'a Host), LabError> {
        let [first, second] = [0, 1].map(|index| &self.lab.hosts()[index]);
        match [first, second].map(|host| host.process("mariadbd mysqld").is_some()) {
            [true, false] => Ok((first, second)),
            [false, true] => Ok((second, first)),
            found => Err(failure(format!(
                "not exactly one server runs the database: {found:?}"
            ))),
        }
    }

    pub(super) fn witness(&self) -> &'a Host {
        &self.lab.hosts()[2]
    }

    /// What the array has recorded until now.
    pub(super) fn turns(&mut self) -> Result<Turns, LabError> {
        for write in self.array.new_writes()? {
            self.turns.follow(write);
        }
        Ok(self.turns)
    }

    /// Waits until a row is acknowledged that was sent from now on.
    pub(super) fn wait_served(&self) -> Result<(), LabError> {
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

    /// Waits until every node is back and nothing needs attention. Clears the failures that the drill has left, as an operator would.
    pub(super) fn wait_whole(&self) -> Result<(), LabError> {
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

    fn enter(&mut self, stage: Stage, progress: &mut dyn FnMut(&str)) -> Result<(), LabError> {
        if stage == Stage::Drbd && self.stage < Stage::Appendix {
            self.enter(Stage::Appendix, progress)?;
        }
        if stage != self.stage {
            progress("changing the set-up");
            let (active, passive) = self.servers()?;
            match stage {
                Stage::Appendix => by_hand::use_appendix(active, passive)?,
                Stage::Drbd => by_hand::use_drbd(active, passive)?,
                _ => self.site.change(self.stage, stage)?,
            }
            self.stage = stage;
            self.wait_whole()?;
        }
        self.wait_served()
    }

    /// Runs one drill. Returns its result, and a line about the evidence.
    pub fn run(
        &mut self,
        fault: StorageFault,
        progress: &mut dyn FnMut(&str),
    ) -> Result<(FaultResult, String), LabError> {
        self.enter(fault.stage, progress)?;
        let (active, passive) = self.servers()?;
        let process = active.process("mariadbd mysqld");
        let before = self.turns()?;
        let mut drill = Drill::new(fault, active, passive);
        let is_over = AtomicBool::new(false);
        let had_two_primaries = std::thread::scope(|scope| {
            let watch = scope.spawn(|| {
                fault.stage == Stage::Drbd && sees_two_primaries([active, passive], &is_over)
            });
            let played = drill.play(self, progress);
            is_over.store(true, Ordering::Relaxed);
            played.map(|()| watch.join().unwrap_or(true))
        })?;
        let (mut result, now_active) = (drill.result, self.servers()?.0);
        if result.active_after.is_empty() {
            now_active.name().clone_into(&mut result.active_after);
        }
        let mut problem =
            |is_so: bool, text: &str| result.problems.extend(is_so.then(|| text.to_owned()));
        let stays = fault.expectation() == Expectation::Stays;
        problem(
            stays && active.process("mariadbd mysqld") != process,
            "the database was restarted or moved",
        );
        problem(had_two_primaries, "both servers were primary at once");
        let lost = self.client.lost_rows()?.len();
        problem(lost > 0, "acknowledged rows are missing");
        let (image, offset) = match fault.stage {
            Stage::Drbd => (now_active.dir().join(LOCAL_IMAGE), 0),
            _ => (self.array.data_image(), VOLUME * 512),
        };
        let complaint = audit::check_file_system(now_active, &image, offset)?;
        problem(
            complaint.is_some(),
            &format!("e2fsck: {}", complaint.as_deref().unwrap_or_default()),
        );
        let turns = self.turns()?;
        let (done, changes) = (turns.done - before.done, turns.changes - before.changes);
        let takeovers = match fault.expectation() {
            Expectation::Stays => 0,
            Expectation::Moves => 1,
            // The other server may take over before it shuts down too.
            Expectation::Returns => 2,
        };
        problem(
            changes > takeovers,
            "both servers wrote to the disk by turns",
        );
        problem(
            fault.stage != Stage::Drbd && done == 0,
            "the array recorded no write",
        );
        let record = match fault.stage {
            Stage::Drbd if had_two_primaries => "two primaries at once".to_owned(),
            Stage::Drbd => "never two primaries".to_owned(),
            _ => format!(
                "writes: {done} · refused: {} · changes of writer: {changes}",
                turns.refused - before.refused
            ),
        };
        result.lost_rows = lost;
        let checked = if complaint.is_some() {
            "not clean"
        } else {
            "clean"
        };
        Ok((result, format!("e2fsck: {checked} · {record}")))
    }
}

fn sees_two_primaries(servers: [&Host; 2], is_over: &AtomicBool) -> bool {
    while !is_over.load(Ordering::Relaxed) {
        // The first one twice: it may have been demoted while the second was read.
        if [0, 1, 0]
            .iter()
            .all(|index| audit::drbd_role(servers[*index]).1)
        {
            return true;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    false
}
