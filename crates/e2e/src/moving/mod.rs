//! Databases outside any site, for the tests of imports.

mod clients;

use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::Duration;

pub use clients::Clients;
use quorate_lab::run::{command, run};
use quorate_lab::{IoContext, LAB_ADDRESS, Lab, LabError};

use crate::wait::until;

/// The database `shop` with its accounts.
pub const SHOP: &str = include_str!("../../assets/shop.sql");
/// A directory with scripts in the forms that people and tools write.
#[must_use]
pub fn scripts() -> PathBuf {
    quorate_testing::cargo::workspace().join("crates/e2e/assets/scripts")
}

/// The password of the account `mover`, which has all privileges.
pub const PASSWORD: &str = "mover's $ecret";

/// A lone server with [`SHOP`]. Dropping it ends it, and removes its files.
pub struct OldServer {
    /// Its files.
    pub directory: PathBuf,
    /// The value for `--from`.
    pub from: String,
    process: Child,
}

fn free_port() -> Result<u16, LabError> {
    std::net::TcpListener::bind("127.0.0.1:0")
        .and_then(|listener| listener.local_addr())
        .map(|address| address.port())
        .io("cannot listen on", "127.0.0.1")
}

impl OldServer {
    /// This machine's MariaDB, or the MySQL that is installed in a directory. It listens in a lab's network, or else on the loopback.
    pub fn start(name: &str, lab: Option<&Lab>, mysql: Option<&Path>) -> Result<Self, LabError> {
        let (address, port) = lab.map_or(("127.0.0.1", free_port()?), |_| (LAB_ADDRESS, 3306));
        Self::launch(name, lab, mysql, (address, port), "")?.with_shop()
    }

    /// A MariaDB that admits only TLS. Its directory has `ca.pem`.
    pub fn start_with_tls(lab: &Lab) -> Result<Self, LabError> {
        let new = "openssl req -x509 -newkey rsa:2048 -nodes";
        let create = format!(
            "{new} -subj /CN=ca -keyout ca.key -out ca.pem; {new} -subj /CN=old -keyout own.key -out own.pem -CA ca.pem -CAkey ca.key \
            -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:{LAB_ADDRESS}"
        );
        let options = format!(
            "$({create}) --ssl-cert=$PWD/own.pem --ssl-key=$PWD/own.key --require-secure-transport"
        );
        Self::launch("tls", Some(lab), None, (LAB_ADDRESS, 3306), &options)?.with_shop()
    }

    /// A MariaDB on the loopback whose certificate is X.509 version 1. `None` if this machine's OpenSSL no longer writes those.
    pub fn start_with_old_certificate(name: &str) -> Result<Option<Self>, LabError> {
        let create = "openssl req -newkey rsa:2048 -nodes -subj /CN=old -keyout own.key -out request.pem; openssl x509 -req -in request.pem -signkey own.key -out own.pem";
        let options = format!("$({create}) --ssl-cert=$PWD/own.pem --ssl-key=$PWD/own.key");
        let server = Self::launch(name, None, None, ("127.0.0.1", free_port()?), &options)?;
        let is_old = server
            .shell("openssl x509 -in own.pem -text")?
            .contains("Version: 1 ");
        is_old.then(|| server.with_shop()).transpose()
    }

    /// Two servers of a Galera cluster.
    pub fn start_galera(lab: &Lab) -> Result<[Self; 2], LabError> {
        let member = |index: u16, peer: &str| {
            let (port, own) = (3306 + index, 4567 + 10 * index);
            let options = format!(
                "--log-slave-updates --wsrep-on --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-cluster-address=gcomm://{peer} \
                --wsrep-node-address={LAB_ADDRESS}:{own} --wsrep-sst-method=mariabackup --wsrep-sst-auth=root:"
            );
            Self::launch(
                &format!("galera{index}"),
                Some(lab),
                None,
                (LAB_ADDRESS, port),
                &options,
            )
        };
        Ok([
            member(0, "")?.with_shop()?,
            member(1, &format!("{LAB_ADDRESS}:4567"))?,
        ])
    }

    fn launch(
        name: &str,
        lab: Option<&Lab>,
        mysql: Option<&Path>,
        (address, port): (&str, u16),
        options: &str,
    ) -> Result<Self, LabError> {
        let directory = PathBuf::from(format!(
            "/var/tmp/quorate-old-{name}-{}",
            std::process::id()
        ));
        std::fs::create_dir_all(&directory).io("cannot create", &directory)?;
        let common =
            "--no-defaults --user=root --datadir=$PWD/data --tmpdir=$PWD --skip-name-resolve";
        let start = match mysql.map(Path::display) {
            Some(at) => format!(
                "'{at}/bin/mysqld' {common} --initialize-insecure; exec '{at}/bin/mysqld' {common} --mysqlx=OFF"
            ),
            None => format!(
                "mariadb-install-db {common} --skip-test-db; exec /usr/sbin/mariadbd {common} --log-bin=log --binlog-format=ROW"
            ),
        };
        let enter = lab.into_iter().flat_map(|it| {
            [
                "nsenter".to_owned(),
                format!("--net={}", it.namespace_file().display()),
            ]
        });
        let script = format!(
            "exec >output 2>&1; {start} --socket=$PWD/socket --bind-address={address} --port={port} {options}"
        );
        let process = command(enter.chain(["sh".to_owned(), "-ec".to_owned(), script]))
            .current_dir(&directory)
            .spawn()
            .io("cannot start", name)?;
        let this = Self {
            directory,
            from: format!("mover@{address}:{port}"),
            process,
        };
        until(
            "the old server answers",
            Duration::from_secs(120),
            200,
            || Ok(this.sql("SELECT 1 FROM mysql.db").is_ok()),
        )
        .map_err(|error| {
            crate::wait::failure(format!(
                "{error}: {}",
                this.shell("tail -40 output").unwrap_or_default()
            ))
        })?;
        Ok(this)
    }

    fn with_shop(self) -> Result<Self, LabError> {
        self.sql(&format!(
            "CREATE USER mover IDENTIFIED BY {PASSWORD:?}; GRANT ALL ON *.* TO mover;\n{SHOP}"
        ))?;
        Ok(self)
    }

    /// Runs statements as root.
    pub fn sql(&self, statements: &str) -> Result<String, LabError> {
        let mut client = command([
            "mariadb",
            "--no-defaults",
            "--default-character-set=utf8mb4",
            "-S",
            "socket",
            "-NBe",
            statements,
        ]);
        Ok(run(client.current_dir(&self.directory))?
            .trim_end()
            .to_owned())
    }

    /// Runs a script in its directory, which has `socket`.
    pub fn shell(&self, script: &str) -> Result<String, LabError> {
        run(command(["bash", "-eo", "pipefail", "-c", script]).current_dir(&self.directory))
    }

    /// Adds a table with about this much data in rows of 250 bytes.
    pub fn fill(&self, megabytes: u64) -> Result<(), LabError> {
        self.sql(&format!("USE shop; SET sql_log_bin = 0; CREATE TABLE bulk (id BIGINT PRIMARY KEY, k INT, text VARCHAR(255), KEY (k));
            INSERT INTO bulk SELECT seq, seq DIV 7, RPAD(MD5(seq), 230, SHA1(seq)) FROM seq_1_to_{}; ANALYZE TABLE bulk", megabytes * 4000)).map(drop)
    }
}

impl Drop for OldServer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}
