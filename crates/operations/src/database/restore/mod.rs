//! Restores into a host's data directory: in place while the cluster keeps the database stopped, or for a new site.

mod plan;

use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_backup::archive::Archive;
use quorate_backup::catalog::Catalog;
use quorate_backup::config::Config;
use quorate_backup::restore::{Point, Restored};
use quorate_backup::server::Server;
use quorate_backup::{archiver, site};
use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_galera::{Cluster, Data, Member};
use quorate_status::backup::{ARCHIVE_RESOURCE, JOBS_RESOURCE, backup_outcome};
use quorate_status::galera::roster::{Roster, is_managed_on, standing};
use quorate_status::picture::Picture;

use self::plan::{Facts, Work, lacks_present_data, plan, refused};
use super::holds::Holds;
use super::steps::Hold;
use super::{end_timeline, failed, own_archive, with_progress};
use crate::ticker::Ticker;

/// How long the backup services get to start after the database. An operator may have stopped them.
const SERVICES_START: Duration = Duration::from_secs(30);

/// A restore of the database that the cluster runs.
pub struct InPlace<'a> {
    config: &'a Config,
    holds: Holds<'a>,
}

/// What a restore has left behind.
#[derive(Default)]
pub struct Installed {
    /// Where the former data is.
    pub aside: Option<PathBuf>,
    /// The timeline of the backups that has ended.
    pub ended_timeline: Option<u32>,
}

impl<'a> InPlace<'a> {
    /// Fails unless the data can be replaced from this host.
    pub fn prepare(config: &'a Config, context: &'a Context) -> Result<Self> {
        let (state, local) = connection::fetch(context)?;
        let (galera, node) = (Roster::named(&state, &config.database.resource), local.name);
        let holds = Holds {
            context,
            prefix: quorate_status::RESTORE_PREFIX,
            galera,
            node,
        };
        let restore = Self { config, holds };
        plan(&restore.facts()?)?;
        restore.require_mounted().map(|()| restore)
    }

    fn facts(&self) -> Result<Facts> {
        let (state, local) = connection::fetch(self.holds.context)?;
        let (resource, is_galera) = (&self.config.database.resource, self.holds.galera.is_some());
        let (standing, cluster) = (standing(&state, &local), self.cluster()?);
        let held = self.holds.placed(&state, Hold::Others).unwrap_or_default();
        let server = |name: &str| plan::Server {
            name: name.to_owned(),
            is_managed: is_managed_on(&standing, resource, name),
            is_available: cluster
                .member(name)
                .map_or(!is_galera, |member| !member.is_standby),
            is_serving: cluster.member(name).is_some_and(Member::is_serving),
            is_held: held.split(' ').any(|word| word == name),
        };
        let names = cluster.servers.iter().map(|member| member.name.as_str());
        let mut resources = Picture::new(&state, &local).resources.into_iter();
        Ok(Facts {
            resource: resource.clone(),
            has_quorum: local.has_quorum,
            is_galera,
            is_disabled: cluster.is_disabled
                || resources.any(|line| line.id == *resource && line.is_disabled),
            own: server(&local.name),
            others: names
                .filter(|name| *name != local.name)
                .map(server)
                .collect(),
        })
    }

    fn cluster(&self) -> Result<Cluster> {
        Ok(self.holds.cluster()?.unwrap_or_default())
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

    /// With `follows`, the point advances to the last transaction before the database stops.
    pub fn run(&self, archive: &Archive, point: &mut Point, follows: bool) -> Result<Installed> {
        let (config, holds, resource) = (self.config, &self.holds, &self.config.database.resource);
        let (restored, _lock) =
            with_progress(|progress| Restored::build_beside(config, archive, point, progress))?;
        // That may have taken long, so the facts are read again.
        let stages = plan(&self.facts()?)?;
        let ticker = Ticker::start("stopping the database");
        let (mut installed, mut former) = (Installed::default(), self.cluster()?.history());
        let outcome = holds.carry_out(&stages, &ticker, |work| match work {
            Work::RequireNewest => self.require_newest(),
            Work::RequireIdleFiles => self.require_mounted().and(require_no_server(config, ErrorCode::Refused)),
            Work::Install => {
                ticker.stage("replacing the files");
                installed = self.install(&restored, archive, point, follows)?;
                Ok(())
            }
            Work::AllowBootstrap => {
                former = self.cluster()?.history();
                self.allow_bootstrap(former.epoch.to_string())
            }
            Work::AwaitBootstrap => {
                holds.wait(&ticker, "this server has bootstrapped", |_, cluster| {
                    cluster.history().epoch > former.epoch && cluster.member(&holds.node).is_some_and(Member::is_serving)
                })?;
                match self.cluster()?.history().uuid == former.uuid {
                    true => Err(refused("the restored server has kept the former state UUID, so the others could join with their old data", "")),
                    false => Ok(()),
                }
            }
            Work::StopSingle => {
                holds.quorate(&["stop", resource], "")?;
                holds.wait(&ticker, "the database has stopped", |state, _| state.holders_of(resource).next().is_none())
            }
            Work::StartSingle => holds.quorate(&["start", resource], ""),
            Work::AwaitSingle => holds.wait(&ticker, "the database answers", |_, _| Server::connect(&config.database.socket).is_ok()),
        });
        outcome.map(|()| installed).map_err(|failure| {
            let (mut error, data) = (failure.error, config.database.directory.display());
            match (failure.stage, failure.is_cleaned_up) {
                (0, true) => error.reason += "; the data was not changed",
                (0, false) => error.reason += "; the data was not changed, but the database stays stopped until you run the restore again",
                _ => error.help = format!("the former data is in {data}.before-restore.*; correct the cause that `quorate status` shows, and run the restore again"),
            }
            error
        })
    }

    fn install(
        &self,
        restored: &Restored,
        archive: &Archive,
        point: &mut Point,
        follows: bool,
    ) -> Result<Installed> {
        let (config, context) = (self.config, self.holds.context);
        if let Err(error) =
            own_archive(config, context).and_then(|own| archiver::finish(config, &own))
        {
            eprintln!(
                "warning: the last transactions may be only in the data that is kept aside: {error}"
            );
        }
        if follows {
            let rest = point.rest(archive, &|_| ()).map_err(failed)?;
            if rest.count > 0 {
                restored.advance(archive, &rest, &|_| ()).map_err(failed)?;
                (point.last, point.count) = (rest.last, point.count + rest.count);
            }
        }
        let reason = format!("the database was restored to {}", point.gtid());
        Ok(Installed {
            ended_timeline: end_timeline(config, context, &reason),
            aside: restored
                .install(&config.database.directory)
                .map_err(failed)?,
        })
    }

    fn require_mounted(&self) -> Result<()> {
        let (data, node) = (&self.config.database.directory, &self.holds.node);
        if self.holds.galera.is_some() || data.is_dir() {
            return Ok(());
        }
        let reason = format!("{} does not exist on {node}", data.display());
        let help = "run the restore on the server that has mounted the shared disks";
        Err(refused(reason, help))
    }

    fn require_newest(&self) -> Result<()> {
        let (cluster, node) = (self.cluster()?, &self.holds.node);
        let seqnos = cluster.election().data.into_iter().map(|data| match data {
            Data::At(seqno) => Some(seqno),
            _ => None,
        });
        let all = Vec::from_iter(
            cluster
                .servers
                .iter()
                .map(|member| &member.name)
                .zip(seqnos),
        );
        let own = all
            .iter()
            .find_map(|(name, seqno)| seqno.filter(|_| *name == node));
        match all.iter().find(|(_, seqno)| *seqno > own) {
            Some((other, _)) => Err(lacks_present_data(node, other)),
            None => Ok(()),
        }
    }

    fn allow_bootstrap(&self, epoch: String) -> Result<()> {
        let name = self
            .holds
            .galera
            .as_ref()
            .map(Roster::accept_loss_attribute);
        let request = Request::Attribute {
            node: self.holds.node.as_str().into(),
            name: name.unwrap_or_default(),
            access: Access::Set(epoch),
            lifetime: Lifetime::Forever,
            who: who(),
        };
        Client::connect(self.holds.context)?.ask(&request).map(drop)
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
}

fn require_no_server(config: &Config, code: ErrorCode) -> Result<()> {
    let reason = "a database server runs outside the cluster on this host";
    match UnixStream::connect(&config.database.socket) {
        Ok(_) => Err(Error::new(code, reason, "stop it")),
        Err(_) => Ok(()),
    }
}

/// Fills the data directory of a host outside a cluster, and unpacks the site's files. With `takes_over`, the new site will write to this destination.
pub fn fill_new_site(
    config: &Config,
    archive: &Archive,
    catalog: &Catalog,
    point: &Point,
    files: &Path,
    takes_over: bool,
) -> Result<()> {
    if takes_over && with_progress(|_| archive.is_in_use(catalog))? {
        let reason = "a running site still writes to this destination";
        let help = "to rehearse, give the new site a destination of its own, and pass this one as --restore-from";
        return Err(Error::new(ErrorCode::StillRunning, reason, help));
    }
    require_no_server(config, ErrorCode::StillRunning)?;
    if !site::unpack(archive, catalog, files).map_err(failed)? {
        let reason = "the destination has no file site-*.tar.age";
        let help = "check that the copy of the destination is complete: without Keystone's keys, stored credentials are unreadable";
        return Err(Error::new(ErrorCode::NoBackup, reason, help));
    }
    let (restored, _lock) =
        with_progress(|progress| Restored::build_beside(config, archive, point, progress))?;
    require_no_server(config, ErrorCode::StillRunning)?;
    restored
        .install(&config.database.directory)
        .map_err(failed)?;
    if let Some((timeline, _)) = catalog.current().filter(|_| takes_over) {
        let reason = format!("the site was rebuilt at {}", point.gtid());
        archive.disown().map_err(failed)?;
        archive.end_timeline(timeline, &reason).map_err(failed)?;
    }
    Ok(())
}
