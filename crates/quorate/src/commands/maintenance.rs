//! `quorate maintenance on|off [NODE]`: leave resources alone. That of the whole cluster is its option `maintenance-mode`.

use quorate_client::configure::{Current, backups};
use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::{Request, Switch};
use quorate_core::base::ids::NodeName;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// `on`: nothing is started, stopped, recovered or fenced. `off`: resume normal management.
    #[arg(value_name = "on|off", hide_possible_values = true)]
    switch: OnOff,
    /// Apply only to this node, which is still fenced if it becomes unreachable [default: the whole
    /// cluster].
    node: Option<String>,
}

/// On or off.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum OnOff {
    /// On.
    On,
    /// Off.
    Off,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    let switch = match args.switch {
        OnOff::On => Switch::On,
        OnOff::Off => Switch::Off,
    };
    // Who is elsewhere has no place for it, and masks where the passwords are.
    if args.node.is_none()
        && context.remote.is_none()
        && let Err(reason) = backups::keep(&Current::fetch(context)?)
    {
        context.note(&format!(
            "warning: cannot back up the configuration: {reason}"
        ));
    }
    connection::change(
        context,
        &Request::Maintenance {
            node: args.node.map(NodeName),
            switch,
            who: who(),
        },
    )
}
