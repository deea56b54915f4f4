//! The verbs, one file each. A file has `pub struct Args` (clap) and
//! `pub fn run(args: Args, context: &Context) -> Result<Exit>`; its two lines below hook it in.

#![allow(
    clippy::needless_pass_by_value,
    reason = "a verb owns its arguments, whether it keeps them or not"
)]

// Named here and not by the macro below: rustfmt visits no module that a macro declares.
pub mod agent;
pub mod apply;
pub mod backup;
pub mod ban;
pub mod certificate;
pub mod check;
pub mod cleanup;
pub mod clear;
pub mod client;
pub mod clustercheck;
pub mod configure;
pub mod directories;
pub mod drill;
pub mod duration;
pub mod edit;
pub mod explain;
pub mod fence;
pub mod history;
pub mod init;
pub mod join;
pub mod lab;
pub mod leave;
pub mod maintenance;
pub mod move_;
pub mod online;
pub mod plan;
pub mod power;
pub mod property;
mod ready;
pub mod recover;
pub mod remove;
pub mod reprobe;
pub mod restart;
pub mod restore;
pub mod run;
pub mod show;
pub mod simulate;
pub mod standby;
pub mod start;
pub mod status;
pub mod stop;
pub mod ticket;
pub mod token;
pub mod tool;
pub mod version;

use crate::context::Context;
use crate::error::Result;

macro_rules! verbs {
    ($($(#[$meta:meta])* $variant:ident => $module:ident;)*) => {
        /// A verb with its arguments.
        #[derive(Debug, clap::Subcommand)]
        pub enum Command {
            $($(#[$meta])* $variant($module::Args),)*
        }

        impl Command {
            /// Runs it.
            pub fn run(self, context: &Context) -> Result {
                match self {
                    $(Self::$variant(args) => $module::run(args, context),)*
                }
            }
        }
    };
}

// In the order in which the help lists them: what is looked for at night comes first.
verbs! {
    /// Show what is blocked, nodes, resources, failures.
    Status => status;
    /// Show why a resource is where it is, or why it is not.
    Explain => explain;
    /// Show what happened, and why.
    History => history;
    /// Move the resources off a node.
    Standby => standby;
    /// Let a node run resources again.
    Online => online;
    /// Leave resources alone while you work on them.
    Maintenance => maintenance;
    /// Stop a resource until you start it again.
    Stop => stop;
    /// Let a resource run that was stopped.
    Start => start;
    /// Stop a resource and start it again.
    Restart => restart;
    /// Move a resource to another node.
    Move => move_;
    /// Forbid a resource on a node.
    Ban => ban;
    /// Take back moves and bans.
    Clear => clear;
    /// Forget failures and look again.
    Cleanup => cleanup;
    /// Find out anew what runs where.
    Reprobe => reprobe;
    /// Power a node off and on, confirm that it is off, or read its power state.
    Fence => fence;
    /// Grant, revoke or list the tickets that resources depend on.
    Ticket => ticket;
    /// Run an agent by hand, exactly as the cluster does.
    Agent => agent;
    /// Find what is wrong with a configuration before anything runs by it.
    Check => check;
    /// Show what a configuration would change: text and services.
    Plan => plan;
    /// Put a configuration in force.
    Apply => apply;
    /// Show the configuration as it was written, or as XML.
    Show => show;
    /// Change the configuration in an editor.
    Edit => edit;
    /// Change single statements, with the words of `crm configure`.
    Configure => configure;
    /// Show or set cluster options.
    Property => property;
    /// Write the configuration to a file.
    Backup => backup;
    /// Put a former configuration in force.
    Restore => restore;
    /// Say what would be decided for an information base, as crm_simulate does.
    Simulate => simulate;
    /// Make a cluster of this one node.
    Init => init;
    /// Make a token that lets another node join.
    Token => token;
    /// Enter a cluster with a token.
    Join => join;
    /// Run the daemon of this node.
    Run => run;
    /// Take this node out of its cluster.
    Leave => leave;
    /// Take another node out of the cluster.
    Remove => remove;
    /// Go on after most nodes are lost for good.
    Recover => recover;
    /// Let an operator ask the cluster from another machine, or stop letting him.
    Client => client;
    /// Show whose this host's certificate is, and until when; change the cluster's authority.
    Certificate => certificate;
    /// Break something on purpose, watch, and judge against what the configured timers promise.
    Drill => drill;
    /// Hosts on this machine to rehearse on.
    Lab => lab;
    /// Answer a load balancer's health check of the database on this host.
    Clustercheck => clustercheck;
    /// Run one of Pacemaker's tools by name: crm, crm_mon, crm_resource, cibadmin and others.
    Tool => tool;
    /// Version of this program and of the daemon.
    Version => version;
}
