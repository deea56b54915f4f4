//! From hosts with only sshd to Keystone and Nova, and the faults of that control plane.

use std::path::Path;
use std::time::Instant;

use quorate_lab::{Host, LabError, LabOptions};
use serde_json::json;

use super::{HOSTS, Load, OpenStackScenario, WITH_DATA_DISK};
use crate::cluster::Quorate;
use crate::driver::{Context, Plan, Scenario, figures};
use crate::fault::{Fault, data_disk};
use crate::packages::{GALERA_PACKAGES, OPENSTACK_PACKAGES, PACKAGES};
use crate::wait::failure;
use crate::workstation::Workstation;

pub(super) const FAULTS: &[Fault] = &[
    Fault::C1PowerLoss,
    Fault::C2PowerLoss,
    Fault::T1PowerLoss,
    Fault::DatabaseKilled,
    Fault::BrokerKilled,
    Fault::Partition,
    Fault::BrokersSplit,
    Fault::BrokerStuck,
    Fault::ReloadSwitchover,
    Fault::DataDiskFull,
    Fault::DataDiskHung,
    Fault::SiteReset,
];

/// OpenStack on two controllers with a tiebreaker.
#[derive(Debug, Default)]
pub(crate) struct OpenStackPlan {
    /// The prefix of a RabbitMQ that replaces Debian's.
    pub rabbitmq_in: Option<String>,
}

impl Plan for OpenStackPlan {
    fn title(&self) -> &'static str {
        "OpenStack on two controllers with a tiebreaker"
    }

    fn noun(&self) -> &'static str {
        "keypairs and messages"
    }

    fn packages(&self) -> Vec<&'static str> {
        [&PACKAGES[..], &GALERA_PACKAGES, &OPENSTACK_PACKAGES].concat()
    }

    /// `quorate up` installs the program.
    fn lab(&self, name: &str, _: &Path) -> LabOptions {
        LabOptions::new(name, &HOSTS)
    }

    fn faults(&self) -> Vec<Fault> {
        FAULTS.to_vec()
    }

    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError> {
        let Context {
            lab, program, say, ..
        } = *context;
        let workstation = Workstation::open(lab, program)?;
        let hosts: Vec<&Host> = lab.hosts().iter().collect();
        data_disk::attach(hosts[WITH_DATA_DISK])?;
        say("quorate blueprint openstack");
        workstation.blueprint(&hosts[..2], Some(hosts[2]))?;
        workstation.fit_to_lab(context.detection_ms)?;
        if let Some(prefix) = &self.rabbitmq_in {
            let table = format!("[rabbitmq]\ninstalled_in = {prefix:?}");
            workstation.edit("site.toml", "[rabbitmq]", &table)?;
        }
        say("quorate up site.toml");
        let begun = Instant::now();
        let status = workstation.up(&[]).stdout(std::io::stderr()).status();
        if !status.is_ok_and(|status| status.success()) {
            return Err(failure("`quorate up` failed"));
        }
        let up_s = begun.elapsed().as_secs_f64();
        let changes = workstation.changes(&[])?;
        let second_up_s = begun.elapsed().as_secs_f64() - up_s;
        say(&format!(
            "up took {up_s:.0} s; a second run took {second_up_s:.1} s and made {} changes",
            changes.len()
        ));
        let mut scenario = OpenStackScenario {
            lab,
            cluster: Quorate::attach(lab, &HOSTS[..2], context.detection_ms)?,
            load: Load::start(lab, &workstation)?,
            workstation,
            missing_before: 0,
            up_figures: figures([
                ("up_s", json!(up_s)),
                ("second_up_s", json!(second_up_s)),
                ("second_up_changes", json!(changes.len())),
            ]),
            second_up_changes: changes,
        };
        scenario.wait_served()?;
        say("clients issue tokens, create keypairs, call the conductor and publish messages");
        then(&mut scenario);
        Ok(())
    }
}
