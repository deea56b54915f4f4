//! A MariaDB server without a network or a cluster, with the backup services as child processes.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate_lab::run::{command, output, run};
use quorate_lab::{IoContext, LabError};
use serde_json::Value;

use crate::wait::{failure, until};

const PATIENCE: Duration = Duration::from_secs(300);

/// The server and its services. Dropping it ends them, and removes their files.
#[derive(Debug)]
pub struct Standalone {
    root: PathBuf,
    program: PathBuf,
    processes: BTreeMap<String, Child>,
}

impl Standalone {
    /// The packages that it needs, each with one of its programs.
    pub const NEEDED: [(&str, &str); 4] = [
        ("age", "/usr/bin/age"),
        ("mariadb-backup", "/usr/bin/mariadb-backup"),
        ("mariadb-server", "/usr/sbin/mariadbd"),
        ("zstd", "/usr/bin/zstd"),
    ];

    /// Starts an empty server, and the service for the directory `destination` on the loopback. It needs root.
    pub fn start(name: &str, program: &Path) -> Result<Self, LabError> {
        let mut this = Self {
            root: format!("/var/tmp/quorate-{name}-{}", std::process::id()).into(),
            program: program.canonicalize().io("cannot find", program)?,
            processes: BTreeMap::new(),
        };
        fs::create_dir_all(this.path("destination")).io("cannot create", &this.root)?;
        fs::set_permissions(&this.root, fs::Permissions::from_mode(0o755))
            .io("cannot change", &this.root)?;
        let port = std::net::TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
        let (address, root) = (
            port.io("cannot listen on", "127.0.0.1")?,
            this.root.display().to_string(),
        );
        let access = format!("address = '{address}'\nsecret_file = '{root}/transport'\n");
        this.write("transport", "secret")?;
        this.write(
            "store.toml",
            &format!("path = '{root}/destination'\n{access}"),
        )?;
        this.set_destination(&format!("kind = 'host'\nname = 'localhost'\n{access}"))?;
        this.shell(
            "age-keygen -o key 2>/dev/null; install -d -o mysql -g mysql data run
             mariadb-install-db --no-defaults --user=mysql --datadir=\"$PWD/data\" --tmpdir=\"$PWD/run\" --skip-test-db --innodb-log-file-size=8M",
        )?;
        this.start_service("store")?;
        this.start_server()?;
        Ok(this)
    }

    /// Writes the settings, with these lines in `[destination]`.
    pub fn set_destination(&self, lines: &str) -> Result<(), LabError> {
        let root = self.root.display();
        self.write(
            "backup.toml",
            &format!(
                "key_file = '{root}/key'\nwork_directory = '{root}/work'\n\
                 [database]\nresource = 'db'\nsocket = '{root}/run/socket'\ndirectory = '{root}/data'\n\
                 [schedule]\nevery_s = 4000000000\noffset_s = 0\ntest_every_s = 0\nretention_s = 86400\n\
                 [destination]\n{lines}"
            ),
        )
    }

    /// Runs later commands and services with another program.
    pub fn use_program(&mut self, program: &Path) {
        program.clone_into(&mut self.program);
    }

    /// Runs a script as [`super::Administrator`] needs it.
    pub fn administer(&self, script: &str) -> Result<String, LabError> {
        self.shell(&format!("socket=$PWD/run/socket; database() {{ '{}' --json --socket none database --config backup.toml \"$@\"; }}\n{script}", self.program.display()))
    }

    /// A file in its directory.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    fn write(&self, name: &str, text: &str) -> Result<(), LabError> {
        fs::write(self.path(name), text).io("cannot write", self.path(name))
    }

    /// Runs a script in its directory.
    pub fn shell(&self, script: &str) -> Result<String, LabError> {
        run(command(["bash", "-eo", "pipefail", "-c", script]).current_dir(&self.root))
    }

    /// Starts a process that [`Self::kill`] knows by this name. Its log is `NAME.log`.
    pub fn spawn(&mut self, name: &str, command: &mut Command) -> Result<(), LabError> {
        let path = self.path(&format!("{name}.log"));
        let log = fs::File::options().create(true).append(true).open(&path);
        let command = command
            .stdout(Stdio::null())
            .stderr(log.io("cannot create", &path)?);
        let child = command.spawn().io("cannot start", name)?;
        self.processes.insert(name.to_owned(), child);
        Ok(())
    }

    /// Kills `server`, a service, or another process.
    pub fn kill(&mut self, name: &str) {
        if let Some(mut child) = self.processes.remove(name) {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Starts the server with the options of a site with shared disks.
    pub fn start_server(&mut self) -> Result<(), LabError> {
        let mut server = command([
            "/usr/sbin/mariadbd",
            "--no-defaults",
            "--user=mysql",
            "--skip-networking",
        ]);
        server.args([
            "--log-bin=binlog",
            "--server-id=1",
            "--sync-binlog=1",
            "--binlog-format=ROW",
        ]);
        server.arg(format!("--tmpdir={}", self.path("run").display()));
        server.arg(format!("--datadir={}", self.path("data").display()));
        server.arg(format!("--socket={}", self.path("run/socket").display()));
        self.spawn("server", &mut server)?;
        until("the server answers", PATIENCE, 100, || {
            Ok(self.sql("DO 1").is_ok())
        })
    }

    /// Starts `archive`, `jobs`, `guard` or `store`.
    pub fn start_service(&mut self, service: &str) -> Result<(), LabError> {
        let mut command = self.database(&["run", service]);
        if service == "store" {
            command.args(["--config", "store.toml"]);
        }
        self.spawn(service, &mut command)
    }

    /// Runs statements on the server, and returns their rows.
    pub fn sql(&self, statements: &str) -> Result<String, LabError> {
        self.sql_at("run/socket", statements)
    }

    /// The same on the server with this socket.
    pub fn sql_at(&self, socket: &str, statements: &str) -> Result<String, LabError> {
        let mut client = command([
            "mariadb",
            "--no-defaults",
            "--default-character-set=utf8mb4",
            "-NBe",
            statements,
            "-S",
        ]);
        Ok(run(client.arg(self.path(socket)))?.trim_end().to_owned())
    }

    /// `quorate database`, without a daemon.
    #[must_use]
    pub fn database(&self, arguments: &[&str]) -> Command {
        let mut command = command([&self.program]);
        command.args([
            "--json",
            "--socket",
            "none",
            "database",
            "--config",
            "backup.toml",
        ]);
        // With this variable, Debian's rclone cannot use S3 even without TLS.
        command
            .args(arguments)
            .current_dir(&self.root)
            .env_remove("AWS_CA_BUNDLE");
        command
    }

    /// What `quorate database` prints, also if it fails.
    pub fn json(&self, arguments: &[&str]) -> Result<Value, LabError> {
        let output = output(&mut self.database(arguments))?;
        serde_json::from_slice(&output.stdout)
            .map_err(|_| failure(String::from_utf8_lossy(&output.stderr)))
    }

    /// The files of the destination, sorted.
    #[must_use]
    pub fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.path("destination"))
            .into_iter()
            .flatten()
            .flatten();
        let mut names =
            Vec::from_iter(entries.map(|it| it.file_name().to_string_lossy().into_owned()));
        names.sort();
        names
    }

    /// Waits for a condition. The error has the services' logs.
    pub fn wait(
        &self,
        what: &str,
        is_so: impl Fn() -> Result<bool, LabError>,
    ) -> Result<(), LabError> {
        until(what, PATIENCE, 250, is_so).map_err(|error| {
            failure(format!(
                "{error}\n{}",
                self.shell("tail ./*.log").unwrap_or_default()
            ))
        })
    }

    /// Waits until the last transaction can be restored, and returns its GTID.
    pub fn wait_restorable(&self) -> Result<String, LabError> {
        let gtid = || self.sql("SELECT @@gtid_binlog_pos");
        self.wait("the last transaction can be restored", || {
            let list = self.json(&["list"])?;
            let last = list["spans"].as_array().and_then(|it| it.last());
            Ok(last.is_some_and(|it| gtid().is_ok_and(|gtid| it["to_gtid"] == gtid)))
        })?;
        gtid()
    }

    /// Starts the archiver on an empty destination, and waits for its first timeline.
    pub fn start_archive(&mut self) -> Result<(), LabError> {
        self.start_service("archive")?;
        self.wait("the archive has begun", || {
            Ok(self.json(&["list"]).is_ok() && self.shell("grep Archiving archive.log").is_ok())
        })
    }

    /// Kills the scratch server in a directory, and removes that.
    pub fn discard(&self, directory: &str) -> Result<(), LabError> {
        self.shell(&format!(
            "pid=$(cat {directory}/scratch.pid); kill -9 $pid; while grep -qs . /proc/$pid/cmdline; do sleep 0.05; done; rm -r {directory}"
        ))
        .map(drop)
    }
}

impl Drop for Standalone {
    fn drop(&mut self) {
        for name in Vec::from_iter(self.processes.keys().cloned()) {
            self.kill(&name);
        }
        let _ = self.shell("cat ./*/scratch.pid | xargs -r kill -9");
        let _ = fs::remove_dir_all(&self.root);
    }
}
