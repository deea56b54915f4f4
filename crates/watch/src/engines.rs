//! On the writer, converts each new table of MyISAM, Aria or MEMORY to InnoDB.
//!
//! The server refuses writes to such a table, so that the servers cannot differ. An installer may write to it soon, so the data
//! directory is polled often, which costs the server nothing.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use quorate_galera::Role;
use quorate_mariadb::engines::{self, Table};
use quorate_mariadb::{Database, Result, SqlError};
use quorate_probe::settings;
use quorate_status::events::Event;
use quorate_status::galera::roster::Roster;

use crate::board::Board;
use crate::cluster;
use crate::decide::conversion::{Conversions, Method};

const POLL_EVERY: Duration = Duration::from_millis(50);
/// The pause while another server is the writer, and after an error.
const IDLE: Duration = Duration::from_secs(1);
const LIMIT: Duration = Duration::from_secs(3600);
/// An installer can create hundreds of such tables. The history gets one entry in this time.
const ANNOUNCE_EVERY: Duration = Duration::from_secs(60);

struct Converter<'b> {
    board: &'b Board,
    own: &'b settings::Database,
    server: Database,
    data_directory: PathBuf,
    began: Instant,
    announced_at: Option<Instant>,
    /// The server's last transactions outside Galera's domain. Empty without a binary log.
    local_position: Option<String>,
    conversions: Conversions,
}

/// A server that does not answer is reported by its probe, and a table that stays unconverted by the report of the contents.
pub fn run(board: &Board, own: &settings::Database) -> ! {
    loop {
        if is_writer(board, own) {
            let _ = Converter::new(board, own).and_then(|mut converter| converter.follow());
        }
        std::thread::sleep(IDLE);
    }
}

fn is_writer(board: &Board, own: &settings::Database) -> bool {
    let role = board.view().and_then(|view| {
        let roster = Roster::named(&view.state, &own.resource)?;
        let resource = roster.writer_resource(&view.state)?;
        Some(quorate_ocf::writer_role(resource))
    });
    role == Some(Role::Writer)
}

/// When each database's directory last got or lost a file.
fn directory_times(data_directory: &Path) -> Vec<SystemTime> {
    let entries = std::fs::read_dir(data_directory).into_iter().flatten();
    let directories =
        (entries.flatten()).filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_file()));
    Vec::from_iter(directories.filter_map(|entry| entry.path().metadata().ok()?.modified().ok()))
}

impl<'b> Converter<'b> {
    fn new(board: &'b Board, own: &'b settings::Database) -> Result<Self> {
        let mut server = Database::own(&own.socket)?;
        let data_directory = server.query("SELECT @@datadir", LIMIT)?.concat().concat();
        Ok(Self {
            board,
            own,
            server,
            data_directory: data_directory.into(),
            began: Instant::now(),
            announced_at: None,
            local_position: None,
            conversions: Conversions::default(),
        })
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Returns when the server is no longer the writer.
    fn follow(&mut self) -> Result {
        let (mut known_times, mut checked_at) = (Vec::new(), Instant::now());
        loop {
            let (times, began) = (directory_times(&self.data_directory), Instant::now());
            let has_work = times != known_times || self.conversions.due(self.now_ms()).is_some();
            if has_work || checked_at.elapsed() >= IDLE {
                if !is_writer(self.board, self.own) {
                    return Ok(());
                }
                checked_at = began;
            }
            // A client's schema change can interrupt the search, which is then repeated.
            if has_work && self.search().is_ok() {
                // Two schema changes at once can deadlock the server, so a client's series of them goes first.
                let is_quiet = known_times == directory_times(&self.data_directory);
                known_times = times;
                let searched_in = began.elapsed();
                if is_quiet && let Some((table, method)) = self.conversions.due(self.now_ms()) {
                    self.convert(&table, method);
                }
                // With many tables, searching takes at most a quarter of the time.
                std::thread::sleep(searched_in * 3);
            } else if has_work {
                self.server.query("DO 1", LIMIT)?;
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    fn search(&mut self) -> Result {
        let tables = engines::list(&mut self.server)?;
        // After the list, so that it covers each table's creation.
        let query = "SELECT @@log_bin, @@wsrep_gtid_domain_id, @@gtid_binlog_pos";
        let rows = self.server.rows(query, LIMIT)?;
        let [has_log, domain, positions] = rows.into_iter().next().unwrap_or_default();
        let is_local = |position: &&str| position.split('-').next() != Some(&domain);
        let position = String::from_iter(positions.split(',').filter(is_local));
        let mut may_differ = self.local_position.as_ref() != Some(&position);
        for table in tables.iter().filter(|_| !quorate_galera::is_on(&has_log)) {
            may_differ |= !table.is_empty(&mut self.server)?;
        }
        self.local_position = Some(position);
        self.conversions.note(self.now_ms(), tables, may_differ);
        Ok(())
    }

    fn convert(&mut self, table: &Table, method: Method) {
        let name = table.qualified();
        let converted = match method {
            Method::Alter => table.alter(&mut self.server),
            Method::Copy => self.copy(table),
        };
        if let Err(error) = converted {
            eprintln!("Cannot convert {name} to InnoDB: {error}.");
            return self.conversions.failed(self.now_ms(), table);
        }
        self.conversions.converted(table);
        eprintln!("Converted {name} to InnoDB.");
        if (self.announced_at).is_none_or(|at| at.elapsed() >= ANNOUNCE_EVERY) {
            self.announced_at = Some(Instant::now());
            cluster::announce(self.board, Event::TableConverted, |_| {
                format!("converted {name} to InnoDB, because Galera replicates no other engine")
            });
        }
    }

    fn copy(&mut self, table: &Table) -> Result {
        if table.can_be_copied(&mut self.server)? {
            table.replace_with_copy(&self.own.socket)
        } else {
            let reason =
                "it is large, or has triggers or a history, and may differ between the servers";
            Err(SqlError::declined(reason))
        }
    }
}
