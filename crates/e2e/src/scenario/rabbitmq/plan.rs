//! The hosts and the set-up of RabbitMQ.

use std::path::Path;

use quorate_lab::{LabError, LabOptions};

use super::RabbitmqScenario;
use crate::case::SiteKind;
use crate::driver::{Context, Plan, Scenario, lab_options};
use crate::packages;
use crate::rabbitmq::{self, CONTROLLERS, Setup};

/// RabbitMQ on three controllers.
pub(crate) struct RabbitmqPlan(pub Setup);

impl Plan for RabbitmqPlan {
    fn site(&self) -> SiteKind {
        SiteKind::DebianRabbitmq
    }

    fn packages(&self) -> Vec<&'static str> {
        [packages::LAB, packages::RABBITMQ].concat()
    }

    fn lab(&self, name: &str, program: &Path) -> LabOptions {
        lab_options(name, &CONTROLLERS, program)
    }

    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError> {
        let (lab, setup) = (context.lab, self.0);
        rabbitmq::prepare(lab.hosts(), setup)?;
        let configuration = rabbitmq::configuration(lab.hosts(), setup);
        (context.say)("forming the cluster; the brokers take a minute to become one");
        let cluster = context.form(&CONTROLLERS, &configuration)?;
        let mut scenario = RabbitmqScenario::start(lab, &*cluster, setup)?;
        (context.say)(&format!(
            "one broker cluster after {:.0} s; a message is published every 20 ms, persistent, with confirms",
            scenario.assembled_s
        ));
        then(&mut scenario);
        Ok(())
    }
}
