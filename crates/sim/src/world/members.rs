//! Machines that come, go, and come back as others: with an empty disk, an old one, or another machine's.

use std::panic::catch_unwind;

use quorate_core::api::admin::LocalView;
use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::api::reason::WaitCode;
use quorate_core::base::ids::NodeName;
use quorate_core::base::level::Level;
use quorate_core::engine::store::{self, StoreError};
use quorate_core::state::ClusterState;

use super::{Happening, World};
use crate::machine::Rack;
use crate::scenario::{Fault, Operation, Step};
use crate::time::{MS, SECOND};
use crate::truth::{Fact, Host, PowerCause};

/// Others must have been well for so long before an operator takes a machine or its disk away.
const WELL_FOR: u64 = 10 * SECOND;

impl World<'_> {
    /// Members are about to change.
    pub(super) fn members_change(&mut self) {
        self.truth.all_vote_since = None;
    }

    /// Whoever leads shows its state, and by that whether all machines have a vote again.
    pub(super) fn votes_are_shown(&mut self, state: &[u8]) {
        if self.truth.machines.iter().any(|it| it.awaits_vote)
            && let Ok(state) = ClusterState::decode_at(Level::REHEARSED, state)
        {
            let voteless = self.voteless(&state);
            for host in self.truth.hosts().filter(|it| !voteless.contains(it)) {
                self.truth.machines[host.0].awaits_vote = false;
            }
        }
        if self.scenario.keeps_members() || self.scenario.shape.remote {
            return;
        }
        let changes = |rack: &Rack| rack.joins || rack.retires || rack.is_disk_foreign;
        let all_vote = !self.clients.recovers
            && !self.racks.iter().any(changes)
            && ClusterState::decode_at(Level::REHEARSED, state)
                .is_ok_and(|state| self.voteless(&state).is_empty());
        let since = all_vote.then(|| self.truth.all_vote_since.unwrap_or(self.now()));
        self.truth.all_vote_since = since;
    }

    /// No sane operator gives a disk up while another copy is in doubt.
    fn can_spare(&mut self, host: Host) -> bool {
        self.refresh_disturbed();
        let now = self.now();
        let others_are_well = self
            .truth
            .hosts()
            .filter(|other| *other != host)
            .all(|other| {
                let since = now - self.truth.machines[other.0].disturbed;
                let rack = &self.racks[other.0];
                self.is_alive(other) && !rack.joins && rack.slow == 0 && since > WELL_FOR
            });
        // Of a pair the other one goes on alone where it can have this one fenced, and must not be lost itself until the new one has joined.
        let keeps_from = |fault: &Fault| {
            matches!(
                fault,
                Fault::Operate(
                    Operation::Maintenance(None) | Operation::Change(_) | Operation::Stop(_)
                )
            )
        };
        let is_past = |number, step: &Step| match step.trigger {
            Some(_) => self.begun.contains(&number),
            None => step.at <= now,
        };
        let mut steps = self.scenario.steps.iter().enumerate();
        let is_last = steps.all(|(number, step)| is_past(number, step) && !keeps_from(&step.fault));
        let is_survived = match self.truth.machines.len() {
            0 | 1 => false,
            2 => self.scenario.shape.fencing && is_last,
            // Where not all have a vote and nobody leads, the others may be waiting for this very one (R2).
            _ => self.truth.all_vote_since.is_some() || now - self.clients.led_at < WELL_FOR,
        };
        others_are_well && is_survived && !self.racks[host.0].joins
    }

    /// Another machine of the same name takes a machine's place; its disk is empty.
    pub(crate) fn replaces(&mut self, host: Host) {
        if self.can_spare(host) {
            self.situation("a machine was replaced");
            self.racks[host.0].is_helped = true;
            self.starts_over(host, 500 * MS);
        }
    }

    /// A machine gets an empty disk, and an operator has it admitted.
    fn starts_over(&mut self, host: Host, after: u64) {
        self.members_change();
        self.power_off(host, PowerCause::Outage);
        self.truth.machines[host.0].is_of_former_lineage = false;
        let rack = &mut self.racks[host.0];
        rack.storage.wipe();
        rack.joins = true;
        rack.fenced = None;
        rack.kept = None;
        rack.is_disk_foreign = false;
        for rack in &mut self.racks {
            rack.fencer.take_if(|fencer| *fencer == host);
        }
        self.say(host, || "has an empty disk, and is to join".to_owned());
        self.queue
            .push(self.now() + after, Happening::AsksToJoin { host });
    }

    /// A machine that no founder knew is taken in.
    pub(crate) fn comes_new(&mut self, host: Host) {
        if std::mem::take(&mut self.racks[host.0].is_spare) {
            self.situation("a machine was added");
            self.queue.push(self.now(), Happening::AsksToJoin { host });
        }
    }

    /// A machine that works is taken out: standby first, then its membership; later it is somebody new.
    pub(crate) fn retires(&mut self, host: Host) {
        if self.can_spare(host) {
            self.situation("a machine was taken out under load");
            self.takes_out(host);
        }
    }

    /// The same at any moment, whatever goes on and however many are left: whether that is safe is the cluster's to judge.
    pub(crate) fn is_taken_out(&mut self, host: Host) {
        let rack = &self.racks[host.0];
        if !rack.joins && !rack.is_spare && !rack.is_disk_foreign {
            self.situation("a machine was taken out at a bad moment");
            self.takes_out(host);
        }
    }

    fn takes_out(&mut self, host: Host) {
        self.racks[host.0].retires = true;
        self.racks[host.0].is_helped = true;
        let who = "operator".to_owned();
        let node = NodeName(host.to_string());
        let standby = Request::Standby {
            node: node.clone(),
            switch: Switch::On,
            lifetime: Lifetime::Forever,
            who: who.clone(),
        };
        self.request(standby, true);
        self.request(Request::remove(node, who), true);
    }

    /// The cluster has let a machine go: nothing of it may be left when the name is given anew.
    pub(crate) fn is_removed(&mut self, request: &Request) {
        let Request::Remove { node, .. } = request else {
            return;
        };
        let Some(host) = self.names.get(node).copied() else {
            return;
        };
        if std::mem::take(&mut self.racks[host.0].retires) {
            let after = self.chance.between(200, 5_000) * MS;
            self.starts_over(host, after);
        }
    }

    /// The image of a disk is kept, as of a virtual machine.
    pub(crate) fn keeps_disk(&mut self, host: Host) {
        let rack = &mut self.racks[host.0];
        rack.kept = Some(rack.storage.disk().copy());
    }

    /// A machine comes back with a disk that is not its last one.
    pub(crate) fn gets_disk(&mut self, host: Host, of: Host) {
        let image = if of == host {
            self.racks[host.0].kept.take()
        } else {
            Some(self.disk(of).copy())
        };
        let Some(image) = image else { return };
        if image.is_empty() || !self.can_spare(host) {
            return;
        }
        self.situation(if of == host {
            "a machine came back with an old disk"
        } else {
            "a machine came back with another's disk"
        });
        self.power_off(host, PowerCause::Outage);
        self.members_change();
        self.say(host, || format!("gets a disk that {of} had before"));
        self.disk(host).become_like(&image);
        self.boots_with_wrong_disk(host);
    }

    /// Whatever sets machines up runs once more on one whose disk is empty.
    fn is_founded_anew(&mut self, host: Host) {
        if !self.can_spare(host) {
            return;
        }
        self.situation("a machine came back with an empty disk");
        self.power_off(host, PowerCause::Outage);
        self.members_change();
        self.say(host, || "has an empty disk, and is founded anew".to_owned());
        self.racks[host.0].storage.wipe();
        self.found(host);
        self.boots_with_wrong_disk(host);
    }

    fn boots_with_wrong_disk(&mut self, host: Host) {
        if self.truth.machines.len() == 2 {
            self.situation("one of a pair came back with a wrong disk");
        }
        self.racks[host.0].is_disk_foreign = true;
        self.racks[host.0].had_wrong_disk = true;
        self.racks[host.0].is_helped = true;
        self.power_on(host);
    }

    /// A machine loses its power, and its disk a bit. Either that hit nothing, or its daemon must say so: to go on with less than
    /// was on it would forget votes and entries.
    pub(crate) fn disk_wears(&mut self, host: Host, place: u64) {
        if !self.can_spare(host) {
            return;
        }
        self.power_off(host, PowerCause::Outage);
        self.members_change();
        let disk = self.disk(host);
        let read = || {
            let opened = catch_unwind(|| store::open_at(Level::REHEARSED, disk.copy().open()));
            opened.unwrap_or_else(|_| {
                let doing = "opening the log";
                let reason = "panic".to_owned();
                Err(StoreError::Failed { doing, reason })
            })
        };
        let before = read().map(|(_, saved)| saved);
        let at = disk.wear(place);
        let after = read().map(|(_, saved)| saved);
        self.say(host, || format!("its disk has lost a bit at {at}"));
        match (before, after) {
            (Ok(before), Ok(after)) if before == after => {
                self.situation("a lost bit hit nothing");
            }
            (Ok(_), Err(StoreError::Damaged { what })) => {
                self.situation("a worn disk was refused");
                self.say(host, || format!("its store is refused: {what}"));
                self.racks[host.0].is_disk_foreign = true;
            }
            (Ok(_), Ok(_)) => self.violate("disk", format!("{host}: less was read without a word")),
            (Ok(_), Err(error)) => {
                let what = format!("{host}: a lost bit at {at}, and no way out is told: {error}");
                self.violate("disk", what);
            }
            // It was of no use before.
            (Err(_), _) => {}
        }
        self.power_on(host);
    }

    /// An operator reads that the cluster refuses a disk: it is wiped, as the daemon says.
    pub(crate) fn wipes_foreign_disk(&mut self, host: Host) {
        if self.racks[host.0].is_disk_foreign {
            self.starts_over(host, SECOND);
        }
    }

    /// One of a pair was back with a wrong disk for a moment, and was wiped before the two had agreed on each other again. The other one may
    /// not go on by itself then (R2), and says so: the operator does as he is told.
    pub(super) fn reads_what_a_survivor_waits_for(&mut self, local: &LocalView) {
        let is_wiped = |host: &Host| self.racks[host.0].joins && self.racks[host.0].had_wrong_disk;
        let wiped = self.truth.hosts().find(is_wiped);
        let Some(wiped) = wiped.filter(|_| self.truth.machines.len() == 2) else {
            return;
        };
        let way_out = format!("quorate recover --lost {wiped}");
        let is_told = |((_, help), code): (&(String, String), &String)| {
            let code = WaitCode::named(code);
            matches!(code, Some(WaitCode::PeerNotSeen | WaitCode::PeerLost))
                && help.contains(&way_out)
        };
        let mut waits = local.waits.iter().zip(&local.wait_codes);
        if self.truth.quiet && !self.clients.recovers && waits.any(is_told) {
            let (lost, who) = (vec![NodeName(wiped.to_string())], "operator".to_owned());
            self.request(Request::Recover { lost, who }, true);
        }
    }

    /// All machines but one are destroyed; the operator has that one go on alone, and others take the lost ones' names.
    pub(crate) fn only_one_is_left(&mut self, survivor: Host) {
        let is_there = self.is_alive(survivor) && !self.racks[survivor.0].joins;
        // What a witness has goes into a new cluster, by a backup.
        let is_witness = self.scenario.shape.is_witness(survivor);
        if !is_there || is_witness || self.racks[survivor.0].is_disk_foreign {
            return;
        }
        self.situation("all machines but one were lost for good");
        // Whoever had the survivor switched off, or one of its outlets, is destroyed, too.
        for rack in &mut self.racks {
            rack.is_helped = true;
        }
        let mut lost = Vec::new();
        for host in self.truth.hosts().filter(|host| *host != survivor) {
            if !self.racks[host.0].is_spare {
                // Replaced when the one that is left has gone on.
                self.starts_over(host, 20 * SECOND);
                lost.push(NodeName(host.to_string()));
            }
        }
        let who = "operator".to_owned();
        let request = Request::Recover { lost, who };
        // It must have noticed.
        let at = self.now() + 4 * SECOND;
        self.queue.push(at, Happening::AsksAgain { request });
    }

    /// One of a pair is off, and its plugs stay pulled until the other one goes on alone.
    pub(crate) fn is_given_up(&mut self, host: Host) {
        if !self.looks_whether_off(host) {
            return;
        }
        self.racks[host.0].is_given_up = true;
        let (lost, who) = (vec![NodeName(host.to_string())], "operator".to_owned());
        self.request(Request::Recover { lost, who }, true);
    }

    /// Somebody was given up whose machine is whole.
    pub(crate) fn waits_for_plugs(&self) -> bool {
        self.racks.iter().any(|rack| rack.is_given_up)
    }

    /// The other one leads already: who was given up may simply come back.
    pub(crate) fn is_taken_back(&mut self) {
        for host in self.truth.hosts() {
            if std::mem::take(&mut self.racks[host.0].is_given_up) {
                self.clients.recovers = false;
                self.plugs_in(host);
            }
        }
    }

    /// The survivor goes on under a new lineage: what only the lost ones had is lost, as the operator was told.
    pub(crate) fn has_recovered(&mut self) {
        if !std::mem::take(&mut self.clients.recovers) {
            return;
        }
        self.situation("a survivor went on alone by an operator's word");
        self.forgets_acknowledged();
        self.fact(&Fact::Recovered);
        for host in self.truth.hosts() {
            if !std::mem::take(&mut self.racks[host.0].is_given_up) {
                continue;
            }
            self.situation("one that was given up came back with its disk");
            self.truth.machines[host.0].is_of_former_lineage = true;
            self.racks[host.0].is_disk_foreign = true;
            self.plugs_in(host);
            if self.truth.quiet {
                self.wipes_foreign_disk(host);
            }
        }
    }

    /// What is done about a machine's part in the cluster.
    pub(crate) fn changes_members(&mut self, operation: &Operation) {
        match operation {
            Operation::Join(host) => self.comes_new(*host),
            Operation::Retire(host) => self.retires(*host),
            Operation::Remove(host) => self.is_taken_out(*host),
            Operation::KeepDisk(host) => self.keeps_disk(*host),
            Operation::GetDisk { host, of } => self.gets_disk(*host, *of),
            Operation::EmptyDisk(host) => self.is_founded_anew(*host),
            Operation::Disaster { survivor } => self.only_one_is_left(*survivor),
            _ => {}
        }
    }
}
