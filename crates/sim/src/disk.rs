//! A disk that does what disks do: the cache forgets, the tail tears, space runs out, fsync fails.
//!
//! The image is a page cache over stable storage, kept as the cached bytes and a journal of what was
//! written since the last write known to be stable. A crash replays a part of the journal. What of an
//! unsynced set of writes survives is drawn by each write's offset, never by the order in which the
//! database happened to issue them, so that a run depends on its seed alone.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};

use redb::{BackendError, StorageBackend};

use crate::rng::{Rate, mix};

/// Sector of the simulated disk: what is written whole or not at all.
const SECTOR: usize = 512;

/// Limit of an image; a database that grows beyond it meets a full disk.
const IMAGE_BYTES_MAX: u64 = 256 << 20;

/// What takes room on a disk, or does not: a file may be longer than what was written into it.
const BLOCK: usize = 4_096;

/// A change since the last stable point.
#[derive(Debug, Clone)]
enum Change {
    Write {
        offset: u64,
        old: Vec<u8>,
        new: Vec<u8>,
    },
    SetLen {
        old: u64,
        new: u64,
        cut: Vec<u8>,
    },
    Sync,
}

/// What a crash does to writes that were not synced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crash {
    /// The process died: what it issued stays in the cache.
    Process,
    /// The power went: unsynced writes are lost, kept or torn, each on its own.
    Power,
}

/// What becomes of a write that was not synced when the power goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskRates {
    /// Nothing of it is there.
    pub lost: Rate,
    /// A part of it is there, some whole sectors; what is neither lost nor torn is there whole.
    pub torn: Rate,
}

impl Default for DiskRates {
    fn default() -> Self {
        Self {
            lost: Rate::percent(25),
            torn: Rate::percent(25),
        }
    }
}

/// What a crash took.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Losses {
    /// Writes of which nothing is left.
    pub lost: usize,
    /// Writes of which a part is left.
    pub torn: usize,
}

#[derive(Debug, Default)]
struct Image {
    /// What reads see.
    cache: Vec<u8>,
    /// Changes since the last stable point.
    journal: Vec<Change>,
    /// Handles of another life fail.
    life: u64,
    /// Blocks that take room: they were written once.
    taken: Vec<bool>,
    /// No other block can be written.
    is_full: bool,
    /// After so many writes there is no room for another one, wherever it goes.
    writes_left: Option<u32>,
    /// Syncs that will fail.
    sync_failures: u32,
    /// Chance for crashes and failed syncs.
    salt: u64,
    /// What the power's loss does.
    rates: DiskRates,
}

/// The disk of one machine. Clones share it.
#[derive(Debug, Clone)]
pub struct Disk(Arc<Mutex<Image>>);

/// The database's handle on the disk, valid for one life of the daemon.
#[derive(Debug)]
pub struct Handle {
    disk: Disk,
    life: u64,
}

impl Disk {
    /// An empty disk whose faults are drawn from `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self::with_rates(seed, DiskRates::default())
    }

    /// The same, with rates of its own for what the power's loss does.
    #[must_use]
    pub fn with_rates(seed: u64, rates: DiskRates) -> Self {
        Self(Arc::new(Mutex::new(Image {
            salt: seed,
            rates,
            ..Image::default()
        })))
    }

    fn image(&self) -> MutexGuard<'_, Image> {
        self.0
            .lock()
            .expect("one thread uses the disk, and it does not panic while it holds it")
    }

    /// A handle for a new life of the daemon; earlier handles fail from now on.
    #[must_use]
    pub fn open(&self) -> Handle {
        let mut image = self.image();
        image.life += 1;
        Handle {
            disk: self.clone(),
            life: image.life,
        }
    }

    /// What was synced so far is stable; a crash cannot take it back. Called when the daemon is told so.
    pub fn settle(&self) {
        let mut image = self.image();
        if let Some(last) = image
            .journal
            .iter()
            .rposition(|change| matches!(change, Change::Sync))
        {
            image.journal.drain(..=last);
        }
    }

    /// The daemon (and with `Crash::Power` the machine) died at some point after the last stable one.
    pub fn crash(&self, crash: Crash) -> Losses {
        let mut image = self.image();
        image.life += 1;
        image.salt = mix(image.salt);
        image.crash(crash)
    }

    /// From now on there is no room but for what was written already (or there is again).
    pub fn set_full(&self, full: bool) {
        let mut image = self.image();
        image.is_full = full;
        image.writes_left = None;
    }

    /// After so many more writes the disk takes none at all, until it is not full any more.
    pub fn fail_writes_after(&self, writes: u32) {
        self.image().writes_left = Some(writes);
    }

    /// The next syncs fail.
    pub fn fail_syncs(&self, count: u32) {
        self.image().sync_failures = count;
    }

    /// Whatever is written to it is taken.
    #[must_use]
    pub fn is_well(&self) -> bool {
        let image = self.image();
        !image.is_full && image.writes_left.is_none() && image.sync_failures == 0
    }

    /// The disk was replaced by an empty one.
    pub fn wipe(&self) {
        let mut image = self.image();
        image.life += 1;
        image.cache.clear();
        image.taken.clear();
        image.journal.clear();
    }

    /// What is stable of it, on a disk of its own.
    #[must_use]
    pub fn copy(&self) -> Self {
        let image = self.image();
        let mut copy = Image {
            cache: image.cache.clone(),
            taken: image.taken.clone(),
            journal: image.journal.clone(),
            salt: mix(image.salt),
            ..Image::default()
        };
        copy.undo_all();
        Self(Arc::new(Mutex::new(copy)))
    }

    /// Takes over another disk's content.
    pub fn become_like(&self, other: &Self) {
        let (content, taken) = {
            let other = other.image();
            (other.cache.clone(), other.taken.clone())
        };
        let mut image = self.image();
        image.life += 1;
        image.cache = content;
        image.taken = taken;
        image.journal.clear();
    }

    /// Flips one bit of something that was written, as a worn disk does; gives its place.
    pub fn wear(&self, place: u64) -> u64 {
        let mut image = self.image();
        let length = image.cache.len().max(1);
        let start = (place >> 3) as usize % length;
        let is_written = |at: &usize| image.cache.get(*at).is_some_and(|byte| *byte != 0);
        let found = (start..length).chain(0..start).find(is_written);
        if let Some(at) = found {
            image.cache[at] ^= 1 << (place % 8);
        }
        found.unwrap_or(start) as u64
    }

    /// Bytes on the disk.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.image().cache.len() as u64
    }

    /// Nothing was ever written.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Digest of the bytes, for tests of determinism.
    #[must_use]
    pub fn digest(&self) -> u64 {
        crate::rng::digest(&self.image().cache)
    }
}

impl Image {
    /// Takes room for what is written there; `false`: there is none.
    fn take(&mut self, from: usize, end: usize) -> bool {
        let blocks = from / BLOCK..end.div_ceil(BLOCK);
        if self.taken.len() < blocks.end {
            self.taken.resize(blocks.end, false);
        }
        let wanted = &mut self.taken[blocks];
        if self.is_full && wanted.contains(&false) {
            return false;
        }
        wanted.fill(true);
        true
    }

    fn undo_all(&mut self) -> Vec<Change> {
        let journal = std::mem::take(&mut self.journal);
        for change in journal.iter().rev() {
            match change {
                Change::Write { offset, old, .. } => self.put(*offset, old),
                Change::SetLen { old, cut, .. } => {
                    self.cache.resize(*old as usize, 0);
                    let from = self.cache.len() - cut.len();
                    self.cache[from..].copy_from_slice(cut);
                }
                Change::Sync => {}
            }
        }
        journal
    }

    fn put(&mut self, offset: u64, bytes: &[u8]) {
        let end = offset as usize + bytes.len();
        if self.cache.len() < end {
            self.cache.resize(end, 0);
        }
        self.cache[offset as usize..end].copy_from_slice(bytes);
    }

    fn crash(&mut self, crash: Crash) -> Losses {
        let journal = self.undo_all();
        let syncs = journal
            .iter()
            .filter(|change| matches!(change, Change::Sync))
            .count() as u64;
        // The crash hit after this many syncs. A dead process cannot have come further than it had.
        let survived = mix(self.salt ^ 0x5eed) % (syncs + 1);
        let mut seen = 0;
        let mut last: BTreeMap<u64, Vec<u8>> = BTreeMap::new();
        let mut length = None;
        for change in journal {
            match change {
                Change::Sync => seen += 1,
                _ if seen > survived => break,
                Change::Write { offset, new, .. } if seen < survived => self.put(offset, &new),
                Change::SetLen { new, .. } if seen < survived => {
                    self.cache.resize(new as usize, 0);
                }
                Change::Write { offset, new, .. } => {
                    last.insert(offset, new);
                }
                Change::SetLen { new, .. } => length = Some(new),
            }
        }
        if let Some(new) = length
            && mix(self.salt ^ 0x1e46) & 1 == 0
        {
            self.cache.resize(new as usize, 0);
        }
        let mut losses = Losses::default();
        for (offset, new) in last {
            let kept = self.surviving(offset, new.len(), crash);
            losses.lost += usize::from(kept == 0);
            losses.torn += usize::from(kept > 0 && kept < new.len());
            if kept > 0 {
                self.put(offset, &new[..kept]);
            }
        }
        losses
    }

    /// A failed sync drops dirty pages: some of them reached the disk, some did not, and the cache agrees. (Of a real kernel the
    /// daemon makes sure of that when it opens the file.)
    fn fail_sync(&mut self) {
        self.salt = mix(self.salt);
        let tail = self
            .journal
            .iter()
            .rposition(|change| matches!(change, Change::Sync))
            .map_or(0, |last| last + 1);
        let dropped = self.journal.split_off(tail);
        for change in dropped.into_iter().rev() {
            if let Change::Write { offset, old, new } = change
                && self.surviving(offset, new.len(), Crash::Process) == 0
                && (offset as usize + old.len()) <= self.cache.len()
            {
                self.put(offset, &old);
            }
        }
    }

    /// How many bytes of an unsynced write survive.
    fn surviving(&self, offset: u64, length: usize, crash: Crash) -> usize {
        let draw = mix(self.salt ^ mix(offset));
        // Below a million. With the default rates its quarters say what they said when there were no others.
        let drawn = (draw % 4 * 250_000 + (draw >> 40) % 250_000) as u32;
        let rates = match crash {
            Crash::Process => DiskRates::default(),
            Crash::Power => self.rates,
        };
        if drawn < rates.lost.0 {
            0
        } else if drawn < 1_000_000 - rates.torn.0 {
            length
        } else if crash == Crash::Process {
            0
        } else {
            (draw >> 8) as usize % (length / SECTOR + 1) * SECTOR
        }
    }
}

impl Handle {
    fn live(&self) -> Result<MutexGuard<'_, Image>, Error> {
        let image = self.disk.image();
        if image.life == self.life {
            Ok(image)
        } else {
            Err(Error::other("the daemon that opened this file is gone"))
        }
    }
}

impl StorageBackend for Handle {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.live()?.cache.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let image = self.live()?;
        let from = offset as usize;
        let bytes = image
            .cache
            .get(from..from + out.len())
            .ok_or_else(|| Error::from(ErrorKind::UnexpectedEof))?;
        out.copy_from_slice(bytes);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut image = self.live()?;
        let old = image.cache.len() as u64;
        // Whether there is room shows when something is written.
        if len > IMAGE_BYTES_MAX.max(old) {
            return Err(Error::from(ErrorKind::StorageFull).into());
        }
        image.taken.truncate((len as usize).div_ceil(BLOCK));
        let cut = image.cache.get(len as usize..).unwrap_or(&[]).to_vec();
        image.cache.resize(len as usize, 0);
        image.journal.push(Change::SetLen { old, new: len, cut });
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut image = self.live()?;
        if image.sync_failures > 0 {
            image.sync_failures -= 1;
            image.fail_sync();
            return Err(Error::other("input/output error while syncing").into());
        }
        image.journal.push(Change::Sync);
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut image = self.live()?;
        if image.writes_left == Some(0) {
            return Err(Error::from(ErrorKind::StorageFull).into());
        }
        image.writes_left = image.writes_left.map(|left| left - 1);
        let from = offset as usize;
        let end = from + data.len();
        if end as u64 > IMAGE_BYTES_MAX.max(image.cache.len() as u64) || !image.take(from, end) {
            return Err(Error::from(ErrorKind::StorageFull).into());
        }
        if image.cache.len() < end {
            let old = image.cache.len() as u64;
            image.cache.resize(end, 0);
            image.journal.push(Change::SetLen {
                old,
                new: end as u64,
                cut: Vec::new(),
            });
        }
        let old = image.cache[from..end].to_vec();
        image.cache[from..end].copy_from_slice(data);
        image.journal.push(Change::Write {
            offset,
            old,
            new: data.to_vec(),
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use redb::{Builder, Database, ReadableDatabase, TableDefinition};

    const TABLE: TableDefinition<u64, &[u8]> = TableDefinition::new("log");

    fn open(disk: &Disk) -> Result<Database, redb::DatabaseError> {
        Builder::new()
            .set_cache_size(1 << 20)
            .create_with_backend(disk.open())
    }

    fn put(db: &Database, key: u64) -> Result<(), redb::Error> {
        let txn = db.begin_write()?;
        txn.open_table(TABLE)?
            .insert(key, vec![key as u8; 300].as_slice())?;
        txn.commit()?;
        Ok(())
    }

    fn keys(db: &Database) -> Vec<u64> {
        let txn = db.begin_read().expect("reads");
        match txn.open_table(TABLE) {
            Ok(table) => redb::ReadableTable::iter(&table)
                .expect("iterates")
                .map(|row| row.expect("row").0.value())
                .collect(),
            Err(_) => Vec::new(),
        }
    }

    #[test]
    fn every_crash_opens_to_the_last_commit_or_the_one_under_way() {
        for seed in 0..200 {
            let disk = Disk::new(seed);
            let db = open(&disk).expect("opens");
            let stable = seed % 7;
            for key in 0..stable {
                put(&db, key).expect("commits");
                disk.settle();
            }
            disk.settle();
            put(&db, stable).expect("commits, but the daemon is not told");
            disk.crash(if seed % 2 == 0 {
                Crash::Power
            } else {
                Crash::Process
            });
            drop(db);
            let db = open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            let found = keys(&db);
            let expected: Vec<u64> = (0..stable).collect();
            let more: Vec<u64> = (0..=stable).collect();
            assert!(found == expected || found == more, "seed {seed}: {found:?}");
        }
    }

    #[test]
    fn crashes_do_not_depend_on_the_order_of_writes() {
        let run = || {
            let disk = Disk::new(5);
            let handle = disk.open();
            handle.set_len(8192).expect("grows");
            handle.sync_data().expect("syncs");
            (disk, handle)
        };
        let (one, forward) = run();
        let (two, backward) = run();
        for page in 0..8_u64 {
            forward
                .write(page * 1024, &[page as u8; 1024])
                .expect("writes");
            backward
                .write((7 - page) * 1024, &[7 - page as u8; 1024])
                .expect("writes");
        }
        one.crash(Crash::Power);
        two.crash(Crash::Power);
        assert_eq!(one.digest(), two.digest());
    }

    #[test]
    fn the_same_commits_give_the_same_image() {
        let run = || {
            let disk = Disk::new(5);
            let db = open(&disk).expect("opens");
            for key in 0..50 {
                put(&db, key).expect("commits");
            }
            drop(db);
            disk.digest()
        };
        assert_eq!(run(), run());
    }

    #[test]
    fn a_full_disk_and_a_failed_sync_are_reported() {
        let disk = Disk::new(3);
        let db = open(&disk).expect("opens");
        put(&db, 1).expect("commits");
        disk.settle();
        disk.fail_syncs(1);
        assert!(put(&db, 2).is_err());
        disk.crash(Crash::Process);
        drop(db);
        if let Ok(db) = open(&disk) {
            assert!(keys(&db).contains(&1));
            disk.set_full(true);
            let filled = (0..5000).find(|key| put(&db, 10 + key).is_err());
            assert!(filled.is_some(), "the disk never filled up");
        }
    }

    #[test]
    fn an_old_handle_writes_nothing() {
        let disk = Disk::new(3);
        let old = disk.open();
        let _new = disk.open();
        assert!(old.write(0, b"late").is_err());
        assert!(disk.is_empty());
    }
}
