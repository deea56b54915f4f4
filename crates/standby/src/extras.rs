//! Reads the site's own history: for the transactions that the new primary lacks, and for a schema change that was interrupted.

use std::fs::File;
use std::io::{BufReader, BufWriter, Seek, Write};
use std::path::PathBuf;

use quorate_backup::binlog::statement::alters_routine;
use quorate_backup::binlog::{Content, Item, MAGIC, Reader};
use quorate_backup::history::History;
use quorate_backup::tool::{self, Tool};
use quorate_backup::{cannot, disk};
use tempfile::NamedTempFile;

use crate::meaning::{self, Meaning};
use crate::record::Record;
use crate::site::Site;
use crate::{Error, Result};

const PREFIX: &str = "unreplicated-";

impl Site {
    /// This host's files with transactions that the primary lacks.
    pub fn saved_files(&self) -> Vec<PathBuf> {
        let entries = std::fs::read_dir(&self.config.work_directory)
            .into_iter()
            .flatten()
            .flatten();
        entries
            .filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX))
            .map(|entry| entry.path())
            .collect()
    }
}

/// Writes the transactions after `number` that have a wanted event as a binary log, and returns how many they are.
fn select(site: &Site, number: u64, out: &File, is_wanted: fn(&Content) -> bool) -> Result<u64> {
    let mut history = History::after(&site.config, number, None)?;
    let mut piece = tempfile::tempfile_in(&site.config.work_directory).map_err(Error::failed)?;
    let (mut out, mut written_format, mut count) = (BufWriter::new(out), Vec::new(), 0);
    out.write_all(MAGIC).map_err(Error::failed)?;
    while history.write_next(&mut piece)?.is_some() {
        piece.rewind().map_err(Error::failed)?;
        let (mut reader, mut ranges) = (Reader::new(BufReader::new(&piece)), Vec::new());
        loop {
            let mut is_selected = false;
            let item = reader.read_into(&mut |_, format, event| {
                is_selected |= is_wanted(&Content::of(format, event));
                Ok(())
            })?;
            match item {
                Some(Item::Transaction(transaction)) if is_selected => {
                    ranges.push((reader.format().to_vec(), transaction.bytes));
                }
                Some(_) => {}
                None => break,
            }
        }
        disk::require_room(&site.config.work_directory, 0)?;
        count += ranges.len() as u64;
        let copy = || -> std::io::Result<()> {
            for (format, range) in ranges {
                if format != written_format {
                    out.write_all(&format)?;
                    written_format = format;
                }
                piece.seek(std::io::SeekFrom::Start(range.start))?;
                std::io::copy(
                    &mut std::io::Read::take(&piece, range.end - range.start),
                    &mut out,
                )?;
            }
            piece.set_len(0).and_then(|()| piece.rewind())
        };
        copy().map_err(cannot("write to", &site.config.work_directory))?;
    }
    out.flush().map_err(Error::failed)?;
    Ok(count)
}

/// Whether the site has had a schema change after its transaction with this number. A change of a routine does not count, since it can be repeated.
pub fn has_schema_change(site: &Site, number: u64) -> Result<bool> {
    let out = tempfile::tempfile_in(&site.config.work_directory).map_err(Error::failed)?;
    let is_change = |content: &Content| matches!(content, Content::Statement { text, .. } if meaning::of(text) == Meaning::Definition && !alters_routine(text));
    Ok(select(site, number, &out, is_change)? > 0)
}

/// Writes the clients' transactions after `record.since` to a readable file. Returns their number and the file, if there are any.
pub fn save(site: &Site, record: &Record) -> Result<Option<(u64, PathBuf)>> {
    let is_of_client = |content: &Content| match content {
        Content::Table(table, _) => !meaning::is_sites_own(table),
        Content::Statement { text, .. } => {
            !matches!(meaning::of(text), Meaning::Nothing | Meaning::Savepoint)
        }
        _ => false,
    };
    let directory = &site.config.work_directory;
    let new_file = || NamedTempFile::new_in(directory).map_err(cannot("write to", directory));
    let log = new_file()?;
    let count = select(site, record.since.number, log.as_file(), is_of_client)?;
    if count == 0 {
        return Ok(None);
    }
    let (text, path) = (
        new_file()?,
        site.path(&format!("{PREFIX}{}.txt", record.since.number)),
    );
    let mut decode = tool::command(&[
        "mariadb-binlog",
        "--no-defaults",
        "--verbose",
        "--base64-output=DECODE-ROWS",
    ]);
    Tool::spawn(
        decode
            .arg(log.path())
            .stdout(text.reopen().map_err(Error::failed)?),
    )?
    .finish()?;
    // The site's data is replaced next, so the file must outlast a power cut.
    let keep = || {
        text.as_file().sync_all()?;
        text.persist(&path)?;
        File::open(directory)?.sync_all()
    };
    keep().map_err(cannot("write", &path))?;
    Ok(Some((count, path)))
}
