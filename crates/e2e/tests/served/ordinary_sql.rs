//! Statements of real applications that Galera handles badly with its own defaults.

use std::sync::atomic::{AtomicBool, Ordering};

use quorate_e2e::galera::{Services, Site};
use quorate_lab::{Host, LabError};
use serde_json::Value;

use super::database::{restored, sql};
use super::{Scene, on_site, until};
use crate::common;

#[test]
fn a_new_site_takes_what_one_server_takes() {
    on_site(Services::Database, |scene| {
        let before = scene.continuity();
        scene.case(
            "ids, time zones, a large row and an idle session",
            like_one_server,
        );
        scene.case(
            "a trigger on a child table, and at once a row in its parent",
            trigger_then_parent,
        );
        scene.case("an absent trigger is dropped", |scene| {
            scene.application("DROP TRIGGER IF EXISTS absent");
        });
        scene.case("tables of other engines", other_engines);
        assert_eq!(scene.continuity(), before);
        scene.case(
            "many rows of a table without a key are deleted",
            keyless_delete,
        );
        scene.prove_restore();
        assert_eq!(scene.restorable_spans(), before.restorable_spans);
    });
}

#[test]
fn a_new_site_heals_when_a_statement_makes_its_servers_differ() {
    on_site(Services::Database, |scene| {
        scene.case("a definition depends on a session's setting", |scene| {
            let [writer, other] = scene.roles();
            // The servers must have compared their definitions once.
            std::thread::sleep(std::time::Duration::from_secs(12));
            scene.application(
                "SET innodb_compression_default = ON; CREATE TABLE packed (n INT PRIMARY KEY)",
            );
            let show = "SHOW CREATE TABLE demo.packed";
            scene.wait_for_problem("galera-schemas-differ", "galera");
            until("the other server has the writer's definition", || {
                (other.run(["mariadb", "-NBe", show]))
                    .is_ok_and(|text| text.trim() == sql(writer, show))
            });
            scene.accept_lost_points();
        });
        scene.case("a server cannot apply a transaction", |scene| {
            let [_, other] = scene.roles();
            scene.application("CREATE TABLE lone (n INT PRIMARY KEY); INSERT INTO lone VALUES (1)");
            sql(other, "SET wsrep_sync_wait = 1; SELECT * FROM demo.lone; SET wsrep_on = 0, sql_log_bin = 0; DELETE FROM demo.lone");
            scene.application("UPDATE lone SET n = 2");
            until("the other server has the row", || {
                (other.run(["mariadb", "-NBe", "SELECT n FROM demo.lone"])).is_ok_and(|text| text == "2\n")
            });
        });
        scene.case("each server computes a new column's values", |scene| {
            let [writer, other] = scene.roles();
            // The servers must have agreed since the last copy.
            std::thread::sleep(std::time::Duration::from_secs(12));
            scene.application("ALTER TABLE lone ADD created DATETIME DEFAULT NOW()");
            let [first, second] = scene.on_both("SELECT created FROM demo.lone");
            assert_eq!(first, second);
            scene.application("ALTER TABLE lone ADD token CHAR(36) DEFAULT UUID()");
            let query = "SELECT token FROM demo.lone";
            let token = sql(writer, query);
            until("the other server has the writer's value", || {
                (other.run(["mariadb", "-NBe", query])).is_ok_and(|text| text.trim() == token)
            });
            scene.accept_lost_points();
        });
        assert_eq!(scene.count_in_history("galera-diverged"), 3);
        scene.prove_restore();
    });
}

#[test]
fn the_deadlocks_of_schema_changes_end_by_themselves() {
    on_site(Services::Database, |scene| {
        scene.case("a view is created on a table that is altered", |scene| {
            scene.application("CREATE TABLE wide (n INT PRIMARY KEY); INSERT INTO wide SELECT seq FROM seq_1_to_200000");
            let site = Site::open(scene.lab, &common::program().unwrap()).unwrap();
            let view = "DO SLEEP(0.2); CREATE OR REPLACE VIEW narrow AS SELECT n FROM wide;";
            std::thread::scope(|scope| {
                scope.spawn(|| site.sql(&view.repeat(15)));
                let alter = "DO SLEEP(0.3); ALTER TABLE wide FORCE, ALGORITHM = COPY;";
                assert!(site.sql(&alter.repeat(5)).is_err(), "there was no deadlock");
            });
            let history = || scene.quorate("history");
            until("the history names it", || history().contains("deadlocked"));
        });
        scene.case(
            "tables are copied during a backup of the writer",
            copy_during_backup,
        );
        scene.prove_restore();
    });
}

#[test]
fn an_older_site_is_repaired_by_the_advice_of_status_and_takes_the_new_defaults() {
    on_site(Services::Database, |scene| {
        scene.edit("site.toml", "defaults = \"1.2\"", "# defaults");
        scene.up(&["--yes"], 0, "keeps the database settings of version 1.1");
        let before = scene.continuity();
        scene.case("a small MyISAM table that keeps changing", |scene| {
            scene.application("CREATE TABLE words (id INT PRIMARY KEY, n INT) ENGINE = MyISAM; INSERT INTO words VALUES (1, 0)");
            scene.wait_for_problem("galera-not-replicated", "galera");
            // The database's name is also its account's password, which `up` masks.
            scene.refuses(("site.toml", "# defaults", "defaults = \"1.2\""), &["--yes"], 1, "does not replicate ******.words");
            repair_while_changing(scene, "words");
        });
        assert_eq!(scene.continuity(), before);
        scene.case("one with a trigger, which needs a full copy", |scene| {
            scene.application(
                "CREATE TABLE lines_ (id INT PRIMARY KEY, n INT) ENGINE = MyISAM; INSERT INTO lines_ VALUES (1, 0); \
                 CREATE TRIGGER positive BEFORE UPDATE ON lines_ FOR EACH ROW SET NEW.n = ABS(NEW.n)",
            );
            scene.wait_for_problem("galera-not-replicated", "galera");
            repair_while_changing(scene, "lines_");
        });
        scene.case("the new defaults", |scene| {
            scene.edit("site.toml", "# defaults", "defaults = \"1.2\"");
            scene.up(&["--yes"], 0, "The site is up");
            like_one_server(scene);
        });
    });
}

/// What changes if a server restarts, or if the backups get a gap.
#[derive(Debug, PartialEq, Eq)]
struct Continuity {
    servers: Vec<String>,
    restorable_spans: usize,
}

impl Scene<'_> {
    fn try_application(&self, statements: &str) -> Result<String, LabError> {
        Site::open(self.lab, &common::program().unwrap())?.sql(statements)
    }

    /// Runs statements through the virtual address, with the account of a service.
    fn application(&self, statements: &str) -> String {
        self.try_application(statements).unwrap().trim().to_owned()
    }

    fn restorable_spans(&self) -> usize {
        let list = self.lab.hosts()[0].shell("quorate --json database list");
        let list: Value = serde_json::from_str(&list.unwrap()).unwrap();
        list["spans"].as_array().unwrap().len()
    }

    fn continuity(&self) -> Continuity {
        let uuid = |host: &Host| sql(host, "SHOW STATUS LIKE 'wsrep_gcomm_uuid'");
        Continuity {
            servers: self.lab.hosts()[..2].iter().map(uuid).collect(),
            restorable_spans: self.restorable_spans(),
        }
    }

    /// A restore must equal the live data, and `status` must be healthy afterwards.
    fn prove_restore(&self) {
        self.case("the restore test", |scene| {
            scene.test_restore().unwrap();
        });
    }

    /// A replay repeats the statement as the other server did, so the points up to the next base backup fail their test.
    fn accept_lost_points(&self) {
        let [writer, _] = self.roles();
        until("a new base backup passes its test", || {
            writer.shell("quorate database verify --restore").is_ok()
        });
        self.wait_for_problem("backup-lost", "quorate-backup-jobs");
        writer.shell("quorate database acknowledge").unwrap();
    }

    fn on_both(&self, query: &str) -> [String; 2] {
        (self.roles()).map(|host| sql(host, &format!("SET wsrep_sync_wait = 1; {query}")))
    }
}

fn like_one_server(scene: &Scene<'_>) {
    let insert = "INSERT INTO ticket VALUES ();";
    scene.application(&format!(
        "CREATE TABLE ticket (id INT AUTO_INCREMENT PRIMARY KEY); {insert} {insert}"
    ));
    scene.switch_over();
    let ids = format!("{insert} SELECT GROUP_CONCAT(id ORDER BY id) FROM ticket");
    assert_eq!(scene.application(&ids), "1,2,3");
    let paris = "SELECT CONVERT_TZ('2027-01-04 12:00:00', 'UTC', 'Europe/Paris')";
    assert_eq!(scene.on_both(paris), ["2027-01-04 13:00:00"; 2]);
    scene.application("CREATE TABLE file (id INT PRIMARY KEY, body LONGBLOB); INSERT INTO file VALUES (1, REPEAT('x', 40000000))");
    assert_eq!(
        scene.on_both("SELECT LENGTH(body) FROM demo.file"),
        ["40000000"; 2]
    );
    // HAProxy shows for how long it would still keep a session that says nothing.
    let expiry = "timeout 3 mariadb --ssl-ca=/etc/ssl/quorate/ca.pem -udemo -pdemo -h 10.78.0.100 -e 'DO SLEEP(3)' & sleep 2; \
        echo 'show sess' | socat - /run/haproxy-admin.sock | grep be=galera";
    let sessions = scene.servers()[0].shell(expiry).unwrap();
    assert!(sessions.contains("rex=23d"), "{sessions}");
}

fn trigger_then_parent(scene: &Scene<'_>) {
    let child = |n| {
        format!(
            "CREATE TABLE child{n} (id INT PRIMARY KEY, p INT, n INT, FOREIGN KEY (p) REFERENCES parent (id) ON UPDATE CASCADE);"
        )
    };
    let race = |n| {
        format!(
            "CREATE TRIGGER t{n} BEFORE INSERT ON child{n} FOR EACH ROW SET NEW.n = 1; INSERT INTO parent VALUES ({n});"
        )
    };
    let drop = |n| format!("DROP TABLE child{n};");
    let [children, races, drops] =
        [child, race, drop].map(|each: fn(u32) -> String| String::from_iter((0..10).map(each)));
    for _ in 0..20 {
        scene.application(&format!(
            "CREATE TABLE parent (id INT PRIMARY KEY); {children} {races} {drops} DROP TABLE parent"
        ));
    }
}

fn other_engines(scene: &Scene<'_>) {
    let wait_for_innodb = |table: &str| {
        let engine =
            format!("SELECT engine FROM information_schema.tables WHERE table_name = '{table}'");
        until(&format!("{table} is converted"), || {
            scene.on_both(&engine) == ["InnoDB"; 2]
        });
    };
    for engine in ["MyISAM", "Aria", "MEMORY"] {
        scene.application(&format!(
            "CREATE TABLE of_{engine} (n INT PRIMARY KEY) ENGINE = {engine}"
        ));
        wait_for_innodb(&format!("of_{engine}"));
        scene.application(&format!("INSERT INTO of_{engine} VALUES (1)"));
        assert_eq!(
            scene.on_both(&format!("SELECT n FROM demo.of_{engine}")),
            ["1"; 2]
        );
    }
    // Galera does not even replicate this table's definition.
    scene.application("CREATE TABLE report ENGINE = MyISAM SELECT seq FROM seq_1_to_3");
    wait_for_innodb("report");
    assert_eq!(scene.on_both("SELECT SUM(seq) FROM demo.report"), ["6"; 2]);
    let temporary = "CREATE TEMPORARY TABLE scratch (n INT) ENGINE = MEMORY; INSERT INTO scratch VALUES (5); SELECT n FROM scratch";
    assert_eq!(scene.application(temporary), "5");
    let rolling = scene.try_application("SET wsrep_osu_method = RSU; ALTER TABLE report ADD m INT");
    assert!(rolling.is_err_and(|error| error.to_string().contains("ERROR 4165")));
    assert!(scene.count_in_history("table-converted") > 0);
}

/// The backup must reach its last stage during a copy that has begun after its first one, so both are repeated.
fn copy_during_backup(scene: &Scene<'_>) {
    const COPY: &str = "DROP TABLE IF EXISTS copied; \
        CREATE TABLE copied (PRIMARY KEY (seq)) SELECT seq FROM seq_1_to_2 WHERE SLEEP(1) = 0";
    let ([writer, _], is_done) = (scene.roles(), AtomicBool::new(false));
    let site = Site::open(scene.lab, &common::program().unwrap()).unwrap();
    let failure = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                site.sql(COPY).unwrap();
            }
        });
        let failure = (0..5).find_map(|_| writer.shell("quorate database backup").err());
        is_done.store(true, Ordering::Relaxed);
        failure
    });
    eprintln!("{}", failure.expect("there was no deadlock"));
    assert_eq!(scene.on_both("SELECT COUNT(*) FROM demo.copied"), ["2"; 2]);
    assert_eq!(scene.count_in_history("galera-sessions-closed"), 1);
}

fn keyless_delete(scene: &Scene<'_>) {
    const COUNT: &str = "SELECT COUNT(*) FROM demo.raw";
    let [_, other] = scene.roles();
    scene.application("CREATE TABLE raw (n INT, pad CHAR(40)); INSERT INTO raw SELECT seq, MD5(seq) FROM seq_1_to_200000");
    scene.application("DELETE FROM raw WHERE n > 0");
    // Galera's own limit is 16 transactions.
    scene.application(&String::from_iter(
        (0..500).map(|n| format!("INSERT INTO raw VALUES (-{n}, '');")),
    ));
    assert_eq!(
        sql(other, COUNT),
        "200000",
        "the writes have waited for the other server"
    );
    until("status names the table", || {
        let problems = scene.list("status", "blocked");
        let is_it = |problem: &Value| {
            problem["code"] == "galera-behind" && problem["why"].as_str().unwrap().contains("`raw`")
        };
        problems.iter().any(is_it)
    });
    eprintln!("{}", scene.quorate("status | sed '/^Cluster/,$d'"));
    // Applying the deletion would take half an hour.
    until("the other server has a copy", || {
        (other.run(["mariadb", "-NBe", COUNT])).is_ok_and(|text| text == "500\n")
    });
    assert_eq!(scene.count_in_history("galera-taken-out"), 1);
    scene.application("DROP TABLE raw");
}

/// No acknowledged increment may be lost, on any server or in a restore.
fn repair_while_changing(scene: &Scene<'_>, table: &str) {
    let ([writer, _], is_done) = (scene.roles(), AtomicBool::new(false));
    let site = Site::open(scene.lab, &common::program().unwrap()).unwrap();
    let increments = format!("UPDATE {table} SET n = n + 1; DO SLEEP(0.02);").repeat(10);
    let (repaired, rounds) = std::thread::scope(|scope| {
        let changing = scope.spawn(|| {
            let rounds = (0..).take_while(|_| !is_done.load(Ordering::Relaxed));
            rounds
                .map(|_| site.sql(&increments).map(drop))
                .collect::<Vec<_>>()
        });
        let repaired = writer.shell("sleep 1; quorate --yes database repair >&2 && sleep 1");
        is_done.store(true, Ordering::Relaxed);
        (repaired, changing.join().unwrap())
    });
    repaired.unwrap();
    assert!(rounds.iter().all(Result::is_ok), "{rounds:?}");
    let (query, total) = (
        format!("SELECT n FROM demo.{table}"),
        (rounds.len() * 10).to_string(),
    );
    assert_eq!(scene.on_both(&query), [total.as_str(); 2]);
    until("the archive has every increment", || {
        restored(writer, "latest", &query) == total
    });
    scene.prove_restore();
}
