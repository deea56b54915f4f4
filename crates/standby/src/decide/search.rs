//! A search of all states of two sites that follow [`Situation`].
//!
//! Each site acts on any record that the other has ever had, which covers a link that is cut, slow or out of order. A writer can be
//! replaced between any two steps. Operators ask for anything at any time, and any timeout can expire.

use std::collections::{HashSet, VecDeque};
use std::rc::Rc;

use super::{Situation, Step};
use crate::record::{Action, Position, Record, Role};

const NAMES: [&str; 2] = ["east", "west"];

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Site {
    record: Record,
    /// The records that it has had.
    sent: Vec<Rc<Record>>,
    is_writable: bool,
    /// Its clients' writes. The transaction with the number N is at N - 1.
    log: Vec<u8>,
    /// The writes in its database, as bits.
    data: u8,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct World {
    sites: [Site; 2],
    writes: u8,
    /// The writes that were saved to a file, as bits.
    saved: u8,
    requests: u8,
    was_forced: bool,
}

#[derive(Clone, Copy)]
struct Limits {
    writes: u8,
    requests: u8,
    actions: &'static [Action],
    /// A mistake that the search must find: a site that has offered the next term opens again after a timeout.
    reopens_alone: bool,
}

fn bits(writes: &[u8]) -> u8 {
    writes.iter().fold(0, |all, write| all | 1 << write)
}

impl World {
    fn new() -> Self {
        let site = |index: usize| {
            let record = Record::first(NAMES[index], index == 1, "database".to_owned());
            Site {
                sent: vec![Rc::new(record.clone())],
                is_writable: index == 0,
                record,
                log: Vec::new(),
                data: 0,
            }
        };
        Self {
            sites: [0, 1].map(site),
            writes: 0,
            saved: 0,
            requests: 0,
            was_forced: false,
        }
    }

    fn situation<'w>(
        &'w self,
        index: usize,
        other: Option<&'w Record>,
        is_overdue: bool,
    ) -> Situation<'w> {
        let own = &self.sites[index].record;
        Situation {
            name: NAMES[index],
            own,
            other,
            is_heard: other.is_some(),
            is_standby_stopped: false,
            is_standby_close: true,
            settled: Some(own.applied.number),
            is_overdue,
        }
    }

    /// What the shell does for a step.
    fn after(&self, index: usize, step: Step) -> Self {
        let (mut next, other) = (self.clone(), &self.sites[1 - index]);
        let site = &mut next.sites[index];
        let (own, last) = (&site.record, site.log.len() as u64);
        site.record = match step {
            Step::Save(record) => *record,
            Step::Offer => own.with_role(Role::Offering { last }),
            Step::TakeOver(term) => own.promoted(term, last),
            Step::Rejoin => {
                let extras = bits(&site.log[own.since.number as usize..]);
                next.saved |= extras;
                own.with_role(if extras == 0 {
                    Role::Standby
                } else {
                    Role::Seeding
                })
            }
            Step::Seed if other.record.role.is_source() => {
                site.data = other.data;
                own.seeded(
                    &other.record,
                    Position {
                        number: other.log.len() as u64,
                        ..other.record.since
                    },
                    0,
                )
            }
            Step::Follow
                if other.record.role.is_source() && other.record.since.term == own.applied.term =>
            {
                let mut record = own.clone();
                if let Some(write) = other.log.get(own.applied.number as usize) {
                    assert_eq!(
                        site.data & 1 << write,
                        0,
                        "a write is applied twice: {self:#?}"
                    );
                    site.data |= 1 << write;
                    record.applied.number += 1;
                }
                record
            }
            Step::Wait | Step::Seed | Step::Follow => own.clone(),
        };
        if !site.sent.iter().any(|sent| **sent == site.record) {
            site.sent.push(Rc::new(site.record.clone()));
        }
        next
    }

    fn successors(&self, limits: Limits) -> Vec<Self> {
        let mut all = Vec::new();
        for (index, site) in self.sites.iter().enumerate() {
            if site.is_writable && self.writes < limits.writes {
                let mut next = self.clone();
                next.sites[index].log.push(self.writes);
                next.sites[index].data |= 1 << self.writes;
                next.writes += 1;
                all.push(next);
            }
            // The writer's loop does this, and so does a new writer's agent.
            let is_matched = site.is_writable == site.record.role.is_open();
            if !is_matched {
                let mut next = self.clone();
                next.sites[index].is_writable = !site.is_writable;
                all.push(next);
            }
            if limits.reopens_alone && site.record.role == Role::Withdrawing {
                all.push(self.after(index, super::save(site.record.with_role(Role::Primary))));
            }
            // Many records lead to the same step, and each is followed once.
            let mut choices = Vec::new();
            for other in self.sites[1 - index]
                .sent
                .iter()
                .map(|sent| Some(&**sent))
                .chain([None])
            {
                let own = [false, true]
                    .map(|is_overdue| self.situation(index, other, is_overdue).step())
                    .into_iter()
                    .filter(|step| is_matched || matches!(step, Step::Save(_)));
                let asked = limits
                    .actions
                    .iter()
                    .filter(|_| self.requests < limits.requests)
                    .filter_map(|action| {
                        let step = self.situation(index, other, false).step_for(*action);
                        Some((step.ok()?, Some(*action)))
                    });
                for choice in own.map(|step| (step, None)).chain(asked) {
                    if !choices.contains(&choice) {
                        choices.push(choice);
                    }
                }
            }
            all.extend(choices.into_iter().map(|(step, action)| Self {
                requests: self.requests + u8::from(action.is_some()),
                was_forced: self.was_forced || matches!(action, Some(Action::Promote { .. })),
                ..self.after(index, step)
            }));
        }
        all
    }

    /// The state once the link works, and nothing else happens.
    fn settled(&self) -> Self {
        let mut world = self.clone();
        for _ in 0..20 {
            let before = world.sites.each_ref().map(|site| site.record.clone());
            for index in 0..2 {
                let other = Some(&world.sites[1 - index].record);
                world = world.after(index, world.situation(index, other, false).step());
            }
            if before.each_ref() == world.sites.each_ref().map(|site| &site.record) {
                break;
            }
        }
        world
    }

    fn breach(&self) -> Option<&'static str> {
        let all = (1 << self.writes) - 1;
        let writable = Vec::from_iter(self.sites.iter().filter(|site| site.is_writable));
        let end = self.settled();
        let roles = end.sites.each_ref().map(|site| site.record.role);
        if !self.was_forced && writable.len() == 2 {
            Some("both sites take writes")
        } else if !self.was_forced && writable.iter().any(|site| site.data != all) {
            Some("a site that takes writes lacks one")
        } else if !roles.contains(&Role::Primary) || !roles.contains(&Role::Standby) {
            Some("the sites do not end as a primary and a standby")
        } else if end.sites[0].data != end.sites[1].data {
            Some("the sites end with different data")
        } else if end.saved != all & !end.sites[0].data {
            Some("the files do not have exactly the writes that the database lacks")
        } else {
            None
        }
    }
}

/// Returns the highest term that was reached, or the first breach.
fn search(limits: Limits) -> Result<u64, (&'static str, Box<World>)> {
    let (mut seen, mut queue) = (
        HashSet::from([World::new()]),
        VecDeque::from([World::new()]),
    );
    while let Some(world) = queue.pop_front() {
        if let Some(breach) = world.breach() {
            return Err((breach, Box::new(world)));
        }
        for next in world.successors(limits) {
            if !seen.contains(&next) {
                seen.insert(next.clone());
                queue.push_back(next);
            }
        }
    }
    eprintln!("{} states", seen.len());
    Ok(seen
        .iter()
        .map(|world| world.sites[0].record.term.number)
        .max()
        .unwrap_or(0))
}

const SWITCH: Action = Action::Switch { is_forced: false };
const PLANNED: Limits = Limits {
    writes: 2,
    requests: 3,
    actions: &[SWITCH, Action::Cancel, Action::Reseed],
    reopens_alone: false,
};

#[test]
fn planned_switches_never_open_both_sites_and_lose_nothing() {
    assert_eq!(search(PLANNED), Ok(3));
}

#[test]
fn after_forced_promotions_one_site_remains_and_the_files_have_the_rest() {
    let actions = &[SWITCH, Action::Promote { is_as_is: true }];
    assert_eq!(search(Limits { actions, ..PLANNED }), Ok(6));
}

#[test]
fn the_search_finds_a_site_that_opens_again_without_the_standbys_answer() {
    let found = search(Limits {
        reopens_alone: true,
        ..PLANNED
    });
    assert_eq!(
        found.map_err(|(breach, _)| breach),
        Err("both sites take writes")
    );
}
