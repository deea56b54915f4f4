//! Runs an agent on this host, outside the cluster's control.

use std::path::Path;

use quorate_agents::{Runner, Surroundings};
use quorate_core::api::event::{AgentCall, AgentResult};
use quorate_core::base::ids::RunId;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};

/// Runs a call on this host for a compatibility tool. Returns the result and, if requested, the agent's trace.
pub fn run_here(mut call: AgentCall, is_traced: bool) -> Result<(AgentResult, String)> {
    let scratch = std::env::temp_dir().join(format!("quorate-agent-{}", std::process::id()));
    if is_traced {
        trace_into(&mut call, &scratch);
    }
    // The daemon keeps the helper tools next to its socket.
    let socket = Context::of_tool().socket;
    let tools = socket.with_file_name("tools");
    let surroundings = Surroundings {
        tools: tools.is_dir().then_some(tools),
        socket: Some(socket),
        runs: scratch.join("runs"),
        watched: scratch.join("watched"),
        ..Surroundings::default()
    };
    let result = execute(surroundings, call);
    let trace = read_trace(&scratch.join("trace"));
    let _ = std::fs::remove_dir_all(&scratch);
    Ok((result?, trace))
}

/// Makes the agent write its trace into `trace` below `scratch`.
pub fn trace_into(call: &mut AgentCall, scratch: &Path) {
    let place = scratch.join("trace").to_string_lossy().into_owned();
    set(&mut call.parameters, "trace_ra", "1".to_owned());
    set(&mut call.parameters, "trace_dir", place);
}

/// Runs a call to its end.
pub fn execute(surroundings: Surroundings, call: AgentCall) -> Result<AgentResult> {
    let failed = |what: String| Error::new(ErrorCode::System, what, "run the command as root");
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|e| failed(format!("cannot start the event loop: {e}")))?;
    runtime.block_on(async {
        let runner = Runner::open(surroundings).map_err(|e| failed(e.to_string()))?;
        Ok(runner.run(RunId(1), call).await)
    })
}

/// In place of what the configuration says, or beside it.
pub fn set(pairs: &mut Vec<(String, String)>, name: &str, value: String) {
    match pairs.iter_mut().find(|(known, _)| known == name) {
        Some((_, known)) => *known = value,
        None => pairs.push((name.to_owned(), value)),
    }
}

/// The text of the traces in a directory.
pub fn read_trace(directory: &Path) -> String {
    let mut text = String::new();
    let Ok(kinds) = std::fs::read_dir(directory) else {
        return text;
    };
    for file in kinds
        .flatten()
        .filter_map(|kind| std::fs::read_dir(kind.path()).ok())
        .flatten()
        .flatten()
    {
        text.push_str(&String::from_utf8_lossy(
            &std::fs::read(file.path()).unwrap_or_default(),
        ));
    }
    text
}
