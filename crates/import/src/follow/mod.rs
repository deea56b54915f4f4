//! Follows the source's binary log.
//!
//! The rows and the position that they lead to are committed together, as the site's own transaction. So any server can continue
//! after a failover, and the backups see no foreign GTID.

mod apply;
mod statement;

use std::io::Read;
use std::time::{Duration, Instant};

use quorate_backup::binlog::{Item, MAGIC, Reader, end_offset};

use crate::pipe::Pipe;
use crate::record::{self, POSITION, Record};
use crate::source::{Position, Server};
use crate::{Error, LONG, Result};

const SILENCE_MAX: Duration = Duration::from_secs(15);
/// Transactions of the source are committed together up to this size.
const BATCH_BYTES: u64 = 1 << 19;
const FIRST_OFFSET: u64 = MAGIC.len() as u64;

/// After an error, drop it: that ends its transaction.
pub struct Follower {
    pub source: Server,
    pub applier: apply::Applier,
    identity: String,
    /// The position as the table has it.
    stored: String,
    /// When the last applied transaction ran, by the source's clock.
    applied_ms: Option<i64>,
    /// How long the source may take to answer.
    pub patience: Duration,
}

impl Follower {
    pub fn new(record: &Record, socket: &str) -> Result<Self> {
        Ok(Self {
            source: Server::connect(&record.login()?)?,
            applier: apply::Applier::new(socket, record.rules.databases.clone())?,
            identity: record.followed.iter().map(|it| &*it.1).collect(),
            stored: String::new(),
            applied_ms: None,
            patience: SILENCE_MAX,
        })
    }

    fn ask(&mut self, query: &str) -> Result<Vec<Vec<String>>> {
        self.source
            .database
            .query(query, self.patience)
            .map_err(|it| Error::failed(format!("{}: {it}", self.source.login)))
    }

    fn ends(&mut self, query: &str) -> Result<Vec<Position>> {
        Ok(self
            .ask(query)?
            .iter()
            .filter_map(|it| {
                Some(Position {
                    file: it.first()?.clone(),
                    offset: it.get(1)?.parse().ok()?,
                })
            })
            .collect())
    }

    /// Applies all that the source has committed by now. If the time is over first, it returns the lag in seconds.
    pub fn catch_up(&mut self, limit: Duration) -> Result<Option<u64>> {
        let deadline = Instant::now() + limit;
        // On Galera, reading a table waits for the other servers' transactions.
        let now_s: i64 = self
            .ask("SELECT UNIX_TIMESTAMP() FROM mysql.global_priv LIMIT 1")?
            .concat()
            .concat()
            .parse()
            .map_err(Error::failed)?;
        let end = self
            .ends("SHOW MASTER STATUS")?
            .pop()
            .ok_or_else(|| Error::failed("the source no longer writes a binary log"))?;
        let is_there = self.advance(&end, false, deadline)?;
        Ok((!is_there).then(|| {
            self.applied_ms
                .map_or(0, |it| now_s - it / 1000)
                .max(1)
                .unsigned_abs()
        }))
    }

    pub fn apply_exactly(&mut self, goal: &Position) -> Result {
        self.advance(goal, true, Instant::now() + LONG).map(drop)
    }

    fn advance(&mut self, goal: &Position, is_exact: bool, deadline: Instant) -> Result<bool> {
        let identity = self.source.identity()?;
        if identity != self.identity {
            return Err(
                Error::failed(format!("{} now leads to {identity}", self.source.login))
                    .help(format!("make {} serve that address again", self.identity)),
            );
        }
        self.stored = record::get(&mut self.applier.database, POSITION)?.unwrap_or_default();
        let mut at: Position = serde_json::from_str(&self.stored)
            .map_err(|_| Error::failed("the import has ended"))?;
        while at != *goal {
            let files = self.ends("SHOW BINARY LOGS")?;
            let Some(index) = files
                .iter()
                .position(|it| it.file == at.file && it.offset >= at.offset)
            else {
                return Err(Error::failed(format!(
                    "the source no longer has its binary log from {}:{}",
                    at.file, at.offset
                ))
                .help("run `quorate database import --cancel`, and import again"));
            };
            if at.file == goal.file && at.offset > goal.offset {
                break;
            }
            if Instant::now() > deadline {
                return Ok(false);
            }
            if let Some(next) = files.get(index + 1).filter(|_| files[index] == at) {
                at = Position {
                    file: next.file.clone(),
                    offset: FIRST_OFFSET,
                };
            }
            let (before, stop) = (
                at.offset,
                if is_exact && at.file == goal.file {
                    goal.offset
                } else {
                    u64::MAX
                },
            );
            self.apply_file(&mut at, stop, deadline)?;
            if at.offset == before && Instant::now() <= deadline {
                return Err(Error::failed(format!(
                    "the source sends nothing after {}:{before}",
                    at.file
                )));
            }
        }
        Ok(true)
    }

    /// The file's format event, and its events from the position on.
    fn read(&self, at: &Position) -> Result<Reader<impl Read + use<>>> {
        // The tool writes raw events only to a file with the log's name.
        let link = self
            .source
            .directory
            .path()
            .join(format!("log-{}", at.file));
        if !link.is_symlink() {
            std::os::unix::fs::symlink("/dev/stdout", &link).map_err(Error::failed)?;
        }
        let mut command = self.source.tool("mariadb-binlog")?;
        command.args([
            "--read-from-remote-server",
            "--raw",
            "--result-file=log-",
            &format!("--start-position={}", at.offset),
            "--",
            &at.file,
        ]);
        Ok(Reader::new(Pipe::open(&mut command, self.patience)?))
    }

    /// Commits with this position. It fails if another server has stored one meanwhile.
    fn commit(&mut self, at: &Position) -> Result {
        // An event sets the session's time, and the backups go by that of the last statement.
        self.applier.run("SET timestamp = DEFAULT")?;
        self.stored = record::replace(&mut self.applier.database, POSITION, &self.stored, at)?;
        self.applier.run("COMMIT")
    }

    /// Does the work of a `TRUNCATE`, if the last transaction was one. Returns false if the time is over first.
    ///
    /// Each step commits with the position before it, so any server can continue.
    fn empty_table(&mut self, before: &Position, deadline: Instant) -> Result<bool> {
        let Some(mut truncation) = self.applier.truncation.take() else {
            return Ok(true);
        };
        while self.applier.delete_some(&mut truncation)? {
            self.commit(before)?;
            crate::check_interrupt()?;
            if Instant::now() > deadline {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn apply_file(&mut self, at: &mut Position, stop: u64, deadline: Instant) -> Result {
        let mut reader = self.read(at)?;
        reader.read()?;
        let (skipped, mut committed) = (at.offset.saturating_sub(reader.offset()), at.offset);
        self.applier.send(reader.format())?;
        self.applier.run("SET autocommit = 0")?;
        loop {
            let mut stated_end = 0;
            let item = reader.read_into(&mut |transaction, format, event| {
                stated_end = end_offset(event);
                // The goal can be the end of an event between two transactions.
                if skipped + transaction.bytes.start < stop {
                    self.applier.take(format, event)
                } else {
                    Ok(())
                }
            })?;
            if !self.empty_table(at, deadline)? {
                return self.applier.run("SET autocommit = 1");
            }
            at.offset = stop.min(skipped + reader.offset());
            match &item {
                Some(Item::Transaction(it)) if stated_end == skipped + reader.offset() => {
                    self.applied_ms = Some(it.time_ms);
                }
                Some(Item::Before(_)) | None => {}
                _ => {
                    return Err(Error::failed(format!(
                        "the source's binary log has a gap before {}:{}",
                        at.file, at.offset
                    )));
                }
            }
            let is_last = item.is_none() || at.offset == stop || Instant::now() > deadline;
            if is_last || at.offset - committed >= BATCH_BYTES {
                self.commit(at)?;
                committed = at.offset;
            }
            if is_last {
                return self.applier.run("SET autocommit = 1");
            }
        }
    }
}
