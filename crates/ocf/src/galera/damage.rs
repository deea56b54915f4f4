//! Looks for corrupt data while a server serves: in its error log, and by slowly reading its files.

use std::fs::File;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use quorate_galera::damage::{is_intact, page_bytes, reported_corruption, reported_file};
use rustix::fs::{Advice, fadvise};

use crate::server;

const CHECK_EVERY: Duration = Duration::from_millis(500);
const LOG_BYTES_MAX: u64 = 1 << 20;
const CHUNK_BYTES: usize = 1 << 20;
/// The first scan waits until the server has warmed up, and the others begin at most daily.
const FIRST_SCAN_AFTER: Duration = Duration::from_secs(60);
const SCAN_EVERY: Duration = Duration::from_secs(86_400);

#[derive(Debug, Clone)]
pub struct Damage {
    pub description: String,
    pub found_at: Instant,
    /// The file and its inode, if it is known. The damage ends when the table is dropped or rebuilt.
    file: Option<(PathBuf, u64)>,
}

type Found = Mutex<Option<Damage>>;

/// Its threads end after it is dropped.
pub struct DamageWatch(Arc<Found>);

impl DamageWatch {
    /// A `scan_mib_per_s` of 0 reads only the log.
    pub fn start(data: PathBuf, log: PathBuf, scan_mib_per_s: u32) -> Self {
        let found = Arc::new(Found::default());
        let (for_log, for_scan, directory) =
            (Arc::downgrade(&found), Arc::downgrade(&found), data.clone());
        std::thread::spawn(move || follow_log(&for_log, &directory, &log));
        if let Some(pause) = Duration::from_secs(1).checked_div(scan_mib_per_s) {
            std::thread::spawn(move || scan(&for_scan, &data, pause));
        }
        Self(found)
    }

    pub fn damage(&self) -> Option<Damage> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

/// `None` once the watch has ended.
fn change(found: &Weak<Found>, work: impl FnOnce(&mut Option<Damage>)) -> Option<()> {
    work(&mut *found.upgrade()?.lock().ok()?);
    Some(())
}

fn inode(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|file| file.ino())
}

fn record(found: &Weak<Found>, description: String, path: Option<PathBuf>) -> Option<()> {
    let file = path.and_then(|path| inode(&path).map(|inode| (path, inode)));
    let found_at = Instant::now();
    change(found, |known| {
        known.get_or_insert(Damage {
            description,
            found_at,
            file,
        });
    })
}

fn follow_log(found: &Weak<Found>, data: &Path, log: &Path) -> Option<()> {
    let mut read = server::log_length(log);
    loop {
        std::thread::sleep(CHECK_EVERY);
        let length = server::log_length(log);
        // A shorter log has been rotated.
        let text = server::log_since(log, if length < read { 0 } else { read }, LOG_BYTES_MAX);
        read = length;
        let reports = text.lines().filter_map(reported_corruption);
        if let Some(report) = reports.min_by_key(|report| reported_file(report).is_none()) {
            let path = reported_file(report).map(|name| data.join(name));
            record(found, report.chars().take(200).collect(), path)?;
        }
        let file = found
            .upgrade()?
            .lock()
            .ok()?
            .as_ref()
            .and_then(|damage| damage.file.clone());
        if file.is_some_and(|(path, damaged)| inode(&path) != Some(damaged)) {
            change(found, |known| *known = None)?;
        }
    }
}

fn scan(found: &Weak<Found>, data: &Path, pause: Duration) -> Option<()> {
    let rest = |time: Duration| {
        std::thread::sleep(time);
        found.upgrade().map(drop)
    };
    let mut due = Instant::now() + FIRST_SCAN_AFTER;
    loop {
        while Instant::now() < due {
            rest(CHECK_EVERY)?;
        }
        due = Instant::now() + SCAN_EVERY;
        for path in tablespaces(data) {
            let mut read = |bytes: usize| rest(pause.mul_f64(bytes as f64 / CHUNK_BYTES as f64));
            if let Some(page) = damaged_page(&path, &mut read) {
                let description = format!("page {page} of {} has a wrong checksum", path.display());
                record(found, description, Some(path))?;
            }
            rest(Duration::ZERO)?;
        }
    }
}

/// The files of the tables. Those of a running schema change begin with `#`.
fn tablespaces(data: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = |directory: &Path| std::fs::read_dir(directory).into_iter().flatten().flatten();
    let files = entries(data).flat_map(move |database| entries(&database.path()));
    let own = files.filter(|file| !file.file_name().as_encoded_bytes().starts_with(b"#"));
    own.map(|file| file.path())
        .filter(|path| path.extension() == Some("ibd".as_ref()))
}

/// The number of the first such page. `after_reading` gets the size of each part, and ends the search with `None`.
fn damaged_page(path: &Path, after_reading: &mut dyn FnMut(usize) -> Option<()>) -> Option<u64> {
    let file = File::open(path).ok()?;
    let read = |offset: u64, length: usize| {
        // The disk is read, and not the kernel's cache. InnoDB bypasses that too, so nothing stays in it.
        let forget = || {
            fadvise(
                &file,
                offset,
                std::num::NonZero::new(length as u64),
                Advice::DontNeed,
            )
        };
        let mut bytes = vec![0; length];
        let _ = forget();
        let length = file.read_at(&mut bytes, offset).ok()?;
        let _ = forget();
        bytes.truncate(length);
        Some(bytes).filter(|bytes| !bytes.is_empty())
    };
    let size = page_bytes(&read(0, 4096)?)?;
    for offset in (0..).step_by(CHUNK_BYTES) {
        let chunk = read(offset, CHUNK_BYTES)?;
        for (page, at) in chunk.chunks_exact(size).zip((offset..).step_by(size)) {
            // A page that the server is writing can be read in halves. A damaged one stays as it is.
            let stays = |_| {
                std::thread::sleep(CHECK_EVERY);
                read(at, size).is_some_and(|again| again == page)
            };
            if !is_intact(page) && (0..4).all(stays) {
                return Some(at / size as u64);
            }
        }
        after_reading(chunk.len())?;
    }
    None
}
