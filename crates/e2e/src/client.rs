//! The SQL client of the judge, the tests and the benchmarks. It writes numbered rows, and records which were acknowledged.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, UNIX_EPOCH};

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, SslOpts};
use quorate_lab::{LabError, inside};

use crate::history::History;
use crate::wait::failure;

/// What a client writes, how often, and how long it waits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Workload {
    /// Its column `n` has the numbers.
    pub table: &'static str,
    /// The statements that write one number to that table.
    pub statements: fn(&str, u64) -> Vec<String>,
    /// Between an answer and the next request.
    pub pause: Duration,
    /// The same after a failure.
    pub retry_pause: Duration,
    /// A dead host does not answer at all.
    pub connect_max: Duration,
    /// After this time a request is given up, and its connection with it.
    pub write_max: Duration,
    pub keeps_connection: bool,
}

impl Workload {
    /// It gives up so early that its gaps measure the outage.
    pub const SESSION: Self = Self {
        table: "rows_written",
        statements: |table, number| vec![format!("INSERT INTO {table} (n) VALUES ({number})")],
        pause: Duration::from_millis(20),
        retry_pause: Duration::from_millis(20),
        connect_max: Duration::from_millis(150),
        write_max: Duration::from_millis(800),
        keeps_connection: true,
    };
    /// The same for servers with emulated processors.
    pub const EMULATED: Self = Self {
        pause: Duration::from_millis(250),
        retry_pause: Duration::from_millis(250),
        connect_max: Duration::from_secs(2),
        write_max: Duration::from_secs(3),
        ..Self::SESSION
    };
    /// The same for servers in several zones.
    pub const DISTANT: Self = Self {
        connect_max: Duration::from_millis(700),
        ..Self::SESSION
    };

    /// As a patient application without a pool.
    pub const ROWS: Self = Self {
        table: "judge",
        write_max: Duration::from_secs(5),
        keeps_connection: false,
        ..Self::EMULATED
    };
}

/// Where and as whom the client connects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The virtual address.
    pub address: String,
    /// Port.
    pub port: u16,
    /// User.
    pub user: String,
    /// Password.
    pub password: String,
    /// The database with the workload's table.
    pub database: String,
    /// The file with the CAs that the server is verified against. Without one, the client uses no TLS.
    pub trusted: Option<PathBuf>,
}

/// Tells the present target. A client asks again only after a failure, as an application would be reconfigured.
pub(crate) type Settings = Arc<dyn Fn() -> Target + Send + Sync>;

/// A client that writes until it is dropped.
pub struct Client {
    namespace: PathBuf,
    settings: Settings,
    workload: Workload,
    history: History,
    keeps_connection: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Deref for Client {
    type Target = History;

    fn deref(&self) -> &History {
        &self.history
    }
}

/// Higher than the numbers of an earlier client of the same table.
pub(crate) fn first_number() -> u64 {
    u64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_millis()).unwrap_or_default()
}

impl Client {
    /// Starts writing to `rows_written` on one connection, from that network namespace.
    #[must_use]
    pub fn start(namespace: &Path, target: Target) -> Self {
        let settings = Arc::new(move || target.clone());
        Self::with(namespace, settings, Workload::SESSION, first_number())
    }

    pub(crate) fn with(
        namespace: &Path,
        settings: Settings,
        workload: Workload,
        first: u64,
    ) -> Self {
        let mut client = Self {
            namespace: namespace.to_owned(),
            settings,
            workload,
            history: History::default(),
            keeps_connection: Arc::new(workload.keeps_connection.into()),
            thread: None,
        };
        let mut writer = Writer {
            target: (client.settings)(),
            settings: client.settings.clone(),
            workload,
            keeps_connection: client.keeps_connection.clone(),
            connection: None,
        };
        let (namespace, history) = (namespace.to_owned(), client.history.clone());
        client.thread = Some(std::thread::spawn(move || {
            let own = history.clone();
            let work = move || runtime().block_on(writer.write_from(first, &own));
            if let Err(error) = inside(&namespace, work) {
                history.note(Err(error.to_string()));
            }
        }));
        client
    }

    /// While this is set, it connects anew for each row.
    pub(crate) fn use_short_sessions(&self, is_set: bool) {
        let keeps = self.workload.keeps_connection && !is_set;
        self.keeps_connection.store(keeps, Ordering::Relaxed);
    }

    /// The numbers that the database has, from the first acknowledged one. The table may have millions of earlier rows.
    pub(crate) fn stored(&self) -> Result<BTreeSet<u64>, LabError> {
        let first = self.numbers().first().copied().unwrap_or(0);
        let statement = format!("SELECT n FROM {} WHERE n >= {first}", self.workload.table);
        query(&self.namespace, (self.settings)(), &statement)
    }

    /// Acknowledged rows that the database does not have.
    pub fn lost_rows(&self) -> Result<Vec<u64>, LabError> {
        let acknowledged = self.numbers();
        Ok(acknowledged.difference(&self.stored()?).copied().collect())
    }

    /// Stops writing.
    pub fn stop(&mut self) {
        self.history.end();
        if let Some(thread) = self.thread.take() {
            // Its panic, if any, was printed already.
            let _ = thread.join();
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.stop();
    }
}

struct Writer {
    settings: Settings,
    target: Target,
    workload: Workload,
    keeps_connection: Arc<AtomicBool>,
    connection: Option<Conn>,
}

impl Writer {
    /// A row whose write failed may or may not be there, so its number is not used again.
    async fn write_from(&mut self, first: u64, history: &History) {
        for number in first.. {
            let mut result = self.write(self.target.clone(), number).await;
            if result.is_err()
                && let newest = (self.settings)()
                && newest != self.target
            {
                result = self.write(newest, number).await;
            }
            let pause = match result {
                Ok(()) => self.workload.pause,
                Err(_) => self.workload.retry_pause,
            };
            if !history.note(result.map(|()| number)) {
                return;
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// After a success, `target` is the one to use.
    async fn write(&mut self, target: Target, number: u64) -> Result<(), String> {
        let workload = self.workload;
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => connect(&target, workload.connect_max).await?,
        };
        let write = async {
            for statement in (workload.statements)(workload.table, number) {
                connection.query_drop(statement).await?;
            }
            Ok(())
        };
        within(workload.write_max, "the write", write).await?;
        self.target = target;
        if self.keeps_connection.load(Ordering::Relaxed) {
            self.connection = Some(connection);
        } else {
            let _ = within(workload.write_max, "closing", connection.disconnect()).await;
        }
        Ok(())
    }
}

async fn within<T>(
    patience: Duration,
    what: &str,
    work: impl Future<Output = mysql_async::Result<T>>,
) -> Result<T, String> {
    match tokio::time::timeout(patience, work).await {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(_) => Err(format!("{what} timed out")),
    }
}

pub(crate) fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime needs only an epoll descriptor")
}

pub(crate) async fn connect(target: &Target, patience: Duration) -> Result<Conn, String> {
    let tls = |file: PathBuf| {
        SslOpts::default()
            .with_disable_built_in_roots(true)
            .with_root_certs(vec![file.into()])
    };
    let options = OptsBuilder::default()
        .ssl_opts(target.trusted.clone().map(tls))
        .ip_or_hostname(target.address.clone())
        .tcp_port(target.port)
        .user(Some(target.user.clone()))
        .pass(Some(target.password.clone()))
        .db_name(Some(target.database.clone()))
        // It would look for a socket file after connecting, and use that.
        .prefer_socket(false)
        .tcp_nodelay(true);
    within(patience, "the connection", Conn::new(options)).await
}

/// Runs a statement on a new connection, and returns the numbers that it selects.
pub(crate) fn query(
    namespace: &Path,
    target: Target,
    statement: &str,
) -> Result<BTreeSet<u64>, LabError> {
    const PATIENCE: Duration = Duration::from_secs(10);
    let statement = statement.to_owned();
    let attempt = move || {
        runtime().block_on(async {
            let mut connection = connect(&target, PATIENCE).await?;
            let rows = within(PATIENCE, "the query", connection.query(&statement)).await?;
            let _ = within(PATIENCE, "closing", connection.disconnect()).await;
            Ok::<Vec<u64>, String>(rows)
        })
    };
    // One attempt can be too slow on a busy machine.
    let ask = move || (0..5).fold(attempt(), |result, _| result.or_else(|_| attempt()));
    Ok(inside(namespace, ask)?
        .map_err(failure)?
        .into_iter()
        .collect())
}
