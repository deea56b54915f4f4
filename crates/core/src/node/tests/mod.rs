//! Nodes over a perfect network and a perfect log, with fake agents and fake power switches.

mod answers;
mod attempts;
mod backlog;
mod begun;
mod cases;
mod clocks;
mod conformance;
mod cut_off;
mod early_finds;
pub mod fake;
mod fake_agents;
mod fake_log;
mod fencing;
mod finds;
mod first_level;
mod handiwork;
mod instances;
mod invariants;
mod leases;
mod leaving;
mod maintenance;
mod members;
mod migrations;
mod moves;
mod orders;
mod pauses;
mod power_on;
mod power_states;
mod promises;
mod readings;
mod recoveries;
mod restarts;
mod returns;
mod runners;
mod staying;
mod topologies;
mod unfenced;
mod unheard;
mod unprobed;
mod vouched;
mod watchdogs;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::api::admin::{Request, Response};
use crate::api::batch::Saved;
use crate::api::event::{AgentCall, AgentResult, Effect, Event, FoundRun, Outcome};
use crate::api::members::{Member, MemberChange, MemberRole};
use crate::api::message::{Message, Order};
use crate::api::plan::PlanRequest;
use crate::api::reason::{FenceCause, LogLine, LossDetail, NodeEvent, RefusalCode};
use crate::api::start::{Founder, Genesis, Identity, Inventory, Start, Timing};
use crate::base::ids::{
    Boot, ClientId, Incarnation, Lineage, LogIndex, Millis, NodeName, Now, PairRequest, RaftId,
    RunId, Session, Tag, Term,
};
use crate::base::level::Level;
use crate::engine::{
    ContactState, EngineInput, EngineOutput, MESSAGE_BYTES_MAX, PAYLOAD_BYTES_MAX, Restored,
};
use crate::node::Node;
use crate::state::ClusterState;
use crate::state::entry::Entry;

/// A host.
struct Host {
    node: Option<Node>,
    is_powered: bool,
    boot: u64,
    session: u64,
    tmpfs: BTreeMap<String, Vec<u8>>,
    disk: BTreeMap<String, Vec<u8>>,
    active: BTreeSet<String>,
    applied: usize,
}

impl Host {
    /// In its first boot, without a daemon.
    fn powered() -> Self {
        Self {
            node: None,
            is_powered: true,
            boot: 1,
            session: 1,
            tmpfs: BTreeMap::new(),
            disk: BTreeMap::new(),
            active: BTreeSet::new(),
            applied: 0,
        }
    }
}

/// A run that will end.
struct Pending {
    due: u64,
    host: String,
    boot: u64,
    session: u64,
    run: RunId,
    call: AgentCall,
}

/// An entry with its term and who proposed it: name, session, tag.
type Logged = (Term, Vec<u8>, Option<(String, u64, Tag)>);

/// The harness.
struct Cluster {
    hosts: BTreeMap<String, Host>,
    log: Vec<Logged>,
    leader: Option<String>,
    term: u64,
    now: u64,
    /// The earliest deadline of a node, until one of them changes. Computing it at every step took half the time of these tests.
    next_tick: Option<u64>,
    pending: Vec<Pending>,
    lost: Vec<(u64, String, u64)>,
    trace: Vec<String>,
    replies: VecDeque<Response>,
    /// Exit codes by `resource action host`, each used once from the front.
    scripted: BTreeMap<String, VecDeque<i32>>,
    /// Milliseconds that an action takes, where it is not 10.
    slow: BTreeMap<String, u64>,
    /// Wall clocks that are wrong.
    ahead_ms: BTreeMap<String, u64>,
    genesis: Genesis,
    /// Power switches that do not answer.
    dead_bmcs: BTreeSet<String>,
    /// Until when each watchdog is fed.
    fed_until: BTreeMap<String, u64>,
    /// Runs of fence devices that other nodes were asked for and that get lost, so many.
    lost_askings: usize,
    /// Orders that get lost, as `resource action host`.
    lost_orders: BTreeSet<String>,
    /// The log takes no entry: it is handing over the lead. So many were refused.
    refuses: Option<usize>,
    /// Hosts whose own disk takes nothing, each with the numbers of the notes that wait.
    stuck_disks: BTreeMap<String, Vec<u64>>,
    /// Power switches that say off and leave it on.
    lying_bmcs: BTreeSet<String>,
    /// Whether each power switch was last told `on` for a target. It then reads on, even if the host stays down. An outlet reads off in
    /// the other case, even if the host runs.
    switches: BTreeMap<(String, String), bool>,
    /// Hosts that come up again when they are powered on.
    comes_back: bool,
    next_client: u64,
    /// What an agent that fails prints.
    words: String,
    /// Results that came while no daemon was there.
    missed: BTreeMap<String, Vec<FoundRun>>,
    /// The log removes members when it is asked to: names by the place of the entry that does it.
    removals: Option<BTreeMap<usize, NodeName>>,
    /// The members from that place of the log on, where an entry there changes who votes.
    memberships: BTreeMap<usize, Vec<Member>>,
    /// The level from that place of the log on, where an entry there changes it.
    levels: BTreeMap<usize, Level>,
    /// No offer of a promise reaches the leader.
    loses_offers: bool,
    /// What became of the last power-off for quorum.
    verdict: Option<(PairRequest, bool)>,
    /// The next intents, and all that follows them, take their time to be committed.
    holds_intents: bool,
    /// Nothing from this place on is committed.
    held_from: Option<usize>,
    /// Neither entries nor messages reach them, nor come from there.
    cut_off: BTreeSet<String>,
    /// Their next sessions promise nothing of the watchdogs that earlier ones have armed.
    unpromised: BTreeSet<String>,
    /// What is to be planned beside the steps.
    plans: Vec<PlanRequest>,
}

thread_local! {
    /// The level of this thread's clusters.
    static LEVEL: std::cell::Cell<Level> = const { std::cell::Cell::new(Level::CURRENT) };
}

/// Among scripted exit codes: the agent could not be run.
const CANNOT_RUN: i32 = -1;
const DETECTION_MS: u64 = 1_000;
/// A configuration that says so has watchdogs instead of fence devices.
const NO_DEVICES: &str = "# no devices";
/// The one resource that may be active in several places.
const CLONED: &str = "web";

impl Cluster {
    fn new(names: &[&str], configuration: &str) -> Self {
        let founders = names
            .iter()
            .zip(1..)
            .map(|(name, id)| Founder {
                name: NodeName::from(*name),
                raft_id: RaftId(id),
                addresses: Vec::new(),
                fingerprint: String::new(),
                is_witness: name.starts_with('w'),
                is_remote: name.starts_with('r'),
            })
            .collect();
        let genesis = Genesis {
            founders,
            configuration: configuration.to_owned(),
        };
        let hosts = names
            .iter()
            .map(|name| ((*name).to_owned(), Host::powered()))
            .collect();
        let mut cluster = Self {
            hosts,
            log: Vec::new(),
            leader: None,
            term: 0,
            now: 1_000_000,
            next_tick: None,
            pending: Vec::new(),
            lost: Vec::new(),
            trace: Vec::new(),
            replies: VecDeque::new(),
            scripted: BTreeMap::new(),
            slow: BTreeMap::new(),
            ahead_ms: BTreeMap::new(),
            genesis,
            dead_bmcs: BTreeSet::new(),
            fed_until: BTreeMap::new(),
            lost_askings: 0,
            lost_orders: BTreeSet::new(),
            refuses: None,
            stuck_disks: BTreeMap::new(),
            lying_bmcs: BTreeSet::new(),
            switches: BTreeMap::new(),
            comes_back: false,
            next_client: 1,
            words: String::new(),
            missed: BTreeMap::new(),
            removals: None,
            memberships: BTreeMap::new(),
            levels: BTreeMap::new(),
            loses_offers: false,
            verdict: None,
            holds_intents: false,
            held_from: None,
            cut_off: BTreeSet::new(),
            unpromised: BTreeSet::new(),
            plans: Vec::new(),
        };
        for name in names {
            cluster.start_daemon(name);
        }
        cluster.elect();
        cluster
    }

    fn clock(&self, name: &str) -> Now {
        let wall_ms = self.now + self.ahead_ms.get(name).unwrap_or(&0);
        Now {
            mono: Millis(self.now),
            wall_ms: 1_700_000_000_000 + i64::try_from(wall_ms).expect("small"),
        }
    }

    fn start_daemon(&mut self, name: &str) {
        self.starts_from_genesis(name, true);
        self.catch_up(name);
        self.meets_the_others(name);
    }

    fn starts_from_genesis(&mut self, name: &str, has_lease: bool) {
        let now = self.clock(name);
        let host = self.hosts.get_mut(name).expect("known host");
        let incarnation = Incarnation {
            boot: Boot(host.boot),
            session: Session(host.session),
        };
        let found = self.missed.remove(name).unwrap_or_default();
        let running = self
            .pending
            .iter()
            .filter(|run| run.host == name && run.boot == host.boot)
            .map(|run| run.run)
            .collect();
        for run in &mut self.pending {
            if run.host == name && run.boot == host.boot {
                run.session = host.session;
            }
        }
        let start = Start {
            name: NodeName::from(name),
            incarnation,
            identity: Identity {
                cluster: "test".to_owned(),
                lineage: Lineage(7),
                raft_id: RaftId(1),
                genesis: None,
                contacts: Vec::new(),
            },
            seed: 1,
            saved: Saved {
                records: host.disk.clone(),
                ..Saved::default()
            },
            inventory: Inventory {
                remembered: host.tmpfs.clone(),
                running,
            },
            timing: Timing {
                watchdog_ms: (self.genesis.configuration.contains(NO_DEVICES)
                    && !self.unpromised.contains(name))
                .then_some(10_000),
                is_watchdog_bound: self.unpromised.contains(name),
                watchdog_timeout_ms: 3_000,
                ..Timing::default()
            },
            speaks: Level::CURRENT,
        };
        fake::STARTS_WITH_LEASE.set(has_lease);
        let (node, effects) = Node::start_with(start, now, quorate_scheduler::Memory::schedule);
        host.node = Some(node);
        host.applied = 0;
        self.effects(name, effects);
        self.step(name, Event::Inventory(found));
        let genesis = self.genesis.clone();
        self.inject(
            name,
            EngineOutput::Restore {
                index: LogIndex(1),
                state: Restored::Genesis(genesis),
            },
        );
        let members = self.members();
        let index = LogIndex(1);
        self.inject(
            name,
            EngineOutput::Membership {
                index,
                members,
                level: LEVEL.get(),
                tag: None,
            },
        );
    }

    fn meets_the_others(&mut self, name: &str) {
        let incarnation = self.incarnation(name);
        let others: Vec<String> = self
            .alive()
            .into_iter()
            .filter(|other| other != name)
            .collect();
        for other in others {
            let theirs = self.incarnation(&other);
            self.inject(
                name,
                contact(
                    &other,
                    ContactState::Met {
                        incarnation: theirs,
                    },
                ),
            );
            self.inject(&other, contact(name, ContactState::Met { incarnation }));
        }
        if let Some(leader) = self.leader.clone() {
            let term = Term(self.term);
            let leader = NodeName(leader);
            self.inject(name, EngineOutput::Following { leader, term });
        }
    }

    fn incarnation(&self, name: &str) -> Incarnation {
        let host = &self.hosts[name];
        Incarnation {
            boot: Boot(host.boot),
            session: Session(host.session),
        }
    }

    fn engine_of(&mut self, name: &str) -> &mut fake::Engine {
        let node = self.hosts.get_mut(name).and_then(|host| host.node.as_mut());
        let engine = node.and_then(|node| node.engine.as_mut());
        engine.expect("it runs")
    }

    fn members(&self) -> Vec<Member> {
        self.genesis
            .founders
            .iter()
            .map(|founder| Member {
                name: founder.name.clone(),
                raft_id: founder.raft_id,
                role: if founder.is_remote {
                    MemberRole::Learner
                } else {
                    MemberRole::Voter
                },
                addresses: Vec::new(),
                incarnation: None,
                speaks: Level::CURRENT,
            })
            .collect()
    }

    fn alive(&self) -> Vec<String> {
        self.hosts
            .iter()
            .filter(|(_, host)| host.node.is_some())
            .map(|(name, _)| name.clone())
            .collect()
    }

    fn elect(&mut self) {
        let leader = self.alive().first().cloned().expect("somebody lives");
        self.elect_node(&leader);
    }

    fn elect_node(&mut self, leader: &str) {
        self.term += 1;
        let term = Term(self.term);
        self.leader = Some(leader.to_owned());
        let mut there = self.alive();
        there.retain(|name| !self.cut_off.contains(name));
        for name in there {
            if name == leader {
                self.inject(&name, EngineOutput::Leading { term });
                self.inject(&name, EngineOutput::DispatchReady { term });
            } else {
                let leader = NodeName::from(leader);
                self.inject(&name, EngineOutput::Following { leader, term });
            }
        }
    }

    fn step(&mut self, name: &str, event: Event) {
        let now = self.clock(name);
        let Some(node) = self.hosts.get_mut(name).and_then(|host| host.node.as_mut()) else {
            return;
        };
        let effects = node.step(now, event);
        assert_eq!(node.check_invariants(), Ok(()), "{name}");
        self.effects(name, effects);
    }

    fn inject(&mut self, name: &str, output: EngineOutput) {
        let now = self.clock(name);
        let Some(node) = self.hosts.get_mut(name).and_then(|host| host.node.as_mut()) else {
            return;
        };
        node.now = now;
        let mut out = crate::manager::outbox::Outbox::default();
        node.inflow(output, &mut out);
        node.settle(&mut out);
        let effects = out.effects;
        self.effects(name, effects);
    }

    fn effects(&mut self, name: &str, effects: Vec<Effect>) {
        self.next_tick = None;
        for effect in effects {
            match effect {
                Effect::RunAgent { run, call } => self.begin_run(name, run, call),
                Effect::KillAgent(run) => self
                    .pending_mut(name, run)
                    .into_iter()
                    .for_each(|p| p.due = 0),
                Effect::Remember { key, value } => {
                    let host = self.hosts.get_mut(name).expect("known host");
                    match value {
                        Some(value) => host.tmpfs.insert(key, value),
                        None => host.tmpfs.remove(&key),
                    };
                }
                Effect::Reply { response, .. } => self.replies.push_back(response),
                Effect::Halt { reason, clean } => {
                    self.say(&format!("{name} halts ({clean}): {reason}"));
                    self.hosts.get_mut(name).expect("known host").node = None;
                    self.lost.push((
                        self.now + DETECTION_MS,
                        name.to_owned(),
                        self.hosts[name].session,
                    ));
                }
                Effect::WatchdogUntil(until) => {
                    let fed = self.fed_until.entry(name.to_owned()).or_default();
                    // What was fed up to now cannot be taken back.
                    *fed = until.0.max(self.now.min(*fed));
                }
                Effect::Log { text, .. } => self.say(&format!("[{name}] {text}")),
                Effect::Plan(request) => self.plans.push(request),
                _ => {}
            }
        }
        self.drain(name);
    }

    /// The nodes' log lines, as data.
    fn logged(&self) -> impl Iterator<Item = LogLine> {
        let lines = self.trace.iter().filter_map(|line| line.split_once("] "));
        lines.map(|(_, text)| LogLine::read(text))
    }

    fn say(&mut self, text: &str) {
        self.trace
            .push(format!("{:>6} {text}", self.now - 1_000_000));
    }

    /// Lets time pass.
    fn run(&mut self, ms: u64) {
        let end = self.now + ms;
        self.next_tick = None;
        while self.now < end {
            self.now += 10;
            self.end_runs();
            let lost: Vec<(u64, String, u64)> = {
                let now = self.now;
                let (due, rest) = std::mem::take(&mut self.lost)
                    .into_iter()
                    .partition(|(at, ..)| *at <= now);
                self.lost = rest;
                due
            };
            for (at, name, session) in lost {
                let host = &self.hosts[&name];
                if host.node.is_some() && host.session != session {
                    continue;
                }
                let since = Millis(at - DETECTION_MS);
                for other in self.alive() {
                    self.inject(&other, contact(&name, ContactState::Lost { since }));
                }
                if self.leader.as_ref() == Some(&name) && !self.alive().is_empty() {
                    self.elect();
                }
            }
            let nodes = self.hosts.values().filter_map(|host| host.node.as_ref());
            self.next_tick = self
                .next_tick
                .or_else(|| nodes.map(|node| node.deadline().0).min());
            if self.next_tick.is_none_or(|at| at > self.now) {
                continue;
            }
            for name in self.alive() {
                let is_due = self.hosts[&name]
                    .node
                    .as_ref()
                    .is_some_and(|n| n.deadline().0 <= self.now);
                if is_due {
                    self.step(&name, Event::Tick);
                }
            }
        }
    }

    /// Power is gone.
    fn cut(&mut self, name: &str) {
        self.say(&format!("power of {name} is gone"));
        let at = self.now + DETECTION_MS;
        let host = self.hosts.get_mut(name).expect("known host");
        host.is_powered = false;
        host.active.clear();
        host.tmpfs.clear();
        self.switches
            .retain(|(_, target), is_on| target != name || !*is_on);
        if host.node.take().is_some() {
            let session = host.session;
            self.lost.push((at, name.to_owned(), session));
        }
    }

    fn power_on(&mut self, name: &str) {
        let host = self.hosts.get_mut(name).expect("known host");
        host.is_powered = true;
        host.boot += 1;
        host.session += 1;
        self.start_daemon(name);
    }

    /// The daemon dies; what runs on its host goes on.
    fn kill_daemon(&mut self, name: &str) {
        let at = self.now + DETECTION_MS;
        let host = self.hosts.get_mut(name).expect("known host");
        host.node = None;
        let session = host.session;
        self.lost.push((at, name.to_owned(), session));
    }

    /// The daemon dies and is started again at once.
    fn restart_daemon(&mut self, name: &str) {
        let host = self.hosts.get_mut(name).expect("known host");
        host.node = None;
        host.session += 1;
        if self.leader.as_deref() == Some(name) {
            self.elect();
        }
        self.start_daemon(name);
    }

    /// The same where it reaches nobody: it finds so many entries on its disk.
    fn restart_cut_off(&mut self, name: &str, entries: usize) {
        self.hosts.get_mut(name).expect("known host").session += 1;
        self.starts_from_genesis(name, false);
        self.cut_off.remove(name);
        self.held_from = Some(entries);
        self.catch_up(name);
        self.held_from = None;
        self.cut_off.insert(name.to_owned());
    }

    fn ask(&mut self, name: &str, request: Request) -> Option<Response> {
        let id = ClientId(self.next_client);
        self.next_client += 1;
        self.step(name, Event::Client { id, request });
        self.run(20);
        self.replies.pop_back()
    }

    fn state(&self) -> &ClusterState {
        let leader = self.leader.as_ref().expect("a leader");
        self.hosts[leader].node.as_ref().expect("it lives").state()
    }

    fn active_on(&self, name: &str) -> Vec<&str> {
        self.hosts[name].active.iter().map(String::as_str).collect()
    }

    fn count(&self, what: &str) -> usize {
        self.trace
            .iter()
            .filter(|line| line.ends_with(&format!(" {what}")))
            .count()
    }

    /// The same up to the first confirmed fencing.
    fn count_until_fenced(&self, what: &str) -> usize {
        let lines = self.trace.iter();
        let before = lines.take_while(|line| !line.contains(" was fenced "));
        before
            .filter(|line| line.ends_with(&format!(" {what}")))
            .count()
    }

    fn position(&self, what: &str) -> usize {
        self.trace
            .iter()
            .position(|line| line.ends_with(&format!(" {what}")))
            .unwrap_or_else(|| panic!("the trace has no {what}"))
    }

    /// Equal index, equal state.
    fn check_equal(&self) {
        let states: Vec<&ClusterState> = self
            .hosts
            .values()
            .filter_map(|host| host.node.as_ref())
            .map(Node::state)
            .collect();
        for pair in states.windows(2) {
            if pair[0].applied == pair[1].applied {
                assert_eq!(pair[0].digest(), pair[1].digest());
            }
        }
    }
}

fn contact(peer: &str, state: ContactState) -> EngineOutput {
    EngineOutput::Contact {
        peer: NodeName::from(peer),
        state,
    }
}

/// A test that fails shows what its cluster did.
impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.trace.join("\n"));
        }
    }
}

/// The request to apply a configuration.
fn applying(text: impl Into<String>, who: &str) -> Request {
    Request::Apply {
        text: text.into(),
        based_on: None,
        errors: crate::api::admin::OnErrors::Refuse,
        who: who.to_owned(),
    }
}
