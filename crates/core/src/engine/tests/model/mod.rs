//! The rules of a pair (R1 to R8, `docs/internals/safety.md`) as a model that is searched exhaustively.
//!
//! It has what the consensus library has: membership takes effect when an entry is *applied*, entries wait for the disk,
//! a power loss takes what was not synced, and so does the end of a daemon, whose resource runs on. Elections and replication are single steps; that permits more than the
//! library does (no leases, no timeouts), never less. Each rule can be left out: then the search must find what it is for.
//!
//! The implementation is held against it on random traces: engines for R1 to R5 and R7 (`conformance.rs`), whole nodes for R6 and R8
//! (`node/tests/conformance.rs`).

mod conformance;
mod forget;
mod search;
mod steps;

/// The nodes of a pair; the third is the witness.
pub const A: usize = 0;
pub const B: usize = 1;
pub const W: usize = 2;

/// Some of them.
pub type Nodes = [bool; 3];

/// Both nodes of a pair.
const PAIR: Nodes = [true, true, false];

fn only(node: usize) -> Nodes {
    let mut nodes = [false; 3];
    nodes[node] = true;
    nodes
}

fn count(nodes: Nodes) -> usize {
    nodes.iter().filter(|is_in| **is_in).count()
}

/// What an entry says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum What {
    /// The first of a leader's term, or anything else that no rule looks at.
    Begin,
    /// The witness leaves.
    RemoveWitness,
    /// The pair: the lives of both (`life`).
    Pair([u8; 2]),
    /// A peer's vote is replaced: it was powered off in this boot.
    RemovePeer(usize, u8),
    /// The peer follows again, without a vote. The search gives it the vote at once.
    AddLearner(usize),
    /// The peer votes again.
    AddPeer(usize),
    /// A node was powered off for recovery, in this boot.
    Fenced(usize, u8),
    /// The resource is to run there, in this boot.
    Hold(usize, u8),
    /// It does not run there, says that node in this boot. The search has nobody say so.
    Stopped(usize, u8),
    /// The node is there in this boot. The search has nobody write that down.
    Joined(usize, u8),
}

impl What {
    fn is_configuration(self) -> bool {
        matches!(
            self,
            Self::RemoveWitness | Self::RemovePeer(..) | Self::AddLearner(_) | Self::AddPeer(_)
        )
    }
}

pub type Entry = (u8, What);

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Node {
    pub up: bool,
    pub boot: u8,
    /// Counts the starts of its daemon within that boot.
    session: u8,
    term: u8,
    pub leads: bool,
    pub log: Vec<Entry>,
    durable: usize,
    commit: usize,
    /// What its disk says of that: a commit index alone is written with the next entries (R1).
    known: usize,
    pub applied: usize,
    /// The peer's boot as met in this life.
    pub met: Option<u8>,
    /// And its session.
    met_session: u8,
    /// The boot that this node's request names, and whether the device has confirmed it.
    asked: Option<(u8, bool)>,
    /// The same of a request whose episode is over: the device goes on with it.
    earlier: Option<(u8, bool)>,
}

impl Node {
    /// A change of the voters lies above what it has applied, up to this length of its log.
    fn has_change_above(&self, length: usize) -> bool {
        self.log[self.applied..length]
            .iter()
            .any(|(_, what)| what.is_configuration())
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct World {
    pub nodes: Vec<Node>,
    /// A-B, A-W, B-W.
    pub cut: [bool; 3],
    /// Who led, by term.
    leaders: Vec<Option<usize>>,
    /// The longest log that anybody ever called committed.
    committed: Vec<Entry>,
    runs: [bool; 2],
    /// A node had a peer powered off that it could have asked.
    fences_a_neighbour: bool,
    cuts_left: u8,
    crashes_left: u8,
    restarts_left: u8,
    broken: Option<&'static str>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Step {
    Elect(usize),
    Propose(usize, Proposal),
    Replicate(usize, usize),
    Sync(usize),
    Commit(usize),
    Apply(usize),
    Crash(usize),
    Start(usize),
    Restart(usize),
    Cut(usize),
    Heal(usize),
    Meet(usize),
    Ask(usize),
    Fence(usize),
    FenceLate(usize),
    Believe(usize),
    Seize(usize),
    FenceForRecovery(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Proposal {
    RemoveWitness,
    Pair,
    AddPeer,
    Hold,
}

/// Which rules are kept, and how far the search goes.
#[derive(Debug, Clone, Copy)]
pub struct Model {
    pub witness: bool,
    pub r1: bool,
    pub r2: bool,
    pub r3: bool,
    pub r4: bool,
    pub r5: bool,
    pub r6: bool,
    pub r7: bool,
    pub r8: bool,
    /// What an earlier episode ended counts only until another boot of the peer has spoken (R4, too).
    pub forgets_what_ended: bool,
    /// The library's own: who knows that a change of the voters is committed applies it before it asks for votes.
    pub applies_first: bool,
    pub terms_max: u8,
    pub entries_max: usize,
    pub crashes: u8,
    /// So often a daemon is started anew on a machine that runs on.
    pub restarts: u8,
    /// What such a daemon had started is known to run on (R8, too).
    pub outlives_daemon: bool,
    pub cuts: u8,
    /// The resource runs on the first leader already, and everybody knows.
    pub starts_with_a_holder: bool,
    /// B was fenced and replaced, has booted, and votes again.
    pub starts_after_a_return: bool,
    /// The witness was removed, and not everybody knows.
    pub starts_without_witness: bool,
    /// What leaders may propose; only who may let something run has others powered off for it.
    pub proposals: &'static [Proposal],
    /// How many cables may break: the first is that between the two. A cut to the witness lets nobody do more than that nothing is sent.
    pub cables: usize,
}

impl Model {
    pub const ALL_RULES: Self = Self {
        witness: false,
        r1: true,
        r2: true,
        r3: true,
        r4: true,
        r5: true,
        r6: true,
        r7: true,
        r8: true,
        forgets_what_ended: true,
        applies_first: true,
        terms_max: 4,
        entries_max: 4,
        crashes: 1,
        restarts: 0,
        outlives_daemon: true,
        cuts: 1,
        starts_with_a_holder: false,
        starts_after_a_return: false,
        starts_without_witness: false,
        cables: 3,
        proposals: &[
            Proposal::RemoveWitness,
            Proposal::Pair,
            Proposal::AddPeer,
            Proposal::Hold,
        ],
    };
}

fn link(one: usize, other: usize) -> usize {
    one + other - 1
}

/// One number for a boot and a session. That of a boot's first session is the boot's own.
fn life(boot: u8, session: u8) -> u8 {
    assert!(boot < 16 && session < 16, "a day has few of either");
    session << 4 | boot
}

pub fn peer_of(node: usize) -> usize {
    1 - node
}

impl World {
    pub fn new(model: &Model) -> Self {
        let first = match (model.witness, model.starts_with_a_holder) {
            (_, true) => What::Hold(A, 0),
            (true, false) => What::Begin,
            (false, false) => What::Pair([0, 0]),
        };
        let mut log = vec![(1, first)];
        if model.starts_after_a_return {
            log.extend([
                (2, What::RemovePeer(B, 0)),
                (3, What::Begin),
                (3, What::AddPeer(B)),
            ]);
        }
        let known = log.len();
        let term = log[known - 1].0;
        // It has booted since.
        let boot_of = |number: usize| u8::from(model.starts_after_a_return && number == B);
        let node = |number: usize| Node {
            up: true,
            boot: boot_of(number),
            session: 0,
            term,
            leads: number == A,
            log: log.clone(),
            durable: known,
            commit: known,
            known,
            applied: known,
            met: (number != W).then(|| boot_of(peer_of(number))),
            met_session: 0,
            asked: None,
            earlier: None,
        };
        let count = if model.witness { 3 } else { 2 };
        let mut world = Self {
            nodes: (0..count).map(node).collect(),
            committed: log.clone(),
            runs: [model.starts_with_a_holder, false],
            cuts_left: model.cuts,
            crashes_left: model.crashes,
            restarts_left: model.restarts,
            ..Self::default()
        };
        world.lead(A, term);
        world
    }

    /// The leader has removed the witness, and one more has that on its disk. The third one has not heard of it; a witness has
    /// not since it is off, but will come back.
    fn without_witness(mut self, other: usize) -> Self {
        for node in [A, other] {
            let own = &mut self.nodes[node];
            own.log.push((own.term, What::RemoveWitness));
            own.durable += 1;
        }
        self.nodes[A].commit += 1;
        self.nodes[A].applied += 1;
        self.commits(A);
        if other != W {
            self.goes_off(W);
        }
        self
    }

    fn count(&self) -> usize {
        self.nodes.len()
    }

    fn reaches(&self, one: usize, other: usize) -> bool {
        one != other && self.nodes[one].up && self.nodes[other].up && !self.cut[link(one, other)]
    }

    /// The voters as this node has applied them.
    pub fn voters(&self, node: usize) -> Nodes {
        let mut voters = [true, true, self.count() > 2];
        let node = &self.nodes[node];
        for (_, what) in &node.log[..node.applied] {
            match *what {
                What::RemoveWitness => voters[W] = false,
                What::RemovePeer(gone, _) | What::AddLearner(gone) => voters[gone] = false,
                What::AddPeer(back) => voters[back] = true,
                _ => {}
            }
        }
        voters
    }

    fn is_pair(&self, node: usize) -> bool {
        node != W && self.voters(node) == PAIR
    }

    /// The last applied pair entry, after any change of the voters, names both lives as this node knows them.
    fn is_named(&self, node: usize) -> bool {
        let own = &self.nodes[node];
        let named = own.log[..own.applied]
            .iter()
            .rev()
            .find(|(_, what)| matches!(what, What::Pair(_)) || what.is_configuration());
        self.lives(node)
            .is_some_and(|lives| matches!(named, Some((_, What::Pair(boots))) if *boots == lives))
    }

    /// The lives of both, if this one has met its peer.
    fn lives(&self, node: usize) -> Option<[u8; 2]> {
        let own = &self.nodes[node];
        let mut lives = [life(own.met?, own.met_session); 2];
        lives[node] = life(own.boot, own.session);
        Some(lives)
    }

    /// R2. That no removed voter is awaited is said by the pair entry: it is proposed only then.
    fn is_eligible(&self, node: usize) -> bool {
        let own = &self.nodes[node];
        self.is_pair(node) && !own.has_change_above(own.log.len()) && self.is_named(node)
    }

    fn may_fence(&self, model: &Model, node: usize) -> bool {
        let is_lost = !self.reaches(node, peer_of(node));
        if !self.is_pair(node) || !is_lost && model.r3 {
            return false;
        }
        let starts_alone = !model.r7 && self.nodes[node].met.is_none();
        !model.r2 || starts_alone || self.is_eligible(node)
    }

    /// R2: who is named by the pair and could replace its peer's vote listens to no third.
    fn ignores(&self, node: usize, from: usize) -> bool {
        node != W && from != peer_of(node) && self.is_eligible(node)
    }

    fn last(&self, node: usize) -> (u8, usize) {
        let log = &self.nodes[node].log;
        (log.last().map_or(0, |(term, _)| *term), log.len())
    }

    fn is_removed(&self, node: usize) -> bool {
        !self.voters(node)[node]
    }

    fn lead(&mut self, node: usize, term: u8) {
        let term = usize::from(term);
        if self.leaders.len() <= term {
            self.leaders.resize(term + 1, None);
        }
        if *self.leaders[term].get_or_insert(node) != node {
            self.broken = Some("two leaders in one term");
        }
    }

    /// What a node calls committed must be what everybody ever called so.
    fn commits(&mut self, node: usize) {
        let own = &self.nodes[node];
        let log = &own.log[..own.commit];
        let both = log.len().min(self.committed.len());
        if log[..both] != self.committed[..both] {
            self.broken = Some("a committed entry is lost");
        } else if log.len() > both {
            self.committed = log.to_vec();
        }
    }

    /// Whether it may ask for votes.
    fn may_campaign(&self, model: &Model, node: usize) -> bool {
        let own = &self.nodes[node];
        let must_wait = model.applies_first && own.has_change_above(own.commit);
        own.up && !own.leads && !self.is_removed(node) && !must_wait
    }

    /// Whether that voter would have this leader, if it has promised nothing to another one.
    fn would_vote(&self, voter: usize, candidate: usize) -> bool {
        self.last(candidate) >= self.last(voter)
            && !self.ignores(voter, candidate)
            && !self.is_removed(voter)
    }

    /// Who would vote for it in the next term, itself included; `None`: it cannot win.
    fn votes(&self, model: &Model, node: usize) -> Option<Nodes> {
        if !self.may_campaign(model, node) {
            return None;
        }
        let term = self.nodes[node].term + 1;
        let voters = self.voters(node);
        let mut votes = only(node);
        for voter in (0..self.count()).filter(|voter| voters[*voter] && *voter != node) {
            votes[voter] = self.reaches(node, voter)
                && term > self.nodes[voter].term
                && self.would_vote(voter, node);
        }
        (count(votes) > count(voters) / 2).then_some(votes)
    }

    /// How much of its log a leader may call committed, if that is news.
    fn can_commit(&self, model: &Model, node: usize) -> Option<usize> {
        let own = &self.nodes[node];
        if !own.up || !own.leads || own.commit == own.log.len() {
            return None;
        }
        let voters = self.voters(node);
        (own.commit + 1..=own.log.len()).rev().find(|&length| {
            let (term, _) = own.log[length - 1];
            let has = |voter: &usize| {
                let other = &self.nodes[*voter];
                let counted = if model.r1 {
                    other.durable
                } else {
                    other.log.len()
                };
                voters[*voter] && counted >= length && other.log[length - 1].0 == term
            };
            term == own.term && (0..self.count()).filter(has).count() > count(voters) / 2
        })
    }

    fn goes_off(&mut self, node: usize) {
        self.loses_memory(node);
        self.nodes[node].up = false;
        self.nodes[node].session = 0;
        if node != W {
            self.runs[node] = false;
        }
    }

    /// Its daemon ends. What it has started runs on.
    fn loses_memory(&mut self, node: usize) {
        let own = &mut self.nodes[node];
        own.leads = false;
        own.asked = None;
        own.earlier = None;
        own.met = None;
        own.met_session = 0;
        own.log.truncate(own.durable);
        own.applied = own.applied.min(own.durable);
        own.commit = own.known.min(own.durable).max(own.applied);
    }

    /// Who may be running the resource, by the log of this node: its last holder, if nothing has ended that since.
    pub fn holder(&self, model: &Model, node: usize) -> Option<usize> {
        let mut holder: Option<(usize, u8)> = None;
        let mut replaced = None;
        for (_, what) in &self.nodes[node].log {
            if let What::RemovePeer(gone, _) = what {
                replaced = Some(*gone);
            }
            let (who, ended) = match *what {
                // R6: a certificate is about one boot. Without it who was off once is off for ever.
                What::Hold(on, _) if replaced == Some(on) && !model.r6 => continue,
                What::Hold(on, boot) => {
                    holder = Some((on, boot));
                    continue;
                }
                What::RemovePeer(gone, boot)
                | What::Fenced(gone, boot)
                | What::Stopped(gone, boot) => (gone, boot + 1),
                What::Joined(back, boot) => (back, boot),
                _ => continue,
            };
            // Whatever ran there in an earlier boot than this is over.
            holder = holder.filter(|(on, boot)| *on != who || *boot >= ended);
        }
        holder.map(|(on, _)| on)
    }

    /// R6: a survivor leads alone and has started since the other one's end. That says nothing of the other one by now, which has to be ended
    /// once more, or met. The search never comes here: it has no disk that is older than it should be, which this rule is for.
    pub fn doubts(&self, node: usize) -> bool {
        let own = &self.nodes[node];
        let has_joined = |(_, what): &Entry| matches!(what, What::Joined(who, _) if *who == node);
        let is_this_start = |(_, what): &Entry| *what == What::Joined(node, own.boot);
        let is_end = |(_, what): &Entry| matches!(what, What::RemovePeer(..) | What::Fenced(..));
        let mut since_start = own.log.iter().skip_while(|entry| !is_this_start(entry));
        own.log.iter().any(has_joined)
            && own.met.is_none()
            && self.voters(node) == only(node)
            && !since_start.any(is_end)
    }

    /// The leader may have the resource run there.
    pub fn may_run(&self, model: &Model, leader: usize, on: usize) -> bool {
        match self.holder(model, leader) {
            Some(holder) if !model.outlives_daemon && self.nodes[holder].session > 0 => true,
            // R8: unseen is not gone.
            Some(holder) if holder != on => !model.r8 && !self.reaches(leader, holder),
            _ => !self.doubts(leader),
        }
    }

    /// Who leads may have another one powered off for recovery that it has lost.
    pub fn may_recover(&self, leader: usize, from: usize) -> bool {
        self.nodes[leader].leads && !self.reaches(leader, from)
    }

    fn proposal(&self, model: &Model, node: usize, proposal: Proposal) -> Option<What> {
        let own = &self.nodes[node];
        if !own.up || !own.leads || own.log.len() >= model.entries_max {
            return None;
        }
        let is_changing = own.has_change_above(own.log.len());
        match proposal {
            Proposal::RemoveWitness => {
                let has_begun = own.log.iter().any(|(term, _)| *term == own.term);
                let may = self.voters(node)[W] && !is_changing && has_begun;
                may.then_some(What::RemoveWitness)
            }
            Proposal::Pair => {
                // A removed voter has acknowledged it, or is off.
                let has_left = self.count() < 3 || self.is_removed(W) || !self.nodes[W].up;
                let may = self.is_pair(node)
                    && !is_changing
                    && !self.is_named(node)
                    && (has_left || !model.r2);
                let pair = What::Pair(self.lives(node).filter(|_| may)?);
                let is_under_way = own.log[own.applied..].contains(&(own.term, pair));
                (!is_under_way).then_some(pair)
            }
            Proposal::AddPeer => {
                let may = node != W && self.voters(node) == only(node) && !is_changing;
                (may && self.is_back(node)).then(|| What::AddPeer(peer_of(node)))
            }
            Proposal::Hold => {
                let is_news = node != W && self.holder(model, node) != Some(node);
                (is_news && self.may_run(model, node, node)).then_some(What::Hold(node, own.boot))
            }
        }
    }

    /// The peer was met in a later boot than the one whose end this node's log tells of.
    fn is_back(&self, node: usize) -> bool {
        let ended = self.nodes[node]
            .log
            .iter()
            .rev()
            .find_map(|(_, what)| match what {
                What::RemovePeer(_, boot) => Some(*boot),
                _ => None,
            });
        self.nodes[node].met > ended
    }
}
