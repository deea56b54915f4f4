//! Unpacks a zip or tar archive.
//!
//! Only regular files are unpacked, and each gets a number as its name. So no path or link in an archive decides where a file is written.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use quorate_backup::{cannot, disk, size};
use quorate_shell::word;
use rawzip::{CompressionMethod, ZipArchive};
use tempfile::TempDir;

use super::text::{Content, Input};
use super::{FILES_MAX, Folder, normalized, shown};
use crate::{Error, Result, check_interrupt};

const PARENT: &str = "/var/tmp";
const STEP_BYTES: u64 = 1 << 20;
/// A tar archive ends with two empty blocks, of which the reader takes one.
const TAR_BLOCK_BYTES: u64 = 512;

struct Unpacker {
    directory: TempDir,
    members: BTreeMap<PathBuf, PathBuf>,
    entries: usize,
    bytes_max: u64,
    bytes: u64,
}

/// `None` if the file is no archive.
pub(super) fn unpack(path: &Path) -> Result<Option<Folder>> {
    let name = shown(path);
    let content = Content::open(path, &name)?;
    let is_zip = matches!(
        content.head[..],
        [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..]
    );
    if !is_zip && !content.is_tar() {
        return Ok(None);
    }
    // The file system may also hold the database.
    let mut unpacker = Unpacker::new(disk::space(PARENT.as_ref())?.1 / 2)?;
    let (result, command) = match is_zip {
        true => (
            unpacker.zip(path),
            format!("unzip -d DIRECTORY {}", word(&name)),
        ),
        false => (
            unpacker.tar(content.input),
            format!("tar -C DIRECTORY -xf {}", word(&name)),
        ),
    };
    result.map_err(|error| {
        Error::failed(format!("cannot unpack {name}: {error}")).help(format!(
            "if it is intact, unpack it yourself, and import the scripts in the directory: {command}"
        ))
    })?;
    Ok(Some(Folder::Archive {
        members: unpacker.members,
        _unpacked: unpacker.directory,
    }))
}

impl Unpacker {
    fn new(bytes_max: u64) -> Result<Self> {
        let directory = tempfile::Builder::new()
            .prefix("quorate-import-")
            .permissions(PermissionsExt::from_mode(0o700))
            .tempdir_in(PARENT)
            .map_err(cannot("write to", PARENT.as_ref()))?;
        Ok(Self {
            directory,
            members: BTreeMap::new(),
            entries: 0,
            bytes_max,
            bytes: 0,
        })
    }

    /// Counts an entry, of any type, against the limits.
    fn admit(&mut self, bytes: u64) -> io::Result<()> {
        self.entries += 1;
        self.bytes = self.bytes.saturating_add(bytes);
        if self.entries > FILES_MAX {
            Err(io::Error::other(format!(
                "it has more than {FILES_MAX} files"
            )))
        } else if self.bytes > self.bytes_max {
            Err(io::Error::other(format!(
                "its files need more than {}, which is half of the free space in {PARENT}",
                size(self.bytes_max)
            )))
        } else {
            Ok(())
        }
    }

    fn store(&mut self, path: &Path, bytes: u64, content: impl Read) -> io::Result<()> {
        let name = normalized(path.strip_prefix("/").unwrap_or(path))
            .ok_or_else(|| io::Error::other(format!("the path {} leads out of it", shown(path))))?;
        let copy = self.directory.path().join(self.entries.to_string());
        // One more byte shows a false size, and lets a zip's reader reach its checksum.
        let (mut file, mut content, mut written) =
            (File::create_new(&copy)?, content.take(bytes + 1), 0);
        while let count @ 1.. = io::copy(&mut (&mut content).take(STEP_BYTES), &mut file)? {
            check_interrupt().map_err(|error| io::Error::other(error.message))?;
            written += count;
        }
        if written != bytes {
            return Err(io::Error::other(format!(
                "{} is truncated or damaged",
                shown(path)
            )));
        }
        self.members.insert(name, copy);
        Ok(())
    }

    fn tar(&mut self, input: Input) -> io::Result<()> {
        let mut archive = tar::Archive::new(input);
        for entry in archive.entries()? {
            let entry = entry?;
            let (path, bytes) = (entry.path()?.into_owned(), entry.size());
            self.admit(bytes)?;
            if entry.header().entry_type().is_file() {
                self.store(&path, bytes, entry)?;
            }
        }
        // This also lets the decompressor reach its checksum.
        let mut rest = archive.into_inner().take(self.bytes_max);
        if io::copy(&mut rest, &mut io::sink())? < TAR_BLOCK_BYTES {
            return Err(io::Error::other("it is truncated"));
        }
        Ok(())
    }

    fn zip(&mut self, path: &Path) -> io::Result<()> {
        let damaged = |error| io::Error::other(format!("it is truncated or damaged ({error})"));
        let mut buffer = vec![0; rawzip::RECOMMENDED_BUFFER_SIZE];
        let archive = ZipArchive::from_file(File::open(path)?, &mut buffer).map_err(damaged)?;
        let mut records = archive.entries(&mut buffer);
        while let Some(record) = records.next_entry().map_err(damaged)? {
            let bytes = record.uncompressed_size_hint();
            self.admit(bytes)?;
            // Windows PowerShell separates directories with backslashes.
            let name = String::from_utf8_lossy(record.file_path().as_bytes()).replace('\\', "/");
            if name.ends_with('/') || record.mode().is_symlink() {
                continue;
            }
            if record.flags().is_encrypted() {
                return Err(io::Error::other("it is encrypted"));
            }
            let entry = archive.get_entry(record.wayfinder()).map_err(damaged)?;
            let content: Box<dyn Read + '_> = match record.compression_method() {
                CompressionMethod::STORE => Box::new(entry.reader()),
                CompressionMethod::DEFLATE => {
                    Box::new(flate2::read::DeflateDecoder::new(entry.reader()))
                }
                _ => return Err(io::Error::other("its compression is not Deflate")),
            };
            self.store(name.as_ref(), bytes, entry.verifying_reader(content))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The names go into the headers unchecked.
    fn tar_of(names: &[&str], kind: tar::EntryType) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for name in names {
            let mut header = tar::Header::new_ustar();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(kind);
            header.set_size(5);
            header.set_cksum();
            builder.append(&header, &b"DO 1;"[..]).unwrap();
        }
        builder.into_inner().unwrap()
    }

    fn unpacked(tar: &[u8], bytes_max: u64) -> std::result::Result<Vec<PathBuf>, String> {
        let mut unpacker = Unpacker::new(bytes_max).unwrap();
        let result = unpacker.tar(Box::new(io::Cursor::new(tar.to_vec())));
        for copy in unpacker.members.values() {
            assert_eq!(copy.parent(), Some(unpacker.directory.path()));
        }
        result.map_err(|error| error.to_string())?;
        Ok(unpacker.members.into_keys().collect())
    }

    #[test]
    fn an_archive_stays_within_its_directory_and_its_limits() {
        let files = |names: &[&str]| tar_of(names, tar::EntryType::Regular);
        let both = files(&["./a/../b.sql", "/c/d.sql"]);
        assert_eq!(
            unpacked(&both, 1000).unwrap(),
            ["b.sql", "c/d.sql"].map(PathBuf::from)
        );
        let link = tar_of(&["a.sql"], tar::EntryType::Symlink);
        assert!(unpacked(&link, 1000).unwrap().is_empty());
        let many = tar_of(&["a"; FILES_MAX + 1], tar::EntryType::Directory);
        for (tar, bytes_max, cause) in [
            (&files(&["../a.sql"])[..], 1000, "leads out"),
            (&both, 9, "free space"),
            (&both[..1024], 1000, "truncated"),
            (&both[..515], 1000, "truncated"),
            (&many, 1 << 20, "more than 10000 files"),
        ] {
            let error = unpacked(tar, bytes_max).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
