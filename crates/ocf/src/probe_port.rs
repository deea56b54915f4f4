//! `ocf:quorate:address-probe`: accepts a load balancer's TCP probe, so that the balancer sends a virtual address to this host.
//!
//! The listener is socat, in a transient unit of systemd.

use std::net::{Ipv4Addr, TcpListener};
use std::num::NonZeroU16;
use std::process::Command;

use crate::call::{Agent, Call, Failure, Outcome, Parameter};
use crate::connections::output;

pub const AGENT: Agent = Agent {
    name: "address-probe",
    summary: "Accepts the TCP probe of a load balancer that routes a virtual address to this host",
    parameters: &[&[Parameter(
        "port",
        None,
        "The TCP port that the load balancer probes.",
    )]],
    reloadable: &[],
    timeout_s: 20,
    act: |call, action| match action {
        "start" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(match is_running(call) {
            true => Ok(()),
            false => Err(Failure::not_running()),
        }),
        "validate-all" => Some(call.parsed::<NonZeroU16>("port").map(drop)),
        _ => None,
    },
};

fn unit(call: &Call) -> String {
    let port = call.parsed::<u16>("port").unwrap_or_default();
    format!("quorate-address-probe-{port}.service")
}

fn is_running(call: &Call) -> bool {
    output(Command::new("systemctl").args(["is-active", &unit(call)])).is_ok()
}

fn start(call: &Call) -> Outcome {
    let port: NonZeroU16 = call.parsed("port")?;
    if is_running(call) {
        return Ok(());
    }
    // socat would fail only after this start has been reported as successful.
    TcpListener::bind((Ipv4Addr::UNSPECIFIED, port.get()))
        .map_err(|error| Failure::error(format!("cannot listen at port {port}: {error}")))?;
    let listener = format!("TCP-LISTEN:{port},fork,reuseaddr");
    output(
        Command::new("systemd-run")
            .args(["--collect", "--service-type=exec", "--unit", &unit(call)])
            .args(["socat", "-U", &listener, "/dev/null"]),
    )
    .map(drop)
    .map_err(Failure::error)
}

fn stop(call: &Call) -> Outcome {
    match output(Command::new("systemctl").args(["stop", &unit(call)])) {
        Err(error) if is_running(call) => Err(Failure::error(error)),
        _ => Ok(()),
    }
}
