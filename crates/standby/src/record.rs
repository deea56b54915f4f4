//! A site's record of its role. It is stored as JSON, and sent to the other site: add fields only with a default, and rename nothing.

use serde::{Deserialize, Serialize};

/// What a site is, and what it has of the other site.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    /// A random word for the database that both sites have. A site ignores a record with another one.
    pub database: Option<String>,
    /// The latest term that this site knows. It never decreases.
    pub term: Term,
    /// Its role in that term.
    pub role: Role,
    /// The last of the other site's transactions that this site has.
    pub applied: Position,
    /// It has all that the other site committed before this time, on that site's clock.
    pub applied_ms: i64,
    /// Its own transactions after this one are its clients'. Those before it are copies, or the other site has them.
    pub since: Position,
    /// A schema change that may have been applied beyond `applied`.
    pub intent: Option<Intent>,
    /// The answer to the latest request.
    pub answer: Option<Answer>,
    /// The latest comparison of the two sites.
    pub comparison: Option<Comparison>,
}

/// A time during which one site is the primary. Of two terms, the greater one holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Term {
    /// It rises by 1 when a switch is finished or withdrawn, and by 2 with a forced promotion.
    pub number: u64,
    /// The primary's name. It also decides between two sites that were both promoted by force.
    pub primary: String,
}

/// What a site does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// It takes writes.
    Primary,
    /// It still takes writes, and waits for the standby to catch up for a switch.
    Preparing,
    /// It stops its writes. It can still open again by itself.
    Closing,
    /// It has offered the next term to the standby, which alone decides about that.
    Offering {
        /// The transaction that the standby must have first.
        last: u64,
    },
    /// It asks the standby to give the next term back, unless it has taken it.
    Withdrawing,
    /// It has learned of a later primary, and looks for transactions which that lacks.
    Deposed,
    /// It replaces its data with a copy of the primary's.
    Seeding,
    /// It applies the primary's transactions.
    Standby,
}

/// A transaction in one site's history. A later one is greater.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position {
    /// The number of the term in which that site last changed from the standby to the primary.
    pub term: u64,
    /// The sequence number of its GTID.
    pub number: u64,
    /// Its checksum, if it has been read.
    pub fingerprint: Option<u32>,
}

/// A schema change cannot be committed together with a position. This is committed before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Intent {
    /// The number of the primary's transaction.
    pub transaction: u64,
    /// Which of its statements it is, from 0.
    pub statement: u32,
    /// If this site's own history has a schema change after this transaction, the statement was applied.
    pub own_number: u64,
}

/// What an operator asks of a site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// A random word.
    pub id: String,
    /// When it was made. An old one is ignored.
    pub at_ms: i64,
    /// What is asked.
    pub action: Action,
}

/// What an operator can ask.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Make the standby the primary.
    Switch {
        /// Also if the last comparison has found differences.
        is_forced: bool,
    },
    /// Undo a switch that has not finished.
    Cancel,
    /// Make this site the primary, without the other one.
    Promote {
        /// Transactions that were received and not yet applied are discarded.
        is_as_is: bool,
    },
    /// Replace this site's data with a new copy.
    Reseed,
    /// Compare the sites now.
    Compare,
}

/// What has become of a request.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Answer {
    /// The request's ID.
    pub id: String,
    /// `None` if it was accepted.
    pub refusal: Option<Trouble>,
}

/// A failure, as it is shown to an operator.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Trouble {
    /// What is wrong.
    pub message: String,
    /// What to do. It may be empty.
    pub help: String,
}

/// The result of a comparison.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Comparison {
    /// When it ended.
    pub at_ms: i64,
    /// How many tables' rows were compared.
    pub tables: u32,
    /// The first few objects that differ.
    pub differences: Vec<String>,
}

impl Role {
    /// What a site in this role does, for its journal.
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Primary => "is the primary",
            Self::Preparing => "waits for the standby to catch up for a switch",
            Self::Closing => "stops its writes",
            Self::Offering { .. } => "waits for the standby to take over",
            Self::Withdrawing => "asks the standby to undo the switch",
            Self::Deposed => "is no longer the primary",
            Self::Seeding => "takes a new copy",
            Self::Standby => "is the standby",
        }
    }

    /// Whether clients may write.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Primary | Self::Preparing)
    }

    /// Whether the site is its term's primary, so that its transactions are the database's history.
    pub fn is_source(self) -> bool {
        !matches!(self, Self::Deposed | Self::Seeding | Self::Standby)
    }

    /// Whether a planned switch from this site has begun, and has not ended.
    pub fn is_switching(self) -> bool {
        self.is_source() && self != Self::Primary
    }
}

impl Record {
    /// The record of a site that has just got a second site.
    pub fn first(name: &str, follows: bool, random_word: String) -> Self {
        Self {
            database: (!follows).then_some(random_word),
            term: Term {
                number: 0,
                primary: if follows {
                    String::new()
                } else {
                    name.to_owned()
                },
            },
            role: if follows {
                Role::Seeding
            } else {
                Role::Primary
            },
            applied: Position::default(),
            applied_ms: 0,
            since: Position::default(),
            intent: None,
            answer: None,
            comparison: None,
        }
    }

    /// The same in another role.
    #[must_use]
    pub fn with_role(&self, role: Role) -> Self {
        Self {
            role,
            ..self.clone()
        }
    }

    /// The same as the primary of a new term. `own_last` is the number of the site's last transaction.
    #[must_use]
    pub fn promoted(&self, term: Term, own_last: u64) -> Self {
        let since = match self.role {
            Role::Standby => Position {
                term: term.number,
                number: own_last,
                fingerprint: None,
            },
            _ => self.since,
        };
        Self {
            term,
            since,
            intent: None,
            ..self.with_role(Role::Primary)
        }
    }

    /// The same with a new copy of the data of `source`, up to `applied`.
    #[must_use]
    pub fn seeded(&self, source: &Self, applied: Position, applied_ms: i64) -> Self {
        let known = (self.database == source.database).then_some(&self.term);
        Self {
            database: source.database.clone(),
            term: known
                .map_or(&source.term, |known| known.max(&source.term))
                .clone(),
            applied,
            applied_ms,
            intent: None,
            comparison: None,
            ..self.with_role(Role::Standby)
        }
    }
}

impl From<quorate_backup::Error> for Trouble {
    fn from(error: quorate_backup::Error) -> Self {
        Self {
            message: error.message,
            help: error.help,
        }
    }
}

impl From<Trouble> for quorate_backup::Error {
    fn from(trouble: Trouble) -> Self {
        Self::failed(trouble.message).help(trouble.help)
    }
}
