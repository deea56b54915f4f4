//! `quorate connect`: a connector on an application's host, which carries open connections to the next writer.
//!
//! The scout follows the writer. Each session has one client and at most one server connection. It passes packets on, and notes what
//! they say about its state, so that it can repeat that state on another server or knows that it cannot.

#![forbid(unsafe_code)]

/// The standard one panics when the log is closed, which would end a session or the scout.
macro_rules! eprintln {
    ($($words:tt)*) => {{
        use std::io::Write as _;
        let _ = std::io::stderr().write_all((format!($($words)*) + "\n").as_bytes());
    }};
}

mod ids;
mod local_tls;
pub mod protocol;
mod scout;
mod server;
mod session;
pub mod settings;
mod wire;

use std::io;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use tokio::net::{TcpListener, UnixListener};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Semaphore, watch};

use protocol::Refusal;
use scout::Route;
use settings::{Listen, Settings};
use wire::Wire;

const THREADS_MAX: usize = 4;
/// After an error such as too many open files.
const ACCEPT_AGAIN: Duration = Duration::from_millis(100);

struct Shared {
    settings: RwLock<Arc<Settings>>,
    route: watch::Sender<Route>,
    /// How many heartbeats the writers have answered.
    beats: watch::Sender<u64>,
    ids: ids::Directory,
    sessions: AtomicU64,
    /// Each session in a transaction holds a reference.
    busy: Arc<()>,
    free: Arc<Semaphore>,
    local_tls: tokio_rustls::TlsAcceptor,
}

impl Shared {
    fn is_any_busy(&self) -> bool {
        Arc::strong_count(&self.busy) > 1
    }

    fn settings(&self) -> Arc<Settings> {
        Arc::clone(&self.settings.read().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Why the connector cannot run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The place is taken, or not allowed.
    #[error("cannot listen at {place}: {error}")]
    Listen {
        /// An address or a path.
        place: String,
        /// The system's.
        error: io::Error,
    },
    /// The system refused a thread or a signal handler.
    #[error("cannot start: {0}")]
    System(#[from] io::Error),
}

enum Listener {
    Tcp(TcpListener),
    Socket(UnixListener),
}

impl Listener {
    async fn open(listen: &Listen) -> Result<Self, Error> {
        match listen {
            Listen::Tcp(address) => {
                TcpListener::bind(address)
                    .await
                    .map(Self::Tcp)
                    .map_err(|error| Error::Listen {
                        place: address.to_string(),
                        error,
                    })
            }
            Listen::Socket(path) => Self::open_socket(path).map_err(|error| Error::Listen {
                place: path.display().to_string(),
                error,
            }),
        }
    }

    /// Every user may connect, as to MariaDB's own socket. Only a socket at which nothing listens is replaced.
    fn open_socket(path: &Path) -> io::Result<Self> {
        let is_left_over = path
            .symlink_metadata()
            .is_ok_and(|file| file.file_type().is_socket())
            && std::os::unix::net::UnixStream::connect(path)
                .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused);
        if is_left_over {
            std::fs::remove_file(path)?;
        }
        let listener = UnixListener::bind(path)?;
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o666))?;
        Ok(Self::Socket(listener))
    }

    async fn accept(&self) -> io::Result<Wire> {
        match self {
            Self::Socket(listener) => Ok(Wire::new(listener.accept().await?.0)),
            Self::Tcp(listener) => {
                let (stream, _) = listener.accept().await?;
                stream.set_nodelay(true)?;
                Ok(Wire::new(stream))
            }
        }
    }

    async fn serve(self, shared: Arc<Shared>) {
        loop {
            let mut client = match self.accept().await {
                Ok(client) => client,
                Err(error) => {
                    eprintln!("Cannot accept a client: {error}");
                    tokio::time::sleep(ACCEPT_AGAIN).await;
                    continue;
                }
            };
            let Ok(seat) = Arc::clone(&shared.free).try_acquire_owned() else {
                let refusal = Refusal::new(
                    1040,
                    *b"08004",
                    "Too many connections; see `clients_max` of quorate connect",
                );
                let _ =
                    tokio::time::timeout(ACCEPT_AGAIN, client.send(&refusal.as_greeting())).await;
                continue;
            };
            let (shared, number) = (
                Arc::clone(&shared),
                shared.sessions.fetch_add(1, Ordering::Relaxed),
            );
            tokio::spawn(async move {
                session::serve(shared, number, client).await;
                drop(seat);
            });
        }
    }
}

/// Serves clients until the process is told to end. After SIGHUP, `reload` gives the settings for later logins.
pub fn run(settings: Settings, reload: impl Fn() -> Result<Settings, String>) -> Result<(), Error> {
    let threads = std::thread::available_parallelism()
        .map_or(1, |cores| (cores.get() / 2).clamp(1, THREADS_MAX));
    tokio::runtime::Builder::new_multi_thread().worker_threads(threads).enable_all().build()?.block_on(async {
        let (mut hangups, mut terminations) = (signal(SignalKind::hangup())?, signal(SignalKind::terminate())?);
        let (listen, clients_max) = (settings.listen.clone(), settings.clients_max);
        let shared = Arc::new(Shared {
            settings: RwLock::new(Arc::new(settings)),
            route: watch::Sender::new(Route::searching()),
            beats: watch::Sender::new(0),
            ids: ids::Directory::default(),
            sessions: AtomicU64::new(0),
            busy: Arc::default(),
            free: Arc::new(Semaphore::new(clients_max)),
            local_tls: local_tls::acceptor()?,
        });
        for place in &listen {
            tokio::spawn(Listener::open(place).await?.serve(Arc::clone(&shared)));
        }
        let mut scout = tokio::spawn(scout::run(Arc::clone(&shared)));
        let _ = sd_notify::notify(&[sd_notify::NotifyState::Ready]);
        loop {
            tokio::select! {
                _ = terminations.recv() => return Ok(()),
                Err(error) = &mut scout => return Err(io::Error::other(error).into()),
                _ = hangups.recv() => match reload() {
                    Ok(new) => {
                        let needs_restart = new.listen != listen || new.clients_max != clients_max;
                        *shared.settings.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(new);
                        eprintln!("Read the settings again.{}", if needs_restart { " `listen` and `clients_max` change only with a restart." } else { "" });
                    }
                    Err(reason) => eprintln!("The former settings stay: {reason}"),
                },
            }
        }
    })
}

/// Where one login through one way has led.
#[derive(Debug)]
pub struct Check {
    /// The way's name and address.
    pub way: settings::Way,
    /// The account.
    pub user: String,
    /// The writer's name, or why there is none.
    pub result: Result<String, String>,
}

/// Tries each login through each way, once.
pub fn check(settings: &Settings) -> Result<Vec<Check>, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let pairs = settings
        .ways
        .iter()
        .flat_map(|way| settings.logins.keys().map(move |user| (way, user)));
    let one = |(way, user): (&settings::Way, &String)| {
        let result = runtime.block_on(async {
            let found = scout::visit_as(settings, way, user)
                .await
                .map_err(|failure| failure.to_string())?;
            found.server.quit().await;
            Ok(found.place.server)
        });
        Check {
            way: way.clone(),
            user: user.clone(),
            result,
        }
    };
    Ok(pairs.map(one).collect())
}
