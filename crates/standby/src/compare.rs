//! Checksums of both sites after the same transaction. Neither site's writes wait for them.

use std::collections::{BTreeMap, BTreeSet};
use std::thread::JoinHandle;

use quorate_backup::channel::Incoming;
use quorate_backup::compare::Snapshot;
use quorate_backup::now_ms;
use quorate_backup::server::Server;
use quorate_mariadb::inventory::{self, ACCOUNTS};
use quorate_mariadb::statement::quoted;
use serde::{Deserialize, Serialize};

use crate::accounts::Accounts;
use crate::link::{self, Question, Reply, reply};
use crate::record::Comparison;
use crate::site::Site;
use crate::{Error, Result, series};

const DIFFERENCES_MAX: usize = 10;

/// What one site has.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Sums {
    series: [u32; 2],
    /// A checksum of each definition, by its description.
    definitions: BTreeMap<String, u64>,
    /// By table: its number of rows, and a sum over them.
    rows: BTreeMap<String, Vec<String>>,
    /// A schema change ran while the rows were read, so a difference proves nothing.
    is_disturbed: bool,
}

impl Sums {
    /// Two series write the same definition differently, so only its name is compared between them.
    fn differences(&self, other: &Self) -> Vec<String> {
        let objects = BTreeSet::from_iter(self.definitions.keys().chain(other.definitions.keys()));
        let differs =
            |name: &&String| match (self.definitions.get(*name), other.definitions.get(*name)) {
                (Some(ours), Some(theirs)) => ours != theirs && self.series == other.series,
                _ => true,
            };
        let tables = self
            .rows
            .iter()
            .filter(|(name, ours)| other.rows.get(*name).is_some_and(|theirs| theirs != *ours));
        objects
            .into_iter()
            .filter(differs)
            .cloned()
            .chain(tables.map(|(name, _)| format!("the rows of {name}")))
            .collect()
    }
}

/// A transaction that sees the site as it was at one moment.
struct Reading {
    server: Server,
    second: Server,
    snapshot: Snapshot,
    version: u64,
}

impl Reading {
    fn begin(site: &Site) -> Result<Self> {
        let connect = || Server::connect(&site.config.database.socket);
        let (mut server, mut second) = (connect()?, connect()?);
        second.query("SET wait_timeout = 31536000")?;
        let version = inventory::version(&mut second.0)?;
        let snapshot = Snapshot::open(&mut server, &mut second)?;
        Ok(Self {
            server,
            second,
            snapshot,
            version,
        })
    }

    fn finish(mut self) -> Result<Sums> {
        self.snapshot.read_rows(&mut self.server, true, &|_| {})?;
        self.snapshot.inventory.groups.remove(ACCOUNTS);
        let probes = format!("{}.", quoted(quorate_probe::ACCOUNT));
        self.snapshot
            .rows
            .retain(|table, _| !table.starts_with(&probes));
        Ok(Sums {
            series: series(&mut self.second.0)?,
            definitions: self
                .snapshot
                .inventory
                .groups
                .into_values()
                .flatten()
                .collect(),
            rows: self.snapshot.rows,
            is_disturbed: inventory::version(&mut self.second.0)? != self.version,
        })
    }
}

/// The primary's part.
pub fn send(site: &Site, stream: &mut Incoming) -> Result {
    let mut reading = Reading::begin(site)?;
    site.source_record(&mut reading.second.0)?;
    let ([file, offset], domain) = (&reading.snapshot.place, reading.second.logging()?.domain);
    reply(
        stream,
        &Reply::Began(reading.second.number_at(file, offset, domain)?),
    )?;
    reply(stream, &Reply::Sums(reading.finish()?))
}

/// The standby's part.
pub enum Comparing {
    /// The primary reads. The standby must pause after the transaction with this number.
    Approaching(u64, JoinHandle<Result<Sums>>),
    Reading(JoinHandle<Result<Comparison>>),
}

fn join<T>(thread: JoinHandle<T>) -> T {
    thread
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

impl Comparing {
    /// The standby must apply nothing meanwhile, so that it is not beyond the primary's transaction.
    pub fn begin(site: &Site) -> Result<Self> {
        let writer = site.state().writer();
        let mut call = site.call(writer, &Question::Compare)?;
        let Reply::Began(number) = call.reply()? else {
            return Err(link::unexpected());
        };
        Ok(Self::Approaching(
            number,
            std::thread::spawn(move || match call.reply()? {
                Reply::Sums(sums) => Ok(sums),
                _ => Err(link::unexpected()),
            }),
        ))
    }

    pub fn pause_at(&self) -> Option<u64> {
        match self {
            Self::Approaching(number, _) => Some(*number),
            Self::Reading(_) => None,
        }
    }

    /// Does what is due when the standby has applied this transaction, and was given these accounts.
    pub fn advance(
        self,
        site: &Site,
        applied: u64,
        given: Option<&Accounts>,
    ) -> Result<std::ops::ControlFlow<Comparison, Self>> {
        use std::ops::ControlFlow::{Break, Continue};
        match self {
            Self::Approaching(number, _) if applied > number => Err(Error::failed(
                "the standby has passed the primary's snapshot",
            )),
            Self::Approaching(number, theirs) if applied == number => {
                let mut reading = Reading::begin(site)?;
                let present = Accounts::read(&mut reading.second.0)?;
                let accounts = given.iter().flat_map(|given| given.differences(&present));
                let accounts = Vec::from_iter(accounts.map(|name| format!("the account {name}")));
                Ok(Continue(Self::Reading(std::thread::spawn(move || {
                    conclude(&reading.finish()?, &join(theirs)?, accounts)
                }))))
            }
            Self::Reading(thread) if thread.is_finished() => join(thread).map(Break),
            waiting => Ok(Continue(waiting)),
        }
    }
}

fn conclude(ours: &Sums, theirs: &Sums, accounts: Vec<String>) -> Result<Comparison> {
    let mut differences = ours.differences(theirs);
    if !differences.is_empty() && (ours.is_disturbed || theirs.is_disturbed) {
        return Err(Error::failed("a schema change has disturbed it"));
    }
    differences.extend(accounts);
    differences.truncate(DIFFERENCES_MAX);
    Ok(Comparison {
        at_ms: now_ms(),
        tables: u32::try_from(theirs.rows.len()).unwrap_or(u32::MAX),
        differences,
    })
}

#[test]
fn between_two_series_only_names_and_rows_are_compared() {
    let sums = |series, definitions: &[(&str, u64)], sum: &str| Sums {
        series,
        definitions: definitions
            .iter()
            .map(|(name, sum)| (name.to_string(), *sum))
            .collect(),
        rows: [("t".to_owned(), vec![sum.to_owned()])].into(),
        is_disturbed: false,
    };
    let ours = sums([11, 8], &[("a", 1), ("b", 1)], "5");
    assert_eq!(ours.differences(&ours), [""; 0]);
    assert_eq!(
        ours.differences(&sums([11, 8], &[("a", 2), ("c", 1)], "5")),
        ["a", "b", "c"]
    );
    assert_eq!(
        ours.differences(&sums([10, 11], &[("a", 2)], "6")),
        ["b", "the rows of t"]
    );
}
