//! Has the cluster stop the database, and start it again on this host's restored files.
//!
//! Location constraints hold the resources while the files are replaced. If the command is interrupted they stay, so no server starts
//! on either the old or the new data until an operator decides.

use std::time::{Duration, Instant};

use quorate_backup::config::Config;
use quorate_backup::server::Server;
use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_galera::{Data, Member};
use quorate_status::backup::{ARCHIVE_RESOURCE, JOBS_RESOURCE, backup_outcome};
use quorate_status::galera::roster::{Roster, is_managed_on, standing};

use super::holds::{Holds, has_stopped};
use crate::cli::ticker::Ticker;

/// The beginning of the constraints' IDs.
const HOLD: &str = "database-restore";
/// How long the backup services get to start after the database. An operator may have stopped them.
const SERVICES_START: Duration = Duration::from_secs(30);

/// The database, as the cluster runs it.
pub struct Database<'a> {
    config: &'a Config,
    context: &'a Context,
    node: String,
    holds: Holds<'a>,
}

fn refused(reason: impl Into<String>, help: impl Into<String>) -> Error {
    Error::new(ErrorCode::Refused, reason, help)
}

impl<'a> Database<'a> {
    /// Fails unless the data can be replaced from this host.
    pub fn inspect(config: &'a Config, context: &'a Context) -> Result<Self> {
        let (state, local) = connection::fetch(context)?;
        let (resource, node) = (&config.database.resource, local.name.clone());
        if !local.has_quorum {
            let help =
                "`quorate status` shows how to restore quorum; --into works without a cluster";
            return Err(Error::new(
                ErrorCode::NoQuorum,
                "a restore in place requires quorum",
                help,
            ));
        }
        let galera = Roster::named(&state, resource);
        let hosts = galera
            .as_ref()
            .map_or_else(|| vec![node.clone()], |it| it.servers.clone());
        let standing = standing(&state, &local);
        if let Some(host) = hosts
            .iter()
            .find(|host| !is_managed_on(&standing, resource, host))
        {
            return Err(refused(
                format!("{resource} is in maintenance on {host}"),
                "end the maintenance, so that the cluster can stop it",
            ));
        }
        let database = Self {
            config,
            context,
            node,
            holds: Holds {
                context,
                prefix: HOLD,
                galera,
            },
        };
        // Only the server of an unfinished restore is not held by this constraint.
        let held = state
            .document
            .text
            .lines()
            .find(|it| it.starts_with(&format!("location {HOLD}-others ")));
        if held.is_some_and(|line| line.split(' ').any(|word| word == database.node)) {
            let help = "run the restore again on the server that the constraint database-restore-others does not name";
            return Err(refused(
                "a restore on another server has not finished",
                help,
            ));
        }
        let Some(cluster) = database.holds.cluster()? else {
            database.require_mounted()?;
            return Ok(database);
        };
        let node = &database.node;
        let own = cluster
            .servers
            .iter()
            .find(|it| it.name == *node && !it.is_standby);
        let Some(own) = own else {
            return Err(refused(
                format!("{node} is in standby, or is not a Galera server"),
                "run the restore on another server",
            ));
        };
        if cluster.is_disabled {
            return Err(refused(
                format!("{resource} is configured to be stopped"),
                format!("run `quorate start {resource}` first"),
            ));
        }
        match cluster.servers.iter().find(|it| it.is_serving()) {
            Some(other) if !own.is_serving() => Err(database.lacks_present_data(other)),
            _ => Ok(database),
        }
    }

    fn lacks_present_data(&self, other: &Member) -> Error {
        let (node, other) = (&self.node, &other.name);
        refused(
            format!(
                "{other} has newer data than {node}, and only the data of {node} would be kept aside"
            ),
            format!("run the restore on {other}"),
        )
    }

    fn require_mounted(&self) -> Result<()> {
        let data = &self.config.database.directory;
        match data.is_dir() {
            true => Ok(()),
            false => Err(refused(
                format!("{} does not exist on {}", data.display(), self.node),
                "run the restore on the server that has mounted the shared disks",
            )),
        }
    }

    /// What a restore does to the site.
    pub fn effects(&self) -> &'static str {
        match self.holds.galera {
            Some(_) => {
                "Clients are not served while the database restarts. The other servers' data is replaced by a state transfer."
            }
            None => "Clients are not served while the database restarts.",
        }
    }

    /// Calls `install` while no server runs.
    pub fn replace<T>(&self, install: impl FnOnce() -> Result<T>) -> Result<T> {
        // The restore may have taken long.
        Self::inspect(self.config, self.context)?;
        let (ticker, is_repeated) = (
            Ticker::start("stopping the database"),
            self.holds.is_held("others")?,
        );
        let stopped = match &self.holds.galera {
            Some(roster) => self
                .stop_galera(roster, &ticker)
                .and_then(|()| self.require_newest(is_repeated)),
            None => self.stop_single(&ticker),
        };
        if let Err(mut error) = stopped.and_then(|()| self.require_no_server()) {
            error.reason += match !is_repeated && self.release_all().is_ok() {
                true => "; the data was not changed",
                false => {
                    "; the data was not changed, but the database stays stopped until you run the restore again"
                }
            };
            return Err(error);
        }
        ticker.stage("replacing the files");
        let started = install().and_then(|installed| {
            match &self.holds.galera {
                Some(roster) => self.start_galera(roster, &ticker)?,
                None => self.start_single(&ticker)?,
            }
            Ok(installed)
        });
        started.map_err(|mut error| {
            let data = self.config.database.directory.display();
            error.help = format!("the former data is in {data}.before-restore.*; correct the cause that `quorate status` shows, and run the restore again");
            error
        })
    }

    /// Returns whether the cluster has stored a base backup in a timeline after `ended`.
    ///
    /// Until then, new transactions cannot be restored. That backup also runs on the writer, where its lock makes Galera refuse schema changes.
    pub fn wait_for_backup(&self, ended: u32) -> bool {
        let (ticker, began) = (Ticker::start("taking a base backup"), Instant::now());
        let outcome = std::cell::Cell::new(None);
        let waited = self
            .holds
            .wait(&ticker, "the new base backup is stored", |state, _| {
                let is_stopped = |id| state.holders_of(id).next().is_none();
                outcome.set(backup_outcome(state, ended));
                match outcome.get() {
                    Some(true) => true,
                    // The first attempt fails if it comes before the archiver's start.
                    _ if began.elapsed() < SERVICES_START => false,
                    Some(false) => true,
                    None => is_stopped(JOBS_RESOURCE) || is_stopped(ARCHIVE_RESOURCE),
                }
            });
        waited.is_ok() && outcome.get() == Some(true)
    }

    fn require_no_server(&self) -> Result<()> {
        match std::os::unix::net::UnixStream::connect(&self.config.database.socket) {
            Ok(_) => Err(refused(
                "a database server runs outside the cluster on this host",
                "stop it",
            )),
            Err(_) => Ok(()),
        }
    }

    fn stop_single(&self, ticker: &Ticker) -> Result<()> {
        self.holds
            .quorate(&["stop", &self.config.database.resource], "")?;
        self.holds
            .wait(ticker, "the database has stopped", |state, _| {
                state
                    .holders_of(&self.config.database.resource)
                    .next()
                    .is_none()
            })?;
        self.require_mounted()
    }

    fn start_single(&self, ticker: &Ticker) -> Result<()> {
        self.release_all()?;
        self.holds.wait(ticker, "the database answers", |_, _| {
            Server::connect(&self.config.database.socket).is_ok()
        })
    }

    fn release_all(&self) -> Result<()> {
        match self.holds.galera {
            Some(_) => self.holds.release(&["writer", "others", "own"]),
            None => self
                .holds
                .quorate(&["start", &self.config.database.resource], ""),
        }
    }

    /// The writer stops first and this server last, so this server's files have every transaction.
    fn stop_galera(&self, roster: &Roster, ticker: &Ticker) -> Result<()> {
        let (node, (state, _)) = (&self.node, connection::fetch(self.context)?);
        if let Some(writer) = roster.writer_resource(&state) {
            self.holds.hold("writer", writer, "defined #uname")?;
            self.holds
                .wait(ticker, "the writer has stopped", |state, _| {
                    state.holders_of(writer).next().is_none()
                })?;
        }
        self.holds.stop_others(roster, node, ticker)?;
        self.holds.hold(
            "own",
            &format!("cl-{}", roster.id),
            &format!("#uname eq {node}"),
        )?;
        self.holds
            .wait(ticker, "this server has stopped", |state, cluster| {
                cluster
                    .servers
                    .iter()
                    .all(|it| has_stopped(state, roster, it))
                    && state.holders_of(ARCHIVE_RESOURCE).next().is_none()
            })
    }

    /// In a repeated restore, the first attempt has checked this, and may have moved the files.
    fn require_newest(&self, is_repeated: bool) -> Result<()> {
        let cluster = self.holds.cluster()?.unwrap_or_default();
        let seqnos = cluster.election().data.into_iter().map(|data| match data {
            Data::At(seqno) => Some(seqno),
            _ => None,
        });
        let all = Vec::from_iter(cluster.servers.iter().zip(seqnos));
        let own = all
            .iter()
            .find(|(it, _)| it.name == self.node)
            .and_then(|(_, seqno)| *seqno);
        match all.iter().find(|(_, seqno)| *seqno > own) {
            Some((other, _)) if !is_repeated => Err(self.lacks_present_data(other)),
            _ => Ok(()),
        }
    }

    /// The restored files have no Galera state. This server is told to bootstrap from them, which gives the cluster a new state UUID.
    /// The others' files are then foreign, and are replaced.
    fn start_galera(&self, roster: &Roster, ticker: &Ticker) -> Result<()> {
        let before = self.holds.cluster()?.unwrap_or_default().history();
        Client::connect(self.context)?.ask(&Request::Attribute {
            node: self.node.as_str().into(),
            name: roster.accept_loss_attribute(),
            access: Access::Set(before.epoch.to_string()),
            lifetime: Lifetime::Forever,
            who: who(),
        })?;
        self.holds.release(&["own"])?;
        self.holds
            .wait(ticker, "this server has bootstrapped", |_, cluster| {
                cluster.history().epoch > before.epoch
                    && cluster.member(&self.node).is_some_and(Member::is_serving)
            })?;
        if self.holds.cluster()?.unwrap_or_default().history().uuid == before.uuid {
            return Err(refused(
                "the restored server has kept the former state UUID, so the others could join with their old data",
                "",
            ));
        }
        self.release_all()?;
        self.holds
            .wait(ticker, "a server is the writer", |_, cluster| {
                cluster.writer.is_some() || !cluster.needs_writer
            })
    }
}
