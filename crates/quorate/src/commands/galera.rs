//! `quorate galera report|switchover|bootstrap`.

use std::time::Duration;

use quorate_core::api::admin::{Access, Lifetime, LocalView, Request};
use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Member, Outcome, Phase};

use crate::cli::context::Context;
use crate::cli::error::{Error, ErrorCode, Exit, Result};
use crate::client::{Client, who};
use crate::ocf::galera::log::Roster;
use crate::view::{self, galera::Galera};

/// How long a switchover may take. Its preference for the new node ends by itself after this.
const SWITCHOVER_LIMIT: Duration = Duration::from_secs(120);

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The `ocf:quorate:galera` primitive, if there are several.
    #[arg(long, global = true, value_name = "NAME")]
    resource: Option<String>,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, clap::Subcommand)]
enum Action {
    /// Show each member's state and position, and what a bootstrap waits for.
    Report,
    /// Drain the writer's sessions and make another server the writer.
    Switchover {
        /// The new writer. By default, the first other synced server.
        node: Option<String>,
    },
    /// Bootstrap from a server although another one may have newer data.
    Bootstrap {
        /// The server whose data the cluster continues with.
        node: String,
        /// Accept that transactions which this server lacks are lost. The other servers' data is replaced when they join.
        #[arg(long)]
        accept_loss: bool,
    },
}

/// Runs it.
pub fn run(args: Args, context: &Context) -> Result {
    let (state, local) = view::fetch(context)?;
    let roster = choose(&state, args.resource.as_deref())?;
    let cluster = roster.cluster(&state, local.has_quorum);
    let report = Galera::new(&roster, &state);
    match args.action {
        Action::Report => {
            if context.json {
                println!("{}", serde_json::json!(report));
            } else {
                print!("{}", report.table());
            }
            Ok(if report.blocked.is_empty() {
                Exit::Done
            } else {
                Exit::Attention
            })
        }
        Action::Switchover { node } => {
            switchover(context, &roster, &state, &cluster, node.as_deref())
        }
        Action::Bootstrap { node, accept_loss } => {
            bootstrap(context, &roster, &cluster, &report, (&node, accept_loss))
        }
    }
}

fn choose(state: &ClusterState, name: Option<&str>) -> Result<Roster> {
    let all = Roster::all(state);
    let names = Vec::from_iter(all.iter().map(|roster| roster.id.as_str())).join(", ");
    match Vec::from_iter(
        all.iter()
            .filter(|roster| name.is_none_or(|name| name == roster.id)),
    )[..]
    {
        [one] => Ok(one.clone()),
        _ if all.is_empty() => Err(Error::new(
            ErrorCode::UnknownResource,
            "no resource uses ocf:quorate:galera",
            "this command does not work with ocf:heartbeat:galera; see the Galera guide",
        )),
        _ => Err(Error::new(
            ErrorCode::Usage,
            "choose a Galera resource with --resource",
            format!("the resources are: {names}"),
        )
        .exit(Exit::Usage)),
    }
}

fn server<'c>(cluster: &'c Cluster, node: &str) -> Result<&'c Member> {
    cluster
        .servers
        .iter()
        .find(|server| server.name == node)
        .ok_or_else(|| {
            let names = Vec::from_iter(cluster.servers.iter().map(|server| server.name.as_str()));
            Error::new(
                ErrorCode::UnknownNode,
                format!("`{node}` is not a Galera server"),
                format!("the servers are: {}", names.join(", ")),
            )
        })
}

fn refused(reason: String) -> Error {
    Error::new(
        ErrorCode::GaleraState,
        reason,
        "`quorate galera report` shows each server's state",
    )
}

fn switchover(
    context: &Context,
    roster: &Roster,
    state: &ClusterState,
    cluster: &Cluster,
    node: Option<&str>,
) -> Result {
    let missing = || {
        Error::new(
            ErrorCode::UnknownResource,
            format!("{} has no galera-writer resource", roster.id),
            "see the Galera guide",
        )
    };
    let resource = roster
        .writer_resource(state)
        .ok_or_else(missing)?
        .to_owned();
    let writer = roster.writer(state);
    let is_other = |it: &&Member| it.phase() == Phase::Synced && Some(&it.name) != writer.as_ref();
    let target = match node {
        Some(node) => server(cluster, node)?,
        None => cluster
            .servers
            .iter()
            .find(is_other)
            .ok_or_else(|| refused("no other server is synced".to_owned()))?,
    };
    let name = &target.name;
    if Some(name) == writer.as_ref() {
        context.say(&format!("{name} is already the writer."));
        return Ok(Exit::Done);
    }
    if target.phase() != Phase::Synced {
        return Err(refused(format!("{name} is not synced")));
    }
    let expires_ms = u64::try_from(SWITCHOVER_LIMIT.as_millis()).ok();
    let node = Some(name.as_str().into());
    Client::connect(context)?.ask(&Request::Move {
        resource: resource.clone(),
        node: node.clone(),
        expires_ms,
        who: who(),
    })?;
    let is_done = |state: &ClusterState, local: &LocalView| {
        let is_busy = state
            .holders
            .values()
            .flat_map(|it| it.values())
            .any(|holder| holder.is_open);
        roster.writer(state).as_ref() == Some(name) && !is_busy && local.transition.is_none()
    };
    let done = view::wait_for(context, SWITCHOVER_LIMIT, &is_done)?;
    let cleared = Client::connect(context)?.ask(&Request::Clear {
        resource: resource.clone(),
        node,
        who: who(),
    });
    if done.is_none() {
        let help = format!("`quorate explain {resource}` shows the reason");
        return Err(Error::new(
            ErrorCode::NotSettled,
            format!("{name} has not become the writer"),
            help,
        )
        .exit(Exit::Attention));
    }
    cleared?;
    context.say(&format!("{name} is the writer."));
    Ok(Exit::Done)
}

fn bootstrap(
    context: &Context,
    roster: &Roster,
    cluster: &Cluster,
    report: &Galera,
    (node, accepts_loss): (&str, bool),
) -> Result {
    let phase = server(cluster, node)?.phase();
    match cluster.election().outcome {
        Outcome::Running => {
            return Err(refused(
                "a Galera server is running, or may be running on a node that is not fenced"
                    .to_owned(),
            ));
        }
        Outcome::Winner(winner) => {
            return Err(refused(format!("{winner} is already bootstrapping")));
        }
        Outcome::Blocked(_) if phase != Phase::Waiting => {
            return Err(refused(format!("{} is not started on {node}", roster.id)));
        }
        Outcome::Blocked(_) => {}
    }
    if !accepts_loss {
        eprint!("{}", report.table());
        let reason = format!("transactions that {node} lacks would be lost");
        return Err(Error::new(
            ErrorCode::NotConfirmed,
            reason,
            "to continue, pass --accept-loss",
        )
        .exit(Exit::NotConfirmed));
    }
    Client::connect(context)?.ask(&Request::Attribute {
        node: node.into(),
        name: roster.accept_loss_attribute(),
        access: Access::Set(cluster.history().epoch.to_string()),
        lifetime: Lifetime::Forever,
        who: who(),
    })?;
    context.say(&format!(
        "{node} bootstraps the cluster. `quorate history` records that you accepted the loss."
    ));
    Ok(Exit::Done)
}
