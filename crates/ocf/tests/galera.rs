//! The check against a real MariaDB, with Galera (bootstrapped alone on loopback) and without.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use quorate_galera::verdict::{Policy, Verdict};
use quorate_ocf::clustercheck::check::{Check, Settings};
use quorate_ocf::my_cnf::Client;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command as AsyncCommand};

const PROVIDER: &str = "/usr/lib/galera/libgalera_smm.so";
const SYNCED: &str = "Galera node is synced.";

fn skipped() -> bool {
    let missing = [PROVIDER, "/usr/sbin/mariadbd"]
        .into_iter()
        .find(|path| !Path::new(path).exists());
    if let Some(path) = missing {
        eprintln!("SKIPPED: {path} is missing; install mariadb-server and galera-4");
    }
    missing.is_some()
}

/// A directory of the test's own, gone with it.
struct Scratch(PathBuf);

impl Scratch {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("quorate-{name}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir_all(&path).expect("scratch directory");
        Self(path)
    }

    fn argument(&self, option: &str, file: &str) -> String {
        format!("--{option}={}", self.0.join(file).display())
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Starts a server and returns when its log says that it takes connections.
async fn start(scratch: &Scratch, extra: &[&str]) -> Child {
    let installed = Command::new("mariadb-install-db")
        .args([
            "--no-defaults",
            "--auth-root-authentication-method=normal",
            "--skip-test-db",
            "--innodb-use-native-aio=0",
        ])
        .args(["--user=root", &scratch.argument("datadir", "data")])
        // A starting server deletes the temporary tables that it finds, also those of another server.
        .arg(scratch.argument("tmpdir", ""))
        .output()
        .expect("mariadb-install-db runs");
    assert!(
        installed.status.success(),
        "mariadb-install-db failed:\n{}\n{}",
        String::from_utf8_lossy(&installed.stdout),
        String::from_utf8_lossy(&installed.stderr)
    );
    let mut child = AsyncCommand::new("/usr/sbin/mariadbd")
        .args(["--no-defaults", "--user=root", "--skip-networking"])
        .args([
            "--innodb-buffer-pool-size=16M",
            "--innodb-use-native-aio=0",
            "--binlog-format=ROW",
            "--innodb-autoinc-lock-mode=2",
        ])
        .args([
            scratch.argument("datadir", "data"),
            scratch.argument("socket", "socket"),
            scratch.argument("tmpdir", ""),
        ])
        .args([scratch.argument("pid-file", "pid")])
        .args(extra)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .expect("mariadbd runs");
    let mut lines = BufReader::new(child.stderr.take().expect("piped")).lines();
    let ready = async {
        let mut seen = String::new();
        while let Some(line) = lines.next_line().await.expect("log") {
            if line.contains("ready for connections") {
                break;
            }
            seen.push_str(&line);
            seen.push('\n');
        }
        (lines, seen)
    };
    let (mut lines, seen) = tokio::time::timeout(Duration::from_secs(120), ready)
        .await
        .expect("mariadbd became ready");
    assert!(
        child.try_wait().expect("child").is_none(),
        "mariadbd ended:\n{seen}"
    );
    // The log goes on; nobody else reads it.
    tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
    child
}

fn check(scratch: &Scratch, policy: Policy, maintenance_file: Option<PathBuf>) -> Check {
    Check::new(Settings {
        client: Client {
            socket: Some(scratch.0.join("socket").display().to_string()),
            ..Client::default()
        },
        policy,
        cache: Duration::ZERO,
        timeout: Duration::from_secs(10),
        maintenance_file,
    })
}

async fn run(scratch: &Scratch, statement: &str) {
    let options = mysql_async::OptsBuilder::default()
        .user(Some("root"))
        .socket(Some(scratch.0.join("socket").display().to_string()))
        .prefer_socket(false);
    let mut connection = mysql_async::Conn::new(options).await.expect("connected");
    connection.query_drop(statement).await.expect("done");
}

/// Asks until the verdict has this reason. A server that syncs passes through states that serve and states that do not.
async fn settles(check: &Check, reason: &str) -> Verdict {
    let began = Instant::now();
    loop {
        let verdict = check.verdict().await;
        if verdict.reason.contains(reason) {
            return verdict;
        }
        assert!(
            began.elapsed() < Duration::from_secs(60),
            "waited for {reason:?}, and the last answer is {verdict:?}"
        );
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_galera_server_serves_until_it_is_desynced_or_dead() {
    if skipped() {
        return;
    }
    let scratch = Scratch::new("clustercheck-galera");
    let file = scratch.0.join("maintenance");
    let provider = format!("--wsrep-provider={PROVIDER}");
    let mut server = start(
        &scratch,
        &[
            "--wsrep-on=ON",
            "--wsrep-cluster-address=gcomm://",
            "--wsrep-node-address=127.0.0.1",
            "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:14567",
            &provider,
        ],
    )
    .await;
    let writers = Policy {
        disable_when_read_only: true,
        ..Policy::default()
    };
    let writable = check(&scratch, writers, None);
    let check = check(&scratch, Policy::default(), Some(file.clone()));
    assert!(settles(&check, SYNCED).await.serves);

    std::fs::write(&file, "").expect("maintenance file");
    assert!(check.verdict().await.reason.starts_with("Maintenance: "));
    std::fs::remove_file(&file).expect("removed");

    run(&scratch, "SET GLOBAL wsrep_desync = ON").await;
    assert!(!settles(&check, "wsrep_desync is ON").await.serves);
    run(&scratch, "SET GLOBAL wsrep_desync = OFF").await;
    assert!(settles(&check, SYNCED).await.serves);

    // To one that only reads it still serves.
    assert!(writable.verdict().await.serves);
    run(&scratch, "SET GLOBAL read_only = ON").await;
    // The statement takes the global read lock, which desyncs the server for a moment.
    settles(&check, SYNCED).await;
    assert_eq!(
        writable.verdict().await,
        Verdict::down("Galera node is read-only.")
    );
    assert!(check.verdict().await.serves);
    run(&scratch, "SET GLOBAL read_only = OFF").await;
    assert!(writable.verdict().await.serves);

    server.kill().await.expect("killed");
    assert!(!settles(&check, "Cannot query the database").await.serves);
}

#[tokio::test]
async fn a_server_without_galera_does_not_serve() {
    if skipped() {
        return;
    }
    let scratch = Scratch::new("clustercheck-plain");
    let _server = start(&scratch, &[]).await;
    let verdict = check(&scratch, Policy::default(), None).verdict().await;
    assert!(!verdict.serves);
    assert!(
        verdict.reason.contains("wsrep_on is OFF"),
        "{}",
        verdict.reason
    );
}
