//! systemd units over D-Bus: jobs awaited to their end, restarts left to the cluster.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures_lite::StreamExt as _;
use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::api::reason::ExitReason;
use zbus::OwnedObjectPath;
use zbus::proxy::CacheProperties;
use zbus::{Connection, DBusError as _, Proxy};

use crate::listener::Listener;
use crate::processes::{self, ProcessId};
use crate::{listener, outcome};

const SERVICE: &str = "org.freedesktop.systemd1";
const MANAGER_PATH: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const UNIT: &str = "org.freedesktop.systemd1.Unit";

/// How often a unit between two states is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// How often a job is looked at whose end systemd is to tell: one that was started anew meanwhile may tell nobody.
const LOOK_FOR_JOB_EVERY: Duration = Duration::from_secs(1);

/// Before an action is repeated that the bus did not carry through.
const REPEAT_AFTER: Duration = Duration::from_millis(200);

/// How often a monitor checks a port that is closed.
const CHECK_PORT_EVERY: Duration = Duration::from_millis(500);

/// The result of a job whose end was not told.
const UNTOLD: &str = "untold";

/// Name of the drop-in that keeps systemd from restarting what the cluster manages.
const DROP_IN: &str = "50-quorate.conf";

/// systemd did not do it.
#[derive(Debug, thiserror::Error)]
pub enum UnitError {
    /// No connection, or no systemd at its other end.
    #[error("{}", ExitReason::NoSystemd { error: _0.clone() })]
    Unreachable(String),
    /// There is no such unit, or none that may be started.
    #[error("{0}")]
    Unusable(ExitReason),
    /// The call failed.
    #[error("systemd request failed ({what}): {why}")]
    Refused {
        /// Which call.
        what: String,
        /// Its answer.
        why: String,
    },
    /// The call got no answer of systemd. That says nothing of the unit.
    #[error("systemd did not respond ({what}): {why}")]
    Unanswered {
        /// Which call.
        what: String,
        /// What the bus said.
        why: String,
    },
}

/// Talks to the systemd of this machine.
pub struct Systemd {
    address: Option<String>,
    drop_ins: PathBuf,
    connection: tokio::sync::Mutex<Option<Connection>>,
}

/// The state of a unit as systemd tells it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitState {
    /// `active`, `inactive`, `failed`, `activating` ...
    pub active: String,
    /// `running`, `dead`, `auto-restart` ...
    pub sub: String,
    /// `loaded`, `not-found`, `masked` ...
    pub load: String,
    /// A job for it runs or waits for its turn.
    pub has_job: bool,
    /// Its main process.
    pub main_process: Option<ProcessId>,
}

/// A unit's full name: `.service` unless it has a suffix of its own.
#[must_use]
pub fn unit_name(agent: &str) -> String {
    let suffixes = [
        ".service",
        ".socket",
        ".device",
        ".mount",
        ".automount",
        ".swap",
        ".target",
        ".path",
        ".timer",
        ".slice",
        ".scope",
    ];
    if suffixes.iter().any(|suffix| agent.ends_with(suffix)) {
        agent.to_owned()
    } else {
        format!("{agent}.service")
    }
}

impl UnitState {
    fn is_down(&self) -> bool {
        matches!(self.active.as_str(), "inactive" | "failed")
    }
}

fn refused(what: &str) -> impl Fn(zbus::Error) -> UnitError {
    move |error| {
        let (what, why) = (what.to_owned(), error.to_string());
        match said_by_the_bus(&error).as_deref() {
            // Nobody has systemd's name, and nobody can be started for it.
            Some("NameHasNoOwner" | "ServiceUnknown") => UnitError::Unreachable(why),
            Some(kind) if kind.starts_with("Spawn.") => UnitError::Unreachable(why),
            Some("Disconnected" | "NoReply" | "TimedOut" | "Timeout") => {
                UnitError::Unanswered { what, why }
            }
            _ => UnitError::Refused { what, why },
        }
    }
}

/// What the bus says, and not systemd, which leaves the bus for a moment when it executes itself anew (an upgrade).
fn said_by_the_bus(error: &zbus::Error) -> Option<String> {
    let name = match error {
        zbus::Error::InputOutput(_) | zbus::Error::Connection(..) => {
            return Some("Disconnected".to_owned());
        }
        zbus::Error::MethodError(name, ..) => name.to_string(),
        zbus::Error::FDO(error) => error.name().to_string(),
        _ => return None,
    };
    let kind = name.strip_prefix("org.freedesktop.DBus.Error.")?;
    Some(kind.to_owned())
}

impl Systemd {
    /// Over the system bus, or the bus at this address.
    #[must_use]
    pub fn new(address: Option<String>, drop_ins: PathBuf) -> Self {
        Self {
            address,
            drop_ins,
            connection: tokio::sync::Mutex::default(),
        }
    }

    async fn connection(&self) -> Result<Connection, UnitError> {
        let mut kept = self.connection.lock().await;
        if let Some(connection) = &*kept
            && !connection.is_closed()
        {
            return Ok(connection.clone());
        }
        let unreachable = |error: zbus::Error| UnitError::Unreachable(error.to_string());
        let builder = match &self.address {
            Some(address) => zbus::connection::Builder::address(address.as_str()),
            None => zbus::connection::Builder::system(),
        };
        let connection = builder.build().await.map_err(unreachable)?;
        *kept = Some(connection.clone());
        Ok(connection)
    }

    async fn manager(&self) -> Result<Proxy<'static>, UnitError> {
        let connection = self.connection().await?;
        Proxy::new(&connection, SERVICE, MANAGER_PATH, MANAGER)
            .await
            .map_err(refused("connect"))
    }

    async fn unit(&self, unit: &str, interface: &'static str) -> Result<Proxy<'static>, UnitError> {
        let path: OwnedObjectPath = self
            .manager()
            .await?
            .call("LoadUnit", &(unit,))
            .await
            .map_err(refused("load unit"))?;
        let connection = self.connection().await?;
        zbus::proxy::Builder::new(&connection)
            .destination(SERVICE)
            .path(path)
            .interface(interface)
            .cache_properties(CacheProperties::No)
            .build()
            .await
            .map_err(refused("read unit properties"))
    }

    /// The state of a unit.
    pub async fn state(&self, unit: &str) -> Result<UnitState, UnitError> {
        let proxy = self.unit(unit, UNIT).await?;
        let get = async |name: &str| {
            proxy
                .get_property::<String>(name)
                .await
                .map_err(refused("read unit properties"))
        };
        let main_process = match unit.ends_with(".service") {
            true => self.main_process(unit).await,
            false => None,
        };
        let (job, _): (u32, OwnedObjectPath) = proxy
            .get_property("Job")
            .await
            .map_err(refused("read unit properties"))?;
        Ok(UnitState {
            active: get("ActiveState").await?,
            sub: get("SubState").await?,
            load: get("LoadState").await?,
            has_job: job != 0,
            main_process,
        })
    }

    async fn main_process(&self, unit: &str) -> Option<ProcessId> {
        let proxy = self
            .unit(unit, "org.freedesktop.systemd1.Service")
            .await
            .ok()?;
        let pid: u32 = proxy.get_property("MainPID").await.ok()?;
        processes::stat(i32::try_from(pid).ok().filter(|pid| *pid > 0)?).map(|stat| stat.id)
    }

    /// Starts or stops, and awaits the job's end. The job's result (`done`, `failed`, `timeout` ..., or `UNTOLD`).
    async fn job(&self, method: &str, unit: &str) -> Result<String, UnitError> {
        let manager = self.manager().await?;
        // Without a subscription there are no signals.
        manager
            .call::<_, _, ()>("Subscribe", &())
            .await
            .or_else(|error| match error {
                zbus::Error::MethodError(..) => Ok(()),
                other => Err(refused("subscribe to job events")(other)),
            })?;
        let mut removed = manager
            .receive_signal("JobRemoved")
            .await
            .map_err(refused("subscribe to job events"))?;
        let job: OwnedObjectPath = manager
            .call(method, &(unit, "replace"))
            .await
            .map_err(refused(method))?;
        let mut patience = LOOK_FOR_JOB_EVERY;
        loop {
            let signal = match tokio::time::timeout(patience, removed.next()).await {
                Ok(Some(signal)) => signal,
                Ok(None) => break,
                Err(_) if patience.is_zero() => return Ok(UNTOLD.to_owned()),
                Err(_) => {
                    if !self.has_job(unit, &job).await? {
                        // systemd tells a job's end before it forgets the job: what it told is here.
                        patience = Duration::ZERO;
                    }
                    continue;
                }
            };
            let body = signal.body();
            let Ok((_, path, _, result)) =
                body.deserialize::<(u32, OwnedObjectPath, String, String)>()
            else {
                continue;
            };
            if path == job {
                return Ok(result);
            }
        }
        Err(UnitError::Unreachable(
            "the connection was closed while a job was running".into(),
        ))
    }

    async fn has_job(&self, unit: &str, job: &OwnedObjectPath) -> Result<bool, UnitError> {
        let unit = self.unit(unit, UNIT).await?;
        let present = unit.get_property::<(u32, OwnedObjectPath)>("Job").await;
        let (_, path) = present.map_err(refused("read unit properties"))?;
        Ok(path == *job)
    }

    /// Writes or removes the drop-in, and has systemd read it.
    async fn own(&self, unit: &str, drop_in: Option<String>) -> Result<(), UnitError> {
        let directory = self.drop_ins.join(format!("{unit}.d"));
        let changed =
            write_drop_in(&directory, drop_in.as_deref()).map_err(|error| UnitError::Refused {
                what: format!("update drop-in {}", directory.join(DROP_IN).display()),
                why: error.to_string(),
            })?;
        // A reload that failed earlier has left systemd with what it knew before.
        let known = self.unit(unit, UNIT).await?;
        let is_outdated: bool = known
            .get_property("NeedDaemonReload")
            .await
            .map_err(refused("read unit properties"))?;
        if changed || is_outdated {
            let manager = self.manager().await?;
            manager
                .call::<_, _, ()>("Reload", &())
                .await
                .map_err(refused("reload units"))?;
        }
        Ok(())
    }

    async fn start(&self, unit: &str, call: &AgentCall) -> Result<AgentResult, UnitError> {
        let state = self.state(unit).await?;
        usable(unit, &state)?;
        let drop_in = |order| Some(drop_in_text(&call.resource, unit, order));
        self.own(unit, drop_in(Order::None)).await?;
        let result = self.job("StartUnit", unit).await?;
        let state = self.settled(unit).await?;
        if state.active == "active" {
            // Not before: systemd would not start a daemon that dies until this start has ended.
            self.put_in_order(unit, call).await;
        }
        Ok(match state.active.as_str() {
            "active" => outcome::exited(0, "", 0),
            other => outcome::exited(
                1,
                format!(
                    "systemd could not start {unit}: job result `{result}`, unit state {other} \
                     ({}); see `journalctl -u {unit}`",
                    state.sub
                ),
                0,
            ),
        })
    }

    /// Has systemd stop a unit that runs after the daemon. One that lacks the order is only stopped too early at a shutdown of the
    /// host.
    async fn put_in_order(&self, unit: &str, call: &AgentCall) {
        let drop_in = drop_in_text(&call.resource, unit, Order::AfterDaemon);
        let _ = self.own(unit, Some(drop_in)).await;
    }

    /// Awaits the end of a start that an earlier session of the daemon had systemd do, and does the rest of it. Starts nothing: `None`
    /// where the unit does not run in the end.
    pub async fn finish_start(&self, call: &AgentCall) -> Option<AgentResult> {
        let unit = unit_name(&call.agent);
        let limit = Duration::from_millis(call.timeout_ms);
        let settled = tokio::time::timeout(limit, self.settled(&unit)).await;
        if settled.ok()?.ok()?.active != "active" {
            return None;
        }
        self.put_in_order(&unit, call).await;
        Some(outcome::exited(0, "", 0))
    }

    /// Stops the unit, also one that is not running: its start may be waiting for its turn, and a stop takes that back.
    ///
    /// The drop-in goes first. By its order systemd would stop the unit only when the daemon has ended; a daemon that is
    /// being stopped itself ends when this stop is done. At a shutdown of the host the unit's stop waits like that
    /// already, and goes on after the reload.
    async fn stop(&self, unit: &str, call: &AgentCall) -> Result<AgentResult, UnitError> {
        let state = self.state(unit).await?;
        let is_loaded = !matches!(state.load.as_str(), "not-found" | "bad-setting" | "error");
        if state.active == "inactive" && !is_loaded {
            // systemd refuses to stop what it does not know.
            return Ok(outcome::exited(0, "", 0));
        }
        let released = self.own(unit, None).await;
        let stopped = self.stopped(unit).await;
        if stopped.as_ref().is_ok_and(|(_, state)| state.is_down()) {
            return Ok(outcome::exited(0, "", 0));
        }
        // It runs on, and is the cluster's still. A stop that takes too long does not come here: it goes on, and
        // systemd starts nothing again that it was told to stop.
        let drop_in = drop_in_text(&call.resource, unit, Order::AfterDaemon);
        let owned = self.own(unit, Some(drop_in)).await;
        let (result, state) = stopped?;
        let mut why = format!(
            "systemd could not stop {unit}: job result `{result}`, unit state {}",
            state.active
        );
        for error in [released, owned].into_iter().filter_map(Result::err) {
            why.push_str(&format!("; {error}"));
        }
        Ok(outcome::exited(1, why, 0))
    }

    /// Has systemd stop the unit: how the job ended, and what the unit is then.
    async fn stopped(&self, unit: &str) -> Result<(String, UnitState), UnitError> {
        let result = self.job("StopUnit", unit).await?;
        Ok((result, self.settled(unit).await?))
    }

    /// Checks the unit and its port. A service may close its port for a while, so that fails only after half of the timeout.
    async fn monitor(&self, unit: &str, call: &AgentCall) -> Result<AgentResult, UnitError> {
        let required = match listener::required(call) {
            Ok(required) => required,
            Err(why) => return Ok(outcome::exited(6, why, 0)),
        };
        let (began, patience) = (Instant::now(), Duration::from_millis(call.timeout_ms / 2));
        loop {
            let result = self.check_state(unit).await?;
            let is_active = result.outcome == Outcome::Exited(0);
            let Some(&Listener { port, .. }) =
                required.as_ref().filter(|it| is_active && !it.is_open())
            else {
                return Ok(result);
            };
            if began.elapsed() >= patience {
                let seconds = patience.as_secs();
                let why = format!(
                    "unit {unit} is active, but TCP port {port} has been closed for {seconds} s"
                );
                return Ok(outcome::exited(1, why, 0));
            }
            tokio::time::sleep(CHECK_PORT_EVERY).await;
        }
    }

    async fn check_state(&self, unit: &str) -> Result<AgentResult, UnitError> {
        let state = self.state(unit).await?;
        if state.active == "inactive" {
            usable(unit, &state)?;
        }
        let state = self.settled(unit).await?;
        Ok(match state.active.as_str() {
            "active" | "reloading" => outcome::exited(0, "", 0),
            "failed" => outcome::exited(7, format!("unit {unit} has failed ({})", state.sub), 0),
            // Not "not running": it would be started elsewhere, and by systemd here.
            "activating" => outcome::exited(
                1,
                format!("unit {unit} has failed, and systemd is about to restart it"),
                0,
            ),
            _ => outcome::exited(7, "", 0),
        })
    }

    /// The state once the unit is not between two states any more. One whose start waits for its turn is `inactive`, and
    /// runs a moment later.
    async fn settled(&self, unit: &str) -> Result<UnitState, UnitError> {
        loop {
            let state = match self.state(unit).await {
                Err(error) if self.is_passing(&error) => {
                    tokio::time::sleep(REPEAT_AFTER).await;
                    continue;
                }
                state => state?,
            };
            let waits_to_restart =
                state.active == "activating" && state.sub.starts_with("auto-restart");
            let is_between = matches!(
                state.active.as_str(),
                "activating" | "deactivating" | "refreshing"
            );
            let waits_for_its_turn = state.is_down() && state.has_job;
            if waits_to_restart || !(is_between || waits_for_its_turn) {
                return Ok(state);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Whether the error says that this machine has no such unit: it is not there, or no systemd is.
    fn is_absent(&self, error: &UnitError) -> bool {
        match error {
            UnitError::Unusable(_) => true,
            // systemd makes its directory in /run when it starts.
            UnitError::Unreachable(_) => !self.drop_ins.is_dir(),
            UnitError::Refused { .. } | UnitError::Unanswered { .. } => false,
        }
    }

    /// Whether the same action may well succeed in a moment.
    fn is_passing(&self, error: &UnitError) -> bool {
        match error {
            UnitError::Unanswered { .. } => true,
            UnitError::Unreachable(_) => !self.is_absent(error),
            UnitError::Unusable(_) | UnitError::Refused { .. } => false,
        }
    }

    async fn act(&self, unit: &str, call: &AgentCall) -> Result<AgentResult, UnitError> {
        match call.action.as_str() {
            "start" => self.start(unit, call).await,
            "stop" => self.stop(unit, call).await,
            "monitor" | "status" => self.monitor(unit, call).await,
            "reload" | "reload-agent" => {
                let result = self.job("ReloadUnit", unit).await?;
                Ok(outcome::exited(
                    // What an untold one has broken the monitor finds.
                    i32::from(result != "done" && result != UNTOLD),
                    format!("reload job result `{result}`"),
                    0,
                ))
            }
            other => Ok(outcome::exited(
                3,
                format!("systemd units do not support the action `{other}`"),
                0,
            )),
        }
    }

    /// Carries out a call. It has its whole time: a bus that is away for a moment must not look like a service that cannot be stopped.
    pub async fn run(&self, call: &AgentCall) -> AgentResult {
        let unit = unit_name(&call.agent);
        let began = Instant::now();
        let mut trouble = None;
        let action = async {
            loop {
                trouble = None;
                trouble = match self.act(&unit, call).await {
                    Err(error) if self.is_passing(&error) => Some(error),
                    ended => return ended,
                };
                tokio::time::sleep(REPEAT_AFTER).await;
            }
        };
        let ended = tokio::time::timeout(Duration::from_millis(call.timeout_ms), action).await;
        let ended = match (ended, trouble) {
            (Err(_), Some(error)) => Ok(Err(error)),
            (ended, _) => ended,
        };
        let mut result = match ended {
            Ok(Ok(result)) => result,
            // What is not there is stopped; what cannot be asked is not known to be.
            Ok(Err(error)) if self.is_absent(&error) => match call.action.as_str() {
                "stop" => outcome::exited(0, "", 0),
                _ => outcome::not_run(error.to_string()),
            },
            Ok(Err(error)) => outcome::exited(1, error.to_string(), 0),
            Err(_) => {
                let mut late = outcome::not_run(format!(
                    "{} of {unit} timed out after {} ms; the systemd job continues (see `systemctl status {unit}`)",
                    call.action, call.timeout_ms
                ));
                late.outcome = Outcome::TimedOut;
                late
            }
        };
        result.took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        result
    }
}

fn usable(unit: &str, state: &UnitState) -> Result<(), UnitError> {
    let (unit, load) = (unit.to_owned(), state.load.as_str());
    Err(UnitError::Unusable(match load {
        "not-found" => ExitReason::UnitMissing { unit },
        "masked" => ExitReason::UnitMasked { unit },
        "bad-setting" | "error" => ExitReason::UnitBroken {
            unit,
            state: load.to_owned(),
        },
        _ => return Ok(()),
    }))
}

/// When systemd stops a unit by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    /// Whenever it likes.
    None,
    /// When the daemon has ended. Starts go the other way round: the daemon's waits for the unit's.
    AfterDaemon,
}

/// Stops come in the cluster's order: systemd must not restart the unit, nor stop it at a shutdown before the daemon
/// asks for it (`stop` takes the drop-in away).
fn drop_in_text(resource: &str, unit: &str, order: Order) -> String {
    let mut text =
        format!("# Written by quorate: {unit} is managed as the cluster's resource {resource}.\n");
    if order == Order::AfterDaemon {
        text.push_str("[Unit]\nBefore=quorate.service\n");
    }
    if unit.ends_with(".service") {
        text.push_str("\n[Service]\nRestart=no\n");
    }
    text
}

/// Whether anything changed.
fn write_drop_in(directory: &Path, text: Option<&str>) -> std::io::Result<bool> {
    let path = directory.join(DROP_IN);
    match text {
        Some(text) if std::fs::read_to_string(&path).is_ok_and(|known| known == text) => Ok(false),
        Some(text) => {
            std::fs::create_dir_all(directory)?;
            std::fs::write(path, text)?;
            Ok(true)
        }
        None if path.exists() => {
            std::fs::remove_file(path)?;
            // Others may have drop-ins there.
            let _ = std::fs::remove_dir(directory);
            Ok(true)
        }
        None => Ok(false),
    }
}
