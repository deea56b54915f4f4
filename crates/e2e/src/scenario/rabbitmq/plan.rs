//! The hosts, the set-up and the faults of RabbitMQ, and how its results are printed.

use std::fmt::Write as _;
use std::path::Path;

use quorate_lab::{LabError, LabOptions};

use super::RabbitmqScenario;
use crate::driver::fenced::{ANY, NONE, ONE};
use crate::driver::{Context, FaultResult, Plan, Scenario, lab_options};
use crate::fault::Fault;
use crate::packages;
use crate::rabbitmq::{self, CONTROLLERS, Setup};

/// Which brokers a fault takes away. If it is only one, no confirmed message may be lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hits {
    Promoted,
    /// The promoted broker is well all the time, and has to keep its role.
    Other,
    Several,
}

/// Each with the number of hosts that must be fenced.
pub(crate) const FAULTS: &[(Fault, Hits, Option<usize>)] = &[
    (Fault::PromotedBrokerKilled, Hits::Promoted, NONE),
    (Fault::OtherBrokerKilled, Hits::Other, NONE),
    (Fault::PromotedHostLost, Hits::Promoted, ONE),
    (Fault::OtherHostLost, Hits::Other, ONE),
    (Fault::PromotedHostCutOff, Hits::Promoted, ONE),
    (Fault::NetworkBetween, Hits::Several, NONE),
    (Fault::AllReset, Hits::Several, ANY),
];

/// RabbitMQ on three controllers.
pub(crate) struct RabbitmqPlan(pub Setup);

impl Plan for RabbitmqPlan {
    fn title(&self) -> &'static str {
        "RabbitMQ on three controllers"
    }

    fn noun(&self) -> &'static str {
        "messages"
    }

    fn packages(&self) -> Vec<&'static str> {
        [packages::LAB, packages::RABBITMQ].concat()
    }

    fn lab(&self, name: &str, program: &Path) -> LabOptions {
        lab_options(name, &CONTROLLERS, program)
    }

    fn faults(&self) -> Vec<Fault> {
        FAULTS.iter().map(|row| row.0).collect()
    }

    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError> {
        let (lab, setup) = (context.lab, self.0);
        rabbitmq::prepare(lab.hosts(), setup)?;
        let mut configuration = rabbitmq::configuration(lab.hosts(), setup);
        if context.is_peer {
            // The peer knows the agent only where Debian has it.
            configuration = configuration.replace("ocf:rabbitmq:", "ocf:heartbeat:");
        }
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

    fn line(&self, result: &FaultResult) -> String {
        let part = |name: &str, at: Option<f64>| {
            at.map(|at| format!(", {name} {at:.2}")).unwrap_or_default()
        };
        let lost = |end: usize| result.figures.get("lost_between_s")?[end].as_f64();
        let between = lost(0)
            .zip(lost(1))
            .map(|(first, last)| format!(" (confirmed {first:.2} to {last:.2} s after the fault)"));
        format!(
            "outage {:.2} s, {} messages lost{}{}{}{}{} ({} -> {})",
            result.outage_s,
            result.lost_rows,
            between.unwrap_or_default(),
            part("detected", result.phases.detected_s),
            part("fenced", result.phases.fenced_s),
            part("promoted", result.figure("promoted_s")),
            part("one cluster", result.figure("whole_s")),
            result.active_before,
            result.active_after,
        )
    }

    fn summary(&self, results: &[FaultResult], acknowledged: usize) -> String {
        let mut text = format!(
            "{:<52} {:>9} {:>9} {:>9} {:>6}\n",
            "fault", "outage s", "promoted", "whole", "lost"
        );
        for result in results {
            let seconds = |key| {
                result
                    .figure(key)
                    .map_or("-".to_owned(), |at| format!("{at:.1}"))
            };
            let _ = writeln!(
                text,
                "{:<52} {:>9.2} {:>9} {:>9} {:>6}{}",
                result.title,
                result.outage_s,
                seconds("promoted_s"),
                seconds("whole_s"),
                result.lost_rows,
                result.verdict()
            );
        }
        format!("{text}{acknowledged} messages confirmed")
    }
}
