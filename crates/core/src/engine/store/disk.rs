//! The store on a disk: redb, one transaction (and one `fsync`) a batch.

use redb::{Database, ReadableDatabase, ReadableTable, StorageBackend, Table, TableDefinition};

use super::StoreError;
use super::held::Held;
use crate::api::batch::{Batch, Saved, StoreOp};
use crate::api::start::Identity;
use crate::base::ids::NodeName;
use crate::base::level::Level;
use crate::base::seeded::{self, Bug};

/// The log: index to encoded entry.
const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("log");
/// Small records by name.
const RECORDS: TableDefinition<&str, &[u8]> = TableDefinition::new("records");
/// Present once the store was initialised; its first byte is the level whose form all other records have. It has the form of the first
/// level itself, whatever the file's: every version must be able to read this one.
const FORMAT_KEY: &str = "format";
/// redb's page cache; its own default of a gibibyte is not for a daemon.
const CACHE_BYTES: usize = 4 << 20;
/// Bytes of the checksum that ends each record.
const CHECKSUM_BYTES: usize = 4;
/// How the database says that a later one made the file.
const UNKNOWN_FILE: &str = "Expected file format version";
/// The version of redb's file format that this release writes.
pub(super) const FILE_VERSION: u8 = 3;
/// The offsets of that version in the file: each of redb's two commit slots has a copy.
pub(super) const VERSIONS_AT: [usize; 2] = [64, 192];

/// The open store. It belongs to the one thread that commits.
#[derive(Debug)]
pub struct Store {
    database: Database,
    /// The level whose form its records have.
    form: Level,
}

/// Makes the store of a new node (`init`, `join`): its identity and the founding state.
///
/// # Errors
/// The disk holds a node already, or cannot be written.
pub fn initialise(
    backend: impl StorageBackend,
    name: &NodeName,
    identity: &Identity,
) -> Result<(), StoreError> {
    let mut store = Store {
        database: database(backend)?,
        form: Level::FIRST,
    };
    if let Some(format) = store.format()? {
        store.form = Level(format.first().copied().unwrap_or_default().into());
        let found = crate::engine::consensus::saved::name_of(&store.read()?);
        return Err(StoreError::NotEmpty {
            name: found.unwrap_or_else(|| name.clone()),
        });
    }
    let mut batch = crate::engine::consensus::saved::founding_batch(name, identity);
    batch.operations.push(StoreOp::Put {
        key: FORMAT_KEY.to_owned(),
        value: format_of(Level::FIRST),
    });
    store.commit(&batch)
}

/// Opens the store and reads everything back. Whatever is refused stays as it is on the disk.
///
/// # Errors
/// It is empty or damaged, or cannot be read. What was never initialised counts as damaged: a store gets its name when it is whole.
pub fn open(backend: impl StorageBackend) -> Result<(Store, Saved), StoreError> {
    open_at(Level::CURRENT, backend)
}

/// The same for a version that speaks another level.
///
/// # Errors
/// As for [`open`], or a greater level wrote it.
pub fn open_at(speaks: Level, backend: impl StorageBackend) -> Result<(Store, Saved), StoreError> {
    const DOING: &str = "opening the Raft log file";
    let length = backend.len().map_err(failed(DOING))?;
    let mut header = [0; VERSIONS_AT[1] + 1];
    // The database would make a new one of an empty file, and take part of a header for another version's.
    if length < header.len() as u64 {
        let what = match length {
            0 => "it is empty",
            _ => "it is truncated",
        };
        return Err(StoreError::Damaged {
            what: what.to_owned(),
        });
    }
    backend.read(0, &mut header).map_err(failed(DOING))?;
    check_file_versions(VERSIONS_AT.map(|at| header[at]))?;
    let disk = Held::new(backend);
    let mut store = Store {
        database: database(disk.clone())?,
        form: Level::FIRST,
    };
    // Before anything else is read: in another form that might look damaged, and whoever wiped it for that would lose what the
    // newer version reads.
    store.form = match store.format()?.as_deref() {
        None => {
            return Err(StoreError::Damaged {
                what: "it was never initialized".to_owned(),
            });
        }
        // What follows the level is for those who know it.
        Some([level, ..]) if *level > 0 => Level(u32::from(*level)),
        Some(other) => {
            return Err(StoreError::Damaged {
                what: format!("unknown format {other:?}"),
            });
        }
    };
    if store.form > speaks {
        return Err(StoreError::TooNew {
            what: speaks.too_old_for(store.form),
        });
    }
    let mut saved = store.read()?;
    saved.records.remove(FORMAT_KEY);
    disk.release().map_err(failed(DOING))?;
    Ok((store, saved))
}

/// Detects a damaged copy of the file format version. redb reads the version before it verifies the slot's checksum, so it would report
/// an older or newer format.
///
/// If one slot has the current version, the other has the same one, or the next one after an interrupted upgrade.
fn check_file_versions(versions: [u8; 2]) -> Result<(), StoreError> {
    match versions {
        [FILE_VERSION, other] | [other, FILE_VERSION]
            if other != FILE_VERSION && other != FILE_VERSION + 1 =>
        {
            Err(StoreError::Damaged {
                what: format!(
                    "its header has conflicting format versions {FILE_VERSION} and {other}"
                ),
            })
        }
        _ => Ok(()),
    }
}

/// What the record of the format says of a file of this level.
fn format_of(level: Level) -> Vec<u8> {
    vec![u8::try_from(level.0).unwrap_or(u8::MAX)]
}

fn database(backend: impl StorageBackend) -> Result<Database, StoreError> {
    redb::Builder::new()
        .set_cache_size(CACHE_BYTES)
        // The file is small; reading it whole at a start turns silent damage into a refusal.
        .set_check_integrity_on_open(true)
        .create_with_backend(backend)
        .map_err(|error| match error {
            // A later version may have a later database.
            redb::DatabaseError::Storage(redb::StorageError::Corrupted(what))
                if what.contains(UNKNOWN_FILE) =>
            {
                StoreError::TooNew {
                    what: format!(
                        "the Raft log file was written by a newer version of Quorate, or is damaged ({what}): install the version that \
                         the other nodes run, and wipe this node's state only if that version cannot read it either"
                    ),
                }
            }
            redb::DatabaseError::Storage(redb::StorageError::Corrupted(what)) => {
                StoreError::Damaged { what }
            }
            // The first bytes are not its own: no device said that it failed.
            redb::DatabaseError::Storage(redb::StorageError::Io(error))
                if error.kind() == std::io::ErrorKind::InvalidData =>
            {
                StoreError::Damaged {
                    what: error.to_string(),
                }
            }
            redb::DatabaseError::DatabaseAlreadyOpen => StoreError::InUse,
            other => failed("opening the Raft log file")(other),
        })
}

fn failed<E: std::fmt::Display>(doing: &'static str) -> impl Fn(E) -> StoreError {
    move |error| StoreError::Failed {
        doing,
        reason: error.to_string(),
    }
}

impl Store {
    /// Commits one batch; it is durable when this returns.
    ///
    /// # Errors
    /// The disk failed: the daemon must stop, for it cannot know what is durable.
    pub fn commit(&mut self, batch: &Batch) -> Result<(), StoreError> {
        self.commit_all(std::slice::from_ref(batch))
    }

    /// Commits all batches that wait, in order, in one transaction. Reporting the last of them as durable is enough.
    ///
    /// # Errors
    /// The disk failed: the daemon must stop, for it cannot know what is durable.
    pub fn commit_all(&mut self, batches: &[Batch]) -> Result<(), StoreError> {
        const DOING: &str = "writing the Raft log";
        let mut transaction = self.database.begin_write().map_err(failed(DOING))?;
        // One phase would take a damaged newest page for a commit that a crash interrupted, and silently go
        // back to the one before: an acknowledged entry or a vote would be forgotten.
        transaction.set_two_phase_commit(true);
        if seeded::has(Bug::NoSync) {
            // Without durability a two-phase commit is refused.
            transaction.set_two_phase_commit(false);
            transaction
                .set_durability(redb::Durability::None)
                .map_err(failed(DOING))?;
        }
        let mut form = self.form;
        {
            let mut log = transaction.open_table(LOG).map_err(failed(DOING))?;
            let mut records = transaction.open_table(RECORDS).map_err(failed(DOING))?;
            for operation in batches.iter().flat_map(|batch| &batch.operations) {
                match operation {
                    StoreOp::Append { first, entries } => {
                        log.retain_in(first.., |_, _| false)
                            .map_err(failed(DOING))?;
                        for (index, entry) in (*first..).zip(entries) {
                            let sealed = seal(form, &index.to_le_bytes(), entry);
                            log.insert(index, sealed.as_slice())
                                .map_err(failed(DOING))?;
                        }
                    }
                    StoreOp::Compact { upto } => log
                        .retain_in(..=*upto, |_, _| false)
                        .map_err(failed(DOING))?,
                    StoreOp::ClearLog => log.retain(|_, _| false).map_err(failed(DOING))?,
                    StoreOp::Put { key, value } => {
                        let sealed = seal(form_of(key, form), key.as_bytes(), value);
                        records
                            .insert(key.as_str(), sealed.as_slice())
                            .map_err(failed(DOING))?;
                    }
                    StoreOp::Form(level) if *level != form => {
                        convert(&mut log, &mut records, form, *level)?;
                        form = *level;
                    }
                    StoreOp::Form(_) => {}
                }
            }
        }
        transaction.commit().map_err(failed(DOING))?;
        self.form = form;
        Ok(())
    }

    /// Its format; `None`: it was never initialised.
    fn format(&self) -> Result<Option<Vec<u8>>, StoreError> {
        const DOING: &str = "reading the Raft log";
        let transaction = self.database.begin_read().map_err(failed(DOING))?;
        let records = match transaction.open_table(RECORDS) {
            Ok(records) => records,
            Err(redb::TableError::TableDoesNotExist(_)) => return Ok(None),
            Err(error) => return Err(failed(DOING)(error)),
        };
        let sealed = records.get(FORMAT_KEY).map_err(failed(DOING))?;
        let what = || format!("record {FORMAT_KEY}");
        sealed
            .map(|sealed| unseal(Level::FIRST, FORMAT_KEY.as_bytes(), sealed.value(), what))
            .transpose()
    }

    fn read(&self) -> Result<Saved, StoreError> {
        const DOING: &str = "reading the Raft log";
        let transaction = self.database.begin_read().map_err(failed(DOING))?;
        let mut saved = Saved::default();
        let records = transaction.open_table(RECORDS).map_err(failed(DOING))?;
        for item in records.iter().map_err(failed(DOING))? {
            let (key, value) = item.map_err(failed(DOING))?;
            let key = key.value().to_owned();
            let form = form_of(&key, self.form);
            let content = unseal(form, key.as_bytes(), value.value(), || {
                format!("record {key}")
            })?;
            saved.records.insert(key, content);
        }
        let log = transaction.open_table(LOG).map_err(failed(DOING))?;
        for item in log.iter().map_err(failed(DOING))? {
            let (index, value) = item.map_err(failed(DOING))?;
            let index = index.value();
            if saved.entries.is_empty() {
                saved.first = index;
            }
            let expected = saved.first + saved.entries.len() as u64;
            if index != expected {
                return Err(StoreError::Damaged {
                    what: format!("log entry {expected} is missing"),
                });
            }
            let content = unseal(self.form, &index.to_le_bytes(), value.value(), || {
                format!("log entry {index}")
            })?;
            saved.entries.push(content);
        }
        Ok(saved)
    }
}

/// Gives all records another level's form.
fn convert(
    log: &mut Table<'_, u64, &[u8]>,
    records: &mut Table<'_, &str, &[u8]>,
    from: Level,
    to: Level,
) -> Result<(), StoreError> {
    const DOING: &str = "converting the Raft log to another protocol version";
    let again = |key: &[u8], sealed: &[u8]| {
        let what = || "a record".to_owned();
        unseal(from, key, sealed, what).map(|content| seal(to, key, &content))
    };
    let mut entries = Vec::new();
    for item in log.iter().map_err(failed(DOING))? {
        let (index, value) = item.map_err(failed(DOING))?;
        let index = index.value();
        entries.push((index, again(&index.to_le_bytes(), value.value())?));
    }
    for (index, sealed) in entries {
        log.insert(index, sealed.as_slice())
            .map_err(failed(DOING))?;
    }
    let mut others = Vec::new();
    for item in records.iter().map_err(failed(DOING))? {
        let (key, value) = item.map_err(failed(DOING))?;
        let key = key.value().to_owned();
        if key != FORMAT_KEY {
            let sealed = again(key.as_bytes(), value.value())?;
            others.push((key, sealed));
        }
    }
    let format = seal(Level::FIRST, FORMAT_KEY.as_bytes(), &format_of(to));
    others.push((FORMAT_KEY.to_owned(), format));
    for (key, sealed) in others {
        records
            .insert(key.as_str(), sealed.as_slice())
            .map_err(failed(DOING))?;
    }
    Ok(())
}

/// The form that a record has in a file of this one.
fn form_of(key: &str, file: Level) -> Level {
    match key {
        FORMAT_KEY => Level::FIRST,
        _ => file,
    }
}

/// Gives a record its form and appends a checksum over the key and that, so that a record in another's place shows as well.
fn seal(form: Level, key: &[u8], content: &[u8]) -> Vec<u8> {
    let mut sealed = Vec::with_capacity(content.len() + CHECKSUM_BYTES);
    sealed.extend_from_slice(content);
    let mut sealed = form.write(sealed);
    let sum = checksum(key, &sealed);
    sealed.extend_from_slice(&sum.to_le_bytes());
    sealed
}

fn unseal(
    form: Level,
    key: &[u8],
    sealed: &[u8],
    what: impl Fn() -> String,
) -> Result<Vec<u8>, StoreError> {
    let damaged = || StoreError::Damaged {
        what: format!("the checksum of {} does not match", what()),
    };
    let (content, sum) = sealed
        .split_last_chunk::<CHECKSUM_BYTES>()
        .ok_or_else(damaged)?;
    if u32::from_le_bytes(*sum) == checksum(key, content) {
        Ok(form.read(content).to_vec())
    } else {
        Err(damaged())
    }
}

fn checksum(key: &[u8], content: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&(key.len() as u64).to_le_bytes());
    hasher.update(key);
    hasher.update(content);
    hasher.finalize()
}
