//! RabbitMQ under a publisher with confirms.
//!
//! A result's rows are messages. It also has these figures, with times in seconds from the fault:
//! - `promoted_s`: another (or the same) broker was promoted, if one was.
//! - `whole_s`: all brokers were one cluster again.
//! - `confirmed`: the number of messages confirmed since the run began.
//! - `lost_between_s`: when the first and the last of the lost messages had been confirmed.

mod plan;

use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError, Link};
use serde_json::{Map, Value, json};

use self::plan::Hits;
pub(crate) use self::plan::{FAULTS, RabbitmqPlan};
use crate::cluster::{Cluster, wait_settled};
use crate::driver::{
    Aim, Expectation, Expected, Mark, Phases, Progress, Round, Scenario, Step, fenced, figures,
};
use crate::fault::Fault;
use crate::publisher::Publisher;
use crate::rabbitmq::{self, Agent, Setup};
use crate::wait::failure;

/// How long until all brokers may be one cluster again: a minute or two, ten times that on a machine with twenty builds.
const WHOLE_MAX: Duration = Duration::from_secs(900);
/// How long a network stays cut: longer than brokers take to notice.
const CUT: Duration = Duration::from_secs(80);
/// Gaps up to this length are the publisher's and the disks' own rhythm.
const GAP_MAX: Duration = Duration::from_millis(900);
/// So long without a longer gap, the publisher is served.
const STEADY: Duration = Duration::from_secs(3);
/// Seconds of a broker's life in which `rabbitmq-server-ha` ignores an order to restart, and some more.
const GROWN_UP_S: f64 = 200.0;
/// The agent has the promotion move with the scores that its monitors set, every half a minute: so long after a loss that is over.
const AFTERMATH: Duration = Duration::from_secs(40);
/// Between two looks at the cluster.
const LOOK: Duration = Duration::from_millis(400);

/// Brokers under a publisher's load.
pub struct RabbitmqScenario<'a> {
    lab: &'a Lab,
    cluster: &'a dyn Cluster,
    setup: Setup,
    /// Faults so far: each has a queue of its own.
    faults: usize,
    confirmed: usize,
    /// Seconds from the first look until the brokers were one cluster.
    assembled_s: f64,
    // These belong to the current fault.
    hits: Hits,
    publisher: Option<Publisher>,
    watched: Watched,
}

impl<'a> RabbitmqScenario<'a> {
    /// Waits until the brokers are one cluster, and sets it up as documented.
    pub fn start(lab: &'a Lab, cluster: &'a dyn Cluster, setup: Setup) -> Result<Self, LabError> {
        let began = Instant::now();
        wait_whole(lab, cluster, setup.agent, Instant::now() + WHOLE_MAX)?;
        let assembled_s = began.elapsed().as_secs_f64();
        rabbitmq::provision(&lab.hosts()[0], setup.policy)?;
        Ok(Self {
            lab,
            cluster,
            setup,
            faults: 0,
            confirmed: 0,
            assembled_s,
            hits: Hits::Several,
            publisher: None,
            watched: Watched::default(),
        })
    }

    /// Brokers obey the promoted one's order to restart only later in their life: what a partition costs is another matter before that.
    fn wait_grown_up(&self, progress: Progress<'_>) {
        let age_s = |host: &Host| {
            let started = host.process_started_s("beam.smp");
            started.map_or(0.0, |at| Mark::now().wall_s - at)
        };
        let are_young = || self.lab.hosts().iter().any(|host| age_s(host) < GROWN_UP_S);
        if are_young() {
            progress("waiting until all brokers have run for three minutes");
        }
        while are_young() {
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    /// Publishes to a new queue at the broker that the fault will hit. A queue lives where it is declared: left to
    /// chance, a fault would interrupt the publisher of one run and pass that of another by.
    fn publish_at(&mut self, victim: &Host) -> Result<Publisher, LabError> {
        self.faults += 1;
        let mut hosts: Vec<&Host> = self.lab.hosts().iter().collect();
        hosts.sort_by_key(|host| host.name() != victim.name());
        let addresses: Vec<String> = hosts
            .iter()
            .map(|host| host.address(Link::Service))
            .collect();
        let publisher = Publisher::start(
            &self.lab.namespace_file(),
            &format!("{}-{}", rabbitmq::QUEUE, self.faults),
            &addresses,
            rabbitmq::PASSWORD,
        )?;
        wait_steady(&publisher, WHOLE_MAX)?;
        // The queue itself was declared a moment ago; on a real machine the disk has it long before a power cut.
        for host in self.cluster.hosts() {
            host.run(["sync"])?;
        }
        wait_steady(&publisher, WHOLE_MAX)?;
        Ok(publisher)
    }

    fn publisher(&self) -> Result<&Publisher, LabError> {
        self.publisher
            .as_ref()
            .ok_or_else(|| failure("no publisher runs between two faults"))
    }

    /// The promoted broker's host and another.
    fn parts(&self) -> Result<(&'a Host, &'a Host), LabError> {
        let promoted = self.promoted();
        let hosts = self.lab.hosts();
        let first = hosts.iter().find(|host| promoted == [host.name()]);
        let other = hosts.iter().find(|host| promoted != [host.name()]);
        first.zip(other).ok_or_else(|| LabError::Client {
            what: format!("expected one promoted broker, found {promoted:?}"),
        })
    }

    /// Who is promoted, as a living host's manager says. Where brokers are equal the first stands for it.
    fn promoted(&self) -> Vec<String> {
        match self.setup.agent {
            Agent::ServerHa => promoted(self.cluster),
            Agent::Cluster => vec![self.lab.hosts()[0].name().to_owned()],
        }
    }

    fn victim<'h>(&self, promoted: &'h Host, other: &'h Host) -> &'h Host {
        if self.hits == Hits::Other {
            other
        } else {
            promoted
        }
    }

    /// Follows the brokers until they are one cluster again, the time for that is over, or `is_enough`.
    fn watch(&mut self, round: &Round<'_>, is_enough: impl Fn(&Self) -> bool) {
        let victim = self.victim(&round.active, &round.other);
        let is_restarted = || {
            let started = victim.process_started_s("beam.smp");
            started.is_some_and(|at| at > round.mark.wall_s)
        };
        let mut next_look = Instant::now();
        while self.watched.whole.is_none()
            && round.mark.mono.elapsed() < WHOLE_MAX
            && !is_enough(self)
        {
            self.look(round);
            let has_acted = round.step.fault == Fault::NetworkBetween || is_restarted();
            if has_acted && Instant::now() >= next_look {
                if is_whole(self.lab, self.cluster, self.setup.agent).is_ok() {
                    self.watched.whole = Some(Instant::now());
                    return;
                }
                next_look = Instant::now() + Duration::from_secs(3);
            }
            std::thread::sleep(LOOK);
        }
    }

    fn look_until(&mut self, round: &Round<'_>, end: Instant, is_enough: impl Fn() -> bool) {
        while Instant::now() < end && !is_enough() {
            self.look(round);
            std::thread::sleep(LOOK);
        }
    }

    fn look(&mut self, round: &Round<'_>) {
        let now = self.promoted();
        let watched = &mut self.watched;
        watched.has_left |= now != [round.active.name()];
        // A host that boots alone shows what it remembers: only a broker that runs is promoted.
        let runs = |name: &String| {
            let host = self.lab.host(name);
            host.is_ok_and(|host| host.process("beam.smp").is_some())
        };
        if !watched.has_left || now.len() != 1 || !runs(&now[0]) {
            return;
        }
        match &watched.successor {
            None => {
                watched.promoted = Some(Instant::now());
                watched.successor = Some(now[0].clone());
            }
            Some(successor) => watched.moved_on |= *successor != now[0] && runs(successor),
        }
    }

    fn judge(&self, round: &mut Round<'_>) {
        let (fault, watched) = (round.step.fault, &self.watched);
        let victim = self.victim(&round.active, &round.other);
        let result = &mut round.result;
        let mut problem = |text: String| result.problems.push(text);
        let is_demoted = match self.hits {
            Hits::Other => watched.has_left || result.active_before != result.active_after,
            Hits::Promoted => watched.moved_on,
            Hits::Several => false,
        };
        if is_demoted {
            problem("a healthy broker was demoted after another broker failed".to_owned());
        }
        // The other agent does not write it down.
        if round.expected.fenced == fenced::ONE && self.setup.agent == Agent::ServerHa {
            for host in self.lab.hosts() {
                let told = host.run(["cat", rabbitmq::TOLD]).unwrap_or_default();
                if host.name() != victim.name() && !tells_of_stop(&told, victim.name()) {
                    problem(format!(
                        "{} was not notified of the fenced broker on {}",
                        host.name(),
                        victim.name()
                    ));
                }
            }
        }
        // The other agent begins with an empty store after the loss of all.
        if fault != Fault::AllReset || self.setup.agent == Agent::ServerHa {
            // After a partition the agent may restart a broker once more, which answers nothing meanwhile.
            let end = Instant::now() + WHOLE_MAX;
            if let Err(error) = wait_whole(self.lab, self.cluster, self.setup.agent, end) {
                problem(error.to_string());
            }
            for host in self.lab.hosts() {
                for what in rabbitmq::forgotten(host, self.setup.policy) {
                    problem(format!("the broker on {} has lost {what}", host.name()));
                }
            }
        }
    }
}

impl Scenario for RabbitmqScenario<'_> {
    fn lab(&self) -> &Lab {
        self.lab
    }

    fn cluster(&self) -> &dyn Cluster {
        self.cluster
    }

    fn terms(&self) -> (&'static str, &'static str) {
        ("the promoted role", "confirmed messages")
    }

    fn acknowledged(&self) -> usize {
        self.confirmed
    }

    fn wait_served(&self) -> Result<(), LabError> {
        wait_steady(self.publisher()?, Duration::from_secs(120))
    }

    fn prepare(&mut self, step: Step, progress: Progress<'_>) -> Result<Aim, LabError> {
        let row = FAULTS.iter().find(|row| row.0 == step.fault);
        let &(fault, hits, fenced) = row.ok_or_else(|| step.refusal())?;
        (self.hits, self.watched) = (hits, Watched::default());
        self.lab.heal()?;
        self.lab.boot()?;
        wait_whole(
            self.lab,
            self.cluster,
            self.setup.agent,
            Instant::now() + WHOLE_MAX,
        )?;
        if fault == Fault::NetworkBetween && self.setup.agent == Agent::ServerHa {
            self.wait_grown_up(progress);
        }
        let (promoted, other) = self.parts()?;
        self.publisher = Some(self.publish_at(self.victim(promoted, other))?);
        progress(&format!(
            "{} is promoted; injecting: {}",
            promoted.name(),
            step.title()
        ));
        for host in self.lab.hosts() {
            host.run(["rm", "-f", rabbitmq::TOLD])?;
        }
        let expected = Expected {
            // `judge` follows the role more closely.
            place: Expectation::Returns,
            fenced,
            may_lose_data: hits == Hits::Several,
        };
        Ok(Aim::new(promoted, other, expected))
    }

    fn observe(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let (mark, lab) = (round.mark, self.lab);
        match round.step.fault {
            Fault::NetworkBetween => self.look_until(round, mark.mono + CUT, || false),
            // Cables stay pulled over the boot of a fenced host: somebody has to plug them in.
            Fault::PromotedHostCutOff => {
                self.look_until(round, mark.mono + WHOLE_MAX, || {
                    !mark.fenced(lab).is_empty()
                });
            }
            _ => {
                let injected = Instant::now();
                self.watch(round, |this| {
                    let is_steady = |publisher: &Publisher| publisher.is_steady(STEADY, GAP_MAX);
                    injected.elapsed() > STEADY && this.publisher().is_ok_and(is_steady)
                });
            }
        }
        Ok(())
    }

    fn recover(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        self.watch(round, |_| false);
        if self.watched.whole.is_none() {
            let state = is_whole(self.lab, self.cluster, self.setup.agent).err();
            round.result.problems.push(format!(
                "the brokers did not form one cluster within {} s: {}",
                WHOLE_MAX.as_secs(),
                state.unwrap_or_default()
            ));
        }
        self.lab.boot()?;
        if let Err(error) = self.wait_served() {
            round.result.problems.push(error.to_string());
        }
        round.record_outage(self.publisher()?.longest_outage(round.mark.mono));
        Ok(())
    }

    fn check(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let mark = round.mark;
        let [detected_s, _, fenced_s] = mark.recorded(self.cluster);
        let lost = lost(self.publisher()?)?;
        let has_aftermath = self.hits != Hits::Several && self.setup.agent == Agent::ServerHa;
        if let Some(whole) = self.watched.whole.filter(|_| has_aftermath) {
            self.look_until(round, whole + AFTERMATH, || false);
        }
        self.confirmed += self.publisher()?.confirmed();
        round.result.lost_rows = lost.len();
        round.result.active_after = self.promoted().concat();
        round.result.phases = Phases {
            detected_s,
            fenced_s,
            started_s: None,
            serving_s: round.serving_s(GAP_MAX),
        };
        let from_fault = |at: &Instant| {
            mark.until_s(*at) - mark.mono.saturating_duration_since(*at).as_secs_f64()
        };
        let [promoted_s, whole_s] =
            [self.watched.promoted, self.watched.whole].map(|at| at.map(|at| mark.until_s(at)));
        round.result.figures = figures([
            ("promoted_s", json!(promoted_s)),
            ("whole_s", json!(whole_s)),
            ("confirmed", json!(self.confirmed)),
            (
                "lost_between_s",
                json!(
                    lost.first()
                        .map(from_fault)
                        .zip(lost.last().map(from_fault))
                ),
            ),
        ]);
        let promoted = promoted_s.map(|at| format!("a broker promoted after {at:.1} s"));
        let whole = whole_s.map(|at| format!("all brokers one cluster after {at:.1} s"));
        round.result.remark = Some(Vec::from_iter(promoted.into_iter().chain(whole)).join(" · "));
        self.judge(round);
        self.publisher = None;
        Ok(())
    }

    fn figures(&self) -> Map<String, Value> {
        figures([
            ("assembled_s", json!(self.assembled_s)),
            ("confirmed", json!(self.confirmed)),
        ])
    }
}

fn wait_steady(publisher: &Publisher, patience: Duration) -> Result<(), LabError> {
    let deadline = Instant::now() + patience;
    while !publisher.is_steady(STEADY, GAP_MAX) {
        if Instant::now() > deadline {
            let what = format!(
                "the client could not publish steadily: {}",
                publisher.last_error()
            );
            return Err(LabError::Client { what });
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// When each message that is not there any more had been confirmed. Consumes those that are.
fn lost(publisher: &Publisher) -> Result<Vec<Instant>, LabError> {
    let confirmed = publisher.confirmations();
    let Some((last, _)) = confirmed.last() else {
        return Ok(Vec::new());
    };
    let consumed = publisher.drain(*last)?;
    let lost = confirmed
        .iter()
        .filter(|(number, _)| !consumed.contains(number));
    Ok(lost.map(|(_, at)| *at).collect())
}

#[derive(Default)]
struct Watched {
    /// The promoted broker was not promoted for a moment.
    has_left: bool,
    promoted: Option<Instant>,
    /// Whose broker that was.
    successor: Option<String>,
    /// Then another one had the role, though that broker ran.
    moved_on: bool,
    whole: Option<Instant>,
}

/// Whether the agent's record of its notifications has one that this host's broker has stopped.
fn tells_of_stop(told: &str, lost: &str) -> bool {
    let calls = told.lines().filter(|line| line.contains(" post-stop "));
    let stopped = calls.filter_map(|line| line.split_once(" stop='")?.1.split('\'').next());
    stopped
        .flat_map(str::split_whitespace)
        .any(|name| name == lost)
}

fn promoted(cluster: &dyn Cluster) -> Vec<String> {
    let words: &[&str] = match cluster.name() {
        "quorate" => &["quorate", "tool", "crm_mon", "-1", "--output-as=xml"],
        _ => &["crm_mon", "-1", "--output-as=xml"],
    };
    let living = cluster.hosts().iter().filter(|host| host.init().is_some());
    let answer = living
        .filter_map(|host| host.output(words.iter().copied()).ok())
        .find(|output| output.status.success());
    let text = answer.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    promoted_in(&text.unwrap_or_default())
}

/// Hosts with a promoted broker in `crm_mon`'s XML.
fn promoted_in(xml: &str) -> Vec<String> {
    let mut hosts: Vec<String> = xml
        .split("<resource ")
        .skip(1)
        .filter(|part| part.starts_with("id=\"rabbitmq"))
        .filter(|part| {
            let own = part.split('>').next().unwrap_or("");
            own.contains("role=\"Promoted\"") || own.contains("role=\"Master\"")
        })
        .filter_map(|part| {
            let (_, rest) = part.split_once("<node name=\"")?;
            Some(rest.split('"').next()?.to_owned())
        })
        .collect();
    hosts.sort();
    hosts
}

/// Every host's broker sees all others, one is promoted (where the agent promotes), and the manager has nothing left to do.
fn is_whole(lab: &Lab, cluster: &dyn Cluster, agent: Agent) -> Result<(), String> {
    let now = promoted(cluster);
    if agent == Agent::ServerHa && now.len() != 1 {
        return Err(format!("expected one promoted broker, found {now:?}"));
    }
    let mut all: Vec<String> = lab
        .hosts()
        .iter()
        .map(|host| host.name().to_owned())
        .collect();
    all.sort();
    for host in lab.hosts() {
        let seen = rabbitmq::brokers(host);
        if seen != all {
            return Err(format!("{} reports the brokers {seen:?}", host.name()));
        }
    }
    Ok(())
}

fn wait_whole(
    lab: &Lab,
    cluster: &dyn Cluster,
    agent: Agent,
    deadline: Instant,
) -> Result<(), LabError> {
    loop {
        match is_whole(lab, cluster, agent) {
            Ok(()) => break,
            Err(problem) if Instant::now() > deadline => {
                let what =
                    format!("timed out waiting for the brokers to form one cluster: {problem}");
                return Err(LabError::Client { what });
            }
            Err(_) => std::thread::sleep(Duration::from_secs(1)),
        }
    }
    wait_settled(cluster, WHOLE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notification_counts_for_the_host_that_it_names() {
        let told = "20261218 10:00:00  [notify]  pre-stop promote='' start='' stop='c3' active='c1 c2 c3' inactive=''\n\
                    20261218 10:00:01  [notify]  post-stop promote='' start='' stop='c1 c2' active='c3' inactive=''\n";
        assert!(tells_of_stop(told, "c1") && tells_of_stop(told, "c2"));
        assert!(!tells_of_stop(told, "c3"));
    }

    #[test]
    fn the_promoted_brokers_are_read_from_a_status() {
        let xml = r#"<clone id="ms-rabbitmq"><resource id="rabbitmq" role="Unpromoted" active="true"><node name="c1" id="1"/></resource>
            <resource id="rabbitmq:1" role="Promoted" active="true"><node name="c2" id="2"/></resource></clone>
            <resource id="other" role="Promoted"><node name="c3" id="3"/></resource>"#;
        assert_eq!(promoted_in(xml), ["c2"]);
    }
}
