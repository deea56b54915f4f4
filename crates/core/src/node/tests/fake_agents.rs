//! The harness's agents and power switches.

use super::*;

impl Cluster {
    pub(super) fn pending_mut(&mut self, name: &str, run: RunId) -> Option<&mut Pending> {
        self.pending
            .iter_mut()
            .find(|p| p.host == name && p.run == run)
    }

    pub(super) fn begin_run(&mut self, name: &str, run: RunId, call: AgentCall) {
        let host = &self.hosts[name];
        let key = format!("{} {}", call.resource, call.action);
        let takes = self.slow.get(&key).copied().unwrap_or(10);
        self.pending.push(Pending {
            due: self.now + takes,
            host: name.to_owned(),
            boot: host.boot,
            session: host.session,
            run,
            call,
        });
    }

    pub(super) fn end_runs(&mut self) {
        let now = self.now;
        let (due, rest): (Vec<Pending>, Vec<Pending>) = std::mem::take(&mut self.pending)
            .into_iter()
            .partition(|run| run.due <= now);
        self.pending = rest;
        for run in due {
            let host = &self.hosts[&run.host];
            if !host.is_powered || host.boot != run.boot {
                continue;
            }
            let rc = self.perform(&run);
            let outcome = if rc == CANNOT_RUN {
                Outcome::NotRun
            } else {
                Outcome::Exited(rc)
            };
            let result = AgentResult {
                outcome,
                exit_reason: String::new(),
                output: match rc {
                    1 => self.words.clone(),
                    _ => String::new(),
                },
                took_ms: 10,
                digests: None,
            };
            let host = &self.hosts[&run.host];
            if host.node.is_none() {
                let found = FoundRun {
                    run: run.run,
                    call: run.call,
                    result: Some(result),
                };
                self.missed.entry(run.host).or_default().push(found);
            } else if host.session == run.session {
                self.step(
                    &run.host,
                    Event::AgentDone {
                        run: run.run,
                        result,
                    },
                );
            }
        }
    }

    pub(super) fn perform(&mut self, run: &Pending) -> i32 {
        let call = &run.call;
        let place = format!("{} {} {}", call.resource, call.action, run.host);
        if call.action != "monitor" || call.interval_ms == 0 {
            self.say(&place);
        }
        if let Some(rc) = self.scripted.get_mut(&place).and_then(VecDeque::pop_front) {
            return rc;
        }
        if call.class == "stonith" {
            return self.switch(call);
        }
        let host = self.hosts.get_mut(&run.host).expect("known host");
        match call.action.as_str() {
            "start" | "migrate_from" => {
                host.active.insert(call.resource.clone());
                self.check_exclusive(&call.resource.clone());
                0
            }
            "stop" | "migrate_to" => {
                host.active.remove(&call.resource);
                0
            }
            "monitor" if host.active.contains(&call.resource) => 0,
            "monitor" => 7,
            _ => 0,
        }
    }

    pub(super) fn check_exclusive(&self, resource: &str) {
        let places: Vec<&String> = self
            .hosts
            .iter()
            .filter(|(_, host)| host.active.contains(resource))
            .map(|(name, _)| name)
            .collect();
        assert!(
            places.len() <= 1 || resource == CLONED,
            "{resource} is active on {places:?}"
        );
    }

    pub(super) fn switch(&mut self, call: &AgentCall) -> i32 {
        let target = call.target.clone().unwrap_or_default();
        if self.dead_bmcs.contains(&call.resource) {
            return 1;
        }
        let outlet = (call.resource.clone(), target.clone());
        match (call.action.as_str(), self.switches.get(&outlet)) {
            ("on" | "off", _) => drop(self.switches.insert(outlet, call.action == "on")),
            ("power-status", Some(true)) => return 0,
            ("power-status", Some(false)) if call.agent == "fence_apc" => return 2,
            _ => {}
        }
        if self.lying_bmcs.contains(&call.resource) {
            return if call.action == "power-status" { 2 } else { 0 };
        }
        match call.action.as_str() {
            "off" => {
                self.cut(&target);
                0
            }
            "on" => {
                if self.comes_back && !self.hosts[&target].is_powered {
                    self.power_on(&target);
                }
                0
            }
            "power-status" => {
                if self.hosts[&target].is_powered {
                    0
                } else {
                    2
                }
            }
            _ => 0,
        }
    }
}
