//! `quorate certificate`: whose this host's certificate is, and until when.

use jiff::Timestamp;
use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::{Access, Lifetime, LocalView, Request, Response};
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, Member, NodeStatus, Presence};
use quorate_node::clock;
use quorate_node::files::Paths;
use quorate_node::link::tls::Identity;
use quorate_node::pki::certificate::Validity;
use quorate_node::renewal;
use quorate_node::rotation::client::{self as rotation, Participant, Plan, RotationError};

use super::directories::Directories;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    directories: Directories,
    #[command(subcommand)]
    what: Option<What>,
}

/// What to do.
#[derive(Debug, clap::Subcommand)]
enum What {
    /// Replace the cluster's certificate authority (CA) without stopping resources.
    ///
    /// Every member must be online or excluded with --without. If the rotation is interrupted, run
    /// the same command again to finish it.
    Rotate {
        /// Exclude an offline member; may be repeated.
        ///
        /// Once the old CA is dropped, the cluster rejects that member, and it must join again. On
        /// a server, run `quorate remove NAME` and `quorate token create`. On NAME, run `systemctl
        /// disable --now quorate`, `quorate leave --wipe` and `echo TOKEN | quorate join - &&
        /// systemctl enable --now quorate`.
        ///
        /// Until it is wiped, the member trusts the old CA, so anyone with the old CA's key can
        /// impersonate the cluster to it.
        #[arg(long, value_name = "NAME")]
        without: Vec<String>,
    },
}

/// Shows it.
pub fn run(args: Args, context: &Context) -> Result {
    let paths = args.directories.paths();
    if let Some(What::Rotate { without }) = &args.what {
        return rotate(&paths, without, context);
    }
    let identity = Identity::load(&paths)
        .map_err(|e| Error::new(ErrorCode::Credentials, e.to_string(), ""))?;
    let facts = identity
        .facts()
        .map_err(|e| Error::new(ErrorCode::Credentials, e.to_string(), ""))?;
    let end = Timestamp::from_second(facts.not_after_s)
        .map_or_else(|_| "?".to_owned(), |t| t.to_string());
    let validity = facts.validity(clock::wall_s());
    let (code, state, exit) = match validity {
        Validity::Good { days } => ("valid", format!("valid for {days} more days"), Exit::Done),
        Validity::Ending { days } => (
            "expiring",
            format!("expires in {days} days"),
            Exit::Attention,
        ),
        Validity::Expired { days } => (
            "expired",
            format!("expired {days} days ago"),
            Exit::Attention,
        ),
    };
    let trusted = rotation::trusted(&paths).unwrap_or(1);
    // A node without the authority's key has a server do it, which takes a certificate that is valid.
    let can_renew = paths.ca_key().exists() || !matches!(validity, Validity::Expired { .. });
    if context.json {
        println!(
            "{}",
            serde_json::json!({"node": facts.name, "not_after": end, "code": code, "state": state, "renews_itself": can_renew, "authorities": trusted})
        );
        return Ok(exit);
    }
    println!("Certificate of `{}`: {state} (expiry: {end}).", facts.name);
    if trusted > 1 {
        println!(
            "{trusted} certificate authorities are trusted: a CA rotation is in progress. Run \
             `quorate certificate rotate` on a server to finish it."
        );
    }
    if can_renew {
        println!("The daemon renews it automatically.");
    } else {
        println!(
            "It can no longer be renewed; {}.",
            renewal::way_out(&facts.name, validity)
        );
    }
    Ok(exit)
}

/// Leads all members to a new authority.
fn rotate(paths: &Paths, without: &[String], context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    if !without.is_empty() && !local.has_quorum {
        return Err(Error::new(
            ErrorCode::NoQuorum,
            "cannot rotate the CA without quorum: the offline nodes could form a majority that still trusts the old CA",
            "start a majority of the voting nodes, then retry",
        ));
    }
    let named = |name: &String| connection::must_be_member(context, name).map(|name| name.0);
    let plan = Plan {
        cluster: state.cluster.clone(),
        without: without.iter().map(named).collect::<Result<_>>()?,
    };
    let own = NodeName(local.name);
    let mut members = || members(context, &own).map_err(|error| error.to_string());
    let mut question = format!(
        "The certificate authority (CA) of cluster `{}` will be replaced on {} nodes. Resources \
         keep running. Join tokens and the credentials of remote operators must be created again.",
        state.cluster,
        state.members.len() - plan.without.len()
    );
    for name in &plan.without {
        question += &format!(" `{name}` is excluded and must join again when it returns.");
    }
    context.confirm(&question)?;
    let mut steps = Vec::new();
    let mut tell = |step: &str| {
        steps.push(step.to_owned());
        if !context.json {
            println!("{step}");
        }
    };
    let left_out = rotation::rotate(paths, &plan, &mut members, &mut tell).map_err(|e| {
        let help = way_on(&e, &plan);
        let code = match e {
            RotationError::Up(_) => ErrorCode::CannotExclude,
            _ => ErrorCode::RotationFailed,
        };
        Error::new(code, e.to_string(), help)
    })?;
    if context.json {
        println!(
            "{}",
            serde_json::json!({"done": "the CA was replaced", "steps": steps, "left_out": left_out})
        );
        return Ok(Exit::Done);
    }
    println!("The CA was replaced.");
    for name in &left_out {
        println!(
            "{name} was excluded, and the cluster now rejects it. When it returns: {}.",
            renewal::join_again(name)
        );
    }
    Ok(Exit::Done)
}

/// All members that were let in before this is asked. What this node knows may be old: it is asked when it has applied an entry of
/// its own, a note that nobody reads.
fn members(context: &Context, own: &NodeName) -> Result<Vec<Participant>> {
    let note = Request::Attribute {
        node: own.clone(),
        name: "#members-asked".to_owned(),
        access: Access::Add(1),
        lifetime: Lifetime::Private,
        who: connection::who(),
    };
    let answer = Client::connect(context)?.ask(&note)?;
    match answer {
        Response::Done { index, .. } => {
            let (state, local) = connection::fetch_applied(context, index)?;
            Ok(participants(&state, &local))
        }
        other => Err(connection::unexpected(&other)),
    }
}

/// The members as this node knows them.
fn participants(state: &ClusterState, local: &LocalView) -> Vec<Participant> {
    let is_online = |name: &NodeName| {
        let is_seen = |status: &NodeStatus| status.presence == Presence::Online;
        let mut peers = local.peers.iter();
        state.nodes.get(name).is_some_and(is_seen)
            || peers.any(|peer| peer.name == *name && peer.has_contact)
    };
    let participant = |(name, member): (&NodeName, &Member)| Participant {
        name: name.0.clone(),
        addresses: member.addresses.clone(),
        // Neither holds the authority's key.
        is_witness: member.is_witness || member.is_remote,
        is_online: is_online(name),
        admitted_s: member.joined_wall_ms.div_euclid(1000),
    };
    state.members.iter().map(participant).collect()
}

/// What to do about a rotation that stopped.
fn way_on(error: &RotationError, plan: &Plan) -> String {
    match error {
        RotationError::Left(_) => "run the command again".to_owned(),
        RotationError::Up(name) => format!(
            "if {name} is online, retry without `--without {name}`; otherwise wait until the cluster reports it as lost"
        ),
        RotationError::Ahead { name, .. } => format!(
            "if this host's clock is behind, correct it and retry; if it is right, another clock was ahead when {name} joined: {}",
            renewal::join_again(name)
        ),
        RotationError::Member { name, .. } => {
            let all = plan.without.iter().chain([name]);
            let options: Vec<String> = all.map(|name| format!("--without {name}")).collect();
            format!(
                "start {name} and retry\n\
                 to continue without it and exclude it: `quorate certificate rotate {}`\n\
                 if it is permanently gone, run `quorate remove {name}` first",
                options.join(" ")
            )
        }
        _ => "fix the problem, then run the command again".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::LogIndex;
    use quorate_fixtures::{FakeDaemon, cluster, shows};

    use super::*;

    /// It would have kept a certificate of an authority that nobody trusts any more.
    #[test]
    fn who_was_let_in_by_another_server_a_moment_ago_is_a_member() {
        let (mut state, local) = cluster();
        let daemon = FakeDaemon::start(move |request| {
            state.applied = LogIndex(7);
            let before = shows(&state, &local);
            match request {
                Request::Attribute { .. } => vec![Response::Done {
                    text: String::new(),
                    index: LogIndex(9),
                }],
                Request::Watch => {
                    state.applied = LogIndex(9);
                    state.members.insert("n3".into(), Member::default());
                    vec![before, shows(&state, &local)]
                }
                _ => vec![before],
            }
        });
        let context = Context {
            socket: daemon.socket.clone(),
            yes: true,
            ..Context::of_tool()
        };
        let all = members(&context, &"n1".into()).unwrap();
        let names: Vec<&str> = all.iter().map(|member| member.name.as_str()).collect();
        assert_eq!(names, ["n1", "n2", "n3", "w"]);
    }
}
