//! Applies archived transactions with the scratch server's replication thread.
//!
//! That thread runs each statement in its original context, and accepts the error that it had at its origin. The transactions reach it
//! in parts, through one relay log. Between two parts, this module corrects or refuses what a replica gets wrong without an error.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::ops::Range;
use std::time::{Duration, Instant};

use quorate_mariadb::events::{self, Effect};
use quorate_mariadb::routines;
use quorate_mariadb::statement::{literal, qualified};

use crate::archive::Archive;
use crate::binlog::statement::{IGNORED_BY_GALERA, is_about_accounts, substitute};
use crate::binlog::{self, Content, Gtid, MAGIC, Transaction};
use crate::catalog::{Log, Name};
use crate::keyless::{self, Keyless};
use crate::restore::Point;
use crate::scratch::{RELAY_LOG, Scratch};
use crate::state::State;
use crate::{Error, ErrorKind, Progress, Result, cannot, disk};

/// A part ends with the transaction that reaches this size.
const PART_BYTES: u64 = 32 << 20;
const PAUSE_MAX: Duration = Duration::from_millis(40);
/// After one transaction has searched for rows for this long, its tables are checked for a key.
const SEARCH_PATIENCE: Duration = Duration::from_millis(500);
const LIMIT: Duration = Duration::from_secs(3600);

/// The transactions in the relay log.
struct Part {
    file: BufWriter<File>,
    format: Vec<u8>,
    bytes: u64,
    /// Each transaction, after the offset at which the one before it ends.
    transactions: Vec<(u64, Gtid)>,
}

/// The replication thread was stopped, because it searched tables without a key.
struct Interruption {
    /// Where that transaction begins and ends in the relay log.
    transaction: Range<u64>,
    /// Where the thread must continue. It may have finished the transaction just then.
    offset: u64,
    tables: Vec<Keyless>,
}

struct Replay<'a> {
    scratch: &'a mut Scratch,
    archive: &'a Archive,
    point: &'a Point,
    /// The copies of the accounts and settings that are still to come.
    states: &'a [u64],
    /// The transactions whose failure is ignored: one of those copies supersedes them, or Galera has ignored the same error.
    may_fail: BTreeSet<u64>,
    /// The schema changes of the part that Galera has replicated. Their object may have existed only on the writer.
    replicated_changes: BTreeSet<u64>,
    progress: Progress<'a>,
    part: Option<Part>,
    /// The first events of a transaction, until it is known what it does.
    opening: Vec<u8>,
    is_skipping: bool,
    /// The transaction is more than one statement.
    is_compound: bool,
    /// What the part does, if it is a statement about a scheduled event.
    effect: Option<Effect>,
    /// How many columns each table's rows have, and since which transaction.
    widths: BTreeMap<[String; 2], (u64, Gtid)>,
    unchecked: BTreeSet<[String; 2]>,
    count: u64,
}

/// Brings a server on the base backup to the point.
pub fn run(
    archive: &Archive,
    point: &Point,
    scratch: &mut Scratch,
    progress: Progress<'_>,
) -> Result {
    crate::outside::adopt(&mut scratch.server, &scratch.directory)?;
    if point.count == 0 && point.states.is_empty() {
        return finish(point, scratch);
    }
    restore_events(point, scratch, None)?;
    let [position] = scratch.server.row("SELECT @@gtid_slave_pos")?;
    // The server then lists the first relay log, and writes to the second.
    scratch
        .server
        .query("CHANGE MASTER TO master_host = 'none', master_use_gtid = no")?;
    scratch.server.query("FLUSH RELAY LOGS")?;
    let mut replay = Replay {
        archive,
        states: &point.states,
        may_fail: BTreeSet::new(),
        replicated_changes: BTreeSet::new(),
        scratch,
        point,
        progress,
        part: None,
        opening: Vec::new(),
        is_skipping: false,
        is_compound: false,
        effect: None,
        widths: BTreeMap::new(),
        unchecked: BTreeSet::new(),
        count: 0,
    };
    let range = Log {
        after: point.base.last,
        last: point.last,
    };
    archive.read_transactions(
        point.base.timeline,
        range,
        &mut |transaction, format, event| replay.take(transaction, format, event),
        &mut |_| true,
    )?;
    replay.apply()?;
    replay.install_state(u64::MAX)?;
    if replay.count != point.count {
        return Err(Error::damaged("the logs have changed during the restore"));
    }
    scratch.server.query("RESET SLAVE ALL")?;
    scratch.server.query(&format!(
        "SET GLOBAL gtid_slave_pos = {}",
        literal(&position)
    ))?;
    finish(point, scratch)
}

/// Applies what Galera's servers record in tables, because their logs lack it.
fn finish(point: &Point, scratch: &mut Scratch) -> Result {
    routines::apply_recorded(&mut scratch.server.0)?;
    restore_events(point, scratch, Some(events::ENABLED))
}

/// A base backup of Galera is usually not the writer's, so its events get their recorded states.
fn restore_events(point: &Point, scratch: &mut Scratch, unrecorded: Option<&str>) -> Result {
    let database = &mut scratch.server.0;
    for event in events::list(database, LIMIT)?
        .iter()
        .filter(|it| point.is_of_galera && it.state == events::OF_REPLICA)
    {
        if let Some(state) = event.recorded(database, LIMIT)?.as_deref().or(unrecorded) {
            event.store(database, state, LIMIT)?;
        }
    }
    Ok(())
}

fn cannot_apply(gtid: Gtid, cause: &str) -> Error {
    let error = Error::new(
        ErrorKind::Damaged,
        format!("the transaction {gtid} cannot be applied: {cause}"),
    );
    Error { transaction: Some(gtid.number), ..error.help(format!("to restore without it, add --skip {gtid}; or choose an earlier point, or one after the next base backup")) }
}

impl Replay<'_> {
    fn take(&mut self, transaction: &Transaction, format: &[u8], event: &[u8]) -> Result {
        let (content, gtid) = (Content::of(format, event), transaction.gtid);
        if let Content::Begin { is_compound } = content {
            self.is_compound = is_compound;
        }
        match (&content, self.opening.is_empty()) {
            (Content::Begin { .. }, _) | (Content::Variable, false) => {
                self.opening.extend_from_slice(event);
                return Ok(());
            }
            (_, false) => self.begin(transaction, format, &content)?,
            (_, true) => {}
        }
        if self.is_skipping {
            return Ok(());
        }
        if let Content::Statement {
            text, has_failed, ..
        } = &content
            && let Some(text) = substitute(text, *has_failed)
        {
            return self.write(&binlog::with_statement(format, event, &text));
        }
        // For `CREATE … SELECT` the server writes the definition itself, in UTF-8, but labels it with the client's character set.
        if let Content::Statement { text, .. } = &content
            && !text.is_ascii()
            && self.is_compound
            && text.starts_with("CREATE")
        {
            return self.write(&binlog::as_utf8(format, event));
        }
        if let Content::Table(table, width) = content
            && self.widths.get(&table).is_none_or(|it| it.0 != width)
        {
            self.unchecked.insert(table.clone());
            self.widths.insert(table, (width, gtid));
        }
        self.write(event)
    }

    fn begin(&mut self, transaction: &Transaction, format: &[u8], first: &Content) -> Result {
        let (effect, is_about_accounts) = match first {
            Content::Statement { text, .. } => (events::effect(text), is_about_accounts(text)),
            _ => (None, false),
        };
        self.install_state(transaction.gtid.number)?;
        let is_full = self
            .part
            .as_ref()
            .is_some_and(|it| it.bytes >= PART_BYTES || it.format != format);
        if is_full
            || effect.or(self.effect).is_some()
            || transaction.is_ddl && !self.unchecked.is_empty()
        {
            self.apply()?;
        }
        let opening = std::mem::take(&mut self.opening);
        (self.count, self.effect, self.is_skipping) = (
            self.count + 1,
            effect,
            self.point.skipped.contains(&transaction.gtid),
        );
        if self.is_skipping {
            // The later copies would bring its effect back.
            self.states = if is_about_accounts { &[] } else { self.states };
            return Ok(());
        }
        if is_about_accounts && !self.states.is_empty() {
            self.may_fail.insert(transaction.gtid.number);
        }
        if self.point.is_of_galera && transaction.is_ddl && !self.is_compound {
            self.replicated_changes.insert(transaction.gtid.number);
        }
        if let Some(part) = &mut self.part {
            part.transactions.push((part.bytes, transaction.gtid));
        } else {
            let path = self.scratch.directory.join(RELAY_LOG);
            let file = BufWriter::with_capacity(
                1 << 16,
                File::create(&path).map_err(cannot("write", &path))?,
            );
            self.part = Some(Part {
                file,
                format: format.to_vec(),
                bytes: 0,
                transactions: vec![(0, transaction.gtid)],
            });
            self.write(&[MAGIC, format].concat())?;
        }
        self.write(&opening)
    }

    fn install_state(&mut self, before: u64) -> Result {
        let due;
        (due, self.states) = self
            .states
            .split_at(self.states.partition_point(|it| *it < before));
        let Some(number) = due.last() else {
            return Ok(());
        };
        self.apply()?;
        self.archive
            .get_json::<State>(&Name::State(self.point.base.timeline, *number))?
            .install(&mut self.scratch.server)
    }

    fn write(&mut self, bytes: &[u8]) -> Result {
        let part = self.part.as_mut().expect("a transaction has begun");
        part.bytes += bytes.len() as u64;
        if part.bytes > PART_BYTES {
            disk::require_room(&self.scratch.directory, 0)?;
        }
        part.file
            .write_all(bytes)
            .map_err(cannot("write to", &self.scratch.directory))
    }

    fn apply(&mut self) -> Result {
        let Some(mut part) = self.part.take() else {
            return Ok(());
        };
        part.file
            .flush()
            .map_err(cannot("write to", &self.scratch.directory))?;
        let before = self
            .effect
            .map(|_| events::list(&mut self.scratch.server.0, LIMIT))
            .transpose()?;
        let mut next = Some(MAGIC.len() as u64);
        while let Some(offset) = next
            && let Err(error) = self.apply_from(&part, offset)
        {
            let failed = error
                .transaction
                .filter(|it| self.may_fail.remove(it))
                .ok_or(error)?;
            next = part
                .transactions
                .iter()
                .find(|it| it.1.number > failed)
                .map(|it| it.0);
        }
        self.replicated_changes.clear();
        if let Some((effect, before)) = self.effect.zip(before) {
            self.correct_event(effect, &before)?;
        }
        self.check_widths()
    }

    /// Applies the part from an offset on. A transaction that needs an index gets one, and no other transaction sees it.
    fn apply_from(&mut self, part: &Part, mut start: u64) -> Result {
        while start < part.bytes
            && let Some(interruption) = self.run_thread(part, start..part.bytes, true)?
        {
            let Interruption {
                transaction,
                offset,
                mut tables,
            } = interruption;
            if offset == transaction.start {
                tables.retain(|table| table.add_index(&mut self.scratch.server));
                self.run_thread(part, transaction.clone(), false)?;
                for table in tables {
                    table.drop_index(&mut self.scratch.server)?;
                }
            }
            start = offset.max(transaction.end);
        }
        Ok(())
    }

    fn run_thread(
        &mut self,
        part: &Part,
        bytes: Range<u64>,
        may_interrupt: bool,
    ) -> Result<Option<Interruption>> {
        let (server, mut pause) = (&mut self.scratch.server, Duration::from_millis(1));
        let place = |offset| format!("relay_log_file = '{RELAY_LOG}', relay_log_pos = {offset}");
        server.query(&format!("CHANGE MASTER TO {}", place(bytes.start)))?;
        server.query(&match bytes.end < part.bytes {
            true => format!("START SLAVE SQL_THREAD UNTIL {}", place(bytes.end)),
            false => "START SLAVE SQL_THREAD".to_owned(),
        })?;
        let offset_in = |status: &BTreeMap<String, String>| match status.get("Relay_Log_File") {
            Some(file) if file != RELAY_LOG => part.bytes,
            _ => (status.get("Relay_Log_Pos")).map_or(0, |text| text.parse().unwrap_or(0)),
        };
        let (mut known_offset, mut checked_at) = (bytes.start, Instant::now());
        loop {
            std::thread::sleep(pause);
            pause = PAUSE_MAX.min(pause * 3 / 2);
            let status = server.0.record("SHOW SLAVE STATUS", LIMIT)?;
            let value = |name: &str| status.get(name).map_or("", String::as_str);
            let offset = offset_in(&status);
            if offset >= bytes.end {
                return server.query("STOP SLAVE").map(|_| None);
            }
            let index = part.transactions.partition_point(|it| it.0 <= offset) - 1;
            if value("Slave_SQL_Running") != "Yes" {
                // The other servers have ignored this error too. If the object matters, its rows fail, or the comparison does.
                let number = part.transactions[index].1.number;
                if value("Last_SQL_Errno")
                    .parse()
                    .is_ok_and(|number| IGNORED_BY_GALERA.contains(&number))
                    && self.replicated_changes.contains(&number)
                {
                    self.may_fail.insert(number);
                }
                // The rest is the statement, with its passwords.
                let cause = value("Last_SQL_Error")
                    .split("Default database")
                    .next()
                    .and_then(|it| it.split("Query:").next())
                    .unwrap_or_default();
                let cause = cause
                    .split("; the event's master")
                    .next()
                    .unwrap_or_default();
                return Err(cannot_apply(
                    part.transactions[index].1,
                    cause
                        .trim_end_matches([' ', '.'])
                        .trim_end_matches(" on query"),
                ));
            }
            if std::mem::replace(&mut known_offset, offset) != offset {
                checked_at = Instant::now();
            } else if may_interrupt
                && checked_at.elapsed() >= SEARCH_PATIENCE
                && value("Slave_SQL_Running_State").contains("find_row")
            {
                checked_at = Instant::now();
                let tables = keyless::in_use(server)?;
                if !tables.is_empty() {
                    server.query("STOP SLAVE")?;
                    let next = part.transactions.get(index + 1);
                    return Ok(Some(Interruption {
                        transaction: offset..next.map_or(part.bytes, |(start, _)| *start),
                        offset: offset_in(&server.0.record("SHOW SLAVE STATUS", LIMIT)?),
                        tables,
                    }));
                }
            }
            disk::require_room(&self.scratch.directory, 0)?;
            let done = self.count - (part.transactions.len() - index) as u64;
            (self.progress)(&format!(
                "replaying the logs: {done} of {} transactions",
                self.point.count
            ));
        }
    }

    /// A replica disables each event that a statement touches.
    fn correct_event(&mut self, effect: Effect, before: &[events::Event]) -> Result {
        let database = &mut self.scratch.server.0;
        let after = events::list(database, LIMIT)?;
        let state = match effect {
            Effect::Sets(state) => Some(state),
            Effect::Keeps => before
                .iter()
                .find(|it| !after.contains(it))
                .map(|it| it.state.as_str()),
        };
        match after
            .iter()
            .find(|it| !before.contains(it) && it.state == events::OF_REPLICA)
            .zip(state)
        {
            Some((event, state)) => Ok(event.store(database, state, LIMIT)?),
            None => Ok(()),
        }
    }

    /// A replica drops the values of columns that its table lacks. Versioning and long unique keys add hidden columns.
    fn check_widths(&mut self) -> Result {
        for table in std::mem::take(&mut self.unchecked) {
            let ((width, gtid), [database, name]) = (self.widths[&table], table);
            let own = format!(
                "WHERE table_schema = {} AND table_name = {}",
                literal(&database),
                literal(&name)
            );
            let [columns] = self.scratch.server.row(&format!(
                "SELECT (SELECT COUNT(*) FROM information_schema.columns {own}) \
                 + (SELECT 2 * COUNT(*) FROM information_schema.tables {own} AND table_type = 'SYSTEM VERSIONED') \
                 + (SELECT COUNT(DISTINCT index_name) FROM information_schema.statistics {own} AND index_type = 'HASH')"))?;
            if columns.parse().is_ok_and(|it| (1..width).contains(&it)) {
                return Err(cannot_apply(
                    gtid,
                    &format!(
                        "its rows have {width} columns and {} has {columns}, so a schema change was not logged",
                        qualified(&database, &name)
                    ),
                ));
            }
        }
        Ok(())
    }
}
