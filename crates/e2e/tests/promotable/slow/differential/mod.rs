//! The same scripted scenarios on Quorate and on Pacemaker: an agent must see the same calls, in the same order, with the same
//! notification variables. `QUORATE_SCENARIO` selects scenarios by a part of their name.

mod scenarios;
mod transcript;

use quorate_e2e::Fault;
use quorate_e2e::cluster::{Peer, Quorate};
use quorate_lab::{Host, Lab};

use super::{DETECTION_MS, NODES, fencing, lab, wait_for};
use scenarios::{Scenario, Step};
use transcript::{Call, transcript};

const AGENT: &str = "/usr/lib/ocf/resource.d/test/logger";

const RESOURCES: &str = "\
node n1 attributes master-db=100
node n2 attributes master-db=50
node n3 attributes master-db=5
primitive db ocf:test:logger op monitor interval=3s timeout=60s role=Unpromoted op monitor interval=2s timeout=60s role=Promoted
clone c db meta promotable=true notify=true
primitive app ocf:test:logger
colocation app-with-primary inf: app c:Promoted
order app-after-promotion Mandatory: c:promote app:start
rsc_defaults resource-stickiness=100
op_defaults timeout=60s
";

/// One of the two clusters, and the calls that were collected from its hosts.
struct Subject<'a> {
    lab: &'a Lab,
    /// What comes before the name of one of Pacemaker's tools.
    tools: &'a str,
    calls: Vec<Call>,
}

impl<'a> Subject<'a> {
    fn host(&self, name: &str) -> &'a Host {
        self.lab.host(name).expect("one of the nodes")
    }

    fn live(&self) -> impl Iterator<Item = &'a Host> + use<'a> {
        let hosts = self.lab.hosts().iter();
        hosts.filter(|host| host.init().is_some())
    }

    /// Runs a tool on n2, which never loses its power.
    fn tool(&self, command: &str) -> Result<(), String> {
        let command = format!("{} {command}", self.tools);
        let result = self.host("n2").shell(&command);
        result.map(drop).map_err(|error| error.to_string())
    }

    fn attribute(&self, node: &str, name: &str, value: &str) -> Result<(), String> {
        wait_for(|| {
            self.tool(&format!(
                "crm_attribute -N {node} -l forever -n {name} --update={value}"
            ))
        })
    }

    /// Takes the new calls from the hosts' logs; returns whether there were any.
    fn collect(&mut self) -> bool {
        let known = self.calls.len();
        for host in self.live() {
            let log = host.shell("cd /run/logger && mv calls taken && cat taken");
            let log = log.unwrap_or_default();
            let calls = log.lines().map(|line| Call::parse(host.name(), line));
            self.calls.extend(calls);
        }
        self.calls.len() > known
    }

    /// The roles as the agent has them; `!` for a node on which a script has not run yet.
    fn roles(&self) -> String {
        let role = |host: &Host| {
            let files = "cd /run/logger; ls db.* | grep -vx db.role; cat db.role; true";
            match host.shell(files).unwrap_or_default().trim() {
                "" => '-',
                "promoted" => 'P',
                "started" => 'u',
                _ => '!',
            }
        };
        self.lab.hosts().iter().map(role).collect()
    }

    /// The roles are as expected, the cluster manager has nothing to do, and the agent was not called meanwhile.
    fn is_idle(&mut self, expected: &str) -> Result<(), String> {
        self.collect();
        let roles = self.roles();
        if roles != expected {
            return Err(format!("the roles are {roles}, not {expected}"));
        }
        let mut down = self.lab.hosts().iter().filter(|host| host.init().is_none());
        if let Some(host) = down.find(|host| self.is_listed_with_instance(host)) {
            return Err(format!("{} is not fenced yet", host.name()));
        }
        self.tool("crm_resource --wait --timeout=60s")?;
        std::thread::sleep(std::time::Duration::from_secs(2));
        match self.collect() || self.roles() != expected {
            true => Err("the agent is still being called".to_owned()),
            false => Ok(()),
        }
    }

    fn is_listed_with_instance(&self, host: &Host) -> bool {
        let command = format!("{} crm_resource --resource c --locate", self.tools);
        let places = self.host("n2").shell(&command);
        places.map_or(true, |places| places.contains(host.name()))
    }

    fn perform(&mut self, step: Step) -> Result<(), String> {
        let text = |error: quorate_lab::LabError| error.to_string();
        match step {
            Step::Script(node, call, script) => {
                let host = self.host(node);
                host.write("/run/logger/new", script).map_err(text)?;
                let command = format!("mv /run/logger/new /run/logger/db.{call}");
                host.shell(&command).map(drop).map_err(text)
            }
            Step::Score(node, score) => self.attribute(node, "master-db", score),
            Step::Meta(name, value) => {
                self.tool(&format!("crm_resource -r c --meta -p {name} -v {value}"))
            }
            Step::Standby(node) => self.attribute(node, "standby", "on"),
            Step::Online(node) => self.attribute(node, "standby", "off"),
            Step::Cleanup => self.tool("crm_resource --cleanup"),
            Step::PowerOff(node) => {
                self.collect();
                Fault::PowerOff.inject(self.host(node)).map_err(text)
            }
            Step::PowerOn(node) => {
                let host = self.host(node);
                host.power_on()
                    .and_then(|()| host.wait_ready())
                    .map_err(text)
            }
            Step::Called(action) => wait_for(|| {
                self.collect();
                let is_called = self.calls.iter().any(|call| call.action == action);
                is_called.then_some(()).ok_or(format!("no {action} yet"))
            }),
            Step::Await(roles) => wait_for(|| self.is_idle(roles)),
        }
    }

    /// Back to the state in which every scenario begins.
    fn reset(&mut self) -> Result<(), String> {
        self.lab.boot().map_err(|error| error.to_string())?;
        for host in self.live() {
            let scripts = "find /run/logger -name 'db.*' ! -name db.role -delete; true";
            host.shell(scripts).map_err(|error| error.to_string())?;
        }
        // The first score overcomes the stickiness of whichever instance is promoted.
        for (node, score) in NODES.into_iter().zip(["10000", "50", "5"]) {
            self.perform(Step::Score(node, score))?;
            self.perform(Step::Online(node))?;
        }
        for step in [
            Step::Meta("target-role", "Started"),
            Step::Cleanup,
            Step::Await("Puu"),
            Step::Score("n1", "100"),
        ] {
            self.perform(step)?;
        }
        Ok(())
    }

    fn play(&mut self, scenario: &Scenario) -> Result<Vec<String>, String> {
        self.reset()?;
        for step in scenario.prepare {
            self.perform(*step)?;
        }
        self.calls.clear();
        let played = scenario.steps.iter().try_for_each(|it| self.perform(*it));
        let mut calls = std::mem::take(&mut self.calls);
        calls.sort_by_key(|call| call.began);
        (scenario.except)(&mut calls);
        let lines = transcript(calls);
        match played {
            Ok(()) if lines.is_empty() => Err("the agent was never called".to_owned()),
            Ok(()) => Ok(lines),
            Err(error) => Err(format!("{error}\n{}", lines.join("\n"))),
        }
    }
}

/// Installs the agent; returns the configuration.
fn prepare(lab: &Lab) -> String {
    for host in lab.hosts() {
        host.shell("mkdir -p /usr/lib/ocf/resource.d/test").unwrap();
        host.write(AGENT, include_str!("agent.sh")).unwrap();
        host.run(["chmod", "755", AGENT]).unwrap();
    }
    // The delay leaves time to bring a node online during a fencing.
    format!("{RESOURCES}{}", fencing(lab, "pcmk_delay_base=8s"))
}

#[test]
fn operator_commands_and_scores() {
    compare("promotable-a", scenarios::OPERATOR_AND_SCORES);
}

#[test]
fn failed_operations() {
    compare("promotable-b", scenarios::FAILURES);
}

#[test]
fn fenced_and_returning_nodes() {
    compare("promotable-c", scenarios::FENCING);
}

fn compare(name: &str, scenarios: &[Scenario]) {
    let needed = [
        "/usr/sbin/pacemakerd",
        "/usr/sbin/corosync",
        "/usr/sbin/crm",
    ];
    let Some(ours) = lab(name, &needed) else {
        return;
    };
    let theirs = lab(&format!("{name}-peer"), &needed).expect("a second lab");
    Quorate::form(&ours, &NODES, DETECTION_MS, &prepare(&ours)).unwrap();
    Peer::form(&theirs, &NODES, DETECTION_MS, &prepare(&theirs)).unwrap();
    let [mut quorate, mut pacemaker] =
        [(&ours, "quorate tool"), (&theirs, "")].map(|(lab, tools)| Subject {
            lab,
            tools,
            calls: Vec::new(),
        });
    for host in ours.hosts().iter().chain(theirs.hosts()) {
        host.run(["sync"]).unwrap();
    }

    let wanted = std::env::var("QUORATE_SCENARIO").unwrap_or_default();
    let is_wanted = |it: &&Scenario| wanted.split(',').any(|part| it.name.contains(part));
    let mut different = Vec::new();
    for scenario in scenarios.iter().filter(is_wanted) {
        let (ours, theirs) = std::thread::scope(|scope| {
            let theirs = scope.spawn(|| pacemaker.play(scenario));
            (quorate.play(scenario), theirs.join().expect("no panic"))
        });
        if ours.is_ok() && ours == theirs {
            eprintln!("same: {}", scenario.name);
            continue;
        }
        different.push(scenario.name);
        for (manager, result) in [("Quorate", ours), ("Pacemaker", theirs)] {
            let text = result.map_or_else(|error| format!("ERROR: {error}"), |it| it.join("\n"));
            eprintln!("DIFFERENT: {}, under {manager}:\n{text}", scenario.name);
        }
    }
    assert!(different.is_empty(), "{different:?}");
}
