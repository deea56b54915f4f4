//! What the threads share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_client::context::Context;
use quorate_core::api::service::{Condition, ConditionKind, Figure, Finding};
use quorate_probe::settings::Settings;

use crate::cluster::View;

/// A task that has failed is tried again after this time.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// What a task has found, or why it has failed.
pub type Found = Result<Vec<Condition>, String>;

/// Where a service is probed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Instance,
    Address,
    /// At this host's entrance.
    Entrance(&'static str),
}

pub struct Board {
    pub settings: Settings,
    pub context: Context,
    notes: Mutex<Notes>,
}

#[derive(Default)]
pub struct Notes {
    /// `None` until the daemon has answered.
    pub view: Option<Arc<View>>,
    pub findings: BTreeMap<(&'static str, Place), Finding>,
    /// By task.
    pub conditions: BTreeMap<&'static str, Vec<Condition>>,
    /// By service: its own list of members.
    pub members: BTreeMap<&'static str, Vec<String>>,
    /// By service, and those of all disks together.
    pub figures: BTreeMap<&'static str, Vec<Figure>>,
    /// `None` if this host has no service address.
    pub network: Option<quorate_core::api::network::NetworkReport>,
    /// What was measured of this host's database server.
    pub database: Option<Box<quorate_core::api::database::DatabaseReport>>,
    /// The link to the second site.
    pub second_site: Option<&'static quorate_standby::Site>,
    /// This host's HAProxy has a server for the database's clients.
    pub reaches_writer: bool,
    pub threads: Vec<(&'static str, JoinHandle<()>)>,
}

impl Notes {
    /// A finding ends with its instance: a restart can fit between two probes. `resources` has each service with its resource.
    pub fn replace_view<'s>(
        &mut self,
        view: View,
        resources: impl Iterator<Item = (&'s str, &'s str)>,
    ) {
        for (service, resource) in resources {
            let before = self
                .view
                .as_ref()
                .and_then(|it| it.started_wall_ms(resource));
            if before != view.started_wall_ms(resource) {
                self.findings
                    .retain(|key, _| *key != (service, Place::Instance));
            }
        }
        self.view = Some(Arc::new(view));
    }

    pub fn has_link(&self) -> bool {
        self.conditions
            .values()
            .flatten()
            .all(|it| it.kind != ConditionKind::LinkDown)
    }
}

pub fn condition(kind: ConditionKind, subject: &str, detail: &str) -> Condition {
    Condition {
        kind,
        subject: subject.to_owned(),
        detail: crate::decide::finding::one_line(detail),
    }
}

impl Board {
    pub fn new(settings: Settings, context: Context) -> Self {
        Self {
            settings,
            context,
            notes: Mutex::default(),
        }
    }

    pub fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn view(&self) -> Option<Arc<View>> {
        self.notes().view.clone()
    }

    /// `work` must never return.
    pub fn spawn(&self, name: &'static str, work: impl FnOnce() + Send + 'static) {
        let thread = (std::thread::Builder::new().name(name.to_owned()))
            .spawn(work)
            .expect("the system can start a thread");
        self.notes().threads.push((name, thread));
    }

    /// Repeats `work`. What it returns is part of the report until it returns again.
    pub fn task(
        &'static self,
        name: &'static str,
        period: Duration,
        mut work: impl FnMut() -> Found + Send + 'static,
    ) {
        self.spawn(name, move || {
            loop {
                let found = work();
                let pause = if found.is_ok() { period } else { RETRY_AFTER };
                let conditions = found.clone().unwrap_or_else(|error| {
                    vec![condition(ConditionKind::TaskFailed, name, &error)]
                });
                let before = self.notes().conditions.insert(name, conditions.clone());
                if let Err(error) = found
                    && before != Some(conditions)
                {
                    eprintln!("The task `{name}` has failed: {error}.");
                }
                std::thread::sleep(pause);
            }
        });
    }

    /// Starts `work` again whenever it fails. The failure is part of the report until then.
    pub fn service(
        &'static self,
        name: &'static str,
        mut work: impl FnMut() -> Result<(), String> + Send + 'static,
    ) {
        self.task(name, RETRY_AFTER, move || {
            self.notes().conditions.remove(name);
            work().map(|()| Vec::new())
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restarted_instance_does_not_inherit_the_last_answer() {
        let started_at = |notes: &mut Notes, wall_ms| {
            let (mut state, mut local) = quorate_fixtures::cluster();
            local.name = "n1".into();
            let resources = &mut state.nodes.get_mut("n1").unwrap().resources;
            let record = resources.get_mut("db-mysql-p").unwrap();
            record
                .operations
                .values_mut()
                .for_each(|it| it.changed_wall_ms = wall_ms);
            notes.replace_view(
                View { state, local },
                [("database", "db-mysql-p")].into_iter(),
            );
            Vec::from_iter(notes.findings.keys().map(|it| it.1))
        };
        let (mut notes, both) = (Notes::default(), [Place::Instance, Place::Address]);
        started_at(&mut notes, 1000);
        notes.findings = both.map(|it| (("database", it), Finding::default())).into();
        assert_eq!(started_at(&mut notes, 1000), both);
        assert_eq!(started_at(&mut notes, 3000), [Place::Address]);
    }
}
