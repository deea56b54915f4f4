//! Looks after this host's database server: Quorate's accounts, the scheduled events, altered routines, and the report of what it contains.
//!
//! The connection stays open. It keeps its privileges whatever happens to the accounts, so it can repair them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_client::switchover::cluster_of;
use quorate_core::api::database::DatabaseFindings;
use quorate_core::api::service::Record;
use quorate_core::base::level::Level;
use quorate_galera::contents::{Contents, some_of};
use quorate_galera::{Cluster, Role};
use quorate_mariadb::account::Account;
use quorate_mariadb::inventory::{self, ACCOUNTS, Inventory};
use quorate_mariadb::{Database, Result, SqlError, definers, events, routines, sample};
use quorate_probe::settings;
use quorate_status::events::Event;
use quorate_status::galera::roster::Roster;
use quorate_status::sections;

use crate::board::{Board, Found};
use crate::decide::changes::ChangedTables;
use crate::decide::divergence::Divergence;
use crate::{cluster, host};

pub const EVERY: Duration = Duration::from_secs(2);
/// The connection is not given up while the server is slow.
const LIMIT: Duration = Duration::from_secs(3600);
/// A change is reported after this time, by which the other servers have withdrawn their earlier reports.
const SETTLES_IN: Duration = Duration::from_secs(5);
/// For this long after a change, the report has a sample of the changed tables' rows.
const ROWS_COMPARED_FOR: Duration = Duration::from_secs(45);
/// Without a change the server is read this often, or as often as 1 % of the time allows.
const READ_EVERY: Duration = Duration::from_secs(60);
/// A lock or a load in progress causes a few refusals.
const REFUSALS_MAX: u32 = 15;
/// More databases share one checksum, which keeps the report small.
const SCHEMAS_MAX: usize = 100;
const SAMPLE_EVERY: Duration = Duration::from_secs(30);

pub struct Monitor {
    board: &'static Board,
    own: &'static settings::Database,
    database: Database,
    /// The inventory's version, and since when it is that.
    version: (u64, Instant),
    /// The version and the accounts that were last found intact.
    intact: Option<(u64, Vec<Account>)>,
    was_broken: bool,
    refusals: u32,
    contents: Contents,
    /// When the contents were read, and how long that took.
    read: (Instant, Duration),
    /// With the time of the next sample.
    writes: (quorate_galera::gcache::Writes, Instant),
    /// The last transaction that the server had received in the previous round.
    received: u64,
    changes: ChangedTables,
    divergence: Divergence,
    routines: routines::Follower,
    began: Instant,
}

impl Monitor {
    pub fn new(board: &'static Board, own: &'static settings::Database) -> Result<Self> {
        let now = Instant::now();
        Ok(Self {
            board,
            own,
            database: Database::own(&own.socket)?,
            version: (0, now),
            intact: None,
            was_broken: false,
            refusals: 0,
            contents: Contents::default(),
            read: (now, Duration::ZERO),
            writes: (Default::default(), now),
            received: 0,
            changes: ChangedTables::default(),
            divergence: Divergence::default(),
            routines: routines::Follower::default(),
            began: now,
        })
    }

    /// A server that does not answer is reported by its probe.
    pub fn check(&mut self) -> Found {
        match self.round() {
            Err(error @ SqlError::Refused(_)) if self.refusals >= REFUSALS_MAX => {
                return Err(error.to_string());
            }
            Err(SqlError::Refused(_)) => self.refusals += 1,
            _ => self.refusals = 0,
        }
        Ok(Vec::new())
    }

    fn round(&mut self) -> Result {
        let Some(view) = self
            .board
            .view()
            .filter(|it| it.local.has_quorum && it.is_configured(&self.own.resource))
        else {
            return Ok(());
        };
        self.database
            .query("SET lock_wait_timeout = 2, wait_timeout = 86400", LIMIT)?;
        let Some(roster) = Roster::named(&view.state, &self.own.resource) else {
            return self.keep_accounts().and_then(|()| self.sync_definitions());
        };
        let cluster = cluster_of(&roster, &view.state, &view.local);
        let Some(member) = cluster
            .member(&view.local.name)
            .filter(|it| it.is_serving())
        else {
            return Ok(());
        };
        if self.contents.term != member.record.term {
            self.contents = Contents {
                term: member.record.term,
                ..Contents::default()
            };
        }
        let role = || {
            roster
                .writer_resource(&view.state)
                .map_or(Role::Undecided, quorate_ocf::writer_role)
        };
        // A server that is paused lags behind, and one in maintenance is the operator's.
        let is_current = member.is_managed
            && member.health.impairment().is_none()
            && self.keeps_up().unwrap_or(false);
        let done = match is_current {
            true => self
                .keep_accounts()
                .and_then(|()| self.sync_definitions())
                .and_then(|()| self.keep_events(role()))
                .and_then(|()| self.routines.follow(&mut self.database))
                .and_then(|()| self.read_if_due())
                .and_then(|()| self.sample_rows())
                .and_then(|()| self.sample_writes()),
            false => Ok(()),
        };
        if !is_current || done.is_err() {
            self.withdraw();
        }
        self.publish(&view, &roster);
        if self.own.keeps_servers_equal && view.state.level >= Level::THIRD {
            self.request_copy_if_diverged(&view, &roster, &cluster);
        }
        done
    }

    fn publish(&self, view: &cluster::View, roster: &Roster) {
        let findings = DatabaseFindings {
            resource: roster.id.clone(),
            term: self.contents.term,
            samples: self.contents.samples.clone(),
            missing_definers: self.contents.missing_definers.clone(),
        };
        if view.own().and_then(|own| own.database.as_deref()) != Some(&findings) {
            cluster::record(self.board, view, Record::Database(findings));
        }
        let update = sections::CONTENTS.of(&roster.id).set(Some(&self.contents));
        if view.state.level >= Level::THIRD && !update.is_on(view.own()) {
            let _ = cluster::ask(
                self.board,
                &update.request(&view.local.name, view.state.level),
            );
        }
    }

    /// Whether the server has applied what it had received in the previous round.
    fn keeps_up(&mut self) -> Result<bool> {
        let query = "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_last_committed', 'wsrep_local_recv_queue')";
        let status = self.database.pairs(query, LIMIT)?;
        let [committed, queue] = ["wsrep_last_committed", "wsrep_local_recv_queue"].map(|name| {
            status
                .get(name)
                .and_then(|text| text.parse().ok())
                .unwrap_or(0)
        });
        Ok(committed >= std::mem::replace(&mut self.received, committed + queue))
    }

    fn request_copy_if_diverged(
        &mut self,
        view: &cluster::View,
        roster: &Roster,
        members: &Cluster,
    ) {
        if members.servers.iter().any(|server| !server.is_managed) {
            return self.divergence.suspend();
        }
        let all = roster.contents(&view.state, members);
        let writer = all
            .iter()
            .find(|(name, _)| members.writer.as_deref() == Some(name));
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        if let Some((writer, theirs)) = writer
            && self
                .divergence
                .needs_copy(now_ms, &self.contents, writer, theirs)
            && *writer != view.local.name
        {
            let update = sections::RECOPY
                .of(&roster.id)
                .set(Some(&self.contents.term));
            let _ = cluster::ask(
                self.board,
                &update.request(&view.local.name, view.state.level),
            );
        }
    }

    fn sample_rows(&mut self) -> Result {
        self.contents.samples.clear();
        if self.contents.schemas.is_none() || !self.own.keeps_servers_equal {
            return Ok(());
        }
        if self.version.1.elapsed() >= ROWS_COMPARED_FOR {
            self.changes.forget();
        }
        for table in self.changes.names() {
            match sample::of(&mut self.database, table) {
                Ok(sum) => drop(self.contents.samples.insert(table.clone(), sum)),
                // It is locked, or was dropped meanwhile.
                Err(SqlError::Refused(_)) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn sample_writes(&mut self) -> Result {
        if Instant::now() >= self.writes.1 {
            self.writes.1 = Instant::now() + SAMPLE_EVERY;
            let (status, options) = (
                self.database.pairs("SHOW GLOBAL STATUS", LIMIT)?,
                self.database
                    .query("SELECT @@wsrep_provider_options", LIMIT)?
                    .concat()
                    .concat(),
            );
            let [uptime_s, sent, received] =
                ["Uptime", "wsrep_replicated_bytes", "wsrep_received_bytes"]
                    .map(|name| status.get(name).and_then(|it| it.parse().ok()).unwrap_or(0));
            self.contents.gcache_minutes =
                self.writes
                    .0
                    .reach_minutes(uptime_s, sent + received, &options);
        }
        Ok(())
    }

    fn withdraw(&mut self) {
        self.contents.samples.clear();
        (
            self.contents.accounts,
            self.contents.schemas,
            self.version.1,
        ) = (None, None, Instant::now());
    }

    fn keep_accounts(&mut self) -> Result {
        let version = inventory::version(&mut self.database)?;
        if std::mem::replace(&mut self.version.0, version) != version {
            self.withdraw();
        }
        let of_users = self
            .own
            .users
            .iter()
            .cloned()
            .map(|(user, is_administrator)| Account {
                user,
                password: None,
                is_administrator,
            });
        let wanted = (
            version,
            Vec::from_iter(Account::own().into_iter().chain(of_users)),
        );
        if self.intact.as_ref() == Some(&wanted) {
            return Ok(());
        }
        let mut is_whole = true;
        for account in &wanted.1 {
            if account.is_intact(&mut self.database)? {
                continue;
            }
            is_whole = false;
            // It waits a round for a dump that is being loaded.
            if self.was_broken {
                account.repair(&mut self.database)?;
                if self
                    .intact
                    .as_ref()
                    .is_some_and(|it| it.1.contains(account))
                {
                    cluster::announce(self.board, Event::AccountRepaired, |host| {
                        format!(
                            "repaired the database account {} on {host}: it was missing or changed",
                            account.user
                        )
                    });
                }
            }
        }
        self.was_broken = !is_whole;
        if is_whole {
            self.intact = Some(wanted);
        }
        Ok(())
    }

    /// MariaDB does not synchronize all files of a definition. A table whose `.par` file is lost in a power cut cannot be opened.
    fn sync_definitions(&mut self) -> Result {
        const NEW_SMALL_FILES: &str = "-ignore_readdir_race -mindepth 2 -type f ! -name *.ibd ! -name *.frm -size -1024k -cmin -1 -exec sync {} +";
        if self.version.1.elapsed() < SETTLES_IN {
            let directory = self
                .database
                .query("SELECT @@datadir", LIMIT)?
                .concat()
                .concat();
            if let Err(error) = host::output(
                ["find", &directory]
                    .into_iter()
                    .chain(NEW_SMALL_FILES.split(' ')),
            ) {
                eprintln!("Cannot synchronize the new definitions: {error}.");
            }
        }
        Ok(())
    }

    fn keep_events(&mut self, role: Role) -> Result {
        // On a standby's writer, the follower looks after them.
        if matches!(role, Role::Writer | Role::Reader) {
            let unknown = events::follow(&mut self.database, role == Role::Writer, LIMIT)?;
            self.contents.idle_events =
                some_of(unknown).filter(|_| self.version.1.elapsed() >= SETTLES_IN);
        }
        Ok(())
    }

    fn read_if_due(&mut self) -> Result {
        let ((read_at, took), began, is_settled) = (
            self.read,
            Instant::now(),
            self.version.1.elapsed() >= SETTLES_IN,
        );
        // Tables of other engines are named at once, and the checksums when they have settled.
        let is_outdated =
            read_at < self.version.1 || is_settled && self.contents.accounts.is_none();
        let period = if is_outdated
            || self.contents.unreplicated.is_some()
            || self.contents.unreadable.is_some()
        {
            took * 10
        } else {
            READ_EVERY.max(took * 100)
        };
        if read_at.elapsed() < period {
            return Ok(());
        }
        let (database, contents) = (&mut self.database, &mut self.contents);
        let inventory = Inventory::read(database)?;
        let comparable = (inventory.tables.iter()).filter(|it| it.has_key && it.engine == "INNODB");
        (self.changes).note(BTreeMap::from_iter(
            comparable.map(|table| (table.name.clone(), table.definition)),
        ));
        let (unreplicated, mut with_rows) = (inventory.unreplicated(database)?, Vec::new());
        for table in &unreplicated {
            let is_empty = database
                .query(&format!("SELECT 1 FROM {} LIMIT 1", table.name), LIMIT)
                .is_ok_and(|it| it.is_empty());
            with_rows.extend((!is_empty).then_some(&table.name));
        }
        let version = database.query("SELECT @@version", LIMIT)?.concat().concat();
        contents.version = format!("{version}, checksums {}", inventory::REVISION);
        contents.unreplicated = some_of(
            unreplicated
                .iter()
                .map(|it| format!("{} ({})", it.name, it.engine)),
        );
        contents.missing_definers = some_of(definers::descriptions(&definers::missing(database)?));
        contents.with_own_rows = some_of(with_rows);
        contents.without_key = some_of(
            inventory
                .tables
                .iter()
                .filter(|it| !it.has_key)
                .map(|it| &it.name),
        );
        if is_settled && inventory::version(database)? == self.version.0 {
            let mut sums = BTreeMap::from_iter(
                inventory
                    .groups
                    .iter()
                    .map(|(name, it)| (name.clone(), it.values().fold(0, |sum, it| sum ^ it))),
            );
            contents.accounts = Some(sums.remove(ACCOUNTS).unwrap_or(0));
            if sums.len() > SCHEMAS_MAX {
                sums = [(
                    "some databases".to_owned(),
                    sums.values().fold(0, |sum, it| sum ^ it),
                )]
                .into();
            }
            contents.schemas = Some(sums);
            contents.tables = inventory.tables.len();
            contents.unreadable = some_of(&inventory.unreadable);
        }
        self.read = (Instant::now(), began.elapsed());
        Ok(())
    }
}
