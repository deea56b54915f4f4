//! `ocf:quorate:address-drain`: lets requests finish before a virtual address moves. It is colocated with the address, and ordered after it.

use std::net::IpAddr;
use std::str::FromStr;
use std::time::{Duration, Instant};

use super::drain::{Answer, Ports};
use super::sessions::Sessions;
use crate::call::{
    Agent, Call, Code, Failure, Outcome, Parameter, remove_file, run_file, write_file,
};

/// How long new connections are held back after the drain, while the address leaves.
const MOVE_LIMIT: Duration = Duration::from_secs(5);

/// How long transactions get to end.
const SESSIONS_LIMIT: Duration = Duration::from_secs(2);

pub const AGENT: Agent = Agent {
    name: "address-drain",
    summary: "Lets requests to a virtual address finish before it moves",
    parameters: &[&[
        Parameter("ip", None, "The virtual IP address."),
        Parameter(
            "ports",
            None,
            "TCP ports whose connections end after one request, separated by spaces.",
        ),
        Parameter(
            "servers",
            Some(""),
            "Addresses of hosts that make requests in order to answer others. They are held back last.",
        ),
        Parameter(
            "last_ports",
            Some(""),
            "Those of `ports` that the requests at the others need, such as Keystone's.",
        ),
        Parameter(
            "session_ports",
            Some(""),
            "Database ports. The pooled sessions of `servers` are halted between two transactions.",
        ),
        Parameter(
            "drain",
            Some("3s"),
            "How long requests get to finish. New connections wait meanwhile.",
        ),
    ]],
    reloadable: &["ports", "servers", "last_ports", "session_ports", "drain"],
    timeout_s: 20,
    act: |call, action| match action {
        "start" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(match run_file(&call.resource, "started").exists() {
            true => Ok(()),
            false => Err(Failure::not_running()),
        }),
        "validate-all" | "reload" => Some(Settings::of(call).map(drop)),
        _ => None,
    },
};

struct Settings {
    address: IpAddr,
    ports: Vec<u16>,
    last_ports: Vec<u16>,
    session_ports: Vec<u16>,
    servers: Vec<IpAddr>,
    patience: Duration,
}

fn parsed<T: FromStr>(name: &str, word: &str) -> Outcome<T> {
    let invalid = || format!("`{name}` has the invalid value `{word}`");
    (word.parse()).map_err(|_| Failure::new(Code::NotConfigured, invalid()))
}

fn words<T: FromStr>(call: &Call, name: &str) -> Outcome<Vec<T>> {
    let text = call.get(name);
    (text.split_whitespace().map(|word| parsed(name, word))).collect()
}

impl Settings {
    fn of(call: &Call) -> Outcome<Self> {
        Ok(Self {
            address: parsed("ip", &call.get("ip"))?,
            ports: words(call, "ports")?,
            last_ports: words(call, "last_ports")?,
            session_ports: words(call, "session_ports")?,
            servers: words(call, "servers")?,
            patience: call.duration("drain")?,
        })
    }

    /// In the order in which they are closed to `servers`.
    fn ports(&self) -> [Ports; 3] {
        let (last, first) = self
            .ports
            .iter()
            .partition(|it| self.last_ports.contains(it));
        [
            ("", first),
            ("_last", last),
            ("_sessions", self.session_ports.clone()),
        ]
        .map(|(suffix, ports)| Ports {
            address: self.address,
            ports,
            table: format!("quorate_drain_{}{suffix}", self.address),
        })
    }

    fn drain(&self, patience: Duration) -> std::io::Result<()> {
        let ([first, last, sessions], lifetime) =
            (self.ports(), patience + SESSIONS_LIMIT + MOVE_LIMIT);
        let sessions = (!sessions.ports.is_empty() && !self.servers.is_empty())
            .then(|| Sessions::observe(sessions, &self.servers, lifetime));
        let (groups, deadline) = (
            Vec::from_iter([first, last].into_iter().filter(|it| !it.ports.is_empty())),
            Instant::now() + patience,
        );
        groups
            .iter()
            .try_for_each(|it| it.close(Answer::Silence, &self.servers, lifetime))?;
        for ports in &groups {
            ports.wait(&self.servers, deadline)?;
            ports.close(Answer::Silence, &[], lifetime)?;
            ports.wait(&[], deadline)?;
        }
        sessions.map_or(Ok(()), |it| it?.halt(SESSIONS_LIMIT))
    }
}

fn start(call: &Call) -> Outcome {
    let opened = Settings::of(call)?.ports().iter().try_for_each(Ports::open);
    opened.map_err(|error| Failure::new(Code::NotInstalled, error.to_string()))?;
    write_file(&run_file(&call.resource, "started"), "")
}

fn drain(call: &Call) -> Outcome {
    let settings = Settings::of(call)?;
    settings
        .drain(settings.patience.min(call.remaining() / 2))
        .map_err(Failure::error)
}

/// The address leaves because this host cannot serve it, so its connections would not finish.
fn is_unfit() -> bool {
    crate::daemon::state().is_ok_and(|(state, local)| {
        let node = state.node(&local.name.as_str().into());
        node.is_some_and(|it| it.transient.contains_key(quorate_model::UNFIT_ATTRIBUTE))
    })
}

/// A drain that fails is no reason to fence.
fn stop(call: &Call) -> Outcome {
    let started = run_file(&call.resource, "started");
    if started.exists()
        && !is_unfit()
        && let Err(failure) = drain(call)
    {
        eprintln!("Cannot drain the address: {}", failure.reason);
    }
    remove_file(&started)
}
