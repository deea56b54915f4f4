//! Galera with Quorate's agents: a site file from `quorate blueprint`, and `quorate up`.

use std::path::Path;

use quorate_lab::run::run;
use quorate_lab::{BMC_PASSWORD, LAB_ADDRESS, Lab, LabError, VIRTUAL_ADDRESS};

use super::{CLIENT_SCHEMA, CONTROLLERS, OBSERVER, PASSWORD, TIEBREAKER, USER};
use crate::Workstation;
use crate::cluster::Quorate;
use crate::scenario::galera::BANK_SCHEMA;

/// The OpenStack blueprint, with the clients' database in place of the OpenStack services.
#[derive(Debug)]
pub struct Site<'l> {
    lab: &'l Lab,
    detection_ms: u64,
    /// Has `site.toml`.
    pub workstation: Workstation,
}

impl<'l> Site<'l> {
    /// Writes the site file and its secrets. `program` is the operator's `quorate`.
    pub fn write(lab: &'l Lab, program: &Path, detection_ms: u64) -> Result<Self, LabError> {
        let workstation = Workstation::open(lab, program)?;
        let controllers = [lab.host(CONTROLLERS[0])?, lab.host(CONTROLLERS[1])?];
        workstation.blueprint(&controllers, Some(lab.host(TIEBREAKER)?))?;
        workstation.fit_to_lab(detection_ms)?;
        workstation.admit_plain_sql()?;
        // The check for two writers connects to each server's own address.
        let text = workstation
            .read("site.toml")?
            .replace("tls = true\n", "tls = true\nfirewall = false\n");
        let without_services = text.split("[services.").next().unwrap_or_default();
        workstation.write(
            "site.toml",
            &format!("{without_services}[services.{USER}]\n"),
        )?;
        let secrets = format!(
            "\"fencing\" = \"{BMC_PASSWORD}\"\n\"mariadb.root\" = \"root\"\n\"mariadb.{USER}\" = \"{PASSWORD}\"\n"
        );
        workstation.write("site.secrets.toml", &secrets)?;
        Ok(Self {
            lab,
            detection_ms,
            workstation,
        })
    }

    /// Runs `quorate up`, and creates the workloads' tables through the virtual address.
    pub fn up(&self) -> Result<(), LabError> {
        self.workstation.changes(&[])?;
        let observer = format!(
            "GRANT SELECT ON {USER}.* TO '{OBSERVER}'@'{LAB_ADDRESS}' IDENTIFIED BY '{PASSWORD}'"
        );
        self.lab
            .host(CONTROLLERS[0])?
            .run(["mariadb", "-e", &observer])?;
        self.sql(&format!("{CLIENT_SCHEMA}; {BANK_SCHEMA}"))
            .map(drop)
    }

    /// Runs statements as a client of the virtual address, and returns their rows.
    pub fn sql(&self, statements: &str) -> Result<String, LabError> {
        let mut client = self.workstation.command(["mariadb", "--no-defaults"]);
        client.args(["-h", VIRTUAL_ADDRESS, "-u", USER, "-NBe", statements, USER]);
        run(client.env("MYSQL_PWD", PASSWORD))
    }

    /// The cluster that `up` has built, with RabbitMQ stopped.
    pub fn into_cluster(self) -> Result<Quorate<'l>, LabError> {
        self.stop_brokers()?;
        Quorate::attach(self.lab, &CONTROLLERS, self.detection_ms)
    }

    /// Every site with Galera has brokers. Here they have no clients, and each of their starts after a fault would take processor time from
    /// all hosts, which share one machine.
    pub fn stop_brokers(&self) -> Result<(), LabError> {
        let first = self.lab.host(CONTROLLERS[0])?;
        first.run(["quorate", "--yes", "stop", "cl-rabbitmq-server"])?;
        first.run([
            "quorate",
            "tool",
            "crm_resource",
            "--wait",
            "--timeout",
            "300s",
        ])?;
        Ok(())
    }
}
