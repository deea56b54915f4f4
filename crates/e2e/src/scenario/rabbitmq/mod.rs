//! RabbitMQ under a publisher with confirms.
//!
//! A result's rows are messages. It also has these figures, with times in seconds from the fault:
//! - `promoted_s`: another (or the same) broker was promoted, if one was.
//! - `whole_s`: all brokers were one cluster again.

mod plan;

use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError, Link};
use serde_json::{Map, Value, json};

pub(crate) use self::plan::RabbitmqPlan;
use crate::case::Fenced;
use crate::cluster::{Cluster, wait_settled};
use crate::driver::{Done, Pace, Round, Scenario, figures};
use crate::publisher::Publisher;
use crate::rabbitmq::{self, Agent, Setup};
use crate::wait::{failure, insist};
use crate::{Fault, Judge};

/// How long until all brokers may be one cluster again: a minute or two, ten times that on a machine with twenty builds.
const WHOLE_MAX: Duration = Duration::from_secs(900);
/// Gaps up to this length are the publisher's and the disks' own rhythm.
const GAP_MAX: Duration = Duration::from_millis(900);
/// So long without a longer gap, the publisher is served.
const STEADY: Duration = Duration::from_secs(3);
/// The agent has the promotion move with the scores that its monitors set, every half a minute: so long after a loss that is over.
const AFTERMATH: Duration = Duration::from_secs(40);
/// Between two looks at the cluster.
const LOOK: Duration = Duration::from_millis(400);

/// Brokers under a publisher's load.
pub struct RabbitmqScenario<'a> {
    lab: &'a Lab,
    cluster: &'a dyn Cluster,
    setup: Setup,
    judge: Judge<'a>,
    /// Each case has a queue of its own.
    queues: usize,
    /// The messages of the earlier queues.
    confirmed: usize,
    /// Seconds from the first look until the brokers were one cluster.
    assembled_s: f64,
    /// This belongs to the current case.
    watched: Watched,
}

impl<'a> RabbitmqScenario<'a> {
    /// Waits until the brokers are one cluster, and sets it up as documented.
    pub fn start(lab: &'a Lab, cluster: &'a dyn Cluster, setup: Setup) -> Result<Self, LabError> {
        let began = Instant::now();
        wait_whole(lab, cluster, setup.agent)?;
        let assembled_s = began.elapsed().as_secs_f64();
        rabbitmq::provision(&lab.hosts()[0], setup.policy)?;
        Ok(Self {
            lab,
            cluster,
            setup,
            judge: Judge::without_probes(lab),
            queues: 0,
            confirmed: 0,
            assembled_s,
            watched: Watched::default(),
        })
    }

    /// Publishes to a new queue at the broker that the fault will hit. A queue lives where it is declared: left to
    /// chance, a fault would interrupt the publisher of one run and pass that of another by.
    fn publish_at(&mut self, victim: &Host) -> Done {
        self.queues += 1;
        let mut hosts: Vec<&Host> = self.lab.hosts().iter().collect();
        hosts.sort_by_key(|host| host.name() != victim.name());
        let addresses: Vec<String> = hosts
            .iter()
            .map(|host| host.address(Link::Service))
            .collect();
        let publisher = Publisher::start(
            &self.lab.namespace_file(),
            &format!("{}-{}", rabbitmq::QUEUE, self.queues),
            &addresses,
            rabbitmq::PASSWORD,
        )?;
        self.confirmed += self.judge.acknowledged();
        self.judge.follow_queue(publisher);
        self.wait_served()?;
        // The queue itself was declared a moment ago; on a real machine the disk has it long before a power cut.
        for host in self.cluster.hosts() {
            host.run(["sync"])?;
        }
        self.wait_served()
    }

    /// Who is promoted, as a living host's manager says. Where brokers are equal the first stands for it.
    fn promoted(&self) -> Vec<String> {
        match self.setup.agent {
            Agent::ServerHa => promoted(self.cluster),
            Agent::Cluster => vec![self.lab.hosts()[0].name().to_owned()],
        }
    }

    /// Follows the brokers until they are one cluster again, the time for that is over, or `is_enough`.
    fn watch(&mut self, round: &Round<'_>, is_enough: impl Fn(&Self) -> bool) {
        let is_restarted = || {
            let started = victim(round).process_started_s("beam.smp");
            started.is_some_and(|at| at > round.mark.wall_s)
        };
        let may_run_on = round
            .case
            .faults()
            .all(|(_, fault)| *fault == Fault::Cut(vec![Link::Service]));
        let mut next_look = Instant::now();
        while self.watched.whole.is_none()
            && round.mark.mono.elapsed() < WHOLE_MAX
            && !is_enough(self)
        {
            self.look(round);
            if (may_run_on || is_restarted()) && Instant::now() >= next_look {
                if is_whole(self.lab, self.cluster, self.setup.agent).is_ok() {
                    self.watched.whole = Some(Instant::now());
                    return;
                }
                next_look = Instant::now() + Duration::from_secs(3);
            }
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

    /// What the brokers must have been told, and must have kept.
    fn check_brokers(&self, round: &mut Round<'_>) -> Done {
        let victim = victim(round).clone();
        // The other agent does not write it down.
        if round.case.fenced() == Fenced::One && self.setup.agent == Agent::ServerHa {
            for host in self
                .lab
                .hosts()
                .iter()
                .filter(|host| host.name() != victim.name())
            {
                let told = host.run(["cat", rabbitmq::TOLD]).unwrap_or_default();
                let problem = format!(
                    "{} was not notified of the fenced broker on {}",
                    host.name(),
                    victim.name()
                );
                round.require(tells_of_stop(&told, victim.name()), &problem);
            }
        }
        // After a partition the agent may restart a broker once more, which answers nothing meanwhile.
        self.settle()?;
        // The other agent begins with an empty store after the loss of all.
        if self.setup.agent == Agent::ServerHa
            || round.case.faults().all(|(hosts, _)| hosts != "all")
        {
            for host in self.lab.hosts() {
                let lost = rabbitmq::forgotten(host, self.setup.policy).into_iter();
                round.result.problems.extend(
                    lost.map(|what| format!("the broker on {} has lost {what}", host.name())),
                );
            }
        }
        Ok(())
    }
}

fn victim<'r>(round: &'r Round<'_>) -> &'r Host {
    if round.case.hits_other() {
        &round.other
    } else {
        &round.active
    }
}

impl Scenario for RabbitmqScenario<'_> {
    fn cluster(&self) -> &dyn Cluster {
        self.cluster
    }

    fn judge(&self) -> &Judge<'_> {
        &self.judge
    }

    fn pace(&self) -> Pace {
        Pace {
            patience: WHOLE_MAX,
            quiet: Duration::ZERO,
            gap_max: GAP_MAX,
            pause_ms: 400,
        }
    }

    fn is_active(&self, server: &Host) -> bool {
        self.promoted() == [server.name()]
    }

    fn acknowledged(&self) -> usize {
        self.confirmed + self.judge.acknowledged()
    }

    fn wait_served(&self) -> Done {
        let unsteady = self
            .judge
            .histories()
            .into_values()
            .find(|it| !it.wait_steady(STEADY, GAP_MAX, WHOLE_MAX));
        unsteady.map_or(Ok(()), |it| {
            Err(failure(format!(
                "the client cannot publish steadily: {}",
                it.last_error()
            )))
        })
    }

    fn settle(&self) -> Done {
        wait_whole(self.lab, self.cluster, self.setup.agent)
    }

    fn prepare(&mut self, round: &mut Round<'_>) -> Done {
        self.watched = Watched::default();
        self.publish_at(victim(round))?;
        (self.lab.hosts().iter())
            .try_for_each(|host| host.run(["rm", "-f", rabbitmq::TOLD]).map(drop))
    }

    fn follow(&mut self, round: &mut Round<'_>) -> Done {
        let injected = Instant::now();
        self.watch(round, |this| {
            let mut histories = this.judge.histories().into_values();
            injected.elapsed() > STEADY
                && histories.all(|it| it.longest_outage(Instant::now() - STEADY).length() < GAP_MAX)
        });
        Ok(())
    }

    fn recover(&mut self, round: &mut Round<'_>) -> Done {
        self.watch(round, |_| false);
        round.require(
            self.watched.whole.is_some(),
            "the brokers did not form one cluster in time",
        );
        // The agent may have had a host fenced meanwhile.
        self.lab.boot()?;
        self.settle()
    }

    fn check(&mut self, round: &mut Round<'_>) -> Done {
        // A case that takes only one broker away may lose no message, and the role must stay with a healthy broker.
        if !round.case.may_lose_data {
            while self.setup.agent == Agent::ServerHa
                && self
                    .watched
                    .whole
                    .is_some_and(|at| at.elapsed() < AFTERMATH)
            {
                self.look(round);
                std::thread::sleep(LOOK);
            }
            let is_demoted = if round.case.hits_other() {
                self.watched.has_left
            } else {
                self.watched.moved_on
            };
            round.require(
                !is_demoted,
                "a healthy broker was demoted after another broker failed",
            );
        }
        let [promoted_s, whole_s] = [self.watched.promoted, self.watched.whole]
            .map(|at| at.map(|at| round.mark.until_s(at)));
        round.result.figures = figures([
            ("promoted_s", json!(promoted_s)),
            ("whole_s", json!(whole_s)),
        ]);
        let promoted = promoted_s.map(|at| format!("a broker promoted after {at:.1} s"));
        let whole = whole_s.map(|at| format!("all brokers one cluster after {at:.1} s"));
        round.result.remark = Some(Vec::from_iter(promoted.into_iter().chain(whole)).join(" · "));
        self.check_brokers(round)
    }

    fn figures(&self) -> Map<String, Value> {
        figures([
            ("assembled_s", json!(self.assembled_s)),
            ("confirmed", json!(self.acknowledged())),
        ])
    }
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
    let words = ["quorate", "tool", "crm_mon", "-1", "--output-as=xml"];
    let living = cluster.hosts().iter().filter(|host| host.init().is_some());
    let answer = living
        .filter_map(|host| host.output(words).ok())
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

fn wait_whole(lab: &Lab, cluster: &dyn Cluster, agent: Agent) -> Done {
    let unformed = |problem| {
        failure(format!(
            "the brokers have not formed one cluster: {problem}"
        ))
    };
    insist(WHOLE_MAX, 1000, || {
        is_whole(lab, cluster, agent).map_err(unformed)
    })?;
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
