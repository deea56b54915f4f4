//! `quorate galera switchover`: waits until nothing is in the way, moves the writer, and checks the result.

use std::time::{Duration, Instant};

use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::{Access, Lifetime, LocalView, Request};
use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Kind, Member, Phase};
use quorate_status::galera::roster::Roster;

use super::{cluster_of, refused, server};

/// How long the move may take. Its preference for the new node ends by itself after this.
const MOVE_LIMIT: Duration = Duration::from_secs(120);
/// How long the servers get to list their statements. One that hangs is a reason to move the writer, not to wait.
const INSPECTION_LIMIT: Duration = Duration::from_secs(3);
const RETRY_EVERY: Duration = Duration::from_secs(1);

pub fn run(context: &Context, roster: &Roster, node: Option<&str>, wait: Duration) -> Result {
    let (state, local) = connection::fetch(context)?;
    let cluster = cluster_of(roster, &state, &local);
    let Some(resource) = roster.writer_resource(&state) else {
        return Err(Error::new(
            ErrorCode::UnknownResource,
            format!("{} has no galera-writer resource", roster.id),
            "see the Galera guide",
        ));
    };
    let others = (cluster.servers.iter()).filter(|it| Some(&it.name) != cluster.writer.as_ref());
    let rank = |it: &&Member| {
        (
            it.health.impairment().is_some(),
            it.phase() != Phase::Synced,
        )
    };
    let target = match node {
        Some(node) => server(&cluster, node)?,
        None => (others.filter(|it| it.is_serving()).min_by_key(rank))
            .ok_or_else(|| refused("no other server is synced".to_owned()))?,
    };
    let name = &target.name;
    if Some(name) == cluster.writer.as_ref() {
        context.say(&format!("{name} is already the writer."));
        return Ok(Exit::Done);
    }
    if !cluster.is_writer_managed || !target.is_managed {
        return Err(Error::new(
            ErrorCode::GaleraState,
            "the writer cannot move during maintenance",
            "`quorate status` shows what is unmanaged or in maintenance",
        ));
    }
    wait_until_clear(context, roster, name, wait)?;
    let after = move_writer(context, roster, resource, name)?;
    if let Some(flaw) = flaw(&cluster, &after, name) {
        let help = "`quorate status` shows the next step";
        return Err(Error::new(ErrorCode::GaleraState, flaw, help).exit(Exit::Attention));
    }
    context.say(&format!("{name} is the writer."));
    Ok(Exit::Done)
}

/// The cluster after the writer and `target` have listed the statements that they run now.
fn inspect(context: &Context, roster: &Roster, target: &str) -> Result<(Cluster, String, bool)> {
    let id = data_encoding::HEXLOWER.encode(&quorate_node::pki::random::<8>());
    let request = Request::Attribute {
        node: target.into(),
        name: roster.inspection_attribute(),
        access: Access::Set(id.clone()),
        lifetime: Lifetime::Private,
        who: who(),
    };
    // A role that may move resources need not be allowed to set attributes. The published symptoms are then all that counts.
    if Client::connect(context)?.ask(&request).is_ok() {
        let has_answered = |state: &ClusterState, _: &LocalView| {
            let mut asked = roster.writer(state).into_iter().chain([target.to_owned()]);
            asked.all(|node| roster.member(state, &node).health.answer_to(&id).is_some())
        };
        connection::wait_for(context, INSPECTION_LIMIT, &has_answered)?;
    }
    let (state, local) = connection::fetch(context)?;
    let is_candidate = roster.is_candidate(&state, target);
    Ok((cluster_of(roster, &state, &local), id, is_candidate))
}

fn wait_until_clear(
    context: &Context,
    roster: &Roster,
    target: &str,
    wait: Duration,
) -> Result<()> {
    let (began, mut shown) = (Instant::now(), String::new());
    loop {
        let (cluster, inspection, is_candidate) = inspect(context, roster, target)?;
        let member = server(&cluster, target)?;
        if !member.is_serving() {
            return Err(refused(format!("{target} is not synced")));
        }
        let is_ready = is_candidate && member.phase() == Phase::Synced;
        let obstacle = match cluster.switchover_obstacle(target, &inspection) {
            Some(obstacle) => obstacle,
            None if is_ready => return Ok(()),
            None => format!("{target} is not ready to be the writer yet"),
        };
        if began.elapsed() >= wait {
            return Err(Error::new(
                ErrorCode::GaleraState,
                format!("the writer was not moved: {obstacle}"),
                "retry when that has ended, or wait longer with --wait",
            ));
        }
        if shown != obstacle {
            context.note(&format!("Waiting, because {obstacle}."));
            shown = obstacle;
        }
        std::thread::sleep(RETRY_EVERY);
    }
}

fn move_writer(context: &Context, roster: &Roster, resource: &str, name: &str) -> Result<Cluster> {
    Client::connect(context)?.ask(&Request::Move {
        resource: resource.to_owned(),
        node: Some(name.into()),
        expires_ms: u64::try_from(MOVE_LIMIT.as_millis()).ok(),
        who: who(),
    })?;
    let is_done = |state: &ClusterState, local: &LocalView| {
        let mut holders = state.holders.values().flat_map(|it| it.values());
        let is_busy = holders.any(|holder| holder.is_open);
        roster.writer(state).as_deref() == Some(name) && !is_busy && local.transition.is_none()
    };
    let done = connection::wait_for(context, MOVE_LIMIT, &is_done)?;
    let cleared = Client::connect(context)?.ask(&Request::Clear {
        resource: resource.to_owned(),
        node: Some(name.into()),
        who: who(),
    });
    if done.is_none() {
        return Err(Error::new(
            ErrorCode::NotSettled,
            format!("{name} has not become the writer"),
            format!("`quorate explain {resource}` shows the reason"),
        )
        .exit(Exit::Attention));
    }
    cleared?;
    Ok(inspect(context, roster, name)?.0)
}

/// Why a finished move is not what was asked for.
fn flaw(before: &Cluster, after: &Cluster, target: &str) -> Option<String> {
    if after.writer.as_deref() != Some(target) {
        return Some(format!("{target} became the writer, but has not stayed it"));
    }
    let former = after.member(before.writer.as_ref()?)?;
    let stops_writes = (after.problems("").into_iter()).find(|it| it.stops_writes);
    let but = if let Some(problem) = stops_writes {
        problem.why
    } else if !former.is_serving() && before.member(&former.name)?.is_serving() {
        format!("the server on {} has failed", former.name)
    } else {
        former
            .health
            .find(Kind::Writable)?
            .explained(&former.name)
            .1
    };
    Some(format!("{target} is the writer, but {but}"))
}
