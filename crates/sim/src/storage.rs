//! A machine's disk with its daemon's store on it.
//!
//! What is on a disk matters when somebody reads it: the next life of the daemon, an operator who copies it, a fault that hits it.
//! Most of what a run writes nobody ever reads, and writing it is most of a run's work. So what goes to a healthy disk is
//! remembered, and written before anybody looks: by the production store, each commit as the transaction that it was. Then the
//! disk has the same bytes, and the same writes are under way, as if all had been written at once.

use std::rc::Rc;

use quorate_core::api::batch::{Batch, Saved};
use quorate_core::api::start::Identity;
use quorate_core::base::ids::NodeName;
use quorate_core::base::level::Level;
use quorate_core::engine::consensus::saved::founding_batch;
use quorate_core::engine::store::{self, Store, StoreError};

use crate::disk::{Crash, Disk, Losses};

/// So much is remembered at most: memory has an end, and so has the disk.
const OWED_MAX: usize = 10_000;

/// What is to be done to the disk before anybody looks at it.
enum Owed {
    /// It becomes the disk of a new node.
    Founding(NodeName, Box<Identity>),
    /// A daemon that speaks this level opens it.
    Opening(Level),
    /// The daemon commits these in one transaction.
    Commit(Rc<Vec<Batch>>),
    /// The daemon is told that what it wrote is durable.
    Settled,
}

/// The disk, and the store where a daemon has it open.
pub struct Storage {
    disk: Disk,
    store: Option<Store>,
    /// In this order; nothing where the disk is not well.
    owed: Vec<Owed>,
    /// The open store takes nothing any more, whatever the disk does.
    has_failed: bool,
}

impl Default for Storage {
    fn default() -> Self {
        Self::new(Disk::new(0))
    }
}

impl Storage {
    /// A machine's new disk.
    #[must_use]
    pub fn new(disk: Disk) -> Self {
        Self {
            disk,
            store: None,
            owed: Vec::new(),
            has_failed: false,
        }
    }

    /// Makes the store of a new node.
    ///
    /// # Errors
    /// The disk holds a node already, or cannot be written.
    pub fn initialise(&mut self, name: &NodeName, identity: &Identity) -> Result<(), StoreError> {
        if self.owed.is_empty() && self.disk.is_empty() && self.disk.is_well() {
            let identity = Box::new(identity.clone());
            self.owed.push(Owed::Founding(name.clone(), identity));
            return Ok(());
        }
        self.catch_up();
        self.found(name, identity)
    }

    fn found(&self, name: &NodeName, identity: &Identity) -> Result<(), StoreError> {
        store::initialise(self.disk.open(), name, identity)?;
        self.disk.settle();
        Ok(())
    }

    /// A daemon that speaks this level opens the store and reads it.
    ///
    /// # Errors
    /// It was never made, is damaged, cannot be read, or a greater level wrote it.
    pub fn open(&mut self, speaks: Level) -> Result<Saved, StoreError> {
        if let [Owed::Founding(name, identity)] = self.owed.as_slice() {
            let mut saved = Saved::default();
            saved.apply(&founding_batch(name, identity));
            self.owed.push(Owed::Opening(speaks));
            return Ok(saved);
        }
        self.catch_up();
        self.read(speaks)
    }

    fn read(&mut self, speaks: Level) -> Result<Saved, StoreError> {
        let (store, saved) = store::open_at(speaks, self.disk.open())?;
        self.store = Some(store);
        self.has_failed = false;
        Ok(saved)
    }

    /// The daemon commits these batches in one transaction.
    ///
    /// # Errors
    /// The disk failed.
    pub fn commit(&mut self, batches: &Rc<Vec<Batch>>) -> Result<(), StoreError> {
        if self.disk.is_well() && !self.has_failed && self.owed.len() < OWED_MAX {
            self.owed.push(Owed::Commit(Rc::clone(batches)));
            return Ok(());
        }
        self.catch_up();
        self.write(batches)
    }

    fn write(&mut self, batches: &[Batch]) -> Result<(), StoreError> {
        let store = self.store.as_mut();
        let written = store
            .expect("who commits has opened the store")
            .commit_all(batches);
        self.has_failed |= written.is_err();
        written
    }

    /// What was written so far is stable; a crash cannot take it back. Called when the daemon is told so.
    pub fn settle(&mut self) {
        if self.owed.is_empty() {
            self.disk.settle();
        } else {
            self.owed.push(Owed::Settled);
        }
    }

    /// Does what is owed.
    fn catch_up(&mut self) {
        for owed in std::mem::take(&mut self.owed) {
            let done = match owed {
                Owed::Founding(name, identity) => self.found(&name, &identity),
                Owed::Opening(speaks) => self.read(speaks).map(drop),
                Owed::Commit(batches) => self.write(&batches),
                Owed::Settled => {
                    self.disk.settle();
                    Ok(())
                }
            };
            done.expect("a healthy disk takes what is written, and gives it back");
        }
    }

    /// The daemon (and with `Crash::Power` the machine) died at some point after the last stable one.
    pub fn crash(&mut self, crash: Crash) -> Losses {
        self.catch_up();
        let losses = self.disk.crash(crash);
        self.store = None;
        losses
    }

    /// The disk as it is now, for whoever looks at it or changes what is on it.
    pub fn disk(&mut self) -> &Disk {
        self.catch_up();
        &self.disk
    }

    /// The disk has room and takes what is written from now on.
    pub fn heal(&mut self) {
        // Where anything is owed it does already.
        self.disk.set_full(false);
        self.disk.fail_syncs(0);
    }

    /// The disk was replaced by an empty one.
    pub fn wipe(&mut self) {
        self.owed.clear();
        self.store = None;
        self.disk.wipe();
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::batch::StoreOp;
    use quorate_core::api::start::Genesis;
    use quorate_core::base::ids::{BatchId, Lineage, RaftId};

    use super::*;

    fn identity() -> Identity {
        Identity {
            cluster: "sim".to_owned(),
            lineage: Lineage(1),
            raft_id: RaftId(1),
            genesis: Some(Genesis {
                founders: Vec::new(),
                configuration: "node a\n".to_owned(),
            }),
            contacts: Vec::new(),
        }
    }

    fn batch(number: u64) -> Batch {
        let entries = vec![vec![number as u8; 40 * number as usize]];
        Batch {
            id: BatchId(number),
            operations: vec![StoreOp::Append {
                first: number,
                entries,
            }],
        }
    }

    /// Two lives of a daemon; the last commit is under way when the first one dies. `look` sees the storage after each step.
    fn lives(look: impl Fn(&mut Storage)) -> (Saved, Saved, Losses, u64) {
        let mut storage = Storage::new(Disk::new(7));
        let name = NodeName::from("a");
        storage.initialise(&name, &identity()).expect("initialises");
        look(&mut storage);
        let first = storage.open(Level::CURRENT).expect("opens");
        look(&mut storage);
        for number in 2..40 {
            storage
                .commit(&Rc::new(vec![batch(number)]))
                .expect("commits");
            look(&mut storage);
            if number < 39 {
                storage.settle();
            }
        }
        let losses = storage.crash(Crash::Power);
        let second = storage.open(Level::CURRENT).expect("opens");
        storage.commit(&Rc::new(vec![batch(60)])).expect("commits");
        (first, second, losses, storage.disk().digest())
    }

    #[test]
    fn what_is_written_later_is_the_same_as_what_is_written_at_once() {
        let later = lives(|_| {});
        let at_once = lives(|storage| {
            storage.disk();
        });
        assert!(later == at_once);
    }

    #[test]
    fn who_writes_to_a_full_disk_hears_so() {
        let mut storage = Storage::new(Disk::new(7));
        let name = NodeName::from("a");
        storage.initialise(&name, &identity()).expect("initialises");
        storage.open(Level::CURRENT).expect("opens");
        storage.disk().fail_writes_after(0);
        let batches = Rc::new(vec![batch(2)]);
        assert!(storage.commit(&batches).is_err());
        storage.heal();
        assert!(storage.commit(&batches).is_err(), "it is opened anew first");
    }
}
