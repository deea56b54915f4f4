//! Planned work and crashes of the database site, as applications see them with and without `quorate connect`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use mysql_async::Conn;
use mysql_async::prelude::Queryable;
use quorate_e2e::Fault;
use quorate_e2e::applications::{self, Address, Application, Endpoint};
use quorate_e2e::connector::{Connector, login};
use quorate_e2e::galera::Services;
use quorate_e2e::saved::wait_healthy;
use quorate_lab::LAB_ADDRESS;

use super::database::sql;
use super::{PATIENCE, Scene, on_site, until};
use crate::connector::{PASSWORD, Server, USER, sessions};

/// Sets a flag when a test ends in any way.
struct Ends<'a>(&'a AtomicBool);

impl Drop for Ends<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
}

impl Scene<'_> {
    fn connector(&self, accounts: &[&str]) -> Connector {
        let workstation = self.workstation();
        Connector::of_site(&workstation, workstation.quorate(&[]), accounts).unwrap()
    }

    /// Moves the writer in the way that has this number. Returns the way's name.
    fn planned_move(&self, number: usize) -> &'static str {
        let [writer, _] = self.roles();
        let operate = |words: &[&str]| {
            drop(
                self.tiebreaker()
                    .run([&["quorate", "--yes"], words].concat())
                    .unwrap(),
            );
        };
        self.wait_idle();
        // The applications make their requests at a steady pace, so each move begins at another moment of it.
        std::thread::sleep(Duration::from_millis(number as u64 * 370 % 1000));
        let way = match number {
            99 => {
                quorate_e2e::driver::update_packages(self.lab, &self.workstation()).unwrap();
                "update"
            }
            _ if number % 10 == 2 => {
                operate(&["reboot", writer.name()]);
                "reboot"
            }
            _ if number % 5 == 1 => {
                operate(&["standby", writer.name()]);
                until("its services have stopped", || !writer.runs("mariadbd"));
                operate(&["online", writer.name()]);
                "standby"
            }
            _ => {
                self.switch_over();
                "switchover"
            }
        };
        wait_healthy(self.lab).unwrap();
        self.judge.wait_served(PATIENCE).unwrap();
        way
    }

    /// Kills the writer, or pulls its host's cord, and waits until the site is whole again.
    fn crash_writer(&self, is_cord: bool, meanwhile: impl FnOnce()) {
        let [writer, other] = self.roles();
        let fault = match is_cord {
            true => Fault::PullCord,
            false => Fault::Kill("mariadbd".into()),
        };
        fault.inject(writer).unwrap();
        until("the other server is the writer", || {
            self.list("status", "galera")[0]["writer"] == other.name()
        });
        meanwhile();
        if is_cord {
            writer.plug_cord().unwrap();
        }
        self.quorate("cleanup");
        wait_healthy(self.lab).unwrap();
    }

    /// Each application makes one request at a time, so a crash finds at most one in flight.
    fn crashes_fail_only_requests_in_flight(&self, applications: &[Application]) {
        let mut failures = Vec::new();
        for is_cord in [false, true, false, true] {
            self.crash_writer(is_cord, || ());
            self.judge.wait_served(PATIENCE).unwrap();
            let counts = self.judge.take_counts();
            for name in applications.iter().map(|application| application.name()) {
                let fault = if is_cord { "cord" } else { "kill" };
                let line = format!("{fault}: {name}: {}", counts[name]);
                eprintln!("{line}");
                failures.extend((counts[name].failed > 1).then_some(line));
            }
        }
        self.judge.approve("the crashes");
        assert!(failures.is_empty(), "{failures:#?}");
    }

    /// Makes planned moves under these applications, and asserts that none of their requests fails. With a connector, crashes follow.
    fn moves_are_unnoticed(&self, applications: &[Application], has_connector: bool, moves: usize) {
        let workstation = self.workstation();
        workstation.share_access(self.tiebreaker()).unwrap();
        let accounts = applications::declare(&workstation, applications).unwrap();
        let connector = has_connector.then(|| {
            self.connector(&Vec::from_iter(
                applications.iter().map(|application| application.name()),
            ))
        });
        let endpoint = connector.as_ref().map_or_else(
            || Endpoint::of_site(&workstation),
            |connector| Endpoint {
                address: Address::Socket(connector.socket()),
                trusted: None,
            },
        );
        let deployments = applications::install(self.lab, &accounts, &endpoint).unwrap();
        self.judge.watch(&deployments).unwrap();
        let (mut failures, mut waits) = (Vec::new(), BTreeMap::<_, Vec<Duration>>::new());
        for number in 0..moves {
            let (way, counts) = (self.planned_move(number), self.judge.take_counts());
            let longest = (counts.iter()).map(|(name, requests)| (name, requests.longest_wait()));
            eprintln!("move {number}, {way}: {:.1?}", BTreeMap::from_iter(longest));
            for name in applications.iter().map(|application| application.name()) {
                waits
                    .entry((name, way))
                    .or_default()
                    .push(counts[name].longest_wait());
                failures.extend(
                    (counts[name].failed > 0)
                        .then(|| format!("move {number}, {way}: {name}: {}", counts[name]))
                        .inspect(|line| eprintln!("{line}")),
                );
            }
        }
        for ((name, way), mut waits) in waits {
            waits.sort();
            eprintln!(
                "{name}, {} times {way}: median wait {:.2?}, longest {:.2?}",
                waits.len(),
                waits[waits.len() / 2],
                waits[waits.len() - 1]
            );
        }
        self.judge.approve("the moves");
        assert!(failures.is_empty(), "{failures:#?}");
        if has_connector {
            self.crashes_fail_only_requests_in_flight(applications);
        }
    }
}

#[test]
fn five_applications_see_no_error_in_a_hundred_planned_moves() {
    on_site(Services::Database, |scene| {
        scene.moves_are_unnoticed(&Application::ALL, true, 100);
    });
}

#[test]
fn without_a_connector_a_connection_for_each_request_sees_no_error() {
    on_site(Services::Database, |scene| {
        scene.moves_are_unnoticed(
            &[
                Application::WordPress,
                Application::MediaWiki,
                Application::Django,
            ],
            false,
            15,
        );
    });
}

/// Adds rising numbers to a ledger that would take one twice. Returns those that were acknowledged, and the errors.
async fn keep_ledger(
    connector: &Connector,
    first: u64,
    has_ended: &AtomicBool,
) -> (Vec<u64>, Vec<String>) {
    let (mut acknowledged, mut errors, mut kept) = (Vec::new(), Vec::new(), None);
    for number in (first..).take_while(|_| !has_ended.load(Ordering::Relaxed)) {
        let write = async {
            let mut connection = match kept.take() {
                Some(connection) => connection,
                None => Conn::new(login(&connector.socket(), USER, PASSWORD)).await?,
            };
            let increment =
                "INSERT INTO ledger VALUES (?, 1) ON DUPLICATE KEY UPDATE times = times + 1";
            if number % 2 == 0 {
                connection.exec_drop(increment, (number,)).await?;
            } else {
                for statement in [
                    "BEGIN",
                    &increment.replace('?', &number.to_string()),
                    "COMMIT",
                ] {
                    connection.query_drop(statement).await?;
                }
            }
            mysql_async::Result::Ok(connection)
        };
        match write.await {
            Ok(connection) => {
                acknowledged.push(number);
                kept = Some(connection);
            }
            Err(error) => errors.push(error.to_string()),
        }
        // One writer hardly pauses, so that most crashes find a commit in flight.
        tokio::time::sleep(Duration::from_millis(if first == 0 { 1 } else { 40 })).await;
    }
    (acknowledged, errors)
}

#[test]
fn no_write_is_applied_twice_in_a_hundred_crashes() {
    const CRASHES: usize = 100;
    on_site(Services::Database, |scene| {
        sql(
            scene.roles()[0],
            "CREATE TABLE demo.ledger (number BIGINT UNSIGNED PRIMARY KEY, times INT)",
        );
        let (connector, has_ended) = (&scene.connector(&[USER]), &AtomicBool::new(false));
        let results = std::thread::scope(|scope| {
            let writers = [0, 1 << 40].map(|first| {
                scope.spawn(move || runtime().block_on(keep_ledger(connector, first, has_ended)))
            });
            let (ends, runtime) = (Ends(has_ended), runtime());
            let mut idle = runtime
                .block_on(Conn::new(login(&connector.socket(), USER, PASSWORD)))
                .unwrap();
            runtime
                .block_on(idle.query_drop("SET time_zone = '+03:00'"))
                .unwrap();
            for number in 0..CRASHES {
                scene.crash_writer(number % 5 == 4, || {
                    let answer: Option<String> = runtime
                        .block_on(idle.exec_first("SELECT CONCAT(@@time_zone, ?)", (number,)))
                        .unwrap();
                    assert_eq!(answer, Some(format!("+03:00{number}")));
                });
            }
            drop(ends);
            writers.map(|writer| writer.join().unwrap())
        });
        let [writer, _] = scene.roles();
        assert_eq!(
            sql(writer, "SELECT COUNT(*) FROM demo.ledger WHERE times <> 1"),
            "0"
        );
        let stored = BTreeSet::from_iter(
            sql(writer, "SELECT number FROM demo.ledger")
                .lines()
                .map(|line| line.parse::<u64>().unwrap()),
        );
        for (acknowledged, errors) in &results {
            eprintln!(
                "{} writes, {} errors: {:#?}",
                acknowledged.len(),
                errors.len(),
                BTreeSet::from_iter(errors)
            );
            assert!(acknowledged.iter().all(|number| stored.contains(number)));
            assert!(
                errors.len() <= CRASHES,
                "more than the work in flight has failed"
            );
        }
        eprintln!(
            "{} writes took effect after an error",
            stored.len()
                - results
                    .iter()
                    .map(|(acknowledged, _)| acknowledged.len())
                    .sum::<usize>()
        );
        scene.judge.approve("the crashes");
    });
}

#[test]
fn random_sessions_go_through_real_switchovers() {
    on_site(Services::Database, |scene| {
        let Some(reference) = Server::start() else {
            return;
        };
        let changed_ms = u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
        // The reference may be an older MariaDB, which has other default collations.
        for server in scene.servers() {
            sql(
                server,
                "SET GLOBAL character_set_collations = '', collation_server = utf8mb4_general_ci, collation_connection = utf8mb4_general_ci",
            );
        }
        // A server that becomes the writer during a base backup refuses schema changes that the reference accepts.
        until("the new settings have caused a base backup", || {
            let list = scene.servers()[0].shell("quorate --json database list");
            let list: serde_json::Value = serde_json::from_str(&list.unwrap()).unwrap();
            let mut bases = list["bases"].as_array().unwrap().iter();
            bases.any(|base| base["began_ms"].as_u64().unwrap() >= changed_ms)
        });
        let (connector, has_ended) = (scene.connector(&[USER]), &AtomicBool::new(false));
        let sides =
            [connector.socket(), reference.socket()].map(|socket| login(&socket, USER, PASSWORD));
        let counts = std::thread::scope(|scope| {
            let comparison = scope.spawn(|| {
                let _ends = Ends(has_ended);
                runtime().block_on(sessions::compare(&sides, 0..150, true))
            });
            while !has_ended.load(Ordering::Relaxed) {
                scene.quorate("galera switchover");
            }
            comparison.join().unwrap()
        });
        eprintln!("{counts:?}");
        assert!(counts.carried > 0);
        scene.judge.approve("the switchovers");
    });
}

#[test]
fn the_server_sees_each_clients_address_and_older_accounts_keep_working() {
    on_site(Services::Database, |scene| {
        let workstation = scene.workstation();
        let ask = |user: &str, query: &str| {
            let line = format!(
                "mariadb --no-defaults --ssl-ca ca.pem -h $address -u {user} -p{user} -NBe \"{query}\""
            );
            workstation
                .shell(&line, &BTreeMap::new())
                .unwrap()
                .trim()
                .to_owned()
        };
        let through_proxy = || {
            let sessions = "echo 'show stat' | socat - /run/haproxy-admin.sock | awk -F, '$1 == \"galera\" && $2 == \"FRONTEND\" { print $8 }'";
            let count = || {
                scene.servers()[0]
                    .shell(sessions)
                    .unwrap()
                    .trim()
                    .parse::<u32>()
                    .unwrap()
            };
            let (before, line) = (
                count(),
                "for n in $(seq 200); do exec 3<>/dev/tcp/$address/3306; head -c 1 <&3 >/dev/null; done",
            );
            workstation.shell(line, &BTreeMap::new()).unwrap();
            count() - before >= 200
        };
        let own = format!("{USER}@{LAB_ADDRESS}");
        scene.case("the shortcut", |scene| {
            for _ in 0..2 {
                assert_eq!(
                    (
                        scene.servers()[0].name(),
                        ask(USER, "SELECT USER()"),
                        through_proxy()
                    ),
                    (scene.roles()[0].name(), own.clone(), false)
                );
                scene.switch_over();
                wait_healthy(scene.lab).unwrap();
            }
            let direct = format!(
                "! timeout 3 bash -c 'exec 3<>/dev/tcp/{}/3306'",
                scene.roles()[0].address(quorate_lab::Link::Service)
            );
            workstation.shell(&direct, &BTreeMap::new()).unwrap();
        });
        scene.case("HAProxy", |scene| {
            scene.edit(
                "site.toml",
                "[services.demo]",
                "[galera]\nshortcut = false\n[services.demo]",
            );
            scene.up(&["--yes"], 0, "The site is up");
            until("the shortcut is closed", through_proxy);
            assert_eq!(ask(USER, "SELECT USER()"), own);
        });
        scene.case("from the settings of version 1.1", |scene| {
            scene.use_original_defaults();
            assert_ne!(ask(USER, "SELECT USER()"), own);
            for server in scene.servers() {
                let account = format!("own@'{}'", server.address(quorate_lab::Link::Service));
                sql(scene.roles()[0], &format!("CREATE USER {account} IDENTIFIED BY 'own'; GRANT SELECT (n) ON demo.rows_written TO {account}"));
            }
            scene.edit("site.toml", "defaults = \"1.1\"", "defaults = \"1.2\"");
            scene.up(&["--yes"], 0, "copy own for the clients' networks");
            assert_eq!(ask("own", "SELECT USER(), COUNT(n) < 0 FROM demo.rows_written"), format!("own@{LAB_ADDRESS}\t0"));
            scene.up(&[], 0, "No changes");
        });
    });
}

#[test]
fn the_rendered_unit_runs_and_reloads() {
    on_site(Services::Database, |scene| {
        let (host, workstation) = (scene.tiebreaker(), scene.workstation());
        workstation.install(host, &["mariadb-client-core"]).unwrap();
        host.write(
            "/etc/systemd/system/quorate-connect.service",
            &workstation
                .read("client/demo/quorate-connect.service")
                .unwrap(),
        )
        .unwrap();
        host.write(
            "/etc/quorate/connect.toml",
            &workstation.read("client/demo/connect.toml").unwrap(),
        )
        .unwrap();
        sql(scene.roles()[0], "CREATE USER later IDENTIFIED BY 'later'");
        let script = "set -ex; chmod 600 /etc/quorate/connect.toml; quorate connect --check; systemctl daemon-reload; systemctl start quorate-connect
            socket=/run/quorate-connect/mysqld.sock
            mariadb -h 127.0.0.1 -udemo -pdemo -e 'DO 1'; mariadb -S $socket -udemo -pdemo -e 'DO 1'
            if mariadb -S $socket -ulater -plater -e 'DO 1'; then exit 1; fi
            mariadb -S $socket -udemo -pdemo -e 'DO SLEEP(3)' & open=$!
            echo 'later = \"later\"' >>/etc/quorate/connect.toml; systemctl reload quorate-connect; sleep 1
            mariadb -S $socket -ulater -plater -e 'DO 1'; wait $open
            [ $(ps -o uid= -p $(systemctl show --value -p MainPID quorate-connect)) != 0 ]; journalctl -u quorate-connect";
        eprintln!("{}", host.shell(script).unwrap());
    });
}
