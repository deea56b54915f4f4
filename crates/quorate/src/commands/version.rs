//! `quorate version`.

use quorate_client::connection::{self, Client, unexpected, who};
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::base::level::Level;
use quorate_core::state::{ClusterState, Member};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Hold the cluster at this protocol version. Before a downgrade, use it to lower the version.
    #[arg(long, value_name = "LEVEL", conflicts_with = "release")]
    hold: Option<u32>,
    /// Release the hold, so that the protocol version rises once every member supports the next
    /// one.
    #[arg(long)]
    release: bool,
}

/// `cargo xtask package` sets it.
const COMMIT: Option<&str> = option_env!("QUORATE_COMMIT");

/// Prints the version of this program, that of the daemon where one runs, and the level of the cluster.
pub fn run(args: Args, context: &Context) -> Result {
    let seen = match args.hold.is_some() || args.release {
        true => Some(hold(context, args.hold.map(Level))?),
        false => connection::fetch(context).ok(),
    };
    let version = env!("CARGO_PKG_VERSION");
    if context.json {
        println!("{:#}", json(version, seen.as_ref()));
        return Ok(Exit::Done);
    }
    println!("quorate {version}");
    if let Some(commit) = COMMIT {
        println!("built from commit {commit}");
    }
    let Some((state, local)) = seen else {
        println!("the daemon is not reachable");
        return Ok(Exit::Done);
    };
    if local.version == version {
        println!("the daemon runs the same version");
    } else {
        println!(
            "the daemon runs version {}; `systemctl reload quorate` restarts it without affecting resources",
            local.version
        );
    }
    println!("{}", level(&state, &local.name));
    Ok(Exit::Done)
}

/// Holds the level, or lets it go; gives the state that has it.
fn hold(context: &Context, hold: Option<Level>) -> Result<(ClusterState, LocalView)> {
    let ask = |hold| Client::connect(context)?.ask(&Request::Level { hold, who: who() });
    // The cluster goes down one version at a time.
    if let Some(wanted) = hold.filter(|it| *it >= Level::FIRST) {
        for level in (wanted.next().0..connection::fetch(context)?.0.level.0).rev() {
            ask(Some(Level(level)))?;
        }
    }
    match ask(hold)? {
        Response::Done { index, .. } => connection::fetch_applied(context, index),
        other => Err(unexpected(&other)),
    }
}

/// One sentence on the cluster's level: also why it is lower than it could be.
fn level(state: &ClusterState, own: &str) -> String {
    let runs = format!("the cluster uses protocol version {}", state.level);
    let speakers = |level: Level| -> Vec<&str> {
        let members = state
            .members
            .iter()
            .filter(|(_, member)| member.speaks == level);
        members.map(|(name, _)| name.0.as_str()).collect()
    };
    let highest = state.members.values().map(|member| member.speaks).max();
    let Some(highest) = highest.filter(|highest| *highest > state.level) else {
        return runs;
    };
    let newest = speakers(highest);
    let could = if newest.contains(&own) {
        "this node".to_owned()
    } else {
        newest.join(", ")
    };
    match held_by(state).as_slice() {
        [] => format!(
            "{runs}. Every member supports a newer one, so it will rise shortly unless it is \
             held (to release a hold: quorate version --release)"
        ),
        older => format!(
            "{runs}. Version {highest} is supported by {could}, but not by {}. It rises \
             automatically when all members are upgraded",
            older.join(", ")
        ),
    }
}

/// The members whose version keeps the level from rising.
fn held_by(state: &ClusterState) -> Vec<&str> {
    let speaks_more = |member: &&Member| member.speaks > state.level;
    if !state.members.values().any(|member| speaks_more(&member)) {
        return Vec::new();
    }
    let older = state
        .members
        .iter()
        .filter(|(_, member)| !speaks_more(member));
    older.map(|(name, _)| name.0.as_str()).collect()
}

fn json(version: &str, seen: Option<&(ClusterState, LocalView)>) -> serde_json::Value {
    let members = seen.map(|(state, _)| {
        state
            .members
            .iter()
            .map(|(name, member)| (name.0.clone(), serde_json::json!(member.speaks.0)))
            .collect::<serde_json::Map<_, _>>()
    });
    serde_json::json!({
        "version": version,
        "commit": COMMIT,
        "daemon": seen.map(|(_, local)| &local.version),
        "level": seen.map(|(state, _)| state.level.0),
        "held_by": seen.map(|(state, _)| held_by(state)),
        "members": members,
    })
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::LogIndex;
    use quorate_fixtures::{FakeDaemon, shows};

    use super::*;

    /// The leader had answered, and this node had not applied it yet.
    #[test]
    fn the_level_that_is_shown_is_the_one_that_was_asked_for() {
        let state = |applied| ClusterState {
            applied: LogIndex(applied),
            ..ClusterState::default()
        };
        let local = LocalView::default();
        let daemon = FakeDaemon::start(move |request| match request {
            Request::Level { .. } => vec![Response::Done {
                text: String::new(),
                index: LogIndex(9),
            }],
            Request::Watch => vec![shows(&state(8), &local), shows(&state(9), &local)],
            _ => vec![shows(&state(8), &local)],
        });
        let context = Context {
            socket: daemon.socket.clone(),
            yes: true,
            ..Context::of_tool()
        };
        let (seen, _) = hold(&context, Some(Level(1))).unwrap();
        assert_eq!(seen.applied, LogIndex(9));
    }

    #[test]
    fn who_keeps_the_level_down_is_named() {
        let state = |level: u32, speaks: [u32; 3]| {
            let members = ["n1", "n2", "n3"]
                .into_iter()
                .zip(speaks)
                .map(|(name, speaks)| {
                    let speaks = Level(speaks);
                    (
                        name.into(),
                        Member {
                            speaks,
                            ..Member::default()
                        },
                    )
                });
            ClusterState {
                level: Level(level),
                members: members.collect(),
                ..ClusterState::default()
            }
        };
        let said = [
            level(&state(1, [1, 1, 1]), "n1"),
            level(&state(1, [2, 1, 1]), "n1"),
            level(&state(1, [2, 1, 2]), "n2"),
            level(&state(1, [2, 2, 2]), "n1"),
        ];
        insta::assert_snapshot!(said.join("\n"), @r"
        the cluster uses protocol version 1
        the cluster uses protocol version 1. Version 2 is supported by this node, but not by n2, n3. It rises automatically when all members are upgraded
        the cluster uses protocol version 1. Version 2 is supported by n1, n3, but not by n2. It rises automatically when all members are upgraded
        the cluster uses protocol version 1. Every member supports a newer one, so it will rise shortly unless it is held (to release a hold: quorate version --release)
        ");
    }
}
