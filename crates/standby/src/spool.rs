//! What a standby has received and not yet applied, as files on its writer. A new writer receives it again.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_backup::{cannot, disk};
use tempfile::NamedTempFile;

use crate::record::Position;
use crate::{Error, Result};

/// One file. Its name has all of this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Segment {
    pub last: Position,
    /// It has the accounts at `last`. Otherwise it is a binary log that ends with `last`.
    pub has_accounts: bool,
    /// All that the primary committed before this time is in earlier segments.
    pub after_ms: i64,
    /// The number of the transaction before it.
    pub after: u64,
    /// The primary had its content by about this time.
    pub time_ms: i64,
}

impl Segment {
    fn name(&self) -> String {
        let Self {
            last,
            has_accounts,
            after_ms,
            after,
            time_ms,
        } = self;
        let fingerprint = String::from_iter(last.fingerprint.map(|sum| sum.to_string()));
        let kind = if *has_accounts { "json" } else { "binlog" };
        format!(
            "{}_{after}_{}_{fingerprint}_{after_ms}_{time_ms}_{kind}",
            last.term, last.number
        )
    }

    fn parse(name: &str) -> Option<Self> {
        let [term, after, last, fingerprint, after_ms, time_ms, kind] =
            Vec::from_iter(name.split('_'))[..]
        else {
            return None;
        };
        Some(Self {
            last: Position {
                term: term.parse().ok()?,
                number: last.parse().ok()?,
                fingerprint: fingerprint.parse().ok(),
            },
            has_accounts: kind == "json",
            after_ms: after_ms.parse().ok()?,
            after: after.parse().ok()?,
            time_ms: time_ms.parse().ok()?,
        })
    }
}

/// Those that continue from `applied` without a gap, in their order.
fn chain(mut found: Vec<Segment>, applied: Position) -> VecDeque<Segment> {
    found.sort_unstable();
    let (mut chain, mut end) = (VecDeque::new(), applied.number);
    for segment in found
        .into_iter()
        .filter(|segment| segment.last.term == applied.term)
    {
        let continues = match segment.has_accounts {
            true => segment.last.number == end,
            false => segment.after <= end && end < segment.last.number,
        };
        if continues {
            end = segment.last.number;
            chain.push_back(segment);
        }
    }
    chain
}

pub struct Spool {
    directory: PathBuf,
    queue: Mutex<Queue>,
}

struct Queue {
    segments: VecDeque<Segment>,
    received: Position,
    received_ms: i64,
    /// The accounts at the transaction with this number have been received.
    accounts_at: Option<u64>,
    is_closed: bool,
}

impl Spool {
    /// Keeps the files that continue from `applied`, and removes the others.
    pub fn open(directory: PathBuf, applied: Position, applied_ms: i64) -> Result<Self> {
        use std::os::unix::fs::DirBuilderExt;
        std::fs::DirBuilder::new()
            .mode(0o700)
            .recursive(true)
            .create(&directory)
            .map_err(cannot("create", &directory))?;
        let entries = std::fs::read_dir(&directory).map_err(cannot("list", &directory))?;
        let names = Vec::from_iter(
            entries
                .flatten()
                .map(|entry| entry.file_name().to_string_lossy().into_owned()),
        );
        let mut segments = chain(
            names
                .iter()
                .filter_map(|name| Segment::parse(name))
                .collect(),
            applied,
        );
        let kept = &*segments.make_contiguous();
        for name in names.iter().filter(|name| {
            Segment::parse(name).is_none_or(|segment| kept.binary_search(&segment).is_err())
        }) {
            // One that stays is ignored again.
            let _ = std::fs::remove_file(directory.join(name));
        }
        let (received, received_ms) = segments
            .back()
            .map_or((applied, applied_ms), |last| (last.last, last.time_ms));
        Ok(Self {
            directory,
            queue: Mutex::new(Queue {
                segments,
                received,
                received_ms,
                accounts_at: None,
                is_closed: false,
            }),
        })
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// It takes nothing more.
    pub fn close(&self) {
        self.queue().is_closed = true;
    }

    pub fn is_closed(&self) -> bool {
        self.queue().is_closed
    }

    pub fn received(&self) -> Position {
        self.queue().received
    }

    /// The times up to which all is applied, and up to which all is received.
    pub fn times(&self) -> (i64, i64) {
        let queue = self.queue();
        (
            queue
                .segments
                .front()
                .map_or(queue.received_ms, |first| first.after_ms),
            queue.received_ms,
        )
    }

    /// The transaction up to which all transactions and accounts are applied, if nothing waits.
    pub fn settled(&self) -> Option<u64> {
        let queue = self.queue();
        queue.accounts_at.filter(|_| queue.segments.is_empty())
    }

    /// A file for the next segment.
    pub fn new_file(&self) -> Result<NamedTempFile> {
        NamedTempFile::new_in(&self.directory).map_err(cannot("write to", &self.directory))
    }

    /// Fails if the file system is nearly full.
    pub fn require_room(&self) -> Result {
        disk::require_room(&self.directory, 0)
    }

    /// Adds a binary log that ends with `last` at about `time_ms`, or without those the accounts.
    pub fn push(&self, file: NamedTempFile, transactions: Option<(Position, i64)>) -> Result {
        let mut queue = self.queue();
        if queue.is_closed {
            return Err(Error::failed("the site no longer follows"));
        }
        let (last, time_ms) = transactions.unwrap_or((queue.received, 0));
        let segment = Segment {
            last,
            has_accounts: transactions.is_none(),
            after_ms: queue.received_ms,
            after: queue.received.number,
            time_ms: time_ms.max(queue.received_ms),
        };
        file.persist(self.path(&segment))
            .map_err(|error| cannot("write to", &self.directory)(error.error))?;
        // Two lists of accounts can get one name, and the later one has then replaced the earlier.
        if queue.segments.back() == Some(&segment) {
            return Err(Error::failed(
                "the accounts change faster than they are applied",
            ));
        }
        (queue.received, queue.received_ms) = (last, segment.time_ms);
        queue.segments.push_back(segment);
        Ok(())
    }

    /// Notes that all from before a time has been received.
    pub fn complete(&self, at_ms: i64, has_accounts: bool) {
        let mut queue = self.queue();
        queue.received_ms = at_ms;
        if has_accounts {
            queue.accounts_at = Some(queue.received.number);
        }
    }

    /// The segment at this place among those that wait.
    pub fn get(&self, index: usize) -> Option<Segment> {
        self.queue().segments.get(index).copied()
    }

    pub fn path(&self, segment: &Segment) -> PathBuf {
        self.directory.join(segment.name())
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Removes the first segments, which have been applied.
    pub fn remove(&self, count: usize) {
        let applied = Vec::from_iter(self.queue().segments.drain(..count));
        for segment in applied {
            // One that stays is removed when the spool is next opened.
            let _ = std::fs::remove_file(self.path(&segment));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(term: u64, number: u64) -> Position {
        Position {
            term,
            number,
            fingerprint: Some(7),
        }
    }

    #[test]
    fn after_a_restart_only_what_continues_the_applied_position_is_kept() {
        let root = tempfile::tempdir().unwrap();
        let open = |applied| Spool::open(root.path().to_owned(), applied, 0).unwrap();
        let spool = open(at(1, 10));
        for transactions in [
            Some((at(1, 12), 100)),
            Some((at(1, 15), 200)),
            None,
            Some((at(1, 20), 300)),
            Some((at(1, 30), 400)),
        ] {
            spool.push(spool.new_file().unwrap(), transactions).unwrap();
        }
        assert_eq!((spool.times(), spool.settled()), ((0, 400), None));
        std::fs::remove_file(spool.path(&spool.get(3).unwrap())).unwrap();

        let spool = open(at(1, 13));
        let waiting = Vec::from_iter(
            (0..)
                .map_while(|index| spool.get(index))
                .map(|segment| (segment.last.number, segment.has_accounts)),
        );
        assert_eq!(
            (waiting, spool.received(), spool.times()),
            (vec![(15, false), (15, true)], at(1, 15), (100, 200))
        );
        assert_eq!(root.path().read_dir().unwrap().count(), 2);
        assert_eq!(open(at(2, 13)).get(0), None);
    }

    #[test]
    fn a_position_is_settled_only_with_its_accounts() {
        let root = tempfile::tempdir().unwrap();
        let spool = Spool::open(root.path().to_owned(), at(1, 10), 0).unwrap();
        spool.complete(50, true);
        spool
            .push(spool.new_file().unwrap(), Some((at(1, 12), 100)))
            .unwrap();
        spool.complete(150, false);
        spool.remove(1);
        assert_eq!((spool.settled(), spool.times()), (Some(10), (150, 150)));
        spool.complete(160, true);
        assert_eq!(spool.settled(), Some(12));
    }
}
