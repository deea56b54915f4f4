//! The backups' records in the cluster, and `quorate database acknowledge` and `claim`.

use std::sync::OnceLock;
use std::time::Duration;

use quorate_backup::archive::Archive;
use quorate_backup::cluster::Cluster;
use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::switchover::cluster_of;
use quorate_core::api::admin::{Access, Lifetime, LocalView, Request};
use quorate_core::base::level::Level;
use quorate_core::state::ClusterState;
use quorate_status::backup::memory::Memory;
use quorate_status::backup::{ARCHIVE_RESOURCE, JOBS_RESOURCE};
use quorate_status::galera::notice::Notice;
use quorate_status::galera::roster::Roster;
use quorate_status::sections::{ACKNOWLEDGED, MEMORY, OWNER, Update};

use super::failed;

const LIMIT: Duration = Duration::from_secs(10);
const MOVE_MS: u64 = 20_000;

/// The local daemon.
pub struct Daemon<'a> {
    context: &'a Context,
    /// It stays known while the daemon restarts.
    token: OnceLock<String>,
}

impl<'a> Daemon<'a> {
    /// Does not connect yet.
    pub fn new(context: &'a Context) -> Self {
        Self {
            context,
            token: OnceLock::new(),
        }
    }

    /// Fails unless the cluster can store the records.
    pub fn state(&self) -> Result<(ClusterState, LocalView)> {
        let (state, local) = connection::fetch(self.context)?;
        if state.level < Level::THIRD {
            return Err(Error::new(
                ErrorCode::Refused,
                "this needs protocol version 3",
                "finish the upgrade of all nodes",
            ));
        }
        Ok((state, local))
    }

    fn ask(&self, request: &Request) -> Result<()> {
        let mut client = Client::connect(self.context)?;
        client.timeout(Some(LIMIT));
        client.ask(request).map(drop)
    }

    /// Returns when this node has applied it.
    pub fn publish(&self, node: &str, update: &Update) -> Result<()> {
        self.ask(&update.request(node, Level::THIRD))?;
        connection::wait_for(self.context, LIMIT, &|state, _| {
            update.is_on(state.nodes.get(node))
        })
        .map(drop)
    }

    /// Fails if the destination is known to be another cluster's. An operator's command also works while the daemon is down.
    pub fn require_owner(&self, archive: &Archive) -> quorate_backup::Result {
        self.state()
            .map_or(Ok(()), |_| archive.check_owner(self).map(drop))
    }
}

impl Cluster for Daemon<'_> {
    fn memory(&self) -> Option<Memory> {
        Some(Memory::of(&self.state().ok()?.0))
    }

    fn remember(&self, memory: &Memory) {
        let Ok((state, local)) = self.state() else {
            return;
        };
        // A location rule reads it. An interrupted job may have left it on another node.
        let name = format!("{JOBS_RESOURCE}-busy");
        for (node, status) in &state.nodes {
            let is_busy = memory.running.is_some() && node.0 == local.name;
            if status.transient.contains_key(&name) != is_busy {
                let access = if is_busy {
                    Access::Set("1".to_owned())
                } else {
                    Access::Delete
                };
                let _ = self.ask(&Request::Attribute {
                    node: node.clone(),
                    name: name.clone(),
                    access,
                    lifetime: Lifetime::Reboot,
                    who: format!("agent@{}", local.name),
                });
            }
        }
        let _ = self.publish(&local.name, &MEMORY.set(Some(memory)));
    }

    fn publish_restorable(&self, restorable: &quorate_status::backup::Restorable) {
        let record = quorate_core::api::service::Record::Restorable(restorable.clone());
        if let Ok((state, local)) = self.state()
            && state.level >= record.level()
            && state
                .services
                .as_ref()
                .and_then(|history| history.restorable.as_ref())
                != Some(restorable)
        {
            let _ = self.ask(&Request::record(local.name.as_str().into(), record));
        }
    }

    fn token(&self, offered: Option<&str>) -> Option<String> {
        if self.token.get().is_none() {
            let (state, _) = connection::fetch(self.context).ok()?;
            let (known, can_store) = (
                state.nodes.values().find_map(|it| OWNER.on(it)),
                state.level >= Level::THIRD,
            );
            let token = known
                .clone()
                .or(offered.filter(|_| can_store).map(str::to_owned))?;
            // Every node has it, so it outlasts the removal of any.
            let update = OWNER.set(Some(&token));
            let mut lacking = state
                .nodes
                .iter()
                .filter(|it| can_store && !update.is_on(Some(it.1)));
            let is_stored = lacking.all(|it| self.publish(&it.0.0, &update).is_ok());
            if known.is_some() || is_stored {
                self.token.get_or_init(|| token);
            }
        }
        self.token.get().cloned()
    }

    fn servers(&self) -> Vec<String> {
        let Ok((state, local)) = connection::fetch(self.context) else {
            return Vec::new();
        };
        let all = Roster::all(&state)
            .into_iter()
            .flat_map(|it| cluster_of(&it, &state, &local).servers);
        let others = all
            .filter(|it| it.is_serving() && it.name != local.name)
            .map(|it| it.name);
        [local.name.clone()].into_iter().chain(others).collect()
    }

    fn servers_differ(&self) -> bool {
        connection::fetch(self.context).is_ok_and(|(state, local)| {
            Roster::all(&state).iter().any(|roster| {
                let cluster = cluster_of(roster, &state, &local);
                !quorate_galera::contents::agree(&roster.contents(&state, &cluster))
            })
        })
    }

    fn diverged_ms(&self) -> Option<i64> {
        let (state, _) = connection::fetch(self.context).ok()?;
        let mut changes = state.changes.iter();
        let last = changes.rfind(|change| change.code.as_deref() == Some(Notice::Diverged.code()));
        last.map(|change| change.wall_ms)
    }

    fn move_archiver(&self, server: &str) {
        let request = Request::Move {
            resource: ARCHIVE_RESOURCE.to_owned(),
            node: Some(server.into()),
            expires_ms: Some(MOVE_MS),
            who: who(),
        };
        if self.ask(&request).is_ok() {
            std::thread::sleep(Duration::from_millis(MOVE_MS));
        }
    }
}

/// Accepts the losses of restorable points.
pub fn acknowledge(context: &Context) -> Result {
    let daemon = Daemon::new(context);
    let (state, local) = daemon.state()?;
    let losses = Memory::of(&state).losses;
    let Some(last) = losses.last() else {
        context.say("There is no loss to acknowledge.");
        return Ok(Exit::Done);
    };
    daemon.publish(&local.name, &ACKNOWLEDGED.set(Some(&last.at_ms)))?;
    context.say(&format!(
        "Acknowledged:{}",
        String::from_iter(losses.iter().map(|it| format!("\n  {}", it.what)))
    ));
    Ok(Exit::Done)
}

/// Makes this cluster the owner of the destination.
pub fn claim(archive: &Archive, context: &Context) -> Result {
    let daemon = Daemon::new(context);
    daemon.state()?;
    if archive.check_owner(&daemon) != Ok(true) {
        context.confirm("Any other cluster that uses the destination will no longer be backed up, and its backups there will expire.")?;
        if !archive.claim(&daemon).map_err(failed)? {
            return Err(Error::new(
                ErrorCode::NoQuorum,
                "the cluster cannot record its ownership",
                "`quorate status` shows why",
            ));
        }
    }
    context.say("This cluster owns the destination.");
    Ok(Exit::Done)
}
