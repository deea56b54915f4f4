//! Answers the other site's questions. Nothing here changes this site.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use quorate_backup::channel::{self, Incoming};
use quorate_backup::history::History;
use quorate_backup::{ErrorKind, now_ms};
use quorate_mariadb::{Database, inventory};

use crate::accounts::Accounts;
use crate::link::{Data, Question, Reply, reply};
use crate::record::{Position, Record, Role};
use crate::site::{REPORT_EVERY, Site};
use crate::store::Stored;
use crate::{Error, LONG, Result, compare, keys, seed};

/// A statement that fails can change accounts without an entry in the log.
const ACCOUNTS_EVERY: Duration = Duration::from_secs(1);
const RESEED: &str =
    "run `quorate database reseed` on the standby site, which replaces its data with a new copy";

impl Site {
    /// Returns only if it cannot listen.
    pub fn serve(&self) -> Result {
        let address = self.settings.address;
        let listener = TcpListener::bind(address)
            .map_err(|error| Error::failed(format!("cannot listen on {address}: {error}")))?;
        self.channel.serve(&listener, &|stream| {
            let question = channel::receive_json(stream)?;
            channel::set_limit(&stream.sock, LONG)?;
            if let Err(error) = self.answer(question, stream) {
                // The other site shows it. If this fails, the error is that the connection has ended.
                let _ = reply(stream, &Reply::Failed(error.into()));
            }
            Ok(())
        })
    }

    fn answer(&self, question: Question, stream: &mut Incoming) -> Result {
        match question {
            Question::Watch => {
                let mut known = 0;
                loop {
                    reply(stream, &Reply::Report(self.report().map(Box::new)))?;
                    self.wait(&mut known, REPORT_EVERY);
                }
            }
            Question::Follow {
                database,
                after,
                period_ms,
            } => {
                let period = Duration::from_millis(period_ms.clamp(10, 10_000));
                self.send_history(stream, database.as_deref(), after, period)
                    .map_err(|error| match error.kind {
                        ErrorKind::NotCovered => Error::failed(format!(
                            "the primary cannot continue from what the standby has: {error}"
                        ))
                        .help(RESEED),
                        _ => error,
                    })
            }
            Question::Copy => seed::send(self, stream),
            Question::Compare => compare::send(self, stream),
            Question::Keys => reply(
                stream,
                &Reply::Keys(keys::read(&self.settings.key_directories)?),
            ),
        }
    }

    /// The record, if this site's transactions are the database's history.
    pub(crate) fn source_record(&self, database: &mut Database) -> Result<Record> {
        let record = Stored::read(database)?.map(|stored| stored.record);
        record
            .filter(|record| record.role.is_source())
            .ok_or_else(|| {
                Error::failed(format!(
                    "the site {} is not the primary",
                    self.settings.name
                ))
            })
    }

    fn send_history(
        &self,
        stream: &mut Incoming,
        wanted: Option<&str>,
        after: Position,
        period: Duration,
    ) -> Result {
        let mut database = Database::own(&self.socket)?;
        let mut history = History::after(&self.config, after.number, after.fingerprint)?;
        let (mut version, mut sent_accounts) = (None, None);
        let (mut checked_at, mut sent_at) = (None::<Instant>, Instant::now());
        loop {
            let (began_ms, record) = (now_ms(), self.source_record(&mut database)?);
            if record.database.as_deref() != wanted || record.since.term != after.term {
                return Err(Error::failed("the two sites have different histories").help(RESEED));
            }
            // Another server can lag, so its time would not be true.
            self.host
                .writer_token()
                .ok_or_else(|| Error::failed("the primary's writer has moved"))?;
            history.extend()?;
            let mut has_accounts = record.role != Role::Primary
                || checked_at.is_none_or(|at| at.elapsed() >= ACCOUNTS_EVERY);
            let mut has_sent = false;
            while let Some(piece) = Data::send(stream, |out| history.write_next(out))? {
                let (number, fingerprint, time_ms) = (
                    piece.last.gtid.number,
                    piece.last.fingerprint,
                    piece.last.time_ms,
                );
                reply(
                    stream,
                    &Reply::Transactions {
                        number,
                        fingerprint,
                        time_ms,
                    },
                )?;
                (has_accounts, has_sent) = (has_accounts || piece.has_ddl, true);
            }
            if has_accounts {
                checked_at = Some(Instant::now());
                let present = Some(inventory::version(&mut database)?);
                if std::mem::replace(&mut version, present) != present {
                    let accounts = Accounts::read(&mut database)?;
                    if sent_accounts.as_ref() != Some(&accounts) {
                        reply(stream, &Reply::Accounts(accounts.clone()))?;
                        sent_accounts = Some(accounts);
                    }
                }
            }
            if has_sent || has_accounts || sent_at.elapsed() >= REPORT_EVERY {
                reply(
                    stream,
                    &Reply::Complete {
                        at_ms: began_ms,
                        has_accounts,
                    },
                )?;
                sent_at = Instant::now();
            }
            std::thread::sleep(if record.role == Role::Primary {
                period
            } else {
                period.min(Duration::from_millis(20))
            });
        }
    }
}
