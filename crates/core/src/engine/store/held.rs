//! A disk that is looked at first: what the database writes when it opens one is held back until somebody has seen that this
//! version understands all of it. Who refuses a disk leaves it as it was.

use std::io;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use redb::{BackendError, StorageBackend};

/// The disk. Clones are the same disk.
#[derive(Debug)]
pub(super) struct Held<B>(Arc<Inner<B>>);

#[derive(Debug)]
struct Inner<B> {
    disk: B,
    /// In order, as the disk would have got them; `None`: it gets them at once.
    changes: Mutex<Option<Vec<Change>>>,
}

#[derive(Debug)]
enum Change {
    Length(u64),
    Write { offset: u64, data: Vec<u8> },
    Sync,
}

impl<B> Clone for Held<B> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<B: StorageBackend> Held<B> {
    pub fn new(disk: B) -> Self {
        Self(Arc::new(Inner {
            disk,
            changes: Mutex::new(Some(Vec::new())),
        }))
    }

    /// The disk gets what was held back, and all that follows.
    ///
    /// # Errors
    /// It does not take it. Then it gets nothing more, as after a crash.
    pub fn release(&self) -> io::Result<()> {
        let mut changes = self.changes();
        for change in changes.iter().flatten() {
            match change {
                Change::Length(length) => self.0.disk.set_len(*length)?,
                Change::Write { offset, data } => self.0.disk.write(*offset, data)?,
                Change::Sync => self.0.disk.sync_data()?,
            }
        }
        *changes = None;
        Ok(())
    }

    fn changes(&self) -> MutexGuard<'_, Option<Vec<Change>>> {
        self.0
            .changes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a change is held back.
    fn holds(&self, change: impl FnOnce() -> Change) -> bool {
        let mut changes = self.changes();
        if let Some(changes) = &mut *changes {
            changes.push(change());
        }
        changes.is_some()
    }

    /// Reads what the disk would have if it had got these.
    fn read_with(
        &self,
        changes: &[Change],
        offset: u64,
        out: &mut [u8],
    ) -> Result<(), BackendError> {
        let there = self.0.disk.len()?.saturating_sub(offset);
        let there = usize::try_from(there).unwrap_or(usize::MAX).min(out.len());
        if there > 0 {
            self.0.disk.read(offset, &mut out[..there])?;
        }
        out[there..].fill(0);
        for change in changes {
            match change {
                // Where the disk is made longer again there is nothing.
                Change::Length(length) => {
                    let kept = usize::try_from(length.saturating_sub(offset));
                    let kept = kept.unwrap_or(usize::MAX).min(out.len());
                    out[kept..].fill(0);
                }
                Change::Write { offset: from, data } => {
                    if let Some((at, source, count)) = overlap(offset, out.len(), *from, data.len())
                    {
                        out[at..at + count].copy_from_slice(&data[source..source + count]);
                    }
                }
                Change::Sync => {}
            }
        }
        Ok(())
    }
}

/// Bytes from `from` on that lie in a piece of so many bytes from `offset` on: where they begin in either.
fn overlap(offset: u64, length: usize, from: u64, bytes: usize) -> Option<(usize, usize, usize)> {
    let start = offset.max(from);
    let end = (offset + length as u64).min(from + bytes as u64);
    let count = usize::try_from(end.checked_sub(start)?).ok()?;
    let at = |origin: u64| usize::try_from(start - origin).ok();
    Some((at(offset)?, at(from)?, count))
}

impl<B: StorageBackend> StorageBackend for Held<B> {
    fn len(&self) -> Result<u64, BackendError> {
        let last = self
            .changes()
            .iter()
            .flatten()
            .rev()
            .find_map(|change| match change {
                Change::Length(length) => Some(*length),
                _ => None,
            });
        last.map_or_else(|| self.0.disk.len(), Ok)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        if let Some(changes) = &*self.changes() {
            return self.read_with(changes, offset, out);
        }
        self.0.disk.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        match self.holds(|| Change::Length(len)) {
            true => Ok(()),
            false => self.0.disk.set_len(len),
        }
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        match self.holds(|| Change::Sync) {
            true => Ok(()),
            false => self.0.disk.sync_data(),
        }
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let write = || Change::Write {
            offset,
            data: data.to_vec(),
        };
        match self.holds(write) {
            true => Ok(()),
            false => self.0.disk.write(offset, data),
        }
    }

    fn close(&self) -> Result<(), BackendError> {
        self.0.disk.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.0.disk.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.0.disk.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.0.disk.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.0.disk.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.0.disk.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.0.disk.query_lock_range(start, end)
    }
}
