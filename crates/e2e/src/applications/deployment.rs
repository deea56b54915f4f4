//! An installed application, and the process that serves it.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use quorate_lab::run::{command, run};
use quorate_lab::{Distribution, IoContext, Lab, LabError, inside};
use quorate_testing::cargo::{target, workspace};

use super::browser::Browser;
use super::visitor::{ADMIN_PASSWORD, Visitor};
use super::{Account, Address, Application, Endpoint};
use crate::wait::{causes, failure, until};

/// The applications come from this release, whatever the lab's hosts run.
const DISTRIBUTION: &str = "debian-13";
/// Debian does not have this package.
const MYSQL2: &str = "mysql2@3.27.0";
const START_MAX: Duration = Duration::from_secs(120);
/// How much of a log an error quotes.
const LOG_LINES_MAX: usize = 30;

/// An application that is served until this is dropped.
#[derive(Debug)]
pub struct Deployment {
    installation: Installation,
    server: Server,
    visitor: Visitor,
}

impl Deployment {
    /// Runs the application's installer on its empty database, and starts it. A lab can have each application once.
    pub fn install(lab: &Lab, account: &Account, endpoint: &Endpoint) -> Result<Self, LabError> {
        let application = account.application;
        let installation = Installation::prepare(lab, account)?;
        let began = Instant::now();
        installation.install(endpoint)?;
        let server = installation.serve(endpoint)?;
        let browser = Browser::new(lab.namespace_file(), application.port());
        let visitor =
            Visitor::first(application, browser).map_err(|error| installation.failure(&error))?;
        eprintln!(
            "installed {} in {:.1?}",
            application.name(),
            began.elapsed()
        );
        Ok(Self {
            installation,
            server,
            visitor,
        })
    }

    /// Restarts the application with another way to the same data. Its visitors stay logged in.
    pub fn restart(&mut self, endpoint: &Endpoint) -> Result<(), LabError> {
        self.server.stop();
        self.server = self.installation.serve(endpoint)?;
        Ok(())
    }

    /// The application, and how it logs in to the database.
    #[must_use]
    pub fn account(&self) -> &Account {
        &self.installation.account
    }

    /// A user of the application. In WordPress, it is the administrator.
    #[must_use]
    pub fn visitor(&self) -> &Visitor {
        &self.visitor
    }
}

/// An application's files.
#[derive(Debug)]
struct Installation {
    account: Account,
    namespace: PathBuf,
    /// The cached root file system, which never changes.
    root: PathBuf,
    /// The changes to it, and the log. They are removed with the lab.
    state: PathBuf,
    node_modules: Option<PathBuf>,
}

impl Installation {
    fn prepare(lab: &Lab, account: &Account) -> Result<Self, LabError> {
        let application = account.application;
        let packages = Vec::from_iter(application.packages().iter().map(ToString::to_string));
        let state = lab.dir().join("applications").join(application.name());
        fs::create_dir_all(&state).io("cannot create", &state)?;
        Ok(Self {
            account: account.clone(),
            namespace: lab.namespace_file(),
            root: Distribution::ensure(DISTRIBUTION)?.with_packages(&packages)?,
            state,
            node_modules: (application == Application::Mysql2)
                .then(|| from_npm(MYSQL2))
                .transpose()?,
        })
    }

    fn install(&self, endpoint: &Endpoint) -> Result<(), LabError> {
        let status = self
            .step("install", endpoint)?
            .stdin(Stdio::null())
            .status();
        match status.io("cannot run", "nsenter")?.success() {
            true => Ok(()),
            false => Err(self.failure("the installer failed")),
        }
    }

    /// Starts the server, and waits until it listens.
    fn serve(&self, endpoint: &Endpoint) -> Result<Server, LabError> {
        let process = self.step("serve", endpoint)?.stdin(Stdio::piped()).spawn();
        let mut server = Server(process.io("cannot run", "nsenter")?);
        let port = self.account.application.port();
        let listens = move || TcpStream::connect(("127.0.0.1", port)).is_ok();
        until("the server listens", START_MAX, 100, || {
            match server.0.try_wait() {
                Ok(None) => inside(&self.namespace, listens),
                _ => Err(failure("the server has exited")),
            }
        })
        .map_err(|error| self.failure(&causes(&error)))?;
        Ok(server)
    }

    /// A call of `run.sh`, which describes the environment.
    fn step(&self, step: &str, endpoint: &Endpoint) -> Result<Command, LabError> {
        let application = self.account.application;
        let mut command = command(["nsenter"]);
        command
            .arg(format!("--net={}", self.namespace.display()))
            .args([
                "unshare",
                "--mount",
                "--uts",
                "--pid",
                "--kill-child",
                "bash",
            ])
            .arg(workspace().join("crates/e2e/assets/applications/run.sh"))
            .arg(application.name())
            .args([&self.root, &self.state])
            .arg(step)
            .env_clear()
            .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
            .env("HTTP_PORT", application.port().to_string())
            .env("DB_NAME", application.name())
            .env("DB_PASSWORD", &self.account.password)
            .env("ADMIN_PASSWORD", ADMIN_PASSWORD)
            .envs(endpoint.trusted.iter().map(|file| ("DB_CA", file)))
            .envs(self.node_modules.iter().map(|path| ("NODE_MODULES", path)));
        match &endpoint.address {
            Address::Tcp { host, port } => command
                .env("DB_HOST", host)
                .env("DB_PORT", port.to_string()),
            Address::Socket(path) => command.env("DB_SOCKET", path),
        };
        let log = || {
            let file = File::options().create(true).append(true).open(self.log());
            file.io("cannot write", self.log())
        };
        command.stdout(log()?).stderr(log()?);
        Ok(command)
    }

    fn log(&self) -> PathBuf {
        self.state.join("log")
    }

    /// An error that ends with the application's log.
    fn failure(&self, what: &str) -> LabError {
        let log = fs::read(self.log()).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines = Vec::from_iter(log.lines());
        let end = lines[lines.len().saturating_sub(LOG_LINES_MAX)..].join("\n");
        let name = self.account.application.name();
        failure(format!("{name}: {what}\n{end}"))
    }
}

#[derive(Debug)]
struct Server(Child);

impl Server {
    /// Returns when all its processes have ended.
    fn stop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Installs a package into the target directory, unless it is there, and returns its `node_modules`.
fn from_npm(package: &str) -> Result<PathBuf, LabError> {
    let directory = target().join("npm").join(package);
    // npm writes this file when the installation is complete.
    if !directory.join("package-lock.json").exists() {
        let mut install = command(["npm", "install", "--ignore-scripts", "--no-audit", package]);
        run(install.arg("--prefix").arg(&directory))?;
    }
    Ok(directory.join("node_modules"))
}
