//! `quorate fence NODE`, `fence confirm NODE`, `fence check [NODE]`.

mod check;

use std::time::{Duration, Instant};

use quorate_core::api::admin::{FenceAction, LocalView, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::member_named;
use quorate_core::state::{ClusterState, MemberRole, devices};

use crate::cli::context::Context;
use crate::cli::error::{Error, ErrorCode, Exit, Result};
use crate::client::{self, Client, who};
use crate::configure::{Current, Impact, confirm_effect};
use crate::view;

use super::power;

/// How long another node may take to lead.
pub const HANDOVER: Duration = Duration::from_secs(60);
/// The lead is not handed over where the next one lags behind, or an election comes between: it is asked for again.
const ASKED_AGAIN: Duration = Duration::from_secs(10);

/// Arguments.
#[derive(Debug, clap::Args)]
#[command(
    override_usage = "quorate fence NODE [--off | --on]\n       quorate fence confirm NODE [--force]\n       quorate fence check [NODE] [--reset]"
)]
pub struct Args {
    /// The node to fence, or a subcommand. `confirm` declares that a node is powered off. `check`
    /// reads the power state of one or all nodes, from the node that would fence each.
    what: String,
    /// The node for `confirm` or `check`.
    node: Option<String>,
    /// Power the node off and leave it off.
    #[arg(long, conflicts_with = "on")]
    off: bool,
    /// Power the node on.
    #[arg(long)]
    on: bool,
    /// With `check`: also reset each node in turn and wait for it to return.
    #[arg(long, conflicts_with_all = ["on", "off"])]
    reset: bool,
    /// With `confirm`: do not query the fence devices, even though one may report the power as on.
    #[arg(long, conflicts_with_all = ["on", "off", "reset"])]
    force: bool,
    /// With --reset: seconds to wait for each node to return.
    #[arg(
        long,
        default_value_t = 600,
        value_name = "SECONDS",
        requires = "reset"
    )]
    back_within: u64,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    if args.force && args.what != "confirm" {
        return Err(Error::new(
            ErrorCode::Usage,
            "--force applies only to `fence confirm`",
            "usage: quorate fence confirm NODE --force",
        )
        .exit(Exit::Usage));
    }
    match (args.what.as_str(), args.node) {
        ("confirm", Some(node)) => confirm(context, node, args.force),
        ("check", node) => check::run(
            context,
            node,
            args.reset,
            Duration::from_secs(args.back_within),
        ),
        ("confirm", None) => Err(Error::new(
            ErrorCode::Usage,
            "`fence confirm` requires a node",
            "usage: quorate fence confirm NODE",
        )
        .exit(Exit::Usage)),
        (_, Some(other)) => Err(Error::new(
            ErrorCode::Usage,
            format!(
                "unexpected argument `{other}`: `{}` is neither `confirm` nor `check`",
                args.what
            ),
            "usage: quorate fence NODE, quorate fence confirm NODE, or quorate fence check [NODE]",
        )
        .exit(Exit::Usage)),
        (node, None) if args.reset => Err(Error::new(
            ErrorCode::Usage,
            format!(
                "--reset applies only to `fence check`; `fence {node}` resets the node by default"
            ),
            "usage: quorate fence check [NODE] --reset",
        )
        .exit(Exit::Usage)),
        (_, None) => {
            let (action, words) = match (args.off, args.on) {
                (true, _) => (FenceAction::Off, "powered off and left off"),
                (_, true) => (FenceAction::On, "powered on"),
                _ => (
                    FenceAction::Reboot,
                    "powered off without warning, then powered on",
                ),
            };
            let node = client::must_be_member(context, &args.what)?;
            if action != FenceAction::On {
                let question = format!("Node `{node}` will be {words}.");
                confirm_effect(context, &question, |now| Ok(effect(now, &node)))?;
                let own = view::fetch(context)?.1.name;
                hand_over_lead(context, &node.0, &own, HANDOVER)?;
            }
            client::change(context, &Request::fence(node, action, who()))
        }
    }
}

/// What fencing a node would do, as lines for the operator.
pub fn effect(current: &Current, node: &NodeName) -> String {
    let effect = Impact::of_fencing(current, node).text();
    if !devices::levels(&current.state, node).is_empty() {
        return effect;
    }
    let why = devices::why_none(&current.state, node);
    format!("This is expected to fail: {why}. If {node} were powered off:\n{effect}")
}

fn confirm(context: &Context, node: String, is_forced: bool) -> Result {
    // One that was removed without a word is no member any more, and its pair waits for it.
    let (state, local) = view::fetch(context)?;
    let is_it = |removed: &NodeName| removed.0.eq_ignore_ascii_case(&node);
    if !local.removed.iter().any(is_it) {
        client::must_be_member(context, &node)?;
    }
    let node = NodeName(node);
    let target = member_named(&state, &node.0).unwrap_or(&node).clone();
    if !is_forced {
        let readings = power::read(context, &state, &target);
        let way_out = |_: &str| {
            format!(
                "to power it off, run `quorate fence {target}`\n\
                 if you have verified that it is off and the device is wrong, run `quorate fence \
                 confirm {target} --force`"
            )
        };
        // Said also where nobody is asked.
        eprintln!("{}", power::heard(&state, &target, readings, &way_out)?);
    }
    let question = format!(
        "You are confirming that node `{node}` is powered off (unplugged, or shown as off in its \
         management console), not just unreachable.\n\
         If it is still running, its services will be active on two nodes and data on shared \
         disks will be destroyed."
    );
    confirm_effect(context, &question, |now| {
        Ok(Impact::of_fencing(now, &target).text())
    })?;
    client::change(
        context,
        &Request::ConfirmFenced {
            boot: Some(state.boot(&target)),
            node,
            who: who(),
        },
    )
}

/// The leader does not fence itself: another voter leads before its turn comes.
pub fn hand_over_lead(context: &Context, node: &str, own: &str, patience: Duration) -> Result<()> {
    let (state, local) = view::fetch(context)?;
    let leads = |local: &LocalView| local.leader.as_ref().is_some_and(|leader| leader.0 == node);
    if !leads(&local) {
        return Ok(());
    }
    let is_there = |name: &NodeName| {
        name.0 == own
            || local
                .peers
                .iter()
                .any(|peer| peer.name == *name && peer.has_contact)
    };
    let mut others: Vec<&NodeName> = state
        .members
        .iter()
        .filter(|(name, member)| {
            name.0 != node && member.role == MemberRole::Voter && is_there(name)
        })
        .map(|(name, _)| name)
        .collect();
    // This node first: it is not reset before the end.
    others.sort_by_key(|name| name.0 != own);
    let Some(next) = others.first() else {
        return Err(Error::new(
            ErrorCode::NotFenced,
            format!(
                "cannot fence the leader `{node}`: no other voting node is available to take over"
            ),
            "`quorate status` shows the nodes",
        ));
    };
    let end = Instant::now() + patience;
    let is_handed_over =
        |_: &ClusterState, local: &LocalView| local.leader.is_some() && !leads(local);
    loop {
        Client::connect(context)?.ask(&Request::Transfer {
            node: (*next).clone(),
        })?;
        let left = end.saturating_duration_since(Instant::now());
        if view::wait_for(context, left.min(ASKED_AGAIN), &is_handed_over)?.is_some() {
            return Ok(());
        }
        if Instant::now() >= end {
            return Err(Error::new(
                ErrorCode::NotFenced,
                format!("nothing was fenced: {node} is still the leader"),
                format!("check `quorate status` for why {next} cannot take over, then retry"),
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::admin::Response;

    use super::*;
    use crate::fake_daemon::{FakeDaemon, shows};
    use crate::view::tests::cluster;

    /// It went on telling of its changes, and the command waited for ever; without any it was said not to answer.
    #[test]
    fn a_leader_that_keeps_the_lead_is_not_fenced_and_that_is_said() {
        for changes in [1, 1_000] {
            let (state, local) = cluster();
            let daemon = FakeDaemon::start(move |request| match request {
                Request::Watch => vec![shows(&state, &local); changes],
                Request::State => vec![shows(&state, &local)],
                _ => vec![Response::Done {
                    text: String::new(),
                    index: Default::default(),
                }],
            });
            let patience = Duration::from_millis(50);
            let error = hand_over_lead(&daemon.context, "n1", "n2", patience).unwrap_err();
            assert_eq!(error.reason, "nothing was fenced: n1 is still the leader");
            assert_eq!(error.exit, Exit::Failed);
        }
    }
}
