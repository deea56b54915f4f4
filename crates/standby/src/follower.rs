//! A standby's writer: one thread receives into the spool, and the driver applies from there.

use std::fs::File;
use std::io::{BufReader, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use quorate_backup::binlog::{Item, Reader};
use quorate_backup::{ErrorKind, cannot, disk, now_ms};
use quorate_mariadb::{Database, events};

use crate::accounts::Accounts;
use crate::apply::Applier;
use crate::link::{self, Hook, Question, Reply};
use crate::record::{Position, Record};
use crate::site::{Activity, Site};
use crate::spool::{Segment, Spool};
use crate::store::Stored;
use crate::{Error, Result, SHORT};

/// The directory of the spool.
pub const SPOOL: &str = "standby-spool";
/// How often the primary looks for new transactions. With a delay, each such period is a file for all of that time.
const PERIOD_MS: u64 = 50;
const DELAYED_PERIOD_MS: u64 = 1000;
const CALL_AGAIN: Duration = Duration::from_millis(200);
/// After this time the driver gets its turn, at the end of a segment.
const ROUND: Duration = Duration::from_millis(200);

/// It stops receiving when it is dropped.
pub struct Follower {
    site: &'static Site,
    receiver: Arc<Receiver>,
    applier: Option<Applier<'static>>,
    /// The primary's accounts, as they were last applied.
    pub accounts: Option<Accounts>,
}

struct Receiver {
    spool: Arc<Spool>,
    database: Option<String>,
    hook: Mutex<Option<Hook>>,
}

/// How far transactions are applied.
#[derive(Clone, Copy, Default)]
pub struct Bounds {
    pub delay_s: u32,
    /// The number of a transaction after which it pauses.
    pub pause_at: Option<u64>,
}

impl Follower {
    pub fn start(site: &'static Site, record: &Record) -> Result<Self> {
        events::follow(&mut Database::own(&site.socket)?, false, SHORT)?;
        let spool = Arc::new(Spool::open(
            site.path(SPOOL),
            record.applied,
            record.applied_ms,
        )?);
        site.state().spool = Some(spool.clone());
        let receiver = Arc::new(Receiver {
            spool,
            database: record.database.clone(),
            hook: Mutex::default(),
        });
        let own = receiver.clone();
        std::thread::Builder::new()
            .name("standby receiver".to_owned())
            .spawn(move || own.run(site))
            .map_err(Error::failed)?;
        Ok(Self {
            site,
            receiver,
            applier: None,
            accounts: None,
        })
    }

    pub fn spool(&self) -> &Spool {
        &self.receiver.spool
    }

    /// What is in the spool stays, and can be applied.
    pub fn stop_receiving(&self) {
        self.spool().close();
        self.receiver
            .hook
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .for_each(link::hang_up);
    }

    /// Applies for one round. Returns whether anything was due.
    pub fn apply(
        &mut self,
        stored: &mut Stored,
        bounds: Bounds,
        has_other_series: bool,
    ) -> Result<bool> {
        let (spool, began) = (self.receiver.spool.clone(), Instant::now());
        let due = |index| {
            spool.get(index).filter(|segment| {
                bounds.delay_s == 0
                    || segment.time_ms + i64::from(bounds.delay_s) * 1000 <= now_ms()
            })
        };
        if due(0).is_none() {
            return Ok(false);
        }
        let mut applier = match self
            .applier
            .take()
            .filter(|applier| applier.position == stored.record.applied)
        {
            Some(applier) => applier,
            None => Applier::new(self.site, &stored.record)?,
        };
        applier.has_other_series = has_other_series;
        let mut count = 0;
        while let Some(segment) = due(count).filter(|_| count == 0 || began.elapsed() < ROUND) {
            let is_applied = match segment.has_accounts {
                true => applier
                    .commit(stored)
                    .and_then(|()| self.apply_accounts(&segment)),
                false => self.apply_log(&mut applier, stored, &segment, bounds.pause_at),
            };
            if !is_applied.inspect_err(|error| self.discard_if_damaged(error))? {
                break;
            }
            count += 1;
        }
        applier.commit(stored)?;
        spool.remove(count);
        self.applier = Some(applier);
        Ok(true)
    }

    /// The files are not synchronized, so a power cut can damage the latest ones. They are then received again.
    fn discard_if_damaged(&self, error: &Error) {
        if error.kind == ErrorKind::Damaged {
            self.stop_receiving();
            // If this fails, the error comes again.
            let _ = disk::remove_directory(self.spool().directory());
        }
    }

    fn open(&self, segment: &Segment) -> Result<BufReader<File>> {
        let path = self.spool().path(segment);
        let file = File::open(&path)
            .map_err(cannot("read", &path))
            .map_err(damaged)?;
        Ok(BufReader::with_capacity(1 << 16, file))
    }

    fn apply_accounts(&mut self, segment: &Segment) -> Result<bool> {
        let accounts: Accounts = serde_json::from_reader(self.open(segment)?).map_err(damaged)?;
        accounts.install(&self.site.socket)?;
        self.accounts = Some(accounts);
        Ok(true)
    }

    /// Returns false if it has paused before the segment's end.
    fn apply_log(
        &self,
        applier: &mut Applier<'_>,
        stored: &mut Stored,
        segment: &Segment,
        pause_at: Option<u64>,
    ) -> Result<bool> {
        let mut reader = Reader::new(self.open(segment)?);
        while applier.position.number < segment.last.number {
            if pause_at == Some(applier.position.number) {
                return Ok(false);
            }
            match reader.read_into(&mut |transaction, format, event| {
                applier.take(stored, transaction, format, event)
            })? {
                Some(Item::Transaction(transaction)) => {
                    applier.finish(&transaction, segment.after_ms);
                }
                Some(Item::Format(_)) => {}
                _ => return Err(damaged("a file of received transactions is incomplete")),
            }
            if applier.is_full() {
                applier.commit(stored)?;
            }
        }
        Ok(true)
    }
}

fn damaged(cause: impl std::fmt::Display) -> Error {
    Error {
        kind: ErrorKind::Damaged,
        ..Error::failed(cause)
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.stop_receiving();
        self.site.state().spool = None;
        self.site.note(Activity::Receiving, Ok(()));
    }
}

impl Receiver {
    fn run(&self, site: &Site) {
        while !self.spool.is_closed() {
            let Err(error) = self.receive(site);
            if !self.spool.is_closed() {
                site.note(Activity::Receiving, Err(error));
                std::thread::sleep(CALL_AGAIN);
            }
        }
    }

    fn receive(&self, site: &Site) -> Result<std::convert::Infallible> {
        let (spool, after, writer) = (&self.spool, self.spool.received(), site.state().writer());
        spool.require_room()?;
        let period_ms = if site.settings.delay_s == 0 {
            PERIOD_MS
        } else {
            DELAYED_PERIOD_MS
        };
        let mut call = site.call(
            writer,
            &Question::Follow {
                database: self.database.clone(),
                after,
                period_ms,
            },
        )?;
        *self.hook.lock().unwrap_or_else(PoisonError::into_inner) = Some(call.hook().clone());
        let mut file = spool.new_file()?;
        while !spool.is_closed() {
            let mut take_file = || {
                spool
                    .new_file()
                    .map(|new| std::mem::replace(&mut file, new))
            };
            match call.reply()? {
                Reply::Data(bytes) => {
                    spool.require_room()?;
                    file.write_all(&bytes)
                        .map_err(cannot("write to", spool.directory()))?;
                    continue;
                }
                Reply::Transactions {
                    number,
                    fingerprint,
                    time_ms,
                } => {
                    spool.push(
                        take_file()?,
                        Some((
                            Position {
                                number,
                                fingerprint: Some(fingerprint),
                                ..after
                            },
                            time_ms,
                        )),
                    )?;
                }
                Reply::Accounts(accounts) => {
                    let mut file = take_file()?;
                    file.write_all(serde_json::json!(accounts).to_string().as_bytes())
                        .map_err(cannot("write to", spool.directory()))?;
                    spool.push(file, None)?;
                }
                Reply::Complete {
                    at_ms,
                    has_accounts,
                } => spool.complete(at_ms, has_accounts),
                _ => return Err(link::unexpected()),
            }
            site.note(Activity::Receiving, Ok(()));
            site.notify();
        }
        Err(Error::failed("the site no longer follows"))
    }
}
