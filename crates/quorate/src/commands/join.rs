//! `quorate join TOKEN`: enter a cluster.

use std::net::{SocketAddr, UdpSocket};

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::host::host_name;
use quorate_node::join::{JoinError, JoinPlan, join};
use quorate_node::pki::token::Token;

use super::directories::{Directories, complete};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The token printed by `quorate token create` on a server of the cluster. Use `-` to read it
    /// from standard input, because other users of this host can see command-line arguments.
    token: String,
    /// This node's name in the cluster [default: the host name].
    #[arg(long)]
    name: Option<String>,
    /// This host's address for heartbeats; repeat it for a second network [default: the addresses
    /// from which this host reaches each of the cluster's networks].
    #[arg(long = "address", value_name = "ADDRESS[:PORT]")]
    addresses: Vec<String>,
    /// Make this node a witness: it votes, but runs no resources unless a constraint names it.
    #[arg(long)]
    witness: bool,
    /// Make this a non-voting node that only runs resources, for very large clusters.
    #[arg(long, conflicts_with = "witness")]
    no_vote: bool,
    #[command(flatten)]
    directories: Directories,
}

/// Joins.
pub fn run(args: Args, context: &Context) -> Result {
    let text = match args.token.as_str() {
        "-" => {
            let mut line = String::new();
            let read = std::io::stdin().read_line(&mut line);
            read.map_err(|e| {
                Error::new(
                    ErrorCode::Io,
                    format!("cannot read standard input: {e}"),
                    "",
                )
            })?;
            line
        }
        given => given.to_owned(),
    };
    let token =
        Token::parse(text.trim()).map_err(|e| Error::new(ErrorCode::Usage, e.to_string(), ""))?;
    let mut addresses = complete(&args.addresses)?;
    if addresses.is_empty() {
        let own = own_addresses(&token);
        if own.is_empty() {
            return Err(Error::new(
                ErrorCode::CannotJoin,
                "this host has no route to the cluster's addresses",
                "give this host's address on the cluster's network with --address",
            ));
        }
        addresses = complete(&own)?;
    }
    let plan = JoinPlan {
        token,
        name: args.name.unwrap_or_else(host_name),
        addresses,
        is_witness: args.witness,
        is_remote: args.no_vote,
    };
    let paths = args.directories.paths();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|e| {
            Error::new(
                ErrorCode::System,
                format!("cannot start the event loop: {e}"),
                "",
            )
        })?;
    let joined = runtime.block_on(join(&paths, &plan)).map_err(|e| match e {
        JoinError::Refused { reason, help } => Error::new(
            ErrorCode::Refused,
            format!("the cluster rejected this node: {reason}"),
            help,
        ),
        JoinError::Unreachable(problems) => Error::new(
            ErrorCode::CannotJoin,
            format!("cannot connect to any node of the cluster: {problems}"),
            "check that the daemon is running there and that the firewall allows its port",
        ),
        other => Error::new(ErrorCode::CannotJoin, other.to_string(), ""),
    })?;
    let config = joined.config;
    let warning = joined
        .fencing_gap
        .map(|(why, help)| format!("node {}: {why}\n  help: {help}", config.name));
    if let Some(warning) = &warning {
        eprintln!("warning: {warning}");
    }
    if context.json {
        println!(
            "{}",
            serde_json::json!({"node": config.name, "cluster": config.cluster, "links": config.links, "warning": warning})
        );
        return Ok(Exit::Done);
    }
    println!(
        "Joined cluster `{}` as `{}` at {}.",
        config.cluster,
        config.name,
        config.links.join(" and ")
    );
    println!("Next:\n  systemctl enable --now quorate     start the daemon (or `quorate run`)");
    Ok(Exit::Done)
}

/// The addresses that this host would use towards each of the cluster's networks. Nothing is sent.
fn own_addresses(token: &Token) -> Vec<String> {
    let mut own: Vec<String> = Vec::new();
    for address in token
        .addresses
        .iter()
        .filter_map(|address| own_address(address))
    {
        // Two networks behind one interface are one link from here.
        if !own.contains(&address) {
            own.push(address);
        }
    }
    own
}

fn own_address(to: &str) -> Option<String> {
    let to: SocketAddr = to.parse().ok()?;
    let any: SocketAddr = if to.is_ipv4() {
        "0.0.0.0:0".parse().ok()?
    } else {
        "[::]:0".parse().ok()?
    };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(to).ok()?;
    Some(socket.local_addr().ok()?.ip().to_string())
}
