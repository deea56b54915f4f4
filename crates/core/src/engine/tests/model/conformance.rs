//! Real engines beside the model, step by step.
//!
//! Two servers have a bad day, some of them with a witness that is being removed. The model stands where the engines stand, and
//! whatever one of them does next the model must permit there, and come to the same.
//!
//! Compared after every step, on every node: who votes, and whether it may have its peer powered off for quorum (R2). What
//! anybody calls committed is the same everywhere, and a term has one leader.
//!
//! Put to the model when it happens: to ask for votes, each vote, to lead, each entry that changes the voters or names the
//! pair, how much a leader calls committed, to have the peer powered off, and to go on alone.
//!
//! R3 rests on who is lost. That is not the engine's word: it may hold its peer for lost, and act on that, only when the network has
//! delivered no answer of the peer for the detection time.
//!
//! Not compared: that anything happens (the model and the network only permit); what runs where (R6 and R8 are the manager's:
//! `node/tests/conformance.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use raft::eraftpb;

use super::{Entry, Model, Node, Nodes, Proposal, Step, W, What, World, count, life, peer_of};
use crate::api::batch::Saved;
use crate::api::members::MemberChange;
use crate::base::ids::{Boot, Incarnation, NodeName, Tag};
use crate::base::rng::Rng;
use crate::base::seeded::{Bug, Careless};
use crate::engine::consensus::memory_log::MemoryLog;
use crate::engine::consensus::saved;
use crate::engine::tests::cluster::{Cluster, names};
use crate::engine::wire::entry::{ChangeKind, Content, LogEntry, Record};
use crate::engine::{Engine, EngineInput};

/// The index of the founding snapshot: the model's logs begin behind it.
const FOUNDED: u64 = 1;

/// All rules, and no end.
const MODEL: Model = Model {
    terms_max: u8::MAX,
    entries_max: usize::MAX,
    ..Model::ALL_RULES
};

/// So many entries of the model's log.
fn length(index: u64) -> usize {
    usize::try_from(index - FOUNDED).expect("a day has few entries")
}

fn small(number: u64) -> u8 {
    u8::try_from(number).expect("a day has few terms and boots")
}

fn node_of(raft_id: u64) -> usize {
    usize::from(small(raft_id)) - 1
}

/// What happened in some runs: to see that enough did.
#[derive(Debug, Default)]
struct Seen {
    eligible: u64,
    elections: u64,
    requests: u64,
    seizures: u64,
    restarts: u64,
}

/// The model beside a cluster.
struct Replay<'a> {
    seed: u64,
    names: Vec<NodeName>,
    world: World,
    /// Of each node, in the order in which they began.
    boots: [Vec<Boot>; 3],
    /// And the starts of its daemon.
    lives: [Vec<Incarnation>; 3],
    /// Whatever was proposed, by place and term.
    entries: BTreeMap<(usize, u8), What>,
    /// Whom somebody voted for, by term and voter.
    votes: BTreeMap<(u8, usize), usize>,
    /// How often each has asked for its peer's end.
    requests: [usize; 3],
    /// Who asked in which life for the end of which boot.
    asked: BTreeSet<(usize, u8, u8)>,
    seen: &'a mut Seen,
}

impl<'a> Replay<'a> {
    /// Before the first step after the start.
    fn new(cluster: &Cluster, seed: u64, seen: &'a mut Seen) -> Self {
        let names: Vec<_> = cluster.nodes.keys().cloned().collect();
        let world = World {
            nodes: vec![Node::default(); names.len()],
            ..World::default()
        };
        let mut replay = Self {
            seed,
            names,
            world,
            boots: Default::default(),
            lives: Default::default(),
            entries: BTreeMap::new(),
            votes: BTreeMap::new(),
            requests: [0; 3],
            asked: BTreeSet::new(),
            seen,
        };
        replay.follow(cluster);
        replay
    }

    #[track_caller]
    fn permits(&self, is_permitted: bool, node: usize, what: impl Display) {
        assert!(
            is_permitted,
            "seed {}: the model does not let {} {what}: {:#?}",
            self.seed, self.names[node], self.world
        );
    }

    fn run(&mut self, cluster: &mut Cluster, ms: u64) {
        let end = cluster.now.plus(ms);
        while cluster.advance(end) {
            self.follow(cluster);
        }
        cluster.now = end;
    }

    /// One engine has taken a step, or was switched on or off.
    fn follow(&mut self, cluster: &Cluster) {
        for number in 0..self.names.len() {
            let node = &cluster.nodes[&self.names[number]];
            // Who knows that it was removed takes part no more than one that is off.
            match node.engine.as_ref().filter(|engine| !engine.is_removed) {
                Some(engine) => {
                    self.follow_one(cluster, number, engine);
                    self.asks(cluster, number);
                    self.misses(cluster, number, engine);
                    self.agrees(number, engine);
                }
                None if self.world.nodes[number].up => self.goes_off(number, &node.disk),
                None => {}
            }
        }
    }

    fn follow_one(&mut self, cluster: &Cluster, number: usize, engine: &Engine) {
        let log = engine.consensus.log();
        let hard = log.hard_state();
        let leads = engine.consensus.role().leads;
        let (boot, session) = self.life(number, engine.life.incarnation);
        let met = self.met(number, engine);
        let own = &mut self.world.nodes[number];
        let led = own.leads.then_some(own.term);
        own.up = true;
        (own.boot, own.session) = (boot, session);
        (own.met, own.met_session) = met.map_or((None, 0), |(boot, session)| (Some(boot), session));
        own.leads &= leads;
        if engine.consensus.is_stopped() && length(log.last()) > own.log.len() {
            self.seizes(cluster, number, engine);
        }
        let proposed = self.hears(number, log);
        self.commits(cluster, number, length(hard.commit));
        let own = &mut self.world.nodes[number];
        own.applied = length(engine.consensus.applied());
        own.term = small(hard.term);
        let (term, has_applied) = (own.term, own.applied <= own.commit);
        self.permits(has_applied, number, "apply what is not committed");
        if hard.vote != 0 {
            self.votes(number, term, node_of(hard.vote));
        }
        if leads && led != Some(term) {
            self.wins(number, term);
        }
        self.proposes(number, proposed);
    }

    /// What its disk kept.
    fn goes_off(&mut self, number: usize, disk: &Saved) {
        let disk = saved::decode(disk).expect("the disk is whole");
        let log = disk.log.after(FOUNDED).map(|entry| self.entry(entry));
        let log: Vec<Entry> = log.collect();
        let hard = disk.log.hard_state();
        self.world.nodes[number] = Node {
            up: false,
            boot: self.world.nodes[number].boot,
            term: small(hard.term),
            durable: log.len(),
            log,
            commit: length(hard.commit),
            applied: length(disk.applied),
            ..Node::default()
        };
    }

    /// R3: what was delivered to it lets it hold its peer for lost.
    fn may_miss(&self, cluster: &Cluster, number: usize) -> bool {
        let peer = &self.names[peer_of(number)];
        let since = cluster.nodes[&self.names[number]].silent_since(peer);
        cluster.now.since(since) >= cluster.settings.detection_ms
    }

    fn misses(&self, cluster: &Cluster, number: usize, engine: &Engine) {
        if number != W && engine.contacts.is_lost(&self.names[peer_of(number)]) {
            let may = self.may_miss(cluster, number);
            self.permits(may, number, "hold its peer for lost");
        }
    }

    /// R3 to R5: it goes on alone.
    fn seizes(&mut self, cluster: &Cluster, number: usize, engine: &Engine) {
        let log = engine.consensus.log();
        let written = self.entry(log.entry(log.last()).expect("the last one"));
        let (term, What::RemovePeer(peer, boot)) = written else {
            panic!("seed {}: {written:?} replaces a vote", self.seed);
        };
        let (own, other) = (&self.world.nodes[number], &self.world.nodes[peer]);
        let has_ended = !other.up || other.boot != boot;
        let has_asked = self
            .asked
            .contains(&(number, life(own.boot, own.session), boot));
        let is_lost = self.may_miss(cluster, number);
        let may = has_ended && has_asked && is_lost && self.world.is_eligible(number);
        self.permits(may, number, "go on alone");
        self.world.nodes[number].asked = Some((boot, true));
        self.world.take(&MODEL, Step::Seize(number));
        let own = &self.world.nodes[number];
        let is_same = own.log.last() == Some(&written);
        self.entries.insert((own.log.len() - 1, term), written.1);
        self.votes.insert((term, number), number);
        self.permits(is_same, number, format_args!("write {written:?}"));
        self.seen.seizures += 1;
    }

    /// Takes in what others proposed; gives what it proposes itself.
    fn hears(&mut self, number: usize, log: &MemoryLog) -> Vec<Entry> {
        let own = &self.world.nodes[number];
        let mut same = own.log.len();
        // Place and term name an entry and all before it: that is the library's promise.
        let is_there = |length: usize| {
            let entry = log.entry(FOUNDED + length as u64);
            entry.is_some_and(|entry| small(entry.term) == own.log[length - 1].0)
        };
        while same > 0 && !is_there(same) {
            same -= 1;
        }
        let keeps = same >= own.commit;
        self.permits(keeps, number, "drop a committed entry");
        let new = log.after(FOUNDED + same as u64);
        let mut new: Vec<Entry> = new.map(|entry| self.entry(entry)).collect();
        let is_known = |(place, (term, what)): &(usize, &Entry)| {
            self.entries.get(&(*place, *term)) == Some(what)
        };
        let known = (same..).zip(&new).take_while(is_known).count();
        let proposed = new.split_off(known);
        let own = &mut self.world.nodes[number];
        own.log.truncate(same);
        own.log.append(&mut new);
        proposed
    }

    fn commits(&mut self, cluster: &Cluster, number: usize, commit: usize) {
        let own = &self.world.nodes[number];
        if commit <= own.commit {
            return;
        }
        let may = if own.leads {
            self.read_disks(cluster);
            let most = self.world.can_commit(&MODEL, number);
            most.is_some_and(|most| commit <= most)
        } else {
            commit <= self.world.committed.len()
        };
        self.permits(may, number, format_args!("call {commit} entries committed"));
        self.world.nodes[number].commit = commit;
        self.world.commits(number);
    }

    /// R1: only what is on disk counts.
    fn read_disks(&mut self, cluster: &Cluster) {
        for (name, own) in self.names.iter().zip(&mut self.world.nodes) {
            let disk = &cluster.nodes[name].disk.entries;
            // What an earlier leader sent may stand there still.
            let is_there = |length: &usize| {
                let Some(place) = length.checked_sub(1) else {
                    return true;
                };
                let entry = LogEntry::decode(&disk[place]).expect("the disk is whole");
                small(entry.term) == own.log[place].0
            };
            let most = own.log.len().min(disk.len());
            own.durable = (0..=most).rev().find(is_there).unwrap_or(0);
        }
    }

    fn votes(&mut self, number: usize, term: u8, candidate: usize) {
        if self.votes.insert((term, number), candidate) == Some(candidate) {
            return;
        }
        if candidate == number {
            let may = self.world.may_campaign(&MODEL, number);
            self.permits(may, number, "ask for votes");
        } else {
            let may = self.world.would_vote(number, candidate);
            let whom = &self.names[candidate];
            self.permits(may, number, format_args!("vote for {whom} in term {term}"));
        }
    }

    fn wins(&mut self, number: usize, term: u8) {
        let voters = self.world.voters(number);
        let has_vote =
            |voter: &usize| voters[*voter] && self.votes.get(&(term, *voter)) == Some(&number);
        let votes = (0..voters.len()).filter(has_vote).count();
        self.permits(votes > count(voters) / 2, number, "lead");
        self.world.nodes[number].leads = true;
        self.world.lead(number, term);
        self.seen.elections += 1;
    }

    fn proposes(&mut self, number: usize, entries: Vec<Entry>) {
        for (term, what) in entries {
            let own = &self.world.nodes[number];
            let leads = own.leads && own.term == term;
            let place = own.log.len();
            self.permits(leads, number, "have an entry that nobody proposed");
            let (proposal, expected) = match what {
                What::RemoveWitness => (Some(Proposal::RemoveWitness), what),
                What::Pair(_) => (Some(Proposal::Pair), what),
                // The model's peer gets its vote in one step.
                What::AddLearner(peer) | What::AddPeer(peer) => {
                    (Some(Proposal::AddPeer), What::AddPeer(peer))
                }
                _ => (None, what),
            };
            if let Some(proposal) = proposal {
                let may = self.world.proposal(&MODEL, number, proposal) == Some(expected);
                self.permits(may, number, format_args!("propose {what:?}"));
            }
            self.entries.insert((place, term), what);
            self.world.nodes[number].log.push((term, what));
        }
    }

    /// R2 and R3: it has its peer powered off.
    fn asks(&mut self, cluster: &Cluster, number: usize) {
        let requests = cluster.nodes[&self.names[number]].fence_requests;
        if std::mem::replace(&mut self.requests[number], requests) == requests {
            return;
        }
        let may = self.may_miss(cluster, number) && self.world.is_eligible(number);
        self.permits(may, number, "have its peer powered off");
        let own = &self.world.nodes[number];
        let met = own.met.expect("who is eligible has met its peer");
        self.asked
            .insert((number, life(own.boot, own.session), met));
        self.seen.requests += 1;
    }

    fn agrees(&mut self, number: usize, engine: &Engine) {
        let mut voters = Nodes::default();
        for voter in &engine.consensus.log().configuration().voters {
            voters[node_of(*voter)] = true;
        }
        let is_same = self.world.voters(number) == voters;
        self.permits(
            is_same,
            number,
            format_args!("count the votes of {voters:?}"),
        );
        let says = engine.ineligibility();
        // The engine may know one reason more: that it should be off itself.
        let is_ghost = engine.is_fenced_but_running();
        let is_same = self.world.is_eligible(number) == says.is_none() || is_ghost;
        self.permits(is_same, number, format_args!("say of R2: {says:?}"));
        self.permits(self.world.broken.is_none(), number, "do this");
        self.seen.eligible += u64::from(says.is_none());
    }

    /// An entry as the model has it.
    fn entry(&mut self, entry: &eraftpb::Entry) -> Entry {
        let known = LogEntry::from_library(entry).expect("this version wrote it");
        let what = match known.content {
            Content::Change(change) => {
                let node = node_of(change.raft_id);
                let ended = change.certificate.and_then(|proof| proof.boot);
                match (change.kind, ended) {
                    (ChangeKind::AddLearner, _) => What::AddLearner(node),
                    (ChangeKind::AddVoter, _) => What::AddPeer(node),
                    (ChangeKind::Remove, Some(boot)) => {
                        What::RemovePeer(node, self.boot(node, boot))
                    }
                    (ChangeKind::Remove, None) => What::RemoveWitness,
                }
            }
            Content::Plain(data) => match Record::decode(&data) {
                Ok(Record::Pair(pair)) => {
                    let lives = [0, 1].map(|node| self.life(node, pair.lives[node].1));
                    What::Pair(lives.map(|(boot, session)| life(boot, session)))
                }
                _ => What::Begin,
            },
        };
        (small(entry.term), what)
    }

    /// The model counts boots.
    fn boot(&mut self, node: usize, boot: Boot) -> u8 {
        let boots = &mut self.boots[node];
        let known = boots.iter().position(|known| *known == boot);
        let number = known.unwrap_or_else(|| {
            boots.push(boot);
            boots.len() - 1
        });
        small(number as u64)
    }

    /// And the sessions of each.
    fn life(&mut self, node: usize, incarnation: Incarnation) -> (u8, u8) {
        let lives = &mut self.lives[node];
        if !lives.contains(&incarnation) {
            lives.push(incarnation);
        }
        let before = lives.iter().take_while(|known| **known != incarnation);
        let session = before
            .filter(|known| known.boot == incarnation.boot)
            .count();
        (self.boot(node, incarnation.boot), small(session as u64))
    }

    fn met(&mut self, number: usize, engine: &Engine) -> Option<(u8, u8)> {
        if number == W {
            return None;
        }
        let peer = peer_of(number);
        let life = engine.contacts.life(&self.names[peer])?;
        Some(self.life(peer, life.incarnation))
    }

    /// The two servers have a bad day. `also` is done between two of their misfortunes.
    fn bad_day(&mut self, cluster: &mut Cluster, mut also: impl FnMut(&mut Cluster, u64)) {
        let mut rng = Rng::new(self.seed);
        let all = names(2);
        for _ in 0..40 {
            let name = all[(rng.draw() % 2) as usize].clone();
            let is_on = cluster.nodes[&name].engine.is_some();
            match rng.draw() % 8 {
                0 if is_on => cluster.stop(&name),
                1 | 2 if !is_on => cluster.power_on(&name),
                3 => cluster.isolate(&name),
                4 => cluster.heal(),
                5 if is_on => {
                    cluster.propose(&name, b"entry");
                }
                6 if is_on && rng.draw().is_multiple_of(2) => {
                    cluster.stop(&name);
                    self.follow(cluster);
                    cluster.start_daemon(&name);
                    self.seen.restarts += 1;
                }
                _ => {}
            }
            self.follow(cluster);
            also(cluster, rng.draw());
            self.follow(cluster);
            self.run(cluster, rng.draw() % 40 * 10);
        }
    }
}

#[test]
fn two_engines_do_what_the_model_lets_them_do() {
    let mut seen = Seen::default();
    for seed in 0..90 {
        let mut cluster = Cluster::started(2, 9_000 + seed);
        Replay::new(&cluster, seed, &mut seen).bad_day(&mut cluster, |_, _| {});
    }
    println!("{seen:?}");
    assert!(
        seen.eligible > 1_000 && seen.elections > 60 && seen.requests > 5 && seen.seizures > 2,
        "too little happened: {seen:?}"
    );
    assert!(seen.restarts > 50, "{seen:?}");
}

#[test]
#[should_panic = "does not let n1 have its peer powered off"]
fn without_r3_they_fence_each_other_too_early() {
    let _bug = Careless::with(Bug::FencesTooEarly);
    two_engines_do_what_the_model_lets_them_do();
}

/// Whoever leads removes the witness, if it has not been done.
fn remove_witness(cluster: &mut Cluster, tag: Tag) {
    let name = NodeName::from("n3");
    let Some(leader) = cluster.leader() else {
        return;
    };
    if cluster.engine(&leader.0).roster.by_name(&name).is_some() {
        let is_off = false;
        let change = MemberChange::Remove { name, is_off };
        cluster.step(&leader, EngineInput::ChangeMembers { tag, change });
    }
}

/// The witness is removed: while it is there, while it is off for a time, and when it is off for good, which an operator
/// says at some moment.
#[test]
fn so_they_do_while_their_witness_is_removed() {
    let mut seen = [Seen::default(), Seen::default(), Seen::default()];
    for seed in 0..60 {
        let mut cluster = Cluster::started(3, 9_100 + seed);
        let witness = NodeName::from("n3");
        let way = seed as usize % 3;
        let mut replay = Replay::new(&cluster, seed, &mut seen[way]);
        replay.run(&mut cluster, 2_000);
        if way > 0 {
            cluster.stop(&witness);
            replay.follow(&cluster);
            replay.run(&mut cluster, 2_000);
        }
        let mut tags = (1 << 32..).map(Tag);
        replay.bad_day(&mut cluster, |cluster, chance| {
            remove_witness(cluster, tags.next().expect("there is no last one"));
            let is_off = cluster.nodes[&witness].engine.is_none();
            match way {
                1 if is_off && chance % 10 == 0 => cluster.power_on(&witness),
                2 if chance % 10 == 0 => {
                    for server in names(2) {
                        let name = witness.clone();
                        cluster.step(&server, EngineInput::NodeFenced { name, boot: None });
                    }
                }
                _ => {}
            }
        });
    }
    println!("{seen:?}");
    let is_enough = |seen: &Seen| seen.eligible > 100 && seen.requests > 1 && seen.seizures > 0;
    assert!(seen.iter().all(is_enough), "too little happened: {seen:?}");
}
