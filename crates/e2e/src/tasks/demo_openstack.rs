//! `cargo xtask demo --openstack`: from hosts with only sshd to Keystone and Nova, then faults under real clients.

use std::cell::RefCell;
use std::path::Path;
use std::time::Instant;

use quorate_lab::{Host, Lab, LabError};
use serde_json::{Value, json};

use crate::Workstation;
use crate::openstack::{Fault, Load, Scenario, WITH_DATA_DISK, attach_data_disk};
use crate::tasks::demo::{Played, play_all};

/// What the demo was asked for.
pub struct OpenStackDemo<'a> {
    /// The faults to inject.
    pub faults: Vec<Fault>,
    /// The cluster's detection time.
    pub detection_ms: u64,
    /// The prefix of a RabbitMQ that replaces Debian's.
    pub rabbitmq_in: Option<&'a str>,
    /// Prints a line of progress.
    pub say: &'a dyn Fn(&str),
}

/// What the demo measured beside the faults' results.
#[derive(Default)]
pub struct Extras {
    /// A line for each fault.
    pub remarks: Vec<String>,
    /// Keys to add to each fault in JSON.
    pub of_faults: Vec<Value>,
    /// Keys to add to the JSON report.
    pub of_run: Value,
}

impl OpenStackDemo<'_> {
    /// Sets the site up with `program`, and injects the faults.
    pub fn on_lab(&self, lab: &Lab, program: &Path) -> Result<(Played, Extras), LabError> {
        let say = self.say;
        let workstation = Workstation::open(lab, program)?;
        let hosts: Vec<&Host> = lab.hosts().iter().collect();
        attach_data_disk(hosts[WITH_DATA_DISK])?;
        say("quorate blueprint openstack");
        workstation.blueprint(&hosts[..2], Some(hosts[2]))?;
        workstation.fit_to_lab(self.detection_ms)?;
        if let Some(prefix) = self.rabbitmq_in {
            let table = format!("[rabbitmq]\ninstalled_in = {prefix:?}");
            workstation.edit("site.toml", "[rabbitmq]", &table)?;
        }
        say("quorate up site.toml");
        let begun = Instant::now();
        let status = workstation.up(&[]).stdout(std::io::stderr()).status();
        if !status.is_ok_and(|status| status.success()) {
            let what = "`quorate up` failed".to_owned();
            return Err(LabError::Client { what });
        }
        let up_s = begun.elapsed().as_secs_f64();
        let changes = workstation.changes(&[])?;
        let second_up_s = begun.elapsed().as_secs_f64() - up_s;
        say(&format!(
            "up took {up_s:.0} s; a second run took {second_up_s:.1} s and made {} changes",
            changes.len()
        ));
        let scenario = Scenario::start(lab, Load::start(lab, &workstation)?)?;
        say("clients issue tokens, create keypairs, call the conductor and publish messages");
        let extras = RefCell::new(Extras::default());
        let faults = &self.faults;
        let mut played = play_all(lab, faults, Fault::title, say, |fault, progress| {
            let (result, outages) = scenario.run(fault, progress)?;
            let parts = outages
                .iter()
                .map(|(probe, seconds)| format!("{probe} {seconds:.1} s"));
            let remark = format!("longest gaps: {}", Vec::from_iter(parts).join(", "));
            progress(&remark);
            let mut extras = extras.borrow_mut();
            extras.remarks.push(remark);
            extras.of_faults.push(json!({ "outages_s": outages }));
            Ok(result)
        });
        played.rows = scenario.load.successes("keypairs") + scenario.load.successes("messages");
        if !changes.is_empty() {
            let what = format!("the second `quorate up` made changes: {changes:?}");
            played.stuck.get_or_insert(LabError::Client { what });
        }
        let of_run = json!({"up_s": up_s, "second_up_s": second_up_s, "second_up_changes": changes.len(), "acknowledged": played.rows});
        Ok((
            played,
            Extras {
                of_run,
                ..extras.into_inner()
            },
        ))
    }
}

impl Extras {
    /// Adds its keys to a demo's JSON report.
    pub fn extend(&self, report: &mut Value) {
        let add = |target: &mut Value, extra: &Value| {
            for (key, value) in extra.as_object().into_iter().flatten() {
                target[key] = value.clone();
            }
        };
        add(report, &self.of_run);
        for (index, extra) in self.of_faults.iter().enumerate() {
            add(&mut report["faults"][index], extra);
        }
    }
}
