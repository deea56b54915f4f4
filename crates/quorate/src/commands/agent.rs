//! `quorate agent RESOURCE ACTION`: runs an agent by hand, exactly as the cluster does, and shows all of it.

use std::path::{Path, PathBuf};

use quorate_agents::Surroundings;
use quorate_client::agent::{execute, read_trace, set, trace_into};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_client::{clock, connection};
use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::manager::orders;
use quorate_core::state::document;
use quorate_core::state::facts::{self, Quorum};
use quorate_model::cib::Cib;
use quorate_model::crm::{MASK, is_secret, mask_parameter, mask_said};
use quorate_status::inputs;

use super::directories::Directories;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The resource, which must be a primitive.
    pub(super) resource: String,
    /// The action, such as `monitor`, `start`, `stop`, `validate-all` or `meta-data`. Fence devices
    /// also accept `status`, `off`, `on`, `reboot`, `list` and `power-status`.
    pub(super) action: String,
    /// Trace the agent's script line by line.
    #[arg(long)]
    trace: bool,
    /// Print the command without running it.
    #[arg(long)]
    show: bool,
    /// The node that a fence device acts on.
    #[arg(long, value_name = "NODE")]
    pub(super) target: Option<String>,
    /// Override a configured parameter; may be repeated.
    #[arg(long = "param", short = 'p', value_name = "NAME=VALUE")]
    parameters: Vec<String>,
    /// Override the action's timeout (`20s`, `2min`).
    #[arg(long, value_name = "TIME")]
    timeout: Option<String>,
    /// Read the resource from this configuration file [default: the cluster's configuration].
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    directories: Directories,
}

/// Runs it.
pub fn run(args: Args, context: &Context) -> Result {
    let mut call = match &args.file {
        Some(path) => call(&read(path)?, clock::now(), None, &args)?,
        None => {
            let (state, local) = connection::fetch(context)?;
            let cib = facts::cib(&state, Quorum::Has, local.wall_ms);
            call(&cib, local.wall_ms / 1000, Some(&local.name), &args)?
        }
    };
    let scratch = std::env::temp_dir().join(format!("quorate-agent-{}", std::process::id()));
    if args.trace {
        trace_into(&mut call, &scratch);
    }
    let tools = args.directories.paths().tools();
    let surroundings = Surroundings {
        tools: tools.is_dir().then_some(tools),
        runs: scratch.join("runs"),
        watched: scratch.join("watched"),
        ..Surroundings::default()
    };
    let programs = quorate_agents::programs(&surroundings, &call).map_err(|reason| {
        Error::new(
            ErrorCode::AgentUnavailable,
            reason,
            "`quorate check FILE` reports missing agents",
        )
    })?;
    let described = describe(&call, &programs);
    if args.show && context.json {
        println!(
            "{}",
            serde_json::json!({"resource": call.resource, "action": call.action, "call": described})
        );
    }
    if !context.json {
        println!("{described}");
    }
    if args.show {
        return Ok(Exit::Done);
    }
    if changes_something(&call) {
        context.confirm(&format!(
            "This runs `{}` on {} outside the cluster's control. The cluster may undo it after \
             the next monitor; `quorate maintenance on` prevents that.",
            call.action, call.resource
        ))?;
    }
    let result = execute(surroundings, call.clone());
    let trace = read_trace(&scratch.join("trace"));
    // Only this run's journal stands there.
    let _ = std::fs::remove_dir_all(&scratch);
    show(&call, &result?, &trace, context)
}

fn read(path: &Path) -> Result<Cib> {
    let source = Source::read(path)?.configuration()?;
    source.refuse_damage()?;
    Ok(Cib {
        configuration: document::derive(&source.text),
        ..Cib::default()
    })
}

fn changes_something(call: &AgentCall) -> bool {
    let looks = [
        "monitor",
        "status",
        "validate-all",
        "meta-data",
        "list",
        "power-status",
        "getconfignames",
        "metadata",
    ];
    !looks.contains(&call.action.as_str())
}

/// The call as the cluster makes it, but for what was asked to be different.
fn call(cib: &Cib, now: i64, node: Option<&str>, args: &Args) -> Result<AgentCall> {
    let options = inputs::options(now);
    let call = orders::call_by_hand(cib, &options, &args.resource, &args.action, node);
    let mut call = call.ok_or_else(|| {
        let names = cib.configuration.primitives().map(|one| one.id.as_str());
        Error::new(
            ErrorCode::UnknownResource,
            format!("no primitive is named `{}`", args.resource),
            format!(
                "the primitives are: {}",
                names.collect::<Vec<_>>().join(", ")
            ),
        )
    })?;
    for given in &args.parameters {
        let (name, value) = given.split_once('=').ok_or_else(|| {
            Error::new(
                ErrorCode::Usage,
                format!("invalid parameter `{given}`: expected NAME=VALUE"),
                "",
            )
            .exit(Exit::Usage)
        })?;
        set(&mut call.parameters, name, value.to_owned());
    }
    if let Some(text) = &args.timeout {
        call.timeout_ms = document::milliseconds(text).ok_or_else(|| {
            Error::new(
                ErrorCode::Usage,
                format!("invalid timeout `{text}`"),
                "use a value such as 20s or 2min",
            )
            .exit(Exit::Usage)
        })?;
        set(&mut call.meta, "timeout", call.timeout_ms.to_string());
    }
    call.target.clone_from(&args.target);
    let devices = quorate_core::state::devices::all(&cib.configuration);
    if devices
        .iter()
        .any(|it| it.id == args.resource && it.lists_its_targets())
    {
        set(
            &mut call.parameters,
            "pcmk_host_check",
            "dynamic-list".to_owned(),
        );
    }
    Ok(call)
}

/// The call as one can repeat it in a shell, without the passwords.
fn describe(call: &AgentCall, programs: &[quorate_agents::execute::Invocation]) -> String {
    let mut text = String::new();
    for program in programs {
        let mut lines: Vec<String> = Vec::new();
        for (name, value) in &program.environment {
            let value = if is_secret(name) {
                MASK.to_owned()
            } else {
                quorate_shell::word(&mask_parameter(name, value))
            };
            lines.push(format!("{name}={value}"));
        }
        let arguments: Vec<String> = program
            .arguments
            .iter()
            .map(|argument| quorate_shell::word(argument))
            .collect();
        lines.push(format!("{} {}", program.program, arguments.join(" ")));
        if !program.input.is_empty() {
            let input = program
                .input
                .lines()
                .map(|line| match line.split_once('=') {
                    Some((name, value)) => format!("{name}={}", mask_parameter(name, value)),
                    None => line.to_owned(),
                });
            lines.push(format!(
                "<<END\n{}\nEND",
                input.collect::<Vec<_>>().join("\n")
            ));
        }
        text.push_str(&format!("env -i \\\n  {}\n", lines.join(" \\\n  ")));
    }
    if programs.is_empty() {
        text.push_str(&format!(
            "{} of {} through systemd (D-Bus)\n",
            call.action, call.agent
        ));
    }
    // Some stand among the options of a parameter that is none.
    mask_said(&text, &call.parameters)
}

fn show(call: &AgentCall, result: &AgentResult, trace: &str, context: &Context) -> Result {
    let meaning = |code: i32| match call.class.as_str() {
        "stonith"
            if matches!(call.action.as_str(), "power-status" | "status")
                && call.target.is_some() =>
        {
            match code {
                0 => "on",
                2 => "off",
                _ => "unknown",
            }
        }
        "stonith" if code == 0 => "ok",
        "stonith" => "failed",
        _ => quorate_agents::ocf::meaning(code).unwrap_or("not defined by the OCF API"),
    };
    let (code, ended, is_good) = match result.outcome {
        Outcome::Exited(code) => {
            let is_answer = code == 0 || (call.class == "stonith" && code == 2);
            (
                "exited",
                format!("exit code {code}: {}", meaning(code)),
                is_answer,
            )
        }
        Outcome::TimedOut => ("timed-out", "timed out".to_owned(), false),
        Outcome::NotRun => ("not-run", "not run".to_owned(), false),
        Outcome::Lost => ("lost", "lost".to_owned(), false),
    };
    let (trace, output) = (mask_said(trace, &call.parameters), &result.output);
    if context.json {
        println!(
            "{}",
            serde_json::json!({
                "resource": call.resource, "action": call.action, "code": code, "ended": ended, "took_ms": result.took_ms,
                "exit_reason": result.exit_reason, "output": output, "trace": trace,
            })
        );
    } else {
        for text in [&trace, output].into_iter().filter(|text| !text.is_empty()) {
            println!("{}\n", text.trim_end());
        }
        println!(
            "{} of {}: {ended}, after {} ms",
            call.action, call.resource, result.took_ms
        );
        // Where the agent gave no reason, its last words stand above.
        let reason = &result.exit_reason;
        let last_line = output.lines().map(str::trim).rfind(|line| !line.is_empty());
        let is_told =
            output.contains(reason) || last_line.is_some_and(|line| reason.ends_with(line));
        if !is_told {
            println!("reason: {}", result.exit_reason);
        }
    }
    Ok(if is_good { Exit::Done } else { Exit::Failed })
}
