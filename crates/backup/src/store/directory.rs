//! A directory on this host.

use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use super::{Listing, Store, Upload, partial_name};
use crate::{Error, Result, cannot, disk};

/// A large file is flushed in parts, so that its commit does not take long.
const FLUSH_BYTES: u64 = 256 << 20;

pub struct Directory(pub PathBuf);

impl Directory {
    fn path(&self, name: &str) -> Result<PathBuf> {
        match name.is_empty() || name.starts_with('.') || name.contains('/') {
            true => Err(Error::failed(format!("invalid file name {name:?}"))),
            false => Ok(self.0.join(name)),
        }
    }
}

impl Store for Directory {
    fn list(&self) -> Result<Listing> {
        let mut files = Listing::new();
        for entry in fs::read_dir(&self.0).map_err(cannot("list", &self.0))? {
            let entry = entry.map_err(cannot("list", &self.0))?;
            match fs::metadata(entry.path()) {
                Ok(file) if file.is_file() => {
                    files.insert(entry.file_name().to_string_lossy().into_owned(), file.len());
                }
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    return Err(cannot("examine", &entry.path())(error));
                }
                _ => {}
            }
        }
        Ok(files)
    }

    fn open(&self, name: &str) -> Result<Box<dyn Read + Send>> {
        let path = self.path(name)?;
        Ok(Box::new(File::open(&path).map_err(cannot("read", &path))?))
    }

    fn create(&self, name: &str) -> Result<Box<dyn Upload>> {
        let (path, partial) = (self.path(name)?, self.0.join(partial_name()));
        let mut options = OpenOptions::new();
        let file = options.write(true).create_new(true).mode(0o600);
        Ok(Box::new(NewFile {
            file: file.open(&partial).map_err(cannot("write to", &self.0))?,
            directory: self.0.clone(),
            partial,
            path,
            unflushed: 0,
        }))
    }

    fn remove(&self, names: &[String]) -> Result {
        for name in names {
            let path = self.path(name)?;
            match fs::remove_file(&path) {
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    return Err(cannot("remove", &path)(error));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

struct NewFile {
    file: File,
    directory: PathBuf,
    partial: PathBuf,
    path: PathBuf,
    unflushed: u64,
}

impl Upload for NewFile {
    fn write(&mut self, bytes: &[u8]) -> Result {
        disk::require_room(&self.directory, 0)?;
        let failed = cannot("write", &self.path);
        self.file.write_all(bytes).map_err(&failed)?;
        self.unflushed += bytes.len() as u64;
        if self.unflushed >= FLUSH_BYTES {
            self.unflushed = 0;
            self.file.sync_data().map_err(&failed)?;
        }
        Ok(())
    }

    fn commit(self: Box<Self>) -> Result {
        (self.file.sync_all())
            .and_then(|()| fs::rename(&self.partial, &self.path))
            .and_then(|()| File::open(&self.directory)?.sync_all())
            .map_err(cannot("write", &self.path))
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.partial);
    }
}
