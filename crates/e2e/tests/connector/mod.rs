//! `quorate connect` in front of a single MariaDB. The server changes its name for each move, and closes the connections that are left.

mod drivers;
pub mod sessions;

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use quorate_e2e::connector::{Connector, login};
use quorate_lab::run::{command, run};

use crate::common;

pub const USER: &str = "demo";
pub const PASSWORD: &str = "demo";
const SCOUT: &str =
    "SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT /* quorate connect */%'";

/// Its certificate has the address 127.0.0.1.
const PREPARE: &str = r#"key='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
    openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
    openssl req -x509 $key -subj /CN=server -CA ca.pem -CAkey ca.key -keyout server.key -out server.pem \
        -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
    mariadb-install-db --no-defaults --datadir="$PWD/data" --tmpdir="$PWD" --skip-test-db --innodb-log-file-size=8M --auth-root-authentication-method=normal"#;

pub struct Server {
    directory: tempfile::TempDir,
    process: Child,
    port: u16,
    moves: AtomicU32,
}

fn free_port() -> u16 {
    std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .port()
}

impl Server {
    /// `None` and a skipped test without MariaDB.
    pub fn start() -> Option<Self> {
        if !std::path::Path::new("/usr/sbin/mariadbd").exists() {
            quorate_testing::skip("mariadb-server is not installed");
            return None;
        }
        let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
        run(command(["sh", "-ec", PREPARE]).current_dir(&directory)).unwrap();
        let files = [
            ("datadir", "data"),
            ("tmpdir", ""),
            ("socket", "socket"),
            ("ssl-cert", "server.pem"),
            ("ssl-key", "server.key"),
            ("log-bin", "log"),
        ];
        let process =
            Command::new("/usr/sbin/mariadbd")
                .args([
                    "--no-defaults",
                    "--user=root",
                    "--skip-name-resolve",
                    "--bind-address=127.0.0.1",
                    &format!("--port={port}"),
                ])
                .args([
                    "--innodb-log-file-size=8M",
                    "--innodb-flush-log-at-trx-commit=0",
                    "--max-allowed-packet=64M",
                    "--log-bin-trust-function-creators",
                    "--binlog-format=ROW",
                ])
                .args(files.map(|(option, name)| {
                    format!("--{option}={}/{name}", directory.path().display())
                }))
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
        let server = Self {
            directory,
            process,
            port,
            moves: AtomicU32::new(0),
        };
        let is_up = (0..1200).any(|_| {
            std::thread::sleep(Duration::from_millis(50));
            server.try_sql("DO 1").is_ok()
        });
        assert!(is_up, "the server did not start");
        server.sql(&format!("CREATE DATABASE {USER} CHARACTER SET utf8mb4; CREATE DATABASE other; GRANT ALL ON *.* TO {USER} IDENTIFIED BY '{PASSWORD}' WITH GRANT OPTION"));
        Some(server)
    }

    pub fn socket(&self) -> PathBuf {
        self.directory.path().join("socket")
    }

    fn try_sql(&self, statements: &str) -> Result<String, quorate_lab::LabError> {
        run(command([
            "mariadb",
            "--no-defaults",
            "-uroot",
            "-NBe",
            statements,
            "--socket",
        ])
        .arg(self.socket()))
    }

    fn sql(&self, statements: &str) -> String {
        self.try_sql(statements).unwrap()
    }

    fn settings(&self) -> String {
        let trusted = std::fs::read_to_string(self.directory.path().join("ca.pem")).unwrap();
        format!(
            "wait_s = 10\nca = \"\"\"{trusted}\"\"\"\n[servers]\nonly = '127.0.0.1:{}'\n[logins]\n{USER} = '{PASSWORD}'\n",
            self.port
        )
    }

    fn connector(&self, also: &[&str]) -> Connector {
        Connector::start(
            Command::new(common::program().expect("the tests build it")),
            &self.settings(),
            also,
        )
        .unwrap()
    }

    /// A planned one gives notice as the drain does.
    async fn move_writer(&self, is_planned: bool) {
        let mut root = Conn::new(
            OptsBuilder::default()
                .socket(Some(self.socket().to_string_lossy()))
                .user(Some("root")),
        )
        .await
        .unwrap();
        let scout: u64 = loop {
            match root.query_first(SCOUT).await.unwrap() {
                Some(id) => break id,
                None => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        };
        root.query_drop(format!(
            "SET GLOBAL wsrep_node_name = 'server{}'",
            self.moves.fetch_add(1, Ordering::Relaxed)
        ))
        .await
        .unwrap();
        let sessions: Vec<u64> = root.query(format!("SELECT id FROM information_schema.processlist WHERE user = '{USER}' AND host <> 'localhost'")).await.unwrap();
        let began = Instant::now();
        // A loaded machine must not turn a planned move into a crash, so this waits longer than a drain.
        while is_planned
            && began.elapsed() < Duration::from_secs(6)
            && root.query_drop(format!("KILL QUERY {scout}")).await.is_ok()
        {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        for id in [scout].into_iter().chain(sessions) {
            let _ = root.query_drop(format!("KILL {id}")).await;
        }
        root.disconnect().await.unwrap();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

async fn open(connector: &Connector) -> Conn {
    Conn::new(login(&connector.socket(), USER, PASSWORD))
        .await
        .unwrap()
}

async fn value(connection: &mut Conn, query: &str) -> Result<String, String> {
    connection
        .query_first(query)
        .await
        .map(Option::unwrap_or_default)
        .map_err(|error| error.to_string())
}

#[tokio::test]
async fn a_session_keeps_its_state_or_is_told_what_it_has_lost() {
    let Some(server) = Server::start() else {
        return;
    };
    server.sql("CREATE TABLE demo.t (id SERIAL PRIMARY KEY); CREATE TABLE demo.u (a INT); CREATE TRIGGER demo.sets AFTER INSERT ON demo.u FOR EACH ROW SET @hidden = 1");
    let connector = server.connector(&[]);
    // The statements, the question after a move, and a part of its answer after a planned one and after a crash.
    let cases = [
        (
            "USE other; SET time_zone = '+03:00', wait_timeout = 777",
            "SELECT CONCAT(DATABASE(), @@time_zone, @@wait_timeout)",
            ["other+03:00777"; 2],
        ),
        (
            "SET NAMES latin1 COLLATE latin1_german2_ci",
            "SELECT @@collation_connection",
            ["latin1_german2_ci"; 2],
        ),
        (
            "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE",
            "SELECT @@tx_isolation",
            ["SERIALIZABLE"; 2],
        ),
        (
            "SET session_track_system_variables = '', sql_mode = 'ANSI_QUOTES'; SET div_precision_increment = 7",
            "SELECT CONCAT(@@sql_mode, @@div_precision_increment)",
            ["ANSI_QUOTES7", "not known"],
        ),
        (
            "DO LAST_INSERT_ID(41); INSERT INTO t VALUES (NULL), (NULL); DO LAST_INSERT_ID(42)",
            "SELECT CONCAT('id ', LAST_INSERT_ID())",
            ["id 42", "asks about an earlier one"],
        ),
        (
            "SELECT 1",
            "SELECT FOUND_ROWS()",
            ["asks about an earlier one"; 2],
        ),
        (
            "DO GET_LOCK(MD5(RAND()), 0); DO RELEASE_ALL_LOCKS()",
            "SELECT 'moved'",
            ["moved", "GET_LOCK"],
        ),
        ("DO GET_LOCK(MD5(RAND()), 0)", "SELECT 1", ["GET_LOCK"; 2]),
        ("SET @a = 1", "SELECT @a", ["user variables"; 2]),
        (
            "INSERT INTO u VALUES (1)",
            "SELECT 1",
            ["user variables", "not known"],
        ),
        (
            "CREATE TEMPORARY TABLE x (a INT)",
            "SELECT 1",
            ["temporary tables"; 2],
        ),
        (
            "BEGIN; INSERT INTO t VALUES (NULL)",
            "COMMIT",
            ["open transaction"; 2],
        ),
        ("XA START 'x'", "SELECT 1", ["open transaction"; 2]),
        ("SET timestamp = 5", "SELECT 1", ["cannot be repeated"; 2]),
    ];
    for (column, is_planned) in [true, false].into_iter().enumerate() {
        let mut connections = Vec::new();
        for (statements, ..) in cases {
            let mut connection = open(&connector).await;
            for statement in statements.split("; ") {
                connection.query_drop(statement).await.unwrap();
            }
            connections.push(connection);
        }
        server.move_writer(is_planned).await;
        tokio::time::sleep(Duration::from_millis(300)).await;
        for ((statements, question, expected), mut connection) in cases.into_iter().zip(connections)
        {
            let answer = value(&mut connection, question)
                .await
                .unwrap_or_else(|error| error);
            assert!(
                answer.contains(expected[column]),
                "{statements}: planned: {is_planned}: {answer}"
            );
        }
    }
}

#[tokio::test]
async fn a_client_is_treated_as_its_server_would_treat_it() {
    let Some(server) = Server::start() else {
        return;
    };
    let connector = server.connector(&[]);
    let refusal = async |options: OptsBuilder| Conn::new(options).await.unwrap_err().to_string();
    assert!(
        refusal(login(&connector.socket(), USER, "wrong"))
            .await
            .contains("1045")
    );
    assert!(
        refusal(login(&connector.socket(), "root", ""))
            .await
            .contains("1045")
    );
    assert!(
        refusal(login(&connector.socket(), USER, PASSWORD).db_name(Some("missing")))
            .await
            .contains("1049")
    );

    let (mut victim, mut other) = (open(&connector).await, open(&connector).await);
    assert_eq!(
        value(&mut victim, "SELECT CONNECTION_ID()").await,
        Ok(victim.id().to_string())
    );
    assert_eq!(value(&mut victim, "SELECT variable_value <> '' FROM information_schema.session_status WHERE variable_name = 'SSL_CIPHER'").await.as_deref(), Ok("1"));
    server.move_writer(true).await;
    victim.ping().await.unwrap();
    other
        .query_drop(format!("KILL {}", victim.id()))
        .await
        .unwrap();
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert!(
        victim.ping().await.is_err(),
        "a killed connection has come back"
    );

    let long = "x".repeat(40 << 20);
    assert!(
        other
            .exec_first::<String, _, _>("SELECT ?", (&long,))
            .await
            .unwrap()
            == Some(long)
    );
    let (answer, ()) = tokio::join!(value(&mut other, "SELECT SLEEP(20)"), async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        server.move_writer(false).await;
    });
    assert!(answer.is_err(), "{answer:?}");
}

#[tokio::test]
async fn a_server_with_a_foreign_certificate_gets_no_login() {
    let Some((server, foreign)) = Server::start().zip(Server::start()) else {
        return;
    };
    let settings = foreign.settings().replace(
        &format!("1:{}", foreign.port),
        &format!("1:{}", server.port),
    );
    let connector =
        Connector::start(Command::new(common::program().unwrap()), &settings, &[]).unwrap();
    let error = Conn::new(login(&connector.socket(), USER, PASSWORD))
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("TLS with 127.0.0.1"), "{error}");
}

async fn compare(seeds: std::ops::Range<u64>) {
    let Some((server, reference)) = Server::start().zip(Server::start()) else {
        return;
    };
    let connector = server.connector(&[]);
    let sides =
        [connector.socket(), reference.socket()].map(|socket| login(&socket, USER, PASSWORD));
    for is_planned in [true, false] {
        let moves = async {
            let mut dice = quorate_e2e::dice::Dice::new(seeds.start);
            loop {
                tokio::time::sleep(Duration::from_millis(dice.below(if is_planned {
                    100
                } else {
                    500
                }) as u64))
                .await;
                server.move_writer(is_planned).await;
            }
        };
        // The moves follow the clock, so a few short sessions can miss them all.
        let rounds = async {
            for _ in 0..10 {
                let counts = sessions::compare(&sides, seeds.clone(), is_planned).await;
                if counts.carried > 0 {
                    return counts;
                }
            }
            panic!("no session has seen a move");
        };
        let counts = tokio::select! {
            counts = rounds => counts,
            () = moves => unreachable!(),
        };
        eprintln!("planned: {is_planned}: {counts:?}");
    }
}

#[tokio::test]
async fn random_sessions_get_the_answers_of_a_lone_server() {
    compare(0..12).await;
}

#[tokio::test]
async fn a_thousand_random_sessions() {
    compare(100..600).await;
}
