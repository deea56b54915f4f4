//! Compatibility names: the tools that agents and operators know, with the arguments that they use.
//! The daemon puts links of these names into a directory of its own for its agents.
#![forbid(unsafe_code)]

// Its `eprint!` and `eprintln!` replace the standard ones.
#[cfg(not(test))]
#[macro_use]
extern crate quorate_client;

#[cfg(test)]
mod agent_options;
mod attrd_updater;
mod attribute;
mod cib_tree;
mod cibadmin;
mod cluster;
mod corosync;
mod crm;
mod crm_diff;
mod crm_failcount;
mod crm_mon;
mod crm_mon_daemon;
mod crm_mon_form;
mod crm_mon_parts;
mod crm_mon_sections;
mod crm_mon_text;
mod crm_mon_xml;
mod crm_node;
mod crm_resource;
mod crm_ticket;
mod crm_verify;
mod crmadmin;
mod fence_events;
#[cfg(test)]
mod fixed;
mod help;
mod installed;
mod lineage;
mod options;
mod output;
mod patchset;
mod properties;
mod report;
mod rewrite;
pub mod simulate;
mod stonith_admin;
#[cfg(test)]
mod tests;
mod wait;
mod xml;

use std::process::ExitCode;

use quorate_client::context::Context;
use quorate_client::error::Result;

use cluster::Body;
use options::Opt;

/// A compatibility tool. `--help` and `--version` are answered from this description, before the tool runs.
pub struct Tool {
    name: &'static str,
    /// What it does, in one line.
    summary: &'static str,
    /// Its usual command lines, without the name.
    usage: &'static [&'static str],
    /// The closest native command. `--help` and every usage error name it.
    native: &'static str,
    /// Its options, including those that are refused.
    options: &'static [Opt],
    run: Run,
}

/// Runs a verb of `quorate`, given its words without the program's name. `crm` carries out many of its commands that way.
pub type RunVerb = fn(&[&str], &Context) -> Result;

/// How a tool runs.
enum Run {
    /// It returns its output and exit code.
    Body(Body),
    /// It prints its own output.
    Main(fn(&[String]) -> ExitCode),
    /// It prints its own output and its own `--help`.
    MainWithHelp(fn(&[String]) -> ExitCode),
    /// The same, and it runs native verbs.
    Shell(fn(&[String], RunVerb) -> ExitCode),
}

const TOOLS: &[Tool] = &[
    Tool {
        name: "crm",
        summary: "Configure and manage the cluster with crmsh's commands",
        usage: &[
            "[OPTIONS] COMMAND...",
            "[OPTIONS] [LEVEL] < FILE",
            "LEVEL help",
        ],
        native: "quorate --help",
        options: crm::OPTIONS,
        run: Run::Shell(crm::run),
    },
    Tool {
        name: "crm_mon",
        summary: "Show the status of the cluster",
        usage: &["-1 [OPTIONS]", "-d -p PIDFILE [OPTIONS]"],
        native: "quorate status",
        options: crm_mon::OPTIONS,
        run: Run::Main(crm_mon::run),
    },
    Tool {
        name: "crm_attribute",
        summary: "Read and change node attributes and cluster options",
        usage: &["-n NAME [-G | -v VALUE | -D] [OPTIONS]"],
        native: "quorate property",
        options: attribute::OPTIONS,
        run: Run::Body(attribute::crm_attribute),
    },
    Tool {
        name: "crm_master",
        summary: "Read and change a resource's promotion score",
        usage: &["[-G | -v SCORE | -D] [OPTIONS]"],
        native: "quorate explain RESOURCE",
        options: attribute::MASTER_OPTIONS,
        run: Run::Body(attribute::crm_master),
    },
    Tool {
        name: "crm_standby",
        summary: "Read and change a node's standby mode",
        usage: &["[-G | -v on|off | -D] [-N NODE]"],
        native: "quorate standby NODE",
        options: attribute::STANDBY_OPTIONS,
        run: Run::Body(attribute::crm_standby),
    },
    Tool {
        name: "crm_failcount",
        summary: "Read and clear a resource's fail count",
        usage: &["-r RESOURCE [-G | -D] [OPTIONS]"],
        native: "quorate cleanup RESOURCE",
        options: crm_failcount::OPTIONS,
        run: Run::Body(crm_failcount::run),
    },
    Tool {
        name: "crm_node",
        summary: "Show the nodes of the cluster",
        usage: &["COMMAND [OPTIONS]"],
        native: "quorate status",
        options: crm_node::OPTIONS,
        run: Run::Body(crm_node::run),
    },
    Tool {
        name: "crm_resource",
        summary: "Query and manage resources",
        usage: &["COMMAND [-r RESOURCE] [OPTIONS]"],
        native: "quorate --help",
        options: crm_resource::OPTIONS,
        run: Run::Body(crm_resource::run),
    },
    Tool {
        name: "crm_simulate",
        summary: "Show what the scheduler would do",
        usage: &["-x FILE | -L [OPTIONS]"],
        native: "quorate simulate",
        options: &[],
        run: Run::MainWithHelp(crate::simulate::tool),
    },
    Tool {
        name: "attrd_updater",
        summary: "Read and change transient node attributes",
        usage: &["-n NAME [-Q | -U VALUE | -D] [OPTIONS]"],
        native: "quorate status",
        options: attrd_updater::OPTIONS,
        run: Run::Body(attrd_updater::run),
    },
    Tool {
        name: "crm_diff",
        summary: "Create and apply patches between two CIBs",
        usage: &["-o OLD -n NEW", "-o OLD -p PATCH"],
        native: "quorate plan FILE",
        options: crm_diff::OPTIONS,
        run: Run::Body(crm_diff::run),
    },
    Tool {
        name: "crm_verify",
        summary: "Check a configuration for errors",
        usage: &["-L | -x FILE | -p | -X XML [-V]"],
        native: "quorate check FILE",
        options: crm_verify::OPTIONS,
        run: Run::Body(crm_verify::run),
    },
    Tool {
        name: "crm_ticket",
        summary: "Show, grant and revoke tickets",
        usage: &[
            "-l | -L | -w | -q | -c [-t TICKET]",
            "-t TICKET -g | -r --force",
        ],
        native: "quorate ticket",
        options: crm_ticket::OPTIONS,
        run: Run::Body(crm_ticket::run),
    },
    Tool {
        name: "cibadmin",
        summary: "Read and change the cluster information base (CIB) as XML",
        usage: &["COMMAND [OPTIONS]"],
        native: "quorate edit",
        options: cibadmin::OPTIONS,
        run: Run::Body(cibadmin::run),
    },
    Tool {
        name: "crmadmin",
        summary: "Show the leader, the members, and whether a node responds",
        usage: &["-S NODE | -D | -N [TYPES] | -P [OPTIONS]"],
        native: "quorate status",
        options: crmadmin::OPTIONS,
        run: Run::Body(crmadmin::run),
    },
    Tool {
        name: "stonith_admin",
        summary: "Fence nodes, and show fence devices and the fencing history",
        usage: &["COMMAND [OPTIONS]"],
        native: "quorate fence --help",
        options: stonith_admin::OPTIONS,
        run: Run::Body(stonith_admin::run),
    },
    Tool {
        name: "corosync-quorumtool",
        summary: "Show the quorum and the members in contact",
        usage: &["[-s | -l] [OPTIONS]"],
        native: "quorate status",
        options: corosync::QUORUMTOOL_OPTIONS,
        run: Run::Body(corosync::quorumtool),
    },
    Tool {
        name: "corosync-cfgtool",
        summary: "Show the links between the members",
        usage: &["-s [-b] [-i LINK] | -n | -a ID"],
        native: "quorate status",
        options: corosync::CFGTOOL_OPTIONS,
        run: Run::Body(corosync::cfgtool),
    },
    Tool {
        name: "pacemakerd",
        summary: "Report the Pacemaker version whose tools Quorate provides",
        usage: &["--version"],
        native: "systemctl status quorate",
        options: &[],
        run: Run::Body(cluster::pacemakerd),
    },
];

impl Tool {
    /// Runs it with the arguments that follow its name.
    pub fn run(&self, arguments: &[String], run_verb: RunVerb) -> ExitCode {
        if let Some(text) = help::answer(self, arguments) {
            return cluster::Said::out(text).print(self.name);
        }
        quorate_client::cib_file::select();
        match self.run {
            Run::Body(body) => {
                let said = help::with_hint(self, cluster::run(body, arguments));
                output::early_failure(self.name, arguments, said).print(self.name)
            }
            Run::Main(main) | Run::MainWithHelp(main) => main(arguments),
            Run::Shell(main) => main(arguments, run_verb),
        }
    }
}

/// The tool of that name.
pub fn by_name(name: &str) -> Option<&'static Tool> {
    TOOLS.iter().find(|tool| tool.name == name)
}

/// All names.
pub fn list() -> impl Iterator<Item = &'static str> {
    TOOLS.iter().map(|tool| tool.name)
}

/// All names, for a message.
pub fn names() -> String {
    list().collect::<Vec<_>>().join(", ")
}
