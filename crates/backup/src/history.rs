//! A site's transactions after a given one: from this host's binary logs, or from the archive where those lack them.

use std::io::Write;

use crate::archive::Archive;
use crate::binlog::{Gtid, MAGIC, Transaction};
use crate::catalog::{Head, Log};
use crate::config::Config;
use crate::plan::{self, Cause, Continuity};
use crate::server::{Logging, Server};
use crate::source::{Next, Source};
use crate::{Error, ErrorKind, Result};

/// A reader of the history. After an error, drop it.
pub struct History<'c> {
    config: &'c Config,
    server: Server,
    logging: Logging,
    /// The last transaction that the reader has, with its fingerprint if that is known.
    last: (u64, Option<u32>),
    running_since: Option<u64>,
    files: Vec<(String, u64)>,
    source: Option<Source>,
    /// The archive is known to continue what the reader has.
    is_from_archive: bool,
}

/// Consecutive transactions.
pub struct Piece {
    /// The last one.
    pub last: Transaction,
    /// One of them changes definitions or accounts.
    pub has_ddl: bool,
}

fn not_covered(reason: &str) -> Error {
    Error::new(ErrorKind::NotCovered, reason)
}

impl<'c> History<'c> {
    /// Begins after the transaction with this number, and ends at the present.
    pub fn after(config: &'c Config, number: u64, fingerprint: Option<u32>) -> Result<Self> {
        let mut server = Server::connect(&config.database.socket)?;
        server.catch_up()?;
        let logging = server.logging()?;
        Ok(Self {
            config,
            running_since: server.last_used_number(&logging)?,
            files: server.log_files()?,
            server,
            logging,
            last: (number, fingerprint),
            source: None,
            is_from_archive: false,
        })
    }

    /// Moves the end to what this host's server has committed by now.
    pub fn extend(&mut self) -> Result {
        self.files = self.server.log_files()?;
        Ok(())
    }

    /// Writes the next transactions as a binary log. `None` at the end. [`ErrorKind::NotCovered`] means that they will never come.
    pub fn write_next(&mut self, out: &mut dyn Write) -> Result<Option<Piece>> {
        let mut source = match self.source.take() {
            Some(source) => source,
            None => Source::new(&self.logging.directory, &self.files, self.continuity())?,
        };
        let piece = match source.next(&self.files)? {
            Next::Nothing => {
                self.source = Some(source);
                return Ok(None);
            }
            Next::Batch(batch) => {
                self.source = Some(source);
                out.write_all(&[MAGIC, &batch.format].concat())
                    .and_then(|()| batch.write(out))
                    .map_err(Error::failed)?;
                Piece {
                    last: batch.last,
                    has_ddl: batch.has_ddl,
                }
            }
            Next::Gap(Cause::Unlogged, reason) => return Err(not_covered(&reason)),
            Next::Gap(_, reason) => self.write_archived(out, &reason)?,
        };
        self.last = (piece.last.gtid.number, Some(piece.last.fingerprint));
        Ok(Some(piece))
    }

    fn continuity(&self) -> Continuity {
        let (number, fingerprint) = self.last;
        let last = Gtid {
            domain: self.logging.domain,
            server: self.logging.server,
            number,
        };
        Continuity::after(last, fingerprint, self.running_since)
    }

    /// Writes what one log of the archive has. `reason` is why the server's logs do not serve.
    fn write_archived(&mut self, out: &mut dyn Write, reason: &str) -> Result<Piece> {
        let (after, fingerprint) = self.last;
        let archive = Archive::open(&self.config.destination, &self.config.key_file)?;
        let catalog = archive.catalog()?;
        let has_begun = |head: &Head| head.first <= after;
        let (number, timeline) = catalog
            .timelines
            .iter()
            .rfind(|(_, timeline)| timeline.head.as_ref().is_some_and(has_begun))
            .ok_or_else(|| not_covered(&format!("{reason}, and the archive has expired")))?;
        let Some(log) = plan::next_log(&timeline.logs, after) else {
            return Err(match &timeline.end {
                _ if plan::last_known(timeline) > after => {
                    not_covered(&format!("{reason}, and so does the archive"))
                }
                Some(end) => not_covered(&format!(
                    "{reason}, and the archive's timeline has ended: {}",
                    end.reason
                )),
                None => Error::failed(format!(
                    "{reason}, and the archive has no later transaction yet"
                )),
            });
        };

        // The reader may have a transaction that the site has lost since, and whose number it has used again.
        let previous = Log {
            after: after - 1,
            last: after,
        };
        if !self.is_from_archive
            && fingerprint.is_some()
            && plan::next_log(&timeline.logs, previous.after).is_some()
        {
            let mut archived = None;
            archive.scan(*number, previous, |transaction| {
                archived = Some(transaction.fingerprint);
                false
            })?;
            if archived != fingerprint {
                return Err(not_covered(reason));
            }
        }
        self.is_from_archive = true;

        let (mut written_format, mut piece) = (Vec::new(), None::<Piece>);
        let mut write = |transaction: &Transaction, format: &[u8], event: &[u8]| {
            if transaction.gtid.number <= after {
                return Ok(());
            }
            if written_format != format {
                let magic = if written_format.is_empty() {
                    MAGIC
                } else {
                    &[]
                };
                out.write_all(&[magic, format].concat())
                    .map_err(Error::failed)?;
                format.clone_into(&mut written_format);
            }
            out.write_all(event).map_err(Error::failed)
        };
        archive.read_log(*number, log, &mut write, &mut |transaction| {
            let has_ddl = transaction.is_ddl || piece.as_ref().is_some_and(|piece| piece.has_ddl);
            piece = Some(Piece {
                last: transaction,
                has_ddl,
            });
        })?;
        piece.ok_or_else(|| not_covered(reason))
    }
}
