//! Performs the steps of a case.

use std::time::Duration;

use quorate_lab::{Host, LabError};

use super::roles::{at, status};
use super::{Done, Round, Scenario, credentials, update};
use crate::case::{Script, Step};
use crate::script::{self, Library};
use crate::wait::{causes, failure, insist};

/// After this time a command for `any` host is tried on the next one.
const ANSWER_MAX: Duration = Duration::from_secs(15);

impl Round<'_> {
    pub(super) fn perform(&mut self, scenario: &mut dyn Scenario, script: &Script) -> Done {
        script.0.iter().try_for_each(|line| {
            self.say(&format!("{:5.1} s  {}", self.mark.elapsed_s(), line.text));
            let done = match &line.step {
                Step::Setup(name) => {
                    (scenario.enter(name, self.progress)).and_then(|()| self.find_active(scenario))
                }
                step => self.step(scenario, step),
            };
            done.map_err(|error| failure(format!("step `{}`: {}", line.text, causes(&error))))
        })
    }

    /// Ends all faults, and boots the hosts.
    pub(super) fn repair(&mut self, scenario: &dyn Scenario) -> Done {
        scenario.lab().heal()?;
        while let Some((host, fault)) = self.in_force.pop() {
            fault.repair(&host)?;
        }
        scenario.judge().use_short_sessions(false);
        scenario.lab().boot()
    }

    /// Does it on each host, or on `any` until it succeeds on one. With `repeats`, it is tried until it succeeds.
    fn on(
        &mut self,
        scenario: &dyn Scenario,
        list: &str,
        repeats: bool,
        mut act: impl FnMut(&Host) -> Done,
    ) -> Done {
        let pace = scenario.pace();
        if list == "any" {
            return insist(pace.patience, pace.pause_ms, || {
                let none = Err(failure("no host runs"));
                (scenario.cluster().live().into_iter())
                    .fold(none, |done, host| done.or_else(|_| act(host)))
            });
        }
        let patience = if repeats {
            pace.patience
        } else {
            Duration::ZERO
        };
        (self.hosts(scenario, list)?.iter())
            .try_for_each(|host| insist(patience, pace.pause_ms, || act(host)))
    }

    /// Returns the output on the last host.
    fn command(
        &mut self,
        scenario: &dyn Scenario,
        list: &str,
        line: &str,
        repeats: bool,
    ) -> Result<String, LabError> {
        let (variables, mut output) = (self.environment(scenario, line)?, String::new());
        if list == "workstation" {
            let patience = if repeats {
                scenario.pace().patience
            } else {
                Duration::ZERO
            };
            insist(patience, 500, || {
                scenario
                    .workstation()?
                    .shell(line, &variables)
                    .map(|text| output = text)
            })?;
            return Ok(output.trim().to_owned());
        }
        let limit = if list == "any" {
            ANSWER_MAX
        } else {
            scenario.pace().patience
        };
        self.on(scenario, list, repeats, |host| {
            script::run(host, Library::Checks, line, &variables, limit).map(|text| output = text)
        })?;
        Ok(output.trim().to_owned())
    }

    fn step(&mut self, scenario: &dyn Scenario, step: &Step) -> Done {
        let cluster = scenario.cluster();
        match step {
            Step::Inject(list, fault) if list == "any" => {
                self.on(scenario, list, true, |host| fault.inject(host))?;
            }
            Step::Inject(list, fault) => {
                let hosts = self.hosts(scenario, list)?;
                fault.inject_all(&hosts)?;
                self.in_force
                    .extend(hosts.into_iter().map(|host| (host, fault.clone())));
            }
            Step::Repair { hosts: None, .. } => self.repair(scenario)?,
            Step::Repair {
                hosts: Some(list),
                fault: name,
            } => {
                let hosts = self.hosts(scenario, list)?;
                let ended = Vec::from_iter(self.in_force.extract_if(.., |(host, fault)| {
                    hosts.iter().any(|it| it.name() == host.name())
                        && name.as_ref().is_none_or(|it| it == fault.name())
                }));
                if ended.is_empty() {
                    return Err(failure("no such fault is in force"));
                }
                ended
                    .iter()
                    .rev()
                    .try_for_each(|(host, fault)| fault.repair(host))?;
            }
            Step::Command {
                hosts,
                line,
                variable,
            } => {
                let output = self.command(scenario, hosts, line, false)?;
                output
                    .lines()
                    .for_each(|line| self.say(&format!("         | {line}")));
                self.variables
                    .extend(variable.clone().map(|name| (name, output)));
            }
            Step::Until(list, line) => drop(self.command(scenario, list, line, true)?),
            Step::Reports {
                hosts,
                code,
                subject,
            } => {
                let subject = self.name(scenario, subject)?;
                self.on(scenario, hosts, true, |host| {
                    let problems = status(host)["blocked"].take();
                    let is_it = |problem: &serde_json::Value| {
                        problem["code"] == **code
                            && problem["what"]
                                .as_str()
                                .is_some_and(|it| it.ends_with(&subject))
                    };
                    let is_there = problems.as_array().is_some_and(|all| all.iter().any(is_it));
                    is_there
                        .then_some(())
                        .ok_or_else(|| failure(format!("its problems are {problems}")))
                })?;
            }
            Step::Shows { hosts, path, value } => {
                let mut keys = Vec::from_iter(path.split('.').map(str::to_owned));
                if let [list, node, ..] = &mut keys[..]
                    && list == "nodes"
                {
                    *node = self.name(scenario, node)?;
                }
                let wanted = self.name(scenario, value)?;
                self.on(scenario, hosts, true, |host| {
                    let found = at(&status(host), &keys)
                        .map(ToString::to_string)
                        .unwrap_or_default();
                    (found.trim_matches('"') == wanted)
                        .then_some(())
                        .ok_or_else(|| failure(format!("it is `{found}`")))
                })?;
            }
            Step::Reboots(list) => {
                let mark = self.mark;
                self.on(scenario, list, true, |host| {
                    mark.has_ended(host)
                        .then_some(())
                        .ok_or_else(|| failure("the host still runs"))
                })?;
            }
            Step::Served => scenario.wait_served()?,
            Step::Settled => scenario.settle()?,
            Step::Wait(time) => std::thread::sleep(*time),
            Step::WaitUntil(time) => {
                std::thread::sleep(time.saturating_sub(self.mark.mono.elapsed()));
            }
            Step::Standby(list) => self.on(scenario, list, false, |host| cluster.standby(host))?,
            Step::Online(list) => self.on(scenario, list, false, |host| cluster.online(host))?,
            Step::StopAll => cluster.stop_all(true)?,
            Step::StartAll => cluster.stop_all(false)?,
            Step::Reconfigure(list) => self.on(scenario, list, false, |host| {
                cluster.quorate()?.reconfigure(host)
            })?,
            Step::Join(list) => {
                self.on(scenario, list, false, |host| cluster.quorate()?.admit(host))?;
            }
            Step::Replace(list) => self.on(scenario, list, false, |host| {
                cluster.quorate()?.replace(host)
            })?,
            Step::Upgrade => cluster.quorate()?.change_version()?,
            // With Debian's agents, no single server is the writer.
            Step::Gather if scenario.workstation().is_err() => {}
            Step::Gather => {
                self.active
                    .run(["quorate", "galera", "switchover", self.active.name()])?;
                scenario.wait_served()?;
            }
            Step::ShortSessions => {
                scenario.judge().use_short_sessions(true);
                scenario.wait_served()?;
            }
            Step::Edit { old, new } => scenario.workstation()?.edit("site.toml", old, new)?,
            Step::UpChanges(count) => {
                let changes = scenario.workstation()?.changes(&["--yes"])?;
                if changes.len() != *count {
                    return Err(failure(format!("it made these changes: {changes:?}")));
                }
            }
            Step::UpSays(text) => {
                let output = quorate_lab::run::output(&mut scenario.workstation()?.up(&["--yes"]))?;
                let said =
                    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
                if !output.status.success() || !said.contains(text) {
                    return Err(failure(format!("it ended with {}:\n{said}", output.status)));
                }
            }
            Step::Copy { from, to } => {
                let mut copy = quorate_lab::run::command(["cp", "-aT"]);
                for (role, path) in [from, to] {
                    copy.arg(self.hosts(scenario, role)?[0].path(path)?);
                }
                quorate_lab::run::run(&mut copy)?;
            }
            Step::Package(list, name) => self.on(scenario, list, false, |host| {
                scenario.workstation()?.install(host, &[name])
            })?,
            Step::Install(application) => scenario.judge().install(*application)?,
            Step::UpdatePackages => {
                update::update_packages(scenario.lab(), scenario.workstation()?)?;
            }
            Step::RenewCertificates => credentials::renew(scenario)?,
            Step::RotateCa => credentials::rotate(scenario)?,
            Step::Setup(_) => unreachable!("`perform` does this"),
        }
        Ok(())
    }
}
