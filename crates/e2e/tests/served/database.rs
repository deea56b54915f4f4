//! What an administrator does to a Galera site's accounts and tables.

use quorate_e2e::Fault;
use quorate_e2e::backup::Administrator;
use quorate_e2e::galera::Services;
use quorate_lab::Host;

use super::{Scene, on_site, until};

#[test]
fn accounts_and_events_follow_the_writer() {
    on_site(Services::Database, |scene| {
        scene.case(
            "root gets a password, and Quorate's accounts are changed",
            accounts,
        );
        scene.case("scheduled events", events);
        scene.case("altered routines", routines);
        scene.case("a switchover whose target fails", failing_target);
    });
}

#[test]
fn servers_apply_the_record_of_an_event_that_was_copied() {
    on_site(Services::Database, |scene| {
        scene.case(
            "an event is changed after a state transfer and a switchover",
            |scene| {
                let [first, second] = scene.roles();
                let wait_for = |host: &Host, table: &str, state: &str| {
                    until(&format!("{table} has {state}"), || {
                        host.run([
                            "mariadb",
                            "-NBe",
                            &format!("SELECT status FROM mysql.{table}"),
                        ])
                        .is_ok_and(|it| it.trim() == state)
                    });
                };
                sql(
                    first,
                    "CREATE EVENT demo.daily ON SCHEDULE EVERY 1 DAY DO DO 1",
                );
                wait_for(second, "quorate_events", "ENABLED");
                // A state transfer copies the writer's state of the event.
                sql(
                    second,
                    "SET wsrep_on = 0, sql_log_bin = 0; UPDATE mysql.event SET status = 'ENABLED'",
                );
                wait_for(second, "event", "SLAVESIDE_DISABLED");
                scene.switch_over();
                let before = sql(first, "SHOW STATUS LIKE 'wsrep_cluster_conf_id'");
                sql(second, "ALTER EVENT demo.daily DISABLE");
                wait_for(first, "quorate_events", "DISABLED");
                assert_eq!(
                    sql(first, "SHOW STATUS LIKE 'wsrep_cluster_conf_id'"),
                    before
                );
            },
        );
    });
}

#[test]
fn servers_that_differ_are_reported_and_repaired() {
    on_site(Services::Database, |scene| {
        scene.use_original_defaults();
        scene.case("a restore test on a server that differs", stray_table);
        scene.case("a rolling schema change", rolling_change);
        scene.case("a MyISAM table", myisam);
        scene.case("a dump of all databases", whole_dump);
    });
}

#[test]
fn servers_keep_a_new_partitioned_table_and_a_damaged_one_is_not_copied() {
    on_site(Services::Database, |scene| {
        const COUNT: &str = "SELECT COUNT(*) FROM demo.parts";
        scene.judged("a power cut soon after the table is created", |scene| {
            let [writer, other] = scene.roles();
            sql(writer, "USE demo; CREATE TABLE parts (n INT PRIMARY KEY) PARTITION BY HASH (n) PARTITIONS 2; INSERT INTO parts VALUES (1), (2); DO SLEEP(5)");
            Fault::PowerOff.inject(other).unwrap();
            until("its server is back", || {
                let _ = other.powered().map(|it| it || other.power_on().is_ok());
                other.run(["mariadb", "-e", "SELECT 1 FROM mysql.db"]).is_ok()
            });
            assert_eq!(sql(other, COUNT), "2");
        });
        scene.case("the writer cannot open it", |scene| {
            let [writer, other] = scene.roles();
            writer
                .shell(": >/var/lib/mysql/demo/parts.par; mariadb -e 'FLUSH LOCAL TABLES'")
                .unwrap();
            scene.wait_for_problem("galera-tables-unreadable", "galera");
            let shown = writer
                .shell("quorate status; ! quorate --yes database repair 2>&1")
                .unwrap();
            eprintln!("{shown}");
            assert!(
                shown.contains("would lose them too")
                    && !shown.contains(&format!("the data of {}", writer.name()))
            );
            assert!(quorate_e2e::soak_script(writer, "open_tables").is_err());
            other.shell("quorate --yes database repair").unwrap();
            assert_eq!(sql(writer, COUNT), "2");
        });
    });
}

#[test]
fn the_generated_administrator_works_across_switchovers() {
    on_site(Services::Database, |scene| {
        scene.case("five seeds", |scene| {
        let prelude = r#"mkdir -p /var/tmp/work; cd /var/tmp/work; socket=/run/mysqld/mysqld.sock; database() { quorate --json database "$@"; }"#;
        let shell = |script: &str| scene.roles()[0].run(["bash", "-ec", &format!("{prelude}\n{script}")]);
        let administrator = Administrator { shell: &shell, switchover: Some(&|| scene.switch_over()) };
        for seed in 0..5 {
            eprintln!("seed {seed}: {} transactions", administrator.play(seed).unwrap());
        }
        scene.roles()[1].shell("quorate database verify --restore >&2").unwrap();
    });
    });
}

pub(super) fn sql(host: &Host, statements: &str) -> String {
    host.run(["mariadb", "-NBe", statements])
        .unwrap()
        .trim()
        .to_owned()
}

/// The last transaction.
pub(super) fn position(host: &Host) -> String {
    sql(host, "SELECT @@gtid_binlog_pos")
        .split(',')
        .find(|it| it.starts_with("0-"))
        .unwrap()
        .to_owned()
}

/// Asks a restored copy, as soon as the point can be restored.
pub(super) fn restored(host: &Host, point: &str, query: &str) -> String {
    until("the present is archived", || {
        point != "latest"
            || host
                .shell("quorate database list | tac | sed '/^Timeline/q' | grep ended")
                .is_err()
    });
    until("the point is restored", || {
        host.run([
            "quorate",
            "database",
            "restore",
            "--into",
            "/var/tmp/r",
            "--to",
            point,
        ])
        .is_ok()
    });
    let rows = host
        .run(["mariadb", "-S", "/var/tmp/r/scratch.sock", "-NBe", query])
        .unwrap();
    host.shell("kill -9 $(cat /var/tmp/r/scratch.pid); sleep 1; rm -r /var/tmp/r")
        .unwrap();
    rows.trim().to_owned()
}

impl Scene<'_> {
    /// The writer, and the other server.
    pub(super) fn roles(&self) -> [&Host; 2] {
        let (mut both, galera) = (self.servers(), self.list("status", "galera"));
        both.sort_by_key(|it| galera[0]["writer"] != it.name());
        both
    }

    /// Gives the site the database settings of version 1.1.
    pub(super) fn use_original_defaults(&self) {
        self.edit("site.toml", "defaults = \"1.2\"", "defaults = \"1.1\"");
        self.up(&["--yes"], 0, "The site is up");
    }

    pub(super) fn switch_over(&self) {
        self.tiebreaker()
            .run(["quorate", "galera", "switchover"])
            .unwrap();
    }

    /// `reboot` refuses while an action is pending, such as a move of the backups' jobs after the writer's.
    pub(super) fn wait_idle(&self) {
        self.tiebreaker()
            .run(["quorate", "tool", "crm_resource", "--wait"])
            .unwrap();
    }

    fn repair(&self, host: &Host) {
        assert!(self.quorate("status").contains("quorate database repair"));
        eprintln!(
            "{}",
            host.shell("quorate --yes database repair 2>&1").unwrap()
        );
    }
}

fn accounts(scene: &Scene<'_>) {
    let [writer, other] = scene.roles();
    sql(
        writer,
        "ALTER USER root@localhost IDENTIFIED BY 'own'; DROP USER quorate_admin@localhost; REVOKE RELOAD ON *.* FROM mysql@localhost",
    );
    until("both accounts are repaired", || {
        ["quorate_admin", "mysql"].iter().all(|it| {
            scene
                .quorate("history")
                .contains(&format!("database account {it}"))
        })
    });
    scene.switch_over();
    other
        .run([
            "quorate",
            "--yes",
            "restart",
            "galera",
            "--node",
            writer.name(),
        ])
        .unwrap();
    scene.judge.approve("a restart");
    writer.shell("quorate renew --force && quorate database backup && quorate database verify --restore >&2").unwrap();
    assert_eq!(
        restored(writer, "latest", "SELECT COUNT(*) > 0 FROM demo.judge"),
        "1"
    );
    scene.up(&[], 0, "No changes");
    other
        .run([
            "mariadb",
            "-pown",
            "-e",
            "ALTER USER root@localhost IDENTIFIED VIA unix_socket",
        ])
        .unwrap();
}

fn events(scene: &Scene<'_>) {
    let ([first, second], all) = (
        scene.roles(),
        "SELECT name, status, definer, sql_mode, time_zone, modified FROM mysql.event ORDER BY 1",
    );
    [first, second]
        .iter()
        .for_each(|it| drop(sql(it, "SET GLOBAL event_scheduler = ON")));
    sql(first, "USE demo; SET time_zone = '+02:00'; CREATE TABLE runs (n SERIAL PRIMARY KEY, node TEXT);
        CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO runs (node) VALUES (@@wsrep_node_name);
        CREATE EVENT paused ON SCHEDULE EVERY 1 SECOND DISABLE DO DROP TABLE runs");
    let wanted = sql(first, all);
    let runs_only_on = |host: &Host| {
        until("only the writer runs the event", || {
            sql(host, "SELECT node FROM demo.runs ORDER BY n DESC LIMIT 4")
                == [host.name(); 4].join("\n")
        });
        assert_eq!(sql(host, all), wanted);
    };
    scene.switch_over();
    runs_only_on(second);
    first.run(["quorate", "database", "backup"]).unwrap();
    assert_eq!(restored(first, "latest", all), wanted);
    Fault::Kill("mariadbd".into()).inject(second).unwrap();
    until("the writer has moved", || {
        scene.list("status", "galera")[0]["writer"] == first.name()
    });
    runs_only_on(first);
    sql(first, "DROP EVENT demo.tick");
}

fn routines(scene: &Scene<'_>) {
    let [first, second] = scene.roles();
    let all = "SELECT name, security_type, sql_data_access, HEX(comment), modified FROM mysql.proc WHERE db = 'demo' ORDER BY 1";
    let process_id = |host: &Host| host.run(["pgrep", "-xo", "mariadbd"]).unwrap();
    let processes = [first, second].map(process_id);
    sql(
        first,
        "USE demo; CREATE FUNCTION earlier() RETURNS INT NO SQL RETURN 1; DO SLEEP(1)",
    );
    for statements in [
        r"ALTER FUNCTION earlier READS SQL DATA COMMENT 'ü '' \\ %'",
        "CREATE PROCEDURE at_once() DO 1; ALTER PROCEDURE at_once SQL SECURITY INVOKER",
        "CREATE OR REPLACE PROCEDURE at_once() DO 1",
    ] {
        let writer = scene.roles()[0];
        sql(writer, &format!("USE demo; {statements}"));
        let wanted = sql(writer, all);
        scene.switch_over();
        sql(writer, "DO SLEEP(6)");
        until("both servers have the writer's routines", || {
            [first, second].iter().all(|host| sql(host, all) == wanted)
        });
        assert_eq!(restored(first, "latest", all), wanted);
    }
    for host in [first, second] {
        host.shell("quorate database verify --restore >&2").unwrap();
    }
    assert_eq!([first, second].map(process_id), processes);
}

fn failing_target(scene: &Scene<'_>) {
    let [writer, other] = scene.roles();
    let refusal = || scene.quorate("galera switchover --wait 0 2>&1");
    sql(other, "SET GLOBAL init_connect = 'CALL missing()'");
    scene.wait_for_problem("instance-not-answering", "database");
    assert!(refusal().contains("the writer was not moved"));
    sql(other, "SET GLOBAL init_connect = ''");
    scene.judge.approve("a refusal");
    // Without this file the writer's agent cannot start, which no test of the server shows.
    let file = other.shell("find /run -name '*galera*access'").unwrap();
    other.run(["mv", file.trim(), "/root/access"]).unwrap();
    let text = refusal();
    assert!(
        text.contains(&format!(
            "no Galera server runs on this node; {} is the writer again",
            writer.name()
        )),
        "{text}"
    );
    other.run(["mv", "/root/access", file.trim()]).unwrap();
}

/// The backups equal the writer, so no point may count as lost.
fn stray_table(scene: &Scene<'_>) {
    const TEST: &str = "quorate database verify --restore";
    const LOCAL: &str = "SET wsrep_on = 0, sql_log_bin = 0";
    let [_, other] = scene.roles();
    sql(
        other,
        &format!("{LOCAL}; CREATE TABLE demo.stray (n INT PRIMARY KEY)"),
    );
    scene.wait_for_problem("galera-schemas-differ", "galera");
    assert!(other.shell(TEST).is_err());
    let list = other.shell("quorate --json database list").unwrap();
    let list: serde_json::Value = serde_json::from_str(&list).unwrap();
    let points = list["tested"].as_array().unwrap();
    assert!(points.iter().all(|it| it["state"] != "failed"), "{list}");
    sql(other, &format!("{LOCAL}; DROP TABLE demo.stray"));
    scene.test_restore().unwrap();
}

fn rolling_change(scene: &Scene<'_>) {
    let ([writer, other], change) = (
        scene.roles(),
        "SET wsrep_osu_method = RSU; ALTER TABLE demo.invoice ADD amount INT",
    );
    sql(writer, "CREATE TABLE demo.invoice (n INT PRIMARY KEY)");
    sql(
        other,
        &format!("SET wsrep_sync_wait = 1; SELECT * FROM demo.invoice; {change}"),
    );
    scene.wait_for_problem("galera-schemas-differ", "galera");
    sql(writer, change);
    sql(writer, "INSERT INTO demo.invoice VALUES (1, 250)");
    until("the change is reported", || {
        writer
            .shell("quorate database list | grep 'on one server only'")
            .is_ok()
    });
    assert_eq!(
        restored(other, "latest", "SELECT * FROM demo.invoice"),
        "1\t250"
    );
}

fn myisam(scene: &Scene<'_>) {
    let ([writer, other], count) = (scene.roles(), "SELECT COUNT(*) FROM demo.legacy");
    sql(
        writer,
        "CREATE TABLE demo.legacy (n INT) ENGINE = MyISAM; INSERT INTO demo.legacy VALUES (1), (2), (3)",
    );
    scene.wait_for_problem("galera-not-replicated", "galera");
    until("the missing key is named", || {
        scene
            .quorate("status | grep 'no primary key'")
            .contains("legacy")
    });
    scene.repair(writer);
    assert_eq!(sql(other, count), "3");
    until("the archive has the rows", || {
        restored(other, "latest", count) == "3"
    });
}

fn whole_dump(scene: &Scene<'_>) {
    let [writer, other] = scene.roles();
    writer.shell("set -e; old=/var/tmp/old; mariadb-install-db --no-defaults --user=mysql --datadir=$old --skip-test-db
        systemd-run -q mariadbd --no-defaults --user=mysql --datadir=$old --tmpdir=$old --skip-networking --socket=$old/sock
        until mariadb -S $old/sock -e 'CREATE USER shop'; do sleep 1; done
        mariadb-dump -S $old/sock --all-databases >$old.sql; mariadb-admin -S $old/sock shutdown; mariadb <$old.sql").unwrap();
    scene.wait_for_problem("galera-accounts-differ", "galera");
    assert!(
        scene
            .quorate("galera switchover 2>&1")
            .contains("has other accounts")
    );
    scene.up(&[], 0, "set demo's password");
    scene.wait_for_problem("galera-accounts-differ", "galera");
    scene.repair(writer);
    scene.switch_over();
    assert!(sql(other, "SHOW GRANTS FOR shop").contains("USAGE"));
    assert_eq!(
        restored(
            other,
            "latest",
            "SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'shop'"
        ),
        "1"
    );
    eprintln!("{}", writer.shell("quorate database list").unwrap());
}
