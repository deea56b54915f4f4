//! Galera with Quorate's agents: a site file from `quorate blueprint`, and `quorate up`.

use std::path::Path;

use quorate_lab::run::run;
use quorate_lab::{BMC_PASSWORD, Lab, LabError, LabOptions};

use super::{CLIENT_SCHEMA, CONTROLLERS, PASSWORD, TIEBREAKER, USER};
use crate::scenario::galera::BANK_SCHEMA;
use crate::{Workstation, saved};

/// What a [`Site`] runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Services {
    /// The `mariadb` blueprint.
    Database,
    /// The `openstack` blueprint with Keystone as its only API.
    Keystone,
}

/// A blueprint's site with the database of the lab's clients.
#[derive(Debug)]
pub struct Site<'l> {
    pub(crate) lab: &'l Lab,
    /// Has `site.toml`.
    pub workstation: Workstation,
}

impl<'l> Site<'l> {
    /// Its hosts, before anything is installed.
    #[must_use]
    pub fn hosts(name: &str) -> LabOptions {
        saved::bare_hosts(name, &[CONTROLLERS[0], CONTROLLERS[1], TIEBREAKER])
    }

    /// Its hosts with the site running, from a saved copy.
    pub fn restore(
        options: &LabOptions,
        program: &Path,
        services: Services,
        detection_ms: u64,
    ) -> Result<Lab, LabError> {
        // No release has a blueprint for a database alone.
        let services =
            crate::releases::Release::of(program).map_or(services, |_| Services::Keystone);
        let (name, options) = match services {
            Services::Database => ("database", options.clone()),
            Services::Keystone => ("keystone", saved::with_openstack(options)),
        };
        saved::restore(name, &options, program, detection_ms, |lab| {
            let site = Site::open(lab, program)?;
            site.write(services, detection_ms)?;
            site.up()
        })
    }

    /// `program` is the operator's `quorate`.
    pub fn open(lab: &'l Lab, program: &Path) -> Result<Self, LabError> {
        let workstation = Workstation::open(lab, program)?;
        Ok(Self { lab, workstation })
    }

    /// Writes the site file for the lab's first three hosts, and its secrets.
    pub fn write(&self, services: Services, detection_ms: u64) -> Result<(), LabError> {
        let (lab, workstation) = (self.lab, &self.workstation);
        let kind = match services {
            Services::Database => "mariadb",
            Services::Keystone => "openstack",
        };
        let hosts = lab.hosts();
        workstation.blueprint(kind, &[&hosts[0], &hosts[1]], Some(&hosts[2]))?;
        self.adapt(services, detection_ms)
    }

    /// Replaces a blueprint's services with the database of the lab's clients.
    pub(super) fn adapt(&self, services: Services, detection_ms: u64) -> Result<(), LabError> {
        let workstation = &self.workstation;
        let first_unused = match services {
            Services::Database => "[services.app]",
            Services::Keystone => "[services.placement]",
        };
        workstation.set_detection(detection_ms)?;
        let text = workstation.read("site.toml")?;
        let kept = text.split(first_unused).next().unwrap_or_default();
        workstation.write("site.toml", &format!("{kept}[services.{USER}]\n"))?;
        let secrets = format!(
            "\"fencing\" = \"{BMC_PASSWORD}\"\n\"mariadb.root\" = \"root\"\n\"mariadb.{USER}\" = \"{PASSWORD}\"\n"
        );
        workstation.write("site.secrets.toml", &secrets)
    }

    /// Runs `quorate up`, and creates the workloads' tables  as a client.
    pub fn up(&self) -> Result<(), LabError> {
        self.workstation.build()?;
        self.workstation.render_clients()?;
        let _balancer = super::rented::Balancer::start(&self.workstation)?;
        self.sql(&format!("{CLIENT_SCHEMA}; {BANK_SCHEMA}"))
            .map(drop)
    }

    /// Runs statements as a client, and returns their rows. A client that hangs ends with status 124.
    pub fn sql(&self, statements: &str) -> Result<String, LabError> {
        let mut client = self
            .workstation
            .command(["timeout", "120", "mariadb", "--no-defaults"]);
        client.args(["--ssl-ca", Workstation::TRUSTED]);
        let way = self.workstation.way_in();
        client.args([
            "-h",
            &way.address,
            "-P",
            &way.port(3306).to_string(),
            "-u",
            USER,
            "-NBe",
            statements,
            USER,
        ]);
        run(client.env("MYSQL_PWD", PASSWORD))
    }
}
