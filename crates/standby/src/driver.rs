//! The loop on the writer. It reads the record, makes the site match its role, and carries out the next step.

mod following;
mod requests;

use std::time::{Duration, Instant};

use quorate_backup::server::Server;
use quorate_backup::{disk, log, now_ms};
use quorate_mariadb::Database;

use crate::compare::Comparing;
use crate::decide::{Situation, Step};
use crate::follower::{self, Follower};
use crate::link::Report;
use crate::record::{Record, Role};
use crate::site::{Activity, Own, Site};
use crate::store::Stored;
use crate::{Error, Result, extras, seed, series};

const IDLE: Duration = Duration::from_millis(200);
/// The pause while clients wait, and that of a server that is not the writer.
const HURRIED: Duration = Duration::from_millis(20);
const AFTER_ERROR: Duration = Duration::from_secs(1);
/// How long clients get to finish before a planned switch.
const PATIENCE: Duration = Duration::from_secs(1);
/// The writes stop only once the standby is less than this behind.
const CLOSE_MS: i64 = 1000;
/// A switch that makes no progress for this long is undone.
const STALL_MAX: Duration = Duration::from_secs(30);

/// What a server keeps while it is the writer.
struct Driver {
    site: &'static Site,
    token: String,
    series: [u32; 2],
    follower: Option<Follower>,
    comparing: Option<Comparing>,
    /// When the next comparison may begin, and whether an operator has asked for it.
    compare_at: Instant,
    is_comparison_asked: bool,
    /// The standby's least lag in the present role, and when either last changed.
    progress: (i64, Instant),
}

/// What is known of the other site in one round.
struct Other {
    report: Option<Report>,
    is_heard: bool,
}

impl Other {
    fn lag_ms(&self) -> i64 {
        let progress = self.report.as_ref().and_then(|report| report.progress);
        progress
            .filter(|_| self.is_heard)
            .map_or(i64::MAX, |progress| now_ms() - progress.applied_ms)
    }
}

impl Site {
    /// Does the writer's work whenever this server is the writer.
    pub fn drive(&'static self) -> ! {
        loop {
            if let Some(token) = self.host.writer_token() {
                let now = Instant::now();
                Driver {
                    site: self,
                    token,
                    series: [0; 2],
                    follower: None,
                    comparing: None,
                    compare_at: now,
                    is_comparison_asked: false,
                    progress: (i64::MAX, now),
                }
                .run();
                self.state().own = None;
                self.note(Activity::Driving, Ok(()));
                self.notify();
            }
            std::thread::sleep(5 * HURRIED);
        }
    }
}

impl Driver {
    fn is_writer(&self) -> bool {
        self.site.host.writer_token().as_ref() == Some(&self.token)
    }

    /// Returns when the server is no longer the writer.
    fn run(mut self) {
        while self.is_writer() {
            let result = self.session();
            if result.is_err() {
                self.site.note(Activity::Driving, result);
                std::thread::sleep(AFTER_ERROR);
            }
        }
    }

    fn session(&mut self) -> Result {
        let (mut server, mut known) = (Server::connect(&self.site.config.database.socket)?, 0);
        server.query("SET wait_timeout = 31536000")?;
        self.series = series(&mut server.0)?;
        while self.is_writer() {
            let pause = self.round(&mut server)?;
            self.site.note(Activity::Driving, Ok(()));
            self.site.wait(&mut known, pause);
        }
        Ok(())
    }

    /// Returns the pause before the next round.
    fn round(&mut self, server: &mut Server) -> Result<Duration> {
        let Some(mut stored) =
            Stored::read(&mut server.0)?.filter(|stored| stored.admits(&self.token))
        else {
            (self.follower, self.comparing) = (None, None);
            self.site.state().own = None;
            return Ok(IDLE);
        };
        self.publish(&stored.record);
        let state = self.site.state();
        let other = Other {
            report: state.heard.as_ref().map(|heard| heard.report.clone()),
            is_heard: state.writer().is_some(),
        };
        drop(state);
        if stored.record.role == Role::Preparing && other.lag_ms() < self.progress.0 {
            self.progress = (other.lag_ms(), Instant::now());
        }

        let is_matched = self.match_role(&mut server.0, stored.record.role);
        let record = stored.record.clone();
        let step = self.situation(&record, &other).step();
        if let Some(request) = stored.request.take() {
            return self
                .answer(server, &mut stored, &request, &other)
                .map(|()| Duration::ZERO);
        }
        match step {
            // A site that cannot be closed can still give a switch up, or learn of a later primary.
            Step::Save(next) => self
                .save(&mut server.0, &mut stored, *next)
                .map(|()| Duration::ZERO),
            _ if !is_matched? => Ok(HURRIED),
            Step::Wait => Ok(if record.role.is_switching() {
                HURRIED
            } else {
                IDLE
            }),
            Step::Follow => self.follow(&mut server.0, &mut stored, &other),
            step => {
                let next = self.perform(server, &mut stored, step)?;
                self.save(&mut server.0, &mut stored, next)
                    .map(|()| Duration::ZERO)
            }
        }
    }

    fn situation<'a>(&self, own: &'a Record, other: &'a Other) -> Situation<'a> {
        Situation {
            name: &self.site.settings.name,
            own,
            other: other.report.as_ref().map(|report| &report.record),
            is_heard: other.is_heard,
            is_standby_stopped: other
                .report
                .as_ref()
                .is_some_and(|report| report.trouble.is_some()),
            is_standby_close: other.lag_ms() < CLOSE_MS,
            settled: self
                .follower
                .as_ref()
                .and_then(|follower| follower.spool().settled()),
            is_overdue: self.progress.1.elapsed() >= STALL_MAX,
        }
    }

    /// Opens or closes the site. Returns whether its address has followed.
    fn match_role(&mut self, database: &mut Database, role: Role) -> Result<bool> {
        if role != Role::Standby {
            (self.follower, self.comparing) = (None, None);
        }
        let host = &self.site.host;
        // The address's own drain lets clients finish, and for that they need the writer.
        if role == Role::Closing && !host.hold_address(false) {
            return Ok(false);
        }
        host.set_open(
            database,
            role.is_open(),
            if role == Role::Closing {
                PATIENCE
            } else {
                Duration::ZERO
            },
        )?;
        host.hold_address(role.is_open());
        Ok(true)
    }

    /// Lets the other site and the cluster see the record.
    fn publish(&mut self, record: &Record) {
        let mut state = self.site.state();
        let unchanged = state
            .own
            .take()
            .filter(|own| (own.record.role, &own.record.term) == (record.role, &record.term));
        let since_ms = unchanged.as_ref().map_or_else(now_ms, |own| own.since_ms);
        state.own = Some(Own {
            record: record.clone(),
            series: self.series,
            since_ms,
        });
        drop(state);
        if unchanged.is_none() {
            self.progress = (i64::MAX, Instant::now());
            self.site.notify();
        }
    }

    fn save(&mut self, database: &mut Database, stored: &mut Stored, record: Record) -> Result {
        let before = stored.record.role;
        stored.save(database, record)?;
        self.publish(&stored.record);
        let (other, role) = (&self.site.settings.other, stored.record.role);
        if role != before {
            log(format!(
                "Second site: this site {} (term {}).",
                role.description(),
                stored.record.term.number
            ));
        }
        let event = match (before, role) {
            (Role::Standby | Role::Deposed, Role::Primary) => {
                format!("this site has become the primary, in the place of {other}")
            }
            (_, Role::Primary) if before.is_switching() => {
                format!("the switch to {other} was undone")
            }
            (Role::Deposed | Role::Seeding, Role::Standby) => {
                format!("this site has become the standby of {other}")
            }
            _ => return Ok(()),
        };
        // Clients may be waiting, so they come first.
        let matched = self.match_role(database, role);
        self.site.host.announce(&event);
        matched.map(drop)
    }

    /// Does the work of a step, and returns the record after it.
    fn perform(&mut self, server: &mut Server, stored: &mut Stored, step: Step) -> Result<Record> {
        let own = stored.record.clone();
        // The commit comes after all that the site has applied or accepted, and is a transaction that the other site can name.
        let mut own_last = || {
            stored.save(&mut server.0, own.clone())?;
            let domain = server.logging()?.domain;
            server.last_number(domain)
        };
        Ok(match step {
            Step::Wait | Step::Follow => own.clone(),
            Step::Save(record) => *record,
            Step::Offer => own.with_role(Role::Offering { last: own_last()? }),
            Step::TakeOver(term) => {
                let applied_ms = self
                    .follower
                    .take()
                    .map_or(own.applied_ms, |follower| follower.spool().times().0);
                Record {
                    applied_ms,
                    ..own.promoted(term, own_last()?)
                }
            }
            Step::Seed => seed::receive(self.site, &own, &self.token)?,
            Step::Rejoin => {
                disk::remove_directory(&self.site.path(follower::SPOOL))?;
                let saved = extras::save(self.site, &own).map_err(|error| {
                    Error::failed(format!("cannot find the transactions that the primary lacks: {error}"))
                        .help("the site tries again; to follow without saving them, run `quorate database reseed` there")
                })?;
                if let Some((count, path)) = &saved {
                    self.site.host.announce(&format!(
                        "saved the transactions that {} lacks ({count}) in {}",
                        self.site.settings.other,
                        path.display()
                    ));
                }
                Record {
                    applied_ms: now_ms(),
                    ..own.with_role(if saved.is_some() {
                        Role::Seeding
                    } else {
                        Role::Standby
                    })
                }
            }
        })
    }
}
