//! Assembles the daemon: settings, identity, store, links, agents, socket; then runs the core until it ends.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quorate_core::api::event::{Event, FoundRun, Link, Part};
use quorate_core::api::start::{Identity as Member, Inventory, Start, Timing};
use quorate_core::base::ids::{NodeName, RunId};
use quorate_core::base::level::Level;
use quorate_core::node::Node;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use tokio_rustls::server::TlsStream;

use crate::alert::Alerts;
use crate::boot::{self, Memory};
use crate::config::{ConfigError, NodeConfig};
use crate::driver::{self, Ending};
use crate::files::{self, FileError, Paths};
use crate::guard::Enforcer;
use crate::join::{Entrance, JoinDesk};
use crate::link::tls::{TlsConfigs, TlsError, TlsHolder};
use crate::link::{Hub, HubOptions, LinkEvents};
use crate::local::{self, Clients};
use crate::pki::certificate::Facts;
use crate::planning::Planning;
use crate::remote::guests::Guests;
use crate::remote::role::Operator;
use crate::renewal::{self, CertificateNotice};
use crate::rescue::Rescue;
use crate::storage::{self, StorageError};
use crate::waiting::WaitingFrames;
use crate::watchdog::Watchdog;
use crate::world::Shell;
use crate::{clock, patience, priority, remote, rotation};

/// Most conversations about a new authority at once.
const ROTATIONS_MAX: usize = 8;
/// After a drain's own limit the daemon stops all the same, this much later.
const STOP_GRACE: Duration = Duration::from_secs(10);

/// What the daemon has still to write when it ends may take so long. What others rely on is on disk already.
const LAST_WRITES: Duration = Duration::from_secs(5);

/// Between HUP and the end; the daemon works meanwhile.
const RELOAD_GRACE: Duration = Duration::from_millis(100);

/// What the daemon is started with.
#[derive(Debug, Clone)]
pub struct DaemonOptions {
    /// Its directories.
    pub paths: Paths,
    /// Program and first arguments of the small process that runs an agent.
    pub supervisor: Vec<std::ffi::OsString>,
    /// Compatibility names that agents call, for links in the runtime directory.
    pub tools: Vec<String>,
    /// The program that those links point to.
    pub program: PathBuf,
    /// Receives an event whenever this node has started or used a fence device.
    pub device_events: std::sync::mpsc::Sender<DeviceEvent>,
}

/// This node has run a fence agent, other than for a recurring monitor.
#[derive(Debug, Clone)]
pub enum DeviceEvent {
    /// To start the device with this id.
    Started(String),
    /// For a target.
    Used,
}

/// The daemon could not begin.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    /// Settings.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Files.
    #[error(transparent)]
    File(#[from] FileError),
    /// Certificates.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The store.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// Agents.
    #[error(transparent)]
    Agents(#[from] quorate_agents::OpenError),
    /// Who it is.
    #[error(
        "{0} is missing or corrupt; run `quorate remove` for this node on another node, then wipe \
         the state directory and join again"
    )]
    Identity(String),
    /// The system.
    #[error("cannot create {what}: {source}")]
    System {
        /// What was asked.
        what: &'static str,
        /// Why not.
        source: std::io::Error,
    },
}

impl DaemonError {
    fn system(what: &'static str) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::System { what, source }
    }
}

/// Runs the daemon to its end.
pub fn run(options: &DaemonOptions) -> Result<Ending, DaemonError> {
    let paths = &options.paths;
    let config = NodeConfig::load(paths)?;
    files::make_dir(&paths.runtime)?;
    let notice = CertificateNotice::default();
    // The store's lock comes first: it tells that no other daemon runs on these directories.
    let (store, saved) = patience::however_long(|| storage::open(&paths.store()))?;
    let tls = TlsConfigs::new(&renewal::load(paths, &config.name, &notice)?)?;
    let member = member(paths)?;
    let incarnation = boot::incarnation(paths)?;
    let (memory, remembered) = Memory::open(paths)?;
    make_tools(options)?;
    let _ = std::fs::copy(paths.node_config(), paths.config_in_use());
    priority::lock_memory();

    let (events, inbox) = channel();
    let links = link_runtime()?;
    let work = work_runtime()?;
    let clients = Arc::new(Clients::new(events.clone()));
    let waiting = Arc::new(WaitingFrames::default());
    let agents = work.block_on(async { open_agents(options) })?;
    let found = work.block_on(agents.inventory());
    let running = await_found(&work, &agents, &events, &found);

    let desk = JoinDesk {
        paths: paths.clone(),
        clients: clients.clone(),
        detection_ms: config.timing.detection_ms,
        turned_away: Arc::default(),
    };
    let hub_slot: Arc<OnceLock<Arc<Hub>>> = Arc::default();
    let port = Port {
        events: events.clone(),
        waiting: waiting.clone(),
        entrance: Entrance::new(desk, work.handle().clone()),
        work: work.handle().clone(),
        guests: Arc::default(),
        rotations: Arc::new(Semaphore::new(ROTATIONS_MAX)),
        clients: clients.clone(),
        paths: paths.clone(),
        name: config.name.clone(),
        hub: hub_slot.clone(),
    };
    let hub_options = HubOptions {
        name: NodeName(config.name.clone()),
        cluster: config.cluster.clone(),
        addresses: config.addresses(),
        detection_ms: config.timing.detection_ms,
        speaks: Level::CURRENT,
    };
    let hub = {
        let _inside = links.enter();
        Hub::start(hub_options, TlsHolder::new(tls), Arc::new(port))
    };
    // Nobody else fills it.
    let _ = hub_slot.set(hub.clone());
    {
        let _inside = work.enter();
        local::serve(&paths.socket(), clients.clone())?;
    }
    work.spawn(renewal::watch(
        paths.clone(),
        config.name.clone(),
        notice.clone(),
        hub.clone(),
    ));
    let is_stopping = Arc::new(AtomicBool::new(false));
    spawn_signals(&work, events.clone(), is_stopping.clone(), &config, paths)?;
    let (batches, writer) =
        storage::spawn(store, events.clone()).map_err(DaemonError::system("the storage thread"))?;
    let planning = Planning::start(&events).map_err(DaemonError::system("the scheduler thread"))?;

    let mut start = Start {
        name: NodeName(config.name.clone()),
        incarnation,
        identity: member,
        seed: u64::from_be_bytes(crate::pki::random()),
        saved,
        inventory: Inventory {
            remembered,
            running,
        },
        timing: Timing {
            detection_ms: config.timing.detection_ms,
            drain_ms: config.drain_s * 1000,
            cores: crate::load::cores(),
            state_bytes_max: priority::spared_bytes(Timing::default().state_bytes_max),
            ..Timing::default()
        },
        speaks: Level::CURRENT,
    };
    let watchdog = Watchdog::arm(&config, detection_ms(&start, &config), paths);
    start.timing.watchdog_ms = watchdog.promise_ms();
    start.timing.watchdog_timeout_ms = watchdog.timeout_ms();
    start.timing.is_watchdog_bound = watchdog.is_bound();
    report_exits(&work, &agents, events.clone());
    work.spawn(crate::load::report(events.clone()));
    let mut shell = Shell {
        device_events: options.device_events.clone(),
        hub,
        links: links.clone(),
        work: work.handle().clone(),
        batches,
        gathered: Vec::new(),
        agents,
        events: events.clone(),
        planning,
        clients,
        memory,
        alerts: Alerts::new(config.alert.clone()),
        notice,
        watchdog,
        rescue: Rescue::start(paths, events.clone()).map_err(DaemonError::system("a thread"))?,
        guard: Enforcer::start(events.clone()).map_err(DaemonError::system("a thread"))?,
    };
    let ending = run_core(start, found, inbox, waiting, &config, &mut shell)?;
    if ending.is_clean {
        std::mem::take(&mut shell.watchdog).disarm();
    }
    let is_stopping = is_stopping.load(Ordering::Relaxed);
    let watchdog = is_stopping.then(|| std::mem::take(&mut shell.watchdog));
    close_files(shell, &writer);
    work.shutdown_background();
    if let Some(watchdog) = watchdog {
        await_reset(&watchdog);
    }
    Ok(ending)
}

/// Waits for the store's last writes, and puts deleted files back.
fn close_files(mut shell: Shell, writer: &storage::Writer) {
    // The queue's end lets the thread finish what it has.
    shell.store_gathered();
    let Shell { rescue, memory, .. } = { shell };
    if !writer.finish(LAST_WRITES) {
        tracing::error!("A disk write is not completing. Exiting without waiting for it.");
    } else if rescue.missing().is_some() {
        match rescue.restore().and_then(|()| memory.restore()) {
            Ok(()) => tracing::warn!(
                "Restored the daemon's deleted files. To remove them, use `quorate leave --wipe`."
            ),
            Err(error) => tracing::error!("Cannot restore the daemon's deleted files: {error}"),
        }
    }
}

/// After a drain that took too long others count on a reset. A host that shuts down would open the device as soon as it is free, and give it
/// ten minutes (`RebootWatchdogSec`): so it is kept, and not fed. But the next daemon of a restart takes it over, and goes on with what runs.
fn await_reset(watchdog: &Watchdog) {
    if let Some(promise_ms) = watchdog.promise_ms()
        && !crate::program::is_unit_restarted()
    {
        tracing::error!(
            "Resources are still running and other nodes rely on this host's watchdog. The watchdog will now reset the host."
        );
        std::thread::sleep(Duration::from_millis(promise_ms));
    }
}

/// The cluster's detection time, as far as this node's log knows it. It is wanted before the node begins, and only where the time of a
/// watchdog goes by it: one is begun on paper, and nothing of what that asks for is done.
fn detection_ms(start: &Start, config: &NodeConfig) -> u64 {
    if config.watchdog.is_none() || config.watchdog_s.is_some() {
        return config.timing.detection_ms;
    }
    let (node, _) = Node::start(start.clone(), clock::now());
    let configured = node.state().option("detection-time");
    let configured = configured.and_then(quorate_core::state::document::milliseconds);
    configured.unwrap_or(config.timing.detection_ms)
}

fn run_core(
    start: Start,
    found: Vec<FoundRun>,
    inbox: Receiver<Event>,
    waiting: Arc<WaitingFrames>,
    config: &NodeConfig,
    shell: &mut Shell,
) -> Result<Ending, DaemonError> {
    priority::raise();
    tracing::info!(
        "Starting Quorate {} as node {} of cluster {}: detection time {} ms, links {}.",
        env!("CARGO_PKG_VERSION"),
        config.name,
        config.cluster,
        config.timing.detection_ms,
        config.links.join(" and ")
    );
    let (mut node, mut first) = Node::start(start, clock::now());
    // Before any tick: what runs still would be begun again.
    first.extend(node.step(clock::now(), Event::Inventory(found)));
    first.extend(node.step(clock::now(), Event::Listens(config.links.clone())));
    let _ = sd_notify::notify(&[sd_notify::NotifyState::Ready]);
    let ending = driver::run(
        node,
        first,
        &Counted { inbox, waiting },
        config.timing.detection_ms,
        shell,
    );
    let _ = sd_notify::notify(&[sd_notify::NotifyState::Stopping]);
    match ending.is_clean {
        true => tracing::info!("Daemon exiting: {}.", ending.reason),
        false => tracing::error!("Daemon exiting: {}.", ending.reason),
    }
    Ok(ending)
}

/// The inbox, which counts waiting bytes down.
pub(crate) struct Counted {
    inbox: Receiver<Event>,
    waiting: Arc<WaitingFrames>,
}

impl driver::Inbox for Counted {
    fn receive(&self, wait: Duration) -> Result<Event, std::sync::mpsc::RecvTimeoutError> {
        let event = match self.inbox.try_recv() {
            Ok(event) => event,
            Err(_) => self.inbox.recv_timeout(wait)?,
        };
        if let Event::Frame { bytes, .. } = &event {
            self.waiting.fetched(bytes.len());
        }
        Ok(event)
    }
}

fn member(paths: &Paths) -> Result<Member, DaemonError> {
    let path = paths.identity();
    let damaged = || DaemonError::Identity(path.display().to_string());
    let bytes = std::fs::read(&path).map_err(|_| damaged())?;
    crate::identity::decode(&bytes).ok_or_else(damaged)
}

/// All links on one thread of their own, which goes before others: what they do is short. It ends with the process.
fn link_runtime() -> Result<Handle, DaemonError> {
    let runtime = Builder::new_current_thread()
        .max_blocking_threads(4)
        .enable_all()
        .build()
        .map_err(DaemonError::system("a thread"))?;
    let handle = runtime.handle().clone();
    std::thread::Builder::new()
        .name("links".to_owned())
        .spawn(move || {
            priority::raise();
            runtime.block_on(std::future::pending::<()>());
        })
        .map_err(DaemonError::system("a thread"))?;
    Ok(handle)
}

fn work_runtime() -> Result<Runtime, DaemonError> {
    Builder::new_multi_thread()
        .worker_threads(1)
        .max_blocking_threads(4)
        .thread_name("work")
        .enable_all()
        .build()
        .map_err(DaemonError::system("a thread"))
}

/// Processes that starts left behind: when one exits, its resource's monitor is due.
fn report_exits(work: &Runtime, agents: &quorate_agents::Runner, events: Sender<Event>) {
    let _inside = work.enter();
    let Some(mut exits) = agents.exits() else {
        return;
    };
    work.spawn(async move {
        while let Some(resource) = exits.recv().await {
            if events.send(Event::ProcessExited { resource }).is_err() {
                return;
            }
        }
    });
}

/// Awaits what earlier sessions left running.
fn await_found(
    work: &Runtime,
    agents: &quorate_agents::Runner,
    events: &Sender<Event>,
    found: &[FoundRun],
) -> Vec<RunId> {
    let running: Vec<RunId> = found
        .iter()
        .filter(|f| f.result.is_none())
        .map(|f| f.run)
        .collect();
    for run in running.clone() {
        let (agents, events) = (agents.clone(), events.clone());
        work.spawn(async move {
            let result = agents.finish_found(run).await;
            let _ = events.send(Event::AgentDone { run, result });
        });
    }
    running
}

fn open_agents(options: &DaemonOptions) -> Result<quorate_agents::Runner, DaemonError> {
    let surroundings = quorate_agents::Surroundings {
        tools: Some(options.paths.tools()),
        runs: options.paths.runs(),
        socket: Some(options.paths.socket()),
        watched: options.paths.watched(),
        supervisor: options.supervisor.clone(),
        ..quorate_agents::Surroundings::default()
    };
    Ok(quorate_agents::Runner::open(surroundings)?)
}

/// Links under the compatibility names, so that agents find tools that talk to this daemon.
fn make_tools(options: &DaemonOptions) -> Result<(), FileError> {
    let directory = options.paths.tools();
    files::make_dir(&directory)?;
    for name in &options.tools {
        let link = directory.join(name);
        let _ = std::fs::remove_file(&link);
        std::os::unix::fs::symlink(&options.program, &link)
            .map_err(|e| FileError::new("cannot create the symlink", &link, e))?;
    }
    Ok(())
}

/// The settings that the next start finds, if it can go on with them.
fn next_settings(running: &NodeConfig, paths: &Paths) -> Result<NodeConfig, ConfigError> {
    let next = NodeConfig::load(paths)?;
    running.may_become(&next)?;
    Ok(next)
}

/// TERM drains and ends; HUP ends at once so that the service manager starts the daemon anew (an upgrade, changed
/// settings), unless that one could not begin.
fn spawn_signals(
    work: &Runtime,
    events: Sender<Event>,
    is_stopping: Arc<AtomicBool>,
    config: &NodeConfig,
    paths: &Paths,
) -> Result<(), DaemonError> {
    use tokio::signal::unix::{SignalKind, signal};
    let limit = Duration::from_secs(config.drain_s) + STOP_GRACE;
    let _inside = work.enter();
    let failed = || DaemonError::system("a signal handler");
    let mut terminate = signal(SignalKind::terminate()).map_err(failed())?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(failed())?;
    let mut hangup = signal(SignalKind::hangup()).map_err(failed())?;
    let (running, paths) = (config.clone(), paths.clone());
    work.spawn(async move {
        loop {
            tokio::select! {
                _ = terminate.recv() => break,
                _ = interrupt.recv() => break,
                _ = hangup.recv() => {}
            }
            if let Err(error) = next_settings(&running, &paths) {
                tracing::error!(
                    "Reload rejected; the daemon keeps its current settings: {error}"
                );
                continue;
            }
            tracing::info!("Restarting the daemon. Resources are not affected.");
            let _ = events.send(Event::Restarting);
            // The service manager notes first that its `kill` succeeded, or it calls the reload failed.
            tokio::time::sleep(RELOAD_GRACE).await;
            // What is durable is whole at any moment; the next start finds the rest in tmpfs.
            crate::log::finish();
            std::process::exit(RESTART_EXIT);
        }
        // The unit's own limit may be shorter than what this node was given.
        let patience = u32::try_from((limit + 2 * RELOAD_GRACE).as_micros()).unwrap_or(u32::MAX);
        let _ = sd_notify::notify(&[
            sd_notify::NotifyState::Stopping,
            sd_notify::NotifyState::ExtendTimeoutUsec(patience),
        ]);
        tracing::info!(
            "Shutdown requested. Draining this node first (at most {} s).",
            limit.as_secs()
        );
        is_stopping.store(true, Ordering::Relaxed);
        let _ = events.send(Event::Shutdown);
        tokio::select! {
            () = tokio::time::sleep(limit) => {}
            _ = hangup.recv() => {}
        }
        tracing::error!(
            "The drain did not finish in time. The daemon is stopping and leaves its resources running."
        );
        crate::log::finish();
        std::process::exit(1);
    });
    Ok(())
}

/// Exit code after HUP: the service manager starts the daemon again.
pub const RESTART_EXIT: i32 = 75;

/// What links report goes to the core.
struct Port {
    events: Sender<Event>,
    waiting: Arc<WaitingFrames>,
    entrance: Entrance,
    work: Handle,
    guests: Arc<Guests>,
    rotations: Arc<Semaphore>,
    clients: Arc<Clients>,
    paths: Paths,
    name: String,
    hub: Arc<OnceLock<Arc<Hub>>>,
}

impl LinkEvents for Port {
    fn frame(&self, from: &NodeName, link: Link, bytes: Vec<u8>) {
        if !self.waiting.has_room(bytes.len()) {
            return;
        }
        let _ = self.events.send(Event::Frame {
            from: from.clone(),
            link,
            bytes,
        });
    }
    fn join(&self, stream: TlsStream<TcpStream>) {
        self.entrance.comes(stream);
    }
    fn client(&self, stream: TlsStream<TcpStream>, operator: Operator) {
        let Some(hub) = self.hub.get().cloned() else {
            return;
        };
        // Too many at once: the client sees the connection close.
        let Some(seat) = self.guests.seat(&operator.name) else {
            return;
        };
        let clients = self.clients.clone();
        self.work.spawn(async move {
            remote::server::serve(stream, operator, clients, hub).await;
            drop(seat);
        });
    }
    fn rotation(&self, stream: TlsStream<TcpStream>, from: Facts, part: Part) {
        let Some(hub) = self.hub.get().cloned() else {
            return;
        };
        let Ok(slot) = self.rotations.clone().try_acquire_owned() else {
            return;
        };
        let (paths, name) = (self.paths.clone(), self.name.clone());
        let turn = self.entrance.turn();
        self.work.spawn(async move {
            rotation::server::serve(stream, (from, part), paths, name, hub, turn).await;
            drop(slot);
        });
    }
    fn refused(&self, peer: &NodeName) {
        let _ = self.events.send(Event::NobodyListens(peer.clone()));
    }
    fn log_info(&self, text: String) {
        tracing::info!("{text}");
    }
    fn log_warn(&self, text: String) {
        tracing::warn!("{text}");
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::Incarnation;

    use super::*;
    use crate::config;
    use crate::join::{InitPlan, init};

    #[test]
    fn a_watchdog_goes_by_the_detection_time_of_the_log() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths {
            config: root.path().join("etc"),
            state: root.path().join("var"),
            runtime: root.path().join("run"),
        };
        let mut config = NodeConfig {
            name: "n1".into(),
            cluster: "test".into(),
            links: vec!["127.0.0.1:7999".into()],
            witness: false,
            timing: config::Timing { detection_ms: 700 },
            alert: None,
            watchdog: Some("/dev/watchdog".into()),
            watchdog_s: None,
            watchdog_counts: None,
            drain_s: 1,
        };
        let plan = InitPlan {
            config: config.clone(),
            configuration: "property detection-time=5s\n".into(),
        };
        init(&paths, &plan).unwrap();
        let (_store, saved) = storage::open(&paths.store()).unwrap();
        let start = Start {
            name: "n1".into(),
            incarnation: Incarnation::default(),
            identity: member(&paths).unwrap(),
            seed: 1,
            saved,
            inventory: Inventory::default(),
            timing: Timing::default(),
            speaks: Level::CURRENT,
        };
        assert_eq!(detection_ms(&start, &config), 5_000);
        config.watchdog = None;
        assert_eq!(detection_ms(&start, &config), 700, "nobody asks for it");
    }
}
