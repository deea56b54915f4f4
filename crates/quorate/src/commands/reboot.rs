//! `quorate reboot NODE|--all`.

use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};

/// Arguments.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("nodes").required(true))]
pub struct Args {
    /// The node.
    #[arg(group = "nodes")]
    node: Option<String>,
    /// Reboot all nodes, one at a time. This node is the last.
    #[arg(long, group = "nodes")]
    all: bool,
    /// Command prefix for running commands on another host; `{node}` is replaced with its name
    /// [default: ssh -o BatchMode=yes {node}].
    #[arg(long, value_name = "COMMAND")]
    via: Option<String>,
    /// Seconds to wait for a node to drain, and again for it to return with all its services
    /// [default: 1800, and longer while a state transfer is in progress].
    #[arg(long, value_name = "SECONDS")]
    timeout: Option<u32>,
}

/// Reboots them in turn.
pub fn run(args: Args, context: &Context) -> Result {
    let (node, via) = (args.node.as_deref(), args.via.as_deref());
    let nodes = quorate_operations::reboot::run(context, node, via, args.timeout)?;
    if context.json {
        let names = Vec::from_iter(nodes.iter().map(|node| &node.0));
        println!("{}", serde_json::json!({ "rebooted": names }));
    }
    Ok(Exit::Done)
}
