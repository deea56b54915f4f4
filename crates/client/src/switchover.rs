//! A Galera switchover: waits until nothing is in the way, moves the writer, and checks the result.

use std::time::{Duration, Instant};

use quorate_core::api::admin::{LocalView, Request};
use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Kind, Member, Phase};
use quorate_status::galera::roster::{Roster, standing};
use quorate_status::services::Reports;

use crate::connection::{self, Client};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};

/// How long the move may take. Its preference for the new node ends by itself after this.
const MOVE_LIMIT: Duration = Duration::from_secs(120);
/// How long the servers get to list their statements. One that hangs is a reason to move the writer, not to wait.
const INSPECTION_LIMIT: Duration = Duration::from_secs(3);
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// Who asks for it, and what shows them why it waits.
pub type Caller<'a> = (&'a str, &'a dyn Fn(&str));

/// The members of a roster, as a node sees them.
pub fn cluster_of(roster: &Roster, state: &ClusterState, local: &LocalView) -> Cluster {
    roster.cluster(state, &standing(state, local), local.has_quorum)
}

/// The server on a node.
pub fn server<'c>(cluster: &'c Cluster, node: &str) -> Result<&'c Member> {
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

/// An error about the state of the servers.
pub fn refused(reason: String) -> Error {
    Error::new(
        ErrorCode::GaleraState,
        reason,
        "`quorate galera report` shows each server's state",
    )
}

/// The writer's resource, and the server that it would move to: the one on `node`, or else the best other one.
pub fn choose<'a>(
    roster: &Roster,
    state: &'a ClusterState,
    cluster: &'a Cluster,
    node: Option<&str>,
) -> Result<(&'a str, &'a str)> {
    let Some(resource) = roster.writer_resource(state) else {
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
        Some(node) => server(cluster, node)?,
        None => (others.filter(|it| it.is_serving()).min_by_key(rank))
            .ok_or_else(|| refused("no other server is synced".to_owned()))?,
    };
    let is_move = Some(&target.name) != cluster.writer.as_ref();
    if is_move && (!cluster.is_writer_managed || !target.is_managed) {
        return Err(Error::new(
            ErrorCode::GaleraState,
            "the writer cannot move during maintenance",
            "`quorate status` shows what is unmanaged or in maintenance",
        ));
    }
    Ok((resource, &target.name))
}

/// The request that moves the writer.
pub fn request(resource: &str, node: &str, who: &str) -> Request {
    Request::Move {
        resource: resource.to_owned(),
        node: Some(node.into()),
        expires_ms: u64::try_from(MOVE_LIMIT.as_millis()).ok(),
        who: who.to_owned(),
    }
}

/// Moves the writer, after waiting at most `wait` for what is in the way. Returns the result as a sentence.
pub fn run(
    context: &Context,
    roster: &Roster,
    node: Option<&str>,
    wait: Duration,
    caller: Caller<'_>,
) -> Result<String> {
    let (state, local) = connection::fetch(context)?;
    let cluster = cluster_of(roster, &state, &local);
    let (resource, name) = choose(roster, &state, &cluster, node)?;
    if Some(name) == cluster.writer.as_deref() {
        return Ok(format!("{name} is already the writer."));
    }
    wait_until_clear(context, roster, name, wait, caller.1)?;
    let after = move_writer(context, roster, resource, name, caller.0)?;
    if let Some(flaw) = flaw(&cluster, &after, name) {
        let help = "`quorate status` shows the next step";
        return Err(Error::new(ErrorCode::GaleraState, flaw, help).exit(Exit::Attention));
    }
    Ok(format!("{name} is the writer."))
}

/// The cluster after the writer and `target` have listed the statements that they run now.
fn inspect(context: &Context, roster: &Roster, target: &str) -> Result<(Cluster, String, bool)> {
    let id = data_encoding::HEXLOWER.encode(&quorate_node::pki::random::<8>());
    let update = quorate_status::sections::INSPECTION
        .of(&roster.id)
        .set(Some(&id));
    let request = update.request(target, connection::fetch(context)?.0.level);
    // A role that may move resources need not be allowed to publish. The published symptoms are then all that counts.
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
    note: &dyn Fn(&str),
) -> Result<()> {
    let (began, mut shown) = (Instant::now(), String::new());
    loop {
        let (cluster, inspection, is_candidate) = inspect(context, roster, target)?;
        let member = server(&cluster, target)?;
        if !member.is_serving() {
            return Err(refused(format!("{target} is not synced")));
        }
        let (state, local) = connection::fetch(context)?;
        require_equal_accounts(roster, &state, &cluster, target)?;
        let is_ready = is_candidate && member.phase() == Phase::Synced;
        let obstacle = match cluster
            .switchover_obstacle(target, &inspection)
            .or_else(|| failed_probe(&Reports::of(&state, &local), &cluster, target))
        {
            Some(obstacle) => obstacle,
            None if is_ready => return Ok(()),
            None => format!("{target} is not ready to be the writer yet"),
        };
        if began.elapsed() >= wait {
            return Err(Error::new(
                ErrorCode::GaleraState,
                format!("the writer was not moved: {obstacle}"),
                "retry when that has ended, or wait longer with `quorate galera switchover --wait`",
            ));
        }
        if shown != obstacle {
            note(&format!("Waiting, because {obstacle}."));
            shown = obstacle;
        }
        std::thread::sleep(RETRY_EVERY);
    }
}

fn require_equal_accounts(
    roster: &Roster,
    state: &ClusterState,
    cluster: &Cluster,
    target: &str,
) -> Result<()> {
    let all = roster.contents(state, cluster);
    let [own, writer] = [Some(target), cluster.writer.as_deref()]
        .map(|name| all.iter().find(|it| Some(it.0) == name));
    match own.zip(writer) {
        Some(((_, own), (writer, other))) if own.has_other_accounts(other) => Err(Error::new(
            ErrorCode::GaleraState,
            format!(
                "the writer was not moved: {target} has other accounts or privileges than {writer}"
            ),
            "run `quorate database repair` on the server whose accounts are right",
        )),
        _ => Ok(()),
    }
}

/// Why the target would not serve a client that the writer serves.
fn failed_probe(reports: &Reports<'_>, cluster: &Cluster, target: &str) -> Option<String> {
    let finding = |host| {
        reports
            .from(host)?
            .service(quorate_probe::settings::DATABASE)?
            .instance
            .as_ref()
    };
    let own = finding(target)?;
    (!own.answers() && finding(cluster.writer.as_deref()?)?.answers())
        .then(|| format!("a client's request fails on {target}: {}", own.error))
}

/// When and why the last start of a resource on a node has failed.
fn failed_start(state: &ClusterState, resource: &str, node: &str) -> Option<(i64, String)> {
    let operations = state
        .nodes
        .get(node)?
        .resources
        .get(resource)?
        .operations
        .values();
    // A pending operation has a negative status.
    let failed = operations.filter(|it| it.operation == "start" && it.rc != 0 && it.status >= 0);
    failed
        .map(|it| (it.changed_wall_ms, it.exit_reason.clone()))
        .max()
}

/// Moves the role with one attempt, and leaves no preference behind.
fn attempt(
    context: &Context,
    roster: &Roster,
    resource: &str,
    name: &str,
    who: &str,
) -> Result<()> {
    let (earlier, failure) = (
        failed_start(&connection::fetch(context)?.0, resource, name),
        std::cell::OnceCell::new(),
    );
    Client::connect(context)?.ask(&request(resource, name, who))?;
    let has_ended = |state: &ClusterState, local: &LocalView| {
        if let Some((_, reason)) =
            failed_start(state, resource, name).filter(|it| Some(it) != earlier.as_ref())
        {
            failure.get_or_init(|| reason);
        } else if !cluster_of(roster, state, local)
            .member(name)
            .is_some_and(Member::is_serving)
        {
            failure.get_or_init(|| "its server is no longer synced".to_owned());
        }
        let is_busy = state
            .holders
            .values()
            .flat_map(|it| it.values())
            .any(|holder| holder.is_open);
        failure.get().is_some()
            || roster.writer(state).as_deref() == Some(name)
                && !is_busy
                && local.transition.is_none()
    };
    let ended = connection::wait_for(context, MOVE_LIMIT, &has_ended)?;
    let cleared = Client::connect(context)?.ask(&Request::Clear {
        resource: resource.to_owned(),
        node: Some(name.into()),
        who: who.to_owned(),
    });
    match failure
        .into_inner()
        .or(ended.is_none().then(|| "timed out".to_owned()))
    {
        None => cleared.map(drop),
        Some(cause) => Err(Error::new(
            ErrorCode::NotSettled,
            format!("{name} has not become the writer: {cause}"),
            format!("`quorate explain {resource}` shows more"),
        )
        .exit(Exit::Attention)),
    }
}

fn move_writer(
    context: &Context,
    roster: &Roster,
    resource: &str,
    name: &str,
    who: &str,
) -> Result<Cluster> {
    let former = roster.writer(&connection::fetch(context)?.0);
    if let Err(mut error) = attempt(context, roster, resource, name, who) {
        if let Some(former) =
            former.filter(|it| attempt(context, roster, resource, it, who).is_ok())
        {
            error.reason += &format!("; {former} is the writer again");
        }
        return Err(error);
    }
    Ok(inspect(context, roster, name)?.0)
}

/// Why a finished move is not what was asked for.
fn flaw(before: &Cluster, after: &Cluster, target: &str) -> Option<String> {
    if after.writer.as_deref() != Some(target) {
        return Some(format!("{target} became the writer, but has not stayed it"));
    }
    let former = after.member(before.writer.as_ref()?)?;
    let stops_writes = (after.problems("").into_iter()).find(quorate_problem::Problem::is_critical);
    let but = if let Some(problem) = stops_writes {
        problem.why
    } else if !former.is_serving() && before.member(&former.name)?.is_serving() {
        format!("the server on {} has failed", former.name)
    } else {
        former
            .health
            .find(Kind::Writable)?
            .problem(&former.name)
            .why
    };
    Some(format!("{target} is the writer, but {but}"))
}
