//! From hosts with only sshd to Keystone and Nova.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::{Lab, LabError, LabOptions, VIRTUAL_ADDRESS};
use serde_json::{Map, Value, json};

use super::closed::Capture;
use super::load::Load;
use super::{HOSTS, OpenStackScenario, compute};
use crate::Judge;
use crate::case::SiteKind;
use crate::cluster::Quorate;
use crate::driver::{Context, Plan, Scenario, figures};
use crate::packages::{GALERA, LAB, MYSQL, OPENSTACK, RABBITMQ, SITE, UP};
use crate::program::Profile;
use crate::wait::until;
use crate::workstation::Workstation;

/// OpenStack on two controllers with a tiebreaker.
#[derive(Debug, Default)]
pub(crate) struct OpenStackPlan {
    /// The prefix of a RabbitMQ that replaces Debian's.
    pub rabbitmq_in: Option<String>,
    /// Whether the site is a cloud that boots servers.
    pub has_compute: bool,
    /// Whether a site that already runs is updated first.
    pub updates: bool,
}

impl OpenStackPlan {
    /// Whether the hosts install from a mirror. Only those that boot this machine's root see its own RabbitMQ.
    fn is_bare(&self) -> bool {
        self.rabbitmq_in.is_none()
    }
}

/// Runs `quorate up` twice, and returns its figures and the changes of the second run.
fn up(
    context: &Context<'_>,
    workstation: &Workstation,
) -> Result<(Map<String, Value>, Vec<Value>), LabError> {
    (context.say)("quorate up site.toml");
    let begun = Instant::now();
    workstation.build()?;
    let up_s = begun.elapsed().as_secs_f64();
    let changes = workstation.changes(&[])?;
    let second_up_s = begun.elapsed().as_secs_f64() - up_s;
    (context.say)(&format!(
        "up took {up_s:.0} s; a second run took {second_up_s:.1} s and made {} changes",
        changes.len()
    ));
    let all = figures([
        ("up_s", json!(up_s)),
        ("second_up_s", json!(second_up_s)),
        ("second_up_changes", json!(changes.len())),
    ]);
    Ok((all, changes))
}

impl Plan for OpenStackPlan {
    fn site(&self) -> SiteKind {
        SiteKind::Openstack
    }

    fn packages(&self) -> Vec<&'static str> {
        let services = match self.is_bare() {
            true => SITE.to_vec(),
            false => [MYSQL, GALERA, RABBITMQ, UP, OPENSTACK].concat(),
        };
        [LAB, &services, &["tcpdump"]].concat()
    }

    /// A cloud leaves no processor time for an unoptimized program.
    fn profile(&self) -> Profile {
        Profile::Quick
    }

    /// `quorate up` installs the program.
    fn lab(&self, name: &str, _: &Path) -> LabOptions {
        match self.is_bare() {
            true => crate::saved::bare_hosts(name, &HOSTS),
            false => LabOptions::new(name, &HOSTS),
        }
    }

    fn restore(
        &self,
        options: &LabOptions,
        program: &Path,
        detection_ms: u64,
    ) -> Result<Lab, LabError> {
        super::restore(options, program, detection_ms)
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
        let outside = || Load::outside(&workstation, &lab.hosts()[0], self.has_compute);
        let start_compute = || {
            self.has_compute
                .then(|| compute::start(&workstation))
                .transpose()
        };
        // A resumed site is updated under load.
        let is_running = lab.hosts()[0].has_address(VIRTUAL_ADDRESS)
            || lab.hosts()[1].has_address(VIRTUAL_ADDRESS);
        if !workstation.path("site.toml").exists() {
            say("quorate blueprint openstack");
            self.write_site(lab, &workstation, context.detection_ms)?;
        }
        let site = workstation.read("site.toml")?;
        if site.contains("[security]") {
            workstation.render_clients()?;
        }
        // An update may begin without TLS.
        let is_closed = site.contains("\ntls = true");
        let mut capture = (is_closed && !self.updates)
            .then(|| Capture::start(&workstation))
            .transpose()?;
        let (up_figures, second_up_changes) =
            match is_running && lab.hosts()[0].runs("nova-conductor") {
                false => up(context, &workstation)?,
                true if !self.updates => Default::default(),
                true => {
                    let load = Load::outside(&workstation, &lab.hosts()[0], false)?;
                    let served = |since| {
                        until("the clients", Duration::from_secs(180), 500, || {
                            Ok(load.served_since(since).is_ok())
                        })
                    };
                    served(Instant::now())?;
                    let (begun, mut seen) = (Instant::now(), BTreeMap::new());
                    let result = up(context, &workstation)?;
                    served(Instant::now())?;
                    load.add_seen(begun, &mut seen);
                    super::describe(&seen).iter().for_each(|line| say(line));
                    result
                }
            };
        if is_closed && capture.is_none() {
            capture = Some(Capture::start(&workstation)?);
        }
        // For `quorate reboot`.
        workstation.share_access(&lab.hosts()[2])?;
        let compute = start_compute()?;
        let mut scenario = OpenStackScenario {
            lab,
            judge: Judge::start(lab, program)?,
            cluster: Quorate::attach(lab, &HOSTS[..2])?,
            load: outside()?,
            inside: BTreeMap::new(),
            _compute: compute,
            workstation,
            missing_before: 0,
            servers_before: BTreeMap::new(),
            up_figures,
            second_up_changes,
            capture,
        };
        scenario.wait_served()?;
        say(
            "clients issue tokens, create keypairs, call the conductor, query the database and publish messages",
        );
        if self.has_compute {
            say("a compute host outside the cluster builds and deletes servers");
        }
        then(&mut scenario);
        Ok(())
    }
}
