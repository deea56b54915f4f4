//! Decides whether a restore in place may run, and its steps.
//!
//! Constraints keep the servers stopped while the files are replaced. After an interruption they stay, so no server starts on either
//! the old or the new data until the restore is repeated.

use quorate_client::error::{Error, ErrorCode, Result};

use crate::database::steps::{Goal, Hold, Stage, Step, stop};

const ALL_HOLDS: &[Hold] = &[Hold::Writer, Hold::Others, Hold::Own];

/// What is known before the first step.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    pub resource: String,
    pub has_quorum: bool,
    /// Otherwise it is a single server on shared disks.
    pub is_galera: bool,
    /// It is configured to be stopped. An unfinished restore leaves a single server so.
    pub is_disabled: bool,
    pub own: Server,
    pub others: Vec<Server>,
}

#[derive(Debug, Clone, Default)]
pub struct Server {
    pub name: String,
    pub is_managed: bool,
    /// It is a server, and not in standby.
    pub is_available: bool,
    pub is_serving: bool,
    /// An unfinished restore on another host keeps it stopped.
    pub is_held: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// Fails if another stopped server has later transactions, because only this one's files are kept aside.
    RequireNewest,
    /// Fails if a server runs outside the cluster, or the data directory of a single server is not mounted.
    RequireIdleFiles,
    /// Moves the present files aside, and the restored ones into their place.
    Install,
    /// Lets this server found a new Galera cluster. The others' files are then foreign, and are replaced.
    AllowBootstrap,
    /// Fails unless the new cluster has a new state UUID.
    AwaitBootstrap,
    StopSingle,
    StartSingle,
    AwaitSingle,
}

pub fn refused(reason: impl Into<String>, help: impl Into<String>) -> Error {
    Error::new(ErrorCode::Refused, reason, help)
}

pub fn lacks_present_data(node: &str, other: &str) -> Error {
    let reason = format!(
        "{other} has newer data than {node}, and only the data of {node} would be kept aside"
    );
    refused(reason, format!("run the restore on {other}"))
}

fn require_possible(facts: &Facts) -> Result<()> {
    let (resource, own) = (&facts.resource, &facts.own);
    let unmanaged = facts
        .others
        .iter()
        .chain([own])
        .find(|server| !server.is_managed);
    let serving = facts.others.iter().find(|server| server.is_serving);
    Err(if !facts.has_quorum {
        let help = "`quorate status` shows how to restore quorum; --into works without a cluster";
        Error::new(
            ErrorCode::NoQuorum,
            "a restore in place requires quorum",
            help,
        )
    } else if let Some(Server { name, .. }) = unmanaged {
        let help = "end the maintenance, so that the cluster can stop it";
        refused(format!("{resource} is in maintenance on {name}"), help)
    } else if own.is_held {
        let help = "run the restore again on the server that the constraint database-restore-others does not name";
        refused("a restore on another server has not finished", help)
    } else if !own.is_available {
        let reason = format!("{} is in standby, or is not a Galera server", own.name);
        refused(reason, "run the restore on another server")
    } else if facts.is_disabled && facts.is_galera {
        let help = format!("run `quorate start {resource}` first");
        refused(format!("{resource} is configured to be stopped"), help)
    } else if let Some(other) = serving.filter(|_| !own.is_serving) {
        lacks_present_data(&own.name, &other.name)
    } else {
        return Ok(());
    })
}

/// The first stage stops the database and changes no data. The second replaces the files, and starts it.
pub fn plan(facts: &Facts) -> Result<[Stage<Work>; 2]> {
    require_possible(facts)?;
    let work = |all: &[Work]| Vec::from_iter(all.iter().copied().map(Step::Work));
    let stages = |stop, undo, replace| {
        [(stop, undo), (replace, Vec::new())].map(|(steps, on_failure)| Stage { steps, on_failure })
    };
    if !facts.is_galera {
        let stop = work(&[Work::StopSingle, Work::RequireIdleFiles]);
        let replace = work(&[Work::Install, Work::StartSingle, Work::AwaitSingle]);
        let undo = (!facts.is_disabled).then_some(Step::Work(Work::StartSingle));
        return Ok(stages(stop, Vec::from_iter(undo), replace));
    }
    // An earlier attempt may have moved the files. So they cannot be compared, and no server may start on them.
    let is_repeated = facts.others.iter().any(|server| server.is_held);
    let compare = (!is_repeated).then_some(Step::Work(Work::RequireNewest));
    // Stopped servers are compared before any constraint makes the next attempt a repeated one.
    let mut steps = Vec::from_iter(compare.clone().filter(|_| !facts.own.is_serving));
    // The writer stops first and this server last, so this server's files have every transaction.
    steps.extend(ALL_HOLDS.iter().copied().flat_map(stop));
    steps.push(Step::Await(Goal::Stopped(Hold::Archiver)));
    steps.extend(compare.into_iter().chain(work(&[Work::RequireIdleFiles])));
    let undo = Vec::from_iter((!is_repeated).then_some(Step::Release(ALL_HOLDS)));
    let replace = vec![
        Step::Work(Work::Install),
        Step::Work(Work::AllowBootstrap),
        Step::Release(&[Hold::Own]),
        Step::Work(Work::AwaitBootstrap),
        Step::Release(ALL_HOLDS),
        Step::Await(Goal::WriterChosen),
    ];
    Ok(stages(steps, undo, replace))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::model::{Fault, Model, failure};

    #[derive(Debug, Clone, Copy, PartialEq)]
    enum Files {
        Former,
        Mixed,
        Restored,
        Bootstrapped,
    }

    #[derive(Debug, Clone)]
    struct Site {
        cluster: Model,
        is_galera: bool,
        files: Files,
        /// All servers were down at the start, and another one has later transactions.
        is_behind: bool,
    }

    impl Site {
        fn new(is_galera: bool, is_behind: bool) -> Self {
            Self {
                cluster: Model::default(),
                is_galera,
                files: Files::Former,
                is_behind,
            }
        }

        fn facts(&self) -> Facts {
            let server = |hold| Server {
                is_managed: true,
                is_available: true,
                is_serving: !self.is_behind && !self.cluster.stopped.contains(&hold),
                is_held: hold == Hold::Others && self.cluster.placed.contains(&hold),
                ..Server::default()
            };
            let others = Vec::from_iter(self.is_galera.then(|| server(Hold::Others)));
            Facts {
                has_quorum: true,
                is_disabled: !self.is_galera && self.cluster.placed.contains(&Hold::Own),
                is_galera: self.is_galera,
                own: server(Hold::Own),
                others,
                ..Facts::default()
            }
        }

        fn restore(&mut self, fault: Fault) -> bool {
            let stages = plan(&self.facts()).unwrap();
            fault.run(&stages, |step, is_complete| {
                let result = self.perform(step, is_complete);
                let is_held = |hold| self.cluster.placed.contains(&hold);
                assert!(
                    self.files != Files::Mixed || is_held(Hold::Own),
                    "a server may start on mixed files: {self:?}"
                );
                let is_replaced = matches!(self.files, Files::Mixed | Files::Restored);
                assert!(
                    !(self.is_galera && is_replaced) || is_held(Hold::Others),
                    "the former data may be served: {self:?}"
                );
                result
            })
        }

        fn perform(&mut self, step: &Step<Work>, is_complete: bool) -> Result<()> {
            match self.cluster.perform(step, is_complete) {
                Some(Work::RequireNewest) if self.is_behind => return Err(failure()),
                Some(Work::Install) => {
                    assert!(
                        !self.is_behind,
                        "the latest transactions are not kept aside"
                    );
                    let servers = if self.is_galera {
                        ALL_HOLDS
                    } else {
                        &[Hold::Own]
                    };
                    assert!(
                        servers
                            .iter()
                            .all(|hold| self.cluster.stopped.contains(hold))
                    );
                    self.files = if is_complete {
                        Files::Restored
                    } else {
                        Files::Mixed
                    };
                }
                Some(Work::AwaitBootstrap) if is_complete => {
                    assert!(
                        self.files == Files::Restored && !self.cluster.placed.contains(&Hold::Own)
                    );
                    self.files = Files::Bootstrapped;
                }
                Some(Work::StopSingle) => stop::<Work>(Hold::Own)
                    .iter()
                    .for_each(|step| _ = self.cluster.perform(step, is_complete)),
                Some(Work::StartSingle) => {
                    self.cluster
                        .perform(&Step::<Work>::Release(&[Hold::Own]), true);
                }
                _ => {}
            }
            Ok(())
        }
    }

    #[test]
    fn after_faults_at_any_steps_of_two_attempts_the_third_finishes() {
        for (is_galera, end) in [(true, Files::Bootstrapped), (false, Files::Restored)] {
            for (first, second) in
                Fault::all().flat_map(|first| Fault::all().map(move |second| (first, second)))
            {
                let mut site = Site::new(is_galera, false);
                assert!(site.restore(first) || site.restore(second) || site.restore(Fault::None));
                assert_eq!((site.files, site.cluster.placed.len()), (end, 0));
            }
        }
    }

    #[test]
    fn a_failure_before_the_files_change_lets_the_database_start_again() {
        let steps = plan(&Site::new(true, false).facts()).unwrap()[0]
            .steps
            .len();
        for position in 0..steps {
            let mut site = Site::new(true, false);
            assert!(!site.restore(Fault::Fails(position)));
            assert_eq!((site.files, site.cluster.placed.len()), (Files::Former, 0));
        }
    }

    #[test]
    fn a_server_that_is_behind_is_refused_even_after_an_interruption() {
        for fault in Fault::all() {
            let mut site = Site::new(true, true);
            assert!(!site.restore(fault) && !site.restore(Fault::None));
        }
    }

    #[test]
    fn it_is_refused_where_the_cluster_could_not_stop_or_start_this_server() {
        let changes: [fn(&mut Facts); 6] = [
            |facts| facts.has_quorum = false,
            |facts| facts.is_disabled = true,
            |facts| facts.others[0].is_managed = false,
            |facts| facts.own.is_held = true,
            |facts| facts.own.is_available = false,
            |facts| facts.own.is_serving = false,
        ];
        for change in changes {
            let mut facts = Site::new(true, false).facts();
            change(&mut facts);
            assert!(plan(&facts).is_err(), "{facts:?}");
        }
    }
}
