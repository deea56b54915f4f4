//! Whether a server's binary log continues the archive.
//!
//! Consecutive transactions need not have consecutive numbers: with Galera, a schema change that fails or changes nothing uses one up.
//! A running server logs all that it commits, so such a hole is accepted. After a start it is a gap, because the server may have lost or
//! replaced logs, unless the running server was seen before it had used the hole's numbers.

use crate::binlog::statement::alters_routine;
use crate::binlog::{Gtid, Item, Transaction};
use crate::catalog::Head;

/// Each timeline begins at a multiple of this, so a GTID never has two meanings.
const TIMELINE_STEP: u64 = 1_000_000_000;

/// The number of a new timeline's first transaction, given the highest one that the server or the archive has had.
pub fn first_number(highest: u64) -> u64 {
    (highest / TIMELINE_STEP + 1).saturating_mul(TIMELINE_STEP)
}

/// What to do with an item of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The archive has it, or does not need it.
    Skip,
    /// It is the archive's next transaction.
    Take,
    /// Galera has not replicated it, so it has no number in the history. It goes before the next transaction.
    Attach,
    /// The timeline cannot continue from this server, for this reason.
    Gap(Cause, String),
}

/// The kinds of gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// This server's log lacks transactions. Another one may have them.
    Missing,
    /// This server has another history than the archive.
    Diverged,
    /// There was a change that the archive cannot hold.
    Unlogged,
}

/// Later rows may depend on such a statement. The server itself truncates and optimizes tables.
fn changes_definitions(transaction: &Transaction) -> bool {
    let words = Vec::from_iter(quorate_mariadb::statement::words(&transaction.statement).take(4));
    // Galera replicates this statement only if the trigger exists, and the server logs it all the same.
    let had_no_effect = words == ["DROP", "TRIGGER", "IF", "EXISTS"];
    transaction.is_ddl
        && !had_no_effect
        // The archive gets an altered routine through `mysql.quorate_routines`.
        && !alters_routine(&transaction.statement)
        // Galera does not replicate `CREATE TABLE … SELECT` with another engine, nor any row of that table. Its conversion logs both.
        && !transaction.may_create_other_engine
        && !words.iter().any(|it| {
            [
                "TRUNCATE",
                "OPTIMIZE",
                "ANALYZE",
                "REPAIR",
                "FLUSH",
                "TEMPORARY",
            ]
            .contains(&it.as_str())
        })
}

/// What is known of the transaction after which a log is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Known {
    /// It is the first one of a new timeline, and is not archived yet.
    Pending,
    Number,
    Fingerprint(u32),
}

/// Follows a server's log from a file that begins before the archive's end.
#[derive(Debug, Clone)]
pub struct Continuity {
    /// The archive's last transaction.
    last: Gtid,
    /// What is known of it.
    known: Known,
    /// Other domains have writes that Galera does not replicate.
    ignores_other_domains: bool,
    /// The reader is a standby, which runs `ALTER PROCEDURE` and `ALTER FUNCTION` itself. The archive skips them.
    attaches_routines: bool,
    /// The log has reached `last`.
    is_located: bool,
    /// The server has started since its last transaction.
    has_started: bool,
    /// All higher numbers were used by the server process that is running now.
    running_since: Option<u64>,
}

impl Continuity {
    /// For a timeline with this head. One whose `last` is below its `first` has no log yet.
    pub fn new(head: &Head, running_since: Option<u64>) -> Self {
        Self {
            last: head.gtid(head.last.max(head.first)),
            known: match head.last >= head.first {
                true => Known::Fingerprint(head.fingerprint),
                false => Known::Pending,
            },
            ignores_other_domains: !head.origin.is_empty(),
            attaches_routines: false,
            is_located: false,
            has_started: false,
            running_since,
        }
    }

    /// For a reader of a Galera server that has the transaction `last`.
    pub fn after(last: Gtid, fingerprint: Option<u32>, running_since: Option<u64>) -> Self {
        Self {
            last,
            known: fingerprint.map_or(Known::Number, Known::Fingerprint),
            ignores_other_domains: true,
            attaches_routines: true,
            is_located: false,
            has_started: false,
            running_since,
        }
    }

    /// The number that a file's beginning must be below, for the file to have the archive's last transaction.
    pub fn wanted(&self) -> u64 {
        self.last.number
    }

    /// The number of the last transaction before a file.
    pub fn before(&self, list: &[Gtid]) -> u64 {
        let own = list.iter().filter(|it| it.domain == self.last.domain);
        own.map(|it| it.number).max().unwrap_or(0)
    }

    /// Judges the next item.
    pub fn judge(&mut self, item: &Item) -> Verdict {
        let last = self.last;
        let lacks = || {
            Verdict::Gap(
                Cause::Missing,
                format!("the server's binary log lacks the transactions after {last}"),
            )
        };
        let differs = || {
            Verdict::Gap(
                Cause::Diverged,
                format!("the server's history differs from the archive at {last}"),
            )
        };
        let transaction = match item {
            Item::Transaction(transaction) => transaction,
            Item::Format(has_started) => {
                self.has_started |= has_started;
                return Verdict::Skip;
            }
            Item::Before(list) if self.before(list) > last.number => return lacks(),
            // After a state transfer, only the number is left to compare.
            Item::Before(list) => {
                self.is_located |= self.before(list) == last.number && self.known != Known::Pending;
                return Verdict::Skip;
            }
            Item::Incident if self.is_located => {
                return Verdict::Gap(
                    Cause::Unlogged,
                    format!("the server could not log a change after {last}"),
                );
            }
            Item::Incident => return Verdict::Skip,
        };
        let gtid = transaction.gtid;
        if gtid.domain != last.domain {
            if self.attaches_routines && self.is_located && alters_routine(&transaction.statement) {
                return Verdict::Attach;
            }
            return match self.ignores_other_domains || !self.is_located {
                true if self.is_located && changes_definitions(transaction) => Verdict::Gap(
                    Cause::Unlogged,
                    format!(
                        "a definition was changed on one server only after {last}: {}",
                        transaction.statement
                    ),
                ),
                true => Verdict::Skip,
                false => Verdict::Gap(
                    Cause::Unlogged,
                    format!("the transaction {gtid} is in another domain than {last}"),
                ),
            };
        }
        let may_lack_logs =
            std::mem::take(&mut self.has_started) && self.running_since != Some(last.number);
        if !self.is_located {
            self.is_located = gtid.number == last.number;
            match self.known {
                _ if gtid.number < last.number => return Verdict::Skip,
                Known::Pending if self.is_located => {}
                Known::Number if self.is_located => return Verdict::Skip,
                Known::Fingerprint(it) if self.is_located && it == transaction.fingerprint => {
                    return Verdict::Skip;
                }
                _ => return differs(),
            }
        } else if gtid.number <= last.number {
            return differs();
        } else if may_lack_logs && gtid.number != last.number + 1 {
            return lacks();
        }
        (self.last, self.known) = (gtid, Known::Fingerprint(transaction.fingerprint));
        Verdict::Take
    }

    /// Judges the end of the log of a server that has applied all of the cluster's transactions.
    pub fn judge_end(&self) -> Verdict {
        match self.is_located {
            true => Verdict::Skip,
            false => Verdict::Gap(
                Cause::Diverged,
                format!(
                    "the server does not have the archived transaction {}",
                    self.last
                ),
            ),
        }
    }
}
