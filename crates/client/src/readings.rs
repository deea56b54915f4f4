//! Reads the figures of this host's HAProxy and RabbitMQ. Both queries are read-only, and have a time limit.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_status::site::{self, Readings, Sources};

use crate::configure::Current;
use crate::context::Context;

const LIMIT_S: u64 = 2;
const ANSWER_BYTES_MAX: u64 = 4 << 20;
/// Where `erl_call` finds the brokers' cookie.
const BROKER_HOME: &str = "/var/lib/rabbitmq";
/// `quorate up` writes the options of the brokers' tools into it if they use TLS or IPv6.
const BROKER_ENVIRONMENT: &str = "/etc/rabbitmq/rabbitmq-env.conf";

/// What can be read from here. A remote client can read nothing.
pub fn sources(
    context: &Context,
    state: &quorate_core::state::ClusterState,
    node: &str,
) -> Sources {
    match context.remote {
        None => Sources::on(state, node),
        Some(_) => Sources::default(),
    }
}

/// Reads what runs on the node that `current` comes from.
pub fn take(context: &Context, current: &Current) -> Readings {
    of(&sources(context, &current.state, &current.local.name))
}

/// Reads these sources.
pub fn of(sources: &Sources) -> Readings {
    let back_ends = |socket: &String| {
        let answer = statistics(socket).map_err(|error| format!("{socket}: {error}"))?;
        site::back_ends(&answer)
    };
    Readings {
        back_ends: sources.haproxy.as_ref().map(back_ends),
        alarms: sources.has_broker.then(|| {
            sources
                .alarms
                .clone()
                .map_or_else(|| site::alarms(&alarms()?), Ok)
        }),
    }
}

fn statistics(socket: &str) -> io::Result<String> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(Duration::from_secs(LIMIT_S)))?;
    stream.write_all(b"show stat\n")?;
    io::read_to_string(stream.take(ANSWER_BYTES_MAX))
}

/// `erl_call` has neither TLS nor IPv6. A bare Erlang system still starts faster than RabbitMQ's tools.
fn alarms_through_erlang() -> Command {
    const ASK: &str = r#"{ok, _} = net_kernel:start([undefined, shortnames]),
        Broker = list_to_atom(os:getenv("NODENAME")), net_kernel:connect_node(Broker),
        io:format("~w", [rpc:call(Broker, rabbit_alarm, get_alarms, [])]), halt()."#;
    const START: &str = r#". "$1"; export NODENAME="${NODENAME:-rabbit@$(hostname -s)}"
        exec timeout "$2" erl +S 1 +sbwt none -noinput -hidden $CTL_ERL_ARGS -eval "$3""#;
    let mut command = Command::new("sh");
    command.args([
        "-c",
        START,
        "sh",
        BROKER_ENVIRONMENT,
        &(3 * LIMIT_S).to_string(),
        ASK,
    ]);
    command.env("ERL_CRASH_DUMP_SECONDS", "0");
    command
}

/// RabbitMQ's own tools start an Erlang system, which takes a second of processor time. `erl_call` is a small C program.
fn alarms() -> Result<String, String> {
    let environment = std::fs::read_to_string(BROKER_ENVIRONMENT).unwrap_or_default();
    let mut command = match environment.contains("\nCTL_ERL_ARGS=") {
        true => alarms_through_erlang(),
        false => {
            let mut command = Command::new("erl_call");
            command.args(["-sname", "rabbit", "-R", "-a", "rabbit_alarm get_alarms []"]);
            command.args(["-timeout", &LIMIT_S.to_string()]);
            command
        }
    };
    let output = command
        .env("HOME", BROKER_HOME)
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("cannot ask the broker: {error}"))?;
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    match (output.status.success(), text(&output.stderr)) {
        (true, _) => Ok(text(&output.stdout)),
        (false, error) if error.is_empty() => Err("the broker did not answer".to_owned()),
        (false, error) => Err(error),
    }
}
