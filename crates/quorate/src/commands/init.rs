//! `quorate init`: make a cluster of this one node.

use std::path::PathBuf;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::host::facts;
use quorate_client::reader::Source;
use quorate_core::base::bounds::TEXT_BYTES_MAX;
use quorate_node::config::{self, NodeConfig, Timing};
use quorate_node::join::{InitPlan, init};

use super::directories::Directories;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// This node's name in the cluster [default: the host name].
    #[arg(long)]
    name: Option<String>,
    /// The cluster's name.
    #[arg(long, default_value = "cluster")]
    cluster: String,
    /// This host's address for heartbeats; repeat it for a second network. The default port is
    /// 5407.
    #[arg(long = "address", required = true, value_name = "ADDRESS[:PORT]")]
    addresses: Vec<String>,
    /// Milliseconds without a heartbeat after which a node is considered lost; must be the same on
    /// all nodes.
    #[arg(long, default_value_t = 1000, value_name = "MS")]
    detection_ms: u64,
    /// Make this node a witness: it votes, but runs no resources unless a constraint names it.
    #[arg(long)]
    witness: bool,
    /// Initial configuration in crm syntax; it can also be applied later.
    #[arg(long, value_name = "FILE")]
    configuration: Option<PathBuf>,
    #[command(flatten)]
    directories: Directories,
}

/// Makes it.
pub fn run(args: Args, context: &Context) -> Result {
    let name = args.name.unwrap_or_else(quorate_client::host::host_name);
    let links = super::directories::complete(&args.addresses)?;
    let configuration = match &args.configuration {
        Some(file) => {
            let source = Source::read(file)?.configuration()?;
            source.refuse_damage()?;
            source.text
        }
        None => String::new(),
    };
    if configuration.len() > TEXT_BYTES_MAX {
        let what = format!(
            "the configuration is too large ({} bytes)",
            configuration.len()
        );
        return Err(Error::new(
            ErrorCode::InvalidFile,
            what,
            format!("the limit is {TEXT_BYTES_MAX} bytes"),
        ));
    }
    let config = NodeConfig {
        name: name.clone(),
        cluster: args.cluster.clone(),
        links,
        witness: args.witness,
        timing: Timing {
            detection_ms: args.detection_ms,
        },
        alert: None,
        watchdog: None,
        watchdog_s: None,
        watchdog_counts: None,
        drain_s: config::NodeConfig::drain_s_default(),
    };
    let paths = args.directories.paths();
    let plan = InitPlan {
        config: config.clone(),
        configuration,
    };
    init(&paths, &plan).map_err(|e| Error::new(ErrorCode::CannotJoin, e.to_string(), ""))?;
    if context.json {
        println!(
            "{}",
            serde_json::json!({
                "node": name, "cluster": args.cluster, "links": config.links,
                "config": paths.node_config(), "state": paths.state,
            })
        );
        return Ok(Exit::Done);
    }
    println!(
        "Created cluster `{}` with its first node `{name}` at {}.",
        args.cluster,
        config.links.join(" and ")
    );
    println!(
        "Settings: {}\nState and keys: {}",
        paths.node_config().display(),
        paths.state.display()
    );
    println!("\nNext:\n  systemctl enable --now quorate     start the daemon (or `quorate run`)");
    println!(
        "  quorate token create               once per additional node; on that node: echo TOKEN | quorate join -"
    );
    let others = facts::other_managers_here();
    if !others.is_empty() {
        println!(
            "\nWARNING: another cluster manager is running or enabled on this host: {}. Before \
             you configure resources in Quorate, put that manager in maintenance mode, so that \
             it stops nothing, and disable it on every host. See the guide to migrating from \
             Pacemaker.",
            Vec::from_iter(others).join(" ")
        );
    }
    if config.links.len() == 1 {
        println!(
            "\nOnly one heartbeat link is configured: if that network fails, the nodes lose \
             contact. If you have a second network, give --address twice."
        );
    }
    Ok(Exit::Done)
}
