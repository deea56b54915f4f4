//! Has the cluster stop the database, and start it again on this host's restored files.
//!
//! Location constraints hold the resources while the files are replaced. If the command is interrupted they stay, so no server starts
//! on either the old or the new data until an operator decides.

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_backup::config::Config;
use quorate_backup::server::Server;
use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Data, Member, Phase};
use quorate_status::galera::roster::{Roster, is_managed_on, standing};

use crate::cli::ticker::Ticker;

/// The beginning of the constraints' IDs.
const HOLD: &str = "database-restore";
/// How long the cluster gets for one stop or start. It is above the resources' own timeouts.
const PATIENCE: Duration = Duration::from_secs(900);
/// The archiver reads the server's log twice a second.
const ARCHIVE_PAUSE: Duration = Duration::from_millis(1500);

/// The database, as the cluster runs it.
pub struct Database<'a> {
    config: &'a Config,
    context: &'a Context,
    node: String,
    /// `None` for a single server on shared disks.
    galera: Option<Roster>,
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
            galera,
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
        let Some(cluster) = database.cluster()? else {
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
        match self.galera {
            Some(_) => {
                "Clients are not served while the database restarts. The other servers' data is replaced by a state transfer."
            }
            None => "Clients are not served while the database restarts.",
        }
    }

    fn cluster(&self) -> Result<Option<Cluster>> {
        let (state, local) = connection::fetch(self.context)?;
        let cluster = |it: &Roster| it.cluster(&state, &standing(&state, &local), local.has_quorum);
        Ok(self.galera.as_ref().map(cluster))
    }

    /// Runs a verb of this program.
    fn quorate(&self, words: &[&str], input: &str) -> Result<()> {
        let run = || {
            let mut command = Command::new(std::env::current_exe()?);
            command
                .arg("--socket")
                .arg(&self.context.socket)
                .arg("--yes")
                .args(words);
            let mut child = command
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::piped())
                .spawn()?;
            child
                .stdin
                .take()
                .map(|mut it| it.write_all(input.as_bytes()))
                .transpose()?;
            child.wait_with_output()
        };
        let cause = match run() {
            // With 6, the change is made, and something else needs attention.
            Ok(output) if matches!(output.status.code(), Some(0 | 6)) => return Ok(()),
            Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            Err(error) => error.to_string(),
        };
        Err(Error::new(
            ErrorCode::ProgramFailed,
            format!("`quorate {}` failed: {cause}", words.join(" ")),
            "",
        ))
    }

    fn wait(
        &self,
        ticker: &Ticker,
        what: &str,
        is_done: impl Fn(&ClusterState, &Cluster) -> bool,
    ) -> Result<()> {
        ticker.stage(format!("waiting until {what}"));
        let began = Instant::now();
        while began.elapsed() < PATIENCE {
            let (state, local) = connection::fetch(self.context)?;
            let cluster = self
                .galera
                .as_ref()
                .map(|it| it.cluster(&state, &standing(&state, &local), local.has_quorum));
            if local.has_quorum && is_done(&state, &cluster.unwrap_or_default()) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        Err(refused(
            format!("timed out while waiting until {what}"),
            "`quorate status` shows why",
        ))
    }

    /// Calls `install` while no server runs.
    pub fn replace<T>(&self, install: impl FnOnce() -> Result<T>) -> Result<T> {
        // The restore may have taken long.
        Self::inspect(self.config, self.context)?;
        let (ticker, is_repeated) = (
            Ticker::start("stopping the database"),
            self.is_held("others")?,
        );
        let stopped = match &self.galera {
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
            match &self.galera {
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

    fn require_no_server(&self) -> Result<()> {
        match std::os::unix::net::UnixStream::connect(&self.config.database.socket) {
            Ok(_) => Err(refused(
                "a database server runs outside the cluster on this host",
                "stop it",
            )),
            Err(_) => Ok(()),
        }
    }

    fn holders(&self, state: &ClusterState) -> Vec<String> {
        let is_own = |id: &str| id.split(':').next() == Some(&self.config.database.resource);
        let own = state.holders.iter().filter(|(id, _)| is_own(id));
        Vec::from_iter(own.flat_map(|(_, nodes)| nodes.keys().map(|node| node.0.clone())))
    }

    fn stop_single(&self, ticker: &Ticker) -> Result<()> {
        self.quorate(&["stop", &self.config.database.resource], "")?;
        self.wait(ticker, "the database has stopped", |state, _| {
            self.holders(state).is_empty()
        })?;
        self.require_mounted()
    }

    fn start_single(&self, ticker: &Ticker) -> Result<()> {
        self.release_all()?;
        self.wait(ticker, "the database answers", |_, _| {
            Server::connect(&self.config.database.socket).is_ok()
        })
    }

    /// Keeps a resource off some nodes, or off all.
    fn hold(&self, name: &str, resource: &str, rule: &str) -> Result<()> {
        let statement = format!("location {HOLD}-{name} {resource} rule -inf: {rule}");
        match self.is_held(name)? {
            true => Ok(()),
            false => self.quorate(&["configure"], &statement),
        }
    }

    fn release(&self, names: &[&str]) -> Result<()> {
        let mut ids = Vec::new();
        for name in names {
            ids.extend(self.is_held(name)?.then(|| format!("{HOLD}-{name}")));
        }
        match ids.is_empty() {
            true => Ok(()),
            false => self.quorate(&["configure"], &format!("delete {}", ids.join(" "))),
        }
    }

    fn is_held(&self, name: &str) -> Result<bool> {
        let text = connection::fetch(self.context)?.0.document.text;
        Ok(text.contains(&format!("location {HOLD}-{name} ")))
    }

    fn release_all(&self) -> Result<()> {
        match self.galera {
            Some(_) => self.release(&["writer", "others", "own"]),
            None => self.quorate(&["start", &self.config.database.resource], ""),
        }
    }

    /// The writer stops first and this server last, so the archive and this server's files have every transaction.
    fn stop_galera(&self, roster: &Roster, ticker: &Ticker) -> Result<()> {
        let (node, (state, _)) = (&self.node, connection::fetch(self.context)?);
        if let Some(writer) = roster.writer_resource(&state) {
            self.hold("writer", writer, "defined #uname")?;
            self.wait(ticker, "the writer has stopped", |state, _| {
                state.holders_of(writer).next().is_none()
            })?;
        }
        std::thread::sleep(ARCHIVE_PAUSE);
        let has_stopped = |state: &ClusterState, it: &Member| {
            it.phase() == Phase::Stopped && !self.holders(state).contains(&it.name)
        };
        let others = roster.servers.iter().filter(|it| *it != node);
        let others = Vec::from_iter(others.map(|it| format!("#uname eq {it}")));
        let clone = format!("cl-{}", roster.id);
        if !others.is_empty() {
            self.hold("others", &clone, &others.join(" or "))?;
        }
        self.wait(
            ticker,
            "the other servers have stopped",
            |state, cluster| {
                (cluster.servers.iter()).all(|it| it.name == *node || has_stopped(state, it))
            },
        )?;
        self.hold("own", &clone, &format!("#uname eq {node}"))?;
        self.wait(ticker, "this server has stopped", |state, cluster| {
            cluster.servers.iter().all(|it| has_stopped(state, it))
        })
    }

    /// In a repeated restore, the first attempt has checked this, and may have moved the files.
    fn require_newest(&self, is_repeated: bool) -> Result<()> {
        let cluster = self.cluster()?.unwrap_or_default();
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
        let before = self.cluster()?.unwrap_or_default().history();
        Client::connect(self.context)?.ask(&Request::Attribute {
            node: self.node.as_str().into(),
            name: roster.accept_loss_attribute(),
            access: Access::Set(before.epoch.to_string()),
            lifetime: Lifetime::Forever,
            who: who(),
        })?;
        self.release(&["own"])?;
        self.wait(ticker, "this server has bootstrapped", |_, cluster| {
            cluster.history().epoch > before.epoch
                && cluster.member(&self.node).is_some_and(Member::is_serving)
        })?;
        if self.cluster()?.unwrap_or_default().history().uuid == before.uuid {
            return Err(refused(
                "the restored server has kept the former state UUID, so the others could join with their old data",
                "",
            ));
        }
        self.release_all()?;
        self.wait(ticker, "a server is the writer", |_, cluster| {
            cluster.writer.is_some() || !cluster.needs_writer
        })
    }
}
