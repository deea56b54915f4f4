//! `quorate galera report|synced|switchover|bootstrap`.

use std::time::Duration;

use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::switchover::{self, cluster_of, refused, server};
use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Outcome, Phase};
use quorate_status::galera::Galera;
use quorate_status::galera::roster::Roster;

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
    /// Exit with 6 unless all servers are synced.
    Synced,
    /// Drain the writer's sessions and make another server the writer.
    Switchover {
        /// The new writer. By default, the first other synced server.
        node: Option<String>,
        /// How long to wait for a schema change, a lock or a long write that is in the way. With 0, refuse at once.
        #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_wait)]
        wait: Duration,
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

fn parse_wait(text: &str) -> std::result::Result<Duration, String> {
    match text {
        "0" | "0s" => Ok(Duration::ZERO),
        text => quorate_status::duration::parse(text).map(Duration::from_millis),
    }
}

/// Runs it.
pub fn run(args: Args, context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    let roster = choose(&state, args.resource.as_deref())?;
    let cluster = cluster_of(&roster, &state, &local);
    let report = Galera::new(&roster, &state, &cluster);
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
        Action::Synced => match cluster
            .servers
            .iter()
            .find(|it| !it.is_serving() || it.phase() != Phase::Synced)
        {
            None => {
                context.say("All servers are synced.");
                Ok(Exit::Done)
            }
            Some(server) => {
                Err(refused(format!("{} is not synced", server.name)).exit(Exit::Attention))
            }
        },
        Action::Switchover { node, wait } => {
            let note = |text: &str| context.note(text);
            context.say(&switchover::run(
                context,
                &roster,
                node.as_deref(),
                wait,
                (&who(), &note),
            )?);
            Ok(Exit::Done)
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
        Outcome::Blocked(_) if !cluster.is_managed(node) => {
            return Err(refused(format!(
                "{} is in maintenance on {node}",
                roster.id
            )));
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
