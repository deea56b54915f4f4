//! What a site does next. This has no I/O.
//!
//! The other site's record may be of any age. Safety rests on one rule: once a primary has offered the next term, only the standby decides
//! who gets it. The standby takes it or gives it back, and either choice raises its term, so it cannot choose twice.

#[cfg(test)]
mod search;

use crate::record::{Action, Record, Role, Term, Trouble};

/// What a site's writer knows.
#[derive(Clone, Copy)]
pub struct Situation<'a> {
    pub name: &'a str,
    pub own: &'a Record,
    /// The other site's record, as it was last heard.
    pub other: Option<&'a Record>,
    /// The other site's writer answers now.
    pub is_heard: bool,
    /// The standby reports that it cannot follow.
    pub is_standby_stopped: bool,
    /// The standby is less than a moment behind.
    pub is_standby_close: bool,
    /// This site has applied all transactions and accounts up to the primary's transaction with this number.
    pub settled: Option<u64>,
    /// A switch has made no progress for too long.
    pub is_overdue: bool,
}

/// Before any step but `Save`, the site takes writes or refuses them, as its role says.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    Wait,
    Save(Box<Record>),
    /// Save [`Role::Offering`], with the site's last transaction.
    Offer,
    /// Save [`Record::promoted`].
    TakeOver(Term),
    /// Save the transactions after `since`. Without any the site is a standby, and otherwise it needs a new copy.
    Rejoin,
    Seed,
    Follow,
}

fn save(record: Record) -> Step {
    Step::Save(Box::new(record))
}

fn refusal(message: &str, help: &str) -> Trouble {
    Trouble {
        message: message.to_owned(),
        help: help.to_owned(),
    }
}

impl Situation<'_> {
    /// The other site's record, if it is about the same database.
    fn partner(&self) -> Option<&Record> {
        self.other
            .filter(|other| other.database == self.own.database)
    }

    fn is_followed(&self) -> bool {
        self.partner()
            .is_some_and(|other| other.role == Role::Standby && other.term == self.own.term)
    }

    pub fn step(&self) -> Step {
        let own = self.own;
        let later = self.partner().filter(|other| other.term > own.term);
        match (own.role, later) {
            (Role::Deposed, _) => Step::Rejoin,
            (Role::Seeding, _) => {
                let source = if own.database.is_none() {
                    self.other
                } else {
                    self.partner()
                };
                match source.is_some_and(|other| other.role.is_source()) {
                    true => Step::Seed,
                    false => Step::Wait,
                }
            }
            (Role::Standby, Some(other)) if other.role.is_source() => save(Record {
                term: other.term.clone(),
                ..own.clone()
            }),
            (Role::Standby, _) => self.step_of_standby(),
            // The standby has given the next term back.
            (_, Some(other)) if other.term.primary == self.name => save(Record {
                term: other.term.clone(),
                ..own.with_role(Role::Primary)
            }),
            (_, Some(other)) => save(Record {
                term: other.term.clone(),
                applied: own.applied.max(other.since),
                since: own.since.max(other.applied),
                comparison: other.comparison.clone(),
                ..own.with_role(Role::Deposed)
            }),
            (Role::Preparing | Role::Closing | Role::Offering { .. }, None) if self.is_overdue => {
                self.undoing()
            }
            (Role::Preparing, None) if self.is_followed() && self.is_standby_close => {
                save(own.with_role(Role::Closing))
            }
            (Role::Closing, None) => Step::Offer,
            (Role::Primary | Role::Preparing | Role::Offering { .. } | Role::Withdrawing, None) => {
                Step::Wait
            }
        }
    }

    fn step_of_standby(&self) -> Step {
        let own = self.own;
        let next_term = |primary: &str| Term {
            number: own.term.number + 1,
            primary: primary.to_owned(),
        };
        let Some(other) = self.partner().filter(|other| other.term == own.term) else {
            return Step::Follow;
        };
        match other.role {
            Role::Offering { last }
                if own.applied.term == other.since.term && self.settled >= Some(last) =>
            {
                Step::TakeOver(next_term(self.name))
            }
            Role::Withdrawing => save(Record {
                term: next_term(&own.term.primary),
                ..own.clone()
            }),
            _ => Step::Follow,
        }
    }

    fn undoing(&self) -> Step {
        match self.own.role {
            Role::Preparing | Role::Closing => save(self.own.with_role(Role::Primary)),
            Role::Offering { .. } => save(self.own.with_role(Role::Withdrawing)),
            _ => Step::Wait,
        }
    }

    /// The step that an operator's request begins with.
    pub fn step_for(&self, action: Action) -> Result<Step, Trouble> {
        let (own, role) = (self.own, self.own.role);
        let on_primary = || {
            refusal(
                "this site is not the primary",
                "run it on the primary site; if that is lost, run `quorate database promote` here",
            )
        };
        let on_standby = || refusal("this site is not the standby", "run it on the standby site");
        let has_primary = self.is_heard && self.partner().is_some_and(|other| other.role.is_open());
        match action {
            Action::Switch { .. } | Action::Cancel if !role.is_source() => Err(on_primary()),
            Action::Switch { .. } if role.is_switching() => Ok(Step::Wait),
            Action::Switch { is_forced } => self
                .refuse_switch(is_forced)
                .map_or_else(|| Ok(save(own.with_role(Role::Preparing))), Err),
            Action::Cancel => Ok(self.undoing()),
            Action::Promote { .. } if role.is_open() => {
                Err(refusal("this site is the primary already", ""))
            }
            Action::Promote { .. } if role == Role::Seeding => Err(refusal(
                "this site has no complete copy of the data",
                "restore it from backups: `quorate database list` on either site shows what they cover",
            )),
            Action::Promote { is_as_is: false } if has_primary => Err(refusal(
                "the primary site works",
                "run `quorate database switch` there, which loses nothing; to discard its latest transactions, add --as-is",
            )),
            Action::Promote { .. } => {
                // The other site may have used the next number for a switch.
                let known = self.partner().map_or(0, |other| other.term.number);
                Ok(Step::TakeOver(Term {
                    number: own.term.number.max(known) + 2,
                    primary: self.name.to_owned(),
                }))
            }
            Action::Reseed | Action::Compare if role.is_source() => Err(on_standby()),
            Action::Reseed | Action::Compare
                if !self.is_heard || !self.other.is_some_and(|other| other.role.is_source()) =>
            {
                Err(refusal(
                    "no primary site answers",
                    "`quorate status` shows the state of the link",
                ))
            }
            Action::Reseed => Ok(save(Record {
                database: self.partner().and(own.database.clone()),
                comparison: None,
                ..own.with_role(Role::Seeding)
            })),
            Action::Compare if role != Role::Standby => Err(refusal(
                "this site does not follow yet",
                "`quorate status` shows its state",
            )),
            Action::Compare => Ok(Step::Wait),
        }
    }

    fn refuse_switch(&self, is_forced: bool) -> Option<Trouble> {
        let comparison = self.partner().and_then(|other| other.comparison.as_ref());
        let help = "`quorate status` on the standby site shows why";
        if !self.is_heard {
            Some(refusal("the standby site does not answer", help))
        } else if !self.is_followed() || self.is_standby_stopped {
            Some(refusal("the standby site does not follow", help))
        } else {
            let differs = comparison.is_some_and(|comparison| !comparison.differences.is_empty());
            (differs && !is_forced).then(|| refusal(
                "the last comparison has found that the standby's data differs",
                "run `quorate database reseed` on the standby site; to switch to its data as it is, add --force",
            ))
        }
    }
}
