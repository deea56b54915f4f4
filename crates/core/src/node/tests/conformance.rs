//! R6 and R8 of the model of a pair (`engine/tests/model`) beside whole nodes.
//!
//! Two servers have a bad day, some of them with a witness. The managers are real; what their engines would do is done here as R2 to R5
//! and R7 have it: who leads, who votes, and when the survivor of two has the other one powered off.
//!
//! Put to the model when it happens: each intent (R8, and R6 after a survivor's restart), each start of an agent, and whom a leader
//! has powered off. The model goes by the log and by who can hear whom, not by what the managers hold for true.
//!
//! Not compared: that anything happens; a quorum's own fencing (`engine/tests/model/conformance.rs`); promotions, migrations and
//! clones; clusters without fence devices.

use super::attempts::DATABASE;
use super::finds::{answers, finds_its_leader_again, loses_quorum, silent};
use super::*;
use crate::api::admin::{Lifetime, Switch};
use crate::base::rng::Rng;
use crate::base::seeded::{Bug, Careless};
use crate::engine::tests::model::{A, B, Model, Node as Known, W, What, World, peer_of};

const NAMES: [&str; 3] = ["n1", "n2", "w"];
const MODEL: Model = Model::ALL_RULES;

fn number_of(name: &str) -> usize {
    let known = NAMES.iter().position(|known| *known == name);
    known.expect("a member")
}

fn small(boot: Boot) -> u8 {
    u8::try_from(boot.0).expect("a day has few boots")
}

/// What happened in some days: to see that enough did.
#[derive(Debug, Default)]
struct Seen {
    /// The service was to start on the server that did not have it last.
    moves: u64,
    /// A leader had a server powered off.
    fencings: u64,
    /// So it did since a survivor had started anew.
    doubts: u64,
    /// A survivor went on alone.
    alone: u64,
}

struct Day<'a> {
    seed: u64,
    rng: Rng,
    cluster: Cluster,
    has_witness: bool,
    /// Nobody hears it, and it hears nobody.
    isolated: Option<usize>,
    /// Who goes on alone.
    survivor: Option<usize>,
    /// The daemons that there are, and who is isolated; since when that is so; and whether all has come of it that comes of it.
    scene: ([Option<u64>; 2], Option<usize>),
    since: u64,
    is_noticed: bool,
    /// Who has met the other one since its own start (R7).
    has_met: [bool; 2],
    /// Who has asked for the other one's end, for its quorum.
    asked: Option<usize>,
    requests: u64,
    /// Entries and runs of agents that the model knows of.
    read: usize,
    begun: BTreeSet<(String, u64, RunId)>,
    world: World,
    last_holder: Option<usize>,
    seen: &'a mut Seen,
}

impl<'a> Day<'a> {
    fn new(seed: u64, has_witness: bool, seen: &'a mut Seen) -> Self {
        let names = if has_witness { &NAMES[..] } else { &NAMES[..2] };
        // Who starts alone soon has the other one powered off.
        let text = format!("{DATABASE}property dc-deadtime=2s\n");
        let mut cluster = Cluster::new(names, &text);
        cluster.comes_back = seed % 4 < 2;
        let mut world = World::default();
        world.nodes.resize_with(names.len(), Known::default);
        Self {
            seed,
            rng: Rng::new(seed),
            cluster,
            has_witness,
            isolated: None,
            survivor: None,
            scene: ([None; 2], None),
            since: 0,
            is_noticed: false,
            has_met: [false; 2],
            asked: None,
            requests: 0,
            read: 0,
            begun: BTreeSet::new(),
            world,
            last_holder: None,
            seen,
        }
    }

    #[track_caller]
    fn permits(&self, is_permitted: bool, what: &str) {
        assert!(
            is_permitted,
            "seed {}: the model does not permit {what}: {:#?}\n{}",
            self.seed,
            self.world,
            self.cluster.trace.join("\n")
        );
    }

    fn is_up(&self, server: usize) -> bool {
        self.cluster.hosts[NAMES[server]].node.is_some()
    }

    fn hear_each_other(&self) -> bool {
        self.is_up(A) && self.is_up(B) && self.isolated.is_none()
    }

    /// Who may lead now.
    fn candidates(&self) -> Vec<usize> {
        let is_there = |server: &usize| self.is_up(*server) && self.isolated != Some(*server);
        match self.survivor {
            _ if self.has_witness => {
                let mut there: Vec<usize> = [A, B].into_iter().filter(is_there).collect();
                // Alone it has no majority.
                there.extend((!there.is_empty()).then_some(W));
                there
            }
            Some(survivor) if self.is_up(survivor) => vec![survivor],
            None if self.hear_each_other() => vec![A, B],
            _ => Vec::new(),
        }
    }

    /// What the engines do.
    fn engines(&mut self) {
        if self.isolated.is_some() && !(self.is_up(A) && self.is_up(B)) {
            self.heals();
        }
        let session = |server: usize| {
            let host = &self.cluster.hosts[NAMES[server]];
            host.node.as_ref().map(|_| host.session)
        };
        let scene = ([session(A), session(B)], self.isolated);
        if scene != self.scene {
            for server in [A, B] {
                self.has_met[server] &= scene.0[server] == self.scene.0[server];
            }
            self.scene = scene;
            self.since = self.cluster.now;
            self.is_noticed = false;
            if self.hear_each_other() {
                self.has_met = [true; 2];
                self.give_up_asking();
            }
            let leader = self.cluster.leader.as_deref().map(number_of);
            if !leader.is_some_and(|leader| self.candidates().contains(&leader)) {
                self.cluster.leader = None;
            }
        }
        let verdict = self.cluster.verdict.take();
        let verdict = verdict.filter(|(request, _)| request.0 == self.requests);
        match verdict.and_then(|(_, is_off)| Some((self.asked.take()?, is_off))) {
            Some((survivor, true)) => {
                self.survivor = Some(survivor);
                self.change(peer_of(survivor), MemberRole::Returning);
                self.seen.alone += 1;
                self.leads(survivor);
            }
            Some((_, false)) => {
                (self.since, self.is_noticed) = (self.cluster.now, false);
            }
            None => {}
        }
        if !self.is_noticed && self.cluster.now - self.since >= DETECTION_MS {
            self.is_noticed = true;
            self.notice();
        }
    }

    /// Everybody hears everybody.
    fn heals(&mut self) {
        self.isolated = None;
        self.cluster.cut_off.clear();
        self.cluster.commit();
        for name in self.cluster.alive() {
            answers(&mut self.cluster, &name);
        }
    }

    /// For the detection time nothing has changed.
    fn notice(&mut self) {
        if let Some(isolated) = self.isolated {
            silent(&mut self.cluster, NAMES[isolated]);
            let since = Millis(self.cluster.now);
            for other in self.cluster.alive() {
                if other != NAMES[isolated] {
                    let lost = contact(&other, ContactState::Lost { since });
                    self.cluster.inject(NAMES[isolated], lost);
                }
            }
        }
        let candidates = self.candidates();
        for server in [A, B] {
            let is_led = !candidates.is_empty() && self.isolated != Some(server);
            if self.is_up(server) && !is_led && !candidates.contains(&server) {
                loses_quorum(&mut self.cluster, NAMES[server]);
            }
        }
        if let Some(survivor) = self.survivor
            && self.hear_each_other()
        {
            self.survivor = None;
            self.change(peer_of(survivor), MemberRole::Voter);
        }
        for name in self.cluster.alive() {
            let hears = self.cluster.leader.is_some() && !self.cluster.cut_off.contains(&name);
            if hears && !self.cluster.engine_of(&name).has_lease {
                finds_its_leader_again(&mut self.cluster, &name);
            }
        }
        if self.cluster.leader.is_none() && !candidates.is_empty() {
            let turn = self.rng.draw() as usize % candidates.len();
            self.leads(candidates[turn]);
        } else if candidates.is_empty() && self.survivor.is_none() {
            self.ask();
        }
    }

    fn leads(&mut self, leader: usize) {
        for name in self.cluster.alive() {
            if !self.cluster.cut_off.contains(&name) {
                self.cluster.engine_of(&name).has_lease = true;
            }
        }
        self.cluster.elect_node(NAMES[leader]);
    }

    /// The other one votes no more, or again.
    fn change(&mut self, server: usize, role: MemberRole) {
        let mut members = self.cluster.members();
        members[server].role = role;
        let place = self.cluster.log.len();
        self.cluster.memberships.insert(place, members);
        let entry = (Term(self.cluster.term), Vec::new(), None);
        self.cluster.log.push(entry);
        self.cluster.commit();
    }

    /// One of two that has met the other one has it powered off (R2, R3, R7).
    fn ask(&mut self) {
        let first = self.rng.draw() as usize % 2;
        let may_ask = |server: &usize| self.is_up(*server) && self.has_met[*server];
        let Some(server) = [first, peer_of(first)].into_iter().find(may_ask) else {
            return;
        };
        let (own, peer) = (NAMES[server], NAMES[peer_of(server)]);
        if self.isolated.is_some() {
            self.isolated = Some(peer_of(server));
            self.scene.1 = self.isolated;
            self.cluster.cut_off = [peer.to_owned()].into();
        }
        self.asked = Some(server);
        self.requests += 1;
        let request = EngineOutput::PairFence {
            request: PairRequest(self.requests),
            target: peer.into(),
            boot: self.cluster.incarnation(peer).boot,
            episode: self.requests,
        };
        self.cluster.inject(own, request);
    }

    /// R4: they hear each other again.
    fn give_up_asking(&mut self) {
        if let Some(server) = self.asked.take() {
            let request = PairRequest(self.requests);
            let cancelled = EngineOutput::PairFenceCancelled { request };
            self.cluster.inject(NAMES[server], cancelled);
        }
    }

    /// The model stands where the cluster stands, and is asked about all that is new.
    fn follow(&mut self) {
        let leader = self.cluster.leader.as_deref().map(number_of);
        for number in 0..self.world.nodes.len() {
            let host = &self.cluster.hosts[NAMES[number]];
            let known = &mut self.world.nodes[number];
            known.up = host.node.is_some();
            known.boot = small(Boot(host.boot));
            known.leads = leader == Some(number);
            if number != W {
                let peer = self.cluster.incarnation(NAMES[peer_of(number)]);
                known.met = self.has_met[number].then_some(small(peer.boot));
            }
        }
        // Between the two, and from each to the witness.
        let cut = |one| self.isolated == Some(one);
        self.world.cut = [self.isolated.is_some(), cut(A), cut(B)];
        while self.read < self.cluster.log.len() {
            let (term, payload, proposer) = self.cluster.log[self.read].clone();
            let by = proposer.map(|(name, ..)| number_of(&name));
            match self.cluster.memberships.get(&self.read) {
                Some(members) => {
                    let members = members.clone();
                    self.votes(&members);
                }
                None => self.reads(term, by, Entry::decode(&payload).expect("an entry")),
            }
            self.read += 1;
        }
        self.runs(leader);
    }

    fn votes(&mut self, members: &[Member]) {
        for server in [A, B] {
            let boot = small(self.cluster.incarnation(NAMES[server]).boot);
            let is_voter = members[server].role == MemberRole::Voter;
            let what = match self.world.voters(A)[server] {
                true if !is_voter => What::RemovePeer(server, boot),
                false if is_voter => What::AddPeer(server),
                _ => continue,
            };
            self.logs(what);
        }
    }

    fn logs(&mut self, what: What) {
        for known in &mut self.world.nodes {
            known.log.push((0, what));
            known.applied += 1;
        }
    }

    fn reads(&mut self, term: Term, by: Option<usize>, entry: Entry) {
        match entry {
            Entry::NodeUp {
                node, incarnation, ..
            } if node.0 != "w" => {
                self.logs(What::Joined(number_of(&node.0), small(incarnation.boot)));
            }
            Entry::Fencing(record) if !record.is_on() && record.outcome.is_confirmed() => {
                let (target, boot) = (number_of(&record.target.0), small(record.boot));
                self.logs(What::Fenced(target, boot));
            }
            Entry::Results {
                node,
                incarnation,
                reports,
            } => {
                let (on, boot) = (number_of(&node.0), small(incarnation.boot));
                for report in reports {
                    let stopped = match report.operation.as_str() {
                        "stop" => Outcome::Exited(0),
                        "monitor" if report.interval_ms == 0 => Outcome::Exited(7),
                        _ => continue,
                    };
                    if report.resource == "db" && report.result.outcome == stopped {
                        self.logs(What::Stopped(on, boot));
                    }
                }
            }
            Entry::Intents { term: of, intents } if of == term => {
                let leader = by.expect("a leader's");
                for intent in intents.iter().filter(|intent| intent.resource == "db") {
                    let on = number_of(&intent.node.0);
                    let may = self.world.may_run(&MODEL, leader, on);
                    let who = NAMES[leader];
                    self.permits(may, &format!("{who} to start db on {}", intent.node));
                    self.seen.moves += u64::from(self.last_holder.replace(on) != Some(on));
                    self.logs(What::Hold(on, small(intent.boot)));
                }
            }
            _ => {}
        }
    }

    /// What is begun must be what the log lets begin.
    fn runs(&mut self, leader: Option<usize>) {
        let name = |run: &Pending| (run.host.clone(), run.session, run.run);
        let runs = self.cluster.pending.iter();
        let new: Vec<_> = runs
            .filter(|run| !self.begun.contains(&name(run)))
            .collect();
        let mut names = Vec::new();
        for run in new {
            names.push(name(run));
            let call = &run.call;
            if call.resource == "db" && call.action == "start" {
                let holder = self.world.holder(&MODEL, A);
                let may = holder == Some(number_of(&run.host));
                self.permits(may, &format!("{} to begin the start of db", run.host));
            }
            let target = call.target.as_deref().filter(|_| call.action == "off");
            if let (Some(target), Some(leader)) = (target, leader) {
                let may = self.world.may_recover(leader, number_of(target));
                let who = NAMES[leader];
                self.permits(may, &format!("{who} to have {target} powered off"));
                self.seen.fencings += 1;
                self.seen.doubts += u64::from(self.world.doubts(leader));
            }
        }
        self.begun.extend(names);
    }

    fn run(&mut self, ms: u64) {
        let end = self.cluster.now + ms;
        while self.cluster.now < end {
            self.engines();
            self.follow();
            self.cluster.run(10);
            self.follow();
        }
    }

    fn passes(&mut self) {
        self.run(3_000);
        for _ in 0..30 {
            self.happens();
            let ms = self.rng.draw() % 40 * 100;
            self.run(ms);
        }
    }

    /// Who has read a power as off may tell the log long after that.
    fn comes_late(&mut self) {
        let entries = self.cluster.log.iter().rev();
        let mut entries = entries.filter_map(|(_, payload, _)| Entry::decode(payload).ok());
        let known = entries.find_map(|entry| match entry {
            Entry::Fencing(record) => Some(record),
            _ => None,
        });
        if let Some(mut record) = known.filter(|_| self.cluster.leader.is_some()) {
            record.took_ms += 1;
            let entry = Entry::Fencing(record).encode();
            let term = Term(self.cluster.term);
            self.cluster.log.push((term, entry, None));
            self.cluster.commit();
        }
    }

    /// One more misfortune, or the end of one.
    fn happens(&mut self) {
        let server = self.rng.draw() as usize % 2;
        let name = NAMES[server];
        let host = &self.cluster.hosts[name];
        let (is_up, is_powered) = (host.node.is_some(), host.is_powered);
        let device = format!("st{}", server + 1);
        let ms = self.rng.draw() % 30 * 100;
        match self.rng.draw() % 11 {
            0 | 1 if is_up => self.cluster.cut(name),
            2..=4 if !is_powered => self.cluster.power_on(name),
            2..=4 if !is_up => {
                self.cluster.hosts.get_mut(name).expect("known").session += 1;
                self.cluster.start_daemon(name);
            }
            2 if is_up => self.cluster.kill_daemon(name),
            5 if self.hear_each_other() => {
                self.isolated = Some(server);
                self.cluster.cut_off.insert(name.to_owned());
            }
            6 if self.isolated.is_some() => self.heals(),
            7 if !self.cluster.dead_bmcs.remove(&device) => {
                self.cluster.dead_bmcs.insert(device);
            }
            8 => {
                let actions = ["db start", "db stop", &format!("{device} off")].map(str::to_owned);
                let turn = self.rng.draw() as usize % actions.len();
                self.cluster.slow.insert(actions[turn].clone(), 10 + ms);
            }
            9 => self.comes_late(),
            10 => {
                if let Some(leader) = self.cluster.leader.clone() {
                    let switch = [Switch::On, Switch::Off][self.rng.draw() as usize % 2];
                    let request = Request::Standby {
                        node: name.into(),
                        switch,
                        lifetime: Lifetime::Forever,
                        who: String::new(),
                    };
                    self.cluster.ask(&leader, request);
                }
            }
            _ => {}
        }
    }
}

#[test]
fn two_servers_run_and_fence_what_the_model_lets_them() {
    let mut seen = Seen::default();
    for seed in 0..60 {
        Day::new(seed, false, &mut seen).passes();
    }
    println!("{seen:?}");
    let is_enough = seen.moves > 60 && seen.fencings > 20 && seen.doubts > 5 && seen.alone > 20;
    assert!(is_enough, "too little happened: {seen:?}");
}

#[test]
fn so_they_do_with_a_witness() {
    let mut seen = Seen::default();
    for seed in 0..60 {
        Day::new(seed, true, &mut seen).passes();
    }
    println!("{seen:?}");
    let is_enough = seen.moves > 60 && seen.fencings > 20;
    assert!(is_enough, "too little happened: {seen:?}");
}

/// Days until a careless version does what the model forbids.
const DAYS: std::ops::Range<u64> = 0..1_000;

#[test]
#[should_panic = "to start db on"]
fn without_r6_a_survivor_believes_an_old_log() {
    let _bug = Careless::with(Bug::OffForGood);
    DAYS.for_each(|seed| Day::new(seed, false, &mut Seen::default()).passes());
}

#[test]
#[should_panic = "to start db on"]
fn without_r8_nobody_waits_until_the_lost_one_is_off() {
    let _bug = Careless::with(Bug::FencingNotAwaited);
    DAYS.for_each(|seed| Day::new(seed, true, &mut Seen::default()).passes());
}
