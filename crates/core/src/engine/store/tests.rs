use super::disk::{FILE_VERSION, VERSIONS_AT};
use super::faulty::FaultyDisk;
use super::*;
use crate::api::batch::{Batch, Saved, StoreOp};
use crate::api::start::{Founder, Genesis, Identity};
use crate::base::ids::{BatchId, Lineage, RaftId};
use crate::base::level::Level;
use crate::base::rng::Rng;

pub(crate) fn identity() -> Identity {
    Identity {
        cluster: "test".into(),
        lineage: Lineage(7),
        raft_id: RaftId(1),
        genesis: Some(Genesis {
            founders: vec![Founder {
                name: "n1".into(),
                raft_id: RaftId(1),
                addresses: vec!["n1:1".into()],
                fingerprint: String::new(),
                is_witness: false,
                is_remote: false,
            }],
            configuration: String::new(),
        }),
        contacts: Vec::new(),
    }
}

fn fresh() -> FaultyDisk {
    let disk = FaultyDisk::new();
    initialise(disk.clone(), &"n1".into(), &identity()).unwrap();
    disk
}

/// A sequence of batches with every kind of operation.
fn batches() -> Vec<Batch> {
    let entry = |n: u8| vec![n; 300];
    let put = |key: &str, n: u8| StoreOp::Put {
        key: key.into(),
        value: vec![n; 2000],
    };
    let operations = vec![
        vec![
            StoreOp::Append {
                first: 2,
                entries: vec![entry(2), entry(3), entry(4)],
            },
            put("hard", 1),
        ],
        vec![
            StoreOp::Append {
                first: 4,
                entries: vec![entry(5), entry(6)],
            },
            put("hard", 2),
        ],
        vec![StoreOp::Compact { upto: 3 }, put("snapshot", 3)],
        vec![StoreOp::ClearLog, put("snapshot", 4), put("hard", 5)],
        vec![StoreOp::Append {
            first: 20,
            entries: vec![entry(7)],
        }],
    ];
    operations
        .into_iter()
        .zip(1..)
        .map(|(operations, id)| Batch {
            id: BatchId(id),
            operations,
        })
        .collect()
}

/// A restore onto a full disk leaves nothing of it but its name.
#[test]
fn an_empty_disk_is_damaged_and_stays_as_it_is() {
    let disk = FaultyDisk::new();
    let error = open(disk.clone()).unwrap_err();
    assert!(matches!(error, StoreError::Damaged { .. }), "{error}");
    assert!(
        error.to_string().contains("quorate leave --wipe"),
        "{error}"
    );
    assert_eq!(disk.length(), 0);
}

fn form(level: Level) -> Batch {
    Batch {
        id: BatchId(9),
        operations: vec![StoreOp::Form(level)],
    }
}

/// A disk as the next version leaves it, and what is on it.
fn of_the_next_version() -> (FaultyDisk, Saved) {
    let disk = fresh();
    let (mut store, mut model) = open_at(Level::REHEARSED, disk.clone()).unwrap();
    store.commit(&form(Level::REHEARSED)).unwrap();
    for batch in batches() {
        store.commit(&batch).unwrap();
        model.apply(&batch);
    }
    (disk, model)
}

#[track_caller]
fn is_too_new(disk: &FaultyDisk) {
    let before = disk.bytes();
    let error = open_at(Level::FIRST, disk.clone()).unwrap_err();
    assert!(matches!(error, StoreError::TooNew { .. }), "{error}");
    assert!(disk.bytes() == before, "it was written to");
}

/// Its operator was told to wipe it.
#[test]
fn a_newer_versions_disk_is_neither_called_damaged_nor_changed() {
    let (disk, model) = of_the_next_version();
    is_too_new(&disk);
    let (_, saved) = open_at(Level::REHEARSED, disk).unwrap();
    assert_eq!(saved, model);
}

/// Not only the form of the records may be a later one.
#[test]
fn a_newer_databases_file_is_neither_called_damaged_nor_changed() {
    let mut bytes = fresh().bytes();
    for at in VERSIONS_AT {
        bytes[at] += 1;
    }
    is_too_new(&FaultyDisk::with_image(bytes));
}

#[test]
fn an_interrupted_upgrade_of_the_file_format_is_not_reported_as_damage() {
    for at in VERSIONS_AT {
        let mut bytes = fresh().bytes();
        bytes[at] += 1;
        is_too_new(&FaultyDisk::with_image(bytes));
    }
}

#[test]
fn a_flipped_bit_in_the_file_format_version_is_reported_as_damage() {
    let image = fresh();
    for at in VERSIONS_AT {
        assert_eq!(image.bytes()[at], FILE_VERSION, "redb's format changed");
        for bit in 0..8 {
            let damaged = image.copy();
            damaged.flip(at, bit);
            let error = open(damaged).unwrap_err();
            assert!(matches!(error, StoreError::Damaged { .. }), "{error}");
        }
    }
}

/// What the version before has on its disk the next one reads, and gives back when the cluster is taken back.
#[test]
fn a_disk_goes_up_and_down_by_one_level() {
    let disk = fresh();
    let (mut store, mut model) = open_at(Level::FIRST, disk.clone()).unwrap();
    let mut batches = batches().into_iter();
    let mut write = |store: &mut Store, count| {
        for batch in batches.by_ref().take(count) {
            store.commit(&batch).unwrap();
            model.apply(&batch);
        }
        model.clone()
    };
    write(&mut store, 2);
    drop(store);
    let (mut store, _) = open_at(Level::REHEARSED, disk.clone()).unwrap();
    store.commit(&form(Level::REHEARSED)).unwrap();
    let whole = write(&mut store, 1);
    let (_, saved) = open_at(Level::REHEARSED, disk.copy()).unwrap();
    assert_eq!(saved, whole);
    store.commit(&form(Level::FIRST)).unwrap();
    let whole = write(&mut store, 2);
    drop(store);
    let (_, saved) = open_at(Level::FIRST, disk).unwrap();
    assert_eq!(saved, whole);
}

#[test]
fn a_used_disk_is_not_initialised_again() {
    for disk in [fresh(), of_the_next_version().0] {
        let error = initialise(disk, &"n2".into(), &identity()).unwrap_err();
        assert!(matches!(error, StoreError::NotEmpty { name } if name.0 == "n1"));
    }
}

#[test]
fn reads_back_what_was_committed() {
    let disk = fresh();
    let (mut store, mut model) = open(disk.clone()).unwrap();
    for batch in batches() {
        store.commit(&batch).unwrap();
        model.apply(&batch);
        let (_, saved) = open(disk.copy()).unwrap();
        assert_eq!(saved, model);
    }
}

#[test]
fn every_crash_point_opens_to_the_last_or_the_running_commit() {
    let before = fresh();
    let total = {
        let disk = before.copy();
        let (mut store, _) = open(disk.clone()).unwrap();
        for batch in batches() {
            store.commit(&batch).unwrap();
        }
        disk.operations()
    };
    let mut rng = 0x9e37_79b9_7f4a_7c15_u64;
    let mut coin = move || {
        rng ^= rng << 13;
        rng ^= rng >> 7;
        rng ^= rng << 17;
        rng & 1 == 1
    };
    for point in 0..=total {
        let disk = before.copy();
        disk.fail_from(point);
        let mut acknowledged = open(before.copy()).unwrap().1;
        let mut attempted = acknowledged.clone();
        // The power may go while it is being opened, too.
        let store = open(disk.clone()).map(|(mut store, _)| {
            for batch in batches() {
                attempted.apply(&batch);
                if store.commit(&batch).is_err() {
                    break;
                }
                acknowledged = attempted.clone();
            }
            store
        });
        let after = disk.power_loss(&mut coin);
        drop(store);
        let (_, saved) = open(after).unwrap();
        assert!(
            saved == acknowledged || saved == attempted,
            "crash at operation {point}"
        );
    }
}

#[test]
fn damage_is_refused_or_harmless() {
    let disk = fresh();
    let (mut store, _) = open(disk.clone()).unwrap();
    for batch in batches() {
        store.commit(&batch).unwrap();
    }
    let image = disk.copy();
    let (_, whole) = open(image.copy()).unwrap();
    let mut refused = 0;
    for offset in (0..image.length()).step_by(997) {
        let damaged = image.copy();
        damaged.flip(offset, 3);
        match open(damaged) {
            Ok((_, saved)) => assert!(saved == whole, "flip at {offset}"),
            // Not as a failure of the device: it says what to do.
            Err(StoreError::Damaged { .. }) => refused += 1,
            Err(other) => panic!("flip at {offset}: {other}"),
        }
    }
    assert!(refused > 0);
    for length in [0, 100, 4096, image.length() / 2] {
        let cut = image.copy();
        cut.truncate(length);
        assert!(open(cut).is_err(), "cut at {length}");
    }
}

/// Whole pieces are overwritten: with anything, with zeros, or with what belongs elsewhere on the disk.
#[test]
fn a_disk_that_wrote_something_else_is_refused_or_harmless() {
    let disk = fresh();
    let (mut store, _) = open(disk.clone()).unwrap();
    for batch in batches() {
        store.commit(&batch).unwrap();
    }
    let image = disk.copy();
    let (_, whole) = open(image.copy()).unwrap();
    let bytes = image.bytes();
    let mut rng = Rng::new(20_261_224);
    let mut refused = 0;
    for round in 0..400 {
        let length = [1, 8, 64, 512, 4_096, 65_536][rng.below(6) as usize].min(bytes.len());
        let mut place = || rng.below((bytes.len() - length + 1) as u64) as usize;
        let (at, from) = (place(), place());
        let mut damaged = bytes.clone();
        match round % 3 {
            0 => damaged[at..at + length].fill_with(|| rng.below(256) as u8),
            1 => damaged[at..at + length].fill(0),
            _ => damaged.copy_within(from..from + length, at),
        }
        match open(FaultyDisk::with_image(damaged)) {
            Ok((_, saved)) => assert!(saved == whole, "round {round}: {length} bytes at {at}"),
            Err(StoreError::Damaged { .. } | StoreError::TooNew { .. }) => refused += 1,
            Err(other) => panic!("round {round}: {length} bytes at {at}: {other}"),
        }
    }
    assert!(refused > 0);
}
