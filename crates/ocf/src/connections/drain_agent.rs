//! `ocf:quorate:address-drain`: lets requests finish before a virtual address moves. It is colocated with the address, and ordered after it.

use std::net::IpAddr;

use std::time::{Duration, Instant};

use quorate_galera::drain::Client;

use super::clients_of;
use super::drain::{Answer, Ports};
use super::sessions::Sessions;
use crate::call::{
    Agent, Call, Code, Failure, Outcome, Parameter, remove_file, run_file, write_file,
};

use crate::galera::log::roster_named;
use crate::handover;
use crate::route::is_serving;
use crate::writer::database;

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
            Some(""),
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
            "galera",
            Some(""),
            "The ocf:quorate:galera primitive behind `session_ports`. With it, the sessions of other clients than `servers` are drained too.",
        ),
        Parameter("read_ports", Some(""), "Further ports of that database."),
        Parameter(
            "drain",
            Some("3s"),
            "How long requests get to finish. New connections wait meanwhile.",
        ),
    ]],
    reloadable: &[
        "ports",
        "servers",
        "last_ports",
        "session_ports",
        "galera",
        "read_ports",
        "drain",
    ],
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
    /// Those that other clients than `servers` use.
    database_ports: Vec<u16>,
    servers: Vec<IpAddr>,
    patience: Duration,
}

impl Settings {
    fn of(call: &Call) -> Outcome<Self> {
        Ok(Self {
            address: call.parsed("ip")?,
            ports: call.words("ports")?,
            last_ports: call.words("last_ports")?,
            session_ports: call.words("session_ports")?,
            database_ports: if call.get("galera").is_empty() {
                Vec::new()
            } else {
                [call.words("session_ports")?, call.words("read_ports")?].concat()
            },
            servers: call.words("servers")?,
            patience: call.duration("drain")?,
        })
    }

    /// In the order in which they are closed to `servers`.
    fn ports(&self) -> [Ports; 4] {
        let (last, first) = self
            .ports
            .iter()
            .partition(|it| self.last_ports.contains(it));
        [
            ("", first),
            ("_last", last),
            ("_sessions", self.session_ports.clone()),
            ("_database", self.database_ports.clone()),
        ]
        .map(|(suffix, ports)| Ports {
            address: self.address,
            ports,
            table: format!("quorate_drain_{}{suffix}", self.address),
        })
    }

    /// Lets the database's other clients finish. Their sessions cannot do so without a writer.
    fn drain_database(
        &self,
        call: &Call,
        ports: &Ports,
        lifetime: Duration,
    ) -> std::io::Result<()> {
        let Ok((state, local)) = crate::daemon::state() else {
            return Ok(());
        };
        let writer = roster_named(&state, &call.get("galera"))
            .ok()
            .and_then(|roster| roster.writer(&state));
        let Some(writer) =
            writer.filter(|writer| !ports.ports.is_empty() && is_serving(call, writer))
        else {
            return Ok(());
        };
        let patience = SESSIONS_LIMIT / 2;
        let mut server = (writer == local.name)
            .then(|| database(call)?.ok())
            .flatten();
        server.take_if(|server| handover::dismiss_connectors(server, patience).is_err());
        ports.close(Answer::Silence, &self.servers, lifetime)?;
        let deadline = Instant::now() + SESSIONS_LIMIT;
        if let Some(mut server) = server {
            let select = |clients: &mut Vec<Client>| {
                let connected = clients_of(&ports.ports).unwrap_or_default();
                clients.retain(|client| client.leaves_with_address(&self.servers, &connected));
            };
            let _ = handover::drain(&call.get("galera"), &mut server, patience, select);
        }
        ports.wait(&self.servers, deadline).map(drop)
    }

    fn drain(&self, call: &Call, patience: Duration) -> std::io::Result<()> {
        let ([first, last, sessions, others], lifetime) =
            (self.ports(), patience + 2 * SESSIONS_LIMIT + MOVE_LIMIT);
        let sessions =
            (!sessions.ports.is_empty() && !self.servers.is_empty() && !self.ports.is_empty())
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
        self.drain_database(call, &others, lifetime)?;
        sessions.map_or(Ok(()), |it| it?.halt(SESSIONS_LIMIT))
    }
}

fn start(call: &Call) -> Outcome {
    let opened = Ports::open_all(&Settings::of(call)?.ports());
    opened.map_err(|error| Failure::new(Code::NotInstalled, error.to_string()))?;
    write_file(&run_file(&call.resource, "started"), "")
}

fn drain(call: &Call) -> Outcome {
    let settings = Settings::of(call)?;
    settings
        .drain(call, settings.patience.min(call.remaining() / 2))
        .map_err(Failure::error)
}

/// The address leaves because this host cannot serve it, so its connections would not finish.
pub(super) fn is_unfit() -> bool {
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
