//! The steps that the search takes, and what it looks for.

use stateright::Property;

use super::forget::BOOTS_MAX;
use super::*;

impl stateright::Model for Model {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        let world = World::new(self);
        if self.starts_without_witness {
            return [B, W]
                .map(|other| world.clone().without_witness(other))
                .into();
        }
        vec![world]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        if world.broken.is_some() {
            return;
        }
        for node in 0..world.count() {
            self.steps_of(world, node, steps);
        }
        for cable in 0..self.cables.min(world.count() * (world.count() - 1) / 2) {
            if world.cut[cable] {
                steps.push(Step::Heal(cable));
            } else if world.cuts_left > 0 {
                steps.push(Step::Cut(cable));
            }
        }
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        let mut next = world.clone();
        next.take(self, step);
        next.forget();
        (next != *world).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(
                "one leader a term, nothing committed is lost",
                |_, world: &World| world.broken.is_none(),
            ),
            Property::always("committed entries agree", |_, world: &World| world.agrees()),
            Property::always("one owner", |_, world: &World| {
                !(world.runs[A] && world.runs[B])
            }),
            Property::always("only a lost peer is fenced", |_, world: &World| {
                !world.fences_a_neighbour
            }),
            Property::sometimes("a vote is replaced", |_, world: &World| {
                let replaces = |(_, what): &Entry| matches!(what, What::RemovePeer(..));
                world.nodes.iter().any(|node| node.log.iter().any(replaces))
            }),
            Property::sometimes("a survivor leads alone", |_, world: &World| {
                (0..2).any(|node| world.nodes[node].leads && world.voters(node) == only(node))
            }),
            Property::sometimes("the resource moves to the survivor", |_, world: &World| {
                world.runs[B] && !world.nodes[A].up
            }),
        ]
    }
}

impl Model {
    fn steps_of(&self, world: &World, node: usize, steps: &mut Vec<Step>) {
        let own = &world.nodes[node];
        if !own.up {
            if own.boot < BOOTS_MAX {
                steps.push(Step::Start(node));
            }
            return;
        }
        if own.term < self.terms_max
            && own.log.len() < self.entries_max
            && world.votes(self, node).is_some()
        {
            steps.push(Step::Elect(node));
        }
        for &proposal in self.proposals {
            if world.proposal(self, node, proposal).is_some() {
                steps.push(Step::Propose(node, proposal));
            }
        }
        if own.leads {
            for other in (0..world.count()).filter(|other| world.reaches(node, *other)) {
                let to = &world.nodes[other];
                let is_news = to.log != own.log || to.commit < own.commit || to.term < own.term;
                if to.term <= own.term && is_news && !world.ignores(other, node) {
                    steps.push(Step::Replicate(node, other));
                }
            }
        }
        if own.durable < own.log.len() {
            steps.push(Step::Sync(node));
        }
        if world.can_commit(self, node).is_some() {
            steps.push(Step::Commit(node));
        }
        if own.applied < own.commit {
            steps.push(Step::Apply(node));
        }
        if world.crashes_left > 0 {
            steps.push(Step::Crash(node));
        }
        if world.restarts_left > 0 {
            steps.push(Step::Restart(node));
        }
        if node == W {
            return;
        }
        let peer = peer_of(node);
        let other = &world.nodes[peer];
        let has_met = (own.met, own.met_session) == (Some(other.boot), other.session);
        if world.reaches(node, peer) && !has_met {
            steps.push(Step::Meet(node));
        }
        if world.reaches(node, peer) && own.asked.is_some() && self.r4 {
            steps.push(Step::Meet(node));
        }
        if own.asked.is_none() && own.term + 2 <= self.terms_max && world.may_fence(self, node) {
            steps.push(Step::Ask(node));
        }
        if let Some((_, confirmed)) = own.asked {
            if !confirmed {
                steps.push(Step::Fence(node));
                if !self.r4 {
                    steps.push(Step::Believe(node));
                }
            } else if own.log.len() < self.entries_max
                && (world.may_fence(self, node) || !self.r4)
                && world.is_pair(node)
            {
                steps.push(Step::Seize(node));
            }
        }
        if own.earlier.is_some_and(|(_, is_off)| !is_off) {
            steps.push(Step::FenceLate(node));
        } else if own.log.len() < self.entries_max
            && own.term + 2 <= self.terms_max
            && world.may_fence(self, node)
            && world.has_ended(self, node)
        {
            steps.push(Step::Seize(node));
        }
        let recovers = self.proposals.contains(&Proposal::Hold) && count(world.voters(node)) == 3;
        if recovers && world.may_recover(node, peer) && own.log.len() < self.entries_max {
            steps.push(Step::FenceForRecovery(node));
        }
    }
}

impl World {
    fn agrees(&self) -> bool {
        (0..self.count()).all(|one| {
            (0..one).all(|other| {
                let (one, other) = (&self.nodes[one], &self.nodes[other]);
                let both = one.commit.min(other.commit);
                one.log[..both] == other.log[..both]
            })
        })
    }

    pub(super) fn take(&mut self, model: &Model, step: Step) {
        match step {
            Step::Elect(node) => {
                let votes = self.votes(model, node).expect("the step was enabled");
                let term = self.nodes[node].term + 1;
                for voter in (0..self.count()).filter(|voter| votes[*voter]) {
                    self.speaks(model, node, voter);
                    self.nodes[voter].term = term;
                    self.nodes[voter].leads = false;
                }
                self.nodes[node].leads = true;
                self.nodes[node].log.push((term, What::Begin));
                self.lead(node, term);
            }
            Step::Propose(node, proposal) => {
                let what = self.proposal(model, node, proposal);
                let own = &mut self.nodes[node];
                own.log
                    .push((own.term, what.expect("the step was enabled")));
            }
            Step::Replicate(from, to) => self.replicate(model, from, to),
            Step::Sync(node) => self.nodes[node].durable = self.nodes[node].log.len(),
            Step::Commit(node) => {
                self.nodes[node].commit = self.can_commit(model, node).expect("enabled");
                self.commits(node);
            }
            Step::Apply(node) => self.apply(node),
            Step::Crash(node) => {
                self.crashes_left -= 1;
                self.goes_off(node);
            }
            Step::Start(node) => {
                self.nodes[node].up = true;
                self.nodes[node].boot += 1;
            }
            Step::Restart(node) => {
                self.restarts_left -= 1;
                self.loses_memory(node);
                self.nodes[node].session += 1;
            }
            Step::Cut(cable) => {
                self.cuts_left -= 1;
                self.cut[cable] = true;
            }
            Step::Heal(cable) => self.cut[cable] = false,
            Step::Meet(node) => {
                let Node { boot, session, .. } = self.nodes[peer_of(node)];
                let own = &mut self.nodes[node];
                (own.met, own.met_session) = (Some(boot), session);
                own.earlier = own.asked.take().or(own.earlier);
                self.hears(model, node, boot);
            }
            Step::Ask(node) => {
                self.fences_a_neighbour |= self.reaches(node, peer_of(node));
                let boot = self.nodes[node].met.unwrap_or(0);
                self.nodes[node].asked = Some((boot, false));
            }
            Step::Fence(node) => {
                self.goes_off(peer_of(node));
                self.confirm(node);
            }
            Step::FenceLate(node) => {
                self.goes_off(peer_of(node));
                if let Some((_, is_off)) = &mut self.nodes[node].earlier {
                    *is_off = true;
                }
            }
            Step::Believe(node) => self.confirm(node),
            Step::Seize(node) => self.seize(model, node),
            Step::FenceForRecovery(node) => {
                let peer = peer_of(node);
                self.goes_off(peer);
                let boot = self.nodes[peer].boot;
                let own = &mut self.nodes[node];
                own.log.push((own.term, What::Fenced(peer, boot)));
            }
        }
    }

    fn confirm(&mut self, node: usize) {
        if let Some((_, confirmed)) = &mut self.nodes[node].asked {
            *confirmed = true;
        }
    }

    /// R4: a later life of the peer takes part in the log: what was asked against the earlier one is void.
    fn speaks(&mut self, model: &Model, from: usize, to: usize) {
        if from != W && to != W && from != to {
            self.hears(model, to, self.nodes[from].boot);
        }
    }

    /// The peer speaks in that boot.
    fn hears(&mut self, model: &Model, node: usize, boot: u8) {
        let own = &mut self.nodes[node];
        own.asked = own.asked.filter(|(asked, _)| *asked == boot);
        if model.forgets_what_ended {
            own.earlier = own.earlier.filter(|(ended, _)| *ended == boot);
        }
    }

    /// The peer's boot, as last met, was powered off for an earlier episode.
    fn has_ended(&self, model: &Model, node: usize) -> bool {
        let own = &self.nodes[node];
        own.earlier.is_some_and(|(boot, is_off)| {
            is_off && (own.met == Some(boot) || !model.forgets_what_ended)
        })
    }

    fn replicate(&mut self, model: &Model, from: usize, to: usize) {
        self.speaks(model, from, to);
        let leader = self.nodes[from].clone();
        let other = &mut self.nodes[to];
        other.term = leader.term;
        other.leads = false;
        let same = leader
            .log
            .iter()
            .zip(&other.log)
            .take_while(|(one, other)| one == other)
            .count();
        if same < other.commit {
            self.broken = Some("a committed entry is overwritten");
            return;
        }
        let has_news = other.log != leader.log;
        other.log.clone_from(&leader.log);
        // R1: until it has written this it says nothing. That it writes later would only be that it hears later.
        other.durable = if model.r1 {
            other.log.len()
        } else {
            other.durable.min(same)
        };
        other.commit = other.commit.max(leader.commit);
        if has_news {
            other.known = other.commit;
        }
    }

    fn apply(&mut self, node: usize) {
        let own = &mut self.nodes[node];
        let (_, what) = own.log[own.applied];
        own.applied += 1;
        if let What::Hold(on, _) = what
            && own.leads
            && on == node
        {
            self.runs[on] = true;
        }
        if self.is_removed(node) {
            self.nodes[node].leads = false;
        }
    }

    /// R5: one batch; the library is reopened, applies the tail in order, and leads alone.
    fn seize(&mut self, model: &Model, node: usize) {
        let peer = peer_of(node);
        let own = &mut self.nodes[node];
        let proof = own.asked.take().or(own.earlier);
        own.earlier = None;
        let (boot, _) = proof.expect("the step was enabled");
        if model.r5 {
            own.term += 1;
        }
        let term = own.term;
        own.log.push((term, What::RemovePeer(peer, boot)));
        own.durable = own.log.len();
        own.commit = own.log.len();
        own.known = own.commit;
        own.leads = false;
        self.commits(node);
        self.lead(node, term);
    }
}
