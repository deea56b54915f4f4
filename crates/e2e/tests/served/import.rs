//! Databases move into a site.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_e2e::Fault;
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::moving::{Clients, OldServer, PASSWORD, SHOP};
use quorate_lab::run::run;
use quorate_lab::{Host, LAB_ADDRESS, VIRTUAL_ADDRESS};

use super::database::{restored, sql};
use super::{Scene, on_site, until};
use crate::common;

const REMOVAL: &str =
    "DROP DATABASE shop; DROP USER shop, report, author@localhost; DROP ROLE viewer";

/// Runs a line as an operator, and prints it with its output.
#[track_caller]
pub(super) fn operate(host: &Host, line: &str, code: i32, expected: &str) -> String {
    host.write("/root/password", PASSWORD).unwrap();
    let output = host
        .output(["bash", "-c", &format!("cd /root; exec 2>&1; {line}")])
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    eprintln!("{}# {line}\n{text}", host.name());
    assert!(
        output.status.code() == Some(code) && text.contains(expected) && !text.contains(PASSWORD),
        "{}: {expected}",
        output.status
    );
    text
}

pub(super) fn import(from: &str, options: &str) -> String {
    format!("quorate database import --from {from} --password-file password {options}")
}

impl Scene<'_> {
    /// The rows of a query at the virtual address.
    pub(super) fn ask(
        &self,
        (user, password): (&str, &str),
        port: &str,
        query: &str,
    ) -> Option<String> {
        let mut client = self.workstation().command([
            "mariadb",
            "--no-defaults",
            "--ssl-ca=ca.pem",
            "-h",
            VIRTUAL_ADDRESS,
            "-P",
            port,
            "-u",
            user,
            "-NBe",
            query,
        ]);
        run(client.env("MYSQL_PWD", password))
            .ok()
            .map(|it| it.trim().to_owned())
    }

    fn wait_following(&self, clients: &Clients) {
        let (count, writer) = (clients.acknowledged()[0].len(), self.roles()[0]);
        until("new orders of the source arrive", || {
            clients.acknowledged()[0].get(count + 10).is_some_and(|it| {
                sql(
                    writer,
                    &format!("SELECT 1 FROM shop.orders WHERE n = {}", it.0),
                ) == "1"
            }) && self.quorate("status").contains("following, 0 s behind")
        });
    }

    pub(super) fn cut_over(&self, clients: &Clients) {
        self.wait_following(clients);
        eprintln!("{}", self.quorate("status | sed '/^Cluster/,$d'"));
        operate(
            self.roles()[0],
            "quorate database cutover --yes",
            0,
            "The site serves shop",
        );
        until("the site takes orders", || {
            clients.acknowledged()[1].len() > 100
        });
        let [before, after] = clients.acknowledged();
        let pause = after[0]
            .1
            .checked_duration_since(before.last().unwrap().1)
            .expect("both were writable");
        eprintln!(
            "== {} orders at the source, then none for {pause:.2?}",
            before.len()
        );
        for host in self.servers() {
            let stored = BTreeSet::from_iter(sql(host, "SET wsrep_sync_wait = 1; SELECT n FROM shop.orders JOIN shop.audit USING (n) GROUP BY n HAVING COUNT(*) = 1").lines().map(|it| it.parse::<u64>().unwrap()));
            assert_eq!(
                before
                    .iter()
                    .chain(&after)
                    .find(|it| !stored.contains(&it.0)),
                None
            );
        }
    }
}

#[test]
fn following_survives_failovers_and_interruptions() {
    on_site(Services::Database, |scene| {
        let old = OldServer::start("follow", Some(scene.lab), None).unwrap();
        old.fill(100).unwrap();
        let (clients, follow) = (
            Clients::start(scene.lab, LAB_ADDRESS),
            import(&old.from, "--follow --yes"),
        );
        scene.case("interrupted copies", |scene| interruptions(scene, &old));
        scene.judged("failovers while following", |scene| {
            operate(scene.roles()[0], &import(&old.from, "--follow --plan"), 0, "no obstacle");
            operate(scene.roles()[0], &follow, 0, "Stored the base backup");
            scene.switch_over();
            scene.wait_following(&clients);
            let [writer, other] = scene.roles();
            // The writer dies in a cutover, which a lock at the source holds up.
            old.shell("timeout 8 mariadb --no-defaults -S socket -e 'LOCK TABLE shop.legacy WRITE; DO SLEEP(8)' >/dev/null 2>&1 &").unwrap();
            writer.shell("systemd-run -q quorate database cutover --yes").unwrap();
            until("the source is being frozen", || old.sql("SHOW CREATE USER shop").unwrap().contains("LOCK"));
            Fault::PullCord.inject(writer).unwrap();
            until("the writer has moved", || scene.list("status", "galera")[0]["writer"] == other.name());
            scene.wait_following(&clients);
            writer.plug_cord().unwrap();
        });
        scene.case("the cutover", |scene| {
            scene.cut_over(&clients);
            let [writer, other] = scene.roles();
            let old_orders = "SELECT COUNT(*), SUM(n), SUM(UNIX_TIMESTAMP(at)) FROM shop.orders WHERE n < 1 << 40";
            assert_eq!(restored(other, "latest", old_orders), old.sql(old_orders).unwrap());
            assert_eq!(sql(writer, "SELECT status FROM mysql.event"), "ENABLED");
            operate(writer, "journalctl | cat - /var/log/mysql/* /var/lib/mysql/binlog.0* | grep -acFf password", 1, "0");
        });
    });
}

fn interruptions(scene: &Scene<'_>, old: &OldServer) {
    let ([writer, other], line) = (scene.roles(), import(&old.from, "--yes"));
    let contents = || {
        sql(
            writer,
            "SHOW DATABASES; SELECT User, Host FROM mysql.global_priv ORDER BY 1, 2",
        )
    };
    let before = contents();
    operate(other, &format!("! {line}"), 0, "not the writer");
    let during = |act: &str, expected| {
        operate(
            writer,
            &format!(
                "set -m; {line} & while kill -0 $! && ! mariadb -e 'DESC shop.bulk' &>/dev/null; do sleep 0.1; done; cat /proc/*/cmdline | grep -aFf password; {act}; ! wait $!"
            ),
            0,
            expected,
        )
    };
    during("kill -INT -$!", "interrupted; nothing was imported");
    during(
        &format!(
            "export MYSQL_PWD=$(cat password); mariadb --skip-ssl -h {LAB_ADDRESS} -u mover -e 'KILL USER mover'"
        ),
        "nothing was imported",
    );
    during(":", "the source has other rows");
    assert_eq!(contents(), before);
    during("kill -KILL $!", "");
    scene.wait_for_problem("import-stopped", "import");
    operate(
        writer,
        "quorate database import --cancel --yes",
        0,
        "cancelled",
    );
    assert_eq!(contents(), before);
}

#[test]
fn mysql_is_imported_from_a_dump_and_from_the_server() {
    let mysql = std::env::var_os("QUORATE_MYSQL").map_or_else(
        || quorate_testing::cargo::target().join("mysql"),
        Into::into,
    );
    if !mysql.join("bin/mysqld").exists() {
        return quorate_testing::skip("it needs MySQL 8.0 in the directory QUORATE_MYSQL");
    }
    on_site(Services::Database, |scene| {
        let (old, [writer, other]) = (
            OldServer::start("mysql", Some(scene.lab), Some(&mysql)).unwrap(),
            scene.roles(),
        );
        eprintln!(
            "MySQL {}",
            old.sql("SELECT @@version; CREATE INDEX by_expression ON shop.orders ((n + 1))")
                .unwrap()
        );
        let dump = || {
            old.shell(&format!("{}/bin/mysqldump --no-defaults -S socket --all-databases --routines --events | gzip >{}", mysql.display(), writer.path("/root/all.sql.gz").unwrap().display())).unwrap()
        };
        dump();
        assert!(
            operate(
                writer,
                "quorate database import all.sql.gz --plan",
                6,
                "cannot load shop.orders"
            )
            .contains("caching_sha2_password")
        );
        old.sql("DROP INDEX by_expression ON shop.orders").unwrap();
        dump();
        writer
            .write("/root/passwords.toml", "shop = 'one'\nreport = 'two'\n")
            .unwrap();
        for line in [
            "quorate database import all.sql.gz --skip-account mover".to_owned(),
            import(&old.from, ""),
        ] {
            scene.case(&line, |scene| {
                operate(writer, &format!("{line} --passwords passwords.toml --yes"), 0, "2 servers");
                let rows = "SET NAMES utf8mb4; SELECT name, old, HEX(picture), facts, flags + 0, twice FROM shop.`it``ems é`; SELECT * FROM shop.legacy, shop.orders ORDER BY 1, 2";
                assert_eq!(sql(other, rows), old.sql(rows).unwrap());
                assert_eq!(scene.ask(("shop", "one"), "3306", "CALL shop.place(3)").unwrap(), "3");
                assert_eq!(scene.ask(("report", "two"), "3306", "SELECT * FROM shop.total").unwrap(), "3");
            });
            sql(writer, REMOVAL);
        }
    });
}

#[test]
fn declared_accounts_wait_for_the_cutover_and_reads_avoid_the_writer() {
    on_site(Services::Database, |scene| {
        scene.edit("site.toml", "[services.demo]", "[galera]\nread_port = 3307\n[services.shop]\nread_write = ['web']\nread_only = ['reports']\n[services.demo]");
        scene.up(&["--yes"], 0, "or port 3307 for reads");
        let ask = |user: &str, port, query| {
            scene.ask(
                (
                    user,
                    &scene
                        .workstation()
                        .secret(&format!("mariadb.{user}"))
                        .unwrap(),
                ),
                port,
                query,
            )
        };
        let rights = |user| {
            [
                "SELECT * FROM shop.orders",
                "DELETE FROM shop.legacy",
                "CREATE OR REPLACE TABLE shop.t (n SERIAL)",
            ]
            .map(|it| ask(user, "3306", it).is_some())
        };
        scene.case("accounts", |scene| {
            let old = OldServer::start_with_tls(scene.lab).unwrap();
            let writer = scene.roles()[0];
            writer
                .write("/root/ca.pem", &old.shell("cat ca.pem").unwrap())
                .unwrap();
            operate(
                writer,
                &import(&old.from, "--ca /etc/ssl/quorate/ca.pem --plan"),
                1,
                "certificate",
            );
            operate(
                writer,
                &import(&old.from, "--ca ca.pem --follow --yes"),
                0,
                "keeps the site's password",
            );
            scene.up(&[], 0, "No changes");
            old.sql("CALL shop.place(3)").unwrap();
            assert_eq!(["shop", "web"].map(rights), [[false; 3]; 2]);
            operate(scene.roles()[0], "quorate database cutover --yes", 0, "");
            assert_eq!(
                ["shop", "web", "reports"].map(rights),
                [[true; 3], [true, true, false], [true, false, false]]
            );
            scene.edit(
                "site.toml",
                "read_write = ['web']\nread_only = [",
                "read_only = ['web', ",
            );
            scene.up(&["--yes"], 0, "reduce web's access");
            assert_eq!(rights("web"), [true, false, false]);
        });
        scene.case("reads", |scene| {
            let reads_on = |host: &Host| {
                until("the reads have moved", || {
                    (0..6).all(|_| {
                        ask("reports", "3307", "SELECT @@wsrep_node_name").as_deref()
                            == Some(host.name())
                    })
                });
            };
            let [first, second] = scene.roles();
            reads_on(second);
            scene.switch_over();
            reads_on(first);
            operate(first, "quorate status | head", 0, "database reads");
            scene.quorate(&format!("--yes standby {}", first.name()));
            reads_on(second);
            scene.quorate(&format!("online {}", first.name()));
            reads_on(first);
        });
    });
}

/// It prints the figures of the manual, and asserts none.
#[test]
fn sizes_are_measured_beside_a_pipe() {
    for megabytes in [100, 1000] {
        on_site(Services::Database, |scene| {
            let (old, writer) = (
                OldServer::start("sizes", Some(scene.lab), None).unwrap(),
                scene.roles()[0],
            );
            old.fill(megabytes).unwrap();
            // The tiebreaker's disk has no room for the backups of two copies.
            scene.tiebreaker().shell("set -e; cd /var/backups/quorate; systemctl stop quorate-backup-store; mount -t tmpfs -o size=8G none $PWD; cp -a . $PWD; systemctl start quorate-backup-store").unwrap();
            let clients = Clients::start(scene.lab, LAB_ADDRESS);
            let timed = |line: &str| -> (Duration, String) {
                scene.judge.approve("before a copy");
                let began = Instant::now();
                let text = operate(writer, line, 0, "");
                (began.elapsed(), text)
            };
            let (whole, text) = timed(&format!(
                "{} & while now=$(grep -s VmHWM /proc/$!/status); do peak=$now; sleep 0.5; done; echo $peak; wait $!",
                import(&old.from, "--follow --yes")
            ));
            scene.cut_over(&clients);
            let own = Vec::from_iter(
                text.lines()
                    .filter(|it| it.starts_with("Copied") || it.starts_with("VmHWM")),
            )
            .join(" ");
            sql(writer, "DROP TABLE shop.bulk");
            // The hosts' disks have no room for the logs of two copies.
            for host in scene.servers() {
                sql(host, "PURGE BINARY LOGS BEFORE NOW()");
            }
            let (piped, _) = timed(&format!(
                "set -o pipefail; MYSQL_PWD=$(cat password) mariadb-dump --skip-ssl -h {LAB_ADDRESS} -u mover --single-transaction --skip-add-locks --skip-no-autocommit shop bulk | mariadb shop"
            ));
            eprintln!(
                "== {megabytes} MB: by hand {piped:.1?}; the whole command {whole:.1?}; {own}"
            );
            scene.judge.approve("after the copies");
        });
    }
}

#[test]
fn another_site_moves_from_debian_12() {
    let options = quorate_lab::LabOptions {
        distribution: Some("debian-12".to_owned()),
        ..Site::hosts("test-former")
    };
    let Some(former) = common::or_skip(Site::restore(
        &options,
        &common::program().unwrap(),
        Services::Database,
        1000,
    )) else {
        return;
    };
    let writer = former
        .hosts()
        .iter()
        .find(|it| sql(it, "SELECT @@read_only") == "0")
        .unwrap();
    sql(
        writer,
        &format!(
            "SET NAMES utf8mb4; SET GLOBAL require_secure_transport = OFF; GRANT ALL ON *.* TO mover IDENTIFIED BY {PASSWORD:?};\n{}",
            SHOP.replace("ENGINE = MyISAM ROW_FORMAT = FIXED", "")
        ),
    );
    move_from(&former, || {
        until("the former site has a writer again", || {
            former.hosts()[..2]
                .iter()
                .any(|it| sql(it, "SELECT @@read_only") == "0")
        });
    });
}

/// Follows another lab's virtual address. Its clients must stay out, also after `make_writable`.
pub(super) fn move_from(former: &quorate_lab::Lab, make_writable: impl FnOnce()) {
    on_site(Services::Database, |scene| {
        // Both labs have the same addresses.
        let onward = format!(
            r"EXEC:nsenter --net={} socat - TCP\:{VIRTUAL_ADDRESS}\:3306",
            former.namespace_file().display()
        );
        let mut bridge = scene
            .workstation()
            .command([
                "setpriv",
                "--pdeathsig=KILL",
                "socat",
                &format!("TCP-LISTEN:3306,bind={LAB_ADDRESS},fork"),
                &onward,
            ])
            .spawn()
            .unwrap();
        let clients = Clients::start(scene.lab, LAB_ADDRESS);
        until("the former site takes orders", || {
            !clients.acknowledged()[0].is_empty()
        });
        scene.case("the move", |scene| {
            operate(
                scene.roles()[0],
                &import(
                    &format!("mover@{LAB_ADDRESS}"),
                    "--database shop --follow --yes",
                ),
                0,
                "follows",
            );
            scene.cut_over(&clients);
            let count = clients.acknowledged()[0].len();
            make_writable();
            std::thread::sleep(Duration::from_secs(3));
            assert_eq!(clients.acknowledged()[0].len(), count);
        });
        bridge.kill().and_then(|()| bridge.wait()).unwrap();
    });
}

/// The hosts of a Galera cluster that has crashed become a site. The first one had stopped earlier.
#[test]
fn in_place_the_newest_server_is_the_source() {
    on_site(Services::Database, |scene| {
        let [stale, newest, _] = scene.lab.hosts() else {
            unreachable!()
        };
        scene.quorate(&format!("--yes standby {}", stale.name()));
        until("the first server has stopped", || !stale.runs("mariadbd"));
        sql(
            newest,
            "CREATE TABLE demo.late (n INT PRIMARY KEY) SELECT 7 AS n",
        );
        for host in scene.lab.hosts() {
            host.shell("rm /etc/systemd/system/*.wants/quorate*; sync -f /etc")
                .unwrap();
        }
        scene
            .lab
            .hosts()
            .iter()
            .for_each(|it| Fault::PullCord.inject(it).unwrap());
        for host in scene.lab.hosts() {
            host.plug_cord().and_then(|()| host.wait_ready()).unwrap();
            host.shell("rm -rf /etc/quorate /var/lib/quorate* /var/backups/quorate")
                .unwrap();
        }
        scene.judged("a new site on the old data", |scene| {
            scene.up(&["--yes"], 0, "The site is up");
        });
        assert_eq!(sql(stale, "SELECT n FROM demo.late"), "7");
    });
}

#[test]
fn galera_is_made_read_only_on_all_its_servers() {
    on_site(Services::Database, |scene| {
        let [first, second] = OldServer::start_galera(scene.lab).unwrap();
        // The clients use another server than the import.
        let clients = Clients::start(scene.lab, LAB_ADDRESS);
        scene.case("the move", |scene| {
            operate(
                scene.roles()[0],
                &import(&second.from, "--follow --yes"),
                0,
                "follows",
            );
            scene.cut_over(&clients);
            assert_eq!(
                [&first, &second].map(|it| it.sql("SELECT @@read_only").unwrap()),
                ["1", "1"]
            );
        });
    });
}
