//! Puts the daemon's files back if they are deleted while it runs.
//!
//! Without its store, a node would vote without a record, and could not start again. Without its boot number, the next daemon would
//! report a reboot while the resources still run.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use quorate_core::api::event::Event;

use crate::files::{self, FileError, Paths};

const EVERY: Duration = Duration::from_secs(2);
/// For the other nodes to hear of the restart, and for the deletion to finish.
const GRACE: Duration = Duration::from_millis(300);

pub struct Rescue {
    paths: Paths,
    store: File,
    /// The small files, with their content and mode.
    copies: Mutex<Vec<(PathBuf, Vec<u8>, u32)>>,
    /// Once this is set, the daemon must exit.
    pub deleted: OnceLock<PathBuf>,
}

impl Rescue {
    pub fn start(paths: &Paths, events: Sender<Event>) -> std::io::Result<Arc<Self>> {
        let rescue = Arc::new(Self {
            paths: paths.clone(),
            store: File::open(paths.store())?,
            copies: Mutex::default(),
            deleted: OnceLock::new(),
        });
        let (own, mut missing) = (rescue.clone(), rescue.refresh());
        std::thread::Builder::new()
            .name("files".to_owned())
            .spawn(move || {
                while missing.is_none() {
                    std::thread::sleep(EVERY);
                    missing = own.refresh();
                }
                let _ = events.send(Event::Restarting);
                std::thread::sleep(GRACE);
                missing.map(|it| own.deleted.set(it))
            })?;
        Ok(rescue)
    }

    /// One of the files that exist for as long as a daemon runs.
    pub fn missing(&self) -> Option<PathBuf> {
        let paths = &self.paths;
        [
            paths.store(),
            paths.identity(),
            paths.boot(),
            paths.socket(),
        ]
        .into_iter()
        .find(|it| matches!(it.try_exists(), Ok(false)))
    }

    /// Certificates are renewed, so the copies are too, unless a file is missing.
    fn refresh(&self) -> Option<PathBuf> {
        let paths = &self.paths;
        let small = paths
            .of_member()
            .into_iter()
            .filter(|it| *it != paths.store())
            .chain([paths.boot(), paths.first_process()]);
        let copies = small
            .filter_map(|it| {
                Some((
                    it.clone(),
                    fs::read(&it).ok()?,
                    it.metadata().ok()?.mode() & 0o777,
                ))
            })
            .collect();
        let missing = self.missing();
        if missing.is_none() {
            *self.copies.lock().unwrap_or_else(PoisonError::into_inner) = copies;
        }
        missing
    }

    /// Call this after the store's last write.
    pub fn restore(&self) -> Result<(), FileError> {
        let path = self.paths.store();
        files::make_private_dir(&self.paths.state)?;
        files::make_dir(&self.paths.runtime)?;
        for (path, content, mode) in self
            .copies
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .filter(|it| !it.0.exists())
        {
            files::write(path, content, *mode)?;
        }
        if !path.exists() {
            let mut content = Vec::new();
            (&self.store)
                .read_to_end(&mut content)
                .map_err(|it| FileError::new("cannot read", &path, it))?;
            files::write(&path, &content, 0o600)?;
        }
        Ok(())
    }
}
