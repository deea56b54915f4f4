//! The hosts and the set-up of MariaDB on a shared disk.

use std::path::Path;

use quorate_lab::{Host, LabError, LabOptions};

use super::{Fencing, MysqlScenario, SERVERS, WITNESS, configuration};
use crate::agents::Agents;
use crate::case::SiteKind;
use crate::cluster::Cluster;
use crate::driver::{Context, Plan, Scenario, lab_options};
use crate::{database, packages};

/// The default is that of the demo.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MysqlPlan {
    pub has_witness: bool,
    pub fencing: Fencing,
    pub agents: Agents,
    /// A fence device whose BMC was busy when it was to start is tried again while the next fault waits.
    pub retries_fence_devices: bool,
}

impl Default for MysqlPlan {
    fn default() -> Self {
        Self {
            has_witness: true,
            fencing: Fencing::ExternalIpmi,
            agents: Agents::Stock,
            retries_fence_devices: false,
        }
    }
}

impl MysqlPlan {
    /// Makes the database and the cluster.
    pub fn form<'a>(&self, context: &Context<'a>) -> Result<Box<dyn Cluster + 'a>, LabError> {
        let servers: Vec<&Host> = SERVERS
            .iter()
            .map(|name| context.lab.host(name))
            .collect::<Result<_, _>>()?;
        (context.say)("making the database on the shared disk");
        database::prepare(&servers)?;
        let mut text = configuration(&servers, self.fencing);
        if self.agents == Agents::Native {
            text = text.replace("ocf:heartbeat:mysql", "ocf:quorate:mariadb");
        }
        if self.retries_fence_devices {
            let last = "interface=\"lan\"";
            text = text.replace(last, &format!("{last} meta failure-timeout=\"30s\""));
        }
        (context.say)("forming the cluster");
        context.form(&SERVERS, &text)
    }
}

impl Plan for MysqlPlan {
    fn site(&self) -> SiteKind {
        match self.has_witness {
            true => SiteKind::SharedDisk,
            false => SiteKind::SharedDiskPair,
        }
    }

    fn packages(&self) -> Vec<&'static str> {
        [packages::LAB, packages::MYSQL].concat()
    }

    fn lab(&self, name: &str, program: &Path) -> LabOptions {
        let mut hosts = SERVERS.to_vec();
        hosts.extend(self.has_witness.then_some(WITNESS));
        lab_options(name, &hosts, program)
    }

    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError> {
        let cluster = self.form(context)?;
        let mut scenario = MysqlScenario::start(context.lab, &*cluster)?;
        (context.say)("the client writes a row every 20 ms through the virtual address");
        then(&mut scenario);
        Ok(())
    }
}
