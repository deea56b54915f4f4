//! That a Galera server has stopped committing for the end of a base backup.
//!
//! The donor of a state transfer does not stop. `mariadb-backup` then succeeds, and reports a later position than its data has.

use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::path::Path;
use std::time::Duration;

use crate::server::Server;
use crate::{Error, Progress, Result, cannot};

/// The server's error log from the beginning of a backup. Nothing else shows a pause afterwards.
pub struct Pause(File);

impl Pause {
    /// Waits until the server is no donor.
    pub fn prepare(server: &mut Server, progress: Progress<'_>) -> Result<Self> {
        while server.row::<2>("SHOW GLOBAL STATUS LIKE 'wsrep_desync_count'")?[1] != "0"
            && server.row("SELECT @@wsrep_desync")? == ["0"]
        {
            progress("waiting for the end of a state transfer or a global lock");
            std::thread::sleep(Duration::from_secs(1));
        }
        let [directory, name] = server.row("SELECT @@datadir, @@log_error")?;
        let path = Path::new(&directory).join(name);
        File::open(&path)
            .and_then(|mut it| it.seek(SeekFrom::End(0)).map(|_| Self(it)))
            .map_err(cannot("read", &path))
    }

    pub fn has_happened(self) -> Result<bool> {
        let is_it = |line: &Vec<u8>| String::from_utf8_lossy(line).contains("Provider paused at");
        let found = BufReader::new(self.0)
            .split(b'\n')
            .find(|it| it.as_ref().map_or(true, is_it));
        Ok(found.transpose().map_err(Error::failed)?.is_some())
    }
}
