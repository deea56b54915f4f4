//! Quorate's own resource agents. Each file in `resource.d/quorate` runs `quorate ocf-agent NAME ACTION`.
//!
//! [`clustercheck`] answers a load balancer's health check for the database on this host. It does not ask the cluster manager.
#![forbid(unsafe_code)]

// Its `eprint!` and `eprintln!` replace the standard ones.
#[cfg(not(test))]
#[macro_use]
extern crate quorate_client;

mod address;
mod call;
pub mod clustercheck;
pub mod connections;
mod daemon;
mod galera;
mod handover;
mod haproxy;
mod hook;
mod mariadb;
pub mod my_cnf;
mod outdated;
mod probe_port;
mod route;
mod server;
mod sessions;
mod sql;
mod writer;

use std::process::ExitCode;

pub use writer::{role as writer_role, set_open as set_writer_open, token as writer_token};

use call::{Agent, Call, Code, Failure};

const AGENTS: [&Agent; 9] = [
    &mariadb::AGENT,
    &galera::AGENT,
    &writer::AGENT,
    &route::AGENT,
    &connections::drain_agent::AGENT,
    &hook::AGENT,
    &probe_port::AGENT,
    &connections::entrance::AGENT,
    &address::AGENT,
];

/// Runs an action and returns its OCF exit code.
pub fn run(arguments: &[String]) -> ExitCode {
    let outcome = match arguments {
        [name, action] => match AGENTS.iter().find(|agent| agent.name == name) {
            Some(agent) => Call::from_environment(agent).run(action),
            None => Err(Failure::new(
                Code::NotInstalled,
                format!("unknown agent `{name}`"),
            )),
        },
        _ => Err(Failure::new(
            Code::Usage,
            "expected one action: start, stop, monitor, validate-all or meta-data",
        )),
    };
    let Err(failure) = outcome else {
        return ExitCode::SUCCESS;
    };
    if !failure.reason.is_empty() {
        eprintln!("ocf-exit-reason:{}", failure.reason);
    }
    ExitCode::from(failure.code as u8)
}
