//! Fault after fault on the brokers under a publisher's load, each measured and judged.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use quorate_lab::{Host, Lab, LabError, Link};

use crate::demo::cluster::{Cluster, wait_settled};
use crate::demo::rabbitmq::fault::BrokerFault;
use crate::demo::scenario::{FaultResult, Phases, is_fencing};
use crate::publisher::Publisher;
use crate::rabbitmq::{self, Agent, Setup};

/// How long until all brokers may be one cluster again: a minute or two, ten times that on a machine with twenty builds.
const WHOLE_MAX: Duration = Duration::from_secs(900);
/// How long a network stays cut: longer than brokers take to notice.
const CUT: Duration = Duration::from_secs(80);
/// Gaps up to this length are the publisher's and the disks' own rhythm.
const GAP_MAX: Duration = Duration::from_millis(900);
/// Seconds of a broker's life in which `rabbitmq-server-ha` ignores an order to restart, and some more.
const GROWN_UP_S: f64 = 200.0;
/// The agent has the promotion move with the scores that its monitors set, every half a minute: so long after a loss that is over.
const AFTERMATH: Duration = Duration::from_secs(40);
/// Between two looks at the cluster.
const LOOK: Duration = Duration::from_millis(400);

/// What came of one fault.
#[derive(Debug, Clone, serde::Serialize)]
pub struct BrokerResult {
    /// As for every demo; rows are messages.
    #[serde(flatten)]
    pub base: FaultResult,
    /// Seconds until another (or the same) broker was promoted, where one was.
    pub promoted_s: Option<f64>,
    /// Seconds until all brokers were one cluster again.
    pub whole_s: Option<f64>,
    /// Messages confirmed until then, since the demo began.
    pub confirmed: usize,
    /// When the lost messages had been confirmed, in seconds from the fault: the first and the last of them.
    pub lost_between_s: Option<(f64, f64)>,
}

/// Brokers under a publisher's load.
pub struct BrokerScenario<'a> {
    lab: &'a Lab,
    cluster: &'a dyn Cluster,
    setup: Setup,
    /// Faults so far: each has a queue of its own.
    faults: usize,
    confirmed: usize,
    /// Seconds from the first look until the brokers were one cluster.
    pub assembled_s: f64,
}

impl<'a> BrokerScenario<'a> {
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
        })
    }

    /// Messages confirmed so far.
    #[must_use]
    pub fn confirmed(&self) -> usize {
        self.confirmed
    }

    /// Brokers obey the promoted one's order to restart only later in their life: what a partition costs is another matter before that.
    fn wait_grown_up(&self, progress: &mut dyn FnMut(&str)) {
        let age_s = |host: &Host| {
            let started = host.process_started_s("beam.smp");
            started.map_or(0.0, |at| wall_s() - at)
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

    /// Runs one fault from a whole cluster to a whole cluster. `progress` is told each step.
    pub fn run(
        &mut self,
        fault: BrokerFault,
        progress: &mut dyn FnMut(&str),
    ) -> Result<BrokerResult, LabError> {
        self.lab.heal()?;
        self.lab.boot()?;
        wait_whole(
            self.lab,
            self.cluster,
            self.setup.agent,
            Instant::now() + WHOLE_MAX,
        )?;
        if fault == BrokerFault::NetworkBetween && self.setup.agent == Agent::ServerHa {
            self.wait_grown_up(progress);
        }
        let (promoted, other) = self.parts()?;
        let victim = if fault.spares_the_promoted() {
            other
        } else {
            promoted
        };
        let publisher = self.publish_at(victim)?;
        progress(&format!(
            "{} is promoted; injecting: {}",
            promoted.name(),
            fault.title()
        ));
        for host in self.lab.hosts() {
            host.run(["rm", "-f", rabbitmq::TOLD])?;
        }
        let (mono, wall_s) = (Instant::now(), wall_s());
        fault.inject(promoted, other, self.lab.hosts())?;
        let seconds = |at: Instant| at.saturating_duration_since(mono).as_secs_f64();
        let from_fault =
            |at: Instant| seconds(at) - mono.saturating_duration_since(at).as_secs_f64();
        let mut watched = self.watch(fault, promoted.name(), victim, mono, wall_s);
        let mut problems = std::mem::take(&mut watched.problems);
        self.lab.heal()?;
        self.lab.boot()?;
        if let Err(error) = wait_steady(&publisher, Duration::from_secs(120)) {
            problems.push(error.to_string());
        }
        let outage = publisher.longest_outage(mono);
        let gap = outage.filter(|outage| outage.length() > GAP_MAX);
        let milestones = self.cluster.milestones(wall_s);
        let recorded = |name: &str| {
            let found = milestones.iter().filter(|milestone| milestone.name == name);
            let at = found.map(|milestone| milestone.at_s - wall_s);
            at.reduce(f64::min)
        };
        let lost = lost(&publisher)?;
        if let Some(whole) = watched
            .whole
            .filter(|_| fault.is_single_loss() && self.setup.agent == Agent::ServerHa)
        {
            self.look_until(whole + AFTERMATH, promoted.name(), &mut watched);
        }
        self.confirmed += publisher.confirmed();
        let mut result = BrokerResult {
            base: FaultResult {
                name: fault.name().to_owned(),
                title: fault.title().to_owned(),
                outage_s: outage.map_or(0.0, |outage| outage.length().as_secs_f64()),
                lost_rows: lost.len(),
                phases: Phases {
                    detected_s: recorded("detected"),
                    fenced_s: recorded("fenced"),
                    started_s: None,
                    serving_s: gap.map(|gap| seconds(gap.first_success)),
                },
                active_before: promoted.name().to_owned(),
                active_after: self.promoted().concat(),
                agents_s: None,
                own_s: None,
                fenced: self.fenced(wall_s),
                joined: Vec::new(),
                problems,
            },
            promoted_s: watched.promoted.map(seconds),
            whole_s: watched.whole.map(seconds),
            confirmed: self.confirmed,
            lost_between_s: lost
                .first()
                .zip(lost.last())
                .map(|(first, last)| (from_fault(*first), from_fault(*last))),
        };
        self.judge(fault, victim, &watched, &mut result.base);
        Ok(result)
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

    fn watch(
        &self,
        fault: BrokerFault,
        before: &str,
        victim: &Host,
        mono: Instant,
        wall_s: f64,
    ) -> Watched {
        let mut watched = Watched::default();
        let deadline = mono + WHOLE_MAX;
        if fault == BrokerFault::NetworkBetween {
            self.look_until(mono + CUT, before, &mut watched);
            if let Err(error) = self.lab.heal() {
                watched.problems.push(error.to_string());
            }
        }
        // Cables stay pulled over the boot of a fenced host: somebody has to plug them in.
        if fault == BrokerFault::CutOff {
            let fenced = || !self.fenced(wall_s).is_empty();
            while !fenced() && Instant::now() < deadline {
                self.look(before, &mut watched);
                std::thread::sleep(LOOK);
            }
            if let Err(error) = self.lab.heal() {
                watched.problems.push(error.to_string());
            }
        }
        let is_new = |host: &Host| {
            let started = host.process_started_s("beam.smp");
            started.is_some_and(|at| at > wall_s)
        };
        let mut next_look = Instant::now();
        while Instant::now() < deadline {
            self.look(before, &mut watched);
            let has_acted = fault == BrokerFault::NetworkBetween || is_new(victim);
            if has_acted && Instant::now() >= next_look {
                if is_whole(self.lab, self.cluster, self.setup.agent).is_ok() {
                    watched.whole = Some(Instant::now());
                    return watched;
                }
                next_look = Instant::now() + Duration::from_secs(3);
            }
            std::thread::sleep(LOOK);
        }
        let state = is_whole(self.lab, self.cluster, self.setup.agent)
            .err()
            .unwrap_or_default();
        watched.problems.push(format!(
            "the brokers did not form one cluster within {} s: {state}",
            WHOLE_MAX.as_secs()
        ));
        watched
    }

    fn look_until(&self, end: Instant, before: &str, watched: &mut Watched) {
        while Instant::now() < end {
            self.look(before, watched);
            std::thread::sleep(LOOK);
        }
    }

    fn look(&self, before: &str, watched: &mut Watched) {
        let now = self.promoted();
        watched.has_left |= now != [before];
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

    /// Who was switched off or reset through its BMC since then.
    fn fenced(&self, wall_s: f64) -> Vec<String> {
        let was_fenced = |host: &&Host| {
            let log = host.power_log();
            log.iter()
                .any(|(at, what)| *at >= wall_s && is_fencing(what))
        };
        let hosts = self.lab.hosts().iter().filter(was_fenced);
        hosts.map(|host| host.name().to_owned()).collect()
    }

    fn judge(
        &self,
        fault: BrokerFault,
        victim: &Host,
        watched: &Watched,
        result: &mut FaultResult,
    ) {
        let mut problem = |text: String| result.problems.push(text);
        if fault.is_single_loss() && result.lost_rows > 0 {
            problem(format!("{} confirmed messages were lost", result.lost_rows));
        }
        let is_demoted = match fault.spares_the_promoted() {
            true => watched.has_left || result.active_before != result.active_after,
            false => fault.is_single_loss() && watched.moved_on,
        };
        if is_demoted {
            problem("a healthy broker was demoted after another broker failed".to_owned());
        }
        let fenced = result.fenced.len();
        if let Some(wanted) = fault.fences().filter(|wanted| *wanted != fenced) {
            problem(format!(
                "{fenced} hosts were fenced ({}), expected {wanted}",
                result.fenced.join(" and ")
            ));
        }
        // The other agent does not write it down.
        if fault.fences() == Some(1) && self.setup.agent == Agent::ServerHa {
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
        if fault != BrokerFault::AllReset || self.setup.agent == Agent::ServerHa {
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

fn wait_steady(publisher: &Publisher, patience: Duration) -> Result<(), LabError> {
    let deadline = Instant::now() + patience;
    while !publisher.is_steady(Duration::from_secs(3), GAP_MAX) {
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
    problems: Vec<String>,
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

fn wall_s() -> f64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default().as_secs_f64()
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
