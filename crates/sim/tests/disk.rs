//! The cases of the simulated disk on a real file, and the store on both.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the real arm uses a real file"
)]

use std::ffi::CStr;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_core::api::batch::{Batch, Saved, StoreOp};
use quorate_core::api::start::Identity;
use quorate_core::base::ids::{BatchId, Lineage, NodeName, RaftId};
use quorate_core::engine::store::{self};
use quorate_sim::disk::Disk;
use quorate_sim::honest;
use redb::StorageBackend;
use redb::backends::FileBackend;
use rustix::mount::{MountFlags, MountPropagationFlags};

/// A file that is gone afterwards.
struct File(PathBuf);

fn temporary(name: &str) -> PathBuf {
    std::env::temp_dir().join(format!("quorate-sim-{name}-{}", std::process::id()))
}

impl File {
    fn new(name: &str) -> Self {
        Self(temporary(name))
    }

    fn open(&self) -> FileBackend {
        open(&self.0)
    }
}

fn open(path: &Path) -> FileBackend {
    let file = std::fs::OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
        .expect("a file");
    FileBackend::new(file)
}

impl Drop for File {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

#[test]
fn a_file_passes_the_cases_of_the_simulated_disk() {
    let file = File::new("disk");
    honest::disk(|| file.open());
}

#[expect(
    deprecated,
    reason = "its warning is about shared file descriptors, which NEWNS does not touch; the other one is unsafe"
)]
fn own_mounts() -> std::io::Result<()> {
    rustix::thread::unshare(rustix::thread::UnshareFlags::NEWNS)?;
    let here_only = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
    Ok(rustix::mount::mount_change("/", here_only)?)
}

/// Runs a test in a directory with room for so much, which nobody else sees.
fn in_a_small_place(name: &str, size: &CStr, test: impl FnOnce(&Path) + Send) {
    let place = temporary(name);
    std::fs::create_dir_all(&place).expect("a directory");
    // The mount belongs to this thread, and goes with it.
    std::thread::scope(|threads| {
        threads.spawn(|| {
            if let Err(error) = own_mounts() {
                eprintln!("SKIPPED: {name} needs root and mounts of its own: {error}");
                return;
            }
            rustix::mount::mount("small", &place, "tmpfs", MountFlags::empty(), size)
                .expect("a small disk");
            test(&place);
        });
    });
    std::fs::remove_dir(&place).expect("nothing is left in it");
}

/// Takes all room that is left.
fn fill(ballast: &Path) {
    let mut file = std::fs::File::create(ballast).expect("it can be made");
    while file.write_all(&[0; 4_096]).is_ok() {}
}

#[test]
fn a_real_disk_fills_up_like_the_simulated_one() {
    in_a_small_place("full", c"size=8m", |place| {
        let ballast = place.join("ballast");
        let fill = || fill(&ballast);
        let free = || std::fs::remove_file(&ballast).expect("it is there");
        let disk = File(place.join("disk"));
        honest::full_disk(|| disk.open(), fill, free);
        drop(disk);
        let store = File(place.join("store"));
        honest::full_store(|| store.open(), fill, free);
    });
}

/// A machine whose disk is a file system in an image: what the kernel had not written into it is gone with the power.
struct Machine {
    place: PathBuf,
    boots: u32,
}

impl Machine {
    /// `None`: file systems in images cannot be mounted here.
    fn new(place: &Path, name: &str) -> Option<Self> {
        let place = place.join(name);
        std::fs::create_dir(&place).expect("a directory");
        let machine = Self { place, boots: 0 };
        let image = std::fs::File::create(machine.image()).expect("an image");
        image.set_len(24 << 20).expect("it has holes");
        let made = run(Command::new("mkfs.ext4").arg("-q").arg(machine.image()));
        made.and_then(|()| machine.mount())
            .inspect_err(|why| eprintln!("SKIPPED: {name} needs loop devices: {why}"))
            .ok()?;
        Some(machine)
    }

    fn image(&self) -> PathBuf {
        self.place.join(format!("image-{}", self.boots))
    }

    fn root(&self) -> PathBuf {
        self.place.join(format!("root-{}", self.boots))
    }

    /// The kernel writes nothing by itself for longer than a test takes.
    fn mount(&self) -> Result<(), String> {
        std::fs::create_dir(self.root()).expect("a directory");
        let options = "loop,commit=300";
        run(Command::new("mount")
            .args(["-t", "ext4", "-o", options])
            .args([self.image(), self.root()]))
    }
}

fn run(command: &mut Command) -> Result<(), String> {
    let output = command
        .output()
        .map_err(|error| format!("{command:?}: {error}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    output
        .status
        .success()
        .then_some(())
        .ok_or_else(|| format!("{command:?}: {said}"))
}

impl honest::power::Machine for Machine {
    type Disk = FileBackend;

    fn open(&self) -> FileBackend {
        open(&self.root().join("disk"))
    }

    fn cut(&mut self) {
        let image = self.image();
        self.boots += 1;
        std::fs::copy(image, self.image()).expect("there is room");
        self.mount().expect("its journal is replayed");
    }

    /// The image has holes, and nothing to fill them with.
    fn fail(&mut self) {
        fill(&self.place.join("ballast"));
    }

    fn mend(&mut self) {
        std::fs::remove_file(self.place.join("ballast")).expect("it is there");
        self.cut();
    }
}

#[test]
fn a_real_machine_loses_what_the_simulated_one_does() {
    in_a_small_place("power", c"size=256m", |place| {
        let Some(mut machine) = Machine::new(place, "unsynced") else {
            return;
        };
        assert!(honest::power::loses_what_was_not_synced(&mut machine));
        let mut machine = Machine::new(place, "log").expect("the first one could be mounted");
        honest::power::keeps_the_log(&mut machine);
    });
    in_a_small_place("errors", c"size=64m", |place| {
        if let Some(mut machine) = Machine::new(place, "log") {
            honest::power::fails_and_keeps_the_log(&mut machine);
        }
    });
}

fn written<Backend: StorageBackend>(open: impl Fn() -> Backend) -> Saved {
    let identity = Identity {
        cluster: "test".to_owned(),
        lineage: Lineage(1),
        raft_id: RaftId(1),
        genesis: None,
        contacts: Vec::new(),
    };
    store::initialise(open(), &NodeName("a".to_owned()), &identity).expect("initialises");
    let (mut store, _) = store::open(open()).expect("opens");
    let entries = (0..40_u8).map(|entry| vec![entry; 500]).collect();
    let batches = [
        StoreOp::Append { first: 1, entries },
        StoreOp::Append {
            first: 30,
            entries: vec![vec![99]],
        },
        StoreOp::Compact { upto: 7 },
        StoreOp::Put {
            key: "note".to_owned(),
            value: vec![5],
        },
    ];
    for (id, operation) in (1..).zip(batches) {
        let batch = Batch {
            id: BatchId(id),
            operations: vec![operation],
        };
        store.commit(&batch).expect("commits");
    }
    drop(store);
    store::open(open()).expect("opens again").1
}

#[test]
fn the_store_reads_the_same_from_both() {
    let (file, simulated) = (File::new("store"), Disk::new(1));
    let from_file = written(|| file.open());
    let from_simulated = written(|| simulated.open());
    assert!(from_file.entries.len() > 20);
    assert_eq!(from_file, from_simulated);
}
