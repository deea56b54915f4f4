//! `ocf:quorate:address-hook`: has the operator's program tell a provider where a virtual address is.

use std::process::{Command, Stdio};

use crate::call::{
    Agent, Call, Code, Failure, Outcome, Parameter, remove_file, run_file, write_file,
};

/// The exit code with which `check` says that the provider sends the address elsewhere.
const ELSEWHERE: i32 = 3;

pub const AGENT: Agent = Agent {
    name: "address-hook",
    summary: "Calls a program that has a provider route a virtual address to this host",
    parameters: &[&[
        Parameter("ip", None, "The virtual IP address."),
        Parameter(
            "program",
            None,
            "It is called with `take` or `check`, the address and this node's name. `check` exits with 3 if the address is routed elsewhere.",
        ),
    ]],
    reloadable: &[],
    timeout_s: 180,
    act: |call, action| match action {
        "start" => Some(start(call)),
        // The next holder takes the address. A request from here could arrive after that one.
        "stop" => Some(remove_file(&run_file(&call.resource, "started"))),
        "monitor" | "status" => Some(monitor(call)),
        "validate-all" => Some(call.parsed::<std::net::IpAddr>("ip").map(drop)),
        _ => None,
    },
};

/// `timeout` ends the program before the cluster ends this agent.
fn ask(call: &Call, verb: &str) -> Outcome<std::process::Output> {
    let node = std::env::var("OCF_RESKEY_CRM_meta_on_node")
        .unwrap_or_else(|_| quorate_client::host::host_name());
    let limit_s = (call.remaining().as_secs() * 3 / 4).max(1);
    Command::new("timeout")
        .args([
            "--kill-after=1",
            &limit_s.to_string(),
            &call.get("program"),
            verb,
            &call.get("ip"),
            &node,
        ])
        .stdin(Stdio::null())
        .output()
        .map_err(|error| Failure::new(Code::NotInstalled, format!("cannot run timeout: {error}")))
}

fn start(call: &Call) -> Outcome {
    let output = ask(call, "take")?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        let (program, last) = (
            call.get("program"),
            errors.lines().last().unwrap_or_default(),
        );
        return Err(Failure::error(format!(
            "`{program} take` failed ({}): {last}",
            output.status
        )));
    }
    write_file(&run_file(&call.resource, "started"), "")
}

/// A provider whose API fails is no reason to move the address.
fn monitor(call: &Call) -> Outcome {
    if !run_file(&call.resource, "started").exists() {
        return Err(Failure::not_running());
    }
    match ask(call, "check")?.status.code() {
        Some(ELSEWHERE) => Err(Failure::error(
            "the provider routes the address to another host",
        )),
        _ => Ok(()),
    }
}
