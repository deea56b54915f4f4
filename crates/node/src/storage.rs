//! The thread that makes batches durable, in order. Batches that wait are committed together.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use quorate_core::api::batch::{Batch, Saved};
use quorate_core::api::event::Event;
use quorate_core::api::start::Identity;
use quorate_core::base::ids::{BatchId, NodeName};
use quorate_core::engine::store::{self, Store, StoreError};
use redb::backends::FileBackend;
use rustix::fs::{Advice, fadvise};

use crate::clock;
use crate::files::FileError;

/// A commit that takes longer is told.
const SLOW_MS: u64 = 1000;

/// The store could not be opened or made.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// Its file.
    #[error(transparent)]
    File(#[from] FileError),
    /// Its content.
    #[error("{path}: {source}")]
    Store {
        /// Where.
        path: String,
        /// What is wrong.
        source: StoreError,
    },
    /// There is none.
    #[error(
        "{0} is missing. If `init` or `join` was interrupted, run it again. Otherwise this node's \
         state is lost: run `quorate leave --wipe` here and `quorate remove` on another node, \
         then join again"
    )]
    Missing(String),
    /// Somebody else has it open.
    #[error(
        "{0} is in use by another process: a daemon is already running on this host (see `systemctl status quorate`)"
    )]
    InUse(String),
}

/// Has the file read from the disk itself.
///
/// When a sync fails the kernel may keep what could not be written in its cache, as if it had been. The daemon ends then; the next
/// one would read it, rely on a vote that is on no disk, and give another one after a power cut. What is left to be written
/// is written first; whatever cannot be makes this fail.
fn forget_cache(file: &File) -> std::io::Result<()> {
    file.sync_all()?;
    fadvise(file, 0, None, Advice::DontNeed)?;
    Ok(())
}

fn backend(path: &Path, make: bool) -> Result<FileBackend, StorageError> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(0o600);
    if make {
        options.create_new(true);
    }
    let file = options.open(path).map_err(|e| match e.kind() {
        std::io::ErrorKind::NotFound => StorageError::Missing(path.display().to_string()),
        _ => FileError::new("cannot open", path, e).into(),
    })?;
    forget_cache(&file).map_err(|e| FileError::new("cannot drop the cached pages of", path, e))?;
    Ok(FileBackend::new(file))
}

/// Makes the store of a new node.
pub fn initialise(path: &Path, name: &NodeName, identity: &Identity) -> Result<(), StorageError> {
    store::initialise(backend(path, true)?, name, identity).map_err(|source| StorageError::Store {
        path: path.display().to_string(),
        source,
    })
}

/// Opens the store of this node.
pub fn open(path: &Path) -> Result<(Store, Saved), StorageError> {
    let path_text = path.display().to_string();
    store::open(backend(path, false)?).map_err(|source| match source {
        StoreError::InUse => StorageError::InUse(path_text),
        source => StorageError::Store {
            path: path_text,
            source,
        },
    })
}

/// Commits. Some damage of the file the database meets with a panic: without a word of it the daemon would go on and wait for ever for
/// what it had written.
fn commit(store: &mut Store, batches: &[Batch]) -> Result<(), String> {
    match catch_unwind(AssertUnwindSafe(|| store.commit_all(batches))) {
        Ok(outcome) => outcome.map_err(|error| error.to_string()),
        Err(_) => Err(
            "writing the Raft log failed; the file may be corrupt, and is fully verified at the next start"
                .to_owned(),
        ),
    }
}

/// The thread that writes.
pub struct Writer {
    /// Nothing ever comes: its other end goes with the thread.
    end: Receiver<()>,
}

impl Writer {
    /// Waits until it has written all, so long at most: a disk may take a write and never end it. Gives whether it has.
    pub fn finish(&self, patience: Duration) -> bool {
        self.end.recv_timeout(patience) == Err(RecvTimeoutError::Disconnected)
    }
}

/// The thread. It ends when its queue's sender is dropped.
pub fn spawn(store: Store, events: Sender<Event>) -> std::io::Result<(Sender<Vec<Batch>>, Writer)> {
    let (queue, batches) = channel();
    let (alive, end) = channel();
    std::thread::Builder::new()
        .name("storage".into())
        .spawn(move || {
            crate::priority::raise();
            write(store, &batches, &events);
            drop(alive);
        })?;
    Ok((queue, Writer { end }))
}

fn write(mut store: Store, batches: &Receiver<Vec<Batch>>, events: &Sender<Event>) {
    while let Ok(first) = batches.recv() {
        let waiting: Vec<Batch> = first
            .into_iter()
            .chain(batches.try_iter().flatten())
            .collect();
        let begun = clock::mono();
        let outcome = commit(&mut store, &waiting);
        let took = clock::mono().since(begun);
        if took > SLOW_MS {
            tracing::warn!("Slow disk: writing the Raft log took {took} ms.");
        }
        // The last batch stands for all before it.
        let last = waiting.last().map_or(BatchId(0), |batch| batch.id);
        if let Err(why) = outcome {
            let _ = events.send(Event::StoreFailed(why));
            // Closing it would write to a file that is not what the database takes it for.
            std::mem::forget(store);
            return;
        }
        if events.send(Event::Durable(last)).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Arc, Mutex};

    use quorate_core::api::batch::StoreOp;
    use quorate_core::engine::store::faulty::FaultyDisk;
    use redb::{BackendError, StorageBackend};

    use super::*;

    /// A disk that fails without a word.
    #[derive(Debug, Clone, Default)]
    struct Worn {
        disk: FaultyDisk,
        /// What it reads begins with a byte that no page begins with.
        misreads: Arc<AtomicBool>,
        /// As long as somebody has this no sync ends.
        hangs: Arc<Mutex<()>>,
    }

    impl StorageBackend for Worn {
        fn len(&self) -> Result<u64, BackendError> {
            self.disk.len()
        }

        fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
            self.disk.read(offset, out)?;
            if self.misreads.load(Ordering::Relaxed) {
                out[0] = 0xee;
            }
            Ok(())
        }

        fn set_len(&self, len: u64) -> Result<(), BackendError> {
            self.disk.set_len(len)
        }

        fn sync_data(&self) -> Result<(), BackendError> {
            drop(self.hangs.lock());
            self.disk.sync_data()
        }

        fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
            self.disk.write(offset, data)
        }
    }

    fn put(id: u64, key: u64, bytes: usize) -> Vec<Batch> {
        let operation = StoreOp::Put {
            key: format!("key {key:04}"),
            value: vec![1; bytes],
        };
        vec![Batch {
            id: BatchId(id),
            operations: vec![operation],
        }]
    }

    #[test]
    fn damage_that_the_database_panics_at_is_reported_at_once() {
        let disk = Worn::default();
        let misreads = disk.misreads.clone();
        store::initialise(disk.clone(), &"n1".into(), &Identity::default()).unwrap();
        let (store, _) = store::open(disk).unwrap();
        let (events, reports) = channel();
        let (queue, writer) = spawn(store, events).unwrap();
        // More than the database keeps in memory: it has to read a part of that again.
        for key in 0..3_000 {
            queue.send(put(key, key, 3_000)).unwrap();
        }
        while !matches!(reports.recv().unwrap(), Event::Durable(BatchId(2_999))) {}
        misreads.store(true, Ordering::Relaxed);
        for key in 0..3_000 {
            let _ = queue.send(put(3_000 + key, key, 10));
        }
        let failure = reports
            .iter()
            .find(|report| !matches!(report, Event::Durable(_)));
        let Some(Event::StoreFailed(why)) = failure else {
            panic!("{failure:?}");
        };
        assert!(why.contains("may be corrupt"), "{why}");
        assert!(writer.finish(Duration::MAX));
    }

    /// A daemon that was to end for it waited for it.
    #[test]
    fn a_write_that_never_ends_keeps_nobody() {
        let disk = Worn::default();
        let hangs = disk.hangs.clone();
        store::initialise(disk.clone(), &"n1".into(), &Identity::default()).unwrap();
        let (store, _) = store::open(disk).unwrap();
        let (events, reports) = channel();
        let (queue, writer) = spawn(store, events).unwrap();
        let hanging = hangs.lock().unwrap();
        queue.send(put(1, 1, 1)).unwrap();
        drop(queue);
        assert!(!writer.finish(Duration::from_millis(1)));
        drop(hanging);
        assert!(matches!(
            reports.recv().unwrap(),
            Event::Durable(BatchId(1))
        ));
        assert!(writer.finish(Duration::MAX));
    }
}
