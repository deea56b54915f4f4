//! Room in the runtime directory that is kept for the day on which somebody else has filled the file system. Without records and journal
//! nothing may run: no service could be stopped or moved.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

/// Bytes of the reserve. A stop takes about 20 KiB of records and journal until the log has its result.
const RESERVE_BYTES: usize = 4 << 20;
/// Free bytes below which the reserve is given up.
const FREE_BYTES_MIN: u64 = 1 << 20;

/// A file that goes when its room is needed.
#[derive(Debug)]
pub struct Reserve {
    path: PathBuf,
    is_there: bool,
    /// The log says that room is short.
    is_told: bool,
}

impl Reserve {
    /// Makes it, or takes over that of an earlier session.
    pub fn keep(path: PathBuf) -> Self {
        let found = fs::metadata(&path);
        let mut reserve = Self {
            is_there: found.is_ok_and(|file| file.len() == RESERVE_BYTES as u64),
            is_told: false,
            path,
        };
        reserve.look();
        reserve
    }

    /// Gives it up where room is short, and makes it again where there is plenty.
    pub fn look(&mut self) {
        let free = self.free_bytes();
        if free < FREE_BYTES_MIN {
            self.give_up();
        } else if !self.is_there && free > 2 * FREE_BYTES_MIN + RESERVE_BYTES as u64 {
            self.is_there = self.make().is_ok();
            if self.is_there && self.is_told {
                self.is_told = false;
                let directory = self.path.with_file_name("");
                tracing::info!("{} has free space again.", directory.display());
            }
        }
    }

    /// Leaves its room to records and journal.
    pub fn give_up(&mut self) {
        // What is left of one that was not finished is in the way, too.
        let _ = fs::remove_file(&self.path);
        self.is_there = false;
        if !self.is_told {
            self.is_told = true;
            let directory = self.path.with_file_name("");
            tracing::error!(
                "The file system of {} is full. Released the {} MiB reserve so that this host can \
                 stop its resources. When that is used up, all operations here fail and the host \
                 may be fenced. Free space on that file system.",
                directory.display(),
                RESERVE_BYTES >> 20
            );
        }
    }

    fn make(&self) -> io::Result<()> {
        let mut options = File::options();
        options.create(true).write(true).truncate(true).mode(0o600);
        let made = options
            .open(&self.path)
            .and_then(|mut file| file.write_all(&vec![0; RESERVE_BYTES]));
        if made.is_err() {
            let _ = fs::remove_file(&self.path);
        }
        made
    }

    fn free_bytes(&self) -> u64 {
        match rustix::fs::statvfs(self.path.with_file_name("")) {
            // Without a limit a tmpfs has no size.
            Ok(system) if system.f_blocks > 0 => system.f_bavail * system.f_frsize,
            _ => u64::MAX,
        }
    }
}
