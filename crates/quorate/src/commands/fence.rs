//! `quorate fence NODE`, `fence confirm NODE`, `fence check [NODE]`.

use std::time::Duration;

use quorate_client::configure::{Impact, confirm_effect};
use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::fence::{HANDOVER, effect, hand_over_lead};
use quorate_client::power;
use quorate_core::api::admin::{FenceAction, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::member_named;
use quorate_operations::fence_check::{self, Checked};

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
        ("check", node) => {
            let (is_single, patience) = (node.is_some(), Duration::from_secs(args.back_within));
            let all = fence_check::run(context, node, args.reset, patience)?;
            let is_good = all.iter().all(Checked::is_good);
            let nodes = Vec::from_iter(all.iter().map(Checked::json));
            match nodes.as_slice() {
                _ if !context.json => {}
                [one] if is_single => println!("{one}"),
                _ => println!("{}", serde_json::json!({"nodes": nodes, "good": is_good})),
            }
            Ok(if is_good { Exit::Done } else { Exit::Attention })
        }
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
            let node = connection::must_be_member(context, &args.what)?;
            if action != FenceAction::On {
                let question = format!("Node `{node}` will be {words}.");
                confirm_effect(context, &question, |now| Ok(effect(now, &node)))?;
                let own = connection::fetch(context)?.1.name;
                hand_over_lead(context, &node.0, &own, HANDOVER)?;
            }
            connection::change(context, &Request::fence(node, action, who()))
        }
    }
}

fn confirm(context: &Context, node: String, is_forced: bool) -> Result {
    // One that was removed without a word is no member any more, and its pair waits for it.
    let (state, local) = connection::fetch(context)?;
    let is_it = |removed: &NodeName| removed.0.eq_ignore_ascii_case(&node);
    if !local.removed.iter().any(is_it) {
        connection::must_be_member(context, &node)?;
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
    connection::change(
        context,
        &Request::ConfirmFenced {
            boot: Some(state.boot(&target)),
            node,
            who: who(),
        },
    )
}
