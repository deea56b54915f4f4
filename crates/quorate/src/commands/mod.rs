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
pub mod blueprint;
pub mod certificate;
pub mod check;
pub mod cleanup;
pub mod clear;
pub mod client;
pub mod clustercheck;
pub mod completions;
pub mod configure;
pub mod connect;
pub mod connections;
pub mod database;
pub mod directories;
pub mod drill;
pub mod edit;
pub mod explain;
pub mod fence;
pub mod galera;
pub mod history;
pub mod import;
pub mod init;
pub mod join;
pub mod lab;
pub mod leave;
pub mod maintenance;
pub mod man_pages;
pub mod metrics;
pub mod move_;
pub mod notify;
pub mod online;
pub mod plan;
pub mod property;
pub mod reboot;
pub mod recover;
pub mod remove;
pub mod render;
pub mod renew;
pub mod report;
pub mod reprobe;
pub mod restart;
pub mod restore;
pub mod run;
pub mod show;
pub mod simulate;
pub mod site;
pub mod standby;
pub mod start;
pub mod status;
pub mod stop;
pub mod ticket;
pub mod token;
pub mod tool;
pub mod top;
pub mod up;
pub mod version;
pub mod watch;
pub mod web;

use quorate_client::context::Context;
use quorate_client::error::Result;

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
    /// Show the cluster's status: blocked items, nodes, resources and failures.
    Status => status;
    /// Explain why a resource runs where it does, or why it is not running.
    Explain => explain;
    /// Show recent incidents: the cause, what the cluster did, and each outage.
    History => history;
    /// Watch and operate the cluster in a full-screen terminal view.
    Top => top;
    /// Serve the cluster's web page and its Prometheus metrics.
    Web => web;
    /// Print the cluster's metrics in Prometheus' format.
    Metrics => metrics;
    /// Test the mail and the webhooks by which a site reports its problems.
    Notify => notify;
    /// Collect the logs, states and decisions of all nodes into an archive; read it before you share it.
    Report => report;
    /// Put a node in standby, which moves its resources to other nodes.
    Standby => standby;
    /// Take a node out of standby.
    Online => online;
    /// Drain and reboot a node, or all nodes in turn.
    Reboot => reboot;
    /// Turn maintenance mode on or off, for the cluster or one node.
    Maintenance => maintenance;
    /// Stop a resource and keep it stopped.
    Stop => stop;
    /// Start a stopped resource.
    Start => start;
    /// Restart a resource.
    Restart => restart;
    /// Move a resource to another node.
    Move => move_;
    /// Ban a resource from a node.
    Ban => ban;
    /// Remove a resource's moves and bans.
    Clear => clear;
    /// Clear failures and reprobe the affected resources.
    Cleanup => cleanup;
    /// Clear the operation history and probe where resources are running.
    Reprobe => reprobe;
    /// Fence a node, confirm that it is off, or test its fence devices.
    Fence => fence;
    /// Show a Galera cluster's state, switch its writer, or force a bootstrap.
    Galera => galera;
    /// Back up, restore, copy or import databases; see their activity; change a large table.
    Database => database;
    /// Run on an application's host, and carry its connections through a change of the writer.
    Connect => connect;
    /// Grant, revoke or list the tickets that resources depend on.
    Ticket => ticket;
    /// Run a resource's agent manually, as the cluster would.
    Agent => agent;
    /// Check a configuration for errors, or simulate faults against it.
    Check => check;
    /// Preview the effect of a configuration change, or of an upgrade, on services.
    Plan => plan;
    /// Load a configuration into the cluster.
    Apply => apply;
    /// Show the configuration in crm syntax or as XML.
    Show => show;
    /// Edit the configuration in a text editor.
    Edit => edit;
    /// Change the configuration with `crm configure` commands.
    Configure => configure;
    /// Show or set cluster options.
    Property => property;
    /// Back up the configuration to a file. For the data, see `quorate database`.
    Backup => backup;
    /// Restore an earlier configuration. For the data, see `quorate database`.
    Restore => restore;
    /// Show what the scheduler would do for a CIB, like `crm_simulate`.
    Simulate => simulate;
    /// Write a site file that describes hosts and services.
    Blueprint => blueprint;
    /// Write a site file for a cluster that Pacemaker runs.
    Import => import;
    /// Set up or update the hosts, the cluster and the services of a site file.
    Up => up;
    /// Show who has applied which change of the site file, and where the backups are.
    Site => site;
    /// Write a site's files to a directory, for other deployment tools.
    Render => render;
    /// Create a cluster with this host as its first node.
    Init => init;
    /// Create join tokens.
    Token => token;
    /// Join a cluster with a token.
    Join => join;
    /// Run this node's daemon in the foreground.
    Run => run;
    /// Remove this node from its cluster.
    Leave => leave;
    /// Remove another node from the cluster.
    Remove => remove;
    /// Restore quorum after a majority of the nodes is permanently lost.
    Recover => recover;
    /// Manage the credentials of remote operators.
    Client => client;
    /// Show this node's certificate, or rotate the certificate authority (CA).
    Certificate => certificate;
    /// Renew the certificates and token keys of this host's services now.
    Renew => renew;
    /// Probe a site's services as a new client would, and report to the cluster.
    Watch => watch;
    /// Inject a fault and check that the failover finishes within its budget.
    Drill => drill;
    /// Run a test cluster of simulated hosts on this machine.
    Lab => lab;
    /// Serve a load balancer's health check for the local Galera server.
    Clustercheck => clustercheck;
    /// Track or drain clients' connections; a site's units run this.
    Connections => connections;
    /// Run one of Pacemaker's tools by name: crm, crm_mon, crm_resource, cibadmin and others.
    Tool => tool;
    /// Print the completion script for a shell.
    Completions => completions;
    /// Write the man pages.
    #[command(hide = true)]
    ManPages => man_pages;
    /// Show the versions of this program, the daemon and the cluster protocol.
    Version => version;
}
