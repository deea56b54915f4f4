//! What a node asks its store to write, and what the store gives back at a start.

use std::collections::BTreeMap;

use crate::base::ids::BatchId;
use crate::base::level::Level;

/// One transaction. Operations are applied in order; all or none.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Batch {
    /// Its name in `Event::Durable`.
    pub id: BatchId,
    /// The operations.
    pub operations: Vec<StoreOp>,
}

/// A durable change.
#[derive(Debug, Clone, PartialEq)]
pub enum StoreOp {
    /// Put log entries (encoded, checksummed) from this index on; what stood at or after it is dropped.
    Append {
        /// Index of the first.
        first: u64,
        /// Encoded entries.
        entries: Vec<Vec<u8>>,
    },
    /// Drop entries up to and including this index (they are in the snapshot).
    Compact {
        /// The last index dropped.
        upto: u64,
    },
    /// Drop the whole log (a snapshot was installed).
    ClearLog,
    /// Small records by name: hard state, configuration state, snapshot, identity ...
    Put {
        /// Name.
        key: String,
        /// Content (versioned encoding, checksummed by the store).
        value: Vec<u8>,
    },
    /// The file takes the form of this level, whole: that of the snapshot in it. So it can be read by whatever speaks that level.
    Form(Level),
}

/// What the store gives back at a start: the sum of all durable batches.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Saved {
    /// The small records.
    pub records: BTreeMap<String, Vec<u8>>,
    /// Index of the first log entry below.
    pub first: u64,
    /// The log's entries, as they were appended.
    pub entries: Vec<Vec<u8>>,
}

impl Saved {
    /// What a store would give back after this batch: the reference for the store's tests, and enough of a
    /// disk for tests that need none.
    pub fn apply(&mut self, batch: &Batch) {
        for operation in &batch.operations {
            match operation {
                StoreOp::Append { first, entries } => {
                    if self.entries.is_empty() {
                        self.first = *first;
                    }
                    let keep =
                        usize::try_from(first.saturating_sub(self.first)).unwrap_or(usize::MAX);
                    self.entries.truncate(keep);
                    self.entries.extend(entries.iter().cloned());
                }
                StoreOp::Compact { upto } => {
                    let gone = upto.saturating_add(1).saturating_sub(self.first);
                    let gone = usize::try_from(gone)
                        .unwrap_or(usize::MAX)
                        .min(self.entries.len());
                    self.entries.drain(..gone);
                    self.first += gone as u64;
                }
                StoreOp::ClearLog => self.entries.clear(),
                StoreOp::Put { key, value } => {
                    self.records.insert(key.clone(), value.clone());
                }
                StoreOp::Form(_) => {}
            }
            if self.entries.is_empty() {
                self.first = 0;
            }
        }
    }
}
