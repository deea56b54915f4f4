//! Reads new transactions from the binary logs of the server on this host.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use crate::binlog::{Item, Reader, Transaction};
use crate::catalog::Head;
use crate::plan::{Cause, Continuity, Verdict};
use crate::{Error, ErrorKind, Result, cannot};

/// A log of the archive ends with the transaction that reaches this size.
const BATCH_BYTES_MAX: u64 = 64 << 20;

/// Consecutive transactions of one file.
pub struct Batch {
    /// The events that go before them.
    attached: Vec<u8>,
    file: File,
    ranges: Vec<Range<u64>>,
    pub format: Vec<u8>,
    pub bytes: u64,
    pub last: Transaction,
    pub has_ddl: bool,
}

impl Batch {
    /// Writes the transactions' events.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(&self.attached)?;
        for range in &self.ranges {
            (&self.file).seek(SeekFrom::Start(range.start))?;
            let length = range.end - range.start;
            if io::copy(&mut (&self.file).take(length), out)? != length {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }
}

pub enum Next {
    Batch(Batch),
    /// The archive has everything.
    Nothing,
    Gap(Cause, String),
}

/// A place in the server's logs.
pub struct Source {
    directory: PathBuf,
    continuity: Continuity,
    file: String,
    offset: u64,
    format: Vec<u8>,
    /// The events that wait for the next batch.
    attached: Vec<u8>,
}

impl Source {
    /// Begins at the newest file that can have the archive's last transaction. `files` is not empty.
    pub fn new(directory: &Path, files: &[(String, u64)], continuity: Continuity) -> Result<Self> {
        let mut file = String::new();
        for (name, _) in files.iter().rev() {
            file.clone_from(name);
            let path = directory.join(name);
            let mut reader = Reader::new(File::open(&path).map_err(cannot("read", &path))?);
            if let (Ok(_), Ok(Some(Item::Before(list)))) = (reader.read(), reader.read())
                && continuity.before(&list) < continuity.wanted()
            {
                break;
            }
        }
        Ok(Self {
            directory: directory.to_owned(),
            continuity,
            file,
            offset: 0,
            format: Vec::new(),
            attached: Vec::new(),
        })
    }

    /// The next transactions. `files` are the logs of a server that had applied all of the cluster's transactions.
    pub fn next(&mut self, files: &[(String, u64)]) -> Result<Next> {
        loop {
            let Some(index) = files
                .iter()
                .position(|(name, end)| *name == self.file && *end >= self.offset)
            else {
                return Err(Error::failed(format!(
                    "the binary log {} was removed",
                    self.file
                )));
            };
            let following = files.get(index + 1);
            match (self.read(files[index].1, following.is_some())?, following) {
                (Next::Nothing, Some((name, _))) => (self.file, self.offset) = (name.clone(), 0),
                (Next::Nothing, None) => {
                    return Ok(match self.continuity.judge_end() {
                        Verdict::Gap(cause, reason) => Next::Gap(cause, reason),
                        _ => Next::Nothing,
                    });
                }
                (next, _) => return Ok(next),
            }
        }
    }

    fn read(&mut self, end: u64, is_closed: bool) -> Result<Next> {
        if self.offset == end {
            return Ok(Next::Nothing);
        }
        let path = self.directory.join(&self.file);
        let mut file = File::open(&path).map_err(cannot("read", &path))?;
        file.seek(SeekFrom::Start(self.offset))
            .map_err(cannot("read", &path))?;
        let input = BufReader::with_capacity(1 << 16, (&file).take(end - self.offset));
        let mut reader = Reader::resume(input, self.offset, self.format.clone());
        let (mut ranges, mut bytes, mut last) = (Vec::<Range<u64>>::new(), 0, None);
        let mut has_ddl = false;
        while bytes < BATCH_BYTES_MAX {
            let before = self.continuity.clone();
            let (verdict, item) = match reader.read() {
                Ok(Some(item)) => (self.continuity.judge(&item), Some(item)),
                Err(error) if error.kind != ErrorKind::Damaged => return Err(error),
                Err(error) if !is_closed => (
                    Verdict::Gap(Cause::Missing, format!("{} has {error}", path.display())),
                    None,
                ),
                // A crash can leave anything at the end of a file. The next one shows whether a transaction is missing.
                _ => {
                    self.offset = end;
                    break;
                }
            };
            match (verdict, item) {
                // The transactions before it come first.
                (Verdict::Gap(..) | Verdict::Attach, _) if last.is_some() => {
                    self.continuity = before;
                    break;
                }
                (Verdict::Gap(cause, reason), _) => return Ok(Next::Gap(cause, reason)),
                (Verdict::Attach, Some(Item::Transaction(Transaction { bytes, .. }))) => {
                    let mut events = vec![0; (bytes.end - bytes.start) as usize];
                    file.read_exact_at(&mut events, bytes.start)
                        .map_err(cannot("read", &path))?;
                    self.attached.extend(events);
                }
                (Verdict::Take, Some(Item::Transaction(transaction))) => {
                    bytes += transaction.bytes.end - transaction.bytes.start;
                    match ranges
                        .last_mut()
                        .filter(|it| it.end == transaction.bytes.start)
                    {
                        Some(range) => range.end = transaction.bytes.end,
                        None => ranges.push(transaction.bytes.clone()),
                    }
                    has_ddl |= transaction.is_ddl;
                    last = Some(transaction);
                }
                _ => {}
            }
            self.offset = reader.offset();
        }
        self.format = reader.format().to_vec();
        Ok(last.map_or(Next::Nothing, |last| {
            Next::Batch(Batch {
                attached: std::mem::take(&mut self.attached),
                file,
                ranges,
                format: self.format.clone(),
                bytes,
                last,
                has_ddl,
            })
        }))
    }

    /// Why the server's history is not the one that ends with the transaction in `head`, if it is not.
    pub fn disagreement(
        directory: &Path,
        files: &[(String, u64)],
        head: &Head,
    ) -> Result<Option<String>> {
        let mut source = Self::new(directory, files, Continuity::new(head, None))?;
        Ok(match source.next(files)? {
            Next::Gap(_, reason) => Some(reason),
            _ => None,
        })
    }
}
