//! The hosts, the set-up and the faults of Galera.

use std::path::Path;

use quorate_lab::{Lab, LabError, LabOptions};

use super::GaleraScenario;
use super::Transfer::{self, Either, Full, Incremental};
use crate::cluster::{Cluster, Quorate};
use crate::driver::Expectation::{self, Moves, Returns, Stays};
use crate::driver::fenced::{ANY, NONE, ONE};
use crate::driver::{Context, Plan, Scenario, lab_options};
use crate::fault::{self, Fault};
use crate::galera::{Agents, CONTROLLERS, Services, Setup, Site, TIEBREAKER, stock};
use crate::packages;

/// Where the virtual IP must be afterwards, how many hosts must be fenced, and how a database must rejoin.
pub(super) type Row = (Fault, Expectation, Option<usize>, Transfer);

pub(super) const FAULTS: &[Row] = &[
    (Fault::ServerKilled, Returns, NONE, Incremental),
    (Fault::OtherServerKilled, Stays, NONE, Incremental),
    (Fault::ProxyKilled, Stays, NONE, Either),
    (Fault::HostKilled, Moves, ONE, Incremental),
    (Fault::OtherHostKilled, Stays, ONE, Incremental),
    (Fault::BothKilled, Returns, ANY, Either),
    (Fault::NetworkCut, Moves, ONE, Incremental),
    (Fault::TiebreakerLost, Stays, ONE, Either),
    (Fault::ControllerStandby, Moves, NONE, Either),
    (Fault::StopStart, Returns, NONE, Either),
    (Fault::LeaderKilled, Stays, NONE, Either),
    (Fault::FilesLost, Returns, NONE, Full),
];

/// Further faults for Quorate's own agents.
pub(super) const NATIVE_FAULTS: &[Row] = &[
    (Fault::PowerCord, Moves, ANY, Incremental),
    (Fault::Switchover, Returns, NONE, Either),
    (Fault::ServerFrozen, Returns, NONE, Incremental),
    (Fault::HostFrozen, Moves, ONE, Incremental),
    (Fault::BothServersKilled, Returns, NONE, Either),
    (Fault::AllKilled, Returns, ANY, Either),
    (Fault::ArbitratorKilled, Returns, NONE, Either),
    (Fault::SupervisorKilled, Returns, NONE, Either),
    (Fault::GaleraSplit, Returns, NONE, Either),
    (Fault::DonorLost, Returns, NONE, Full),
];

/// Galera on two controllers with a tiebreaker.
pub(crate) struct GaleraPlan(pub Setup);

impl Plan for GaleraPlan {
    fn title(&self) -> &'static str {
        "Galera on two controllers with a tiebreaker"
    }

    fn packages(&self) -> Vec<&'static str> {
        match self.0 {
            Setup::Site => [packages::LAB, packages::SITE].concat(),
            Setup::Stock(_) => [packages::LAB, packages::MYSQL, packages::GALERA].concat(),
        }
    }

    fn lab(&self, name: &str, program: &Path) -> LabOptions {
        match self.0 {
            Setup::Site => Site::hosts(name),
            Setup::Stock(_) => {
                lab_options(name, &[CONTROLLERS[0], CONTROLLERS[1], TIEBREAKER], program)
            }
        }
    }

    fn restore(
        &self,
        options: &LabOptions,
        program: &Path,
        detection_ms: u64,
    ) -> Result<Lab, LabError> {
        Site::restore(options, program, Services::Database, detection_ms)
    }

    fn faults(&self) -> Vec<Fault> {
        let more = match self.0.agents() {
            Agents::Native => NATIVE_FAULTS,
            Agents::Stock => &[],
        };
        FAULTS.iter().chain(more).map(|row| row.0).collect()
    }

    /// Without names, the faults that both kinds of agents survive.
    fn choose(&self, names: &[String]) -> Result<Vec<Fault>, String> {
        match names {
            [] => Ok(FAULTS.iter().map(|row| row.0).collect()),
            _ => fault::chosen(names, &self.faults()),
        }
    }

    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError> {
        let (lab, setup) = (context.lab, self.0);
        let cluster: Box<dyn Cluster> = match setup {
            Setup::Site => {
                let site = Site::open(lab, context.program)?;
                if !site.workstation.path("site.toml").exists() {
                    (context.say)("quorate blueprint mariadb, and quorate up site.toml");
                    site.write(Services::Database, context.detection_ms)?;
                    site.up()?;
                }
                Box::new(Quorate::attach(lab, &CONTROLLERS, context.detection_ms)?)
            }
            Setup::Stock(options) => {
                (context.say)("bringing up the first database as documented");
                stock::prepare(lab.hosts(), options)?;
                (context.say)("forming the cluster");
                context.form(&CONTROLLERS, &stock::configuration(lab.hosts(), options))?
            }
        };
        let mut scenario = GaleraScenario::start(lab, &*cluster, setup.agents())?;
        (context.say)("the client writes a row every 20 ms through the virtual address");
        then(&mut scenario);
        Ok(())
    }
}
