//! What the threads on one server share, and the threads that hear the other site.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use quorate_backup::channel::Channel;
use quorate_backup::config::{self, Config};
use quorate_backup::{cannot, now_ms};
use quorate_core::api::pair::{PairComparison, PairProgress, PairReport, PairRole, PairTrouble};
use quorate_probe::settings::OtherSite;

use crate::link::{self, Call, Progress, Question, Reply, Report};
use crate::record::{Record, Role, Trouble};
use crate::spool::Spool;
use crate::{Error, Host, LONG, Result};

/// A server sends a report at least this often.
pub(crate) const REPORT_EVERY: Duration = Duration::from_millis(250);
/// A server that sends none for this long counts as lost.
const SILENCE_MAX: Duration = Duration::from_secs(3);
const CONNECT_AGAIN: Duration = Duration::from_millis(500);
/// A failover of either site causes errors for a shorter time than this.
const TROUBLE_SHOWN_AFTER: Duration = Duration::from_secs(10);

/// This site, on one of its database servers.
pub struct Site {
    pub(crate) settings: OtherSite,
    pub(crate) config: Config,
    pub(crate) socket: String,
    pub(crate) host: Box<dyn Host>,
    pub(crate) channel: Channel,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
pub(crate) struct State {
    /// Only the writer has it.
    pub own: Option<Own>,
    /// The latest report of the other site's writer.
    pub heard: Option<Heard>,
    /// The other site's servers that answer, each with whether it is the writer.
    pub servers: BTreeMap<SocketAddr, bool>,
    /// Why the last one was lost.
    link_error: Option<String>,
    calls: Vec<(SocketAddr, Weak<TcpStream>)>,
    pub spool: Option<Arc<Spool>>,
    /// By activity: its error, and since when it fails.
    troubles: BTreeMap<Activity, (Trouble, Instant)>,
    /// It rises with each change that a thread may wait for.
    changes: u64,
}

/// What can fail on the writer. The first one that does is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    Driving,
    Receiving,
}

pub(crate) struct Own {
    pub record: Record,
    pub series: [u32; 2],
    /// When this server became the writer, or the site got its present role.
    pub since_ms: i64,
}

#[derive(Clone)]
pub(crate) struct Heard {
    pub report: Report,
    /// When it arrived, on this host's clock.
    pub at_ms: i64,
}

impl State {
    /// The other site's writer, if it answers.
    pub fn writer(&self) -> Option<SocketAddr> {
        self.servers
            .iter()
            .find_map(|(address, is_writer)| is_writer.then_some(*address))
    }
}

impl Site {
    /// Reads the settings of the backups. Nothing is contacted yet.
    pub fn new(settings: &OtherSite, host: Box<dyn Host>) -> Result<Self> {
        let config: Config = config::read(&settings.backups)?;
        std::fs::create_dir_all(&config.work_directory)
            .map_err(cannot("create", &config.work_directory))?;
        Ok(Self {
            channel: Channel::new(link::NAME, settings.secret.as_bytes())?,
            socket: config.database.socket.to_string_lossy().into_owned(),
            settings: settings.clone(),
            config,
            host,
            state: Mutex::default(),
            changed: Condvar::new(),
        })
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A directory or file among those of the backups.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.config.work_directory.join(name)
    }

    /// Wakes the threads that wait for a change.
    pub(crate) fn notify(&self) {
        self.state().changes += 1;
        self.changed.notify_all();
    }

    /// Waits for a change after the one that `known` counts, but not beyond `limit`.
    pub(crate) fn wait(&self, known: &mut u64, limit: Duration) {
        let waited = self
            .changed
            .wait_timeout_while(self.state(), limit, |state| state.changes == *known);
        *known = waited.unwrap_or_else(PoisonError::into_inner).0.changes;
    }

    /// Notes the result of an activity, and logs a new error.
    pub(crate) fn note(&self, activity: Activity, result: Result) {
        let mut state = self.state();
        let before = state.troubles.remove(&activity);
        if let Err(error) = result {
            if before
                .as_ref()
                .is_none_or(|(trouble, _)| trouble.message != error.message)
            {
                quorate_backup::log(format!("Second site: {error}."));
            }
            let since = before.map_or_else(Instant::now, |(_, since)| since);
            state.troubles.insert(activity, (error.into(), since));
        }
    }

    /// Asks one of the other site's servers. The call ends if that server is lost.
    pub(crate) fn call(&self, address: Option<SocketAddr>, question: &Question) -> Result<Call> {
        let address = address.ok_or_else(|| {
            Error::failed(format!("the site {} does not answer", self.settings.other))
        })?;
        let mut call = self.connect(address, LONG)?;
        let mut state = self.state();
        if !state.servers.contains_key(&address) {
            link::hang_up(call.hook());
        }
        state.calls.retain(|(_, hook)| hook.strong_count() > 0);
        state.calls.push((address, Arc::downgrade(call.hook())));
        drop(state);
        call.ask(question).map(|()| call)
    }

    fn connect(&self, address: SocketAddr, limit: Duration) -> Result<Call> {
        let stream = self.channel.connect(address, limit);
        Call::new(
            address,
            stream.map_err(|error| link::broken(address, &error))?,
        )
    }

    /// Hears one of the other site's servers, for ever.
    pub fn watch(&self, address: SocketAddr) -> ! {
        loop {
            let Err(error) = self.hear(address);
            let mut state = self.state();
            state.servers.remove(&address);
            state.link_error = Some(error.message);
            let lost = state.calls.iter().filter(|(to, _)| *to == address);
            lost.filter_map(|(_, hook)| hook.upgrade())
                .for_each(|hook| link::hang_up(&hook));
            drop(state);
            std::thread::sleep(CONNECT_AGAIN);
        }
    }

    fn hear(&self, address: SocketAddr) -> Result<std::convert::Infallible> {
        let mut call = self.connect(address, SILENCE_MAX)?;
        call.ask(&Question::Watch)?;
        loop {
            let Reply::Report(report) = call.reply()? else {
                return Err(link::unexpected());
            };
            if let Some(report) = report
                .as_ref()
                .filter(|report| report.site != self.settings.other)
            {
                return Err(Error::failed(format!(
                    "{address} belongs to the site {}",
                    report.site
                )));
            }
            let mut state = self.state();
            state.servers.insert(address, report.is_some());
            if let Some(report) = report {
                let standing = |report: &Report| (report.record.term.clone(), report.record.role);
                let is_new = state
                    .heard
                    .as_ref()
                    .is_none_or(|heard| standing(&heard.report) != standing(&report));
                state.heard = Some(Heard {
                    report: *report,
                    at_ms: now_ms(),
                });
                drop(state);
                if is_new {
                    self.notify();
                }
            }
        }
    }

    /// What the other site is told. `None` unless this server is the writer.
    pub(crate) fn report(&self) -> Option<Report> {
        self.host.writer_token()?;
        let state = self.state();
        let Own { record, series, .. } = state.own.as_ref()?;
        let progress = |spool: &Arc<Spool>| {
            let (applied_ms, received_ms) = spool.times();
            Progress {
                applied_ms,
                received_ms,
                delay_s: self.settings.delay_s,
            }
        };
        let mut lasting = state
            .troubles
            .values()
            .filter(|(_, since)| since.elapsed() >= TROUBLE_SHOWN_AFTER);
        Some(Report {
            site: self.settings.name.clone(),
            record: record.clone(),
            series: *series,
            now_ms: now_ms(),
            progress: state.spool.as_ref().map(progress),
            trouble: lasting.next().map(|(trouble, _)| trouble.clone()),
        })
    }

    /// What this site's cluster is told. `None` unless this server is the writer.
    pub fn status(&self) -> Option<PairReport> {
        let own = self.report()?;
        let state = self.state();
        let (heard, is_heard) = (state.heard.as_ref(), state.writer().is_some());
        let other = heard.map(|heard| &heard.report);
        let is_source = own.record.role.is_source();
        let standby = if is_source { other } else { Some(&own) };
        // The times are on the primary's clock.
        let offset_ms = heard
            .filter(|_| !is_source)
            .map_or(0, |heard| heard.at_ms - heard.report.now_ms);
        let progress = |progress: Progress| PairProgress {
            applied_ms: progress.applied_ms + offset_ms,
            received_ms: progress.received_ms + offset_ms,
            delay_s: progress.delay_s,
        };
        let trouble = |report: &Report| {
            let Trouble { message, help } = report.trouble.clone()?;
            Some(PairTrouble {
                site: report.site.clone(),
                message,
                help,
            })
        };
        let role = |report: &Report| match report.record.role {
            Role::Primary | Role::Preparing => PairRole::Primary,
            Role::Closing | Role::Offering { .. } | Role::Withdrawing => PairRole::Switching,
            Role::Deposed | Role::Seeding => PairRole::Seeding,
            Role::Standby => PairRole::Standby,
        };
        let since_ms = state.own.as_ref()?.since_ms;
        Some(PairReport {
            other: self.settings.other.clone(),
            role: role(&own),
            other_role: other.filter(|_| is_heard).map(role),
            is_other_database: other.is_some_and(|other| {
                other.record.database.is_some()
                    && own.record.database.is_some()
                    && other.record.database != own.record.database
            }),
            since_ms,
            measured_ms: own.now_ms,
            heard_ms: heard.map_or(since_ms, |heard| heard.at_ms),
            link_error: state
                .link_error
                .clone()
                .filter(|_| state.servers.is_empty()),
            progress: standby.and_then(|report| report.progress).map(progress),
            trouble: trouble(&own)
                .or_else(|| other.and_then(trouble))
                .filter(|_| is_heard),
            comparison: standby
                .and_then(|report| report.record.comparison.clone())
                .map(|comparison| PairComparison {
                    at_ms: comparison.at_ms,
                    tables: comparison.tables,
                    differences: comparison.differences,
                }),
            compare_every_s: self.settings.compare_every_s,
        })
    }
}
